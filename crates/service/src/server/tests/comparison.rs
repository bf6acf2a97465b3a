//! The comparison of replicas, with a node whose build applies commands wrongly.

use transport::environment::{Choose, Seeded};

use super::*;
use crate::Verdict::{self, Agrees, Diverged, Unknown};

/// The counter [`Old`], which counts each command twice.
#[derive(Default, Deserialize, Serialize)]
pub(super) struct Twice<const VERSION: u32>(u64);

impl<const VERSION: u32> Service for Twice<VERSION> {
    const VERSION: u32 = VERSION;
    type Command = OldCommand;
    type Reply = u64;

    fn apply(&mut self, _: OldCommand, _: crate::Context) -> u64 {
        self.0 += 2;
        self.0
    }
}

/// Node `wrong` runs `S`, and the others the correct counter.
fn with_one<S: Service>(wrong: NodeId) -> impl Fn(NodeId) -> Settings {
    move |id| {
        let mut settings = if id == wrong { settings::<S>(id) } else { settings::<Old>(id) };
        settings.limits.comparison_interval = Some(2 * SECOND);
        settings
    }
}

impl Test {
    /// The cluster after one write, and two comparisons.
    fn compared(settings: impl Fn(NodeId) -> Settings) -> Self {
        let mut test = Self::led_by_first(settings);
        test.call(IDS[0], increment(false)).unwrap();
        test.run(5 * SECOND);
        test
    }

    /// The verdicts in the last status that a node has reported.
    fn verdicts(&self, node: NodeId) -> Vec<Verdict> {
        let status = self.cluster.events(node).iter().rev().find_map(|event| match event {
            Event::Status(status) => Some(status),
            _ => None,
        });
        status.unwrap().members.iter().map(|member| member.verdict).collect()
    }
}

#[test]
fn fenced_leader_hands_over_and_recovers() {
    let mut test = Test::compared(with_one::<Twice<1>>(IDS[0]));
    let status = test.status(IDS[0]);
    assert!(!status.is_ready && status.leader > Some(1), "{status:?}");
    assert_eq!(IDS.map(|node| test.verdicts(node)), [[Diverged, Agrees, Agrees]; 3]);
    assert!(test.call(IDS[1], Operation::Transfer(IDS[0])).is_err());
    for operation in [increment(false), Operation::Read(count()), Operation::ReadStale(count())] {
        assert_eq!(test.call(IDS[0], operation), Err(Error::NotExecuted(Reason::Diverged)));
    }
    assert_eq!(test.call(IDS[1], increment(false)), Ok(2));

    test.restart_with(with_one::<Old>(IDS[0])(IDS[0]));
    test.run(3 * SECOND);
    assert_eq!(test.verdicts(IDS[1]), [Agrees; 3]);
    assert_eq!(test.call(IDS[0], Operation::Read(count())), Ok(2));
}

#[test]
fn node_that_differs_without_majority_restarts_for_repair() {
    let mut test = Test::led_by_first(with_one::<Twice<1>>(IDS[1]));
    test.cluster.crash(IDS[2], usize::MAX).unwrap();
    test.call(IDS[0], increment(false)).unwrap();
    test.run(5 * SECOND);
    assert_eq!(test.status(IDS[1]).verdict, Verdict::Differs);

    test.call(IDS[1], Operation::StoreBaseline).unwrap();
    test.restart::<Old>(IDS[1]);
    assert_eq!(test.call(IDS[1], Operation::Read(count())), Ok(1));
}

#[test]
fn fenced_leader_holds_forwarded_writes() {
    let mut test = Test::led_by_first(with_one::<Twice<1>>(IDS[0]));
    test.call(IDS[0], increment(false)).unwrap();
    test.cluster.run_until(|it| it.running(IDS[0]).unwrap().comparisons.is_fenced()).unwrap();
    let leader = test.cluster.running(IDS[0]).unwrap();
    assert!(leader.replica.leads());

    let write = crate::entry::Write {
        node: IDS[1],
        session: 1,
        sequence: 0,
        ended_below: 0,
        key: None,
        required_version: 1,
        command: Bytes::default(),
    };
    let (call, raft) = (Call::Propose(Action::Write(write)), leader.replica.raft());
    let plan = replica::Machine::plan(leader.machine(), &call, Time::ZERO, raft);
    assert!(matches!(plan, replica::Plan::Wait));
}

