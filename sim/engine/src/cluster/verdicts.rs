//! Passes facts to the [checks](crate::checking), and records what they and the simulator itself find.

use bytes::Bytes;
use wavetank_process::{RequestId, raft_core::NodeId};

use super::{event::What, world::World};
use crate::{
    checking::{
        checks::{
            About, Anomaly, Complaint, FailureCause, Found, Inspector, RuleWarning, Violation,
            ViolationDetails,
        },
        facts::{Context, InternalFact},
        names,
        rules::{self, Consequence, Rule},
    },
    environment::client::Explanation,
};

/// These are inlined, because the kind of a fact is known where it arises.
impl World {
    /// Passes a fact to the checks, and records what they find. Facts that need the server's process go through
    /// `SimulatedServer::tell` instead.
    #[inline(always)]
    pub(super) fn tell(&mut self, server: NodeId, fact: InternalFact<'_>) {
        self.pass(server, fact, None);
        self.record_findings();
    }

    /// The same, but the caller has to record the findings.
    #[inline(always)]
    pub(super) fn pass(&mut self, server: NodeId, fact: InternalFact<'_>, process: Option<&dyn Inspector>) {
        let context = Context {
            servers: &mut self.observed,
            process,
            recorder: &*self.recorder,
            now: self.scheduler.now(),
            event: self.journal.shown_events(),
        };
        self.checker.note(server, fact, context);
    }

    #[inline(always)]
    pub(super) fn record_findings(&mut self) {
        if self.checker.has_findings() {
            self.record_all_findings();
        }
    }
}

impl World {
    #[cold]
    #[inline(never)]
    fn record_all_findings(&mut self) {
        for found in self.checker.take_findings() {
            self.record(found);
        }
    }

    pub(super) fn record(&mut self, Found { check, details, warning }: Found) {
        let ViolationDetails { message, cause, about, .. } = *details;
        match warning {
            Some(rule) => self.warn(rule, &message),
            None => self.violate(check, message, cause, about),
        }
    }

    /// Records a violation. Only the first one counts.
    pub(super) fn violate(&mut self, check: &str, message: String, cause: FailureCause, mut about: About) {
        if !self.is_over() && !self.checker.excuses(check) {
            about.after = self.options.allow.clone();
            about.state = self.view.describe(check, &cause, &about, self);
            self.note(None, || What::Violation { check: check.to_owned(), message: message.clone() });
            let event = self.journal.shown_events();
            self.checker.record_violation(Violation {
                check: check.to_owned(),
                event,
                message,
                cause,
                about,
            });
        }
    }

    /// Records that the implementation, or the test of a service, says that something is wrong.
    pub(super) fn complain(&mut self, complaint: Complaint, message: String, about: About) {
        self.violate(complaint.kind.check(), message, FailureCause::Complaint(complaint), about);
    }

    /// A server has broken a rule that the simulator itself checks. Returns whether the run fails.
    pub(super) fn breaks(&mut self, rule: &'static Rule, server: NodeId, message: &str) -> bool {
        let consequence = self.checker.breaks(rule, &self.observed[server]);
        if consequence == Consequence::Warning {
            self.warn(rule, message);
        }
        consequence == Consequence::Failure
    }

    /// Records a warning. Only the first one of each rule counts.
    fn warn(&mut self, rule: &'static Rule, message: &str) {
        let rule = rule.name;
        if self.is_over() || self.checker.checks().warnings().has(rule) {
            return;
        }
        self.note(None, || What::Warning { rule, message: message.to_owned() });
        let event = self.journal.shown_events();
        self.checker.record_warning(RuleWarning { rule, event, message: message.to_owned() });
    }

    /// Checks the answers that clients have got since the last call. An answer that is not
    /// linearizable ends the run. `response` has just arrived, if that is the reason for the call.
    pub(super) fn check_history(&mut self, response: Option<(RequestId, &Bytes)>) {
        if let Some(Explanation { message, operations }) = self.recorder.judge() {
            let symptom = self.recorder.symptom().or_else(|| self.recorder.anomaly());
            let is_allowed =
                response.is_some_and(|(id, reply)| self.checker.checks().has_allowed_stale(id, reply));
            let cause = FailureCause::Answer(Anomaly {
                symptom: symptom.map(str::to_owned),
                allowed_rule: is_allowed.then_some(rules::ANSWER_CURRENT.name),
                ..Anomaly::default()
            });
            self.violate(names::LINEARIZABILITY, message, cause, About { operations, ..About::default() });
        }
    }
}
