//! Leases based on log time never expire early, and expire late by at most the documented bound.

use std::time::Duration;

use raft_core::{Command, Index, Raft};
use replica::{Config, Event, Machine, Plan, Request, Routed, VersionStep};
use transport::cluster::Cluster;
use transport::environment::{Choose, Seeded};
use transport::{NodeId, RequestId, Time};

const LEASE: Duration = Duration::from_secs(30);
const TICK: Duration = Duration::from_secs(10);

/// One lock. The reply is its holder.
#[derive(Clone, Debug, Default)]
struct Lock {
    now: Time,
    held: Option<(u64, Time)>,
    /// The cluster version that this build supports.
    supported_version: u32,
}

#[derive(Clone, Debug)]
enum Op {
    Acquire(u64),
    Transfer(NodeId),
    Version(VersionStep),
}

#[derive(Clone, Debug)]
enum Entry {
    At { now: Time, owner: Option<u64> },
    Version(VersionStep),
}

impl Command for Entry {}

impl Machine for Lock {
    type Request = Op;
    type Command = Entry;
    type Reply = Option<u64>;

    fn plan(&self, op: &Op, now: Time, _: &Raft<Entry>) -> Plan<Self> {
        match *op {
            Op::Acquire(owner) => Plan::Write(Entry::At { now, owner: Some(owner) }),
            Op::Transfer(to) => Plan::Transfer(Some(to), None),
            Op::Version(step) => Plan::Write(Entry::Version(step)),
        }
    }
    fn apply(&mut self, _: Index, entry: &Entry) -> Option<Option<u64>> {
        if let Entry::At { now, owner } = *entry {
            self.now = self.now.max(now);
            let new = owner.map(|owner| (owner, self.now + LEASE));
            self.held = self.held.filter(|(_, until)| *until > self.now).or(new);
        }
        Some(self.held.map(|(owner, _)| owner))
    }
    fn read(&self, _: &Op) -> Option<u64> {
        unreachable!("nothing is planned as a read")
    }
    fn time(&self) -> Option<Time> {
        Some(self.now)
    }
    fn due(&self) -> Option<Time> {
        self.held.map(|(_, until)| until.min(self.now + TICK))
    }
    fn alarm(&self, now: Time) -> Option<Entry> {
        Some(Entry::At { now, owner: None })
    }
    fn snapshot(&self) -> Vec<Entry> {
        unreachable!("the log stays short")
    }
    fn clear(&mut self) {
        unreachable!("the log stays short")
    }
    fn supported_version(&self) -> u32 {
        self.supported_version
    }
    fn version_request(step: VersionStep) -> Option<Op> {
        Some(Op::Version(step))
    }
    fn version_step(entry: &Entry) -> Option<VersionStep> {
        if let Entry::Version(step) = entry { Some(*step) } else { None }
    }
}

type Nodes = Cluster<Routed<Lock>>;

/// Returns a cluster led by node 1 that has been idle for a minute. The first `upgraded` nodes
/// support a new cluster version.
fn idle(count: u32, upgraded: u32) -> Nodes {
    let ids: Vec<NodeId> = (1..=count).map(NodeId).collect();
    let config = |id: NodeId| {
        let lock = Lock { supported_version: u32::from(id.0 <= upgraded), ..Lock::default() };
        let raft = raft_core::Config::new(id, ids.clone()).unwrap();
        let raft = raft.election_timeout(Duration::from_millis(600)).unwrap();
        Config::new(raft.heartbeat_interval(Duration::from_millis(200)).unwrap(), lock)
    };
    let mut cluster = Nodes::new(ids.clone(), config).start().unwrap();
    cluster.wake(NodeId(1)).unwrap();
    cluster.settle().unwrap();
    cluster.run(Duration::from_secs(60)).unwrap();
    cluster
}

fn submit(cluster: &mut Nodes, node: NodeId, op: Op) {
    cluster.request(node, Request { id: RequestId(1), ask: op }).unwrap();
}

fn replies(cluster: &Nodes, node: NodeId) -> impl Iterator<Item = Option<u64>> {
    cluster.events(node).iter().filter_map(|event| match event {
        Event::Done { reply, .. } => Some(*reply),
        _ => None,
    })
}

/// Runs until the node replies, and returns the reply.
fn await_reply(cluster: &mut Nodes, node: NodeId) -> Option<u64> {
    cluster.run_until(|cluster| replies(cluster, node).next().is_some()).unwrap();
    let reply = replies(cluster, node).next().unwrap();
    cluster.take_events(node);
    reply
}

fn acquire(cluster: &mut Nodes, node: NodeId, owner: u64) -> Option<u64> {
    submit(cluster, node, Op::Acquire(owner));
    await_reply(cluster, node)
}

fn restart(cluster: &mut Nodes, node: NodeId) {
    cluster.crash(node, usize::MAX).unwrap();
    cluster.restart(node).unwrap();
}

#[test]
fn restarted_leader_recovers_log_time_before_stamping() {
    let one = NodeId(1);
    let mut cluster = idle(3, 0);
    assert_eq!(acquire(&mut cluster, one, 1), Some(1));

    // After the restart, node 1's clock starts at zero and passes the lease expiry while there is
    // no leader.
    (1..=3).for_each(|id| cluster.crash(NodeId(id), usize::MAX).unwrap());
    cluster.restart(one).unwrap();
    cluster.advance(Duration::from_secs(100));
    (2..=3).for_each(|id| cluster.restart(NodeId(id)).unwrap());

    submit(&mut cluster, one, Op::Acquire(2));
    cluster.wake(one).unwrap();
    assert_eq!(await_reply(&mut cluster, one), Some(1), "the time without a leader does not count");
}

