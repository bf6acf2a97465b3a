//! Offline access to a write-ahead log: locking, reading, and appending for repairs.

use std::fs::{File, TryLockError};
use std::io::{self, ErrorKind};
use std::num::NonZeroU64;
use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::Instant;

use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::codec::{Bincode, Codec};
use transport::{NodeId, Stored, Token};

use crate::files::{self, Readers};
use crate::in_use::{Access, RETRY_INTERVAL, WAIT_MAX};
use crate::links::Directory;
use crate::log::{Frames, Log, OsDir, Owner, VerifiedLog, WaitingDir, accept_end};
use crate::runtime::seed;
use crate::variants;
use crate::{Error, lifecycle};

const SEGMENT_BYTES: u32 = 16 << 20;
pub(crate) const LOCK: &str = "lock";

/// The write-ahead log of a stopped node, for tools that inspect or repair it. It locks the data
/// directory. Opening changes no data, and works on a read-only file system.
///
/// Back up the directory before you append to it.
///
/// ```
/// // Also needs the crate `tempfile`.
/// use runtime::{Error, StoppedLog};
/// let directory = tempfile::tempdir()?;
/// let error = StoppedLog::open::<u64>(directory.path()).unwrap_err();
/// assert!(matches!(error, Error::Missing { .. }));
/// # Ok::<(), std::io::Error>(())
/// ```
pub struct StoppedLog {
    dir: Arc<OsDir>,
    /// `None` until the first append, which repairs a torn tail.
    log: Option<Log>,
    newest: Token,
    /// The loss of the newest segments, until it is accepted.
    lost_end: Option<Error>,
    owner: Owner,
    files: Directory,
    _lock: Option<File>,
}

impl StoppedLog {
    /// Opens the log in a data directory, and returns its records as the process would receive
    /// them.
    ///
    /// # Errors
    ///
    /// There is no log, a node is running on it, it is corrupt, or its records have another type.
    pub fn open<R: DeserializeOwned>(
        directory: impl AsRef<Path>,
    ) -> Result<(Self, Vec<Stored<R>>), Error> {
        let directory = directory.as_ref();
        // Check for a log first, because locking creates a file.
        let owner = Log::owner(&OsDir::new(directory))?;
        let lock = lock_for_reading(directory)?;
        let files = Directory::new(directory);

        let dir = Arc::new(OsDir::new(directory));
        let verified = VerifiedLog::read(WaitingDir::new(dir.clone()), owner.clone())?;
        variants::check::<R>(&files.waiting)?;
        let records = verified.stream().read(|records| records.collect())?;
        let newest = verified.newest().unwrap_or_default();
        let lost_end = verified.loss();
        Ok((Self { dir, log: None, newest, lost_end, owner, files, _lock: lock }, records))
    }

    /// The node to which the log belongs.
    #[must_use]
    pub const fn node(&self) -> NodeId {
        self.owner.node
    }

    /// The name of its cluster.
    #[must_use]
    pub fn cluster(&self) -> &str {
        &self.owner.cluster
    }

    /// The newest token in the log. Appended records must have greater tokens.
    #[must_use]
    pub fn newest(&self) -> Token {
        self.newest
    }

    /// Returns [`Error::Truncated`] if the log is known to have lost its end, and otherwise `None`.
    /// [`exclude_peers`](Self::exclude_peers) accepts the loss.
    ///
    /// ```
    /// fn warn_of_loss(log: &mut runtime::StoppedLog) {
    ///     if let Some(loss) = log.loss() {
    ///         eprintln!("acknowledged writes may be missing: {loss}");
    ///     }
    /// }
    /// ```
    pub fn loss(&mut self) -> Option<Error> {
        let loss = lifecycle::find_log_loss(&mut self.files, self.owner.node, Some(self.newest));
        loss.ok().flatten().or_else(|| self.lost_end.clone())
    }

