//! Tests of the store.

use super::*;

fn get(key: &str) -> Command {
    Command::Get { key: key.into() }
}

fn put(key: &str, value: &str) -> Command {
    Command::Put { key: key.into(), value: value.into() }
}

fn cas(key: &str, expected: Option<&str>, value: &str) -> Command {
    Command::Cas { key: key.into(), expected: expected.map(str::to_owned), value: value.into() }
}

fn append(key: &str, value: &str) -> Command {
    Command::Append { key: key.into(), value: value.into() }
}

fn found(value: &str) -> Reply {
    Reply::Value(Some(value.into()))
}

fn apply(kv: &mut Kv, client: u64, sequence: u64, command: &Command) -> Reply {
    let id = RequestId { client: ClientId(client), sequence };
    decode(&kv.apply(id, &encode(command))).unwrap()
}

fn query(kv: &Kv, request: &Command) -> Reply {
    decode(&kv.query(&encode(request))).unwrap()
}

#[test]
fn each_command_has_its_documented_effect() {
    let mut kv = Kv::default();
    let script = [
        (get("x"), Reply::Value(None)),
        (put("x", "1"), Reply::Written),
        (get("x"), found("1")),
        (cas("x", Some("2"), "3"), Reply::CasResult { ok: false, actual: Some("1".into()) }),
        (get("x"), found("1")),
        (cas("x", Some("1"), "3"), Reply::CasResult { ok: true, actual: Some("1".into()) }),
        (get("x"), found("3")),
        (cas("x", None, "4"), Reply::CasResult { ok: false, actual: Some("3".into()) }),
        (cas("y", None, "4"), Reply::CasResult { ok: true, actual: None }),
        (append("y", "5"), Reply::Appended),
        (get("y"), found("45")),
        (append("z", "6"), Reply::Appended),
        (get("z"), found("6")),
    ];
    for (sequence, (command, reply)) in (1..).zip(script) {
        assert_eq!(apply(&mut kv, 1, sequence, &command), reply, "{command}");
        if Kv::is_query(&encode(&command)) {
            assert_eq!(query(&kv, &command), reply, "{command}");
        }
    }
}

#[test]
fn a_retry_gets_the_first_reply_and_takes_no_effect() {
    let mut kv = Kv::default();
    let command = cas("x", None, "1");
    let reply = apply(&mut kv, 1, 1, &command);
    assert_eq!(apply(&mut kv, 2, 1, &put("x", "2")), Reply::Written);
    let before = kv.clone();
    assert_eq!(apply(&mut kv, 1, 1, &command), reply);
    assert_eq!(kv, before);
}

#[test]
fn a_snapshot_is_that_of_its_beginning_in_however_many_steps_it_is_made() {
    let mut kv = Kv::default();
    for number in 0..20 {
        apply(&mut kv, number, 1, &put(&number.to_string(), &"v".repeat(number as usize)));
    }
    let whole = kv.snapshot();
    for bytes in [0, 1, 50, usize::MAX] {
        let mut kv = kv.clone();
        let (mut steps, mut snapshot, mut count) = (kv.begin_snapshot(), Vec::new(), 1);
        while !steps.write_on(&mut snapshot, bytes) {
            apply(&mut kv, 1, count + 1, &put(&count.to_string(), "later"));
            count += 1;
        }
        assert_eq!((snapshot == whole, bytes < 50), (true, 20 < count), "{count} steps");
    }
}

#[test]
fn the_tag_of_a_long_value_is_made_like_that_of_a_short_one() {
    for length in [LONG - 1, LONG, 5 * LONG] {
        let value = "v".repeat(length);
        let whole = [&[0, 1, 0, 0, 0, 0, 0, 0, 0, b'k'][..], value.as_bytes()].concat();
        assert_eq!(tag("k", &value), xxh3_128(&whole));
    }
}

