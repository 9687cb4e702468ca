//! Keeps a value in a file, which is replaced atomically.

use std::{
    fs,
    io::{self, Write as _},
    path::Path,
};

use serde::{Serialize, de::DeserializeOwned};
use wavetank_openraft_tokio::DISK;

pub(crate) fn save(name: &str, value: &impl Serialize) -> io::Result<()> {
    let path = Path::new(DISK).join(name);
    let mut file = fs::File::create(path.with_extension("new"))?;
    file.write_all(&serde_json::to_vec(value)?)?;
    file.sync_all()?;
    fs::rename(path.with_extension("new"), path)?;
    fs::File::open(DISK)?.sync_all()
}

pub(crate) fn load<V: DeserializeOwned + Default>(name: &str) -> io::Result<V> {
    // The last process may have been killed between its rename and its sync.
    fs::File::open(DISK)?.sync_all()?;
    match fs::read(Path::new(DISK).join(name)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(V::default()),
        bytes => Ok(serde_json::from_slice(&bytes?)?),
    }
}
