//! Serves executables that speak version 2 of the protocol. They contain a simpler kernel of their own, which
//! sends file operations and TCP frames. This module is frozen, so that their seeds keep their runs.

mod files;
mod frame;
mod link;

use litemap::LiteMap;
use wavetank_process::{
    Boot, Choose, Context, Label, Output,
    logging::{self, Level},
    raft_core::NodeId,
};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{
    child::{Child, Ended},
    record::{Order, Record, Report},
    system::System,
};
use files::OpenFiles;
use link::Link;
pub(crate) use link::render;

#[derive(Default)]
pub(crate) struct OwnKernel {
    incarnation: u64,
    files: OpenFiles,
    links: LiteMap<NodeId, Link>,
    digest: u64,
}

/// Lets a link make its choices through the context of an input.
struct LinkChoices<'l, 'c>(&'l mut Context<'c>);

impl Choose for LinkChoices<'_, '_> {
    fn choose(&mut self, label: Label, bound: u64) -> u64 {
        self.0.choose(label, bound)
    }
}

impl OwnKernel {
    pub(crate) fn new(boot: &Boot, members_change: bool) -> Self {
        let mut system = Self { incarnation: boot.incarnation, ..Self::default() };
        // The spare may have joined.
        let servers = boot.voters.len() as u64 + u64::from(members_change);
        for peer in (1..=servers).filter_map(NodeId::new) {
            // This tells the peer that the connections of an earlier process are gone.
            if peer != boot.id && 0 < boot.incarnation {
                system.link(peer).greet();
            }
        }
        system
    }

    fn link(&mut self, peer: NodeId) -> &mut Link {
        self.links.entry(peer).or_insert_with(|| Link::new(self.incarnation))
    }

    /// Returns the number of bytes sent.
    fn send_messages(&mut self, context: &mut Context<'_>) -> usize {
        let mut bytes = 0;
        for (peer, link) in &mut self.links {
            if let Some(message) = link.message(context.now().0) {
                bytes += message.len();
                context.emit(Output::Send { to: *peer, bytes: message.into() });
            }
        }
        bytes
    }
}

impl System for OwnKernel {
    fn serve(
        &mut self,
        record: Record<Report>,
        child: &mut Child,
        context: &mut Context<'_>,
    ) -> Result<Option<Record<Report>>, Ended> {
        if let (Report::Send, Some(peer)) = (record.kind, NodeId::new(record.first)) {
            self.link(peer).push(record.data);
            return Ok(None);
        }
        if !record.kind.is_file_operation() {
            return Ok(Some(record));
        }
        if record.kind.changes_disk() {
            // What was sent before this operation leaves even if a crash interrupts the operation.
            child.count_bytes(self.send_messages(context))?;
            self.digest = xxh3_64_with_seed(&record.data, self.digest ^ record.second);
        }
        if let Some(result) = self.files.serve(&record) {
            child.answer(&result)?;
        }
        Ok(None)
    }

    fn receive(&mut self, from: NodeId, message: &[u8], has_child: bool, now: u64) -> Option<Record<Order>> {
        // Without a child, no frame may be acknowledged.
        let frames = has_child.then(|| self.link(from).receive(now, message))?;
        (!frames.is_empty()).then(|| Record::new(Order::Frames, now, from.number(), frames))
    }

    fn wake(&mut self, context: &mut Context<'_>) -> Option<Record<Order>> {
        let now = context.now().0;
        self.links.iter_mut().find_map(|(peer, link)| {
            let frames = link.wake(now, &mut LinkChoices(context))?;
            logging::write(Level::Info, "wavetank", format_args!("the connections to {peer} time out"));
            Some(Record::new(Order::Frames, now, peer.number(), frames))
        })
    }

    fn send(&mut self, context: &mut Context<'_>) {
        self.send_messages(context);
    }

    fn deadline(&self) -> Option<u64> {
        self.links.values().filter_map(Link::deadline).min()
    }

    fn end_process(&mut self) {
        self.links.iter_mut().for_each(|(_, link)| link.break_off());
    }

    fn digest(&self) -> u64 {
        self.digest
    }
}
