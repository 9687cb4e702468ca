//! Runs the threads of one server incarnation, one at a time.
//!
//! These are real threads, because libraries keep state in thread-local variables: random number
//! generators, hash map keys and the current runtime. A thread runs until it blocks. The seed then
//! determines which runnable thread gets the next turn. If no thread is runnable, control returns
//! to the simulator.
//!
//! A blocked thread waits *for a condition*, such as "this word of memory has changed". It does not
//! need to be woken explicitly, so Rust's locks, channels and runtimes work unmodified. A thread
//! that blocks in any other way, for example on a C condition variable, keeps its turn.
//!
//! Invariant: only the thread whose turn it is runs the server's code or holds the server's files.

#![expect(unsafe_code, reason = "the files of a simulated server are lent to its threads")]

use std::{
    any::Any,
    cell::RefCell,
    rc::Rc,
    sync::{
        Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError, Weak,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use rand_xoshiro::{
    SplitMix64,
    rand_core::{Rng as _, SeedableRng as _},
};
use wavetank_process::{
    fs::simulated::{self, disk::Files},
    logging::{self, Level, Line},
};

use crate::{
    alone,
    busy::Turns,
    fatal::Fatal,
    system::{self, lock},
};

/// The most threads of a server at a time. tokio starts up to 512 for blocking code.
const MOST_THREADS: usize = 1_024;

/// The most threads in this process that have outlived their servers. Each keeps four mappings of
/// memory, and Linux allows 65,530.
const MOST_LEFT_OVER: usize = 10_000;

pub(crate) const TOO_MANY_LEFT_OVER: &str = "Too many threads have outlived their servers. Make each \
    thread exit when its channels close, or run fewer seeds per process";

/// How often the clock of a server that ends jumps to the next timeout of a thread. A thread that looks
/// at a flag now and then ends in this way.
const LAST_TIMEOUTS: usize = 16;

/// By how many nanoseconds a timeout ends late. After a real one, `Instant::now() > deadline` holds.
pub(crate) const LATENESS: u64 = 1;

static LEFT_OVER: AtomicUsize = AtomicUsize::new(0);
static INCARNATIONS: AtomicUsize = AtomicUsize::new(0);

/// What a thread waits for. It is asked by the thread that has the turn.
type Condition = Box<dyn Fn() -> bool + Send>;

/// The files of a simulated server, on their way to the thread that has the next turn.
#[derive(Default)]
struct Lent(Option<Rc<RefCell<Files>>>);

// SAFETY: only the thread that has the turn uses the files or their counter, and a mutex passes the turn on.
unsafe impl Send for Lent {}

/// Where a thread waits for its turn.
#[derive(Default)]
struct Gate {
    is_open: Mutex<bool>,
    opened: Condvar,
}

impl Gate {
    fn open(&self) {
        *lock(&self.is_open) = true;
        self.opened.notify_one();
    }

    fn pass(&self) {
        let waited = self.opened.wait_while(lock(&self.is_open), |is_open| !*is_open);
        *waited.unwrap_or_else(PoisonError::into_inner) = false;
    }
}

/// A thread that does not have the turn.
struct Waiting {
    gate: Arc<Gate>,
    condition: Condition,
    /// When it goes on anyway, on the server's clock.
    deadline: Option<u64>,
}

impl Waiting {
    fn can_go_on(&self, now: u64) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= now) || (self.condition)()
    }
}

struct Schedule {
    /// The time on the server's clock, in nanoseconds.
    now: u64,
    order: SplitMix64,
    waiting: Vec<Waiting>,
    /// Whether the server has started a thread beside its first one.
    has_several: bool,
    turns_for_input: Turns,
    files: Lent,
    /// Whether log lines are collected.
    logs: bool,
    lines: Vec<Line>,
    /// The first fatal error since the simulator had the turn. That one is the cause of the others.
    fatal: Option<Fatal>,
    /// Whether the server has crashed, so that no fatal error matters any more.
    is_ending: bool,
}

/// The threads of one incarnation of a server.
pub(crate) struct Threads {
    /// No other incarnation in this process has this number.
    incarnation: usize,
    state: Mutex<Schedule>,
    simulator: Arc<Gate>,
    /// How many turns threads have had.
    turns: AtomicUsize,
    /// Something that all threads of the server can find, as long as the server keeps it.
    pub(crate) attachment: OnceLock<Weak<dyn Any + Send + Sync>>,
}

