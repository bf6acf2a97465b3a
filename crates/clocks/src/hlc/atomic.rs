//! A lock-free hybrid logical clock in one atomic integer.
//!
//! Each operation loads the last timestamp, applies the operation to an [`Hlc`] in that state, and
//! publishes the result with compare-and-swap, retrying on contention. So the semantics are those
//! of [`Hlc`].
//!
//! Invariants: the last timestamp only grows, so timestamps are unique; the reserved bound only
//! grows, so a timestamp that was allowed when its operation began is still allowed when it is
//! issued.

use core::sync::atomic::{AtomicU64, Ordering};

use super::{DriftPolicy, Hlc, HlcStamp};
use crate::ClockError;

/// A lock-free [`Hlc`] that threads can share.
///
/// Its semantics and errors are those of [`Hlc`], except that the [`DriftPolicy`] is fixed and the
/// reserved bound never decreases. Space: 24 bytes plus the policy's parameter. It is available on
/// targets with 64-bit atomics.
///
/// ```
/// use std::thread;
///
/// use clocks::{AtomicHlc, DriftPolicy, Hlc};
///
/// static CLOCK: AtomicHlc = AtomicHlc::new(Hlc::new(DriftPolicy::Reject { ahead_max_ms: 500 }));
///
/// let threads = [0; 4].map(|_| thread::spawn(|| [CLOCK.tick(1_000), CLOCK.tick(1_000)]));
/// let mut stamps: Vec<_> = threads.into_iter().flat_map(|it| it.join().unwrap()).flatten().collect();
/// stamps.sort();
/// stamps.dedup();
/// assert_eq!(stamps.len(), 8, "no stamp was issued twice");
/// ```
#[derive(Debug)]
pub struct AtomicHlc {
    last: AtomicU64,
    reserved: AtomicU64,
    policy: DriftPolicy,
}

