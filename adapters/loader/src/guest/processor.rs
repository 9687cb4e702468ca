//! The registers of a thread, and the one processor that every guest sees: x86-64-v3 with AES.

/// The positions of registers in `struct sigcontext`. It begins with r8 to r15.
pub(super) const R8: usize = 0;
pub(super) const R9: usize = 1;
pub(super) const R10: usize = 2;
pub(super) const R11: usize = 3;
pub(super) const RDI: usize = 8;
pub(super) const RSI: usize = 9;
pub(super) const RBP: usize = 10;
pub(super) const RBX: usize = 11;
pub(super) const RDX: usize = 12;
pub(super) const RAX: usize = 13;
pub(super) const RCX: usize = 14;
pub(super) const RSP: usize = 15;
pub(super) const RIP: usize = 16;
pub(super) const FLAGS: usize = 17;

pub(super) type General = [u64; FLAGS + 1];

/// The flags with which a thread or a signal handler begins.
pub(super) const FIRST_FLAGS: u64 = 0x202;

/// The components of `xsave` that a thread keeps, and their size. Generated code may use AVX-512 where
/// `cpuid` cannot be trapped.
pub(super) const COMPONENTS: u8 = 0xe7;
pub(super) const VECTOR_BYTES: usize = 2_688;

/// The instructions that must trap have opcodes that begin with `ESCAPE`. That byte is replaced by
/// `hlt`, which always traps.
pub(super) const ESCAPE: u8 = 0x0f;
pub(super) const HALT: u8 = 0xf4;

/// x87, SSE and AVX.
const OFFERED_COMPONENTS: u32 = 7;

#[derive(Clone)]
#[repr(C, align(64))]
pub(super) struct Registers {
    /// In the format of `xsave`.
    pub(super) vector: [u8; VECTOR_BYTES],
    pub(super) general: General,
    pub(super) thread_pointer: u64,
}

impl Registers {
    pub(super) fn new(entry: u64, stack: u64) -> Box<Self> {
        let mut new =
            Box::new(Self { vector: [0; VECTOR_BYTES], general: General::default(), thread_pointer: 0 });
        new.jump(entry, stack);
        new
    }

    /// Continues elsewhere, with fresh flags and vector registers.
    pub(super) fn jump(&mut self, entry: u64, stack: u64) {
        self.reset_vector();
        self.general[RIP] = entry;
        self.general[RSP] = stack;
        self.general[FLAGS] = FIRST_FLAGS;
    }

    pub(super) fn reset_vector(&mut self) {
        const MXCSR: std::ops::Range<usize> = 24..26;
        const ALL_EXCEPTIONS_MASKED: u16 = 0x1f80;
        self.vector.fill(0);
        self.vector[MXCSR].copy_from_slice(&ALL_EXCEPTIONS_MASKED.to_le_bytes());
    }

    /// Removes the components that are not kept, and all that describes the host's processor.
    pub(super) fn clean_vector_header(&mut self) {
        const MXCSR_MASK: std::ops::Range<usize> = 28..32;
        const NOTES: usize = 416;
        const HEADER: usize = 512;
        const END_OF_HEADER: usize = 576;
        const END_OF_AVX: usize = 832;
        let components = self.vector[HEADER] & COMPONENTS;
        self.vector[NOTES..END_OF_HEADER].fill(0);
        self.vector[HEADER] = components;
        self.vector[MXCSR_MASK].fill(0);
        if u32::from(components) <= OFFERED_COMPONENTS {
            self.vector[END_OF_AVX..].fill(0);
        }
    }

    /// `xrstor` faults if one of the reserved bits of MXCSR is set.
    pub(super) fn can_be_restored(&self) -> bool {
        const RESERVED_OF_MXCSR: std::ops::Range<usize> = 26..28;
        self.vector[RESERVED_OF_MXCSR] == [0, 0]
    }

    /// The bytes of xmm0 to xmm15.
    pub(super) fn sse(&self) -> &[u8] {
        &self.vector[160..416]
    }
}

/// Whether the host's processor has the features that [`cpuid`] advertises.
pub(super) fn is_host_sufficient() -> bool {
    is_x86_feature_detected!("avx2")
        && is_x86_feature_detected!("bmi2")
        && is_x86_feature_detected!("fma")
        && is_x86_feature_detected!("aes")
        && is_x86_feature_detected!("pclmulqdq")
}

