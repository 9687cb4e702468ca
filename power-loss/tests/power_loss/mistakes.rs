//! Mistakes in a test are told as such, and not as lost data.

use std::{
    cell::RefCell,
    env, fs, io, panic,
    path::Path,
    process::{self, Command, Output, Stdio},
    thread,
};

use power_loss::{Disks, Failure, PowerLoss, Report};

use super::stores::Files;

/// What a test says that cannot work.
fn mistake(result: Result<Report, Failure>) -> String {
    match result {
        Err(Failure::Unusable(reason)) => reason,
        other => panic!("{other:?}"),
    }
}

#[test]
#[ignore = "needs FUSE"]
fn a_broken_store_is_not_reported_as_data_loss() {
    let refused = |_: &mut Files, _: &str, _: &[u8]| Err::<(), _>("the table is missing");
    let other = |store: &mut Files, key: &str| store.read(&key.replace("key", "other"));
    let elsewhere = |_: &Path| Files::open(env!("CARGO_TARGET_TMPDIR").as_ref());
    // In the new processes, only one of these calls does anything. So the results come last.
    let results = [
        PowerLoss::new(Files::open, refused, Files::read).try_run(),
        PowerLoss::new(Files::open, Files::replace_and_sync, other).try_run(),
        PowerLoss::new(elsewhere, Files::replace_and_sync, Files::read).try_run(),
    ];
    let expected = [
        "a write failed: the table is missing",
        "even without a power loss",
        "Does the store use another folder?",
    ];
    for (result, expected) in results.into_iter().zip(expected) {
        let told = mistake(result);
        assert!(told.contains(expected), "{told}");
    }
}

#[test]
#[ignore = "needs FUSE"]
fn syncfs_is_unsupported_only_for_a_store_that_relies_on_it() {
    let syncfs = || io::Result::Ok(rustix::fs::syncfs(fs::File::open(".")?)?);
    let relies = move |_: &mut Files, key: &str, value: &[u8]| {
        fs::write("new", value)?;
        syncfs()?;
        fs::rename("new", key)?;
        syncfs()
    };
    let only_calls = move |store: &mut Files, key: &str, value: &[u8]| {
        store.replace_and_sync(key, value)?;
        syncfs()
    };
    let relying = PowerLoss::new(Files::open, relies, Files::read).try_run();
    let calling = PowerLoss::new(Files::open, only_calls, Files::read).power_losses(5).try_run();
    let told = mistake(relying);
    assert!(told.contains("calls sync(2) or syncfs(2)"), "{told}");
    assert!(calling.is_ok(), "{calling:?}");
}

#[test]
#[ignore = "needs FUSE"]
fn a_test_on_another_thread_is_refused() {
    let run = || PowerLoss::new(Files::open, Files::replace_and_sync, Files::read).try_run();
    let unnamed = thread::spawn(run).join().unwrap();
    let named = thread::Builder::new().name("worker-1".to_owned()).spawn(run).unwrap().join().unwrap();
    for result in [unnamed, named] {
        let told = mistake(result);
        assert!(told.contains("on the test function's thread"), "{told}");
    }
}

/// Hangs when its thread ends.
struct Hangs;

impl Drop for Hangs {
    fn drop(&mut self) {
        loop {
            thread::park();
        }
    }
}

thread_local! {
    static AT_EXIT: RefCell<Option<Hangs>> = const { RefCell::new(None) };
}

/// Another process, which holds the test's pipes and would outlive the store, ends with it.
#[test]
#[ignore = "needs FUSE"]
fn leftover_subprocesses_of_the_store_do_not_block_the_test() {
    let open = |folder: &Path| {
        AT_EXIT.set(Some(Hangs));
        Command::new("sleep").arg("600").spawn()?;
        Files::open(folder)
    };
    let result = PowerLoss::new(open, Files::replace_and_sync, Files::read).power_losses(5).try_run();
    assert!(result.is_ok(), "{result:?}");
}

/// Runs a test of this program again.
fn again(test: &str, variable: &str, value: &str) -> Output {
    let mut command = Command::new(env::current_exe().unwrap());
    command
        .args([test, "--exact", "--include-ignored", "--nocapture"])
        .env(variable, value)
        .stdin(Stdio::null());
    command.output().unwrap()
}

#[test]
#[ignore = "needs FUSE"]
fn a_seed_is_repeated_with_other_power_losses() {
    let output = again("stores::a_log_passes_if_it_is_synced", "WAVETANK_SEED", "1");
    let told = String::from_utf8_lossy(&output.stdout);
    assert!(told.contains("power losses with the writes from seed 1"), "{output:?}");
}

#[test]
#[ignore = "needs FUSE"]
fn only_a_missing_fuse_leaves_a_store_untested() {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("a-file");
    fs::write(&file, "").unwrap();
    let output = again("stores::a_log_passes_if_it_is_synced", "TMPDIR", file.to_str().unwrap());
    let told = String::from_utf8_lossy(&output.stderr);
    let reason = io::Error::from_raw_os_error(20).to_string();
    assert!(!output.status.success() && told.contains(&reason) && !told.contains("NOT TESTED"), "{told}");
}

/// CI also runs this on machines without FUSE.
#[test]
fn a_correct_store_passes_only_with_fuse() {
    let run = || PowerLoss::new(Files::open, Files::replace_and_sync, Files::read).power_losses(5).run();
    let result = panic::catch_unwind(run).map_err(|payload| payload.downcast::<String>().unwrap());
    let root = env::temp_dir().join(format!("power-loss-probe-{}", process::id()));
    match Disks::mount(&root, 0) {
        Ok(_) => result.unwrap(),
        Err(_) => assert!(result.unwrap_err().contains("NOT TESTED")),
    }
}
