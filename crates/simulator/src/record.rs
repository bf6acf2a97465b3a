//! A run as a space-time diagram: the listener that draws it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use diagram::Finding;
use diagram::space_time::{self, NodeState, Point, Row, SpaceTime};
use transport::{Input, NodeId, Summary, Words};

use crate::network::Route;
use crate::run::run_before;
use crate::trace::{Condition, Happening, Listener, Loss};
use crate::{
    Environment, Fault, Observer, Outcome, Settings, Simulated, SimulatorError, Tape, Workload,
};

/// Runs a simulation as [`run`](crate::run) does, and draws it into `diagram`: the run is the same, and slower.
///
/// The process says in [`Words`] what its messages and states mean; an empty implementation shows their fields. The page
/// of the diagram is one file, on which a reader steps from moment to moment.
///
/// ```
/// use consistency::space_time::SpaceTime;
/// use simulator::{Settings, Tape, record};
/// use transport::Words;
/// # use transport::*;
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
/// impl Words for Greeter {}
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
/// Those of [`run`](crate::run).
pub fn record<P: Simulated + Words, W: Workload<P>, O: Observer<P>>(
    settings: &Settings,
    configs: &[P::Config],
    workload: &mut W,
    observer: &mut O,
    tape: Tape,
    diagram: SpaceTime,
) -> Result<(Outcome, SpaceTime), SimulatorError> {
    Environment::<P>::new().record(settings, configs, workload, observer, tape, diagram)
}

impl<P: Simulated + Words> Environment<P> {
    /// As [`record`], in this environment. A busy node is drawn like a paused one.
    ///
    /// # Errors
    ///
    /// Those of [`run`](Self::run).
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
        run_before(Some(listener), (settings, self), configs, workload, observer, tape)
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
        run_before(Some(listener), (settings, self), configs, workload, observer, tape)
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

impl<P: Simulated + Words> Listener<P> for Inspecting<P> {
    fn hear(&mut self, at_ns: u64, happening: Happening<'_, P>) {
        let Happening::Stepped { node, process } = happening else {
            return self.shared.hear(at_ns, happening);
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
struct Shared(Arc<Mutex<Scribe>>);

impl Shared {
    fn new(diagram: SpaceTime) -> Self {
        Self(Arc::new(Mutex::new(Scribe { diagram, under_way: BTreeMap::new() })))
    }

    fn lock(&self) -> MutexGuard<'_, Scribe> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn finish(&self, outcome: Outcome) -> (Outcome, SpaceTime) {
        let mut scribe = self.lock();
        let mut diagram = std::mem::replace(&mut scribe.diagram, SpaceTime::new("", [""; 0]));
        match (&outcome.violation, &outcome.unknown) {
            (Some(violation), _) => diagram.end(Finding::Violated, violation.to_string()),
            (None, Some(reason)) => diagram.end(Finding::Unknown, reason),
            (None, None) => diagram.end(Finding::Holds, "every rule held to the end of the run"),
        }
        (outcome, diagram)
    }
}

struct Scribe {
    diagram: SpaceTime,
    /// The messages of each link that have not arrived: when they will, and where they were sent. A link delivers them in
    /// the order of their arrival.
    under_way: BTreeMap<(u32, u32), VecDeque<(u64, Point)>>,
}

impl Scribe {
    fn send(&mut self, link: (u32, u32), arrival_ns: u64, sent: Point) {
        let waiting = self.under_way.entry(link).or_default();
        let place = waiting.partition_point(|(earlier_ns, _)| *earlier_ns <= arrival_ns);
        waiting.insert(place, (arrival_ns, sent));
    }

    /// Where the message was sent that arrives now. One that a paused node holds has arrived before.
    fn arrive(&mut self, link: (u32, u32), at_ns: u64, is_held: bool) -> Point {
        let waiting = self.under_way.entry(link).or_default();
        let place = waiting.partition_point(|(arrival_ns, _)| !is_held && *arrival_ns < at_ns);
        let message = waiting.remove(place).or_else(|| waiting.pop_front());
        message.map_or_else(|| self.diagram.point(at_ns), |(_, sent)| sent)
    }
}

/// What a message met that was lost.
const fn met(fault: Fault) -> &'static str {
    match fault {
        Fault::Partition | Fault::OneWay | Fault::Partial => "the link is cut",
        _ => fault.name(),
    }
}

impl<P: Simulated + Words> Listener<P> for Shared {
    fn hear(&mut self, at_ns: u64, happening: Happening<'_, P>) {
        let scribe = &mut *self.lock();
        let places = |(from, to): (u32, u32)| (from as usize, to as usize);
        match happening {
            Happening::Takes { node, input: Input::Message { from, message } } => {
                let link = (from.0, node);
                let sent = scribe.arrive(link, at_ns, true);
                scribe.diagram.received(at_ns, places(link), sent, P::message(message));
            }
            Happening::Takes { node, input: Input::Request(request) } => {
                scribe.diagram.asked(at_ns, node as usize, P::request(request));
            }
            Happening::Takes { .. } => {}
            Happening::Stepped { node, process } => {
                scribe.diagram.state(at_ns, node as usize, node_state(process.summary()));
            }
            Happening::Sends { from, to, message, route } => {
                let (link, sent) = ((from, to.0), scribe.diagram.point(at_ns));
                match route {
                    Some(Route::Once(first_ns)) => scribe.send(link, first_ns, sent),
                    Some(Route::Twice(first_ns, second_ns)) => {
                        scribe.send(link, first_ns, sent);
                        scribe.send(link, second_ns, sent);
                    }
                    Some(Route::Lost(fault)) => {
                        let (text, why) = (P::message(message), met(fault));
                        scribe.diagram.lost(at_ns, places(link), sent, text, why);
                    }
                    None => {}
                }
            }
            Happening::Loses { from, to, message, why } => {
                let is_held = matches!(why, Loss::Crash);
                let sent = scribe.arrive((from, to), at_ns, is_held);
                let why = match why {
                    Loss::Fault(fault) => met(fault),
                    Loss::NoRoom => "too much waits for the disk",
                    Loss::Down => "the node is down",
                    Loss::Crash => "the node crashes",
                };
                scribe.diagram.lost(at_ns, places((from, to)), sent, P::message(message), why);
            }
            Happening::Tells { node, event } => {
                if let Some(text) = P::event(event) {
                    scribe.diagram.told(at_ns, node as usize, text);
                }
            }
            Happening::Changes { node, to, text } => {
                let condition = match to {
                    Condition::Up => space_time::Condition::Up,
                    Condition::Paused => space_time::Condition::Paused,
                    Condition::Down => space_time::Condition::Down,
                };
                scribe.diagram.condition(at_ns, node as usize, condition, text);
            }
            Happening::Links { cut, text } => scribe.diagram.links(at_ns, cut, text),
            Happening::Notes { text } => scribe.diagram.note(at_ns, text),
            Happening::Hurries { latest_ns } => {
                let waiting = scribe.under_way.values_mut().flatten();
                waiting.for_each(|(arrival_ns, _)| *arrival_ns = latest_ns.min(*arrival_ns));
            }
        }
    }
}
