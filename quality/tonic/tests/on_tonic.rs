//! Runs a correct Raft whose servers reach each other by tonic's generated clients and servers. If a check
//! reports anything, the feature `tonic` has made it up.

#![cfg(all(target_os = "linux", target_env = "gnu"))]

#[path = "../../../adapters/tokio/tests/whole_raft/raft.rs"]
#[expect(dead_code, reason = "it has more designs")]
mod raft;
#[path = "../../../adapters/tokio/tests/whole_raft/seeds.rs"]
mod seeds;
#[path = "../../../adapters/tokio/tests/system/child.rs"]
mod child;
#[path = "on_tonic/deadlines.rs"]
mod deadlines;

use on_tonic::{
    Payload,
    other_client::OtherClient,
    other_server::{Other, OtherServer},
    post_client::PostClient,
    post_server::{Post, PostServer},
};
use prost::Message as _;
use raft::{Design, Envelope, Envelopes, Mailbox};
use seeds::{correct, passes_and_repeats};
use tokio::sync::mpsc;
use tokio_stream::{StreamExt, wrappers::UnboundedReceiverStream};
use tonic::{
    Code, Request, Response, Status, Streaming,
    codec::CompressionEncoding,
    codegen::BoxStream,
    transport::{Channel, Endpoint},
};
use wavetank::Failure;
use wavetank_tokio::{
    Network, Tag,
    grpc::{self, Rpc},
    process::message,
};

fn pack(envelope: &Envelope) -> Payload {
    Payload { bytes: message::encode(envelope) }
}

fn unpack(payload: &Payload) -> Envelope {
    message::decode(&payload.bytes).unwrap()
}

#[derive(Clone)]
struct Office(Mailbox);

#[tonic::async_trait]
impl Post for Office {
    async fn send(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        self.0.post(unpack(request.get_ref()));
        Ok(Response::new(Payload::default()))
    }

    type ExchangeStream = BoxStream<Payload>;

    /// Responds with nothing, until the requests end.
    async fn exchange(
        &self,
        request: Request<Streaming<Payload>>,
    ) -> Result<Response<Self::ExchangeStream>, Status> {
        let mailbox = self.0.clone();
        let post = move |payload: Result<Payload, Status>| {
            payload.map(|payload| mailbox.post(unpack(&payload))).err().map(Err)
        };
        Ok(Response::new(Box::pin(request.into_inner().filter_map(post))))
    }
}

#[tonic::async_trait]
impl Other for Office {
    async fn echo(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        match request.metadata().get("word") {
            Some(word) => Ok(Response::new(Payload { bytes: word.as_bytes().to_vec().into() })),
            None => Err(Status::not_found("no word")),
        }
    }
}

fn listen(mailbox: Mailbox) {
    grpc::serve(OtherServer::new(Office(mailbox.clone())));
    grpc::serve(PostServer::new(Office(mailbox)).accept_compressed(CompressionEncoding::Gzip));
}

fn rpcs() -> Vec<Rpc> {
    let tag = |payload: &Payload| unpack(payload).tag();
    vec![
        Rpc::unary("/raft.Post/Send", Payload::decode, Payload::decode, tag, |_, _| Tag::new("Receipt", 0)),
        Rpc::streaming("/raft.Post/Exchange", Payload::decode, Payload::decode, tag, |_, _| {
            Tag::new("Receipt", 0)
        }),
    ]
}

async fn connect(to: u64) -> Channel {
    let endpoint = Endpoint::try_from(format!("http://{}", grpc::address(to))).unwrap();
    endpoint.connect_with_connector(grpc::connector()).await.unwrap()
}

