//! A cache for messages that are expensive to decode.

use std::{array, cell::RefCell, fmt, rc::Rc};

use xxhash_rust::xxh3::xxh3_128;

/// The number of messages that are remembered. Each has one place, and replaces what is there.
const PLACES: usize = 256;

/// A cache of recently decoded messages.
///
/// The simulator [describes](crate::Adapter::describe) each message when it is sent, and later
/// delivers the same bytes to the receiver. In addition, many messages are identical, such as
/// heartbeats. An adapter whose messages are expensive to decode can avoid repeating the work by
/// keeping this cache in a thread-local variable:
///
/// ```
/// use wavetank_process::message::Recent;
///
/// thread_local! { static MESSAGES: Recent<String> = Recent::default(); }
///
/// let decode = |bytes: &[u8]| String::from_utf8(bytes.to_vec());
/// let message = MESSAGES.with(|messages| messages.read(b"vote for n1", decode));
/// assert_eq!(*message?, "vote for n1");
/// # Ok::<_, std::string::FromUtf8Error>(())
/// ```
pub struct Recent<T>(RefCell<[Option<Known<T>>; PLACES]>);

/// A message, and the digest of its bytes.
type Known<T> = (u128, Rc<T>);

impl<T> Default for Recent<T> {
    /// Creates an empty cache.
    fn default() -> Self {
        Self(RefCell::new(array::from_fn(|_| None)))
    }
}

impl<T> fmt::Debug for Recent<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Recent").finish_non_exhaustive()
    }
}

impl<T> Recent<T> {
    /// Returns the decoded message, calling `decode` only if it is not cached.
    ///
    /// # Errors
    /// Returns an error if the bytes cannot be decoded.
    pub fn read<E>(&self, bytes: &[u8], decode: impl FnOnce(&[u8]) -> Result<T, E>) -> Result<Rc<T>, E> {
        let digest = xxh3_128(bytes);
        let place = (digest % PLACES as u128) as usize;
        if let Some((known, message)) = &self.0.borrow()[place]
            && *known == digest
        {
            return Ok(Rc::clone(message));
        }
        let message = Rc::new(decode(bytes)?);
        self.0.borrow_mut()[place] = Some((digest, Rc::clone(&message)));
        Ok(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_decoded_once() {
        let (messages, mut decoded) = (Recent::default(), 0);
        for _ in 0..2 {
            let message = messages.read(b"vote", |bytes| {
                decoded += 1;
                Ok::<_, ()>(bytes.len())
            });
            assert_eq!(message.as_deref(), Ok(&4));
        }
        assert_eq!(decoded, 1);
    }

    #[test]
    fn no_message_is_taken_for_another() {
        let messages = Recent::default();
        for number in (0..10 * PLACES).chain(0..10 * PLACES) {
            let message = messages.read(&number.to_le_bytes(), |_| Ok::<_, ()>(number));
            assert_eq!(message.as_deref(), Ok(&number));
        }
    }

    #[test]
    fn a_message_that_cannot_be_decoded_is_not_remembered() {
        let messages = Recent::default();
        assert_eq!(messages.read(b"noise", |_| Err("no message")), Err("no message"));
        assert_eq!(messages.read(b"noise", |_| Ok::<_, ()>(5)).as_deref(), Ok(&5));
    }
}
