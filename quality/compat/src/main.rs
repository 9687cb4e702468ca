//! A command as users of the first release wrote it. The tests run it on files of released versions.

use std::process::ExitCode;

fn main() -> ExitCode {
    wavetank::internal::main()
}
