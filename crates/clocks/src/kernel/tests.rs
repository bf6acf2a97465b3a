//! Tests each kernel against a scalar reference, for all lengths, offsets and patterns of changed
//! entries.

use alloc::string::String;
use alloc::vec::Vec;
use std::io::Write as _;
use std::string::ToString as _;

use super::*;

const LENGTH_MAX: usize = 130;
const OFFSETS: usize = 8;

/// Generates entries that exercise all 64 bits, including the extremes and the values around the
/// sign bit.
fn entries(length: usize, seed: u64) -> Vec<u64> {
    (0..length as u64)
        .map(|index| match (index ^ seed) % 11 {
            0 => u64::MAX,
            1 => 1 << 63,
            2 => (1 << 63) - 1,
            3 => 0,
            _ => (index ^ seed).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(31),
        })
        .collect()
}

/// Generates two operands. `pattern` selects which entries of the second are greater: none (0), the
/// middle one (1), every other one (2), or all (3).
fn pair(length: usize, seed: u64, pattern: usize) -> (Vec<u64>, Vec<u64>) {
    let own: Vec<u64> = entries(length, seed);
    let other = own.iter().enumerate().map(|(index, &own)| {
        let is_greater = match pattern {
            0 => false,
            1 => index == length / 2,
            2 => index % 2 == 0,
            _ => true,
        };
        if is_greater {
            own.saturating_add(1 << (index % 64))
        } else {
            own.saturating_sub(index as u64 % 3)
        }
    });
    let other = other.collect();
    (own, other)
}

/// Calls `check` for every combination of length, offset and pattern.
fn for_each_pair(mut check: impl FnMut(&[u64], &[u64])) {
    for length in 0..=LENGTH_MAX {
        for offset in 0..OFFSETS {
            for pattern in 0..4 {
                let (own, other) = pair(length + offset, length as u64, pattern);
                check(&own[offset..], &other[offset..]);
            }
            let (own, other) = (entries(length + offset, 1), entries(length + offset, 2));
            check(&own[offset..], &other[offset..]);
        }
    }
}

/// The kernel operations under test.
struct Operations {
    join: fn(&mut [u64], &[u64]) -> bool,
    meet: fn(&mut [u64], &[u64]) -> bool,
    join_into: fn(&mut [u64], &[u64], &[u64]),
    compare: fn(&[u64], &[u64]) -> Causality,
}

impl Operations {
    fn check_join(&self) {
        for_each_pair(|own, other| {
            let pairs = own.iter().zip(other);
            let expected: Vec<u64> = pairs.map(|(&a, &b)| if a < b { b } else { a }).collect();
            let mut joined = own.to_vec();
            let has_changed = (self.join)(&mut joined, other);
            assert_eq!(joined, expected);
            assert_eq!(has_changed, own != expected, "{} entries", own.len());
            assert!(!(self.join)(&mut joined, other), "join is idempotent");
            assert_eq!(joined, expected);
        });
    }

    fn check_meet(&self) {
        for_each_pair(|own, other| {
            let pairs = own.iter().zip(other);
            let expected: Vec<u64> = pairs.map(|(&a, &b)| if b < a { b } else { a }).collect();
            let mut minimum = own.to_vec();
            let has_changed = (self.meet)(&mut minimum, other);
            assert_eq!(minimum, expected);
            assert_eq!(has_changed, own != expected, "{} entries", own.len());
            assert!(!(self.meet)(&mut minimum, other), "meet is idempotent");
        });
    }

    fn check_join_into(&self) {
        for_each_pair(|own, other| {
            let pairs = own.iter().zip(other);
            let expected: Vec<u64> = pairs.map(|(&a, &b)| if a < b { b } else { a }).collect();
            let mut out = entries(own.len(), 5);
            (self.join_into)(&mut out, own, other);
            assert_eq!(out, expected);
        });
    }

    fn check_compare(&self) {
        for_each_pair(|left, right| {
            let left_less = left.iter().zip(right).any(|(a, b)| a < b);
            let right_less = left.iter().zip(right).any(|(a, b)| b < a);
            let expected = match (left_less, right_less) {
                (false, false) => Causality::Equal,
                (true, false) => Causality::Before,
                (false, true) => Causality::After,
                (true, true) => Causality::Concurrent,
            };
            assert_eq!((self.compare)(left, right), expected, "{left:?} {right:?}");
            assert_eq!((self.compare)(right, left), expected.reverse());
        });
    }

    fn check_single_difference(&self) {
        for length in 1..=LENGTH_MAX {
            for slot in 0..length {
                let mut left = entries(length, 4);
                left[slot] >>= 1;
                let mut right = left.clone();
                assert_eq!((self.compare)(&left, &right), Causality::Equal);

                right[slot] += 1;
                assert_eq!((self.compare)(&left, &right), Causality::Before);
                assert_eq!((self.compare)(&right, &left), Causality::After);

                left.push(1);
                assert_eq!((self.compare)(&left, &right), Causality::Concurrent);
                assert_eq!((self.compare)(&right, &left), Causality::Concurrent);

                left.pop();
                assert!((self.join)(&mut left, &right), "slot {slot} of {length}");
                assert_eq!(left, right);

                right[slot] -= 1;
                assert!((self.meet)(&mut left, &right), "slot {slot} of {length}");
                assert_eq!(left, right);
            }
        }
    }

