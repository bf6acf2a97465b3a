//! Interval tree clocks agree with causal histories and with the paper's definitions, under any
//! sequence of forks and joins.

mod hostile;
mod paper;

use std::collections::BTreeSet;

use clocks::itc::{DEPTH_MAX, Events, Stamp};
use clocks::{Causality, ClockError, wire::Wire};
use paper::{PaperEvents, PaperId};
use quickcheck::{Arbitrary, Gen};

fn below(g: &mut Gen, bound: usize) -> usize {
    usize::arbitrary(g) % bound
}

/// The reference model: a causal history as a set of event IDs.
type History = BTreeSet<u32>;

fn inclusion(a: &History, b: &History) -> Causality {
    match (a.is_subset(b), b.is_subset(a)) {
        (true, true) => Causality::Equal,
        (true, false) => Causality::Before,
        (false, true) => Causality::After,
        (false, false) => Causality::Concurrent,
    }
}

/// A system with changing membership, in which each clock is paired with its causal history.
struct System {
    actors: Vec<(Stamp, History)>,
    messages: Vec<(Events, History)>,
    events: u32,
}

impl System {
    fn new() -> Self {
        Self {
            actors: vec![(Stamp::seed(), History::new())],
            messages: vec![(Events::none(), History::new())],
            events: 0,
        }
    }

    fn record_event(&mut self, actor: usize) {
        self.events += 1;
        self.actors[actor].1.insert(self.events);
    }

    fn step(&mut self, g: &mut Gen) {
        let actor = below(g, self.actors.len());
        let other = below(g, self.actors.len());

        match below(g, 10) {
            0 | 1 if self.actors.len() < 8 => {
                let forked = self.actors[actor].0.fork().unwrap();
                let history = self.actors[actor].1.clone();
                self.actors.push((forked, history));
            }
            2 if actor != other => {
                let (left, history) = self.actors.swap_remove(actor.max(other));
                let target = &mut self.actors[actor.min(other)];
                target.0.join(left).unwrap();
                target.1.extend(history);
            }
            3 if actor != other => {
                let (front, back) = self.actors.split_at_mut(actor.max(other));
                let (a, b) = (&mut front[actor.min(other)], &mut back[0]);
                a.0.sync(&mut b.0).unwrap();
                a.1.extend(b.1.iter().copied());
                b.1.clone_from(&a.1);
            }
            4 | 5 => {
                let sent = self.actors[actor].0.send().unwrap();
                self.record_event(actor);
                let history = self.actors[actor].1.clone();
                self.messages.push((sent, history));
            }
            6 | 7 => {
                // Picking any earlier message covers delay, duplication and reordering.
                let (message, history) = &self.messages[below(g, self.messages.len())];
                let is_merge = bool::arbitrary(g);
                let (stamp, known) = &mut self.actors[actor];
                let is_new = !history.is_subset(known);
                known.extend(history.iter().copied());
                if is_merge {
                    assert_eq!(stamp.merge(message), Ok(is_new));
                } else {
                    stamp.receive(message).unwrap();
                    self.record_event(actor);
                }
            }
            _ => {
                self.actors[actor].0.event().unwrap();
                self.record_event(actor);
            }
        }
    }

    fn check(&self, context: &str) {
        let clocks = || {
            let actors = self.actors.iter().map(|(stamp, history)| (stamp.peek(), history));
            actors.chain(self.messages.iter().map(|(events, history)| (events, history)))
        };
        for (a, known_a) in clocks() {
            for (b, known_b) in clocks() {
                let expected = inclusion(known_a, known_b);
                assert_eq!(a.compare(b), expected, "{context}: {a}, {b}");
                assert_eq!(a.partial_cmp(b), expected.ordering(), "{context}");
                assert_eq!(a == b, expected == Causality::Equal, "{context}");
                assert_eq!(a.happened_before(b), expected == Causality::Before);
                assert_eq!(a.is_concurrent(b), expected == Causality::Concurrent);
            }
        }
    }
}

