//! Records what a job has tested, and decides its verdict.
//!
//! A job that only looked for objections would pass whenever it found a new way to test nothing. So a job
//! [claims](Evidence::claim) the kinds of subjects that it is about, and records each subject with a count of what was
//! [seen](Evidence::saw), or with the reason why [nothing was](Evidence::lacks).
//!
//! [`Evidence::verdict`] is the only function that returns a pass, for `Harness` and for every subcommand. It does so
//! only if something was claimed, each claim has a subject that was seen, and no lack is a doubt or a failure.
//!
//! A count is that of an effect, and not of a request: a fault that has stopped a message, or a log that has become
//! shorter.

#![cfg_attr(not(feature = "cli"), expect(dead_code, reason = "only the command has some subjects"))]

pub(crate) mod untested;
pub(crate) mod messages;
pub(crate) mod features;
#[cfg(feature = "cli")]
pub(crate) mod black_box;
mod extent;
mod recovery;
pub(crate) mod state;
pub(crate) mod runs;
mod single;
mod seed;

use serde::Serialize;
pub(crate) use wavetank_process::lack::{Lack, Weight};
use wavetank_sim::random::run::{Doubt, Inconclusive};

use crate::report::Tone;

/// The verdict of a job. If there are several, the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum JobVerdict {
    Passed,
    Inconclusive,
    Failed,
}

impl JobVerdict {
    /// The value of `verdict` in JSON.
    #[cfg(feature = "cli")]
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Passed => "pass",
            Self::Inconclusive => "inconclusive",
            Self::Failed => "fail",
        }
    }

    pub(crate) fn words(self) -> (Tone, &'static str) {
        match self {
            Self::Passed => (Tone::Passed, "passed"),
            Self::Inconclusive => (Tone::Open, "inconclusive"),
            Self::Failed => (Tone::Failed, "FAILED"),
        }
    }
}

/// A kind of thing that a job tests, or that its result rests on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Topic {
    Run,
    Question,
    Check,
    Fault,
    /// An optional part of Raft, such as snapshots or pre-votes.
    Feature,
    /// A kind of message that the checks have to recognise.
    Message,
    /// What a service is expected to do, such as losing no acknowledged write.
    Property,
    /// What a user has described of a service, such as an operation or a line of its log.
    Description,
    /// What a single run of a service has noticed. It may explain a failure.
    Notice,
    /// One of the Raft groups in a service.
    Group,
    Shard,
    Build,
    KnownFailure,
    /// A file or a folder of the input.
    File,
    /// An input of a server, at which two builds are compared.
    Input,
    /// An operation of a client.
    Operation,
}

/// The kind of reason why nothing was seen. JSON has these names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Reason {
    /// The check was never exercised, or the fault was planned and never took effect.
    Idle,
    /// It needs a feature that the implementation has refused, or declared that it lacks.
    Refused,
    /// The implementation takes the option or the request, and that has no effect.
    Ignored,
    /// All rules of the check are for particular designs, and none has applied.
    NoRuleApplied,
    /// The check cannot interpret the implementation's messages.
    Blind,
    /// The implementation does not report what a check compares.
    Unreported,
    /// The user has turned off the fault, or the one that the check needs.
    TurnedOff,
    /// No run has planned the fault.
    NotDrawn,
    /// The fault was injected without effect. It only has one on some designs, so it does not count as planned.
    NoEffect,
    /// The fault needs a capability that the implementation does not offer.
    NotOffered,
    /// wavetank assumes that it does not happen.
    Assumed,
    /// The job has not met the preconditions.
    NotReached,
    /// A run or a question has no verdict. Its own report says why.
    Undecided,
    /// The run of this seed was cut off.
    CutOff(#[serde(skip)] u64),
    /// A test can allow this with `allow_inconclusive`.
    #[serde(rename = "inconclusive")]
    Allowable(#[serde(skip)] Inconclusive),
    /// Only the text says why.
    Other,
}

/// One subject of a job.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) topic: Topic,
    pub(crate) name: String,
    pub(crate) seen: Seen,
}

#[derive(Clone, Debug)]
pub(crate) enum Seen {
    /// How often it was seen, which is at least once.
    Times(u64),
    Nothing(Reason, Lack),
}

