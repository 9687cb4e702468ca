//! Groups printed lines into messages, and gives each stack trace to the message that it belongs to.
//!
//! Python prints the error after its stack, Rust after its place, and other runtimes before the stack. A line that
//! is not recognised stays a message of its own.

use std::{mem, time::Duration};

use wavetank_process::{
    log_line::{LogLine, names_assertion, names_exception, template_of},
    logging::Level,
};

use super::{go_stack, rust_stack, site::Site};

/// A program has survived what it printed earlier than this before its end.
pub const LAST_MOMENT: Duration = Duration::from_millis(100);

const RUST_PANIC: &str = "panicked at ";
const THREAD_EXCEPTION: &str = "Exception in thread ";

/// Java, Node.js and .NET print the cause of an exception after it, with these words.
const BEFORE_CAUSE: [&str; 3] = ["Caused by: ", "[cause]: ", "---> "];

/// Python prints the cause first, and then one of these sentences.
const AFTER_CAUSE: [&str; 2] =
    ["During handling of the above exception", "The above exception was the direct cause"];

/// The beginnings of lines that a runtime adds to any report, or only with some settings.
const BOILERPLATE: [&str; 4] =
    ["note: run with `RUST_BACKTRACE", "note: Some details", "[signal SIG", "[Previous line"];

/// Node.js prints this last, and only after an uncaught exception.
const NODE_VERSION: &str = "Node.js v";

const TRACEBACK: &str = "Traceback (most recent call last)";
const GROUP: &str = "Exception Group ";

/// The most lines between the type of an exception and its stack.
const MAX_MESSAGE_LINES: usize = 30;

/// A line without colours.
#[derive(Clone, Copy, Debug)]
pub struct PrintedLine<'t> {
    pub text: &'t str,
    /// How long the program has run after printing it.
    pub age: Duration,
    /// Whether it is known that the program has not written it together with the previous line.
    pub begins_write: bool,
}

impl<'t> PrintedLine<'t> {
    /// Splits a text that was printed just before the end.
    pub fn all_in(text: &'t str) -> Vec<Self> {
        let lines = text.lines().filter(|line| !line.trim().is_empty());
        lines.map(|text| Self { text, age: Duration::ZERO, begins_write: false }).collect()
    }
}

/// Returns the part of a line with which Rust, Java, Python or Go's HTTP server reports a panic in one thread.
pub fn thread_panic(line: &str) -> Option<&str> {
    let start =
        [RUST_PANIC, THREAD_EXCEPTION, "http: panic serving"].iter().find_map(|words| line.find(words))?;
    Some(&line[start..])
}

/// Whether a runtime reports a panic or an uncaught exception in these lines, however much follows it.
pub fn has_uncaught(lines: &[PrintedLine<'_>]) -> bool {
    // A program may itself begin a line as Go's runtime does. Other runtimes omit the stack of some exceptions.
    let is_reported = |message: &Message| message.site.is_some() || !go_stack::names_panic(&message.line);
    Messages::read(lines).all.iter().any(|message| message.is_uncaught && is_reported(message))
}

/// How an exception is related to the previous one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Link {
    #[default]
    None,
    Cause,
    Consequence,
}

#[derive(Debug, Default)]
pub(super) struct Message {
    pub(super) line: String,
    pub(super) template: String,
    pub(super) age: Duration,
    pub(super) level: Option<Level>,
    pub(super) begins_write: bool,
    pub(super) site: Option<Site>,
    /// The template of the source code at that site, if the runtime quotes it.
    pub(super) source: Option<String>,
    pub(super) is_uncaught: bool,
    link: Link,
}

impl Message {
    pub(super) fn is_error(&self) -> bool {
        self.level == Some(Level::Error) || self.site.is_some()
    }

    pub(super) fn is_routine(&self) -> bool {
        Some(Level::Warn) < self.level && !self.is_error()
    }

    pub(super) fn is_recent(&self) -> bool {
        self.age < LAST_MOMENT
    }

    /// Returns its template, with its function if it has a stack.
    pub(super) fn summary(&self) -> String {
        match self.site.as_ref().and_then(Site::names) {
            Some(names) => format!("{} {names}", self.template),
            None => self.template.clone(),
        }
    }
}

/// Returns where the chain of the exception at `last` begins, and the position of its first cause.
pub(super) fn chain_of(all: &[Message], last: usize) -> (usize, usize) {
    let mut start = last;
    let mut root = start;
    for previous in (0..last).rev().filter(|position| all[*position].site.is_some()) {
        match all[start].link {
            Link::None => break,
            Link::Cause => (),
            Link::Consequence => root = previous,
        }
        start = previous;
    }
    (start, root)
}

/// Returns the [chain](chain_of) of the last exception, if that is recent.
pub(super) fn last_chain(all: &[Message]) -> Option<(usize, usize)> {
    let last = all.iter().rposition(|message| message.site.is_some())?;
    all[last].is_recent().then(|| chain_of(all, last))
}

