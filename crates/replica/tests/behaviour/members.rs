//! Tests of membership changes, readiness and alerts.

use std::time::Duration;

use raft_core::quorum::QuorumSystem;
use raft_core::{Command, Index, Raft};
use replica::ClusterChange::{AddLearner, Join, Promote, RaiseVersion, Remove, Transfer};
use replica::{
    ChangeReply, ClusterChange, Config, Event, Machine, Message, MessageOf, Plan, Readiness,
    Rejection, Released, Request, Routed, StartupPhase, StartupQueue, VersionStep,
};
use testkit::network::{Network, Shape, Sharing};
use transport::cluster::Cluster;
use transport::environment::Managed;
use transport::{NodeId, RequestId, Time};

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);
const SPARE: NodeId = NodeId(4);
const VOTERS: [NodeId; 3] = [ONE, TWO, THREE];
const SECOND: Duration = Duration::from_secs(1);

/// Counts its commands.
#[derive(Clone, Debug, Default)]
struct Counter {
    count: u64,
    supported: u32,
    version: u32,
    diverged: Vec<NodeId>,
}

#[derive(Clone, Debug, PartialEq)]
enum Call {
    Count,
    Address,
    Version(VersionStep),
    Change(ClusterChange),
    /// A transfer that the machine plans itself.
    Resign,
}

impl Command for Call {}

impl Machine for Counter {
    type Request = Call;
    type Command = Call;
    type Reply = Result<(), Rejection>;

    fn plan(&self, call: &Call, _: Time, _: &Raft<Call>) -> Plan<Self> {
        if *call == Call::Resign { Plan::Transfer(None, Ok(())) } else { Plan::Write(call.clone()) }
    }

    fn cluster_change(&self, call: &Call) -> Option<(ClusterChange, ChangeReply<Self>)> {
        if let Call::Change(change) = call { Some((*change, |result| result)) } else { None }
    }

    fn apply(&mut self, _: Index, call: &Call) -> Option<Self::Reply> {
        match call {
            Call::Version(VersionStep::Activated { version, .. }) => self.version = *version,
            Call::Count => self.count += 1,
            _ => {}
        }
        Some(Ok(()))
    }

    fn read(&self, _: &Call) -> Self::Reply {
        Ok(())
    }

    fn snapshot(&self) -> Vec<Call> {
        unreachable!("the logs are short")
    }

    fn clear(&mut self) {}

    fn records_address(call: &Call) -> bool {
        matches!(call, Call::Address)
    }

    fn has_diverged(&self, node: NodeId) -> bool {
        self.diverged.contains(&node)
    }

    fn supported_version(&self) -> u32 {
        self.supported
    }

    fn cluster_version(&self) -> u32 {
        self.version
    }

    fn version_request(step: VersionStep) -> Option<Call> {
        Some(Call::Version(step))
    }

    fn version_step(call: &Call) -> Option<VersionStep> {
        if let Call::Version(step) = call { Some(*step) } else { None }
    }
}

fn config(id: NodeId, supported: u32) -> Config<Counter> {
    let raft = match id {
        SPARE => raft_core::Config::joining(id),
        _ => raft_core::Config::new(id, VOTERS),
    };
    let machine = Counter { supported, ..Counter::default() };
    Config::new(raft.unwrap().allow_membership_changes(), machine).track_health()
}

struct Test(Cluster<Routed<Counter>>);

impl Test {
    /// Starts a cluster with node 1 as the leader.
    fn new() -> Self {
        Self::with(|id| config(id, 0))
    }

    fn with(config: impl Fn(NodeId) -> Config<Counter>) -> Self {
        let mut test = Self(Cluster::new([ONE, TWO, THREE, SPARE], config).start().unwrap());
        test.0.wake(ONE).unwrap();
        test.run(SECOND);
        test
    }

    fn node(&self, id: NodeId) -> &Routed<Counter> {
        self.0.running(id).unwrap()
    }

    fn run(&mut self, duration: Duration) {
        self.0.run(duration).unwrap();
    }

