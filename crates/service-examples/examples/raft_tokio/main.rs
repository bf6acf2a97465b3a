//! `raft-core` in a tokio application: replicated counters, with TCP between the nodes, and with
//! the log and the state in redb.
//!
//! | module | job |
//! |---|---|
//! | [`client`] | the handle through which the application reads and writes |
//! | [`node`] | the event loop |
//! | [`network`] | connections and framing |
//! | [`storage`] | the blocking work, in batches: [`log`] stores records, [`machine`] applies entries |
//!
//! This file runs three nodes in one process, and restarts them. A server runs one.
//!
//! A copy needs `raft-core` with the feature `codec`, `redb`, `serde` with `derive`, and `tokio`
//! with `io-util`, `macros`, `net`, `rt`, `sync` and `time`. This file also uses `tempfile`.
//!
//! The membership is fixed, and peers are not authenticated. Raft keeps the latest snapshot in
//! memory; for a larger state, see "External snapshots" in the guide of `raft-core`.

mod client;
mod log;
mod machine;
mod network;
mod node;
mod storage;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use raft_core::Config;
use raft_core::transport::NodeId;
use redb::Database;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use client::{CallError, Client};
use network::Network;
use node::Node;
use storage::Storage;

type Failure = Box<dyn std::error::Error + Send + Sync>;

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

/// Low enough for this short run to take snapshots. A server would use thousands.
const SNAPSHOT_ENTRIES: u64 = 16;

const ATTEMPTS_MAX: usize = 1_000;
const RETRY_DELAY: Duration = Duration::from_millis(20);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failure> {
    let directory = tempfile::tempdir()?;
    for start in 1..=2 {
        println!("start {start}");
        run_cluster(directory.path()).await?;
    }
    Ok(())
}

async fn run_cluster(directory: &Path) -> Result<(), Failure> {
    let mut listeners = Vec::new();
    let mut addresses = BTreeMap::new();
    for id in IDS {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        addresses.insert(id, listener.local_addr()?);
        listeners.push((id, listener));
    }

    let mut clients = Vec::new();
    let mut nodes = JoinSet::new();
    for (id, listener) in listeners {
        let database = Database::create(directory.join(format!("{id}.redb")))?;
        // A new file survives a power loss only once its directory is synced.
        #[cfg(unix)]
        std::fs::File::open(directory)?.sync_all()?;

        let storage = Storage::open(database, id, SNAPSHOT_ENTRIES)?;
        let network = Network::start(id, listener, &addresses);
        let (node, client) =
            Node::recover(Config::new(id, IDS)?.follower_reads(), storage, network)?;
        nodes.spawn(node.run(|_| {}));
        clients.push(client);
    }

    // A node stops when its clients are dropped. Its error would explain theirs, so it comes first.
    let result = count_visits(clients).await;
    nodes.join_all().await.into_iter().collect::<Result<(), _>>().and(result)
}

async fn count_visits(clients: Vec<Client>) -> Result<(), Failure> {
    for _ in 0..25 {
        match retry(&clients, |client| client.add("visits", 1)).await {
            Err(error @ CallError::Unknown) => println!("  {error}"),
            result => result?,
        }
    }
    for (id, client) in IDS.into_iter().zip(&clients) {
        let visits = retry(std::slice::from_ref(client), |client| client.get("visits")).await?;
        println!("  {id} reads {visits} visits");
    }
    Ok(())
}

/// Tries the nodes in turn. It repeats only a call that is known to have had no effect.
async fn retry<'a, T, F: Future<Output = Result<T, CallError>>>(
    clients: &'a [Client],
    call: impl Fn(&'a Client) -> F,
) -> Result<T, CallError> {
    let mut result = Err(CallError::STOPPED);
    for _ in 0..ATTEMPTS_MAX {
        for client in clients {
            result = call(client).await;
            if !matches!(result, Err(CallError::Rejected { .. })) {
                return result;
            }
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
    result
}
