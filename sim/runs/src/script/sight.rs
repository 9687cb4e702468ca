//! What each condition must be able to see, and how time can change it.
//!
//! A condition that cannot look would seem to be false, so its negation, or an upper bound, would pass for any run.
//! A new condition does not compile without a row here.

use wavetank_process::{Observation, service_branches::STATUS_REPORTED};

use super::{Condition, Kind, Player, RoleName, Step, evaluation::evaluate, impossible, scene::Scene};
use wavetank_engine::{cluster::implementation::Capability, environment::time::Time};

/// Something that not every implementation shows.
#[derive(Clone, Copy)]
enum Sight<'c> {
    /// The simulator itself knows about clients, crashes and the network.
    Nothing,
    /// Which server leads, and how much each has applied.
    Status,
    /// Whether a server is a candidate.
    Campaigns,
    Terms,
    Members,
    CommitIndex,
    LastEntry,
    /// The entries on a server's disk.
    Disk,
    /// Which leader a server follows.
    NamedLeader,
    Messages(&'c Kind),
}

/// What the passing of time alone can do to a condition.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Trend {
    Either,
    BecomesTrue,
    BecomesFalse,
    Stays,
}

/// Whether a condition needs its [`Sight`] in order to be true, or only in order to be false.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Needed {
    Always,
    /// What any implementation shows can prove it. For example, a leader has campaigned.
    IfFalse,
}

fn row(condition: &Condition) -> (Sight<'_>, Needed, Trend) {
    use Needed::{Always, IfFalse};
    use Trend::{BecomesFalse, BecomesTrue, Either, Stays};
    match condition {
        Condition::Leader(_)
        | Condition::NoLeader
        | Condition::Role(_, RoleName::Leader | RoleName::Follower)
        | Condition::Applied(..)
        | Condition::Converged => (Sight::Status, Always, Either),
        Condition::AppliedAtLeast(..) => (Sight::Status, Always, BecomesTrue),
        Condition::Role(..) => (Sight::Campaigns, Always, Either),
        Condition::Campaigned(_) | Condition::BeganCampaign(_) => (Sight::Campaigns, IfFalse, BecomesTrue),
        Condition::LostElection(_) => (Sight::Campaigns, Always, BecomesTrue),
        Condition::Term(..) | Condition::LaterTerm(..) | Condition::Vote(..) | Condition::NoVote(_) => {
            (Sight::Terms, Always, Either)
        }
        Condition::Voters(..)
        | Condition::Outgoing(..)
        | Condition::Learners(..)
        | Condition::ToLearn(..)
        | Condition::Joint(_)
        | Condition::AutoLeave(_) => (Sight::Members, Always, Either),
        Condition::Commit(..) => (Sight::CommitIndex, Always, Either),
        Condition::CommitAtLeast(..) => (Sight::CommitIndex, IfFalse, BecomesTrue),
        Condition::HoldsLogOf(..) | Condition::CommitsLogOf(..) | Condition::KeepsUpWith(..) => {
            (Sight::LastEntry, Always, Either)
        }
        Condition::Log(..) | Condition::DurableLog(..) => (Sight::Disk, Always, Either),
        Condition::Follows(..) => (Sight::NamedLeader, Always, Either),
        Condition::Queued(messages) => {
            (messages.kind.as_ref().map_or(Sight::Nothing, Sight::Messages), Always, Either)
        }
        Condition::Sent { kind, at_least, at_most, .. } => {
            let trend = match (at_least, at_most) {
                (_, None) => BecomesTrue,
                (None | Some(0), Some(_)) => BecomesFalse,
                (Some(_), Some(_)) => Either,
            };
            (kind.as_ref().map_or(Sight::Nothing, Sight::Messages), Always, trend)
        }
        Condition::Answer(..)
        | Condition::Waiting(_)
        | Condition::Unknown(_)
        | Condition::Refused(_)
        | Condition::Down(_) => (Sight::Nothing, Always, Either),
        Condition::Halted(_) | Condition::Refuses(..) | Condition::LoadEnded => {
            (Sight::Nothing, Always, BecomesTrue)
        }
        Condition::OutageAtMost(_) => (Sight::Nothing, Always, BecomesFalse),
        Condition::UsualTraffic => (Sight::Nothing, Always, Stays),
        Condition::Not(inner) => {
            let (sight, _, trend) = row(inner);
            let opposite = match trend {
                BecomesTrue => BecomesFalse,
                BecomesFalse => BecomesTrue,
                Either | Stays => trend,
            };
            (sight, Always, opposite)
        }
    }
}