#[test]
fn order_matches_causal_history() {
    for seed in 0..60 {
        let g = &mut Gen::from_size_and_seed(64, seed);
        let mut system = System::new();
        for step in 0..80 {
            system.step(g);
            if step % 8 == 7 {
                system.check(&format!("seed {seed}, step {step}"));
            }
        }
    }
}

#[test]
fn stamps_stay_canonical_and_disjoint() {
    for seed in 0..60 {
        let g = &mut Gen::from_size_and_seed(64, seed);
        let mut system = System::new();
        for _ in 0..80 {
            system.step(g);
            // A round trip proves that the form is canonical, because decoding rejects any other.
            for (stamp, _) in &system.actors {
                assert_eq!(Stamp::from_bytes(&stamp.to_bytes()).as_ref(), Ok(stamp));
            }
            for (events, _) in &system.messages {
                assert_eq!(Events::from_bytes(&events.to_bytes()).as_ref(), Ok(events));
            }
        }

        // Joining all stamps must restore the whole interval.
        let (mut target, _) = system.actors.pop().unwrap();
        for (stamp, _) in system.actors {
            target.join(stamp).unwrap();
        }
        target.event().unwrap();
        assert_eq!(target.id_leaves(), 1, "seed {seed}");
        assert_eq!(target.peek().leaves(), 1, "seed {seed}");
    }
}

#[test]
fn random_operations_match_reference() {
    for seed in 0..100 {
        let g = &mut Gen::from_size_and_seed(64, seed);
        let mut actors = vec![(Stamp::seed(), PaperId::One, PaperEvents::Leaf(0))];
        for step in 0..100 {
            let at = below(g, actors.len());
            let other = below(g, actors.len());
            match below(g, 6) {
                0 if actors.len() < 12 => {
                    let (stamp, id, events) = &mut actors[at];
                    let forked = stamp.fork().unwrap();
                    let (kept, given) = id.split();
                    *id = kept;
                    let events = events.clone();
                    actors.push((forked, given, events));
                }
                1 if at != other && step % 3 == 0 => {
                    let (stamp, id, events) = actors.swap_remove(at.max(other));
                    let target = &mut actors[at.min(other)];
                    target.0.join(stamp).unwrap();
                    target.1 = target.1.sum(&id);
                    target.2 = target.2.join(&events);
                }
                2 if at != other => {
                    let message = actors[other].0.peek().clone();
                    let events = actors[other].2.clone();
                    let target = &mut actors[at];
                    target.0.merge(&message).unwrap();
                    target.2 = target.2.join(&events);
                }
                _ => {
                    let (stamp, id, events) = &mut actors[at];
                    stamp.event().unwrap();
                    *events = events.event(id);
                }
            }

            for (stamp, id, events) in &actors {
                let expected = format!("{id}: {events}");
                assert_eq!(stamp.to_string(), expected, "seed {seed}, step {step}");
            }
            let (a, b) = (&actors[at.min(actors.len() - 1)], &actors[0]);
            assert_eq!(a.0.peek() <= b.0.peek(), a.2.at_most(&b.2), "seed {seed}");
        }
    }
}

#[test]
fn event_and_fork_match_reference_exhaustively() {
    let ids = paper::ids(3);
    let events = paper::events(2, 2);
    assert_eq!((ids.len(), events.len()), (255, 81));

    for id in &ids {
        for known in &events {
            let mut stamp = paper::stamp(id, known);
            assert_eq!(stamp.to_string(), format!("{id}: {known}"));

            stamp.event().unwrap();
            let expected = known.event(id);
            assert_eq!(stamp.to_string(), format!("{id}: {expected}"), "{known}");

            let forked = stamp.fork().unwrap();
            let (kept, given) = id.split();
            assert_eq!(stamp.to_string(), format!("{kept}: {expected}"));
            assert_eq!(forked.to_string(), format!("{given}: {expected}"));
        }
    }
}

