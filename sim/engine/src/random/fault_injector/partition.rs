//! Network partition topologies, expressed as lists of directed links to cut.

use super::{Fault, Proof};
use crate::{
    cluster::{Cluster, action::Action},
    environment::choices::{Choices, Site, labels},
};

/// Links between servers, by their positions in the cluster.
type Links = Vec<(usize, usize)>;

/// Cuts these links for a while. `None` if there are none.
pub(super) fn strike(links: Links, cluster: &Cluster) -> Option<Fault> {
    let ids = |(from, to): (usize, usize)| (cluster.servers()[from].id, cluster.servers()[to].id);
    let links = links.into_iter().map(ids).collect::<Vec<_>>();
    let cuts = links.iter().map(|&(from, to)| Action::Cut { from, to }).collect();
    let mends = links.iter().map(|&(from, to)| Action::Mend { from, to }).collect();
    let proof = Proof::Growth(|cluster, _| {
        let counters = cluster.network().counters();
        counters.cut_at_send + counters.cut_in_flight
    });
    (!links.is_empty()).then_some(Fault { actions: cuts, end: mends, within: 6, proof })
}

/// Both directions between the servers in `left` and all others. The server `both` stays connected
/// to both sides.
fn between(servers: usize, left: &[usize], both: Option<usize>) -> Links {
    let right = (0..servers).filter(|server| !left.contains(server) && Some(*server) != both);
    right
        .flat_map(|r| left.iter().filter(move |l| Some(**l) != both).flat_map(move |&l| [(l, r), (r, l)]))
        .collect()
}

/// A partition around `victim`.
pub(super) fn parts(victim: usize, cluster: &Cluster, choices: &mut Choices) -> Links {
    let servers = cluster.servers().len();
    let site = Site::global(labels::FAULT_PARTITION);
    match choices.choose(site, 5) {
        // The victim is alone.
        0 => between(servers, &[victim], None),
        // Two parts. Each server is in one of them, by chance.
        1 => {
            let left = (0..servers).filter(|_| choices.chance(site, 1, 2)).collect::<Vec<_>>();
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

/// The links from all others to `victim`.
pub(super) fn deaf(victim: usize, cluster: &Cluster) -> Links {
    (0..cluster.servers().len()).filter(|&other| other != victim).map(|other| (other, victim)).collect()
}

/// The links between `victim` and the others, in one direction.
pub(super) fn one_way(victim: usize, cluster: &Cluster, choices: &mut Choices) -> Links {
    let links = deaf(victim, cluster);
    if choices.chance(Site::global(labels::FAULT_PARTITION), 1, 2) {
        links.into_iter().map(|(other, victim)| (victim, other)).collect()
    } else {
        links
    }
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
