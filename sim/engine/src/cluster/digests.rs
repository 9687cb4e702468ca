//! Shows a digest of each message in traces, while a run that is not deterministic is investigated.

use std::cell::Cell;

use xxhash_rust::xxh3::xxh3_128;

thread_local! {
    static SHOWS_DIGESTS: Cell<bool> = const { Cell::new(false) };
}

/// Restores the setting, also after a panic.
struct Restore(bool);

impl Drop for Restore {
    fn drop(&mut self) {
        SHOWS_DIGESTS.set(self.0);
    }
}

/// Calls `run`. In the traces of its runs, each message between servers has a digest of all its bytes. This
/// finds the message in which two runs differ, even if its description leaves out that part.
pub fn with_digests<T>(run: impl FnOnce() -> T) -> T {
    let _restore = Restore(SHOWS_DIGESTS.replace(true));
    run()
}

/// What follows the description of a message with these bytes.
pub(super) fn digest_of(bytes: &[u8]) -> String {
    if SHOWS_DIGESTS.get() {
        format!(" (digest of all data: {:08x})", xxh3_128(bytes) as u32)
    } else {
        String::new()
    }
}
