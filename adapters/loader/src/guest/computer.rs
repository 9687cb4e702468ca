//! What a guest learns about its process and its computer, beyond what the simulated Linux says.

use std::ffi::OsString;

use linux_raw_sys::{errno::*, general::*, prctl::*};
use wavetank_linux::{EPOCH, RELEASE, UPTIME};

use super::{
    Guest,
    call::{Call, Outcome, PAGE, SECOND, USER, ensure},
    host,
    threads::NAME_BYTES,
};

pub(super) const TICKS_PER_SECOND: u64 = 100;

const PROCESSOR: &str = "processor\t: 0\nvendor_id\t: AuthenticAMD\nmodel name\t: wavetank\ncpu MHz\t\t: 2000.000\n\
    physical id\t: 0\ncore id\t\t: 0\ncpu cores\t: 1\n\
    flags\t\t: fpu tsc sse sse2 ssse3 sse4_1 sse4_2 popcnt aes pclmulqdq avx avx2 fma bmi1 bmi2\n\n";

const MOUNTS: &str = "/dev/root / ext4 rw,noatime 0 0\n";
const TRANSFERS: &str =
    "rchar: 0\nwchar: 0\nsyscr: 0\nsyscw: 0\nread_bytes: 0\nwrite_bytes: 0\ncancelled_write_bytes: 0\n";

/// Returns the rest of a path in the process's own folder in `/proc`.
pub(super) fn own_entry(path: &str, id: u32) -> Option<&str> {
    let (process, rest) = path.strip_prefix("/proc/")?.split_once('/')?;
    (process == "self" || process.parse() == Ok(id)).then_some(rest)
}

/// Answers `capget` or `capset` for a user who has no capabilities.
fn capabilities(call: Call) -> Outcome {
    const SETS_BYTES: usize = size_of::<__user_cap_data_struct>();
    let [header, sets, ..] = call.args;
    let only_asks_version = call.number == __NR_capget && sets == 0;
    let none = match host::read_int(header)? {
        _LINUX_CAPABILITY_VERSION_1 => vec![0; SETS_BYTES],
        _LINUX_CAPABILITY_VERSION_2 | _LINUX_CAPABILITY_VERSION_3 => vec![0; 2 * SETS_BYTES],
        _ => {
            host::write(header, &_LINUX_CAPABILITY_VERSION_3.to_le_bytes())?;
            return ensure(only_asks_version, EINVAL).and(Ok(0));
        }
    };
    match call.number {
        _ if only_asks_version => Ok(0),
        __NR_capget => host::write(sets, &none),
        _ => ensure(host::read(sets, none.len())? == none, EPERM).and(Ok(0)),
    }
}

impl Guest {
    /// Returns the content of a file in `/proc` or `/sys` that runtimes need. All of them describe
    /// an idle system.
    pub(super) fn system_file(&mut self, path: &str) -> Option<String> {
        if let Some(entry) = own_entry(path, self.launch.process_id) {
            let (id, entry) = self.entry_of_thread(entry).unwrap_or((self.launch.process_id, entry));
            return self.process_file(id, entry);
        }
        let kibibytes = self.launch.max_memory >> 10;
        let uptime = (UPTIME + self.now) / SECOND;
        Some(match path {
            "/proc/mounts" => MOUNTS.to_owned(),
            "/proc/version" => format!("Linux version {RELEASE} #1\n"),
            "/proc/sys/kernel/osrelease" => format!("{RELEASE}\n"),
            "/proc/uptime" => format!("{uptime}.00 {uptime}.00\n"),
            "/proc/stat" => {
                let times = format!("0 0 0 {} 0 0 0 0 0 0", uptime * TICKS_PER_SECOND);
                format!(
                    "cpu  {times}\ncpu0 {times}\nctxt 0\nbtime {}\nprocesses 1\n",
                    (EPOCH - UPTIME) / SECOND
                )
            }
            "/proc/cpuinfo" => PROCESSOR.to_owned(),
            "/proc/meminfo" => {
                ["Total", "Free", "Available"].map(|kind| format!("Mem{kind}: {kibibytes} kB\n")).concat()
            }
            "/proc/loadavg" => format!("0.00 0.00 0.00 1/1 {}\n", self.launch.process_id),
            "/sys/devices/system/cpu/online" | "/sys/devices/system/cpu/possible" => "0\n".to_owned(),
            _ => return None,
        })
    }

