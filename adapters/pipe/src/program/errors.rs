//! Captures a program's standard error, and extracts the cause of a crash from it.
//!
//! Python prints the error at the end of a stack trace, whereas Node.js, Go and Java print it at
//! the beginning. This module therefore keeps both the beginning and the end of the output written
//! since the last input.

use super::go_stack;
use crate::text::shortened;

/// How many bytes are kept of the beginning, and of the end. The error is looked for in all of them.
const KEPT: usize = 1 << 16;

/// How many bytes are shown of the beginning, and of the end.
const SHOWN: usize = 1_500;

/// How many characters are shown of the line that names an error. A log line in JSON is long.
const SHOWN_ERROR: usize = 2_000;

/// How many callers of the innermost frame are shown.
const SHOWN_CALLERS: usize = 3;

/// The beginning and the end of a program's standard error.
#[derive(Debug, Default)]
pub(super) struct StandardError {
    beginning: Vec<u8>,
    /// How many bytes were dropped between the beginning and the end.
    left_out: usize,
    end: Vec<u8>,
}

/// What tells one crash from another.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct LastWords {
    /// The line that names the error.
    pub(super) error: String,
    /// The innermost frame of the stack.
    pub(super) place: Option<String>,
    /// The function of that frame, if the stack names it on a line of its own.
    pub(super) function: Option<String>,
    /// The name of the function that called the crashing function.
    pub(super) caller: Option<String>,
    /// The next frames of the program's own code. The bug is often in a caller.
    pub(super) callers: Vec<String>,
}

impl StandardError {
    pub(super) fn add(&mut self, bytes: &[u8]) {
        let room = KEPT - self.beginning.len();
        let (first, rest) = bytes.split_at(room.min(bytes.len()));
        self.beginning.extend(first);
        self.end.extend(rest);
        self.left_out += keep_end(&mut self.end, KEPT);
    }

    /// A new question is asked. Earlier lines may be those of other runs.
    pub(super) fn begin_anew(&mut self) {
        self.beginning.clear();
        self.end.clear();
        self.left_out = 0;
    }

    /// The text that is shown.
    pub(super) fn text(&self) -> String {
        let mut kept = [&self.beginning[..], &self.end].concat();
        if 2 * SHOWN < kept.len() {
            let middle = SHOWN..kept.len() - SHOWN;
            let gap = format!("\n({} bytes omitted)\n", self.left_out + middle.len());
            kept.splice(middle, gap.into_bytes());
        }
        String::from_utf8_lossy(&kept).trim().to_owned()
    }

    /// The frames of a Go program's running goroutine, which its runtime prints first.
    pub(super) fn running_frames(&self) -> Vec<String> {
        go_stack::running_frames(&String::from_utf8_lossy(&self.beginning))
    }

    /// Why the program has ended, as far as its last words show it.
    pub(super) fn crash(&self) -> Option<LastWords> {
        let kept = [&self.beginning[..], &self.end].concat();
        let text = String::from_utf8_lossy(&kept);
        let lines = text.lines().filter(|line| !line.trim().is_empty()).collect::<Vec<_>>();
        let named = lines.iter().rposition(|line| names_an_error(line));
        // The message of Go's `log.Fatal` comes before the stack of its exit.
        let before_exit = go_stack::start_of_exit(&lines).map(|start| start.saturating_sub(1));
        let (before, after) = lines.split_at(before_exit.or(named).or(lines.len().checked_sub(1))?);
        // Rust names the place first, and the error in the next line.
        if let ([_, error, ..], Some((_, place))) = (after, after[0].split_once(" panicked at ")) {
            let place = Some(place.trim_end_matches(':').to_owned());
            return Some(LastWords {
                error: shortened(error.trim(), SHOWN_ERROR),
                place,
                function: None,
                caller: None,
                callers: Vec::new(),
            });
        }
        let of_python = before.iter().rev().filter(|line| line.starts_with("  File \""));
        let mut frames = of_python.copied().collect::<Vec<_>>();
        for lines in [&go_stack::without_helpers(after), after] {
            if frames.is_empty() {
                frames.extend(lines.iter().filter(|line| is_frame(line)));
            }
        }
        let mut frames = frames.into_iter().map(|line| line.trim().trim_start_matches("at ").to_owned());
        let place = frames.next();
        let function = place.as_deref().and_then(|place| go_stack::function_at(after, place));
        let caller = frames.clone().next().and_then(|frame| match function {
            Some(_) => go_stack::caller_at(after, &frame),
            None => function_in(&frame).map(str::to_owned),
        });
        let own_folder = place.as_deref().and_then(folder);
        let callers = frames.filter(|frame| folder(frame) == own_folder).take(SHOWN_CALLERS).collect();
        // An exit without any message begins with the number of its goroutine, which varies.
        let error = if after[0].starts_with("goroutine ") { "os.Exit" } else { after[0].trim() };
        Some(LastWords { error: shortened(error, SHOWN_ERROR), place, function, caller, callers })
    }
}

