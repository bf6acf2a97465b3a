//! The workload: a client, a process supervisor, and an operator who follows the guides.
//!
//! | phase | at each tick | ends |
//! |---|---|---|
//! | chaos | writes, restarts, sometimes an [action](actions), and sometimes the [repairs](repairs) | with the faults |
//! | or a [script] | writes, restarts, and the next step when it is due | after its last step |
//! | [recovery] | restarts and the repairs | when every node of every cluster serves |

mod actions;
mod addresses;
mod copies;
mod recovery;
mod repairs;
mod script;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use simulator::{Workload, WorkloadContext};
use transport::{NodeId, RequestId, Time};

use crate::cluster::{Cluster, Options};
use crate::plan::{Action, pick};
use crate::world::{Machine, Request, World};
use crate::{Backup, Command, Coverage, Event, Host, Operation, coverage};

const TICK: Duration = Duration::from_millis(100);

/// The most writes of a run. The last quarter is left for the checks after the faults.
pub const WRITES_MAX: u32 = 200;

/// When a client gives up.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(12);

/// The position of the first cluster.
const ORIGINAL: usize = 0;

/// The downtime of a node that only the operator starts again, at the latest after the faults.
const UNTIL_STARTED: u64 = u64::MAX;

type Cx<'a> = WorkloadContext<'a, Host>;

/// The workload of a [`Simulation`](crate::Simulation).
pub struct Operator {
    world: Rc<RefCell<World>>,
    notebook: Notebook,
}

/// The operator's memory.
#[derive(Default)]
struct Notebook {
    request_count: u64,
    writes: u32,
    address_count: u32,
    /// The nodes that are still to be added after the first start.
    growth: u32,
    /// The full disks, and when each gets room.
    full_disks: Vec<(NodeId, Time)>,
    /// Whether it waits for a joining node, in order to remove it.
    removes_joiner: bool,
    /// The host whose database will be imported, and the step that is next.
    import: Option<(NodeId, copies::ImportStep)>,
    /// The last time at which a node has moved.
    moved_at: Option<Time>,
    takeover: Option<addresses::Takeover>,
    script: Option<script::Script>,
    healed_at: Option<Time>,
    /// The counts of the clusters when all their nodes voted.
    final_counts: BTreeMap<usize, u64>,
    is_done: bool,
}

/// One tick.
struct Shift<'a, 'b> {
    world: &'a mut World,
    notebook: &'a mut Notebook,
    cx: &'a mut Cx<'b>,
}

impl Operator {
    pub(crate) fn new(world: Rc<RefCell<World>>) -> Self {
        Self { world, notebook: Notebook::default() }
    }

    /// The coverage of the run so far.
    #[must_use]
    pub fn coverage(&self) -> Coverage {
        self.world.borrow().coverage.clone()
    }

    fn work(&mut self, cx: &mut Cx<'_>, task: impl FnOnce(&mut Shift<'_, '_>)) {
        let world = &mut *self.world.borrow_mut();
        task(&mut Shift { world, notebook: &mut self.notebook, cx });

        world.notes.drain(..).for_each(|note| cx.note(note));
        if let Some(violation) = world.violation.take() {
            cx.violate(violation);
        }
    }
}

impl Workload<Host> for Operator {
    fn start(&mut self, cx: &mut Cx<'_>) {
        self.work(cx, |shift| shift.deploy());
        cx.set_timer(Duration::ZERO, 0);
    }

    fn on_timer(&mut self, _: u64, cx: &mut Cx<'_>) {
        self.work(cx, |shift| shift.tick());
        cx.set_timer(TICK, 0);
    }

    fn on_event(&mut self, _: NodeId, event: Event, cx: &mut Cx<'_>) {
        match event {
            Event::Note(note) => cx.note(note),
            Event::Violation => self.work(cx, |_| {}),
        }
    }

    fn on_crash(&mut self, host: NodeId, cx: &mut Cx<'_>) {
        self.work(cx, |shift| shift.world.crash(host));
    }

    fn on_heal(&mut self, cx: &mut Cx<'_>) {
        self.notebook.healed_at = Some(cx.now());
        for machine in &mut self.world.borrow_mut().machines {
            machine.idle_ticks = 0;
        }
    }

    fn is_done(&self) -> bool {
        self.notebook.is_done
    }
}

