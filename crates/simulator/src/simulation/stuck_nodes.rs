//! Node probes: find a node that never serves again, while the clients use the others.
//!
//! They are the epilogue of a run, and not part of its history. Each *target* is a node and a kind
//! of operation. Targets are probed one at a time, so that probes do not conflict with each other.
//!
//! | state | event | action |
//! |---|---|---|
//! | any | a probe of the target is executed or rejected, however late | the next target |
//! | awaiting | the outcome is unknown, or the probe times out | a pause, which doubles |
//! | awaiting, after the last pause | the same | the node is stuck |
//! | pausing | the pause ends | another probe, with a fresh ID |
//!
//! A node that is down is skipped: after healing, only an operator stops one. All targets make one
//! *round*, and `rounds` decides whether another follows.

use std::fmt::Debug;
use std::time::Duration;

use transport::{NodeId, RequestId, RequestOutcome};

use super::clients::REQUEST_TIMEOUT;
use super::description::Description;
use super::rounds::{Baseline, Next, Rounds};
use super::scenario::PROBE_STREAM;
use super::stalls::{FIRST_PAUSE, Repeating, STALL, Suspect, resembles};
use crate::{Simulated, Tape, Violation, WorkloadContext};

pub(super) const STUCK_NODE: &str = "stuck-node";

/// The timer that begins the epilogue. The later timers of the probes follow it.
pub(super) const EPILOGUE_TIMER: u64 = 3 << 61;

const KINDS_MAX: usize = 8;

/// The number of operations that are generated to find the kinds, and at most to repeat one.
const SAMPLES: usize = 32;

pub(super) struct NodeProber<'a, P: Simulated, I, O> {
    description: &'a Description<'a, P, I, O>,
    /// Independent of the run's tape, so that shrinking removes no kind.
    tape: Tape,
    kinds: Vec<Suspect>,
    /// The last one is being probed.
    targets: Vec<Target>,
    /// Every probe of the current target has a higher ID than this.
    id_floor: u64,
    last_id: u64,
    /// Timers cannot be cancelled, so all but this one are ignored.
    timer: u64,
    is_awaiting: bool,
    pauses: u32,
    pauses_max: u32,
    started_ns: u64,
    target_since_ns: u64,
    pub(super) rounds: Rounds<'a>,
    pub(super) stuck: Option<Stuck>,
}

pub(super) struct Stuck {
    /// The time of the first probe that it left undecided.
    pub(super) since_ns: u64,
    pub(super) violation: Violation,
}

#[derive(Clone, Copy)]
struct Target {
    node: NodeId,
    /// An index into `kinds`.
    kind: usize,
}

impl<'a, P: Simulated, I: Debug, O> NodeProber<'a, P, I, O> {
    pub(super) fn new(
        description: &'a Description<'a, P, I, O>,
        seed: u64,
        pauses_max: u32,
        baseline: Baseline<'a>,
    ) -> Self {
        Self {
            description,
            tape: Tape::seeded_stream(seed, PROBE_STREAM),
            kinds: Vec::new(),
            targets: Vec::new(),
            id_floor: 0,
            last_id: 0,
            timer: EPILOGUE_TIMER,
            is_awaiting: false,
            pauses: 0,
            pauses_max,
            started_ns: 0,
            target_since_ns: 0,
            rounds: Rounds::new(baseline, KINDS_MAX),
            stuck: None,
        }
    }

    pub(super) fn start(&mut self, last_id: u64, cx: &mut WorkloadContext<'_, P>) {
        self.last_id = last_id;
        for _ in 0..SAMPLES {
            let mut choices = Vec::new();
            if self.kinds.len() < KINDS_MAX
                && let Some((input, _)) = self.generate(&mut choices)
                && !self.kinds.iter().any(|kind| resembles(&kind.input, &input))
            {
                self.kinds.push(Suspect { input, choices });
            }
        }

        self.started_ns = cx.now().as_nanos();
        cx.note("the clients are done, and each node is probed");
        self.begin_round(Duration::ZERO, cx);
    }

