//! The place of a crash: the innermost frame of the program's own code, and its callers.

use super::go_stack::{self, without_registers};

/// How many callers of the innermost frame are shown.
const SHOWN_CALLERS: usize = 3;

/// Parts of the frames in the standard libraries of Node.js, Java, .NET and Python. Unrelated bugs share these.
const LIBRARY_FRAMES: [&str; 6] =
    ["(node:", "at node:", "(<anonymous>)", "at java.", "at System.", "/lib/python3"];

/// The beginnings of the functions with which logging libraries abort.
const LOGGERS: [&str; 4] = ["google::Log", "absl::", "logging::", "spdlog::"];

#[derive(Clone, Debug, Default)]
pub(super) struct Site {
    pub(super) place: String,
    /// The function of that frame, if `place` does not name it.
    pub(super) function: Option<String>,
    /// The name of the function that called the crashing function.
    pub(super) caller: Option<String>,
    /// The next frames of the program's own code. The bug is often in a caller.
    callers: Vec<String>,
}

fn is_address(function: &str) -> bool {
    function.starts_with("0x")
}

impl Site {
    pub(super) fn at(place: &str) -> Self {
        Self { place: place.to_owned(), ..Self::default() }
    }

    pub(super) fn set_caller(&mut self, function: String) {
        self.callers = vec![function.clone()];
        self.caller = Some(function);
    }

    /// Takes the first of these frames. In Go, its function is on another line of the `stack`.
    pub(super) fn innermost(frames: &[&str], stack: &[&str]) -> Option<Self> {
        let mut frames = frames.iter().map(|line| line.trim().trim_start_matches("at ").to_owned());
        let place = frames.next()?;
        let function = go_stack::function_at(stack, &place);
        let caller = frames.clone().next().and_then(|frame| match function {
            Some(_) => go_stack::caller_at(stack, &frame),
            None => function_in(&frame).map(str::to_owned),
        });
        let callers = frames.filter(|frame| folder(frame) == folder(&place)).take(SHOWN_CALLERS).collect();
        Some(Self { place, function, caller, callers })
    }

    /// Reads frames of one line each, innermost first.
    pub(super) fn of_frames(frames: &[&str]) -> Option<Self> {
        let frames = Vec::from_iter(frames.iter().copied().filter(|it| !it.trim_start().starts_with("...")));
        let is_own = |frame: &&str| {
            frame.contains("-packages/") || !LIBRARY_FRAMES.iter().any(|part| frame.contains(part))
        };
        let own = Vec::from_iter(frames.iter().copied().filter(is_own));
        Self::innermost(&own, &[]).or_else(|| Self::innermost(&frames, &[]))
    }

    pub(super) fn of_go(stack: &[&str]) -> Option<Self> {
        Self::outside_helpers(go_stack::after_logger_hook(go_stack::from_first_panic(stack)))
    }

    pub(super) fn outside_helpers(stack: &[&str]) -> Option<Self> {
        [&go_stack::without_helpers(stack), stack].into_iter().find_map(|lines| {
            Self::innermost(&Vec::from_iter(lines.iter().copied().filter(|line| has_place(line))), stack)
        })
    }

    /// Reads the functions of a stack that wavetank has unwound.
    pub(super) fn of_functions(functions: &[String], has_assertion: bool) -> Option<Self> {
        let is_logger = |name: &String| LOGGERS.iter().any(|start| name.starts_with(start));
        // A library has no symbols for its private functions.
        let unclear = functions.iter().take_while(|name| is_logger(name) || is_address(name)).count();
        let mut own = functions
            .iter()
            .skip(functions[..unclear].iter().rposition(is_logger).map_or(0, |last| last + 1));
        let place = own.next()?;
        let caller = own.next();
        // Without symbols, only addresses tell crashes apart. But an assertion is the same in the next build.
        let addresses = (is_address(place) && !has_assertion)
            .then(|| caller.map_or(place.clone(), |caller| format!("{place} from {caller}")));
        let caller = caller.filter(|name| !is_address(name)).cloned();
        Some(Self { function: addresses, caller, ..Self::at(place) })
    }

    /// Names the function of an unwound stack and its caller, unless the executable has no symbols.
    pub(super) fn native_names(&self) -> Option<String> {
        let caller = self.caller.as_ref().map(|caller| format!(" from {caller}")).unwrap_or_default();
        (!is_address(&self.place)).then(|| format!("in {}{caller}", self.place))
    }

    /// Names the function and its caller, unless the executable has no symbols.
    pub(super) fn names(&self) -> Option<String> {
        let file = || self.place.rsplit('/').next()?.split('.').next();
        let function = self.function.as_deref().or(function_in(&self.place)).or_else(file)?;
        let caller = self.caller.as_ref().map(|caller| format!(" from {caller}")).unwrap_or_default();
        (!is_address(function)).then(|| format!("in {function}{caller}"))
    }

    /// Returns the lines for a report.
    pub(super) fn describe(&self) -> String {
        let mut lines = format!("\n  crashed at: {}", without_registers(&self.place));
        lines.extend(self.callers.iter().map(|it| format!("\n  called from: {}", without_registers(it))));
        lines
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

/// Whether this is a frame of a stack: an indented line with a place such as `raft.go:12`.
fn has_place(line: &str) -> bool {
    let has_number = line.split(':').skip(1).any(|part| part.starts_with(|it: char| it.is_ascii_digit()));
    // Go's stacks begin within its runtime. `-trimpath` removes the folders before that.
    let is_of_runtime = line.contains("/runtime/") || line.starts_with("\truntime/");
    line.starts_with([' ', '\t']) && has_number && !is_of_runtime
}
