//! Pending operations: their responses, retransmission timers and deadlines.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::{fmt, mem};

use transport::{Bytes, RequestId, Time, Token};

use super::retransmission::{Cost, Retransmission};
use super::versions::Versions;
use super::{Config, Probe, Refusal, Request, Retry, Version};

/// The ID of an operation, unique among all operations of its node, across restarts.
///
/// ```
/// use stores::registers::OperationName;
/// assert_eq!(OperationName { incarnation: 2, number: 7 }.to_string(), "2.7");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct OperationName {
    /// The number of times the node had started; at most
    /// [`INCARNATION_MAX`](Self::INCARNATION_MAX).
    pub incarnation: u64,
    /// The operation's number within that incarnation.
    pub number: u64,
}

impl OperationName {
    /// The last valid incarnation of a node, 2⁴⁸.
    pub const INCARNATION_MAX: u64 = 1 << 48;

    /// Identifies no operation, because incarnations count from 1.
    pub(crate) const NONE: Self = Self { incarnation: 0, number: 0 };
}

impl fmt::Display for OperationName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.incarnation, self.number)
    }
}

/// A pending operation. `S` is its protocol-specific state.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Operation<S> {
    pub(crate) request: Request,
    pub(crate) state: S,
    /// The members that have given the requested response.
    pub(crate) responded: Members,
    /// The members that have no room for the key.
    pub(crate) full: Members,
    /// The version to store, or the greatest one received.
    pub(crate) best: Version,
    /// The members that have responded with `best`.
    pub(crate) holders: Members,
    /// The record that must be durable before the operation's messages are sent.
    pub(crate) gate: Token,
    retransmission: Retransmission,
    /// The time of the next probe or retransmission, or of the timeout.
    timer: Time,
    expires_at: Time,
}

impl<S> Operation<S> {
    pub(crate) fn new(request: Request, state: S, gate: Token) -> Self {
        Self {
            request,
            state,
            responded: Members::NONE,
            full: Members::NONE,
            best: Version::default(),
            holders: Members::NONE,
            gate,
            retransmission: Retransmission::default(),
            timer: Time::ZERO,
            expires_at: Time::ZERO,
        }
    }

    /// Records a member's response to a read. Only its first response counts.
    pub(crate) fn record_version(&mut self, index: usize, version: Version) {
        if self.responded.contains(index) {
            return;
        }

        self.responded.insert(index);
        if version.timestamp > self.best.timestamp {
            self.best = version;
            self.holders = Members::NONE;
        } else if version.timestamp < self.best.timestamp {
            return;
        }
        self.holders.insert(index);
    }

    /// The time at which the current request was last sent to a member.
    pub(crate) fn sent_at(&self, index: usize) -> Time {
        self.retransmission.sent_at(index)
    }

    /// Moves the operation's entry in `timers` to its next deadline.
    fn set_timer(&mut self, number: u64, timers: &mut BTreeSet<(Time, u64)>) {
        timers.remove(&(self.timer, number));
        self.timer = self.retransmission.deadline().min(self.expires_at);
        timers.insert((self.timer, number));
    }
}

/// The reason why an operation's timer has expired.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Due {
    /// The caller removes the operation.
    Timeout,
    /// The caller sends these messages. The next timer is already set.
    Retry(Retry),
}

/// The operations of a node's clients, by number, with a timer for each. `A` is the type of a
/// replica's response.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Operations<S, A> {
    pending: BTreeMap<u64, Operation<S>>,
    number_next: u64,
    /// The operation of each waiting client.
    waiting: BTreeMap<RequestId, u64>,
    timers: BTreeSet<(Time, u64)>,
    /// Responses of the node's own replica, released when their tokens are durable. The tokens are
    /// ascending.
    local_responses: VecDeque<(Token, u64, A)>,
}

impl<S, A> Operations<S, A> {
    pub(crate) const fn new() -> Self {
        Self {
            pending: BTreeMap::new(),
            number_next: 0,
            waiting: BTreeMap::new(),
            timers: BTreeSet::new(),
            local_responses: VecDeque::new(),
        }
    }

