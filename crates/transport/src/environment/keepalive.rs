//! Keepalives: messages that the environment retransmits while their sender is in a long step.
//!
//! - [`Context::keep_alive`](crate::Context::keep_alive) sends a message and *marks* it as a
//!   keepalive, replacing the previous one for the same peer.
//! - If a wrapper [forwards](crate::Context::forward) the message, the wrapped message is marked.
//! - While the node is busy, up to the step limit, the message is retransmitted twice per interval,
//!   provided that its records are durable.
//! - [`Context::withdraw_keepalives`](crate::Context::withdraw_keepalives) or a crash removes the
//!   mark.
//!
//! Only a message that was sent is ever retransmitted, and the contract allows duplicates. So
//! safety never depends on the marks.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use crate::{Effect, Effects, NodeId, Process, Time, Token};

/// The minimum time between two retransmissions of a message.
const PAUSE_MIN: Duration = Duration::from_millis(1);

/// Identifies the process that owns a mark, when several share a node. It is derived from the group
/// ID, and is 0 without groups.
pub(crate) type Owner = u64;

/// The marks of one outbox. Most steps have none.
#[derive(Debug, Default)]
pub(crate) struct Marks {
    /// The owners whose marks from earlier steps are cancelled.
    withdrawn: Vec<Owner>,
    /// The marks of this outbox, in message order.
    own: VecDeque<Mark>,
    /// The marks of a nested process whose messages have not been forwarded yet.
    nested: VecDeque<Mark>,
    /// How many messages of the nested process were forwarded.
    forwarded: usize,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Mark {
    pub(crate) owner: Owner,
    pub(crate) to: NodeId,
    pub(crate) interval: Duration,
    /// How many messages precede this one in its outbox.
    pub(crate) position: usize,
}

impl Marks {
    pub(crate) fn push(&mut self, mark: Mark) {
        self.own.push_back(mark);
    }

    pub(crate) fn withdraw(&mut self, owner: Owner) {
        self.own.retain(|mark| mark.owner != owner);
        if !self.withdrawn.contains(&owner) {
            self.withdrawn.push(owner);
        }
    }

    /// Takes over the marks and withdrawals from the step of a nested process.
    pub(crate) fn adopt(&mut self, inner: Self) {
        inner.withdrawn.into_iter().for_each(|owner| self.withdraw(owner));
        (self.nested, self.forwarded) = (inner.own, 0);
    }

    /// The mark of the nested process's next message, which a wrapper forwards to `to`.
    pub(crate) fn forward(&mut self, to: NodeId) -> Option<Mark> {
        self.forwarded += 1;
        self.nested.front().filter(|mark| mark.position < self.forwarded)?;
        self.nested.pop_front().filter(|mark| mark.to == to)
    }
}

/// The keepalive messages of one node, each stored as a `T`.
///
/// An environment with a [`StepMonitor`](crate::environment::StepMonitor) has one for each node. It
/// holds at most one message per peer and group.
///
/// ```
/// # use transport::environment::StepMonitor;
/// # use transport::{Context, Input, Process};
/// # struct Leader;
/// # impl Process for Leader {
/// #     type Message = &'static str; type Request = (); type Event = (); type Record = ();
/// #     fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}
/// #     fn deadline(&self) -> Option<Time> { None }
/// # }
/// # struct Limit;
/// # impl StepMonitor for Limit {
/// #     fn step_limit(&self) -> Duration { Duration::from_secs(10) }
/// # }
/// use std::time::Duration;
/// use transport::environment::{Keepalives, Scripted};
/// use transport::{Effects, NodeId, Time, Token};
///
/// let (mut effects, mut choices) = (Effects::<Leader>::new(), Scripted::default());
/// let cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
/// cx.with_monitor(&Limit).keep_alive(NodeId(2), "alive", Token::NONE, Duration::from_millis(50));
///
/// let mut keepalives = Keepalives::default();
/// keepalives.update(&mut effects, |message| Some(*message));
/// let (began, now) = (Time::from_millis(100), Time::from_millis(125));
/// assert!(keepalives.take_due(began, now, Token::NONE).eq([(NodeId(2), &"alive")]));
/// assert_eq!(keepalives.take_due(began, now, Token::NONE).count(), 0);
/// ```
#[derive(Clone, Debug)]
pub struct Keepalives<T> {
    marked: BTreeMap<(Owner, NodeId), Keepalive<T>>,
    /// The shortest retransmission interval of any mark so far.
    pause: Duration,
}

#[derive(Clone, Debug)]
struct Keepalive<T> {
    message: T,
    after: Token,
    pause: Duration,
    repeated: Time,
}

impl<T> Keepalives<T> {
    /// Applies the marks and withdrawals of a step. Call it before the effects are drained. `store`
    /// copies a message.
    pub fn update<P: Process>(
        &mut self,
        effects: &mut Effects<P>,
        mut store: impl FnMut(&P::Message) -> Option<T>,
    ) {
        let Some(mut marks) = effects.take_marks() else {
            return;
        };

        // Apply withdrawals first, so that a mark made later in the same step survives.
        for &owner in &marks.withdrawn {
            let owned = (owner, NodeId(0))..=(owner, NodeId(u32::MAX));
            while let Some((&key, _)) = self.marked.range(owned.clone()).next() {
                self.marked.remove(&key);
            }
        }

        let sends = effects.as_slice().iter().filter_map(|effect| match effect {
            Effect::Send { message, after, .. } => Some((message, *after)),
            _ => None,
        });
        for (position, (message, after)) in sends.enumerate() {
            if marks.own.front().is_some_and(|mark| mark.position == position)
                && let Some(mark) = marks.own.pop_front()
                && let Some(message) = store(message)
            {
                let pause = (mark.interval / 2).max(PAUSE_MIN);
                let keepalive = Keepalive { message, after, pause, repeated: Time::ZERO };
                self.marked.insert((mark.owner, mark.to), keepalive);
                self.pause = self.pause.min(pause);
            }
        }
    }

    /// Returns the messages to retransmit at `now`, for a node that has been busy since `began` and
    /// whose records are durable up to `durable_to`.
    pub fn take_due(
        &mut self,
        began: Time,
        now: Time,
        durable_to: Token,
    ) -> impl Iterator<Item = (NodeId, &T)> {
        self.marked.iter_mut().filter_map(move |(&(_, to), keepalive)| {
            let is_due = keepalive.repeated.max(began) + keepalive.pause <= now;
            if !is_due || keepalive.after > durable_to {
                return None;
            }
            keepalive.repeated = now;
            Some((to, &keepalive.message))
        })
    }

    /// The interval at which to call [`take_due`](Self::take_due) while the node is busy, or `None`
    /// if no message is marked.
    #[must_use]
    pub fn pause(&self) -> Option<Duration> {
        (!self.marked.is_empty()).then_some(self.pause)
    }
}

impl<T> Default for Keepalives<T> {
    fn default() -> Self {
        Self { marked: BTreeMap::new(), pause: Duration::MAX }
    }
}
