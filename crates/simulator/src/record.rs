//! Recording of a run as a space-time diagram.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use diagram::Finding;
use diagram::space_time::{self, NodeState, Point, Row, SpaceTime};
use transport::{Describe, Input, NodeId, Summary};

use crate::network::Route;
use crate::run::run_traced;
use crate::trace::{Condition, Listener, Loss, TraceEvent};
use crate::{
    Environment, Fault, Observer, Outcome, Settings, Simulated, SimulatorError, Tape, Workload,
};

/// Like [`run`](crate::run), and records the run in `diagram`. Recording is slower, but does not
/// change the run.
///
/// The process describes its messages and states by implementing `transport::Describe`. An empty
/// implementation prints their `Debug` form. The diagram renders as a text trace or as a
/// self-contained HTML report.
///
/// ```
/// use simulator::diagram::space_time::SpaceTime;
/// use simulator::transport::Describe;
/// use simulator::{Settings, Tape, record};
/// # use simulator::transport::*;
/// # struct Greeter;
/// # impl Process for Greeter {
/// #     type Message = u8; type Request = (); type Event = (); type Record = ();
/// #     fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
/// #         if let Input::Start = input { cx.send(NodeId(1), 7) }
/// #     }
/// #     fn deadline(&self) -> Option<Time> { None }
/// # }
/// # impl Recover for Greeter {
/// #     type Config = (); type Error = std::convert::Infallible;
/// #     fn recover(_: &(), _: Vec<Stored<()>>) -> Result<Self, Self::Error> { Ok(Greeter) }
/// # }
///
/// impl Describe for Greeter {}
///
/// let diagram = SpaceTime::new("greetings", ["n0", "n1"]);
/// let settings = Settings { chaos_ns: 5_000_000, ..Settings::new(2) };
/// let (outcome, diagram) =
///     record::<Greeter, _, _>(&settings, &[(), ()], &mut (), &mut (), Tape::seeded(1), diagram)?;
/// assert!(outcome.holds());
/// assert!(diagram.text().contains("n0 -> n1   7"));
/// let page = diagram.html(); // write it to a file, and open that in a browser
/// # assert!(page.contains("greetings"));
/// # Ok::<(), simulator::SimulatorError>(())
/// ```
///
/// # Errors
///
/// The same as [`run`](crate::run).
pub fn record<P: Simulated + Describe, W: Workload<P>, O: Observer<P>>(
    settings: &Settings,
    configs: &[P::Config],
    workload: &mut W,
    observer: &mut O,
    tape: Tape,
    diagram: SpaceTime,
) -> Result<(Outcome, SpaceTime), SimulatorError> {
    Environment::<P>::new().record(settings, configs, workload, observer, tape, diagram)
}

impl<P: Simulated + Describe> Environment<P> {
    /// Like [`record`], in this environment. A node in a slow step is drawn as paused.
    ///
    /// # Errors
    ///
    /// The same as [`run`](Self::run).
    pub fn record<W: Workload<P>, O: Observer<P>>(
        self,
        settings: &Settings,
        configs: &[P::Config],
        workload: &mut W,
        observer: &mut O,
        tape: Tape,
        diagram: SpaceTime,
    ) -> Result<(Outcome, SpaceTime), SimulatorError> {
        let shared = Shared::new(diagram);
        let listener = Box::new(shared.clone());
        run_traced(Some(listener), (settings, self), configs, workload, observer, tape)
            .map(|outcome| shared.finish(outcome))
    }

    /// Like [`record`](Self::record), with an [`Inspector`] that draws each node's state as rows
    /// of boxes.
    ///
    /// # Errors
    ///
    /// The same as [`run`](Self::run).
    pub fn record_with<W: Workload<P>, O: Observer<P>>(
        self,
        settings: &Settings,
        configs: &[P::Config],
        workload: &mut W,
        observer: &mut O,
        tape: Tape,
        (diagram, inspector): (SpaceTime, Inspector<P>),
    ) -> Result<(Outcome, SpaceTime), SimulatorError>
    where
        P: 'static,
    {
        let shared = Shared::new(diagram);
        let listener = Box::new(Inspecting { shared: shared.clone(), inspector });
        run_traced(Some(listener), (settings, self), configs, workload, observer, tape)
            .map(|outcome| shared.finish(outcome))
    }
}

/// A function that [`Environment::record_with`] calls after each step of a node. It returns the
/// rows that show the node's state, and may change the summary that the process gave.
pub type Inspector<P> = Box<dyn FnMut(NodeId, &P, &mut NodeState) -> Vec<Row> + Send + Sync>;

