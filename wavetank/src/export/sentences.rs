//! Exports a scenario as a numbered list of steps for a bug report.

use wavetank_process::raft_core::NodeId;
use wavetank_sim::script::Step;

use super::{
    Schedule,
    act::{Act, Done, SentMessage},
    conversation,
};

impl Schedule {
    /// The scenario as numbered sentences.
    pub(crate) fn sentences(&self) -> String {
        let mut text = format!("{}\n\n{}\n\n", self.scenario.name().replace('_', " "), self.scenario.story());
        let members = self.scenario.founding_members();
        let is_spare = |server: &NodeId| !members.contains(*server);
        let spares =
            (1..=self.scenario.cluster().servers()).filter_map(NodeId::new).filter(is_spare).collect();
        for (kind, servers) in
            [("voters", &members.incoming), ("learners", &members.learners), ("not yet members", &spares)]
        {
            let names = servers.iter().map(NodeId::to_string).collect::<Vec<_>>();
            if !names.is_empty() {
                text += &format!("{kind}: {}\n", names.join(", "));
            }
        }
        text.extend(self.conditions().into_iter().map(|condition| condition + "\n"));
        text += "t1 = term 1; 1@2 = the entry with term 1 at index 2\n\n";
        for (number, item) in (1..).zip(self.items()) {
            text += &format!("{number}. {item}\n");
        }
        if let Some(violation) = &self.violation {
            text += &format!("\n{}: {}\n", violation.check, violation.message);
        }
        text
    }

    /// The items of the list: the acts, and the time that each `run_for` takes.
    fn items(&self) -> Vec<String> {
        let steps = self.scenario.whole_script().steps;
        let mut acts = conversation::settled(&self.acts, &self.messages).into_iter().peekable();
        let mut items = Vec::new();
        for number in 0..self.states.len() {
            let first = items.len();
            while let Some(done) = acts.next_if(|done| done.step <= number) {
                items.push(format!("{}.{}", capitalised(self.sentence(&done)), new_leaders(&done)));
            }
            if let Some(Step::RunFor(time)) = steps[..number].last() {
                let wait = match items.len() - first {
                    0 => format!("Time passes for {time}."),
                    _ => format!(
                        "Time passes for {time}, which includes everything up to step {}.",
                        items.len() + 1
                    ),
                };
                items.insert(first, wait);
            }
        }
        items
    }

    /// An act in words.
    pub(super) fn sentence(&self, Done { act, words, .. }: &Done) -> String {
        match act {
            Act::Do(_) | Act::Skew | Act::Other => words.clone(),
            Act::Propose(server, command) => format!("{server} receives the command {command:?}"),
            Act::Read(server) => format!("{server} receives a read request"),
            Act::Ignore(server, command) => {
                format!("{server} receives the command {command:?} but does not propose it")
            }
            Act::Deliver(number) => {
                let SentMessage { from, to, .. } = self.messages[*number];
                format!("{to} receives from {from}: {words}")
            }
            Act::Lose(number, _) => {
                let SentMessage { from, to, .. } = self.messages[*number];
                format!("{to} does not receive from {from}: {words}")
            }
            Act::Settle => "all messages and their replies are delivered".to_owned(),
            Act::Beat(server) => format!("{server} sends heartbeats"),
            Act::Miss(server) => format!("{server} has not heard from a leader for an election timeout"),
            Act::Cut(links) => {
                let arrows = links.iter().map(|(from, to)| format!("{from} → {to}")).collect::<Vec<_>>();
                format!("links are cut: {}", arrows.join(", "))
            }
            Act::StepDown(server) => format!("{server} has not heard from a majority and steps down"),
            Act::Compact(server, index) => format!("{server} discards its log up to index {}", index.0),
            Act::Recover => "all faults are healed, and time passes".to_owned(),
        }
    }
}

/// Sentences that name the servers which lead after an act, each with a space before it.
pub(super) fn new_leaders(done: &Done) -> String {
    done.leaders.iter().map(|(server, term)| format!(" {server} is the leader in term {}.", term.0)).collect()
}

/// A sentence with a capital letter, unless it begins with the name of a server.
fn capitalised(mut sentence: String) -> String {
    if let Some(first) = sentence.get_mut(..1).filter(|first| **first != *"n") {
        first.make_ascii_uppercase();
    }
    sentence
}
