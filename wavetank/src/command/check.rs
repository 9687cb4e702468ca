//! `wavetank check`: decides whether recorded histories are linearizable.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::{
        atomic::{AtomicBool, Ordering},
        mpsc::{self, Receiver, RecvTimeoutError},
    },
    thread,
    time::Duration,
};

use clap::{Args, ValueEnum};
use linearizability::{
    Budget, Verdict,
    formats::{ReadError, ReadProblem, Subject, jepsen, json_lines},
    printable::printable,
};
use wavetank_process::log_line::shortened;
use wavetank_sim::limits::stopwatch::Stopwatch;

use super::{
    duration::parse_duration,
    exit::{Exit, exit_codes},
    files::{self, OutputKind},
    format::Format,
    input::parse_count,
    mistake::Mistake,
    output::Output,
    progress::Progress,
    render::Object,
};
use crate::manual;
use checked::CheckedHistory;
use doubt::Doubt;
use otherwise::Otherwise;
use taken::Taken;

mod text;
mod taken;
mod repeats;
mod recorded;
mod doubt;
mod otherwise;
mod checked;

/// Check whether recorded histories are linearizable
///
/// A history is linearizable if a single copy of the store could have returned the same responses,
/// with each operation taking effect at some point between its request and its response. If the
/// history is not linearizable, this command shows the first response that no ordering of the
/// operations can explain. A history without a violation is inconclusive if no response depends on
/// another operation, if its end is cut off, or if its timestamps show a violation.
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank check history.jsonl                   Check a history with one JSON object per event\n",
    "  wavetank check store/latest                    Check a Jepsen history, log or history.txt file\n",
    "  wavetank check history.jsonl --html page.html  Write an HTML report that highlights any violation\n",
    "  wavetank check --initial 0 runs/*.log --json   Assume keys start at 0; print a JSON line per file\n",
    "  wavetank check results/TestRobustness          Check an etcd robustness test report (all clients)\n",
    "  zcat history.jsonl.gz | wavetank check -       Read the history from stdin\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    /// History files to check, or `-` for stdin
    #[arg(value_name = "HISTORY", required = true)]
    paths: Vec<PathBuf>,
    /// Input format [default: detected from the file contents]
    #[arg(long, value_enum)]
    format: Option<Format>,
    /// Data type that the clients operated on [default: detected from the operations]
    #[arg(long, value_enum)]
    model: Option<Model>,
    /// Initial value of every key [default: no value, or the empty string for Jepsen histories that
    /// use :get]
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    initial: Option<String>,
    /// In Jepsen histories, treat a `:cas` that ends in `:fail` with no `:error` as a failed
    /// comparison. By default, it only means that the operation had no effect
    #[arg(long)]
    strict_cas: bool,
    /// In Jepsen histories, treat `:ok :read nil` as an unknown value, as Knossos does. By default,
    /// it means "no value" or the empty set
    #[arg(long)]
    nil_unknown: bool,
    /// In Jepsen histories, treat "4" and 4 as the same value. By default, strings and numbers are
    /// distinct
    #[arg(long)]
    ignore_quotes: bool,
    /// Sort events by timestamp. By default, events are read in file order, except that a Jepsen
    /// history is sorted if its timestamps are out of order by more than 110 ms
    #[arg(long)]
    by_time: bool,
    /// Maximum number of states to search per file before reporting the result as unknown
    #[arg(long, value_name = "STATES", value_parser = parse_count, allow_negative_numbers = true)]
    budget: Option<u64>,
    /// Time limit per file (e.g. 10s, 5m, 1h), after which the result is reported as unknown
    #[arg(long, value_name = "TIME", value_parser = parse_duration, allow_negative_numbers = true)]
    until: Option<Duration>,
    /// Show which parts of the input were skipped, and why
    #[arg(long)]
    verbose: bool,
    /// Print one line of JSON per file
    #[arg(long)]
    json: bool,
    /// Write an HTML report of the history (only one history may be given)
    #[arg(long, value_name = "FILE", value_parser = files::written_file(OutputKind::Page))]
    html: Option<PathBuf>,
}

/// Checks histories. After a mistake in one file, the others are still checked.
///
/// # Errors
/// When `--html` is given with several histories.
pub(super) fn check(arguments: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    if arguments.html.is_some() && 1 < arguments.paths.len() {
        return Err(Mistake::new("--html supports only one history at a time: pass a single file"));
    }
    let mut exits = Vec::new();
    for path in &arguments.paths {
        exits.push(match check_file(arguments, path, output) {
            Ok(exit) => exit,
            Err(mistake) => {
                if arguments.json {
                    let line = Object::default()
                        .with("file", path.display().to_string())
                        .with("verdict", "mistake")
                        .with("first_violating_event", ())
                        .with("mistake", mistake.to_string());
                    output.json(&line);
                }
                output.mistake(&mistake)
            }
        });
        output.flush();
    }
    Ok(exits.into_iter().max().unwrap_or(Exit::Inconclusive))
}

