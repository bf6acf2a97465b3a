//! Run-length encoded sets of dots.
//!
//! Invariants:
//! - actors are strictly sorted, and each has at least one run;
//! - the runs of an actor are sorted and non-adjacent, so the representation is canonical;
//! - there are at most [`DotSet::RUNS_MAX`] runs;
//! - a failed operation changes nothing.

mod runs;

use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt;

use crate::delta::Span;
use crate::{Causality, ClockError, Dot};
pub(crate) use runs::{History, Run, align, combine, compare, insert, too_many};

/// A set of dots, stored as *runs* of consecutive events of one actor.
///
/// A run takes 16 bytes regardless of its length, so a dot with a huge counter costs only one run.
/// The set is limited to [`RUNS_MAX`](Self::RUNS_MAX) runs, so a peer that sends every second event
/// cannot exhaust memory.
///
/// Because of this limit, [`merge`](Self::merge) can fail, so the `crdt` crate has its own dot set.
/// A CRDT merge must never fail, and a large replicated set can need as many runs as it has
/// elements.
///
/// The order is inclusion: `a < b` means that `b` has every event of `a` and more. It is partial;
/// [`compare`](Self::compare) distinguishes all four relations.
///
/// Space: the name plus 24 bytes per actor, and 16 bytes per run. Operations on two sets are linear
/// in their total number of runs. Operations on one dot take O(log actors + log runs), or
/// O(actors + runs of the actor) if they insert a run.
///
/// Source: Malkhi and Terry, "Concise Version Vectors in WinFS" (2005), for the exceptions that are
/// kept beside a vector; see [`DotContext`](crate::dots::DotContext).
///
/// ```
/// use clocks::dots::DotSet;
/// use clocks::Dot;
///
/// let mut seen = DotSet::new();
/// for number in [1, 2, 5, 3] {
///     seen.insert(&Dot::new("a", number).unwrap())?;
/// }
/// assert_eq!(seen.to_string(), "{a:1-3, a:5-5}");
/// assert!(!seen.contains(&Dot::new("a", 4).unwrap()));
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct DotSet<A> {
    rows: Vec<(A, Vec<Run>)>,
    runs: usize,
}

impl<A> DotSet<A> {
    /// The maximum number of runs: 65,536 (1 MiB).
    pub const RUNS_MAX: usize = runs::RUNS_MAX;

    /// Creates an empty set.
    ///
    /// ```
    /// assert!(clocks::dots::DotSet::<u64>::new().is_empty());
    /// ```
    #[must_use]
    pub const fn new() -> Self {
        Self { rows: Vec::new(), runs: 0 }
    }

    /// The runs, sorted by actor, then by counter.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotSet;
    ///
    /// let set = DotSet::from_spans(Span::new("a", 3, 5))?;
    /// assert!(set.spans().eq(Span::new(&"a", 3, 5)));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn spans(&self) -> impl Iterator<Item = Span<&A>> + '_ {
        spans(self.histories())
    }

    /// The number of runs. O(1).
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotSet;
    ///
    /// assert_eq!(DotSet::from_spans(Span::new("a", 3, 5))?.runs(), 1);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub const fn runs(&self) -> usize {
        self.runs
    }

    /// Whether the set contains no event. O(1).
    ///
    /// ```
    /// assert!(clocks::dots::DotSet::<u64>::default().is_empty());
    /// ```
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.runs == 0
    }

    /// Each actor with its events, in actor order.
    pub(crate) fn histories(&self) -> impl Iterator<Item = (&A, History<'_>)> {
        self.rows.iter().map(|(actor, runs)| {
            let known = 0;
            (actor, History { known, runs })
        })
    }

    /// Appends an actor with its runs. The actor must sort after all existing actors.
    pub(crate) fn push(&mut self, actor: A, runs: Vec<Run>) -> Result<(), ClockError> {
        let total = self.runs.saturating_add(runs.len());
        if total > Self::RUNS_MAX {
            return Err(too_many());
        }
        self.runs = total;
        self.rows.push((actor, runs));
        Ok(())
    }
}

