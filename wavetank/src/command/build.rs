//! Identifies the build that a result belongs to: wavetank itself, and every file that the runs read.
//!
//! What a command line or a service file names is known before the first run, and makes up the digest. So do the
//! modules, libraries and other [inputs] that a program [imports] at its start, if its results are stored. A program, a binary and its client also
//! open other files, which depend on the run. These are listed as they become known, and two results are of one build
//! if they agree on all files that both have read. A mounted folder may be too large to read whole, and may contain
//! the results themselves.

mod native;
mod inputs;
mod imports;
mod named;
mod running;

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    io::{self, Read as _},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use object::{
    NativeEndian,
    elf::{ELF_NOTE_GNU, FileHeader64, NT_GNU_BUILD_ID},
    read::elf::{FileHeader as _, ProgramHeader as _},
};
use serde::Serialize;
use wavetank_process::StateHasher;

use super::{binaries, mistake::Mistake};
pub(super) use running::{PendingBuild, RunningBuild, note, unknown_code, unknown_file};

/// How many digits of a digest name a build in reports.
const SHOWN_DIGITS: usize = 12;

#[derive(Clone, Debug, Default)]
pub(super) struct Build {
    /// Empty in results of the first versions.
    pub(super) digest: String,
    /// The hashes of the other files that runs have read: for each version of a binary, and then for all other programs.
    pub(super) files: Vec<BTreeMap<String, u64>>,
    /// The hashes of the [host's files](inputs) that programs have read. They may differ between the shards of a build.
    pub(super) host_files: BTreeMap<String, u64>,
}

/// A digest of some bytes.
pub(super) fn digest(bytes: &[u8]) -> String {
    let mut hasher = StateHasher::default();
    hasher.add(&bytes);
    format!("{:032x}", hasher.digest())
}

/// A digest of a file, which may be too large to hold in memory.
fn digest_of_file(path: &Path) -> io::Result<u128> {
    const PART_BYTES: u64 = 1 << 16;
    let (mut file, mut hasher, mut part) = (fs::File::open(path)?, StateHasher::default(), Vec::new());
    let mut digest = hasher.digest();
    while 0 < file.by_ref().take(PART_BYTES).read_to_end(&mut part)? {
        // A hasher keeps all bytes until its next digest.
        hasher.add(&(digest, &part));
        digest = hasher.digest();
        part.clear();
    }
    Ok(digest)
}

type ChangeTime = (i64, i64);

/// Unlike the time of modification, this cannot be set, and a rename updates it too.
fn change_time(path: &Path) -> io::Result<ChangeTime> {
    fs::metadata(path).map(|file| (file.ctime(), file.ctime_nsec()))
}

fn words_of(program: &str) -> Vec<String> {
    shlex::split(&wavetank_pipe::command_line(program)).unwrap_or_default()
}

/// The files that the command lines and service files of these implementations name.
fn named_files(programs: &[String]) -> Vec<PathBuf> {
    let words = programs.iter().flat_map(|program| words_of(program));
    // A word may be a class path. The value of an option is left out, since it often names a file that runs write.
    let named =
        words.flat_map(|word| Vec::from_iter([&*word].into_iter().chain(word.split(':')).map(PathBuf::from)));
    let mut paths = Vec::from_iter(named);
    paths.extend(binaries::among(programs).iter().flat_map(|service| service.named_files()));
    paths.dedup();
    paths.retain(|path| path.is_file());
    paths
}

/// The digest that the linker has made of an executable, if it is an ELF file that has one.
fn linkers_digest(executable: &Path) -> Option<String> {
    /// Linkers put it on the first page, so that core dumps contain it.
    const PAGE_BYTES: u64 = 4_096;
    let mut page = Vec::new();
    fs::File::open(executable).ok()?.take(PAGE_BYTES).read_to_end(&mut page).ok()?;
    let header = FileHeader64::<NativeEndian>::parse(&*page).ok()?;
    let endian = header.endian().ok()?;
    let segments = header.program_headers(endian, &*page).ok()?;
    let notes = segments.iter().filter_map(|segment| segment.notes(endian, &*page).ok().flatten());
    let mut readable = notes.flat_map(|notes| notes.map_while(Result::ok));
    let id = readable.find(|note| note.name() == ELF_NOTE_GNU && note.n_type(endian) == NT_GNU_BUILD_ID)?;
    Some(digest(id.desc()))
}

impl Build {
    /// The build of this executable, which contains the built-in implementations, and of these implementations.
    ///
    /// # Errors
    /// Returns an error if this executable cannot be found.
    pub(super) fn of(programs: &[String]) -> Result<Self, Mistake> {
        let this = env::current_exe()
            .map_err(|source| Mistake::unreadable(Path::new("this executable"), &source))?;
        // A file that cannot be read is not read by the runs either.
        let of_file =
            |path: &Path| digest_of_file(path).map(|digest| format!("{digest:032x}")).unwrap_or_default();
        // To read all of this executable would take as long as several runs.
        let mut digests = linkers_digest(&this).unwrap_or_else(|| of_file(&this));
        digests.extend(BTreeSet::from_iter(native::own_libraries().iter().map(|path| of_file(path))));
        digests.extend(named_files(programs).iter().map(|path| of_file(path)));
        Ok(Self { digest: digest(digests.as_bytes()), ..Self::default() })
    }

