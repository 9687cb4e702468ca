//! Copies a simulated disk to a real folder.
//!
//! Invariant: nothing is written outside that folder. Each entry is created anew, in a folder that was created here.
//! Links are rewritten to stay inside too, since a real server may be started on the copy.

use std::{
    collections::BTreeMap,
    ffi::OsStr,
    fs::{self, DirBuilder, File},
    io,
    os::unix::{
        ffi::OsStrExt as _,
        fs::{DirBuilderExt as _, FileExt as _, OpenOptionsExt as _, symlink},
    },
    path::{Component, Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use wavetank_process::fs::{
    disk::TOP,
    simulated::disk::{Attributes, Files},
};

/// The bits of a mode that are kept. They exclude setuid.
const PERMISSIONS: u32 = 0o777;
/// The owner can always read and delete a dump.
const MIN_FOLDER_MODE: u32 = 0o700;
const MIN_FILE_MODE: u32 = 0o600;
const S_IFMT: u32 = 0o170_000;
const S_IFREG: u32 = 0o100_000;
const BLOCK_BYTES: u64 = 4_096;

pub(super) fn write(files: &Files, root: &Path) -> io::Result<()> {
    let mut first_paths = BTreeMap::<u64, PathBuf>::new();
    let mut left = vec![(TOP, PathBuf::new())];
    while let Some((node, inner)) = left.pop() {
        let path = root.join(&inner);
        let attributes = files
            .attributes
            .get(&node)
            .cloned()
            .unwrap_or(Attributes { mode: S_IFREG, ..Attributes::default() });
        if let Ok(names) = files.names().names(node) {
            DirBuilder::new().mode(attributes.mode & PERMISSIONS | MIN_FOLDER_MODE).create(&path)?;
            for (name, child) in names {
                assert_eq!(Path::new(name).file_name(), Some(&**name), "a kernel creates only plain names");
                left.push((*child, inner.join(name)));
            }
        } else if let Some(target) = &attributes.target {
            symlink(confined(&inner, Path::new(OsStr::from_bytes(target))), path)?;
        } else if let Some(first) = first_paths.get(&node) {
            fs::hard_link(first, path)?;
        } else if attributes.mode & S_IFMT == S_IFREG {
            write_file(files, node, &attributes, &path)?;
            first_paths.insert(node, path);
        }
    }
    Ok(())
}

fn write_file(files: &Files, node: u64, attributes: &Attributes, path: &Path) -> io::Result<()> {
    let mode = attributes.mode & PERMISSIONS | MIN_FILE_MODE;
    let file = File::options().write(true).create_new(true).mode(mode).open(path)?;
    file.set_len(files.size(node))?;
    for range in files.written_ranges(node) {
        for offset in range.clone().step_by(BLOCK_BYTES as usize) {
            file.write_all_at(
                &files.read(node, offset, BLOCK_BYTES.min(range.end - offset) as usize),
                offset,
            )?;
        }
    }
    file.set_modified(UNIX_EPOCH + Duration::from_nanos(attributes.modified.max(0).unsigned_abs()))
}

/// Returns a relative target that goes up only through real folders, and no further than the disk's root.
fn confined(link: &Path, target: &Path) -> PathBuf {
    let folder = link.parent().unwrap_or(link);
    let mut resolved = PathBuf::new();
    for component in folder.join(target).components() {
        match component {
            Component::Normal(name) => resolved.push(name),
            Component::ParentDir => _ = resolved.pop(),
            _ => (),
        }
    }
    let common = folder.iter().zip(&resolved).take_while(|(one, other)| one == other).count();
    let up = folder.iter().skip(common).map(|_| OsStr::new(".."));
    let relative = PathBuf::from_iter(up.chain(resolved.iter().skip(common)));
    if relative.as_os_str().is_empty() { ".".into() } else { relative }
}
