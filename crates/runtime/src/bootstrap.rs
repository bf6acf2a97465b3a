//! Bootstrap by name: one configuration with which a node founds a cluster, joins it, or replaces
//! its former self.
//!
//! A node knows its own address and those of the initial members, but no node ID.
//!
//! | its data directory | the other nodes | it |
//! |---|---|---|
//! | has a log | | starts as itself. If it was removed, it never rejoins |
//! | is empty | any reports a cluster | joins under a new ID. It replaces a silent member with the same address |
//! | is empty, and it is listed | all initial members are empty, with the same list | founds the cluster with them. The IDs are the positions in the list, from 1 |
//! | is empty | otherwise | waits, without a timeout |
//!
//! A node that has seen its cluster never founds another. A member that calls it counts if it has
//! the same list or the stated ID; any other only makes it wait while the calls last. If all initial
//! members are empty and no member reaches them, only [`Bootstrap::cluster_id`] tells them of an
//! earlier cluster. `src/bootstrap/machine.rs` has the rules.
//!
//! ```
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
pub(crate) use controller::Mailbox;
pub use controller::{Change, Cluster, Controller};

pub(crate) mod machine;
#[doc(hidden)]
pub use machine::OTHER_ORIGIN;
pub use machine::{View, Waiting};

pub(crate) mod text;

use std::fs::File;
use std::net::TcpListener;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use transport::{NodeId, Time, Warning};

use crate::lifecycle::{self, Lifecycle, Names, Settings};
use crate::links::Directory;
use crate::log::{Log, OsFolder};
use crate::sockets::Sockets;
use crate::{Config, Error, Notice, Tls, host_of, runtime, stopped};
use machine::ADDRESSES_MAX;

const TICK: Duration = Duration::from_millis(10);

/// The bootstrap of one node: see the [module](self).
#[derive(Debug)]
pub struct Bootstrap {
    progress: Progress,
    directory: PathBuf,
    tls: Option<Tls>,
    /// Held until the runtime takes the directory over.
    lock: Option<File>,
}

/// The state of a bootstrap, which the runtime continues.
#[derive(Clone, Debug)]
pub(crate) struct Progress {
    pub(crate) lifecycle: Lifecycle,
    /// The zero of its clock.
    pub(crate) origin: Instant,
    pub(crate) mailbox: Arc<Mailbox>,
}

