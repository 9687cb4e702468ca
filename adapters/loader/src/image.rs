//! What is known about an executable or a library: how to load it, and which function is where.

mod reader;
mod elf;
mod instructions;
mod unwinding;

use crate::{
    mounts::is_system_library,
    protocol::{Frame, Function, Layout, Rule},
};
use elf::Section;
use reader::{Reader, text_at};
use unwinding::Span;

/// The names of the system's libraries that only pass a program's calls on.
const RUNTIME_LIBRARIES: [&str; 5] = ["libc.", "libpthread", "libstdc++", "libgcc", "ld-"];

/// Name prefixes that identify such runtime functions in a static executable, for C, Rust and Go.
const RUNTIME_FUNCTIONS: [&[&str]; 3] = [
    &["__", "_IO_", "_ZNSt", "_ZSt", "pthread_", "syscall", "raise", "gsignal", "abort"],
    &["std::", "core::", "alloc::", "mio::", "tokio::"],
    &["runtime.", "internal/", "os.", "net.", "io.", "bufio.", "fmt.", "log.", "golang.org/x/sys/"],
];

/// An executable, prepared for loading.
#[derive(Debug)]
pub struct Image {
    pub layout: Layout,
    /// The file name, if this is a system library. The names of other files may differ between hosts.
    library: Option<String>,
    /// Both lists are sorted. The entries of `functions` point into `unwinding`, and those of
    /// `symbols` into `names`.
    functions: Vec<Span>,
    symbols: Vec<Span>,
    unwinding: Vec<u8>,
    names: Vec<u8>,
}

fn function_symbols(table: &[u8]) -> Vec<Span> {
    const TYPE: u64 = 0xf;
    const STT_FUNC: u64 = 2;
    let mut table = Reader(table);
    let mut symbols = Vec::new();
    while let Some([entry, kind, _, _, start, length]) = table.fields([4, 1, 1, 2, 8, 8]) {
        if kind & TYPE == STT_FUNC && 0 < length {
            symbols.push(Span { start, length, entry });
        }
    }
    symbols
}

/// Returns the namespaces and the name of a function in C++, up to its first template argument.
fn path_in_cpp(mangled: &str) -> Option<String> {
    let encoded = mangled.strip_prefix("_Z")?;
    let most = if encoded.starts_with('N') { usize::MAX } else { 1 };
    // These letters stand for a nested name, a constant method and a static function.
    let mut rest = encoded.trim_start_matches(['N', 'K', 'L']);
    let mut names = Vec::new();
    while let Some(digits @ 1..) =
        rest.find(|letter: char| !letter.is_ascii_digit()).filter(|_| names.len() < most)
    {
        let (name, after) = rest[digits..].split_at_checked(rest[..digits].parse().ok()?)?;
        names.push(name);
        rest = after;
    }
    (!names.is_empty()).then(|| names.join("::"))
}

/// Returns how many of the spans begin at this address or earlier.
fn count_up_to(spans: &[Span], address: u64) -> usize {
    spans.partition_point(|span| span.start <= address)
}

fn span_at(spans: &[Span], address: u64) -> Option<Span> {
    spans[..count_up_to(spans, address)].last().copied().filter(|span| address - span.start < span.length)
}

