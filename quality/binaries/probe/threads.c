// Threads, futexes and what the C library builds on them.
#include "probe.h"

#include <linux/futex.h>
#include <sched.h>
#include <semaphore.h>
#include <xmmintrin.h>

enum { WORKERS = 4, ROUNDS = 20 };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t has_changed = PTHREAD_COND_INITIALIZER;
static long turn;
static _Thread_local long own_turns;
static atomic_bool has_asked, has_answered;

static long futex(int *word, int operation, int value, void *timeout_or_count, int *other, int last) {
    return syscall(SYS_futex, word, operation | FUTEX_PRIVATE_FLAG, value, timeout_or_count, other, last);
}

static void *wait_for_first_bit(void *word) {
    return (void *)futex(word, FUTEX_WAIT_BITSET, 0, NULL, NULL, 1);
}

static void futexes(void) {
    int word = 0, other = 0;
    SHOW(futex(&word, FUTEX_WAIT, 1, NULL, NULL, 0));
    SHOW(futex(&word, FUTEX_WAIT, 0, &(struct timespec){0, MOMENT_NS}, NULL, 0));
    struct timespec deadline = in_a_moment(CLOCK_MONOTONIC);
    SHOW(futex(&word, FUTEX_WAIT_BITSET, 0, &deadline, NULL, 1));
    SHOW(futex(&word, FUTEX_WAKE, 1, NULL, NULL, 0));
    SHOW(futex(&word, FUTEX_CMP_REQUEUE, 0, (void *)1, &other, 1));

    pthread_t waiter = spawn(wait_for_first_bit, &word);
    while (futex(&word, FUTEX_CMP_REQUEUE, 0, (void *)1, &other, 0) == 0) usleep(MOMENT_US);
    SHOW(futex(&word, FUTEX_WAKE, 1, NULL, NULL, 0));
    SHOW(futex(&other, FUTEX_WAKE_BITSET, 1, NULL, NULL, 2));
    SHOW(futex(&other, FUTEX_WAKE, 1, NULL, NULL, 0));
    SHOW(join(waiter));
}

// Returns its number of turns. Each worker has its own rounding mode, which must survive the switches.
static void *take_turns(void *number) {
    unsigned rounding = (long)number * _MM_ROUND_DOWN;
    _MM_SET_ROUNDING_MODE(rounding);
    for (int round = 0; round < ROUNDS; round++) {
        pthread_mutex_lock(&mutex);
        while (turn % WORKERS != (long)number) pthread_cond_wait(&has_changed, &mutex);
        turn++;
        if (_MM_GET_ROUNDING_MODE() == rounding) own_turns++;
        pthread_cond_broadcast(&has_changed);
        pthread_mutex_unlock(&mutex);
    }
    return (void *)own_turns;
}

static void conditions(void) {
    pthread_t workers[WORKERS];
    for (long number = 0; number < WORKERS; number++) workers[number] = spawn(take_turns, (void *)number);
    for (long number = 0; number < WORKERS; number++) SHOW(join(workers[number]));
    SHOW(turn);

    long start = now_ns(CLOCK_REALTIME);
    struct timespec deadline = in_a_moment(CLOCK_REALTIME);
    pthread_mutex_lock(&mutex);
    SHOW(pthread_cond_timedwait(&has_changed, &mutex, &deadline));
    pthread_mutex_unlock(&mutex);
    SHOW(now_ns(CLOCK_REALTIME) - start >= MOMENT_NS);

    sem_t semaphore;
    sem_init(&semaphore, false, 0);
    SHOW(sem_timedwait(&semaphore, &deadline));
}

static void *answer(void *delay_us) {
    while (!has_asked) continue;
    if (delay_us) usleep((long)delay_us);
    has_answered = true;
    return NULL;
}

// Whichever thread runs first spins without a system call. With a delay, time must pass during a spin.
static void spins(long delay_us) {
    has_asked = has_answered = false;
    pthread_t other = spawn(answer, (void *)delay_us);
    has_asked = true;
    while (!has_answered) continue;
    SHOW(join(other));
}

static void *wait_for_ever(void *unused) {
    while (true) pause();
    return unused;
}

static void say_name(pthread_t thread) {
    char name[16] = "";
    SHOW(pthread_getname_np(thread, name, sizeof name));
    // The static build has a prefix only on Linux.
    SAY("%s", strstr(name, "probe") ?: name);
}

static void names(void) {
    pthread_t other = spawn(wait_for_ever, NULL);
    say_name(other);
    SHOW(pthread_setname_np(other, "worker"));
    say_name(other);
    say_name(pthread_self());
}

void probe_threads(void) {
    SHOW(gettid() == getpid());
    SHOW(sched_yield());
    // Rust and the JVM find the main thread's stack like this.
    pthread_attr_t attributes;
    SHOW(pthread_getattr_np(pthread_self(), &attributes));
    futexes();
    conditions();
    spins(0);
    spins(MOMENT_US);
    names();
}
