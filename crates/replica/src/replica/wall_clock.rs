//! Wall clock agreement: selects the clock that corrects the log's wall clock ([`Machine::clock`]).
//!
//! A leader polls the voters' wall clocks at the start of its term, when its own clock jumps, and
//! every ten seconds.
//!
//! | the poll shows | the leader | corrects the log by |
//! |---|---|---|
//! | nothing yet | holds requests back if its clock differs from the log's by more than the machine tolerates | nothing |
//! | a majority that agrees with it | continues | its own clock |
//! | a majority that agrees with another voter | transfers the leadership to that voter if the next poll, a second later, confirms it | that voter's clock |
//! | no majority for any clock | warns, and continues | nothing |
//! | a live majority of an earlier release, which has never sent a probe or a probe response | continues | its own clock |
//!
//! The confirmation avoids a transfer when all clocks are set at about the same time. Leadership
//! cannot bounce forever: the clock tolerance for a successor is tighter than that for the current
//! leader, by more than the measurement error.

use alloc::vec::Vec;
use core::time::Duration;

use raft_core::Term;
use transport::sorted::{SortedMap, SortedSet};
use transport::{Context, Input, NodeId, Process, Time, Token, Warning};

use super::{ALARM, Replica, ReplicaProcess};
use crate::clock_probe::ClockProbe;
use crate::message::Wire;
use crate::{Machine, Message};

/// The maximum clock offset from the majority for the current leader, and for a successor.
const LEADER_ERROR_MS: u64 = 2_000;
const SUCCESSOR_ERROR_MS: u64 = 1_200;
/// A larger change relative to the monotonic clock means that the wall clock has jumped.
const JUMP_THRESHOLD_MS: u64 = 250;
/// A reading is wrong by at most half of its round trip.
const ROUND_TRIP_MAX: Duration = Duration::from_millis(500);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// How long an idle voter may take to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// An offset large enough that every machine with a wall clock corrects it.
const YEAR: Duration = Duration::from_secs(365 * 86_400);

/// The leader's polling state. It is valid for one term, or until the local wall clock jumps.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct WallClocks {
    term: Term,
    /// The local wall clock minus the monotonic clock.
    skew_ms: i64,
    verdict: Option<Verdict>,
    poll: Option<Poll>,
    /// When to send the next probes.
    pub(super) due: Time,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Verdict {
    Agreed,
    Outvoted { successor: NodeId, ahead_ms: i64 },
    Split,
}

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Poll {
    began: Time,
    /// [`Replica::stalled`] at that time.
    stalled: Duration,
    /// How far each voter's clock is ahead of this one.
    ahead_ms: SortedMap<NodeId, i64>,
    /// The nodes that sent other messages after the timeout, except those whose response is merely
    /// late.
    silent: SortedSet<NodeId>,
}

impl Poll {
    /// Returns `None` if further responses may change the result.
    fn verdict(&self, own: NodeId, voters: &[NodeId]) -> Option<Verdict> {
        let reading =
            |id: &NodeId| if *id == own { Some(0) } else { self.ahead_ms.get(id).copied() };
        let readings: Vec<_> = voters.iter().filter_map(|id| Some((*id, reading(id)?))).collect();
        let is_majority = |count: usize| count > voters.len() / 2;
        let agrees = |ahead_ms: i64, error_ms: u64| {
            is_majority(readings.iter().filter(|it| it.1.abs_diff(ahead_ms) <= error_ms).count())
        };

        if agrees(0, LEADER_ERROR_MS) {
            return Some(Verdict::Agreed);
        }
        if let Some(&(successor, ahead_ms)) =
            readings.iter().find(|it| agrees(it.1, SUCCESSOR_ERROR_MS))
        {
            return Some(Verdict::Outvoted { successor, ahead_ms });
        }

        let silent = voters.iter().filter(|id| self.silent.contains(id));
        let alive = voters.iter().filter(|id| **id == own || self.silent.contains(id)).count();
        let is_over = readings.len() == voters.len() || is_majority(alive);
        let is_earlier_release = readings.iter().all(|it| it.0 == own) && silent.count() > 0;
        is_over.then_some(if is_earlier_release { Verdict::Agreed } else { Verdict::Split })
    }
}

impl<M: Machine, W> Replica<M, W> {
    /// The command that corrects the log's wall clock, if the poll allows one.
    pub(super) fn correction<P: Process>(
        &self,
        now: Time,
        cx: &Context<'_, P>,
    ) -> Option<M::Command> {
        self.machine.clock(now, agreed_wall(self.wall_clocks(cx)?.verdict?, cx.wall())?)
    }

