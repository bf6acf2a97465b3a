//! Diagnostics: the cause of a step-down, a lost leader, and the replacement of applied entries.

use std::time::Duration;

use raft_core::status::StepDownCause;
use raft_core::{Batch, Config, Index, Members, Position, Record, Request, Role, Term};
use transport::cluster::Cluster;
use transport::{FinalEvent, NodeId, RequestId};

use crate::common::watched::{Row, Watched};

const IDS: [NodeId; 3] = [ONE, TWO, THREE];
const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);
const ID: RequestId = RequestId(1);
const SECOND: Duration = Duration::from_secs(1);

/// Node 1 leads, and no other node campaigns by itself.
fn elected() -> Cluster<Watched> {
    let config = |id| {
        let delay = if id == ONE { Duration::ZERO } else { Duration::MAX };
        let config = Config::new(id, IDS).unwrap().allow_membership_changes();
        config.follower_reads().election_delay(delay)
    };
    let mut cluster = Cluster::<Watched>::new(IDS, config).start().unwrap();
    cluster.run(SECOND).unwrap();
    assert_eq!(cluster.running(ONE).unwrap().raft.status().last_step_down, None);
    cluster
}

#[track_caller]
fn assert_step_down(
    cluster: &Cluster<Watched>,
    cause: StepDownCause,
    term: u64,
    warnings: &[&str],
) {
    let node = cluster.running(ONE).unwrap();
    let step_down = node.raft.status().last_step_down.unwrap();
    assert_eq!((step_down.cause, step_down.term), (cause, Term(term)));
    assert_eq!(node.warnings, warnings);
}

#[test]
fn lost_quorum_warns_at_bounded_rate() {
    let mut cluster = elected();
    for (term, pause, warnings) in [(1, 0, 1), (2, 1, 1), (3, 30, 2)] {
        cluster.heal();
        cluster.run(pause * SECOND).unwrap();
        cluster.partition(&[ONE]);
        cluster.run(SECOND).unwrap();

        let warnings = vec!["leader-lost-quorum"; warnings];
        assert_step_down(&cluster, StepDownCause::QuorumLost, term, &warnings);
    }
}

#[test]
fn stalled_disk_warns() {
    let mut cluster = elected();
    cluster.sync_at_once(false);
    cluster.request(ONE, Request::Propose { id: ID, command: Row }).unwrap();
    cluster.run(6 * SECOND).unwrap();
    assert_step_down(&cluster, StepDownCause::DiskStalled, 1, &["leader-disk-stalled"]);
}

#[test]
fn requested_step_downs_do_not_warn() {
    let members = Members::majority([TWO, THREE]).unwrap().into();
    for (request, cause) in [
        (Request::Transfer { id: ID, to: None }, StepDownCause::Transfer),
        (Request::Change { id: ID, members }, StepDownCause::Removed),
    ] {
        let mut cluster = elected();
        cluster.request(ONE, request).unwrap();
        cluster.run(SECOND).unwrap();
        assert_step_down(&cluster, cause, 1, &[]);
    }
}

#[test]
fn deposed_leader_reports_its_own_term() {
    let mut cluster = elected();
    let message = raft_core::Message::VoteReply { term: Term(9), granted: false };
    cluster.inject(ONE, TWO, message).unwrap();
    assert_step_down(&cluster, StepDownCause::HigherTerm, 1, &[]);
}

// tikv/raft-rs#145.
#[test]
fn delayed_node_notices_lost_leader_on_time() {
    let mut cluster = elected();
    cluster.partition(&[THREE]);
    cluster.request(THREE, Request::Read { id: ID }).unwrap();
    cluster.run(Duration::from_millis(300)).unwrap();

    let status = cluster.running(THREE).unwrap().raft.status();
    assert_eq!((status.role, status.leader), (Role::Follower, None));
    assert_eq!(status.election_timeout, Duration::from_millis(150));
    assert!(cluster.events(THREE).iter().any(|event| event.ends() == Some(ID)));
}

/// The warnings of node 3, which has five entries of term 1. The leader shares the first two, has ten
/// in all, and may have compacted some.
fn warnings_after_conflict(config: impl Fn(Config) -> Config, compacted: u64) -> Vec<&'static str> {
    let log = |term, count| {
        [
            Record::Ballot { term: Term(term), vote: None },
            Record::Append(Batch::commands(Term(1), Index(1), [Row; 2]).unwrap()),
            Record::Append(Batch::commands(Term(term), Index(3), vec![Row; count]).unwrap()),
        ]
    };
    let mut cluster =
        Cluster::<Watched>::new(IDS, |id| Config::new(id, IDS).unwrap().kept_bytes_max(0));
    for id in [ONE, TWO] {
        cluster.replace_disk(id, log(2, 8)).unwrap();
        cluster.restart(id).unwrap();
    }
    cluster.wake(ONE).unwrap();
    cluster.settle().unwrap();
    if compacted > 0 {
        let index = Index(compacted);
        let snapshot = Request::Snapshot { id: ID, index, commands: vec![Row], is_last: true };
        cluster.request(ONE, snapshot).unwrap();
    }

    cluster.replace_disk(THREE, log(1, 3)).unwrap();
    cluster.configure(THREE, config(Config::new(THREE, IDS).unwrap())).unwrap();
    cluster.restart(THREE).unwrap();
    cluster.run(SECOND).unwrap();

    let node = cluster.running(THREE).unwrap();
    assert_eq!(node.raft.applied(), Index(11));
    assert_eq!(node.raft.snapshot().is_some(), compacted > 0);
    node.warnings.clone()
}

#[test]
fn only_replaced_applied_entries_warn() {
    for (applied, compacted, count) in
        [(2, 0, 0), (3, 0, 1), (4, 4, 1), (2, 4, 0), (5, 8, 0), (9, 8, 0)]
    {
        let warnings = warnings_after_conflict(|it| it.last_applied(Index(applied)), compacted);
        assert_eq!(warnings, vec!["applied-entries-overwritten"; count], "{applied}, {compacted}");
    }
}

#[test]
fn external_state_ahead_of_stale_entries_does_not_warn() {
    let state = Position { term: Term(2), index: Index(4) };
    assert_eq!(warnings_after_conflict(|it| it.external_snapshots(state), 0), [""; 0]);
}
