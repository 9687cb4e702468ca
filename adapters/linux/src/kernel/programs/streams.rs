//! What programs with blocking sockets expect: complete transfers, timeouts, `ioctl` and `sendfile`.

use std::mem::offset_of;

use linux_raw_sys::{errno::*, general::*, ioctl::*, net::*};
use wavetank_fs::disk::SECTOR;

use super::{Attempt, READS, WRITES};
use crate::{
    call::{Call, Memory, Outcome, Stop, ensure, refused},
    descriptors::Object,
    device::Device,
    kernel::{Kernel, calls::dispatch, interfaces, transfer::Layout},
};

/// The commands for terminals fail on a real server too.
const TERMINAL: std::ops::Range<u32> = 0x5400..0x5500;

/// The maximum number of bytes that one `sendfile` transfers.
const MAX_SENT: u64 = 1 << 20;

/// Memory in which every buffer holds these bytes.
struct Source(Vec<u8>);

impl Memory for Source {
    fn read(&mut self, _: u64, length: Option<usize>) -> Option<Vec<u8>> {
        self.0.get(..length?).map(<[u8]>::to_vec)
    }

    fn write(&mut self, _: u64, _: &[u8]) {}
}

#[expect(non_upper_case_globals, reason = "these are Linux's names")]
impl Kernel {
    /// Performs a call. A blocking write, or a read with `MSG_WAITALL`, stays blocked until it is complete.
    pub(super) fn transfer_all(&mut self, attempt: &mut Attempt, call: &mut Call<'_>) -> Outcome {
        let number = attempt.number;
        let is_write = WRITES.contains(&number);
        let is_read = READS.contains(&number);
        let given_flags = match number {
            __NR_sendto | __NR_recvfrom => &mut call.args[3],
            __NR_sendmsg | __NR_recvmsg => &mut call.args[2],
            _ => &mut 0,
        };
        let flags = *given_flags as u32;
        // `MSG_MORE` only allows a delay.
        *given_flags &= !u64::from(MSG_WAITALL | MSG_MORE);
        // TCP returns the bytes so far, and keeps its error for the next call.
        let socket = attempt.open.and_then(|id| self.network.sockets.get(&id));
        if is_read && 0 < attempt.transferred && socket.is_some_and(|it| it.is_tcp() && it.has_only_error()) {
            return Ok(attempt.transferred as u64);
        }
        let outcome = dispatch(self, number.into(), call);
        if !(is_read || is_write || number == __NR_connect) {
            return outcome;
        }
        let open = self.descriptors.usable(call.int(0))?;
        let socket = self.network.sockets.get(&open.id);
        attempt.timeout = match socket {
            Some(socket) => socket.timeout(is_read),
            None => self.netlink_options.get(&open.id).and_then(|options| options.timeout(is_read)),
        };
        let is_stream = socket.is_some_and(|socket| socket.is_stream && !socket.has_packets)
            || matches!(open.object, Object::Pipe(_));
        let is_blocking = open.flags & O_NONBLOCK == 0 && flags & (MSG_DONTWAIT | MSG_PEEK) == 0;
        let wants_all = is_stream && is_blocking && (is_write || flags & MSG_WAITALL != 0);
        let count = match outcome {
            Ok(count @ 1..) if wants_all => count as usize,
            Ok(_) | Err(Stop::Error(_)) if 0 < attempt.transferred => return Ok(attempt.transferred as u64),
            _ => return outcome,
        };
        let buffers = match number {
            __NR_writev => call.vectors(call.args[1], call.args[2])?,
            __NR_sendmsg | __NR_recvmsg => {
                let [_, _, vectors, length] = call.read_words(call.args[1])?;
                call.vectors(vectors, length)?
            }
            _ => call.buffer(1),
        };
        attempt.transferred += count;
        if count == buffers.len() {
            return Ok(attempt.transferred as u64);
        }
        self.programs.partial_transfers += 1;
        Err(Stop::Blocked)
    }

