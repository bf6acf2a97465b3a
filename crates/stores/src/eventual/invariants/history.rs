//! The history of one key, as the invariant checker has observed it, and the checks against it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use clocks::{Dot, VectorClock};
use transport::{Bytes, NodeId};

use super::InvariantViolation;
use crate::eventual::versions::is_zero;
use crate::eventual::{Reply, Versions};

#[derive(Clone, Debug, Default)]
pub(super) struct KeyHistory {
    /// Every write that was visible at a replica, except those that `on_crash` has forgotten.
    writes: BTreeMap<Dot<usize>, Write>,
    /// The distinct contexts of all puts and deletes that were requested and not rejected, whether
    /// executed or not.
    requested: Vec<Requested>,
    /// The causal context of each acknowledged write, which covers the versions that it replaced.
    replaced: BTreeMap<Dot<usize>, VectorClock>,
    /// The writes that were acknowledged or shown to a client.
    shown: BTreeSet<Dot<usize>>,
    /// The contexts of the deletes that were acknowledged.
    deleted: Vec<VectorClock>,
    /// The merged version vectors that the key had when replicas purged it. No write that they
    /// cover may reappear.
    purged: Option<VectorClock>,
}

#[derive(Clone, Debug)]
struct Write {
    value: Bytes,
    /// Caches that a context in `requested` covers the write, so that it is allowed to disappear.
    may_be_replaced: bool,
}

#[derive(Clone, Debug)]
struct Requested {
    context: VectorClock,
    /// The number of requests with this context, at least one.
    count: u64,
}

impl KeyHistory {
    /// Records the context of a put or delete that a client has sent.
    pub(super) fn on_request(&mut self, context: &VectorClock) {
        match self.requested.iter_mut().find(|requested| requested.context == *context) {
            Some(requested) => requested.count = requested.count.saturating_add(1),
            None => self.requested.push(Requested { context: context.clone(), count: 1 }),
        }
    }

    /// Records that a request was rejected. It was not executed, so it cannot account for a missing
    /// write.
    pub(super) fn on_rejection(&mut self, context: &VectorClock) {
        let found = self.requested.iter().position(|requested| requested.context == *context);
        let Some(index) = found else {
            return;
        };

        self.requested[index].count -= 1;
        if self.requested[index].count == 0 {
            self.requested.swap_remove(index);
            self.writes.values_mut().for_each(|write| write.may_be_replaced = false);
        }
    }

    /// Records a reply, and the context of its request if that was a write.
    pub(super) fn on_reply(&mut self, reply: &Reply, context: Option<&VectorClock>) {
        let siblings = reply.versions().siblings().iter();
        self.shown.extend(siblings.map(|sibling| sibling.dot));

        match (reply, context) {
            (Reply::Written { dot, .. }, Some(context)) => {
                self.replaced.insert(*dot, context.clone());
            }
            (Reply::Deleted { .. }, Some(context))
                if !is_zero(context) && !self.deleted.contains(context) =>
            {
                self.deleted.push(context.clone());
            }
            _ => {}
        }
    }

    /// Records that a replica has purged the key, whose last state there was `tombstone`.
    pub(super) fn on_purge(&mut self, tombstone: &Versions) {
        match &mut self.purged {
            // The merge cannot fail, because every clock has one slot per member.
            Some(purged) => drop(purged.merge(tombstone.context())),
            None => self.purged = Some(tombstone.context().clone()),
        }
    }

    /// Forgets the writes of the crashed node in `slot` that neither a client nor a peer has seen.
    pub(super) fn on_crash(&mut self, slot: usize, has_peer_seen: impl Fn(Dot<usize>) -> bool) {
        self.writes
            .retain(|dot, _| dot.actor != slot || self.shown.contains(dot) || has_peer_seen(*dot));
    }

    /// Checks the key's versions at one replica, and records their writes.
    pub(super) fn check_versions(
        &mut self,
        node: NodeId,
        key: &Bytes,
        current: &Versions,
    ) -> Result<(), InvariantViolation> {
        for sibling in current.siblings() {
            let dot = sibling.dot;
            if self.is_write_purged(dot) {
                return Err(InvariantViolation::Resurrected { node, key: key.clone(), dot });
            }

            let write = || Write { value: sibling.value.clone(), may_be_replaced: false };
            if self.writes.entry(dot).or_insert_with(write).value != sibling.value {
                return Err(InvariantViolation::DotNamesTwo { node, key: key.clone(), dot });
            }

            for (&by, context) in &self.replaced {
                if context.contains(dot) && current.has_seen(by) {
                    return Err(InvariantViolation::NotReplaced {
                        node,
                        key: key.clone(),
                        dot,
                        by,
                    });
                }
            }
        }

        match self.first_lost_write(current) {
            None => Ok(()),
            Some(dot) => Err(InvariantViolation::Dropped { node, key: key.clone(), dot }),
        }
    }

    /// The first write that this state has seen and removed although no request replaced it.
    fn first_lost_write(&mut self, current: &Versions) -> Option<Dot<usize>> {
        for (&dot, write) in &mut self.writes {
            let is_dropped = || current.has_seen(dot) && current.sibling(dot).is_none();
            if write.may_be_replaced || !is_dropped() {
                continue;
            }
            if !self.requested.iter().any(|requested| requested.context.contains(dot)) {
                return Some(dot);
            }
            write.may_be_replaced = true;
        }
        None
    }

    /// Checks that everything that clients have seen is in one of the key's `durable` states, or
    /// has been purged.
    pub(super) fn check_durable(
        &self,
        key: &Bytes,
        durable: &[&Versions],
    ) -> Result<(), InvariantViolation> {
        for &dot in &self.shown {
            let is_durable = durable.iter().any(|versions| versions.has_seen(dot));
            if !is_durable && !self.is_write_purged(dot) {
                return Err(InvariantViolation::WriteNotDurable { key: key.clone(), dot });
            }
        }

        for context in &self.deleted {
            let is_purged = self.purged.as_ref().is_some_and(|purged| context <= purged);
            if !is_purged && !durable.iter().any(|versions| includes_delete(versions, context)) {
                let context = context.clone();
                return Err(InvariantViolation::DeleteNotDurable { key: key.clone(), context });
            }
        }
        Ok(())
    }

    /// The writes that some replica has purged.
    pub(super) const fn purged(&self) -> Option<&VectorClock> {
        self.purged.as_ref()
    }

    fn is_write_purged(&self, dot: Dot<usize>) -> bool {
        self.purged.as_ref().is_some_and(|purged| purged.contains(dot))
    }
}

/// Whether a delete with this context has taken effect in these versions.
fn includes_delete(versions: &Versions, context: &VectorClock) -> bool {
    context <= versions.context()
        && versions.siblings().iter().all(|sibling| !context.contains(sibling.dot))
}
