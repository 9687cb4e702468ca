//! Network partition topologies, expressed as lists of directed links to cut.

use wavetank_process::raft_core::NodeId;

use super::{Phase, Proof, Strike, Turn, episodes::Stage};
use wavetank_engine::{
    cluster::{Cluster, action::Action, position},
    environment::choices::{Choices, Site, labels},
};

const SITE: Site = Site::global(labels::FAULT_PARTITION);

/// A sender and a receiver.
pub(super) type Link = (NodeId, NodeId);

pub(super) fn split(turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
    let servers = turn.cluster.servers();
    let links = topology(position(server), servers.len(), turn.choices);
    cut_for_a_while(links.into_iter().map(|(from, to)| (servers[from].id, servers[to].id)).collect())
}

/// Cuts the links between a server and the others, in one direction.
pub(super) fn cut_one_way(turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
    let is_outbound = turn.choices.chance(SITE, 1, 2);
    cut_for_a_while(one_way_links(server, is_outbound, turn.cluster))
}

fn cut_for_a_while(links: Vec<Link>) -> Option<Strike> {
    let proof = Proof::Growth(|cluster, _| cluster.cut_messages());
    (!links.is_empty()).then(|| Strike::Timed {
        actions: cut(&links),
        end: mend(&links),
        max_timeouts: 6,
        proof,
    })
}

/// Both directions between a server and all others.
pub(super) fn links_of(server: NodeId, cluster: &Cluster) -> Vec<Link> {
    let others = cluster.ids().filter(|other| *other != server);
    others.flat_map(|other| [(server, other), (other, server)]).collect()
}

fn one_way_links(server: NodeId, is_outbound: bool, cluster: &Cluster) -> Vec<Link> {
    let mut links = links_of(server, cluster);
    links.retain(|(from, _)| (*from == server) == is_outbound);
    links
}

pub(super) fn cut(links: &[Link]) -> Vec<Action> {
    links.iter().map(|&(from, to)| Action::Cut { from, to }).collect()
}

pub(super) fn mend(links: &[Link]) -> Vec<Action> {
    links.iter().map(|&(from, to)| Action::Mend { from, to }).collect()
}

pub(super) fn cut_stages(links: &[Link]) -> impl Iterator<Item = Stage> {
    cut(links).into_iter().map(Stage::Do)
}

pub(super) fn mend_stages(links: &[Link]) -> impl Iterator<Item = Stage> {
    mend(links).into_iter().map(Stage::Do)
}

/// Returns these stages, with a server cut off while they last.
pub(super) fn while_isolated(server: NodeId, cluster: &Cluster, stages: Vec<Stage>) -> Vec<Stage> {
    while_cut(&links_of(server, cluster), stages)
}

/// Returns these stages, with a server that can receive but not send while they last.
pub(super) fn while_mute(server: NodeId, cluster: &Cluster, stages: Vec<Stage>) -> Vec<Stage> {
    while_cut(&one_way_links(server, true, cluster), stages)
}

fn while_cut(links: &[Link], stages: Vec<Stage>) -> Vec<Stage> {
    cut_stages(links).chain(stages).chain(mend_stages(links)).collect()
}

/// Cuts a server off until all faults are healed.
pub(super) fn isolate(turn: &mut Turn<'_>, server: NodeId) {
    turn.cluster.apply_possible(cut(&links_of(server, turn.cluster)));
}

/// Both directions between the servers in `left` and all others. The server `both` stays connected
/// to both sides.
fn between(servers: usize, left: &[usize], both: Option<usize>) -> Vec<(usize, usize)> {
    let right = (0..servers).filter(|server| !left.contains(server) && Some(*server) != both);
    right
        .flat_map(|r| left.iter().filter(move |l| Some(**l) != both).flat_map(move |&l| [(l, r), (r, l)]))
        .collect()
}

/// Chooses the links of a partition around `victim`. Servers are given by their positions.
fn topology(victim: usize, servers: usize, choices: &mut Choices) -> Vec<(usize, usize)> {
    match choices.choose(SITE, 5) {
        // The victim is alone.
        0 => between(servers, &[victim], None),
        // Two parts. Each server is in one of them, by chance.
        1 => {
            let left = (0..servers).filter(|_| choices.chance(SITE, 1, 2)).collect::<Vec<_>>();
            between(servers, &left, None)
        }
        // The victim is in the smaller part. If it leads, it continues to lead for a while but
        // commits nothing.
        2 => between(servers, &neighbours(victim, (servers - 1) / 2, servers), None),
        // Two parts, and one server that is connected to both.
        3 => between(
            servers,
            &neighbours(victim, servers / 2, servers),
            Some((victim + servers - 1) % servers),
        ),
        // A ring: each server is connected only to the two beside it. With six or more voters, no
        // server is connected to a majority.
        _ => {
            let apart = |a: usize, b: usize| (a + servers - b) % servers;
            let pairs = (0..servers).flat_map(|a| (0..servers).map(move |b| (a, b)));
            pairs.filter(|&(a, b)| a != b && 1 < apart(a, b) && 1 < apart(b, a)).collect()
        }
    }
}

/// This many servers, beginning with `first`.
fn neighbours(first: usize, count: usize, servers: usize) -> Vec<usize> {
    (0..count.max(1)).map(|offset| (first + offset) % servers).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_cuts_exactly_the_links_between_its_sides() {
        let mut links = between(4, &[0, 1], None);
        links.sort_unstable();
        assert_eq!(links, [(0, 2), (0, 3), (1, 2), (1, 3), (2, 0), (2, 1), (3, 0), (3, 1)]);
    }

    #[test]
    fn a_bridge_stays_connected_to_both_sides() {
        let links = between(5, &[0, 1], Some(4));
        assert!(links.iter().all(|&(from, to)| from != 4 && to != 4));
        assert_eq!(links.len(), 8);
    }
}
