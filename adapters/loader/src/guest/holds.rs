//! Holds a thread before a system call or a lock, while the others continue.
//!
//! A *place* is named after two functions and the kind of the call, as in `commit/append:sync`. The
//! simulator requests either a specific place, or a class of places and a seed.
//! The classes are the same as for Go services. A thread is held at its first
//! arrival, so a scenario that names the chosen place gives the same run.

use linux_raw_sys::general::*;
use litemap::LiteMap;
use wavetank_linux::{Quiet, Random};
use wavetank_process::preemption::{Hold, PlaceClass};
use xxhash_rust::xxh3::xxh3_64;

use super::{Guest, call::Call, futexes, locks::LOCK_CALL, threads::Wait};
use crate::protocol::{Function, Report};

/// A place is rare until it has been reached more often than this.
const RARE_VISITS: usize = 3;

/// One in this many places is chosen. A binary has far fewer places than a Go service has locks.
const RARE_ODDS: usize = 6;
const SOON_ODDS: usize = 4;

/// Watching locks is slow, and they would crowd out all other places. So only one in this many lotteries includes
/// them, and only the next so many.
const LOCK_LOTTERY_ODDS: u64 = 3;
const LOCKS_PER_LOTTERY: usize = 10_000;

const NAMED_FUNCTIONS: usize = 2;
const HASHED_FUNCTIONS: usize = 12;

#[derive(Default)]
struct Place {
    visits: usize,
    /// Whether a thread that changes files has reached it.
    is_storage: bool,
    /// Whether the current lottery has already considered this place. Each place gets one chance.
    is_drawn: bool,
}

/// Returns `n` if a place is chosen with a probability of 1 in `n`, or `None` if it is not eligible.
type Odds = fn(&Place) -> Option<usize>;

#[derive(Default)]
pub(super) struct Holds {
    pub(super) are_over: bool,
    places: LiteMap<String, Place>,
    wanted: Vec<String>,
    lottery: Option<(Odds, Random)>,
    locks_left: usize,
}

/// Returns the kind of a call before which a thread can be held, and whether it changes files.
fn kind_of(call: Call) -> Option<(&'static str, bool)> {
    Some(match call.number {
        __NR_fsync | __NR_fdatasync | __NR_msync => ("sync", true),
        __NR_renameat | __NR_renameat2 => ("rename", true),
        __NR_unlinkat => ("remove", true),
        __NR_ftruncate => ("truncate", true),
        __NR_openat if call.flags(2) & O_CREAT != 0 => ("create", true),
        __NR_pwrite64 | __NR_pwritev | __NR_pwritev2 | __NR_io_submit => ("write", true),
        __NR_write | __NR_writev => ("write", false),
        __NR_sendto | __NR_sendmsg => ("send", false),
        __NR_read | __NR_pread64 | __NR_recvfrom | __NR_recvmsg => ("read", false),
        LOCK_CALL => ("lock", false),
        __NR_connect => ("connect", false),
        __NR_futex if futexes::operation(call) == FUTEX_WAKE => ("wake", false),
        __NR_futex | __NR_sched_yield | __NR_clock_nanosleep => ("wait", false),
        _ => return None,
    })
}

fn odds_if_rare(place: &Place) -> Option<usize> {
    (place.visits <= RARE_VISITS).then_some(RARE_ODDS)
}

impl Holds {
    pub(super) fn want(&mut self, hold: Hold) {
        let (class, random) = match hold {
            Hold::At(place) => return self.wanted.push(place),
            Hold::In(class, seed) => {
                self.locks_left = if seed.is_multiple_of(LOCK_LOTTERY_ODDS) { LOCKS_PER_LOTTERY } else { 0 };
                (class, Random::new(seed))
            }
        };
        let odds: Odds = match class {
            PlaceClass::Rare => odds_if_rare,
            PlaceClass::RareStorage => |place| odds_if_rare(place).filter(|_| place.is_storage),
            // Frequently visited places, such as heartbeats, are less likely to be chosen.
            PlaceClass::Soon => |place| Some(SOON_ODDS + place.visits / SOON_ODDS),
            PlaceClass::Storage => return self.want_frequent(true, random),
            PlaceClass::Any => return self.want_frequent(false, random),
        };
        self.places.iter_mut().for_each(|(_, place)| place.is_drawn = false);
        self.lottery = Some((odds, random));
    }

