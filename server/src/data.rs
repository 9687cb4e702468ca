//! Manages a member's data folder. A lock prevents a second process from using the folder. One file
//! counts how many times the member has started, and another stores the folder's
//! [identity](Identity).
//!
//! The start count is stored in the `boots` file. Before data in a newer format is written to the
//! log, the format version is appended to the count: `7 format 2`. The first release expects a bare
//! number, so it rejects such a folder. Without this marker, it would start and skip the entries it
//! cannot read.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
};

use rustix::{
    fs::{FlockOperation, flock},
    io::Errno,
};
use tokio::task::block_in_place;
use wavetank_process::{StateMachine as _, raft_core::NodeId};
use wavetank_store::Kv;

use crate::{
    durable,
    identity::{Identity, Origin, how_to_replace, random_number},
    private,
};

/// A data folder that this process has locked.
#[derive(Debug)]
pub(crate) struct Data {
    /// How often the member has started with this folder, including this time.
    pub(crate) incarnation: u64,
    /// Whether the folder is from the first release, and does not name its cluster yet.
    pub(crate) is_unnamed: bool,
    folder: PathBuf,
    /// The newest format in the folder. Versions that cannot read it refuse the folder.
    format: Mutex<u8>,
    identity: Mutex<Identity>,
    /// Is held while a file is written. The disk may hang, and meanwhile others have to read the two above.
    writing: Mutex<()>,
    /// The folder is locked while this file is open.
    _lock: File,
}

pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Data {
    /// Locks a member's folder and reads what is recorded there. Creates the folder if it does not
    /// exist.
    ///
    /// # Errors
    /// When the folder cannot be written, another process uses it, or the member must not start
    /// with it. The error says what to do.
    pub(crate) fn open(folder: &Path, member: NodeId) -> io::Result<Self> {
        let folder = &std::path::absolute(folder)?;
        durable::create_folder(folder)?;
        let lock = File::options().create(true).truncate(false).write(true).open(folder.join("lock"))?;
        flock(&lock, FlockOperation::NonBlockingLockExclusive).map_err(|error| match error {
            Errno::WOULDBLOCK => io::Error::other(
                "the folder is in use by another process: stop it, or choose a different --data",
            ),
            _ => io::Error::other(format!("cannot lock the folder: {error}")),
        })?;
        // The folder may belong to an administrator who has shared it with this user.
        if let Err(error) = make_private(folder) {
            log::warn!(
                "other users may be able to read {}: {error}. Restrict it with chmod",
                folder.display()
            );
        }
        let damaged = |name: &str| io::Error::other(format!("the `{name}` file is damaged"));
        let (before, format) = match read(folder, "boots")? {
            Some(text) => parse(&text).ok_or_else(|| damaged("boots"))?,
            None => (0, 1),
        };
        if Kv::FORMAT < format {
            return Err(io::Error::other("the folder was written by a newer version: run that version"));
        }
        let known = read(folder, "identity")?;
        let known =
            known.map(|text| serde_json::from_str::<Identity>(&text).map_err(|_| damaged("identity")));
        let known = known.transpose()?;
        if let Some(known) = &known {
            check(known, folder, member).map_err(io::Error::other)?;
        }
        // The first release has used this folder, and recorded no identity. The member learns its
        // cluster later: see `Gateway::register_folder`.
        let is_unnamed = known.is_none() && 0 < before;
        let identity = known.unwrap_or_else(|| Identity {
            member,
            folder: random_number(),
            origin: None,
            has_log: false,
            has_lost_entries: false,
        });
        if !is_unnamed {
            write_identity(folder, &identity)?;
        }
        // The ids of this member's requests contain this number, so no two incarnations may have
        // the same. It is durable before the first request is made.
        let incarnation = before + 1;
        write_boots(folder, incarnation, format)?;
        let (format, identity, writing) = (Mutex::new(format), Mutex::new(identity), Mutex::default());
        Ok(Self { incarnation, is_unnamed, folder: folder.clone(), format, identity, writing, _lock: lock })
    }

    /// From now on, versions that cannot read this format refuse the folder.
    ///
    /// # Errors
    /// When the file `boots` cannot be written.
    pub(crate) fn require_format(&self, format: u8) -> io::Result<()> {
        let is_recorded = || format <= *locked(&self.format);
        if is_recorded() {
            return Ok(());
        }
        self.write(|| {
            if !is_recorded() {
                write_boots(&self.folder, self.incarnation, format)?;
                *locked(&self.format) = format;
            }
            Ok(())
        })
    }

    /// Writes a file, one at a time. The other tasks of this thread go on on another thread.
    fn write(&self, write: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        block_in_place(|| {
            let _one_at_a_time = locked(&self.writing);
            write()
        })
    }

    /// The random number that identifies the folder.
    pub(crate) fn number(&self) -> u64 {
        locked(&self.identity).folder
    }

    /// The length of its log and snapshots, in bytes.
    pub(crate) fn log_bytes(&self) -> u64 {
        ["log.", "snapshot."].iter().flat_map(|name| lengths(&self.folder, name)).sum()
    }

    /// The cluster that it belongs to. `None` if that is not known yet.
    pub(crate) fn origin(&self) -> Option<Origin> {
        locked(&self.identity).origin.clone()
    }

    /// Records that the folder has a log, as soon as there is one. If the log is missing at a later
    /// start, the folder is refused. Does nothing while the folder's cluster is not known.
    ///
    /// # Errors
    /// When the file `identity` cannot be written.
    pub(crate) fn expect_log(&self) -> io::Result<()> {
        let is_news = matches!(&*locked(&self.identity), Identity { has_log: false, origin: Some(_), .. });
        let is_news = is_news && !lengths(&self.folder, "log.").is_empty();
        if is_news { self.identify(|identity| identity.has_log = true) } else { Ok(()) }
    }

    /// Changes the folder's identity. Writes the file only if something is different.
    ///
    /// # Errors
    /// When the file `identity` cannot be written.
    pub(crate) fn identify(&self, change: impl FnOnce(&mut Identity)) -> io::Result<()> {
        self.write(|| {
            let before = locked(&self.identity).clone();
            let mut changed = before.clone();
            change(&mut changed);
            if changed != before {
                write_identity(&self.folder, &changed)?;
                *locked(&self.identity) = changed;
            }
            Ok(())
        })
    }
}

