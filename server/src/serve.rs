//! `wavetank-kv serve`: runs one member of a cluster, or a whole local cluster for experimentation.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener},
    os::fd::{AsFd as _, OwnedFd},
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

use clap::Args;
use futures_util::FutureExt as _;
use raft_wal::FileDisk;
use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    net::TcpSocket,
    process::Command,
    signal::unix::{SignalKind, signal},
    sync::{mpsc::unbounded_channel, oneshot, watch},
    time::sleep,
};
use wavetank_driver::{Network, Node, Users, network::For};
use wavetank_process::{Boot, RaftOptions, SnapshotOptions, Tuning, raft_core::NodeId};

use crate::{
    data::Data,
    founding::Newcomer,
    gateway::{Gateway, Member, View},
    http,
    identity::Peers,
    listen,
    measured::Measured,
    messages,
    news::News,
    tls::Certificates,
    waiting,
};

/// Run the key-value server
///
/// A write is acknowledged once a majority of members have it on disk, so a minority can fail at
/// any time without data loss.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  wavetank-kv serve --local 3                    start a local cluster to try it out
  wavetank-kv serve --id 1 --peers 1=10.0.0.1:7200,2=10.0.0.2:7200,3=10.0.0.3:7200 \\
      --data /var/lib/kv --http 10.0.0.1:7100 \\
      --tls-authority ca.pem --tls-certificate n1.pem --tls-key n1.key

Exit codes: 0 after SIGTERM or Ctrl-C, 1 if the member cannot continue, 2 on invalid usage")]
pub(crate) struct Serve {
    /// Start a local cluster of N members, serving HTTP on consecutive ports from 7101
    #[arg(long, value_name = "N", conflicts_with_all = ["id", "peers", "http"], value_parser = clap::value_parser!(u16).range(1..=9))]
    local: Option<u16>,
    /// The id of this member (a positive integer)
    #[arg(long, value_name = "ID", value_parser = node_id, required_unless_present = "local", requires_all = ["peers", "data", "http"])]
    id: Option<NodeId>,
    /// The cluster members and their peer addresses. For a new cluster, list all initial members.
    /// For an existing cluster, listing any one member is enough
    #[arg(long, value_name = "ID=HOST:PORT,..", value_parser = peers)]
    peers: Option<Peers>,
    /// The address to listen on for peer connections [default: this member's address in --peers]
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<SocketAddr>,
    /// The data folder for the log and snapshots. Each member needs a separate folder
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// The address to listen on for client connections
    #[arg(long, value_name = "ADDRESS")]
    http: Option<SocketAddr>,
    /// The cluster name. Connections from members with a different cluster name are rejected
    #[arg(long, value_name = "NAME", default_value = "wavetank")]
    cluster: String,
    #[command(flatten)]
    certificates: Certificates,
    /// Let every user of this machine read and write all keys. By default, a member without
    /// certificates only serves root and the user who runs it
    #[arg(long)]
    allow_all_users: bool,
    /// The base port for --local. Members use the ports that follow it
    #[arg(long, hide = true, default_value_t = 7100)]
    port: u16,
    /// Use standard input as the client listening socket, and allow any client to crash the leader
    #[arg(long, hide = true)]
    for_trying: bool,
}

pub(crate) fn node_id(text: &str) -> Result<NodeId, String> {
    text.parse().ok().and_then(NodeId::new).ok_or_else(|| "a member id must be a positive integer".to_owned())
}

pub(crate) fn peers(text: &str) -> Result<Peers, String> {
    let peer = |part: &str| {
        let (id, address) =
            part.split_once('=').ok_or_else(|| format!("{part:?} is not of the form ID=HOST:PORT"))?;
        Ok((node_id(id)?, address.to_owned()))
    };
    text.split(',').map(peer).collect()
}

/// How long a tick of the process takes, in nanoseconds.
const TICK: u64 = 10_000_000;

/// The log is compacted after this many bytes, or up to 75 % more.
const LONG_LOG: u64 = 64 << 20;

