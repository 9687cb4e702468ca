//! Finds incorrect paths in [`rpcs`](crate::Application::rpcs), which would disable checks.
//!
//! Each listed path is a coverage point, so a test fails if no run calls it. A warning names the unlisted
//! paths that were called instead. Some RPCs are rare, so it is printed only when the process exits.

#![expect(unsafe_code, reason = "only the C library calls a function when the process ends")]

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, Once},
};

use wavetank_process::{Declaration, Output};

use super::rpc::Rpc;
use crate::{system::lock, warning, wire::Wire};

/// For each list of paths: the paths that servers with this list have called.
static CALLED: Mutex<BTreeMap<Vec<&'static str>, BTreeSet<String>>> = Mutex::new(BTreeMap::new());

/// Adds the paths to the coverage points.
pub(crate) fn declare_paths(rpcs: &[Rpc], declaration: &mut Declaration) {
    /// A declaration needs a list that lasts. Equal lists are leaked only once.
    static LISTS: Mutex<BTreeSet<&[&str]>> = Mutex::new(BTreeSet::new());
    let mut points = declaration.moments.to_vec();
    points.extend(rpcs.iter().map(|rpc| rpc.path));
    let mut lists = lock(&LISTS);
    declaration.moments = lists.get(&*points).copied().unwrap_or_else(|| points.leak());
    lists.insert(declaration.moments);
}

pub(super) fn note_call(wire: &Wire, rpcs: &[Rpc], path: &str) {
    if let Some(rpc) = Rpc::find(rpcs, path) {
        wire.emit(Output::Reached { branch: rpc.path });
    }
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