    /// Whether requests must wait, because the log's wall clock is or may be wrong. They wait for a
    /// small correction only at a single voter, where it takes no round trip, and after a long
    /// step, which may have paused the log time.
    pub(super) fn awaits_wall_clock<P: Process>(&self, now: Time, cx: &Context<'_, P>) -> bool {
        let verdict = self.wall_clocks(cx).and_then(|clocks| clocks.verdict);
        let wall = verdict.map_or(Some(cx.wall()), |verdict| agreed_wall(verdict, cx.wall()));
        let is_alone = || self.raft.members().is_some_and(|it| it.voters().members().count() == 1);
        wall.is_some_and(|wall| {
            self.machine.clock(now, wall).is_some()
                && (!self.machine.tolerates_clock(now, wall) || self.is_stalled() || is_alone())
        })
    }

    /// Whether a request is a read that need not wait for a correction, which a blocked log may
    /// never store.
    #[cold]
    pub(super) fn skips_correction<P: Process>(
        &self,
        ticket: u64,
        now: Time,
        cx: &Context<'_, P>,
    ) -> bool {
        if !self.is_log_blocked(cx) || self.is_behind() || self.is_lagging() {
            return false;
        }

        let verdict = self.wall_clocks(cx).and_then(|clocks| clocks.verdict);
        let wall = verdict.and_then(|it| agreed_wall(it, cx.wall())).unwrap_or(cx.wall());
        self.open
            .get(&ticket)
            .is_some_and(|open| self.machine.reads_without_clock(&open.ask, now, wall))
    }

    fn wall_clocks<P: Process>(&self, cx: &Context<'_, P>) -> Option<&WallClocks> {
        self.wall_clocks.as_ref().filter(|clocks| {
            clocks.term == self.raft.term()
                && clocks.skew_ms.abs_diff(skew_ms(cx)) <= JUMP_THRESHOLD_MS
        })
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Begins and repeats polls, after each step.
    #[inline]
    pub(super) fn watch_wall_clocks<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        if !self.leads() {
            self.wall_clocks = None;
        } else if let Some(clocks) = self.wall_clocks(cx) {
            if clocks.due <= cx.now() {
                self.poll_wall_clocks(cx);
            }
        } else {
            let is_wrong = |wall| self.machine.clock(self.time(cx), wall).is_some();
            let has_wall_clock = is_wrong(cx.wall() + YEAR) || is_wrong(cx.wall());
            self.wall_clocks = has_wall_clock.then(|| {
                let (term, skew_ms) = (self.raft.term(), skew_ms(cx));
                WallClocks { term, skew_ms, verdict: None, poll: None, due: cx.now() }
            });
            if has_wall_clock {
                self.poll_wall_clocks(cx);
            }
        }
    }

    #[cold]
    fn poll_wall_clocks<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        let (stalled, own, mut pending) =
            (self.stalled(cx), self.raft.config().id(), self.voters());
        let Some(clocks) = &mut self.wall_clocks else {
            return;
        };
        clocks.due = cx.now() + RETRY_INTERVAL;
        let poll =
            clocks.poll.get_or_insert_with(|| Poll { began: cx.now(), stalled, ..Poll::default() });

