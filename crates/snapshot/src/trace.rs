//! Happened-before tracing.
//!
//! [`Traced`] stamps the messages of a process with vector clocks, and keeps a bounded log of its
//! steps as [`TraceEvent`]s. [`Clocked`] records the clock in a snapshot.

use alloc::collections::VecDeque;
use alloc::collections::vec_deque::Drain;

use clocks::VectorClock;
use transport::{NodeId, Token};

pub use crate::error::TraceError;
pub use crate::recorder::{Clocked, Timed};
pub use crate::stamp::{Stamped, StampedRecord};
pub use crate::traced::{Traced, TracedConfig};

/// One step of one node.
///
/// The steps of all nodes form the history of a run: `a.clock < b.clock` if and only if `a`
/// happened before `b`.
///
/// ```
/// use snapshot::clocks::VectorClock;
/// use snapshot::trace::{TraceEvent, TraceKind};
/// use snapshot::transport::NodeId;
/// let clock = VectorClock::from_counters(&[1, 0])?;
/// let event = TraceEvent { node: NodeId(1), clock, kind: TraceKind::Start };
/// assert_eq!(event.to_string(), "n1 [1, 0] start");
/// # Ok::<(), snapshot::clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct TraceEvent {
    /// The node that took the step.
    pub node: NodeId,
    /// The node's clock after the step. It also stamps all messages sent in it.
    pub clock: VectorClock,
    /// The kind of the step.
    pub kind: TraceKind,
}

/// The kind of input that caused a step.
///
/// ```
/// use snapshot::trace::TraceKind;
/// use snapshot::transport::NodeId;
/// let kind = TraceKind::Receive { from: NodeId(2), number: 7 };
/// assert_eq!(kind.to_string(), "receive n2#7");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum TraceKind {
    /// The process started.
    Start,
    /// A message arrived.
    Receive {
        /// The sender.
        from: NodeId,
        /// The number of the sender's step that sent it; 0 if the sender has no slot, or if the
        /// timestamp was impossible and therefore ignored.
        number: u64,
    },
    /// The local client sent a request.
    Request,
    /// Records became durable.
    Durable {
        /// The last durable record.
        token: Token,
    },
    /// The deadline was reached.
    Wake,
}

impl core::fmt::Display for TraceEvent {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "{} {} {}", self.node, self.clock, self.kind)
    }
}

impl core::fmt::Display for TraceKind {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Self::Start => f.write_str("start"),
            Self::Receive { from, number } => write!(f, "receive {from}#{number}"),
            Self::Request => f.write_str("request"),
            Self::Durable { token } => write!(f, "durable {token}"),
            Self::Wake => f.write_str("wake"),
        }
    }
}

/// The newest events of a node, at most `events_max`. Older ones are counted and dropped.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Trace {
    events: VecDeque<TraceEvent>,
    events_max: usize,
    forgotten: u64,
}

impl Trace {
    pub(crate) const fn new(events_max: usize) -> Self {
        Self { events: VecDeque::new(), events_max, forgotten: 0 }
    }

    pub(crate) fn record(&mut self, node: NodeId, clock: &VectorClock, kind: TraceKind) {
        if self.events_max == 0 {
            return;
        }

        // The memory of the oldest event is reused for the newest.
        let is_full = self.events.len() >= self.events_max;
        let evicted = if is_full { self.events.pop_front() } else { None };
        let event = match evicted {
            Some(mut oldest) => {
                self.forgotten = self.forgotten.saturating_add(1);
                oldest.clock.clone_from(clock);
                TraceEvent { node, kind, ..oldest }
            }
            None => TraceEvent { node, clock: clock.clone(), kind },
        };
        self.events.push_back(event);
    }

    pub(crate) fn drain(&mut self) -> Drain<'_, TraceEvent> {
        self.events.drain(..)
    }

    pub(crate) fn events(&self) -> impl Iterator<Item = &TraceEvent> {
        self.events.iter()
    }

    pub(crate) const fn forgotten(&self) -> u64 {
        self.forgotten
    }
}
