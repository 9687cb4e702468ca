//! Parses scenario files. See [the public module](crate::scenario) for a description of the
//! language.

pub(crate) mod given;
pub(crate) mod text;
mod may;
pub(crate) mod costs;
mod exemption;
mod steps;
mod validate;
pub(crate) mod folder;
mod in_test;
mod timing;
mod variants;

use std::path::Path;

use ron::value::RawValue;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use wavetank_sim::{
    checking::members::Members,
    script::{Messages, ScenarioCluster, Script, Step, language},
};

use costs::CostPlan;
pub(crate) use exemption::Exemption;
pub use folder::files_in;
pub use given::Given;
use may::May;

use super::{
    io,
    mistake::{Mistake, Place},
};
use crate::precondition::Precondition;

const PARSE_ERROR: &str = "cannot parse this scenario";

/// A parsed and validated scenario.
#[derive(Clone, Debug)]
pub struct Scenario {
    name: String,
    path: String,
    /// Whether `source` differs from the text at `path`.
    is_edited: bool,
    source: String,
    story: String,
    implementation: Option<String>,
    implementation_in_comment: Option<String>,
    cluster: ScenarioCluster,
    /// Where the file has the value of its `seed`.
    seed_place: Option<Place>,
    given: Vec<(Given, Place)>,
    /// Implementations that have made the mistake, each with a link.
    seen: Vec<String>,
    breaks: Option<(String, Place)>,
    /// Other checks, rules and kinds of violation that show the bug of an exam question.
    also_breaks: Vec<(String, Place)>,
    /// The exam questions whose bugs fail this one too.
    pub(crate) builds_on: Vec<String>,
    pub(crate) script: Vec<Scripted>,
    pub(crate) then: Vec<Scripted>,
    /// The states and events without which an exam question is not reached.
    pub(crate) preconditions: Vec<(Precondition, Place)>,
    /// The server that may refuse a transfer without ending the scenario.
    pub(crate) may_refuse: Option<Refuser>,
    /// If the scenario has variants: the scenario without them, and each of them.
    cases: Vec<Self>,
    /// If this is a variant: how it differs from its scenario.
    pub(crate) variant: Option<String>,
    /// What can happen after the script, in an exhaustive search.
    may: Option<(May, Place)>,
    /// What `wavetank costs` measures.
    costs: Option<(CostPlan, Place)>,
    /// Whether `recover` changes the members.
    recovers_with_changes: bool,
    /// Whether `recover` transfers the leadership.
    recovers_with_transfers: bool,
    /// If it was found by shrinking: the settings that do not reach the implementation that failed.
    pub(crate) untold_settings: Vec<&'static str>,
}

/// The role of a server that an exam question asks for a leadership transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Refuser {
    Leader,
    NonLeader,
}

/// A step, and its place in the file.
#[derive(Clone, Debug)]
pub(crate) struct Scripted {
    pub(crate) step: Step,
    pub(crate) place: Place,
    /// The place of the outermost `repeat` or `unless` around the step, or else that of the step.
    outermost: Place,
    /// The comment before the step, which the trace shows.
    pub(crate) remark: String,
    /// The design that need not meet this expectation in the exam.
    pub(crate) exemption: Option<Exemption>,
    /// Whether the exam has added the step. Its `place` is then that of the step which needs it.
    pub(crate) is_added: bool,
}

impl Scripted {
    /// Returns a step that prepares this one.
    pub(crate) fn preparation(&self, step: Step, exemption: Option<Exemption>) -> Self {
        Self { step, remark: String::new(), exemption, is_added: true, ..*self }
    }
}

/// A scenario file whose steps are not parsed yet. Each is parsed by itself, so that a mistake is
/// reported at its place.
#[derive(Deserialize)]
#[serde(rename = "Scenario", deny_unknown_fields)]
struct ScenarioFile<'a> {
    story: String,
    #[serde(default)]
    implementation: Option<String>,
    #[serde(default)]
    cluster: ScenarioCluster,
    #[serde(default, borrow)]
    seed: Option<&'a RawValue>,
    #[serde(default, borrow)]
    given: Vec<&'a RawValue>,
    #[serde(default)]
    seen: Vec<String>,
    #[serde(default, borrow)]
    breaks: Option<&'a RawValue>,
    #[serde(default, borrow)]
    also_breaks: Vec<&'a RawValue>,
    #[serde(default)]
    builds_on: Vec<String>,
    #[serde(default, borrow)]
    script: Vec<&'a RawValue>,
    #[serde(default, borrow)]
    then: Vec<&'a RawValue>,
    #[serde(default, borrow)]
    preconditions: Vec<&'a RawValue>,
    #[serde(default)]
    may_refuse: Option<Refuser>,
    #[serde(default, borrow)]
    may: Option<&'a RawValue>,
    #[serde(default, borrow)]
    costs: Option<&'a RawValue>,
    #[serde(default, borrow)]
    variants: Vec<&'a RawValue>,
}

