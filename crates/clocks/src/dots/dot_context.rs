//! Causal contexts: a version vector plus the events that arrived out of order.
//!
//! This is a "version vector with exceptions" (Malkhi and Terry 2005), which stores the runs of
//! known events (ranges of consecutive counters) beyond each gap:
//! - for each actor, the vector covers the events before the first gap, and the set those after it;
//! - an event that closes a gap moves the now contiguous events from the set to the vector.
//!
//! Invariants:
//! - no run overlaps or adjoins the events that the vector covers, so the representation is
//!   canonical;
//! - the set has at most [`DotSet::RUNS_MAX`] runs;
//! - a failed operation changes nothing.

use core::cmp::Ordering;
use core::fmt;

use super::dot_set::{History, Run, align, combine, compare, spans, write_spans};
use crate::delta::Span;
use crate::dots::DotSet;
use crate::{Causality, ClockError, Dot, VersionVector, kernel};

/// A causal context: a set of dots, compressed into a version vector where it has no gaps.
///
/// Use it when events arrive individually and in any order, as in delta-state CRDTs. It tracks
/// which events were seen, and each actor's next free counter. Contiguous events cost only their
/// entry in [`vector`](Self::vector). A gap of any width costs one run of 16 bytes until it is
/// closed.
///
/// The `crdt` crate uses its own dot set instead. A CRDT merge must never fail, whereas
/// [`merge`](Self::merge) fails above [`DotSet::RUNS_MAX`] runs, which a large replicated set can
/// exceed.
///
/// The order is inclusion, which for contexts without gaps is that of their vectors. It is partial;
/// [`compare`](Self::compare) distinguishes all four relations.
///
/// Space: that of the vector plus that of the set, [`beyond`](Self::beyond). Contexts without gaps
/// are merged and compared as fast as their vectors; with gaps, both take O(actors + runs).
/// Inserting an event takes O(log actors + log runs), or O(actors + runs of the actor) if it opens
/// or closes a gap.
///
/// Sources: Malkhi and Terry, "Concise Version Vectors in WinFS" (2005); Almeida, Shoker and
/// Baquero, "Delta State Replicated Data Types" (2018), section 7.2, for the causal context.
///
/// ```
/// use clocks::dots::DotContext;
/// use clocks::Dot;
///
/// let mut seen = DotContext::new();
/// seen.insert(&Dot::new("a", 1).unwrap())?;
/// seen.insert(&Dot::new("a", 3).unwrap())?;
/// assert_eq!(seen.vector().get(&"a"), 1);
/// assert_eq!(seen.beyond().to_string(), "{a:3-3}");
/// seen.insert(&Dot::new("a", 2).unwrap())?;
/// assert_eq!(seen.vector().get(&"a"), 3);
/// assert!(seen.is_gapless());
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct DotContext<A> {
    vector: VersionVector<A>,
    beyond: DotSet<A>,
}

impl<A> DotContext<A> {
    /// Creates an empty context.
    ///
    /// ```
    /// assert!(clocks::dots::DotContext::<u64>::new().is_empty());
    /// ```
    #[must_use]
    pub const fn new() -> Self {
        Self { vector: VersionVector::new(), beyond: DotSet::new() }
    }

    /// The events before the first gap of each actor.
    ///
    /// ```
    /// use clocks::dots::DotContext;
    /// use clocks::Dot;
    ///
    /// let mut seen = DotContext::new();
    /// seen.insert(&Dot::new("a", 2).unwrap())?;
    /// assert!(seen.vector().is_empty());
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub const fn vector(&self) -> &VersionVector<A> {
        &self.vector
    }

    /// The events after the first gap of each actor.
    ///
    /// ```
    /// assert!(clocks::dots::DotContext::<u64>::new().beyond().is_empty());
    /// ```
    #[must_use]
    pub const fn beyond(&self) -> &DotSet<A> {
        &self.beyond
    }

    /// Whether no actor has a gap: every event up to its last known one is known. O(1).
    ///
    /// ```
    /// assert!(clocks::dots::DotContext::<u64>::new().is_gapless());
    /// ```
    #[must_use]
    pub const fn is_gapless(&self) -> bool {
        self.beyond.is_empty()
    }

    /// Whether the context contains no event. O(1).
    ///
    /// ```
    /// assert!(clocks::dots::DotContext::<u64>::default().is_empty());
    /// ```
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.vector.is_empty() && self.beyond.is_empty()
    }
}