#[test]
fn identity_join_matches_reference_exhaustively() {
    let ids = paper::ids(2);
    let none = PaperEvents::Leaf(0);
    for a in &ids {
        for b in &ids {
            let (mut stamp, other) = (paper::stamp(a, &none), paper::stamp(b, &none));
            let before = stamp.clone();
            match stamp.join(other.clone()) {
                Ok(()) => {
                    assert!(a.is_disjoint(b));
                    assert_eq!(stamp.to_string(), format!("{}: 0", a.sum(b)));
                }
                Err(rejection) => {
                    assert!(!a.is_disjoint(b));
                    assert_eq!(rejection.error, ClockError::OverlappingIds);
                    assert_eq!((stamp, *rejection.value), (before, other));
                }
            }
        }
    }
}

#[test]
fn merge_and_compare_match_reference_exhaustively() {
    let all = paper::events(2, 2);
    let decoded: Vec<Events> = all.iter().map(paper::decoded).collect();
    for (a, x) in all.iter().zip(&decoded) {
        for (b, y) in all.iter().zip(&decoded) {
            let expected = match (a.at_most(b), b.at_most(a)) {
                (true, true) => Causality::Equal,
                (true, false) => Causality::Before,
                (false, true) => Causality::After,
                (false, false) => Causality::Concurrent,
            };
            assert_eq!(x.compare(y), expected, "{a}, {b}");

            let mut joined = x.clone();
            let has_changed = joined.merge(y).unwrap();
            assert_eq!(joined.to_string(), a.join(b).to_string(), "{a}, {b}");
            assert_eq!(has_changed, joined != *x, "{a}, {b}");

            let mut out = Events::none();
            out.join_into(x, y).unwrap();
            assert_eq!(out, joined);
        }
    }
}

#[test]
fn merge_obeys_semilattice_laws() {
    let all: Vec<Events> = paper::events(2, 1).iter().map(paper::decoded).collect();
    let join = |a: &Events, b: &Events| {
        let mut joined = a.clone();
        joined.merge(b).unwrap();
        joined
    };

    for a in &all {
        assert_eq!(join(a, a), *a);
        assert_eq!(join(a, &Events::none()), *a);
        for b in &all {
            let joined = join(a, b);
            assert_eq!(joined, join(b, a));
            assert_eq!(a <= b, joined == *b);
            assert_eq!(a.compare(b), b.compare(a).reverse());
            for c in &all {
                assert_eq!(join(&joined, c), join(a, &join(b, c)));
                assert_eq!(a <= c && b <= c, joined <= *c);
                assert!(!(a <= b && b <= c) || a <= c);
            }
        }
    }
}

// The three-process example of Almeida, Baquero and Fonte (2008).
#[test]
fn worked_example_matches_paper() {
    let text = |stamp: &Stamp| stamp.to_string();
    let mut a = Stamp::seed();
    let mut b = a.fork().unwrap();
    assert_eq!((text(&a), text(&b)), ("(1, 0): 0".into(), "(0, 1): 0".into()));

    a.event().unwrap();
    assert_eq!(text(&a), "(1, 0): (1, 0)");
    b.event().unwrap();
    b.event().unwrap();
    assert_eq!(text(&b), "(0, 1): (0, 2)");

    let c = a.fork().unwrap();
    assert_eq!(text(&a), "((1, 0), 0): (1, 0)");
    assert_eq!(text(&c), "((0, 1), 0): (1, 0)");
    a.event().unwrap();
    assert_eq!(text(&a), "((1, 0), 0): ((2, 1), 0)");

    b.join(c).unwrap();
    assert_eq!(text(&b), "((0, 1), 1): (1, 2)");
    let d = b.fork().unwrap();
    assert_eq!(text(&b), "((0, 1), 0): (1, 2)");
    assert_eq!(text(&d), "(0, 1): (1, 2)");

    a.join(b).unwrap();
    assert_eq!(text(&a), "(1, 0): ((2, 1), 2)");
    a.event().unwrap();
    assert_eq!(text(&a), "(1, 0): 2");
}

#[test]
fn joining_a_clone_is_rejected() {
    let mut stamp = Stamp::seed();
    let _other = stamp.fork().unwrap();
    let mut copy = stamp.clone();
    copy.event().unwrap();
    let before = stamp.clone();
    let rejection = stamp.join(copy.clone()).unwrap_err();
    assert_eq!(rejection.error, ClockError::OverlappingIds);
    assert_eq!((&stamp, &*rejection.value), (&before, &copy));

    let (first, second) = (stamp.clone(), copy.clone());
    assert_eq!(stamp.sync(&mut copy), Err(ClockError::OverlappingIds));
    assert_eq!((stamp, copy), (first, second));
}

