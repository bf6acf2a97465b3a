//! Space-time diagrams of cluster runs, as an interactive HTML report, a text trace or an SVG
//! image.
//!
//! The diagram follows Lamport (1978): each node has a lane, time runs to the right, and a message
//! is an arrow between two lanes. A simulator or model checker reports each event to a
//! [`SpaceTime`] as it happens. Some names in this API call an event a *moment*.
//!
//! Only a window of a long run is kept: its first events, or its last ones if the run has a
//! violation. The other events are counted. [`SpaceTime::from_ns`] moves the window.

mod data;
mod guide;
mod html;
mod lanes;
mod line;
mod row;
mod svg;
mod text;

pub use guide::{Event, EventId};
pub use line::{Line, LineKind};
pub use row::{Cell, Row};
pub use svg::Excerpt;

use alloc::{collections::VecDeque, string::String, vec::Vec};
use core::mem;

use crate::Finding;

/// The default number of events in the window.
const MOMENTS_MAX: usize = 20_000;

/// The space-time diagram of one run. Nodes are identified by their index, from 0.
///
/// ```
/// use diagram::Finding;
/// use diagram::space_time::{Condition, NodeState, SpaceTime};
///
/// let mut run = SpaceTime::new("a ping", ["alice", "bob"]);
/// run.requested(0, 0, "ping bob");
/// let sent = run.point(5_000);
/// run.received(2_000_000, (0, 1), sent, "ping");
/// run.state(2_000_000, 1, NodeState { role: "awake".into(), ..NodeState::default() });
/// run.condition(3_000_000, 1, Condition::Down, "bob crashes");
/// run.end(Finding::Holds, "no invariant was violated");
/// assert!(run.text().contains("2.000 ms  alice -> bob     ping\n"));
/// assert!(run.text().contains("2.000 ms  bob              is awake\n"));
/// assert!(run.html().starts_with("<!doctype html>"));
/// ```
#[derive(Clone, Debug)]
pub struct SpaceTime {
    title: String,
    about: Vec<String>,
    nodes: Vec<Node>,
    /// The node states before the first event of the window.
    start: Vec<Node>,
    first: Vec<Moment>,
    /// The node states before the first event of `last`. Set once an event between `first` and
    /// `last` has been dropped.
    start_of_last: Option<Vec<Node>>,
    last: VecDeque<Moment>,
    moments_max: usize,
    from_ns: u64,
    /// The number of events so far.
    count: u64,
    omitted_before: u64,
    omitted_after: u64,
    is_timed: bool,
    shows_crashed_states: bool,
    finding: Finding,
    headline: String,
    guide: guide::Guide,
}

/// A node's displayed state at one event.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
struct Node {
    name: String,
    state: NodeState,
    rows: Vec<Row>,
    condition: Condition,
    /// The nodes that it cannot reach.
    cut_from: Vec<usize>,
}

/// A summary of a node's state, with the fields of `transport::Summary`. Any field may be empty.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct NodeState {
    /// The node's current role, such as `the leader`.
    pub role: String,
    /// The thickness of the lane for this role, from 0 to 3.
    pub rank: u8,
    /// The term, ballot or other round of this role. Each round has its own colour.
    pub round: String,
    /// A status that the trace prints whenever it changes, such as `commits 5`.
    pub news: String,
    /// The remaining state, on one short line.
    pub rest: String,
}

/// Whether a node is running, paused or crashed.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub enum Condition {
    /// The node is running.
    #[default]
    Up,
    /// The node is paused: its inputs are queued.
    Paused,
    /// The node has crashed.
    Down,
}

/// The point at which a message was sent, from [`SpaceTime::point`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Point {
    at_ns: u64,
    /// The number of earlier events.
    index: u64,
}