impl Image {
    /// Reads the content of the file at this path of the host. An error completes a sentence about the file.
    pub fn read(path: &str, file: &[u8]) -> Result<Self, &'static str> {
        let (layout, sections) = elf::read(file)?;
        let named = |name: &str| sections.iter().find(|section| section.name == name.as_bytes());
        let content = |name: &str| named(name).map_or(&[][..], |section| section.bytes);
        let [symbols, names] = match content(".symtab") {
            [] => [content(".dynsym"), content(".dynstr")],
            table => [table, content(".strtab")],
        };
        let frames = named(".eh_frame");
        let file_name = path.rsplit('/').next().unwrap_or(path);
        let mut image = Self {
            layout,
            library: is_system_library(path).then(|| file_name.to_owned()),
            functions: frames
                .map_or_else(Vec::new, |frames| unwinding::functions(frames.bytes, frames.address)),
            symbols: function_symbols(symbols),
            unwinding: content(".eh_frame").to_vec(),
            names: names.to_vec(),
        };
        image.functions.sort_unstable();
        image.symbols.sort_unstable();
        sections.iter().filter(|section| section.is_code).for_each(|section| image.find_sites(section));
        Ok(image)
    }

    /// Finds the instructions that must trap. Decoding restarts at each known function, since data
    /// between functions would mislead the decoder.
    fn find_sites(&mut self, section: &Section<'_>) {
        let end = section.address + section.bytes.len() as u64;
        let mut start = section.address;
        while start < end {
            let next_in =
                |spans: &[Span]| spans.get(count_up_to(spans, start)).map_or(end, |span| span.start);
            let next = next_in(&self.functions).min(next_in(&self.symbols)).min(end);
            let skipped = start - section.address;
            let code = &section.bytes[skipped as usize..][..(next - start) as usize];
            instructions::find_sites(code, section.offset + skipped, &mut self.layout.sites);
            start = next;
        }
    }

    /// Describes the code at an offset of the file. A function without a symbol is named by its address.
    pub fn frame(&self, offset: u64) -> Frame {
        let mut segments = self.layout.segments.iter();
        let segment = segments.find(|segment| offset.wrapping_sub(segment.offset) < segment.length_in_file);
        let address = segment.map_or(offset, |segment| segment.address + (offset - segment.offset));
        let function = span_at(&self.functions, address);
        let name = match span_at(&self.symbols, address) {
            Some(symbol) => {
                let mangled = String::from_utf8_lossy(text_at(&self.names, symbol.entry));
                let name = format!("{:#}", rustc_demangle::demangle(&mangled));
                path_in_cpp(&name).unwrap_or(name)
            }
            None => {
                let start = function.map_or(address, |function| function.start);
                self.library
                    .as_ref()
                    .map_or_else(|| format!("{start:#x}"), |library| format!("{start:#x} in {library}"))
            }
        };
        let path = name.trim_start_matches(['<', '&']).trim_start_matches("mut ");
        let is_of_runtime =
            RUNTIME_FUNCTIONS.iter().copied().flatten().any(|prefix| path.starts_with(prefix));
        let library = self.library.as_deref().unwrap_or_default();
        let is_in_runtime_library = RUNTIME_LIBRARIES.iter().any(|name| library.starts_with(name));
        let rule = match function {
            Some(function) => unwinding::rule(&self.unwinding, function, address),
            None => Some(Rule::FRAME_POINTER),
        };
        Frame { function: Function { name, is_own: !is_in_runtime_library && !is_of_runtime }, rule }
    }
}

#[cfg(all(test, target_os = "linux", target_arch = "x86_64"))]
mod tests {
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    #[test]
    fn a_name_in_cpp_loses_its_parameters() {
        assert_eq!(path_in_cpp("_ZNK7rocksdb6DBImpl3GetERKNS_5SliceE").unwrap(), "rocksdb::DBImpl::Get");
        assert_eq!(path_in_cpp("_ZL5apply5Entry").unwrap(), "apply");
        assert_eq!(path_in_cpp("_Z99short"), None);
    }

    #[test]
    fn a_damaged_file_gives_an_image_or_an_error() {
        let original = std::fs::read("/bin/true").unwrap();
        let mut random = (0_u64..).map(|count| xxh3_64(&count.to_le_bytes()) as usize);
        let mut below = |bound: usize| random.next().unwrap() % bound;
        let mut accepted = 0;
        for _ in 0..1_000 {
            let mut file = original.clone();
            // The headers are at both ends.
            let near_start = below(512);
            let near_end = file.len() - 8 - below(2_048);
            for place in [near_start, near_end, below(file.len() - 8), below(file.len() - 8)] {
                file[place..][..1 + below(8)].fill([0, 0xff, below(256) as u8][below(3)]);
            }
            let Ok(image) = Image::read("damaged", &file) else { continue };
            accepted += 1;
            for offset in (0..file.len() as u64).step_by(file.len() / 100) {
                image.frame(offset);
            }
        }
        assert!((100..900).contains(&accepted), "{accepted}");
    }
}
