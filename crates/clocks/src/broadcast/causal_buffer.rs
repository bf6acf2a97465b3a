//! Causal broadcast: a buffer that delivers messages in causal order.
//!
//! The algorithm is CBCAST (Birman, Schiper and Stephenson 1991, section 5.1):
//! - entry `i` of a timestamp counts the messages sent by `i`; receive events are not counted;
//! - a sender increments its own entry, and stamps the message with its clock of delivered
//!   messages;
//! - a message from `j` is delivered when it is the next from `j` and no other entry of its
//!   timestamp exceeds the delivered count. Until then it is held.
//!
//! A held message waits for one missing dependency at a time, and is re-examined only when that
//! dependency arrives. It is therefore examined at most once per actor, and its timestamp is
//! scanned once in total.
//!
//! A message is *ready* if it can be delivered but the application has not taken it yet. The clock
//! `delivered` counts the delivered messages, and `scheduled` also counts the ready ones.
//!
//! Invariants:
//! - `delivered` ≤ `scheduled`, and the ready messages are exactly those in between.
//! - No two buffered messages have the same sender and sequence number.
//! - A held message waits for a message that `scheduled` does not count.
//! - The number of buffered messages is bounded.

use alloc::vec::Vec;

use crate::{ClockError, Dot, Refused, VectorClock};

mod held;
mod index;
mod message;
pub use message::{CausalMessage, Receipt};

use held::{NONE, Slab};
use index::Index;

