//! The simulated operator: leadership transfers, membership changes, upgrades and rollbacks.
//!
//! | phase | the operator | ends |
//! |---|---|---|
//! | faults | acts at random, and ever more rarely in an outage | with the faults |
//! | load | changes nothing, and sends reads and writes | when the check of `progress` has passed |
//! | repair | completes the membership changes and the upgrade | when they are in force |
//! | probes | sends each member a read and a write | when all have succeeded |
//! | flood | with a tiny window, sends more writes than a slow leader can apply in time | when all have ended |
//!
//! The operator also watches for nodes that halt. A halt is legitimate after an injected disk
//! error, or if an old build started too late to prevent the activation of a new version.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use simulator::{OPERATOR_TIMER, Violation, Workload, WorkloadContext};
use simulator_lifecycle::{LOAD_TICK, ProgressCheck};
use transport::{NodeId, RequestId};

use super::controls::Controls;
use super::load::Load;
use super::overload::Flood;
use super::probes::{self, Probes};
use super::scenario::{Profile, Scenario, address};
use super::timers::Timers;
use super::{Report, disk, late_view, progress};
use crate::application::Build;
use crate::codec::{self, STATE_DEPTH_MAX};
use crate::entry::ENTRY_VERSION_FIRST;
use crate::error::{Halt, STATE_BEHIND_LOG};
use crate::machine::NEWER_ENTRIES_PREFIX;
use crate::server::{Event, Operation, Query, Request, Server, Settings};
use crate::{Failure, Status, Verdict};

const LOAD_TIMER: u64 = OPERATOR_TIMER + 1;

const DOWNTIME: Duration = Duration::from_millis(20);

/// One in this many crashes is followed by a rollback of the database.
const CRASHES_PER_ROLLBACK: u64 = 6;

pub(super) type Cx<'a> = WorkloadContext<'a, Server>;

pub(super) struct Operator<'a> {
    scenario: Scenario<'a>,
    report: &'a RefCell<Report>,
    /// The number of clients that have yet to succeed after healing. A late response may count too,
    /// so it can reach zero early.
    unfinished_clients: &'a Cell<u32>,
    nodes: Vec<NodeState>,
    /// The remaining membership changes, in reverse order.
    changes: Vec<Operation>,
    /// The in-flight membership change request, and the node that received it.
    open: Option<(RequestId, NodeId)>,
    removed: Option<NodeId>,
    request_count: u64,
    /// The newest version that any node has reported in force.
    active_version: u32,
    entry_version: u32,
    /// The last entry at which a node has reported that the digests agree.
    compared: u64,
    load: Option<Load<'a>>,
    controls: Option<Controls>,
    /// The liveness check. Present only during the load phase.
    progress: Option<ProgressCheck<progress::Kind>>,
    /// The query that read probes use. It returns the `Timers`.
    timers: Query,
    probes: Option<Probes>,
    flood: Option<Flood>,
}

#[derive(Clone, Default)]
struct NodeState {
    /// Whether its next start uses the previous build.
    is_old: bool,
    /// Whether it has been ready since its last start.
    was_ready: bool,
    snapshots_loaded: u64,
}

impl<'a> Operator<'a> {
    pub(super) fn new(
        scenario: Scenario<'a>,
        timers: Query,
        report: &'a RefCell<Report>,
        unfinished_clients: &'a Cell<u32>,
    ) -> Self {
        unfinished_clients.set(scenario.clients);
        let has_load = scenario.profile == Profile::Load;
        let node = NodeState { is_old: scenario.previous.is_some(), ..NodeState::default() };
        Self {
            scenario,
            report,
            unfinished_clients,
            nodes: vec![node; scenario.nodes() as usize],
            changes: Vec::new(),
            open: None,
            removed: None,
            request_count: 0,
            active_version: 1,
            entry_version: ENTRY_VERSION_FIRST,
            compared: 0,
            load: has_load.then(|| Load::new(&scenario)),
            controls: scenario.uses_controls.then(|| Controls::new(&scenario)),
            progress: None,
            timers,
            probes: None,
            flood: None,
        }
    }

