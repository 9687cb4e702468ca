//! Passes a server's inputs to its application, spawning one task per input.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use wavetank_process::{
    Control, Input, Outcome, Output, RequestId, StateMachine as _, frame_command,
    logging::{self, Level},
    message,
    raft_core::NodeId,
};
use wavetank_store::Kv;

use crate::{
    application::{Application, NO_SUCH_REQUEST},
    network,
    operator::Reply,
    refusal::with_reason,
    wire::{Arrival, Wire},
};
#[cfg(feature = "tonic")]
use crate::{grpc::Grpc, message::Protocol};

/// What a running server consists of. Until the application has started, nothing answers.
pub(crate) struct Parts<A: Application> {
    pub(crate) wire: Arc<Wire>,
    #[cfg(feature = "tonic")]
    pub(crate) grpc: Arc<Grpc>,
    pub(crate) storage: OnceLock<A::Storage>,
    pub(crate) server: OnceLock<A>,
}

impl<A: Application> Parts<A> {
    pub(crate) async fn hear(self: Arc<Self>, input: Input, reply: Option<Reply>) {
        match input {
            Input::Message { from, bytes } => match message::decode(&bytes) {
                Ok(message) => {
                    if let Some(arrival) = self.wire.receive(from, message) {
                        self.answer(from, arrival).await;
                    }
                }
                Err(reason) => self.wire.emit(Output::MessageRefused { from, reason, is_impossible: false }),
            },
            Input::Request { id, bytes } => self.serve(id, &bytes).await,
            Input::Control(control) => {
                let result = self.obey(control).await;
                if let Err(reason) = &result {
                    // A refusal that is not immediate appears only in this log line.
                    logging::write(Level::Info, A::NAME, format_args!("operator request failed: {reason}"));
                }
                if let Some(reply) = reply {
                    _ = reply.set(result);
                }
            }
            Input::Start | Input::Typed { .. } | Input::Disk { .. } | Input::Timer => (),
        }
    }

    async fn answer(&self, from: NodeId, arrival: Arrival) {
        match (arrival, self.server.get()) {
            #[cfg(feature = "tonic")]
            (Arrival::Message(call), _) if call.is_grpc() => self.grpc.answer(from, call).await,
            #[cfg(feature = "tonic")]
            (Arrival::Stream(Protocol::Grpc, outlet, inbox), _) => self.grpc.accept(outlet, inbox).await,
            (Arrival::Message(message), Some(server)) => {
                if let Ok(call) = message::decode(&message.body)
                    && let Some(answer) = server.answer(call).await
                {
                    answer.send(&self.wire, from, &message);
                }
            }
            (Arrival::Stream(_, outlet, inbox), Some(server)) => {
                let (sender, receiver) = network::ends(outlet, inbox);
                server.accept(sender, receiver).await;
            }
            (Arrival::Message(_), None) => (),
            (Arrival::Stream(_, outlet, _), None) => outlet.signal(crate::message::Signal::Reset),
        }
    }

    async fn serve(&self, id: RequestId, request: &Bytes) {
        let Some(server) = self.server.get() else { return };
        let command = frame_command(id, request);
        let (outcome, reason) = if Kv::is_query(request) {
            with_reason(server.read(command)).await
        } else {
            with_reason(server.propose(command)).await
        };
        if let (Some(Outcome::Refused { .. }), Some(reason)) = (&outcome, reason) {
            logging::explain_refusal(id.client, reason);
        }
        if let Some(outcome) = outcome {
            self.wire.emit(Output::Reply { id, outcome });
        }
    }

    async fn obey(&self, control: Control) -> Result<(), String> {
        let server = self.server.get().ok_or("it is still starting")?;
        match control {
            Control::Campaign => server.campaign().await,
            Control::Transfer(to) => server.transfer(to.number()).await,
            Control::Change(change) => server.propose_change(change).await,
            Control::Snapshot => server.take_snapshot().await,
            Control::Compact => server.compact().await,
            Control::Unreachable(peer) => server.report_unreachable(peer.number()),
            Control::ForgetLeader => Err(NO_SUCH_REQUEST.to_owned()),
        }
    }
}
