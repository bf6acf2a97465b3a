//! Workload for the eventually consistent store: requests to any node, with any causal context seen
//! before.
//!
//! A request carries the key's newest context, an older one, none, or rarely that of another key,
//! which must be rejected. The context usually comes from another node, which may be ahead or
//! behind. Clients never retry, because the store guarantees a local response.
//!
//! Each response must match its request (see `replies`). A node's view of a key must never regress,
//! even after a crash, except for purged tombstones. [`Questions::late_answer`] checks the slowest
//! response after the run.

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use clocks::VectorClock;
use concord_harness::clients::{Answer, Dialogue, Kind, LOADED_KEY, Load, Repetition};
use concord_harness::commands::{Commands, Drawn};
use concord_harness::limits::lengthen;
use concord_harness::situations::Situations;
use consistency::eventual::invariants::InvariantChecker;
use consistency::eventual::{CausalContext, Event, EventualStore, Request, Versions};
use simulator::{Violation, WorkloadContext};
use transport::sorted::SortedMap;
use transport::{Bytes, NodeId, RequestId, Time};

use super::history::{Checked, Log};
use super::keys;
use super::replies::{check_refusal, check_reply};
use super::stale_read::StaleRead;

pub(super) const SIBLINGS: &str = "concurrent puts";
pub(super) const SURVIVOR: &str = "put survives a delete";

const KEYS: u64 = keys::KEYS.len() as u64;
/// The response time limit without pauses or slow disks: the current fsync and the next one, of at
/// most 2 ms each.
const ANSWER_MAX: Duration = Duration::from_micros(4_100);
/// How many lines of evidence a violation shows.
const EVIDENCE_MAX: usize = 40;

/// The requests of all clients, and the versions that the nodes showed.
pub(crate) struct Questions {
    ledger: Rc<RefCell<InvariantChecker>>,
    /// For each key every context that a node has shown, oldest first.
    contexts: Vec<Vec<CausalContext>>,
    /// The last context that each node showed of each key.
    shown: SortedMap<(NodeId, Bytes), VectorClock>,
    commands: Commands,
    next_value: u64,
    /// How many values were as long as the store allows.
    pub(super) full_values: u64,
    pub(super) situations: Situations,
    /// Requests and their answers. Only a violation puts them into words.
    log: Vec<Asked>,
    /// The same for the checkers.
    seen: Log,
    /// The longest time that an answer took, and its place in the log.
    slowest: Option<(Duration, usize)>,
}

struct Asked {
    key: u64,
    node: NodeId,
    request: Request,
    at: Time,
    /// `None` when the node crashed before.
    answer: Option<(Duration, Event)>,
}

impl fmt::Display for Asked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, request, .. } = self;
        let Some((took, event)) = &self.answer else {
            return write!(f, "{node} was asked {request:?} and crashed");
        };
        let ms = self.at.as_nanos() / 1_000_000;
        write!(f, "at {ms} ms {node} was asked {request:?} and answered after {took:?}: {event:?}")
    }
}

/// A request under way.
pub(crate) struct Open {
    key: u64,
    request: Request,
    node: NodeId,
    asked_at: Time,
    /// Its place in the histories.
    place: usize,
}

impl Questions {
    pub(super) fn new(ledger: Rc<RefCell<InvariantChecker>>) -> Self {
        Self {
            ledger,
            contexts: (0..KEYS).map(|_| Vec::new()).collect(),
            shown: SortedMap::new(),
            commands: Commands::default(),
            next_value: 0,
            full_values: 0,
            situations: Situations::default(),
            log: Vec::new(),
            seen: Log::default(),
            slowest: None,
        }
    }

    /// Checks by latency that the store responds locally: within two fsyncs, even in a partition.
    /// Applies only to a run without pauses, slow steps or slow disks.
    pub(super) fn late_answer(&self) -> Option<Violation> {
        let (took, place) = self.slowest?;
        let request = self.log.get(place)?;
        (took > ANSWER_MAX).then(|| {
            let detail =
                format!("an answer took {took:?}, with no pause and no slow disk: {request}");
            Violation::new("availability", detail)
        })
    }