    fn any_node(&self, cx: &mut Cx<'_>) -> NodeId {
        NodeId(cx.choose(self.nodes.len() as u64) as u32)
    }

    fn request(&mut self, operation: Operation, cx: &mut Cx<'_>) -> Option<(RequestId, NodeId)> {
        let id = next_id(&mut self.request_count);
        let node = self.any_node(cx);
        cx.request(node, Request { id, operation }).then_some((id, node))
    }

    fn restart(&mut self, node: NodeId, is_old: bool, cx: &mut Cx<'_>) {
        self.nodes[node.0 as usize].is_old = is_old;
        let mut report = self.report.borrow_mut();
        *if is_old { &mut report.rollbacks } else { &mut report.upgrades } += 1;
        cx.note(format!("{node} gets the {} build", if is_old { "old" } else { "new" }));
        cx.restart(node, DOWNTIME);
    }

    fn change_build(&mut self, previous: Build, cx: &mut Cx<'_>) {
        let node = self.any_node(cx);
        let can_roll_back =
            self.active_version <= previous.version && self.entry_version <= previous.entry_version;
        if self.nodes[node.0 as usize].is_old {
            self.restart(node, false, cx);
        } else if !cx.is_healed() && can_roll_back && cx.choose(3) == 1 {
            self.restart(node, true, cx);
        }
    }

    /// Performs a random operator action during the fault phase.
    fn interfere(&mut self, cx: &mut Cx<'_>) {
        if cx.choose(4) == 1 {
            self.request(Operation::StepDown, cx);
        }
        if let Some(volume) = self.scenario.volume(self.any_node(cx))
            && cx.choose(3) == 1
        {
            volume.inject_fault(cx);
        }
    }

    fn use_controls(&mut self, cx: &mut Cx<'_>) {
        let is_over = cx.is_healed() && self.has_finished_changes();
        if let Some(controls) = self.controls.as_mut().filter(|_| !is_over) {
            let id = next_id(&mut self.request_count);
            let [node, target] = [(); 2].map(|()| cx.choose(self.nodes.len() as u64) as u32);
            let operation = controls.draw(id, NodeId(target), cx);
            cx.request(NodeId(node), Request { id, operation });
        }
    }

    /// Decides which state of a node's database survives a crash, and which faults precede the
    /// restart.
    fn crash_volume(&self, node: NodeId, may_roll_back: bool, cx: &mut Cx<'_>) {
        let Some(volume) = self.scenario.volume(node) else {
            return;
        };
        volume.restart(cx);
        if cx.is_healed() || self.load.is_some() {
            return;
        }

        if may_roll_back && cx.choose(CRASHES_PER_ROLLBACK) == 1 {
            cx.note(format!("the database of {node} is rolled back or deleted"));
            volume.roll_back(cx).expect("a new simulated disk works");
            self.report.borrow_mut().databases_rolled_back += 1;
        }
        volume.inject_start_fault(cx);
    }

    fn continue_load(&mut self, cx: &mut Cx<'_>) {
        let Some(check) = &mut self.progress else {
            return;
        };
        match progress::tick(check, &self.scenario, || next_id(&mut self.request_count), cx) {
            Err(violation) => cx.violate(violation),
            Ok(()) if check.is_done() => {
                cx.note("every member has caught up under load");
                self.progress = None;
            }
            Ok(()) => cx.set_timer(LOAD_TICK, LOAD_TIMER),
        }
    }

    fn probe(&mut self, cx: &mut Cx<'_>) {
        let members: Vec<_> = cx.nodes().filter(|node| Some(*node) != self.removed).collect();
        let new_probes = || Probes::new(members.iter().copied(), &self.timers, cx.now());
        let probes = self.probes.get_or_insert_with(new_probes);
        let mut next_id = || next_id(&mut self.request_count);
        probes.send(&mut next_id, cx);

        if let Some(timeout) = self.scenario.flood_timeout()
            && probes.is_done()
            && self.flood.is_none()
        {
            self.flood = Some(Flood::begin(&members, timeout, next_id, cx));
        }
    }

