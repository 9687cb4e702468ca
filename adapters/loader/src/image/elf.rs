//! Reads the headers of an ELF file, and checks that it can be loaded.

use linux_raw_sys::general::{PROT_EXEC, PROT_READ, PROT_WRITE};
use object::{
    LittleEndian as LE,
    elf::*,
    read::elf::{FileHeader as _, ProgramHeader as _, SectionTable},
};

use crate::protocol::{Layout, Segment};

const PAGE: u64 = 4_096;

/// No real program comes near this address.
pub(super) const MAX_ADDRESS: u64 = 1 << 40;

const DAMAGED: &str = "is damaged or truncated. Download or build it again";

type Header = FileHeader64<LE>;

/// Returns the layout without its sites, and the sections. An error completes a sentence about the file.
pub(super) fn read(file: &[u8]) -> Result<(Layout, SectionTable<'_, Header>), &'static str> {
    if file.starts_with(b"#!") {
        return Err("is a script. Name the executable that it starts, or its interpreter");
    }
    if !file.starts_with(&ELFMAG) {
        return Err("is not a Linux executable");
    }
    let (header, _) = object::from_bytes::<Header>(file).or(Err(DAMAGED))?;
    if !header.is_class_64() || header.e_machine(LE) != EM_X86_64 {
        return Err("was built for another processor than x86-64");
    }
    if !matches!(header.e_type(LE), ET_EXEC | ET_DYN) {
        return Err("is an object file or a core dump, and not an executable");
    }
    layout(header, file).zip(header.sections(LE, file).ok()).ok_or(DAMAGED)
}

fn layout(header: &Header, file: &[u8]) -> Option<Layout> {
    let is_relocatable = header.e_type(LE) == ET_DYN;
    let mut layout = Layout { is_relocatable, entry: header.e_entry(LE), ..Layout::default() };
    let segments = header.program_headers(LE, file).ok()?;
    let mut end = 0;
    for segment in segments {
        if let Some(path) = segment.interpreter(LE, file).ok()? {
            layout.interpreter = Some(String::from_utf8_lossy(path).into_owned());
        }
        layout.has_executable_stack |=
            segment.p_type(LE) == PT_GNU_STACK && segment.p_flags(LE).contains(PF_X);
        if segment.p_type(LE) != PT_LOAD {
            continue;
        }
        let address = segment.p_vaddr(LE);
        let length = segment.p_memsz(LE);
        let (offset, length_in_file) = segment.file_range(LE);
        let is_placed = end <= address && address.checked_add(length)? < MAX_ADDRESS;
        let is_in_file = segment.data(LE, file).is_ok() && address % PAGE == offset % PAGE;
        if !is_placed || 0 < length_in_file && !is_in_file || length < length_in_file {
            return None;
        }

        end = address + length;
        if let Some(distance) = header.e_phoff(LE).checked_sub(offset).filter(|it| *it < length_in_file) {
            layout.headers = (address + distance, segments.len() as u64);
        }
        let right = |flag, right| if segment.p_flags(LE).contains(flag) { right } else { 0 };
        let protection = right(PF_R, PROT_READ) | right(PF_W, PROT_WRITE) | right(PF_X, PROT_EXEC);
        layout.segments.push(Segment { address, length, offset, length_in_file, protection });
    }
    (0 < end && layout.entry < MAX_ADDRESS).then_some(layout)
}
