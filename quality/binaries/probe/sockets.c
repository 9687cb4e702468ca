// Blocking sockets and pipes, which Go's runtime never uses.
#include "probe.h"

#include <linux/netlink.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/uio.h>

// LARGE exceeds all simulated buffers. PERIOD is a prime, so that a repeated or lost page shows.
enum { LARGE = 3 << 20, PERIOD = 251 };
static char sent[LARGE], received[LARGE];

static int unread_bytes(int descriptor) {
    int count;
    return ioctl(descriptor, FIONREAD, &count) < 0 ? -1 : count;
}

static void controls(int ends[2]) {
    SHOW(ioctl(ends[READER], FIONBIO, &(int){true}));
    SHOW(fcntl(ends[READER], F_GETFL) & O_NONBLOCK);
    SHOW(read(ends[READER], received, 1));
    SHOW(ioctl(ends[READER], FIONBIO, &(int){false}));
    SHOW(unread_bytes(ends[READER]));
    SHOW(write(ends[WRITER], "abc", 3));
    SHOW(read(ends[READER], received, 1));
    SHOW(unread_bytes(ends[READER]));
    SHOW(read(ends[READER], received, PAGE));
    SHOW(ioctl(ends[READER], TCGETS, received));
}

// Returns whether the right bytes have arrived.
static void *receive_large(void *descriptor) {
    for (long total = 0, count; total < LARGE; total += count) {
        count = read(*(int *)descriptor, received + total, LARGE - total);
        if (count <= 0) return NULL;
    }
    return (void *)(long)(memcmp(sent, received, LARGE) == 0);
}

static void large_writes(int ends[2]) {
    pthread_t reader = spawn(receive_large, &ends[READER]);
    SHOW(write(ends[WRITER], sent, LARGE));
    SHOW(join(reader));
    struct iovec parts[] = {{sent, PAGE}, {sent + PAGE, LARGE - PAGE}};
    reader = spawn(receive_large, &ends[READER]);
    SHOW(writev(ends[WRITER], parts, 2));
    SHOW(join(reader));
}

static void timeouts(void) {
    int ends[2];
    connect_over_tcp(ends);
    struct timeval timeout = {0, MOMENT_US};
    SHOW(setsockopt(ends[READER], SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout));
    SHOW(read(ends[READER], received, 1));
    SHOW(write(ends[WRITER], "a", 1));
    SHOW(await(ends[READER], POLLIN));
    SHOW(recv(ends[READER], received, 2, MSG_WAITALL));

    // A write that times out returns what it has sent, and fails only if that is nothing.
    SHOW(socketpair(AF_UNIX, SOCK_STREAM, 0, ends));
    SHOW(setsockopt(ends[WRITER], SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout));
    long count = write(ends[WRITER], sent, LARGE);
    SHOW(0 < count && count < LARGE);
    while (count > 0) count = write(ends[WRITER], sent, LARGE);
    SHOW(count);
}

static void whole_messages(void) {
    int ends[2];
    connect_over_tcp(ends);
    SHOW(recv(ends[READER], received, 1, MSG_DONTWAIT));
    SHOW(write(ends[WRITER], "ab", 2));
    SHOW(recv(ends[READER], received, 1, MSG_PEEK));
    pthread_t writer = write_later(ends[WRITER]);
    SHOW(recv(ends[READER], received, 3, MSG_WAITALL));
    SAY("%.3s", received);
    join(writer);
    SHOW(write(ends[WRITER], "c", 1));
    close(ends[WRITER]);
    SHOW(recv(ends[READER], received, 3, MSG_WAITALL));
}

static void *receive_two_bytes(void *descriptor) {
    static char bytes[2];
    return (void *)recv((long)descriptor, bytes, sizeof bytes, MSG_WAITALL);
}

// Closing a descriptor does not wake a thread that reads from it.
static void close_during_read(void) {
    int ends[2];
    SHOW(socketpair(AF_UNIX, SOCK_STREAM, 0, ends));
    SHOW(write(ends[WRITER], "a", 1));
    pthread_t reader = spawn(receive_two_bytes, (void *)(long)ends[READER]);
    // Once the first byte is gone, the reader is certain to be in its call.
    while (unread_bytes(ends[READER]) > 0) usleep(MOMENT_US);
    close(ends[READER]);
    usleep(MOMENT_US);
    SHOW(pthread_tryjoin_np(reader, NULL) == EBUSY);
}

static void files_to_sockets(void) {
    int ends[2];
    connect_over_tcp(ends);
    int file = open("sent", O_RDWR | O_CREAT, 0600);
    SHOW(pwrite(file, "abcdef", 6, 0));
    off_t offset = 2;
    SHOW(sendfile(ends[WRITER], file, &offset, PAGE));
    SHOW(offset);
    SHOW(sendfile(ends[WRITER], file, &offset, PAGE));
    SHOW(sendfile(ends[WRITER], file, NULL, 2));
    SHOW(lseek(file, 0, SEEK_CUR));
    close(ends[WRITER]);
    SHOW(recv(ends[READER], received, 6, MSG_WAITALL));
    SAY("%.6s", received);
}

static int option(int descriptor, int level, int name) {
    int value;
    return getsockopt(descriptor, level, name, &value, &(socklen_t){sizeof value}) < 0 ? -1 : value;
}

static void netlink_options(void) {
    int route = socket(AF_NETLINK, SOCK_RAW, NETLINK_ROUTE);
    SHOW(option(route, SOL_SOCKET, SO_DOMAIN));
    SHOW(option(route, SOL_SOCKET, SO_SNDBUF) > 0);
    SHOW(setsockopt(route, SOL_SOCKET, SO_RCVBUF, &(int){32768}, sizeof(int)));
    SHOW(option(route, SOL_SOCKET, SO_RCVBUF));
    SHOW(setsockopt(route, SOL_NETLINK, NETLINK_EXT_ACK, &(int){true}, sizeof(int)));
    struct timeval timeout = {0, MOMENT_US};
    SHOW(setsockopt(route, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout));
    SHOW(recv(route, received, PAGE, 0));
}

static void bound_device(void) {
    int own = socket(AF_INET, SOCK_DGRAM, 0);
    socklen_t length = PAGE;
    SHOW(setsockopt(own, SOL_SOCKET, SO_BINDTODEVICE, "lo", 2));
    SHOW(getsockopt(own, SOL_SOCKET, SO_BINDTODEVICE, received, &length));
    SAY("%s has %u bytes", received, length);
}

void probe_sockets(void) {
    for (int index = 0; index < LARGE; index++) sent[index] = index % PERIOD;
    enum { TCP, UNIX, PIPE, KINDS };
    int ends[KINDS][2];
    connect_over_tcp(ends[TCP]);
    SHOW(socketpair(AF_UNIX, SOCK_STREAM, 0, ends[UNIX]));
    SHOW(pipe(ends[PIPE]));
    for (int kind = 0; kind < KINDS; kind++) {
        SHOW(kind);
        controls(ends[kind]);
        large_writes(ends[kind]);
    }
    timeouts();
    whole_messages();
    files_to_sockets();
    close_during_read();
    netlink_options();
    bound_device();
}
