//! Causal delivery under every arrival order of small executions, and under random orders of larger
//! ones.

use std::collections::BTreeSet;

use crate::broadcast::{Said, below, broadcast, check_next, listener};
use clocks::{CausalBuffer, Receipt};
use quickcheck::Gen;
use transport::testing::times;

/// What the buffer says it is waiting for, against the definition.
fn check_missing(buffer: &CausalBuffer<usize>, all: &[Said], here: &BTreeSet<(usize, u64)>) {
    let missing: Vec<_> = buffer.missing().collect();
    for dot in &missing {
        let event = (dot.actor, dot.number());
        assert!(!here.contains(&event), "{dot} is here");
        assert!(!buffer.delivered().contains(*dot), "{dot} was delivered");
        let waits = |said: &&Said| here.contains(&said.dot) && said.after.contains(&event);
        assert!(all.iter().any(|said| waits(&said)), "nothing waits for {dot}");
    }
    let unique: BTreeSet<_> = missing.iter().collect();
    assert_eq!(unique.len(), missing.len());
    assert_eq!(missing.is_empty(), buffer.is_empty(), "who is held waits for something");
}

#[test]
fn any_arrival_order_with_duplicates_is_delivered_as_a_linear_extension() {
    for seed in 0..times(400) {
        let mut source = Gen::from_size_and_seed(8, seed);
        let actors = 1 + below(&mut source, 5);
        let all = broadcast(&mut source, actors, 60);
        let mut arrivals: Vec<usize> = (0..all.len()).chain(0..all.len() / 2).collect();
        for index in (1..arrivals.len()).rev() {
            // From nearly in order to not at all.
            let reach = 1 + index.min(seed as usize % 100);
            arrivals.swap(index, index - below(&mut source, reach));
        }
        let messages_max = if seed % 3 == 0 { 60 } else { 1000 };
        let mut buffer = listener(actors, messages_max);
        let (mut delivered, mut here) = (BTreeSet::new(), BTreeSet::new());
        let mut received = BTreeSet::new();
        for arrival in arrivals {
            let said = &all[arrival];
            let is_new = received.insert(said.dot);
            let is_next = said.after.is_subset(&delivered);
            let receipt = buffer.receive(said.dot.0, said.stamp.clone(), arrival).unwrap();
            match &receipt {
                Receipt::Duplicate(again) => assert!(!is_new && again.message == arrival),
                Receipt::Ready => assert!(is_new && is_next),
                Receipt::Held => assert!(is_new && !is_next),
            }
            if is_new {
                here.insert(said.dot);
            }
            while let Some(message) = buffer.pop() {
                let said = &all[message.message];
                assert_eq!((message.from, &message.stamp), (said.dot.0, &said.stamp));
                check_next(&mut delivered, said);
                here.remove(&said.dot);
            }
            assert_eq!(buffer.len(), here.len());
            check_missing(&buffer, &all, &here);
        }
        assert_eq!(delivered.len(), all.len(), "seed {seed}");
        assert!(buffer.is_empty());
    }
}

/// Every order of a list.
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
fn every_arrival_order_of_small_executions_is_delivered_in_causal_order() {
    let orders = permutations(6);
    assert_eq!(orders.len(), 720);
    for seed in 0..times(40) {
        let mut source = Gen::from_size_and_seed(8, seed);
        let all = broadcast(&mut source, 1 + seed as usize % 3, 6);
        for order in &orders {
            // Popping after each arrival, or only at the end.
            for is_lazy in [false, true] {
                let mut buffer = listener(1 + seed as usize % 3, 6);
                let mut delivered = BTreeSet::new();
                for &arrival in order {
                    let said = &all[arrival];
                    let receipt = buffer.receive(said.dot.0, said.stamp.clone(), arrival);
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