    pub(super) fn watch_locks(&self) -> bool {
        let are_drawn = self.lottery.is_some() && 0 < self.locks_left;
        !self.are_over && (are_drawn || self.wanted.iter().any(|place| place.ends_with(":lock")))
    }

    fn want_frequent(&mut self, needs_storage: bool, mut random: Random) {
        let fits =
            |(_, place): &(_, &Place)| RARE_VISITS < place.visits && (place.is_storage || !needs_storage);
        let position = random.below(self.places.iter().filter(fits).count().max(1));
        self.wanted.extend(self.places.iter().filter(fits).nth(position).map(|(name, _)| name.clone()));
    }

    /// Returns `true` if the thread that has reached this known place is to be held.
    fn visit(&mut self, name: &str, changes_files: bool) -> bool {
        let place = self.places.get_mut(name).expect("it is known");
        place.visits += 1;
        place.is_storage |= changes_files;
        if let Some(position) = self.wanted.iter().position(|wanted| wanted == name) {
            self.wanted.remove(position);
            return true;
        }
        let wins = |(odds, random): &mut (Odds, Random)| {
            let odds = odds(place).filter(|_| !place.is_drawn);
            place.is_drawn |= odds.is_some();
            odds.is_some_and(|odds| random.below(odds) == 0)
        };
        self.lottery.take_if(wins).is_some()
    }
}

impl Guest {
    /// Returns `true` if the current thread has to wait before this call.
    pub(super) fn is_held_before(&mut self, call: Call) -> bool {
        let Some((kind, changes_files)) = kind_of(call).filter(|_| !self.holds.are_over) else {
            return false;
        };
        self.holds.locks_left = self.holds.locks_left.saturating_sub((call.number == LOCK_CALL).into());
        self.thread().changes_files |= changes_files;
        let stack = self.stack(NAMED_FUNCTIONS);
        let [functions, former] =
            Function::innermost(stack.iter().map(|frame| &frame.function)).map(|mut names| {
                names.reverse();
                names.join("/")
            });
        // Skip calls with none of the program's own functions on the stack. Holding the language
        // runtime would usually stop the whole process, which a pause already tests.
        if functions.is_empty() {
            return false;
        }
        let mut name = format!("{functions}:{kind}");
        let is_former = |wanted: &&String| **wanted == format!("{former}:{kind}");
        if let Some(wanted) = self.holds.wanted.iter().find(is_former) {
            name.clone_from(wanted);
        }
        if !self.holds.places.contains_key(&name) {
            self.holds.places.insert(name.clone(), Place::default());
            self.link.send(&Report::Place(name.clone()));
        }
        let changes_files = self.thread().changes_files;
        let is_held = self.holds.visit(&name, changes_files);
        if is_held {
            self.link.send(&Report::Held(name, format!("the {kind} in {functions}")));
        }
        is_held
    }

    /// Identifies the code that is about to change a file, so that the simulator can aim crashes at it.
    pub(super) fn report_stack(&mut self, call: Call) {
        let may_change_file = match call.number {
            // Only logs, sockets and pipes have an outlook.
            __NR_write | __NR_writev => {
                self.link.outlooks.get(call.int(0) as usize).is_none_or(|it| *it == (Quiet::No as u8, false))
            }
            __NR_openat => call.flags(2) & (O_CREAT | O_TRUNC) != 0,
            __NR_mkdirat | __NR_linkat | __NR_symlinkat | __NR_truncate | __NR_fallocate => true,
            _ => kind_of(call).is_some_and(|(_, changes_files)| changes_files),
        };
        if may_change_file && !self.launch.is_client {
            let offsets = Vec::from_iter(
                self.stack(HASHED_FUNCTIONS).iter().flat_map(|frame| frame.offset.to_le_bytes()),
            );
            self.link.send(&Report::Stack(xxh3_64(&offsets)));
        }
    }

    pub(super) fn resume_held(&mut self) {
        self.holds.wanted.clear();
        self.holds.lottery = None;
        for thread in self.threads.all.iter_mut().filter(|thread| thread.wait == Some(Wait::Held)) {
            thread.repeat_call();
        }
    }
}
