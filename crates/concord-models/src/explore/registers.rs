//! Model of quorum registers (ABD): concurrent writes and reads of one key, whose history must be
//! linearizable.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use consistency::strong::{Config, Event, Request, Store};
use consistency::{
    KeyValue, KvInput, KvOutput, Limits, Object, ObjectInput, ObjectOutput, ProcessId, Recorder,
    Value, Verdict,
};
use explorer::{Clients, ExploreError, Explorer};
use transport::{NodeId, RequestId};

use super::cluster::{configs, majority, names};
use super::run::{Bounds, FAULT_FREE, Found, KeepGoing, Reached, Reason, Run, Scene, search};

pub(super) const PROMISE: &str =
    "what the clients of a register see is linearizable (Attiya, Bar-Noy and Dolev 1995)";

pub(super) const USUAL: Run =
    Run { scene: Scene::Usual, requests: "a write and two reads", bounds: FAULT_FREE };

pub(super) const RUNS: &[Run] = &[
    USUAL,
    Run { scene: Scene::SecondWrite, requests: "a write, a write, a read", bounds: FAULT_FREE },
    Run {
        scene: Scene::Read,
        requests: "a write and a read",
        bounds: Bounds { crashes: 1, has_slow_disks: true, ..FAULT_FREE },
    },
];

/// Client 0 writes, and the others write or read. Each asks the node with its own number, once.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
enum Moment {
    Begins(u64),
    Ends(u64, Seen),
}

/// The result of an operation.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
enum Seen {
    Nothing,
    /// The client that wrote the value, or none.
    Value(Option<u8>),
    /// The store rejected the operation, so it had no effect.
    Failed,
}

/// The clients, with their history.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Callers {
    nodes: u32,
    clients: u64,
    /// How many of the clients write.
    writers: u64,
    /// Whether each client waits for the responses to the earlier ones.
    is_patient: bool,
    history: Vec<Moment>,
}

impl Callers {
    fn waiting(&self) -> impl Iterator<Item = u64> + '_ {
        let is_next = |client: &u64| !self.history.contains(&Moment::Begins(*client));
        let is_open = matches!(self.history.last(), Some(Moment::Begins(_)));
        let at_once = match self.is_patient {
            true => usize::from(!is_open),
            false => usize::MAX,
        };
        (0..self.clients).filter(is_next).take(at_once)
    }
}

impl Clients<Store> for Callers {
    fn offers(&self) -> Vec<(NodeId, Request)> {
        let offer = |client: u64| {
            let (id, key) = (RequestId(client), "x".into());
            let node = NodeId(client as u32 % self.nodes);
            let request = if client < self.writers {
                Request::Write { id, key, value: Some(vec![client as u8].into()) }
            } else {
                Request::Read { id, key }
            };
            (node, request)
        };
        self.waiting().map(offer).collect()
    }

    fn asked(&mut self, place: usize) {
        let client = self.waiting().nth(place);
        self.history.extend(client.map(Moment::Begins));
    }

    fn heard(&mut self, _: NodeId, event: &Event) {
        let (id, seen) = match event {
            Event::Written { id, .. } => (id, Seen::Nothing),
            Event::Read { id, version, .. } => {
                let value = version.value.as_ref();
                (id, Seen::Value(value.and_then(|value| value.first().copied())))
            }
            Event::Refused { request, .. } => (&request.id(), Seen::Failed),
            // The operation stays open.
            _ => return,
        };
        self.history.push(Moment::Ends(id.0, seen));
    }
}

/// The histories that were checked before: many states share one.
#[derive(Debug, Default)]
struct Known(RefCell<BTreeSet<Vec<Moment>>>);

impl Known {
    fn is_linearizable(&self, callers: &Callers) -> bool {
        let history = &callers.history;
        if self.0.borrow().contains(history) {
            return true;
        }
        let holds = is_linearizable(history, callers.writers);
        if holds {
            self.0.borrow_mut().insert(history.clone());
        }
        holds
    }
}

fn is_linearizable(history: &[Moment], writers: u64) -> bool {
    let mut recorder = Recorder::new();
    let mut open = BTreeMap::new();
    for moment in history {
        let noted = match *moment {
            Moment::Begins(client) => {
                let input = if client < writers {
                    KvInput::put("x", client.to_string())
                } else {
                    KvInput::get("x")
                };
                let begun = recorder.invoke(ProcessId(client), ObjectInput::Kv(input), 0);
                begun
                    .map(|operation| {
                        open.insert(client, operation);
                    })
                    .map_err(drop)
            }
            Moment::Ends(client, seen) => {
                let Some(operation) = open.remove(&client) else {
                    return false;
                };
                let output = match seen {
                    Seen::Nothing => Some(KvOutput::Done),
                    Seen::Value(Some(writer)) => Some(KvOutput::Value(writer.to_string().into())),
                    Seen::Value(None) => Some(KvOutput::Value(Value::Nil)),
                    Seen::Failed => None,
                };
                match output {
                    Some(output) => {
                        recorder.ok(operation, ObjectOutput::Kv(output), 0).map_err(drop)
                    }
                    None => recorder.fail(operation, 0).map_err(drop),
                }
            }
        };
        if noted.is_err() {
            return false;
        }
    }
    // The checker for `Object` is compiled anyway.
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
    let is_patient = run.scene == Scene::SecondWrite;
    let callers =
        Callers { nodes: bounds.nodes, clients, writers, is_patient, history: Vec::new() };
    let (known, reached) = (Known::default(), Reached::new(["answered requests"]));
    let far = reached.clone();
    let explorer = Explorer::<Store, _>::new(names(bounds), config, callers).always(
        "the clients' history is linearizable",
        move |view| {
            let callers = view.clients();
            let ended = callers.history.iter().filter(|it| matches!(it, Moment::Ends(..)));
            far.note([ended.count() as u64]);
            known.is_linearizable(callers)
        },
    );
    let explorer = explorer.with_states_max(states_max);
    search(explorer, bounds, &reached, &Reason::default(), |_| Vec::new(), keep_going)
}