/// One member's delivery buffer for causal broadcast.
///
/// It accepts messages in any order, and delivers each one after all messages that its sender had
/// previously sent or delivered.
///
/// It has no network or timer, so the caller handles message loss: [`missing`](Self::missing) lists
/// the messages to request, [`discard`](Self::discard) drops an undeliverable message, and
/// [`advance`](Self::advance) skips ahead after a state transfer.
///
/// **Timestamps** must come from [`send`](Self::send) in the same group, and every message must go
/// to every member. Entries count sent messages only. A timestamp that went through
/// [`VectorClock::receive`] counts more, and is never delivered. Slots are valid for one epoch.
///
/// **Bounds.** At most `messages_max` messages are held. At that limit, the buffer accepts only an
/// immediately deliverable message, and only if no other message is ready, so pop the ready ones
/// first. Each message counts once, regardless of its timestamp.
///
/// **Recovery.** [`ClockError::BufferFull`] identifies a message to fetch before the rejected one.
/// If timestamps are honest and those messages are available, fetching only them guarantees
/// progress, even with a `messages_max` of 0: a chain of rejections is shorter than the number of
/// slots, and ends in a delivery. All held messages are therefore eventually delivered, and a
/// rejected message is eventually accepted when offered again.
///
/// **Trust.** If two messages have the same sender and sequence number, the first wins. The buffer
/// rejects timestamps of another epoch or width, and timestamps that count messages that this actor
/// never sent. The latter indicates that this actor has lost its state, and must continue as a new
/// incarnation ([`Actor`](crate::Actor)). A dishonest peer can still block its own messages, and
/// those of actors that depend on them. It can also fill the buffer, but messages that arrive in
/// order still pass, and [`held`](Self::held) shows which ones to discard.
///
/// **Membership changes.** Messages of another epoch are rejected, so the old epoch must be flushed
/// first. All remaining members stop sending and exchange their [`delivered`](Self::delivered)
/// clocks. Each keeps its old buffer until it has delivered the join of those clocks, then carries
/// that join forward to start the next epoch. All members have then delivered the same messages in
/// the old epoch. A lagging member rejects messages of the new epoch and returns them to the
/// caller, who should keep them until it has caught up.
///
/// Complexity: [`receive`](Self::receive) and [`pop`](Self::pop) together take O(slots) per
/// message, regardless of the number held, and do not allocate once the buffer has reached its peak
/// size. A message that is far ahead, or waits for one that is, costs an additional O(log held).
/// The threshold for "far" grows with `messages_max`.
///
/// Space: about 100 bytes plus the timestamp per held message. Preallocated: 48 bytes per slot, and
/// up to 32 bytes per unit of `messages_max`, capped at 2 MiB.
///
/// Source: Birman, Schiper and Stephenson, "Lightweight Causal and Atomic Group Multicast" (1991).
/// The flush: Birman and Joseph, "Exploiting Virtual Synchrony in Distributed Systems" (1987).
///
/// ```
/// use clocks::broadcast::{CausalBuffer, Receipt};
/// use clocks::Roster;
///
/// let roster = Roster::new(1, ["a", "b", "c"])?;
/// let mut a = CausalBuffer::<&str>::new(roster.clock(), 0, 100)?;
/// let mut b = CausalBuffer::new(roster.clock(), 1, 100)?;
/// let mut c = CausalBuffer::new(roster.clock(), 2, 100)?;
///
/// let question = a.send()?.clone();
/// b.receive(0, question.clone(), "who is there?")?;
/// assert!(b.pop().is_some());
/// let answer = b.send()?.clone();
///
/// assert_eq!(c.receive(1, answer, "b")?, Receipt::Held, "the question has not arrived");
/// assert_eq!(c.receive(0, question, "who is there?")?, Receipt::Ready);
/// let texts: Vec<_> = core::iter::from_fn(|| c.pop()).map(|message| message.message).collect();
/// assert_eq!(texts, ["who is there?", "b"]);
/// # Ok::<(), Box<dyn core::error::Error>>(())
/// ```
///
/// Flushing the old epoch before a new member joins:
///
/// ```
/// use clocks::broadcast::CausalBuffer;
/// use clocks::Roster;
///
/// let roster = Roster::new(1, ["a", "b"])?;
/// let mut a = CausalBuffer::new(roster.clock(), 0, 100)?;
/// let mut b = CausalBuffer::<&str>::new(roster.clock(), 1, 100)?;
/// let in_flight = b.send()?.clone();
///
/// // All members stop sending, and exchange their delivered clocks.
/// let mut flushed = a.delivered().clone();
/// flushed.merge(b.delivered())?;
/// assert_ne!(a.delivered(), &flushed, "a must wait");
/// a.receive(1, in_flight, "the last of epoch 1")?;
/// assert!(a.pop().is_some());
/// assert_eq!(a.delivered(), &flushed);
///
/// let next = roster.admit("c")?;
/// let carried = next.carry_forward(&flushed)?;
/// let mut a = CausalBuffer::<&str>::new(carried.clone(), 0, 100)?;
/// let mut b = CausalBuffer::<&str>::new(carried, 1, 100)?;
/// a.receive(1, b.send()?.clone(), "the first of epoch 2")?;
/// assert!(a.pop().is_some());
/// # Ok::<(), Box<dyn core::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct CausalBuffer<M> {
    own: usize,
    messages_max: u32,
    delivered: VectorClock,
    /// Counts the delivered and the ready messages.
    scheduled: VectorClock,
    held: Slab<M>,
    index: Index,
    ready_first: u32,
    /// The tail of the ready list. Undefined while the list is empty.
    ready_last: u32,
}

impl<M> CausalBuffer<M> {
    /// Creates the buffer of the actor in slot `own`, which holds at most `messages_max` messages.
    ///
    /// `delivered` counts the messages already sent and delivered, and determines the width and
    /// epoch. Pass [`Roster::clock`](crate::Roster::clock) for a new group, or the stored clock
    /// after a restart. O(slots + `messages_max`) time and space, with preallocation capped at 2
    /// MiB.
    ///
    /// # Errors
    ///
    /// [`ClockError::UnknownSlot`] if `own` is beyond the width.
    ///
    /// ```
    /// use clocks::broadcast::{CausalBuffer, Receipt};
    /// use clocks::VectorClock;
    ///
    /// let stored = VectorClock::from_counters(&[0, 7])?;
    /// let mut buffer = CausalBuffer::new(stored, 0, 100)?;
    /// let seventh = VectorClock::from_counters(&[0, 7])?;
    /// assert!(matches!(buffer.receive(1, seventh, "old")?, Receipt::Duplicate(_)));
    /// # Ok::<(), Box<dyn core::error::Error>>(())
    /// ```
    pub fn new(delivered: VectorClock, own: usize, messages_max: u32) -> Result<Self, ClockError> {
        let slots = delivered.slots();
        if own >= slots {
            return Err(ClockError::UnknownSlot { slot: own, slots });
        }

        Ok(Self {
            own,
            messages_max: messages_max.min(Slab::<M>::LENGTH_MAX - 1),
            scheduled: delivered.clone(),
            delivered,
            held: Slab::new(),
            index: Index::new(slots, messages_max),
            ready_first: NONE,
            ready_last: NONE,
        })
    }

