//! Validates a scenario before it runs. Its settings must be valid, every name it uses must exist,
//! and it must contain an expectation.

use wavetank_sim::{
    checking::invariants,
    random::swarm::MAX_SPAN,
    random::swarm::Validate as _,
    script::{ClientName, Condition, EndpointName, MAX_NAMED, Messages, ScenarioCluster, Server, Step},
};

use super::{
    Scenario, Scripted,
    costs::{MAX_RUNS, Measure, PlannedFigure},
    messages,
};
use crate::files::mistake::{Mistake, Place, choice};

/// Finds the first mistake in a scenario.
pub(super) fn validate(scenario: &Scenario) -> Result<(), Mistake> {
    scenario.validate_story()?;
    scenario.validate_cluster()?;
    scenario.validate_given()?;
    scenario.validate_breaks()?;
    let mut background = 0_u64;
    for Scripted { step, place, .. } in scenario.script.iter().chain(&scenario.then) {
        for step in step.all() {
            match step {
                Step::Together(_) => (),
                Step::StartLoad { clients, .. } => {
                    background = background.saturating_add(clients.unwrap_or(1));
                }
                _ if may_name_background(step) => {
                    scenario.validate_endpoints(step.endpoints(), background, *place)?;
                }
                _ => scenario.validate_endpoints(step.endpoints(), 0, *place)?,
            }
            scenario.validate_operation(step, *place)?;
            scenario.validate_change(step, *place)?;
            scenario.validate_group(step, *place)?;
            scenario.validate_span(step, *place)?;
            scenario.validate_messages(step, *place)?;
            scenario.validate_lasting(step, *place)?;
            if let Step::ExpectRule(rule, _) = step {
                invariants::find(rule).map_err(|why| scenario.mistake(*place, "unknown rule", why))?;
            }
        }
    }
    scenario.require(
        scenario.preconditions.is_empty() || !scenario.then.is_empty(),
        scenario.place_of("preconditions"),
        "the scenario has preconditions, but no `then`",
        "move the decisive steps to `then`, or use `expect(..)` instead",
    )?;
    scenario.validate_scope()?;
    scenario.validate_costs()?;
    scenario.validate_recovery()
}

impl Scenario {
    /// Reports a mistake unless something holds.
    fn require(
        &self,
        holds: bool,
        place: Place,
        title: impl Into<String>,
        expected: impl Into<String>,
    ) -> Result<(), Mistake> {
        if holds { Ok(()) } else { Err(self.mistake(place, title, expected)) }
    }

    /// The first occurrence of a word in the file, outside its story and comments.
    pub(super) fn place_of(&self, word: &str) -> Place {
        Place::find(&self.source, Place::whole(&self.source), word)
    }

    fn validate_story(&self) -> Result<(), Mistake> {
        let expected = "expected a sentence that describes what the scenario demonstrates";
        self.require(!self.story.trim().is_empty(), self.place_of("story"), "empty story", expected)
    }

    fn validate_cluster(&self) -> Result<(), Mistake> {
        let ScenarioCluster { voters, learners, spares, clients, .. } = self.cluster;
        let (title, has_names) =
            (format!("invalid number of voters: {voters}"), (1..=MAX_NAMED).contains(&voters));
        self.require(has_names, self.place_of("voters"), title, "expected 1 to 9 voters")?;
        let servers = self.cluster.servers();
        if MAX_NAMED < servers {
            let title = format!("too many servers: {voters} voters, {learners} learners and {spares} spares");
            let word = if MAX_NAMED < voters.saturating_add(learners) { "learners" } else { "spares" };
            return Err(self.mistake(self.place_of(word), title, "expected at most 9 servers"));
        }
        if MAX_NAMED < clients {
            let (word, expected) = match &self.may {
                Some((may, _)) if 0 < may.clients() => {
                    ("may", "expected at most 9 clients: each `put` and `get` in `may` uses its own client")
                }
                _ => ("clients", "expected at most 9 clients"),
            };
            return Err(self.mistake(self.place_of(word), format!("{clients} clients"), expected));
        }
        self.cluster.cluster_options().validate().map_err(|unrunnable| {
            let place = self.place_of(&format!("{}:", unrunnable.name()));
            let expected = format!("`{}` {}", unrunnable.name(), unrunnable.problem);
            self.mistake(place, "invalid cluster settings", expected)
        })
    }