/// The simulator's side.
impl Threads {
    pub(crate) fn new(seed: u64) -> Arc<Self> {
        let state = Schedule {
            now: 0,
            // The first thread has the numbers of `seed` itself.
            order: SplitMix64::seed_from_u64(!seed),
            waiting: Vec::new(),
            has_several: false,
            turns_for_input: Turns::default(),
            files: Lent::default(),
            logs: logging::is_collecting(),
            lines: Vec::new(),
            fatal: None,
            is_ending: false,
        };
        Arc::new(Self {
            incarnation: INCARNATIONS.fetch_add(1, Ordering::Relaxed),
            state: Mutex::new(state),
            simulator: Arc::default(),
            turns: AtomicUsize::new(0),
            attachment: OnceLock::new(),
        })
    }

    /// Sets the clock, and runs the threads until all of them wait, or there is a fatal error.
    pub(crate) fn run(&self, now: u64) -> Result<(), Fatal> {
        let _alone = alone::keep_servers_waiting();
        let mut state = lock(&self.state);
        state.now = state.now.max(now);
        state.turns_for_input.begin_input();
        state.logs = logging::is_collecting();
        state.files = Lent(simulated::current());
        self.pass_turn(state, Some(&self.simulator));

        let mut state = lock(&self.state);
        state.files = Lent::default();
        for line in state.lines.drain(..).filter(|line| !is_noise(line)) {
            logging::write(line.level, &line.target, line.message);
        }
        state.fatal.take().map_or(Ok(()), Err)
    }

    /// When the next thread stops waiting, on the server's clock.
    pub(crate) fn deadline(&self) -> Option<u64> {
        lock(&self.state).waiting.iter().filter_map(|thread| thread.deadline).min()
    }

    /// Runs the threads of a server that has crashed, so that they end. Those that do not end wait for ever.
    pub(crate) fn end(&self) {
        lock(&self.state).is_ending = true;
        _ = self.run(0);
        for _ in 0..LAST_TIMEOUTS {
            let Some(deadline) = self.deadline() else { break };
            _ = self.run(deadline);
        }
        LEFT_OVER.fetch_add(lock(&self.state).waiting.len(), Ordering::Relaxed);
    }

    /// Gives the turn to a thread that can go on, or to the simulator. With `own`, waits at this gate
    /// for the caller's next turn.
    fn pass_turn(&self, mut state: MutexGuard<'_, Schedule>, own: Option<&Arc<Gate>>) {
        let next = state.take_next().map(|thread| thread.gate);
        drop(state);
        self.turns.fetch_add(usize::from(next.is_some()), Ordering::Relaxed);
        next.as_ref().unwrap_or(&self.simulator).open();
        if let Some(own) = own {
            own.pass();
        }
    }
}

impl Schedule {
    /// Chooses the thread that has the next turn.
    fn take_next(&mut self) -> Option<Waiting> {
        if self.fatal.is_some() && !self.is_ending {
            return None;
        }
        if self.turns_for_input.are_used_up() {
            return None;
        }
        self.turns_for_input.count();
        let mut chosen = None;
        let mut candidates = 0;
        for (place, thread) in self.waiting.iter().enumerate() {
            if thread.can_go_on(self.now) {
                candidates += 1;
                // This leaves each candidate with the same chance.
                if candidates == 1 || self.order.next_u64().is_multiple_of(candidates) {
                    chosen = Some(place);
                }
            }
        }
        chosen.map(|place| self.waiting.remove(place))
    }
}

/// Whether this is a detail of the crates below tonic. They log a hundred lines for each RPC.
fn is_noise(line: &Line) -> bool {
    let name_of_crate = line.target.split("::").next().unwrap_or_default();
    Level::Debug <= line.level
        && ["h2", "hyper", "hyper_util", "tokio_util", "tonic", "tower"].contains(&name_of_crate)
}

/// A thread of a server.
pub(crate) struct Member {
    threads: Arc<Threads>,
    gate: Arc<Gate>,
    has_ended: Arc<AtomicBool>,
}

/// Ends the turn of a thread that ends.
struct Membership(Member);

thread_local! {
    static CURRENT: RefCell<Option<Membership>> = const { RefCell::new(None) };
}

/// Calls `action` with this thread, if it belongs to a server. Meanwhile it is an ordinary thread, so
/// that the locks of this module really wait.
pub(crate) fn with_current<R>(action: impl FnOnce(&Member) -> R) -> Option<R> {
    if !system::is_simulated() {
        return None;
    }
    let acted = CURRENT.try_with(|current| Some(action(&current.try_borrow_mut().ok()?.as_ref()?.0)));
    acted.ok().flatten()
}

