//! Ensures that a member only participates with its own data folder. Existing members answer join
//! requests from new ones, and each member detects when it was started with the wrong folder.
//!
//! A folder's random id is [registered](wavetank_store::registration) before its member
//! participates, so the cluster can detect a member id that reappears with a different folder. A
//! member that has lost its folder, and with it the record of its votes, can therefore never vote
//! again.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
};

use serde::{Deserialize, Serialize};
use wavetank_driver::{GreetingPolicy, Service as _};
use wavetank_process::{
    HaltReason, StateMachine as _,
    raft_core::{EntryId, NodeId},
};
use wavetank_store::{Kv, Registered, registration};

use super::{Gateway, GatewayMessage, locked};
use crate::identity::{Origin, how_to_replace, random_number};

/// The answer to a member with an empty folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Answer {
    /// Its id is new, and it belongs to this cluster.
    Welcome(Origin),
    /// Its id was used before, with another folder.
    Known,
    /// It has to ask again later, for this reason.
    Later(String),
}

/// The first format in which the store can register numbers.
const REGISTERS: u8 = 2;

impl Gateway {
    /// Answers a member that has an empty folder with this number.
    pub(super) async fn answer_newcomer(self: Arc<Self>, newcomer: NodeId, folder: u64, restored: u64) {
        if let Some(answer) = self.check_newcomer(newcomer, folder, restored).await {
            self.send_message(newcomer, &GatewayMessage::Answer { folder, answer });
        }
    }

    /// The answer to a newcomer. `None` if something has to be registered or announced first: the
    /// newcomer then gets its answer when it asks again.
    async fn check_newcomer(&self, newcomer: NodeId, folder: u64, restored: u64) -> Option<Answer> {
        let origin = self.data.origin();
        let look = move |store: &Kv| {
            let registered = store.registered(Registered::Folder(newcomer));
            (registered, store.knows(newcomer), REGISTERS <= store.read_by(newcomer))
        };
        let founder =
            origin.as_ref().and_then(|origin| origin.founder(newcomer)).map(|founder| founder.folder);
        let (registered, is_known, is_announced) = match founder {
            Some(number) => (Some(number), true, true),
            None => self.look(move |member| member.machine().map(look)).await??,
        };
        let later = |reason: &str| Some(Answer::Later(reason.to_owned()));
        let origin_is_unknown = origin.is_none();
        if 0 < restored && founder.is_none() {
            return later("a restored backup can only start a new cluster: use an empty folder to join");
        }
        match origin {
            // Another member has registered the folder, and already knows the number of the
            // cluster.
            None if registered == Some(folder) => return later("this member does not know its cluster yet"),
            Some(origin) if registered == Some(folder) => return Some(Answer::Welcome(origin)),
            _ if is_known => return Some(Answer::Known),
            _ => (),
        }
        let view = self.view().await?;
        let is_member = view.members.contains(newcomer);
        match view.observed.leader {
            _ if origin_is_unknown && is_member => Some(Answer::Known),
            _ if origin_is_unknown => later("some members still run an older version: upgrade them first"),
            None => later("the cluster has no leader: start the other members"),
            Some(leader) if REGISTERS <= view.format => {
                self.register(leader, Registered::Folder(newcomer), folder);
                None
            }
            // The newcomer was added before it was started. Numbers can be registered only when all
            // members have announced that they read the newer format. The newcomer cannot announce
            // this itself yet, so this member does it.
            Some(leader) if is_member && !is_announced => {
                let (id, request) = Kv::announcement(newcomer, 0)?;
                self.put_bytes(leader, id, request);
                None
            }
            Some(_) => {
                later("some members have not yet confirmed that they run this version: start or upgrade them")
            }
        }
    }

    /// Asks the leader to register a number. The request may be lost. Then the member that needs
    /// the number asks again.
    fn register(&self, leader: NodeId, of: Registered, number: u64) {
        let (id, request) = registration(of, number);
        self.put_bytes(leader, id, request);
    }

