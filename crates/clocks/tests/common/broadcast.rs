//! Random broadcasts with exact causal histories, for the tests of causal delivery.

use std::collections::BTreeSet;

use clocks::VectorClock;
use clocks::broadcast::CausalBuffer;
use quickcheck::{Arbitrary, Gen};

/// A broadcast message. `after` is its causal history, against which delivery order is checked.
#[derive(Clone, Debug)]
pub(crate) struct SentMessage {
    pub(crate) dot: (usize, u64),
    pub(crate) after: BTreeSet<(usize, u64)>,
    pub(crate) stamp: VectorClock,
}

pub(crate) fn below(rng: &mut Gen, bound: usize) -> usize {
    usize::arbitrary(rng) % bound
}

pub(crate) fn stamp(counters: &[u64]) -> VectorClock {
    VectorClock::from_counters(counters).unwrap()
}

/// Generates `count` messages among `actors` senders, which deliver each other's messages in causal
/// order. The timestamps have one extra slot, for the [`listener`].
pub(crate) fn broadcast(rng: &mut Gen, actors: usize, count: usize) -> Vec<SentMessage> {
    let mut histories = vec![BTreeSet::new(); actors];
    let mut all: Vec<SentMessage> = Vec::new();
    while all.len() < count {
        let actor = below(rng, actors);
        let history: &mut BTreeSet<(usize, u64)> = &mut histories[actor];

        // Usually deliver a pending message, if there is one.
        let ready: Vec<&SentMessage> = all
            .iter()
            .filter(|message| !history.contains(&message.dot) && message.after.is_subset(history))
            .collect();
        if let Some(message) = rng.choose(&ready).filter(|_| below(rng, 3) > 0) {
            history.insert(message.dot);
            continue;
        }

        // Otherwise send a new message, which depends on everything delivered so far.
        let after = history.clone();
        let count_of = |slot| after.iter().filter(|dot| dot.0 == slot).count() as u64;
        let mut counters: Vec<u64> = (0..=actors).map(count_of).collect();
        counters[actor] += 1;
        let dot = (actor, counters[actor]);
        history.insert(dot);
        let stamp = stamp(&counters);
        all.push(SentMessage { dot, after, stamp });
    }
    all
}

/// The buffer of a member in the last slot, which never sends.
pub(crate) fn listener(actors: usize, messages_max: u32) -> CausalBuffer<usize> {
    CausalBuffer::new(VectorClock::new(actors + 1).unwrap(), actors, messages_max).unwrap()
}

/// Records a delivery, and asserts that the message is new and follows its dependencies.
pub(crate) fn check_next(delivered: &mut BTreeSet<(usize, u64)>, message: &SentMessage) {
    assert!(message.after.is_subset(delivered), "{message:?} delivered early: {delivered:?}");
    assert!(delivered.insert(message.dot), "{message:?} delivered twice");
}
