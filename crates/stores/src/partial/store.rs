//! The process of the partial store: the coordinator and replica roles.
//!
//! # Inputs
//!
//! | input | action |
//! |---|---|
//! | start | persists a new incarnation number, for which all requests to peers wait |
//! | client write | rejects it, or stores it locally and sends it to all replicas once durable |
//! | client read | rejects it, or sends it to all replicas or to a read quorum |
//! | read, write or probe from a peer | responds once the replica's state is durable |
//! | response | counts it: the R-th or W-th completes the request, and the last ends the operation |
//! | durable | releases the local replica's responses |
//! | reply to a probe | schedules the retransmission of the requests that it has overtaken |
//! | wake | probes silent peers, retransmits lost requests, or times operations out |

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use quorum::Side;
use transport::{
    Bytes, Context, Input, LimitError, Limits, NodeId, Process, Recover, Stored, Time,
};

use super::operation::{Operation, Progress, Repair};
use super::{
    Answer, Config, Event, Message, ReadFanout, Record, RecoverError, Refusal, Request, Timestamp,
    Version,
};
use crate::registers::{
    Capacity, Due, Members, Operations, Probe, Probes, Replica, Retry, StoreOutcome,
    store_accessors,
};

/// The wall time of one counter step. The counters last until the year 2192, and keep pace with the
/// wall clock up to 40,000 writes a second.
const TICK_NS: u64 = 25_000;

/// One node of the partial store: a replica, and the coordinator of its clients' operations.
///
/// A step costs O(log keys + members · log members), plus any checkpoint and expired timers. The
/// [module](super) has the rules and guarantees.
///
/// ```
/// use stores::partial::{Config, Event, Request, Store};
/// use stores::transport::cluster::Cluster;
/// use stores::transport::{NodeId, RequestId};
///
/// // With R = W = 1, the coordinator's own replica is enough.
/// let ids = [1, 2, 3].map(NodeId);
/// let config = |id| Config::new(id, ids, 1, 1).unwrap();
/// let mut cluster = Cluster::<Store>::new(ids, config).start()?;
/// let (id, key) = (RequestId(1), "x".into());
/// cluster.request(ids[0], Request::Write { id, key, value: Some("a".into()) })?;
/// let events = cluster.events(ids[0]);
/// assert!(matches!(events, [Event::Written { timestamp, .. }] if timestamp.counter == 1));
/// # Ok::<(), stores::transport::cluster::ClusterError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Store {
    config: Config,
    replica: Replica,
    /// The greatest counter that this node has received, for any key.
    counter: u64,
    operations: Operations<Progress, Answer>,
    probes: Probes,
    /// The operations whose client has its response.
    repairing: BTreeSet<u64>,
    ignored: u64,
}

impl Store {
    store_accessors!();

    /// The number of operations, including those whose client has its response. It never exceeds
    /// `operations_max`.
    #[must_use]
    pub fn operations_len(&self) -> usize {
        self.operations.len()
    }
}

impl Process for Store {
    type Message = Message;
    type Request = Request;
    type Event = Event;
    type Record = Record;

    const VERIFIES_RECORDS: bool = true;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        self.replica.start(cx);
        match input {
            Input::Start => cx.name_node(self.config.id()),
            Input::Message { from, message } => self.on_message(from, message, cx),
            Input::Request(request) => self.on_request(request, cx),
            Input::Durable(token) => self.replica.durable = self.replica.durable.max(token),
            Input::Wake => self.on_wake(cx),
        }

        while let Some((number, answer)) = self.operations.pop_local_response(self.replica.durable)
        {
            self.on_response(self.config.own_index(), number, answer, cx);
        }
        self.replica.checkpoint_if_due(&self.config, cx);

        debug_assert_eq!(
            self.operations.len(),
            self.operations.waiting_len() + self.repairing.len(),
            "each operation has a waiting client or is repairing"
        );
    }

    fn deadline(&self) -> Option<Time> {
        self.operations.deadline()
    }

    fn fit(&mut self, limits: Limits<Record>) -> Result<(), LimitError> {
        self.config.fit(&limits, &self.replica.versions)
    }
}

