//! Finds and counts the messages that a step or a condition names.

use std::ops::RangeInclusive;

use wavetank_process::ClientId;

use super::{
    ClientName, EndpointName, Messages,
    scene::{Evaluation, Instead, Scene},
};
use crate::{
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

    pub(super) fn is_queued(&self, messages: &Messages) -> Evaluation {
        if self.matching(messages, self.cluster.network().in_flight())?.is_empty() {
            return Err(Instead::Otherwise("no such message is queued".to_owned()));
        }
        Ok(())
    }

    pub(super) fn were_sent(&self, messages: &Messages, expected: RangeInclusive<u64>) -> Evaluation {
        if expected.is_empty() {
            return Err(Instead::Unjudged("`at_least` is greater than `at_most`".to_owned()));
        }
        let filter = self.filter(messages)?;
        let interceptor = self.cluster.network().interceptor.as_ref();
        Err(Instead::Otherwise(match interceptor.map_or(0, |interceptor| interceptor.sent(&filter)) {
            count if expected.contains(&count) => return Ok(()),
            1 => "1 such message was sent".to_owned(),
            count => format!("{count} such messages were sent"),
        }))
    }
}
