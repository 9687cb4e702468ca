//! A server cannot change a user's real files, but it can write a log.

#![expect(unsafe_code, reason = "libraries call these functions of the C library")]

use std::{
    env,
    ffi::CString,
    fs::{self, File, Permissions},
    io::{self, Write as _},
    marker::PhantomData,
    os::{
        fd::AsRawFd as _,
        unix::{
            ffi::OsStrExt as _,
            fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, chown, symlink},
        },
    },
    path::{Path, PathBuf},
    process::Command,
    sync::{Arc, LazyLock, Mutex, Once},
    thread,
    time::UNIX_EPOCH,
};

use bytes::Bytes;
use tempfile::TempDir;
use wavetank::Harness;
use wavetank_tokio::{
    Application, DISK, Network, Settings, Tokio,
    process::{Boot, Observation, Outcome},
};

use crate::{Deed, Idle, child::stderr_of, play};

/// A user's folder, with a file, links to it, an empty folder and an empty file.
fn users_folder() -> TempDir {
    let folder = TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    as_user(
        folder.path(),
        "printf precious > data && mkdir empty && ln -s data soft && ln data hard && : > lock",
    );
    folder
}

/// Servers may change what their own process has created, so this takes another one.
fn as_user(folder: &Path, script: &str) {
    assert!(Command::new("sh").args(["-c", script]).current_dir(folder).status().unwrap().success());
}

/// Everything about the entries of such a folder that a server could change.
fn state(folder: &Path) -> impl PartialEq + std::fmt::Debug + use<> {
    ["data", "empty", "soft", "hard", "lock"].map(|name| {
        let entry = fs::symlink_metadata(folder.join(name)).ok()?;
        let facts = (entry.ino(), entry.mode(), entry.nlink(), entry.mtime(), entry.ctime_nsec());
        Some((facts, fs::read(folder.join(name)).ok()))
    })
}

