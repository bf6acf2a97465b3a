//! Detection of diverged replicas: nodes compare the digests of their states at one log entry.
//!
//! A process that wraps a [`Routed`](crate::Routed) replica supplies the log entry that starts a
//! comparison, the digest function, and the encoding of a [note](crate::Forward::note) (an
//! out-of-band message). Its state machine holds the [`Progress`]. The process holds the
//! [`Comparisons`], and executes their [`Actions`]. The `service` crate does all this.
//!
//! A *scan* computes the local digest incrementally. The *table* holds each member's latest digest
//! and [`Verdict`].
//!
//! | state | event | effect |
//! |---|---|---|
//! | any | the node applies the entry, except from its recovered log | *scanning*; an earlier scan is dropped |
//! | scanning | a millisecond passes | one [step](Scan::step) |
//! | scanning | the scan ends | *idle*; the digest enters the table |
//! | scanning | the node loads a snapshot | *idle* |
//! | any | the table changes | sends the table to all members, three times |
//! | any | the table shows a mismatch | resends the table until the mismatch is resolved, so that restarted nodes receive it |
//! | idle | the node is the leader, and the interval and the cooldown after its last scan have passed | requests a comparison |
//! | idle | its state was found to differ, and has since been reloaded | requests a comparison |
//!
//! A node whose verdict is [`Verdict::Diverged`] hands its leadership over and withholds its
//! snapshots. It is *fenced*: it serves no client and wins no election, but still votes and
//! replicates. If all voters have diverged, one may still lead, because a new comparison needs a
//! leader. The process
//! [stores](crate::Replica::store_divergence) that verdict and [recalls](Comparisons::recall) it
//! after a restart, so only a later comparison clears it, unless the node restarts as the only
//! voter.
//!
//! # Invariants
//!
//! - *No false alarm*: only digests of one entry are compared. The process must drop the notes of
//!   builds that define the digest differently, or [distinguish](Comparisons::with_definition)
//!   them.
//! - *Silence while unused*: a table is empty until the first comparison entry, and an empty table
//!   is not sent.

mod fence;
mod table;

use alloc::format;
use alloc::vec::Vec;
use core::fmt::{Display, Write};
use core::mem;
use core::time::Duration;

use raft_core::{Index, Members, Raft};
use transport::{Context, NodeId, Process, Time, Warning};

use fence::Handover;
pub use table::{Comparison, Verdict};
use table::{Definition, Table};

/// The delay between scan steps, during which the node serves clients.
const STEP_INTERVAL: Duration = Duration::from_millis(1);
/// How many times a changed table is sent, and the interval between copies.
const REPEATS: u8 = 3;
const REPEAT_INTERVAL: Duration = Duration::from_millis(250);
/// The retry interval for a comparison that is due but has not started.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The delay before the first comparison after a restart. It is short because all verdicts except
/// `Diverged` are lost in a restart.
const RESTART_DELAY: Duration = Duration::from_secs(5);

/// The computation of the digest of one state, while the machine applies further entries.
pub trait Scan {
    /// A hash of the state.
    type Digest;

    /// Does a bounded amount of work, and returns the result once there is one. `elapsed` is the
    /// time since the beginning of the step that applied the entry.
    fn step(&mut self, elapsed: Duration) -> Option<Scanned<Self::Digest>>;
}

/// The result of a [`Scan`].
#[derive(Clone, Copy, Debug)]
pub struct Scanned<D> {
    digest: Option<D>,
    cooldown: Duration,
}

impl<D> Scanned<D> {
    /// Creates a result. Without a `digest`, this node does not take part in the comparison.
    /// `cooldown` is the minimum delay before it requests the next periodic comparison, and should
    /// grow with the cost of the scan.
    pub const fn new(digest: Option<D>, cooldown: Duration) -> Self {
        Self { digest, cooldown }
    }
}

/// The comparison state that a state machine needs to apply entries and to plan requests.
#[derive(Clone, Debug)]
pub struct Progress<S> {
    /// The end of the recovered log, which the process sets. Comparisons up to this index are not
    /// repeated.
    pub recovered_to: Index,
    /// The scan in progress. A new comparison or a snapshot drops it.
    running: Option<Running<S>>,
    /// Whether a scan has ended since the state was last loaded.
    has_scanned: bool,
    /// A copy of the verdicts for the machine, as of the last [`Comparisons::advance`].
    fenced: Vec<NodeId>,
}

#[derive(Clone, Debug)]
struct Running<S> {
    scan: S,
    /// The entry whose state is scanned.
    index: Index,
    /// When the scan began. The machine has no clock, so the next `advance` sets it.
    since: Option<Time>,
}

