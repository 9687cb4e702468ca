// An fsync that does not return for the files in a folder while a file with the folder's name and ".hangs" exists.
// With the variable WITHOUT_SYNCS it returns at once, and syncs nothing.
// With the variable SHOWS_SYNCS, each sync and each rename is printed to standard error.
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int fsync(int file) {
    if (getenv("WITHOUT_SYNCS")) {
        return 0;
    }
    char link[64], path[PATH_MAX + 8];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t length = readlink(link, path, PATH_MAX);
    if (0 < length) {
        path[length] = 0;
        if (getenv("SHOWS_SYNCS")) {
            fprintf(stderr, "sync %s\n", path);
        }
        strcpy(strrchr(path, '/'), ".hangs");
        while (access(path, F_OK) == 0) {
            usleep(10000);
        }
    }
    return (int)syscall(SYS_fsync, file);
}

int rename(const char *from, const char *to) {
    if (getenv("SHOWS_SYNCS")) {
        fprintf(stderr, "rename to %s\n", to);
    }
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

int syncfs(int file) {
    if (getenv("SHOWS_SYNCS")) {
        fprintf(stderr, "sync of the file system\n");
    }
    return (int)syscall(SYS_syncfs, file);
}
