//! The invariants of the life cycle. The README has their table.
//!
//! They compare what nodes do with what the simulation knows: the true history of each cluster,
//! and what has happened to each data directory. They never consult a node's files.

mod membership;
mod watch;
pub(crate) use watch::Watch;

use runtime::Error;
use transport::environment::Change;
use transport::{NodeId, RequestId, Token};

use crate::coverage::{self, Undetectable};
use crate::network::Socket;
use crate::process::Running;
use crate::volume::Loss;
use crate::world::World;
use crate::{Operation, Outcome, StartFailure};

/// The ticks of the operator before a node that has exited is started again.
const RESTART_TICKS: u64 = 7;

/// The true origin of a frame.
#[derive(Clone, Copy)]
pub(crate) struct Sender {
    host: NodeId,
    cluster: usize,
    volume: u32,
    /// Its newest durable record.
    newest: Token,
    /// Its ID, if it is a voter of its cluster and has its log.
    member: Option<NodeId>,
}

impl World {
    pub(crate) fn sender(&self, host: NodeId) -> Sender {
        let (cluster, volume) = (self.cluster_of(host), &self.machine(host).volume);
        let is_voter = volume.owner.is_some_and(|node| self.clusters[cluster].has_voter(node));
        let is_member = is_voter && volume.is_intact() && volume.members.is_some();
        let member = volume.owner.filter(|_| is_member);
        Sender { host, cluster, volume: volume.number, newest: volume.log.durable_to(), member }
    }

    /// Whether the guarantees of a cluster hold at this host.
    fn is_checked(&self, host: NodeId) -> bool {
        !self.machine(host).volume.is_rival
            && self.clusters[self.cluster_of(host)].exemption.is_none()
    }

    pub(crate) fn exempt(&mut self, cluster: usize, situation: Undetectable) {
        if self.clusters[cluster].exemption.is_none() {
            self.clusters[cluster].exemption = Some(situation);
            self.coverage.count(situation.name());
            self.note(format!("{}: most invariants end here", situation.name()));
        }
    }

    /// A process has its ID. `initial_members` is empty if it has joined by name.
    pub(crate) fn on_assignment(
        &mut self,
        host: NodeId,
        process: &mut Running,
        node: NodeId,
        initial_members: &[NodeId],
    ) {
        let (cluster, machine) = (self.cluster_of(host), self.machine_mut(host));
        let is_new = machine.volume.owner.replace(node).is_none();
        let address = machine.address.clone();
        process.watch.node = Some(node);

        if is_new && process.options.by_name {
            self.note(format!("{host} gets the ID {}", node.0));
            if !initial_members.is_empty() {
                self.on_founding(host, &process.watch, &process.options);
            }
        }
        self.clusters[cluster].note_address(node, &address);
    }

    pub(crate) fn on_begin(&mut self, host: NodeId) {
        let machine = self.machine_mut(host);
        if machine.volume.log.durable_to() == Token::NONE {
            machine.volume.origin = machine.restore;
        }

        if let Some(verdict) = &self.machine(host).volume.verdict {
            let detail = format!(
                "{} runs again, although no operator has cleared its exit: {verdict}",
                self.name(host)
            );
            self.violate("stored-verdict", detail);
        }
    }

