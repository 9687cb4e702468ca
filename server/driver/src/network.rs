//! TCP transport for messages between members.
//!
//! Each member connects to every other member and sends only on its outgoing connections. A
//! connection starts with a greeting (a handshake message). The receiver closes the connection if
//! the greeting is invalid or is for a different cluster. Messages that cannot be sent immediately
//! wait in a bounded queue. If the queue is full, messages are dropped, which is safe because Raft
//! retransmits as needed.
//!
//! The service that hosts a process can attach extra data to greetings and use it to decide which
//! connections to accept; see [`GreetingPolicy`]. The first release attaches no data, and ignores
//! data attached by other members.
//!
//! With [`Tls`], both ends present a certificate signed by the same certificate authority. Without
//! it, [`Users`] decides which users may be the peer of an incoming or outgoing connection.

use std::{
    collections::BTreeMap,
    fmt,
    io::{self, BufReader, BufWriter, Read, Write},
    mem,
    net::{Shutdown, TcpListener, TcpStream, ToSocketAddrs},
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, PoisonError,
        atomic::{AtomicU64, Ordering},
        mpsc::{Receiver, RecvTimeoutError, Sender, SyncSender, channel, sync_channel},
    },
    thread,
    time::{Duration, Instant},
};

use bytes::Bytes;
use rustix::{
    io::Errno,
    net::{RecvFlags, recv, sockopt},
};
use rustls::{
    ClientConfig, ClientConnection, ServerConfig, ServerConnection, StreamOwned, pki_types::ServerName,
};
use serde::{Deserialize, Serialize};
use wavetank_process::raft_core::NodeId;

use crate::users::{Refusal, Users};

/// TLS configuration for authenticating both ends of a connection.
#[derive(Clone, Debug)]
pub struct Tls {
    /// The configuration for outgoing connections.
    pub client: Arc<ClientConfig>,
    /// The configuration for incoming connections. It should require a client certificate.
    pub server: Arc<ServerConfig>,
}

/// The recipient of a frame. The process only receives frames addressed to it, so services can use
/// the same connection for their own frames. The discriminants are part of the wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum For {
    /// The frame is addressed to the process.
    Process = 0,
    /// The frame is addressed to the [service](crate::Service) that hosts the process.
    Service = 1,
}

/// A callback that is invoked for every incoming frame, along with the id of its sender.
pub type Deliver = Arc<dyn Fn(NodeId, For, Bytes) + Send + Sync>;

/// The first bytes of every connection, before the greeting.
const MAGIC: &[u8; 8] = b"wavetnk1";

/// The longest frame. A sender that announces a longer one uses another protocol.
const MAX_FRAME: usize = 64 << 20;

/// How many bytes may wait for one member.
const MAX_QUEUED: usize = 64 << 20;

/// How many connections may be without a greeting at the same time.
const MAX_UNGREETED: usize = 64;

/// How often a member with nothing to send checks whether the other end is still there.
const LOOK: Duration = Duration::from_millis(100);

/// How long a greeting, a connection attempt or a write may take, and how long a peer's computer
/// may be silent.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The first and the longest wait of the exponential backoff before a member connects to a peer
/// again.
const MIN_BACKOFF: Duration = Duration::from_millis(50);
const MAX_BACKOFF: Duration = Duration::from_secs(1);

/// How often a member checks whether a new connection has been accepted.
const ACCEPT_POLL: Duration = Duration::from_millis(2);

/// Who has opened a connection, and to whom.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Greeting {
    cluster: String,
    from: NodeId,
    /// The address that `from` advertises. If one of the two members has just joined, `to` may not
    /// know it.
    address: String,
    to: NodeId,
}

/// Attaches extra data to outgoing greetings, and uses the data in incoming greetings to decide
/// which members to accept.
pub trait GreetingPolicy: Send + Sync + 'static {
    /// Returns the data to attach to the greeting sent to member `to`. It must not exceed 512
    /// bytes.
    fn introduce(&self, to: NodeId) -> Vec<u8>;

    /// Decides whether to accept messages from a member that attached `introduction` to its
    /// greeting. If that member has no `GreetingPolicy`, `introduction` is empty.
    ///
    /// # Errors
    /// Returns an error with the reason if the member's messages should be rejected.
    fn admit(&self, from: NodeId, introduction: &[u8]) -> Result<(), String>;
}

