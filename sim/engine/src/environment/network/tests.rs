//! Tests of each network fault, and of each action on messages.

use std::collections::BTreeSet;

use super::*;
use crate::environment::choices::Random;

fn server(number: u64) -> Endpoint {
    Endpoint::Server(NodeId::new(number).unwrap())
}

fn quiet() -> Choices {
    Choices::quiet()
}

fn small<P>(_: &P) -> Size {
    Size::Message(1)
}

/// The name of the message to n2 that this event sent, or of a copy of it.
fn to_n2(event: u64, copy: u32) -> MessageId {
    MessageId { event, to: server(2), nth: 0, copy }
}

/// Sends on a link without faults. The payload is the event.
fn send(network: &mut Network<u64>, from: u64, to: u64, payload: u64) -> MessageId {
    match network.send((payload, Time::ZERO), [server(from), server(to)], payload, small, &mut quiet()) {
        Sent::InFlight { message: (id, _), copy: None } => id,
        sent => panic!("{sent:?}"),
    }
}

fn deliver(network: &mut Network<u64>, id: MessageId) -> u64 {
    match network.deliver(id, Time(1)) {
        Delivery::Delivered(_, payload) => payload,
        delivery => panic!("{delivery:?}"),
    }
}

#[test]
fn without_faults_it_delivers_everything_once_after_a_millisecond() {
    let mut network = Network::new(NetworkOptions::default());
    let client = Endpoint::Client(ClientId(1));
    let sent =
        network.send((7, Time(5)), [client, server(1)], "put", small, &mut Choices::new(Random::new(1)));
    let id = MessageId { event: 7, to: server(1), nth: 0, copy: 0 };
    assert_eq!(sent.in_flight().collect::<Vec<_>>(), [(id, Time(1_000_005))]);
    let message = network.message(id).unwrap().clone();
    assert_eq!((message.from, message.to, message.payload), (client, server(1), "put"));
    assert_eq!(network.deliver(id, message.due), Delivery::Delivered(client, "put"));
    assert_eq!(network.deliver(id, Time(1_000_005)), Delivery::Gone);
    assert!(network.slots.is_empty());
    let expected = NetworkCounters { sent: 1, delivered: 1, ..NetworkCounters::default() };
    assert_eq!(network.counters(), expected);
}

#[test]
fn a_cut_drops_the_messages_of_one_direction_while_it_lasts() {
    let mut network = Network::new(NetworkOptions::default());
    let [early, late] = [1, 2].map(|payload| send(&mut network, 1, 2, payload));
    let back = send(&mut network, 2, 1, 3);
    network.cut(server(1), server(2));
    assert!(network.is_cut(server(1), server(2)) && !network.is_cut(server(2), server(1)));
    let refused = network.send((4, Time(1)), [server(1), server(2)], 4, small, &mut quiet());
    assert_eq!(refused, Sent::Dropped(DropReason::Cut));
    assert_eq!(refused.in_flight().count(), 0);
    assert_eq!(network.deliver(early, Time(1)), Delivery::Cut);
    assert_eq!(network.deliver(early, Time(1)), Delivery::Gone);
    assert_eq!(deliver(&mut network, back), 3);
    network.heal(server(1), server(2));
    assert_eq!(deliver(&mut network, late), 2);
    let counters = network.counters();
    assert_eq!((counters.cut_at_send, counters.cut_in_flight, counters.delivered), (1, 1, 2));
}

#[test]
fn healing_all_mends_every_link_and_loopback_is_never_cut() {
    let mut network = Network::new(NetworkOptions::default());
    for (from, to) in [(1, 2), (2, 3), (1, 1)] {
        network.cut(server(from), server(to));
    }
    assert!(!network.is_cut(server(1), server(1)));
    let own = send(&mut network, 1, 1, 7);
    assert_eq!(deliver(&mut network, own), 7);
    network.heal_all();
    assert!(!network.is_cut(server(1), server(2)) && !network.is_cut(server(2), server(3)));
}

