//! A key-value store on `service::Node`, with all nodes and callers in this process.

use std::collections::BTreeMap;
use std::io;
use std::net::TcpListener;
use std::path::Path;

use serde::{Deserialize, Serialize};
use service::{Config, Context, Node, Service};

use super::VALUE_BYTES;

#[derive(Default, Deserialize, Serialize)]
pub(super) struct Store(BTreeMap<String, String>);

impl Service for Store {
    type Command = (String, String);
    type Reply = ();

    fn apply(&mut self, (key, value): (String, String), _: Context) {
        self.0.insert(key, value);
    }
}

pub(super) fn start(count: u16, directory: &Path) -> io::Result<Vec<Node<Store>>> {
    let (mut members, mut listeners) = (Vec::new(), Vec::new());
    for id in 0..u32::from(count) {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        members.push((id, listener.local_addr()?.to_string()));
        listeners.push(listener);
    }
    let start = |((id, address), listener): (&(u32, String), TcpListener)| {
        let config = Config::new("bench", *id, address, directory.join(id.to_string()));
        Node::start(config.initial_members(members.clone()).listener(listener))
    };
    members.iter().zip(listeners).map(start).map(|node| node.map_err(io::Error::other)).collect()
}

pub(super) async fn put(node: &Node<Store>, key: u64) -> io::Result<()> {
    node.write((format!("k{key:08}"), "x".repeat(VALUE_BYTES))).await.map_err(io::Error::other)
}

pub(super) async fn get(node: &Node<Store>, key: u64) -> io::Result<()> {
    let value = node.read(move |store| store.0.get(&format!("k{key:08}")).cloned()).await;
    value.map(drop).map_err(io::Error::other)
}