/// The function in a frame of Python, Node.js or Java, if the frame names one.
fn function_in(frame: &str) -> Option<&str> {
    if frame.starts_with("File \"") {
        return Some(frame.rsplit_once(", in ")?.1);
    }
    let name = frame.split_once('(')?.0.trim().rsplit(['.', ' ']).next()?;
    // Java numbers its closures, as in `lambda$step$0`.
    name.trim_start_matches("lambda$").split('$').find(|part| !part.is_empty())
}

/// The folder of the file in a frame, if the frame names one.
fn folder(frame: &str) -> Option<&str> {
    frame.split([' ', '(', '"']).find_map(|word| Some(word.rsplit_once('/')?.0))
}

/// Drops all but the last bytes, and returns how many were dropped.
fn keep_end(bytes: &mut Vec<u8>, kept: usize) -> usize {
    let surplus = bytes.len().saturating_sub(kept);
    bytes.drain(..surplus);
    surplus
}

/// Whether this is the line in which one of the usual runtimes names an error.
fn names_an_error(line: &str) -> bool {
    let name = line.split([':', ' ']).next().unwrap_or_default();
    let is_exception = name.ends_with("Error") || name.ends_with("Exception");
    let is_panic = line.starts_with("panic: ") || line.starts_with("fatal error: ");
    is_exception || is_panic || line.contains(" panicked at ") || line.contains(": Assertion ")
}

