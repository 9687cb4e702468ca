//! Reads reports from etcd's robustness tests.
//!
//! A report has two files per client: `operations.json` lists the client's operations, and
//! `watch.json` lists the changes that it watched. Each file is a sequence of JSON objects.
//!
//! | in the report | interpreted as |
//! |---|---|
//! | `Input`, `Call`, `Output`, `Return` | an operation; `Call` and `Return` are its timestamps in nanoseconds |
//! | a read with an `Error` | ignored |
//! | any other operation with an `Error` | an operation that may take effect at any later time |
//! | such an operation, if a watch returned its value and no other operation wrote that value | an operation that took effect at the watched revision, before the client saw it |
//! | such an operation, if watches covered every revision in the report and it created none of them | ignored |
//! | `Persisted`, `PersistedRevision` | an operation that took effect at that revision |
//! | reads of an older revision, `defragment` and `compact` | ignored, because their responses do not depend on the current state |

// Reports are small, and few programs read them. So the functions with maps, sorts or `serde` are
// `#[inline]`: only a program that calls them compiles them.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use serde::Deserialize;

use super::{Contents, Order, ReadError, ReadProblem, Recording, json};
use crate::{
    history::{ClientId, History},
    specifications::etcd::{Action, Condition, Entry, Found, Input, Output, Range},
};

/// Accumulates the files of a report as they are read.
#[derive(Debug, Default)]
pub struct Report {
    operations: Vec<Asked>,
    watched: Watched,
    contents: Contents,
}

/// The changes that clients watched.
#[derive(Debug, Default)]
struct Watched {
    /// For each key and value: the revisions at which it was written, and when the first client saw
    /// each of them.
    puts: BTreeMap<(String, String), BTreeMap<i64, i64>>,
    /// For each key: the revisions at which it was removed.
    deletes: BTreeMap<String, BTreeSet<i64>>,
    revisions: BTreeSet<i64>,
}

/// An operation that matters for the history.
#[derive(Debug)]
struct Asked {
    client: u64,
    input: Input,
    call: i64,
    end: i64,
    output: Option<Output>,
    line: u64,
}

/// Returns `true` if `text` is a file from an etcd robustness report.
pub fn is_report(text: &str) -> bool {
    let Some(first) = json::first_object(text) else { return false };
    let has = |names: [&str; 2]| names.iter().all(|name| first.contains_key(*name));
    has(["Input", "Call"]) || has(["Request", "Responses"])
}

impl Report {
    /// Parses a file and adds it to the report.
    ///
    /// # Errors
    /// Returns an error for the first object that cannot be parsed.
    #[inline]
    pub fn add(&mut self, text: &str) -> Result<(), ReadError> {
        self.contents.lines += text.lines().count() as u64;
        let mut contents = mem::take(&mut self.contents);
        let read = json::read(text, &mut contents, |contents, line, object: serde_json::Value| {
            let added = if object.get("Responses").is_some() {
                read_object(object).map(|watch| self.watch(watch))
            } else {
                read_object(object).and_then(|operation| self.ask(operation, line, contents))
            };
            added.map_err(|expected| ReadProblem::Syntax { expected })
        });
        self.contents = contents;
        read
    }