impl<S> Progress<S> {
    /// Starts scanning the state as of entry `index`, unless that entry is replayed from the
    /// recovered log.
    pub fn begin(&mut self, index: Index, scan: impl FnOnce() -> S) {
        if index > self.recovered_to {
            // The old scan may hold a copy of the state.
            self.running = None;
            self.running = Some(Running { scan: scan(), index, since: None });
        }
    }

    /// Records that the machine is about to load a snapshot.
    pub fn on_load(&mut self) {
        self.running = None;
        self.has_scanned = false;
    }

    /// The entry whose state is being scanned.
    #[must_use]
    pub fn scanning(&self) -> Option<Index> {
        self.running.as_ref().map(|running| running.index)
    }

    /// The members that have diverged. Return them from
    /// [`Machine::has_diverged`](crate::Machine::has_diverged).
    #[must_use]
    pub fn fenced(&self) -> &[NodeId] {
        &self.fenced
    }
}

impl<S> Default for Progress<S> {
    fn default() -> Self {
        Self { recovered_to: Index(0), running: None, has_scanned: false, fenced: Vec::new() }
    }
}

/// The work that [`Comparisons::advance`] leaves to the process.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[must_use]
#[non_exhaustive]
pub struct Actions {
    /// Send the [rows](Comparisons::rows) to these members.
    pub send_to: Vec<NodeId>,
    /// Propose a comparison entry, if every member can decode it.
    pub compares: bool,
    /// Request a leadership transfer to the [successor](crate::Replica::successor).
    pub hands_over: bool,
    /// The preferred target of that transfer, based on the voters' verdicts.
    pub successor: Option<NodeId>,
    /// This node has just been fenced.
    pub is_newly_fenced: bool,
}

/// A node's comparison results and timers. `D` is the digest type.
#[derive(Debug)]
pub struct Comparisons<D> {
    table: Table<D>,
    /// The time between periodic comparisons, or `None` to compare only on request.
    interval: Option<Duration>,
    /// Whether a node without peers requests periodic comparisons too.
    compares_alone: bool,
    /// Tells which digests are comparable.
    definition: Definition<D>,
    /// When the next scan step is due.
    step_at: Option<Time>,
    /// The earliest time at which this node may request another comparison.
    request_at: Option<Time>,
    /// When to send the table next.
    send_at: Option<Time>,
    /// How many more copies to send, even if the table shows no difference.
    repeats: u8,
    /// The earliest of these three times, as of the last `schedule`.
    deadline: Option<Time>,
    /// The index of the comparison that found this node diverged.
    diverged_at: Option<Index>,
    /// Whether this node was fenced after the last `advance`, which has yet to report it.
    is_newly_fenced: bool,
    /// Set when the first snapshot is withheld, and cleared when another node leads.
    has_withheld: bool,
    /// This node's last handover since it diverged.
    handover: Option<Handover>,
}

impl<D: Copy + Display + Ord> Comparisons<D> {
    /// Compares at this interval while the node leads. With `None`, it does so only on request.
    #[must_use]
    pub const fn new(interval: Option<Duration>) -> Self {
        Self {
            table: Table::new(),
            interval,
            compares_alone: false,
            definition: |_| 0,
            step_at: None,
            request_at: None,
            send_at: None,
            repeats: 0,
            deadline: None,
            diverged_at: None,
            is_newly_fenced: false,
            has_withheld: false,
            handover: None,
        }
    }

    /// Requests the periodic comparisons even without peers, for a process that has another use for
    /// its digests.
    #[must_use]
    pub const fn even_alone(mut self) -> Self {
        self.compares_alone = true;
        self
    }

    /// Compares two digests only if `definition` returns the same number for both.
    #[must_use]
    pub const fn with_definition(mut self, definition: fn(D) -> u32) -> Self {
        self.definition = definition;
        self
    }

    /// Restores the [stored](crate::Replica::stored_divergence) verdict of the node `own`, before
    /// it starts. Its row shows `placeholder` at entry zero until a digest is known.
    pub fn recall(&mut self, own: NodeId, diverged_at: Option<Index>, placeholder: D) {
        if let Some(index) = diverged_at {
            self.table = Table::of(Comparison::recalled(own, index, placeholder));
            self.diverged_at = diverged_at;
            self.send_by(Time::ZERO, REPEATS);
        }
    }

    /// Sets the first timer, at the start of the node.
    pub fn start(&mut self, is_restart: bool, now: Time) {
        let pause_max = if is_restart { RESTART_DELAY } else { Duration::MAX };
        self.request_at = self.interval.map(|interval| now + interval.min(pause_max));
        self.deadline = self.request_at;
    }