    /// A frame of a handshake or a query, or a pulse, is delivered.
    pub(crate) fn on_control(
        &mut self,
        host: NodeId,
        process: &mut Running,
        socket: Socket,
        sender: &Sender,
        bytes: &[u8],
    ) {
        if sender.cluster != self.cluster_of(host) {
            self.machine_mut(host).volume.has_met_foreigner = true;
            return;
        }
        process.watch.on_control(socket, sender);

        let machine = self.machine(host);
        if sender.member.is_none() || machine.volume.members.is_some() {
            return;
        }

        // A response counts. A call counts unless it may be a guess, or meant for another cluster.
        let caller = self.machine(sender.host).process.as_ref().map(|it| &it.options);
        let is_evidence = if process.options.by_name {
            let has_same_list = caller.is_some_and(|it| it.list == process.options.list);
            let has_spoken = socket.has_dialled() || has_same_list && bytes.starts_with(b"QUERY ");
            process.watch.has_heard_own_list |= has_same_list && has_spoken;
            // A call comes too late while the decision to found is being written.
            has_spoken && !machine.volume.is_syncing_files()
        } else {
            process.watch.has_met_unaware_member |= !machine.volume.has_witness(sender.volume);
            let joined = self.machine(sender.host).joined_members.as_ref();
            let peers = joined.or(caller.map(|options| &options.list));
            let is_listed = peers.into_iter().flatten().any(|(_, it)| *it == machine.address);
            // A single node waits for nobody, so it may found between a greeting and its rejection.
            let is_early = process.options.list.len() == 1 && process.watch.is_first_frame(socket);
            (socket.has_dialled() || is_listed && !is_early)
                && machine.volume.has_witness(sender.volume)
        };
        if is_evidence {
            process.watch.on_call_of_member();
        }
    }

    /// A node takes a message of node `from`.
    pub(crate) fn on_message(
        &mut self,
        host: NodeId,
        process: &mut Running,
        from: NodeId,
        sender: &Sender,
    ) {
        let cluster = self.cluster_of(host);
        if sender.cluster != cluster {
            if self.clusters[cluster].is_merged && self.clusters[sender.cluster].is_merged {
                return;
            }
            let (name, source) = (self.name(host), self.name(sender.host));
            return self.violate("copy", format!("{name} takes a message of {source}"));
        }

        let source = &self.machine(sender.host).volume;
        let loss = source.loss.as_ref().filter(|_| source.number == sender.volume);
        if let Some(loss) = loss {
            if loss.witnesses.contains(&self.machine(host).volume.number) {
                let (name, source) = (self.name(host), self.name(sender.host));
                let detail = format!(
                    "{name} takes a message of {source}, and has seen a record that it lost"
                );
                return self.violate("lost-records", detail);
            }

            // Two empty nodes can only found a cluster, which `on_founding` judges.
            let are_empty = source.members.is_none() && self.machine(host).volume.members.is_none();
            if loss.has_lost_records && !are_empty && !source.has_seen_cluster && !source.is_rival {
                self.exempt(cluster, Undetectable::LostRecords);
            }
        }
        process.watch.on_message(from, sender);
    }

    /// A leader dials an address.
    pub(crate) fn on_dial(&mut self, host: NodeId, address: &str) {
        let former_domain = self.clusters[self.cluster_of(host)].former_domain;
        if former_domain.is_some_and(|domain| address.contains(domain)) {
            let name = self.name(host);
            self.violate("copy", format!("{name} dials {address}, in the source of its import"));
        }
    }

    /// A leader begins a step of an admission by name.
    pub(crate) fn on_change(&mut self, host: NodeId, change: &Change) {
        self.note(format!("{host} admits: {change:?}"));
        let cluster = self.cluster_of(host);
        if self.machine(host).volume.is_rival {
            return self.exempt(cluster, Undetectable::SecondCluster);
        }

        let address = match change {
            Change::Reserve(address)
            | Change::Learn(_, address)
            | Change::Promote(_, address)
            | Change::Replace { address, .. } => address,
            Change::Remove(_) => return,
        };
        let Some(joiner) = self.resolve(address).filter(|&it| self.cluster_of(it) != cluster)
        else {
            return;
        };
        let pair = [cluster, self.cluster_of(joiner)];
        if pair.iter().all(|&it| self.clusters[it].is_merged) || self.is_misled(joiner, cluster) {
            for cluster in pair {
                self.clusters[cluster].is_merged = true;
                self.exempt(cluster, Undetectable::WrongCluster);
            }
        } else {
            let (name, joiner) = (self.name(host), self.name(joiner));
            self.violate("copy", format!("{name} admits {joiner}, which is of another cluster"));
        }
    }

