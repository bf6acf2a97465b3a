//! Memoized node steps. A process is deterministic, so each local step is executed once, however
//! many global states contain it.
//!
//! 1. A nondeterministic choice among few values is enumerated. Of many values, only the first is
//!    tried, and the choice is reported as untried. The exception is a randomized timeout, because
//!    timers can already fire at any time. A call of `choose` counts as one if its last value
//!    changes the deadline in some step, and never a message, event or record. It need not change
//!    the deadline in every step, because an earlier timer can hide it.
//! 2. A step can also follow a *pause*, which advances the node's clock. That outcome is dropped if
//!    the pause has no effect.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasherDefault, Hasher};
use std::ops::Range;
use std::rc::Rc;

use transport::network::Envelope;
use transport::{Input, NodeId, Time};

use crate::choices::{Draw, Tape};
use crate::interner::Interner;
use crate::local::{Disks, LocalState, Output, Stepped};
use crate::{Clients, Explorable, ExploreError};

/// A choice among more values than this is not enumerated.
pub(crate) const CHOICES_MAX: u64 = 64;

/// The maximum number of outcomes of one step. Further choices are reported as untried.
const OUTCOMES_MAX: usize = 1024;

/// The next input of a node.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum StepInput {
    /// The message with this ID.
    Message(u32),
    /// The request with this ID.
    Request(u32),
    Wake,
    Sync,
    /// A crash that loses this many records, followed by recovery.
    Reboot(u32),
}

