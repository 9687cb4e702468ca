//! Formats failure reports. A failing test and `explore` print the same report.
//!
//! A report shows the cause (`cause.rs`), the faults required to trigger the failure, the
//! steps that lead up to it, and the final state. It has no limit on its length: the command prints
//! the most important failure last, where a terminal shows it first.

mod line;
mod legend;
mod waits;
mod cause;

pub(crate) use crate::run_summary::{counted, describe};
pub(crate) use cause::first_finding;
#[cfg(feature = "cli")]
pub(crate) use cause::stall;
pub(crate) use line::{Line, Tone, inert};
pub(crate) use waits::waits;

use std::sync::atomic::{AtomicBool, Ordering};

use cause::cause;
use textwrap::{Options, WordSplitter};
use wavetank_process::{DeclarationSyntax, log_line};
#[cfg(feature = "cli")]
use wavetank_sim::signature::{KeyFor, Signature};
use wavetank_sim::{
    checking::{checks::Violation, invariants, names},
    cluster::{
        backdrop::Backdrop,
        event::{Event, What},
    },
    environment::time::Time,
    failure::story::{self, Level},
    random::{
        run::{Inconclusive, Report, Verdict},
        swarm::RunOptions,
    },
};

use crate::{
    files::page::Drawing,
    manual,
    minimize::{Account, Found, ShrunkFailure},
    service_report,
};

/// The most characters of a line of a report.
const WIDTH: usize = 100;

/// A report of this many lines fits on a screen, with the lines around it.
const SCREEN_LINES: usize = 32;

/// The most lines of a violation's message. An implementation's own output can be of any length.
const MAX_MESSAGE_LINES: usize = 40;

/// The most characters of a text on a single line; the trace has the whole text.
const MAX_CHARACTERS: usize = 180;

/// The most characters of a line of a violation, unless it is a panic. The sentences of checks and their
/// hints are shorter, so only the words of an implementation are cut.
pub(crate) const MAX_SENTENCE: usize = 300;

/// The maximum length of a line about a subprocess's crash: its whole error, plus the text before it.
const MAX_CRASH_LINE: usize = 2_000 + MAX_SENTENCE;

/// How steps and events are indented, and their second lines.
const STORY_INDENT: &str = "  ";
const CONTINUED_INDENT: &str = "          ";

/// A line for each rule that the implementation may break, with how often these runs did.
pub(crate) fn deviations(
    program: &dyn wavetank_sim::cluster::implementation::Implementation,
    summary: &wavetank_sim::random::explore::Summary,
) -> impl Iterator<Item = String> {
    // Random runs cannot break a rule that only scenarios check.
    let deviations = program.declaration().semantics.deviations.clone().into_iter();
    deviations.filter(|(rule, _)| !invariants::is_for_scenarios(rule)).map(|(rule, reason)| {
        let times = counted(summary.allowed.get(&rule).copied().unwrap_or(0), "time");
        format!("rule {rule} was broken {times}, which is allowed: {reason}")
    })
}

/// Whether this process is the command, whose user has flags and may have no `Harness`.
static IS_OF_COMMAND: AtomicBool = AtomicBool::new(false);

/// Makes all later advice name the command's flags.
#[cfg(feature = "cli")]
pub(crate) fn address_user_of_command() {
    IS_OF_COMMAND.store(true, Ordering::Relaxed);
}

pub(crate) fn is_of_command() -> bool {
    IS_OF_COMMAND.load(Ordering::Relaxed)
}

/// Returns the advice for a test whose result is inconclusive.
pub(crate) fn how_to_allow(reason: Inconclusive) -> String {
    format!(
        "An inconclusive result does not count as a pass. To accept it, use `allow_inconclusive(Inconclusive::{reason:?})`."
    )
}

impl ShrunkFailure {
    /// Returns the report of the failure.
    pub(crate) fn report(&self) -> Vec<Line> {
        let origin_note = if self.is_rebuilt { rebuilt_note() } else { Vec::new() };
        [steps(&self.account, self.found.settings()), self.timing_note(), origin_note].concat()
    }