    /// Returns a file that both have read, with different contents.
    pub(super) fn differing_file<'b>(&self, other: &'b Self) -> Option<&'b String> {
        self.files.iter().zip(&other.files).find_map(|(own, other)| {
            other
                .iter()
                .find(|(path, hash)| own.get(*path).is_some_and(|own| own != *hash))
                .map(|(path, _)| path)
        })
    }

    /// Returns a file of the host that both have read, with different contents.
    pub(super) fn differing_host_file<'b>(&self, other: &'b Self) -> Option<&'b String> {
        let differs =
            |(path, hash): &(&String, &u64)| self.host_files.get(*path).is_some_and(|own| own != *hash);
        other.host_files.iter().find(differs).map(|(path, _)| path)
    }

    /// Adds the files of other results if those are of the same build, and returns whether they are.
    pub(super) fn add(&mut self, other: &Self) -> bool {
        let is_same = self.digest == other.digest && self.differing_file(other).is_none();
        if is_same {
            self.add_files(other);
        }
        is_same
    }

    /// Returns a file that these results have read in two versions.
    pub(super) fn edited_file(&self) -> Option<&String> {
        let mut all = self.files.iter().flatten().chain(&self.host_files);
        all.find(|(_, hash)| **hash == imports::EDITED).map(|(path, _)| path)
    }

    /// Returns a file whose content at the time of the runs is not known. Two such files may differ.
    pub(super) fn unknown_file(&self) -> Option<&String> {
        self.files.iter().flatten().find(|(_, hash)| **hash == imports::UNKNOWN).map(|(path, _)| path)
    }

    fn add_files(&mut self, other: &Self) {
        self.files.resize(self.files.len().max(other.files.len()), BTreeMap::new());
        self.files.iter_mut().zip(&other.files).for_each(|(own, other)| own.extend(other.clone()));
        for (path, hash) in &other.host_files {
            // The files of another shard must not hide an edit.
            if self.host_files.get(path) != Some(&imports::EDITED) {
                self.host_files.insert(path.clone(), *hash);
            }
        }
    }

    /// Adds this to the same build in a list, or else to the list.
    pub(super) fn add_to(self, builds: &mut Vec<Self>) {
        if !builds.iter_mut().any(|known| known.add(&self)) {
            builds.push(self);
        }
    }

    pub(super) fn name(&self) -> &str {
        self.digest.get(..SHOWN_DIGITS).unwrap_or("unknown")
    }
}

/// What every report states about its origin.
#[derive(Serialize)]
pub(super) struct Stamp {
    builds: BTreeSet<String>,
    wavetank: &'static str,
    /// In UTC.
    date: String,
}

impl Stamp {
    #[expect(clippy::disallowed_types, reason = "only reports have the date")]
    pub(super) fn of<'b>(builds: impl IntoIterator<Item = &'b Build>) -> Self {
        let now = humantime::format_rfc3339_seconds(std::time::SystemTime::now()).to_string();
        Self {
            builds: builds.into_iter().map(|build| build.name().to_owned()).collect(),
            wavetank: env!("CARGO_PKG_VERSION"),
            date: now[.."2000-01-01".len()].to_owned(),
        }
    }

    pub(super) fn line(&self) -> String {
        let builds = Vec::from_iter(self.builds.iter().map(String::as_str)).join(" and ");
        let builds = if builds.is_empty() { "unknown" } else { &builds };
        format!("build {builds}, wavetank {}, {}", self.wavetank, self.date)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_that_was_edited_is_another_one() {
        let file = env::temp_dir().join(format!("wavetank build {}", std::process::id()));
        let digest = |text: &str| {
            fs::write(&file, text).expect("there is room");
            Build::of(&[format!("java -cp 'lib:{}' --fast", file.display())]).expect("it is there").digest
        };
        let digests = ["one", "two", "one"].map(digest);
        fs::remove_file(&file).expect("it is there");
        assert!(digests[0] == digests[2] && digests[0] != digests[1], "{digests:?}");
    }

    #[test]
    fn each_part_of_a_long_file_counts() {
        let file = env::temp_dir().join(format!("wavetank long build {}", std::process::id()));
        let digest = |changed: usize| {
            let mut bytes = vec![0; 200_000];
            bytes[changed] = 1;
            fs::write(&file, bytes).expect("there is room");
            digest_of_file(&file).expect("it is there")
        };
        let digests = BTreeSet::from([0, 1, 100_000, 199_999].map(digest));
        assert_eq!(linkers_digest(&file), None);
        fs::remove_file(&file).expect("it is there");
        assert_eq!(digests.len(), 4);
    }
}
