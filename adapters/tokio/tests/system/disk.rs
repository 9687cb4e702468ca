//! Listings, locks and maps of the simulated disk, and files that are not on it.

#![expect(unsafe_code, reason = "libraries call these functions of the C library")]

use std::{
    fs::{self, File},
    io::{self, Seek, SeekFrom, Write},
    os::{fd::AsRawFd, unix::fs::FileExt},
    path::{Path, PathBuf},
    ptr,
    sync::Mutex,
    thread,
};

use fs4::fs_std::FileExt as Locks;
use tempfile::NamedTempFile;
use wavetank::Harness;
use wavetank_tokio::{DISK, Tokio, process};

use crate::{Deed, Idle, child::stderr_of, play};

const LOG: &str = "/simulated/log";

#[test]
fn the_seed_shuffles_only_the_listing_of_std() {
    static LISTS: Mutex<Vec<String>> = Mutex::new(Vec::new());
    struct Lists;
    impl Deed for Lists {
        async fn on_start() {
            for name in "abcdefgh".chars() {
                fs::write(format!("{DISK}/{name}"), "").unwrap();
            }
            let promised = process::fs::read_dir(".").unwrap().map(|entry| entry.unwrap().file_name());
            assert!(promised.is_sorted());
            let names =
                fs::read_dir(DISK).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
            LISTS.lock().unwrap().push(names.collect());
        }
    }
    let lists = || {
        play::<Lists>();
        std::mem::take(&mut *LISTS.lock().unwrap())
    };
    let first = lists();
    assert!(first[0] != first[1] && first.iter().all(|list| list.len() == 8), "{first:?}");
    assert_eq!(first, lists());
}

#[test]
fn real_files_cause_one_warning() {
    struct Strays;
    impl Deed for Strays {
        async fn on_start() {
            let folder = Path::new(env!("CARGO_TARGET_TMPDIR"));
            let [new, old] =
                ["new", "old"].map(|name| folder.join(format!("stray-{}.{name}", std::process::id())));
            File::create(&new).unwrap().sync_data().unwrap();
            fs::rename(new, &old).unwrap();
            fs::remove_file(old).unwrap();
        }
    }
    let Some(said) = stderr_of(&[], play::<Strays>) else { return };
    assert!(said.ends_with("it has passed") && said.contains(".new, and all servers"), "{said}");
    assert_eq!(said.matches("syncs a real file in `").count(), 1, "{said}");
    assert_eq!(said.matches("renames a real file in `").count(), 1, "{said}");
}

#[test]
fn a_real_file_is_refused_when_it_is_read_back() {
    fn path(name: &str) -> PathBuf {
        Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("real-{}.{name}", std::process::id()))
    }
    struct Logs;
    impl Deed for Logs {
        async fn on_start() {
            let level = fs::read(path("settings")).unwrap();
            File::options().create(true).append(true).open(path("log")).unwrap().write_all(&level).unwrap();
        }
    }
    struct Stores;
    impl Deed for Stores {
        async fn on_start() {
            _ = fs::read(path("vote"));
            fs::write(path("new"), "n1").unwrap();
            fs::rename(path("new"), path("vote")).unwrap();
        }
    }
    let test = || {
        fs::write(path("settings"), "debug").unwrap();
        play::<Logs>();
        let report = Harness::server::<Tokio<Idle<Stores>>>()
            .allow_inconclusive(wavetank::harness::Inconclusive::IdleRaft)
            .try_play(r#"run_for("100ms")"#);
        ["settings", "log", "vote"].into_iter().for_each(|name| fs::remove_file(path(name)).unwrap());
        let report = report.unwrap_err().to_string().split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(report.contains("reads back a real file") && report.contains(".vote"), "{report}");
    };
    // The rename causes a warning.
    let Some(said) = stderr_of(&[], test) else { return };
    assert!(said.ends_with("it has passed"), "{said}");
}

/// What a shared map shows after each change of its file.
fn use_map(path: &Path) -> Vec<Vec<u8>> {
    const PAGE: usize = 4_096;
    const LENGTH: usize = 4;
    let offset = PAGE as u64;
    fs::write(path, [b'a'; PAGE + LENGTH]).unwrap();
    let mapped = File::open(path).unwrap();
    // SAFETY: this asks for new memory.
    let memory = unsafe {
        libc::mmap64(
            ptr::null_mut(),
            LENGTH,
            libc::PROT_READ,
            libc::MAP_SHARED,
            mapped.as_raw_fd(),
            PAGE as _,
        )
    };
    // SAFETY: the map has this length, and the file reaches into it.
    let look = || unsafe { memory.cast::<[u8; LENGTH]>().read_volatile() }.to_vec();
    let mut seen = vec![look()];
    let mut file = File::options().write(true).open(path).unwrap();
    file.write_all_at(b"bcd", offset - 1).unwrap();
    seen.push(look());
    file.seek(SeekFrom::Start(offset + 3)).unwrap();
    file.write_all(b"efg").unwrap();
    seen.push(look());
    file.set_len(offset + 1).unwrap();
    seen.push(look());
    File::create(path).unwrap().set_len(offset + 1).unwrap();
    seen.push(look());
    // SAFETY: nothing refers to the map.
    unsafe { libc::munmap(memory, LENGTH) };
    file.write_all_at(b"h", offset).unwrap();
    seen
}

