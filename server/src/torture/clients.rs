//! Clients that send requests to the cluster under test and record a history of their operations.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use linearizability::{
    ClientId, History,
    specifications::key_value::{Command, Reply},
};
use rand_chacha::{
    ChaCha8Rng,
    rand_core::{Rng as _, SeedableRng as _},
};
use tokio::{
    task::JoinHandle,
    time::{sleep, timeout},
};

use super::locked;
use crate::cluster::{Client, Server, Unanswered};

/// A history of the key-value store.
pub(super) type KvHistory = History<Command, Reply>;

/// The number of keys that are used in a round.
const KEYS: u64 = 5;

/// How long a client waits for an answer.
const TIMEOUT: Duration = Duration::from_secs(4);

/// The clients of one round, and their history.
#[derive(Debug)]
pub(super) struct Recorder {
    pub(super) round: u64,
    shared: Arc<Shared>,
    tasks: Vec<JoinHandle<()>>,
}

#[derive(Debug)]
struct Shared {
    begin: Instant,
    history: Mutex<KvHistory>,
    /// The leader of each term. Also what else was wrong in this round, such as two leaders of the same
    /// term.
    leaders: Mutex<(BTreeMap<u64, usize>, Option<String>)>,
    ends: AtomicBool,
}

impl Shared {
    fn ends(&self) -> bool {
        self.ends.load(Ordering::Relaxed)
    }

    fn now(&self) -> u64 {
        u64::try_from(self.begin.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Asks for an operation and records its outcome. Returns whether there was an answer.
    async fn ask(&self, client: u64, connection: &mut impl Client, command: Command) -> bool {
        let id = locked(&self.history).invoke(ClientId(client), command.clone(), self.now());
        let id = id.expect("a client does one thing at a time");
        let answer = async {
            match &command {
                Command::Put { key, value } => connection.put(key, value).await.map(|()| Reply::Written),
                Command::Get { key } => connection.get(key).await.map(Reply::Value),
                _ => Err(Unanswered::NoEffect),
            }
        };
        let answer = timeout(TIMEOUT, answer).await.unwrap_or(Err(Unanswered::Unknown));
        let (mut history, now) = (locked(&self.history), self.now());
        let is_answered = answer.is_ok();
        let written = match answer {
            Ok(reply) => history.complete(id, reply, now),
            Err(Unanswered::NoEffect) => history.fail(id),
            Err(Unanswered::Unknown) => history.abandon(id),
        };
        written.expect("it was open");
        is_answered
    }
}

impl Recorder {
    /// Starts clients that send requests to these members.
    pub(super) fn start<S: Server>(
        server: &S,
        addresses: &[SocketAddr],
        round: u64,
        clients: usize,
        seed: u64,
    ) -> Self {
        let shared = Arc::new(Shared {
            begin: Instant::now(),
            history: Mutex::default(),
            leaders: Mutex::default(),
            ends: AtomicBool::new(false),
        });
        let connect = || addresses.iter().map(|address| server.client(*address)).collect::<Vec<_>>();
        let clients = (1..=clients as u64)
            .map(|number| tokio::spawn(ask_on(Arc::clone(&shared), connect(), round, number, seed)));
        let watchers = connect()
            .into_iter()
            .zip(1..)
            .map(|(client, member)| tokio::spawn(watch(Arc::clone(&shared), client, member)));
        Self { round, tasks: clients.chain(watchers).collect(), shared }
    }

    /// How many requests were answered so far.
    pub(super) fn answered(&self) -> u64 {
        self.history().counts().completed
    }

    /// The latest leader. `None` if no member has said that it leads.
    pub(super) fn leader(&self) -> Option<usize> {
        locked(&self.shared.leaders).0.values().next_back().copied()
    }

    /// Records in the history what was done to the cluster. `ends` names an earlier note that ends
    /// now.
    pub(super) fn note(&self, text: String, ends: Option<&str>) {
        locked(&self.shared.history).note(text, ends, self.shared.now());
    }

    /// Lets the round fail for this reason.
    pub(super) fn accuse(&self, reason: String) {
        locked(&self.shared.leaders).1.get_or_insert(reason);
    }

    /// Waits until the clients have ended. Returns why the round fails, if it does for another reason than
    /// its history.
    pub(super) async fn finish(&mut self) -> Option<String> {
        self.shared.ends.store(true, Ordering::Relaxed);
        for task in self.tasks.drain(..) {
            task.await.expect("clients do not panic");
        }
        locked(&self.shared.leaders).1.take()
    }

    /// Reads every key once more.
    pub(super) async fn read_again(&self, connection: &mut impl Client) {
        for number in 0..KEYS {
            self.shared.ask(u64::MAX, connection, Command::Get { key: key(self.round, number) }).await;
        }
    }

    /// The history of these clients.
    pub(super) fn history(&self) -> MutexGuard<'_, KvHistory> {
        locked(&self.shared.history)
    }
}

fn key(round: u64, number: u64) -> String {
    format!("r{round}.k{number}")
}

async fn ask_on<C: Client>(shared: Arc<Shared>, mut members: Vec<C>, round: u64, number: u64, seed: u64) {
    let mut random = ChaCha8Rng::seed_from_u64(seed ^ number);
    let mut below = move |bound: u64| random.next_u64() % bound;
    let mut written = 0;
    while !shared.ends() {
        let member = below(members.len() as u64) as usize;
        let key = key(round, below(KEYS));
        let command = if below(2) == 0 {
            written += 1;
            Command::Put { key, value: format!("c{number}.{written}") }
        } else {
            Command::Get { key }
        };
        let is_answered = shared.ask(number, &mut members[member], command).await;
        sleep(Duration::from_millis(if is_answered { 1 + below(5) } else { 30 })).await;
    }
}

/// Asks a member again and again whether it leads.
async fn watch(shared: Arc<Shared>, mut client: impl Client, member: usize) {
    while !shared.ends() {
        if let Ok(Some(term)) = timeout(TIMEOUT / 8, client.leads()).await {
            let (leaders, rivals) = &mut *locked(&shared.leaders);
            let first = *leaders.entry(term).or_insert(member);
            if first != member {
                *rivals = Some(format!("n{first} and n{member} were both leader in term {term}"));
            }
        }
        sleep(Duration::from_millis(40)).await;
    }
}
