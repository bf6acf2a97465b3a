//! Linearizability of a list under fault injection, with requests at any node.
//!
//! Each write appends a unique element and returns the length. A history is linearizable if and
//! only if
//!
//! 1. every read is a prefix of the longest one, which has no duplicates;
//! 2. an acknowledged element is at the index that its reply implies, and a rejected one is absent;
//! 3. a returned length exceeds, or for a read at least equals, every length returned before the
//!    operation began.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use redis_machine::{Calls, Event, Node, NodeConfig, Request};
use simulator::{
    Cluster, FaultPlan, FaultSet, Observer, Settings, Tape, Violation, Workload, WorkloadContext,
    run,
};
use transport::{FinalEvent, NodeId, RequestId, Time};

#[path = "../behaviour/random_scripts.rs"]
mod random_scripts;
#[expect(dead_code, reason = "the behaviour tests use more of it")]
#[path = "../behaviour/store.rs"]
mod store;

mod differential;
mod leases;
mod pops;
mod scripts;

const CLIENTS: u64 = 6;
const CHAOS_NS: u64 = 3_000_000_000;
const KEYS: [&str; 2] = ["a", "b"];

#[derive(Clone, Debug)]
struct Operation {
    key: usize,
    is_read: bool,
    node: NodeId,
    begin: Time,
    end: Option<Time>,
    /// For a read, the returned elements. For a write, one empty string per element of the returned
    /// length.
    outcome: Option<Result<Vec<String>, Failure>>,
}

impl Operation {
    fn len(&self) -> Option<usize> {
        let outcome = self.outcome.as_ref()?;
        outcome.as_ref().ok().map(Vec::len)
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Failure {
    Refused,
    Unknown,
}

/// A workload of clients that each have one open operation at a time.
#[derive(Default)]
struct Lists {
    operations: Vec<Operation>,
    /// The open operation of each client.
    open: BTreeMap<u64, usize>,
    /// Clients that have made their last reads.
    finished: BTreeSet<u64>,
    completed: usize,
}

impl Lists {
    fn submit(&mut self, client: u64, cx: &mut WorkloadContext<'_, Node>) {
        let node = NodeId(cx.choose(cx.nodes().count() as u64) as u32);
        let is_last = cx.is_healed();
        let key = if is_last { client % 2 } else { cx.choose(2) } as usize;
        let is_read = is_last || cx.choose(3) == 2;
        let id = self.operations.len();
        let element = id.to_string();
        let call: &[&str] = match is_read {
            true => &["LRANGE", KEYS[key], "0", "-1"],
            false => &["RPUSH", KEYS[key], &element],
        };

        let request = Request { id: RequestId(id as u64), calls: Calls::new([call]), is_read };
        if !cx.request(node, request) {
            return cx.set_timer(Duration::from_millis(20), client);
        }
        self.open.insert(client, id);
        self.operations.push(Operation {
            key,
            is_read,
            node,
            begin: cx.now(),
            end: None,
            outcome: None,
        });
    }

    fn end(
        &mut self,
        id: usize,
        outcome: Result<Vec<String>, Failure>,
        cx: &mut WorkloadContext<'_, Node>,
    ) {
        let client = self.open.iter().find(|open| *open.1 == id).map(|open| *open.0);
        let Some(client) = client else {
            let detail = format!("operation {id} completed twice: {outcome:?}");
            return cx.violate(Violation::new("one-answer", detail));
        };

        self.open.remove(&client);
        self.completed += usize::from(outcome.is_ok());
        let is_last = cx.is_healed() && outcome.is_ok();
        let operation = &mut self.operations[id];
        operation.end = Some(cx.now());
        operation.outcome = Some(outcome);

        if is_last && operation.is_read {
            self.finished.insert(client);
        } else {
            let pause = Duration::from_micros(cx.choose(20_000));
            cx.set_timer(pause, client);
        }
    }

    /// Checks the three conditions in the module documentation, and returns the first violation.
    fn check(&self) -> Result<(), String> {
        for key in 0..KEYS.len() {
            let history =
                self.operations.iter().enumerate().filter(|(_, operation)| operation.key == key);
            let read = |operation: &Operation| match &operation.outcome {
                Some(Ok(elements)) if operation.is_read => elements.clone(),
                _ => Vec::new(),
            };
            let longest =
                history.clone().map(|(_, operation)| read(operation)).max_by_key(Vec::len);
            let longest = longest.unwrap_or_default();
            let positions: BTreeMap<&String, usize> = longest.iter().zip(1..).collect();
            if positions.len() < longest.len() {
                return Err(format!("duplicate element in {longest:?}"));
            }

            for (id, operation) in history.clone() {
                let position = positions.get(&id.to_string()).copied();
                let is_valid = match &operation.outcome {
                    Some(Ok(elements)) if operation.is_read => longest.starts_with(elements),
                    // The last writes may be later than the last reads.
                    Some(Ok(elements)) if elements.len() > longest.len() => position.is_none(),
                    Some(Ok(elements)) => position == Some(elements.len()),
                    Some(Err(Failure::Refused)) => position.is_none(),
                    _ => true,
                };
                if !is_valid {
                    return Err(format!(
                        "operation {id}, {operation:?}, is at {position:?} in {longest:?}"
                    ));
                }

                let before = history
                    .clone()
                    .filter(|(_, other)| other.end.is_some_and(|end| end < operation.begin));
                let floor = before.filter_map(|(_, other)| other.len()).max().unwrap_or(0);
                if operation.len().is_some_and(|len| len < floor + usize::from(!operation.is_read))
                {
                    return Err(format!(
                        "operation {id}, {operation:?}, comes after a length of {floor}"
                    ));
                }
            }
        }
        Ok(())
    }
}

impl Workload<Node> for Lists {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Node>) {
        for client in 0..CLIENTS {
            cx.set_timer(Duration::from_millis(client), client);
        }
    }

    fn on_timer(&mut self, client: u64, cx: &mut WorkloadContext<'_, Node>) {
        self.submit(client, cx);
    }

    fn on_event(&mut self, _: NodeId, event: Event, cx: &mut WorkloadContext<'_, Node>) {
        let Some(id) = event.ends() else { return };
        let outcome = match event {
            Event::Done { replies, .. } => Ok(elements(&replies)),
            Event::Refused { .. } => Err(Failure::Refused),
            _ => Err(Failure::Unknown),
        };
        self.end(id.0 as usize, outcome, cx);
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, Node>) {
        let lost: Vec<usize> = self.open.values().copied().collect();
        for id in lost {
            if self.operations[id].node == node {
                self.end(id, Err(Failure::Unknown), cx);
            }
        }
    }

    fn is_done(&self) -> bool {
        self.finished.len() == CLIENTS as usize
    }
}

/// Parses an array reply into its elements, or an integer reply into that many empty strings.
fn elements(replies: &[u8]) -> Vec<String> {
    let text = std::str::from_utf8(replies).unwrap();
    let lines: Vec<&str> = text.trim_end().split("\r\n").collect();
    match lines[0].strip_prefix(':') {
        Some(len) => vec![String::new(); len.parse().unwrap()],
        None => lines[1..].chunks(2).map(|pair| pair[1].to_owned()).collect(),
    }
}

/// Counts the snapshots that nodes took and loaded.
#[derive(Default)]
struct Snapshots(u64, u64);

impl Observer<Node> for Snapshots {
    fn after_step(&mut self, _: NodeId, _: &Cluster<'_, Node>) -> Result<(), Violation> {
        Ok(())
    }

