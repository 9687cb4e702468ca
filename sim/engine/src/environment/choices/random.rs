//! A source that computes choices from a seed.

use std::hash::{Hash, Hasher};

use rand_chacha::{
    ChaCha8Rng,
    rand_core::{Rng, SeedableRng},
};
use xxhash_rust::xxh3::xxh3_128_with_seed;

use super::{Site, Source};
use crate::environment::lookup::Lookup;

/// The version of the mapping from seeds to choices. Builds with the same version make the same
/// choices, which are computed as follows:
///
/// 1. The key for a site's stream is `xxh3_128(address, 0)` followed by `xxh3_128(address, 1)`,
///    both little-endian. The address consists of five little-endian 64-bit words: this version,
///    the seed, the label, and the two words of the subject.
/// 2. The stream is 8-round ChaCha with that key and a nonce and counter of 0, read as
///    little-endian 64-bit words. Each choice consumes one word.
/// 3. The choice is `word * bound / 2^64`, rounded down. Its bias is less than `bound / 2^64`.
///
/// Libraries are only used for these two standardized functions, so upgrading a dependency does not
/// change the choices that a seed produces.
pub const MAPPING_VERSION: u64 = 1;

/// A source that takes each choice from a per-site key stream. The stream depends only on the seed
/// and the site, so an extra choice at one site does not affect any other site.
#[derive(Debug)]
pub struct Random {
    seed: u64,
    /// The streams are boxed, because the table moves its entries when it grows.
    streams: Lookup<Key, Box<ChaCha8Rng>>,
}

/// A site that is hashed as a single word. Subjects are small, so few sites get the same one.
#[derive(Debug, PartialEq, Eq)]
struct Key(Site);

impl Hash for Key {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Site { label, subject: [first, second] } = self.0;
        state.write_u64((u64::from(label.0) << 52) ^ first.rotate_left(16) ^ second);
    }
}

impl Random {
    /// Creates a source from the given seed.
    pub fn new(seed: u64) -> Self {
        Self { seed, streams: Lookup::default() }
    }

    /// Begins the stream of a site, and returns its first word.
    #[cold]
    fn begin(&mut self, site: Site) -> u64 {
        self.streams.entry(Key(site)).or_insert(Box::new(stream(self.seed, site))).next_u64()
    }
}

impl Source for Random {
    fn decide(&mut self, site: Site, bound: u64) -> u64 {
        // Nearly always the stream exists, and to look it up takes half as long as `entry`.
        let word = match self.streams.get_mut(&Key(site)) {
            Some(stream) => stream.next_u64(),
            None => self.begin(site),
        };
        below(bound, word)
    }
}

/// The key stream of a site; see [`MAPPING_VERSION`].
fn stream(seed: u64, site: Site) -> ChaCha8Rng {
    let Site { label, subject: [first, second] } = site;
    let mut address = [0; 40];
    let words = [MAPPING_VERSION, seed, u64::from(label.0), first, second];
    for (bytes, word) in address.chunks_exact_mut(8).zip(words) {
        bytes.copy_from_slice(&word.to_le_bytes());
    }
    let mut key = [0; 32];
    for (bytes, half) in key.chunks_exact_mut(16).zip(0..) {
        bytes.copy_from_slice(&xxh3_128_with_seed(&address, half).to_le_bytes());
    }
    ChaCha8Rng::from_seed(key)
}

/// Maps a uniform word to a number below `bound`.
fn below(bound: u64, word: u64) -> u64 {
    ((u128::from(word) * u128::from(bound)) >> u64::BITS) as u64
}

#[cfg(test)]
mod tests {
    use wavetank_process::Label;

    use super::*;
    use crate::environment::choices::labels;

    const LINK: Site = Site { label: labels::NET_LATENCY, subject: [1, 2] };

    fn draws(seed: u64, site: Site, bound: u64) -> [u64; 4] {
        let mut random = Random::new(seed);
        std::array::from_fn(|_| random.decide(site, bound))
    }

    /// These numbers were computed from the description of the mapping, with other implementations
    /// of both functions.
    #[test]
    fn seeds_keep_their_meaning() {
        let timeout = Site::global(Label::ELECTION_TIMEOUT);
        assert_eq!(
            draws(0, timeout, u64::MAX),
            [18131114974394186411, 6256828644791930404, 18138067716194277953, 12213747456518333744]
        );
        assert_eq!(draws(0, LINK, 1 << 16), [25837, 62627, 12438, 45189]);
        assert_eq!(draws(42, LINK, 1_000), [49, 182, 486, 571]);
        let largest = Site { label: Label(u16::MAX), subject: [u64::MAX; 2] };
        assert_eq!(
            draws(u64::MAX, largest, 1 << 63),
            [4023825899779290934, 7034137797663883685, 1332090564353457593, 6854141933004558842]
        );
    }

    #[test]
    fn a_stream_keeps_its_meaning_beyond_its_first_blocks() {
        let mut random = Random::new(42);
        let draws = (0..41).map(|_| random.decide(LINK, 1_000));
        assert_eq!(draws.last(), Some(257));
    }

    #[test]
    fn every_part_of_the_address_makes_another_stream() {
        let neighbours = [
            (0, LINK),
            (1, LINK),
            (0, Site { label: labels::NET_LOSS, ..LINK }),
            (0, Site { subject: [2, 1], ..LINK }),
            (0, Site { subject: [1, 3], ..LINK }),
        ];
        let mut firsts = neighbours.map(|(seed, site)| draws(seed, site, u64::MAX)[0]).to_vec();
        firsts.sort_unstable();
        firsts.dedup();
        assert_eq!(firsts.len(), neighbours.len());
    }

    #[test]
    fn an_extra_draw_does_not_affect_other_streams() {
        let back = Site { subject: [2, 1], ..LINK };
        let mut disturbed = Random::new(3);
        let interleaved: [u64; 4] = std::array::from_fn(|extra| {
            for _ in 0..extra {
                disturbed.decide(back, 10);
            }
            disturbed.decide(LINK, 1 << 32)
        });
        assert_eq!(interleaved, draws(3, LINK, 1 << 32));
    }

    #[test]
    fn words_become_choices_evenly() {
        assert_eq!(below(1, u64::MAX), 0);
        assert_eq!(below(2, u64::MAX / 2), 0);
        assert_eq!(below(2, u64::MAX / 2 + 1), 1);
        assert_eq!(below(u64::MAX, u64::MAX), u64::MAX - 1);
        assert_eq!(below(u64::MAX, 0), 0);
        assert_eq!(below(10, u64::MAX), 9);
    }

    #[test]
    fn draws_cover_their_range_evenly() {
        let mut random = Random::new(11);
        let mut seen = [0_u32; 10];
        for _ in 0..10_000 {
            seen[random.decide(LINK, 10) as usize] += 1;
        }
        assert!(seen.iter().all(|count| (850..1_150).contains(count)), "{seen:?}");
    }
}