    #[inline]
    fn watch(&mut self, watch: Watch) {
        for Response { events, time } in watch.responses.into_iter().flatten() {
            for WatchEvent { r#type, key, value, revision } in events.into_iter().flatten() {
                self.watched.revisions.insert(revision);
                if r#type == "delete-operation" {
                    self.watched.deletes.entry(key).or_default().insert(revision);
                    continue;
                }
                let written = (key, value.content());
                let seen = self.watched.puts.entry(written).or_default().entry(revision).or_insert(time);
                *seen = time.min(*seen);
            }
        }
    }

    fn ask(
        &mut self,
        operation: ReportedOperation,
        line: u64,
        contents: &mut Contents,
    ) -> Result<(), String> {
        let ReportedOperation { client_id: client, input, call, output, end } = operation;
        if end <= call {
            return Err("`Return` to be later than `Call`".to_owned());
        }
        let input = match input.input()? {
            Ok(input) => input,
            Err(what) => {
                contents.leave_out(what, line);
                return Ok(());
            }
        };
        let is_read = matches!(input, Input::Range(_));
        let output = if output.persisted || output.partial_response {
            let revision = if output.persisted { output.persisted_revision } else { output.revision };
            Some(Output::TookEffect(Some(revision).filter(|revision| *revision != 0)))
        } else if output.error.is_empty() {
            Some(output.output(&input)?)
        } else if is_read {
            contents.leave_out("a read that failed", line);
            return Ok(());
        } else {
            None
        };
        self.operations.push(Asked { client, input, call, end, output, line });
        Ok(())
    }

    /// Finds the effects of unanswered operations among the watched changes.
    #[inline]
    fn find_effects(&mut self) {
        let mut writers = BTreeMap::<_, u64>::new();
        for (value, _) in self.operations.iter().flat_map(|asked| written(&asked.input)) {
            *writers.entry(value).or_default() += 1;
        }
        for asked in self.operations.iter_mut().filter(|asked| asked.output.is_none()) {
            let Ok([(written, _)]) = <[_; 1]>::try_from(written(&asked.input)) else { continue };
            let seen = self.watched.puts.get(&written).filter(|revisions| revisions.len() == 1);
            if let Some((&revision, &time)) = seen.and_then(|revisions| revisions.first_key_value())
                && writers[&written] == 1
            {
                asked.output = Some(Output::TookEffect(Some(revision)));
                asked.end = time.max(asked.call + 1);
            }
        }
        self.leave_out_ineffective();
    }

    /// Leaves out unanswered operations without an effect that any answer can show. Each such
    /// effect makes a revision, and clients watched all revisions.
    #[inline]
    fn leave_out_ineffective(&mut self) {
        if (2..=self.last_revision()).any(|revision| !self.watched.revisions.contains(&revision)) {
            return;
        }
        let made: BTreeSet<_> = self.operations.iter().filter_map(Asked::revision_made).collect();
        let removals = |key: &str| {
            let revisions = self.watched.deletes.get(key);
            revisions.is_some_and(|revisions| revisions.iter().any(|revision| !made.contains(revision)))
        };
        let any_removal = self.watched.deletes.keys().any(|key| removals(key));
        let puts = self.operations.iter().flat_map(|asked| written(&asked.input));
        let used: BTreeSet<_> = puts.map(|(_, lease)| lease).filter(|lease| *lease != 0).collect();
        let may_matter = |input: &Input| match input {
            Input::Range(_) => false,
            Input::Grant(lease) => used.contains(lease),
            Input::Revoke(_) => any_removal,
            Input::Transaction { then, otherwise, .. } => {
                then.iter().chain(otherwise).any(|action| match action {
                    Action::Range(_) => false,
                    Action::Put { key, value, .. } => {
                        self.watched.puts.contains_key(&(key.clone(), value.clone()))
                    }
                    Action::Delete(key) => removals(key),
                })
            }
        };
        let contents = &mut self.contents;
        self.operations.retain(|asked| {
            let is_kept = asked.output.is_some() || may_matter(&asked.input);
            if !is_kept {
                contents.leave_out("an unanswered write whose effect no watch observed", asked.line);
            }
            is_kept
        });
    }

    /// Builds the history from all the files that were added.
    ///
    /// # Errors
    /// Returns an error if there are no operations, or if the files cover only one of several
    /// clients.
    #[inline]
    pub fn finish(mut self) -> Result<Recording<Input, Output>, ReadError> {
        self.assert_whole()?;
        self.find_effects();
        self.operations.sort_by_key(|asked| asked.call);
        let mut history = History::default();
        let mut busy_until = BTreeMap::new();
        let mut next_client = self.operations.iter().map(|asked| asked.client + 1).max().unwrap_or(0);
        let at = |time: i64| u64::try_from(time).unwrap_or(0);
        for Asked { mut client, input, call, end, output, .. } in self.operations {
            // The client's previous operation may still be open here, because it was seen to take
            // effect later. The client no longer waits for it, so the new operation is recorded
            // under a new client.
            if busy_until.get(&client).is_some_and(|until| call < *until) {
                client = next_client;
                next_client += 1;
            }
            busy_until.insert(client, end);
            let id = history.invoke(ClientId(client), input, at(call)).expect("the client is free");
            let ended = match output {
                Some(output) => history.complete(id, output, at(end)),
                None => history.abandon(id),
            };
            ended.expect("it ends once");
        }
        let recording = Recording::new(history, self.contents)?.by_time()?;
        // A report has no order of its own.
        Ok(Recording { disorder_ns: 0, order: Order::File, ..recording })
    }

    /// Refuses the operations of a single client, if their answers show changes by others.
    #[inline]
    fn assert_whole(&self) -> Result<(), ReadError> {
        let Some(Asked { client, .. }) = self.operations.first() else { return Ok(()) };
        if self.operations.iter().any(|asked| asked.client != *client) {
            return Ok(());
        }
        let made: BTreeSet<_> = self.operations.iter().filter_map(Asked::revision_made).collect();
        // The answer to a revocation does not say whether keys went with the lease.
        let unknown = self.operations.iter().filter(|Asked { input, output, .. }| {
            matches!((input, output), (Input::Revoke(_), _) | (_, None | Some(Output::TookEffect(None))))
        });
        let mut others = (2..=self.last_revision()).filter(|revision| !made.contains(revision));
        others.nth(unknown.count()).map_or(Ok(()), |revision| {
            let expected = format!(
                "operations from all clients, but these are only from client {client}, and a different \
                 client created revision {revision}; run the check on the whole report folder"
            );
            Err(ReadError::new(1, "", ReadProblem::Syntax { expected }))
        })
    }

    /// The latest revision in any answer.
    fn last_revision(&self) -> i64 {
        let told = self.operations.iter().filter_map(|asked| match asked.output {
            Some(Output::Answer { revision, .. } | Output::TookEffect(Some(revision))) => Some(revision),
            Some(Output::TookEffect(None)) | None => None,
        });
        told.max().unwrap_or(0)
    }
}

