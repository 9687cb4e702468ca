//! The disks behave like a real file system until their power fails, and then keep what the manual
//! pages promise. Stores that rely on more are found.
//!
//! All tests here but one need FUSE, and run only with `--include-ignored`.

#[path = "power_loss/like_a_real_one.rs"]
mod like_a_real_one;
#[path = "power_loss/stores.rs"]
mod stores;
#[path = "power_loss/several_items.rs"]
mod several_items;
#[path = "power_loss/mistakes.rs"]
mod mistakes;
#[cfg(feature = "raft")]
#[path = "power_loss/raft.rs"]
mod raft;

use std::{
    collections::BTreeSet,
    env,
    fs::{self, File},
    io::{self, Read as _, Write as _},
    os::unix::fs::FileExt as _,
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use power_loss::{Damage, DiskFault, DiskOperation, Disks};
use rustix::fs::{FallocateFlags, fallocate};

/// Mounted disks.
fn mount(name: &str, seed: u64) -> Disks {
    let root = env::temp_dir().join(format!("power-loss-{name}-{}", std::process::id()));
    Disks::mount(&root, seed).unwrap_or_else(|error| panic!("these tests need FUSE: {error}"))
}

fn sync(path: &Path) {
    File::open(path).unwrap().sync_all().unwrap();
}

#[test]
#[ignore = "needs FUSE"]
fn a_power_loss_counts_the_pages_that_it_takes() {
    let disks = mount("pages", 0);
    let mut seen = BTreeSet::new();
    for _ in 0..30 {
        let folder = disks.folder("a").unwrap();
        let path = folder.join("file");
        fs::write(&path, [1; 8_192]).unwrap();
        sync(&path);
        sync(&folder);
        File::options().write(true).open(&path).unwrap().write_all_at(&[2; 8_192], 0).unwrap();
        let lost = disks.lose_power("a");
        let found = fs::read(&path).unwrap();
        assert_eq!(lost.pages, found.chunks(4_096).filter(|page| page.contains(&1)).count());
        seen.insert(lost.pages);
    }
    assert_eq!(seen, BTreeSet::from([0, 1, 2]));
}

#[test]
#[ignore = "needs FUSE"]
fn names_are_durable_after_a_sync_of_their_folder() {
    let disks = mount("names", 0);
    let mut survived = [0, 0];
    for _ in 0..30 {
        let folder = disks.folder("a").unwrap();
        // The file's own sync says nothing about its name: fsync(2).
        fs::write(folder.join("new"), "content").unwrap();
        sync(&folder.join("new"));
        let lost = disks.lose_power("a");
        let is_there = folder.join("new").exists();
        assert!((is_there || 0 < lost.names) && lost.pages == 0, "{lost:?}");
        survived[usize::from(is_there)] += 1;
        if is_there {
            assert_eq!(fs::read(folder.join("new")).unwrap(), b"content");
            fs::remove_file(folder.join("new")).unwrap();
        }
        sync(&folder);
        disks.lose_power("a");
        assert!(!folder.join("new").exists());

        fs::create_dir_all(folder.join("below")).unwrap();
        fs::write(folder.join("one"), "1").unwrap();
        sync(&folder.join("one"));
        sync(&folder);
        // A rename is in both folders or in none, and a sync of either makes it durable.
        fs::rename(folder.join("one"), folder.join("below/two")).unwrap();
        disks.lose_power("a");
        assert_ne!(folder.join("one").exists(), folder.join("below/two").exists());
        if folder.join("one").exists() {
            fs::rename(folder.join("one"), folder.join("below/two")).unwrap();
        }
        sync(&folder.join("below"));
        disks.lose_power("a");
        assert!(!folder.join("one").exists());
        assert_eq!(fs::read(folder.join("below/two")).unwrap(), b"1");
        fs::remove_dir_all(folder.join("below")).unwrap();
        sync(&folder);
    }
    assert!(survived.iter().all(|count| 0 < *count), "{survived:?}");
}

#[test]
#[ignore = "needs FUSE"]
fn after_a_failed_sync_the_next_one_succeeds_and_writes_nothing() {
    let disks = mount("failed-sync", 0);
    let mut found = BTreeSet::new();
    for _ in 0..20 {
        let folder = disks.folder("a").unwrap();
        let path = folder.join("file");
        fs::write(&path, "old").unwrap();
        sync(&path);
        sync(&folder);

        let file = File::options().read(true).write(true).open(&path).unwrap();
        let failed = disks.effects().failed_syncs;
        disks.fail_next_sync("a", true);
        // With nothing to write, there is nothing that could fail.
        file.sync_all().unwrap();
        assert_eq!(disks.effects().failed_syncs, failed);
        file.write_all_at(b"new", 0).unwrap();
        assert_eq!(file.sync_all().unwrap_err().raw_os_error(), Some(5), "EIO");
        assert_eq!(disks.effects().failed_syncs, failed + 1);
        file.sync_all().unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"new");
        disks.lose_power("a");
        found.insert(fs::read_to_string(&path).unwrap());

        // Whoever writes the same again has it on the disk.
        let file = File::options().write(true).open(&path).unwrap();
        disks.fail_next_sync("a", true);
        file.write_all_at(b"now", 0).unwrap();
        file.sync_data().unwrap_err();
        file.write_all_at(b"now", 0).unwrap();
        file.sync_data().unwrap();
        disks.lose_power("a");
        assert_eq!(fs::read(&path).unwrap(), b"now");
    }
    assert_eq!(found, BTreeSet::from(["new".to_owned(), "old".to_owned()]));
}

