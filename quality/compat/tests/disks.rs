//! What a power loss may leave after random file operations, on simulated and on mounted disks.
//!
//! This shares no code with the model of disks. It remembers each state of the files, and says which
//! of them may show up again.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    env,
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    path::Path,
    rc::Rc,
};

use power_loss::{Disks, FileSystem};
use wavetank_process::{
    Label,
    disk::RequestId,
    fs::{self, simulated},
};
use wavetank_sim::{
    choices::{Choices, Random, Site},
    disk::{Crash, DiskOptions, SectorDisk},
    time::Time,
};

/// What a disk promises.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Setting {
    /// Each byte has its synced or its last value. A folder loses its last changes first.
    Mild,
    /// Each byte and each name has any value since its last sync.
    AsDocumented,
    /// The same for bytes. All names are as they were at one moment, and not before the last sync of
    /// a file that had changed.
    Ext4,
}

/// A disk that can lose its power.
trait Disk {
    /// Calls something that uses the files below this folder.
    fn call<R>(&mut self, act: impl FnOnce(&Path) -> R) -> R;

    fn lose_power(&mut self);
}

const NAMES: [&str; 5] = ["a", "b", "c", "below/a", "below/b"];

fn folder(name: &str) -> &str {
    name.rsplit_once('/').map_or("", |(folder, _)| folder)
}

/// All files at one moment: their numbers by name, and their bytes.
#[derive(Clone, Debug, Default)]
struct State {
    names: BTreeMap<&'static str, usize>,
    files: BTreeMap<usize, Vec<u8>>,
}

impl State {
    fn byte(&self, file: usize, place: usize) -> u8 {
        self.files.get(&file).and_then(|bytes| bytes.get(place)).copied().unwrap_or(0)
    }

    fn names_in(&self, within: &str) -> BTreeMap<&'static str, usize> {
        let names = self.names.iter().filter(|(name, _)| folder(name) == within);
        names.map(|(name, file)| (*name, *file)).collect()
    }
}

/// Every state since the last power loss, and which of them was synced last.
#[derive(Clone, Debug)]
struct History {
    states: Vec<State>,
    synced_files: BTreeMap<usize, usize>,
    synced_folders: BTreeMap<&'static str, usize>,
    /// When the journal was certainly written last.
    journal: usize,
}

impl History {
    /// Whether these files may be there now.
    fn allows(&self, setting: Setting, found: &BTreeMap<&'static str, Vec<u8>>) -> bool {
        let last = self.states.len() - 1;
        let since = |within: &str| self.synced_folders.get(within).copied().unwrap_or(0)..=last;
        let may_be = |name: &'static str, file: Option<usize>| match (found.get(name), file) {
            (None, None) => true,
            (Some(bytes), Some(file)) => self.may_hold(setting, file, bytes),
            _ => false,
        };
        let are = |state: &State, within: &str| {
            let mut names = NAMES.into_iter().filter(|name| folder(name) == within);
            names.all(|name| may_be(name, state.names.get(name).copied()))
        };
        match setting {
            Setting::AsDocumented => NAMES.into_iter().all(|name| {
                self.states[since(folder(name))]
                    .iter()
                    .any(|state| may_be(name, state.names.get(name).copied()))
            }),
            Setting::Mild => ["", "below"]
                .into_iter()
                .all(|within| self.states[since(within)].iter().any(|state| are(state, within))),
            Setting::Ext4 => self.states[self.journal..].iter().any(|state| {
                // A sync of an unchanged folder says nothing about other folders.
                let is_synced = |within: &str| {
                    self.states[since(within)]
                        .iter()
                        .any(|later| later.names_in(within) == state.names_in(within))
                };
                ["", "below"].into_iter().all(|within| are(state, within) && is_synced(within))
            }),
        }
    }

    fn may_hold(&self, setting: Setting, file: usize, found: &[u8]) -> bool {
        let synced = self.synced_files.get(&file).copied().unwrap_or(0);
        let states = &self.states[synced..];
        let lengths = states.iter().map(|state| state.files.get(&file).map_or(0, Vec::len));
        let is_between = (lengths.clone().min()..=lengths.clone().max()).contains(&Some(found.len()));
        let has_length = match setting {
            // The system may have split a write into pages.
            Setting::AsDocumented => {
                lengths.clone().any(|length| length == found.len())
                    || is_between && found.len().is_multiple_of(4_096)
            }
            // It may end before a page or sector that is missing.
            _ => is_between,
        };
        let was_cut = states.windows(2).any(|pair| {
            let [before, after] =
                [&pair[0], &pair[1]].map(|state| state.files.get(&file).map_or(0, Vec::len));
            after < before
        });
        let (sources, may_be_zero) = match setting {
            Setting::Mild => (vec![&states[0], &states[states.len() - 1]], was_cut),
            _ => (Vec::from_iter(states), false),
        };
        let has_byte = |(place, byte): (usize, &u8)| {
            may_be_zero && *byte == 0 || sources.iter().any(|state| state.byte(file, place) == *byte)
        };
        // Most chunks come from a single state, which is much faster to check than each byte.
        const CHUNK_BYTES: usize = 128;
        let has_chunk = |(start, chunk): (usize, &[u8])| {
            let mut rests = sources.iter().filter_map(|state| state.files.get(&file)?.get(start..));
            rests.any(|rest| rest.starts_with(chunk)) || (start..).zip(chunk).all(has_byte)
        };
        has_length && (0..).step_by(CHUNK_BYTES).zip(found.chunks(CHUNK_BYTES)).all(has_chunk)
    }
}