    /// Whether a node cannot tell that its list leads into another cluster than its own.
    fn is_misled(&self, host: NodeId, other: usize) -> bool {
        let Some(Running { options, .. }) = &self.machine(host).process else {
            return false;
        };
        let is_listed = |host| options.lists(&self.machine(host).address);
        let has_same_list = options.list == self.clusters[other].options.list;
        options.cluster_id.is_none()
            && self.hosts_of(other).into_iter().any(is_listed)
            && (has_same_list || self.machine(host).volume.has_sought_foreigner)
    }

    /// The runtime has ended a process, or has not started it.
    pub(crate) fn on_exit(&mut self, host: NodeId, watch: &Watch, error: Error) {
        let (cluster, name) = (self.cluster_of(host), self.name(host));
        self.note(format!("{name} exits: {error}"));
        if self.is_checked(host) && !self.has_cause(host, &error) {
            let detail =
                format!("{name} exits without a cause: {error}\n{}", self.describe(cluster));
            self.violate("exit", detail);
        }

        let volume = &self.machine(host).volume;
        let situation = match error {
            Error::Io { .. } | Error::Removed { .. } | Error::WouldFound { .. } => None,
            Error::PeerRolledBack { .. } => Some(coverage::WITNESS_EXIT),
            Error::OtherFolder { .. } if volume.is_rival => Some(coverage::RIVAL_EXIT),
            _ if volume.has_met_foreigner && volume.is_intact() => Some(coverage::FOREIGN_EXIT),
            _ => Some(coverage::CONFLICT_EXIT),
        };
        // These two have acknowledged writes that nobody else has.
        let is_stored = matches!(situation, Some(coverage::WITNESS_EXIT | coverage::RIVAL_EXIT))
            && !volume.is_full
            && volume.members.is_some();
        situation.into_iter().for_each(|situation| self.coverage.count(situation));

        let machine = self.machine_mut(host);
        // A rejection for a lost disk must survive the restart.
        if matches!(error, Error::OtherFolder { .. }) && !machine.volume.is_full {
            machine.volume.has_seen_cluster |= watch.has_seen_cluster;
        }
        // An initial member that cannot start without its first entry has to be replaced.
        if matches!(error, Error::WouldFound { .. }) {
            let loss = Loss { has_lost_records: false, witnesses: Vec::new() };
            machine.volume.loss.get_or_insert(loss);
        }
        if is_stored {
            machine.volume.verdict = Some(error.clone());
        }
        machine.idle_ticks = machine.idle_ticks.max(RESTART_TICKS);
        machine.last_read = None;
        machine.exit = Some(error).filter(|error| !matches!(error, Error::Io { .. }));
    }

    /// Whether the documented cause of an exit is true.
    fn has_cause(&self, host: NodeId, error: &Error) -> bool {
        let (cluster, machine) = (self.cluster_of(host), self.machine(host));
        let is_removed =
            machine.node().is_some_and(|it| self.clusters[cluster].removed.contains(&it));

        // Another cluster can stop only a new node with an ID, or a single server without a stated one.
        let history = &self.clusters[cluster];
        let is_called = machine.volume.has_met_foreigner;
        let is_new =
            machine.id.is_some() && (machine.volume.members.is_none() || !history.is_founded());
        let is_unstated_single = history.options.list.len() == 1
            && history.member_ids().len() == 1
            && history.options.cluster_id.is_none();

        match error {
            Error::Io { .. } => machine.volume.is_full,
            Error::OtherFolder { .. } | Error::OtherHistory { .. } | Error::Stranger { .. }
                if is_called && is_new =>
            {
                true
            }
            Error::OtherFolder { .. } if is_called && is_unstated_single => true,
            Error::Removed { .. } => is_removed,
            Error::PeerRolledBack { peer, .. } => {
                self.host_of(cluster, *peer).is_none_or(|it| !self.machine(it).volume.is_intact())
            }
            // An initial member may be restarted before it has stored its first entry.
            Error::WouldFound { .. } if machine.volume.members.is_none() => true,
            Error::OtherFolder { .. }
            | Error::OldFolder { .. }
            | Error::OtherHistory { .. }
            | Error::Stranger { .. }
            | Error::WouldFound { .. } => is_removed || !machine.volume.is_intact(),
            _ => false,
        }
    }

