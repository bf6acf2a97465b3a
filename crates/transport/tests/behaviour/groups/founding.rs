//! The founding handshake of a node with groups: the first start, lost disks and later nodes.

use std::time::Duration;

use transport::cluster::Cluster;
use transport::founding::Stage;
use transport::groups::{
    Config, Event, GroupId, Groups, Message, Record, RecoverError, Refusal, Request,
};
use transport::{Driver, NodeId, Recover, Time};

use super::{A, Action, B, NODE, TestCluster, TestNode, submit};

const NODES: [NodeId; 3] = [NODE, NodeId(2), NodeId(3)];
const SECOND: Duration = Duration::from_secs(1);

fn config(node: NodeId) -> Config<TestNode> {
    Config::new(node, NODES).groups([(A, ())]).on_demand(|_| Some(())).log_bytes(1_000)
}

/// Starts these nodes one by one, so that they run the handshake.
fn boot(nodes: &[NodeId]) -> TestCluster {
    let mut cluster = Cluster::new(NODES, config);
    nodes.iter().for_each(|&node| cluster.restart(node).unwrap());
    cluster
}

fn founded() -> TestCluster {
    let mut cluster = boot(&NODES);
    cluster.run(SECOND).unwrap();
    cluster
}

fn restart(cluster: &mut TestCluster) {
    cluster.crash(NODE, 0).unwrap();
    cluster.restart(NODE).unwrap();
}

fn recover(
    cluster: &TestCluster,
    config: &Config<TestNode>,
) -> Result<Groups<TestNode>, <Groups<TestNode> as Recover>::Error> {
    Groups::recover(config, cluster.nodes()[&NODE].disk().durable().to_vec())
}

#[test]
fn requests_wait_for_the_last_founder() {
    let mut cluster = boot(&NODES[..2]);
    submit(&mut cluster, A, Action::Write(1));
    submit(&mut cluster, B, Action::Write(2));
    cluster.run(5 * SECOND).unwrap();
    let node = cluster.running(NODE).unwrap();
    assert_eq!(node.founding().awaited(), [NODES[2]]);
    assert_eq!(node.get(A).unwrap().starts, 0);

    cluster.restart(NODES[2]).unwrap();
    cluster.run(SECOND).unwrap();
    let written = [Event::Told { group: A, event: 1 }, Event::Told { group: B, event: 2 }];
    assert_eq!(cluster.events(NODE), written);
    assert!(cluster.running(NODE).unwrap().iter().all(|(_, member)| member.has_intact_log));
}

#[test]
fn waiting_requests_time_out_and_are_bounded() {
    let mut cluster = boot(&[NODE]);
    (0..=4_096).for_each(|value| submit(&mut cluster, A, Action::Write(value)));
    assert_eq!(cluster.take_events(NODE), [Event::Absent { group: A, request: Action::Write(0) }]);

    cluster.run(11 * SECOND).unwrap();
    assert_eq!(cluster.take_events(NODE).len(), 4_096);
    cluster.request(NODE, Request::Close { group: A }).unwrap();
    cluster.run(11 * SECOND).unwrap();
    assert_eq!(cluster.events(NODE), [Event::Refused { group: A, refusal: Refusal::Founding }]);
}

#[test]
fn shutdown_completes_waiting_requests() {
    let mut node = Driver::<Groups<TestNode>>::recover(NODE, &config(NODE), vec![], 1).unwrap();
    let request = Action::Write(1);
    node.request(Request::Ask { group: B, request }, Time::ZERO).unwrap();
    let events = node.shut_down(vec![], Time::ZERO).events;
    assert!(events.contains(&Event::Absent { group: B, request }));
}

