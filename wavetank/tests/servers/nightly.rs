//! Long searches, and services on large libraries.

use std::process::Command;

use crate::{
    binary::{program, single_store, store},
    go::{service, wavetank_go},
    report::{assert_contains, text},
    subject::{GET, KILL, POWER_LOSS, PUT, Subject, WAIT, output_of, repository},
};

#[test]
fn memberlist_notices_a_lost_peer() {
    let gossip = service("gossip", "").on("voters: 3");
    let report = gossip.play(&[r#"run_for("5s"), lose_power(n3, lost), run_for("30s")"#]);
    report.passes().shows(&["n3 has joined", "Udp", "n3 has left"]);
    assert!(report.log_of(1).contains("n3 has left"));
    assert!(Some(0) < gossip.explore(20).passes().summary()["branches"]["sends_a_datagram_twice"].as_u64());
    gossip.assert_repeats(8);
}

#[test]
fn badger_needs_its_syncs_only_for_a_power_loss() {
    let is_read = r#"expect(answer(c2, "1"))"#;
    let [syncing, hasty] = ["", "no-sync"].map(|words| service("badger", words));
    syncing.play(&[WAIT, PUT, POWER_LOSS, GET, is_read]).passes();
    hasty.play(&[WAIT, PUT, KILL, GET, is_read]).passes();
    let overwrite = r#"put(to: n1, key: "x", value: "2")"#;
    hasty.play(&[WAIT, PUT, KILL, overwrite, WAIT, POWER_LOSS, GET]).violates("Linearizability", &[]);
    syncing.assert_repeats(8);
}

#[test]
fn random_runs_find_a_race_only_by_holding_a_thread() {
    let racy = single_store("races");
    let found = racy.search_for(&["--without=crash,power_loss,stop"], |report| report.code != Some(0));
    assert!(["Linearizability", "History"].contains(&text(&found.field("violation")["check"])), "{found}");
    racy.explore_with(100, &["--without=crash,power_loss,stop,preemption"]).passes();
}

#[test]
fn random_runs_of_a_binary_pass_if_they_repeat() {
    store("").explore(30).passes();
    single_store("differs").explore(1).violates("Determinism", &[]);
}

/// Runs a script in the subject's folder, with no network but its own loopback.
fn natively(subject: &Subject, script: &str, argument: &str) -> String {
    let script = format!("exec 2>&1; ip link set lo up; {script}");
    output_of(
        Command::new("unshare").args(["-rn", "sh", "-c", &script, argument]).current_dir(subject.path("")),
    )
}

#[test]
fn the_real_ovsdb_fails_on_its_dump_and_wireshark_reads_its_json() {
    const ERROR: &str = "server does not belong to cluster";
    let ovsdb = Subject::new(&repository("examples/ovsdb/service.ron"));
    let report =
        ovsdb.wavetank(&["replay", &repository("examples/ovsdb/crash_while_joining.ron"), "--dump=dump"]);
    let server = &report.violates("Panic", &[ERROR]).about()["servers"][0];
    let start = format!(
        r#"export LD_LIBRARY_PATH="$0/lib/x86_64-linux-gnu" OVS_RUNDIR=. OVS_SYSLOG_METHOD=null
        timeout 20 "$0/sbin/ovsdb-server" dump/n{server}/disk/data/kv.db --unixctl=none; echo "code $?""#
    );
    assert_contains(
        &natively(&ovsdb, &start, &repository("examples/ovsdb/target/usr")),
        &[ERROR, "code 1\n"],
    );
    // The first connections are refused, since their server does not listen yet.
    let streams = ovsdb.tshark(&["-Y", "tcp.len > 0", "-Tfields", "-etcp.stream"]);
    let follow = format!("follow,tcp,ascii,{}", streams.lines().next().unwrap());
    assert_contains(
        &ovsdb.tshark(&["-qz", &follow]),
        &[r#""method":"add_server_request""#, r#""method":"install_snapshot_request""#],
    );
}

#[test]
fn the_real_etcd_serves_from_its_dump() {
    let etcd = service("etcd-server", "");
    etcd.play(&[r#"run_for("5s")"#, PUT]).passes();
    etcd.dump(&[]).exits(0);
    let mut go = Command::new(std::env::var("GO").unwrap_or("go".to_owned()));
    output_of(
        go.current_dir(repository("examples/etcd-server")).args(["build", "-o"]).arg(etcd.path("real")),
    );
    // The gateway encodes the key x and the value 1 in Base64.
    let read = r#"./real --name n1 --data-dir "$(dirname dump/n1/disk/*/member)" &
        curl -sf --noproxy '*' --retry 20 --retry-delay 1 --retry-all-errors 127.0.0.1:2379/v3/kv/range -d '{"key":"eA=="}'
        kill $!"#;
    assert_contains(&natively(&etcd, read, "sh"), &[r#""value":"MQ==""#]);
}

/// All writes look alike, but the server cannot start after a kill within `migrate`, which runs once.
const ONE_RARE_WRITE: &str = r#"
void migrate(int file) { pwrite(file, "bad", 3, 0); pwrite(file, "new", 3, 0); }
void run(void) {
    int file = open_file(0);
    char state[4] = "";
    pread(file, state, 3, 0);
    assert(strcmp(state, "bad"));
    struct timeval now;
    const long epoch = 1767225600;
    while (!gettimeofday(&now, 0) && now.tv_sec < epoch + 60) {
        pwrite(file, "log", 3, PAGE);
        if (now.tv_sec >= epoch + 35 && !*state) migrate(file), *state = 1;
        usleep(100000);
    }
}"#;

#[test]
fn random_runs_find_one_write_among_hundreds_by_its_stack() {
    // A crash at a random write would hit about one run in a hundred.
    let report = program(ONE_RARE_WRITE).explore_with(100, &["--without=power_loss,stop,preemption"]);
    let hits = report.lines.iter().filter(|line| line["violation"]["check"] == "Panic").count();
    assert!(4 <= hits, "{hits} hits");
    let places = report.field("crash_places");
    assert!(Some(3) <= places["crashed"].as_u64() && places["reached"].as_u64() < Some(40), "{places}");
}

/// Only a large service collects garbage, whose timing depends on how it was compiled.
#[test]
fn counters_change_no_hash_of_nats() {
    let [plain, counted] = [service("nats", ""), Subject::new("./nats")];
    let build = ["build", "-cover", "-coverpkg=github.com/nats-io/nats-server/v2/server", "-o"];
    output_of(wavetank_go(repository("examples/nats")).args(build).arg(counted.path("nats")));
    assert_eq!(plain.explore(4).summary()["hash"], counted.explore(4).summary()["hash"]);
}