#[test]
fn the_rest_of_a_map_shows_writes_after_a_part_is_unmapped() {
    struct UnmapsTheMiddle;
    impl Deed for UnmapsTheMiddle {
        async fn on_start() {
            // SAFETY: this only reads a constant.
            let page = unsafe { libc::sysconf(libc::_SC_PAGESIZE) } as usize;
            let path = Path::new(DISK).join("mapped");
            fs::write(&path, vec![b'a'; 3 * page]).unwrap();
            let file = File::options().read(true).write(true).open(path).unwrap();
            let (access, kind) = (libc::PROT_READ, libc::MAP_SHARED);
            // SAFETY: only the pages that are still mapped are read.
            unsafe {
                let memory = libc::mmap64(ptr::null_mut(), 3 * page, access, kind, file.as_raw_fd(), 0);
                // This removes the whole page.
                assert_eq!(libc::munmap(memory.byte_add(page), 1), 0);
                file.write_all_at(&[vec![b'b'; 2 * page], vec![b'c'; page]].concat(), 0).unwrap();
                let look = |offset| memory.cast::<u8>().add(offset).read_volatile();
                assert_eq!([page - 1, 2 * page, 3 * page - 1].map(look), *b"bcc");
                libc::munmap(memory, page);
                libc::munmap(memory.byte_add(2 * page), page);
            }
        }
    }
    play::<UnmapsTheMiddle>();
}

#[test]
fn a_map_shows_writes_as_on_the_real_disk() {
    static SEEN: Mutex<Vec<Vec<u8>>> = Mutex::new(Vec::new());
    struct Maps;
    impl Deed for Maps {
        async fn on_start() {
            let seen = use_map(Path::new(LOG));
            *SEEN.lock().unwrap() = seen;
        }
    }
    play::<Maps>();
    assert_eq!(*SEEN.lock().unwrap(), use_map(NamedTempFile::new().unwrap().path()));
}

#[test]
fn an_empty_buffer_may_be_null() {
    struct Empty;
    impl Deed for Empty {
        async fn on_start() {
            let file = File::create_new(LOG).unwrap();
            let file = file.as_raw_fd();
            let part = libc::iovec { iov_base: ptr::null_mut(), iov_len: 0 };
            // SAFETY: no byte is read or written.
            let counts = unsafe {
                [
                    libc::write(file, ptr::null(), 0),
                    libc::pwrite64(file, ptr::null(), 0, 0),
                    libc::writev(file, ptr::null(), 0),
                    libc::writev(file, &raw const part, 1),
                    libc::read(file, ptr::null_mut(), 0),
                    libc::pread64(file, ptr::null_mut(), 0, 0),
                ]
            };
            assert_eq!(counts, [0; 6]);
        }
    }
    play::<Empty>();
}

/// What locks on two handles of a file return.
fn use_locks(path: &Path) -> Vec<bool> {
    // SAFETY: the file is open.
    let flock = |file: &File, operation| unsafe { libc::flock(file.as_raw_fd(), operation) } == 0;
    let [shared, exclusive] = [libc::LOCK_SH, libc::LOCK_EX].map(|kind| kind | libc::LOCK_NB);
    let first = File::create(path).unwrap();
    let second = File::open(path).unwrap();
    let mut got = vec![flock(&first, shared), flock(&second, shared), flock(&first, exclusive)];
    got.extend([flock(&second, libc::LOCK_UN), flock(&first, exclusive), flock(&second, shared)]);
    let clone = first.try_clone().unwrap();
    drop(first);
    got.extend([flock(&second, exclusive), flock(&clone, exclusive)]);
    thread::spawn(|| drop(clone));
    got.push(flock(&second, libc::LOCK_EX));
    got
}

#[test]
fn locks_are_those_of_the_real_disk() {
    static GOT: Mutex<Vec<bool>> = Mutex::new(Vec::new());
    struct Locks;
    impl Deed for Locks {
        async fn on_start() {
            let got = use_locks(Path::new(LOG));
            *GOT.lock().unwrap() = got;
        }
    }
    // In a process of its own, because a child of another test would inherit the real locks for a moment.
    let compare = || {
        play::<Locks>();
        assert_eq!(*GOT.lock().unwrap(), use_locks(NamedTempFile::new().unwrap().path()));
    };
    let Some(said) = stderr_of(&[], compare) else { return };
    assert!(said.ends_with("it has passed"), "{said}");
}

#[test]
fn crates_on_rustix_use_the_simulated_disk() {
    struct Persists;
    impl Deed for Persists {
        async fn on_start() {
            let new = || NamedTempFile::new_in(DISK).unwrap();
            new().persist(LOG).unwrap().write_all(b"entry").unwrap();
            assert_eq!(new().persist_noclobber(LOG).unwrap_err().error.kind(), io::ErrorKind::AlreadyExists);
            new().persist_noclobber("/simulated/other").unwrap();
            assert_eq!(fs::read(LOG).unwrap(), b"entry");
        }
    }
    struct LocksInOpen;
    impl Deed for LocksInOpen {
        fn on_open() {
            assert!(Locks::try_lock_exclusive(&File::create(LOG).unwrap()).unwrap());
        }
    }
    play::<Persists>();
    play::<LocksInOpen>();
}
