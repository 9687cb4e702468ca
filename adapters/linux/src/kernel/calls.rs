//! The table of system calls. The one in the README is generated from it.

use std::mem;

use linux_raw_sys::{
    errno::*,
    general::{self, AT_FDCWD, AT_NO_AUTOMOUNT},
};

use super::{
    Kernel,
    paths::statfs,
    process,
    transfer::Layout::{Buffer, Vectors},
};
use crate::{
    call::{Call, Errno, Outcome, Stop, refused, unsupported},
    status::USER,
};

use Scope::{All, Binaries, Loader};
use Support::{Full, Partial, Refused, Unsupported};

/// Who gets an answer to a call, and from where. If a call has several rows, a binary uses the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The loader of a binary answers it, or turns it into another call. A refusal applies to Go services too.
    Loader,
    /// The kernel answers it for a binary. Go's runtime does without.
    Binaries,
    /// The kernel answers it for Go services too.
    All,
}

/// How far a call is simulated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Support {
    /// Apart from the differences that concern all calls.
    Full,
    /// The row with this name in the README's differences says what is missing.
    Partial(&'static str),
    /// It fails with this error. Some real systems lack it too, so its callers have a fallback.
    Refused(Errno),
    /// It ends the run.
    Unsupported,
}

/// Returns how far a call is supported in exactly this scope.
pub fn support(number: u32, scope: Scope) -> Option<Support> {
    CALLS.iter().find_map(|&(_, listed, own, support)| (listed == number && own == scope).then_some(support))
}

/// Returns the name of a call, or its number if it is newer than the table.
pub fn name_of_call(number: u32) -> String {
    let row = CALLS.iter().find(|(_, listed, ..)| *listed == number);
    row.map_or_else(|| number.to_string(), |(constant, ..)| constant.replace("__NR_", ""))
}

