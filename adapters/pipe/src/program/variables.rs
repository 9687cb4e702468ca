//! Adds items to lists in the environment of every program, such as a folder to `PYTHONPATH`.
//!
//! The command finds out in this way which code an interpreter loads.

use std::{
    env,
    ffi::OsString,
    sync::{Mutex, PoisonError},
};

/// An item that comes first in a variable.
#[derive(Clone, Debug)]
pub struct FirstItem {
    /// The name of the variable.
    pub variable: &'static str,
    /// The text of the item.
    pub item: String,
    /// What follows the item, if the variable has others. `None` if it replaces them.
    pub separator: Option<char>,
}

static ITEMS: Mutex<Vec<FirstItem>> = Mutex::new(Vec::new());

/// Sets the items for the programs that start from now on.
pub fn set_first_items(items: Vec<FirstItem>) {
    *ITEMS.lock().unwrap_or_else(PoisonError::into_inner) = items;
}

pub(super) fn first_items() -> Vec<FirstItem> {
    ITEMS.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

impl FirstItem {
    /// The value of the variable for a program.
    pub(super) fn value(&self) -> OsString {
        let mut value = OsString::from(&self.item);
        let inherited = env::var_os(self.variable).filter(|inherited| !inherited.is_empty());
        if let Some((separator, inherited)) = self.separator.zip(inherited) {
            value.push(separator.to_string());
            value.push(inherited);
        }
        value
    }

    /// Adds the item where a command line sets the variable itself, as in `PYTHONPATH=lib python3 ./raft.py`.
    pub(super) fn added_to(&self, line: &str) -> String {
        let Some(separator) = self.separator else { return line.to_owned() };
        let assignment = format!("{}=", self.variable);
        let begins_word = |before: &str| {
            let is_outside_quotes = shlex::split(before).is_some();
            is_outside_quotes && (before.is_empty() || before.ends_with(char::is_whitespace))
        };
        let start = line.match_indices(&assignment).find(|(start, _)| begins_word(&line[..*start]));
        let mut line = line.to_owned();
        if let Some((start, _)) = start
            && let Ok(item) = shlex::try_quote(&format!("{}{separator}", self.item))
        {
            line.insert_str(start + assignment.len(), &item);
        }
        line
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_assignment_gets_the_item() {
        let first = FirstItem { variable: "LIST", item: "a b".to_owned(), separator: Some(':') };
        assert_eq!(first.added_to("X=1 LIST=c ./raft"), "X=1 LIST='a b:'c ./raft");
        for line in ["MY_LIST=c ./raft", "./raft 'with LIST=c'"] {
            assert_eq!(first.added_to(line), line);
        }
    }
}