    /// The verdict of the checkers on the answers, key by key.
    pub(super) fn checked(&self) -> Checked {
        self.seen.check(KEYS)
    }

    /// The operations which show that the store is not linearizable, if this run has any.
    pub(super) fn stale_read(&self) -> Option<StaleRead> {
        self.seen.stale_read()
    }

    /// The requests and answers about the keys that `detail` names.
    pub(super) fn evidence(&self, detail: &str) -> Vec<String> {
        let is_named = |asked: &&Asked| detail.contains(&format!("k{}", asked.key));
        let asked: Vec<&Asked> = self.log.iter().filter(is_named).collect();
        let from = asked.len().saturating_sub(EVIDENCE_MAX);
        asked[from..].iter().map(ToString::to_string).collect()
    }

    fn open(&mut self, kind: Kind, number: u64, context: CausalContext) -> Open {
        let key = Bytes::from(keys::KEYS[number as usize]);
        let id = RequestId::default();
        let request = match kind {
            Kind::Read => Request::Get { id, key },
            Kind::Write => {
                // Every value is written once.
                self.next_value += 1;
                let text = format!("v{}", self.next_value);
                let text = lengthen(text, self.next_value, &mut self.full_values);
                Request::Put { id, key, value: Bytes::from(text.as_str()), context }
            }
            Kind::Delete => Request::Delete { id, key, context },
        };
        Open { key: number, request, node: NodeId::default(), asked_at: Time::ZERO, place: 0 }
    }

    fn count_conflicts(&mut self, request: &Request, siblings: usize) {
        match request {
            Request::Put { .. } if siblings > 1 => self.situations.add(SIBLINGS, 1),
            Request::Delete { context, .. } if siblings > 0 && !context.is_empty() => {
                self.situations.add(SURVIVOR, 1);
            }
            _ => {}
        }
    }

    /// The newest context that a node has shown of the key, an older one, or none.
    fn draw_context(&self, key: u64, cx: &mut WorkloadContext<'_, EventualStore>) -> CausalContext {
        // A client mixes up its keys.
        let key = if cx.choose(32) == 31 { cx.choose(KEYS) } else { key };
        let place = usize::try_from(key).unwrap_or(0);
        let known = self.contexts.get(place).map_or(&[][..], Vec::as_slice);
        let age = match cx.choose(8) {
            0..=4 => 0,
            5 | 6 => cx.choose(known.len() as u64),
            _ => return CausalContext::default(),
        };
        let age = usize::try_from(age).unwrap_or(0);
        known.iter().rev().nth(age).cloned().unwrap_or_default()
    }

    /// A node never shows less than it has shown before.
    fn check_shown(&mut self, open: &Open, versions: &Versions) -> Result<(), Violation> {
        let place = (open.node, open.request.key().clone());
        let now = versions.context().clone();
        let Some(before) = self.shown.insert(place, now.clone()) else {
            return Ok(());
        };
        let ledger = self.ledger.borrow();
        let purged = ledger.purged(open.request.key());
        let is_explained = |(slot, shown): (usize, u64)| {
            shown <= now.get(slot).max(purged.map_or(0, |purged| purged.get(slot)))
        };
        if before.iter().all(is_explained) {
            return Ok(());
        }
        let (node, key) = (open.node, open.request.key());
        let detail = format!("{node} showed {now} of {key:?} after it had shown {before}");
        Err(Violation::new("shown-stays", detail))
    }

    fn note(&mut self, open: &Open, answer: Option<(Duration, Event)>) {
        let took = answer.as_ref().map(|(took, _)| *took);
        if took > self.slowest.map(|(most, _)| most) {
            self.slowest = took.map(|took| (took, self.log.len()));
        }
        self.log.push(Asked {
            key: open.key,
            node: open.node,
            request: open.request.clone(),
            at: open.asked_at,
            answer,
        });
    }
}

impl Dialogue for Questions {
    type Process = EventualStore;
    type Operation = Open;

    const TIMEOUT: Option<Duration> = None;
    /// The time for the replicas to become equal. After a slow response, an exchange can occupy a
    /// replica for 16 intervals of up to 200 ms, and a replica may need more than one.
    const SETTLING: Option<Duration> = Some(Duration::from_secs(9));

