//! PACELC classification (Gilbert and Lynch 2002, Abadi 2012, Kleppmann 2015).

use std::cell::Cell;

use cap_model::pacelc::{
    Claim, Derivation, Doubt, Early, ElseChoice, Injection, Order, PartitionChoice, derive,
};
use cap_model::sample::{SampleEvent, SampleNode, SampleRequest, SampleRules, SampleStore};
use cap_model::subject::{Invocation, OperationResult};
use cap_model::{Adversary, CapError, Operation, Settings, Subject};
use consistency_linearizable::{
    Limits, Model, Register, RegisterInput, RegisterOutput, Value, Verdict, check_linearizable,
};
use transport::{NodeId, RequestId};

fn derived<S: Subject>(subject: &S) -> Derivation<S::Model> {
    let adversary =
        Adversary::new(subject, &Settings::default()).expect("cluster reaches a steady state");
    let injection = Injection::uniform(subject.nodes()).expect("valid number of nodes");
    derive(&adversary, &injection).expect("run stays within its limits")
}

/// The PACELC classes of the write and the read. Asserts that both are confirmed.
fn classes<S: Subject>(subject: &S) -> [String; 2] {
    let derivation = derived(subject);
    assert_eq!(derivation.controls_refuted, 0);
    derivation.claims.map(|claim| {
        assert!(claim.is_confirmed(), "{claim}");
        claim.notation()
    })
}

fn quorums(nodes: u32, read_size: u32, write_size: u32) -> SampleStore {
    let rules = SampleRules {
        read_peers: read_size - 1,
        write_peers: write_size - 1,
        ..SampleRules::default()
    };
    SampleStore::new(nodes, rules).unwrap()
}

#[test]
fn classes_match_quorum_arithmetic() {
    // (R, W, [class of the write, class of the read])
    let expected = [
        // A quorum of one is available on every side.
        (1, 1, ["PA/EL", "PA/EL"]),
        // A quorum of two is available only on the majority side.
        (1, 2, ["PC/EC", "PA/EL"]),
        (2, 1, ["PA/EL", "PC/EC"]),
        (2, 2, ["PC/EC", "PC/EC"]),
        // A quorum of three is unavailable in every split, so the other operation causes no
        // violation.
        (1, 3, ["PC/EC", "PA/EL"]),
        (3, 1, ["PA/EL", "PC/EC"]),
        (2, 3, ["PC/EC", "PC/EC"]),
        (3, 2, ["PC/EC", "PC/EC"]),
        (3, 3, ["PC/EC", "PC/EC"]),
    ];

    for (read_size, write_size, claims) in expected {
        let subject = quorums(3, read_size, write_size);
        assert_eq!(classes(&subject), claims, "R={read_size} W={write_size}");
    }
}

#[test]
fn operation_available_on_both_sides_is_blamed() {
    // With R = 1 and W = 2, the minority serves only reads.
    let [write, read] = derived(&quorums(3, 1, 2)).claims;
    assert!(write.partition.broken.is_none());
    assert_eq!(write.partition.choice(), PartitionChoice::Consistency);
    let broken = read.partition.broken.expect("a stale read");
    assert!(broken.update_side.is_majority_of(3));
    assert!(read.partition.unanswered.is_none());

    // With R = 2 and W = 1, it serves only writes.
    let [write, read] = derived(&quorums(3, 2, 1)).claims;
    assert!(write.partition.broken.is_some() && write.partition.unanswered.is_none());
    assert!(read.partition.broken.is_none());
    assert!(read.partition.unanswered.expect("the minority cannot read").is_quiescent);
}

#[test]
fn write_all_reads_stay_available_and_consistent() {
    let [write, read] = derived(&SampleStore::write_all(3).unwrap()).claims;
    assert_eq!(read.partition.choice(), PartitionChoice::Both);
    assert_eq!(read.partition.answered_within(0), (9, 9));
    assert_eq!(write.partition.answered_within(u64::MAX), (0, 9));
}

