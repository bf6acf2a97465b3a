//! Tests of the invariants on scripted events, without running nodes.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use raft_core::forced_recovery;
use raft_core::{Index, Members};
use transport::environment::Disk;
use transport::environment::Seeded;
use transport::{Stored, Time};

use super::*;
use crate::cluster::Cluster;
use crate::environment::{Machine, Request};
use crate::node::{Node, Program, Record};
use crate::volume::{Outdated, Volume};
use crate::{Backup, Launch, Plan};

const LEADER: NodeId = NodeId(0);
const JOINER: NodeId = NodeId(1);
const FOREIGN: NodeId = NodeId(2);

/// A program that cannot start.
struct Absent;

impl Program for Absent {
    fn recover(
        self: Rc<Self>,
        _: &Launch<'_>,
        _: &[Stored<Record>],
        _: u64,
    ) -> Result<Box<dyn Node>, String> {
        Err("there is no program".to_owned())
    }

    fn force_recovery(&self, _: NodeId, _: &mut Disk<Record>) -> Option<forced_recovery::Loss> {
        None
    }

    fn assigns_ids(&self) -> bool {
        false
    }

    fn restores(&self) -> bool {
        false
    }

    fn origin(&self, _: Backup, _: usize) -> u64 {
        0
    }

    fn start_failure(&self, _: &str) -> Option<StartFailure> {
        None
    }

    fn ports(&self) -> &'static str {
        "1"
    }

    fn supported_version(&self) -> u32 {
        0
    }

    fn peer_address(&self) -> fn(&str) -> String {
        str::to_owned
    }

    fn has_database(&self) -> bool {
        false
    }

    fn copy_database(&self, _: u32, _: u32) -> io::Result<()> {
        Ok(())
    }
}

/// The joiner has moved, and a node of another cluster has its former address.
fn reused_address() -> Environment {
    let machine = |(cluster, address): (usize, &str)| Machine {
        cluster: Some(cluster),
        address: address.to_owned(),
        ..Machine::default()
    };

    let mut env = Environment::new(Plan::draw(&mut Seeded::new(0)), Rc::new(Absent));
    env.clusters = vec![Cluster::default(); 2];
    env.machines = [(0, "leader:1"), (0, "new:1"), (1, "reused:1")].map(machine).into();
    env
}

#[test]
fn admission_is_judged_by_the_reporting_node() {
    for (reporter, is_violation) in [(JOINER, false), (FOREIGN, true)] {
        let mut env = reused_address();
        let mut watch = ProcessWatcher::default();
        watch.last_sender = Some(env.sender(reporter));

        env.on_change(LEADER, &watch, &Change::Reserve("reused:1".to_owned()));
        assert_eq!(env.violation.is_some(), is_violation, "{:?}", env.notes);
    }
}

#[test]
fn greeting_of_closed_socket_is_no_rejection() {
    let mut env = reused_address();
    let sender = env.sender(LEADER);
    let dialler = env.network.dial(LEADER, JOINER, "new:1");
    let socket = dialler.peer();
    let options = Options::default();

    let mut watch = ProcessWatcher::default();
    watch.on_control(socket, &sender);
    assert!(!env.may_miss_rejection(&watch, &options, socket, None));

    env.network.close(dialler);
    assert!(env.may_miss_rejection(&watch, &options, socket, None));

    watch.on_control(socket, &sender);
    assert!(!env.may_miss_rejection(&watch, &options, socket, None));
}

#[test]
fn guessed_greeting_is_no_rejection() {
    let mut env = reused_address();
    let socket = env.network.dial(LEADER, JOINER, "new:1").peer();
    let mut watch = ProcessWatcher::default();
    watch.on_control(socket, &env.sender(LEADER));

    for (kind, may_miss) in [(RequestKind::Greeting, false), (RequestKind::Guess, true)] {
        assert_eq!(
            env.may_miss_rejection(&watch, &Options::default(), socket, Some(kind)),
            may_miss
        );
    }
}