    fn check_missing_entries(&self) {
        for length in 0..40 {
            for shorter in 0..length {
                let (long, zeros) = (entries(length, 6), alloc::vec![0; length]);
                let short = &long[..shorter];
                let surplus = long[shorter..].iter().any(|&entry| entry != 0);
                let expected = if surplus { Causality::Before } else { Causality::Equal };
                assert_eq!((self.compare)(short, &long), expected);
                assert_eq!((self.compare)(&long, short), expected.reverse());

                let mut joined = long.clone();
                assert!(!(self.join)(&mut joined, short));
                assert_eq!(joined, long);

                let mut minimum = long.clone();
                assert_eq!((self.meet)(&mut minimum, short), surplus);
                assert_eq!((&minimum[..shorter], &minimum[shorter..]), (short, &zeros[shorter..]));

                let mut kept = short.to_vec();
                assert!(!(self.join)(&mut kept, short));
                assert!(!(self.meet)(&mut kept, &long));
                assert_eq!(kept, short);
            }
        }
    }
}

macro_rules! test_kernels {
    ($($module:ident: $kernel:expr;)*) => {$(
        mod $module {
            use super::*;

            const OPERATIONS: Operations = Operations {
                join: |own, other| $kernel.join(own, other),
                meet: |own, other| $kernel.meet(own, other),
                join_into: |out, left, right| $kernel.join_into(out, left, right),
                compare: |left, right| $kernel.compare(left, right),
            };

            kernel_tests!(OPERATIONS);
        }
    )*};
}

macro_rules! kernel_tests {
    ($loops:expr) => {
        #[test]
        fn join_matches_reference() {
            $loops.check_join();
        }

        #[test]
        fn meet_matches_reference() {
            $loops.check_meet();
        }

        #[test]
        fn join_into_matches_reference() {
            $loops.check_join_into();
        }

        #[test]
        fn compare_matches_reference() {
            $loops.check_compare();
        }

        #[test]
        fn single_entry_difference_is_detected() {
            $loops.check_single_difference();
        }

        #[test]
        fn missing_entries_count_as_zero() {
            $loops.check_missing_entries();
        }
    };
}

// An unsupported kernel falls back to the baseline, which must pass the same tests.
test_kernels! {
    baseline: Kernel::Baseline;
    sse42: Kernel::Sse42;
    avx2: Kernel::Avx2;
    avx512: Kernel::Avx512;
}

/// Tests both AVX-512 vector widths. Dispatch selects only one, but the CPU can run both.
#[cfg(all(feature = "std", target_arch = "x86_64"))]
macro_rules! test_avx512_kernels {
    ($($module:ident: $target:ident;)*) => {$(
        mod $module {
            use archmage::{SimdToken, X64V4Token};

            use super::*;

            fn target() -> Target {
                X64V4Token::summon().map_or(Target::Baseline, Target::$target)
            }

            const OPERATIONS: Operations = Operations {
                join: |own, other| slices::join(target(), own, other),
                meet: |own, other| slices::meet(target(), own, other),
                join_into: |out, left, right| slices::join_into(target(), out, left, right),
                compare: |left, right| causality(slices::less(target(), left, right)),
            };

            kernel_tests!(OPERATIONS);
        }
    )*};
}

#[cfg(all(feature = "std", target_arch = "x86_64"))]
test_avx512_kernels! {
    avx512_narrow: Avx512Narrow;
    avx512_wide: Avx512Wide;
}

mod scalar {
    use super::*;

    const OPERATIONS: Operations = Operations {
        join: |own, other| loops::update_scalar(own, other, loops::raise),
        meet: |own, other| match own.len() <= other.len() {
            true => loops::update_scalar(own, other, loops::lower),
            false => meet(own, other),
        },
        join_into,
        compare,
    };

    kernel_tests!(OPERATIONS);
}

mod dispatched {
    use super::*;

    const OPERATIONS: Operations = Operations { join, meet, join_into, compare };

    kernel_tests!(OPERATIONS);
}

#[test]
fn best_available_kernel_is_selected() {
    let available: Vec<Kernel> = Kernel::available().collect();
    assert_eq!(available.first(), Some(&Kernel::Baseline));
    assert_eq!(available.last(), Some(&Kernel::selected()));

    let names: Vec<String> = available.iter().map(Kernel::to_string).collect();
    // Write to stderr directly, because the harness captures the output of passing tests.
    let absent = Kernel::ALL.iter().filter(|kernel| !kernel.is_available());
    let absent: Vec<String> = absent.map(Kernel::to_string).collect();
    let mut lines = std::format!("kernels tested: {}\n", names.join(", "));
    if !absent.is_empty() {
        lines += &std::format!("kernels absent: {}\n", absent.join(", "));
    }
    std::io::stderr().write_all(lines.as_bytes()).unwrap();
}

