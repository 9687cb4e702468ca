//! Facts about the life and the state of a server's process.

use std::sync::Arc;

use wavetank_process::{
    Observation, Role,
    raft_core::{NodeId, Term},
};

use super::Checker;
use crate::{
    checking::{
        checks::{
            About, BrokenInvariant, Fact, FailureCause, Found, Inspector, ObservedServer, has_applied_more,
        },
        facts::{Installation, Rest, Sighting},
        names,
        progress::{Broken, Step},
        servers::ObservedServers,
    },
    environment::{client::Recorder, per_server::position},
};

pub(super) fn install(server: &mut ObservedServer, installation: Installation<'_>) {
    let Installation { declared, allowed, written, durable } = installation;
    server.declared = Arc::clone(declared);
    server.semantics = declared.semantics.clone();
    server.semantics.deviations.extend(allowed.iter().map(|rule| (rule.clone(), String::new())));
    server.written = written;
    server.durable = durable;
}

pub(super) fn halt(server: &mut ObservedServer) {
    server.hears = false;
    // The last state of the process is no longer valid.
    server.observation = None;
}

/// Records a new state, and what follows from it for the server's members and for its leadership.
#[inline]
pub(super) fn note_change(
    id: NodeId,
    now: &Observation,
    servers: &mut ObservedServers,
    process: Option<&dyn Inspector>,
) {
    let (server, founding) = servers.with_founding(id);
    let before = server.observe(*now);
    let before = before.as_ref();
    if let Some(process) = process {
        server.claimed_in_force = process.configuration_in_force();
        if before.is_none() {
            server.forget_applied_members(founding);
        }
        if has_applied_more(before, now) {
            server.read_applied_members(now, process);
        }
    }
    if now.is_new_leader(before) {
        server.led.insert(now.term);
        server.contacts.begin_leadership(server.clock);
    }
}

impl Checker {
    pub(super) fn note_switch_off(&mut self, server: &mut ObservedServer) {
        server.hears = false;
        self.answers.forget_given(server.id);
    }

    pub(super) fn note_crash(
        &mut self,
        id: NodeId,
        servers: &mut ObservedServers,
        process: Option<&dyn Inspector>,
    ) {
        let server = servers.get_mut(id);
        server.deadline = None;
        server.contacts.forget_direct();
        self.progress.note_crash(position(id), server);
        self.check(&Fact::Crashed, id, servers, process);
    }

    /// Checks the state of a process, and the responses that it has sent on its way there.
    #[inline(always)]
    pub(super) fn check_state(
        &mut self,
        id: NodeId,
        sighting: &Sighting<'_>,
        servers: &mut ObservedServers,
        process: Option<&dyn Inspector>,
        recorder: &dyn Recorder,
    ) {
        let Sighting { before, now, has_changed, recovered_log } = *sighting;
        let (server, founding) = servers.with_founding(id);
        server.read_appended_members(now.last, founding, process);
        let fact = match before {
            Some(before) => Fact::Observed { before, now },
            None => Fact::Recovered { now, log: recovered_log },
        };
        self.check(&fact, id, servers, process);
        if !self.is_bystander(id) {
            self.answers.note_state(now);
        }
        if self.answers.has_unchecked() {
            self.check_answers(id, now, servers);
        }
        if has_changed {
            let server = servers.get_mut(id);
            server.checked_log_changes = server.log_changes;
            self.check_against_log(id, now, servers, recorder);
        }
    }

    fn check_answers(&mut self, id: NodeId, now: &Observation, servers: &ObservedServers) {
        let Self { answers, checks, findings, settings, .. } = self;
        answers.take_given(&servers[id], now, settings, &mut |answer| {
            // No fault excuses a wrong response.
            findings.extend(checks.check(&Fact::Answered(answer), position(id), servers, &|_| false));
        });
    }

    #[inline]
    fn check_against_log(
        &mut self,
        id: NodeId,
        now: &Observation,
        servers: &ObservedServers,
        recorder: &dyn Recorder,
    ) {
        let Some(log) = servers[id].written() else { return };
        // Memory is never behind the disk. If it appears so, the adapter shows the wrong term or vote, for which
        // other checks would blame the Raft.
        if (now.term, now.vote.is_some()) < (log.term, log.vote.is_some()) {
            let shown = term_and_vote(now.term, now.vote);
            let written = term_and_vote(log.term, log.vote);
            let message = format!("{id} reports {shown}, but has already written {written}");
            self.findings.push(Found::violation(
                names::OBSERVATION,
                message,
                FailureCause::default(),
                About::default().servers([id]),
            ));
        }
        if let Some(wrong) = self.refusals.check_log(log, now, recorder) {
            self.find_wrong_refusal(wrong, servers);
        }
    }

    /// Checks the obligations of a process that has just been observed.
    #[inline(always)]
    pub(super) fn check_progress(
        &mut self,
        id: NodeId,
        rest: &Rest<'_>,
        servers: &mut ObservedServers,
        recorder: &dyn Recorder,
        event: u64,
    ) {
        let server = servers.get_mut(id);
        if server.observation.as_ref().is_some_and(|shown| shown.role == Role::Leader) {
            self.note_sign_of_life(server, rest, event);
        }
        let server = &servers[id];
        let Some(now) = &server.observation else { return };
        let step = Step {
            server,
            position: position(id),
            cluster: servers,
            now,
            event,
            rest,
            settings: &self.settings,
            recorder,
        };
        if let Some(broken) = self.progress.check(&step) {
            self.find_overdue(broken, server, now.term);
        }
        // This comes last, because `is_timer_due` needs the deadline from before the input.
        servers.get_mut(id).deadline = rest.deadline;
    }

    #[cold]
    fn find_overdue(&mut self, broken: Vec<Broken>, server: &ObservedServer, term: Term) {
        for Broken { rule, message, about } in broken {
            if !self.excuses(rule.check) {
                let cause = FailureCause::Invariant(BrokenInvariant {
                    rule: Some(rule.name.to_owned()),
                    clause: Some(rule.as_clause()),
                    ..BrokenInvariant::default()
                });
                self.find_broken(rule, server, message, cause, about.terms([term]));
            }
        }
    }
}

fn term_and_vote(term: Term, vote: Option<NodeId>) -> String {
    match vote {
        Some(candidate) => format!("{term} and a vote for {candidate}"),
        None => format!("{term} and no vote"),
    }
}
