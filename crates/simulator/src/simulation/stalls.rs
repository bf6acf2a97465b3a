//! Stall detection: finds a kind of operation that never completes again, while others do.
//!
//! An operation whose outcome is unknown after healing is a *suspect*. When all clients are done,
//! each suspect is generated again from the same choices, and sent to one node after another with
//! a fresh ID. These *probes* are not part of the history, so they cannot exhaust the checker.
//!
//! | event | action |
//! |---|---|
//! | any probe succeeds, however late | the next suspect |
//! | a round of all nodes ends, and the operation was rejected | the next suspect |
//! | a round ends, and its outcome is unknown | a pause, which doubles, and another round |
//! | the last round ends like that | a stall |
//!
//! Followers may reject an operation that their leader is stuck on. So a rejection does not count
//! if the outcome is unknown at a node that has served a client since healing.

use std::collections::BTreeSet;
use std::time::Duration;

use transport::environment::Choose;
use transport::{NodeId, RequestId, RequestOutcome};

use super::clients::REQUEST_TIMEOUT;
use super::description::Description;
use crate::tape::ProcessChoices;
use crate::{Simulated, Tape, Violation, WorkloadContext};

pub(super) const STALL: &str = "stall";

/// The first timer ID of the prober. Lower IDs belong to the clients.
pub(super) const PROBE_TIMER: u64 = 1 << 62;

pub(super) const FIRST_PAUSE: Duration = Duration::from_millis(250);

/// A generator may select the kind of operation by its ID or by a counter. So it is called up to
/// this many times for a probe that resembles the suspect.
const GENERATIONS_MAX: u64 = 16;

/// A choice among this many alternatives may be a random identifier.
const IDENTIFIERS_MIN: u64 = 1 << 16;

/// An operation that was begun after healing.
#[derive(Debug)]
pub(super) struct Suspect {
    /// The printed input.
    pub(super) input: String,
    /// The choices from which it was generated.
    pub(super) choices: Vec<u64>,
}

/// Whether two printed inputs are equal apart from their numbers, which may derive from the ID.
pub(super) fn resembles(one: &str, other: &str) -> bool {
    one.matches(char::is_alphabetic).eq(other.matches(char::is_alphabetic))
}

/// A source of choices that repeats `known`, and then draws from the tape and appends to it.
pub(super) struct Repeating<'a> {
    known: &'a mut Vec<u64>,
    position: usize,
    tape: ProcessChoices<'a>,
}

impl<'a> Repeating<'a> {
    pub(super) const fn new(known: &'a mut Vec<u64>, tape: &'a mut Tape) -> Self {
        Self { known, position: 0, tape: ProcessChoices::new(tape) }
    }
}

impl Choose for Repeating<'_> {
    fn choose(&mut self, n: u64) -> u64 {
        // A random identifier must stay unique.
        if n >= IDENTIFIERS_MIN {
            return self.tape.choose(n);
        }

        if self.position == self.known.len() {
            self.known.push(self.tape.choose(n));
        }
        self.position += 1;
        self.known[self.position - 1] % n.max(1)
    }
}

pub(super) struct Prober<'a, P: Simulated, I, O> {
    description: &'a Description<'a, P, I, O>,
    /// The last one is being probed.
    suspects: Vec<Suspect>,
    /// The nodes that have completed an operation since healing.
    pub(super) servers: BTreeSet<NodeId>,
    started_ns: u64,
    /// Every probe of the current suspect has a higher ID than this.
    id_floor: u64,
    pub(super) last_id: u64,
    /// The node that has yet to respond to the last probe.
    awaited: Option<NodeId>,
    round: Round,
    pauses_max: u32,
    pub(super) stall: Option<Violation>,
}

#[derive(Default)]
struct Round {
    number: u32,
    next_node: u32,
    unknown: Vec<NodeId>,
    has_rejection: bool,
}

impl<'a, P: Simulated, I: std::fmt::Debug, O> Prober<'a, P, I, O> {
    pub(super) fn new(description: &'a Description<'a, P, I, O>, pauses_max: u32) -> Self {
        Self {
            description,
            suspects: Vec::new(),
            servers: BTreeSet::new(),
            started_ns: 0,
            id_floor: 0,
            last_id: 0,
            awaited: None,
            round: Round::default(),
            pauses_max,
            stall: None,
        }
    }

    pub(super) fn start(
        &mut self,
        suspects: Vec<Suspect>,
        last_id: u64,
        cx: &mut WorkloadContext<'_, P>,
    ) {
        self.suspects = suspects;
        self.last_id = last_id;
        self.started_ns = cx.now().as_nanos();
        self.begin_suspect(cx);
    }

