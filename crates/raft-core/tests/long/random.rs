//! Random schedules with fault injection, followed by a fault-free phase in which the cluster must
//! make progress. A failure prints the shrunk schedule.
//!
//! The schedules are the same on every run. `RAFT_SEED=17` asks for other ones.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use crate::common::Net;
use quickcheck::{Arbitrary, Gen, QuickCheck, TestResult};
use quorum::QuorumSystem;
use raft_core::{Config, Index, Message, Role};
use transport::testing::times;
use transport::{Choose, Envelope, NodeId, Seeded};

/// One move of the adversary. Numbers are reduced to what there is.
#[derive(Clone, Copy, Debug)]
enum Verb {
    Tick,
    Wake {
        node: u8,
    },
    Deliver,
    DeliverLate {
        place: u8,
    },
    Drop {
        place: u8,
    },
    Duplicate {
        place: u8,
    },
    Crash {
        node: u8,
        keep: u8,
    },
    Restart {
        node: u8,
    },
    Propose {
        node: u8,
    },
    Read {
        node: u8,
    },
    CutOneWay {
        from: u8,
        to: u8,
    },
    Isolate {
        node: u8,
    },
    Heal,
    Sync {
        node: u8,
    },
    SyncPart {
        node: u8,
    },
    ProposeToLeader,
    ReadFromLeader,
    DropAll,
    TimeOut {
        node: u8,
    },
    /// The message at this place stays away until a `Release`, perhaps for several elections.
    Keep {
        place: u8,
    },
    Release {
        place: u8,
    },
    /// So many messages arrive in order, between disks that sync at once.
    Progress {
        steps: u8,
    },
}

impl Arbitrary for Verb {
    fn arbitrary(g: &mut Gen) -> Self {
        let node = u8::arbitrary(g);
        let place = u8::arbitrary(g);
        match u8::arbitrary(g) % 64 {
            0..=4 => Self::Tick,
            5 => Self::Wake { node },
            6..=9 => Self::TimeOut { node },
            10..=15 => Self::Deliver,
            16..=18 => Self::DeliverLate { place },
            19 => Self::Drop { place },
            20 => Self::Duplicate { place },
            21..=22 => Self::Crash { node, keep: place % 4 },
            23..=25 => Self::Restart { node },
            26 => Self::Propose { node },
            27 => Self::Read { node },
            28 => Self::CutOneWay { from: node, to: place },
            29..=30 => Self::Isolate { node },
            31..=33 => Self::Heal,
            34..=37 => Self::Sync { node },
            38 => Self::SyncPart { node },
            39..=43 => Self::ProposeToLeader,
            44..=46 => Self::ReadFromLeader,
            47 => Self::DropAll,
            48..=49 => Self::Keep { place },
            50..=51 => Self::Release { place },
            _ => Self::Progress { steps: place % 24 },
        }
    }
}

#[derive(Clone, Debug)]
struct Schedule {
    seed: u16,
    verbs: Vec<Verb>,
}

impl Arbitrary for Schedule {
    fn arbitrary(g: &mut Gen) -> Self {
        let count = 40 + usize::arbitrary(g) % 360;
        Self { seed: u16::arbitrary(g), verbs: (0..count).map(|_| Verb::arbitrary(g)).collect() }
    }

    fn shrink(&self) -> Box<dyn Iterator<Item = Self>> {
        let seed = self.seed;
        // A verb is as simple as it gets; only their number shrinks.
        let verbs = self.verbs.clone();
        let halves = (0..8).rev().flat_map(move |level| {
            let piece = (verbs.len() >> (8 - level)).max(1);
            let verbs = verbs.clone();
            let starts = (0..verbs.len()).step_by(piece);
            starts.map(move |start| {
                let mut fewer = verbs.clone();
                fewer.drain(start..(start + piece).min(fewer.len()));
                fewer
            })
        });
        Box::new(halves.map(move |verbs| Self { seed, verbs }))
    }
}