impl<A: Ord + Clone> DotContext<A> {
    /// The dot that follows the highest known event of `actor`, regardless of gaps. Does not modify
    /// the context. O(log actors).
    ///
    /// # Errors
    ///
    /// [`ClockError::CounterExhausted`] if the last known event is number [`u64::MAX`].
    ///
    /// ```
    /// use clocks::dots::DotContext;
    /// use clocks::Dot;
    ///
    /// let mut seen = DotContext::new();
    /// seen.insert(&Dot::new("a", 4).unwrap())?;
    /// assert_eq!(seen.next_dot(&"a")?.number(), 5);
    /// assert_eq!(seen.next_dot(&"b")?.number(), 1);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn next_dot(&self, actor: &A) -> Result<Dot<A>, ClockError> {
        let last = self.beyond.runs_of(actor).last();
        let last = last.map_or_else(|| self.vector.get(actor), |run| run.last);
        kernel::next(actor.clone(), last)
    }

    /// Inserts and returns the [`next_dot`](Self::next_dot) of `actor`.
    ///
    /// # Errors
    ///
    /// The same as for [`next_dot`](Self::next_dot). The context is then unchanged.
    ///
    /// ```
    /// let mut context = clocks::dots::DotContext::new();
    /// assert_eq!(context.tick(&"a")?.number(), 1);
    /// assert_eq!(context.tick(&"a")?.number(), 2);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn tick(&mut self, actor: &A) -> Result<Dot<A>, ClockError> {
        let dot = self.next_dot(actor)?;
        // The dot directly follows a known event, so it never needs a new run.
        self.insert(&dot)?;
        Ok(dot)
    }

    /// Inserts an event, and returns whether it is new.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyRuns`] if the event needs a new run and the set is at its limit. The
    /// context is then unchanged.
    ///
    /// ```
    /// use clocks::dots::DotContext;
    /// use clocks::Dot;
    ///
    /// let mut seen = DotContext::new();
    /// let dot = Dot::new("a", u64::MAX).unwrap();
    /// assert_eq!((seen.insert(&dot)?, seen.insert(&dot)?), (true, false));
    /// assert_eq!(seen.beyond().runs(), 1);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn insert(&mut self, dot: &Dot<A>) -> Result<bool, ClockError> {
        self.insert_run(&dot.actor, dot.into())
    }

    /// Inserts a range of events, and returns whether any is new.
    ///
    /// # Errors
    ///
    /// The same as for [`insert`](Self::insert).
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotContext;
    ///
    /// let mut seen = DotContext::new();
    /// seen.insert_span(&Span::new("a", 3, 9).unwrap())?;
    /// seen.insert_span(&Span::new("a", 0, 5).unwrap())?;
    /// assert_eq!(seen.vector().get(&"a"), 9);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn insert_span(&mut self, span: &Span<A>) -> Result<bool, ClockError> {
        self.insert_run(&span.actor, span.into())
    }

    /// Whether the event is known.
    ///
    /// ```
    /// use clocks::dots::DotContext;
    /// use clocks::Dot;
    ///
    /// let mut seen = DotContext::new();
    /// seen.insert(&Dot::new("a", 3).unwrap())?;
    /// assert!(seen.contains(&Dot::new("a", 3).unwrap()));
    /// assert!(!seen.contains(&Dot::new("a", 2).unwrap()));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn contains(&self, dot: &Dot<A>) -> bool {
        self.vector.contains(dot) || self.beyond.contains(dot)
    }

    /// Sets this context to the union with `other`, and returns whether it changed.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyRuns`]. The context is then unchanged.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotContext;
    ///
    /// let (mut a, mut b) = (DotContext::new(), DotContext::new());
    /// a.insert_span(&Span::new("x", 2, 4).unwrap())?;
    /// b.insert_span(&Span::new("x", 0, 2).unwrap())?;
    /// assert!(a.merge(&b)?);
    /// assert_eq!(a.vector().get(&"x"), 4);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn merge(&mut self, other: &Self) -> Result<bool, ClockError> {
        if self.is_gapless() && other.is_gapless() {
            return Ok(self.vector.merge(&other.vector));
        }
        if matches!(self.compare(other), Causality::Equal | Causality::After) {
            return Ok(false);
        }
        *self = Self::combined(self.histories(), other.histories(), either)?;
        Ok(true)
    }

    /// Overwrites this context with the union of `left` and `right`.
    ///
    /// The allocation of the vector is reused where there are no gaps.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyRuns`]. The context is then unchanged.
    ///
    /// ```
    /// use clocks::dots::DotContext;
    /// use clocks::VersionVector;
    ///
    /// let left = DotContext::from(VersionVector::from_pairs([("a", 2)])?);
    /// let right = DotContext::from(VersionVector::from_pairs([("b", 1)])?);
    /// let mut out = DotContext::new();
    /// out.join_into(&left, &right)?;
    /// assert_eq!(out.vector().to_string(), "{a:2, b:1}");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn join_into(&mut self, left: &Self, right: &Self) -> Result<(), ClockError> {
        if left.is_gapless() && right.is_gapless() {
            self.vector.join_into(&left.vector, &right.vector);
            self.beyond = DotSet::new();
        } else {
            *self = Self::combined(left.histories(), right.histories(), either)?;
        }
        Ok(())
    }

    /// Sets this context to the intersection with `other`, and returns whether it changed.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyRuns`]: two contexts can have more runs in common than either has. The
    /// context is then unchanged.
    ///
    /// ```
    /// use clocks::dots::DotContext;
    /// use clocks::VersionVector;
    ///
    /// let mut context = DotContext::from(VersionVector::from_pairs([("a", 2), ("b", 1)])?);
    /// assert!(context.meet(&DotContext::from(VersionVector::from_pairs([("a", 1)])?))?);
    /// assert_eq!(context.to_string(), "{a:1-1}");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn meet(&mut self, other: &Self) -> Result<bool, ClockError> {
        if self.is_gapless() && other.is_gapless() {
            return Ok(self.vector.meet(&other.vector));
        }
        let intersection =
            Self::combined(self.histories(), other.histories(), |left, right| left && right)?;
        let has_changed = intersection != *self;
        *self = intersection;
        Ok(has_changed)
    }

    /// The events of this context that are not in `base`.
    ///
    /// Unlike a [`Delta`](crate::delta::Delta), the result implies no earlier events, so any
    /// context can [`apply`](Self::apply) it.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyRuns`]: for instance if `base` is empty and there are more actors than
    /// runs are allowed. Send the whole context instead.
    ///
    /// ```
    /// use clocks::dots::DotContext;
    /// use clocks::VersionVector;
    ///
    /// let context = DotContext::from(VersionVector::from_pairs([("a", 5)])?);
    /// let base = DotContext::from(VersionVector::from_pairs([("a", 3)])?);
    /// let delta = context.diff(&base)?;
    /// assert_eq!(delta.to_string(), "{a:4-5}");
    /// let mut late = DotContext::new();
    /// late.apply(&delta)?;
    /// assert_eq!(late.to_string(), "{a:4-5}");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn diff(&self, base: &Self) -> Result<DotSet<A>, ClockError> {
        let mut set = DotSet::new();
        combine(
            self.histories(),
            base.histories(),
            |left, right| left && !right,
            |actor, runs| set.push(actor.clone(), runs.to_vec()),
        )?;
        Ok(set)
    }

    /// Inserts a set of events, and returns whether any is new. Sets may be applied in any order,
    /// and repeatedly.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyRuns`]. The context is then unchanged.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::{DotContext, DotSet};
    ///
    /// let mut seen = DotContext::new();
    /// assert!(seen.apply(&DotSet::from_spans(Span::new("a", 0, 3))?)?);
    /// assert_eq!(seen.vector().get(&"a"), 3);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn apply(&mut self, delta: &DotSet<A>) -> Result<bool, ClockError> {
        let order = compare(self.histories(), delta.histories());
        if matches!(order, Causality::Equal | Causality::After) {
            return Ok(false);
        }
        *self = Self::combined(self.histories(), delta.histories(), either)?;
        Ok(true)
    }

    /// Compares this context with `other`: `Before` if `other` contains all its events and more.
    ///
    /// ```
    /// use clocks::dots::DotContext;
    /// use clocks::{Causality, Dot};
    ///
    /// let (mut a, mut b) = (DotContext::new(), DotContext::new());
    /// a.insert(&Dot::new("x", 1).unwrap())?;
    /// b.insert(&Dot::new("x", 2).unwrap())?;
    /// assert_eq!(a.compare(&b), Causality::Concurrent);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn compare(&self, other: &Self) -> Causality {
        if self.is_gapless() && other.is_gapless() {
            self.vector.compare(&other.vector)
        } else {
            compare(self.histories(), other.histories())
        }
    }

    /// Whether this context happened before `other`: the same as `self < other`.
    ///
    /// ```
    /// let (a, mut b) = (clocks::dots::DotContext::new(), clocks::dots::DotContext::new());
    /// b.tick(&"x")?;
    /// assert!(a.happened_before(&b));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn happened_before(&self, other: &Self) -> bool {
        self.compare(other) == Causality::Before
    }

    /// Whether the two contexts are concurrent: each contains an event that the other lacks.
    ///
    /// ```
    /// let (mut a, mut b) = (clocks::dots::DotContext::new(), clocks::dots::DotContext::new());
    /// a.tick(&"x")?;
    /// b.tick(&"y")?;
    /// assert!(a.is_concurrent(&b));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn is_concurrent(&self, other: &Self) -> bool {
        self.compare(other) == Causality::Concurrent
    }

    /// All events as spans, sorted by actor, then by counter.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotContext;
    /// use clocks::Dot;
    ///
    /// let mut seen = DotContext::new();
    /// seen.insert(&Dot::new("a", 1).unwrap())?;
    /// seen.insert(&Dot::new("a", 3).unwrap())?;
    /// let spans = [Span::new(&"a", 0, 1), Span::new(&"a", 2, 3)];
    /// assert!(seen.spans().eq(spans.into_iter().flatten()));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn spans(&self) -> impl Iterator<Item = Span<&A>> + '_ {
        spans(self.histories())
    }

    /// Assembles a context, or returns `None` if a run overlaps or adjoins the vector's events.
    pub(crate) fn from_parts(vector: VersionVector<A>, beyond: DotSet<A>) -> Option<Self> {
        let mut histories = beyond.histories();
        let is_beyond = histories.all(|(actor, history)| {
            let first = history.runs.first();
            first.is_some_and(|run| run.after > vector.get(actor))
        });
        drop(histories);
        is_beyond.then_some(Self { vector, beyond })
    }

    fn insert_run(&mut self, actor: &A, run: Run) -> Result<bool, ClockError> {
        let known = self.vector.get(actor);
        if run.after > known {
            return self.beyond.insert_run(actor, run);
        }
        if run.last <= known {
            return Ok(false);
        }

        // The run extends the vector, and may close the gap before runs in `beyond`.
        let reached = self.beyond.take_up_to(actor, run.last);
        if let Some(dot) = Dot::new(actor, reached) {
            self.vector.witness(dot.map(A::clone));
        }
        Ok(true)
    }

    fn histories(&self) -> impl Iterator<Item = (&A, History<'_>)> {
        let rows = align(self.vector.iter(), self.beyond.histories());
        rows.map(|(actor, known, beyond)| {
            let known = known.unwrap_or(0);
            let runs = beyond.unwrap_or_default().runs;
            (actor, History { known, runs })
        })
    }

    fn combined<'a>(
        left: impl Iterator<Item = (&'a A, History<'a>)>,
        right: impl Iterator<Item = (&'a A, History<'a>)>,
        keep: fn(bool, bool) -> bool,
    ) -> Result<Self, ClockError>
    where
        A: 'a,
    {
        let (mut dots, mut beyond) = (alloc::vec::Vec::new(), DotSet::new());
        combine(left, right, keep, |actor, runs| {
            // A run that starts at the first event belongs in the vector.
            let (first, others) = match runs {
                [Run { after: 0, last }, others @ ..] => (*last, others),
                _ => (0, runs),
            };
            dots.extend(Dot::new(actor, first).map(|dot| dot.map(A::clone)));

            if others.is_empty() {
                return Ok(());
            }
            beyond.push(actor.clone(), others.to_vec())
        })?;

        let vector = VersionVector::from_sorted(dots.into_iter());
        Ok(Self { vector, beyond })
    }
}

const fn either(left: bool, right: bool) -> bool {
    left || right
}

/// Creates a gapless context with the events of the vector.
impl<A> From<VersionVector<A>> for DotContext<A> {
    fn from(vector: VersionVector<A>) -> Self {
        let beyond = DotSet::new();
        Self { vector, beyond }
    }
}

impl<A> Default for DotContext<A> {
    fn default() -> Self {
        Self::new()
    }
}

/// Set inclusion: `None` if each context contains an event that the other lacks.
impl<A: Ord + Clone> PartialOrd for DotContext<A> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.compare(other).ordering()
    }
}

impl<A: fmt::Debug> fmt::Debug for DotContext<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DotContext")
            .field("vector", &self.vector)
            .field("beyond", &self.beyond)
            .finish()
    }
}

/// The spans, such as `{a:1-3, a:5-5, b:1-1}`.
impl<A: Ord + Clone + fmt::Display> fmt::Display for DotContext<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_spans(self.spans(), f)
    }
}
