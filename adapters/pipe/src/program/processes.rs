//! Looks at running processes through the `/proc` of Linux. On other systems, they show nothing.

use std::{
    ffi::OsStr,
    fs::{self, Metadata},
    os::unix::{ffi::OsStrExt as _, fs::MetadataExt as _},
    path::{Path, PathBuf},
};

/// A real process of this computer.
#[derive(Clone, Debug)]
pub struct HostProcess(PathBuf);

impl HostProcess {
    pub fn current() -> Self {
        Self::with_id(std::process::id())
    }

    pub(super) fn with_id(id: u32) -> Self {
        Self(format!("/proc/{id}").into())
    }

    pub(super) fn children(&self) -> Vec<Self> {
        let threads = fs::read_dir(self.0.join("task")).into_iter().flatten().flatten();
        let lists = threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
        let lists = String::from_iter(lists);
        lists.split_whitespace().filter_map(|id| id.parse().ok()).map(Self::with_id).collect()
    }

    /// This process, followed by all below it.
    pub fn with_descendants(&self) -> Vec<Self> {
        let below = self.children().into_iter().flat_map(|child| child.with_descendants());
        [self.clone()].into_iter().chain(below).collect()
    }

    /// `None` if the process has ended.
    pub fn executable(&self) -> Option<PathBuf> {
        fs::read_link(self.0.join("exe")).ok()
    }

    fn descriptors(&self) -> impl Iterator<Item = PathBuf> {
        fs::read_dir(self.0.join("fd")).into_iter().flatten().flatten().map(|descriptor| descriptor.path())
    }

    pub fn has_open(&self, file: &Metadata) -> bool {
        let mut opened = self.descriptors().filter_map(|descriptor| fs::metadata(descriptor).ok());
        opened.any(|opened| (opened.dev(), opened.ino()) == (file.dev(), file.ino()))
    }

    /// The files whose machine code it has mapped, however it came to load them, and the jars that it has open.
    pub fn code_files(&self) -> Vec<PathBuf> {
        let maps = fs::read(self.0.join("maps")).unwrap_or_default();
        let mapped = maps.split(|byte| *byte == b'\n').filter_map(executable_file).map(Path::to_owned);
        let opened = self.descriptors().filter_map(|descriptor| fs::read_link(descriptor).ok());
        let jars = opened.filter(|path| path.extension().is_some_and(|extension| extension == "jar"));
        mapped.chain(jars).collect()
    }
}

/// The file in a line of `maps`, if the process may execute that memory. See `proc_pid_maps(5)`.
fn executable_file(line: &[u8]) -> Option<&Path> {
    /// Compilers at run time keep their output in such memory, which only looks like a file.
    const MEMORY: [&[u8]; 3] = [b"/memfd:", b"/dev/zero", b"/SYSV"];
    let permissions = line.split(|byte| *byte == b' ').nth(1)?;
    let path = &line[line.iter().position(|byte| *byte == b'/')?..];
    let is_code = permissions.contains(&b'x') && !MEMORY.iter().any(|prefix| path.starts_with(prefix));
    // A library that a compiler has just replaced must count under its own name.
    let path = path.strip_suffix(b" (deleted)").unwrap_or(path);
    is_code.then(|| Path::new(OsStr::from_bytes(path)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_executable_mappings_of_files_are_code() {
        for (line, file) in [
            ("7f00-7f01 r-xp 00001000 08:01 12      /my lib/raft.so", Some("/my lib/raft.so")),
            ("7f00-7f01 r-xp 00001000 08:01 12      /raft.so (deleted)", Some("/raft.so")),
            ("7f00-7f01 rw-s 00000000 08:01 13      /data/log", None),
            ("7f00-7f01 r-xs 00000000 00:01 14      /memfd:compiled (deleted)", None),
            ("7f00-7f01 r-xp 00000000 00:00 0       [vdso]", None),
        ] {
            assert_eq!(executable_file(line.as_bytes()), file.map(Path::new), "{line}");
        }
    }
}
