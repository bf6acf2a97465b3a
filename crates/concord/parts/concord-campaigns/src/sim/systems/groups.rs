//! Simulated system for `transport::groups`: several journals on each node, in one shared log.
//!
//! | rule | holds if |
//! |---|---|
//! | `group-recovery` | a group recovers every value that it has reported, in order, so a node that has lost such a value with its disk stays out |
//! | `group-isolation` | a group stores only its own values, and a copy only after its origin has reported the value |
//! | `group-closed` | a closed group never runs or opens again |
//! | `bounded-log` | the size of the shared log is proportional to that of its live and unsynced records |

mod journal;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use concord_harness::case::Case;
use concord_harness::clients::paced;
use concord_harness::commands::{Commands, Drawn};
use concord_harness::disks::{EmptyLogs, WipedDisks};
use concord_harness::limits::pick;
use concord_harness::situations::Situations;
use concord_harness::system::{About, SeedRun, System, faults_and_lost_disks};
use concord_harness::tally::Tally;
use serde::{Deserialize, Serialize};
use simulator::{Cluster, FaultSet, Observer, Outcome, Violation, Workload, WorkloadContext};
use transport::environment::Choose;
use transport::groups::{Config, Event, GroupId, Request};
use transport::{NodeId, Process};

use self::journal::{Journal, JournalConfig, Node, Report};
use crate::error::TestbedError;

/// The number of groups on each node. A value belongs to group `value % GROUPS`.
const GROUPS: u64 = 4;
/// The size that `Groups` assumes for a record.
const RECORD_BYTES: usize = 32;

const STAYS_OUT: &str = "node that stays out";
const OPENS_ON_DEMAND: &str = "group opened on demand";

type Cx<'a> = WorkloadContext<'a, Node>;

/// Process groups with a shared log.
pub(crate) struct ProcessGroups;

/// The node limits.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    /// The number of records at which the shared log is compacted.
    log_records: usize,
    /// The number of values between two checkpoints of a journal.
    checkpoint_values: usize,
    /// The number of groups that are not listed, and open on demand.
    #[serde(default)]
    unlisted_groups: u64,
}

impl System for ProcessGroups {
    type Process = Node;
    type Limits = Limits;
    type Clients = Clients;
    type Invariants = LogBound;

    const ABOUT: About = About {
        name: "groups",
        what: "several processes on each node, with one shared log",
        promise: "each group recovers as from a log of its own; a closed group stays closed; the log is bounded",
        checked: "each recovery against the values reported before; the size of the log after each fsync",
        crates: &["transport"],
        assumes: "",
        gives_up: None,
    };

    const SEEDS: u64 = 300;
    const SITUATIONS: &[&str] = &[STAYS_OUT, OPENS_ON_DEMAND];
    const EMPTY_LOGS: EmptyLogs = EmptyLogs::StayOut;

    fn faults() -> FaultSet {
        faults_and_lost_disks()
    }

    fn limits(choices: &mut impl Choose) -> Limits {
        Limits {
            log_records: pick(choices, [32, 8, 1]),
            checkpoint_values: pick(choices, [8, 3, 1]),
            unlisted_groups: pick(choices, [0, GROUPS / 2, GROUPS]),
        }
    }

    fn config(
        limits: &Limits,
        id: NodeId,
        nodes: &[NodeId],
    ) -> Result<Config<Journal>, TestbedError> {
        let journal = JournalConfig {
            peer: NodeId((id.0 + 1) % nodes.len() as u32),
            checkpoint_values: limits.checkpoint_values,
        };
        let listed = (limits.unlisted_groups..GROUPS).map(|group| (GroupId(group), journal));
        Ok(Config::new(id, nodes.iter().copied())
            .groups(listed)
            .on_demand(move |_| Some(journal))
            .log_bytes(limits.log_records.saturating_mul(RECORD_BYTES)))
    }

    fn players(case: &Case, limits: &Limits) -> (Clients, LogBound) {
        let bound = LogBound { limits: *limits, unsynced_max: vec![0; case.nodes as usize] };
        let pause_ns = Case { clients: 1, ..*case }.pause_ns(Self::CHAOS);
        let unlisted_groups = limits.unlisted_groups;
        (
            Clients { remaining: case.operations, pause_ns, unlisted_groups, ..Clients::default() },
            bound,
        )
    }

    fn verdict(outcome: Outcome, clients: Clients, _: LogBound) -> SeedRun {
        let mut situations = clients.situations;
        situations.add("group closed", clients.closed.len() as u64);
        SeedRun::new(outcome, clients.tally, situations)
    }
}

/// The bound on the shared log that `transport/src/groups/log.rs` derives, in records.
pub(crate) struct LogBound {
    limits: Limits,
    /// For each node, the peak number of records waiting for an fsync.
    unsynced_max: Vec<usize>,
}

