//! External snapshots: the application's database is the snapshot, and Raft keeps only its position
//! and membership. `views` sends such a snapshot, and `staging` receives it.
//!
//! A checkpoint record without chunks marks the compaction. A transfer uses the messages of
//! ordinary snapshots, with an [`ExternalOffset`](crate::parts::ExternalOffset) in place of the
//! number of commands.
//!
//! # Invariants
//!
//! - The durable database is never older than the latest checkpoint. The application requests a
//!   compaction only for a durable state, and an installation changes the database first. Recovery
//!   verifies this.
//! - The database may be ahead of the log, as with `Config::last_applied`.
//! - The task queue is bounded even if it is never drained. Each view (a read-only copy of the
//!   state) has at most one `Read` and one `Close` queued, a view that was never opened leaves no
//!   task behind, and each `Discard` follows a `Store`.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use transport::{Context, Time, Warning};

use super::Raft;
use super::staging::Incoming;
use super::views::View;
use crate::compaction::{SnapshotReport, SnapshotTask};
use crate::parts::SnapshotOffset;
use crate::record::Durable;
use crate::{Command, Config, Index, RecoverError};

/// The maximum number of unacknowledged parts (snapshot chunks) per transfer.
pub(super) const WINDOW_PARTS: u64 = 4;

/// The state of external snapshot transfers. Empty unless external snapshots are enabled.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct External<T> {
    pub(super) tasks: VecDeque<SnapshotTask<T>>,
    /// At most one view per peer.
    pub(super) views: Vec<View<T>>,
    /// No view is opened before this time, because the application's last view was unusable.
    pub(super) retry_at: Time,
    pub(super) incoming: Option<Box<Incoming>>,
    /// The number of pending `Store` tasks, including those of abandoned transfers.
    pub(super) storing: u64,
    /// The application is replacing its state with `incoming`.
    pub(super) is_installing: bool,
}

impl<T> External<T> {
    pub(super) const fn new() -> Self {
        Self {
            tasks: VecDeque::new(),
            views: Vec::new(),
            retry_at: Time::ZERO,
            incoming: None,
            storing: 0,
            is_installing: false,
        }
    }
}

impl<T: Command> Raft<T> {
    /// Takes the next task for an application with
    /// [external snapshots](crate::docs::external_snapshots).
    ///
    /// Call it after every step and every report, until it returns `None`. `now` is the time of
    /// that step. O(members).
    #[inline]
    pub fn next_snapshot_task(&mut self, now: Time) -> Option<SnapshotTask<T>> {
        if !self.external.views.is_empty() {
            self.close_unused_views(now);
        }
        if self.external.incoming.is_some() {
            self.discard_if_obsolete();
        }
        self.external.tasks.pop_front()
    }

    /// Handles the result of a task. It has effects like a [step](transport::Process::step). A
    /// report without a task is [ignored](Self::ignored).
    #[cold]
    pub fn report_snapshot(&mut self, report: SnapshotReport<T>, cx: &mut Context<'_, Self>) {
        cx.resume_after(self.recovered);
        match report {
            SnapshotReport::Read { view, position, commands, is_last } => {
                self.on_view_read(view, position, commands, is_last, cx);
            }
            SnapshotReport::Stored => self.on_stored(cx),
            SnapshotReport::Installed => self.on_installed(cx),
        }
    }

    /// Whether a chunk at `offset` matches this node's snapshot kind (external or ordinary). Warns
    /// on a mismatch.
    pub(super) fn check_snapshot_kind(
        &self,
        offset: SnapshotOffset,
        cx: &mut Context<'_, Self>,
    ) -> bool {
        let is_own = offset.external().is_some() == self.config.has_external_snapshots();
        if !is_own {
            let reason = "a peer sent another kind of snapshot: \
                       enable external snapshots on all nodes or on none";
            cx.warn(Warning::new("snapshot-kind-mismatch", reason));
        }
        is_own
    }
}

/// Checks a recovered log against the application's database. Returns the last index that is known
/// to be committed.
pub(super) fn reconcile<T>(config: &Config, durable: &Durable<T>) -> Result<Index, RecoverError> {
    let compacted = durable.log.base();
    let Some(state) = config.external_state else {
        // The checkpoint has no commands, so it would be restored as an empty state.
        if durable.is_external {
            return Err(RecoverError::ExternalSnapshot { position: compacted });
        }
        return Ok(compacted.index);
    };

    let is_in_log = durable.log.term_at(state.index) == Some(state.term);
    if is_in_log && state.index >= compacted.index {
        // Only committed entries are applied, and by Log Matching the earlier ones are the same.
        return Ok(state.index);
    }

    // The entries that the database lacks are compacted, and no local snapshot has their effects.
    // Applying later entries to it would corrupt the state silently.
    if durable.is_external && state.index <= compacted.index {
        return Err(RecoverError::StateBehindLog { state, compacted });
    }

    // The database is ahead of the log, or an ordinary snapshot will replace it.
    Ok(compacted.index)
}