impl AtomicHlc {
    /// Creates a shared clock with the state, reserved bound and policy of `clock`.
    ///
    /// ```
    /// use clocks::{AtomicHlc, DriftPolicy, Hlc, HlcStamp};
    ///
    /// let persisted = HlcStamp::new(5_000, 0)?;
    /// let clock = AtomicHlc::new(Hlc::restore(DriftPolicy::Off, persisted, 5_001, 0)?);
    /// assert_eq!(clock.last(), persisted);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub const fn new(clock: Hlc) -> Self {
        Self {
            last: AtomicU64::new(clock.last.as_u64()),
            reserved: AtomicU64::new(clock.reserved.as_u64()),
            policy: clock.policy,
        }
    }

    /// Stamps an event, at `now_ms` on the wall clock: [`Hlc::tick`].
    ///
    /// # Errors
    ///
    /// The same as for [`Hlc::tick`]. The clock is then unchanged.
    ///
    /// ```
    /// use clocks::{AtomicHlc, DriftPolicy, Hlc};
    ///
    /// let clock = AtomicHlc::new(Hlc::new(DriftPolicy::Off));
    /// assert!(clock.tick(1_000)? < clock.tick(1_000)?);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[doc(alias = "now")]
    #[inline]
    pub fn tick(&self, now_ms: u64) -> Result<HlcStamp, ClockError> {
        self.step(|clock| clock.tick(now_ms))
    }

    /// Returns the timestamp for an outgoing message: [`Hlc::send`].
    ///
    /// # Errors
    ///
    /// The same as for [`Hlc::tick`]. The clock is then unchanged.
    ///
    /// ```
    /// use clocks::{AtomicHlc, DriftPolicy, Hlc};
    ///
    /// let clock = AtomicHlc::new(Hlc::new(DriftPolicy::Off));
    /// assert_eq!(clock.send(1_000)?.physical_ms(), 1_000);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[inline]
    pub fn send(&self, now_ms: u64) -> Result<HlcStamp, ClockError> {
        self.tick(now_ms)
    }

    /// Returns the timestamp of the receive event for a message stamped `remote`: [`Hlc::receive`].
    ///
    /// # Errors
    ///
    /// The same as for [`Hlc::receive`]. The clock is then unchanged.
    ///
    /// ```
    /// use clocks::{AtomicHlc, DriftPolicy, Hlc, HlcStamp};
    ///
    /// let clock = AtomicHlc::new(Hlc::new(DriftPolicy::Reject { ahead_max_ms: 500 }));
    /// assert_eq!(clock.receive(1_000, HlcStamp::new(1_500, 7)?)?.to_string(), "1500+8");
    /// assert!(clock.receive(1_000, HlcStamp::new(1_501, 0)?).is_err());
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[doc(alias = "update")]
    #[inline]
    pub fn receive(&self, now_ms: u64, remote: HlcStamp) -> Result<HlcStamp, ClockError> {
        self.step(|clock| clock.receive(now_ms, remote))
    }

    /// Allows timestamps up to and including `bound`, once it is durable: [`Hlc::reserve_until`].
    ///
    /// A bound below an earlier one changes nothing, so the persisted bound must be the greatest.
    /// Compute, persist and reserve it under one lock, as the [recipe](crate::docs::restarts) does.
    /// A clock from [`Hlc::new`] has no bound, and this call cannot give it one.
    ///
    /// ```
    /// use clocks::{AtomicHlc, DriftPolicy, Hlc};
    ///
    /// let clock = AtomicHlc::new(Hlc::first_incarnation(DriftPolicy::Off));
    /// assert!(clock.tick(1_000).is_err());
    /// let bound = clock.snapshot().upper_bound(1_000, 500)?;
    /// clock.reserve_until(bound); // once it is written and synced
    /// assert!(clock.tick(1_000)? <= bound);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn reserve_until(&self, bound: HlcStamp) {
        self.reserved.fetch_max(bound.as_u64(), Ordering::AcqRel);
    }

    /// The last timestamp that was issued or restored.
    ///
    /// ```
    /// use clocks::{AtomicHlc, DriftPolicy, Hlc};
    ///
    /// let clock = AtomicHlc::new(Hlc::new(DriftPolicy::Off));
    /// assert_eq!(clock.tick(1_000)?, clock.last());
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn last(&self) -> HlcStamp {
        HlcStamp::from_u64(self.last.load(Ordering::Acquire))
    }

    /// A copy of the current state, for calling [`upper_bound`](Hlc::upper_bound) or
    /// [`ahead_ms`](Hlc::ahead_ms).
    ///
    /// Do not issue timestamps from it: they may duplicate those of this clock.
    ///
    /// ```
    /// use clocks::{AtomicHlc, DriftPolicy, Hlc};
    ///
    /// let clock = AtomicHlc::new(Hlc::new(DriftPolicy::Off));
    /// let _ = clock.tick(1_000)?;
    /// assert_eq!(clock.snapshot().ahead_ms(400), 600);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn snapshot(&self) -> Hlc {
        self.with_last(self.last.load(Ordering::Acquire))
    }

    #[inline]
    fn with_last(&self, last: u64) -> Hlc {
        Hlc {
            last: HlcStamp::from_u64(last),
            reserved: HlcStamp::from_u64(self.reserved.load(Ordering::Acquire)),
            policy: self.policy,
        }
    }

    #[inline]
    fn step(
        &self,
        step: impl Fn(&mut Hlc) -> Result<HlcStamp, ClockError>,
    ) -> Result<HlcStamp, ClockError> {
        let mut last = self.last.load(Ordering::Acquire);
        loop {
            let stamp = step(&mut self.with_last(last))?;
            let exchanged = self.last.compare_exchange_weak(
                last,
                stamp.as_u64(),
                Ordering::AcqRel,
                Ordering::Acquire,
            );
            match exchanged {
                Ok(_) => return Ok(stamp),
                Err(newer) => last = newer,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use core::cell::Cell;

    use super::*;

    #[test]
    fn step_retries_after_concurrent_update() {
        let clock = AtomicHlc::new(Hlc::new(DriftPolicy::Off));
        let competing = Cell::new(None);
        let stamp = clock.step(|own| {
            if competing.get().is_none() {
                competing.set(Some(clock.tick(1_000).unwrap()));
            }
            own.tick(1_000)
        });
        let (first, second) = (competing.get().unwrap(), stamp.unwrap());
        assert_eq!((first.logical(), second.logical()), (0, 1));
        assert_eq!(clock.last(), second);
    }
}
