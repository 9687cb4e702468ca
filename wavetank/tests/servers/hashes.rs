//! The first runs of a program in Go have a recorded hash, which must be the same on every computer.
//!
//! The hash depends on the exact version of Go.

use std::{env, process::Command};

use crate::{
    go::service,
    golden::assert_recorded,
    report::text,
    subject::{Subject, output_of, repository},
};

fn compare(name: &str, subject: &Subject) {
    let go = output_of(Command::new(env::var("GO").unwrap_or("go".into())).args(["env", "GOVERSION"]));
    // A run that ends in a known failure has a hash too.
    let hash = text(&subject.explore(3).summary()["hash"]).to_owned();
    assert_recorded("quality/services/hashes.txt", &format!("{} {name}", go.trim()), &[hash]);
}

#[test]
fn of_small_programs() {
    for name in ["store", "queue", "hashicorp-service", "hashicorp-raft"] {
        compare(name, &service(name, ""));
    }
}

/// The scripts `examples/*/build` make these.
#[test]
fn of_large_services() {
    for name in ["etcd-server", "nats"] {
        compare(name, &Subject::new(&repository(&format!("examples/{name}/{name}"))));
    }
}

/// It is static, so no library of the host affects it. The example's README says how to build it.
#[test]
fn of_a_binary() {
    compare("hashicorp-binary", &Subject::new(&repository("examples/hashicorp-service/service.ron")));
}
