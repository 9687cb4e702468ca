//! Detects calls of `sync(2)` and `syncfs(2)`.
//!
//! Linux does not pass these calls on to a FUSE file system, so a correct store that relies on them loses
//! data on our disks. Before a loss is reported, its seed therefore runs again, in processes that such a
//! call kills. Other runs allow the calls, since a store may make them without relying on them.

use std::{
    env,
    os::unix::process::ExitStatusExt as _,
    process::{Command, ExitStatus},
};

use rustix::process::Signal;

const VARIABLE: &str = "WAVETANK_POWER_LOSS_FORBID_SYNC";

/// Why a store that makes these calls has no verdict.
pub(crate) const UNSUPPORTED: &str = "the store calls sync(2) or syncfs(2), which the simulated disk does not \
    support. Data was lost, but a real disk might have kept it. To test the store, make it call fsync(2) on \
    its files and folders instead";

/// Asks the process of this command to [forbid](forbid_if_asked) the calls.
pub(crate) fn ask_to_forbid(command: &mut Command) {
    command.env(VARIABLE, "1");
}

/// From now on, either call kills this process, if its test has asked for that.
pub(crate) fn forbid_if_asked() {
    if env::var_os(VARIABLE).is_some() {
        // Without a filter, no call is detected, and the loss is reported like any other.
        #[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
        drop(install_filter());
    }
}

/// Whether a process has ended in a forbidden call.
pub(crate) fn has_killed(status: ExitStatus) -> bool {
    status.signal() == Some(Signal::SYS.as_raw())
}

#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
fn install_filter() -> Result<(), Box<dyn std::error::Error>> {
    use rustix::process::{DumpableBehavior, set_dumpable_behavior};
    use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};

    // The kill is expected, so it must not leave a core dump.
    set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    let calls = [libc::SYS_sync, libc::SYS_syncfs].map(|number| (number, Vec::new()));
    let architecture = env::consts::ARCH.try_into()?;
    let filter =
        SeccompFilter::new(calls.into(), SeccompAction::Allow, SeccompAction::KillProcess, architecture)?;
    Ok(seccompiler::apply_filter_all_threads(&BpfProgram::try_from(filter)?)?)
}

#[cfg(all(test, target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod tests {
    use std::thread;

    use super::*;

    /// Names the call that a subprocess of the test makes.
    const CALL: &str = "WAVETANK_TESTED_CALL";

    fn make_call(name: &str) {
        forbid_if_asked();
        let file = tempfile::tempfile().unwrap();
        match name {
            "sync" => rustix::fs::sync(),
            "syncfs" => thread::spawn(|| rustix::fs::syncfs(file).unwrap()).join().unwrap(),
            _ => file.sync_all().unwrap(),
        }
    }

    #[test]
    fn only_a_sync_of_a_whole_file_system_is_detected() {
        if let Ok(name) = env::var(CALL) {
            return make_call(&name);
        }
        let end_of = |call| {
            let mut command = Command::new(env::current_exe().unwrap());
            command.args([thread::current().name().unwrap(), "--exact"]).env(CALL, call);
            ask_to_forbid(&mut command);
            command.output().unwrap().status
        };
        assert!(has_killed(end_of("sync")));
        assert!(has_killed(end_of("syncfs")));
        assert!(end_of("fsync").success());
    }
}