#[test]
fn delayed_query_repeats_the_abandonment() {
    let mut env = reused_address();
    env.clusters[0].options.by_name = true;
    let sender = Sender { newest: Token(1), ..env.sender(FOREIGN) };

    env.on_foreign_contact(JOINER, &sender, Some(RequestKind::Query));
    assert!(!env.is_beyond_repair(0), "the other cluster still runs");

    *env.machine_mut(FOREIGN) = Machine::default();
    env.on_foreign_contact(JOINER, &sender, None);
    assert!(!env.is_beyond_repair(0));

    env.on_foreign_contact(JOINER, &sender, Some(RequestKind::Query));
    assert!(env.is_beyond_repair(0));
}

#[test]
fn other_history_needs_a_replaced_peer() {
    let mut env = reused_address();
    env.machine_mut(JOINER).id = Some(NodeId(6));
    let error = Error::OtherHistory { node: NodeId(2), peer: NodeId(6) };
    assert!(!env.has_cause(LEADER, &ProcessWatcher::default(), &error));

    let loss = Loss { has_lost_records: false, witnesses: Vec::new() };
    env.machine_mut(JOINER).volume.loss = Some(loss);
    assert!(env.has_cause(LEADER, &ProcessWatcher::default(), &error));
}

#[test]
fn contact_before_a_join_does_not_reveal_a_rollback() {
    let mut volume = Volume::empty(1, true);
    volume.has_seen_cluster = true;
    assert!(volume.snapshot(2).has_seen_cluster);

    volume.members = Some(Members::majority([LEADER, JOINER]).unwrap());
    assert!(!volume.snapshot(3).has_seen_cluster);
}

#[test]
fn stored_addresses_are_corrected_only_after_a_move() {
    let mut env = reused_address();
    let stored = |address: &str| Some(vec![(NodeId(1), address.to_owned())]);
    env.machine_mut(LEADER).id = Some(NodeId(1));
    env.machine_mut(JOINER).id = Some(NodeId(2));
    env.machine_mut(JOINER).joined_members = stored("outdated:1");
    env.clusters[0].record_address(NodeId(1), "outdated:1");
    env.clusters[0].record_address(NodeId(1), "leader:1");

    env.clusters[0].record_address(NodeId(2), "reused:1");
    assert!(!env.correct_joined_members(JOINER), "its peers can still dial it");

    env.clusters[0].record_address(NodeId(2), "new:1");
    assert!(env.correct_joined_members(JOINER));
    assert_eq!(env.machine(JOINER).joined_members, stored("leader:1"));
    assert!(!env.correct_joined_members(JOINER));
}

#[test]
fn address_of_old_copy_is_corrected_only_if_it_knows_no_member() {
    let mut env = reused_address();
    let stored = |address: &str| Some(vec![(NodeId(2), address.to_owned())]);
    let members = |ids: [u32; 2]| Members::majority(ids.map(NodeId)).ok();
    env.machine_mut(LEADER).id = Some(NodeId(1));
    env.clusters[0].members = members([1, 2]);
    env.machine_mut(LEADER).joined_members = stored("reused:1");
    env.machine_mut(JOINER).id = Some(NodeId(2));
    env.clusters[0].record_address(NodeId(1), "leader:1");
    env.clusters[0].record_address(NodeId(2), "reused:1");
    env.clusters[0].record_address(NodeId(2), "new:1");

    env.machine_mut(JOINER).volume.members = members([2, 3]);
    assert!(!env.correct_joined_members(LEADER), "a guess reaches an intact node");

    env.machine_mut(JOINER).volume.outdated = Some(Outdated::RolledBack);
    env.machine_mut(JOINER).volume.members = members([1, 2]);
    assert!(!env.correct_joined_members(LEADER), "the old copy can dial the leader");

    env.machine_mut(JOINER).volume.members = members([2, 3]);
    assert!(env.correct_joined_members(LEADER));
    assert_eq!(env.machine(LEADER).joined_members, stored("new:1"));
}