#[test]
fn fork_enforces_depth_limit() {
    let mut stamp = Stamp::seed();
    let mut children = Vec::new();
    for _ in 0..DEPTH_MAX {
        children.push(stamp.fork().unwrap());
    }
    assert_eq!(stamp.id_depth(), DEPTH_MAX);

    let before = stamp.clone();
    let rejection = ClockError::TooDeep { depth_max: DEPTH_MAX };
    assert_eq!(stamp.fork(), Err(rejection.clone()));
    assert_eq!(stamp, before);

    // The other operations still work at the maximum depth.
    let message = stamp.send().unwrap();
    assert_eq!(message.depth(), DEPTH_MAX);
    let mut deep = children.pop().unwrap();
    assert_eq!(deep.fork(), Err(rejection));
    deep.receive(&message).unwrap();
    assert!(message < *deep.peek());
    assert_eq!(Stamp::from_bytes(&deep.to_bytes()), Ok(deep.clone()));

    // A join reduces the depth, so forking works again.
    stamp.join(deep).unwrap();
    assert!(stamp.fork().is_ok());
}

#[test]
fn counter_overflow_is_an_error() {
    let full = paper::decoded(&PaperEvents::Leaf(u64::MAX));
    let mut stamp = Stamp::seed();
    let mut other = stamp.fork().unwrap();
    stamp.merge(&paper::decoded(&PaperEvents::Leaf(u64::MAX - 1))).unwrap();
    let last = stamp.send().unwrap();

    let before = stamp.clone();
    assert_eq!(stamp.event(), Err(ClockError::CounterExhausted));
    assert_eq!(stamp.send(), Err(ClockError::CounterExhausted));
    assert_eq!(stamp.receive(&last), Err(ClockError::CounterExhausted));
    assert_eq!(stamp, before);

    let before = other.clone();
    assert_eq!(other.receive(&full), Err(ClockError::CounterExhausted));
    assert_eq!(other, before, "a rejected receive merges nothing");
    assert_eq!(other.merge(&full), Ok(true));
}

// treeclocks 0.5.1: a tree whose counts are all below that of a single leaf, such as `(0, 1, 0)`
// and `2`, compared as concurrent with it, so an update looked like a conflict.
#[test]
fn tree_is_before_greater_single_leaf() {
    let mut a = Stamp::seed();
    let b = a.fork().unwrap();
    let early = a.send().unwrap();
    assert_eq!(early.to_string(), "(1, 0)");
    a.join(b).unwrap();
    a.event().unwrap();
    let late = a.send().unwrap();
    assert_eq!(late.to_string(), "2");
    assert_eq!(early.compare(&late), Causality::Before);
    assert_eq!(late.compare(&early), Causality::After);
}

// treeclocks 0.5.1: joining overlapping identities silently returned the larger one.
#[test]
fn join_rejects_nested_identities() {
    let mut whole = Stamp::seed();
    let mut half = whole.clone();
    let _other = half.fork().unwrap();
    assert_eq!(whole.join(half.clone()).unwrap_err().error, ClockError::OverlappingIds);
    assert_eq!(half.join(whole).unwrap_err().error, ClockError::OverlappingIds);
}

// treeclocks 0.5.1: merging `2` with its own past `(0, 1, 0)` gave `(2, 1, 0)`, which contains an
// event that never happened. Joins with a leaf never collapsed a tree, so trees only grew under
// churn.
#[test]
fn merging_own_past_changes_nothing() {
    let mut a = Stamp::seed();
    let b = a.fork().unwrap();
    let past = a.send().unwrap();
    a.join(b).unwrap();
    a.event().unwrap();
    a.event().unwrap();

    let before = a.clone();
    assert_eq!(a.merge(&past), Ok(false));
    assert_eq!(a, before);

    let mut joined = Events::none();
    joined.join_into(&past, before.peek()).unwrap();
    assert_eq!(joined, *before.peek());
}
