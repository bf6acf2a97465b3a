//! Fault injection on real server processes, with a linearizability check of the client history.
//!
//! | fault | how |
//! |---|---|
//! | kill | `kill -9`, and a restart with the same data directory |
//! | pause | SIGSTOP, and SIGCONT later |
//! | one-way cut | blocks either all messages from a node, or all messages to it |
//! | cut | blocks both directions |
//!
//! Messages that a cut blocks arrive late or never. `cargo xtask hosts` runs this test for longer,
//! through the environment variables that [`Settings`] reads.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use testkit::Random;

use crate::harness::{Client, Clients, Proxy, SERVER, Server, free_ports, signal, temp_dir};

const KINDS: [&str; 4] = ["kill", "pause", "one-way cut", "cut"];

pub(super) struct Settings {
    pub(super) first_seed: u64,
    pub(super) seeds: u64,
    pub(super) seconds: u64,
    nodes: u16,
}

impl Settings {
    pub(super) fn read(seconds: u64) -> Self {
        let read = |name: &str, default| {
            let text = std::env::var(format!("TEST_HOSTS_{name}"));
            text.map_or(default, |text| text.parse().expect("a number"))
        };
        Self {
            first_seed: read("FIRST_SEED", 0),
            seeds: read("SEEDS", 1),
            seconds: read("SECONDS", seconds),
            nodes: read("NODES", 3) as u16,
        }
    }
}

/// The server processes, and a proxy for each direction of each link.
pub(super) struct Hosts {
    dir: PathBuf,
    pub(super) port: u16,
    pub(super) nodes: Vec<Server>,
    /// Indexed by source and target. `None` from a node to itself.
    pub(super) proxies: Vec<Vec<Option<Proxy>>>,
}

impl Hosts {
    pub(super) fn start(dir: PathBuf, count: u16) -> Self {
        Self::start_binary(SERVER.as_ref(), dir, count)
    }

    pub(super) fn start_binary(binary: &Path, dir: PathBuf, count: u16) -> Self {
        let port = free_ports();
        let proxy = |source, target| (source != target).then(|| Proxy::to(port + 1_000 + target));
        let row = |source| (0..count).map(|target| proxy(source, target)).collect();
        let mut hosts =
            Self { dir, port, nodes: Vec::new(), proxies: (0..count).map(row).collect() };
        for node in 0..count {
            let server = hosts.launch(binary, node.into());
            server.wait_for_line("connect with");
            hosts.nodes.push(server);
        }
        hosts
    }

    pub(super) fn launch(&self, binary: &Path, node: usize) -> Server {
        let mut options = vec!["--node".to_owned(), (node + 1).to_string()];
        options.extend(["--data".to_owned(), (node + 1).to_string()]);
        options.extend(["--snapshot-entries".to_owned(), "100".to_owned()]);
        for (target, proxy) in (0..).zip(&self.proxies[node]) {
            let port = self.port + target;
            let peer_port = proxy.as_ref().map_or(port + 1_000, |proxy| proxy.port);
            let member = format!("{}=127.0.0.1:{port}@{peer_port}", target + 1);
            options.extend(["--member".to_owned(), member]);
        }
        let options: Vec<&str> = options.iter().map(String::as_str).collect();
        Server::start_binary(binary, &self.dir, &options)
    }

    /// The leader according to this node.
    pub(super) fn leader(&self, node: usize) -> Option<usize> {
        let mut client = Client::connect(self.port + node as u16)?;
        let info = client.call_bulk(&["INFO", "raft"])?;
        let (_, leader) = info.split_once("raft_leader_id:n")?;
        leader.lines().next()?.parse::<usize>().ok()?.checked_sub(1)
    }

    fn proxies_of(&self, fault: &Fault) -> impl Iterator<Item = &Proxy> {
        let node = fault.node;
        let [leaves, arrives] = fault.directions;
        let leaving = self.proxies[node].iter().filter(move |_| leaves);
        let arriving = self.proxies.iter().map(move |row| &row[node]);
        leaving.chain(arriving.filter(move |_| arrives)).flatten()
    }
}

/// An active fault.
struct Fault {
    /// The index in [`KINDS`].
    kind: usize,
    node: usize,
    /// Whether outgoing and incoming messages are blocked.
    directions: [bool; 2],
    /// The number of chunks that the proxies had blocked before this fault.
    held: u64,
    end: Instant,
}

/// Injects all kinds of faults in random order, up to two at a time.
struct Faults {
    random: Random,
    active: Vec<Fault>,
    /// The kinds that remain in the current round.
    remaining: Vec<usize>,
    delivered: [u64; KINDS.len()],
}

impl Faults {
    fn run(&mut self, hosts: &mut Hosts, end: Instant) {
        while Instant::now() < end {
            // On average, the cluster has 160 ms without a fault, and a second fault comes after
            // 800 ms.
            let pause = [8, 40, u64::MAX][self.active.len()];
            if self.random.below(pause) == 0 {
                self.inject(hosts);
            }
            std::thread::sleep(Duration::from_millis(20));
            self.heal(hosts, Instant::now());
        }
        self.heal(hosts, end + Duration::from_secs(3_600));
    }