/// Without `std` the processor cannot be queried.
#[cfg(not(feature = "std"))]
#[test]
fn no_std_has_only_baseline_kernel() {
    assert!(Kernel::available().eq([Kernel::Baseline]));
}

/// Every target that this CPU can run, including the AVX-512 width that dispatch does not select.
fn targets() -> impl Iterator<Item = Target> {
    Kernel::available().map(Target::of).flat_map(|target| match target {
        #[cfg(all(feature = "std", target_arch = "x86_64"))]
        Target::Avx512Narrow(token) | Target::Avx512Wide(token) => {
            alloc::vec![Target::Avx512Narrow(token), Target::Avx512Wide(token)]
        }
        other => alloc::vec![other],
    })
}

#[test]
fn join_bounded_and_join_line_match_reference() {
    for target in targets() {
        // The greater counter has the smaller low word, so a 32-bit maximum would give 2^32 + 1.
        let mut large = [[1 << 32; LINE]];
        assert!(!target.join_bounded(&mut large, &[[1; LINE]], 1 << 32));

        for bound in [u64::from(u32::MAX), (1 << 33) - 1, u64::MAX] {
            for (lines, pattern) in
                (1..5).flat_map(|lines| (0..4).map(move |pattern| (lines, pattern)))
            {
                let (own, other) = pair(lines * LINE, lines as u64, pattern);
                let cut = |entries: Vec<u64>| entries.iter().map(|it| it & bound).collect();
                let (own, other): (Vec<u64>, Vec<u64>) = (cut(own), cut(other));
                let expected: Vec<u64> = own.iter().zip(&other).map(|(a, b)| *a.max(b)).collect();
                let other = other.as_chunks().0;

                let mut joined = own.clone();
                let has_changed = target.join_bounded(joined.as_chunks_mut().0, other, bound);
                assert_eq!((&joined, has_changed), (&expected, own != expected));
                assert!(!target.join_bounded(joined.as_chunks_mut().0, other, bound));

                let mut line = own.as_chunks().0[0];
                let has_changed = target.join_line(&mut line, &other[0]);
                assert_eq!((&line[..], has_changed), (&expected[..LINE], own[..LINE] != line));
            }
        }
    }
}

#[test]
fn less_line_sees_every_slot() {
    // A signed comparison would order these two values the other way.
    let low = [(1 << 63) - 1; LINE];
    let raised = |slot: usize| {
        let mut line = low;
        line[slot] += 1;
        line
    };

    for target in targets() {
        assert_eq!(target.less_line(&low, &low), (false, false));
        for slot in 0..LINE {
            assert_eq!(target.less_line(&low, &raised(slot)), (true, false));
            assert_eq!(target.less_line(&raised(slot), &low), (false, true));
            assert_eq!(target.less_line(&raised(slot), &raised((slot + 1) % LINE)), (true, true));
        }
    }
}

#[test]
fn kernel_cannot_be_forced_after_first_use() {
    let selected = Kernel::selected();
    for kernel in Kernel::ALL {
        assert_eq!(kernel.force(), kernel == selected);
    }
    assert_eq!(Kernel::selected(), selected);
}

#[test]
fn join_into_stops_at_shortest_slice() {
    for kernel in Kernel::available() {
        for lengths in [[10, 20, 20], [20, 10, 20], [20, 20, 10]] {
            let mut out = alloc::vec![0; lengths[0]];
            let left: Vec<u64> = (1..).take(lengths[1]).collect();
            kernel.join_into(&mut out, &left, &alloc::vec![5; lengths[2]]);

            assert_eq!(out[..10], [5, 5, 5, 5, 5, 6, 7, 8, 9, 10], "{lengths:?}");
            assert!(out[10..].iter().all(|entry| *entry == 0), "{lengths:?}");
        }
    }
}

#[test]
fn packed_join_matches_reference() {
    fn check<const SIZE: usize>(target: Target, own: &[u64], other: &[u64]) {
        // Half of the own entries are in the range of the packed ones.
        let shift = 64 - 8 * SIZE;
        let own: Vec<u64> = (0..own.len()).map(|at| own[at] >> (shift * (at % 2))).collect();
        let packed: Vec<[u8; SIZE]> = other.iter().map(|other| narrow(other >> shift)).collect();
        let expected: Vec<u64> = own.iter().zip(other).map(|(&a, b)| a.max(b >> shift)).collect();

        let mut joined = own.clone();
        let has_changed = target.join_packed(joined.as_chunks_mut().0, packed.as_chunks().0);
        assert_eq!(joined, expected, "{}, {SIZE} bytes", target.kernel());
        assert_eq!(has_changed, expected != own, "{}, {SIZE} bytes", target.kernel());
    }

    for target in targets() {
        for length in (0..=LENGTH_MAX).step_by(LINE) {
            let pairs = (0..4).map(|pattern| pair(length, 3, pattern));
            for (own, other) in pairs.chain([(entries(length, 1), entries(length, 2))]) {
                for check in [check::<1>, check::<2>, check::<4>, check::<8>] {
                    check(target, &own, &other);
                }
            }
        }
    }
}