#[test]
fn a_request_older_than_the_last_is_stale_and_takes_no_effect() {
    let mut kv = Kv::default();
    assert_eq!(apply(&mut kv, 1, 3, &put("x", "new")), Reply::Written);
    let before = kv.clone();
    assert_eq!(apply(&mut kv, 1, 2, &put("x", "old")), stale());
    assert_eq!(kv, before);
}

#[test]
fn malformed_bytes_in_the_log_take_no_effect() {
    let mut kv = Kv::default();
    apply(&mut kv, 1, 1, &put("x", "1"));
    let before = kv.clone();
    let id = RequestId { client: ClientId(1), sequence: 2 };
    for bytes in [&[][..], &[9], &[1, 200], &[0xff; 40], &[1, 1, b'x', 1, 0xff]] {
        assert_eq!(kv.apply(id, bytes), encode(&malformed()), "{bytes:?}");
        assert_eq!(kv.query(bytes), encode(&malformed()), "{bytes:?}");
        assert!(!Kv::is_query(bytes), "{bytes:?}");
    }
    assert_eq!(kv, before);
    assert_eq!(apply(&mut kv, 1, 2, &get("x")), found("1"), "the number was not used up");
}

#[test]
fn decoding_any_bytes_never_panics_and_encoding_is_undone_by_it() {
    for command in [get("x"), put("", ""), cas("x", None, "1"), cas("x", Some(""), "é"), append("k", "v")] {
        let bytes = encode(&command);
        assert_eq!(decode(&bytes), Ok(command.clone()));
        for cut in 0..bytes.len() {
            assert!(decode::<Command>(&bytes[..cut]).is_err(), "{command} cut to {cut}");
        }
        let longer = [&bytes[..], &[0]].concat();
        assert_eq!(decode::<Command>(&longer), Err("1 trailing bytes".to_owned()));
        for (position, value) in (0..bytes.len()).flat_map(|position| (0..=255).map(move |v| (position, v))) {
            let mut changed = bytes.to_vec();
            changed[position] = value;
            drop(decode::<Command>(&changed));
            drop(decode::<Reply>(&changed));
        }
    }
    for reply in [
        Reply::Value(None),
        found("1"),
        Reply::Written,
        Reply::CasResult { ok: true, actual: None },
        Reply::CasFailed,
        Reply::Appended,
        stale(),
        malformed(),
    ] {
        assert_eq!(decode(&encode(&reply)), Ok(reply));
    }
}

#[test]
fn only_a_get_is_a_query() {
    assert!(Kv::is_query(&encode(&get("x"))));
    let mut kv = Kv::default();
    for command in [put("x", "1"), cas("x", None, "1"), append("x", "1")] {
        assert!(!Kv::is_query(&encode(&command)), "{command}");
        assert_eq!(query(&kv, &command), malformed(), "{command}");
    }
    assert_eq!(kv, Kv::default());
    apply(&mut kv, 1, 1, &put("x", "1"));
    assert_eq!(query(&kv, &get("x")), found("1"));
}

#[test]
fn equal_states_have_equal_digests_however_they_were_reached() {
    let mut one = Kv::default();
    apply(&mut one, 1, 1, &put("x", "1"));
    apply(&mut one, 1, 2, &put("y", "23"));
    apply(&mut one, 2, 7, &put("x", "4"));
    let mut other = Kv::default();
    apply(&mut other, 2, 1, &append("y", "2"));
    apply(&mut other, 2, 2, &append("y", "3"));
    apply(&mut other, 2, 6, &put("x", "9"));
    apply(&mut other, 2, 7, &put("x", "4"));
    apply(&mut other, 1, 2, &put("y", "23"));
    assert_eq!(one, other);
    assert_eq!(one.digest(), other.digest());
}

