//! The configuration of a node.

mod operations;

use std::net::{IpAddr, TcpListener};
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::time::Duration;

use runtime::bootstrap::{Assignment, Bootstrap};
use runtime::internal::Access;
use transport::NodeId;

use crate::application::{Build, Kind};
use crate::machine::Location;
use crate::node::WATCH_READS_MAX;
use crate::server::{Limits, Settings};
use crate::{Failure, Tls};

/// The configuration of one node. [`Node::start`](crate::Node::start) validates it.
///
/// ```
/// let config = service::Config::new("ledger", 2, "db2.example.com:7000", "data")
///     .initial_members((1..=3).map(|id| (id, format!("db{id}.example.com:7000"))))
///     .listen("0.0.0.0:7000")
///     .secret(std::env::var("LEDGER_SECRET").unwrap_or_default());
/// ```
#[derive(Debug)]
#[must_use]
pub struct Config {
    cluster: String,
    id: u32,
    address: String,
    directory: PathBuf,
    initial_members: Vec<(u32, String)>,
    /// The addresses of the initial members, for a node without a configured ID.
    names: Option<Vec<String>>,
    /// The ID and membership that the bootstrap assigned to a node without a configured ID.
    assignment: Option<Assignment>,
    cluster_id: Option<NonZeroU64>,
    listen: Option<String>,
    listener: Option<TcpListener>,
    access: Access,
    tls: Option<Tls>,
    election_timeout: Duration,
    step_limit: Duration,
    imports: bool,
    imports_outdated: bool,
    backup: Option<PathBuf>,
    backup_cluster: Option<String>,
    /// Why a node without an ID cannot restore that backup. It may still join a cluster.
    backup_error: Option<String>,
    transfer_log_bytes_max: Option<usize>,
    limits: Limits,
}

/// A validated configuration, divided among the parts of a node.
pub(crate) struct Parts {
    pub(crate) runtime: runtime::Config,
    pub(crate) settings: Settings,
}

impl Config {
    /// Configures node `id` of the cluster named `cluster`. Call
    /// [`initial_members`](Self::initial_members) next.
    ///
    /// `address` is the `host:port` at which the other nodes reach this one. `directory` holds the
    /// node's data, and is created if it is absent.
    pub fn new(
        cluster: impl Into<String>,
        id: u32,
        address: impl Into<String>,
        directory: impl Into<PathBuf>,
    ) -> Self {
        Self {
            cluster: cluster.into(),
            id,
            address: address.into(),
            directory: directory.into(),
            initial_members: Vec::new(),
            names: None,
            assignment: None,
            cluster_id: None,
            listen: None,
            listener: None,
            access: Access::default(),
            tls: None,
            election_timeout: Duration::from_millis(150),
            step_limit: Duration::from_secs(10),
            imports: false,
            imports_outdated: false,
            backup: None,
            backup_cluster: None,
            backup_error: None,
            transfer_log_bytes_max: None,
            limits: Limits::default(),
        }
    }

    /// Configures a node without an ID. With an empty data directory it creates the cluster with
    /// the initial members, joins it, or replaces a lost node at its address: see the
    /// [guide](crate::docs::operations). Give every node the same list, in the same order.
    ///
    /// ```
    /// let address = |pod: &str| format!("{pod}.ledger:7000");
    /// let initial_members = ["ledger-0", "ledger-1", "ledger-2"].map(address);
    /// let config = service::Config::by_name("ledger", address("ledger-4"), "/data", initial_members)
    ///     .listen("0.0.0.0:7000")
    ///     .secret(std::env::var("LEDGER_SECRET").unwrap_or_default());
    /// ```
    pub fn by_name(
        cluster: impl Into<String>,
        address: impl Into<String>,
        directory: impl Into<PathBuf>,
        initial_members: impl IntoIterator<Item = impl Into<String>>,
    ) -> Self {
        let names = Some(initial_members.into_iter().map(Into::into).collect());
        Self { names, ..Self::new(cluster, 0, address, directory) }
    }

    /// Sets the ID and `host:port` of each node that the cluster first started with. Give every
    /// node the same IDs, at every start.
    ///
    /// The listed nodes form the cluster. Any other node waits for [`Node::add`](crate::Node::add).
    /// These addresses take precedence over those in the log.
    pub fn initial_members(
        mut self,
        members: impl IntoIterator<Item = (u32, impl Into<String>)>,
    ) -> Self {
        let members = members.into_iter().map(|(id, address)| (id, address.into()));
        self.initial_members = members.collect();
        self
    }

