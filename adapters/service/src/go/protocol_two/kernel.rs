//! The simulator's side of the kernel that a protocol 2 executable contains.

use litemap::LiteMap;
use wavetank_process::{
    Boot, Choose, Context, Label, Output, Service,
    logging::{self, Level},
    raft_core::NodeId,
    service::Function,
};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{files::OpenFiles, link::Link};
use crate::{
    go::{
        pipe::Pipe,
        record::{Order, Record, Report},
    },
    running::Ended,
    system::System,
};

#[derive(Default)]
pub(crate) struct OwnKernel {
    incarnation: u64,
    files: OpenFiles,
    links: LiteMap<NodeId, Link>,
    digest: u64,
    /// The frames for which the process is about to be woken.
    pub(super) arrived: Option<Record<Order>>,
}

/// Lets a link make its choices through the context of an input.
struct LinkChoices<'l, 'c>(&'l mut Context<'c>);

impl Choose for LinkChoices<'_, '_> {
    fn choose(&mut self, label: Label, bound: u64) -> u64 {
        self.0.choose(label, bound)
    }
}

impl OwnKernel {
    /// Handles a record that concerns files or sockets, and returns any other.
    pub(super) fn serve(
        &mut self,
        record: Record<Report>,
        pipe: &mut Pipe,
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
            pipe.count_bytes(self.send_messages(context))?;
            self.digest = xxh3_64_with_seed(&record.data, self.digest ^ record.second);
        }
        if let Some(result) = self.files.serve(&record) {
            pipe.answer(&result)?;
        }
        Ok(None)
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
    fn boot(boot: &Boot, declared: &Service, _: u64) -> Self {
        let mut system = Self { incarnation: boot.incarnation, ..Self::default() };
        // The spare may have joined.
        let servers = boot.voters.len() as u64 + u64::from(declared.has(Function::AddMember));
        for peer in (1..=servers).filter_map(NodeId::new) {
            // This tells the peer that the connections of an earlier process are gone.
            if peer != boot.id && 0 < boot.incarnation {
                system.link(peer).greet();
            }
        }
        system
    }

    fn receive(&mut self, from: NodeId, message: &[u8], has_child: bool, now: u64) -> bool {
        // Without a child, no frame may be acknowledged.
        let frames = has_child.then(|| self.link(from).receive(now, message)).filter(|it| !it.is_empty());
        self.arrived = frames.map(|frames| Record::new(Order::Frames, now, from.number(), frames));
        self.arrived.is_some()
    }

    fn fire_timers(&mut self, context: &mut Context<'_>) -> bool {
        let now = context.now().0;
        self.arrived = self.links.iter_mut().find_map(|(peer, link)| {
            let frames = link.wake(now, &mut LinkChoices(context))?;
            logging::write(Level::Info, "wavetank", format_args!("the connections to {peer} time out"));
            Some(Record::new(Order::Frames, now, peer.number(), frames))
        });
        self.arrived.is_some()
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
