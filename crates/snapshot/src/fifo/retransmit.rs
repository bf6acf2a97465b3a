//! The retransmission timer: retransmits messages, reports stalled links, and skips undeliverable
//! messages.
//!
//! A *round* ends when the timer expires. The first three rounds last `repeat_ns`. Each later one
//! doubles, up to 16 times that. An acknowledgement resets the backoff.
//!
//! | round | condition | action |
//! |---|---|---|
//! | any | the handshake is incomplete | send `Hello` |
//! | 1 | | retransmit every message in flight |
//! | from 2 | | retransmit only the oldest, which blocks all others |
//! | from [`PROBED_FROM`] | | also probe with a `Hello` for incarnation 0, to which a live peer replies |
//! | from [`STALLED_AFTER`] | a message is waiting | notify the client once |
//! | any | the peer replied without acknowledging in [`UNACKED_ROUNDS_MAX`] rounds | drop the oldest message, and start a new session |
//!
//! A peer that is down costs two frames per 16 × `repeat_ns`, regardless of the queue length.
//!
//! A deliverable message is dropped only if it is lost in every one of those rounds while the probe
//! and its reply arrive. With 50% frame loss, that affects one message in millions. A peer with a
//! hung disk delays its replies along with its acknowledgements.

use transport::{Context, Process, Time, Token};

use super::{Fifo, FifoEvent, FrameBody, SessionEnd, Weigh, increment, send_frame};

/// The number of rounds before the backoff starts.
const ROUNDS_BEFORE_BACKOFF: u32 = 2;
/// The maximum number of times that the timeout doubles.
const DOUBLINGS_MAX: u32 = 4;
/// The first round that probes whether the peer is up.
const PROBED_FROM: u32 = 3;
/// The number of rounds after which a link is reported as stalled: 2.5 s with the default
/// `repeat_ns`.
const STALLED_AFTER: u32 = 8;
/// The number of rounds with a reply but no acknowledgement after which a message is dropped: 15 s
/// with the default `repeat_ns`.
const UNACKED_ROUNDS_MAX: u32 = 24;

/// The backoff state of a session since its last progress.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Backoff {
    /// The number of completed rounds.
    rounds: u32,
    /// Whether the peer has replied in this round.
    has_replied: bool,
    /// The number of rounds in which the peer replied without acknowledging.
    unacked_rounds: u32,
    /// Whether `LinkStalled` has been emitted.
    is_reported: bool,
}

impl Backoff {
    pub(super) const NEW: Self =
        Self { rounds: 0, has_replied: false, unacked_rounds: 0, is_reported: false };

    pub(super) const fn on_reply(&mut self) {
        self.has_replied = true;
    }

    /// The duration of the current round.
    pub(super) fn wait_ns(&self, repeat_ns: u64) -> u64 {
        let doublings = self.rounds.saturating_sub(ROUNDS_BEFORE_BACKOFF).min(DOUBLINGS_MAX);
        repeat_ns.saturating_mul(1 << doublings)
    }

    const fn end_round(&mut self) {
        self.rounds = self.rounds.saturating_add(1);
        if self.has_replied {
            self.unacked_rounds = self.unacked_rounds.saturating_add(1);
        }
        self.has_replied = false;
    }
}

impl<P, W> Fifo<P, W>
where
    P: Process<Message: Clone>,
    W: Weigh<P::Message>,
{
    pub(super) fn retransmit(&mut self, cx: &mut Context<'_, Self>) {
        let now = cx.now();
        for index in 0..self.sessions.len() {
            let session = self.sessions.get(index);
            let due = session.and_then(|session| session.retransmit_at);
            if due.is_some_and(|due| due <= now) {
                self.end_round(index, now, cx);
            }
        }
    }

    fn end_round(&mut self, index: usize, now: Time, cx: &mut Context<'_, Self>) {
        let Some(session) = self.sessions.get_mut(index) else {
            return;
        };
        let peer = session.peer;
        let peer_incarnation = session.peer_incarnation;

        // A peer that keeps replying without acknowledging is up, so the oldest message itself must
        // be undeliverable. Retransmitting it forever would block the link.
        let can_retransmit = session.can_retransmit(self.incarnation.durable);
        session.backoff.end_round();
        if !can_retransmit {
            // The message waits for the disk of this node, and not for the peer.
            session.backoff.unacked_rounds = 0;
        }
        if session.backoff.unacked_rounds >= UNACKED_ROUNDS_MAX {
            return self.skip_undeliverable(index, cx);
        }

        let rounds = session.backoff.rounds;
        session.retransmit_at = Some(now.plus_nanos(session.backoff.wait_ns(self.repeat_ns)));

        // No peer has incarnation 0, so one that is up always replies to the probe.
        if !session.is_established {
            send_frame(
                &self.incarnation,
                peer,
                peer_incarnation,
                FrameBody::Hello,
                Token::NONE,
                cx,
            );
        } else if can_retransmit && rounds >= PROBED_FROM {
            send_frame(&self.incarnation, peer, 0, FrameBody::Hello, Token::NONE, cx);
        }

        // After one full retransmission the peer is probably down or overloaded, and more copies of
        // the whole window would only add load.
        let count = if rounds > 1 { 1 } else { usize::MAX };
        let mut next = 0;
        while next < count
            && let Some((sequence, outgoing)) = session.in_flight(next)
        {
            next = next.saturating_add(1);
            // The original is still held back for the disk, so it cannot have been lost.
            if outgoing.after > self.incarnation.durable {
                continue;
            }

            increment(&mut self.counts.frames_repeated);
            let body = FrameBody::Message {
                session: session.outgoing(),
                sequence,
                message: outgoing.message,
            };
            send_frame(&self.incarnation, peer, peer_incarnation, body, outgoing.after, cx);
        }

        let messages_waiting = session.unacknowledged_len();
        if rounds >= STALLED_AFTER && messages_waiting > 0 && !session.backoff.is_reported {
            session.backoff.is_reported = true;
            cx.emit_early(FifoEvent::LinkStalled { peer, messages_waiting });
        }
    }

    fn skip_undeliverable(&mut self, index: usize, cx: &mut Context<'_, Self>) {
        let Some(session) = self.sessions.get_mut(index) else {
            return;
        };

        session.skip_first();
        let peer = session.peer;
        cx.emit_early(FifoEvent::SessionEnded {
            peer,
            end: SessionEnd::Refused,
            messages_dropped: 1,
        });

        self.on_progress(index, cx);
        self.transmit(index, cx);
    }

    /// Resets the backoff after an acknowledgement or at the start of a session.
    pub(super) fn on_progress(&mut self, index: usize, cx: &mut Context<'_, Self>) {
        let Some(session) = self.sessions.get_mut(index) else {
            return;
        };
        if session.backoff.is_reported {
            let peer = session.peer;
            cx.emit_early(FifoEvent::LinkResumed { peer });
        }
        session.backoff = Backoff::NEW;
        session.retransmit_at = None;
    }
}