    /// Runs the cluster, dropping the messages that match `is_lost`. Returns the dropped messages.
    fn run_losing(
        &mut self,
        duration: Duration,
        is_lost: impl Fn(NodeId, &MessageOf<Counter>) -> bool,
    ) -> Vec<MessageOf<Counter>> {
        let (end, mut lost) = (self.0.now() + duration, Vec::new());
        while self.0.now() < end {
            self.0.tick().unwrap();
            while self.0.flush().unwrap() || !self.0.wire.is_empty() {
                match self.0.wire.front() {
                    Some(next) if is_lost(next.target, &next.message) => {
                        lost.extend(self.0.wire.pop_front().map(|it| it.message));
                    }
                    Some(_) => self.0.deliver(0).unwrap(),
                    None => {}
                }
            }
        }
        lost
    }

    fn submit(&mut self, node: NodeId, call: Call) {
        self.0.take_events(node);
        self.0.request(node, Request { id: RequestId(1), ask: call }).unwrap();
    }

    fn reply(&self, node: NodeId) -> Option<Result<(), Rejection>> {
        self.0.events(node).iter().find_map(|event| match event {
            Event::Done { reply, .. } => Some(reply.clone()),
            _ => None,
        })
    }

    fn change(&mut self, change: ClusterChange) -> Result<(), Rejection> {
        self.submit(ONE, Call::Change(change));
        self.run(2 * SECOND);
        self.reply(ONE).expect("the change has a reply")
    }

    fn crash(&mut self, node: NodeId) {
        self.0.crash(node, usize::MAX).unwrap();
    }

    fn restart_with(&mut self, config: Config<Counter>) {
        let node = config.raft().id();
        self.crash(node);
        self.0.configure(node, config).unwrap();
        self.0.restart(node).unwrap();
        self.run(2 * SECOND);
    }

    fn alerts(&self, node: NodeId) -> Vec<&str> {
        self.node(node).alerts().iter().map(|alert| alert.kind).collect()
    }

    fn leader(&self) -> NodeId {
        self.node(ONE).raft().leader().expect("a node leads")
    }
}

#[test]
fn removal_without_live_majority_is_rejected() {
    let mut test = Test::new();
    test.crash(THREE);
    let last = test.node(ONE).raft().log().last();
    assert_eq!(test.change(Remove(TWO)), Err(Rejection::NoLiveMajority(vec![THREE])));
    assert_eq!(test.node(ONE).raft().log().last(), last);

    assert_eq!([THREE, THREE, TWO].map(|node| test.change(Remove(node))), [Ok(()), Ok(()), Ok(())]);
    assert_eq!(test.change(Remove(ONE)), Err(Rejection::LastVoter(ONE)));
}

#[test]
fn lagging_voter_does_not_count_as_live() {
    let mut test = Test::new();
    let has_entries_for_three = |to, message: &MessageOf<Counter>| {
        let Some(raft_core::Message::Append { entries, .. }) = message.raft() else {
            return false;
        };
        to == THREE && !entries.is_empty()
    };
    test.submit(ONE, Call::Count);
    test.run_losing(SECOND / 10, has_entries_for_three);

    test.submit(ONE, Call::Change(Remove(TWO)));
    test.run_losing(2 * SECOND, has_entries_for_three);
    assert_eq!(test.reply(ONE), Some(Err(Rejection::NoLiveMajority(vec![THREE]))));
}

#[test]
fn crashed_learner_is_not_promoted() {
    let mut test = Test::new();
    assert_eq!(test.change(AddLearner(SPARE)), Ok(()));
    test.crash(SPARE);
    assert_eq!(test.change(Promote(SPARE)), Err(Rejection::NotCaughtUp(SPARE)));
    test.0.restart(SPARE).unwrap();
    assert_eq!(test.change(Promote(SPARE)), Ok(()));
}

#[test]
fn learner_is_promoted_under_small_writes() {
    let mut test = Test::with(|id| config(id, 0).snapshots(1 << 20, 1 << 30));
    assert_eq!(test.change(AddLearner(SPARE)), Ok(()));
    test.0.take_events(ONE);
    let shape = Shape { latency: SECOND / 25, ..Shape::new(Sharing::Separate, 1_000) };
    let mut links = Network::on_links(test.0, shape, |_| 1_000);

    // 15,000 writes a second, with a round trip of 80 ms.
    let promotion = RequestId(0);
    for millisecond in 0..1_000 {
        for _ in 0..15 {
            links.request(ONE, Request { id: RequestId(1), ask: Call::Count }).unwrap();
        }
        if millisecond == 300 {
            let ask = Call::Change(Promote(SPARE));
            links.request(ONE, Request { id: promotion, ask }).unwrap();
        }
        links.run_for(SECOND / 1_000);
    }
    assert!(links.events(ONE).contains(&Event::Done { id: promotion, reply: Ok(()) }));
}

