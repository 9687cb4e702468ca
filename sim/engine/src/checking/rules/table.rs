//! All rules. Each row defines a constant, by which a check names the rule.
//!
//! Users and stored files name a rule by its string, which therefore never changes. A row begins with `fails` or
//! `warns`, and may continue with these:
//!
//! | method | meaning |
//! |---|---|
//! | `only_with`, `only_without` | The rule applies only to a design with, or without, this feature |
//! | `twin_of` | A deviation from that other rule also allows this one, but not the reverse |
//! | `stricter_with` | The check applies a stricter form if this field of `Semantics` is set |
//! | `broken_by` | A server breaks the rule by doing nothing, which the HTML trace shows with these words |
//! | `costing` | What allowing the rule hides, if the usual text for its check does not fit |
//! | `also_in_random_runs` | Random runs check this rule of `Liveness`, and not only scenarios |

use super::{Field, Omission, Rule, fails, warns};
use crate::checking::{
    design::Feature::{CheckQuorum, LeaderStickiness, Leases, PromptElections},
    names,
};

const STEPS_DOWN_AS_ETCD: Field = Field { name: "steps_down_as_etcd", is_set: |it| it.steps_down_as_etcd };
const CONFIRMS_ANSWERS: Field = Field { name: "confirms_answers", is_set: |it| it.confirms_answers };
const ANSWERS_EVERY_REQUEST: Field =
    Field { name: "answers_every_request", is_set: |it| it.answers_every_request };

const NO_COMMIT: Omission = Omission { words: "does not commit", is_alone: true };
const NO_ANSWER: Omission = Omission { words: "does not answer", is_alone: false };
const NO_CAMPAIGN: Omission = Omission { words: "does not campaign", is_alone: false };
const NO_STEP_DOWN: Omission = Omission { words: "does not step down", is_alone: false };

const LOST_REQUESTS: &str = "A request that is lost is then only noticed if its retries are lost too.";

macro_rules! rules {
    ($($constant:ident = $rule:expr;)+) => {
        $(pub const $constant: &Rule = &$rule;)+

        /// All rules.
        pub const RULES: &[&Rule] = &[$($constant),+];
    };
}

