//! Tracks the read requests that a program has not answered yet.

use litemap::LiteMap;
use raft_core::LogIndex;
use wavetank_process::{ReadOutcome, RequestId};

use crate::answer::ReadAnswer;

/// The requests of open reads, by the numbers that the program knows.
#[derive(Debug, Default)]
pub(crate) struct OpenReads {
    requests: LiteMap<u64, RequestId>,
    last_number: u64,
}

impl OpenReads {
    /// Returns the number of the new read.
    pub(crate) fn open(&mut self, request: RequestId) -> u64 {
        self.last_number += 1;
        self.requests.insert(self.last_number, request);
        self.last_number
    }

    /// Forgets a read that the program has refused.
    pub(crate) fn forget(&mut self, number: u64) {
        self.requests.remove(&number);
    }

    /// Closes a read, and returns what its client is to learn, if anything.
    ///
    /// # Errors
    /// When the read is not open.
    pub(crate) fn close(&mut self, answer: ReadAnswer) -> Result<Option<(RequestId, ReadOutcome)>, String> {
        let ReadAnswer { read, index } = answer;
        let request = self.requests.remove(&read);
        let request = request.ok_or_else(|| {
            format!("the program answered read {read}, which was never requested or was already answered")
        })?;
        Ok(match index {
            Some(index) => Some((request, ReadOutcome::At(LogIndex(index)))),
            // The client has asked again, and its later request may still be answered.
            None if self.requests.values().any(|other| *other == request) => None,
            None => Some((request, ReadOutcome::Lost)),
        })
    }
}