    /// Merges the rows received from another node. Call [`advance`](Self::advance) next.
    pub fn merge<C, P: Process>(
        &mut self,
        from: NodeId,
        rows: &[Comparison<D>],
        raft: &Raft<C>,
        cx: &mut Context<'_, P>,
    ) {
        if !peers(raft).contains(&from) {
            return;
        }
        // The sender may have missed the comparison that resolved this difference.
        if rows.iter().any(|row| row.current_verdict().is_difference()) {
            self.send_by(cx.now() + REPEAT_INTERVAL, 1);
        }
        self.record(rows, raft, cx);
    }

    /// Runs the expired timers. Execute the returned actions, then call
    /// [`schedule`](Self::schedule).
    pub fn advance<S: Scan<Digest = D>, C, P: Process>(
        &mut self,
        progress: &mut Progress<S>,
        raft: &Raft<C>,
        cx: &mut Context<'_, P>,
    ) -> Actions {
        let now = cx.now();
        let is_due = |at: Option<Time>| at.is_some_and(|at| at <= now);
        let mut actions = Actions::default();
        if let Some(running) = &mut progress.running {
            running.since.get_or_insert(now);
        }

        if is_due(self.step_at) {
            self.step_scan(progress, raft, cx);
        }
        if is_due(self.send_at) {
            actions.send_to = self.take_recipients(progress, raft, cx);
        }
        if is_due(self.request_at) {
            actions.compares = self.wants_comparison(progress, raft, now);
        }

        // The machine plans leadership transfers, and must know whom to avoid.
        let diverged = self.rows().iter().filter(|row| row.current_verdict() == Verdict::Diverged);
        progress.fenced = diverged.map(|row| row.node).collect();

        if self.diverged_at.is_some() {
            actions.successor = self.successor(raft, now);
            actions.hands_over = self.begin_handover(raft, now);
            self.review_withholding(raft);
        }
        actions.is_newly_fenced = mem::take(&mut self.is_newly_fenced);
        actions
    }

    /// Sets the [deadline](Self::deadline).
    pub fn schedule(&mut self, is_scanning: bool, now: Time) {
        if is_scanning {
            self.step_at.get_or_insert(now + STEP_INTERVAL);
        }
        self.deadline = [self.step_at, self.request_at, self.send_at].into_iter().flatten().min();
    }

    /// Whether [`advance`](Self::advance) has work. Call this after each step.
    #[inline]
    #[must_use]
    pub fn is_due(&self, is_scanning: bool, now: Time) -> bool {
        let has_begun = self.step_at.is_none() && is_scanning;
        has_begun || self.diverged_at.is_some() || self.deadline.is_some_and(|due| due <= now)
    }

    /// When the process must be woken.
    #[must_use]
    pub const fn deadline(&self) -> Option<Time> {
        self.deadline
    }

    /// The latest digest and verdict of each member that has reported one, in the order of their
    /// IDs.
    #[must_use]
    pub fn rows(&self) -> &[Comparison<D>] {
        self.table.rows()
    }

    /// The verdict on a member.
    #[must_use]
    pub fn verdict_of(&self, node: NodeId) -> Verdict {
        self.table.verdict_of(node)
    }

    /// Whether this node is fenced. The process must then reject the requests of clients.
    #[must_use]
    pub const fn is_fenced(&self) -> bool {
        self.diverged_at.is_some()
    }

    /// The index of the comparison that found this node diverged. Cleared when it agrees again.
    #[must_use]
    pub const fn diverged_at(&self) -> Option<Index> {
        self.diverged_at
    }

    /// Sends the table at least `repeats` more times, starting no later than `at`.
    fn send_by(&mut self, at: Time, repeats: u8) {
        self.repeats = self.repeats.max(repeats);
        self.send_at = Some(self.send_at.map_or(at, |planned| planned.min(at)));
    }

    fn step_scan<S: Scan<Digest = D>, C, P: Process>(
        &mut self,
        progress: &mut Progress<S>,
        raft: &Raft<C>,
        cx: &mut Context<'_, P>,
    ) {
        let now = cx.now();
        self.step_at = None;
        let Some(Running { scan, index, since }) = &mut progress.running else { return };
        let Some(Scanned { digest, cooldown }) = scan.step(now.since(since.unwrap_or(now))) else {
            return;
        };

        let index = *index;
        progress.running = None;
        progress.has_scanned = true;

        self.request_at = self.interval.map(|interval| now + interval.max(cooldown));
        if let Some(digest) = digest {
            self.send_by(now, REPEATS);
            self.record(&[Comparison::new(raft.config().id(), index, digest)], raft, cx);
        }
    }

