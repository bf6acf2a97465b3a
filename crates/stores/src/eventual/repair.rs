//! Replication and repair: sending versions to peers, and merging those that arrive.
//!
//! Versions are sent only once they are durable. Otherwise a crash could erase a dot that a peer
//! has seen, and this node would assign it again, to another value.

use alloc::vec;
use alloc::vec::Vec;
use core::mem;

use clocks::Dot;
use transport::{Bytes, Context, NodeId, Warning};

use super::formats::ValueKind;
use super::page::{Page, estimated_bytes};
use super::table::Origin;
use super::{Event, EventualStore, KeyVersions, Record, Versions};

/// Whether the receiver of versions responds. It is `is_answer_wanted` on the wire.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Transfer {
    /// The receiver only merges the versions.
    Push,
    /// It also returns its merged versions if they differ, so that one exchange repairs both sides.
    PushPull,
}

impl Transfer {
    pub(super) const fn from_wire(is_answer_wanted: bool) -> Self {
        if is_answer_wanted { Self::PushPull } else { Self::Push }
    }
}

/// The versions of a key after a peer's were merged into this replica's.
struct Merged {
    versions: Versions,
    /// Whether they differ from those that this replica held.
    has_changed: bool,
}

impl EventualStore {
    /// Sends the versions to every peer as soon as they are durable. Anti-entropy repairs lost
    /// messages.
    pub(super) fn replicate(&mut self, item: &KeyVersions, cx: &mut Context<'_, Self>) {
        for peer in self.config.peers() {
            self.in_flight.insert_versions(peer, item, cx.now());
            let message = self.versions_message(vec![item.clone()], Transfer::Push);
            cx.send_after(peer, message, self.newest);
        }
    }

    /// Sends a page of versions, unless it is empty.
    pub(super) fn send_page(
        &mut self,
        to: NodeId,
        page: Page,
        transfer: Transfer,
        cx: &mut Context<'_, Self>,
    ) {
        self.announce_page(to, &page, cx);

        let items = page.into_items();
        items.iter().for_each(|item| self.in_flight.insert_versions(to, item, cx.now()));
        if !items.is_empty() {
            cx.send_after(to, self.versions_message(items, transfer), self.newest);
        }
    }

    /// Merges and logs the versions from a peer, whose last entered purge was `purge`.
    pub(super) fn on_versions(
        &mut self,
        from: NodeId,
        purge: u64,
        items: Vec<KeyVersions>,
        transfer: Transfer,
        cx: &mut Context<'_, Self>,
    ) {
        // A message from before the last purge that dropped keys here could resurrect their values.
        if purge < self.purges.dropped {
            return self.discarded.count_outdated();
        }

        // Only the pages of an exchange are push-pull.
        if transfer == Transfer::PushPull {
            self.partner.on_page(from, cx.now(), self.config.exchange_interval_ns);
        }

        // `changed` is the next record, and `changed_bytes` its estimated size.
        let mut changed = Vec::new();
        let mut changed_bytes = 0_usize;
        let mut response = Page::default();
        for item in items {
            if self.is_purged_copy(from, purge, &item) {
                continue;
            }
            let Some(merged) = self.merged(&item) else {
                self.reject_versions(from, item, cx);
                continue;
            };

            // Do this before the table changes, which would erase the evidence.
            self.detect_lost_disk(from, &item, cx);

            let key = item.key.clone();
            let ours = KeyVersions { key, versions: merged.versions };
            if transfer == Transfer::PushPull
                && ours.versions != item.versions
                && !self.in_flight.contains_versions(from, &ours.key, cx.now())
            {
                // The next exchange finds the keys that do not fit.
                let _ = response.push(ours.clone(), &self.config);
            }

            if merged.has_changed {
                // With the local siblings, the keys of one message can exceed one record.
                let bytes = estimated_bytes(&ours);
                if changed_bytes.saturating_add(bytes) > self.config.page_bytes_max {
                    self.persist_changed(mem::take(&mut changed), cx);
                    changed_bytes = 0;
                }
                changed_bytes = changed_bytes.saturating_add(bytes);

                self.in_flight.insert_received(&ours.key, bytes, cx.now());
                self.table.set(ours.key.clone(), ours.versions.clone(), Origin::Other);
                changed.push(ours);
            }
        }

        self.persist_changed(changed, cx);
        self.send_page(from, response, Transfer::Push, cx);
    }

    fn persist_changed(&mut self, changed: Vec<KeyVersions>, cx: &mut Context<'_, Self>) {
        if !changed.is_empty() {
            self.persist(Record::Changed(changed), cx);
        }
    }

