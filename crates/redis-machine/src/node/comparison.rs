//! Detection of diverged replicas: nodes compare the digests of their states at one log entry.
//!
//! The entry `COMPARE` exists from cluster version 5 on, and changes no key. The leader proposes it
//! periodically, and for a [request](Request::comparison).
//!
//! | state | event | effect |
//! |---|---|---|
//! | any | the node applies `COMPARE`, except from its recovered log | *scanning* a copy-on-write snapshot; an earlier scan is dropped |
//! | scanning | [`STEP_PAUSE`] passes | hashes the next part |
//! | scanning | nothing is left | *idle*; the digest enters the table |
//! | scanning | the node loads a snapshot | *idle* |
//! | any | the table changes | sends it to all members, [`REPEATS`] times |
//! | any | the table has a difference | sends it until none is left, so that a restarted node learns its verdict again |
//! | idle | it has a verdict against a state that it has reloaded since | requests a comparison |
//!
//! `table` has the verdicts, and `fence` what a diverged node no longer does.
//!
//! # Invariants
//!
//! - *No false alarm*: only digests of one entry and one digest version are compared.
//! - *Bounded cost*: a step hashes one part, and periodic scans run a twentieth of the time at most.
//! - *Earlier releases see nothing*: no table has a row before the first `COMPARE`, and an empty one is not sent.

mod fence;
mod table;

use std::fmt::Write;
use std::time::Duration;

use raft_core::{Index, Term};
use redis_commands::internal::{DigestScan, V5};
use transport::{Context, Input, NodeId, RequestId, Time, Warning};

use super::service::Ask;
use super::{Forward, Message, Node, Request};
use crate::{Calls, Machine};
use table::Table;
pub use table::{Comparison, Verdict};

/// The name of the log entry.
pub(super) const COMPARE: &str = "COMPARE";

/// The time from one step of a scan to the next, in which the node serves clients.
const STEP_PAUSE: Duration = Duration::from_millis(1);
/// The least idle time after a scan, for each of its steps.
const REST_PER_STEP: Duration = Duration::from_millis(20);
/// How often a changed table is sent, and the time between two copies.
const REPEATS: u8 = 3;
const REPEAT_PAUSE: Duration = Duration::from_millis(250);
/// The time after which a comparison that is due, and has not begun, is tried again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// The first comparison after a restart is early, because a restart of all nodes loses the verdicts.
const RESTART_PAUSE: Duration = Duration::from_secs(5);

impl Request {
    /// Creates a request that makes all nodes compare their states. Its reply is the index of the
    /// entry at which they do, or an error before cluster version 5. If the leader is still busy
    /// with a comparison, the reply names that one. [`Node::comparisons`] has the results.
    ///
    /// ```
    /// use redis_machine::{Node, NodeConfig, Request, Verdict};
    /// use transport::cluster::Cluster;
    /// use transport::{NodeId, RequestId};
    /// # use std::time::Duration;
    ///
    /// let ids = [1, 2, 3].map(NodeId);
    /// let config = |id| NodeConfig::new(raft_core::Config::new(id, ids).unwrap());
    /// let mut cluster = Cluster::<Node>::new(ids, config).start()?;
    /// cluster.run(Duration::from_secs(3))?;
    ///
    /// cluster.request(ids[0], Request::comparison(RequestId(1)))?;
    /// cluster.run(Duration::from_secs(1))?;
    /// let results = cluster.running(ids[0])?.comparisons();
    /// assert_eq!(results.iter().filter(|it| it.verdict().0 == Verdict::Agrees).count(), 3);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn comparison(id: RequestId) -> Self {
        Self { id, calls: calls(), is_read: false }
    }
}

fn calls() -> Calls {
    Calls::new([&[COMPARE][..]])
}

/// The part of the comparisons that applying and planning need.
#[derive(Clone, Debug, Default)]
pub(super) struct Progress {
    pub(super) scan: Option<DigestScan>,
    /// The steps that the scan has taken.
    steps: u32,
    /// The end of the recovered log. The comparisons up to there are over.
    pub(super) recovered_to: Index,
    /// Whether a scan has ended since the state was last loaded.
    has_scanned: bool,
    /// The members that have diverged, which may include this one.
    pub(super) diverged: Vec<NodeId>,
}

impl Progress {
    /// The machine has applied `COMPARE`.
    pub(super) fn begin(&mut self, machine: &Machine) {
        if machine.applied() > self.recovered_to {
            (self.scan, self.steps) = (Some(machine.digest_scan()), 0);
        }
    }

    /// The machine is about to load a snapshot.
    pub(super) fn on_load(&mut self) {
        (self.scan, self.has_scanned) = (None, false);
    }
}

