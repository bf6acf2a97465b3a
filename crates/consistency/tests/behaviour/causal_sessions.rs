//! The causal checker on the sessions of the CRDT store, under message faults, crashes and clock
//! skew.

use std::time::Duration;

use consistency::crdt::LwwRegister;
use consistency::eventual::typed::{Config, CrdtStore, Event, Refusal, Request, Session};
use consistency::history::{ProcessId, Recorder};
use consistency::model::{
    Object, ObjectInput, ObjectOutput, Register, RegisterInput, RegisterOutput,
};
use consistency::verdict::{Consistency, Judgement};
use consistency::{Limits, Value, causal, eventual};
use transport::cluster::Cluster;
use transport::environment::{Choose, Seeded};
use transport::{NodeId, RequestId, Time};

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const KEYS: [&str; 3] = ["a", "b", "c"];
const ID: RequestId = RequestId(1);
const WAIT_MAX: Duration = Duration::from_millis(80);

type Outcome = Result<(Option<LwwRegister<i64>>, Option<Session>), Refusal>;

struct Run {
    cluster: Cluster<CrdtStore<LwwRegister<i64>>>,
    random: Seeded,
}

impl Run {
    fn new(seed: u64) -> Self {
        let config = |id| {
            let store = eventual::Config::new(id, NODES).unwrap();
            let store = store.purge_interval(Duration::from_millis(100)).unwrap();
            Config::from(store).wait_max(WAIT_MAX)
        };
        Self { cluster: Cluster::new(NODES, config).start().unwrap(), random: Seeded::new(seed) }
    }

    fn below(&mut self, bound: usize) -> usize {
        self.random.choose(bound as u64) as usize
    }

    fn inject_fault(&mut self) {
        let (node, wall_ms) = (NodeId(self.below(3) as u32), self.random.choose(10_000));
        let (choice, index) = (self.below(16), self.below(self.cluster.wire.len().max(1)));
        let cluster = &mut self.cluster;
        match choice {
            0 => cluster.crash(node, 0).and_then(|()| cluster.restart(node)).unwrap(),
            1 => cluster.set_wall(node, Time::from_millis(wall_ms)),
            2 => cluster.partition(&[node]),
            3 | 4 => cluster.heal(),
            5 => cluster.run(Duration::from_millis(150)).unwrap(),
            _ if cluster.wire.is_empty() => {}
            6 => cluster.wire.push_back(cluster.wire[index].clone()),
            7..=10 => drop(cluster.wire.remove(index)),
            _ => cluster.deliver(index).unwrap(),
        }
    }

    /// Runs a request at a random node, after some faults.
    fn request(&mut self, request: Request<i64>) -> Outcome {
        (0..3).for_each(|_| self.inject_fault());
        let node = NODES[self.below(3)];
        self.cluster.request(node, request).unwrap();
        self.outcome(node).unwrap_or_else(|| {
            self.cluster.run(WAIT_MAX).unwrap();
            self.outcome(node).expect("a request completes by its deadline")
        })
    }

    fn outcome(&mut self, node: NodeId) -> Option<Outcome> {
        self.cluster.take_events(node).into_iter().find_map(|event| match event {
            Event::Done { value, session, .. } => Some(Ok((value, session))),
            Event::Refused { refusal, .. } => Some(Err(refusal)),
            _ => None,
        })
    }
}

#[test]
fn register_sessions_satisfy_causal_convergence() {
    let mut timeouts = 0;
    for seed in 0..30 {
        let mut run = Run::new(seed);
        let (mut sessions, mut recorder) = (vec![Session::new(); 3], Recorder::new());
        for step in 0..60 {
            let (client, key) = (run.below(3), KEYS[run.below(3)]);
            let is_write = run.below(2) == 0;
            let (request, input) = match is_write {
                true => (Request::update(ID, key, step), RegisterInput::write(Value::from(step))),
                false => (Request::get(ID, key), RegisterInput::read()),
            };

            let (value, session) = match run.request(request.in_session(sessions[client].clone())) {
                Err(Refusal::Behind { .. }) => {
                    timeouts += 1;
                    continue;
                }
                outcome => outcome.unwrap(),
            };
            sessions[client] = session.unwrap();

            let read = value.and_then(|it| it.get().copied()).map_or(Value::Nil, Value::from);
            let output = if is_write { RegisterOutput::Done } else { RegisterOutput::Value(read) };
            let input = ObjectInput::Register(input.at(key));
            let id = recorder.invoke(ProcessId(client as u64), input, 0).unwrap();
            recorder.ok(id, ObjectOutput::Register(output), 0).unwrap();
        }

        let model = Object::Register(Register::new(Value::Nil));
        let history = model.reads_and_writes(&recorder.finish()).unwrap();
        let level = Consistency::CausalConvergence;
        let judgement = causal::check(&history, level, &Limits::default(), &mut || true);
        assert!(matches!(judgement, Judgement::Holds(_)), "seed {seed}: {judgement:?}");
    }
    assert!(timeouts > 30, "too few requests reached a lagging node: {timeouts}");
}