    /// A note if the required faults may have nothing to do with the cause.
    fn timing_note(&self) -> Vec<Line> {
        let note = "note: in a run this long, a fault may be required only because it changes the timing of \
                    later steps, and the list may be incomplete.";
        let is_doubtful = self.found.is_long() && !self.account.needs.is_empty();
        if is_doubtful { paragraph(note) } else { Vec::new() }
    }

    /// A line for each other failure that shrinking has met.
    #[cfg(feature = "cli")]
    pub(crate) fn other_failures(&self) -> Vec<String> {
        self.other_failures_among(|_| true)
    }

    /// The same for some failures only.
    #[cfg(feature = "cli")]
    pub(crate) fn other_failures_among(&self, is_wanted: impl Fn(&Signature) -> bool) -> Vec<String> {
        let violations = self.others.iter().map(|other| &other.violation);
        violations
            .filter(|other| is_wanted(&Signature::of(other, KeyFor::Comparing)))
            .map(other_failure)
            .collect()
    }
}

/// The note that the steps may have a different cause than the run that was shrunk.
pub(crate) fn rebuilt_note() -> Vec<Line> {
    paragraph(
        "note: these steps fail in the same way as the original run, but may have another cause. After a fix, \
         replay the original run or its seed too.",
    )
}

/// The line for another failure that shrinking has met.
pub(crate) fn other_failure(violation: &Violation) -> String {
    let finding = violation.message.lines().next().unwrap_or_default();
    in_one_line(&format!("a shorter run also violated {}: {finding}", violation.check))
}

/// Returns the report of a failure with the steps that lead to it. `settings` are those of the cluster.
pub(crate) fn steps(account: &Account, settings: Option<String>) -> Vec<Line> {
    let Account { violation, trace, needs, trigger, .. } = account;
    let mut report = Vec::from_iter(trigger.iter().flat_map(|line| paragraph(&cut(line, MAX_SENTENCE))));
    report.extend(cause(violation, trace));
    // The list may be incomplete: some faults cannot be left out to see whether the run still fails.
    if !needs.is_empty() {
        let needs = needs.iter().map(|need| cut(need, WIDTH)).collect::<Vec<_>>();
        report.extend(paragraph(&format!("required faults: {}", needs.join("; "))));
    }
    report.push(Line::EMPTY);
    report.extend(paragraph(&account.heading(settings)));
    report.extend(story(violation, trace));
    report
}

/// The words that name the known failures before a violation, if there are any.
pub(crate) fn after_known(violation: &Violation) -> String {
    match &violation.about.after[..] {
        [] => String::new(),
        rules => format!(" after a known failure of {}", rules.join(" and ")),
    }
}

pub(crate) fn invariant(violation: &Violation, trace: &[Event]) -> Option<String> {
    service_report::invariant(violation, trace).or_else(|| invariants::broken_by(violation))
}

/// Adds the command that replays a failure before its steps, if the end of the report is a screen away.
pub(crate) fn with_early_command(mut report: Vec<Line>, replay: &str) -> Vec<Line> {
    if SCREEN_LINES < report.len() {
        let end_of_cause = report.iter().position(|line| *line == Line::EMPTY).unwrap_or(0);
        report.splice(end_of_cause..end_of_cause, command(&format!("to replay: {replay}")));
    }
    report
}

/// Returns the sentence on the time limit that a run has missed.
pub(crate) fn time_limit(trace: &[Event]) -> Option<&str> {
    Event::backdrop(trace)?.time_limit.as_deref()
}

/// Wraps a warning.
pub(crate) fn warning(text: &str) -> Vec<Line> {
    fitting(&Line::new(Tone::Open, "warning", format!(": {text}")))
}