#[test]
fn any_difference_changes_the_digest() {
    let state = |client, sequence, command: &Command, extra: Option<&Command>| {
        let mut kv = Kv::default();
        if let Some(extra) = extra {
            apply(&mut kv, 9, 9, extra);
        }
        apply(&mut kv, client, sequence, command);
        kv
    };
    let states = [
        Kv::default(),
        state(1, 1, &put("x", "1"), None),
        // The value, the key, and where one ends and the other begins.
        state(1, 1, &put("x", "2"), None),
        state(1, 1, &put("y", "1"), None),
        state(1, 1, &put("x1", ""), None),
        state(1, 1, &put("", "x1"), None),
        // The client, the sequence, the reply.
        state(2, 1, &put("x", "1"), None),
        state(1, 2, &put("x", "1"), None),
        state(1, 1, &append("x", "1"), None),
        state(1, 1, &cas("x", None, "1"), None),
        // A session that holds a reply but wrote nothing.
        state(1, 1, &get("x"), None),
        state(1, 1, &put("x", "1"), Some(&get("x"))),
        state(1, 1, &put("x", "1"), Some(&put("y", "1"))),
    ];
    for (index, one) in states.iter().enumerate() {
        for other in &states[..index] {
            assert_ne!(one, other);
            assert_ne!(one.digest(), other.digest(), "{one:?}\n{other:?}");
        }
    }
}

#[test]
fn a_store_is_restored_with_its_sessions_and_its_digest() {
    let mut kv = Kv::default();
    apply(&mut kv, 1, 3, &put("x", "1"));
    apply(&mut kv, 2, 1, &append("y", "2"));
    let mut restored = Kv::default();
    apply(&mut restored, 9, 9, &put("z", "gone"));
    restored.restore(&kv.snapshot()).unwrap();
    assert_eq!((&restored, restored.digest()), (&kv, kv.digest()));
    assert_eq!(apply(&mut restored, 2, 1, &append("y", "2")), Reply::Appended, "the first reply again");
    assert_eq!(restored, kv, "a retry takes no effect");
    restored.restore(&Kv::default().snapshot()).unwrap();
    assert_eq!(restored, Kv::default());
}

#[test]
fn a_malformed_snapshot_changes_nothing() {
    let mut kv = Kv::default();
    apply(&mut kv, 1, 1, &put("x", "1"));
    let (before, snapshot) = (kv.clone(), kv.snapshot());
    for len in 0..snapshot.len() {
        assert!(kv.restore(&snapshot[..len]).is_err(), "cut to {len} bytes");
    }
    assert!(kv.restore(&[&snapshot[..], &[0]].concat()).is_err());
    assert_eq!(kv, before);
}

#[test]
fn the_digest_is_the_same_on_every_machine() {
    let mut kv = Kv::default();
    apply(&mut kv, 1, 1, &put("x", "1"));
    apply(&mut kv, 2, 1, &append("y", "2"));
    assert_eq!(kv.digest(), 0x9d3a_57f7_3f40_fcf6_d228_09c9_1aa8_8e94);
}

#[test]
fn commands_and_replies_read_well_in_a_trace() {
    let shown = [get("x"), put("x", "1"), cas("x", Some("1"), "2"), cas("x", None, "2"), append("x", "a")]
        .map(|command| command.to_string());
    assert_eq!(shown, ["get x", "put x=1", "cas x 1→2", "cas x ∅→2", "append x+=a"]);
    let shown = [
        Reply::Value(Some("1".into())),
        Reply::Value(None),
        Reply::CasResult { ok: true, actual: Some("1".into()) },
        Reply::CasResult { ok: false, actual: None },
    ]
    .map(|reply| reply.to_string());
    assert_eq!(shown, ["1", "∅", "swapped", "not swapped, was ∅"]);
}

#[test]
fn a_key_that_is_deleted_holds_nothing() {
    let mut kv = Kv::default();
    let before = kv.digest();
    apply(&mut kv, 1, 1, &put("x", "1"));
    assert_eq!(apply(&mut kv, 1, 2, &Command::Delete { key: "x".into() }), Reply::Written);
    assert_eq!(query(&kv, &get("x")), Reply::Value(None));
    assert_ne!(kv.digest(), before, "the session is there");
}

fn serve(kv: &mut Kv, client: ClientId, sequence: u64, request: &Request) -> Reply {
    decode(&kv.apply(RequestId { client, sequence }, &request.encode())).unwrap()
}

