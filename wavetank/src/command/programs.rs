//! Validates the command lines of external implementations. Decides which commands an input file
//! may launch, and suggests corrections for commands that do not work.
//!
//! Scenarios, saved runs and exploration results record the implementation they came from, and
//! people attach these files to bug reports. A file may therefore only launch an executable or
//! script inside the current folder, either directly or through its interpreter, and never through
//! a shell. If a file names a folder, that folder is not built.

use std::{
    fs,
    io::Read as _,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use wavetank_pipe::plain_words;
use wavetank_sim::cluster::implementation::UPGRADED_TO;

use super::shell::quoted;

/// An interpreter: the words before a script, and the endings of its scripts.
struct Interpreter {
    words: &'static [&'static str],
    endings: &'static [&'static str],
}

/// For each ending, the usual interpreter comes first.
const INTERPRETERS: &[Interpreter] = &[
    Interpreter { words: &["python3"], endings: &["py"] },
    Interpreter { words: &["pypy3"], endings: &["py"] },
    Interpreter { words: &["node"], endings: &["js", "mjs", "cjs", "ts"] },
    Interpreter { words: &["bun"], endings: &["js", "mjs", "cjs", "ts"] },
    Interpreter { words: &["deno", "run"], endings: &["js", "mjs", "ts"] },
    Interpreter { words: &["ruby"], endings: &["rb"] },
    Interpreter { words: &["perl"], endings: &["pl"] },
    Interpreter { words: &["php"], endings: &["php"] },
    Interpreter { words: &["lua"], endings: &["lua"] },
    Interpreter { words: &["elixir"], endings: &["exs"] },
    Interpreter { words: &["java"], endings: &["java"] },
    Interpreter { words: &["java", "-jar"], endings: &["jar"] },
    Interpreter { words: &["dotnet"], endings: &["dll"] },
    Interpreter { words: &["sh"], endings: &["sh"] },
    Interpreter { words: &["bash"], endings: &["sh"] },
];

impl Interpreter {
    /// Whether this is the name of the interpreter, in any version.
    fn is_called(&self, name: &str) -> bool {
        let is_version = |letter: char| letter.is_ascii_digit() || letter == '.';
        name.trim_end_matches(is_version) == self.words[0].trim_end_matches(is_version)
    }

    fn takes(&self, script: &Path) -> bool {
        script.extension().is_some_and(|ending| self.endings.iter().any(|usual| ending == *usual))
    }

    /// The script that this interpreter runs, if these words follow its name.
    fn script<'w>(&self, arguments: &'w [String]) -> Option<&'w Path> {
        let (options, rest) = arguments.split_at_checked(self.words.len() - 1)?;
        let script = Path::new(rest.first().filter(|word| !word.starts_with('-'))?);
        let is_script = self.takes(script) || is_marked(script);
        (options == &self.words[1..] && is_script).then_some(script)
    }
}

/// Why a file cannot start a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// The program, or its script, does not exist.
    Gone,
    /// Only the user may start this, for this reason.
    Untrusted(&'static str),
}

const NEEDS_SHELL: Obstacle = Obstacle::Untrusted("input files may not run commands that need a shell");
const OUTSIDE: Obstacle = Obstacle::Untrusted("input files may only run programs inside the current folder");
const FOLDER: Obstacle = Obstacle::Untrusted("folders are only built when given on the command line");
const ITSELF: Obstacle = Obstacle::Untrusted("an input file may not execute itself");
const NO_SWITCH: Obstacle = Obstacle::Untrusted("input files may only pass flags, such as --batch=2");
const INTERPRETER_SWITCH: Obstacle =
    Obstacle::Untrusted("input files may not pass flags to an interpreter before the script");
const NO_SCRIPT: Obstacle =
    Obstacle::Untrusted("input files may only run scripts that have the usual extension or a `#!` line");
const UNKNOWN_INTERPRETER: Obstacle =
    Obstacle::Untrusted("input files may only run known interpreters or programs inside the current folder");

/// Whether `file` may start the program with this command line.
///
/// # Errors
/// When it may not, or cannot.
pub(super) fn admit(file: &Path, line: &str) -> Result<(), Obstacle> {
    line.split(UPGRADED_TO).try_for_each(|version| admit_version(file, version))
}

fn admit_version(file: &Path, line: &str) -> Result<(), Obstacle> {
    // This comes first, since the name of a folder may also read as a harmless command line.
    if Path::new(line).is_dir() {
        return Err(FOLDER);
    }
    let words = plain_words(line).ok_or(NEEDS_SHELL)?;
    let first = &words[0];
    let arguments = &words[1..];
    let admit_path = |path: &Path| match below_current_folder(path) {
        Some(whole) if is_same(&whole, file) => Err(ITSELF),
        Some(_) => Ok(()),
        None if path.exists() => Err(OUTSIDE),
        None => Err(Obstacle::Gone),
    };
    let is_path = first.contains('/');
    if is_path {
        admit_path(Path::new(first))?;
    }
    // An interpreter runs whatever its arguments say, also if it lies below the current folder.
    let name = first.rsplit('/').next().unwrap_or_default();
    let interpreters = || INTERPRETERS.iter().filter(|interpreter| interpreter.is_called(name));
    if interpreters().next().is_none() {
        if !is_path {
            return Err(UNKNOWN_INTERPRETER);
        }
        // Other words could be commands for a tool, such as `install` for pip.
        return if arguments.iter().all(|word| is_switch(word)) { Ok(()) } else { Err(NO_SWITCH) };
    }
    if let Some(script) = interpreters().find_map(|interpreter| interpreter.script(arguments)) {
        return admit_path(script);
    }
    let is_usual =
        |word: &&String| interpreters().any(|interpreter| interpreter.words.contains(&word.as_str()));
    let has_switch = arguments.iter().find(|word| !is_usual(word)).is_some_and(|word| word.starts_with('-'));
    Err(if has_switch { INTERPRETER_SWITCH } else { NO_SCRIPT })
}