impl Asked {
    /// The revision that an answered operation made.
    fn revision_made(&self) -> Option<i64> {
        let (revision, succeeded, results) = match self.output.as_ref()? {
            Output::TookEffect(revision) => return *revision,
            Output::Answer { revision, succeeded, results } => (revision, succeeded, results),
        };
        let Input::Transaction { then, otherwise, .. } = &self.input else { return None };
        let actions = if *succeeded { then } else { otherwise };
        let has_put = actions.iter().any(|action| matches!(action, Action::Put { .. }));
        (has_put || results.iter().any(|found| 0 < found.deleted)).then_some(*revision)
    }
}

/// The keys and values that an operation may write, each with its lease.
fn written(input: &Input) -> Vec<((String, String), i64)> {
    let Input::Transaction { then, otherwise, .. } = input else { return Vec::new() };
    let puts = then.iter().chain(otherwise).filter_map(|action| match action {
        Action::Put { key, value, lease } => Some(((key.clone(), value.clone()), *lease)),
        Action::Range(_) | Action::Delete(_) => None,
    });
    puts.collect()
}

fn read_object<T: serde::de::DeserializeOwned>(object: serde_json::Value) -> Result<T, String> {
    serde_json::from_value(object)
        .map_err(|error| format!("an operation or a watch from etcd's robustness tests ({error})"))
}