#[test]
fn change_of_learners_keeps_weights() {
    let weights = QuorumSystem::weighted([(ONE, 3), (TWO, 1), (THREE, 1)]).unwrap();
    let mut test = Test::with(|id| match id {
        SPARE => config(id, 0),
        _ => {
            let raft = config(id, 0).raft().clone().quorums(weights.clone()).unwrap();
            Config::new(raft, Counter::default())
        }
    });
    test.crash(TWO);
    test.crash(THREE);

    // The removal of a node that is no member changes nothing.
    for change in [AddLearner(SPARE), Promote(ONE), Remove(SPARE), Remove(SPARE)] {
        assert_eq!(test.change(change), Ok(()));
        assert_eq!(*test.node(ONE).raft().members().unwrap().voters(), weights);
    }
}

#[test]
fn planned_transfer_avoids_diverged_voters() {
    for (diverged, leader) in [(vec![TWO], THREE), (vec![THREE], TWO), (vec![TWO, THREE], ONE)] {
        let machine = Counter { diverged, ..Counter::default() };
        let mut test = Test::with(|id| Config::new(config(id, 0).raft().clone(), machine.clone()));
        test.submit(ONE, Call::Resign);
        test.run(SECOND);
        assert_eq!(test.leader(), leader);
    }
}

/// Otherwise, if the next leader overwrites the entry, peers would treat the node as removed.
#[test]
fn uncommitted_addition_does_not_count_after_restart() {
    let mut test = Test::new();
    let is_for_a_follower = |to, _: &MessageOf<Counter>| to == TWO || to == THREE;
    test.submit(ONE, Call::Change(AddLearner(SPARE)));
    test.run_losing(SECOND / 10, is_for_a_follower);

    test.crash(SPARE);
    test.0.restart(SPARE).unwrap();
    assert_eq!(test.node(SPARE).raft().members().unwrap().learners(), [SPARE]);
    assert!(!test.node(SPARE).cluster_identity().unwrap().was_member);

    test.run(2 * SECOND);
    assert!(test.node(SPARE).cluster_identity().unwrap().was_member);
}

#[test]
fn removed_node_cannot_rejoin_after_leader_change() {
    let mut test = Test::new();
    let join = Join { node: SPARE, replaces: None };
    for change in [join, join, Remove(SPARE), Transfer(Some(TWO))] {
        assert_eq!(test.change(change), Ok(()), "{change:?}");
    }
    assert_eq!(test.change(join), Err(Rejection::Removed(SPARE)));
    assert_eq!(test.change(Promote(SPARE)), Err(Rejection::NotMember(SPARE)));
}

#[test]
fn replacement_removes_and_adds_atomically() {
    let mut test = Test::new();
    test.crash(THREE);
    assert_eq!(test.change(Join { node: SPARE, replaces: Some(THREE) }), Ok(()));

    let learners = test.0.events(ONE).iter().filter_map(|event| match event {
        Event::Members { members, .. } if !members.is_voter(THREE) => Some(members.learners()),
        _ => None,
    });
    assert_eq!(learners.collect::<Vec<_>>(), [[SPARE]]);
}

#[test]
fn transfer_requires_running_voter() {
    let mut test = Test::new();
    test.crash(TWO);
    assert_eq!(test.change(AddLearner(SPARE)), Ok(()));
    for node in [TWO, SPARE, NodeId(9)] {
        assert_eq!(test.change(Transfer(Some(node))), Err(Rejection::CannotLead(node)));
    }

    test.0.restart(TWO).unwrap();
    test.run(SECOND);
    test.crash(TWO);
    test.run(SECOND / 5);
    assert_eq!((test.change(Transfer(None)), test.leader()), (Ok(()), THREE));
}

#[test]
fn transfer_without_target_avoids_diverged_voters() {
    let cases =
        [(vec![TWO], Ok(()), THREE), (vec![TWO, THREE], Err(Rejection::Diverged(TWO)), ONE)];
    for (diverged, result, leader) in cases {
        let mut test = Test::with(|id| {
            let machine = Counter { diverged: diverged.clone(), ..Counter::default() };
            Config::new(config(id, 0).raft().clone(), machine)
        });
        assert_eq!((test.change(Transfer(None)), test.leader()), (result, leader));
    }
}

