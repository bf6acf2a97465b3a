//! Multi-Raft: many stores on the same nodes, with one write-ahead log per node.

use std::collections::BTreeMap;
use std::time::Duration;

use kv::{Ask, Event, Kv, Reply, Request, SessionId};
use raft_core::{Members, Raft, Role};
use transport::cluster::{Cluster, Node};
use transport::groups::{self, Config, GroupId, Groups};
use transport::{NodeId, RequestId};

use crate::harness::{append, config, get};

type GroupCluster = Cluster<Groups<Kv>>;

struct Stores {
    cluster: GroupCluster,
    requests: u64,
}

impl Stores {
    fn new(groups: u64) -> Self {
        let ids = [1, 2, 3].map(NodeId);
        let node = |id: NodeId| {
            let config = config(id.0, 3).snapshot_entries(10).unwrap();
            Config::new(id, ids)
                .groups((0..groups).map(|group| (GroupId(group), config.clone())))
                .log_bytes(20_000)
        };
        let cluster = Cluster::new(ids, node).start().unwrap();
        Self { cluster, requests: 0 }
    }

    /// Sends a request to the leader of a group, and retries until it succeeds.
    fn call(&mut self, group: GroupId, ask: &Ask) -> Reply {
        for _ in 0..100 {
            let has_leader = |cluster: &GroupCluster| leader(cluster, group).is_some();
            self.cluster.run_until(has_leader).unwrap();
            let leader = leader(&self.cluster, group);
            self.requests += 1;
            let (node, id) = (leader.unwrap(), RequestId(self.requests));
            let request = Request { id, ask: ask.clone() };
            self.cluster.request(node, groups::Request::Ask { group, request }).unwrap();

            for _ in 0..100 {
                self.cluster.settle().unwrap();
                for event in self.cluster.take_events(node) {
                    match event {
                        groups::Event::Told {
                            group: source,
                            event: Event::Done { id: done, reply },
                        } if (source, done) == (group, id) => return reply,
                        _ => {}
                    }
                }
                self.cluster.tick().unwrap();
            }
        }
        panic!("request did not complete: {ask:?}")
    }
}

fn leader(cluster: &GroupCluster, group: GroupId) -> Option<NodeId> {
    let nodes = cluster.nodes().values().filter_map(Node::process);
    let rafts = nodes.filter_map(|node| Some(node.get(group)?.raft()));
    let leaders = rafts.filter(|raft| raft.role() == Role::Leader);
    let newest = leaders.max_by_key(|raft| raft.term());
    newest.map(|raft| raft.config().id())
}

#[test]
fn shared_log_survives_crashes_and_compaction() {
    let count = 12;
    let mut stores = Stores::new(count);
    let mut clients: BTreeMap<GroupId, (SessionId, u64, String)> = BTreeMap::new();
    for round in 0..600 {
        // The first stores write often, the last ones hardly ever.
        let group = GroupId((round * round) % count.min(1 + round % 13));
        let (session, sequence, expected) = clients.entry(group).or_insert_with(|| {
            let Reply::Opened { session } = stores.call(group, &Ask::Open) else {
                panic!("no session");
            };
            (session, 0, String::new())
        });

        *sequence += 1;
        let value = format!("{round} ");
        let reply = stores.call(group, &append(*session, *sequence, "log", &value));
        assert_eq!(reply, Reply::Written);
        expected.push_str(&value);

        if round % 20 == 19 {
            let node = NodeId((round / 20 % 3) as u32 + 1);
            stores.cluster.crash(node, 0).unwrap();
            stores.cluster.restart(node).unwrap();
        }
    }

    assert!(clients.len() > 8, "{} stores were used", clients.len());
    for (&group, (.., expected)) in &clients {
        let value = Some(expected.as_str().into());
        assert_eq!(stores.call(group, &get("log")), Reply::Value { value });
    }

    for node in stores.cluster.nodes().values() {
        let log_bytes = node.process().unwrap().log_bytes();
        assert!(log_bytes < 60_000, "{log_bytes} bytes");
        let written = node.disk().durable_to().0;
        let kept = node.disk().durable().len() as u64;
        assert!(kept * 3 < written, "the log was not compacted: kept {kept} of {written} records");
    }
}

#[test]
fn later_node_joins_a_raft_group() {
    let nodes @ [one, two, three, later] = [1, 2, 3, 4].map(NodeId);
    let founders = [one, two, three];
    let config = |id| {
        let (node, raft) = if id == later {
            (Config::joining(id, founders), raft_core::Config::joining(id))
        } else {
            (Config::new(id, founders), raft_core::Config::new(id, founders))
        };
        let raft = raft.unwrap().allow_membership_changes();
        node.on_demand(move |_| Some(raft.clone()))
    };

    // The nodes start one by one, so that nothing vouches for their logs.
    let mut cluster = Cluster::<Groups<Raft<u64>>>::new(nodes, config);
    nodes.into_iter().for_each(|node| cluster.restart(node).unwrap());
    let group = GroupId(7);
    let raft = |cluster: &Cluster<Groups<Raft<u64>>>, node| {
        cluster
            .running(node)
            .unwrap()
            .get(group)
            .map(|raft| (raft.leader(), raft.members().cloned()))
    };
    let submit = |cluster: &mut Cluster<_>, node, request| {
        cluster.request(node, groups::Request::Ask { group, request }).unwrap();
        cluster.run(Duration::from_secs(2)).unwrap();
    };

    let id = RequestId(1);
    submit(&mut cluster, one, raft_core::Request::Read { id });
    let leader = raft(&cluster, one).unwrap().0.unwrap();
    let learning = Members::majority(founders).unwrap().with_learners([later]).unwrap();
    for members in [learning, Members::majority(nodes).unwrap()] {
        submit(&mut cluster, leader, raft_core::Request::Change { id, members: members.into() });
    }
    assert!(raft(&cluster, later).unwrap().1.unwrap().is_voter(later));
}
