//! Runs etcd as a target for `torture` and `bench`. The clients use gRPC, and this module encodes
//! the few messages they need.

use std::{net::SocketAddr, process::Command};

use bytes::{BufMut as _, Bytes, BytesMut};
use hyper::{Method, Request};

use super::{Client, HttpClient, Place, Server, Unanswered};

/// The `etcd` that is installed on this machine.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Etcd {
    /// Whether members that are started join an existing cluster.
    joins: bool,
}

impl Server for Etcd {
    const NAME: &'static str = "etcd";
    type Client = EtcdClient;

    fn program(&self, place: &Place) -> Command {
        let founders = place.founders.iter().map(|(id, address)| format!("n{id}=http://{address}"));
        let own = format!("http://{}", place.founders[&place.member]);
        let (listen, clients) = (format!("http://{}", place.listen), format!("http://{}", place.clients));
        let mut program = Command::new(Self::NAME);
        program.args([
            "--name",
            &format!("n{}", place.member),
            "--initial-cluster",
            &founders.collect::<Vec<_>>().join(","),
        ]);
        program.args(["--listen-peer-urls", &listen, "--initial-advertise-peer-urls", &own]);
        program.args(["--listen-client-urls", &clients, "--advertise-client-urls", &clients]);
        program.args(["--log-level", "warn", "--logger", "zap"]);
        program.args(["--initial-cluster-state", if self.joins { "existing" } else { "new" }]);
        program.arg("--data-dir").arg(place.folder.join("etcd"));
        program
    }

    fn for_newcomers(&self) -> Self {
        Self { joins: true }
    }

    fn client(&self, address: SocketAddr) -> EtcdClient {
        EtcdClient { address, client: HttpClient::new(true) }
    }

    fn caller(founders: &[SocketAddr], first: &[u8]) -> Option<usize> {
        let head = String::from_utf8_lossy(first);
        let (head, _) = head.split_once("\r\n\r\n")?;
        let own = head
            .lines()
            .find(|line| line.to_ascii_lowercase().starts_with("x-peerurls:"))
            .unwrap_or_default();
        let known = founders.iter().position(|address| own.contains(&address.to_string()));
        // Some requests do not name the sender, such as those for its version.
        Some(known.map_or(0, |place| place + 1))
    }
}

/// A client with a connection of its own.
#[derive(Debug)]
pub(crate) struct EtcdClient {
    address: SocketAddr,
    client: HttpClient,
}

/// Appends a field that contains bytes to a message in the format of protobuf, which writes numbers
/// like postcard.
fn field(message: &mut BytesMut, number: u8, bytes: &[u8]) {
    message.put_u8(number << 3 | 2);
    let length = postcard::to_allocvec(&bytes.len()).expect("a number can be written");
    message.put_slice(&length);
    message.put_slice(bytes);
}

/// The content of the first field that has this number and contains bytes.
fn find(mut message: &[u8], number: u64) -> Option<&[u8]> {
    while !message.is_empty() {
        let ((tag, value), rest) = postcard::take_from_bytes::<(u64, u64)>(message).ok()?;
        message = rest;
        if tag & 7 == 2 {
            let (bytes, rest) = message.split_at_checked(usize::try_from(value).ok()?)?;
            if tag >> 3 == number {
                return Some(bytes);
            }
            message = rest;
        }
    }
    None
}

impl EtcdClient {
    async fn call(&mut self, method: &str, message: BytesMut) -> Result<Bytes, Unanswered> {
        let mut body = BytesMut::with_capacity(5 + message.len());
        body.put_u8(0);
        body.put_u32(message.len() as u32);
        body.put_slice(&message);
        let uri = format!("http://{}/etcdserverpb.{method}", self.address);
        let request = Request::builder().method(Method::POST).uri(uri);
        let request = request.header("content-type", "application/grpc").header("te", "trailers");
        let (head, body) = self.client.send(request, body.freeze()).await?;
        let mut status = head.headers.get("grpc-status");
        status = body.trailers().and_then(|trailers| trailers.get("grpc-status")).or(status);
        match status {
            Some(status) if status == "0" => Ok(body.to_bytes().slice(5..)),
            _ => Err(Unanswered::Unknown),
        }
    }
}

impl Client for EtcdClient {
    /// This client can only add members.
    async fn change(&mut self, _member: usize, joins: Option<SocketAddr>) -> Option<bool> {
        let mut request = BytesMut::new();
        field(&mut request, 1, format!("http://{}", joins?).as_bytes());
        Some(self.call("Cluster/MemberAdd", request).await.is_ok())
    }

    async fn put(&mut self, key: &str, value: &str) -> Result<(), Unanswered> {
        let mut request = BytesMut::new();
        field(&mut request, 1, key.as_bytes());
        field(&mut request, 2, value.as_bytes());
        self.call("KV/Put", request).await.map(|_| ())
    }

    async fn get(&mut self, key: &str) -> Result<Option<String>, Unanswered> {
        let mut request = BytesMut::new();
        field(&mut request, 1, key.as_bytes());
        let response = self.call("KV/Range", request).await?;
        let value = find(&response, 2).map(|pair| find(pair, 5).unwrap_or_default());
        Ok(value.map(|value| String::from_utf8_lossy(value).into_owned()))
    }
}