    /// Updates the members, and whether they have a leader. While this server is not a member
    /// itself, it sends the requests of its clients to the members, in turn.
    pub(crate) fn update_members(&self, members: BTreeSet<NodeId>, has_leader: bool, turn: usize) {
        let entry = if members.contains(&self.id) { None } else { members.iter().cycle().nth(turn) };
        self.entry.store(entry.unwrap_or(&self.id).number(), Ordering::Relaxed);
        // The others have registered its folder. So all of them read this format.
        if entry.is_some() && self.data.origin().is_some_and(|origin| origin.founder(self.id).is_none()) {
            self.use_format(REGISTERS);
        }
        *locked(&self.members) = if has_leader { members } else { BTreeSet::new() };
    }

    /// Registers the number of the cluster and that of this member's folder, if the store does not
    /// know them yet. If the folder is from the first release, records in it to which cluster it
    /// belongs.
    pub(crate) async fn register_folder(&self, leader: Option<NodeId>, format: u8) {
        let id = self.id;
        let look = move |store: &Kv| {
            (store.registered(Registered::Cluster), store.registered(Registered::Folder(id)))
        };
        let seen = self.look(move |member| member.machine().map(look)).await;
        let Some(Some((cluster, folder))) = seen else { return };
        let written = match (self.data.origin(), cluster, leader.filter(|_| REGISTERS <= format)) {
            (origin, None, Some(leader)) if leader == id => {
                let number = origin.map_or_else(random_number, |origin| origin.cluster);
                self.register(id, Registered::Cluster, number);
                Ok(())
            }
            (None, Some(cluster), _) => {
                // In the first release, `--peers` always named the founders.
                let origin = Origin { cluster, ..Origin::new(&self.founders, |_| 0) };
                let written = self.data.identify(|identity| identity.origin = Some(origin));
                self.network.greet_anew();
                written
            }
            (Some(origin), Some(_), Some(leader)) if origin.founder(id).is_none() && folder.is_none() => {
                self.register(leader, Registered::Folder(id), self.data.number());
                Ok(())
            }
            _ => Ok(()),
        };
        if let Err(error) = written.and_then(|()| self.data.expect_log()) {
            self.ended(HaltReason::Other(format!("failed to write to the data folder: {error}")));
        }
    }

    /// The number of its cluster. 0 if that is not known yet.
    fn cluster(&self) -> u64 {
        self.data.origin().map_or(0, |origin| origin.cluster)
    }

    /// `from` belongs to another cluster and counts this member among its own. Returns whether it
    /// may be right, so that this member's folder is the wrong one.
    ///
    /// - If this member has met members of its own cluster, `from` is wrong: its `--peers` are
    ///   those of another cluster.
    /// - Otherwise `from` may be right if the `--peers` of this member name it.
    /// - It may also be right if this member has founded its cluster in this very start. The folder
    ///   may have been empty because a disk was lost.
    fn may_have_wrong_folder(&self, from: NodeId, own: u64) -> bool {
        let has_met_own_cluster = locked(&self.known_peers).values().any(|peer| peer.cluster == own);
        !has_met_own_cluster && (self.founders.contains_key(&from) || self.data.incarnation == 1)
    }

    /// Why this member stops when `other` belongs to another cluster and counts it as a member.
    fn wrong_folder_reason(&self, other: NodeId) -> String {
        let (id, remedy) = (self.id, how_to_replace(self.id));
        format!(
            "the data folder belongs to a different cluster than {other}. Either {id} was started with a \
             folder from another cluster, or --peers lists members of another cluster. {remedy}"
        )
    }

    /// Marks the folder as incomplete, so that no member starts with it again. Returns the message
    /// for the operator.
    pub(super) fn lost_entries(&self) -> String {
        if let Err(error) = self.data.identify(|identity| identity.has_lost_entries = true) {
            log::warn!("failed to mark the data folder as incomplete: {error}");
        }
        let causes = "its data folder is an older copy, or its disk lost data that had been synced";
        format!("{}: {causes}. {}", HaltReason::LostEntries, how_to_replace(self.id))
    }
}

