//! Progress of a backlog: a request in flight does not time out while those ahead of it complete.
//!
//! | event | requests whose timers restart |
//! |---|---|
//! | a request completes, blocks, or is rejected by the leader's admission control, and it was slow or others wait | those that this node started no earlier |
//! | a former leader's response arrives | those that this node started no earlier |
//! | the leader reports that its backlog moves, and names the oldest request of this node | that one, and those started no earlier |
//!
//! Requests *behind* one postpone nothing, so a lost message is still noticed under load. A
//! follower needs the leader's [`ForwardNotice`], because it does not see the requests of other nodes.
//!
//! Responses share the link with entries, which can delay them by any time. So while its state
//! advances, a follower sends a *probe* before it gives up on a response, and waits for the echo.
//!
//! A leader also reports that a request has blocked. It then takes no room at the follower either.
//!
//! # State
//!
//! Owns [`Backlog`]. It also reports trips to `admission`, blocks requests in `open`, and schedules
//! the `sweep`.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use transport::{Context, NodeId, Time, Token};

use super::timers::nanos;
use crate::message::{Attempt, ForwardNotice, NoticeKind, Origin, Wire};
use crate::replica::ReplicaProcess;
use crate::requests::admission::{Path, Room, Trip};
use crate::requests::open::Stage;
use crate::{Machine, Message, Replica};

/// A request is *slow* after this time in flight, or after a sixteenth of the timeout if that is
/// shorter.
const SLOW_MAX: Duration = Duration::from_millis(250);

/// The least time between two notices of progress: in all, and for each open request, which a
/// notice visits.
const NOTICE_PAUSE_NS_MIN: u64 = 25_000_000;
const NOTICE_PAUSE_NS_PER_REQUEST: u64 = 2_000;

/// Moves that end within this time of each other count as one.
const MOVE_RESOLUTION_NS: u64 = 1_000_000;

/// How many moves are recorded before a sweep applies them.
const MOVES_MAX: usize = 4_096;

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Backlog {
    slow_ns: u64,
    moves: Moves,
    /// When the leader may next report progress.
    notice_at: Time,
    /// The total of long steps at the latest move.
    stalled_ns: u64,
    /// The part of that total in which requests kept completing. It is ordinary work, for which a
    /// waiting request gets no more time.
    worked_ns: u64,
    /// When a move last followed more long steps than that, usually for one very slow command.
    interrupted_at: Time,
    /// When the latest probe was sent whose echo has arrived.
    pub(crate) echoed_to: Time,
}

/// The moves since the last sweep. Both of their times ascend.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Moves(Vec<Move>);

/// The end of a request under load.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Move {
    started: Time,
    ended: Time,
}

impl Backlog {
    pub(crate) fn new(request_timeout: Duration) -> Self {
        Self {
            slow_ns: nanos(SLOW_MAX.min(request_timeout / 16)),
            moves: Moves::default(),
            notice_at: Time::ZERO,
            stalled_ns: 0,
            worked_ns: 0,
            interrupted_at: Time::ZERO,
            echoed_to: Time::ZERO,
        }
    }

    pub(crate) fn take_moves(&mut self) -> Moves {
        mem::take(&mut self.moves)
    }

    pub(crate) const fn worked_ns(&self) -> u64 {
        self.worked_ns
    }

    /// Accounts for the long steps since the previous move. Up to twice the time of a slow request,
    /// they are a series of ordinary commands.
    fn note_work(&mut self, stalled: Duration, trip_ns: u64, now: Time) {
        let stalled_ns = nanos(stalled);
        let gap_ns = stalled_ns.saturating_sub(mem::replace(&mut self.stalled_ns, stalled_ns));
        if gap_ns <= 2 * self.slow_ns {
            self.worked_ns += gap_ns;
        } else if trip_ns > 2 * self.slow_ns {
            // Behind a shorter trip, the gap consists of steps that are long past.
            self.interrupted_at = now;
        }
    }
}

impl Moves {
    fn push(&mut self, new: Move) {
        // A move is redundant beside one that started no later and ended no earlier.
        while self.0.pop_if(|last| last.started >= new.started).is_some() {}
        if self.0.last().is_none_or(|last| last.ended.plus_nanos(MOVE_RESOLUTION_NS) <= new.ended) {
            self.0.push(new);
        }
    }

    /// When the last of the requests ended that started no later than `started`.
    pub(crate) fn latest_ahead_of(&self, started: Time) -> Option<Time> {
        let ahead = &self.0[..self.0.partition_point(|it| it.started <= started)];
        ahead.last().map(|it| it.ended)
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Records that a request has left its window with a result.
    #[inline]
    pub(crate) fn note_result<P: ReplicaProcess<M>>(
        &mut self,
        room: Room,
        started: Time,
        cx: &mut Context<'_, P>,
    ) {
        let trip_ns = cx.now().as_nanos().saturating_sub(started.as_nanos());
        if trip_ns >= self.timeouts.backlog.slow_ns || self.open.admission.is_limiting(room.path())
        {
            self.note_result_under_load(room, started, trip_ns, cx);
        }
    }

    /// Frees the room of a request that has reached the end of the backlog, but is not done.
    pub(crate) fn note_response<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        cx: &mut Context<'_, P>,
    ) {
        if let Some((room, started)) = self.open.release_room(ticket) {
            self.note_result(room, started, cx);
        }
    }

