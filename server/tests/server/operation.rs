//! Tests what operators do: restore backups, add members and limit the number of open files.

use std::{
    fs::{self, File, Permissions},
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    thread,
};

use super::{Cluster, Running, ask, free_address, ports_of_a_local_cluster, start, try_ask, wait};

pub(super) fn run(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_wavetank-kv")).args(arguments).stdin(Stdio::null()).output().unwrap()
}

#[test]
fn a_backup_founds_a_new_cluster() {
    let mut cluster = Cluster::start(1);
    let address = cluster.http[0];
    for number in 0..50 {
        let value = format!("\"{number}\"\n").repeat(1_000);
        assert_eq!(ask(address, "PUT", &format!("/kv/k%0A{number}"), "", &value).0, 204);
    }
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let (live, stopped) = (path("live.jsonl"), path("stopped.jsonl"));
    assert!(run(&["dump", &format!("http://{address}"), "--output", &live]).status.success());
    let data = cluster.data.path().join("n0").to_str().unwrap().to_owned();
    let used = run(&["dump", &data]);
    assert!(String::from_utf8_lossy(&used.stderr).contains("the folder is in use: stop the member"));
    drop(cluster.running.pop());
    assert!(run(&["dump", &data, "-o", &stopped]).status.success());
    let dump = fs::read_to_string(&live).unwrap();
    assert_eq!(dump.lines().next(), Some("{\"wavetank_kv_dump\":1,\"keys\":51}"));
    assert!(dump == fs::read_to_string(&stopped).unwrap());

    // A dump that fails changes no file, and leaves none behind.
    let files = || fs::read_dir(folder.path()).unwrap().count();
    let before = files();
    assert!(!run(&["dump", &path("nowhere"), "-o", &live]).status.success());
    assert!(files() == before && dump == fs::read_to_string(&live).unwrap());
    fs::write(path("notes"), "mine").unwrap();
    assert!(!run(&["dump", &data, "-o", &path("notes")]).status.success());
    assert_eq!(fs::read_to_string(path("notes")).unwrap(), "mine");
    assert!(run(&["dump", &data, "-o", &stopped]).status.success(), "an earlier dump is replaced");
    let into_itself = run(&["dump", &data, "-o", &format!("{data}/lock")]);
    assert!(String::from_utf8_lossy(&into_itself.stderr).contains("inside a member's data folder"));

    // An incomplete dump creates no folder.
    let restore = |dump: &str, id: &str, peers: &str| {
        run(&["restore", dump, "--id", id, "--peers", peers, "--data", &path(id)])
    };
    let lines = dump.lines().collect::<Vec<_>>();
    for (damaged, says) in [
        (lines[..30].join("\n"), "the dump is truncated"),
        (lines[1..].join("\n"), ":1: not a wavetank-kv dump"),
        (dump.replacen("\\\"7", "\\\"8", 1), ":53: the dump is damaged"),
        (
            dump.replacen("{\"key\"", "{\"kay\"", 2).replacen("{\"kay\"", "{\"key\"", 1),
            ":3: this line is damaged",
        ),
    ] {
        fs::write(path("damaged"), damaged).unwrap();
        let refused = restore(&path("damaged"), "1", "1=127.0.0.1:1");
        let error = String::from_utf8_lossy(&refused.stderr).into_owned();
        assert!(!refused.status.success() && error.contains(says), "{error}");
        assert!(!Path::new(&path("1")).exists());
    }

    let [listen, http] = [(); 2].map(|()| [free_address(), free_address()]);
    let peers = format!("1={},2={}", listen[0], listen[1]);
    for id in ["1", "2"] {
        let restored = restore(&live, id, &peers);
        assert!(restored.status.success(), "{}", String::from_utf8_lossy(&restored.stderr));
        assert!(!restore(&live, id, &peers).status.success(), "the folder is in use");
    }
    let member = |id: usize, data: &str| {
        let (number, http) = (id.to_string(), http[id - 1].to_string());
        let arguments = ["serve", "--id", &number, "--peers", &peers, "--http", &http, "--data", data];
        arguments.map(str::to_owned)
    };
    let _members = [1, 2].map(|id| start(&member(id, &path(&id.to_string())).each_ref().map(String::as_str)));
    for address in http {
        wait("it serves", || {
            try_ask(address, "GET", "/health", "", b"").is_some_and(|answer| answer.0 == 200)
        });
        assert_eq!(ask(address, "GET", "/kv/k%0A7", "", "").2, "\"7\"\n".repeat(1_000));
    }
    assert_eq!(ask(http[0], "PUT", "/kv/new", "", "1").0, 204);
    assert_eq!(ask(http[1], "GET", "/kv/new", "", "").2, "1");
}

