//! Readiness and operator alerts.
//!
//! A follower's log does not show whether it is behind. So the node runs a *check* once a second:
//! an empty linearizable read, which completes when the node has applied everything that the leader
//! had committed. Checks start in the steps that heartbeats trigger, so they need no timer.
//!
//! | event | the node is current |
//! |---|---|
//! | it starts; the leader changes, or is lost | no |
//! | a check ends within [`LAG_MAX`], under the leader with which it began | yes |
//! | Raft rejects a check | no |
//! | a check has been open for longer than [`LAG_MAX`] | no. The next check starts when this one completes |
//!
//! # Invariant
//!
//! A ready node has applied every entry that was committed before it started, and before it learned
//! of its current leader.
//!
//! # State
//!
//! Owns [`Health`], and changes nothing else.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;
use core::{fmt, mem};

use raft_core::{Members, Request, Term};
use transport::{Context, Input, Process, Time, Warning};

use super::effects::RaftResponse;
use super::{CHECK, Replica, ReplicaProcess, Timer};
use crate::Machine;
use crate::change::Nodes;
use crate::message::Wire;

/// The interval between checks, and between reviews of the alerts.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How far a ready node may be behind, in addition to two election timeouts and long steps.
const LAG_MAX: Duration = Duration::from_secs(2);

/// This many new terms within the window raise an alert. A rolling restart has fewer.
const ELECTIONS_MAX: usize = 8;
const ELECTIONS_WINDOW: Duration = Duration::from_secs(30);

/// How long a member may be down, as for a restart, before an alert names it.
const DOWNTIME_MAX: Duration = Duration::from_secs(10);

/// Whether a node should get clients, and whether a rolling restart may stop the next node.
///
/// If several reasons apply, a node reports the first of `NotMember`, `DiskStalled`, `NoLeader`,
/// `Learner`, `CatchingUp` and `Diverged`, and `with_disk` replaces any of them with `DiskFull`.
/// So another value does not rule out a divergence: `Machine::has_diverged` reports that.
///
/// ```
/// use replica::Readiness;
/// assert_eq!(Readiness::Ready.with_disk(true).to_string(), "the disk is full");
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Readiness {
    /// The node has its final role, knows a leader, and has caught up.
    Ready,
    /// It has not been added, or was removed.
    #[default]
    NotMember,
    /// It is a learner, and its promotion is not committed.
    Learner,
    /// It knows no leader.
    NoLeader,
    /// It lacks committed entries, or the leader has not confirmed that it has them.
    CatchingUp,
    /// Its disk has no room for the log.
    DiskFull,
    /// Its state [is wrong](Machine::has_diverged).
    Diverged,
    /// Its disk has completed no pending write for Raft's `disk_timeout`.
    DiskStalled,
}

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Health {
    /// Whether the node is ready without a vote.
    stays_learner: bool,
    /// The check that Raft has not answered yet. There is at most one.
    check: Option<Check>,
    /// The earliest time for the next check.
    next_check: Time,
    /// Whether the node is current: see the table above. It implies `has_caught_up`, so the two
    /// form three states: never caught up, current, and caught up earlier but not current.
    is_current: bool,
    /// Whether any check has succeeded since startup, however late. It is never cleared.
    has_caught_up: bool,
    /// Whether Raft considered the disk stalled in the last step. Independent of the checks.
    is_disk_stalled: bool,
    /// The newest term that was observed.
    term: Term,
    /// When the last [`ELECTIONS_MAX`] terms were observed, oldest first.
    elections: VecDeque<Time>,
    /// The alerts of the last review. Each has been logged once.
    alerts: Vec<Warning>,
    /// When to recompute the alerts.
    next_review: Time,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Check {
    /// Started with the check.
    timer: Timer,
    /// Whether its success would no longer show that the node is current.
    is_outdated: bool,
}

impl Readiness {
    /// Takes into account whether the disk is full, which only the environment can detect.
    #[must_use]
    pub const fn with_disk(self, is_full: bool) -> Self {
        if is_full { Self::DiskFull } else { self }
    }

    /// Whether it is [`Ready`](Self::Ready).
    #[must_use]
    pub const fn is_ready(self) -> bool {
        matches!(self, Self::Ready)
    }

    /// A short description, for the response to a probe.
    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::Ready => "the node is ready",
            Self::NotMember => "the node is not a member",
            Self::Learner => "the node is not a voter",
            Self::NoLeader => "no leader is known",
            Self::CatchingUp => "the node is catching up",
            Self::DiskFull => "the disk is full",
            Self::Diverged => "the node has diverged",
            Self::DiskStalled => "the disk does not respond",
        }
    }
}