#[test]
fn restarted_node_is_ready_after_catching_up() {
    let mut test = Test::new();
    test.crash(THREE);
    for _ in 0..20 {
        test.submit(ONE, Call::Count);
        test.0.settle().unwrap();
    }
    test.0.restart(THREE).unwrap();
    assert_eq!(test.node(THREE).readiness(), Readiness::NoLeader);

    let is_ready =
        |it: &Cluster<Routed<Counter>>| it.running(THREE).unwrap().readiness().is_ready();
    test.0.run_until(is_ready).unwrap();
    assert_eq!(test.node(THREE).machine().count, 20);
}

#[test]
fn overdue_check_makes_node_not_ready() {
    let mut test = Test::new();
    let is_confirmation = |to, message: &MessageOf<Counter>| {
        to == TWO && matches!(message, Message::Raft(raft_core::Message::ReadIndexReply { .. }))
    };
    assert_eq!(test.node(TWO).readiness(), Readiness::Ready);
    let mut late = test.run_losing(4 * SECOND, is_confirmation);
    assert_eq!(test.node(TWO).readiness(), Readiness::CatchingUp);

    test.0.inject(TWO, ONE, late.remove(0)).unwrap();
    assert_eq!(test.node(TWO).readiness(), Readiness::CatchingUp);
    test.run(SECOND / 10);
    assert_eq!(test.node(TWO).readiness(), Readiness::Ready);
}

#[test]
fn reconnected_node_is_ready_after_next_check() {
    let mut test = Test::new();
    test.run(SECOND / 4);
    test.0.partition(&[THREE]);
    test.submit(ONE, Call::Count);
    test.run(SECOND / 2);
    test.0.heal();

    let is_ready =
        |it: &Cluster<Routed<Counter>>| it.running(THREE).unwrap().readiness().is_ready();
    test.0.run_until(is_ready).unwrap();
    assert_eq!(test.node(THREE).machine().count, 1);
}

#[test]
fn learner_is_ready_only_with_stay_learner() {
    let mut test = Test::new();
    assert_eq!(test.node(SPARE).readiness(), Readiness::NotMember);
    assert_eq!(test.change(AddLearner(SPARE)), Ok(()));
    assert_eq!(test.node(SPARE).readiness(), Readiness::Learner);
    test.restart_with(config(SPARE, 0).stay_learner());
    assert_eq!(test.node(SPARE).readiness(), Readiness::Ready);
}

#[test]
fn version_raise_needs_request_and_all_members() {
    let on_request = |id, supported| config(id, supported).raise_version_on_request();
    let mut test = Test::with(|id| on_request(id, 1));
    assert_eq!(test.node(ONE).machine().version, 1, "a new cluster needs no request");

    test.restart_with(on_request(ONE, 3));
    test.restart_with(on_request(TWO, 3));
    assert_eq!(test.change(Transfer(Some(ONE))), Ok(()));
    assert_eq!(test.change(RaiseVersion(3)), Err(Rejection::HeldBack(vec![THREE])));

    test.restart_with(on_request(THREE, 3));
    assert_eq!(test.node(ONE).machine().version, 1);
    test.crash(TWO);
    assert_eq!(test.change(RaiseVersion(3)), Err(Rejection::HeldBack(vec![TWO])));

    test.0.restart(TWO).unwrap();
    assert_eq!(test.change(RaiseVersion(3)), Ok(()));
    assert_eq!(VOTERS.map(|node| test.node(node).machine().version), [3; 3]);
}

#[test]
fn outdated_leader_blames_no_upgraded_member() {
    let mut test = Test::with(|id| config(id, u32::from(id != ONE)));
    assert_eq!(test.change(RaiseVersion(1)), Err(Rejection::HeldBack(vec![ONE])));
}

