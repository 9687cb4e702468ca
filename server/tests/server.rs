//! Tests the server as its users meet it: as a process, over HTTP, with friendly and with hostile
//! clients.

#[path = "server/readme.rs"]
mod readme;
#[path = "server/http.rs"]
mod http;
#[path = "server/operation.rs"]
mod operation;
#[path = "server/folders.rs"]
mod folders;
#[cfg(target_os = "linux")]
#[path = "server/users.rs"]
mod users;

use std::{
    fs,
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    path::Path,
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;

/// A process that is stopped when the test ends.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        // SIGTERM, as an operator would send it, lets the process stop its own children.
        let _gone = Command::new("kill").arg(self.0.id().to_string()).stderr(Stdio::null()).status();
        let _ended = self.0.wait();
    }
}

fn start(arguments: &[&str]) -> Running {
    start_in(Path::new("."), arguments)
}

fn start_in(folder: &Path, arguments: &[&str]) -> Running {
    let mut program = Command::new(env!("CARGO_BIN_EXE_wavetank-kv"));
    program
        .current_dir(folder)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    Running(program.spawn().expect("the server starts"))
}

/// An address with a free port, which no other caller gets for a minute: the system keeps the port
/// of a connection for those who name it, if the side that accepted the connection ends it.
fn free_address() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("there are ports");
    let address = listener.local_addr().expect("it has one");
    let _ends_later = TcpStream::connect(address).expect("it listens");
    drop(listener.accept().expect("it is connected"));
    address
}

/// An answer: its status, its headers and its body.
struct Answer(u16, String, String);

impl Answer {
    fn json(&self) -> Value {
        serde_json::from_str(&self.2).unwrap_or_else(|_| panic!("no JSON: {}", self.2))
    }
}

/// Sends a request on a new connection. `None` if there is no answer.
fn try_ask(address: SocketAddr, method: &str, path: &str, head: &str, body: &[u8]) -> Option<Answer> {
    let mut stream = TcpStream::connect(address).ok()?;
    stream.set_read_timeout(Some(Duration::from_secs(20))).ok()?;
    let length = body.len();
    let request = format!(
        "{method} {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-length: {length}\r\n{head}\r\n"
    );
    let _cut_short = stream.write_all(request.as_bytes()).and_then(|()| stream.write_all(body));
    let mut answer = Vec::new();
    let _reset = stream.read_to_end(&mut answer);
    let answer = String::from_utf8_lossy(&answer).into_owned();
    let (head, body) = answer.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    Some(Answer(status, head.to_owned(), body.to_owned()))
}

fn ask(address: SocketAddr, method: &str, path: &str, head: &str, body: &str) -> Answer {
    try_ask(address, method, path, head, body.as_bytes()).expect("it answers")
}

/// Waits until a condition holds.
fn wait(what: &str, mut holds: impl FnMut() -> bool) {
    let begin = Instant::now();
    while !holds() {
        assert!(begin.elapsed() < Duration::from_secs(60), "waited in vain until {what}");
        thread::sleep(Duration::from_millis(50));
    }
}

/// Which ports a local cluster uses. Each test gives another number. The system gives away the ports
/// above 32,767, so another test may have one of those.
fn ports_of_a_local_cluster(test: u16) -> u16 {
    test * 10_000 + (std::process::id() % 10_000) as u16
}

/// A cluster whose members run as an operator would start them.
struct Cluster {
    http: Vec<SocketAddr>,
    listen: Vec<SocketAddr>,
    peers: String,
    data: tempfile::TempDir,
    running: Vec<Running>,
}

impl Cluster {
    fn start(members: usize) -> Self {
        let [http, listen] = [(); 2].map(|()| (0..members).map(|_| free_address()).collect::<Vec<_>>());
        let peers = listen
            .iter()
            .zip(1..)
            .map(|(address, id)| format!("{id}={address}"))
            .collect::<Vec<_>>()
            .join(",");
        let data = tempfile::tempdir().expect("there is room");
        let mut cluster = Self { http, listen, peers, data, running: Vec::new() };
        for member in 0..members {
            cluster.start_member(member, "here");
        }
        cluster.serves();
        cluster
    }

