//! Random schedules with fault injection, followed by a fault-free phase in which the cluster must
//! make progress. A failure prints the shrunk schedule.
//!
//! The schedules are deterministic. Set `RAFT_SEED=17`, for example, to generate different ones.
//!
//! The faults are loss, duplication, reordering, one-way partitions, crashes and slow disks. The
//! invariants are checked after every step, and Log Matching pairwise at the end. Configurations
//! and snapshots at the same index must be equal.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use crate::common::Net;
use quickcheck::{Arbitrary, Gen, QuickCheck, TestResult};
use quorum::QuorumSystem;
use raft_core::{Config, Index, Message, Role};
use testkit::times;
use transport::NodeId;
use transport::environment::{Choose, Seeded};
use transport::network::Envelope;

/// One step of a schedule. Node and message numbers are taken modulo the current counts.
#[derive(Clone, Copy, Debug)]
enum Action {
    Tick,
    Wake {
        node: u8,
    },
    Deliver,
    DeliverLate {
        index: u8,
    },
    Drop {
        index: u8,
    },
    Duplicate {
        index: u8,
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
    /// Delays the message at this index until a `Release`, possibly for several elections.
    Delay {
        index: u8,
    },
    Release {
        index: u8,
    },
    /// Delivers `steps` messages in order, and syncs all disks before each one.
    Progress {
        steps: u8,
    },
}

impl Arbitrary for Action {
    fn arbitrary(g: &mut Gen) -> Self {
        let node = u8::arbitrary(g);
        let index = u8::arbitrary(g);
        match u8::arbitrary(g) % 64 {
            0..=4 => Self::Tick,
            5 => Self::Wake { node },
            6..=9 => Self::TimeOut { node },
            10..=15 => Self::Deliver,
            16..=18 => Self::DeliverLate { index },
            19 => Self::Drop { index },
            20 => Self::Duplicate { index },
            21..=22 => Self::Crash { node, keep: index % 4 },
            23..=25 => Self::Restart { node },
            26 => Self::Propose { node },
            27 => Self::Read { node },
            28 => Self::CutOneWay { from: node, to: index },
            29..=30 => Self::Isolate { node },
            31..=33 => Self::Heal,
            34..=37 => Self::Sync { node },
            38 => Self::SyncPart { node },
            39..=43 => Self::ProposeToLeader,
            44..=46 => Self::ReadFromLeader,
            47 => Self::DropAll,
            48..=49 => Self::Delay { index },
            50..=51 => Self::Release { index },
            _ => Self::Progress { steps: index % 24 },
        }
    }
}

#[derive(Clone, Debug)]
struct Schedule {
    seed: u16,
    actions: Vec<Action>,
}

impl Arbitrary for Schedule {
    fn arbitrary(g: &mut Gen) -> Self {
        let count = 40 + usize::arbitrary(g) % 360;
        Self {
            seed: u16::arbitrary(g),
            actions: (0..count).map(|_| Action::arbitrary(g)).collect(),
        }
    }

