//! The diagram of a replay: a recording with the log records, and without a long wait at its end.
//!
//! A liveness failure is reported minutes after its cause, and those minutes would displace the
//! faults from the diagram. So such a run is drawn a second time, as an [`Excerpt`]:
//!
//! | events | drawn |
//! |---|---|
//! | faults and notes | always |
//! | requests, responses and role changes | until shortly after healing and the last success |
//! | *details*: messages, records and other states | the same, but only a limited number around healing |
//!
//! Any other violation after healing is drawn like that if the run does not fit into a diagram. Its cause may
//! be in the faults or at the end, so the last details are drawn too.
//!
//! A violation of linearizability is cut at the end of its history, before the probes. A note marks
//! each omission.
//!
//! The excerpt of a liveness failure has up to 20,000 details. It ends 3 s after the latest of
//! three events: the healing, the last success, and the first stuck probe.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use diagram::space_time::SpaceTime;
use transport::{Describe, Input, NodeId, Token};

use super::history::CheckedRun;
use crate::Simulated;
use crate::record::Recorder;
use crate::trace::{Listener, TraceEvent};

/// Long enough to show the timeout of a request, and its retry.
const WAIT_DRAWN_NS: u64 = 3_000_000_000;

/// The details of an excerpt before healing, and after it.
const DETAILS_BEFORE_MAX: u64 = 15_000;
const DETAILS_AFTER_MAX: u64 = 5_000;

/// The details at the end of a run: as many as a diagram has by default.
const DETAILS_TAIL_MAX: u64 = 20_000;

/// The size of an excerpt's diagram. It has room for the other events beside the details.
const EVENTS_MAX: usize = 200_000;

/// The maximum number of characters of a record. A snapshot may be huge.
const RECORD_SHOWN_MAX: usize = 2_000;

/// The part of a run that is drawn.
pub(super) struct Excerpt {
    opens_at_ns: u64,
    until_ns: u64,
    /// The numbers of the details, if they are limited.
    details: Option<Range<u64>>,
    /// The number of the detail from which everything is drawn again.
    tail_from: Option<u64>,
}

/// The listener that draws a replay. The caller keeps a clone to get the diagram back.
#[derive(Clone)]
pub(super) struct Drawing(Arc<Mutex<State>>);

struct State {
    recorder: Recorder,
    nodes: Vec<Node>,
    excerpt: Option<Excerpt>,
    level: Level,
    /// The number of messages and records so far.
    details: u64,
    healed_ns: Option<u64>,
    details_at_healing: u64,
}

#[derive(Clone, Default)]
struct Node {
    /// The records that wait for an fsync, with their texts.
    unsynced: VecDeque<(Token, String)>,
    /// The role and round.
    headline: Option<String>,
}

/// How much is drawn. Each level includes the previous one.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum Level {
    Faults,
    Outline,
    Details,
}

impl Drawing {
    pub(super) fn new(seed: u64, nodes: u32, excerpt: Option<Excerpt>) -> Self {
        let names = (0..nodes).map(|node| NodeId(node).to_string());
        let mut diagram = SpaceTime::new(format!("Replay of seed {seed}"), names);
        if excerpt.as_ref().is_some_and(|it| it.details.is_some()) {
            diagram = diagram.moments_max(EVENTS_MAX);
        }

        Self(Arc::new(Mutex::new(State {
            recorder: Recorder::new(diagram).marking_anomalies(),
            nodes: vec![Node::default(); nodes as usize],
            excerpt,
            level: Level::Details,
            details: 0,
            healed_ns: None,
            details_at_healing: 0,
        })))
    }

    /// The part of this run that explains its failure, unless that is its end.
    pub(super) fn excerpt(&self, run: &CheckedRun) -> Option<Excerpt> {
        if let Some(Range { start, end }) = run.aftermath_ns {
            return Some(Excerpt {
                opens_at_ns: start,
                until_ns: end,
                details: None,
                tail_from: None,
            });
        }

        let state = self.lock();
        let tail_from = if run.violates_liveness() {
            None
        } else if run.outcome.violation.is_some() && state.recorder.diagram.omitted() != (0, 0) {
            Some(state.details.saturating_sub(DETAILS_TAIL_MAX))
        } else {
            return None;
        };

        let healed_ns = state.healed_ns?;
        let middle = state.details_at_healing;
        Some(Excerpt {
            opens_at_ns: healed_ns,
            until_ns: healed_ns.max(run.waiting_since_ns).saturating_add(WAIT_DRAWN_NS),
            details: Some(middle.saturating_sub(DETAILS_BEFORE_MAX)..middle + DETAILS_AFTER_MAX),
            tail_from,
        })
    }

