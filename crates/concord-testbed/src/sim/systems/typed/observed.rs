//! Sets, multi-value registers and maps in sessions: clients add, remove, clear and delete at any
//! node, based on what they last read.
//!
//! `ledger.rs` checks every response and the final values: an operation cancels exactly what its
//! client has read.

use std::collections::BTreeMap;
use std::time::Duration;

use consistency::eventual::typed::{Action, Config, CrdtStore, Event, Refusal, Request, Session};
use serde::{Deserialize, Serialize};
use simulator::{Outcome, Violation, WorkloadContext};
use transport::{Choose, NodeId, RequestId, Time};

use super::document::{Document, Part, Update};
use super::ledger::{Effect, End, Knowledge, Ledger, Numbers};
use super::{Causal, Convergence, KEYS, SEEDS, SETTLING, causal, check_refusal};
use crate::error::TestbedError;
use crate::sim::case::Case;
use crate::sim::clients::{Answer, Clients, Dialogue, Repetition};
use crate::sim::commands::{Commands, Drawn};
use crate::sim::limits::pick;
use crate::sim::situations::Situations;
use crate::sim::system::{About, SeedRun, System};

const RULE: &str = "observed-removal";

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
        about("map", "observed-remove maps of counters in the eventual store, with session tokens"),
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

/// The limits of its nodes.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    sessions: causal::Limits,
    session_contexts_max: usize,
}

impl<const INDEX: usize> System for Observed<INDEX> {
    type Process = Store;
    type Limits = Limits;
    type Clients = Clients<Editors>;
    type Invariants = Convergence<Document>;

    const ABOUT: About = CAMPAIGNS[INDEX].1;
    const SEEDS: u64 = SEEDS;

    fn limits(choices: &mut impl Choose) -> Limits {
        let sessions = Causal::limits(choices);
        Limits { sessions, session_contexts_max: pick(choices, [64, 64, 2]) }
    }

    fn config(limits: &Limits, id: NodeId, nodes: &[NodeId]) -> Result<Config, TestbedError> {
        let config = Causal::config(&limits.sessions, id, nodes)?;
        Ok(config.session_contexts_max(limits.session_contexts_max))
    }

    fn players(case: &Case, _: &Limits) -> (Self::Clients, Self::Invariants) {
        let editors = Editors {
            part: CAMPAIGNS[INDEX].0,
            clients: (0..case.clients).map(|_| Editor::default()).collect(),
            commands: Commands::default(),
            ledgers: BTreeMap::new(),
            situations: Situations::default(),
        };
        (Clients::new(case, Self::CHAOS, editors), Convergence::default())
    }

    fn verdict(mut outcome: Outcome, clients: Self::Clients, end: Self::Invariants) -> SeedRun {
        let (tally, Editors { mut ledgers, situations, .. }) = clients.finish();
        for (key, document) in end.values.into_iter().flatten() {
            let ledger = ledgers.entry(key).or_default();
            if let Err(why) = numbers(&document).and_then(|shown| ledger.check_final(&shown)) {
                let detail = format!("{key} ends as {document}: {why}");
                outcome.violation.get_or_insert(Violation::new(RULE, detail));
            }
        }
        let evidence = Vec::new();
        SeedRun {
            outcome,
            tally,
            situations,
            evidence,
            history: None,
            given_up: None,
            diagram: None,
        }
    }
}

fn numbers(document: &Document) -> Result<Numbers, String> {
    document.numbers().ok_or_else(|| "a counter is no sum of distinct additions".to_owned())
}

/// All clients, and the operations on each key.
pub(crate) struct Editors {
    part: Part,
    clients: Vec<Editor>,
    commands: Commands,
    ledgers: BTreeMap<&'static str, Ledger>,
    situations: Situations,
}

#[derive(Default)]
struct Editor {
    session: Session,
    keys: BTreeMap<&'static str, Knowledge>,
}

/// An operation in progress.
pub(crate) struct Edit {
    key: &'static str,
    action: Action<Update>,
    effect: Effect,
}

impl Dialogue for Editors {
    type Process = Store;
    type Operation = Edit;

    const TIMEOUT: Option<Duration> = None;
    const SETTLING: Option<Duration> = Some(SETTLING);

    fn operations_after_heal(_: usize) -> u64 {
        3
    }

    fn begin(
        &mut self,
        client: usize,
        _: u64,
        cx: &mut WorkloadContext<'_, Store>,
    ) -> Result<Edit, Violation> {
        let Drawn { kind, key } = self.commands.draw(10, KEYS.len() as u64, cx);
        let key = KEYS[key as usize];
        let (part, editor) = (self.part, &mut self.clients[client]);
        let ledger = self.ledgers.entry(key).or_default();
        let has_context = editor.session.has_context(key.as_bytes());
        let read = &editor.keys.entry(key).or_default().read;

        // A recent addition, which the client may or may not have read.
        let target = ledger.next.saturating_sub(1 + cx.choose(6));
        let cancelling = |cancels| Effect { adds: None, cancels, is_blind: !has_context };
        // A blind operation weakens the check, so a client without a context mostly reads.
        let kind = if has_context || cx.choose(8) == 7 { kind } else { 0 };
        let (action, effect) = match (kind, part.remove(target), part.clear()) {
            (0 | 1, ..) => (Action::Get, Effect::default()),
            (2 | 3, Some(remove), _) => {
                let selected = read.iter().filter(|it| part.are_removed_together(**it, target));
                (Action::Update(remove), cancelling(selected.copied().collect()))
            }
            (4, _, Some(clear)) => (Action::Update(clear), cancelling(read.clone())),
            // Only a context shows that the cluster version with resets is in force.
            (5, ..) if has_context => (Action::Delete, cancelling(read.clone())),
            _ => {
                let replaces = part == Part::Register;
                let effect = if replaces { cancelling(read.clone()) } else { Effect::default() };
                (
                    Action::Update(part.add(ledger.next)),
                    Effect { adds: Some(ledger.next), ..effect },
                )
            }
        };
        ledger.begin(&effect);
        Ok(Edit { key, action, effect })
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
            Event::Refused { refusal, .. } => {
                return check_refusal(refusal).map(|()| Answer::Hopeless);
            }
            _ => {
                let detail = format!("a response without a token: {event:?}");
                return Err(Violation::new("answers", detail));
            }
        };
        if edit.action == Action::Delete {
            let outcome = if value.is_some() { "update survives a delete" } else { "key deleted" };
            self.situations.add(outcome, 1);
        }

        let editor = &mut self.clients[client];
        editor.session = session;
        let known = editor.keys.entry(edit.key).or_default();
        let ledger = self.ledgers.entry(edit.key).or_default();
        ledger.end(&edit.effect, End::Executed);

        let document = value.unwrap_or_default();
        let checked =
            numbers(&document).and_then(|shown| ledger.respond(known, &edit.effect, shown));
        checked.map(|()| Answer::Done).map_err(|why| {
            Violation::new(RULE, format!("client {client} sees {} as {document}: {why}", edit.key))
        })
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
