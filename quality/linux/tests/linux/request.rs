//! A system call with its memory, in a form that both the model and Linux can perform.

use std::{fmt, net::SocketAddrV4, ops::Range};

use linux_raw_sys::net::{AF_INET, AF_UNIX};
use wavetank_linux::{CALLS, Memory, Outcome};

pub(crate) const PAGE: usize = 4_096;

/// Fills a buffer before a call, so that it shows which bytes the call has stored.
pub(crate) const UNTOUCHED: u8 = b'~';

/// Makes a [`Request`] from the number of a call and its arguments.
macro_rules! request {
    ($number:expr $(, $arg:expr)* $(,)?) => {
        $crate::request::Request { number: $number, args: vec![$($crate::request::Arg::from($arg)),*] }
    };
}

/// Makes a [`Request`], and passes it to the method `call` of the first argument.
macro_rules! call {
    ($kernel:expr, $($request:tt)+) => {{
        let request = request!($($request)+);
        $kernel.call(request)
    }};
}

#[derive(Clone)]
pub(crate) enum Arg {
    Number(u64),
    /// A pointer to these bytes.
    Bytes(Vec<u8>),
    /// A pointer to a structure whose fields have 64 bits.
    Fields(Vec<Arg>),
}

macro_rules! from_numbers {
    ($($type:ty),+) => {$(
        impl From<$type> for Arg {
            fn from(number: $type) -> Self {
                Self::Number(number as u64)
            }
        }
    )+};
}
from_numbers!(i32, u32, i64, u64, usize);

impl From<Vec<u8>> for Arg {
    fn from(bytes: Vec<u8>) -> Self {
        Self::Bytes(bytes)
    }
}

impl From<&str> for Arg {
    fn from(text: &str) -> Self {
        Self::Bytes([text.as_bytes(), &[0]].concat())
    }
}

impl From<String> for Arg {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

/// A buffer for a call to fill.
pub(crate) fn room(length: usize) -> Vec<u8> {
    vec![UNTOUCHED; length]
}

pub(crate) fn ints(numbers: &[i32]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
}

pub(crate) fn words(numbers: &[i64]) -> Arg {
    Arg::Fields(numbers.iter().map(|number| (*number).into()).collect())
}

/// An array of `struct iovec`.
pub(crate) fn vectors(buffers: &[&[u8]]) -> Arg {
    Arg::Fields(buffers.iter().flat_map(|buffer| [buffer.to_vec().into(), buffer.len().into()]).collect())
}

pub(crate) fn inet_address(address: SocketAddrV4) -> Vec<u8> {
    let family = (AF_INET as u16).to_le_bytes();
    [&family[..], &address.port().to_be_bytes(), &address.ip().octets(), &[0; 8]].concat()
}

pub(crate) fn unix_address(name: &str) -> Vec<u8> {
    [&(AF_UNIX as u16).to_le_bytes(), name.as_bytes()].concat()
}

pub(crate) fn int_at(bytes: &[u8], offset: usize) -> i32 {
    i32::from_le_bytes(*bytes[offset..].first_chunk().unwrap())
}

pub(crate) fn word_at(bytes: &[u8], offset: usize) -> u64 {
    u64::from_le_bytes(*bytes[offset..].first_chunk().unwrap())
}

#[derive(Clone)]
pub(crate) struct Request {
    pub(crate) number: u32,
    pub(crate) args: Vec<Arg>,
}

impl Request {
    /// An argument of the type `int`, or -1 if it is missing or a pointer.
    pub(crate) fn int(&self, nth: usize) -> i32 {
        if let Some(Arg::Number(number)) = self.args.get(nth) { *number as i32 } else { -1 }
    }

