//! Writes of several items, and texts of any kind.

use std::{
    fs::{self, File},
    path::Path,
};

use power_loss::{Implementation, Items, PowerLoss, ReadError, Recorder};

use super::stores::tried;

/// Keeps items in files: in one of its own each, or all in one.
struct Several {
    is_atomic: bool,
}

/// An empty text, one with everything that could end a line or a field, and one that does not fit
/// into one request of the file system.
fn texts(number: u64) -> [String; 3] {
    [String::new(), format!("{number}\ta\nb\\ \"c\" \u{1}"), format!("{number}é").repeat(400_000)]
}

impl Implementation for Several {
    fn write(&self, folder: &Path, recorder: &Recorder) -> Result<(), String> {
        let save = |name: String, text: String| {
            let (path, new) = (folder.join(name), folder.join("new"));
            fs::write(&new, text)?;
            File::open(&new)?.sync_all()?;
            fs::rename(new, path)?;
            File::open(folder)?.sync_all()
        };
        for number in recorder.numbers() {
            let texts = texts(*number);
            let changes = [("empty\t", Some(&*texts[0])), ("b", Some(&*texts[1])), ("c", Some(&*texts[2]))];
            recorder
                .write(&format!("write {number}"), &changes, || {
                    if self.is_atomic {
                        return save("all".to_owned(), number.to_string());
                    }
                    (0..3).try_for_each(|item| save(item.to_string(), number.to_string()))
                })
                .map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    fn read(&self, folder: &Path) -> Result<Items, ReadError> {
        let mut items = Items::new();
        for (item, name) in ["empty\t", "b", "c"].into_iter().enumerate() {
            let file = if self.is_atomic { "all".to_owned() } else { item.to_string() };
            if let Ok(number) = fs::read_to_string(folder.join(file)) {
                let number = number.parse().map_err(|_| ReadError::Wrong(format!("{name} has no number")))?;
                items.insert(name.to_owned(), texts(number)[item].clone());
            }
        }
        Ok(items)
    }
}

#[test]
#[ignore = "needs FUSE"]
fn any_text_is_compared_as_it_is() {
    let result = tried(&PowerLoss::of(Several { is_atomic: true }).power_losses(3));
    result.unwrap_or_else(|damaged| panic!("{}", damaged.problem));
}

#[test]
#[ignore = "needs FUSE"]
fn a_write_that_is_there_in_part_is_found() {
    let found = tried(&PowerLoss::of(Several { is_atomic: false }));
    let damaged = found.expect_err("the items are written one by one");
    assert!(damaged.problem.contains("partially applied"), "{}", damaged.problem);
}
