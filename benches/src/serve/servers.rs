//! Server processes for the benchmark: local, on loopback, and in their own directory.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use ::service::Node;

use super::{redis, service};
use crate::Error;

const TIMEOUT: Duration = Duration::from_secs(60);
/// `/proc` counts CPU time in hundredths of a second on every Linux.
const TICK: Duration = Duration::from_millis(10);

/// The server implementation.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Kind {
    /// `concord serve`.
    Concord,
    /// etcd.
    Etcd,
    /// redis-server, with an fsync before each reply.
    Redis,
    /// A key-value store on the crate `service`, inside this process.
    Service,
}

/// A running server or three-node cluster, which is stopped on drop.
#[derive(Debug)]
pub struct Servers {
    kind: Kind,
    processes: Vec<Child>,
    /// The processes whose CPU time counts.
    pids: Vec<u32>,
    /// The client address of each node.
    pub(super) clients: Vec<SocketAddr>,
    /// The nodes of [`Kind::Service`].
    pub(super) nodes: Vec<Node<service::Store>>,
}

impl Kind {
    /// The name in tables.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Concord => "concord serve",
            Self::Etcd => "etcd",
            Self::Redis => "redis-server, appendfsync always",
            Self::Service => "service::Node, callers in process",
        }
    }

    /// The offset of the peer port from the client port.
    const fn peer_offset(self) -> u16 {
        if matches!(self, Self::Concord) { 1_000 } else { 5 }
    }

    pub(super) fn failure(self, why: &dyn std::fmt::Display) -> Error {
        Error::Refused { contender: self.name(), why: why.to_string() }
    }
}

impl Servers {
    /// Starts `nodes` servers with their data in `dir`, on free ports at or above `port`. Returns
    /// `None` if the program is not installed.
    ///
    /// # Errors
    ///
    /// A server cannot be started, or does not accept connections in time.
    pub fn start(
        kind: Kind,
        program: &Path,
        nodes: u16,
        dir: &Path,
        port: u16,
    ) -> Result<Option<Self>, Error> {
        if kind == Kind::Service {
            let nodes = service::start(nodes, dir).map_err(|error| kind.failure(&error))?;
            let pids = vec![std::process::id()];
            return Ok(Some(Self {
                kind,
                processes: Vec::new(),
                pids,
                clients: Vec::new(),
                nodes,
            }));
        }

        let port = free_ports(port, nodes, kind.peer_offset())
            .ok_or_else(|| kind.failure(&"no free ports"))?;
        let address = |port: u16| SocketAddr::from(([127, 0, 0, 1], port));
        let clients: Vec<SocketAddr> = (0..nodes).map(|node| address(port + node)).collect();
        let mut servers =
            Self { kind, processes: Vec::new(), pids: Vec::new(), clients, nodes: Vec::new() };

        for mut command in commands(kind, program, nodes, port, dir) {
            match command.stdin(Stdio::null()).stderr(Stdio::null()).spawn() {
                Ok(process) => servers.processes.push(process),
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
                Err(error) => return Err(kind.failure(&error)),
            }
        }
        servers.pids = match kind {
            Kind::Concord if nodes > 1 => servers.reported_pids(nodes),
            _ => servers.processes.iter().map(Child::id).collect(),
        };

        let begin = Instant::now();
        for client in &servers.clients {
            while TcpStream::connect(client).is_err() {
                if begin.elapsed() > TIMEOUT {
                    return Err(kind.failure(&"timed out waiting for the server to start"));
                }
                std::thread::sleep(Duration::from_millis(50));
            }
        }
        Ok(Some(servers))
    }

    /// Reads the process IDs that `concord serve --local` prints.
    fn reported_pids(&mut self, nodes: u16) -> Vec<u32> {
        let output = self.processes.first_mut().and_then(|it| it.stdout.take());
        let lines = output.into_iter().flat_map(|it| BufReader::new(it).lines());
        let lines = lines.map_while(Result::ok);
        let pids = lines.filter_map(|line| line.rsplit_once("process ")?.1.parse().ok());
        pids.take(nodes.into()).collect()
    }

    /// Returns the server implementation.
    #[must_use]
    pub const fn kind(&self) -> Kind {
        self.kind
    }

    pub(super) fn failure(&self, why: &dyn std::fmt::Display) -> Error {
        self.kind.failure(why)
    }