/// Runs a member, or a local cluster, until it is told to stop.
///
/// # Errors
/// When it cannot start.
pub(crate) fn serve(arguments: Serve) -> io::Result<()> {
    let runtime = tokio::runtime::Runtime::new()?;
    let ended = runtime.block_on(async {
        match arguments.local {
            Some(members) => {
                let data = arguments.data.as_deref().unwrap_or(Path::new("wavetank-kv"));
                let users = users(&arguments, Ipv4Addr::LOCALHOST.into())?;
                serve_locally(members, arguments.port, data, users).await
            }
            None => serve_member(arguments).await,
        }
    });
    // Otherwise this would wait for threads that wait for the disk.
    runtime.shutdown_background();
    ended
}

/// The users whom a member without certificates serves at this address.
fn users(arguments: &Serve, address: IpAddr) -> io::Result<Users> {
    let users = if arguments.allow_all_users { Users::All } else { Users::Owner };
    users.try_out(address).map_err(|refusal| {
        io::Error::other(format!(
            "cannot keep the other users of this machine away from {address} ({refusal}): use certificates, \
             or pass --allow-all-users"
        ))
    })?;
    Ok(users)
}

/// A listener, and the socket that [reserves](listen::reserve_localhost) its port until it is dropped.
fn bind_for_clients(address: SocketAddr, users: Users) -> io::Result<(TcpListener, Option<TcpSocket>)> {
    let listener =
        TcpListener::bind(address).map_err(|error| io::Error::other(format!("{address}: {error}")))?;
    let reserved = listen::reserve_localhost(listener.local_addr()?, users)?;
    Ok((listener, reserved))
}

async fn serve_member(arguments: Serve) -> io::Result<()> {
    let (Some(id), Some(peers), Some(folder), Some(http)) =
        (arguments.id, arguments.peers.clone(), arguments.data.clone(), arguments.http)
    else {
        return Err(io::Error::other("--id, --peers, --data and --http are required"));
    };
    let tls = arguments.certificates.load()?;
    let listen = match (arguments.listen, peers.get(&id)) {
        (Some(listen), _) => listen,
        (None, Some(own)) => own.parse().map_err(|_| {
            io::Error::other(format!(
                "{own} in --peers is not of the form IP:PORT: use --listen to set the address to listen on"
            ))
        })?,
        (None, None) => {
            return Err(io::Error::other(format!(
                "n{} is not listed in --peers: use --listen to set the address to listen on",
                id.number()
            )));
        }
    };
    if tls.is_none() && !(listen.ip().is_loopback() && http.ip().is_loopback()) {
        let error = "listening on a non-loopback address requires certificates: pass --tls-authority, \
                     --tls-certificate and --tls-key";
        return Err(io::Error::other(error));
    }
    // A certificate grants access to its holder, who may be on another machine.
    let users = if tls.is_some() { Users::All } else { users(&arguments, http.ip())? };
    messages::show(id);
    let named = |error: io::Error| io::Error::other(format!("{}: {error}", folder.display()));
    let data = Data::open(&folder, id).map_err(named)?;
    let taken = |address| move |error| io::Error::other(format!("{address}: {error}"));
    let (clients, _reserved) = if arguments.for_trying {
        (TcpListener::from(io::stdin().as_fd().try_clone_to_owned()?), None)
    } else {
        bind_for_clients(http, users)?
    };
    clients.set_nonblocking(true)?;

    // Until there is a gateway, its messages go to the newcomer below. Those for the process are lost
    // until the process has recovered. Raft allows this.
    let gateway = Arc::new(OnceLock::<Arc<Gateway>>::new());
    let (to_newcomer, newcomers_inbox) = unbounded_channel();
    let deliver = {
        let gateway = Arc::clone(&gateway);
        Arc::new(move |from, what, bytes: bytes::Bytes| match (gateway.get(), what) {
            (Some(gateway), For::Process) => gateway.take_message(from, bytes),
            (Some(gateway), For::Service) => gateway.receive_message(from, &bytes),
            (None, For::Service) => _ = to_newcomer.send((from, bytes)),
            (None, For::Process) => (),
        })
    };
    let listener = TcpListener::bind(listen).map_err(taken(listen))?;
    let own = peers.get(&id).cloned().unwrap_or_else(|| listen.to_string());
    let network = Network::start(id, own, &arguments.cluster, listener, tls.clone(), users, deliver)?;
    let tls = tls.map(|tls| arguments.certificates.clone().follow(tls, Arc::clone(&network)));
    let mut stop = std::pin::pin!(stop_signal());

    let (serves, when_it_serves) = watch::channel(None);
    let (waits_for, missing) = watch::channel("cluster discovery is still in progress".to_owned());
    let (stops, has_stopped) = oneshot::channel::<()>();
    let clients = tokio::net::TcpListener::from_std(clients)?;
    let has_tls = tls.is_some();
    let waiting = http::without_web_pages(waiting::router(when_it_serves.clone(), missing), has_tls);
    let router = move || when_it_serves.borrow().clone().unwrap_or_else(|| waiting.clone());
    let accepting = listen::accept(clients, tls, users, router, has_stopped.map(drop));
    let accepting = tokio::spawn(accepting);
    if data.origin().is_none() && !data.is_unnamed {
        network.set_peers(&peers);
        let newcomer = Newcomer::new(id, &data, &peers, &network);
        let origin = tokio::select! {
            origin = newcomer.join(newcomers_inbox, &waits_for) => origin.map_err(io::Error::other)?,
            () = &mut stop => return Ok(()),
        };
        data.identify(|identity| identity.origin = Some(origin)).map_err(named)?;
    } else {
        // This inbox is not read when the cluster is known.
        drop(newcomers_inbox);
    }
    let founders = data.origin().map_or_else(|| peers.clone(), |origin| origin.peers());
    let known = founders.clone().into_iter().chain(peers.clone()).collect();
    let service = Arc::new(Gateway::new(id, data, known, Arc::clone(&network), arguments.for_trying));
    let node = start_process(id, &founders, &folder, &network, &service)?;
    service.attach(node.clone());

    tokio::spawn(follow_members(Arc::clone(&service), gateway, network, peers));
    serves.send_replace(Some(http::without_web_pages(http::router(Arc::clone(&service)), has_tls)));
    stop.await;
    service.hand_over().await;
    drop(stops);
    accepting.await.map_err(io::Error::other)
}