/// Restricts the member's files to their owner, because an operator may have created or copied them. The
/// folder is restricted too, unless it has other content that others may need.
fn make_private(folder: &Path) -> io::Result<()> {
    let mut has_other_content = false;
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.file_name().and_then(|name| name.to_str()).is_some_and(is_own_file) {
            private::restrict(&path)?;
        } else {
            has_other_content = true;
        }
    }
    if has_other_content { Ok(()) } else { private::restrict(folder) }
}

/// Whether a member writes a file of this name.
fn is_own_file(name: &str) -> bool {
    match name.split_once('.') {
        Some(("log" | "snapshot", number)) => number.starts_with(|letter: char| letter.is_ascii_digit()),
        Some((stem, ending)) => matches!((stem, ending), ("boots" | "identity", "new")),
        None => matches!(name, "lock" | "boots" | "identity"),
    }
}

/// The lengths of the files whose names begin like this.
fn lengths(folder: &Path, beginning: &str) -> Vec<u64> {
    let files = fs::read_dir(folder).into_iter().flatten().flatten();
    let files = files.filter(|file| file.file_name().to_string_lossy().starts_with(beginning));
    files.filter_map(|file| Some(file.metadata().ok()?.len())).collect()
}

/// Checks whether this member may start with the folder.
///
/// # Errors
/// When it must not. The error says what to do.
fn check(known: &Identity, folder: &Path, member: NodeId) -> Result<(), String> {
    let Identity { member: owner, has_log: expects_log, has_lost_entries, .. } = known;
    if *owner != member {
        return Err(format!(
            "the folder belongs to {owner}: use it for that member, or give {member} a different folder"
        ));
    }
    if *expects_log && lengths(folder, "log.").is_empty() || *has_lost_entries {
        return Err(format!(
            "the folder is missing entries that {member} had acknowledged. {}",
            how_to_replace(member)
        ));
    }
    Ok(())
}