    /// Waits for a leader, and returns its index.
    pub(super) async fn leader(&self) -> Result<usize, Error> {
        let begin = Instant::now();
        while begin.elapsed() < TIMEOUT {
            let mut statuses = self.nodes.iter().map(Node::status);
            if let Some(node) = statuses.position(|it| it.is_ready && it.leader == Some(it.id)) {
                return Ok(node);
            }
            for (node, &client) in self.clients.iter().enumerate() {
                let is_leader = match self.kind {
                    Kind::Redis | Kind::Service => true,
                    Kind::Etcd => metric(client, "etcd_server_is_leader") == Some(1.0),
                    Kind::Concord => {
                        self.info(client, "raft_role").await.as_deref() == Some("leader")
                    }
                };
                if is_leader {
                    return Ok(node);
                }
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Err(self.failure(&"no leader was elected"))
    }

    async fn info(&self, server: SocketAddr, name: &str) -> Option<String> {
        let mut client = redis::Client::connect(server).await.ok()?;
        let info = client.call(&["INFO"]).await.ok()??;
        let mut lines = info.lines().filter_map(|line| line.split_once(':'));
        lines.find(|line| line.0 == name).map(|line| line.1.to_owned())
    }

    pub(super) async fn log_bytes(&self, leader: usize) -> Option<f64> {
        let leader = *self.clients.get(leader)?;
        match self.kind {
            Kind::Redis | Kind::Service => None,
            Kind::Etcd => metric(leader, "etcd_disk_wal_write_bytes_total"),
            Kind::Concord => self.info(leader, "log_bytes").await?.parse().ok(),
        }
    }

    /// CPU time that all servers have used, user and system.
    pub(super) fn cpu(&self) -> Result<Duration, Error> {
        let mut ticks = 0_u32;
        for id in &self.pids {
            let text = std::fs::read_to_string(format!("/proc/{id}/stat"));
            let text = text.map_err(|error| self.failure(&error))?;
            // Skip the process name, which may contain any character. Fields 14 and 15 are `utime`
            // and `stime`.
            let fields = text.rsplit_once(')').map_or("", |it| it.1).split_whitespace();
            let used = fields.skip(11).take(2).filter_map(|it| it.parse::<u32>().ok());
            ticks += used.sum::<u32>();
        }
        Ok(TICK * ticks)
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        for process in &mut self.processes {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

fn commands(kind: Kind, program: &Path, nodes: u16, port: u16, dir: &Path) -> Vec<Command> {
    let command = || {
        let mut command = Command::new(program);
        command.current_dir(dir).stdout(Stdio::piped());
        command
    };
    match kind {
        Kind::Service => Vec::new(),
        Kind::Concord => {
            let mut command = command();
            command.args(["serve", "--port", &port.to_string()]);
            if nodes > 1 {
                command.args(["--local", &nodes.to_string()]);
            }
            vec![command]
        }
        Kind::Redis => {
            let mut command = command();
            command.args(["--port", &port.to_string(), "--save", "", "--dir", "."]);
            command.args(["--appendonly", "yes", "--appendfsync", "always"]);
            command.stdout(Stdio::null());
            vec![command]
        }
        Kind::Etcd => {
            let url = |port: u16| format!("http://127.0.0.1:{port}");
            let peer = |node: u16| url(port + kind.peer_offset() + node);
            let members: Vec<String> = (0..nodes).map(|it| format!("n{it}={}", peer(it))).collect();
            let member = |node: u16| {
                let mut command = command();
                command.stdout(Stdio::null());
                let client = url(port + node);
                let name = format!("n{node}");
                command.args(["--name", &name, "--data-dir", &name]);
                command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
                let peer = peer(node);
                command.args(["--listen-peer-urls", &peer]);
                command.args(["--initial-advertise-peer-urls", &peer]);
                command.args(["--initial-cluster", &members.join(","), "--log-level", "error"]);
                command
            };
            (0..nodes).map(member).collect()
        }
    }
}

/// Finds `count` consecutive free ports whose peer ports, `offset` higher, are free too. Returns
/// the first.
fn free_ports(first: u16, count: u16, offset: u16) -> Option<u16> {
    let is_free = |port: u16| TcpListener::bind(("127.0.0.1", port)).is_ok();
    let all_free = |&port: &u16| (port..port + count).all(|it| is_free(it) && is_free(it + offset));
    (first..first.saturating_add(9_000).min(60_000)).step_by(10).find(all_free)
}

/// Reads a metric from the server's `/metrics` endpoint.
fn metric(server: SocketAddr, name: &str) -> Option<f64> {
    let mut stream = TcpStream::connect(server).ok()?;
    stream.set_read_timeout(Some(Duration::from_secs(5))).ok()?;
    let request = "GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n";
    stream.write_all(request.as_bytes()).ok()?;
    let mut text = String::new();
    stream.read_to_string(&mut text).ok()?;
    let line = text.lines().find(|line| line.split(' ').next() == Some(name))?;
    line.rsplit(' ').next()?.parse().ok()
}
