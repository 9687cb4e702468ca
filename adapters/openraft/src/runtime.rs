//! The runtime that executes a server's tasks. It is single-threaded, uses the simulated process's
//! clock, and derives random numbers from a seed.
//!
//! Tasks run in the order they were woken, until all of them are idle. Time only advances when the
//! process that drives the runtime advances it. openraft accesses its runtime through static
//! functions, so the active runtime is stored in a [thread-local variable](CURRENT).

mod watch;

use std::{
    cell::RefCell,
    collections::{BTreeMap, VecDeque},
    future::{self, Future},
    io,
    ops::{Add, AddAssign, Sub, SubAssign},
    pin::{Pin, pin},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
    time::Duration,
};

use openraft_rt::{AsyncRuntime, OptionalSend};
use openraft_rt_tokio::{TokioMpsc, TokioMutex, TokioOneshot};
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng};
use tokio::{
    sync::oneshot::{self, error::RecvError},
    task::unconstrained,
};
use wavetank_process::LocalTime;

/// A point in time on the process's clock.
///
/// The clock starts at one hour instead of zero, because openraft subtracts durations from
/// instants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instant(Duration);

const BEGINNING: Duration = Duration::from_secs(3_600);

impl From<LocalTime> for Instant {
    fn from(LocalTime(nanoseconds): LocalTime) -> Self {
        Self(BEGINNING + Duration::from_nanos(nanoseconds))
    }
}

impl Instant {
    /// The same time, as the process counts it.
    fn local_time(self) -> LocalTime {
        LocalTime(u64::try_from(self.0.saturating_sub(BEGINNING).as_nanos()).unwrap_or(u64::MAX))
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(duration))
    }
}

impl AddAssign<Duration> for Instant {
    fn add_assign(&mut self, duration: Duration) {
        *self = *self + duration;
    }
}

impl Sub<Duration> for Instant {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        Self(self.0.saturating_sub(duration))
    }
}

impl SubAssign<Duration> for Instant {
    fn sub_assign(&mut self, duration: Duration) {
        *self = *self - duration;
    }
}

impl Sub for Instant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

impl openraft_rt::Instant for Instant {
    fn now() -> Self {
        with_current(|runtime| runtime.now)
    }
}

/// Runs the tasks of one process, and provides their clock, timers and random numbers.
#[derive(Debug)]
pub struct Runtime {
    /// `None` while the tasks run: then their thread has this.
    state: Option<Box<Scheduler>>,
}

#[derive(Debug)]
struct Scheduler {
    now: Instant,
    /// The time when the process last let time pass.
    since: Instant,
    tasks: BTreeMap<u64, Task>,
    last_task: u64,
    /// Tasks that were woken, in order.
    ready: Arc<Mutex<VecDeque<u64>>>,
    /// Tasks that sleep, each with the end of its sleep, in the order in which they are woken.
    timers: BTreeMap<(Instant, u64), Waker>,
    last_timer: u64,
    random: ChaCha8Rng,
    /// How often tasks have run.
    polls: u64,
}

struct Task {
    /// What is left to do. `None` while the task runs.
    future: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
    waker: Arc<TaskWaker>,
}

impl std::fmt::Debug for Task {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Task").finish_non_exhaustive()
    }
}

/// Adds its task to those that are ready to run, once.
#[derive(Debug)]
struct TaskWaker {
    task: u64,
    is_ready: AtomicBool,
    ready: Arc<Mutex<VecDeque<u64>>>,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.is_ready.swap(true, Ordering::Relaxed) {
            lock(&self.ready).push_back(self.task);
        }
    }
}

/// The number of the future in [`Runtime::wait_for`], which is no task.
const WAITING: u64 = 0;

/// How often tasks may run before time passes. If they run more often, they are in an endless loop.
const MAX_POLLS: u64 = 1_000_000;

thread_local! {
    /// The state of the runtime that runs on this thread.
    static CURRENT: RefCell<Option<Box<Scheduler>>> = const { RefCell::new(None) };
}

fn with_current<R>(action: impl FnOnce(&mut Scheduler) -> R) -> R {
    CURRENT.with_borrow_mut(|runtime| action(runtime.as_mut().expect("a runtime runs on this thread")))
}

/// Locks a mutex, even if its last holder has panicked: then the process that the mutex belongs to
/// has ended.
fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Takes the runtime back from its thread when its tasks have run, or when one has panicked.
struct Entered<'a> {
    runtime: &'a mut Runtime,
    before: Option<Box<Scheduler>>,
}

impl Drop for Entered<'_> {
    fn drop(&mut self) {
        self.runtime.state = CURRENT.replace(self.before.take());
    }
}

