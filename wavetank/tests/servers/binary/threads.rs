//! A thread that makes no system calls does not keep the others from running.

use super::{program, program_with};
use crate::subject::WAIT;

const POLLS: &str = "
pthread_mutex_t lock;
volatile long is_ready, polls;
void *prepare(void *unused) { usleep(5000); is_ready = 1; }
void run(void) {
    spawn(prepare);
    for (; !is_ready; polls++) { pthread_mutex_lock(&lock); pthread_mutex_unlock(&lock); }
    printf(\"%ld polls\\n\", polls);
}";

#[test]
fn a_loop_that_takes_locks_ends_at_the_same_count() {
    for flag in ["-pie", "-static"] {
        let subject = program_with(&[flag], POLLS);
        assert_eq!(subject.start().passes().shows(&["done"]).log_of(1), subject.start().log_of(1));
    }
}

#[test]
fn another_loop_is_neither_blamed_nor_excused_by_an_old_entry() {
    let subject =
        program(&POLLS.replace("pthread_mutex_lock(&lock);", "")).prefixed("WAVETANK_ANSWER_SECONDS=1");
    subject.start().violates("Unsupported", &["cannot be interrupted", "run"]);
    let entry = r#"(signature: (check: "Panic", kind: "hung"), reason: "")"#;
    subject.write("known.ron", format!("KnownFailures(version: 2, failures: [{entry}])"));
    subject.explore_with(1, &["--known=known.ron"]).violates("Unsupported", &[]);
}

#[test]
fn a_thread_can_be_held_before_a_lock() {
    let subject = program(
        "pthread_mutex_t lock;
    int balance;
    void store(int value) { pthread_mutex_lock(&lock); assert(balance++ == value); pthread_mutex_unlock(&lock); }
    void *deposit(void *unused) { for (;; usleep(100000)) store(balance); }
    void run(void) { spawn(deposit); spawn(deposit); }",
    );
    subject.play(&[WAIT; 2]).passes();
    subject
        .play(&[WAIT, r#"preempt(n1, "deposit/store:lock")"#, WAIT, "resume(n1)", WAIT])
        .violates("Panic", &["balance++"]);
    subject.search_for(&[], |report| report.lines.iter().any(|line| line["violation"]["check"] == "Panic"));
}

#[test]
fn a_calibration_of_the_clock_ends() {
    let subject = program(
        "long now(void) { struct timeval time; gettimeofday(&time, 0); return time.tv_usec / 1000; }
    void run(void) { for (int changes = 0; changes < 20;) changes += now() != now(); }",
    );
    subject.on("voters: 5").start().passes().shows(&["done"; 5]);
}

#[test]
fn work_under_locks_is_not_taken_for_waiting() {
    let source = "pthread_mutex_t lock;
    void *idle(void *unused) { pause(); }
    void run(void) {
        spawn(idle);
        for (long i = 0; i < 10000000; i++) { pthread_mutex_lock(&lock); pthread_mutex_unlock(&lock); }
    }";
    program(source).start().passes().shows(&["done"]);
    let alone = program(&source.replace("spawn(idle)", "").replace("i++", ""));
    assert_eq!(
        alone.prefixed("WAVETANK_ANSWER_SECONDS=1").start().violates("Panic", &[]).about()["kind"],
        "hung"
    );
}

#[test]
fn other_forms_of_locks_are_counted() {
    let spinning = POLLS
        .replace("mutex_t lock", "spinlock_t lock")
        .replace("mutex", "spin")
        .replace("spawn(prepare)", "pthread_spin_init(&lock, 0); spawn(prepare)");
    // Red Hat's glibc has such names, and musl has such jumps.
    let versioned = POLLS.replace("pthread_mutex_lock(", "take(")
        + r#"
        __asm__(".text; .type take, @function; take: xor %esi, %esi; jmp pthread_mutex_consistent@PLT; .size take, 7;"
            ".symver take, pthread_rwlock_rdlock@V1");"#;
    for source in [spinning, format!("int take(void *); {versioned}")] {
        program(&source).start().passes().shows(&["done"]);
    }
}