// Lists are optional, since Go writes `null` for an empty one.

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ReportedOperation {
    client_id: u64,
    input: Request,
    call: i64,
    output: Answer,
    #[serde(rename = "Return")]
    end: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Watch {
    responses: Option<Vec<Response>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Response {
    events: Option<Vec<WatchEvent>>,
    time: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct WatchEvent {
    #[serde(default)]
    r#type: String,
    key: String,
    #[serde(default)]
    value: ValueOrHash,
    revision: i64,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ValueOrHash {
    value: String,
    hash: u32,
}

/// Reads and watches replace values of at least this many bytes with a hash.
const HASHED_BYTES: usize = 20;

impl ValueOrHash {
    /// The text for comparisons. Long values are replaced with their hash, because transactions are
    /// recorded with whole values.
    fn content(self) -> String {
        match self {
            Self { value, hash: 0 } if value.len() < HASHED_BYTES => value,
            Self { value, hash: 0 } => format!("#{:08x}", fnv1a(&value)),
            Self { value: _, hash } => format!("#{hash:08x}"),
        }
    }
}

/// The FNV-1a hash with 32 bits (Fowler, Noll and Vo).
fn fnv1a(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Request {
    r#type: String,
    range: Option<RangeRequest>,
    txn: Option<Transaction>,
    lease_grant: Option<Lease>,
    lease_revoke: Option<Lease>,
}

#[derive(Deserialize)]
struct Lease {
    #[serde(rename = "LeaseID")]
    id: i64,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct RangeRequest {
    start: String,
    end: String,
    limit: u64,
    keys_only: bool,
    revision: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Transaction {
    conditions: Option<Vec<Expected>>,
    operations_on_success: Option<Vec<TransactionPart>>,
    operations_on_failure: Option<Vec<TransactionPart>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Expected {
    key: String,
    #[serde(default)]
    expected_revision: i64,
    #[serde(default)]
    expected_version: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct TransactionPart {
    r#type: String,
    #[serde(default)]
    range: RangeRequest,
    put: Option<Put>,
    delete: Option<Delete>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Put {
    key: String,
    value: ValueOrHash,
    #[serde(default, rename = "LeaseID")]
    lease: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Delete {
    key: String,
}

impl From<RangeRequest> for Range {
    fn from(RangeRequest { start, end, limit, keys_only, revision: _ }: RangeRequest) -> Self {
        Self { start, end, limit, keys_only }
    }
}

impl Request {
    /// The operation, or why it does not matter for the history.
    fn input(self) -> Result<Result<Input, &'static str>, String> {
        let missing = || format!("the fields required for a `{}` request", self.r#type);
        Ok(Ok(match self.r#type.as_str() {
            "range" => match self.range.ok_or_else(missing)? {
                RangeRequest { revision: 1.., .. } => return Ok(Err("a read of an older revision")),
                range => Input::Range(range.into()),
            },
            "txn" => {
                let txn = self.txn.ok_or_else(missing)?;
                let conditions = txn.conditions.into_iter().flatten().map(|expected| Condition {
                    key: expected.key,
                    version: expected.expected_version,
                    revision: expected.expected_revision,
                });
                let actions = |parts: Option<Vec<TransactionPart>>| {
                    parts.into_iter().flatten().map(TransactionPart::action).collect::<Result<_, _>>()
                };
                Input::Transaction {
                    conditions: conditions.collect(),
                    then: actions(txn.operations_on_success)?,
                    otherwise: actions(txn.operations_on_failure)?,
                }
            }
            "leaseGrant" => Input::Grant(self.lease_grant.ok_or_else(missing)?.id),
            "leaseRevoke" => Input::Revoke(self.lease_revoke.ok_or_else(missing)?.id),
            "defragment" | "compact" => return Ok(Err("a request that changes no key")),
            other => return Err(format!("a known request type, found `{other}`")),
        }))
    }
}

impl TransactionPart {
    fn action(self) -> Result<Action, String> {
        match (self.r#type.as_str(), self.put, self.delete) {
            ("range-operation", ..) => Ok(Action::Range(self.range.into())),
            ("put-operation", Some(Put { key, value, lease }), _) => {
                Ok(Action::Put { key, value: value.content(), lease })
            }
            ("delete-operation", _, Some(Delete { key })) => Ok(Action::Delete(key)),
            (other, ..) => Err(format!("a known operation type, found `{other}`")),
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Answer {
    txn: Option<Results>,
    range: Option<Told>,
    #[serde(default)]
    revision: i64,
    #[serde(default)]
    persisted: bool,
    #[serde(default)]
    persisted_revision: i64,
    /// Older reports have this instead of `persisted`.
    #[serde(default)]
    partial_response: bool,
    #[serde(default)]
    error: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Results {
    failure: bool,
    results: Option<Vec<Told>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Told {
    #[serde(rename = "KVs")]
    entries: Option<Vec<ReportedEntry>>,
    count: u64,
    deleted: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ReportedEntry {
    key: String,
    #[serde(default)]
    value: ValueOrHash,
    #[serde(default)]
    mod_revision: i64,
    #[serde(default)]
    version: i64,
}

impl From<Told> for Found {
    fn from(Told { entries, count, deleted }: Told) -> Self {
        let entry = |ReportedEntry { key, value, mod_revision: revision, version }| {
            (key, Entry { value: ValueOrHash::content(value), revision, version })
        };
        Self { entries: entries.into_iter().flatten().map(entry).collect(), count, deleted }
    }
}

impl Answer {
    /// The answer. If a field that the request must get is missing, this is a mistake in the
    /// recording, not a violation.
    fn output(self, input: &Input) -> Result<Output, String> {
        let (succeeded, results) = match (input, self.txn, self.range) {
            (Input::Range(_), _, Some(range)) => (true, vec![range]),
            (Input::Transaction { .. }, Some(Results { failure, results }), _) => {
                (!failure, results.unwrap_or_default())
            }
            (Input::Grant(_) | Input::Revoke(_), ..) => (true, Vec::new()),
            (Input::Range(_), ..) => {
                return Err("a `Range` or an `Error` in the `Output` of a range request".to_owned());
            }
            (Input::Transaction { .. }, ..) => {
                return Err("a `Txn` or an `Error` in the `Output` of a transaction".to_owned());
            }
        };
        let results = results.into_iter().map(Found::from).collect();
        Ok(Output::Answer { revision: self.revision, succeeded, results })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        check,
        specifications::etcd::Etcd,
        verdict::{Budget, Verdict},
    };

    /// An operation in Go's JSON.
    fn operation(client: u64, [call, end]: [u64; 2], input: &str, output: &str) -> String {
        format!(
            r#"{{"ClientId": {client}, "Input": {{"LeaseGrant": null, {input}}}, "Call": {call},
                "Output": {{"LeaseGrant": null, {output}}}, "Return": {end}}}"#
        ) + "\n"
    }

    fn put(client: u64, times: [u64; 2], value: &str, output: &str) -> String {
        let input = format!(
            r#""Type": "txn", "Range": null, "Txn": {{"Conditions": null, "OperationsOnFailure": null, "OperationsOnSuccess": [
               {{"Type": "put-operation", "Range": {{"Start": "", "End": "", "Limit": 0}},
                "Put": {{"Key": "x", "Value": {{"Value": "{value}"}}, "LeaseID": 0}}, "Delete": {{"Key": ""}}}}]}}"#
        );
        operation(client, times, &input, output)
    }

    fn get(client: u64, times: [u64; 2], revision: u64, held: &str) -> String {
        let input = r#""Type": "range", "Range": {"Start": "x", "End": "", "Limit": 0, "Revision": 0}"#;
        let output = format!(
            r#""Range": {{"KVs": [{{"Key": "x", "Value": {{"Value": "{held}"}}, "ModRevision": {revision}, "Version": 1}}], "Count": 1}},
               "Revision": {revision}"#
        );
        operation(client, times, input, &output)
    }

    fn judge(files: &[&str]) -> Result<usize, Vec<u64>> {
        let mut report = Report::default();
        for file in files {
            report.add(file).unwrap_or_else(|error| panic!("{error}"));
        }
        let history = report.finish().unwrap().history;
        match check(&Etcd, &history, Budget::default()).verdict {
            Verdict::Linearizable { witness } => Ok(witness.len()),
            Verdict::Violation(violation) => Err(violation.core.iter().map(|id| id.0).collect()),
            verdict @ Verdict::Unknown { .. } => panic!("{verdict}"),
        }
    }

    const WRITTEN: &str =
        r#""Txn": {"Failure": false, "Results": [{"KVs": null, "Count": 0, "Deleted": 0}]}, "Revision": 2"#;
    const FAILED: &str = r#""Txn": null, "Error": "context deadline exceeded""#;

    #[test]
    fn reports_are_judged_with_revisions() {
        let one = put(1, [1, 3], "a", WRITTEN) + &get(1, [5, 6], 2, "a");
        assert_eq!(judge(&[&one, &get(2, [2, 4], 2, "a")]), Ok(3));
        assert!(judge(&[&one, &get(2, [7, 8], 2, "b")]).is_err());
        assert!(judge(&[&one, &get(2, [7, 8], 3, "a")]).is_err());
        // An operation with an error may have taken effect, even later.
        let failed = put(2, [4, 5], "b", FAILED);
        let version = get(3, [7, 8], 3, "b").replace("\"Version\": 1", "\"Version\": 2");
        assert_eq!(judge(&[&one, &failed, &version]), Ok(4));
        assert_eq!(judge(&[&one, &failed]), Ok(2));
    }

    #[test]
    fn watch_events_show_when_an_operation_took_effect() {
        let one = put(1, [1, 3], "a", WRITTEN);
        let failed = put(2, [4, 5], "b", FAILED);
        let watch = r#"{"Request": {"Key": ""}, "Responses": [{"Events": [
            {"Type": "put-operation", "Key": "x", "Value": {"Value": "b"}, "Revision": 3}], "Time": 9}]}"#;
        assert_eq!(judge(&[&one, &failed, watch]), Ok(2));
        // After that, a read must not find the old value.
        let stale = get(3, [10, 11], 2, "a");
        assert!(judge(&[&one, &failed, &stale, watch]).is_err());
        assert_eq!(judge(&[&one, &failed, &stale]), Ok(2));
        // If no revision shows its effect, it is left out.
        let watch = watch.replace("\"b\"}, \"Revision\": 3", "\"a\"}, \"Revision\": 2");
        let mut report = Report::default();
        for file in [&one, &failed, &stale, &watch] {
            report.add(file).unwrap();
        }
        let recording = report.finish().unwrap();
        assert_eq!((recording.history.operations().len(), recording.contents.left_out[0].count), (2, 1));
    }

    #[test]
    fn a_single_client_may_revoke_a_lease() {
        let revoke = operation(
            1,
            [4, 5],
            r#""Type": "leaseRevoke", "LeaseRevoke": {"LeaseID": 7}"#,
            "\"Revision\": 3",
        );
        let finish = |text: &str| {
            let mut report = Report::default();
            report.add(text).unwrap();
            report.finish().map(|recording| recording.history.operations().len())
        };
        let one = put(1, [1, 3], "a", WRITTEN);
        assert_eq!(finish(&(one.clone() + &revoke)), Ok(2));
        assert!(finish(&(one + &get(1, [4, 5], 3, "b"))).is_err());
    }

    #[test]
    fn values_may_be_hashed_or_omitted() {
        // Test vectors by the authors of the hash.
        assert_eq!(["", "a", "foobar"].map(fnv1a), [0x811c_9dc5, 0xe40c_292c, 0xbf9c_f968]);
        let (short, long) = ("nineteen characters", "twenty characters it");
        let hashed = |value: &str, hash: u32| {
            get(2, [5, 6], 2, "?")
                .replace(r#"{"Value": "?"}"#, &format!(r#"{{"Value": "{value}", "Hash": {hash}}}"#))
        };
        assert_eq!(judge(&[&put(1, [1, 3], short, WRITTEN), &hashed(short, 0)]), Ok(2));
        assert_eq!(judge(&[&put(1, [1, 3], long, WRITTEN), &hashed("", fnv1a(long))]), Ok(2));
        assert!(judge(&[&put(1, [1, 3], long, WRITTEN), &hashed("", 7)]).is_err());
        let keys_only = get(2, [5, 6], 2, "").replace(r#""Limit": 0"#, r#""Limit": 0, "KeysOnly": true"#);
        assert_eq!(judge(&[&put(1, [1, 3], long, WRITTEN), &keys_only]), Ok(2));
        assert!(judge(&[&put(1, [1, 3], long, WRITTEN), &get(2, [5, 6], 2, "")]).is_err());
    }

    #[test]
    fn a_report_with_a_mistake_is_refused() {
        let range = r#""Type": "range", "Range": {"Start": "x"}"#;
        for (text, expected) in [
            (operation(1, [1, 2], range, "\"Revision\": 1"), "a `Range` or an `Error`"),
            (put(1, [1, 2], "a", "\"Txn\": null, \"Revision\": 2"), "a `Txn` or an `Error`"),
            (operation(1, [1, 2], r#""Type": "move""#, "\"Revision\": 1"), "a known request type"),
            (
                operation(1, [2, 2], r#""Type": "range""#, "\"Revision\": 1"),
                "`Return` to be later than `Call`",
            ),
            (r#"{"ClientId": 1}"#.to_owned() + "\n", "an operation or a watch"),
        ] {
            let error = Report::default().add(&text).expect_err(expected).to_string();
            assert!(error.starts_with(&format!("line 1: expected {expected}")), "{error}");
        }
    }
}
