//! `wavetank check`: what it reads, and what it says of a history.

use std::fs;

use serde_json::Value;

use super::{file, history, path, wavetank};

#[test]
fn histories_are_judged() {
    let sound = file("sound.jsonl", &history("\"1\""));
    let none = path("none.jsonl");
    let stale = file("stale.jsonl", &history("null"));
    wavetank(&["check", &sound]).exited(0).says("linearizable  ").says("2 operations");
    let told = wavetank(&["check", &stale]).exited(1);
    told.says("VIOLATION at event 4").says("client 2 sent `get x` and got `∅`");
    wavetank(&["check", "--html", "page.html", &sound, &stale])
        .exited(2)
        .complains("--html supports only one history");
    let told = wavetank(&["check", "--json", &sound, &stale, &none]).exited(1).json();
    assert_eq!(
        told[0],
        serde_json::json!({
            "file": sound, "verdict": "linearizable", "first_violating_event": null,
            "completed_operations": 2, "nothing_checked": false,
            "lines": 4, "events": 4, "left_out": []
        })
    );
    assert_eq!((&told[1]["file"], &told[1]["verdict"]), (&stale.as_str().into(), &"violation".into()));
    assert_eq!((&told[1]["first_violating_event"], &told[1]["key"]), (&4.into(), &"x".into()));
    assert_eq!((&told[1]["exact"], &told[1]["core"]), (&true.into(), &serde_json::json!([1, 2])));
    assert_eq!((&told[2]["file"], &told[2]["verdict"]), (&none.as_str().into(), &"mistake".into()));
    assert!(told[2]["mistake"].as_str().is_some_and(|words| words.contains("no such file")), "{told:?}");
}

#[test]
fn histories_of_jepsen_are_read_whatever_they_look_like() {
    let log = "INFO [2017-03-30 15:28:17,423] jepsen worker 2 - jepsen.util 0 :invoke :read nil\n\
               INFO [2017-03-30 15:28:17,427] jepsen worker 2 - jepsen.util 0 :ok :read 7\n";
    let log = file("register.log", log);
    wavetank(&["check", &log]).exited(1).says(", Jepsen, 1 operation");
    wavetank(&["check", &log, "--initial", "7"]).exited(3);
    wavetank(&["check", &log, "--format", "json-lines"]).exited(2).complains("line 1: ");
    let edn = "[#jepsen.history.Op{:process 0, :type :invoke, :f :get, :key \"5\", :value nil}\n\
               #jepsen.history.Op{:process 0, :type :ok, :f :get, :key \"5\", :value \"\"}]\n";
    wavetank(&["check", &file("history.edn", edn)]).exited(3).says(", Jepsen, 1 operation");
    let told = wavetank(&["check", &file("history", "what is this")]).exited(2);
    told.complains("cannot detect the format").complains("--format jepsen or json-lines");
}

#[test]
fn a_verdict_that_rests_on_how_a_file_is_read_says_so() {
    let read = "0 :invoke :read nil\n0 :ok :read 0\n0 :invoke :write 1\n0 :ok :write 1\n";
    let begun = file("begun.txt", read);
    wavetank(&["check", &begun])
        .exited(1)
        .says("initially holds `0`, the verdict is linearizable. Check with: --initial 0");
    let negative = file("negative.txt", &read.replace(":ok :read 0", ":ok :read -3"));
    wavetank(&["check", &negative]).exited(1).says("the verdict is linearizable. Check with: --initial -3");
    wavetank(&["check", &negative, "--initial", "-3"]).exited(3);
    let quoted = file("quoted.txt", &read.replace(":ok :read 0", ":ok :read \"a b\""));
    let told = wavetank(&["check", &quoted, "--json"]).exited(1).last_json();
    assert_eq!(told["otherwise"]["options"], serde_json::json!(["--initial", "\"a b\""]));
    wavetank(&["check", &quoted]).exited(1).says("--initial '\"a b\"'");
    let unknown = file("unknown.txt", &format!("{read}0 :invoke :read nil\n0 :ok :read nil\n"));
    wavetank(&["check", &unknown])
        .exited(1)
        .says("the verdict is linearizable. Check with: --initial 0 --nil-unknown");
    wavetank(&["check", &unknown, "--initial", "0", "--nil-unknown"]).exited(3);
    let compared = file("compared.txt", "0 :invoke :cas [nil 2]\n0 :fail :cas [nil 2]\nhello\n0 :invoke :re");
    let told = wavetank(&["check", &compared, "--verbose"]).exited(3);
    told.says("there is a violation at event 2. Check with: --strict-cas")
        .says("skipped: a line without an event, line 3");
    wavetank(&["check", &compared]).exited(3).says("skipped: an event that is cut off");
    let told = wavetank(&["check", &compared, "--strict-cas", "--json"]).exited(1).last_json();
    assert_eq!((&told["lines"], &told["left_out"][0]["first_line"]), (&4.into(), &3.into()));
    let lock = "0 :invoke :acquire\n0 :ok :acquire\n1 :invoke :acquire\n1 :ok :acquire\n";
    wavetank(&["check", &file("lock.txt", lock)]).exited(1).says("sent `acquire lock`");
}

