//! Tests of `AtomicHlc`: concurrent use, and equivalence with `Hlc`.

use std::sync::Barrier;
use std::thread;

use clocks::{AtomicHlc, ClockError, DriftPolicy, Hlc, HlcStamp};
use quickcheck::{Arbitrary, Gen};

#[test]
fn concurrent_stamps_are_unique_and_monotonic() {
    const STAMPS: usize = 20_000;
    let clock = AtomicHlc::new(Hlc::new(DriftPolicy::Off));
    let start = Barrier::new(4);
    let run = || {
        start.wait();
        (0..STAMPS).map(|_| clock.tick(1_000).unwrap()).collect()
    };

    let per_thread: Vec<Vec<HlcStamp>> = thread::scope(|scope| {
        let threads = [0; 4].map(|_| scope.spawn(run));
        threads.map(|thread| thread.join().unwrap()).to_vec()
    });

    assert!(per_thread.iter().all(|stamps| stamps.is_sorted()));
    let mut all = per_thread.concat();
    all.sort_unstable();
    all.dedup();
    assert_eq!(all.len(), 4 * STAMPS);
    assert_eq!(all.last(), Some(&clock.last()));
}

#[test]
fn single_threaded_use_matches_hlc() {
    for seed in 0..500 {
        let mut g = Gen::from_size_and_seed(20, seed);
        let mut owned = Hlc::new(DriftPolicy::Reject { ahead_max_ms: 3 });
        owned.reserve_until(HlcStamp::new(12, 4).unwrap()).unwrap();
        let shared = AtomicHlc::new(owned.clone());

        for _ in 0..30 {
            let now_ms = u64::arbitrary(&mut g) % 16;
            if bool::arbitrary(&mut g) {
                assert_eq!(shared.tick(now_ms), owned.tick(now_ms));
            } else {
                let remote = HlcStamp::new(u64::arbitrary(&mut g) % 16, u16::arbitrary(&mut g));
                let remote = remote.unwrap();
                assert_eq!(shared.receive(now_ms, remote), owned.receive(now_ms, remote));
            }
            assert_eq!(shared.snapshot(), owned);
        }
    }
}

#[test]
fn reserved_bound_never_decreases() {
    let clock = AtomicHlc::new(Hlc::first_incarnation(DriftPolicy::Off));
    let [low, high] = [1_000, 2_000].map(|physical_ms| HlcStamp::new(physical_ms, 0).unwrap());
    clock.reserve_until(high);
    clock.reserve_until(low);
    assert_eq!(clock.tick(2_000), Ok(high));
    let error = clock.tick(2_000).unwrap_err();
    assert!(matches!(error, ClockError::BeyondReserve { reserved, .. } if reserved == high));
}