    /// Sets the ID of the existing cluster, from [`Node::cluster_id`](crate::Node::cluster_id).
    /// Set it on every node after the first start.
    ///
    /// The node then never creates a cluster, and joins no other. With an empty data directory, an
    /// initial member does not start; [by name](Self::by_name) it waits until it is admitted.
    pub const fn cluster_id(mut self, id: NonZeroU64) -> Self {
        self.cluster_id = Some(id);
        self
    }

    /// Sets the local address to bind, such as `0.0.0.0:7000`. Default: the node's address.
    pub fn listen(mut self, address: impl Into<String>) -> Self {
        self.listen = Some(address.into());
        self
    }

    /// Uses a socket that is already bound, for example to port 0 in a test.
    pub fn listener(mut self, listener: TcpListener) -> Self {
        self.listener = Some(listener);
        self
    }

    /// Sets the cluster's secret, which every node must prove to its peers. Use the same one on all
    /// nodes: at least 16 random characters. An empty one is an error.
    ///
    /// A node that listens beyond loopback does not start without a secret, [`tls`](Self::tls) or
    /// [`open_to_anyone`](Self::open_to_anyone): see the [guide](crate::docs::operations#secrets-and-tls).
    /// This call derives a key, which is slow on purpose.
    pub fn secret(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.access.set_secret(&self.cluster, secret.as_ref());
        self
    }

    /// Also links to peers that have this secret. To change the secret, restart each node with the
    /// new and the previous one, and then each with the new one alone.
    pub fn previous_secret(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.access.set_previous_secret(&self.cluster, secret.as_ref());
        self
    }

    /// Allows the node to listen beyond loopback without a secret or TLS. Anyone who reaches it can
    /// then join the cluster, and read and change its state. A secret that is set is still required.
    pub const fn open_to_anyone(mut self) -> Self {
        self.access.set_open();
        self
    }

    /// Encrypts and authenticates the links between nodes. The certificate must be valid for the
    /// host in this node's address. Set it on all nodes or on none.
    pub fn tls(mut self, tls: Tls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Sets how long a request is retried. Default: 10 s.
    ///
    /// Time that the cluster spends in slow commands does not count, up to twice the
    /// [`step_limit`](Self::step_limit). The node's own requests, such as opening its session, do
    /// not depend on this setting. Under [overload](crate::docs::operations#overload), a write that
    /// has started may finish later.
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.limits.timeout = timeout;
        self
    }

    /// Sets how long a follower waits for the leader before it starts an election: between this
    /// and twice this. Default: 150 ms. Keep it at least five times the sum of a round trip and an
    /// fsync.
    pub const fn election_timeout(mut self, timeout: Duration) -> Self {
        self.election_timeout = timeout;
        self
    }

    /// Sets how long one command, read or snapshot may take before the other nodes treat this one
    /// as failed. Default: 10 s. Use the same value on all nodes.
    pub const fn step_limit(mut self, limit: Duration) -> Self {
        self.step_limit = limit;
        self
    }

    /// Keeps this node a learner: it has the whole state and serves every request, but never votes
    /// or leads. Use it for a read replica. The node is ready once it has caught up, and
    /// [`Node::add`](crate::Node::add) returns then. A voter is not demoted.
    pub const fn learner(mut self) -> Self {
        self.limits.stays_learner = true;
        self
    }

    /// Keeps the versions in force until [`Node::raise_version`](crate::Node::raise_version) is
    /// called, so that a new build can run on every node and still be rolled back. Set it on every
    /// node. A new cluster reaches the version of its build without the call.
    pub const fn raise_version_on_request(mut self) -> Self {
        self.limits.raises_version_on_request = true;
        self
    }

    /// Sets how many requests may be open at this node. Default: 4,096.
    pub const fn requests_max(mut self, requests_max: usize) -> Self {
        self.limits.requests_max = requests_max;
        self
    }

    /// Sets how long the cluster remembers an idempotency key that was first used at this node, in
    /// [log time](crate::Context::time). Default: one hour.
    pub const fn key_window(mut self, window: Duration) -> Self {
        self.limits.key_window = window;
        self
    }

    /// Sets the size of the key table at which this node's writes with a new idempotency key are
    /// rejected. A key counts as its length, its encoded reply and 128 bytes. Default: 256 MiB.
    ///
    /// The leader decides, so writes that are in flight when the table fills can exceed the limit.
    pub const fn key_bytes_max(mut self, bytes_max: u64) -> Self {
        self.limits.key_bytes_max = bytes_max;
        self
    }