/// The listener of a run with an inspector.
struct Inspecting<P> {
    shared: Shared,
    inspector: Inspector<P>,
}

impl<P: Simulated + Describe> Listener<P> for Inspecting<P> {
    fn on_trace(&mut self, at_ns: u64, traced: TraceEvent<'_, P>) {
        let TraceEvent::Stepped { node, process } = traced else {
            return self.shared.on_trace(at_ns, traced);
        };
        let mut state = node_state(process.summary());
        let rows = (self.inspector)(NodeId(node), process, &mut state);
        self.shared.lock().diagram.state_with_rows(at_ns, node as usize, state, rows);
    }
}

fn node_state(Summary { role, rank, round, news, rest }: Summary) -> NodeState {
    NodeState { role, rank, round, news, rest }
}

/// The listener that draws a run. The caller keeps a clone to get the diagram back.
#[derive(Clone)]
struct Shared(Arc<Mutex<Recorder>>);

impl Shared {
    fn new(diagram: SpaceTime) -> Self {
        Self(Arc::new(Mutex::new(Recorder::new(diagram))))
    }

    fn lock(&self) -> MutexGuard<'_, Recorder> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn finish(&self, outcome: Outcome) -> (Outcome, SpaceTime) {
        let diagram = self.lock().finish(&outcome);
        (outcome, diagram)
    }
}

impl<P: Simulated + Describe> Listener<P> for Shared {
    fn on_trace(&mut self, at_ns: u64, traced: TraceEvent<'_, P>) {
        self.lock().draw(at_ns, traced);
    }
}

/// Translates trace events into those of a diagram.
pub(crate) struct Recorder {
    pub(crate) diagram: SpaceTime,
    /// The messages in flight on each link, with their times of arrival, in that order.
    in_flight: BTreeMap<(u32, u32), VecDeque<(u64, Sent)>>,
    marks_anomalies: bool,
}

/// The origin of a message.
#[derive(Clone, Copy)]
struct Sent {
    point: Point,
    at_ns: u64,
    /// The label of a message that is the later of two copies, or arrives after a newer one.
    anomaly: Option<&'static str>,
}

impl Recorder {
    pub(crate) const fn new(diagram: SpaceTime) -> Self {
        Self { diagram, in_flight: BTreeMap::new(), marks_anomalies: false }
    }

    pub(crate) const fn marking_anomalies(mut self) -> Self {
        self.marks_anomalies = true;
        self
    }

    /// Takes the diagram, and gives it the verdict of the run.
    pub(crate) fn finish(&mut self, outcome: &Outcome) -> SpaceTime {
        let mut diagram = std::mem::replace(&mut self.diagram, SpaceTime::new("", [""; 0]));
        match (&outcome.violation, &outcome.unknown) {
            (Some(violation), _) => diagram.end(Finding::Violated, violation.to_string()),
            (None, Some(reason)) => diagram.end(Finding::Unknown, reason),
            (None, None) => diagram.end(Finding::Holds, "no invariant was violated"),
        }
        diagram
    }

    pub(crate) fn draw<P: Simulated + Describe>(&mut self, at_ns: u64, traced: TraceEvent<'_, P>) {
        let Sent { point, at_ns: sent_ns, anomaly } = self.track(at_ns, &traced);
        let label = |message| match anomaly.filter(|_| self.marks_anomalies) {
            Some(anomaly) => {
                let sent_ms = (sent_ns / 1_000) as f64 / 1e3;
                format!("{} ({anomaly}, sent at {sent_ms:.3} ms)", P::message(message))
            }
            None => P::message(message),
        };
        let link = |from: u32, to: u32| (from as usize, to as usize);

        let diagram = &mut self.diagram;
        match traced {
            TraceEvent::Received { node, input: Input::Message { from, message } } => {
                diagram.received(at_ns, link(from.0, node), point, label(message));
                diagram.pattern(P::message_pattern(message));
            }
            TraceEvent::Received { node, input: Input::Request(request) } => {
                diagram.requested(at_ns, node as usize, P::request(request));
            }
            TraceEvent::Stepped { node, process } => {
                diagram.state(at_ns, node as usize, node_state(process.summary()));
            }
            TraceEvent::Sent { from, to, message, route: Some(Route::Lost(fault)) } => {
                diagram.lost(at_ns, link(from, to.0), point, label(message), drop_reason(fault));
                diagram.pattern(P::message_pattern(message));
            }
            TraceEvent::Dropped { from, to, message, reason } => {
                let reason = match reason {
                    Loss::Fault(fault) => drop_reason(fault),
                    Loss::Backpressure => "backpressure from the disk",
                    Loss::Down => "the node is down",
                    Loss::Crash => "the node crashes",
                };
                diagram.lost(at_ns, link(from, to), point, label(message), reason);
                diagram.pattern(P::message_pattern(message));
            }
            TraceEvent::Emitted { node, event } => {
                if let Some(text) = P::event(event) {
                    let request = P::responds_to(event).map(|id| id.0);
                    diagram.emitted(at_ns, node as usize, request, text);
                }
            }
            TraceEvent::ConditionChanged { node, to, text } => {
                let condition = match to {
                    Condition::Up => space_time::Condition::Up,
                    Condition::Paused => space_time::Condition::Paused,
                    Condition::Down => space_time::Condition::Down,
                };
                diagram.condition(at_ns, node as usize, condition, text);
            }
            TraceEvent::Links { cut, text } => diagram.links(at_ns, cut, text),
            TraceEvent::Note { text } => diagram.note(at_ns, text),
            TraceEvent::Received { .. }
            | TraceEvent::Sent { .. }
            | TraceEvent::Persisted { .. }
            | TraceEvent::Synced { .. }
            | TraceEvent::Crashed { .. }
            | TraceEvent::Expedited { .. }
            | TraceEvent::Delayed { .. } => {}
        }
    }

