//! Facts about a server's disk. Its auditors read each change, and the server must be able to start from it at any time.

use wavetank_process::raft_core::{LogIndex, NodeId};

use super::Checker;
use crate::checking::{
    audit::{Advance, Images},
    checks::{About, BrokenInvariant, Fact, FailureCause, Found, Inspector, ObservedServer},
    facts::FileWrite,
    names,
    servers::ObservedServers,
};

/// The symptom of a server that could not start from its disk.
pub(crate) const START_FAILS: &str = "start-fails";

impl Checker {
    pub(super) fn note_write(
        &mut self,
        id: NodeId,
        write: &FileWrite<'_>,
        servers: &mut ObservedServers,
        process: Option<&dyn Inspector>,
    ) {
        let FileWrite { file, offset, bytes, files } = *write;
        let Some(written) = &mut servers.get_mut(id).written else { return };
        let advance = written.advance(files);
        let unreadable = written.is_unreadable(file, offset, bytes).then(|| {
            let flaw = written.flaw(bytes).map(|flaw| format!(", because {flaw}")).unwrap_or_default();
            format!(
                "{id} wrote a record to `{}` that cannot be read back{flaw}: a restart would only recover the log \
                 up to {}",
                file.as_str(),
                written.state().last()
            )
        });
        self.check_written(id, &advance, servers, process);
        if let Some(message) = unreadable {
            self.find_failed_recovery(id, "record-unreadable", None, message);
        }
    }

    pub(super) fn note_changed_files(
        &mut self,
        id: NodeId,
        files: &dyn Images,
        servers: &mut ObservedServers,
        process: Option<&dyn Inspector>,
    ) {
        let Some(written) = &mut servers.get_mut(id).written else { return };
        let advance = written.advance(files);
        self.check_written(id, &advance, servers, process);
    }

    /// Passes a write to the checks, if the auditor has found a new record in it.
    fn check_written(
        &mut self,
        id: NodeId,
        advance: &Advance,
        servers: &mut ObservedServers,
        process: Option<&dyn Inspector>,
    ) {
        if 0 < advance.frames {
            servers.get_mut(id).log_changes += 1;
            let kept = advance.truncated_to.and_then(LogIndex::previous);
            self.check(&Fact::Wrote { kept }, id, servers, process);
        }
    }

    pub(super) fn check_kill(
        &mut self,
        server: &ObservedServer,
        files: &dyn Images,
        next_operation: &dyn Fn() -> String,
    ) {
        if let Some(written) = &server.written
            && let Err(reason) = written.try_start(files)
        {
            self.find_failed_start(
                server.id,
                &format!("were killed before it {}", next_operation()),
                &reason,
            );
        }
    }

    pub(super) fn note_sync(&mut self, server: &mut ObservedServer, files: &dyn Images) {
        let Some(durable) = &mut server.durable else { return };
        let advance = durable.advance(files);
        if let Some(words) = durable.unsupported() {
            let about = About::default().servers([server.id]);
            return self.findings.push(Found::violation(
                names::UNSUPPORTED,
                words.to_owned(),
                FailureCause::Unsupported,
                about,
            ));
        }
        if let Some(reason) = &advance.illegible {
            self.find_failed_start(server.id, "lost power now", reason);
        }
        server.log_changes += u64::from(0 < advance.frames);
    }

    /// Reads the disk with new auditors. What the old ones have read may no longer be there.
    pub(super) fn reread_disk(
        &mut self,
        server: &mut ObservedServer,
        cached: &dyn Images,
        durable: &dyn Images,
    ) {
        server.observation = None;
        if let Some(auditor) = &mut server.written {
            *auditor = auditor.fresh().into();
            if let Some(reason) = auditor.advance(cached).illegible {
                self.find_failed_start(server.id, "were booted now", &reason);
            }
        }
        if let Some(auditor) = &mut server.durable {
            *auditor = auditor.fresh().into();
            auditor.advance(durable);
        }
    }

    /// The server could not start if this happened.
    #[cold]
    fn find_failed_start(&mut self, id: NodeId, happened: &str, reason: &str) {
        let message = format!("if {id} {happened}, it would fail to start: {reason}");
        self.find_failed_recovery(id, START_FAILS, Some(reason), message);
    }

    #[cold]
    fn find_failed_recovery(&mut self, id: NodeId, symptom: &str, error: Option<&str>, message: String) {
        let cause = FailureCause::Invariant(BrokenInvariant {
            symptom: Some(symptom.to_owned()),
            error: error.map(str::to_owned),
            ..BrokenInvariant::default()
        });
        self.findings.push(Found::violation(names::RECOVERY, message, cause, About::default().servers([id])));
    }
}
