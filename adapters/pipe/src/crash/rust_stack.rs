//! Reads the backtrace of a Rust panic.
//!
//! Some functions of the standard library panic at their own position, such as the subtraction of durations. Unrelated
//! bugs share that position, and only the backtrace names the program's function.

/// The crates of the standard library. The compiler generates the last one.
const LIBRARY_CRATES: [&str; 4] = ["core", "alloc", "std", "__rustc"];

pub(super) fn is_in_library(place: &str) -> bool {
    LIBRARY_CRATES.iter().any(|name| place.contains(&format!("library/{name}/src/")))
}

/// Returns the innermost function outside the standard library. `lines` follow the heading of a backtrace.
pub(super) fn first_own_function(lines: &[&str]) -> Option<String> {
    lines.iter().enumerate().find_map(|(position, line)| {
        let function = function_in(line)?;
        // A library without symbols has frames without a path.
        let (before_path, _) = function.split_once("::")?;
        let krate = before_path.rsplit(|letter: char| !letter.is_alphanumeric() && letter != '_').next()?;
        let place = lines.get(position + 1).and_then(|next| next.trim().strip_prefix("at "));
        let is_of_library = LIBRARY_CRATES.contains(&krate) || place.is_some_and(is_in_library);
        (!is_of_library).then_some(function)
    })
}

/// The name in a line such as `4: raft::step`, without the address and the hashes that `RUST_BACKTRACE=full` adds.
fn function_in(line: &str) -> Option<String> {
    const HASH_DIGITS: std::ops::RangeInclusive<usize> = 12..=16;
    let is_hash =
        |text: &str| HASH_DIGITS.contains(&text.len()) && text.chars().all(|it| it.is_ascii_hexdigit());
    let (number, frame) = line.trim().split_once(": ")?;
    number.parse::<u64>().ok()?;
    let name = frame.split_once(" - ").map_or(frame, |(_address, name)| name);
    let name = name.rsplit_once("::h").filter(|(_, hash)| is_hash(hash)).map_or(name, |(name, _)| name);
    // The newer mangling puts a hash in brackets after each crate.
    let mut parts = name.split('[');
    let mut plain = parts.next()?.to_owned();
    for part in parts {
        match part.split_once(']').filter(|(hash, _)| is_hash(hash)) {
            Some((_, rest)) => plain += rest,
            None => plain += &format!("[{part}"),
        }
    }
    Some(plain)
}
