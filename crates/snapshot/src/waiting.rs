//! The queue of snapshot requests, which lets concurrent requests share one snapshot.
//!
//! Concurrent snapshots of several initiators are merged, as Spezialetti and Kearns propose (1986):
//! they share one cut, and each initiator receives it. Here a request waits only if its node
//! already has its full share of the `recordings_max` concurrent snapshots in progress, or backs off
//! after a failure.
//!
//! | state of a request | event | next |
//! |---|---|---|
//! | waiting | this node may begin a snapshot | served by that snapshot, together with all other waiting requests |
//! | waiting | another initiator's marker shows that its snapshot began after the request | joined to it |
//! | served, joined | the snapshot is complete | `Taken` |
//! | served, joined | a node hit its concurrency limit or had missed a restart, or the joined snapshot failed | waiting, unless timed out |
//! | served | the snapshot failed for another reason | `Aborted` |
//! | joined | the initiator does not respond in time | `Aborted` |
//!
//! # Invariants
//!
//! - *No stale cut*: every state is recorded after the request arrived, because the snapshot begins
//!   after it. That is known of another initiator's snapshot if its marker follows, on the channel
//!   from that initiator, the marker of a snapshot that this node began after the request.
//! - *No overload*: if all members start their share of snapshots at once, no participant exceeds
//!   `recordings_max`, provided that there are at most `recordings_max` members. In a larger
//!   cluster, initiators whose snapshots fail retry after a random delay.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use transport::internal::SortedMap;
use transport::{NodeId, RequestId, Time};

use crate::SnapshotId;

/// The request queue holds at most this many times `recordings_max` requests.
const WAITING_MAX: usize = 64;

/// A snapshot request with its deadline.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Pending {
    pub(crate) request: RequestId,
    pub(crate) deadline: Time,
    /// The newest snapshot of this node when the request arrived. Its number is 0 if there was none.
    pub(crate) after: SnapshotId,
    /// Whether an earlier snapshot for this request has failed.
    pub(crate) has_failed: bool,
}

/// A snapshot of another initiator that serves clients of this node.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Joined {
    id: SnapshotId,
    requests: Vec<Pending>,
    deadline: Time,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Waiting {
    requests: VecDeque<Pending>,
    joined: Vec<Joined>,
    /// The newest snapshot of this node whose marker each sender has returned.
    returned: SortedMap<NodeId, SnapshotId>,
    /// The end of the backoff after a snapshot hit a concurrency limit.
    begin_at: Option<Time>,
    requests_max: usize,
}

impl Waiting {
    pub(crate) const fn new(recordings_max: usize) -> Self {
        Self {
            requests: VecDeque::new(),
            joined: Vec::new(),
            returned: SortedMap::new(),
            begin_at: None,
            requests_max: recordings_max.saturating_mul(WAITING_MAX),
        }
    }

    pub(crate) fn has_request(&self, request: RequestId) -> bool {
        let joined = self.joined.iter().flat_map(|joined| &joined.requests);
        let mut requests = self.requests.iter().chain(joined);
        requests.any(|pending| pending.request == request)
    }

    /// The number of requests that wait or have joined.
    pub(crate) fn len(&self) -> usize {
        let joined = self.joined.iter().map(|joined| joined.requests.len());
        joined.fold(self.requests.len(), usize::saturating_add)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.len() >= self.requests_max
    }

    pub(crate) fn push(&mut self, pending: Pending) {
        self.requests.push_back(pending);
    }

    /// Takes all waiting requests for a new snapshot, unless a backoff is in progress.
    pub(crate) fn take(&mut self, now: Time) -> Option<Vec<Pending>> {
        if self.requests.is_empty() || self.begin_at.is_some_and(|at| now < at) {
            return None;
        }
        self.begin_at = None;
        Some(self.requests.drain(..).collect())
    }

