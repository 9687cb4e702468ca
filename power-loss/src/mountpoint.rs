//! Creates mount points and cleans them up.
//!
//! A mount outlives the process that created it, so each mount has a guard: a small shell process
//! that runs in its own process group, where Ctrl-C does not reach it. The guard waits for its
//! stdin to close, which happens no matter how the test exits, and then unmounts anything that is
//! left. If the guard is killed as well, the next test performs the cleanup.
//!
//! The source of each mount includes the ID of the owning process and is visible in the mount
//! table. This ensures that unrelated file systems are never unmounted.

use std::{
    fs, io,
    os::unix::{fs::MetadataExt as _, process::CommandExt as _},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::atomic::{AtomicU64, Ordering},
};

/// Unmounts what has the source `$1`, and what was left by processes that have ended, and removes the
/// folders. A process of another container may have no number here, but its mount still answers. Root
/// may unmount everything, other users what they have mounted, with a program of `fuse3`. The list of
/// mounts has spaces and the like as octal numbers.
const CLEAN_UP: &str = r#"
while read -r source path _; do
    process=${source#power-loss:}
    [ "$process" != "$source" ] || continue
    path=$(printf "$(printf %s "$path" | sed 's/%/%%/g')")
    if [ "$source" != "$1" ]; then
        [ ! -e "/proc/${process%:*}" ] || continue
        case $(LC_ALL=C stat -- "$path" 2>&1) in *"not connected") ;; *) continue ;; esac
    fi
    umount -l -- "$path" || fusermount3 -uz -- "$path" || fusermount -uz -- "$path"
    rmdir -- "$path"
done < /proc/self/mounts
"#;

/// A folder to mount on.
#[derive(Debug)]
pub(crate) struct Mountpoint {
    pub(crate) path: PathBuf,
    /// What the list of mounts must say about the file system that is mounted here.
    pub(crate) source: String,
    guard: Child,
}

impl Mountpoint {
    /// Makes the folder if need be, and starts its guard.
    pub(crate) fn new(path: &Path) -> io::Result<Self> {
        static LAST: AtomicU64 = AtomicU64::new(0);
        let _status = shell(CLEAN_UP, "").status();
        fs::create_dir_all(path)?;
        let path = path.canonicalize()?;
        if fs::metadata(&path)?.dev() != fs::metadata(path.join(".."))?.dev() {
            let reason = format!("{} is in use: a file system is already mounted there", path.display());
            return Err(io::Error::new(io::ErrorKind::ResourceBusy, reason));
        }
        let source = format!("power-loss:{}:{}", std::process::id(), LAST.fetch_add(1, Ordering::Relaxed));
        let script = format!("read -r _; {CLEAN_UP}");
        let guard = shell(&script, &source).stdin(Stdio::piped()).process_group(0).spawn()?;
        Ok(Self { path, source, guard })
    }
}

impl Drop for Mountpoint {
    fn drop(&mut self) {
        drop(self.guard.stdin.take());
        let _status = self.guard.wait();
        let _is_removed = fs::remove_dir(&self.path);
    }
}

fn shell(script: &str, source: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", script, "sh", source]).current_dir("/");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command
}