/// The replica role.
impl Store {
    fn on_message(&mut self, from: NodeId, message: Message, cx: &mut Context<'_, Self>) {
        let index = self.config.index_of(from);
        let Some(index) = index.filter(|_| from != self.config.id()) else {
            return self.ignore();
        };

        // One huge counter would otherwise exhaust the timestamps of every writer.
        if !message.is_in_range() {
            return self.ignore();
        }

        let (operation, answer) = match message {
            Message::Reply { operation, answer } => {
                // No client waits for an operation of an earlier incarnation.
                if operation.incarnation != self.replica.incarnation {
                    return;
                }
                return self.on_response(index, operation.number, answer, cx);
            }
            Message::Read { operation, key } => {
                if key.len() > self.config.limits.key_bytes_max {
                    return self.ignore();
                }
                (operation, self.look_up(&key))
            }
            Message::Write { operation, key, version } => {
                if !self.config.is_valid(&key, &version) {
                    return self.ignore();
                }
                let Some(answer) = self.store_version(&key, &version, cx) else {
                    return self.ignore();
                };
                (operation, answer)
            }
            Message::Probe { sent_at } => return cx.send(from, Message::ProbeReply { sent_at }),
            Message::ProbeReply { sent_at } => {
                self.operations.on_probe_reply(index, Probe { sent_at }, cx.now(), &self.config);
                return self.on_wake(cx);
            }
        };

        // The reply waits for the disk, so the state that it reports survives a crash.
        cx.send(from, Message::Reply { operation, answer });
    }

    fn look_up(&self, key: &[u8]) -> Answer {
        Answer::Version(self.replica.versions.get(key).cloned().unwrap_or_default())
    }

    /// Stores a version. Returns `None` if a different value has the same timestamp.
    fn store_version(
        &mut self,
        key: &Bytes,
        version: &Version,
        cx: &mut Context<'_, Self>,
    ) -> Option<Answer> {
        self.counter = self.counter.max(version.timestamp.counter);
        match self.replica.store(key, version, Capacity::Keys, cx) {
            StoreOutcome::New | StoreOutcome::AlreadyHeld => Some(Answer::Stored),
            StoreOutcome::Full => Some(Answer::Full),
            StoreOutcome::Conflict => None,
        }
    }
}

/// The coordinator role.
impl Store {
    fn on_request(&mut self, request: Request, cx: &mut Context<'_, Self>) {
        let versions = &self.replica.versions;
        if let Some(refusal) = self.operations.refusal(&request, &self.config, versions) {
            return cx.emit_early(Event::Refused { request, refusal });
        }

        // Repair has the lowest priority, so evict the oldest repair to make room.
        if self.operations.len() >= self.config.operations_max
            && let Some(&oldest) = self.repairing.first()
        {
            self.take(oldest);
        }

        let (version, answer, gate) = match &request {
            Request::Read { key, .. } => {
                (Version::default(), self.look_up(key), self.replica.incarnation_token)
            }
            Request::Write { key, value, .. } => {
                let counter = self.counter.max(self.wall_ticks(cx.wall()));
                let highest = Timestamp { counter, ..Timestamp::ZERO };
                let version = highest
                    .above(self.config.id())
                    .map(|timestamp| Version { timestamp, value: value.clone() });
                let stored = version.and_then(|it| Some((self.store_version(key, &it, cx)?, it)));
                let Some((answer, version)) = stored else {
                    let refusal = Refusal::TimestampsUsedUp;
                    return cx.emit_early(Event::Refused { request, refusal });
                };
                // No other node receives the timestamp before its record is durable.
                (version, answer, cx.last_token())
            }
        };

        let contacted = self.initial_targets(&request, cx);
        let progress = Progress { contacted, has_replied: false, repair: None };
        let mut operation = Operation::new(request, progress, gate);
        operation.best = version;
        let number = self.operations.begin(operation, cx.now(), &self.config);

        if contacted.contains(self.config.own_index()) {
            self.operations.respond_when_durable(cx.last_token(), number, answer);
        }
        self.send_requests(contacted, number, cx);
    }