impl Observer<Node> for LogBound {
    fn after_step(&mut self, node: NodeId, cluster: &Cluster<'_, Node>) -> Result<(), Violation> {
        let unsynced_max = &mut self.unsynced_max[node.0 as usize];
        *unsynced_max = cluster.unsynced(node).max(*unsynced_max);
        // The checkpoint that frees the log may be among the waiting records.
        if cluster.unsynced(node) > 0 {
            return Ok(());
        }

        // A journal's live records are its checkpoint, the preceding value and all later values.
        // The node adds its list of nodes.
        let live = (self.limits.checkpoint_values as u128 + 2) * u128::from(GROUPS) + 1;
        let configured = self.limits.log_records as u128;
        let unsynced = *unsynced_max as u128;
        let threshold = configured.max(2 * (live + unsynced));
        let records_max = 4 * threshold / 3 + 4 * unsynced + configured / 4 + 1;

        let records = cluster.durable(node).len();
        if records as u128 <= records_max {
            return Ok(());
        }
        let detail = format!(
            "the log of {node} has {records} records, but {live} live and {unsynced} unsynced ones \
             allow {records_max}"
        );
        Err(Violation::new("bounded-log", detail))
    }
}

/// An open-loop workload, and the reports of all journals.
#[derive(Default)]
pub(crate) struct Clients {
    /// The operations that have yet to begin.
    remaining: u64,
    /// The mean time between two operations.
    pause_ns: u64,
    unlisted_groups: u64,
    commands: Commands,
    journals: BTreeMap<(NodeId, GroupId), Vec<u64>>,
    /// The values that their origin node has reported.
    reported: BTreeSet<u64>,
    closed: BTreeSet<(NodeId, GroupId)>,
    wiped: WipedDisks,
    situations: Situations,
    tally: Tally,
    is_done: bool,
}

impl Clients {
    fn check(&mut self, node: NodeId, group: GroupId, report: Report) -> Result<(), Violation> {
        let is_first = !self.journals.contains_key(&(node, group));
        self.situations.add(OPENS_ON_DEMAND, (is_first && group.0 < self.unlisted_groups).into());

        let journal = self.journals.entry((node, group)).or_default();
        match report {
            Report::Recovered(values) if values.starts_with(journal) => *journal = values,
            Report::Recovered(values) => {
                let detail =
                    format!("{group} of {node} reported {journal:?}, and recovers {values:?}");
                return Err(Violation::new("group-recovery", detail));
            }
            Report::Appended(value) => {
                self.tally.ok += 1;
                self.reported.insert(value);
                journal.push(value);
            }
            Report::Copied(value) if self.reported.contains(&value) => journal.push(value),
            Report::Copied(value) => {
                let detail = format!("{node} has a copy of {value} before it is durable");
                return Err(Violation::new("group-isolation", detail));
            }
        }

        if journal.iter().any(|value| value % GROUPS != group.0) {
            let detail = format!("{group} of {node} has values of another group: {journal:?}");
            return Err(Violation::new("group-isolation", detail));
        }
        Ok(())
    }
}

impl Workload<Node> for Clients {
    fn start(&mut self, cx: &mut Cx<'_>) {
        cx.set_timer(Duration::ZERO, 0);
    }

    fn on_timer(&mut self, _: u64, cx: &mut Cx<'_>) {
        self.is_done = cx.is_healed();
        if self.is_done {
            return;
        }

        let pause = Duration::from_nanos(self.pause_ns.saturating_mul(2).max(1));
        let pause = pause.saturating_sub(Duration::from_nanos(cx.choose(self.pause_ns * 2)));
        cx.set_timer(paced(pause, cx), 0);
        let Some(remaining) = self.remaining.checked_sub(1) else {
            return;
        };
        self.remaining = remaining;

        // Skew the load towards a few groups, so that compaction has to move the records of idle
        // groups.
        let Drawn { kind, key: node } = self.commands.draw(GROUPS, cx.nodes().count() as u64, cx);
        let (node, group) = (NodeId(node as u32), GroupId(kind));
        let request = match cx.choose(50) {
            49 => Request::Close { group },
            48 => {
                Request::Open { group, config: JournalConfig { peer: node, checkpoint_values: 1 } }
            }
            _ => Request::Ask { group, request: remaining * GROUPS + group.0 },
        };
        self.tally.failed += u64::from(!cx.request(node, request));
    }

    fn on_event(&mut self, node: NodeId, event: <Node as Process>::Event, cx: &mut Cx<'_>) {
        match event {
            Event::Told { group, .. } | Event::Opened { group }
                if self.closed.contains(&(node, group)) =>
            {
                cx.violate(Violation::new("group-closed", format!("{node} runs {group} again")));
            }
            Event::Told { group, event } => {
                if let Err(violation) = self.check(node, group, event) {
                    cx.violate(violation);
                }
            }
            Event::Closed { group } => drop(self.closed.insert((node, group))),
            Event::Absent { .. } => self.tally.failed += 1,
            Event::DiskLost if self.wiped.contains(node) => self.situations.add(STAYS_OUT, 1),
            Event::DiskLost => {
                let detail = format!("{node} stays out, although it has kept its disk");
                cx.violate(Violation::new("group-recovery", detail));
            }
            _ => {}
        }
    }

    /// Journals have no quorums, so one initial node suffices.
    fn replace_disk(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, Node>,
    ) -> Option<Config<Journal>> {
        self.wiped.wipe(node, cluster, |has_disk| cluster.nodes().any(|node| has_disk(&node)))
    }

    fn is_done(&self) -> bool {
        self.is_done
    }
}
