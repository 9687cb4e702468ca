//! The arguments and the result of a system call.

use std::collections::VecDeque;

use linux_raw_sys::{
    errno::{EFAULT, EINVAL},
    general::O_DIRECT,
};
use wavetank_fs::disk::SECTOR;

/// The number that Linux has for an error.
pub type Errno = u32;

/// Identifies an open file or socket. A server never reuses an id, even after a reboot.
pub(crate) type Id = u64;

/// The maximum number of bytes that one call transfers.
const MAX_TRANSFER: usize = 1 << 27;

/// The maximum number of buffers in one call: `IOV_MAX`.
const MAX_VECTORS: u64 = 1_024;

/// Why a system call returns no value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop {
    /// It fails.
    Error(Errno),
    /// It fails, as on a Linux without this feature.
    Refused(Errno, String),
    /// It has to wait. The process repeats it after [`News::Retry`](crate::News::Retry).
    Blocked,
    /// It needs this feature, which is not simulated.
    Unsupported(String),
    /// The kernel has no call with this number.
    Unknown,
}

impl From<Errno> for Stop {
    fn from(errno: Errno) -> Self {
        Self::Error(errno)
    }
}

/// The result of a system call.
pub type Outcome<T = u64> = Result<T, Stop>;

/// Fails with this error unless the condition holds.
pub(crate) fn ensure(holds: bool, errno: Errno) -> Outcome<()> {
    if holds { Ok(()) } else { Err(errno.into()) }
}

pub(crate) fn refused(errno: Errno, feature: &str) -> Stop {
    Stop::Refused(errno, feature.to_owned())
}

pub(crate) fn unsupported<T>(what: &str) -> Outcome<T> {
    Err(Stop::Unsupported(what.to_owned()))
}

/// Whether a range of a file ends at an offset that is not negative as an `off_t`.
pub(crate) fn is_within_offsets(start: u64, length: u64) -> bool {
    0 <= start.saturating_add(length).cast_signed()
}

/// The memory of a process.
pub trait Memory {
    /// Returns exactly `length` bytes, or without a length the NUL-terminated string at this address, less its NUL.
    /// Returns `None` if they cannot be read.
    fn read(&mut self, address: u64, length: Option<usize>) -> Option<Vec<u8>>;

    /// Stores bytes. They need not be visible to `read` during the same call.
    fn write(&mut self, address: u64, bytes: &[u8]);
}

/// The address and the length of each buffer that a call reads or fills.
pub(crate) struct Buffers(Vec<(u64, usize)>);

impl Buffers {
    fn without_first(mut self, mut count: usize) -> Self {
        for (address, length) in &mut self.0 {
            let skipped = count.min(*length);
            *address += skipped as u64;
            *length -= skipped;
            count -= skipped;
        }
        self
    }

    /// Whether a file with these flags accepts the addresses. `O_DIRECT` needs memory that is aligned to sectors.
    pub(crate) fn suit(&self, flags: u32) -> bool {
        let is_aligned =
            |&(address, length): &(u64, usize)| length == 0 || address.is_multiple_of(SECTOR as u64);
        flags & O_DIRECT == 0 || self.0.iter().all(is_aligned)
    }

    pub(crate) fn len(&self) -> usize {
        self.0.iter().map(|(_, length)| MAX_TRANSFER.min(*length)).sum::<usize>().min(MAX_TRANSFER)
    }
}

/// A system call in progress.
pub(crate) struct Call<'m> {
    pub(crate) args: [u64; 6],
    /// How many bytes of its buffers were transferred by earlier attempts.
    pub(crate) skipped: usize,
    /// Whether an earlier attempt has blocked.
    pub(crate) is_repeated: bool,
    pub(crate) memory: &'m mut dyn Memory,
}