    fn shrink(&self) -> Box<dyn Iterator<Item = Self>> {
        let seed = self.seed;
        // Shrink only by removing actions.
        let actions = self.actions.clone();
        let halves = (0..8).rev().flat_map(move |level| {
            let piece = (actions.len() >> (8 - level)).max(1);
            let actions = actions.clone();
            let starts = (0..actions.len()).step_by(piece);
            starts.map(move |start| {
                let mut fewer = actions.clone();
                fewer.drain(start..(start + piece).min(fewer.len()));
                fewer
            })
        });
        Box::new(halves.map(move |actions| Self { seed, actions }))
    }
}

/// Short timeouts and tight limits. Single-entry appends expose interleavings that batches hide.
fn tight_config(config: Config, seed: u16) -> Config {
    config
        .outcome_timeout(Duration::from_millis(700))
        .append_entries_max(1 + usize::from(seed % 3))
        .unwrap()
        .appends_in_flight_max(2)
        .unwrap()
        .requests_max(12)
        .unwrap()
}

/// Sets the quorum system for a schedule's seed.
type Quorums = fn(Config, u16) -> Config;

fn majority(config: Config, _: u16) -> Config {
    config
}

/// Random weights from 1 to 3. The read quorum is more than half of the total weight, and the write
/// quorum is the smallest that intersects it, or slightly larger.
fn random_weights(config: Config, seed: u16) -> Config {
    let mut random = Seeded::new(u64::from(seed));
    let voters = config.voters().to_vec();
    let voters: Vec<_> = voters.into_iter().map(|voter| (voter, 1 + random.choose(3))).collect();
    let total: u64 = voters.iter().map(|(_, weight)| weight).sum();
    let read_weight = total / 2 + 1 + random.choose(total - total / 2);
    let write_weight = (total - read_weight + 1 + random.choose(3)).min(total);
    let system = QuorumSystem::weighted_flexible(voters, read_weight, write_weight);
    config.quorums(system.unwrap()).unwrap()
}

fn apply(net: &mut Net, delayed: &mut Delayed, action: Action) {
    let size = net.size();
    let id = |node: u8| u32::from(node) % size + 1;
    let packets = net.wire.len();
    let index = |index: u8| usize::from(index) % packets.max(1);
    match action {
        Action::Tick => net.tick(),
        Action::Wake { node } => net.wake(id(node)),
        Action::Restart { node } => net.restart(id(node)),
        Action::Crash { node, keep } => net.crash(id(node), usize::from(keep)),
        Action::Heal => net.heal(),
        Action::Sync { node } => net.sync(id(node)),
        Action::SyncPart { node } => net.sync_up_to(id(node), 1),
        Action::Isolate { node } => net.partition(&[id(node)]),
        Action::CutOneWay { from, to } => net.cut_one_way(id(from), id(to)),
        Action::Propose { node } => submit(net, id(node), Net::propose),
        Action::Read { node } => submit(net, id(node), Net::read),
        Action::ProposeToLeader => submit(net, net.leader().unwrap_or(1), Net::propose),
        Action::ReadFromLeader => submit(net, net.leader().unwrap_or(1), Net::read),
        Action::TimeOut { node } if net.is_up(id(node)) => net.time_out(id(node)),
        Action::TimeOut { .. } => {}
        Action::Progress { steps } => progress(net, steps),
        Action::DropAll => net.wire.clear(),
        Action::Release { .. } if delayed.is_empty() => {}
        Action::Release { index } => {
            let packet = delayed.swap_remove(usize::from(index) % delayed.len());
            net.wire.push_front(packet);
            net.deliver(0);
        }
        _ if packets == 0 => {}
        Action::Deliver => net.deliver(0),
        Action::DeliverLate { index: at } => net.deliver(index(at)),
        Action::Delay { index: at } => {
            delayed.extend(net.wire.remove(index(at)));
        }
        Action::Drop { index: at } => drop(net.wire.remove(index(at))),
        Action::Duplicate { index: at } => {
            let packet = net.wire[index(at)].clone();
            net.wire.push_back(packet);
        }
    }
}

/// Messages that are held back.
type Delayed = Vec<Envelope<Message<u64>>>;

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

fn submit(net: &mut Net, id: u32, action: impl Fn(&mut Net, u32) -> transport::RequestId) {
    if net.is_up(id) {
        action(net, id);
    }
}

/// Clears all faults, and checks that within a bounded time a leader is elected, a proposal commits
/// on all nodes, and every request completes.
fn assert_recovers(net: &mut Net) {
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
    let index = match net.completion(write) {
        Some(crate::common::clients::Completion::Committed(index)) => index,
        other => panic!("the proposal ended as {other:?}"),
    };

    let state = || format!("{:?}", net.node(leader));
    assert!(net.completion(read).is_some(), "{}", state());
    for id in net.ids() {
        assert!(net.node(id).commit_index() >= index, "node {id} lags");
        assert_eq!(net.node(id).leader().map(|node| node.0), Some(leader));
    }
    let leaders = net.ids().filter(|&id| net.role(id) == Role::Leader);
    assert_eq!(leaders.count(), 1);
    assert_eq!(
        net.monitor.clients.open_count(),
        0,
        "requests are still pending: {:?}",
        net.monitor.clients
    );
    net.check_end();
}

/// The terms and commits reached during the fault phase, summed over all schedules.
#[derive(Clone, Copy, Default)]
struct Coverage {
    terms: u64,
    commits: u64,
}

/// Occasionally takes a snapshot, changes the membership or transfers leadership.
fn random_admin_request(net: &mut Net, random: &mut Seeded) {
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
            // Sometimes remove the leader itself.
            if voters.len() > 1 && random.choose(3) == 0 {
                voters.remove(0);
            }
            net.change(leader, &voters, &learners);
        }
        3 if net.is_up(leader) => {
            net.transfer(leader, (random.choose(2) == 0).then_some(id));
        }
        _ => {}
    }
}

