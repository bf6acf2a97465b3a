//! Tests of whole clusters in virtual time, with chosen faults.

mod comparison;
mod controls;
mod entry_version;
mod load;
mod replay;
mod slow_links;
mod snapshots;

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use transport::cluster::Cluster;
use transport::{Bytes, RequestId};

use super::*;
use crate::application::Build;
use crate::machine::Location;
use crate::{Error, Service, codec};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const SPARE: NodeId = NodeId(4);
const SECOND: Duration = Duration::from_secs(1);

/// A counter. Version 2 adds the field `twice`.
#[derive(Default, Deserialize, Serialize)]
struct Old(u64);

#[derive(Default, Deserialize, Serialize)]
struct New(u64);

#[derive(Deserialize, Serialize)]
struct OldCommand {}

#[derive(Deserialize, Serialize)]
struct NewCommand {
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    twice: bool,
}

impl Service for Old {
    type Command = OldCommand;
    type Reply = u64;

    fn apply(&mut self, _: OldCommand, _: crate::Context) -> u64 {
        self.0 += 1;
        self.0
    }
}

impl Service for New {
    const VERSION: u32 = 2;
    type Command = NewCommand;
    type Reply = u64;

    fn apply(&mut self, command: NewCommand, _: crate::Context) -> u64 {
        self.0 += 1 + u64::from(command.twice);
        self.0
    }

    fn required_version(command: &NewCommand) -> u32 {
        1 + u32::from(command.twice)
    }
}

fn settings<S: Service>(id: NodeId) -> Settings {
    let raft = match id {
        SPARE => raft_core::Config::joining(id),
        _ => raft_core::Config::new(id, IDS),
    };
    let limits = Limits { timeout: 4 * SECOND, requests_max: 2, ..Limits::default() };
    let (build, raft, address) = (Build::of::<S>(), raft.unwrap(), format!("{id}:1"));
    Settings { build, raft, address, limits, location: Location::default(), restore: None }
}

fn increment(twice: bool) -> Operation {
    Operation::write::<New>(None, &NewCommand { twice }).unwrap()
}

fn count() -> Query {
    Query(Arc::new(|machine| {
        codec::encode(&machine.state().downcast_ref::<Old>().unwrap().0).unwrap().into()
    }))
}

struct Test {
    cluster: Cluster<Server>,
    requests: u64,
}

impl Test {
    /// Node 1 leads, and all sessions are open.
    fn new() -> Self {
        Self::led_by_first(settings::<Old>)
    }

    fn led_by_first(settings: impl Fn(NodeId) -> Settings) -> Self {
        let mut test = Self::configured(settings);
        test.cluster.wake(IDS[0]).unwrap();
        test.run(SECOND);
        assert!(
            IDS.iter().all(|&id| test.status(id).is_ready && test.status(id).leader == Some(1))
        );
        test
    }

    fn starting<S: Service>() -> Self {
        Self::configured(settings::<S>)
    }

    fn configured(settings: impl Fn(NodeId) -> Settings) -> Self {
        let cluster = Cluster::<Server>::new(IDS.into_iter().chain([SPARE]), settings);
        let mut cluster = cluster.start().unwrap();
        // The first wake-up belongs to the session.
        cluster.settle().unwrap();
        Self { cluster, requests: 0 }
    }

    fn run(&mut self, duration: Duration) {
        self.cluster.run(duration).unwrap();
    }

    fn status(&self, node: NodeId) -> Status {
        self.cluster.running(node).unwrap().status()
    }

    fn begin(&mut self, node: NodeId, operation: Operation) -> (NodeId, RequestId) {
        self.requests += 1;
        let id = RequestId(self.requests);
        self.cluster.request(node, Request { id, operation }).unwrap();
        (node, id)
    }

    fn result(&self, (node, id): (NodeId, RequestId)) -> Option<Result<u64, Error>> {
        let number = |bytes: Bytes| codec::decode(&bytes, 1).unwrap_or(0);
        self.cluster.events(node).iter().find_map(|event| match event {
            Event::Ended(ended, result) if *ended == id => Some(result.clone().map(number)),
            _ => None,
        })
    }

    fn finish(&mut self, request: (NodeId, RequestId)) -> Result<u64, Error> {
        for _ in 0..2_000 {
            if let Some(result) = self.result(request) {
                return result;
            }
            self.run(Duration::from_millis(10));
        }
        panic!("the request did not complete");
    }

