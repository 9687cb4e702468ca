//! A vDSO of our own, so that most readings of the clock need no trap.

#![expect(unsafe_code, reason = "the vDSO is written in assembly")]

use std::arch::global_asm;

use linux_raw_sys::general::*;

use super::{
    call::{Outcome, PAGE, SECOND},
    host::{self, ANONYMOUS, HIGH, READ_WRITE},
};

pub(super) const ADDRESS: u64 = HIGH.start;

/// The page after the vDSO holds five numbers: the time, how many clock reads are left before one
/// traps, how long each read takes, and the origins of the real-time and the monotonic clock.
pub(super) const CLOCK: u64 = ADDRESS + PAGE;

/// The loader keeps the arguments of its own calls in this memory of the guest: a page for each argument.
pub(super) const SCRATCH: u64 = CLOCK + PAGE;
pub(super) const SCRATCH_BYTES: u64 = 6 * PAGE;

const IMAGE_BYTES: usize = 1_024;

global_asm!(
    ".pushsection .rodata",
    ".globl wavetank_vdso; .balign 16; wavetank_vdso:",
    // The header of a shared object with two program headers.
    ".quad 0x010102464c457f, 0; .short 3, 62; .long 1; .quad 0, 64, 0; .long 0; .short 64, 56, 2, 0, 0, 0",
    // PT_LOAD and PT_DYNAMIC.
    ".long 1, 5; .quad 0, 0, 0, 4096, 4096, 4096",
    ".long 2, 4; .quad 176, 176, 176, 96, 96, 8",
    // DT_HASH, DT_STRTAB, DT_SYMTAB, DT_SONAME and DT_VERDEF.
    ".quad 4, 4f - wavetank_vdso, 5, 5f - wavetank_vdso, 6, 3f - wavetank_vdso",
    ".quad 14, 22, 0x6ffffffc, 2f - wavetank_vdso, 0, 0",
    // Go needs a table of versions, even an empty one.
    "2: .short 1, 1, 0, 0; .quad 0, 0",
    // Four symbols, their hash table and their names.
    "3: .quad 0, 0, 0; .long 1; .byte 0x12, 0; .short 1; .quad 6f - wavetank_vdso, 0",
    ".long 22f - 5f; .byte 0x12, 0; .short 1; .quad 32f - wavetank_vdso, 0",
    ".long 23f - 5f; .byte 0x12, 0; .short 1; .quad 33f - wavetank_vdso, 0",
    ".long 24f - 5f; .byte 0x12, 0; .short 1; .quad 34f - wavetank_vdso, 0",
    "4: .long 1, 5, 1, 0, 2, 3, 4, 0",
    "5: .byte 0; .asciz \"__vdso_clock_gettime\"; .asciz \"linux-vdso.so.1\"",
    "22: .asciz \"__vdso_time\"; 23: .asciz \"__vdso_gettimeofday\"; 24: .asciz \"__vdso_getcpu\"",
    // Without these, an old C library would use the vsyscall page, which cannot be trapped.
    "32: mov eax, {time}; syscall; ret",
    "33: mov eax, {gettimeofday}; syscall; ret",
    "34: mov eax, {getcpu}; syscall; ret",
    "6: cmp edi, {last_clock}; ja 8f",
    // A loop that waits for the clock has to let other threads run.
    "movabs rcx, {clock}; dec qword ptr [rcx + 8]; jle 8f",
    "mov rax, [rcx + 16]; add [rcx], rax",
    "mov rax, [rcx + 24]; cmp edi, {real}; je 7f; cmp edi, {coarse}; je 7f",
    "mov rax, [rcx + 32]",
    "7: add rax, [rcx]; xor edx, edx; mov ecx, {second}; div rcx",
    "mov [rsi], rax; mov [rsi + 8], rdx; xor eax, eax; ret",
    "8: mov eax, {number}; syscall; ret",
    ".zero {length}",
    ".popsection",
    last_clock = const CLOCK_BOOTTIME,
    clock = const CLOCK,
    real = const CLOCK_REALTIME,
    coarse = const CLOCK_REALTIME_COARSE,
    second = const SECOND,
    number = const __NR_clock_gettime,
    time = const __NR_time,
    gettimeofday = const __NR_gettimeofday,
    getcpu = const __NR_getcpu,
    length = const IMAGE_BYTES,
);

unsafe extern "C" {
    safe static wavetank_vdso: [u8; IMAGE_BYTES];
}

pub(super) fn map() -> Outcome {
    host::map(ADDRESS, 2 * PAGE, READ_WRITE, ANONYMOUS, None)?;
    host::write(ADDRESS, &wavetank_vdso)?;
    host::protect(ADDRESS, PAGE, PROT_READ | PROT_EXEC)
}