    /// Adds rows to the table, and acts on the verdicts that change.
    fn record<C, P: Process>(
        &mut self,
        rows: &[Comparison<D>],
        raft: &Raft<C>,
        cx: &mut Context<'_, P>,
    ) {
        let Some(members) = raft.members() else { return };
        let own = raft.config().id();
        let before = self.table.clone();
        self.table.merge(rows, members, own, self.definition);
        if self.table == before {
            return;
        }

        let mut has_new_verdict = false;
        for row in self.rows() {
            if let Some(warning) = self.warning(row, before.verdict_of(row.node), own) {
                cx.warn(warning);
                has_new_verdict = true;
            }
        }

        // A new divergence of this node starts with fresh timers.
        let own_row = self.rows().iter().find(|row| row.node == own);
        let diverged_at = own_row.and_then(Comparison::diverged_at);
        if diverged_at.is_some() && self.diverged_at.is_none() {
            self.is_newly_fenced = true;
            self.has_withheld = false;
            self.handover = None;
        }
        self.diverged_at = diverged_at;

        let pause = if has_new_verdict { Duration::ZERO } else { REPEAT_INTERVAL };
        self.send_by(cx.now() + pause, REPEATS);
    }

    /// Returns the members to send the table to now, and schedules the next copy.
    fn take_recipients<S, C, P: Process>(
        &mut self,
        progress: &Progress<S>,
        raft: &Raft<C>,
        cx: &mut Context<'_, P>,
    ) -> Vec<NodeId> {
        // Drop the rows of removed members, so that their differences no longer count.
        self.record(&[], raft, cx);

        let now = cx.now();
        self.repeats = self.repeats.saturating_sub(1);
        let is_repeated = self.repeats > 0 || self.table.has_difference();
        self.send_at = is_repeated.then(|| now + REPEAT_INTERVAL);

        // A node that may have been repaired does not wait for the next periodic comparison.
        if self.wants_recheck(progress, raft)
            && self.request_at.is_none_or(|at| at > now + RETRY_INTERVAL)
        {
            self.request_at = Some(now);
        }
        if self.rows().is_empty() { Vec::new() } else { peers(raft) }
    }

    /// Whether a restart or a snapshot may have repaired the state since it was found to differ.
    fn wants_recheck<S, C>(&self, progress: &Progress<S>, raft: &Raft<C>) -> bool {
        self.verdict_of(raft.config().id()).is_difference() && !progress.has_scanned
    }

    /// Whether to request a comparison now. Also schedules the next attempt.
    fn wants_comparison<S, C>(
        &mut self,
        progress: &Progress<S>,
        raft: &Raft<C>,
        now: Time,
    ) -> bool {
        let own = raft.config().id();
        let is_periodic = self.interval.is_some();
        // A node without peers has nothing to compare, but may have a verdict to clear.
        let is_useful = self.compares_alone
            || self.verdict_of(own) == Verdict::Diverged
            || !peers(raft).is_empty();
        let is_wanted = is_periodic && raft.leader() == Some(own) && is_useful
            || self.wants_recheck(progress, raft);

        self.request_at = (is_periodic || is_wanted).then(|| now + RETRY_INTERVAL);
        is_wanted && raft.leader().is_some() && progress.running.is_none()
    }

    /// The log line for a verdict that has changed from `old`.
    fn warning(&self, row: &Comparison<D>, old: Verdict, own: NodeId) -> Option<Warning> {
        let (verdict, index) = row.verdict();
        let (kind, finding) = match verdict {
            _ if old == verdict => return None,
            Verdict::Diverged => (
                "replica-diverged",
                "has diverged from the majority, and no longer serves or leads: restart it, and replace it if it still differs",
            ),
            Verdict::Differs => {
                ("replicas-differ", "differs from another node, and no majority has decided yet")
            }
            _ if old.is_difference() => ("replica-agrees", "agrees with the majority"),
            _ => return None,
        };

        let remark = if row.node == own { " (this node)" } else { "" };
        let mut text =
            format!("node {}{remark} {finding}. Digests at entry {}:", row.node.0, index.0);
        for other in self.rows().iter().filter(|other| other.index == index) {
            // Writing to a string does not fail.
            let _ = write!(text, " {}={}", other.node.0, other.digest);
        }
        Some(Warning::new(kind, text))
    }
}

/// The other members: voters and learners.
fn peers<C>(raft: &Raft<C>) -> Vec<NodeId> {
    let mut ids = raft.members().map_or(Vec::new(), Members::ids);
    ids.retain(|&id| id != raft.config().id());
    ids
}