    /// Answers `sendmmsg` or `recvmmsg` by transferring only the first message, which both calls
    /// are allowed to do.
    pub(crate) fn transfer_first_message(
        &mut self,
        call: &mut Call<'_>,
        transfer: fn(&mut Self, &mut Call<'_>) -> Outcome,
    ) -> Outcome {
        if call.flags(2) == 0 {
            return Ok(0);
        }
        call.args[2] = call.args[3];
        let length = transfer(self, call)? as u32;
        call.write(call.args[1] + offset_of!(mmsghdr, msg_len) as u64, &length.to_le_bytes())?;
        Ok(1)
    }

    pub(crate) fn recvmmsg(&mut self, call: &mut Call<'_>) -> Outcome {
        let id = self.socket_of(call)?;
        self.network.sockets[&id].take_error()?;
        const MSG_WAITFORONE: u64 = 0x1_0000;
        call.args[3] &= !MSG_WAITFORONE;
        self.transfer_first_message(call, Self::recvmsg)
    }

    pub(crate) fn ioctl(&mut self, call: &mut Call<'_>) -> Outcome {
        let open = self.descriptors.usable(call.int(0))?;
        match call.flags(1) {
            FIONBIO if call.read_int(call.args[2])? == 0 => open.flags &= !O_NONBLOCK,
            FIONBIO => open.flags |= O_NONBLOCK,
            command @ (FIOCLEX | FIONCLEX) => {
                self.descriptors.descriptor(call.int(0))?.closes_on_exec = command == FIOCLEX;
            }
            FIONREAD => {
                let unread = match &open.object {
                    Object::File(file) if self.disk.is_folder(file.node) => return Err(ENOTTY.into()),
                    Object::File(file) => {
                        self.disk.size(file.node).wrapping_sub(file.position(&self.disk, 0, SEEK_CUR)?)
                    }
                    Object::Pipe(end) => end.unread(),
                    Object::Socket => self.network.sockets[&open.id].next_read()?,
                    Object::Device(_) | Object::Event(_) => return Err(ENOTTY.into()),
                };
                call.write(call.args[2], &(unread as u32).to_le_bytes())?;
            }
            // The C library flushes each line to a terminal. Otherwise, a kill would lose failed assertions.
            TCGETS | TIOCGWINSZ if matches!(open.object, Object::Device(Device::Channel(_))) => (),
            command if interfaces::COMMANDS.contains(&command) => return self.describe_interfaces(call),
            command if TERMINAL.contains(&command) => return Err(ENOTTY.into()),
            command => return Err(refused(ENOTTY, &format!("ioctl {command:#x}"))),
        }
        Ok(0)
    }

    pub(crate) fn sendfile(&mut self, call: &mut Call<'_>) -> Outcome {
        let [target, _, offset_at, wanted, ..] = call.args;
        let sink = self.descriptors.usable(call.int(0))?;
        ensure(sink.flags & O_APPEND == 0 || matches!(sink.object, Object::Pipe(_)), EINVAL)?;
        let source = self.descriptors.usable(call.int(1))?;
        ensure(source.may_read(), EBADF)?;
        let Object::File(file) = &mut source.object else {
            return Err(refused(EINVAL, "sendfile without a file"));
        };
        let [offset] = match offset_at {
            0 => [file.position(&self.disk, 0, SEEK_CUR)?],
            _ => call.read_words(offset_at)?,
        };
        ensure(0 <= offset.cast_signed(), EINVAL)?;
        let bytes = file.read(&self.disk, source.flags, Some(offset), wanted.min(MAX_SENT) as usize)?;
        let any_address = SECTOR as u64;
        let args = [target, any_address, bytes.len() as u64, 0, 0, 0];
        let count = self.write(
            &mut Call { args, skipped: 0, is_repeated: false, memory: &mut Source(bytes) },
            Layout::Buffer,
            None,
        )?;
        match offset_at {
            0 => self.lseek(call.int(1), count.cast_signed(), SEEK_CUR)?,
            _ => call.write_words(offset_at, &[offset + count])?,
        };
        Ok(count)
    }
}