#[test]
fn a_value_that_is_read_before_it_is_written_may_be_the_initial_one() {
    let failed = "1 :invoke :cas [2 5]\n1 :fail :cas [2 5]\n";
    let text = "2 :invoke :read nil\n2 :ok :read 5\n1 :invoke :write 5\n1 :ok :write 5\n";
    let later = file("written-later.txt", &[failed, text].concat());
    wavetank(&["check", &later]).exited(1).says("the verdict is linearizable. Check with: --initial 5");
    // If the times explain the read, nothing has to be guessed.
    let logged = |millisecond: u64, event: &str| {
        format!("INFO [2021-03-04 10:00:00,00{millisecond}] - jepsen.util {event}\n")
    };
    let lines = [3, 4, 1, 2].into_iter().zip(text.lines()).map(|(time, event)| logged(time, event));
    let unsorted = file("unsorted.log", &lines.collect::<String>());
    wavetank(&["check", &unsorted]).exited(1).says("the verdict is linearizable. Check with: --by-time");
    // A value that does not help is not named.
    let overwritten = file("overwritten.txt", &["1 :invoke :write 2\n1 :ok :write 2\n", text].concat());
    assert_eq!(wavetank(&["check", &overwritten, "--json"]).exited(1).last_json()["otherwise"], Value::Null);
}

#[test]
fn a_number_that_comes_back_in_quotes_gets_a_hint() {
    for (name, write, read, found) in [
        ("quoted-register.txt", "write", "read", "\"8\""),
        ("quoted-set.txt", "add", "read", "#{\"8\"}"),
        ("quoted-queue.txt", "enqueue", "dequeue", "\"8\""),
    ] {
        let text =
            format!("1 :invoke :{write} 8\n1 :ok :{write} 8\n2 :invoke :{read} nil\n2 :ok :{read} {found}\n");
        let quoted = file(name, &text);
        wavetank(&["check", &quoted])
            .exited(1)
            .says("the verdict is linearizable. Check with: --ignore-quotes");
        wavetank(&["check", &quoted, "--ignore-quotes"]).exited(0);
    }
}

#[test]
fn a_log_is_read_whatever_else_it_says() {
    let log = |found: &[u8]| {
        let lines: [&[u8]; 7] = [
            b"INFO  jepsen.util - 3\t:invoke\t:add\t8\nINFO  jepsen.util - 3\t:ok\t:add\t8\n",
            b"INFO  jepsen.util - 3\t:invoke\t:read\tnil\nINFO  jepsen.util - 3\t:ok\t:read\t#{",
            found,
            b"}\nWARN  jepsen.checker - Error while checking history:\n",
            b"java.lang.Exception: bad op {:process nil, :type :ok}\n",
            b"INFO  knossos.search - [:WGL 12 :cache :full]\n",
            b"Analysis invalid! (\xa5\xce\xd2\xe6)\n",
        ];
        fs::write(path("noisy.log"), lines.concat()).unwrap();
        wavetank(&["check", &path("noisy.log")])
    };
    log(b"8").exited(0).says("2 operations");
    let mut piped = super::command(&["check", "-"]);
    super::sandbox::told(piped.stdin(fs::File::open(path("noisy.log")).unwrap())).exited(0);
    log(b"")
        .exited(1)
        .says("did not find `8` in the set, although the add of `8` had been acknowledged at event 2");
    log(b"\"\xd2\"").exited(2).complains("line 4: expected keys and values in UTF-8");
}

#[test]
fn check_takes_a_specification_and_a_search_limit() {
    let read = file("read.txt", "3 :invoke :read nil\n3 :ok :read []\n");
    wavetank(&["check", &read]).exited(2).complains("a value that is a number, a string or a keyword");
    wavetank(&["check", &read, "--model", "set", "--until", "1h"]).exited(3);
    let answer = "{\"event\":\"invoke\",\"op\":1,\"client\":1,\"input\":{\"add\":\"4\"}}\n\
                  {\"event\":\"complete\",\"op\":1,\"output\":\"present\"}\n";
    let misfit = "line 2: expected an output that matches the type of this operation";
    wavetank(&["check", &file("set.jsonl", answer)]).exited(2).complains(misfit);
    let twice = answer
        .replace("{\"add\":\"4\"}", "\"elements\"")
        .replace("\"present\"", "{\"elements\":[\"4\",\"4\"]}");
    wavetank(&["check", &file("twice.jsonl", &twice)]).exited(1).says("VIOLATION at event 2");
}

#[test]
fn a_history_that_was_not_read_does_not_pass() {
    let answer = "{\"event\":\"invoke\",\"op\":1,\"client\":1,\"input\":{\"append\":{\"key\":\"x\",\"value\":\"1\"}}}\n\
                  {\"event\":\"complete\",\"op\":1,\"output\":\"written\"}\n";
    for (name, content, complaint) in [
        ("hello.log", "Dec 17 05:54:18 - hello\n", "at least one operation"),
        ("misprint.log", "0 :invoke :read nil\n0 :okay :read nil\n", "line 2: expected `:invoke`, `:ok`"),
        ("misfit.jsonl", answer, "line 2: expected an output that matches the type of this operation"),
    ] {
        wavetank(&["check", &file(name, content)]).exited(2).complains(complaint);
    }
}

