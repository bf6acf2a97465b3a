//! Space-time diagrams of a counterexample or a sample trace.

use core::fmt::Debug;

use diagram::Finding;
use diagram::space_time::{Condition, NodeState, Point, Row, SpaceTime};
use transport::network::Envelope;
use transport::{Describe, NodeId, Summary};

use crate::{Cause, Explorable, Explored, StopReason, TraceStep};

impl<P> Explored<P>
where
    P: Explorable + Describe<Message: Debug, Request: Debug, Event: Debug>,
{
    /// Draws the counterexample as a space-time diagram, or the [`longest`](Self::longest) trace if
    /// there is none.
    ///
    /// Its HTML form is one file that steps through the trace and shows the alternatives at each
    /// step. It also has a plain-text form.
    ///
    /// Labels come from the process's implementation of [`Describe`](transport::Describe). An empty
    /// implementation shows the fields.
    ///
    /// ```
    /// // Also needs the feature `checker`.
    /// use explorer::transport::Describe;
    /// use explorer::{Explorer, Requests};
    /// # use core::convert::Infallible;
    /// # use explorer::transport::{Context, Input, NodeId, Process, Recover, Stored, Time};
    ///
    /// /// A ticket office that has one seat, but never rejects a sale.
    /// #[derive(Clone, Debug, Eq, Hash, PartialEq)]
    /// struct Office {
    ///     sold: u32,
    /// }
    /// # impl Process for Office {
    /// #     type Message = (); type Request = (); type Event = u32; type Record = ();
    /// #     fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
    /// #         if let Input::Request(()) = input { self.sold += 1; cx.emit(self.sold) }
    /// #     }
    /// #     fn deadline(&self) -> Option<Time> { None }
    /// # }
    /// # impl Recover for Office {
    /// #     type Config = (); type Error = Infallible;
    /// #     fn recover(_: &(), _: Vec<Stored<()>>) -> Result<Self, Infallible> { Ok(Self { sold: 0 }) }
    /// # }
    ///
    /// impl Describe for Office {
    ///     fn request(_: &()) -> String {
    ///         "sell a seat".into()
    ///     }
    ///
    ///     fn event(number: &u32) -> Option<String> {
    ///         Some(format!("sells seat {number}"))
    ///     }
    /// }
    ///
    /// let clients = Requests::new([(NodeId(0), ()), (NodeId(0), ())]);
    /// let explored = Explorer::<Office, _>::new([NodeId(0)], |_| (), clients)
    ///     .always("one seat is sold", |view| view.nodes().all(|(_, office)| office.sold <= 1))
    ///     .run()?;
    /// let diagram = explored.diagram("the last seat");
    /// assert!(diagram.text().ends_with("  2.  n0         request sell a seat\n      n0         sells seat 2\n"));
    /// let page = diagram.html(); // write it to a file, and open that in a browser
    /// # assert!(page.contains("one seat is sold"));
    /// # Ok::<(), explorer::ExploreError>(())
    /// ```
    #[must_use]
    pub fn diagram(&self, title: impl Into<String>) -> SpaceTime {
        self.diagram_with_rows(title, |_| Vec::new())
    }

    /// Like [`diagram`](Self::diagram). The HTML form shows each node's state as the rows of boxes
    /// that `rows` returns.
    #[must_use]
    pub fn diagram_with_rows(
        &self,
        title: impl Into<String>,
        rows: fn(&P) -> Vec<Row>,
    ) -> SpaceTime {
        let names = self.start.iter().map(|(node, _)| node.to_string());
        let mut drawing = DiagramBuilder {
            run: SpaceTime::new(title, names).untimed(),
            nodes: self.start.iter().map(|(node, _)| *node).collect(),
            headlines: Vec::new(),
            sent: Vec::new(),
            step: 0,
            rows,
        };

        for (index, (_, process)) in self.start.iter().enumerate() {
            let summary = process.summary();
            drawing.headlines.push(summary.headline());
            drawing.run.begin_with_rows(index, state(summary), &rows(process));
        }

        let trace = self.violation.as_ref().map_or(&self.longest, |violation| &violation.way);
        trace.iter().for_each(|trace_step| drawing.add(trace_step));

        let mut run = drawing.end();
        if let Some(from) = self.violation.as_ref().and_then(|violation| violation.repeats_from) {
            let (from, to) = (from + 1, trace.len());
            run.about(format!("Steps {from} to {to} repeat forever."));
        }
        self.notes().iter().for_each(|note| run.about(format!("Note: {note}.")));
        let (finding, headline) = self.verdict();
        run.end(finding, headline);
        run
    }

    fn verdict(&self) -> (Finding, String) {
        if let Some(violation) = &self.violation {
            let (steps, rule) = (violation.way.len(), &violation.rule);
            return (Finding::Violated, format!("invariant broken after {steps} steps: {rule}"));
        }
        let states = self.counts.states;
        let budgets = &self.budgets;
        match self.stop_reason {
            _ if self.holds() => (
                Finding::Holds,
                format!(
                    "every rule holds in all {states} states ({budgets}), and this trace is one sample"
                ),
            ),
            StopReason::Complete
            | StopReason::Violation
            | StopReason::StatesMax
            | StopReason::Stopped => (Finding::Unknown, self.doubts().join("; ")),
        }
    }
}

fn state(summary: Summary) -> NodeState {
    let Summary { role, rank, round, news, rest } = summary;
    NodeState { role, rank, round, news, rest }
}

/// A sent message: where it was sent, and whether it has arrived.
struct SentMessage<M> {
    envelope: Envelope<M>,
    from: Point,
    has_arrived: bool,
}

