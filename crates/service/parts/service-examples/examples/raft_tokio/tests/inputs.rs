//! Bad input: wrong directories, other clusters, unsafe changes, and oversized keys and frames.

use std::time::Duration;

use raft_core::transport::NodeId;
use raft_core::transport::codec::{Bincode, Framing};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

use super::file::Crash;
use super::host::{Host, NO_SNAPSHOTS, client};
use crate::Failure;
use crate::directory::{self, Identity};
use crate::machine::Add;
use crate::peers::Peers;
use crate::protocol::{
    CallError, Connection, Hello, MESSAGE_BYTES_MAX, PeerFrame, Request, TIMEOUT,
};

#[test]
fn founding_and_restarting_are_distinct() -> Result<(), Failure> {
    let root = tempfile::tempdir()?;
    let [first, second] = ["first", "second"].map(|name| root.path().join(name));
    let address = "127.0.0.1:7001".parse()?;
    assert!(directory::open(&first).unwrap_err().to_string().contains("under a new ID"));
    assert!(!first.exists());

    let identity = directory::found(&first, address)?;
    assert!(directory::found(&first, address).is_err());
    assert_ne!(directory::found(&second, address)?.cluster, identity.cluster);

    let (stored, _database) = directory::open(&first)?;
    assert_eq!(stored, identity);
    assert!(directory::open(&first).is_err(), "the database is locked");

    std::fs::write(second.join("node.redb"), "")?;
    assert!(directory::open(&second).is_err(), "an emptied file is no new node");
    Ok(())
}

#[tokio::test]
async fn peer_must_name_this_cluster_and_node() -> Result<(), Failure> {
    let hosts = Host::cluster(1, NO_SNAPSHOTS).await;
    let own = hosts[0].identity;
    for (cluster, target, is_accepted) in [
        (own.cluster, own.id, true),
        (own.cluster + 1, own.id, false),
        (own.cluster, NodeId(9), false),
    ] {
        let hello = Hello::Peer { source: Identity { cluster, id: NodeId(2), ..own }, target };
        let (mut connection, _) = Connection::dial(own.address, hello).await?;
        _ = connection.send(&PeerFrame::Ping).await;
        assert_eq!(matches!(connection.receive().await, Ok(Some(()))), is_accepted);
    }
    Ok(())
}

// yugabyte/yugabyte-db#950.
#[tokio::test]
async fn silent_connection_is_replaced() -> Result<(), Failure> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let peer = Identity { cluster: 7, id: NodeId(2), address: listener.local_addr()? };
    let mut peers = Peers::new(Identity { id: NodeId(1), ..peer });
    peers.learn(peer.id, peer.address);
    tokio::spawn(async move {
        loop {
            peers.send(peer.id, raft_core::Message::TimeoutNow { term: raft_core::Term(1) });
            sleep(Duration::from_millis(50)).await;
        }
    });

    let mut silent = Connection::new(listener.accept().await?.0)?;
    silent.send(&peer).await?;
    assert!(timeout(3 * TIMEOUT, listener.accept()).await.is_ok());
    Ok(())
}

#[tokio::test]
async fn changes_that_would_stop_cluster_are_rejected() -> Result<(), Failure> {
    let mut hosts = Host::cluster(3, NO_SNAPSHOTS).await;
    let [second, third] = [1, 2].map(|index| hosts[index].identity.id);
    hosts[2].stop(Crash::Kill).await;
    sleep(Duration::from_millis(500)).await;

    let mut client = client(&hosts);
    assert!(timeout(Duration::from_secs(1), client.remove_member(second)).await.is_err());
    assert_eq!(client.add("x", 1).await, Ok(1));

    client.remove_member(third).await?;
    client.remove_member(second).await?;
    for id in [1, 99].map(NodeId) {
        assert!(matches!(client.remove_member(id).await, Err(CallError::Invalid(_))), "{id}");
    }
    Ok(())
}

#[tokio::test]
async fn single_node_serves_after_oversized_input() -> Result<(), Failure> {
    let hosts = Host::cluster(1, 1).await;
    let add = Add { session: 1, sequence: 1, key: "x".repeat(257), amount: 1 };
    assert!(matches!(hosts[0].call(Request::Add(add)).await, Err(CallError::Invalid(_))));

    let mut client = client(&hosts);
    let oversized = "x".repeat(2 * MESSAGE_BYTES_MAX as usize);
    assert!(matches!(client.add(&oversized, 1).await, Err(CallError::Invalid(_))));

    // The header is enough for the node to close the connection.
    let mut frame = Vec::new();
    Framing::new(Bincode, 4 * MESSAGE_BYTES_MAX).encode(&oversized, &mut frame)?;
    let mut stream = TcpStream::connect(hosts[0].identity.address).await?;
    stream.write_all(&frame[..64]).await?;
    assert!(timeout(TIMEOUT * 9 / 10, stream.read_u8()).await?.is_err());

    for amount in [u64::MAX, 1] {
        assert_eq!(client.add("", amount).await, Ok(u64::MAX));
    }
    assert_eq!(client.get("missing").await, Ok(0));
    Ok(())
}