    /// The reason to reject a request before any work is done for it.
    pub(crate) fn refusal<Q>(
        &self,
        request: &Request,
        config: &Config<Q>,
        versions: &Versions,
    ) -> Option<Refusal> {
        let operations_max = config.operations_max;
        let limits = config.request_limits(request.key().len());
        let (is_write, value) = match request {
            Request::Read { .. } => (false, None),
            Request::Write { value, .. } => (true, value.as_ref()),
        };

        // If the disk hangs, local responses stay queued long after their operations have timed
        // out.
        let held = self.waiting.len().max(self.local_responses.len());
        if self.waiting.contains_key(&request.id()) {
            Some(Refusal::RepeatedId)
        } else if held >= operations_max {
            Some(Refusal::Overloaded { operations_max })
        } else if request.key().len() > limits.key_bytes_max {
            let bytes_max = limits.key_bytes_max;
            Some(Refusal::KeyTooLong { bytes_max })
        } else if value.is_some_and(|value| value.len() > limits.value_bytes_max) {
            let bytes_max = limits.value_bytes_max;
            Some(Refusal::ValueTooLong { bytes_max })
        } else if is_write && !versions.has_room(request.key()) {
            // The writer's own replica is the first to store a version.
            Some(Refusal::Full)
        } else {
            None
        }
    }

    /// Starts an operation and its timeout.
    pub(crate) fn begin<Q>(
        &mut self,
        mut operation: Operation<S>,
        now: Time,
        config: &Config<Q>,
    ) -> u64 {
        let number = self.number_next;
        self.number_next = number.saturating_add(1);
        operation.expires_at = now.plus_nanos(config.timeout_ns);

        self.waiting.insert(operation.request.id(), number);
        self.pending.insert(number, operation);
        self.reset_backoff(number, now, config);
        number
    }

    /// Restarts the loss detection, because the caller sends a new request to all peers.
    pub(crate) fn reset_backoff<Q>(&mut self, number: u64, now: Time, config: &Config<Q>) {
        if let Some(operation) = self.pending.get_mut(&number) {
            operation.retransmission = Retransmission::new(now, config);
            operation.set_timer(number, &mut self.timers);
        }
    }

    /// Schedules the retransmission of every request to this member that the probe has overtaken.
    pub(crate) fn on_probe_reply<Q>(
        &mut self,
        index: usize,
        probe: Probe,
        now: Time,
        config: &Config<Q>,
    ) {
        for (&number, operation) in &mut self.pending {
            if !operation.responded.contains(index) {
                operation.retransmission.on_probe_reply(index, probe, now, config);
                operation.set_timer(number, &mut self.timers);
            }
        }
    }

    /// The next operation whose timer has expired.
    pub(crate) fn next_due<Q>(&mut self, now: Time, config: &Config<Q>) -> Option<(u64, Due)> {
        let &(_, number) = self.timers.first().filter(|&&(timer, _)| timer <= now)?;
        let operations = self.pending.len();
        let operation = self.pending.get_mut(&number)?;
        if operation.expires_at <= now {
            return Some((number, Due::Timeout));
        }

        let missing = Members::first(config.members().len()).without(operation.responded);
        let cost = Cost::of(&operation.request, operations, config);
        let retry = operation.retransmission.retry(missing, cost, now, config);
        operation.set_timer(number, &mut self.timers);
        Some((number, Due::Retry(retry)))
    }

    /// Frees the request ID after the client has its response. The operation continues.
    pub(crate) fn release_client(&mut self, number: u64) {
        if let Some(operation) = self.pending.get(&number) {
            let id = operation.request.id();
            if self.waiting.get(&id) == Some(&number) {
                self.waiting.remove(&id);
            }
        }
    }

