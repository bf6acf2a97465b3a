//! Delivery of committed entries to the state machine, one bounded page per step.
//!
//! | index | advances when | guarantee |
//! |---|---|---|
//! | `commit` | the leader reports it, or a quorum has stored an entry | entries up to here never change |
//! | `applied` | a page is delivered | the application has received every entry up to here |
//!
//! `applied` never exceeds `commit`. Reads and proposals complete by `applied`. While it lags, the
//! node requests an immediate wake-up. Paging lets a restarted leader keep sending heartbeats while
//! its application replays the log.
//!
//! A persistent state machine has already applied some entries: see
//! [`Config::last_applied`](crate::Config::last_applied). They count as delivered once they are
//! known to be committed. Nothing else is inferred from `last_applied`, because it may be ahead of
//! the durable log.
//!
//! Delivery pauses while overwritten entries are still on disk. Otherwise, after a crash, the
//! applied index could refer to one of them, and a forced recovery could mistake it for the applied
//! entry.
//!
//! It also pauses until a received snapshot is durable. Its first chunk clears the state machine,
//! so after a crash only that snapshot can rebuild the state: the old log would continue from the
//! old `last_applied`.

use transport::{Context, Token};

use super::Raft;
use crate::{Command, Event, Index};

/// The page size limits, in entries and in bytes.
const PAGE_ENTRIES_MAX: usize = 1_024;
const PAGE_BYTES_MAX: usize = 1 << 20;

impl<T: Command> Raft<T> {
    /// Whether committed entries or snapshot chunks are waiting for delivery.
    pub(super) fn has_undelivered(&self) -> bool {
        let is_paused = || self.external.is_installing || self.overwriting.is_some();
        (self.restoring.is_some() || self.applied < self.commit) && !is_paused()
    }

    /// Pauses delivery until `record`, which overwrites entries or the whole log, is durable.
    #[cold]
    pub(super) const fn await_overwrite(&mut self, record: Token) {
        // With external snapshots, the database also stores the applied entry's term, so a conflict
        // is detectable. It installs a snapshot atomically, so no pause is needed.
        if !self.config.has_external_snapshots() {
            self.overwriting = Some(record);
        }
    }

    /// Advances the commit index and delivers the next page.
    pub(super) fn commit_to(&mut self, commit: Index, cx: &mut Context<'_, Self>) {
        debug_assert!(commit >= self.commit, "commit index never decreases");
        self.commit = commit;
        self.deliver(cx);
    }

    /// Delivers the next page, and completes the proposals in it.
    pub(super) fn deliver(&mut self, cx: &mut Context<'_, Self>) {
        if self.overwriting.is_some() {
            return;
        }

        // Entries apply on top of a snapshot, so they wait until its state is complete.
        if self.external.is_installing {
            return;
        }
        if let Some(previous) = self.restoring {
            return self.deliver_snapshot(previous, cx);
        }

        let before = self.applied;
        let mut entries_left = PAGE_ENTRIES_MAX;
        let mut bytes_left = PAGE_BYTES_MAX;
        while self.applied < self.commit && entries_left > 0 && bytes_left > 0 {
            let next = self.applied.next();
            let Some(batch) = self.log.find(next) else {
                break;
            };

            // Most batches are delivered as they are, which saves several copies.
            let is_whole = batch.first() == next && batch.last() <= self.commit;
            if is_whole
                && next > self.config.last_applied
                && batch.fits_page(entries_left, bytes_left)
            {
                entries_left -= batch.len();
                bytes_left -= batch.weight_bytes();
                self.applied = batch.last();
                cx.emit_early(Event::Committed(batch.clone()));
                continue;
            }

            let Some(batch) = batch.slice(next, self.commit) else {
                break;
            };

            // A slow command ends the page, so that heartbeats are processed before the next one.
            let page = batch.into_prefix(entries_left, bytes_left).through_first_slow();
            let is_slow = page.entries().last().is_some_and(Command::is_slow);
            entries_left = if is_slow { 0 } else { entries_left.saturating_sub(page.len()) };
            bytes_left = bytes_left.saturating_sub(page.weight_bytes());

            // A persistent state machine already has the entries up to `last_applied`, and must not
            // execute them twice.
            self.applied = page.last();
            if let Some(page) = page.into_suffix(self.config.last_applied.next()) {
                // A committed entry is durable on a write quorum, so it need not wait for the local
                // disk.
                cx.emit_early(Event::Committed(page));
            }
        }

        if self.members.last_change() > before {
            for (index, members) in self.members.changes(before.next(), self.applied) {
                let members = members.clone().into();
                cx.emit_early(Event::Members { index, members });
            }
        }

        // Requests complete after their entries, so the application already has the results.
        self.complete_proposals(cx);
        self.complete_reads(cx);
    }

    /// Delivers the snapshot's commands after `previous`.
    #[cold]
    fn deliver_snapshot(&mut self, previous: Index, cx: &mut Context<'_, Self>) {
        let Some(snapshot) = &self.snapshots.newest else {
            self.restoring = None;
            return;
        };
        let position = snapshot.position;
        let all = &snapshot.commands;

        // Restoring a snapshot that the state machine already includes could roll it back.
        if position.index > self.config.last_applied {
            let commands = all.chain_from(previous.next(), PAGE_ENTRIES_MAX, PAGE_BYTES_MAX);
            let last = commands.last().unwrap_or(previous);
            let is_first = previous == Index(0);
            let is_last = last >= all.last().index;
            cx.emit_early(Event::Restore { position, commands, is_first, is_last });
            if !is_last {
                self.restoring = Some(last);
                return;
            }
        }

        self.restoring = None;
        self.applied = position.index;

        // The configuration entries that the snapshot replaces are never delivered.
        let members = snapshot.members.clone().into();
        cx.emit_early(Event::Members { index: position.index, members });

        self.complete_proposals(cx);
        self.complete_reads(cx);
    }
}
