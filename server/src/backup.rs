//! Backup and restore. `wavetank-kv dump` writes all keys and values to a file, and
//! `wavetank-kv restore` bootstraps a new cluster from that file.

use std::{
    fs::{self, File, Metadata},
    io::{self, BufReader, BufWriter, ErrorKind, Write},
    os::{fd::AsFd as _, unix::fs::FileTypeExt as _},
    path::{Path, PathBuf},
    thread,
};

use bytes::Bytes;
use clap::{Args, ValueEnum};
use http_body_util::{BodyExt as _, Empty};
use hyper::{Request, StatusCode, Uri, client::conn::http1};
use hyper_util::rt::TokioIo;
use raft_wal::{FileDisk, disk::Disk as _};
use rustix::{
    fs::{FlockOperation, flock},
    io::Errno,
};
use rustls::pki_types::ServerName;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};
use tokio_rustls::TlsConnector;
use wavetank_driver::Users;
use wavetank_process::{
    DiskQueue, LogStore as _, Persist, Recovered, StateMachine as _, StoreEvent, WalStore,
    raft_core::{
        Configuration, EntryId, HardState, LogIndex, NodeId, Payload, SnapshotHandle, SnapshotMeta, Term,
    },
    unframe_command,
};
use wavetank_store::Kv;

use crate::{
    dump::{Lines, is_dump_or_empty, read, read_each},
    durable::{self, folder_of},
    identity::Peers,
    private,
    serve::{node_id, peers},
    tls::{Certificates, named},
};

/// Write all keys and values to a file
///
/// The dump is a consistent point-in-time copy. The cluster continues to serve clients while it is
/// taken. Only its owner can read the file.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  wavetank-kv dump http://127.0.0.1:7101 > backup.jsonl
  wavetank-kv dump https://10.0.0.1:7100 --output backup.jsonl \\
      --tls-authority ca.pem --tls-certificate n1.pem --tls-key n1.key
  wavetank-kv dump /var/lib/kv > rescued.jsonl   dump the data of a stopped member

Exit codes: 0 on success, 1 if the dump is incomplete, would overwrite other data or
needs --uncommitted, 2 on invalid usage")]
pub(crate) struct Dump {
    /// The URL of a running member, or the data folder of a stopped member
    #[arg(value_name = "URL|DIR")]
    from: String,
    /// The output file. An existing file is overwritten only if it is a dump or is empty [default:
    /// standard output]
    #[arg(long, short, value_name = "FILE")]
    output: Option<PathBuf>,
    /// What to do with the entries in a data folder that its member does not know to be committed.
    /// Required if they change the data
    #[arg(long, value_enum, value_name = "CHOICE")]
    uncommitted: Option<Uncommitted>,
    /// Accept a dump over http:// from any user's process, and not only from yours or root's
    #[arg(long)]
    allow_all_users: bool,
    #[command(flatten)]
    certificates: Certificates,
}

/// What a dump of a data folder does with the entries after the stored commit index.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Uncommitted {
    /// Apply them. The dump may contain writes that never took effect
    Include,
    /// Leave them out. The dump may lack the latest acknowledged writes
    Exclude,
}

/// Bootstrap a new cluster from a dump
///
/// Creates the data folder for one of the initial members. Run this once per member, then start all
/// of them.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Example:
  wavetank-kv restore backup.jsonl --id 1 --peers 1=10.0.0.1:7200,2=10.0.0.2:7200,3=10.0.0.3:7200 --data /var/lib/kv

Exit codes: 0 on success, 1 if the dump is incomplete or the folder is not empty,
2 on invalid usage")]
pub(crate) struct Restore {
    /// The dump file, or - to read from standard input
    #[arg(value_name = "FILE")]
    dump: PathBuf,
    /// The id of this member
    #[arg(long, value_name = "ID", value_parser = node_id)]
    id: NodeId,
    /// The initial members of the new cluster, in the same format as for `serve`
    #[arg(long, value_name = "ID=HOST:PORT,..", value_parser = peers)]
    peers: Peers,
    /// The data folder to create
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
}

