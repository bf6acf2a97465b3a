//! Causal sessions on last-writer-wins registers: each client carries its token to a random node
//! for every request.
//!
//! Every value is written once, so the history shows which write each read saw. It must satisfy
//! causal convergence, across all keys. A client becomes a new process of the history after a write
//! with an unknown outcome, and when its token is too large and it starts a new session.

use std::collections::BTreeMap;
use std::time::Duration;

use concord_harness::case::Case;
use concord_harness::clients::{
    Answer, Dialogue, Kind, LOADED_KEY, Load, LoadedClients, Obstacle, Repetition,
};
use concord_harness::commands::{Commands, Drawn};
use concord_harness::disks::EmptyLogs;
use concord_harness::evidence::Evidence;
use concord_harness::limits::pick;
use concord_harness::situations::Situations;
use concord_harness::system::{About, SeedRun, System};
use consistency::crdt::{LwwRegister, Merge};
use consistency::eventual::typed::{Config, CrdtStore, Event, Refusal, Request, Session};
use consistency::history::{Operation, OperationId, ProcessId, Recorder};
use consistency::model::{
    Object, ObjectInput, ObjectOutput, Register, RegisterInput, RegisterOutput,
};
use consistency::verdict::{Consistency, Judgement};
use consistency::{History, Value, causal};
use serde::{Deserialize, Serialize};
use simulator::{Outcome, Violation, WorkloadContext};
use transport::environment::Choose;
use transport::{NodeId, RequestId, Time};

use super::{Convergence, Eventual, KEYS, SEEDS, SETTLING, check_refusal, merges, store};
use crate::error::TestbedError;

const LEVEL: Consistency = Consistency::CausalConvergence;
const RULE: &str = "last-writer-wins";

const TIE: &str = "tie of timestamps";
const OVERTAKEN: &str = "later write with an earlier timestamp";

type Lww = LwwRegister<i64>;
type Store = CrdtStore<Lww>;

/// Registers with causally consistent sessions in the eventual store.
pub(crate) struct Causal;

/// The node limits.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    pub(super) store: super::Limits,
    wait_max_ms: u64,
    waiting_max: usize,
    session_keys_max: usize,
}

impl System for Causal {
    type Process = Store;
    type Limits = Limits;
    type Clients = LoadedClients<Sessions>;
    type Invariants = Convergence<Lww>;

    const ABOUT: About = About {
        name: "causal",
        what: "last-writer-wins registers in the eventual store, with session tokens",
        promise: "causal convergence across keys, for clients that move between nodes; converges",
        checked: "equal replicas at the end, and the clients' history",
        crates: &["stores"],
        assumes: "",
        gives_up: None,
    };
    const SEEDS: u64 = SEEDS;
    const EMPTY_LOGS: EmptyLogs = EmptyLogs::StayOut;
    const SITUATIONS: &[&str] = &[TIE, OVERTAKEN];

    fn limits(choices: &mut impl Choose) -> Limits {
        Limits {
            store: Eventual::limits(choices),
            wait_max_ms: pick(choices, [200, 200, 10]),
            waiting_max: pick(choices, [1_024, 1, 0]),
            session_keys_max: pick(choices, [256, 256, 3]),
        }
    }

    fn config(limits: &Limits, id: NodeId, nodes: &[NodeId]) -> Result<Config, TestbedError> {
        Ok(Config::from(store(&limits.store, id, nodes)?)
            .wait_max(Duration::from_millis(limits.wait_max_ms))
            .waiting_max(limits.waiting_max)
            .session_keys_max(limits.session_keys_max))
    }

    fn players(case: &Case, limits: &Limits) -> (Self::Clients, Self::Invariants) {
        (limits.store.clients(case, Sessions::new(case)), Convergence::new(case, &limits.store))
    }

