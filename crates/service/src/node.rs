//! `Node`: the handle of a running node.
//!
//! A handle encodes a request, queues it for the runtime, and awaits its final event. `shared` has
//! the table of open requests, and `supervisor` the thread that starts and stops the node.

mod backup;
mod blocking;
mod controls;
mod events;
mod founding;

mod reads;

mod shared;
pub(crate) use shared::WATCH_READS_MAX;

mod shutdown;
mod supervisor;

mod warnings;

mod watch;
pub use watch::Watch;

use std::fmt;
use std::marker::PhantomData;
use std::num::NonZeroU64;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Mutex};

use transport::{Bytes, NodeId};

use crate::application::Build;
use crate::codec::{self, STATE_DEPTH_MAX};
use crate::machine::StateMachine;
use crate::server::{Operation, Query};
use crate::{Config, Error, Failure, Reason, Replicated, Status, config};
use shared::lock;
use supervisor::Handle;

/// A handle to one node of a cluster. Clones are cheap, and refer to the same node.
///
/// `S` is a [`Service`](crate::Service), or [`OnDisk`](crate::OnDisk) of a
/// [`DiskService`](crate::DiskService).
///
/// Every node accepts every request, whether it is the leader or not. The `async` methods work on
/// any executor, and each has a `_blocking` form. Dropping a future does not cancel its request.
///
/// Dropping the last handle stops the node and waits for its threads, without a leadership
/// transfer. Prefer [`shutdown`](Self::shutdown).
pub struct Node<S> {
    handle: Arc<Handle>,
    /// The name of the cluster.
    cluster: Arc<str>,
    service: PhantomData<fn() -> S>,
}

impl<S: Replicated> Node<S> {
    /// Reads the data directory and starts the node on threads of its own. It does not wait for
    /// other nodes: requests do.
    ///
    /// # Errors
    ///
    /// The configuration is invalid, the address or data directory is in use, the data is damaged
    /// or belongs to another node, the node was removed, this build is too old, or a backup cannot
    /// be restored.
    pub fn start(config: Config) -> Result<Self, Failure> {
        Ok(Self {
            cluster: config.cluster().into(),
            handle: Arc::new(Handle::start(config, Build::of::<S>())?),
            service: PhantomData,
        })
    }

    /// Commits a command to a majority, applies it, and returns its reply. Retries across leader
    /// changes until the [timeout](Config::timeout), and applies the command at most once.
    ///
    /// Concurrent writes are applied in any order. A command is limited to 4 MiB in CBOR.
    ///
    /// # Errors
    ///
    /// After [`Error::Unknown`], a second call could apply the command again. Use
    /// [`write_with_key`](Self::write_with_key) if callers retry.
    pub async fn write(&self, command: S::Command) -> Result<S::Reply, Error> {
        self.write_encoded(Operation::write::<S>(None, &command)).await
    }

    /// Like [`write`](Self::write), with an idempotency key of 1 to 256 bytes. Within the
    /// [key window](Config::key_window), a retry of the command with this key returns the first
    /// reply and applies nothing: at any node, and after any restart.
    ///
    /// # Errors
    ///
    /// [`Error::KeyReused`] if the key belongs to a
    /// [different command](crate::docs::operations#idempotency-keys). After any other error, the call
    /// can be repeated with the same key.
    pub async fn write_with_key(
        &self,
        key: impl AsRef<[u8]>,
        command: S::Command,
    ) -> Result<S::Reply, Error> {
        self.write_encoded(Operation::write::<S>(Some(key.as_ref()), &command)).await
    }

    async fn write_encoded(&self, write: Result<Operation, Reason>) -> Result<S::Reply, Error> {
        let reply = self.handle.submit(write.map_err(Error::NotExecuted)?).await?;
        codec::decode_lenient(&reply, STATE_DEPTH_MAX).map_err(|cause| {
            let why = format!("the command was applied, but its reply cannot be decoded: {cause}");
            Error::Unknown(Reason::Encoding(why))
        })
    }

