//! Interval tree clocks (ITC): causality tracking for dynamic sets of actors, without global IDs.
//!
//! A stamp (Almeida, Baquero and Fonte 2008, section 3) consists of an *identity*, the part of the
//! interval from 0 to 1 that it owns, and the events that it has seen. There are four basic
//! operations:
//! - fork splits the identity between two stamps with the same events;
//! - event records an event within the owned part of the interval;
//! - join merges the identities and events of two stamps;
//! - peek returns the events without an identity.
//!
//! The other operations combine these: send is event then peek; receive is join with a peeked
//! stamp, then event; sync is join then fork.
//!
//! Invariants:
//! - no two stamps in use own the same point;
//! - every stamp owns a non-empty part of the interval;
//! - the identity and event trees are in canonical form;
//! - no tree is deeper than [`DEPTH_MAX`] or has more than [`LEAVES_MAX`] leaves;
//! - a failed operation changes nothing.
//!
//! No operation recurses.

mod events;
mod id;
mod inflate;
#[cfg(feature = "serde")]
mod serial;
mod steps;

use alloc::boxed::Box;
use core::fmt;

pub use events::Events;
pub(crate) use id::Id;
pub(crate) use steps::{Builder, Steps};
pub use steps::{DEPTH_MAX, LEAVES_MAX};

use crate::{Causality, ClockError, Refused};

/// An interval tree clock: a divisible identity and the events that it has seen.
///
/// It suits systems with changing membership, because there are no IDs to assign or retire. A new
/// actor [`fork`](Self::fork)s the stamp of any existing actor, without coordination. A departing
/// actor [`join`](Self::join)s its stamp into any other.
///
/// The size of a stamp depends on the order of forks and joins. **Join a departing stamp into a
/// neighbour**, the stamp with the fewest [`joined_id_leaves`](Self::joined_id_leaves).
/// Non-adjacent intervals cannot be coalesced, and each fragment adds leaves to the events of every
/// stamp. The [membership guide](crate::docs::membership) has measured sizes.
///
/// A clone has the same identity, and is meant for persistence or model checking. Only one copy may
/// record events, because events of both would be confused. Joining the two fails.
///
/// Messages carry [`Events`], which have no identity.
///
/// Space: 16 bytes per leaf of the events, and 6 per leaf of the identity. Time: each operation is
/// one or two passes over the leaves of its inputs.
///
/// Source: Almeida, Baquero and Fonte, "Interval Tree Clocks: A Logical Clock for Dynamic Systems"
/// (2008).
///
/// ```
/// use clocks::itc::Stamp;
///
/// let mut alice = Stamp::seed();
/// let mut bob = alice.fork()?;
/// let message = alice.send()?;
/// bob.event()?;
/// assert!(bob.peek().is_concurrent(&message));
/// bob.receive(&message)?;
/// assert!(message.happened_before(bob.peek()));
///
/// // Bob leaves: Alice owns everything again.
/// alice.join(bob)?;
/// alice.event()?;
/// assert_eq!(alice.to_string(), "1: 2");
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Stamp {
    id: Id,
    events: Events,
}

impl Stamp {
    /// Creates the initial stamp, which owns the whole interval. A system must have only one, and
    /// fork all other stamps from it.
    ///
    /// ```
    /// assert_eq!(clocks::itc::Stamp::seed().to_string(), "1: 0");
    /// ```
    #[must_use]
    pub fn seed() -> Self {
        Self { id: Id::whole(), events: Events::none() }
    }

