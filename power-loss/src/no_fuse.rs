//! A stub for systems without FUSE, where mounting always fails and nothing is tested.

use std::io;

use crate::{mountpoint::Mountpoint, shared::Shared};

#[derive(Debug)]
pub(crate) struct Session;

impl Session {
    pub(crate) fn umount_and_join(self) -> io::Result<()> {
        Ok(())
    }
}

pub(crate) fn mount(_: Shared, _: &Mountpoint) -> io::Result<Session> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "only Linux is supported"))
}
