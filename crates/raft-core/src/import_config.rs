//! The settings of [`Config`] that start a cluster from existing data.

use alloc::sync::Arc;
use core::any::Any;
use core::hash::{Hash, Hasher};
use core::panic::AssertUnwindSafe;

use crate::{Batch, Command, Config, Index, Log, Term};

impl Config {
    /// Starts a new cluster from existing data: `commands` are its first snapshot. The node emits
    /// them as [`Event::Restore`](crate::Event::Restore), so start with an empty state machine.
    ///
    /// This node must be the only initial voter. The others [join](Self::joining), and receive the
    /// snapshot. The setting has no effect once the import is durable. Remove it after the first
    /// start, or a node that loses its log starts a second cluster.
    ///
    /// Recovery fails with [`RecoverError::BadImport`](crate::RecoverError::BadImport) unless `T` is
    /// the node's command type. If a command exceeds a frame or cannot be decoded, the node warns
    /// (`import-rejected`), stores nothing, and does not become the leader.
    ///
    /// The [guide](crate::docs::snapshots#starting-from-existing-data) has an example.
    #[must_use]
    pub fn import<T: Command + Send + Sync>(
        mut self,
        commands: impl IntoIterator<Item = T>,
    ) -> Self {
        let mut log = Log::new();
        if let Some(batch) = Batch::commands(Term(1), Index(1), commands) {
            log.append(batch);
        }
        self.import = Some(Import::Commands(AssertUnwindSafe(Arc::new(log))));
        self
    }

    /// Starts a new cluster from an existing database: the log begins after the position given to
    /// [`external_snapshots`](Self::external_snapshots). Its term and index must be at least 1.
    ///
    /// This node must be the only initial voter. The others [join](Self::joining), and receive the
    /// state as a snapshot. The setting has no effect on a node with records. Remove it after the
    /// first start, or a node that loses its log starts a second cluster.
    ///
    /// ```
    /// use raft_core::transport::{NodeId, Recover};
    /// use raft_core::{Config, Index, Position, Raft, Term};
    /// let state = Position { term: Term(1), index: Index(1) };
    /// let config = Config::new(NodeId(1), [NodeId(1)])?.allow_membership_changes();
    /// let raft = Raft::<u64>::recover(&config.external_snapshots(state).import_state(), vec![])?;
    /// assert_eq!(raft.log().base(), state);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn import_state(mut self) -> Self {
        self.import = Some(Import::Database);
        self
    }
}

/// The data from which a new cluster starts.
#[derive(Debug)]
pub(crate) enum Import {
    Database,
    /// A [`Log`] of commands. `Config` does not know their type.
    Commands(AssertUnwindSafe<Arc<dyn Any + Send + Sync>>),
}

impl Import {
    pub(crate) fn commands(&self) -> Option<&(dyn Any + Send + Sync)> {
        match self {
            Self::Database => None,
            Self::Commands(commands) => Some(&*commands.0),
        }
    }
}

impl Clone for Import {
    fn clone(&self) -> Self {
        match self {
            Self::Database => Self::Database,
            Self::Commands(commands) => Self::Commands(AssertUnwindSafe(Arc::clone(commands))),
        }
    }
}

// Commands need not be comparable, so they are equal only to their clones.
impl PartialEq for Import {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Database, Self::Database) => true,
            (Self::Commands(own), Self::Commands(other)) => Arc::ptr_eq(own, other),
            _ => false,
        }
    }
}

impl Eq for Import {}

impl Hash for Import {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