        pending.retain(|id| *id != own && !poll.ahead_ms.contains_key(id));
        for voter in pending {
            self.send_probe(voter, ClockProbe::Query { sent_at: cx.now() }, cx);
        }
        self.try_finish_poll(cx);
    }

    /// Handles the message if it is a probe, and returns whether it was. Any other message shows a
    /// running poll that its sender is alive.
    #[inline]
    pub(crate) fn handle_probe<P: ReplicaProcess<M>>(
        &mut self,
        from: NodeId,
        message: &raft_core::Message<M::Command>,
        cx: &mut Context<'_, P>,
    ) -> bool {
        if let Some(probe) = ClockProbe::decode(message) {
            if self.raft.members().is_some_and(|members| members.is_voter(from)) {
                self.supports_probes.insert(from);
            }
            match probe {
                ClockProbe::Query { sent_at } => {
                    self.send_probe(from, ClockProbe::Reply { sent_at, wall: cx.wall() }, cx);
                }
                ClockProbe::Reply { sent_at, wall } => self.on_reading(from, sent_at, wall, cx),
            }
            return true;
        }

        if self.wall_clocks.as_ref().is_some_and(|clocks| clocks.poll.is_some()) {
            self.on_other_message(from, cx);
        }
        false
    }

    fn send_probe<P: ReplicaProcess<M>>(
        &self,
        to: NodeId,
        probe: ClockProbe,
        cx: &mut Context<'_, P>,
    ) {
        self.send(to, Message::Raft(probe.encode()), Token::NONE, cx);
    }

    #[cold]
    fn on_reading<P: ReplicaProcess<M>>(
        &mut self,
        from: NodeId,
        sent_at: Time,
        wall: Time,
        cx: &mut Context<'_, P>,
    ) {
        let round_trip = cx.now().since(sent_at);
        if let Some(WallClocks { poll: Some(poll), skew_ms, .. }) = &mut self.wall_clocks
            && (poll.began..=cx.now()).contains(&sent_at)
        {
            let ahead_ms = millis(wall) - millis(sent_at + round_trip / 2) - *skew_ms;
            // A slow response counts only if it shows agreement even with the worst-case error.
            let worst_ms = u128::from(ahead_ms.unsigned_abs()) + round_trip.as_millis() / 2;
            if round_trip <= ROUND_TRIP_MAX || worst_ms <= LEADER_ERROR_MS.into() {
                poll.ahead_ms.insert(from, ahead_ms);
                self.try_finish_poll(cx);
            }
        }
    }

    #[cold]
    fn on_other_message<P: ReplicaProcess<M>>(&mut self, from: NodeId, cx: &mut Context<'_, P>) {
        let stalled = self.stalled(cx);
        if let Some(WallClocks { poll: Some(poll), .. }) = &mut self.wall_clocks
            && cx.now() >= poll.began + RESPONSE_TIMEOUT + stalled.saturating_sub(poll.stalled)
            && (poll.ahead_ms.contains_key(&from) || !self.supports_probes.contains(&from))
            && poll.silent.insert(from)
        {
            self.try_finish_poll(cx);
        }
    }

    /// Ends the poll if its result is known.
    fn try_finish_poll<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        let (own, voters) = (self.raft.config().id(), self.voters());
        let is_valid = self.wall_clocks(cx).is_some();
        let Some(clocks) = self.wall_clocks.as_mut().filter(|_| is_valid) else {
            return;
        };
        let Some(verdict) = clocks.poll.as_ref().and_then(|poll| poll.verdict(own, &voters)) else {
            return;
        };

        let before = clocks.verdict.replace(verdict);
        let is_confirmed =
            matches!((before, verdict), (Some(Verdict::Outvoted { .. }), Verdict::Outvoted { .. }));
        let is_settled = is_confirmed || verdict == Verdict::Agreed;
        clocks.poll = None;
        clocks.due = cx.now() + if is_settled { POLL_INTERVAL } else { RESPONSE_TIMEOUT };

        match verdict {
            Verdict::Outvoted { successor, ahead_ms } if is_confirmed => {
                cx.warn(clock_skew_warning(successor, ahead_ms));
                let transfer = raft_core::Request::Transfer { id: ALARM, to: Some(successor) };
                self.open_alarms += 1;
                self.step_raft(Input::Request(transfer), cx);
            }
            Verdict::Split if before != Some(verdict) => {
                let text = "no majority of the nodes agrees on the wall clock: the log's wall clock is not corrected";
                cx.warn(Warning::new("wall-clocks-disagree", text));
            }
            _ => {}
        }
    }

    fn voters(&self) -> Vec<NodeId> {
        let voters = self.raft.members().map(|members| members.voters().members().copied());
        voters.into_iter().flatten().collect()
    }
}

/// The majority's wall clock, given that the local one reads `own`.
fn agreed_wall(verdict: Verdict, own: Time) -> Option<Time> {
    match verdict {
        Verdict::Agreed => Some(own),
        Verdict::Outvoted { ahead_ms, .. } => {
            Some(Time::from_millis(millis(own).saturating_add(ahead_ms).max(0).unsigned_abs()))
        }
        Verdict::Split => None,
    }
}

fn clock_skew_warning(successor: NodeId, ahead_ms: i64) -> Warning {
    let side = if ahead_ms < 0 { "ahead of" } else { "behind" };
    let (seconds, node) = (ahead_ms.unsigned_abs() as f64 / 1_000.0, successor.0);
    let text = format_args!(
        "the wall clock of this node is {seconds:.1} s {side} that of the majority: it hands the leadership over to node {node}"
    );
    Warning::new("wall-clock-outvoted", text)
}

const fn millis(time: Time) -> i64 {
    (time.as_nanos() / 1_000_000).cast_signed()
}

const fn skew_ms<P: Process>(cx: &Context<'_, P>) -> i64 {
    millis(cx.wall()) - millis(cx.now())
}
