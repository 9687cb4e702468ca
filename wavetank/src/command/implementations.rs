//! Tracks the implementations that the command can run. The user's own implementation, if there is
//! one, comes before the built-in ones.

use std::{cell::RefCell, env, io::Write as _, path::Path, sync::Arc};

use linearizability::printable::printable;
use wavetank_process::Declaration;
use wavetank_service::GoService;
use wavetank_sim::{
    black_box,
    checking::invariants,
    cluster::{
        ALL_FAULTS,
        implementation::{self, Capability, Implementation, UPGRADED_TO, Upgrade},
    },
    environment::client::KvWorkload,
    random::swarm::FaultModel,
};

use super::{
    binaries,
    invocation::command,
    lab,
    mistake::Mistake,
    programs::{self, Obstacle},
    rules::RuleFlags,
    shell::quoted,
};
use crate::{minimize::Effort, tested::Tested};

/// The implementations that can be named, the model of their faults, and the checks.
#[derive(Clone)]
pub(crate) struct Implementations {
    pub(crate) programs: Vec<Arc<dyn Implementation>>,
    /// The first of them, with the settings that all share.
    pub(crate) usual: Tested,
    /// The default for `--known`, which a harness can set.
    pub(crate) known_failures: Option<std::path::PathBuf>,
    /// The default for `--shrink`, which a test takes from its environment.
    pub(crate) effort: Effort,
    /// The rules that the command line allows and enforces.
    pub(crate) rules: RuleFlags,
    /// The default for `diff --with`, which a test can set.
    pub(crate) new_build: Option<Arc<dyn Implementation>>,
    /// Whether this process is the command itself, and not a test that runs a subcommand.
    pub(crate) is_program: bool,
}

/// Why the program that a file names is not started, and what the user can do.
pub(super) struct Unstarted {
    pub(super) problem: String,
    pub(super) advice: String,
}

thread_local! {
    /// The implementations must be known before the arguments are parsed, because these name them.
    /// Each thread has its own, because tests run on several threads.
    static KNOWN: RefCell<Implementations> = RefCell::new(Implementations {
        programs: wavetank_built_in::built_in(),
        usual: Tested::new(wavetank_built_in::reference(), KvWorkload::default()),
        known_failures: None,
        effort: Effort::Usual,
        rules: RuleFlags::default(),
        new_build: None,
        is_program: true,
    });
}

/// Sets the implementations for this thread.
pub(super) fn set(implementations: Implementations) {
    KNOWN.set(implementations);
}

pub(super) fn known() -> Implementations {
    KNOWN.with_borrow(Clone::clone)
}

/// The name of the default implementation.
pub(super) fn usual() -> String {
    KNOWN.with_borrow(|known| known.usual.name().to_owned())
}

/// Turns these faults off for the rest of the command.
pub(super) fn turn_off(faults: &[String]) {
    let has_all = faults.iter().any(|fault| fault == ALL_FAULTS);
    let faults = if has_all { &all_faults() } else { faults };
    KNOWN.with_borrow_mut(|known| known.usual = known.usual.without(faults));
}

pub(super) fn all_faults() -> Vec<String> {
    FaultModel::reported_names().into_iter().map(str::to_owned).collect()
}

/// The names of the faults that `--without` has turned off.
pub(super) fn turned_off() -> Vec<String> {
    KNOWN.with_borrow(|known| known.usual.model.turned_off.clone())
}

/// Allows and enforces these rules for the rest of the command.
pub(super) fn set_rules(rules: &RuleFlags) {
    KNOWN.with_borrow_mut(|known| known.rules.extend(rules));
}

pub(super) fn rules() -> RuleFlags {
    KNOWN.with_borrow(|known| known.rules.clone())
}

/// The arguments that choose the same rules and faults again, each after a space.
pub(super) fn option_flags() -> String {
    rules().words() + &without_flag()
}

pub(super) fn are_all_faults_off() -> bool {
    turned_off().len() == all_faults().len()
}

fn without_flag() -> String {
    match turned_off() {
        faults if faults.is_empty() => String::new(),
        _ if are_all_faults_off() => format!(" --without {ALL_FAULTS}"),
        faults => format!(" --without {}", faults.join(",")),
    }
}

/// Finds the implementation with this name.
///
/// # Errors
/// See [`Implementations::find`].
pub(super) fn tested(name: &str) -> Result<Tested, Mistake> {
    let known = known();
    Ok(known.usual.with(known.find(&[name.to_owned()])?.remove(0)))
}

/// The arguments that select an implementation, and give its seeds the same runs as in this command.
pub(super) fn flag(implementation: &str) -> String {
    format!("--implementation {}{}", quoted(implementation), option_flags())
}

/// The command that replays a seed, event by event. The run continues past violations of the rules in `after`.
pub(super) fn to_replay(seed: u64, after: &[String], implementation: &str) -> String {
    format!("{} replay {seed} {}{} --trace", command(), flag(implementation), allow_flag(after))
}

/// The argument that allows these rules, after a space.
pub(super) fn allow_flag(rules: &[String]) -> String {
    if rules.is_empty() { String::new() } else { format!(" --allow-deviation {}", rules.join(",")) }
}

/// The command that plays a file on the implementation that it names, event by event.
pub(super) fn to_play(subcommand: &str, file: &str, implementation: &str) -> String {
    let is_needed =
        wavetank_built_in::is_piped(implementation) && !known().can_play(Path::new(file), implementation);
    let flag = if is_needed { format!(" {}", flag(implementation)) } else { rules().words() };
    format!("{} {subcommand} {}{flag} --trace", command(), quoted(file))
}