    /// Whether servers can have what `given` puts on their disks.
    fn validate_given(&self) -> Result<(), Mistake> {
        for (position, (given, place)) in self.given.iter().enumerate() {
            self.validate_endpoints(given.endpoints(), 0, *place)?;
            let mistake = |expected| Err(self.mistake(*place, "invalid initial server state", expected));
            if !matches!(given.server, Server::Number(_)) {
                return mistake("expected a server number");
            }
            if self.given[..position].iter().any(|(other, _)| other.server == given.server) {
                return mistake("expected at most one `given` entry per server");
            }
            if let Err(expected) = given.past() {
                return mistake(expected);
            }
        }
        Ok(())
    }

    /// Whether the servers and clients that a step names exist, given this many background clients.
    fn validate_endpoints(
        &self,
        endpoints: Vec<EndpointName>,
        background: u64,
        place: Place,
    ) -> Result<(), Mistake> {
        let (servers, clients) = (self.cluster.servers(), self.cluster.clients.saturating_add(background));
        for endpoint in endpoints {
            let (name, expected) = match endpoint {
                EndpointName::Server(Server::Number(number)) if servers < number => {
                    (format!("n{number}"), self.expected_server(number))
                }
                EndpointName::Client(ClientName(number)) if clients < number => {
                    (format!("c{number}"), expected_client(clients))
                }
                EndpointName::Server(_) | EndpointName::Client(_) => continue,
            };
            let place = Place::find(&self.source, place, &name);
            return Err(self.mistake(place, format!("{name} does not exist"), expected));
        }
        Ok(())
    }

    /// What to write instead of a server that does not exist.
    fn expected_server(&self, number: u64) -> String {
        let ScenarioCluster { voters, learners, .. } = self.cluster;
        let server = Server::Number(number);
        let mut steps = self.script.iter().chain(&self.then).flat_map(|scripted| scripted.step.all());
        let joins = steps.any(|step| match step {
            Step::Change(change) => change.add.contains(&server) || change.learn.contains(&server),
            _ => false,
        });
        let (others, last) = (voters.saturating_add(learners), self.cluster.servers());
        let remedy = match number.checked_sub(others) {
            Some(spares) if joins => format!("for n{number} to join, the cluster needs `spares: {spares}`"),
            _ => "to add servers, set `voters`, `learners` or `spares` in `cluster`".to_owned(),
        };
        format!("expected a server from n1 to n{last}; {remedy}")
    }

    /// Whether a client's operation has exactly the fields that it needs.
    fn validate_operation(&self, step: &Step, place: Place) -> Result<(), Mistake> {
        let is_whole = !matches!(step.operation(), Some((_, None)));
        let expected = "`put` and `append` require a `value`, `get` takes none, and `cas` requires a \
                        `value`, plus `expected` if the key must already have a value";
        self.require(is_whole, place, "wrong fields for this request", expected)
    }

    /// Whether a step picks its message in one way.
    fn validate_messages(&self, step: &Step, place: Place) -> Result<(), Mistake> {
        let Some(which) = messages(step).or_else(|| queued(step.condition()?)) else { return Ok(()) };
        let is_clear = which.nth.is_none() || which.nth_last.is_none();
        self.require(is_clear, place, "ambiguous message", "expected `nth` or `nth_last`, but not both")
    }

    /// Whether a rule is about all matching messages, and no search follows a rule or background clients.
    fn validate_lasting(&self, step: &Step, place: Place) -> Result<(), Mistake> {
        match step {
            Step::KeepDropping(which) | Step::KeepHolding(which) | Step::Lift(which) => {
                let is_for_all = which.nth.or(which.nth_last).is_none();
                let title = "a rule applies to all matching messages";
                self.require(is_for_all, place, title, "expected only `kind`, `from` and `to`")?;
            }
            Step::StartLoad { .. } | Step::StartOpenLoad { .. } => (),
            _ => return Ok(()),
        }
        let title = format!("model checking does not support `{}`", step.name());
        self.require(self.may.is_none(), place, title, "use single steps such as `drop`, `hold` or `put`")
    }