/// Removes the margin that Python draws to the left of a group of exceptions.
fn remove_margins(lines: &mut [&str]) {
    let mut is_in_group = false;
    for line in lines {
        let text = line.trim_start();
        let inner = text.strip_prefix("| ").or(text.strip_prefix("+ ")).or((text == "|").then_some(""));
        let heading =
            inner.and_then(|inner| inner.strip_prefix(GROUP)).filter(|it| it.starts_with(TRACEBACK));
        is_in_group = heading.is_some() || is_in_group && text.starts_with(['|', '+']);
        if is_in_group {
            *line = heading.or(inner).unwrap_or(text);
        }
    }
}

/// Reads a line such as `+---- 2 ----`, which begins a member of a group or ends the last one.
fn link_of_member(line: &str) -> Option<Link> {
    let is_rule = line.starts_with("+-") && line.ends_with("----------------");
    is_rule.then(|| match line.trim_matches(['+', '-', ' ']) {
        "" => Link::None,
        "1" => Link::Cause,
        // The first failure of a task usually causes the others.
        _ => Link::Consequence,
    })
}

#[derive(Default)]
pub(super) struct Messages {
    pub(super) all: Vec<Message>,
    /// Where a Go program has called `os.Exit`.
    pub(super) exit: Option<Site>,
    /// Whether a logger has made that call, just after printing the last message.
    pub(super) is_fatal: bool,
}

impl Messages {
    pub(super) fn read(lines: &[PrintedLine<'_>]) -> Self {
        let mut texts = Vec::from_iter(lines.iter().map(|line| line.text));
        remove_margins(&mut texts);
        let mut reader = Reader::default();
        let exit = go_stack::start_of_exit(&texts);
        let (before_exit, exit) = texts.split_at(exit.unwrap_or(texts.len()));
        let mut position = 0;
        while position < before_exit.len() {
            reader.next.age = lines[position].age;
            reader.next.begins_write = lines[position].begins_write;
            position += reader.take(&before_exit[position..]);
        }
        let is_fatal = go_stack::has_fatal_logger(exit);
        if let Some(last) = reader.all.last_mut().filter(|_| is_fatal) {
            last.level = Some(Level::Error);
        }
        Self { all: reader.all, exit: Site::of_go(exit), is_fatal }
    }
}

#[derive(Default)]
struct Reader {
    all: Vec<Message>,
    /// What earlier lines have said about the next message.
    next: Message,
    /// The position of the Go panic whose stack is still to come. Its message goes on until then.
    go_panic: Option<usize>,
}

fn is_boilerplate(line: &str) -> bool {
    line.starts_with(NODE_VERSION) || BOILERPLATE.iter().any(|words| line.starts_with(words))
}

fn is_indented(line: &str) -> bool {
    line.starts_with([' ', '\t'])
}

/// Whether a line is a frame in the style of Java, Node.js and .NET, or stands for omitted frames.
fn is_frame(line: &str) -> bool {
    is_indented(line) && ["at ", "... "].iter().any(|start| line.trim_start().starts_with(start))
}

/// Returns the first line, and the following ones for as long as they `continue_it`.
fn block<'l, 't>(lines: &'l [&'t str], continue_it: fn(&str) -> bool) -> &'l [&'t str] {
    &lines[..=lines[1..].iter().take_while(|line| continue_it(line)).count()]
}

impl Reader {
    /// Reads the first line and those that belong to it. Returns their number.
    fn take(&mut self, lines: &[&str]) -> usize {
        let line = lines[0].trim();
        // A program has survived a line that only looks like a panic.
        self.go_panic = self.go_panic.filter(|panic| self.all[*panic].age == self.next.age);
        if let stack @ [_, ..] = go_stack::leading_stacks(lines) {
            match self.go_panic.take() {
                Some(panic) => self.all[panic].site = Site::of_go(stack),
                None => self.attach(Site::of_go(stack)),
            }
            return stack.len();
        }
        // A later panic of a goroutine is indented.
        if go_stack::names_panic(lines[0]) {
            let has_stack =
                (1..lines.len()).any(|start| !go_stack::leading_stacks(&lines[start..]).is_empty());
            self.go_panic = has_stack.then_some(self.all.len());
            self.next.is_uncaught = true;
            self.push(line);
            return 1;
        }
        // A wrapped error may have lines that look like the exceptions and stacks of any other runtime.
        if self.go_panic.is_some() {
            if !line.is_empty() && !is_boilerplate(line) {
                self.push(line);
            }
            return 1;
        }
        if is_frame(lines[0]) {
            let frames = block(lines, is_frame);
            self.attach(Site::of_frames(frames));
            return frames.len();
        }
        if lines[0].starts_with(TRACEBACK) || lines[0].starts_with("  File \"") {
            // Some loggers mark the frame that has caught the exception.
            let traceback = block(lines, |line| is_indented(line) || line.starts_with("> File "));
            self.expect_python_error(traceback);
            return traceback.len();
        }
        if line == "stack backtrace:" {
            let backtrace = block(lines, is_indented);
            self.attach_rust_caller(&backtrace[1..]);
            return backtrace.len();
        }
        if let [place, source, carets, ..] = lines
            && carets.contains('^')
            && carets.trim().chars().all(|letter| letter == '^')
            && place.ends_with(|last: char| last.is_ascii_digit())
        {
            // Node.js begins the report of an uncaught exception in this way.
            self.next.is_uncaught = true;
            self.next.source = Some(template_of(source));
            return [place, source, carets].len();
        }
        if self.take_decoration(line) {
            return 1;
        }
        self.take_line(line);
        1
    }

