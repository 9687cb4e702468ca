//! Lets frequent system calls reach the loader by a jump, which is much faster than a signal.
//!
//! The `mov eax, N` before such a `syscall` becomes a jump to a stub. The `syscall` itself stays, for a call that is
//! restarted. Invariant: the loader sees the same registers either way.

use linux_raw_sys::general::*;
use litemap::LiteMap;

use super::{
    assembly::{Assembly, JUMP},
    call::PAGE,
    host::{self, ANONYMOUS, HIGH},
    traps,
};

/// The page just below the guest's first map. Its libraries can reach it, but code at fixed addresses cannot.
pub(super) const STUBS: u64 = HIGH.start + (1 << 38) - PAGE;

/// Patching takes about as long as this many traps.
const FREQUENT: u32 = 16;

const SYSCALL: &[u8] = b"\x0f\x05";
const READ_EXECUTE: u32 = PROT_READ | PROT_EXEC;

#[derive(Default)]
pub(super) struct Shortcuts {
    /// How often each call has been made, by its return address.
    counts: LiteMap<u64, u32>,
    used_bytes: u64,
}

impl Shortcuts {
    /// Counts a call, and returns `true` if it has just become frequent.
    pub(super) fn count(&mut self, return_address: u64) -> bool {
        let count = self.counts.entry(return_address).or_default();
        *count = count.saturating_add(1);
        *count == FREQUENT
    }

    /// Returns `None` if this call has to keep trapping.
    pub(super) fn add(&mut self, return_address: u64, number: u32, protection: u32) -> Option<()> {
        let load = [b"\xb8", &number.to_le_bytes()[..]].concat();
        let site = return_address - (load.len() + SYSCALL.len()) as u64;
        let instructions: [&[u8]; 5] = [
            &load,
            b"\x48\xb9", // mov rcx, return_address
            &return_address.to_le_bytes(),
            b"\xff\x25\0\0\0\0", // jmp to the address that follows
            &traps::shortcut().to_le_bytes(),
        ];
        let stub = Assembly { start: STUBS + self.used_bytes, bytes: instructions.concat() };
        let mut entry = Assembly { start: site, bytes: Vec::new() };
        entry.jump(&JUMP, stub.start)?;
        // After a REX prefix with its lowest bit set, these bytes would load r8.
        let code = host::read(site - 1, 1 + load.len()).ok()?;
        let is_plain_load = code[0] & 0xf1 != 0x41 && code[1..] == load;
        // Unwinders recognise the return from a signal handler by its bytes.
        if number == __NR_rt_sigreturn || STUBS + PAGE < stub.end() || !is_plain_load {
            return None;
        }
        if self.used_bytes == 0 {
            host::map(STUBS, PAGE, READ_EXECUTE, ANONYMOUS, None).ok()?;
        }
        self.used_bytes = stub.end() - STUBS;
        host::patch(stub.start, &stub.bytes, READ_EXECUTE).ok()?;
        host::patch(site, &entry.bytes, protection).ok().map(drop)
    }
}
