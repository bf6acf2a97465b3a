//! Server processes under real faults, and clients whose history must be linearizable.
//!
//! | fault | how |
//! |---|---|
//! | kill | `kill -9`, and a restart with the same data directory |
//! | pause | SIGSTOP, and SIGCONT later |
//! | one-way cut | nothing that a node sends arrives, or nothing reaches it |
//! | cut | both |
//!
//! Messages that a cut holds up arrive late or never. `cargo xtask hosts` runs this test for longer, with the variables that
//! [`Settings`] reads.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use testkit::Random;

use super::clients::Clients;
use super::wire::Wire;
use super::{Client, SERVER, Served, free_ports, signal};
use crate::common::folder;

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
            let text = std::env::var(format!("CONCORD_HOSTS_{name}"));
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

/// The processes, and a wire for each direction between two of them.
pub(super) struct Hosts {
    folder: PathBuf,
    pub(super) port: u16,
    pub(super) nodes: Vec<Served>,
    /// By source and target; a node has none to itself.
    pub(super) wires: Vec<Vec<Option<Wire>>>,
}

impl Hosts {
    pub(super) fn start(folder: PathBuf, count: u16) -> Self {
        Self::start_binary(SERVER.as_ref(), folder, count)
    }

    pub(super) fn start_binary(binary: &Path, folder: PathBuf, count: u16) -> Self {
        let port = free_ports();
        let wire = |source, target| (source != target).then(|| Wire::to(port + 1_000 + target));
        let row = |source| (0..count).map(|target| wire(source, target)).collect();
        let mut hosts =
            Self { folder, port, nodes: Vec::new(), wires: (0..count).map(row).collect() };
        for node in 0..count {
            let served = hosts.launch(binary, node.into());
            served.line("connect with");
            hosts.nodes.push(served);
        }
        hosts
    }

    pub(super) fn launch(&self, binary: &Path, node: usize) -> Served {
        let mut options = vec!["--node".to_owned(), (node + 1).to_string()];
        options.extend(["--data".to_owned(), (node + 1).to_string()]);
        options.extend(["--snapshot-entries".to_owned(), "100".to_owned()]);
        for (target, wire) in (0..).zip(&self.wires[node]) {
            let port = self.port + target;
            let links = wire.as_ref().map_or(port + 1_000, |wire| wire.port);
            let member = format!("{}=127.0.0.1:{port}@{links}", target + 1);
            options.extend(["--member".to_owned(), member]);
        }
        let options: Vec<&str> = options.iter().map(String::as_str).collect();
        Served::start_binary(binary, &self.folder, &options)
    }

    /// The leader, as this node knows it.
    pub(super) fn leader(&self, node: usize) -> Option<usize> {
        let mut client = Client::connect(self.port + node as u16)?;
        let info = client.call_bulk(&["INFO", "raft"])?;
        let (_, leader) = info.split_once("raft_leader_id:n")?;
        leader.lines().next()?.parse::<usize>().ok()?.checked_sub(1)
    }

    fn wires_of(&self, fault: &Fault) -> impl Iterator<Item = &Wire> {
        let node = fault.node;
        let [leaves, arrives] = fault.directions;
        let leaving = self.wires[node].iter().filter(move |_| leaves);
        let arriving = self.wires.iter().map(move |row| &row[node]);
        leaving.chain(arriving.filter(move |_| arrives)).flatten()
    }
}

/// A fault that has begun.
struct Fault {
    /// Its place in [`KINDS`].
    kind: usize,
    node: usize,
    /// Whether messages from the node, and those to it, are held up.
    directions: [bool; 2],
    /// Messages that the wires had held up before.
    held: u64,
    end: Instant,
}

/// Causes faults of all kinds in turn, up to two at a time.
struct Faults {
    random: Random,
    active: Vec<Fault>,
    /// The kinds that come next.
    deck: Vec<usize>,
    delivered: [u64; KINDS.len()],
}