/// Makes [`dispatch`] and [`CALLS`] from one list, so that neither the README nor a test can miss a call.
macro_rules! calls {
    (|$kernel:ident, $call:ident| $($scope:ident $($name:ident)|+: $support:expr $(=> $answer:expr)?,)+) => {
        /// The constant and the number of each call, and how it is answered.
        pub const CALLS: &[(&str, u32, Scope, Support)] =
            &[$($(#[cfg(target_arch = "x86_64")] (stringify!($name), general::$name, $scope, $support),)+)+];

        pub(super) fn dispatch($kernel: &mut Kernel, number: u64, $call: &mut Call<'_>) -> Outcome {
            let number = u32::try_from(number).or(Err(Stop::Unknown))?;
            if $kernel.concerns_netlink(number, $call) {
                return $kernel.netlink(number, $call);
            }
            let applies = |scope| scope == All || scope == Binaries && $kernel.programs.are_running();
            match number {
                $(#[cfg(target_arch = "x86_64")] $(general::$name)|+ if applies($scope) => { $(return $answer)? })+
                _ => (),
            }
            match [All, Loader, Binaries].into_iter().find_map(|scope| support(number, scope)) {
                Some(Refused(errno)) => Err(refused(errno, &name_of_call(number))),
                // The table lacks only the calls that Linux has removed, or has added lately.
                None => Err(refused(ENOSYS, &format!("the system call {number}"))),
                _ => Err(Stop::Unknown),
            }
        }
    };
}

calls! { |kernel, call|
    // These are older forms of other calls.
    Loader __NR_open | __NR_creat | __NR_stat | __NR_lstat | __NR_access | __NR_readlink | __NR_mkdir | __NR_rmdir
        | __NR_unlink | __NR_rename | __NR_link | __NR_symlink | __NR_chmod | __NR_chown | __NR_lchown
        | __NR_pipe | __NR_accept | __NR_eventfd | __NR_epoll_create | __NR_nanosleep | __NR_tkill: Full,
    Loader __NR_ppoll | __NR_pselect6 | __NR_epoll_pwait | __NR_epoll_pwait2 | __NR_sched_yield | __NR_exit
        | __NR_exit_group | __NR_set_tid_address | __NR_getcpu | __NR_getresuid | __NR_getresgid | __NR_getpgrp
        | __NR_getpgid | __NR_getsid | __NR_close_range: Full,
    Loader __NR_clock_getres | __NR_time | __NR_times | __NR_clock_nanosleep | __NR_alarm | __NR_setitimer
        | __NR_getitimer | __NR_timer_create | __NR_timer_settime | __NR_timer_gettime | __NR_timer_getoverrun
        | __NR_timer_delete: Partial("Time"),
    Loader __NR_clone | __NR_clone3 | __NR_set_robust_list | __NR_futex | __NR_prctl
        | __NR_arch_prctl: Partial("Threads"),
    Loader __NR_rt_sigaction | __NR_rt_sigprocmask | __NR_rt_sigpending | __NR_rt_sigreturn | __NR_sigaltstack
        | __NR_pause | __NR_rt_sigsuspend | __NR_rt_sigtimedwait | __NR_tgkill: Partial("Signals"),
    Loader __NR_io_setup | __NR_io_destroy | __NR_io_submit | __NR_io_getevents | __NR_io_pgetevents
        | __NR_io_cancel: Partial("Asynchronous I/O"),
    Loader __NR_signalfd | __NR_signalfd4 | __NR_rt_sigqueueinfo | __NR_rt_tgsigqueueinfo: Partial("Signals"),
    Loader __NR_setuid | __NR_setgid | __NR_setreuid | __NR_setregid | __NR_setresuid | __NR_setresgid
        | __NR_setfsuid | __NR_setfsgid | __NR_capget | __NR_capset: Partial("Permissions"),
    Loader __NR_execve | __NR_fork | __NR_vfork | __NR_setpgid | __NR_wait4 | __NR_waitid: Partial("Processes"),
    Loader __NR_mknod: Partial("Named pipes"),
    Loader __NR_setgroups | __NR_syslog: Refused(EPERM),
    Loader __NR_brk | __NR_mprotect: Partial("Memory"),
    Loader __NR_getpriority | __NR_setpriority | __NR_ioprio_get | __NR_ioprio_set | __NR_sched_getparam
        | __NR_sched_setaffinity | __NR_sched_getscheduler | __NR_sched_get_priority_min
        | __NR_sched_get_priority_max: Partial("Hints"),
    Loader __NR_sched_setscheduler | __NR_sched_setparam | __NR_setsid: Refused(EPERM),
    Loader __NR_statx | __NR_preadv2 | __NR_memfd_create | __NR_name_to_handle_at | __NR_io_uring_setup
        | __NR_inotify_init | __NR_inotify_init1 | __NR_fanotify_init | __NR_rseq | __NR_membarrier
        | __NR_futex_waitv | __NR_sched_getattr | __NR_sched_setattr | __NR_mincore
        | __NR_mlock2 | __NR_mseal | __NR_pkey_alloc | __NR_userfaultfd | __NR_process_vm_readv | __NR_get_mempolicy
        | __NR_set_mempolicy | __NR_mbind | __NR_perf_event_open | __NR_bpf | __NR_seccomp
        | __NR_adjtimex | __NR_clock_adjtime: Refused(ENOSYS),
    Loader __NR_getxattr | __NR_lgetxattr | __NR_fgetxattr | __NR_setxattr | __NR_lsetxattr | __NR_fsetxattr
        | __NR_listxattr | __NR_llistxattr | __NR_flistxattr | __NR_removexattr | __NR_lremovexattr
        | __NR_fremovexattr: Refused(EOPNOTSUPP),

    Binaries __NR_poll: Full => kernel.poll(call),
    Binaries __NR_select: Full => kernel.select(call),
    Binaries __NR_epoll_create1: Full => kernel.epoll_create(call.flags(0)),
    Binaries __NR_epoll_ctl: Full => kernel.epoll_ctl(call),
    Binaries __NR_epoll_wait: Partial("Events") => kernel.epoll_wait(call),
    Binaries __NR_eventfd2: Full => kernel.eventfd(call.flags(0), call.flags(1)),
    Binaries __NR_timerfd_create: Full => kernel.timerfd_create(call),
    Binaries __NR_timerfd_settime: Full => kernel.timerfd_settime(call),
    Binaries __NR_timerfd_gettime: Full => kernel.timerfd_gettime(call, call.args[1]),
    Binaries __NR_ioctl: Partial("Fallbacks") => kernel.ioctl(call),
    Binaries __NR_sendfile: Partial("Fallbacks") => kernel.sendfile(call),
    Binaries __NR_sendmmsg: Partial("Buffers") => kernel.transfer_first_message(call, Kernel::sendmsg),
    Binaries __NR_recvmmsg: Partial("Buffers") => kernel.recvmmsg(call),

    All __NR_read: Full => kernel.read(call, Buffer, None),
    All __NR_readv: Full => kernel.read(call, Vectors, None),
    All __NR_pread64: Full => kernel.read(call, Buffer, Some(call.offset(3)?)),
    All __NR_preadv: Full => kernel.read(call, Vectors, Some(call.offset(3)?)),
    All __NR_write: Full => kernel.write(call, Buffer, None),
    All __NR_writev: Full => kernel.write(call, Vectors, None),
    All __NR_pwrite64: Full => kernel.write(call, Buffer, Some(call.offset(3)?)),
    All __NR_pwritev: Full => kernel.write(call, Vectors, Some(call.offset(3)?)),
    All __NR_pwritev2: Partial("Fallbacks") => kernel.pwritev2(call),

    All __NR_close: Full => kernel.close(call.int(0)),
    All __NR_dup: Full => kernel.duplicate(call.int(0), 0, false),
    All __NR_dup2: Full => kernel.dup2(call.int(0), call.int(1)),
    All __NR_dup3: Full => kernel.duplicate_to(call.int(0), call.int(1), call.flags(2)),
    All __NR_pipe2: Full => kernel.pipe(call, call.flags(1)),
    All __NR_fcntl: Partial("Unsupported") => kernel.fcntl(call),
    All __NR_flock: Partial("Locks") => kernel.flock(call.int(0), call.flags(1)),
    All __NR_ioctl: Partial("Fallbacks") => kernel.describe_interfaces(call),

    All __NR_openat: Partial("Fallbacks") => kernel.openat(call),
    All __NR_mkdirat: Full => kernel.mkdirat(call),
    All __NR_mknodat: Partial("Named pipes") => kernel.mknodat(call),
    All __NR_unlinkat: Full => kernel.unlinkat(call),
    All __NR_renameat: Full => kernel.renameat(call, 0),
    All __NR_renameat2: Full => kernel.renameat(call, call.flags(4)),
    All __NR_linkat: Full => kernel.linkat(call),
    All __NR_symlinkat: Full => kernel.symlinkat(call),
    All __NR_readlinkat: Full => kernel.readlinkat(call),
    All __NR_faccessat: Partial("Permissions") => kernel.faccessat(call, 0),
    All __NR_faccessat2: Partial("Permissions") => kernel.faccessat(call, call.flags(3)),
    All __NR_utimensat: Full => kernel.utimensat(call),
    All __NR_truncate: Full => kernel.truncate(call),
    All __NR_getcwd: Full => kernel.getcwd(call),
    All __NR_chdir: Full => kernel.target(AT_FDCWD, call.text(0)?, 0).and_then(|it| kernel.chdir(it)),
    All __NR_fchdir: Full => kernel.target_of_descriptor(call.int(0)).and_then(|it| kernel.chdir(it)),
    All __NR_fstat: Partial("Storage") =>
        kernel.target_of_descriptor(call.int(0)).and_then(|it| kernel.stat(it, call, 1)),
    All __NR_newfstatat: Partial("Storage") => {
        kernel.target_at(call, call.flags(3) & !AT_NO_AUTOMOUNT).and_then(|it| kernel.stat(it, call, 2))
    },
    All __NR_statfs: Partial("Storage") => kernel.target(AT_FDCWD, call.text(0)?, 0).and_then(|_| statfs(call)),
    All __NR_fstatfs: Partial("Storage") => kernel.target_of_descriptor(call.int(0)).and_then(|_| statfs(call)),
    All __NR_fchmod: Partial("Permissions") =>
        kernel.target_of_usable(call.int(0)).and_then(|it| kernel.chmod(it, call.flags(1))),
    All __NR_fchmodat: Partial("Permissions") =>
        kernel.target_at(call, 0).and_then(|it| kernel.chmod(it, call.flags(2))),
    All __NR_fchmodat2: Partial("Permissions") =>
        kernel.target_at(call, call.flags(3)).and_then(|it| kernel.chmod(it, call.flags(2))),
    All __NR_fchown: Partial("Permissions") => kernel.target_of_usable(call.int(0)).and_then(|it| kernel.chown(it)),
    All __NR_fchownat: Partial("Permissions") =>
        kernel.target_at(call, call.flags(4)).and_then(|it| kernel.chown(it)),
    All __NR_umask: Full => Ok(mem::replace(&mut kernel.disk.umask, call.flags(0) & 0o777).into()),

    All __NR_lseek: Partial("Storage") => kernel.lseek(call.int(0), call.args[1].cast_signed(), call.flags(2)),
    All __NR_getdents64: Partial("Listings") => kernel.getdents(call),
    All __NR_ftruncate: Full => kernel.ftruncate(call.int(0), call.offset(1)?),
    All __NR_fallocate: Partial("Fallbacks") => kernel.fallocate(call),
    All __NR_fadvise64: Full => kernel.fadvise(call),
    All __NR_readahead: Full => kernel.readahead(call),
    All __NR_fsync: Full => kernel.fsync(call.int(0), false),
    All __NR_fdatasync: Full => kernel.fsync(call.int(0), true),
    All __NR_sync_file_range: Full => kernel.sync_file_range(call),
    All __NR_syncfs: Full => kernel.syncfs(call.int(0)),
    // This call has no way to report an error.
    All __NR_sync: Full => kernel.disk.sync_all().or(Ok(0)),

    All __NR_mmap: Partial("Maps") => kernel.mmap(call),
    All __NR_mremap: Partial("Maps") => kernel.mremap(call),
    All __NR_munmap: Partial("Maps") => kernel.munmap(call),
    All __NR_msync: Partial("Maps") => kernel.msync(call),
    // Nothing is ever paged out.
    All __NR_madvise | __NR_mlock | __NR_munlock | __NR_mlockall | __NR_munlockall: Partial("Maps") => Ok(0),

    All __NR_socket: Partial("Fallbacks") => kernel.socket(call),
    All __NR_socketpair: Full => kernel.socketpair(call),
    All __NR_bind: Partial("Ports") => kernel.bind(call),
    All __NR_listen: Partial("Buffers") => kernel.listen(call),
    All __NR_accept4: Full => kernel.accept(call, call.flags(3)),
    All __NR_connect: Partial("Unsupported") => kernel.connect(call),
    All __NR_shutdown: Full => kernel.socket_of(call).and_then(|id| kernel.network.shut_down(id, call.flags(1))),
    All __NR_getsockname: Full => kernel.getsockname(call, false),
    All __NR_getpeername: Full => kernel.getsockname(call, true),
    All __NR_getsockopt: Partial("Options") => kernel.getsockopt(call),
    All __NR_setsockopt: Partial("Options") => kernel.setsockopt(call),
    All __NR_sendto: Partial("Unsupported") => kernel.sendto(call),
    All __NR_sendmsg: Partial("Unsupported") => kernel.sendmsg(call),
    All __NR_recvfrom: Partial("Unsupported") => kernel.recvfrom(call),
    All __NR_recvmsg: Partial("Unsupported") => kernel.recvmsg(call),

    All __NR_getpid | __NR_gettid: Full => Ok(kernel.process_id.into()),
    All __NR_getppid: Full => Ok(1),
    All __NR_getuid | __NR_geteuid | __NR_getgid | __NR_getegid: Full => Ok(USER.into()),
    All __NR_getgroups: Full => Ok(0),
    All __NR_kill: Partial("Signals") => kernel.kill(call.args[0], call.int(1)),
    All __NR_uname: Full => kernel.uname(call),
    All __NR_getrlimit: Full => kernel.limit(call, call.flags(0), 0, call.args[1]),
    All __NR_setrlimit: Partial("Computer") => kernel.limit(call, call.flags(0), call.args[1], 0),
    All __NR_prlimit64: Partial("Computer") => kernel.prlimit(call),
    All __NR_getrusage: Partial("Computer") => process::getrusage(call),
    All __NR_sched_getaffinity: Full => kernel.sched_getaffinity(call),
    All __NR_sysinfo: Partial("Computer") => kernel.sysinfo(call),
    All __NR_clock_gettime: Full => kernel.clock_gettime(call),
    All __NR_gettimeofday: Full => kernel.gettimeofday(call),
    All __NR_getrandom: Full => kernel.getrandom(call),
    All __NR_fork | __NR_execve: Unsupported => unsupported("another program"),

    // A user without privileges may not make these, at least in a container.
    Loader __NR_acct | __NR_chroot | __NR_clock_settime | __NR_delete_module | __NR_finit_module | __NR_fsconfig
        | __NR_fsmount | __NR_fsopen | __NR_fspick | __NR_init_module | __NR_ioperm | __NR_iopl
        | __NR_kexec_file_load | __NR_kexec_load | __NR_mount | __NR_mount_setattr | __NR_move_mount
        | __NR_open_by_handle_at | __NR_open_tree | __NR_pidfd_getfd | __NR_pivot_root | __NR_process_madvise
        | __NR_ptrace | __NR_quotactl | __NR_quotactl_fd | __NR_reboot | __NR_setdomainname | __NR_sethostname
        | __NR_setns | __NR_settimeofday | __NR_swapoff | __NR_swapon | __NR_umount2 | __NR_unshare
        | __NR_vhangup: Refused(EPERM),
    // Kernels are built without these, or are too old for them.
    Loader __NR_add_key | __NR_cachestat | __NR_fanotify_mark | __NR_futex_requeue | __NR_futex_wait
        | __NR_futex_wake | __NR_get_thread_area | __NR_inotify_add_watch | __NR_inotify_rm_watch
        | __NR_io_uring_enter | __NR_io_uring_register | __NR_kcmp | __NR_keyctl | __NR_landlock_add_rule
        | __NR_landlock_create_ruleset | __NR_landlock_restrict_self | __NR_listmount | __NR_lsm_get_self_attr
        | __NR_lsm_list_modules | __NR_lsm_set_self_attr | __NR_map_shadow_stack | __NR_memfd_secret
        | __NR_migrate_pages | __NR_modify_ldt | __NR_move_pages | __NR_pidfd_send_signal | __NR_pkey_free
        | __NR_pkey_mprotect | __NR_process_mrelease | __NR_process_vm_writev | __NR_request_key
        | __NR_set_mempolicy_home_node | __NR_set_thread_area | __NR_statmount | __NR_sysfs: Refused(ENOSYS),
    // These work on any Linux, so an error could look like a bug in the server.
    Loader __NR_execveat | __NR_futimesat | __NR_get_robust_list | __NR_getdents | __NR_mq_getsetattr
        | __NR_mq_notify | __NR_mq_open | __NR_mq_timedreceive | __NR_mq_timedsend | __NR_mq_unlink | __NR_msgctl
        | __NR_msgget | __NR_msgrcv | __NR_msgsnd | __NR_personality | __NR_remap_file_pages | __NR_restart_syscall
        | __NR_sched_rr_get_interval | __NR_semctl | __NR_semget | __NR_semop | __NR_semtimedop | __NR_shmat
        | __NR_shmctl | __NR_shmdt | __NR_shmget | __NR_tee | __NR_ustat | __NR_utime | __NR_utimes
        | __NR_vmsplice: Unsupported,
    All __NR_splice | __NR_sendfile | __NR_copy_file_range: Refused(EINVAL),
    All __NR_openat2 | __NR_pidfd_open: Refused(ENOSYS),
}
