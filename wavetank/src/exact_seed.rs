//! Writes each seed in JSON twice: as a number, and as a string in a field whose name ends with `_text`.
//!
//! JavaScript and jq 1.6 read numbers as doubles, and so round a seed above 2^53 to that of another run. Use these
//! functions with `#[serde(flatten, serialize_with = "…")]`.

use serde::{Serializer, ser::SerializeMap as _};

/// The names of the two fields of a run's seed.
pub(crate) const SEED: [&str; 2] = ["seed", "seed_text"];

/// Writes nothing if there is no seed.
pub(crate) fn seed<S: Serializer>(
    seed: &(impl Into<Option<u64>> + Copy),
    serializer: S,
) -> Result<S::Ok, S::Error> {
    match (*seed).into() {
        Some(seed) => both(SEED, Some(seed), serializer),
        None => serializer.serialize_map(None)?.end(),
    }
}

/// Writes `null` if there is no seed.
pub(crate) fn first_seed<S: Serializer>(seed: &Option<u64>, serializer: S) -> Result<S::Ok, S::Error> {
    both(["first_seed", "first_seed_text"], *seed, serializer)
}

fn both<S: Serializer>(
    [number, text]: [&str; 2],
    seed: Option<u64>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let mut fields = serializer.serialize_map(None)?;
    fields.serialize_entry(number, &seed)?;
    fields.serialize_entry(text, &seed.map(|seed| seed.to_string()))?;
    fields.end()
}
