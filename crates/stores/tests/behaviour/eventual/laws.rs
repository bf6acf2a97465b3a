//! Semilattice laws of `Versions::merge`, on reachable states. The states are built by puts,
//! deletes and merges, with contexts that were read from any replica at any earlier time.

use clocks::Dot;
use stores::eventual::Versions;

use clocks::VectorClock;
use transport::environment::{Choose, Seeded};

const SLOTS: usize = 3;

/// The replicas of one key, all their past states, and every context returned to a client.
struct Trace {
    replicas: Vec<Versions>,
    history: Vec<Versions>,
    contexts: Vec<VectorClock>,
}

impl Trace {
    fn random(seed: u64, steps: u64) -> Self {
        let mut random = Seeded::new(seed);
        let fresh = Versions::new(SLOTS).unwrap();
        let mut trace = Self {
            replicas: vec![fresh.clone(); SLOTS],
            history: vec![fresh.clone()],
            contexts: vec![VectorClock::default(), fresh.context().clone()],
        };

        for step in 0..steps {
            let slot = random.choose(SLOTS as u64) as usize;
            // A context is never ahead of a node in that node's own counter.
            let own = trace.replicas[slot].context().get(slot);
            let is_valid = |context: &&VectorClock| context.get(slot) <= own;
            let candidates: Vec<&VectorClock> = trace.contexts.iter().filter(is_valid).collect();
            let context = candidates[random.choose(candidates.len() as u64) as usize].clone();

            let replica = &mut trace.replicas[slot];
            match random.choose(4) {
                0 => {
                    let value = format!("v{step}").as_str().into();
                    replica.put(slot, &context, value).unwrap();
                }
                1 => {
                    replica.delete(&context).unwrap();
                }
                2 => {
                    // A delayed message can carry any past state.
                    let index = random.choose(trace.history.len() as u64) as usize;
                    replica.merge(&trace.history[index]).unwrap();
                }
                _ => {
                    let other = random.choose(SLOTS as u64) as usize;
                    let other = trace.replicas[other].clone();
                    trace.replicas[slot].merge(&other).unwrap();
                }
            }

            let state = trace.replicas[slot].clone();
            trace.contexts.push(state.context().clone());
            trace.history.push(state);
        }
        trace
    }
}

fn joined(a: &Versions, b: &Versions) -> Versions {
    let mut joined = a.clone();
    joined.merge(b).unwrap();
    joined
}

/// Calls `check` with three random states of a trace, for many traces.
fn for_all_triples(mut check: impl FnMut(&Versions, &Versions, &Versions)) {
    for seed in 0..1_500 {
        let steps = 1 + seed % 25;
        let trace = Trace::random(seed, steps);
        let mut random = Seeded::new(seed + 1_000_000);
        for _ in 0..20 {
            let mut pick = || &trace.history[random.choose(trace.history.len() as u64) as usize];
            check(pick(), pick(), pick());
        }
    }
}

#[test]
fn merge_is_commutative() {
    for_all_triples(|a, b, _| assert_eq!(joined(a, b), joined(b, a)));
}

#[test]
fn merge_is_associative() {
    for_all_triples(|a, b, c| assert_eq!(joined(&joined(a, b), c), joined(a, &joined(b, c))));
}

#[test]
fn merge_is_idempotent() {
    for_all_triples(|a, b, _| {
        let once = joined(a, b);
        assert_eq!(joined(&once, b), once);
        assert_eq!(joined(&once, a), once);
        let mut again = once.clone();
        assert!(!again.merge(b).unwrap(), "a repeated merge reports no change");
    });
}

#[test]
fn merge_is_inflationary_and_reports_changes() {
    for_all_triples(|a, b, _| {
        let mut merged = a.clone();
        let has_changed = merged.merge(b).unwrap();
        assert_eq!(has_changed, merged != *a);
        assert!(a.context() <= merged.context() && b.context() <= merged.context());

        for sibling in merged.siblings() {
            // Neither side had removed a surviving sibling.
            for side in [a, b] {
                let is_present = side.sibling(sibling.dot).is_some();
                assert!(is_present || !side.has_seen(sibling.dot));
            }
        }

        for sibling in a.siblings().iter().chain(b.siblings()) {
            let removed =
                |side: &Versions| side.has_seen(sibling.dot) && side.sibling(sibling.dot).is_none();
            let is_present = merged.sibling(sibling.dot).is_some();
            assert_eq!(is_present, !removed(a) && !removed(b), "dropped only if a side dropped it");
        }
    });
}

/// The model is the definition: a set of writes, each with the set of writes that its client had
/// seen.
#[test]
fn siblings_match_reference_model() {
    use std::collections::BTreeSet;

    #[derive(Clone, Default)]
    struct Model {
        seen: BTreeSet<Dot<usize>>,
        removed: BTreeSet<Dot<usize>>,
    }

    for seed in 0..1_500_u64 {
        let mut random = Seeded::new(seed);
        let mut replicas = vec![Versions::new(SLOTS).unwrap(); SLOTS];
        let mut models = vec![Model::default(); SLOTS];
        // The results of past reads: a context, and the writes that it covers.
        let mut reads = vec![(VectorClock::default(), BTreeSet::new())];

        for step in 0..1 + seed % 30 {
            let slot = random.choose(SLOTS as u64) as usize;
            let (context, covered) = reads[random.choose(reads.len() as u64) as usize].clone();
            match random.choose(4) {
                0 => {
                    let value = format!("v{step}").as_str().into();
                    let dot = replicas[slot].put(slot, &context, value).unwrap();
                    models[slot].seen.extend(covered.iter().copied().chain([dot]));
                    models[slot].removed.extend(covered);
                }
                1 => {
                    replicas[slot].delete(&context).unwrap();
                    models[slot].seen.extend(covered.iter().copied());
                    models[slot].removed.extend(covered);
                }
                _ => {
                    let other = random.choose(SLOTS as u64) as usize;
                    let (theirs, set) = (replicas[other].clone(), models[other].clone());
                    replicas[slot].merge(&theirs).unwrap();
                    models[slot].seen.extend(set.seen);
                    models[slot].removed.extend(set.removed);
                }
            }

            let expected: Vec<Dot<usize>> =
                models[slot].seen.difference(&models[slot].removed).copied().collect();
            let dots: Vec<Dot<usize>> = replicas[slot].siblings().iter().map(|s| s.dot).collect();
            assert_eq!(dots, expected, "seed {seed}, step {step}");
            reads.push((replicas[slot].context().clone(), models[slot].seen.clone()));
        }
    }
}
