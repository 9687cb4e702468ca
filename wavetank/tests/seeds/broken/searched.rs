//! Exhaustive searches find bugs in small scopes, and give the same result however they are done.

use std::{ops::ControlFlow, sync::Arc};

use planted::{adapter, adapters};
use rayon::ThreadPoolBuilder;
use wavetank::{
    client::KvWorkload,
    implementation::Implementation,
    internal,
    scenario::{self, Scenario},
};
use wavetank_sim::{
    checks,
    client::recorder,
    exhaustive::{Begun, Ending, Searched},
    run::{Subject, Verdict},
};

fn scope(cluster: &str, script: &str, may: &str) -> Scenario {
    let text = format!(
        "Scenario(story: \"a scope\", cluster: (pre_vote: false, check_quorum: false, {cluster}), script: [{script}], may: ({may}))"
    );
    scenario::parse("scope.ron", &text).unwrap_or_else(|mistake| panic!("{mistake}"))
}

/// Searches without these checks.
fn search_without(left_out: &[&str], program: &Arc<dyn Implementation>, scope: &Scenario) -> Searched {
    let programs = [Arc::clone(program)];
    let subject = || {
        let checks =
            checks::built_in().into_iter().filter(|check| !left_out.contains(&check.name())).collect();
        Subject { programs: &programs, recorder: recorder(KvWorkload::default()), checks }
    };
    let searched = internal::search(scope, subject, |_| ControlFlow::Continue(()));
    searched.unwrap_or_else(|reason| panic!("{reason}"))
}

fn search(program: &Arc<dyn Implementation>, scope: &Scenario) -> Searched {
    search_without(&[], program, scope)
}

/// The check that was violated, and how deep.
fn violated(searched: &Searched) -> Option<(&str, u64)> {
    match &searched.ending {
        Ending::Violation { violation, .. } => Some((&violation.check, searched.depth)),
        Ending::Complete | Ending::Unfinished(_) => None,
    }
}

#[test]
fn a_search_has_the_same_result_on_any_number_of_threads_and_without_copies() {
    let of = |program: Arc<dyn Implementation>, may: &str, threads| {
        let pool = ThreadPoolBuilder::new().num_threads(threads).build().expect("threads can be started");
        let searched = pool.install(|| search(&program, &scope("voters: 2", "", may)));
        assert!(searched.verdict() == Verdict::Pass, "{}", searched.verdict());
        (searched.states, searched.steps, searched.depth, searched.kinds, searched.checks)
    };
    let may = "campaign: 1, put: 1, lose_power: 1";
    let one = of(adapter::<adapters::Untwisted>(), may, 1);
    assert_eq!(of(adapter::<adapters::Untwisted>(), may, 3), one);
    let may = "campaign: 1, put: 1";
    assert_eq!(of(adapter::<adapters::NeverCopied>(), may, 2), of(adapter::<adapters::Untwisted>(), may, 2));
}

/// Without copies, it can be ended in the middle of a depth as well.
#[test]
#[ignore = "needs many runs"]
fn a_search_that_is_ended_again_and_again_has_the_same_result() {
    let results = |searched: Searched| {
        assert!(searched.verdict() == Verdict::Pass, "{}", searched.verdict());
        (searched.states, searched.steps, searched.depth, searched.kinds, searched.checks)
    };
    let programs = [adapter::<adapters::NeverCopied>()];
    let scope = scope("", "campaign(n1), settle", "put: 2, in_order: true");
    let mut saved = Vec::<String>::new();
    let result = loop {
        let mut begun = Begun::default();
        for part in &saved {
            assert!(begun.add(serde_json::from_str(part).expect("it was written like this")));
        }
        let go_on = |searched: &Searched| {
            saved.push(serde_json::to_string(searched).expect("it can be written"));
            ControlFlow::Break("enough for now".to_owned())
        };
        let searched = internal::continue_search(begun, &scope, || Subject::new(&programs), go_on);
        let searched = searched.unwrap_or_else(|reason| panic!("{reason}"));
        if !matches!(searched.ending, Ending::Unfinished(_)) {
            break results(searched);
        }
    };
    assert!(result.2 + 1 < saved.len() as u64, "ended {} times within {} steps", saved.len(), result.2);
    assert_eq!(result, results(search(&adapter::<adapters::Untwisted>(), &scope)));
    let mut begun = Begun::default();
    let [first, _, third] = [0, 1, 2].map(|place| serde_json::from_str(&saved[place]).expect("as before"));
    assert!(begun.add(first) && !begun.add(third), "a part is missing");
}

#[test]
fn a_search_finds_a_vote_that_is_lost_with_the_power() {
    let scope = scope("", "", "campaign: 2, lose_power: 1");
    let searched = search(&adapter::<adapters::ForgetsVoteAtRestart>(), &scope);
    assert_eq!(violated(&searched), Some(("Recovery", 2)), "a vote, and a loss of power");
}

/// As long as disks answer at once, the leader's own entries are durable before another server has them.
#[test]
#[ignore = "needs many runs"]
fn a_search_with_a_slow_disk_finds_a_leader_that_counts_itself_early() {
    let violated = |left_out: &[&str], may: &str| {
        let scope = scope("", "campaign(n1), settle", may);
        let searched = search_without(left_out, &adapter::<adapters::CountsItselfEarly>(), &scope);
        violated(&searched).map(|(check, _)| check.to_owned())
    };
    assert_eq!(violated(&[], "put: 1, lose_power: 1, in_order: true"), None);
    assert_eq!(violated(&[], "put: 1, slow_disk: 1, in_order: true").as_deref(), Some("CommitDurability"));
    // The power fails while the disk has not answered, and the entry is lost.
    let lost = "put: 1, slow_disk: 1, in_order: true, steps: [lose_power(n1, lost), campaign(n3)]";
    assert_eq!(violated(&["CommitDurability"], lost).as_deref(), Some("LeaderCompleteness"));
}

/// The most famous accident of Raft (Figure 8 of the paper) takes three leaders. The checks that would see it earlier are off.
#[test]
fn a_search_finds_figure_8() {
    let led_to = "campaign(n1), settle, put(to: n1, key: \"x\", value: \"old\"), deliver(kind: Request),
        drop(kind: AppendEntries), campaign(n2), deliver(kind: RequestVote), deliver(kind: RequestVoteReply),
        drop(from: n2), campaign(n1)";
    let scope = scope("max_message_bytes: 0", led_to, "campaign: 2, in_order: true");
    let program = adapter::<adapters::CommitsAnyTerm>();
    let searched = search_without(&["CommitTerm", "Monotonic"], &program, &scope);
    assert_eq!(violated(&searched).map(|(check, _)| check), Some("LeaderCompleteness"));
}

#[test]
fn a_cluster_that_does_not_recover_is_found() {
    let scope = scope("", "", "campaign: 1, in_order: true, recover: true");
    assert_eq!(
        violated(&search(&adapter::<adapters::NeverCampaigns>(), &scope)).map(|(check, _)| check),
        Some("Liveness")
    );
    let searched = search(&adapter::<adapters::Untwisted>(), &scope);
    assert_eq!(violated(&searched), None);
    let recoveries = searched.kinds.last().filter(|(name, times)| name == "recover" && 0 < *times);
    assert!(recoveries.is_some(), "{:?}", searched.kinds);
}