/// Makes every node a voter again, adding it as a learner first.
fn restore_all_voters(net: &mut Net) {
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
        let request = if members.learners().len() == others.len() {
            net.change(leader, &all, &[])
        } else {
            net.change(leader, &voters, &others)
        };
        net.run_ms(100);
        last = Some((members, net.completion(request), net.node(leader).status()));
    }
    panic!("not all nodes became voters: {last:?}");
}

/// Like [`survives`], with snapshots and membership changes.
fn survives_changes(n: u32) -> impl Fn(Schedule) -> TestResult {
    move |schedule| {
        let seed = schedule.seed;
        let config = |config: Config| {
            let kept = usize::from(seed % 2) * 400;
            let config = tight_config(config, seed).allow_membership_changes().kept_bytes_max(kept);
            let config = if seed % 3 == 0 { config.lease_reads(0).unwrap() } else { config };
            if seed % 5 > 1 { config.follower_reads() } else { config }
        };
        let mut net = Net::seeded(n, seed.into(), config, |_| Vec::new());
        net.sync_at_once(false);

        let mut random = Seeded::new(seed.into());
        let mut delayed = Delayed::new();
        for action in &schedule.actions {
            apply(&mut net, &mut delayed, *action);
            random_admin_request(&mut net, &mut random);
        }

        net.heal();
        net.sync_at_once(true);
        for id in net.ids() {
            net.restart(id);
            net.sync(id);
        }
        restore_all_voters(&mut net);
        assert_recovers(&mut net);
        TestResult::passed()
    }
}

fn survives(
    n: u32,
    quorums: Quorums,
    coverage: Rc<Cell<Coverage>>,
) -> impl Fn(Schedule) -> TestResult {
    move |schedule| {
        let seed = schedule.seed;
        let config = |config| quorums(tight_config(config, seed), seed);
        let mut net = Net::seeded(n, seed.into(), config, |_| Vec::new());
        net.sync_at_once(false);
        let mut delayed = Delayed::new();
        for action in &schedule.actions {
            apply(&mut net, &mut delayed, *action);
        }

        let Coverage { terms, commits } = coverage.get();
        let term = net.ids().map(|id| net.durable(id).term.0).max();
        coverage.set(Coverage {
            terms: terms + term.unwrap_or(0),
            commits: commits + net.monitor.checker.committed().last().index.0,
        });

        assert_recovers(&mut net);
        TestResult::from_bool(net.monitor.checker.committed().last().index > Index(0))
    }
}

fn check(n: u32, tests: u64, quorums: Quorums) {
    let coverage = Rc::new(Cell::new(Coverage::default()));
    run(tests, survives(n, quorums, Rc::clone(&coverage)));
    let Coverage { terms, commits } = coverage.get();
    assert!(
        terms > 2 * tests && commits > 3 * tests,
        "the schedules reach too few terms or commits"
    );
}

/// Runs the property on `tests` schedules; a panic is shown with the schedule that led to it.
fn run(tests: u64, property: impl Fn(Schedule) -> TestResult + 'static) {
    let tests = times(tests);
    let seed = std::env::var("RAFT_SEED").map_or(1, |text| text.parse().unwrap());

    // QuickCheck accepts only function pointers, which cannot capture `n`, so wrap the closure.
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
            // Run it again without catching the panic, so that this schedule's message is printed
            // last.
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
fn one_node_survives_faults() {
    check(1, 1_000, majority);
}

#[test]
fn two_nodes_survive_faults() {
    check(2, 3_000, majority);
}

#[test]
fn three_nodes_survive_faults() {
    check(3, 8_000, majority);
}

#[test]
fn four_nodes_survive_faults() {
    check(4, 3_000, majority);
}

#[test]
fn five_nodes_survive_faults() {
    check(5, 5_000, majority);
}

#[test]
fn three_weighted_nodes_survive_faults() {
    check(3, 3_000, random_weights);
}

#[test]
fn four_weighted_nodes_survive_faults() {
    check(4, 2_000, random_weights);
}

#[test]
fn five_weighted_nodes_survive_faults() {
    check(5, 3_000, random_weights);
}

#[test]
fn three_nodes_survive_membership_changes() {
    run(2_000, survives_changes(3));
}

#[test]
fn five_nodes_survive_membership_changes() {
    run(1_500, survives_changes(5));
}