/// What the operations of a history are about.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Model {
    /// Registers, maps and strings
    #[value(alias = "register", alias = "kv")]
    Map,
    /// Locks that are held until explicitly released
    #[value(alias = "mutex")]
    Lock,
    /// Locks with expiring leases and one token per lease
    Lease,
    /// A set
    Set,
    /// FIFO queues
    Queue,
}

impl From<Model> for Subject {
    fn from(model: Model) -> Self {
        match model {
            Model::Map => Self::Map,
            Model::Lock => Self::Locks,
            Model::Lease => Self::Leases,
            Model::Set => Self::Set,
            Model::Queue => Self::Queues,
        }
    }
}

/// A history to check, with the options for it.
struct Task<'a> {
    arguments: &'a Arguments,
    path: &'a Path,
    format: Format,
    /// The text of the file; of a report of etcd, those of all its files.
    texts: Vec<String>,
    /// Becomes true when the time limit is reached.
    is_late: AtomicBool,
}

/// The files of a client in a report of etcd's robustness tests.
const FILES_OF_CLIENT: [&str; 2] = ["operations.json", "watch.json"];

/// The files with the history at a path: this file, that of a folder of Jepsen, or all files of a
/// report of etcd's robustness tests. Each client of such a report has a folder.
fn files_of(path: &Path) -> Result<Vec<PathBuf>, Mistake> {
    let whole = fs::canonicalize(path).unwrap_or_default();
    let is_part = FILES_OF_CLIENT.iter().any(|name| whole.ends_with(name));
    let client = if is_part { whole.parent() } else { Some(&*whole).filter(|whole| whole.is_dir()) };
    // An answer to one client can be judged only together with the requests of the others.
    let is_client =
        |folder: &&Path| folder.file_name().is_some_and(|name| name.to_string_lossy().starts_with("client-"));
    let folder = client.filter(is_client).and_then(Path::parent).unwrap_or(path);
    if !folder.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let within = fs::read_dir(folder).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let within: Vec<_> = within.map_err(|source| Mistake::unreadable(folder, &source))?;
    // A file that is there but cannot be read is an error later.
    let is_there = |file: &PathBuf| file.symlink_metadata().is_ok();
    let mut files = Vec::new();
    for part in within.iter().map(PathBuf::as_path).chain([folder]) {
        if is_client(&part) {
            fs::read_dir(part).map_err(|source| Mistake::unreadable(part, &source))?;
        }
        files.extend(FILES_OF_CLIENT.map(|name| part.join(name)).into_iter().filter(is_there));
    }
    files.sort();
    if files.is_empty() {
        let of_jepsen = ["history.edn", "history.txt", "jepsen.log"].map(|name| path.join(name));
        files.extend(of_jepsen.into_iter().find(is_there));
    }
    if files.is_empty() {
        return Err(Mistake::with_advice(
            format!("no history found in {}", path.display()),
            "the folder must contain `history.edn`, `history.txt` or `jepsen.log`, or an etcd robustness \
             test report with one `client-N` folder per client",
        ));
    }
    Ok(files)
}

/// Checks a file, and prints the verdict.
fn check_file(arguments: &Arguments, path: &Path, output: &mut Output) -> Result<Exit, Mistake> {
    let files = files_of(path)?;
    files::assert_kept(&files, &[&arguments.html])?;
    let texts = files.iter().map(|file| text::read(file));
    let texts = texts.collect::<Result<Vec<_>, _>>()?;
    let text = &texts[0];
    if text.trim().is_empty() {
        return Err(Mistake::new(format!("{} is empty", files[0].display())));
    }
    let format = arguments.format.or_else(|| Format::recognise(&files[0], text)).ok_or_else(|| {
        let problem = format!("cannot detect the format of {}{}", path.display(), beginning(text));
        Mistake::with_advice(problem, "if it is a history, specify --format jepsen or json-lines")
    })?;
    let seen = match format {
        Format::Jepsen => jepsen::subject(text),
        Format::JsonLines => json_lines::subject(text),
        Format::Etcd => Subject::Map,
    };
    let subject = arguments.model.map_or(seen, Subject::from);
    let task = Task { arguments, path, format, texts, is_late: AtomicBool::new(false) };
    task.judge(subject, output)
}

/// The end of a message about a whole file. It shows if the file is of another kind, or in another encoding.
fn beginning(text: &str) -> String {
    const SHOWN_CHARACTERS: usize = 60;
    let first_line = text.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
    format!("; the file begins with {:?}", shortened(first_line, SHOWN_CHARACTERS))
}

/// The most nodes to search for each other reading of a file. The limit is low because the result is
/// only a hint.
const MAX_NODES: u64 = 100_000;

/// How long a search takes before its progress is shown.
const PATIENCE: Duration = Duration::from_secs(5);

/// The time between two looks at the clock.
const INTERVAL: Duration = Duration::from_millis(50);