/// A subject of which nothing was seen.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Missing<'e> {
    pub(crate) topic: Topic,
    pub(crate) name: &'e str,
    pub(crate) reason: Reason,
    pub(crate) lack: &'e Lack,
}

impl Entry {
    fn missing(&self) -> Option<Missing<'_>> {
        let Seen::Nothing(reason, lack) = &self.seen else { return None };
        Some(Missing { topic: self.topic, name: &self.name, reason: *reason, lack })
    }
}

impl Missing<'_> {
    /// Whether it says why a job does not pass, and no run or question shows that.
    pub(crate) fn is_objection(&self) -> bool {
        Weight::Doubt <= self.lack.weight && self.reason != Reason::Undecided
    }
}

/// What a job has tested. An empty record is inconclusive.
#[derive(Clone, Debug, Default)]
pub(crate) struct Evidence {
    claims: Vec<Topic>,
    entries: Vec<Entry>,
}

impl Evidence {
    /// The job passes only if it has seen a subject of this kind.
    pub(crate) fn claim(&mut self, topic: Topic) {
        self.claims.push(topic);
    }

    /// Records how often a subject was seen. A count of 0 records nothing.
    pub(crate) fn saw(&mut self, topic: Topic, name: impl Into<String>, times: u64) {
        if 0 < times {
            self.entries.push(Entry { topic, name: name.into(), seen: Seen::Times(times) });
        }
    }

    /// Records why nothing was seen of a subject.
    pub(crate) fn lacks(&mut self, topic: Topic, name: impl Into<String>, reason: Reason, lack: Lack) {
        self.entries.push(Entry { topic, name: name.into(), seen: Seen::Nothing(reason, lack) });
    }

    /// Records a lack that prevents a pass, unless a test allows its reason.
    pub(crate) fn doubts(&mut self, topic: Topic, name: impl Into<String>, Doubt { reason, message }: Doubt) {
        self.lacks(topic, name, Reason::Allowable(reason), Lack::doubt(message));
    }

    /// Adds the claims and the subjects of another part of the job.
    pub(crate) fn append(&mut self, other: Self) {
        self.claims.extend(other.claims);
        self.entries.extend(other.entries);
    }

    /// Gives another weight to the lacks for which `weigh` returns one, as a test's settings demand.
    pub(crate) fn reweigh(&mut self, weigh: impl Fn(Missing<'_>) -> Option<Weight>) {
        for entry in &mut self.entries {
            let weight = entry.missing().and_then(&weigh);
            if let (Some(weight), Seen::Nothing(_, lack)) = (weight, &mut entry.seen) {
                lack.weight = weight;
            }
        }
    }

    /// The record of the rest of the job.
    pub(crate) fn without(&self, topic: Topic) -> Self {
        let mut rest = self.clone();
        rest.claims.retain(|claim| *claim != topic);
        rest.entries.retain(|entry| entry.topic != topic);
        rest
    }

    /// The subjects of this kind that were seen, each with its count.
    pub(crate) fn seen(&self, topic: Topic) -> impl Iterator<Item = (&str, u64)> {
        self.entries.iter().filter(move |entry| entry.topic == topic).filter_map(|entry| match entry.seen {
            Seen::Times(times) => Some((entry.name.as_str(), times)),
            Seen::Nothing(..) => None,
        })
    }

    pub(crate) fn missing(&self) -> impl Iterator<Item = Missing<'_>> {
        self.entries.iter().filter_map(Entry::missing)
    }

    /// The verdict of the job. `has_failed` if it has found a violation or a difference.
    pub(crate) fn verdict(&self, has_failed: bool) -> JobVerdict {
        let heaviest = self.missing().map(|missing| missing.lack.weight).max();
        let has_evidence = !self.claims.is_empty() && self.unmet_claim().is_none();
        if has_failed || heaviest == Some(Weight::Failure) {
            JobVerdict::Failed
        } else if has_evidence && heaviest < Some(Weight::Doubt) {
            JobVerdict::Passed
        } else {
            JobVerdict::Inconclusive
        }
    }

