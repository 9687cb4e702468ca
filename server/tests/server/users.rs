//! Tests that a member without certificates only serves its owner.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    os::unix::{fs::chown, process::CommandExt as _},
    process::{Command, Stdio},
    thread,
    time::Duration,
};

use rustix::{
    process::{Pid, Signal, Uid, WaitOptions, kill_process, waitpid},
    thread::set_thread_uid,
};

use super::{
    Running, ask, free_address,
    operation::{other_fsync, run},
    start, try_ask, wait,
};

/// Less than the time for which a member waits for a greeting.
const SHORT_WAIT: Duration = Duration::from_secs(2);

struct Member {
    http: SocketAddr,
    listen: SocketAddr,
    running: Running,
    _data: tempfile::TempDir,
}

impl Member {
    /// `others` continues the list of peers.
    fn start(others: &str, options: &[&str]) -> Self {
        let (http, listen, data) = (free_address(), free_address(), tempfile::tempdir().unwrap());
        let places = [
            format!("--peers=1={listen}{others}"),
            format!("--http={http}"),
            format!("--data={}", data.path().display()),
        ];
        let running =
            start(&[&["serve", "--id=1"], &places.each_ref().map(String::as_str)[..], options].concat());
        Self { http, listen, running, _data: data }
    }

    fn serving(options: &[&str]) -> Self {
        let member = Self::start("", options);
        wait("it serves", || {
            try_ask(member.http, "PUT", "/kv/x", "", b"mine").is_some_and(|put| put.0 == 204)
        });
        member
    }

    fn dump(&self) -> String {
        String::from_utf8(run(&["dump", &format!("http://{}", self.http)]).stdout).unwrap()
    }
}

const OTHER_USER: u32 = 54_321;

fn as_other_user<R: Send>(action: impl FnOnce() -> R + Send) -> R {
    as_user(OTHER_USER, action)
}

/// The sockets that `action` opens belong to this user.
fn as_user<R: Send>(user: u32, action: impl FnOnce() -> R + Send) -> R {
    let in_thread = || {
        set_thread_uid(Uid::from_raw(user)).expect("this test needs root");
        action()
    };
    thread::scope(|scope| scope.spawn(in_thread).join().unwrap())
}

/// Whether a member waits for a greeting on a new connection to its port for peers.
fn awaits_greeting(address: SocketAddr) -> bool {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(SHORT_WAIT)).unwrap();
    stream.read(&mut [0]).is_err()
}

/// Linux reports a closed socket as root's, regardless of its former owner.
#[test]
fn a_request_is_refused_if_its_client_is_gone_before_it_is_identified() {
    let members = [Member::serving(&[]), Member::serving(&["--allow-all-users"])];
    for member in &members {
        let process = Pid::from_child(&member.running.0);
        kill_process(process, Signal::STOP).unwrap();
        waitpid(Some(process), WaitOptions::UNTRACED).unwrap();
        let request = b"DELETE /kv/x HTTP/1.1\r\nhost: localhost\r\n\r\n";
        let sent = TcpStream::connect(member.http).and_then(|mut stream| stream.write_all(request));
        kill_process(process, Signal::CONT).unwrap();
        sent.unwrap();
    }
    let [private, open] = &members;
    wait("the open member deletes the key", || ask(open.http, "GET", "/kv/x", "", "").0 == 404);
    // This write takes as long as the deletion would.
    assert_eq!(ask(private.http, "PUT", "/kv/y", "", "").0, 204);
    assert_eq!(ask(private.http, "GET", "/kv/x", "", "").2, "mine");
}

#[test]
#[ignore = "needs root"]
fn another_user_is_refused_on_both_ports_unless_all_are_allowed() {
    let private = Member::serving(&[]);
    for (method, path) in [("GET", "/kv/x"), ("DELETE", "/kv/x"), ("GET", "/dump")] {
        let answer = as_other_user(|| ask(private.http, method, path, "", ""));
        assert_eq!(answer.0, 403);
        assert!(answer.2.contains("uid 54321") && answer.2.contains("--allow-all-users"), "{}", answer.2);
    }
    assert_eq!(ask(private.http, "GET", "/kv/x", "", "").2, "mine");
    assert!(awaits_greeting(private.listen));
    assert!(!as_other_user(|| awaits_greeting(private.listen)));

    let open = Member::serving(&["--allow-all-users"]);
    assert_eq!(as_other_user(|| ask(open.http, "GET", "/kv/x", "", "")).2, "mine");
    assert!(as_other_user(|| awaits_greeting(open.listen)));
}

