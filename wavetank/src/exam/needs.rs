//! Names what a question without a result needs from the implementation, for the HTML report.
//!
//! The reason that the run gives is either a server's refusal in its own words, or a comment of the
//! question about Rafts in general. Neither names the feature that this Raft lacks.

use wavetank_process::{
    Control,
    raft_core::{ConfChange, MemberChange, Transition},
};
use wavetank_sim::cluster::{
    action::Action,
    event::{Event, What},
};

use super::grading::{Answer, Grade, Open};

/// The comments of questions that are about a well-known feature, and what the report shows instead.
const FEATURES: [(&str, &str); 4] = [
    ("Some Rafts have no pre-votes", "needs PreVote, but this Raft held no pre-vote"),
    (
        "Without CheckQuorum, a leader does not step down",
        "needs CheckQuorum, but this Raft's leader did not step down",
    ),
    (
        "Without leader stickiness, a voter adopts the term of any candidate",
        "needs leader stickiness, but this Raft's voter adopted a candidate's term",
    ),
    (
        "Some followers do not forward reads",
        "needs followers that forward reads, but this Raft's follower did not",
    ),
];

impl Answer {
    /// Why the question neither passed nor failed, in terms of this implementation.
    pub(crate) fn explained_reason(&self) -> Option<String> {
        let Grade::Open(open, why) = &self.grade else { return None };
        let explained = match open {
            Open::NotSupported => explain_refusal(why, &self.trace),
            Open::NotReached => explain_comment(why),
            Open::Endless | Open::NotAsked => None,
        };
        Some(explained.unwrap_or_else(|| why.clone()))
    }
}

fn explain_comment(comment: &str) -> Option<String> {
    if let Some((_, explained)) = FEATURES.iter().find(|(known, _)| *known == comment) {
        return Some((*explained).to_owned());
    }
    comment.starts_with("Some Rafts ").then(|| format!("{comment}. This Raft seems to be one of them"))
}

fn explain_refusal(why: &str, trace: &[Event]) -> Option<String> {
    let refusal = trace.iter().rposition(|event| match &event.what {
        What::Refused { from: None, reason, .. } => why.contains(reason.as_str()),
        _ => false,
    })?;
    let request = trace[..refusal].iter().rev().find_map(|event| match &event.what {
        What::Done { action: Action::Order { control, .. }, .. } => Some(control),
        _ => None,
    })?;
    Some(format!("asks for {}, but {why}", feature_of_request(request)))
}

fn feature_of_request(request: &Control) -> &'static str {
    match request {
        Control::Campaign => "elections on request",
        Control::Transfer(_) => "leadership transfer",
        Control::Change(change) => feature_of_change(change),
        Control::ForgetLeader => "a request to forget the leader",
        Control::Unreachable(_) => "reports of unreachable peers",
        Control::Snapshot => "snapshots",
        Control::Compact => "log compaction",
    }
}

fn feature_of_change(change: &ConfChange) -> &'static str {
    match (change.transition, &change.changes[..]) {
        (Transition::Automatic, [MemberChange::AddLearner(_)]) => "learners",
        (Transition::Automatic, [MemberChange::Update(_)]) => "updates of members",
        (Transition::Automatic, [_]) => "a membership change",
        // A request without changes leaves a joint configuration.
        _ => "joint consensus",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exam::catalogue;

    #[test]
    fn each_explained_comment_is_in_a_question() {
        let questions = catalogue::questions(&[]);
        for (comment, _) in FEATURES {
            let is_used = questions.iter().any(|question| question.scenario.source().contains(comment));
            assert!(is_used, "no question has the comment {comment:?}");
        }
    }
}
