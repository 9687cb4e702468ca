//! Tests the inventory in the simulator, as docs/application.md describes.

use std::io;

use openraft_inventory::{Command, Machine, Types};
use wavetank::{Commands, Harness};
use wavetank_openraft_tokio::{Application, Openraft, State};

struct App;

impl Application for App {
    const NAME: &'static str = "inventory";
    type Types = Types;
    type Machine = Machine;

    async fn open() -> io::Result<Machine> {
        Ok(Machine::default())
    }

    async fn state(machine: &Machine) -> State {
        State::debug(&machine.inventory())
    }
}

fn commands() -> Commands {
    Commands::new(|client| match client.below(2) {
        0 => Command::Restock { item: client.key(), count: 1 + client.below(5) },
        _ => Command::Order { item: client.key(), count: 1 + client.below(5) },
    })
}

/// With the bug, the tests below would fail. The repository's own tests have to pass, so this one expects the
/// failure, and `--nocapture` shows it.
#[cfg(not(feature = "fixed"))]
#[test]
fn the_bug_is_found() {
    let failure = Harness::application::<Openraft<App>>(commands()).try_run().unwrap_err().to_string();
    println!("{failure}");
    assert!(failure.contains("StateMachineSafety") && failure.contains("sold is"));
}

#[cfg(feature = "fixed")]
#[test]
fn replicas_agree() {
    Harness::application::<Openraft<App>>(commands()).run();
}

#[cfg(feature = "fixed")]
#[test]
fn replies_are_linearizable() {
    let item = |(Command::Restock { item, .. } | Command::Order { item, .. }): &Command| item.clone();
    let apply = |stock: &mut u64, command: &Command| {
        *stock = match command {
            Command::Restock { count, .. } => *stock + count,
            Command::Order { count, .. } => stock.checked_sub(*count)?,
        };
        Some(*stock)
    };
    Harness::application::<Openraft<App>>(commands().without_retries().specification(item, apply)).run();
}