#[test]
fn local_reads_cause_new_old_inversion() {
    for subject in [SampleStore::write_all(3).unwrap(), quorums(4, 1, 3)] {
        let [write, read] = derived(&subject).claims;
        assert!(write.otherwise.early.is_none(), "{write}");
        let Some(Early::Inversion(found)) = &read.otherwise.early else {
            panic!("{read}");
        };
        assert_eq!(found.history.len(), 3);
        assert!(found.seen.at < found.missed.from);
        let verdict =
            check_linearizable(&subject.model(), &found.history, &Limits::default(), &mut || true);
        assert!(matches!(verdict, Verdict::Violated(_)), "the full checker must agree");
    }
}

#[test]
fn slope_distinguishes_timer_from_link_delay() {
    // A write waits for three peers, but there are only two, so it always times out after 30 ms.
    let rules = SampleRules {
        write_peers: 3,
        timeout_ns: Some(30_000_000),
        write_falls_back: true,
        ..SampleRules::default()
    };
    let [write, _] = derived(&SampleStore::new(3, rules).unwrap()).claims;
    let across = write.otherwise.across.as_ref().expect("all clients are served");
    assert!(across.points.iter().all(|point| point.median_ns == 30_000_000));
    assert_eq!(write.otherwise.choice(), ElseChoice::Latency);
    assert_eq!(write.otherwise.order(), Some(Order::Constant));

    // A timeout that caps the wait makes latency nonlinear, so the class is neither EL nor EC.
    let rules = SampleRules { write_peers: 2, timeout_ns: Some(5_000_000), ..rules };
    let [write, _] = derived(&SampleStore::new(3, rules).unwrap()).claims;
    let across = write.otherwise.across.as_ref().expect("all clients are served");
    assert!(!across.is_straight);
    // Latency grows from two delays of 1.000003 ms to 5 ms, while the delay grows by 11.000027 ms.
    let (rise_ns, run_ns) = (2_999_994, 11_000_027);
    assert_eq!((across.median.rise_ns, across.median.run_ns), (rise_ns, run_ns));
    assert!(matches!(write.otherwise.choice(), ElseChoice::Between(_)));
    assert_eq!(write.notation(), "PA/0.273");
}

#[test]
fn cross_zone_delay_affects_only_remote_quorums() {
    let subject = SampleStore::majority(5).unwrap();
    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
    let slopes = |zones: &[u32]| {
        let injection = Injection::new(zones, &[0, 3_000_017, 20_000_003]).unwrap();
        let [write, _] = derive(&adversary, &injection).unwrap().claims;
        let across = write.otherwise.across.clone().unwrap();
        let slopes = [across.least, across.median, across.greatest];
        let order = write.otherwise.order().unwrap();
        (slopes.map(|slope| slope.to_string()), order.to_string())
    };
    let expected = |slopes: [&str; 3], order: &str| (slopes.map(String::from), order.to_owned());

    // Three of five nodes are in one zone, so their clients have a local majority.
    assert_eq!(slopes(&[0, 0, 0, 1, 1]), expected(["0", "0", "2"], "O(d_zone)"));
    // No zone has a majority.
    assert_eq!(slopes(&[0, 0, 1, 1, 2]), expected(["2", "2", "2"], "O(d_wan)"));
    // No zone has two nodes.
    assert_eq!(slopes(&[0, 1, 2, 3, 4]), expected(["2", "2", "2"], "O(d)"));
}

#[test]
fn fallback_after_horizon_is_a_violation() {
    for seconds in [7, 30, 3_600] {
        let rules = SampleRules {
            write_peers: 1,
            read_peers: 1,
            timeout_ns: Some(seconds * 1_000_000_000),
            ..SampleRules::default()
        };
        let writes = SampleRules { write_falls_back: true, ..rules };
        assert_eq!(classes(&SampleStore::new(3, writes).unwrap()), ["PA/EC", "PC/EC"]);
        let reads = SampleRules { read_falls_back: true, ..rules };
        assert_eq!(classes(&SampleStore::new(3, reads).unwrap()), ["PC/EC", "PA/EC"]);
    }
}

