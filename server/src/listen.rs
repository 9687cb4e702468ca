//! Accepts HTTP connections. Timeouts, size limits and a connection limit prevent clients from
//! blocking the member or exhausting its memory and file descriptors.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use axum::Router;
use hyper::server::conn::http1;
use hyper_util::{rt::TokioIo, server::graceful::GracefulShutdown, service::TowerToHyperService};
use rustix::{
    io::Errno,
    process::{Resource, Rlimit, getrlimit, setrlimit},
};
use rustls::ServerConfig;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpListener, TcpSocket},
    sync::{Semaphore, watch},
    time::{sleep, timeout},
};
use tokio_rustls::TlsAcceptor;
use wavetank_driver::Users;

use crate::{http, request_timer::RequestTimer};

/// How long a TLS handshake may take.
const TIMEOUT: Duration = Duration::from_secs(5);

/// How long open requests may still take when the member stops.
const LAST_REQUESTS: Duration = Duration::from_secs(6);

/// The longest head of a request, in bytes.
const MAX_HEAD: usize = 64 << 10;

/// The most connections that are served at the same time. Further connections wait until they are
/// accepted.
const MAX_CONNECTIONS: usize = 10_000;

/// The number of open files that are reserved for the log, snapshots and connections to other
/// members.
const RESERVED_FILES: u64 = 256;

/// Raises the limit on open files as far as the system allows. Returns how many clients can be
/// served at the same time.
fn places() -> usize {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limit.maximum, maximum: limit.maximum };
    let is_raised = setrlimit(Resource::Nofile, raised).is_ok();
    let files = if is_raised { limit.maximum } else { limit.current }.unwrap_or(u64::MAX);
    let places = files.saturating_sub(RESERVED_FILES).max(files / 4).min(MAX_CONNECTIONS as u64);
    if places < MAX_CONNECTIONS as u64 {
        log::warn!(
            "limiting concurrent clients to {places} because the open file limit is {files}: see ulimit -n"
        );
    }
    places as usize
}

/// Keeps other users from listening on the same port of the other address of `localhost`, which its clients may try
/// first. The socket does not listen, so those clients fall back to the served address.
///
/// # Errors
/// When the port is taken.
pub(crate) fn reserve_localhost(served: SocketAddr, users: Users) -> io::Result<Option<TcpSocket>> {
    let (address, socket) = match served.ip() {
        _ if users == Users::All => return Ok(None),
        IpAddr::V4(Ipv4Addr::LOCALHOST) => (IpAddr::V6(Ipv6Addr::LOCALHOST), TcpSocket::new_v6()),
        IpAddr::V6(Ipv6Addr::LOCALHOST) => (IpAddr::V4(Ipv4Addr::LOCALHOST), TcpSocket::new_v4()),
        _ => return Ok(None),
    };
    let twin = SocketAddr::new(address, served.port());
    let lacks_address = |error: &io::Error| {
        matches!(Errno::from_io_error(error), Some(Errno::AFNOSUPPORT | Errno::ADDRNOTAVAIL))
    };
    // With `SO_REUSEADDR`, others could bind to the port too.
    match socket.and_then(|socket| socket.bind(twin).map(|()| socket)) {
        Ok(socket) => Ok(Some(socket)),
        Err(error) if lacks_address(&error) => Ok(None),
        Err(error) => Err(io::Error::other(format!(
            "{twin}: {error}. A program on that port would get the requests for localhost:{}: stop it, or use \
             another port",
            served.port()
        ))),
    }
}