/// The results and the timers of a node.
#[derive(Debug, Default)]
pub(super) struct Comparisons {
    table: Table,
    /// `None`: only on request.
    interval: Option<Duration>,
    /// The next step of the scan.
    step_at: Option<Time>,
    /// The next comparison that this node may request.
    request_at: Option<Time>,
    /// When to send the table, and how many more times.
    send_at: Option<Time>,
    repeats: u8,
    /// The earliest of these three times.
    deadline: Option<Time>,
    pub(super) is_diverged: bool,
    /// Whether it has withheld a snapshot since it diverged.
    has_withheld: bool,
    /// The term in which this node has led although it had diverged, and the end of its handover.
    handover: Option<(Term, Time)>,
}

impl Comparisons {
    pub(super) fn new(interval: Option<Duration>) -> Self {
        Self { interval, ..Self::default() }
    }

    pub(super) fn start(&mut self, is_restart: bool, now: Time) {
        let pause_max = if is_restart { RESTART_PAUSE } else { Duration::MAX };
        self.request_at = self.interval.map(|interval| now + interval.min(pause_max));
        self.deadline = self.request_at;
    }

    pub(super) const fn deadline(&self) -> Option<Time> {
        self.deadline
    }

    /// Sends the table at least so many more times, the first time by `at`.
    fn send_by(&mut self, at: Time, repeats: u8) {
        self.repeats = self.repeats.max(repeats);
        self.send_at = Some(self.send_at.map_or(at, |planned| planned.min(at)));
    }
}

impl Node {
    /// Returns the latest digest and verdict of each member that has reported one, in the order of
    /// their IDs. See the [guide](crate::docs::divergence).
    #[must_use]
    pub fn comparisons(&self) -> &[Comparison] {
        self.comparisons.table.rows()
    }

    /// Returns `true` while this node's verdict is [`Verdict::Diverged`]. It then rejects the
    /// commands of clients and does not lead, but still votes and replicates.
    #[must_use]
    pub const fn is_diverged(&self) -> bool {
        self.comparisons.is_diverged
    }

    /// Returns `true` while this node computes a digest.
    #[must_use]
    pub fn is_comparing(&self) -> bool {
        self.routed.machine().progress.borrow().scan.is_some()
    }

    /// Merges the table of another node, if the input is one.
    pub(super) fn hears_table(&mut self, input: &Input<Self>, cx: &mut Context<'_, Self>) -> bool {
        let Input::Message { from, message: Message::Forward(forward) } = input else {
            return false;
        };
        let Some(ask) = forward.noted().filter(|ask| Table::is_note(&ask.calls)) else {
            return false;
        };
        if let Some(table) =
            Table::decode(&ask.calls).filter(|_| self.other_members().contains(from))
        {
            // The sender may have missed the comparison that has ended this difference.
            if table.has_difference() {
                self.comparisons.send_by(cx.now() + REPEAT_PAUSE, 1);
            }
            self.record(table.rows(), cx);
            self.run_comparisons(cx);
        }
        true
    }

    /// Does what is due, after each step.
    #[inline]
    pub(super) fn advance_comparisons(&mut self, cx: &mut Context<'_, Self>) {
        let Comparisons { step_at, deadline, is_diverged, .. } = self.comparisons;
        let has_begun = step_at.is_none() && self.is_comparing();
        if has_begun || is_diverged || deadline.is_some_and(|due| due <= cx.now()) {
            self.run_comparisons(cx);
        }
    }

    #[cold]
    fn run_comparisons(&mut self, cx: &mut Context<'_, Self>) {
        let now = cx.now();
        let is_due = |at: Option<Time>| at.is_some_and(|at| at <= now);
        if is_due(self.comparisons.step_at) {
            self.step_scan(cx);
        }
        if is_due(self.comparisons.send_at) {
            self.send_table(cx);
        }
        if is_due(self.comparisons.request_at) {
            self.request_comparison(now);
        }
        self.hand_over_if_diverged(now);
        self.serve_blocked(cx);
        if self.is_comparing() {
            self.comparisons.step_at.get_or_insert(now + STEP_PAUSE);
        }
        let Comparisons { step_at, request_at, send_at, .. } = self.comparisons;
        self.comparisons.deadline = [step_at, request_at, send_at].into_iter().flatten().min();
    }

    fn step_scan(&mut self, cx: &mut Context<'_, Self>) {
        self.comparisons.step_at = None;
        let mut progress = self.routed.machine().progress.borrow_mut();
        progress.steps = progress.steps.saturating_add(1);
        let scan = progress.scan.as_mut();
        let Some((digest, index)) = scan.and_then(|scan| Some((scan.step()?, scan.index()))) else {
            return;
        };
        (progress.scan, progress.has_scanned) = (None, true);
        let rest = REST_PER_STEP * progress.steps;
        drop(progress);
        self.comparisons.request_at = self.comparisons.interval.map(|it| cx.now() + it.max(rest));
        self.comparisons.send_by(cx.now(), REPEATS);
        self.record(&[Comparison::new(self.raft().config().id(), index, digest)], cx);
    }

