//! Names what an unsupported question needs from the implementation, for the HTML report.
//!
//! The reason that the run gives is a server's refusal in its own words, which does not name the feature that this Raft
//! lacks.

use wavetank_process::{
    Control,
    raft_core::{ConfChange, MemberChange, Transition},
};
use wavetank_sim::cluster::{
    action::Action,
    event::{Event, What},
};

use super::grading::{Answer, Grade, Open};

impl Answer {
    /// Why the question neither passed nor failed, in terms of this implementation.
    pub(crate) fn explained_reason(&self) -> Option<String> {
        let Grade::Open(open, why) = &self.grade else { return None };
        let explained = match open {
            Open::NotSupported => explain_refusal(why, &self.trace),
            Open::NotReached | Open::Endless | Open::NotAsked => None,
        };
        Some(explained.unwrap_or_else(|| why.clone()))
    }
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