    /// Detects an old copy of the disk: a peer has one of this node's writes that is missing here,
    /// or one dot has two values.
    fn detect_lost_disk(&mut self, peer: NodeId, item: &KeyVersions, cx: &mut Context<'_, Self>) {
        let slot = self.config.slot();
        let held = self.table.get(&item.key);
        let siblings = item.versions.siblings();

        // This node's writes up to the floor may be missing because it has purged them.
        let own_counter = held.map_or(0, |versions| versions.context().get(slot));
        let known = own_counter.max(self.purges.floor);
        let is_unknown_own_write = |dot: Dot<usize>| dot.actor == slot && dot.number() > known;
        let mut is_lost = match self.config.values {
            // A client's context can add any write to the clock, so only a sibling proves that the
            // write happened.
            ValueKind::Opaque => siblings.iter().any(|theirs| is_unknown_own_write(theirs.dot)),
            // Clients supply no contexts here, so the clock also proves a write that was replaced.
            ValueKind::Crdts => item.versions.context().get(slot) > known,
        };

        // A node assigns a dot twice only if it has lost the record of the first time.
        for theirs in siblings {
            let ours = held.and_then(|versions| versions.sibling(theirs.dot));
            if ours.is_some_and(|ours| ours.value != theirs.value) {
                is_lost |= theirs.dot.actor == slot;
                self.report_reuse(&item.key, theirs.dot, cx);
            }
        }

        // The event invites a restart, so it waits for the record that keeps writes rejected.
        if is_lost && !self.is_disk_lost {
            self.is_disk_lost = true;
            self.persist(Record::DiskLost, cx);
            let key = item.key.clone();
            cx.emit_after(Event::DiskLost { peer, key }, self.newest);
        }
    }

    /// Warns of a dot with two values, and sends this replica's value to the node that reused the
    /// dot. The merge keeps only one of them, so that node might never see the conflict.
    fn report_reuse(&self, key: &Bytes, dot: Dot<usize>, cx: &mut Context<'_, Self>) {
        let Some(&node) = self.config.members().get(dot.actor) else {
            return;
        };
        let Some(versions) = self.table.get(key) else {
            return;
        };

        let text = format_args!(
            "write {} of {node} to the key \"{}\" has two values, and one is lost: the storage of {node} was rolled back",
            dot.number(),
            key.escape_ascii()
        );
        cx.warn(Warning::new("dot-reused", text));

        if node != self.config.id() {
            let item = KeyVersions { key: key.clone(), versions: versions.clone() };
            cx.send_after(node, self.versions_message(vec![item], Transfer::Push), self.newest);
        }
    }

    /// Counts versions that cannot be merged. If they exceed a limit, it also backs off and warns,
    /// because every exchange would resend them.
    fn reject_versions(&mut self, peer: NodeId, item: KeyVersions, cx: &mut Context<'_, Self>) {
        self.discarded.count_rejected();
        let KeyVersions { key, versions } = item;
        let interval_ns = self.config.exchange_interval_ns;
        if self.config.exceeded_limit(&key, &versions).is_some()
            && self.partner.back_off(peer, cx.now(), interval_ns)
        {
            cx.emit_early(Event::LimitsDiffer { peer, key });
        }
    }

    /// Merges `item` with this replica's versions of the key. Returns `None` if it is malformed, if
    /// it or the result exceeds a limit, or if the table has no room for a new key.
    fn merged(&self, item: &KeyVersions) -> Option<Merged> {
        let KeyVersions { key, versions: theirs } = item;
        if !self.config.allows(key, theirs) {
            return None;
        }

        let held = self.table.get(key);
        let mut versions = held.unwrap_or(self.config.unwritten()).clone();
        let has_changed = versions.merge(theirs).ok()?;

        // Valid states never merge to more siblings than the limit, but forged ones may.
        if has_changed && !self.config.allows(key, &versions) {
            return None;
        }
        if has_changed && held.is_none() && !self.has_room() {
            return None;
        }
        Some(Merged { versions, has_changed })
    }

    /// Whether the table has room for a new key, excluding the capacity reserved for local writes.
    /// Without that reserve, a peer that sends too many keys could block this node's own writes.
    fn has_room(&self) -> bool {
        let all_keys_max = self.config.all_keys_max();
        let others_max = all_keys_max.saturating_sub(self.config.capacity_per_member());
        let others = self.table.len().saturating_sub(self.keys_written());
        self.table.len() < all_keys_max && others < others_max
    }
}
