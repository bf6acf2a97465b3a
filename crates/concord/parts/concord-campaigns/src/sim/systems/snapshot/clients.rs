//! Open-loop workload for the banks: transfers and snapshots at any node.
//!
//! | phase | the clients |
//! |---|---|
//! | chaos | transfer money, and take a snapshot one time in eight |
//! | healed | wait until every earlier snapshot has ended, by timeout at the latest |
//! | last | take a snapshot at each node in turn, concurrently with transfers; each must complete, unless a full session has dropped a transfer, or its report exceeds a frame |
//!
//! Every reported cut must agree with the vector clocks. It must conserve money unless a node has
//! crashed, because a restarted bank has its initial balance. Nothing is lost in the last phase, so
//! all of its cuts must have the same total.

use std::collections::BTreeSet;
use std::time::Duration;

use concord_harness::answers::Answers;
use concord_harness::case::Case;
use concord_harness::clients::{any_node, paced};
use concord_harness::commands::{Commands, Drawn};
use concord_harness::tally::Tally;
use simulator::{Violation, Workload, WorkloadContext};
use snapshot::bank::{BankEvent, Transfer, total};
use snapshot::fifo::{FifoEvent, SessionEnd};
use snapshot::verify::verify_cut;
use snapshot::{AbortReason, GlobalSnapshot, SnapshotEvent, SnapshotRequest};
use transport::{FinalEvent, NodeId, Process, RequestId, Time};

use super::Limits;
use super::node::{BALANCE, Cut, Node, TIMEOUT_MAX, UNACKNOWLEDGED_FEW, describe};

/// One in this many operations is a snapshot.
const SNAPSHOT_EVERY: u64 = 8;
/// The number of transfers before each snapshot of the last phase. It does not exceed the smallest
/// channel limit.
const LAST_TRANSFERS: u64 = 2;
/// The ID of the timer that starts the last phase. Client timers have lower IDs.
const SETTLED: u64 = u64::MAX;

/// All clients of one run.
pub(crate) struct Clients {
    /// The number of operations that each client has yet to start.
    remaining: Vec<u64>,
    pause_ns: u64,
    commands: Commands,
    next_id: u64,
    pending: Answers,
    tally: Tally,
    cuts: Vec<Cut>,
    has_crashed: bool,
    has_small_frames: bool,
    limits_bytes: bool,
    pays_any_member: bool,
    /// The number of messages that were dropped for their size.
    pub(super) oversized: u64,
    /// That number when the current snapshot of the last phase began.
    oversized_before_last: u64,
    /// The channels whose sessions were full: their messages may be lost.
    lossy: BTreeSet<(NodeId, NodeId)>,
    /// When the last phase began.
    settled_at: Option<Time>,
    /// The total money in the first cut of the last phase.
    settled_money: Option<u64>,
    /// In the last phase: the request ID of the current snapshot, and its initiator.
    last: Option<(RequestId, u32)>,
    is_done: bool,
}

impl Clients {
    pub(crate) fn new(case: &Case, chaos: Duration, limits: &Limits) -> Self {
        Self {
            remaining: case.shares().collect(),
            pause_ns: case.pause_ns(chaos),
            commands: Commands::default(),
            next_id: 0,
            pending: Answers::default(),
            tally: Tally::default(),
            cuts: Vec::new(),
            has_crashed: false,
            has_small_frames: limits.has_small_frames,
            limits_bytes: limits.limits_bytes,
            pays_any_member: limits.pays_any_member,
            oversized: 0,
            oversized_before_last: 0,
            lossy: BTreeSet::new(),
            settled_at: None,
            settled_money: None,
            last: None,
            is_done: false,
        }
    }

    pub(super) const fn tally(&self) -> Tally {
        self.tally
    }

    /// The cuts of all completed snapshots.
    pub(super) fn cuts(&self) -> &[Cut] {
        &self.cuts
    }

    /// Whether no node has crashed and nothing was lost, so that the counts of all nodes are known.
    pub(super) fn is_lossless(&self) -> bool {
        !self.has_crashed && self.lossy.is_empty()
    }

