//! Dotted version vector sets: the concurrent versions of one key.
//!
//! The set (Almeida, Baquero, Gonçalves, Preguiça and Fonte 2014, section 4) has an entry `(i, n,
//! l)` for each server that accepted writes: its name, its latest known counter, and the values of
//! its latest writes.
//! - The writes of `i` up to `n` are known. The last `|l|` of them still have values; the others
//!   were overwritten.
//! - A write at server `i` carries the context of a read. It overwrites exactly the values that
//!   were read, and gets the counter `n + 1`.
//! - A merge takes the larger `n` and the larger `n - |l|`, so a value overwritten on either side
//!   is dropped. A merge is therefore a join, and a removed value never reappears.
//!
//! Invariants:
//! - entries are in strictly increasing order of their actors;
//! - `n` is not 0;
//! - `|l|` is at most `n`;
//! - there are at most [`DvvSet::ACTORS_MAX`] entries and [`DvvSet::SIBLINGS_MAX`] values;
//! - a failed operation changes nothing.

mod context;
mod entry;

use alloc::borrow::ToOwned;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::cmp::Ordering;
use core::fmt;
use core::num::NonZeroU64;

pub use context::ReadContext;
pub(crate) use entry::Entry;
use entry::EntryRef;

use crate::{Causality, ClockError, Defect, Dot, Refused, kernel};

/// A dotted version vector set: the concurrent values (siblings) of one key of a replicated store.
///
/// A server responds to a read with the [`values`](Self::values) and their
/// [`context`](Self::context). The client returns that context with its write, which the server
/// passes to [`update`](Self::update). Concurrent writes are kept as siblings until a write that
/// has seen them replaces them. A client that always reads before writing contributes at most one
/// sibling.
///
/// `A` identifies servers, not clients. The set permanently keeps an entry for each server that
/// accepted a write. For servers that can lose their state, use [`Actor`](crate::Actor) with a new
/// incarnation after each loss.
///
/// The operations of the reference implementation (`dvvset`) have these names here: `sync` is
/// [`merge`](Self::merge), `join` is [`context`](Self::context), `size` is [`len`](Self::len),
/// `ids` is [`actors`](Self::actors), and `less` is [`happened_before`](Self::happened_before).
/// There are two differences. Every value has a dot, because every write goes through
/// [`update`](Self::update). And [`reconcile`](Self::reconcile) is an ordinary write: resolving in
/// place would attach the winning value to a loser's dot, so replicas could diverge permanently.
///
/// **Forged contexts.** A client with a forged context can overwrite every sibling, as any
/// authorized writer can. It can also claim writes that do not exist yet. These count as
/// overwritten when they arrive, and claiming the maximum counter prevents a server from writing
/// this key. The accepting server detects false claims about itself ([`ClockError::ContextAhead`]),
/// and nothing overflows or panics. To prevent claims about other servers, sign contexts or store
/// them on the server, or reject contexts that this replica does not [cover](Self::covers).
///
/// Space: 32 bytes per entry, the actor, and the values.
///
/// Sources: Almeida, Baquero, Gonçalves, Preguiça and Fonte, "Scalable and Accurate Causality
/// Tracking for Eventually Consistent Stores" (2014); Preguiça, Baquero, Almeida, Fonte and
/// Gonçalves, "Dotted Version Vectors: Logical Clocks for Optimistic Replication" (2010).
///
/// ```
/// use clocks::dots::{DvvSet, ReadContext};
///
/// let mut cart = DvvSet::new();
/// // Two clients write, and neither has read.
/// cart.update(&ReadContext::new(), &"server", "milk")?;
/// cart.update(&ReadContext::new(), &"server", "eggs")?;
/// assert!(cart.values().eq(&["eggs", "milk"]));
///
/// // A third has read both, and replaces both.
/// let context = cart.context();
/// cart.update(&context, &"server", "milk and eggs")?;
/// assert!(cart.values().eq(&["milk and eggs"]));
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct DvvSet<A, V> {
    entries: Vec<Entry<A, V>>,
}

impl<A, V> DvvSet<A, V> {
    /// The maximum number of actors, also enforced in decoding.
    pub const ACTORS_MAX: usize = 1 << 16;

    /// The maximum number of siblings, also enforced in decoding.
    ///
    /// Only that many concurrent writes can reach it. A write with a current context replaces them.
    pub const SIBLINGS_MAX: usize = 1 << 16;