/// Writes a dump of a running member or of a data folder.
///
/// # Errors
/// When the dump is incomplete, or would destroy other data.
pub(crate) fn dump(arguments: &Dump) -> io::Result<()> {
    let Some(file) = &arguments.output else {
        let unprotected = |error| {
            io::Error::other(format!("other users could read the output file: {error}. Use --output"))
        };
        private::restrict_standard_output().map_err(unprotected)?;
        write_dump(arguments, io::stdout())?;
        return durable::sync_standard_output();
    };
    let at_file = |error: io::Error| named(file, &error);
    // A symlink is followed, not replaced.
    let target = fs::canonicalize(file).unwrap_or_else(|_| file.clone());
    let before = fs::metadata(&target).ok();
    if let Some(kind) = before.as_ref().map(Metadata::file_type)
        && (kind.is_fifo() || kind.is_char_device())
    {
        // A pipe or a terminal has no content to protect.
        return write_dump(arguments, File::create(&target).map_err(at_file)?);
    }
    assert_replaceable(&target, before.as_ref()).map_err(at_file)?;
    // An earlier dump is replaced only when this one is complete.
    let unfinished = tempfile::Builder::new().prefix("unfinished-dump-").tempfile_in(folder_of(&target));
    let mut new = unfinished.map_err(at_file)?;
    write_dump(arguments, &mut new)?;
    durable::rename(new.path(), &target).map_err(at_file)
}

/// Fails if a dump at this path would destroy other data. `before` is what is there now.
fn assert_replaceable(file: &Path, before: Option<&Metadata>) -> io::Result<()> {
    let refusal = |reason: &str| Err(io::Error::other(format!("{reason}: choose a different output file")));
    if ["lock", "boots"].iter().all(|name| folder_of(file).join(name).exists()) {
        return refusal("the path is inside a member's data folder");
    }
    let Some(before) = before else { return Ok(()) };
    if before.permissions().readonly() {
        return refusal("the file is read-only");
    }
    if !before.is_file() || !is_dump_or_empty(File::open(file)?)? {
        return refusal("refusing to overwrite a file that is not a dump");
    }
    if durable::is_mount_point(file) {
        let advice = "mount its folder instead, or redirect standard output to it";
        return Err(io::Error::other(format!("a mounted file cannot be replaced safely: {advice}")));
    }
    Ok(())
}

fn write_dump(arguments: &Dump, output: impl Write) -> io::Result<()> {
    let mut output = BufWriter::new(output);
    if arguments.from.contains("://") {
        download_and_check(arguments, &mut output)?;
    } else {
        let store = rescue(Path::new(&arguments.from), arguments.uncommitted)?;
        Lines::new(store).try_for_each(|piece| output.write_all(&piece))?;
    }
    output.flush()
}

/// Any program may listen at the URL, so its answer is checked while it is written.
fn download_and_check(arguments: &Dump, output: &mut impl Write) -> io::Result<()> {
    let (copy, mut to_check) = io::pipe()?;
    let checking = thread::spawn(|| read_each("response", BufReader::new(copy), |_, _| ()));
    let write = move |piece: &[u8]| {
        // The check stops reading when it has its result.
        let _decided = to_check.write_all(piece);
        output.write_all(piece)
    };
    tokio::runtime::Runtime::new()?.block_on(download(arguments, write))?;
    checking.join().expect("the check does not panic").map_err(|error| {
        let url = &arguments.from;
        io::Error::other(format!(
            "{url} did not send a complete dump ({error}): check that it is a member's URL"
        ))
    })
}