/// The addresses at which each member may be. Addresses from earlier sources come first, because
/// they are more likely to be right.
fn addresses<const N: usize>(sources: [&Peers; N]) -> BTreeMap<NodeId, Vec<String>> {
    let mut addresses = BTreeMap::<NodeId, Vec<String>>::new();
    for (id, address) in sources.into_iter().flatten() {
        let known = addresses.entry(*id).or_default();
        if !known.contains(address) {
            known.push(address.clone());
        }
    }
    addresses
}

fn start_process(
    id: NodeId,
    founders: &Peers,
    folder: &Path,
    network: &Arc<Network>,
    service: &Arc<Gateway>,
) -> io::Result<Node<Member>> {
    let options = RaftOptions {
        election_timeout_ticks: 60,
        heartbeat_ticks: 10,
        snapshots: SnapshotOptions {
            snapshot_every_entries: None,
            // Members take snapshots at different times, so that most disks are free of this work
            // at any time.
            snapshot_every_bytes: Some(LONG_LOG + (id.number() - 1) % 4 * (LONG_LOG / 4)),
            keep_entries_behind_snapshot: 200,
            pretended_bytes: None,
            // A chunk is sent again if it is not answered within three heartbeats. Even a slow
            // connection must be able to transfer it in that time.
            snapshot_chunk_bytes: 1 << 17,
        },
        tuning: Tuning { log_per_snapshot: Some(1), ..Tuning::default() },
        ..RaftOptions::default()
    };
    let voters = founders.keys().copied().collect();
    let program = "wavetank-kv".to_owned();
    let boot = Boot {
        program,
        id,
        voters,
        learners: Vec::new(),
        incarnation: service.data.incarnation,
        seed: 0,
        options,
    };
    let disk = Measured { disk: FileDisk::open(folder)?, used: Arc::clone(&service.disk) };
    let make = move || Member::new(boot, TICK).halting_on_loss();
    Node::start(disk, Arc::clone(network), Arc::clone(service) as _, make)
}

