//! Bloom clocks: probabilistic causality tracking in constant space.
//!
//! A Bloom clock is a counting Bloom filter of the events in the causal past (Ramabaja 2019). With
//! `m` counters and `k` hash functions:
//! - an event increments the counter selected by each of its `k` hashes (a *hit*); one counter may
//!   be hit several times;
//! - a receive takes the pointwise maximum with the message's clock, then records an event;
//! - if `a` happened before `b`, no counter of `a` exceeds that of `b`. The converse is only
//!   probable.
//!
//! So "concurrent" is certain, while "before" may be a false positive.
//!
//! Invariants:
//! - counters never decrease;
//! - `m` and `k` are constant;
//! - a failed operation changes nothing;
//! - all clocks of a system share `m`, `k` and the hash function, which test vectors pin.

mod hash;
mod probability;

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use crate::wire::WireActor;
use crate::{Causality, ClockError, Dot, kernel};

/// A Bloom clock: tracks causality among any number of actors with `m` counters, at the cost of
/// false positives.
///
/// It stores no actors, so the caller must give each event a unique [`Dot`]. Reusing a dot causes
/// wrong results that the clock cannot detect.
///
/// It does not implement [`PartialOrd`], because the order is only probable: see [`BloomOrder`].
/// Equality compares the counters, and does not imply equal histories.
///
/// Space: 24 bytes plus 8 per counter. The more unrelated events a system has, the more counters it
/// needs. [`false_positive`](Self::false_positive) estimates the error rate.
///
/// Sources: Ramabaja, "The Bloom Clock" (2019); Misra and Kshemkalyani, "The Bloom Clock for
/// Causality Testing" (2020).
///
/// ```
/// use clocks::specialized::{BloomClock, BloomOrder};
/// use clocks::Dot;
///
/// let mut alice = BloomClock::new(64, 3)?;
/// let mut bob = alice.clone();
/// alice.tick(&Dot::new(1_u64, 1).unwrap())?;
/// bob.tick(&Dot::new(2_u64, 1).unwrap())?;
/// assert_eq!(alice.compare(&bob)?, BloomOrder::CertainlyConcurrent);
///
/// let sent = alice.clone();
/// bob.receive(&Dot::new(2_u64, 2).unwrap(), &sent)?;
/// let BloomOrder::Before { false_positive } = sent.compare(&bob)? else { panic!() };
/// assert!(false_positive < 0.01);
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct BloomClock {
    hashes: u8,
    counters: Box<[u64]>,
}

/// The result of comparing two Bloom clocks.
///
/// ```
/// use clocks::specialized::{BloomClock, BloomOrder};
///
/// let clock = BloomClock::new(8, 2)?;
/// assert_eq!(clock.compare(&clock)?, BloomOrder::Indistinguishable);
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum BloomOrder {
    /// Neither happened before the other. This is the only result that is always correct.
    CertainlyConcurrent,
    /// All counters are equal. The histories are equal, or the clocks cannot distinguish them.
    Indistinguishable,
    /// The first probably happened before the second. The reverse is ruled out.
    Before {
        /// The probability of this result for unrelated events: [`BloomClock::false_positive`].
        false_positive: f64,
    },
    /// The second probably happened before the first. The reverse is ruled out.
    After {
        /// The probability of this result for unrelated events: [`BloomClock::false_positive`].
        false_positive: f64,
    },
}

impl BloomClock {
    /// The maximum number of counters, also enforced in decoding: 65,536 (512 KiB).
    pub const COUNTERS_MAX: usize = 1 << 16;

    /// The maximum number of hash functions, also enforced in decoding.
    pub const HASHES_MAX: u8 = 32;

    /// Creates an empty clock with `counters` counters (`m`) and `hashes` hash functions (`k`).
    ///
    /// # Errors
    ///
    /// [`ClockError::BloomShape`] unless there are 1 to [`COUNTERS_MAX`](Self::COUNTERS_MAX)
    /// counters and 1 to [`HASHES_MAX`](Self::HASHES_MAX) hashes; nothing is allocated.
    ///
    /// ```
    /// use clocks::specialized::BloomClock;
    ///
    /// assert_eq!(BloomClock::new(4, 2)?.as_slice(), [0, 0, 0, 0]);
    /// assert!(BloomClock::new(0, 2).is_err());
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn new(counters: usize, hashes: u8) -> Result<Self, ClockError> {
        Self::check_shape(counters, hashes)?;
        let counters = vec![0; counters].into_boxed_slice();
        Ok(Self { hashes, counters })
    }

