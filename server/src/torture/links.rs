//! The network between members. All traffic to a member goes through a proxy, which identifies the
//! member that opened each connection and can delay or block its data.

use std::{
    collections::BTreeMap,
    io::{self, Read, Write},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use super::locked;

/// Returns which member has opened a connection, from the first bytes that it has sent. `None` if
/// these are too few.
pub(crate) type Caller = Arc<dyn Fn(&[u8]) -> Option<usize> + Send + Sync>;

/// Is called with the sender, the receiver and the data before this data reaches the receiver.
pub(crate) type Witness = Arc<dyn Fn(usize, usize, &[u8]) + Send + Sync>;

/// The faults of the links between members.
#[derive(Clone, Debug, Default)]
pub(crate) struct Links {
    /// How long the data on each link has to wait, as sender and receiver.
    delays: Arc<Mutex<BTreeMap<(usize, usize), Duration>>>,
    /// How many pieces of data had to wait.
    delayed: Arc<AtomicU64>,
}

/// How often to check whether data still has to wait.
const LOOK_AGAIN: Duration = Duration::from_millis(2);

impl Links {
    /// Starts the proxy of `member`. It forwards connections to `address` to the member, which
    /// listens at `to`.
    ///
    /// # Errors
    /// When the address is in use.
    pub(crate) fn start(
        &self,
        member: usize,
        address: SocketAddr,
        to: SocketAddr,
        caller: Caller,
        witness: Witness,
    ) -> io::Result<()> {
        let listener = TcpListener::bind(address)?;
        let links = self.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (links, caller, witness) = (links.clone(), Arc::clone(&caller), Arc::clone(&witness));
                thread::spawn(move || links.connect(member, &stream, to, &caller, &witness));
            }
        });
        Ok(())
    }

    /// Cuts the link from one member to another.
    pub(crate) fn cut(&self, from: usize, to: usize) {
        self.delay(from, to, Duration::MAX);
    }

    /// Delays everything that one member sends to another, until the link is healed.
    pub(crate) fn delay(&self, from: usize, to: usize, by: Duration) {
        locked(&self.delays).insert((from, to), by);
    }

    /// Heals all links.
    pub(crate) fn mend(&self) {
        locked(&self.delays).clear();
    }

    /// How many pieces of data had to wait.
    pub(crate) fn delayed(&self) -> u64 {
        self.delayed.load(Ordering::Relaxed)
    }

    fn connect(
        &self,
        member: usize,
        mut outside: &TcpStream,
        to: SocketAddr,
        caller: &Caller,
        witness: &Witness,
    ) -> Option<()> {
        // The first bytes show which member has opened the connection.
        let mut first = Vec::new();
        let from = loop {
            let mut piece = [0; 4096];
            let read = outside.read(&mut piece).ok().filter(|read| 0 < *read)?;
            first.extend_from_slice(&piece[..read]);
            match caller(&first) {
                Some(from) => break from,
                None if 1 << 16 < first.len() => return None,
                None => (),
            }
        };
        let inside = TcpStream::connect_timeout(&to, Duration::from_secs(1)).ok()?;
        let _slower = (inside.set_nodelay(true), outside.set_nodelay(true));
        let back = (inside.try_clone().ok()?, outside.try_clone().ok()?);
        let links = self.clone();
        let silent: Witness = Arc::new(|_, _, _| ());
        thread::spawn(move || links.pump(member, from, &back.0, &back.1, Vec::new(), &silent));
        self.pump(from, member, outside, &inside, first, witness);
        Some(())
    }

    /// Forwards the data of one side to the other, until either side closes the connection.
    fn pump(
        &self,
        from: usize,
        to: usize,
        mut source: &TcpStream,
        mut sink: &TcpStream,
        first: Vec<u8>,
        witness: &Witness,
    ) {
        let mut piece = first;
        loop {
            if !piece.is_empty() {
                let begin = Instant::now();
                let waits = || locked(&self.delays).get(&(from, to)).is_some_and(|by| begin.elapsed() < *by);
                if waits() {
                    self.delayed.fetch_add(1, Ordering::Relaxed);
                    while waits() {
                        thread::sleep(LOOK_AGAIN);
                    }
                }
                witness(from, to, &piece);
                if sink.write_all(&piece).is_err() {
                    break;
                }
            }
            piece.resize(1 << 16, 0);
            match source.read(&mut piece) {
                Ok(read) if 0 < read => piece.truncate(read),
                _ => break,
            }
        }
        let _gone = (source.shutdown(Shutdown::Both), sink.shutdown(Shutdown::Both));
    }
}
