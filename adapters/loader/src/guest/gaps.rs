//! Remembers what the simulation has denied the guest, since that may be the cause of its failure.

use std::path::Path;

use linux_raw_sys::{errno::ENOSYS, general::*};
use wavetank_linux::{GROUP_DATAGRAM, name_of_call};
use wavetank_process::{counter::Gap, lack::Lack};

use super::{
    Guest,
    call::{Call, Outcome},
};
use crate::{
    mounts::is_system_file,
    protocol::{Ending, Report},
};

/// Standard libraries try these, and have another way.
const HARMLESS: [&str; 8] =
    ["rseq", "statx", "membarrier", "openat2", "pidfd_open", "copy_file_range", "splice", "perf_event_open"];

/// These are nearly always harmless, so they are mentioned only if the guest's end follows at once.
const MOSTLY_HARMLESS: [&str; 5] = ["IPv6", "get_mempolicy", "O_TMPFILE", "memfd_create", "of prctl"];

/// The C library and other standard libraries look for paths that begin like these, and do without them.
const OPTIONAL_PATHS: [&str; 14] = [
    "/etc/ld.so",
    "/etc/localtime",
    "/etc/timezone",
    "/etc/gai.conf",
    "/etc/host.conf",
    "/etc/services",
    "/etc/ssl/",
    "/usr/lib/ssl/",
    "/usr/lib/locale",
    "/usr/share/locale",
    "/usr/share/zoneinfo",
    "/usr/lib/x86_64-linux-gnu/gconv",
    "/etc/os-release",
    "/dev/",
];
const MAX_UNMOUNTED: usize = 20;
const MAX_MISSING: usize = 200;

/// The guest has got over a refusal after this many further calls. Writes do not count, since it may print a stack.
const SUSPECT_CALLS: u32 = 24;

/// These transfer a message or change a map. On Linux that does not fail, so programs have no other way.
const ESSENTIAL_CALLS: [u32; 9] = [
    __NR_sendto,
    __NR_sendmsg,
    __NR_sendmmsg,
    __NR_recvfrom,
    __NR_recvmsg,
    __NR_recvmmsg,
    __NR_mmap,
    __NR_munmap,
    __NR_mprotect,
];

#[derive(Default)]
pub(super) struct Gaps {
    reported: Vec<Gap>,
    missing: Vec<String>,
    /// A feature that was refused since the guest last waited, and without which hardly any program can continue.
    pub(super) vital: Option<&'static str>,
    suspect: String,
    calls_left: u32,
}

impl Gaps {
    pub(super) fn count_call(&mut self, call: Call) {
        let is_write = matches!(call.number, __NR_write | __NR_writev);
        self.calls_left = self.calls_left.saturating_sub((!is_write).into());
    }

    pub(super) fn suspect(&mut self, what: String) {
        self.suspect = what;
        self.calls_left = SUSPECT_CALLS;
    }
}

impl Guest {
    /// The report of any later failure lists this feature.
    pub(super) fn note_gap(&mut self, what: &str) {
        self.report_gap(Gap::Feature(what.to_owned()));
    }

    fn report_gap(&mut self, gap: Gap) {
        if !self.gaps.reported.contains(&gap) {
            self.gaps.reported.push(gap.clone());
            self.link.send(&Report::Gap(gap));
        }
    }

    pub(super) fn note_refusal(&mut self, feature: &str) {
        if HARMLESS.contains(&feature) {
            return;
        }
        self.gaps.suspect(format!("wavetank refused {feature}"));
        if !MOSTLY_HARMLESS.iter().any(|end| feature.ends_with(end)) {
            self.note_gap(feature);
        }
    }

    /// Notes a normalised path that the guest has not found, if the user may have meant to mount it.
    pub(super) fn note_missing(&mut self, path: &str) {
        if is_system_file(path) {
            return self.note_missing_system_file(path);
        }
        let is_optional = OPTIONAL_PATHS.iter().any(|start| path.starts_with(start));
        let noted = self.gaps.reported.iter().filter(|gap| matches!(gap, Gap::Unmounted(_))).count();
        if is_optional || self.launch.is_client || MAX_UNMOUNTED <= noted {
            return;
        }
        if Path::new(path).exists() {
            self.report_gap(Gap::Unmounted(path.to_owned()));
        } else if Path::new(&self.launch.users_folder)
            .join(Path::new(path).file_name().unwrap_or_default())
            .is_file()
        {
            self.report_gap(Gap::Unmounted(format!("{path} (beside the service file)")));
        }
    }

    fn note_missing_system_file(&mut self, path: &str) {
        let mut what = format!("it looked for {path}, which is not simulated");
        if !self.launch.is_client {
            what += &format!(". To supply it, add `files: {{{path:?}: \"FILE\"}}`");
            if self.gaps.missing.len() < MAX_MISSING && self.gaps.missing.iter().all(|known| known != path) {
                self.gaps.missing.push(path.to_owned());
                self.link.send(&Report::MissingFile(path.to_owned()));
            }
        }
        self.gaps.suspect(what);
    }

    /// Ends the run at a call that uses something unsupported, unless the service file lets the call fail.
    pub(super) fn fail_if_listed(&mut self, number: u32, what: &str) -> Outcome {
        let name = name_of_call(number);
        if !self.launch.failing_calls.contains(&name) {
            let advice = if ESSENTIAL_CALLS.contains(&number) && what != GROUP_DATAGRAM {
                format!("turn off the feature that needs this. Few programs continue if {name} fails")
            } else {
                let names = [&self.launch.failing_calls[..], &[name]].concat();
                format!("if it can do without that, set `failing_calls: {names:?}`")
            };
            self.unsupported(&format!("{what}\n  {advice}"));
        }
        if !self.gaps.reported.contains(&Gap::Feature(what.to_owned())) {
            let warning = format!("{name} failed because it is in `failing_calls`, so this was not tested");
            self.link.send(&Report::Lack(Lack::warning(warning).with_detail(what)));
        }
        self.note_refusal(what);
        self.gaps.suspect(format!(
            "{name} failed because it is in `failing_calls`. If the program cannot do without {what}, \
             turn off the feature that needs it"
        ));
        Err(ENOSYS.into())
    }

    pub(super) fn unsupported(&mut self, what: &str) -> ! {
        self.end(Ending::Unsupported(what.to_owned()))
    }

    pub(super) fn end(&mut self, ending: Ending) -> ! {
        let ending = self.gaps.vital.map_or(ending, |what| Ending::Unsupported(what.to_owned()));
        if 0 < self.gaps.calls_left && matches!(ending, Ending::Exited(1..) | Ending::Killed(..)) {
            self.link.send(&Report::Suspect(self.gaps.suspect.clone()));
        }
        let stack = match self.turn.lasting_stack.take() {
            Some(lasting) if matches!(ending, Ending::Hung | Ending::Starved) => lasting,
            _ => self.stack(usize::MAX).iter().map(|frame| frame.function.clone()).collect(),
        };
        self.ask(&Report::Ended(ending, stack));
        unreachable!("the simulator kills a loader that has ended")
    }
}
