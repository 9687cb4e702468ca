//! The memory of a child during one system call.

use std::iter;

use wavetank_linux::Memory;

use super::{
    pipe::Pipe,
    record::{Order, Record},
};
use crate::{
    parts::{take_number, take_part},
    running::Ended,
};

/// Reads from the regions that came with the call, and asks the child for anything else.
pub(super) struct ChildMemory<'c> {
    pub(super) pipe: &'c mut Pipe,
    pub(super) regions: &'c [u8],
    /// Set if the child has ended meanwhile, as it does after an invalid address.
    pub(super) ended: Option<Ended>,
}

/// The bytes of each region that begins at this address. A region is an address and a part.
fn regions_at(mut regions: &[u8], address: u64) -> impl Iterator<Item = &[u8]> {
    let all = iter::from_fn(move || Some((take_number(&mut regions)?, take_part(&mut regions)?)));
    all.filter_map(move |(start, bytes)| (start == address).then_some(bytes))
}

impl ChildMemory<'_> {
    /// Returns what `cut` finds in a region. A `length` of 0 stands for a string.
    fn fetch(
        &mut self,
        address: u64,
        length: usize,
        cut: &dyn Fn(&[u8]) -> Option<&[u8]>,
    ) -> Option<Vec<u8>> {
        let find = |regions| regions_at(regions, address).find_map(cut).map(<[u8]>::to_vec);
        if let Some(bytes) = find(self.regions) {
            return Some(bytes);
        }
        let asked = self.pipe.answer(&Record::new(Order::ReadMemory, address, length as u64, []));
        let answer = asked.and_then(|()| self.pipe.next()).map_err(|ended| self.ended = Some(ended)).ok()?;
        find(&answer.data)
    }
}

impl Memory for ChildMemory<'_> {
    fn read(&mut self, address: u64, length: usize) -> Option<Vec<u8>> {
        self.fetch(address, length, &|region| region.get(..length))
    }

    fn read_text(&mut self, address: u64) -> Option<Vec<u8>> {
        self.fetch(address, 0, &|region| region.strip_suffix(&[0]))
    }

    fn write(&mut self, address: u64, bytes: &[u8]) {
        self.pipe.queue(Order::WriteMemory, [address, 0], bytes);
    }
}
