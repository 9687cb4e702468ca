//! Finds and counts the messages that a step or a condition names.

use std::{collections::BTreeSet, ops::RangeInclusive};

use wavetank_process::{ClientId, MessageKind};

use super::{
    ClientName, EndpointName, Kind, Messages,
    scene::{Evaluation, Instead, Scene},
};
use wavetank_engine::{
    cluster::Packet,
    environment::network::{Endpoint, Filter, InFlight, MessageId},
};

impl Scene<'_> {
    /// Resolves names such as `leader`.
    pub(super) fn filter(&self, messages: &Messages) -> Result<Filter, Instead> {
        let resolve = |end| match end {
            EndpointName::Server(server) => self.server(server).map(|server| Endpoint::from(server.id)),
            EndpointName::Client(ClientName(number)) => Ok(ClientId(number).into()),
        };
        Ok(Filter {
            kind: messages.kind.as_ref().map(|kind| kind.0.clone()),
            from: messages.from.map(resolve).transpose()?,
            to: messages.to.map(resolve).transpose()?,
        })
    }

    /// Those of these messages that a step means, in the same order.
    pub(super) fn matching<'m>(
        &self,
        messages: &Messages,
        all: impl Iterator<Item = &'m InFlight<Packet>>,
    ) -> Result<Vec<MessageId>, Instead> {
        let filter = self.filter(messages)?;
        let fitting =
            all.filter(|message| filter.matches([message.from, message.to], message.payload.kind()));
        let fitting = fitting.map(|message| message.id).collect::<Vec<_>>();
        Ok(messages.among(&fitting).unwrap_or_default().to_vec())
    }

    /// The absence of a message proves nothing if the implementation has another name for it.
    pub(super) fn unrecognizable(&self, kind: &Kind, are_readable: bool) -> Option<String> {
        let is_of_simulator =
            [MessageKind::Request, MessageKind::Reply, MessageKind::Tcp].map(MessageKind::name);
        if !are_readable && !is_of_simulator.contains(&&*kind.0) {
            return Some(format!(
                "wavetank cannot read the messages of this implementation, so it never sees a {:?}: leave out `kind`, \
                 or use `leader` to see whether the leader has changed",
                kind.0
            ));
        }
        let seen = self.cluster.network().interceptor.as_ref()?.peer_kinds();
        let is_inferred = self.cluster.servers().iter().any(|server| server.has_inferred_messages);
        if is_inferred && !seen.contains(&*kind.0) && !is_reliably_inferred(MessageKind::of(&kind.0)) {
            return Some(format!(
                "no message has had the kind {:?}, but without `Raft::label` it may have another name",
                kind.0
            ));
        }
        (!is_recognizable(&kind.0, &seen)).then(|| {
            format!(
                "no message has had the kind {:?}, so it may have another name; the kinds so far are {:?}",
                kind.0,
                Vec::from_iter(seen)
            )
        })
    }

    /// Nobody has a link to itself, so the absence of such a message proves nothing.
    fn require_different_ends(&self, messages: &Messages) -> Evaluation {
        match self.filter(messages)? {
            Filter { from: Some(from), to: Some(to), .. } if from == to => Err(Instead::Unjudged(format!(
                "no message can match this condition, since `from` and `to` are both {from}: change one, or leave it out"
            ))),
            _ => Ok(()),
        }
    }

    pub(super) fn is_queued(&self, messages: &Messages) -> Evaluation {
        self.require_different_ends(messages)?;
        if self.matching(messages, self.cluster.network().in_flight())?.is_empty() {
            return Err(Instead::Otherwise("no such message is queued".to_owned()));
        }
        Ok(())
    }

    pub(super) fn were_sent(&self, messages: &Messages, expected: RangeInclusive<u64>) -> Evaluation {
        if expected.is_empty() {
            return Err(Instead::Unjudged("`at_least` is greater than `at_most`".to_owned()));
        }
        if expected == (0..=u64::MAX) {
            return Err(Instead::Unjudged("every number is at least 0: use `at_most`".to_owned()));
        }
        self.require_different_ends(messages)?;
        let filter = self.filter(messages)?;
        let interceptor = self.cluster.network().interceptor.as_ref();
        Err(Instead::Otherwise(match interceptor.map_or(0, |interceptor| interceptor.sent(&filter)) {
            count if expected.contains(&count) => return Ok(()),
            1 => "1 such message was sent".to_owned(),
            count => format!("{count} such messages were sent"),
        }))
    }
}

/// Whether the usual messages of this kind get its name without a label.
fn is_reliably_inferred(kind: MessageKind) -> bool {
    use MessageKind::*;
    let is_of_election =
        matches!(kind, RequestPreVote | RequestPreVoteReply | RequestVote | RequestVoteReply);
    is_of_election || matches!(kind, AppendEntries | AppendEntriesReply | Request | Reply)
}

/// Whether servers that have sent the kinds in `seen` can be expected to use this name.
fn is_recognizable(name: &str, seen: &BTreeSet<&str>) -> bool {
    use MessageKind::{Other, OtherReply, Reply, Request, SnapshotChunk};
    let has_seen = |kind| seen.iter().any(|name| MessageKind::of(name) == kind);
    match MessageKind::of(name) {
        _ if seen.contains(name) => true,
        Request | Reply => true,
        MessageKind::InstallSnapshot if seen.contains(SnapshotChunk.name()) => true,
        Other | OtherReply => false,
        // Any message with an unknown name may be the one that is meant.
        kind if kind.is_reply() => !has_seen(Other) && !has_seen(OtherReply),
        _ => !has_seen(Other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_standard_kind_needs_servers_that_use_standard_names() {
        let seen = ["Heartbeat", "StaleTermReply", "?", "Vote"];
        assert_eq!(
            seen.map(|kind| is_recognizable("RequestVote", &["AppendEntries", kind].into())),
            [true, true, false, false]
        );
    }
}