    /// When the last phase began.
    pub(super) const fn settled_at(&self) -> Option<Time> {
        self.settled_at
    }

    /// Whether a session may be full with this many messages. A byte limit admits more light ones.
    const fn may_be_full(&self, messages: usize) -> bool {
        messages == UNACKNOWLEDGED_FEW || self.limits_bytes && messages > UNACKNOWLEDGED_FEW
    }

    fn id(&mut self) -> RequestId {
        self.next_id += 1;
        RequestId(self.next_id)
    }

    fn send_request(
        &mut self,
        id: RequestId,
        node: NodeId,
        request: <Node as Process>::Request,
        cx: &mut WorkloadContext<'_, Node>,
    ) {
        if cx.request(node, request) {
            self.pending.asked(id, node);
        } else {
            self.tally.failed += 1;
        }
    }

    fn transfer(&mut self, from: NodeId, cx: &mut WorkloadContext<'_, Node>) {
        let id = self.id();
        let nodes = cx.nodes().count() as u64;
        let payees = if self.pays_any_member { nodes } else { nodes - 1 };
        if payees == 0 {
            return;
        }
        let to = (u64::from(from.0) + 1 + cx.choose(payees)) % nodes;
        let amount = 1 + cx.choose(BALANCE / 4);
        let to = NodeId(to as u32);
        let request = SnapshotRequest::Process(Transfer { id, to, amount });
        self.send_request(id, from, request, cx);
    }

    fn take(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, Node>) -> RequestId {
        let id = self.id();
        self.send_request(id, node, SnapshotRequest::Take { id }, cx);
        id
    }

    /// Starts the last-phase snapshot at `node`, or ends the run once every node has taken one.
    fn take_last(&mut self, node: u32, cx: &mut WorkloadContext<'_, Node>) {
        if u64::from(node) == cx.nodes().count() as u64 {
            if let Err(violation) = self.pending.none_open() {
                cx.violate(violation);
            }
            self.is_done = true;
            return;
        }

        for _ in 0..LAST_TRANSFERS {
            self.transfer(any_node(cx), cx);
        }
        let id = self.take(NodeId(node), cx);
        self.last = Some((id, node));
        self.oversized_before_last = self.oversized;
    }

    /// Checks a reported cut against the vector clocks, and for conservation of money.
    fn check(&mut self, members: &[NodeId], cut: &Cut) -> Result<(), Violation> {
        let clocks = cut.states.iter();
        let clocks = clocks.map(|(&node, page)| (node, page.state.clock.clone()));
        verify_cut(members, &clocks.collect())
            .map_err(|error| Violation::new(error.rule(), format!("{}: {error}", cut.id)))?;

        let states = cut.states.iter();
        let money = total(&GlobalSnapshot {
            id: cut.id,
            states: states.map(|(&node, page)| (node, page.state.clone())).collect(),
            channels: cut.channels.clone(),
        });

        let expected = if !self.has_crashed {
            BALANCE * cut.states.len() as u64
        } else if self.settled_at.is_some() {
            *self.settled_money.get_or_insert(money)
        } else {
            return Ok(());
        };
        if money == expected {
            return Ok(());
        }

        let detail = format!(
            "snapshot {} of {} sums to {money}, expected {expected}: {}",
            cut.id.number,
            cut.id.initiator,
            describe(cut)
        );
        Err(Violation::new("conservation", detail))
    }