/// Short timeouts and tight limits. Single-entry appends expose interleavings that batches hide.
fn quick(config: Config, seed: u16) -> Config {
    config
        .fate_patience(Duration::from_millis(700))
        .append_entries_max(1 + usize::from(seed % 3))
        .unwrap()
        .appends_in_flight_max(2)
        .unwrap()
        .requests_max(12)
        .unwrap()
}

/// The quorums of the schedule of this seed.
type Quorums = fn(Config, u16) -> Config;

fn majority(config: Config, _: u16) -> Config {
    config
}

/// Voters that weigh 1 to 3, an election that needs more than half of them, and a commit that needs
/// as little as such elections allow, or a little more.
fn drawn(config: Config, seed: u16) -> Config {
    let mut random = Seeded::new(u64::from(seed));
    let voters = config.voters().to_vec();
    let voters: Vec<_> = voters.into_iter().map(|voter| (voter, 1 + random.choose(3))).collect();
    let total: u64 = voters.iter().map(|(_, weight)| weight).sum();
    let read_weight = total / 2 + 1 + random.choose(total - total / 2);
    let write_weight = (total - read_weight + 1 + random.choose(3)).min(total);
    let system = QuorumSystem::weighted_flexible(voters, read_weight, write_weight);
    config.quorums(system.unwrap()).unwrap()
}

fn play(net: &mut Net, kept: &mut Kept, verb: Verb) {
    let size = net.size();
    let id = |node: u8| u32::from(node) % size + 1;
    let packets = net.wire.len();
    let place = |place: u8| usize::from(place) % packets.max(1);
    match verb {
        Verb::Tick => net.tick(),
        Verb::Wake { node } => net.wake(id(node)),
        Verb::Restart { node } => net.restart(id(node)),
        Verb::Crash { node, keep } => net.crash(id(node), usize::from(keep)),
        Verb::Heal => net.heal(),
        Verb::Sync { node } => net.sync(id(node)),
        Verb::SyncPart { node } => net.sync_up_to(id(node), 1),
        Verb::Isolate { node } => net.partition(&[id(node)]),
        Verb::CutOneWay { from, to } => net.cut_one_way(id(from), id(to)),
        Verb::Propose { node } => ask(net, id(node), Net::propose),
        Verb::Read { node } => ask(net, id(node), Net::read),
        Verb::ProposeToLeader => ask(net, net.leader().unwrap_or(1), Net::propose),
        Verb::ReadFromLeader => ask(net, net.leader().unwrap_or(1), Net::read),
        Verb::TimeOut { node } if net.is_up(id(node)) => net.time_out(id(node)),
        Verb::TimeOut { .. } => {}
        Verb::Progress { steps } => progress(net, steps),
        Verb::DropAll => net.wire.clear(),
        Verb::Release { .. } if kept.is_empty() => {}
        Verb::Release { place } => {
            let packet = kept.swap_remove(usize::from(place) % kept.len());
            net.wire.push_front(packet);
            net.deliver(0);
        }
        _ if packets == 0 => {}
        Verb::Deliver => net.deliver(0),
        Verb::DeliverLate { place: at } => net.deliver(place(at)),
        Verb::Keep { place: at } => {
            kept.extend(net.wire.remove(place(at)));
        }
        Verb::Drop { place: at } => drop(net.wire.remove(place(at))),
        Verb::Duplicate { place: at } => {
            let packet = net.wire[place(at)].clone();
            net.wire.push_back(packet);
        }
    }
}

/// Messages that are held back.
type Kept = Vec<Envelope<Message<u64>>>;

fn progress(net: &mut Net, steps: u8) {
    net.flush();
    for _ in 0..steps {
        for id in net.ids() {
            net.sync(id);
        }
        if !net.wire.is_empty() {
            net.deliver(0);
        }
    }
}

fn ask(net: &mut Net, id: u32, verb: impl Fn(&mut Net, u32) -> transport::RequestId) {
    if net.is_up(id) {
        verb(net, id);
    }
}

