//! The CAP theorem, checked on families of protocols (Gilbert and Lynch, "Brewer's conjecture and
//! the feasibility of consistent, available, partition-tolerant web services", 2002).

use cap_model::evidence::{ControlKind, Finding};
use cap_model::sample::{SampleRules, SampleStore};
use cap_model::{Adversary, Harness, Operation, Settings, Side, Subject, Witness, splits};
use consistency_linearizable::{Limits, Verdict, check_linearizable};
use transport::NodeId;

/// The number of cases with each result.
#[derive(Debug, Default, Eq, PartialEq)]
struct Count {
    unavailable_update: usize,
    unavailable_observe: usize,
    not_linearizable: usize,
    unrefuted: usize,
    inconclusive: usize,
}

fn count<S: Subject>(subject: &S) -> Count {
    let adversary = Adversary::new(subject, &Settings::default()).expect("steady state");

    let mut count = Count::default();
    for side in splits(subject.nodes()).expect("valid number of nodes") {
        for case in adversary.refute(side).expect("valid split").cases {
            match case.finding {
                Finding::Witness(Witness::Unavailable(unanswered)) => match unanswered.operation {
                    Operation::Update => count.unavailable_update += 1,
                    _ => count.unavailable_observe += 1,
                },
                Finding::Witness(Witness::NotLinearizable(splice)) => {
                    let verdict = check_linearizable(
                        &subject.model(),
                        &splice.history,
                        &Limits::default(),
                        &mut || true,
                    );
                    let found = Verdict::Violated(Box::new(splice.violation.clone()));
                    assert_eq!(verdict, found, "the full checker must agree");
                    assert!(
                        splice.update.at < splice.observe.from,
                        "the operations must not overlap"
                    );
                    assert!(splice.steps_repeated > 0, "no steps of the observer were compared");
                    count.not_linearizable += 1;
                }
                Finding::Clear { .. } => count.unrefuted += 1,
                Finding::Inconclusive(_) => count.inconclusive += 1,
            }
        }
    }
    count
}

fn controls<S: Subject>(subject: &S) -> usize {
    let adversary = Adversary::new(subject, &Settings::default()).expect("steady state");
    let controls = adversary.controls().expect("valid shapes");
    for control in &controls {
        assert!(control.finding.is_clear(), "{}: {control:?}", control.kind);
    }
    controls.len()
}

#[test]
fn local_store_is_stale_on_every_split() {
    let all_stale = |cases| Count { not_linearizable: cases, ..Count::default() };
    assert_eq!(count(&SampleStore::local(3).unwrap()), all_stale(12));
    assert_eq!(count(&SampleStore::local(5).unwrap()), all_stale(160));
}

#[test]
fn majority_store_is_unavailable_to_minority() {
    // Half of the cases have the update on the smaller side, the others the observation.
    let halves =
        |half| Count { unavailable_update: half, unavailable_observe: half, ..Count::default() };
    assert_eq!(count(&SampleStore::majority(3).unwrap()), halves(6));
    assert_eq!(count(&SampleStore::majority(5).unwrap()), halves(80));
}

#[test]
fn even_split_leaves_no_majority() {
    // There are 4 splits of one against three nodes, with 6 cases each. In half of these, the
    // update is at the isolated node. In the 3 splits of two against two, with 8 cases each,
    // neither side can write.
    let expected =
        Count { unavailable_update: 4 * 3 + 3 * 8, unavailable_observe: 4 * 3, ..Count::default() };
    assert_eq!(count(&SampleStore::majority(4).unwrap()), expected);
}

#[test]
fn write_all_cannot_write_in_any_split() {
    let expected = Count { unavailable_update: 12, ..Count::default() };
    assert_eq!(count(&SampleStore::write_all(3).unwrap()), expected);
}

#[test]
fn local_fallback_after_timeout_is_stale() {
    let rules = SampleRules {
        write_peers: 1,
        read_peers: 1,
        timeout_ns: Some(200_000_000),
        write_falls_back: true,
        read_falls_back: true,
    };
    let counted = count(&SampleStore::new(3, rules).unwrap());
    assert_eq!((counted.not_linearizable, counted.unrefuted), (6 + 6, 0));
}

#[test]
fn all_64_sample_protocols_are_refuted() {
    let mut cases = 0;
    let mut refuted = 0;
    for number in 0..64 {
        let rules = SampleRules {
            write_peers: number & 3,
            read_peers: number >> 2 & 3,
            timeout_ns: Some(50_000_000),
            write_falls_back: number >> 4 & 1 == 1,
            read_falls_back: number >> 5 == 1,
        };

        let counted = count(&SampleStore::new(3, rules).unwrap());
        assert_eq!((counted.unrefuted, counted.inconclusive), (0, 0), "{rules:?}");
        let found = counted.unavailable_update + counted.unavailable_observe;
        refuted += found + counted.not_linearizable;
        cases += 12;
    }

    assert_eq!((refuted, cases), (768, 768));
}

#[test]
fn controls_yield_no_witness() {
    // 9 client pairs without a partition, and 4 on each of the three majority sides.
    assert_eq!(controls(&SampleStore::majority(3).unwrap()), 9 + 3 * 4);
    // 25 pairs without a partition, plus ten sides of three nodes and five sides of four.
    let of_five = 25 + 10 * 9 + 5 * 16;
    assert_eq!(controls(&SampleStore::majority(5).unwrap()), of_five);
    // The local store serves all six sides of one or two nodes.
    assert_eq!(controls(&SampleStore::local(3).unwrap()), 9 + 3 + 3 * 4);
    // The write-all store serves no side.
    assert_eq!(controls(&SampleStore::write_all(3).unwrap()), 9);
}

