//! The durability barrier: holds each effect until the records that it depends on are durable.
//!
//! 1. A record passes immediately. Its token must exceed every token that the gate has seen.
//! 2. A message or event passes immediately if its records are durable. Otherwise it is held until
//!    an acknowledgement covers them.
//! 3. Effects that are released together keep their order, and so do effects with the same `after`.
//!    An effect with a lower `after` may overtake one with a higher `after`.
//! 4. An acknowledgement takes effect once the caller has consumed all effects that it releases.
//! 5. Held effects and non-durable records are both bounded, by count and by size. Otherwise a
//!    process with a hung disk could exhaust memory, even if none of its messages waits for the
//!    disk.

use alloc::collections::VecDeque;
use core::fmt;
use core::hash::{Hash, Hasher};

use thiserror::Error;

use crate::environment::EffectOf;
use crate::{Effect, Process, Token};

/// The durability barrier of one node: holds messages and events until their records are durable.
///
/// The environment calls [`pass`](Self::pass) for each effect of a step, and
/// [`durable`](Self::durable) for each completed fsync. Both return the effects to execute. Before
/// it steps a message or request, the environment checks [`has_room`](Self::has_room).
///
/// ```
/// # use transport::{Context, Input, Process, Time};
/// # struct Voter;
/// # impl Process for Voter {
/// #     type Message = &'static str; type Request = (); type Event = (); type Record = &'static str;
/// #     fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}
/// #     fn deadline(&self) -> Option<Time> { None }
/// # }
/// use transport::environment::Gate;
/// use transport::{Effect, NodeId, Token};
///
/// let mut gate = Gate::<Voter>::new();
/// let vote = Effect::Persist { token: Token(1), record: "voted for n2" };
/// let reply = Effect::Send { to: NodeId(2), message: "yes", after: Token(1) };
///
/// assert_eq!(gate.pass(vote.clone())?, Some(vote)); // write it
/// assert_eq!(gate.pass(reply.clone())?, None);
/// assert_eq!(gate.waiting(), 1);
/// assert!(gate.durable(Token(1)).eq([reply])); // send it
/// # Ok::<(), transport::environment::GateError>(())
/// ```
#[doc(alias = "DurabilityBarrier")]
pub struct Gate<P: Process> {
    durable_to: Token,
    /// The newest token seen, in a record or an acknowledgement.
    newest: Token,
    waiting: VecDeque<EffectOf<P>>,
    /// Whether `waiting` may be out of token order.
    is_unsorted: bool,
    /// The token and size of the latest non-durable record. Earlier ones are in `unwritten`, so the
    /// common case of a single record needs no allocation.
    last_unwritten: Option<(Token, usize)>,
    unwritten: VecDeque<(Token, usize)>,
    waiting_max: usize,
    /// The total size of held effects and non-durable records.
    bytes: usize,
    bytes_max: usize,
    weigh: fn(&EffectOf<P>) -> usize,
}

/// A violation of the token order by a process or its environment.
#[derive(Clone, Debug, Eq, Error, PartialEq)]
#[non_exhaustive]
pub enum GateError {
    /// A record's token does not exceed all earlier tokens. The usual cause is an outbox that was
    /// not resumed after recovery: see [`Effects::resume`](crate::Effects::resume).
    #[error("a record has token {token}, which does not exceed the latest token {newest}")]
    TokenTaken {
        /// The token of the record.
        token: Token,
        /// The newest token seen before.
        newest: Token,
    },
}

impl<P: Process> Gate<P> {
    /// The default for [`with_waiting_max`](Self::with_waiting_max).
    pub const WAITING_MAX: usize = 65_536;

    /// Creates the gate of a node without records.
    #[must_use]
    pub const fn new() -> Self {
        Self::resume(Token::NONE)
    }

    /// Creates the gate of a recovered node, given the token of its latest surviving record. Pass
    /// the same token to [`Effects::resume`](crate::Effects::resume).
    #[must_use]
    pub const fn resume(durable_to: Token) -> Self {
        Self {
            durable_to,
            newest: durable_to,
            waiting: VecDeque::new(),
            is_unsorted: false,
            last_unwritten: None,
            unwritten: VecDeque::new(),
            waiting_max: Self::WAITING_MAX,
            bytes: 0,
            bytes_max: usize::MAX,
            weigh: |_| 0,
        }
    }

