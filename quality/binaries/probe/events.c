// Waiting for descriptors: epoll, poll, select, eventfd and timerfd.
#include "probe.h"

#include <signal.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/select.h>
#include <sys/timerfd.h>

enum { CLOSED_DESCRIPTOR = 900 };
static char bytes[16];

static int control(int epoll, int operation, int descriptor, uint32_t events) {
    return epoll_ctl(epoll, operation, descriptor, &(struct epoll_event){events, {.fd = descriptor}});
}

static int watch(int descriptor, uint32_t events) {
    int epoll = epoll_create1(EPOLL_CLOEXEC);
    control(epoll, EPOLL_CTL_ADD, descriptor, events);
    return epoll;
}

static long next_events(int epoll, int timeout_ms) {
    struct epoll_event event;
    long count = epoll_wait(epoll, &event, 1, timeout_ms);
    return count == 1 ? event.events : count;
}

static void triggers(uint32_t mode) {
    int ends[2];
    connect_over_tcp(ends);
    int epoll = watch(ends[READER], EPOLLIN | mode);
    SHOW(mode);
    SHOW(next_events(epoll, MOMENT_MS));
    pthread_t writer = write_later(ends[WRITER]);
    SHOW(next_events(epoll, FOREVER));
    join(writer);
    SHOW(next_events(epoll, 0));
    // New bytes are an edge, even if the old ones are unread. A partial read is none.
    SHOW(write(ends[WRITER], "y", 1));
    SHOW(next_events(epoll, mode == EPOLLONESHOT ? MOMENT_MS : FOREVER));
    SHOW(read(ends[READER], bytes, 1));
    SHOW(await(ends[READER], POLLIN));
    SHOW(next_events(epoll, 0));
    SHOW(control(epoll, EPOLL_CTL_MOD, ends[READER], EPOLLIN | mode));
    SHOW(next_events(epoll, 0));
    SHOW(read(ends[READER], bytes, 1));
    SHOW(next_events(epoll, 0));
}

static void writable_edge(void) {
    static char page[PAGE];
    int ends[2];
    SHOW(pipe2(ends, O_NONBLOCK));
    int epoll = watch(ends[WRITER], EPOLLOUT | EPOLLET);
    SHOW(next_events(epoll, 0));
    SHOW(next_events(epoll, 0));
    while (write(ends[WRITER], page, PAGE) > 0) continue;
    while (read(ends[READER], page, PAGE) > 0) continue;
    SHOW(next_events(epoll, 0));
    close(ends[READER]);
    SHOW(next_events(epoll, 0));
}

static void hangups(void) {
    int ends[2];
    connect_over_tcp(ends);
    int epoll = watch(ends[READER], EPOLLIN | EPOLLRDHUP);
    SHOW(shutdown(ends[WRITER], SHUT_WR));
    SHOW(next_events(epoll, FOREVER));
    SHOW(shutdown(ends[READER], SHUT_WR));
    SHOW(next_events(epoll, 0));

    // Closing a socket with unread bytes resets its connection.
    connect_over_tcp(ends);
    epoll = watch(ends[WRITER], EPOLLIN | EPOLLRDHUP);
    SHOW(write(ends[WRITER], "x", 1));
    SHOW(await(ends[READER], POLLIN));
    close(ends[READER]);
    SHOW(next_events(epoll, FOREVER));
    SHOW(read(ends[WRITER], bytes, 1));
    SHOW(next_events(epoll, 0));

    SHOW(pipe(ends));
    close(ends[WRITER]);
    SHOW(next_events(watch(ends[READER], 0), 0));
    SHOW(await(ends[READER], POLLIN));
}

static void registrations(void) {
    int ready = eventfd(1, 0);
    int other = eventfd(1, 0);
    int epoll = watch(ready, EPOLLIN);
    SHOW(control(epoll, EPOLL_CTL_ADD, ready, EPOLLIN));
    SHOW(control(epoll, EPOLL_CTL_MOD, other, EPOLLIN));
    SHOW(control(epoll, EPOLL_CTL_DEL, other, 0));
    SHOW(control(epoll, EPOLL_CTL_ADD, epoll, EPOLLIN));
    SHOW(control(epoll, EPOLL_CTL_ADD, CLOSED_DESCRIPTOR, EPOLLIN));
    SHOW(control(epoll, EPOLL_CTL_ADD, creat("watched", 0600), EPOLLIN));
    SHOW(next_events(other, 0));

    // Ready descriptors take turns if they do not all fit.
    struct epoll_event first, second;
    SHOW(control(epoll, EPOLL_CTL_ADD, other, EPOLLIN));
    SHOW(epoll_wait(epoll, &first, 1, 0));
    SHOW(epoll_pwait(epoll, &second, 1, 0, NULL));
    SHOW(first.data.fd != second.data.fd);
    SHOW(control(epoll, EPOLL_CTL_DEL, other, 0));

    // A registration lasts until the last copy of its descriptor is closed.
    int copy = dup(ready);
    close(ready);
    SHOW(next_events(epoll, 0));
    close(copy);
    SHOW(next_events(epoll, 0));
}

static void nested(void) {
    int ends[2];
    SHOW(pipe(ends));
    int inner = watch(ends[READER], EPOLLIN);
    int outer = watch(inner, EPOLLIN);
    SHOW(next_events(outer, 0));
    pthread_t writer = write_later(ends[WRITER]);
    SHOW(next_events(outer, FOREVER));
    join(writer);
    SHOW(await(outer, POLLIN));
    SHOW(read(ends[READER], bytes, 1));
    SHOW(next_events(outer, 0));
    SHOW(control(inner, EPOLL_CTL_ADD, outer, EPOLLIN));
}