/// The ID and the initial membership that a node starts with.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Assignment {
    /// The node's ID.
    pub id: NodeId,
    /// The initial members, if the node has founded the cluster with them. Otherwise it is empty,
    /// and the node takes its membership from the log.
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

        let log_owner = match Log::owner(&OsFolder::new(directory)) {
            Ok(owner) => Ok(Some(owner.node)),
            Err(Error::Missing { .. }) => Ok(None),
            // The runtime knows whether the log can be repaired.
            Err(error) if directory.join(lifecycle::File::Member.name()).exists() => Err(error),
            Err(error) => return Err(error),
        };

        let mut lifecycle = Lifecycle::new(Settings::new(cluster), runtime::seed(), Time::ZERO);
        let names = Names { address, initial_members, peer_address };
        let owner = log_owner.clone().unwrap_or(None);
        lifecycle.look_for_cluster(names, owner, &mut Directory::new(directory))?;
        if lifecycle.assignment().is_none() {
            log_owner?;
        }

        let progress = Progress { lifecycle, origin: Instant::now(), mailbox: Arc::default() };
        Ok(Self { progress, directory: directory.to_owned(), tls, lock })
    }

    /// States the ID of the cluster, as [`Config::cluster_id`] does. The node then never founds a
    /// cluster, and joins no other.
    #[must_use]
    pub fn cluster_id(mut self, id: NonZeroU64) -> Self {
        self.progress.lifecycle.configure(|settings| settings.cluster_id = Some(id));
        self
    }

    /// Identifies the backup that the initial members restore, as [`Config::origin`] does.
    #[must_use]
    pub fn origin(mut self, origin: u64) -> Self {
        self.progress.lifecycle.configure(|settings| settings.origin = origin);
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
    /// The data directory cannot be written, or the listener cannot be used.
    pub fn wait(
        &mut self,
        listener: &TcpListener,
        proceed: &mut dyn FnMut(Option<&Waiting>) -> bool,
    ) -> Result<Option<Assignment>, Error> {
        self.wait_with_warnings(listener, &mut |waiting, _| proceed(waiting))
    }

    /// As [`wait`](Self::wait), for a program that logs why the node waits. `proceed` also gets the
    /// warnings that the runtime later passes to [`Config::on_notice`].
    ///
    /// # Errors
    ///
    /// Those of [`wait`](Self::wait).
    pub fn wait_with_warnings(
        &mut self,
        listener: &TcpListener,
        proceed: &mut dyn FnMut(Option<&Waiting>, Option<Warning>) -> bool,
    ) -> Result<Option<Assignment>, Error> {
        if self.assignment().is_some() {
            return Ok(self.assignment());
        }
        let Progress { lifecycle, origin, .. } = self.progress.clone();
        let directory = Directory::new(&self.directory);
        let mut sockets = Sockets::open(lifecycle, origin, directory, listener, self.tls.clone())
            .map_err(Error::io("listen for peers"))?;

        let mut is_cancelled = false;
        while !is_cancelled && sockets.lifecycle.assignment().is_none() {
            sockets.poll(Some(TICK)).map_err(Error::io("wait for the sockets"))?;
            sockets.take_events();
            sockets.flush(Instant::now());
            sockets.exit.take().map_or(Ok(()), Err)?;

            let warning = match sockets.notices.pop() {
                Some(Notice::Warning(warning)) => Some(warning),
                _ => None,
            };
            is_cancelled = !proceed(sockets.lifecycle.waiting(), warning);
        }

        self.progress.lifecycle = sockets.into_lifecycle();
        Ok(self.assignment().filter(|_| !is_cancelled))
    }

    /// Passes the bootstrap on to the runtime, and unlocks the data directory for it. The runtime
    /// then does not [await](crate::Runtime::awaited) the initial members: all have responded, and
    /// one may be lost since.
    ///
    /// If the process [names its peers](transport::Process::peers), the runtime completes its join,
    /// dials the members, and admits other nodes while it leads.
    #[must_use]
    pub fn configure(&mut self, mut config: Config) -> Config {
        self.lock = None;
        self.progress.mailbox.publish(&self.progress.lifecycle);
        config.bootstrap = Some(Box::new(self.progress.clone()));
        config
    }

    /// Returns the handle that shows the progress of the bootstrap in the runtime.
    #[must_use]
    pub fn into_controller(self) -> Controller {
        Controller::new(self.progress.mailbox)
    }

    /// As [`into_controller`](Self::into_controller), for a process that does not name its peers.
    /// Threads pass the view of `cluster` to the runtime, and execute its changes.
    ///
    /// # Errors
    ///
    /// No thread can be started.
    pub fn spawn_controller(self, cluster: Arc<dyn Cluster>) -> Result<Controller, Error> {
        let controller = self.into_controller();
        controller.spawn(&cluster)?;
        Ok(controller)
    }
}

fn check(own: &String, list: &[String], peer_address: fn(&str) -> String) -> Result<(), String> {
    if !(1..=ADDRESSES_MAX / 2).contains(&list.len()) {
        return Err(format!("there must be 1 to {}", ADDRESSES_MAX / 2));
    }
    for (at, address) in list.iter().chain([own]).enumerate() {
        if !text::is_address(address) || host_of(&peer_address(address)).is_none() {
            return Err(format!("`{address}` is not `host:port`"));
        }
        if at < list.len() && list[..at].contains(address) {
            return Err(format!("`{address}` is listed twice"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
