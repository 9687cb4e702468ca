//! Generates the final assertions of an interaction test: each server's role, term, log, commit
//! index and membership, formatted as etcd's test environment prints them.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_process::{
    Role,
    raft_core::{EntryId, NodeId},
};
use wavetank_sim::checking::members::Members;

use super::{
    super::{
        act::{Log, State, of_members, short_change},
        numbers,
    },
    FIRST, as_word,
};

/// The directives that print these states, each with what it has to print.
pub(super) fn of(
    states: &BTreeMap<NodeId, State>,
    commands: &BTreeMap<EntryId, String>,
    have_got_snapshot: &BTreeSet<NodeId>,
) -> String {
    let mut text = "\nlog-level debug\n----\nok\n\nraft-state\n----\n".to_owned();
    for (server, state) in states {
        text += &role(*server, state);
    }
    // The library's snapshots end later than ours, and its environment does not show one that has arrived.
    let comparable = of_members(states).filter(|(server, _)| !have_got_snapshot.contains(server));
    for (server, state) in comparable.clone() {
        if let Some(log) = &state.log {
            text += &format!("\nraft-log {}\n----\n{}", server.number(), entries(log, commands));
        }
    }
    text += "\n# No directive prints the commit index, so send a snapshot to show it and the membership.\n";
    for (server, state) in comparable {
        text += &committed(*server, state).unwrap_or_default();
    }
    text
}

fn role(server: NodeId, State { shown, members, .. }: &State) -> String {
    let role = match shown.role {
        Role::Follower => "StateFollower",
        Role::PreCandidate => "StatePreCandidate",
        Role::Candidate => "StateCandidate",
        Role::Leader => "StateLeader",
    };
    let voter = if members.votes(server) { "Voter" } else { "Non-Voter" };
    let leader = shown.leader.map_or(0, NodeId::number);
    format!("{}: {role} ({voter}) Term:{} Lead:{leader}\n", server.number(), shown.term.0)
}

fn entries(log: &Log, commands: &BTreeMap<EntryId, String>) -> String {
    if log.ends_of_terms.is_empty() {
        let last = log.base.index.0 + FIRST;
        return format!("log is empty: first index={}, last index={last}\n", last + 1);
    }
    let lines = log.entries().map(|entry| {
        let content = match log.changes.get(&entry.index) {
            Some(change) => format!("EntryConfChangeV2 {}", short_change(change)),
            None => format!(
                "EntryNormal \"{}\"",
                commands.get(&entry).map(|command| as_word(command)).unwrap_or_default()
            ),
        };
        format!("{}/{} {}\n", entry.term.0, entry.index.0 + FIRST, content.trim_end())
    });
    lines.collect()
}

/// The directive that shows what a server has committed. `None` if the term of that entry is not known.
fn committed(server: NodeId, State { shown, members, log, .. }: &State) -> Option<String> {
    let log = log.as_ref()?;
    let last = [log.base].into_iter().chain(log.entries()).find(|entry| entry.index == shown.commit)?;
    // The snapshot at the beginning has term 1.
    let term = last.term.0.max(1);
    let Members { incoming, outgoing, learners, learners_next, leaves_by_itself } = members;
    let [incoming, outgoing, learners, learners_next] =
        [incoming, outgoing, learners, learners_next].map(|servers| numbers(servers, " "));
    let id = server.number();
    Some(format!(
        "\nsend-snapshot {id} {id}\n----\n{id}->{id} MsgSnap Term:{} Log:0/0\n  Snapshot: Index:{} Term:{term} \
         ConfState:Voters:[{incoming}] VotersOutgoing:[{outgoing}] Learners:[{learners}] \
         LearnersNext:[{learners_next}] AutoLeave:{leaves_by_itself}\n",
        shown.term.0,
        last.index.0 + FIRST,
    ))
}
