//! Reads the records that the process of a service sends, and shows their data as TCP frames.
#![no_main]

#[path = "../../../adapters/service/src/go/protocol_two/frame.rs"]
#[expect(dead_code, reason = "the module also has frames to send")]
mod frame;
#[path = "../../../adapters/service/src/parts.rs"]
mod parts;
#[path = "../../../adapters/service/src/go/record.rs"]
#[expect(dead_code, reason = "the module also writes records")]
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
