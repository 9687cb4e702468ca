//! Finds the function that has failed on a stack that wavetank has unwound.
//!
//! The innermost functions often end the program for any caller, and an interpreter's say nothing about its script.

/// The beginnings of the functions of interpreters and virtual machines.
const INTERPRETERS: [&str; 10] =
    ["Py_", "_Py", "node::", "v8::", "JVM_", "JavaMain", "erts_", "Perl_", "ruby_", "rb_"];

/// Parts of the paths of Go's logging libraries.
const LOGGERS: [&str; 7] =
    ["go.uber.org/zap", "/zerolog.", "/logrus.", "/klog", "/glog.", "/go-hclog.", "log/slog."];

/// The words with which the name of a function that only ends the program ends, in lower case.
const ENDINGS: &str = "abort die exit fatal fatalf fatalln fatalw panic panicf panicln panicw";

/// What a compiler adds to the name of a function, before a number.
const GENERATED_NAMES: &str =
    "func gowrap deferwrap cold isra constprop part llvm lto_priv {{closure}} {closure#";

/// The stack of the thread that has ended a program.
#[derive(Clone, Debug, Default)]
pub struct Stack {
    /// The program's own functions, innermost first.
    pub functions: Vec<String>,
    /// Whether a function such as Go's `log.Fatal` is among the others.
    pub has_fatal_logger: bool,
}

impl Stack {
    /// Takes all functions, innermost first, and whether each is the program's own.
    pub fn new<'f>(functions: impl Iterator<Item = (&'f str, bool)> + Clone) -> Self {
        let is_fatal_logger =
            |name: &str| name.contains('.') && last_name(&plain_name(name)).starts_with("Fatal");
        Self {
            has_fatal_logger: functions.clone().any(|(name, _)| is_fatal_logger(name)),
            functions: functions.filter(|(_, is_own)| *is_own).map(|(name, _)| name.to_owned()).collect(),
        }
    }

    /// Returns the functions by names that stay the same after an unrelated edit.
    pub(super) fn plain_names(&self) -> Vec<String> {
        self.functions.iter().map(|name| plain_name(name)).collect()
    }

    /// The same from the first one that does more than end the program. Also returns the one that this has called.
    pub(super) fn after_helpers(&self) -> (Option<String>, Vec<String>) {
        let helpers = self.functions.iter().take_while(|name| is_helper(name)).count();
        let mut names = self.plain_names();
        let rest = names.split_off(if helpers == names.len() { 0 } else { helpers });
        (names.pop(), rest)
    }

    /// Whether its functions say what the program was doing.
    pub fn names_own_code(&self) -> bool {
        !self.functions.is_empty() && !self.is_of_interpreter()
    }

    fn is_of_interpreter(&self) -> bool {
        self.functions.iter().any(|name| INTERPRETERS.iter().any(|start| name.starts_with(start)))
    }
}

/// Any failure may be passed up to this function.
pub(super) fn is_main(function: &str) -> bool {
    ["main", "_start"].contains(&last_name(function))
}

fn last_name(function: &str) -> &str {
    function.rsplit(['.', ':']).next().unwrap_or(function)
}

fn is_helper(function: &str) -> bool {
    let name = plain_name(function).to_lowercase();
    let last_word = last_name(&name).trim_end_matches("_valist").rsplit('_').next().unwrap_or_default();
    ENDINGS.split(' ').any(|word| word == last_word) || LOGGERS.iter().any(|part| function.contains(part))
}

/// Turns `a.b/raft.(*Raft).run.func2` into `raft.Raft.run`, and `apply.isra.0` into `apply`.
fn plain_name(function: &str) -> String {
    let in_package = function.split('[').next().and_then(|path| path.rfind('/')).map_or(0, |slash| slash + 1);
    let mut name = function[in_package..].replace("(*", "").replace(").", ".").replace("[...]", "");
    while let Some((outer, last)) = name.rsplit_once(['.', ':']) {
        let stem = last.trim_end_matches(|it: char| it.is_ascii_digit());
        let is_generated = |word: &str| stem == word || word.ends_with('#') && stem.starts_with(word);
        if !stem.is_empty() && !GENERATED_NAMES.split(' ').any(is_generated) {
            break;
        }
        name.truncate(outer.trim_end_matches(':').len());
    }
    name
}
