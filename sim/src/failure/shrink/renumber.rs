//! Renumbers the servers and clients in a script so that they use the lowest numbers, starting with
//! n1.

use std::collections::BTreeSet;

use wavetank_runs::script::{EndpointName, Script, Server, Step};

/// The script with only those clients that ask for something, numbered from 1 in the same order.
pub(super) fn clients(mut script: Script) -> Script {
    let mut used = BTreeSet::new();
    for endpoint in script.steps.iter().flat_map(Step::endpoints) {
        if let EndpointName::Client(client) = endpoint {
            used.insert(client.0);
        }
    }
    for step in &mut script.steps {
        step.for_each_client(&mut |client| client.0 = used.range(..=client.0).count() as u64);
    }
    script.cluster.clients = used.len().max(1) as u64;
    script
}

/// The script with its servers numbered in the order in which they appear. Roles such as `leader` stay.
pub(super) fn servers(mut script: Script) -> Script {
    let mut seen = Vec::new();
    for endpoint in script.steps.iter().flat_map(Step::endpoints) {
        if let EndpointName::Server(server @ Server::Number(_)) = endpoint
            && !seen.contains(&server)
        {
            seen.push(server);
        }
    }
    for step in &mut script.steps {
        step.for_each_server(&mut |server| {
            if let Some(place) = seen.iter().position(|other| other == server) {
                *server = Server::Number(place as u64 + 1);
            }
        });
    }
    script
}
