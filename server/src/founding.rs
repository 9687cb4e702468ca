//! Cluster discovery for a member with an empty data folder. The member either bootstraps a new
//! cluster together with other new members, or joins an existing one.
//!
//! The folder may be empty because the member lost its disk, including the record of its votes. The
//! member therefore does not participate until it is certain that its id has never been used:
//!
//! - A new cluster is bootstrapped when all members listed in `--peers` have an empty folder. The
//!   first of them chooses a random cluster id and records each member's folder id.
//! - Otherwise, [an existing member](crate::gateway::Answer) compares the folder id with the one
//!   registered for that member.
//!
//! A new member polls all the others until it has a definite answer. This includes members that
//! have connected to it but are not listed in `--peers`. Before bootstrapping a single-member
//! cluster, it waits for such connections, because it may belong to an existing cluster whose
//! members are missing from its `--peers`.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use tokio::{
    sync::{mpsc::UnboundedReceiver, watch},
    time::{Instant, timeout_at},
};
use wavetank_driver::{Network, network::For};
use wavetank_process::raft_core::NodeId;

use crate::{
    data::Data,
    gateway::{Answer, GatewayMessage},
    identity::{Origin, Peers, how_to_replace},
};

/// How long to wait for answers before all members are asked again.
const ROUND: Duration = Duration::from_millis(50);

/// The same after many rounds. It is longer, because members of the first release log each
/// question.
const LONG_ROUND: Duration = Duration::from_secs(1);

/// For how many rounds a single founder waits for connections of others. Members try to connect to
/// each other at least once a second.
const LONE_FOUNDER_ROUNDS: u32 = 25;

/// After how many rounds the member logs what it waits for.
const SILENT_ROUNDS: u32 = 40;

/// A member that does not know its cluster yet.
#[derive(Debug)]
pub(crate) struct Newcomer<'a> {
    pub(crate) id: NodeId,
    /// The number of its folder.
    pub(crate) folder: u64,
    /// The length of the backup that was restored to its folder, in bytes. 0 if there is none.
    pub(crate) restored: u64,
    /// The members that `--peers` names.
    pub(crate) peers: &'a Peers,
    pub(crate) network: &'a Network,
    /// Other members that are new, with the numbers of their folders.
    new: BTreeMap<NodeId, u64>,
    /// Members that this one has to wait for, and why.
    later: BTreeMap<NodeId, String>,
}

impl<'a> Newcomer<'a> {
    pub(crate) fn new(id: NodeId, data: &Data, peers: &'a Peers, network: &'a Network) -> Self {
        let (folder, restored) = (data.number(), data.log_bytes());
        Self { id, folder, restored, peers, network, new: BTreeMap::new(), later: BTreeMap::new() }
    }

    /// Founds a cluster, or finds the one to join. Until then, `waits_for` says what is missing.
    ///
    /// # Errors
    /// When its id was used before, with another folder. The error says what to do.
    pub(crate) async fn join(
        mut self,
        mut inbox: UnboundedReceiver<(NodeId, Bytes)>,
        waits_for: &watch::Sender<String>,
    ) -> Result<Origin, String> {
        let founders = self.peers.keys().copied().collect::<Vec<_>>();
        let join =
            GatewayMessage::Join { folder: self.folder, founders: founders.clone(), restored: self.restored };
        let join = Bytes::from(postcard::to_allocvec(&join).expect("a message can be written"));
        let mut round = 0;
        while founders.first() != Some(&self.id)
            || !self.others().all(|id| self.new.contains_key(&id))
            || founders.len() == 1 && round < LONE_FOUNDER_ROUNDS
        {
            self.others().for_each(|id| self.network.send(id, For::Service, join.clone()));
            let end = Instant::now() + if round < SILENT_ROUNDS { ROUND } else { LONG_ROUND };
            while let Ok(Some((from, bytes))) = timeout_at(end, inbox.recv()).await {
                if let Some(origin) = self.take(from, &bytes, &founders)? {
                    return Ok(origin);
                }
            }
            round += 1;
            if SILENT_ROUNDS <= round {
                let missing = self.missing();
                if *waits_for.borrow() != missing {
                    log::warn!("{missing}");
                    waits_for.send_replace(missing);
                }
            }
        }
        self.new.insert(self.id, self.folder);
        Ok(Origin::new(self.peers, |id| self.new[&id]))
    }

    /// The members that `--peers` names, and those that have connected to this one.
    fn others(&self) -> impl Iterator<Item = NodeId> {
        self.network.peers().into_keys()
    }

    /// Handles a message from another member. Returns the cluster if the message names it.
    ///
    /// # Errors
    /// When the other member knows this id with another folder. The error says what to do.
    fn take(&mut self, from: NodeId, bytes: &[u8], founders: &[NodeId]) -> Result<Option<Origin>, String> {
        let id = self.id;
        match postcard::from_bytes(bytes) {
            Ok(GatewayMessage::Join { restored, .. }) if restored != self.restored => {
                self.new.remove(&from);
                let reason =
                    "its initial data differs: restore the same backup on all initial members or on none";
                self.later.insert(from, reason.to_owned());
            }
            Ok(GatewayMessage::Join { folder, founders: same, .. }) if same == founders => {
                self.later.remove(&from);
                self.new.insert(from, folder);
            }
            Ok(GatewayMessage::Join { founders: other, .. }) => {
                self.new.remove(&from);
                let reason = format!(
                    "it has {other:?} in --peers, but this member has {founders:?}: use the same --peers on \
                     all members"
                );
                self.later.insert(from, reason);
            }
            // This is for another member that was started with the same id.
            Ok(GatewayMessage::Answer { folder, .. }) if folder != self.folder => (),
            Ok(GatewayMessage::Answer { answer: Answer::Welcome(origin), .. }) => return Ok(Some(origin)),
            Ok(GatewayMessage::Answer { answer: Answer::Known, .. }) => {
                return Err(format!("{from} expects a different folder for {id}. {}", how_to_replace(id)));
            }
            Ok(GatewayMessage::Answer { answer: Answer::Later(reason), .. }) => {
                _ = self.later.insert(from, reason);
            }
            _ => (),
        }
        Ok(None)
    }

    /// Describes what the member waits for.
    fn missing(&self) -> String {
        let reason = |id| match self.later.get(&id) {
            Some(reason) => reason.clone(),
            None => {
                let address = self.peers.get(&id).map_or("it", String::as_str);
                format!(
                    "{address} is not responding: start it, or upgrade it if it runs an older version. If it \
                     is permanently lost, remove it from --peers"
                )
            }
        };
        let waits =
            self.others().filter(|id| !self.new.contains_key(id)).map(|id| format!("{id} ({})", reason(id)));
        let waits = waits.collect::<Vec<_>>();
        let waits =
            if waits.is_empty() { String::new() } else { format!(". Waiting for {}", waits.join(", ")) };
        format!(
            "the data folder is empty, so this member cannot participate until the others confirm that {} \
             is a new id{waits}",
            self.id
        )
    }
}