async fn download(arguments: &Dump, mut write: impl FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
    let wrong = |what: &str| io::Error::other(format!("{}: {what}", arguments.from));
    let uri = arguments.from.parse::<Uri>().map_err(|error| wrong(&error.to_string()))?;
    let (Some(host), Some(port)) = (uri.host(), uri.port_u16()) else {
        return Err(wrong("expected a URL of the form http://HOST:PORT"));
    };
    let request = Request::get("/dump").header("host", format!("{host}:{port}")).body(Empty::<Bytes>::new());
    // Only URLs and headers put an IPv6 address in brackets.
    let host = host.trim_matches(['[', ']']);
    let stream = TcpStream::connect((host, port)).await.map_err(|error| wrong(&error.to_string()))?;
    let socket = stream.as_fd().try_clone_to_owned()?;
    let has_certificate = uri.scheme_str() == Some("https");
    let users = if has_certificate || arguments.allow_all_users { Users::All } else { Users::Owner };
    let stream: Box<dyn Stream> = match (uri.scheme_str(), arguments.certificates.load()?) {
        (Some("https"), Some(tls)) => {
            let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
            Box::new(TlsConnector::from(tls.client).connect(name, stream).await?)
        }
        (Some("https"), None) => return Err(wrong("pass --tls-authority, --tls-certificate and --tls-key")),
        _ => Box::new(stream),
    };
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    tokio::spawn(connection);
    let response = sender.send_request(request.map_err(io::Error::other)?).await.map_err(io::Error::other)?;
    // Any user can listen on a free port. A connection has no user until it is accepted, so this waits for the answer.
    users.admit(socket).map_err(|refusal| {
        wrong(&format!(
            "this may not be your member ({refusal}). Run `dump` as the member's user, use certificates, or pass \
             --allow-all-users"
        ))
    })?;
    let status = response.status();
    let mut body = response.into_body();
    if status != StatusCode::OK {
        let answer = body.collect().await.map_err(io::Error::other)?.to_bytes();
        return Err(wrong(&format!("{status}: {}", String::from_utf8_lossy(&answer))));
    }
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| wrong(&format!("the download was interrupted: {error}")))?;
        write(frame.data_ref().map_or(&[], |piece| piece))?;
    }
    Ok(())
}

/// A connection, with TLS or without.
trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// The log of a stopped member.
struct Log {
    store: WalStore,
    queue: DiskQueue,
    disk: FileDisk,
}

impl Log {
    fn open(folder: &Path) -> io::Result<(Self, Recovered)> {
        let mut log =
            Self { store: WalStore::default(), queue: DiskQueue::default(), disk: FileDisk::open(folder)? };
        log.store.open(&mut log.queue);
        match log.settle()? {
            StoreEvent::Recovered(recovered) => Ok((log, *recovered)),
            event => Err(io::Error::other(format!("failed to open the log: {event:?}"))),
        }
    }

    /// Carries out the disk requests of the log store until there are none left. Returns the last
    /// event.
    fn settle(&mut self) -> io::Result<StoreEvent> {
        let mut last = StoreEvent::Pending;
        loop {
            self.queue.drain().for_each(|(id, request)| self.disk.submit(id, request));
            let Some((id, result)) = self.disk.poll() else { return Ok(last) };
            let event = self.store.complete(id, result, &mut self.queue).map_err(io::Error::other)?;
            if event != StoreEvent::Pending {
                last = event;
            }
        }
    }
}

/// The data in the folder of a stopped member.
struct Stored {
    /// The store after the entries that the member knows to be committed.
    committed: Kv,
    /// The store after its whole log.
    latest: Kv,
    /// The number of entries between the two.
    uncommitted_entries: usize,
}

/// The store of a stopped member. Says on standard error what it may lack.
///
/// A member stores its commit index only with later entries. So the entries after that index may be
/// acknowledged writes, or writes that another leader has discarded, and only the operator can choose.
fn rescue(folder: &Path, choice: Option<Uncommitted>) -> io::Result<Kv> {
    let Stored { committed, latest, uncommitted_entries } = stored(folder)?;
    let entries = match uncommitted_entries {
        1 => "1 entry".to_owned(),
        count => format!("{count} entries"),
    };
    let tail = format!("{entries} that this member does not know to be committed");
    let (store, treatment) = match choice {
        Some(Uncommitted::Include) => (latest, "includes"),
        Some(Uncommitted::Exclude) => (committed, "leaves out"),
        None if committed.values_after(None).eq(latest.values_after(None)) => {
            (committed, "does not depend on")
        }
        None => {
            let choices = "Such a write may have been acknowledged, or may never have taken effect. To keep \
                           every acknowledged write in this folder, pass `--uncommitted include`. To dump \
                           only what is certain, pass `--uncommitted exclude`";
            return Err(named(folder, &format!("the data depends on {tail}. {choices}")));
        }
    };
    if 0 < uncommitted_entries {
        eprintln!("note: the dump {treatment} {tail}");
    }
    eprintln!("note: if this member lagged behind the others, the dump lacks acknowledged writes");
    Ok(store)
}

