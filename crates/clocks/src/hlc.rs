//! Hybrid logical clocks (HLC): timestamps that respect causality and stay close to wall time.
//!
//! The algorithm is figure 5 of Kulkarni, Demirbas, Madappa, Avva and Leone (2014). The physical
//! and logical parts are packed into one integer, which reduces its cases to a maximum:
//! - tick and send: the successor of the last timestamp, or the start of the current millisecond if
//!   that is greater;
//! - receive: the same, but also above the message's timestamp.
//!
//! The caller passes in the wall time, in milliseconds since the Unix epoch. It may stall or jump
//! back.
//!
//! Invariants:
//! - every timestamp exceeds all timestamps issued or accepted before;
//! - no timestamp exceeds the reserved bound;
//! - the next bound to persist is not below the reserved one, which applies during the write;
//! - a failed operation changes nothing.

#[cfg(target_has_atomic = "64")]
mod atomic;
mod drift;
mod stamp;
#[cfg(feature = "std")]
mod system_time;

#[cfg(target_has_atomic = "64")]
pub use atomic::AtomicHlc;
pub use drift::DriftPolicy;
pub use stamp::HlcStamp;

use crate::ClockError;

/// A hybrid logical clock. The caller passes in the wall-clock time.
///
/// If event `a` happened before event `b`, then `stamp(a) < stamp(b)`. The converse does not hold:
/// a smaller timestamp may belong to a concurrent event. A timestamp also approximates wall time,
/// as accurately as the worst clock among the communicating nodes.
///
/// **Drift.** A timestamp can be ahead of `now` for three reasons: a peer's wall clock is ahead,
/// which the [`DriftPolicy`] bounds; the local wall clock jumped back; or the logical counter
/// carried, which adds one millisecond per 65,536 events. [`ahead_ms`](Self::ahead_ms) reports the
/// total. Drift never prevents issuing a timestamp, so a process survives a suspend or a clock
/// reset.
///
/// **A malicious peer** can advance the clock to `now` plus the bound, but cannot ratchet it
/// further: each received timestamp, including any carry, is checked against `now` rather than the
/// last timestamp. Two effects remain. Every receive is an event, and a peer may advance the
/// logical counter through the first half of its range. So beyond the bound, advancing by a
/// millisecond takes at least 32,768 events instead of 65,536.
///
/// **After a fast wall clock is corrected**, the clocks that followed it stay ahead until `now`
/// catches up, and keep issuing timestamps. Each accepts timestamps from before its last
/// millisecond or from the first half of it, and [`DriftPolicy::Reject`] rejects later ones. An
/// operator who cannot wait has two options with [`set_policy`](Self::set_policy):
///
/// - Use [`DriftPolicy::Clamp`], which gives up the ordering with respect to those messages.
/// - Temporarily raise the bound above the largest [`ahead_ms`](Self::ahead_ms). This preserves
///   ordering, but lets a malicious peer advance the clock that far.
///
/// **Restarts.** A clock that forgets its last timestamp may reissue it if the wall clock has
/// jumped back. To prevent this, persist an upper bound and [reserve](Self::reserve_until)
/// timestamps up to it. After a restart, [`restore`](Self::restore) continues above that bound.
/// This needs an occasional write instead of one per timestamp. The clock has no serde
/// implementation, so that it cannot be restored without this check. The
/// [guide](crate::docs::restarts) has the complete recipe.
///
/// All operations are O(1). Space: 32 bytes. The clock is not `Copy`, so that a copy cannot be
/// advanced by accident. To share it between threads, use [`AtomicHlc`].
///
/// Source: Kulkarni, Demirbas, Madappa, Avva and Leone, "Logical Physical Clocks and Consistent
/// Snapshots in Globally Distributed Databases" (2014), section 3; the persisted bound is that of
/// CockroachDB.
///
/// ```
/// use clocks::{DriftPolicy, Hlc};
///
/// let policy = DriftPolicy::Reject { ahead_max_ms: 500 };
/// let (mut alice, mut bob) = (Hlc::new(policy), Hlc::new(policy));
/// let sent = alice.send(1_020)?;
/// // Bob's wall clock is 20 ms behind.
/// let received = bob.receive(1_000, sent)?;
/// assert!(sent < received);
/// assert_eq!(received.to_string(), "1020+1");
/// assert_eq!(bob.ahead_ms(1_000), 20);
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hlc {
    last: HlcStamp,
    /// The upper bound for issued timestamps, or `HlcStamp::MAX` if reservations are not used.
    /// It is below `last` only between a restore and the first reservation.
    reserved: HlcStamp,
    policy: DriftPolicy,
}

