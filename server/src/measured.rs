//! Collects disk metrics: the number of bytes written and the duration of syncs.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use raft_wal::disk::{Disk, DiskResult, Request, RequestId};
use tokio::time::Instant;

use crate::data::locked;

/// Syncs are counted by their duration: up to 1 ms, up to 2 ms, up to 4 ms and so on. This is the
/// number of these limits. Syncs that take longer than the last limit are counted as well.
const STEPS: usize = 14;

/// What was written and synced since the member started.
#[derive(Clone, Debug, Default)]
pub(crate) struct DiskUse {
    pub(crate) written_bytes: u64,
    /// For each limit, how many syncs took no longer than that.
    syncs: [u64; STEPS],
    pub(crate) all_syncs: u64,
    /// How long all syncs took together.
    pub(crate) syncing: Duration,
    /// When the request began that the disk has not answered yet.
    asked: Option<Instant>,
}

impl DiskUse {
    fn note_sync(&mut self, time: Duration) {
        for (step, count) in self.syncs.iter_mut().enumerate() {
            *count += u64::from(time <= Duration::from_millis(1 << step));
        }
        self.all_syncs += 1;
        self.syncing += time;
    }

    /// For each limit in seconds, how many syncs took no longer than that.
    pub(crate) fn syncs(&self) -> impl Iterator<Item = (f64, u64)> {
        let limits = (0..STEPS).map(|step| Duration::from_millis(1 << step).as_secs_f64());
        limits.zip(self.syncs)
    }

    /// For how long the disk has not answered a request. Zero if no request waits.
    pub(crate) fn silence(&self) -> Duration {
        self.asked.map_or(Duration::ZERO, |asked| asked.elapsed())
    }
}

/// Measures a disk that carries out each request before `submit` returns.
#[derive(Debug)]
pub(crate) struct Measured<D> {
    pub(crate) disk: D,
    pub(crate) used: Arc<Mutex<DiskUse>>,
}

impl<D: Disk> Disk for Measured<D> {
    fn submit(&mut self, id: RequestId, request: Request) {
        let (begin, is_sync) = (Instant::now(), matches!(request, Request::Sync { .. }));
        if let Request::Write { bytes, .. } = &request {
            locked(&self.used).written_bytes += bytes.len() as u64;
        }
        locked(&self.used).asked = Some(begin);
        self.disk.submit(id, request);
        let mut used = locked(&self.used);
        used.asked = None;
        if is_sync {
            used.note_sync(begin.elapsed());
        }
    }

    fn poll(&mut self) -> Option<(RequestId, DiskResult)> {
        self.disk.poll()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn syncs_are_counted_by_their_length() {
        let mut used = DiskUse::default();
        for milliseconds in [0, 1, 2, 3, 8_192, 9_000] {
            used.note_sync(Duration::from_millis(milliseconds));
        }
        let syncs = used.syncs().collect::<Vec<_>>();
        assert_eq!(syncs[..3], [(0.001, 2), (0.002, 3), (0.004, 4)]);
        assert_eq!((syncs[STEPS - 1], used.all_syncs), ((8.192, 5), 6));
        assert_eq!(used.syncing, Duration::from_millis(17_198));
    }
}
