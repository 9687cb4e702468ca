//! Simplifies the cluster settings of a script. This module measures their distance from the
//! defaults, moves them toward the defaults, and proposes settings that require fewer steps.

use serde_json::Value;
use wavetank_process::MessageKind;
use wavetank_runs::script::{Kind, Messages, ScenarioCluster, Script, Step};

use super::rng::Rng;

/// The most entries between two snapshots, in a cluster that takes them early.
const MOST_ENTRIES: usize = 3;

/// A setting that differs from its default.
struct Setting {
    /// Where it is in the JSON of a cluster.
    path: String,
    value: Value,
    default: Value,
}

/// How many settings differ from their defaults, and the sum of their numbers.
pub(super) fn weight(cluster: &ScenarioCluster) -> (usize, u64) {
    let unusual = unusual(cluster);
    let numbers = unusual.iter().filter_map(|setting| setting.value.as_u64());
    (unusual.len() + cluster.settings.len(), numbers.fold(0, u64::saturating_add))
}

/// The cluster with one more setting at its default, or at a smaller number. `below` picks a number
/// below a bound.
pub(super) fn more_usual(
    cluster: &ScenarioCluster,
    below: &mut dyn FnMut(usize) -> usize,
) -> Option<ScenarioCluster> {
    let unusual = unusual(cluster);
    let setting = unusual.get(below(unusual.len()))?;
    let mut value = setting.default.clone();
    if let Some(number) = setting.value.as_u64() {
        let candidates = [1, number / 2, number - number.div_ceil(8)];
        let smaller = candidates[below(candidates.len())];
        if below(2) == 0 {
            value = smaller.into();
        }
    }
    with_value(cluster, &setting.path, value)
}

fn with_value(cluster: &ScenarioCluster, path: &str, value: Value) -> Option<ScenarioCluster> {
    let mut all = cluster.as_value();
    *all.pointer_mut(path)? = value;
    serde_json::from_value(all).ok()
}

/// Offers the script with one more setting at its default, until all are tried. It continues from each one that
/// `is_taken`.
pub(super) fn try_defaults(mut script: Script, is_taken: &mut dyn FnMut(&Script) -> bool) {
    // One of the implementation's own settings has its first value if it is left out.
    for name in script.cluster.settings.clone().keys() {
        let mut plainer = script.clone();
        plainer.cluster.settings.remove(name);
        if is_taken(&plainer) {
            script = plainer;
        }
    }
    for Setting { path, default, .. } in unusual(&script.cluster) {
        let Some(cluster) = with_value(&script.cluster, &path, default) else { continue };
        let plainer = Script { cluster, steps: script.steps.clone() };
        if is_taken(&plainer) {
            script = plainer;
        }
    }
}

/// What the implementation supports. Edits and sketches stay within this.
#[derive(Clone, Copy)]
pub(super) struct Means {
    /// Whether a server starts an election on request.
    pub(super) takes_campaign: bool,
    /// Whether the whole run has shown that it takes snapshots.
    pub(super) has_snapshots: bool,
}

/// Whether a script shows that its Raft takes snapshots. Some do so without a setting.
pub(super) fn has_snapshots(Script { cluster, steps }: &Script) -> bool {
    let delivers_snapshot = |step: &Step| match step {
        Step::Deliver(Messages { kind: Some(Kind(name)), .. }) => {
            matches!(MessageKind::of(name), MessageKind::InstallSnapshot | MessageKind::SnapshotChunk)
        }
        _ => false,
    };
    let limit = cluster.snapshots.snapshot_every_entries.or(cluster.snapshots.snapshot_every_bytes);
    limit.is_some() || steps.iter().any(delivers_snapshot)
}

/// The cluster with a snapshot after very few entries.
pub(super) fn with_early_snapshots(mut cluster: ScenarioCluster, rng: &mut Rng) -> ScenarioCluster {
    cluster.snapshots.snapshot_every_entries = Some(1 + rng.below(MOST_ENTRIES) as u64);
    cluster.snapshots.keep_entries_behind_snapshot = 0;
    cluster
}

/// The settings are taken from JSON, so that a new one needs no line here.
fn unusual(cluster: &ScenarioCluster) -> Vec<Setting> {
    let default = ScenarioCluster {
        // A fault that the user has turned off stays off.
        without: cluster.without.clone(),
        // Only the implementation knows the defaults of these.
        settings: cluster.settings.clone(),
        ..ScenarioCluster::default()
    };
    let default = default.as_value();
    let mut left = vec![Setting { path: String::new(), value: cluster.as_value(), default }];
    let mut unusual = Vec::new();
    while let Some(setting) = left.pop() {
        if let (Value::Object(fields), Value::Object(_)) = (&setting.value, &setting.default) {
            for (name, value) in fields {
                let path = format!("{}/{name}", setting.path);
                left.push(Setting { path, value: value.clone(), default: setting.default[name].clone() });
            }
        } else if setting.value != setting.default {
            unusual.push(setting);
        }
    }
    unusual
}