impl Call<'_> {
    /// An argument of the type `int`.
    pub(crate) fn int(&self, nth: usize) -> i32 {
        self.args[nth] as i32
    }

    pub(crate) fn flags(&self, nth: usize) -> u32 {
        self.args[nth] as u32
    }

    /// An offset or a size, which must not be negative.
    pub(crate) fn offset(&self, nth: usize) -> Outcome {
        ensure(0 <= self.args[nth].cast_signed(), EINVAL)?;
        Ok(self.args[nth])
    }

    pub(crate) fn text(&mut self, nth: usize) -> Outcome<Vec<u8>> {
        ensure(self.args[nth] != 0, EFAULT)?;
        Ok(self.memory.read(self.args[nth], None).ok_or(EFAULT)?)
    }

    pub(crate) fn read(&mut self, address: u64, length: usize) -> Outcome<Vec<u8>> {
        if length == 0 {
            return Ok(Vec::new());
        }
        ensure(address != 0, EFAULT)?;
        Ok(self.memory.read(address, Some(length)).ok_or(EFAULT)?)
    }

    pub(crate) fn read_int(&mut self, address: u64) -> Outcome<i32> {
        Ok(int_of(&self.read(address, size_of::<i32>())?))
    }

    /// Reads a structure whose fields have 64 bits.
    pub(crate) fn read_words<const N: usize>(&mut self, address: u64) -> Outcome<[u64; N]> {
        let words = words_of(&self.read(address, N * size_of::<u64>())?);
        Ok(words.try_into().expect("that many were read"))
    }

    /// Stores a result, and returns the 0 that stands for success.
    pub(crate) fn write(&mut self, address: u64, bytes: &[u8]) -> Outcome {
        if !bytes.is_empty() {
            ensure(address != 0, EFAULT)?;
            self.memory.write(address, bytes);
        }
        Ok(0)
    }

    /// Stores a result as `getsockname` does: the `int` at `length_at` limits how many bytes are
    /// stored, and is then set to the full length.
    pub(crate) fn write_with_length(&mut self, bytes: &[u8], at: u64, length_at: u64) -> Outcome {
        let room = usize::try_from(self.read_int(length_at)?).or(Err(EINVAL))?;
        self.write(at, &bytes[..room.min(bytes.len())])?;
        self.write(length_at, &(bytes.len() as u32).to_le_bytes())
    }

    pub(crate) fn write_words(&mut self, address: u64, words: &[u64]) -> Outcome {
        self.write(address, &bytes_of(words))
    }

    /// The buffer whose address is this argument, and whose length is the next one.
    pub(crate) fn buffer(&self, nth: usize) -> Buffers {
        Buffers(vec![(self.args[nth], self.args[nth + 1] as usize)]).without_first(self.skipped)
    }

    /// The buffers of an array of `struct iovec`.
    pub(crate) fn vectors(&mut self, address: u64, count: u64) -> Outcome<Buffers> {
        ensure(count <= MAX_VECTORS, EINVAL)?;
        let words = words_of(&self.read(address, count as usize * size_of::<[u64; 2]>())?);
        let buffers = words.as_chunks().0.iter().map(|&[start, length]| (start, length as usize));
        Ok(Buffers(buffers.collect()).without_first(self.skipped))
    }

    /// Reads the first `count` bytes of these buffers.
    pub(crate) fn gather(&mut self, buffers: &Buffers, count: usize) -> Outcome<Vec<u8>> {
        // Nearly every write has one buffer, which needs no second copy.
        if let [(address, _)] = buffers.0[..] {
            return self.read(address, count);
        }
        let mut bytes = Vec::with_capacity(count);
        for &(address, length) in &buffers.0 {
            bytes.append(&mut self.read(address, length.min(count - bytes.len()))?);
        }
        Ok(bytes)
    }

    /// Fills these buffers with as many of the bytes as fit, and returns that number.
    pub(crate) fn scatter(&mut self, buffers: &Buffers, bytes: &[u8]) -> Outcome {
        let mut count = 0;
        for &(address, length) in &buffers.0 {
            let length = length.min(bytes.len() - count);
            self.write(address, &bytes[count..][..length])?;
            count += length;
        }
        Ok(count as u64)
    }
}

/// The `int` at the start of these bytes, or 0 if they are too few.
pub(crate) fn int_of(bytes: &[u8]) -> i32 {
    bytes.first_chunk().map_or(0, |int| i32::from_le_bytes(*int))
}

pub(crate) fn words_of(bytes: &[u8]) -> Vec<u64> {
    bytes.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word)).collect()
}

pub(crate) fn bytes_of(words: &[u64]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(size_of_val(words));
    words.iter().for_each(|word| bytes.extend_from_slice(&word.to_le_bytes()));
    bytes
}

/// Packs two 32-bit fields into one word.
pub(crate) fn pair(first: u32, second: u32) -> u64 {
    u64::from(first) | u64::from(second) << u32::BITS
}

/// Copies at most this many bytes from the front of a queue.
pub(crate) fn front(queue: &VecDeque<u8>, most: usize) -> Vec<u8> {
    let (first, second) = queue.as_slices();
    let first = &first[..first.len().min(most)];
    [first, &second[..second.len().min(most - first.len())]].concat()
}
