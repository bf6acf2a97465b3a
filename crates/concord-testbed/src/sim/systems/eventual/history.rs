//! Per-key causal consistency checks of the eventually consistent store.
//!
//! Clients share contexts and use any node, so they have no read-your-writes guarantee. The
//! guarantees apply to nodes: each node is a session, whose operations are its requests in order.
//! Each key satisfies two models:
//!
//! | model | operations | reason |
//! |---|---|---|
//! | causal | puts, and gets that returned one value or "never written" | versions of a key replicate together, so a node that has a write has all that its writer had |
//! | causal convergence | the same, until the first delete | a put replaces only earlier writes, so the order of writes explains every get |
//!
//! Omitting the other operations only weakens the check. These models cannot express a get with
//! several siblings, a delete, or the absence of a purged key.
//!
//! The store is not linearizable. [`Log::stale_read`] finds a counterexample: a get that starts
//! after a put has returned, at a node that has not received that put.

use clocks::Dot;
use consistency::causal;
use consistency::eventual::{Reply, Request, Versions};
use consistency::report::describe;
use consistency::{
    Completion, Consistency, Judgement, Limits, Moment, Object, ObjectInput, ObjectOutput,
    Operation, OperationId, ProcessId, Register, RegisterInput, RegisterOutput, Value, Verdict,
};
use simulator::Violation;
use transport::NodeId;

use super::stale_read::{Response, StaleRead};

type Line = Operation<ObjectInput, ObjectOutput>;

/// Everything that was asked, in order.
#[derive(Debug, Default)]
pub(super) struct Log {
    entries: Vec<Entry>,
    position: u64,
}

#[derive(Debug)]
struct Entry {
    key: u64,
    node: NodeId,
    call: Moment,
    asked: Asked,
    answer: Answer,
    /// A purge had dropped the key, so an absent key may have been written before.
    is_purged: bool,
}

#[derive(Debug)]
enum Asked {
    Get,
    Put(Value),
    Delete,
}

#[derive(Debug)]
enum Answer {
    /// No answer came.
    Open,
    Refused {
        at: Moment,
    },
    Done {
        at: Moment,
        /// The name of the write.
        dot: Option<Dot<usize>>,
        versions: Versions,
    },
}

impl Log {
    /// Adds an operation, and returns its place.
    pub(super) fn asked(
        &mut self,
        key: u64,
        node: NodeId,
        request: &Request,
        time_ns: u64,
    ) -> usize {
        let asked = match request {
            Request::Get { .. } => Asked::Get,
            Request::Put { value, .. } => Asked::Put(Value::from_bytes(value)),
            Request::Delete { .. } => Asked::Delete,
        };
        let call = self.moment(time_ns);
        self.entries.push(Entry { key, node, call, asked, answer: Answer::Open, is_purged: false });
        self.entries.len() - 1
    }

    pub(super) fn refused(&mut self, place: usize, time_ns: u64) {
        let at = self.moment(time_ns);
        self.answer(place, Answer::Refused { at });
    }

    pub(super) fn done(&mut self, place: usize, reply: &Reply, time_ns: u64) {
        let at = self.moment(time_ns);
        let dot = match reply {
            Reply::Written { dot, .. } => Some(*dot),
            Reply::Found { .. } | Reply::Deleted { .. } => None,
        };
        let versions = reply.versions().clone();
        self.answer(place, Answer::Done { at, dot, versions });
    }

    /// A purge had dropped the key before the answer.
    pub(super) fn purged(&mut self, place: usize) {
        if let Some(entry) = self.entries.get_mut(place) {
            entry.is_purged = true;
        }
    }

    fn answer(&mut self, place: usize, answer: Answer) {
        if let Some(entry) = self.entries.get_mut(place) {
            entry.answer = answer;
        }
    }

    fn moment(&mut self, time_ns: u64) -> Moment {
        let position = self.position;
        self.position += 1;
        Moment { position, time_ns: Some(time_ns) }
    }