/// The report of a failure that was not reduced to a few steps.
pub(crate) fn whole(options: &RunOptions, run: &Report) -> Vec<Line> {
    let Report { verdict, events, virtual_time, trace, .. } = run;
    let time = Time::ZERO + *virtual_time;
    let complete = |mut report: Vec<Line>, violation: &Violation| {
        report.push(Line::EMPTY);
        let event = violation.event;
        report.push(Line::plain(format!("after event {event}, at virtual time {time}, in this run:")));
        report.extend(describe(options, run).iter().flat_map(|line| indented(line)));
        let story = story(violation, trace);
        report.extend((!story.is_empty()).then(|| Line::plain("most recent related events:")));
        report.extend(story);
        report
    };
    // A run without a violation is told up to its last event.
    let at_the_end = Violation::new("", *events, String::new());
    match verdict {
        Verdict::Fail(violation) => complete(cause(violation, trace), violation),
        Verdict::Pass => complete(paragraph("no violation was found"), &at_the_end),
        Verdict::Inconclusive(doubt) => {
            let advice = if is_of_command() { Vec::new() } else { paragraph(&how_to_allow(doubt.reason)) };
            complete([paragraph(&shortened(&doubt.message)), advice].concat(), &at_the_end)
        }
    }
}

/// Wraps a message whose lines have at most `longest` characters. Of a very long message the middle is
/// omitted, since a program's error may be at either end.
pub(crate) fn message_lines(message: &str, longest: usize) -> Vec<Line> {
    let mut lines = message.trim_end().lines().map(|line| cut(line, longest)).collect::<Vec<_>>();
    if MAX_MESSAGE_LINES < lines.len() {
        let middle = MAX_MESSAGE_LINES / 2..=lines.len() - MAX_MESSAGE_LINES / 2;
        let omitted = format!("({} lines omitted)", middle.clone().count());
        lines.splice(middle, [omitted]);
    }
    lines.iter().flat_map(|line| indented(line)).collect()
}

/// The name of the rule that the violation breaks, how to declare a deviation from it, and what that gives up.
/// Raft's safety properties are no rules, so they never get this advice. A rule that protects them gets no line to
/// paste, since that would be the easiest way to turn a bug green.
fn rule(violation: &Violation, trace: &[Event]) -> Vec<Line> {
    if let Some(remedy) = &violation.about.remedy {
        let named = violation.cause.rule().into_iter().flat_map(|rule| paragraph(&named_rule(rule)));
        return named.chain(paragraph(&format!("check the adapter: {remedy}"))).collect();
    }
    let Some(rule) = violation.rule() else { return Vec::new() };
    let named = named_rule(rule.name);
    let can_declare = |backdrop: &&Backdrop| backdrop.vocabulary.declarations != DeclarationSyntax::None;
    let Some(backdrop) = Event::backdrop(trace).filter(can_declare) else { return paragraph(&named) };
    if names::is_about_safety(rule.check) {
        let guide = manual::page("checks.md#rules-that-a-raft-may-break-on-purpose");
        let cost = rule.cost_of_allowing();
        return paragraph(&format!(
            "{named}. A design that breaks it on purpose can declare that. {cost} See {guide}"
        ));
    }
    let declaration = service_report::to_allow(rule.name, trace)
        .unwrap_or_else(|| to_allow(rule.name, backdrop.is_program, backdrop.vocabulary.declarations));
    let advice =
        format!("{named}. If your design breaks it on purpose, declare that. {}", rule.cost_of_allowing());
    [paragraph(&advice), vec![Line::plain(format!("to allow it: {declaration}"))]].concat()
}

fn named_rule(rule: &str) -> String {
    format!("the broken invariant is named `{rule}`")
}