impl<A: Ord + Clone> DotSet<A> {
    /// Creates a set from spans, which may be unsorted and may overlap. O(spans · log spans).
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyRuns`].
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotSet;
    ///
    /// let spans = [Span::new("a", 2, 4), Span::new("a", 0, 2), Span::new("b", 6, 7)];
    /// let set = DotSet::from_spans(spans.into_iter().flatten())?;
    /// assert_eq!(set.to_string(), "{a:1-4, b:7-7}");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn from_spans(spans: impl IntoIterator<Item = Span<A>>) -> Result<Self, ClockError> {
        let mut spans: Vec<Span<A>> = spans.into_iter().collect();
        spans.sort_unstable();

        let mut set = Self::new();
        let mut runs = Vec::new();
        let mut spans = spans.into_iter().peekable();
        while let Some(span) = spans.next() {
            let (after, mut last) = (span.after(), span.last());
            // The spans are sorted by start, so overlapping and adjacent ones are consecutive.
            while let Some(next) =
                spans.next_if(|next| next.actor == span.actor && next.after() <= last)
            {
                last = last.max(next.last());
            }

            runs.push(Run { after, last });
            if spans.peek().is_none_or(|next| next.actor != span.actor) {
                set.push(span.actor, core::mem::take(&mut runs))?;
            }
        }
        Ok(set)
    }

    /// Adds an event, and returns whether it is new.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyRuns`] if the event needs a new run and the set is at its limit. The
    /// set is then unchanged.
    ///
    /// ```
    /// use clocks::dots::DotSet;
    /// use clocks::Dot;
    ///
    /// let mut set = DotSet::new();
    /// let dot = Dot::new("a", u64::MAX).unwrap();
    /// assert_eq!((set.insert(&dot)?, set.insert(&dot)?), (true, false));
    /// assert_eq!(set.runs(), 1);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn insert(&mut self, dot: &Dot<A>) -> Result<bool, ClockError> {
        self.insert_run(&dot.actor, dot.into())
    }

    /// Adds a range of events, and returns whether any is new.
    ///
    /// # Errors
    ///
    /// The same as for [`insert`](Self::insert).
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotSet;
    ///
    /// let mut set = DotSet::new();
    /// assert!(set.insert_span(&Span::new("a", 0, 1 << 40).unwrap())?);
    /// assert_eq!(set.runs(), 1);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn insert_span(&mut self, span: &Span<A>) -> Result<bool, ClockError> {
        self.insert_run(&span.actor, span.into())
    }

    /// Whether the set contains the event.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotSet;
    /// use clocks::Dot;
    ///
    /// let set = DotSet::from_spans(Span::new("a", 3, 5))?;
    /// assert!(set.contains(&Dot::new("a", 4).unwrap()));
    /// assert!(!set.contains(&Dot::new("a", 3).unwrap()));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn contains(&self, dot: &Dot<A>) -> bool {
        let runs = self.runs_of(&dot.actor);
        let run = runs.get(runs.partition_point(|run| run.last < dot.number()));
        run.is_some_and(|run| run.after < dot.number())
    }

    /// Replaces this set with its union with `other`, and returns whether it changed.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyRuns`]. The set is then unchanged.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotSet;
    ///
    /// let mut set = DotSet::from_spans(Span::new("a", 0, 2))?;
    /// assert!(set.merge(&DotSet::from_spans(Span::new("a", 2, 4))?)?);
    /// assert_eq!(set.to_string(), "{a:1-4}");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn merge(&mut self, other: &Self) -> Result<bool, ClockError> {
        if matches!(self.compare(other), Causality::Equal | Causality::After) {
            return Ok(false);
        }
        *self = Self::combined(self, other, |left, right| left || right)?;
        Ok(true)
    }

    /// Overwrites this set with the union of `left` and `right`.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyRuns`]. The set is then unchanged.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotSet;
    ///
    /// let left = DotSet::from_spans(Span::new("a", 0, 2))?;
    /// let right = DotSet::from_spans(Span::new("b", 0, 2))?;
    /// let mut out = DotSet::new();
    /// out.join_into(&left, &right)?;
    /// assert_eq!(out.to_string(), "{a:1-2, b:1-2}");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn join_into(&mut self, left: &Self, right: &Self) -> Result<(), ClockError> {
        *self = Self::combined(left, right, |left, right| left || right)?;
        Ok(())
    }

    /// Replaces this set with its intersection with `other`, and returns whether it changed.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyRuns`]: two sets can have more runs in common than either has. The set
    /// is then unchanged.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotSet;
    ///
    /// let mut set = DotSet::from_spans(Span::new("a", 0, 9))?;
    /// assert!(set.meet(&DotSet::from_spans(Span::new("a", 4, 6))?)?);
    /// assert_eq!(set.to_string(), "{a:5-6}");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn meet(&mut self, other: &Self) -> Result<bool, ClockError> {
        let intersection = Self::combined(self, other, |left, right| left && right)?;
        let has_changed = intersection != *self;
        *self = intersection;
        Ok(has_changed)
    }

    /// The events of this set that `base` lacks. Use [`apply`](Self::apply) to add them to `base`.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyRuns`]: gaps in `base` can split a run.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotSet;
    ///
    /// let set = DotSet::from_spans(Span::new("a", 0, 9))?;
    /// let delta = set.diff(&DotSet::from_spans(Span::new("a", 4, 6))?)?;
    /// assert_eq!(delta.to_string(), "{a:1-4, a:7-9}");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn diff(&self, base: &Self) -> Result<Self, ClockError> {
        Self::combined(self, base, |left, right| left && !right)
    }

    /// Applies a [`diff`](Self::diff). It is the same as [`merge`](Self::merge), so diffs may be
    /// applied in any order, and repeatedly.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyRuns`]. The set is then unchanged.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotSet;
    ///
    /// let new = DotSet::from_spans(Span::new("a", 0, 5))?;
    /// let mut old = DotSet::from_spans(Span::new("a", 0, 3))?;
    /// let delta = new.diff(&old)?;
    /// assert_eq!((old.apply(&delta)?, old.apply(&delta)?), (true, false));
    /// assert_eq!(old, new);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn apply(&mut self, delta: &Self) -> Result<bool, ClockError> {
        self.merge(delta)
    }

    /// Compares this set with `other` by inclusion: `Before` if `other` has all its events and
    /// more.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotSet;
    /// use clocks::Causality;
    ///
    /// let all = DotSet::from_spans(Span::new("a", 0, 9))?;
    /// let some = DotSet::from_spans(Span::new("a", 4, 6))?;
    /// assert_eq!(some.compare(&all), Causality::Before);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn compare(&self, other: &Self) -> Causality {
        compare(self.histories(), other.histories())
    }

    /// Whether `other` has all events of this set and more: the same as `self < other`.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotSet;
    ///
    /// let some = DotSet::from_spans(Span::new("a", 4, 6))?;
    /// assert!(some.happened_before(&DotSet::from_spans(Span::new("a", 0, 9))?));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn happened_before(&self, other: &Self) -> bool {
        self.compare(other) == Causality::Before
    }

    /// Whether each set has an event that the other does not.
    ///
    /// ```
    /// use clocks::delta::Span;
    /// use clocks::dots::DotSet;
    ///
    /// let late = DotSet::from_spans(Span::new("a", 4, 6))?;
    /// assert!(late.is_concurrent(&DotSet::from_spans(Span::new("a", 0, 5))?));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn is_concurrent(&self, other: &Self) -> bool {
        self.compare(other) == Causality::Concurrent
    }

    fn combined(
        left: &Self,
        right: &Self,
        keep: fn(bool, bool) -> bool,
    ) -> Result<Self, ClockError> {
        let mut set = Self::new();
        combine(left.histories(), right.histories(), keep, |actor, runs| {
            set.push(actor.clone(), runs.to_vec())
        })?;
        Ok(set)
    }

    pub(crate) fn insert_run(&mut self, actor: &A, run: Run) -> Result<bool, ClockError> {
        let is_full = self.runs >= Self::RUNS_MAX;
        let position = self.rows.binary_search_by(|(own, _)| own.cmp(actor));
        match (position, position.ok().and_then(|index| self.rows.get_mut(index))) {
            (Ok(_), Some((_, runs))) => {
                let length = runs.len();
                let is_new = insert(runs, run, is_full)?;
                self.runs = (self.runs + runs.len()).saturating_sub(length);
                Ok(is_new)
            }
            _ if is_full => Err(too_many()),
            (Ok(index) | Err(index), _) => {
                self.rows.insert(index, (actor.clone(), Vec::from([run])));
                self.runs += 1;
                Ok(true)
            }
        }
    }

    pub(crate) fn runs_of(&self, actor: &A) -> &[Run] {
        let position = self.rows.binary_search_by(|(own, _)| own.cmp(actor));
        let row = position.ok().and_then(|index| self.rows.get(index));
        row.map_or(&[], |(_, runs)| runs)
    }

    /// Removes the runs that overlap or adjoin the events up to `known`, and returns the end of the
    /// combined range.
    pub(crate) fn take_up_to(&mut self, actor: &A, known: u64) -> u64 {
        let Ok(index) = self.rows.binary_search_by(|(own, _)| own.cmp(actor)) else {
            return known;
        };
        let Some((_, runs)) = self.rows.get_mut(index) else {
            return known;
        };

        // Only the last removed run can end after `known`, and the next run is not adjacent to it.
        let taken = runs.partition_point(|run| run.after <= known);
        let reached = runs.drain(..taken).fold(known, |reached, run| reached.max(run.last));
        self.runs = self.runs.saturating_sub(taken);
        if runs.is_empty() {
            self.rows.remove(index);
        }
        reached
    }
}

