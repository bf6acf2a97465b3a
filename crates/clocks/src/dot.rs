//! Dots: unique event identifiers.

use core::fmt;
use core::num::NonZeroU64;

use crate::text::{Form, Name};

/// An event identifier: an actor and its event counter, which starts at 1.
///
/// A counter of 0 means "no event" throughout this crate, so a dot cannot have it. Dots are ordered
/// by actor, then by counter. For one actor this is the order of occurrence; across actors it is
/// arbitrary but deterministic.
///
/// Source: Preguiça, Baquero, Almeida, Fonte and Gonçalves, "Dotted Version Vectors: Logical Clocks
/// for Optimistic Replication" (2010), section 4.
///
/// ```
/// use clocks::Dot;
///
/// let first = Dot::new("a", 1).expect("not zero");
/// assert_eq!(first.to_string(), "a:1");
/// assert!(first < Dot::new("a", 2).unwrap());
/// assert_eq!(Dot::new("a", 0), None);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(deny_unknown_fields)
)]
pub struct Dot<A> {
    // The derived order follows the field order: the actor must stay first.
    /// The actor at which the event happened.
    pub actor: A,
    /// The sequence number of the event at its actor.
    pub counter: NonZeroU64,
}

impl<A> Dot<A> {
    /// Creates a dot, or returns `None` if `counter` is 0.
    ///
    /// ```
    /// assert!(clocks::Dot::new(7, 1).is_some());
    /// assert!(clocks::Dot::new(7, 0).is_none());
    /// ```
    #[must_use]
    pub fn new(actor: A, counter: u64) -> Option<Self> {
        NonZeroU64::new(counter).map(|counter| Self { actor, counter })
    }

    /// The counter as a plain number, never 0.
    ///
    /// ```
    /// assert_eq!(clocks::Dot::new("a", 3).unwrap().number(), 3);
    /// ```
    #[must_use]
    pub const fn number(&self) -> u64 {
        self.counter.get()
    }

    /// Maps the actor, for example from a name to its slot in a roster.
    ///
    /// ```
    /// let dot = clocks::Dot::new(0_usize, 3).unwrap();
    /// assert_eq!(dot.map(|slot| ["a", "b"][slot]), clocks::Dot::new("a", 3).unwrap());
    /// ```
    #[must_use]
    pub fn map<B>(self, rename: impl FnOnce(A) -> B) -> Dot<B> {
        Dot { actor: rename(self.actor), counter: self.counter }
    }
}

/// `actor:counter`.
impl<A: fmt::Display> fmt::Display for Dot<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", Name(&self.actor, Form::Counter), self.counter)
    }
}
