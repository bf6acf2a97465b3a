//! Sets, multi-value registers and maps in sessions: clients add, remove, clear and delete at any
//! node, based on what they last read.
//!
//! `ledger.rs` checks every response and the final values for observed-remove semantics: an
//! operation removes exactly the additions that its client has read.

use std::collections::BTreeMap;
use std::time::Duration;

use concord_harness::case::Case;
use concord_harness::clients::{
    Answer, Dialogue, Kind, LOADED_KEY, Load, LoadedClients, Obstacle, PurgeTraffic, Repetition,
};
use concord_harness::commands::{Commands, Drawn};
use concord_harness::disks::EmptyLogs;
use concord_harness::limits::{pick, sometimes};
use concord_harness::situations::Situations;
use concord_harness::system::{About, SeedRun, System};
use consistency::eventual::Refusal::ValueTooLong;
use consistency::eventual::typed::{
    Action, Config, CrdtStore, Event, Message, Refusal, Request, Session,
};
use serde::{Deserialize, Serialize};
use simulator::{Outcome, Violation, WorkloadContext};
use transport::environment::Choose;
use transport::{Bytes, NodeId, RequestId, Time};

use super::document::{Document, Part, Update, operand};
use super::ledger::{Effect, End, Ledger, Numbers, View};
use super::{CRDT_BYTES_MAX, Causal, Convergence, KEYS, SEEDS, SETTLING, causal, check_refusal};
use crate::error::TestbedError;
use crate::sim::systems::eventual::is_purge;

const RULE: &str = "observed-removal";
/// Deltas, and merges without a likely conflict, are checked for one response in this many.
const RESPONSES_PER_SAMPLE: u64 = 50;

const ADDITIONS: &str = "concurrent additions of one operand";
const ADDITION_AND_REMOVAL: &str = "concurrent addition and removal of one operand";
const REMOVALS: &str = "concurrent removals of one addition";
const DELETE_AND_UPDATE: &str = "concurrent delete and update";
const SURVIVOR: &str = "update survives a delete";

type Store = CrdtStore<Document>;

/// The campaign with this index in [`CAMPAIGNS`].
pub(crate) struct Observed<const INDEX: usize>;

pub(crate) type Sets = Observed<0>;
pub(crate) type Registers = Observed<1>;
pub(crate) type Maps = Observed<2>;

const CAMPAIGNS: [(Part, About); 3] = [
    (Part::Set, about("set", "observed-remove sets in the eventual store, with session tokens")),
    (
        Part::Register,
        about("mv-register", "multi-value registers in the eventual store, with session tokens"),
    ),
    (
        Part::Map,
        about("map", "observed-remove maps of records in the eventual store, with session tokens"),
    ),
];

const fn about(name: &'static str, what: &'static str) -> About {
    About {
        name,
        what,
        promise: "an update or a delete cancels exactly what its client has read; converges",
        checked: "equal replicas at the end; each response and the final values against all operations",
        crates: &["stores", "crdt"],
        assumes: "",
        gives_up: None,
    }
}

/// The node limits.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    sessions: causal::Limits,
    session_contexts_max: usize,
}

impl<const INDEX: usize> System for Observed<INDEX> {
    type Process = Store;
    type Limits = Limits;
    type Clients = LoadedClients<Editors>;
    type Invariants = (Convergence<Document>, PurgeTraffic<Message>);

    const ABOUT: About = CAMPAIGNS[INDEX].1;
    const SEEDS: u64 = SEEDS;
    const EMPTY_LOGS: EmptyLogs = EmptyLogs::StayOut;
    const SITUATIONS: &[&str] =
        &[ADDITIONS, ADDITION_AND_REMOVAL, REMOVALS, DELETE_AND_UPDATE, SURVIVOR];

    fn limits(choices: &mut impl Choose) -> Limits {
        let mut sessions = Causal::limits(choices);
        sessions.store.crdt_bytes_max = sometimes(choices, 8, 100);
        Limits { sessions, session_contexts_max: pick(choices, [64, 64, 2]) }
    }

    fn config(limits: &Limits, id: NodeId, nodes: &[NodeId]) -> Result<Config, TestbedError> {
        let config = Causal::config(&limits.sessions, id, nodes)?;
        Ok(config.session_contexts_max(limits.session_contexts_max))
    }

    fn players(case: &Case, limits: &Limits) -> (Self::Clients, Self::Invariants) {
        let editors = Editors {
            part: CAMPAIGNS[INDEX].0,
            clients: (0..case.clients).map(|_| Editor::default()).collect(),
            commands: Commands::default(),
            ledgers: BTreeMap::new(),
            latest: BTreeMap::new(),
            responses: 0,
            situations: Situations::default(),
        };
        let limits = &limits.sessions.store;
        let clients = limits.clients(case, editors);
        let purges = clients.purge_traffic(|it| matches!(it, Message::Store(it) if is_purge(it)));
        (clients, (Convergence::new(case, limits), purges))
    }