/// Manages a member's connections to its peers.
pub struct Network {
    id: NodeId,
    address: String,
    cluster: String,
    tls: Mutex<Option<Tls>>,
    users: Users,
    peers: Mutex<BTreeMap<NodeId, Peer>>,
    greeting_policy: OnceLock<Arc<dyn GreetingPolicy>>,
    /// How often greetings have become outdated.
    generation: AtomicU64,
    /// The members whose last connection was refused, and why.
    refused: Mutex<BTreeMap<NodeId, String>>,
    /// Every open connection whose greeting had an introduction holds a clone of its member's entry.
    introduced: Mutex<BTreeMap<NodeId, Arc<()>>>,
}

impl fmt::Debug for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Network of {} in {}", self.id, self.cluster)
    }
}

/// The state of the connection to another member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeerState {
    /// Whether the peer is currently believed to be connected.
    pub is_connected: bool,
    /// The number of bytes waiting to be sent.
    pub queued_bytes: usize,
    /// The number of messages dropped because the queue was full or the connection was lost.
    pub lost_messages: u64,
}

/// The connection to one other member. Its thread ends when this is dropped.
#[derive(Debug)]
struct Peer {
    /// The addresses where the member may be, the likeliest first.
    addresses: Vec<String>,
    /// The address that the member advertises itself.
    advertised: Option<String>,
    frames: Sender<(For, Bytes)>,
    state: Arc<Mutex<PeerState>>,
    /// Ends the wait before the next attempt to connect.
    wake: SyncSender<()>,
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Network {
    /// Starts the network and begins accepting connections from other members. `address` is the
    /// address at which they can reach this member.
    ///
    /// # Errors
    /// Returns an error if a thread cannot be spawned.
    pub fn start(
        id: NodeId,
        address: String,
        cluster: &str,
        listener: TcpListener,
        tls: Option<Tls>,
        users: Users,
        deliver: Deliver,
    ) -> io::Result<Arc<Self>> {
        let network = Arc::new(Self {
            id,
            address,
            cluster: cluster.to_owned(),
            tls: Mutex::new(tls),
            users,
            peers: Mutex::default(),
            greeting_policy: OnceLock::new(),
            generation: AtomicU64::new(0),
            refused: Mutex::default(),
            introduced: Mutex::default(),
        });
        let accepting = Arc::clone(&network);
        thread::Builder::new()
            .name("accept".to_owned())
            .spawn(move || accepting.accept(&listener, &deliver))?;
        Ok(network)
    }

    /// Sets the policy used to extend outgoing greetings and to check incoming ones.
    ///
    /// # Panics
    /// Panics if a thread cannot be spawned.
    pub fn set_greeting_policy(self: &Arc<Self>, policy: Arc<dyn GreetingPolicy>) {
        let _again = self.greeting_policy.set(policy);
        self.greet_anew();
    }

    /// Reconnects to all members and re-evaluates their greetings. Call this when the
    /// [`GreetingPolicy`] would now return different results.
    ///
    /// # Panics
    /// Panics if a thread cannot be spawned.
    pub fn greet_anew(self: &Arc<Self>) {
        self.generation.fetch_add(1, Ordering::Relaxed);
        for (id, peer) in locked(&self.peers).iter_mut() {
            *peer = self.dial(*id, mem::take(&mut peer.addresses), peer.advertised.take());
        }
    }

    /// Sets the addresses of the other members. Messages to an unlisted member are only sent if
    /// that member has connected to this one.
    ///
    /// # Panics
    /// Panics if a thread cannot be spawned.
    pub fn set_peers(self: &Arc<Self>, addresses: &BTreeMap<NodeId, String>) {
        let one = |(id, address): (&NodeId, &String)| (*id, vec![address.clone()]);
        self.set_addresses(&addresses.iter().map(one).collect());
    }

    /// Like [`set_peers`](Self::set_peers), but accepts several addresses per member. The addresses
    /// are tried in order, so list the most likely one first.
    ///
    /// # Panics
    /// Panics if a thread cannot be spawned.
    pub fn set_addresses(self: &Arc<Self>, addresses: &BTreeMap<NodeId, Vec<String>>) {
        let mut peers = locked(&self.peers);
        peers.retain(|id, peer| addresses.contains_key(id) || peer.advertised.is_some());
        let unnamed = peers.keys().filter(|id| !addresses.contains_key(id)).map(|id| (*id, Vec::new()));
        let all = addresses.clone().into_iter().chain(unnamed.collect::<Vec<_>>());
        for (id, addresses) in all.filter(|(id, _)| *id != self.id) {
            match peers.get_mut(&id) {
                Some(peer) if peer.addresses == addresses => (),
                Some(peer) => *peer = self.dial(id, addresses, peer.advertised.take()),
                None => _ = peers.insert(id, self.dial(id, addresses, None)),
            }
        }
    }

    /// Sets the TLS configuration for new connections. Existing connections are not affected.
    pub fn set_tls(&self, tls: Tls) {
        *locked(&self.tls) = Some(tls);
    }

    fn tls(&self) -> Option<Tls> {
        locked(&self.tls).clone()
    }

    /// Returns the state of the connection to each peer.
    pub fn peers(&self) -> BTreeMap<NodeId, PeerState> {
        locked(&self.peers).iter().map(|(id, peer)| (*id, *locked(&peer.state))).collect()
    }

    /// Returns `true` if a member has an open connection to this one, and attached
    /// [data](GreetingPolicy::introduce) to its greeting.
    pub fn is_introduced(&self, member: NodeId) -> bool {
        locked(&self.introduced).get(&member).is_some_and(|connections| 1 < Arc::strong_count(connections))
    }

    /// Notes the address that a member advertises. This address is tried last, since the member may
    /// have another address as seen from here.
    fn note_address(self: &Arc<Self>, id: NodeId, address: String) {
        let mut peers = locked(&self.peers);
        match peers.get_mut(&id) {
            Some(peer) if peer.advertised.as_ref() == Some(&address) || peer.addresses.contains(&address) => {
                let _awake = peer.wake.try_send(());
            }
            Some(peer) => *peer = self.dial(id, mem::take(&mut peer.addresses), Some(address)),
            None => _ = peers.insert(id, self.dial(id, Vec::new(), Some(address))),
        }
    }

    /// Decides whether to accept the messages of a member that has greeted. A refusal is logged
    /// once. This member then connects to the refused one again, so that a new greeting tells the
    /// refused member what is known about it.
    fn admits(self: &Arc<Self>, from: NodeId, introduction: &[u8]) -> bool {
        let admitted = self.greeting_policy.get().map_or(Ok(()), |policy| policy.admit(from, introduction));
        let Err(reason) = admitted else {
            locked(&self.refused).remove(&from);
            return true;
        };
        if locked(&self.refused).insert(from, reason.clone()).as_ref() != Some(&reason) {
            log::warn!("rejecting messages from {from}: {reason}");
            if let Some(peer) = locked(&self.peers).get_mut(&from) {
                *peer = self.dial(from, mem::take(&mut peer.addresses), peer.advertised.take());
            }
        }
        false
    }

    /// Sends a frame on a best-effort basis. The frame is dropped if the peer is unknown or its
    /// queue is full.
    pub fn send(&self, to: NodeId, what: For, bytes: Bytes) {
        let peers = locked(&self.peers);
        let Some(Peer { frames, state, .. }) = peers.get(&to) else { return };
        let mut state = locked(state);
        if state.queued_bytes < MAX_QUEUED {
            state.queued_bytes += bytes.len();
            let _gone = frames.send((what, bytes));
        } else {
            state.lost_messages += 1;
        }
    }

    fn dial(self: &Arc<Self>, to: NodeId, addresses: Vec<String>, advertised: Option<String>) -> Peer {
        let ((frames, waiting), (wake, woken)) = (channel(), sync_channel(1));
        let state = Arc::<Mutex<PeerState>>::default();
        let sender = PeerSender {
            to,
            addresses: addresses.iter().chain(&advertised).cloned().collect(),
            network: Arc::clone(self),
            waiting,
            state: Arc::clone(&state),
            woken,
        };
        let thread = thread::Builder::new().name(format!("to {to}"));
        thread.spawn(move || sender.run()).expect("a thread can be started");
        Peer { addresses, advertised, frames, state, wake }
    }

    fn accept(self: &Arc<Self>, listener: &TcpListener, deliver: &Deliver) {
        // Every connection without a greeting holds a clone of this.
        let ungreeted = Arc::new(());
        // The last reason that was logged. A refused member may connect again at once, and must not
        // fill the log.
        let logged = Arc::<Mutex<String>>::default();
        for stream in listener.incoming() {
            let Ok(stream) = stream else {
                // For example, no file descriptors are left.
                thread::sleep(MIN_BACKOFF);
                continue;
            };
            if MAX_UNGREETED < Arc::strong_count(&ungreeted) {
                continue;
            }
            let (network, deliver) = (Arc::clone(self), Arc::clone(deliver));
            let (place, logged) = (Arc::clone(&ungreeted), Arc::clone(&logged));
            let listen = move || {
                let generation = network.generation.load(Ordering::Relaxed);
                let greeted = network.greeted(stream);
                drop(place);
                match greeted {
                    Ok(Some(greeted)) => network.receive(greeted, generation, &deliver),
                    Ok(None) => (),
                    Err(error) => {
                        let reason = error.to_string();
                        if *locked(&logged) != reason {
                            log::warn!("closed an incoming connection: {reason}");
                            *locked(&logged) = reason;
                        }
                    }
                }
            };
            let _no_thread = thread::Builder::new().name("listen".to_owned()).spawn(listen);
        }
    }

    /// Reads the greeting of a new connection. `None` if the member is refused.
    fn greeted(self: &Arc<Self>, stream: TcpStream) -> io::Result<Option<Greeted>> {
        self.users.admit(&stream).map_err(io::Error::other)?;
        set_keepalive(&stream)?;
        let socket = stream.try_clone()?;
        let (_until_it_has_greeted, greets) = channel::<()>();
        // The time limit is for the whole greeting. A read timeout would start again with each read.
        thread::Builder::new().name("deadline".to_owned()).spawn(move || {
            if greets.recv_timeout(TIMEOUT) == Err(RecvTimeoutError::Timeout) {
                let _gone = socket.shutdown(Shutdown::Both);
            }
        })?;
        let mut stream: Box<dyn Read> = match self.tls() {
            None => Box::new(BufReader::with_capacity(1 << 16, stream)),
            Some(tls) => {
                let connection = ServerConnection::new(tls.server).map_err(io::Error::other)?;
                Box::new(StreamOwned::new(connection, stream))
            }
        };
        let mut magic = [0; MAGIC.len()];
        stream.read_exact(&mut magic)?;
        if magic != *MAGIC {
            return Err(io::Error::other("the peer uses a different protocol"));
        }
        let (_, greeting) = read_frame(&mut stream, 1 << 10)?;
        let (Greeting { cluster, from, address, to }, introduction) =
            postcard::take_from_bytes(&greeting).map_err(io::Error::other)?;
        if cluster != self.cluster {
            return Err(io::Error::other(format!(
                "{from} belongs to cluster {cluster:?}, but this member belongs to {:?}",
                self.cluster
            )));
        }
        if to != self.id {
            return Err(io::Error::other(format!(
                "{from} tried to reach {to}, but this member is {}",
                self.id
            )));
        }
        if !self.admits(from, introduction) {
            return Ok(None);
        }
        self.note_address(from, address);
        Ok(Some(Greeted { from, introduction: introduction.to_owned(), stream }))
    }

    /// Passes on the frames of a member, until it closes the connection or is no longer accepted.
    fn receive(self: &Arc<Self>, greeted: Greeted, mut checked_generation: u64, deliver: &Deliver) {
        let Greeted { from, introduction, mut stream } = greeted;
        let _while_open =
            (!introduction.is_empty()).then(|| Arc::clone(locked(&self.introduced).entry(from).or_default()));
        while let Ok((what, bytes)) = read_frame(&mut stream, MAX_FRAME) {
            let generation = self.generation.load(Ordering::Relaxed);
            if checked_generation != generation && !self.admits(from, &introduction) {
                break;
            }
            checked_generation = generation;
            deliver(from, what, bytes);
        }
    }
}

/// A member that has connected.
struct Greeted {
    from: NodeId,
    /// What the member has added to its greeting.
    introduction: Vec<u8>,
    stream: Box<dyn Read>,
}

/// Makes the system probe whether the other computer is still there. By default, the system would
/// notice a lost computer only after many minutes.
fn set_keepalive(stream: &TcpStream) -> io::Result<()> {
    sockopt::set_socket_keepalive(stream, true)?;
    sockopt::set_tcp_keepidle(stream, TIMEOUT)?;
    sockopt::set_tcp_keepintvl(stream, Duration::from_secs(1))?;
    sockopt::set_tcp_keepcnt(stream, 3)?;
    #[cfg(target_os = "linux")]
    sockopt::set_tcp_user_timeout(stream, TIMEOUT.as_millis() as u32)?;
    Ok(())
}

/// The thread that sends to one other member.
struct PeerSender {
    to: NodeId,
    /// The addresses where the member may be.
    addresses: Vec<String>,
    network: Arc<Network>,
    waiting: Receiver<(For, Bytes)>,
    state: Arc<Mutex<PeerState>>,
    woken: Receiver<()>,
}

impl PeerSender {
    /// Sends what is queued, and connects again when the connection is lost. Ends when all senders
    /// are gone.
    fn run(&self) {
        let mut backoff = MIN_BACKOFF;
        for address in self.addresses.iter().cycle() {
            let begin = Instant::now();
            let ended = match self.connect(address) {
                Ok((mut stream, socket)) => {
                    locked(&self.state).is_connected = true;
                    let ended = self.send_queued((&mut stream, &socket));
                    locked(&self.state).is_connected = false;
                    let Err(error) = ended else { return };
                    ("lost the connection to", error)
                }
                Err(error) => ("cannot reach", error),
            };
            // A connection that soon ends counts as a failed attempt: the other end may refuse
            // members that it does not know.
            let lasted = MAX_BACKOFF <= begin.elapsed() && ended.0 != "cannot reach";
            if lasted || backoff == MIN_BACKOFF {
                log::info!("{} {} at {address}: {}", ended.0, self.to, ended.1);
            }
            backoff = if lasted { MIN_BACKOFF } else { MAX_BACKOFF.min(2 * backoff) };
            while self.woken.try_recv().is_ok() {}
            thread::sleep(MIN_BACKOFF);
            if self.woken.recv_timeout(backoff - MIN_BACKOFF) == Err(RecvTimeoutError::Disconnected) {
                return;
            }
            // Messages from before the connection was lost are useless by now.
            for (_, bytes) in self.waiting.try_iter() {
                self.forget(&bytes);
                locked(&self.state).lost_messages += 1;
            }
        }
    }

