//! The simulated operator: leadership transfers, membership changes, upgrades and rollbacks.
//!
//! It acts at random while there are faults, and completes its work afterwards. It also watches
//! for nodes that halt. Two halts are legitimate: one after an injected disk error, and that of an
//! old build which started too late to hold a new version back.

use std::cell::RefCell;
use std::path::Path;
use std::time::Duration;

use simulator::{OPERATOR_TIMER, Violation, Workload, WorkloadContext};
use transport::{NodeId, RequestId};

use super::{Report, disk, empty_directory};
use crate::Failure;
use crate::application::Build;
use crate::entry::ENTRY_VERSION_FIRST;
use crate::error::Halt;
use crate::machine::Location;
use crate::server::{Event, Limits, Operation, Request, Server, Settings};

const INITIAL_MEMBERS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const SPARE: NodeId = NodeId(3);
const DOWNTIME: Duration = Duration::from_millis(20);

type Cx<'a> = WorkloadContext<'a, Server>;

#[derive(Clone, Copy)]
pub(super) struct Scenario<'a> {
    pub(super) current: Build,
    pub(super) previous: Option<Build>,
    pub(super) has_retries: bool,
    pub(super) changes_members: bool,
    /// The limit of the key table, in a run without retries.
    pub(super) key_bytes_max: u64,
    /// The parent of the nodes' data directories, for a state on disk.
    pub(super) directory: Option<&'a Path>,
}

impl Scenario<'_> {
    pub(super) fn nodes(&self) -> u32 {
        3 + u32::from(self.changes_members)
    }

    /// Prepares the first start of a node in a run.
    pub(super) fn first(&self, node: NodeId) -> Settings {
        if let Some(directory) = self.directory {
            empty_directory(&directory.join(node.to_string()));
        }
        self.settings(node, self.previous.unwrap_or(self.current))
    }

    fn settings(&self, node: NodeId, build: Build) -> Settings {
        let raft = match node {
            SPARE => raft_core::Config::joining(node),
            _ => raft_core::Config::new(node, INITIAL_MEMBERS),
        };
        // Without kept entries, a follower that lags behind a snapshot receives it.
        let raft = raft.expect("three distinct voters are valid").kept_bytes_max(0);
        let timeout = Duration::from_secs(1);
        let mut limits = Limits { timeout, snapshot_entries: 8, ..Limits::default() };
        // A key that a client repeats must outlast the run.
        if !self.has_retries {
            limits.key_window = Duration::from_millis(500);
            limits.key_bytes_max = self.key_bytes_max;
        }
        Settings {
            build,
            raft,
            address: address(node),
            limits,
            location: self.location(node),
            restore: None,
        }
    }

    fn location(&self, node: NodeId) -> Location {
        let data = self.directory.map(|directory| directory.join(node.to_string()));
        Location::new(&data.unwrap_or_default(), false)
    }
}

fn address(node: NodeId) -> String {
    format!("{node}:1")
}

