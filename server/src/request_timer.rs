//! Connection timeouts: a long idle timeout between requests, and a short timeout for reading the
//! request headers.
//!
//! `hyper` uses a single timeout for both cases, and starts a timer when it begins waiting for a
//! request. Our [timer](RequestTimer) checks whether any bytes have arrived since then and applies
//! the appropriate timeout.

use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
    time::Duration,
};

use hyper::rt::{Sleep, Timer};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::Semaphore,
    time::Instant,
};
use tokio_util::io::InspectReader;

/// How long the head of a request may take. A new connection also has this long to begin its first
/// request.
const HEAD: Duration = Duration::from_secs(5);

/// How long a connection may be idle between two requests. Most clients and proxies close idle
/// connections after 60 seconds. This is longer, so that they close first and do not send a request
/// to a closed connection.
const IDLE: Duration = Duration::from_secs(75);

/// The timer for the requests of one connection.
#[derive(Clone, Debug)]
pub(crate) struct RequestTimer {
    has_received: Arc<AtomicBool>,
    /// The free places for connections. While few are left, idle connections are closed soon.
    places: Arc<Semaphore>,
}

impl RequestTimer {
    /// A timer for a connection, and the connection in a wrapper that notices arriving bytes.
    /// `hyper` has to read through this wrapper.
    pub(crate) fn with<S: AsyncRead + AsyncWrite>(
        stream: S,
        places: Arc<Semaphore>,
    ) -> (Self, InspectReader<S, impl FnMut(&[u8])>) {
        let has_received = Arc::new(AtomicBool::new(false));
        let timer = Self { has_received: Arc::clone(&has_received), places };
        let note = move |bytes: &[u8]| {
            if !bytes.is_empty() {
                has_received.store(true, Ordering::Relaxed);
            }
        };
        (timer, InspectReader::new(stream, note))
    }

    fn wait(&self, most: Duration) -> Pin<Box<dyn Sleep>> {
        self.has_received.store(false, Ordering::Relaxed);
        let (has_received, end) = (Arc::clone(&self.has_received), Box::pin(tokio::time::sleep(most)));
        Box::pin(Wait { has_received, end, has_begun: false })
    }
}

/// With fewer free places than this, idle connections are closed soon.
const FEW: usize = 100;

impl Timer for RequestTimer {
    fn sleep(&self, _duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.wait(HEAD)
    }

    fn sleep_until(&self, _deadline: std::time::Instant) -> Pin<Box<dyn Sleep>> {
        self.wait(HEAD)
    }

    /// `hyper` calls this for each request except the first.
    fn reset(&self, sleep: &mut Pin<Box<dyn Sleep>>, _deadline: std::time::Instant) {
        *sleep = self.wait(if self.places.available_permits() < FEW { HEAD } else { IDLE });
    }
}

/// Ends when the head of a request takes too long, or when no request begins in time.
struct Wait {
    has_received: Arc<AtomicBool>,
    end: Pin<Box<tokio::time::Sleep>>,
    /// Whether a request has begun. Then `end` is the time limit for its head.
    has_begun: bool,
}

impl Sleep for Wait {}

impl Future for Wait {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if !self.has_begun && self.has_received.load(Ordering::Relaxed) {
            self.has_begun = true;
            self.end.as_mut().reset(Instant::now() + HEAD);
        }
        self.end.as_mut().poll(context)
    }
}