impl Shift<'_, '_> {
    /// Sets up the original cluster.
    fn deploy(&mut self) {
        self.world.coverage.count(coverage::RUN);
        self.world.clusters.push(Cluster { domain: "main", ..Cluster::default() });
        let plan = self.world.plan.clone();
        self.notebook.growth = plan.added_members;
        self.notebook.script = plan.sequence.as_ref().map(script::Script::new);
        if self.draws_backups() {
            self.world.clusters[ORIGINAL].restore = pick(self.cx, &Backup::CHOICES);
        }

        let hosts: Vec<NodeId> = (0..plan.initial_members).map(NodeId).collect();
        let list =
            (1..=plan.initial_members).map(|id| (NodeId(id), self.new_address(ORIGINAL))).collect();
        self.set_up(ORIGINAL, &hosts, list);

        for host in hosts {
            if plan.sequence.as_ref().is_some_and(|sequence| sequence.is_founding) {
                self.world.machine_mut(host).idle_ticks = UNTIL_STARTED;
            } else if self.draws_backups() && self.cx.choose(3) == 1 {
                self.world.machine_mut(host).restore = pick(self.cx, &Backup::CHOICES);
            }
        }
    }

    /// Configures spare hosts as the initial members, which start within a second of each other.
    fn set_up(&mut self, cluster: usize, hosts: &[NodeId], list: Vec<(NodeId, String)>) {
        let by_name = self.world.plan.by_name;
        let restore = self.world.clusters[cluster].restore;
        for (&host, (id, address)) in hosts.iter().zip(&list) {
            self.enlist(host, cluster, address.clone());
            self.world.clusters[cluster].last_id = id.0;

            let machine = self.world.machine_mut(host);
            machine.id = (!by_name).then_some(*id);
            machine.restore = restore;
            machine.idle_ticks = self.cx.choose(10);
        }
        self.world.clusters[cluster].options = Options { by_name, list, cluster_id: None };
    }

    fn draws_backups(&self) -> bool {
        self.world.program.restores() && self.world.plan.actions.contains(&Action::Restore)
    }

    /// Whether the faults ended more than so long ago.
    fn has_waited(&self, duration: Duration) -> bool {
        self.notebook.healed_at.is_some_and(|at| self.cx.now().since(at) > duration)
    }

    fn tick(&mut self) {
        let (now, is_healed) = (self.cx.now(), self.cx.is_healed());
        self.world.abandon_requests(|request| request.sent + REQUEST_TIMEOUT < now);
        for (host, _) in self.notebook.full_disks.extract_if(.., |it| is_healed || it.1 <= now) {
            self.world.machine_mut(host).volume.is_full = false;
            self.world.note(format!("the disk of {host} has room again"));
        }

        self.continue_import();
        self.supervise();
        for cluster in self.live_clusters() {
            self.serve(cluster);
        }
        if self.notebook.healed_at.is_some() {
            return self.check_recovery();
        }

        self.continue_takeover();
        if let Some(mut script) = self.notebook.script.take() {
            self.follow(&mut script);
            self.notebook.script = Some(script);
        } else {
            self.disturb();
        }
    }

    /// The clusters that have hosts. The source of an import has none.
    fn live_clusters(&self) -> Vec<usize> {
        let clusters = 0..self.world.clusters.len();
        clusters.filter(|&cluster| !self.world.hosts_of(cluster).is_empty()).collect()
    }

    /// The routine work for a cluster.
    fn serve(&mut self, cluster: usize) {
        // A cluster without a write gets one even from the last quarter, when it is able to serve.
        let has_budget = self.notebook.writes < WRITES_MAX / 4 * 3
            || self.world.clusters[cluster].writes.newest == 0 && self.is_settled(cluster);
        let ticks_per_read = if self.notebook.script.is_some() { 12 } else { 6 };
        match self.cx.choose(ticks_per_read) {
            1 | 2 if has_budget && !self.cx.is_healed() => {
                self.notebook.writes += 1;
                self.request(cluster, Operation::Write);
            }
            3 => self.request(cluster, Operation::Read),
            _ => {}
        }

        let repairs =
            self.cx.is_healed() || self.notebook.script.is_none() && self.cx.choose(12) == 1;
        let history = &self.world.clusters[cluster];
        if history.exemption.is_some() {
            return;
        }
        if !history.is_founded() && !history.imports {
            if repairs {
                self.repair_founding(cluster);
            }
            return;
        }

        self.world.check_replacements(cluster);
        if cluster == ORIGINAL && self.notebook.growth > 0 && self.join(cluster).is_some() {
            self.notebook.growth -= 1;
        }
        self.continue_replacements(cluster);
        self.state_cluster_id(cluster);
        self.admit_nodes(cluster);
        if repairs {
            self.repair(cluster);
        }
    }