#[test]
fn a_full_link_drops_and_takes_no_second_copy() {
    let options =
        NetworkOptions { capacity: Some(2), duplicate_permille: 1_000, ..NetworkOptions::default() };
    let mut network = Network::new(options);
    let sent = network.send((1, Time::ZERO), [server(1), server(2)], 1, small, &mut quiet());
    assert_eq!(sent.in_flight().count(), 2);
    let full = network.send((2, Time::ZERO), [server(1), server(2)], 2, small, &mut quiet());
    assert_eq!(full, Sent::Dropped(DropReason::QueueFull));
    assert_eq!(
        network.send((3, Time::ZERO), [server(2), server(1)], 3, small, &mut quiet()).in_flight().count(),
        2
    );
    deliver(&mut network, to_n2(1, 1));
    let half = network.send((4, Time::ZERO), [server(1), server(2)], 4, small, &mut quiet());
    assert_eq!(half.in_flight().count(), 1);
    assert_eq!(network.counters().queue_full, 1);
}

#[test]
fn a_duplicate_counts_once_it_is_seen_twice() {
    let options = NetworkOptions { duplicate_permille: 1_000, ..NetworkOptions::default() };
    let mut network = Network::new(options);
    for payload in 0..2 {
        network.send((payload, Time::ZERO), [server(1), server(2)], payload, small, &mut quiet());
    }
    assert_eq!(deliver(&mut network, to_n2(0, 1)), 0);
    assert_eq!(network.counters().duplicated, 0, "one copy alone is the message itself");
    assert_eq!(deliver(&mut network, to_n2(0, 0)), 0);
    assert_eq!(network.counters().duplicated, 1);
    network.drop_message(to_n2(1, 0)).unwrap();
    assert_eq!(deliver(&mut network, to_n2(1, 1)), 1);
    assert_eq!(network.counters().duplicated, 1, "its twin never arrived");
    assert!(network.copies.is_empty());
}

#[test]
fn an_overtaken_message_is_counted_as_reordered() {
    let mut network = Network::new(NetworkOptions::default());
    let [first, second, third] = [1, 2, 3].map(|payload| send(&mut network, 1, 2, payload));
    let elsewhere = send(&mut network, 1, 3, 4);
    deliver(&mut network, elsewhere);
    deliver(&mut network, second);
    assert_eq!(network.counters().reordered, 0, "nothing has arrived late yet");
    deliver(&mut network, first);
    assert_eq!(network.counters().reordered, 1);
    deliver(&mut network, third);
    assert_eq!(network.counters().reordered, 1);
}

#[test]
fn a_late_copy_is_a_duplicate_and_not_a_reordering() {
    let mut network = Network::new(NetworkOptions::default());
    let first = send(&mut network, 1, 2, 1);
    let copy = network.duplicate_message(first).unwrap();
    let second = send(&mut network, 1, 2, 2);
    for id in [first, second, copy] {
        deliver(&mut network, id);
    }
    assert_eq!((network.counters().duplicated, network.counters().reordered), (1, 0));
}

#[test]
fn messages_are_held_released_moved_and_dropped_by_hand() {
    let mut network = Network::new(NetworkOptions::default());
    let [first, second] = [1, 2].map(|payload| send(&mut network, 1, 2, payload));
    let other = send(&mut network, 2, 1, 3);
    assert!(network.hold(first));
    assert_eq!(network.deliver(first, Time(1)), Delivery::Held);
    assert!(network.message(first).unwrap().held);
    let ids = network.on_link(server(1), server(2)).map(|message| message.id).collect::<Vec<_>>();
    assert_eq!(ids, [first, second]);
    assert_eq!(network.in_flight().last().unwrap().id, other);
    assert!(network.release(first) && network.set_due(first, Time(9)));
    assert_eq!(network.message(first).unwrap().due, Time(9));
    assert_eq!(deliver(&mut network, first), 1);
    assert_eq!(network.drop_message(second).unwrap().payload, 2);
    assert_eq!(network.len(), 1);
    assert!(!network.hold(second) && !network.release(second) && !network.set_due(second, Time(9)));
    assert_eq!(network.duplicate_message(second), None);
    assert_eq!(network.drop_message(second), None);
}

