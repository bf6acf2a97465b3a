//! Restore planning: from a snapshot to the configuration of every node.
//!
//! Invariant: a successful [`GlobalSnapshot::restore`] assigns every recorded state and every
//! message in transit to exactly one node, and every node has a recorded state.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::mem;

use transport::NodeId;

use super::{CheckedConfig, RestoreError, RestoreId, RestoredConfig};
use crate::GlobalSnapshot;

impl<S, M> GlobalSnapshot<S, M> {
    /// Returns the configuration of a [`CheckedRestore`](crate::restore::CheckedRestore) process
    /// for each of `members`.
    ///
    /// `convert` turns the recorded state of a node into the configuration and records from which
    /// its process recovers. For [`Traced`](crate::trace::Traced), include a
    /// [`StampedRecord`](crate::trace::StampedRecord) with the recorded clock, as the guide to
    /// snapshots shows.
    ///
    /// Give each restore of a cluster a new `generation`, such as a count or the date, and use the
    /// same one on all nodes and at every restart. The snapshot's ID alone cannot tell restores
    /// apart: one snapshot may be restored twice, and a restored cluster numbers its own snapshots
    /// from the beginning again.
    ///
    /// # Errors
    ///
    /// The restore would lose state: [`RestoreError::Members`] if `members` are not exactly the
    /// nodes of the snapshot, and [`RestoreError::Channel`] if a message is in transit from or to a
    /// node without a state.
    ///
    /// ```
    /// use snapshot::transport::NodeId;
    /// use snapshot::{GlobalSnapshot, SnapshotId};
    ///
    /// let [a, b, c] = [0, 1, 2].map(NodeId);
    /// let id = SnapshotId { initiator: a, incarnation: 1, number: 1 };
    /// let channels = [((a, b), vec![10])].into();
    /// let mut snapshot = GlobalSnapshot { id, states: [(a, 70), (b, 20)].into(), channels };
    /// let convert = |_, &balance: &u64| (balance, Vec::<()>::new());
    ///
    /// let error = snapshot.restore_checked(1, [a, c], convert).unwrap_err();
    /// let text = "the members differ from the snapshot: missing [n1], unknown [n2]";
    /// assert_eq!(error.to_string(), text);
    ///
    /// snapshot.rename(b, c)?;
    /// let configs = snapshot.restore_checked(1, [a, c], convert)?;
    /// let part = &configs[&c].part;
    /// assert_eq!((part.process, &part.messages[..]), (20, &[(a, 10)][..]));
    /// # Ok::<(), snapshot::restore::RestoreError>(())
    /// ```
    pub fn restore_checked<C, R>(
        &self,
        generation: u64,
        members: impl IntoIterator<Item = NodeId>,
        convert: impl FnMut(NodeId, &S) -> (C, Vec<R>),
    ) -> Result<BTreeMap<NodeId, CheckedConfig<C, R, M>>, RestoreError>
    where
        M: Clone,
    {
        let id = RestoreId { snapshot: self.id, generation };
        let parts = self.restore(members, convert)?.into_iter();
        Ok(parts.map(|(node, part)| (node, CheckedConfig { id, part })).collect())
    }

    /// Checks the membership, and divides the states and messages among the members.
    fn restore<C, R>(
        &self,
        members: impl IntoIterator<Item = NodeId>,
        mut convert: impl FnMut(NodeId, &S) -> (C, Vec<R>),
    ) -> Result<BTreeMap<NodeId, RestoredConfig<C, R, M>>, RestoreError>
    where
        M: Clone,
    {
        let members: BTreeSet<NodeId> = members.into_iter().collect();
        let recorded: BTreeSet<NodeId> = self.states.keys().copied().collect();
        if members != recorded {
            let missing = recorded.difference(&members).copied().collect();
            let unknown = members.difference(&recorded).copied().collect();
            return Err(RestoreError::Members { missing, unknown });
        }

        // Messages in transit are part of the global state. Each receiver replays them, in the
        // order of its channels, before any new message.
        let mut inboxes: BTreeMap<NodeId, Vec<(NodeId, M)>> = BTreeMap::new();
        for (from, to, message) in self.messages() {
            if !recorded.contains(&from) || !recorded.contains(&to) {
                return Err(RestoreError::Channel { from, to });
            }
            inboxes.entry(to).or_default().push((from, message.clone()));
        }

        let configs = self.states.iter().map(|(&node, state)| {
            let (process, records) = convert(node, state);
            let messages = inboxes.remove(&node).unwrap_or_default();
            (node, RestoredConfig { process, records, messages })
        });
        Ok(configs.collect())
    }

    /// Reassigns the state and channels of `old` to `new`, for a [restore](Self::restore_checked)
    /// with different node IDs.
    ///
    /// The snapshot keeps its [`id`](Self::id). Node IDs *inside* states and messages do not
    /// change: the caller translates them. To swap two IDs, go through an unused one.
    ///
    /// # Errors
    ///
    /// [`RestoreError::UnknownNode`] if `old` has no state, and [`RestoreError::NodeExists`] if
    /// `new` is another node of the snapshot. The snapshot is then unchanged.
    pub fn rename(&mut self, old: NodeId, new: NodeId) -> Result<(), RestoreError> {
        let has_channel = self.channels.keys().any(|&(from, to)| from == new || to == new);
        if old != new && (has_channel || self.states.contains_key(&new)) {
            return Err(RestoreError::NodeExists { node: new });
        }

        let state = self.states.remove(&old).ok_or(RestoreError::UnknownNode { node: old })?;
        self.states.insert(new, state);

        let renamed = |node| if node == old { new } else { node };
        let channels = mem::take(&mut self.channels).into_iter();
        self.channels =
            channels.map(|((from, to), list)| ((renamed(from), renamed(to)), list)).collect();
        Ok(())
    }
}