    /// Creates an empty set.
    ///
    /// ```
    /// assert!(clocks::dots::DvvSet::<u64, &str>::new().is_empty());
    /// ```
    #[must_use]
    pub const fn new() -> Self {
        Self { entries: Vec::new() }
    }

    /// The siblings, ordered by actor and then newest first. Replicas with the same siblings return
    /// them in the same order.
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    ///
    /// let mut set = DvvSet::new();
    /// set.update(&ReadContext::new(), &"b", 1)?;
    /// set.update(&ReadContext::new(), &"a", 2)?;
    /// set.update(&ReadContext::new(), &"a", 3)?;
    /// assert!(set.values().eq(&[3, 2, 1]));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + '_ {
        self.entries.iter().flat_map(Entry::newest_first)
    }

    /// The siblings with their dots, in the order of [`values`](Self::values).
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    /// use clocks::Dot;
    ///
    /// let mut set = DvvSet::new();
    /// set.update(&ReadContext::new(), &"a", "milk")?;
    /// assert!(set.iter().eq([(Dot::new(&"a", 1).unwrap(), &"milk")]));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn iter(&self) -> impl Iterator<Item = (Dot<&A>, &V)> + '_ {
        self.entries.iter().flat_map(Entry::dots)
    }

    /// Each server that accepted a write, with its latest known counter, in ascending order.
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    ///
    /// let mut set = DvvSet::new();
    /// set.update(&ReadContext::new(), &"a", "milk")?;
    /// assert!(set.actors().eq([(&"a", 1)]));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn actors(&self) -> impl ExactSizeIterator<Item = (&A, u64)> + DoubleEndedIterator + '_ {
        let entries = self.entries.iter();
        entries.map(|entry| (&entry.actor, entry.counter.get()))
    }

    /// The number of siblings: 1 if there is no conflict. O(actors).
    ///
    /// ```
    /// assert_eq!(clocks::dots::DvvSet::<u64, &str>::new().len(), 0);
    /// ```
    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.iter().map(|entry| entry.values.len()).sum()
    }

    /// Whether there is no value, because none was written or all were removed. O(actors).
    ///
    /// ```
    /// assert!(clocks::dots::DvvSet::<u64, &str>::new().is_empty());
    /// ```
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.iter().all(|entry| entry.values.is_empty())
    }

    /// The entries, in actor order.
    pub(crate) fn entries(&self) -> &[Entry<A, V>] {
        &self.entries
    }
}

