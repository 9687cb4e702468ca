// What differs between real computers or real runs, and must not differ between simulations.
#include "probe.h"

#include <arpa/inet.h>
#include <cpuid.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <sched.h>
#include <sys/auxv.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>
#include <sys/utsname.h>

static void processor(void) {
    // The vendor, the features, the caches, the topology, the saved state and the name.
    static const unsigned leaves[] = {0, 1, 7, 4, 0xb, 0xd, 0x80000002};
    for (size_t index = 0; index < sizeof leaves / sizeof *leaves; index++) {
        unsigned a, b, c, d;
        __cpuid_count(leaves[index], 0, a, b, c, d);
        SAY("cpuid %x: %x %x %x %x", leaves[index], a, b, c, d);
    }
    unsigned long random;
    __asm__ volatile("rdrand %0" : "=r"(random) : : "cc");
    SAY("rdrand %lx", random);
    __asm__ volatile("rdseed %0" : "=r"(random) : : "cc");
    SAY("rdseed %lx", random);
    unsigned core;
    SHOW(__builtin_ia32_rdtsc());
    SHOW(__builtin_ia32_rdtscp(&core));
    SHOW(core);
    SHOW(sched_getcpu());
    SHOW(sysconf(_SC_NPROCESSORS_ONLN));
    cpu_set_t cores;
    SHOW(sched_getaffinity(0, sizeof cores, &cores));
    SHOW(CPU_COUNT(&cores));
}

static void addresses(void) {
    SHOW(__builtin_frame_address(0));
    SHOW(addresses);
    SHOW(printf);
    SHOW(&errno);
    SHOW(malloc(1));
    SHOW(mmap(NULL, PAGE, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0));
    SHOW(getauxval(AT_SYSINFO_EHDR));
}

static void surroundings(void) {
    for (char **variable = environ; *variable; variable++) SAY("variable %s", *variable);
    SAY("executable %s in %s", realpath("/proc/self/exe", NULL), getcwd(NULL, 0));
    struct utsname system;
    uname(&system);
    SAY("host %s with Linux %s", system.nodename, system.release);
    SHOW(getpid());
    SHOW(getuid());
    SHOW(get_avphys_pages());
    SHOW(now_ns(CLOCK_REALTIME));
    SHOW(now_ns(CLOCK_PROCESS_CPUTIME_ID));
    struct rlimit files;
    getrlimit(RLIMIT_NOFILE, &files);
    SHOW(files.rlim_cur);
    long random = *(long *)getauxval(AT_RANDOM);
    SHOW(random);
    SHOW(getrandom(&random, sizeof random, 0));
    SHOW(random);
    struct stat status;
    SHOW(stat("mounted/letters", &status));
    SAY("inode %lu, changed at %ld.%ld", status.st_ino, status.st_ctim.tv_sec, status.st_ctim.tv_nsec);
}

static void interfaces(void) {
    struct ifaddrs *interface = NULL;
    SHOW(getifaddrs(&interface));
    for (; interface; interface = interface->ifa_next) {
        struct sockaddr_in *address = (struct sockaddr_in *)interface->ifa_addr;
        if (!address || address->sin_family != AF_INET) continue;
        SAY("%s has %s", interface->ifa_name, inet_ntoa(address->sin_addr));
        address = (struct sockaddr_in *)interface->ifa_broadaddr;
        if (interface->ifa_flags & IFF_BROADCAST) SAY("broadcast to %s", inet_ntoa(address->sin_addr));
    }
}

void probe_computer(void) {
    processor();
    addresses();
    surroundings();
    interfaces();
}