/// Faults stop. Within bounded time somebody leads, a proposal commits everywhere, and nobody's
/// request is left open.
fn recovers(net: &mut Net) {
    net.heal();
    net.sync_at_once(true);
    for id in net.ids() {
        net.restart(id);
        net.sync(id);
    }
    // Twenty election timeouts.
    net.run_ms(3_000);
    let leader = net.leader().expect("a leader within twenty election timeouts");
    let (write, read) = (net.propose(leader), net.read(leader));
    net.run_ms(100);
    let index = match net.ending(write) {
        Some(crate::common::clients::Ending::Committed(index)) => index,
        other => panic!("the proposal ended as {other:?}"),
    };
    let state = || format!("{:?}", net.node(leader));
    assert!(net.ending(read).is_some(), "{}", state());
    for id in net.ids() {
        assert!(net.node(id).commit() >= index, "node {id} lags");
        assert_eq!(net.node(id).leader().map(|node| node.0), Some(leader));
    }
    let leaders = net.ids().filter(|&id| net.role(id) == Role::Leader);
    assert_eq!(leaders.count(), 1);
    assert_eq!(
        net.monitor.clients.open_count(),
        0,
        "every request ended: {:?}",
        net.monitor.clients
    );
    net.check_end();
}

/// The progress of all schedules of a test before the healing.
#[derive(Clone, Copy, Default)]
struct Reached {
    terms: u64,
    commits: u64,
}

/// Occasionally takes a snapshot, changes the membership or transfers leadership.
fn arrange(net: &mut Net, random: &mut Seeded) {
    let id = random.choose(net.size().into()) as u32 + 1;
    let leader = net.leader().unwrap_or(id);
    match random.choose(24) {
        0 | 1 if net.is_up(id) && net.node(id).applied() > Index(0) => {
            net.snapshot(id);
        }
        2 if net.is_up(leader) => {
            let (mut voters, mut learners) = (vec![leader], Vec::new());
            for id in net.ids().filter(|&id| id != leader) {
                match random.choose(4) {
                    0 => {}
                    1 => learners.push(id),
                    _ => voters.push(id),
                }
            }
            // Sometimes the leader itself has to go.
            if voters.len() > 1 && random.choose(3) == 0 {
                voters.remove(0);
            }
            net.change(leader, &voters, &learners);
        }
        3 if net.is_up(leader) => {
            net.transfer(leader, Some(id).filter(|_| random.choose(2) == 0));
        }
        _ => {}
    }
}

/// Everybody becomes a voter again, after having caught up as a learner.
fn reunite(net: &mut Net) {
    let all: Vec<u32> = net.ids().collect();
    let mut last = None;
    for _ in 0..20 {
        net.run_ms(1_000);
        let Some(leader) = net.leader() else { continue };
        let members = net.node(leader).members().unwrap().clone();
        let votes = |id: &&u32| members.is_voter(NodeId(**id));
        let (voters, others): (Vec<&u32>, Vec<&u32>) = all.iter().partition(votes);
        if others.is_empty() && !members.is_joint() {
            return;
        }
        let voters: Vec<u32> = voters.into_iter().copied().collect();
        let others: Vec<u32> = others.into_iter().copied().collect();
        let asked = if members.learners().len() == others.len() {
            net.change(leader, &all, &[])
        } else {
            net.change(leader, &voters, &others)
        };
        net.run_ms(100);
        last = Some((members, net.ending(asked), net.node(leader).status()));
    }
    panic!("the members never became all nodes: {last:?}");
}

/// The schedules of [`survives`], while snapshots are taken and members change.
fn survives_changes(n: u32) -> impl Fn(Schedule) -> TestResult {
    move |schedule| {
        let seed = schedule.seed;
        let config = |config: Config| {
            let kept = usize::from(seed % 2) * 400;
            let config = quick(config, seed).members_change().kept_bytes_max(kept);
            let config = if seed % 3 == 0 { config.lease_reads(0).unwrap() } else { config };
            if seed % 5 > 1 { config.follower_reads() } else { config }
        };
        let mut net = Net::seeded(n, seed.into(), config, |_| Vec::new());
        net.sync_at_once(false);
        let mut random = Seeded::new(seed.into());
        let mut kept = Kept::new();
        for verb in &schedule.verbs {
            play(&mut net, &mut kept, *verb);
            arrange(&mut net, &mut random);
        }
        net.heal();
        net.sync_at_once(true);
        for id in net.ids() {
            net.restart(id);
            net.sync(id);
        }
        reunite(&mut net);
        recovers(&mut net);
        TestResult::passed()
    }
}

