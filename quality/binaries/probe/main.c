// Prints the results of system calls, which must be the same on Linux and in the simulation.
//
//   probe SECTION...
//
// It starts in a folder that has only `mounted`. The section `computer` differs from Linux, but must be
// the same in all simulations. `sleep` never ends, as befits a server.
#include "probe.h"

#include <netinet/in.h>

enum { SECOND_NS = 1000000000 };

void show(const char *function, int line, const char *expression, long value) {
    if (value == -1) {
        SAY("%s:%d: %s -> %s", function, line, expression, strerrorname_np(errno));
    } else {
        SAY("%s:%d: %s -> %ld", function, line, expression, value);
    }
}

pthread_t spawn(void *(*function)(void *), void *argument) {
    pthread_t thread;
    if (pthread_create(&thread, NULL, function, argument) != 0) abort();
    return thread;
}

long join(pthread_t thread) {
    void *result;
    if (pthread_join(thread, &result) != 0) abort();
    return (long)result;
}

long now_ns(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * SECOND_NS + now.tv_nsec;
}

struct timespec in_a_moment(clockid_t clock) {
    long deadline = now_ns(clock) + MOMENT_NS;
    return (struct timespec){deadline / SECOND_NS, deadline % SECOND_NS};
}

int await(int descriptor, short events) {
    enum { PATIENCE_MS = 5000 };
    struct pollfd watched = {descriptor, events, 0};
    return poll(&watched, 1, PATIENCE_MS) < 0 ? -1 : watched.revents;
}

void connect_over_tcp(int ends[2]) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t length = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, &address, length) != 0) abort();
    listen(listener, 1);
    getsockname(listener, &address, &length);
    ends[WRITER] = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(ends[WRITER], &address, length) != 0) abort();
    ends[READER] = accept(listener, NULL, NULL);
    close(listener);
}

static void *sleep_and_write(void *descriptor) {
    usleep(MOMENT_US);
    return (void *)write((long)descriptor, "x", 1);
}

pthread_t write_later(int descriptor) {
    return spawn(sleep_and_write, (void *)(long)descriptor);
}

static void sleep_forever(void) {
    while (true) pause();
}

static const struct section {
    const char *name;
    void (*run)(void);
} sections[] = {
    {"events", probe_events},
    {"sockets", probe_sockets},
    {"files", probe_files},
    {"mounts", probe_mounts},
    {"threads", probe_threads},
    {"signals", probe_signals},
    {"memory", probe_memory},
    {"computer", probe_computer},
    {"sleep", sleep_forever},
    {NULL, NULL},
};

int main(int count, char **arguments) {
    setlinebuf(stdout);
    for (int index = 1; index < count; index++) {
        const struct section *section = sections;
        while (section->name && strcmp(section->name, arguments[index]) != 0) section++;
        if (!section->name) {
            fprintf(stderr, "there is no section %s\n", arguments[index]);
            return EXIT_FAILURE;
        }
        section->run();
        SAY("end of %s", section->name);
    }
}
