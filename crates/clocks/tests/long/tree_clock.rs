//! `TreeClock` agrees with `VectorClock` in random executions.

#![cfg(feature = "tree-clock")]

use clocks::VectorClock;
use clocks::specialized::TreeClock;
use quickcheck::{Arbitrary, Gen};

use testkit::times;

fn below(rng: &mut Gen, bound: usize) -> usize {
    usize::arbitrary(rng) % bound
}

fn actors(width: usize) -> Vec<(TreeClock, VectorClock)> {
    let actor = |slot| (TreeClock::new(width, slot).unwrap(), VectorClock::new(width).unwrap());
    (0..width).map(actor).collect()
}

/// Picks a sender for `slot` in the topology `pattern`: random (0), ring (1), star (2), or groups
/// of four (3).
fn peer(rng: &mut Gen, pattern: u64, slot: usize, width: usize) -> usize {
    let near = (slot + 1 + below(rng, 2)) % width;
    match pattern {
        0 => below(rng, width),
        1 => near,
        2 if slot == 0 => below(rng, width),
        2 => 0,
        _ => (slot / 4 * 4 + below(rng, 4)).min(width - 1),
    }
}

#[test]
fn random_executions_match_vector_clocks() {
    for seed in 0..times(240) {
        let mut rng = Gen::from_size_and_seed(8, seed);
        let width = 2 + below(&mut rng, 14);
        let mut actors = actors(width);
        let mut stamps: Vec<(TreeClock, VectorClock)> = Vec::new();

        for _ in 0..200 {
            let slot = below(&mut rng, width);
            let from = peer(&mut rng, seed % 4, slot, width);
            let sent = (!stamps.is_empty()).then(|| below(&mut rng, stamps.len()));
            match (below(&mut rng, 4), sent) {
                (0, _) => {
                    let (tree, vector) = &mut actors[slot];
                    let stamp = (tree.send().unwrap().clone(), vector.send(slot).unwrap().clone());
                    stamps.push(stamp);
                }
                // Receive an earlier message, possibly late or duplicated.
                (1, Some(index)) => {
                    let (tree, vector) = &stamps[index];
                    let dot = actors[slot].0.receive(tree).unwrap();
                    assert_eq!(actors[slot].1.receive(slot, vector), Ok(dot));
                }
                // Receive the peer's current clock.
                _ if from != slot => {
                    let (tree, vector) = actors[from].clone();
                    let dot = actors[slot].0.receive(&tree).unwrap();
                    assert_eq!(actors[slot].1.receive(slot, &vector), Ok(dot));
                }
                _ => {}
            }

            let (tree, vector) = &actors[slot];
            assert_eq!(&tree.to_vector(), vector, "seed {seed}");
            for (other, (stamp, vector_stamp)) in stamps.iter().enumerate().take(20) {
                let expected = vector.compare(vector_stamp);
                assert_eq!(tree.compare(stamp), expected, "seed {seed}: stamp {other}");
                let is_concurrent = vector.is_concurrent(vector_stamp);
                assert_eq!(tree.is_concurrent(stamp), is_concurrent, "seed {seed}");
            }
        }
    }
}
