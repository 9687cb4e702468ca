//! The initial contents of the servers' disks in a scenario.

use std::{collections::BTreeMap, sync::Arc};

use serde::Deserialize;
use wavetank_process::{
    Recovered,
    disk::FileName,
    raft_core::{Entry, EntryId, HardState, LogIndex, LogSlice, NodeId, Payload, Term},
};

use wavetank_sim::{
    cluster::implementation::Implementation,
    script::{EndpointName, Server},
};

use super::Scenario;
use crate::files::mistake::Mistake;

/// The latest term in which a server can begin.
const MAX_TERMS: u64 = 1_000_000_000;

/// The initial durable state of a server, such as `(server: n1, term: 7, vote: n2, log: [1, 1, 4],
/// commit: 2)`. The log entries have no payload.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Given {
    /// The server, identified by its number.
    pub server: Server,
    /// The server's current term. Defaults to the term of its last log entry.
    pub term: Option<u64>,
    /// The server it voted for in that term. Defaults to no vote.
    pub vote: Option<Server>,
    /// The term of each entry in the server's log. Defaults to an empty log.
    #[serde(default)]
    pub log: Vec<u64>,
    /// The server's commit index. Defaults to 0.
    #[serde(default)]
    pub commit: u64,
}

impl Given {
    /// What the server recovers from its disk, or why this is impossible.
    pub(super) fn past(&self) -> Result<Recovered, &'static str> {
        let last = self.log.last().copied().unwrap_or(0);
        let term = self.term.unwrap_or(last);
        if MAX_TERMS < term {
            return Err("expected a term of at most one billion, to leave room for later terms");
        }
        if term < last {
            return Err("expected a term at least as high as the term of the last entry");
        }
        if (self.log.len() as u64) < self.commit {
            return Err("expected a commit index within the log");
        }
        let vote = match self.vote {
            None => None,
            Some(Server::Number(_)) if term == 0 => return Err("expected no vote in term 0"),
            Some(Server::Number(number)) => NodeId::new(number),
            Some(_) => return Err("expected the vote to identify a server by number"),
        };
        let entry = |term: &u64| Entry { term: Term(*term), payload: Payload::Noop };
        let entries = self.log.iter().map(entry).collect();
        if self.log.contains(&0) {
            return Err("expected entry terms of at least 1");
        }
        let log = LogSlice::checked(EntryId::ORIGIN, entries)
            .map_err(|_| "expected entry terms in non-decreasing order")?;
        Ok(Recovered {
            hard_state: HardState::recovered(Term(term), vote),
            commit: LogIndex(self.commit),
            snapshot: None,
            log,
        })
    }

    /// Every server that this past names.
    pub(super) fn endpoints(&self) -> Vec<EndpointName> {
        [Some(self.server), self.vote].into_iter().flatten().map(EndpointName::Server).collect()
    }
}

/// The files on the servers' disks when a scenario begins.
pub(crate) fn files(
    scenario: &Scenario,
    programs: &[Arc<dyn Implementation>],
) -> Result<Vec<BTreeMap<FileName, Vec<u8>>>, Mistake> {
    let mut files = vec![BTreeMap::new(); scenario.cluster.servers() as usize];
    for (given, place) in &scenario.given {
        let mistake = |expected: &str| {
            let title = "invalid initial server state";
            scenario.mistake(*place, title, expected)
        };
        let Server::Number(number) = given.server else { return Err(mistake("expected a server number")) };
        let position = number as usize - 1;
        let program = &programs[position % programs.len()];
        let past = given.past().map_err(mistake)?;
        let written = program.files(&past);
        files[position] =
            written.ok_or_else(|| mistake(&format!("{} cannot start from a given state", program.name())))?;
    }
    Ok(files)
}
