//! `wavetank-kv`: a replicated key-value server. Its members run the same process that is tested in
//! the simulator.
//!
//! [`listen`] accepts client connections, [`http`] parses the requests, and [`gateway`] forwards
//! them to the leader. The leader's process, run by `wavetank-driver`, acknowledges a write once a
//! majority of members have it on disk. [`serve`] wires these components together.

mod messages;
mod identity;
mod private;
mod durable;
mod data;
mod tls;
mod measured;
mod gateway;
mod news;
mod conditions;
mod dump;
mod http;
mod request_timer;
mod listen;
mod waiting;
mod founding;
mod serve;
mod backup;
mod cluster;
mod torture;
mod bench;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

/// A replicated key-value server
#[derive(Debug, Parser)]
#[command(name = "wavetank-kv", version)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Serve(serve::Serve),
    Dump(backup::Dump),
    Restore(backup::Restore),
    Torture(torture::Torture),
    Bench(bench::Bench),
}

fn main() -> ExitCode {
    private::restrict_new_files();
    let ended = match Arguments::parse().command {
        Command::Serve(arguments) => serve::serve(arguments).map(|()| true),
        Command::Dump(arguments) => backup::dump(&arguments).map(|()| true),
        Command::Restore(arguments) => backup::restore(&arguments).map(|()| true),
        Command::Bench(arguments) => bench::bench(&arguments).map(|()| true),
        Command::Torture(arguments) => torture::torture(&arguments),
    };
    match ended {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}
