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
//! 5. Both ends of every channel must agree on its messages: see `counts.rs`.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use transport::internal::SortedMap;
use transport::{NodeId, RequestId, Time, weakness};

use crate::counts::{End, check_channel};
use crate::waiting::Pending;
use crate::{AbortReason, Announcement, GlobalSnapshot, LocalState, Report, SnapshotId};

/// The snapshots that this node has started, in order.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Collections<S, M> {
    members: Vec<NodeId>,
    active: Vec<Collection<S, M>>,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Collection<S, M> {
    requests: Vec<Pending>,
    /// Other nodes that have joined this snapshot on behalf of their clients.
    joined: Vec<NodeId>,
    id: SnapshotId,
    deadline: Time,
    reports: SortedMap<NodeId, MemberReport<S, M>>,
    missed: Vec<Missed>,
}

/// An announcement of the receiver `to` that the sender `from` lacked at its cut.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Missed {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) announcement: Announcement,
}

/// The local snapshot of one member.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct MemberReport<S, M> {
    /// The incarnation that recorded it.
    incarnation: u64,
    local: LocalState<S, M>,
}

/// A report that is late, a duplicate, or from a non-member.
pub(crate) struct UnexpectedReport;

/// The result of a snapshot.
pub(crate) struct Completion<S, M> {
    pub(crate) requests: Vec<Pending>,
    pub(crate) joined: Vec<NodeId>,
    pub(crate) missed: Vec<Missed>,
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

    pub(crate) fn has_request(&self, request: RequestId) -> bool {
        let mut requests = self.active.iter().flat_map(|it| &it.requests);
        requests.any(|pending| pending.request == request)
    }

    pub(crate) fn begin(&mut self, requests: Vec<Pending>, id: SnapshotId, deadline: Time) {
        self.active.push(Collection {
            requests,
            joined: Vec::new(),
            id,
            deadline,
            reports: SortedMap::new(),
            missed: Vec::new(),
        });
    }

    /// Rule 4: records that `node` has joined a snapshot. Returns whether the snapshot is in
    /// progress.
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

    /// Processes a report, and returns the result of the snapshot if that ends it.
    pub(crate) fn on_report(
        &mut self,
        from: NodeId,
        report: Report<S, M>,
    ) -> Result<Option<Completion<S, M>>, UnexpectedReport> {
        let Report { id, incarnation, outcome } = report;
        let index = self.active.iter().position(|it| it.id == id).ok_or(UnexpectedReport)?;
        let collection = self.active.get_mut(index).ok_or(UnexpectedReport)?;
        if self.members.binary_search(&from).is_err() {
            return Err(UnexpectedReport);
        }

        // Rule 3: the cut needs every member, so there is no point in waiting for the others.
        let local = match outcome {
            Ok(local) => local,
            Err(reason) => return Ok(self.end(index, Err(reason))),
        };

        // Rule 2: a member that restarts forgets the snapshot, and a late marker makes it record
        // again. Its two states belong to different cuts.
        match collection.reports.get(&from) {
            Some(known) if known.incarnation == incarnation => return Err(UnexpectedReport),
            Some(_) => {
                let reason = AbortReason::Restarted { node: from };
                return Ok(self.end(index, Err(reason)));
            }
            None => {}
        }

        collection.reports.insert(from, MemberReport { incarnation, local });
        if collection.reports.len() < self.members.len() {
            return Ok(None);
        }

        let checked = collection.check_incarnations().and_then(|()| collection.check_counts());
        let result = checked.map(|()| collection.take());
        Ok(self.end(index, result))
    }

    /// Aborts a snapshot that the member `node` does not record, unless that node has reported.
    pub(crate) fn abort_without_report(
        &mut self,
        node: NodeId,
        id: SnapshotId,
    ) -> Option<Completion<S, M>> {
        self.members.binary_search(&node).ok()?;
        let is_waiting = |it: &Collection<S, M>| it.id == id && !it.reports.contains_key(&node);
        let index = self.active.iter().position(is_waiting)?;
        self.end(index, Err(AbortReason::Timeout { missing: vec![node] }))
    }

    /// Aborts all snapshots, and returns the requests that they served.
    pub(crate) fn abort_all(&mut self) -> Vec<Pending> {
        let collections = self.active.drain(..);
        collections.flat_map(|collection| collection.requests).collect()
    }

    /// Rule 3: aborts the first snapshot that has timed out.
    pub(crate) fn expire(&mut self, now: Time) -> Option<Completion<S, M>> {
        let index = self.active.iter().position(|it| it.deadline <= now)?;
        let reports = &self.active.get(index)?.reports;
        let missing = self.members.iter().copied();
        let missing = missing.filter(|member| !reports.contains_key(member));
        let missing = missing.collect();
        self.end(index, Err(AbortReason::Timeout { missing }))
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        self.active.iter().map(|it| it.deadline).min()
    }

    fn end(
        &mut self,
        index: usize,
        outcome: Result<GlobalSnapshot<S, M>, AbortReason>,
    ) -> Option<Completion<S, M>> {
        if index >= self.active.len() {
            return None;
        }
        let Collection { requests, joined, missed, id, .. } = self.active.remove(index);
        Some(Completion { requests, joined, missed, id, outcome })
    }
}

impl<S, M> Collection<S, M> {
    /// Rule 2: checks that each channel was closed by the incarnation whose state was recorded.
    fn check_incarnations(&self) -> Result<(), AbortReason> {
        for MemberReport { local, .. } in self.reports.values() {
            for channel in &local.channels {
                let node = channel.from;
                let recorded = self.reports.get(&node).map(|report| report.incarnation);
                if recorded != Some(channel.incarnation) {
                    return Err(AbortReason::Restarted { node });
                }
            }
        }
        Ok(())
    }

    /// Rule 5: checks that each used channel was recorded, and delivered what was sent.
    /// Notes all announcements that the senders lack, so that one retry suffices.
    fn check_counts(&mut self) -> Result<(), AbortReason> {
        // The counts would catch this injected bug too, and hide the wrong snapshot that it causes.
        if weakness("snapshot-ids-mixed") {
            return Ok(());
        }

        for (&from, sender) in self.reports.iter() {
            for (&to, receiver) in self.reports.iter() {
                let [sender, receiver] = [&sender.local, &receiver.local];
                if receiver.channels.iter().any(|channel| channel.from == from) {
                    let ends = [(from, sender), (to, receiver)];
                    match check_channel(ends.map(|(node, it)| End { node, counts: &it.counts })) {
                        Err(AbortReason::RestartUnannounced { .. }) => {
                            let announcement = receiver.counts.announcement(from);
                            self.missed.push(Missed { from, to, announcement });
                        }
                        checked => checked?,
                    }
                } else if sender.counts.has_sent_to(to) {
                    return Err(AbortReason::ChannelOmitted { from, to });
                }
            }
        }

        match self.missed.first() {
            Some(&Missed { from, to, .. }) => Err(AbortReason::RestartUnannounced { from, to }),
            None => Ok(()),
        }
    }

    fn take(&mut self) -> GlobalSnapshot<S, M> {
        let mut states = BTreeMap::new();
        let mut channels = BTreeMap::new();
        for (to, MemberReport { local, .. }) in core::mem::take(&mut self.reports) {
            states.insert(to, local.state);
            for channel in local.channels {
                channels.insert((channel.from, to), channel.messages);
            }
        }
        GlobalSnapshot { id: self.id, states, channels }
    }
}