    fn call(&mut self, node: NodeId, operation: Operation) -> Result<u64, Error> {
        let request = self.begin(node, operation);
        self.finish(request)
    }

    /// Delivers the messages that are in flight, but not those that they cause.
    fn deliver_in_flight(&mut self) {
        while self.cluster.flush().unwrap() {}
        for _ in 0..self.cluster.wire.len() {
            self.cluster.deliver(0).unwrap();
        }
    }

    fn restart<S: Service>(&mut self, node: NodeId) {
        self.restart_with(settings::<S>(node));
    }

    fn restart_with(&mut self, settings: Settings) {
        self.reboot(settings);
        self.run(SECOND);
    }

    fn reboot(&mut self, settings: Settings) {
        let node = settings.raft.id();
        if self.cluster.process(node).is_some() {
            self.cluster.crash(node, usize::MAX).unwrap();
        }
        self.cluster.configure(node, settings).unwrap();
        self.cluster.restart(node).unwrap();
    }

    fn halt(&self, node: NodeId) -> Option<&Halt> {
        let mut events = self.cluster.events(node).iter();
        events.find_map(|event| if let Event::Halted(halt) = event { Some(halt) } else { None })
    }
}

#[test]
fn follower_write_takes_one_extra_round_trip() {
    let mut test = Test::new();
    let delays = [IDS[0], IDS[1]].map(|node| {
        test.cluster.settle().unwrap();
        let (request, start) = (test.begin(node, increment(false)), test.cluster.now());
        let delays = (1..10).find(|_| {
            test.deliver_in_flight();
            test.result(request).is_some()
        });
        assert_eq!(test.cluster.now(), start, "no timer is involved");
        delays
    });
    assert_eq!(delays, [Some(2), Some(4)]);
}

#[test]
fn write_retried_on_leader_change_applies_once() {
    let mut test = Test::new();
    let request = test.begin(IDS[1], increment(false));
    (0..3).for_each(|_| test.deliver_in_flight());
    assert_eq!(test.call(IDS[0], Operation::ReadStale(count())), Ok(1));

    test.cluster.wire.clear();
    test.cluster.crash(IDS[0], 0).unwrap();
    test.cluster.run_until(|it| it.running(IDS[1]).unwrap().status().leader > Some(1)).unwrap();
    test.run(Duration::from_millis(20));
    assert_eq!(test.result(request), Some(Ok(1)));
    assert_eq!(test.call(IDS[2], Operation::Read(count())), Ok(1));
}

#[test]
fn write_with_lost_reply_is_unknown() {
    let mut test = Test::new();
    let request = test.begin(IDS[1], increment(false));
    test.deliver_in_flight();
    test.cluster.partition(&[IDS[1]]);
    assert_eq!(test.finish(request), Err(Error::Unknown(Reason::NoLeader)));
    assert_eq!(test.call(IDS[0], Operation::Read(count())), Ok(1));
}

#[test]
fn queued_then_forwarded_write_is_unknown() {
    let mut test = Test::new();
    test.cluster.partition(&[IDS[1]]);
    test.run(SECOND);
    let request = test.begin(IDS[1], increment(false));
    test.cluster.heal();
    test.cluster.run_until(|it| it.running(IDS[1]).unwrap().status().leader.is_some()).unwrap();
    test.cluster.partition(&[IDS[1]]);
    assert!(!matches!(test.finish(request), Err(Error::NotExecuted(_))));
}

#[test]
fn write_without_leader_is_not_executed() {
    let mut test = Test::new();
    test.cluster.partition(&[IDS[1]]);
    test.run(SECOND);
    assert_eq!(test.call(IDS[1], increment(false)), Err(Error::NotExecuted(Reason::NoLeader)));
    test.cluster.heal();
    test.run(3 * SECOND);
    assert_eq!(test.call(IDS[1], Operation::Read(count())), Ok(0));
}

#[test]
fn lost_write_is_resent_and_bounds_window() {
    let mut test = Test::new();
    let lost = test.begin(IDS[1], increment(false));
    test.cluster.wire.clear();
    let results: Vec<_> = (0..128).map(|_| test.call(IDS[1], increment(false))).collect();
    assert_eq!(results[126..], [Ok(127), Err(Error::NotExecuted(Reason::Overloaded))]);
    assert_eq!(test.finish(lost), Ok(128));
    assert_eq!(test.call(IDS[1], increment(false)), Ok(129));
    assert_eq!(test.cluster.running(IDS[0]).unwrap().machine().tables().outcomes().count(), 1);
}