/// The line of code or the flag that declares a deviation from a rule.
pub(crate) fn to_allow(rule: &str, is_program: bool, syntax: DeclarationSyntax) -> String {
    let reason = "why this is safe";
    match syntax {
        _ if !is_program && is_of_command() => format!("--allow-deviation {rule}"),
        _ if !is_program => format!(r#"harness.allow_deviation("{rule}", "{reason}")"#),
        DeclarationSyntax::Go => {
            format!(
                r#"Semantics: wavetank.Semantics{{Deviations: map[string]string{{"{rule}": "{reason}"}}}}"#
            )
        }
        _ => format!(r#""semantics": {{"deviations": {{"{rule}": "{reason}"}}}}"#),
    }
}

/// The steps and events that led to a violation, the final state, and a legend for both.
fn story(violation: &Violation, trace: &[Event]) -> Vec<Line> {
    let outline = story::for_report(violation, trace);
    let lines = outline.iter().flat_map(|(level, line)| story_line(*level, line)).collect();
    let rule = rule(violation, trace);
    let omissions = service_report::omissions(outline.iter().filter_map(|(_, line)| line.event), trace);
    [
        lines,
        omissions.as_deref().map(paragraph).unwrap_or_default(),
        state(violation),
        legend(&outline, violation, trace),
        rule,
    ]
    .concat()
}

/// The state of the servers that a violation is about.
fn state(violation: &Violation) -> Vec<Line> {
    let heading = if violation.ends_process() { "state before: " } else { "state: " };
    let indent = " ".repeat(heading.len());
    let mut lines =
        violation.about.state.iter().flat_map(|state| wrapped_behind(&indent, state)).collect::<Vec<_>>();
    if let Some(first) = lines.first_mut() {
        first.replace_range(..heading.len(), heading);
    }
    lines.into_iter().map(Line::plain).collect()
}

/// Steps and their consequences.
type Outline<'t> = [(Level, story::Line<'t>)];

/// A step or an event. If it is too long for one line, it continues on further ones.
fn story_line(level: Level, line: &story::Line<'_>) -> Vec<Line> {
    let styled = match level {
        Level::Step => Line::strong,
        Level::Consequence => Line::plain,
    };
    // The trace has limited the length of a log line already.
    let is_logged = line.event.is_some_and(|event| matches!(event.what, What::Logged { .. }));
    let most = if is_logged { usize::MAX } else { MAX_SENTENCE };
    let layout = layout(STORY_INDENT).subsequent_indent(CONTINUED_INDENT);
    wrap(&cut(&line.text, most), layout).into_iter().map(styled).collect()
}

/// What the words of an outline mean, and those of the state.
fn legend(outline: &Outline<'_>, violation: &Violation, trace: &[Event]) -> Vec<Line> {
    let lines = outline.iter().map(|(_, line)| line);
    let ours = legend::of(lines.clone(), trace, &violation.about.state);
    let theirs = legend::in_their_code(lines, trace, violation);
    ours.into_iter().chain(theirs).flat_map(|legend| paragraph(&legend)).collect()
}

/// Translates a violation into the implementation's own words and numbers, for output that has no steps.
#[cfg(feature = "cli")]
pub(crate) fn in_their_code(violation: &Violation, trace: &[Event]) -> Option<String> {
    legend::in_their_code(std::iter::empty(), trace, violation)
}

/// An entry of the trace on a single line, cut to a readable length. Log messages may have several
/// lines.
pub(crate) fn shortened(line: &str) -> String {
    cut(line, MAX_CHARACTERS)
}

/// The beginning of a text, as far as one line of a report holds it.
pub(crate) fn in_one_line(text: &str) -> String {
    cut(text, WIDTH)
}

/// A line that goes on in further ones, if it is too long. These are indented.
pub(crate) fn fitting(line: &Line) -> Vec<Line> {
    let text = line.to_string();
    if text.chars().count() <= WIDTH {
        return vec![line.clone()];
    }
    // A row of a table goes on in its second column.
    let indent = " ".repeat(if line.marked.ends_with(' ') { line.marked.chars().count() } else { 2 });
    let mut lines = wrap(&text, layout("").subsequent_indent(&indent)).into_iter();
    let first = lines.next().map(|first| match first.strip_prefix(&line.marked) {
        Some(rest) => Line::new(line.tone, &line.marked, rest),
        None => Line::new(line.tone, first, ""),
    });
    first.into_iter().chain(lines.map(Line::plain)).collect()
}

