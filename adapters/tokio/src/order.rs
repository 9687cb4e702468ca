//! Schedules a server's tasks so that those that send messages run before those that write files.
//!
//! A task that syncs a file blocks the simulated server's only thread. On a real server, other
//! tasks would send their messages in the meantime. If the writing task simply ran first, every
//! message would be sent after the write, even if nothing in the Raft enforces that order. Two
//! rules prevent this:
//!
//! - Tasks that respond to servers and clients run as soon as they are ready, before all other
//!   tasks.
//! - A task that has accessed files yields to other tasks. So does a new task, if an earlier one that was
//!   spawned by the same line of code has accessed files.
//!
//! tokio cannot skip a task's turn, so a task yields only at one of tokio's locks, channels or timers.
//!
//! Invariant: tasks really do run in this order, and tokio does not guarantee any other. A Raft
//! that waits for its writes therefore never causes a false positive.

use tokio::runtime::Builder;

/// Makes a runtime follow the rules, and call `after_turn` after each turn of a task. Tasks that answer
/// must be on a `LocalSet`.
#[cfg_attr(not(tokio_unstable), expect(unused_variables, reason = "only the flag shows the turns"))]
pub(crate) fn arrange(builder: &mut Builder, after_turn: fn(tokio::task::Id)) {
    // After this many other tasks, tokio looks at the future in `block_on`, which runs the `LocalSet`.
    builder.event_interval(1);
    #[cfg(tokio_unstable)]
    builder
        .on_task_spawn(|task| writers::spawned(task.id(), task.spawned_at()))
        .on_before_task_poll(|task| {
            crate::panics::set_unwound(false);
            writers::before_turn(task.id());
        })
        .on_after_task_poll(move |task| {
            writers::after_turn(task.id(), task.spawned_at());
            after_turn(task.id());
        })
        .on_task_terminate(|task| {
            crate::panics::task_or_thread_ends();
            writers::ends(task.id());
        });
}

#[cfg(tokio_unstable)]
mod writers {
    use std::{
        cell::{Cell, RefCell},
        collections::BTreeSet,
        hash::{BuildHasherDefault, DefaultHasher},
        panic::Location,
        pin::pin,
        task::{Context, Waker},
    };

    use tokio::{
        runtime::Handle,
        task::{Id, coop},
    };
    use wavetank_process::fs::simulated::count_operations;

    /// How often in a row a task lets the others go first. Each time, a message passes through one
    /// more task. Without a limit, two writers would wait for each other for ever.
    const MOST_DELAYS: u32 = 8;

    /// A line may spawn both writers and senders, in a wrapper of `tokio::spawn`. With fewer delays, its
    /// senders still overtake the tasks that are known to write.
    const MOST_DELAYS_OF_NEW_TASK: u32 = MOST_DELAYS / 2;

    /// Where a task was spawned.
    type Origin = &'static Location<'static>;

    #[derive(Default)]
    struct Writer {
        /// If not, only its origin suggests that it will.
        has_used_files: bool,
        /// How often it was delayed since its last full turn.
        delays: u32,
    }

    /// A Raft may spawn thousands. The hasher takes none of the server's random numbers.
    #[expect(clippy::disallowed_types, reason = "it is never iterated")]
    type Writers = std::collections::HashMap<Id, Writer, BuildHasherDefault<DefaultHasher>>;

    thread_local! {
        static WRITERS: RefCell<Writers> = const { RefCell::new(Writers::with_hasher(BuildHasherDefault::new())) };
        /// The origins of the tasks that have used files.
        static ORIGINS: RefCell<BTreeSet<Origin>> = const { RefCell::new(BTreeSet::new()) };
        /// The number of file operations when the present turn began.
        static OPERATIONS: Cell<u64> = const { Cell::new(0) };
        /// The task that has ended last. tokio reports that before the end of its turn.
        static ENDED: Cell<Option<Id>> = const { Cell::new(None) };
    }

    pub(super) fn spawned(task: Id, origin: Origin) {
        if ORIGINS.with_borrow(|origins| origins.contains(origin)) {
            WRITERS.with_borrow_mut(|writers| writers.insert(task, Writer::default()));
        }
    }

    pub(super) fn before_turn(task: Id) {
        OPERATIONS.set(count_operations());
        WRITERS.with_borrow_mut(|writers| {
            let Some(writer) = writers.get_mut(&task) else { return };
            let most = if writer.has_used_files { MOST_DELAYS } else { MOST_DELAYS_OF_NEW_TASK };
            let others_can_run = 0 < Handle::current().metrics().worker_local_queue_depth(0);
            if others_can_run && writer.delays < most {
                writer.delays += 1;
                spend_budget();
            } else {
                writer.delays = 0;
            }
        });
    }

    pub(super) fn after_turn(task: Id, origin: Origin) {
        let has_used_files = OPERATIONS.get() < count_operations();
        if !has_used_files {
            return;
        }
        ORIGINS.with_borrow_mut(|origins| origins.insert(origin));
        if ENDED.get() != Some(task) {
            WRITERS.with_borrow_mut(|writers| writers.entry(task).or_default().has_used_files = true);
        }
    }

    pub(super) fn ends(task: Id) {
        ENDED.set(Some(task));
        WRITERS.with_borrow_mut(|writers| writers.remove(&task));
    }

    /// A task without a budget yields at its next channel, lock or timer of tokio, and goes to the
    /// end of the queue.
    fn spend_budget() {
        while coop::has_budget_remaining() {
            _ = pin!(coop::consume_budget()).poll(&mut Context::from_waker(Waker::noop()));
        }
    }
}
