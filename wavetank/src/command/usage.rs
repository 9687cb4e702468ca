//! Parses the command line and adds suggestions to clap's error messages.

use std::{ffi::OsString, path::Path};

use clap::{
    Arg, Command, Error, Parser, Subcommand,
    error::{ContextKind, ContextValue, ErrorKind},
};

use super::{binaries, input, invocation, programs, shell::quoted};

/// If an argument has more possible values than this, a mistake names only the one that was probably meant.
const MANY_VALUES: usize = 12;

/// The most words of a program's command line that are put together for a hint.
const MAX_WORDS: usize = 12;

/// Returns a layout for `--help` with the `everyday` subcommands first, and the others under a heading of
/// their own. clap itself has only one heading for subcommands.
pub(super) fn help_template<S: Subcommand>(everyday: &[&str]) -> String {
    let all = S::augment_subcommands(Command::new(""));
    let (heading, literal) = (all.get_styles().get_header(), all.get_styles().get_literal());
    let width = all.get_subcommands().map(|it| it.get_name().len()).max().unwrap_or_default();
    let row = |it: &Command| {
        let about = it.get_about().map(ToString::to_string).unwrap_or_default();
        let aliases = it.get_visible_aliases().map(|alias| format!(" [alias: {alias}]")).collect::<String>();
        format!("  {literal}{:width$}{literal:#}  {about}{aliases}\n", it.get_name())
    };
    let first = everyday.iter().filter_map(|name| all.find_subcommand(name)).map(row).collect::<String>();
    let others = all.get_subcommands().filter(|it| !everyday.contains(&it.get_name()));
    let others = others.map(row).collect::<String>();
    format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{heading}Commands:{heading:#}\n{first}\n\
         {heading}Specialised commands:{heading:#}\n{others}\n{heading}Options:{heading:#}\n{{options}}{{after-help}}"
    )
}

/// Parses the words of a command line.
///
/// # Errors
/// When they are wrong, or ask for help.
pub(super) fn read<A: Parser>(words: &[OsString]) -> Result<A, Error> {
    A::try_parse_from(words).map_err(|mut error| {
        let values = error.get(ContextKind::ValidValue);
        if matches!(values, Some(ContextValue::Strings(values)) if MANY_VALUES < values.len()) {
            error.remove(ContextKind::ValidValue);
        }
        if let Some(tip) = tip(&A::command(), words, &error) {
            error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
        }
        // `--seed` only exists to say that there is no such option.
        if error.get(ContextKind::SuggestedArg) == Some(&ContextValue::String("--seed".to_owned())) {
            error.insert(ContextKind::SuggestedArg, ContextValue::String("--seeds".to_owned()));
        }
        if let Some(hint) = for_missing_word(words, &error) {
            return Error::raw(error.kind(), hint + "\n");
        }
        let Some(line) = with_quoted_program::<A>(words, &error) else { return error };
        let hint = format!("quote the command and its arguments as a single argument: {line}");
        if error.kind() != ErrorKind::UnknownArgument {
            return Error::raw(ErrorKind::ValueValidation, hint + "\n");
        }
        // The argument may just as well be meant for this command.
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![hint.into()]));
        error
    })
}

/// What helps more than clap's own tip, which is none, or to pass an unknown option as a value.
fn tip(command: &Command, words: &[OsString], error: &Error) -> Option<String> {
    let Some(ContextValue::String(argument)) = error.get(ContextKind::InvalidArg) else { return None };
    let option = argument.strip_prefix("--")?.split([' ', '=']).next()?;
    let subcommand = words.iter().skip(1).find_map(|word| command.find_subcommand(word))?;
    match error.kind() {
        ErrorKind::InvalidValue if option == "only" => Some(format!(
            "the exam prints the names of failing questions. To list all questions: {} exam --until 0 --json",
            invocation::command()
        )),
        ErrorKind::UnknownArgument if error.get(ContextKind::SuggestedArg).is_none() => {
            Some(for_unknown_option(command, subcommand, option))
        }
        _ => None,
    }
}

/// Names another subcommand that has a similar option, and where the options of this one are listed.
fn for_unknown_option(command: &Command, subcommand: &Command, option: &str) -> String {
    let help = format!("see `{} --help` for the options of this subcommand", subcommand.get_name());
    let similar = command.get_subcommands().find_map(|other| {
        let options = other.get_arguments().filter(|known| !known.is_hide_set());
        let similar =
            options.filter_map(Arg::get_long).find(|known| strsim::osa_distance(option, known) <= 1)?;
        Some(format!("`--{similar}` is an option of `{}`; {help}", other.get_name()))
    });
    similar.unwrap_or(help)
}

