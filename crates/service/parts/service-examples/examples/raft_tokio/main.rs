//! A small server on `raft-core` and tokio: replicated counters, with TCP between the nodes, and
//! with the log and the state in redb.
//!
//! Without arguments it runs a demonstration in one process. A real node has its own process:
//!
//! ```console
//! $ raft_tokio found data1 127.0.0.1:7001
//! $ raft_tokio start data1 &
//! $ raft_tokio join data2 127.0.0.1:7002 127.0.0.1:7001
//! $ raft_tokio start data2 &
//! $ raft_tokio add-member 127.0.0.1:7001 2
//! $ raft_tokio add 127.0.0.1:7001,127.0.0.1:7002 visits 5
//! $ raft_tokio get 127.0.0.1:7002 visits
//! ```
//!
//! Add a third member in the same way: two cannot lose one. Run `found` and `join` by hand, and
//! never in a script that restarts a node. `raft_tokio --help` lists all commands.
//!
//! | module | job |
//! |---|---|
//! | [`cli`], [`demo`] | the command line, and the demonstration |
//! | [`directory`] | a node's identity: founding, joining and restarting |
//! | [`client`] | finding the leader, and safe retries |
//! | [`protocol`] | requests, responses and framed connections |
//! | [`inbound`], [`peers`] | incoming and outgoing connections |
//! | [`node`] | the event loop; [`membership`] plans membership changes |
//! | [`storage`] | the blocking work, in batches: [`log`] stores records, and [`machine`] applies entries |
//! | [`sessions`] | executing each addition exactly once |
//!
//! # Copying it
//!
//! A copy needs `raft-core` with the feature `codec`, and these dependencies. redb 3 can
//! be unreadable after a power loss.
//!
//! ```toml
//! getrandom = "0.4"
//! redb = "5.0.1"
//! serde = { version = "1", features = ["derive"] }
//! tempfile = "3"
//! tokio = { version = "1", features = ["io-util", "macros", "net", "rt", "sync", "time"] }
//! ```
//!
//! # What it omits
//!
//! The crate `service` has all of these:
//!
//! - TLS and authentication. Anyone who reaches a node's port controls the cluster.
//! - Backups, and recovery after most disks are lost.
//! - Checks for a data directory that was copied or rolled back. Never start such a directory.
//! - Detection of damaged files. redb takes damage in its last transaction for a torn write, and
//!   silently undoes that transaction, even if it was acknowledged.
//! - Host names, and changes of an address.
//! - Metrics, rolling upgrades of the commands, and leadership transfer.
//! - A state larger than memory. Here, Raft keeps the latest snapshot in memory, and requests
//!   wait while a node reads its whole state for one.

/// Logs a line. `eprintln!` would panic once its terminal or pipe is closed, and end its task.
macro_rules! report {
    ($($argument:tt)*) => {{
        use std::io::Write as _;
        _ = writeln!(std::io::stderr(), $($argument)*);
    }};
}

mod cli;
mod client;
mod demo;
mod directory;
mod inbound;
mod log;
mod machine;
mod membership;
mod node;
mod peers;
mod protocol;
mod sessions;
mod storage;
#[cfg(test)]
mod tests;

use std::process::ExitCode;

type Failure = Box<dyn std::error::Error + Send + Sync>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let result = cli::run(&arguments).await.inspect_err(|error| report!("error: {error}"));
    ExitCode::from(u8::from(result.is_err()))
}
