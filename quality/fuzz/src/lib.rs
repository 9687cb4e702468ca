//! Fuzz targets that read files. Most inputs that libFuzzer tries are valid files with some damage,
//! so that they get past the parsers.

#[path = "../../../wavetank/tests/api/input_files/kind.rs"]
pub mod kind;
#[path = "../../../wavetank/tests/api/input_files/spoil.rs"]
pub mod spoil;

pub use libfuzzer_sys;

use kind::Kind;
use spoil::Random;

/// Defines a target that reads files of one kind.
#[macro_export]
macro_rules! reads {
    ($kind:ident) => {
        static KIND: std::sync::LazyLock<$crate::kind::Kind> = std::sync::LazyLock::new($crate::kind::$kind);

        $crate::libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
            if let Ok(text) = std::str::from_utf8(bytes)
                && let Some(play) = (KIND.read)(text)
                && $crate::is_played(bytes)
            {
                play();
            }
        });

        $crate::libfuzzer_sys::fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| {
            $crate::mutate(&KIND, data, size, max_size, seed)
        });
    };
}

/// Whether to run this input after it was read, if it can be run. One input of sixteen is run,
/// which takes about as long as reading the others.
pub fn is_played(bytes: &[u8]) -> bool {
    bytes.iter().map(|byte| u64::from(*byte)).sum::<u64>() % 16 == 0
}

/// Changes an input whose length is `size`. Returns its new length.
pub fn mutate(kind: &Kind, data: &mut [u8], size: usize, max_size: usize, seed: u32) -> usize {
    if seed % 8 == 0 {
        return libfuzzer_sys::fuzzer_mutate(data, size, max_size);
    }
    let mut text = String::from_utf8_lossy(&data[..size]).into_owned();
    spoil::spoil(&mut text, &kind.sound, &mut Random::new(seed.into()));
    let new = text.len().min(max_size);
    data[..new].copy_from_slice(&text.as_bytes()[..new]);
    new
}