    fn inject(&mut self, hosts: &mut Hosts) {
        let count = hosts.nodes.len();
        let mut node = self.random.below(count as u64) as usize;
        // Prefer the leader, where a fault has the most impact.
        if self.random.below(2) == 0 {
            let healthy =
                (0..count).find(|&node| self.active.iter().all(|fault| fault.node != node));
            node = healthy.and_then(|healthy| hosts.leader(healthy)).unwrap_or(node);
        }
        if self.active.iter().any(|fault| fault.node == node) {
            return;
        }

        if self.remaining.is_empty() {
            self.remaining = (0..KINDS.len()).collect();
        }
        let index = self.random.below(self.remaining.len() as u64) as usize;
        let kind = self.remaining.swap_remove(index);
        let leaves = self.random.below(2) == 0;
        let mut fault = Fault {
            kind,
            node,
            directions: [[false; 2], [false; 2], [leaves, !leaves], [true; 2]][kind],
            held: 0,
            end: Instant::now() + Duration::from_millis(200 + self.random.below(1_300)),
        };
        fault.held = hosts.proxies_of(&fault).map(Proxy::held).sum();

        let process = &mut hosts.nodes[node].process;
        match kind {
            0 => {
                let early = process.try_wait().expect("the process status");
                assert!(early.is_none(), "node {} exited unexpectedly", node + 1);
                process.kill().expect("a process");
                process.wait().expect("the process exits");
            }
            1 => signal("-STOP", &process.id().to_string()),
            _ => hosts.proxies_of(&fault).for_each(Proxy::cut),
        }
        self.active.push(fault);
    }

    /// Ends the faults that are due.
    fn heal(&mut self, hosts: &mut Hosts, now: Instant) {
        let is_due = |fault: &mut Fault| fault.end <= now;
        let due: Vec<Fault> = self.active.extract_if(.., is_due).collect();
        for fault in due {
            let mut is_delivered = true;
            match fault.kind {
                0 => hosts.nodes[fault.node] = hosts.launch(SERVER.as_ref(), fault.node),
                1 => signal("-CONT", &hosts.nodes[fault.node].process.id().to_string()),
                _ => {
                    let held: u64 = hosts.proxies_of(&fault).map(Proxy::held).sum();
                    is_delivered = held > fault.held;
                    let breaks = self.random.below(2) == 0;
                    hosts.proxies_of(&fault).for_each(|proxy| proxy.heal(breaks));
                }
            }
            self.delivered[fault.kind] += u64::from(is_delivered);
        }
    }
}

/// How many snapshots the processes have taken and loaded since their last starts.
fn snapshots(hosts: &Hosts) -> [u64; 2] {
    let mut sums = [0; 2];
    for port in (hosts.port..).take(hosts.nodes.len()) {
        let mut client = Client::connect(port).expect("a connection");
        let info = client.call_bulk(&["INFO"]).expect("a reply");
        for (sum, name) in sums.iter_mut().zip(["taken:", "loaded:"]) {
            let count = info.split(&format!("raft_snapshots_{name}")).nth(1);
            let count = count.and_then(|rest| rest.lines().next()?.parse::<u64>().ok());
            *sum += count.expect("a count");
        }
    }
    sums
}

fn run(settings: &Settings, seed: u64) -> [u64; KINDS.len()] {
    let dir = temp_dir("serve-hosts");
    let mut hosts = Hosts::start(dir.clone(), settings.nodes);
    let clients = Clients::new(hosts.port, settings.nodes.into());
    let mut faults = Faults {
        random: Random::new(seed),
        active: Vec::new(),
        remaining: Vec::new(),
        delivered: [0; KINDS.len()],
    };

    std::thread::scope(|scope| {
        let _stop = clients.start(scope, seed);
        faults.run(&mut hosts, Instant::now() + Duration::from_secs(settings.seconds));
    });
    for node in 0..settings.nodes {
        clients.read_all(hosts.port + node);
    }

    let [taken, loaded] = snapshots(&hosts);
    let completed = clients.completed();
    let counts = KINDS.iter().zip(faults.delivered);
    let counts: Vec<String> = counts.map(|(kind, count)| format!("{kind} {count}")).collect();
    println!(
        "seed {seed}: {completed} operations; {}; snapshots taken {taken}, loaded {loaded}",
        counts.join(", ")
    );
    // A restart resets the counts, and loads a snapshot that was taken before it.
    assert!(taken + loaded > 0, "no snapshot was taken");
    assert!(completed > 20 * settings.seconds, "only {completed} operations completed");

    drop(hosts);
    clients.assert_linearizable(&dir, seed);
    let _ = std::fs::remove_dir_all(dir);
    faults.delivered
}

#[test]
fn cluster_stays_linearizable_under_process_and_network_faults() {
    let settings = Settings::read(8);
    let mut delivered = [0; KINDS.len()];
    for seed in settings.first_seed..settings.first_seed + settings.seeds {
        let counts = run(&settings, seed);
        delivered.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
    }
    for (kind, count) in KINDS.iter().zip(delivered) {
        assert!(count > 0, "no {kind} was delivered");
    }
}
