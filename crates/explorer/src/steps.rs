//! Memoized node steps. A process is deterministic, so each local step is executed once, however
//! many global states contain it.
//!
//! 1. A nondeterministic choice among few values is enumerated. A choice among many is treated as a
//!    timeout, which can fire at any time, so only its first value is tried. If its last value
//!    would change a message, event or record, the choice is reported as untried.
//! 2. A step can also follow a pause. That outcome is dropped if the pause has no effect.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasherDefault, Hasher};
use std::ops::Range;
use std::rc::Rc;

use transport::{Envelope, Input, NodeId, Time};

use crate::choices::Tape;
use crate::interner::Interner;
use crate::local::{Disks, LocalState, Output};
use crate::{Clients, Explorable, ExploreError};

/// A choice among more values than this is treated as a timeout.
const CHOICES_MAX: u64 = 64;

/// The maximum number of outcomes of one step. Further choices are reported as untried.
const OUTCOMES_MAX: usize = 1024;

/// The next input of a node.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum StepInput {
    /// The message with this number.
    Message(u32),
    /// The request with this number.
    Request(u32),
    Wake,
    Sync,
    /// A crash that loses this many records, followed by recovery.
    Reboot(u32),
}

impl StepInput {
    const fn code(self) -> u32 {
        match self {
            Self::Message(number) => number << 2,
            Self::Request(number) => number << 2 | 1,
            Self::Reboot(lost) => lost << 2 | 2,
            Self::Wake => 3,
            Self::Sync => 7,
        }
    }
}

/// The result of a step, as interned IDs. Its lists are ranges of [`Steps::lists`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Outcome {
    /// The index of the node.
    pub(crate) place: u16,
    pub(crate) local: u32,
    /// Whether a pause preceded the step.
    pub(crate) is_late: bool,
    /// The process's choices, as an ID in [`Steps::scripts`].
    script: u32,
    start: u32,
    middle: u32,
    end: u32,
}

impl Outcome {
    /// Whether the step sent no message and emitted no event.
    pub(crate) const fn is_silent(&self) -> bool {
        self.start == self.end
    }
}

/// The initial setup of the cluster.
pub(crate) struct Setup<P: Explorable> {
    pub(crate) ids: Vec<NodeId>,
    pub(crate) configs: Vec<P::Config>,
    /// The initial records of each node.
    pub(crate) records: Vec<Vec<P::Record>>,
    pub(crate) disks: Disks,
    /// Which nodes may crash, and which may time out.
    pub(crate) can_crash: Vec<bool>,
    pub(crate) can_wake: Vec<bool>,
    /// Whether a node can pause.
    pub(crate) pauses: bool,
}

impl<P: Explorable> Setup<P> {
    /// How the disk of this node works. Without a crash, a slow disk would only delay messages.
    fn disks_of(&self, place: usize) -> Disks {
        let Disks { sync_at_once, keep_records } = self.disks;
        let can_crash = self.can_crash[place];
        Disks { sync_at_once: sync_at_once || !can_crash, keep_records: keep_records && can_crash }
    }
}

/// The memo tables of node steps and client transitions.
pub(crate) struct Steps<P: Explorable, C> {
    pub(crate) setup: Rc<Setup<P>>,
    pub(crate) locals: Interner<LocalState<P>>,
    pub(crate) messages: Interner<Envelope<P::Message>>,
    /// The source and target node index of each message.
    pub(crate) links: Vec<(u16, u16)>,
    pub(crate) requests: Interner<P::Request>,
    pub(crate) events: Interner<(NodeId, P::Event)>,
    pub(crate) clients: Interner<C>,
    /// The enabled requests of each client state: node index and request ID.
    offers: Vec<Option<Vec<(u16, u32)>>>,
    /// The clients after a request or an event.
    changes: Table<u32>,
    /// Where the outcomes of each step are.
    taken: Table<(u32, u32)>,
    pub(crate) outcomes: Vec<Outcome>,
    scripts: Interner<Vec<u64>>,
    lists: Vec<u32>,
    /// Choices that were not enumerated: the node index, and the number of alternatives.
    pub(crate) untried: BTreeSet<(usize, u64)>,
}

/// A memo table, keyed by state ID and input ID.
type Table<T> = HashMap<u64, T, BuildHasherDefault<Spread>>;

const fn key(state: u32, change: u32) -> u64 {
    (state as u64) << 32 | change as u64
}

#[derive(Clone, Copy, Debug)]
enum Change {
    Asked(u32),
    Heard(u32),
}

