//! The workload: a client, a process supervisor, and an operator who follows the runbooks.
//!
//! | phase | at each tick | ends |
//! |---|---|---|
//! | chaos | writes, restarts, sometimes an [action](actions), and sometimes the [repairs](repairs) | when the faults end |
//! | [script], instead of chaos | writes, restarts, and the next step when it is due | after its last step |
//! | [recovery] | restarts and the repairs | when every node of every cluster serves requests |

mod actions;
mod addresses;
mod copies;
mod forced_recovery;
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
use crate::environment::{Environment, Request};
use crate::plan::{Action, pick};
use crate::{Backup, Command, Coverage, Event, Host, Operation, coverage};

const TICK: Duration = Duration::from_millis(100);

/// The maximum number of writes per run. The last quarter is reserved for the final checks.
pub const WRITES_MAX: u32 = 200;

/// How long a client waits for a response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(12);

/// The index of the original cluster.
const ORIGINAL: usize = 0;

/// The downtime of a node that stays down until the operator starts it or the faults end.
const UNTIL_STARTED: u64 = u64::MAX;

type Cx<'a> = WorkloadContext<'a, Host>;

/// The workload of a [`Simulation`](crate::Simulation).
pub struct Operator {
    env: Rc<RefCell<Environment>>,
    state: OperatorState,
}

/// The operator's state between ticks.
#[derive(Default)]
struct OperatorState {
    request_count: u64,
    writes: u32,
    address_count: u32,
    /// The number of nodes that remain to be added after the first start.
    nodes_to_add: u32,
    /// The full disks, each with the time at which space is freed.
    full_disks: Vec<(NodeId, Time)>,
    /// Whether the operator is waiting for a joining node in order to remove it.
    removes_joiner: bool,
    /// The host whose database will be imported, and the next step of the import.
    import: Option<(NodeId, copies::ImportStep)>,
    /// The time of the last address change.
    moved_at: Option<Time>,
    takeover: Option<addresses::Takeover>,
    script: Option<script::Script>,
    healed_at: Option<Time>,
    /// The write count of each cluster at the time when all its nodes had become voters.
    final_counts: BTreeMap<usize, u64>,
    is_done: bool,
}

/// The context of one operator tick.
struct OperatorContext<'a, 'b> {
    env: &'a mut Environment,
    state: &'a mut OperatorState,
    cx: &'a mut Cx<'b>,
}

impl Operator {
    pub(crate) fn new(env: Rc<RefCell<Environment>>) -> Self {
        Self { env, state: OperatorState::default() }
    }

    /// The coverage of the run so far.
    #[must_use]
    pub fn coverage(&self) -> Coverage {
        self.env.borrow().coverage.clone()
    }

    fn with_context(&mut self, cx: &mut Cx<'_>, task: impl FnOnce(&mut OperatorContext<'_, '_>)) {
        let env = &mut *self.env.borrow_mut();
        task(&mut OperatorContext { env, state: &mut self.state, cx });

        env.notes.drain(..).for_each(|note| cx.note(note));
        if let Some(violation) = env.violation.take() {
            cx.violate(violation);
        }
    }
}

impl Workload<Host> for Operator {
    fn start(&mut self, cx: &mut Cx<'_>) {
        self.with_context(cx, |operator| operator.deploy());
        cx.set_timer(Duration::ZERO, 0);
    }

    fn on_timer(&mut self, _: u64, cx: &mut Cx<'_>) {
        self.with_context(cx, |operator| operator.tick());
        cx.set_timer(TICK, 0);
    }

    fn on_event(&mut self, _: NodeId, event: Event, cx: &mut Cx<'_>) {
        match event {
            Event::Note(note) => cx.note(note),
            Event::Violation => self.with_context(cx, |_| {}),
        }
    }

    fn on_crash(&mut self, host: NodeId, cx: &mut Cx<'_>) {
        self.with_context(cx, |operator| operator.env.crash(host));
    }

    fn on_heal(&mut self, cx: &mut Cx<'_>) {
        self.state.healed_at = Some(cx.now());
        for machine in &mut self.env.borrow_mut().machines {
            machine.idle_ticks = 0;
            machine.is_hidden = false;
        }
    }

    fn is_done(&self) -> bool {
        self.state.is_done
    }
}