    /// Records a broadcast, and returns the timestamp to clone into the message. O(1).
    ///
    /// The message counts as locally delivered at once.
    ///
    /// # Errors
    ///
    /// [`ClockError::CounterExhausted`] at [`u64::MAX`].
    ///
    /// ```
    /// use clocks::broadcast::CausalBuffer;
    /// use clocks::VectorClock;
    ///
    /// let mut buffer = CausalBuffer::<&str>::new(VectorClock::new(2)?, 0, 100)?;
    /// assert_eq!(buffer.send()?.as_slice(), [1, 0]);
    /// assert_eq!(buffer.send()?.as_slice(), [2, 0]);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn send(&mut self) -> Result<&VectorClock, ClockError> {
        self.scheduled.tick(self.own)?;
        self.delivered.send(self.own)
    }

    /// Accepts a stamped message from the actor in slot `from`. O(slots).
    ///
    /// # Errors
    ///
    /// [`ClockError::EpochMismatch`]; [`ClockError::WidthMismatch`]; [`ClockError::UnknownSlot`];
    /// [`ClockError::NoEvent`] if the timestamp counts no message of `from`;
    /// [`ClockError::UnsentMessage`] if it counts messages that this actor has not sent;
    /// [`ClockError::BufferFull`], which names the message to fetch first. The message is returned.
    ///
    /// ```
    /// use clocks::broadcast::{CausalBuffer, Receipt};
    /// use clocks::{ClockError, Dot, VectorClock};
    ///
    /// let mut buffer = CausalBuffer::new(VectorClock::new(2)?, 0, 1)?;
    /// let stamp = |counter| VectorClock::from_counters(&[0, counter]);
    /// assert_eq!(buffer.receive(1, stamp(2)?, "second")?, Receipt::Held);
    /// let refused = buffer.receive(1, stamp(3)?, "third").unwrap_err();
    /// let needs = Dot::new(1, 1);
    /// assert_eq!(refused.error, ClockError::BufferFull { messages_max: 1, needs });
    /// assert_eq!(refused.value.message, "third");
    /// assert_eq!(buffer.receive(1, stamp(1)?, "first")?, Receipt::Ready);
    /// # Ok::<(), Box<dyn core::error::Error>>(())
    /// ```
    #[expect(
        clippy::result_large_err,
        reason = "the error returns the message, whose clock is stored inline"
    )]
    pub fn receive(
        &mut self,
        from: usize,
        stamp: VectorClock,
        message: M,
    ) -> Result<Receipt<M>, Refused<CausalMessage<M>>> {
        let outcome = self.classify(from, &stamp);
        let message = CausalMessage { from, stamp, message };

        match outcome {
            Err(error) => Err(Refused { value: message, error }),
            Ok(Disposition::Duplicate) => Ok(Receipt::Duplicate(message)),
            Ok(Disposition::Next) => {
                let handle = self.held.insert(message);
                self.schedule(handle);
                Ok(Receipt::Ready)
            }
            Ok(Disposition::Early { counter }) => {
                let handle = self.held.insert(message);
                self.index.set_message(from, counter, &self.scheduled, handle);
                // An early message always has a missing dependency, so it stays held.
                self.wait_or_schedule(handle);
                Ok(Receipt::Held)
            }
        }
    }

    /// Delivers the next message in causal order, or returns `None` if none is ready. O(1).
    ///
    /// ```
    /// use clocks::broadcast::CausalBuffer;
    /// use clocks::VectorClock;
    ///
    /// let mut buffer = CausalBuffer::new(VectorClock::new(2)?, 0, 100)?;
    /// buffer.receive(1, VectorClock::from_counters(&[0, 1])?, "hello")?;
    /// assert_eq!(buffer.pop().unwrap().message, "hello");
    /// assert_eq!(buffer.pop(), None);
    /// assert_eq!(buffer.delivered().as_slice(), [0, 1]);
    /// # Ok::<(), Box<dyn core::error::Error>>(())
    /// ```
    pub fn pop(&mut self) -> Option<CausalMessage<M>> {
        let held = self.held.remove(self.ready_first)?;
        self.ready_first = held.next;
        // All dependencies are already delivered, so only the sender's entry grows. The tick cannot
        // overflow, because its result equals the entry in the timestamp.
        let counted = self.delivered.tick(held.message.from);
        debug_assert_eq!(
            counted.ok(),
            held.message.dot(),
            "each sender's messages are delivered in order"
        );
        Some(held.message)
    }

    /// Removes and returns a held message. O(held).
    ///
    /// Use it for a message that can never be delivered, for example because a dependency is
    /// permanently lost. Messages that depend on it keep waiting, and it may be received again.
    ///
    /// ```
    /// use clocks::broadcast::CausalBuffer;
    /// use clocks::{Dot, VectorClock};
    ///
    /// let mut buffer = CausalBuffer::new(VectorClock::new(2)?, 0, 100)?;
    /// buffer.receive(1, VectorClock::from_counters(&[0, 9])?, "too late")?;
    /// assert_eq!(buffer.discard(Dot::new(1, 9).unwrap()).unwrap().message, "too late");
    /// assert!(buffer.is_empty());
    /// # Ok::<(), Box<dyn core::error::Error>>(())
    /// ```
    pub fn discard(&mut self, dot: Dot<usize>) -> Option<CausalMessage<M>> {
        let handle = self.find_held(dot)?;
        let (slot, counter) = self.held.get(handle)?.waits_for()?;
        let removed = self.held.remove(handle)?;

        let first = self.index.get(slot, counter, &self.scheduled).waiters;
        if first == handle {
            self.index.set_waiters(slot, counter, &self.scheduled, removed.next);
        } else {
            self.held.unlink(first, handle, removed.next);
        }

        self.index.set_message(dot.actor, dot.number(), &self.scheduled, NONE);
        Some(removed.message)
    }

    /// Marks all messages counted by `to` as delivered, after a state transfer. O(held · slots).
    ///
    /// Returns the buffered messages that `to` covers. Others may become ready.
    ///
    /// # Errors
    ///
    /// [`ClockError::EpochMismatch`]; [`ClockError::WidthMismatch`]; [`ClockError::UnsentMessage`]
    /// if `to` counts messages that this actor has not sent. The buffer is then unchanged.
    ///
    /// ```
    /// use clocks::broadcast::CausalBuffer;
    /// use clocks::VectorClock;
    ///
    /// let mut buffer = CausalBuffer::new(VectorClock::new(2)?, 0, 100)?;
    /// buffer.receive(1, VectorClock::from_counters(&[0, 8])?, "covered")?;
    /// buffer.receive(1, VectorClock::from_counters(&[0, 10])?, "next")?;
    /// let covered = buffer.advance(&VectorClock::from_counters(&[0, 9])?)?;
    /// assert_eq!(covered[0].message, "covered");
    /// assert_eq!(buffer.pop().unwrap().message, "next");
    /// # Ok::<(), Box<dyn core::error::Error>>(())
    /// ```
    pub fn advance(&mut self, to: &VectorClock) -> Result<Vec<CausalMessage<M>>, ClockError> {
        self.check_stamp(to)?;
        self.delivered.merge(to)?;

        // The index is relative to `scheduled`, so rebuild it from the remaining messages.
        self.scheduled.clone_from(&self.delivered);
        self.index.clear();
        self.ready_first = NONE;

        let mut covered = Vec::new();
        for message in self.held.drain() {
            let counter = message.stamp.get(message.from);
            if counter <= self.scheduled.get(message.from) {
                covered.push(message);
                continue;
            }

            let from = message.from;
            let handle = self.held.insert(message);
            self.index.set_message(from, counter, &self.scheduled, handle);
            self.wait_or_schedule(handle);
        }
        Ok(covered)
    }

    /// The held messages in arbitrary order, each with the dependency that it currently waits for.
    /// O(held) in total.
    ///
    /// Undeliverable messages may fill the buffer. To drop them:
    ///
    /// ```
    /// use clocks::broadcast::{CausalBuffer, Receipt};
    /// use clocks::{ClockError, VectorClock};
    ///
    /// let stamp = VectorClock::from_counters;
    /// let mut buffer = CausalBuffer::new(VectorClock::new(3)?, 0, 2)?;
    /// buffer.receive(2, stamp(&[0, 0, 1000])?, "junk")?;
    /// buffer.receive(2, stamp(&[0, 0, 2000])?, "junk")?;
    /// let early = buffer.receive(1, stamp(&[0, 2, 0])?, "early").unwrap_err();
    /// assert!(matches!(early.error, ClockError::BufferFull { .. }));
    ///
    /// // Evict the messages of the sender that occupies most of the buffer.
    /// let held_by = |from| buffer.held().filter(|(held, _)| held.from == from).count();
    /// let greediest = (0..3).max_by_key(|&from| held_by(from)).unwrap();
    /// let all = buffer.held().filter(|(held, _)| held.from == greediest);
    /// let junk: Vec<_> = all.filter_map(|(held, _)| held.dot()).collect();
    /// for dot in junk {
    ///     buffer.discard(dot);
    /// }
    /// assert_eq!(buffer.receive(1, early.value.stamp, "early")?, Receipt::Held);
    /// # Ok::<(), Box<dyn core::error::Error>>(())
    /// ```
    pub fn held(&self) -> impl Iterator<Item = (&CausalMessage<M>, Dot<usize>)> + '_ {
        self.held.iter().filter_map(|(_, held)| {
            let (slot, counter) = held.waits_for()?;
            Some((&held.message, Dot::new(slot, counter)?))
        })
    }

    /// Returns all buffered messages: the ready ones in causal order, then the held ones in
    /// arbitrary order. O(held).
    ///
    /// ```
    /// use clocks::broadcast::CausalBuffer;
    /// use clocks::VectorClock;
    ///
    /// let mut buffer = CausalBuffer::new(VectorClock::new(2)?, 0, 100)?;
    /// buffer.receive(1, VectorClock::from_counters(&[0, 3])?, "third")?;
    /// buffer.receive(1, VectorClock::from_counters(&[0, 1])?, "first")?;
    /// let messages = buffer.into_messages();
    /// assert_eq!((messages[0].message, messages[1].message), ("first", "third"));
    /// # Ok::<(), Box<dyn core::error::Error>>(())
    /// ```
    #[must_use]
    pub fn into_messages(mut self) -> Vec<CausalMessage<M>> {
        let mut messages: Vec<_> = core::iter::from_fn(|| self.pop()).collect();
        messages.extend(self.held.drain());
        messages
    }

    /// The event that a held message currently waits for, or `None` if the message is not held.
    /// O(log held).
    ///
    /// ```
    /// use clocks::broadcast::CausalBuffer;
    /// use clocks::{Dot, VectorClock};
    ///
    /// let mut buffer = CausalBuffer::new(VectorClock::new(2)?, 0, 100)?;
    /// buffer.receive(1, VectorClock::from_counters(&[0, 3])?, "third")?;
    /// assert_eq!(buffer.waiting_for(Dot::new(1, 3).unwrap()), Dot::new(1, 2));
    /// # Ok::<(), Box<dyn core::error::Error>>(())
    /// ```
    #[must_use]
    pub fn waiting_for(&self, dot: Dot<usize>) -> Option<Dot<usize>> {
        let held = self.held.get(self.find_held(dot)?)?;
        let (slot, counter) = held.waits_for()?;
        Dot::new(slot, counter)
    }

    /// The dependencies of held messages that have not arrived, each once, in arbitrary order.
    /// O(held).
    ///
    /// Earlier messages of the same actors, after [`delivered`](Self::delivered), are needed too.
    /// It suffices to fetch these dependencies and the messages that their errors identify: see
    /// [Recovery](Self).
    ///
    /// ```
    /// use clocks::broadcast::CausalBuffer;
    /// use clocks::{Dot, VectorClock};
    ///
    /// let mut buffer = CausalBuffer::new(VectorClock::new(3)?, 0, 100)?;
    /// buffer.receive(1, VectorClock::from_counters(&[0, 2, 0])?, "second")?;
    /// buffer.receive(1, VectorClock::from_counters(&[0, 3, 0])?, "third")?;
    /// buffer.receive(2, VectorClock::from_counters(&[0, 3, 1])?, "after all")?;
    /// assert!(buffer.missing().eq(Dot::new(1, 1)));
    /// # Ok::<(), Box<dyn core::error::Error>>(())
    /// ```
    pub fn missing(&self) -> impl Iterator<Item = Dot<usize>> + '_ {
        self.held.iter().filter_map(|(handle, held)| {
            let (slot, counter) = held.waits_for()?;
            let key = self.index.get(slot, counter, &self.scheduled);
            // Several messages may wait for the same dependency. Only the first waiter reports it.
            let is_first = key.waiters == handle && key.message == NONE;
            Dot::new(slot, counter).filter(|_| is_first)
        })
    }

    /// The clock of all sent and delivered messages. Persist it with the application state.
    #[must_use]
    pub const fn delivered(&self) -> &VectorClock {
        &self.delivered
    }

    /// The number of messages in the buffer, held and ready.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.held.len()
    }

    /// Whether the buffer has no message.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.held.len() == 0
    }

    /// The maximum number of held messages.
    #[must_use]
    pub const fn messages_max(&self) -> u32 {
        self.messages_max
    }

    /// Decides whether to deliver, hold or reject a message, before anything is changed.
    fn classify(&self, from: usize, stamp: &VectorClock) -> Result<Disposition, ClockError> {
        self.check_stamp(stamp)?;
        let (stamp, scheduled) = (stamp.as_slice(), self.scheduled.as_slice());
        let slots = scheduled.len();
        let (Some(&counter), Some(&known)) = (stamp.get(from), scheduled.get(from)) else {
            return Err(ClockError::UnknownSlot { slot: from, slots });
        };
        if counter == 0 {
            return Err(ClockError::NoEvent { slot: from });
        }

        if counter <= known {
            return Ok(Disposition::Duplicate);
        }
        if self.index.get(from, counter, &self.scheduled).message != NONE {
            return Ok(Disposition::Duplicate);
        }

        let messages_max = self.messages_max;
        let is_full = self.held.len() >= messages_max as usize;
        if counter - known == 1 && unknown_count(stamp, scheduled) == 1 {
            if is_full && self.ready_first != NONE {
                let needs = None;
                return Err(ClockError::BufferFull { messages_max, needs });
            }
            return Ok(Disposition::Next);
        }

        if is_full {
            let needs = self.first_needed(from, stamp);
            return Err(ClockError::BufferFull { messages_max, needs });
        }
        Ok(Disposition::Early { counter })
    }

    /// Finds a dependency to fetch for a message from `from`: one that is next in its own sender's
    /// sequence and is not buffered.
    ///
    /// Among the next messages of all needed actors, one is causally minimal. It would be
    /// deliverable, so it cannot be held in the buffer. Such a message therefore exists if
    /// timestamps are honest, and its own dependencies come from fewer actors.
    fn first_needed(&self, from: usize, stamp: &[u64]) -> Option<Dot<usize>> {
        let entries = stamp.iter().zip(self.scheduled.as_slice()).enumerate();
        let needed = entries.filter(|&(slot, (&counter, &known))| {
            counter.saturating_sub(u64::from(slot == from)) > known
        });
        let mut candidates = needed.filter_map(|(slot, (_, &known))| {
            // Cannot overflow, because the needed counter exceeds `known`.
            Dot::new(slot, known.saturating_add(1))
        });
        candidates.find(|&dot| self.find_held(dot).is_none())
    }

    /// Rejects a timestamp that belongs to another group or counts messages that this actor has not
    /// sent.
    fn check_stamp(&self, stamp: &VectorClock) -> Result<(), ClockError> {
        let (own, other) = (self.delivered.epoch(), stamp.epoch());
        if own != other {
            return Err(ClockError::EpochMismatch { own, other });
        }

        let (own, other) = (self.delivered.slots(), stamp.slots());
        if own != other {
            return Err(ClockError::WidthMismatch { own, other });
        }

        let (counter, sent) = (stamp.get(self.own), self.delivered.get(self.own));
        if counter > sent {
            return Err(ClockError::UnsentMessage { counter, sent });
        }
        Ok(())
    }

    /// The slab index of a held message.
    fn find_held(&self, dot: Dot<usize>) -> Option<u32> {
        let key = self.index.get(dot.actor, dot.number(), &self.scheduled);
        Some(key.message).filter(|&handle| handle != NONE)
    }

    /// Adds a message to the waiter list of its first missing dependency. If there is none, the
    /// message becomes ready, and so do the messages that waited only for it.
    fn wait_or_schedule(&mut self, handle: u32) {
        if !self.wait(handle) {
            self.schedule(handle);
        }
    }

    /// Adds a message to the waiter list of its first missing dependency. Returns `false` if no
    /// dependency is missing.
    fn wait(&mut self, handle: u32) -> bool {
        let scheduled = self.scheduled.as_slice();
        let Some((slot, counter)) = self.held.get_mut(handle).and_then(|h| h.await_next(scheduled))
        else {
            return false;
        };

        let next = self.index.get(slot, counter, &self.scheduled).waiters;
        self.index.set_waiters(slot, counter, &self.scheduled, handle);
        self.held.set_next(handle, next);
        true
    }

    /// Marks a message as ready, and transitively those that waited only for it.
    fn schedule(&mut self, handle: u32) {
        self.append_ready(handle);

        // Unblocked messages are appended to the ready list, so this loop visits them too.
        let mut current = handle;
        while let Some(dot) = self.held.get(current).and_then(|h| h.message.dot()) {
            let key = self.index.take(dot.actor, dot.number(), &self.scheduled);
            // Cannot overflow, because the result equals the entry in the timestamp.
            let counted = self.scheduled.tick(dot.actor);
            debug_assert_eq!(counted, Ok(dot), "each sender's messages are scheduled in order");

            let mut waiter = key.waiters;
            while let Some(next) = self.held.get(waiter).map(|held| held.next) {
                if !self.wait(waiter) {
                    self.append_ready(waiter);
                }
                waiter = next;
            }

            current = self.held.get(current).map_or(NONE, |held| held.next);
        }
    }

    fn append_ready(&mut self, handle: u32) {
        self.held.set_ready(handle);
        if self.ready_first == NONE {
            self.ready_first = handle;
        } else {
            self.held.set_next(self.ready_last, handle);
        }
        self.ready_last = handle;
    }
}

/// How the buffer handles a message that is not rejected.
enum Disposition {
    Duplicate,
    /// All dependencies are satisfied.
    Next,
    /// A dependency is missing. `counter` is the message's sequence number.
    Early {
        counter: u64,
    },
}

/// Counts the entries of `stamp` that exceed `known`, without branching. A deliverable message has
/// exactly one, that of its sender.
fn unknown_count(stamp: &[u64], known: &[u64]) -> u64 {
    let entries = stamp.iter().zip(known);
    entries.map(|(stamp, known)| u64::from(stamp > known)).sum()
}