    /// Records `event`. O(k²), with two small allocations.
    ///
    /// # Errors
    ///
    /// [`ClockError::CounterExhausted`] if a counter would exceed 64 bits.
    ///
    /// ```
    /// use clocks::specialized::BloomClock;
    /// use clocks::Dot;
    ///
    /// let mut clock = BloomClock::new(16, 3)?;
    /// clock.tick(&Dot::new(7_u64, 1).unwrap())?;
    /// assert_eq!(clock.as_slice().iter().sum::<u64>(), 3);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn tick<A: WireActor>(&mut self, event: &Dot<A>) -> Result<(), ClockError> {
        let hits = self.hits(event);
        self.check_overflow(&hits, None)?;
        self.record_hits(&hits);
        Ok(())
    }

    /// Merges the clock of a received message, then records the receive event. O(m).
    ///
    /// # Errors
    ///
    /// Any error of [`merge`](Self::merge) and [`tick`](Self::tick). The clock is then unchanged.
    ///
    /// ```
    /// use clocks::specialized::BloomClock;
    /// use clocks::Dot;
    ///
    /// let (mut alice, mut bob) = (BloomClock::new(16, 3)?, BloomClock::new(16, 3)?);
    /// alice.tick(&Dot::new(1_u64, 1).unwrap())?;
    /// bob.receive(&Dot::new(2_u64, 1).unwrap(), &alice)?;
    /// assert!(bob.may_contain(&Dot::new(1_u64, 1).unwrap()));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn receive<A: WireActor>(
        &mut self,
        event: &Dot<A>,
        message: &Self,
    ) -> Result<(), ClockError> {
        self.check_compatible(message)?;
        let hits = self.hits(event);
        self.check_overflow(&hits, Some(message))?;
        kernel::join(&mut self.counters, &message.counters);
        self.record_hits(&hits);
        Ok(())
    }

    /// Takes the pointwise maximum with `other`, and returns whether this clock changed. O(m).
    ///
    /// # Errors
    ///
    /// [`ClockError::BloomMismatch`] if the clocks differ in `m` or `k`.
    ///
    /// ```
    /// use clocks::specialized::BloomClock;
    /// use clocks::Dot;
    ///
    /// let (mut alice, mut bob) = (BloomClock::new(16, 3)?, BloomClock::new(16, 3)?);
    /// alice.tick(&Dot::new(1_u64, 1).unwrap())?;
    /// assert!(bob.merge(&alice)?, "the first merge adds an event");
    /// assert!(!bob.merge(&alice)?, "nothing new the second time");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn merge(&mut self, other: &Self) -> Result<bool, ClockError> {
        self.check_compatible(other)?;
        Ok(kernel::join(&mut self.counters, &other.counters))
    }

    /// Compares this clock with `other`.
    ///
    /// O(m) for concurrent clocks, otherwise the cost of [`false_positive`](Self::false_positive).
    ///
    /// # Errors
    ///
    /// [`ClockError::BloomMismatch`] if the clocks differ in `m` or `k`.
    ///
    /// ```
    /// use clocks::specialized::{BloomClock, BloomOrder};
    /// use clocks::Dot;
    ///
    /// let before = BloomClock::new(16, 3)?;
    /// let mut after = before.clone();
    /// after.tick(&Dot::new(1_u64, 1).unwrap())?;
    /// // Every clock dominates the empty clock, so this result carries no information.
    /// assert_eq!(before.compare(&after)?, BloomOrder::Before { false_positive: 1.0 });
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn compare(&self, other: &Self) -> Result<BloomOrder, ClockError> {
        Ok(match self.compare_counters(other)? {
            Causality::Equal => BloomOrder::Indistinguishable,
            Causality::Concurrent => BloomOrder::CertainlyConcurrent,
            Causality::Before => BloomOrder::Before { false_positive: self.false_positive(other)? },
            Causality::After => BloomOrder::After { false_positive: other.false_positive(self)? },
        })
    }

    /// Whether the clocks are certainly concurrent. `false` is inconclusive. O(m).
    ///
    /// # Errors
    ///
    /// [`ClockError::BloomMismatch`] if the clocks differ in `m` or `k`.
    ///
    /// ```
    /// use clocks::specialized::BloomClock;
    ///
    /// let clock = BloomClock::new(16, 3)?;
    /// assert!(!clock.is_certainly_concurrent(&clock)?);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn is_certainly_concurrent(&self, other: &Self) -> Result<bool, ClockError> {
        Ok(self.compare_counters(other)? == Causality::Concurrent)
    }

    /// The probability of a false "before": that a clock of unrelated events, with as many hits as
    /// `later`, dominates this clock.
    ///
    /// Let `S` be the sum of the counters of `later`. The result is the product, over this clock's
    /// counters `c`, of the probability that at least `c` of `S` hits land on a given one of `m`
    /// counters (Misra and Kshemkalyani 2020, the probability of a positive outcome). This model
    /// holds for clocks without a common past. Concurrent clocks with a common past are more
    /// similar, and increasingly so as it grows: for them, this crate's tests observe 2 to 50 times
    /// as many false positives. More counters help.
    ///
    /// The result is in `0.0..=1.0` and accurate to about six digits. It is an upper bound if a
    /// counter exceeds 65,536. O(m log m + min(largest counter, 65,536)), plus a copy of the
    /// counters.
    ///
    /// # Errors
    ///
    /// [`ClockError::BloomMismatch`] if the clocks differ in `m` or `k`.
    ///
    /// ```
    /// use clocks::specialized::BloomClock;
    /// use clocks::Dot;
    ///
    /// let none = BloomClock::new(2, 1)?;
    /// let mut one = none.clone();
    /// one.tick(&Dot::new(7_u64, 1).unwrap())?;
    /// assert_eq!(one.false_positive(&one)?, 0.5, "one hit on one of two counters");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn false_positive(&self, later: &Self) -> Result<f64, ClockError> {
        self.check_compatible(later)?;
        let mut earlier = self.counters.to_vec();
        earlier.sort_unstable();
        let hits = later.counters.iter().fold(0, |sum: u64, &counter| sum.saturating_add(counter));
        Ok(probability::dominates_by_chance(&earlier, hits))
    }

    /// Whether the event may be in the causal past. There are no false negatives. O(k²).
    ///
    /// ```
    /// use clocks::specialized::BloomClock;
    /// use clocks::Dot;
    ///
    /// let clock = BloomClock::new(16, 3)?;
    /// assert!(!clock.may_contain(&Dot::new(7_u64, 1).unwrap()));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn may_contain<A: WireActor>(&self, event: &Dot<A>) -> bool {
        let hits = self.hits(event);
        hits.iter().all(|&slot| self.get(slot) >= hit_count(&hits, slot))
    }

    /// The counters.
    ///
    /// ```
    /// assert_eq!(clocks::specialized::BloomClock::new(2, 1)?.as_slice(), [0, 0]);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub const fn as_slice(&self) -> &[u64] {
        &self.counters
    }

    /// The number of hash functions, `k`.
    ///
    /// ```
    /// assert_eq!(clocks::specialized::BloomClock::new(2, 1)?.hashes(), 1);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub const fn hashes(&self) -> u8 {
        self.hashes
    }

    /// Creates a clock from its counters, with the same validation as [`new`](Self::new).
    pub(crate) fn from_vec(hashes: u8, counters: Vec<u64>) -> Result<Self, ClockError> {
        Self::check_shape(counters.len(), hashes)?;
        let counters = counters.into_boxed_slice();
        Ok(Self { hashes, counters })
    }

    const fn check_shape(counters: usize, hashes: u8) -> Result<(), ClockError> {
        if counters == 0
            || counters > Self::COUNTERS_MAX
            || hashes == 0
            || hashes > Self::HASHES_MAX
        {
            return Err(ClockError::BloomShape { counters, hashes });
        }
        Ok(())
    }

    fn check_compatible(&self, other: &Self) -> Result<(), ClockError> {
        let own = (self.counters.len(), self.hashes);
        let other = (other.counters.len(), other.hashes);
        if own == other { Ok(()) } else { Err(ClockError::BloomMismatch { own, other }) }
    }

    fn compare_counters(&self, other: &Self) -> Result<Causality, ClockError> {
        self.check_compatible(other)?;
        Ok(kernel::compare(&self.counters, &other.counters))
    }

    /// Rejects hits that would overflow a counter after the merge with `message`.
    fn check_overflow(&self, hits: &[usize], message: Option<&Self>) -> Result<(), ClockError> {
        for &slot in hits {
            let joined = message.map_or(0, |message| message.get(slot));
            let joined = joined.max(self.get(slot));
            let raised = joined.checked_add(hit_count(hits, slot));
            raised.ok_or(ClockError::CounterExhausted)?;
        }
        Ok(())
    }

    /// Increments the counter of each hit. Call `check_overflow` first.
    fn record_hits(&mut self, hits: &[usize]) {
        for &slot in hits {
            if let Some(counter) = self.counters.get_mut(slot) {
                debug_assert!(*counter < u64::MAX, "overflow was checked");
                *counter = counter.saturating_add(1);
            }
        }
    }

    fn hits<A: WireActor>(&self, event: &Dot<A>) -> Vec<usize> {
        hash::hits(event, self.hashes, self.counters.len())
    }

    fn get(&self, slot: usize) -> u64 {
        self.counters.get(slot).copied().unwrap_or(0)
    }
}

/// The number of hits on `slot`.
fn hit_count(hits: &[usize], slot: usize) -> u64 {
    hits.iter().filter(|&&hit| hit == slot).count() as u64
}

/// The number of hash functions and the counters, such as `BloomClock/3[1, 0, 4]`.
impl fmt::Debug for BloomClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BloomClock/{}", self.hashes)?;
        f.debug_list().entries(&self.counters).finish()
    }
}