#[test]
fn follower_read_waits_for_missed_writes() {
    let mut test = Test::new();
    test.cluster.partition(&[IDS[2]]);
    assert_eq!(test.call(IDS[0], increment(false)), Ok(1));
    assert_eq!(test.call(IDS[2], Operation::ReadStale(count())), Ok(0));
    test.cluster.heal();
    assert_eq!(test.call(IDS[2], Operation::Read(count())), Ok(1));

    test.cluster.partition(&[IDS[0]]);
    assert_eq!(
        test.call(IDS[0], Operation::Read(count())),
        Err(Error::NotExecuted(Reason::NoLeader))
    );
}

#[test]
fn expired_session_returns_unknown_and_reopens() {
    let mut test = Test::new();
    test.cluster.partition(&[IDS[2]]);
    test.call(IDS[0], Operation::Remove(IDS[2])).unwrap();
    test.run(SECOND);
    test.cluster.heal();
    let add = test.begin(IDS[0], Operation::Add(IDS[2], "n3:1".into()));
    test.run(SECOND);
    assert_eq!(test.call(IDS[2], increment(false)), Err(Error::Unknown(Reason::SessionExpired)));
    assert_eq!((test.call(IDS[2], increment(false)), test.finish(add)), (Ok(1), Ok(0)));
}

#[test]
fn promotion_requires_running_node_with_session() {
    let mut test = Test::new();
    assert_eq!(test.call(SPARE, increment(false)), Err(Error::NotExecuted(Reason::NotMember)));

    let add = Operation::Add(SPARE, "n4:1".into());
    test.cluster.crash(SPARE, 0).unwrap();
    assert_eq!(
        test.call(IDS[1], add.clone()),
        Err(Error::Unknown(Reason::NotCaughtUp { node: 4 }))
    );
    let member = test.status(IDS[2]).members.remove(3);
    assert_eq!((member.is_voter, member.address), (false, Some("n4:1".into())));

    test.cluster.restart(SPARE).unwrap();
    for _ in 0..2 {
        assert_eq!(test.call(IDS[1], add.clone()), Ok(0));
        let member = test.status(IDS[1]).members.remove(3);
        assert_eq!((member.is_voter, member.version), (true, Some(1)));
    }
}

#[test]
fn adding_existing_id_keeps_its_address() {
    let mut test = Test::new();
    let error = test.call(IDS[0], Operation::Add(IDS[1], "spare:1".into())).unwrap_err();
    assert_eq!(error.to_string(), "not executed: node 2 is already a member, at n2:1");
}

#[test]
fn outdated_build_is_never_promoted() {
    let mut test = Test::starting::<New>();
    test.run(SECOND);
    test.restart::<Old>(SPARE);
    assert!(test.call(IDS[0], Operation::Add(SPARE, "spare:1".into())).is_err());
    assert_eq!(test.halt(SPARE), Some(&Halt::Version { in_force: 2, supported: 1 }));
    assert!(!test.status(IDS[0]).members[3].is_voter);
}

#[test]
fn removal_that_loses_quorum_is_rejected() {
    let mut test = Test::new();
    test.cluster.crash(IDS[2], 0).unwrap();
    test.run(2 * SECOND);
    let mut remove = |node| test.call(IDS[0], Operation::Remove(node)).map_err(|it| it.to_string());
    assert!(remove(IDS[1]).unwrap_err().ends_with("would have no running majority"));
    assert_eq!([IDS[2], IDS[2], IDS[1]].map(&mut remove), [Ok(0), Ok(0), Ok(0)]);
    assert_eq!(remove(IDS[0]).unwrap_err(), "not executed: node 1 is the last voter");
}

#[test]
fn new_leader_rejects_unsafe_removal() {
    let mut test = Test::new();
    test.cluster.crash(IDS[0], 0).unwrap();
    let error = test.call(IDS[1], Operation::Remove(IDS[2])).unwrap_err().to_string();
    assert!(error.ends_with("would have no running majority"), "{error}");
}

#[test]
fn only_the_leader_steps_down() {
    let mut test = Test::new();
    assert_eq!(test.call(IDS[1], Operation::StepDown), Ok(0));
    assert_eq!(test.status(IDS[1]).leader, Some(1));
    assert_eq!(test.call(IDS[0], Operation::StepDown), Ok(0));
    assert!(test.status(IDS[0]).leader > Some(1));
}