/// A text that ends with a command. It is wrapped as a shell allows, so that it can be copied: with a
/// backslash, and never within quotes. Only a word that is longer than a line makes one too long.
pub(crate) fn command(text: &str) -> Vec<Line> {
    const GOES_ON: &str = " \\";
    let words = shell_words(text);
    // An option stays with its value.
    let words = words.chunk_by(|word, next| word.starts_with("--") && !next.starts_with("--"));
    let mut lines = Vec::<String>::new();
    let room = if text.chars().count() <= WIDTH { WIDTH } else { WIDTH - GOES_ON.len() };
    for word in words.map(|words| words.join(" ")) {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() < room => *line += &format!(" {word}"),
            Some(line) => {
                *line += GOES_ON;
                lines.push(format!("  {word}"));
            }
            None => lines.push(word),
        }
    }
    lines.into_iter().map(Line::plain).collect()
}

/// Splits a text at the spaces that end a word in a shell. The words keep their quotes.
fn shell_words(text: &str) -> Vec<String> {
    let mut words = Vec::<String>::new();
    for part in text.split(' ') {
        match words.last_mut() {
            // The word ends within quotes, or with a backslash.
            Some(word) if shlex::split(word).is_none() => *word += &format!(" {part}"),
            _ => words.push(part.to_owned()),
        }
    }
    words
}

/// A text on a single line of at most this many characters.
pub(crate) fn cut(line: &str, most: usize) -> String {
    log_line::shortened(&line.replace('\n', " "), most - 1)
}

/// A text, wrapped.
pub(crate) fn paragraph(text: &str) -> Vec<Line> {
    wrapped(text).into_iter().map(Line::plain).collect()
}

/// A text that stands out, wrapped and indented.
pub(crate) fn indented(text: &str) -> Vec<Line> {
    wrapped(&format!("  {text}")).into_iter().map(Line::strong).collect()
}

/// A text in lines of at most [`WIDTH`] characters. All lines are indented like the first one.
fn wrapped(text: &str) -> Vec<String> {
    let (indent, text) = text.split_at(text.len() - text.trim_start().len());
    wrap(text, layout(indent))
}

/// A text in lines that all begin with `start`. Words stay whole, even if they are longer than a line.
pub(crate) fn wrapped_behind(start: &str, text: &str) -> Vec<String> {
    wrap(text, layout(start).break_words(false))
}

/// Lines that all begin with `start`. They do not end at hyphens, which are part of names and options.
fn layout(start: &str) -> Options<'_> {
    Options::new(WIDTH)
        .initial_indent(start)
        .subsequent_indent(start)
        .word_splitter(WordSplitter::NoHyphenation)
}

fn wrap(text: &str, layout: Options<'_>) -> Vec<String> {
    textwrap::wrap(text, layout).into_iter().map(String::from).collect()
}

impl<'a> Drawing<'a> {
    /// A run from its first to its last event.
    pub(crate) fn of_run(options: &RunOptions, report: &'a Report, command: String) -> Self {
        let name = "full run".to_owned();
        let mut verdict = report.verdict.clone();
        // The header counts the faults that are events. Only the injector knows of others, such as delays.
        if let Verdict::Fail(violation) = &mut verdict
            && let Some(faults) = crate::run_summary::injected_faults(report)
        {
            violation.message = format!("{}\n{faults}", violation.message.trim_end());
        }
        let members = options.cluster.founding_members();
        Self { name, verdict, members, trace: &report.trace, scenario: None, command }
    }

    /// What was found when a run was shrunk.
    pub(crate) fn of_found(found: &'a Found, account: &'a Account, command: String) -> Self {
        Self {
            name: if found.is_long() { "partly shrunk run" } else { "shrunk scenario" }.to_owned(),
            verdict: Verdict::Fail(account.violation.clone()),
            members: found.founding_members(),
            trace: &account.trace,
            scenario: found.scenario.as_ref(),
            command,
        }
    }
}

#[cfg(test)]
mod tests {
    use wavetank_sim::script::Step;

    use super::*;

    fn texts(lines: &[Line]) -> Vec<String> {
        lines.iter().map(Line::to_string).collect()
    }