/// Whether a word is like `--fixed` or `--batch=2`.
fn is_switch(word: &str) -> bool {
    word.starts_with('-')
        && word.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_=.,".contains(letter))
}

/// Whether a file begins with `#!`, as scripts do.
fn is_marked(script: &Path) -> bool {
    begins_with(script, b"#!")
}

fn begins_with(path: &Path, expected: &[u8]) -> bool {
    let mut start = vec![0; expected.len()];
    path.is_file()
        && fs::File::open(path).and_then(|mut file| file.read_exact(&mut start)).is_ok()
        && start == expected
}

/// Whether a file is neither a script nor a binary, which has a zero among its first bytes.
fn is_plain_text(path: &Path) -> bool {
    const FIRST_BYTES: u64 = 64;
    let mut start = Vec::new();
    let is_read =
        fs::File::open(path).and_then(|file| file.take(FIRST_BYTES).read_to_end(&mut start)).is_ok();
    is_read && !start.contains(&0) && !is_marked(path)
}

/// Whether a file is an executable in machine code.
pub(super) fn is_compiled(path: &Path) -> bool {
    is_executable(path) && !is_marked(path) && !is_plain_text(path)
}

pub(super) fn is_interpreter(name: &str) -> bool {
    INTERPRETERS.iter().any(|interpreter| interpreter.is_called(name))
}

/// The file at a path, without links, if it lies below the current folder.
fn below_current_folder(path: &Path) -> Option<PathBuf> {
    // Every program of the system lies below the root.
    let folder = fs::canonicalize(".").ok().filter(|folder| folder.parent().is_some())?;
    fs::canonicalize(path).ok().filter(|path| path.starts_with(folder) && path.is_file())
}

fn is_same(whole: &Path, other: &Path) -> bool {
    fs::canonicalize(other).is_ok_and(|other| other == whole)
}

pub(super) fn is_executable(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

/// The program of this name that a shell would start.
pub(super) fn installed(name: &str) -> Option<PathBuf> {
    if name.contains('/') { None } else { which::which(name).ok() }
}

/// The usual interpreter of a script, by its ending.
pub(super) fn interpreter_of(script: &str) -> Option<&'static [&'static str]> {
    let interpreter = INTERPRETERS.iter().find(|interpreter| interpreter.takes(Path::new(script)));
    interpreter.map(|interpreter| interpreter.words)
}

/// The same command line with a `/`, by which programs are told from names of implementations.
pub(super) fn with_slash(line: &str) -> Option<String> {
    if line.contains('/') {
        return Some(line.to_owned());
    }
    if plain_words(line).is_none() {
        // To quote its words again would hide them from the shell.
        let mut words = line.split(' ').map(str::to_owned).collect::<Vec<_>>();
        words.iter_mut().find(|word| Path::new(word).exists())?.insert_str(0, "./");
        return Some(words.join(" "));
    }
    let mut words = shlex::split(line)?;
    let is_path = |(place, word): &(usize, &mut String)| match place {
        0 => Path::new(word).is_file(),
        _ => Path::new(word).exists(),
    };
    if let Some((_, path)) = words.iter_mut().enumerate().find(is_path) {
        *path = if path == "." { "./".to_owned() } else { format!("./{path}") };
    } else if let [program, _, ..] = &mut words[..] {
        *program = installed(program)?.into_os_string().into_string().ok()?;
    } else {
        return None;
    }
    let line = shlex::try_join(words.iter().map(String::as_str)).ok()?;
    Some(with_interpreter(&line).filter(|_| !is_executable(Path::new(&words[0]))).unwrap_or(line))
}

/// The same command line with an interpreter, if it begins with a script.
pub(super) fn with_interpreter(line: &str) -> Option<String> {
    let script = plain_words(line)?.into_iter().next().filter(|first| Path::new(first).is_file())?;
    Some(format!("{} {line}", interpreter_of(&script)?.join(" ")))
}

/// Whether a command line is only a path, at which nothing is. It may have meant a program or a folder.
pub(super) fn is_missing_path(line: &str) -> bool {
    let is_one_word = plain_words(line).is_some_and(|words| words == [line]);
    is_one_word && matches!(Path::new(line).try_exists(), Ok(false))
}

/// What to do about a program that cannot be started.
pub(super) fn advice(line: &str) -> String {
    let first = plain_words(line).map(|mut words| words.remove(0)).unwrap_or_default();
    let lacks_right = Path::new(&first).is_file() && !is_executable(Path::new(&first));
    match with_interpreter(line) {
        Some(line) if lacks_right || !is_marked(Path::new(&first)) => {
            format!("include the script's interpreter in the command: {}", quoted(&line))
        }
        _ if lacks_right && Path::new(&first).extension().is_some_and(|ending| ending == "go") => {
            let command = super::invocation::command();
            format!("this is Go source. Build its package with `{command} go build`, and pass the executable")
        }
        _ if begins_with(Path::new(&first), b"!<arch>") => {
            "this is a compiled library. Build a program instead, such as a `main` package in Go".to_owned()
        }
        _ if lacks_right && is_plain_text(Path::new(&first)) => {
            "this is a text file without a `#!` line. Pass an executable, or an interpreter followed by a \
             script: 'python3 ./raft.py'"
                .to_owned()
        }
        _ if lacks_right => format!("make the file executable: chmod +x {}", quoted(&first)),
        _ => "check that the command works in a shell, and quote any path that contains spaces".to_owned(),
    }
}
