//! Tracks the dots (update IDs) that a single update of a causal CRDT creates and cancels.

use alloc::vec::Vec;
use core::num::NonZeroU64;

use clocks::{ClockError, Dot};

use super::{DotRuns, DotStore};
use crate::{ReadContext, UpdateError};

/// The greatest sequence number at which an update may begin. An update creates at most one dot per
/// dot in memory, so it cannot run out of sequence numbers partway through.
const NUMBER_MAX: u64 = u64::MAX / 2;

/// An update in progress.
#[derive(Debug)]
pub struct Transaction<'a, A> {
    pub(crate) actor: &'a A,
    /// The client's read context. `None` stands for everything that the replica has seen.
    pub(crate) context: Option<&'a ReadContext<A>>,
    /// Whether removing a counter leaves a marker: a tombstone that records the removed amount.
    pub(crate) creates_markers: bool,
    /// The greatest sequence number of the actor.
    last: u64,
    touched: &'a mut Vec<Dot<A>>,
}

impl<'a, A: Ord + Clone> Transaction<'a, A> {
    pub(super) fn begin(
        actor: &'a A,
        context: Option<&'a ReadContext<A>>,
        seen: &DotRuns<A>,
        touched: &'a mut Vec<Dot<A>>,
    ) -> Result<Self, UpdateError> {
        if let Some(context) = context {
            context.check_within(seen)?;
        }
        let last = seen.last_of(actor);
        if last > NUMBER_MAX {
            return Err(ClockError::CounterExhausted.into());
        }
        Ok(Self { actor, context, creates_markers: true, last, touched })
    }

    pub(crate) fn next_dot(&mut self) -> Dot<A> {
        let counter = NonZeroU64::MIN.saturating_add(self.last);
        let dot = Dot { actor: self.actor.clone(), counter };
        self.last = counter.get();
        self.touched.push(dot.clone());
        dot
    }

    /// Records that the update cancels a dot.
    pub(crate) fn cancel(&mut self, dot: &Dot<A>) {
        self.touched.push(dot.clone());
    }

    /// Cancels every dot in `store` that the client's read context covers.
    pub(crate) fn cancel_read(&mut self, store: &impl DotStore<A>) {
        store.for_each_dot(&mut |dot| self.cancel_if_read(dot));
    }

    pub(crate) fn cancel_if_read(&mut self, dot: &Dot<A>) {
        if self.context.is_none_or(|context| context.covers(dot)) {
            self.cancel(dot);
        }
    }
}
