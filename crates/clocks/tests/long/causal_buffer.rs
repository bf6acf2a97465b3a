//! Causal delivery under every arrival order of small executions, and under random orders of larger
//! ones.

use std::collections::BTreeSet;

use crate::broadcast::{SentMessage, below, broadcast, check_next, listener};
use clocks::broadcast::{CausalBuffer, Receipt};
use quickcheck::Gen;
use testkit::times;

/// Checks `CausalBuffer::missing` against the causal histories of the buffered messages.
fn check_missing(
    buffer: &CausalBuffer<usize>,
    all: &[SentMessage],
    buffered: &BTreeSet<(usize, u64)>,
) {
    let missing: Vec<_> = buffer.missing().collect();
    for dot in &missing {
        let event = (dot.actor, dot.number());
        assert!(!buffered.contains(&event), "{dot} is already buffered");
        assert!(!buffer.delivered().contains(*dot), "{dot} was delivered");
        let waits = |original: &&SentMessage| {
            buffered.contains(&original.dot) && original.after.contains(&event)
        };
        assert!(all.iter().any(|original| waits(&original)), "nothing waits for {dot}");
    }

    let unique: BTreeSet<_> = missing.iter().collect();
    assert_eq!(unique.len(), missing.len());
    assert_eq!(missing.is_empty(), buffer.is_empty(), "held messages must lack a dependency");
}

#[test]
fn shuffled_and_duplicated_messages_deliver_causally() {
    for seed in 0..times(400) {
        let mut rng = Gen::from_size_and_seed(8, seed);
        let actors = 1 + below(&mut rng, 5);
        let all = broadcast(&mut rng, actors, 60);

        let mut arrivals: Vec<usize> = (0..all.len()).chain(0..all.len() / 2).collect();
        for index in (1..arrivals.len()).rev() {
            // The seed varies the order from nearly sorted to fully shuffled.
            let distance_max = 1 + index.min(seed as usize % 100);
            arrivals.swap(index, index - below(&mut rng, distance_max));
        }

        let messages_max = if seed % 3 == 0 { 60 } else { 1000 };
        let mut buffer = listener(actors, messages_max);
        let (mut delivered, mut buffered) = (BTreeSet::new(), BTreeSet::new());
        let mut received = BTreeSet::new();
        for arrival in arrivals {
            let original = &all[arrival];
            let is_new = received.insert(original.dot);
            let is_next = original.after.is_subset(&delivered);
            let receipt = buffer.receive(original.dot.0, original.stamp.clone(), arrival).unwrap();
            match &receipt {
                Receipt::Duplicate(again) => assert!(!is_new && again.message == arrival),
                Receipt::Ready => assert!(is_new && is_next),
                Receipt::Held => assert!(is_new && !is_next),
            }
            if is_new {
                buffered.insert(original.dot);
            }

            while let Some(message) = buffer.pop() {
                let original = &all[message.message];
                assert_eq!((message.from, &message.stamp), (original.dot.0, &original.stamp));
                check_next(&mut delivered, original);
                buffered.remove(&original.dot);
            }
            assert_eq!(buffer.len(), buffered.len());
            check_missing(&buffer, &all, &buffered);
        }

        assert_eq!(delivered.len(), all.len(), "seed {seed}");
        assert!(buffer.is_empty());
    }
}

/// All permutations of `0..length`.
fn permutations(length: usize) -> Vec<Vec<usize>> {
    if length == 0 {
        return vec![Vec::new()];
    }
    let shorter = permutations(length - 1);
    let insert = |order: &Vec<usize>, at: usize| {
        let mut order = order.clone();
        order.insert(at, length - 1);
        order
    };
    shorter.iter().flat_map(|order| (0..length).map(move |at| insert(order, at))).collect()
}

#[test]
fn every_arrival_order_delivers_causally() {
    let orders = permutations(6);
    assert_eq!(orders.len(), 720);

    for seed in 0..times(40) {
        let mut rng = Gen::from_size_and_seed(8, seed);
        let all = broadcast(&mut rng, 1 + seed as usize % 3, 6);
        for order in &orders {
            // Pop either after each arrival, or only at the end.
            for is_lazy in [false, true] {
                let mut buffer = listener(1 + seed as usize % 3, 6);
                let mut delivered = BTreeSet::new();
                for &arrival in order {
                    let original = &all[arrival];
                    let receipt = buffer.receive(original.dot.0, original.stamp.clone(), arrival);
                    assert!(!matches!(receipt.unwrap(), Receipt::Duplicate(_)));
                    while !is_lazy && let Some(message) = buffer.pop() {
                        check_next(&mut delivered, &all[message.message]);
                    }
                }

                while let Some(message) = buffer.pop() {
                    check_next(&mut delivered, &all[message.message]);
                }
                assert_eq!(delivered.len(), 6, "{order:?} of seed {seed}");
            }
        }
    }
}