rules! {
    // ---- Rules that the checks apply in every run.

    VOTE_KEPT = fails("vote-kept", names::MONOTONIC,
        "A server keeps its vote until the term ends.");
    COMMITTED_KEPT = fails("committed-kept", names::MONOTONIC,
        "A server never overwrites an entry that it knows is committed.");
    VOTE_DURABLE = fails("vote-durable", names::VOTES,
        "Once a vote has been sent, it survives a crash.")
        .twin_of(VOTE_KEPT);
    WRITTEN_BEFORE_SENT = fails("written-before-sent", names::PROMISES,
        "A server persists the state that a message promises before sending the message.");
    TERM_BY_ELECTION = fails("term-by-election", names::TERM_ORIGIN,
        "A server only enters a term after some server has started an election in that term.");
    PRE_VOTE_MAJORITY = fails("pre-vote-majority", names::PRE_VOTE_QUORUM,
        "After a pre-vote, a server only starts an election if a majority granted the pre-vote.");
    // The real vote still compares the logs.
    PRE_VOTE_LOG_COMPARED = warns("pre-vote-log-compared", names::PRE_VOTE_QUORUM,
        "A server does not grant a pre-vote to a candidate whose log is behind its own.");
    // A leader with a lease counts from when it sent a message, however late the reply arrives.
    LEADERSHIP_KEPT = fails("leadership-kept", names::STEP_DOWN,
        "A leader that is in contact with a quorum does not step down unless its disk hangs.")
        .only_without(Leases)
        .stricter_with(STEPS_DOWN_AS_ETCD);
    DEAF_LEADER_STEPS_DOWN = fails("deaf-leader-steps-down", names::STEP_DOWN,
        "With CheckQuorum, a leader steps down when it loses contact with a quorum.")
        .broken_by(NO_STEP_DOWN)
        .only_with(CheckQuorum)
        .stricter_with(STEPS_DOWN_AS_ETCD);
    HEARD_LEADER_FOLLOWED = fails("heard-leader-followed", names::STEP_DOWN,
        "A server that is in contact with its leader does not start an election unless asked to.")
        .stricter_with(STEPS_DOWN_AS_ETCD);
    // Without CheckQuorum, followers that withhold pre-votes would keep a leader that cannot commit.
    PRE_VOTE_WITHHELD = warns("pre-vote-withheld", names::STEP_DOWN,
        "With CheckQuorum, a server that is in contact with its leader does not grant pre-votes.")
        .only_with(CheckQuorum);
    VOTE_REQUEST_IGNORED = warns("vote-request-ignored", names::STEP_DOWN,
        "With CheckQuorum, a server that is in contact with its leader ignores vote requests, unless the \
         candidate was asked to campaign.")
        .only_with(LeaderStickiness);
    OWN_TERM_COMMITTED = fails("own-term-committed", names::COMMIT_TERM,
        "A leader only commits entries by counting replicas if they are from its current term.");
    COMMITTED_BY_LEADER = fails("committed-by-leader", names::COMMIT_TERM,
        "A former leader only commits entries that a leader has committed.");
    COMMITTED_ON_MAJORITY = fails("committed-on-majority", names::COMMIT_DURABILITY,
        "A committed entry is durable on a majority of servers.");
    COMMITTED_BY_NEW_MEMBERS = fails("committed-by-new-members", names::COMMIT_DURABILITY,
        "A membership change that takes effect when appended needs a majority of the new members to commit.")
        .twin_of(COMMITTED_ON_MAJORITY);
    ONE_CHANGE_AT_A_TIME = fails("one-change-at-a-time", names::CONFIGURATION_SAFETY,
        "A leader only changes the voters after the previous change to the voters has been committed.");
    ANSWER_CURRENT = fails("answer-current", names::FRESH_ANSWERS,
        "Before replying to a client, a server applies every entry that was committed when the request was \
         sent.")
        .stricter_with(CONFIRMS_ANSWERS);
    ANSWER_CONFIRMED = fails("answer-confirmed", names::FRESH_ANSWERS,
        "A server only replies to a client if it has heard from a majority since the request was sent.")
        .only_without(Leases)
        .stricter_with(CONFIRMS_ANSWERS);
    ANSWER_RECENT = fails("answer-recent", names::FRESH_ANSWERS,
        "Even with a lease, a server only replies to a client if it heard from a majority no more than one \
         election timeout before the request was sent.")
        .stricter_with(CONFIRMS_ANSWERS);
    LAGGARD_SERVED = fails("laggard-served", names::CATCH_UP,
        "A leader sends entries or a snapshot to every lagging follower that responds.");
    OLD_REPLY_IGNORED = fails("old-reply-ignored", names::CATCH_UP,
        "A leader ignores replies to messages that it sent in an earlier term.")
        .stricter_with(STEPS_DOWN_AS_ETCD);
    // It fails for the chunks of `Replica`, on which its limit was measured. Other designs may retry for longer.
    SNAPSHOT_NEEDED = warns("snapshot-needed", names::CATCH_UP,
        "A leader does not keep sending snapshots to a follower that does not need one.");
    REQUEST_ANSWERED = fails("request-answered", names::LIVENESS,
        "In the absence of faults, a leader either answers or rejects every request.")
        .also_in_random_runs()
        .costing(LOST_REQUESTS)
        .broken_by(NO_ANSWER)
        .stricter_with(ANSWERS_EVERY_REQUEST);
    // Some designs leave this to the operator's timeout.
    OPERATOR_ANSWERED = warns("operator-answered", names::LIVENESS,
        "A server that is not the leader completes or refuses an operator request within two election \
         timeouts.")
        .also_in_random_runs();
    REFUSAL_FINAL = fails("refusal-final", names::LINEARIZABILITY,
        "A write that a server has refused never takes effect.");
    // The state machine may have ignored the command.
    REFUSED_NOT_COMMITTED = warns("refused-not-committed", names::LINEARIZABILITY,
        "An application does not refuse a command that is committed, even if no client sees its effect.")
        .twin_of(REFUSAL_FINAL);
    ISOLATED_LEADER_STEPS_DOWN = fails("isolated-leader-steps-down", names::STEP_DOWN,
        "With CheckQuorum, a leader without a quorum steps down, whatever its heartbeat interval.")
        .broken_by(NO_STEP_DOWN)
        .only_with(CheckQuorum)
        .twin_of(DEAF_LEADER_STEPS_DOWN);
    ACKNOWLEDGED_COMMITTED = fails("acknowledged-committed", names::PROGRESS,
        "A leader commits an entry of its term that a quorum has acknowledged, even if it waits for its next heartbeat.")
        .broken_by(NO_COMMIT);
    // Some leaders commit in batches, at their heartbeats.
    COMMIT_PROMPT = warns("commit-prompt", names::PROGRESS,
        "A leader commits an entry of its term as soon as a quorum has acknowledged it.")
        .broken_by(NO_COMMIT)
        .twin_of(ACKNOWLEDGED_COMMITTED);
    STABLE_LEADER_ANSWERS = fails("stable-leader-answers", names::PROGRESS,
        "A request or a forwarded read that reaches a stable leader is answered or refused if the messages \
         arrive.")
        .costing(LOST_REQUESTS)
        .broken_by(NO_ANSWER)
        .twin_of(REQUEST_ANSWERED);
    // Some designs leave this to the client's timeout.
    LEADERLESS_ANSWERS = warns("leaderless-answers", names::PROGRESS,
        "A server that knows no leader answers, refuses or later forwards a request.")
        .costing(LOST_REQUESTS)
        .broken_by(NO_ANSWER)
        .twin_of(REQUEST_ANSWERED);
    LEARNER_STEPS_DOWN = fails("learner-steps-down", names::PROGRESS,
        "A leader steps down once it has become a learner.")
        .broken_by(NO_STEP_DOWN);
    // The operator can ask again.
    SUCCESSOR_CAMPAIGNS = warns("successor-campaigns", names::PROGRESS,
        "The target of a leadership transfer starts an election, unless a fault prevents that.")
        .broken_by(NO_CAMPAIGN)
        .twin_of(TRANSFER_PROMPT);
    // Witnesses never campaign, and voters of low priority wait.
    VOTER_CAMPAIGNS = warns("voter-campaigns", names::PROGRESS,
        "A voter that hears from no leader campaigns.")
        .broken_by(NO_CAMPAIGN)
        .only_with(PromptElections)
        .twin_of(LEADER_REPLACED);
    ONLY_VOTERS_CAMPAIGN = warns("only-voters-campaign", names::PROGRESS,
        "A server only campaigns if it votes in its current, its previous or a pending configuration.")
        .twin_of(CAMPAIGN_JUSTIFIED);
    // Some designs let a follower lose its log.
    MATCH_KEPT = warns("match-kept", names::PROGRESS,
        "A leader's match index for a member does not decrease within a term.");
    NEXT_ABOVE_MATCH = warns("next-above-match", names::PROGRESS,
        "A leader's next index for a member is above its match index.");

    // ---- Rules that need a cluster without other faults, so that only scenarios check them.

    LEADER_UNDISTURBED = warns("leader-undisturbed", names::LIVENESS,
        "A leader that can reach a majority stays in office while another server fails or returns.");
    CAMPAIGN_JUSTIFIED = warns("campaign-justified", names::LIVENESS,
        "A server only campaigns if it has a vote and a working leader cannot reach it.");
    LEADER_REPLACED = warns("leader-replaced", names::LIVENESS,
        "A majority that can communicate has a leader within five election timeouts.");
    FORMER_LEADER_ADMITTED = warns("former-leader-admitted", names::LIVENESS,
        "A follower does not refuse a pre-vote to its own leader after an election timeout of silence.");
    ANSWER_PROMPT = warns("answer-prompt", names::LIVENESS,
        "A leader that can reach a majority answers or rejects a request within two election timeouts.");
    CATCH_UP_PROMPT = warns("catch-up-prompt", names::LIVENESS,
        "A member that can be reached again catches up within three election timeouts.");
    TRANSFER_PROMPT = warns("transfer-prompt", names::LIVENESS,
        "A leadership transfer completes within two election timeouts, or ends as soon as its target \
         loses its vote.");
    JOINT_LEFT = warns("joint-left", names::LIVENESS,
        "A joint configuration that ends automatically does so without further client requests.");
    TRAFFIC_NORMAL = warns("traffic-normal", names::LIVENESS,
        "After a fault, an idle cluster sends at most twice as many messages as before.");
    PIPELINING_RESUMED = warns("pipelining-resumed", names::LIVENESS,
        "A leader that pipelines entries does so again once a follower has recovered.");
    TRANSFER_AFTER_PROMOTION = warns("transfer-after-promotion", names::LIVENESS,
        "A leadership transfer completes within two election timeouts even if its target was just promoted.");
    TIMER_KEPT = warns("timer-kept", names::LIVENESS,
        "A server does not reset its election timer when it refuses a vote to a candidate with a later term.");

    // ---- Rules that only a profile of costs checks, against the limits in its workloads.

    LATENCY_BOUNDED = warns("latency-bounded", names::LIVENESS,
        "In a profile of costs, requests are answered within the limit.");
    MESSAGES_BOUNDED = warns("messages-bounded", names::LIVENESS,
        "In a profile of costs, the number of messages is within the limit.");
    COPIES_BOUNDED = warns("copies-bounded", names::LIVENESS,
        "In a profile of costs, no entry or snapshot is sent more often than the limit allows.");
    DISK_USE_BOUNDED = warns("disk-use-bounded", names::LIVENESS,
        "In a profile of costs, the number of disk operations is within the limit.");
    ELECTIONS_BOUNDED = warns("elections-bounded", names::LIVENESS,
        "In a profile of costs, the number and the duration of elections are within the limit.");
    CATCH_UP_BOUNDED = warns("catch-up-bounded", names::LIVENESS,
        "In a profile of costs, a follower catches up within the limit.");
    CATCH_UP_COMPLETES = warns("catch-up-completes", names::LIVENESS,
        "In a profile of costs, a follower catches up at all under a load that the cluster serves.");
    IDLE_CATCH_UP = fails("idle-catch-up", names::LIVENESS,
        "In a profile of costs, a follower catches up once there is neither a load nor a fault.")
        .costing("A follower that stays behind for ever is then only shown in the table.");

    // ---- Rules for the facts of a service. A library has stricter checks, without exceptions.

    TERM_KEPT = fails("term-kept", names::MONOTONIC,
        "The term of a running service does not fall.");
    LOG_CONTIGUOUS = fails("log-contiguous", names::MONOTONIC,
        "The log of a service has no gap after its snapshot.");
    MEMBERS_AGREE = fails("members-agree", names::MEMBERSHIP,
        "The servers of a service have the same configuration at the same applied index.");
    PROMISE_KEPT = fails("promise-kept", names::PROMISES,
        "A service still has what it has promised when it restarts.")
        .twin_of(WRITTEN_BEFORE_SENT);
}
