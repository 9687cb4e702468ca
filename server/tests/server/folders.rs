//! Tests mistakes that operators make with data folders and `--peers`. No acknowledged write may be
//! lost, and a member that cannot continue says what to do.

use std::{
    fs::{self, File},
    io::Read as _,
    net::{SocketAddr, TcpListener},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::Arc,
    thread,
    time::Duration,
};

use wavetank_driver::{Network, Users};
use wavetank_process::raft_core::NodeId;

use super::{Answer, Running, ask, free_address, try_ask, wait};

/// The id, the addresses and the data folder of a member.
struct Place {
    id: u64,
    http: SocketAddr,
    listen: SocketAddr,
    folder: PathBuf,
}

/// The value of `--peers` that names these members.
fn peers(places: &[&Place]) -> String {
    places.iter().map(|place| format!("{}={}", place.id, place.listen)).collect::<Vec<_>>().join(",")
}

impl Place {
    fn new(data: &Path, id: u64) -> Self {
        let folder = data.join(format!("n{id}-{}", free_address().port()));
        Self { id, http: free_address(), listen: free_address(), folder }
    }

    /// Starts the member, with its log beside its folder.
    fn start(&self, peers: &str) -> Running {
        let log = File::create(self.folder.with_extension("log")).unwrap();
        let mut program = Command::new(env!("CARGO_BIN_EXE_wavetank-kv"));
        program.args(["serve", "--id", &self.id.to_string(), "--peers", peers]);
        program.args(["--listen", &self.listen.to_string(), "--http", &self.http.to_string(), "--data"]);
        program.arg(&self.folder).stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        Running(program.spawn().expect("the server starts"))
    }

    /// Waits until a started member ends by itself. Returns its output.
    fn refuses(&self, mut started: Running) -> String {
        wait("it refuses to go on", || started.0.try_wait().is_ok_and(|ended| ended.is_some()));
        assert!(!started.0.wait().unwrap().success());
        let mut said = String::new();
        File::open(self.folder.with_extension("log")).unwrap().read_to_string(&mut said).unwrap();
        said
    }

    fn put(&self, key: &str, value: &str) {
        let answers = || try_ask(self.http, "PUT", &format!("/kv/{key}"), "", value.as_bytes());
        wait("it writes", || answers().is_some_and(|answer| answer.0 == 204));
    }

    fn get(&self, key: &str) -> String {
        let mut answer = None;
        wait("it answers", || {
            answer = try_ask(self.http, "GET", &format!("/kv/{key}"), "", b"");
            answer.is_some()
        });
        let Answer(status, _, value) = answer.unwrap();
        if status == 200 { value } else { format!("{status}") }
    }

    /// The id of the leader.
    fn leader(&self) -> usize {
        let mut leader = None;
        wait("there is a leader", || {
            leader = ask(self.http, "GET", "/status", "", "").json()["leader"].as_u64();
            leader.is_some()
        });
        leader.unwrap() as usize
    }

    fn add(&self, other: &Self) {
        let body = format!("{{\"id\": {}, \"address\": \"{}\"}}", other.id, other.listen);
        let adds = || ask(self.http, "POST", "/members", "", &body).0 == 200;
        wait("it adds a member", adds);
    }

    fn remove(&self, id: u64) {
        let removes = || ask(self.http, "DELETE", &format!("/members/{id}"), "", "").0 == 200;
        wait("it removes a member", removes);
    }
}

impl Drop for Place {
    /// A failed test shows what its members said.
    fn drop(&mut self) {
        if thread::panicking() {
            let said = fs::read_to_string(self.folder.with_extension("log")).unwrap_or_default();
            println!("member {} at {} and {}: {said}", self.id, self.http, self.listen);
        }
    }
}

fn kill(mut member: Running) {
    member.0.kill().unwrap();
    member.0.wait().unwrap();
}

/// Copies a folder. A running member may replace a file meanwhile, so this begins again then.
fn copy(from: &Path, to: &Path) {
    wait("the folder is copied", || {
        let _none = fs::remove_dir_all(to);
        fs::create_dir_all(to).unwrap();
        let mut files = fs::read_dir(from).unwrap().map(Result::unwrap);
        files.all(|file| fs::copy(file.path(), to.join(file.file_name())).is_ok())
    });
}

/// Starts three members, and writes one key at each of them.
fn three(data: &Path, value: &str) -> ([Place; 3], String, Vec<Option<Running>>) {
    let places = [1, 2, 3].map(|id| Place::new(data, id));
    let peers = peers(&places.each_ref());
    let running = places.iter().map(|place| Some(place.start(&peers))).collect();
    places.iter().for_each(|place| place.put("first", value));
    (places, peers, running)
}