#[test]
fn a_broken_history_is_refused_with_its_line_and_the_others_are_judged() {
    let broken =
        file("broken.jsonl", &history("\"1\"").replace("\"op\":2,\"client\":2", "\"op\":2,\"client\""));
    let stale = file("also-stale.jsonl", &history("\"2\""));
    wavetank(&["check", &broken]).exited(2).complains("broken.jsonl: line 3: expected a JSON event");
    let told = wavetank(&["check", "--json", &broken, &stale]).exited(1);
    told.complains("line 3");
    assert_eq!(told.json().len(), 2);
    wavetank(&["check", &file("void.jsonl", "\n")]).exited(2).complains("is empty");
    fs::write(path("bytes.jsonl"), [b'{', 0xff]).unwrap();
    wavetank(&["check", &path("bytes.jsonl")]).exited(2).complains("line 1 is not UTF-8");
}

#[test]
fn a_check_that_may_not_search_proves_nothing() {
    // The same text is appended twice: without a search nobody knows which append was read.
    let open = "0 :invoke :append \"a\"\n1 :invoke :append \"a\"\n2 :invoke :get nil\n2 :ok :get \"a\"\n";
    let open = file("open.txt", open);
    let told = wavetank(&["check", &open, "--budget", "1"]).exited(3);
    told.says("unknown  ").says("--budget 10");
    // The keys share the budget, so here none of them gets a state.
    let of_key =
        |key| format!("{key}0 :invoke :append [{key} \"a\"]\n{key}1 :invoke :append [{key} \"a\"]\n");
    let read = |key| format!("{key}2 :invoke :get [{key} nil]\n{key}2 :ok :get [{key} \"a\"]\n");
    let keys = file("open-keys.txt", &[1, 2, 3].map(|key| of_key(key) + &read(key)).concat());
    wavetank(&["check", &keys, "--budget", "2"]).exited(3).says("--budget 20");
    let told = wavetank(&["check", &open, "--budget", "1", "--json"]).exited(3).last_json();
    assert_eq!((&told["verdict"], &told["first_violating_event"]), (&"unknown".into(), &Value::Null));
}