    fn verdict(mut outcome: Outcome, clients: Self::Clients, end: Self::Invariants) -> SeedRun {
        let (tally, Sessions { recorder, situations, winners, .. }) = clients.inner.finish();
        let (model, history) = (Object::Register(Register::new(Value::Nil)), recorder.finish());
        let mut evidence = Vec::new();
        if outcome.violation.is_none() {
            match check(&model, &history) {
                Ok(None) => {}
                Ok(Some((rule, operations))) => {
                    let detail = format!("{rule}: {}", Evidence::join(&operations));
                    outcome.violation = Some(Violation::new(LEVEL.name(), detail));
                    evidence = operations;
                }
                Err(reason) => _ = outcome.unknown.get_or_insert(reason),
            }
        }

        // Only a write with an unknown outcome can be later than all that clients have seen.
        for (key, last) in end.values.into_iter().flatten() {
            if let Some(winner) = winners.get(key)
                && (winner.stamp() > last.stamp() || last.clone().merge(winner))
            {
                let detail = format!("{key} ends as {last} on all nodes, but {winner} is later");
                outcome.violation.get_or_insert(Violation::new(RULE, detail));
            }
        }

        SeedRun {
            outcome,
            tally,
            situations,
            evidence,
            history: Some(Box::new(move || History::from_operations(&model, &history))),
            given_up: None,
            diagram: None,
        }
    }
}

/// The violated rule with its operations, if any. An error is the reason for an unknown verdict.
fn check(
    model: &Object,
    operations: &[Operation<ObjectInput, ObjectOutput>],
) -> Result<Option<(String, Vec<Evidence>)>, String> {
    let history = model.reads_and_writes(operations).map_err(|error| error.to_string())?;
    match causal::check(&history, LEVEL, &consistency::Limits::default(), &mut || true) {
        Judgement::Holds(certificate) => causal::verify(&history, LEVEL, &certificate)
            .map(|()| None)
            .map_err(|error| error.to_string()),
        Judgement::Violated(anomaly) => {
            let involved = anomaly.operations.iter().filter_map(|id| operations.get(id.0));
            let lines = involved.map(|operation| Evidence::of(model, operation));
            Ok(Some((anomaly.rule.name.to_string(), lines.collect())))
        }
        Judgement::Unknown(reason) => Err(reason.to_string()),
        Judgement::NotCheckable(reason) => Err(reason.to_string()),
    }
}

/// The tokens of all clients, and their history.
pub(crate) struct Sessions {
    clients: Vec<(ProcessId, Session)>,
    recorder: Recorder<ObjectInput, ObjectOutput>,
    next_process: u64,
    commands: Commands,
    next_value: i64,
    /// For each key, the latest write that any response has returned.
    winners: BTreeMap<&'static str, Lww>,
    situations: Situations,
}

/// A read or a write in progress.
pub(crate) struct Access {
    id: OperationId,
    key: &'static str,
    /// `None` for a read.
    value: Option<i64>,
}

impl Sessions {
    fn new(case: &Case) -> Self {
        let next_process = u64::from(case.clients);
        Self {
            clients: (0..next_process).map(|id| (ProcessId(id), Session::new())).collect(),
            recorder: Recorder::new(),
            next_process,
            commands: Commands::default(),
            next_value: 0,
            winners: BTreeMap::new(),
            situations: Situations::default(),
        }
    }

    fn access(
        &mut self,
        client: usize,
        kind: Kind,
        key: u64,
        now: Time,
    ) -> Result<Access, Violation> {
        let key = KEYS[key as usize];
        let value = (kind == Kind::Write).then(|| {
            self.next_value += 1;
            self.next_value
        });
        let input =
            value.map_or_else(RegisterInput::read, |it| RegisterInput::write(Value::from(it)));
        let input = ObjectInput::Register(input.at(key));
        let id = self.recorder.invoke(self.clients[client].0, input, now.as_nanos());
        Ok(Access { id: id.map_err(|rejected| misuse(&rejected.error))?, key, value })
    }

    /// Checks the value of a response, and records it if it is the last write so far.
    fn check_value(&mut self, access: &Access, value: &Lww) -> Result<(), Violation> {
        let key = access.key;
        if let Some(written) = access.value.filter(|written| value.get() != Some(written)) {
            let detail = format!("the write of {key} = {written} returned {value}");
            return Err(Violation::new(RULE, detail));
        }

        let winner = self.winners.entry(key).or_default();
        merges::check(key, winner, value)?;
        let is_tie = winner.stamp() == value.stamp() && winner != value;
        self.situations.add(TIE, u64::from(is_tie));
        let is_overtaken = access.value.is_some() && value.stamp() < winner.stamp();
        self.situations.add(OVERTAKEN, u64::from(is_overtaken));

        if is_tie {
            winner.merge(value);
        } else if value.stamp() > winner.stamp() {
            winner.clone_from(value);
        }
        Ok(())
    }