impl Scenario {
    /// Returns the scenario's file name without the extension.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the description of what the scenario demonstrates.
    pub fn story(&self) -> &str {
        &self.story
    }

    /// Returns the implementation that the scenario was found with, if the file names one.
    pub fn implementation(&self) -> Option<&str> {
        self.implementation.as_deref().or(self.implementation_in_comment.as_deref())
    }

    /// Whether only a comment names the implementation, as in files of earlier versions.
    #[cfg(feature = "cli")]
    pub(crate) fn is_named_by_comment(&self) -> bool {
        self.implementation.is_none() && self.implementation_in_comment.is_some()
    }

    /// Returns the scenario without its `variants`, and then each of those.
    pub fn cases(&self) -> &[Self] {
        if self.cases.is_empty() { std::slice::from_ref(self) } else { &self.cases }
    }

    /// Splits the scenario into its [cases](Self::cases). The first one keeps the text of the file, so that
    /// errors name the right lines.
    pub(crate) fn into_cases(mut self) -> (Self, Vec<Self>) {
        let variants = std::mem::take(&mut self.cases).into_iter().skip(1).collect();
        (self, variants)
    }

    /// The scenario's cluster, to play it with other settings.
    pub(crate) fn cluster_mut(&mut self) -> &mut ScenarioCluster {
        &mut self.cluster
    }

    /// Returns the contents of the scenario file.
    pub fn source(&self) -> &str {
        &self.source
    }

    /// Returns the cluster settings that differ from the defaults, formatted as text.
    pub fn settings(&self) -> Option<String> {
        self.cluster.settings()
    }

    /// Returns the check that failed when the scenario was written, if the scenario reproduces a
    /// bug.
    pub fn breaks(&self) -> Option<&str> {
        self.breaks.as_ref().map(|(check, _)| check.as_str())
    }

    /// Whether `also_breaks` lists this check, rule or kind of violation.
    pub(crate) fn also_breaks(&self, name: &str) -> bool {
        self.also_breaks.iter().any(|(listed, _)| listed == name)
    }

    /// Returns references for the bug that this scenario tests for: implementations that had it, or
    /// papers that warn about it. Each entry includes a link.
    pub fn seen(&self) -> &[String] {
        &self.seen
    }

    /// Returns the initial cluster membership.
    pub fn founding_members(&self) -> Members {
        self.cluster.cluster_options().founding_members()
    }

    /// A mistake at this place of the file.
    pub(crate) fn mistake(
        &self,
        place: Place,
        title: impl Into<String>,
        expected: impl Into<String>,
    ) -> Mistake {
        Mistake::new(&self.path, &self.source, place, title, expected)
    }

    /// The scenario's file.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// The scenario's configuration, as a run of these implementations.
    pub(crate) fn run_options(&self, programs: Vec<String>) -> wavetank_sim::random::swarm::RunOptions {
        let mut options = wavetank_sim::random::run::recovery_options(
            &self.cluster.cluster_options(),
            self.recovers_with_changes,
            self.recovers_with_transfers,
        );
        options.programs = programs;
        options
    }

    /// Whether the servers begin with something on their disks. A list of actions cannot contain
    /// that.
    pub(crate) fn has_past(&self) -> bool {
        !self.given.is_empty()
    }

    /// Whether the scenario is the beginning of a search.
    #[cfg(feature = "cli")]
    pub(crate) fn is_scope(&self) -> bool {
        self.may.is_some()
    }

    /// The cluster, and the steps of `script` and `then`.
    pub(crate) fn whole_script(&self) -> Script {
        let steps = self.script.iter().chain(&self.then).map(|scripted| scripted.step.clone());
        Script { cluster: self.cluster.clone(), steps: steps.collect() }
    }

    /// The text of the scenario's file in pieces, so that it can be cut off after any step.
    pub(crate) fn pieces(&self) -> Pieces<'_> {
        let mut at = 0;
        let mut piece = |step: &Scripted| {
            // The steps of a `repeat` are written out, so no text lies between them.
            let before = self.source.get(at..step.outermost.start).unwrap_or(", ");
            at = step.outermost.end;
            format!("{before}{}", step.place.text(&self.source))
        };
        let script = self.script.iter().map(&mut piece).collect();
        let then = self.then.iter().map(&mut piece).collect();
        Pieces { script, then, end: &self.source[at..] }
    }

    /// Returns an iterator over the steps of the script.
    pub fn steps(&self) -> impl Iterator<Item = &Step> {
        self.script.iter().map(|scripted| &scripted.step)
    }
}

/// The text of a scenario file, in pieces that end after each step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Pieces<'s> {
    /// The steps of `script`, each with the text before it.
    script: Vec<String>,
    /// The steps of `then`, likewise.
    then: Vec<String>,
    /// The text after the last step.
    end: &'s str,
}