    /// Whether a change of members changes something, and names each server once.
    fn validate_change(&self, step: &Step, place: Place) -> Result<(), Mistake> {
        let is_empty = matches!(step, Step::Change(change) if change.concerned().is_empty());
        let expected = "expected a server in `add`, `learn` or `remove`; `leave` ends a joint configuration";
        self.require(!is_empty, place, "empty membership change", expected)?;
        let title = "conflicting changes for the same server";
        self.require(!step.is_contradictory(), place, title, "expected each server at most once")
    }

    /// Whether `together` and `settle_among` are not empty, and `together` has only steps in which
    /// no time passes.
    fn validate_group(&self, step: &Step, place: Place) -> Result<(), Mistake> {
        let (title, expected) = match step {
            Step::Together(steps) if steps.is_empty() || !steps.iter().all(Step::is_momentary) => (
                "these steps cannot be combined",
                "expected one or more steps that take no time and are not expectations",
            ),
            Step::SettleAmong(servers) if servers.is_empty() => {
                ("empty server list", "expected at least one server")
            }
            _ => return Ok(()),
        };
        Err(self.mistake(place, title, expected))
    }

    /// Whether a step's duration is short enough to be counted in ticks.
    fn validate_span(&self, step: &Step, place: Place) -> Result<(), Mistake> {
        let Some(span) = step.duration() else { return Ok(()) };
        let expected = format!("expected at most {MAX_SPAN}");
        self.require(span <= MAX_SPAN, place, format!("{span} is too long"), expected)
    }

    /// Whether the checks in `breaks` and `also_breaks` exist, and `then` has one.
    fn validate_breaks(&self) -> Result<(), Mistake> {
        if let (None, Some(first)) = (&self.breaks, self.then.first()) {
            let expected = "expected `breaks` to name the check that the steps in `then` violate";
            return Err(self.mistake(first.place, "`then` requires `breaks`", expected));
        }
        let mut named = self.breaks.iter().chain(&self.also_breaks);
        named.try_for_each(|(check, place)| self.validate_check(check, *place))
    }

    /// Whether a check exists. Anything but a built-in check is named in quotes, and is not looked up.
    fn validate_check(&self, check: &str, place: Place) -> Result<(), Mistake> {
        if place.text(&self.source).starts_with('"') || invariants::of(check).is_some() {
            return Ok(());
        }
        let checks = invariants::checks().collect::<Vec<_>>();
        Err(self.mistake(place, format!("unknown check `{check}`"), choice(check, &checks)))
    }

    /// Whether a search can take the steps of `may`.
    fn validate_scope(&self) -> Result<(), Mistake> {
        let Some((may, place)) = &self.may else { return Ok(()) };
        if let Some((_, given)) = self.given.first() {
            let expected = "expected steps that lead to this state instead";
            return Err(self.mistake(*given, "model checking cannot start from `given`", expected));
        }
        if let Some((name, expected)) = may.contradiction() {
            let place = Place::find(&self.source, *place, name);
            return Err(self.mistake(place, format!("`{name}` has no effect here"), expected));
        }
        if let Some(shown) = self.then.first() {
            let expected = "a file can either reproduce a bug or define a scope, but not both";
            return Err(self.mistake(shown.place, "`then` cannot be combined with `may`", expected));
        }
        for step in &may.steps {
            self.validate_endpoints(step.endpoints(), 0, *place)?;
            let place = &Place::find(&self.source, *place, step.name());
            self.validate_operation(step, *place)?;
            self.validate_change(step, *place)?;
            let expected = "expected a client request, or an operator request such as `transfer`, `change` \
                            or `snapshot`";
            self.require(step.is_single_action(), *place, "this step is not allowed in `may`", expected)?;
        }
        let something = self.scope().is_some_and(|scope| {
            !scope.options.is_empty() || 0 < scope.power_losses || 0 < scope.slow_disks || scope.recovers
        });
        let expected = "expected at least one action, as in `may: (campaign: 2, put: 1)`";
        self.require(something, *place, "`may` allows no actions", expected)
    }

