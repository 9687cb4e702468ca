//! An example application built on TiKV's `raft` crate, following that crate's documentation. It
//! consists of an on-disk log and the loop that handles each `Ready`.
//!
//! It contains one deliberate bug, which the test detects. Enable the `fixed` feature to fix it.

pub mod storage;

use std::{io, path::Path};

use raft::{
    Config, RawNode,
    eraftpb::{Entry, Message},
    storage::MemStorage,
};
use storage::DiskStorage;

/// A server running the application.
pub struct Server {
    /// The server's Raft node.
    pub node: RawNode<MemStorage>,
    storage: DiskStorage,
}

/// An action that the server asks its caller to perform.
pub enum Action {
    /// Send a message to another server.
    Send(Message),
    /// Apply a committed entry.
    Apply(Entry),
}

impl Server {
    /// Starts a server from the files in `folder`.
    pub fn open(config: &Config, voters: Vec<u64>, folder: &Path) -> io::Result<Self> {
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let storage = DiskStorage::open(folder, voters)?;
        let node = RawNode::new(config, storage.memory.clone(), &logger).map_err(io::Error::other)?;
        Ok(Self { node, storage })
    }

    /// Handles each pending `Ready` until none are left.
    pub fn run(&mut self, mut act: impl FnMut(Action)) -> io::Result<()> {
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            let mut messages = ready.take_messages();
            if !cfg!(feature = "fixed") {
                messages.extend(ready.take_persisted_messages());
            }
            messages.into_iter().for_each(|message| act(Action::Send(message)));
            self.storage.save(ready.entries(), ready.hs())?;
            ready.take_committed_entries().into_iter().for_each(|entry| act(Action::Apply(entry)));
            ready.take_persisted_messages().into_iter().for_each(|message| act(Action::Send(message)));

            let mut ready = self.node.advance(ready);
            if let Some(commit) = ready.commit_index() {
                self.storage.commit(commit);
            }
            ready.take_messages().into_iter().for_each(|message| act(Action::Send(message)));
            ready.take_committed_entries().into_iter().for_each(|entry| act(Action::Apply(entry)));
            self.node.advance_apply();
        }
        Ok(())
    }
}