#[test]
fn an_empty_folder_under_a_known_id_is_refused() {
    let data = tempfile::tempdir().unwrap();
    let (places, all, mut running) = three(data.path(), "1");
    let leader = places[0].leader() - 1;
    let [lost, other] = [&places[leader], &places[(leader + 1) % 3]];
    kill(running[leader].take().unwrap());
    for peers in [all.clone(), peers(&[lost])] {
        fs::remove_dir_all(&lost.folder).unwrap();
        let said = lost.refuses(lost.start(&peers));
        assert!(said.contains(&format!("send DELETE /members/{}", lost.id)), "{said}");
    }
    other.put("second", "2");

    // The id of a removed member is not new either. An id that was never used is.
    other.remove(lost.id);
    fs::remove_dir_all(&lost.folder).unwrap();
    let said = lost.refuses(lost.start(&all));
    assert!(said.contains("a new id and an empty folder"), "{said}");
    let new = Place::new(data.path(), 4);
    let _new = new.start(&all);
    other.add(&new);
    new.put("third", "3");
    assert_eq!(["first", "second", "third"].map(|key| new.get(key)), ["1", "2", "3"]);
}

#[test]
fn a_cluster_of_one_keeps_its_keys_when_peers_names_three() {
    let data = tempfile::tempdir().unwrap();
    let places = [1, 2, 3].map(|id| Place::new(data.path(), id));
    let first = places[0].start(&peers(&[&places[0]]));
    places[0].put("a", "1");
    drop(first);
    let peers = peers(&places.each_ref());
    let _running = [1, 2, 0].map(|place| places[place].start(&peers));
    wait("it serves", || {
        try_ask(places[0].http, "GET", "/kv/a", "", b"").is_some_and(|answer| answer.2 == "1")
    });
    // The others belong to the cluster of the first, and wait until they are added.
    for other in &places[1..] {
        assert_eq!(other.get("a"), "1");
        places[0].add(other);
    }
    places[2].put("b", "2");
    assert_eq!(places[1].get("b"), "2");
}

#[test]
fn the_folder_of_another_cluster_is_refused() {
    let data = tempfile::tempdir().unwrap();
    let (ours, peers, mut running) = three(data.path(), "ours");
    let (theirs, _, others) = three(data.path(), "theirs");
    drop(others);
    let follower = ours[0].leader() % 3;
    drop(running[follower].take());
    copy(&theirs[follower].folder, &ours[follower].folder);
    let said = ours[follower].refuses(ours[follower].start(&peers));
    assert!(said.contains("another cluster") && said.contains("--peers"), "{said}");
    assert_eq!(ours[(follower + 1) % 3].get("first"), "ours");
}

#[test]
fn members_are_found_at_new_addresses_after_all_founders_have_gone() {
    let data = tempfile::tempdir().unwrap();
    let (founders, first_peers, mut running) = three(data.path(), "1");
    let mut places = founders.into_iter().collect::<Vec<_>>();
    for id in 4..=6 {
        let new = Place::new(data.path(), id);
        running.push(Some(new.start(&first_peers)));
        places.last().unwrap().add(&new);
        new.put("last", &id.to_string());
        new.remove(id - 3);
        drop(running.remove(0));
        places.remove(0);
        places.push(new);
    }
    running.clear();
    for place in &mut places {
        (place.http, place.listen) = (free_address(), free_address());
    }
    // `--peers` names the new addresses.
    let peers = peers(&places.iter().collect::<Vec<_>>());
    let _running = places.iter().map(|place| place.start(&peers)).collect::<Vec<_>>();
    places[0].put("after", "7");
    assert_eq!(["first", "last", "after"].map(|key| places[2].get(key)), ["1", "6", "7"]);
}

#[test]
fn an_older_copy_of_a_folder_is_refused() {
    let data = tempfile::tempdir().unwrap();
    let (places, peers, mut running) = three(data.path(), "1");
    let follower = places[0].leader() % 3;
    let (member, copied) = (&places[follower], data.path().join("copy"));
    drop(running[follower].take());
    copy(&member.folder, &copied);
    running[follower] = Some(member.start(&peers));
    (0..5).for_each(|number| member.put("second", &number.to_string()));
    drop(running[follower].take());
    copy(&copied, &member.folder);
    for _ in 0..2 {
        let said = member.refuses(member.start(&peers));
        assert!(said.contains("acknowledged") && said.contains("replace the member"), "{said}");
    }
    assert_eq!(places[(follower + 1) % 3].get("second"), "4");
}

#[test]
fn a_member_gets_its_own_folder_back_after_a_copy_was_tried() {
    let data = tempfile::tempdir().unwrap();
    let (mut places, peers, mut running) = three(data.path(), "1");
    let follower = places[0].leader() % 3;
    let (own, copied) = (places[follower].folder.clone(), data.path().join("copy"));
    // The next starts of both folders have the same count.
    copy(&own, &copied);
    (0..5).for_each(|number| places[follower].put("second", &number.to_string()));
    drop(running[follower].take());
    places[follower].folder = copied;
    let said = places[follower].refuses(places[follower].start(&peers));
    assert!(said.contains("If the original data folder of"), "{said}");
    places[follower].folder = own;
    running[follower] = Some(places[follower].start(&peers));
    places[follower].put("third", "3");
    assert_eq!(["first", "second"].map(|key| places[follower].get(key)), ["1", "4"]);
}