#[test]
fn lease_survives_failure_of_restarted_leader() {
    let (one, two) = (NodeId(1), NodeId(2));
    let mut cluster = idle(5, 0);
    restart(&mut cluster, one);
    submit(&mut cluster, one, Op::Acquire(1));
    cluster.wake(one).unwrap();

    // Deliver all messages in order, flushing the leader's proposals after each.
    while !cluster.wire.is_empty() {
        cluster.deliver(0).unwrap();
        cluster.flush().unwrap();
    }
    assert_eq!(await_reply(&mut cluster, one), Some(1));

    cluster.crash(one, usize::MAX).unwrap();
    cluster.advance(Duration::from_millis(700));
    cluster.wake(two).unwrap();
    cluster.settle().unwrap();
    assert!(cluster.process(two).unwrap().leads());
    assert_eq!(acquire(&mut cluster, two, 2), Some(1));
}

#[test]
fn lease_survives_catch_up_from_peer() {
    for upgraded in [0, 4] {
        let [one, two, hub, four, five] = [1, 2, 3, 4, 5].map(NodeId);
        let mut cluster = idle(5, upgraded);
        cluster.partition(&[hub]);
        restart(&mut cluster, one);
        cluster.wake(one).unwrap();
        cluster.run(Duration::from_secs(1)).unwrap();
        assert!(cluster.process(one).unwrap().leads());
        assert_eq!(acquire(&mut cluster, one, 1), Some(1));
        cluster.run(Duration::from_secs(1)).unwrap();

        // Only the node whose clock is a minute ahead reaches a quorum.
        cluster.heal();
        cluster.partition(&[one]);
        for (a, b) in [(two, four), (two, five), (four, five)] {
            cluster.cut(a, b);
        }
        cluster.run(Duration::from_secs(8)).unwrap();
        assert!(cluster.process(hub).unwrap().leads());
        assert_eq!(acquire(&mut cluster, hub, 2), Some(1));
    }
}

#[test]
fn leader_transfers_do_not_prolong_a_lease() {
    // During an upgrade, each leader change adds version reports to the log.
    for upgraded in [0, 2] {
        let mut cluster = idle(3, upgraded);
        assert_eq!(acquire(&mut cluster, NodeId(1), 1), Some(1));
        let end = cluster.now() + LEASE + Duration::from_secs(1);
        for to in [2, 3, 1].map(NodeId).into_iter().cycle() {
            cluster.run(end.since(cluster.now()).min(Duration::from_secs(3))).unwrap();
            if cluster.now() >= end {
                break;
            }
            submit(&mut cluster, to, Op::Transfer(to));
        }
        assert_eq!(cluster.process(NodeId(1)).unwrap().machine().held, None, "{upgraded}");
    }
}

/// Random restarts, partitions and transfers, with idle periods longer than a lease.
#[test]
fn leases_never_overlap_under_random_faults() {
    let mut grants = 0;
    for seed in 0..20 {
        let (mut cluster, mut choices) = (idle(3, seed as u32 % 3), Seeded::new(seed));
        // The request time of each owner, and the last owner that was granted the lock.
        let (mut requested_at, mut holder) = (Vec::new(), None::<usize>);
        for _ in 0..60 {
            let node = NodeId(1 + choices.choose(3) as u32);
            match choices.choose(8) {
                0 | 1 => restart(&mut cluster, node),
                2 => cluster.partition(&[node]),
                3 => cluster.heal(),
                4 => submit(&mut cluster, node, Op::Transfer(node)),
                _ => {
                    submit(&mut cluster, node, Op::Acquire(requested_at.len() as u64));
                    requested_at.push(cluster.now());
                }
            }

            let pause_ms =
                [0, 0, 100, 1_500, 1_500, 1_500, 4_000, 35_000][choices.choose(8) as usize];
            for slice in [pause_ms / 4; 4] {
                cluster.run(Duration::from_millis(slice)).unwrap();
                let machines = cluster.nodes().values().filter_map(|node| node.process());
                let newest = machines.max_by_key(|node| node.raft().applied()).unwrap().machine();
                let Some(owner) = newest.held.map(|(owner, _)| owner as usize) else { continue };
                if let Some(former) = holder.filter(|&former| owner > former) {
                    assert!(cluster.now().since(requested_at[former]) >= LEASE, "seed {seed}");
                    grants += 1;
                }
                holder = holder.max(Some(owner));
            }
        }
    }
    assert!(grants > 40, "{grants}");
}

#[test]
fn due_timer_is_proposed_once() {
    let leader = NodeId(1);
    let last_index = |cluster: &Nodes| cluster.process(leader).unwrap().raft().log().last().index.0;
    let mut cluster = idle(2, 0);
    acquire(&mut cluster, leader, 1);
    cluster.run(TICK - Duration::from_millis(50)).unwrap();
    let before = last_index(&cluster);

    // The timer's command cannot commit.
    cluster.crash(NodeId(2), usize::MAX).unwrap();
    cluster.run(Duration::from_millis(300)).unwrap();
    assert_eq!(last_index(&cluster), before + 1);
}
