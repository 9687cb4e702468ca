//! Reads the records that the process of a service sends, and shows their data as TCP frames.
#![no_main]
#![allow(dead_code, reason = "the two modules also write records and frames")]

#[path = "../../../adapters/service/src/frame.rs"]
mod frame;
#[path = "../../../adapters/service/src/record.rs"]
mod record;

use record::Record;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let mut rest = bytes;
    while let Ok(record) = Record::take(&mut rest) {
        let taken = &bytes[..bytes.len() - rest.len()];
        assert!(taken.ends_with(&record.data));
        assert!(!frame::render(&record.data).is_empty());
    }
});
