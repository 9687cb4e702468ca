//! The odds and sizes that shape the random run of a service.
//!
//! Each run draws its own values from wide ranges (swarm testing), because a fixed value only suits the bugs on
//! which it was tuned. A Raft's episodes get the middle of each range.

/// A probability.
#[derive(Clone, Copy, Debug)]
pub struct Percent(pub u64);

impl From<u64> for Percent {
    fn from(percent: u64) -> Self {
        Self(percent)
    }
}

macro_rules! drawn {
    ($(#[$about:meta])+ $name:ident { $($(#[$doc:meta])+ $field:ident: $type:ty = $low:literal..=$high:literal,)+ }) => {
        $(#[$about])+
        #[derive(Clone, Copy, Debug)]
        pub struct $name { $($(#[$doc])+ pub $field: $type,)+ }

        impl $name {
            /// `below` chooses a number below its argument.
            pub fn draw(mut below: impl FnMut(u64) -> u64) -> Self {
                Self { $($field: ($low + below($high + 1 - $low)).into(),)+ }
            }
        }
    };
}

drawn! {
    /// What clients ask for.
    RequestOdds {
        /// A request is one of the service's own.
        own_request: Percent = 10..=45,
        /// It begins a long operation.
        long_operation: Percent = 2..=16,
        /// It begins a maintenance task.
        maintenance: Percent = 2..=20,
        /// The run omits a long operation or a task, which may hide another's bugs. It never omits requests,
        /// because they often depend on each other.
        omitted: Percent = 10..=55,
        /// A request avoids the few busy keys, where later writes would soon hide any damage.
        quiet_key: Percent = 15..=50,
        /// The number of such keys.
        quiet_keys: u64 = 8..=16,
        /// Such a write goes to a key that is written only once.
        new_key: Percent = 25..=75,
        /// A write is a delete, if the service has them.
        delete: Percent = 5..=35,
        /// A write is an append, if the service has them.
        append: Percent = 5..=35,
    }
}

drawn! {
    /// Where faults strike, and how episodes continue.
    FaultOdds {
        /// Faults may strike before the first writes.
        early: Percent = 0..=25,
        /// A crash, a power loss or a stop waits for a place that changes a file.
        at_place: Percent = 50..=95,
        /// It strikes at one in this many new places. With a low value, it seldom gets to the end of a long task.
        new_places: u64 = 2..=12,
        /// Its chance falls with this power of a place's visits. With 2, a busy place gets hardly more crashes
        /// than one that is reached once.
        decay: u64 = 1..=2,
        /// A power loss waits for a record that it can tear. Most records fit into one sector.
        tear: Percent = 10..=50,
        /// A crash strikes all servers. Nothing else destroys every copy of an unsynced write.
        outage: Percent = 0..=20,
        /// A crashed server stays down for long enough to fall behind.
        long_downtime: Percent = 10..=60,
        /// A fault takes its main form, such as the pause of a leader in the middle of a read.
        usual: Percent = 50..=95,
        /// It takes one of two forms that are equally useful.
        either: Percent = 20..=80,
        /// It takes a form that is slow, or seldom shows anything new.
        unusual: Percent = 5..=50,
        /// A power loss stops waiting for a write that leaves unsynced data.
        gives_up: Percent = 4..=12,
        /// The election timeouts for which a stopped server stays down, at most.
        downtime: u64 = 1..=5,
        /// The same for a stalled disk, or a paused operation.
        stall: u64 = 3..=9,
        /// The same for a preempted thread, and for the wait until it reaches a rare place.
        preemption: u64 = 2..=14,
        /// How often an episode repeats its step: it deposes a leader, tears an append, or damages a file.
        repetitions: u64 = 1..=3,
        /// The writes that a leader gets after it is cut off, so that its log outgrows that of its successor.
        uncommitted_writes: u64 = 8..=24,
    }
}
