//! Unchanged binaries, with the servers in `quality/binaries`.

mod probe;
mod runs;
mod endings;
mod files;
mod linux;
mod daemons;
mod warnings;
mod failover;
mod reach;
mod signatures;
mod recorded_logs;
mod clients;
mod operations;
mod setups;
mod threads;
mod starts;
mod costs;
mod facts;

use std::{fs, os::unix::fs::symlink, process::Command, sync::Once};

use crate::subject::{Subject, built, output_of, repository};

/// Like Debian's Python, the store is not position-independent. The probe is.
const BUILD: &str = r#"
rustc --edition 2024 -C strip=debuginfo -C relocation-model=dynamic-no-pic -o rust-store "$0/store/main.rs"
gcc -c "$0"/probe/*.c
gcc -pthread -o probe ./*.o
gcc -pthread -static -o static-probe ./*.o
rm ./*.o
"#;

/// The store gets these words as arguments. Each adds a bug or a misbehaviour.
pub(crate) fn store(words: &str) -> Subject {
    static BUILT: Once = Once::new();
    let sources = repository("quality/binaries");
    BUILT.call_once(|| {
        _ = output_of(Command::new("sh").args(["-ec", BUILD, &sources]).current_dir(built("")));
    });

    let subject = Subject::new("./service.ron");
    for (executable, name) in [("rust-store", "store"), ("probe", "probe"), ("static-probe", "static-probe")]
    {
        subject.link(&built(executable), name);
    }
    for name in ["service.ron", "store.conf", "client.py"] {
        fs::copy(format!("{sources}/store/{name}"), subject.path(name)).unwrap();
    }
    subject.write("mounted/letters", "abcdef\n");
    subject.write("mounted/inner/digits", "123\n");
    fs::create_dir(subject.path("mounted/links")).unwrap();
    symlink("../letters", subject.path("mounted/links/letters")).unwrap();

    let arguments = String::from_iter(words.split_whitespace().map(|word| format!(", {word:?}")));
    subject.edited(r#""serve""#, &format!(r#""serve"{arguments}"#))
}

pub(crate) fn single_store(words: &str) -> Subject {
    store(words).edited("sizes: [3]", "sizes: [1]")
}

/// Its client never answers, and starts much faster than Python. Without a check, a scenario needs no recovery.
fn unattended(words: &str) -> Subject {
    store(words).edited(", check]", "]").without("client").with(r#"client: ["./static-probe", "sleep"]"#)
}

/// A server in C. `source` defines `void run(void)`, after which the server sleeps.
pub(crate) fn program(source: &str) -> Subject {
    program_with(&[], source)
}

pub(crate) fn program_with(flags: &[&str], source: &str) -> Subject {
    let subject = unattended("").without("first").without("setup").edited(r#": "store","#, r#": "program","#);
    subject.compile(flags, source);
    subject.edited("sizes: [3]", "sizes: [1]")
}

/// Edits of the service file.
impl Subject {
    #[track_caller]
    pub(crate) fn edited(self, old: &str, new: &str) -> Self {
        let file = self.read("service.ron");
        assert!(file.contains(old), "{old} is missing in {file}");
        self.write("service.ron", file.replacen(old, new, 1));
        self
    }

    fn compile(&self, flags: &[&str], source: &str) {
        self.write("program.c", [include_str!("binary/prelude.h"), source].concat());
        output_of(
            Command::new("gcc")
                .args(flags)
                .args(["-pthread", "-o", "program", "program.c"])
                .current_dir(self.path("")),
        );
    }

    pub(crate) fn with(self, field: &str) -> Self {
        self.edited("Service(", &format!("Service(\n{field},"))
    }

    #[track_caller]
    pub(crate) fn without(self, name: &str) -> Self {
        self.edited(&format!(" {name}:"), " //")
    }

    /// Lets the client begin with these lines of Python.
    pub(crate) fn with_prologue(self, lines: &str) -> Self {
        self.write("client.py", format!("{lines}\n{}", self.read("client.py")));
        self
    }
}