#[derive(Clone, Debug)]
struct Moment {
    at_ns: u64,
    kind: EventKind,
    text: String,
    /// The node's state after the event, if it changed.
    state: Option<(NodeState, Vec<Row>)>,
    /// The alternative steps that were enabled instead of this one.
    others: Vec<String>,
    /// The text that a message shares with its repetitions, if that is not all of it.
    pattern: Option<String>,
}

#[derive(Clone, Debug, PartialEq)]
enum EventKind {
    Received {
        link: (usize, usize),
        sent: Point,
    },
    Lost {
        link: (usize, usize),
        sent: Point,
        why: String,
    },
    InFlight {
        link: (usize, usize),
        sent: Point,
    },
    Request {
        node: usize,
    },
    /// An event in the client lane.
    Response {
        node: usize,
        /// The ID of the request, if the event is known to complete one.
        request: Option<u64>,
    },
    /// A spontaneous step, such as a timeout.
    Action {
        node: usize,
    },
    /// A change of the role or the round.
    Role {
        node: usize,
    },
    /// A change of [`NodeState::news`].
    News {
        node: usize,
    },
    /// A notification that was moved out of the client lane.
    Status {
        node: usize,
    },
    /// A step that changes only the state.
    Step {
        node: usize,
    },
    Condition {
        node: usize,
        condition: Condition,
    },
    Links {
        cut: Vec<(usize, usize)>,
    },
    Note,
}

impl EventKind {
    /// The node in whose lane the event is drawn.
    const fn node(&self) -> Option<usize> {
        match self {
            Self::Received { link, .. } | Self::Lost { link, .. } | Self::InFlight { link, .. } => {
                Some(link.1)
            }
            Self::Request { node }
            | Self::Response { node, .. }
            | Self::Action { node }
            | Self::Role { node }
            | Self::News { node }
            | Self::Status { node }
            | Self::Step { node }
            | Self::Condition { node, .. } => Some(*node),
            Self::Links { .. } | Self::Note => None,
        }
    }
}

/// The events that are shown.
struct Window<'a> {
    /// The nodes before the first event.
    start: Vec<Node>,
    moments: Vec<&'a Moment>,
    /// The number of omitted events before the window, and after it.
    before: u64,
    after: u64,
}

impl SpaceTime {
    /// Creates an empty diagram with these node names.
    #[must_use]
    pub fn new<N: Into<String>>(
        title: impl Into<String>,
        nodes: impl IntoIterator<Item = N>,
    ) -> Self {
        let named = |name: N| Node { name: name.into(), ..Node::default() };
        let nodes: Vec<Node> = nodes.into_iter().map(named).collect();
        Self {
            title: title.into(),
            about: Vec::new(),
            start: nodes.clone(),
            start_of_last: None,
            nodes,
            first: Vec::new(),
            last: VecDeque::new(),
            moments_max: MOMENTS_MAX,
            from_ns: 0,
            count: 0,
            omitted_before: 0,
            omitted_after: 0,
            is_timed: true,
            shows_crashed_states: false,
            finding: Finding::Unknown,
            headline: String::new(),
            guide: guide::Guide::default(),
        }
    }

    /// Sets the number of events in the window, at least one. The default is 20,000.
    #[must_use]
    pub fn moments_max(mut self, moments_max: usize) -> Self {
        self.moments_max = moments_max.max(1);
        self
    }

    /// Starts the window at this time. Earlier events are only counted.
    #[must_use]
    pub const fn from_ns(mut self, from_ns: u64) -> Self {
        self.from_ns = from_ns;
        self
    }

    /// Makes the diagram untimed, as for a counterexample trace of a model checker. The time of an
    /// event is then the number of its step, from 1. An event with the time 0 is a separate step.
    #[must_use]
    pub const fn untimed(mut self) -> Self {
        self.is_timed = false;
        self
    }

    /// Shows the last state of a node that is down, for runs in which that state is durable.
    #[must_use]
    pub const fn showing_crashed_states(mut self) -> Self {
        self.shows_crashed_states = true;
        self
    }

    /// Sets the title.
    pub fn call(&mut self, title: impl Into<String>) {
        self.title = title.into();
    }

