//! `serve`: configuration and main loop of a server node.

mod advice;
mod boot;
mod by_name;
mod file;
mod join;
mod listener;
mod local;
mod member;
mod memory;
mod notices;
mod passwords;
mod peers;
mod tls;
mod topology;
mod units;
mod watch;

use std::net::TcpListener;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use advice::Contacts;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use passwords::Passwords;
use redis_machine::{Eviction, Member, NodeConfig, Server, ServerConfig, StartupProbes};
use runtime::bootstrap::Bootstrap;
use runtime::{Error, Tls};
use tls::Certificates;
use topology::{Local, Topology};

use crate::ctl::access::Access;
use crate::ctl::identity;
use crate::exit::{BadInput, Ending};
use crate::journal::{Journal, Level};
use crate::password::Secret;
use crate::program;
use crate::say::note;

/// The capacity of the queue of notices to log. Further notices are dropped.
const NOTICES_MAX: usize = 64;

/// The polling interval for signals and for the exit of a node.
const PAUSE: Duration = Duration::from_millis(50);

/// How long a command waits without progress, whatever the election timeout. After 5 s without a
/// reply, redis-py and go-redis send it again.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);

/// File descriptors reserved for the write-ahead log, the peer links, and 256 unidentified
/// connections to the peer port.
const RESERVED_FILES: u64 = 300;

/// Runs a node of a Redis-compatible server, replicated with Raft.
///
/// Every acknowledged write is durable on a majority of the nodes, and reads are linearizable. Any
/// Redis client can connect to any node. Without options, it runs a single node on the loopback
/// interface.
#[derive(clap::Args, Debug)]
#[command(after_help = program::fill("\
Examples:
  One node; connect to it with redis-cli:
    {program} serve
  Three nodes on this machine:
    {program} serve --local 3
  On each of three machines, to found a cluster, join it or replace a node:
    {program} serve --initial-members db-0.db,db-1.db,db-2.db \\
        --listen 0.0.0.0 --data /data --password-file secret
  Then give every node the ID that `ctl status` prints:
    {program} serve ... --cluster-id 5f3a9c0e7b1d2486
  Add a node to a single server, or to a cluster that uses --member:
    {program} serve --join 10.0.0.1:6379 --advertise 10.0.0.4:6379 \\
        --cluster-id 5f3a9c0e7b1d2486 --data /data --password-file secret

Every option has an environment variable, such as CONCORD_MEMORY_MAX for
--memory-max. It overrides --config, and the command line overrides both. Only
--member adds to the list in --config.

