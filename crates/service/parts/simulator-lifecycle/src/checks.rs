//! Life-cycle invariants.
//!
//! | rule | holds if |
//! |---|---|
//! | `lost-write` | the responses of a cluster are consistent with one counter, which starts from its backup |
//! | `second-cluster` | no empty node bootstraps a second cluster if it can know of the first. A node that runs a second cluster alone exits when the members reach it |
//! | `origin` | a node knows the origin of its log from the first record on, also after a crash, unless the cluster was imported |
//! | `exit` | each exit has a documented cause that actually applies |
//! | `stored-verdict` | a node does not run again after it has exited for one of these reasons: it has the only copy of acknowledged writes, it is an old copy, it was excluded, or its forced recovery was rejected |
//! | `lost-records` | no node accepts a message from a peer that has lost a record which the node had seen |
//! | `readiness` | a ready node has free disk space, and has applied all that was committed before its start |
//! | `replacement` | a cluster is not healthy between the removal of a replaced voter and the promotion of its successor |
//! | `live-majority` | no leader changes to a set of voters unless a majority of them has responded within 3 s |
//! | `removed-node` | a removed node is never a member again, unless a call of `add` in `service` is still pending or has an unknown outcome |
//! | `not-executed` | a write or membership change that was reported as not executed has no effect |
//! | `copy` | two clusters exchange no message, and admit none of each other's nodes. After an import, no leader dials the old cluster |
//! | `rejoin` | within 60 s after the faults, every node that was not removed is a voter that serves requests, and the cluster is healthy by the rule of `ctl status` |
//!
//! The rules compare the behaviour of nodes with the simulation's ground truth: the history of each
//! cluster and of each data directory. They never read a node's files.
//!
//! An *old copy* is a node whose data directory was rolled back. An intact node that exits because
//! of an old copy violates `exit` in two cases: the intact node has a quorum, or the copy is the
//! only member of its own configuration.
//!
//! Nodes cannot detect the situations that `runtime/docs/identity.md` lists. The run counts them,
//! and such a cluster is *exempt* until it is abandoned: only `stored-verdict`, `lost-records` and
//! `copy` apply to it.
//!
//! Exemptions are decided from the operator's actions and the delivered frames. The exemption for a
//! quorum of excluded nodes ends earlier, once they have rejected the recovered node.
//!
//! If an old copy leads, or hears only from other old copies, only that node is exempt. Its whole
//! cluster becomes exempt if an intact node accepts the copy, if an intact node exits because the
//! copy has a quorum, or if no member can detect the copy.

mod membership;
mod rejected_recovery;
pub(crate) use rejected_recovery::ExcludedHistory;
mod watch;
pub(crate) use watch::ProcessWatcher;

use runtime::internal::lifecycle::RequestKind;
use runtime::{Error, ErrorSource};
use transport::environment::Change;
use transport::{NodeId, RequestId, Token};

use crate::application::Failure;
use crate::cluster::Options;
use crate::coverage::{self, Undetectable};
use crate::environment::Environment;
use crate::network::Socket;
use crate::process::Running;
use crate::volume::{Loss, Outdated};
use crate::{Operation, Outcome, StartFailure};

/// The delay before an exited node is restarted, in operator ticks.
const RESTART_TICKS: u64 = 7;

/// The true origin of a frame.
#[derive(Clone, Copy)]
pub(crate) struct Sender {
    host: NodeId,
    cluster: usize,
    volume: u32,
    /// The sender's newest durable record.
    newest: Token,
    /// The sender's node ID, if it is a voter of its cluster and its log is intact.
    member: Option<NodeId>,
    /// Whether its list pointed to the receiver's cluster, and it could not detect that.
    pub(crate) has_wrong_list: bool,
}

impl Environment {
    pub(crate) fn sender(&self, host: NodeId) -> Sender {
        let (cluster, volume) = (self.cluster_of(host), &self.machine(host).volume);
        let is_voter = volume.owner.is_some_and(|node| self.clusters[cluster].has_voter(node));
        let is_member = is_voter && volume.is_intact() && volume.members.is_some();
        let member = volume.owner.filter(|_| is_member);
        Sender {
            host,
            cluster,
            volume: volume.number,
            newest: volume.log.durable_to(),
            member,
            has_wrong_list: false,
        }
    }

    /// Whether the guarantees of a cluster hold at this host.
    fn is_checked(&self, host: NodeId) -> bool {
        !self.machine(host).volume.is_split()
            && self.clusters[self.cluster_of(host)].exemption.is_none()
    }

