//! Records what the runs of a service have tested.
//!
//! A declaration only says what could be checked. A property counts as checked if the runs have had the events
//! that could disprove it. Whatever the user has described, but no run has seen working, is reported:
//!
//! - as a *doubt*, which makes the search inconclusive, if a request or a check never worked;
//! - as a warning if a correct service with a correct description may never show it, such as a line in its log.

use std::collections::BTreeMap;

use wavetank_process::{
    Declaration, Service, branches,
    counter::Counter,
    service::{Function, OperationKind, SILENT_LOG},
    service_branches as seen,
};
use wavetank_sim::{
    checking::{
        checks::{
            CheckCounters,
            reported::{COMMITS_AGREE, MEMBERS_AGREE, PROPERTIES, Property},
        },
        invariants, names,
        rules::{Consequence, Stance},
    },
    cluster::implementation::Implementation,
    random::{
        explore::{Branches, Summary},
        run::Inconclusive,
    },
    script::MAX_NAMED,
};

use super::{Evidence, Lack, Reason, Topic, Weight};

/// Another fault may cut a few shutdowns short.
const TELLING_TERMINATIONS: u64 = 3;

/// Adds the properties of a service and its description to a record that has its checks. Does nothing for a Raft.
pub(super) fn record(summary: &Summary, program: &dyn Implementation, evidence: &mut Evidence) {
    let declared = program.declaration();
    let Some(service) = declared.service else { return };
    let audit = |checks, branches| {
        let explained_checks = vec![names::STATE_MACHINE_SAFETY, names::HISTORY];
        let evidence = Evidence::default();
        let mut audit =
            Audit { service, declared, passed: summary.passed, checks, branches, evidence, explained_checks };
        examine(&mut audit);
        audit
    };
    let of_all = audit(&summary.checks, &summary.branches);
    // A failed run can show that something is set up correctly, but not that it works.
    let mut properties = match summary.passed_branches.is_empty() {
        true => of_all.evidence.clone(),
        false => audit(&summary.passed_checks, &summary.passed_branches).evidence,
    };
    properties.entries.retain(|entry| entry.topic == Topic::Property);

    let is_explained = |name: &str| of_all.explained_checks.contains(&name);
    evidence.reweigh(|it| (it.topic == Topic::Check && is_explained(it.name)).then_some(Weight::Explained));
    evidence.append(properties);
    evidence.append(of_all.evidence.without(Topic::Property));
    if summary.passed == 0 {
        // Without a passing run, everything would be in doubt.
        let is_unchecked = |reason| reason == Reason::Allowable(Inconclusive::UncheckedService);
        evidence.reweigh(|missing| is_unchecked(missing.reason).then_some(Weight::Explained));
    }
    if let Some(warning) = program.warning() {
        evidence.lacks(Topic::Build, program.name(), Reason::Other, Lack::warning(warning));
    }
}

/// Whether this is the record of a service's runs.
pub(crate) fn has_properties(evidence: &Evidence) -> bool {
    evidence.entries.iter().any(|entry| entry.topic == Topic::Property)
}

/// Returns the properties that were and were not checked as a paragraph. `None` for a Raft.
pub(crate) fn paragraph(evidence: &Evidence, summary: &Summary) -> Option<String> {
    let checked = Vec::from_iter(evidence.seen(Topic::Property).map(|(claim, _)| claim));
    let unchecked = evidence.missing().filter(|missing| missing.topic == Topic::Property);
    let unchecked = Vec::from_iter(unchecked.map(|missing| missing.lack.text.as_str())).join("; ");
    has_properties(evidence).then(|| match checked.join("; ") {
        none if none.is_empty() => format!("checked: nothing. Not checked: {unchecked}"),
        some if summary.passed < summary.runs() => {
            format!("checked, only in the runs that passed: {some}. Not checked: {unchecked}")
        }
        some => format!("checked: {some}. Not checked: {unchecked}"),
    })
}