    /// Returns `true` if the line is no message, but only says something about those around it.
    fn take_decoration(&mut self, line: &str) -> bool {
        if let Some(link) = link_of_member(line) {
            self.next.link = link;
        } else if line.starts_with(NODE_VERSION) && !self.all.iter().any(|it| it.is_uncaught) {
            // Without the source code, nothing marks the beginning of the report.
            let error = self.all.iter().rposition(|it| it.site.is_some() && it.age == self.next.age);
            let distance = error.map_or(0, |position| self.all.len() - 1 - position);
            self.all.iter_mut().nth_back(distance).into_iter().for_each(|it| it.is_uncaught = true);
        } else {
            return line.is_empty();
        }
        true
    }

    fn take_line(&mut self, line: &str) {
        let rust_place = line.split_once(RUST_PANIC).and_then(|(_, place)| place.strip_suffix(':'));
        if let Some(place) = rust_place {
            // A panic spreads to other threads through `join` and poisoned locks.
            self.next.link = Link::Consequence;
            self.next.is_uncaught = true;
            self.next.site = Some(Site::at(place));
        } else if let Some(thread) = line.strip_prefix(THREAD_EXCEPTION) {
            self.next.is_uncaught = true;
            // Java's error follows the name of the thread.
            if let Some((_, error)) = thread.split_once("\" ") {
                self.push(error);
            }
        } else if let Some(error) = line.strip_prefix("Unhandled exception. ") {
            self.next.is_uncaught = true;
            self.push(error);
        } else if let Some(error) = BEFORE_CAUSE.iter().find_map(|words| line.strip_prefix(words)) {
            self.next.link = Link::Cause;
            self.push(error);
        } else if AFTER_CAUSE.iter().any(|words| line.starts_with(words)) {
            self.next.link = Link::Consequence;
        } else if !is_boilerplate(line) {
            self.push(line);
        }
    }

    fn push(&mut self, line: &str) {
        let read = LogLine::read(line);
        let level = read.level.or(names_assertion(line).then_some(Level::Error));
        let template = read.template();
        self.all.push(Message { line: line.to_owned(), template, level, ..mem::take(&mut self.next) });
    }

    /// Gives a stack to the line that names its error. The text of that error may have further lines.
    fn attach(&mut self, site: Option<Site>) {
        let candidates =
            || self.all.iter().rev().take_while(|it| it.site.is_none() && it.age == self.next.age);
        // A runtime has marked the first line of such an error, so later lines that look like one do not count.
        let is_marked =
            |it: &Message| it.is_uncaught && !go_stack::names_panic(&it.line) || it.link == Link::Cause;
        let looks_like_error = |it: &Message| it.is_uncaught || names_exception(&it.line);
        let distance = candidates().position(is_marked);
        let distance = distance.or_else(|| candidates().take(MAX_MESSAGE_LINES).position(looks_like_error));
        // Some loggers print a place after every message.
        let owner = self.all.iter_mut().nth_back(distance.unwrap_or(0));
        if let Some(owner) = owner.filter(|owner| distance.is_some() || !owner.is_routine()) {
            owner.site = owner.site.take().or(site);
        }
    }

    /// Names the function whose call has caused the last panic, if that is inside Rust's standard library.
    fn attach_rust_caller(&mut self, backtrace: &[&str]) {
        let site = self.all.iter_mut().rev().find_map(|message| message.site.as_mut());
        if let Some(site) = site.filter(|site| rust_stack::is_in_library(&site.place))
            && site.caller.is_none()
            && let Some(caller) = rust_stack::first_own_function(backtrace)
        {
            site.set_caller(caller);
        }
    }

    fn expect_python_error(&mut self, traceback: &[&str]) {
        let frames = Vec::from_iter(traceback.iter().rev().copied().filter(|it| it.starts_with("  File \"")));
        // The traceback of a handled exception ends at its handler. If that is at the top level, the two differ
        // only in that a logger prints its error and the traceback in one write.
        let is_top_level =
            |frame: &&str| frame.ends_with(" in <module>") || frame.ends_with(" in _run_module_as_main");
        let previous = self.all.iter().rfind(|it| it.site.is_none());
        let is_logged =
            !self.next.begins_write && previous.is_some_and(|it| it.age == self.next.age && it.is_error());
        self.next.is_uncaught |= frames.last().is_some_and(is_top_level) && !is_logged;
        self.next.site = Site::of_frames(&frames);
        let is_site = |line: &str| self.next.site.as_ref().is_some_and(|site| site.place == line.trim());
        let quoted = traceback.windows(2).rfind(|pair| is_site(pair[0]) && !frames.contains(&pair[1]));
        self.next.source = quoted.map(|pair| template_of(pair[1]));
    }
}