#[test]
#[ignore = "needs many runs"]
fn unary_rpcs_on_our_channel() {
    struct Unary;
    impl Design for Unary {
        async fn carry(_network: Network<Envelope>, to: u64, mut envelopes: Envelopes) {
            while let Some(envelope) = envelopes.recv().await {
                let mut client = PostClient::new(grpc::channel(to));
                tokio::spawn(async move {
                    if let Err(status) = client.send(pack(&envelope)).await {
                        assert_eq!(status.code(), Code::Unavailable, "{status}");
                    }
                });
            }
        }

        fn listen(mailbox: Mailbox) {
            listen(mailbox);
        }

        fn rpcs() -> Vec<Rpc> {
            rpcs()
        }
    }
    passes_and_repeats::<Unary>(correct::<Unary>());
    // An RPC that is never called may have a wrong path, which would hide its messages from the checks.
    let failure = correct::<Unary>().seeds(0..1).try_run().unwrap_err();
    let Failure::Idle { checks, .. } = &failure else { panic!("{failure}") };
    let uncalled = Vec::from_iter(checks.iter().filter(|idle| idle.starts_with("/raft.")));
    assert_eq!(uncalled, ["/raft.Post/Exchange"]);
    assert!(
        correct::<Unary>().play("campaign(n1), settle").messages().contains("n1 → n2  RequestVote { bytes:")
    );
}

#[test]
#[ignore = "needs many runs"]
fn compressed_streams_on_the_channel_of_tonic() {
    struct Streams;
    impl Design for Streams {
        async fn carry(_network: Network<Envelope>, to: u64, mut envelopes: Envelopes) {
            let client = PostClient::new(connect(to).await).send_compressed(CompressionEncoding::Gzip);
            let open = || {
                let (stream, payloads) = mpsc::unbounded_channel();
                let mut client = client.clone();
                let exchange = tokio::spawn(async move {
                    client.exchange(UnboundedReceiverStream::new(payloads)).await?.get_mut().message().await
                });
                (stream, exchange)
            };
            let (mut stream, mut exchange) = open();
            while let Some(envelope) = envelopes.recv().await {
                if exchange.is_finished() {
                    (stream, exchange) = open();
                }
                _ = stream.send(pack(&envelope));
            }
        }

        fn listen(mailbox: Mailbox) {
            listen(mailbox);
        }

        fn rpcs() -> Vec<Rpc> {
            rpcs()
        }
    }
    passes_and_repeats::<Streams>(correct::<Streams>());
}

/// The Raft is only there to start the calls.
#[test]
fn an_rpc_that_is_not_declared_keeps_its_metadata_and_its_status() {
    struct Echoes;
    impl Design for Echoes {
        async fn carry(_network: Network<Envelope>, to: u64, _envelopes: Envelopes) {
            let mut client = OtherClient::new(connect(to).await);
            let status = client.echo(Payload::default()).await.unwrap_err();
            let mut request = Request::new(Payload::default());
            request.metadata_mut().insert("word", "hello".parse().unwrap());
            let echo = client.echo(request).await.unwrap().into_inner();
            panic!("{:?} {}, then {:?}", status.code(), status.message(), echo.bytes);
        }

        fn listen(mailbox: Mailbox) {
            listen(mailbox);
        }
    }
    let failure = correct::<Echoes>().try_play("campaign(n1), settle").unwrap_err().to_string();
    let words = failure.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains(r#"NotFound no word, then b"hello""#), "{failure}");
}

#[test]
fn a_wrong_path_causes_a_warning() {
    struct Misnames;
    impl Design for Misnames {
        async fn carry(_network: Network<Envelope>, to: u64, _envelopes: Envelopes) {
            _ = OtherClient::new(grpc::channel(to)).echo(Payload::default()).await;
        }

        fn listen(mailbox: Mailbox) {
            listen(mailbox);
        }

        fn rpcs() -> Vec<Rpc> {
            vec![Rpc::unary(
                "/raft.Raft/Echo",
                Payload::decode,
                Payload::decode,
                |_| Tag::new("Echo", 0),
                |_, _| Tag::new("EchoReply", 0),
            )]
        }
    }
    let play = || drop(correct::<Misnames>().play("campaign(n1), settle"));
    let Some(said) = child::stderr_of(&[], play) else { return };
    assert!(said.ends_with("it has passed"), "{said}");
    assert_eq!(said.matches("lists /raft.Raft/Echo, which no server has called").count(), 1, "{said}");
    assert!(said.contains("have called /raft.Other/Echo, which"), "{said}");
}
