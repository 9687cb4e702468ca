//! Passes what the server of a service shows to the fingerprint, the trace and the checks.

use wavetank_process::{
    Input, Service, branches,
    fs::disk::{Edit, FileOperation, Operation},
    raft_core::MemberChange,
    service::{Function, Instruction, Notice, SILENT_LOG},
    service_branches,
};

use super::{budget, facts, findings, history, inspection, setup, statuses};
use crate::{
    cluster::{
        black_box_state::CHECK_NOT_RUN,
        server::{Activity, SimulatedServer, halves},
        world::World,
    },
    environment::disk::NameSync,
};

pub(super) fn observe(
    service: &Service,
    activity: Activity<'_>,
    server: &mut SimulatedServer,
    world: &mut World,
) {
    match activity {
        Activity::Created => {
            // POSIX makes a name durable only with its folder. But etcd and HashiCorp's Raft rely on ext4 for the
            // names of new files, and NATS does for renames that replace nothing.
            server.disk.name_sync =
                if service.durable_renames { NameSync::Always } else { NameSync::UnlessReplacing };
            if world.service.roster.may_damage(server.id()) && world.observed.founding().contains(server.id())
            {
                world.statistics.count(service_branches::HAS_MINORITY);
            }
            if world.options.final_loss.is_some() {
                world.statistics.count(service_branches::LOSS_PLANNED);
            }
            if let Some(backdrop) = world.journal.backdrop() {
                backdrop.is_black_box = true;
                backdrop.warnings.extend(service.has(Function::Check).then(|| service.spell(CHECK_NOT_RUN)));
                backdrop.warnings.extend(service.unchecked_rules().map(|gap| format!("not tested: {gap}")));
                if !service.forbidden_logs.is_empty() {
                    backdrop.warnings.insert(service.spell(SILENT_LOG));
                }
                server.disk.undone = Some(Vec::new());
            }
        }
        Activity::FinishedInput => {
            read_status(server, world);
            world.service.setup = world.service.setup.offered_to(server, world);
        }
        Activity::BeganFileOperation(operation) => record_file_operation(operation, server, world),
        Activity::EndedSync { node, later } => {
            if let Some(writes) = world.service.facts.writes_of(server.id()) {
                writes.end_sync(node, later, &server.disk);
            }
        }
        Activity::Notified(notice) => take_notice(notice, service, server, world),
        Activity::Gets(input) => {
            if matches!(input, Input::Start) {
                server.instruct(Instruction::Settings(world.options.settings.clone()));
            }
            setup::announce_result(server, world);
            if matches!(input, Input::Start | Input::Request { .. }) {
                update_instructions(server, world);
            }
            if world.journal.keeps_trace() {
                inspection::note_input(input, server, world);
            }
        }
        Activity::Reached(service_branches::NO_SPACE) => {
            server.disk.count_lack_of_space();
            // A scenario may fill more than a minority of the disks. The additional servers do
            // not count as damaged, so they have to recover.
            if world.service.roster.may_damage(server.id()) {
                world.service.roster.damaged.insert(server.id());
            }
        }
        Activity::SwitchedOff { has_lost_power } => {
            world.service.history.positions.retain(|(caller, _), _| *caller != server.id());
            world.service.facts.groups.values_mut().for_each(|group| group.stop(server.id()));
            if has_lost_power {
                facts::note_power_loss(server.id(), world);
            }
            world.service.outages.since.insert(server.id(), world.now());
            world.service.statuses.states.note_switch_off(server.id(), has_lost_power);
            world.service.setup = world.service.setup.failed_on(server.id(), world);
        }
        Activity::Reached(service_branches::SNAPSHOT_RESTORED) => {
            world.service.statuses.states.note_restore(server.id());
        }
        // Before the first write, all servers may exit until they find each other.
        Activity::Reached(service_branches::EXPECTED_EXIT)
            if service.in_memory && 0 < world.recorder.acknowledged_writes() =>
        {
            world.service.roster.emptied.insert(server.id());
        }
        Activity::Abandoned => {
            world.service.roster.lost = Some(server.id());
            world.statistics.count(service_branches::SERVER_LOST);
        }
        Activity::Crashes => {
            if server.has_seen_disk_error() {
                world.service.had_disk_error.insert(server.id());
            }
            if server.pending_file_operation(world.now()).is_some() {
                world.service.places.entry(server.file_history.last_site()).or_default().crashes += 1;
            }
        }
        Activity::AnsweredClient | Activity::Reached(_) => (),
    }
}

/// Tells the process what may have changed since its last request.
fn update_instructions(server: &mut SimulatedServer, world: &mut World) {
    server.instruct(Instruction::Members(world.service.roster.known_to(server.id())));
    let id = server.id();
    for (_, watch) in world.service.unseen_damage.extract_if(.., |(damaged, _)| *damaged == id) {
        server.instruct(watch);
    }
    if world.options.short_reads {
        server.instruct(Instruction::CutSegments);
    }
}