    /// Adds rows to the table, and acts on the verdicts that change.
    fn record(&mut self, rows: &[Comparison], cx: &mut Context<'_, Self>) {
        let (raft, table) = (self.routed.raft(), &mut self.comparisons.table);
        let (Some(members), own) = (raft.members(), raft.config().id()) else { return };
        let before = table.clone();
        table.merge(rows, members, own);
        if *table == before {
            return;
        }
        let mut has_news = false;
        for row in table.rows() {
            let old = before.verdict_of(row.node);
            if let Some(warning) = warning(row, old, own, table) {
                cx.warn(warning);
                has_news = true;
            }
        }
        let diverged = table.rows().iter().filter(|row| row.verdict().0 == Verdict::Diverged);
        let diverged: Vec<NodeId> = diverged.map(|row| row.node).collect();
        if diverged.contains(&own) && !self.comparisons.is_diverged {
            // Subscribers reconnect to another node, as after any gap in their messages.
            cx.emit_early(super::Event::Missed);
            self.comparisons.has_withheld = false;
        }
        self.comparisons.is_diverged = diverged.contains(&own);
        self.routed.machine().progress.borrow_mut().diverged = diverged;
        let pause = if has_news { Duration::ZERO } else { REPEAT_PAUSE };
        self.comparisons.send_by(cx.now() + pause, REPEATS);
    }

    fn send_table(&mut self, cx: &mut Context<'_, Self>) {
        // A member that was removed takes its difference with it.
        self.record(&[], cx);
        let (peers, now) = (self.other_members(), cx.now());
        let wants_recheck = self.wants_recheck();
        let Comparisons { table, repeats, send_at, request_at, .. } = &mut self.comparisons;
        let ask = Ask { calls: table.encode(), is_read: true };
        for peer in peers.into_iter().filter(|_| !table.rows().is_empty()) {
            cx.send_early(peer, Message::Forward(Forward::note(ask.clone())));
        }
        *repeats = repeats.saturating_sub(1);
        *send_at = (*repeats > 0 || table.has_difference()).then(|| now + REPEAT_PAUSE);
        if wants_recheck && request_at.is_none_or(|at| at > now + RETRY_PAUSE) {
            *request_at = Some(now);
        }
    }

    /// Whether a restart or a snapshot may have repaired the state that the table objects to.
    fn wants_recheck(&self) -> bool {
        let verdict = self.comparisons.table.verdict_of(self.raft().config().id());
        matches!(verdict, Verdict::Differs | Verdict::Diverged)
            && !self.routed.machine().progress.borrow().has_scanned
    }

    fn request_comparison(&mut self, now: Time) {
        let is_periodic = self.comparisons.interval.is_some();
        // A node without peers has nobody to differ from, but may have a verdict to clear.
        let has_use = self.is_diverged() || !self.other_members().is_empty();
        let is_wanted = is_periodic && self.routed.leads() && has_use || self.wants_recheck();
        self.comparisons.request_at = (is_periodic || is_wanted).then(|| now + RETRY_PAUSE);
        let is_possible = self.machine().rules().0 >= V5 && self.raft().leader().is_some();
        if is_wanted && is_possible && !self.is_comparing() {
            self.blocked.submit_own(calls());
        }
    }
}

/// The log line for a verdict that has changed from `old`.
fn warning(row: &Comparison, old: Verdict, own: NodeId, table: &Table) -> Option<Warning> {
    let (verdict, index) = row.verdict();
    let (kind, finding) = match (old, verdict) {
        _ if old == verdict => return None,
        (_, Verdict::Diverged) => (
            "replica-diverged",
            "has diverged from the majority, and no longer serves or leads: restart it, and replace it if it still differs",
        ),
        (_, Verdict::Differs) => {
            ("replicas-differ", "differs from another node, and no majority has decided yet")
        }
        (Verdict::Differs | Verdict::Diverged, _) => ("replica-agrees", "agrees with the majority"),
        _ => return None,
    };
    let remark = if row.node == own { " (this node)" } else { "" };
    let mut text = format!("node {}{remark} {finding}. Digests at entry {}:", row.node.0, index.0);
    for other in table.rows().iter().filter(|other| other.index == index) {
        // Writing to a string does not fail.
        let _ = write!(text, " {}={}", other.node.0, other.digest);
    }
    Some(Warning::new(kind, text))
}