fn examine(audit: &mut Audit<'_>) {
    let service = audit.service;
    // A report has this counter even if it is zero, unless an earlier version has written the report.
    if !audit.branches.points.contains_key(seen::PUT_SUCCEEDED) {
        return audit.unchecked("all", "unknown, since these results have no counters");
    }
    // A summary shows only its first lacks, and the user expects these rules to be checked.
    if let Some(text) = audit.misfit_hooks() {
        audit.evidence.lacks(Topic::Property, "facts", Reason::Refused, Lack::listed(text));
    }
    audit.noticed();
    audit.recovery();
    audit.faults_after_writes();
    audit.fault_tolerance();
    audit.lost_server();
    if !service.has(Function::Get) {
        audit.explained_checks.push(names::LINEARIZABILITY);
    } else {
        audit.keys();
    }
    audit.settings();
    audit.own_operations();
    audit.assertions();
    audit.damage();
    let is_cut = (audit.has(seen::SHORT_READ), "no TCP message between servers was cut in two");
    audit.property("short reads", "short reads", &[is_cut]);
    let restarts = (audit.has(seen::FINAL_RESTART), "no run ended with one");
    audit.property(
        "reads after a restart of all servers",
        "reads after a restart of all servers",
        &[(!service.in_memory, "`InMemory`"), restarts],
    );
    audit.forbidden_lines();
    audit.expect(
        !service.log_files.is_empty(),
        seen::LOG_FILE_WRITTEN,
        "no server wrote to any of the `LogFiles`",
    );
    audit.status();
    audit.snapshots();
    audit.members(audit.declared.members_change);
    audit.own_checks();
    audit.facts();
}

/// A few runs may not even try a request.
fn never_succeeded(request: &str) -> String {
    format!("{request} never succeeded, so it was not tested. Fix it, or try more seeds")
}

struct Audit<'a> {
    service: &'static Service,
    declared: &'a Declaration,
    /// The number of runs that passed.
    passed: u64,
    checks: &'a BTreeMap<String, CheckCounters>,
    branches: &'a Branches,
    evidence: Evidence,
    /// The checks that the properties account for.
    explained_checks: Vec<&'a str>,
}

