//! Startup with a restored database and an empty log. In influxdata/influxdb#1947, this caused
//! later writes to be skipped.

use std::time::Duration;

use raft_core::{Config, Event, Index, Raft, Refusal, Request, Role};
use transport::cluster::Cluster;
use transport::environment::Scripted;
use transport::{Context, Effects, Input, NodeId, Process, Recover, RequestId};

const APPLIED: Index = Index(20);

/// The first `restored` nodes have a database with 20 entries.
fn cluster(size: u32, restored: u32) -> Cluster<Raft<u64>> {
    let ids: Vec<NodeId> = (1..=size).map(NodeId).collect();
    let config = |id: NodeId| {
        let applied = if id.0 <= restored { APPLIED } else { Index(0) };
        Config::new(id, ids.clone()).unwrap().last_applied(applied)
    };
    let mut cluster = Cluster::new(ids.clone(), config).start().unwrap();
    cluster.run(Duration::from_secs(5)).unwrap();
    cluster
}

#[test]
fn restored_database_cannot_bootstrap_cluster() {
    for size in [1, 3] {
        let mut cluster = cluster(size, size);
        let request = Request::Propose { id: RequestId(1), command: 7 };
        cluster.request(NodeId(1), request.clone()).unwrap();
        let refusal = Refusal::StateAheadOfLog { applied: APPLIED, last: Index(0) };
        assert_eq!(cluster.events(NodeId(1)), [Event::Refused { request, leader: None, refusal }]);
    }
}

#[test]
fn restored_node_rejects_outdated_candidate() {
    let cluster = cluster(3, 2);
    assert!(cluster.nodes().values().all(|node| node.process().unwrap().role() != Role::Leader));
}

#[test]
fn restored_node_leads_after_catching_up() {
    let ids @ [one, two, three] = [1, 2, 3].map(NodeId);
    let mut cluster =
        Cluster::<Raft<u64>>::new(ids, |id| Config::new(id, ids).unwrap()).start().unwrap();
    cluster.crash(three, 0).unwrap();
    cluster.wake(one).unwrap();
    cluster.settle().unwrap();
    for command in 0..25 {
        cluster.request(one, Request::Propose { id: RequestId(command), command }).unwrap();
    }
    cluster.settle().unwrap();

    cluster.configure(three, Config::new(three, ids).unwrap().last_applied(APPLIED)).unwrap();
    cluster.restart(three).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();

    cluster.request(one, Request::Transfer { id: RequestId(99), to: Some(three) }).unwrap();
    cluster.settle().unwrap();
    assert_eq!(cluster.process(two).unwrap().leader(), Some(three));
}

#[test]
fn restored_node_warns_once() {
    let config = Config::new(NodeId(1), [NodeId(1)]).unwrap().last_applied(APPLIED);
    let mut raft = Raft::<u64>::recover(&config, vec![]).unwrap();
    let (mut effects, mut choices, mut warnings) = (Effects::new(), Scripted::default(), vec![]);
    let mut now = transport::Time::ZERO;
    for input in [Input::Start, Input::Wake, Input::Wake] {
        let cx = Context::new(now, now, &mut choices, &mut effects);
        raft.step(input, &mut cx.with_warnings(&mut warnings));
        now = raft.deadline().unwrap();
    }

    assert!(
        matches!(&warnings[..], [warning] if warning.kind == "state-ahead-of-log"),
        "{warnings:?}"
    );
    assert!(warnings[0].message.contains("up to 20, but the log ends at 0"), "{warnings:?}");
}