impl Hlc {
    /// Creates a clock without reservations, for a process that never restarts. Otherwise use
    /// [`first_incarnation`](Self::first_incarnation).
    ///
    /// ```
    /// use clocks::{DriftPolicy, Hlc, HlcStamp};
    ///
    /// assert_eq!(Hlc::new(DriftPolicy::Off).last(), HlcStamp::MIN);
    /// ```
    #[must_use]
    pub const fn new(policy: DriftPolicy) -> Self {
        Self { last: HlcStamp::MIN, reserved: HlcStamp::MAX, policy }
    }

    /// Creates the first incarnation of a clock that will later be [restored](Self::restore). It
    /// issues no timestamp until a bound is [reserved](Self::reserve_until). The
    /// [complete recipe](crate::docs::restarts) also waits after each restore.
    ///
    /// ```
    /// use clocks::{ClockError, DriftPolicy, Hlc, HlcStamp};
    ///
    /// let mut disk = None;
    /// let mut clock = Hlc::first_incarnation(DriftPolicy::Off);
    /// let mut stamp = |now_ms| loop {
    ///     match clock.tick(now_ms) {
    ///         Err(ClockError::BeyondReserve { stamp, .. }) => {
    ///             let bound = clock.upper_bound(stamp.physical_ms(), 250)?;
    ///             disk = Some(bound); // Persist the bound before reserving it.
    ///             clock.reserve_until(bound)?;
    ///         }
    ///         result => break result,
    ///     }
    /// };
    /// let last = stamp(5_000)?;
    /// assert!(disk.is_some_and(|bound: HlcStamp| last <= bound), "the bound covers the stamp");
    /// # Ok::<(), ClockError>(())
    /// ```
    #[must_use]
    pub const fn first_incarnation(policy: DriftPolicy) -> Self {
        Self { last: HlcStamp::MIN, reserved: HlcStamp::MIN, policy }
    }

    /// Restores a clock after a restart. It continues above `bound`, the last persisted bound.
    ///
    /// It issues nothing until a new bound is [reserved](Self::reserve_until). A caller that
    /// persists every timestamp, instead of a future bound, reserves [`HlcStamp::MAX`].
    ///
    /// `ahead_max_ms` limits how far `bound` may be ahead of `now_ms`. Use the margin with which it
    /// was persisted, plus the drift bound (the clock may have followed a peer), plus how far the
    /// wall clock may have jumped back since. Continuing from a later bound is irreversible, so
    /// that is an error for the operator to resolve. [`u64::MAX`] accepts any bound.
    ///
    /// **Then wait for [`ahead_ms`](Self::ahead_ms)**, as the [recipe](crate::docs::restarts) does.
    /// Otherwise peers may reject the timestamps, and quick restarts can add up.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooFarAhead`]; [`ClockError::TimeExhausted`] if `now_ms` is above
    /// [`HlcStamp::PHYSICAL_MS_MAX`].
    ///
    /// ```
    /// use clocks::{ClockError, DriftPolicy, Hlc, HlcStamp};
    ///
    /// let persisted = HlcStamp::new(5_000, 0)?;
    /// let mut clock = Hlc::restore(DriftPolicy::Off, persisted, 2_000, 10_000)?;
    /// let now_ms = 2_000 + clock.ahead_ms(2_000); // Sleep until then.
    /// assert!(clock.tick(now_ms).is_err());
    /// clock.reserve_until(clock.upper_bound(now_ms, 3_000)?)?; // Persist the bound first.
    /// assert!(clock.tick(now_ms)? > persisted);
    ///
    /// let error = Hlc::restore(DriftPolicy::Off, persisted, 2_000, 1_000).unwrap_err();
    /// assert_eq!(error, ClockError::TooFarAhead { ahead_ms: 3_000, ahead_max_ms: 1_000 });
    /// # Ok::<(), ClockError>(())
    /// ```
    pub fn restore(
        policy: DriftPolicy,
        bound: HlcStamp,
        now_ms: u64,
        ahead_max_ms: u64,
    ) -> Result<Self, ClockError> {
        let now_ms = HlcStamp::start_of(now_ms)?.physical_ms();
        let ahead_ms = bound.physical_ms().saturating_sub(now_ms);
        if ahead_ms > ahead_max_ms {
            return Err(ClockError::TooFarAhead { ahead_ms, ahead_max_ms });
        }
        Ok(Self { last: bound, reserved: HlcStamp::MIN, policy })
    }

