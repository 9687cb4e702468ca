//! A database that wraps any in-memory state machine. Each command replaces a single file, so the
//! state and the last applied index are always saved together.

use std::io;

use bytes::Bytes;
use wavetank_process::{Database, RequestId, StateMachine, fs, message, raft_core::LogIndex};

struct Saved<S>(S);

impl<S: StateMachine> Saved<S> {
    fn save(&self, index: LogIndex) -> io::Result<()> {
        fs::write("state.new", message::encode(&(index, &self.0.snapshot()[..])))?;
        fs::File::open("state.new")?.sync_all()?;
        fs::rename("state.new", "state")?;
        fs::File::open(".")?.sync_all()
    }
}

impl<S: StateMachine> Database for Saved<S> {
    const NAME: &'static str = "saved";

    fn open() -> io::Result<(Self, LogIndex)> {
        let mut state = S::default();
        let bytes = match fs::read("state") {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok((Self(state), LogIndex(0))),
            read => read?,
        };
        let (index, snapshot): (LogIndex, Vec<u8>) = message::decode(&bytes).map_err(io::Error::other)?;
        state.restore(&snapshot).map_err(io::Error::other)?;
        Ok((Self(state), index))
    }

    fn apply(&mut self, index: LogIndex, id: RequestId, command: &[u8]) -> io::Result<Bytes> {
        let reply = self.0.apply(id, command);
        self.save(index)?;
        Ok(reply)
    }

    fn snapshot(&self) -> io::Result<Bytes> {
        Ok(self.0.snapshot())
    }

    fn restore(&mut self, index: LogIndex, snapshot: &[u8]) -> io::Result<()> {
        self.0.restore(snapshot).map_err(io::Error::other)?;
        self.save(index)
    }
}