#[test]
fn a_new_member_must_be_reachable_at_its_address() {
    let cluster = Cluster::start(1);
    let add = |address: &str| {
        let body = format!("{{\"id\": 2, \"address\": {address:?}}}");
        let answer = ask(cluster.http[0], "POST", "/members", "", &body);
        let error = answer.json();
        assert_eq!(error["effect"], "none", "{}", answer.2);
        (answer.0, error["error"].as_str().unwrap_or_default().to_owned())
    };
    for wrong in
        ["", "127.0.0.1", "127.0.0.1:", "127.0.0.1:0", ":7200", "127.0.0.1:65536", "http://127.0.0.1:7200/"]
    {
        assert_eq!(add(wrong).0, 400, "{wrong}");
    }
    let own = cluster.listen[0].to_string();
    assert_eq!(add(&own), (400, format!("n1 already uses the address {own}")));
    let unused = free_address().to_string();
    assert_eq!(add(&unused), (503, format!("no server is listening on {unused}")));
    assert_eq!(ask(cluster.http[0], "PUT", "/kv/x", "", "1").0, 204);
    let members = ask(cluster.http[0], "GET", "/status", "", "").json()["members"].as_array().map(Vec::len);
    assert_eq!(members, Some(1));
}

/// Clients take all the open files that they can get. The log still has to create new files when it
/// grows so long that it is compacted.
#[test]
fn clients_cannot_use_up_the_file_descriptors_of_the_log() {
    let [listen, http] = [free_address(), free_address()];
    let data = tempfile::tempdir().unwrap();
    let folder = data.path().display();
    let line =
        format!("ulimit -n 100 && exec \"$0\" serve --id 1 --peers 1={listen} --http {http} --data {folder}");
    let mut shell = Command::new("sh");
    shell.args(["-c", &line, env!("CARGO_BIN_EXE_wavetank-kv")]).stderr(Stdio::null());
    let _member = Running(shell.spawn().unwrap());
    wait("it serves", || try_ask(http, "PUT", "/kv/long", "", b"1").is_some_and(|answer| answer.0 == 204));
    let mut writer = TcpStream::connect(http).unwrap();
    // These connections stay open, and are idle once they have their answers.
    let other = |_| {
        let mut client = TcpStream::connect(http).unwrap();
        client.write_all(b"GET /status HTTP/1.1\r\nhost: localhost\r\n\r\n").unwrap();
        client
    };
    let others = (0..100).map(other).collect::<Vec<_>>();
    let (value, mut answer) = ("v".repeat(1 << 20), Vec::new());
    let request =
        format!("PUT /kv/long HTTP/1.1\r\nhost: localhost\r\ncontent-length: {}\r\n\r\n{value}", value.len());
    for _ in 0..70 {
        writer.write_all(request.as_bytes()).unwrap();
        answer.clear();
        while !answer.ends_with(b"\r\n\r\n") {
            let mut piece = [0; 1 << 10];
            let length = writer.read(&mut piece).unwrap();
            assert_ne!(length, 0, "it hangs up");
            answer.extend(&piece[..length]);
        }
        assert!(answer.starts_with(b"HTTP/1.1 204"), "{}", String::from_utf8_lossy(&answer));
    }
    wait("there is a snapshot", || {
        let files = fs::read_dir(data.path()).expect("it has a folder").flatten();
        files.into_iter().any(|file| file.file_name().to_string_lossy().starts_with("snapshot"))
    });
    drop(others);
    assert_eq!(ask(http, "GET", "/kv/long", "", "").2, value);
}