impl Runtime {
    /// Creates a runtime without tasks, whose random numbers follow from `seed`.
    pub(crate) fn seeded(seed: u64) -> Self {
        let state = Scheduler {
            now: LocalTime(0).into(),
            since: LocalTime(0).into(),
            tasks: BTreeMap::new(),
            last_task: WAITING,
            ready: Arc::default(),
            timers: BTreeMap::new(),
            last_timer: 0,
            random: ChaCha8Rng::seed_from_u64(seed),
            polls: 0,
        };
        Self { state: Some(Box::new(state)) }
    }

    fn state(&self) -> &Scheduler {
        self.state.as_ref().expect("its tasks do not run")
    }

    /// Makes this the runtime of the thread for the duration of a call.
    pub(crate) fn enter<R>(&mut self, action: impl FnOnce() -> R) -> R {
        let before = CURRENT.replace(self.state.take());
        let _entered = Entered { runtime: self, before };
        action()
    }

    /// Runs the tasks until all of them wait.
    pub(crate) fn run(&mut self) {
        self.enter(|| run(&mut pin!(future::pending::<()>())));
    }

    /// Runs a future, and the tasks beside it, without letting time pass. `None` if the future
    /// waits for time to pass.
    pub(crate) fn wait_for<T>(&mut self, future: impl Future<Output = T>) -> Option<T> {
        self.enter(|| run(&mut pin!(future)))
    }

    /// When the next sleeping task has to be woken.
    pub(crate) fn deadline(&self) -> Option<LocalTime> {
        self.state().timers.first_key_value().map(|((instant, _), _)| instant.local_time())
    }

    /// Counters of what has happened in this runtime so far. They are seldom equal in two runs that
    /// differ.
    pub(crate) fn fingerprint(&self) -> [u64; 3] {
        let Scheduler { polls, last_task, last_timer, .. } = self.state();
        [*polls, *last_task, *last_timer]
    }

    /// Lets time pass, and wakes the tasks that have slept until then.
    pub(crate) fn pass_time(&mut self, now: Instant) {
        let state = self.state.as_mut().expect("its tasks do not run");
        state.now = state.now.max(now);
        state.since = now;
        while let Some(timer) = state.timers.first_entry().filter(|timer| timer.key().0 <= state.now) {
            timer.remove().wake();
        }
    }
}

impl Scheduler {
    fn waker(&self, task: u64) -> Arc<TaskWaker> {
        Arc::new(TaskWaker { task, is_ready: AtomicBool::new(false), ready: Arc::clone(&self.ready) })
    }

    fn add_task(&mut self, future: impl Future<Output = ()> + Send + 'static) {
        self.last_task += 1;
        let waker = self.waker(self.last_task);
        waker.wake_by_ref();
        let future = Box::pin(unconstrained(future));
        self.tasks.insert(self.last_task, Task { future: Some(future), waker });
    }
}

/// Runs the thread's runtime until `main` is done, or until it and all tasks wait.
fn run<F: Future>(main: &mut Pin<&mut F>) -> Option<F::Output> {
    let waker = with_current(|runtime| runtime.waker(WAITING));
    waker.wake_by_ref();
    // A test may be a task of tokio, whose channels would let nobody in it go on for long.
    let mut main = unconstrained(main);
    for _ in 0..MAX_POLLS {
        let next = lock(&waker.ready).pop_front()?;
        if next == WAITING {
            waker.is_ready.store(false, Ordering::Relaxed);
            if let Poll::Ready(value) =
                Pin::new(&mut main).poll(&mut Context::from_waker(&waker.clone().into()))
            {
                return Some(value);
            }
            continue;
        }
        // A task that runs may spawn others and sleep, for which it needs the runtime. So its future
        // is taken out of the runtime meanwhile. The task may also have ended before it was woken.
        let task = with_current(|runtime| {
            runtime.polls += 1;
            let task = runtime.tasks.get_mut(&next)?;
            Some((task.future.take()?, Arc::clone(&task.waker)))
        });
        let Some((mut future, waker)) = task else { continue };
        waker.is_ready.store(false, Ordering::Relaxed);
        if future.as_mut().poll(&mut Context::from_waker(&waker.into())).is_pending() {
            with_current(|runtime| runtime.tasks.get_mut(&next).map(|task| task.future = Some(future)));
        } else {
            with_current(|runtime| runtime.tasks.remove(&next));
        }
    }
    panic!("livelock: tasks keep waking each other without time advancing");
}

/// After a sleep of at most this time, a task goes on as soon as the others wait: the clock of the
/// runtime runs ahead by so little. openraft yields in this way, and collects what becomes durable
/// meanwhile.
const SHORTEST_SLEEP: Duration = Duration::from_micros(1);

/// How far the clock runs ahead. Tasks that wait for another server in such short sleeps need time to
/// pass.
const FURTHEST_AHEAD: Duration = Duration::from_micros(100);

/// The least time by which a sleep ends late. After a real one, `now > deadline` holds.
const LATENESS: Duration = Duration::from_nanos(1);