/// Logs are truncated when they are opened, and often to the length that they have.
#[test]
#[ignore = "needs FUSE"]
fn a_failed_sync_takes_nothing_that_was_durable() {
    let disks = mount("truncated", 0);
    for length in [5_000, 4_500, 300] {
        let folder = disks.folder(&length.to_string()).unwrap();
        let path = folder.join("log");
        fs::write(&path, [7; 5_000]).unwrap();
        sync(&path);
        sync(&folder);
        let file = File::options().write(true).open(&path).unwrap();
        disks.fail_next_sync(&length.to_string(), true);
        file.set_len(length).unwrap();
        assert_eq!(file.sync_all().is_ok(), length == 5_000, "the same length is no change");
        drop(file);
        disks.lose_power(&length.to_string());
        let found = fs::read(&path).unwrap();
        assert!(length as usize <= found.len() && found.iter().all(|byte| *byte == 7), "{length}: {found:?}");
    }
}

/// fsync(2): all descriptors that were open hear of an error, each of them once.
#[test]
#[ignore = "needs FUSE"]
fn every_open_descriptor_hears_of_a_failed_sync() {
    let disks = mount("descriptors", 0);
    let path = disks.folder("a").unwrap().join("file");
    let [writer, mut other] =
        [(); 2].map(|()| File::options().create(true).append(true).open(&path).unwrap());
    disks.fail_next_sync("a", true);
    (&writer).write_all(b"1").unwrap();
    writer.sync_all().unwrap_err();
    writer.sync_all().unwrap();
    sync(&path);
    // This one has written something of its own, which is on the disk in spite of the error.
    other.write_all(b"2").unwrap();
    other.sync_all().unwrap_err();
    other.sync_all().unwrap();
    assert_eq!(disks.effects().failed_syncs, 2);
}

/// fsync(2): a sync also writes the metadata.
#[test]
#[ignore = "needs FUSE"]
fn times_survive() {
    let disks = mount("times", 0);
    let folder = disks.folder("a").unwrap();
    let path = folder.join("file");
    let file = File::create(&path).unwrap();
    file.write_all_at(b"content", 0).unwrap();
    let modified = || [&path, &folder].map(|path| fs::metadata(path).unwrap().modified().unwrap());
    let written = modified();
    assert!(written.iter().all(|time| time.elapsed().unwrap() < Duration::from_secs(3_600)));
    sync(&path);
    sync(&folder);
    disks.lose_power("a");
    assert_eq!(modified(), written);
    let long_ago = written[0] - Duration::from_secs(1_000_000);
    File::options().write(true).open(&path).unwrap().set_modified(long_ago).unwrap();
    disks.lose_power("a");
    assert_eq!(modified(), [long_ago, written[1]]);
}

#[test]
#[ignore = "needs FUSE"]
fn a_folder_is_used_once() {
    let disks = mount("used-once", 0);
    let path = disks.folder("a").unwrap().join("file");
    fs::write(&path, "content").unwrap();
    let root = path.ancestors().nth(2).unwrap();
    assert_eq!(Disks::mount(root, 0).unwrap_err().kind(), io::ErrorKind::ResourceBusy);
    assert_eq!(fs::read(&path).unwrap(), b"content", "the refused one has left the other alone");
}

#[test]
#[ignore = "needs FUSE"]
fn a_full_disk_takes_writes_only_where_space_is_reserved() {
    let disks = mount("full", 0);
    let folder = disks.folder("a").unwrap();
    let reserved = File::create(folder.join("reserved")).unwrap();
    fallocate(&reserved, FallocateFlags::KEEP_SIZE, 0, 10_000).unwrap();
    let other = File::create(folder.join("other")).unwrap();
    disks.set_full("a", true);

    let is_full = |result: io::Result<()>| result.unwrap_err().raw_os_error() == Some(28);
    assert!(is_full(other.write_all_at(b"no", 0)));
    assert!(is_full(fallocate(&other, FallocateFlags::empty(), 0, 1).map_err(Into::into)));
    reserved.write_all_at(&[1; 10_000], 0).unwrap();
    // This much fits into the last page, and no more.
    assert_eq!(reserved.write_at(&[1; 10_000], 10_000).unwrap(), 12_288 - 10_000);
    assert!(is_full(reserved.write_all_at(&[1], 12_288)));
    assert!(is_full(fs::create_dir(folder.join("below"))));
    fallocate(&reserved, FallocateFlags::empty(), 0, 12_288).unwrap();
    assert!(4 <= disks.effects().refused);

    disks.set_full("a", false);
    other.write_all_at(b"yes", 0).unwrap();
}

