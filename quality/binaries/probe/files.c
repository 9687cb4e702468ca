// The older calls for paths, statx, and read-only mounts.
#include "probe.h"

#include <dirent.h>
#include <sys/stat.h>

static char bytes[PAGE];

static void list(const char *folder) {
    struct dirent **entries;
    int count = scandir(folder, &entries, NULL, alphasort);
    SHOW(count);
    for (int index = 0; index < count; index++) {
        SAY("%s has %s of type %d", folder, entries[index]->d_name, entries[index]->d_type);
    }
}

// The C library would replace some of these with their newer forms.
static void legacy_calls(void) {
    struct stat status;
    SHOW(syscall(SYS_mkdir, "folder", 0700));
    SHOW(syscall(SYS_mkdir, "folder", 0700));
    SHOW(write(syscall(SYS_creat, "folder/a", 0600), "abcdef", 6));
    SHOW(syscall(SYS_open, "folder/a", O_CREAT | O_EXCL, 0600));
    SHOW(syscall(SYS_rename, "folder/a", "folder/b"));
    SHOW(syscall(SYS_access, "folder/a", F_OK));
    SHOW(syscall(SYS_access, "folder/b", R_OK | W_OK));
    SHOW(syscall(SYS_link, "folder/b", "folder/c"));
    SHOW(syscall(SYS_symlink, "b", "folder/link"));
    SHOW(syscall(SYS_readlink, "folder/link", bytes, sizeof bytes));
    SHOW(syscall(SYS_truncate, "folder/c", 4));
    SHOW(syscall(SYS_chmod, "folder/c", 0640));
    SHOW(syscall(SYS_stat, "folder/link", &status));
    SAY("mode %o, %ld bytes, %ld links", status.st_mode, status.st_size, status.st_nlink);
    SHOW(syscall(SYS_lstat, "folder/link", &status));
    SHOW(S_ISLNK(status.st_mode));
    list("folder");
    SHOW(syscall(SYS_rmdir, "folder"));
    SHOW(syscall(SYS_unlink, "folder"));
    SHOW(syscall(SYS_unlink, "folder/c"));

    int ends[2];
    int file = syscall(SYS_open, "folder/b", O_RDONLY);
    SHOW(syscall(SYS_pipe, ends));
    SHOW(syscall(SYS_dup2, file, file) == file);
    SHOW(syscall(SYS_dup2, file, ends[READER]) == ends[READER]);
    SHOW(read(ends[READER], bytes, sizeof bytes));
}

// The simulation refuses the system call statx, and the C library then uses an older one.
static void describe(int folder, const char *path, int flags) {
    struct statx status = {0};
    SHOW(statx(folder, path, flags, STATX_BASIC_STATS, &status));
    SAY("type %o, %llu bytes", status.stx_mode & S_IFMT, status.stx_size);
}

void probe_files(void) {
    legacy_calls();
    describe(AT_FDCWD, "folder/link", 0);
    describe(AT_FDCWD, "folder/link", AT_SYMLINK_NOFOLLOW);
    describe(AT_FDCWD, "folder/missing", 0);
    describe(open("folder/b", O_RDONLY), "", AT_EMPTY_PATH);
}

void probe_mounts(void) {
    list("mounted");
    list("mounted/inner");
    SHOW(open("mounted/missing", O_RDONLY));
    SHOW(open("mounted/letters", O_DIRECTORY));
    SHOW(open("mounted/letters/below", O_RDONLY));
    SHOW(access("mounted/inner/../letters", R_OK));
    SHOW(readlink("mounted/letters", bytes, sizeof bytes));
    SHOW(realpath("mounted/inner/digits", bytes) != NULL);
    describe(AT_FDCWD, "mounted/links/letters", 0);

    int file = open("mounted/letters", O_RDONLY);
    describe(file, "", AT_EMPTY_PATH);
    SHOW(read(file, bytes, 2));
    SHOW(pread(file, bytes + 2, 2, 4));
    SHOW(read(dup(file), bytes + 4, 2));
    SAY("%.6s", bytes);
    SHOW(lseek(file, 0, SEEK_CUR));
    SHOW(lseek(file, 0, SEEK_END));
    SHOW(read(file, bytes, 1));
    SHOW(write(file, "x", 1));
    SHOW(await(file, POLLIN));
    SHOW(mmap(NULL, PAGE, PROT_WRITE, MAP_SHARED, file, 0));
    char *copy = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE, file, 0);
    copy[0] = 'X';
    SAY("%.6s", copy);
    SAY("%.6s", (char *)mmap(NULL, PAGE, PROT_READ, MAP_SHARED, file, 0));

    int folder = open("mounted", O_DIRECTORY);
    SHOW(read(folder, bytes, 1));
    SHOW(read(openat(folder, "inner/digits", O_RDONLY), bytes, sizeof bytes));
    int start = open(".", O_DIRECTORY);
    SHOW(chdir("mounted/inner"));
    SHOW(access("digits", R_OK));
    SHOW(fchdir(start));
}