#[test]
fn down_member_raises_version_delayed_alert() {
    let mut test = Test::new();
    test.restart_with(config(ONE, 1));
    test.restart_with(config(TWO, 1));
    assert_eq!(test.change(Transfer(Some(ONE))), Ok(()));
    test.run(12 * SECOND);
    assert!(test.alerts(ONE).is_empty(), "a running old build raises no alert");

    test.crash(THREE);
    test.run(12 * SECOND);
    assert_eq!(test.alerts(ONE), ["version-delayed"]);
    assert!(test.node(ONE).alerts()[0].message.ends_with("start or remove node 3"));
    let follower = test.node(ONE).progress().followers[1];
    assert!(follower.id == THREE && follower.last_contact > 11 * SECOND, "{follower:?}");

    assert_eq!(test.change(Remove(THREE)), Ok(()));
    assert!(test.alerts(ONE).is_empty());
}

#[test]
fn repeated_elections_alert_clears_when_stable() {
    let mut test = Test::new();
    let is_vote = |_, message: &MessageOf<Counter>| {
        matches!(message, Message::Raft(raft_core::Message::VoteReply { .. }))
    };
    test.crash(THREE);
    test.crash(ONE);
    test.0.restart(ONE).unwrap();
    assert!(test.alerts(TWO).is_empty());

    test.run_losing(8 * SECOND, is_vote);
    assert_eq!(test.alerts(TWO), ["repeated-elections"]);
    assert!(test.node(TWO).alerts()[0].message.contains("`election_timeout` is 150 ms"));
    test.run(32 * SECOND);
    assert!(test.alerts(TWO).is_empty());
}

#[test]
fn unapplied_address_is_listed_until_overwritten() {
    let mut test = Test::new();
    test.0.partition(&[ONE]);
    test.submit(ONE, Call::Address);
    test.0.settle().unwrap();
    test.restart_with(config(ONE, 0));
    assert_eq!(test.node(ONE).unapplied_addresses().count(), 1);

    test.0.heal();
    let last = test.node(ONE).raft().log().last();
    test.0.run_until(|it| it.running(ONE).unwrap().raft().log().last() != last).unwrap();
    assert_eq!(test.node(ONE).unapplied_addresses().count(), 0);
}

#[test]
fn startup_queue_reorders_only_by_version() {
    let (mut queue, deadline) = (StartupQueue::default(), Time::from_millis(10));
    for (request, version) in [("early", 1), ("new", 2), ("late", 1)] {
        let deadline = if request == "early" { Time::ZERO } else { deadline };
        assert_eq!(queue.push(request, version, deadline), None);
    }
    assert_eq!(queue.advance(StartupPhase::Forming, Time::ZERO), [Released::TimedOut("early")]);
    assert_eq!(queue.advance(StartupPhase::Upgrading(1), Time::ZERO), [Released::Submit("late")]);
    assert_eq!(queue.push("old", 1, deadline), Some("old"));
    assert_eq!(queue.advance(StartupPhase::Upgrading(1), deadline), [Released::Submit("new")]);
}

#[test]
fn deposed_leader_returns_forwarded_change_to_sender() {
    let mut test = Test::new();
    test.crash(SPARE);
    assert_eq!(test.change(AddLearner(SPARE)), Ok(()));
    test.submit(TWO, Call::Change(Promote(SPARE)));
    test.run(SECOND / 10);

    // The promotion still waits in its probe. Node 2 must not depend on node 1 for the reply.
    test.submit(ONE, Call::Change(Transfer(Some(THREE))));
    test.run(SECOND / 5);
    assert_eq!(test.leader(), THREE);
    test.crash(ONE);

    test.restart_with(config(SPARE, 0));
    assert_eq!(test.reply(TWO), Some(Ok(())));
}

/// A machine that stores no retired IDs relies on this alone.
#[test]
fn greatest_id_counts_removed_initial_member() {
    let voters @ [leader, removed] = [1, 7].map(NodeId);
    let config = |id| raft_core::Config::new(id, voters).unwrap().allow_membership_changes();
    let mut cluster = Cluster::<Raft<u64>>::new(voters, config).start().unwrap();
    cluster.wake(leader).unwrap();
    cluster.settle().unwrap();

    let members = Box::new(raft_core::Members::majority([leader]).unwrap());
    cluster.request(leader, raft_core::Request::Change { id: RequestId(1), members }).unwrap();
    cluster.settle().unwrap();

    let raft = cluster.running(leader).unwrap();
    assert_eq!(raft.members().unwrap().ids(), [leader]);
    assert_eq!(replica::greatest_id(raft), removed);
}
