//! The environment's size limit for frames.
//!
//! [`Weigh`](super::Weigh) only estimates a size, and by default ignores heap data, such as the
//! state in a snapshot's report. So each message is also measured once, if the environment can.

use core::hash::{Hash, Hasher};

use transport::Limits;

use super::session::Session;
use super::{Frame, FrameBody};

/// The limit, with its measuring function. It is not protocol state, so `Eq` and `Hash` ignore it.
#[derive(Clone)]
pub(super) struct FrameLimit<M>(Option<Limits<Frame<M>>>);

impl<M: Clone> FrameLimit<M> {
    pub(super) const NONE: Self = Self(None);

    /// Adopts limits that can measure. Others, such as those of `Driver::pump`, do not replace them.
    pub(super) fn fit(&mut self, limits: Limits<Frame<M>>) {
        let hello = Frame { incarnation: 0, peer_incarnation: 0, body: FrameBody::Hello };
        if limits.measure(&hello).is_some() {
            self.0 = Some(limits);
        }
    }

    /// Returns the message, unless it would exceed the limit as the next frame of `session`.
    pub(super) fn admit(&self, message: M, incarnation: u64, session: &Session<M>) -> Option<M> {
        let Some(limits) = &self.0 else {
            return Some(message);
        };

        // Before the handshake, the peer's number could have any length.
        let peer_incarnation = match session.peer_incarnation {
            0 => u64::MAX,
            known => known,
        };
        let sequence = session.next_sequence();
        let body = FrameBody::Message { session: session.outgoing(), sequence, message };
        let frame = Frame { incarnation, peer_incarnation, body };

        let fits = limits.measure(&frame).is_none_or(|bytes| bytes <= limits.bytes_max());
        match frame.body {
            FrameBody::Message { message, .. } if fits => Some(message),
            _ => None,
        }
    }
}

impl<M> PartialEq for FrameLimit<M> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<M> Eq for FrameLimit<M> {}

impl<M> Hash for FrameLimit<M> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