    /// The application has ended a process, or has not started it.
    pub(crate) fn on_failure(&mut self, host: NodeId, reason: &str) {
        let detail = format!("{} fails: {reason}", self.name(host));
        self.machine_mut(host).idle_ticks = RESTART_TICKS;

        let volume = &self.machine(host).volume;
        let has_cause = match self.program.start_failure(reason) {
            Some(StartFailure::NothingToImport) => !volume.is_intact(),
            Some(StartFailure::OtherBackup) => volume.has_changed_backup,
            None => false,
        };
        self.machine_mut(host).exit = Some(Error::Recover { reason: reason.to_owned() });
        if self.is_checked(host) && !has_cause {
            self.violate("exit", detail);
        } else {
            self.note(detail);
        }
    }

    /// Takes the outcome of a request, unless its client has given up.
    pub(crate) fn end_request(&mut self, id: RequestId, outcome: &Outcome) {
        let Some(request) = self.requests.remove(&id) else {
            return;
        };
        let (host, operation) = (request.host, &request.operation);
        self.note(format!("{host} answers {id}, {operation}: {outcome}"));
        *match outcome {
            Outcome::Done(_) => &mut self.coverage.done,
            Outcome::NotExecuted(_) => &mut self.coverage.not_executed,
            Outcome::Unknown => &mut self.coverage.unknown,
        } += 1;

        match (operation, outcome) {
            (Operation::Write | Operation::Read, Outcome::Done(count)) if self.is_checked(host) => {
                self.check_count(host, operation, request.count_before, *count);
            }
            (Operation::Reserve(address), Outcome::Done(node)) => {
                self.assign(address, NodeId(*node as u32));
            }
            (Operation::Write, Outcome::NotExecuted(_)) => {
                self.clusters[request.cluster].writes.possible -= 1;
            }
            (Operation::Add(node, _) | Operation::Promote(node, _), Outcome::NotExecuted(_)) => {
                self.clusters[request.cluster].orders.entry(*node).or_default().additions -= 1;
                self.check_orders(request.cluster, *node);
            }
            (Operation::Add(node, _) | Operation::Promote(node, _), Outcome::Done(_)) => {
                let orders = self.clusters[request.cluster].orders.entry(*node).or_default();
                orders.completed_additions += 1;
            }
            (Operation::Remove(node), Outcome::NotExecuted(_)) => {
                self.clusters[request.cluster].orders.entry(*node).or_default().removals -= 1;
                self.check_orders(request.cluster, *node);
            }
            _ => {}
        }
    }

    /// Checks that the responses of a cluster are those of one counter.
    fn check_count(&mut self, host: NodeId, operation: &Operation, before: u64, count: u64) {
        let cluster = self.cluster_of(host);
        let writes = &mut self.clusters[cluster].writes;
        let is_write = *operation == Operation::Write;
        let twin = if is_write { writes.acknowledged.insert(count, host) } else { None };
        writes.newest = writes.newest.max(count);

        let (rule, why) = if count < before + u64::from(is_write) {
            ("lost-write", format!("an earlier response had counted {before}"))
        } else if let Some(twin) = twin {
            ("lost-write", format!("{twin} has acknowledged another write with that count"))
        } else if count > writes.possible {
            ("not-executed", format!("at most {} may have been executed", writes.possible))
        } else {
            let machine = self.machine_mut(host);
            machine.last_read = machine.last_read.max((!is_write).then_some(count));
            return;
        };
        let (name, state) = (self.name(host), self.describe(cluster));
        let detail = format!("a {operation} at {name} counts {count} writes, but {why}\n{state}");
        self.violate(rule, detail);
    }
}
