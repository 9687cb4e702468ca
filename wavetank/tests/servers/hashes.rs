//! The first runs of a service have a recorded hash, which must be the same on every computer.
//!
//! The hash depends on the exact version of Go. `UPDATE_GOLDEN=1` records it.

use std::{collections::BTreeSet, env, fs, process::Command, sync::Mutex};

use crate::{
    go::service,
    report::text,
    subject::{Subject, output_of, repository},
};

fn compare(name: &str, subject: &Subject) {
    static FILE: Mutex<&str> = Mutex::new("quality/services/hashes.txt");
    let go = output_of(Command::new(env::var("GO").unwrap_or("go".into())).args(["env", "GOVERSION"]));
    let key = format!("{} {name} ", go.trim());
    // A run that ends in a known failure has a hash too.
    let line = format!("{key}{}\n", text(&subject.explore(3).summary()["hash"]));

    let file = FILE.lock().unwrap();
    let recorded = fs::read_to_string(repository(&file)).unwrap();
    if env::var_os("UPDATE_GOLDEN").is_some() {
        let others = recorded.split_inclusive('\n').filter(|old| !old.starts_with(&key));
        let lines = BTreeSet::from_iter(others.chain([&*line]));
        return fs::write(repository(&file), String::from_iter(lines)).unwrap();
    }
    assert!(recorded.contains(&line), "{file} lacks {line}If that is intended, set UPDATE_GOLDEN=1");
}

#[test]
fn of_small_services() {
    for name in ["store", "queue", "hashicorp-service"] {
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
