//! Processes the implementation's outputs after each input.
//!
//! The replica polls the implementation in rounds until no work remains. Most inputs produce no
//! work, or only a message to send. Polling and processing are therefore separate functions, and
//! the latter is not inlined, because combining them would slow down every input.

use super::{Io, Phase, Replica, formats, refuse, unframe_command};
use crate::{
    abort::{Abort, Broken},
    adapter::Adapter,
    frame::{self, Frame},
    log_store::LogStore,
    process::{Context, Output},
    state_machine::StateMachine,
};

/// The most rounds within one input. In each round the replica does everything that the
/// implementation wants done, so normally a few are enough.
const MAX_ROUNDS: u64 = 10_000;

impl<A: Adapter, L: LogStore, S: StateMachine> Replica<A, L, S> {
    /// Does what the implementation wants done, until it wants nothing more or has to wait for a
    /// write.
    ///
    /// # Panics
    /// When the implementation always wants something more done. Otherwise nothing else would ever
    /// happen on this server.
    pub(super) fn settle(&mut self, context: &mut Context<'_>) {
        // Whether the implementation may want something done.
        let mut may_want = true;
        for round in 0.. {
            assert!(round < MAX_ROUNDS, "{} is still producing outputs after {round} rounds", A::NAME);
            loop {
                match self.store.finished() {
                    Ok(Some(event)) => {
                        self.on_store(event, context);
                        may_want = true;
                    }
                    Ok(None) => break,
                    Err(error) => return self.halt(error.to_string(), context),
                }
            }
            let Phase::Running(running) = &mut self.phase else { break };
            if running.waits_for_write() {
                break;
            }
            while let Some(last) = running.saved_snapshots.pop_front() {
                running
                    .snapshot_saved(last, &mut Io { store: &mut self.store, disk: &mut self.disk, context });
            }
            // Outputs that have waited for a write come first.
            if may_want && self.outputs.is_empty() {
                running.supply_election_timeout(&self.boot, context);
                running.raft.drain(&mut self.outputs);
                for &branch in &self.outputs.reached {
                    context.emit(Output::Reached { branch });
                }
                self.outputs.reached.clear();
                while let Some(command) = self.outputs.refused.pop() {
                    // The request stays open here, since another attempt of it may have been appended.
                    if let Some((id, _)) = unframe_command(&command) {
                        let leader = running.raft.observe().leader.filter(|leader| *leader != running.id);
                        refuse(id, leader, context);
                    }
                }
                // Draining may make the implementation want another timeout.
                running.supply_election_timeout(&self.boot, context);
            }
            if self.outputs.is_empty() && !running.backlog.is_due(context) {
                if running.may_wait_for_write() {
                    running.settled_commit = running.raft.observe().commit;
                }
                let io = &mut Io { store: &mut self.store, disk: &mut self.disk, context };
                if !running.raft.internals().may_install_snapshot() {
                    running.drop_unwanted_snapshot(io);
                }
                // A Raft that sends its snapshots itself has something to do for a new one.
                may_want = running.take_due_snapshot(io) && running.raft.internals().sends_snapshots();
                if may_want {
                    continue;
                }
                break;
            }
            match self.carry_out(context) {
                Ok(has_only_sent) => may_want = !(A::DRAINS_AT_ONCE && has_only_sent),
                Err(reason) => return self.halt(reason, context),
            }
        }
        if !self.disk.is_empty() {
            for (id, request) in self.disk.drain() {
                context.emit(Output::Disk { id, request });
            }
        }
    }

    /// Carries out the outputs, as far as they need not wait for a write, and applies committed
    /// entries. Returns whether there were only messages, so that the implementation has not been
    /// told anything.
    ///
    /// # Errors
    /// When an entry cannot be applied. The error says why.
    #[inline(never)]
    fn carry_out(&mut self, context: &mut Context<'_>) -> Result<bool, String> {
        let Phase::Running(running) = &mut self.phase else { return Ok(false) };
        for entries in self.outputs.writes.iter().filter_map(|write| write.entries.as_ref()) {
            if let Err(error) = entries.check_order() {
                Abort::broken(Broken::TermOrder, format!("wrote a log with an {error}")).raise();
            }
            running.raise_format(formats::newest::<S>(entries), context);
        }
        // These messages do not depend on the writes below, so they leave first: a store that blocks
        // would delay them.
        for (to, message, after) in self.outputs.take_sends(running.writes_first) {
            let bytes = frame::in_format(Frame::Message(&message).encode(), running.format);
            context.emit_after(after, Output::Send { to, bytes });
        }
        // Mostly there are only messages.
        if self.outputs.is_empty() && running.backlog.is_empty() {
            return Ok(true);
        }
        if let Some((last, bytes)) = self.outputs.received_snapshot.take() {
            let io = &mut Io { store: &mut self.store, disk: &mut self.disk, context };
            return running.save_received_snapshot(last, bytes, io).map(|()| false);
        }
        for (position, name, content) in self.outputs.values.drain(..) {
            self.store.set_value(running.writes + 1 + position, name, content);
        }
        for write in &mut self.outputs.writes {
            running.skip_needless_snapshot(write);
        }
        for write in self.outputs.writes.drain(..) {
            running.writes += 1;
            running.snapshots.note_write(running.writes, &write);
            if write.snapshot.is_some() {
                running.backlog.clear();
            }
            self.store.append(running.writes, &write, &mut self.disk);
        }
        let promises = self.outputs.promises.drain(..);
        running.promises.extend(promises.map(|(to, message)| (running.writes, to, message)));
        running.send_durable_promises(context);
        if running.waits_for_write() {
            // A store that blocks has already written, and reports that in the next round.
            return Ok(false);
        }
        if !self.outputs.typed.is_empty() {
            for (to, message) in self.outputs.typed.drain(..) {
                context.emit(Output::SendTyped { to, message });
            }
        }
        for send in self.outputs.snapshots.drain(..) {
            running.send_snapshot(send, context);
        }
        running.backlog.append(&mut self.outputs.committed);
        running.apply(&mut Io { store: &mut self.store, disk: &mut self.disk, context })?;
        running.note_reads(&mut self.outputs.reads, context);
        Ok(false)
    }
}