    /// Whether the figures of `costs` can be measured.
    fn validate_costs(&self) -> Result<(), Mistake> {
        let Some((plan, place)) = &self.costs else { return Ok(()) };
        let require =
            |holds, expected: &str| self.require(holds, *place, "invalid `costs` section", expected);
        require((1..=MAX_RUNS).contains(&plan.runs), &format!("expected 1 to {MAX_RUNS} runs"))?;
        require(!plan.figures.is_empty(), "expected at least one figure")?;
        require(plan.served_percent <= 100, "expected a `served_percent` of at most 100")?;
        let servers = plan.preconditions.iter().map(|it| EndpointName::Server(it.server().into()));
        self.validate_endpoints(servers.collect(), 0, *place)?;
        for (position, &PlannedFigure { measure, minimum, limit }) in plan.figures.iter().enumerate() {
            let is_new = plan.figures[..position].iter().all(|other| other.measure != measure);
            require(is_new, "expected each measure at most once")?;
            let is_amount = |amount: f64| amount.is_finite() && 0.0 <= amount;
            require(
                minimum.into_iter().chain(limit).all(is_amount),
                "expected a finite `minimum` and `limit`, and no negative one",
            )?;
            let Some(server) = measure.server() else { continue };
            self.validate_endpoints(vec![EndpointName::Server(server.into())], 0, *place)?;
            let has_wait = !matches!(measure, Measure::CatchUp(_)) || self.wait_for(server).is_some();
            let wait = format!(r#"run_until(condition: keeps_up_with({server}, leader), within: "1s")"#);
            require(has_wait, &format!("expected a step such as `{wait}` after the last `reset_counts`"))?;
        }
        Ok(())
    }

    /// `recover` must be the last step, because it heals all faults and ends the run.
    fn validate_recovery(&self) -> Result<(), Mistake> {
        let steps = self.script.iter().chain(&self.then).collect::<Vec<_>>();
        let early = steps.iter().rev().skip(1).find(|scripted| scripted.step == Step::Recover);
        early.map_or(Ok(()), |early| {
            let expected = "expected no further steps, because this heals all faults and ends the scenario";
            Err(self.mistake(early.place, "`recover` must be the last step", expected))
        })
    }

    /// The same scenario, unless it would pass whatever happens.
    pub(super) fn with_expectation(self) -> Result<Self, Mistake> {
        match &self.cases[..] {
            [] => self.require_expectation()?,
            // The scenario's own script may only prepare its variants.
            [_, variants @ ..] => variants.iter().try_for_each(Self::require_expectation)?,
        }
        Ok(self)
    }

    fn require_expectation(&self) -> Result<(), Mistake> {
        let expects = |step| {
            matches!(
                step,
                &Step::Expect(_)
                    | &Step::ExpectRule(..)
                    | &Step::RunUntil { .. }
                    | &Step::RunAmong { until: Some(_), .. }
                    | &Step::Recover
            )
        };
        let has_aim = self.breaks.is_some() || self.may.is_some() || self.steps().any(expects);
        let expected =
            "expected at least one `expect(..)`, a `breaks` field, or a `may` section for model checking";
        self.require(has_aim, self.place_of("script"), "the scenario has no expectations", expected)
    }
}

/// A script may observe the clients of `start_load` and act on their messages, but not send their requests.
fn may_name_background(step: &Step) -> bool {
    messages(step).is_some()
        || step.condition().is_some()
        || matches!(step, Step::KeepDropping(_) | Step::KeepHolding(_) | Step::Lift(_) | Step::Delay { .. })
}

/// The queued messages that a condition selects, if it is about any.
fn queued(condition: &Condition) -> Option<&Messages> {
    match condition {
        Condition::Queued(messages) => Some(messages),
        Condition::Not(condition) => queued(condition),
        _ => None,
    }
}

fn expected_client(clients: u64) -> String {
    match clients {
        0 => "the cluster has no clients; set `clients` in `cluster`".to_owned(),
        _ => format!("expected a client from c1 to c{clients}; to add clients, set `clients` in `cluster`"),
    }
}
