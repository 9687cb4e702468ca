//! What the trait `Raft` gives a Raft at its start, and what it says about a wrong use of its context.

use std::{cell::RefCell, collections::BTreeSet};

use wavetank::{
    Failure, Harness,
    raft::{Context, Declaration, Entry, Input, Label, Log, Raft, Role, Start, State, View},
};

use crate::child::assert_says;

thread_local! {
    /// The id and the seed of each server that has started.
    static STARTS: RefCell<Vec<(u64, u64)>> = const { RefCell::new(Vec::new()) };
}

#[derive(Clone, Debug)]
#[expect(dead_code, reason = "traces show the fields")]
struct Ping {
    term: u64,
    filler: Vec<u64>,
    round: u64,
    is_labelled: bool,
}

/// Elects no leader. At its election timeout, it does what its setting `act` says.
struct Probe<const IS_ASYNCHRONOUS: bool> {
    peer: u64,
    act: String,
    round: u64,
    log: Vec<Entry<'static>>,
}

impl<const IS_ASYNCHRONOUS: bool> Raft for Probe<IS_ASYNCHRONOUS> {
    const ASYNCHRONOUS_WRITES: bool = IS_ASYNCHRONOUS;
    type Message = Ping;

    fn declare(declaration: &mut Declaration) {
        declaration.setting("act", ["send"]);
        declaration.setting("round", [1]);
    }

    fn start(Start { id, seed, settings, log, .. }: Start) -> Self {
        STARTS.with_borrow_mut(|starts| starts.push((id, seed)));
        Self {
            peer: if id == 1 { 2 } else { 1 },
            act: settings.get("act"),
            round: settings.get("round"),
            log,
        }
    }

    fn handle(&mut self, input: Input<Ping>, context: &mut Context<Ping>) -> bool {
        let ping = Ping {
            term: 0,
            filler: vec![1_000; 100],
            round: self.round,
            is_labelled: self.act != "unlabelled",
        };
        match (input, &*self.act) {
            (Input::ElectionTimeout, "send_now") => context.send_now(self.peer, ping),
            (Input::ElectionTimeout, "ask" | "ask for ever") | (Input::Durable(_), "ask for ever") => {
                context.when_durable(0);
            }
            (Input::ElectionTimeout, _) => context.send(self.peer, ping),
            _ => return false,
        }
        true
    }

    fn label(ping: &Ping) -> Option<Label> {
        ping.is_labelled.then(|| Label::new("Ping", ping.term))
    }

    fn view(&self) -> View<'_> {
        View::new(Role::Follower, None, 0, self.stored())
    }

    fn stored(&self) -> State<'_> {
        State::new(0, None, Log::of(&self.log, Entry::clone))
    }
}

#[test]
fn seeds_do_not_cancel_against_ids_and_give_each_server_its_own_timeout() {
    Harness::raft::<Probe<false>>()
        .allow_inconclusive(wavetank::harness::Inconclusive::IdleRaft)
        .play(r#"Scenario(story: "Five servers start.", cluster: (voters: 5), script: [settle])"#);
    let starts = STARTS.take();
    let distinct = |value: fn(u64, u64) -> u64| {
        BTreeSet::from_iter(starts.iter().map(|(id, seed)| value(*id, *seed))).len()
    };
    assert_eq!(distinct(|id, seed| seed ^ id), 5);
    assert_eq!(distinct(|id, seed| seed.wrapping_sub(id)), 5);
    assert_eq!(distinct(|_, seed| seed % 10), 5);
    assert!(2 < distinct(|id, seed| seed.wrapping_sub(id) % 10));
}

#[test]
fn each_wrong_use_gets_its_remedy() {
    let synchronous = Harness::raft::<Probe<false>>;
    let asynchronous = Harness::raft::<Probe<true>>;
    for (harness, remedy) in [
        (synchronous().setting("act", ["send_now"]), "Set `Raft::ASYNCHRONOUS_WRITES`"),
        (synchronous().setting("act", ["ask"]), "Set `Raft::ASYNCHRONOUS_WRITES`"),
        (asynchronous().setting("act", ["unlabelled"]), "`Raft::label` must describe every message"),
        (asynchronous().setting("act", ["ask"]), "refuses `Input::Durable`"),
        (asynchronous().setting("act", ["ask for ever"]), "only after a write"),
        (synchronous().setting("round", ["many"]), r#"as `u64`, but its value is "many""#),
    ] {
        let report = harness.try_play("campaign(n1), settle").expect_err(remedy).to_string();
        assert_says(&Vec::from_iter(report.split_whitespace()).join(" "), &["violates Adapter", remedy]);
    }
}

#[test]
fn a_comparison_names_the_field_that_differs_at_the_end_of_a_long_message() {
    let old = Harness::raft::<Probe<false>>().setting("round", [1]).quiet().seeds(0..2);
    let new = Harness::raft::<Probe<false>>().setting("round", [2]);
    let Err(Failure::Diff { report, .. }) = old.try_diff(&new) else { panic!("the builds differ") };
    assert_says(&report, &["with another value in `round`", "with round 1", "with round 2"]);
}
