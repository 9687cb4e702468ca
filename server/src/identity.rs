//! The identity of a data folder, which records the member and cluster that the folder belongs to.
//! A cluster is identified by a random number.
//!
//! The identity is stored as JSON in the `identity` file. Fields may be added but never removed.
//! The first release does not read or write this file; a folder created by that release gets one
//! once all members run a later version.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use wavetank_process::raft_core::NodeId;

/// Members and their addresses.
pub(crate) type Peers = BTreeMap<NodeId, String>;

/// A random number, unique in practice; never 0.
pub(crate) fn random_number() -> u64 {
    getrandom::u64().expect("the system has random numbers") | 1
}

/// How a cluster was founded. All its members record the same, and it never changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Origin {
    /// A random number, chosen when the cluster was founded.
    pub(crate) cluster: u64,
    pub(crate) founders: Vec<Founder>,
}

/// One of the first members of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Founder {
    pub(crate) id: NodeId,
    /// Its address at that time.
    pub(crate) address: String,
    /// The number of its data folder. 0 if the first release has made that folder.
    pub(crate) folder: u64,
}

impl Origin {
    /// A new cluster of these members, with the numbers of their data folders.
    pub(crate) fn new(peers: &Peers, folder: impl Fn(NodeId) -> u64) -> Self {
        let founder = |(id, address): (&NodeId, &String)| Founder {
            id: *id,
            address: address.clone(),
            folder: folder(*id),
        };
        Self { cluster: random_number(), founders: peers.iter().map(founder).collect() }
    }

    /// The founders and their addresses at that time.
    pub(crate) fn peers(&self) -> Peers {
        self.founders.iter().map(|founder| (founder.id, founder.address.clone())).collect()
    }

    pub(crate) fn founder(&self, id: NodeId) -> Option<&Founder> {
        self.founders.iter().find(|founder| founder.id == id)
    }
}

/// The content of the file `identity`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) member: NodeId,
    /// The random number of the folder. A new folder for the same member gets another number.
    pub(crate) folder: u64,
    /// `None` until the member has founded a cluster or joined one.
    pub(crate) origin: Option<Origin>,
    /// Whether the folder has had a log. If the log is missing now, data was lost.
    #[serde(default)]
    pub(crate) has_log: bool,
    /// Whether entries are missing that the member had acknowledged.
    #[serde(default)]
    pub(crate) has_lost_entries: bool,
}

/// Tells the operator how to get a member running again whose data folder is wrong or incomplete.
pub(crate) fn how_to_replace(id: NodeId) -> String {
    let number = id.number();
    format!(
        "If the original data folder of {id} still exists, start {id} with it. If it is lost, \
         replace the member: send DELETE /members/{number} to another member, then start a member with \
         a new id and an empty folder, and add it with POST /members"
    )
}
