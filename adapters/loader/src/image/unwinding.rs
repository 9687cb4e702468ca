//! Reads the section `.eh_frame`, which says where each function is, and how to find its caller.

use gimli::{
    BaseAddresses, CfaRule, CieOrFde, DW_OP_breg0, DW_OP_deref, EhFrame, LittleEndian, Reader as _, Register,
    RegisterRule, UnwindContext, UnwindExpression, UnwindSection as _, X86_64,
};

use crate::protocol::{Address, Rule};

/// The addresses of a function, and an offset in some table that describes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Span {
    pub(super) start: u64,
    pub(super) length: u64,
    pub(super) entry: usize,
}

#[derive(Debug, Default)]
pub(super) struct Tables {
    pub(super) bytes: Vec<u8>,
    pub(super) bases: BaseAddresses,
}

/// The loader follows only these two registers from one frame to the next.
fn relative_to(register: Register, offset: i64) -> Option<Address> {
    match register {
        X86_64::RSP => Some(Address::Stack(offset)),
        X86_64::RBP => Some(Address::FramePointer(offset)),
        _ => None,
    }
}

impl Tables {
    pub(super) fn functions(&self) -> Vec<Span> {
        let section = EhFrame::new(&self.bytes, LittleEndian);
        let mut entries = section.entries(&self.bases);
        let mut functions = Vec::new();
        while let Ok(Some(entry)) = entries.next() {
            if let CieOrFde::Fde(partial) = entry
                && let Ok(own) = partial.parse(EhFrame::cie_from_offset)
            {
                functions.push(Span { start: own.initial_address(), length: own.len(), entry: own.offset() });
            }
        }
        functions
    }

    /// Returns the rule at an address in a function, or `None` if no caller can be found.
    pub(super) fn rule(&self, function: Span, address: u64) -> Option<Rule> {
        let section = EhFrame::new(&self.bytes, LittleEndian);
        let own =
            section.fde_from_offset(&self.bases, function.entry.into(), EhFrame::cie_from_offset).ok()?;
        let context = &mut UnwindContext::new();
        let row = own.unwind_info_for_address(&section, &self.bases, context, address).ok()?;
        row.register(X86_64::RA).filter(|rule| *rule == RegisterRule::Offset(Rule::RETURN_ADDRESS))?;

        // A function that realigns its stack has expressions: a register with an offset, and this rest.
        let address_in = |expression: UnwindExpression<usize>, rest: &[u8]| {
            let mut bytes = expression.get(&section).ok()?.0;
            let register = Register(bytes.read_u8().ok()?.checked_sub(DW_OP_breg0.0)?.into());
            relative_to(register, bytes.read_sleb128().ok()?).filter(|_| *bytes == *rest)
        };
        let (caller, is_indirect) = match *row.cfa() {
            CfaRule::RegisterAndOffset { register, offset } => (relative_to(register, offset)?, false),
            CfaRule::Expression(expression) => (address_in(expression, &[DW_OP_deref.0])?, true),
        };
        let saved_frame_pointer = match row.register(X86_64::RBP) {
            Some(RegisterRule::Offset(offset)) => Some(Address::Stack(offset)),
            Some(RegisterRule::Expression(expression)) => address_in(expression, &[]),
            _ => None,
        };
        Some(Rule { caller, is_indirect, saved_frame_pointer })
    }
}
