//! Logs changes that are relevant to operators: a new leader, a membership change, or a new data
//! format supported by all members.

use std::mem;

use wavetank_process::raft_core::NodeId;

use crate::gateway::View;

/// What was logged last, about each of these.
#[derive(Debug, Default)]
pub(crate) struct News([String; 3]);

impl News {
    /// What has changed since the last call.
    pub(crate) fn changes(&mut self, view: &View) -> Vec<String> {
        let term = view.observed.term.0;
        let leader = match view.observed.leader {
            Some(leader) => format!("{leader} is the leader in term {term}"),
            None => format!("no known leader in term {term}"),
        };
        let name = |id: NodeId| format!("{id}{}", if view.members.is_voter(id) { "" } else { " (learner)" });
        let members = view.members.members().into_iter().map(name).collect::<Vec<_>>().join(", ");
        let format = format!("all members support format {}", view.format);
        let news = [leader, format!("the members are {members}"), format];
        let before = mem::replace(&mut self.0, news.clone());
        let changed = news.into_iter().zip(before).filter(|(news, before)| news != before);
        changed.map(|(news, _)| news).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use wavetank_process::{
        Observation,
        raft_core::{Configuration, Term},
    };

    use super::*;

    #[test]
    fn each_change_is_logged_once() {
        let [one, two] = [1, 2].map(|number| NodeId::new(number).unwrap());
        let members = Configuration::of_voters([one]);
        let observed = Observation { term: Term(3), ..Observation::default() };
        let mut view = View { observed, members, format: 1, ..View::default() };
        let mut news = News::default();
        let first = ["no known leader in term 3", "the members are n1", "all members support format 1"];
        assert_eq!(news.changes(&view), first);
        assert_eq!(news.changes(&view), [""; 0]);
        view.observed.leader = Some(one);
        let voters = view.members.voters().clone();
        view.members = Configuration::new(voters, [two].into(), BTreeSet::new(), None).unwrap();
        assert_eq!(news.changes(&view), ["n1 is the leader in term 3", "the members are n1, n2 (learner)"]);
    }
}
