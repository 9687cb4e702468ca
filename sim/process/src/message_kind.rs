//! The message kinds that checks, scenarios and reports recognize.
//!
//! A [`Description`](crate::Description) or a trace stores the kind as a string, because
//! implementations may define their own kinds. Code that branches on the kind first converts the
//! string to a [`MessageKind`].

/// Makes the enum, the ways to and from its names, and the purpose of each kind.
macro_rules! kinds {
    ($($(#[$about:meta])+ $kind:ident: $purpose:ident,)+) => {
        /// The kind of a message. Traces show the name of the variant.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum MessageKind {
            $($(#[$about])+ $kind,)+
            /// An implementation-specific kind whose name ends with `Reply`.
            OtherReply,
            /// Any other implementation-specific kind.
            Other,
        }

        impl MessageKind {
            /// Returns the kind with the given name.
            #[inline]
            pub fn of(name: &str) -> Self {
                match name {
                    $(stringify!($kind) => Self::$kind,)+
                    _ if name.ends_with("Reply") => Self::OtherReply,
                    _ => Self::Other,
                }
            }

            /// Returns the name to use in a [`Description`](crate::Description).
            #[inline]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => stringify!($kind),)+
                    Self::OtherReply => "OtherReply",
                    Self::Other => "Other",
                }
            }

            #[inline]
            const fn purpose(self) -> Purpose {
                match self {
                    $(Self::$kind => Purpose::$purpose,)+
                    Self::OtherReply => Purpose::OtherReply,
                    Self::Other => Purpose::Other,
                }
            }
        }
    };
}

kinds! {
    /// Asks whether the receiver would vote for the sender. It carries the term that the sender
    /// would campaign in.
    RequestPreVote: Other,
    /// Indicates that the sender would vote for the candidate.
    RequestPreVoteReply: OtherReply,
    /// Requests a vote.
    RequestVote: Other,
    /// Grants or refuses a vote.
    RequestVoteReply: OtherReply,
    /// Sent by a leader to replicate entries. It may be empty.
    AppendEntries: Leading,
    /// Accepts or rejects entries.
    AppendEntriesReply: Following,
    /// A heartbeat from a leader. It never carries entries.
    Heartbeat: Leading,
    /// The response to a heartbeat.
    HeartbeatReply: Following,
    /// Instructs a follower to start an election immediately.
    TimeoutNow: Other,
    /// All or part of a snapshot, sent by the implementation itself.
    InstallSnapshot: Snapshot,
    /// The response to an `InstallSnapshot`.
    InstallSnapshotReply: OtherReply,
    /// A snapshot chunk, sent by a [`Replica`](crate::Replica) on behalf of its Raft.
    SnapshotChunk: Snapshot,
    /// Reports how much of a snapshot has been received.
    SnapshotChunkReply: OtherReply,
    /// A command that a follower forwards to its leader.
    Propose: Other,
    /// A read request that a follower forwards to its leader.
    ReadIndex: Other,
    /// Carries the index at which a forwarded read can be served.
    ReadIndexReply: OtherReply,
    /// A leadership transfer request that a follower forwards to its leader.
    TransferLeader: Other,
    /// A request from a client.
    Request: Other,
    /// A response to a client.
    Reply: OtherReply,
    /// Bytes of the TCP connections between two servers of a service.
    Tcp: Other,
}

/// What a kind of message is for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// A leader sends entries, or shows that it still leads.
    Leading,
    /// A follower answers that.
    Following,
    Snapshot,
    OtherReply,
    Other,
}

impl MessageKind {
    /// Returns `true` for the messages that a leader sends during normal operation: entries and
    /// heartbeats.
    #[inline]
    pub fn is_of_leader(self) -> bool {
        self.purpose() == Purpose::Leading
    }

    /// Returns `true` for a reply to [entries or a heartbeat](Self::is_of_leader).
    #[inline]
    pub fn is_reply_to_leader(self) -> bool {
        self.purpose() == Purpose::Following
    }

    /// Returns `true` for any kind of reply.
    #[inline]
    pub fn is_reply(self) -> bool {
        matches!(self.purpose(), Purpose::Following | Purpose::OtherReply)
    }

    /// Returns `true` if a follower's message of this kind may be a pre-vote request under another name.
    /// Some Rafts send a vote request with a flag.
    pub fn may_hide_pre_vote(self) -> bool {
        matches!(self, Self::Other | Self::RequestVote)
    }

    /// Returns `true` if the message carries all or part of a snapshot.
    #[inline]
    pub fn has_snapshot(self) -> bool {
        self.purpose() == Purpose::Snapshot
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_gives_its_kind_and_unknown_names_are_legal() {
        assert_eq!(MessageKind::of(MessageKind::TimeoutNow.name()), MessageKind::TimeoutNow);
        assert!(MessageKind::of("InstallSnapshot").has_snapshot());
        assert!(MessageKind::of("GossipReply").is_reply());
        assert!(!MessageKind::of("GossipReply").is_reply_to_leader());
        assert_eq!(MessageKind::of("Gossip"), MessageKind::Other);
    }
}
