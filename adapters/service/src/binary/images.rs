//! Reads each executable and library once, for all runs.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    os::unix::fs::MetadataExt as _,
    sync::{Arc, Mutex, PoisonError},
};

use litemap::LiteMap;
use wavetank_loader::Image;
use xxhash_rust::xxh3::Xxh3Default;

/// The largest executable, which is read into memory whole.
const MAX_GIB: u64 = 4;

/// Marks the path of a client's file that is outside the folder of the service file.
pub(super) const ON_HOST: &str = "host:";

static KNOWN: Mutex<LiteMap<String, Known>> = Mutex::new(LiteMap::new());

#[derive(Clone)]
struct Known {
    version: Option<Version>,
    image: Result<Arc<Image>, String>,
}

/// The inode, the size and the modification time of a file.
type Version = (u64, u64, i64, i64);

fn version(path: &str) -> Option<Version> {
    fs::metadata(path).ok().map(|file| (file.ino(), file.size(), file.mtime(), file.mtime_nsec()))
}

fn open_regular(path: &str) -> io::Result<File> {
    // To open a pipe could take for ever.
    if fs::metadata(path)?.is_file() { File::open(path) } else { Err(io::Error::other("it is not a file")) }
}

fn read(path: &str) -> Result<Arc<Image>, String> {
    let unreadable = |error: io::Error| format!("cannot read {path}: {error}");
    let mut file = open_regular(path).map_err(unreadable)?;
    if MAX_GIB << 30 < file.metadata().map_err(unreadable)?.len() {
        return Err(format!(
            "{path} is larger than {MAX_GIB} GiB. Remove its debugging information with `strip -g`"
        ));
    }
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes).map_err(unreadable)?;
    Image::read(path, &bytes).map(Arc::new).map_err(|problem| format!("{path} {problem}"))
}

fn known(path: &str) -> Known {
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    known
        .entry(path.to_owned())
        .or_insert_with(|| Known { version: version(path), image: read(path) })
        .clone()
}

/// Returns the image of the file at this path of the host.
pub(super) fn at(path: &str) -> Result<Arc<Image>, String> {
    known(path).image
}

/// Whether a file no longer fits its image, as after another build.
pub(super) fn has_changed(path: &str) -> bool {
    known(path).version != version(path)
}

/// Identifies the content of a file that runs depend on.
#[derive(Debug, PartialEq, Eq)]
pub struct FileHash {
    /// In the simulation. For the client, it is relative to the service file, or follows `host:`.
    pub path: String,
    /// The hash of its content.
    pub hash: u64,
}

impl FileHash {
    /// Returns the form in which scenarios and saved runs store it.
    pub fn encode(&self) -> String {
        format!("{:016x} {}", self.hash, self.path)
    }

    /// Reverses [`encode`](Self::encode).
    pub fn decode(stored: &str) -> Option<Self> {
        let (hash, path) = stored.split_once(' ')?;
        Some(Self { path: path.to_owned(), hash: u64::from_str_radix(hash, 16).ok()? })
    }
}

pub(super) fn hash(path: &str) -> Option<u64> {
    static HASHES: Mutex<LiteMap<String, Option<u64>>> = Mutex::new(LiteMap::new());
    let mut hashes = HASHES.lock().unwrap_or_else(PoisonError::into_inner);
    *hashes.entry(path.to_owned()).or_insert_with(|| compute_hash(path).ok())
}

fn compute_hash(path: &str) -> io::Result<u64> {
    let mut file = open_regular(path)?;
    let mut hasher = Xxh3Default::new();
    let mut chunk = vec![0; 1 << 16];
    while let count @ 1.. = file.read(&mut chunk)? {
        hasher.update(&chunk[..count]);
    }
    Ok(hasher.digest())
}
