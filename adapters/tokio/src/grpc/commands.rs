//! Renders the commands in a gRPC message as readable text.
//!
//! Only the message's `Debug` output is available. In that output, prost prints a bytes field as a
//! list of numbers, or as a byte string if the field's type is `Bytes`.

use wavetank_process::message::MIN_COMMAND_BYTES;

/// The `Debug` text of a message, with each long field of bytes as a command.
pub(super) fn with_commands(mut text: &str, command: &dyn Fn(&[u8]) -> String) -> String {
    let mut shown = String::new();
    while let Some(first) = text.chars().next() {
        match list(text).or_else(|| byte_string(text)).filter(|(bytes, _)| MIN_COMMAND_BYTES <= bytes.len()) {
            Some((bytes, rest)) => {
                shown += &command(&bytes);
                text = rest;
            }
            None => {
                shown.push(first);
                text = &text[first.len_utf8()..];
            }
        }
    }
    shown
}

/// The bytes of `[1, 2]` at the beginning of a text, and what follows.
fn list(text: &str) -> Option<(Vec<u8>, &str)> {
    let (numbers, rest) = text.strip_prefix('[')?.split_once(']')?;
    Some((numbers.split(", ").map(|number| number.parse().ok()).collect::<Option<_>>()?, rest))
}

/// The same for `b"a\x01"`.
fn byte_string(text: &str) -> Option<(Vec<u8>, &str)> {
    let mut rest = text.strip_prefix("b\"")?;
    let mut bytes = Vec::new();
    loop {
        let (byte, length) = match rest.as_bytes() {
            [b'"', ..] => return Some((bytes, &rest[1..])),
            [b'\\', b'x', ..] => (u8::from_str_radix(rest.get(2..4)?, 16).ok()?, 4),
            [b'\\', b'0', ..] => (0, 2),
            [b'\\', b'n', ..] => (b'\n', 2),
            [b'\\', b'r', ..] => (b'\r', 2),
            [b'\\', b't', ..] => (b'\t', 2),
            [b'\\', escaped, ..] => (*escaped, 2),
            [plain, ..] => (*plain, 1),
            [] => return None,
        };
        bytes.push(byte);
        rest = rest.get(length..)?;
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn long_fields_of_bytes_become_commands() {
        let all = (0..=u8::MAX).collect::<Vec<_>>();
        let command = |bytes: &[u8]| if bytes == all { "put x=1".to_owned() } else { format!("{bytes:?}") };
        let text =
            format!("{{ log: [{all:?}], data: {:?}, voters: [1, 2], é: \"b\" }}", Bytes::from(all.clone()));
        assert_eq!(
            with_commands(&text, &command),
            "{ log: [put x=1], data: put x=1, voters: [1, 2], é: \"b\" }"
        );
    }
}
