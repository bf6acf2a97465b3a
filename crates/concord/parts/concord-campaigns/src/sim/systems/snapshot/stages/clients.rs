//! Workload for the stages: bursts and snapshots at any node, and restores of all nodes.
//!
//! | phase | the clients |
//! |---|---|
//! | chaos | send bursts, take snapshots, and sometimes restore one of the latest checkpoints |
//! | healed | wait until all items have arrived, and every snapshot has ended |
//! | last | take a snapshot at each node in turn, concurrently with small bursts |
//! | restored | restore the latest checkpoint, and repeat the last phase |
//!
//! `journals.rs` has the rules for a completed snapshot. These apply too:
//!
//! | rule | statement |
//! |---|---|
//! | `unique-id` | two cuts have different IDs, unless bare `Snapshotting` has lost a disk |
//! | `woken` | no item waits for room when the last phase begins |
//! | `no-loss` | `Checkpointed` has delivered every item by then, unless a node has restarted or the stages may overflow a queue |
//! | `needless-abort` | no snapshot is aborted without a fault. In `Checkpointed`, network faults cause only timeouts |
//! | `completes` | each snapshot of the last phase completes, unless the journals show a loss that is not tolerated |

use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;
use std::rc::Rc;
use std::time::Duration;

use concord_harness::answers::Answers;
use concord_harness::case::{Case, nanos};
use concord_harness::clients::{any_node, paced};
use concord_harness::situations::Situations;
use concord_harness::system::SeedRun;
use concord_harness::tally::Tally;
use simulator::{Cluster, Fault, Outcome, Violation, Workload, WorkloadContext};
use snapshot::{AbortReason, SnapshotEvent, SnapshotRequest};
use transport::{NodeId, RequestId};

use super::journals::Cut;
use super::stack::{Event, Launch, Stack};
use super::stage::Burst;
use super::{Plan, StackName, TIMEOUT};

pub(crate) const ABORTED_FOR_LOSS: &str = "snapshot aborted after a loss";
pub(crate) const TAKEN_AFTER_RESTORE: &str = "checkpoint after a restore";
pub(crate) const WOKEN: &str = "sender woken by a link with room";

/// The most snapshots of the chaos phase. Their messages must fit into a short queue.
pub(super) const SNAPSHOTS_MAX: usize = 16;
/// A burst costs as much as this many operations of the banks.
const OPERATIONS_PER_BURST: u64 = 5;
const SMALL_BURST: u64 = 3;
/// The most items of a large burst. That fills a default link, and overflows a short queue.
const LARGE_BURST: u64 = 300;
/// The longest time between the end of an epoch and a node's start in the next one.
const RELEASE_MAX: Duration = Duration::from_millis(20);

/// The IDs of the timers. A lower one releases the node with that number.
const OPERATION: u64 = u64::MAX;
const SETTLED: u64 = u64::MAX - 1;

type Cx<'a, 'b, S> = &'a mut WorkloadContext<'b, S>;

pub(super) struct Clients<S> {
    epochs: Vec<Epoch>,
    /// The nodes that are down for a restore, or have yet to get its configuration.
    restoring: BTreeSet<NodeId>,
    checkpoints: Vec<Rc<Cut>>,
    remaining: u64,
    pause_ns: u64,
    requests: u64,
    pending: Answers,
    /// In the last phase: the current request.
    last: Option<RequestId>,
    /// Whether the snapshots of the last phase must complete.
    must_complete: bool,
    phase: Phase,
    /// The first abort that only a fault can explain.
    abort: Option<Violation>,
    tally: Tally,
    situations: Situations,
    stack: PhantomData<S>,
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum Phase {
    First,
    Restored,
    Done,
}

/// The time from one restore to the next.
struct Epoch {
    launch: Launch,
    has_restarted: bool,
    /// The nodes that have lost a disk.
    wiped: BTreeSet<NodeId>,
    /// The nodes that have crashed before their first start was durable. No peer learns of that run.
    unannounced: BTreeSet<NodeId>,
    has_strayed: bool,
    /// Whether handshakes of an earlier restore of the same checkpoint may still arrive. They look
    /// like restarts.
    has_twin: bool,
}

impl Epoch {
    const fn new(launch: Launch, has_twin: bool) -> Self {
        Self {
            launch,
            has_restarted: false,
            wiped: BTreeSet::new(),
            unannounced: BTreeSet::new(),
            has_strayed: false,
            has_twin,
        }
    }

