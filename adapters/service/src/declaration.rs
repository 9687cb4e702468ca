//! Checks what a service has declared, and derives the rest.

use std::{collections::BTreeSet, time::Duration};

use wavetank_process::{
    Declaration, Service,
    service::{FACT_RULES, FINAL, Function, Function::*, Operation, OperationKind, SETUP, STARTED},
    service_branches::interned,
};

/// A history uses these names for other calls than a service's own operations.
pub(crate) const RESERVED_NAMES: [&str; 6] = ["Get", "Put", "Delete", "Append", SETUP, FINAL];

/// The most founders. With a spare, that gives the nine servers that scenarios can name.
const MAX_FOUNDERS: u64 = 8;

/// The shortest and the longest election timeout. Latencies do not scale with it.
const MIN_TIMEOUT: Duration = Duration::from_millis(50);
const MAX_TIMEOUT: Duration = Duration::from_secs(60);
const USUAL_TIMEOUT_NANOS: u64 = 1_000_000_000;

const MAX_FACTOR: u64 = 1_000;

pub(crate) const FUNCTIONS: [Function; 11] =
    [Get, Put, Delete, Append, Status, AddMember, RemoveMember, Setup, Final, Check, Started];

/// What is wrong with a declaration or a service file.
#[derive(Debug)]
pub struct Problem {
    /// The name of a field, or the content of a string, at which to show the message.
    pub near: String,
    /// It says what to do, too.
    pub message: String,
}

impl Problem {
    pub(crate) fn new(near: &str, message: &str) -> Self {
        Self { near: near.to_owned(), message: message.to_owned() }
    }
}

pub(crate) fn ensure(holds: bool, near: &str, message: &str) -> Result<(), Problem> {
    if holds { Ok(()) } else { Err(Problem::new(near, message)) }
}

/// Returns a declaration that is never freed. Each service is read only once.
pub(crate) fn complete(
    mut service: Service,
    election_timeout: Duration,
) -> Result<&'static Service, Problem> {
    let limits = "its election timeout must be between 50 ms and one minute";
    ensure((MIN_TIMEOUT..=MAX_TIMEOUT).contains(&election_timeout), "election_timeout", limits)?;
    for size in service.cluster_sizes.iter().flatten() {
        let message =
            format!("its cluster sizes include {size}, but a cluster has 1 to {MAX_FOUNDERS} founders");
        ensure((1..=MAX_FOUNDERS.cast_signed()).contains(size), "cluster_sizes", &message)?;
    }
    check_functions(&service)?;
    check_settings(&service)?;
    for (field, factor) in [("setup_factor", service.setup_factor), ("final_factor", service.final_factor)] {
        let message =
            service.spell(&format!("`SetupFactor` and `FinalFactor` must be from 1 to {MAX_FACTOR}"));
        ensure(factor.is_none_or(|factor| (1..=MAX_FACTOR).contains(&factor)), field, &message)?;
    }
    let Service { failing_syncs, flipped_bits, truncated_files, lost_disks, full_disks, .. } = service;
    let has_disk_faults = failing_syncs || flipped_bits || truncated_files || lost_disks || full_disks;
    let message = service.spell("`InMemory` excludes failing, damaged, lost and full disks: remove those");
    ensure(!(service.in_memory && has_disk_faults), "in_memory", &message)?;
    for path in &service.log_files {
        ensure(
            !path.contains('{'),
            path,
            &service.spell("`LogFiles` takes no placeholders: write * for the part that varies"),
        )?;
    }
    for rule in service.deviations.keys() {
        let message =
            format!("it allows the unknown rule {rule:?}. A service has these: {}", FACT_RULES.join(", "));
        ensure(FACT_RULES.contains(&&**rule), rule, &message)?;
    }
    let has_blank = service.forbidden_logs.iter().any(|part| part.trim().is_empty());
    ensure(
        !has_blank,
        "forbidden_logs",
        &service.spell("a blank string in `ForbiddenLogs` would match every line"),
    )?;

    service.election_timeout = election_timeout.as_nanos() as u64;
    service.own_operations = list_operations(&service)?;
    Ok(Box::leak(Box::new(service)))
}

fn check_functions(service: &Service) -> Result<(), Problem> {
    let has = |function| service.has(function);
    let require = |holds, message| ensure(holds, "requests", &service.spell(message));
    let has_workload = has(Get) == has(Put) && (has(Get) || !service.operations.is_empty());
    require(has_workload, "it needs both `Get` and `Put`, or else neither and some `Operations`")?;
    require(has(Get) || !(has(Delete) || has(Append)), "`Delete` and `Append` need `Get` and `Put`")?;
    require(has(Setup) || !service.faults_after_setup, "`FaultsAfterSetup` needs the request `Setup`")?;
    require(has(AddMember) == has(RemoveMember), "it needs both `AddMember` and `RemoveMember`, or neither")
}

fn check_settings(service: &Service) -> Result<(), Problem> {
    for (name, values) in &service.settings {
        let require = |holds, need| ensure(holds, name, &format!("its setting {name:?} needs {need}"));
        let is_name = name.starts_with(|first: char| first.is_ascii_alphabetic())
            && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
        require(is_name, "a name of letters, digits and underscores that begins with a letter")?;
        require(!values.is_empty(), "at least one value")?;
        require(
            !values.concat().contains(char::is_control),
            "values without line breaks or other control characters",
        )?;
    }
    Ok(())
}

fn list_operations(service: &Service) -> Result<Vec<Operation>, Problem> {
    let lists = [
        (&service.operations, OperationKind::Request),
        (&service.long_operations, OperationKind::Long),
        (&service.maintenance, OperationKind::Maintenance),
    ];
    let reserved = RESERVED_NAMES.join(", ");
    let mut taken = BTreeSet::from(RESERVED_NAMES);
    if service.has(Started) {
        taken.insert(STARTED);
    }
    let mut operations = Vec::new();
    for (names, kind) in lists {
        for name in names {
            let is_word = !name.is_empty() && !name.contains(char::is_whitespace);
            ensure(is_word, name, &format!("the name of its operation {name:?} must be one word"))?;
            let message =
                format!("its operation {name:?} needs a name that is unique, and none of {reserved}");
            ensure(taken.insert(name), name, &message)?;

            operations.push(Operation { name: interned(name), kind });
        }
    }
    Ok(operations)
}

/// See [`BlackBox::declare`](wavetank_process::BlackBox::declare).
pub(crate) fn declare(service: &'static Service, declaration: &mut Declaration) -> &'static Service {
    declaration.members_change = service.has(AddMember);
    declaration.semantics.deviations.extend(service.deviations.clone());
    declaration.is_preemptible = true;
    declaration.setup.cluster_sizes =
        service.cluster_sizes.iter().flatten().map(|size| size.unsigned_abs()).collect();
    // After a power loss, only keep-alive ends a peer's idle connection, which takes 15 or 30 s in Go. So a
    // service gets at least the time to recover that one with the usual election timeout has.
    let least = USUAL_TIMEOUT_NANOS.div_ceil(service.election_timeout);
    declaration.setup.recovery_factor = service.recovery_factor.max((1 < least).then_some(least));
    service
}