Exit codes: 0 stopped by SIGTERM or Ctrl-C; 2 bad usage, a corrupt log, a disk
failure, or a lost data directory."))]
pub struct Serve {
    /// Client port; with --local, that of the first node. With --member, the port comes from this
    /// node's entry. [default: 6379]
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Data directory, created if it is missing.
    #[arg(long, value_name = "DIR", default_value = "concord-data")]
    data: PathBuf,
    /// Start this many nodes on this machine, each in its own process. Their peer ports are their
    /// client ports plus 1000.
    #[arg(long, value_name = "NODES", value_parser = clap::value_parser!(u32).range(1..=9))]
    #[arg(conflicts_with_all = ["node", "member"])]
    local: Option<u32>,
    /// This node's ID.
    #[arg(long, value_name = "NUMBER", requires = "member")]
    node: Option<u32>,
    /// A member's ID and client address; repeat it for each member. The peer port is the client
    /// port plus 1000, or the port after an @.
    #[arg(long, value_name = "NUMBER=HOST:PORT", requires = "node", value_delimiter = ',')]
    member: Vec<String>,
    /// Join the running cluster that has a node at this address. Later starts need only --data and
    /// the password and TLS options.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "local")]
    join: Option<String>,
    /// The addresses of the initial members, separated by commas, and the same on every node. With
    /// an empty data directory, the node founds the cluster with them, joins it, or replaces a lost
    /// node of its name. IDs are assigned automatically.
    #[arg(long, value_name = "HOST[:PORT]", value_delimiter = ',')]
    #[arg(conflicts_with_all = ["local", "node", "member", "join"])]
    initial_members: Vec<String>,
    /// The address at which clients and peers reach this node. [default: its --member entry; with
    /// --initial-members, the host name in their domain; else --listen, or 127.0.0.1]
    #[arg(long, value_name = "HOST[:PORT]", conflicts_with = "local")]
    advertise: Option<String>,
    /// The local address for clients and peers, such as 0.0.0.0, or [::] for both IPv6 and IPv4.
    /// [default: the advertised address]
    #[arg(long, value_name = "HOST[:PORT]", conflicts_with = "local")]
    listen: Option<String>,
    /// With --join, an older form of --advertise, which does not show host names to clients.
    #[arg(long, value_name = "HOST:PORT", requires = "join")]
    address: Option<String>,
    /// The ID of the existing cluster, from `ctl status`. The node then never founds a cluster,
    /// and joins no other. Set it on every node after the first start.
    #[arg(long, value_name = "ID", value_parser = identity::parse)]
    cluster_id: Option<NonZeroU64>,
    /// TOML file with options, such as data = "..." and member = ["1=...", "2=..."]
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The node has joined, and its log has the membership.
    #[arg(long, hide = true)]
    joined: bool,
    /// Cluster name. Nodes with another name are rejected.
    #[arg(long, value_name = "NAME", default_value = "concord")]
    cluster: String,
    #[command(flatten)]
    passwords: passwords::Files,
    #[command(flatten)]
    tls: tls::Files,
    /// Allow a non-loopback address without a password. Anyone who reaches the node can then read
    /// and write all keys.
    #[arg(long)]
    open: bool,
    /// Maximum number of client connections.
    #[arg(long, value_name = "CLIENTS", default_value_t = 10_000)]
    clients_max: usize,
    /// Memory limit for the keys, such as 2G or 512Mi. Above it, writes are rejected; reads and DEL
    /// still work. Use the same value on every node; 0 means no limit. [default: a quarter of the
    /// memory that the process may use; none in a cluster founded before 0.2.0]
    #[arg(long, value_name = "BYTES", value_parser = units::bytes)]
    memory_max: Option<usize>,
    /// The number of nodes that share this machine's memory. It divides the default memory limit.
    #[arg(long, value_name = "NODES", default_value_t = 1, conflicts_with = "local")]
    memory_shares: u32,
    /// Eviction policy at the memory limit, for caches.
    #[arg(long, value_name = "POLICY", requires = "memory_max", value_parser = policies())]
    #[arg(default_value = "noeviction")]
    memory_policy: Eviction,
    /// How long one command may block a node before its peers treat it as failed. Use the same
    /// value on every node. With 0, a blocked node counts as failed.
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = units::seconds)]
    step_limit: Duration,
    /// How long a follower waits for the leader before it starts an election: between this and
    /// twice this. Use the same value on every node.
    #[arg(long, value_name = "TIME", default_value = "500ms", value_parser = units::election_timeout)]
    election_timeout: Duration,
    /// The pause between two comparisons of all nodes' data, while this node leads. With 0, only
    /// `ctl status --compare` compares them.
    #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = units::seconds)]
    compare_interval: Duration,
    /// Serve /live, /ready, /health and /metrics at this address, such as 0.0.0.0:9121.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "local")]
    metrics_listen: Option<String>,
    /// Serve them on this loopback port.
    #[arg(long, value_name = "PORT", conflicts_with = "local")]
    metrics_port: Option<u16>,
    /// Which events to log to standard error.
    #[arg(long, value_name = "LEVEL", value_enum, default_value_t)]
    log_level: Level,
    /// The number of entries between snapshots, for tests.
    #[arg(long, hide = true, value_name = "ENTRIES")]
    snapshot_entries: Option<u64>,
    /// Exit when standard input closes, which means that the parent process has exited.
    #[arg(long, hide = true)]
    until_eof: bool,
}

/// A node whose ID and peers are determined, and whose ports are bound.
struct Prepared {
    topology: Topology,
    local: Local,
    clients: TcpListener,
    links: TcpListener,
    bootstrap: Option<Bootstrap>,
}

impl Serve {
    /// Runs the node until a signal or a fatal error stops it.
    pub fn run(&self) -> Result<Ending, BadInput> {
        if let Some(file) = &self.config {
            return file::read(file, None)?.serve(Some(file));
        }
        self.serve(None)
    }

    fn serve(&self, config: Option<&Path>) -> Result<Ending, BadInput> {
        let saved = join::file(&self.data);
        let has_members = !self.member.is_empty() || !self.initial_members.is_empty();
        if self.local.is_none() && !has_members && saved.exists() {
            return file::read(&saved, config)?.serve_with_options();
        }
        self.serve_with_options()
    }

