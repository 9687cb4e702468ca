//! Time, random numbers, threads and panics in a server.

#![expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "servers on tokio may use them")]

use std::{
    collections::HashSet,
    sync::{Arc, Condvar, Mutex, mpsc},
    time::Instant,
};

use tokio::time::sleep;
use wavetank_process::Abort;

use super::*;

const MILLISECOND: u64 = 1_000_000;

/// What a task says.
type Said<T> = Arc<Mutex<Vec<T>>>;

fn start(seed: u64) -> Host {
    Host::start(seed, Flavor::CurrentThread, ())
}

#[test]
fn tasks_run_until_all_wait_and_time_passes_only_from_outside() {
    let host = start(1);
    let said = Said::default();
    let says = Arc::clone(&said);
    host.run(LocalTime(0), move || {
        tokio::spawn(async move {
            let begin = Instant::now();
            for _ in 0..3 {
                sleep(Duration::from_millis(10)).await;
                tokio::spawn(async {}).await.unwrap();
                says.lock().unwrap().push(begin.elapsed().as_millis());
            }
        });
    });
    for (now, expected) in [(9, vec![]), (10, vec![10]), (15, vec![10]), (33, vec![10, 33])] {
        host.run(LocalTime(now * MILLISECOND), || ());
        assert_eq!(*said.lock().unwrap(), expected, "after {now} ms");
    }
}

#[test]
fn time_passes_for_a_task_that_never_waits() {
    let host = start(1);
    let said = Said::default();
    let says = Arc::clone(&said);
    host.run(LocalTime(0), move || {
        tokio::spawn(async move {
            let begin = Instant::now();
            while begin.elapsed() < Duration::from_millis(2) {
                tokio::task::yield_now().await;
            }
            says.lock().unwrap().push(());
        });
    });
    for (now, expected) in [(1, 0), (2, 1)] {
        host.run(LocalTime(now * MILLISECOND), || ());
        assert_eq!(said.lock().unwrap().len(), expected);
    }
}

#[test]
fn a_seed_decides_the_order_of_hash_sets() {
    let order = |seed| {
        let host = start(seed);
        let said = Said::default();
        let says = Arc::clone(&said);
        host.run(LocalTime(0), move || says.lock().unwrap().extend((0..100).collect::<HashSet<u64>>()));
        said.lock().unwrap().clone()
    };
    assert_eq!(order(1), order(1));
    assert_ne!(order(1), order(2));
}

#[test]
fn a_seed_decides_the_order_of_threads_and_only_one_runs_at_a_time() {
    let order = |seed| {
        let host = start(seed);
        let said = Said::default();
        let says = Arc::clone(&said);
        host.run(LocalTime(0), move || {
            for number in 0..8 {
                let says = Arc::clone(&says);
                let say_twice = move || {
                    says.lock().unwrap().push(number);
                    // Long enough for another thread to interfere.
                    std::hint::black_box((0..100_000).map(std::hint::black_box).max());
                    says.lock().unwrap().push(number);
                };
                thread::spawn(say_twice.clone());
                tokio::task::spawn_blocking(say_twice);
            }
        });
        said.lock().unwrap().clone()
    };
    let first = order(1);
    assert!(first.len() == 32 && first.chunks(2).all(|pair| pair[0] == pair[1]), "{first:?}");
    assert_eq!(first, order(1));
    assert_ne!(first, order(2));
}

