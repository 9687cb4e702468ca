//! A service in Rust whose syncs run in the background, and whose end its peers notice.
//!
//! It does not replicate. Each server appends writes to its own log, and answers a request after the next
//! sync. It also pings its peers, if a scenario gives it any.

use std::{
    collections::BTreeMap,
    io::{self, Write as _},
    mem,
    sync::Arc,
};

use wavetank_process::{
    BlackBox, Boot, Context, Declaration, Input, LocalTime, Observation, Outcome, Output, Process, Service,
    ServiceProcess, fs, raft_core::NodeId, service::Remains,
};
use wavetank_sim::{
    black_box,
    implementation::Implementation,
    kv::{self, Command, Reply},
    time::Span,
};

const ELECTION_TIMEOUT: Span = Span::from_millis(100);
const PING_INTERVAL: Span = Span::from_millis(50);
const PING: &[u8] = b"ping";
const LOG: &str = "log";

/// The variants of the service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupCommit {
    /// A request that arrives during a sync waits for the next one.
    Correct,
    /// Such a request is answered when that sync ends.
    AnswersLateArrivals,
    /// Syncs may fail, and the process then panics.
    WithFailingSyncs,
}

impl GroupCommit {
    /// Returns the implementation.
    pub fn implementation(self) -> Arc<dyn Implementation> {
        black_box::implementation(Arc::new(self))
    }
}

impl BlackBox for GroupCommit {
    fn name(&self) -> &str {
        "group-commit"
    }

    fn declare(&self, declaration: &mut Declaration) -> &'static Service {
        declaration.setup.cluster_sizes = [1].into();
        declaration.members_change = false;
        let failing_syncs = *self == Self::WithFailingSyncs;
        Box::leak(Box::new(Service {
            election_timeout: ELECTION_TIMEOUT.0,
            failing_syncs,
            ..Service::default()
        }))
    }

    fn boot(&self, boot: Boot) -> Box<dyn Process> {
        let (log, values) = recover().expect("only syncs fail");
        Box::new(Store {
            variant: *self,
            peers: boot.voters.into_iter().filter(|voter| *voter != boot.id).collect(),
            next_ping: LocalTime(0),
            log,
            values,
            syncs: 0,
            syncing: None,
            waiting: Vec::new(),
        })
    }

    fn render(&self, bytes: &[u8]) -> String {
        String::from_utf8_lossy(bytes).into_owned()
    }
}

/// Opens the log, and cuts it after the last line before the first lost sector.
fn recover() -> io::Result<(fs::File, BTreeMap<String, String>)> {
    let log = fs::File::options().append(true).create(true).open(LOG)?;
    let text = fs::read_to_string(LOG)?;
    let gap = text.find('\0').unwrap_or(text.len());
    let end = text[..gap].rfind('\n').map_or(0, |newline| newline + 1);
    log.set_len(end as u64)?;
    let mut values = BTreeMap::new();
    for (key, value) in text[..end].lines().filter_map(|line| line.split_once('=')) {
        values.insert(key.to_owned(), value.to_owned());
    }
    Ok((log, values))
}

struct Store {
    variant: GroupCommit,
    peers: Vec<NodeId>,
    next_ping: LocalTime,
    log: fs::File,
    values: BTreeMap<String, String>,
    /// The number of syncs that have begun.
    syncs: u64,
    /// The result of the sync in flight, and the replies that wait for it.
    syncing: Option<(io::Result<()>, Vec<Output>)>,
    /// The replies that wait for the next sync.
    waiting: Vec<Output>,
}

impl Store {
    fn execute(&mut self, command: Command) -> Reply {
        match command {
            Command::Get { key } => Reply::Value(self.values.get(&key).cloned()),
            Command::Put { key, value } => {
                self.log.write_all(format!("{key}={value}\n").as_bytes()).expect("only syncs fail");
                self.values.insert(key, value);
                Reply::Written
            }
            other => unreachable!("{other:?} was not declared"),
        }
    }
}

impl Process for Store {
    fn handle(&mut self, input: Input, context: &mut Context<'_>) {
        match input {
            Input::Request { id, bytes } => {
                let reply = self.execute(kv::decode(&bytes).expect("clients send commands"));
                self.waiting.push(Output::Reply { id, outcome: Outcome::Done(kv::encode(&reply)) });
            }
            Input::Disk { id, .. } => {
                assert_eq!(id.0, self.syncs, "each process numbers its syncs from 1");
                let (result, mut replies) = self.syncing.take().expect("a sync is answered once");
                result.expect("the log cannot be synced");
                if self.variant == GroupCommit::AnswersLateArrivals {
                    replies.append(&mut self.waiting);
                }
                replies.into_iter().for_each(|reply| context.emit(reply));
            }
            Input::Start | Input::Timer => {
                self.next_ping = context.now().after(PING_INTERVAL.0);
                self.peers.iter().for_each(|&to| context.emit(Output::Send { to, bytes: PING.into() }));
            }
            Input::Message { .. } | Input::Typed { .. } | Input::Control(_) => (),
        }
        if self.syncing.is_none() && !self.waiting.is_empty() {
            self.syncs += 1;
            self.syncing = Some((self.log.sync_all(), mem::take(&mut self.waiting)));
        }
    }

    fn deadline(&self) -> Option<LocalTime> {
        Some(self.next_ping)
    }

    fn observe(&self) -> Option<Observation> {
        None
    }

    fn as_service(&self) -> Option<&dyn ServiceProcess> {
        Some(self)
    }

    fn as_service_mut(&mut self) -> Option<&mut dyn ServiceProcess> {
        Some(self)
    }
}

impl ServiceProcess for Store {
    fn syncs_in_background(&self) -> bool {
        true
    }

    fn remains(&self) -> Option<Remains> {
        let last_messages = self.peers.iter().map(|peer| (*peer, b"closed".to_vec())).collect();
        Some(Remains { last_messages, answer: |message| (message == PING).then(|| b"reset".to_vec()) })
    }
}
