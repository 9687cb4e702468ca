//! Decides which unsynced data survives a power loss.

use ron::value::RawValue;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, de::IntoDeserializer as _};

use super::{BLOCK_BYTES, CrashReport, DiskOptions, SECTOR_BYTES, content::Content};
use crate::environment::choices::{Choices, Site, labels};
use wavetank_process::{
    Label,
    fs::disk::{Decide, Extent},
};

/// The outcome of a power loss for a sector that is not durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fate {
    /// The sector reaches the disk anyway.
    Kept,
    /// The sector keeps its old contents, or is missing.
    Lost,
    /// The sector has its new contents up to some byte, and its old contents after that.
    Torn,
    /// The outcome is chosen at random, as it is for all other unsynced data.
    Chosen,
}

/// The outcomes of a power loss for all unsynced data. They are assigned first to directory
/// changes, in the order they were made, and then to file lengths and sectors, ordered by file name
/// and offset. If there are more items than fates, the last fate applies to all remaining items.
///
/// On a [strict](DiskOptions::strict) disk, each fate applies to a whole file. A torn file is
/// missing every other sector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fates(Vec<Fate>);

impl Fates {
    /// Creates a list of fates. Returns `None` if the list is empty, or if it combines
    /// [`Fate::Chosen`] with further fates.
    pub fn new(fates: Vec<Fate>) -> Option<Self> {
        let is_mixed = 1 < fates.len() && fates.contains(&Fate::Chosen);
        if fates.is_empty() || is_mixed { None } else { Some(Self(fates)) }
    }

    /// Returns the fates, or `None` if they are to be chosen at random.
    pub fn given(&self) -> Option<Self> {
        Some(self.clone()).filter(|fates| !fates.0.contains(&Fate::Chosen))
    }

    fn of(&self, sector: usize) -> Fate {
        self.0[sector.min(self.0.len() - 1)]
    }
}

impl From<Fate> for Fates {
    /// Applies the same fate to all unsynced data.
    fn from(fate: Fate) -> Self {
        Self(vec![fate])
    }
}

/// Serialized as either a single word or a list.
impl Serialize for Fates {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0[..] {
            [fate] => fate.serialize(serializer),
            _ => self.0.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Fates {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let written = <&RawValue>::deserialize(deserializer)?.trim();
        let words = match written.get_ron().starts_with('[') {
            true => written.into_rust::<Vec<&RawValue>>().map_err(de::Error::custom)?,
            false => vec![written],
        };
        let fate = |word: &&RawValue| Fate::deserialize(word.trim().get_ron().into_deserializer());
        let fates = words.iter().map(fate).collect::<Result<_, _>>()?;
        Self::new(fates).ok_or_else(|| {
            de::Error::custom("expected either `chosen` alone, or one or more of `kept`, `lost` and `torn`")
        })
    }
}

/// Decides about the unsynced data of one server, and counts the results.
pub(super) struct PowerLoss<'a> {
    pub(super) options: &'a DiskOptions,
    /// The fates of unsynced sectors, if they are given and not random. Then writes under way are
    /// lost.
    pub(super) given: Option<&'a Fates>,
    /// How many unsynced sectors have been decided.
    pub(super) sectors: usize,
    /// The last large block that was decided, and how many bytes of it reached the disk.
    pub(super) block: Option<(u64, u64)>,
    pub(super) server: u64,
    pub(super) choices: &'a mut Choices,
    pub(super) report: &'a mut CrashReport,
}

/// For a [strict](DiskOptions::strict) disk. The mildest choice is that everything survives.
impl Decide for PowerLoss<'_> {
    fn extent(&mut self) -> Extent {
        let extents = [Extent::Everything, Extent::Nothing, Extent::Some];
        match self.next_given() {
            Some(fate) => extents[fate as usize],
            None => *self.choices.pick(Site::of(labels::DISK_UNSYNCED, self.server), &extents),
        }
    }

    fn choose(&mut self, options: usize) -> usize {
        if self.given.is_some() {
            return 2 * options / 3;
        }
        let options = options as u64;
        (options - 1 - self.choices.choose(Site::of(labels::DISK_UNSYNCED, self.server), options)) as usize
    }

    fn tears(&mut self) -> bool {
        self.given.is_some() || self.options.tear && self.choose(4) == 1
    }
}