impl OperatorContext<'_, '_> {
    /// Sets up the original cluster.
    fn deploy(&mut self) {
        self.env.coverage.count(coverage::RUN);
        self.env.clusters.push(Cluster { domain: "main", ..Cluster::default() });
        let plan = self.env.plan.clone();
        self.state.nodes_to_add = plan.added_members;
        self.state.script = plan.sequence.as_ref().map(script::Script::new);
        if self.draws_backups() {
            self.env.clusters[ORIGINAL].restore = pick(self.cx, &Backup::CHOICES);
        }

        let hosts: Vec<NodeId> = (0..plan.initial_members).map(NodeId).collect();
        let list =
            (1..=plan.initial_members).map(|id| (NodeId(id), self.new_address(ORIGINAL))).collect();
        self.set_up(ORIGINAL, &hosts, list);

        for host in hosts {
            if plan.sequence.as_ref().is_some_and(|sequence| sequence.is_bootstrap) {
                self.env.machine_mut(host).idle_ticks = UNTIL_STARTED;
            } else if self.draws_backups() && self.cx.choose(3) == 1 {
                self.env.machine_mut(host).restore = pick(self.cx, &Backup::CHOICES);
            }
        }
    }

    /// Configures spare hosts as the initial members, which start within a second of each other.
    fn set_up(&mut self, cluster: usize, hosts: &[NodeId], list: Vec<(NodeId, String)>) {
        let by_name = self.env.plan.by_name;
        let restore = self.env.clusters[cluster].restore;
        for (&host, (id, address)) in hosts.iter().zip(&list) {
            self.provision(host, cluster, address.clone());
            self.env.clusters[cluster].last_id = id.0;

            let machine = self.env.machine_mut(host);
            machine.id = (!by_name).then_some(*id);
            machine.restore = restore;
            machine.idle_ticks = self.cx.choose(10);
        }
        self.env.clusters[cluster].options = Options { by_name, list, cluster_id: None };
    }

    fn draws_backups(&self) -> bool {
        self.env.program.restores() && self.env.plan.actions.contains(&Action::Restore)
    }

    /// Whether the faults ended more than `duration` ago.
    fn has_waited(&self, duration: Duration) -> bool {
        self.state.healed_at.is_some_and(|at| self.cx.now().since(at) > duration)
    }

    fn tick(&mut self) {
        let (now, is_healed) = (self.cx.now(), self.cx.is_healed());
        self.env.abandon_requests(|request| request.sent + REQUEST_TIMEOUT < now);
        for (host, _) in self.state.full_disks.extract_if(.., |it| is_healed || it.1 <= now) {
            self.env.machine_mut(host).volume.is_full = false;
            self.env.note(format!("the disk of {host} has room again"));
        }

        self.continue_import();
        self.supervise();
        for cluster in self.live_clusters() {
            self.serve(cluster);
        }
        if self.state.healed_at.is_some() {
            return self.check_recovery();
        }

        self.continue_takeover();
        if let Some(mut script) = self.state.script.take() {
            self.follow(&mut script);
            self.state.script = Some(script);
        } else {
            self.take_random_actions();
        }
    }

    /// The clusters that have hosts. The source of an import has none.
    fn live_clusters(&self) -> Vec<usize> {
        let clusters = 0..self.env.clusters.len();
        clusters.filter(|&cluster| !self.env.hosts_of(cluster).is_empty()).collect()
    }

    /// Sends client requests to a cluster, and performs its routine maintenance.
    fn serve(&mut self, cluster: usize) {
        // A settled cluster that has no write yet may use the reserved quarter of the budget.
        let has_budget = self.state.writes < WRITES_MAX / 4 * 3
            || self.env.clusters[cluster].writes.newest == 0 && self.is_settled(cluster);
        let ticks_per_read = if self.state.script.is_some() { 12 } else { 6 };
        match self.cx.choose(ticks_per_read) {
            1 | 2 if has_budget && !self.cx.is_healed() => {
                self.state.writes += 1;
                self.request(cluster, Operation::Write);
            }
            3 => self.request(cluster, Operation::Read),
            _ => {}
        }

        let repairs = self.cx.is_healed() || self.state.script.is_none() && self.cx.choose(12) == 1;
        let history = &self.env.clusters[cluster];
        if history.exemption.is_some() {
            return;
        }
        if !history.is_founded() && !history.imports {
            if repairs {
                self.repair_bootstrap(cluster);
            }
            return;
        }

        self.env.check_replacements(cluster);
        if cluster == ORIGINAL && self.state.nodes_to_add > 0 && self.join(cluster).is_some() {
            self.state.nodes_to_add -= 1;
        }
        self.continue_replacements(cluster);
        self.configure_cluster_id(cluster);
        self.admit_nodes(cluster);
        if repairs {
            self.repair(cluster);
        }
    }

