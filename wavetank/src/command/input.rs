//! Parsers for arguments shared by several subcommands: implementations, files and seeds.

use std::{
    ffi::OsStr,
    path::{Path, PathBuf},
};

use clap::{
    Arg, Args, Command, Error,
    builder::{PossibleValue, PossibleValuesParser, TypedValueParser},
    error::ErrorKind,
};
use wavetank_sim::random::swarm::FaultModel;

use super::{binaries, implementations, programs, shell::quoted};

/// Parses the name of an implementation, or the command line of one in [another
/// process](crate::implementation::piped).
#[derive(Clone, Debug)]
pub(super) struct ImplementationParser(PossibleValuesParser);

pub(super) fn implementation_parser() -> ImplementationParser {
    let known = implementations::known().programs;
    let names = known.iter().map(|program| PossibleValue::new(program.name().to_owned()));
    let program =
        PossibleValue::new("./PROGRAM").help("A Raft implementation in any language, or a Go service");
    let binary =
        PossibleValue::new("./service.ron").help("An unchanged server binary, as this file describes it");
    let folder = PossibleValue::new("./FOLDER")
        .help("A folder with a service.ron, or a solution to the MIT 6.5840 Raft lab");
    ImplementationParser(PossibleValuesParser::new(names.chain([program, binary, folder])))
}

impl TypedValueParser for ImplementationParser {
    type Value = String;

    fn parse_ref(&self, command: &Command, argument: Option<&Arg>, value: &OsStr) -> Result<String, Error> {
        let in_folder = value.to_str().and_then(service_file_in);
        match in_folder.as_deref().or(value.to_str()) {
            Some(file) if binaries::is_service_file(file, true) => {
                Ok(if wavetank_built_in::is_piped(file) { file.to_owned() } else { format!("./{file}") })
            }
            Some(file) if file.ends_with(".ron") && Path::new(file).is_file() => {
                let advice = format!("{file} is not an executable. To run several files, use `run`\n");
                Err(Error::raw(ErrorKind::ValueValidation, advice).with_cmd(command))
            }
            Some(program) if wavetank_built_in::is_piped(program) => Ok(program.to_owned()),
            // Only a `/` tells it from the name of an implementation.
            Some(folder) if Path::new(folder).is_dir() && !is_name(folder) => Ok(format!("{folder}/")),
            Some(name) => self.0.parse_ref(command, argument, value).map_err(|error| match advice(name) {
                Some(advice) => Error::raw(ErrorKind::ValueValidation, advice).with_cmd(command),
                None => error,
            }),
            None => self.0.parse_ref(command, argument, value),
        }
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        self.0.possible_values()
    }
}

/// Returns the path of a folder's `service.ron`, if it has one.
fn service_file_in(folder: &str) -> Option<String> {
    let file = Path::new(folder).join("service.ron");
    (Path::new(folder).is_dir() && !is_name(folder) && file.is_file()).then(|| file.display().to_string())
}

/// Whether two arguments are in one folder. The shell may have made both from a pattern such as `report/*`, and
/// then nobody chose to start the second.
fn are_neighbours(first: &Path, second: &Path) -> bool {
    let folder = |path: &Path| Path::new(".").join(path).parent().map(Path::to_owned);
    folder(first) == folder(second)
}

/// The implementations that a build has only with the feature of their name.
const BEHIND_FEATURES: [&str; 1] = ["raft-rs"];

/// Whether this is the name of an implementation, in this build or another.
fn is_name(word: &str) -> bool {
    implementations::known().has(word) || BEHIND_FEATURES.contains(&word)
}

/// What to use instead of an unknown name.
fn advice(name: &str) -> Option<String> {
    if BEHIND_FEATURES.contains(&name) {
        return Some(format!(
            "{name} is not included in this build: it requires the `{name}` feature of the `wavetank` \
             package. From a clone of the repository, run: \
             cargo run --release -p wavetank --features {name} --\n"
        ));
    }
    let program = programs::with_slash(name)?;
    Some(format!("the path to an executable must contain a `/`: {}\n", quoted(&program)))
}

/// An implementation, named with `--implementation` or as the last argument.
#[derive(Debug, Default, Args)]
pub(super) struct Named {
    /// The Raft to test: a command, a service file, a lab folder, or a built-in name (same as --implementation)
    #[arg(value_name = "IMPLEMENTATION", value_parser = implementation_parser(), conflicts_with = "implementation")]
    name: Option<String>,
    /// Implementation to run [default: the one named in the input file, if any, or raft-core]
    #[arg(long, value_name = "NAME", value_parser = implementation_parser(), hide_possible_values = true)]
    implementation: Option<String>,
}

impl Named {
    pub(super) fn given(&self) -> Option<&str> {
        self.name.as_deref().or(self.implementation.as_deref())
    }

    /// Returns the last argument if it is a service file [beside](are_neighbours) this file.
    pub(super) fn service_beside(&self, file: &str) -> Option<&str> {
        let is_beside =
            |name: &&str| Path::new(file).is_file() && are_neighbours(file.as_ref(), name.as_ref());
        self.name.as_deref().filter(|name| binaries::is_service_file(name, true)).filter(is_beside)
    }

