//! Correct Rafts of other designs than the reference Raft: one small Raft, the *witness*, which
//! differs in one point each. A bug can be put into each of them.

mod variant;
mod raft;
mod adapter;

use std::{collections::BTreeMap, sync::Arc};

use adapter::Witness;
pub use variant::{Bug, Design, Variant};
use wavetank_process::{Adapter, Boot, Declaration, Description, Process, Recovered, disk::FileName};
use wavetank_sim::{
    implementation::{self, Audit, Implementation},
    time::Span,
};

struct VariantImplementation {
    name: String,
    witness: Arc<dyn Implementation>,
    declaration: Declaration,
}

/// The program of a variant.
pub fn program(variant: Variant) -> Arc<dyn Implementation> {
    let name = variant.name();
    let mut declaration = Declaration::default();
    declaration.semantics = Witness::semantics(&name);
    Arc::new(VariantImplementation { name, witness: implementation::replica::<Witness>(), declaration })
}

impl Implementation for VariantImplementation {
    fn name(&self) -> &str {
        &self.name
    }

    fn boot(&self, boot: Boot, tick: Span) -> Box<dyn Process> {
        self.witness.boot(boot, tick)
    }

    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        self.witness.describe(bytes)
    }

    fn render(&self, bytes: &[u8]) -> String {
        self.witness.render(bytes)
    }

    fn render_command(&self, command: &[u8]) -> String {
        self.witness.render_command(command)
    }

    fn files(&self, past: &Recovered) -> Option<BTreeMap<FileName, Vec<u8>>> {
        self.witness.files(past)
    }

    fn audit(&self) -> Audit {
        self.witness.audit()
    }

    fn declaration(&self) -> &Declaration {
        &self.declaration
    }
}
