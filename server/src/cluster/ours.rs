//! Runs `wavetank-kv` as a target for `torture` and `bench`.

use std::{net::SocketAddr, process::Command};

use bytes::Bytes;
use hyper::{Method, Request, StatusCode};
use serde_json::{Value, json};
use wavetank_process::{Promise, raft_core::NodeId};

use super::{Client, HttpClient, Place, Promised, Server, Unanswered};
use crate::gateway::Member;

/// The program that is running now.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ours {
    /// Further arguments for each member.
    pub(crate) arguments: Vec<String>,
}

impl Server for Ours {
    const NAME: &'static str = "wavetank-kv";
    const PANIC: Option<&'static str> = Some("panicked");
    const REFUSAL: Option<&'static str> = Some("replace the member");
    type Client = OurClient;

    fn program(&self, place: &Place) -> Command {
        let founders = place.founders.iter().map(|(id, address)| format!("{id}={address}"));
        let mut program = Command::new(std::env::current_exe().unwrap_or_else(|_| Self::NAME.into()));
        program.args(["serve", "--cluster", "tortured", "--id", &place.member.to_string()]);
        program.args(["--peers", &founders.collect::<Vec<_>>().join(",")]);
        program.args(["--listen", &place.listen.to_string(), "--http", &place.clients.to_string()]);
        program.arg("--data").arg(&place.folder).args(&self.arguments);
        program
    }

    fn client(&self, address: SocketAddr) -> OurClient {
        OurClient { address, client: HttpClient::new(false) }
    }

    fn caller(_founders: &[SocketAddr], first: &[u8]) -> Option<usize> {
        wavetank_driver::network::connecting_member(first).and_then(|id| id.number().try_into().ok())
    }

    fn promises(bytes: &[u8], what: Promised) -> bool {
        let frames = wavetank_driver::network::frames(bytes);
        frames.iter().filter_map(|frame| Member::describe(frame)).any(|described| match described.promise {
            // A request for votes shows that the sender has voted for itself. That is no promise to
            // another member.
            Promise::Vote { .. } => what == Promised::Vote && described.kind != "RequestVote",
            Promise::Holds { .. } => what == Promised::Entries,
            Promise::None => false,
        })
    }
}

/// A client with a connection of its own.
#[derive(Debug)]
pub(crate) struct OurClient {
    address: SocketAddr,
    client: HttpClient,
}

impl OurClient {
    async fn ask(&self, method: Method, path: &str, body: Bytes) -> Result<(StatusCode, Bytes), Unanswered> {
        let request = Request::builder().method(method).uri(format!("http://{}{path}", self.address));
        let (head, body) = self.client.send(request, body).await?;
        Ok((head.status, body.to_bytes()))
    }
}

/// What an error says about the effect of the request.
fn unanswered(body: &[u8]) -> Unanswered {
    let problem = serde_json::from_slice::<Value>(body).unwrap_or_default();
    if problem["effect"] == "none" { Unanswered::NoEffect } else { Unanswered::Unknown }
}

impl Client for OurClient {
    async fn put(&mut self, key: &str, value: &str) -> Result<(), Unanswered> {
        let (status, body) = self.ask(Method::PUT, &format!("/kv/{key}"), value.to_owned().into()).await?;
        if status.is_success() { Ok(()) } else { Err(unanswered(&body)) }
    }

    async fn get(&mut self, key: &str) -> Result<Option<String>, Unanswered> {
        let (status, body) = self.ask(Method::GET, &format!("/kv/{key}"), Bytes::new()).await?;
        match status {
            StatusCode::OK => Ok(Some(String::from_utf8_lossy(&body).into_owned())),
            StatusCode::NOT_FOUND => Ok(None),
            _ => Err(unanswered(&body)),
        }
    }

    async fn leads(&mut self) -> Option<u64> {
        let (_, body) = self.ask(Method::GET, "/status", Bytes::new()).await.ok()?;
        let status = serde_json::from_slice::<Value>(&body).ok()?;
        (status["role"] == "leader").then(|| status["term"].as_u64())?
    }

    async fn change(&mut self, member: usize, joins: Option<SocketAddr>) -> Option<bool> {
        let id = NodeId::new(member as u64)?;
        let asked = match joins {
            Some(address) => {
                let body = json!({ "id": id, "address": address.to_string() }).to_string();
                self.ask(Method::POST, "/members", body.into()).await
            }
            None => self.ask(Method::DELETE, &format!("/members/{member}"), Bytes::new()).await,
        };
        Some(asked.is_ok_and(|(status, _)| status.is_success()))
    }
}