/// A library that replaces `fsync` in programs that load it first.
pub(super) fn other_fsync(folder: &Path) -> PathBuf {
    let library = folder.join("hanging_disk.so");
    let mut gcc = Command::new("gcc");
    gcc.args(["-shared", "-fPIC", "-o"]).arg(&library);
    let compiled = gcc.arg("tests/server/hanging_disk.c").status().expect("this test needs gcc");
    assert!(compiled.success());
    library
}

#[cfg(target_os = "linux")]
#[test]
fn a_dump_and_a_restored_folder_are_durable_when_the_command_ends() {
    let cluster = Cluster::start(1);
    let url = format!("http://{}", cluster.http[0]);
    let folder = cluster.data.path().canonicalize().unwrap();
    let library = other_fsync(&folder);
    let syncs = |arguments: &[&str], output: Stdio| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_wavetank-kv"));
        command.env("LD_PRELOAD", &library).env("SHOWS_SYNCS", "1").current_dir(&folder);
        let ended = command.args(arguments).stdout(output).output().unwrap();
        assert!(ended.status.success(), "{ended:?}");
        String::from_utf8(ended.stderr).unwrap().replace(folder.to_str().unwrap(), "HERE")
    };
    let dumped = syncs(&["dump", &url, "--output=backup"], Stdio::null());
    assert!(dumped.starts_with("sync HERE/unfinished-dump-"), "{dumped}");
    assert!(dumped.ends_with("rename to backup\nsync HERE\n"), "{dumped}");

    let restore = ["restore", "backup", "--id=1", "--peers=1=127.0.0.1:1", "--data=new/member"];
    let restored = syncs(&restore, Stdio::null());
    assert!(restored.starts_with("sync HERE\n"), "the folder `new` is not durable: {restored}");
    assert!(restored.ends_with("rename to new/member\nsync HERE/new\n"), "{restored}");

    let redirected = File::create(folder.join("redirected")).unwrap();
    assert_eq!(syncs(&["dump", &url], redirected.into()), "sync HERE/redirected\nsync HERE\n");
}

