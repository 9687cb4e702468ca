//! The builder that configures and runs a power-loss test.

use std::{
    env,
    fmt::Display,
    fs,
    io::{self, Write as _},
    path::Path,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use wavetank_fs::disk::Guarantees;

use crate::{
    disks::Disks,
    failure::{self, Failure},
    implementation::Implementation,
    key_value::KeyValue,
    mountpoint::Mountpoint,
    place::Place,
    plan::{Fault, Plan},
    process::{self, Again},
    report::Report,
    runner::Runner,
    search,
    stopwatch::Stopwatch,
};

/// The variable that says how often power is lost, for example overnight.
const POWER_LOSSES: &str = "WAVETANK_POWER_LOSSES";

/// The variable that limits the seconds for reducing a failure.
const SHRINK: &str = "WAVETANK_SHRINK";

/// How long a test runs before it says how far it is, and how often it does so then.
const PROGRESS: Duration = Duration::from_secs(10);

/// A power-loss test for a store. See the [crate documentation](crate) for an example.
#[must_use = "a power-loss test does nothing until it is run"]
pub struct PowerLoss {
    implementation: Box<dyn Implementation>,
    pub(crate) plan: Plan,
}

impl std::fmt::Debug for PowerLoss {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PowerLoss").field("plan", &self.plan).finish_non_exhaustive()
    }
}

impl PowerLoss {
    /// Creates a test for a key-value store.
    ///
    /// - `open` opens the store in the given folder, creating it if necessary.
    /// - `write` stores a value under a key, replacing any existing value. The value must be
    ///   durable by the time it returns.
    /// - `read` returns the value of a key, if there is one.
    pub fn new<S, V, E, F, G>(
        open: impl Fn(&Path) -> Result<S, E> + 'static,
        write: impl Fn(&mut S, &str, &[u8]) -> Result<(), F> + 'static,
        read: impl Fn(&mut S, &str) -> Result<Option<V>, G> + 'static,
    ) -> Self
    where
        S: 'static,
        V: AsRef<[u8]> + 'static,
        E: Display + 'static,
        F: Display + 'static,
        G: Display + 'static,
    {
        Self::of(KeyValue { open, write, read })
    }

    /// Creates a test for any other kind of store.
    pub fn of(implementation: impl Implementation + 'static) -> Self {
        let plan = Plan { power_losses: 300, shrinks: Duration::from_secs(5), ..Plan::default() };
        Self { implementation: Box::new(implementation), plan }
    }

    /// Creates a test for a Raft log store, similar to the one that wavetank's `Harness::storage`
    /// runs in a simulation. Unlike that test, this one does not require the store to use
    /// `wavetank_fs` or to support simulation.
    #[cfg(feature = "raft")]
    pub fn storage<S: wavetank_process::Storage>() -> Self {
        Self::of(crate::storage::LogStore::<S>(std::marker::PhantomData))
    }

    /// Sets the approximate number of power losses to test. The default is 300.
    pub fn power_losses(mut self, count: u64) -> Self {
        self.plan.power_losses = count;
        self
    }

    /// Skips power losses before the first write is acknowledged. Many stores cannot be opened if a
    /// power loss interrupts their creation; use this option to look for other bugs in such a
    /// store.
    pub fn skip_creation(mut self) -> Self {
        self.plan.skips_creation = true;
        self
    }

    /// Adds a kind of fault to inject. Only some of the seeds use each fault.
    pub fn fault(mut self, fault: Fault) -> Self {
        self.plan.faults.push(fault);
        self
    }

    /// Sets the file system whose guarantees the store may rely on. The default guarantees only
    /// what the man pages do.
    pub fn file_system(mut self, file_system: Guarantees) -> Self {
        self.plan.file_system = file_system;
        self
    }

    /// Declares an environment variable that the store depends on. The commands in a failure report
    /// then set the variable to the value it had during the test.
    pub fn variable(mut self, name: &'static str) -> Self {
        self.plan.variables.push(name);
        self
    }

