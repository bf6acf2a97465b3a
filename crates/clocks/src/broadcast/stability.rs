//! Causal stability: finds the events that every member has seen, which can be garbage-collected.
//!
//! For the members of a roster:
//! - a *report* is a clock that a member is known to have reached. Reports are joined, so late and
//!   duplicate ones are harmless;
//! - the *stable cut* is the meet of the reports of all remaining members. A member that never
//!   reported counts as having seen nothing;
//! - a member that has left, with an announced final count, need not report.
//!
//! Source: Wuu and Bernstein, "Efficient Solutions to the Replicated Log and Dictionary Problems"
//! (1984), section 3.
//!
//! Invariants:
//! - no report exceeds the final count of a departed actor;
//! - at least one member remains, unless the roster is empty;
//! - within an epoch the cut never decreases if the reports are truthful.

use alloc::vec::Vec;
use core::fmt;

use crate::specialized::MatrixClock;
use crate::{ClockError, Dot, Roster, Succession, VectorClock};

/// Tracks causal stability: the latest reported clock of each member, and which members have left.
///
/// Unlike a [`MatrixClock`], it is not sent to peers. It uses only direct reports, such as the
/// timestamps on ordinary messages.
///
/// A member that crashes without leaving blocks the cut. This is intentional: the other members
/// must agree that it has left, and on its final event count.
///
/// Space: 8 bytes per pair of members. A roster with more than [`SLOTS_MAX`](Self::SLOTS_MAX)
/// members is not supported, and so cannot retire any. [`report`](Self::report) is O(slots), and
/// [`cut`](Self::cut) is O(slots²).
///
/// ```
/// use clocks::broadcast::Stability;
/// use clocks::{Dot, Roster};
///
/// let roster = Roster::new(1, ["a", "b"])?;
/// let (mut a, mut b) = (roster.clock(), roster.clock());
/// let mut stability = Stability::new(roster)?;
/// let write = a.send(0)?.clone();
/// stability.report(&"a", &write)?;
/// assert!(!stability.cut().contains(Dot::new(0, 1).unwrap()), "b may not have seen it");
///
/// b.receive(1, &write)?;
/// stability.report(&"b", &b)?;
/// assert!(stability.cut().contains(Dot::new(0, 1).unwrap()));
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stability<A> {
    roster: Roster<A>,
    /// The latest reported clock of each member, indexed by slot.
    reports: Vec<VectorClock>,
    /// The final event count of each departed member, indexed by slot.
    final_counts: Vec<Option<u64>>,
}

