//! The file format of a [`Store`](super::Store): a sequence of [records](Record), each preceded by
//! a four-byte length and an eight-byte checksum. Reading stops at the first torn record.
//!
//! The checks open a copy of the disk after every sync. Each thread therefore caches the files that
//! it read most recently, and decodes only the records appended since then.

use std::{any::Any, cell::RefCell, ptr, sync::Arc};

use bytes::BufMut;
use serde::{Serialize, de::DeserializeOwned};
use wavetank_process::message;
use xxhash_rust::xxh3::xxh3_64;

use super::state::{Describe, Record, State};

/// How many files a thread remembers: a few for each server of a large cluster.
const REMEMBERED: usize = 32;

/// The whole records of a file, and the `State` that they lead to.
struct Known {
    bytes: Vec<u8>,
    state: Arc<dyn Any + Send + Sync>,
}

thread_local! {
    /// The latest one is the last.
    static KNOWN: RefCell<Vec<Known>> = const { RefCell::new(Vec::new()) };
}

pub(super) fn encode<E: Serialize>(record: &Record<E>) -> Vec<u8> {
    let body = message::encode(record);
    let mut bytes = Vec::new();
    bytes.put_u32_le(body.len() as u32);
    bytes.put_u64_le(xxh3_64(&body));
    bytes.put(body);
    bytes
}

/// The body of the first record, and the bytes after it. `None` if there is no whole record.
fn split_record(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (checksum, rest) = rest.split_first_chunk()?;
    let (body, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
    (xxh3_64(body) == u64::from_le_bytes(*checksum)).then_some((body, rest))
}

/// The state that a file leads to.
///
/// # Errors
/// When serde cannot read what it has written of `E`.
pub(super) fn read<E>(mut bytes: Vec<u8>, describe: Describe<E>) -> Result<Arc<State<E>>, String>
where
    E: Clone + DeserializeOwned + Send + Sync + 'static,
{
    let (known, mut state) =
        take_beginning(&bytes, describe).unwrap_or_else(|| (0, Arc::new(State::new(describe))));
    let mut unread = &bytes[known..];
    while let Some((body, rest)) = split_record(unread) {
        // The store that has last used this state is dropped by now, so this seldom copies.
        Arc::make_mut(&mut state).change(message::decode(body)?);
        unread = rest;
    }
    bytes.truncate(bytes.len() - unread.len());
    KNOWN.with_borrow_mut(|all| {
        if all.len() == REMEMBERED {
            all.remove(0);
        }
        all.push(Known { bytes, state: state.clone() });
    });
    Ok(state)
}

/// Takes the longest known file with which these bytes begin: its length and its state.
fn take_beginning<E: Send + Sync + 'static>(
    bytes: &[u8],
    describe: Describe<E>,
) -> Option<(usize, Arc<State<E>>)> {
    let fits = |known: &Known| {
        let state = known.state.downcast_ref::<State<E>>();
        state.is_some_and(|state| ptr::fn_addr_eq(state.describe, describe))
            && bytes.starts_with(&known.bytes)
    };
    KNOWN.with_borrow_mut(|all| {
        let place =
            (0..all.len()).filter(|place| fits(&all[*place])).max_by_key(|place| all[*place].bytes.len())?;
        let known = all.remove(place);
        Some((known.bytes.len(), known.state.downcast().ok()?))
    })
}