    fn take_random_actions(&mut self) {
        let plan = &self.env.plan;
        let ticks_per_action = plan.action_interval_ms / TICK.as_millis() as u64;
        if plan.actions.contains(&Action::RollBack) && self.cx.choose(30) == 1 {
            self.back_up();
        }
        if self.state.removes_joiner {
            self.remove_joiner();
        }

        if !self.env.plan.actions.is_empty() && self.cx.choose(ticks_per_action) == 1 {
            let action = pick(self.cx, &self.env.plan.actions);
            let mut clusters = self.live_clusters();
            clusters.retain(|&cluster| !self.env.clusters[cluster].is_foreign);
            let cluster = pick(self.cx, &clusters);
            self.act(action, cluster);
        }
    }

    /// Starts the processes that have exited, as systemd or a kubelet does.
    fn supervise(&mut self) {
        for host in self.env.hosts_where(|it| it.cluster.is_some() && it.process.is_none()) {
            let machine = self.env.machine_mut(host);
            machine.idle_ticks = machine.idle_ticks.saturating_sub(1);
            if self.env.may_start(host) {
                self.cx.request(host, Command::Start);
            }
        }
    }

    /// Sends a request to a running or starting host of a cluster. Operator requests go only to
    /// members, whereas client requests go to any host.
    fn request(&mut self, cluster: usize, operation: Operation) {
        let history = &self.env.clusters[cluster];
        let is_client_request = matches!(operation, Operation::Write | Operation::Read);
        let hosts = self.env.hosts_where(|machine| {
            let is_voter = machine.node().is_some_and(|node| history.has_voter(node));
            let is_importer = history.imports && history.options.lists(&machine.address);
            let is_member = is_importer || is_voter && machine.volume.is_intact();
            let runs = machine.process.is_some() || machine.idle_ticks == 0;
            machine.cluster == Some(cluster) && runs && (is_member || is_client_request)
        });
        if !hosts.is_empty() {
            let host = pick(self.cx, &hosts);
            self.request_at(host, operation);
        }
    }

    fn request_at(&mut self, host: NodeId, operation: Operation) {
        self.state.request_count += 1;
        let (id, cluster) = (RequestId(self.state.request_count), self.env.cluster_of(host));
        if !self.cx.request(host, Command::Request(id, operation.clone())) {
            return;
        }

        let history = &mut self.env.clusters[cluster];
        match &operation {
            Operation::Write => history.writes.possible += 1,
            Operation::Add(node, _) | Operation::Promote(node, _) => {
                history.changes.entry(*node).or_default().additions += 1;
            }
            Operation::Remove(node) => history.changes.entry(*node).or_default().removals += 1,
            Operation::Read | Operation::Reserve(_) | Operation::HandOver => {}
        }
        let (sent, count_before) = (self.cx.now(), history.writes.newest);
        self.env.requests.insert(id, Request { host, cluster, operation, sent, count_before });
    }

    /// Sends a request, unless an identical request is pending.
    fn request_once(&mut self, cluster: usize, operation: Operation) {
        let mut open = self.env.requests.values();
        if !open.any(|request| request.cluster == cluster && request.operation == operation) {
            self.request(cluster, operation);
        }
    }

    fn new_address(&mut self, cluster: usize) -> String {
        self.state.address_count += 1;
        let (domain, ports) = (self.env.clusters[cluster].domain, self.env.program.ports());
        format!("db{}.{domain}:{ports}", self.state.address_count)
    }

    /// Gives a spare host an address and an empty data directory.
    fn provision(&mut self, host: NodeId, cluster: usize, address: String) {
        let volume = self.env.empty_volume(cluster);
        let machine = self.env.machine_mut(host);
        machine.cluster = Some(cluster);
        machine.address = address;
        machine.volume = volume;
    }

    fn kill(&mut self, host: NodeId) {
        if self.env.machine(host).process.is_some() {
            self.env.kill(host);
            self.cx.request(host, Command::Flush);
        }
    }

    /// Returns a host to the pool of spares.
    fn retire(&mut self, host: NodeId) {
        self.env.note(format!("the operator retires {}", self.env.name(host)));
        self.kill(host);
        self.env.release(host);
    }
}

impl fmt::Debug for Operator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Operator").finish_non_exhaustive()
    }
}