/// Lets other members reach the gateway when the process has recovered. Then keeps telling the
/// network the addresses of the members, and the gateway which format they all read.
async fn follow_members(
    service: Arc<Gateway>,
    gateway: Arc<OnceLock<Arc<Gateway>>>,
    network: Arc<Network>,
    peers: Peers,
) {
    let last = loop {
        if let Some(view) = service.view().await {
            break view.observed.last;
        }
        sleep(Duration::from_millis(5)).await;
    };
    let _first = service.began_with.set(last);
    // Before that, the network must be able to refuse members with wrong folders.
    network.set_greeting_policy(Arc::clone(&service) as _);
    let _first = gateway.set(Arc::clone(&service));
    let mut news = News::default();
    for turn in (0..60).cycle() {
        if let Some(view) = service.view().await {
            news.changes(&view).iter().for_each(|change| log::info!("{change}"));
            let View { observed, members, addresses: joined, format, .. } = view;
            let members = members.members();
            let [joined, founders] = [joined, service.founders.clone()].map(|mut known| {
                known.retain(|id, _| members.contains(id));
                known
            });
            network.set_addresses(&addresses([&peers, &joined, &founders]));
            service.use_format(format);
            service.announce_when_upgraded(&members, format);
            service.register_folder(observed.leader, format).await;
            service.update_members(members, observed.leader.is_some(), turn);
        }
        sleep(Duration::from_millis(200)).await;
    }
}

/// Waits until the process is told to stop.
fn stop_signal() -> impl Future<Output = ()> {
    let signals = [SignalKind::terminate(), SignalKind::interrupt()].map(signal);
    async {
        let [Ok(mut terminate), Ok(mut interrupt)] = signals else { return std::future::pending().await };
        tokio::select! {
            _ = terminate.recv() => (),
            _ = interrupt.recv() => (),
        }
    }
}

async fn serve_locally(members: u16, port: u16, data: &Path, users: Users) -> io::Result<()> {
    let address = |base: u16, member: u16| SocketAddr::from(([127, 0, 0, 1], base + member));
    let peers = (1..=members)
        .map(|member| format!("{member}={}", address(port + 100, member)))
        .collect::<Vec<_>>()
        .join(",");
    let program = std::env::current_exe()?;
    // No member starts before all ports are bound.
    let listeners = (1..=members).map(|member| bind_for_clients(address(port, member), users));
    let (listeners, _reserved) = listeners.collect::<io::Result<(Vec<_>, Vec<_>)>>()?;
    let mut cluster = Vec::new();
    for (http, member) in listeners.into_iter().zip(1..) {
        let address = address(port, member).to_string();
        let mut command = Command::new(&program);
        // The socket stays open here, so clients wait while the member is started again.
        command.stdin(OwnedFd::from(http)).kill_on_drop(true);
        command.args(["serve", "--for-trying", "--peers", &peers, "--id", &member.to_string()]);
        command.args(["--http", &address, "--data"]).arg(data.join(format!("n{member}")));
        if users == Users::All {
            command.arg("--allow-all-users");
        }
        let running = command.spawn()?;
        println!("n{member}: http://{address}");
        cluster.push((command, running));
    }
    println!("\nData is stored in {}. Press Ctrl-C to stop. Try this in another terminal:", data.display());
    println!(
        "  curl -X PUT {}/kv/hello -d world\n  curl {}/kv/hello",
        address(port, 1),
        address(port, members)
    );
    let mut stop = std::pin::pin!(stop_signal());
    loop {
        tokio::select! {
            () = &mut stop => break,
            () = sleep(Duration::from_secs(1)) => (),
        }
        for ((command, running), member) in cluster.iter_mut().zip(1..) {
            if let Some(status) = running.try_wait()? {
                println!("n{member} exited ({status}); restarting it");
                *running = command.spawn()?;
            }
        }
    }
    for (_, running) in &cluster {
        if let Some(id) = running.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            let _gone = kill_process(id, Signal::TERM);
        }
    }
    for (_, mut running) in cluster {
        running.wait().await?;
    }
    Ok(())
}