#[test]
fn the_sessions_of_a_server_end_with_the_first_request_of_its_next_incarnation() {
    let server = NodeId::new(2).unwrap();
    let client = |incarnation, slot| client_of(server, incarnation, slot).unwrap();
    assert_eq!((server_of(client(1, 0)), server_of(ClientId(9))), (Some(server), None));
    let append = Request::Command(append("x", "1"));
    let mut kv = Kv::default();
    apply(&mut kv, 9, 1, &put("y", "1"));
    let other = client_of(NodeId::new(3).unwrap(), 7, 0).unwrap();
    for client in [client(1, 0), client(1, 5), other] {
        assert_eq!(serve(&mut kv, client, 4, &append), Reply::Appended);
    }
    assert_eq!(kv.sessions.len(), 4);
    assert_eq!(serve(&mut kv, client(2, 0), 1, &append), Reply::Appended);
    let left = kv.sessions.keys().copied().collect::<Vec<_>>();
    assert_eq!(left, [ClientId(9), client(2, 0), other], "others' sessions stay");
    // Requests of the earlier incarnation now come too late, even with a new number.
    let before = kv.clone();
    for sequence in [4, 5] {
        assert_eq!(serve(&mut kv, client(1, 5), sequence, &append), stale());
    }
    assert_eq!(kv, before);
    let mut restored = Kv::default();
    restored.restore(&kv.snapshot()).unwrap();
    assert_eq!((&restored, restored.digest()), (&kv, kv.digest()));
}

#[test]
fn requests_of_several_clients_under_one_key_take_effect_once() {
    let once = |key: &str, value| {
        Request::Server(ServerRequest::Execute {
            command: append("x", value),
            condition: None,
            once: Some(key.into()),
        })
    };
    let mut kv = Kv::default();
    for client in 1..4 {
        assert_eq!(serve(&mut kv, ClientId(client), 1, &once("a", "1")), Reply::Appended);
    }
    assert_eq!(serve(&mut kv, ClientId(1), 2, &once("a", "2")), other_request());
    assert_eq!(serve(&mut kv, ClientId(1), 3, &once("b", "2")), Reply::Appended);
    assert_eq!(kv.value("x"), Some("12"));
    let mut restored = Kv::default();
    restored.restore(&kv.snapshot()).unwrap();
    assert_eq!((&restored, restored.digest()), (&kv, kv.digest()));
    assert_eq!(serve(&mut restored, ClientId(5), 1, &once("a", "1")), Reply::Appended);
    assert_eq!(restored.value("x"), Some("12"));
}

#[test]
fn a_condition_holds_for_a_value_and_is_evaluated_once() {
    let mut kv = Kv::default();
    apply(&mut kv, 1, 1, &put("x", "1"));
    let write = |value: &str, tag, once: Option<&str>| {
        Request::Server(ServerRequest::Execute {
            command: put("x", value),
            condition: Some(Condition { key: "x".into(), tag }),
            once: once.map(str::to_owned),
        })
    };
    let refused = Reply::CasResult { ok: false, actual: None };
    let first = Some(tag("x", "1"));
    assert_eq!(serve(&mut kv, ClientId(1), 2, &write("2", first, Some("a"))), Reply::Written);
    // The first attempt has changed the value. The retry gets its reply, although the condition no
    // longer holds.
    assert_eq!(serve(&mut kv, ClientId(2), 1, &write("2", first, Some("a"))), Reply::Written);
    assert_eq!(serve(&mut kv, ClientId(2), 2, &write("3", first, None)), refused);
    assert_eq!(serve(&mut kv, ClientId(2), 3, &write("4", None, None)), Reply::Written);
    apply(&mut kv, 1, 3, &Command::Delete { key: "x".into() });
    assert_eq!(serve(&mut kv, ClientId(2), 4, &write("5", None, None)), refused);
}