impl StepInput {
    const fn code(self) -> u32 {
        match self {
            Self::Message(id) => id << 2,
            Self::Request(id) => id << 2 | 1,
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
    pub(crate) node_index: u16,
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
    /// Which nodes may crash.
    pub(crate) can_crash: Vec<bool>,
    /// Whether the budgets allow a pause, and a crash.
    pub(crate) pauses: bool,
    pub(crate) crashes: bool,
}

/// The memo tables of node steps and client transitions.
pub(crate) struct Steps<P: Explorable, C> {
    pub(crate) setup: Rc<Setup<P>>,
    has_slow_disks: bool,
    pub(crate) locals: Interner<LocalState<P>>,
    pub(crate) messages: Interner<Envelope<P::Message>>,
    /// The source and target node index of each message.
    pub(crate) links: Vec<(u16, u16)>,
    pub(crate) requests: Interner<P::Request>,
    pub(crate) events: Interner<(NodeId, P::Event)>,
    pub(crate) clients: Interner<C>,
    /// The enabled requests of each client state: node index and request ID.
    offers: Vec<Option<Vec<(u16, u32)>>>,
    /// The memoized client state after each request or event.
    changes: Table<u32>,
    /// The range of `outcomes` for each memoized step.
    outcome_ranges: Table<(u32, u32)>,
    pub(crate) outcomes: Vec<Outcome>,
    scripts: Interner<Vec<u64>>,
    lists: Vec<u32>,
    /// Choices that were not enumerated, with the node index.
    pub(crate) untried: BTreeSet<(usize, Draw)>,
    /// Large choices without a visible effect in some step, with the node index. They are untried
    /// too, unless they are among the `timeouts`.
    hidden: BTreeSet<(usize, Draw)>,
    /// Large choices that have changed a deadline.
    timeouts: BTreeSet<Draw>,
    /// The first unknown node for which the clients had a request.
    pub(crate) unknown_target: Option<NodeId>,
    /// Whether any node has a record.
    pub(crate) has_record: bool,
    /// Whether any step has panicked.
    pub(crate) has_panic: bool,
    /// The sender and target of the first message to an unknown node.
    pub(crate) misaddressed: Option<(NodeId, NodeId)>,
}

/// A memo table, keyed by state ID and input ID.
type Table<T> = HashMap<u64, T, BuildHasherDefault<IntHasher>>;

const fn key(state: u32, change: u32) -> u64 {
    (state as u64) << 32 | change as u64
}

#[derive(Clone, Copy, Debug)]
enum Change {
    Issued(u32),
    Emitted(u32),
}

impl Change {
    const fn code(self) -> u32 {
        match self {
            Self::Issued(offer) => offer << 1,
            Self::Emitted(event) => event << 1 | 1,
        }
    }
}

impl<P: Explorable, C: Clients<P>> Steps<P, C> {
    pub(crate) fn new(setup: Rc<Setup<P>>, has_slow_disks: bool) -> Self {
        let mut scripts = Interner::new();
        scripts.intern(Vec::new());
        Self {
            setup,
            has_slow_disks,
            locals: Interner::new(),
            messages: Interner::new(),
            links: Vec::new(),
            requests: Interner::new(),
            events: Interner::new(),
            clients: Interner::new(),
            offers: Vec::new(),
            changes: Table::default(),
            outcome_ranges: Table::default(),
            outcomes: Vec::new(),
            scripts,
            lists: Vec::new(),
            untried: BTreeSet::new(),
            hidden: BTreeSet::new(),
            timeouts: BTreeSet::new(),
            unknown_target: None,
            has_record: false,
            has_panic: false,
            misaddressed: None,
        }
    }

    /// The disk model of this node. If only other nodes may crash, its disk is fast.
    fn disks_of(&self, node_index: usize) -> Disks {
        let can_crash = self.setup.can_crash[node_index];
        Disks {
            instant_fsync: !self.has_slow_disks || !can_crash,
            keep_records: self.setup.crashes && can_crash,
        }
    }

    /// The outcomes of a node's first step.
    pub(crate) fn start(&mut self, node_index: usize) -> Result<Range<u32>, ExploreError> {
        let start = self.outcomes.len() as u32;
        self.branch(node_index, None, |steps, tape| {
            let (Setup { ids, configs, records, .. }, disks) =
                (&*steps.setup, steps.disks_of(node_index));
            let initial = LocalState::new(
                ids[node_index],
                &configs[node_index],
                &records[node_index],
                disks,
            )?;
            initial.guard(|| {
                let mut local = initial.clone();
                let output = local.step(Input::Start, disks, tape)?;
                Ok((local, output))
            })
        })?;
        Ok(start..self.outcomes.len() as u32)
    }

    /// The outcomes of an input to the node with index `node_index` in the local state `local`.
    pub(crate) fn outcomes_of(
        &mut self,
        node_index: usize,
        local: u32,
        input: StepInput,
    ) -> Result<Range<u32>, ExploreError> {
        let key = key(local, input.code());
        if let Some((start, end)) = self.outcome_ranges.get(&key) {
            return Ok(*start..*end);
        }

        let start = self.outcomes.len() as u32;
        self.branch(node_index, None, |steps, tape| {
            steps.locals[local].guard(|| steps.step(node_index, local, input, None, tape))
        })?;

        // A timeout already advances the clock.
        let later = self.locals[local].later();
        if let Some(later) = later.filter(|_| self.setup.pauses && input != StepInput::Wake) {
            let unpaused = start as usize..self.outcomes.len();
            self.branch(node_index, Some(unpaused), |steps, tape| {
                steps.locals[local]
                    .guard(|| steps.step(node_index, local, input, Some(later), tape))
            })?;
        }

        let end = self.outcomes.len() as u32;
        self.outcome_ranges.insert(key, (start, end));
        Ok(start..end)
    }

    /// Executes a step once for each choice of the process. If a pause precedes the step,
    /// `unpaused` is the range of its outcomes without the pause.
    fn branch(
        &mut self,
        node_index: usize,
        unpaused: Option<Range<usize>>,
        execute: impl Fn(&Self, &mut Tape) -> Stepped<P>,
    ) -> Result<(), ExploreError> {
        let (mut scripts, mut tried) = (vec![Vec::new()], 0);
        while let Some(script) = scripts.pop() {
            let (known, mut tape) = (script.len(), Tape::new(script));
            let (local, output) = execute(self, &mut tape)?;
            tried += 1;

            for at in known..tape.drawn.len() {
                let draw @ Draw { choices, .. } = tape.drawn[at];
                let room = OUTCOMES_MAX.saturating_sub(tried + scripts.len()) as u64;
                if choices <= CHOICES_MAX.min(room) {
                    scripts.extend((1..choices).map(|choice| tape.branch(at, choice)));
                    continue;
                }

                // Too many alternatives to enumerate: probe the last one to see if they matter.
                let (other, other_output) =
                    execute(self, &mut Tape::new(tape.branch(at, choices - 1)))?;
                if other.panic.is_some() {
                    let script = tape.branch(at, choices - 1);
                    self.add_outcome(node_index, unpaused.as_ref(), other, other_output, script);
                } else if choices <= CHOICES_MAX
                    || other_output != output
                    || !local.has_same_writes(&other)
                {
                    self.untried.insert((node_index, draw));
                } else if other.deadline() == local.deadline() {
                    self.hidden.insert((node_index, draw));
                } else {
                    self.timeouts.insert(draw);
                }
            }

            self.add_outcome(node_index, unpaused.as_ref(), local, output, tape.into_script());
        }
        Ok(())
    }

    /// Returns the node's state and output after a step. `later` is the time after a pause, if any.
    fn step(
        &self,
        node_index: usize,
        local: u32,
        input: StepInput,
        later: Option<Time>,
        tape: &mut Tape,
    ) -> Stepped<P> {
        let (configs, disks) = (&self.setup.configs, self.disks_of(node_index));
        let before = &self.locals[local];
        let mut after = match input {
            StepInput::Reboot(lost) => before.reboot(&configs[node_index], lost as usize)?,
            _ => before.clone(),
        };
        if let Some(later) = later {
            after.set_clock(later);
        }

        let output = match input {
            StepInput::Message(id) => {
                let Envelope { source: from, message, .. } = self.messages[id].clone();
                after.step(Input::Message { from, message }, disks, tape)
            }
            StepInput::Request(id) => {
                let request = self.requests[id].clone();
                after.step(Input::Request(request), disks, tape)
            }
            StepInput::Reboot(_) => after.step(Input::Start, disks, tape),
            StepInput::Wake => after.wake(disks, tape),
            StepInput::Sync => after.sync(disks, tape),
        }?;
        Ok((after, output))
    }

    /// Adds an outcome, unless its pause made no difference.
    fn add_outcome(
        &mut self,
        node_index: usize,
        unpaused: Option<&Range<usize>>,
        local: LocalState<P>,
        output: Output<P>,
        script: Vec<u64>,
    ) {
        self.has_record |= local.has_record();
        self.has_panic |= local.panic.is_some();
        let source = self.setup.ids[node_index];
        let start = self.lists.len();
        for (target, message) in output.sent {
            // A message to an unknown node is dropped.
            let Some(to) = self.setup.ids.iter().position(|id| *id == target) else {
                self.misaddressed.get_or_insert((source, target));
                continue;
            };
            let id = self.messages.intern(Envelope { source, target, message });
            if self.links.len() < self.messages.len() {
                self.links.push((node_index as u16, to as u16));
            }
            self.lists.push(id);
        }

        let middle = self.lists.len();
        for event in output.emitted {
            let id = self.events.intern((source, event));
            self.lists.push(id);
        }

        let (sent, emitted) = self.lists[start..].split_at(middle - start);
        let is_known = |outcome: &Outcome| {
            self.sent(*outcome) == sent
                && self.emitted(*outcome) == emitted
                && self.locals[outcome.local].eq_ignoring_clock(&local)
        };
        if unpaused.is_some_and(|range| self.outcomes[range.clone()].iter().any(is_known)) {
            self.lists.truncate(start);
            return;
        }

        self.outcomes.push(Outcome {
            node_index: node_index as u16,
            local: self.locals.intern(local),
            is_late: unpaused.is_some(),
            script: self.scripts.intern(script),
            start: start as u32,
            middle: middle as u32,
            end: self.lists.len() as u32,
        });
    }

    /// All choices that were not enumerated, except randomized timeouts.
    pub(crate) fn untried(&self) -> BTreeSet<(usize, Draw)> {
        let hidden = self.hidden.iter().filter(|(_, draw)| !self.timeouts.contains(draw));
        hidden.chain(&self.untried).copied().collect()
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
    pub(crate) fn emitted(&self, outcome: Outcome) -> &[u32] {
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
                let node_index = ids.iter().position(|id| *id == node);
                if node_index.is_none() {
                    self.unknown_target.get_or_insert(node);
                }
                let node_index = node_index.map_or(u16::MAX, |node_index| node_index as u16);
                (node_index, requests.intern(request))
            });
            known.collect()
        })
    }

    /// The client state after the enabled request with index `offer` is issued.
    pub(crate) fn after_request(&mut self, clients: u32, offer: usize) -> u32 {
        self.change(clients, Change::Issued(offer as u32))
    }

    /// Returns the client state after the clients have received the events of a step.
    pub(crate) fn after_events(&mut self, mut clients: u32, outcome: Outcome) -> u32 {
        for index in outcome.middle..outcome.end {
            let event = self.lists[index as usize];
            clients = self.change(clients, Change::Emitted(event));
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
            Change::Issued(offer) => after.on_request(offer as usize),
            Change::Emitted(event) => {
                let (node, event) = &self.events[event];
                after.on_event(*node, event);
            }
        }

        let after = self.clients.intern(after);
        self.changes.insert(key, after);
        after
    }
}

/// A multiplicative hasher for one integer.
#[derive(Debug, Default)]
pub(crate) struct IntHasher(u64);

impl Hasher for IntHasher {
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