    pub(crate) fn exempt(&mut self, cluster: usize, situation: Undetectable) {
        // Only the exemption of excluded nodes can end.
        if !matches!(situation, Undetectable::ExcludedQuorum) {
            self.clusters[cluster].excluded_history = None;
        }
        if self.clusters[cluster].exemption.is_none() {
            self.clusters[cluster].exemption = Some(situation);
            self.coverage.count(situation.name());
            self.note(format!("{}: most invariants end here", situation.name()));
        }
    }

    /// Called when a process learns its node ID. `initial_members` is empty after a join by name.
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
        machine.volume.record_start(&address, process.options.addresses());
        process.watch.node = Some(node);

        if is_new && process.options.by_name {
            self.note(format!("{host} gets the ID {}", node.0));
            if !initial_members.is_empty() {
                self.on_bootstrap(host, &process.watch, &process.options);
            }
        }
        self.clusters[cluster].record_address(node, &address);
    }

    /// Called when a process has recovered from its log.
    pub(crate) fn on_recovery(&mut self, host: NodeId) {
        // The operator must not repair a failure to start that has since ended.
        self.machine_mut(host).exit.take_if(|exit| matches!(exit, Error::Recover { .. }));
    }

    pub(crate) fn on_begin(&mut self, host: NodeId) {
        let machine = self.machine_mut(host);
        if machine.volume.members.is_none() {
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

    /// Called when a control frame is delivered: a handshake, a query or a keepalive. `request` is
    /// the one that it carries, if any.
    pub(crate) fn on_control(
        &mut self,
        host: NodeId,
        process: &mut Running,
        socket: Socket,
        sender: &Sender,
        request: Option<RequestKind>,
    ) {
        process.watch.last_sender = Some(*sender);
        if sender.cluster != self.cluster_of(host) {
            return self.on_foreign_contact(host, sender, request);
        }
        process.watch.on_control(socket, sender);

        let machine = self.machine(host);
        if sender.member.is_none() || machine.volume.members.is_some() {
            return;
        }

        // A response is evidence that the cluster exists. So is an inbound connection, unless its
        // address may be a guess or it may be meant for another cluster.
        let peer_options = self.machine(sender.host).process.as_ref().map(|it| &it.options);
        let is_evidence = if process.options.by_name {
            let has_same_list = peer_options.is_some_and(|it| it.list == process.options.list);
            let has_contact =
                socket.has_dialled() || has_same_list && request == Some(RequestKind::Query);
            process.watch.has_seen_own_list |= has_same_list && has_contact;
            // The contact comes too late if the decision to bootstrap is already being persisted.
            has_contact && !machine.volume.is_syncing_files()
        } else {
            process.watch.has_non_witness_contact |= !machine.volume.has_witness(sender.volume);
            let joined = self.machine(sender.host).joined_members.as_ref();
            let peers = joined.or(peer_options.map(|options| &options.list));
            let is_listed = peers.into_iter().flatten().any(|(_, it)| *it == machine.address);
            let is_early =
                self.may_miss_rejection(&process.watch, &process.options, socket, request);
            (socket.has_dialled() || is_listed && !is_early)
                && machine.volume.has_witness(sender.volume)
        };

        // A greeting alone may come from an abandoned cluster, so it cannot count for ever.
        let is_greeting = !process.options.by_name
            && !socket.has_dialled()
            && process.watch.is_first_frame(socket);
        if is_evidence && is_greeting {
            process.watch.greeted_at = Some(process.watch.now);
        } else if is_evidence {
            process.watch.on_member_contact();
        }
    }

    fn on_foreign_contact(&mut self, host: NodeId, sender: &Sender, request: Option<RequestKind>) {
        let is_member_query = request == Some(RequestKind::Query) && sender.newest > Token::NONE;
        let list_of = |cluster: usize| &self.clusters[cluster].options.list;
        let is_from_predecessor = self.hosts_of(sender.cluster).is_empty()
            && list_of(sender.cluster) == list_of(self.cluster_of(host));

        let volume = &mut self.machine_mut(host).volume;
        volume.has_foreign_contact = true;
        volume.has_abandoned_contact |= is_member_query && is_from_predecessor;
    }

    /// Whether an empty node may bootstrap before the rejection, which is the second frame of an
    /// inbound handshake. A single node waits for no peer, and a dialler that has already closed
    /// its socket does not continue the handshake. Nor does one that has guessed the address.
    fn may_miss_rejection(
        &self,
        watch: &ProcessWatcher,
        options: &Options,
        socket: Socket,
        request: Option<RequestKind>,
    ) -> bool {
        let is_last_frame =
            !self.network.is_open(socket.peer()) || request == Some(RequestKind::Guess);
        watch.is_first_frame(socket) && (options.list.len() == 1 || is_last_frame)
    }

    /// Called when a node gets a log, or restarts with one. `origin` is what it reports to peers.
    pub(crate) fn on_log(&mut self, host: NodeId, origin: u64) {
        // The log of an import begins with a snapshot, and has no fingerprint.
        let may_be_imported = self.clusters[self.cluster_of(host)].former_domain.is_some();
        if origin == 0 && !may_be_imported && self.is_checked(host) {
            self.violate("origin", format!("{} has a log of unknown origin", self.name(host)));
        }
    }

    /// Called when a node accepts a message from node `from`.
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
            return self.violate("copy", format!("{name} accepts a message from {source}"));
        }

        let source = &self.machine(sender.host).volume;
        if source.members.is_some() {
            process.watch.received_backup = source.origin.or(process.watch.received_backup);
        }

        let loss = source.loss.as_ref().filter(|_| source.number == sender.volume);
        if let Some(loss) = loss {
            if loss.witnesses.contains(&self.machine(host).volume.number) {
                let (name, source) = (self.name(host), self.name(sender.host));
                let detail = format!(
                    "{name} accepts a message from {source}, which lost a record that it had seen"
                );
                return self.violate("lost-records", detail);
            }

            // Two empty nodes can only bootstrap a cluster, which `on_bootstrap` checks.
            let are_empty = source.members.is_none() && self.machine(host).volume.members.is_none();
            if loss.has_lost_records
                && !are_empty
                && !source.has_seen_cluster
                && !source.is_second_cluster
            {
                self.on_undetected_loss(host, sender.host);
            }
        }
        process.watch.on_message(from, sender);
    }

    /// Called when a node accepts a message from a peer whose loss it cannot detect. While outdated
    /// nodes hear only each other, the guarantees still hold at the others.
    fn on_undetected_loss(&mut self, host: NodeId, source: NodeId) {
        let is_source_outdated = self.machine(source).volume.outdated.is_some();
        match &mut self.machine_mut(host).volume.outdated {
            Some(Outdated::Excluded) => {}
            Some(outdated) if is_source_outdated => *outdated = Outdated::Diverged,
            _ => self.exempt(self.cluster_of(host), Undetectable::LostRecords),
        }
    }

    /// Called when a leader dials an address.
    pub(crate) fn on_dial(&mut self, host: NodeId, address: &str) {
        let former_domain = self.clusters[self.cluster_of(host)].former_domain;
        if former_domain.is_some_and(|domain| address.contains(domain)) {
            let name = self.name(host);
            self.violate("copy", format!("{name} dials {address}, in the source of its import"));
        }
    }

    /// Called when a leader begins a step of admitting a node that joins by name.
    pub(crate) fn on_change(&mut self, host: NodeId, watch: &ProcessWatcher, change: &Change) {
        self.note(format!("{host} admits: {change:?}"));
        let cluster = self.cluster_of(host);
        if self.machine(host).volume.is_second_cluster {
            return self.exempt(cluster, Undetectable::SecondCluster);
        }
        if self.machine(host).volume.is_split() {
            return self.exempt(cluster, Undetectable::LostRecords);
        }

        // A step begins when the joiner's report arrives. The joiner may have stopped, or its
        // address been reassigned, while that was in flight.
        if watch.last_sender.is_some_and(|joiner| joiner.cluster == cluster) {
            return;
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
        if pair.iter().all(|&it| self.clusters[it].is_merged)
            || watch.last_sender.is_some_and(|joiner| joiner.has_wrong_list)
        {
            for cluster in pair {
                self.clusters[cluster].is_merged = true;
                self.exempt(cluster, Undetectable::WrongCluster);
            }
        } else {
            let (name, joiner) = (self.name(host), self.name(joiner));
            self.violate("copy", format!("{name} admits {joiner} from another cluster"));
        }
    }

    /// Whether a node's member list points to the foreign cluster of `receiver`, and the node
    /// cannot detect that.
    pub(crate) fn has_undetectable_wrong_list(
        &self,
        host: NodeId,
        options: &Options,
        receiver: NodeId,
    ) -> bool {
        let Some(other) = self.machine(receiver).cluster.filter(|&it| it != self.cluster_of(host))
        else {
            return false;
        };
        let is_listed = |host| options.lists(&self.machine(host).address);
        let has_same_list = options.list == self.clusters[other].options.list;
        options.cluster_id.is_none()
            && self.hosts_of(other).into_iter().any(is_listed)
            && (has_same_list || self.machine(host).volume.has_dialled_foreign)
    }

    /// Called when the runtime terminates a process or fails to start it.
    pub(crate) fn on_exit(&mut self, host: NodeId, watch: &ProcessWatcher, error: Error) {
        let (cluster, name) = (self.cluster_of(host), self.name(host));
        self.note(format!("{name} exits: {error}"));
        if self.is_checked(host) && !self.has_cause(host, watch, &error) {
            let detail =
                format!("{name} exits without a cause: {error}\n{}", self.describe(cluster));
            self.violate("exit", detail);
        }
        if matches!(error, Error::PeerRolledBack { .. }) {
            // Old copies have formed a quorum without a witness, and continue.
            self.exempt(cluster, Undetectable::LostRecords);
        }

        let volume = &self.machine(host).volume;
        let situation = match error {
            Error::Io { .. } | Error::Removed { .. } | Error::WouldFound { .. } => None,
            Error::PeerRolledBack { .. } => Some(coverage::WITNESS_EXIT),
            Error::OtherDirectory { .. } if volume.is_second_cluster => {
                Some(coverage::SECOND_CLUSTER_EXIT)
            }
            Error::OldDirectory { .. } if volume.is_split() => Some(coverage::DIVERGED_EXIT),
            _ if volume.has_foreign_contact && volume.is_intact() => Some(coverage::FOREIGN_EXIT),
            _ => Some(coverage::CONFLICT_EXIT),
        };
        let has_only_copy =
            matches!(situation, Some(coverage::WITNESS_EXIT | coverage::SECOND_CLUSTER_EXIT));
        // Without a cluster ID, the rejection may come from another cluster.
        let is_rejected = matches!(error, Error::OldDirectory { .. } | Error::GivenUp { .. })
            && watch.has_cluster_id
            || matches!(error, Error::OtherSurvivor { .. });
        let is_stored =
            (has_only_copy || is_rejected) && !volume.is_full && volume.members.is_some();
        situation.into_iter().for_each(|situation| self.coverage.count(situation));
        if is_stored && matches!(error, Error::OtherSurvivor { .. }) {
            self.return_to_excluded_history(host);
        }

        let machine = self.machine_mut(host);
        // A rejection for a lost disk must survive the restart.
        if matches!(error, Error::OtherDirectory { .. }) && !machine.volume.is_full {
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

    /// Whether the documented cause of an exit actually applies.
    fn has_cause(&self, host: NodeId, watch: &ProcessWatcher, error: &Error) -> bool {
        let (cluster, machine) = (self.cluster_of(host), self.machine(host));
        let is_removed =
            machine.node().is_some_and(|it| self.clusters[cluster].removed.contains(&it));

        // A foreign cluster may terminate only a new node that has an ID, or a single server without
        // a configured cluster ID.
        let history = &self.clusters[cluster];
        let is_contacted = machine.volume.has_foreign_contact;
        let is_new =
            machine.id.is_some() && (machine.volume.members.is_none() || !history.is_founded());
        let is_new_by_name = history.options.by_name
            && history.options.cluster_id.is_none()
            && machine.volume.owner.is_some()
            && machine.volume.members.is_none();
        let is_single_without_id = history.options.list.len() == 1
            && history.member_ids().len() == 1
            && history.options.cluster_id.is_none();

        match error {
            Error::Io { .. } => machine.volume.is_full,
            Error::OtherDirectory { .. } | Error::OtherHistory { .. } | Error::Stranger { .. }
                if is_contacted && is_new =>
            {
                true
            }
            Error::OtherDirectory { .. }
                if is_contacted && (is_single_without_id || is_new_by_name) =>
            {
                true
            }
            Error::Removed { .. } => is_removed,
            Error::OtherSurvivor { .. } => {
                matches!(machine.volume.verdict, Some(Error::OtherSurvivor { .. }))
            }
            Error::GivenUp { .. } => {
                machine.node().is_some_and(|it| history.excluded.contains(&it))
            }
            Error::PeerRolledBack { peer, .. } => {
                // A witness yields neither while it has a quorum, nor to a copy that is alone.
                let outranks = |copy: NodeId| {
                    let volume = &self.machine(copy).volume;
                    let is_alone = volume.members.as_ref().is_some_and(|it| it.ids() == [*peer]);
                    !volume.is_intact() && !is_alone
                };
                !watch.is_ready && self.host_of(cluster, *peer).is_none_or(outranks)
            }
            Error::OtherHistory { peer, .. } if self.has_lost_empty_disk(cluster, *peer) => true,
            // An initial member may be restarted before it has stored its first entry.
            Error::WouldFound { .. } if machine.volume.members.is_none() => true,
            Error::OtherDirectory { .. }
            | Error::OldDirectory { .. }
            | Error::OtherHistory { .. }
            | Error::Stranger { .. }
            | Error::WouldFound { .. } => is_removed || !machine.volume.is_intact(),
            _ => false,
        }
    }

    /// Whether a node lost its disk before its first record. The leader may then accept the node,
    /// while a member that has met the former disk cannot know that nothing was lost.
    fn has_lost_empty_disk(&self, cluster: usize, node: NodeId) -> bool {
        let loss = self.host_of(cluster, node).and_then(|it| self.machine(it).volume.loss.as_ref());
        loss.is_some_and(|loss| !loss.has_lost_records)
    }

    /// Called when the application terminates a process or fails to start it.
    pub(crate) fn on_failure(&mut self, host: NodeId, reason: &str) {
        let detail = format!("{} fails: {reason}", self.name(host));
        self.machine_mut(host).idle_ticks = RESTART_TICKS;

        let volume = &self.machine(host).volume;
        let cause = self.program.start_failure(reason);
        let has_cause = match cause {
            Some(StartFailure::NothingToImport) => !volume.is_intact(),
            Some(StartFailure::OtherBackup | StartFailure::OtherDatabase) => {
                volume.has_changed_backup
            }
            None => false,
        };
        let cause = ErrorSource::new(Failure { reason: reason.to_owned(), cause });
        self.machine_mut(host).exit = Some(Error::Recover { cause });
        if self.is_checked(host) && !has_cause {
            self.violate("exit", detail);
        } else {
            self.note(detail);
        }
    }

    /// Records the outcome of a request, unless its client has timed out.
    pub(crate) fn end_request(&mut self, id: RequestId, outcome: &Outcome) {
        let Some(request) = self.requests.remove(&id) else {
            return;
        };
        let (host, operation) = (request.host, &request.operation);
        self.note(format!("{host} responds to {id}, {operation}: {outcome}"));
        *match outcome {
            Outcome::Done(_) => &mut self.coverage.done,
            Outcome::NotExecuted(_) => &mut self.coverage.not_executed,
            Outcome::Unknown => &mut self.coverage.unknown,
        } += 1;

        match (operation, outcome) {
            (Operation::Write | Operation::Read, Outcome::Done(count)) if self.is_checked(host) => {
                self.check_count(host, operation, request.count_before, *count);
            }
            (Operation::Write | Operation::Read, Outcome::Done(count)) => {
                self.note_excluded_count(host, request.cluster, *count);
            }
            (Operation::Reserve(address), Outcome::Done(node)) => {
                self.assign(address, NodeId(*node as u32));
            }
            (Operation::Write, Outcome::NotExecuted(_)) => {
                self.clusters[request.cluster].writes.possible -= 1;
            }
            (Operation::Add(node, _) | Operation::Promote(node, _), Outcome::NotExecuted(_)) => {
                self.clusters[request.cluster].changes.entry(*node).or_default().additions -= 1;
                self.check_change_was_requested(request.cluster, *node);
            }
            (Operation::Add(node, _) | Operation::Promote(node, _), Outcome::Done(_)) => {
                let changes = self.clusters[request.cluster].changes.entry(*node).or_default();
                changes.completed_additions += 1;
            }
            (Operation::Remove(node), Outcome::NotExecuted(_)) => {
                self.clusters[request.cluster].changes.entry(*node).or_default().removals -= 1;
                self.check_change_was_requested(request.cluster, *node);
            }
            _ => {}
        }
    }

    /// Checks that the responses of a cluster are consistent with a single counter.
    fn check_count(&mut self, host: NodeId, operation: &Operation, before: u64, count: u64) {
        let cluster = self.cluster_of(host);
        let writes = &mut self.clusters[cluster].writes;
        let is_write = *operation == Operation::Write;
        let duplicate = if is_write { writes.acknowledged.insert(count, host) } else { None };
        writes.newest = writes.newest.max(count);

        let (rule, reason) = if count < before + u64::from(is_write) {
            ("lost-write", format!("an earlier response had counted {before}"))
        } else if let Some(duplicate) = duplicate {
            ("lost-write", format!("{duplicate} has acknowledged another write with that count"))
        } else if count > writes.possible {
            ("not-executed", format!("at most {} may have been executed", writes.possible))
        } else {
            let machine = self.machine_mut(host);
            machine.last_read = machine.last_read.max((!is_write).then_some(count));
            return;
        };
        let (name, state) = (self.name(host), self.describe(cluster));
        let detail =
            format!("a {operation} at {name} counts {count} writes, but {reason}\n{state}");
        self.violate(rule, detail);
    }
}

#[cfg(test)]
mod tests;
