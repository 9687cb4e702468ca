// Signals: masks, interrupted calls, waits, alternative stacks, faults and timers.
#include "probe.h"

#include <setjmp.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/time.h>

static atomic_int deliveries;
static siginfo_t last;
static sigset_t mask_in_handler;
static char other_stack[16 * PAGE];
static bool used_other_stack;
static sigjmp_buf after_fault;
static pthread_t main_thread;
static atomic_bool is_done;

static void note(int signal, siginfo_t *information, void *context) {
    deliveries++;
    last = *information;
    pthread_sigmask(SIG_BLOCK, NULL, &mask_in_handler);
    used_other_stack = (uintptr_t)&context - (uintptr_t)other_stack < sizeof other_stack;
    if (signal == SIGSEGV) siglongjmp(after_fault, 1);
}

static int handle(int signal, int flags) {
    deliveries = 0;
    return sigaction(signal, &(struct sigaction){.sa_sigaction = note, .sa_flags = SA_SIGINFO | flags}, NULL);
}

static sigset_t only(int signal) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, signal);
    return set;
}

static void masks(void) {
    sigset_t set = only(SIGUSR1), pending;
    SHOW(handle(SIGKILL, 0));
    SHOW(handle(SIGUSR1, 0));
    SHOW(sigprocmask(SIG_BLOCK, &set, NULL));
    SHOW(raise(SIGUSR1));
    SHOW(raise(SIGUSR1));
    SHOW(deliveries);
    SHOW(sigpending(&pending));
    SHOW(sigismember(&pending, SIGUSR1));
    SHOW(sigprocmask(SIG_UNBLOCK, &set, NULL));
    SHOW(deliveries);
    SHOW(last.si_code);
    SHOW(last.si_pid == getpid());
    SHOW(sigismember(&mask_in_handler, SIGUSR1));

    SHOW(handle(SIGUSR1, SA_NODEFER | SA_RESETHAND));
    SHOW(kill(getpid(), SIGUSR1));
    SHOW(last.si_code);
    SHOW(sigismember(&mask_in_handler, SIGUSR1));
    SHOW(signal(SIGUSR1, SIG_IGN) == SIG_DFL);
    SHOW(raise(SIGUSR1));
    SHOW(raise(SIGURG));
}

// It repeats the signal, because a single one might arrive before the call that it should interrupt.
static void *interrupt(void *unused) {
    while (!is_done) {
        usleep(MOMENT_US / 2);
        pthread_kill(main_thread, SIGUSR1);
    }
    return unused;
}

static void *write_after_signals(void *descriptor) {
    enum { SIGNALS = 3 };
    while (deliveries < SIGNALS) usleep(MOMENT_US);
    return (void *)write(*(int *)descriptor, "x", 1);
}

static void interruptions(void) {
    int ends[2];
    char byte;
    SHOW(pipe(ends));
    handle(SIGUSR1, 0);
    pthread_t interrupter = spawn(interrupt, NULL);
    SHOW(read(ends[READER], &byte, 1));

    handle(SIGUSR1, SA_RESTART);
    pthread_t writer = spawn(write_after_signals, &ends[WRITER]);
    SHOW(read(ends[READER], &byte, 1));
    join(writer);

    // These are never restarted.
    struct timespec minute = {60, 0}, left = {0};
    SHOW(nanosleep(&minute, &left));
    SHOW(left.tv_sec > 0);
    SHOW(await(ends[READER], POLLIN));
    SHOW(epoll_wait(epoll_create(1), &(struct epoll_event){0}, 1, FOREVER));
    SHOW(pause());
    is_done = true;
    join(interrupter);
}

static void *wait_for_signal(void *set) {
    int signal = 0;
    sigwait(set, &signal);
    return (void *)(long)signal;
}

static void waits(void) {
    sigset_t set = only(SIGUSR2), unblocked;
    handle(SIGUSR2, 0);
    sigprocmask(SIG_BLOCK, &set, &unblocked);
    SHOW(sigtimedwait(&set, NULL, &(struct timespec){0, MOMENT_NS}));
    pthread_t waiter = spawn(wait_for_signal, &set);
    usleep(MOMENT_US);
    SHOW(kill(getpid(), SIGUSR2));
    SHOW(join(waiter));

    // Each of these unblocks the signal only while it waits.
    raise(SIGUSR2);
    SHOW(sigsuspend(&unblocked));
    raise(SIGUSR2);
    SHOW(deliveries);
    SHOW(ppoll(NULL, 0, &(struct timespec){1, 0}, &unblocked));
    SHOW(deliveries);
}

static void stacks_and_faults(void) {
    stack_t old;
    SHOW(sigaltstack(&(stack_t){.ss_sp = other_stack, .ss_size = sizeof other_stack}, &old));
    SHOW(old.ss_flags);
    raise(SIGUSR1);
    SHOW(used_other_stack);

    handle(SIGSEGV, SA_ONSTACK | SA_RESETHAND);
    volatile char *page = mmap(NULL, PAGE, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (sigsetjmp(after_fault, true) == 0) *page = 1;
    SHOW(used_other_stack);
    SHOW(last.si_code);
    SHOW(last.si_addr == page);
}

static void broken_pipes(void) {
    int ends[2];
    handle(SIGPIPE, 0);
    SHOW(pipe(ends));
    close(ends[READER]);
    SHOW(write(ends[WRITER], "x", 1));
    SHOW(deliveries);
    connect_over_tcp(ends);
    shutdown(ends[WRITER], SHUT_WR);
    SHOW(send(ends[WRITER], "x", 1, MSG_NOSIGNAL));
    SHOW(deliveries);
    SHOW(send(ends[WRITER], "x", 1, 0));
    SHOW(deliveries);
}

static void alarms(void) {
    handle(SIGALRM, SA_RESTART);
    SHOW(alarm(60));
    SHOW(alarm(0) > 0);
    struct itimerval repeated = {{0, MOMENT_US}, {0, MOMENT_US}};
    SHOW(setitimer(ITIMER_REAL, &repeated, NULL));
    SHOW(pause());
    SHOW(pause());
    SHOW(setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL));
    SHOW(last.si_signo);
}

static void damage_frame(int signal, siginfo_t *information, void *context) {
    note(signal, information, context);
    mcontext_t *saved = &((ucontext_t *)context)->uc_mcontext;
    // Its upper bits are reserved.
    saved->fpregs->mxcsr = ~0u;
    if (signal == SIGUSR2) saved->fpregs = NULL;
}

static void damaged_frame(int signal) {
    handle(SIGSEGV, 0);
    struct sigaction action = {.sa_sigaction = damage_frame, .sa_flags = SA_SIGINFO, .sa_mask = only(SIGSEGV)};
    sigaction(signal, &action, NULL);
    if (!sigsetjmp(after_fault, 1)) raise(signal);
    SHOW(deliveries);
    SHOW(last.si_signo);
    SHOW(last.si_code);
}

void probe_signals(void) {
    main_thread = pthread_self();
    masks();
    interruptions();
    waits();
    stacks_and_faults();
    damaged_frame(SIGUSR1);
    damaged_frame(SIGUSR2);
    broken_pipes();
    alarms();
}
