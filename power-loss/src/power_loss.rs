//! The test of a few lines.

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

/// The variable that makes a test fail where there is no FUSE.
const REQUIRED: &str = "WAVETANK_REQUIRE_FUSE";

/// How long a test runs before it says how far it is, and how often it does so then.
const PROGRESS: Duration = Duration::from_secs(10);

/// A test of a store. See the [crate's page](crate).
#[must_use = "nothing is tested until it is run"]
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
    /// Tests a store for keys and values.
    ///
    /// - `open` opens the store in a folder, or makes a new one there.
    /// - `write` writes a value under a key, which may have one already. When it returns, the value
    ///   is durable.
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

    /// Tests any other kind of store.
    pub fn of(implementation: impl Implementation + 'static) -> Self {
        let plan = Plan { power_losses: 300, shrinks: Duration::from_secs(5), ..Plan::default() };
        Self { implementation: Box::new(implementation), plan }
    }

    /// Tests a log store for a Raft, as `Harness::storage` of wavetank does in a simulation. This
    /// one needs neither `wavetank_fs` nor a store that can be simulated.
    #[cfg(feature = "raft")]
    pub fn storage<S: wavetank_process::Storage>() -> Self {
        Self::of(crate::storage::LogStore::<S>(std::marker::PhantomData))
    }

    /// How often power is lost, about. The default is 300.
    pub fn power_losses(mut self, count: u64) -> Self {
        self.plan.power_losses = count;
        self
    }

    /// Loses no power before the first write is acknowledged. Many stores cannot be opened after a
    /// power loss that interrupted their creation, and this finds what else is wrong.
    pub fn skip_creation(mut self) -> Self {
        self.plan.skips_creation = true;
        self
    }

    /// Adds another kind of fault, which some of the seeds get.
    pub fn fault(mut self, fault: Fault) -> Self {
        self.plan.faults.push(fault);
        self
    }

    /// The file system on which the store has to be safe. The default promises no more than the
    /// manual pages.
    pub fn file_system(mut self, file_system: Guarantees) -> Self {
        self.plan.file_system = file_system;
        self
    }

    /// Names an environment variable on which the store depends. The commands that a report shows
    /// then set it as it was.
    pub fn variable(mut self, name: &'static str) -> Self {
        self.plan.variables.push(name);
        self
    }

    /// Runs the test. Without FUSE it says that nothing was tested, and returns.
    ///
    /// The store runs in new processes of this program, which come to this call again. So this must
    /// be called on the thread of the test function, and whatever stands before it is done in each
    /// of them, in another folder.
    ///
    /// # Panics
    /// When the store has lost something, with a report. Also without FUSE, if
    /// `WAVETANK_REQUIRE_FUSE` is set.
    #[track_caller]
    pub fn run(self) {
        let place = Place::here();
        match self.test(&place) {
            Ok(report) => println!("{}: {report}", place.name()),
            Err(failure @ Failure::NotTested(_)) if env::var_os(REQUIRED).is_none() => {
                // Test runners capture `println!` and `eprintln!`, but not direct writes to stderr.
                _ = writeln!(io::stderr(), "{}: {failure}\n{REQUIRED}=1 makes this an error.", place.name());
            }
            Err(failure) => panic!("{failure}"),
        }
    }

    /// Runs the test, and returns what happened. If a function contains several tests, it must not
    /// look at the results before the last one has ended: in the processes of the others, all
    /// results are empty.
    ///
    /// # Errors
    /// When the store has lost something, or could not be tested.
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
            let reason = "this thread has no name, so no other process can come to this test. Call `run` on \
                          the thread of the test function";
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
                _ = writeln!(io::stderr(), "{name}: {lost} power losses so far, nothing is missing");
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