impl PowerLoss<'_> {
    /// The fate of the next thing that was not synced, if the fates are given.
    fn next_given(&mut self) -> Option<Fate> {
        let fate = self.given?.of(self.sectors);
        self.sectors += 1;
        Some(fate)
    }

    /// Writes within a sector that is unsynced, or that was being written: only the beginning, if it is
    /// `torn` or chosen to be.
    pub(super) fn write(
        &mut self,
        label: Label,
        image: &mut Content,
        start: u64,
        new: &[u8],
        torn: Option<u64>,
    ) {
        let reached = torn.unwrap_or_else(|| self.of_sector(label, start / SECTOR_BYTES, new.len() as u64));
        let (arrived, missing) = new.split_at(reached as usize);
        // The sector is mixed only if both parts make a difference: the bytes that arrived, and the
        // bytes that are missing.
        let differs = |from: u64, bytes: &[u8]| {
            let stood =
                image.sector(from / SECTOR_BYTES).get((from % SECTOR_BYTES) as usize..).unwrap_or_default();
            !bytes.is_empty() && !stood.starts_with(bytes)
        };
        let is_mixed = differs(start, arrived) && differs(start + reached, missing);
        self.report.sectors_mixed += u64::from(is_mixed);
        image.write(start, arrived);
    }

    /// How many bytes of a sector reached the disk, from its start. Decides about the large block in
    /// which it is, if there are such.
    fn of_sector(&mut self, label: Label, sector: u64, len: u64) -> u64 {
        if !self.options.file_system.large_blocks {
            return self.decide(label, len);
        }
        let (block, start) = (sector * SECTOR_BYTES / BLOCK_BYTES, sector * SECTOR_BYTES % BLOCK_BYTES);
        let reached = match self.block {
            Some((decided, reached)) if decided == block => {
                // If the whole block was kept, its sectors could also have been kept one by one.
                self.report.sectors_together += u64::from(reached < BLOCK_BYTES);
                reached
            }
            _ => self.decide(label, BLOCK_BYTES),
        };
        self.block = Some((block, reached));
        reached.saturating_sub(start).min(len)
    }

    fn decide(&mut self, label: Label, len: u64) -> u64 {
        let (fate, report) = (self.fate(label, self.options.tear), &mut *self.report);
        let (count, reached) = match (fate, label) {
            (Fate::Torn, _) => return self.tear(len),
            (Fate::Kept, labels::DISK_UNSYNCED) => (&mut report.sectors_kept, len),
            (Fate::Kept, _) => (&mut report.sectors_arrived, len),
            (Fate::Lost, labels::DISK_UNSYNCED) => (&mut report.sectors_lost, 0),
            (Fate::Lost | Fate::Chosen, _) => return 0,
        };
        *count += 1;
        reached
    }

    /// Whether an unsynced change that cannot be torn reached the disk.
    pub(super) fn keeps(&mut self) -> bool {
        self.fate(labels::DISK_UNSYNCED, false) != Fate::Lost
    }

    /// Chooses the mild fate, which is that unsynced data is kept, and that a write under way is
    /// lost; or the other fate, if data may be lost; or a tear, if sectors may be torn.
    fn fate(&mut self, label: Label, may_tear: bool) -> Fate {
        let is_unsynced = label == labels::DISK_UNSYNCED;
        let [mild, other] = if is_unsynced { [Fate::Kept, Fate::Lost] } else { [Fate::Lost, Fate::Kept] };
        if self.given.is_some() {
            return if is_unsynced { self.next_given().unwrap_or(mild) } else { mild };
        }
        let fates: &[Fate] = match (self.options.lose, may_tear) {
            (false, false) => &[mild],
            (true, false) => &[mild, other],
            (false, true) => &[mild, Fate::Torn],
            (true, true) => &[mild, other, Fate::Torn],
        };
        *self.choices.pick(Site::of(label, self.server), fates)
    }

    /// After how many bytes a sector is torn: at least one, and fewer than all if it has two or
    /// more.
    fn tear(&mut self, len: u64) -> u64 {
        self.report.sectors_torn += 1;
        if self.given.is_some() {
            return 1 + len.saturating_sub(1) / 2;
        }
        self.choices.range(Site::of(labels::DISK_TEAR, self.server), 1, len.saturating_sub(1).max(1))
    }
}