    fn of_key(&self, key: u64) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(move |entry| entry.key == key)
    }

    /// Checks the answers about each of the first `keys` keys.
    pub(super) fn check(&self, keys: u64) -> Checked {
        for key in 0..keys {
            let lines: Vec<Line> = self.of_key(key).filter_map(|it| it.line(key)).collect();
            let first_delete = self.of_key(key).find(|it| matches!(it.asked, Asked::Delete));
            let until = first_delete.map_or(u64::MAX, |it| it.call.position);
            let undeleted: Vec<Line> =
                lines.iter().filter(|line| is_before(line, until)).cloned().collect();
            let questions =
                [(Consistency::Causal, lines), (Consistency::CausalConvergence, undeleted)];
            for (level, lines) in questions {
                match check_key(key, level, &lines) {
                    Checked::Holds => {}
                    other => return other,
                }
            }
        }
        Checked::Holds
    }

    /// The first get that was asked after a put had returned, at a node that had not heard of it, and for which the
    /// checker finds no order: the operations that show it, in words.
    pub(super) fn stale_read(&self) -> Option<StaleRead> {
        let stale = |get: &&Entry| {
            get.shown().is_some() && self.of_key(get.key).any(|put| put.was_missed_by(get))
        };
        self.entries
            .iter()
            .filter(|entry| matches!(entry.asked, Asked::Get))
            .filter(stale)
            .find_map(|get| self.refute(get))
    }

    /// All writes of its key, and this get: is there an order?
    fn refute(&self, get: &Entry) -> Option<StaleRead> {
        let is_told = |entry: &&Entry| !matches!(entry.asked, Asked::Get) || entry.call == get.call;
        let told: Vec<&Entry> = self.of_key(get.key).filter(is_told).collect();
        if told
            .iter()
            .any(|it| matches!(it.asked, Asked::Delete) && it.call.position < get.call.position)
        {
            return None;
        }
        let lines: Vec<Line> = told.iter().filter_map(|it| it.line(get.key)).collect();
        let model = register();
        let verdict = model.check_linearizable(&lines, &Limits::default(), &mut || true);
        let Verdict::Violated(violation) = verdict else {
            return None;
        };
        let shown = violation.operations.iter();
        let shown = shown.filter_map(|&OperationId(place)| lines.get(place));
        let shown: Vec<&Line> = shown.collect();
        // Prefer a missed put that the evidence names.
        let missed = told.iter().filter(|put| put.was_missed_by(get));
        let put = missed.max_by_key(|put| shown.iter().any(|line| line.call == put.call))?;
        Some(StaleRead {
            evidence: shown.iter().map(|line| in_words(&model, line)).collect(),
            key: get.key,
            write: put.response()?,
            read: get.response()?,
        })
    }
}

/// The verdict of the checkers.
#[derive(Debug, PartialEq)]
pub(super) enum Checked {
    Holds,
    Violated(Violation),
    Unknown(String),
}

/// Checks one key against one model, and verifies the certificate.
fn check_key(key: u64, level: Consistency, lines: &[Line]) -> Checked {
    let unknown = |why: String| Checked::Unknown(format!("k{key}, {level}: {why}"));
    let model = register();
    // The models speak of each session's order and of no time: one operation after the other.
    let in_turn: Vec<Line> = (0..).zip(lines).map(in_turn).collect();
    let history = match model.reads_and_writes(&in_turn) {
        Ok(history) => history,
        Err(error) => return unknown(error.to_string()),
    };
    match causal::check(&history, level, &Limits::default(), &mut || true) {
        Judgement::Holds(certificate) => match causal::verify(&history, level, &certificate) {
            Ok(()) => Checked::Holds,
            Err(error) => unknown(error.to_string()),
        },
        Judgement::Violated(anomaly) => {
            let operations = anomaly.operations.iter();
            let operations = operations.filter_map(|&OperationId(place)| lines.get(place));
            let told: Vec<String> = operations.map(|line| in_words(&model, line)).collect();
            let detail = format!("k{key}, {}: {}", anomaly.rule.name, told.join("; "));
            Checked::Violated(Violation::new(level.name(), detail))
        }
        Judgement::Unknown(reason) => unknown(reason.to_string()),
        Judgement::NotCheckable(reason) => unknown(reason.to_string()),
    }
}