/// The messages that a step selects, if it is about any.
pub(crate) fn messages(step: &Step) -> Option<&Messages> {
    match step {
        Step::Deliver(messages)
        | Step::Redeliver(messages)
        | Step::Drop(messages)
        | Step::Duplicate(messages)
        | Step::Hold(messages)
        | Step::Release(messages) => Some(messages),
        _ => None,
    }
}

/// Reads a scenario file.
///
/// # Errors
/// Returns an error if the file cannot be read or is invalid. The error includes the location of
/// the problem.
pub fn load(path: &Path) -> Result<Scenario, Mistake> {
    load_script(path)?.with_expectation()
}

/// Like [`load`], for a scenario that need not expect anything.
pub(crate) fn load_script(path: &Path) -> Result<Scenario, Mistake> {
    let shown = path.display().to_string();
    match io::read(path, io::MAX_RUN_BYTES) {
        Ok(source) => parse_script(&shown, &source),
        Err(error) => Err(Mistake::unreadable(shown, &error)),
    }
}

/// The implementation in the first line of a file that was written before there was a field for it.
fn implementation_in_comment(source: &str) -> Option<String> {
    let name = source.lines().next()?.strip_prefix("// Found in ")?.strip_suffix(", which it breaks.")?;
    // Several implementations have no name that a scenario could have.
    (!name.contains(", ")).then(|| name.to_owned())
}

/// Parses a value of a file, and keeps its place for later mistakes.
fn parse_part<T: DeserializeOwned>(
    path: &str,
    source: &str,
    raw: &RawValue,
    title: &str,
) -> Result<(T, Place), Mistake> {
    let (place, _) = Place::of(source, raw.get_ron());
    let part = language().from_str(place.text(source));
    part.map(|part| (part, place)).map_err(|error| Mistake::syntax(path, source, place, title, &error))
}

/// Parses a scenario. `path` is the file name shown in error messages.
///
/// # Errors
/// Returns an error if the text is not a valid scenario.
pub fn parse(path: &str, source: &str) -> Result<Scenario, Mistake> {
    parse_script(path, source)?.with_expectation()
}

/// Like [`parse`], for a scenario that need not expect anything: a test looks at its run.
pub(crate) fn parse_script(path: &str, source: &str) -> Result<Scenario, Mistake> {
    let options = language();
    let whole = Place::whole(source);
    let title = PARSE_ERROR;
    let mistake = |place, error| Mistake::syntax(path, source, place, title, &error);
    let file: ScenarioFile<'_> = options.from_str(source).map_err(|error| mistake(whole, error))?;
    let given = file.given.into_iter().map(|raw| parse_part(path, source, raw, title));
    let given = given.collect::<Result<_, _>>()?;
    let preconditions = file.preconditions.into_iter().map(|raw| parse_part(path, source, raw, title));
    let preconditions = preconditions.collect::<Result<_, _>>()?;
    let [script, then] = [file.script, file.then].map(|list| steps::parse(path, source, &list));
    let name_in = |raw: &RawValue| {
        let (place, _) = Place::of(source, raw.get_ron());
        (place.text(source).trim_matches('"').to_owned(), place)
    };
    let name =
        Path::new(path).file_stem().map_or_else(String::new, |stem| stem.to_string_lossy().into_owned());
    let may_title = "cannot parse the `may` section";
    let may = file.may.map(|raw| parse_part::<May>(path, source, raw, may_title)).transpose()?;
    let costs_title = "cannot parse the `costs` section";
    let costs = file.costs.map(|raw| parse_part(path, source, raw, costs_title)).transpose()?;
    let mut cluster = file.cluster;
    cluster.clients = cluster.clients.saturating_add(may.as_ref().map_or(0, |(may, _)| may.clients()));
    let (seed, seed_place) = file.seed.map(|raw| parse_part(path, source, raw, title)).transpose()?.unzip();
    let mut scenario = Scenario {
        name,
        path: path.to_owned(),
        is_edited: false,
        source: source.to_owned(),
        story: file.story,
        implementation: file.implementation,
        implementation_in_comment: implementation_in_comment(source),
        cluster,
        seed_place,
        given,
        seen: file.seen,
        breaks: file.breaks.map(name_in),
        also_breaks: file.also_breaks.into_iter().map(name_in).collect(),
        builds_on: file.builds_on,
        script: script?,
        then: then?,
        preconditions,
        may_refuse: file.may_refuse,
        cases: Vec::new(),
        variant: None,
        may,
        costs,
        recovers_with_changes: true,
        recovers_with_transfers: true,
        untold_settings: Vec::new(),
    };
    validate::validate(&scenario)?;
    scenario.vary_timing(seed.unwrap_or(0));
    if !file.variants.is_empty() {
        scenario.cases = variants::parse(&scenario)?;
    }
    Ok(scenario)
}