    /// Sets the number of log entries after which a snapshot is due. Default: 65,536. A snapshot
    /// is also due after 64 MiB of commands, or 16 MiB for a state on disk. For a large state in
    /// memory, both thresholds grow. A node with more than that left to apply is throttled: see
    /// [the size of the log](crate::docs::operations#the-size-of-the-log).
    pub const fn snapshot_entries(mut self, entries: u64) -> Self {
        self.limits.snapshot_entries = entries;
        self
    }

    /// Sets how many bytes of log entries this node keeps in memory while it sends its state to a
    /// peer. Default: 64 MiB. For a state on disk, it grows to an eighth of what an advancing transfer
    /// has delivered, up to 1 GiB.
    ///
    /// If more is written during the transfer of a state on disk, it starts over. For a state in memory,
    /// the limit is at least the size of a snapshot, and a peer that exceeds it gets a second snapshot.
    pub const fn transfer_log_bytes_max(mut self, bytes_max: usize) -> Self {
        self.transfer_log_bytes_max = Some(bytes_max);
        self
    }

    /// Begins a new cluster from the database of a [`DiskService`](crate::DiskService) in the
    /// subdirectory `state` of the data directory: see the [guide](crate::docs::disk). This node
    /// must be the only initial member, or [by name](Self::by_name) the first one, which the others
    /// then join. It has no effect once the node has a log. The database of a node that was not
    /// shut down is rejected.
    pub const fn import(mut self) -> Self {
        self.imports = true;
        self
    }

    /// Like [`import`](Self::import), but accepts the database of a node that has crashed or still
    /// runs. **It may lack acknowledged writes**, which only that node's log has.
    pub const fn import_even_if_outdated(mut self) -> Self {
        self.imports_outdated = true;
        self.import()
    }

    /// Validates the configuration, and binds the listener. A node without an ID gets a bootstrap.
    pub(crate) fn bind(
        &mut self,
        build: Build,
    ) -> Result<(TcpListener, Option<Bootstrap>), Failure> {
        self.check(build).map_err(Failure::Config)?;
        self.raft().map_err(|error| Failure::Config(error.to_string()))?;
        if let Some(tls) = &self.tls {
            tls.check_host(host(&self.address).map_err(Failure::Config)?)
                .map_err(Failure::Runtime)?;
        }

        let local = self.listen.as_ref().unwrap_or(&self.address);
        let listener = self.listener.take().map_or_else(|| TcpListener::bind(local), Ok);
        let listener = listener.map_err(runtime::Error::io(format!("listen on {local}")))?;
        self.access.check(&listener, self.tls.is_some())?;

        let bootstrap = self.names.clone().map(|names| self.bootstrap(names, build));
        Ok((listener, bootstrap.transpose()?))
    }

    fn open_bootstrap(&self, names: Vec<String>) -> Result<Bootstrap, Failure> {
        let Self { cluster, address, directory, tls, .. } = self;
        let bootstrap = Bootstrap::open(
            cluster,
            address.clone(),
            names,
            directory,
            tls.clone(),
            str::to_owned,
        )?
        .access(self.access);
        Ok(self.cluster_id.into_iter().fold(bootstrap, Bootstrap::cluster_id))
    }

    pub(crate) const fn limits(&self) -> Limits {
        self.limits
    }

    /// Adopts the ID and the peers from the bootstrap.
    pub(crate) fn assign(&mut self, assignment: Assignment) {
        self.initial_members =
            assignment.members.iter().map(|(id, it)| (id.0, it.clone())).collect();
        (self.id, self.assignment) = (assignment.id.0, Some(assignment));
    }

    /// Splits a configuration that [`bind`](Self::bind) has validated into runtime and server
    /// settings.
    pub(crate) fn open(self, build: Build, listener: TcpListener) -> Result<Parts, Failure> {
        let raft = self.raft().map_err(|error| Failure::Config(error.to_string()))?;
        let is_initial = self.initial_voters().contains(&raft.id());
        // The binding needs the directory. If this fails, the runtime reports the cause.
        let _ = runtime::internal::files::create_private_directory(&self.directory);
        let mut location = Location::new(&self.directory, self.imports && is_initial).bound();
        location.imports_outdated = self.imports_outdated;
        let restore = self.backup().filter(|_| is_initial);
        let origin = self.origin();

        let mut runtime = runtime::Config::new(self.cluster, raft.id(), self.directory, listener)
            .supported_version(build.version)
            .advertise(&self.address)
            .access(self.access)
            .origin(origin)
            .step_limit(self.step_limit)
            // Reserve slots for the leadership transfer and the baseline at shutdown.
            .requests_max(self.limits.requests_max + WATCH_READS_MAX + 2);
        for (id, address) in &self.initial_members {
            runtime = runtime.peer_by_name(NodeId(*id), address);
        }
        if let Some(id) = self.cluster_id {
            runtime = runtime.cluster_id(id);
        }
        if let Some(tls) = self.tls {
            runtime = runtime.tls(tls);
        }

        let settings =
            Settings { build, raft, address: self.address, limits: self.limits, location, restore };
        Ok(Parts { runtime, settings })
    }

