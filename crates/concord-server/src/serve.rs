//! `serve`: configuration and main loop of a server node.

mod advice;
mod file;
mod join;
mod local;
mod member;
mod notices;
mod peers;
mod tls;
mod watch;

use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use advice::Contacts;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use redis_machine::{Eviction, Member, NodeConfig, Server, ServerConfig};
use runtime::{Error, Notice, Tls};
use transport::NodeId;

use crate::ctl::client::{Access, Client, read_password};
use crate::exit::{BadInput, Ending};
use crate::journal::{Journal, Level};
use crate::program;
use crate::say::{log, note};

/// Notices that wait to be logged. Further ones are dropped.
const NOTICES_MAX: usize = 64;

/// The polling interval for signals and for the exit of a node.
const PAUSE: Duration = Duration::from_millis(50);

/// File descriptors reserved for the write-ahead log, the peer links, and 256 unidentified
/// connections to the peer port.
const FILES_KEPT: u64 = 300;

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
  One node of a cluster on three machines:
    {program} serve --node 1 --data /var/lib/shop \\
        --member 1=10.0.0.1:6379 --member 2=10.0.0.2:6379 \\
        --member 3=10.0.0.3:6379 --password-file secret
  Add a node to that cluster (see also `{program} ctl`):
    {program} serve --join 10.0.0.1:6379 --address 10.0.0.4:6379 \\
        --data /var/lib/shop --password-file secret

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
    #[arg(long, value_name = "NUMBER=HOST:PORT", requires = "node")]
    member: Vec<String>,
    /// Join the running cluster that has a node at this address. Later starts need only --data and
    /// the password and TLS options.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "local")]
    join: Option<String>,
    /// With --join, the address at which clients and peers reach this node. [default: 127.0.0.1 and
    /// --port]
    #[arg(long, value_name = "HOST:PORT", requires = "join")]
    address: Option<String>,
    /// TOML file with options, such as data = "..." and member = ["1=...", "2=..."]
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The node has joined, and its log has the membership.
    #[arg(long, hide = true)]
    joined: bool,
    /// Cluster name. Nodes with another name are rejected.
    #[arg(long, value_name = "NAME", default_value = "concord")]
    cluster: String,
    /// File with the password that clients must send with AUTH.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    #[command(flatten)]
    tls: tls::Files,
    /// Allow a non-loopback address without a password.
    #[arg(long)]
    open: bool,
    /// Maximum number of client connections.
    #[arg(long, value_name = "CLIENTS", default_value_t = 10_000)]
    clients_max: usize,
    /// Memory limit for the keys, such as 2G. Above it, writes are rejected; reads and DEL still
    /// work. Use the same value on every node. [default: no limit]
    #[arg(long, value_name = "BYTES", value_parser = bytes)]
    memory_max: Option<usize>,
    /// Eviction policy at the memory limit, for caches.
    #[arg(long, value_name = "POLICY", requires = "memory_max", value_parser = policies())]
    #[arg(default_value = "noeviction")]
    memory_policy: Eviction,
    /// How long one command may block a node before its peers treat it as failed. Use the same
    /// value on every node. With 0, a blocked node counts as failed.
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = seconds)]
    step_limit: Duration,
    /// Serve /health and /metrics on this loopback port.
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

impl Serve {
    /// Runs the node until a signal or a fatal error stops it.
    pub fn run(&self) -> Result<Ending, BadInput> {
        if let Some(file) = &self.config {
            return file::read(file, &file::command_line())?.serve();
        }
        self.serve()
    }

    fn serve(&self) -> Result<Ending, BadInput> {
        let kept = join::file(&self.data);
        if self.local.is_none() && self.member.is_empty() && kept.exists() {
            return file::read(&kept, &file::command_line())?.serve_as_told();
        }
        self.serve_as_told()
    }