/// The others serve all clients, and the member says what is wrong with it.
#[cfg(target_os = "linux")]
#[test]
fn a_leader_whose_disk_hangs_hands_over_and_says_so() {
    let data = tempfile::tempdir().unwrap();
    let library = other_fsync(data.path());
    let port = ports_of_a_local_cluster(1);
    let mut local = Command::new(env!("CARGO_BIN_EXE_wavetank-kv"));
    local.env("LD_PRELOAD", library).args(["serve", "--local", "3", "--port", &port.to_string(), "--data"]);
    let _cluster =
        Running(local.arg(data.path()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    let address = |member: u64| SocketAddr::from(([127, 0, 0, 1], port + member as u16));
    let writes = |member, value: &[u8]| {
        wait("it writes", || {
            try_ask(address(member), "PUT", "/kv/x", "", value).is_some_and(|answer| answer.0 == 204)
        });
    };
    (1..=3).for_each(|member| writes(member, b"1"));
    let leader = || ask(address(1), "GET", "/status", "", "").json()["leader"].as_u64();
    let sick = leader().expect("a cluster that serves has a leader");
    // A new member still records its cluster, and which formats are in its log.
    let read = |name: &str| fs::read_to_string(data.path().join(format!("n{sick}/{name}"))).unwrap();
    wait("it has recorded both", || {
        read("identity").contains(r#""has_log": true"#) && read("boots").contains("format 2")
    });
    fs::write(data.path().join(format!("n{sick}.hangs")), "").unwrap();
    (1..=3).filter(|member| *member != sick).for_each(|member| writes(member, b"2"));
    assert!(leader().is_some_and(|leader| leader != sick));
    wait("it says why it is not healthy", || {
        let health = ask(address(sick), "GET", "/health", "", "");
        health.0 == 503 && health.2.contains("this member's disk has not responded for")
    });
    fs::remove_file(data.path().join(format!("n{sick}.hangs"))).unwrap();
    wait("it has recovered", || ask(address(sick), "GET", "/health", "", "").0 == 200);
}

fn is_private(path: &Path) -> bool {
    fs::metadata(path).unwrap().permissions().mode().trailing_zeros() >= 6
}

fn share(path: &Path) {
    fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
}

#[test]
fn only_the_owner_can_read_data_and_dumps() {
    let mut cluster = Cluster::start(1);
    let data = cluster.data.path().join("n0");
    let files = |folder: &Path| fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
    let is_all_private = |folder: &Path| is_private(folder) && files(folder).all(|file| is_private(&file));
    drop(cluster.running.pop());
    assert!(is_all_private(&data));

    // An operator has copied the folder.
    let restart_shared = |cluster: &mut Cluster| {
        files(&data).chain([data.clone()]).for_each(|path| share(&path));
        cluster.start_member(0, "here");
        cluster.serves();
        drop(cluster.running.pop());
    };
    restart_shared(&mut cluster);
    assert!(is_all_private(&data));
    let notes = data.join("log.txt");
    fs::write(&notes, "for everyone").unwrap();
    restart_shared(&mut cluster);
    assert!(!is_private(&data) && files(&data).all(|file| is_private(&file) != (file == notes)));

    let [replaced, redirected, restored] = ["a", "b", "c"].map(|name| cluster.data.path().join(name));
    let program = || Command::new(env!("CARGO_BIN_EXE_wavetank-kv"));
    for file in [&replaced, &redirected] {
        let output = File::create(file).unwrap();
        share(file);
        let mut dump = program();
        dump.args(["dump", "--uncommitted", "include"]).arg(&data);
        if *file == replaced {
            dump.arg("--output").arg(file)
        } else {
            dump.stdout(output)
        };
        assert!(dump.output().unwrap().status.success() && is_private(file), "{}", file.display());
    }
    let mut restore = program();
    restore
        .args(["restore", "--id", "1", "--peers", "1=127.0.0.1:1", "--data"])
        .args([&restored, &redirected]);
    assert!(restore.output().unwrap().status.success() && is_all_private(&restored));
}

#[test]
fn the_operator_decides_about_uncommitted_entries_in_a_folder() {
    let mut cluster = Cluster::start(2);
    let leader =
        ask(cluster.http[0], "GET", "/status", "", "").json()["leader"].as_u64().unwrap() as usize - 1;
    let mut follower = cluster.running.remove(1 - leader);
    follower.0.kill().unwrap();
    follower.0.wait().unwrap();
    assert_eq!(ask(cluster.http[leader], "PUT", "/kv/unacknowledged", "", "1").0, 503);
    drop(cluster.running.pop());

    let data = cluster.data.path().join(format!("n{leader}"));
    let dump = |options: &[&str]| {
        let output = run(&[&["dump", data.to_str().unwrap()], options].concat());
        let [dump, notes] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        (output.status.code(), dump, notes)
    };
    let (code, nothing, error) = dump(&[]);
    assert_eq!((code, &*nothing), (Some(1), ""));
    let count = error.split_once("depends on ").and_then(|(_, rest)| rest.split(' ').next()?.parse().ok());
    assert!(count.is_some_and(|count: u64| 0 < count) && error.contains("--uncommitted"), "{error}");
    for (choice, has_write, note) in [("include", true, "includes"), ("exclude", false, "leaves out")] {
        let (code, dump, notes) = dump(&["--uncommitted", choice]);
        assert_eq!((code, dump.contains("unacknowledged")), (Some(0), has_write), "{notes}");
        assert!(dump.contains("there") && notes.contains(note), "{notes}");
    }
}

const EMPTY_DUMP: &str =
    "{\"wavetank_kv_dump\":1,\"keys\":0}\n{\"checksum\":\"00000000000000000000000000000000\"}\n";

/// The URL of a program that answers one request with this body.
fn answering(body: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        assert_ne!(stream.read(&mut [0; 1 << 10]).unwrap(), 0);
        write!(stream, "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
        // A closed connection has no user whom the client could check.
        _ = stream.read(&mut [0]);
    });
    url
}

#[test]
fn an_answer_that_is_no_complete_dump_replaces_no_backup() {
    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup");
    let dump = |body: &str| run(&["dump", &answering(body.to_owned()), "-o", backup.to_str().unwrap()]);
    assert!(dump(EMPTY_DUMP).status.success());
    let long_page = "<p>Welcome</p>\n".repeat(100_000);
    for body in ["", &long_page, EMPTY_DUMP.lines().next().unwrap()] {
        for ended in [dump(body), run(&["dump", &answering(body.to_owned())])] {
            let error = String::from_utf8_lossy(&ended.stderr);
            assert!(
                ended.status.code() == Some(1) && error.contains("did not send a complete dump"),
                "{error}"
            );
        }
        assert_eq!(fs::read_to_string(&backup).unwrap(), EMPTY_DUMP);
    }
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs user and mount namespaces"]
fn with_namespaces_a_mount_point_is_refused_before_any_work() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("file"), EMPTY_DUMP).unwrap();
    fs::create_dir(folder.path().join("folder")).unwrap();
    let error_of = |arguments: &str| {
        let script = format!(r#"mount --bind file file && mount --bind folder folder && "$0" {arguments}"#);
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount", "sh", "-c", &script, env!("CARGO_BIN_EXE_wavetank-kv")]);
        String::from_utf8(command.current_dir(&folder).output().unwrap().stderr).unwrap()
    };
    // The sources are missing, so any work would end with another error.
    let error = error_of("dump missing --output=file");
    assert!(error.contains("mount its folder instead"), "{error}");
    let error = error_of("restore missing --id=1 --peers=1=127.0.0.1:1 --data=folder");
    assert!(error.contains("--data folder/data"), "{error}");
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs user and mount namespaces"]
fn with_namespaces_a_member_that_looks_like_every_unmapped_user_does_not_start() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new("timeout");
    command.args(["20", "unshare", "--user", env!("CARGO_BIN_EXE_wavetank-kv"), "serve", "--id=1"]);
    command.args(["--peers=1=127.0.0.1:0", "--http=127.0.0.1:0", "--data"]).arg(folder.path());
    let ended = command.output().unwrap();
    let error = String::from_utf8_lossy(&ended.stderr);
    assert!(ended.status.code() == Some(1) && error.contains("every unmapped user"), "{error}");
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs the address ::1"]
fn with_ipv6_no_other_program_gets_the_requests_for_localhost() {
    let cluster = Cluster::start(1);
    let data = tempfile::tempdir().unwrap();
    let folder = data.path().to_str().unwrap();
    let base = ports_of_a_local_cluster(1) - 5_000;
    let _local = start(&["serve", "--local=1", &format!("--port={base}"), "--data", folder]);
    let local = SocketAddr::from(([127, 0, 0, 1], base + 1));
    wait("it serves", || {
        try_ask(local, "PUT", "/kv/there", "", b"yes").is_some_and(|answer| answer.0 == 204)
    });
    for port in [cluster.http[0].port(), local.port()] {
        assert!(TcpListener::bind(("::1", port)).is_err());
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--noproxy", "*", "--resolve", &format!("localhost:{port}:[::1],127.0.0.1")]);
        assert_eq!(curl.arg(format!("localhost:{port}/kv/there")).output().unwrap().stdout, b"yes");
    }

    let http = free_address();
    let _earlier = TcpListener::bind(("::1", http.port())).unwrap();
    let places = [format!("--http={http}"), format!("--data={folder}/refused")];
    let refused = run(&["serve", "--id=1", "--peers=1=127.0.0.1:0", &places[0], &places[1]]);
    assert!(String::from_utf8_lossy(&refused.stderr).contains("would get the requests for localhost"));

    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let twin = format!("--http=[::1]:{}", taken.local_addr().unwrap().port());
    let refused = run(&["serve", "--id=1", "--peers=1=127.0.0.1:0", &twin, &places[1]]);
    assert!(String::from_utf8_lossy(&refused.stderr).contains("would get the requests for localhost"));
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs the address ::1"]
fn with_ipv6_the_owner_is_recognized_at_both_ends() {
    for (listen, dial) in [("::1", "::1"), ("127.0.0.1", "::ffff:127.0.0.1")] {
        let listener = TcpListener::bind((listen, 0)).unwrap();
        let client = TcpStream::connect((dial, listener.local_addr().unwrap().port())).unwrap();
        let (server, _) = listener.accept().unwrap();
        for end in [&client, &server] {
            wavetank_driver::Users::Owner.admit(end).expect(dial);
        }
    }
}