impl<A: Ord + Clone, V> DvvSet<A, V> {
    /// The causal context for a reader to return with its next write. O(actors).
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    ///
    /// let mut set = DvvSet::new();
    /// let stale = set.context();
    /// let first = set.update(&stale, &"a", 1)?;
    /// assert!(set.context().contains(&first));
    /// assert!(!stale.contains(&first), "a context excludes later writes");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn context(&self) -> ReadContext<A> {
        ReadContext::from_sorted(
            self.entries
                .iter()
                .map(|entry| Dot { actor: entry.actor.clone(), counter: entry.counter }),
        )
    }

    /// Writes a value at the server `actor`, replacing all values that `context` has seen.
    ///
    /// The write gets a new dot, and concurrent siblings remain. A server must write only under its
    /// own name, which may be borrowed, such as `"server"` for a `String`. O(actors + siblings).
    ///
    /// # Errors
    ///
    /// The value is returned with
    /// - [`ClockError::ContextAhead`] if the context has seen writes of `actor` that this replica
    ///   has not: the context is forged, or the server has lost its state and must continue under
    ///   another [incarnation](crate::Actor);
    /// - [`ClockError::CounterExhausted`] if the counter of `actor` would overflow;
    /// - [`ClockError::TooManyActors`] or [`ClockError::TooManySiblings`] above the limits.
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    ///
    /// let mut set = DvvSet::new();
    /// set.update(&ReadContext::new(), &"server", "old")?;
    /// let context = set.context();
    /// set.update(&context, &"server", "new")?;
    /// set.update(&context, &"server", "also new")?;
    /// assert!(set.values().eq(&["also new", "new"]), "neither had seen the other");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn update<Q>(
        &mut self,
        context: &ReadContext<A>,
        actor: &Q,
        value: V,
    ) -> Result<Dot<A>, Refused<V>>
    where
        A: Borrow<Q>,
        Q: Ord + ToOwned<Owned = A> + ?Sized,
    {
        match self.prepare(context, actor.to_owned()) {
            Ok(dot) => {
                self.merge_entries(context.seen(), |_| Vec::new());
                self.push(dot.clone(), value);
                Ok(dot)
            }
            Err(error) => Err(Refused { value, error }),
        }
    }

    /// Removes all values that the context has seen, at the server `actor`, and returns whether
    /// something changed.
    ///
    /// A removal consumes no dot. It takes effect here immediately, and on other replicas at the
    /// next merge. Concurrent values remain. O(actors + siblings).
    ///
    /// # Errors
    ///
    /// [`ClockError::ContextAhead`] and [`ClockError::TooManyActors`] as for
    /// [`update`](Self::update).
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    ///
    /// let mut set = DvvSet::new();
    /// set.update(&ReadContext::new(), &"server", "seen")?;
    /// let context = set.context();
    /// set.update(&ReadContext::new(), &"server", "not seen")?;
    /// assert!(set.remove(&context, &"server")?);
    /// assert!(set.values().eq(&["not seen"]));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn remove(&mut self, context: &ReadContext<A>, actor: &A) -> Result<bool, ClockError> {
        self.check_ahead(context, actor)?;
        let outcome = self.preview_merge(context.seen());
        Self::check_limits(outcome.actors, outcome.siblings)?;
        Ok(outcome.is_change && self.merge_entries(context.seen(), |_| Vec::new()))
    }

    /// Replaces all siblings with the result of `resolve`, as a write at the server `actor`.
    ///
    /// `resolve` receives the siblings with each actor's newest first. The result replicates like
    /// any write, so siblings that this replica has not seen remain. O(actors + siblings).
    ///
    /// # Errors
    ///
    /// [`ClockError::CounterExhausted`], [`ClockError::TooManyActors`].
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    ///
    /// let mut set = DvvSet::new();
    /// set.update(&ReadContext::new(), &"server", 3)?;
    /// set.update(&ReadContext::new(), &"server", 4)?;
    /// set.reconcile(&"server", |siblings| siblings.sum())?;
    /// assert!(set.values().eq(&[7]));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn reconcile(
        &mut self,
        actor: &A,
        resolve: impl FnOnce(&mut dyn Iterator<Item = &V>) -> V,
    ) -> Result<Dot<A>, Refused<V>> {
        let value = resolve(&mut self.values());
        let context = self.context();
        self.update(&context, actor, value)
    }

    /// The maximum sibling under `order`, such as the order of wall-clock times, or `None` if the
    /// set is empty.
    ///
    /// Ties go to the last in [`values`](Self::values), which is the same on every replica. The
    /// other siblings remain until a write replaces them.
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    ///
    /// let mut set = DvvSet::new();
    /// set.update(&ReadContext::new(), &"a", (1_200, "new"))?;
    /// set.update(&ReadContext::new(), &"b", (1_100, "old"))?;
    /// assert_eq!(set.last_writer_wins(|a, b| a.0.cmp(&b.0)), Some(&(1_200, "new")));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn last_writer_wins(&self, mut order: impl FnMut(&V, &V) -> Ordering) -> Option<&V> {
        self.values().max_by(|a, b| order(a, b))
    }

    /// Merges the state of another replica, and returns whether this set changed.
    ///
    /// A value survives unless either replica knows that it was overwritten. A dot must never be
    /// used for two values: see [`Actor`](crate::Actor). O(actors + siblings of both).
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyActors`] or [`ClockError::TooManySiblings`] above the limits.
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    ///
    /// let mut paris = DvvSet::new();
    /// paris.update(&ReadContext::new(), &"paris", "milk")?;
    /// let mut rome = paris.clone();
    /// rome.update(&rome.context(), &"rome", "eggs")?;
    /// assert!(paris.merge(&rome)?);
    /// assert!(paris.values().eq(&["eggs"]), "rome had seen the milk");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn merge(&mut self, other: &Self) -> Result<bool, ClockError>
    where
        V: Clone,
    {
        let entries = || other.entries.iter().map(Entry::as_entry_ref);
        let outcome = self.preview_merge(entries());
        Self::check_limits(outcome.actors, outcome.siblings)?;
        Ok(outcome.is_change && self.merge_entries(entries(), <[V]>::to_vec))
    }

    /// Compares the causal history of this replica with that of `other`. O(actors).
    ///
    /// A replica is before another if the other knows all its writes, and all its overwrites and
    /// removals.
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    /// use clocks::Causality;
    ///
    /// let mut paris = DvvSet::new();
    /// let mut rome = paris.clone();
    /// paris.update(&ReadContext::new(), &"paris", 1)?;
    /// assert_eq!(rome.compare(&paris), Causality::Before);
    /// rome.update(&ReadContext::new(), &"rome", 2)?;
    /// assert_eq!(rome.compare(&paris), Causality::Concurrent);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn compare(&self, other: &Self) -> Causality {
        let (mut less, mut greater) = (false, false);
        entry::pairs(&self.entries, &other.entries, |own, other| {
            let (own, other) = (entry::write_counts(own), entry::write_counts(other));
            less |= own.0 < other.0 || own.1 < other.1;
            greater |= own.0 > other.0 || own.1 > other.1;
        });
        match (less, greater) {
            (false, false) => Causality::Equal,
            (true, false) => Causality::Before,
            (false, true) => Causality::After,
            (true, true) => Causality::Concurrent,
        }
    }

    /// Whether this replica is stale: the other knows everything that this one knows, and more.
    /// O(actors).
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    ///
    /// let old = DvvSet::new();
    /// let mut new = old.clone();
    /// new.update(&ReadContext::new(), &"server", "milk")?;
    /// assert!(old.happened_before(&new) && !new.happened_before(&old));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn happened_before(&self, other: &Self) -> bool {
        self.compare(other) == Causality::Before
    }

    /// Whether each replica knows something that the other does not. O(actors).
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    ///
    /// let (mut paris, mut rome) = (DvvSet::new(), DvvSet::new());
    /// paris.update(&ReadContext::new(), &"paris", 1)?;
    /// rome.update(&ReadContext::new(), &"rome", 2)?;
    /// assert!(paris.is_concurrent(&rome));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn is_concurrent(&self, other: &Self) -> bool {
        self.compare(other) == Causality::Concurrent
    }

    /// Whether this replica knows every write that the context has seen. A strict server rejects
    /// other contexts until a merge has brought the writes. O(entries of the context · log actors).
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    ///
    /// let mut paris = DvvSet::new();
    /// let rome = paris.clone();
    /// paris.update(&ReadContext::new(), &"paris", "milk")?;
    /// assert!(paris.covers(&paris.context()));
    /// assert!(!rome.covers(&paris.context()));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn covers(&self, context: &ReadContext<A>) -> bool {
        let mut seen = context.iter();
        seen.all(|(actor, counter)| counter <= self.get(actor))
    }

    /// Whether the write is known here, overwritten or not. O(log actors).
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    ///
    /// let mut set = DvvSet::new();
    /// let first = set.update(&ReadContext::new(), &"server", "old")?;
    /// set.update(&set.context(), &"server", "new")?;
    /// assert!(set.contains(&first), "known, though its value is gone");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn contains(&self, write: &Dot<A>) -> bool {
        write.number() <= self.get(&write.actor)
    }

    /// The counter of the actor's latest known write, or 0 if there is none. O(log actors).
    ///
    /// ```
    /// assert_eq!(clocks::dots::DvvSet::<_, &str>::new().get(&"server"), 0);
    /// ```
    #[must_use]
    pub fn get(&self, actor: &A) -> u64 {
        let entry = self.search(actor).ok().and_then(|index| self.entries.get(index));
        entry.map_or(0, |entry| entry.counter.get())
    }

    /// Assembles a set from its entries.
    pub(crate) fn from_entries(entries: Vec<Entry<A, V>>) -> Result<Self, Defect> {
        let set = Self { entries };
        if Self::check_limits(set.entries.len(), set.len()).is_err() {
            return Err(Defect::TooMany);
        }
        if !set.entries.is_sorted_by(|a, b| a.actor < b.actor) {
            return Err(Defect::NotSorted);
        }
        Ok(set)
    }

    /// Validates a write by `actor`, and returns the dot that it would get.
    fn prepare(&self, context: &ReadContext<A>, actor: A) -> Result<Dot<A>, ClockError> {
        self.check_ahead(context, &actor)?;
        let (known, is_new) = (self.get(&actor), self.search(&actor).is_err());
        let dot = kernel::next(actor, known)?;

        let outcome = self.preview_merge(context.seen());
        // `check_ahead` ensures that a new `actor` is not in the context, so it is counted once.
        let is_first = usize::from(is_new);
        let actors = outcome.actors.saturating_add(is_first);
        Self::check_limits(actors, outcome.siblings.saturating_add(1))?;
        Ok(dot)
    }

    fn check_ahead(&self, context: &ReadContext<A>, actor: &A) -> Result<(), ClockError> {
        let (claimed, known) = (context.get(actor), self.get(actor));
        if claimed > known {
            return Err(ClockError::ContextAhead { claimed, known });
        }
        Ok(())
    }

    fn check_limits(actors: usize, siblings: usize) -> Result<(), ClockError> {
        let (actors_max, siblings_max) = (Self::ACTORS_MAX, Self::SIBLINGS_MAX);
        if actors > actors_max {
            return Err(ClockError::TooManyActors { actors, actors_max });
        }
        if siblings > siblings_max {
            return Err(ClockError::TooManySiblings { siblings, siblings_max });
        }
        Ok(())
    }

    /// Computes the outcome of merging `others`, which are sorted by actor, without applying it.
    fn preview_merge<'a>(&self, others: impl Iterator<Item = EntryRef<'a, A, V>>) -> MergeOutcome
    where
        A: 'a,
        V: 'a,
    {
        let mut outcome =
            MergeOutcome { actors: self.entries.len(), siblings: self.len(), is_change: false };

        for other in others {
            let own = self.search(other.actor).ok();
            let Some(own) = own.and_then(|index| self.entries.get(index)) else {
                outcome.actors = outcome.actors.saturating_add(1);
                outcome.siblings = outcome.siblings.saturating_add(other.values.len());
                outcome.is_change = true;
                continue;
            };

            let kept = own.kept(&other);
            // Cannot underflow, because the total includes the local values.
            outcome.siblings = (outcome.siblings - own.values.len()).saturating_add(kept);
            outcome.is_change |= other.counter > own.counter || kept < own.values.len();
        }
        outcome
    }

    /// Merges `others`, which are sorted by actor, copying their values with `copy`. Always returns
    /// `true`.
    fn merge_entries<'a>(
        &mut self,
        others: impl Iterator<Item = EntryRef<'a, A, V>>,
        copy: impl Fn(&[V]) -> Vec<V>,
    ) -> bool
    where
        A: 'a,
        V: 'a,
    {
        let mut others = others.peekable();
        let mut index = 0;

        // Merge in place up to the first new actor.
        while let (Some(own), Some(other)) = (self.entries.get_mut(index), others.peek()) {
            match own.actor.cmp(other.actor) {
                Ordering::Less => {}
                Ordering::Equal => {
                    own.join(other, &copy);
                    others.next();
                }
                Ordering::Greater => break,
            }
            index += 1;
        }
        if others.peek().is_none() {
            return true;
        }

        // Rebuild the tail, interleaving the new actors.
        let mut own = self.entries.split_off(index).into_iter().peekable();
        for other in others {
            while let Some(entry) = own.next_if(|entry| entry.actor < *other.actor) {
                self.entries.push(entry);
            }
            self.entries.push(match own.next_if(|entry| entry.actor == *other.actor) {
                Some(mut entry) => {
                    entry.join(&other, &copy);
                    entry
                }
                None => other.to_entry(&copy),
            });
        }
        self.entries.extend(own);
        true
    }

    /// Appends a value. Its dot must directly follow the latest known write of the same actor.
    fn push(&mut self, dot: Dot<A>, value: V) {
        let Dot { actor, counter } = dot;
        match self.search(&actor) {
            Ok(index) => {
                if let Some(entry) = self.entries.get_mut(index) {
                    debug_assert_eq!(
                        entry.counter.get() + 1,
                        counter.get(),
                        "an actor's counters are consecutive"
                    );
                    entry.counter = counter;
                    entry.values.push(value);
                }
            }
            Err(index) => {
                debug_assert_eq!(counter, NonZeroU64::MIN, "an actor's first counter is 1");
                let values = Vec::from([value]);
                self.entries.insert(index, Entry { actor, counter, values });
            }
        }
    }

    fn search(&self, actor: &A) -> Result<usize, usize> {
        self.entries.binary_search_by(|entry| entry.actor.cmp(actor))
    }
}

/// The outcome of a merge.
struct MergeOutcome {
    actors: usize,
    siblings: usize,
    is_change: bool,
}

/// Creates an empty set.
impl<A, V> Default for DvvSet<A, V> {
    fn default() -> Self {
        Self::new()
    }
}

/// The entries, such as `{"a": 3 [v3, v2], "b": 1 []}`.
impl<A: fmt::Debug, V: fmt::Debug> fmt::Debug for DvvSet<A, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DvvSet ")?;
        let entries = self.entries.iter();
        f.debug_map().entries(entries.map(|entry| (&entry.actor, entry))).finish()
    }
}