#[test]
fn the_oldest_keys_are_forgotten() {
    let once = |number: usize| {
        Request::Server(ServerRequest::Execute {
            command: append("x", "1"),
            condition: None,
            once: Some(number.to_string()),
        })
    };
    let mut kv = Kv::default();
    for (number, sequence) in (0..=KEYS_REMEMBERED).zip(1..) {
        serve(&mut kv, ClientId(1), sequence, &once(number));
    }
    let length = |kv: &Kv| kv.value("x").map_or(0, str::len);
    assert_eq!(length(&kv), KEYS_REMEMBERED + 1);
    serve(&mut kv, ClientId(2), 1, &once(1));
    assert_eq!(length(&kv), KEYS_REMEMBERED + 1, "the second one is known");
    serve(&mut kv, ClientId(2), 2, &once(0));
    assert_eq!(length(&kv), KEYS_REMEMBERED + 2, "the first one is not");
}

#[test]
fn keys_are_listed_by_prefix_page_by_page() {
    let mut kv = Kv::default();
    for (key, sequence) in ["a", "b1", "b2", "b3", "c"].into_iter().zip(1..) {
        apply(&mut kv, 1, sequence, &put(key, "v"));
    }
    let list = |prefix: &str, after: Option<&str>, most| {
        let after = after.map(str::to_owned);
        let request = Request::Server(ServerRequest::List { prefix: prefix.into(), after, most });
        assert!(Kv::is_query(&request.encode()));
        match decode(&kv.query(&request.encode())).unwrap() {
            Reply::Values(values) => values.into_keys().collect::<Vec<_>>(),
            other => panic!("{other}"),
        }
    };
    assert_eq!(list("b", None, 2), ["b1", "b2"]);
    assert_eq!(list("b", Some("b2"), 2), ["b3"]);
    assert_eq!(list("b", Some("a"), 1), ["b1"], "what stands before the prefix is before all");
    assert_eq!(list("", None, 9).len(), 5);
    assert_eq!(list("x", None, 9), [""; 0]);
}

#[test]
fn addresses_that_go_with_a_change_of_members_are_kept() {
    let server = NodeId::new(4).unwrap();
    let known = BTreeMap::from([(server, "10.0.0.4:7200".to_owned())]);
    let mut kv = Kv::default();
    kv.members_changed(&addresses(&known));
    kv.members_changed(b"\xff\xff no addresses");
    assert_eq!(kv.addresses(), &known);
    let mut restored = Kv::default();
    restored.restore(&kv.snapshot()).unwrap();
    assert_eq!((&restored, restored.digest()), (&kv, kv.digest()));
}

fn member(number: u64) -> NodeId {
    NodeId::new(number).unwrap()
}

/// Makes a request in format 2, which names this start of its server.
fn ask(kv: &mut Kv, client: ClientId, sequence: u64, start: u64, command: Command) -> Reply {
    let request = Request::Command(command).encode_of_start(start);
    assert_eq!(Kv::format_of(&request), 2);
    decode(&kv.apply(RequestId { client, sequence }, &request)).unwrap()
}

#[test]
fn a_new_request_is_no_retry_of_one_from_another_start() {
    let mut kv = Kv::default();
    let client = client_of(member(1), 1, 0).unwrap();
    let first = kv.snapshot();
    assert_eq!(ask(&mut kv, client, 1, 7, append("x", "1")), Reply::Appended);
    assert_eq!(ask(&mut kv, client, 1, 7, append("x", "1")), Reply::Appended);
    assert_eq!(ask(&mut kv, client, 1, 8, append("x", "2")), stale());
    // In format 1, nothing tells whether it is the same request.
    assert_eq!(apply(&mut kv, client.0, 1, &append("x", "3")), stale());
    assert_eq!(kv.value("x"), Some("1"));
    let other = client_of(member(1), 1, 1).unwrap();
    assert_eq!(apply(&mut kv, other.0, 1, &append("y", "1")), Reply::Appended);
    assert_eq!(ask(&mut kv, other, 1, 7, append("y", "2")), stale());
    assert_eq!(kv.value("y"), Some("1"));

    let mut restored = Kv::default();
    assert_eq!((kv.format(), restored.format()), (2, 1));
    restored.restore(&kv.snapshot()).unwrap();
    assert_eq!((&restored, restored.digest()), (&kv, kv.digest()));
    restored.restore(&first).unwrap();
    assert_eq!(restored, Kv::default());
}

