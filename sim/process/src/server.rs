//! The interface for servers that have their own storage and protocol. The simulator uses it to
//! start them and to decode their messages.

use std::collections::BTreeSet;

use crate::{
    adapter::Boot,
    declaration::Declaration,
    observation::Description,
    options::Setup,
    process::Process,
    semantics::{LastingFault, Semantics},
};

/// A [`Process`] that has its own storage and protocol, used instead of a
/// [`Replica`](crate::Replica).
pub trait Server: Process + Sized + 'static {
    /// The server's name on the command line and in traces.
    const NAME: &'static str;

    /// Whether membership changes are supported. If not, random runs do not request any.
    const MEMBERS_CHANGE: bool = true;

    /// Returns the ways in which the server's design differs from etcd's, so that the checks can
    /// take them into account.
    fn semantics() -> Semantics {
        Semantics::default()
    }

    /// Returns the lasting faults that the implementation tolerates: while a minority of servers
    /// has such a fault, the rest must keep serving clients. Some random runs end with one of these
    /// faults.
    fn endures() -> BTreeSet<LastingFault> {
        BTreeSet::new()
    }

    /// Returns the server's requirements for the cluster setup. If it declares a [founding
    /// entry](Setup::founding_entry), the server must create that entry itself.
    fn setup() -> Setup {
        Setup::default()
    }

    /// Declares any additional properties, such as coverage points. The declaration is pre-filled
    /// from the constants and methods above.
    fn declare(_declaration: &mut Declaration) {}

    /// Creates a server that has not been started yet. `tick` is the length of a tick in
    /// nanoseconds.
    fn boot(boot: Boot, tick: u64) -> Self;

    /// Describes a message, or returns `None` if the bytes are not a valid message. This function
    /// is called for every message, so it must be cheap.
    fn describe(bytes: &[u8]) -> Option<Description>;

    /// Renders a message as a single line that starts with its kind.
    fn render(bytes: &[u8]) -> String;

    /// Renders a command from the log as a string.
    fn render_command(command: &[u8]) -> String;
}

/// Starts the processes of a [service](crate::service). The simulator adds the clients and the checks.
pub trait BlackBox: Send + Sync {
    /// Returns the name used in reports and on the command line.
    fn name(&self) -> &str;

    /// Returns what the service declares, and sets the properties that any implementation may have.
    fn declare(&self, declaration: &mut Declaration) -> &'static crate::service::Service;

    /// Starts a process.
    fn boot(&self, boot: Boot) -> Box<dyn Process>;

    /// Formats a message as a single line.
    fn render(&self, bytes: &[u8]) -> String;

    /// Runs the user's check, if the service declares one.
    fn check(
        &self,
        _history: &[crate::service::Call],
        _: &crate::service::Settings,
    ) -> Option<crate::service::Objection> {
        None
    }

    /// Returns a warning that applies to every run.
    fn warning(&self) -> Option<String> {
        None
    }
}