#[test]
fn latencies_are_drawn_per_link_and_reorder() {
    let options = NetworkOptions {
        latency_min: Span::from_millis(2),
        latency_mean: Span::from_millis(12),
        ..NetworkOptions::default()
    };
    let run = |disturbance: u64| {
        let mut network = Network::new(options.clone());
        let mut choices = Choices::new(Random::new(5));
        let mut due = Vec::new();
        for payload in 0..100 {
            let sent =
                network.send((payload, Time::ZERO), [server(1), server(2)], payload, small, &mut choices);
            due.extend(sent.in_flight());
            for _ in 0..disturbance {
                network.send((payload, Time::ZERO), [server(2), server(1)], payload, small, &mut choices);
            }
        }
        due.iter().map(|(_, due)| *due).collect::<Vec<_>>()
    };
    let due = run(0);
    assert!(due.iter().all(|due| Time::ZERO + Span::from_millis(2) <= *due));
    assert!(!due.is_sorted());
    assert_eq!(due, run(3), "another link shifts nothing here");
}

/// The different latencies of a hundred messages on each of two links.
fn latencies(priorities: Priorities) -> [BTreeSet<Time>; 2] {
    let mut network =
        Network::new(NetworkOptions { priorities: Some(priorities), ..NetworkOptions::default() });
    let mut choices = Choices::new(Random::new(3));
    [2, 3].map(|to| {
        let due = |event| {
            network.send((event, Time::ZERO), [server(1), server(to)], 0, small, &mut choices).in_flight()
        };
        (0..100).flat_map(due).map(|(_, due)| due).collect()
    })
}

#[test]
fn priorities_slow_whole_links_or_single_messages() {
    let [one, other] = latencies(Priorities::OfLinks);
    assert_eq!((one.len(), other.len()), (1, 1));
    assert_ne!(one, other);
    let all = latencies(Priorities::OfMessages);
    assert!(all.iter().all(|latencies| latencies.len() as u64 == PRIORITIES));
}

#[test]
fn every_kind_of_fault_takes_effect_about_as_often_as_asked() {
    let options = NetworkOptions {
        latency_min: Span::from_millis(1),
        latency_mean: Span::from_millis(10),
        tail_permille: 10,
        loss_permille: 100,
        duplicate_permille: 100,
        capacity: None,
        cuts_spare_messages: false,
        priorities: None,
        bandwidth: None,
    };
    let mut network = Network::new(options);
    let mut choices = Choices::new(Random::new(9));
    let mut due = Vec::new();
    for payload in 0..10_000 {
        let now = Time::ZERO + Span::from_millis(1) * payload;
        due.extend(
            network.send((payload, now), [server(1), server(2)], payload, small, &mut choices).in_flight(),
        );
    }
    due.sort_by_key(|(id, due)| (*due, *id));
    for (id, due) in due {
        assert!(matches!(network.deliver(id, due), Delivery::Delivered(..)));
    }
    let NetworkCounters { sent, delivered, lost, duplicated, reordered, .. } = network.counters();
    assert_eq!((sent, delivered), (10_000, sent - lost + duplicated));
    assert!((900..1_100).contains(&lost), "{lost}");
    assert!((800..1_000).contains(&duplicated), "{duplicated}");
    assert!(5_000 < reordered, "{reordered}");
    assert!(network.copies.is_empty() && network.slots.is_empty());
}