#[test]
fn an_announcement_ends_with_the_first_request_of_the_members_next_incarnation() {
    let mut kv = Kv::default();
    for number in [1, 2] {
        let (id, command) = Kv::announcement(member(number), 3).unwrap();
        assert_eq!(Kv::format_of(&command), 1);
        kv.apply(id, &command);
    }
    apply(&mut kv, client_of(member(2), 3, 0).unwrap().0, 1, &put("x", "1"));
    assert_eq!([1, 2, 3].map(|number| kv.read_by(member(number))), [2, 2, 1]);
    apply(&mut kv, client_of(member(2), 4, 0).unwrap().0, 1, &put("x", "2"));
    assert_eq!([1, 2, 3].map(|number| kv.read_by(member(number))), [2, 1, 1]);
    assert_eq!(kv.format(), 1, "an announcement is nothing that an earlier version cannot read");
}

#[test]
fn a_later_format_is_refused_by_its_name() {
    let mut kv = Kv::default();
    ask(&mut kv, client_of(member(1), 1, 0).unwrap(), 1, 7, put("x", "1"));
    let mut snapshot = kv.snapshot().to_vec();
    snapshot[10] = 3;
    let refused = kv.clone().restore(&snapshot).unwrap_err();
    assert!(refused.0.contains("has format 3, but this version only supports formats up to 2"), "{refused}");
    for length in 0..snapshot.len() {
        snapshot[10] = 2;
        assert!(kv.restore(&snapshot[..length]).is_err(), "cut to {length} bytes");
    }
}

#[test]
fn a_number_is_registered_once_and_survives_in_snapshots() {
    let mut kv = Kv::default();
    let folder = Registered::Folder(member(3));
    for (of, number) in [(Registered::Cluster, 7), (folder, 8), (Registered::Cluster, 9), (folder, 9)] {
        let (id, request) = registration(of, number);
        assert_eq!(Kv::format_of(&request), 2);
        kv.apply(id, &request);
    }
    let mut restored = Kv::default();
    restored.restore(&kv.snapshot()).unwrap();
    for kv in [kv, restored] {
        assert_eq!((kv.registered(Registered::Cluster), kv.registered(folder)), (Some(7), Some(8)));
        assert_eq!([2, 3].map(|number| kv.knows(member(number))), [false, true]);
    }
}

#[test]
fn a_start_from_an_older_copy_is_recognised() {
    let mut kv = Kv::default();
    let client = |incarnation| client_of(member(2), incarnation, 4).unwrap();
    assert!(!kv.knows(member(2)));
    ask(&mut kv, client(5), 1, 77, append("x", "1"));
    assert!(kv.knows(member(2)) && !kv.knows(member(1)));
    let is_older = |kv: &Kv, incarnation, start| kv.knows_later_start(member(2), incarnation, start);
    assert!(!is_older(&kv, 5, 77), "this very start");
    assert!(!is_older(&kv, 6, 78), "the next one");
    assert!(is_older(&kv, 5, 78), "another one with the same count");
    assert!(is_older(&kv, 4, 77));
    assert!(!kv.knows_later_start(member(3), 1, 1));
}

#[test]
fn the_contents_of_a_store_are_rendered_as_text() {
    let mut kv = Kv::default();
    apply(&mut kv, 2, 7, &put("x", "1"));
    kv.members_changed(&addresses(&BTreeMap::from([(member(4), "there".to_owned())])));
    let told = kv.contents().into_iter().map(|(name, value)| format!("{name}: {value}"));
    let expected = ["key x: 1", "the address of n4: there", "the session of c2: #7 written"];
    assert_eq!(told.collect::<Vec<_>>(), expected);
}
