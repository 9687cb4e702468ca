//! Reads the section `.eh_frame`, which says where each function is, and how to find its caller.
//!
//! This follows section 6.4 of DWARF 5, as far as compilers use it on x86-64: addresses are relative and have
//! 32 bits, and only the stack pointer and the frame pointer lead to a caller.

use super::reader::Reader;
use crate::protocol::Rule;

/// DWARF's numbers of registers.
const FRAME_POINTER: u64 = 6;
const STACK_POINTER: u64 = 7;
const RETURN_ADDRESS: u64 = 16;

/// Saved registers are counted in units of this many bytes.
const SLOT: u64 = 8;

/// The width of a length, a link and an address.
const WIDTH: u64 = 4;

/// The addresses of a function, and an offset in some table that describes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Span {
    pub(super) start: u64,
    pub(super) length: u64,
    pub(super) entry: u64,
}

fn entry_at(section: &[u8], offset: u64) -> Option<Reader<'_>> {
    let mut rest = Reader(section.get(offset as usize..)?);
    let length = rest.number(WIDTH)?;
    rest.bytes(length).map(Reader)
}

/// Lists the functions of a section that is loaded at this address.
pub(super) fn functions(section: &[u8], address: u64) -> Vec<Span> {
    let mut functions = Vec::new();
    let mut offset = 0;
    while let Some(mut entry) = entry_at(section, offset) {
        let next = offset + WIDTH + entry.0.len() as u64;
        // An entry without a link holds what several functions have in common.
        if let Some([(1..), distance, length]) = entry.fields([WIDTH; 3]) {
            let start =
                address.wrapping_add(offset + 2 * WIDTH).wrapping_add_signed((distance as i32).into());
            functions.push(Span { start, length, entry: offset });
        }
        offset = next;
    }
    functions
}

/// Returns the rule at an address in a function, or `None` if no caller can be found.
pub(super) fn rule(section: &[u8], function: Span, address: u64) -> Option<Rule> {
    let mut own = entry_at(section, function.entry)?;
    let [link, ..] = own.fields([WIDTH; 3])?;
    let mut common = entry_at(section, (function.entry + WIDTH).checked_sub(link)?)?;
    let [_link, _version] = common.fields([WIDTH, 1])?;
    let is_augmented = common.text()?.starts_with(b"z");
    let [_code_unit, _data_unit, _return_register] =
        [common.variable()?, common.variable()?, common.variable()?];
    if is_augmented {
        common.block()?;
        own.block()?;
    }
    interpret(Reader(&[common.0, own.0].concat()), address - function.start)
}

fn is_frame_pointer(register: u64) -> Option<bool> {
    matches!(register, FRAME_POINTER | STACK_POINTER).then_some(register == FRAME_POINTER)
}

/// Follows the instructions that apply up to this offset in their function.
fn interpret(mut program: Reader<'_>, goal: u64) -> Option<Rule> {
    const NOP: u64 = 0x00;
    const ADVANCE_1: u64 = 0x02;
    const ADVANCE_4: u64 = 0x04;
    const UNDEFINED: u64 = 0x07;
    const REGISTER: u64 = 0x09;
    const REMEMBER: u64 = 0x0a;
    const RECALL: u64 = 0x0b;
    const DEFINE: u64 = 0x0c;
    const DEFINE_REGISTER: u64 = 0x0d;
    const DEFINE_DISTANCE: u64 = 0x0e;
    const ARGUMENTS_SIZE: u64 = 0x2e;
    // These three have an operand in their low bits.
    const ADVANCE: u64 = 0x40;
    const SAVE: u64 = 0x80;
    const RESTORE: u64 = 0xc0;

    let mut rule = Rule { uses_frame_pointer: false, distance: SLOT, saved_frame_pointer: None };
    let mut remembered = Vec::new();
    let mut offset = 0;
    while let Some(opcode) = program.number(1).filter(|_| offset <= goal) {
        let operand = opcode % ADVANCE;
        match opcode {
            ADVANCE..SAVE => offset += operand,
            ADVANCE_1..=ADVANCE_4 => offset += program.number(1 << (opcode - ADVANCE_1))?,
            SAVE..RESTORE if operand == FRAME_POINTER => {
                rule.saved_frame_pointer = program.variable()?.checked_mul(SLOT);
            }
            RESTORE.. if operand == FRAME_POINTER => rule.saved_frame_pointer = None,
            SAVE..RESTORE | ARGUMENTS_SIZE => _ = program.variable()?,
            RESTORE.. | NOP => (),
            UNDEFINED => _ = program.variable().filter(|register| *register != RETURN_ADDRESS)?,
            REGISTER => _ = [program.variable()?, program.variable()?],
            REMEMBER => remembered.push(rule),
            RECALL => rule = remembered.pop()?,
            DEFINE => {
                rule.uses_frame_pointer = is_frame_pointer(program.variable()?)?;
                rule.distance = program.variable()?;
            }
            DEFINE_REGISTER => rule.uses_frame_pointer = is_frame_pointer(program.variable()?)?,
            DEFINE_DISTANCE => rule.distance = program.variable()?,
            _ => return None,
        }
    }
    Some(rule)
}