/// Says what the implementation does not show, if this condition needs that, and what to write instead. Also
/// objects to the negation of an [impossible] condition.
pub(super) fn blind_spot(condition: &Condition, scene: &Scene<'_>) -> Option<String> {
    if let Condition::Not(inner) = condition {
        return blind_spot(inner, scene).or_else(|| impossible::reason(inner, scene));
    }
    let (sight, needed, _) = row(condition);
    scene.lack_of(sight).filter(|_| needed == Needed::Always || evaluate(condition, scene).is_err())
}

/// Whether this condition is seen to be true.
pub(super) fn holds(condition: &Condition, scene: &Scene<'_>) -> bool {
    evaluate(condition, scene).is_ok() && blind_spot(condition, scene).is_none()
}

/// Says why a step cannot wait for this condition.
pub(super) fn futile_wait(condition: &Condition) -> Option<&'static str> {
    let (.., trend) = row(condition);
    matches!(trend, Trend::BecomesFalse | Trend::Stays).then_some(
        "time cannot make this condition true, so the step would end immediately or never. Let time pass with \
         `run_for`, and then use `expect`",
    )
}

impl Player {
    /// Whether no run of this implementation can decide the step's condition, or end its wait.
    pub fn cannot_decide(&self, step: &Step) -> bool {
        let Some(condition) = step.condition() else { return false };
        let waits = matches!(step, Step::RunUntil { .. } | Step::RunAmong { .. });
        (waits && futile_wait(condition).is_some()) || blind_spot(condition, &self.scene()).is_some()
    }
}

impl Scene<'_> {
    fn lack_of(&self, sight: Sight<'_>) -> Option<String> {
        let offers = |capability| {
            self.cluster.ids().all(|id| self.cluster.server(id).software.program().offers(capability))
        };
        let (hidden, advice) = match sight {
            Sight::Nothing => return None,
            // A server that does not run does not lead either.
            Sight::Status if offers(Capability::VisibleState) || self.is_all_off() => return None,
            Sight::Status if !offers(Capability::VisibleLeader) => {
                ("which server leads, or what it has applied", "add a status to it, or use `answer`")
            }
            Sight::Status if self.has_any_status() => return None,
            Sight::Status => ("a status so far", "wait for longer, or see its errors with `--trace`"),
            Sight::Messages(kind) => return self.unrecognizable(kind, offers(Capability::VisibleMessages)),
            Sight::Disk if self.cluster.servers().iter().all(|server| server.written().is_some()) => {
                return None;
            }
            Sight::Disk => ("the entries on its disk", "use `applied` or `converged`"),
            Sight::NamedLeader if offers(Capability::VisibleState) && !self.omits_leaders() => return None,
            Sight::NamedLeader => ("whom a server follows", "use `leader` or `role`"),
            _ if offers(Capability::VisibleState) => return None,
            Sight::Campaigns => ("its campaigns", "use `leader` to see whether the leader has changed"),
            Sight::Terms => ("its terms and votes", "use `leader` to see whether the leader has changed"),
            Sight::Members => ("its members", "use `converged`, which waits for all members"),
            Sight::CommitIndex => ("its commit index", "use `applied` or `applied_at_least`"),
            Sight::LastEntry => ("its log", "use `applied_at_least` or `converged`"),
        };
        Some(format!("this implementation does not report {hidden}: {advice}"))
    }

    /// Whether any server has reported a status, or none can have started.
    fn has_any_status(&self) -> bool {
        self.cluster.now() == Time::ZERO || self.cluster.branches().contains_key(STATUS_REPORTED)
    }

    fn is_all_off(&self) -> bool {
        self.cluster.servers().iter().all(|server| !server.hears)
    }

    /// Whether no server names a leader, although a follower has the term and the log of the present one, or an
    /// entry from it.
    fn omits_leaders(&self) -> bool {
        let Some(leader) = self.cluster.leading_server().and_then(|leader| leader.observation) else {
            return false;
        };
        let mut shown = self.cluster.servers().iter().filter_map(|server| server.observation);
        let follows =
            |it: Observation| it.last.term == leader.term || (it.term, it.last) == (leader.term, leader.last);
        shown.clone().all(|server| server.leader.is_none())
            && shown.any(|server| server.role != leader.role && follows(server))
    }
}