    /// Returns the timestamp of a local event at wall time `now_ms`.
    ///
    /// The timestamp is above the last one, and not below `now_ms`. It is not checked for drift.
    ///
    /// # Errors
    ///
    /// [`ClockError::BeyondReserve`] if the timestamp would be above the reserved bound;
    /// [`ClockError::TimeExhausted`] after [`HlcStamp::MAX`], or if `now_ms` is above
    /// [`HlcStamp::PHYSICAL_MS_MAX`]. The clock is then unchanged.
    ///
    /// ```
    /// use clocks::{DriftPolicy, Hlc};
    ///
    /// let mut clock = Hlc::new(DriftPolicy::Off);
    /// assert_eq!(clock.tick(1_000)?.to_string(), "1000+0");
    /// assert_eq!(clock.tick(1_000)?.to_string(), "1000+1");
    /// assert_eq!(clock.tick(400)?.to_string(), "1000+2", "the wall clock jumped back");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[doc(alias = "now")]
    #[inline]
    pub fn tick(&mut self, now_ms: u64) -> Result<HlcStamp, ClockError> {
        self.advance_past(self.last, HlcStamp::start_of(now_ms)?)
    }

    /// Returns the timestamp to attach to an outgoing message. It is the same as
    /// [`tick`](Self::tick), with the same errors.
    ///
    /// ```
    /// use clocks::{DriftPolicy, Hlc};
    ///
    /// let mut clock = Hlc::new(DriftPolicy::Off);
    /// assert_eq!(clock.send(1_000)?.physical_ms(), 1_000);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[inline]
    pub fn send(&mut self, now_ms: u64) -> Result<HlcStamp, ClockError> {
        self.tick(now_ms)
    }