    #[cold]
    fn note_result_under_load<P: ReplicaProcess<M>>(
        &mut self,
        room: Room,
        started: Time,
        trip_ns: u64,
        cx: &mut Context<'_, P>,
    ) {
        let slow_ns = self.timeouts.backlog.slow_ns;
        let stalled = self.stalled(cx);
        self.timeouts.backlog.note_work(stalled, trip_ns, cx.now());

        let timeout_ns = nanos(self.timeouts.configured.request_timeout);
        let is_outlier = started < self.timeouts.backlog.interrupted_at && trip_ns < timeout_ns;
        let target_ns = timeout_ns / 4;
        let trip = Trip { started, duration_ns: trip_ns, stalled, slow_ns, target_ns, is_outlier };
        self.open.admission.note_trip(room, trip);

        self.note_move(started, cx.now());
        if room.path() == Path::Propose && self.timeouts.backlog.notice_at <= cx.now() {
            let pause_ns = self.open_len() as u64 * NOTICE_PAUSE_NS_PER_REQUEST;
            self.timeouts.backlog.notice_at =
                cx.now().plus_nanos(pause_ns.max(NOTICE_PAUSE_NS_MIN));
            self.report_progress(cx);
        }
    }

    pub(crate) fn note_move(&mut self, started: Time, ended: Time) {
        let moves = &mut self.timeouts.backlog.moves;
        moves.push(Move { started, ended });
        if moves.0.len() >= MOVES_MAX {
            self.sweep.schedule_now();
        }
    }

    /// Tells each peer with a request in the backlog that the backlog moves.
    fn report_progress<P: ReplicaProcess<M>>(&self, cx: &mut Context<'_, P>) {
        let mut oldest = BTreeMap::<NodeId, Attempt>::new();
        for open in self.open.iter().filter(|open| !matches!(open.stage(), Stage::Wait)) {
            if let Origin::Peer(node, attempt) = open.origin {
                let known = oldest.entry(node).or_insert(attempt);
                if attempt.number < known.number {
                    *known = attempt;
                }
            }
        }

        for (node, attempt) in oldest {
            let notice = ForwardNotice { attempt, kind: NoticeKind::Progress };
            self.send(node, Message::Notice(notice), Token::NONE, cx);
        }
    }

    /// Blocks a request, and frees its room here and at the node that has forwarded it.
    pub(crate) fn block<P: ReplicaProcess<M>>(&mut self, ticket: u64, cx: &mut Context<'_, P>) {
        let new_waiter = self.open.get(ticket).filter(|it| !it.is_waiter()).map(|it| it.origin);
        if let Some((room, started)) = self.open.block(ticket) {
            self.note_result(room, started, cx);
        }

        if let Some(Origin::Peer(node, attempt)) = new_waiter {
            let notice = ForwardNotice { attempt, kind: NoticeKind::Blocked };
            self.send(node, Message::Notice(notice), Token::NONE, cx);
        }
    }

    /// Handles a peer's notice.
    #[cold]
    pub(crate) fn on_notice<P: ReplicaProcess<M>>(
        &mut self,
        from: NodeId,
        ForwardNotice { attempt, kind }: ForwardNotice,
        cx: &mut Context<'_, P>,
    ) {
        match (kind, self.start_of_forwarded(attempt)) {
            (NoticeKind::Probe(sent_at), _) => {
                // A request that this node still holds is not lost either.
                self.report_progress(cx);
                let echo = ForwardNotice { attempt, kind: NoticeKind::Echo(sent_at) };
                self.send(from, Message::Notice(echo), Token::NONE, cx);
            }
            (NoticeKind::Echo(sent_at), _)
                if self.forwarding.sent.is_of_this_incarnation(&attempt) =>
            {
                self.timeouts.backlog.echoed_to = self.timeouts.backlog.echoed_to.max(sent_at);
            }
            (NoticeKind::Progress, Some(started)) => self.note_move(started, cx.now()),
            (NoticeKind::Blocked, Some(_)) => self.on_blocked(attempt.ticket, cx),
            _ => {}
        }
    }

    /// Asks the leader for an echo, on behalf of an attempt whose response is overdue.
    pub(crate) fn send_probe<P: ReplicaProcess<M>>(
        &self,
        attempt: Attempt,
        cx: &mut Context<'_, P>,
    ) {
        if let Some(leader) = self.forwarding.sent.receiver() {
            let probe = ForwardNotice { attempt, kind: NoticeKind::Probe(cx.now()) };
            self.send(leader, Message::Notice(probe), Token::NONE, cx);
        }
    }

    /// When the request of a notice started, if it is still forwarded to that leader.
    fn start_of_forwarded(&self, attempt: Attempt) -> Option<Time> {
        // Before a restart, the same ticket belonged to another request.
        let is_own = self.forwarding.sent.is_of_this_incarnation(&attempt);
        let open = self.open.get(attempt.ticket).filter(|_| is_own)?;
        let is_current = matches!(open.stage(), Stage::Forwarded(it, _) if it.term == attempt.term);
        is_current.then_some(open.started)
    }

    /// Handles the report that a forwarded request has blocked at the leader.
    fn on_blocked<P: ReplicaProcess<M>>(&mut self, ticket: u64, cx: &mut Context<'_, P>) {
        let is_first = self.open.get(ticket).is_some_and(|open| !open.is_waiter());
        let Some(open) = self.open.mark_blocked_at_leader(ticket) else {
            return;
        };

        // The leader counts the timeout from the arrival. Its rejection is certain, so a write waits
        // for it, also behind a window of entries that fills the link only later.
        if is_first && let Some(deadline) = &mut open.deadline {
            deadline.restart_at(cx.now());
            if !M::is_read(&open.ask) {
                deadline.grant_grace(deadline.at());
            }
        }
        self.note_response(ticket, cx);
    }
}
