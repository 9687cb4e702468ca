//! What a server finds when it uses `std::fs` and `tokio::fs`, and what is refused to it.

#![cfg(all(target_os = "linux", target_env = "gnu"))]

#[path = "system/child.rs"]
mod child;
#[path = "system/disk.rs"]
mod disk;
#[path = "system/real_files.rs"]
mod real_files;

use std::{
    cell::RefCell,
    fs,
    io::{self, BufWriter, IoSlice, Read, Seek, SeekFrom, Write},
    iter,
    marker::PhantomData,
    ops::ControlFlow,
    os::unix::fs::FileExt,
    path::Path,
    rc::Rc,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use bytes::Bytes;
use tokio::io::AsyncWriteExt;
use wavetank::{harness::Harness, implementation};
use wavetank_sim::{
    explore::explore_implementation,
    run::{Keep, run_seed_of},
};
use wavetank_tokio::{
    Application, DISK, Network, Settings, Tokio,
    process::{
        Boot, Declaration, Observation, Outcome,
        fs::{
            disk::{FileOperation, Operation},
            simulated,
        },
        raft_core::Term,
    },
};

/// Uses most of `std::fs` below this folder, and tells each result.
fn use_files(top: &Path) -> io::Result<Vec<String>> {
    let mut told = Vec::new();
    let mut tell = |result: &dyn std::fmt::Debug| told.push(format!("{result:?}"));
    let folder = top.join("a/b");
    fs::create_dir_all(&folder)?;
    let log = folder.join("log");
    let mut file = fs::File::options().read(true).write(true).create_new(true).open(&log)?;
    file.write_all(b"first entry")?;
    tell(&file.write_vectored(&[IoSlice::new(b", "), IoSlice::new(b"second")])?);
    file.write_all_at(b"F", 0)?;
    file.set_len(16)?;
    file.sync_data()?;
    tell(&file.try_clone()?.seek(SeekFrom::End(-5))?);
    let mut rest = String::new();
    file.read_to_string(&mut rest)?;
    tell(&rest);
    let mut part = [0; 3];
    file.read_exact_at(&mut part, 6)?;
    tell(&part);
    BufWriter::new(fs::File::options().append(true).open(&log)?).write_all(b"!")?;
    fs::set_permissions(&log, fs::metadata(&log)?.permissions())?;
    tell(&fs::copy(&log, folder.join("copy"))?);
    fs::rename(&log, top.join("a/moved"))?;
    fs::File::open(top.join("a"))?.sync_all()?;
    tell(&fs::read_to_string(top.join("a/moved"))?);
    let mut entries = Vec::new();
    for entry in fs::read_dir(top.join("a"))? {
        let entry = entry?;
        entries.push((entry.file_name(), entry.file_type()?.is_dir(), entry.metadata()?.is_file()));
    }
    entries.sort();
    tell(&entries);
    tell(&[log.exists(), folder.is_dir(), folder.join("copy").is_file()]);
    let errors = [
        fs::read(&log).err(),
        fs::create_dir(&folder).err(),
        fs::remove_dir(&folder).err(),
        fs::File::create_new(folder.join("copy")).err(),
        fs::read_dir(folder.join("copy")).err(),
        fs::write(&folder, "").err(),
    ];
    tell(&errors.map(|error| error.map(|error| error.kind())));
    fs::remove_file(top.join("a/moved"))?;
    fs::remove_dir_all(top.join("a"))?;
    tell(&fs::read_dir(top)?.count());
    Ok(told)
}

#[test]
fn std_fs_does_the_same_on_the_simulated_disk_as_on_the_real_one() {
    let real = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("files-{}", std::process::id()));
    let expected = use_files(&real).unwrap();
    fs::remove_dir(real).unwrap();
    simulated::enter(&Rc::<RefCell<_>>::default(), || {
        assert_eq!(use_files(Path::new(DISK)).unwrap(), expected);
        let operations = iter::from_fn(|| simulated::take_operation(u64::MAX));
        let is_sync = |operation: &Operation| {
            matches!(operation, Operation::File(_, FileOperation::Sync { .. }) | Operation::SyncFolder(_))
        };
        assert_eq!(operations.filter(is_sync).count(), 2);
    });
}

#[test]
fn outside_a_server_there_is_no_simulated_disk() {
    assert_eq!(fs::create_dir_all(DISK).unwrap_err().kind(), io::ErrorKind::PermissionDenied);
}

