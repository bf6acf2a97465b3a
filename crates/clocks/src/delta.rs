//! Clock deltas: the events that one clock contains and another does not.
//!
//! A delta has one span per actor, covering the counters in `after + 1..=last`. Because each span
//! states where it starts, a lost delta is detected as a gap. Applying a delta is a merge, so it is
//! idempotent.

use alloc::vec::Vec;
use core::fmt;
use core::num::NonZeroU64;

use crate::ClockError;
use crate::text::{Form, Name};

/// A range of consecutive events of one actor, with counters in `after + 1..=last`.
///
/// Never empty: `after` is below [`last`](Self::last).
///
/// ```
/// use clocks::delta::Span;
///
/// let span = Span::new("a", 3, 5).expect("two events");
/// assert_eq!((span.len(), span.last()), (2, 5));
/// assert_eq!(span.to_string(), "a:4-5");
/// assert_eq!(Span::new("a", 5, 5), None);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Span<A> {
    // The derived order follows the field order: the actor must stay first.
    /// The actor of the events.
    pub actor: A,
    after: u64,
    last: NonZeroU64,
}

impl<A> Span<A> {
    /// Creates the span `after + 1..=last` of `actor`, or returns `None` if it is empty.
    ///
    /// ```
    /// use clocks::delta::Span;
    ///
    /// assert!(Span::new("a", 3, 4).is_some());
    /// assert!(Span::new("a", 4, 4).is_none());
    /// ```
    #[must_use]
    pub fn new(actor: A, after: u64, last: u64) -> Option<Self> {
        let last = NonZeroU64::new(last).filter(|last| after < last.get())?;
        Some(Self { actor, after, last })
    }

    /// The counter of the event just before the span, or 0 if the span starts at the first event.
    ///
    /// ```
    /// assert_eq!(clocks::delta::Span::new("a", 3, 5).unwrap().after(), 3);
    /// ```
    #[must_use]
    pub const fn after(&self) -> u64 {
        self.after
    }

    /// The counter of the span's last event.
    ///
    /// ```
    /// assert_eq!(clocks::delta::Span::new("a", 3, 5).unwrap().last(), 5);
    /// ```
    #[must_use]
    pub const fn last(&self) -> u64 {
        self.last.get()
    }

    /// The number of events, at least 1.
    ///
    /// ```
    /// assert_eq!(clocks::delta::Span::new("a", 3, 5).unwrap().len(), 2);
    /// ```
    #[must_use]
    #[expect(clippy::len_without_is_empty, reason = "a span is never empty")]
    pub const fn len(&self) -> u64 {
        self.last.get().saturating_sub(self.after)
    }

    /// Maps the actor.
    #[must_use]
    pub(crate) fn map<B>(self, rename: impl FnOnce(A) -> B) -> Span<B> {
        Span { actor: rename(self.actor), after: self.after, last: self.last }
    }

    pub(crate) const fn last_nonzero(&self) -> NonZeroU64 {
        self.last
    }

    /// Rejects a span that would leave a gap after the first `known` events.
    pub(crate) const fn check_follows(&self, known: u64) -> Result<(), ClockError> {
        if self.after > known {
            let after = self.after;
            return Err(ClockError::DeltaGap { after, known });
        }
        Ok(())
    }
}

/// `actor:first-last`.
impl<A: fmt::Display> fmt::Display for Span<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let first = self.after.saturating_add(1);
        write!(f, "{}:{first}-{}", Name(&self.actor, Form::Span), self.last)
    }
}

/// A delta: the events of one [`VectorClock`](crate::VectorClock) that another clock of the same
/// epoch lacks.
///
/// [`VectorClock::diff`](crate::VectorClock::diff) creates it, and
/// [`VectorClock::apply`](crate::VectorClock::apply) applies it. It is not a clock and has no
/// order. Space: 24 bytes per actor with new events.
///
/// ```
/// use clocks::VectorClock;
///
/// let base = VectorClock::from_counters(&[3, 1])?;
/// let delta = VectorClock::from_counters(&[3, 4])?.diff(&base)?;
/// assert_eq!(delta.spans().len(), 1);
/// assert_eq!(delta.spans()[0].to_string(), "1:2-4");
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct VectorDelta {
    epoch: u64,
    spans: Vec<Span<usize>>,
}

impl VectorDelta {
    /// The spans must be in strictly increasing order of their slots.
    pub(crate) fn new(epoch: u64, spans: Vec<Span<usize>>) -> Self {
        debug_assert!(spans.is_sorted_by(|a, b| a.actor < b.actor), "spans are sorted by slot");
        Self { epoch, spans }
    }

