//! Parses the stack trace that a Go program prints when it panics. Each frame consists of two
//! lines: the function, followed by its file and line number.
//!
//! The innermost frames often belong to `log.Panicf` or a similar helper. Because unrelated bugs
//! share these frames, reports show the helper's caller instead.

/// The first elements of the import paths in Go's standard library.
const STANDARD_LIBRARY: &str = "archive bufio bytes cmp compress container context crypto database debug \
    embed encoding errors expvar flag fmt go hash html image index internal io iter log maps math mime net \
    os path plugin reflect regexp runtime slices sort strconv strings sync syscall testing text time unicode \
    unique uuid vendor weak";

/// The functions and methods with which loggers end a program.
const ENDING_FUNCTIONS: [&str; 8] =
    ["Panic", "Panicf", "Panicln", "Panicw", "Fatal", "Fatalf", "Fatalln", "Fatalw"];

/// The index of the line that begins the stack of a call of `os.Exit`. Only programs that wavetank has
/// built print one.
pub(super) fn start_of_exit(lines: &[&str]) -> Option<usize> {
    let exit = lines.iter().rposition(|line| line.starts_with("os.Exit("))?;
    lines[..exit].iter().rposition(|line| line.starts_with("goroutine "))
}

/// These lines without the frames of the standard library, and of a logger that ends the program. Other
/// languages' stacks are returned unchanged.
pub(super) fn without_helpers<'a>(lines: &[&'a str]) -> Vec<&'a str> {
    let frame_at = |index: usize| Frame::parse(lines.get(index.checked_sub(1)?)?, lines[index]);
    let end = end_of_first_goroutine(lines);
    let logger = (0..end).rfind(|index| frame_at(*index).is_some_and(|frame| frame.ends_program()));
    (logger.map_or(0, |index| index + 1)..lines.len())
        .filter(|index| !frame_at(*index).is_some_and(|frame| frame.is_standard()))
        .map(|index| lines[index])
        .collect()
}

/// Returns the name of the function in the first frame at this place. A closure is named after the function
/// that contains it, because its own number changes when another closure is added.
pub(super) fn function_at(lines: &[&str], place: &str) -> Option<String> {
    let pair = lines.windows(2).find(|pair| pair[1].trim() == place)?;
    let is_closure = |name: &str| {
        let stem = name.trim_end_matches(|last: char| last.is_ascii_digit());
        ["", "func", "gowrap", "deferwrap"].contains(&stem)
    };
    let frame = Frame::parse(pair[0], pair[1])?;
    // `[...]` follows the name of a generic function.
    let mut names = frame.function.split(['.', '[', ']']);
    names.rfind(|name| !is_closure(name)).map(str::to_owned)
}

/// Like [`function_at`], but only for the crashing goroutine, and not for wavetank's own functions, whose
/// names may change in any version.
pub(super) fn caller_at(lines: &[&str], place: &str) -> Option<String> {
    let pair = lines[..end_of_first_goroutine(lines)].windows(2).find(|pair| pair[1].trim() == place)?;
    let package = Frame::parse(pair[0], pair[1])?.package;
    function_at(pair, place).filter(|_| package.split('/').next() != Some("wavetank"))
}

/// Returns the functions of the goroutine that a signal has interrupted, each with its place. Those of the standard
/// library and of wavetank are left out.
pub(crate) fn running_functions(printed: &str) -> Vec<(String, String)> {
    let is_heading = |line: &str| line.starts_with("goroutine ") && line.contains("[running");
    let lines = Vec::from_iter(printed.lines().skip_while(|line| !is_heading(line)));
    let describe = |pair: &[&str]| {
        Frame::parse(pair[0], pair[1]).filter(|frame| !frame.is_standard())?;
        let place = pair[1].trim();
        Some((caller_at(pair, place)?, without_registers(place).to_owned()))
    };
    lines[..end_of_first_goroutine(&lines)].windows(2).filter_map(describe).collect()
}

pub(super) fn names_panic(line: &str) -> bool {
    line.starts_with("panic: ") || line.starts_with("fatal error: ")
}

/// Returns the stacks with which these lines begin.
pub(super) fn leading_stacks<'l, 't>(lines: &'l [&'t str]) -> &'l [&'t str] {
    let is_heading =
        |line: &str| line.starts_with("goroutine ") && line.ends_with("]:") || line == "runtime stack:";
    let is_place = |line: &str| line.starts_with('\t') && line.contains(':');
    let mut length = 0;
    loop {
        length += match lines[length..] {
            [heading, ..] if is_heading(heading) => 1,
            [omission, ..] if 0 < length && omission.ends_with(" elided...") => 1,
            [_, place, ..] if 0 < length && is_place(place) => 2,
            _ => return &lines[..length],
        };
    }
}