    /// The wall clock in ticks. An out-of-range clock is ignored, so that it cannot exhaust the
    /// timestamps.
    fn wall_ticks(&self, wall: Time) -> u64 {
        let ticks = wall.as_nanos() / TICK_NS;
        if self.config.quorums.wall_clock && ticks < Timestamp::COUNTER_MAX { ticks } else { 0 }
    }

    /// The members to which an operation is first sent.
    fn initial_targets(&self, request: &Request, cx: &mut Context<'_, Self>) -> Members {
        let all = Members::first(self.config.members().len());
        let is_write = matches!(request, Request::Write { .. });
        if is_write || self.config.quorums.fanout == ReadFanout::All {
            return all;
        }

        let mut contacted = Members::NONE;
        // This terminates, because the set of all members is a quorum.
        while !self.config.is_quorum(contacted, Side::Read) {
            let others = all.without(contacted);
            let drawn = cx.choose(others.len() as u64) as usize;
            match others.indices().nth(drawn) {
                Some(index) => contacted.insert(index),
                None => return all,
            }
        }
        contacted
    }

    /// Counts the first response of each contacted member, if it matches the request.
    fn on_response(
        &mut self,
        index: usize,
        number: u64,
        answer: Answer,
        cx: &mut Context<'_, Self>,
    ) {
        let Some(operation) = self.operations.get_mut(number) else {
            return;
        };
        if !operation.state.contacted.contains(index) || operation.has_responded(index) {
            return;
        }

        match answer {
            Answer::Version(version)
                if !operation.is_write()
                    && (version == Version::default()
                        || self.config.is_valid(operation.request.key(), &version)) =>
            {
                self.counter = self.counter.max(version.timestamp.counter);
                operation.record_version(index, version);
            }
            Answer::Stored if operation.is_write() => operation.responded.insert(index),
            Answer::Full if operation.is_write() => operation.full.insert(index),
            // The response does not match the request.
            _ => return,
        }

        self.advance(number, cx);
    }

    /// Responds to the client once a quorum has responded, and ends the operation if no repair
    /// remains.
    fn advance(&mut self, number: u64, cx: &mut Context<'_, Self>) {
        let Some(operation) = self.operations.get_mut(number) else {
            return;
        };

        let is_write = operation.is_write();
        let side = if is_write { Side::Write } else { Side::Read };
        let with_room = Members::first(self.config.members().len()).without(operation.full);
        if !operation.state.has_replied && self.config.is_quorum(operation.responded, side) {
            operation.state.has_replied = true;
            let event = Event::done(operation.request.clone(), operation.best.clone());
            self.operations.release_client(number);
            self.repairing.insert(number);
            cx.emit_early(event);
        } else if !operation.state.has_replied && !self.config.is_quorum(with_room, side) {
            return self.give_up(number, cx);
        }

        let Some(operation) = self.operations.get(number) else {
            return;
        };
        let continues = is_write || self.config.quorums.read_repair;
        if operation.state.has_replied && (operation.is_complete() || !continues) {
            self.repair_and_end(number, cx);
        }
    }

    /// Ends an operation whose client has its response. With read repair, a read sends its result
    /// to the stale replicas, without waiting for their responses.
    fn repair_and_end(&mut self, number: u64, cx: &mut Context<'_, Self>) {
        let Some(operation) = self.take(number) else {
            return;
        };
        let timestamp = operation.best.timestamp;
        let stale = operation.responded.without(operation.holders);
        let stale = stale.without(operation.state.repaired(timestamp));
        if operation.is_write() || !self.config.quorums.read_repair || stale.len() == 0 {
            return;
        }

        // Pending reads of the key are ahead of this repair, and will find the same replicas stale.
        let (key, version) = (operation.request.key().clone(), operation.best);
        for other in self.operations.iter_mut().filter(|other| *other.request.key() == key) {
            let targets = stale.with(other.state.repaired(timestamp));
            other.state.repair = Some(Repair { timestamp, targets });
        }

        let operation = self.replica.name(number);
        if stale.contains(self.config.own_index()) {
            self.store_version(&key, &version, cx);
        }
        for (index, to) in self.config.others() {
            if stale.contains(index) {
                let (key, version) = (key.clone(), version.clone());
                let message = Message::Write { operation, key, version };
                // The version is durable at the replica that reported it.
                cx.send_after(to, message, self.replica.incarnation_token);
            }
        }
    }