    /// Appends records, and makes them durable together.
    ///
    /// # Errors
    ///
    /// A record cannot be encoded, a token is not greater than its predecessor, a file is in use,
    /// or the disk is full or fails. Continue from a backup of the directory in that case.
    pub fn append<R: Serialize>(&mut self, records: &[Stored<R>]) -> Result<(), Error> {
        let reject = |reason: String| Error::Record { reason };
        let mut frames = Frames::default();
        let mut newest = self.newest();
        for Stored { token, record } in records {
            if *token <= newest {
                return Err(reject(format!("token {} is used", token.0)));
            }
            newest = *token;
            let encode = |out: &mut Vec<u8>| Bincode.encode(record, out, 1 << 30);
            let pushed = frames.push(*token, None, encode);
            pushed.map_err(|error| reject(error.to_string()))?;
        }

        let log = match &mut self.log {
            Some(log) => log,
            unopened => unopened
                .insert(Log::open(self.dir.clone(), self.owner.clone(), SEGMENT_BYTES.into())?.0),
        };
        let deadline = Instant::now() + WAIT_MAX;
        loop {
            let appended = log.append(&mut frames);
            self.newest = log.newest();
            if appended.map_err(Error::io("write the log"))?.is_some() {
                return Ok(());
            }

            // No write has failed, so the next call resumes the append.
            match log.needed.take_blocker() {
                Some(_) if Instant::now() < deadline => thread::sleep(RETRY_INTERVAL),
                Some(in_use) => return Err(Error::io("write the log")(in_use.into())),
                None => return Err(reject("the disk is full".to_owned())),
            }
        }
    }

    /// Permanently excludes all known peers and `others`. They exit with [`Error::GivenUp`] when
    /// they connect to this node. Pass the lost members as `others`: the data directory has no
    /// record of peers that last connected before the node had a storage ID.
    ///
    /// This is part of forced recovery after quorum loss: if the lost nodes return together, they
    /// must not serve clients beside the recovered one. It also accepts a log that has
    /// [lost its end](Error::Truncated).
    ///
    /// # Errors
    ///
    /// The file `identity` cannot be read or written.
    pub fn exclude_peers(&mut self, others: &[NodeId]) -> Result<(), Error> {
        lifecycle::exclude_peers(&mut self.files, self.owner.node, others, seed())?;
        accept_end(&self.files.waiting, self.newest)?;
        self.lost_end = None;
        lifecycle::accept_log_end(&mut self.files, self.owner.node, self.newest, seed())
    }

    /// Gives a copied data directory another cluster ID. Copies with the same new ID form a cluster
    /// of their own, and neither they nor the original nodes accept a link from the other side. A
    /// directory that has this ID already stays as it is.
    ///
    /// # Errors
    ///
    /// The file `identity` cannot be read or written.
    pub fn fork(&mut self, cluster_id: NonZeroU64) -> Result<(), Error> {
        lifecycle::fork(&mut self.files, self.owner.node, cluster_id, seed())
    }

    /// The [cluster ID](crate::Runtime::cluster_id) in a data directory, if it has one. The
    /// directory may be in use.
    ///
    /// # Errors
    ///
    /// The directory or its file `identity` cannot be read.
    pub fn cluster_id_in(directory: &Path) -> Result<Option<NonZeroU64>, Error> {
        lifecycle::cluster_id_in(&mut Directory::new(directory))
    }
}

impl std::fmt::Debug for StoppedLog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StoppedLog").field("owner", &self.owner).finish_non_exhaustive()
    }
}

/// Locks the data directory until the file is closed. On Unix, every release uses `flock`.
pub(crate) fn lock(directory: &Path) -> Result<File, Error> {
    acquire(open_lock(&directory.join(LOCK)), directory)
}

/// Like [`lock`], but also without write access. Returns `None` if there is no lock file and none
/// can be created: a running node would have one.
fn lock_for_reading(directory: &Path) -> Result<Option<File>, Error> {
    let path = directory.join(LOCK);
    let file = open_lock(&path).or_else(|error| match error.kind() {
        ErrorKind::ReadOnlyFilesystem | ErrorKind::PermissionDenied => File::open(&path),
        _ => Err(error),
    });
    match file {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        file => acquire(file, directory).map(Some),
    }
}

/// The file is not truncated, because a running node may have locked it, and the locks of Windows
/// are mandatory.
fn open_lock(path: &Path) -> io::Result<File> {
    let open = || files::options(Readers::Owner).create(true).truncate(false).open(path);
    Access::Open.retry(WAIT_MAX, |_| {}, open)
}

fn acquire(file: io::Result<File>, directory: &Path) -> Result<File, Error> {
    let directory = directory.display().to_string();
    let file = file.map_err(Error::io(format!("lock {directory}")))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(Error::Locked { directory }),
        Err(TryLockError::Error(error)) => Err(Error::io(format!("lock {directory}"))(error)),
    }
}