/// What a member adds to its greeting, about itself and about the receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Introduction {
    /// The number of its cluster. 0 if it does not know that yet.
    cluster: u64,
    /// How often it has started with its folder, and the random number of this start.
    start: (u64, u64),
    /// Whether its cluster has a leader and counts the receiver among its members.
    receiver_is_member: bool,
    /// The number of a start in which the receiver used an older copy of its folder. 0 if there was
    /// none.
    outdated_start: u64,
    /// The last entry in its log when it started.
    began_with: EntryId,
}

/// What another member has said in its greetings.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct KnownPeer {
    cluster: u64,
    /// Its latest start.
    start: (u64, u64),
    /// The last entry in its log at that start.
    began_with: EntryId,
    outdated_start: u64,
}

impl KnownPeer {
    /// Whether the member that sends this greeting has an older copy of the folder that it had
    /// before.
    ///
    /// If a folder was copied, the next starts of both copies have the same count. Then the copy
    /// with the longer log is not the older one: an operator has tried the other copy, and now
    /// gives the member its own folder back.
    fn is_behind(&self, introduction: &Introduction) -> bool {
        let (incarnation, start) = introduction.start;
        incarnation < self.start.0
            || incarnation == self.start.0
                && start != self.start.1
                && introduction.began_with <= self.began_with
    }
}

impl GreetingPolicy for Gateway {
    fn introduce(&self, to: NodeId) -> Vec<u8> {
        let introduction = Introduction {
            cluster: self.cluster(),
            start: (self.data.incarnation, self.start),
            receiver_is_member: locked(&self.members).contains(&to),
            outdated_start: locked(&self.known_peers).get(&to).map_or(0, |peer| peer.outdated_start),
            began_with: self.began_with.get().copied().unwrap_or_default(),
        };
        postcard::to_allocvec(&introduction).expect("numbers can be written")
    }

    fn admit(&self, from: NodeId, introduction: &[u8]) -> Result<(), String> {
        // Members of the first release, and members without a cluster, send none.
        let Ok(introduction) = postcard::from_bytes::<Introduction>(introduction) else { return Ok(()) };
        let own = self.cluster();
        let is_same_cluster = [own, 0].contains(&introduction.cluster) || own == 0;
        if introduction.outdated_start == self.start {
            self.ended(HaltReason::LostEntries);
        } else if !is_same_cluster && introduction.receiver_is_member && self.may_have_wrong_folder(from, own)
        {
            self.ended(HaltReason::Other(self.wrong_folder_reason(from)));
        }
        let (incarnation, start) = introduction.start;
        let is_later = move |store: &Kv| store.knows_later_start(from, incarnation, start);
        let is_later = is_same_cluster
            && self.node().look(move |member| member.machine().is_some_and(is_later)) == Some(true);
        let mut known_peers = locked(&self.known_peers);
        let peer = known_peers.entry(from).or_default();
        peer.cluster = introduction.cluster;
        if is_same_cluster && (is_later || peer.is_behind(&introduction)) {
            peer.outdated_start = start;
            return Err("its data folder is an older copy".to_owned());
        }
        if is_same_cluster {
            (peer.start, peer.began_with) = (introduction.start, introduction.began_with);
        }
        // If this member has met only members of other clusters, it is the one with the wrong
        // folder. It must not serve clients then, even if it is a majority by itself.
        let named = known_peers.iter().filter(|(id, _)| self.founders.contains_key(id));
        let (mut has_met_own, mut has_met_other) = (false, false);
        for (_, KnownPeer { cluster, .. }) in named {
            has_met_own |= *cluster == own;
            has_met_other |= ![own, 0].contains(cluster);
        }
        let has_met_only_others = own != 0 && has_met_other && !has_met_own;
        self.has_met_only_other_clusters.store(has_met_only_others, Ordering::Relaxed);
        if is_same_cluster { Ok(()) } else { Err("its data folder belongs to another cluster".to_owned()) }
    }
}
