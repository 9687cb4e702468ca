//! Implementations whose twist is chosen when a server boots.

use std::{collections::BTreeMap, sync::Arc};

use wavetank_process::{Boot, Declaration, Description, Process, Recovered, disk::FileName};
use wavetank_raft_core::RaftCore;
use wavetank_sim::{
    implementation::{self, Audit, Implementation},
    time::Span,
};
use wavetank_store::Kv;

use crate::{stores, twist};

/// The reference Raft, with this twist in its adapter.
pub fn adapter<T: twist::Twist + Default>() -> Arc<dyn Implementation> {
    let twist = T::default();
    let replica = twisted_adapter();
    let mut declaration = replica.declaration().clone();
    declaration.moments = twist.moments();
    Arc::new(Planted {
        replica,
        plant: Box::new(|boot| boot.program = twist::name::<T>()),
        describes: twist.describes(),
        declaration,
    })
}

/// The reference Raft, with this twist in its log store.
pub fn store<T: stores::Twist + Default>() -> Arc<dyn Implementation> {
    let replica = twisted_store(Audit::of_log);
    Arc::new(Planted {
        declaration: replica.declaration().clone(),
        replica,
        plant: Box::new(|_| stores::plant::<T>()),
        describes: true,
    })
}

/// A replica whose settings are changed before each start.
pub fn with_boot(
    replica: Arc<dyn Implementation>,
    declaration: Declaration,
    plant: impl Fn(&mut Boot) + Send + Sync + 'static,
) -> Arc<dyn Implementation> {
    Arc::new(Planted { replica, plant: Box::new(plant), describes: true, declaration })
}

/// The reference Raft, whose disk the checks cannot read.
pub fn without_auditor() -> Arc<dyn Implementation> {
    twisted_store(|| Audit::No)
}

// A generic function is compiled in the crate that calls it. These two are compiled here.
#[inline(never)]
fn twisted_adapter() -> Arc<dyn Implementation> {
    implementation::replica::<twist::Twisted>()
}

#[inline(never)]
fn twisted_store(audit: fn() -> Audit) -> Arc<dyn Implementation> {
    implementation::custom_replica::<RaftCore, stores::Twisted, Kv>(audit)
}

/// A replica with a twisted part.
struct Planted {
    replica: Arc<dyn Implementation>,
    /// Tells that part its twist.
    plant: Box<dyn Fn(&mut Boot) + Send + Sync>,
    /// Whether it can say what its messages are.
    describes: bool,
    declaration: Declaration,
}

impl Implementation for Planted {
    fn name(&self) -> &str {
        self.replica.name()
    }

    fn boot(&self, mut boot: Boot, tick: Span) -> Box<dyn Process> {
        (self.plant)(&mut boot);
        self.replica.boot(boot, tick)
    }

    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        self.replica.describe(bytes).filter(|_| self.describes)
    }

    fn render(&self, bytes: &[u8]) -> String {
        self.replica.render(bytes)
    }

    fn render_command(&self, command: &[u8]) -> String {
        self.replica.render_command(command)
    }

    fn files(&self, past: &Recovered) -> Option<BTreeMap<FileName, Vec<u8>>> {
        self.replica.files(past)
    }

    fn audit(&self) -> Audit {
        self.replica.audit()
    }

    fn declaration(&self) -> &Declaration {
        &self.declaration
    }
}