    pub(crate) fn take(&mut self, number: u64) -> Option<Operation<S>> {
        self.release_client(number);
        let operation = self.pending.remove(&number)?;
        self.timers.remove(&(operation.timer, number));
        debug_assert_eq!(self.pending.len(), self.timers.len(), "each operation has one timer");
        Some(operation)
    }

    /// Queues a response of the local replica until the record `last` is durable.
    pub(crate) fn respond_when_durable(&mut self, last: Token, number: u64, answer: A) {
        self.local_responses.push_back((last, number, answer));
    }

    /// The next response of the node's own replica that is durable.
    pub(crate) fn pop_local_response(&mut self, durable: Token) -> Option<(u64, A)> {
        if self.local_responses.front()?.0 > durable {
            return None;
        }
        let (_, number, answer) = self.local_responses.pop_front()?;
        Some((number, answer))
    }

    pub(crate) fn get(&self, number: u64) -> Option<&Operation<S>> {
        self.pending.get(&number)
    }

    pub(crate) fn get_mut(&mut self, number: u64) -> Option<&mut Operation<S>> {
        self.pending.get_mut(&number)
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Operation<S>> {
        self.pending.values_mut()
    }

    /// Discards the responses of a member that lost its storage. All operations are renumbered, so
    /// that its in-flight responses match none of them, and it can respond again after rejoining.
    pub(crate) fn discard_responses(&mut self, index: usize) {
        let mut lost = Members::NONE;
        lost.insert(index);

        let mut numbers = BTreeMap::new();
        for (old_number, mut operation) in mem::take(&mut self.pending) {
            let number = self.number_next;
            self.number_next = number.saturating_add(1);
            numbers.insert(old_number, number);
            operation.responded = operation.responded.without(lost);
            operation.full = operation.full.without(lost);
            operation.holders = operation.holders.without(lost);
            self.timers.remove(&(operation.timer, old_number));
            self.timers.insert((operation.timer, number));
            self.pending.insert(number, operation);
        }

        let waiting = self.waiting.values_mut();
        let local_responses = self.local_responses.iter_mut().map(|(_, number, _)| number);
        for number in waiting.chain(local_responses) {
            *number = numbers.get(number).copied().unwrap_or(*number);
        }
    }

    /// The operations, by number.
    pub(crate) fn numbers(&self) -> Vec<u64> {
        self.pending.keys().copied().collect()
    }

    /// The keys of all operations.
    pub(crate) fn keys(&self) -> BTreeSet<Bytes> {
        let operations = self.pending.values();
        operations.map(|operation| operation.request.key().clone()).collect()
    }

    pub(crate) fn len(&self) -> usize {
        self.pending.len()
    }

    /// The number of operations with a waiting client.
    pub(crate) fn waiting_len(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        self.timers.first().map(|&(timer, _)| timer)
    }
}

/// A set of members, by index.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Members(u64);

impl Members {
    pub(crate) const NONE: Self = Self(0);
    pub(crate) const ALL: Self = Self(u64::MAX);

    /// The first `count` indices.
    pub(crate) fn first(count: usize) -> Self {
        let mut members = Self::NONE;
        (0..count).for_each(|index| members.insert(index));
        members
    }

    pub(crate) const fn contains(self, index: usize) -> bool {
        self.0 & bit(index) != 0
    }

    pub(crate) const fn insert(&mut self, index: usize) {
        self.0 |= bit(index);
    }

    pub(crate) const fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// The indices in order.
    pub(crate) fn indices(self) -> impl Iterator<Item = usize> {
        (0..64).filter(move |index| self.contains(*index))
    }

    pub(crate) const fn with(self, others: Self) -> Self {
        Self(self.0 | others.0)
    }

    pub(crate) const fn without(self, others: Self) -> Self {
        Self(self.0 & !others.0)
    }
}

/// The mask for a member index, which is below [`MEMBERS_MAX`](super::MEMBERS_MAX) and so fits a
/// `u64`.
const fn bit(index: usize) -> u64 {
    if index < 64 { 1 << index } else { 0 }
}