impl Change {
    const fn code(self) -> u32 {
        match self {
            Self::Asked(offer) => offer << 1,
            Self::Heard(event) => event << 1 | 1,
        }
    }
}

impl<P: Explorable, C: Clients<P>> Steps<P, C> {
    pub(crate) fn new(setup: Rc<Setup<P>>) -> Self {
        let mut scripts = Interner::new();
        scripts.number(Vec::new());
        Self {
            setup,
            locals: Interner::new(),
            messages: Interner::new(),
            links: Vec::new(),
            requests: Interner::new(),
            events: Interner::new(),
            clients: Interner::new(),
            offers: Vec::new(),
            changes: Table::default(),
            taken: Table::default(),
            outcomes: Vec::new(),
            scripts,
            lists: Vec::new(),
            untried: BTreeSet::new(),
        }
    }

    /// The outcomes of a node's first step.
    pub(crate) fn start(&mut self, place: usize) -> Result<Range<u32>, ExploreError> {
        let start = self.outcomes.len() as u32;
        self.branch(place, None, |steps, tape| {
            let (Setup { ids, configs, records, .. }, disks) =
                (&*steps.setup, steps.setup.disks_of(place));
            let mut local = LocalState::new(ids[place], &configs[place], &records[place], disks)?;
            let output = local.step(Input::Start, disks, tape)?;
            Ok((local, output))
        })?;
        Ok(start..self.outcomes.len() as u32)
    }

    /// The outcomes of an input to the node with index `place` in the local state `local`.
    pub(crate) fn take(
        &mut self,
        place: usize,
        local: u32,
        cue: StepInput,
    ) -> Result<Range<u32>, ExploreError> {
        let key = key(local, cue.code());
        if let Some((start, end)) = self.taken.get(&key) {
            return Ok(*start..*end);
        }
        let start = self.outcomes.len() as u32;
        self.branch(place, None, |steps, tape| steps.step(place, local, cue, None, tape))?;
        // A timeout already advances the clock.
        let later = self.locals[local].later();
        if let Some(later) = later.filter(|_| self.setup.pauses && cue != StepInput::Wake) {
            let prompt = start as usize..self.outcomes.len();
            self.branch(place, Some(prompt), |steps, tape| {
                steps.step(place, local, cue, Some(later), tape)
            })?;
        }
        let end = self.outcomes.len() as u32;
        self.taken.insert(key, (start, end));
        Ok(start..end)
    }

    /// Takes a step once for each choice of the process. `prompt` has the outcomes without a pause,
    /// if this step is late.
    fn branch(
        &mut self,
        place: usize,
        prompt: Option<Range<usize>>,
        take: impl Fn(&Self, &mut Tape) -> Result<(LocalState<P>, Output<P>), ExploreError>,
    ) -> Result<(), ExploreError> {
        let (mut scripts, mut tried) = (vec![Vec::new()], 0);
        while let Some(script) = scripts.pop() {
            let (known, mut tape) = (script.len(), Tape::new(script));
            let (local, output) = take(self, &mut tape)?;
            tried += 1;
            for at in known..tape.drawn.len() {
                let choices = tape.drawn[at];
                let room = OUTCOMES_MAX.saturating_sub(tried + scripts.len()) as u64;
                if choices <= CHOICES_MAX.min(room) {
                    scripts.extend((1..choices).map(|choice| tape.branch(at, choice)));
                    continue;
                }
                let (other, shown) = take(self, &mut Tape::new(tape.branch(at, choices - 1)))?;
                if choices <= CHOICES_MAX || shown != output || !local.has_written_as(&other) {
                    self.untried.insert((place, choices));
                }
            }
            self.note(place, prompt.as_ref(), local, output, tape.into_script());
        }
        Ok(())
    }

    /// The node after this step. `later` is the time of a step after a long pause.
    fn step(
        &self,
        place: usize,
        local: u32,
        cue: StepInput,
        later: Option<Time>,
        tape: &mut Tape,
    ) -> Result<(LocalState<P>, Output<P>), ExploreError> {
        let (configs, disks) = (&self.setup.configs, self.setup.disks_of(place));
        let before = &self.locals[local];
        let mut after = match cue {
            StepInput::Reboot(lost) => before.reboot(&configs[place], lost as usize)?,
            _ => before.clone(),
        };
        if let Some(later) = later {
            after.set_clock(later);
        }
        let output = match cue {
            StepInput::Message(number) => {
                let Envelope { source: from, message, .. } = self.messages[number].clone();
                after.step(Input::Message { from, message }, disks, tape)
            }
            StepInput::Request(number) => {
                let request = self.requests[number].clone();
                after.step(Input::Request(request), disks, tape)
            }
            StepInput::Reboot(_) => after.step(Input::Start, disks, tape),
            StepInput::Wake => after.wake(disks, tape),
            StepInput::Sync => after.sync(disks, tape),
        }?;
        Ok((after, output))
    }