    /// The events in `own` that are not in `base`. Missing entries of `base` count as zero.
    pub(crate) fn between(epoch: u64, own: &[u64], base: &[u64]) -> Self {
        let spans = own.iter().enumerate().filter_map(|(slot, &counter)| {
            let after = base.get(slot).copied().unwrap_or(0);
            Span::new(slot, after, counter)
        });
        Self::new(epoch, spans.collect())
    }

    /// Applies the delta to the counters of a clock in `epoch`, and returns whether any changed. On
    /// error, the counters are unchanged.
    pub(crate) fn apply_to(&self, epoch: u64, counters: &mut [u64]) -> Result<bool, ClockError> {
        let mut has_changed = false;
        for span in self.spans_for(epoch, counters)? {
            if let Some(own) = counters.get_mut(span.actor)
                && *own < span.last()
            {
                *own = span.last();
                has_changed = true;
            }
        }
        Ok(has_changed)
    }

    /// The spans, if all of them can be applied to these counters.
    pub(crate) fn spans_for(
        &self,
        epoch: u64,
        counters: &[u64],
    ) -> Result<&[Span<usize>], ClockError> {
        if self.epoch != epoch {
            let (own, other) = (epoch, self.epoch);
            return Err(ClockError::EpochMismatch { own, other });
        }

        let slots = counters.len();
        for span in &self.spans {
            let slot = span.actor;
            let known = counters.get(slot).copied();
            span.check_follows(known.ok_or(ClockError::UnknownSlot { slot, slots })?)?;
        }
        Ok(&self.spans)
    }

    /// The epoch of the two clocks.
    ///
    /// ```
    /// let clock = clocks::VectorClock::from_counters(&[2])?.with_epoch(7);
    /// assert_eq!(clock.diff(&clock)?.epoch(), 7);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub const fn epoch(&self) -> u64 {
        self.epoch
    }

    /// The new events, in slot order, at most one span per slot.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::VectorClock;
    ///
    /// let delta = VectorClock::from_counters(&[0, 2])?.diff(&VectorClock::new(2)?)?;
    /// assert!(delta.spans().iter().copied().eq(Span::new(1, 0, 2)));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn spans(&self) -> &[Span<usize>] {
        &self.spans
    }

    /// Whether there is no new event.
    ///
    /// ```
    /// assert!(clocks::delta::VectorDelta::default().is_empty());
    /// ```
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }
}

/// A delta: the events of one [`VersionVector`](crate::VersionVector) that another lacks.
///
/// [`VersionVector::diff`](crate::VersionVector::diff) creates it, and
/// [`VersionVector::apply`](crate::VersionVector::apply) applies it. It is not a clock and has no
/// order. Space: the actor plus 16 bytes, per actor with new events.
///
/// ```
/// use clocks::VersionVector;
///
/// let base = VersionVector::from_pairs([("a", 3), ("b", 1)])?;
/// let delta = VersionVector::from_pairs([("a", 3), ("b", 4)])?.diff(&base);
/// assert_eq!(delta.spans().len(), 1);
/// assert_eq!(delta.spans()[0].to_string(), "b:2-4");
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Delta<A> {
    spans: Vec<Span<A>>,
}

impl<A: Ord> Delta<A> {
    /// The spans must be in strictly increasing order of their actors.
    pub(crate) fn new(spans: Vec<Span<A>>) -> Self {
        debug_assert!(spans.is_sorted_by(|a, b| a.actor < b.actor), "spans are sorted by actor");
        Self { spans }
    }
}

impl<A> Delta<A> {
    #[cfg(feature = "serde")]
    pub(crate) fn into_spans(self) -> Vec<Span<A>> {
        self.spans
    }

    /// The new events, in actor order, at most one span per actor.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::VersionVector;
    ///
    /// let delta = VersionVector::from_pairs([("a", 2)])?.diff(&VersionVector::new());
    /// assert!(delta.spans().iter().copied().eq(Span::new("a", 0, 2)));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn spans(&self) -> &[Span<A>] {
        &self.spans
    }

    /// Whether there is no new event.
    ///
    /// ```
    /// assert!(clocks::delta::Delta::<u64>::default().is_empty());
    /// ```
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }
}

/// Creates an empty delta.
impl<A> Default for Delta<A> {
    fn default() -> Self {
        Self { spans: Vec::new() }
    }
}