impl<A: Ord> Stability<A> {
    /// Creates a tracker with no reports. O(slots²).
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManySlots`] above [`SLOTS_MAX`](Self::SLOTS_MAX).
    ///
    /// ```
    /// use clocks::broadcast::Stability;
    /// use clocks::Roster;
    ///
    /// let stability = Stability::new(Roster::new(1, ["a", "b"])?)?;
    /// assert_eq!(stability.cut().clock().as_slice(), [0, 0]);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn new(roster: Roster<A>) -> Result<Self, ClockError> {
        MatrixClock::check_width(roster.actors().len())?;
        let members = roster.actors().iter();
        let reports = members.map(|_| roster.clock()).collect();
        let final_counts = roster.actors().iter().map(|_| None).collect();
        Ok(Self { roster, reports, final_counts })
    }

    /// Records that `member` has reached `clock`, and returns whether that was new. O(slots), no
    /// allocation.
    ///
    /// A report that is late, repeated or older than another changes nothing. A report of a member
    /// that has left is recorded, but no longer counts.
    ///
    /// # Errors
    ///
    /// [`ClockError::UnknownActor`]; [`ClockError::EpochMismatch`] for a clock of another epoch;
    /// [`ClockError::UnknownSlot`] if it has events beyond the roster; [`ClockError::BeyondLast`]
    /// if it has events of a member after that member left. Nothing is then recorded.
    ///
    /// ```
    /// use clocks::broadcast::Stability;
    /// use clocks::Roster;
    ///
    /// let roster = Roster::new(1, ["a", "b"])?;
    /// let mut clock = roster.clock();
    /// let early = clock.clone();
    /// clock.tick(0)?;
    /// let mut stability = Stability::new(roster)?;
    /// assert_eq!(stability.report(&"a", &clock)?, true);
    /// assert_eq!(stability.report(&"a", &early)?, false);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn report(&mut self, member: &A, clock: &VectorClock) -> Result<bool, ClockError> {
        let slot = self.roster.slot(member).ok_or(ClockError::UnknownActor)?;
        self.report_slot(slot, clock)
    }

    /// Records every row of a matrix clock as a report, and returns whether any was new. O(slots²).
    ///
    /// # Errors
    ///
    /// As for [`report`](Self::report), and [`ClockError::WidthMismatch`]. Nothing is then
    /// recorded.
    ///
    /// ```
    /// use clocks::broadcast::Stability;
    /// use clocks::specialized::MatrixClock;
    /// use clocks::Roster;
    ///
    /// let roster = Roster::new(1, ["a", "b"])?;
    /// let (mut a, mut b) = (MatrixClock::of(&roster, &"a")?, MatrixClock::of(&roster, &"b")?);
    /// b.receive(a.send()?)?;
    /// let mut stability = Stability::new(roster)?;
    /// assert!(stability.report_matrix(&b)?);
    /// assert_eq!(stability.cut().clock().as_slice(), [1, 0]);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn report_matrix(&mut self, matrix: &MatrixClock) -> Result<bool, ClockError> {
        let (own, other) = (self.roster.epoch(), matrix.epoch());
        if own != other {
            return Err(ClockError::EpochMismatch { own, other });
        }
        let (own, other) = (self.reports.len(), matrix.slots());
        if own != other {
            return Err(ClockError::WidthMismatch { own, other });
        }
        // The local row dominates the others, so checking it covers them all.
        self.check_final_counts(matrix.clock())?;

        let mut is_new = false;
        for (slot, row) in matrix.rows().enumerate() {
            is_new |= self.report_slot(slot, row)?;
        }
        Ok(is_new)
    }

    /// Records that `member` has left after its event number `last`, 0 if it had none, and returns
    /// whether that was new. O(slots).
    ///
    /// The member need not report any more, and can be [retired](Roster::retire) once all remaining
    /// members have seen its events. All members must agree on `last`, as they do on the roster.
    /// For a crashed member, they agree on the highest counter that any of them has seen, and
    /// accept no later event from it.
    ///
    /// # Errors
    ///
    /// [`ClockError::UnknownActor`]; [`ClockError::LeftAlready`] if it left with another count;
    /// [`ClockError::BeyondLast`] if a later event of it was reported; [`ClockError::LastMember`]
    /// if no member would remain. Nothing is then recorded.
    ///
    /// ```
    /// use clocks::broadcast::Stability;
    /// use clocks::{ClockError, Roster};
    ///
    /// let mut stability = Stability::new(Roster::new(1, ["a", "b"])?)?;
    /// assert_eq!(stability.leave(&"b", 7)?, true);
    /// assert_eq!(stability.leave(&"b", 7)?, false);
    /// assert_eq!(stability.leave(&"b", 8), Err(ClockError::LeftAlready { last: 7 }));
    /// # Ok::<(), ClockError>(())
    /// ```
    pub fn leave(&mut self, member: &A, last: u64) -> Result<bool, ClockError> {
        let slot = self.roster.slot(member).ok_or(ClockError::UnknownActor)?;
        let is_new = self.check_leave(slot, last)?;
        if let Some(entry) = self.final_counts.get_mut(slot) {
            *entry = Some(last);
        }
        Ok(is_new)
    }

    /// Converts the state to the next epoch, keeping the reports of remaining members and all
    /// pending departures. O(slots²).
    ///
    /// An actor that `next` retired counts as having left, even if that was not recorded before.
    ///
    /// # Errors
    ///
    /// - [`ClockError::EpochMismatch`] if the previous epoch of `next` is not the current epoch.
    /// - [`ClockError::RosterMismatch`] if the epochs match, but `next` was not derived from the
    ///   current roster.
    /// - [`ClockError::TooManySlots`] above [`SLOTS_MAX`](Self::SLOTS_MAX).
    /// - Any error of [`leave`](Self::leave) for the retired actor, such as
    ///   [`ClockError::LeftAlready`] if it left with a different final count.
    /// - Any error of [`Roster::carry_forward`].
    ///
    /// ```
    /// use clocks::broadcast::Stability;
    /// use clocks::Roster;
    ///
    /// let roster = Roster::new(1, ["a", "b"])?;
    /// let mut stability = Stability::new(roster.clone())?;
    /// let mut clock = roster.clock();
    /// clock.tick(0)?;
    /// stability.report(&"a", &clock)?;
    /// let next = roster.admit("c")?;
    /// let stability = stability.carry_forward(next)?;
    /// assert_eq!(stability.heard(&"a").unwrap().as_slice(), [1, 0, 0]);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn carry_forward(&self, next: Roster<A>) -> Result<Self, ClockError> {
        next.check_follows(&self.roster)?;
        if let Succession::Retired { actor, last } = next.succession() {
            let slot = self.roster.slot(actor).ok_or(ClockError::UnknownActor)?;
            self.check_leave(slot, *last)?;
        }

        let mut carried = Self::new(next)?;
        for (slot, actor) in self.roster.actors().iter().enumerate() {
            let Some(new) = carried.roster.slot(actor) else {
                continue;
            };

            let last = self.final_counts.get(slot).copied().flatten();
            if let Some(entry) = carried.final_counts.get_mut(new) {
                *entry = last;
            }

            // The last report of a member that has left no longer counts, and may lag.
            if let (None, Some(report)) = (last, self.reports.get(slot)) {
                let report = carried.roster.carry_forward(report)?;
                carried.report_slot(new, &report)?;
            }
        }
        Ok(carried)
    }

    /// The last known clock of a member; `None` if it is not in the roster.
    #[must_use]
    pub fn heard(&self, member: &A) -> Option<&VectorClock> {
        self.reports.get(self.roster.slot(member)?)
    }
}