/// The runs of each actor as spans.
pub(crate) fn spans<'a, A: 'a>(
    histories: impl Iterator<Item = (&'a A, History<'a>)>,
) -> impl Iterator<Item = Span<&'a A>> {
    histories.flat_map(|(actor, history)| {
        let spans = history.all();
        spans.filter_map(move |run| Span::new(actor, run.after, run.last))
    })
}

/// Formats spans, such as `{a:1-3, a:5-5, b:1-1}`.
pub(crate) fn write_spans<'a, A: fmt::Display + 'a>(
    spans: impl Iterator<Item = Span<&'a A>>,
    f: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    f.write_str("{")?;
    for (index, span) in spans.enumerate() {
        let separator = if index == 0 { "" } else { ", " };
        write!(f, "{separator}{span}")?;
    }
    f.write_str("}")
}

impl<A> Default for DotSet<A> {
    fn default() -> Self {
        Self::new()
    }
}

/// Inclusion: `None` if each set has an event that the other does not.
impl<A: Ord + Clone> PartialOrd for DotSet<A> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.compare(other).ordering()
    }
}

/// The runs of each actor as pairs of first and last event, such as
/// `DotSet{"a": [(1, 3), (5, 5)]}`.
impl<A: fmt::Debug> fmt::Debug for DotSet<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DotSet")?;
        let rows = self.rows.iter().map(|(actor, runs)| {
            let runs = runs.iter().map(|run| (run.after.saturating_add(1), run.last));
            (actor, runs.collect::<Vec<_>>())
        });
        f.debug_map().entries(rows).finish()
    }
}

/// The runs, such as `{a:1-3, a:5-5, b:1-1}`.
impl<A: fmt::Display> fmt::Display for DotSet<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_spans(self.spans(), f)
    }
}
