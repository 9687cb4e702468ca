//! Injects the faults for `torture` and tracks whether they took effect.

use std::{collections::BTreeMap, fmt, io, time::Duration};

use rand_chacha::{ChaCha8Rng, rand_core::Rng as _};
use tokio::time::sleep;

use super::{COMES_BACK, Cluster, clients::Recorder, locked};
use crate::cluster::{Client as _, Promised, Server, free_address, serves};

/// A fault that can be injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    /// A process is killed with SIGKILL.
    Kill,
    /// A member loses power.
    LosePower,
    /// All members lose power at once.
    LoseAllPower,
    /// A member loses power when it has just sent a promise, and the receiver of the promise is cut
    /// off.
    LosePowerAfterPromise,
    /// The same with a vote as the promise. The leader is killed first, so that there is an
    /// election.
    LosePowerAfterVote,
    /// A process is paused.
    Freeze,
    /// A member can neither receive nor send anything.
    Isolate,
    /// One member gets nothing from another one.
    CutOneWay,
    /// Everything that a member sends takes longer.
    Slow,
    /// A disk is full.
    FillDisk,
    /// A disk reports an error for one sync, and has not written the data.
    FailSync,
    /// A disk answers no write and no sync. The other members have to serve all the same.
    HangDisk,
    /// Another server joins, and is removed again.
    ChangeMembers,
    /// A member is started with an empty folder, as after a lost disk.
    EmptyFolder,
    /// A member is started with the folder of another cluster.
    ForeignFolder,
    /// A member is started with an older copy of its folder.
    OldFolder,
    /// A member is started with other founders in `--peers` than the cluster had.
    OtherFounders,
}

const FAULTS: [(Fault, &str); 17] = [
    (Fault::Kill, "kill -9"),
    (Fault::LosePower, "loss of power"),
    (Fault::LoseAllPower, "loss of power everywhere"),
    (Fault::LosePowerAfterPromise, "loss of power after a promise"),
    (Fault::LosePowerAfterVote, "loss of power in an election"),
    (Fault::Freeze, "freeze"),
    (Fault::Isolate, "isolation"),
    (Fault::CutOneWay, "link cut one way"),
    (Fault::Slow, "slow links"),
    (Fault::FillDisk, "full disk"),
    (Fault::FailSync, "failed sync"),
    (Fault::HangDisk, "hanging disk"),
    (Fault::ChangeMembers, "membership change"),
    (Fault::EmptyFolder, "empty folder, known id"),
    (Fault::ForeignFolder, "folder of another cluster"),
    (Fault::OldFolder, "older copy of the folder"),
    (Fault::OtherFounders, "other founding members"),
];

impl Fault {
    pub(super) fn draw(random: &mut ChaCha8Rng) -> Self {
        FAULTS[random.next_u64() as usize % FAULTS.len()].0
    }

    fn needs_disks(self) -> bool {
        use Fault::{
            FailSync, FillDisk, HangDisk, LoseAllPower, LosePower, LosePowerAfterPromise, LosePowerAfterVote,
        };
        let power_losses = [LosePower, LoseAllPower, LosePowerAfterPromise, LosePowerAfterVote];
        power_losses.contains(&self) || matches!(self, FillDisk | FailSync | HangDisk)
    }
}

/// How often each fault was chosen, was injected, and has taken effect.
#[derive(Debug, Default)]
pub(super) struct Counts(BTreeMap<Fault, [u64; 3]>);

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:32}{:>8}{:>8}{:>11}", "", "armed", "struck", "effective")?;
        for (fault, name) in FAULTS {
            let [armed, struck, effective] = self.0.get(&fault).copied().unwrap_or_default();
            write!(f, "\n{name:32}{armed:>8}{struck:>8}{effective:>11}")?;
        }
        Ok(())
    }
}