    /// Whether `Checkpointed` may have lost an item.
    const fn may_lose(&self) -> bool {
        self.has_restarted || self.has_twin || self.launch.plan.may_overflow()
    }
}

impl<S: Stack> Clients<S> {
    pub(super) fn new(case: &Case, chaos: Duration, plan: &Plan) -> Self {
        let bursts = case.operations.div_ceil(OPERATIONS_PER_BURST);
        Self {
            epochs: vec![Epoch::new(Launch::first(plan, case.nodes), false)],
            restoring: BTreeSet::new(),
            checkpoints: Vec::new(),
            remaining: bursts,
            pause_ns: nanos(case.phase(chaos)) / bursts.max(1),
            requests: 0,
            pending: Answers::default(),
            last: None,
            must_complete: false,
            phase: Phase::First,
            abort: None,
            tally: Tally::default(),
            situations: Situations::default(),
            stack: PhantomData,
        }
    }

    pub(super) fn verdict(mut self, mut outcome: Outcome) -> SeedRun {
        let is_harmless =
            |fault| matches!(fault, Fault::ClockOffset | Fault::ClockDrift | Fault::ClockJump);
        let has_fault =
            outcome.faults.iter().any(|(fault, count)| count > 0 && !is_harmless(fault));
        if outcome.holds() && !has_fault {
            outcome.violation = self.abort.take();
        }

        let wakes = self.plan().journals.borrow().wakes;
        self.situations.add(WOKEN, wakes);
        SeedRun::new(outcome, self.tally, self.situations)
    }

    fn epoch(&self) -> &Epoch {
        self.epochs.last().expect("a run begins with an epoch")
    }

    fn epoch_mut(&mut self) -> &mut Epoch {
        self.epochs.last_mut().expect("a run begins with an epoch")
    }

    fn plan(&self) -> &Plan {
        &self.epoch().launch.plan
    }

    fn is_checkpointed(&self) -> bool {
        self.plan().stack == StackName::Checkpointed
    }

    fn can_restore(&self) -> bool {
        self.is_checkpointed() && self.plan().restores && self.restoring.is_empty()
    }

    fn operate(&mut self, cx: Cx<'_, '_, S>) {
        let node = any_node(cx);
        match cx.choose(32) {
            31 if self.can_restore() => {
                let age = cx.choose(2) as usize;
                self.restore(self.checkpoints.iter().rev().nth(age).cloned(), cx);
            }
            29.. if self.plan().shape.is_pipeline() => self.burst(NodeId(0), LARGE_BURST, cx),
            29.. if self.is_checkpointed() => self.burst(node, LARGE_BURST, cx),
            16.. if self.requests < SNAPSHOTS_MAX as u64 => _ = self.take(node, cx),
            _ => self.burst(node, SMALL_BURST, cx),
        }
    }

    fn burst(&mut self, node: NodeId, items_max: u64, cx: Cx<'_, '_, S>) {
        let Launch { plan, nodes, .. } = &self.epoch().launch;
        let receivers = plan.shape.receivers(node, *nodes);
        let hops = if plan.shape.is_pipeline() { *nodes } else { cx.choose(2) as u32 };
        let to = if plan.strays && !cx.is_healed() && cx.choose(8) == 7 {
            any_node(cx)
        } else if receivers.is_empty() {
            return;
        } else {
            receivers[cx.choose(receivers.len() as u64) as usize]
        };
        self.epoch_mut().has_strayed |= to != node && !receivers.contains(&to);

        let items = 1 + cx.choose(items_max);
        if cx.request(node, SnapshotRequest::Process(Burst { to, items, hops })) {
            self.tally.ok += 1;
        } else {
            self.tally.failed += 1;
        }
    }

    /// Requests a snapshot between two bursts, so that items travel close to its markers.
    fn take(&mut self, node: NodeId, cx: Cx<'_, '_, S>) -> RequestId {
        self.requests += 1;
        let id = RequestId(self.requests);

        self.burst(any_node(cx), SMALL_BURST, cx);
        if cx.request(node, SnapshotRequest::Take { id }) {
            self.pending.asked(id, node);
        } else {
            self.tally.failed += 1;
        }
        self.burst(node, SMALL_BURST, cx);
        id
    }

