//! Probes of the register stores. `src/flow.rs` explains their purpose.
//!
//! A probe carries the sender's local time, which the reply echoes. Both must wait for all earlier
//! records, so that they overtake no request or response that waits for the disk.

use transport::internal::SortedMap;
use transport::{NodeId, Time};

use super::Config;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Probe {
    pub(crate) sent_at: Time,
}

impl Probe {
    /// Whether the probe was sent after a message. One from the future predates a restart.
    pub(crate) fn follows(self, message_sent_at: Time, now: Time) -> bool {
        message_sent_at < self.sent_at && self.sent_at <= now
    }
}

/// The time of the latest probe to each peer.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Probes(SortedMap<NodeId, Time>);

impl Probes {
    pub(crate) fn new() -> Self {
        Self(SortedMap::new())
    }

    /// Starts a probe behind a message, unless a recent one follows it. So the rate of probes does
    /// not grow with the number of operations.
    pub(crate) fn begin<Q>(
        &mut self,
        peer: NodeId,
        message_sent_at: Time,
        now: Time,
        config: &Config<Q>,
    ) -> Option<Probe> {
        if let Some(&latest) = self.0.get(&peer)
            && message_sent_at < latest
            && now < latest.plus_nanos(config.resend_after_ns)
        {
            return None;
        }

        self.0.insert(peer, now);
        Some(Probe { sent_at: now })
    }
}