pub(super) struct Operator<'a> {
    scenario: Scenario<'a>,
    report: &'a RefCell<Report>,
    nodes: Vec<NodeState>,
    /// The membership changes that remain, last first.
    changes: Vec<Operation>,
    /// The request for the next change, and its node.
    open: Option<(RequestId, NodeId)>,
    removed: Option<NodeId>,
    request_count: u64,
    /// The newest version that any node has reported in force.
    in_force: u32,
    entry_version: u32,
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
    pub(super) fn new(scenario: Scenario<'a>, report: &'a RefCell<Report>) -> Self {
        let node = NodeState { is_old: scenario.previous.is_some(), ..NodeState::default() };
        Self {
            scenario,
            report,
            nodes: vec![node; scenario.nodes() as usize],
            changes: Vec::new(),
            open: None,
            removed: None,
            request_count: 0,
            in_force: 1,
            entry_version: ENTRY_VERSION_FIRST,
        }
    }

    fn any_node(&self, cx: &mut Cx<'_>) -> NodeId {
        NodeId(cx.choose(self.nodes.len() as u64) as u32)
    }

    fn request(&mut self, operation: Operation, cx: &mut Cx<'_>) -> Option<(RequestId, NodeId)> {
        self.request_count += 1;
        let (id, node) = (RequestId(OPERATOR_TIMER + self.request_count), self.any_node(cx));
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
        let can_roll_back = self.in_force <= previous.version
            && self.entry_version <= previous.entry_versions.supported;
        if self.nodes[node.0 as usize].is_old {
            self.restart(node, false, cx);
        } else if !cx.is_healed() && can_roll_back && cx.choose(3) == 1 {
            self.restart(node, true, cx);
        }
    }

    fn on_halt(&mut self, node: NodeId, halt: Halt, cx: &mut Cx<'_>) {
        let was_ready = self.nodes[node.0 as usize].was_ready && self.removed != Some(node);
        match halt {
            Halt::Version { .. } if !was_ready => self.restart(node, false, cx),
            // No session reports the entry version, so the node may have become ready meanwhile.
            Halt::Undecodable { cause, .. } if cause.starts_with("entry version") => {
                self.restart(node, false, cx);
            }
            Halt::Database(cause) if cause.ends_with(disk::INJECTED) => {
                self.report.borrow_mut().disk_errors += 1;
                cx.note(format!("{node} stops: {cause}"));
                cx.restart(node, DOWNTIME);
            }
            Halt::Database(cause) => {
                cx.violate(Violation::new("database", format!("{node} stops: {cause}")));
            }
            halt => {
                let detail = format!("{node} stops: {}", Failure::from(halt));
                cx.violate(Violation::new("upgrade", detail));
            }
        }
    }
}

impl Workload<Server> for Operator<'_> {
    fn start(&mut self, cx: &mut Cx<'_>) {
        if self.scenario.changes_members {
            let removed = self.any_node(cx);
            self.changes = vec![Operation::Remove(removed), Operation::Add(SPARE, address(SPARE))];
        }
        cx.set_timer(Duration::from_millis(400), OPERATOR_TIMER);
    }

    fn on_timer(&mut self, _: u64, cx: &mut Cx<'_>) {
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
        if !cx.is_healed() && cx.choose(4) == 1 {
            self.request(Operation::StepDown, cx);
        }
        if self.scenario.directory.is_some() && !cx.is_healed() && cx.choose(4) == 1 {
            let location = self.scenario.location(self.any_node(cx));
            disk::inject_error(&location).expect("the temporary directory is writable");
        }
        let pause = Duration::from_millis(1 + cx.choose(500));
        cx.set_timer(pause, OPERATOR_TIMER);
    }

    fn on_event(&mut self, node: NodeId, event: Event, cx: &mut Cx<'_>) {
        let state = &mut self.nodes[node.0 as usize];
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
                self.in_force = self.in_force.max(status.version);
                self.entry_version = self.entry_version.max(status.entry_version);
            }
            Event::Halted(halt) => self.on_halt(node, halt, cx),
            Event::Ended(..) | Event::Applied(_) => {}
        }
    }

    fn on_crash(&mut self, node: NodeId, _: &mut Cx<'_>) {
        self.open.take_if(|(_, asked)| *asked == node);
        let state = &mut self.nodes[node.0 as usize];
        (state.was_ready, state.snapshots_loaded) = (false, 0);
    }

    fn reconfigure(&mut self, node: NodeId) -> Option<Settings> {
        let previous = self.scenario.previous.filter(|_| self.nodes[node.0 as usize].is_old);
        Some(self.scenario.settings(node, previous.unwrap_or(self.scenario.current)))
    }

    fn is_done(&self) -> bool {
        let current = self.scenario.current;
        self.changes.is_empty()
            && self.in_force == current.version
            && self.entry_version == current.entry_versions.supported
    }
}