impl<A> Stability<A> {
    /// The maximum number of members, as for [`MatrixClock`]: 1,024 (8 MiB of reports).
    pub const SLOTS_MAX: usize = MatrixClock::SLOTS_MAX;

    /// The stable cut: the events that every remaining member has reported seeing. O(slots²).
    ///
    /// ```
    /// use clocks::broadcast::Stability;
    /// use clocks::Roster;
    ///
    /// let roster = Roster::new(4, ["a", "b"])?;
    /// let stability = Stability::new(roster)?;
    /// let cut = stability.cut();
    /// assert_eq!((cut.epoch(), cut.clock().is_empty()), (4, true));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn cut(&self) -> StableCut<'_, A> {
        StableCut {
            roster: &self.roster,
            clock: meet(self.roster.clock(), self.remaining()),
            final_counts: self.final_counts.clone(),
        }
    }

    /// The roster of the tracked members.
    #[must_use]
    pub const fn roster(&self) -> &Roster<A> {
        &self.roster
    }

    fn remaining(&self) -> impl Iterator<Item = &VectorClock> {
        let members = self.reports.iter().zip(&self.final_counts);
        members.filter_map(|(report, last)| last.is_none().then_some(report))
    }

    /// Validates the departure of the member in `slot` after event `last`, and returns whether it
    /// is new.
    fn check_leave(&self, slot: usize, last: u64) -> Result<bool, ClockError> {
        match self.final_counts.get(slot).copied().flatten() {
            Some(known) if known == last => return Ok(false),
            Some(known) => return Err(ClockError::LeftAlready { last: known }),
            None => {}
        }

        let claimed = self.reports.iter().map(|report| report.get(slot)).max();
        if let Some(counter) = claimed.filter(|&counter| counter > last) {
            return Err(ClockError::BeyondLast { counter, last });
        }
        if self.remaining().count() == 1 {
            return Err(ClockError::LastMember);
        }
        Ok(true)
    }

    fn report_slot(&mut self, slot: usize, clock: &VectorClock) -> Result<bool, ClockError> {
        let slots = self.reports.len();
        self.check_final_counts(clock)?;
        let report = self.reports.get_mut(slot);
        report.ok_or(ClockError::UnknownSlot { slot, slots })?.merge(clock)
    }

    /// Rejects a clock that exceeds the final event count of a departed member.
    fn check_final_counts(&self, clock: &VectorClock) -> Result<(), ClockError> {
        if clock.epoch() != self.roster.epoch() {
            let (own, other) = (self.roster.epoch(), clock.epoch());
            return Err(ClockError::EpochMismatch { own, other });
        }

        for (last, counter) in self.final_counts.iter().zip(clock.as_slice()) {
            if let Some(last) = *last
                && *counter > last
            {
                let counter = *counter;
                return Err(ClockError::BeyondLast { counter, last });
            }
        }
        Ok(())
    }
}