    /// Sends the request to those of `targets` that have not responded.
    fn send_requests(&self, targets: Members, number: u64, cx: &mut Context<'_, Self>) {
        let Some(operation) = self.operations.get(number) else {
            return;
        };

        let name = self.replica.name(number);
        for (index, to) in self.config.others() {
            if !targets.contains(index) || operation.has_responded(index) {
                continue;
            }

            let key = operation.request.key().clone();
            let message = match operation.request {
                Request::Read { .. } => Message::Read { operation: name, key },
                Request::Write { .. } => {
                    Message::Write { operation: name, key, version: operation.best.clone() }
                }
            };
            // The message does not depend on later records of this node, so it need not wait for
            // them.
            cx.send_after(to, message, operation.gate);
        }
    }

    fn on_wake(&mut self, cx: &mut Context<'_, Self>) {
        while let Some((number, due)) = self.operations.next_due(cx.now(), &self.config) {
            let Some(operation) = self.operations.get(number) else {
                continue;
            };
            let has_replied = operation.state.has_replied;
            match due {
                Due::Retry(retry) if !has_replied || operation.is_write() => {
                    self.retry(number, retry, cx);
                }
                _ if has_replied => self.repair_and_end(number, cx),
                _ => self.give_up(number, cx),
            }
        }
    }

    /// Probes and retransmits. A member that was not chosen at first is treated as if its request
    /// were lost, so it is asked only if it replies to a probe while the read still waits.
    fn retry(&mut self, number: u64, retry: Retry, cx: &mut Context<'_, Self>) {
        let Some(operation) = self.operations.get_mut(number) else {
            return;
        };

        let silent = retry.silent.without(operation.full);
        for (index, to) in self.config.others().filter(|&(index, _)| silent.contains(index)) {
            let sent_at = operation.sent_at(index);
            if let Some(probe) = self.probes.begin(to, sent_at, cx.now(), &self.config) {
                cx.send(to, Message::Probe { sent_at: probe.sent_at });
            }
        }

        let contacted = &mut operation.state.contacted;
        *contacted = contacted.with(retry.lost);
        if !contacted.contains(self.config.own_index()) {
            contacted.insert(self.config.own_index());
            let key = operation.request.key().clone();
            let answer = self.look_up(&key);
            self.operations.respond_when_durable(cx.last_token(), number, answer);
        }
        self.send_requests(retry.lost, number, cx);
    }

    /// Ends an operation that cannot continue, or has taken too long.
    fn give_up(&mut self, number: u64, cx: &mut Context<'_, Self>) {
        let Some(operation) = self.take(number) else {
            return;
        };
        let refusal = Refusal::NoQuorum;
        cx.emit_early(match operation.request {
            // The write is stored locally, so a later read may return it.
            Request::Write { id, .. } => Event::Unknown { id },
            request @ Request::Read { .. } => Event::Refused { request, refusal },
        });
    }

    fn take(&mut self, number: u64) -> Option<Operation> {
        self.repairing.remove(&number);
        self.operations.take(number)
    }
}

impl Recover for Store {
    type Config = Config;
    type Error = RecoverError;

    fn recover(config: &Config, records: Vec<Stored<Record>>) -> Result<Self, RecoverError> {
        let replica = Replica::recover(config, records)?;
        let versions = replica.versions.iter();
        let counters = versions.map(|(_, version)| version.timestamp.counter);
        Ok(Self {
            config: config.clone(),
            counter: counters.max().unwrap_or(0),
            replica,
            operations: Operations::new(),
            probes: Probes::new(),
            repairing: BTreeSet::new(),
            ignored: 0,
        })
    }

    fn record_weight_bytes(record: &Self::Record) -> usize {
        usize::try_from(record.estimated_bytes()).unwrap_or(usize::MAX)
    }
}
