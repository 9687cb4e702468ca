//! `wavetank new`: creates an example Raft implementation that users can gradually replace with
//! their own code, or the files for testing a server binary.

use std::{
    fs,
    path::{Path, PathBuf},
};

use clap::{Args, ValueEnum};

use super::{
    exit::{Exit, exit_codes},
    invocation,
    mistake::Mistake,
    output::Output,
    shell::quoted,
};
use crate::{files::io, manual};

/// Create a starter Raft implementation that passes the exam, or the files for testing a server binary
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank new rust my-raft      Create a crate with a small Raft and its tests\n",
    "  wavetank new python my-raft    Create a 200-line Raft with elections and replication\n",
    "  wavetank new js my-raft        Also include snapshots, membership changes and reads\n",
    "  wavetank new service my-db     Create service.ron and a client for your server binary\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    /// A Raft in this language, or a service
    #[arg(value_enum)]
    kind: Kind,
    /// Folder to write the files to. The folder is created if needed, and existing files
    /// are never overwritten
    folder: PathBuf,
    /// For `rust`: where the crate gets wavetank from, as the folder of a clone or the URL of a
    /// repository. The default is where this command came from
    #[arg(long, value_name = "FOLDER|URL")]
    source: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Kind {
    #[value(alias = "rs")]
    Rust,
    #[value(alias = "py")]
    Python,
    #[value(alias = "javascript")]
    Js,
    Service,
}

/// The name and the content of a file.
type Starter<'a> = (&'static str, &'a str);

const SERVICE_FILES: [Starter<'_>; 3] = [
    ("service.ron", include_str!("../../embedded/service/service.ron")),
    ("client.py", include_str!("../../embedded/service/client.py")),
    ("wavetank_client.py", include_str!("../../embedded/service/wavetank_client.py")),
];

/// Writes all of these files or none, and returns the path of the first.
fn write(folder: &Path, files: &[Starter<'_>]) -> Result<String, Mistake> {
    // An interpreter must not take the path for a switch.
    let is_relative = !folder.starts_with(".") && !folder.is_absolute();
    let path_of = |name| if is_relative { Path::new(".").join(folder).join(name) } else { folder.join(name) };
    fs::create_dir_all(folder).map_err(|source| Mistake::unwritable(folder, &source))?;
    if let Some(taken) =
        files.iter().map(|(name, _)| path_of(name)).find(|path| path.symlink_metadata().is_ok())
    {
        return Err(Mistake::with_advice(
            format!("{} already exists and will not be overwritten", taken.display()),
            "choose a different folder",
        ));
    }
    for (name, text) in files {
        let path = path_of(name);
        let parent = path.parent().unwrap_or(folder);
        fs::create_dir_all(parent).map_err(|source| Mistake::unwritable(parent, &source))?;
        io::create(&path, text).map_err(|source| Mistake::unwritable(&path, &source))?;
    }
    Ok(path_of(&files[0].0).display().to_string())
}

fn new_raft(folder: &Path, interpreter: &str, file: Starter<'_>, output: &mut Output) -> Result<(), Mistake> {
    let path = write(folder, &[file])?;
    let program = format!("{interpreter} {}", quoted(&path));
    output.line(format_args!("wrote {path}. Test it now and after each change:"));
    output.line(format_args!("  {} exam {}", invocation::command(), quoted(&program)));
    output
        .line(format_args!("For a description of its input and output, see {}", manual::page("protocol.md")));
    Ok(())
}

/// The folder of this executable's sources.
#[cfg(not(feature = "wheel"))]
const SOURCES: Option<&str> = Some(env!("CARGO_MANIFEST_DIR"));

/// A wheel runs on other machines, where that path could name anything.
#[cfg(feature = "wheel")]
const SOURCES: Option<&str> = None;

/// The sources of this executable, if they are in a clone. Cargo may delete those that it has downloaded.
fn lasting_sources() -> Option<&'static str> {
    let is_downloaded = |sources: &Path| sources.ancestors().any(|folder| folder.join(".cargo-ok").exists());
    SOURCES.filter(|sources| {
        Path::new(sources).join("Cargo.toml").is_file() && !is_downloaded(Path::new(sources))
    })
}

