//! The memory of a child during one system call.

use std::iter;

use wavetank_linux::Memory;

use super::{
    pipe::Pipe,
    record::{Order, Record},
};
use crate::{
    parts::{read_region, take_number, take_part},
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

impl Memory for ChildMemory<'_> {
    fn read(&mut self, address: u64, length: Option<usize>) -> Option<Vec<u8>> {
        let find = |regions| regions_at(regions, address).find_map(|region| read_region(region, length));
        if let Some(bytes) = find(self.regions) {
            return Some(bytes);
        }
        let asked =
            self.pipe.answer(&Record::new(Order::ReadMemory, address, length.unwrap_or(0) as u64, []));
        let answer = asked.and_then(|()| self.pipe.next()).map_err(|ended| self.ended = Some(ended)).ok()?;
        find(&answer.data)
    }

    fn write(&mut self, address: u64, bytes: &[u8]) {
        self.pipe.queue(Order::WriteMemory, [address, 0], bytes);
    }
}