impl Implementations {
    /// Whether this is the name of one of these implementations.
    pub(super) fn has(&self, name: &str) -> bool {
        self.programs.iter().any(|known| known.name() == name)
    }

    /// Whether this is the command line of a program that is not among these implementations.
    fn is_foreign(&self, name: &str) -> bool {
        wavetank_built_in::is_piped(name) && !self.has(name)
    }

    /// Whether a file can be played on the implementation that it names.
    pub(super) fn can_play(&self, file: &Path, name: &str) -> bool {
        self.has(name) || (self.is_foreign(name) && programs::admit(file, name).is_ok())
    }

    /// Decides whether a file may start the program that it names, and says so if it does. Every name
    /// from a file comes here before it is [looked up](Self::find).
    ///
    /// # Errors
    /// When the program is gone, or only the user may start it.
    pub(super) fn admit(&self, file: &Path, name: &str) -> Result<(), Unstarted> {
        if !self.is_foreign(name) {
            return Ok(());
        }
        programs::admit(file, name).map_err(|obstacle| match obstacle {
            Obstacle::Gone => Unstarted {
                problem: format!("cannot start {name}: no such file"),
                advice: "select a different implementation with --implementation".to_owned(),
            },
            Obstacle::Untrusted(reason) => Unstarted {
                problem: format!("refusing to start {name}: {reason}"),
                advice: format!("if you trust this command, run: {}", self.line_with(name)),
            },
        })?;
        // If standard error is closed, the results still name the program.
        _ = writeln!(anstream::stderr(), "{}", printable(&format!("{} starts {name}", file.display())));
        Ok(())
    }

    /// The present command line, with this implementation.
    fn line_with(&self, name: &str) -> String {
        if !self.is_program {
            return format!("add {}", flag(name));
        }
        let given = env::args_os().skip(1).map(|word| quoted(&word.to_string_lossy()).into_owned());
        let mut words = [command().to_owned()].into_iter().chain(given).collect::<Vec<_>>();
        let end_of_options = words.iter().position(|word| word == "--").unwrap_or(words.len());
        words.insert(end_of_options, flag(name));
        words.join(" ")
    }

    /// Finds implementations by name. A folder is [built](lab::build) first.
    ///
    /// # Errors
    /// When a name is unknown, when a program cannot be started, and when an implementation declares
    /// a rule that does not exist.
    pub(super) fn find(&self, names: &[String]) -> Result<Vec<Arc<dyn Implementation>>, Mistake> {
        let find = |name: &String| {
            let mut versions = self.find_versions(&self.versions_in(name))?.into_iter();
            let old = versions.next().expect("each name has a version");
            let Some(new) = versions.next() else { return Ok(old) };
            // Without either of these, no fault would begin the upgrade.
            let both_offer = |capability| old.offers(capability) && new.offers(capability);
            if versions.next().is_some()
                || !(both_offer(Capability::VisibleState) || both_offer(Capability::Signals))
            {
                return Err(Mistake::with_advice(
                    format!("cannot run {name}"),
                    "an upgrade needs two Rafts, or two services",
                ));
            }
            Ok(implementation::upgrade(old, new, Upgrade::OneWay))
        };
        names.iter().map(find).collect()
    }

    /// Splits the name of an upgrade between two programs.
    fn versions_in(&self, name: &str) -> Vec<String> {
        if self.is_foreign(name) {
            name.split(UPGRADED_TO).map(str::to_owned).collect()
        } else {
            vec![name.to_owned()]
        }
    }

    fn find_versions(&self, names: &[String]) -> Result<Vec<Arc<dyn Implementation>>, Mistake> {
        for name in names.iter().filter(|name| self.is_foreign(name)) {
            if Path::new(name).is_dir() {
                lab::build(name)?;
            } else if binaries::named(name)?.is_none() && programs::is_missing_path(name) {
                let advice = match names {
                    [_] => {
                        "pass an executable, or a folder with a service.ron or a solution to the MIT 6.5840 Raft lab"
                    }
                    _ => "an upgrade needs the executable or the service file of each version",
                };
                return Err(Mistake::with_advice(format!("no such file or folder: {name}"), advice));
            }
        }
        let hangs = wavetank_process::waiting::hangs();
        let mut programs = wavetank_built_in::find_among(&self.programs, names)?;
        for program in &mut programs {
            if self.is_foreign(program.name())
                && let Some(service) = binaries::named(program.name())?
            {
                *program = black_box::implementation(service);
                continue;
            }
            if self.is_foreign(program.name())
                && let Some(service) = GoService::named(program.name()).map_err(Mistake::new)?
            {
                *program = black_box::implementation(service);
                continue;
            }
            if !self.has(program.name())
                && let Some(words) = wavetank_pipe::cannot_start(program.name())
            {
                // A program that was started and is silent has advice of its own.
                return Err(match hangs < wavetank_process::waiting::hangs() {
                    true => Mistake::new(words),
                    false => Mistake::with_advice(words, programs::advice(program.name())),
                });
            }
            let Declaration { semantics, enforces, .. } = program.declaration();
            let allowed = semantics.deviations.keys().map(|rule| (rule, "declares a deviation"));
            let enforced = enforces.iter().map(|rule| (rule, "enforces a rule"));
            for (rule, declared) in allowed.chain(enforced) {
                invariants::find(rule).map_err(|problem| {
                    Mistake::new(format!("{} {declared}, but {problem}", program.name()))
                })?;
            }
        }
        programs.into_iter().map(|program| self.rules.apply(program).map_err(Mistake::new)).collect()
    }
}
