//! An implementation's own settings. It declares the values of each, and every run has one of them.

use std::collections::BTreeMap;

/// One value for each of an implementation's own settings.
pub type Settings = BTreeMap<String, String>;

/// The values that each setting can have. The first one is the default.
pub type SettingValues = BTreeMap<String, Vec<String>>;

/// Returns the value of every setting, given some of them. After an upgrade, a given value may no longer exist.
pub(crate) fn complete(declared: &SettingValues, given: &Settings) -> Settings {
    let setting = |(name, values): (&String, &Vec<String>)| {
        let value = given.get(name).filter(|value| values.contains(value)).or(values.first())?;
        Some((name.clone(), value.clone()))
    };
    declared.iter().filter_map(setting).collect()
}
