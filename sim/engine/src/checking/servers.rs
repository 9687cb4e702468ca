//! What the checks know of all servers. Only the [`Checker`](super::checker::Checker) changes it.

use std::{
    ops::{Deref, Index},
    sync::Arc,
};

use wavetank_process::raft_core::NodeId;

use super::{
    checks::{Contacts, ObservedServer},
    members::Members,
};
use crate::environment::{per_server::PerServer, time::Span};

/// The options of a cluster on which the checks depend.
#[derive(Clone, Copy)]
pub(crate) struct Settings {
    pub(crate) servers: u64,
    pub(crate) tick: Span,
    pub(crate) heartbeat: Span,
    pub(crate) election_timeout: Span,
    /// No lease lasts longer than this.
    pub(crate) longest_election_timeout: Span,
    pub(crate) has_leases: bool,
    pub(crate) checks_quorum: bool,
    pub(crate) removed_leader_stays: bool,
}

/// See the [module documentation](self). A clone shares the auditors with its original.
#[derive(Clone)]
pub(crate) struct ObservedServers {
    servers: PerServer<ObservedServer>,
    founding: Arc<Members>,
}

impl ObservedServers {
    /// Servers on which nothing is installed yet.
    pub(crate) fn new(founding: Arc<Members>, settings: &Settings) -> Self {
        let server = |id| ObservedServer {
            election_timeout: settings.election_timeout,
            checks_quorum: settings.checks_quorum,
            contacts: Contacts::among(settings.servers),
            ..ObservedServer::new(id, &founding)
        };
        let servers = (1..=settings.servers).filter_map(NodeId::new).map(server).collect();
        Self { servers, founding }
    }

    /// A copy with auditors of its own, or the server whose auditor cannot be copied.
    pub(crate) fn fork(&self) -> Result<Self, NodeId> {
        let servers = self.iter().map(|server| server.fork().ok_or(server.id)).collect::<Result<_, _>>()?;
        Ok(Self { servers, founding: Arc::clone(&self.founding) })
    }

    /// Returns `None` if there is no such server.
    pub(crate) fn of(&self, server: NodeId) -> Option<&ObservedServer> {
        self.servers.of(server)
    }

    /// The members when the cluster began.
    pub(crate) fn founding(&self) -> &Arc<Members> {
        &self.founding
    }

    /// The members according to the server that has applied the most entries, even if it is down
    /// now. Applied entries are committed.
    pub(crate) fn latest_members(&self) -> &Members {
        let latest = self.iter().map(|server| server.configurations.latest());
        latest.max_by_key(|(known_to, _)| *known_to).map_or(&*self.founding, |(_, members)| members)
    }

    #[inline]
    pub(super) fn get_mut(&mut self, server: NodeId) -> &mut ObservedServer {
        &mut self.servers[server]
    }

    /// The same, with the founding members.
    #[inline]
    pub(super) fn with_founding(&mut self, server: NodeId) -> (&mut ObservedServer, &Arc<Members>) {
        (&mut self.servers[server], &self.founding)
    }

    pub(super) fn all_mut(&mut self) -> &mut [ObservedServer] {
        &mut self.servers
    }
}

impl Index<NodeId> for ObservedServers {
    type Output = ObservedServer;

    #[inline]
    fn index(&self, server: NodeId) -> &ObservedServer {
        &self.servers[server]
    }
}

impl Deref for ObservedServers {
    type Target = [ObservedServer];

    #[inline]
    fn deref(&self) -> &[ObservedServer] {
        &self.servers
    }
}
