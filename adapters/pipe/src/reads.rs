//! Tracks the read requests that a program has not answered yet.

use litemap::LiteMap;
use raft_types::LogIndex;
use wavetank_process::{ClientId, ReadOutcome, RequestId, logging};

use crate::answer::ReadAnswer;

/// The requests of open reads, by the numbers that the program knows.
#[derive(Debug, Default)]
pub(crate) struct OpenReads {
    requests: LiteMap<u64, RequestId>,
    last_number: u64,
    /// Whether a number is made of the request's id, so that all attempts of a read share it. Such a
    /// number may be answered any number of times.
    repeats_numbers: bool,
}

/// The bits of a repeatable number that hold the client's sequence number.
const SEQUENCE_BITS: u32 = 32;

impl OpenReads {
    pub(crate) fn new(repeats_numbers: bool) -> Self {
        Self { repeats_numbers, ..Self::default() }
    }

    /// Returns the number of the read.
    pub(crate) fn open(&mut self, request: RequestId) -> u64 {
        if self.repeats_numbers {
            return request.client.0 << SEQUENCE_BITS | request.sequence;
        }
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
        let ReadAnswer { read, index, reason } = answer;
        let client = ClientId(read >> SEQUENCE_BITS);
        let request = if self.repeats_numbers && client.0 != 0 {
            Some(RequestId { client, sequence: read % (1 << SEQUENCE_BITS) })
        } else {
            self.requests.remove(&read)
        };
        let request = request.ok_or_else(|| {
            format!("the program answered read {read}, which was never requested or was already answered")
        })?;
        // An earlier attempt that is still open says nothing, since a deposed leader may have forgotten it.
        let has_later_attempt =
            || self.requests.iter().any(|(later, other)| read < *later && *other == request);
        Ok(match index {
            Some(index) => Some((request, ReadOutcome::At(LogIndex(index)))),
            // The client has asked again, and its later request may still be answered.
            None if has_later_attempt() => None,
            None => {
                if let Some(reason) = reason {
                    logging::explain_refusal(request.client, reason);
                }
                Some((request, ReadOutcome::Lost))
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_attempt_withholds_the_refusal_of_a_read() {
        let request = RequestId { client: ClientId(2), sequence: 7 };
        let mut reads = OpenReads::new(false);
        let [_forgotten, second, last] = [(); 3].map(|()| reads.open(request));
        assert_eq!(reads.close(ReadAnswer { read: second, index: None, reason: None }), Ok(None));
        let refusal = Some((request, ReadOutcome::Lost));
        assert_eq!(reads.close(ReadAnswer { read: last, index: None, reason: None }), Ok(refusal));
    }

    #[test]
    fn a_repeated_read_keeps_its_number_only_if_the_program_expects_that() {
        let request = RequestId { client: ClientId(2), sequence: 7 };
        let mut reads = OpenReads::new(false);
        assert_ne!(reads.open(request), reads.open(request));

        let mut reads = OpenReads::new(true);
        let read = reads.open(request);
        assert_ne!(reads.open(RequestId { sequence: 8, ..request }), read);
        for _ in 0..2 {
            assert_eq!(reads.open(request), read);
            let closed = reads.close(ReadAnswer { read, index: Some(3), reason: None });
            assert_eq!(closed, Ok(Some((request, ReadOutcome::At(LogIndex(3))))));
        }
        assert!(reads.close(ReadAnswer { read: 1, index: None, reason: None }).is_err());
    }
}