/// Does random things on a disk, and lets it lose its power again and again. Returns how often the
/// files were in a state that a mild disk never leaves, and how often in one that ext4 never leaves.
fn examine(disk: &mut impl Disk, setting: Setting, seed: u64) -> [usize; 2] {
    let mut choices = Choices::new(Random::new(seed));
    let mut below = |bound| choices.choose(Site::global(Label(0)), bound);
    let mut counts = [0, 0];
    disk.call(|root| fs::create_dir_all(root.join("below")).and_then(|()| sync(root, "")))
        .expect("it is empty");
    let (mut present, mut last) = (State::default(), 0);
    for round in 0..60 {
        let (synced_files, synced_folders) = Default::default();
        let mut history = History { states: vec![present], synced_files, synced_folders, journal: 0 };
        for step in 0..1 + below(12) {
            let name = NAMES[below(5) as usize];
            let other = NAMES[below(5) as usize];
            let mut state = history.states[history.states.len() - 1].clone();
            let file = state.names.get(name).copied();
            let (offset, length) = (below(9_000), 1 + below(6_000) as usize);
            let byte = 1 + (round * 13 + step) as u8 % 250;
            let now = history.states.len();
            match (below(10), file) {
                (0..=3, file) => {
                    let file = file.unwrap_or_else(|| {
                        last += 1;
                        state.names.insert(name, last);
                        // The file is created before it is written.
                        state.files.insert(last, Vec::new());
                        history.states.push(state.clone());
                        last
                    });
                    let bytes = state.files.entry(file).or_default();
                    let end = offset as usize + length;
                    bytes.resize(bytes.len().max(end), 0);
                    bytes[offset as usize..end].fill(byte);
                    disk.call(|root| write(&root.join(name), offset, &vec![byte; length]))
                }
                (4, Some(file)) => {
                    state.files.entry(file).or_default().resize(offset as usize, 0);
                    disk.call(|root| fs::File::options().write(true).open(root.join(name))?.set_len(offset))
                }
                (5, Some(_)) => {
                    state.names.remove(name);
                    disk.call(|root| fs::remove_file(root.join(name)))
                }
                (6, Some(file)) if name != other => {
                    state.names.remove(name);
                    state.names.insert(other, file);
                    disk.call(|root| fs::rename(root.join(name), root.join(other)))
                }
                (7 | 8, Some(file)) => {
                    let synced = history.synced_files.insert(file, now - 1).unwrap_or(0);
                    if history.states[synced].files.get(&file) != state.files.get(&file) {
                        history.journal = now - 1;
                    }
                    disk.call(|root| sync(root, name))
                }
                (9, _) => {
                    history.synced_folders.insert(folder(name), now - 1);
                    disk.call(|root| sync(root, folder(name)))
                }
                _ => Ok(()),
            }
            .expect("nothing fails");
            history.states.push(state);
        }
        disk.lose_power();
        let found: BTreeMap<_, _> = NAMES
            .into_iter()
            .filter_map(|name| Some((name, disk.call(|root| read(&root.join(name)))?)))
            .collect();
        assert!(history.allows(setting, &found), "{setting:?}, round {round}: {}", told(&history, &found));
        for (count, other) in counts.iter_mut().zip([Setting::Mild, Setting::Ext4]) {
            *count += usize::from(!history.allows(other, &found));
        }
        // What was left is durable.
        present = State::default();
        for (name, bytes) in found {
            last += 1;
            present.names.insert(name, last);
            present.files.insert(last, bytes);
        }
    }
    counts
}

