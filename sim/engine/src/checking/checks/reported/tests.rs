//! Feeds facts to a group, and reads which rules they break.

use wavetank_process::service::GroupFact;

use super::*;
use crate::checking::checks::FailureCause;

/// A group of three members that have started, and whose election timeout is a second.
struct Bench {
    group: Group,
    uptime: Duration,
    writes: u64,
    /// Each change from this write on is not durable.
    first_unsynced: u64,
    found: Vec<(&'static str, FailureCause)>,
}

#[derive(Clone, Copy)]
enum Ending {
    Kill,
    PowerLoss,
}

impl Bench {
    fn new() -> Self {
        let mut bench = Self {
            group: Group::default(),
            uptime: Duration::ZERO,
            writes: 0,
            first_unsynced: u64::MAX,
            found: Vec::new(),
        };
        for server in 1..=3 {
            bench.report(&[&format!(r#"{server} "fact":"started","id":{server},"term":1"#)]);
        }
        bench
    }

    /// Each line has a server's number, and a fact without its braces. A write follows each fact.
    fn report(&mut self, lines: &[&str]) -> &mut Self {
        for line in lines {
            let (server, fields) = line.split_once(' ').unwrap();
            self.writes += 1;
            let reporter = Reporter {
                server: NodeId::new(server.parse().unwrap()).unwrap(),
                moment: Moment { next_write: self.writes, ..Moment::default() },
                uptime: self.uptime,
                election_timeout: Duration::from_secs(1),
                in_memory: false,
                may_lose_state: false,
                lack: &|_, change| (self.first_unsynced <= change.next_write).then_some(Loss::NotSynced),
            };
            let fact = GroupFact::parse(&format!("{{{fields}}}")).unwrap().fact;
            for (property, finding) in self.group.check(&fact, &reporter).unwrap().findings {
                if let Finding::Violated(details) = finding {
                    self.found.push((property.rule.map_or(property.check, |rule| rule.name), details.cause));
                }
            }
        }
        self
    }

    fn stop_syncing(&mut self) -> &mut Self {
        self.first_unsynced = self.writes + 1;
        self
    }

    fn end_n1(&mut self, ending: Ending) -> &mut Self {
        if let Ending::PowerLoss = ending {
            self.group.note_power_loss(NodeId::new(1).unwrap());
        }
        self
    }

    /// Lets time pass, after which n1 and n2 report a fact that changes nothing.
    fn wait(&mut self, seconds: u64) -> &mut Self {
        self.uptime += Duration::from_secs(seconds);
        self.report(&[r#"1 "fact":"committed","index":0"#, r#"2 "fact":"committed","index":0"#])
    }

    fn rules(&self) -> Vec<&'static str> {
        self.found.iter().map(|(rule, _)| *rule).collect()
    }

    fn kinds(&self) -> Vec<&str> {
        self.found.iter().filter_map(|(_, cause)| cause.kind()).collect()
    }
}

/// Returns the rules or checks that these facts violate, if every sync is instant.
fn violations(lines: &[&str]) -> Vec<&'static str> {
    Bench::new().report(lines).rules()
}

const APPENDS: &str = r#"1 "fact":"appended","index":1,"term":1"#;
const ACKNOWLEDGES: &[&str] = &[
    r#"1 "fact":"promised","promise":{"term":1,"holds":1}"#,
    r#"2 "fact":"arrived","from":1,"promise":{"term":1,"holds":1}"#,
];
const RECOVERS_ENTRY: &str = r#"1 "fact":"started","id":1,"term":1,"entries":[{"index":1,"term":1}]"#;

#[test]
fn what_is_recovered_after_a_kill_is_no_more_durable_than_before() {
    let after = |ending| {
        let mut bench = Bench::new();
        bench.stop_syncing().report(&[APPENDS]).end_n1(ending);
        bench.report(&[RECOVERS_ENTRY, RECOVERS_ENTRY]).report(ACKNOWLEDGES).rules()
    };
    assert_eq!(after(Ending::Kill), ["written-before-sent"]);
    assert!(after(Ending::PowerLoss).is_empty());
}

#[test]
fn a_recovered_entry_may_be_from_before_its_removal() {
    let mut bench = Bench::new();
    bench.report(&[APPENDS]).stop_syncing();
    bench.report(&[r#"1 "fact":"removed","from":1"#, APPENDS, RECOVERS_ENTRY]).report(ACKNOWLEDGES);
    assert!(bench.rules().is_empty());
}

#[test]
fn removed_entries_must_not_return_behind_their_replacement() {
    let first_kind = |recovered: &str| {
        let mut bench = Bench::new();
        bench.report(&[APPENDS, r#"1 "fact":"appended","index":2,"term":1"#]).report(&[
            r#"1 "fact":"state","term":2,"role":"follower""#,
            r#"1 "fact":"appended","index":1,"term":2"#,
            &format!(r#"1 "fact":"started","id":1,"term":2,"entries":[{recovered}]"#),
        ]);
        bench.kinds().first().copied().unwrap_or_default().to_owned()
    };
    assert_eq!(first_kind(r#"{"index":1,"term":2}"#), "");
    assert_eq!(first_kind(r#"{"index":1,"term":1},{"index":2,"term":1}"#), "");
    assert_eq!(first_kind(r#"{"index":1,"term":2},{"index":2,"term":1}"#), "predecessors-differ");
}

#[test]
fn a_snapshot_may_be_synced_between_its_beginning_and_its_report() {
    let kinds = |begun: &str| {
        let mut bench = Bench::new();
        bench.report(&[&format!(r#"1 "fact":"snapshot_begun",{begun}"#)]).stop_syncing();
        bench.report(&[r#"1 "fact":"snapshot","index":1,"term":1"#]).report(ACKNOWLEDGES).kinds().join(" ")
    };
    assert_eq!(kinds(r#""index":1,"term":1"#), "");
    assert_eq!(kinds(r#""index":2,"term":1"#), "snapshot-not-synced");
}

#[test]
fn a_snapshot_that_was_stored_but_not_reported_replaces_conflicting_entries() {
    let kinds = |begun: &str| {
        let mut bench = Bench::new();
        bench.report(&[APPENDS]).report(ACKNOWLEDGES).report(&[
            r#"1 "fact":"state","term":2,"role":"follower""#,
            &format!(r#"1 "fact":"snapshot_begun",{begun}"#),
            r#"1 "fact":"started","id":1,"term":2,"snapshot":{"index":1,"term":2}"#,
        ]);
        bench.kinds().join(" ")
    };
    assert_eq!(kinds(r#""index":1,"term":2"#), "");
    assert_eq!(kinds(r#""index":2,"term":2"#), "entries-lost");
}

#[test]
fn a_signature_names_what_is_lost_and_how() {
    let restarts = |ending, state: &str| {
        let mut bench = Bench::new();
        bench.report(&[APPENDS]).report(ACKNOWLEDGES).report(&[
            r#"1 "fact":"state","term":2,"vote":2,"role":"follower""#,
            r#"1 "fact":"promised","promise":{"term":2,"vote":2}"#,
            r#"2 "fact":"arrived","from":1,"promise":{"term":2,"vote":2}"#,
        ]);
        bench.end_n1(ending).report(&[&format!(r#"1 "fact":"started","id":1,{state}"#)]);
        let (_, cause) = bench.found.remove(0);
        format!("{} {}", cause.kind().unwrap(), cause.symptom().unwrap())
    };
    let entries = r#""entries":[{"index":1,"term":1}]"#;
    assert_eq!(restarts(Ending::Kill, r#""term":2,"vote":2"#), "entries-lost after-restart");
    assert_eq!(restarts(Ending::PowerLoss, r#""term":2,"vote":2"#), "entries-lost after-power-loss");
    assert_eq!(restarts(Ending::Kill, &format!(r#""term":2,{entries}"#)), "vote-lost after-restart");
    assert_eq!(restarts(Ending::Kill, &format!(r#""term":1,{entries}"#)), "term-lost after-restart");
}

/// n1 has the voters 1 and 2 at index 1. n2 has reached that index, and has these voters.
fn with_voters_of_n2(voters: &str) -> Bench {
    let mut bench = Bench::new();
    for (server, voters) in [(1, "[1,2]"), (2, voters)] {
        bench.report(&[
            &format!(r#"{server} "fact":"appended","index":1,"term":1"#),
            &format!(r#"{server} "fact":"members","voters":{voters}"#),
            &format!(r#"{server} "fact":"committed","index":1"#),
        ]);
    }
    bench
}

#[test]
fn members_agree_in_any_order() {
    assert!(with_voters_of_n2("[2,1]").wait(10).rules().is_empty());
    assert_eq!(with_voters_of_n2("[1,2,3]").wait(10).rules(), ["members-agree"]);
    assert_eq!(with_voters_of_n2(r#"[1,2],"learners":[3]"#).wait(10).rules(), ["members-agree"]);
}

#[test]
fn a_member_may_apply_a_change_a_moment_after_it_has_reported_the_commit() {
    let mut bench = with_voters_of_n2("[1,2,3]");
    bench.wait(1).report(&[r#"2 "fact":"members","voters":[1,2]"#]).wait(10);
    assert!(bench.rules().is_empty());
}

#[test]
fn a_member_may_apply_a_change_a_moment_before_it_reports_the_commit() {
    let mut bench = with_voters_of_n2("[1,2]");
    bench
        .wait(10)
        .report(&[r#"2 "fact":"members","voters":[2]"#, r#"2 "fact":"appended","index":2,"term":1"#]);
    bench.wait(1).report(&[r#"2 "fact":"committed","index":2"#]).wait(10);
    assert!(bench.rules().is_empty());
}

#[test]
fn a_member_may_start_with_the_configuration_of_a_later_index() {
    let rules = |highest_index: u64| {
        let mut bench = with_voters_of_n2("[1,2]");
        bench.group.highest_index = LogIndex(highest_index);
        bench.wait(10).report(&[
            RECOVERS_ENTRY,
            r#"1 "fact":"members","voters":[1]"#,
            r#"1 "fact":"committed","index":1"#,
        ]);
        bench.wait(10).rules()
    };
    assert!(rules(2).is_empty());
    assert_eq!(rules(1), ["members-agree"]);
}

#[test]
fn only_a_leader_from_before_the_commit_may_overwrite_an_acknowledged_entry() {
    let overwritten_in = |term: u64| {
        violations(&[
            r#"1 "fact":"appended","index":1,"term":1"#,
            r#"2 "fact":"appended","index":1,"term":1"#,
            r#"2 "fact":"promised","promise":{"term":1,"holds":1}"#,
            r#"1 "fact":"arrived","from":2,"promise":{"term":1,"holds":1}"#,
            r#"1 "fact":"state","term":3,"role":"leader""#,
            r#"1 "fact":"committed","index":1"#,
            &format!(r#"2 "fact":"state","term":{term},"role":"follower""#),
            r#"2 "fact":"removed","from":1"#,
        ])
    };
    assert!(overwritten_in(2).is_empty());
    assert_eq!(overwritten_in(3), ["committed-kept"]);
}

#[test]
fn a_promise_below_a_snapshot_is_kept_by_the_entries_that_it_covers() {
    let restarted_with = |entries: &str| {
        violations(&[
            r#"1 "fact":"appended","index":1,"term":1"#,
            r#"1 "fact":"appended","index":2,"term":1"#,
            r#"1 "fact":"snapshot","index":2,"term":1"#,
            r#"1 "fact":"promised","promise":{"term":1,"holds":1}"#,
            r#"2 "fact":"arrived","from":1,"promise":{"term":1,"holds":1}"#,
            &format!(r#"1 "fact":"started","id":1,"term":1,"entries":[{entries}]"#),
        ])
    };
    assert!(restarted_with(r#"{"index":1,"term":1},{"index":2,"term":1}"#).is_empty());
    assert_eq!(restarted_with(""), ["promise-kept"]);
}

#[test]
fn a_gap_breaks_only_its_own_rule() {
    let lines = [
        r#"1 "fact":"appended","index":2,"term":1"#,
        r#"2 "fact":"appended","index":1,"term":1"#,
        r#"2 "fact":"appended","index":2,"term":2"#,
        r#"2 "fact":"committed","index":2"#,
        r#"1 "fact":"committed","index":2"#,
    ];
    assert_eq!(violations(&lines), ["log-contiguous"]);
}

#[test]
fn a_service_may_allow_exactly_the_rules_that_are_checked() {
    let rules = Vec::from_iter(PROPERTIES.iter().filter_map(|property| Some(property.rule?.name)));
    assert_eq!(rules, wavetank_process::service::FACT_RULES);
}

#[test]
fn servers_are_separate_until_a_configuration_connects_them() {
    let servers = |numbers: [u64; 2]| numbers.into_iter().filter_map(NodeId::new).collect();
    let mut bench = Bench::new();
    bench.report(&[r#"1 "fact":"members","voters":[1,2]"#, r#"3 "fact":"members","voters":[]"#]);
    assert!(!bench.group.may_be_separate(&servers([1, 3])), "n3 may wait to be added");
    bench.report(&[r#"3 "fact":"members","voters":[3]"#]);
    assert!(bench.group.may_be_separate(&servers([1, 3])));
    assert!(!bench.group.may_be_separate(&servers([1, 2])));
    bench.report(&[r#"2 "fact":"members","voters":[2],"learners":[3]"#]);
    assert!(!bench.group.may_be_separate(&servers([1, 3])));

    bench.report(&[r#"4 "fact":"started","id":1,"term":1"#]);
    assert!(bench.group.may_be_separate(&servers([1, 4])), "each group has a member 1");
    assert!(bench.group.may_be_separate(&servers([2, 3])), "so any two may be of different groups");
}