#[test]
fn a_folder_names_the_founders_even_if_peers_names_others() {
    let data = tempfile::tempdir().unwrap();
    let (places, _, running) = three(data.path(), "1");
    drop(running);
    // Each member gets other `--peers`. Together they name enough members.
    let [a, b, c] = places.each_ref();
    let _running = [a.start(&peers(&[a])), b.start(&peers(&[a, b])), c.start(&peers(&[b]))];
    places.iter().for_each(|place| place.put("second", "2"));
    assert_eq!(places.each_ref().map(|place| place.get("first")), ["1", "1", "1"]);
}

#[test]
fn a_cluster_does_not_begin_while_founders_begin_with_different_data() {
    let data = tempfile::tempdir().unwrap();
    let places = [1, 2].map(|id| Place::new(data.path(), id));
    let peers = peers(&places.each_ref());
    let dump = data.path().join("dump");
    fs::write(&dump, format!("{{\"wavetank_kv_dump\":1,\"keys\":0}}\n{{\"checksum\":\"{:032x}\"}}\n", 0))
        .unwrap();
    let mut restore = Command::new(env!("CARGO_BIN_EXE_wavetank-kv"));
    restore.arg("restore").arg(&dump).args(["--id", "1", "--peers", &peers, "--data"]).arg(&places[0].folder);
    assert!(restore.stdout(Stdio::null()).status().unwrap().success());
    let _running = places.each_ref().map(|place| place.start(&peers));
    let log = places[0].folder.with_extension("log");
    wait("it says why", || fs::read_to_string(&log).unwrap().contains("restore the same backup"));
}

/// Archives in `quality/compat/released` have the folder of a killed member, and its dump.
#[test]
fn folders_and_dumps_of_released_versions_are_opened() {
    let released = concat!(env!("CARGO_MANIFEST_DIR"), "/../quality/compat/released");
    let archives = fs::read_dir(released).unwrap().map(|file| file.unwrap().path());
    let mut count = 0;
    for archive in archives.filter(|archive| archive.to_str().unwrap().ends_with(".tar.gz")) {
        let data = tempfile::tempdir().unwrap();
        let unpacks = Command::new("tar").arg("-xzf").arg(&archive).arg("-C").arg(data.path()).status();
        assert!(unpacks.unwrap().success());
        let mut member = Place::new(data.path(), 1);
        let peers = peers(&[&member]);
        if data.path().join("dump.jsonl").exists() {
            let mut restore = Command::new(env!("CARGO_BIN_EXE_wavetank-kv"));
            restore.args(["restore", "dump.jsonl", "--id", "1", "--peers", &peers, "--data"]);
            restore.arg(data.path().join("restored")).current_dir(&data);
            assert!(restore.stdout(Stdio::null()).status().unwrap().success());
        }
        for name in ["server", "restored"] {
            member.folder = data.path().join(name);
            if !member.folder.exists() {
                continue;
            }
            let _running = member.start(&peers);
            for key in 1..=9 {
                assert_eq!(member.get(&key.to_string()), format!("value {key}"), "{}", archive.display());
            }
            count += 1;
        }
    }
    assert!(7 <= count, "only {count} folders and dumps were opened");
}

#[test]
fn the_format_does_not_change_while_a_member_is_rolled_back() {
    let data = tempfile::tempdir().unwrap();
    let places = [1, 2, 3].map(|id| Place::new(data.path(), id));
    let peers = peers(&places.each_ref());
    for place in &places {
        // The first release leaves a folder without an identity.
        fs::create_dir(&place.folder).unwrap();
        fs::write(place.folder.join("boots"), "1\n").unwrap();
    }
    let [first, last, rolled_back] = &places;
    // Several times as long as a member takes to announce its format.
    let let_them_announce = || thread::sleep(Duration::from_secs(4));
    let format = || ask(first.http, "GET", "/status", "", "").json()["format"].as_u64();

    let _first = first.start(&peers);
    let upgraded = rolled_back.start(&peers);
    rolled_back.put("x", "1");
    let_them_announce();
    drop(upgraded);

    // The first release greets without an introduction.
    let id = |place: &Place| NodeId::new(place.id).unwrap();
    let (listener, address) = (TcpListener::bind("127.0.0.1:0").unwrap(), rolled_back.listen.to_string());
    let old = Network::start(
        id(rolled_back),
        address,
        "wavetank",
        listener,
        None,
        Users::All,
        Arc::new(|_, _, _| ()),
    );
    let old = old.unwrap();
    old.set_peers(&[first, last].map(|place| (id(place), place.listen.to_string())).into());
    let _last = last.start(&peers);
    last.put("x", "2");
    let_them_announce();
    assert_eq!(format(), Some(1));

    old.set_peers(&[].into());
    let _upgraded = rolled_back.start(&peers);
    wait("the format changes", || format() == Some(2));
    assert_eq!(rolled_back.get("x"), "2");
}
