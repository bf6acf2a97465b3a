//! The `DiskService` trait: a state machine in an embedded database.

use std::fmt;
use std::marker::PhantomData;
use std::path::Path;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::Context;

/// A database error. `?` converts any error into it.
pub type DiskError = Box<dyn std::error::Error + Send + Sync>;

/// A replicated service whose state stays in an embedded database, and may be larger than memory.
/// Run it as `Node<OnDisk<YourService>>`. The [guide](crate::docs::disk) explains the life cycle,
/// and `parts/service-examples/examples/store` implements the trait on redb.
///
/// [`apply`](Self::apply), [`on_timer`](Self::on_timer) and [`load`](Self::load) write to an open
/// transaction, and see its earlier writes. Only [`commit`](Self::commit) ends it. Queries and
/// [`view`](Self::view) run between transactions. A value that is dropped must roll its open
/// transaction back.
///
/// The rules of [`Service`](crate::Service) for determinism, panics and versions apply here too.
///
/// # Errors
///
/// An error from any method stops this node with [`Failure::Database`](crate::Failure::Database),
/// and the other nodes continue. So return only errors of this node's disk. An invalid command
/// would stop every node: reject it in the reply.
pub trait DiskService: Sized + Send + 'static {
    /// See [`Service::VERSION`](crate::Service::VERSION).
    const VERSION: u32 = 1;

    /// The argument of [`Node::write`](crate::Node::write).
    type Command: Serialize + DeserializeOwned + Send;

    /// The result of a command. Use a `Result` for commands that can fail.
    type Reply: Serialize + DeserializeOwned + Send;

    /// The parts of a snapshot, in a format of your own. Each is held in memory, and should have a
    /// few hundred kilobytes.
    type View: Iterator<Item = Result<Vec<u8>, DiskError>> + Send;

    /// Opens the database in `directory`, or creates an empty one there. The directory exists.
    ///
    /// All files must be inside it, and it is renamed while the database is closed. A second
    /// database is open in another directory while a snapshot arrives.
    fn open(directory: &Path) -> Result<Self, DiskError>;

    /// The [`Commit::index`] of the last commit, or zero if there was none.
    fn applied(&self) -> Result<u64, DiskError>;

    /// All keys and values that commits have stored as [`Commit::metadata`], in any order. It is
    /// called once, after [`open`](Self::open).
    fn metadata(&self) -> Result<Vec<MetadataRow>, DiskError>;

    /// Applies a committed command.
    fn apply(&mut self, command: Self::Command, context: Context)
    -> Result<Self::Reply, DiskError>;

    /// Adds the index and the metadata to the open transaction, and commits it atomically. It is
    /// called once for a batch of commands, which may be empty.
    fn commit(&mut self, commit: &Commit) -> Result<(), DiskError>;

    /// Returns your data as of the last commit, without the index and the metadata. Later commits
    /// must not change what the view yields. It should return at once, and read as it is iterated.
    fn view(&self) -> Result<Self::View, DiskError>;

    /// Adds a part of another node's view. The database was empty before the first part, and the
    /// parts arrive in order.
    fn load(&mut self, part: &[u8]) -> Result<(), DiskError>;

    /// Returns a hash of your data, without the index and the metadata, so that
    /// [diverged replicas](crate::docs::divergence) are detected. `Ok(None)` opts out: a node then
    /// serves a wrong state unnoticed.
    ///
    /// Like [`apply`](Self::apply), it must see the writes of the open transaction. It must change
    /// nothing, and be equal for equal data in all builds of one `VERSION`. All nodes call it at
    /// the same entry and wait for it, so keep a running sum if reading all data takes long.
    fn digest(&mut self) -> Result<Option<u64>, DiskError>;

    /// See [`Service::required_version`](crate::Service::required_version).
    fn required_version(_command: &Self::Command) -> u32 {
        1
    }

    /// See [`Service::next_timer`](crate::Service::next_timer). It is called often and cannot fail,
    /// so keep the value in a field, which [`open`](Self::open) initializes.
    fn next_timer(&self) -> Option<Duration> {
        None
    }

    /// See [`Service::on_timer`](crate::Service::on_timer).
    fn on_timer(&mut self, _context: Context) -> Result<(), DiskError> {
        Ok(())
    }
}

/// A key and its value, for [`DiskService::metadata`].
pub type MetadataRow = (Vec<u8>, Vec<u8>);

/// The data that [`DiskService::commit`] stores in the same transaction as the effects of the
/// commands.
///
/// For a unit test, change the fields of `Commit::default()`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub struct Commit {
    /// The last log index that the state contains, for [`DiskService::applied`].
    pub index: u64,
    /// Changes to this crate's own table: idempotency keys, sessions, the cluster version and the
    /// log time. Each sets a key to a value, or deletes it if it is present. Keys are distinct, and
    /// shorter than 300 bytes.
    pub metadata: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    /// Whether the commit must survive a power failure, for example before the log is compacted.
    /// Otherwise skip the fsync: a crash may return to any commit since the last durable one.
    pub is_durable: bool,
}

/// Selects a [`DiskService`] as the type argument of [`Node`](crate::Node). It has no values.
pub struct OnDisk<D>(PhantomData<fn() -> D>);

impl<D> fmt::Debug for OnDisk<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OnDisk")
    }
}
