//! Performs disk I/O on a dedicated thread.
//!
//! The thread processes all pending requests as a batch. It first performs the reads and writes in
//! order, then syncs each file that needs it once. A single sync thus completes all requests
//! waiting for it, and covers at least the writes that each of them depends on.

use std::{
    collections::BTreeMap,
    sync::mpsc::{Sender, channel},
    thread,
};

use raft_wal::disk::{Disk, DiskResult, FileName, Request, RequestId};

/// Spawns a thread that executes the requests sent to the returned channel and passes each result
/// to `answer`. The thread exits once all senders have been dropped.
pub fn start<D: Disk + Send + 'static>(
    mut disk: D,
    answer: impl Fn(RequestId, DiskResult) + Send + 'static,
) -> Sender<(RequestId, Request)> {
    let (sender, requests) = channel::<(RequestId, Request)>();
    let run = move || {
        while let Ok(first) = requests.recv() {
            let mut syncs = BTreeMap::<FileName, Vec<RequestId>>::new();
            for (id, request) in std::iter::once(first).chain(requests.try_iter()) {
                match request {
                    Request::Sync { file } => syncs.entry(file).or_default().push(id),
                    request => answer(id, ask(&mut disk, id, request)),
                }
            }
            for (file, ids) in syncs {
                let result = ask(&mut disk, ids[0], Request::Sync { file });
                ids.into_iter().for_each(|id| answer(id, result.clone()));
            }
        }
    };
    thread::Builder::new().name("disk".to_owned()).spawn(run).expect("a thread can be started");
    sender
}

fn ask<D: Disk>(disk: &mut D, id: RequestId, request: Request) -> DiskResult {
    disk.submit(id, request);
    loop {
        if let Some((_, result)) = disk.poll() {
            return result;
        }
        thread::yield_now();
    }
}
