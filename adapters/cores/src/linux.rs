//! Claims a core with a file lock, and sets the affinity of a thread.

use std::{
    cell::RefCell,
    fs::File,
    num::NonZeroI32,
    rc::{Rc, Weak},
    thread,
    time::Duration,
};

use rustix::{
    fs::{FlockOperation, flock},
    thread::{CpuSet, Pid, sched_getaffinity, sched_getcpu, sched_setaffinity},
};

thread_local! {
    static CURRENT: RefCell<Weak<Pin>> = const { RefCell::new(Weak::new()) };
}

/// The thread stays on its core until this is dropped, which is at the end of a run at the latest.
#[derive(Debug)]
pub struct Pin {
    allowed: CpuSet,
    claim: File,
}

/// Other threads and commands see this lock, and it leaves no file behind.
fn claim(core: usize) -> Option<File> {
    let folder = File::open(format!("/sys/devices/system/cpu/cpu{core}")).ok()?;
    flock(&folder, FlockOperation::NonBlockingLockExclusive).ok().and(Some(folder))
}

impl Pin {
    /// Pins this thread, unless it is pinned already. Returns `None` if each core that the user allows is taken.
    pub fn of_thread() -> Option<Rc<Self>> {
        CURRENT.with_borrow(Weak::upgrade).or_else(Self::new)
    }

    fn new() -> Option<Rc<Self>> {
        let allowed = sched_getaffinity(None).ok()?;
        #[expect(
            clippy::disallowed_methods,
            reason = "Linux wakes a thread on an idle core, and also sees other containers"
        )]
        thread::sleep(Duration::from_micros(1));
        let mut cores =
            (sched_getcpu()..CpuSet::MAX_CPU).chain(0..CpuSet::MAX_CPU).filter(|core| allowed.is_set(*core));
        let (core, claim) = cores.find_map(|core| Some((core, claim(core)?)))?;
        let mut only = CpuSet::new();
        only.set(core);
        sched_setaffinity(None, &only).ok()?;
        let pin = Rc::new(Self { allowed, claim });
        CURRENT.set(Rc::downgrade(&pin));
        Some(pin)
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        _ = sched_setaffinity(None, &self.allowed);
        // A child that another thread is just starting has a copy of the descriptor.
        _ = flock(&self.claim, FlockOperation::Unlock);
    }
}

/// Moves one of our processes to the cores of this thread.
pub fn attract(process: NonZeroI32) {
    let Some(process) = Pid::from_raw(process.get()) else { return };
    _ = sched_getaffinity(None).and_then(|own| sched_setaffinity(Some(process), &own));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allowed_cores() -> Vec<usize> {
        let allowed = sched_getaffinity(None).unwrap();
        (0..CpuSet::MAX_CPU).filter(|core| allowed.is_set(*core)).collect()
    }

    #[test]
    fn a_pin_lasts_until_its_last_user_ends_and_keeps_others_off_its_core() {
        let before = allowed_cores();
        let [first, second] = [Pin::of_thread(), Pin::of_thread()];
        if first.is_none() {
            // Other processes have claimed all cores.
            drop(second);
            return assert_eq!(allowed_cores(), before);
        }
        drop(first);
        let [core] = allowed_cores()[..] else { panic!("the thread is not pinned") };
        assert_eq!(thread::spawn(allowed_cores).join().unwrap(), [core]);
        assert!(claim(core).is_none());

        drop(second);
        assert_eq!(allowed_cores(), before);
    }
}
