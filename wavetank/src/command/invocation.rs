//! How the user has started this command, so that the commands in its output can be pasted.
//!
//! After `cargo run`, they must use Cargo too. An installed `wavetank` lacks the user's edits, and would
//! pass where this build fails.

use std::{
    env, fs,
    os::unix::{fs::MetadataExt as _, process::parent_id},
    path::{Path, PathBuf},
    sync::OnceLock,
};

use super::shell::quoted;
use crate::cargo;

const WAVETANK: &str = "wavetank";

/// Cargo sets this variable for the executables that it starts.
const PACKAGE: &str = "CARGO_PKG_NAME";

static COMMAND: OnceLock<String> = OnceLock::new();

/// The words before a subcommand.
pub(super) fn command() -> &'static str {
    COMMAND.get().map_or(WAVETANK, String::as_str)
}

/// Finds those words for wavetank's own executable. Of this and [`detect_custom`], the first call counts.
pub(super) fn detect_built_in() {
    COMMAND.get_or_init(|| built_in_with_cargo().unwrap_or_else(|| WAVETANK.to_owned()));
}

/// Finds those words for a user's executable.
pub(super) fn detect_custom() {
    let program = PathBuf::from(env::args_os().next().unwrap_or_default());
    let name = program.file_stem().unwrap_or_default().to_string_lossy();
    COMMAND.get_or_init(|| custom_with_cargo().unwrap_or_else(|| quoted(&name).into_owned()));
}

fn built_in_with_cargo() -> Option<String> {
    package_run_by_cargo().filter(|package| package == WAVETANK)?;
    let mut command = "cargo run".to_owned();
    let workspace = Path::new(&env::var_os("CARGO_MANIFEST_DIR")?).parent()?.to_owned();
    if !env::current_dir().ok()?.starts_with(&workspace) {
        command += &format!(" --manifest-path {}", quoted(workspace.join("Cargo.toml").to_str()?));
    }
    command += " -p wavetank";
    match env::current_exe().ok()?.parent()?.file_name()?.to_str()? {
        "debug" => (),
        "release" => command += " --release",
        profile => command += &format!(" --profile {profile}"),
    }
    if cfg!(feature = "raft-rs") {
        // `wavetank/raft-rs` would name the dev-dependency on this package, which `cargo run` does not build.
        command += " --features raft-rs";
    }
    Some(command + " --")
}

fn custom_with_cargo() -> Option<String> {
    let package = package_run_by_cargo()?;
    let links = hard_links(&env::current_exe().ok()?, &package);
    Some(links.iter().find_map(|link| cargo::command(link, &package))? + " --")
}

/// Returns the package if `cargo run` has started this process.
fn package_run_by_cargo() -> Option<String> {
    let package = env::var(PACKAGE).ok()?;
    // Cargo replaces itself with the executable. So a parent with the same variable is something that Cargo
    // has started, such as a test.
    let of_parent = fs::read(format!("/proc/{}/environ", parent_id())).unwrap_or_default();
    let variable = format!("{PACKAGE}={package}");
    let is_inherited = of_parent.split(|byte| *byte == 0).any(|entry| entry == variable.as_bytes());
    (!is_inherited).then_some(package)
}

/// The names of an executable in the build directory. One of them has the hash of its build.
fn hard_links(executable: &Path, package: &str) -> Vec<PathBuf> {
    let inode = |path: &Path| fs::metadata(path).map(|file| file.ino()).ok();
    let own_inode = inode(executable);
    let entries =
        |folder: PathBuf| fs::read_dir(folder).into_iter().flatten().flatten().map(|file| file.path());
    // An example is one folder below its profile.
    let units =
        executable.ancestors().skip(1).take(2).flat_map(|above| entries(above.join("build").join(package)));
    let folders = [executable.with_file_name(""), executable.with_file_name("deps")];
    let files = folders.into_iter().chain(units.map(|unit| unit.join("out"))).flat_map(entries);
    files.filter(|file| inode(file) == own_inode).collect()
}