struct DiagramBuilder<P: Explorable> {
    run: SpaceTime,
    nodes: Vec<NodeId>,
    /// The role and the round of each node.
    headlines: Vec<Option<String>>,
    sent: Vec<SentMessage<P::Message>>,
    /// The number of the current step, starting at 1.
    step: u64,
    rows: fn(&P) -> Vec<Row>,
}

impl<P> DiagramBuilder<P>
where
    P: Explorable + Describe<Message: Debug, Request: Debug, Event: Debug>,
{
    fn index(&self, node: NodeId) -> usize {
        self.nodes.iter().position(|other| *other == node).unwrap_or(usize::MAX)
    }

    fn link(&self, envelope: &Envelope<P::Message>) -> (usize, usize) {
        (self.index(envelope.source), self.index(envelope.target))
    }

    /// Returns the point at which this message was sent. There are two special cases: a message
    /// sent during node startup precedes the trace, and a duplicate has already been delivered
    /// once.
    fn sent(&mut self, envelope: &Envelope<P::Message>, is_duplicated: bool) -> Point {
        let mut equal = self.sent.iter_mut().filter(|sent| sent.envelope == *envelope);
        let first = equal.next();
        let sent = match first {
            Some(first) if first.has_arrived => {
                Some(equal.find(|it| !it.has_arrived).unwrap_or(first))
            }
            first => first,
        };
        let Some(sent) = sent else {
            return self.run.point(0);
        };
        sent.has_arrived |= !is_duplicated;
        sent.from
    }

    fn add(&mut self, trace_step: &TraceStep<P>) {
        self.step += 1;
        let (step, node) = (self.step, self.index(trace_step.cause.node()));
        let others =
            trace_step.others.iter().map(|other| self.describe_alternative(other)).collect();
        if trace_step.is_late {
            self.run.acts(step, node, "resumes after a long pause");
        }

        match &trace_step.cause {
            Cause::Request { request, .. } => self.run.requested(step, node, P::request(request)),
            Cause::Message(it) | Cause::Repeated(it) => {
                let is_duplicated = matches!(trace_step.cause, Cause::Repeated(_));
                let (link, from) = (self.link(it), self.sent(it, is_duplicated));
                let copy = if is_duplicated { " (duplicated)" } else { "" };
                self.run.received(step, link, from, P::message(&it.message) + copy);
            }
            Cause::Lost(it) => {
                let (link, from) = (self.link(it), self.sent(it, false));
                self.run.lost(step, link, from, P::message(&it.message), "lost");
            }
            Cause::Synced { .. } => self.run.acts(step, node, "fsync completes"),
            Cause::Woke { .. } => self.run.acts(step, node, "timeout"),
            Cause::Crashed { node: name, lost } => {
                let lost = lost_text(*lost);
                self.run.condition(step, node, Condition::Down, format!("{name} crashes{lost}"));
                self.run.condition(step, node, Condition::Up, format!("{name} recovers"));
            }
        }

        // The alternatives apply to the whole step.
        self.run.others(others);
        if !trace_step.choices.is_empty() {
            self.run.acts(step, node, format!("chooses {:?}", trace_step.choices));
        }
        if let Some(process) = &trace_step.process {
            let summary = process.summary();
            self.headlines[node] = summary.headline();
            self.run.state_with_rows(step, node, state(summary), (self.rows)(process));
        }

        let from = self.run.point(step);
        let sent = trace_step.sent.iter().cloned();
        self.sent.extend(sent.map(|envelope| SentMessage { envelope, from, has_arrived: false }));
        for event in &trace_step.events {
            if let Some(text) = P::event(event) {
                self.run.emitted(step, node, P::responds_to(event).map(|id| id.0), text);
            }
        }
    }

    /// Describes an alternative step and its effect on its node.
    fn describe_alternative(&self, other: &TraceStep<P>) -> String {
        let late = if other.is_late { "much later, " } else { "" };
        let message = |it: &Envelope<P::Message>, arrow: &str| {
            format!("{} {arrow} {}  {}", it.source, it.target, P::message(&it.message))
        };
        let cause = match &other.cause {
            Cause::Request { node, request } => format!("{node} request {}", P::request(request)),
            Cause::Message(it) => message(it, "→"),
            Cause::Repeated(it) => message(it, "→") + " (duplicated)",
            Cause::Lost(it) => message(it, "✕") + " (lost)",
            Cause::Synced { node } => format!("{node} fsync completes"),
            Cause::Woke { node } => format!("{node} timeout"),
            Cause::Crashed { node, lost } => format!("{node} crashes{}", lost_text(*lost)),
        };

        let before = self.headlines.get(self.index(other.cause.node()));
        let after = other.process.as_ref().map(|process| process.summary().headline());
        let changes = after.filter(|after| before != Some(after)).flatten().into_iter();
        let changes: Vec<String> =
            changes.chain(other.events.iter().filter_map(P::event)).collect();
        if changes.is_empty() {
            return format!("{late}{cause}");
        }
        format!("{late}{cause}; then {} {}", other.cause.node(), changes.join(", "))
    }

    /// Completes the diagram with the messages that are still in flight.
    fn end(mut self) -> SpaceTime {
        let step = self.step;
        for sent in self.sent.iter().filter(|sent| !sent.has_arrived) {
            let link = self.link(&sent.envelope);
            self.run.under_way(step, link, sent.from, P::message(&sent.envelope.message));
        }
        self.run
    }
}

fn lost_text(records: u32) -> String {
    match records {
        0 => String::new(),
        1 => " and loses its last record".to_owned(),
        _ => format!(" and loses its last {records} records"),
    }
}