#[test]
fn foreign_call_stops_a_named_node_only_between_its_id_and_its_log() {
    let mut env = reused_address();
    env.clusters[1].options.by_name = true;
    env.machine_mut(FOREIGN).volume.has_foreign_contact = true;
    let error = Error::OtherDirectory { node: NodeId(1), peer: NodeId(2) };
    assert!(!env.has_cause(FOREIGN, &ProcessWatcher::default(), &error));

    env.machine_mut(FOREIGN).volume.owner = Some(NodeId(1));
    assert!(env.has_cause(FOREIGN, &ProcessWatcher::default(), &error));

    env.machine_mut(FOREIGN).volume.members = Some(Members::majority([NodeId(1)]).unwrap());
    assert!(!env.has_cause(FOREIGN, &ProcessWatcher::default(), &error));
}

#[test]
fn wrong_list_is_judged_when_the_report_is_sent() {
    let mut env = reused_address();
    let options = Options { list: vec![(NodeId(1), "leader:1".to_owned())], ..Options::default() };
    assert!(!env.has_undetectable_wrong_list(FOREIGN, &options, LEADER));

    env.machine_mut(FOREIGN).volume.has_dialled_foreign = true;
    let has_wrong_list = env.has_undetectable_wrong_list(FOREIGN, &options, LEADER);
    let mut watch = ProcessWatcher::default();
    watch.last_sender = Some(Sender { has_wrong_list, ..env.sender(FOREIGN) });

    env.machine_mut(FOREIGN).volume = Volume::empty(1, true);
    env.on_change(LEADER, &watch, &Change::Reserve("reused:1".to_owned()));
    assert!(env.violation.is_none() && env.clusters[0].is_merged, "{:?}", env.notes);
}

#[test]
fn recovery_clears_only_a_failure_to_start() {
    let failure = Error::Recover { cause: ErrorSource::new("no database") };
    let conflict = Error::Stranger { node: NodeId(1), peer: NodeId(2) };
    for (exit, remains) in [(failure, false), (conflict, true)] {
        let mut env = reused_address();
        env.machine_mut(JOINER).exit = Some(exit);
        env.on_recovery(JOINER);
        assert_eq!(env.machine(JOINER).exit.is_some(), remains);
    }
}

#[test]
fn only_a_first_snapshot_passes_on_its_backup() {
    let mut volume = Volume::empty(1, false);
    assert!(!volume.inherit_origin(Some(Backup::Newer), Index(1)));
    assert!(volume.inherit_origin(Some(Backup::Older), Index(Backup::INDEX)));
    assert!(!volume.inherit_origin(Some(Backup::Newer), Index(Backup::INDEX)));
    assert_eq!(volume.origin, Some(Backup::Older));
}

#[test]
fn only_a_move_with_a_new_list_resembles_a_copy() {
    let mut volume = Volume::empty(1, false);
    for (address, listed) in [("a:1", "x:1"), ("b:1", "x:1"), ("b:1", "y:1")] {
        volume.record_start(address, vec![listed.to_owned()]);
    }
    assert!(!volume.resembles_copy);

    volume.record_start("c:1", vec!["z:1".to_owned()]);
    assert!(volume.resembles_copy);
}

#[test]
fn incomplete_handshake_only_delays_a_second_cluster() {
    let list = [1, 2].map(|id| (NodeId(id), format!("db{id}:1"))).into();
    let options = Options { list, ..Options::default() };

    for (seconds, is_violation) in [(4, true), (5, false)] {
        let mut env = reused_address();
        env.machine_mut(JOINER).volume.is_late = true;
        let mut watch = ProcessWatcher::default();
        watch.greeted_at = Some(watch.now);

        watch.now = watch.now + Duration::from_secs(seconds);
        env.on_bootstrap(JOINER, &watch, &options);
        assert_eq!(env.violation.is_some(), is_violation, "after {seconds} s");
    }
}

#[test]
fn spare_host_has_no_requests() {
    let mut env = reused_address();
    for (id, host) in [(1, LEADER), (2, JOINER)] {
        let (operation, sent) = (Operation::Read, Time::ZERO);
        let request = Request { host, cluster: 0, operation, sent, count_before: 0 };
        env.requests.insert(RequestId(id), request);
    }

    env.release(JOINER);
    assert!(env.requests.keys().eq([&RequestId(1)]));
}