    fn start_member(&mut self, member: usize, name: &str) {
        let folder = self.data.path().join(format!("n{member}"));
        let (id, listen, http) =
            ((member + 1).to_string(), self.listen[member].to_string(), self.http[member].to_string());
        let folder = folder.to_str().expect("it is text");
        let arguments = [
            "serve",
            "--cluster",
            name,
            "--id",
            &id,
            "--peers",
            &self.peers,
            "--listen",
            &listen,
            "--http",
            &http,
            "--data",
            folder,
        ];
        self.running.push(start(&arguments));
    }

    fn serves(&self) {
        for address in &self.http {
            wait("every member serves", || {
                try_ask(*address, "PUT", "/kv/there", "", b"yes").is_some_and(|answer| answer.0 == 204)
            });
        }
    }
}

#[test]
fn a_local_cluster_survives_crashes_of_its_leader() {
    let data = tempfile::tempdir().expect("there is room");
    let port = ports_of_a_local_cluster(2);
    let _cluster = start(&[
        "serve",
        "--local",
        "3",
        "--port",
        &port.to_string(),
        "--data",
        data.path().to_str().unwrap(),
    ]);
    let address = |member| SocketAddr::from(([127, 0, 0, 1], port + member));
    wait("it serves", || {
        try_ask(address(1), "PUT", "/kv/hello", "", b"world").is_some_and(|answer| answer.0 == 204)
    });
    // A killed leader may leave a request unanswered.
    let reads = |member| {
        wait("it reads", || {
            let read = try_ask(address(member), "GET", "/kv/hello", "", b"");
            read.is_some_and(|read| (read.0, read.2.as_str()) == (200, "world"))
        });
    };
    reads(2);
    for _ in 0..2 {
        let killed = ask(address(3), "POST", "/kill-leader", "", "");
        assert_eq!((killed.0, killed.json()["killed"].is_u64()), (200, true));
        (1..=3).for_each(reads);
    }
}

#[test]
fn keys_are_read_written_compared_listed_and_deleted_at_any_member() {
    let cluster = Cluster::start(3);
    let [a, b, c] = cluster.http[..] else { panic!("there are three") };
    assert_eq!(ask(a, "PUT", "/kv/x/y%20z", "", "é").0, 204);
    let read = ask(b, "GET", "/kv/x/y%20z", "", "");
    assert_eq!((read.0, read.2.as_str()), (200, "é"));
    let tag = read.1.lines().find_map(|line| line.strip_prefix("etag: ")).expect("it has a tag");
    let condition = format!("if-match: {tag}\r\n");
    assert_eq!(ask(c, "PUT", "/kv/x/y%20z", &condition, "2").0, 204);
    let changed = ask(a, "PUT", "/kv/x/y%20z", &condition, "3");
    assert_eq!(ask(a, "DELETE", "/kv/x/y%20z", &condition, "").0, 412);
    assert_eq!((changed.0, changed.json()["effect"].as_str()), (412, Some("none")));
    assert_eq!(ask(a, "PUT", "/kv/x/y%20z", "if-none-match: *\r\n", "4").0, 412);
    assert_eq!(ask(a, "PUT", "/kv/x/new", "if-none-match: *\r\n", "4").0, 204);
    let list = ask(b, "GET", "/kv?prefix=x/", "", "").json();
    assert_eq!(list["values"], serde_json::json!({ "x/new": "4", "x/y z": "2" }));

    // A client that has got no answer sends the same request to every member.
    for address in [a, b, c] {
        assert_eq!(
            ask(address, "PUT", "/kv/once", "idempotency-key: k1\r\nif-none-match: *\r\n", "1").0,
            204
        );
    }
    assert_eq!(ask(a, "PUT", "/kv/once", "idempotency-key: k1\r\n", "2").0, 422);
    // The first attempt changes the value, so the condition no longer holds for the others.
    let tag = ask(a, "GET", "/kv/once", "", "").1;
    let tag = tag.lines().find_map(|line| line.strip_prefix("etag: ")).expect("it has a tag");
    for address in [b, c] {
        let head = format!("idempotency-key: k2\r\nif-match: {tag}\r\n");
        assert_eq!(ask(address, "PUT", "/kv/once", &head, "2").0, 204);
    }

    assert_eq!(ask(c, "DELETE", "/kv/once", "", "").0, 204);
    let missing = ask(a, "GET", "/kv/once", "", "");
    assert_eq!((missing.0, missing.json()["error"].as_str()), (404, Some("no value for \"once\"")));
    wait("its own copy has it", || ask(b, "GET", "/kv/x/new?stale=true", "", "").2 == "4");
    assert!(ask(a, "GET", "/metrics", "", "").2.contains("\nwavetank_kv_requests_answered_total "));
}

