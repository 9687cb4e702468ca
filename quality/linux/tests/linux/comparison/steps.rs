//! Chooses the steps of a sequence. Each sequence has a theme, so that its calls meet the same few objects.

mod paths;
mod audit;
mod names;
mod descriptors;
mod files;
mod locks;
mod maps;
mod sockets;
mod options;
mod transfer;
mod computer;
mod invalid;
mod events;

use linux_raw_sys::general::{__NR_close, __NR_epoll_create1};

use super::pair::{Compared, Kind, Pair, SOCKETS};
use crate::dice::Dice;

/// With more descriptors, two calls would seldom use the same one.
const MAX_OPEN: usize = 10;

type Step = fn(&mut Pair<'_>, &mut Dice) -> Compared;

/// Steps with their weights. A sequence begins with the first one.
type Theme = &'static [(usize, Step)];

const NAMES: Theme = &[
    (1, names::populate),
    (5, names::open),
    (10, names::change),
    (4, names::inspect),
    (3, names::set_attributes),
    (2, names::change_folder),
    (1, audit::list_any),
    (1, audit::everything),
    (1, descriptors::close),
];

const FILES: Theme = &[
    (3, files::open),
    (6, transfer::write),
    (5, transfer::read),
    (3, files::seek),
    (4, files::resize),
    (1, files::sync),
    (3, files::inspect),
    (2, descriptors::control),
    (1, descriptors::close),
    (1, names::change),
];

const LOCKS: Theme = &[
    (3, files::open),
    (6, locks::lock_bytes),
    (6, locks::find_obstacle),
    (3, locks::lock_file),
    (1, files::seek),
    (1, descriptors::control),
    (1, descriptors::close),
];

const MAPS: Theme = &[
    (2, files::open),
    (4, maps::map),
    (5, maps::store),
    (3, maps::change),
    (3, locks::lock_file),
    (4, transfer::write),
    (2, transfer::read),
    (3, files::resize),
    (1, descriptors::close),
    (1, names::change),
];

const CONNECTIONS: Theme = &[
    (2, sockets::connected),
    (2, sockets::accept),
    (6, transfer::send),
    (6, transfer::receive),
    (2, transfer::write),
    (2, transfer::read),
    (3, sockets::shut_down),
    (3, descriptors::close),
    (2, sockets::name),
    (1, sockets::connect),
    (2, options::set),
    (2, options::get),
];

const ADDRESSES: Theme = &[
    (4, sockets::open),
    (5, sockets::bind),
    (3, sockets::listen),
    (5, sockets::connect),
    (2, sockets::accept),
    (3, sockets::name),
    (3, transfer::send),
    (3, transfer::receive),
    (1, sockets::shut_down),
    (2, descriptors::close),
    (1, options::set),
    (1, options::get),
];

const OTHERS: Theme = &[
    (2, descriptors::pipe),
    (3, transfer::write),
    (3, transfer::read),
    (3, descriptors::control),
    (2, descriptors::close),
    (1, descriptors::fill_pipe),
    (1, options::size_buffer),
    (5, computer::ask),
    (1, computer::limit),
    (4, invalid::call),
];

/// Binaries get this in addition to their other themes.
const WAITING: Theme = &[(6, events::wait), (4, events::watch), (4, events::poll), (1, events::control)];
const EVENTS: Theme = &[
    (2, events::create),
    (1, descriptors::pipe),
    (6, events::count),
    (3, events::set_timer),
    (1, events::ignore_ticks),
    (2, transfer::write),
    (2, transfer::read),
    (1, transfer::send_file),
    (1, descriptors::control),
    (1, descriptors::close),
];
const ALL: &[Theme] = &[NAMES, FILES, LOCKS, MAPS, CONNECTIONS, ADDRESSES, OTHERS];

pub(super) fn perform(pair: &mut Pair<'_>, seed: u64, steps: &[u64]) -> Compared {
    let dice = &mut Dice(seed);
    let mut themes = match dice.below(4) {
        0 => ALL.to_vec(),
        1 => vec![dice.pick(&[NAMES, CONNECTIONS, ADDRESSES])],
        _ => vec![dice.pick(ALL)],
    };
    if pair.model.is_binary {
        themes =
            dice.pick(&[themes.clone(), themes, vec![CONNECTIONS], vec![EVENTS], vec![EVENTS, CONNECTIONS]]);
        themes.push(WAITING);
        let poller = call!(pair, __NR_epoll_create1, 0)?.value();
        pair.wait(events::epoll_wait(poller, events::FOR_EVER), &[poller])?;
    }
    pair.protocols = dice.pick(&[
        SOCKETS,
        &[Kind::Tcp],
        &[Kind::Tcp],
        &[Kind::Udp],
        &[Kind::UnixStream],
        &[Kind::UnixDatagram],
    ]);
    let choices =
        themes.concat().into_iter().flat_map(|(weight, step)| vec![step; weight]).collect::<Vec<_>>();
    choices[0](pair, dice)?;
    for step in steps {
        let dice = &mut Dice(*step);
        dice.pick(&choices)(pair, dice)?;
        while MAX_OPEN < pair.open.len() {
            call!(pair, __NR_close, pair.choose_any(dice))?;
        }
        pair.compare_news()?;
    }
    audit::everything(pair, dice)
}