impl Entry {
    /// As an operation on a register. `None` if a register has no such operation.
    fn line(&self, key: u64) -> Option<Line> {
        let (input, output) = match &self.asked {
            Asked::Put(value) => (RegisterInput::write(value.clone()), RegisterOutput::Done),
            Asked::Get => (RegisterInput::read(), RegisterOutput::Value(self.shown()?)),
            Asked::Delete => return None,
        };
        let completion = match &self.answer {
            Answer::Open => Completion::Info { at: None },
            Answer::Refused { at } => Completion::Fail { at: *at },
            Answer::Done { at, .. } => {
                Completion::Ok { at: *at, output: ObjectOutput::Register(output) }
            }
        };
        Some(Operation {
            process: ProcessId(u64::from(self.node.0)),
            call: self.call,
            input: ObjectInput::Register(input.at(format!("k{key}").as_str())),
            completion,
        })
    }

    /// The one value that was shown, or that nothing was ever written.
    fn shown(&self) -> Option<Value> {
        let Answer::Done { versions, .. } = &self.answer else {
            return None;
        };
        let mut values = versions.values();
        match (values.next(), values.len()) {
            (Some(value), 0) => Some(Value::from_bytes(value)),
            (None, _) if versions.is_unwritten() && !self.is_purged => Some(Value::Nil),
            _ => None,
        }
    }

    /// The response to a successful put or get.
    fn response(&self) -> Option<Response> {
        let Answer::Done { at, dot, versions } = &self.answer else {
            return None;
        };
        let value = match dot {
            Some(dot) => versions.sibling(*dot).map(|sibling| &sibling.value),
            None => versions.values().next(),
        };
        let value = value.map_or_else(|| "nothing".to_owned(), |it| it.escape_ascii().to_string());
        Some(Response { node: self.node, at_ns: at.time_ns?, value })
    }

    /// Whether this put had returned when `get` was asked, and the node that showed it did not know of it.
    fn was_missed_by(&self, get: &Self) -> bool {
        let Answer::Done { at, dot: Some(dot), .. } = &self.answer else {
            return false;
        };
        let Answer::Done { versions, .. } = &get.answer else {
            return false;
        };
        at.position < get.call.position && !versions.has_seen(*dot)
    }
}

fn register() -> Object {
    Object::Register(Register::new(Value::Nil))
}

/// Whether a get had returned by then, or a put was asked.
fn is_before(line: &Line, position: u64) -> bool {
    let moment = match line.completion {
        Completion::Ok { output: ObjectOutput::Register(RegisterOutput::Value(_)), at } => at,
        _ => line.call,
    };
    moment.position < position
}

/// The same operation at its own two moments, so that none overlaps another.
fn in_turn((place, line): (u64, &Line)) -> Line {
    let mut line = line.clone();
    let moment = |position| Moment { position, time_ns: None };
    line.call = moment(2 * place);
    if let Completion::Ok { at, .. } | Completion::Fail { at } = &mut line.completion {
        *at = moment(2 * place + 1);
    }
    line
}

fn in_words(model: &Object, line: &Line) -> String {
    let at_ms = line.call.time_ns.unwrap_or(0) / 1_000_000;
    format!("at {at_ms} ms {}", describe(model, line))
}

#[cfg(test)]
mod tests {
    use clocks::VectorClock;
    use consistency::eventual::KeyVersions;
    use transport::RequestId;

    use super::*;

    /// Two nodes, and the versions of key 0 that they hold.
    struct Nodes {
        log: Log,
        held: [Versions; 2],
        asked: u64,
    }

    impl Nodes {
        fn new() -> Self {
            let unwritten = Versions::new(2).expect("two slots");
            Self { log: Log::default(), held: [unwritten.clone(), unwritten], asked: 0 }
        }

        fn ask(&mut self, node: usize, request: impl FnOnce(RequestId) -> Request) -> usize {
            self.asked += 1;
            let request = request(RequestId(self.asked));
            self.log.asked(0, NodeId(node as u32), &request, 0)
        }