    /// Adds an outcome, unless its pause made no difference.
    fn note(
        &mut self,
        place: usize,
        prompt: Option<&Range<usize>>,
        local: LocalState<P>,
        output: Output<P>,
        script: Vec<u64>,
    ) {
        let source = self.setup.ids[place];
        let start = self.lists.len();
        for (target, message) in output.sent {
            // A message to an unknown node is dropped.
            let Some(to) = self.setup.ids.iter().position(|id| *id == target) else {
                continue;
            };
            let number = self.messages.number(Envelope { source, target, message });
            if self.links.len() < self.messages.len() {
                self.links.push((place as u16, to as u16));
            }
            self.lists.push(number);
        }
        let middle = self.lists.len();
        for event in output.heard {
            let number = self.events.number((source, event));
            self.lists.push(number);
        }
        let (sent, heard) = self.lists[start..].split_at(middle - start);
        let is_known = |outcome: &Outcome| {
            self.sent(*outcome) == sent
                && self.heard(*outcome) == heard
                && self.locals[outcome.local].is_but_for_its_clock(&local)
        };
        if prompt.is_some_and(|range| self.outcomes[range.clone()].iter().any(is_known)) {
            self.lists.truncate(start);
            return;
        }
        self.outcomes.push(Outcome {
            place: place as u16,
            local: self.locals.number(local),
            is_late: prompt.is_some(),
            script: self.scripts.number(script),
            start: start as u32,
            middle: middle as u32,
            end: self.lists.len() as u32,
        });
    }

    /// The process's choices in this step. Any further choices were 0.
    pub(crate) fn choices(&self, outcome: Outcome) -> &[u64] {
        &self.scripts[outcome.script]
    }

    /// The messages that the step sent.
    pub(crate) fn sent(&self, outcome: Outcome) -> &[u32] {
        &self.lists[outcome.start as usize..outcome.middle as usize]
    }

    /// The events that the step emitted.
    pub(crate) fn heard(&self, outcome: Outcome) -> &[u32] {
        &self.lists[outcome.middle as usize..outcome.end as usize]
    }

    /// The enabled requests of this client state: node index and request ID.
    pub(crate) fn offers(&mut self, clients: u32) -> &[(u16, u32)] {
        if self.offers.len() < self.clients.len() {
            self.offers.resize(self.clients.len(), None);
        }
        let (all, requests, ids) = (&self.clients, &mut self.requests, &self.setup.ids);
        self.offers[clients as usize].get_or_insert_with(|| {
            let offers = all[clients].offers().into_iter();
            let known = offers.map(|(node, request)| {
                let place = ids.iter().position(|id| *id == node);
                // A request to an unknown node is never delivered.
                let place = place.map_or(u16::MAX, |place| place as u16);
                (place, requests.number(request))
            });
            known.collect()
        })
    }

    /// The client state after the enabled request with index `offer` is issued.
    pub(crate) fn asked(&mut self, clients: u32, offer: usize) -> u32 {
        self.change(clients, Change::Asked(offer as u32))
    }

    /// The clients after the events of a step.
    pub(crate) fn after_events(&mut self, mut clients: u32, outcome: Outcome) -> u32 {
        for place in outcome.middle..outcome.end {
            let event = self.lists[place as usize];
            clients = self.change(clients, Change::Heard(event));
        }
        clients
    }

    fn change(&mut self, clients: u32, change: Change) -> u32 {
        let key = key(clients, change.code());
        if let Some(after) = self.changes.get(&key) {
            return *after;
        }
        let mut after = self.clients[clients].clone();
        match change {
            Change::Asked(offer) => after.asked(offer as usize),
            Change::Heard(event) => {
                let (node, event) = &self.events[event];
                after.heard(*node, event);
            }
        }
        let after = self.clients.number(after);
        self.changes.insert(key, after);
        after
    }
}

/// A multiplicative hasher for one integer.
#[derive(Debug, Default)]
pub(crate) struct Spread(u64);

impl Hasher for Spread {
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u64(u64::from(*byte));
        }
    }

    fn write_u64(&mut self, number: u64) {
        let word = (self.0 ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.0 = word ^ (word >> 32);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