fn take_notice(notice: &Notice, service: &Service, server: &mut SimulatedServer, world: &mut World) {
    let id = server.id();
    if let Some(backdrop) = world.journal.backdrop() {
        backdrop.clues.entry(id).or_default().add(notice);
    }
    let has_disk_fault = world.service.is_damaged(id) || server.has_seen_disk_error();
    match notice {
        Notice::Clue(_) => (),
        Notice::Raft { fact, uptime } => facts::take(fact, *uptime, service, id, world),
        Notice::InvalidFact(problem) => facts::refuse(problem, id, world),
        Notice::Stack(hash) => server.file_history.note_call_stack(*hash),
        Notice::ForbiddenLine { .. } if has_disk_fault || world.service.had_disk_error.contains(&id) => {
            world.statistics.count(service_branches::FORBIDDEN_LINE_EXCUSED);
        }
        Notice::ForbiddenLine { part, line } => findings::forbidden_line(id, part, line, service, world),
        Notice::Confirmed(change) => {
            let is_removal = matches!(change, MemberChange::Remove(_));
            world.reach(id, if is_removal { branches::MEMBER_REMOVED } else { branches::VOTER_ADDED });
            if world.service.roster.confirm(*change) {
                world.count_membership_change(id);
            }
        }
        Notice::Began(call, arguments) => history::begin((id, *call), arguments, service, world),
        Notice::Recorded(call, value) => history::record((id, *call), value, service, world),
        Notice::Found(call, finding) => findings::of_call((id, *call), finding, world),
        Notice::Finished(call, ending) => history::finish((id, *call), ending, service, world),
        Notice::Lack(lack) => findings::note_lack(lack.clone(), world),
        Notice::Printed { lines, bytes, last_line } => {
            world.service.work.log_lines += lines;
            world.service.work.logged_bytes += bytes;
            budget::enforce(world, || format!("{id} keeps logging: {last_line}"));
        }
        Notice::FirstLine => {
            world.statistics.count(service_branches::HAS_LOGGED);
            if let Some(backdrop) = world.journal.backdrop() {
                backdrop.warnings.remove(&service.spell(SILENT_LOG));
            }
        }
        Notice::Counted(name) => world.statistics.count(name),
        Notice::Incremented(counter) => world.statistics.increment(counter.clone()),
        // Some services assert that their disks work.
        Notice::FailedAssertion { .. } if has_disk_fault => {
            world.statistics.count(service_branches::ASSERTION_EXCUSED);
        }
        Notice::FailedAssertion { name, details } => findings::failed_assertion(id, name, details, world),
    }
}

fn read_status(server: &SimulatedServer, world: &mut World) {
    let shown =
        server.inspect(|process| Some((process.digest(), process.as_service().and_then(|it| it.status()))));
    let Some((digest, status)) = shown.filter(|_| server.status().hears()) else { return };
    world.journal.absorb(halves(digest));
    if let Some(status) = status {
        if let Some(backdrop) = world.journal.backdrop() {
            backdrop.clues.entry(server.id()).or_default().applied = Some(status.applied);
        }
        statuses::record(status, server, world);
    }
}

fn record_file_operation(operation: &Operation, server: &mut SimulatedServer, world: &mut World) {
    let (kind, path, words) = server.disk.describe_operation(operation);
    server.file_history.note_operation(kind, &without_numbers(&path));
    world.service.places.entry(server.file_history.last_site()).or_default().visits += 1;
    world.service.work.file_operations += 1;
    if let Some(writes) = world.service.facts.writes_of(server.id()) {
        writes.begin(operation, &server.disk);
    }
    if let Operation::File(_, FileOperation::Edit(Edit::Write(_, bytes))) = operation {
        world.service.work.written_bytes += bytes.len() as u64;
    }
    budget::enforce(world, || format!("{} keeps using its disk, and {words}", server.id()));
}

/// Replaces each decimal or hexadecimal number in a path with `*`, so that all snapshots have one name.
pub(super) fn without_numbers(path: &str) -> String {
    let is_separator = |letter: char| !letter.is_ascii_alphanumeric();
    let mut name = String::new();
    for part in path.split_inclusive(is_separator) {
        let word = part.trim_end_matches(is_separator);
        let stem = match word.find(|letter: char| letter.is_ascii_digit()) {
            Some(_) if word.chars().all(|letter| letter.is_ascii_hexdigit()) => "",
            Some(first_digit) => &word[..first_digit],
            None => {
                name += part;
                continue;
            }
        };
        name.extend([stem, "*", &part[word.len()..]]);
    }
    name
}

#[cfg(test)]
mod tests {
    #[test]
    fn numbers_in_a_path_are_replaced_and_words_are_kept() {
        let name = super::without_numbers("n1.etcd/db/00a2-face7.snap.tmp384");
        assert_eq!(name, "n*.etcd/db/*-*.snap.tmp*");
    }
}
