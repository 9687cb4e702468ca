//! Decides when a member announces that it reads the newest format.
//!
//! The cluster switches to a format once the log has an announcement from every member. An
//! announcement stays in the log if its member is rolled back, and the first release does not withdraw
//! it. So a member announces only while it sees that every other member runs a version that reads
//! the format. The last member to be upgraded then holds the switch back for one that was rolled back.

use std::collections::BTreeSet;

use wavetank_process::{StateMachine as _, raft_core::NodeId};
use wavetank_store::Kv;

use super::{Gateway, Member, locked};

// A member's version is known only as "the first release" or "a later one", and all later ones read format 2.
const _: () = assert!(Kv::FORMAT == 2, "a greeting must name the newest format that its sender reads");

impl Gateway {
    /// Lets the process announce its format, if all these members read it or the cluster already has it.
    pub(crate) fn announce_when_upgraded(&self, members: &BTreeSet<NodeId>, format: u8) {
        let may_announce = Kv::FORMAT <= format || members.iter().all(|member| self.is_upgraded(*member));
        self.node().change(move |member: &mut Member| member.set_announcing(may_announce));
    }

    /// The first release neither introduces itself nor asks to join.
    fn is_upgraded(&self, member: NodeId) -> bool {
        member == self.id || self.network.is_introduced(member) || locked(&self.newcomers).contains(&member)
    }
}
