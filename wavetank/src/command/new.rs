//! `wavetank new`: creates an example Raft implementation that users can gradually replace with
//! their own code.

use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
};

use clap::{Args, ValueEnum};

use super::{
    exit::{Exit, exit_codes},
    implementations, manual,
    mistake::Mistake,
    output::Output,
    shell::quoted,
};
use crate::files::io;

/// Create a starter Raft implementation that passes the exam, which you can gradually replace with
/// your own code
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank new python my-raft    Create a 200-line Raft with elections and replication\n",
    "  wavetank new js my-raft        Also include snapshots, membership changes and reads\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    /// Language of the implementation
    #[arg(value_enum)]
    language: Language,
    /// Folder to write raft.py or raft.js to. The folder is created if needed, and existing files
    /// are never overwritten
    folder: PathBuf,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Language {
    #[value(alias = "py")]
    Python,
    #[value(alias = "javascript")]
    Js,
}

/// A Raft in one file.
struct Example {
    name: &'static str,
    interpreter: &'static str,
    text: &'static str,
}

impl Example {
    fn of(language: Language) -> Self {
        match language {
            Language::Python => {
                Self { name: "raft.py", interpreter: "python3", text: include_str!("../../embedded/raft.py") }
            }
            Language::Js => {
                Self { name: "raft.js", interpreter: "node", text: include_str!("../../embedded/raft.js") }
            }
        }
    }
}

/// Writes the Raft, and says how to test it.
///
/// # Errors
/// When the file exists, or cannot be written.
pub(super) fn new(Arguments { language, folder }: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    let Example { name, interpreter, text } = Example::of(*language);
    // An interpreter must not take the path for a switch.
    let is_relative = !folder.starts_with(".") && !folder.is_absolute();
    let path = if is_relative { Path::new(".").join(folder).join(name) } else { folder.join(name) };
    fs::create_dir_all(folder).map_err(|source| Mistake::unwritable(folder, &source))?;
    io::create(&path, text).map_err(|source| match source.kind() {
        ErrorKind::AlreadyExists => Mistake::with_advice(
            format!("{} already exists and will not be overwritten", path.display()),
            "choose a different folder",
        ),
        _ => Mistake::unwritable(&path, &source),
    })?;

    let program = format!("{interpreter} {}", quoted(&path.to_string_lossy()));
    output.line(format_args!("wrote {}. Test it now and after each change:", path.display()));
    output.line(format_args!("  {} exam {}", implementations::command(), quoted(&program)));
    output.line(format_args!(
        "For a description of its input and output, see {}",
        manual::page("any-language.md")
    ));
    Ok(Exit::Passed)
}
