//! Bootstrap by name: with the same configuration, a node creates a cluster, joins it, or replaces
//! the member that previously had its address.
//!
//! A node knows its own address and those of the initial members, but no node ID.
//!
//! | data directory | other nodes | action |
//! |---|---|---|
//! | has a log | | start with the stored ID. A removed node never rejoins |
//! | empty | any of them reports a cluster | join under a new ID, replacing an unresponsive member with the same address |
//! | empty, and the node is listed | all initial members are empty and have the same list | create the cluster with them. The IDs are the positions in the list, from 1 |
//! | empty | otherwise | wait, without a timeout |
//!
//! A node that has seen its cluster never creates another. An inbound connection counts as seeing
//! the cluster if it comes from a member with the same list or the configured cluster ID. Any other
//! member only delays the bootstrap for as long as it keeps connecting. If all initial members are
//! empty and no member reaches them, only [`Bootstrap::cluster_id`] prevents a second cluster.
//! `src/bootstrap/machine.rs` specifies the rules.
//!
//! ```
//! // Also needs the crate `tempfile`.
//! use std::net::TcpListener;
//! use runtime::bootstrap::Bootstrap;
//! let (data, listener) = (tempfile::tempdir()?, TcpListener::bind("127.0.0.1:0")?);
//! let own = listener.local_addr()?.to_string();
//! let list = vec![own.clone()];
//! let mut bootstrap = Bootstrap::open("shop", own, list, data.path(), None, str::to_owned)?;
//! let assignment = bootstrap.wait(&listener, &mut |_| true)?.expect("not cancelled");
//! assert_eq!(assignment.initial_members, [assignment.id]);
//! let config = bootstrap.configure(runtime::Config::new("shop", assignment.id, data.path(), listener));
//! // Next: start the runtime with `config`. It completes the join, and admits other nodes.
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod controller;
pub use controller::Controller;
pub(crate) use controller::Mailbox;

pub(crate) mod machine;

pub(crate) mod text;

mod waiting;
pub use waiting::{Obstacle, Rejection, Waiting};

use std::fs::File;
use std::net::TcpListener;
use std::num::NonZeroU64;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use transport::{NodeId, Time, Warning};

use crate::access::Access;
use crate::data_directory::DataDirectory;
use crate::lifecycle::{self, Lifecycle, Names, Settings};
use crate::links::Directory;
use crate::log::{Log, OsDir};
use crate::notice::Notifier;
use crate::sockets::Sockets;
use crate::{Config, Error, Notice, Tls, host_of, runtime, stopped};
use machine::ADDRESSES_MAX;

const TICK: Duration = Duration::from_millis(10);

/// The bootstrap of one node: see the [module](self).
#[derive(Debug)]
pub struct Bootstrap {
    progress: Progress,
    cluster: String,
    tls: Option<Tls>,
    notifier: Notifier,
    /// Held until the runtime takes the directory over.
    lock: Option<File>,
}

/// The bootstrap state that is handed over to the runtime.
#[derive(Clone, Debug)]
pub(crate) struct Progress {
    pub(crate) lifecycle: Lifecycle,
    /// Time zero of the life cycle's clock.
    pub(crate) origin: Instant,
    pub(crate) access: Access,
    pub(crate) mailbox: Arc<Mailbox>,
    pub(crate) directory: DataDirectory,
}

/// The ID and the initial membership that a node starts with.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Assignment {
    /// The node's ID.
    pub id: NodeId,
    /// The initial members, if this node is one of them. Otherwise the list is empty, and the node
    /// reads the membership from the log.
    pub initial_members: Vec<NodeId>,
    /// The addresses to dial at first: see [`Controller::members`].
    pub members: Vec<(NodeId, String)>,
}

impl Bootstrap {
    /// Locks and reads the data directory, which is created if it is absent.
    ///
    /// `address` is this node's, spelled as in `initial_members` if it is listed. `peer_address`
    /// returns the `host:port` of the peer listener for an address.
    ///
    /// # Errors
    ///
    /// An address is malformed or repeated, or the directory is in use, damaged or not writable.
    pub fn open(
        cluster: &str,
        address: String,
        initial_members: Vec<String>,
        directory: &Path,
        tls: Option<Tls>,
        peer_address: fn(&str) -> String,
    ) -> Result<Self, Error> {
        check(&address, &initial_members, peer_address)
            .map_err(|reason| Error::Config { field: "initial members", reason })?;

        let created = crate::files::create_private_directory(directory);
        created.map_err(Error::io(format!("create {}", directory.display())))?;
        let lock = Some(stopped::lock(directory)?);
        let data = DataDirectory::new(directory);

        let log_owner = match Log::owner(&OsDir(data.clone())) {
            Ok(owner) => Ok(Some(owner.node)),
            Err(Error::Missing { .. }) => Ok(None),
            // Deferred, because only the runtime can determine whether the log is repairable.
            Err(error) if directory.join(lifecycle::File::Member.name()).exists() => Err(error),
            Err(error) => return Err(error),
        };

        let mut lifecycle = Lifecycle::new(Settings::new(cluster), runtime::seed(), Time::ZERO);
        let names = Names { address, initial_members, peer_address };
        let owner = log_owner.clone().unwrap_or(None);
        lifecycle.look_for_cluster(names, owner, &mut Directory::of(&data))?;
        if lifecycle.assignment().is_none() {
            log_owner?;
        }

        let progress = Progress {
            lifecycle,
            origin: Instant::now(),
            access: Access::default(),
            mailbox: Arc::default(),
            directory: data,
        };
        Ok(Self { progress, cluster: cluster.to_owned(), tls, notifier: Notifier::default(), lock })
    }