/// What a server does instead of running a Raft.
trait Deed: Send + Sync + 'static {
    const MOMENTS: &[&str] = &[];

    fn on_open() {}

    fn on_observe() {}

    fn on_start() -> impl Future<Output = ()> + Send {
        async {}
    }
}

/// A server whose term is the length of a file.
struct Idle<D>(PhantomData<D>);

const TERM: &str = "/simulated/term";

impl<D: Deed> Application for Idle<D> {
    const NAME: &'static str = "idle";

    type Storage = ();
    type Call = ();

    fn declare(declaration: &mut Declaration) {
        declaration.moments = D::MOMENTS;
    }

    fn open(_boot: &Boot) -> io::Result<()> {
        D::on_open();
        Ok(())
    }

    async fn start(_settings: Settings, (): (), network: Network<()>) -> Result<Self, String> {
        if let Some(first) = D::MOMENTS.first() {
            network.reached(first);
        }
        D::on_start().await;
        Ok(Self(PhantomData))
    }

    async fn propose(&self, _command: Bytes) -> Option<Outcome> {
        None
    }

    fn observe((): &(), _server: Option<&Self>) -> Observation {
        D::on_observe();
        Observation { term: Term(fs::metadata(TERM).map_or(0, |file| file.len())), ..Observation::default() }
    }

    fn log((): &()) -> Vec<(u64, Option<Bytes>)> {
        Vec::new()
    }
}

