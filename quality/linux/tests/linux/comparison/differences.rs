//! The intended differences. Wherever the comparison overlooks or avoids something, it names a [`Row`] of
//! the table in the README of `adapters/linux`.

const README: &str = include_str!("../../../../../adapters/linux/README.md");

macro_rules! rows {
    ($($row:ident),+) => {
        #[derive(Clone, Copy)]
        pub(super) enum Row {
            $($row),+
        }

        const NAMES: &[&str] = &[$(stringify!($row)),+];
    };
}

rows!(
    Variants,
    Computer,
    Permissions,
    Times,
    Storage,
    Listings,
    Locks,
    Maps,
    Buffers,
    Ports,
    Options,
    Reconnecting,
    Blocking,
    Events,
    Fallbacks
);

impl Row {
    /// Marks the condition under which something is not compared.
    pub(super) fn excuses(self, condition: bool) -> bool {
        condition
    }

    /// Marks a value that is chosen to keep clear of a difference.
    pub(super) fn limits<T>(self, value: T) -> T {
        value
    }

    /// Erases bytes that may differ.
    pub(super) fn masks(self, bytes: &mut [u8]) {
        bytes.fill(0);
    }
}

#[test]
fn every_exemption_has_a_row_with_a_reason() {
    for name in NAMES {
        let rows = README.lines().filter(|line| line.starts_with(&format!("| {name} |"))).collect::<Vec<_>>();
        assert_eq!(rows.len(), 1, "adapters/linux/README.md needs one row named {name}");
        let cells = rows[0].split('|').filter(|cell| !cell.trim().is_empty());
        assert_eq!(cells.count(), 3, "the row {name} needs a difference and a reason");
    }
}
