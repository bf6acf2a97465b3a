//! Groups that open on demand, and the work after a restart.

use std::iter;
use std::time::Duration;

use transport::cluster::Cluster;
use transport::environment::INPUTS_PER_WAKE;
use transport::groups::{Config, Event, GroupId, Groups, Record, Refusal, Request};
use transport::{Driver, Effect, NodeId, Stored, Time, Token};

use super::{
    A, Action, B, C, NODE, TestCluster, TestNode, config, config_of, start_cluster, submit,
};

/// Opens every group except `C`.
fn on_demand(config: Config<TestNode>) -> Config<TestNode> {
    config.on_demand(|group| (group != C).then_some(()))
}

fn start_on_demand() -> TestCluster {
    Cluster::new([NODE, NodeId(2)], |node| on_demand(config_of(node, &[]))).start().unwrap()
}

#[test]
fn request_message_and_recovery_open_group() {
    let mut cluster = start_on_demand();
    submit(&mut cluster, A, Action::Write(1));
    submit(&mut cluster, B, Action::Send(2));
    cluster.settle().unwrap();
    assert_eq!(cluster.events(NODE), [Event::Told { group: A, event: 1 }]);
    assert_eq!(cluster.events(NodeId(2)), [Event::Told { group: B, event: 2 }]);

    cluster.crash(NODE, 0).unwrap();
    cluster.restart(NODE).unwrap();
    let node = cluster.running(NODE).unwrap();
    assert_eq!(node.get(A).unwrap().recovered[0].record, 1);
    assert!(node.get(B).is_none(), "it has no records");
}

#[test]
fn group_without_configuration_stays_absent() {
    let mut cluster = start_on_demand();
    submit(&mut cluster, C, Action::Write(1));
    assert_eq!(cluster.events(NODE), [Event::Absent { group: C, request: Action::Write(1) }]);
}

#[test]
fn closed_group_does_not_open() {
    let mut cluster = start_on_demand();
    submit(&mut cluster, A, Action::Write(1));
    for group in [A, B] {
        cluster.request(NODE, Request::Close { group }).unwrap();
    }

    for _ in 0..2 {
        for group in [A, B] {
            submit(&mut cluster, group, Action::Write(2));
            assert!(matches!(cluster.events(NODE).last(), Some(Event::Absent { .. })));
        }
        cluster.crash(NODE, 0).unwrap();
        cluster.restart(NODE).unwrap();
    }
}

#[test]
fn open_groups_are_bounded() {
    let config = on_demand(config(&[A])).groups_max(2);
    let mut node = Driver::<Groups<TestNode>>::recover(NODE, &config, vec![], 1).unwrap();
    let request = Action::EmitLastToken;
    for group in [B, GroupId(8), GroupId(9), A] {
        node.request(Request::Ask { group, request }, Time::ZERO).unwrap();
    }
    node.request(Request::Open { group: C, config: () }, Time::ZERO).unwrap();
    drain(&mut node, Time::ZERO);

    let warnings: Vec<_> = iter::from_fn(|| node.next_warning()).collect();
    assert!(matches!(&warnings[..], [warning] if warning.kind == "group-not-opened"));
    assert!(node.process().iter().map(|(group, _)| group).eq([A, B]));

    let mut cluster = Cluster::<Groups<TestNode>>::new([NODE], |_| config.clone().groups_max(1));
    cluster.restart(NODE).unwrap();
    cluster.request(NODE, Request::Open { group: B, config: () }).unwrap();
    let refusal = Refusal::TooManyGroups { groups_max: 1 };
    assert_eq!(cluster.events(NODE), [Event::Refused { group: B, refusal }]);
}

#[test]
fn each_group_starts_once_before_its_inputs() {
    let groups: Vec<GroupId> = (0..3 * INPUTS_PER_WAKE as u64).map(GroupId).collect();
    let mut cluster = start_cluster(&groups);
    let last = groups[groups.len() - 1];
    let starts = |cluster: &TestCluster| cluster.running(NODE).unwrap().get(last).unwrap().starts;
    assert_eq!(starts(&cluster), 0);
    submit(&mut cluster, last, Action::EmitLastToken);
    assert_eq!(starts(&cluster), 1);

    cluster.run(Duration::from_millis(10)).unwrap();
    assert!(cluster.running(NODE).unwrap().iter().all(|(_, member)| member.starts == 1));
}

/// The log has 5,000 live records, followed by 15,000 obsolete ones.
#[test]
fn compaction_after_restart_leaves_room_for_requests() {
    let records = (1..=20_000).map(|token| {
        let record = match token {
            ..=5_000 => Record::Log { group: A, record: token },
            _ => Record::Checkpoint { group: B, keep_from: Token(token), record: token },
        };
        Stored { token: Token(token), record }
    });
    let config = on_demand(config(&[]));
    let mut node =
        Driver::<Groups<TestNode>>::recover(NODE, &config, records.collect(), 1).unwrap();
    let recovered_bytes = node.process().log_bytes();

    while let Some(now) = node.deadline() {
        node.wake(now);
        assert!(node.has_room());
        drain(&mut node, now);
    }
    assert!(node.process().log_bytes() < recovered_bytes / 3);
}

/// Makes all records durable.
fn drain(node: &mut Driver<Groups<TestNode>>, now: Time) {
    while let Some(effect) = node.next_effect().unwrap() {
        if let Effect::Persist { token, .. } | Effect::Checkpoint { token, .. } = effect {
            node.durable(token, now).unwrap();
        }
    }
}
