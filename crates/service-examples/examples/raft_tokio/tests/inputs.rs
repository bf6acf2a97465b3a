//! Bad input: another node's database, oversized keys and oversized frames.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::Config;
use raft_core::transport::codec::{Bincode, Framing};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::file::File;
use crate::client::CallError;
use crate::network::{MESSAGE_BYTES_MAX, Network};
use crate::node::Node;
use crate::storage::Storage;
use crate::{Failure, IDS, retry};

#[test]
fn database_of_another_node_is_rejected() {
    let file = File::default();
    assert!(Storage::open(file.open(), IDS[0], 1).is_ok());
    assert!(Storage::open(file.open(), IDS[1], 1).is_err());
    assert!(Storage::open(file.open(), IDS[0], 1).is_ok());
}

#[tokio::test]
async fn single_node_serves_after_oversized_input() -> Result<(), Failure> {
    let id = IDS[0];
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let mut stream = TcpStream::connect(listener.local_addr()?).await?;
    let network = Network::start(id, listener, &BTreeMap::new());
    let storage = Storage::open(File::default().open(), id, 1)?;
    let (node, client) = Node::recover(Config::new(id, [id])?, storage, network)?;
    let task = tokio::spawn(node.run(|_| {}));

    let oversized = "x".repeat(2 * MESSAGE_BYTES_MAX as usize);
    assert_eq!(client.add(&oversized, 1).await, Err(CallError::KeyTooLong));

    // The header is enough for the node to close the connection.
    let mut frame = Vec::new();
    Framing::new(Bincode, 4 * MESSAGE_BYTES_MAX).encode(&oversized, &mut frame)?;
    stream.write_all(&frame[..64]).await?;
    assert!(tokio::time::timeout(Duration::from_secs(8), stream.read_u8()).await?.is_err());

    let clients = [client];
    for amount in [u64::MAX, 1] {
        retry(&clients, |client| client.add("", amount)).await?;
    }
    assert_eq!(clients[0].get("").await, Ok(u64::MAX));
    assert_eq!(clients[0].get("missing").await, Ok(0));
    drop(clients);
    task.await?
}
