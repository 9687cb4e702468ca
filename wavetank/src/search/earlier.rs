//! Finds the scenarios that explorations have left in their folders, so that `merge` need not shrink again.

use std::{collections::BTreeMap, path::PathBuf};

use wavetank_sim::signature::Signature;

use super::{
    Search,
    groups::{Group, Shrinking, TIME_WITHOUT_SHRINKING},
};
use crate::{
    files::{generated, scenario},
    minimize::{MANY_STEPS, ShrunkFailure},
};

/// Returns the files by their names without the extension, both with and without a suffix such as `-2`.
fn by_stem(folders: &[PathBuf]) -> BTreeMap<String, Vec<PathBuf>> {
    let paths = folders.iter().flat_map(|folder| scenario::files_in(folder).unwrap_or_default());
    let mut by_stem = BTreeMap::<_, Vec<_>>::new();
    for path in paths.filter(|path| generated::is_unedited_file(path)) {
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        for name in [&*stem, stem.rsplit_once('-').unwrap_or_default().0] {
            by_stem.entry(name.to_owned()).or_default().push(path.clone());
        }
    }
    by_stem
}

impl Search<'_> {
    /// Gives each group the shortest scenario of one of its runs that still fails as that run did.
    pub(super) fn reuse_scenarios(&self, groups: &mut [Group]) {
        let Shrinking { effort, earlier, .. } = self.shrinking;
        let files = by_stem(earlier);
        let cutoff = self.cutoff(effort.time().map(|time| time.max(TIME_WITHOUT_SHRINKING)));
        // A user who gives shrinking time wants long scenarios to become shorter.
        let has_own_time = effort.time().is_some() && !effort.is_none();
        for group in groups {
            let mut candidates = Vec::new();
            for (place, outcome) in group.outcomes.iter().enumerate() {
                let paths =
                    files.get(&generated::stem(&group.violation().check, outcome.seed)).into_iter().flatten();
                candidates.extend(paths.filter_map(|path| Some((place, path, scenario::load(path).ok()?))));
            }
            candidates.sort_by_key(|(.., scenario)| scenario.script.len() + scenario.then.len());
            let still_failing = candidates.into_iter().find_map(|(place, path, scenario)| {
                let shrunk =
                    cutoff.apply(|| ShrunkFailure::of_scenario(scenario, || self.tested.subject()))??;
                Signature::is_shared(&shrunk.account.violation, group.violation())
                    .then_some((place, path, shrunk))
            });
            if let Some((place, path, shrunk)) = still_failing
                && (!has_own_time || shrunk.found.steps() <= MANY_STEPS)
            {
                group.outcomes.swap(0, place);
                group.shrunk =
                    Some(ShrunkFailure { is_rebuilt: path.with_extension("original").is_file(), ..shrunk });
                group.earlier_file = Some(path.clone());
            }
        }
    }
}