fn play<D: Deed>() {
    Harness::server::<Tokio<Idle<D>>>()
        .allow_inconclusive(wavetank::harness::Inconclusive::IdleRaft)
        .play(r#"run_for("100ms")"#);
}

#[test]
fn data_synced_through_tokio_fs_survives_a_power_loss() {
    struct Counts;
    impl Deed for Counts {
        async fn on_start() {
            let mut file = tokio::fs::File::options().append(true).create(true).open(TERM).await.unwrap();
            file.write_all(b"+").await.unwrap();
            file.sync_all().await.unwrap();
            tokio::fs::File::open(DISK).await.unwrap().sync_all().await.unwrap();
        }
    }
    let steps = r#"run_for("20ms"), lose_power(n1, lost), restart(n1), run_for("20ms"),
        expect(term(n1, 2)), expect(term(n2, 1))"#;
    Harness::server::<Tokio<Idle<Counts>>>()
        .allow_deviation("term-by-election", "it counts its starts")
        .allow_inconclusive(wavetank::harness::Inconclusive::IdleRaft)
        .play(steps);
}

#[test]
fn a_coverage_point_is_counted_or_missed() {
    struct Names;
    impl Deed for Names {
        const MOMENTS: &[&str] = &["a server starts", "pigs fly"];
    }
    let program = implementation::server::<Tokio<Idle<Names>>>();
    let summary = explore_implementation(&program, 0..1, |_| ControlFlow::Continue(()));
    assert!(0 < summary.branches.count("a server starts"));
    assert!(summary.idle_checks().contains(&"pigs fly"));
    assert!(!summary.idle_checks().contains(&"a server starts"));
}

fn report<D: Deed>() -> String {
    let report = Harness::server::<Tokio<Idle<D>>>().seeds(0..1).try_run().unwrap_err().to_string();
    assert!(report.contains("wavetank refuses to run seed 0 of idle"), "{report}");
    report.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn a_socket_is_refused_with_its_place() {
    struct Listens;
    impl Deed for Listens {
        async fn on_start() {
            #[inline(never)]
            fn listen() {
                assert!(std::net::TcpListener::bind("127.0.0.1:0").is_err());
            }
            listen();
        }
    }
    let report = report::<Listens>();
    assert!(report.contains("opens a socket in `") && report.contains("listen`"), "{report}");
}

#[test]
fn a_thread_is_refused_to_open_but_a_task_is_not() {
    struct StartsThread;
    impl Deed for StartsThread {
        #[inline(never)]
        fn on_open() {
            tokio::spawn(async {});
            std::thread::spawn(|| ());
        }
    }
    let report = report::<StartsThread>();
    assert!(report.contains("starts a thread in `") && report.contains("on_open"), "{report}");
}

#[test]
fn real_sockets_cause_one_warning_each() {
    struct Opens;
    impl Deed for Opens {
        async fn on_start() {
            std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
            std::os::unix::net::UnixDatagram::unbound().unwrap();
        }
    }
    let Some(said) = child::stderr_of(&[], play::<Opens>) else { return };
    assert!(said.ends_with("it has passed"), "{said}");
    assert_eq!(said.matches("opens a real socket in `").count(), 1, "{said}");
    assert_eq!(said.matches("opens a real Unix socket in `").count(), 1, "{said}");
}

#[test]
fn a_socket_is_refused_when_it_receives() {
    struct Receives;
    impl Deed for Receives {
        async fn on_start() {
            let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
            socket.send_to(b"vote", socket.local_addr().unwrap()).unwrap();
            _ = socket.recv_from(&mut [0; 4]);
        }
    }
    struct Listens;
    impl Deed for Listens {
        async fn on_start() {
            let path = std::env::temp_dir().join(format!("listens-{}", std::process::id()));
            _ = std::os::unix::net::UnixListener::bind(&path);
            fs::remove_file(path).unwrap();
        }
    }
    struct WakesItself;
    impl Deed for WakesItself {
        async fn on_start() {
            let (mut sender, mut receiver) = std::os::unix::net::UnixStream::pair().unwrap();
            sender.write_all(b"!").unwrap();
            receiver.read_exact(&mut [0]).unwrap();
        }
    }
    let test = || {
        play::<WakesItself>();
        assert!(report::<Receives>().contains("receives from a real socket in `"));
        assert!(report::<Listens>().contains("listens on a real socket in `"));
    };
    // A process warns of real sockets only once.
    let Some(said) = child::stderr_of(&[], test) else { return };
    assert!(said.ends_with("it has passed"), "{said}");
}

/// The part `tokio-without-flags` of CI runs this.
#[test]
#[cfg(not(all(tokio_unstable, rustix_use_libc)))]
fn without_the_flags_nothing_is_run() {
    struct Harmless;
    impl Deed for Harmless {}
    let report = report::<Harmless>();
    assert!(report.contains("--cfg tokio_unstable --cfg rustix_use_libc"), "{report}");
    let harness = Harness::server::<Tokio<Idle<Harmless>>>();
    assert!(harness.try_play("settle").unwrap_err().to_string().contains("RUSTFLAGS"));
    assert!(std::panic::catch_unwind(|| Harness::server::<Tokio<Idle<Harmless>>>().exam()).is_err());
}

#[test]
fn observe_sees_the_clock_of_its_server() {
    static SEEN: Mutex<Vec<Duration>> = Mutex::new(Vec::new());
    fn now() -> Duration {
        std::time::UNIX_EPOCH.elapsed().unwrap()
    }
    struct Looks;
    impl Deed for Looks {
        fn on_observe() {
            SEEN.lock().unwrap().push(now());
        }
    }
    play::<Looks>();
    let latest = SEEN.lock().unwrap().iter().max().unwrap().as_millis();
    assert!((90..=110).contains(&latest), "{latest} ms");
    assert!(1_000_000 < now().as_secs(), "the test has the real clock again");
}

/// The innocent run is the older one, and wants to go on while the other one hangs.
#[test]
#[ignore = "needs seconds of real time"]
fn a_seed_that_hangs_is_named_and_keeps_no_other_waiting() {
    static HAS_BEGUN: AtomicBool = AtomicBool::new(false);
    static HANGS: AtomicBool = AtomicBool::new(false);
    fn wait_for(flag: &AtomicBool) {
        while !flag.load(Ordering::Relaxed) {
            thread::yield_now();
        }
    }
    struct Innocent;
    impl Deed for Innocent {
        fn on_observe() {
            HAS_BEGUN.store(true, Ordering::Relaxed);
            wait_for(&HANGS);
        }
    }
    struct Hangs;
    impl Deed for Hangs {
        async fn on_start() {
            thread::spawn(|| ()).join().unwrap();
            // Only from the next input on does this server run alone.
            tokio::time::sleep(Duration::from_millis(20)).await;
            HANGS.store(true, Ordering::Relaxed);
            loop {
                std::hint::spin_loop();
            }
        }
    }
    let both = || {
        thread::spawn(|| run_seed_of(&implementation::server::<Tokio<Idle<Innocent>>>(), 1, Keep::default()));
        wait_for(&HAS_BEGUN);
        run_seed_of(&implementation::server::<Tokio<Idle<Hangs>>>(), 2, Keep::default());
    };
    let Some(said) = child::stderr_of(&[("WAVETANK_EVENT_SECONDS", "3")], both) else { return };
    assert!(said.contains("seed 2: ") && said.contains("the run hangs"), "{said}");
}
