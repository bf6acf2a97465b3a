//! The initiator role: assembles the reports of all members into a global state.
//!
//! # Rules
//!
//! 1. A snapshot is complete when every member has reported.
//! 2. *One incarnation per node*: all markers of a node must come from the incarnation that
//!    recorded its state. Otherwise the node restarted in between, and the snapshot is aborted.
//!    Markers of an earlier incarnation do not delimit the messages of the current one.
//! 3. The first failure that a participant reports, or the timeout, aborts the snapshot.
//! 4. The result goes to every client that the snapshot serves, and to every node that joined it:
//!    see `waiting.rs`.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use transport::sorted::SortedMap;
use transport::{NodeId, RequestId, Time};

use crate::waiting::Pending;
use crate::{AbortReason, GlobalSnapshot, LocalState, Report, SnapshotId};

/// The snapshots that this node has started, in order.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Collections<S, M> {
    members: Vec<NodeId>,
    active: Vec<Collection<S, M>>,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Collection<S, M> {
    asks: Vec<Pending>,
    /// The nodes whose clients it serves too.
    joined: Vec<NodeId>,
    id: SnapshotId,
    deadline: Time,
    reports: SortedMap<NodeId, (u64, LocalState<S, M>)>,
}

/// The result of a snapshot.
pub(crate) struct Verdict<S, M> {
    pub(crate) asks: Vec<Pending>,
    pub(crate) joined: Vec<NodeId>,
    pub(crate) id: SnapshotId,
    pub(crate) outcome: Result<GlobalSnapshot<S, M>, AbortReason>,
}

impl<S, M> Collections<S, M> {
    pub(crate) const fn new(members: Vec<NodeId>) -> Self {
        Self { members, active: Vec::new() }
    }

    pub(crate) const fn len(&self) -> usize {
        self.active.len()
    }

    pub(crate) fn holds(&self, request: RequestId) -> bool {
        let mut asks = self.active.iter().flat_map(|it| &it.asks);
        asks.any(|ask| ask.request == request)
    }

    pub(crate) fn begin(&mut self, asks: Vec<Pending>, id: SnapshotId, deadline: Time) {
        self.active.push(Collection {
            asks,
            joined: Vec::new(),
            id,
            deadline,
            reports: SortedMap::new(),
        });
    }

    /// Rule 4: `node` has joined a snapshot. Returns whether it is in progress.
    pub(crate) fn join(&mut self, node: NodeId, id: SnapshotId) -> bool {
        let collection = self.active.iter_mut().find(|it| it.id == id);
        let Some(collection) = collection else {
            return false;
        };
        if !collection.joined.contains(&node) {
            collection.joined.push(node);
        }
        true
    }

    /// Processes a report. `Err`: no snapshot waits for it.
    pub(crate) fn hear(
        &mut self,
        from: NodeId,
        report: Report<S, M>,
    ) -> Result<Option<Verdict<S, M>>, ()> {
        let Report { id, incarnation, outcome } = report;
        let place = self.active.iter().position(|it| it.id == id).ok_or(())?;
        let collection = self.active.get_mut(place).ok_or(())?;
        if self.members.binary_search(&from).is_err() {
            return Err(());
        }
        let local = match outcome {
            Ok(local) => local,
            Err(reason) => return Ok(self.end(place, Err(reason))),
        };
        match collection.reports.get(&from) {
            Some(&(known, _)) if known == incarnation => return Err(()),
            Some(_) => {
                let reason = AbortReason::Restarted { node: from };
                return Ok(self.end(place, Err(reason)));
            }
            None => {}
        }
        collection.reports.insert(from, (incarnation, local));
        if collection.reports.len() < self.members.len() {
            return Ok(None);
        }
        let verdict = collection.check().map(|()| collection.take());
        Ok(self.end(place, verdict))
    }

    /// Aborts all snapshots, and returns the requests that they served.
    pub(crate) fn give_up_all(&mut self) -> Vec<Pending> {
        let collections = self.active.drain(..);
        collections.flat_map(|collection| collection.asks).collect()
    }

    /// Rule 3: aborts the first snapshot that has timed out.
    pub(crate) fn expire(&mut self, now: Time) -> Option<Verdict<S, M>> {
        let place = self.active.iter().position(|it| it.deadline <= now)?;
        let reports = &self.active.get(place)?.reports;
        let missing = self.members.iter().copied();
        let missing = missing.filter(|member| !reports.contains_key(member));
        let missing = missing.collect();
        self.end(place, Err(AbortReason::Timeout { missing }))
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        self.active.iter().map(|it| it.deadline).min()
    }

    fn end(
        &mut self,
        place: usize,
        outcome: Result<GlobalSnapshot<S, M>, AbortReason>,
    ) -> Option<Verdict<S, M>> {
        if place >= self.active.len() {
            return None;
        }
        let Collection { asks, joined, id, .. } = self.active.remove(place);
        Some(Verdict { asks, joined, id, outcome })
    }
}

impl<S, M> Collection<S, M> {
    /// Rule 2.
    fn check(&self) -> Result<(), AbortReason> {
        for (_, local) in self.reports.values() {
            for channel in &local.channels {
                let node = channel.from;
                let recorded = self.reports.get(&node).map(|(incarnation, _)| *incarnation);
                if recorded != Some(channel.incarnation) {
                    return Err(AbortReason::Restarted { node });
                }
            }
        }
        Ok(())
    }

    fn take(&mut self) -> GlobalSnapshot<S, M> {
        let mut states = BTreeMap::new();
        let mut channels = BTreeMap::new();
        for (to, (_, local)) in core::mem::take(&mut self.reports) {
            states.insert(to, local.state);
            for channel in local.channels {
                channels.insert((channel.from, to), channel.messages);
            }
        }
        GlobalSnapshot { id: self.id, states, channels }
    }
}