/// Where Cargo finds wavetank, as the fields of a dependency: in the given source, in a clone, or at its address.
fn dependency(source: Option<&str>, clone: Option<&str>, address: Option<&str>) -> Result<String, Mistake> {
    // A string of JSON is also one of TOML.
    let field = |name: &str, value: &str| format!("{name} = {}", serde_json::Value::from(value));
    let advice =
        "pass --source with the folder of a clone of wavetank, or with a URL such as https://… or ssh://…";
    match (source, clone, address) {
        (None, Some(sources), _) => Ok(field("path", sources)),
        (None, None, Some(address)) => Ok(field("git", address)),
        (None, None, None) => {
            Err(Mistake::with_advice("the crate needs wavetank's sources, and this command has none", advice))
        }
        (Some(address), ..) if address.contains("://") => Ok(field("git", address)),
        (Some(clone), ..) => {
            let package = Path::new(clone).join("wavetank").canonicalize().ok();
            let package = package.filter(|package| package.join("Cargo.toml").is_file());
            let package = package
                .ok_or_else(|| Mistake::with_advice(format!("{clone} has no wavetank/Cargo.toml"), advice))?;
            Ok(field("path", &package.to_string_lossy()))
        }
    }
}

fn new_crate(folder: &Path, source: Option<&str>, output: &mut Output) -> Result<(), Mistake> {
    let dependency = dependency(source, lasting_sources(), manual::address())?;
    let manifest = include_str!("../../embedded/rust/manifest.toml").replace("SOURCE", &dependency);
    let mut files = vec![
        ("Cargo.toml", &*manifest),
        ("src/lib.rs", include_str!("../../embedded/rust/lib.rs")),
        ("tests/simulation/adapter.rs", include_str!("../../embedded/rust/adapter.rs")),
        ("tests/simulation/main.rs", include_str!("../../embedded/rust/main.rs")),
    ];
    // A new repository often has this file already, which is no reason to refuse the folder.
    if folder.join(".gitignore").symlink_metadata().is_err() {
        files.push((".gitignore", "/target\n"));
    }
    let path = write(folder, &files)?;
    output.line(format_args!("wrote {path}, a Raft in src, and its adapter and tests in tests/simulation"));
    output.line(format_args!("It takes wavetank from `{dependency}`. Run in its folder:"));
    output.line(format_args!("  cargo test"));
    output.line(format_args!("  cargo test --no-default-features    # finds a bug"));
    output.line(format_args!("To connect your own Raft, see {}", manual::page("your-raft.md")));
    Ok(())
}

fn new_service(folder: &Path, output: &mut Output) -> Result<(), Mistake> {
    let path = write(folder, &SERVICE_FILES)?;
    output.line(format_args!("wrote {path}, client.py and its module wavetank_client.py"));
    output.line(format_args!("Adapt the first two to your server, and then run:"));
    let command = invocation::command();
    let path = quoted(&path);
    output.line(format_args!("  {command} replay 0 {path} --without all --trace"));
    output.line(format_args!("  {command} explore {path} --seeds 100"));
    output.line(format_args!("For a guide to these steps, see {}", manual::page("binaries.md")));
    Ok(())
}

/// Writes the files, and says how to test them.
///
/// # Errors
/// When a file exists, or cannot be written.
pub(super) fn new(
    Arguments { kind, folder, source }: &Arguments,
    output: &mut Output,
) -> Result<Exit, Mistake> {
    match kind {
        Kind::Rust => new_crate(folder, source.as_deref(), output)?,
        _ if source.is_some() => {
            return Err(Mistake::with_advice("only `new rust` takes --source", "remove it"));
        }
        Kind::Python => {
            new_raft(folder, "python3", ("raft.py", include_str!("../../embedded/raft.py")), output)?;
        }
        Kind::Js => new_raft(folder, "node", ("raft.js", include_str!("../../embedded/raft.js")), output)?,
        Kind::Service => new_service(folder, output)?,
    }
    Ok(Exit::Passed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_without_its_sources_uses_its_address_or_refuses() {
        let address = Some("https://example.com/wavetank");
        assert_eq!(dependency(None, None, address).ok().unwrap(), r#"git = "https://example.com/wavetank""#);
        assert!(dependency(None, None, None).is_err());
    }
}