/// Returns eax, ebx, ecx and edx of a first-generation EPYC with fewer features. AMD describes caches more
/// simply than Intel does.
fn cpuid(leaf: u32, part: u32) -> [u32; 4] {
    const STATE: u32 = 0xd;
    const ADDRESS_SIZES: u32 = 0x8000_0008;
    let word = |text: &[u8; 4]| u32::from_le_bytes(*text);
    match (leaf, part) {
        (0, _) => [STATE, word(b"Auth"), word(b"cAMD"), word(b"enti")],
        // The model, one core, and the features up to AVX, without `rdrand`.
        (1, _) => [0x0080_0f12, 0x0001_0800, 0xbed8_3203, 0x078b_fbff],
        // BMI1, AVX2 and BMI2.
        (7, 0) => [0, 0x128, 0, 0],
        // The real `xsave` may store more than the offered components.
        (STATE, 0) => [OFFERED_COMPONENTS, VECTOR_BYTES as u32, VECTOR_BYTES as u32, 0],
        (STATE, 2) => [256, 576, 0, 0],
        (0x8000_0000, _) => [ADDRESS_SIZES, 0, 0, 0],
        // `lahf`, `lzcnt`, `syscall`, `rdtscp` and long mode.
        (0x8000_0001, _) => [0, 0, 0x21, 0x2810_0800],
        // Caches of 32 KiB, 512 KiB and 8 MiB.
        (0x8000_0005, _) => [0, 0, 0x2008_0140, 0x2008_0140],
        (0x8000_0006, _) => [0, 0, 0x0200_6140, 0x0040_8140],
        (ADDRESS_SIZES, _) => [0x3030, 0, 0, 0],
        _ => [0; 4],
    }
}

/// Performs the instruction with these prefixes and these two bytes after its [`ESCAPE`]. Returns `false` if it
/// is none of those that trap on purpose.
pub(super) fn emulate(
    general: &mut General,
    prefixes: &[u8],
    opcode: [u8; 2],
    cycles: u64,
    random: u64,
) -> bool {
    let low = u64::from(cycles as u32);
    let high = cycles >> u32::BITS;
    let (length, results): (u64, &[(usize, u64)]) = match opcode {
        [0xa2, _] => {
            let [a, b, c, d] = cpuid(general[RAX] as u32, general[RCX] as u32).map(u64::from);
            (2, &[(RAX, a), (RBX, b), (RCX, c), (RDX, d)])
        }
        // `rdtsc`, `rdtscp` and `xgetbv`.
        [0x31, _] => (2, &[(RAX, low), (RDX, high)]),
        [0x01, 0xf9] => (3, &[(RAX, low), (RDX, high), (RCX, 0)]),
        [0x01, 0xd0] => (3, &[(RAX, OFFERED_COMPONENTS.into()), (RDX, 0)]),
        [0xc7, operand @ 0xf0..=0xff] => (3, &random_results(general, prefixes, operand, random)),
        _ => return false,
    };
    for &(register, value) in results {
        general[register] = value;
    }
    general[RIP] += prefixes.len() as u64 + length;
    true
}

/// Returns the target and the flags after `rdrand`, `rdseed` or `rdpid`.
fn random_results(general: &General, prefixes: &[u8], operand: u8, random: u64) -> [(usize, u64); 2] {
    const FIRST_EIGHT: [usize; 8] = [RAX, RCX, RDX, RBX, RSP, RBP, RSI, RDI];
    const REX_B: u8 = 1;
    const REX_W: u8 = 8;
    const ARITHMETIC_FLAGS: u64 = 0x8d5;
    const CARRY: u64 = 1;
    let rex = prefixes.last().copied().filter(|prefix| matches!(prefix, 0x40..=0x4f)).unwrap_or(0);
    let number = usize::from(operand & 7);
    let target = if rex & REX_B == 0 { FIRST_EIGHT[number] } else { R8 + number };
    let value = match prefixes {
        // `rdpid` gives the number of the core.
        [0xf3, ..] => return [(target, 0), (FLAGS, general[FLAGS])],
        _ if rex & REX_W != 0 => random,
        [0x66, ..] => general[target] & !0xffff | random & 0xffff,
        _ => u64::from(random as u32),
    };
    [(target, value), (FLAGS, general[FLAGS] & !ARITHMETIC_FLAGS | CARRY)]
}