/// The count and the format in the file `boots`.
fn parse(text: &str) -> Option<(u64, u8)> {
    let (incarnation, format) = text.trim().split_once(" format ").unwrap_or((text.trim(), "1"));
    Some((incarnation.parse().ok()?, format.parse().ok()?))
}

fn write_boots(folder: &Path, incarnation: u64, format: u8) -> io::Result<()> {
    let text =
        if format == 1 { format!("{incarnation}\n") } else { format!("{incarnation} format {format}\n") };
    write(folder, "boots", &text)
}

fn write_identity(folder: &Path, identity: &Identity) -> io::Result<()> {
    write(folder, "identity", &(serde_json::to_string_pretty(identity)? + "\n"))
}

/// The content of a file. `None` if there is no such file.
fn read(folder: &Path, name: &str) -> io::Result<Option<String>> {
    match fs::read_to_string(folder.join(name)) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Replaces the content of a file durably. After a crash the file has either its old content or the
/// new one.
fn write(folder: &Path, name: &str, text: &str) -> io::Result<()> {
    let new = folder.join(format!("{name}.new"));
    fs::write(&new, text)?;
    durable::rename(&new, &folder.join(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(number: u64) -> NodeId {
        NodeId::new(number).unwrap()
    }

    fn refusal(folder: &Path, number: u64) -> String {
        Data::open(folder, member(number)).unwrap_err().to_string()
    }

    #[test]
    fn a_folder_with_a_newer_format_is_refused_by_versions_that_do_not_read_it() {
        let folder = tempfile::tempdir().unwrap();
        let boots = || fs::read_to_string(folder.path().join("boots")).unwrap();
        let data = Data::open(folder.path(), member(1)).unwrap();
        data.require_format(1).unwrap();
        assert_eq!(boots(), "1\n", "the first release reads a number");
        data.require_format(2).unwrap();
        assert_eq!(boots(), "1 format 2\n");
        drop(data);
        assert_eq!(Data::open(folder.path(), member(1)).unwrap().incarnation, 2);
        assert_eq!(boots(), "2 format 2\n");
        fs::write(folder.path().join("boots"), "2 format 3\n").unwrap();
        assert_eq!(refusal(folder.path(), 1), "the folder was written by a newer version: run that version");
    }

    #[test]
    fn a_folder_knows_its_member_and_whether_something_is_missing() {
        let folder = tempfile::tempdir().unwrap();
        let data = Data::open(folder.path(), member(1)).unwrap();
        let (number, origin) = (data.number(), Origin::new(&[(member(1), String::new())].into(), |_| 7));
        let identified = data.identify(|identity| {
            assert_eq!(data.origin(), None, "it can be read while it is written");
            identity.origin = Some(origin.clone());
        });
        identified.unwrap();
        drop(data);
        assert!(refusal(folder.path(), 2).contains("the folder belongs to n1"));
        let data = Data::open(folder.path(), member(1)).unwrap();
        assert_eq!((data.number(), data.origin(), data.is_unnamed), (number, Some(origin), false));
        fs::write(folder.path().join("log.1"), "").unwrap();
        data.expect_log().unwrap();
        drop(data);
        assert!(Data::open(folder.path(), member(1)).is_ok());
        fs::remove_file(folder.path().join("log.1")).unwrap();
        assert!(refusal(folder.path(), 1).contains("DELETE /members/1"));
    }

    #[test]
    fn a_folder_of_the_first_release_has_no_name_until_it_gets_one() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("boots"), "3\n").unwrap();
        fs::write(folder.path().join("log.0"), "").unwrap();
        for incarnation in [4, 5] {
            let data = Data::open(folder.path(), member(1)).unwrap();
            data.expect_log().unwrap();
            assert_eq!((data.incarnation, data.is_unnamed, data.origin()), (incarnation, true, None));
        }
    }
}
