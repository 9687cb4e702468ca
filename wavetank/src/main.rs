//! The `wavetank` command.

use std::process::ExitCode;

use wavetank_memory as _;

fn main() -> ExitCode {
    wavetank::internal::main()
}
