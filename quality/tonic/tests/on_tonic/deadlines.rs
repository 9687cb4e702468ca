//! Timeouts of requests, requests without one, and handlers whose caller has gone.

use std::{io, sync::Mutex, time::Duration};

use bytes::Bytes;
use on_tonic::{
    Payload,
    other_client::OtherClient,
    other_server::{Other, OtherServer},
};
use prost::Message as _;
use tokio::time::{sleep, timeout};
use tonic::{Code, Request, Response, Status};
use wavetank::harness::Harness;
use wavetank_tokio::{
    Application, Network, Settings, Tag, Tokio,
    grpc::{self, Rpc},
    process::{Boot, Observation, Outcome},
};

/// What has happened, without listed RPCs and with them.
static TOLD: [Mutex<Vec<String>>; 2] = [const { Mutex::new(Vec::new()) }; 2];

/// A server whose handler takes three election timeouts.
struct Slow<const IS_LISTED: bool>(Duration);

impl<const IS_LISTED: bool> Slow<IS_LISTED> {
    fn tell(words: String) {
        TOLD[usize::from(IS_LISTED)].lock().unwrap().push(words);
    }

    async fn call(channel: grpc::Channel, name: &'static str, limit: Option<Duration>) {
        let mut request = Request::new(Payload { bytes: name.into() });
        if let Some(limit) = limit {
            request.set_timeout(limit);
        }
        let response = OtherClient::new(channel).echo(request).await;
        Self::tell(format!("{name}: {:?}", response.map_or_else(|status| status.code(), |_| Code::Ok)));
    }
}

#[tonic::async_trait]
impl<const IS_LISTED: bool> Other for Slow<IS_LISTED> {
    async fn echo(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        sleep(3 * self.0).await;
        Self::tell(format!("{} is handled", request.get_ref().bytes.escape_ascii()));
        Ok(Response::new(request.into_inner()))
    }
}

impl<const IS_LISTED: bool> Application for Slow<IS_LISTED> {
    const NAME: &'static str = "slow";

    type Storage = ();
    type Call = ();

    fn rpcs() -> Vec<Rpc> {
        let tag = |_: &Payload| Tag::new("Echo", 0);
        let echo = Rpc::unary("/raft.Other/Echo", Payload::decode, Payload::decode, tag, |_, _| {
            Tag::new("EchoReply", 0)
        });
        IS_LISTED.then_some(echo).into_iter().collect()
    }

    fn open(_boot: &Boot) -> io::Result<()> {
        Ok(())
    }

    async fn start(settings: Settings, (): (), _network: Network<()>) -> Result<Self, String> {
        let unit = settings.election_timeout;
        grpc::serve(OtherServer::new(Self(unit)));
        if settings.id() == 1 {
            tokio::spawn(async move {
                let [up, down] = [2, 3].map(|to| move || grpc::channel(to));
                Self::call(up(), "short", Some(unit / 2)).await;
                _ = timeout(unit / 2, Self::call(up(), "dropped", None)).await;
                Self::call(up(), "long", Some(100 * unit)).await;
                Self::call(up(), "plain", None).await;
                Self::call(down(), "lost", Some(4 * unit)).await;
                Self::call(down().timeout(unit), "limited", None).await;
                Self::call(down(), "endless", None).await;
            });
        }
        Ok(Self(unit))
    }

    async fn propose(&self, _command: Bytes) -> Option<Outcome> {
        None
    }

    fn observe((): &(), _server: Option<&Self>) -> Observation {
        Observation::default()
    }

    fn log((): &()) -> Vec<(u64, Option<Bytes>)> {
        Vec::new()
    }
}

fn told<const IS_LISTED: bool>(steps: &str) -> String {
    Harness::server::<Tokio<Slow<IS_LISTED>>>()
        .allow_inconclusive(wavetank::harness::Inconclusive::IdleRaft)
        .play(steps);
    std::mem::take(&mut *TOLD[usize::from(IS_LISTED)].lock().unwrap()).join(", ")
}

#[test]
fn an_rpc_ends_only_by_its_own_timeout_or_by_word_from_its_server() {
    const DOWN: &str = r#"crash(n3), run_for("5s")"#;
    let expected = "short: Cancelled, long is handled, long: Ok, plain is handled, plain: Ok, \
        lost: Cancelled, limited: Cancelled";
    for told in [told::<true>, told::<false>] {
        assert_eq!(told(DOWN), expected);
        let back = format!(r#"{DOWN}, restart(n3), run_for("1s")"#);
        assert_eq!(told(&back), format!("{expected}, endless: Unavailable"));
    }
}
