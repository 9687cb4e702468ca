//! Reads an application's own log store, and compares it with what the store has confirmed.

use std::io;

use openraft::{LogState, RaftLogReader as _, storage::RaftLogStorage};
use wavetank_tokio::process::raft_core::{EntryId, LogIndex};

use crate::{
    storage::Storage,
    truncation::Truncation,
    types::{Ballot, Types, Written, entry_id},
};

/// What a log store has found on the disk.
pub(crate) struct Stored {
    pub(crate) vote: Option<Ballot>,
    pub(crate) purged: LogIndex,
    /// The entries after the latest snapshot.
    pub(crate) entries: Vec<Written>,
}

impl Stored {
    /// Reads the vote, and the entries after `covered`, which is the last index of the latest snapshot.
    pub(crate) async fn read<C: Types>(
        log: &mut impl RaftLogStorage<C>,
        covered: LogIndex,
    ) -> io::Result<Self> {
        let mut reader = log.get_log_reader().await;
        let vote = reader.read_vote().await?.as_ref().map(Ballot::of::<C>);
        let LogState { last_purged_log_id, last_log_id } = log.get_log_state().await?;
        let [purged, last] = [last_purged_log_id, last_log_id].map(|id| entry_id::<C>(id.as_ref()).index);
        if covered < purged {
            return Err(io::Error::other(format!(
                "the log is purged up to index {purged}, but the latest snapshot ends at index {covered}"
            )));
        }
        let wanted = covered.0..last.0;
        let entries =
            if wanted.is_empty() { Vec::new() } else { reader.try_get_log_entries(wanted.clone()).await? };
        if !entries.iter().map(|entry| entry.log_id.index).eq(wanted) {
            return Err(io::Error::other(format!("the log has a gap between indexes {covered} and {last}")));
        }
        // The checks see only confirmed entries, so they would miss stale entries that follow the
        // confirmed ones.
        if let Some([earlier, stale]) = entries.windows(2).find(|pair| pair[1].log_id < pair[0].log_id) {
            let [earlier, stale] = [earlier, stale].map(|entry| entry_id::<C>(Some(&entry.log_id)));
            return Err(stale_entry(earlier, stale));
        }
        Ok(Self { vote, purged, entries: entries.iter().map(Written::of::<C>).collect() })
    }

    /// Fails if a removed entry follows a new one. Its term does not show that if the new one is older.
    pub(crate) fn check_truncations(&self, covered: LogIndex, truncations: &[Truncation]) -> io::Result<()> {
        for (pair, index) in self.entries.windows(2).zip(covered.0 + 1..) {
            let earlier = EntryId::new(pair[0].term, index);
            let entry = EntryId::new(pair[1].term, index + 1);
            if truncations.iter().any(|truncation| truncation.shows_stale(earlier, entry)) {
                return Err(stale_entry(earlier, entry));
            }
        }
        Ok(())
    }

    /// If the store has lost a confirmed write, lets the checks see its actual contents instead of the mirror.
    pub(crate) fn expose_loss(&self, mirror: &Storage) {
        if self.loss(mirror).is_some() {
            mirror.adopt(self.vote, self.entries.clone());
        }
    }

    /// Describes the first thing that the store has confirmed, but does not have. It may have more, since a
    /// write is durable before it is confirmed.
    pub(crate) fn loss(&self, confirmed: &Storage) -> Option<String> {
        let rank = |vote: Ballot| (vote.term, vote.won);
        if let Some(vote) = confirmed.vote()
            && self.vote != Some(vote)
            && self.vote.map(rank) <= Some(rank(vote))
        {
            return Some(format!(
                "the log store has lost its vote in t{}. Sync a vote before `save_vote` returns",
                vote.term
            ));
        }
        let (covered, entries) = confirmed.entries(0, u64::MAX);
        let kept = entries.iter().zip(&self.entries).take_while(|(entry, found)| entry == found).count();
        let lost = EntryId::new(entries.get(kept)?.term, covered + kept as u64 + 1);
        Some(format!(
            "the log store has lost or changed the entry {lost}. Sync entries before you call back or save a \
             later vote, and sync what `open_log` finds"
        ))
    }
}

fn stale_entry(earlier: EntryId, stale: EntryId) -> io::Error {
    io::Error::other(format!(
        "the log has the stale entry {stale} after {earlier}. Make `truncate_after` durable no later than \
         the entries that follow it"
    ))
}