impl fmt::Display for Readiness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.description())
    }
}

impl Health {
    pub(super) fn new(stays_learner: bool, term: Term) -> Self {
        Self { stays_learner, term, ..Self::default() }
    }

    fn note_term(&mut self, term: Term, now: Time) {
        if term > self.term {
            self.term = term;
            if self.elections.len() == ELECTIONS_MAX {
                self.elections.pop_front();
            }
            self.elections.push_back(now);
        }
    }

    /// Handles Raft's confirmation or rejection of the check.
    pub(super) fn on_response(&mut self, response: RaftResponse) {
        let is_confirmed = response == RaftResponse::Confirmed;
        if let Some(check) = self.check.take() {
            self.has_caught_up |= is_confirmed;
            self.is_current = is_confirmed && !check.is_outdated;
        }
    }

    /// Marks the node as not current, and schedules a new check immediately.
    pub(super) fn mark_stale(&mut self) {
        self.is_current = false;
        self.next_check = Time::ZERO;
        if let Some(check) = &mut self.check {
            check.is_outdated = true;
        }
    }
}

impl<M: Machine, W> Replica<M, W> {
    /// Whether this node can serve, and why not. O(members). Without
    /// [`Config::track_health`](crate::Config::track_health) it never catches up, nor does a
    /// replica without forwarding.
    #[must_use]
    pub fn readiness(&self) -> Readiness {
        let health = self.health.as_deref();
        let votes = |members: Option<&Members>| {
            members.is_some_and(|members| members.is_voter(self.raft.config().id()))
        };
        // A promotion counts once it is committed, and a demotion as soon as it is in the log.
        let has_role = health.is_some_and(|health| health.stays_learner)
            || votes(self.raft.members()) && votes(self.raft.members_at(self.raft.commit_index()));
        let is_loading = self.is_loading_snapshot();

        if !self.is_member() {
            Readiness::NotMember
        } else if health.is_some_and(|health| health.is_disk_stalled) {
            Readiness::DiskStalled
        } else if self.raft.leader().is_none() {
            Readiness::NoLeader
        } else if !has_role {
            Readiness::Learner
        } else if is_loading || !health.is_some_and(|health| health.is_current) {
            Readiness::CatchingUp
        } else if self.machine.has_diverged(self.raft.config().id()) {
            Readiness::Diverged
        } else {
            Readiness::Ready
        }
    }

    /// The active alerts. Each was passed to [`Context::warn`] when it was raised.
    ///
    /// | kind | while |
    /// |---|---|
    /// | `disk-stalled` | the disk has room, but has completed no pending write for Raft's `disk_timeout` |
    /// | `repeated-elections` | eight terms have begun within the last 30 s |
    /// | `version-delayed` | this node leads, and the next version waits for a member that has been down for 10 s |
    #[must_use]
    pub fn alerts(&self) -> &[Warning] {
        self.health.as_ref().map_or(&[], |health| &health.alerts)
    }

    /// Whether this node has been up to date at any time since it started.
    pub(super) fn has_caught_up(&self) -> bool {
        self.health.as_ref().is_some_and(|health| health.has_caught_up)
    }