#[test]
#[ignore = "needs root"]
fn another_user_who_listens_on_the_port_of_a_peer_is_sent_nothing() {
    let is_sent_something = |options: &[&str]| {
        let listener = as_other_user(|| TcpListener::bind("127.0.0.1:0").unwrap());
        let _member = Member::start(&format!(",2={}", listener.local_addr().unwrap()), options);
        let (mut stream, _) = as_other_user(|| listener.accept().unwrap());
        0 < stream.read(&mut [0]).unwrap()
    };
    assert!(!is_sent_something(&[]));
    assert!(is_sent_something(&["--allow-all-users"]));
}

#[test]
#[ignore = "needs root"]
fn a_member_of_an_ordinary_user_serves_that_user_and_root() {
    let (owner, root, stranger) = (OTHER_USER, 0, OTHER_USER + 1);
    let (http, listen, home) = (free_address(), free_address(), tempfile::tempdir().unwrap());
    chown(&home, Some(owner), None).expect("this test needs root");
    // The owner may have no access to the folder of the build.
    let program = home.path().join("wavetank-kv");
    let installed = Command::new("install").arg(env!("CARGO_BIN_EXE_wavetank-kv")).arg(&program).status();
    assert!(installed.unwrap().success());
    let mut member = Command::new(program);
    member.args([
        "serve",
        "--id=1",
        "--data=data",
        &format!("--peers=1={listen}"),
        &format!("--http={http}"),
    ]);
    let _running = Running(member.current_dir(&home).uid(owner).stderr(Stdio::null()).spawn().unwrap());
    wait("it serves its owner", || {
        as_user(owner, || try_ask(http, "PUT", "/kv/x", "", b"mine")).is_some_and(|put| put.0 == 204)
    });
    for (user, status) in [(owner, 200), (root, 200), (stranger, 403)] {
        assert_eq!(as_user(user, || ask(http, "GET", "/kv/x", "", "")).0, status, "uid {user}");
        assert_eq!(as_user(user, || awaits_greeting(listen)), user != stranger, "uid {user}");
    }
}

#[test]
#[ignore = "needs root"]
fn a_backup_is_not_replaced_with_the_dump_of_another_user() {
    let member = Member::serving(&[]);
    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup.jsonl");
    let dump = |from: SocketAddr, options: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_wavetank-kv"));
        command.args(["dump", &format!("http://{from}"), "--output"]).arg(&backup).args(options);
        command.output().unwrap()
    };
    assert!(dump(member.http, &[]).status.success());
    let mine = fs::read_to_string(&backup).unwrap();
    assert_eq!(ask(member.http, "PUT", "/kv/x", "", "theirs").0, 204);
    let theirs = member.dump();

    let dump_of_other_user = |options: &[&str]| {
        let listener = as_other_user(|| TcpListener::bind("127.0.0.1:0").unwrap());
        let answer = || {
            let (mut stream, _) = listener.accept().unwrap();
            assert!(0 < stream.read(&mut [0; 1024]).unwrap());
            write!(stream, "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{theirs}", theirs.len()).unwrap();
            // The connection stays open until the client has ended.
            _ = stream.read(&mut [0]);
        };
        thread::scope(|scope| {
            scope.spawn(|| as_other_user(answer));
            dump(listener.local_addr().unwrap(), options)
        })
    };
    let refused = dump_of_other_user(&[]);
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && said.contains("uid 54321"), "{said}");
    assert_eq!(fs::read_to_string(&backup).unwrap(), mine);
    let allowed = dump_of_other_user(&["--allow-all-users"]);
    assert!(allowed.status.success(), "{allowed:?}");
    assert_eq!(fs::read_to_string(&backup).unwrap(), theirs);
}

#[test]
#[ignore = "needs root"]
fn a_name_in_a_folder_that_cannot_be_read_is_synced_with_its_file_system() {
    let member = Member::serving(&[]);
    let home = tempfile::tempdir().unwrap();
    fs::write(home.path().join("backup"), member.dump()).unwrap();
    let library = other_fsync(home.path());
    // The other user may have no access to the folder of the build.
    let prepare = r#"install "$0" wavetank-kv && chmod -R a+rX . && mkdir -m 733 drop"#;
    let mut shell = Command::new("sh");
    shell.args(["-c", prepare, env!("CARGO_BIN_EXE_wavetank-kv")]).current_dir(&home);
    assert!(shell.status().unwrap().success());

    let mut restore = Command::new(home.path().join("wavetank-kv"));
    restore.args(["restore", "backup", "--id=1", "--peers=1=127.0.0.1:1", "--data=drop/data"]);
    restore.current_dir(&home).env("LD_PRELOAD", library).env("SHOWS_SYNCS", "1").uid(OTHER_USER);
    let ended = restore.output().expect("this test needs root");
    let syncs = String::from_utf8_lossy(&ended.stderr);
    assert!(ended.status.success(), "{syncs}");
    assert!(syncs.ends_with("rename to drop/data\nsync of the file system\n"), "{syncs}");
}