    pub(super) const fn is_done(&self) -> bool {
        self.suspects.is_empty()
    }

    /// Whether this is the ID of a probe of the current suspect.
    pub(super) const fn is_probe(&self, id: RequestId) -> bool {
        self.id_floor < id.0 && id.0 <= self.last_id
    }

    pub(super) fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, P>) {
        // Timers cannot be cancelled, so those of earlier probes are ignored.
        match self.awaited {
            Some(node) if timer == self.timeout_timer() => {
                self.on_outcome(RequestId(self.last_id), node, &RequestOutcome::Unknown, cx);
            }
            None if timer == self.timeout_timer() + 1 => self.send_next(cx),
            _ => {}
        }
    }

    pub(super) fn on_outcome(
        &mut self,
        id: RequestId,
        node: NodeId,
        outcome: &RequestOutcome<O>,
        cx: &mut WorkloadContext<'_, P>,
    ) {
        let is_awaited = id.0 == self.last_id && self.awaited == Some(node);
        match outcome {
            RequestOutcome::Done(_) => return self.clear_suspect(cx),
            // A node that is slow to reject is not stuck.
            RequestOutcome::NotExecuted if !is_awaited => {
                self.round.has_rejection = true;
                self.servers.remove(&node);
                return;
            }
            RequestOutcome::NotExecuted => self.round.has_rejection = true,
            RequestOutcome::Unknown if is_awaited => self.round.unknown.push(node),
            RequestOutcome::Unknown => return,
        }
        self.awaited = None;
        self.send_next(cx);
    }

    /// The timer for the timeout of the last probe. The next timer is for the pause after it.
    const fn timeout_timer(&self) -> u64 {
        PROBE_TIMER + 2 * self.last_id
    }

    fn clear_suspect(&mut self, cx: &mut WorkloadContext<'_, P>) {
        self.suspects.pop();
        self.begin_suspect(cx);
    }

    fn begin_suspect(&mut self, cx: &mut WorkloadContext<'_, P>) {
        self.id_floor = self.last_id;
        self.awaited = None;
        self.round = Round::default();

        // Probing is bounded, and its time does not count against the limit of `progress`.
        let elapsed_ns = cx.now().as_nanos() - self.started_ns;
        cx.sim.engine.grace_ns = if self.is_done() { elapsed_ns } else { u64::MAX };
        self.send_next(cx);
    }

    fn send_next(&mut self, cx: &mut WorkloadContext<'_, P>) {
        let Some(suspect) = self.suspects.last_mut() else {
            return;
        };
        let mut remaining = cx.nodes().skip(self.round.next_node as usize);
        let Some(node) = remaining.find(|node| cx.is_up(*node)) else {
            return self.end_round(cx);
        };

        let last_candidate = self.last_id + GENERATIONS_MAX;
        let request = loop {
            self.last_id += 1;
            let choices = &mut Repeating::new(&mut suspect.choices, &mut cx.sim.engine.tape);
            let (input, request) = (self.description.generate)(RequestId(self.last_id), choices);
            if resembles(&format!("{input:?}"), &suspect.input) || self.last_id == last_candidate {
                break request;
            }
        };

        self.awaited = Some(node);
        self.round.next_node = node.0 + 1;
        cx.request(node, request);
        cx.set_timer(REQUEST_TIMEOUT, self.timeout_timer());
    }

    fn end_round(&mut self, cx: &mut WorkloadContext<'_, P>) {
        let Round { number, unknown, has_rejection, .. } = std::mem::take(&mut self.round);
        let is_stuck = |node| !has_rejection || self.servers.contains(node);
        if !unknown.iter().any(is_stuck) {
            return self.clear_suspect(cx);
        }
        if number < self.pauses_max + cx.sim.engine.patience_doublings() {
            self.round.number = number + 1;
            return cx.set_timer(FIRST_PAUSE * (1 << number), self.timeout_timer() + 1);
        }

        let input = self.suspects.pop().map(|suspect| suspect.input).unwrap_or_default();
        let nodes = Vec::from_iter(unknown.iter().map(NodeId::to_string)).join(", ");
        let detail = format!(
            "{input} never completes after the faults have ended: retried for minutes, its \
             outcome stays unknown at {nodes}. If it may wait forever, declare that with \
             `Test::may_block`"
        );
        self.stall = Some(Violation::new(STALL, detail));
        self.suspects.clear();
        self.begin_suspect(cx);
    }
}