static void poll_and_select(void) {
    int ends[2];
    SHOW(pipe(ends));
    struct pollfd watched[] = {
        {ends[READER], POLLIN, 0},
        {ends[WRITER], POLLOUT, 0},
        {-1, POLLIN, 0},
        {CLOSED_DESCRIPTOR, POLLIN, 0},
    };
    int count = sizeof watched / sizeof *watched;
    SHOW(poll(watched, count, 0));
    for (int index = 0; index < count; index++) SHOW(watched[index].revents);
    long start = now_ns(CLOCK_MONOTONIC);
    SHOW(poll(watched, 1, MOMENT_MS));
    SHOW(ppoll(watched, 1, &(struct timespec){0, MOMENT_NS}, NULL));
    SHOW(now_ns(CLOCK_MONOTONIC) - start >= 2 * MOMENT_NS);

    fd_set readable = {0}, writable = {0};
    struct timeval left = {0, MOMENT_US};
    FD_SET(ends[READER], &readable);
    SHOW(syscall(SYS_select, FD_SETSIZE, &readable, NULL, NULL, &left));
    SHOW(FD_ISSET(ends[READER], &readable));
    SHOW(left.tv_usec);
    pthread_t writer = write_later(ends[WRITER]);
    FD_SET(ends[READER], &readable);
    SHOW(pselect(FD_SETSIZE, &readable, NULL, NULL, NULL, NULL));
    join(writer);
    FD_SET(ends[WRITER], &writable);
    SHOW(select(FD_SETSIZE, &readable, &writable, NULL, NULL));
    close(ends[READER]);
    SHOW(select(FD_SETSIZE, &readable, NULL, NULL, &left));
}

static long read_count(int descriptor) {
    uint64_t count;
    return read(descriptor, &count, sizeof count) < 0 ? -1 : (long)count;
}

static void counters(void) {
    int counter = eventfd(2, EFD_NONBLOCK);
    int epoll = watch(counter, EPOLLIN | EPOLLET);
    SHOW(next_events(epoll, 0));
    // tokio wakes its poller like this, without ever reading.
    SHOW(eventfd_write(counter, 3));
    SHOW(next_events(epoll, 0));
    SHOW(read(counter, bytes, 1));
    SHOW(read_count(counter));
    SHOW(read_count(counter));
    SHOW(eventfd_write(counter, UINT64_MAX));
    SHOW(eventfd_write(counter, UINT64_MAX - 1));
    SHOW(eventfd_write(counter, 1));
    SHOW(await(counter, POLLIN | POLLOUT));

    int semaphore = eventfd(2, EFD_NONBLOCK | EFD_SEMAPHORE);
    for (int attempt = 0; attempt < 3; attempt++) SHOW(read_count(semaphore));
}

static void timers(clockid_t clock) {
    int timer = timerfd_create(clock, 0);
    struct itimerspec setting = {.it_value = {0, MOMENT_NS}};
    SHOW(timerfd_settime(timer, 0, &setting, NULL));
    SHOW(read_count(timer));
    SHOW(fcntl(timer, F_SETFL, O_NONBLOCK));
    SHOW(read_count(timer));

    setting = (struct itimerspec){.it_value = in_a_moment(clock), .it_interval = {0, MOMENT_NS}};
    SHOW(timerfd_settime(timer, TFD_TIMER_ABSTIME, &setting, NULL));
    SHOW(next_events(watch(timer, EPOLLIN), FOREVER));
    usleep(2 * MOMENT_US);
    SHOW(read_count(timer) >= 3);
    SHOW(timerfd_settime(timer, 0, &(struct itimerspec){0}, &setting));
    SHOW(setting.it_interval.tv_nsec);
    SHOW(timerfd_gettime(timer, &setting));
    SHOW(setting.it_value.tv_nsec);
    SHOW(read_count(timer));
}

// A periodic timer that began before the process keeps its phase, and counts what it has missed.
static void old_timers(void) {
    enum { AGE = 9000, HOUR = 3600, TOLERANCE = 60 };
    struct itimerspec old = {.it_interval = {HOUR}, .it_value = {time(NULL) - AGE}}, left;
    int descriptor = timerfd_create(CLOCK_REALTIME, 0);
    SHOW(timerfd_settime(descriptor, TFD_TIMER_ABSTIME, &old, NULL));
    SHOW(read_count(descriptor));
    SHOW(timerfd_gettime(descriptor, &left));
    SHOW(labs(left.it_value.tv_sec - HOUR / 2) < TOLERANCE);

    timer_t timer;
    SHOW(timer_create(CLOCK_REALTIME, &(struct sigevent){.sigev_notify = SIGEV_NONE}, &timer));
    SHOW(timer_settime(timer, TIMER_ABSTIME, &old, NULL));
    SHOW(timer_gettime(timer, &left));
    SHOW(labs(left.it_value.tv_sec - HOUR / 2) < TOLERANCE);
}

void probe_events(void) {
    triggers(0);
    triggers(EPOLLET);
    triggers(EPOLLONESHOT);
    writable_edge();
    hangups();
    registrations();
    nested();
    poll_and_select();
    counters();
    timers(CLOCK_MONOTONIC);
    timers(CLOCK_REALTIME);
    old_timers();
}