    pub(super) fn or_usual(&self) -> String {
        self.given().map_or_else(implementations::usual, str::to_owned)
    }
}

/// The files and the implementation of a subcommand that takes several files. Without
/// `--implementation`, the last argument may name the implementation.
pub(super) fn files_and_implementation<'a>(
    paths: &'a [PathBuf],
    implementation: Option<&'a str>,
) -> (&'a [PathBuf], Option<&'a str>) {
    match paths {
        [.., before, last] if implementation.is_none() && is_implementation(last, before) => {
            (&paths[..paths.len() - 1], last.to_str())
        }
        _ => (paths, implementation),
    }
}

/// Whether an argument that follows the file `before` names an implementation, and no scenario.
fn is_implementation(path: &Path, before: &Path) -> bool {
    let Some(word) =
        path.to_str().filter(|word| !word.ends_with(".ron") || binaries::is_service_file(word, false))
    else {
        return false;
    };
    if !path.exists() {
        return implementations::known().has(word)
            || (wavetank_built_in::is_piped(word) && word.contains(' '));
    }
    // A pattern such as `*` does not produce `./NAME`.
    let is_neighbour = are_neighbours(before, path) && path.parent() != Some(Path::new("."));
    let is_program =
        programs::is_executable(path) || programs::interpreter_of(word).is_some() || word.ends_with(".ron");
    is_program && !is_neighbour && programs::admit(before, word).is_ok()
}

/// A seed, in decimal or as `0x1F`; `None` if the text is no number below 2^64.
pub(super) fn seed(text: &str) -> Option<u64> {
    // The standard parser accepts a leading plus, which no seed has.
    if text.contains('+') {
        return None;
    }
    match text.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16).ok(),
        None => text.parse().ok(),
    }
}

/// Parses a seed.
pub(super) fn parse_seed(text: &str) -> Result<u64, String> {
    seed(text).ok_or_else(|| format!("expected a seed from 0 to {}, in decimal or hex (0x1F)", u64::MAX))
}

/// The value of `--seeds`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seeds {
    /// Only a range has this.
    pub(super) first: Option<u64>,
    pub(super) count: u64,
}

/// Parses a number of seeds, or a range as Rust writes it: `20`, `0..20` or `0..=19`.
pub(super) fn parse_seeds(text: &str) -> Result<Seeds, String> {
    let Some((first, end)) = text.split_once("..") else {
        let count = parse_count(text).map_err(|expected| expected + ", or a range such as 0..20")?;
        return Ok(Seeds { first: None, count });
    };
    let range = || {
        let first = seed(first)?;
        let last = end.strip_prefix('=').map_or_else(|| seed(end)?.checked_sub(1), seed)?;
        Some(Seeds { first: Some(first), count: last.checked_sub(first)?.checked_add(1)? })
    };
    range().ok_or_else(|| "expected a range with at least one seed, such as 0..20 or 0..=19".to_owned())
}

/// Parses one of several equal parts of the seeds, and how many there are: `3/16` is the third of
/// sixteen.
pub(super) fn parse_shard(text: &str) -> Result<(u64, u64), String> {
    let numbers =
        text.split_once('/').and_then(|(number, of)| Some((number.parse().ok()?, of.parse().ok()?)));
    let shard = numbers.filter(|(number, of)| 1 <= *number && number <= of);
    shard.ok_or_else(|| "expected a shard number and a shard count, such as 3/16".to_owned())
}

/// Parses a fault's name in reports or in the fault model, and returns the former.
pub(super) fn parse_fault(text: &str) -> Result<String, String> {
    let text = text.trim().to_lowercase().replace('-', "_");
    let of_field = FaultModel::FAULT_NAMES.iter().find(|(_, field)| text == *field);
    let name = of_field.map_or(&*text, |(name, _)| name);
    let names = FaultModel::reported_names();
    if !names.contains(&name) && name != wavetank_sim::cluster::ALL_FAULTS {
        return Err(format!("expected one of these faults: {}, or all", names.join(", ")));
    }
    Ok(name.to_owned())
}

/// Parses a positive number.
pub(super) fn parse_count(text: &str) -> Result<u64, String> {
    text.parse()
        .ok()
        .filter(|count| 0 < *count)
        .ok_or_else(|| format!("expected an integer from 1 to {}", u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_are_whole() {
        assert_eq!(parse_shard("3/16"), Ok((3, 16)));
        for text in ["", "3", "0/2", "3/2", "1/", "a/b"] {
            assert!(parse_shard(text).is_err(), "{text}");
        }
    }

    #[test]
    fn seeds_are_decimal_or_hexadecimal() {
        let seeds = ["0", "17", "0x1F", "0xffffffffffffffff", "18446744073709551615"].map(seed);
        assert_eq!(seeds, [Some(0), Some(17), Some(31), Some(u64::MAX), Some(u64::MAX)]);
        for text in ["", "0x", "x", "-1", "+1", "0x+1", "1.5", "1F", "18446744073709551616"] {
            assert_eq!(seed(text), None, "{text}");
        }
    }
}