/// Whether this is a frame of a stack: an indented line with a place such as `raft.go:12`.
fn is_frame(line: &str) -> bool {
    let has_number = line.split(':').skip(1).any(|part| part.starts_with(|it: char| it.is_ascii_digit()));
    // Go's stacks begin within its runtime. `-trimpath` removes the folders before that.
    let is_of_runtime = line.contains("/runtime/") || line.starts_with("\truntime/");
    line.starts_with([' ', '\t']) && has_number && !is_of_runtime
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_ends_of_a_long_error_output_are_kept() {
        let mut errors = StandardError::default();
        errors.add("a log\n".repeat(5_000).as_bytes());
        errors.begin_anew();
        let last_words = format!("first\n{}last\n", "a frame\n".repeat(50_000));
        last_words.as_bytes().chunks(700).for_each(|bytes| errors.add(bytes));
        let text = errors.text();
        assert!(text.starts_with("first\n") && text.ends_with("\nlast"), "{text}");
        assert!(text.contains("(397011 bytes omitted)") && text.len() < 3 * SHOWN, "{text}");
        errors.begin_anew();
        errors.add(b"brief\n");
        assert_eq!(errors.text(), "brief");
    }

    #[test]
    fn the_error_and_its_place_are_found_in_the_reports_of_usual_runtimes() {
        let python = "Traceback (most recent call last):\n  File \"r.py\", line 9, in <module>\n    f()\n  \
                      File \"r.py\", line 4, in f\n    raise KeyError(3)\nKeyError: 3\n";
        let node = "r.js:4\n  throw new TypeError('x');\n  ^\n\nTypeError: x\n    at f (r.js:4:9)\n    \
                    at g (r.js:8:1)\n\nNode.js v18.19.0\n";
        let go = "panic: no entry\n\ngoroutine 1 [running]:\nmain.f()\n\t./r.go:4 +0x27\nmain.main()\n\t./r.go:8\n\
                  lib.Run()\n\t/lib/run.go:2\n";
        let rust = "thread 'main' panicked at r.rs:4:5:\nno entry\nnote: run with `RUST_BACKTRACE=1`\n";
        for (report, error, frames) in [
            (
                python,
                "KeyError: 3",
                &["File \"r.py\", line 4, in f", "File \"r.py\", line 9, in <module>"][..],
            ),
            (node, "TypeError: x", &["f (r.js:4:9)", "g (r.js:8:1)"]),
            (go, "panic: no entry", &["./r.go:4 +0x27", "./r.go:8"]),
            (rust, "no entry", &["r.rs:4:5"]),
            ("a log\nI have had enough\n", "I have had enough", &[]),
        ] {
            let mut errors = StandardError::default();
            errors.add(report.as_bytes());
            let words = errors.crash().unwrap();
            assert_eq!(words.error, error);
            assert_eq!(words.place.into_iter().chain(words.callers).collect::<Vec<_>>(), frames);
        }
        assert_eq!(StandardError::default().crash(), None);
    }

    #[test]
    fn the_caller_of_a_shared_helper_is_named_without_numbers() {
        let go = |rest| format!("panic: x\n\ngoroutine 8 [running]:\nmain.must(...)\n\t/my/a.go:4\n{rest}");
        let python = "  File \"r.py\", line 9, in save\n  File \"r.py\", line 4, in must\nKeyError: 3";
        for (report, caller) in [
            (&*go("a.b/wal.(*Log).save.func2()\n\t/wal/b.go:9 +0x1"), Some("save")),
            (&go("wavetank/service.(*driver).serve()\n\t/w/service/b.go:9"), None),
            (&go("\ngoroutine 9 [select]:\nmain.other()\n\t/my/b.go:9"), None),
            (python, Some("save")),
            ("TypeError: x\n    at must (r.js:4:9)\n    at Log.save (r.js:8:1)", Some("save")),
            ("IOException\n\tat a.B.must(B.java:4)\n\tat a.B.lambda$save$0(B.java:9)", Some("save")),
        ] {
            let mut errors = StandardError::default();
            errors.add(report.as_bytes());
            assert_eq!(errors.crash().unwrap().caller.as_deref(), caller, "{report}");
        }
    }

    #[test]
    fn a_crash_in_go_is_placed_at_the_caller_of_loggers_and_of_the_standard_library() {
        const PANIC: &str = "panic: no entry\n\ngoroutine 8 [running]:\n";
        const EXIT: &str = "\ngoroutine 8 [running]:\nos.Exit(0x1)\n\t/go/src/os/proc.go:62 +0x1d\n";
        const PANICF: &str = "log.(*Logger).Panicf(0x1, {0x2?})\n\t/go/src/log/log.go:319 +0x89\n";
        const FATAL: &str = "log.Fatal({0x2?})\n\t/go/src/log/log.go:424 +0x5f\n";
        const TRIMMED: &str = "slices.Max[...](...)\n\tslices/sort.go:97\n";
        const AGAIN: &str = "panic({0x1?})\n\truntime/panic.go:783 +0x132\n";
        const HEAP: &str = "container/heap.Pop({0x1})\n\t/go/src/container/heap/heap.go:61\n";
        const LOGGER: &str = "a.b/zap.write()\n\t/zap/w.go:3\na.b/zap.(*Sugar).Panicf(...)\n\t/zap/s.go:7\n";
        const OWN: &str = "database/raft.(*Raft).step(0x1)\n\t/my/raft/raft.go:7 +0x17b\n\
                           created by database/raft.Make in goroutine 7\n\t/my/raft/raft.go:5\n";
        let own = ["/my/raft/raft.go:7 +0x17b", "/my/raft/raft.go:5"];
        for (parts, error, frames) in [
            (&[PANIC, PANICF, OWN][..], "panic: no entry", &own[..]),
            (&[PANIC, AGAIN, TRIMMED, HEAP, OWN], "panic: no entry", &own),
            (&[PANIC, PANICF, LOGGER, OWN], "panic: no entry", &own),
            (&["KeyError: earlier\nno entry\n", EXIT, FATAL, OWN], "no entry", &own),
            (&[EXIT, OWN], "os.Exit", &own),
            (&[PANIC, HEAP], "panic: no entry", &["/go/src/container/heap/heap.go:61"]),
        ] {
            let mut errors = StandardError::default();
            errors.add(parts.concat().as_bytes());
            let words = errors.crash().unwrap();
            assert_eq!(words.error, error);
            assert_eq!(words.function.unwrap(), if frames == own { "step" } else { "Pop" });
            assert_eq!(words.place.into_iter().chain(words.callers).collect::<Vec<_>>(), frames, "{parts:?}");
        }
    }
}
