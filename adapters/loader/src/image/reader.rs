//! Reads the numbers in an executable. Each method returns `None` at the end of the bytes.

/// The bytes that have not been read yet.
#[derive(Clone, Copy)]
pub(super) struct Reader<'b>(pub(super) &'b [u8]);

pub(super) fn part(bytes: &[u8], offset: u64, length: u64) -> Option<&[u8]> {
    bytes.get(offset as usize..)?.get(..length as usize)
}

/// The string at an offset in a table.
pub(super) fn text_at(table: &[u8], offset: u64) -> &[u8] {
    table.get(offset as usize..).and_then(|rest| Reader(rest).text()).unwrap_or_default()
}

impl<'b> Reader<'b> {
    pub(super) fn bytes(&mut self, count: u64) -> Option<&'b [u8]> {
        self.0.split_off(..count as usize)
    }

    /// A little-endian number of this many bytes.
    pub(super) fn number(&mut self, width: u64) -> Option<u64> {
        Some(self.bytes(width)?.iter().rfold(0, |higher, byte| higher << u8::BITS | u64::from(*byte)))
    }

    /// The fields of a structure, by their widths.
    pub(super) fn fields<const N: usize>(&mut self, mut widths: [u64; N]) -> Option<[u64; N]> {
        for field in &mut widths {
            *field = self.number(*field)?;
        }
        Some(widths)
    }

    /// A number in LEB128. This can also skip a signed one.
    pub(super) fn variable(&mut self) -> Option<u64> {
        const CONTINUES: u8 = 0x80;
        let last = self.0.iter().position(|byte| byte & CONTINUES == 0)?;
        Some(
            self.bytes(last as u64 + 1)?
                .iter()
                .rfold(0, |higher, byte| higher << 7 | u64::from(byte & !CONTINUES)),
        )
    }

    /// Bytes that follow their length.
    pub(super) fn block(&mut self) -> Option<&'b [u8]> {
        let length = self.variable()?;
        self.bytes(length)
    }

    pub(super) fn text(&mut self) -> Option<&'b [u8]> {
        let length = self.0.iter().position(|byte| *byte == 0)?;
        Some(&self.bytes(length as u64 + 1)?[..length])
    }
}