    /// Returns the timestamp of the receive event for a message stamped `remote`, at wall time
    /// `now_ms`.
    ///
    /// The timestamp is above the last one and above `remote`, and not below `now_ms`. (With
    /// [`DriftPolicy::Clamp`] it is not above a `remote` that is too far ahead.)
    ///
    /// Regardless of `now_ms`, `remote` is accepted if it does not exceed the last timestamp, or if
    /// it is in the same millisecond with a logical counter below 32,768. Such a timestamp cannot
    /// advance the physical part. So after a wall clock is corrected, clocks that are ahead in the
    /// same millisecond keep accepting each other's timestamps, for 32,768 events or until `now_ms`
    /// catches up. If they are in different milliseconds, only the later clock accepts the other's
    /// timestamps.
    ///
    /// The result must be used:
    ///
    /// ```compile_fail
    /// #![deny(unused_must_use)]
    /// use clocks::{DriftPolicy, Hlc, HlcStamp};
    ///
    /// Hlc::new(DriftPolicy::Off).receive(1_000, HlcStamp::MIN).unwrap();
    /// ```
    ///
    /// # Errors
    ///
    /// [`ClockError::TooFarAhead`] if the [`DriftPolicy`] rejects `remote`;
    /// [`ClockError::BeyondReserve`] and [`ClockError::TimeExhausted`] as for [`tick`](Self::tick).
    /// The clock is then unchanged.
    ///
    /// ```
    /// use clocks::{ClockError, DriftPolicy, Hlc, HlcStamp};
    ///
    /// let mut clock = Hlc::new(DriftPolicy::Reject { ahead_max_ms: 500 });
    /// let received = clock.receive(1_000, HlcStamp::new(1_500, 7)?)?;
    /// assert_eq!(received.to_string(), "1500+8");
    /// let error = ClockError::TooFarAhead { ahead_ms: 501, ahead_max_ms: 500 };
    /// assert_eq!(clock.receive(1_000, HlcStamp::new(1_501, 0)?), Err(error));
    /// assert_eq!(clock.last(), received);
    /// # Ok::<(), ClockError>(())
    /// ```
    #[doc(alias = "update")]
    #[inline]
    pub fn receive(&mut self, now_ms: u64, remote: HlcStamp) -> Result<HlcStamp, ClockError> {
        let start = HlcStamp::start_of(now_ms)?;
        let latest = if remote > self.last {
            if self.last.shares_ms_with_headroom(remote) {
                remote
            } else {
                // The drift bound may be below the last stamp, which must still be exceeded.
                self.policy.admit(now_ms, remote)?.max(self.last)
            }
        } else {
            self.last
        };
        self.advance_past(latest, start)
    }

    /// The bound to persist next: `margin_ms` above both `now_ms` and the last timestamp.
    ///
    /// One write then suffices for about `margin_ms`. After [`ClockError::BeyondReserve`], pass the
    /// physical part of its `stamp` as `now_ms`, so that the bound also covers a peer that is
    /// ahead. This call does not modify the clock: persist the bound, then
    /// [reserve](Self::reserve_until) up to it.
    ///
    /// - The result is never below the [reserved](Self::reserved) bound, unless that is
    ///   [`HlcStamp::MAX`], even if the wall clock has jumped back.
    /// - A [restored](Self::restore) bound already includes a margin. So the first result after it
    ///   is `margin_ms` above `now_ms`, but may be only a millisecond above that bound.
    ///
    /// # Errors
    ///
    /// [`ClockError::TimeExhausted`] if it would be above [`HlcStamp::PHYSICAL_MS_MAX`].
    ///
    /// ```
    /// use clocks::{DriftPolicy, Hlc};
    ///
    /// let clock = Hlc::new(DriftPolicy::Off);
    /// assert_eq!(clock.upper_bound(1_000, 500)?.physical_ms(), 1_500);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn upper_bound(&self, now_ms: u64, margin_ms: u64) -> Result<HlcStamp, ClockError> {
        let latest = self.last.max(HlcStamp::start_of(now_ms)?);

        // A second margin on a restored bound would move the clock further ahead at each restart.
        let is_just_restored = self.reserved < self.last;
        let above_last_ms = if is_just_restored { margin_ms.min(1) } else { margin_ms };
        let from_last_ms = self.last.physical_ms().saturating_add(above_last_ms);
        let from_now_ms = now_ms.saturating_add(margin_ms);
        let bound = HlcStamp::new(from_last_ms.max(from_now_ms), latest.logical())?;