    /// Removes the ids from a path in `/proc` where they make no difference. They differ between starts, so a
    /// service file could not supply the file otherwise.
    pub(super) fn without_own_ids(&self, mut path: String) -> String {
        if let Some(entry) = path.strip_prefix("/proc/thread-self/") {
            path = format!("/proc/self/task/{}/{entry}", self.threads.all[self.threads.current].id);
        }
        let Some(entry) = own_entry(&path, self.launch.process_id) else { return path };
        match self.entry_of_thread(entry) {
            None | Some((_, "" | "stat" | "status" | "comm")) => format!("/proc/self/{entry}"),
            Some((_, shared)) => format!("/proc/self/{shared}"),
        }
    }

    /// Splits an entry such as `task/101/stat`, if that thread exists.
    pub(super) fn entry_of_thread<'e>(&self, entry: &'e str) -> Option<(u32, &'e str)> {
        let rest = entry.strip_prefix("task/")?;
        let (id, rest) = rest.split_once('/').unwrap_or((rest, ""));
        Some((self.threads.all.iter().find(|thread| id.parse() == Ok(thread.id))?.id, rest))
    }

    /// Returns the thread whose name is in the file at this path. Another thread can write to that file.
    pub(super) fn thread_named_in(&self, path: &str) -> Option<u32> {
        let entry = own_entry(path, self.launch.process_id)?;
        let (id, entry) = self.entry_of_thread(entry).unwrap_or((self.launch.process_id, entry));
        (entry == "comm").then_some(id)
    }

    /// Performs `write`, which renames a thread if it goes to the file with its name.
    pub(super) fn write(&mut self, call: Call) -> Outcome {
        let count = self.forward(call)?;
        if let Some(id) = self.mounted.get(&call.int(0)).and_then(|file| self.thread_named_in(&file.path)) {
            self.threads.with_id(id)?.rename(host::read(call.args[1], NAME_BYTES.min(count as usize))?);
        }
        Ok(count)
    }

    /// Returns a file in the folder of the process, or of the thread with this id.
    fn process_file(&mut self, id: u32, entry: &str) -> Option<String> {
        let stack = &self.space.stack;
        let stack_pages = (stack.end - stack.start) / PAGE;
        let group = self.launch.process_id;
        let threads = self.threads.all.len();
        let name = String::from_utf8_lossy(&self.name_of_thread(id)).into_owned();
        let joined = |texts: &[OsString]| texts.iter().map(|text| text.to_string_lossy() + "\0").collect();
        Some(match entry {
            // The C library finds the first thread's stack here.
            "maps" => format!("{:x}-{:x} rw-p 00000000 00:00 0 [stack]\n", stack.start, stack.end),
            "cmdline" => joined(&self.launch.arguments),
            "environ" => joined(&self.launch.environment),
            "comm" => format!("{name}\n"),
            "statm" => format!("{stack_pages} {stack_pages} 0 0 0 {stack_pages} 0\n"),
            "stat" => {
                let [faults_and_times, rest] = [9, 24].map(|count| " 0".repeat(count));
                let start = (UPTIME + self.started) / (SECOND / TICKS_PER_SECOND);
                let memory =
                    format!("{} {stack_pages} {} 0 0 {}", stack_pages * PAGE, u64::MAX, stack.end - PAGE);
                format!(
                    "{id} ({name}) R 1 {group} {group} 0 -1{faults_and_times} 20 0 {threads} 0 {start} {memory}{rest}\n"
                )
            }
            "status" => {
                let sizes = ["Peak", "Size", "HWM", "RSS"]
                    .map(|kind| format!("Vm{kind}:\t{} kB\n", (stack_pages * PAGE) >> 10));
                format!(
                    "Name:\t{name}\nState:\tR (running)\nPid:\t{id}\nPPid:\t1\n{}Threads:\t{threads}\n",
                    sizes.concat()
                )
            }
            "mounts" => MOUNTS.to_owned(),
            "mountinfo" => "1 1 0:1 / / rw,noatime - ext4 /dev/root rw\n".to_owned(),
            "io" => TRANSFERS.to_owned(),
            "limits" => {
                let [soft, hard] = self.limits(RLIMIT_NOFILE).ok()?;
                let heading = format!("{:26}{:21}{:21}Units", "Limit", "Soft Limit", "Hard Limit");
                format!("{heading}\n{:26}{soft:<21}{hard:<21}files\n", "Max open files")
            }
            _ => return None,
        })
    }

    pub(super) fn prctl(&mut self, call: Call) -> Outcome {
        match call.flags(0) {
            PR_SET_NAME => {
                self.thread().rename(host::read_text(call.args[1])?);
                Ok(0)
            }
            PR_GET_NAME => {
                let mut name = self.name_of_thread(self.threads.all[self.threads.current].id);
                name.resize(NAME_BYTES, 0);
                host::write(call.args[1], &name)
            }
            // These options only affect core dumps, debuggers and memory performance.
            PR_SET_VMA | PR_SET_DUMPABLE | PR_SET_PTRACER | PR_SET_THP_DISABLE => Ok(0),
            // No parent ever dies, no program has privileges, and timers are late anyway.
            PR_SET_PDEATHSIG | PR_SET_NO_NEW_PRIVS | PR_SET_KEEPCAPS | PR_SET_TIMERSLACK => Ok(0),
            other => self.refuse(&format!("option {other} of prctl"), EINVAL),
        }
    }

    pub(super) fn arch_prctl(&mut self, call: Call) -> Outcome {
        const ARCH_GET_FS: u32 = ARCH_SET_FS + 1;
        let pointer = &mut self.thread().registers.thread_pointer;
        match call.flags(0) {
            ARCH_SET_FS => {
                ensure(call.args[1] < host::HIGH.end, EPERM)?;
                *pointer = call.args[1];
                Ok(0)
            }
            ARCH_GET_FS => host::write_words(call.args[1], &[*pointer]),
            other => self.refuse(&format!("option {other:#x} of arch_prctl"), EINVAL),
        }
    }

    /// Answers the calls whose results are the same for all guests. Priorities mean nothing to a scheduler
    /// that may pick any thread.
    pub(super) fn describe(&mut self, call: Call) -> Outcome {
        /// How Linux returns a niceness of 0.
        const USUAL_PRIORITY: u64 = 20;
        let fill = |addresses: &[u64], value: u64| {
            let mut wanted = addresses.iter().filter(|address| **address != 0);
            wanted.try_fold(0, |_, address| host::write(*address, &(value as u32).to_le_bytes()))
        };
        let keeps_ids = |count| {
            let is_own = |nth| call.int(nth) == -1 || u64::from(call.flags(nth)) == USER;
            ensure((0..count).all(is_own), EPERM).and(Ok(0))
        };
        match call.number {
            __NR_setuid | __NR_setgid => keeps_ids(1),
            __NR_setreuid | __NR_setregid => keeps_ids(2),
            __NR_setresuid | __NR_setresgid => keeps_ids(3),
            __NR_setfsuid | __NR_setfsgid => Ok(USER),
            __NR_capget | __NR_capset => capabilities(call),
            __NR_setpgid => Ok(0),
            __NR_getcpu => fill(&call.args[..2], 0),
            __NR_getresuid | __NR_getresgid => fill(&call.args[..3], USER),
            __NR_sched_getparam => fill(&call.args[1..2], 0),
            // The simulated Linux would return the same. Answering here saves a round trip in each
            // iteration of some event loops.
            __NR_getrusage if call.flags(0) <= RUSAGE_THREAD => {
                host::write(call.args[1], &[0; size_of::<rusage>()])
            }
            __NR_getpriority => Ok(USUAL_PRIORITY),
            __NR_sched_setaffinity => ensure(host::read(call.args[2], 1)?[0] & 1 != 0, EINVAL).and(Ok(0)),
            // The simulated Linux knows no threads.
            __NR_sched_getaffinity => self.forward(Call::new(call.number, &[0, call.args[1], call.args[2]])),
            __NR_times => {
                host::write_if_wanted(call.args[0], &[0; 4])?;
                Ok(self.clock(CLOCK_MONOTONIC)? / (SECOND / TICKS_PER_SECOND))
            }
            __NR_getpid | __NR_getpgrp | __NR_getpgid | __NR_getsid => Ok(self.launch.process_id.into()),
            __NR_sched_getscheduler | __NR_sched_get_priority_min | __NR_sched_get_priority_max => Ok(0),
            __NR_setpriority | __NR_ioprio_set | __NR_ioprio_get => Ok(0),
            _ => self.forward(call),
        }
    }
}