/// The whole message, if a subcommand or an option is missing that the other words point to.
fn for_missing_word(words: &[OsString], error: &Error) -> Option<String> {
    let words = words.iter().skip(1).map(|word| word.to_str()).collect::<Option<Vec<_>>>()?;
    let line = |words: &[&[&str]]| {
        let words = words.concat().into_iter().map(quoted).collect::<Vec<_>>();
        format!("{} {}", invocation::command(), words.join(" "))
    };
    let invalid = match error.get(ContextKind::InvalidValue) {
        Some(ContextValue::String(value)) => value.as_str(),
        _ => "",
    };
    match (error.kind(), &words[..]) {
        (ErrorKind::InvalidSubcommand, [first, ..]) => {
            Some(format!("missing subcommand. Try: {}", line(&[&[subcommand_for(first)?], &words])))
        }
        (ErrorKind::InvalidValue, ["explore", number, rest @ ..])
            if *number == invalid && input::seed(number).is_some() =>
        {
            let many = line(&[&["explore", "--seeds", number], rest]);
            let one = line(&[&["replay", number]]);
            Some(format!(
                "unexpected number. To run {number} seeds: {many}\nTo run only seed {number}: {one}"
            ))
        }
        (ErrorKind::UnknownArgument, ["replay", arguments @ ..]) => {
            let (seed, others) = take_seed_option(arguments)?;
            // A run that is named already leaves no place for a seed.
            let is_program = |word: &&str| word.starts_with('-') || programs::is_executable(Path::new(word));
            others
                .first()
                .is_none_or(is_program)
                .then(|| format!("the seed comes first. Try: {}", line(&[&["replay", seed], &others])))
        }
        (ErrorKind::MissingRequiredArgument, ["diff", run, ..]) if !run.starts_with('-') => {
            let other = line(&[&words, &["--with", "raft-core"]]);
            Some(format!("`diff` needs a second run or a second implementation. Try: {other}"))
        }
        _ => None,
    }
}

/// Returns the seed of `--seed 48` or `--seed=48`, and the other words.
fn take_seed_option<'w>(words: &[&'w str]) -> Option<(&'w str, Vec<&'w str>)> {
    let place = words.iter().position(|word| word.split('=').next() == Some("--seed"))?;
    let (seed, end) = match words[place].split_once('=') {
        Some((_, seed)) => (seed, place + 1),
        None => (*words.get(place + 1)?, place + 2),
    };
    input::seed(seed).map(|_| (seed, [&words[..place], &words[end..]].concat()))
}

/// The subcommand that takes this word as its argument.
fn subcommand_for(word: &str) -> Option<&'static str> {
    let path = Path::new(word);
    let has_ending =
        |endings: &[&str]| path.extension().is_some_and(|own| endings.iter().any(|ending| own == *ending));
    if input::seed(word).is_some() {
        Some("replay")
    } else if binaries::is_service_file(word, false) {
        Some("explore")
    } else if has_ending(&["ron"]) || path.is_dir() && word.contains('/') {
        Some("run")
    } else if has_ending(&["jsonl", "edn"]) {
        Some("check")
    } else {
        word.contains('/').then_some("exam")
    }
}

/// Whether an error may come from a program whose command line begins with this word, without quotes.
fn is_about(error: &Error, first: &str) -> bool {
    let value = error.get(ContextKind::InvalidValue);
    match error.kind() {
        ErrorKind::UnknownArgument => error.get(ContextKind::SuggestedArg).is_none(),
        ErrorKind::InvalidValue => matches!(value, Some(ContextValue::String(value)) if value == first),
        // Only advice on the name of an implementation comes without the value.
        ErrorKind::ValueValidation => value.is_none(),
        _ => false,
    }
}

/// The command line that was meant, if the words of a program were not quoted.
fn with_quoted_program<A: Parser>(words: &[OsString], error: &Error) -> Option<String> {
    let words = words.iter().map(|word| word.to_str()).collect::<Option<Vec<_>>>()?;
    let is_file = |word: &&str| Path::new(word).is_file();
    // The first two words are the command and the subcommand.
    let first = (2..words.len()).find(|place| {
        let (word, rest) = (words[*place], &words[place + 1..]);
        let is_tool = programs::installed(word).is_some() && rest.iter().any(|word| Path::new(word).exists());
        is_tool || (is_file(&word) && programs::is_executable(Path::new(word)))
    })?;
    if !is_about(error, words[first]) {
        return None;
    }
    (first + 2..=words.len().min(first + MAX_WORDS)).find_map(|end| {
        let program = programs::with_slash(&shlex::try_join(words[first..end].iter().copied()).ok()?)?;
        let command = invocation::command();
        let meant = [&[command], &words[1..first], &[&*program], &words[end..]].concat();
        A::try_parse_from(&meant).ok()?;
        // The command may have several words, so it is not quoted.
        Some(format!("{command} {}", shlex::try_join(meant[1..].iter().copied()).ok()?))
    })
}