    fn check(&self, build: Build) -> Result<(), String> {
        let Limits { timeout, requests_max, key_window, snapshot_entries, .. } = self.limits;
        let rules = [
            (build.version >= 1, "`Service::VERSION` must be at least 1"),
            (
                self.names.is_some() || !self.initial_members.is_empty(),
                "`initial_members` must not be empty",
            ),
            (
                self.names.is_none() || self.initial_members.is_empty(),
                "`by_name` cannot be combined with `initial_members`",
            ),
            (timeout >= Duration::from_millis(100), "`timeout` must be at least 100 ms"),
            ((1..=65_536).contains(&requests_max), "`requests_max` must be 1 to 65,536"),
            (
                !self.limits.stays_learner
                    || self.initial_members.iter().all(|(id, _)| *id != self.id),
                "an initial member cannot be a `learner`",
            ),
            (!key_window.is_zero(), "`key_window` must not be zero"),
            (!self.step_limit.is_zero(), "`step_limit` must not be zero"),
            (snapshot_entries > 0, "`snapshot_entries` must not be zero"),
            (
                !self.imports || matches!(build.kind, Kind::Disk(_)),
                "`import` needs a `DiskService`",
            ),
            (!self.imports || self.backup.is_none(), "`import` cannot be combined with `restore`"),
            (
                !self.imports
                    || self.names.is_some()
                    || matches!(self.initial_members[..], [(id, _)] if id == self.id),
                "with `import`, this node must be the only initial member: add the others later",
            ),
        ];
        if let Some((_, rule)) = rules.iter().find(|(holds, _)| !holds) {
            return Err((*rule).to_owned());
        }

        let (own, own_host) = (&self.address, host(&self.address)?);
        self.names.iter().flatten().try_for_each(|name| host(name).map(drop))?;
        for (at, (id, address)) in self.initial_members.iter().enumerate() {
            let peer_host = host(address)?;
            let earlier = &self.initial_members[..at];
            if earlier.iter().any(|other| other.0 == *id || other.1 == *address) {
                return Err(format!("`initial_members` repeats the ID or address of node {id}"));
            }
            if *id == self.id && *address != self.address {
                return Err(format!("node {id} is at {own}, but `initial_members` has {address}"));
            }
            if is_loopback(own_host) && !is_loopback(peer_host) {
                return Err(format!(
                    "node {id} at {address} cannot dial the loopback address {own}"
                ));
            }
        }
        Ok(())
    }

    /// The IDs of the initial voters. Empty if this node joined through a bootstrap by name.
    fn initial_voters(&self) -> Vec<NodeId> {
        let listed = self.initial_members.iter().map(|it| NodeId(it.0));
        self.assignment.as_ref().map_or(listed.collect(), |it| it.initial_members.clone())
    }

    fn raft(&self) -> Result<raft_core::Config, raft_core::ConfigError> {
        let (id, voters) = (NodeId(self.id), self.initial_voters());
        let raft = if voters.contains(&id) {
            raft_core::Config::new(id, voters)?
        } else {
            raft_core::Config::joining(id)?
        };
        let raft = match self.transfer_log_bytes_max {
            Some(bytes_max) => raft.transfer_log_bytes_max(bytes_max),
            None => raft,
        };
        raft.timeouts(self.election_timeout / 5, self.election_timeout)
    }
}

/// The host of `host:port`. Checks the syntax only: a name may begin to resolve later.
pub(crate) fn host(address: &str) -> Result<&str, String> {
    let host = runtime::host_of(address);
    let host = host.ok_or_else(|| format!("the address `{address}` is not `host:port`"))?;
    if host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified()) {
        return Err(format!("other nodes cannot dial `{address}`: pass it to `Config::listen`"));
    }
    Ok(host)
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}