impl Member {
    /// A thread that is about to be started. It can go on at once.
    pub(crate) fn of(threads: &Arc<Threads>) -> Self {
        let gate = Arc::<Gate>::default();
        let waiting = Waiting { gate: Arc::clone(&gate), condition: Box::new(|| true), deadline: None };
        lock(&threads.state).waiting.push(waiting);
        Self { threads: Arc::clone(threads), gate, has_ended: Arc::default() }
    }

    /// Another thread of the same server.
    pub(crate) fn add_thread(&self) -> Result<Self, Fatal> {
        if MOST_THREADS <= lock(&self.threads.state).waiting.len() {
            let advice = format!("A server can have at most {MOST_THREADS} threads at a time");
            return Err(Fatal::unsupported("starts a thread", &advice));
        }
        if MOST_LEFT_OVER <= LEFT_OVER.load(Ordering::Relaxed) {
            return Err(Fatal::unsupported("starts a thread", TOO_MANY_LEFT_OVER));
        }
        alone::demand();
        lock(&self.threads.state).has_several = true;
        Ok(Self::of(&self.threads))
    }

    /// The system could not start this thread.
    pub(crate) fn withdraw(self) {
        lock(&self.threads.state).waiting.retain(|thread| !Arc::ptr_eq(&thread.gate, &self.gate));
    }

    /// Becomes true when this thread has ended.
    pub(crate) fn ending(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.has_ended)
    }

    /// Makes the calling thread this member, and waits for its first turn.
    pub(crate) fn begin(self, seed: u64) {
        self.gate.pass();
        system::simulate(seed);
        // Variables of a thread are dropped in the reverse order of their first use. So the thread keeps
        // its turn while a library's variables are dropped, and has files to pass on afterwards.
        self.take_turn();
        CURRENT.set(Some(Membership(self)));
    }

    /// Whether the server has started a thread. If not, there is none to wait for.
    pub(crate) fn is_one_of_several(&self) -> bool {
        lock(&self.threads.state).has_several
    }

    /// Equal for the threads of one incarnation of a server, and for no others.
    pub(crate) fn incarnation(&self) -> usize {
        self.threads.incarnation
    }

    pub(crate) fn attachment(&self) -> Option<Arc<dyn Any + Send + Sync>> {
        self.threads.attachment.get()?.upgrade()
    }

    /// Whether what this thread logs is wanted.
    pub(crate) fn logs(&self) -> bool {
        lock(&self.threads.state).logs
    }

    /// Keeps lines for the trace.
    pub(crate) fn log(&self, lines: Vec<Line>) {
        lock(&self.threads.state).lines.extend(lines);
    }

    /// Ends the run when this thread next waits.
    pub(crate) fn note(&self, fatal: Fatal) {
        lock(&self.threads.state).fatal.get_or_insert(fatal);
    }

    pub(crate) fn has_trouble(&self) -> bool {
        lock(&self.threads.state).fatal.is_some()
    }

    /// Lets others run until the condition holds, or the server's clock has passed `deadline`.
    pub(crate) fn wait(&self, deadline: Option<u64>, condition: impl Fn() -> bool + Send + 'static) {
        let mut state = self.end_turn();
        // A timeout of zero only polls, and must not make the simulator advance in nanoseconds.
        let deadline = deadline.map(|end| if state.now < end { end.saturating_add(LATENESS) } else { end });
        state.waiting.push(Waiting {
            gate: Arc::clone(&self.gate),
            condition: Box::new(condition),
            deadline,
        });
        self.threads.pass_turn(state, Some(&self.gate));
        self.take_turn();
    }

    /// Lets others run until the condition holds, or one of the server's other threads has had a turn.
    pub(crate) fn wait_for_others(&self, condition: impl Fn() -> bool + Send + 'static) {
        let threads = Arc::clone(&self.threads);
        let turns = threads.turns.load(Ordering::Relaxed);
        self.wait(None, move || turns < threads.turns.load(Ordering::Relaxed) || condition());
    }

    fn take_turn(&self) {
        let mut state = lock(&self.threads.state);
        system::set_clock(state.now);
        simulated::switch(state.files.0.take());
    }

    fn end_turn(&self) -> MutexGuard<'_, Schedule> {
        let mut state = lock(&self.threads.state);
        state.files = Lent(simulated::switch(None));
        state.lines.extend(logging::take_collected());
        state
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        let Self(member) = self;
        member.has_ended.store(true, Ordering::Relaxed);
        member.threads.pass_turn(member.end_turn(), None);
    }
}