    fn serve_as_told(&self) -> Result<Ending, BadInput> {
        crate::say::begin_server();
        let stop = Arc::new(AtomicBool::new(false));
        for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM] {
            signal_hook::flag::register(signal, Arc::clone(&stop)).map_err(BadInput::new)?;
        }
        // A node survives SIGHUP and reloads its certificates. A local cluster exits with its
        // terminal.
        let hangup = match self.local {
            Some(_) => Arc::clone(&stop),
            None => Arc::default(),
        };
        let reload = Arc::clone(&hangup);
        signal_hook::flag::register(signal_hook::consts::SIGHUP, hangup).map_err(BadInput::new)?;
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
        // Invalid TLS files must be detected before the node joins.
        let tls = self.tls.read()?;
        let (own, members) = self.members()?;
        let journal = Arc::new(Journal::new(own.id.0, self.log_level));
        let (notify, notices) = mpsc::sync_channel(NOTICES_MAX);
        let logger = notices::log(notices, Arc::clone(&journal))?;
        let server = self.start(own, members.clone(), tls.clone(), notify)?;
        let mut contacts = Contacts::new(members.clone());
        contacts.learn(&server);
        if let Some(port) = self.metrics_port {
            let listener = listen(SocketAddr::from(([127, 0, 0, 1], port)))?;
            server.observe(listener).map_err(BadInput::new)?;
        }
        let address = server.address();
        note!("node {} serves clients at {address}", own.id.0);
        if !self.until_eof {
            let (port, tls) = (address.port(), self.tls.for_redis_cli());
            note!("connect with: redis-cli -p {port}{tls}");
        }
        if self.is_joining() {
            self.take_part(own, members.clone())?;
        }
        let listed = if self.is_joining() { &[][..] } else { &members };
        let mut watch = watch::Watch::new(&journal, tls.clone(), listed);
        let found = member::look_up(&self.member, &members, own.id);
        while server.runtime().is_running() && !stop.load(Ordering::Relaxed) {
            std::thread::sleep(PAUSE);
            if reload.swap(false, Ordering::Relaxed) {
                watch.renewed(self.tls.renew(tls.as_ref(), own));
            }
            for member in found.try_iter() {
                let (node, address) = (member.id.0, member.client_address);
                journal.info(format_args!("the name of node {node} means {address} now"));
                server.introduce(member);
            }
            contacts.learn(&server);
            watch.look(&server);
        }
        if stop.load(Ordering::Relaxed) {
            journal.info("stops after a signal");
        }
        let ended = server.stop();
        let failed_entry = logger.join().unwrap_or_default();
        ended.map_err(|mut error| {
            journal.error("ends by itself, for the reason that follows");
            if let (Error::Panicked { reason }, Some(text)) = (&mut error, failed_entry) {
                *reason = text;
            }
            self.ended(&error, own, &contacts)
        })?;
        journal.info("has stopped");
        Ok(Ending::Holds)
    }

    /// The client limit that the file descriptor limit allows. A node that cannot open its next log
    /// segment would exit.
    fn clients(&self) -> usize {
        let files = rlimit::increase_nofile_limit(self.clients_max as u64 + FILES_KEPT);
        let files = files.unwrap_or(u64::MAX);
        let free = files.saturating_sub(FILES_KEPT).max(files / 4);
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

    /// Completes the join in the background.
    fn take_part(&self, own: Member, members: Vec<Member>) -> Result<(), BadInput> {
        let mut client = self.contact()?;
        let (data, cluster) = (self.data.clone(), self.cluster.clone());
        std::thread::spawn(move || {
            let done = join::take_part(&mut client, own.id)
                .and_then(|()| join::keep(&data, &cluster, own, &members, None));
            match done {
                Ok(()) => {
                    note!("node {} is a member", own.id.0);
                    if members.len() == 2 {
                        log!(
                            "warning: a cluster of two nodes stops when one of them fails: add a third one"
                        );
                    }
                }
                Err(error) => log!(
                    "error: node {0} has not joined: {error}; start it again, or remove it: {1} ctl remove {0}",
                    own.id.0,
                    program::name()
                ),
            }
        });
        Ok(())
    }

    /// A client of the cluster that this node joins.
    fn contact(&self) -> Result<Client, BadInput> {
        let contact = self.join.as_deref().unwrap_or_default();
        Access::read(self.password_file.as_deref(), self.tls.authority())?
            .connect(contact)
            .map_err(|error| BadInput::at(format_args!("--join {contact}"), error))
    }

    /// Obtains a node ID and the membership from the cluster.
    fn join(&self) -> Result<(Member, Vec<Member>), BadInput> {
        let address = match &self.address {
            Some(address) => address.clone(),
            None => format!("127.0.0.1:{}", self.port()),
        };
        let own = member::parse(&format!("0={address}"))?;
        let contact = self.join.as_deref().unwrap_or_default();
        let there = |error: std::io::Error| BadInput::at(format_args!("--join {contact}"), error);
        let (own, members) = join::ask(&mut self.contact()?, own).map_err(there)?;
        let is_far = |member: &Member| !member.client_address.ip().is_loopback();
        if !is_far(&own) && members.iter().any(is_far) {
            let error = "the other members cannot reach 127.0.0.1: give --address";
            return Err(BadInput::at(format_args!("--join {contact}"), error));
        }
        join::keep(&self.data, &self.cluster, own, &members, Some(contact))
            .map_err(|error| BadInput::at(self.data.display(), error))?;
        Ok((own, members))
    }

    /// This node, and all members.
    fn members(&self) -> Result<(Member, Vec<Member>), BadInput> {
        if self.member.is_empty() {
            if self.join.is_some() {
                return self.join();
            }
            let client_address = SocketAddr::from(([127, 0, 0, 1], self.port()));
            let own = Member {
                id: NodeId(1),
                client_address,
                peer_address: member::peer_address(client_address),
            };
            return Ok((own, vec![own]));
        }
        let members = self.member.iter().map(|text| member::parse_for(text, self.node));
        let members: Vec<Member> = members.collect::<Result<_, _>>()?;
        let own = members.iter().find(|member| Some(member.id.0) == self.node);
        let own = own.ok_or_else(|| {
            let node = self.node.unwrap_or_default();
            BadInput::at("--node", format_args!("no --member has the number {node}"))
        })?;
        let port = own.client_address.port();
        if let Some(ignored) = self.port.filter(|&ignored| ignored != port) {
            log!("warning: --port {ignored} is ignored: --member names port {port} for this node");
        }
        Ok((*own, members))
    }

    fn start(
        &self,
        own: Member,
        members: Vec<Member>,
        tls: Option<Tls>,
        notify: mpsc::SyncSender<Notice>,
    ) -> Result<Server, BadInput> {
        let password = read_password(self.password_file.as_deref())?;
        if !own.client_address.ip().is_loopback() && password.is_none() && !self.open {
            return Err(BadInput::at(
                own.client_address,
                "other machines can reach this address: give --password-file, or --open to serve them without one",
            ));
        }
        let raft = if self.join.is_some() || self.joined {
            raft_core::Config::joining(own.id)
        } else {
            raft_core::Config::new(own.id, members.iter().map(|member| member.id))
        };
        let raft = raft
            .and_then(|raft| raft.election_timeout(Duration::from_millis(500)))
            .and_then(|raft| raft.heartbeat_interval(Duration::from_millis(50)))
            .map_err(|error| BadInput::at("--member", error))?
            .members_change()
            .fate_patience(Duration::from_secs(1));
        // The client port comes first, so that an error names the port that the operator gave.
        let listener = listen(own.client_address)?;
        let links = match listen(own.peer_address) {
            // A lone node needs the port only when another one joins it.
            Err(_) if self.member.is_empty() && self.join.is_none() => {
                listen(SocketAddr::from(([127, 0, 0, 1], 0)))?
            }
            Err(error) => {
                let why = "this is the peer port; choose another port after an @ in --member";
                return Err(BadInput::new(format_args!("{error} ({why})")));
            }
            Ok(links) => links,
        };
        let mut node = NodeConfig::new(raft).memory_max(self.memory_max.unwrap_or_default());
        node = node.eviction(self.memory_policy);
        if let Some(entries) = self.snapshot_entries {
            node = node.snapshots(entries, 16 << 20);
        }
        let mut runtime = runtime::Config::new(&self.cluster, own.id, &self.data, links)
            .step_limit(self.step_limit)
            .on_notice(move |notice| drop(notify.try_send(notice)));
        if let Some(tls) = &tls {
            tls::check(tls, own)?;
            runtime = runtime.tls(tls.clone());
        }
        let config = ServerConfig {
            runtime,
            node,
            members: members.clone(),
            listener,
            password,
            clients_max: self.clients(),
        };
        let server = match tls {
            Some(tls) => Server::start_with_tls(config, tls),
            None => Server::start(config),
        };
        server.map_err(|error| self.ended(&error, own, &Contacts::new(members)))
    }
}

