//! Nested maps that are indexed at both levels, with hidden keys and deltas in any order.
//!
//! The reference merges a delta together with nine old updates. It is then too large for the path of
//! single updates. `len` comes from the index, and `keys` from the entries.

use crdt::{Counter, Merge, OrMap};
use quickcheck::{Arbitrary, Gen};

type Map = OrMap<u8, OrMap<u8, Counter<u8>>>;

const KEYS: u8 = 70;
const OLD_ACTOR: u8 = 9;

#[test]
fn indexed_maps_agree_with_the_general_merge() {
    // Only markers remain, so the outer key comes and goes.
    let mut start = Map::new();
    let mut padding = Map::new();
    for key in 0..KEYS {
        let delta = start.update(&OLD_ACTOR, 0, |inner| inner.update(key, |it| it.add(1)));
        if key < 9 {
            padding.merge(&delta.unwrap());
        }
    }
    start.remove(&0, &0).unwrap();

    let mut empty_states = 0;
    for seed in 0..20 {
        let mut random = Gen::from_size_and_seed(100, seed);
        let mut below = |bound: usize| usize::from(u16::arbitrary(&mut random)) % bound;
        let mut replicas = [(); 3].map(|()| start.clone());
        let mut deltas = vec![Map::new()];

        for _ in 0..150 {
            let actor = below(3) as u8;
            let key = KEYS - 1 + below(3) as u8;
            let state = &mut replicas[usize::from(actor)];
            let mut reference = state.clone();
            let before = state.clone();
            let delta = match below(8) {
                0 | 1 => {
                    state.update(&actor, 0, |inner| inner.update(key, |it| it.add(1))).unwrap()
                }
                2 | 3 => state.update(&actor, 0, |inner| inner.remove(&key)).unwrap(),
                4 => state.compact(&actor),
                _ => {
                    let delta = deltas[deltas.len() - 1 - below(deltas.len().min(9))].clone();
                    assert_eq!(state.merge(&delta), *state != before, "seed {seed}");
                    delta
                }
            };

            let mut padded = padding.clone();
            padded.merge(&delta);
            reference.merge(&padded);
            assert_eq!(*state, reference, "seed {seed}");
            deltas.push(delta);

            // A merge into an empty map builds new indexes.
            let mut rebuilt = Map::new();
            rebuilt.merge(state);
            let keys = rebuilt.get(&0).map(|inner| inner.keys().count());
            assert_ne!(keys, Some(0), "seed {seed}");
            for map in [&*state, &reference] {
                assert_eq!(map.get(&0).map(|inner| inner.len()), keys, "seed {seed}");
                assert_eq!(map.is_empty(), keys.is_none(), "seed {seed}");
            }
            empty_states += usize::from(keys.is_none());
        }
    }
    assert!((100..2_900).contains(&empty_states), "{empty_states}");
}

#[test]
fn whole_states_agree_with_their_deltas() {
    type Counters = OrMap<u8, Counter<u8>>;

    let mut start = Counters::new();
    for key in 0..=u8::MAX {
        start.update(&OLD_ACTOR, key, |it| it.add(1)).unwrap();
    }

    for seed in 0..20 {
        let mut random = Gen::from_size_and_seed(100, seed);
        let mut edit = |state: &mut Counters, actor| {
            let key = u8::arbitrary(&mut random) % 12;
            match u8::arbitrary(&mut random) % 5 {
                0 => state.compact(&actor),
                1 | 2 => state.remove(&actor, &key).unwrap(),
                _ => state.update(&actor, key, |it| it.add(1)).unwrap(),
            }
        };

        let (mut ours, mut theirs) = (start.clone(), start.clone());
        for _ in 0..5 {
            (0..6).for_each(|_| _ = edit(&mut ours, 0));
            let (mut by_deltas, mut by_batch) = (ours.clone(), ours.clone());
            let mut batch = Counters::new();
            for _ in 0..12 {
                let delta = edit(&mut theirs, OLD_ACTOR);
                by_deltas.merge(&delta);
                batch.merge(&delta);
            }

            // The batch has few keys, which are looked up. The state is merged in one pass.
            by_batch.merge(&batch);
            ours.merge(&theirs);
            theirs.merge(&ours);
            for map in [&ours, &theirs, &by_batch, &by_deltas] {
                assert_eq!(*map, by_deltas, "seed {seed}");
                assert_eq!(
                    map.len(),
                    map.keys().filter(|key| map.contains_key(*key)).count(),
                    "seed {seed}"
                );
            }
        }
    }
}
