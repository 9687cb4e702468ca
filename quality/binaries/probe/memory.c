// Memory maps, the program break, and calls with invalid addresses.
#include "probe.h"

#include <sys/uio.h>

enum { READ_WRITE = PROT_READ | PROT_WRITE, ANONYMOUS = MAP_PRIVATE | MAP_ANONYMOUS };

static void anonymous_maps(void) {
    SHOW(mmap(NULL, 0, READ_WRITE, ANONYMOUS, -1, 0));
    char *map = mmap(NULL, 3 * PAGE, READ_WRITE, ANONYMOUS, -1, 0);
    memset(map, 1, 3 * PAGE);
    SHOW(madvise(map + PAGE, PAGE, MADV_DONTNEED));
    SHOW(map[PAGE]);
    SHOW(mmap(map, PAGE, READ_WRITE, ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0));
    SHOW(mmap(map + 2 * PAGE, PAGE, PROT_READ, ANONYMOUS | MAP_FIXED, -1, 0) == map + 2 * PAGE);
    SHOW(map[2 * PAGE]);
    SHOW(munmap(map + 1, PAGE));

    // The third page is in the way.
    SHOW(mremap(map, 2 * PAGE, 3 * PAGE, 0));
    SHOW(mremap(map, 2 * PAGE, PAGE, 0) == map);
    char *moved = mremap(map, PAGE, 8 * PAGE, MREMAP_MAYMOVE);
    SHOW(moved != map);
    SHOW(moved[0]);
    SHOW(moved[7 * PAGE]);
    SHOW(munmap(moved, 8 * PAGE));

    char *shared = mmap(NULL, PAGE, READ_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    SHOW(++shared[0]);
    SHOW(madvise(shared, PAGE, MADV_DONTNEED));
    SHOW(shared[0]);
}

static void shared_maps(void) {
    char bytes[4] = {0};
    int file = open("mapped", O_RDWR | O_CREAT, 0600);
    SHOW(ftruncate(file, 2 * PAGE));
    char *map = mmap(NULL, PAGE, READ_WRITE, MAP_SHARED, file, 0);
    char *second = mmap(NULL, PAGE, PROT_READ, MAP_SHARED, file, 0);
    strcpy(map, "abc");
    SHOW(pread(file, bytes, 3, 0));
    SHOW(pwrite(file, "def", 3, 3));
    SAY("%s %s %s", bytes, map, second);
    SHOW(msync(map, PAGE, MS_SYNC));

    map = mremap(map, PAGE, 2 * PAGE, MREMAP_MAYMOVE);
    // The kernel stores to the map here, and not the program.
    SHOW(pread(file, map + PAGE, 3, 3));
    SHOW(munmap(map, 2 * PAGE));
    SHOW(pread(file, bytes, 3, PAGE));
    SAY("%s", bytes);
}

static void program_break(void) {
    char *start = sbrk(2 * PAGE);
    SHOW((char *)sbrk(0) - start);
    start[PAGE] = 1;
    SHOW(brk(start));
    SHOW(sbrk(2 * PAGE) == start);
    SHOW(start[PAGE]);
}

static void invalid_addresses(void *invalid) {
    int file = open("mapped", O_RDWR);
    SHOW(read(file, invalid, 1));
    SHOW(write(file, invalid, 1));
    SHOW(writev(file, invalid, 1));
    SHOW(syscall(SYS_open, invalid, O_RDONLY));
    SHOW(syscall(SYS_fstat, file, invalid));
    SHOW(syscall(SYS_clock_gettime, CLOCK_MONOTONIC, invalid));
    SHOW(syscall(SYS_getrandom, invalid, 1, 0));
    SHOW(nanosleep(invalid, NULL));
    SHOW(poll(invalid, 1, 0));
    SHOW(pipe(invalid));
}

void probe_memory(void) {
    anonymous_maps();
    shared_maps();
    program_break();
    invalid_addresses((void *)8);
    invalid_addresses(mmap(NULL, PAGE, PROT_NONE, ANONYMOUS, -1, 0));
    void *read_only = mmap(NULL, PAGE, PROT_READ, ANONYMOUS, -1, 0);
    SHOW(read(open("mapped", O_RDONLY), read_only, 1));
}
