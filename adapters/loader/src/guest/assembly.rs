//! Writes the jumps with which the loader patches a guest's code.

pub(super) const JUMP: [u8; 1] = [0xe9];
pub(super) const JUMP_BYTES: usize = 5;

/// Machine code, with the address of its first byte.
pub(super) struct Assembly {
    pub(super) start: u64,
    pub(super) bytes: Vec<u8>,
}

impl Assembly {
    pub(super) fn end(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }

    /// Returns `None` if the target is out of reach.
    pub(super) fn jump(&mut self, opcode: &[u8], target: u64) -> Option<()> {
        self.bytes.extend(opcode);
        let distance = target.wrapping_sub(self.end() + size_of::<i32>() as u64).cast_signed();
        self.bytes.extend(i32::try_from(distance).ok()?.to_le_bytes());
        Some(())
    }
}
