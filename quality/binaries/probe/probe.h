// What the sections of the probe share.
#pragma once
#define _GNU_SOURCE

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum {
    PAGE = 4096,
    // A short time. No result may depend on another thread running within it.
    MOMENT_MS = 5,
    MOMENT_US = MOMENT_MS * 1000,
    MOMENT_NS = MOMENT_US * 1000,
    FOREVER = -1,
};

// The ends of a pipe or a connection.
enum { READER, WRITER };

// Prints the value of an expression, or the name of the error if the value is -1.
#define SHOW(expression) show(__func__, __LINE__, #expression, (long)(expression))
#define SAY(format, ...) printf("probe: " format "\n", ##__VA_ARGS__)

void show(const char *function, int line, const char *expression, long value);
pthread_t spawn(void *(*function)(void *), void *argument);
long join(pthread_t thread);
long now_ns(clockid_t clock);
struct timespec in_a_moment(clockid_t clock);
// Waits for one of these events of poll, and returns those that have occurred.
int await(int descriptor, short events);
void connect_over_tcp(int ends[2]);
// Starts a thread that writes one byte after a moment.
pthread_t write_later(int descriptor);

void probe_events(void);
void probe_sockets(void);
void probe_files(void);
void probe_mounts(void);
void probe_threads(void);
void probe_signals(void);
void probe_memory(void);
void probe_computer(void);