    fn verdict(
        mut outcome: Outcome,
        clients: Self::Clients,
        (end, _): Self::Invariants,
    ) -> SeedRun {
        let (tally, Editors { part, mut ledgers, situations, .. }) = clients.inner.finish();
        for (key, document) in end.values.into_iter().flatten() {
            let ledger = ledgers.entry(key).or_default();
            if let Err(reason) = ledger.check_final(&document.numbers()).and(document.check(part)) {
                let detail = format!("{key} ends as {document} on all nodes: {reason}");
                outcome.violation.get_or_insert(Violation::new(RULE, detail));
            }
        }
        SeedRun::new(outcome, tally, situations)
    }
}

/// All clients, and the operations on each key.
pub(crate) struct Editors {
    part: Part,
    clients: Vec<Editor>,
    commands: Commands,
    ledgers: BTreeMap<&'static str, Ledger>,
    /// The value in the last response about each key.
    latest: BTreeMap<&'static str, Document>,
    responses: u64,
    situations: Situations,
}

#[derive(Default)]
struct Editor {
    session: Session,
    keys: BTreeMap<&'static str, View>,
}

/// An operation in progress.
pub(crate) struct Edit {
    key: &'static str,
    action: Action<Update>,
    effect: Effect,
}

impl Editors {
    /// Begins an operation, and enters its effect in the ledger.
    fn edit(&mut self, client: usize, key: &'static str, action: Action<Update>) -> Edit {
        let editor = &mut self.clients[client];
        let read = &editor.keys.entry(key).or_default().read;
        let cancelling = |cancels: Numbers| Effect { adds: None, cancels };

        let effect = match action {
            Action::Update(Update::Add(Part::Register, number)) => {
                Effect { adds: Some(number), ..cancelling(read.clone()) }
            }
            Action::Update(Update::Add(_, number)) => {
                Effect { adds: Some(number), ..Effect::default() }
            }
            Action::Update(Update::Remove(_, target)) => {
                cancelling(read.iter().copied().filter(|it| operand(*it) == target).collect())
            }
            Action::Update(Update::Clear(_)) | Action::Delete => cancelling(read.clone()),
            _ => Effect::default(),
        };
        self.ledgers.entry(key).or_default().begin(&effect);
        Edit { key, action, effect }
    }

    /// Checks the value of a response.
    fn check_value(
        &mut self,
        client: usize,
        edit: &Edit,
        value: Document,
    ) -> Result<(), Violation> {
        let key = edit.key;
        let wrong = |rule, reason| {
            Violation::new(rule, format!("client {client} sees {key} as {value}: {reason}"))
        };
        let view = self.clients[client].keys.entry(key).or_default();
        let ledger = self.ledgers.entry(key).or_default();
        ledger
            .respond(view, &edit.effect, value.numbers())
            .map_err(|reason| wrong(RULE, reason))?;
        value.check(self.part).map_err(|reason| wrong(RULE, reason))?;

        self.responses += 1;
        let previous = self.latest.entry(key).or_default();
        let is_sampled = self.responses.is_multiple_of(RESPONSES_PER_SAMPLE);
        if is_sampled {
            value.check_deltas(operand(self.responses)).map_err(|reason| wrong("delta", reason))?;
        }

        if (is_sampled || value.may_conflict_with(previous))
            && let Some(merged) = value.check_merge(key, previous)?
        {
            let [ours, they_removed] = value.difference(previous, &merged);
            let [theirs, we_removed] = previous.difference(&value, &merged);
            self.situations.add(ADDITIONS, u64::from(!ours.is_disjoint(&theirs)));

            let is_contested = !ours.is_disjoint(&they_removed) || !theirs.is_disjoint(&we_removed);
            self.situations.add(ADDITION_AND_REMOVAL, u64::from(is_contested));
        }
        *previous = value;
        Ok(())
    }
}

