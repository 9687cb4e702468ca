//! Finds the call site in the Raft that led to a call into the C library.
//!
//! This module parses a backtrace as text: the standard library offers no structured form, and a
//! crate that does is slow to compile. The call site is only used for display, so no behavior
//! depends on it.

use std::{backtrace::Backtrace, path};

/// The crates through which a call passes on its way from the Raft to the C library.
const ON_THE_WAY: &[&str] = &[
    "alloc",
    "core",
    "fs4",
    "hyper_util",
    "memmap2",
    "mio",
    "rustix",
    "socket2",
    "std",
    "tempfile",
    "tokio",
    "tonic",
    "tower",
    "wavetank_tokio",
];

/// The innermost running function that belongs to the Raft, with its line if the program knows it.
pub(crate) fn caller() -> String {
    let found = caller_in(&Backtrace::force_capture().to_string());
    found.unwrap_or_else(|| "a function that is missing from the backtrace".to_owned())
}

/// A backtrace has a line `7: FUNCTION` for each call, which `at FILE:LINE:COLUMN` may follow.
fn caller_in(backtrace: &str) -> Option<String> {
    let mut lines = backtrace.lines().map(str::trim).peekable();
    while let Some(line) = lines.next() {
        let function = line.split_once(": ").map_or(line, |(_number, function)| function);
        let place = lines.next_if(|line| line.starts_with("at ")).map(|line| &line["at ".len()..]);
        // With `debug = "line-tables-only"`, names lack their crate.
        let is_of_raft = match crate_of_function(function) {
            Some(name) => !ON_THE_WAY.contains(&name),
            None => place.is_some_and(is_in_raft),
        };
        if is_of_raft {
            let place = place.map(|place| format!(" at {place}")).unwrap_or_default();
            return Some(format!("`{function}`{place}"));
        }
    }
    None
}

fn crate_of_function(function: &str) -> Option<&str> {
    let (name, _) = function.trim_start_matches('<').split_once("::")?;
    name.chars().all(|letter| letter.is_alphanumeric() || letter == '_').then_some(name)
}

/// Whether a place is in Rust, and in no crate on the way.
fn is_in_raft(place: &str) -> bool {
    // A backtrace leaves the working directory out.
    let place = path::absolute(place).unwrap_or_default();
    let place = place.to_string_lossy();
    let package = place.rsplit_once("/src/").and_then(|(package, _)| package.rsplit('/').next());
    // The folder of a published crate ends with its version.
    let name = package.unwrap_or_default().trim_end_matches(|letter| matches!(letter, '0'..='9' | '.'));
    let name = name.strip_suffix('-').or(package).unwrap_or_default().replace('-', "_");
    place.contains(".rs:") && !ON_THE_WAY.contains(&name.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_without_its_crate_is_known_by_its_file() {
        let backtrace = "
           0: with_current<(), wavetank_tokio::c_library::refuse::{closure_env#0}>
                     at ./src/threads.rs:263:17
           1: socket
           2: getaddrinfo
                     at ./nss/getaddrinfo.c:2391:5
           3: bind<&str>
                     at /rustc/5980761/library/std/src/net/tcp.rs:766:9
           4: new
                     at /cargo/registry/src/index/socket2-0.6.1/src/socket.rs:131:9
           5: <tokio::net::TcpListener as core::convert::TryFrom<T>>::try_from
           6: {async_fn#0}<true>
                     at /my-raft/src/server.rs:35:18
           7: my_raft::main";
        let expected = "`{async_fn#0}<true>` at /my-raft/src/server.rs:35:18";
        assert_eq!(caller_in(backtrace.trim()).unwrap(), expected);
    }
}
