//! Tracks the entries that a cluster commits in each step of a scenario. These are the same for
//! every correct implementation, regardless of which server is the leader.

use std::collections::BTreeMap;

use serde_json::Value;

/// The logs of all servers, and the highest known commit index.
#[derive(Debug, Default)]
pub(super) struct Committed {
    servers: BTreeMap<u64, Server>,
    told: u64,
}

#[derive(Debug, Default)]
struct Server {
    /// The entries of the server's log as text, by index. Compacted entries stay here.
    log: BTreeMap<u64, String>,
    commit: u64,
}

impl Committed {
    /// Reads a line of a trace.
    pub(super) fn note(&mut self, line: &Value) {
        let Some(server) = line["server"].as_u64() else { return };
        match line["kind"].as_str() {
            Some("state") => {
                self.servers.entry(server).or_default().commit = line["commit"].as_u64().unwrap_or_default();
            }
            Some("entries") if line["durable"] == false => {
                let log = &mut self.servers.entry(server).or_default().log;
                let kept = line["kept"].as_u64().unwrap_or_default();
                log.split_off(&(kept + 1));
                let entries = line["entries"].as_array().into_iter().flatten();
                let words = entries.map(|entry| entry["words"].as_str().unwrap_or_default().to_owned());
                log.extend((kept + 1..).zip(words));
            }
            _ => (),
        }
    }

    /// What was committed since the last call, as far as the logs show it.
    pub(super) fn take_news(&mut self) -> String {
        let from = self.told + 1;
        self.told = self.servers.values().map(|server| server.commit).fold(self.told, u64::max);
        // A server that received a snapshot does not show the entries in it, so another server's
        // log is used.
        let words = |index: u64| {
            let mut knowing = self.servers.values().filter(|server| index <= server.commit);
            knowing.find_map(|server| server.log.get(&index))
        };
        let news =
            (from..=self.told).filter_map(|index| words(index).map(|words| format!("{index} {words}")));
        news.collect::<Vec<_>>().join(", ")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_entry_is_reported_once_as_it_was_committed() {
        let mut committed = Committed::default();
        let entries = |server: u64, kept: u64, words: &[&str]| {
            let entries = words.iter().map(|words| json!({"term": 1, "words": words})).collect::<Vec<_>>();
            json!({"kind": "entries", "durable": false, "server": server, "kept": kept, "entries": entries})
        };
        let commits = |server: u64, commit: u64| json!({"kind": "state", "server": server, "commit": commit});
        committed.note(&entries(1, 0, &["no-op", "put x=1"]));
        committed.note(&entries(2, 0, &["no-op"]));
        assert_eq!(committed.take_news(), "", "nothing is committed");
        committed.note(&entries(1, 1, &["put x=2"]));
        committed.note(&commits(1, 2));
        committed.note(&commits(2, 1));
        assert_eq!(committed.take_news(), "1 no-op, 2 put x=2");
        committed.note(&entries(2, 1, &["put x=2"]));
        committed.note(&commits(2, 2));
        assert_eq!(committed.take_news(), "", "it was told");
        committed.note(&entries(2, 2, &["put x=3"]));
        committed.note(&commits(1, 3));
        committed.note(&commits(2, 3));
        assert_eq!(committed.take_news(), "3 put x=3", "the first has only a snapshot of it");
    }
}