        // Timestamps up to the reserved bound can be issued while this one replaces it on disk.
        let has_reservation = self.reserved != HlcStamp::MAX;
        Ok(if has_reservation { bound.max(self.reserved) } else { bound })
    }

    /// Allows timestamps up to and including `bound`, and none above. Call it once `bound` is
    /// durable.
    ///
    /// The most recently persisted bound applies, even if it is lower than an earlier one.
    ///
    /// # Errors
    ///
    /// [`ClockError::BeyondReserve`] if a timestamp above `bound` was issued already. The clock is
    /// then unchanged.
    ///
    /// ```
    /// use clocks::{ClockError, DriftPolicy, Hlc, HlcStamp};
    ///
    /// let mut clock = Hlc::new(DriftPolicy::Off);
    /// let bound = HlcStamp::new(1_500, 0)?;
    /// clock.reserve_until(bound)?;
    /// assert!(clock.tick(1_500).is_ok());
    /// let stamp = HlcStamp::new(1_500, 1)?;
    /// let error = ClockError::BeyondReserve { stamp, reserved: bound };
    /// assert_eq!(clock.tick(1_500), Err(error));
    /// # Ok::<(), ClockError>(())
    /// ```
    pub fn reserve_until(&mut self, bound: HlcStamp) -> Result<(), ClockError> {
        if bound < self.last {
            return Err(ClockError::BeyondReserve { stamp: self.last, reserved: bound });
        }
        self.reserved = bound;
        Ok(())
    }

    /// The last timestamp that was issued or restored; [`HlcStamp::MIN`] if there was none.
    ///
    /// ```
    /// use clocks::{DriftPolicy, Hlc};
    ///
    /// let mut clock = Hlc::new(DriftPolicy::Off);
    /// assert_eq!(clock.tick(1_000)?, clock.last());
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub const fn last(&self) -> HlcStamp {
        self.last
    }

    /// The bound above which no timestamp is issued; [`HlcStamp::MAX`] for a clock that need not
    /// reserve.
    ///
    /// ```
    /// use clocks::{DriftPolicy, Hlc, HlcStamp};
    ///
    /// assert_eq!(Hlc::new(DriftPolicy::Off).reserved(), HlcStamp::MAX);
    /// ```
    pub const fn reserved(&self) -> HlcStamp {
        if self.reserved.as_u64() < self.last.as_u64() { self.last } else { self.reserved }
    }

    /// The drift policy for received timestamps.
    ///
    /// ```
    /// use clocks::{DriftPolicy, Hlc};
    ///
    /// assert_eq!(Hlc::new(DriftPolicy::Off).policy(), DriftPolicy::Off);
    /// ```
    #[must_use]
    pub const fn policy(&self) -> DriftPolicy {
        self.policy
    }

    /// Sets the drift policy for subsequent receives.
    ///
    /// Use it to recover from an incorrect wall clock, as described in the [type
    /// documentation](Self).
    ///
    /// ```
    /// use clocks::{DriftPolicy, Hlc, HlcStamp};
    ///
    /// let mut clock = Hlc::new(DriftPolicy::Reject { ahead_max_ms: 500 });
    /// let ahead = HlcStamp::new(9_000, 0)?;
    /// assert!(clock.receive(1_000, ahead).is_err());
    /// clock.set_policy(DriftPolicy::Reject { ahead_max_ms: 8_000 });
    /// assert!(clock.receive(1_000, ahead)? > ahead);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub const fn set_policy(&mut self, policy: DriftPolicy) {
        self.policy = policy;
    }

    /// How many milliseconds the last timestamp is ahead of `now_ms`, 0 if it is not.
    ///
    /// Monitor it: a value near the drift bound means that some wall clock is wrong. It is
    /// also the time to wait until no timestamp is ahead of `now_ms`.
    ///
    /// ```
    /// use clocks::{DriftPolicy, Hlc};
    ///
    /// let mut clock = Hlc::new(DriftPolicy::Off);
    /// let _ = clock.tick(1_000)?;
    /// assert_eq!((clock.ahead_ms(400), clock.ahead_ms(2_000)), (600, 0));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub const fn ahead_ms(&self, now_ms: u64) -> u64 {
        self.last.physical_ms().saturating_sub(now_ms)
    }

    /// Issues the successor of `latest`, or `start` if that is greater.
    #[inline]
    fn advance_past(&mut self, latest: HlcStamp, start: HlcStamp) -> Result<HlcStamp, ClockError> {
        let stamp = latest.next().ok_or(ClockError::TimeExhausted)?.max(start);
        if stamp > self.reserved {
            return Err(ClockError::BeyondReserve { stamp, reserved: self.reserved() });
        }
        self.last = stamp;
        Ok(stamp)
    }
}
