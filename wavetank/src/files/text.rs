//! Decodes text files in the encodings that editors and shells commonly produce: UTF-8 or UTF-16,
//! with or without a byte order mark, and with any line endings.

use std::io;

/// The first bytes of compressed files.
const PACKED: [(&[u8], &str); 5] = [
    (&[0x1f, 0x8b], "gzip"),
    (&[0x28, 0xb5, 0x2f, 0xfd], "zstd"),
    (b"PK\x03\x04", "zip"),
    (b"BZh", "bzip2"),
    (&[0xfd, b'7', b'z', b'X', b'Z'], "xz"),
];

/// Decodes a text. All its line endings become `\n`.
///
/// # Errors
/// When the bytes are not text; the error names what they are, if that can be recognized.
pub(crate) fn decode(bytes: Vec<u8>) -> io::Result<String> {
    let text = match *bytes {
        [0xef, 0xbb, 0xbf, ..] => utf8(bytes, 3)?,
        [0xff, 0xfe, ..] => utf16(&bytes[2..], u16::from_le_bytes)?,
        [0xfe, 0xff, ..] => utf16(&bytes[2..], u16::from_be_bytes)?,
        // Without a byte order mark: all our files begin with two ASCII characters.
        [1..=u8::MAX, 0, 1..=u8::MAX, 0, ..] => utf16(&bytes, u16::from_le_bytes)?,
        [0, 1..=u8::MAX, 0, 1..=u8::MAX, ..] => utf16(&bytes, u16::from_be_bytes)?,
        _ => utf8(bytes, 0)?,
    };
    Ok(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text })
}

fn utf8(bytes: Vec<u8>, mark: usize) -> io::Result<String> {
    match String::from_utf8(bytes) {
        Ok(text) if mark == 0 => Ok(text),
        Ok(text) => Ok(text[mark..].to_owned()),
        Err(error) => {
            let valid = error.utf8_error().valid_up_to();
            let bytes = error.as_bytes();
            if let Some((_, name)) = PACKED.iter().find(|(begin, _)| bytes.starts_with(begin)) {
                return Err(no_text(format!("the file is compressed with {name}: decompress it first")));
            }
            let line = bytes[..valid].iter().filter(|byte| **byte == b'\n').count() + 1;
            let byte = valid + 1;
            Err(no_text(format!(
                "invalid UTF-8 at byte {byte} (line {line}): if this is a text file, save it as UTF-8"
            )))
        }
    }
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> io::Result<String> {
    let (units, rest) = bytes.as_chunks::<2>();
    let text: Result<String, _> = char::decode_utf16(units.iter().map(|pair| unit(*pair))).collect();
    let text = text.ok().filter(|_| rest.is_empty());
    text.ok_or_else(|| no_text("the file appears to be invalid UTF-16: save it as UTF-8".to_owned()))
}

fn no_text(problem: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, problem)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_the_same_however_it_is_saved() {
        let text = "{\"é\"\n}\n🦀\n";
        let units = |text: &str| text.encode_utf16().collect::<Vec<_>>();
        let little: Vec<u8> = units(text).into_iter().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = units(text).into_iter().flat_map(u16::to_be_bytes).collect();
        let forms = [
            text.as_bytes().to_vec(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            text.replace('\n', "\r\n").into_bytes(),
            text.replace('\n', "\r").into_bytes(),
            [b"\xff\xfe", &*little].concat(),
            [b"\xfe\xff", &*big].concat(),
            little,
            big,
        ];
        for form in forms {
            assert_eq!(decode(form.clone()).unwrap(), text, "{form:?}");
        }
        assert_eq!([b"".as_slice(), b"a"].map(|bytes| decode(bytes.to_vec()).unwrap()), ["", "a"]);
    }

    #[test]
    fn a_file_that_is_not_text_is_reported_as_such() {
        for (bytes, problem) in [
            (b"{\n\xe9".as_slice(), "invalid UTF-8 at byte 3 (line 2)"),
            (b"\x1f\x8b\x08", "the file is compressed with gzip: decompress it first"),
            (b"\xff\xfea", "the file appears to be invalid UTF-16"),
            (b"\xff\xfe\x00\xd8", "the file appears to be invalid UTF-16"),
        ] {
            let error = decode(bytes.to_vec()).expect_err(problem).to_string();
            assert!(error.starts_with(problem), "{error}");
        }
    }
}