impl Task<'_> {
    /// Reads the history, decides whether it is linearizable, and prints the verdict.
    fn judge(&self, subject: Subject, output: &mut Output) -> Result<Exit, Mistake> {
        let read = |taken: &Taken| recorded::read(self.format, subject, &self.texts, taken);
        let taken = Taken::of(self.arguments);
        let recorded = &*read(&taken).map_err(|error| self.mistake(&error, subject))?;
        let nodes = self.arguments.budget.unwrap_or(Budget::default().nodes);
        let budget = |nodes| Budget { nodes, ..Budget::default() };
        let (report, doubt, otherwise) = self.within_time(|| {
            let report = recorded.judge(budget(nodes), &self.is_late);
            let judge =
                |taken: &Taken, nodes| Some(read(taken).ok()?.judge(budget(nodes), &self.is_late).verdict);
            let doubt = match report.verdict {
                Verdict::Linearizable { .. } => {
                    Doubt::find(recorded, || judge(&Taken { by_known_times: true, ..taken.clone() }, nodes))
                }
                Verdict::Violation(_) | Verdict::Unknown { .. } => None,
            };
            let otherwise = Otherwise::find(&taken, recorded, &report.verdict, doubt, |taken| {
                judge(taken, nodes.min(MAX_NODES))
            });
            (report, doubt, otherwise)
        });
        Ok(CheckedHistory { task: self, recorded, report, doubt, otherwise }.print_and_draw(output))
    }

    /// Does some work, and watches the time meanwhile.
    fn within_time<T>(&self, work: impl FnOnce() -> T) -> T {
        let (working, has_ended) = mpsc::channel::<()>();
        thread::scope(move |scope| {
            scope.spawn(move || self.watch(&has_ended));
            let result = work();
            drop(working);
            result
        })
    }

    /// Watches the time until some work has ended.
    fn watch(&self, has_ended: &Receiver<()>) {
        let (stopwatch, mut progress) = (Stopwatch::start(), None);
        let until = self.arguments.until;
        let advice = if until.is_none() { "; set a time limit with --until 10m" } else { "" };
        while has_ended.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
            let elapsed = stopwatch.elapsed();
            self.is_late.store(until.is_some_and(|until| until <= elapsed), Ordering::Relaxed);
            if PATIENCE <= elapsed {
                let path = self.path.display().to_string();
                let found = format!("{} is still being checked{advice}", printable(&path));
                let progress = progress.get_or_insert_with(|| Progress::without_end("seconds"));
                progress.update(elapsed.as_secs(), &found, elapsed);
            }
        }
    }

    fn mistake(&self, error: &ReadError, subject: Subject) -> Mistake {
        let problem = format!("{}: {error}", self.path.display());
        if error.text.is_empty() {
            // This is about the whole file.
            return Mistake::new(problem + &beginning(&self.texts[0]));
        }
        // No other format has Jepsen's events, and lines before the error had the right format.
        let is_certain =
            self.arguments.format.is_some() || Format::of_text(&self.texts[0]) == Some(Format::Jepsen);
        let page = manual::page("histories.md");
        let advice = if self.format == Format::JsonLines && matches!(error.problem, ReadProblem::Record(_)) {
            // Timestamps cannot repair this: they may be equal, and a client's clock may be set back.
            "each `op` needs one `invoke`, and then at most one end, before its client's next `invoke`. This also \
             holds with --by-time, which only changes the order between clients"
                .to_owned()
        } else if !is_certain && error.line == 1 {
            format!("if the file is in a different format, use --format; see {page} for the line syntax")
        } else if self.format == Format::Etcd {
            format!("see {page} for the supported requests and their responses")
        } else {
            let object = described(subject);
            format!(
                "the whole file is read as a history of {object}; see {page} for the supported requests and \
                 their responses"
            )
        };
        Mistake::with_advice(problem, advice)
    }
}

fn described(subject: Subject) -> &'static str {
    match subject {
        Subject::Map => "keys and values",
        Subject::Locks => "locks",
        Subject::Leases => "locks with leases",
        Subject::Set => "a set",
        Subject::Queues => "queues",
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        arguments: Arguments,
    }

    #[test]
    fn the_time_for_searching_ends_with_the_check() {
        let is_late = |until: &str, work: fn(&AtomicBool)| {
            let arguments = &Line::parse_from(["check", "history.txt", "--until", until]).arguments;
            let (path, texts, is_late) = (Path::new("history.txt"), Vec::new(), AtomicBool::new(false));
            let task = Task { arguments, path, format: Format::Jepsen, texts, is_late };
            task.within_time(|| work(&task.is_late));
            task.is_late.into_inner()
        };
        // This does not take an hour.
        assert!(!is_late("1h", |_| ()));
        assert!(is_late("1s", |is_late| while !is_late.load(Ordering::Relaxed) {
            thread::yield_now();
        }));
    }
}
