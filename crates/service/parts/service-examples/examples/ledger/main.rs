//! A ledger with an HTTP API, as three processes: `cargo run -p service-examples --example ledger`.
//!
//! `curl -X PUT localhost:21411/transfers/key-1 --json '{"to": "ann", "amount": 100}'`
//! deposits once per idempotency key, and `curl localhost:21412/balances` reads from another node.
//! `curl localhost:21413/backup -o ledger.backup` takes a backup. To restore it, pass the file as
//! the program's argument. `/metrics` serves Prometheus metrics.
//!
//! `ledger ID DIRECTORY` runs one node that keeps its data. After the first start, and after a
//! restore, pin the cluster ID: set `LEDGER_CLUSTER_ID` to the output of
//! `curl localhost:21411/cluster-id` for every node. None of them then creates an empty cluster
//! after losing its disk.

mod ledger;
mod server;

use std::process::{Command, Stdio};
use std::{env, io};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    if let [id, directory, backup @ ..] = &arguments[..] {
        let (id, peer) = (id.parse()?, |id: u32| format!("localhost:{}", 21_400 + id));
        let mut config = service::Config::new("ledger", id, peer(id), directory)
            .initial_members([1, 2, 3].map(|id| (id, peer(id))));
        if let [backup] = backup {
            config = config.restore(backup);
        }
        if let Ok(cluster_id) = env::var("LEDGER_CLUSTER_ID") {
            config = config.cluster_id(cluster_id.parse()?);
        }
        return server::serve(config, &format!("127.0.0.1:{}", 21_410 + id));
    }

    let (program, data) = (env::current_exe()?, tempfile::tempdir()?);
    let nodes = ["1", "2", "3"].map(|id| {
        let mut command = Command::new(&program);
        // Temporary directories always begin a new cluster.
        command.env_remove("LEDGER_CLUSTER_ID");
        command.arg(id).arg(data.path().join(id)).args(&arguments).stdin(Stdio::piped()).spawn()
    });

    println!("Press Enter to stop the nodes and delete their data.");
    io::stdin().read_line(&mut String::new())?;
    for node in nodes {
        // `wait` closes the node's standard input.
        node?.wait()?.success().then_some(()).ok_or("a node has failed")?;
    }
    Ok(())
}
