//! A second thread, which waits in a call on the real Linux while the sequence continues.

use std::{fs::File, os::unix::fs::FileExt as _, process, sync::mpsc, thread, time::Duration};

use linux_raw_sys::general::*;

use super::raw::{Linux, let_interrupt};
use crate::request::{Reply, Request, int_at, ints};

pub(super) struct Waiter {
    requests: mpsc::Sender<Request>,
    replies: mpsc::Receiver<Reply>,
    thread: i32,
    /// Its files `stat` and `syscall` in `/proc`.
    files: [File; 2],
}

fn beginning(file: &File) -> String {
    let mut bytes = [0; 40];
    let count = file.read_at(&mut bytes, 0).unwrap();
    String::from_utf8_lossy(&bytes[..count]).into_owned()
}

impl Waiter {
    pub(super) fn new(linux: &mut Linux) -> Self {
        // The model performs each call whole. On one processor, and as a batch job, this thread does not run in
        // the middle of the call that wakes it either.
        let processor = int_at(&call!(linux, __NR_getcpu, ints(&[0])).buffers[0], 0) as usize;
        let mut mask = vec![0; processor / 8 + 1];
        mask[processor / 8] = 1 << (processor % 8);
        call!(linux, __NR_sched_setaffinity, 0, mask.len(), mask).value();

        let_interrupt(SIGUSR1.cast_signed());
        let (requests, received) = mpsc::channel();
        let (sender, replies) = mpsc::channel();
        thread::spawn(move || {
            let mut linux = Linux::new();
            call!(linux, __NR_sched_setscheduler, 0, SCHED_BATCH, ints(&[0])).value();
            received.into_iter().try_for_each(|request| sender.send(linux.call(request)))
        });
        requests.send(request!(__NR_gettid)).unwrap();
        let thread = replies.recv().unwrap().value();
        let files =
            ["stat", "syscall"].map(|name| File::open(format!("/proc/self/task/{thread}/{name}")).unwrap());
        Self { requests, replies, thread, files }
    }

    pub(super) fn begin(&self, request: Request) {
        self.requests.send(request).unwrap();
    }

    /// Returns the reply to this request, or `None` once the thread sleeps in it.
    pub(super) fn settle(&self, request: &Request) -> Option<Reply> {
        let asleep = format!("{} ", request.number);
        loop {
            // A thread that is being woken still shows its call, but no longer the state S.
            if beginning(&self.files[0]).contains(") S ") && beginning(&self.files[1]).starts_with(&asleep) {
                return None;
            }
            if let Ok(reply) = self.replies.recv_timeout(Duration::from_micros(20)) {
                return Some(reply);
            }
        }
    }

    /// Ends the call in which the thread sleeps.
    pub(super) fn interrupt(&self, linux: &mut Linux) {
        call!(linux, __NR_tgkill, process::id(), self.thread, SIGUSR1).value();
        self.replies.recv().unwrap();
    }
}