    /// Stops all nodes, and starts them again from `checkpoint`. The network keeps its frames.
    fn restore(&mut self, checkpoint: Option<Rc<Cut>>, cx: Cx<'_, '_, S>) {
        let origin = |checkpoint: &Option<Rc<Cut>>| checkpoint.as_ref().map(|cut| cut.id);
        let mut origins = self.epochs.iter().map(|epoch| origin(&epoch.launch.checkpoint));
        let has_twin = !cx.is_healed() && origins.any(|it| it == origin(&checkpoint));
        cx.note(match origin(&checkpoint) {
            Some(id) => format!("all nodes are restored from {id}"),
            None => "all nodes start afresh".into(),
        });

        let first = Launch::first(self.plan(), self.epoch().launch.nodes);
        let launch = Launch { epoch: self.epochs.len(), checkpoint, ..first };
        self.epochs.push(Epoch::new(launch, has_twin));
        for node in cx.nodes() {
            self.restoring.insert(node);
            cx.halt(node);
            let delay = Duration::from_nanos(1 + cx.choose(nanos(RELEASE_MAX)));
            cx.set_timer(delay, node.0.into());
        }
    }

    /// Checks the idle cluster, and begins the last phase.
    fn settle(&mut self, cx: Cx<'_, '_, S>) -> Result<(), Violation> {
        self.pending.none_open()?;
        let mut ends = BTreeMap::new();
        for node in cx.nodes() {
            let stage = cx.process(node).expect("every node is up after the faults").stage();
            if let items @ 1.. = stage.backlog_len() {
                let detail = format!("{items} item(s) still wait for room at {node}");
                return Err(Violation::new("woken", detail));
            }
            ends.insert(node, stage.position());
        }

        let epoch = self.epoch();
        let mut journals = self.plan().journals.borrow_mut();
        journals.settle();
        let mut has_loss = false;
        for (from, &sender) in &ends {
            for (to, &receiver) in &ends {
                // A sender that has lost its disk may take its receiver's empty log for a first
                // start. The items that went to the receiver's lost disk are then missing.
                let are_both_wiped = epoch.wiped.contains(from) && epoch.wiped.contains(to);
                let excuses_restart =
                    !self.is_checkpointed() && !are_both_wiped && !epoch.unannounced.contains(to);
                let Err(loss) = journals.check_intact(sender, receiver, excuses_restart) else {
                    continue;
                };
                if self.is_checkpointed() && !epoch.may_lose() {
                    let detail = format!("from {from} to {to}: {}", loss.detail);
                    return Err(Violation::new(&loss.rule, detail));
                }
                has_loss = true;
            }
        }

        let has_forgotten = journals.has_forgotten(epoch.launch.epoch);
        // A restart that cannot exclude a loss counts as one.
        has_loss |=
            self.is_checkpointed() && (has_forgotten || !epoch.wiped.is_empty() || epoch.has_twin);
        drop(journals);

        self.must_complete = !epoch.has_strayed && (!has_loss || self.plan().tolerates_loss);
        self.take_last(NodeId(0), cx);
        Ok(())
    }

    /// Takes the last snapshot of `node`, or ends the phase once every node has taken one.
    fn take_last(&mut self, node: NodeId, cx: Cx<'_, '_, S>) {
        self.last = None;
        if node.0 < self.epoch().launch.nodes {
            self.last = Some(self.take(node, cx));
        } else if self.phase == Phase::First && self.can_restore() {
            self.phase = Phase::Restored;
            self.restore(self.checkpoints.last().cloned(), cx);
            cx.set_timer(TIMEOUT * 2, SETTLED);
        } else {
            self.phase = Phase::Done;
        }
    }

    fn on_taken(&mut self, cut: Cut) -> Result<(), Violation> {
        self.tally.ok += 1;
        let journals = Rc::clone(&self.plan().journals);
        let journals = journals.borrow();
        let epoch = cut.states.values().map(|&at| journals.epoch(at)).max().unwrap_or(0);
        journals.check(&cut, &self.epochs[epoch].launch)?;
        self.situations
            .add(TAKEN_AFTER_RESTORE, self.epochs[epoch].launch.checkpoint.is_some().into());

        let has_unique_ids = self.is_checkpointed() || self.epoch().wiped.is_empty();
        if has_unique_ids && self.checkpoints.iter().any(|it| it.id == cut.id && **it != cut) {
            return Err(Violation::new("unique-id", format!("two cuts have the ID {}", cut.id)));
        }
        self.checkpoints.push(Rc::new(cut));
        Ok(())
    }