#[test]
fn write_in_flight_at_verdict_is_unknown() {
    let wrong = IDS[1];
    let mut test = Test::led_by_first(with_one::<Twice<1>>(wrong));
    test.call(IDS[0], increment(false)).unwrap();
    test.cluster.run_until(|it| it.running(wrong).unwrap().is_scanning()).unwrap();

    // The request is delayed until its node is fenced.
    let write = test.begin(wrong, increment(false));
    let forward = test.cluster.wire.pop_back().unwrap();
    test.cluster.run_until(|it| it.running(wrong).unwrap().comparisons.is_fenced()).unwrap();
    test.cluster.wire.push_back(forward);

    assert_eq!(test.finish(write), Err(Error::Unknown(Reason::Diverged)));
    assert_eq!(test.call(IDS[0], Operation::Read(count())), Ok(2));
}

#[test]
fn builds_of_different_versions_are_not_compared() {
    let test = Test::compared(with_one::<Twice<2>>(IDS[2]));
    assert_eq!(test.verdicts(IDS[0]), [Agrees, Agrees, Unknown]);
    assert_eq!(test.verdicts(IDS[2]), [Unknown; 3]);
}

#[test]
fn slow_comparison_delays_next_one() {
    let mut test = Test::led_by_first(with_one::<Old>(IDS[0]));
    test.cluster.run_until(|it| it.running(IDS[0]).unwrap().is_scanning()).unwrap();
    test.cluster.advance(SECOND / 10);
    test.run(SECOND);
    let first = test.status(IDS[0]).compared;

    // The comparison took 100 ms, so the next one is due after 10 s.
    test.run(8 * SECOND);
    assert!(first > 0 && test.status(IDS[0]).compared == first);
    test.run(3 * SECOND);
    assert!(test.status(IDS[0]).compared > first);
}

/// The counter [`Old`] with a digest of its own, which is wrong by `ERROR`.
#[derive(Default, Deserialize, Serialize)]
struct Hashed<const ERROR: u64>(u64);

impl<const ERROR: u64> Service for Hashed<ERROR> {
    type Command = OldCommand;
    type Reply = u64;

    fn apply(&mut self, _: OldCommand, _: crate::Context) -> u64 {
        self.0 += 1;
        self.0
    }

    fn digest(&self) -> Option<u64> {
        Some(self.0 + ERROR)
    }
}

#[test]
fn custom_digests_are_compared_only_with_each_other() {
    let mut test = Test::compared(with_one::<Hashed<1>>(IDS[2]));
    for node in IDS {
        assert_eq!(test.verdicts(node), [Agrees, Agrees, Unknown]);
    }

    for node in [IDS[0], IDS[1]] {
        test.restart_with(with_one::<Hashed<0>>(node)(node));
    }
    test.run(5 * SECOND);
    assert_eq!(test.verdicts(IDS[0]), [Agrees, Agrees, Diverged]);
}

/// Node 1 has diverged, and the logs are compacted often.
fn compacting() -> Test {
    Test::compared(|id| {
        let mut settings = with_one::<Twice<1>>(IDS[0])(id);
        settings.limits.snapshot_entries = 8;
        settings.raft = settings.raft.kept_bytes_max(0);
        settings
    })
}

/// Node 2 is down, and node 3 has missed 40 writes, which only the diverged node 1 has.
fn stranded() -> Test {
    let mut test = compacting();
    test.cluster.crash(IDS[2], usize::MAX).unwrap();
    test.run(5 * SECOND);
    for _ in 0..40 {
        test.call(IDS[1], increment(false)).unwrap();
    }
    test.cluster.crash(IDS[1], usize::MAX).unwrap();
    test.cluster.restart(IDS[2]).unwrap();
    test.run(3 * SECOND);
    test
}

