//! Chooses paths that cannot leave the folder of the sequence.
//!
//! Invariant: a name leads to something strictly inside that folder, because the target of every symbolic
//! link ends with a name. So `..` is safe directly after a name, and at the start of a path that begins in
//! any folder but the top one.

use std::{fs, os::unix::fs::MetadataExt as _};

use linux_raw_sys::general::AT_FDCWD;

use crate::{
    comparison::pair::{Kind, Pair},
    dice::Dice,
};

pub(super) fn name(dice: &mut Dice) -> &'static str {
    dice.pick(&["a", "b", "c", "d", "a-longer-name"])
}

/// A path that ends with a name, and is safe wherever it begins.
pub(super) fn target(pair: &Pair<'_>, dice: &mut Dice) -> String {
    let (first, last) = (name(dice), name(dice));
    let end = if dice.one_in(10) { "/" } else { "" };
    match dice.below(14) {
        0 => format!("{}/{last}{end}", pair.host.top),
        1 => format!("{first}/../{last}{end}"),
        2 => format!(".//{first}/./{last}{end}"),
        3 => format!("d/{first}/{last}{end}"),
        4 => format!("{first}/{last}{end}"),
        5 | 6 => format!("d/{last}{end}"),
        _ => format!("{last}{end}"),
    }
}

/// A path that is safe if it begins at this descriptor.
pub(super) fn from(pair: &mut Pair<'_>, dice: &mut Dice, start: i32) -> String {
    match dice.below(30) {
        0 => String::new(),
        1 => ".".to_owned(),
        2 => format!("{}/.", name(dice)),
        3 => format!("{}/..", name(dice)),
        4 | 5 if is_below_top(pair, start) => "..".to_owned(),
        6..10 if is_below_top(pair, start) => format!("../{}", name(dice)),
        _ => target(pair, dice),
    }
}

fn is_below_top(pair: &mut Pair<'_>, start: i32) -> bool {
    pair.real_status(start).is_some_and(|status| status.inode != fs::metadata(&pair.host.top).unwrap().ino())
}

/// The two arguments with which a call such as `openat` names a file.
pub(super) fn at(pair: &mut Pair<'_>, dice: &mut Dice) -> (i32, String) {
    let other = pair.choose(dice, &[Kind::Folder]);
    let rarity = if pair.is(other, &[Kind::Folder]) { 3 } else { 20 };
    let start = if dice.one_in(rarity) { other } else { AT_FDCWD };
    (start, from(pair, dice, start))
}
