//! A custom protocol: three nodes gossip their maximum value, through a partition and a crash.
//!
//! Run it with `cargo run -p transport --example gossip`.

use std::convert::Infallible;
use std::time::Duration;

use transport::cluster::{Cluster, ClusterError};
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const INTERVAL: Duration = Duration::from_millis(100);

struct Gossip {
    maximum: u64,
    next_round: Time,
}

impl Process for Gossip {
    type Message = u64;
    type Request = u64;
    type Event = ();
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(value) | Input::Message { message: value, .. } => {
                if value > self.maximum {
                    self.maximum = value;
                    cx.persist(value);
                }
            }
            Input::Start | Input::Wake => {
                // Each message is sent once the preceding records are durable.
                NODES.into_iter().for_each(|node| cx.send(node, self.maximum));
                self.next_round = cx.now() + INTERVAL;
            }
            Input::Durable(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        Some(self.next_round)
    }
}

impl Recover for Gossip {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), records: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        let maximum = records.last().map_or(0, |stored| stored.record);
        Ok(Self { maximum, next_round: Time::ZERO })
    }
}

fn show(label: &str, cluster: &Cluster<Gossip>) -> [u64; 3] {
    let values = NODES.map(|node| cluster.process(node).map_or(0, |node| node.maximum));
    println!("{label}: {values:?}");
    values
}

fn main() -> Result<(), ClusterError> {
    let [one, two, three] = NODES;
    let mut cluster = Cluster::<Gossip>::new(NODES, |_| ()).start()?;

    cluster.partition(&[three]);
    cluster.request(one, 7)?;
    cluster.run(INTERVAL)?;
    assert_eq!(show("n3 is partitioned", &cluster), [7, 7, 0]);

    cluster.crash(two, 0)?;
    cluster.restart(two)?;
    assert_eq!(show("n2 has recovered from its log", &cluster), [7, 7, 0]);

    cluster.heal();
    cluster.run(INTERVAL)?;
    assert_eq!(show("the partition has healed", &cluster), [7, 7, 7]);
    Ok(())
}