    fn operations_after_heal(_: usize) -> u64 {
        1
    }

    fn begin(
        &mut self,
        _: usize,
        _: u64,
        cx: &mut WorkloadContext<'_, EventualStore>,
    ) -> Result<Open, Violation> {
        let Drawn { kind, key } = self.commands.draw(10, KEYS, cx);
        let (kind, context) = match kind {
            0..=3 => (Kind::Read, CausalContext::default()),
            4..=7 => (Kind::Write, self.draw_context(key, cx)),
            _ => (Kind::Delete, self.draw_context(key, cx)),
        };
        Ok(self.open(kind, key, context))
    }

    fn request(&mut self, _: usize, name: RequestId, open: &mut Open) -> Request {
        let (Request::Get { id, .. } | Request::Put { id, .. } | Request::Delete { id, .. }) =
            &mut open.request;
        *id = name;
        open.request.clone()
    }

    fn asked(&mut self, node: NodeId, open: &mut Open, now: Time) {
        (open.node, open.asked_at) = (node, now);
        self.ledger.borrow_mut().asked(&open.request);
        open.place = self.seen.asked(open.key, node, &open.request, now.as_nanos());
    }

    fn answer(
        &mut self,
        _: usize,
        open: &mut Open,
        event: Event,
        now: Time,
    ) -> Result<Answer, Violation> {
        self.note(open, Some((now.since(open.asked_at), event.clone())));
        self.ledger.borrow_mut().answered(&open.request, &event);
        let reply = match event {
            Event::Done { reply, .. } => reply,
            Event::Refused { refusal, .. } => {
                self.seen.refused(open.place, now.as_nanos());
                check_refusal(&open.request, &refusal)?;
                return Ok(Answer::Hopeless);
            }
            Event::LimitsDiffer { .. } | Event::DiskLost { .. } => {
                let detail = format!("no limit differs and no disk was lost, but: {event:?}");
                return Err(Violation::new("answers", detail));
            }
        };
        self.seen.done(open.place, &reply, now.as_nanos());
        if self.ledger.borrow().purged(open.request.key()).is_some() {
            self.seen.purged(open.place);
        }
        check_reply(&open.request, &reply)?;
        self.check_shown(open, reply.versions())?;
        self.count_conflicts(&open.request, reply.versions().siblings().len());
        let place = usize::try_from(open.key).unwrap_or(0);
        if let Some(contexts) = self.contexts.get_mut(place) {
            contexts.push(reply.context());
        }
        Ok(Answer::Done)
    }

    fn repetition(_: &Open) -> Repetition {
        Repetition::Never
    }

    fn give_up(
        &mut self,
        _: usize,
        open: Open,
        is_in_doubt: bool,
        _: Time,
    ) -> Result<(), Violation> {
        if is_in_doubt {
            self.note(&open, None);
        }
        Ok(())
    }

    fn back_off(
        &self,
        _: &mut NodeId,
        _: Option<NodeId>,
        _: &mut WorkloadContext<'_, EventualStore>,
    ) -> Option<Duration> {
        None
    }
}

impl Load for Questions {
    const KINDS: &[Kind] = &[Kind::Read, Kind::Write, Kind::Delete];

    fn begin_load(
        &mut self,
        _: usize,
        kind: Kind,
        _: &mut WorkloadContext<'_, EventualStore>,
    ) -> Result<Open, Violation> {
        let newest = self.contexts[LOADED_KEY as usize].last().cloned();
        Ok(self.open(kind, LOADED_KEY, newest.unwrap_or_default()))
    }

    fn lag(cx: &WorkloadContext<'_, EventualStore>) -> Option<String> {
        let replicas = cx.nodes().filter_map(|node| cx.process(node));
        keys::difference(replicas, |store| store, keys::state)
    }

    fn purgeable(cx: &WorkloadContext<'_, EventualStore>) -> Option<&'static str> {
        keys::unloaded().find(|key| {
            let mut held = cx.nodes().map(|node| cx.process(node)?.versions(key.as_bytes()));
            let first = held.next().flatten();
            first.is_some_and(Versions::is_tombstone) && held.all(|other| other == first)
        })
    }
}
