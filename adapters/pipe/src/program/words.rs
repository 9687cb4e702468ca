//! Decides whether a command line needs a shell, and builds the script that the shell runs.

/// Characters that a shell would not pass on as they are.
const SPECIAL: &str = "$`;&|<>(){}[]*?~#!\n";

/// What joins or groups commands.
const OPERATORS: [&str; 6] = [";", "&&", "|", "\n", "(", "{"];

/// Splits a command line that consists only of an executable and its arguments. Returns `None` if
/// the line may need a shell, for example to expand a variable or redirect a stream.
pub fn plain_words(line: &str) -> Option<Vec<String>> {
    if line.contains(|letter| SPECIAL.contains(letter)) || has_prefix(line) {
        return None;
    }
    shlex::split(line).filter(|words| !words.is_empty())
}

/// The script with which a shell runs a command line.
pub(super) fn script(line: &str) -> String {
    let unquoted = unquoted(line);
    let is_one_program = !has_prefix(line) && !OPERATORS.iter().any(|operator| unquoted.contains(operator));
    // A program that replaces the shell shows its own exit status, and can always be killed.
    if is_one_program { format!("exec {line}") } else { line.to_owned() }
}

/// A command line without what is quoted or escaped.
fn unquoted(line: &str) -> String {
    let mut rest = String::new();
    let mut open_quote = None;
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        match (open_quote, letter) {
            (None | Some('"'), '\\') => _ = letters.next(),
            (None, '\'' | '"') => open_quote = Some(letter),
            (None, _) => rest.push(letter),
            (Some(quote), _) if quote == letter => open_quote = None,
            (Some(_), _) => (),
        }
    }
    rest
}

/// Whether the first word is for the shell: `exec`, or an assignment such as `LOG=1`.
fn has_prefix(line: &str) -> bool {
    let first = line.split_whitespace().next().unwrap_or_default();
    let is_name = |name: &str| name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    first == "exec" || first.split_once('=').is_some_and(|(name, _)| is_name(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_program_replaces_the_shell_whatever_its_arguments_have() {
        for line in [r#"./a --limits '{"a":1}'"#, r#"./a "b;\"|""#, r"./a b\;"] {
            assert_eq!(script(line), format!("exec {line}"));
        }
        assert_eq!(script("cd 'a b' && ./c"), "cd 'a b' && ./c");
    }

    #[test]
    fn only_a_program_with_arguments_needs_no_shell() {
        let words = plain_words("python3 './my raft.py' --limit=2").unwrap();
        assert_eq!(words, ["python3", "./my raft.py", "--limit=2"]);
        for line in ["", "./a; ./b", "./a $HOME", "./a `./b`", "./a > b", "./a\n./b", "./*", "~/a", "'./a"] {
            assert_eq!(plain_words(line), None, "{line}");
        }
        assert_eq!(plain_words(" LOG=1 ./a"), None);
        assert_eq!(plain_words("./a=b LOG=1").unwrap(), ["./a=b", "LOG=1"]);
    }
}