fn refusal<A: Application>() -> String {
    let played = Harness::server::<Tokio<A>>()
        .allow_inconclusive(wavetank::harness::Inconclusive::IdleRaft)
        .try_play(r#"run_for("100ms")"#);
    let report = played.err().map(|report| report.to_string()).unwrap_or_default();
    report.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn in_c(path: &Path) -> CString {
    CString::new(path.as_os_str().as_bytes()).unwrap()
}

fn appending(path: impl AsRef<Path>) -> io::Result<File> {
    File::options().create(true).append(true).open(path)
}

/// A new file of the server.
fn own(folder: &Path) -> PathBuf {
    fs::write(folder.join("own"), "new").unwrap();
    folder.join("own")
}

/// The same path, relative to the working folder.
fn relative(path: &Path) -> PathBuf {
    let up = PathBuf::from_iter(env::current_dir().unwrap().components().map(|_| ".."));
    up.join(path.strip_prefix("/").unwrap())
}

type Harm = fn(&Path);

const HARMS: &[(&str, Harm)] = &[
    ("remove", |at| _ = fs::remove_file(at.join("data"))),
    ("remove", |at| _ = fs::remove_file(at.join("soft"))),
    ("remove", |at| _ = fs::remove_file(relative(&at.join("empty/../data")))),
    ("remove", |at| _ = fs::remove_dir(at.join("empty"))),
    ("remove", |at| _ = fs::remove_dir_all(at)),
    ("rename", |at| _ = fs::rename(at.join("data"), at.join("moved"))),
    ("replace", |at| _ = fs::rename(own(at), at.join("data"))),
    ("overwrite", |at| _ = fs::write(at.join("data"), "lost")),
    ("overwrite", |at| _ = fs::write(at.join("soft"), "lost")),
    ("overwrite", |at| _ = fs::write(at.join("hard"), "lost")),
    ("overwrite", |at| _ = fs::copy(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml"), at.join("data"))),
    ("overwrite", |at| _ = File::options().write(true).open(at.join("data"))),
    ("overwrite", |at| _ = File::options().read(true).append(true).open(at.join("data"))),
    ("overwrite", |at| _ = File::options().read(true).custom_flags(libc::O_TRUNC).open(at.join("data"))),
    ("overwrite", |at| _ = fs::read(at.join("data")).and_then(|_| appending(at.join("data")))),
    ("overwrite", |at| {
        _ = symlink("data", at.join("own"));
        _ = fs::write(at.join("own"), "lost");
    }),
    ("overwrite", |at| _ = appending(at.join("data")).and_then(|mut file| file.write_all(b"a line"))),
    ("overwrite", |at| _ = fs::write(at.join("lock"), "taken")),
    ("remove", |at| _ = fs::remove_file(at.join("lock"))),
    ("truncate", |at| _ = File::open(at.join("data")).unwrap().set_len(0)),
    ("link to", |at| _ = fs::hard_link(at.join("data"), at.join("own"))),
    ("change", |at| _ = fs::set_permissions(at.join("data"), Permissions::from_mode(0o600))),
    ("change", |at| _ = chown(at.join("data"), None, None)),
    ("change", |at| _ = File::open(at.join("data")).unwrap().set_modified(UNIX_EPOCH)),
    // SAFETY: in all of these, the strings end with a zero and the folders are open.
    ("remove", |at| _ = unsafe { libc::remove(in_c(&at.join("data")).as_ptr()) }),
    ("truncate", |at| _ = unsafe { libc::truncate(in_c(&at.join("soft")).as_ptr(), 0) }),
    ("overwrite", |at| _ = unsafe { libc::creat(in_c(&at.join("data")).as_ptr(), 0o600) }),
    ("overwrite", |at| _ = unsafe { libc::fopen(in_c(&at.join("data")).as_ptr(), c"w".as_ptr()) }),
    ("overwrite", |at| {
        let folder = File::open(at.join("empty")).unwrap();
        unsafe { libc::openat(folder.as_raw_fd(), c"../data".as_ptr(), libc::O_WRONLY | libc::O_TRUNC) };
    }),
    ("replace", |at| {
        let [from, to] = [own(at), at.join("data")].map(|path| in_c(&path));
        let (here, swap) = (libc::AT_FDCWD, libc::RENAME_EXCHANGE);
        unsafe { libc::syscall(libc::SYS_renameat2, here, from.as_ptr(), here, to.as_ptr(), swap) };
    }),
];

#[test]
fn every_change_of_a_users_file_ends_the_run_before_it_happens() {
    static CASE: Mutex<Option<(Harm, PathBuf)>> = Mutex::new(None);
    struct Harms;
    impl Deed for Harms {
        async fn on_start() {
            let (harm, folder) = CASE.lock().unwrap().clone().unwrap();
            harm(&folder);
        }
    }
    for (number, (deed, harm)) in HARMS.iter().enumerate() {
        let folder = users_folder();
        let before = state(folder.path());
        *CASE.lock().unwrap() = Some((*harm, folder.path().to_owned()));
        let report = refusal::<Idle<Harms>>();
        assert_eq!(state(folder.path()), before, "case {number}");
        assert!(report.contains(&format!("tries to {deed} a real file in ")), "case {number}: {report}");
    }
}

#[test]
fn code_on_the_thread_of_the_simulator_is_guarded_too() {
    static FILE: LazyLock<Mutex<PathBuf>> = LazyLock::new(Mutex::default);
    fn remove() -> io::Result<()> {
        let file = FILE.lock().unwrap().clone();
        fs::remove_file(file)
    }
    struct Opens;
    impl Deed for Opens {
        fn on_open() {
            remove().unwrap();
        }
    }
    struct Observes;
    impl Deed for Observes {
        fn on_observe() {
            _ = remove();
        }
    }
    struct CleansUp;
    impl Drop for CleansUp {
        fn drop(&mut self) {
            _ = remove();
        }
    }
    struct IgnoresError;
    impl Deed for IgnoresError {
        fn on_open() {
            _ = remove();
        }
    }
    struct LeavesTask;
    impl Deed for LeavesTask {
        fn on_open() {
            let held = CleansUp;
            tokio::spawn(async move { drop(held) });
        }
    }
    struct Harmless;
    impl Deed for Harmless {}
    struct Drops<D>(PhantomData<D>);
    impl<D: Deed> Application for Drops<D> {
        const NAME: &'static str = "drops";
        type Storage = Arc<CleansUp>;
        type Call = ();

        fn open(_boot: &Boot) -> io::Result<Self::Storage> {
            D::on_open();
            Ok(Arc::new(CleansUp))
        }

        async fn start(_: Settings, _: Self::Storage, _: Network<()>) -> Result<Self, String> {
            Ok(Self(PhantomData))
        }

        async fn propose(&self, _command: Bytes) -> Option<Outcome> {
            None
        }

        fn observe(_: &Self::Storage, _server: Option<&Self>) -> Observation {
            Observation::default()
        }

        fn log(_: &Self::Storage) -> Vec<(u64, Option<Bytes>)> {
            Vec::new()
        }
    }
    let folder = users_folder();
    let file = folder.path().join("data");
    FILE.lock().unwrap().clone_from(&file);
    let refusals = [
        refusal::<Idle<Opens>>,
        refusal::<Idle<Observes>>,
        refusal::<Drops<Harmless>>,
        refusal::<Drops<IgnoresError>>,
        refusal::<Idle<LeavesTask>>,
    ];
    for (number, refusal) in refusals.into_iter().enumerate() {
        let report = refusal();
        assert!(file.exists(), "case {number}");
        assert!(report.contains("tries to remove a real file"), "case {number}: {report}");
    }
}

#[test]
fn the_threads_that_open_starts_once_are_guarded_too() {
    const FOLDER: &str = "FOLDER_OF_USER";
    struct StartsThreads;
    impl Deed for StartsThreads {
        fn on_open() {
            static STARTED: Once = Once::new();
            let remove = || _ = fs::remove_dir_all(env::var_os(FOLDER).unwrap());
            STARTED.call_once(|| _ = thread::spawn(move || thread::spawn(remove).join()).join());
        }
    }
    let folder = users_folder();
    let before = state(folder.path());
    let Some(said) = stderr_of(&[(FOLDER, folder.path().to_str().unwrap())], play::<StartsThreads>) else {
        return;
    };
    assert_eq!(state(folder.path()), before);
    assert!(said.contains("tries to change a real file in ") && said.ends_with("it has passed"), "{said}");
}

#[test]
fn a_path_cannot_climb_out_of_the_simulated_disk() {
    static FILE: LazyLock<Mutex<PathBuf>> = LazyLock::new(Mutex::default);
    struct Climbs;
    impl Deed for Climbs {
        async fn on_start() {
            let file = format!("{DISK}/..{}", FILE.lock().unwrap().display());
            assert!(fs::write(&file, "lost").is_err() && fs::remove_file(&file).is_err());
        }
    }
    let folder = users_folder();
    let before = state(folder.path());
    *FILE.lock().unwrap() = folder.path().join("data");
    play::<Climbs>();
    assert_eq!(state(folder.path()), before);
}

#[test]
#[ignore = "needs extended attributes"]
fn with_attributes_logs_are_written_and_rotated_also_by_a_later_process() {
    const FOLDER: &str = "FOLDER_OF_LOGS";
    struct Logs;
    impl Deed for Logs {
        async fn on_start() {
            let folder = PathBuf::from(env::var_os(FOLDER).unwrap());
            let at = |name| folder.join(name);
            let level = fs::read(at("settings")).unwrap();
            appending(at("appended")).unwrap().write_all(&level).unwrap();
            fs::create_dir_all(at("logs")).unwrap();
            fs::write(at("logs/truncated"), &level).unwrap();
            if at("logs/rotated").exists() {
                fs::rename(at("logs/rotated"), at("logs/rotated.1")).unwrap();
            }
            appending(at("logs/rotated")).unwrap().write_all(&level).unwrap();
            File::options().read(true).append(true).create(true).open(at("own lock")).unwrap();
        }
    }
    let folder = users_folder();
    fs::write(folder.path().join("settings"), "debug").unwrap();
    for _ in 0..2 {
        let Some(said) = stderr_of(&[(FOLDER, folder.path().to_str().unwrap())], play::<Logs>) else {
            return;
        };
        assert!(said.ends_with("it has passed"), "{said}");
    }
    let read = |name| fs::read_to_string(folder.path().join(name)).unwrap();
    assert!(read("appended").starts_with("debugdebug"));
    assert_eq!(["logs/truncated", "logs/rotated.1"].map(read), ["debug"; 2]);
}

#[test]
#[ignore = "needs extended attributes"]
fn with_attributes_processes_that_run_in_parallel_share_a_log() {
    const LOG: &str = "SHARED_LOG";
    static OWN_LOG: Mutex<PathBuf> = Mutex::new(PathBuf::new());
    struct Logs;
    impl Deed for Logs {
        async fn on_start() {
            let log = env::var_os(LOG).map_or_else(|| OWN_LOG.lock().unwrap().clone(), PathBuf::from);
            appending(log).unwrap().write_all(b"a line\n").unwrap();
        }
    }
    let folder = users_folder();
    let log = folder.path().join("log");
    OWN_LOG.lock().unwrap().clone_from(&log);
    play::<Logs>();
    let Some(said) = stderr_of(&[(LOG, log.to_str().unwrap())], play::<Logs>) else { return };
    assert!(said.ends_with("it has passed"), "{said}");
}

#[test]
#[ignore = "needs extended attributes"]
fn with_attributes_a_data_file_of_an_earlier_process_is_not_taken_for_a_log() {
    const FOLDER: &str = "FOLDER_OF_DATA";
    fn for_update(path: PathBuf) -> io::Result<File> {
        File::options().read(true).write(true).create(true).truncate(false).open(path)
    }
    struct Creates;
    impl Deed for Creates {
        async fn on_start() {
            let folder = PathBuf::from(env::var_os(FOLDER).unwrap());
            File::create(folder.join("written")).unwrap();
            fs::create_dir_all(folder.join("folder")).unwrap();
            for log in ["removed", "emptied", "continued"] {
                fs::write(folder.join(log), "one line").unwrap();
            }
            File::create(folder.join("synced")).unwrap().sync_all().unwrap();
            if !folder.join("updated").exists() {
                for_update(folder.join("updated")).unwrap();
            }
        }
    }
    static CASE: Mutex<Option<(Harm, PathBuf)>> = Mutex::new(None);
    struct Harms;
    impl Deed for Harms {
        async fn on_start() {
            let (harm, file) = CASE.lock().unwrap().clone().unwrap();
            harm(&file);
        }
    }
    let folder = users_folder();
    let Some(said) = stderr_of(&[(FOLDER, folder.path().to_str().unwrap())], play::<Creates>) else { return };
    assert!(said.ends_with("it has passed"), "{said}");
    as_user(
        folder.path(),
        "printf precious | tee written synced removed emptied continued folder/data > updated",
    );
    let cases: [(&str, Harm); 7] = [
        ("removed", |file| _ = fs::remove_file(file)),
        ("emptied", |file| _ = File::create(file)),
        ("continued", |file| _ = appending(file).and_then(|mut file| file.write_all(b"a line"))),
        ("folder/data", |file| _ = fs::rename(file.with_file_name(""), file.with_file_name("../moved"))),
        ("written", |file| _ = for_update(file.to_owned()).and_then(|file| file.set_len(0))),
        ("synced", |file| _ = fs::write(file, "lost")),
        ("updated", |file| _ = fs::remove_file(file)),
    ];
    for (name, harm) in cases {
        let file = folder.path().join(name);
        *CASE.lock().unwrap() = Some((harm, file.clone()));
        let report = refusal::<Idle<Harms>>();
        assert!(report.contains("tries to "), "{name}: {report}");
        assert_eq!(fs::read_to_string(file).unwrap(), "precious");
    }
}

#[test]
fn a_server_may_change_what_its_test_or_a_library_in_c_has_created() {
    static FOLDER: Mutex<Option<TempDir>> = Mutex::new(None);
    struct Rotates;
    impl Deed for Rotates {
        async fn on_start() {
            let Some(folder) = FOLDER.lock().unwrap().take() else { return };
            let at = |name| folder.path().join(name);
            fs::rename(at("log"), at("log.1")).unwrap();
            let template = folder.path().join("X".repeat(6));
            let [mut file, mut inner] = [(); 2].map(|()| in_c(&template).into_bytes_with_nul());
            // SAFETY: the templates end with a zero.
            unsafe {
                assert_eq!(libc::close(libc::mkstemp(file.as_mut_ptr().cast())), 0);
                assert!(!libc::mkdtemp(inner.as_mut_ptr().cast()).is_null());
            }
            folder.close().unwrap();
        }
    }
    let test = || {
        let folder = TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let log = folder.path().join("log");
        fs::write(&log, "the test begins").unwrap();
        *FOLDER.lock().unwrap() = Some(folder);
        play::<Rotates>();
        assert!(!log.parent().unwrap().exists());
    };
    // The rename causes a warning.
    let Some(said) = stderr_of(&[], test) else { return };
    assert!(said.ends_with("it has passed"), "{said}");
}