/// Writes of client 0, and a read of client 1, whose events stand in the file before or after them. Each has its second.
fn one_client_after_the_other(kind: &str, reads_first: bool, read: [u64; 2], found: &str) -> String {
    let (asked, told) = if kind == "jsonl" { ("invoke", "complete") } else { ("invoke", "ok") };
    let writes = [(0, 1, "1"), (10, 11, "2")].map(|(from, to, value)| (0, [from, to], value));
    let read = (1, read, found);
    let all = if reads_first { [read, writes[0], writes[1]] } else { [writes[0], writes[1], read] };
    let mut text = String::new();
    for (op, (client, times, value)) in all.into_iter().enumerate() {
        for (kind_of_event, second) in [asked, told].into_iter().zip(times) {
            let function = if client == 0 { "write" } else { "read" };
            let time = second * 1_000_000_000 + 1;
            text += &match kind {
                "log" => format!(
                    "2024-02-29 23:59:{:02},500{{GMT}} INFO [jepsen worker {client}] jepsen.util: {client} :{kind_of_event} :{function} {value}\n",
                    40 + second
                ),
                "edn" => format!(
                    "{{:process {client}, :type :{kind_of_event}, :f :{function}, :value {value}, :time {time}}}\n"
                ),
                _ => {
                    let what = match (client, kind_of_event) {
                        (0, "invoke") => {
                            format!(r#""client":0,"input":{{"put":{{"key":"x","value":"{value}"}}}}"#)
                        }
                        (_, "invoke") => r#""client":1,"input":{"get":{"key":"x"}}"#.to_owned(),
                        (0, _) => r#""output":"written""#.to_owned(),
                        _ if value == "nil" => r#""output":{"value":null}"#.to_owned(),
                        _ => format!(r#""output":{{"value":"{value}"}}"#),
                    };
                    format!("{{\"event\":\"{kind_of_event}\",\"op\":{op},\"time_ns\":{time},{what}}}\n")
                }
            };
        }
    }
    text
}

#[test]
fn events_that_stand_in_another_order_than_their_times_are_sorted_or_doubted() {
    // In the order of the file, the first is a violation and the second is none.
    for (name, reads_first, read, found, code) in
        [("sound", false, [5, 6], "1", 0), ("stale", true, [15, 16], "nil", 1)]
    {
        for kind in ["edn", "log", "jsonl"] {
            let text = one_client_after_the_other(kind, reads_first, read, found);
            let history = file(&format!("mixed-up-{name}.{kind}"), &text);
            let sorted = wavetank(&["check", &history, "--by-time"]).exited(code);
            if kind == "jsonl" {
                wavetank(&["check", &history]).exited(if reads_first { 3 } else { 1 }).says(": --by-time");
            } else {
                let told = wavetank(&["check", &history]).exited(code);
                told.says("so they were sorted by time");
                assert_eq!(told.stdout.lines().next(), sorted.stdout.lines().next());
            }
        }
    }
    // Recordings that are right have a little of it.
    let slight = "{:process 0 :type :invoke :f :write :value 1 :time 9000000000}
                  {:process 0 :type :ok :f :write :value 1 :time 9200000000}
                  {:process 1 :type :invoke :f :read :time 9100000000}
                  {:process 1 :type :ok :f :read :value 1 :time 19300000000}";
    let told = wavetank(&["check", &file("slight.edn", slight), "--json"]).exited(0).last_json();
    assert_eq!(told.get("remarks"), None, "{told}");
    // The clocks of two clients may differ by milliseconds, which is much of a short recording.
    let short =
        history("\"1\"").replace("\"time_ns\":", "\"time_ns\":100000").replace(":1000003", ":1000001");
    let told = wavetank(&["check", &file("client-clocks.jsonl", &short), "--json"]).exited(0).last_json();
    assert_eq!((told.get("remarks"), told.get("otherwise")), (None, None), "{told}");
    let untimed = file("untimed.jsonl", &history("\"1\"").replace("\"time_ns\":4,", ""));
    wavetank(&["check", &untimed, "--by-time"])
        .exited(2)
        .complains("a timestamp (`time_ns`, or Jepsen's `:time`) on every request and response");
}

#[test]
fn each_set_of_a_history_is_judged_by_itself() {
    let events = |events: &[&str]| -> String { events.iter().map(|event| format!("{event}\n")).collect() };
    let sets = events(&[
        "0 :invoke :add [7 1]",
        "0 :ok :add [7 1]",
        "0 :invoke :read [8 nil]",
        "0 :ok :read [8 #{}]",
        "0 :invoke :add [8 2]",
        "0 :ok :add [8 2]",
        "0 :invoke :read [7 nil]",
        "0 :ok :read [7 [1]]",
    ]);
    wavetank(&["check", &file("two-sets.txt", &sets)]).exited(0).says("4 operations");
    let lost = file("lost-element.txt", &sets.replace("[7 [1]]", "[7 []]"));
    wavetank(&["check", &lost]).exited(1).says("sent `elements in 7` and got `elements {}`");
    // Without keys, a vector of two is what was found.
    let one = events(&[
        "0 :invoke :add 3",
        "0 :ok :add 3",
        "0 :invoke :add 4",
        "0 :ok :add 4",
        "0 :invoke :read nil",
        "0 :ok :read [3 4]",
    ]);
    wavetank(&["check", &file("one-set.txt", &one)]).exited(0);
    let counters =
        events(&["0 :invoke :add [6 2]", "0 :ok :add [6 2]", "0 :invoke :read [6 nil]", "0 :ok :read [6 2]"]);
    wavetank(&["check", &file("counters.txt", &counters)])
        .exited(2)
        .complains("line 4: ")
        .complains("counters are not supported");
}

/// An operation in a report of etcd's robustness tests.
fn of_etcd(client: u64, times: [u64; 2], input: &str, output: &str) -> String {
    let [call, end] = times;
    format!(
        r#"{{"ClientId":{client},"Input":{{{input}}},"Call":{call},"Output":{{{output},"Revision":2}},"Return":{end}}}"#
    ) + "\n"
}

#[test]
fn a_client_of_etcd_is_judged_together_with_the_others() {
    let put = r#""Type":"txn","Txn":{"OperationsOnSuccess":[{"Type":"put-operation","Put":{"Key":"a","Value":{"Value":"b"}}}]}"#;
    let found = r#""Range":{"KVs":[{"Key":"a","Value":{"Value":"b"},"ModRevision":2}],"Count":1}"#;
    let read = of_etcd(5, [7, 8], r#""Type":"range","Range":{"Start":"a"}"#, found);
    for (client, text) in [("3", &of_etcd(3, [1, 2], put, r#""Txn":{"Results":[{}]}"#)), ("5", &read)] {
        fs::create_dir_all(path(&format!("robust/client-{client}"))).expect("a folder can be made");
        file(&format!("robust/client-{client}/operations.json"), text);
    }
    for part in ["robust", "robust/client-5", "robust/client-5/operations.json"] {
        wavetank(&["check", &path(part)]).exited(0).says("2 operations");
    }
    // Other files may have such a name, too.
    wavetank(&["check", &file("client-1.jsonl", &history("\"1\""))]).exited(0);
    let alone = wavetank(&["check", &file("alone.json", &read)]).exited(2);
    alone.complains("these are only from client 5, and a different client created revision 2");
}

#[test]
fn a_page_has_every_remark_that_the_terminal_has() {
    let (history, page) = (
        file("remark.txt", "0 :invoke :write 3\n0 :ok :write 3\n0 :invoke :read\n0 :ok :read nil\n"),
        path("remark.html"),
    );
    let told = wavetank(&["check", &history, "--html", &page]).exited(1);
    let remark = "If `:read nil` means that the value is unknown, the verdict is linearizable. Check with: --nil-unknown";
    told.says(remark).complains(&format!("HTML report: {page}"));
    assert!(fs::read_to_string(page).expect("it was written").contains(remark));
}

#[test]
fn a_file_that_is_not_a_history_is_refused_with_the_reason() {
    fs::create_dir_all(path("store/latest")).expect("a folder can be made");
    wavetank(&["check", &path("store")]).exited(2).complains("no history found in");
    file("store/latest/history.txt", "0 :INVOKE :READ nil\n0 :OK :READ nil\n");
    wavetank(&["check", &path("store/latest")]).exited(3).says("1 operation");
    for (name, text, cause) in [
        ("empty.csv", " \n", "empty.csv is empty"),
        ("results.edn", "{:perf {:valid? true}, :valid? false}\n", "this file contains checker results"),
    ] {
        wavetank(&["check", &file(name, text)]).exited(2).complains(cause);
    }
}

/// One operation in Jepsen's words.
fn answered(function: &str, asked: &str, told: &str) -> String {
    format!("0 :invoke :{function} {asked}\n0 :ok :{function} {told}\n")
}

#[test]
fn a_collection_that_reads_as_nil_is_empty() {
    for (name, text) in [
        ("set", answered("add", "1", "1") + &answered("read", "nil", "nil")),
        ("sets", answered("add", "[7 1]", "[7 1]") + &answered("read", "[7 nil]", "[7 nil]")),
        ("text", answered("append", "\"a\"", "\"a\"") + &answered("get", "nil", "nil")),
    ] {
        let lost = file(&format!("nil-{name}.txt"), &text);
        wavetank(&["check", &lost]).exited(1).says("the verdict is linearizable. Check with: --nil-unknown");
        wavetank(&["check", &lost, "--nil-unknown"]).exited(3);
    }
    let empty = answered("read", "nil", "nil") + &answered("add", "1", "1");
    wavetank(&["check", &file("nil-at-first.txt", &empty)]).exited(3);
    let drained = file("nil-drain.txt", &(answered("enqueue", "1", "1") + &answered("drain", "nil", "nil")));
    wavetank(&["check", &drained]).exited(1).says("found queue empty while it still contained `1`");
    wavetank(&["check", &drained, "--nil-unknown"]).exited(2).complains("may have removed any number");
}

#[test]
fn an_info_that_ends_no_operation_is_a_note() {
    let text = "1 :info :start-capture nil\n0 :invoke :write 5\n0 :info :flush\n0 :ok :write 5\n\
                0 :info :stop-capture nil\nanna :invoke :read nil\nanna :ok :read 5\nanna :info :leave nil\n";
    wavetank(&["check", &file("info.txt", text), "--verbose"]).exited(0).says("4 events, 4 notes");
    wavetank(&["check", &file("info-stale.txt", &text.replace(":read 5", ":read nil"))]).exited(1);
}

#[test]
fn a_set_with_an_element_twice_is_a_violation() {
    for (number, found) in ["[1 1]", "(1 1.0 1)", "#{1 1}"].into_iter().enumerate() {
        let text = answered("add", "1", "1") + &answered("read", "nil", found);
        let told = wavetank(&["check", &file(&format!("twice-{number}.txt"), &text)]).exited(1);
        told.says("VIOLATION at event 4").says("found `\"a second 1\"` in the set");
    }
    let in_json = |other: &str, found: &str| {
        let text = format!(
            r#"{{"event":"invoke","op":1,"client":1,"input":{{"add":"x"}}}}
               {{"event":"invoke","op":2,"client":2,"input":{{"add":"{other}"}}}}
               {{"event":"invoke","op":3,"client":3,"input":"elements"}}
               {{"event":"complete","op":3,"output":{{"elements":{found}}}}}"#
        );
        wavetank(&["check", &file("added-once.jsonl", &text)])
    };
    in_json("y", r#"["x","y"]"#).exited(0);
    in_json("y", r#"["x","y","x"]"#).exited(1).says("a second x");
    in_json("a second x", r#"["x","x"]"#).exited(1);
}

#[test]
fn a_workload_that_is_not_about_linearizability_is_named() {
    let read = answered("read", "nil", "[1]");
    for (function, before) in [("broadcast", ""), ("broadcast", &read), ("echo", ""), ("poll", "")] {
        let text = before.to_owned() + &answered(function, "1", "1");
        let told = wavetank(&["check", &file("workload.txt", &text)]).exited(2);
        told.complains(&format!("`:{function}` belongs to")).complains("does not test linearizability");
        told.complains("for the supported requests");
    }
}

#[test]
fn an_undecided_history_names_the_value_that_made_a_search_necessary() {
    for (function, value, last, cause) in [
        ("enqueue", "5", answered("dequeue", "nil", "5"), "`5` is enqueued to queue twice"),
        ("append", "\"a\"", answered("get", "nil", "\"a\""), "`a` is appended to register twice"),
        ("write", "5", answered("read", "nil", "5"), "`5` is written to register twice"),
    ] {
        let text = format!("1 :invoke :{function} {value}\n2 :invoke :{function} {value}\n{last}");
        let repeated = file("repeated.txt", &text);
        wavetank(&["check", &repeated, "--budget", "1"]).exited(3).says(cause).says("event 1 and event 2");
        wavetank(&["check", &repeated]).exited(0);
    }
}

#[test]
fn a_history_with_a_byte_order_mark_is_read_in_that_encoding() {
    let text = format!("\u{feff}{}", history("\"2\"").replace('\n', "\r\n"));
    for (name, bytes) in [
        ("utf8.jsonl", text.clone().into_bytes()),
        ("utf16le.jsonl", text.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        ("utf16be.jsonl", text.encode_utf16().flat_map(u16::to_be_bytes).collect()),
    ] {
        fs::write(path(name), bytes).unwrap();
        wavetank(&["check", &path(name)]).exited(1);
    }
}

#[test]
fn a_log_with_parts_in_two_encodings_is_refused() {
    let (write, stale_read) = (answered("write", "1", "1"), answered("read", "nil", "2"));
    let utf16 = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    let marked_write = utf16(&format!("\u{feff}{write}"));
    for (name, parts) in [
        ("then-utf16.log", [write.clone().into_bytes(), utf16(&stale_read)]),
        ("then-utf8.log", [marked_write.clone(), stale_read.clone().into_bytes()]),
        ("then-more-utf8.log", [marked_write, format!(" {stale_read}").into_bytes()]),
    ] {
        fs::write(path(name), parts.concat()).unwrap();
        wavetank(&["check", &path(name)]).exited(2).complains("different encodings");
    }
}

#[test]
fn a_character_that_cannot_be_seen_is_named() {
    let event = r#"{"event":"invoke","op":1,"client":1,"input":{"get":{"key":"x"}}}"#;
    let write = answered("write", "1", "1");
    for (name, text, cause) in [
        ("nbsp.jsonl", event.replace(":\"inv", ":\u{a0}\"inv"), r"\u{a0}"),
        ("em.jsonl", event.replace(',', ",\u{2003}"), r"\u{2003}"),
        ("mark.jsonl", format!("{event}\n\u{feff}{event}"), r"\u{feff}"),
        ("zero-first", format!("\u{200b}{event}"), r"\u{200b}"),
        ("zero-first.txt", format!("\u{200b}{event}"), r"\u{200b}"),
        ("zero-value.txt", answered("write", "1\u{200b}", "1"), r"\u{200b}"),
        // These lines must not be left out as having no event.
        (
            "zero-words.txt",
            write.clone() + &answered("read", "nil", "2").replace(' ', "\u{200b}"),
            r"\u{200b}",
        ),
        ("colour.log", write.clone() + "INFO jepsen.util - 1 \u{1b}[31m:ok\u{1b}[0m :read 2", "colour codes"),
        (
            "colour-second.txt",
            write.clone() + "1 :invoke :read nil \u{1b}[1m1 \u{1b}[0m:ok\u{1b}(B :read 2",
            "colour codes",
        ),
        ("bell.txt", write.clone() + "1\u{7} :ok\u{7} :read 2", "colour codes"),
        ("zero-map.txt", write + "{\u{2060}:process 1, :type :invoke, :f :read}", r"\u{2060}"),
    ] {
        wavetank(&["check", &file(name, &(text + "\n"))]).exited(2).complains(cause);
    }
    let within = event.replace("\"x\"", "\"x\u{a0}y\"");
    wavetank(&["check", &file("nbsp-in-key.jsonl", &within)]).exited(3).says("1 operation");
}

#[test]
fn a_client_of_an_etcd_report_that_cannot_be_read_is_not_left_out() {
    for link in ["client-2", "client-1/watch.json"] {
        let sandbox = super::sandbox::Sandbox::new("unreadable-client");
        fs::create_dir(sandbox.0.join("client-1")).unwrap();
        sandbox.write("client-1/operations.json", "{}");
        std::os::unix::fs::symlink("gone", sandbox.0.join(link)).unwrap();
        sandbox.wavetank(&["check", "."]).exited(2).complains(link);
    }
}

#[test]
fn a_history_without_a_successful_operation_is_inconclusive() {
    let failed = "0\t:invoke\t:write\t1\n0\t:fail\t:write\t1\n1\t:invoke\t:read\tnil\n1\t:info\t:read\tnil\n";
    let vacuous = file("vacuous.txt", failed);
    let page = path("vacuous.html");
    wavetank(&["check", &vacuous, "--html", &page]).exited(3).says("nothing was checked");
    assert!(fs::read_to_string(page).expect("it was written").contains(r#""verdict":"unknown""#));
    let line = wavetank(&["check", &vacuous, "--json"]).exited(3).last_json();
    assert_eq!((&line["verdict"], &line["nothing_checked"]), (&"unknown".into(), &true.into()));

    let answered = file(
        "not-vacuous.txt",
        &failed.replace(":info\t:read\tnil", ":ok\t:read\t1").replace(":fail", ":ok"),
    );
    let line = wavetank(&["check", &answered, "--json"]).exited(0).last_json();
    assert_eq!((&line["completed_operations"], &line["nothing_checked"]), (&2.into(), &false.into()));
    assert_eq!(line.get("remarks"), None);
}

#[test]
fn an_answer_before_its_request_is_explained() {
    let answer = r#"{"event":"complete","op":1,"time_ns":20,"output":{"value":"1"}}"#;
    let request = r#"{"event":"invoke","op":1,"client":1,"time_ns":10,"input":{"get":{"key":"x"}}}"#;
    let reversed = file("reversed.jsonl", &format!("{answer}\n{request}\n"));
    let told = wavetank(&["check", &reversed, "--by-time"]).exited(2);
    told.complains("line 1").complains("each `op` needs one `invoke`");
}

#[test]
fn a_request_of_a_second_model_names_the_first() {
    let text = r#"{"event":"invoke","op":1,"client":1,"input":{"add":"x"}}
                  {"event":"invoke","op":2,"client":2,"input":{"get":{"key":"x"}}}
    "#;
    wavetank(&["check", &file("two-models.jsonl", text)]).exited(2).complains("as a history of a set");
}

#[test]
fn a_history_that_is_cut_off_can_fail_but_not_pass() {
    for (found, code) in [("1", 3), ("2", 1)] {
        let lines = history(&format!("\"{found}\""));
        let write = "{:process 0 :type :invoke :f :write :value 1} {:process 0 :type :ok :f :write :value 1}";
        let read = "{:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value";
        for (name, text) in [
            ("event.jsonl", format!("{lines}{{\"event\":\"inv")),
            ("array.json", format!("[{}", lines.trim().replace('\n', ",\n"))),
            ("event.edn", format!("{write}\n{read} {found}}}\n{{:process 0 :ty")),
            ("vector.edn", format!("[{write}\n{read} {found}}}")),
            ("event.txt", answered("write", "1", "1") + &answered("read", "nil", found) + "0 :invoke :wr"),
        ] {
            let cut = file(&format!("cut-{name}"), &text);
            wavetank(&["check", &cut]).exited(code).says("is cut off at the end of the file");
        }
    }
}

#[test]
fn timestamps_in_another_order_matter_only_if_they_show_a_violation() {
    let agreeing = file("agreeing.jsonl", &one_client_after_the_other("jsonl", false, [10, 12], "2"));
    wavetank(&["check", &agreeing]).exited(0);
    let from_the_future =
        file("from-the-future.jsonl", &one_client_after_the_other("jsonl", false, [3, 4], "2"));
    let line = wavetank(&["check", &from_the_future, "--json"]).exited(3).last_json();
    assert!(line["reason"].as_str().is_some_and(|reason| reason.contains("show a violation")), "{line}");
}

#[test]
fn timestamps_count_even_if_others_are_missing_or_go_back() {
    // Each operation has its client, its request, its value and its seconds. 0 stands for no timestamp.
    let check = |name: &str, operations: &[(u64, &str, &str, [u64; 2])]| {
        let mut text = String::new();
        for (client, function, value, seconds) in operations {
            for (kind, second) in ["invoke", "ok"].into_iter().zip(seconds) {
                let time = if *second == 0 { String::new() } else { format!(":time {second}000000000") };
                text +=
                    &format!("{{:process {client} :type :{kind} :f :{function} :value {value} {time}}}\n");
            }
        }
        wavetank(&["check", &file(&format!("{name}.edn"), &text)])
    };
    let (write, early_read) = ((0, "write", "1", [20, 21]), (1, "read", "1", [10, 11]));
    for (name, seconds) in [("no-end", [30, 0]), ("no-times", [0, 0]), ("set-back", [2, 3])] {
        let last = (1, "read", "1", seconds);
        check(name, &[write, early_read, last]).exited(3).says("show a violation");
    }
    // The next timestamp of a client limits an answer without one.
    let (endless_read, other) = ((1, "read", "1", [10, 0]), (2, "write", "2", [30, 31]));
    check("limited", &[write, endless_read, (1, "write", "3", [12, 13])]).exited(3);

    check("endless", &[write, endless_read]).exited(0);
    check("untimed", &[write, endless_read, (1, "read", "1", [0, 0]), other]).exited(0);
    check("early-write", &[(0, "write", "1", [0, 21]), early_read, other]).exited(0);
    check("stays-back", &[write, (1, "read", "1", [22, 23]), other, (1, "read", "2", [2, 24])]).exited(0);
}

#[test]
fn a_failed_cas_need_not_have_compared() {
    let text = answered("write", "4", "4") + "0 :invoke :cas [4 6]\n0 :fail :cas [4 6]\n";
    let refused = file("refused-cas.txt", &text);
    wavetank(&["check", &refused]).exited(3).says("Check with: --strict-cas");
    wavetank(&["check", &refused, "--strict-cas"]).exited(1);
}

/// JSON lines of operations that do not overlap. Each ends with an output, or with `fail` or `abandon`.
fn in_turn(operations: &[(&str, &str)]) -> String {
    let lines = (1..).zip(operations).map(|(op, (input, end))| {
        let end = match *end {
            "fail" | "abandon" => format!(r#""event":"{end}""#),
            output => format!(r#""event":"complete","output":{output}"#),
        };
        format!(
            "{{\"event\":\"invoke\",\"op\":{op},\"client\":{op},\"input\":{input}}}\n{{\"op\":{op},{end}}}\n"
        )
    });
    lines.collect()
}

#[test]
fn a_history_needs_an_answer_that_depends_on_another_operation() {
    let (put, get) = (r#"{"put":{"key":"x","value":"1"}}"#, r#"{"get":{"key":"x"}}"#);
    let (written, nothing, one) = (r#""written""#, r#"{"value":null}"#, r#"{"value":"1"}"#);
    let (delete, get_both) = (r#"{"delete":{"key":"x"}}"#, r#"{"get_all":{"keys":["y","x"]}}"#);
    let append = (r#"{"append":{"key":"x","value":"1"}}"#, r#""appended""#);
    let (done, elements) = (r#""done""#, r#""elements""#);
    let (add, remove) = ((r#"{"add":"1"}"#, done), (r#"{"remove":"1"}"#, done));
    let (enqueue, dequeue) = ((r#"{"enqueue":["q","1"]}"#, r#""enqueued""#), r#"{"dequeue":"q"}"#);
    let (acquire, release) = (r#"{"acquire":"l"}"#, r#"{"release":"l"}"#);
    let lease = (acquire, r#"{"acquired":{"token":1}}"#);
    let cases: &[(&[(&str, &str)], i32)] = &[
        (&[(put, written), (put, written), append, (delete, written), (get, "abandon")], 3),
        (&[(put, "fail"), (get, nothing)], 3),
        (&[(put, "abandon"), (get, nothing)], 3),
        (&[(get, nothing), (put, written)], 3),
        (&[(put, written), (r#"{"get":{"key":"y"}}"#, nothing)], 3),
        (&[(delete, written), (get, nothing)], 3),
        (&[(put, "abandon"), (get, one)], 0),
        (&[(put, written), (delete, written), (get, nothing)], 0),
        (&[(put, written), (delete, written), (get_both, r#"{"values":{}}"#)], 0),
        (&[add, remove, add, (elements, "abandon")], 3),
        (&[add, (r#"{"contains":"2"}"#, r#""absent""#)], 3),
        (&[add, remove, (elements, r#"{"elements":[]}"#)], 0),
        (&[(dequeue, r#""empty""#), enqueue, enqueue, (dequeue, "fail")], 3),
        (&[enqueue, (dequeue, r#"{"dequeued":"1"}"#)], 0),
        (&[(acquire, done), (release, "abandon")], 3),
        (&[(acquire, done), (release, done)], 0),
        (&[lease, (acquire, "fail")], 3),
        (&[lease, (acquire, r#"{"acquired":{"token":2}}"#)], 0),
    ];
    for (operations, code) in cases {
        let told = wavetank(&["check", &file("depends.jsonl", &in_turn(operations)), "--json"]);
        let expected = (Some(*code), (*code == 3).into());
        assert_eq!((told.code, told.last_json()["nothing_checked"].clone()), expected, "{operations:?}");
    }
}

#[test]
fn the_tokens_of_leases_only_have_to_increase() {
    let acquire = r#"{"acquire":"l"}"#;
    let [zero, low, high] = [0, 17, 23].map(|token| format!(r#"{{"acquired":{{"token":{token}}}}}"#));
    let renew_low = (r#"{"renew":{"key":"l","token":17}}"#, r#""renewed""#);
    let renew_high = (r#"{"renew":{"key":"l","token":23}}"#, r#""renewed""#);
    let cases: &[(&[(&str, &str)], i32)] = &[
        (&[(acquire, &zero), (acquire, &low), renew_low, (acquire, &high)], 0),
        (&[(acquire, &low), (acquire, "abandon"), renew_high], 0),
        (&[(acquire, &high), (acquire, &low)], 1),
        (&[(acquire, &low), (acquire, &low)], 1),
        (&[(acquire, &low), renew_high], 1),
        (&[(acquire, &low), (acquire, &high), renew_low], 1),
        (&[(acquire, "abandon"), renew_high, (acquire, &low)], 1),
    ];
    for (operations, code) in cases {
        let told = wavetank(&["check", &file("tokens.jsonl", &in_turn(operations))]);
        assert_eq!(told.code, Some(*code), "{operations:?}: {told:?}");
    }
}

#[test]
fn timestamps_that_show_a_violation_count_however_close_they_are() {
    let lines = history("null");
    let lines = Vec::from_iter(lines.lines());
    // The write is read as well, so that only the timestamps stand against a pass.
    let later =
        lines[2..].join("\n").replace(":2,", ":3,").replace("_ns\":", "_ns\":1").replace("null", "\"1\"");
    let text = [lines[2], lines[3], lines[0], lines[1], &later, ""].join("\n");
    wavetank(&["check", &file("close.jsonl", &text)]).exited(3).says("show a violation").says(": --by-time");
}

#[test]
fn a_register_may_hold_a_keyword() {
    let begin = answered("read", "nil", ":nil") + &answered("cas", "[:nil :on]", "[:nil :on]");
    let check = |found: &str, options: &[&str]| {
        let keywords = file("keywords.txt", &(begin.clone() + &answered("read", "nil", found)));
        wavetank(&[&["check", &keywords], options].concat())
    };
    check(":on", &[]).exited(1).says("the verdict is linearizable. Check with: --initial :nil");
    for (found, code) in [(":on", 0), (":nil", 1), ("\":on\"", 1)] {
        check(found, &["--initial", ":nil"]).exited(code);
    }
}
