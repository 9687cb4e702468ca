//! Runs a cluster as local subprocesses, for `torture` and `bench`. Supports this server and any
//! other that implements [`Server`].

mod ours;
mod etcd;

use std::{
    collections::BTreeMap,
    fs::File,
    io,
    net::{SocketAddr, TcpListener},
    os::unix::process::CommandExt as _,
    path::PathBuf,
    process::{Child, Command, Stdio},
    sync::LazyLock,
    time::Duration,
};

use axum::http::{request::Builder, response::Parts};
use bytes::Bytes;
pub(crate) use etcd::Etcd;
use http_body_util::{BodyExt as _, Collected, Full};
use hyper_util::{
    client::legacy::{self, connect::HttpConnector},
    rt::TokioExecutor,
};
pub(crate) use ours::Ours;
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::{Instant, sleep};

/// Where one member of a cluster runs, and how it is reached.
#[derive(Clone, Debug)]
pub(crate) struct Place {
    /// The number of the member, from 1.
    pub(crate) member: usize,
    /// The folder for its data.
    pub(crate) folder: PathBuf,
    /// The address on which it accepts clients.
    pub(crate) clients: SocketAddr,
    /// The address on which it accepts other members.
    pub(crate) listen: SocketAddr,
    /// The addresses at which the founders are reached. They may be addresses of proxies.
    pub(crate) founders: BTreeMap<usize, SocketAddr>,
}

/// Why an operation has no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unanswered {
    /// It had no effect and never will.
    NoEffect,
    /// It may have taken effect, or may still do so.
    Unknown,
}

/// A key-value server that `torture` can test and `bench` can measure.
pub(crate) trait Server: Clone + Send + Sync + 'static {
    /// The name of the server.
    const NAME: &'static str;
    /// What a member writes to its log when it panics. Set this if no fault may cause a panic.
    const PANIC: Option<&'static str> = None;
    /// What a member writes to its log when it refuses a wrong data folder. `None` if it does not
    /// notice such folders.
    const REFUSAL: Option<&'static str> = None;
    /// A client that is connected to one member.
    type Client: Client;

    /// The command that starts a member.
    fn program(&self, place: &Place) -> Command;

    /// The same server, for members that join an existing cluster.
    fn for_newcomers(&self) -> Self {
        self.clone()
    }

    /// A client of the member at this address. It connects when it first asks.
    fn client(&self, address: SocketAddr) -> Self::Client;

    /// The member that has opened a connection to another one, according to the first bytes that it
    /// has sent. `None` if these are too few, and `Some(0)` if they do not name the member.
    fn caller(founders: &[SocketAddr], first: &[u8]) -> Option<usize>;

    /// Whether these bytes, which one member sends to another, contain such a promise.
    fn promises(_bytes: &[u8], _what: Promised) -> bool {
        false
    }
}

/// A promise of one member to another. It rests on a write that the sender's disk must not lose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Promised {
    /// Its vote.
    Vote,
    /// That it holds entries.
    Entries,
}

/// What a client can ask a server to do.
pub(crate) trait Client: Send + 'static {
    /// Writes a key.
    fn put(&mut self, key: &str, value: &str) -> impl Future<Output = Result<(), Unanswered>> + Send;

    /// Reads the latest value of a key.
    fn get(&mut self, key: &str) -> impl Future<Output = Result<Option<String>, Unanswered>> + Send;

    /// The term in which the client's member leads. `None` if it does not lead, or cannot tell.
    fn leads(&mut self) -> impl Future<Output = Option<u64>> + Send {
        async { None }
    }

    /// Adds another member, if its address is given, or removes it. Returns whether this succeeded.
    /// `None` if it cannot be done with this server.
    fn change(
        &mut self,
        _member: usize,
        _joins: Option<SocketAddr>,
    ) -> impl Future<Output = Option<bool>> + Send {
        async { None }
    }
}

/// An address with a free port, which no other caller gets for a minute: the system keeps the port
/// of a connection for those who name it, if the side that accepted the connection ends it.
pub(crate) fn free_address() -> io::Result<SocketAddr> {
    let listener = TcpListener::bind(("127.0.0.1", 0))?;
    let _ends_later = std::net::TcpStream::connect(listener.local_addr()?)?;
    let (ends_first, _) = listener.accept()?;
    ends_first.local_addr()
}

