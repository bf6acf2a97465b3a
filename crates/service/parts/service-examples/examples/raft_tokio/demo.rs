//! The demonstration: three nodes in one process form a cluster, count visits, and restart.

use std::net::TcpListener;
use std::path::Path;

use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::client::Client;
use crate::node::Node;
use crate::{Failure, directory};

/// Low enough for this short run to take snapshots.
const SNAPSHOT_ENTRIES: u64 = 16;

#[derive(Default)]
struct Nodes {
    tasks: JoinSet<Result<(), Failure>>,
    /// The nodes stop when it is dropped.
    running: watch::Sender<()>,
}

pub(crate) async fn run() -> Result<(), Failure> {
    let root = tempfile::tempdir()?;
    let listeners = (0..3).map(|_| TcpListener::bind("127.0.0.1:0"));
    let listeners = listeners.collect::<Result<Vec<_>, _>>()?;

    for start in 1..=2 {
        println!("start {start}");
        let mut nodes = Nodes::default();
        let result = count_visits(&mut nodes, root.path(), &listeners, start == 1).await;

        // The error of a node would explain that of its clients, so it comes first.
        drop(nodes.running);
        nodes.tasks.join_all().await.into_iter().collect::<Result<(), _>>().and(result)?;
    }
    Ok(())
}

async fn count_visits(
    nodes: &mut Nodes,
    root: &Path,
    listeners: &[TcpListener],
    is_new: bool,
) -> Result<(), Failure> {
    let mut client = Client::new([listeners[0].local_addr()?].into());
    for (number, listener) in (1..).zip(listeners) {
        let path = root.join(number.to_string());
        if !is_new {
            nodes.start(&path, listener)?;
        } else if number == 1 {
            directory::found(&path, listener.local_addr()?)?;
            nodes.start(&path, listener)?;
        } else {
            let identity = directory::join(&path, listener.local_addr()?, &mut client).await?;
            nodes.start(&path, listener)?;
            client.add_member(identity.id).await?;
        }
    }

    for _ in 0..25 {
        client.add("visits", 1).await?;
    }
    for member in client.members().await? {
        let visits = Client::new([member.address].into()).get("visits").await?;
        println!("  {} reads {visits} visits", member.id);
    }
    Ok(())
}

impl Nodes {
    fn start(&mut self, path: &Path, listener: &TcpListener) -> Result<(), Failure> {
        let (identity, database) = directory::open(path)?;
        let node = Node::recover(identity, identity.config()?, database, SNAPSHOT_ENTRIES)?;

        listener.set_nonblocking(true)?;
        let mut running = self.running.subscribe();
        let stop = async move { _ = running.changed().await };
        self.tasks.spawn(node.run(listener.try_clone()?.try_into()?, stop, |_| {}));
        Ok(())
    }
}