    /// Splits the identity, and returns a new stamp with one part of it and the same events.
    ///
    /// O(leaves).
    ///
    /// # Errors
    ///
    /// [`ClockError::TooDeep`] beyond [`DEPTH_MAX`]; [`ClockError::TooManyLeaves`]. The stamp is
    /// then unchanged.
    ///
    /// ```
    /// let mut alice = clocks::itc::Stamp::seed();
    /// let bob = alice.fork()?;
    /// assert_eq!((alice.to_string(), bob.to_string()), ("(1, 0): 0".into(), "(0, 1): 0".into()));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn fork(&mut self) -> Result<Self, ClockError> {
        let (kept, given) = self.id.split()?;
        self.id = kept;
        Ok(Self { id: given, events: self.events.clone() })
    }

    /// Absorbs the identity and events of another stamp.
    ///
    /// O(leaves of both).
    ///
    /// # Errors
    ///
    /// [`ClockError::OverlappingIds`] if both own the same point, as clones do;
    /// [`ClockError::TooManyLeaves`]. This stamp is then unchanged, and the error hands the other
    /// back.
    ///
    /// ```
    /// use clocks::{ClockError, itc::Stamp};
    ///
    /// let mut alice = Stamp::seed();
    /// let bob = alice.fork()?;
    /// alice.join(bob.clone())?;
    /// let refused = alice.join(bob.clone()).unwrap_err();
    /// assert_eq!(refused.error, ClockError::OverlappingIds);
    /// assert_eq!(*refused.value, bob);
    /// # Ok::<(), ClockError>(())
    /// ```
    pub fn join(&mut self, other: Self) -> Result<(), Refused<Box<Self>>> {
        let id = self.id.sum(&other.id);
        match id.and_then(|id| self.events.merge(&other.events).map(|_| id)) {
            Ok(id) => {
                self.id = id;
                Ok(())
            }
            Err(error) => Err(Refused { value: Box::new(other), error }),
        }
    }

    /// Merges the events of two stamps, and redistributes their combined identity.
    ///
    /// It is a join followed by a fork, which may reduce fragmentation. O(leaves of both).
    ///
    /// # Errors
    ///
    /// Any error of [`join`](Self::join) and [`fork`](Self::fork). Both stamps are then unchanged.
    ///
    /// ```
    /// let mut alice = clocks::itc::Stamp::seed();
    /// let mut bob = alice.fork()?;
    /// alice.event()?;
    /// bob.event()?;
    /// alice.sync(&mut bob)?;
    /// assert_eq!(alice.peek(), bob.peek());
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn sync(&mut self, other: &mut Self) -> Result<(), ClockError> {
        let (own, others) = self.id.sum(&other.id)?.split()?;
        self.events.merge(&other.events)?;
        other.events.clone_from(&self.events);
        (self.id, other.id) = (own, others);
        Ok(())
    }

    /// Records a local event.
    ///
    /// O(leaves).
    ///
    /// # Errors
    ///
    /// [`ClockError::CounterExhausted`] if the count to be raised is [`u64::MAX`];
    /// [`ClockError::TooManyLeaves`]. The stamp is then unchanged.
    ///
    /// ```
    /// let mut clock = clocks::itc::Stamp::seed();
    /// clock.event()?;
    /// assert_eq!(clock.to_string(), "1: 1");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn event(&mut self) -> Result<(), ClockError> {
        inflate::inflate(&self.id, &mut self.events)
    }

    /// Records a send event, and returns the events to attach to the message.
    ///
    /// # Errors
    ///
    /// The same as for [`event`](Self::event). The stamp is then unchanged.
    ///
    /// ```
    /// let mut clock = clocks::itc::Stamp::seed();
    /// assert_eq!(clock.send()?.to_string(), "1");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn send(&mut self) -> Result<Events, ClockError> {
        self.event()?;
        Ok(self.events.clone())
    }

    /// Merges the events of a received message, and records the receive event.
    ///
    /// # Errors
    ///
    /// Any error of [`merge`](Self::merge) and [`event`](Self::event). It also returns
    /// [`ClockError::CounterExhausted`] if the following event would overflow. The stamp is then
    /// unchanged.
    ///
    /// # Trust
    ///
    /// Events are not authenticated, and forged counts look like those of a long-running system. A
    /// peer that claims counts near [`u64::MAX`] may leave the stamp room for only one more event.
    /// A peer that claims a tree near [`LEAVES_MAX`] may leave it unable to merge further events,
    /// although it can still record its own. Receive only from authenticated, trusted peers.
    ///
    /// ```
    /// let mut alice = clocks::itc::Stamp::seed();
    /// let mut bob = alice.fork()?;
    /// let message = alice.send()?;
    /// bob.receive(&message)?;
    /// assert!(message < *bob.peek());
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn receive(&mut self, message: &Events) -> Result<(), ClockError> {
        let mut events = self.events.clone();
        events.merge(message)?;
        inflate::inflate(&self.id, &mut events)?;
        inflate::check_next(&self.id, &events)?;
        self.events = events;
        Ok(())
    }

    /// Merges the events of a message without recording an event, and returns whether the stamp
    /// changed.
    ///
    /// Unlike [`receive`](Self::receive), it does not check that the next event will succeed, so
    /// forged input can make that fail. For external messages, prefer `receive`, or merge them into
    /// standalone [`Events`].
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyLeaves`]. The stamp is then unchanged.
    ///
    /// ```
    /// let mut alice = clocks::itc::Stamp::seed();
    /// let mut bob = alice.fork()?;
    /// assert!(bob.merge(&alice.send()?)?);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn merge(&mut self, message: &Events) -> Result<bool, ClockError> {
        self.events.merge(message)
    }

    /// The stamp's events without its identity, for comparisons and messages.
    ///
    /// ```
    /// assert!(clocks::itc::Stamp::seed().peek().is_empty());
    /// ```
    #[must_use]
    pub const fn peek(&self) -> &Events {
        &self.events
    }

    /// Compares the events of two stamps, and ignores their identities.
    ///
    /// `Stamp` does not implement `PartialOrd`, because stamps with equal events are not equal. Use
    /// `<` on the results of [`peek`](Self::peek).
    ///
    /// ```
    /// use clocks::{Causality, itc::Stamp};
    ///
    /// let mut alice = Stamp::seed();
    /// let bob = alice.fork()?;
    /// assert_eq!(alice.compare(&bob), Causality::Equal);
    /// alice.event()?;
    /// assert_eq!(alice.compare(&bob), Causality::After);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn compare(&self, other: &Self) -> Causality {
        self.events.compare(&other.events)
    }

    /// Whether `other` contains all events of this stamp, and more.
    ///
    /// ```
    /// let mut alice = clocks::itc::Stamp::seed();
    /// let bob = alice.fork()?;
    /// alice.event()?;
    /// assert!(bob.happened_before(&alice));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn happened_before(&self, other: &Self) -> bool {
        self.events.happened_before(&other.events)
    }

    /// Whether the two stamps are concurrent: each contains an event that the other lacks.
    ///
    /// ```
    /// let mut alice = clocks::itc::Stamp::seed();
    /// let mut bob = alice.fork()?;
    /// alice.event()?;
    /// bob.event()?;
    /// assert!(alice.is_concurrent(&bob));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn is_concurrent(&self, other: &Self) -> bool {
        self.events.is_concurrent(&other.events)
    }

    /// The number of leaves in the identity tree: 1 for the seed, more for a fragmented identity.
    ///
    /// ```
    /// assert_eq!(clocks::itc::Stamp::seed().id_leaves(), 1);
    /// ```
    #[must_use]
    pub fn id_leaves(&self) -> usize {
        self.id.steps().leaves().len()
    }

    /// The number of leaves that the identity tree would have after a [`join`](Self::join). Use it
    /// to choose which stamp should absorb a departing one.
    ///
    /// O(leaves of both).
    ///
    /// # Errors
    ///
    /// Any error that [`join`](Self::join) would return when combining the identities.
    ///
    /// ```
    /// let mut alice = clocks::itc::Stamp::seed();
    /// let mut bob = alice.fork()?;
    /// let carol = bob.fork()?;
    /// assert_eq!(alice.joined_id_leaves(&carol)?, 3);
    /// assert_eq!(bob.joined_id_leaves(&carol)?, 2);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn joined_id_leaves(&self, other: &Self) -> Result<usize, ClockError> {
        Ok(self.id.sum(&other.id)?.steps().leaves().len())
    }

    /// The depth of the identity tree. Below [`DEPTH_MAX`], a fork cannot exceed the limit.
    /// O(leaves).
    ///
    /// ```
    /// let mut alice = clocks::itc::Stamp::seed();
    /// let _bob = alice.fork()?;
    /// assert_eq!(alice.id_depth(), 1);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn id_depth(&self) -> u16 {
        self.id.steps().depth()
    }

    pub(crate) const fn from_parts(id: Id, events: Events) -> Self {
        Self { id, events }
    }

    pub(crate) const fn id(&self) -> &Id {
        &self.id
    }
}

/// The identity and the events: `(1, 0): (2, 1)`.
impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.id, self.events)
    }
}
