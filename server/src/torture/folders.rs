//! Simulates operator errors: starting a member with the wrong data folder, or with different
//! initial members in `--peers`.
//!
//! The member must either refuse to serve and explain what to do, or serve without losing any data.
//! The other members keep running and may need its vote. If the member refuses, the test restores
//! its original folder, as an operator would. Otherwise, the member keeps the folder it was started
//! with.

use std::{collections::BTreeMap, fs, io, path::Path, time::Duration};

use tokio::time::{Instant, sleep};

use super::{Cluster, clients::Recorder, faults::Fault, locked};
use crate::cluster::{Machine, Place, Server, free_address, serves};

/// How long a member may take to refuse or to serve. All other members run.
const DECIDES: Duration = Duration::from_secs(30);

impl<S: Server> Cluster<S> {
    /// Starts a member in a wrong way. Returns whether this was possible with this server. Also
    /// returns whether the member has refused to serve or, with other founders, has served as
    /// before.
    pub(super) async fn start_wrongly(
        &mut self,
        member: usize,
        fault: Fault,
        recorder: &Recorder,
    ) -> io::Result<(bool, bool)> {
        let Some(refusal) = S::REFUSAL else { return Ok((false, false)) };
        let place = locked(&self.machines)[member - 1].place.clone();
        let mut client = self.server.client(place.clients);
        let mut wrong = Place { folder: place.folder.join("wrong"), ..place.clone() };
        if wrong.folder.exists() {
            fs::remove_dir_all(&wrong.folder)?;
        }
        match fault {
            Fault::ForeignFolder => self.found_another_cluster(&wrong).await?,
            Fault::OldFolder => {
                locked(&self.machines)[member - 1].kill();
                copy(&place.folder, &wrong.folder)?;
                self.start_all()?;
                // The copy is outdated as soon as the member has acknowledged a new entry.
                if !serves(&mut client, "after-the-copy", Duration::from_secs(20)).await {
                    return Ok((false, false));
                }
            }
            Fault::OtherFounders => {
                wrong.folder.clone_from(&place.folder);
                let stays = self.below(1 << self.founders.len());
                wrong.founders.retain(|id, _| *id == member || stays >> (id - 1) & 1 == 1);
                wrong.founders.insert(1_000, free_address()?);
            }
            _ => (),
        }
        let refusals = {
            let machine = &mut locked(&self.machines)[member - 1];
            machine.kill();
            machine.place = wrong.clone();
            let refusals = machine.count_written(refusal);
            machine.start(&self.server)?;
            refusals
        };
        let (mut has_refused, mut has_served) = (false, false);
        let deadline = Instant::now() + DECIDES;
        while !has_served && !has_refused && Instant::now() < deadline {
            has_served = serves(&mut client, "wrong", Duration::from_millis(100)).await;
            let machine = &mut locked(&self.machines)[member - 1];
            has_refused = !machine.runs() && refusals < machine.count_written(refusal);
        }
        // In half of the cases the others now need its vote.
        if self.below(2) == 0 {
            self.kill_leader(recorder);
            sleep(Duration::from_secs(1)).await;
        }
        let machine = &mut locked(&self.machines)[member - 1];
        machine.kill();
        machine.place = if has_refused { place } else { Place { folder: wrong.folder, ..place } };
        Ok((true, has_refused || has_served && fault == Fault::OtherFounders))
    }

    /// Fills a folder with the data of a member that has the same id in another cluster.
    async fn found_another_cluster(&self, place: &Place) -> io::Result<()> {
        let listen = free_address()?;
        let founders = BTreeMap::from([(place.member, listen)]);
        let other = Place { clients: free_address()?, listen, founders, ..place.clone() };
        let mut client = self.server.client(other.clients);
        let mut machine = Machine::new(other, self.logs.join("another.log"));
        machine.start(&self.server)?;
        if serves(&mut client, "theirs", Duration::from_secs(20)).await {
            Ok(())
        } else {
            Err(io::Error::other("the second cluster is not serving: see another.log"))
        }
    }
}

/// Copies the files of a folder, but not its subfolders.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for file in fs::read_dir(from)? {
        let file = file?;
        if file.file_type()?.is_file() {
            fs::write(to.join(file.file_name()), fs::read(file.path())?)?;
        }
    }
    Ok(())
}
