//! Names a function, and decides whether it is the program's own.

use std::fmt;

use cpp_demangle::{DemangleNodeType, DemangleOptions, DemangleWrite, Symbol};

use crate::protocol::Function;

/// The names of the system's libraries that only pass a program's calls on.
const RUNTIME_LIBRARIES: [&str; 5] = ["libc.", "libpthread", "libstdc++", "libgcc", "ld-"];

/// Name prefixes that identify such runtime functions in a static executable, for C, Rust and Go.
const RUNTIME_PREFIXES: [&[&str]; 3] = [
    &["__", "_IO_", "_ZNSt", "_ZSt", "pthread_"],
    &["std::", "core::", "alloc::", "mio::", "tokio::"],
    &[
        "runtime.",
        "internal/",
        "syscall.",
        "os.",
        "net.",
        "io.",
        "bufio.",
        "fmt.",
        "log.",
        "golang.org/x/sys/",
    ],
];
const RUNTIME_FUNCTIONS: [&str; 4] = ["syscall", "raise", "gsignal", "abort"];

/// A name without template arguments, which can be very long, and without a suffix such as `[clone .cold]`.
#[derive(Default)]
struct ShortName {
    text: String,
    open: Vec<DemangleNodeType>,
}

impl DemangleWrite for ShortName {
    fn push_demangle_node(&mut self, node: DemangleNodeType) {
        self.open.push(node);
    }

    fn write_string(&mut self, part: &str) -> fmt::Result {
        let is_hidden = |node| matches!(node, DemangleNodeType::TemplateArgs | DemangleNodeType::CloneSuffix);
        self.text += if self.open.iter().copied().any(is_hidden) { "" } else { part };
        Ok(())
    }

    fn pop_demangle_node(&mut self) {
        self.open.pop();
    }
}

fn cpp_name(mangled: &str) -> Option<String> {
    // Other names, such as `f`, would be read as types.
    let symbol = Symbol::new(mangled).ok().filter(|_| mangled.starts_with("_Z"))?;
    let mut name = ShortName::default();
    symbol.structured_demangle(&mut name, &DemangleOptions::new().no_params().no_return_type()).ok()?;
    // Only the brackets of the arguments are left.
    Some(name.text.replace("< >", "").replace("<>", ""))
}

/// Earlier releases cut a name at its first template argument. Their files must keep matching.
fn former_cpp_name(mangled: &str) -> Option<String> {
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

/// Rust's v0 mangling gives `<Log>::append` where its legacy mangling gives `Log::append`. A scenario that
/// names the method must work with both. Generic types still differ, since only v0 has their actual arguments.
fn rust_method(name: &str) -> Option<String> {
    let (owner, method) = name.strip_prefix('<')?.split_once(">::")?;
    let is_plain_type = !owner.contains([' ', '<']);
    is_plain_type.then(|| format!("{owner}::{method}"))
}

/// `library` is the name of the symbol's file, if that belongs to the system.
pub(super) fn function(symbol: &str, library: &str) -> Function {
    let symbol = format!("{:#}", rustc_demangle::demangle(symbol));
    let name = cpp_name(&symbol).or_else(|| rust_method(&symbol)).unwrap_or_else(|| symbol.clone());
    let former = former_cpp_name(&symbol).unwrap_or(symbol);

    let begins = |name: &str, prefixes: &[&str]| prefixes.iter().any(|prefix| name.starts_with(prefix));
    let is_of_runtime = |name: &str| {
        let path = name.trim_start_matches(['<', '&']).trim_start_matches("mut ");
        begins(path, &RUNTIME_PREFIXES.concat()) || begins(library, &RUNTIME_LIBRARIES)
    };
    let is_own = !is_of_runtime(&name) && !RUNTIME_FUNCTIONS.contains(&&*name);
    let was_own = !is_of_runtime(&former) && !begins(&former, &RUNTIME_FUNCTIONS);
    Function { name, is_own, former_name: was_own.then_some(former), ..Function::default() }
}

pub(super) fn is_runtime_file(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default();
    RUNTIME_LIBRARIES.iter().any(|start| name.starts_with(start))
}

#[cfg(test)]
mod tests {
    #[test]
    fn names_tell_functions_apart() {
        for (symbol, name, is_own, former) in [
            (
                "_ZNK7rocksdb6DBImpl3GetERKNS_5SliceE",
                "rocksdb::DBImpl::Get",
                true,
                Some("rocksdb::DBImpl::Get"),
            ),
            ("_ZL5apply5Entry.cold", "apply", true, Some("apply")),
            ("_ZN3LogIiE6appendEi", "Log::append", true, Some("Log")),
            ("_ZN3LogD2Ev", "Log::~Log", true, Some("Log")),
            ("_ZNSt6vectorIiSaIiEE9push_backERKi", "std::vector::push_back", false, None),
            ("_ZN4main3Log6append17h0123456789abcdefE", "main::Log::append", true, Some("main::Log::append")),
            ("_RNvMC4mainNtC4main3Log6append", "main::Log::append", true, Some("<main::Log>::append")),
            ("_Z99short", "_Z99short", true, Some("_Z99short")),
            ("f", "f", true, Some("f")),
            ("abort", "abort", false, None),
            ("abort_transaction", "abort_transaction", true, None),
        ] {
            let function = super::function(symbol, "");
            assert_eq!(
                (&*function.name, function.is_own, function.former_name.as_deref()),
                (name, is_own, former)
            );
        }
    }
}