#[test]
fn wiped_node_runs_no_group() {
    let mut cluster = founded();
    cluster.replace_disk(NODE, []).unwrap();

    for _ in 0..2 {
        restart(&mut cluster);
        submit(&mut cluster, A, Action::Write(1));
        cluster.run(SECOND).unwrap();
        cluster.inject(NODE, NODES[1], Message::Group { group: B, message: 2 }).unwrap();
        cluster.request(NODE, Request::Open { group: B, config: () }).unwrap();

        let events = [
            Event::DiskLost,
            Event::Absent { group: A, request: Action::Write(1) },
            Event::Refused { group: B, refusal: Refusal::DiskLost },
        ];
        assert_eq!(cluster.take_events(NODE), events);
        assert_eq!(cluster.running(NODE).unwrap().founding().stage(), Stage::Lost);
        assert!(cluster.nodes()[&NODE].disk().durable().is_empty());
    }
}

#[test]
fn joining_node_vouches_only_for_new_groups() {
    let vouches = |cluster: &mut TestCluster, group| {
        submit(cluster, group, Action::Write(1));
        cluster.running(NODE).unwrap().get(group).unwrap().has_intact_log
    };
    let (old, new) = (GroupId(50), GroupId(51));
    let mut cluster = founded();
    cluster.request(NODES[2], Request::Ask { group: old, request: Action::Write(1) }).unwrap();

    // The only node that knows the old group is down.
    cluster.crash(NODES[2], 0).unwrap();
    cluster.replace_disk(NODE, []).unwrap();
    let joining = Config::joining(NODE, NODES).on_demand(|_| Some(())).log_bytes(1_000);
    cluster.configure(NODE, joining).unwrap();
    restart(&mut cluster);
    cluster.run(SECOND).unwrap();
    assert!(!vouches(&mut cluster, old) && !vouches(&mut cluster, new));

    cluster.restart(NODES[2]).unwrap();
    cluster.run(SECOND).unwrap();
    assert!(!vouches(&mut cluster, old) && vouches(&mut cluster, new));

    // The result survives compaction, so the node needs no peer again.
    (0..200).for_each(|value| submit(&mut cluster, A, Action::Checkpoint(value, 0)));
    NODES[1..].iter().for_each(|&node| cluster.crash(node, 0).unwrap());
    restart(&mut cluster);
    assert!(!vouches(&mut cluster, old) && vouches(&mut cluster, new));
    assert!(matches!(recover(&cluster, &config(NODE)), Err(RecoverError::OtherMembers(_))));
}

#[test]
fn edited_list_is_an_error_after_compaction() {
    for mut cluster in [founded(), Cluster::new(NODES, config).start().unwrap()] {
        (0..200).for_each(|value| submit(&mut cluster, A, Action::Checkpoint(value, 0)));
        assert!(cluster.nodes()[&NODE].disk().durable().iter().all(|it| it.token.0 > 100));

        let shorter = Config::new(NODE, [NODE]).groups([(A, ())]);
        assert!(matches!(recover(&cluster, &shorter), Err(RecoverError::OtherMembers(_))));
        assert!(recover(&cluster, &config(NODE)).unwrap().founding().is_founded());
    }
}

#[test]
fn log_of_earlier_release_is_founded_and_gains_list() {
    let mut cluster = Cluster::new(NODES, config);
    cluster.replace_disk(NODE, [Record::Log { group: A, record: 7 }]).unwrap();
    cluster.restart(NODE).unwrap();
    submit(&mut cluster, B, Action::Write(1));
    assert_eq!(cluster.events(NODE), [Event::Told { group: B, event: 1 }]);

    let shorter = Config::new(NODE, [NODE]).on_demand(|_| Some(()));
    assert!(matches!(recover(&cluster, &shorter), Err(RecoverError::OtherMembers(_))));
}

#[test]
fn group_message_waits_for_founding_record() {
    let alone = |node| Config::new(node, [node]).groups([(A, ())]);
    let mut cluster: TestCluster = Cluster::new(NODES, alone);
    cluster.sync_at_once(false);
    cluster.restart(NODE).unwrap();
    submit(&mut cluster, A, Action::SendEarly(1));
    assert!(cluster.wire.is_empty());
    cluster.sync(NODE).unwrap();
    assert_eq!(cluster.wire.len(), 1);
}
