//! Implementations that wrap other implementations. A wrapper either combines two versions to test
//! rolling upgrades, or allows or enforces a [rule](crate::invariants).

use std::{
    collections::BTreeMap,
    ops::RangeInclusive,
    sync::{Arc, OnceLock},
};

use wavetank_process::{Boot, Declaration, Description, Process, Recovered, disk::FileName, service};

use super::{Audit, Capability, Implementation};
use crate::{
    checking::invariants,
    environment::{client::Recorder, time::Span},
};

/// The separator between the two versions in the name of an [`upgrade`].
pub const UPGRADED_TO: &str = " upgraded to ";

/// The directions in which servers may change versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Upgrade {
    /// Servers are never downgraded to the old version.
    OneWay,
    /// Servers may be downgraded to the old version, keeping any data that the new version wrote to
    /// disk.
    ThereAndBack,
}

struct Derived {
    name: String,
    /// The old version and the new one, or the only one.
    versions: Vec<Arc<dyn Implementation>>,
    upgrade: Upgrade,
    /// Changes what the wrapped implementation declares.
    amend: Arc<dyn Fn(&mut Declaration) + Send + Sync>,
    declaration: OnceLock<Declaration>,
}

impl Derived {
    /// An implementation that does not differ from this one.
    fn of(program: Arc<dyn Implementation>) -> Self {
        Self {
            name: program.name().to_owned(),
            versions: vec![program],
            upgrade: Upgrade::OneWay,
            amend: Arc::new(|_| ()),
            declaration: OnceLock::new(),
        }
    }
}

/// Wraps an implementation so that it is allowed to break the given [rule](crate::invariants). The
/// reason is shown in reports. All other violations are still detected.
///
/// # Errors
/// Returns an error if the rule does not exist.
pub fn deviating(
    program: Arc<dyn Implementation>,
    rule: &str,
    reason: &str,
) -> Result<Arc<dyn Implementation>, String> {
    invariants::find(rule)?;
    let deviation = (rule.to_owned(), reason.to_owned());
    let amend = move |declared: &mut Declaration| declared.semantics.deviations.extend([deviation.clone()]);
    Ok(Arc::new(Derived { amend: Arc::new(amend), ..Derived::of(program) }))
}

/// Wraps an implementation so that breaking the given [rule](crate::invariants) fails the run
/// instead of producing a warning.
///
/// # Errors
/// Returns an error if the rule does not exist.
pub fn enforcing(program: Arc<dyn Implementation>, rule: &str) -> Result<Arc<dyn Implementation>, String> {
    invariants::find(rule)?;
    let rule = rule.to_owned();
    let amend = move |declared: &mut Declaration| _ = declared.enforces.insert(rule.clone());
    Ok(Arc::new(Derived { amend: Arc::new(amend), ..Derived::of(program) }))
}

/// Wraps an implementation so that it has this [`recovery_factor`](wavetank_process::Setup::recovery_factor).
pub fn with_recovery_factor(program: Arc<dyn Implementation>, factor: u64) -> Arc<dyn Implementation> {
    let amend = move |declared: &mut Declaration| declared.setup.recovery_factor = Some(factor);
    Arc::new(Derived { amend: Arc::new(amend), ..Derived::of(program) })
}

/// Wraps an implementation so that its runs choose among these values of [a setting](Declaration::setting).
pub fn with_setting(
    program: Arc<dyn Implementation>,
    name: &str,
    values: Vec<String>,
) -> Arc<dyn Implementation> {
    let name = name.to_owned();
    let amend = move |declared: &mut Declaration| declared.setting(&name, &values);
    Arc::new(Derived { amend: Arc::new(amend), ..Derived::of(program) })
}