    fn at_end(&mut self, cluster: &Cluster<'_, Node>) -> Result<(), Violation> {
        for node in cluster.nodes().filter_map(|id| cluster.process(id)) {
            let (taken, loaded) = node.snapshots();
            self.0 += taken;
            self.1 += loaded;
        }
        Ok(())
    }
}

fn check_seed(seed: u64, snapshots: &mut Snapshots) -> usize {
    let faults = FaultSet::all();
    let nodes = [3, 5][seed as usize % 2];
    let settings = Settings {
        plan: FaultPlan::swarm(&mut Tape::seeded_stream(seed, 1), faults, CHAOS_NS),
        chaos_ns: CHAOS_NS,
        ..Settings::new(nodes)
    };
    let ids: Vec<NodeId> = (0..nodes).map(NodeId).collect();
    let config = |&id| {
        let raft = raft_core::Config::new(id, ids.iter().copied()).unwrap();
        NodeConfig::new(raft.outcome_timeout(Duration::from_secs(1))).snapshots(20, 2_000)
    };
    let configs: Vec<NodeConfig> = ids.iter().map(config).collect();

    let mut clients = Lists::default();
    let outcome = run(&settings, &configs, &mut clients, snapshots, Tape::seeded(seed)).unwrap();
    assert!(outcome.holds(), "seed {seed}: {:?} {:?}", outcome.violation, outcome.unknown);
    if let Err(violation) = clients.check() {
        panic!("seed {seed}: {violation}");
    }
    clients.completed
}

// Covers Jepsen's redisraft#13, #14, #17, #18, #19, #23 and #52: an operation was executed in an
// infinite loop; was lost on failover, in a partition or at a restart; was read too early or too
// late; or was reported as failed although it was executed.
#[test]
fn lists_are_linearizable_under_all_faults() {
    let mut snapshots = Snapshots::default();
    let seeds = testkit::times(SEEDS);
    let completed = (0..seeds).map(|seed| check_seed(seed, &mut snapshots));
    let completed: usize = completed.sum();
    assert!(completed as u64 > 100 * seeds, "only {completed} operations completed");
    let Snapshots(taken, loaded) = snapshots;
    assert!(taken > 10 * seeds && loaded > seeds, "{taken} taken, {loaded} loaded");
}

const SEEDS: u64 = 40;