    fn note_timers(&self, encoded: &[u8]) {
        if let Ok(timers) = codec::decode_lenient::<Timers>(encoded, STATE_DEPTH_MAX) {
            let mut report = self.report.borrow_mut();
            report.timers_fired = report.timers_fired.max(timers.fired);
            report.has_set_timer |= timers.was_set;
        }
    }

    /// Whether the membership changes and the upgrade are complete.
    fn has_finished_changes(&self) -> bool {
        let current = self.scenario.current;
        self.changes.is_empty()
            && self.active_version == current.version
            && self.entry_version == current.entry_version
    }

    /// Checks the result of the nodes' own digest comparison.
    fn check_verdict(&mut self, node: NodeId, status: &Status, cx: &mut Cx<'_>) {
        let Status { verdict, compared, .. } = *status;
        if verdict.is_difference() {
            let detail = format!(
                "the digest of {node} differs from another one after entry {compared}: the states differ, or their digests depend on more than the state"
            );
            cx.violate(Violation::new("divergence", detail));
        } else if verdict == Verdict::Agrees && compared > self.compared {
            self.compared = compared;
            self.report.borrow_mut().comparisons += 1;
        }
    }

    fn on_halt(&mut self, node: NodeId, halt: Halt, cx: &mut Cx<'_>) {
        let was_ready = self.nodes[node.0 as usize].was_ready && self.removed != Some(node);
        let is_cut = self.scenario.volume(node).is_some_and(|volume| volume.is_cut());
        match halt {
            Halt::Version { .. } if !was_ready => self.restart(node, false, cx),
            // No session reports the entry version, so the node may have become ready meanwhile.
            Halt::Undecodable { cause, .. } if cause.starts_with(NEWER_ENTRIES_PREFIX) => {
                self.restart(node, false, cx);
            }
            Halt::Database(cause) if is_cut || cause.ends_with(disk::INJECTED) => {
                self.report.borrow_mut().disk_errors += 1;
                cx.note(format!("{node} stops: {cause}"));
                cx.restart(node, DOWNTIME);
            }
            Halt::Database(cause) => {
                let rule = if cause.contains(late_view::CHANGED) { "snapshot" } else { "database" };
                cx.violate(Violation::new(rule, format!("{node} stops: {cause}")));
            }
            halt => {
                let rule =
                    if matches!(halt, Halt::Replay { .. }) { "divergence" } else { "upgrade" };
                let detail = format!("{node} stops: {}", Failure::from(halt));
                cx.violate(Violation::new(rule, detail));
            }
        }
    }
}

fn next_id(request_count: &mut u64) -> RequestId {
    *request_count += 1;
    RequestId(OPERATOR_TIMER + *request_count)
}

