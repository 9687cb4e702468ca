//! Steps that take paths.

use linux_raw_sys::{errno::*, general::*};

use super::{audit::old_times, paths};
use crate::{
    comparison::{
        differences::Row,
        pair::{Compared, Kind, ON_DISK, PIPES, Pair, SOCKETS, same},
    },
    dice::Dice,
    request::{Arg, room, words},
};

/// The owner keeps all rights, so that root and other users get the same results.
fn mode(dice: &mut Dice) -> u32 {
    Row::Permissions.limits(S_IRWXU) | dice.pick(&[0, 0o055, 0o077, S_ISVTX | 0o040])
}

/// Makes a few things for other steps to find.
pub(super) fn populate(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    for folder in ["d".to_owned(), format!("d/{}", paths::name(dice))] {
        call!(pair, __NR_mkdirat, AT_FDCWD, &*folder, mode(dice))?;
        call!(pair, __NR_openat, AT_FDCWD, folder, O_RDONLY)?;
    }
    call!(pair, __NR_openat, AT_FDCWD, "a", O_CREAT | O_RDWR, 0o666)?;
    call!(pair, __NR_symlinkat, paths::target(pair, dice), AT_FDCWD, "c").map(drop)
}

pub(super) fn open(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let (start, path) = paths::at(pair, dice);
    let access = dice.pick(&[O_RDONLY, O_RDONLY, O_WRONLY, O_RDWR]);
    // Linux 6.4 changed what the two flags do together.
    let purpose = dice.pick(Row::Variants.limits(&[0, 0, O_CREAT, O_CREAT, O_DIRECTORY]));
    let others =
        dice.flags(7, &[O_EXCL, O_TRUNC, O_APPEND, O_NOFOLLOW, O_PATH, O_CLOEXEC, O_NONBLOCK, O_NOCTTY]);
    call!(
        pair,
        __NR_openat,
        start,
        path,
        access | purpose | others,
        mode(dice) & !dice.flags(2, &[S_IXUSR | S_IXGRP | S_IXOTH])
    )
    .map(drop)
}

pub(super) fn change(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let (start, path) = paths::at(pair, dice);
    let (new_start, new) = paths::at(pair, dice);
    let has_slash = path.ends_with('/') || new.ends_with('/');
    let request = match dice.below(8) {
        0 => request!(__NR_mkdirat, start, path, mode(dice)),
        1 => request!(__NR_unlinkat, start, path, 0),
        2 => request!(__NR_unlinkat, start, path, AT_REMOVEDIR),
        3 => request!(__NR_symlinkat, paths::target(pair, dice), start, path),
        4 => request!(__NR_linkat, start, path, new_start, new, dice.flags(2, &[AT_SYMLINK_FOLLOW])),
        5 => request!(__NR_renameat, start, path, new_start, new),
        _ => request!(
            __NR_renameat2,
            start,
            path,
            new_start,
            new,
            dice.pick(&[0, RENAME_NOREPLACE, RENAME_EXCHANGE])
        ),
    };
    let [real, model] = pair.both(&request).map(|reply| reply.outcome);
    // Versions differ in whether they first check a slash after a file, or a rename to an ancestor.
    let is_either_error =
        model == Err(ENOTDIR.into()) && [Err(EINVAL.into()), Err(ENOTEMPTY.into())].contains(&real);
    let renames = matches!(request.number, __NR_renameat | __NR_renameat2);
    if Row::Variants.excuses(renames && has_slash && is_either_error) {
        Ok(())
    } else {
        same("the last result", &real, &model)
    }
}

pub(super) fn inspect(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let (start, path) = paths::at(pair, dice);
    let flags = dice.flags(2, &[AT_SYMLINK_NOFOLLOW, AT_EMPTY_PATH]);
    // A file system may be mounted so that nothing on it is executable.
    let execution =
        if Row::Variants.excuses(!pair.host.allows_execution || path.is_empty()) { 0 } else { X_OK };
    let rights = dice.flags(2, &[R_OK, W_OK, execution]);
    let length = dice.pick(&[1, 3, 200]);
    let request = match dice.below(8) {
        0 | 1 => request!(__NR_readlinkat, start, path, room(length), length),
        2 => request!(__NR_faccessat, start, path, rights),
        3 => request!(__NR_faccessat2, start, path, rights, flags | dice.flags(2, &[AT_EACCESS])),
        4 => request!(__NR_statfs, paths::from(pair, dice, AT_FDCWD), room(size_of::<statfs>())),
        _ => request!(__NR_newfstatat, start, path, room(size_of::<stat>()), flags),
    };
    pair.call(request).map(drop)
}

fn times(dice: &mut Dice) -> Arg {
    let mut time =
        || [dice.pick(&[-5, 0, 77_777]), dice.pick(&[0, 999_999_999, UTIME_NOW, UTIME_OMIT]).into()];
    let given = words(&[time(), time()].concat());
    if dice.one_in(5) { 0.into() } else { given }
}

pub(super) fn set_attributes(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let (start, path) = paths::at(pair, dice);
    let flags = dice.flags(2, &[AT_SYMLINK_NOFOLLOW]);
    let descriptor = pair.choose(dice, ON_DISK);
    let is_special = pair.is(descriptor, PIPES) || pair.is(descriptor, SOCKETS);
    let owner = Row::Permissions.limits(-1);
    let request = match dice.below(10) {
        0 => request!(__NR_umask, dice.pick(Row::Permissions.limits(&[0, 0o027, 0o7077]))),
        1 => request!(__NR_fchmodat, start, &*path, mode(dice)),
        2 if pair.host.has_fchmodat2 => request!(__NR_fchmodat2, start, &*path, mode(dice), flags),
        3 if !Row::Permissions.excuses(is_special) => request!(__NR_fchmod, descriptor, mode(dice)),
        4 => request!(__NR_fchown, descriptor, owner, owner),
        5 => request!(__NR_fchownat, start, &*path, owner, owner, flags),
        6 if !Row::Times.excuses(is_special) => request!(__NR_utimensat, descriptor, 0, times(dice), 0),
        7 => return truncate(pair, dice),
        _ => request!(__NR_utimensat, start, &*path, times(dice), flags),
    };
    pair.call(request)?;
    call!(pair, __NR_newfstatat, start, path, room(size_of::<stat>()), flags).map(drop)
}

fn truncate(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let path = paths::from(pair, dice, AT_FDCWD);
    call!(pair, __NR_truncate, &*path, dice.pick(&[0, 10, 5_000]))?;
    // File systems disagree on whether truncating to the same size is a change.
    call!(pair, __NR_utimensat, AT_FDCWD, path, Row::Variants.limits(old_times()), 0).map(drop)
}

pub(super) fn change_folder(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    match dice.below(3) {
        0 => call!(pair, __NR_chdir, paths::from(pair, dice, AT_FDCWD))?,
        1 => call!(pair, __NR_fchdir, pair.choose(dice, &[Kind::Folder]))?,
        _ => call!(pair, __NR_chdir, &*pair.host.top)?,
    };
    let length = pair.host.top.len() + dice.pick(&[0, 1, 200, 200]);
    call!(pair, __NR_getcwd, room(length), length).map(drop)
}