    fn disturb(&mut self) {
        let plan = &self.world.plan;
        let ticks_per_action = plan.action_interval_ms / TICK.as_millis() as u64;
        if plan.actions.contains(&Action::RollBack) && self.cx.choose(30) == 1 {
            self.back_up();
        }
        if self.notebook.removes_joiner {
            self.remove_joiner();
        }

        if !self.world.plan.actions.is_empty() && self.cx.choose(ticks_per_action) == 1 {
            let action = pick(self.cx, &self.world.plan.actions);
            let mut clusters = self.live_clusters();
            clusters.retain(|&cluster| !self.world.clusters[cluster].is_foreign);
            let cluster = pick(self.cx, &clusters);
            self.act(action, cluster);
        }
    }

    /// Starts the processes that have exited, as systemd or a kubelet does.
    fn supervise(&mut self) {
        for host in self.world.hosts_where(|it| it.cluster.is_some() && it.process.is_none()) {
            let machine = self.world.machine_mut(host);
            machine.idle_ticks = machine.idle_ticks.saturating_sub(1);
            if self.world.may_start(host) {
                self.cx.request(host, Command::Start);
            }
        }
    }

    /// Sends a request to a host of a cluster that runs or starts. The operator knows the members,
    /// and a client does not.
    fn request(&mut self, cluster: usize, operation: Operation) {
        let history = &self.world.clusters[cluster];
        let is_of_client = matches!(operation, Operation::Write | Operation::Read);
        let hosts = self.world.hosts_where(|machine| {
            let is_voter = machine.node().is_some_and(|node| history.has_voter(node));
            let is_importer = history.imports && history.options.lists(&machine.address);
            let is_member = is_importer || is_voter && machine.volume.is_intact();
            let runs = machine.process.is_some() || machine.idle_ticks == 0;
            machine.cluster == Some(cluster) && runs && (is_member || is_of_client)
        });
        if !hosts.is_empty() {
            let host = pick(self.cx, &hosts);
            self.request_at(host, operation);
        }
    }

    fn request_at(&mut self, host: NodeId, operation: Operation) {
        self.notebook.request_count += 1;
        let (id, cluster) = (RequestId(self.notebook.request_count), self.world.cluster_of(host));
        if !self.cx.request(host, Command::Request(id, operation.clone())) {
            return;
        }

        let history = &mut self.world.clusters[cluster];
        match &operation {
            Operation::Write => history.writes.possible += 1,
            Operation::Add(node, _) | Operation::Promote(node, _) => {
                history.orders.entry(*node).or_default().additions += 1;
            }
            Operation::Remove(node) => history.orders.entry(*node).or_default().removals += 1,
            Operation::Read | Operation::Reserve(_) | Operation::HandOver => {}
        }
        let (sent, count_before) = (self.cx.now(), history.writes.newest);
        self.world.requests.insert(id, Request { host, cluster, operation, sent, count_before });
    }

    /// Sends a request, unless the same one is open.
    fn order(&mut self, cluster: usize, operation: Operation) {
        let mut open = self.world.requests.values();
        if !open.any(|request| request.cluster == cluster && request.operation == operation) {
            self.request(cluster, operation);
        }
    }

    fn new_address(&mut self, cluster: usize) -> String {
        self.notebook.address_count += 1;
        let (domain, ports) = (self.world.clusters[cluster].domain, self.world.program.ports());
        format!("db{}.{domain}:{ports}", self.notebook.address_count)
    }

    /// Gives a spare host an address and an empty data directory.
    fn enlist(&mut self, host: NodeId, cluster: usize, address: String) {
        let volume = self.world.empty_volume(cluster);
        let machine = self.world.machine_mut(host);
        machine.cluster = Some(cluster);
        machine.address = address;
        machine.volume = volume;
    }

    fn kill(&mut self, host: NodeId) {
        if self.world.machine(host).process.is_some() {
            self.world.kill(host);
            self.cx.request(host, Command::Flush);
        }
    }

    /// Makes a host a spare.
    fn retire(&mut self, host: NodeId) {
        self.world.note(format!("the operator retires {}", self.world.name(host)));
        self.kill(host);
        *self.world.machine_mut(host) = Machine::default();
        for machine in &mut self.world.machines {
            machine.successor.take_if(|successor| *successor == host);
        }
    }
}

impl fmt::Debug for Operator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Operator").finish_non_exhaustive()
    }
}