    fn forget(&self, bytes: &Bytes) {
        locked(&self.state).queued_bytes -= bytes.len();
    }

    fn connect(&self, address: &str) -> io::Result<(BufWriter<Box<dyn Write>>, TcpStream)> {
        let mut reached = Err(io::Error::other("no such address"));
        for address in address.to_socket_addrs()? {
            reached = TcpStream::connect_timeout(&address, TIMEOUT);
            if reached.is_ok() {
                break;
            }
        }
        let stream = reached?;
        // While a member is down, another user can listen on its port, and would be sent the log.
        admit_listener(self.network.users, &stream).map_err(io::Error::other)?;
        set_keepalive(&stream)?;
        let socket = stream.try_clone()?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.set_write_timeout(Some(TIMEOUT))?;
        let stream: Box<dyn Write> = match self.network.tls() {
            None => Box::new(stream),
            Some(tls) => {
                let name = address.rsplit_once(':').map_or(address, |(host, _)| host);
                let name = ServerName::try_from(name.trim_matches(['[', ']']).to_owned())
                    .map_err(io::Error::other)?;
                let connection = ClientConnection::new(tls.client, name).map_err(io::Error::other)?;
                Box::new(StreamOwned::new(connection, stream))
            }
        };
        let mut stream = BufWriter::with_capacity(1 << 16, stream);
        let Network { id, address, cluster, greeting_policy, .. } = &*self.network;
        let (cluster, address) = (cluster.clone(), address.clone());
        let greeting = Greeting { cluster, from: *id, address, to: self.to };
        let mut greeting = postcard::to_allocvec(&greeting).map_err(io::Error::other)?;
        greeting.extend(greeting_policy.get().map(|policy| policy.introduce(self.to)).unwrap_or_default());
        stream.write_all(MAGIC)?;
        write_frame(&mut stream, For::Service, &greeting)?;
        stream.flush()?;
        Ok((stream, socket))
    }

