//! Tests an application whose log store flushes in the background, as openraft recommends. Its servers use
//! and apply entries that are not on their own disks yet.

#![expect(clippy::disallowed_types, reason = "the simulator controls clocks on tokio")]

mod files;
mod log;
mod sum;

use std::io;

use openraft::storage::RaftLogStorage;
use sum::Sum;
use wavetank::{Commands, Failure, Harness, commands::Client};
use wavetank_openraft_tokio::{
    Application, LogStore, Openraft, Reply, Request, Server, State, Unserved, shared,
};

openraft::declare_raft_types!(Types: D = u64, R = u64);

/// For this command, the log store calls back without a flush, which is a bug.
const HASTY: u64 = 100;

/// For this command, the state machine responds before the new total is visible, which is a bug.
const EARLY: u64 = 102;

/// After this command, the log store ignores a truncation, which is a bug.
const STICKY: u64 = 103;

/// After this command, the log store behaves as if each write had its own sync. Only the first one reports a
/// failure, as on Linux. That is enough, because openraft then stops.
const SEPARATE: u64 = 104;

/// After this command, the log store saves the time, and refuses to open at an earlier one.
const DATED: u64 = 105;

/// The log store flushes this command on a thread of its own.
const THREADED: u64 = 106;

/// If the log store finds this command, it starts a thread that panics when the store is closed.
const FRAGILE: u64 = 107;

/// From this total on, the state machine does not save its snapshots, which is a bug.
const FORGETFUL: u64 = 1_000_000;

impl Application for Sum {
    const NAME: &'static str = "sum";
    const IS_PERSISTENT: bool = true;
    type Types = Types;
    type Machine = Self;

    async fn open() -> io::Result<Self> {
        shared(async { Self::load() }).await
    }

    async fn serve(server: &Server<Self>, request: Request) -> Result<Reply, Unserved> {
        let total = server.raft().client_write(request.decode()).await?.data;
        let visible = server.shared::<Self>().total();
        assert!(total <= visible, "a completed write is not visible");
        Ok(Reply::new(&total))
    }

    async fn state(sum: &Self) -> State {
        State::debug(&sum.total())
    }

    async fn open_log(_built_in: LogStore<Types>) -> io::Result<impl RaftLogStorage<Types>> {
        tokio::task::spawn_blocking(log::Log::open).await?
    }
}

/// The same stores, with an audit of every write.
struct FullyAudited;

impl Application for FullyAudited {
    const NAME: &'static str = "fully audited sum";
    const AUDITS_EVERY_WRITE: bool = true;
    type Types = Types;
    type Machine = Sum;

    async fn open() -> io::Result<Sum> {
        Sum::open().await
    }

    async fn state(sum: &Sum) -> State {
        Sum::state(sum).await
    }

    async fn open_log(_built_in: LogStore<Types>) -> io::Result<impl RaftLogStorage<Types>> {
        log::Log::open()
    }
}

fn harness(generate: fn(&mut Client<'_, '_>) -> u64) -> Harness {
    Harness::application::<Openraft<Sum>>(Commands::new(generate))
}

#[test]
fn random_runs_pass() {
    harness(|client| 1 + client.below(9)).seeds(0..40).run();
}

#[test]
fn a_thread_may_flush_the_log() {
    harness(|_| THREADED).seeds(0..10).run();
}

#[test]
fn entries_may_be_used_before_they_are_flushed() {
    assert_eq!(harness(|_| 1).play_folder("tests/late_flush/scenarios").len(), 5);
}

#[test]
fn a_callback_before_the_flush_is_found() {
    let failure = harness(|_| HASTY).try_run().unwrap_err();
    let Failure::Run(run) = &failure else { panic!("{failure}") };
    assert!(["Promises", "CommitDurability"].contains(&&*run.violation().unwrap().check), "{failure}");
}

fn assert_fails_with(words: &str, failure: Option<Failure>) {
    let Some(Failure::Run(run)) = &failure else { panic!("no run has failed") };
    let message = &run.violation().unwrap().message;
    assert!(message.contains(words), "{message}");
}

#[test]
fn a_response_before_its_effect_is_found() {
    assert_fails_with("a completed write is not visible", harness(|_| EARLY).try_run().err());
}

#[test]
fn a_lost_snapshot_is_found() {
    assert_fails_with("but the log is purged up to", harness(|_| FORGETFUL).try_run().err());
}

#[test]
fn a_loss_between_audits_is_found_at_the_restart() {
    let played = harness(|_| 1).try_play("tests/late_flush/an_unaudited_entry_is_lost.ron");
    let report = played.expect_err("the scenario has passed").to_string();
    assert!(report.contains("violates CommitDurability") && report.contains("restart(n1)"), "{report}");
}

#[test]
fn auditing_every_write_finds_that_loss_without_a_restart() {
    let harness = Harness::application::<Openraft<FullyAudited>>(Commands::new(|_| 1));
    let played = harness.try_play("tests/late_flush/an_unaudited_entry_is_lost.ron");
    let report = played.expect_err("the scenario has passed").to_string();
    assert!(report.contains("violates CommitDurability") && !report.contains("restart(n1)"), "{report}");
}

#[test]
fn a_panic_at_the_end_of_an_audit_is_repeated() {
    let harness = Harness::application::<Openraft<FullyAudited>>(Commands::new(|_| 1));
    for _ in 0..2 {
        let played = harness.try_play("tests/late_flush/closing_the_log_panics.ron");
        let report = played.expect_err("the scenario has passed").to_string();
        assert!(report.contains("violates Recovery") && report.contains("the store is open"), "{report}");
    }
}

#[test]
fn a_later_flush_does_not_confirm_a_failed_one() {
    harness(|_| 1).play("tests/late_flush/a_flush_follows_a_failed_flush.ron");
}

#[test]
fn a_vote_does_not_confirm_a_failed_flush() {
    harness(|_| 1).play("tests/late_flush/a_vote_follows_a_failed_flush.ron");
}

#[test]
fn an_audit_does_not_turn_the_clock_back() {
    harness(|_| 1).play("tests/late_flush/the_log_has_a_timestamp.ron");
}

#[test]
fn a_stale_tail_is_found_without_a_restart() {
    assert_stale_tail("tests/late_flush/a_truncation_is_ignored.ron");
}

#[test]
fn a_stale_tail_is_found_after_an_earlier_term() {
    assert_stale_tail("tests/late_flush/a_stale_entry_follows_an_earlier_term.ron");
}

fn assert_stale_tail(scenario: &str) {
    let played = harness(|_| 1).try_play(scenario);
    let Err(failure) = played else { panic!("the scenario has passed") };
    let report = failure.to_string();
    assert!(report.contains("violates Recovery") && report.contains("`truncate_after`"), "{report}");
}