/// Creates an implementation that undergoes a rolling upgrade. All servers start with the old
/// version, and may switch to the new one when they restart. With
/// [`ThereAndBack`](Upgrade::ThereAndBack), they may also be downgraded again.
///
/// # Panics
/// Panics if `old` or `new` is itself an upgrade.
pub fn upgrade(
    old: Arc<dyn Implementation>,
    new: Arc<dyn Implementation>,
    upgrade: Upgrade,
) -> Arc<dyn Implementation> {
    let name = format!("{}{UPGRADED_TO}{}", old.name(), new.name());
    let versions = vec![Arc::clone(&old), new];
    assert!(versions.iter().all(|program| program.version(1).is_none()), "upgrades cannot be nested");
    Arc::new(Derived { name, versions, upgrade, ..Derived::of(old) })
}

/// Servers call the version that they run. These methods are for all other callers: the old version
/// answers, or both versions together.
impl Implementation for Derived {
    fn name(&self) -> &str {
        &self.name
    }

    fn boot(&self, boot: Boot, tick: Span) -> Box<dyn Process> {
        self.versions[0].boot(boot, tick)
    }

    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        self.versions[0].describe(bytes)
    }

    fn render(&self, bytes: &[u8]) -> String {
        self.versions[0].render(bytes)
    }

    fn render_command(&self, command: &[u8]) -> String {
        self.versions[0].render_command(command)
    }

    fn files(&self, past: &Recovered) -> Option<BTreeMap<FileName, Vec<u8>>> {
        self.versions[0].files(past)
    }

    fn audit(&self) -> Audit {
        self.versions[0].audit()
    }

    fn offers(&self, capability: Capability) -> bool {
        match capability {
            Capability::MembershipChanges
            | Capability::EmptyRejoins
            | Capability::Failover
            | Capability::StateOnDisk
            | Capability::AllRequests
            | Capability::DiskErrors
            | Capability::Signals
            | Capability::Shutdowns
            | Capability::FullDisks
            | Capability::Corruption
            | Capability::FailedSyncs => self.versions.iter().all(|version| version.offers(capability)),
            // The other capabilities follow from the old version's declaration.
            _ => self.versions[0].offers(capability),
        }
    }

    fn recorder(&self) -> Option<Box<dyn Recorder>> {
        self.versions[0].recorder()
    }

    fn check_history(
        &self,
        history: &[service::Call],
        settings: &service::Settings,
    ) -> Option<service::Objection> {
        self.versions[0].check_history(history, settings)
    }

    fn warning(&self) -> Option<String> {
        self.versions[0].warning()
    }

    fn declaration(&self) -> &Declaration {
        self.declaration.get_or_init(|| {
            let mut declaration = self.versions[0].declaration().clone();
            (self.amend)(&mut declaration);
            if let Some(new) = self.versions.get(1).map(|new| new.declaration()) {
                declaration.members_change &= new.members_change;
                declaration.setup.lacks_learners |= new.setup.lacks_learners;
                declaration.handles_disk_errors &= new.handles_disk_errors;
                declaration.hears_of_failed_syncs &= new.hears_of_failed_syncs;
                declaration.keeps_state &= new.keeps_state;
                declaration.takes_requests &= new.takes_requests;
                declaration.endures.retain(|fault| new.endures.contains(fault));
                declaration.options.retain(|option| new.options.contains(option));
                for (name, values) in &new.settings {
                    let known = declaration.settings.entry(name.clone()).or_default();
                    let added = Vec::from_iter(values.iter().filter(|value| !known.contains(value)).cloned());
                    known.extend(added);
                }
            }
            declaration
        })
    }

    fn next_versions(&self, version: u64) -> RangeInclusive<u64> {
        match (&*self.versions, self.upgrade) {
            ([only], _) => only.next_versions(version),
            (_, Upgrade::OneWay) => version..=2,
            (_, Upgrade::ThereAndBack) => 1..=2,
        }
    }

    fn version(&self, version: u64) -> Option<Arc<dyn Implementation>> {
        let [only] = &*self.versions else { return self.versions.get(version as usize - 1).cloned() };
        Some(Arc::new(Self { amend: Arc::clone(&self.amend), ..Self::of(only.version(version)?) }))
    }
}
