//! Random faults with values that are large enough for flow control.

use std::time::Duration;

use paxos_core::invariants::{InvariantChecker, one_value_a_ballot};
use paxos_core::{Config, Paxos, Request};
use testkit::network::Network;
use testkit::times;
use transport::cluster::{Cluster, Monitor, Node, Nodes};
use transport::environment::Choose;
use transport::{Bytes, NodeId, RequestId};

use crate::common::majority;

type Net = Network<Paxos<Bytes>, Safety>;

struct Safety(InvariantChecker<Bytes>);

impl Monitor<Paxos<Bytes>> for Safety {
    fn stepped(&mut self, id: NodeId, nodes: &Nodes<Paxos<Bytes>>) {
        self.0.observe(nodes[&id].process().unwrap()).unwrap();
        one_value_a_ballot(nodes.values().filter_map(Node::process)).unwrap();
    }

    fn crashed(&mut self, id: NodeId, _: &Nodes<Paxos<Bytes>>) {
        self.0.forget(id);
    }
}

fn propose(net: &mut Net, node: NodeId, number: u8) {
    let value = Bytes::from(vec![number; 2_000]);
    net.monitor.0.propose(value.clone());
    net.act(|it| it.request(node, Request::Propose { id: RequestId(number.into()), value }));
}

fn inject_faults(net: &mut Net, nodes: u32) {
    net.loss_per_mille = net.random.choose(600);
    net.repeat_per_mille = net.random.choose(200);
    net.delay_max_ns = 1_000_000 << net.random.choose(9);

    for number in 0..60_u8 {
        let node = NodeId(net.random.choose(nodes.into()) as u32);
        let id = RequestId(number.into());
        net.restart(node);
        match net.random.choose(8) {
            0 | 1 => propose(net, node, number),
            2 => net.act(|it| it.request(node, Request::Learn { id })),
            3 => net.crash(node),
            4 => net.partition(&[node]),
            // Only one node may lose its disk, because two would wait for each other.
            5 if node == NodeId(0) && nodes > 2 => {
                let config = Config::new(node, majority(nodes)).unwrap();
                net.crash(node);
                net.replace_disk(node, []).unwrap();
                net.configure(node, config.replaces_lost_disk(true)).unwrap();
            }
            _ => net.heal(),
        }
        let pause = Duration::from_millis(net.random.choose(100));
        net.run_for(pause);
    }
}

#[test]
fn healed_cluster_decides_within_request_timeout() {
    for nodes in [1, 2, 3, 4, 5, 7] {
        for seed in 0..times(500) {
            let config = |id| Config::new(id, majority(nodes)).unwrap();
            let cluster = Cluster::new((0..nodes).map(NodeId), config);
            let mut net = Net::start(cluster.with_monitor(Safety(InvariantChecker::new())), seed);
            inject_faults(&mut net, nodes);

            net.heal();
            net.loss_per_mille = 0;
            net.delay_max_ns = 1_000_000;
            net.ids().into_iter().for_each(|node| net.restart(node));

            let last = NodeId(nodes - 1);
            let has_decided = |net: &Net, node| net.running(node).unwrap().decided().is_some();
            propose(&mut net, last, u8::MAX);
            net.run_for(Duration::from_secs(10));
            assert!(has_decided(&net, last), "{nodes} nodes, seed {seed}");

            // The others poll random peers.
            net.run_for(Duration::from_secs(30));
            let all_know = net.ids().into_iter().all(|node| has_decided(&net, node));
            assert!(all_know, "{nodes} nodes, seed {seed}");
        }
    }
}