    /// The lacks that decide the verdict, unless a run or a question shows why.
    pub(crate) fn objections(&self, has_failed: bool) -> Vec<Missing<'_>> {
        let least = match self.verdict(has_failed) {
            // Failures end runs early, so what these have not tested is no news.
            JobVerdict::Failed => Weight::Failure,
            JobVerdict::Inconclusive | JobVerdict::Passed => Weight::Doubt,
        };
        // A file of known failures may explain a failure or another lack, so it always comes first.
        let matters = |it: &Missing<'_>| least <= it.lack.weight || it.topic == Topic::KnownFailure;
        let mut objections = Vec::from_iter(self.missing().filter(Missing::is_objection).filter(matters));
        objections.sort_by_key(|missing| missing.topic != Topic::KnownFailure);
        objections
    }

    /// Says why the job does not pass, with a line for each reason. `None` if a run or a question shows that.
    pub(crate) fn objection(&self, has_failed: bool) -> Option<String> {
        let lines = Vec::from_iter(self.objections(has_failed).iter().map(|it| it.lack.to_string()));
        if !lines.is_empty() {
            return Some(lines.join("\n"));
        }
        let has_reason = has_failed || self.missing().any(|missing| Weight::Doubt <= missing.lack.weight);
        let unmet = self.unmet_claim().filter(|_| !has_reason)?;
        Some(format!("nothing was tested: no {} has a result", unmet.noun()))
    }

    fn unmet_claim(&self) -> Option<Topic> {
        self.claims.iter().copied().find(|claim| self.seen(*claim).next().is_none())
    }
}

impl Topic {
    fn noun(self) -> &'static str {
        match self {
            Self::Run => "run",
            Self::Question => "question",
            Self::Check => "check",
            Self::Fault => "fault",
            Self::Feature => "feature",
            Self::Message => "message",
            Self::Property => "property",
            Self::Description => "description",
            Self::Notice => "notice",
            Self::Group => "Raft group",
            Self::Shard => "shard",
            Self::Build => "build",
            Self::KnownFailure => "known failure",
            Self::File => "file",
            Self::Input => "input",
            Self::Operation => "operation",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_runs(runs: u64) -> Evidence {
        let mut evidence = Evidence::default();
        evidence.claim(Topic::Run);
        evidence.saw(Topic::Run, "passed", runs);
        evidence
    }

    #[test]
    fn a_pass_needs_a_claim_whose_subject_was_seen() {
        let mut unclaimed = Evidence::default();
        unclaimed.saw(Topic::Run, "passed", 1);
        let mut overclaimed = of_runs(1);
        overclaimed.claim(Topic::Check);
        for record in [&Evidence::default(), &unclaimed, &of_runs(0), &overclaimed] {
            assert_eq!(record.verdict(false), JobVerdict::Inconclusive, "{record:?}");
            assert_eq!(record.verdict(true), JobVerdict::Failed);
        }
        assert_eq!(overclaimed.objection(false).unwrap(), "nothing was tested: no check has a result");
        assert_eq!(of_runs(1).verdict(false), JobVerdict::Passed);
    }

    #[test]
    fn the_heaviest_lack_decides() {
        for (weight, verdict) in [
            (Weight::Explained, JobVerdict::Passed),
            (Weight::Listed, JobVerdict::Passed),
            (Weight::Warning, JobVerdict::Passed),
            (Weight::Doubt, JobVerdict::Inconclusive),
            (Weight::Failure, JobVerdict::Failed),
        ] {
            let mut evidence = of_runs(1);
            evidence.lacks(Topic::Fault, "crash", Reason::Idle, Lack::listed("by chance"));
            evidence.lacks(Topic::Feature, "snapshots", Reason::Ignored, Lack::new(weight, "why"));
            assert_eq!(evidence.verdict(false), verdict);
            assert_eq!(evidence.objection(false).is_some(), verdict != JobVerdict::Passed);
            assert_eq!(evidence.objection(true).is_some(), weight == Weight::Failure);
        }
    }

    #[test]
    fn allowing_every_lack_does_not_replace_evidence() {
        let mut evidence = of_runs(0);
        evidence.doubts(Topic::Run, "passed", Inconclusive::NoRunPassed.because("why"));
        evidence.reweigh(|_| Some(Weight::Listed));
        assert_eq!(evidence.verdict(false), JobVerdict::Inconclusive);
    }
}