/// A future that completes at a given time.
#[derive(Debug)]
pub struct Sleep {
    until: Instant,
    /// The number of this sleep among the timers. `None` until a task waits for it.
    timer: Option<u64>,
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        with_current(|runtime| {
            if self.until <= runtime.now {
                runtime.now = runtime.now.max(self.until + LATENESS);
                return Poll::Ready(());
            }
            if self.until <= runtime.now + SHORTEST_SLEEP && runtime.now <= runtime.since + FURTHEST_AHEAD {
                runtime.now = self.until;
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
            let timer = *self.timer.get_or_insert_with(|| {
                runtime.last_timer += 1;
                runtime.last_timer
            });
            runtime.timers.insert((self.until, timer), context.waker().clone());
            Poll::Pending
        })
    }
}

impl Drop for Sleep {
    /// Removes the timer, since its task no longer waits. The runtime may already have ended with
    /// its process.
    fn drop(&mut self) {
        let Some(timer) = self.timer else { return };
        CURRENT.with_borrow_mut(|runtime| {
            runtime.as_mut().and_then(|runtime| runtime.timers.remove(&(self.until, timer)))
        });
    }
}

/// A future that waits for another future until a deadline.
#[expect(missing_debug_implementations, reason = "futures have none")]
pub struct Timeout<F> {
    future: Pin<Box<F>>,
    sleep: Sleep,
}

/// The error returned when the deadline passes before the future completes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Elapsed;

impl std::fmt::Display for Elapsed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("deadline has elapsed")
    }
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match self.future.as_mut().poll(context) {
            Poll::Ready(value) => Poll::Ready(Ok(value)),
            Poll::Pending => Pin::new(&mut self.sleep).poll(context).map(|()| Err(Elapsed)),
        }
    }
}

impl AsyncRuntime for Runtime {
    type JoinError = RecvError;
    type JoinHandle<T: OptionalSend + 'static> = oneshot::Receiver<T>;
    type Sleep = Sleep;
    type Instant = Instant;
    type TimeoutError = Elapsed;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = Timeout<T>;
    type ThreadLocalRng = ChaCha8Rng;
    // tokio's channels and locks work without its runtime, and wake their tasks in order.
    type Mpsc = TokioMpsc;
    type Watch = watch::Watch;
    type Oneshot = TokioOneshot;
    type Mutex<T: OptionalSend + 'static> = TokioMutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        let (sender, receiver) = oneshot::channel();
        let task = async move {
            // The receiver may have been dropped.
            _ = sender.send(future.await);
        };
        with_current(|runtime| runtime.add_task(task));
        receiver
    }

    fn sleep(duration: Duration) -> Sleep {
        Self::sleep_until(with_current(|runtime| runtime.now) + duration)
    }

    fn sleep_until(until: Instant) -> Sleep {
        Sleep { until, timer: None }
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Timeout<F> {
        Timeout { future: Box::pin(future), sleep: Self::sleep(duration) }
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: Instant, future: F) -> Timeout<F> {
        Timeout { future: Box::pin(future), sleep: Self::sleep_until(deadline) }
    }

    /// A panic ends the whole process, and the simulator reports it.
    fn is_panic(_: &RecvError) -> bool {
        false
    }

    /// Each caller gets a generator of its own.
    fn thread_rng() -> ChaCha8Rng {
        with_current(|runtime| ChaCha8Rng::from_rng(&mut runtime.random))
    }

    fn new(_threads: usize) -> Self {
        Self::seeded(0)
    }

    /// Whenever everything waits, time jumps to the end of the shortest sleep.
    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        let mut future = pin!(future);
        loop {
            if let Some(value) = self.enter(|| run(&mut future)) {
                return value;
            }
            let next = self.state().timers.first_key_value().map(|((instant, _), _)| *instant);
            self.pass_time(next.expect("somebody sleeps, or this would never end"));
        }
    }

    /// Runs the function at once, on the same thread: only there do files belong to the simulated
    /// server.
    fn spawn_blocking<F, T>(function: F) -> impl Future<Output = Result<T, io::Error>> + Send
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send + 'static,
    {
        future::ready(Ok(function()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sleep_ends_just_after_its_deadline() {
        for duration in [Duration::ZERO, SHORTEST_SLEEP, Duration::from_millis(300)] {
            let lateness = Runtime::seeded(0).block_on(async {
                let deadline = <Instant as openraft_rt::Instant>::now() + duration;
                Runtime::sleep_until(deadline).await;
                <Instant as openraft_rt::Instant>::now() - deadline
            });
            assert_eq!(lateness, Duration::from_nanos(1), "after {duration:?}");
        }
    }

    /// openraft's own tests for runtimes, within a task of tokio.
    #[test]
    fn the_runtime_passes_the_suite_of_openraft() {
        let tokio = tokio::runtime::Builder::new_current_thread().build().unwrap();
        tokio.block_on(async { openraft_rt::testing::Suite::<Runtime>::test_all() });
    }
}
