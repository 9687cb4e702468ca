//! How a Raft reads its own settings.

use std::{any::type_name, str::FromStr};

use crate::abort::Abort;

/// This run's value of each setting that the Raft has [declared](crate::Declaration::setting).
#[derive(Clone, Debug)]
pub struct Settings(pub(super) crate::Settings);

impl Settings {
    /// Returns the value of a setting, as in `let chunk: usize = settings.get("chunk")`.
    ///
    /// The run fails the check `Adapter` if there is no such setting, or if its value is not a `T`.
    pub fn get<T: FromStr>(&self, name: &str) -> T {
        let Some(value) = self.0.get(name) else {
            let words =
                format!("reads the setting {name:?}. Add it in `Raft::declare`, with `Declaration::setting`");
            Abort::adapter_bug(words).raise();
        };
        value.parse().unwrap_or_else(|_| {
            let wanted = type_name::<T>();
            Abort::adapter_bug(format!(
                "reads the setting {name:?} as `{wanted}`, but its value is {value:?}"
            ))
            .raise()
        })
    }
}