#[test]
fn threads_wait_on_the_clock_of_their_server() {
    const TEN: Duration = Duration::from_millis(10);
    let waits: [fn(); 4] = [
        || thread::sleep(TEN),
        || {
            let (_sender, receiver) = mpsc::channel::<()>();
            receiver.recv_timeout(TEN).unwrap_err();
        },
        || Builder::new_current_thread().enable_all().build().unwrap().block_on(async { sleep(TEN).await }),
        || Runtime::new().unwrap().block_on(async { tokio::spawn(sleep(TEN)).await.unwrap() }),
    ];
    for (number, wait) in waits.into_iter().enumerate() {
        let host = start(1);
        let said = Said::default();
        let says = Arc::clone(&said);
        host.run(LocalTime(0), move || {
            let waiting = thread::spawn(wait);
            tokio::spawn(async move {
                tokio::task::spawn_blocking(|| waiting.join().unwrap()).await.unwrap();
                says.lock().unwrap().push(());
            });
        });
        host.run(LocalTime(9 * MILLISECOND), || ());
        assert!(said.lock().unwrap().is_empty(), "wait {number}");
        let deadline = host.deadline().unwrap();
        assert_eq!(deadline, LocalTime(10 * MILLISECOND + 1), "wait {number}");
        host.run(deadline, || ());
        assert_eq!(said.lock().unwrap().len(), 1, "wait {number}");
    }
}

#[test]
fn a_server_without_threads_waits_on_its_clock() {
    const TEN: Duration = Duration::from_millis(10);
    let waits: [fn(); 3] = [
        || thread::sleep(TEN),
        || drop(Condvar::new().wait_timeout(Mutex::new(()).lock().unwrap(), TEN)),
        || {
            let (_sender, receiver) = mpsc::channel::<()>();
            receiver.recv_timeout(TEN).unwrap_err();
        },
    ];
    for (number, wait) in waits.into_iter().enumerate() {
        let host = start(1);
        let said = Said::default();
        let says = Arc::clone(&said);
        host.run(LocalTime(0), move || {
            tokio::spawn(async move {
                wait();
                says.lock().unwrap().push("waited");
            });
        });
        // The task blocks the only thread, so this input has to wait for it.
        let says = Arc::clone(&said);
        host.run(LocalTime(9 * MILLISECOND), move || says.lock().unwrap().push("input"));
        assert!(said.lock().unwrap().is_empty(), "wait {number}");

        host.run(host.deadline().unwrap(), || ());
        assert_eq!(*said.lock().unwrap(), ["waited", "input"], "wait {number}");
    }
}

/// Runs a server with an input every 10 ms and at each of its deadlines, as the simulator does. Returns
/// the lateness of each wait, which `start` adds to the list that it gets.
fn lateness(flavor: Flavor, start: impl FnOnce(Said<Duration>) + Send + 'static) -> Vec<Duration> {
    const TICK: u64 = 10 * MILLISECOND;
    let host = Host::start(1, flavor, ());
    let said = Said::default();
    let says = Arc::clone(&said);
    let mut now = LocalTime(0);
    host.run(now, move || start(says));
    while now.0 < 20 * TICK {
        let next_tick = LocalTime((now.0 / TICK + 1) * TICK);
        now = host.deadline().map_or(next_tick, |deadline| deadline.min(next_tick));
        host.run(now, || ());
    }
    said.lock().unwrap().clone()
}

const NAP: Duration = Duration::from_millis(20);

fn are_all_late(lateness: &[Duration], count: usize) -> bool {
    let tick = Duration::from_millis(10);
    lateness.len() == count && lateness.iter().all(|late| !late.is_zero() && *late <= tick)
}

#[test]
fn timers_of_tasks_end_after_their_deadline_on_both_clocks() {
    const WAYS: usize = 4;
    async fn wait(way: usize, deadline: Instant) {
        match way {
            0 => sleep(NAP).await,
            1 => tokio::time::sleep_until(deadline.into()).await,
            2 => _ = tokio::time::timeout(NAP, std::future::pending::<()>()).await,
            _ => _ = tokio::time::interval_at(deadline.into(), NAP).tick().await,
        }
    }
    for flavor in [Flavor::CurrentThread, Flavor::Worker] {
        for way in 0..WAYS {
            let lateness = lateness(flavor, move |says| {
                tokio::spawn(async move {
                    for _ in 0..3 {
                        let deadlines = (Instant::now() + NAP, tokio::time::Instant::now() + NAP);
                        wait(way, deadlines.0).await;
                        says.lock().unwrap().extend([deadlines.0.elapsed(), deadlines.1.elapsed()]);
                    }
                });
            });
            assert!(are_all_late(&lateness, 6), "way {way}: {lateness:?}");
        }
    }
}