impl Dialogue for Editors {
    type Process = Store;
    type Operation = Edit;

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
    ) -> Result<Edit, Violation> {
        let Drawn { kind, key } = self.commands.draw(10, KEYS.len() as u64, cx);
        let key = KEYS[key as usize];
        let has_context = self.clients[client].session.has_context(key.as_bytes());
        let part = self.part;
        let next = self.ledgers.entry(key).or_default().next;

        // Without a read context most operations are rejected, so such a client mostly reads.
        let kind = if has_context || cx.choose(8) == 7 { kind } else { 0 };
        let action = match kind {
            0 | 1 => Action::Get,
            2 | 3 if part != Part::Register => {
                // Target the operand of a recent addition, which the client may not have read.
                let target = operand(next.saturating_sub(cx.choose(4)));
                Action::Update(Update::Remove(part, target))
            }
            4 if part != Part::Register => Action::Update(Update::Clear(part)),
            5 => Action::Delete,
            _ => Action::Update(Update::Add(part, next)),
        };
        Ok(self.edit(client, key, action))
    }

    fn request(&mut self, client: usize, id: RequestId, edit: &mut Edit) -> Request<Update> {
        let mut request = Request::get(id, edit.key);
        request.action = edit.action.clone();
        request.in_session(self.clients[client].session.clone())
    }

    fn answer(
        &mut self,
        client: usize,
        edit: &mut Edit,
        event: Event<Document, Update>,
        _: Time,
    ) -> Result<Answer, Violation> {
        let (value, session) = match event {
            Event::Done { value, session: Some(session), .. } => (value, session),
            // After the last fault the same token must succeed.
            Event::Refused { refusal: Refusal::SessionTooLarge { .. }, .. } => {
                self.situations.add("token at its limit", 1);
                return Ok(Answer::Refused(None));
            }
            Event::Refused { refusal: Refusal::Behind { .. }, .. } => {
                self.situations.add("node behind a session", 1);
                return Ok(Answer::Refused(None));
            }
            Event::Refused { refusal: Refusal::NoContext, .. }
                if !self.clients[client].session.has_context(edit.key.as_bytes()) =>
            {
                self.situations.add("read context missing", 1);
                return Ok(Answer::Hopeless);
            }
            Event::Refused { refusal: Refusal::Store(ValueTooLong { bytes_max }), .. }
                if bytes_max < CRDT_BYTES_MAX =>
            {
                self.situations.add("value at its limit", 1);
                return Ok(Answer::Hopeless);
            }
            Event::Refused { refusal, .. } => {
                return check_refusal(refusal).map(|()| Answer::Hopeless);
            }
            _ => {
                let detail = format!("a response without a token: {event:?}");
                return Err(Violation::new("answers", detail));
            }
        };
        self.clients[client].session = session;

        let ledger = self.ledgers.entry(edit.key).or_default();
        ledger.end(&edit.effect, End::Executed);
        self.situations.add(REMOVALS, u64::from(ledger.cancels_again(&edit.effect)));
        if edit.action == Action::Delete && value.is_some() {
            self.situations.add(SURVIVOR, 1);
        } else if edit.action == Action::Delete {
            self.situations.add("key deleted", 1);
            self.situations.add(DELETE_AND_UPDATE, u64::from(ledger.has_survivor()));
        }

        self.check_value(client, edit, value.unwrap_or_default()).map(|()| Answer::Done)
    }

    fn repetition(edit: &Edit) -> Repetition {
        if edit.action == Action::Get { Repetition::Harmless } else { Repetition::Never }
    }

    fn give_up(
        &mut self,
        _: usize,
        edit: Edit,
        is_in_doubt: bool,
        _: Time,
    ) -> Result<(), Violation> {
        let end = if is_in_doubt { End::Unknown } else { End::Failed };
        self.ledgers.entry(edit.key).or_default().end(&edit.effect, end);
        Ok(())
    }
}

impl Load for Editors {
    const KINDS: &[Kind] = &[Kind::Read, Kind::Write, Kind::Delete];

    fn is_ready(&self, client: usize, kind: Kind) -> bool {
        let key = KEYS[LOADED_KEY as usize];
        kind == Kind::Read || self.clients[client].session.has_context(key.as_bytes())
    }

    fn begin_load(
        &mut self,
        client: usize,
        kind: Kind,
        _: &mut WorkloadContext<'_, Store>,
    ) -> Result<Edit, Violation> {
        let key = KEYS[LOADED_KEY as usize];
        let next = self.ledgers.entry(key).or_default().next;
        let action = match kind {
            Kind::Read => Action::Get,
            Kind::Write => Action::Update(Update::Add(self.part, next)),
            Kind::Delete => Action::Delete,
        };
        Ok(self.edit(client, key, action))
    }

    fn lag(cx: &WorkloadContext<'_, Store>) -> Option<Obstacle> {
        super::lag(cx)
    }

    fn tombstones(replica: &Store) -> Vec<Bytes> {
        let keys = replica.store().iter().map(|(key, _)| key);
        keys.filter(|key| matches!(replica.value(key), Ok(None))).cloned().collect()
    }

    fn last_purge(replica: &Store) -> u64 {
        replica.store().purges().entered
    }
}
