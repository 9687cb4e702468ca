//! Builds the settings and storage that raft-rs starts from.

use raft::{
    Config, RawNode, ReadOnlyOption,
    eraftpb::{ConfState, HardState},
};
use raft_types::{Entry, EntryId, LogIndex, NodeId, Payload};
use slog::Drain as _;
use wavetank_process::{Boot, Committed, RaftOptions, Recovered, logging::SlogDrain};

use crate::{log, members, snapshot, storage::MemoryStorage};

/// The bits of a server's seed that turn on options of the crate. The lower eight are its id.
const BATCHES: u64 = 1 << 8;
const SKIPS_COMMIT_BROADCAST: u64 = 1 << 9;
const STARTS_APPLIED: u64 = 1 << 10;
const HAS_PRIORITY: u64 = 1 << 11;

/// The setting that serves reads by leases, in runs with CheckQuorum.
pub(crate) const LEASES: &str = "leases";

/// The setting that lets the seed give some servers a higher election priority.
pub(crate) const PRIORITIES: &str = "priorities";

fn covered(recovered: &Recovered) -> LogIndex {
    recovered.snapshot.as_ref().map_or(LogIndex(0), |stored| stored.meta.last.index)
}

/// The entries after the snapshot that a durable state machine would have kept. They end before the first
/// membership change, since the storage has the members of the snapshot.
pub(crate) fn already_applied(boot: &Boot, recovered: &Recovered) -> Vec<Committed> {
    if boot.seed & STARTS_APPLIED == 0 {
        return Vec::new();
    }
    let is_kept = |(id, entry): &(EntryId, &Entry)| {
        id.index <= recovered.commit && !matches!(entry.payload, Payload::ConfChange(_))
    };
    let after_snapshot = recovered.log.iter().skip_while(|(id, _)| id.index <= covered(recovered));
    after_snapshot.take_while(is_kept).map(|entry| log::committed(&log::recovered(entry))).collect()
}

/// The crate's settings. The crate checks most of them itself. But it doubles the election timeout,
/// and reserves memory for all messages that may be in flight to each peer. So these two have a
/// limit here.
pub(crate) fn config(boot: &Boot, recovered: &Recovered, applied: &[Committed]) -> Result<Config, String> {
    let RaftOptions { election_timeout_ticks, heartbeat_ticks, max_inflight_messages, ref tuning, .. } =
        boot.options;
    let usual = Config::new(boot.id.number());
    if 1 << 32 < election_timeout_ticks || 1 << 16 < max_inflight_messages {
        return Err(format!(
            "the election timeout ({election_timeout_ticks} ticks) or the in-flight limit \
             ({max_inflight_messages} messages) is too large"
        ));
    }
    let is_on = |setting| boot.options.settings.get(setting).is_some_and(|value| value == "true");
    let has_leases = is_on(LEASES) && boot.options.check_quorum;
    Ok(Config {
        election_tick: election_timeout_ticks as usize,
        heartbeat_tick: heartbeat_ticks as usize,
        pre_vote: boot.options.pre_vote,
        check_quorum: boot.options.check_quorum,
        max_size_per_msg: boot.options.max_message_bytes,
        max_inflight_msgs: max_inflight_messages,
        // The crate demands room for a whole message.
        max_uncommitted_size: tuning
            .max_uncommitted_bytes
            .map_or(usual.max_uncommitted_size, |bytes| bytes.max(boot.options.max_message_bytes)),
        max_committed_size_per_ready: tuning.max_applying_bytes.unwrap_or(usual.max_committed_size_per_ready),
        batch_append: boot.seed & BATCHES != 0,
        skip_bcast_commit: boot.seed & SKIPS_COMMIT_BROADCAST != 0,
        priority: (is_on(PRIORITIES) && boot.seed & HAS_PRIORITY != 0).into(),
        read_only_option: if has_leases { ReadOnlyOption::LeaseBased } else { ReadOnlyOption::Safe },
        applied: applied.last().map_or(covered(recovered), |entry| entry.id.index).0,
        ..usual
    })
}

/// The crate's storage, filled with what was recovered.
fn storage(boot: &Boot, recovered: &Recovered) -> Result<MemoryStorage, String> {
    let Recovered { hard_state, commit, snapshot, log } = recovered;
    let last = log.last();
    let covered = snapshot.as_ref().map_or(EntryId::ORIGIN, |stored| stored.meta.last);
    let is_whole = log.prev().index <= covered.index && covered.index <= last.index;
    if !is_whole || last.index < *commit || hard_state.term() < last.term {
        return Err(format!(
            "the recovered state is inconsistent: {hard_state:?}, commit index {commit}, log from {} to \
             {last}, snapshot up to {covered}",
            log.prev()
        ));
    }
    let numbers = |ids: &[NodeId]| ids.iter().copied().map(NodeId::number).collect::<Vec<_>>();
    let mut storage = MemoryStorage {
        // Entries that the snapshot covers were committed, even if the commit index that said so
        // was lost.
        hard_state: HardState {
            term: hard_state.term().0,
            vote: hard_state.vote().map_or(0, NodeId::number),
            commit: commit.max(&covered.index).0,
            ..HardState::default()
        },
        members: ConfState::from((numbers(&boot.voters), numbers(&boot.learners))),
        base: log.prev(),
        entries: log.iter().map(log::recovered).collect(),
        snapshot: None,
    };
    if let Some(stored) = snapshot {
        storage.members = members::conf_state(&stored.meta.configuration);
        storage.snapshot = Some(snapshot::described(&stored.meta));
    }
    Ok(storage)
}

/// Starts a replica of the crate.
pub(crate) fn node(
    config: &Config,
    boot: &Boot,
    recovered: &Recovered,
) -> Result<RawNode<MemoryStorage>, String> {
    let storage = storage(boot, recovered)?;
    // Most debug lines of the crate repeat the trace. Others name election timeouts that the crate
    // has drawn and that never take effect.
    let logger = slog::Logger::root(SlogDrain.filter_level(slog::Level::Info).fuse(), slog::o!());
    RawNode::new(config, storage, &logger).map_err(|error| error.to_string())
}
