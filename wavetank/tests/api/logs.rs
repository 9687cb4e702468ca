//! What processes log stands in traces, below the event that brought it about, and changes nothing.

use std::{collections::BTreeSet, sync::Arc};

use wavetank::{
    implementation::{Audit, Implementation},
    internal,
    process::{
        Boot, Context, Description, Input, LocalTime, Observation, Process,
        logging::{Level, SlogDrain},
        raft_core::{Configuration, LogSlice},
    },
    scenario,
};
use wavetank_sim::{
    event::{Event, What},
    run::{self, Keep, Subject},
    time::Span,
};

/// `raft-core`, in a server that logs every message by three crates.
struct Talkative(Arc<dyn Implementation>);

impl Implementation for Talkative {
    fn name(&self) -> &str {
        "talkative"
    }

    fn boot(&self, boot: Boot, tick: Span) -> Box<dyn Process> {
        let logger = slog::Logger::root(SlogDrain, slog::o!("server" => boot.id.number()));
        Box::new(TalkativeProcess { process: self.0.boot(boot, tick), logger })
    }

    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        log::error!("nobody handles anything now");
        self.0.describe(bytes)
    }

    fn render(&self, bytes: &[u8]) -> String {
        self.0.render(bytes)
    }

    fn declaration(&self) -> &wavetank_process::Declaration {
        self.0.declaration()
    }

    fn audit(&self) -> Audit {
        self.0.audit()
    }
}

struct TalkativeProcess {
    process: Box<dyn Process>,
    logger: slog::Logger,
}

impl Process for TalkativeProcess {
    fn handle(&mut self, input: Input, context: &mut Context<'_>) {
        if let Input::Message { from, .. } = &input {
            log::info!("from {from}\n\x1b[2J");
            tracing::warn!(%from, votes = 2, "it came");
            slog::debug!(self.logger, "it was {}", "read"; "from" => from.number(), "whole" => true);
        }
        self.process.handle(input, context);
    }

    fn deadline(&self) -> Option<LocalTime> {
        self.process.deadline()
    }

    fn digest(&self) -> u128 {
        self.process.digest()
    }

    fn observe(&self) -> Option<Observation> {
        self.process.observe()
    }

    fn log(&self) -> Option<LogSlice> {
        self.process.log()
    }

    fn configuration(&self) -> Option<Configuration> {
        self.process.configuration()
    }
}

fn silent() -> Arc<dyn Implementation> {
    wavetank_built_in::reference()
}

fn talkative() -> Arc<dyn Implementation> {
    Arc::new(Talkative(silent()))
}

#[test]
fn log_lines_of_three_crates_follow_their_event() {
    let file = "Scenario(story: \"n2 votes.\", cluster: (voters: 3, pre_vote: false), \
                script: [campaign(n1), deliver(kind: RequestVote, to: n2), expect(vote(n2, n1))])";
    let scenario = scenario::parse("vote.ron", file).expect("it can be read");
    let trace = internal::play(&scenario, Subject::new(&[talkative()])).trace;
    let lines = trace.iter().skip_while(|event| !matches!(event.what, What::Message(_)));
    let told = lines.clone().map(|event| event.what.to_string()).collect::<Vec<_>>();
    let expected = [
        "n1 → n2  RequestVote t1 last 0@0",
        r"n2 INFO api::logs: from n1\n\u{1b}[2J",
        "n2 WARN api::logs: it came from=n1 votes=2",
        "n2 DEBUG api::logs: it was read from=1 whole=true",
        "n2 t1 follower, votes n1",
    ];
    assert_eq!(told[..5], expected);
    assert_eq!(lines.take(5).map(|event| event.event).collect::<BTreeSet<_>>().len(), 1);
}

#[test]
fn a_line_of_json_has_the_level_and_the_words_as_they_were() {
    let report = run::run_seed_of(&talkative(), 1, Keep { trace: true, ..Keep::default() });
    let logged =
        |event: &&Event| matches!(&event.what, What::Logged { line, .. } if line.level == Level::Info);
    let event = report.trace.iter().find(logged).expect("messages have come");
    let line = serde_json::to_value(event).expect("it has only names and numbers");
    assert_eq!([&line["kind"], &line["level"], &line["target"]], ["logged", "info", "api::logs"]);
    assert!(line["message"].as_str().expect("words").ends_with("\n\u{1b}[2J"), "{line}");
    assert!(line["text"].as_str().expect("words").ends_with(r"\n\u{1b}[2J"), "{line}");
}

#[test]
fn logging_does_not_change_a_run() {
    let hash = |program: &Arc<dyn Implementation>, trace: bool| {
        run::run_seed_of(program, 7, Keep { trace, ..Keep::default() }).hash
    };
    let expected = hash(&silent(), false);
    assert_eq!([hash(&talkative(), false), hash(&talkative(), true), hash(&silent(), true)], [expected; 3]);
}