    fn account(check: &str, message: &str, steps: &[&str]) -> Account {
        // Some tests need long lines, which are no steps.
        let step = |words: &&str| What::heading_of(&words.parse().unwrap_or(Step::Heal), (*words).to_owned());
        let event = |what| Event { event: 1, time: Time::ZERO, cause: None, what };
        Account {
            violation: Violation::new(check, 1, message.to_owned()),
            lines: Vec::new(),
            events: 1,
            trace: steps.iter().map(step).map(event).collect(),
            needs: Vec::new(),
            trigger: Vec::new(),
        }
    }

    #[test]
    fn a_report_says_what_is_right_and_which_rule_is_broken() {
        let mut account = account("Monotonic", "n2: it withdrew its vote", &["wake(n1)", "settle"]);
        account.violation.cause.set_rule(Some("vote-kept"));
        account.needs = vec!["n2 crashes".to_owned(), "together(…)".repeat(90)];
        let report = steps(&account, Some("(voters: 2)".to_owned()));
        let long_need = format!("{}…", "together(…)".repeat(9));
        let expected = [
            "  n2: it withdrew its vote",
            "invariant: a server keeps its vote until the term ends (paper, Figure 2).",
            "required faults: n2 crashes;",
            long_need.as_str(),
            "",
            "steps to reproduce, with cluster settings (voters: 2):",
            "  wake(n1)",
            "  settle",
            "(settle: deliver all messages; wake: the server's next timer fires)",
            "the broken invariant is named `vote-kept`",
        ];
        assert!(expected.iter().all(|line| line.chars().count() <= WIDTH));
        assert_eq!(texts(&report), expected);
        let strong = report.iter().filter(|line| line.tone == Tone::Strong).cloned().collect::<Vec<_>>();
        assert_eq!(texts(&strong), ["  n2: it withdrew its vote", "  wake(n1)", "  settle"]);
    }

    #[test]
    fn only_a_rule_about_availability_gets_a_line_that_allows_it() {
        let opened = What::Opened { backdrop: Backdrop::default().into() };
        let trace = [Event { event: 0, time: Time::ZERO, cause: None, what: opened }];
        let advice = |name: Option<&str>| {
            let mut violation = account("Own", "it is wrong", &[]).violation;
            violation.cause.set_rule(name);
            texts(&rule(&violation, &trace)).join(" ")
        };
        for name in ["term-by-election", "leadership-kept"] {
            assert!(advice(Some(name)).contains("to allow it: harness."), "{name}");
        }
        for name in ["vote-durable", "answer-current", "refusal-final"] {
            let advice = advice(Some(name));
            assert!(advice.contains("docs/checks.md#rules") && !advice.contains("harness."), "{advice}");
        }
        assert_eq!(advice(None), "");
        let properties = ["ElectionSafety", "LogMatching", "LeaderCompleteness", "StateMachineSafety"];
        assert!(invariants::RULES.iter().all(|rule| !properties.contains(&rule.check)));
    }

    #[test]
    fn a_report_has_whole_hints_and_the_state_of_every_server() {
        let hint = format!("hint: {}this", "declare ".repeat(30));
        let mut account = account("Own", &format!("it is wrong\n{hint}"), &["settle"]);
        account.violation.about.state =
            (1..=6).map(|server| format!("n{server}: t{server} leader")).collect();
        let report = texts(&steps(&account, None));
        assert!(report.iter().any(|line| line.ends_with("declare this")), "{report:#?}");
        let state = [
            "state: n1: t1 leader",
            "       n2: t2 leader",
            "       n3: t3 leader",
            "       n4: t4 leader",
            "       n5: t5 leader",
            "       n6: t6 leader",
        ];
        assert!(report.windows(state.len()).any(|lines| lines == state), "{report:#?}");
    }

    #[test]
    fn a_scenario_accepts_the_setting_that_reports_print_for_no_faults() {
        let text = r#"Scenario(story: "A test.", cluster: (without: ["all"]), script: [recover])"#;
        let scenario = crate::files::scenario::parse_script("test.ron", text).unwrap();
        let core = [wavetank_built_in::reference()];
        let outcome = crate::play::play(&scenario, wavetank_sim::cluster::Subject::new(&core));
        assert_eq!(outcome.verdict, Ok(Verdict::Pass));
        assert!(!outcome.trace.iter().any(|event| event.what.to_string().contains("crash")));
    }