impl<S: Server> Cluster<S> {
    /// Injects a fault for a while, and then heals it.
    pub(super) async fn strike(&mut self, fault: Fault, recorder: &Recorder) -> io::Result<()> {
        let members = self.founders.len();
        let victim = 1 + self.below(members as u64) as usize;
        let other = 1 + (victim + self.below(members.max(2) as u64 - 1) as usize) % members;
        let lasts = Duration::from_millis(300 + self.below(1_500));
        let name = format!(
            "n{victim}: {}",
            FAULTS.iter().find(|(known, _)| *known == fault).map_or("", |(_, name)| name)
        );
        let count = self.counts.0.entry(fault).or_default();
        count[0] += 1;
        let disks = self.disks.clone();
        if fault.needs_disks() && disks.is_none() {
            return Ok(());
        }
        recorder.note(name.clone(), None);
        let effects = || disks.as_ref().map(|disks| disks.effects()).unwrap_or_default();
        let before = (recorder.answered(), self.links.delayed(), effects());
        let has_served = |recorder: &Recorder| before.0 < recorder.answered();
        let (struck, effective) = match fault {
            Fault::Kill => {
                let struck = locked(&self.machines)[victim - 1].kill();
                sleep(lasts).await;
                (struck, has_served(recorder))
            }
            Fault::LosePower => {
                let lost = self.lose_power(victim);
                sleep(lasts).await;
                (true, 0 < lost)
            }
            Fault::LoseAllPower => {
                let lost = (1..=members).map(|member| self.lose_power(member)).sum::<usize>();
                (true, 0 < lost)
            }
            Fault::LosePowerAfterPromise | Fault::LosePowerAfterVote => {
                let what = if fault == Fault::LosePowerAfterVote {
                    self.kill_leader(recorder);
                    Promised::Vote
                } else {
                    Promised::Entries
                };
                *locked(&self.power_cut) = Some((victim, what));
                for _ in 0..60 {
                    sleep(Duration::from_millis(50)).await;
                    if locked(&self.power_cut).is_none() {
                        break;
                    }
                }
                let struck = locked(&self.power_cut).take().is_none();
                // The other members continue without the receiver of the promise. Wait until they
                // have a leader and serve.
                self.start_all()?;
                let then = recorder.answered();
                for _ in 0..80 {
                    sleep(Duration::from_millis(100)).await;
                    if then + 20 < recorder.answered() {
                        break;
                    }
                }
                sleep(lasts).await;
                (struck, struck && has_served(recorder))
            }
            Fault::Freeze => {
                locked(&self.machines)[victim - 1].freeze(true);
                sleep(lasts).await;
                (true, has_served(recorder))
            }
            Fault::Isolate => {
                for member in (1..=members).filter(|member| *member != victim) {
                    self.links.cut(victim, member);
                    self.links.cut(member, victim);
                }
                sleep(lasts + Duration::from_secs(1)).await;
                (true, before.1 < self.links.delayed())
            }
            Fault::CutOneWay => {
                self.links.cut(victim, other);
                sleep(lasts).await;
                (victim != other, before.1 < self.links.delayed())
            }
            Fault::Slow => {
                let by = Duration::from_millis(5 + self.below(50));
                (1..=members).for_each(|member| self.links.delay(victim, member, by));
                sleep(lasts).await;
                (true, before.1 < self.links.delayed())
            }
            Fault::FillDisk => {
                disks.iter().for_each(|disks| disks.set_full(&format!("n{victim}"), true));
                sleep(lasts).await;
                (true, before.2.refused < effects().refused)
            }
            Fault::FailSync => {
                disks.iter().for_each(|disks| disks.fail_next_sync(&format!("n{victim}"), true));
                sleep(lasts).await;
                let failed = before.2.failed_syncs < effects().failed_syncs;
                (failed, failed && has_served(recorder))
            }
            Fault::HangDisk => {
                // Often the disk of the leader: then another member has to replace it.
                let victim = recorder.leader().filter(|_| self.below(2) == 0).unwrap_or(victim);
                let set_hanging = |hangs| {
                    disks.iter().map(|disks| disks.set_hanging(&format!("n{victim}"), hangs)).sum::<usize>()
                };
                set_hanging(true);
                sleep(lasts).await;
                let others_serve = members < 3 || self.serves_without(victim, recorder).await;
                let waited = set_hanging(false);
                (0 < waited, 0 < waited && others_serve)
            }
            Fault::ChangeMembers => match self.change_members(victim).await? {
                None => (false, false),
                Some(changed) => (true, changed),
            },
            Fault::EmptyFolder | Fault::ForeignFolder | Fault::OldFolder | Fault::OtherFounders => {
                self.start_wrongly(victim, fault, recorder).await?
            }
        };
        recorder.note(format!("{name} ends"), Some(&name));
        self.mend()?;
        let count = self.counts.0.entry(fault).or_default();
        count[1] += u64::from(struck);
        count[2] += u64::from(effective);
        // In half of the cases the next fault follows at once. Otherwise there is a quiet period
        // before it.
        let rest = self.below(2) * 1_500;
        sleep(Duration::from_millis(rest)).await;
        Ok(())
    }

    /// Waits until all members but one serve. If they do not, the round fails.
    async fn serves_without(&self, victim: usize, recorder: &Recorder) -> bool {
        for (address, member) in self.addresses().into_iter().zip(1..).filter(|(_, member)| *member != victim)
        {
            let mut client = self.server.client(address);
            if !serves(&mut client, &format!("without-{victim}"), COMES_BACK).await {
                recorder.accuse(format!("n{member} is not serving while the disk of n{victim} is hung"));
                return false;
            }
        }
        true
    }

    /// Kills a member's process and discards what it has not synced, or a part of it. Returns how
    /// many pages and names were lost.
    fn lose_power(&self, member: usize) -> usize {
        locked(&self.machines)[member - 1].kill();
        let lost = self.disks.as_ref().map(|disks| disks.lose_power(&format!("n{member}")));
        lost.map_or(0, |lost| lost.pages + lost.names)
    }

    pub(super) fn start_all(&self) -> io::Result<()> {
        let founders = self.founders.len();
        locked(&self.machines).iter_mut().take(founders).try_for_each(|machine| machine.start(&self.server))
    }

    pub(super) fn kill_leader(&self, recorder: &Recorder) {
        let Some(leader) = recorder.leader() else { return };
        locked(&self.machines)[leader - 1].kill();
    }

    /// Adds a new server and removes it again. Returns whether both succeeded. `None` if the
    /// members of this cluster cannot be changed.
    async fn change_members(&mut self, by: usize) -> io::Result<Option<bool>> {
        let mut client = self.server.client(self.addresses()[by - 1]);
        let next = 1 + locked(&self.machines).len();
        let address = free_address()?;
        if client.change(next, None).await.is_none() {
            return Ok(None);
        }
        let member = self.add_machine(address)?;
        let joined = client.change(member, Some(address)).await == Some(true);
        sleep(Duration::from_millis(500)).await;
        let mut left = false;
        for _ in 0..5 {
            left = left || client.change(member, None).await == Some(true);
        }
        locked(&self.machines)[member - 1].kill();
        Ok(Some(joined && left))
    }
}
