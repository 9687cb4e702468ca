//! Aborts runs in progress when a time limit is reached or a signal is received.
//!
//! A single run of a slow implementation can take minutes, so checking between runs is not enough.
//! A [`Cutoff`] applies to a thread. Once it is due, every cluster on that thread stops within a
//! few process inputs, as if a check had failed.
//!
//! Invariant: no conclusions are drawn from a run that was cut off, and [`Cutoff::apply`] discards
//! such results. A cutoff therefore only affects how much work is done, never the outcome of a run.

use std::{cell::RefCell, fmt, sync::Arc};

/// The name of the check in the verdict of a run that was cut off.
pub(crate) const CHECK: &str = "Cutoff";

thread_local! {
    static CURRENT: RefCell<Cutoff> = const { RefCell::new(Cutoff::NEVER) };
}

/// A condition that determines when work must stop.
#[derive(Clone)]
pub struct Cutoff(Option<Arc<dyn Fn() -> bool + Send + Sync>>);

impl Cutoff {
    /// A cutoff that is never due.
    pub const NEVER: Self = Self(None);

    /// Creates a cutoff that is due when `is_due` returns `true`. Once the function has returned
    /// `true`, it must keep doing so.
    pub fn when(is_due: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        wavetank_process::waiting::stop_waiting_when(has_come);
        Self(Some(Arc::new(is_due)))
    }

    /// Returns the current thread's cutoff. When handing work to other threads, pass the cutoff
    /// along with it.
    pub fn current() -> Self {
        CURRENT.with_borrow(Clone::clone)
    }

    /// Returns a cutoff that is due as soon as either of the two is.
    #[must_use]
    pub fn or(&self, other: &Self) -> Self {
        let both = [self.clone(), other.clone()];
        Self::when(move || both.iter().any(Self::is_due))
    }

    /// Returns `true` if work must stop.
    pub fn is_due(&self) -> bool {
        self.0.as_ref().is_some_and(|is_due| is_due())
    }

    /// Runs `work` and returns its result, or `None` if this cutoff becomes due before the work
    /// finishes.
    pub fn apply<T>(&self, work: impl FnOnce() -> T) -> Option<T> {
        if self.is_due() {
            return None;
        }
        let result = self.enter(work);
        (!self.is_due()).then_some(result)
    }

    /// Runs `work` with this as the [current](Self::current) cutoff. Use this for work that checks
    /// the cutoff itself and returns its best result so far, such as shrinking, explaining,
    /// exploring or model checking.
    pub fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        /// Restores the outer cutoff, also after a panic.
        struct Outer(Cutoff);
        impl Drop for Outer {
            fn drop(&mut self) {
                CURRENT.set(self.0.clone());
            }
        }
        let _outer = Outer(CURRENT.replace(self.clone()));
        work()
    }
}

impl fmt::Debug for Cutoff {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cutoff").finish_non_exhaustive()
    }
}

/// Returns `true` if the current thread's cutoff is due.
pub fn has_come() -> bool {
    CURRENT.with_borrow(Cutoff::is_due)
}