fn stored(folder: &Path) -> io::Result<Stored> {
    let lock = File::open(folder.join("lock")).map_err(|error| match error.kind() {
        ErrorKind::NotFound | ErrorKind::NotADirectory => {
            named(folder, &"this is not a member's data folder")
        }
        _ => named(folder, &error),
    })?;
    flock(&lock, FlockOperation::NonBlockingLockExclusive).map_err(|error| match error {
        Errno::WOULDBLOCK => named(folder, &"the folder is in use: stop the member, or pass its URL instead"),
        _ => named(folder, &format!("cannot lock the folder: {error}")),
    })?;
    let (_log, recovered) = Log::open(folder).map_err(|error| named(folder, &error))?;
    let mut store = Kv::default();
    if let Some(snapshot) = &recovered.snapshot {
        store.restore(&snapshot.bytes).map_err(|error| named(folder, &error))?;
    }
    let applied = recovered.snapshot.map_or(LogIndex(0), |snapshot| snapshot.meta.last.index);
    let entries = recovered.log.iter().filter(|(id, _)| applied < id.index);
    let (certain, uncertain): (Vec<_>, Vec<_>) = entries.partition(|(id, _)| id.index <= recovered.commit);
    certain.iter().for_each(|(_, entry)| apply(&mut store, &entry.payload));
    let committed = store.clone();
    uncertain.iter().for_each(|(_, entry)| apply(&mut store, &entry.payload));
    Ok(Stored { committed, latest: store, uncommitted_entries: uncertain.len() })
}

fn apply(store: &mut Kv, payload: &Payload) {
    if let Payload::Command(command) = payload
        && let Some((request, command)) = unframe_command(command)
    {
        let _reply = store.apply(request, command);
    }
}

/// Makes the data folder of a member of a new cluster.
///
/// # Errors
/// When the dump is incomplete, or the folder is not empty.
pub(crate) fn restore(arguments: &Restore) -> io::Result<()> {
    let Restore { dump, id, peers, data, .. } = arguments;
    if !peers.contains_key(id) {
        return Err(io::Error::other(format!("{id} must be one of the initial members listed in --peers")));
    }
    if durable::is_mount_point(data) {
        let inside = data.join("data");
        let advice =
            format!("pass a folder inside it, such as --data {}, here and to `serve`", inside.display());
        return Err(named(data, &format!("a mount point cannot be replaced safely: {advice}")));
    }
    let name = dump.display().to_string();
    let values = if name == "-" {
        read("standard input", io::stdin().lock())
    } else {
        read(&name, BufReader::new(File::open(dump).map_err(|error| named(dump, &error))?))
    }?;
    let is_free = match fs::read_dir(data) {
        Ok(mut files) => files.next().is_none(),
        Err(error) if error.kind() == ErrorKind::NotFound => true,
        Err(error) => return Err(named(data, &error)),
    };
    if !is_free {
        return Err(named(data, &"the folder is not empty: a new cluster requires empty data folders"));
    }
    let keys = if values.len() == 1 { "1 key is".to_owned() } else { format!("{} keys are", values.len()) };
    let make = || {
        let parent = folder_of(data);
        durable::create_folder(&parent)?;
        // The folder gets its final name when it is complete.
        let new = tempfile::Builder::new().prefix("unfinished-restore-").tempdir_in(parent)?;
        found(new.path(), peers.keys().copied(), values)?;
        durable::rename(new.path(), data)
    };
    make().map_err(|error| named(data, &error))?;
    println!(
        "{keys} now in {}. Restore the other members too, then start them all with the same --peers",
        data.display()
    );
    Ok(())
}

/// Writes a log that begins with a snapshot of these values, as if the first members had committed
/// it.
fn found(
    folder: &Path,
    voters: impl Iterator<Item = NodeId>,
    values: Vec<(String, String)>,
) -> io::Result<()> {
    let store = values.into_iter().collect::<Kv>();
    let last = EntryId::new(1, 1);
    let configuration = Configuration::of_voters(voters);
    let meta = SnapshotMeta { last, configuration, handle: SnapshotHandle(last.index.0) };
    let (mut log, _) = Log::open(folder)?;
    log.store.save_snapshot(last, &store.snapshot(), &mut log.queue);
    log.settle()?;
    let hard_state = Some(HardState::recovered(Term(1), None));
    let write = Persist { hard_state, commit: last.index, snapshot: Some(meta), entries: None };
    log.store.append(1, &write, &mut log.queue);
    match log.settle()? {
        StoreEvent::Durable(1) => Ok(()),
        event => Err(io::Error::other(format!("failed to write the log: {event:?}"))),
    }
}
