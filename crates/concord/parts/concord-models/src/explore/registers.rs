//! Model of quorum registers (ABD): concurrent writes and reads of one key, whose history must be
//! linearizable.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use consistency::history::{ProcessId, Recorder};
use consistency::model::{KeyValue, KvInput, KvOutput, Object, ObjectInput, ObjectOutput};
use consistency::strong::{Config, Event, Request, Store};
use consistency::{Limits, Value, Verdict};
use explorer::{Clients, ExploreError, Explorer};
use transport::{NodeId, RequestId};

use super::cluster::{configs, majority, node_ids};
use super::run::{Bounds, Coverage, FAULT_FREE, Found, KeepGoing, Reason, Run, Scene, search};

pub(super) const GUARANTEES: &str =
    "the client history of a register is linearizable (Attiya, Bar-Noy and Dolev 1995)";

pub(super) const BASE_RUN: Run =
    Run { scene: Scene::Usual, requests: "a write and two reads", bounds: FAULT_FREE };

pub(super) const RUNS: &[Run] = &[BASE_RUN, SECOND_WRITE, CRASH];

pub(super) const SECOND_WRITE: Run =
    Run { scene: Scene::SecondWrite, requests: "a write, a write, a read", bounds: FAULT_FREE };

pub(super) const CRASH: Run = Run {
    scene: Scene::Read,
    requests: "a write and a read",
    bounds: Bounds { crashes: 1, has_slow_disks: true, ..FAULT_FREE },
};

/// An event in the history, with the ID of its client. Client 0 writes, and the others write or
/// read. Each client sends one request, to the node with the same ID.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
enum HistoryEvent {
    Invoke(u64),
    Return(u64, Response),
}

/// The result of an operation.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
enum Response {
    Written,
    /// The client that wrote the value, or none.
    Value(Option<u8>),
    /// The store rejected the operation, so it had no effect.
    Failed,
}

/// The clients, with their history.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct RegisterClients {
    nodes: u32,
    clients: u64,
    /// How many of the clients write.
    writers: u64,
    /// Whether each client waits for the responses to the earlier ones.
    is_sequential: bool,
    history: Vec<HistoryEvent>,
}

impl RegisterClients {
    fn waiting(&self) -> impl Iterator<Item = u64> + '_ {
        let is_next = |client: &u64| !self.history.contains(&HistoryEvent::Invoke(*client));
        let is_pending = matches!(self.history.last(), Some(HistoryEvent::Invoke(_)));
        let concurrency = match self.is_sequential {
            true => usize::from(!is_pending),
            false => usize::MAX,
        };
        (0..self.clients).filter(is_next).take(concurrency)
    }
}

impl Clients<Store> for RegisterClients {
    fn offers(&self) -> Vec<(NodeId, Request)> {
        let offer = |client: u64| {
            let (id, key) = (RequestId(client), "x".into());
            let node = NodeId(client as u32 % self.nodes);
            let request = if client < self.writers {
                Request::Write { id, key, value: Some(client.to_string().into()) }
            } else {
                Request::Read { id, key }
            };
            (node, request)
        };
        self.waiting().map(offer).collect()
    }

    fn on_request(&mut self, index: usize) {
        let client = self.waiting().nth(index);
        self.history.extend(client.map(HistoryEvent::Invoke));
    }

    fn on_event(&mut self, _: NodeId, event: &Event) {
        let (id, response) = match event {
            Event::Written { id, .. } => (id, Response::Written),
            Event::Read { id, version, .. } => {
                let value = version.value.as_ref();
                (id, Response::Value(value.and_then(|value| value.first()?.checked_sub(b'0'))))
            }
            Event::Refused { request, .. } => (&request.id(), Response::Failed),
            // The operation remains pending.
            _ => return,
        };
        self.history.push(HistoryEvent::Return(id.0, response));
    }
}

/// A cache of linearizable histories, because many states share the same history.
#[derive(Debug, Default)]
struct VerifiedHistories(RefCell<BTreeSet<Vec<HistoryEvent>>>);

impl VerifiedHistories {
    fn is_linearizable(&self, clients: &RegisterClients) -> bool {
        let history = &clients.history;
        if self.0.borrow().contains(history) {
            return true;
        }
        let holds = is_linearizable(history, clients.writers);
        if holds {
            self.0.borrow_mut().insert(history.clone());
        }
        holds
    }
}

fn is_linearizable(history: &[HistoryEvent], writers: u64) -> bool {
    let mut recorder = Recorder::new();
    let mut pending = BTreeMap::new();
    for event in history {
        let recorded = match *event {
            HistoryEvent::Invoke(client) => {
                let input = if client < writers {
                    KvInput::put("x", client.to_string())
                } else {
                    KvInput::get("x")
                };
                let begun = recorder.invoke(ProcessId(client), ObjectInput::Kv(input), 0);
                begun
                    .map(|operation| {
                        pending.insert(client, operation);
                    })
                    .map_err(drop)
            }
            HistoryEvent::Return(client, response) => {
                let Some(operation) = pending.remove(&client) else {
                    return false;
                };
                let output = match response {
                    Response::Written => Some(KvOutput::Done),
                    Response::Value(Some(writer)) => {
                        Some(KvOutput::Value(writer.to_string().into()))
                    }
                    Response::Value(None) => Some(KvOutput::Value(Value::Nil)),
                    Response::Failed => None,
                };
                match output {
                    Some(output) => {
                        recorder.ok(operation, ObjectOutput::Kv(output), 0).map_err(drop)
                    }
                    None => recorder.fail(operation, 0).map_err(drop),
                }
            }
        };
        if recorded.is_err() {
            return false;
        }
    }

    // Use the `Object` model, whose checker is already instantiated elsewhere.
    let model = Object::Kv(KeyValue::new(Value::Nil));
    let verdict = model.check_linearizable(&recorder.finish(), &Limits::default(), &mut || true);
    matches!(verdict, Verdict::Holds(_))
}

pub(super) fn explore(
    run: &Run,
    states_max: usize,
    keep_going: KeepGoing<'_>,
) -> Result<Found, ExploreError> {
    let bounds = &run.bounds;
    let quorums = majority(bounds)?;
    let configs = configs(bounds, |id| Config::new(id, quorums.clone()))?;
    let config = |id: NodeId| configs[id.0 as usize].clone();

    let (clients, writers) = match run.scene {
        Scene::SecondWrite => (3, 2),
        Scene::Read => (2, 1),
        _ => (3, 1),
    };
    let is_sequential = run.scene == Scene::SecondWrite;
    let workload = RegisterClients {
        nodes: bounds.nodes,
        clients,
        writers,
        is_sequential,
        history: Vec::new(),
    };

    let (verified, reached) = (VerifiedHistories::default(), Coverage::new(["answered requests"]));
    let coverage = reached.clone();
    let explorer = Explorer::<Store, _>::new(node_ids(bounds), config, workload).always(
        "the clients' history is not linearizable",
        move |view| {
            let workload = view.clients();
            let ended = workload.history.iter().filter(|it| matches!(it, HistoryEvent::Return(..)));
            coverage.record([ended.count() as u64]);
            verified.is_linearizable(workload)
        },
    );

    let explorer = explorer.with_states_max(states_max);
    search(explorer, run, &reached, &Reason::default(), |_| Vec::new(), keep_going)
}