#[test]
fn a_tail_takes_ten_to_fifty_times_longer() {
    let options = NetworkOptions { tail_permille: 1_000, ..NetworkOptions::default() };
    let mut network = Network::new(options);
    let mut choices = Choices::new(Random::new(9));
    for payload in 0..1_000 {
        network.send((payload, Time::ZERO), [server(1), server(2)], payload, small, &mut choices);
    }
    let millis = |span: u64| Time::ZERO + Span::from_millis(span);
    let latest = network.in_flight().map(|message| message.due).max().unwrap();
    assert!(network.in_flight().all(|message| millis(10) <= message.due));
    assert!(millis(45) < latest && latest <= millis(50), "{latest}");
}

#[test]
fn options_are_readable_and_misspelt_ones_are_refused() {
    let options: NetworkOptions = ron::from_str(r#"(latency_mean: "5ms", loss_permille: 20)"#).unwrap();
    assert_eq!((options.latency_mean, options.loss_permille), (Span::from_millis(5), 20));
    assert_eq!(options.latency_min, NetworkOptions::default().latency_min);
    assert!(ron::from_str::<NetworkOptions>("(loss_per_mille: 20)").is_err());
}

#[test]
fn a_message_is_named_by_its_cause() {
    let mut network = Network::new(NetworkOptions { loss_permille: 500, ..NetworkOptions::default() });
    let mut choices = Choices::new(Random::new(3));
    let mut names = Vec::new();
    for (event, to) in [(1, 2), (1, 3), (1, 2), (1, 2), (2, 3), (2, 2)] {
        let sent = network.send((event, Time::ZERO), [server(1), server(to)], 0, small, &mut choices);
        names.extend(sent.in_flight().map(|(id, _)| (id.event, id.to, id.nth)));
    }
    // A lost message does not change the names of others.
    let all = [(1, 2, 0), (1, 3, 0), (1, 2, 1), (1, 2, 2), (2, 3, 0), (2, 2, 0)];
    let all = all.map(|(event, to, nth)| (event, server(to), nth));
    assert!(!names.is_empty() && names.len() < all.len(), "{names:?}");
    assert!(names.iter().all(|name| all.contains(name)), "{names:?}");
}

#[test]
fn endpoints_are_written_as_they_are_displayed() {
    for endpoint in [server(3), Endpoint::Client(ClientId(2))] {
        assert_eq!(Endpoint::try_from(endpoint.to_string()), Ok(endpoint));
    }
    for text in ["", "n", "n0", "x1", "c-1"] {
        assert!(Endpoint::try_from(text.to_owned()).is_err(), "{text}");
    }
}

#[test]
fn with_a_bandwidth_a_message_waits_for_earlier_ones_of_its_queue() {
    let mut network = Network::new(NetworkOptions { bandwidth: Some(1_000), ..NetworkOptions::default() });
    let mut due_millis = |event, sent_millis, ends, size| {
        let now = Time::ZERO + Span::from_millis(sent_millis);
        let sent = network.send((event, now), ends, (), |()| size, &mut quiet());
        sent.in_flight().next().unwrap().1.0 / 1_000_000
    };
    let link = [server(1), server(2)];
    assert_eq!(due_millis(1, 0, link, Size::Snapshot(500)), 501);
    assert_eq!(due_millis(2, 0, link, Size::Message(10)), 11, "it does not wait for the snapshot");
    assert_eq!(due_millis(3, 5, link, Size::Message(10)), 21);
    assert_eq!(due_millis(4, 5, link, Size::Snapshot(100)), 601);
    assert_eq!(due_millis(5, 5, [server(2), server(1)], Size::Message(10)), 16);
    assert_eq!(due_millis(6, 90, link, Size::Message(10)), 101, "an idle link saves up nothing");
    let from_client = [Endpoint::Client(ClientId(1)), server(1)];
    assert_eq!(due_millis(7, 90, from_client, Size::Message(10)), 91);
}