    /// Sets the expected cluster ID, like [`Config::cluster_id`]. The node then never creates a
    /// cluster or joins a different one.
    #[must_use]
    pub fn cluster_id(mut self, id: NonZeroU64) -> Self {
        self.progress.lifecycle.configure(|settings| settings.cluster_id = Some(id));
        self
    }

    /// Sets the cluster's secret, like [`Config::secret`]. [`configure`](Self::configure) passes it
    /// on.
    #[must_use]
    pub fn secret(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.progress.access.set_secret(&self.cluster, secret.as_ref());
        self
    }

    /// Accepts the previous secret too, like [`Config::previous_secret`].
    #[must_use]
    pub fn previous_secret(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.progress.access.set_previous_secret(&self.cluster, secret.as_ref());
        self
    }

    /// Allows a listener beyond loopback without a secret or TLS, like [`Config::open_to_anyone`].
    #[must_use]
    pub const fn open_to_anyone(mut self) -> Self {
        self.progress.access.set_open();
        self
    }

    /// Adopts the secrets of a wrapper's configuration.
    #[doc(hidden)]
    #[must_use]
    pub const fn access(mut self, access: Access) -> Self {
        self.progress.access = access;
        self
    }

    /// Identifies the backup that the initial members restore, as [`Config::origin`] does.
    #[must_use]
    pub fn origin(mut self, origin: u64) -> Self {
        self.progress.lifecycle.configure(|settings| settings.origin = origin);
        self
    }

    /// Sets the callback for the warnings of [`wait`](Self::wait), which say why the node is
    /// waiting. By default they go to standard error. The runtime passes later ones to
    /// [`Config::on_notice`].
    ///
    /// ```
    /// use runtime::bootstrap::Bootstrap;
    /// fn with_logging(bootstrap: Bootstrap) -> Bootstrap {
    ///     bootstrap.on_warning(|warning| eprintln!("{}: {warning}", warning.kind))
    /// }
    /// ```
    #[must_use]
    pub fn on_warning(mut self, mut callback: impl FnMut(Warning) + Send + 'static) -> Self {
        self.notifier = Notifier::new(move |notice| {
            if let Notice::Warning(warning) = notice {
                callback(warning);
            }
        });
        self
    }

    /// The node's assignment, unless it has to [`wait`](Self::wait) for one.
    #[must_use]
    pub fn assignment(&self) -> Option<Assignment> {
        self.progress.lifecycle.assignment()
    }

    /// Queries the other nodes, and responds to them on the peer listener, until this node has an
    /// ID. `proceed` is called at least every 10 ms, and cancels the wait by returning `false`.
    ///
    /// # Errors
    ///
    /// The data directory cannot be written or was replaced, or the listener cannot be used, or it
    /// needs a [secret](Self::secret).
    pub fn wait(
        &mut self,
        listener: &TcpListener,
        proceed: &mut dyn FnMut(Option<&Waiting>) -> bool,
    ) -> Result<Option<Assignment>, Error> {
        if self.assignment().is_some() {
            return Ok(self.assignment());
        }

        self.progress.access.check(listener, self.tls.is_some())?;
        let Progress { mut lifecycle, origin, .. } = self.progress.clone();
        lifecycle.configure(|settings| settings.keys = self.progress.access.keys());
        let mut directory = Directory::of(&self.progress.directory);
        directory.watch_log(Arc::default());
        let mut sockets = Sockets::open(lifecycle, origin, directory, listener, self.tls.clone())
            .map_err(Error::io("listen for peers"))?;

        let mut is_cancelled = false;
        while !is_cancelled && sockets.lifecycle.assignment().is_none() {
            sockets.poll(Some(TICK)).map_err(Error::io("wait for the sockets"))?;
            sockets.take_events();
            sockets.flush(Instant::now());
            sockets
                .exit
                .take()
                .map_or(Ok(()), |error| Err(self.progress.directory.explain(error)))?;

            sockets.notices.drain(..).for_each(|notice| self.notifier.notify(notice));
            is_cancelled = !proceed(sockets.lifecycle.waiting());
        }

        self.progress.lifecycle = sockets.into_lifecycle();
        Ok(self.assignment().filter(|_| !is_cancelled))
    }

    /// Hands the bootstrap over to the runtime, and unlocks the data directory. The runtime then
    /// does not [await](crate::Runtime::awaited) the initial members: all of them have already
    /// responded, and one may have failed since.
    ///
    /// If the process [reports its peers](transport::environment::Managed::peers), the runtime
    /// completes the join, dials the members, and admits other nodes while this node is the leader.
    #[must_use]
    pub fn configure(&mut self, mut config: Config) -> Config {
        self.lock = None;
        self.progress.mailbox.publish(&self.progress.lifecycle);
        config.access = config.access.or(self.progress.access);
        config.bootstrap = Some(Box::new(self.progress.clone()));
        config
    }

    /// Returns the handle that shows the progress of the bootstrap in the runtime.
    #[must_use]
    pub fn into_controller(self) -> Controller {
        Controller::new(self.progress.mailbox)
    }
}

fn check(own: &String, list: &[String], peer_address: fn(&str) -> String) -> Result<(), String> {
    if !(1..=ADDRESSES_MAX / 2).contains(&list.len()) {
        return Err(format!("there must be 1 to {}", ADDRESSES_MAX / 2));
    }
    for (index, address) in list.iter().chain([own]).enumerate() {
        if !text::is_address(address) || host_of(&peer_address(address)).is_none() {
            return Err(format!("`{address}` is not `host:port`"));
        }
        if index < list.len() && list[..index].contains(address) {
            return Err(format!("`{address}` is listed twice"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
