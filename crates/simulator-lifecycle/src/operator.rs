//! The workload: a client, a process supervisor, and an operator who follows the guides.
//!
//! | phase | at each tick | ends |
//! |---|---|---|
//! | chaos | writes, restarts, sometimes an [action](actions), and sometimes the [repairs](repairs) | with the faults |
//! | recovery | restarts and the repairs | when every node votes, and then a write is acknowledged |

mod actions;
mod copies;
mod repairs;

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use simulator::{Workload, WorkloadContext};
use transport::{NodeId, RequestId, Time};

use crate::cluster::{Cluster, Options};
use crate::plan::{Action, RECOVERY_MAX, pick};
use crate::world::{Machine, Request, World};
use crate::{Command, Coverage, Event, Host, Operation, coverage};

const TICK: Duration = Duration::from_millis(100);

/// The most writes of a run. The last quarter is left for the checks after the faults.
pub const WRITES_MAX: u32 = 200;

/// When a client gives up.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(12);

/// How long a run continues without its guarantees, for the invariants that still apply.
const AFTERMATH: Duration = Duration::from_secs(5);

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
    /// The last move, if it was one of two nodes.
    double_move: Option<DoubleMove>,
    healed_at: Option<Time>,
    /// The counts of the clusters when all their nodes voted.
    final_counts: Option<Vec<u64>>,
    is_done: bool,
}

/// Two nodes that have moved at once. Only a third one can tell them each other's address.
struct DoubleMove {
    hosts: [NodeId; 2],
    /// The address that the first one had before.
    old_address: String,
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
    /// Configures the initial members, which start within a second of each other.
    fn deploy(&mut self) {
        self.world.coverage.count(coverage::RUN);
        let (by_name, count) = (self.world.plan.by_name, self.world.plan.initial_members);
        let options = Options { by_name, ..Options::default() };
        let cluster = Cluster { domain: "main", options, last_id: count, ..Cluster::default() };
        self.world.clusters.push(cluster);
        self.notebook.growth = self.world.plan.added_members;

        for (host, id) in self.world.hosts().zip((1..=count).map(NodeId)) {
            let address = self.new_address(0);
            self.world.clusters[0].options.list.push((id, address.clone()));
            self.enlist(host, 0, address);

            let machine = self.world.machine_mut(host);
            machine.id = (!by_name).then_some(id);
            machine.idle_ticks = self.cx.choose(10);
        }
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
        match self.notebook.healed_at {
            Some(healed_at) => self.check_recovery(healed_at),
            None => self.disturb(),
        }
    }

    /// The clusters that have hosts. The source of an import has none.
    fn live_clusters(&self) -> Vec<usize> {
        let clusters = 0..self.world.clusters.len();
        clusters.filter(|&cluster| !self.world.hosts_of(cluster).is_empty()).collect()
    }

    /// The routine work for a cluster.
    fn serve(&mut self, cluster: usize) {
        if !self.cx.is_healed()
            && self.notebook.writes < WRITES_MAX / 4 * 3
            && self.cx.choose(3) == 1
        {
            self.notebook.writes += 1;
            self.request(cluster, Operation::Write);
        }
        let history = &self.world.clusters[cluster];
        if history.exemption.is_some() || !history.is_founded() && !history.imports {
            return;
        }

        self.world.check_replacements(cluster);
        if self.notebook.growth > 0 && self.join(cluster) {
            self.notebook.growth -= 1;
        }
        self.state_cluster_id(cluster);
        self.admit_nodes(cluster);
        if self.cx.is_healed() || self.cx.choose(12) == 1 {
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
            let clusters = self.live_clusters();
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

    /// Ends the run once all clusters have recovered, or have no reason to.
    fn check_recovery(&mut self, healed_at: Time) {
        let waited = self.cx.now().since(healed_at);
        let mut clusters = self.live_clusters();
        let count = clusters.len();
        clusters.retain(|&cluster| self.world.clusters[cluster].exemption.is_none());
        let unexempted = clusters.len();
        clusters.retain(|&cluster| self.world.has_intact_majority(cluster, &[]));

        let newest = |cluster: &Cluster| cluster.writes.newest;
        let unsettled = clusters.iter().copied().find(|&cluster| !self.is_settled(cluster));
        // An import that began during the faults may add a cluster after them.
        let counted = self.notebook.final_counts.as_ref().map(Vec::len);
        if unsettled.is_none() && counted != Some(self.world.clusters.len()) {
            self.notebook.final_counts = Some(self.world.clusters.iter().map(newest).collect());
        }
        let lacks_write = |&cluster: &usize| {
            let before = self.notebook.final_counts.as_ref().and_then(|it| it.get(cluster));
            before.is_none_or(|&before| newest(&self.world.clusters[cluster]) == before)
        };

        match unsettled.or_else(|| clusters.iter().copied().find(lacks_write)) {
            None if clusters.len() < count && waited < AFTERMATH => {}
            None => {
                self.notebook.is_done = true;
                if clusters.len() == count {
                    self.world.coverage.count(coverage::RECOVERED);
                } else if clusters.len() < unexempted {
                    self.world.coverage.count(coverage::QUORUM_LOST);
                }
            }
            Some(cluster) if waited > RECOVERY_MAX => self.report_failure(cluster),
            Some(cluster) if self.is_settled(cluster) => self.order(cluster, Operation::Write),
            Some(_) => {}
        }
    }

    fn report_failure(&mut self, cluster: usize) {
        let (seconds, state) = (RECOVERY_MAX.as_secs(), self.world.describe(cluster));
        let rivals = self.world.hosts_where(|it| it.cluster == Some(cluster) && it.volume.is_rival);
        let (rule, what) = match rivals.first() {
            Some(host) => ("second-cluster", format!("{host} still runs a second cluster")),
            None if self.is_settled(cluster) => ("rejoin", "no write succeeds".to_owned()),
            None => ("rejoin", "not every node is a ready voter".to_owned()),
        };
        self.world.violate(rule, format!("{seconds} s after the last fault, {what}\n{state}"));
    }

    /// Whether the nodes of a cluster are its members, and all are ready voters.
    fn is_settled(&self, cluster: usize) -> bool {
        let history = &self.world.clusters[cluster];
        let votes = |host| {
            let machine = self.world.machine(host);
            let is_current =
                machine.process.as_ref().is_some_and(|it| it.options == history.options);
            let is_voter = machine.node().is_some_and(|node| history.has_voter(node));
            is_current && is_voter && machine.is_ready() && !machine.volume.is_rival
        };
        self.world.is_healthy(cluster) && self.world.hosts_of(cluster).into_iter().all(votes)
    }

    /// Sends a request to a host of a cluster that runs or starts. The operator knows the members,
    /// and a client does not.
    fn request(&mut self, cluster: usize, operation: Operation) {
        let history = &self.world.clusters[cluster];
        let hosts = self.world.hosts_where(|machine| {
            let is_voter = machine.node().is_some_and(|node| history.has_voter(node));
            let is_importer = history.imports && history.options.lists(&machine.address);
            let is_member = is_importer || is_voter && machine.volume.is_intact();
            let runs = machine.process.is_some() || machine.idle_ticks == 0;
            machine.cluster == Some(cluster) && runs && (is_member || operation == Operation::Write)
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
    }
}

impl fmt::Debug for Operator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Operator").finish_non_exhaustive()
    }
}