    fn elections_alert(&self, now: Time) -> Option<Warning> {
        let elections = &self.health.as_ref()?.elections;
        let is_recent = elections.front().is_some_and(|first| now < *first + ELECTIONS_WINDOW);
        let timeout_ms = self.raft.config().election_timeout_min().as_millis();
        let text = format_args!(
            "the cluster keeps electing leaders: `election_timeout` is {timeout_ms} ms, and should \
             be at least five times the sum of a round trip and an fsync"
        );
        (elections.len() == ELECTIONS_MAX && is_recent)
            .then(|| Warning::new("repeated-elections", text))
    }

    fn disk_alert<P: Process>(&self, cx: &Context<'_, P>) -> Option<Warning> {
        let text = "the disk does not respond: this node is not ready until its fsync returns";
        let is_hung = self.raft.is_disk_stalled(cx) && !cx.is_disk_full();
        is_hung.then(|| Warning::new("disk-stalled", text))
    }

    /// Names the members that are down, and so delay a new version.
    fn version_alert(&self, now: Time) -> Option<Warning> {
        let current = self.machine.cluster_version();
        let next = current + 1;
        let mut down = self.silent(DOWNTIME_MAX, now);

        // A wrapper's own version waits for every member. The machine's next version waits only for
        // those that have not reported support. The wrapper's version has no number here: it is
        // allowed once the machine's version in force is, hence `current` instead of `next`.
        let awaits_all = self.machine.awaits_all_members() && self.may_raise_version(current);
        if !awaits_all {
            let is_due = self.has_pending_version() && self.may_raise_version(next);
            let holding = if is_due { self.lacking_support(next) } else { Vec::new() };
            down.retain(|node| holding.contains(node));
        }

        let nodes = Nodes(&down);
        let text = format_args!(
            "a new version cannot come into force while a member is down: start or remove {nodes}"
        );
        (!down.is_empty()).then(|| Warning::new("version-delayed", text))
    }

    /// Recomputes the alerts, and logs those that are new.
    #[cold]
    fn review_alerts<P: Process>(&mut self, cx: &mut Context<'_, P>) {
        let alerts =
            [self.disk_alert(cx), self.elections_alert(cx.now()), self.version_alert(cx.now())];
        let alerts: Vec<Warning> = alerts.into_iter().flatten().collect();
        if let Some(health) = &mut self.health {
            for alert in &alerts {
                if !health.alerts.contains(alert) {
                    cx.warn(alert.clone());
                }
            }
            health.alerts = alerts;
            health.next_review = cx.now() + CHECK_INTERVAL;
        }
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Detects an overdue check. Runs at the start of a step, because that step may complete the
    /// check.
    pub(super) fn watch_check<P: Process>(&mut self, cx: &Context<'_, P>) {
        let Some(check) = self.health.as_ref().and_then(|health| health.check) else {
            return;
        };
        let lag_max = LAG_MAX + self.raft.config().election_timeout_min().saturating_mul(2);
        if self.has_expired(check.timer, lag_max, cx)
            && let Some(health) = &mut self.health
        {
            health.mark_stale();
        }
    }

    /// Starts the next check and refreshes the alerts, when due.
    pub(super) fn advance_health<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        let Some(health) = &mut self.health else {
            return;
        };
        health.note_term(self.raft.term(), cx.now());

        // Applied entries need not be durable here, so the checks succeed even if the disk hangs.
        let was_stalled = mem::replace(&mut health.is_disk_stalled, self.raft.is_disk_stalled(cx));
        if health.next_review <= cx.now() || was_stalled != health.is_disk_stalled {
            self.review_alerts(cx);
        }

        let is_due = |health: &Health| health.check.is_none() && health.next_check <= cx.now();
        if !self.health.as_deref().is_some_and(is_due) || self.raft.leader().is_none() {
            return;
        }
        let timer = self.start_timer(cx);
        if let Some(health) = &mut self.health {
            health.check = Some(Check { timer, is_outdated: false });
            health.next_check = cx.now() + CHECK_INTERVAL;
        }
        self.step_raft(Input::Request(Request::Read { id: CHECK }), cx);
    }
}