    /// Sets the total size of held effects and non-durable records at which
    /// [`has_room`](Self::has_room) returns `false`.
    ///
    /// `weigh` estimates the size of an effect in bytes, and must be deterministic.
    ///
    /// ```
    /// # use transport::{Context, Input, Process, Time};
    /// # struct Logger;
    /// # impl Process for Logger {
    /// #     type Message = (); type Request = (); type Event = (); type Record = Vec<u8>;
    /// #     fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}
    /// #     fn deadline(&self) -> Option<Time> { None }
    /// # }
    /// use transport::environment::Gate;
    /// use transport::{Effect, Token};
    /// let mut gate = Gate::<Logger>::new().with_bytes_max(100, |effect| match effect {
    ///     Effect::Persist { record, .. } => record.len(),
    ///     _ => 0,
    /// });
    /// gate.pass(Effect::Persist { token: Token(1), record: vec![0; 100] })?;
    /// assert!(!gate.has_room(), "the disk has to catch up");
    /// gate.durable(Token(1)).for_each(drop);
    /// assert!(gate.has_room());
    /// # Ok::<(), transport::environment::GateError>(())
    /// ```
    #[must_use]
    pub const fn with_bytes_max(
        mut self,
        bytes_max: usize,
        weigh: fn(&EffectOf<P>) -> usize,
    ) -> Self {
        (self.bytes_max, self.weigh) = (bytes_max, weigh);
        self
    }

    /// Sets the number of held effects, or of non-durable records, at which
    /// [`has_room`](Self::has_room) returns `false`.
    #[must_use]
    pub const fn with_waiting_max(mut self, waiting_max: usize) -> Self {
        self.waiting_max = waiting_max;
        self
    }

    /// Returns the effect if it may be executed now, and holds it otherwise.
    ///
    /// Records are always returned, and must be written in that order. A message or event whose
    /// `after` is at most [`durable_to`](Self::durable_to) is returned without changing the gate,
    /// so a hot loop may skip the call for it.
    ///
    /// # Errors
    ///
    /// [`GateError::TokenTaken`]. The record is dropped. Stop the node, because its later messages
    /// may depend on that record.
    #[inline]
    pub fn pass(&mut self, effect: EffectOf<P>) -> Result<Option<EffectOf<P>>, GateError> {
        match effect {
            Effect::Persist { token, .. } | Effect::Checkpoint { token, .. } => {
                self.write(token, (self.weigh)(&effect))?;
            }
            Effect::Send { after, .. } | Effect::Emit { after, .. } if after > self.durable_to => {
                self.bytes = self.bytes.saturating_add((self.weigh)(&effect));
                let last = self.waiting.back();
                self.is_unsorted |= last.is_some_and(|last| after < last.after());
                self.waiting.push_back(effect);
                return Ok(None);
            }
            Effect::Send { .. } | Effect::Emit { .. } => {}
        }
        Ok(Some(effect))
    }

    /// Registers a record by token and size. It is an alternative to [`pass`](Self::pass) that
    /// avoids moving the record.
    ///
    /// # Errors
    ///
    /// [`GateError::TokenTaken`], as for `pass`.
    #[inline]
    pub fn write(&mut self, token: Token, bytes: usize) -> Result<(), GateError> {
        if token <= self.newest {
            let newest = self.newest;
            return Err(GateError::TokenTaken { token, newest });
        }
        self.newest = token;
        self.bytes = self.bytes.saturating_add(bytes);
        let before = self.last_unwritten.replace((token, bytes));
        self.unwritten.extend(before);
        Ok(())
    }

    /// Acknowledges that every record up to `token` is durable, and yields the released effects in
    /// order. Execute them, then step [`Input::Durable`](crate::Input::Durable).
    ///
    /// Consume the whole iterator. Otherwise the remaining effects are held until the next
    /// acknowledgement, together with those passed in the meantime.
    pub fn durable(&mut self, token: Token) -> impl Iterator<Item = EffectOf<P>> {
        self.newest = self.newest.max(token);

        while let Some(&(written, bytes)) = self.unwritten.front()
            && written <= token
        {
            self.bytes = self.bytes.saturating_sub(bytes);
            self.unwritten.pop_front();
        }
        if let Some((_, bytes)) = self.last_unwritten.take_if(|&mut (last, _)| last <= token) {
            self.bytes = self.bytes.saturating_sub(bytes);
        }

        Released { token: token.max(self.durable_to), unseen: self.waiting.len(), gate: self }
    }