#[test]
fn timeouts_of_threads_end_after_their_deadline() {
    // This does not end on a millisecond boundary, where the clock is moved on anyway.
    const NAP: Duration = Duration::from_micros(20_300);
    let waits: [fn(); 4] = [
        || thread::sleep(NAP),
        || thread::park_timeout(NAP),
        || {
            let (_sender, receiver) = mpsc::channel::<()>();
            receiver.recv_timeout(NAP).unwrap_err();
        },
        || drop(Condvar::new().wait_timeout(Mutex::new(()).lock().unwrap(), NAP)),
    ];
    for (number, wait) in waits.into_iter().enumerate() {
        let lateness = lateness(Flavor::CurrentThread, move |says| {
            thread::spawn(move || {
                for _ in 0..3 {
                    let deadline = Instant::now() + NAP;
                    wait();
                    says.lock().unwrap().push(deadline.elapsed());
                }
            });
        });
        assert!(are_all_late(&lateness, 3), "wait {number}: {lateness:?}");
    }
}

#[test]
fn other_tasks_go_on_while_one_blocks_in_place() {
    let host = Host::start(1, Flavor::Worker, ());
    let said = Said::default();
    let says = Arc::clone(&said);
    let (sender, receiver) = mpsc::channel();
    host.run(LocalTime(0), move || {
        spawn_first(async move {
            let received = tokio::task::block_in_place(|| receiver.recv().unwrap());
            says.lock().unwrap().push(received);
        });
        spawn_first(async move {
            sleep(Duration::from_millis(5)).await;
            sender.send(7).unwrap();
        });
    });
    assert!(said.lock().unwrap().is_empty());
    host.run(LocalTime(5 * MILLISECOND), || ());
    assert_eq!(*said.lock().unwrap(), [7]);
}

#[test]
fn threads_end_with_their_server() {
    let alive = Arc::new(());
    let (sender, receiver) = mpsc::channel::<()>();
    let host = Host::start(1, Flavor::CurrentThread, sender);
    let held = Arc::clone(&alive);
    host.run(LocalTime(0), move || {
        thread::spawn(move || {
            let _held = held;
            while receiver.try_recv() != Err(mpsc::TryRecvError::Disconnected) {
                thread::sleep(Duration::from_secs(1));
            }
        });
        // This one never ends, and must not keep the simulator waiting.
        thread::spawn(|| {
            loop {
                thread::sleep(Duration::from_secs(1));
            }
        });
    });
    assert_eq!(Arc::strong_count(&alive), 2);
    drop(host);
    assert_eq!(Arc::strong_count(&alive), 1);
}

#[test]
fn log_lines_of_threads_are_collected() {
    let ((), lines) = logging::collect(|| {
        start(1).run(LocalTime(0), || {
            thread::spawn(|| {
                logging::write(logging::Level::Info, "thread", "before it waits");
                thread::park();
            });
        });
    });
    assert_eq!(lines.iter().map(|line| &*line.message).collect::<Vec<_>>(), ["before it waits"]);
}

/// The payload with which the simulator learns of a task that does this.
fn abort_on(flavor: Flavor, action: fn()) -> Abort {
    let host = Host::start(1, flavor, ());
    let run = || host.run(LocalTime(0), move || drop(tokio::spawn(async move { action() })));
    *panic::catch_unwind(AssertUnwindSafe(run)).unwrap_err().downcast().unwrap()
}

fn reported_on(flavor: Flavor, action: fn()) -> String {
    match abort_on(flavor, action) {
        Abort::Crash(crash) => crash.report,
        other => panic!("no crash: {other:?}"),
    }
}