/// Skips the frames of a deferred function that has panicked again, or has exited.
pub(super) fn from_first_panic<'l, 't>(stack: &'l [&'t str]) -> &'l [&'t str] {
    let own = &stack[..end_of_first_goroutine(stack)];
    own.iter().rposition(|line| line.starts_with("panic(")).map_or(stack, |first| &own[first..])
}

/// Skips the frames of a logger that ends the program in a closure, as in `log.Fatal().Msg("why")`.
pub(super) fn after_logger_hook<'l, 't>(stack: &'l [&'t str]) -> &'l [&'t str] {
    let own = stack[..end_of_first_goroutine(stack)].windows(2).enumerate();
    let mut frames = own.filter_map(|(position, pair)| Some((position, Frame::parse(pair[0], pair[1])?)));
    // Inlining may move the closure itself into the package of the logger's caller.
    let logger = frames.find(|(_, frame)| frame.is_logger_hook()).and_then(|_| frames.next());
    let Some((_, logger)) = logger else { return stack };
    frames
        .find(|(_, frame)| frame.package != logger.package && !frame.is_standard())
        .map_or(stack, |(caller, _)| &stack[caller..])
}

/// Whether a function such as `log.Fatal` is on this stack.
pub(super) fn has_fatal_logger(stack: &[&str]) -> bool {
    stack.windows(2).any(|pair| {
        Frame::parse(pair[0], pair[1]).is_some_and(|frame| frame.ends_program() || frame.is_logger_hook())
    })
}

/// After a fatal error of the runtime, a place ends with addresses, which differ between processes.
pub(super) fn without_registers(place: &str) -> &str {
    place.split_once(" fp=").map_or(place, |(before, _)| before)
}

/// A fatal error of the runtime also prints the other goroutines.
fn end_of_first_goroutine(lines: &[&str]) -> usize {
    let mut headings = (0..lines.len()).filter(|index| lines[*index].starts_with("goroutine "));
    headings.nth(1).unwrap_or(lines.len())
}

struct Frame<'a> {
    /// The whole name, such as `log.(*Logger).Panicf`.
    function: &'a str,
    /// The import path, such as `encoding/json`.
    package: &'a str,
    /// The function or method, without its receiver.
    name: &'a str,
    folder: &'a str,
}

impl<'a> Frame<'a> {
    /// Parses lines such as `log.(*Logger).Panicf(0x1)` and `\t/go/src/log/log.go:319 +0x89`.
    fn parse(function: &'a str, place: &'a str) -> Option<Self> {
        let (file, _) = place.strip_prefix('\t')?.rsplit_once(".go:")?;
        let function = match function.strip_prefix("created by ") {
            Some(creator) => creator.split(' ').next()?,
            None => function.rsplit_once('(')?.0,
        };
        let last_element = function.rfind('/').unwrap_or(0);
        let package = &function[..last_element + function[last_element..].find('.')?];
        Some(Self { function, package, name: function.rsplit('.').next()?, folder: file.rsplit_once('/')?.0 })
    }

    fn is_standard(&self) -> bool {
        let top = self.package.split('/').next();
        // A user's module may have a name such as `database/raft`. `-trimpath` leaves only the import path.
        let root = self.folder.strip_suffix(self.package);
        let is_in_goroot = root.is_some_and(|root| root.is_empty() || root.ends_with("/src/"));
        is_in_goroot && STANDARD_LIBRARY.split(' ').any(|name| Some(name) == top)
    }

    fn is_logger_hook(&self) -> bool {
        self.function.contains(".Fatal.func") || self.function.contains(".Panic.func")
    }

    fn ends_program(&self) -> bool {
        ENDING_FUNCTIONS.contains(&self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closures_and_generic_functions_are_named_as_in_the_source() {
        for line in ["a.b/raft.(*Raft).run(0x1)", "raft.(*Raft).run.func2.1()", "raft.run[...]({0x1, 0x2})"] {
            let function = function_at(&["panic: x", line, "\t/my/raft.go:7 +0x1b"], "/my/raft.go:7 +0x1b");
            assert_eq!(function.as_deref(), Some("run"), "{line}");
        }
    }
}