    /// Returns the title.
    #[must_use]
    pub fn title(&self) -> &str {
        &self.title
    }

    /// Returns the sentences that [`about`](Self::about) added.
    #[must_use]
    pub fn sentences(&self) -> &[String] {
        &self.about
    }

    /// Adds a sentence about the run, which is shown above the diagram.
    pub fn about(&mut self, sentence: impl Into<String>) {
        self.about.push(sentence.into());
    }

    /// Sets the state of a node before the first event.
    ///
    /// ```
    /// use diagram::space_time::{NodeState, SpaceTime};
    /// let mut run = SpaceTime::new("a start", ["n0"]);
    /// run.begin(0, NodeState { role: "a follower".into(), ..NodeState::default() });
    /// assert_eq!(run.last_states().collect::<Vec<_>>(), ["n0 a follower"]);
    /// assert_eq!(run.text(), "");
    /// ```
    pub fn begin(&mut self, node: usize, state: NodeState) {
        self.begin_with_rows(node, state, &[]);
    }

    /// Like [`begin`](Self::begin), with [rows of boxes](Self::state_with_rows).
    pub fn begin_with_rows(&mut self, node: usize, state: NodeState, rows: &[Row]) {
        for node in [self.nodes.get_mut(node), self.start.get_mut(node)].into_iter().flatten() {
            node.state = state.clone();
            node.rows = rows.to_vec();
        }
    }

    /// Returns the current point, for a message that is sent now.
    #[must_use]
    pub const fn point(&self, at_ns: u64) -> Point {
        Point { at_ns, index: self.count }
    }

    /// Records the delivery of a message. `link` is its sender and its receiver.
    pub fn received(
        &mut self,
        at_ns: u64,
        link: (usize, usize),
        sent: Point,
        text: impl Into<String>,
    ) {
        self.push(at_ns, EventKind::Received { link, sent }, text.into());
    }

    /// Records the loss of a message, with the reason.
    pub fn lost(
        &mut self,
        at_ns: u64,
        link: (usize, usize),
        sent: Point,
        text: impl Into<String>,
        why: impl Into<String>,
    ) {
        let why = why.into();
        self.push(at_ns, EventKind::Lost { link, sent, why }, text.into());
    }

    /// Records a message that is still in flight when the run ends.
    pub fn under_way(
        &mut self,
        at_ns: u64,
        link: (usize, usize),
        sent: Point,
        text: impl Into<String>,
    ) {
        self.push(at_ns, EventKind::InFlight { link, sent }, text.into());
    }

    /// Records a client request to a node.
    pub fn requested(&mut self, at_ns: u64, node: usize, text: impl Into<String>) {
        self.push(at_ns, EventKind::Request { node }, text.into());
    }

    /// Records a response or notification from a node to its client.
    pub fn told(&mut self, at_ns: u64, node: usize, text: impl Into<String>) {
        self.emitted(at_ns, node, None, text);
    }

    /// Like [`told`](Self::told), with the ID of the request that the event completes, if any. See
    /// [`separate_notifications`](Self::separate_notifications) for an example.
    pub fn emitted(
        &mut self,
        at_ns: u64,
        node: usize,
        request: Option<u64>,
        text: impl Into<String>,
    ) {
        self.push(at_ns, EventKind::Response { node, request }, text.into());
    }

    /// Records a spontaneous step of a node, such as a timeout. The text follows the node's name,
    /// as in `wakes`.
    ///
    /// ```
    /// use diagram::space_time::SpaceTime;
    /// let mut run = SpaceTime::new("a timeout", ["n0"]).untimed();
    /// run.acts(1, 0, "wakes");
    /// assert_eq!(run.text(), "  1.  n0         wakes\n");
    /// ```
    pub fn acts(&mut self, at_ns: u64, node: usize, text: impl Into<String>) {
        self.push(at_ns, EventKind::Action { node }, text.into());
    }

