//! Reads the records that the process of a service sends.
#![no_main]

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
    }
});