    /// Omits an event. Later arrows still start at the right time.
    pub(crate) fn skip<P: Simulated>(&mut self, at_ns: u64, traced: &TraceEvent<'_, P>) {
        self.track(at_ns, traced);
    }

    /// Updates the messages in flight. Returns the origin of an arriving one, or else the present.
    fn track<P: Simulated>(&mut self, at_ns: u64, traced: &TraceEvent<'_, P>) -> Sent {
        let now = Sent { point: self.diagram.point(at_ns), at_ns, anomaly: None };
        match *traced {
            TraceEvent::Received { node, input: Input::Message { from, .. } } => {
                return self.arrive((from.0, node), at_ns, true).unwrap_or(now);
            }
            TraceEvent::Dropped { from, to, reason, .. } => {
                let is_held = matches!(reason, Loss::Crash);
                return self.arrive((from, to), at_ns, is_held).unwrap_or(now);
            }
            TraceEvent::Sent { from, to, route: Some(Route::Once(arrival_ns)), .. } => {
                self.send((from, to.0), arrival_ns, now);
            }
            TraceEvent::Sent { from, to, route: Some(Route::Twice(one_ns, other_ns)), .. } => {
                let duplicate = Sent { anomaly: Some("duplicate"), ..now };
                self.send((from, to.0), one_ns.min(other_ns), now);
                self.send((from, to.0), one_ns.max(other_ns), duplicate);
            }
            TraceEvent::Expedited { latest_ns } => {
                let waiting = self.in_flight.values_mut().flatten();
                waiting.for_each(|(arrival_ns, _)| *arrival_ns = latest_ns.min(*arrival_ns));
            }
            TraceEvent::Delayed { links, until_ns } => {
                for &(from, to) in links {
                    // A message whose time has passed waits at a paused node.
                    let waiting = self.in_flight.get_mut(&(from as u32, to as u32));
                    let on_link = waiting.into_iter().flatten().filter(|it| it.0 >= at_ns);
                    on_link.for_each(|(arrival_ns, _)| *arrival_ns = until_ns.max(*arrival_ns));
                }
            }
            _ => {}
        }
        now
    }

    fn send(&mut self, link: (u32, u32), arrival_ns: u64, sent: Sent) {
        let waiting = self.in_flight.entry(link).or_default();
        let index = waiting.partition_point(|(earlier_ns, _)| *earlier_ns <= arrival_ns);
        for (_, older) in waiting.range_mut(index..) {
            older.anomaly.get_or_insert("overtaken");
        }
        waiting.insert(index, (arrival_ns, sent));
    }

    /// Removes the arriving message. `is_held` means that the message may have arrived earlier and
    /// been queued by a paused node.
    fn arrive(&mut self, link: (u32, u32), at_ns: u64, is_held: bool) -> Option<Sent> {
        let waiting = self.in_flight.entry(link).or_default();
        let index = waiting.partition_point(|(arrival_ns, _)| !is_held && *arrival_ns < at_ns);
        waiting.remove(index).or_else(|| waiting.pop_front()).map(|(_, sent)| sent)
    }
}

/// The reason that the trace gives for a message that this fault dropped.
const fn drop_reason(fault: Fault) -> &'static str {
    match fault {
        Fault::Partition | Fault::OneWay | Fault::Partial => "the link is cut",
        _ => fault.name(),
    }
}