#[test]
#[ignore = "needs FUSE"]
fn disks_have_the_faults_of_simulated_ones() {
    let disks = mount("faults", 0);
    let path = disks.folder("a").unwrap().join("file");
    fs::write(&path, [7; 1_024]).unwrap();
    sync(&path);
    sync(path.parent().unwrap());
    disks.lose_power("a");
    disks.set_fault("a", DiskFault::Rot(Damage::Sector(1)), true);
    assert_eq!(fs::read(&path).unwrap(), [[7; 512], [0; 512]].concat());
    disks.set_fault("a", DiskFault::Fail(DiskOperation::Write), true);
    let file = File::options().write(true).open(&path).unwrap();
    file.write_all_at(&[8; 512], 512).unwrap_err();
    file.write_all_at(&[8; 512], 512).unwrap();
    disks.lose_power("a");
    assert!(fs::read(&path).unwrap()[512..].iter().all(|byte| [7, 8].contains(byte)), "it was written anew");
}

/// Not every store writes with `write`, and not every one is written in Rust.
#[test]
#[ignore = "needs FUSE"]
fn memory_maps_and_locks_work() {
    let script = r#"
import fcntl, mmap, os, sys
with open("map", "w+b") as file:
    file.truncate(8192)
    shared = mmap.mmap(file.fileno(), 8192)
    shared[:5] = b"first"
    shared.flush()                     # msync
    os.pwrite(file.fileno(), b"second", 4096)
    assert shared[4096:4102] == b"second", "a map shows what was written"
    shared[5:8] = b"..."
    fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    with open("map", "rb") as other:
        try:
            fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
            sys.exit("locked twice")
        except BlockingIOError:
            pass
    fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    os.fsync(os.open(".", os.O_RDONLY))
"#;
    let disks = mount("maps", 0);
    let folder = disks.folder("a").unwrap();
    let python = Command::new("python3").args(["-c", script]).current_dir(&folder).output();
    let python = python.expect("this test needs python3");
    assert!(python.status.success(), "{}", String::from_utf8_lossy(&python.stderr));
    assert_eq!(&fs::read(folder.join("map")).unwrap()[..8], b"first...");
    disks.lose_power("a");
    assert_eq!(&fs::read(folder.join("map")).unwrap()[..5], b"first");
}

/// What the kernel remembers of a file must not outlive a power loss, nor what a process has open.
#[test]
#[ignore = "needs FUSE"]
fn no_stale_data_appears_after_a_power_loss() {
    let disks = mount("before", 0);
    for _ in 0..20 {
        let folder = disks.folder("a").unwrap();
        let path = folder.join("file");
        fs::write(&path, "long ago").unwrap();
        sync(&path);
        sync(&folder);
        let mut open = File::options().read(true).write(true).open(&path).unwrap();
        open.write_all(b"just now").unwrap();
        disks.lose_power("a");
        let found = fs::read_to_string(&path).unwrap();
        let mut text = String::new();
        assert!(open.write_all(b"too late").is_err());
        assert!(open.read_to_string(&mut text).is_err() || text != "too late");
        assert_eq!(fs::read_to_string(&path).unwrap(), found);
    }
}

/// The variable that tells this program to mount disks and to end without a word.
const LEAVES_MOUNT: &str = "POWER_LOSS_TEST_LEAVES_MOUNT";

#[test]
#[ignore = "needs FUSE"]
fn a_killed_test_leaves_no_mount_behind() {
    // The list of mounts has octal digits for spaces.
    let is_mounted = || fs::read_to_string("/proc/self/mounts").unwrap().contains("power\\040loss,\\040left");
    if let Some(root) = env::var_os(LEAVES_MOUNT) {
        let disks = Disks::mount(Path::new(&root), 0).unwrap();
        fs::write(disks.folder("a").unwrap().join("file"), "content").unwrap();
        assert!(is_mounted());
        println!("mounted");
        std::process::abort();
    }
    let root = env::temp_dir().join(format!("power loss, left by {}", std::process::id()));
    let mut child = Command::new(env::current_exe().unwrap());
    child
        .args(["a_killed_test_leaves_no_mount_behind", "--exact", "--ignored", "--nocapture"])
        .env(LEAVES_MOUNT, &root);
    let output = child.stdin(Stdio::null()).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("mounted"), "{output:?}");
    let is_gone = (0..1_000).any(|_| {
        #[expect(clippy::disallowed_methods, reason = "the guard is another process")]
        std::thread::sleep(Duration::from_millis(5));
        // The guard removes the folder last.
        !is_mounted() && !root.exists()
    });
    assert!(is_gone, "{} is still mounted", root.display());
}