#[test]
fn a_member_joins_and_goes_and_is_known_by_its_address() {
    let mut cluster = Cluster::start(3);
    cluster.http.push(free_address());
    cluster.listen.push(free_address());
    cluster.start_member(3, "here");
    let newcomer = cluster.http[3];
    let stale = "/kv/there?stale=true";
    wait("the others answer for it", || {
        try_ask(newcomer, "GET", "/kv/there", "", b"").is_some_and(|answer| answer.0 == 200)
    });
    assert_eq!(ask(newcomer, "GET", "/health", "", "").0, 503);
    for path in [stale, "/kv?stale=true"] {
        let answer = ask(newcomer, "GET", path, "", "");
        assert!(answer.0 == 503 && answer.2.contains("has no data yet"), "{path}: {}", answer.2);
    }
    let body = format!("{{\"id\": 4, \"address\": \"{}\"}}", cluster.listen[3]);
    let joined = ask(cluster.http[0], "POST", "/members", "", &body);
    assert_eq!((joined.0, joined.json()["members"].as_array().map(Vec::len)), (200, Some(4)), "{}", joined.2);
    cluster.serves();
    assert_eq!(ask(cluster.http[3], "GET", "/kv/there", "", "").2, "yes");
    wait("it is healthy", || ask(newcomer, "GET", "/health", "", "").0 == 200);
    wait("its own copy has the key", || ask(newcomer, "GET", stale, "", "").2 == "yes");
    let left = ask(cluster.http[1], "DELETE", "/members/4", "", "");
    assert_eq!((left.0, left.json()["members"].as_array().map(Vec::len)), (200, Some(3)), "{}", left.2);
}

#[test]
fn a_leader_that_is_stopped_hands_over_and_answers_first() {
    let mut cluster = Cluster::start(3);
    let leader = ask(cluster.http[0], "GET", "/status", "", "").json()["leader"]
        .as_u64()
        .expect("there is a leader") as usize;
    let other = cluster.http[leader % 3];
    let term = |address| ask(address, "GET", "/status", "", "").json()["term"].as_u64();
    let before = term(other);
    drop(cluster.running.remove(leader - 1));
    let begin = Instant::now();
    assert_eq!(ask(other, "PUT", "/kv/after", "", "1").0, 204);
    assert!(begin.elapsed() < Duration::from_secs(5), "it took {:?}", begin.elapsed());
    assert!(before < term(other));
}

#[test]
fn hostile_clients_get_errors_and_others_are_served() {
    let mut cluster = Cluster::start(1);
    let address = cluster.http[0];
    let says = |answer: &Answer, status: u16, error: &str| {
        let json = answer.json();
        assert_eq!((answer.0, json["effect"].as_str()), (status, Some("none")), "{}", answer.2);
        assert!(json["error"].as_str().is_some_and(|text| text.contains(error)), "{}", answer.2);
        assert!(json["next"].is_string());
    };
    says(&try_ask(address, "PUT", "/kv/x", "", b"\xff\xfe").unwrap(), 400, "the value is not valid UTF-8");
    says(&try_ask(address, "PUT", "/kv/x", "", &vec![b'a'; 2 << 20]).unwrap(), 413, "too long");
    says(&ask(address, "GET", "/kv/%ff", "", ""), 400, "UTF-8");
    says(&ask(address, "GET", "/kv/x?stael=true", "", ""), 400, "stael");
    says(&ask(address, "POST", "/members", "", "{\"id\": 0}"), 400, "id");
    says(&ask(address, "POST", "/kill-leader", "", ""), 403, "does not allow killing");
    says(&ask(address, "GET", "/", "", ""), 404, "no such endpoint");
    says(&ask(address, "POST", "/kv/x", "", ""), 405, "this method is not supported");
    // The server does not read a head of ten megabytes to its end.
    let long = format!("x: {}\r\n", "a".repeat(10 << 20));
    if let Some(answer) = try_ask(address, "GET", "/kv/x", &long, b"") {
        assert_eq!(answer.0, 431);
    }
    // A thousand clients send a single letter now and then.
    let slow = (0..1_000).filter_map(|_| TcpStream::connect(address).ok()).collect::<Vec<_>>();
    for letter in ["G", "E", "T"] {
        for mut stream in &slow {
            let _hung_up = stream.write_all(letter.as_bytes());
        }
        assert_eq!(ask(address, "PUT", "/kv/x", "", "served").0, 204);
        thread::sleep(Duration::from_millis(300));
    }
    // Garbage on the port for other members, and a member of another cluster.
    for _ in 0..100 {
        let mut stream = TcpStream::connect(cluster.listen[0]).expect("the member listens");
        let _hung_up = stream.write_all(&[0xa5; 4096]);
    }
    cluster.http.push(free_address());
    cluster.listen.push(free_address());
    cluster.start_member(1, "elsewhere");
    thread::sleep(Duration::from_millis(500));
    assert_eq!(ask(address, "GET", "/kv/x", "", "").2, "served");
}

