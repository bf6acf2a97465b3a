//! The timers of the workload, and their encoding as simulator timer IDs.

use std::time::Duration;

use redis_machine::Node;
use simulator::WorkloadContext;

/// The low bits of an ID hold the kind of timer, and the other bits its argument.
const KIND_BITS: u32 = 4;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Timer {
    /// The current phase continues or ends.
    Phase,
    Burst,
    /// One client of a burst sends its request.
    Send,
    Operator,
    Poll,
    /// A client reads the key that expires next.
    Expiry,
    /// The slow steps of the lock contention phase begin.
    SlowDown,
    /// The client of this blocking request disconnects.
    Leave(usize),
    /// The client of this `WATCH` request sends its transaction.
    Exec(usize),
    /// Bytes move on this connection.
    Transfer(usize),
    /// The client of this connection sends its transaction.
    Multi(usize),
    /// The client of this connection disconnects.
    Close(usize),
    /// The initial members are down, and get their old logs.
    OldLog,
}

impl Timer {
    pub(super) fn set(self, delay: Duration, cx: &mut WorkloadContext<'_, Node>) {
        let argument = match self {
            Self::Leave(number)
            | Self::Exec(number)
            | Self::Transfer(number)
            | Self::Multi(number)
            | Self::Close(number) => number,
            _ => 0,
        };
        let kind = Self::all(argument).iter().position(|&timer| timer == self);
        cx.set_timer(delay, (argument << KIND_BITS | kind.expect("`all` lists every kind")) as u64);
    }

    pub(super) fn of(number: u64) -> Self {
        Self::all(number as usize >> KIND_BITS)[number as usize % (1 << KIND_BITS)]
    }

    const fn all(argument: usize) -> [Self; 13] {
        [
            Self::Phase,
            Self::Burst,
            Self::Send,
            Self::Operator,
            Self::Poll,
            Self::Expiry,
            Self::SlowDown,
            Self::Leave(argument),
            Self::Exec(argument),
            Self::Transfer(argument),
            Self::Multi(argument),
            Self::Close(argument),
            Self::OldLog,
        ]
    }
}