/// Sends requests by HTTP, and keeps its connections.
#[derive(Debug)]
struct HttpClient(legacy::Client<HttpConnector, Full<Bytes>>);

impl HttpClient {
    fn new(uses_http2: bool) -> Self {
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        Self(legacy::Client::builder(TokioExecutor::new()).http2_only(uses_http2).build(connector))
    }

    /// Sends a request, and returns the head and the body of the answer.
    async fn send(&self, request: Builder, body: Bytes) -> Result<(Parts, Collected<Bytes>), Unanswered> {
        let request = request.body(Full::new(body)).map_err(|_| Unanswered::NoEffect)?;
        let answer = self.0.request(request).await;
        let unanswered = |error: legacy::Error| match error.is_connect() {
            true => Unanswered::NoEffect,
            false => Unanswered::Unknown,
        };
        let (head, body) = answer.map_err(unanswered)?.into_parts();
        Ok((head, body.collect().await.map_err(|_| Unanswered::Unknown)?))
    }
}

/// All members are in the process group of this shell. It waits until this process ends, even if that
/// is killed, and then kills the group.
static GUARD: LazyLock<Child> = LazyLock::new(|| {
    let mut shell = Command::new("sh");
    shell.args(["-c", "read -r _; kill -KILL 0"]).stdin(Stdio::piped()).process_group(0);
    shell.spawn().expect("there is a shell")
});

/// A member, running or not.
#[derive(Debug)]
pub(crate) struct Machine {
    pub(crate) place: Place,
    /// The file for its output.
    log: PathBuf,
    running: Option<Child>,
}

impl Machine {
    pub(crate) fn new(place: Place, log: PathBuf) -> Self {
        Self { place, log, running: None }
    }

    /// Starts the member if it does not run. It ends with this process at the latest.
    ///
    /// # Errors
    /// When its program cannot be started.
    pub(crate) fn start<S: Server>(&mut self, server: &S) -> io::Result<()> {
        if !self.runs() {
            let log = File::options().create(true).append(true).open(&self.log)?;
            let mut program = server.program(&self.place);
            program.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
            let running = program.process_group(GUARD.id().cast_signed()).spawn();
            self.running = Some(running.map_err(|error| {
                let name = program.get_program().display();
                io::Error::new(error.kind(), format!("failed to start {name}: {error}"))
            })?);
        }
        Ok(())
    }

    /// How often its output contains these words.
    pub(crate) fn count_written(&self, words: &str) -> usize {
        std::fs::read(&self.log).map_or(0, |log| String::from_utf8_lossy(&log).matches(words).count())
    }

    /// Whether its process runs.
    pub(crate) fn runs(&mut self) -> bool {
        self.running.as_mut().is_some_and(|child| matches!(child.try_wait(), Ok(None)))
    }

    /// Kills its process with SIGKILL. Returns whether the process ran.
    pub(crate) fn kill(&mut self) -> bool {
        let ran = self.runs();
        if let Some(mut child) = self.running.take() {
            let _ended = (child.kill(), child.wait());
        }
        ran
    }

    /// Pauses its process, or resumes it.
    pub(crate) fn freeze(&self, stands: bool) {
        let signal = if stands { Signal::STOP } else { Signal::CONT };
        if let Some(id) = self.id() {
            let _ended = kill_process(id, signal);
        }
    }

    /// How much memory it takes, in kibibytes.
    pub(crate) fn memory(&self) -> u64 {
        let status = self.id().map(|id| format!("/proc/{}/status", id.as_raw_nonzero()));
        let status = status.and_then(|status| std::fs::read_to_string(status).ok()).unwrap_or_default();
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        line.and_then(|line| line.split_whitespace().next()?.parse().ok()).unwrap_or(0)
    }

    fn id(&self) -> Option<Pid> {
        Pid::from_raw(self.running.as_ref()?.id().cast_signed())
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Waits until a member answers a write and a read. Returns whether it has done so in time.
pub(crate) async fn serves(client: &mut impl Client, key: &str, within: Duration) -> bool {
    let deadline = Instant::now() + within;
    while Instant::now() < deadline {
        let attempt = async { client.put(key, "there").await.is_ok() && client.get(key).await.is_ok() };
        if tokio::time::timeout(deadline - Instant::now(), attempt).await == Ok(true) {
            return true;
        }
        sleep(Duration::from_millis(50)).await;
    }
    false
}