    #[test]
    fn a_long_step_continues_on_a_second_line() {
        let long = format!("10 {}end", "entry ".repeat(20));
        let report = texts(&steps(&account("Own", "it is wrong", &[&long, &long]), None));
        assert!(report.iter().all(|line| line.chars().count() <= WIDTH), "{report:#?}");
        let ends = report.iter().filter(|line| *line == "          entry entry entry entry end");
        assert_eq!(ends.count(), 2, "{report:#?}");
    }

    #[test]
    fn the_long_answers_of_a_program_fit_into_a_report() {
        let answers = format!("\n  it answered: {}", r#"{"term":1},"#.repeat(50)).repeat(12);
        let message = format!("n1 has ended{answers}\n  KeyError");
        let mut account = account("Panic", &message, &["recover"; 40]);
        account.needs = vec!["n2 crashes, and so on".repeat(4); 2];
        account.violation.about.state = vec!["n1: t1 leader, log 1@1".to_owned(); 4];
        let settings = format!("({})", "voters: 2, ".repeat(12));
        let report = texts(&steps(&account, Some(settings)));
        assert!(report.iter().all(|line| line.chars().count() <= WIDTH), "{report:#?}");
        assert!(
            report[1] == "    it answered:" && report[2].starts_with(r#"    {"term":1},"#),
            "{report:#?}"
        );
        assert!(report.contains(&"    KeyError".to_owned()), "{report:#?}");
    }

    #[test]
    fn a_long_command_can_still_be_copied() {
        let program = format!("'python3 ./{}.py --fast'", "a".repeat(70));
        let wrapped = texts(&command(&format!("next: wavetank exam {program} --only no-write")));
        assert_eq!(wrapped, ["next: wavetank exam \\", &format!("  {program} \\"), "  --only no-write"]);
    }

    #[test]
    fn a_wrapped_command_gives_a_shell_the_same_words() {
        let padding = "and so on ".repeat(12);
        for odd in [r#"--name "Ann's raft""#, r#"5" disk"#, r"it's C:\", "$HOME 'a' `b` !c", "# \"'"] {
            let word = format!("{odd} {padding}{odd} {padding}");
            let line = format!(r"printf '%s\n' {} one\ word last", crate::shell::quoted(&word));
            let wrapped = texts(&command(&line));
            assert!(1 < wrapped.len());
            let shell = std::process::Command::new("sh").args(["-c", &wrapped.join("\n")]).output().unwrap();
            assert_eq!(String::from_utf8(shell.stdout).unwrap(), format!("{word}\none word\nlast\n"));
        }
    }

    #[test]
    fn a_message_that_arrives_again_is_explained() {
        let report = texts(&steps(&account("Own", "it is wrong", &["redeliver(to: n2, nth_last: 2)"]), None));
        let legend = "(redeliver: deliver an old message, possibly a second time; nth_last: 1: the most \
                      recent matching message)";
        assert_eq!(report[report.len() - 2..].join(" "), legend);
    }

    #[test]
    fn every_step_is_shown_unless_the_script_is_long() {
        let report = |count: usize, message: &str| {
            let script = (0..count).map(|number| format!("put(key: \"{number}\")")).collect::<Vec<_>>();
            let script = script.iter().map(String::as_str).collect::<Vec<_>>();
            texts(&steps(&account("Panic", message, &script), None))
        };
        let long_message = (0..90).map(|line| format!("line {line}\n")).collect::<String>();
        let whole = report(40, &long_message);
        assert_eq!(whole.iter().filter(|line| line.starts_with("  put(")).count(), 40, "{whole:#?}");
        assert_eq!(whole[19..22], ["  line 19", "  (51 lines omitted)", "  line 71"]);
        let long = report(90, "it is wrong");
        assert_eq!(long[long.len() - 2..], ["  (89 steps omitted)", "  put(key: \"89\")"]);
    }
}