    /// Runs the test.
    ///
    /// The store runs in subprocesses, which re-execute the current binary up to this call. This
    /// method must therefore be called on the test function's thread. Any code before the call also
    /// runs in each subprocess, with a different working directory.
    ///
    /// # Panics
    /// Panics with a failure report if the store loses data. Also panics if the store could not be
    /// tested, for example because FUSE is unavailable.
    #[track_caller]
    pub fn run(self) {
        let place = Place::here();
        match self.test(&place) {
            Ok(report) => println!("{}: {report}", place.name()),
            Err(failure) => panic!("{failure}"),
        }
    }

    /// Runs the test and returns the result instead of panicking.
    ///
    /// If a function contains several power-loss tests, it must not inspect any result until the
    /// last test has finished. This is because a test returns an empty result in the subprocesses
    /// started by the other tests.
    ///
    /// # Errors
    /// Returns an error if the store lost data or could not be tested.
    #[track_caller]
    pub fn try_run(&self) -> Result<Report, Failure> {
        self.test(&Place::here())
    }

    pub(crate) fn test(&self, place: &Place) -> Result<Report, Failure> {
        if !process::runs_tests(&*self.implementation, place) {
            return Ok(Report::default());
        }
        if let Some(folder) = env::var_os(failure::FOLDER) {
            return self.open_again(Path::new(&folder), place);
        }
        let again = Again::new(place).ok_or_else(|| {
            let reason = "the current thread has no name, so a subprocess cannot locate this test. Call \
                          `run` on the test function's thread";
            Failure::Unusable(reason.to_owned())
        })?;
        let mut plan = self.plan.clone();
        let number = |variable: &str| match env::var(variable) {
            Ok(text) => text.trim().parse().map(Some).map_err(|_| {
                let expected = format!("expected a whole number, as in {variable}=16");
                Failure::Unusable(format!("the environment variable {variable} is {text:?}; {expected}"))
            }),
            Err(_) => Ok(None),
        };
        plan.seed = number(failure::SEED)?.or(plan.seed);
        plan.power_losses = number(POWER_LOSSES)?.unwrap_or(plan.power_losses);
        plan.shrinks = number(SHRINK)?.map_or(plan.shrinks, Duration::from_secs);

        static MOUNTED: AtomicU64 = AtomicU64::new(0);
        let mounted = MOUNTED.fetch_add(1, Ordering::Relaxed);
        let root = env::temp_dir().join(format!("power-loss-{}-{mounted}", std::process::id()));
        let unusable = |error| Failure::Unusable(format!("{}: {error}", root.display()));
        let mountpoint = Mountpoint::new(&root).map_err(unusable)?;
        let runner = Runner::new(Disks::on(mountpoint, 0).map_err(Failure::NotTested)?, again);
        let (name, stopwatch, mut told) = (place.name(), Stopwatch::start(), 1);
        let tell = |lost: u64| {
            if PROGRESS * told <= stopwatch.elapsed() {
                told += 1;
                _ = writeln!(io::stderr(), "{name}: {lost} power losses tested so far, no data lost");
            }
        };
        search::search(&plan, &runner, place, tell)
    }

    /// Opens a store that an earlier failure has kept, in this process, so that a debugger sees it.
    fn open_again(&self, folder: &Path, place: &Place) -> Result<Report, Failure> {
        let unusable = |error: io::Error| Failure::Unusable(format!("{}: {error}", folder.display()));
        let copy = folder.join("opened");
        if copy.exists() {
            fs::remove_dir_all(&copy).map_err(unusable)?;
        }
        let Some(expected) = failure::kept(folder, &copy, place).map_err(unusable)? else {
            return Ok(Report::default());
        };
        println!("opening a copy of the store in {}", copy.display());
        env::set_current_dir(&copy).map_err(unusable)?;
        let found = self.implementation.read(&copy).map_err(|error| error.to_string());
        let checked = found.and_then(|items| expected.check(&items).map_err(|wrong| wrong.details));
        checked.map(|()| Report::default()).map_err(Failure::StillDamaged)
    }
}
