//! Warns about a possibly incorrect path in [`rpcs`](crate::Application::rpcs), which would disable
//! checks. The warning is printed if a listed RPC was never called but unlisted ones were.
//!
//! Some RPCs are rare, so this can only be determined when the process exits.

#![expect(unsafe_code, reason = "only the C library calls a function when the process ends")]

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, Once},
};

use super::rpc::Rpc;
use crate::{system::lock, warning};

/// For each list of paths: the paths that servers with this list have called.
static CALLED: Mutex<BTreeMap<Vec<&'static str>, BTreeSet<String>>> = Mutex::new(BTreeMap::new());

pub(super) fn note_call(rpcs: &[Rpc], path: &str) {
    static REGISTERED: Once = Once::new();
    // SAFETY: the function lasts as long as the process.
    REGISTERED.call_once(|| _ = unsafe { libc::atexit(warn) });
    let listed = rpcs.iter().map(|rpc| rpc.path).collect();
    lock(&CALLED).entry(listed).or_default().insert(path.to_owned());
}

extern "C" fn warn() {
    for (listed, called) in lock(&CALLED).iter() {
        let unused: Vec<&str> = listed.iter().copied().filter(|path| !called.contains(*path)).collect();
        let unlisted: Vec<&str> =
            called.iter().map(String::as_str).filter(|path| !listed.contains(path)).collect();
        if !unused.is_empty() && !unlisted.is_empty() {
            warning::write(&format!(
                "`Application::rpcs` lists {}, which no server has called. Servers have called {}, which is \
                 not listed, so the checks could not inspect those messages. Check for an incorrect path",
                unused.join(", "),
                unlisted.join(", ")
            ));
        }
    }
}