    /// Takes the diagram, and adds the verdict and the evidence.
    pub(super) fn finish(&self, run: &CheckedRun) -> SpaceTime {
        let mut state = self.lock();
        let mut diagram = state.recorder.finish(&run.outcome);
        run.evidence.iter().for_each(|operation| diagram.about(operation));

        if diagram.omitted().0 > 0 {
            let text = "the start of this trace is cut: it has only the last events of the run";
            diagram.note(run.outcome.virtual_ns, text);
        }
        if let Some(Excerpt { opens_at_ns, tail_from: None, .. }) = state.excerpt
            && let Some(event) = diagram.find(None, &|event| event.at_ns() >= opens_at_ns)
        {
            diagram.open_at(event);
        }
        diagram
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<P: Simulated + Describe> Listener<P> for Drawing {
    fn on_trace(&mut self, at_ns: u64, traced: TraceEvent<'_, P>) {
        let state = &mut *self.lock();
        state.update_level(at_ns);
        let is_drawn = state.classify(&traced) <= state.level;

        match traced {
            TraceEvent::Persisted { node, token, record, keep_from } => {
                state.on_record(at_ns, node, token, format!("{record:?}"), keep_from);
            }
            TraceEvent::Synced { node, durable_to } => {
                if let Some(records) = state.take_durable(node, durable_to).filter(|_| is_drawn) {
                    let text = format!("has synced {records}");
                    state.recorder.diagram.acts(at_ns, node as usize, text);
                }
            }
            TraceEvent::Crashed { node, durable_to } => state.on_crash(at_ns, node, durable_to),
            TraceEvent::Expedited { .. } => {
                state.healed_ns = Some(at_ns);
                state.details_at_healing = state.details;
            }
            _ => {}
        }

        if is_drawn {
            state.recorder.draw(at_ns, traced);
        } else {
            state.recorder.skip(at_ns, &traced);
        }
    }
}

impl State {
    fn update_level(&mut self, at_ns: u64) {
        let Some(Excerpt { until_ns, details, tail_from, .. }) = &self.excerpt else {
            return;
        };
        let is_tail = tail_from.is_some_and(|from| self.details >= from);
        let (level, text) = if is_tail {
            (Level::Details, "all events are shown from here")
        } else if at_ns > *until_ns && tail_from.is_some() {
            (Level::Faults, "the trace is cut here, and continues near the end of the run")
        } else if at_ns > *until_ns {
            (Level::Faults, "the trace is cut here: the rest of the run is omitted")
        } else if details.as_ref().is_none_or(|it| it.contains(&self.details)) {
            (Level::Details, "messages and records are shown from here")
        } else {
            (Level::Outline, "messages and records are omitted from here")
        };

        if self.level != level {
            self.level = level;
            self.recorder.diagram.note(if is_tail { at_ns } else { at_ns.min(*until_ns) }, text);
        }
    }

    /// Counts an event, and returns the lowest level that draws it.
    fn classify<P: Simulated + Describe>(&mut self, traced: &TraceEvent<'_, P>) -> Level {
        match traced {
            TraceEvent::Received { input: Input::Request(_), .. } | TraceEvent::Emitted { .. } => {
                Level::Outline
            }
            TraceEvent::Stepped { node, process } => {
                let headline = process.summary().headline();
                let known = &mut self.nodes[*node as usize].headline;
                let level = if *known == headline { Level::Details } else { Level::Outline };
                *known = headline;
                level
            }
            TraceEvent::Sent { .. } | TraceEvent::Persisted { .. } => {
                self.details += 1;
                Level::Details
            }
            TraceEvent::Received { .. }
            | TraceEvent::Dropped { .. }
            | TraceEvent::Synced { .. } => Level::Details,
            TraceEvent::ConditionChanged { .. }
            | TraceEvent::Crashed { .. }
            | TraceEvent::Links { .. }
            | TraceEvent::Note { .. }
            | TraceEvent::Expedited { .. }
            | TraceEvent::Delayed { .. } => Level::Faults,
        }
    }

    fn on_record(
        &mut self,
        at_ns: u64,
        node: u32,
        token: Token,
        mut record: String,
        keep_from: Option<Token>,
    ) {
        if let Some((end, _)) = record.char_indices().nth(RECORD_SHOWN_MAX) {
            record.replace_range(end.., "…");
        }
        let checkpoint =
            keep_from.map(|it| format!(", a checkpoint that keeps those from {}", it.0));
        let text = format!("record {}{}: {record}", token.0, checkpoint.unwrap_or_default());

        if self.level == Level::Details {
            self.recorder.diagram.acts(at_ns, node as usize, format!("writes {text}"));
        }
        self.nodes[node as usize].unsynced.push_back((token, text));
    }

    fn on_crash(&mut self, at_ns: u64, node: u32, durable_to: Token) {
        if let Some(records) = self.take_durable(node, durable_to) {
            self.recorder.diagram.note(at_ns, format!("n{node} keeps the unsynced {records}"));
        }
        for (_, text) in self.nodes[node as usize].unsynced.drain(..) {
            self.recorder.diagram.note(at_ns, format!("n{node} has lost {text}"));
        }
    }

    /// Forgets the records that have become durable, and names them.
    fn take_durable(&mut self, node: u32, durable_to: Token) -> Option<String> {
        let unsynced = &mut self.nodes[node as usize].unsynced;
        let count = unsynced.partition_point(|(token, _)| *token <= durable_to);
        let mut tokens = unsynced.drain(..count).map(|(token, _)| token.0);
        Some(match (tokens.next()?, tokens.next_back()) {
            (only, None) => format!("record {only}"),
            (first, Some(last)) => format!("records {first} to {last}"),
        })
    }
}