    /// Sends what is queued. Succeeds when all senders are gone.
    fn send_queued(&self, (stream, socket): (&mut impl Write, &TcpStream)) -> io::Result<()> {
        loop {
            let first = match self.waiting.recv_timeout(LOOK) {
                Ok(first) => first,
                Err(RecvTimeoutError::Timeout) if has_hung_up(socket) => {
                    return Err(io::Error::other("the peer closed the connection"));
                }
                Err(RecvTimeoutError::Timeout) => continue,
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
            };
            for (what, bytes) in std::iter::once(first).chain(self.waiting.try_iter()) {
                self.forget(&bytes);
                write_frame(stream, what, &bytes)?;
            }
            stream.flush()?;
        }
    }
}

/// Checks the user of an outgoing connection. It has none until the other end has accepted it.
fn admit_listener(users: Users, stream: &TcpStream) -> Result<(), Refusal> {
    let begin = Instant::now();
    loop {
        match users.admit(stream) {
            Err(Refusal::NoProcess) if begin.elapsed() < TIMEOUT && !has_hung_up(stream) => {
                thread::sleep(ACCEPT_POLL);
            }
            decided => return decided,
        }
    }
}

/// Whether the other end has closed a connection. The other end never sends anything on it, so
/// without this check the next message would be lost.
fn has_hung_up(socket: &TcpStream) -> bool {
    let mut nothing = [0];
    let flags = RecvFlags::PEEK | RecvFlags::DONTWAIT;
    matches!(recv(socket, &mut nothing, flags), Ok((_, 0)) | Err(Errno::CONNRESET))
}

fn write_frame(stream: &mut impl Write, what: For, bytes: &[u8]) -> io::Result<()> {
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    stream.write_all(&length.to_le_bytes())?;
    stream.write_all(&[what as u8])?;
    stream.write_all(bytes)
}

fn read_frame(stream: &mut impl Read, most: usize) -> io::Result<(For, Bytes)> {
    let mut head = [0; 5];
    stream.read_exact(&mut head)?;
    let [a, b, c, d, what] = head;
    let length = u32::from_le_bytes([a, b, c, d]) as usize;
    let what = match what {
        0 => For::Process,
        1 => For::Service,
        _ => return Err(io::Error::other("unknown frame type")),
    };
    if most < length {
        return Err(io::Error::other(format!("frame too large: {length} bytes")));
    }
    let mut bytes = vec![0; length];
    stream.read_exact(&mut bytes)?;
    Ok((what, bytes.into()))
}

/// Returns the member that opened a connection, given the first bytes received on it. Returns
/// `None` if more bytes are needed.
pub fn connecting_member(first: &[u8]) -> Option<NodeId> {
    let (_, greeting) = read_frame(&mut first.strip_prefix(MAGIC)?, 1 << 10).ok()?;
    postcard::from_bytes::<Greeting>(&greeting).ok().map(|greeting| greeting.from)
}

/// Extracts the frames addressed to the process from a captured byte stream. `bytes` must start
/// with a greeting or a complete frame.
pub fn frames(mut bytes: &[u8]) -> Vec<Bytes> {
    bytes = bytes.strip_prefix(MAGIC).unwrap_or(bytes);
    let mut frames = Vec::new();
    while let Ok((what, frame)) = read_frame(&mut bytes, MAX_FRAME) {
        if what == For::Process {
            frames.push(frame);
        }
    }
    frames
}