    fn new_process(&mut self, client: usize) {
        self.clients[client].0 = ProcessId(self.next_process);
        self.next_process += 1;
    }
}

/// Reports a bug in the workload: a client had more than one pending operation.
fn misuse(error: &consistency::Error) -> Violation {
    Violation::new("workload", error.to_string())
}

impl Dialogue for Sessions {
    type Process = Store;
    type Operation = Access;

    const TIMEOUT: Option<Duration> = None;
    const SETTLING: Option<Duration> = Some(SETTLING);

    fn operations_after_heal(_: usize) -> u64 {
        1
    }

    fn begin(
        &mut self,
        client: usize,
        _: u64,
        cx: &mut WorkloadContext<'_, Store>,
    ) -> Result<Access, Violation> {
        let Drawn { kind, key } = self.commands.draw(5, KEYS.len() as u64, cx);
        let kind = if kind < 3 { Kind::Read } else { Kind::Write };
        self.access(client, kind, key, cx.now())
    }

    fn request(&mut self, client: usize, id: RequestId, access: &mut Access) -> Request<i64> {
        let request = match access.value {
            Some(value) => Request::update(id, access.key, value),
            None => Request::get(id, access.key),
        };
        request.in_session(self.clients[client].1.clone())
    }

    fn answer(
        &mut self,
        client: usize,
        access: &mut Access,
        event: Event<Lww, i64>,
        now: Time,
    ) -> Result<Answer, Violation> {
        match event {
            Event::Done { value, session: Some(session), .. } => {
                self.clients[client].1 = session;
                let value = value.unwrap_or_default();
                self.check_value(access, &value)?;

                let read = value.get().copied().map_or(Value::Nil, Value::from);
                let output = match access.value {
                    Some(_) => RegisterOutput::Done,
                    None => RegisterOutput::Value(read),
                };
                let output = ObjectOutput::Register(output);
                let recorded = self.recorder.ok(access.id, output, now.as_nanos());
                recorded.map(|()| Answer::Done).map_err(|rejected| misuse(&rejected.error))
            }
            Event::Refused { refusal: Refusal::Behind { .. }, .. } => {
                self.situations.add("node behind a session", 1);
                Ok(Answer::Refused(None))
            }
            Event::Refused { refusal: Refusal::SessionTooLarge { .. }, .. } => {
                self.situations.add("token at its limit", 1);
                self.clients[client].1 = Session::new();
                self.new_process(client);
                Ok(Answer::Hopeless)
            }
            Event::Refused { refusal, .. } => check_refusal(refusal).map(|()| Answer::Hopeless),
            _ => Err(Violation::new("answers", format!("a response without a token: {event:?}"))),
        }
    }

    fn repetition(access: &Access) -> Repetition {
        if access.value.is_some() { Repetition::Never } else { Repetition::Harmless }
    }

    fn give_up(
        &mut self,
        client: usize,
        access: Access,
        is_in_doubt: bool,
        now: Time,
    ) -> Result<(), Violation> {
        let recorded = if is_in_doubt {
            self.new_process(client);
            self.recorder.info(access.id, now.as_nanos())
        } else {
            self.recorder.fail(access.id, now.as_nanos())
        };
        recorded.map_err(|error| misuse(&error))
    }
}

impl Load for Sessions {
    const KINDS: &[Kind] = &[Kind::Read, Kind::Write];

    fn begin_load(
        &mut self,
        client: usize,
        kind: Kind,
        cx: &mut WorkloadContext<'_, Store>,
    ) -> Result<Access, Violation> {
        self.access(client, kind, LOADED_KEY, cx.now())
    }

    fn lag(cx: &WorkloadContext<'_, Store>) -> Option<Obstacle> {
        super::lag(cx)
    }
}