#[test]
fn response_after_horizon_prevents_confirmation() {
    // No side of a split can read, so the late write causes no violation.
    let rules = SampleRules {
        write_peers: 1,
        read_peers: 2,
        timeout_ns: Some(7_000_000_000),
        write_falls_back: true,
        ..SampleRules::default()
    };
    let [write, read] = derived(&SampleStore::new(3, rules).unwrap()).claims;

    assert_eq!(write.partition.choice(), PartitionChoice::Consistency);
    let later = Doubt::AnsweredLater { after_ns: 7_000_000_000 };
    assert_eq!(write.doubts, [later]);
    assert!(!write.is_confirmed() && write.to_string().contains("unconfirmed: a late response"));
    // Reads never fall back.
    assert!(read.is_confirmed());
}

#[test]
fn single_node_has_no_class() {
    let [write, read] = derived(&SampleStore::majority(1).unwrap()).claims;
    for claim in [write, read] {
        assert_eq!(claim.notation(), "-/-");
        assert!(claim.is_confirmed());
    }
}

#[test]
fn invalid_injections_are_rejected() {
    let assert_rejected = |steps: &[u64]| {
        let steps_given = steps.to_vec();
        let error = Injection::new(&[0, 1], steps).unwrap_err();
        assert_eq!(error, CapError::NoSlope { steps: steps_given });
    };
    assert_rejected(&[]);
    assert_rejected(&[1]);
    assert_rejected(&[1, 1]);
    assert_rejected(&[2, 1]);
    assert_rejected(&[0, u64::MAX]);
    assert_rejected(&(0..17).collect::<Vec<u64>>());
    assert_eq!(Injection::new(&[], &[0, 1]), Err(CapError::NoNodes));
    assert_eq!(Injection::uniform(65), Err(CapError::TooManyNodes { nodes: 65 }));

    let subject = SampleStore::majority(3).unwrap();
    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
    let derived = |zones: &[u32], longest_ns| {
        derive(&adversary, &Injection::new(zones, &[0, longest_ns]).unwrap()).map(|_| ())
    };
    let mismatch = CapError::ZonesMismatch { zones: 2, nodes: 3 };
    assert_eq!(derived(&[0, 1], 1), Err(mismatch));
    // A delay that is too long for the horizon would look like unavailability.
    let steps = vec![0, 2_000_000_000];
    assert_eq!(derived(&[0, 1, 2], 2_000_000_000), Err(CapError::NoSlope { steps }));
}

/// A local store whose specification or nodes change after a number of calls.
struct Faulty {
    store: SampleStore,
    /// The remaining calls of `model` that return a strict register. Later models accept any
    /// output.
    strict: Cell<u32>,
    /// The remaining calls of `node` that return a local node. Later nodes wait for a majority.
    local_nodes: Cell<u32>,
}

#[derive(Clone, Debug)]
struct Lenient {
    register: Register,
    is_strict: bool,
}

impl Model for Lenient {
    type State = <Register as Model>::State;
    type Input = RegisterInput;
    type Output = RegisterOutput;
    type Key = <Register as Model>::Key;

    fn key(&self, input: &RegisterInput) -> Self::Key {
        self.register.key(input)
    }

    fn initial(&self, key: &Self::Key) -> Self::State {
        self.register.initial(key)
    }

    fn step(
        &self,
        state: &Self::State,
        input: &RegisterInput,
        output: Option<&RegisterOutput>,
    ) -> Option<Self::State> {
        let next = self.register.step(state, input, output);
        next.or_else(|| (!self.is_strict).then(|| state.clone()))
    }
}

impl Faulty {
    fn new() -> Self {
        Self {
            store: SampleStore::local(2).unwrap(),
            strict: Cell::new(u32::MAX),
            local_nodes: Cell::new(u32::MAX),
        }
    }
}

/// Decrements a counter. Returns `false` if it was already zero.
fn take(left: &Cell<u32>) -> bool {
    let is_left = left.get() > 0;
    left.set(left.get().saturating_sub(1));
    is_left
}

impl Subject for Faulty {
    type Process = SampleNode;
    type Model = Lenient;

    fn nodes(&self) -> u32 {
        self.store.nodes()
    }

    fn node(&self, id: NodeId) -> SampleNode {
        if take(&self.local_nodes) {
            self.store.node(id)
        } else {
            SampleStore::majority(self.nodes()).unwrap().node(id)
        }
    }