#[test]
fn fenced_node_withholds_its_snapshot() {
    let mut test = stranded();
    test.cluster.restart(IDS[1]).unwrap();
    test.run(6 * SECOND);
    assert!(test.status(IDS[0]).leader > Some(1));
    assert_eq!(test.call(IDS[2], Operation::Read(count())), Ok(41));
}

#[test]
fn divergence_stays_contained_under_random_faults() {
    for seed in 0..16 {
        let mut test = compacting();
        let mut random = Seeded::new(seed);
        for _ in 0..30 {
            let node = IDS[random.choose(3) as usize];
            test.begin(IDS[1], increment(false));
            for _ in 0..random.choose(5) {
                test.deliver_in_flight();
            }
            match random.choose(4) {
                0 => test.cluster.partition(&[node]),
                1 => test.cluster.wake(IDS[0]).unwrap(),
                _ => {
                    test.cluster.crash(node, random.choose(4) as usize).unwrap();
                    test.cluster.restart(node).unwrap();
                }
            }

            let diverged = test.cluster.running(IDS[0]).unwrap();
            assert_eq!(diverged.verdict().0, Diverged, "seed {seed}");
            assert!(diverged.comparisons.is_fenced(), "seed {seed}");
            assert!(!diverged.replica.leads(), "seed {seed}");

            test.run(Duration::from_millis(random.choose(600)));
            test.cluster.heal();
            // A snapshot of the leader can repair it.
            if test.status(IDS[0]).verdict == Agrees {
                break;
            }
        }

        test.run(3 * SECOND);
        test.call(IDS[1], increment(false)).unwrap();
        test.run(6 * SECOND);
        assert_eq!(test.verdicts(IDS[1]), [Diverged, Agrees, Agrees], "seed {seed}");
        assert!(test.status(IDS[1]).leader > Some(1), "seed {seed}");
    }
}

/// A counter that adds `STEP`, and has the further fields of `T`.
#[derive(Default, Deserialize, Serialize)]
struct Ledger<T, const STEP: u64> {
    count: u64,
    #[serde(flatten)]
    rest: T,
}

#[derive(Default, Deserialize, Serialize)]
struct Fees {
    fees: u64,
}

impl<const STEP: u64> Service for Ledger<(), STEP> {
    type Command = OldCommand;
    type Reply = u64;

    fn apply(&mut self, _: OldCommand, _: crate::Context) -> u64 {
        self.count += STEP;
        self.count
    }
}

impl<const STEP: u64> Service for Ledger<Fees, STEP> {
    type Command = OldCommand;
    type Reply = u64;

    fn apply(&mut self, _: OldCommand, _: crate::Context) -> u64 {
        self.rest.fees += 1;
        self.count += STEP;
        self.count
    }
}

#[test]
fn builds_with_other_fields_are_not_compared() {
    let mut test = Test::compared(|id| with_one::<Ledger<(), 1>>(id)(id));
    test.restart_with(with_one::<Ledger<Fees, 1>>(IDS[2])(IDS[2]));
    test.run(5 * SECOND);
    assert_eq!(IDS.map(|node| test.verdicts(node)), [[Agrees; 3]; 3]);

    test.restart_with(with_one::<Ledger<Fees, 1>>(IDS[1])(IDS[1]));
    test.restart_with(with_one::<Ledger<Fees, 1>>(IDS[0])(IDS[0]));
    test.run(5 * SECOND);
    assert_eq!(test.verdicts(IDS[0]), [Agrees; 3]);

    let test = Test::compared(|id| match id {
        _ if id == IDS[2] => with_one::<Ledger<Fees, 2>>(id)(id),
        _ => with_one::<Ledger<Fees, 1>>(id)(id),
    });
    assert_eq!(test.verdicts(IDS[0]), [Agrees, Agrees, Diverged]);
}
