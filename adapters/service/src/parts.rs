//! Encodes numbers, and byte strings with their lengths, in little-endian order.

pub(crate) fn take_number(bytes: &mut &[u8]) -> Option<u64> {
    let (number, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(u64::from_le_bytes(*number))
}

/// Appends a part: its length in 32 bits, and then its bytes.
pub(crate) fn push_part(bytes: &mut Vec<u8>, part: &[u8]) {
    bytes.extend_from_slice(&(part.len() as u32).to_le_bytes());
    bytes.extend_from_slice(part);
}

pub(crate) fn take_part<'b>(bytes: &mut &'b [u8]) -> Option<&'b [u8]> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (part, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
    *bytes = rest;
    Some(part)
}

/// A service may print any bytes.
pub(crate) fn lossy(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Returns this many bytes of a region of memory, or without a length the string that fills it.
pub(crate) fn read_region(region: &[u8], length: Option<usize>) -> Option<Vec<u8>> {
    length.map_or(region.strip_suffix(&[0]), |length| region.get(..length)).map(<[u8]>::to_vec)
}