    /// Notes a marker of this node's snapshot `id` from `sender`.
    pub(crate) fn on_own_marker(&mut self, sender: NodeId, id: SnapshotId) {
        self.returned.insert(sender, id);
    }

    /// Attaches the requests that precede the snapshot `id` to it. Its marker has just arrived from
    /// its initiator. Returns whether there were any.
    pub(crate) fn join(&mut self, id: SnapshotId, deadline: Time) -> bool {
        let Some(&returned) = self.returned.get(&id.initiator) else {
            return false;
        };
        let precedes = |pending: &Pending| pending.after < returned;
        let requests: Vec<Pending> = self.requests.iter().copied().filter(precedes).collect();
        if requests.is_empty() {
            return false;
        }

        self.requests.retain(|pending| !precedes(pending));
        self.joined.push(Joined { id, requests, deadline });
        true
    }

    /// Removes and returns the requests that joined the finished snapshot `id`.
    pub(crate) fn end(&mut self, id: SnapshotId) -> Vec<Pending> {
        let index = self.joined.iter().position(|joined| joined.id == id);
        index.map_or(Vec::new(), |index| self.joined.remove(index).requests)
    }

    /// Removes and returns a joined snapshot whose initiator did not respond in time.
    pub(crate) fn expire(&mut self, now: Time) -> Option<(SnapshotId, Vec<Pending>)> {
        self.begin_at = self.begin_at.filter(|&at| now < at);
        let late = self.joined.iter().find(|joined| joined.deadline <= now)?;
        let id = late.id;
        Some((id, self.end(id)))
    }

    /// Requeues requests whose snapshot hit a concurrency limit, until `begin_at`.
    pub(crate) fn retry(&mut self, requests: impl IntoIterator<Item = Pending>, begin_at: Time) {
        self.requests.extend(requests);

        // Do not extend a running backoff. During a backoff, the requests join other initiators'
        // snapshots. If each failure of such a snapshot extended it, this node might never initiate
        // its own.
        self.begin_at.get_or_insert(begin_at);
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        let joined = self.joined.iter().map(|joined| joined.deadline);
        joined.chain(self.begin_at).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn snapshot(initiator: u32, number: u64) -> SnapshotId {
        SnapshotId { initiator: NodeId(initiator), incarnation: 1, number }
    }

    /// A request that has arrived after the snapshot of node 0 with the same number.
    const fn pending(id: u64) -> Pending {
        let after = snapshot(0, id);
        Pending { request: RequestId(id), deadline: Time::MAX, after, has_failed: false }
    }

    #[test]
    fn only_requests_before_the_returned_marker_join() {
        let mut waiting = Waiting::new(1);
        waiting.push(pending(1));
        waiting.push(pending(2));
        waiting.on_own_marker(NodeId(1), snapshot(0, 2));

        assert!(!waiting.join(snapshot(2, 7), Time::MAX));
        assert!(waiting.join(snapshot(1, 7), Time::MAX));
        assert_eq!(waiting.end(snapshot(1, 7)), [pending(1)]);
        assert_eq!(waiting.take(Time::ZERO), Some([pending(2)].into()));
    }

    #[test]
    fn further_failures_do_not_postpone_a_retry() {
        let mut waiting = Waiting::new(1);
        waiting.retry([pending(1)], Time::from_millis(10));
        waiting.retry([pending(2)], Time::from_millis(19));

        assert_eq!(waiting.take(Time::from_millis(9)), None);
        assert_eq!(waiting.take(Time::from_millis(10)), Some([1, 2].map(pending).into()));
    }

    #[test]
    fn backoff_expires_at_or_after_its_deadline() {
        let due = Time::from_millis(10);
        for (now, deadline) in [(9, Some(due)), (10, None), (11, None)] {
            let mut waiting = Waiting::new(1);
            waiting.retry([], due);
            waiting.expire(Time::from_millis(now));
            assert_eq!(waiting.deadline(), deadline, "at {now} ms");
        }
    }
}
