//! Bootstrap by name: one configuration with which a node founds a cluster, joins it, or replaces
//! its former self.
//!
//! A node knows its own address and those of the initial members, but no node ID.
//!
//! | its data directory | the other nodes | it |
//! |---|---|---|
//! | has a log | | starts as itself. If it was removed, it never rejoins |
//! | is empty | any reports a cluster | joins under a new ID. The leader first removes a silent member with the same address |
//! | is empty, and it is listed | all initial members are empty, with the same list | founds the cluster with them. The IDs are the positions in the list, from 1 |
//! | is empty | otherwise | waits, without a timeout |
//!
//! If all initial members are empty at once, they found a new cluster: nothing tells them of an
//! earlier one. `src/bootstrap/machine.rs` has the rules, and why there is no second cluster
//! otherwise.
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
//! // Next: start the runtime with `config`, and call `bootstrap.spawn_controller`.
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod rpc;
pub(crate) use rpc::Rpc;

mod controller;
pub use controller::{Cluster, Controller};

mod machine;
pub use machine::{Change, View, Waiting};

mod text;

use std::fs::{self, File};
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io::{self, ErrorKind, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use transport::NodeId;

use crate::log::{Log, OsFolder};
use crate::{Config, Error, Tls, host_of, stopped};
use machine::{ADDRESSES_MAX, Machine, Reply, Stage, State};

const FILE: &str = "member";
const PARTIAL: &str = "member.partial";
const TICK: Duration = Duration::from_millis(10);
const ROUND_PAUSE: Duration = Duration::from_millis(100);
/// The most connections that a waiting node serves at once.
const CONNECTIONS_MAX: usize = 64;

/// The bootstrap of one node: see the [module](self).
#[derive(Debug)]
pub struct Bootstrap {
    machine: Machine,
    rpc: Arc<Rpc>,
    directory: PathBuf,
    /// Held until the runtime takes the directory over.
    lock: Option<File>,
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
        let stored = match fs::read(directory.join(FILE)) {
            Ok(line) => {
                Some(State::decode(&line).ok_or(Error::Damaged { file: FILE.into(), offset: 0 })?)
            }
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => return Err(Error::io(format!("read {FILE}"))(error)),
        };
        let rpc = Arc::new(Rpc::new(cluster, tls, peer_address));
        rpc.state().report.address.clone_from(&address);
        rpc.state().report.state = stored.clone().unwrap_or_default();
        // The hasher's keys are random.
        let new =
            || State { token: RandomState::new().build_hasher().finish(), ..State::default() };
        let mut state = stored.unwrap_or_else(new);
        match Log::owner(&OsFolder::new(directory)) {
            // The node was configured with an ID before.
            Ok(owner) if state.stage.id() != Some(owner.node) => {
                state = State { stage: Stage::Member(owner.node), ..new() };
            }
            Ok(_) | Err(Error::Missing { .. }) => {}
            // The runtime knows whether the log can be repaired.
            Err(_) if state.stage != Stage::Empty => {}
            Err(error) => return Err(error),
        }
        let machine = Machine::new(address, initial_members, state);
        let bootstrap = Self { machine, rpc, directory: directory.to_owned(), lock };
        bootstrap.store()?;
        Ok(bootstrap)
    }

    /// The node's assignment, unless it has to [`wait`](Self::wait) for one.
    #[must_use]
    pub fn assignment(&self) -> Option<Assignment> {
        let State { stage, founders, peers, .. } = &self.machine.state;
        let initial_members = (1..).map(NodeId).take(founders.len()).collect();
        Some(Assignment { id: stage.id()?, initial_members, members: peers.clone() })
    }

    /// Queries the other nodes, and responds to them on the peer listener, until this node has an
    /// ID. `proceed` is called every 10 ms, and cancels the wait by returning `false`.
    ///
    /// # Errors
    ///
    /// The data directory cannot be written, or no thread can be started.
    pub fn wait(
        &mut self,
        listener: &TcpListener,
        proceed: &mut dyn FnMut(Option<&Waiting>) -> bool,
    ) -> Result<Option<Assignment>, Error> {
        listener.set_nonblocking(true).map_err(Error::io("listen for peers"))?;
        let mut round: Option<JoinHandle<Vec<Reply>>> = None;
        let (mut due, connections) = (Instant::now(), Arc::new(()));
        while self.machine.state.stage == Stage::Empty {
            if !proceed(self.machine.waiting.as_ref()) {
                return Ok(None);
            }
            while Arc::strong_count(&connections) <= CONNECTIONS_MAX
                && let Ok((socket, _)) = listener.accept()
            {
                let (rpc, slot) = (Arc::clone(&self.rpc), Arc::clone(&connections));
                // The other side repeats a query that fails.
                drop(thread::Builder::new().spawn(move || drop((rpc.serve(socket), slot))));
            }
            if let Some(ended) = round.take_if(|round| round.is_finished()) {
                self.machine.step(&ended.join().unwrap_or_default());
                self.store()?;
                self.rpc.state().report.sees_cluster = self.machine.sees_cluster();
                due = Instant::now() + ROUND_PAUSE;
            } else if round.is_none() && due <= Instant::now() {
                let (rpc, (query, targets)) = (Arc::clone(&self.rpc), self.machine.round());
                let thread = thread::Builder::new().spawn(move || rpc.round(&query, targets));
                round = Some(thread.map_err(Error::io("start a thread"))?);
            }
            thread::sleep(TICK);
        }
        Ok(self.assignment())
    }

    /// Makes the runtime respond to queries, and unlocks the data directory for it. The runtime
    /// then does not [await](crate::Runtime::awaited) the initial members: all have responded, and
    /// one may be lost since.
    #[must_use]
    pub fn configure(&mut self, mut config: Config) -> Config {
        self.lock = None;
        config.bootstrap = Some(Arc::clone(&self.rpc));
        config
    }

    /// Continues beside the running node: completes its join, tracks the addresses of the members,
    /// and admits other nodes while it leads.
    ///
    /// # Errors
    ///
    /// No thread can be started.
    pub fn spawn_controller(self, cluster: Arc<dyn Cluster>) -> Result<Controller, Error> {
        Controller::start(self, cluster)
    }

    /// Makes a changed state durable, and only then reports it.
    fn store(&self) -> Result<(), Error> {
        let state = &self.machine.state;
        if self.rpc.state().report.state != *state {
            replace(&self.directory, &state.encode())
                .map_err(Error::io(format!("write {FILE}")))?;
            self.rpc.state().report.state = state.clone();
        }
        Ok(())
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

fn replace(directory: &Path, line: &str) -> io::Result<()> {
    let mut file = crate::files::create_private(&directory.join(PARTIAL))?;
    file.write_all(line.as_bytes())?;
    file.sync_all()?;

    let directory: &dyn crate::log::Folder = &OsFolder::new(directory);
    directory.rename(PARTIAL, FILE)?;
    directory.sync()
}

#[cfg(test)]
mod tests;
