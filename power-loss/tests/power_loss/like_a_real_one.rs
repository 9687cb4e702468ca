//! The same operations on a disk of ours and on a real file system have the same results.

use std::{
    collections::BTreeMap,
    fs::{self, File, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _},
    path::Path,
};

use rand_chacha::{
    ChaCha8Rng,
    rand_core::{Rng as _, SeedableRng as _},
};
use rustix::fs::{CWD, FallocateFlags, RenameFlags, fallocate, renameat_with};

use super::mount;

const NAMES: [&str; 8] = ["a", "b", "c", "below", "below/a", "below/b", "below/deep", "below/deep/a"];

/// One operation on names and bytes that are drawn. What it returned, with errors by their number.
fn operate(folder: &Path, numbers: [u64; 5]) -> Result<Vec<u8>, i32> {
    let [kind, one, other, offset, length] = numbers;
    let (one, other) = (NAMES[one as usize % 8], NAMES[other as usize % 8]);
    let (offset, length) = (offset % 20_000, length % 9_000);
    let (path, new) = (folder.join(one), folder.join(other));
    let bytes = vec![kind as u8; length as usize];
    let open = |options: &mut OpenOptions| options.write(true).open(&path);
    let rename = |flags: RenameFlags| {
        renameat_with(CWD, &path, CWD, &new, flags).map_err(io::Error::from).map(|()| Vec::new())
    };
    let reserve = |flags: FallocateFlags| {
        let file = open(&mut OpenOptions::new())?;
        fallocate(&file, flags, offset, length + 1).map_err(io::Error::from).map(|()| Vec::new())
    };
    let nothing = |()| Vec::new();
    let result = match kind % 21 {
        0 => File::create(&path).map(|_| Vec::new()),
        1 => open(OpenOptions::new().create_new(true)).map(|_| Vec::new()),
        2 | 3 => open(OpenOptions::new().create(true).truncate(false))
            .and_then(|file| file.write_all_at(&bytes, offset))
            .map(nothing),
        4 => OpenOptions::new().append(true).open(&path).and_then(|mut file| {
            file.write_all(&bytes)?;
            file.write_all(&bytes).map(nothing)
        }),
        5 => open(&mut OpenOptions::new()).and_then(|file| file.set_len(offset)).map(nothing),
        6 => rename(RenameFlags::empty()),
        7 => rename(RenameFlags::NOREPLACE),
        8 => rename(RenameFlags::EXCHANGE),
        9 => fs::hard_link(&path, &new).map(nothing),
        10 => fs::remove_file(&path).map(nothing),
        11 | 12 => fs::create_dir(&path).map(nothing),
        13 => fs::remove_dir(&path).map(nothing),
        14 => fs::read(&path),
        15 => reserve(FallocateFlags::empty()),
        16 => reserve(FallocateFlags::KEEP_SIZE),
        17 => reserve(FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE),
        18 => fs::copy(&path, &new).map(|length| length.to_le_bytes().to_vec()),
        19 => fs::set_permissions(&path, fs::Permissions::from_mode(0o600 | (length as u32 & 0o77)))
            .map(nothing),
        _ => File::open(&path).and_then(|file| {
            let mut part = vec![0; length as usize];
            let read = file.read_at(&mut part, offset)?;
            part.truncate(read);
            Ok(part)
        }),
    };
    result.map_err(|error| error.raw_os_error().unwrap_or(0))
}

/// Every file and folder below this one, with its permissions, number of names and content.
fn tree(folder: &Path) -> BTreeMap<String, (u32, u64, Vec<u8>)> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(folder).unwrap() {
        let entry = entry.unwrap();
        let (name, metadata) = (entry.file_name().into_string().unwrap(), entry.metadata().unwrap());
        if entry.file_type().unwrap().is_dir() {
            found.insert(name.clone(), (metadata.mode(), 0, Vec::new()));
            let below = tree(&entry.path()).into_iter().map(|(path, what)| (format!("{name}/{path}"), what));
            found.extend(below);
        } else {
            assert_eq!(metadata.len(), fs::read(entry.path()).unwrap().len() as u64);
            found.insert(name, (metadata.mode(), metadata.nlink(), fs::read(entry.path()).unwrap()));
        }
    }
    found
}

#[test]
#[ignore = "needs FUSE"]
fn operations_have_the_results_of_a_real_file_system() {
    let disks = mount("like-a-real-one", 0);
    let (mut succeeded, mut failed) = ([0; 21], [0; 21]);
    for seed in 0..12 {
        let real = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let ours = disks.folder(&format!("disk-{seed}")).unwrap();
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        for step in 0..100 {
            let numbers = [(); 5].map(|()| random.next_u64() >> 8);
            let (expected, found) = (operate(real.path(), numbers), operate(&ours, numbers));
            assert!(
                expected == found,
                "seed {seed}, step {step}: {:?}\n{expected:?}\n{found:?}",
                numbers[0] % 21
            );
            let counts = if found.is_ok() { &mut succeeded } else { &mut failed };
            counts[numbers[0] as usize % 21] += 1;
        }
        assert_eq!(tree(&ours), tree(real.path()), "seed {seed}");
        // Reading a folder while its files are removed must not skip any.
        fs::remove_dir_all(&ours).unwrap_err();
        assert_eq!(tree(&ours), BTreeMap::new());
    }
    assert!(succeeded.iter().chain(&failed).all(|count| 0 < *count), "{succeeded:?} {failed:?}");
}