#[test]
fn new_cluster_accepts_current_version_commands() {
    let mut test = Test::starting::<New>();
    test.cluster.crash(IDS[2], 0).unwrap();
    let request = test.begin(IDS[1], increment(true));
    test.run(SECOND);
    test.cluster.restart(IDS[2]).unwrap();
    assert_eq!(test.finish(request), Ok(2));
}

#[test]
fn rollback_within_term_blocks_upgrade() {
    let mut test = Test::new();
    let [leader, canary, last] = IDS;
    test.restart::<New>(leader);
    test.call(NodeId(test.status(leader).leader.unwrap()), Operation::StepDown).unwrap();
    let term = test.status(leader).term;
    assert_eq!(test.status(leader).leader, Some(leader.0));

    test.restart::<New>(canary);
    assert_eq!(
        test.cluster.running(canary).unwrap().cluster_versions(),
        ClusterVersions { advertised: 1, active: 1 }
    );
    test.restart::<Old>(canary);
    test.restart::<New>(last);
    let rejected = Err(Error::NotExecuted(Reason::Version { required: 2, in_force: 1 }));
    assert_eq!(test.call(last, increment(true)), rejected);
    assert_eq!(test.call(last, increment(false)), Ok(1));
    assert_eq!(test.call(canary, Operation::Read(count())), Ok(1));

    test.restart::<New>(canary);
    assert_eq!(test.call(last, increment(true)), Ok(3));
    assert_eq!((test.status(last).term, test.status(last).version), (term, 2));
}

#[test]
fn unstarted_learner_blocks_upgrade() {
    let mut test = Test::new();
    test.cluster.crash(SPARE, 0).unwrap();
    test.call(IDS[0], Operation::Add(SPARE, "n4:1".into())).unwrap_err();
    IDS.into_iter().for_each(|node| test.restart::<New>(node));
    let rejected = Err(Error::NotExecuted(Reason::Version { required: 2, in_force: 1 }));
    assert_eq!(test.call(IDS[0], increment(true)), rejected);
}

#[test]
fn status_includes_unapplied_addresses() {
    let mut test = Test::new();
    test.cluster.crash(SPARE, 0).unwrap();
    test.begin(IDS[0], Operation::Add(SPARE, "n4:1".into()));
    let addresses = |server: &Server| -> Vec<_> {
        server.status().members.into_iter().filter_map(|member| member.address).collect()
    };
    let is_known = (0..10).any(|_| {
        test.deliver_in_flight();
        addresses(test.cluster.running(IDS[1]).unwrap()).len() == 4
    });
    assert!(is_known);
    assert_eq!(test.cluster.running(IDS[1]).unwrap().machine().tables().addresses().len(), 3);

    test.cluster.partition(&[IDS[1]]);
    test.restart::<Old>(IDS[1]);
    let server = test.cluster.running(IDS[1]).unwrap();
    assert_eq!(server.machine().applied_index(), 0);
    assert_eq!(addresses(server), ["n1:1", "n2:1", "n3:1", "n4:1"]);
}

#[test]
fn removed_node_does_not_block_upgrade() {
    let mut test = Test::new();
    test.restart::<New>(IDS[1]);
    test.restart::<New>(IDS[2]);
    test.call(IDS[1], Operation::Remove(IDS[0])).unwrap();
    test.run(SECOND);
    assert_eq!(test.call(IDS[1], increment(true)), Ok(2));
}

#[test]
fn old_build_halts_at_unknown_field() {
    let mut test = Test::new();
    test.restart::<New>(IDS[1]);
    let command = codec::encode(&NewCommand { twice: true }).unwrap().into();
    let write = test.begin(IDS[1], Operation::Write { command, required_version: 1, key: None });
    test.run(SECOND);

    let halt = test.halt(IDS[0]);
    assert!(
        matches!(halt, Some(Halt::Undecodable { cause, .. }) if cause == "unknown field `twice`")
    );
    let stopped = Err(Error::NotExecuted(Reason::Stopped));
    assert_eq!(test.call(IDS[0], Operation::ReadStale(count())), stopped);

    test.restart::<New>(IDS[0]);
    test.restart::<New>(IDS[2]);
    assert_eq!((test.finish(write), test.call(IDS[0], increment(false))), (Ok(2), Ok(3)));
}