    /// Records the state of a node after a step. A change of its role, its round or its
    /// [`news`](NodeState::news) becomes a separate event.
    pub fn state(&mut self, at_ns: u64, node: usize, state: NodeState) {
        self.state_with_rows(at_ns, node, state, Vec::new());
    }

    /// Like [`state`](Self::state), with rows of boxes. The HTML report shows them instead of
    /// [`NodeState::rest`].
    pub fn state_with_rows(&mut self, at_ns: u64, node: usize, state: NodeState, rows: Vec<Row>) {
        let known = self.nodes.get_mut(node);
        let Some(known) = known.filter(|known| known.state != state || known.rows != rows) else {
            return;
        };
        known.rows.clone_from(&rows);
        let before = mem::replace(&mut known.state, state.clone());

        let headline = match (state.role.as_str(), state.round.as_str()) {
            ("", _) => String::new(),
            (role, "") => alloc::format!("is {role}"),
            (role, round) => alloc::format!("is {role} in {round}"),
        };
        let is_new = (&before.role, &before.round) != (&state.role, &state.round);
        let has_news = before.news != state.news && !state.news.is_empty();
        let news = state.news.clone();

        match self.cause(at_ns, node) {
            Some(cause) => cause.state = Some((state, rows)),
            None => {
                let (kind, text) = match is_new && !headline.is_empty() {
                    true => (EventKind::Role { node }, headline.clone()),
                    false => (EventKind::Step { node }, String::new()),
                };
                let has_pushed_headline = kind != EventKind::Step { node };
                self.push_with(at_ns, kind, text, Some((state, rows)));
                if has_pushed_headline {
                    return self.push_status_if(at_ns, node, has_news, news);
                }
            }
        }

        if is_new && !headline.is_empty() {
            self.push(at_ns, EventKind::Role { node }, headline);
        }
        self.push_status_if(at_ns, node, has_news, news);
    }

    /// Records that a node crashes, pauses or resumes.
    pub fn condition(
        &mut self,
        at_ns: u64,
        node: usize,
        condition: Condition,
        text: impl Into<String>,
    ) {
        if let Some(known) = self.nodes.get_mut(node) {
            known.condition = condition;
        }
        self.push(at_ns, EventKind::Condition { node, condition }, text.into());
    }

    /// Records the directed links, each as sender and receiver, that drop all messages from this
    /// event on. All other links work.
    pub fn links(&mut self, at_ns: u64, cut: Vec<(usize, usize)>, text: impl Into<String>) {
        self.push(at_ns, EventKind::Links { cut }, text.into());
    }

    /// Records an event that belongs to no node.
    pub fn note(&mut self, at_ns: u64, text: impl Into<String>) {
        self.push(at_ns, EventKind::Note, text.into());
    }

    /// Rewrites the texts of all requests and responses, for example to shorten request IDs.
    pub fn reword(&mut self, reword: impl Fn(&str) -> String) {
        for moment in self.first.iter_mut().chain(&mut self.last) {
            if matches!(moment.kind, EventKind::Request { .. } | EventKind::Response { .. }) {
                moment.text = reword(&moment.text);
            }
        }
    }

    /// Sets the text that the last event shares with its repetitions. See [`Line::pattern`].
    #[doc(hidden)]
    pub fn pattern(&mut self, pattern: Option<String>) {
        if let Some(last) = self.newest() {
            last.pattern = pattern;
        }
    }

    /// Sets the steps that were possible instead of the last event.
    pub fn others(&mut self, others: Vec<String>) {
        if let Some(last) = self.newest() {
            last.others = others;
        }
    }

    /// Sets the verdict, which is shown above the diagram. After a violation, the window holds the
    /// last events of the run. [`Finding::Holds`] with an empty headline shows no verdict.
    pub fn end(&mut self, finding: Finding, headline: impl Into<String>) {
        (self.finding, self.headline) = (finding, headline.into());
    }