/// The events that every remaining member of an epoch has seen.
///
/// Only [`Stability::cut`] creates one, and it is tied to its roster. It is therefore proof that
/// its events can be garbage-collected, and that [`Roster::retire`] may remove the departed actors
/// of that roster. It is not sent to peers, which derive their own cut from reports.
///
/// Space: 24 bytes per slot.
///
/// ```
/// use clocks::broadcast::Stability;
/// use clocks::{Dot, Roster};
///
/// let stability = Stability::new(Roster::new(1, ["a"])?)?;
/// let cut = stability.cut();
/// assert!(!cut.contains(Dot::new(0, 1).unwrap()));
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StableCut<'a, A> {
    roster: &'a Roster<A>,
    clock: VectorClock,
    final_counts: Vec<Option<u64>>,
}

impl<'a, A> StableCut<'a, A> {
    /// Whether every remaining member has seen the event, so that state kept for it may be dropped.
    /// O(1).
    #[must_use]
    pub fn contains(&self, dot: Dot<usize>) -> bool {
        self.clock.contains(dot)
    }

    /// The cut as a vector clock.
    #[must_use]
    pub const fn clock(&self) -> &VectorClock {
        &self.clock
    }

    /// The roster that defines the cut's slots.
    #[must_use]
    pub const fn roster(&self) -> &'a Roster<A> {
        self.roster
    }

    /// The epoch of the cut.
    #[must_use]
    pub const fn epoch(&self) -> u64 {
        self.clock.epoch()
    }

    /// The number of events that the actor in `slot` had when it left; `None` if it is still a
    /// member.
    #[must_use]
    pub fn last(&self, slot: usize) -> Option<u64> {
        self.final_counts.get(slot).copied().flatten()
    }
}

/// The counters, such as `[1, 0, 4]`.
impl<A> fmt::Display for StableCut<'_, A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.clock.fmt(f)
    }
}

/// The meet of clocks of one epoch and width; `empty` if there are none.
pub(crate) fn meet<'a>(
    empty: VectorClock,
    mut clocks: impl Iterator<Item = &'a VectorClock>,
) -> VectorClock {
    let Some(first) = clocks.next() else {
        return empty;
    };

    let mut cut = first.clone();
    for clock in clocks {
        // Unreachable, because all clocks share an epoch. The empty cut is the safe fallback.
        if cut.meet(clock).is_err() {
            return empty;
        }
    }
    cut
}