    /// Runs `query` on this node's state, once that contains every write that completed before the
    /// call. The read is linearizable, also at a follower, and writes nothing to the log.
    ///
    /// `query` runs on the thread that applies commands, so it should be short. A blocking method
    /// of the node panics there. If it panics, the caller panics and the node continues.
    ///
    /// # Errors
    ///
    /// [`Error::NotExecuted`], for example if no majority is reachable.
    pub async fn read<T: Send + 'static>(
        &self,
        query: impl FnOnce(&S::State) -> T + Send + 'static,
    ) -> Result<T, Error> {
        Self::query(|it| self.handle.submit(Operation::Read(it)), query).await
    }

    /// Like [`read`](Self::read), without contacting another node. It works without a majority.
    ///
    /// The state can be arbitrarily old. It may lack a write that this node has just acknowledged
    /// (see [`read_stale_after`](Self::read_stale_after)),
    /// and after a restart it begins at the initial state, or at the last commit of a database,
    /// until the log is replayed.
    ///
    /// # Errors
    ///
    /// The node is overloaded or has stopped, or the cluster has not formed.
    pub async fn read_stale<T: Send + 'static>(
        &self,
        query: impl FnOnce(&S::State) -> T + Send + 'static,
    ) -> Result<T, Error> {
        Self::query(|it| self.handle.submit(Operation::ReadStale(it)), query).await
    }

    async fn query<T: Send + 'static, F: Future<Output = Result<Bytes, Error>>>(
        submit: impl FnOnce(Query) -> F,
        query: impl FnOnce(&S::State) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let query = |machine: &StateMachine| machine.state().downcast_ref().map(query);
        Self::inspect(submit, query).await?.ok_or(Error::NotExecuted(Reason::Stopped))
    }

    /// Runs a function on the node's thread.
    async fn inspect<T: Send + 'static, F: Future<Output = Result<Bytes, Error>>>(
        submit: impl FnOnce(Query) -> F,
        query: impl FnOnce(&StateMachine) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let (query, result) = (Mutex::new(Some(query)), Arc::new(Mutex::new(None)));
        let slot = Arc::clone(&result);
        let run = move |machine: &StateMachine| {
            let query = lock(&query).take();
            *lock(&slot) = query.map(|query| catch_unwind(AssertUnwindSafe(|| query(machine))));
            Bytes::default()
        };
        let ended = submit(Query(Arc::new(run))).await;
        ended.map_err(|error| match error {
            Error::Unknown(why) => Error::NotExecuted(why),
            other => other,
        })?;
        let result = lock(&result).take().ok_or(Error::NotExecuted(Reason::Stopped))?;
        Ok(result.unwrap_or_else(|panic| resume_unwind(panic)))
    }

    /// Watches the value that `query` computes from the state: see [`Watch`].
    pub fn watch<T>(&self, query: impl Fn(&S::State) -> T + Send + Sync + 'static) -> Watch<S, T> {
        Watch::new(self.clone(), Arc::new(query))
    }

    /// Adds a node that runs at `address`, and returns when it votes. It joins as a learner, and is
    /// promoted once it has caught up, unless it is [configured](Config::learner) to stay one.
    /// Never reuse the ID of a removed node.
    ///
    /// # Errors
    ///
    /// With [`Reason::NotCaughtUp`] the node remains a learner: repeat the call, or remove it.
    pub async fn add(&self, id: u32, address: impl Into<String>) -> Result<(), Error> {
        let address = address.into();
        config::host(&address).map_err(|why| Error::NotExecuted(Reason::Invalid(why)))?;
        self.handle.submit(Operation::Add(NodeId(id), address)).await.map(drop)
    }

    /// Removes a node, running or not, and returns when it can be switched off. A running node
    /// stops with [`Failure::Removed`]. Removing an ID that is not a member succeeds.
    ///
    /// # Errors
    ///
    /// [`Reason::Invalid`] if the remaining voters would have no running majority.
    pub async fn remove(&self, id: u32) -> Result<(), Error> {
        let removed = self.handle.submit(Operation::Remove(NodeId(id))).await.map(drop);
        // A node that removes itself may learn of it from a peer before the leader responds.
        if removed == Err(Error::Unknown(Reason::Stopped))
            && id == self.status().id
            && self.stopped().await == Err(Failure::Removed)
        {
            return Ok(());
        }
        removed
    }

    /// Returns this node's view of the cluster, without waiting.
    #[must_use]
    pub fn status(&self) -> Status {
        self.handle.status()
    }

    /// Returns the random ID of the cluster, for [`Config::cluster_id`]. A cluster gets it a few
    /// seconds after all its members have first followed one leader.
    #[must_use]
    pub fn cluster_id(&self) -> Option<NonZeroU64> {
        self.handle.cluster_id()
    }

    /// Stops the node for all handles. It rejects new requests, transfers its leadership, and
    /// completes the open requests. Afterwards the data directory and the address are free.
    ///
    /// Under overload, writes that still wait for room after 2 s are rejected as not executed.
    /// Started requests get up to 15 s, unless the node applies no entry for 2 s.
    ///
    /// # Errors
    ///
    /// The node had failed, or hangs.
    pub async fn shutdown(&self) -> Result<(), Failure> {
        self.handle.shared.begin_shutdown();
        self.stopped().await
    }

    /// Waits until the node has stopped: with `Ok` after a shutdown, and with the cause after a
    /// failure. A program should await it, and exit on an error.
    ///
    /// # Errors
    ///
    /// The node has failed.
    pub async fn stopped(&self) -> Result<(), Failure> {
        self.handle.shared.stopped().await
    }
}

impl<S> Clone for Node<S> {
    fn clone(&self) -> Self {
        Self {
            handle: Arc::clone(&self.handle),
            cluster: Arc::clone(&self.cluster),
            service: PhantomData,
        }
    }
}

impl<S> fmt::Debug for Node<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Node").field(&self.handle.status()).finish()
    }
}