impl Faults {
    fn run(&mut self, hosts: &mut Hosts, end: Instant) {
        while Instant::now() < end {
            // On average, the cluster has 160 ms without a fault, and a second fault comes after 800 ms.
            let pause = [8, 40, u64::MAX][self.active.len()];
            if self.random.below(pause) == 0 {
                self.begin(hosts);
            }
            std::thread::sleep(Duration::from_millis(20));
            self.mend(hosts, Instant::now());
        }
        self.mend(hosts, end + Duration::from_secs(3_600));
    }

    fn begin(&mut self, hosts: &mut Hosts) {
        let count = hosts.nodes.len();
        let mut node = self.random.below(count as u64) as usize;
        // A leader has more to lose.
        if self.random.below(2) == 0 {
            let well = (0..count).find(|&node| self.active.iter().all(|fault| fault.node != node));
            node = well.and_then(|well| hosts.leader(well)).unwrap_or(node);
        }
        if self.active.iter().any(|fault| fault.node == node) {
            return;
        }
        if self.deck.is_empty() {
            self.deck = (0..KINDS.len()).collect();
        }
        let place = self.random.below(self.deck.len() as u64) as usize;
        let kind = self.deck.swap_remove(place);
        let leaves = self.random.below(2) == 0;
        let mut fault = Fault {
            kind,
            node,
            directions: [[false; 2], [false; 2], [leaves, !leaves], [true; 2]][kind],
            held: 0,
            end: Instant::now() + Duration::from_millis(200 + self.random.below(1_300)),
        };
        fault.held = hosts.wires_of(&fault).map(Wire::held).sum();
        let process = &mut hosts.nodes[node].process;
        match kind {
            0 => {
                let early = process.try_wait().expect("a state");
                assert!(early.is_none(), "node {} has ended by itself", node + 1);
                process.kill().expect("a process");
                process.wait().expect("an end");
            }
            1 => signal("-STOP", &process.id().to_string()),
            _ => hosts.wires_of(&fault).for_each(Wire::cut),
        }
        self.active.push(fault);
    }

    /// Ends the faults that are due.
    fn mend(&mut self, hosts: &mut Hosts, now: Instant) {
        let is_due = |fault: &mut Fault| fault.end <= now;
        let due: Vec<Fault> = self.active.extract_if(.., is_due).collect();
        for fault in due {
            let mut is_delivered = true;
            match fault.kind {
                0 => hosts.nodes[fault.node] = hosts.launch(SERVER.as_ref(), fault.node),
                1 => signal("-CONT", &hosts.nodes[fault.node].process.id().to_string()),
                _ => {
                    let held: u64 = hosts.wires_of(&fault).map(Wire::held).sum();
                    is_delivered = held > fault.held;
                    let breaks = self.random.below(2) == 0;
                    hosts.wires_of(&fault).for_each(|wire| wire.mend(breaks));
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
        let info = client.call_bulk(&["INFO"]).expect("an answer");
        for (sum, name) in sums.iter_mut().zip(["taken:", "loaded:"]) {
            let count = info.split(&format!("raft_snapshots_{name}")).nth(1);
            let count = count.and_then(|rest| rest.lines().next()?.parse::<u64>().ok());
            *sum += count.expect("a count");
        }
    }
    sums
}

fn run(settings: &Settings, seed: u64) -> [u64; KINDS.len()] {
    let folder = folder("serve-hosts");
    let mut hosts = Hosts::start(folder.clone(), settings.nodes);
    let clients = Clients::new(hosts.port, settings.nodes.into());
    let mut faults = Faults {
        random: Random::new(seed),
        active: Vec::new(),
        deck: Vec::new(),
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
    let answered = clients.answered();
    let counts = KINDS.iter().zip(faults.delivered);
    let counts: Vec<String> = counts.map(|(kind, count)| format!("{kind} {count}")).collect();
    println!(
        "seed {seed}: {answered} answers; {}; snapshots taken {taken}, loaded {loaded}",
        counts.join(", ")
    );
    assert!(taken > 0, "no snapshot was taken");
    assert!(answered > 20 * settings.seconds, "{answered} answers");
    drop(hosts);
    clients.judge(&folder, seed);
    let _ = std::fs::remove_dir_all(folder);
    faults.delivered
}

#[test]
fn processes_stay_linearizable_while_they_are_killed_paused_and_cut_off() {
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
