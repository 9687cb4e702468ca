//! Reads and rewrites files of known failures.
#![no_main]

wavetank_fuzz::reads!(known_failures);
