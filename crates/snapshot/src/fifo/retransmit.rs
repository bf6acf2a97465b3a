//! The timer of a session: it repeats messages, reports a link without progress, and ends a session that cannot go on.
//!
//! A *round* ends when the timer expires. Each of the first three takes `repeat_ns`, each further one twice as long as
//! the one before, up to 16 times that. An acknowledged message begins with the first round again.
//!
//! | round | the peer | reaction |
//! |---|---|---|
//! | any | does not know this incarnation | a hello |
//! | 1 | | every message in transit |
//! | from 2 | | the first message in transit: the peer needs it before it can deliver any other |
//! | from [`ASKED_FROM`] | | and a hello that names no incarnation, which a live peer answers |
//! | from [`STALLED_AFTER`] | | the client is informed once, if a message waits |
//! | any | has answered, and not acknowledged, in [`REFUSALS_MAX`] rounds | the first message is dropped, and the next session begins |
//!
//! A peer that is down costs two frames in 16 × `repeat_ns`, for any number of waiting messages.
//!
//! *Why a message that can arrive is not dropped*: it must be lost in each of these rounds while a hello and its answer
//! arrive. If a network loses every second frame, that happens to one message in millions. A peer whose disk hangs holds
//! back its acknowledgements and its answers alike.

use transport::{Context, Process, Time, Token};

use super::{Fifo, FifoEvent, FrameBody, SessionEnd, Weigh, add, frame};

/// The rounds before the first one that takes longer.
const EQUAL: u32 = 2;
const DOUBLED_MAX: u32 = 4;
const ASKED_FROM: u32 = 3;
/// 2.5 s with the default `repeat_ns`.
const STALLED_AFTER: u32 = 8;
/// 15 s with the default `repeat_ns`.
const REFUSALS_MAX: u32 = 24;

/// The rounds of a session since its last progress.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Patience {
    /// Rounds that have ended.
    rounds: u32,
    /// The peer has answered in this round.
    has_answered: bool,
    /// Rounds in which it has answered, but not acknowledged.
    refusals: u32,
    /// The client knows that the link has stalled.
    is_reported: bool,
}

impl Patience {
    pub(super) const NEW: Self =
        Self { rounds: 0, has_answered: false, refusals: 0, is_reported: false };

    pub(super) const fn hear_answer(&mut self) {
        self.has_answered = true;
    }

    /// The length of the present round.
    pub(super) fn wait_ns(&self, repeat_ns: u64) -> u64 {
        let doubled = self.rounds.saturating_sub(EQUAL).min(DOUBLED_MAX);
        repeat_ns.saturating_mul(1 << doubled)
    }

    const fn end_round(&mut self) {
        self.rounds = self.rounds.saturating_add(1);
        if self.has_answered {
            self.refusals = self.refusals.saturating_add(1);
        }
        self.has_answered = false;
    }
}

impl<P, W> Fifo<P, W>
where
    P: Process<Message: Clone>,
    W: Weigh<P::Message>,
{
    pub(super) fn repeat(&mut self, cx: &mut Context<'_, Self>) {
        let now = cx.now();
        for place in 0..self.sessions.len() {
            let session = self.sessions.get(place);
            let due = session.and_then(|session| session.repeat_at);
            if due.is_some_and(|due| due <= now) {
                self.end_round(place, now, cx);
            }
        }
    }

    fn end_round(&mut self, place: usize, now: Time, cx: &mut Context<'_, Self>) {
        let Some(session) = self.sessions.get_mut(place) else {
            return;
        };
        let (peer, life) = (session.peer, session.peer_incarnation);
        let is_repeatable = session.is_repeatable(self.life.durable);
        session.patience.end_round();
        if !is_repeatable {
            // The message waits for the disk of this node, and not for the peer.
            session.patience.refusals = 0;
        }
        if session.patience.refusals >= REFUSALS_MAX {
            return self.skip_refused(place, cx);
        }
        let rounds = session.patience.rounds;
        session.repeat_at = Some(now.plus_nanos(session.patience.wait_ns(self.repeat_ns)));
        if !session.is_known {
            frame(&self.life, peer, life, FrameBody::Hello, Token::NONE, cx);
        } else if is_repeatable && rounds >= ASKED_FROM {
            frame(&self.life, peer, 0, FrameBody::Hello, Token::NONE, cx);
        }
        let count = if rounds > 1 { 1 } else { usize::MAX };
        let mut next = 0;
        while next < count
            && let Some((sequence, outgoing)) = session.on_its_way(next)
        {
            next = next.saturating_add(1);
            if outgoing.after > self.life.durable {
                continue;
            }
            add(&mut self.counts.frames_repeated);
            let body = FrameBody::Message {
                session: session.outgoing(),
                sequence,
                message: outgoing.message,
            };
            frame(&self.life, peer, life, body, outgoing.after, cx);
        }
        let messages_waiting = session.unacknowledged_len();
        if rounds >= STALLED_AFTER && messages_waiting > 0 && !session.patience.is_reported {
            session.patience.is_reported = true;
            cx.emit_early(FifoEvent::LinkStalled { peer, messages_waiting });
        }
    }

    fn skip_refused(&mut self, place: usize, cx: &mut Context<'_, Self>) {
        let Some(session) = self.sessions.get_mut(place) else {
            return;
        };
        session.skip_first();
        let peer = session.peer;
        cx.emit_early(FifoEvent::SessionEnded {
            peer,
            end: SessionEnd::Refused,
            messages_dropped: 1,
        });
        self.progress(place, cx);
        self.pump(place, cx);
    }

    /// A message was acknowledged, or a session begins: the first round follows.
    pub(super) fn progress(&mut self, place: usize, cx: &mut Context<'_, Self>) {
        let Some(session) = self.sessions.get_mut(place) else {
            return;
        };
        if session.patience.is_reported {
            let peer = session.peer;
            cx.emit_early(FifoEvent::LinkResumed { peer });
        }
        session.patience = Patience::NEW;
        session.repeat_at = None;
    }
}