    pub(super) fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, P>) {
        if timer != self.timer {
            return;
        }
        if self.is_awaiting { self.on_unknown(cx) } else { self.send(cx) }
    }

    pub(super) fn on_outcome(
        &mut self,
        id: RequestId,
        outcome: &RequestOutcome<O>,
        cx: &mut WorkloadContext<'_, P>,
    ) {
        let Some(&Target { kind, .. }) = self.targets.last() else {
            return;
        };
        match outcome {
            RequestOutcome::Done(_) => {
                self.rounds.on_success(kind);
                self.next_target(cx);
            }
            RequestOutcome::NotExecuted => {
                self.rounds.on_rejection(kind);
                self.next_target(cx);
            }
            RequestOutcome::Unknown if self.is_awaiting && id.0 == self.last_id => {
                self.on_unknown(cx)
            }
            RequestOutcome::Unknown => {}
        }
    }

    /// Whether this is the ID of a probe of the current target.
    pub(super) const fn is_probe(&self, id: RequestId) -> bool {
        self.id_floor < id.0 && id.0 <= self.last_id
    }

    pub(super) const fn is_done(&self) -> bool {
        self.targets.is_empty()
    }

    fn next_target(&mut self, cx: &mut WorkloadContext<'_, P>) {
        self.targets.pop();
        if self.targets.is_empty() {
            let pauses_max = self.pauses_max + cx.sim.engine.patience_doublings();
            match self.rounds.end_round(&self.kinds, pauses_max) {
                Next::Done => {}
                Next::RoundAfter(pause) => return self.begin_round(pause, cx),
                Next::Stall(kind) => self.report_rejections(kind),
            }
        }
        self.begin_target(Duration::ZERO, cx);
    }

    fn report_rejections(&mut self, kind: usize) {
        let detail = format!(
            "every node rejects {}, retried for minutes after the faults, although such operations \
             keep succeeding without faults. If that is intended, declare it with `Test::may_block`",
            self.kinds[kind].input
        );
        let violation = Violation::new(STALL, detail);
        self.stuck = Some(Stuck { since_ns: self.started_ns, violation });
    }

    fn begin_round(&mut self, pause: Duration, cx: &mut WorkloadContext<'_, P>) {
        for node in cx.nodes() {
            self.targets.extend((0..self.kinds.len()).map(|kind| Target { node, kind }));
        }
        self.targets.reverse();
        self.begin_target(pause, cx);
    }

    fn begin_target(&mut self, pause: Duration, cx: &mut WorkloadContext<'_, P>) {
        self.id_floor = self.last_id;
        self.pauses = 0;
        self.target_since_ns = cx.now().as_nanos();
        self.pause(pause, cx);

        // Probing is bounded, and its time does not count against the limit of `progress`.
        let elapsed_ns = cx.now().as_nanos() - self.started_ns;
        cx.sim.engine.grace_ns = if self.is_done() { elapsed_ns } else { u64::MAX };
    }

    fn send(&mut self, cx: &mut WorkloadContext<'_, P>) {
        let Some(&Target { node, kind }) = self.targets.last() else {
            return;
        };
        if !self.repeat(kind).is_some_and(|request| cx.request(node, request)) {
            return self.next_target(cx);
        }

        self.is_awaiting = true;
        self.timer += 1;
        cx.set_timer(REQUEST_TIMEOUT, self.timer);
    }

    fn on_unknown(&mut self, cx: &mut WorkloadContext<'_, P>) {
        if self.pauses < self.pauses_max + cx.sim.engine.patience_doublings() {
            self.pause(FIRST_PAUSE * (1 << self.pauses), cx);
            self.pauses += 1;
            return;
        }

        let Target { node, kind } = self.targets[self.targets.len() - 1];
        let detail = format!(
            "{node} neither executes nor rejects {}, retried for minutes after the faults. If that \
             is intended, see `Test::may_block` and `Test::may_drop_requests`",
            self.kinds[kind].input
        );
        let violation = Violation::new(STUCK_NODE, detail);
        self.stuck = Some(Stuck { since_ns: self.target_since_ns, violation });
        self.targets.clear();
        self.begin_target(Duration::ZERO, cx);
    }

    fn pause(&mut self, length: Duration, cx: &mut WorkloadContext<'_, P>) {
        self.is_awaiting = false;
        self.timer += 1;
        cx.set_timer(length, self.timer);
    }

    /// Generates another request of a kind. If the printed input has letters that never repeat,
    /// the same choices must suffice.
    fn repeat(&mut self, kind: usize) -> Option<P::Request> {
        if !self.rounds.is_first() {
            for _ in 0..SAMPLES {
                if let Some((input, request)) = self.generate(&mut Vec::new())
                    && resembles(&input, &self.kinds[kind].input)
                {
                    return Some(request);
                }
            }
        }

        let mut choices = self.kinds[kind].choices.clone();
        for sample in 1..=SAMPLES {
            if let Some((input, request)) = self.generate(&mut choices)
                && (resembles(&input, &self.kinds[kind].input) || sample == SAMPLES)
            {
                // A violation quotes the first probe, because the trace omits the last ones.
                if self.pauses == 0 && self.rounds.is_first() {
                    self.kinds[kind].input = input;
                }
                return Some(request);
            }
        }
        None
    }

    /// Returns a printed input and its request, unless that operation may block.
    fn generate(&mut self, choices: &mut Vec<u64>) -> Option<(String, P::Request)> {
        self.last_id += 1;
        let choices = &mut Repeating::new(choices, &mut self.tape);
        let (input, request) = (self.description.generate)(RequestId(self.last_id), choices);
        (!(self.description.may_block)(&input)).then(|| (format!("{input:?}"), request))
    }
}
