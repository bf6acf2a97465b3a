//! Nodes under a `Driver`, set up as in a user's first test.

use raft_core::{Config, Raft};
use transport::driver::DriverError;
use transport::groups::{self, GroupId, Groups};
use transport::{Driver, Effect, NodeId, Recover, Time};

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// Nodes with equal timeouts would split every vote. They have no wall clock either.
#[test]
fn equal_seeds_elect_a_leader() {
    let mut nodes = NODES.map(|id| {
        Driver::<Raft<u64>>::recover(id, &Config::new(id, NODES).unwrap(), vec![], 7).unwrap()
    });
    let mut wire = Vec::<(NodeId, NodeId, _)>::new();

    for now in (0..5_000).map(Time::from_millis) {
        for (from, to, message) in wire.drain(..) {
            nodes[to.0 as usize].receive(from, message, now);
        }
        for (id, node) in NODES.into_iter().zip(&mut nodes) {
            node.wake(now);
            while let Some(effect) = node.next_effect().unwrap() {
                match effect {
                    Effect::Persist { token, .. } | Effect::Checkpoint { token, .. } => {
                        node.durable(token, now).unwrap();
                    }
                    Effect::Send { to, message, .. } => wire.push((id, to, message)),
                    Effect::Emit { .. } => {}
                }
            }
        }
    }
    assert!(nodes.iter().all(|node| node.process().leader().is_some()));
}

#[test]
fn configuration_of_another_node_is_rejected() {
    fn first_error<P: Recover>(node: NodeId, config: &P::Config) -> Option<DriverError> {
        let mut driver = Driver::<P>::recover(node, config, vec![], 1).unwrap();
        driver.wake(Time::ZERO);
        driver.next_effect().err()
    }

    let [configured, node, _] = NODES;
    let config = Config::new(configured, NODES).unwrap();
    let error = Some(DriverError::ForeignConfig { node, configured });
    assert_eq!(first_error::<Raft<u64>>(node, &config), error);

    let config = groups::Config::new(node, [node]).groups([(GroupId(1), config)]);
    assert_eq!(first_error::<Groups<Raft<u64>>>(node, &config), error);
}
