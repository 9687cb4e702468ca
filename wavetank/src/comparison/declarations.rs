//! Finds the properties that two builds declare differently.

use wavetank_process::Declaration;

/// Returns each build's values of the properties that differ, or `None` if the builds declare the same.
/// Both lists are empty if only the kind of integration differs.
pub(super) fn differing(declarations: [&Declaration; 2]) -> Option<[Vec<String>; 2]> {
    let [old, new] = declarations.map(|declaration| {
        let mut relevant = declaration.clone();
        // These only concern reports.
        relevant.moments = Default::default();
        relevant.vocabulary = Default::default();
        relevant.untold_settings = Vec::new();
        relevant.has_chosen_configuration = false;
        relevant
    });
    let lines = |declaration: &Declaration| {
        Vec::from_iter(declaration.properties().into_iter().map(|(name, value)| format!("{name}: {value:?}")))
    };
    let changed = lines(&old).into_iter().zip(lines(&new)).filter(|(old, new)| old != new);
    let (old_lines, new_lines) = changed.unzip();
    (old != new).then_some([old_lines, new_lines])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_differing_properties_are_listed_with_their_names() {
        let old = Declaration::default();
        let mut new = old.clone();
        new.setup.recovery_factor = Some(3);
        assert_eq!(differing([&old, &old]), None);
        let [old, new] = differing([&old, &new]).unwrap();
        assert_eq!(old, ["recovery_factor: None"]);
        assert_eq!(new, ["recovery_factor: Some(3)"]);
    }
}