    /// Returns the registers of the call, and its memory if that begins at this address.
    pub(crate) fn lay_out(&self, base: u64) -> ([u64; 6], Image) {
        let mut image = Image { base, bytes: Vec::new(), buffers: Vec::new() };
        let mut registers = [0; 6];
        for (nth, arg) in self.args.iter().enumerate() {
            registers[nth] = image.place(arg);
        }
        (registers, image)
    }
}

/// The memory that the arguments of a call point to.
pub(crate) struct Image {
    base: u64,
    pub(crate) bytes: Vec<u8>,
    buffers: Vec<Range<usize>>,
}

impl Image {
    fn place(&mut self, arg: &Arg) -> u64 {
        match arg {
            Arg::Number(number) => *number,
            Arg::Bytes(bytes) => self.append(bytes),
            Arg::Fields(fields) => {
                let fields = fields.iter().map(|field| self.place(field).to_le_bytes()).collect::<Vec<_>>();
                self.append(fields.as_flattened())
            }
        }
    }

    fn append(&mut self, bytes: &[u8]) -> u64 {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(bytes);
        self.buffers.push(start..self.bytes.len());
        self.base + start as u64
    }

    /// The bytes from this address to the end of its buffer.
    fn rest(&mut self, address: u64) -> Option<&mut [u8]> {
        let start = address.checked_sub(self.base)? as usize;
        let end = self.buffers.iter().find(|buffer| buffer.contains(&start))?.end;
        Some(&mut self.bytes[start..end])
    }

    pub(crate) fn reply(&self, outcome: Outcome) -> Reply {
        Reply {
            outcome,
            buffers: self.buffers.iter().map(|range| self.bytes[range.clone()].to_vec()).collect(),
        }
    }
}

impl Memory for Image {
    fn read(&mut self, address: u64, length: Option<usize>) -> Option<Vec<u8>> {
        let rest = self.rest(address)?;
        Some(rest.get(..length.or_else(|| rest.iter().position(|byte| *byte == 0))?)?.to_vec())
    }

    /// A store that overruns its buffer is dropped whole, which a comparison notices.
    fn write(&mut self, address: u64, bytes: &[u8]) {
        if let Some(place) = self.rest(address).and_then(|rest| rest.get_mut(..bytes.len())) {
            place.copy_from_slice(bytes);
        }
    }
}

#[derive(Clone, PartialEq)]
pub(crate) struct Reply {
    pub(crate) outcome: Outcome,
    /// What each pointer points to after the call. A structure comes after the buffers of its fields.
    pub(crate) buffers: Vec<Vec<u8>>,
}

impl Reply {
    /// The result of a call that must succeed.
    #[track_caller]
    pub(crate) fn value(&self) -> i32 {
        self.outcome.clone().expect("the call should succeed") as i32
    }

    /// The bytes that a call such as `read` has returned.
    pub(crate) fn data(&self) -> Outcome<Vec<u8>> {
        self.outcome.clone().map(|count| self.buffers[0][..count as usize].to_vec())
    }

    /// The descriptors from `pipe2` or `socketpair`.
    pub(crate) fn ends(&self) -> [i32; 2] {
        [0, size_of::<i32>()].map(|offset| int_at(&self.buffers[0], offset))
    }
}

fn shorten(bytes: &[u8], most: usize) -> String {
    let used = bytes.iter().rposition(|byte| *byte != UNTOUCHED).map_or(0, |last| last + 1);
    let shown = &bytes[..used.min(most)];
    format!("\"{}\"{}", shown.escape_ascii(), if shown.len() < bytes.len() { ".." } else { "" })
}

impl fmt::Debug for Arg {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => write!(out, "{}", number.cast_signed()),
            Self::Bytes(bytes) => out.write_str(&shorten(bytes, if bytes.is_ascii() { 64 } else { 8 })),
            Self::Fields(fields) => fields.fmt(out),
        }
    }
}

impl fmt::Debug for Request {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = CALLS.iter().find(|(_, number, ..)| *number == self.number).map_or("?", |(name, ..)| name);
        write!(out, "{}{:?}", name.trim_start_matches("__NR_"), self.args)
    }
}

impl fmt::Debug for Reply {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:?}", self.outcome)?;
        self.buffers.iter().try_for_each(|buffer| write!(out, " {}", shorten(buffer, 64)))
    }
}