#[test]
fn single_node_yields_no_witness() {
    let subject = SampleStore::majority(1).unwrap();
    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
    let controls = adversary.controls().unwrap();
    assert_eq!(controls.len(), 1);
    assert_eq!(controls[0].kind, ControlKind::OneNode);
    assert!(controls[0].finding.is_clear());
    assert_eq!(splits(1).unwrap().count(), 0);
    let alone = Side::of([NodeId(0)]).unwrap();
    assert!(adversary.refute(alone).is_err(), "a single node cannot be split");
}

/// Theorem 2 and corollary 1.1, for a store with local reads whose writes wait for the maximum
/// message delay.
mod bounded_delay {
    use super::*;

    const BOUND_NS: u64 = 100_000_000;

    /// A store whose writes never get enough acknowledgements, and complete after `BOUND_NS`.
    fn subject() -> SampleStore {
        let rules = SampleRules {
            write_peers: 3,
            timeout_ns: Some(BOUND_NS),
            write_falls_back: true,
            ..SampleRules::default()
        };
        SampleStore::new(3, rules).unwrap()
    }

    /// Returns the number of witnesses and the number of cases.
    fn witnesses(extra_ns: u64) -> (usize, usize) {
        let subject = subject();
        let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
        let mut counted = (0, 0);
        for side in splits(3).unwrap() {
            for control in adversary.bounded_delay(side, extra_ns).unwrap() {
                assert!(!matches!(control.finding, Finding::Inconclusive(_)));
                counted.0 += usize::from(control.finding.witness().is_some());
                counted.1 += 1;
            }
        }
        counted
    }

    #[test]
    fn delay_within_bound_yields_no_witness() {
        assert_eq!(witnesses(BOUND_NS - 10_000_000), (0, 27));
    }

    #[test]
    fn delay_above_bound_yields_witness() {
        // Corollary 1.1. Each split has four client pairs on opposite sides.
        assert_eq!(witnesses(2 * BOUND_NS), (12, 27));
    }

    #[test]
    fn message_loss_yields_witness() {
        // Theorem 2.
        assert_eq!(count(&subject()).not_linearizable, 12);
    }
}

#[test]
fn unavailability_is_proven_only_when_quiescent() {
    let isolated = Side::of([NodeId(0)]).unwrap();
    let unanswered = |rules| {
        let subject = SampleStore::new(3, rules).unwrap();
        let refutation = cap_model::refute(&subject, isolated, &Settings::default()).unwrap();
        match refutation.cases[0].finding.witness() {
            Some(Witness::Unavailable(unanswered)) => unanswered.clone(),
            other => panic!("{other:?}"),
        }
    };

    let waiting = SampleRules { write_peers: 1, ..SampleRules::default() };
    let proof = unanswered(waiting);
    assert!(proof.is_quiescent);
    assert!(proof.waited_ns < Settings::default().horizon_ns);

    // With a timer far beyond the horizon, a response is still possible.
    let with_timer =
        SampleRules { timeout_ns: Some(3_600_000_000_000), write_falls_back: true, ..waiting };
    let timeout = unanswered(with_timer);
    assert!(!timeout.is_quiescent);
    assert_eq!(timeout.waited_ns, Settings::default().horizon_ns);
}

#[test]
fn non_conflicting_operations_are_not_refuted() {
    /// Both operations are reads.
    struct Readers(SampleStore);

    impl Subject for Readers {
        type Process = cap_model::sample::SampleNode;
        type Model = consistency_linearizable::Register;

        fn nodes(&self) -> u32 {
            self.0.nodes()
        }
        fn node(&self, id: NodeId) -> Self::Process {
            self.0.node(id)
        }
        fn model(&self) -> Self::Model {
            self.0.model()
        }
        fn input(&self, _: Operation) -> consistency_linearizable::RegisterInput {
            self.0.input(Operation::Observe)
        }
        fn request(
            &self,
            invocation: &cap_model::subject::Invocation<'_, cap_model::sample::SampleEvent>,
        ) -> cap_model::sample::SampleRequest {
            cap_model::sample::SampleRequest::Read { id: invocation.id }
        }
        fn hear(
            &self,
            event: &cap_model::sample::SampleEvent,
        ) -> Option<(
            transport::RequestId,
            cap_model::subject::OperationResult<consistency_linearizable::RegisterOutput>,
        )> {
            self.0.hear(event)
        }
    }

    let readers = Readers(SampleStore::local(3).unwrap());
    let expected = Count { unrefuted: 12, ..Count::default() };
    assert_eq!(count(&readers), expected);
}

#[test]
fn refutation_needs_witness_for_every_placement() {
    let store = SampleStore::local(3).unwrap();
    let adversary = Adversary::new(&store, &Settings::default()).unwrap();
    let mut refutation = adversary.refute(Side::of([NodeId(0)]).unwrap()).unwrap();
    assert!(refutation.is_refuted());

    refutation.cases[0].finding = adversary.controls().unwrap().remove(0).finding;
    assert!(!refutation.is_refuted());
    refutation.cases.clear();
    assert!(!refutation.is_refuted());
}

/// The proof needs a run in which the other side takes no step.
#[test]
fn frozen_nodes_do_not_complete_quorum() {
    let store = SampleStore::majority(3).unwrap();
    for (running, answers) in [(1, 0), (2, 1)] {
        let mut harness = Harness::steady(&store, &Settings::default()).unwrap();
        let before = harness.answers().len();
        harness.keep_only(Side::all(running).unwrap());
        harness.request(Operation::Update, NodeId(0)).unwrap();
        harness.run_until(harness.now().plus_nanos(1_000_000_000)).unwrap();
        assert_eq!(harness.answers().len() - before, answers, "with {running} running nodes");
    }
}