fn survives(
    n: u32,
    quorums: Quorums,
    reached: Rc<Cell<Reached>>,
) -> impl Fn(Schedule) -> TestResult {
    move |schedule| {
        let seed = schedule.seed;
        let config = |config| quorums(quick(config, seed), seed);
        let mut net = Net::seeded(n, seed.into(), config, |_| Vec::new());
        net.sync_at_once(false);
        let mut kept = Kept::new();
        for verb in &schedule.verbs {
            play(&mut net, &mut kept, *verb);
        }
        let Reached { terms, commits } = reached.get();
        let term = net.ids().map(|id| net.durable(id).term.0).max();
        reached.set(Reached {
            terms: terms + term.unwrap_or(0),
            commits: commits + net.monitor.checker.committed().last().index.0,
        });
        recovers(&mut net);
        TestResult::from_bool(net.monitor.checker.committed().last().index > Index(0))
    }
}

fn check(n: u32, tests: u64, quorums: Quorums) {
    let reached = Rc::new(Cell::new(Reached::default()));
    run(tests, survives(n, quorums, Rc::clone(&reached)));
    let Reached { terms, commits } = reached.get();
    assert!(terms > 2 * tests && commits > 3 * tests, "the schedules are too tame");
}

/// Runs the property on `tests` schedules; a panic is shown with the schedule that led to it.
fn run(tests: u64, property: impl Fn(Schedule) -> TestResult + 'static) {
    let tests = times(tests);
    let seed = std::env::var("RAFT_SEED").map_or(1, |text| text.parse().unwrap());
    // A plain function pointer cannot know `n`, so the property is a value of its own.
    struct Property<F>(F);
    impl<F: Fn(Schedule) -> TestResult + 'static> quickcheck::Testable for Property<F> {
        fn result(&self, g: &mut Gen) -> TestResult {
            let schedule = Schedule::arbitrary(g);
            let failed = |schedule: &Schedule| {
                let run = std::panic::AssertUnwindSafe(|| (self.0)(schedule.clone()));
                std::panic::catch_unwind(run).map_or(true, |result| result.is_failure())
            };
            if !failed(&schedule) {
                return TestResult::passed();
            }
            let mut smallest = schedule;
            while let Some(smaller) = smallest.shrink().find(|smaller| failed(smaller)) {
                smallest = smaller;
            }
            // Once more, uncaught: the last panic printed is the one of this schedule.
            eprintln!("{smallest:?}");
            (self.0)(smallest)
        }
    }
    QuickCheck::new()
        .tests(tests)
        .rng(Gen::from_size_and_seed(100, seed))
        .quickcheck(Property(property));
}

#[test]
fn one_node_keeps_every_invariant_and_recovers() {
    check(1, 1_000, majority);
}

#[test]
fn two_nodes_keep_every_invariant_and_recover() {
    check(2, 3_000, majority);
}

#[test]
fn three_nodes_keep_every_invariant_and_recover() {
    check(3, 8_000, majority);
}

#[test]
fn four_nodes_keep_every_invariant_and_recover() {
    check(4, 3_000, majority);
}

#[test]
fn five_nodes_keep_every_invariant_and_recover() {
    check(5, 5_000, majority);
}

#[test]
fn three_nodes_of_any_weights_and_thresholds_keep_every_invariant_and_recover() {
    check(3, 3_000, drawn);
}

#[test]
fn four_nodes_of_any_weights_and_thresholds_keep_every_invariant_and_recover() {
    check(4, 2_000, drawn);
}

#[test]
fn five_nodes_of_any_weights_and_thresholds_keep_every_invariant_and_recover() {
    check(5, 3_000, drawn);
}

#[test]
fn three_nodes_whose_members_change_keep_every_invariant_and_recover() {
    run(2_000, survives_changes(3));
}

#[test]
fn five_nodes_whose_members_change_keep_every_invariant_and_recover() {
    run(1_500, survives_changes(5));
}