/// Accepts connections until `stop` is ready. Then waits a limited time until all open requests are
/// answered. `router` is called for each connection of one of the `users`.
pub(crate) async fn accept(
    listener: TcpListener,
    tls: Option<watch::Receiver<Arc<ServerConfig>>>,
    users: Users,
    router: impl Fn() -> Router,
    stop: impl Future<Output = ()>,
) {
    let (places, connections) = (Arc::new(Semaphore::new(places())), GracefulShutdown::new());
    let accept = async {
        loop {
            let place = Arc::clone(&places).acquire_owned().await;
            let places = Arc::clone(&places);
            let Ok((stream, _)) = listener.accept().await else {
                // For example, the process has no free file descriptor. Try again soon.
                sleep(Duration::from_millis(50)).await;
                continue;
            };
            let _slower = stream.set_nodelay(true);
            let tls = tls.as_ref().map(|tls| TlsAcceptor::from(Arc::clone(&tls.borrow())));
            let router = users.admit(&stream).map_or_else(|refusal| http::refusing(&refusal), |()| router());
            let watcher = connections.watcher();
            tokio::spawn(async move {
                match tls {
                    None => serve_connection(stream, places, router, watcher).await,
                    Some(tls) => {
                        if let Ok(Ok(stream)) = timeout(TIMEOUT, tls.accept(stream)).await {
                            serve_connection(stream, places, router, watcher).await;
                        }
                    }
                }
                drop(place);
            });
        }
    };
    tokio::select! {
        () = accept => (),
        () = stop => (),
    }
    let _cut_off = timeout(LAST_REQUESTS, connections.shutdown()).await;
}

async fn serve_connection(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    places: Arc<Semaphore>,
    router: Router,
    watcher: hyper_util::server::graceful::Watcher,
) {
    let (timer, stream) = RequestTimer::with(stream, places);
    let mut http = http1::Builder::new();
    // A client may close its side when it has sent everything, and wait for the answer.
    http.half_close(true);
    // `hyper` uses the timer only if a limit is set. `RequestTimer` ignores this limit and has its
    // own.
    http.timer(timer).header_read_timeout(TIMEOUT).max_buf_size(MAX_HEAD);
    let connection = http.serve_connection(TokioIo::new(stream), TowerToHyperService::new(router));
    // An error means that the client has closed the connection. There is nothing left to do for it.
    let _hung_up = watcher.watch(connection).await;
}

#[cfg(test)]
mod tests {
    use axum::routing::get;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex},
        time::Instant,
    };

    use super::*;

    fn connect(places: usize) -> DuplexStream {
        let (client, server) = duplex(1 << 10);
        let router = Router::new().route("/", get(async || "yes"));
        tokio::spawn(async move {
            let connections = GracefulShutdown::new();
            serve_connection(server, Arc::new(Semaphore::new(places)), router, connections.watcher()).await;
        });
        client
    }

    async fn ask(client: &mut DuplexStream) {
        client.write_all(b"GET / HTTP/1.1\r\nhost: a\r\n\r\n").await.unwrap();
        let mut answer = Vec::new();
        while !answer.ends_with(b"yes") {
            assert_ne!(client.read_buf(&mut answer).await.unwrap(), 0, "it hangs up");
        }
    }

    /// After how many seconds the server hangs up.
    async fn hangs_up(mut client: DuplexStream) -> u64 {
        let begin = Instant::now();
        let _answer = client.read_to_end(&mut Vec::new()).await;
        begin.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn idle_connections_are_kept_and_slow_requests_are_not() {
        assert_eq!(hangs_up(connect(1_000)).await, 5, "nothing was ever asked");
        let mut client = connect(1_000);
        for _ in 0..3 {
            ask(&mut client).await;
            sleep(Duration::from_secs(74)).await;
        }
        ask(&mut client).await;
        assert_eq!(hangs_up(client).await, 75);

        let mut client = connect(1_000);
        ask(&mut client).await;
        sleep(Duration::from_secs(60)).await;
        client.write_all(b"G").await.unwrap();
        sleep(Duration::from_secs(3)).await;
        client.write_all(b"ET").await.unwrap();
        assert_eq!(hangs_up(client).await, 2, "a head takes five seconds, however it is dealt out");

        let mut client = connect(9);
        ask(&mut client).await;
        assert_eq!(hangs_up(client).await, 5, "others wait for its place");
    }
}