    fn on_aborted(&mut self, id: RequestId, reason: &AbortReason) -> Result<(), Violation> {
        self.tally.failed += 1;
        let is_loss = matches!(
            reason,
            AbortReason::MessagesLost { .. }
                | AbortReason::MessagesRepeated { .. }
                | AbortReason::ChannelNotFifo { .. }
                | AbortReason::ChannelOmitted { .. }
                | AbortReason::LossAtRestart { .. }
        );
        self.situations.add(ABORTED_FOR_LOSS, is_loss.into());

        if self.must_complete && self.last == Some(id) {
            return Err(Violation::new("completes", format!("{id}, after the faults: {reason}")));
        }
        let epoch = self.epoch();
        if epoch.has_strayed || self.is_checkpointed() && epoch.may_lose() {
            return Ok(());
        }

        let needless = Violation::new("needless-abort", format!("{id}: {reason}"));
        if is_loss && self.is_checkpointed() && self.restoring.is_empty() {
            return Err(needless);
        }
        self.abort.get_or_insert(needless);
        Ok(())
    }

    fn handle(&mut self, node: NodeId, event: Event, cx: Cx<'_, '_, S>) -> Result<(), Violation> {
        let (SnapshotEvent::Taken { id, .. } | SnapshotEvent::Aborted { id, .. }) = event else {
            return Ok(());
        };
        self.pending.heard(node, Some(id), &event)?;
        match event {
            SnapshotEvent::Taken { snapshot, .. } => self.on_taken(*snapshot)?,
            SnapshotEvent::Aborted { reason, .. } => self.on_aborted(id, &reason)?,
            SnapshotEvent::Process(()) => {}
        }

        if self.last == Some(id) {
            self.take_last(NodeId(node.0 + 1), cx);
        }
        Ok(())
    }
}

impl<S: Stack> Workload<S> for Clients<S> {
    fn start(&mut self, cx: Cx<'_, '_, S>) {
        cx.set_timer(Duration::ZERO, OPERATION);
    }

    fn on_event(&mut self, node: NodeId, event: Event, cx: Cx<'_, '_, S>) {
        if let Err(violation) = self.handle(node, event, cx) {
            cx.violate(violation);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: Cx<'_, '_, S>) {
        match timer {
            OPERATION if cx.is_healed() || self.remaining == 0 => {}
            OPERATION => {
                self.remaining -= 1;
                self.operate(cx);
                let pause_ns = cx.choose(2 * self.pause_ns);
                cx.set_timer(paced(Duration::from_nanos(pause_ns), cx), OPERATION);
            }
            SETTLED => {
                if let Err(violation) = self.settle(cx) {
                    cx.violate(violation);
                }
            }
            node => cx.release(NodeId(node as u32)),
        }
    }

    fn on_crash(&mut self, node: NodeId, _: Cx<'_, '_, S>) {
        self.pending.crashed(node);
        if !self.restoring.contains(&node) {
            self.epoch_mut().has_restarted = true;
        }
    }

    fn on_restart(&mut self, node: NodeId, cx: Cx<'_, '_, S>) {
        if cx.process(node).is_some_and(S::is_first_start) && !self.epoch().wiped.contains(&node) {
            self.epoch_mut().unannounced.insert(node);
        }
    }

    fn replace_disk(&mut self, node: NodeId, _: &Cluster<'_, S>) -> Option<S::Config> {
        self.epoch_mut().wiped.insert(node);
        Some(S::config(&self.epoch().launch, node))
    }

    fn reconfigure(&mut self, node: NodeId) -> Option<S::Config> {
        self.restoring.remove(&node).then(|| S::config(&self.epoch().launch, node))
    }

    fn on_heal(&mut self, cx: Cx<'_, '_, S>) {
        // The queues must drain, and a participant times out later than its initiator.
        cx.set_timer(TIMEOUT * 6, SETTLED);
    }

    fn is_done(&self) -> bool {
        self.phase == Phase::Done
    }
}
