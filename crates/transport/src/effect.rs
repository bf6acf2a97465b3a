//! Effects: the ordered outputs of a step, and the outbox that collects them.

use alloc::boxed::Box;
use alloc::vec::{self, Vec};
use core::mem::ManuallyDrop;

use crate::environment::keepalive::{Mark, Marks, Owner};
use crate::{NodeId, Process, Token};

/// An action that a step requests from the environment.
///
/// The environment may execute a message or event only when every record up to its token `after` is
/// durable. [`Token::NONE`] means immediately.
///
/// ```
/// use transport::{Effect, NodeId, Token};
/// let effect: Effect<u8, (), ()> = Effect::Send { to: NodeId(1), message: 7, after: Token::NONE };
/// let mapped = effect.map(|byte| u32::from(byte), |event| event, |record| record);
/// assert!(matches!(mapped, Effect::Send { message: 7_u32, .. }));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Effect<M, E, R> {
    /// Send a message to a peer.
    Send {
        /// The receiver.
        to: NodeId,
        /// The message.
        message: M,
        /// The record that must be durable first.
        after: Token,
    },
    /// Deliver an event to the local client.
    Emit {
        /// The event.
        event: E,
        /// The record that must be durable first.
        after: Token,
    },
    /// Append a record to the node's log.
    Persist {
        /// The record's token, which [`Input::Durable`](crate::Input::Durable) later acknowledges.
        token: Token,
        /// The record.
        record: R,
    },
    /// Append a record that replaces all records before `keep_from`, once it is durable.
    Checkpoint {
        /// The record's token.
        token: Token,
        /// The record.
        record: R,
        /// The oldest record that is still needed.
        keep_from: Token,
    },
}

/// The effects of the process `P`.
pub type EffectOf<P> =
    Effect<<P as Process>::Message, <P as Process>::Event, <P as Process>::Record>;

impl<M, E, R> Effect<M, E, R> {
    /// The token up to which records must be durable before this effect is executed.
    /// [`Token::NONE`] for records and checkpoints.
    #[must_use]
    #[inline]
    pub const fn after(&self) -> Token {
        match self {
            Self::Send { after, .. } | Self::Emit { after, .. } => *after,
            Self::Persist { .. } | Self::Checkpoint { .. } => Token::NONE,
        }
    }

    /// Maps the payload, and preserves the receiver and all tokens. A wrapper uses this to convert
    /// the effects of its inner process.
    pub fn map<M2, E2, R2>(
        self,
        message_map: impl FnOnce(M) -> M2,
        event_map: impl FnOnce(E) -> E2,
        record_map: impl FnOnce(R) -> R2,
    ) -> Effect<M2, E2, R2> {
        match self {
            Self::Send { to, message, after } => {
                Effect::Send { to, message: message_map(message), after }
            }
            Self::Emit { event, after } => Effect::Emit { event: event_map(event), after },
            Self::Persist { token, record } => {
                Effect::Persist { token, record: record_map(record) }
            }
            Self::Checkpoint { token, record, keep_from } => {
                Effect::Checkpoint { token, record: record_map(record), keep_from }
            }
        }
    }
}

/// The outbox: a buffer for the effects of a step.
///
/// The caller drains it after each step and reuses it, so that steps allocate nothing in a steady
/// state. It also tracks the node's latest token, so each node needs its own.
///
/// ```
/// # use transport::environment::Scripted;
/// # use transport::{Context, Effect, Effects, Input, NodeId, Process, Time};
/// # struct Echo;
/// # impl Process for Echo {
/// #     type Message = u8; type Request = (); type Event = (); type Record = ();
/// #     fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
/// #         if let Input::Message { from, message } = input { cx.send(from, message); }
/// #     }
/// #     fn deadline(&self) -> Option<Time> { None }
/// # }
/// let mut effects = Effects::<Echo>::new();
/// let mut choices = Scripted::default();
/// let input = Input::Message { from: NodeId(1), message: 7 };
/// Echo.step(input, &mut Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects));
/// for effect in effects.drain() {
///     assert!(matches!(effect, Effect::Send { to: NodeId(1), message: 7, .. }));
/// }
/// assert!(effects.is_empty());
/// ```
pub struct Effects<P: Process> {
    list: Vec<EffectOf<P>>,
    last_token: Token,
    /// The highest token used by any process that shares the log.
    taken_to: Token,
    marks: Option<Box<Marks>>,
}

impl<P: Process> Effects<P> {
    /// Creates the outbox of a node without records.
    #[must_use]
    pub const fn new() -> Self {
        Self::resume(Token::NONE)
    }

    /// Creates the outbox of a recovered node, given the token of its latest surviving record.
    ///
    /// That record is durable, so effects that depend on it are released immediately. The tokens of
    /// records lost in the crash are reused.
    #[must_use]
    pub const fn resume(last_token: Token) -> Self {
        Self { list: Vec::new(), last_token, taken_to: Token::NONE, marks: None }
    }

