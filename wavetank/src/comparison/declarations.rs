//! Finds the properties that two builds declare differently.

use wavetank_process::Declaration;

/// Returns each build's values of the properties that differ, or `None` if the builds declare the same.
pub(super) fn differing(declarations: [&Declaration; 2]) -> Option<[Vec<String>; 2]> {
    let [old, new] = declarations.map(|declaration| {
        declaration.properties().into_iter().map(|(name, value)| format!("{name}: {value:?}"))
    });
    let (old, new): (Vec<_>, Vec<_>) = old.zip(new).filter(|(old, new)| old != new).unzip();
    (!old.is_empty()).then_some([old, new])
}

#[cfg(test)]
mod tests {
    use wavetank_process::RaftOption;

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

    #[test]
    fn options_settings_and_observed_properties_are_named_too() {
        let old = Declaration::default();
        let mut new = old.clone();
        new.options.insert(RaftOption::PreVote);
        new.setting("batching", [true]);
        new.keeps_state = true;
        let [_, new] = differing([&old, &new]).unwrap();
        assert_eq!(new, ["options: {PreVote}", r#"settings: {"batching": ["true"]}"#, "keeps_state: true"]);
    }

    #[test]
    fn what_only_concerns_reports_is_no_difference() {
        let old = Declaration::default();
        let mut new = old.clone();
        new.moments = &["split vote"];
        new.vocabulary.first_index_is_zero = true;
        new.untold_settings.push("pre_vote");
        new.has_chosen_configuration = true;
        assert_eq!(differing([&old, &new]), None);
    }
}
