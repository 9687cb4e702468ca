//! Runs a thread of the guest on the only real thread, until a real signal stops it.
//!
//! Syscall user dispatch turns each system call of the guest into SIGSYS. The handler saves the registers, and
//! jumps back to [`enter`] instead of returning. So a guest's thread is plain data, and Linux's scheduler has
//! no choice to make.

#![expect(unsafe_code, reason = "it switches between Rust and the guest's machine code")]

use std::{arch::global_asm, mem::offset_of};

use linux_raw_sys::{auxvec::AT_HWCAP2, general::*, prctl::*};

use super::{
    call::{MICROSECOND, MILLISECOND},
    host::{is_of_guest, linux, wavetank_after_copy, wavetank_copy},
    processor::{self, COMPONENTS, ESCAPE, General, RIP, Registers, VECTOR_BYTES},
};

/// A real timer sends this signal, in intervals of this much processor time.
pub(super) const TICK: u32 = SIGPROF;
pub(super) const TICK_MILLISECONDS: u64 = 10;

const SIGNAL_STACK_BYTES: usize = 256 << 10;

/// The beginning of a `siginfo_t`.
#[derive(Clone, Copy, Default)]
#[repr(C)]
pub(super) struct Trap {
    pub(super) signal: u32,
    pub(super) errno: u32,
    pub(super) code: i32,
    /// The address of a fault. For a signal that was sent, the ids of its sender.
    pub(super) address: u64,
    /// The value that was given to `sigqueue`.
    pub(super) value: u64,
}

/// Linux's `struct ucontext`.
#[repr(C)]
pub(super) struct Context {
    flags_and_link: [u64; 2],
    pub(super) signal_stack: [u64; 3],
    pub(super) general: General,
    details_of_fault: [u64; 5],
    pub(super) vector: *const [u8; VECTOR_BYTES],
    reserved: [u64; 8],
    pub(super) mask: u64,
}

/// While this is 1, system calls trap.
static mut IS_IN_GUEST: u8 = 0;
static mut OWN_STACK: u64 = 0;