        fn item(&self, node: usize) -> KeyVersions {
            KeyVersions { key: "k0".into(), versions: self.held[node].clone() }
        }

        /// Replaces everything that the node knows.
        fn put(&mut self, node: usize, value: &str) {
            let item = self.item(node);
            let place = self.ask(node, |id| Request::Put {
                id,
                key: "k0".into(),
                value: value.into(),
                context: item.context(),
            });
            let context: VectorClock = self.held[node].context().clone();
            let dot = self.held[node].put(node, &context, value.into());
            let dot = dot.expect("a free dot");
            let item = self.item(node);
            self.log.done(place, &Reply::Written { dot, item }, 0);
        }

        fn get(&mut self, node: usize) {
            let place = self.ask(node, |id| Request::Get { id, key: "k0".into() });
            let item = self.item(node);
            self.log.done(place, &Reply::Found { item }, 0);
        }

        fn delete(&mut self, node: usize) {
            let item = self.item(node);
            let place = self.ask(node, |id| Request::Delete {
                id,
                key: "k0".into(),
                context: item.context(),
            });
            let context: VectorClock = self.held[node].context().clone();
            let deleted = self.held[node].delete(&context);
            deleted.expect("a context of this key");
            let item = self.item(node);
            self.log.done(place, &Reply::Deleted { item }, 0);
        }

        fn spread(&mut self, source: usize, target: usize) {
            let theirs = self.held[source].clone();
            self.held[target].merge(&theirs).expect("as many slots");
        }

        fn rule(&self) -> Option<String> {
            match self.log.check(1) {
                Checked::Holds => None,
                Checked::Violated(violation) => Some(violation.rule),
                Checked::Unknown(reason) => panic!("{reason}"),
            }
        }
    }

    #[test]
    fn a_get_that_has_not_heard_of_a_put_is_causal_and_not_linearizable() {
        let mut nodes = Nodes::new();
        nodes.put(0, "v1");
        nodes.get(1);
        assert_eq!(nodes.rule(), None);
        let shown = nodes.log.stale_read().expect("a witness").evidence;
        assert_eq!(shown.len(), 2, "{shown:?}");
        // A node that has heard of the put gives no stale read.
        let mut nodes = Nodes::new();
        nodes.put(0, "v1");
        nodes.spread(0, 1);
        nodes.get(1);
        assert!(nodes.log.stale_read().is_none());
    }

    #[test]
    fn a_node_that_forgets_what_it_showed_is_not_causal() {
        let mut nodes = Nodes::new();
        nodes.put(0, "v1");
        nodes.put(0, "v2");
        nodes.held[0] = Versions::new(2).expect("two slots");
        nodes.get(0);
        assert_eq!(nodes.rule().as_deref(), Some("causal"));
    }

    #[test]
    fn a_node_that_shows_a_write_and_not_what_its_writer_knew_is_not_causal() {
        let mut nodes = Nodes::new();
        nodes.put(0, "v1");
        let old = nodes.held[0].clone();
        nodes.put(0, "v2");
        nodes.spread(0, 1);
        nodes.get(1);
        nodes.held[1] = old;
        nodes.get(1);
        assert_eq!(nodes.rule().as_deref(), Some("causal"));
    }

    #[test]
    fn nodes_that_choose_among_concurrent_writes_each_for_itself_do_not_converge() {
        let mut nodes = Nodes::new();
        nodes.put(0, "v1");
        nodes.put(1, "v2");
        // Each takes the other's write for the newer one.
        let [first, second] = nodes.held.clone();
        nodes.held = [second, first];
        nodes.get(0);
        nodes.get(1);
        assert_eq!(nodes.rule().as_deref(), Some("causal-convergence"));
        // After a delete the order of the two puts is no longer checked.
        let mut nodes = Nodes::new();
        nodes.delete(0);
        nodes.put(0, "v1");
        nodes.put(1, "v2");
        let [first, second] = nodes.held.clone();
        nodes.held = [second, first];
        nodes.get(0);
        nodes.get(1);
        assert_eq!(nodes.rule(), None);
    }
}