    /// Removes the effects in order, and keeps the allocation.
    pub fn drain(&mut self) -> vec::Drain<'_, EffectOf<P>> {
        self.list.drain(..)
    }

    /// Appends an effect unchanged. A record also advances the latest token.
    pub fn push(&mut self, effect: EffectOf<P>) {
        if let Effect::Persist { token, .. } | Effect::Checkpoint { token, .. } = &effect {
            self.last_token = self.last_token.max(*token);
        }
        self.append(effect);
    }

    /// Appends a record that has the [next token](Self::next_token).
    #[inline(always)]
    pub(crate) fn append_record(&mut self, token: Token, effect: EffectOf<P>) {
        self.last_token = self.last_token.max(token);
        self.append(effect);
    }

    /// Appends an effect, and leaves the latest token unchanged.
    #[inline(always)]
    pub(crate) fn append(&mut self, effect: EffectOf<P>) {
        // `Vec::push` must drop its argument if growing panics. The compiler would therefore build
        // the effect on the stack and copy it, causing a store-forwarding stall. With the capacity
        // reserved first, it writes the fields directly into the vector.
        let effect = ManuallyDrop::new(effect);
        while self.list.len() == self.list.capacity() {
            self.grow();
        }
        self.list.push(ManuallyDrop::into_inner(effect));
    }

    #[cold]
    #[inline(never)]
    fn grow(&mut self) {
        self.list.reserve(1);
    }

    /// Raises the latest token to at least `last_token`. A wrapper uses this to keep the tokens of
    /// its inner process in line with its own.
    #[inline]
    pub fn advance(&mut self, last_token: Token) {
        self.last_token = self.last_token.max(last_token);
    }

    /// The latest assigned token.
    #[must_use]
    pub const fn last_token(&self) -> Token {
        self.last_token
    }

    /// The token of the next record.
    #[inline]
    pub(crate) fn next_token(&self) -> Token {
        self.last_token.max(self.taken_to).next()
    }

    /// The highest token used by this process, or by another that shares the log.
    #[inline]
    pub(crate) fn taken_to(&self) -> Token {
        self.last_token.max(self.taken_to)
    }

    /// Prepares the outbox for a process whose latest record is `last_token`, in a shared log whose
    /// latest record is `taken_to`.
    pub(crate) const fn share(&mut self, last_token: Token, taken_to: Token) {
        (self.last_token, self.taken_to) = (last_token, taken_to);
    }

    /// Continues the tokens of `outer`, the outbox of a wrapper.
    #[inline]
    pub(crate) fn continue_from<Q: Process>(&mut self, outer: &Effects<Q>) {
        self.advance(outer.last_token);
        self.taken_to = self.taken_to.max(outer.taken_to);
    }

    /// Marks the message that is pushed next as a keepalive.
    #[cold]
    pub(crate) fn mark_next(&mut self, mark: Mark) {
        let position = self.list.iter().filter(|it| matches!(it, Effect::Send { .. })).count();
        self.marks.get_or_insert_default().push(Mark { position, ..mark });
    }

    #[cold]
    pub(crate) fn withdraw(&mut self, owner: Owner) {
        self.marks.get_or_insert_default().withdraw(owner);
    }

    /// Takes over the keepalive marks of a nested process after its step.
    #[inline]
    pub(crate) fn adopt_marks<Q: Process>(&mut self, inner: &mut Effects<Q>) {
        if self.marks.is_some() || inner.marks.is_some() {
            let marks = inner.take_marks().unwrap_or_default();
            self.marks.get_or_insert_default().adopt(marks);
        }
    }

    /// Appends an effect of a nested process, and preserves its keepalive mark.
    #[inline]
    pub(crate) fn forward(&mut self, effect: EffectOf<P>) {
        if let Some(marks) = &mut self.marks
            && let Effect::Send { to, .. } = &effect
            && let Some(mark) = marks.forward(*to)
        {
            self.mark_next(mark);
        }
        self.push(effect);
    }

    pub(crate) fn take_marks(&mut self) -> Option<Marks> {
        self.marks.take().map(|marks| *marks)
    }

    /// Whether the step may have changed the keepalives, so that
    /// [`Keepalives::update`](crate::environment::Keepalives::update) has work.
    #[must_use]
    #[inline]
    pub const fn has_marks(&self) -> bool {
        self.marks.is_some()
    }

    /// The effects so far, in order.
    #[must_use]
    pub fn as_slice(&self) -> &[EffectOf<P>] {
        &self.list
    }

    /// The number of buffered effects.
    #[must_use]
    pub fn len(&self) -> usize {
        self.list.len()
    }

    /// Whether no effect is buffered.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }
}

impl<P: Process> Default for Effects<P> {
    fn default() -> Self {
        Self::new()
    }
}

impl<P: Process> core::fmt::Debug for Effects<P>
where
    P::Message: core::fmt::Debug,
    P::Event: core::fmt::Debug,
    P::Record: core::fmt::Debug,
{
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Effects")
            .field("list", &self.list)
            .field("last_token", &self.last_token)
            .finish()
    }
}

// These impls let a wrapper that contains an inner outbox be cloned, hashed and compared. An outbox
// is empty between steps, so they consider only the latest token.
impl<P: Process> Clone for Effects<P> {
    fn clone(&self) -> Self {
        Self::resume(self.last_token)
    }
}

impl<P: Process> PartialEq for Effects<P> {
    fn eq(&self, other: &Self) -> bool {
        self.last_token == other.last_token
    }
}

impl<P: Process> Eq for Effects<P> {}

impl<P: Process> core::hash::Hash for Effects<P> {
    fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
        self.last_token.hash(state);
    }
}