fn reported(action: fn()) -> String {
    reported_on(Flavor::CurrentThread, action)
}

fn refused(action: fn()) -> String {
    match abort_on(Flavor::CurrentThread, action) {
        Abort::Unsupported(words) => words,
        other => panic!("no refusal: {other:?}"),
    }
}

/// One test for all panics, because all threads share the hook.
#[test]
fn panics_of_tasks_are_reported_with_their_place() {
    let told = reported(|| panic!("no room"));
    assert!(told.contains("tests.rs:") && told.ends_with("no room"), "{told}");
    // The other task notices nothing, and never waits.
    let told = reported(|| {
        tokio::spawn(async {
            loop {
                tokio::task::yield_now().await;
            }
        });
        panic!("while another task runs")
    });
    assert!(told.ends_with("while another task runs"), "{told}");
    let told = reported(|| drop(tokio::task::spawn_blocking(|| panic!("on another thread"))));
    assert!(told.contains("tests.rs:") && told.ends_with("on another thread"), "{told}");
    let told = refused(|| tokio::task::block_in_place(|| ()));
    assert!(told.contains("tests.rs:") && told.contains("BLOCKS_IN_PLACE"), "{told}");
    let told = reported(|| {
        panic::set_hook(Box::new(|_| ()));
        panic!("with its own hook")
    });
    assert!(told.contains("tests.rs:") && told.ends_with("with its own hook"), "{told}");
    let told = reported(|| {
        drop(panic::take_hook());
        panic::set_hook(Box::new(|_| ()));
        panic!("after it took ours")
    });
    assert!(told.contains("tests.rs:") && told.ends_with("after it took ours"), "{told}");
    let unseen: [(Flavor, fn()); 4] = [
        (Flavor::CurrentThread, || panic!("in a task")),
        (Flavor::Worker, || panic!("in a task")),
        (Flavor::CurrentThread, || drop(tokio::task::spawn_blocking(|| panic!("in blocking code")))),
        (Flavor::CurrentThread, || drop(thread::spawn(|| panic!("in a thread")))),
    ];
    for (flavor, action) in unseen {
        // The Raft keeps our hook, and never calls it.
        let kept = panic::take_hook();
        let told = panic::catch_unwind(|| reported_on(flavor, action));
        panic::set_hook(kept);
        assert!(told.unwrap().contains("known only to the Raft's own panic hook"));
    }
}

#[test]
fn a_task_or_thread_may_unwind_without_a_panic() {
    start(1).run(LocalTime(0), || {
        thread::spawn(|| {
            panic::catch_unwind(|| panic::resume_unwind(Box::new("cancelled"))).unwrap_err();
            thread::yield_now();
        });
        tokio::spawn(async {
            panic::catch_unwind(|| panic::resume_unwind(Box::new("cancelled"))).unwrap_err();
            tokio::task::yield_now().await;
        });
    });
}

#[test]
fn time_passes_for_a_thread_that_never_waits() {
    let host = start(1);
    let said = Said::default();
    let says = Arc::clone(&said);
    host.run(LocalTime(0), move || {
        thread::spawn(move || {
            let begin = Instant::now();
            while begin.elapsed().is_zero() {
                thread::yield_now();
            }
            says.lock().unwrap().push(());
        });
    });
    assert!(said.lock().unwrap().is_empty());
    host.run(LocalTime(MILLISECOND), || ());
    assert_eq!(said.lock().unwrap().len(), 1);
}

#[test]
fn to_wait_for_a_static_lock_of_a_waiting_thread_is_refused() {
    static LOCK: Mutex<()> = Mutex::new(());
    let told = refused(|| {
        for _ in 0..2 {
            thread::spawn(|| {
                let _held = LOCK.lock();
                thread::sleep(Duration::from_millis(1));
            });
        }
    });
    assert!(told.starts_with("waits for a lock or condition in a `static`"), "{told}");
}
