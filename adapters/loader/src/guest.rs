//! The process that runs one guest. The first modules are utilities, and the later ones add methods
//! to [`Guest`].

#![expect(non_upper_case_globals, reason = "system calls have Linux's names")]

mod call;
mod host;
mod processor;
mod traps;
mod vdso;
mod spins;

mod link;
mod gaps;
mod threads;
mod clocks;
mod futexes;
mod signals;
mod timers;
mod assembly;
mod locks;
mod shortcuts;
mod code;
mod holds;
mod inspection;
mod forecasts;
mod forwarding;
mod polling;
mod views;
mod mounted;
mod signal_descriptors;
mod transfers;
mod computer;
mod paths;
mod memory;
mod start;
mod processes;
mod calls;
mod scheduler;

use wavetank_linux::Random;

use crate::protocol::{Ending, Launch, Order, Report};
use link::Link;

/// The state of a guest, apart from its memory and from what the simulated Linux has.
struct Guest {
    launch: Launch,
    link: Link,
    traps: traps::Traps,
    /// In nanoseconds since the start of the run. It is a little ahead of the simulator's clock.
    now: u64,
    /// The value of `now` when the process began.
    started: u64,
    /// For `rdrand`, and the seed that a program finds on its stack.
    entropy: Random,
    threads: threads::Threads,
    signals: signals::Signals,
    timers: timers::Timers,
    code: code::Code,
    holds: holds::Holds,
    inspection: inspection::Inspection,
    views: views::Views,
    mounted: mounted::Descriptors,
    space: memory::Space,
    turn: scheduler::Turn,
    gaps: gaps::Gaps,
    transfers: transfers::Transfers,
    /// The names that a client has created in its temporary folder.
    temporary_names: Vec<String>,
    /// The descriptor to which it writes the facts of its Raft.
    facts: Option<u64>,
}

pub(super) fn run() -> ! {
    let mut link = Link::new();
    let Order::Launch(launch) = link.receive() else { unreachable!("that order comes first") };
    let traps = traps::set_up().unwrap_or_else(|problem| {
        link.send(&Report::Ended(Ending::NotRun(problem.to_owned()), Vec::new()));
        // The simulator kills a loader that has ended.
        loop {
            link.receive();
        }
    });
    let mut guest = Guest {
        link,
        traps,
        now: 0,
        started: 0,
        entropy: Random::new(launch.seed),
        launch: *launch,
        threads: threads::Threads::default(),
        signals: signals::Signals::default(),
        timers: timers::Timers::default(),
        code: code::Code::default(),
        holds: holds::Holds::default(),
        inspection: inspection::Inspection::default(),
        views: views::Views::default(),
        mounted: mounted::Descriptors::default(),
        space: memory::Space::default(),
        turn: scheduler::Turn::default(),
        gaps: gaps::Gaps::default(),
        transfers: transfers::Transfers::default(),
        temporary_names: Vec::new(),
        facts: None,
    };
    guest.threads.next_id = guest.launch.process_id;
    host::raise_descriptor_limit();
    guest.await_input();
    guest.started = guest.now;
    if let Err(problem) = guest.start(start::STACK_LIMITS) {
        guest.end(Ending::NotRun(problem));
    }
    guest.schedule()
}
