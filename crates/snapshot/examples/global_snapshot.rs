//! Takes a Chandy-Lamport snapshot of three nodes that each hold a string, and restores it.
//!
//! Run it with `cargo run -p snapshot --example global_snapshot`.

use std::convert::Infallible;
use std::error::Error;

use snapshot::restore::CheckedRestore;
use snapshot::transport::cluster::Cluster;
use snapshot::transport::{Context, Input, NodeId, Process, Recover, RequestId, Stored, Time};
use snapshot::{SnapshotConfig, SnapshotEvent, SnapshotRequest, Snapshotting};

/// A node that sends the last letter of its string to another node. It contains no snapshot code.
#[derive(Clone, Debug)]
struct Text(String);

impl Process for Text {
    type Message = char;
    type Request = NodeId;
    type Event = ();
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(to) => self.0.pop().into_iter().for_each(|letter| cx.send(to, letter)),
            Input::Message { message, .. } => self.0.push(message),
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Text {
    type Config = String;
    type Error = Infallible;

    fn recover(text: &String, _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self(text.clone()))
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let nodes @ [a, b, _] = [0, 1, 2].map(NodeId);
    let texts = ["plane", "cap", "tree"];
    let config = |node: NodeId| SnapshotConfig::new(node, nodes, texts[node.0 as usize].into());
    let mut cluster = Cluster::<Snapshotting<Text>>::new(nodes, config).start()?;

    // `b` starts a snapshot while a letter from `a` is in transit.
    cluster.request(a, SnapshotRequest::Process(b))?;
    cluster.request(b, SnapshotRequest::Take { id: RequestId(1) })?;
    cluster.settle()?;
    let [SnapshotEvent::Taken { snapshot, .. }] = cluster.events(b) else {
        return Err("the snapshot was aborted".into());
    };
    for (node, Text(text)) in &snapshot.states {
        println!("recorded: {node} holds {text:?}");
    }
    for (from, to, letter) in snapshot.messages() {
        println!("recorded: {letter:?} in transit from {from} to {to}");
    }

    // New nodes start from the recorded states, and receive the recorded messages. This is the
    // first restore of this cluster.
    let configs = snapshot.restore_checked(1, nodes, |_, Text(text)| (text.clone(), vec![]))?;
    let restored =
        Cluster::<CheckedRestore<Text>>::new(nodes, |node| configs[&node].clone()).start()?;
    for node in nodes {
        println!("restored: {node} holds {:?}", restored.running(node)?.process().0);
    }
    assert_eq!(restored.running(b)?.process().0, "cape");
    Ok(())
}