#[test]
fn bad_arguments_are_refused_before_anything_starts() {
    let refuses = |arguments: &[&str], says: &str| {
        let output = Command::new(env!("CARGO_BIN_EXE_wavetank-kv")).args(arguments).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(!output.status.success() && error.contains(says), "{error}");
    };
    let data = tempfile::tempdir().unwrap();
    let folder = data.path().to_str().unwrap();
    let member = ["serve", "--id", "1", "--data", folder, "--http", "127.0.0.1:0"];
    refuses(&["serve", "--id", "1"], "--peers");
    refuses(&[&member[..], &["--peers", "1"]].concat(), "ID=HOST:PORT");
    refuses(&[&member[..], &["--peers", "1=0.0.0.0:1"]].concat(), "--tls-authority");
    refuses(&[&member[..], &["--peers", "2=127.0.0.1:1"]].concat(), "--listen");
    let cluster = Cluster::start(1);
    let taken = cluster.data.path().join("n0");
    let taken = Path::to_str(&taken).unwrap();
    refuses(
        &["serve", "--id", "1", "--data", taken, "--http", "127.0.0.1:0", "--peers", "1=127.0.0.1:0"],
        "another process",
    );
}

/// The servers of a test that is killed do not stay behind.
#[test]
fn members_end_when_their_test_is_killed() {
    let data = tempfile::tempdir().unwrap();
    let folder = data.path().to_str().unwrap();
    let members = || {
        let processes = fs::read_dir("/proc").unwrap().flatten();
        let commands =
            processes.filter_map(|process| fs::read_to_string(process.path().join("cmdline")).ok());
        commands.filter(|command| command.contains(&format!("--data\0{folder}"))).count()
    };
    let mut torture = Command::new(env!("CARGO_BIN_EXE_wavetank-kv"));
    torture.args(["torture", "--output", folder]).stdout(Stdio::null());
    let mut torture = torture.spawn().unwrap();
    wait("there are members", || 0 < members());
    torture.kill().unwrap();
    torture.wait().unwrap();
    wait("there are none", || members() == 0);
}

/// The server passes `torture`, and fails it when it does not sync.
#[test]
#[ignore = "needs FUSE"]
fn torture_passes_and_notices_what_is_not_synced() {
    let data = tempfile::tempdir().unwrap();
    let torture = |until: &str, variables: &[(&str, &Path)]| {
        let output = Command::new(env!("CARGO_BIN_EXE_wavetank-kv"))
            .args(["torture", "--until", until, "--output"])
            .arg(data.path())
            .envs(variables.iter().copied())
            .output()
            .unwrap();
        (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let (passed, text) = torture("1s", &[]);
    assert!(passed, "{text}");
    if cfg!(feature = "mistakes") {
        let library = operation::other_fsync(data.path());
        let variables = [("LD_PRELOAD", &*library), ("WITHOUT_SYNCS", Path::new("1"))];
        let (passed, text) = torture("120s", &variables);
        assert!(!passed && text.contains("VIOLATION"), "{text}");
    }
}
