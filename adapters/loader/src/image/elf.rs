//! Reads the headers of an ELF file, as elf(5) describes them.

use linux_raw_sys::general::{PROT_EXEC, PROT_READ, PROT_WRITE};

use super::reader::{Reader, part, text_at};
use crate::protocol::{Layout, Segment};

const MAGIC: &[u8] = b"\x7fELF";
const IDENTITY_BYTES: u64 = 16;
const CLASS_64: u8 = 2;
const EM_X86_64: u64 = 62;
const ET_EXEC: u64 = 2;
const ET_DYN: u64 = 3;
const PT_LOAD: u64 = 1;
const PT_INTERP: u64 = 3;
const SHF_EXECINSTR: u64 = 4;
const PAGE: u64 = 4_096;

/// No real program comes near this address.
const MAX_ADDRESS: u64 = 1 << 40;

const DAMAGED: &str = "is damaged or truncated. Download or build it again";

pub(super) struct Section<'b> {
    pub(super) name: &'b [u8],
    pub(super) is_code: bool,
    pub(super) address: u64,
    pub(super) offset: u64,
    pub(super) bytes: &'b [u8],
}

/// Returns the layout without its sites, and the sections. An error completes a sentence about the file.
pub(super) fn read(file: &[u8]) -> Result<(Layout, Vec<Section<'_>>), &'static str> {
    if file.starts_with(b"#!") {
        return Err("is a script. Name the executable that it starts, or its interpreter");
    }
    if !file.starts_with(MAGIC) {
        return Err("is not a Linux executable");
    }
    let mut header = Reader(file);
    let class = header.bytes(IDENTITY_BYTES).ok_or(DAMAGED)?[MAGIC.len()];
    let [kind, machine, _, entry, segments_at, sections_at] =
        header.fields([2, 2, 4, 8, 8, 8]).ok_or(DAMAGED)?;
    let [_, _, _, segments, _, sections, names] = header.fields([4, 2, 2, 2, 2, 2, 2]).ok_or(DAMAGED)?;
    if class != CLASS_64 || machine != EM_X86_64 {
        return Err("was built for another processor than x86-64");
    }
    if !matches!(kind, ET_EXEC | ET_DYN) {
        return Err("is an object file or a core dump, and not an executable");
    }
    let layout = read_segments(file, segments_at, segments).filter(|_| entry < MAX_ADDRESS).ok_or(DAMAGED)?;
    let sections = match sections {
        0 => layout.segments.iter().map(|segment| as_section(file, segment)).collect(),
        _ => read_sections(file, sections_at, sections, names).ok_or(DAMAGED)?,
    };
    Ok((Layout { is_relocatable: kind == ET_DYN, entry, ..layout }, sections))
}

fn read_segments(file: &[u8], table_at: u64, count: u64) -> Option<Layout> {
    let mut table = Reader(file.get(table_at as usize..)?);
    let mut layout = Layout::default();
    let mut end = 0;
    for _ in 0..count {
        let [kind, flags, offset, address, _, length_in_file, length, _] =
            table.fields([4, 4, 8, 8, 8, 8, 8, 8])?;
        let content = part(file, offset, length_in_file);
        if kind == PT_INTERP {
            layout.interpreter = Some(String::from_utf8_lossy(text_at(content?, 0)).into_owned());
        }
        if kind != PT_LOAD {
            continue;
        }
        let is_placed = end <= address && address.checked_add(length)? < MAX_ADDRESS;
        let is_in_file = length_in_file == 0 || content.is_some() && address % PAGE == offset % PAGE;
        if !is_placed || !is_in_file || length < length_in_file {
            return None;
        }
        end = address + length;
        if (offset..offset + length_in_file).contains(&table_at) {
            layout.headers = (address + (table_at - offset), count);
        }
        let allowed = [(1, PROT_EXEC), (2, PROT_WRITE), (4, PROT_READ)];
        let protection = allowed.iter().filter(|(flag, _)| flags & flag != 0).map(|(_, right)| right).sum();
        layout.segments.push(Segment { address, length, offset, length_in_file, protection });
    }
    (0 < end).then_some(layout)
}

fn as_section<'b>(file: &'b [u8], segment: &Segment) -> Section<'b> {
    let &Segment { address, offset, length_in_file, protection, .. } = segment;
    let bytes = part(file, offset, length_in_file).unwrap_or_default();
    Section { name: &[], is_code: protection & PROT_EXEC != 0, address, offset, bytes }
}

fn read_sections(file: &[u8], table_at: u64, count: u64, names_index: u64) -> Option<Vec<Section<'_>>> {
    let mut table = Reader(file.get(table_at as usize..)?);
    let mut sections = Vec::new();
    let mut name_offsets = Vec::new();
    for _ in 0..count {
        let [name, _, flags, address, offset, length, ..] = table.fields([4, 4, 8, 8, 8, 8, 8, 8, 8])?;
        // A section of zeros takes no room in the file.
        let bytes = part(file, offset, length).unwrap_or_default();
        let is_code = flags & SHF_EXECINSTR != 0 && address < MAX_ADDRESS;
        sections.push(Section { name: &[], is_code, address, offset, bytes });
        name_offsets.push(name);
    }
    let names = sections.get(names_index as usize)?.bytes;
    for (section, offset) in sections.iter_mut().zip(name_offsets) {
        section.name = text_at(names, offset);
    }
    Some(sections)
}