fn sync(root: &Path, name: &str) -> io::Result<()> {
    fs::File::open(root.join(name))?.sync_all()
}

fn write(path: &Path, offset: u64, bytes: &[u8]) -> io::Result<()> {
    let mut file = fs::File::options().write(true).create(true).truncate(false).open(path)?;
    file.seek(SeekFrom::Start(offset))?;
    file.write_all(bytes)
}

fn read(path: &Path) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    fs::File::open(path).ok()?.read_to_end(&mut bytes).expect("it is open");
    Some(bytes)
}

/// The lengths and the different bytes of all files, state by state.
fn told(history: &History, found: &BTreeMap<&'static str, Vec<u8>>) -> String {
    let short = |bytes: &Vec<u8>| (bytes.len(), bytes.iter().copied().collect::<BTreeSet<u8>>());
    let mut text = format!("synced {:?} {:?}", history.synced_files, history.synced_folders);
    for state in &history.states {
        let files = state.names.iter().map(|(name, file)| (name, file, state.files.get(file).map(short)));
        text += &format!("\n  {:?}", files.collect::<Vec<_>>());
    }
    text + &format!(
        "\nfound {:?}",
        found.iter().map(|(name, bytes)| (name, short(bytes))).collect::<Vec<_>>()
    )
}

/// A disk of the simulator.
struct Simulated(SectorDisk, Choices);

impl Disk for Simulated {
    fn call<R>(&mut self, act: impl FnOnce(&Path) -> R) -> R {
        let files = Rc::new(RefCell::new(self.0.process_files()));
        let (result, operations) = simulated::enter(&files, || {
            let result = act(Path::new(""));
            (result, std::iter::from_fn(|| simulated::take_operation(u64::MAX)).collect::<Vec<_>>())
        });
        for operation in operations {
            self.0.submit_blocking(Time::ZERO, RequestId(1), operation, 1, &mut Choices::quiet());
            self.0.complete(RequestId(1)).expect("nothing fails");
        }
        result
    }

    fn lose_power(&mut self) {
        self.0.crash(Crash::Power, 1, &mut self.1);
    }
}

#[test]
fn a_simulated_disk_leaves_what_its_setting_allows() {
    for (strict, setting, is_stricter) in [
        (None, Setting::Mild, [false, true]),
        (Some(FileSystem::AsDocumented), Setting::AsDocumented, [true, true]),
        (Some(FileSystem::Ext4), Setting::Ext4, [true, false]),
    ] {
        let mut stricter = [0, 0];
        for seed in 0..8 {
            let disk = SectorDisk::new(DiskOptions { strict, ..DiskOptions::default() });
            let fates = Choices::new(Random::new(2 * seed + 1));
            let counts = examine(&mut Simulated(disk, fates), setting, 2 * seed);
            stricter = [stricter[0] + counts[0], stricter[1] + counts[1]];
        }
        assert_eq!(stricter.map(|count| 0 < count), is_stricter, "{setting:?}");
    }
}

impl Disk for Disks {
    fn call<R>(&mut self, act: impl FnOnce(&Path) -> R) -> R {
        act(&self.folder("disk").expect("it is a name"))
    }

    fn lose_power(&mut self) {
        Self::lose_power(self, "disk");
    }
}

#[test]
#[ignore = "needs FUSE"]
fn a_mounted_disk_leaves_what_its_setting_allows() {
    for (file_system, setting) in
        [(FileSystem::AsDocumented, Setting::AsDocumented), (FileSystem::Ext4, Setting::Ext4)]
    {
        let root = env::temp_dir().join(format!("kept-{}", std::process::id()));
        let mut disks = Disks::mount(&root, 7).expect("FUSE works here");
        disks.set_file_system(file_system);
        let [never_on_mild, never_on_ext4] = examine(&mut disks, setting, 7);
        if setting == Setting::AsDocumented {
            assert!(0 < never_on_mild && 0 < never_on_ext4, "{never_on_mild} {never_on_ext4}");
        }
    }
}