global_asm!(
    ".globl wavetank_enter, wavetank_handle, wavetank_shortcut, wavetank_return, wavetank_end",
    "wavetank_enter:",
    "push rbx; push rbp; push r12; push r13; push r14; push r15",
    "rdfsbase rax; push rax; push rsi; push rdi",
    "mov [rip + {own_stack}], rsp",
    "mov rax, [rdi + {thread_pointer}]; wrfsbase rax",
    "mov eax, {components}; xor edx, edx; xrstor64 [rdi]",
    "add rdi, {general}",
    // Only `iretq` sets the stack pointer, the flags and the instruction pointer atomically.
    "mov eax, ss; push rax; push [rdi + 120]; push [rdi + 136]",
    "mov eax, cs; push rax; push [rdi + 128]",
    "mov r8, [rdi]; mov r9, [rdi + 8]; mov r10, [rdi + 16]; mov r11, [rdi + 24]",
    "mov r12, [rdi + 32]; mov r13, [rdi + 40]; mov r14, [rdi + 48]; mov r15, [rdi + 56]",
    "mov rsi, [rdi + 72]; mov rbp, [rdi + 80]; mov rbx, [rdi + 88]; mov rdx, [rdi + 96]",
    "mov rax, [rdi + 104]; mov rcx, [rdi + 112]; mov rdi, [rdi + 64]",
    "mov byte ptr [rip + {is_in_guest}], 1",
    "iretq",

    "wavetank_handle:",
    "cmp byte ptr [rip + {is_in_guest}], 0; je {handle_own}",
    // A tick is ignored if it has interrupted this assembly, which lies above all code of the guest.
    "cmp edi, {tick}; jne 2f",
    "lea rax, [rip + wavetank_enter]; cmp [rdx + {interrupted}], rax; jb 2f",
    "ret",
    "2: mov rbx, [rip + {own_stack}]",
    "mov rax, [rbx + 16]; wrfsbase rax",
    "mov byte ptr [rip + {is_in_guest}], 0",
    // This must happen on the signal stack, or the next tick would overwrite the context.
    "mov rdi, [rbx]; mov rcx, [rbx + 8]; push rax; call {save}",
    "lea rsp, [rbx + 24]",
    "pop r15; pop r14; pop r13; pop r12; pop rbp; pop rbx",
    "ret",

    // As after `syscall`, rcx has the return address, and r11 gets the flags.
    "wavetank_shortcut:",
    "mov r11, rsp; mov rsp, [rip + {own_stack}]; pushfq; push r11",
    "mov r11, [rsp + 16]; add r11, {general}",
    "mov [r11], r8; mov [r11 + 8], r9; mov [r11 + 16], r10; mov [r11 + 32], r12; mov [r11 + 40], r13",
    "mov [r11 + 48], r14; mov [r11 + 56], r15; mov [r11 + 64], rdi; mov [r11 + 72], rsi; mov [r11 + 80], rbp",
    "mov [r11 + 88], rbx; mov [r11 + 96], rdx; mov [r11 + 104], rax; mov [r11 + 112], rcx; mov [r11 + 128], rcx",
    "pop rax; mov [r11 + 120], rax; pop rax; mov [r11 + 136], rax; mov [r11 + 24], rax",
    "pop rdi; mov eax, {components}; xor edx, edx; xsave64 [rdi]; vzeroupper; cld",
    "pop rsi; mov dword ptr [rsi], {sigsys}",
    "pop rax; wrfsbase rax",
    "mov byte ptr [rip + {is_in_guest}], 0",
    "pop r15; pop r14; pop r13; pop r12; pop rbp; pop rbx",
    "ret",

    // This system call never traps.
    "wavetank_return: mov eax, {sigreturn}; syscall; ud2",
    "wavetank_end:",
    own_stack = sym OWN_STACK,
    is_in_guest = sym IS_IN_GUEST,
    handle_own = sym handle_own,
    save = sym save,
    thread_pointer = const offset_of!(Registers, thread_pointer),
    general = const offset_of!(Registers, general),
    interrupted = const offset_of!(Context, general) + RIP * size_of::<u64>(),
    components = const COMPONENTS,
    tick = const TICK,
    sigsys = const SIGSYS,
    sigreturn = const __NR_rt_sigreturn,
);

unsafe extern "C" {
    fn wavetank_enter(registers: &mut Registers, trap: &mut Trap);
    fn wavetank_handle();
    fn wavetank_shortcut();
    fn wavetank_return();
    fn wavetank_end();
    safe fn getauxval(kind: u64) -> u64;
}

extern "C" fn save(registers: &mut Registers, cause: &Trap, context: &Context, trap: &mut Trap) {
    *trap = Trap { value: 0, ..*cause };
    registers.general = context.general;
    // SAFETY: this points into the signal stack. That stack has padding above it, so the read stays
    // in bounds even if the processor has saved a smaller `xsave` area.
    registers.vector = unsafe { *context.vector };
}

/// Handles a signal that has interrupted the loader itself.
extern "C" fn handle_own(signal: u32, cause: &Trap, context: &mut Context) {
    let place = context.general[RIP];
    if signal == TICK {
        return;
    }
    if place == wavetank_copy as *const () as u64 {
        context.general[RIP] = wavetank_after_copy as *const () as u64;
        return;
    }
    // Our allocator reads the time stamp counter, and `rdtsc` traps in the whole process.
    if cause.code == SI_KERNEL as i32
        // SAFETY: the processor has just fetched an instruction there.
        && let [ESCAPE, opcode @ ..] = unsafe { *(place as *const [u8; 3]) }
        && processor::emulate(&mut context.general, &[], opcode, 0, 0)
    {
        return;
    }
    panic!("the loader got the signal {signal} for the address {:#x}", cause.address);
}