    fn handle_event(
        &mut self,
        node: NodeId,
        event: <Node as Process>::Event,
        cx: &mut WorkloadContext<'_, Node>,
    ) -> Result<(), Violation> {
        let event = match event {
            FifoEvent::Process(event) => event,
            FifoEvent::LinkStalled { .. } | FifoEvent::LinkResumed { .. } => return Ok(()),
            FifoEvent::SessionEnded { end: SessionEnd::PeerRestarted, .. } if self.has_crashed => {
                return Ok(());
            }
            FifoEvent::SessionEnded { peer, end: SessionEnd::Full, messages_dropped }
                if self.settled_at.is_none() && self.may_be_full(messages_dropped) =>
            {
                self.lossy.insert((node, peer));
                return Ok(());
            }
            // Transfers and markers always fit, so every check still applies.
            FifoEvent::SessionEnded { end: SessionEnd::TooLarge, messages_dropped: 1, .. }
                if self.has_small_frames =>
            {
                self.oversized += 1;
                return Ok(());
            }
            ended @ FifoEvent::SessionEnded { .. } => {
                return Err(Violation::new("sessions", format!("{node}: {ended:?}")));
            }
        };

        self.pending.heard(node, event.ends(), &event)?;
        match &event {
            SnapshotEvent::Process(BankEvent::Sent { .. }) => {
                self.tally.ok += 1;
                Ok(())
            }
            SnapshotEvent::Process(BankEvent::Refused { .. }) => {
                self.tally.failed += 1;
                Ok(())
            }
            SnapshotEvent::Taken { id, snapshot } => {
                self.tally.ok += 1;
                let members: Vec<NodeId> = cx.nodes().collect();
                self.check(&members, snapshot)?;
                self.cuts.push((**snapshot).clone());
                if let Some((last, node)) = self.last
                    && last == *id
                {
                    self.take_last(node + 1, cx);
                }
                Ok(())
            }
            SnapshotEvent::Aborted { id, reason, .. } => {
                self.tally.failed += 1;
                if self.last.is_none_or(|(last, _)| last != *id) {
                    return Ok(());
                }
                let is_excused = match *reason {
                    AbortReason::MessagesLost { from, to } => self.lossy.contains(&(from, to)),
                    AbortReason::Timeout { .. } => self.oversized > self.oversized_before_last,
                    _ => false,
                };
                if is_excused {
                    self.take_last(node.0 + 1, cx);
                    return Ok(());
                }
                let detail = format!("{node}'s snapshot, long after the last fault: {reason}");
                Err(Violation::new("completes", detail))
            }
        }
    }
}

impl Workload<Node> for Clients {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Node>) {
        for number in 0..self.remaining.len() as u64 {
            let pause_ns = cx.choose(self.pause_ns);
            cx.set_timer(Duration::from_nanos(pause_ns), number);
        }
    }

    fn on_event(
        &mut self,
        node: NodeId,
        event: <Node as Process>::Event,
        cx: &mut WorkloadContext<'_, Node>,
    ) {
        if let Err(violation) = self.handle_event(node, event, cx) {
            cx.violate(violation);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, Node>) {
        if timer == SETTLED {
            if let Err(violation) = self.pending.none_open() {
                return cx.violate(violation);
            }
            self.settled_at = Some(cx.now());
            return self.take_last(0, cx);
        }

        let remaining = usize::try_from(timer).ok();
        let Some(remaining) = remaining.and_then(|number| self.remaining.get_mut(number)) else {
            return;
        };
        if cx.is_healed() || *remaining == 0 {
            return;
        }
        *remaining -= 1;

        let nodes = cx.nodes().count() as u64;
        let Drawn { kind, key: node } = self.commands.draw(SNAPSHOT_EVERY, nodes, cx);
        let node = NodeId(node as u32);
        if kind == SNAPSHOT_EVERY - 1 {
            self.take(node, cx);
        } else {
            self.transfer(node, cx);
        }

        let pause_ns = cx.choose(self.pause_ns.saturating_mul(2));
        cx.set_timer(paced(Duration::from_nanos(pause_ns), cx), timer);
    }

    fn on_crash(&mut self, node: NodeId, _: &mut WorkloadContext<'_, Node>) {
        self.has_crashed = true;
        self.pending.crashed(node);
    }

    fn on_heal(&mut self, cx: &mut WorkloadContext<'_, Node>) {
        // A participant begins later than its initiator, and clocks may run slow.
        cx.set_timer(TIMEOUT_MAX * 3, SETTLED);
    }

    fn is_done(&self) -> bool {
        self.is_done
    }
}