    /// The token up to which all records are durable.
    #[must_use]
    pub const fn durable_to(&self) -> Token {
        self.durable_to
    }

    /// The number of held effects.
    #[must_use]
    #[inline]
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// The number of records that are not durable.
    #[must_use]
    #[inline]
    pub fn unwritten(&self) -> usize {
        self.unwritten.len() + usize::from(self.last_unwritten.is_some())
    }

    /// Whether the node may accept another message or request.
    ///
    /// While this is `false`, the environment drops incoming messages and delays requests;
    /// acknowledgements and wake-ups continue. Peers and clients can therefore exceed the limit by
    /// at most the effects of one step.
    #[must_use]
    #[inline]
    pub fn has_room(&self) -> bool {
        self.waiting.len() < self.waiting_max
            && self.unwritten() < self.waiting_max
            && self.bytes < self.bytes_max
    }

    /// Restores the queue order when `unseen` effects were not examined. Returns whether `token`
    /// releases any effect.
    fn restore_order(&mut self, unseen: usize, token: Token) -> bool {
        let is_released = |effect: &EffectOf<P>| effect.after() <= token;
        if self.is_unsorted {
            self.waiting.rotate_left(unseen);
            self.waiting.iter().any(is_released)
        } else {
            self.waiting.front().is_some_and(is_released)
        }
    }
}

/// The effects that an acknowledgement releases.
struct Released<'a, P: Process> {
    gate: &'a mut Gate<P>,
    token: Token,
    /// The number of effects at the front of the queue that have not been examined. Effects that
    /// remain blocked are rotated to the back.
    unseen: usize,
}

impl<P: Process> Iterator for Released<'_, P> {
    type Item = EffectOf<P>;

    #[inline]
    fn next(&mut self) -> Option<EffectOf<P>> {
        let gate = &mut *self.gate;
        while self.unseen > 0 {
            let front = gate.waiting.front();
            if front.is_some_and(|front| front.after() <= self.token) {
                self.unseen -= 1;
                let effect = gate.waiting.pop_front()?;
                gate.bytes = gate.bytes.saturating_sub((gate.weigh)(&effect));
                return Some(effect);
            }

            if !gate.is_unsorted {
                // The queue is in token order, so all later effects are blocked too.
                self.unseen = 0;
                break;
            }
            self.unseen -= 1;
            gate.waiting.rotate_left(1);
        }
        None
    }
}

impl<P: Process> Drop for Released<'_, P> {
    #[inline]
    fn drop(&mut self) {
        if self.unseen > 0 && self.gate.restore_order(self.unseen, self.token) {
            return;
        }
        self.gate.durable_to = self.token;
        self.gate.is_unsorted &= !self.gate.waiting.is_empty();
    }
}

impl<P: Process> Default for Gate<P> {
    fn default() -> Self {
        Self::new()
    }
}

impl<P> Clone for Gate<P>
where
    P: Process<Message: Clone, Event: Clone, Record: Clone>,
{
    fn clone(&self) -> Self {
        Self { waiting: self.waiting.clone(), unwritten: self.unwritten.clone(), ..*self }
    }
}

// Two gates are equal if they would release the same effects. The limits are configuration, and are
// not compared.
impl<P> PartialEq for Gate<P>
where
    P: Process<Message: PartialEq, Event: PartialEq, Record: PartialEq>,
{
    fn eq(&self, other: &Self) -> bool {
        (self.durable_to, self.newest) == (other.durable_to, other.newest)
            && self.last_unwritten == other.last_unwritten
            && self.unwritten == other.unwritten
            && self.waiting == other.waiting
    }
}

impl<P> Eq for Gate<P> where P: Process<Message: Eq, Event: Eq, Record: Eq> {}

impl<P> Hash for Gate<P>
where
    P: Process<Message: Hash, Event: Hash, Record: Hash>,
{
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.durable_to, self.newest).hash(state);
        self.waiting.hash(state);
    }
}

impl<P: Process> fmt::Debug for Gate<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Gate")
            .field("durable_to", &self.durable_to)
            .field("waiting", &self.waiting.len())
            .field("unwritten", &self.unwritten())
            .finish_non_exhaustive()
    }
}