    fn serve_with_options(&self) -> Result<Ending, BadInput> {
        crate::say::begin_server();
        let stop = Arc::new(AtomicBool::new(false));
        for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM] {
            signal_hook::flag::register(signal, Arc::clone(&stop)).map_err(BadInput::new)?;
        }
        // A node survives SIGHUP and reloads its certificates. A local cluster exits with its
        // terminal.
        let reload = match self.local {
            Some(_) => Arc::clone(&stop),
            None => Arc::default(),
        };
        #[cfg(unix)]
        signal_hook::flag::register(signal_hook::consts::SIGHUP, Arc::clone(&reload))
            .map_err(BadInput::new)?;

        if let Some(count) = self.local {
            return local::run(self, count, &stop);
        }
        if self.until_eof {
            let stop = Arc::clone(&stop);
            std::thread::spawn(move || {
                let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
                stop.store(true, Ordering::Relaxed);
            });
        }
        self.run_node(&stop, &reload)
    }

    fn run_node(&self, stop: &AtomicBool, reload: &AtomicBool) -> Result<Ending, BadInput> {
        // Invalid files must be detected before the node joins.
        let certificates = Certificates::read(&self.tls, reload)?;
        let tls = certificates.tls();
        let passwords = self.passwords.read()?;
        if !self.await_network(&certificates, stop) {
            return Ok(Ending::Holds);
        }

        let http = self.listen_for_http()?;
        let probes = http.as_ref().map(StartupProbes::start).transpose()?;
        let Some(prepared) = self.prepare(&certificates, &passwords, stop)? else {
            return Ok(Ending::Holds);
        };
        let Prepared { topology, local, clients, links, mut bootstrap } = prepared;
        let (members, naming) = self.naming(&topology, &local);
        let own = Member { id: topology.own.id(), ..local.resolved };

        let journal = Arc::new(Journal::new(own.id.0, self.log_level));
        let (notify, notices) = mpsc::sync_channel(NOTICES_MAX);
        let logger =
            notices::log(notices, Arc::clone(&journal), self.data.clone(), self.until_eof)?;

        let mut runtime = runtime::Config::new(&self.cluster, own.id, &self.data, links)
            .step_limit(self.step_limit)
            .on_notice(move |notice| drop(notify.try_send(notice)));
        if let Some(tls) = tls {
            runtime = runtime.tls(tls.clone());
        }
        if self.open {
            runtime = runtime.open_to_anyone();
        }
        if let Some(id) = self.cluster_id {
            runtime = runtime.cluster_id(id);
        }
        if let Some(bootstrap) = &mut bootstrap {
            runtime = bootstrap.configure(runtime);
        }

        let expose = |password: Secret| password.expose().to_owned();
        let config = ServerConfig {
            runtime,
            node: self.node_config(&topology)?.naming(naming.clone()),
            members: members.clone(),
            listener: clients,
            password: passwords.current.map(expose),
            clients_max: self.clients(),
        };
        let mut contacts = Contacts::new(naming);
        let exit_error =
            |error: &Error, contacts: &Contacts| self.exit_error(error, &topology.own, contacts);
        let server = match (passwords.previous.map(expose), tls.cloned()) {
            (Some(previous), tls) => Server::start_with_previous_password(config, previous, tls),
            (None, Some(tls)) => Server::start_with_tls(config, tls),
            (None, None) => Server::start(config),
        };
        let server = server.map_err(|error| exit_error(&error, &contacts))?;
        let mut admitted = bootstrap.map(|bootstrap| self.admitted(bootstrap, own.id));
        contacts.refresh(&server);
        drop(probes);
        http.map(|listener| server.observe(listener)).transpose()?;

        let address = server.address();
        note!("node {} serves clients at {address}", own.id.0);
        if !self.until_eof {
            let (port, tls) = (address.port(), self.tls.for_redis_cli());
            note!("connect with: redis-cli -p {port}{tls}");
        }
        if self.is_joining() {
            self.promote(&topology, tls)?;
        }

        let listed = if self.is_joining() || admitted.is_some() { &[][..] } else { &members };
        let mut watch = watch::Watch::new(&journal, tls.cloned(), listed);
        let ip = own.peer_address.ip();
        while server.runtime().is_running() && !stop.load(Ordering::Relaxed) {
            std::thread::sleep(PAUSE);
            if let Some((level, text)) = certificates.poll(Some((&topology.own, ip))) {
                watch.renewed(level, &text);
            }
            if let Some(admitted) = &mut admitted {
                admitted.poll(&server);
            }
            contacts.refresh(&server);
            watch.poll(&server);
        }

        if stop.load(Ordering::Relaxed) {
            journal.info("stops after a signal");
        }
        drop(admitted);
        let result = server.stop();
        let failed_entry = logger.join().unwrap_or_default();
        result.map_err(|mut error| {
            if !matches!(error, Error::Unsaved { .. }) {
                journal.error("ends by itself, for the reason that follows");
            }
            if let (Error::Panicked { reason }, Some(text)) = (&mut error, failed_entry) {
                *reason = text;
            }
            exit_error(&error, &contacts)
        })?;
        journal.info("has stopped");
        Ok(Ending::Holds)
    }

    /// The client limit that the file descriptor limit allows. A node that cannot open its next log
    /// segment would exit.
    fn clients(&self) -> usize {
        let files = rlimit::increase_nofile_limit(self.clients_max as u64 + RESERVED_FILES);
        let files = files.unwrap_or(u64::MAX);
        let free = files.saturating_sub(RESERVED_FILES).max(files / 4);
        let clients = self.clients_max.min(usize::try_from(free).unwrap_or(usize::MAX));
        if clients < self.clients_max {
            note!("at most {clients} clients, because this process may open only {files} files");
        }
        clients
    }

    fn port(&self) -> u16 {
        self.port.unwrap_or(6379)
    }

    /// Whether this node still has to be made a member.
    fn is_joining(&self) -> bool {
        self.join.is_some() && !self.joined
    }

    /// The credentials with which this node is a client of other members.
    fn access(&self, tls: Option<&Tls>) -> Result<Access, BadInput> {
        let Passwords { current, previous } = self.passwords.read()?;
        Ok(Access::of_node(current, previous, tls))
    }

    /// Determines the topology, and binds the ports. Returns `None` if a signal interrupts the wait
    /// for an ID.
    fn prepare(
        &self,
        certificates: &Certificates<'_>,
        passwords: &Passwords,
        stop: &AtomicBool,
    ) -> Result<Option<Prepared>, BadInput> {
        let tls = certificates.tls();
        if self.initial_members.is_empty() {
            let Some(topology) = self.topology(certificates, stop)? else { return Ok(None) };
            let local = self.local(&topology.own, tls)?;
            local.warn_of_loopback(&topology.own);
            // The client port comes first, so that an error names the port that the operator gave.
            let clients = listener::listen(local.bound.client_address)?;
            let links = self.listen_for_peers(&local)?;
            return Ok(Some(Prepared { topology, local, clients, links, bootstrap: None }));
        }

        let names = self.names()?;
        let local = self.local(&names.0, tls)?;
        local.warn_of_loopback(&names.0);
        // Only check that the port is free: during the wait, connections should be refused instead
        // of hanging.
        drop(listener::listen(local.bound.client_address)?);
        let links = self.listen_for_peers(&local)?;
        let Some((topology, bootstrap)) =
            self.bootstrap(names, &local, &links, certificates, passwords, stop)?
        else {
            return Ok(None);
        };
        let clients = listener::listen(local.bound.client_address)?;
        Ok(Some(Prepared { topology, local, clients, links, bootstrap: Some(bootstrap) }))
    }

    fn node_config(&self, topology: &Topology) -> Result<NodeConfig, BadInput> {
        let raft = if topology.voters.is_empty() {
            raft_core::Config::joining(topology.own.id())
        } else {
            raft_core::Config::new(topology.own.id(), topology.voters.iter().copied())
        };

        let timeout = self.election_timeout;
        let raft = raft
            .and_then(|raft| raft.timeouts(timeout / 10, timeout))
            .map_err(|error| BadInput::at("--member", error))?
            .allow_membership_changes()
            .outcome_timeout(Duration::from_secs(1).max(2 * timeout));

        let default_bytes = memory::default_limit_bytes(self.memory_shares);
        let mut node = NodeConfig::new(raft).default_memory_max(default_bytes);
        if let Some(bytes) = self.memory_max {
            node = node.memory_max(bytes);
        }
        node = node.eviction(self.memory_policy).comparison_interval(self.compare_interval);
        node = node.request_timeout(REQUEST_TIMEOUT);
        if let Some(entries) = self.snapshot_entries {
            node = node.snapshots(entries, 16 << 20);
        }
        Ok(node)
    }
}

/// Parses the policy names of Redis's `maxmemory-policy`.
fn policies() -> impl TypedValueParser<Value = Eviction> {
    let names = PossibleValuesParser::new(Eviction::names());
    names.map(|name| Eviction::from_name(&name).unwrap_or_default())
}