impl Workload<Server> for Operator<'_> {
    fn start(&mut self, cx: &mut Cx<'_>) {
        if self.scenario.changes_members {
            // The last voter cannot be removed.
            let spare = self.scenario.spare;
            let has_one_voter = spare == NodeId(1) && self.scenario.has_learner();
            let removed = if has_one_voter { spare } else { self.any_node(cx) };
            self.changes = vec![Operation::Remove(removed), Operation::Add(spare, address(spare))];
        }
        if let Some(load) = &mut self.load {
            load.start(cx);
        }
        cx.set_timer(Duration::from_millis(400), OPERATOR_TIMER);
    }

    fn on_timer(&mut self, timer: u64, cx: &mut Cx<'_>) {
        if timer == LOAD_TIMER {
            return self.continue_load(cx);
        }
        if self.progress.is_some() {
            return cx.set_timer(LOAD_TICK, OPERATOR_TIMER);
        }

        if let Some(change) = self.changes.last().cloned()
            && self.open.is_none()
            && cx.choose(2) == 0
        {
            if let Operation::Remove(node) = change {
                self.removed = Some(node);
            }
            self.open = self.request(change, cx);
        }
        if let Some(previous) = self.scenario.previous {
            self.change_build(previous, cx);
        }
        self.use_controls(cx);

        if cx.is_healed() {
            if self.has_finished_changes() {
                self.probe(cx);
            }
        } else if self.load.is_none() {
            self.interfere(cx);
        }

        let pause = Duration::from_millis(1 + cx.choose(500));
        cx.set_timer(cx.pace(pause), OPERATOR_TIMER);
    }

    fn on_event(&mut self, node: NodeId, event: Event, cx: &mut Cx<'_>) {
        let state = &mut self.nodes[node.0 as usize];
        if let Some(controls) = &mut self.controls
            && let Err(violation) = controls.check(node, !state.is_old, &event)
        {
            cx.violate(violation);
        }

        if cx.is_healed() && matches!(event, Event::Ended(id, Ok(_)) if id.0 < OPERATOR_TIMER) {
            self.unfinished_clients.set(self.unfinished_clients.get().saturating_sub(1));
        }

        match event {
            Event::Ended(id, result) if self.open == Some((id, node)) => {
                self.open = None;
                if result.is_ok() {
                    self.changes.pop();
                    self.report.borrow_mut().membership_changes += 1;
                }
            }
            Event::Status(status) => {
                let loaded = status.snapshots_loaded.saturating_sub(state.snapshots_loaded);
                self.report.borrow_mut().snapshots_loaded += loaded;
                state.snapshots_loaded = status.snapshots_loaded;
                state.was_ready |= status.is_ready;
                self.active_version = self.active_version.max(status.version);
                self.entry_version = self.entry_version.max(status.entry_version);
                self.check_verdict(node, &status, cx);
            }
            Event::Halted(halt) => self.on_halt(node, halt, cx),
            Event::Ended(id, result) => {
                if self.flood.as_mut().is_some_and(|it| it.on_ended(node, id, &result, cx)) {
                    self.report.borrow_mut().overload_rejections += 1;
                }
                if let Some(check) = &mut self.progress {
                    check.on_response(id, probes::outcome(&result));
                }
                if let Some(timers) = self.probes.as_mut().and_then(|it| it.on_ended(id, result)) {
                    self.note_timers(&timers);
                }
            }
            Event::Applied(applied) => {
                if cx.process(node).is_some_and(|server| server.queued_len() > 0) {
                    self.report.borrow_mut().steps_with_queue += 1;
                }
                if let Some(load) = self.load.as_mut().filter(|_| !cx.is_healed()) {
                    load.on_applied(node, applied, cx);
                    if load.needs_write(node, cx) {
                        let id = next_id(&mut self.request_count);
                        cx.request(node, Request { id, operation: probes::rejected_write() });
                    }
                }
            }
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut Cx<'_>) {
        self.crash_volume(node, true, cx);
        self.open.take_if(|(_, target)| *target == node);
        if let Some(check) = &mut self.progress {
            check.on_crash();
        }
        if let Some(probes) = &mut self.probes {
            probes.on_crash(node);
        }
        if let Some(flood) = &mut self.flood {
            flood.on_crash();
        }
        let state = &mut self.nodes[node.0 as usize];
        (state.was_ready, state.snapshots_loaded) = (false, 0);
    }

    fn on_failed_start(&mut self, node: NodeId, error: &str, cx: &mut Cx<'_>) -> bool {
        let Some(volume) = self.scenario.volume(node) else {
            return false;
        };
        if volume.is_cut() || error.ends_with(disk::INJECTED) {
            self.crash_volume(node, false, cx);
            return true;
        }
        error.contains(STATE_BEHIND_LOG) && volume.undo_rollback()
    }

    fn on_restart(&mut self, node: NodeId, _: &mut Cx<'_>) {
        if let Some(volume) = self.scenario.volume(node) {
            volume.accept_rollback();
        }
    }

    fn on_heal(&mut self, cx: &mut Cx<'_>) {
        self.scenario.volumes.iter().for_each(|volume| volume.end_faults());
        self.progress = Some(progress::begin(cx));
        self.continue_load(cx);
    }

    fn reconfigure(&mut self, node: NodeId) -> Option<Settings> {
        let previous = self.scenario.previous.filter(|_| self.nodes[node.0 as usize].is_old);
        Some(self.scenario.settings(node, previous.unwrap_or(self.scenario.current)))
    }

    fn is_done(&self) -> bool {
        match self.scenario.flood_timeout() {
            Some(_) => self.flood.as_ref().is_some_and(Flood::is_over),
            None => self.probes.as_ref().is_some_and(Probes::is_done),
        }
    }
}
