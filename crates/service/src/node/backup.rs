//! The methods of `Node` that write backups.

use std::io::Write;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::thread;

use futures_channel::oneshot;

use crate::application::Build;
use crate::machine::{SharedView, StateMachine};
use crate::server::Operation;
use crate::{Backup, BackupError, Error, Node, Reason, Recovery, Replicated, Verdict};

impl<S: Replicated> Node<S> {
    /// Writes a backup of the cluster, and returns the flushed writer. Any node can take one, and
    /// writes continue meanwhile. It has every write that completed before the call, the
    /// idempotency keys, the version and the log time: see the [guide](crate::docs::backup).
    ///
    /// `writer` is used on a thread of its own, and may block.
    ///
    /// # Errors
    ///
    /// No majority is reachable, the writer or the database fails, or the node stops or has
    /// diverged.
    pub async fn backup<W: Write + Send + 'static>(
        &self,
        mut writer: W,
    ) -> Result<(Backup, W), BackupError> {
        let (node, (sender, receiver)) = (self.clone(), oneshot::channel());
        thread::Builder::new().name("backup".to_owned()).spawn(move || {
            let backup = catch_unwind(AssertUnwindSafe(|| node.backup_blocking(&mut writer)));
            // Drop this clone before responding, because the caller may rely on holding the last
            // handle.
            drop(node);
            let _ = sender.send((backup, writer));
        })?;
        let (backup, writer) = receiver.await.map_err(|_| Error::NotExecuted(Reason::Stopped))?;
        Ok((backup.unwrap_or_else(|panic| resume_unwind(panic))?, writer))
    }

    /// Blocking form of [`backup`](Self::backup), which can borrow its writer, and so does not
    /// return it.
    ///
    /// # Errors
    ///
    /// See [`backup`](Self::backup).
    pub fn backup_blocking(&self, mut writer: impl Write) -> Result<Backup, BackupError> {
        self.check_verdict()?;
        let handle = &self.handle;
        let export = Self::inspect(|it| handle.submit(Operation::Read(it)), StateMachine::export);
        let export = handle.block_on(export);

        // Check for divergence after the read: a node that was starting has reported its stored
        // verdict by now.
        self.check_verdict()?;
        let export = export??;

        // Use the request budget for watches, so that a busy node delays the next part instead of
        // rejecting it.
        let mut read = |view: SharedView| {
            let submit = |query| handle.submit_for_watch(Operation::ReadStale(query));
            let part = handle.block_on(Self::inspect(submit, move |_| view.next()));
            self.check_verdict()?;
            part?
        };
        export.write(&self.cluster, &mut writer, &mut read)
    }

    /// Forced recovery after the loss of a majority: writes a backup from the data directory of one
    /// stopped node, with every write in its log. **Acknowledged writes may be missing**, and the
    /// result reports which. [Restore](crate::Config::restore) the backup as a new cluster.
    ///
    /// It blocks until it is done, and changes neither the log nor the state. A database is copied
    /// meanwhile, inside the data directory. Only that copy needs write access.
    ///
    /// # Errors
    ///
    /// The directory is in use, empty or damaged, its node has diverged, this build cannot apply its
    /// log or replays it with [other results](crate::Failure::Replay), or the writer fails.
    pub fn force_recovery(
        directory: impl AsRef<Path>,
        mut writer: impl Write,
    ) -> Result<Recovery, BackupError> {
        crate::backup::recover(Build::of::<S>(), directory.as_ref(), false, &mut writer)
    }

    /// Like [`force_recovery`](Self::force_recovery), but accepts a node that has
    /// [diverged](crate::docs::divergence), whose state may be wrong. It also skips the
    /// [replay check](crate::docs::upgrades#the-replay-check).
    ///
    /// # Errors
    ///
    /// The others of `force_recovery`.
    pub fn force_recovery_even_if_diverged(
        directory: impl AsRef<Path>,
        mut writer: impl Write,
    ) -> Result<Recovery, BackupError> {
        crate::backup::recover(Build::of::<S>(), directory.as_ref(), true, &mut writer)
    }

    fn check_verdict(&self) -> Result<(), BackupError> {
        let status = self.status();
        if status.verdict != Verdict::Diverged {
            return Ok(());
        }
        let voters = status.members.iter().filter(|member| member.is_voter);
        let agreeing = voters.filter(|voter| voter.verdict == Verdict::Agrees);
        Err(BackupError::Diverged { agreeing: agreeing.map(|voter| voter.id).collect() })
    }
}