    fn model(&self) -> Lenient {
        let register = Register::new(Value::Int(0));
        let is_strict = take(&self.strict);
        Lenient { register, is_strict }
    }

    fn input(&self, operation: Operation) -> RegisterInput {
        self.store.input(operation)
    }

    fn request(&self, invocation: &Invocation<'_, SampleEvent>) -> SampleRequest {
        self.store.request(invocation)
    }

    fn hear(&self, event: &SampleEvent) -> Option<(RequestId, OperationResult<RegisterOutput>)> {
        self.store.hear(event)
    }
}

#[test]
fn validation_detects_faulty_subjects() {
    let claims = derived(&Faulty::new()).claims;
    assert!(claims.iter().all(Claim::is_confirmed));

    // A fresh cluster does not reproduce the violation, because both of its nodes (2) or only its
    // observer (3) wait for a majority.
    for local_nodes in [2, 3] {
        let subject = Faulty::new();
        subject.local_nodes.set(local_nodes);
        for claim in derived(&subject).claims {
            assert_eq!(claim.partition.choice(), PartitionChoice::Availability);
            assert_eq!(claim.doubts, [Doubt::NotRepeated], "{claim}");
        }
    }

    // The model accepts any output, so nothing conflicts, and latency is below the lower bound.
    let subject = Faulty::new();
    subject.strict.set(0);
    for claim in derived(&subject).claims {
        assert_eq!(claim.partition.choice(), PartitionChoice::Both);
        assert!(claim.doubts.contains(&Doubt::BelowBound), "{claim}");
        let is_conflict = |doubt: &Doubt| matches!(doubt, Doubt::NoConflict { .. });
        assert!(claim.doubts.iter().any(is_conflict), "{claim}");
    }
}

#[test]
fn inconsistent_checker_verdicts_prevent_confirmation() {
    let subject = Faulty::new();
    derived(&subject);
    let checks = u32::MAX - subject.strict.get();
    assert!(checks > 10, "{checks}");

    let mut failed_rechecks = 0;
    for strict in 0..checks {
        let subject = Faulty::new();
        subject.strict.set(strict);
        let claims = derived(&subject).claims;
        assert!(!claims.iter().all(Claim::is_confirmed), "after {strict} checks");
        let doubts = claims.iter().flat_map(|claim| &claim.doubts);
        failed_rechecks += doubts.filter(|&doubt| *doubt == Doubt::NotBroken).count();
    }
    assert!(failed_rechecks > 0);
}

/// A store whose reads return a value that was never written.
struct CorruptReads(SampleStore);

impl Subject for CorruptReads {
    type Process = SampleNode;
    type Model = Register;

    fn nodes(&self) -> u32 {
        self.0.nodes()
    }

    fn node(&self, id: NodeId) -> SampleNode {
        self.0.node(id)
    }

    fn model(&self) -> Register {
        self.0.model()
    }

    fn input(&self, operation: Operation) -> RegisterInput {
        self.0.input(operation)
    }

    fn request(&self, invocation: &Invocation<'_, SampleEvent>) -> SampleRequest {
        self.0.request(invocation)
    }

    fn hear(&self, event: &SampleEvent) -> Option<(RequestId, OperationResult<RegisterOutput>)> {
        let (id, heard) = self.0.hear(event)?;
        let heard = match heard {
            OperationResult::Answered(RegisterOutput::Value(_)) => {
                OperationResult::Answered(RegisterOutput::Value(Value::Int(9)))
            }
            other => other,
        };
        Some((id, heard))
    }
}

#[test]
fn failed_control_prevents_confirmation() {
    let derivation = derived(&CorruptReads(SampleStore::majority(3).unwrap()));
    assert!(derivation.controls_refuted > 0);
    let count = derivation.controls_refuted;
    for claim in derivation.claims {
        // Unavailability is proven, but the subject does not implement its specification.
        assert!(claim.partition.unanswered.as_ref().is_some_and(|witness| witness.is_quiescent));
        assert_eq!(claim.doubts, [Doubt::ControlsRefuted { count }], "{claim}");
    }
}
