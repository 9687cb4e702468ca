//! The table of descriptors. Several of them may refer to one open file, and share its flags and offset.

use std::{cell::Cell, rc::Rc};

use linux_raw_sys::{errno::*, general::*};
use litemap::LiteMap;

use crate::{
    call::{Id, Outcome, ensure},
    device::Device,
    disk::File,
    events::{Edges, Event},
    pipe::PipeEnd,
};

pub(crate) const MAX_DESCRIPTORS: usize = 1 << 16;

#[derive(Debug)]
pub(crate) enum Object {
    File(File),
    Device(Device),
    Pipe(PipeEnd),
    Event(Event),
    /// `Network` holds the socket's state under the same id, and may keep it after `close`.
    Socket,
}

/// What open(2) calls an open file description.
#[derive(Debug)]
pub(crate) struct Open {
    pub(crate) id: Id,
    pub(crate) flags: u32,
    pub(crate) object: Object,
    pub(crate) descriptors: Vec<i32>,
    pub(crate) is_shared_with_child: bool,
    /// Whether the file was readable, and whether it was writable, as far as the process knows.
    pub(crate) known_readiness: [bool; 2],
    pub(crate) edges: Edges,
    /// Whether a read would wait, as of the last sample of the edges.
    pub(crate) blocks_readers: Rc<Cell<bool>>,
}

impl Open {
    pub(crate) fn may_read(&self) -> bool {
        matches!(self.flags & O_ACCMODE, O_RDONLY | O_RDWR)
    }

    pub(crate) fn may_write(&self) -> bool {
        matches!(self.flags & O_ACCMODE, O_WRONLY | O_RDWR)
    }

    pub(crate) fn node(&self) -> Option<u64> {
        match &self.object {
            Object::File(file) => Some(file.node),
            _ => None,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Descriptor {
    pub(crate) id: Id,
    pub(crate) closes_on_exec: bool,
}

/// The soft and the hard limit of each resource. Only that of descriptors is enforced.
#[derive(Debug)]
pub(crate) struct Limits(pub(crate) [[u64; 2]; RLIM_NLIMITS as usize]);

impl Default for Limits {
    fn default() -> Self {
        let mut limits = [[u64::MAX; 2]; RLIM_NLIMITS as usize];
        limits[RLIMIT_NOFILE as usize] = [MAX_DESCRIPTORS as u64; 2];
        Self(limits)
    }
}

/// The descriptors of one process.
#[derive(Debug, Default)]
pub(crate) struct Table {
    pub(crate) entries: Vec<Option<Descriptor>>,
    pub(crate) limits: Limits,
    /// All lower numbers are in use.
    maybe_free: usize,
    /// The numbers whose [outlook](crate::Outlook) may have changed.
    pub(crate) touched: Vec<i32>,
}

impl Table {
    pub(crate) fn touch(&mut self, open: &Open) {
        let is_own =
            |number: &&i32| matches!(self.entries.get(**number as usize), Some(Some(it)) if it.id == open.id);
        self.touched.extend(open.descriptors.iter().filter(is_own));
    }
}

#[derive(Debug, Default)]
pub(crate) struct Descriptors {
    /// That of the running process.
    pub(crate) table: Table,
    pub(crate) open: LiteMap<Id, Box<Open>>,
}

impl Descriptors {
    pub(crate) fn numbers(&self) -> Vec<i32> {
        (0..).zip(&self.table.entries).filter_map(|(number, descriptor)| descriptor.map(|_| number)).collect()
    }

    pub(crate) fn descriptor(&mut self, number: i32) -> Outcome<&mut Descriptor> {
        Ok(self.table.entries.get_mut(number as usize).and_then(Option::as_mut).ok_or(EBADF)?)
    }

    /// Returns what a descriptor refers to, even if it was opened with `O_PATH`.
    pub(crate) fn any(&mut self, number: i32) -> Outcome<&mut Open> {
        let id = self.descriptor(number)?.id;
        Ok(&mut self.open[&id])
    }

    pub(crate) fn usable(&mut self, number: i32) -> Outcome<&mut Open> {
        let open = self.any(number)?;
        ensure(open.flags & O_PATH == 0, EBADF)?;
        Ok(open)
    }

    /// New descriptors have lower numbers than this.
    pub(crate) fn limit(&self) -> usize {
        let [soft, _] = self.table.limits.0[RLIMIT_NOFILE as usize];
        MAX_DESCRIPTORS.min(soft as usize)
    }

    /// The lowest number from `least` on that is not in use.
    pub(crate) fn free(&self, least: usize) -> Outcome<i32> {
        let is_free = |number: &usize| self.table.entries.get(*number).is_none_or(Option::is_none);
        Ok((least.max(self.table.maybe_free)..self.limit()).find(is_free).ok_or(EMFILE)? as i32)
    }

    /// Assigns the unused descriptor `number` to a newly opened file.
    pub(crate) fn add(&mut self, number: i32, id: Id, flags: u32, object: Object) {
        let kept = flags & !(O_CREAT | O_EXCL | O_NOCTTY | O_TRUNC | O_CLOEXEC);
        let open = Open {
            id,
            flags: kept,
            object,
            descriptors: Vec::new(),
            is_shared_with_child: false,
            known_readiness: [false; 2],
            edges: Edges::default(),
            blocks_readers: Rc::default(),
        };
        self.open.insert(id, Box::new(open));
        self.insert(number, Descriptor { id, closes_on_exec: flags & O_CLOEXEC != 0 });
    }

    pub(crate) fn insert(&mut self, number: i32, descriptor: Descriptor) {
        self.table.entries.resize(self.table.entries.len().max(number as usize + 1), None);
        self.table.entries[number as usize] = Some(descriptor);
        self.table.maybe_free +=
            self.table.entries[self.table.maybe_free..].iter().take_while(|it| it.is_some()).count();
        self.table.touched.push(number);
        self.open[&descriptor.id].descriptors.push(number);
    }

    /// Removes a descriptor, and returns its open file.
    pub(crate) fn remove(&mut self, number: i32) -> Outcome<Id> {
        let open = self.any(number)?;
        open.descriptors.retain(|other| *other != number);
        let id = open.id;
        self.table.entries[number as usize] = None;
        self.table.maybe_free = self.table.maybe_free.min(number as usize);
        self.table.touched.push(number);
        Ok(id)
    }
}