    /// Returns the number of omitted events before and after the window.
    #[must_use]
    pub fn omitted(&self) -> (u64, u64) {
        let window = self.window();
        (window.before, window.after)
    }

    fn window(&self) -> Window<'_> {
        let (before, after) = (self.omitted_before, self.omitted_after);
        let (first, last) = (self.first.len() as u64, self.last.len() as u64);
        if self.finding != Finding::Violated || self.from_ns > 0 {
            let (start, after) = (self.start.clone(), after.saturating_add(last));
            return Window { start, moments: self.first.iter().collect(), before, after };
        }

        if let Some(start) = &self.start_of_last {
            let before = before.saturating_add(after).saturating_add(first);
            let moments = self.last.iter().collect();
            return Window { start: start.clone(), moments, before, after: 0 };
        }

        let mut start = self.start.clone();
        let mut moments: Vec<&Moment> = self.first.iter().chain(&self.last).collect();
        let surplus = moments.len().saturating_sub(self.moments_max);
        moments.drain(..surplus).for_each(|moment| apply_event(&mut start, moment));
        Window { start, moments, before: before.saturating_add(surplus as u64), after }
    }

    fn push_status_if(&mut self, at_ns: u64, node: usize, is_new: bool, text: String) {
        if is_new {
            self.push(at_ns, EventKind::News { node }, text);
        }
    }

    /// The last event, if it is the input of the step that the node has just taken.
    fn cause(&mut self, at_ns: u64, node: usize) -> Option<&mut Moment> {
        self.newest().filter(|last| {
            let is_input = matches!(
                last.kind,
                EventKind::Received { .. } | EventKind::Request { .. } | EventKind::Action { .. }
            );
            is_input && last.at_ns == at_ns && last.kind.node() == Some(node)
        })
    }

    fn newest(&mut self) -> Option<&mut Moment> {
        match self.last.is_empty() {
            true => self.first.last_mut(),
            false => self.last.back_mut(),
        }
    }

    fn push(&mut self, at_ns: u64, kind: EventKind, text: String) {
        self.push_with(at_ns, kind, text, None);
    }

    fn push_with(
        &mut self,
        at_ns: u64,
        kind: EventKind,
        text: String,
        state: Option<(NodeState, Vec<Row>)>,
    ) {
        self.count = self.count.saturating_add(1);
        let moment = Moment { at_ns, kind, text, state, others: Vec::new(), pattern: None };

        if at_ns < self.from_ns {
            self.omitted_before = self.omitted_before.saturating_add(1);
            apply_event(&mut self.start, &moment);
        } else if self.first.len() < self.moments_max {
            self.first.push(moment);
        } else {
            self.last.push_back(moment);
            if self.last.len() > self.moments_max {
                self.drop_oldest();
            }
        }
    }

    /// Drops the oldest event of `last`.
    fn drop_oldest(&mut self) {
        let Some(moment) = self.last.pop_front() else {
            return;
        };
        let start = self.start_of_last.get_or_insert_with(|| {
            let mut nodes = self.start.clone();
            self.first.iter().for_each(|moment| apply_event(&mut nodes, moment));
            nodes
        });
        apply_event(start, &moment);
        self.omitted_after = self.omitted_after.saturating_add(1);
    }
}

/// Applies an event to the state of the nodes.
fn apply_event(nodes: &mut [Node], moment: &Moment) {
    if let EventKind::Links { cut } = &moment.kind {
        for (index, node) in nodes.iter_mut().enumerate() {
            let others = cut.iter().filter(|link| link.0 == index);
            node.cut_from = others.map(|link| link.1).collect();
        }
    }

    let index = moment.kind.node();
    let Some(node) = index.and_then(|index| nodes.get_mut(index)) else {
        return;
    };
    if let EventKind::Condition { condition, .. } = moment.kind {
        node.condition = condition;
    }
    if let Some((state, rows)) = &moment.state {
        node.state.clone_from(state);
        node.rows.clone_from(rows);
    }
}
