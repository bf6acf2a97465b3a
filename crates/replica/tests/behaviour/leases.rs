//! Leases by log time: never early, and late only by the documented bound.

use std::time::Duration;

use raft_core::{Command, Index, Raft};
use replica::{Config, Event, Machine, Plan, Request, Routed, Rule};
use transport::cluster::Cluster;
use transport::{Choose, NodeId, RequestId, Seeded, Time};

const LEASE: Duration = Duration::from_secs(30);
const TICK: Duration = Duration::from_secs(10);

/// One lock. The reply is its holder.
#[derive(Clone, Debug, Default)]
struct Lock {
    now: Time,
    held: Option<(u64, Time)>,
    /// The cluster version that this build supports.
    known: u32,
}

#[derive(Clone, Debug)]
enum Ask {
    Acquire(u64),
    Transfer(NodeId),
    Says(Rule),
}

#[derive(Clone, Debug)]
enum Entry {
    At { now: Time, owner: Option<u64> },
    Says(Rule),
}

impl Command for Entry {}

impl Machine for Lock {
    type Request = Ask;
    type Command = Entry;
    type Reply = Option<u64>;

    fn plan(&self, ask: &Ask, now: Time, _: &Raft<Entry>) -> Plan<Self> {
        match *ask {
            Ask::Acquire(owner) => Plan::Write(Entry::At { now, owner: Some(owner) }),
            Ask::Transfer(to) => Plan::Transfer(Some(to), None),
            Ask::Says(rule) => Plan::Write(Entry::Says(rule)),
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
    fn read(&self, _: &Ask) -> Option<u64> {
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
    fn known_rules(&self) -> u32 {
        self.known
    }
    fn rule(rule: Rule) -> Option<Ask> {
        Some(Ask::Says(rule))
    }
    fn said(entry: &Entry) -> Option<Rule> {
        if let Entry::Says(rule) = entry { Some(*rule) } else { None }
    }
}

type Nodes = Cluster<Routed<Lock>>;

/// Node 1 leads, and the log has been quiet for a minute. The first `upgraded` nodes support a new cluster version.
fn idle(count: u32, upgraded: u32) -> Nodes {
    let ids: Vec<NodeId> = (1..=count).map(NodeId).collect();
    let config = |id: NodeId| {
        let lock = Lock { known: u32::from(id.0 <= upgraded), ..Lock::default() };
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

fn submit(cluster: &mut Nodes, node: NodeId, ask: Ask) {
    cluster.request(node, Request { id: RequestId(1), ask }).unwrap();
}

fn replies(cluster: &Nodes, node: NodeId) -> impl Iterator<Item = Option<u64>> {
    cluster.events(node).iter().filter_map(|event| match event {
        Event::Done { reply, .. } => Some(*reply),
        _ => None,
    })
}

/// Runs until the node answers, and no further.
fn answer(cluster: &mut Nodes, node: NodeId) -> Option<u64> {
    cluster.run_until(|cluster| replies(cluster, node).next().is_some()).unwrap();
    let reply = replies(cluster, node).next().unwrap();
    cluster.take_events(node);
    reply
}

fn acquire(cluster: &mut Nodes, node: NodeId, owner: u64) -> Option<u64> {
    submit(cluster, node, Ask::Acquire(owner));
    answer(cluster, node)
}

fn restart(cluster: &mut Nodes, node: NodeId) {
    cluster.crash(node, usize::MAX).unwrap();
    cluster.restart(node).unwrap();
}

#[test]
fn a_restarted_leader_stamps_nothing_before_it_knows_the_time_of_the_log() {
    let one = NodeId(1);
    let mut cluster = idle(3, 0);
    assert_eq!(acquire(&mut cluster, one, 1), Some(1));
    // Its clock starts at zero, and passes the end of the lease while the log has no leader.
    (1..=3).for_each(|id| cluster.crash(NodeId(id), usize::MAX).unwrap());
    cluster.restart(one).unwrap();
    cluster.advance(Duration::from_secs(100));
    (2..=3).for_each(|id| cluster.restart(NodeId(id)).unwrap());
    submit(&mut cluster, one, Ask::Acquire(2));
    cluster.wake(one).unwrap();
    assert_eq!(answer(&mut cluster, one), Some(1), "the time without a leader does not count");
}

#[test]
fn a_lease_outlives_a_leader_that_restarted_and_fails() {
    let (one, two) = (NodeId(1), NodeId(2));
    let mut cluster = idle(5, 0);
    restart(&mut cluster, one);
    submit(&mut cluster, one, Ask::Acquire(1));
    cluster.wake(one).unwrap();
    // Every message arrives, in order. A leader writes its proposals between them.
    while !cluster.wire.is_empty() {
        cluster.deliver(0).unwrap();
        cluster.flush().unwrap();
    }
    assert_eq!(answer(&mut cluster, one), Some(1));
    cluster.crash(one, usize::MAX).unwrap();
    cluster.advance(Duration::from_millis(700));
    cluster.wake(two).unwrap();
    cluster.settle().unwrap();
    assert!(cluster.process(two).unwrap().leads());
    assert_eq!(acquire(&mut cluster, two, 2), Some(1));
}

#[test]
fn a_lease_outlives_a_catch_up_from_a_peer() {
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
    // During an upgrade, each leader change adds statements about cluster versions to the log.
    for upgraded in [0, 2] {
        let mut cluster = idle(3, upgraded);
        assert_eq!(acquire(&mut cluster, NodeId(1), 1), Some(1));
        let end = cluster.now() + LEASE + Duration::from_secs(1);
        for to in [2, 3, 1].map(NodeId).into_iter().cycle() {
            cluster.run(end.since(cluster.now()).min(Duration::from_secs(3))).unwrap();
            if cluster.now() >= end {
                break;
            }
            submit(&mut cluster, to, Ask::Transfer(to));
        }
        assert_eq!(cluster.process(NodeId(1)).unwrap().machine().held, None, "{upgraded}");
    }
}

/// Restarts, partitions and transfers at random, with quiet periods that are longer than a lease.
#[test]
fn two_owners_never_hold_the_lock_within_one_lease() {
    let mut grants = 0;
    for seed in 0..20 {
        let (mut cluster, mut choices) = (idle(3, seed as u32 % 3), Seeded::new(seed));
        // When each owner asked, and the last one that got the lock.
        let (mut asked, mut holder) = (Vec::new(), None::<usize>);
        for _ in 0..60 {
            let node = NodeId(1 + choices.choose(3) as u32);
            match choices.choose(8) {
                0 | 1 => restart(&mut cluster, node),
                2 => cluster.partition(&[node]),
                3 => cluster.heal(),
                4 => submit(&mut cluster, node, Ask::Transfer(node)),
                _ => {
                    submit(&mut cluster, node, Ask::Acquire(asked.len() as u64));
                    asked.push(cluster.now());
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
                    assert!(cluster.now().since(asked[former]) >= LEASE, "seed {seed}");
                    grants += 1;
                }
                holder = holder.max(Some(owner));
            }
        }
    }
    assert!(grants > 40, "{grants}");
}
