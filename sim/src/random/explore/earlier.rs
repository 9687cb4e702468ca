//! Converts the counters in the explorations of earlier versions, which have stored only their texts.

use std::collections::BTreeMap;

use wavetank_process::{
    counter::{Counter, Gap},
    lack::{Lack, Weight},
};

/// Returns the counters among the keys of `branches`.
pub(super) fn counters_in(by_name: &BTreeMap<String, u64>) -> Vec<(Counter, u64)> {
    by_name.iter().filter_map(|(key, count)| Some((counter_named(key)?, *count))).collect()
}

/// Reads a key of `branches`. Returns `None` for a coverage point.
fn counter_named(key: &str) -> Option<Counter> {
    let (kind, data) = key.split_once(": ")?;
    Some(match kind {
        "warning" => Counter::Lack(stored_lack(Weight::Warning, data)),
        "doubt" => Counter::Lack(stored_lack(Weight::Doubt, data)),
        "refused" => Counter::Gap(match data.strip_prefix("unmounted ") {
            Some(path) => Gap::Unmounted(path.into()),
            None => Gap::Feature(data.into()),
        }),
        "assertion_wanted" => Counter::AssertionWanted(data.into()),
        "assertion_held" => Counter::AssertionHeld(data.into()),
        "logged_problem" => Counter::LoggedProblem(data.into()),
        "client_error" => Counter::ClientError(data.into()),
        "tried" => Counter::Tried(data.into()),
        "call_succeeded" => Counter::CallSucceeded(data.into()),
        "input" => Counter::Input(data.into()),
        "crash_place" => Counter::CrashPlace(u64::from_str_radix(data, 16).ok()?),
        "served_without" => {
            let (server, founders) = data.strip_prefix('n')?.split_once(" of ")?;
            Counter::ServedWithout { server: server.parse().ok()?, founders: founders.parse().ok()? }
        }
        "setting" => {
            let (name, value) = data.split_once('=')?;
            Counter::Setting { name: name.into(), value: value.into() }
        }
        _ => return None,
    })
}

fn stored_lack(weight: Weight, stored: &str) -> Lack {
    match stored.split_once(": ") {
        Some((text, detail)) => Lack::new(weight, text).with_detail(detail),
        None => Lack::new(weight, stored),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_keep_their_stored_keys() {
        for (counter, key) in [
            (Counter::Lack(Lack::warning("slow").with_detail("n1")), "warning: slow: n1"),
            (Counter::Lack(Lack::doubt("a")), "doubt: a"),
            (Counter::Gap(Gap::Feature("fork".into())), "refused: fork"),
            (Counter::Gap(Gap::Unmounted("/etc/a".into())), "refused: unmounted /etc/a"),
            (Counter::AssertionWanted("a".into()), "assertion_wanted: a"),
            (Counter::AssertionHeld("a".into()), "assertion_held: a"),
            (Counter::LoggedProblem("a".into()), "logged_problem: a"),
            (Counter::ClientError("Get: a".into()), "client_error: Get: a"),
            (Counter::Tried("a".into()), "tried: a"),
            (Counter::CallSucceeded("Watch".into()), "call_succeeded: Watch"),
            (Counter::CrashPlace(255), "crash_place: ff"),
            (Counter::ServedWithout { server: 2, founders: 3 }, "served_without: n2 of 3"),
            (Counter::Setting { name: "a".into(), value: "b=c".into() }, "setting: a=b=c"),
        ] {
            assert_eq!(counter.to_string(), key);
            assert_eq!(counter_named(key), Some(counter));
        }
        for plain in ["final_restart", "crash_place: x", "served_without: n of"] {
            assert_eq!(counter_named(plain), None);
        }
    }
}
