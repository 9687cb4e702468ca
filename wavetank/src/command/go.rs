//! `wavetank go`: passes its arguments to the script of the [module for Go](super::go_module).

use std::ffi::OsString;

use clap::Args;

use super::{
    exit::{Exit, exit_codes},
    go_module,
    mistake::Mistake,
};

/// Build a Raft in Go, so that the seed decides which goroutine runs
///
/// The command contains the module `wavetank`, which an adapter imports. A solution of the Raft lab of MIT 6.5840 needs no
/// adapter and no build: pass its folder to `exam` or `explore`. The variable GO names another command than `go`.
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank go build -o my-raft .         build an adapter, with the arguments of `go build`\n",
    "  wavetank go test ./...                 `go test` or `go vet` for an adapter\n",
    "  wavetank go lab -o lab-raft ~/6.5840   keep a build of a lab's solution\n",
    "  wavetank go path                       the folder of the module, for `go doc` or an editor\n",
    "  wavetank go --download                 get a supported Go, if yours is too old or too new\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    /// If your Go is not supported, let it download one that is into wavetank's cache, without asking
    #[arg(long)]
    download: bool,
    /// build, test, vet, lab or path, and its arguments
    #[arg(
        value_name = "ARGUMENT",
        trailing_var_arg = true,
        allow_hyphen_values = true,
        required_unless_present = "download"
    )]
    words: Vec<OsString>,
}

/// Runs the script, which prints its results and errors itself.
///
/// # Errors
/// When the script cannot be written or started.
pub(super) fn go(Arguments { download, words }: &Arguments) -> Result<Exit, Mistake> {
    let mut script = go_module::script()?;
    script.args(download.then_some("--download")).args(words);
    let status = script.status().map_err(|source| go_module::unstarted(&source))?;
    Ok(if status.success() { Exit::Passed } else { Exit::BadInput })
}