/// Proves that [`set_up`] has succeeded.
#[derive(Clone, Copy)]
pub(super) struct Traps(());

/// Makes system calls and `rdtsc` trap. An error says what the host lacks.
pub(super) fn set_up() -> Result<Traps, &'static str> {
    const HAS_FSGSBASE: u64 = 2;
    const OLD_LINUX: &str = "binaries need Linux 5.11 or later, with syscall user dispatch. Emulators and sandboxes \
        such as Rosetta and gVisor may lack it";
    if !processor::is_host_sufficient() {
        return Err("binaries need a processor with AVX2, BMI2, FMA and AES");
    }
    if getauxval(AT_HWCAP2.into()) & HAS_FSGSBASE == 0 {
        return Err(OLD_LINUX);
    }
    let [handler, restorer, end] =
        [wavetank_handle, wavetank_return, wavetank_end].map(|code| code as usize as u64);
    if handler < super::host::HIGH.end {
        return Err("binaries need a wavetank that is built as a position-independent executable");
    }
    let memory = vec![0_u8; SIGNAL_STACK_BYTES + VECTOR_BYTES].leak();
    let stack = [memory.as_mut_ptr() as u64, 0, SIGNAL_STACK_BYTES as u64];
    // `host` is only sound if our memory is outside the guest's ranges, which depends on the allocator.
    let heap_and_stack = [memory.as_ptr() as u64, &raw const stack as u64];
    if heap_and_stack.iter().any(|address| is_of_guest(*address, 1)) {
        return Err("wavetank's own memory is at addresses that binaries need. Build it with `--locked`");
    }
    // No signal may stay blocked when the handler jumps away.
    let flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER | SA_RESTART | SA_RESTORER;
    let action = [handler, flags.into(), restorer, 0];
    let interval = [[0, TICK_MILLISECONDS * MILLISECOND / MICROSECOND]; 2];
    let selector = &raw mut IS_IN_GUEST as u64;
    // SAFETY: the calls below only read their arguments. The stack and the selector are never freed.
    let call = |number, args: &[u64]| unsafe { linux(number, args) }.or(Err(OLD_LINUX));
    call(__NR_sigaltstack, &[stack.as_ptr() as u64])?;
    for signal in [SIGSYS, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, TICK] {
        call(__NR_rt_sigaction, &[signal.into(), action.as_ptr() as u64, 0, size_of::<u64>() as u64])?;
    }
    call(__NR_prctl, &[PR_SET_SYSCALL_USER_DISPATCH.into(), 1, restorer, end - restorer, selector])?;
    call(__NR_prctl, &[PR_SET_TSC.into(), PR_TSC_SIGSEGV.into()])?;
    // The host's setting for huge pages must not decide whether a guest exceeds its memory.
    call(__NR_prctl, &[PR_SET_THP_DISABLE.into(), 1])?;
    call(__NR_setitimer, &[ITIMER_PROF.into(), interval.as_ptr() as u64])?;
    Ok(Traps(()))
}

/// Makes `cpuid` trap in generated code too, and returns whether the host can. This slows each switch between
/// processes.
pub(super) fn trap_cpuid() -> bool {
    const ARCH_SET_CPUID: u64 = 0x1012;
    // SAFETY: this changes no memory, and `handle_own` answers for our own code.
    unsafe { linux(__NR_arch_prctl, &[ARCH_SET_CPUID, 0]) }.is_ok()
}

/// Runs the guest with these registers until its next trap.
pub(super) fn enter(_: Traps, registers: &mut Registers) -> Trap {
    let mut trap = Trap::default();
    // SAFETY: the guest is trusted, and knows no address of ours. The handler restores what Rust expects.
    unsafe { wavetank_enter(registers, &mut trap) };
    registers.clean_vector_header();
    trap
}

/// The address to which a guest can jump instead of making a system call.
pub(super) fn shortcut() -> u64 {
    wavetank_shortcut as *const () as u64
}
