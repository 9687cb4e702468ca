//! Stops a thread that waits for another one in a loop without system calls.
//!
//! Only a real timer can detect such a loop, and it fires at a different point in each run. So a
//! tick only starts a search: the thread is single-stepped until its states repeat, and then
//! stopped at the state with the lowest hash. That state does not depend on when the tick came.

use linux_raw_sys::general::{SIGSYS, SIGTRAP, TRAP_TRACE};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{
    call::PAGE,
    host,
    processor::{FLAGS, R11, RIP, RSP, Registers},
    traps::{self, TICK, Trap, Traps},
};

const TRAP_FLAG: u64 = 1 << 8;
/// The processor sets this flag after some interrupts.
const RESUME_FLAG: u64 = 1 << 16;

const MAX_PERIOD: usize = 400;
const SEARCHED_STEPS: usize = 3 * MAX_PERIOD;

/// A thread's state includes this many bytes on either side of its stack pointer, because a loop
/// counter may be stored there.
const STACK_BYTES: u64 = PAGE / 16;

/// Runs a thread up to its next trap, or for one instruction. Returns `None` in the second case.
pub(super) fn run(traps: Traps, registers: &mut Registers, is_single_step: bool) -> Option<Trap> {
    // The step after a shortcut's jump is a system call, and our own code must not trap.
    if is_single_step && registers.general[RIP] != traps::shortcut() {
        registers.general[FLAGS] |= TRAP_FLAG;
    }
    let trap = traps::enter(traps, registers);
    registers.general[FLAGS] &= !(TRAP_FLAG | RESUME_FLAG);
    // `syscall` copies the flags to r11.
    if trap.signal == SIGSYS {
        registers.general[R11] &= !TRAP_FLAG;
    }
    (trap.signal != SIGTRAP || trap.code != TRAP_TRACE as i32).then_some(trap)
}

fn state(registers: &Registers) -> u64 {
    let stack = host::read(registers.general[RSP].wrapping_sub(STACK_BYTES), 2 * STACK_BYTES as usize);
    let hash = xxh3_64_with_seed(registers.sse(), xxh3_64(&stack.unwrap_or_default()));
    xxh3_64_with_seed(host::bytes_of(&registers.general), hash)
}

/// Performs one instruction, and returns the new state.
fn step(traps: Traps, registers: &mut Registers) -> Result<u64, Trap> {
    loop {
        match run(traps, registers, true) {
            None => return Ok(state(registers)),
            Some(Trap { signal: TICK, .. }) => (),
            Some(trap) => return Err(trap),
        }
    }
}

fn reaches(traps: Traps, registers: &mut Registers, goal: u64) -> Result<bool, Trap> {
    for _ in 0..MAX_PERIOD {
        if step(traps, registers)? == goal {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether a thread spins, unless it traps during the search.
pub(super) fn search(traps: Traps, registers: &mut Registers) -> Result<bool, Trap> {
    let mut states = [0; SEARCHED_STEPS];
    for state in &mut states {
        *state = step(traps, registers)?;
    }
    let repeats = (1..=MAX_PERIOD).any(|period| states[period..] == states[..SEARCHED_STEPS - period]);
    if !repeats || !reaches(traps, registers, states.into_iter().fold(u64::MAX, u64::min))? {
        return Ok(false);
    }
    // A loop may count in memory without changing a register. The tick would then decide that count.
    let pages = host::writable_pages();
    let before = hash_of(&pages);
    Ok(continues(traps, registers)? && hash_of(&pages) == before)
}

fn hash_of(pages: &[u64]) -> u64 {
    let content = |page| host::read(page, PAGE as usize).unwrap_or_default();
    pages.iter().fold(0, |hash, page| xxh3_64_with_seed(&content(*page), hash))
}

/// Returns whether a thread that was stopped in a spin loop still spins, without waiting for a tick.
pub(super) fn continues(traps: Traps, registers: &mut Registers) -> Result<bool, Trap> {
    reaches(traps, registers, state(registers))
}
