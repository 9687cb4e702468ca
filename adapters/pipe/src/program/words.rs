//! Command lines that need no shell.

/// Characters that a shell would not pass on as they are.
const SPECIAL: &str = "$`;&|<>(){}[]*?~#!\n";

/// The words of a command line that only names a program and its arguments. `None` if it may need a
/// shell, for a variable, a redirection or the like.
pub fn plain_words(line: &str) -> Option<Vec<String>> {
    if line.contains(|letter| SPECIAL.contains(letter)) {
        return None;
    }
    shlex::split(line).filter(|words| !words.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_program_with_arguments_needs_no_shell() {
        let words = plain_words("python3 './my raft.py' --limit=2").unwrap();
        assert_eq!(words, ["python3", "./my raft.py", "--limit=2"]);
        for line in ["", "./a; ./b", "./a $HOME", "./a `./b`", "./a > b", "./a\n./b", "./*", "~/a", "'./a"] {
            assert_eq!(plain_words(line), None, "{line}");
        }
    }
}