/// The names that Redis has in `maxmemory-policy`.
fn policies() -> impl TypedValueParser<Value = Eviction> {
    let names = PossibleValuesParser::new(Eviction::names());
    names.map(|name| Eviction::from_name(&name).unwrap_or_default())
}

/// A duration of up to an hour.
fn seconds(text: &str) -> Result<Duration, String> {
    let seconds = text.parse().ok().filter(|seconds| (0.0..=3_600.0).contains(seconds));
    seconds.map(Duration::from_secs_f64).ok_or_else(|| "expected a number from 0 to 3600".into())
}

/// Parses a number of bytes, with an optional suffix K, M or G for powers of 1024.
fn bytes(text: &str) -> Result<usize, String> {
    let digits = text.trim_end_matches(['K', 'M', 'G', 'k', 'm', 'g']);
    let shift = match &text[digits.len()..] {
        "" => 0,
        "K" | "k" => 10,
        "M" | "m" => 20,
        "G" | "g" => 30,
        _ => return Err("expected a number such as 2G or 500M".into()),
    };
    let number: usize = digits.parse().map_err(|_| "expected a number such as 2G or 500M")?;
    let bytes = number.checked_mul(1 << shift).filter(|&bytes| bytes > 0);
    bytes.ok_or_else(|| "the size must be above 0 and fit the address space".into())
}

fn listen(address: SocketAddr) -> Result<TcpListener, BadInput> {
    TcpListener::bind(address).map_err(|error| BadInput::at(address, error))
}