/// A condition without which a property is not checked, and the reason that is given in that case.
type Requirement = (bool, &'static str);

impl Audit<'_> {
    fn count(&self, name: &str) -> u64 {
        self.branches.count(name)
    }

    fn has(&self, name: &str) -> bool {
        0 < self.count(name)
    }

    fn has_counted(&self, counter: &Counter) -> bool {
        self.branches.counters.contains_key(counter)
    }

    /// The same check also compares the commits and the configurations in facts.
    fn has_compared_states(&self) -> bool {
        let counters = self.checks.get(names::STATE_MACHINE_SAFETY);
        let of_facts = self.count(COMMITS_AGREE.counter) + self.count(MEMBERS_AGREE.counter);
        counters.is_some_and(|counters| of_facts < counters.non_trivial)
    }

    fn has_passed(&self) -> Requirement {
        (0 < self.passed, "no run passed")
    }

    /// Lists the `claim` as checked, or else its `topic` with the first requirement that is not met.
    fn property(&mut self, claim: &str, topic: &str, requirements: &[Requirement]) {
        match requirements.iter().chain([&self.has_passed()]).find(|(is_met, _)| !is_met) {
            None => self.evidence.saw(Topic::Property, self.service.spell(claim), self.passed),
            Some((_, reason)) => self.unchecked(topic, &self.service.spell(&format!("{topic} ({reason})"))),
        }
    }

    fn unchecked(&mut self, property: &str, text: &str) {
        self.evidence.lacks(Topic::Property, property, Reason::NotReached, Lack::listed(text));
    }

    /// Lists a property that this field of the declaration gives up.
    fn waived(&mut self, property: &str, field: &str) {
        let lack = Lack::listed(self.service.spell(&format!("{property} ({field})")));
        self.evidence.lacks(Topic::Property, property, Reason::Refused, lack);
    }

    /// Warns about the part of the description that has this name.
    fn warn(&mut self, name: &str, warning: &str) {
        self.evidence.lacks(Topic::Description, name, Reason::NotReached, Lack::warning(warning));
    }

    fn doubt(&mut self, name: &str, why: &str) {
        self.evidence.doubts(Topic::Description, name, Inconclusive::UncheckedService.because(why));
    }

    /// Warns if something that is described was never counted.
    fn expect(&mut self, is_described: bool, counter: &str, warning: &str) {
        if is_described && !self.has(counter) {
            self.warn(counter, &self.service.spell(warning));
        }
    }

    /// Like [`expect`](Self::expect), for something without which a search is inconclusive.
    fn require(&mut self, is_described: bool, counter: &str, doubt: &str) {
        if is_described && !self.has(counter) {
            self.doubt(counter, &self.service.spell(doubt));
        }
    }

    fn require_success(&mut self, is_described: bool, counter: &str, request: &str) {
        self.require(is_described, counter, &never_succeeded(request));
    }

    fn recovery(&mut self) {
        let claim = match self.count(seen::EXPECTED_EXIT) {
            0 => "no crash".to_owned(),
            1 => "no crash, apart from 1 exit that `ExpectedExits` excused".to_owned(),
            exits => format!("no crash, apart from {exits} exits that `ExpectedExits` excused"),
        };
        self.property(&claim, "crashes", &[]);
        if let panics @ 1.. = self.count(seen::PANIC_EXCUSED) {
            self.warn(
                seen::PANIC_EXCUSED,
                &format!("panics in your functions after SIGTERM were ignored: {panics}"),
            );
        }
        self.expect(
            TELLING_TERMINATIONS <= self.count(seen::TERMINATED),
            seen::SHUT_DOWN,
            "no server that had served a request exited after SIGTERM, so its shutdown was not tested",
        );
        for (counter, warning) in [
            (
                seen::EXIT_AFTER_OTHER_LINE,
                "`ExpectedExits` excused an exit whose last log line does not match, and may be another error",
            ),
            (
                seen::KEEPS_EXITING,
                "`ExpectedExits` excused ten exits of one server in a row, which may be a crash loop",
            ),
        ] {
            if self.has(counter) {
                self.warn(counter, &self.service.spell(warning));
            }
        }
        // Without a status, a follower that refuses everything looks like one that has recovered.
        let claim = if self.has(seen::APPLIED_GREW) {
            "every member recovers"
        } else {
            "every member answers or refuses requests in the end"
        };
        self.property(claim, "recovery", &[]);
    }

    /// Lists the warnings and doubts of single runs, with one example of each.
    fn noticed(&mut self) {
        let mut lacks = Vec::from_iter(self.branches.counters.keys().filter_map(Counter::lack));
        lacks.dedup_by(|one, other| (one.weight, &one.text) == (other.weight, &other.text));
        for lack in lacks {
            let reason = match lack.weight {
                Weight::Doubt => Reason::Allowable(Inconclusive::UncheckedService),
                _ => Reason::Other,
            };
            self.evidence.lacks(Topic::Notice, &lack.text, reason, lack.clone());
        }
    }

    /// A service that only begins to serve when the faults are over has had nothing to lose.
    fn faults_after_writes(&mut self) {
        self.require(
            self.has(seen::FAULTS_PLANNED),
            seen::FAULT_AFTER_WRITE,
            "no fault came after an acknowledged write, so it was not tested whether writes survive faults. Let the \
             service begin to serve sooner, wait for it in `Setup` with `FaultsAfterSetup`, or try more seeds",
        );
    }

    fn fault_tolerance(&mut self) {
        let has_minority = (self.has(seen::HAS_MINORITY), "that needs three servers");
        let is_telling = (!self.service.early_writes, "`EarlyWrites`");
        let lost_any =
            self.branches.counters.keys().any(|counter| matches!(counter, Counter::ServedWithout { .. }));
        // Without a status, the first server to acknowledge a write may have forwarded it to a fixed primary.
        let lost_each = |founders| {
            (1..=founders).all(|server| self.has_counted(&Counter::ServedWithout { server, founders }))
        };
        let knows_leader = self.has(seen::BECOMES_LEADER) || (1..MAX_NAMED).any(lost_each);
        let lost_leader = knows_leader && self.has(seen::SERVED_WITHOUT_FIRST_LEADER);

        for (was_seen, claim) in [
            (lost_any, "writes succeed while a server is down"),
            (lost_leader, "fail-over from the first leader"),
        ] {
            self.property(claim, claim, &[has_minority, is_telling, (was_seen, "never seen")]);
        }
    }

    fn lost_server(&mut self) {
        let was_lost = self.has(seen::SERVER_LOST);
        self.property(
            "the cluster survives the loss of a server",
            "the loss of a server",
            &[(!self.service.no_failover, "`NoFailover`"), (was_lost, "no run tested it")],
        );
        self.require(
            self.has(seen::LOSS_PLANNED),
            seen::SERVER_LOST,
            "no run got as far as losing a server, so failover was not tested. Try more seeds",
        );
    }

    fn settings(&mut self) {
        let mut untried = Vec::new();
        for (name, values) in &self.service.settings {
            let counter = |value: &String| Counter::Setting { name: name.clone(), value: value.clone() };
            let missing = values.iter().filter(|value| !self.has_counted(&counter(value)));
            untried.extend(missing.map(|value| format!("{name}={value}")));
        }
        // A value may be listed several times, to make it more likely.
        untried.sort();
        untried.dedup();
        if !untried.is_empty() {
            self.warn("settings", &format!("no run has chosen these settings: {}", untried.join(", ")));
        }
    }

    fn own_operations(&mut self) {
        let operations = &self.service.own_operations;
        let has_check = self.service.has(Function::Check);
        self.require_success(self.service.has(Function::Setup), seen::SET_UP, "`Setup`");
        for operation in operations {
            if self.has_counted(&operation.successes()) {
                continue;
            }
            let name = format!("the operation {}", operation.name);
            // Runs leave out the other kinds at random, as they do with faults.
            let is_due = operation.kind == OperationKind::Request
                || self.has_counted(&Counter::Tried(operation.name.to_owned()));
            if is_due {
                self.doubt(operation.name, &self.service.spell(&never_succeeded(&name)));
            } else {
                self.warn(operation.name, &self.service.spell(&format!("no run has called {name}")));
            }
        }
        self.require(
            has_check,
            seen::HISTORY_ACCEPTED,
            "`Check` accepted no history, so the results of your operations were not checked",
        );
        if has_check || operations.iter().any(|operation| operation.kind != OperationKind::Maintenance) {
            let claim =
                format!("`Check` accepts the history ({} recorded values)", self.count(seen::VALUE_RECORDED));
            let requirements = [
                (has_check, "no `Check`"),
                (self.has(seen::HISTORY_ACCEPTED), "`Check` accepted no history"),
            ];
            self.property(&claim, "the results of your operations", &requirements);
        }
        if self.has(seen::VALUE_STATED) {
            let claim = format!(
                "servers agree on the values of your operations ({} compared)",
                self.count(seen::VALUE_AGREED)
            );
            let is_compared =
                (self.has(seen::VALUE_AGREED), "no two servers stated a value at the same index");
            self.property(&claim, "agreement on values", &[is_compared]);
        }
        let needs_values = has_check && !self.service.has(Function::Get);
        self.expect(needs_values, seen::VALUE_RECORDED, "no operation recorded a value for `Check`");
    }

    fn forbidden_lines(&mut self) {
        if self.service.forbidden_logs.is_empty() {
            return;
        }
        let mut claim = "no log line matches `ForbiddenLogs`".to_owned();
        if let count @ 1.. = self.count(seen::FORBIDDEN_LINE_EXCUSED) {
            claim += &format!(", apart from {count} after disk faults");
        }
        self.property(&claim, "`ForbiddenLogs`", &[(self.has(seen::HAS_LOGGED), "the log was silent")]);
        self.expect(true, seen::HAS_LOGGED, SILENT_LOG);
    }

    fn assertions(&mut self) {
        self.require(
            self.has(seen::ASSERTIONS_OPENED),
            seen::ASSERTIONS_ON,
            "the file for assertions was opened, but no line arrived. Flush it after each assertion",
        );
        if self.has(seen::ASSERTIONS_ON) {
            let claim = match self.count(seen::ASSERTION_EXCUSED) {
                0 => "no assertion of the Antithesis SDK fails".to_owned(),
                count => {
                    format!("no assertion of the Antithesis SDK fails, apart from {count} after disk faults")
                }
            };
            self.property(
                &claim,
                "assertions",
                &[(!self.has(seen::ASSERTION_UNREADABLE), "some cannot be read")],
            );
        }
        for counter in self.branches.counters.keys() {
            let Counter::AssertionWanted(name) = counter else { continue };
            let warning = format!("the assertion {name:?} should hold sometimes, but never did");
            if !self.has_counted(&Counter::AssertionHeld(name.clone())) {
                self.warn(name, &warning);
            }
        }
    }

    /// Says so if Raft's rules were not checked, because the hooks do not fit the service's library.
    fn misfit_hooks(&self) -> Option<String> {
        self.service.unchecked_rules().filter(|_| !self.has(seen::FACT_REPORTED))
    }

    fn facts(&mut self) {
        let is_silent = "the file for Raft's facts was opened, but no line arrived. Flush it after each fact";
        self.require(self.has(seen::FACTS_OPENED), seen::FACT_REPORTED, is_silent);
        if self.misfit_hooks().is_some() {
            return;
        }
        if let times @ 1.. = self.count(seen::GROUPS_UNNAMED) {
            let lack = Lack::new(Weight::Explained, format!("a further group appeared {times} times"));
            self.evidence.lacks(Topic::Group, "unnamed", Reason::Unreported, lack);
        } else {
            self.evidence.saw(Topic::Group, "facts", self.count(seen::FACT_REPORTED));
        }
        if !self.has(seen::FACT_REPORTED) || self.has(seen::GROUPS_UNNAMED) {
            let why = if self.has(seen::GROUPS_UNNAMED) {
                "its groups have no names"
            } else {
                "no server reports its facts"
            };
            return self.unchecked("facts", &format!("Raft's own invariants ({why})"));
        }
        let Declaration { semantics, enforces, .. } = self.declared;
        for Property { check, rule, counter, claim, lack } in PROPERTIES {
            self.explained_checks.push(check);
            let is_required = rule.is_none_or(|rule| {
                Stance::of(rule, semantics, enforces).consequence(|_| None) == Consequence::Failure
            });
            self.property(
                claim,
                claim,
                &[(is_required, "a deviation allows a breach"), (self.has(counter), lack)],
            );
        }
        if let groups @ 1.. = self.count(seen::GROUP_EXEMPT) {
            let exempt =
                format!("agreement in a group after a member was allowed to lose its state ({groups})");
            self.unchecked(seen::GROUP_EXEMPT, &exempt);
        }
    }

    fn damage(&mut self) {
        for (is_declared, counter, topic) in [
            (self.service.flipped_bits, seen::BIT_FLIPPED, "flipped bits"),
            (self.service.truncated_files, seen::FILE_TRUNCATED, "truncated files"),
            (self.service.lost_disks, seen::DISK_LOST, "lost disks"),
            (self.service.full_disks, seen::NO_SPACE, "writes to full disks"),
        ] {
            if is_declared {
                let claim = format!("{topic} ({})", self.count(counter));
                self.property(
                    &claim,
                    topic,
                    &[(self.has(counter), "no server met any; they need three servers")],
                );
            }
        }
    }

    fn keys(&mut self) {
        let Service { stale_reads, early_writes, .. } = *self.service;
        let reads = (self.has(seen::VALUE_READ), "`Get` never returned a value");
        let writes = (self.has(seen::PUT_SUCCEEDED), "`Put` never succeeded");
        let claim = if early_writes { "reads are linearizable" } else { "the history is linearizable" };
        if !stale_reads {
            self.property(claim, "linearizability", &[writes, reads]);
        } else {
            self.waived("linearizability", "`StaleReads`");
            self.property("reads return written values, and agree in the end", "reads", &[writes, reads]);
        }
        if early_writes {
            self.waived("lost writes", "`EarlyWrites`");
        } else {
            let is_late = self.has(seen::FAULTS_PLANNED) && !self.has(seen::FAULT_AFTER_WRITE);
            let faults = (!is_late, "no fault came after a write");
            self.property("no acknowledged write is lost", "lost writes", &[writes, reads, faults]);
        }

        self.require_success(true, seen::PUT_SUCCEEDED, "`Put`");
        self.require(true, seen::VALUE_READ, "`Get` never returned a value, so reads were not tested");
        self.require_success(self.service.has(Function::Delete), seen::DELETE_SUCCEEDED, "`Delete`");
        let has_append = self.service.has(Function::Append);
        if self.service.is_linearizable() {
            self.require_success(has_append, seen::APPEND_SUCCEEDED, "`Append`");
        } else {
            self.expect(
                has_append,
                seen::APPEND_SUCCEEDED,
                "`Append` is not used with `StaleReads` or `EarlyWrites`",
            );
        }
    }

    fn status(&mut self) {
        let is_reported = self.has(seen::STATUS_REPORTED);
        let has_state = self.has(seen::STATE_REPORTED);
        let requirements = [
            (self.service.has(Function::Status), "no `Status`"),
            (!has_state || self.has(seen::STATE_CHANGED), "the `State` never changed"),
            (
                self.has_compared_states(),
                "no two servers reported a `State` for one index, so each was at most compared with itself",
            ),
        ];
        self.property("the states in `Status` are equal at equal indexes", "equal states", &requirements);

        self.require_success(self.service.has(Function::Status), seen::STATUS_REPORTED, "`Status`");
        self.expect(
            is_reported,
            seen::APPLIED_GREW,
            "`Applied` in `Status` never grew, so a member that lags is not noticed",
        );
        self.require(
            has_state,
            seen::STATE_CHANGED,
            "`State` in `Status` never changed, so a wrong state is not noticed. Report the data that requests change, or no `State`",
        );
        self.expect(
            is_reported,
            seen::BECOMES_LEADER,
            "`IsLeader` in `Status` was never true, so no fault was aimed at a leader",
        );
    }

    fn snapshots(&mut self) {
        let reports_snapshots = !self.service.snapshot_logs.is_empty();
        let reports_restores = !self.service.restore_logs.is_empty();
        let requirements = [
            (
                reports_restores,
                "wavetank cannot tell if one was taken and restored: set `SnapshotLogs` and `RestoreLogs`",
            ),
            (!reports_snapshots || self.has(seen::SNAPSHOT_TAKEN), "none was taken"),
            (self.has(seen::SNAPSHOT_RESTORED), "none was restored"),
        ];
        self.property(
            &format!("snapshots ({} restored)", self.count(seen::SNAPSHOT_RESTORED)),
            "snapshots",
            &requirements,
        );
        self.expect(
            reports_snapshots,
            seen::SNAPSHOT_TAKEN,
            "no snapshot was taken: no log line matched `SnapshotLogs`. Pass `SnapshotEntries` on to the server",
        );
        self.expect(
            reports_restores,
            seen::SNAPSHOT_RESTORED,
            "no snapshot was restored: no log line matched `RestoreLogs`",
        );
    }

    fn members(&mut self, members_change: bool) {
        let requirements = [
            (members_change, "no `AddMember`"),
            (self.has(branches::VOTER_ADDED), "no member was added"),
            (self.has(seen::APPLIED_GREW), "only a `Status` shows that a new member catches up"),
        ];
        self.property("a new member catches up", "new members", &requirements);
        self.expect(members_change, branches::VOTER_ADDED, "no run has added a member");
        self.expect(members_change, branches::MEMBER_REMOVED, "no run has removed a member");
    }

    fn own_checks(&mut self) {
        let built_in = || invariants::checks().chain([names::HISTORY]);
        let is_own = |name: &&String| built_in().all(|check| check != name.as_str());
        for name in self.checks.keys().filter(is_own) {
            self.warn(
                name,
                &format!(
                    "your check {name} did not run: it reads a Raft's state, which a service does not show"
                ),
            );
            self.explained_checks.push(name);
        }
    }
}

#[cfg(test)]
mod tests;
