//! Per-key causal consistency checks of the eventually consistent store.
//!
//! Clients share contexts and use any node, so they have no read-your-writes guarantee. The
//! guarantees apply to nodes: each node is a session, whose operations are its requests in order.
//! Each key satisfies two models:
//!
//! | model | operations | reason |
//! |---|---|---|
//! | causal | puts, and gets that returned one value or "never written" | versions of a key replicate together, so a node that has a write also has its causal past |
//! | causal convergence | the same, until the first delete | a put replaces only earlier writes, so the order of writes explains every get |
//!
//! Omitting the other operations only weakens the check. These models cannot express a get with
//! several siblings, a delete, or the absence of a purged key.
//!
//! The store is not linearizable. [`Log::stale_read`] finds a counterexample: a get that starts
//! after a put has returned, at a node that has not received that put.

use clocks::Dot;
use concord_harness::evidence::Evidence;
use consistency::eventual::{Reply, Request, Versions};
use consistency::history::{Completion, Moment, Operation, OperationId, ProcessId};
use consistency::model::{
    Object, ObjectInput, ObjectOutput, Register, RegisterInput, RegisterOutput,
};
use consistency::verdict::{Consistency, Judgement};
use consistency::{Limits, Value, Verdict, causal};
use simulator::Violation;
use transport::{NodeId, RequestId};

use super::stale_read::{Response, StaleRead};

type RegisterOp = Operation<ObjectInput, ObjectOutput>;

/// All requests, in order of invocation.
#[derive(Debug, Default)]
pub(super) struct Log {
    entries: Vec<Entry>,
    position: u64,
}

#[derive(Debug)]
struct Entry {
    id: RequestId,
    key: u64,
    node: NodeId,
    call: Moment,
    kind: Call,
    outcome: Outcome,
    /// A purge had dropped the key, so an absent key may have been written before.
    is_purged: bool,
}

#[derive(Debug)]
enum Call {
    Get,
    Put(Value),
    Delete,
}

#[derive(Debug)]
enum Outcome {
    /// No response has arrived.
    Pending,
    Rejected {
        at: Moment,
    },
    Done {
        at: Moment,
        /// The dot that identifies the write.
        dot: Option<Dot<usize>>,
        versions: Versions,
    },
}

impl Log {
    /// Records an invocation, and returns its index.
    pub(super) fn invoke(
        &mut self,
        key: u64,
        node: NodeId,
        request: &Request,
        time_ns: u64,
    ) -> usize {
        let kind = match request {
            Request::Get { .. } => Call::Get,
            Request::Put { value, .. } => Call::Put(Value::from_bytes(value)),
            Request::Delete { .. } => Call::Delete,
        };
        let call = self.moment(time_ns);
        self.entries.push(Entry {
            id: request.id(),
            key,
            node,
            call,
            kind,
            outcome: Outcome::Pending,
            is_purged: false,
        });
        self.entries.len() - 1
    }

    pub(super) fn rejected(&mut self, index: usize, time_ns: u64) {
        let at = self.moment(time_ns);
        self.complete(index, Outcome::Rejected { at });
    }

    pub(super) fn done(&mut self, index: usize, reply: &Reply, time_ns: u64) {
        let at = self.moment(time_ns);
        let dot = match reply {
            Reply::Written { dot, .. } => Some(*dot),
            Reply::Found { .. } | Reply::Deleted { .. } => None,
        };
        let versions = reply.versions().clone();
        self.complete(index, Outcome::Done { at, dot, versions });
    }

    /// Records that the key was purged before the response.
    pub(super) fn purged(&mut self, index: usize) {
        if let Some(entry) = self.entries.get_mut(index) {
            entry.is_purged = true;
        }
    }

    fn complete(&mut self, index: usize, result: Outcome) {
        if let Some(entry) = self.entries.get_mut(index) {
            entry.outcome = result;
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

    /// Checks the history of each of the first `keys` keys.
    pub(super) fn check(&self, keys: u64) -> CheckResult {
        for key in 0..keys {
            let ops: Vec<RegisterOp> =
                self.of_key(key).filter_map(|it| it.to_operation(key)).collect();
            let first_delete = self.of_key(key).find(|it| matches!(it.kind, Call::Delete));
            let until = first_delete.map_or(u64::MAX, |it| it.call.position);
            let undeleted: Vec<RegisterOp> =
                ops.iter().filter(|op| is_before(op, until)).cloned().collect();

            let checks = [(Consistency::Causal, ops), (Consistency::CausalConvergence, undeleted)];
            for (level, ops) in checks {
                match check_key(key, level, &ops) {
                    CheckResult::Holds => {}
                    other => return other,
                }
            }
        }
        CheckResult::Holds
    }

    /// Finds the first get that missed a put which had completed before it started, and that the
    /// checker confirms is not linearizable.
    pub(super) fn stale_read(&self) -> Option<StaleRead> {
        let stale = |get: &&Entry| {
            get.returned_value().is_some() && self.of_key(get.key).any(|put| put.was_missed_by(get))
        };
        self.entries
            .iter()
            .filter(|entry| matches!(entry.kind, Call::Get))
            .filter(stale)
            .find_map(|get| self.refute(get))
    }

    /// Returns a counterexample if this get and the writes to its key are not linearizable.
    fn refute(&self, get: &Entry) -> Option<StaleRead> {
        let is_relevant =
            |entry: &&Entry| !matches!(entry.kind, Call::Get) || entry.call == get.call;
        let relevant: Vec<&Entry> = self.of_key(get.key).filter(is_relevant).collect();
        if relevant
            .iter()
            .any(|it| matches!(it.kind, Call::Delete) && it.call.position < get.call.position)
        {
            return None;
        }

        let ops: Vec<RegisterOp> =
            relevant.iter().filter_map(|it| it.to_operation(get.key)).collect();
        let model = register();
        let verdict = model.check_linearizable(&ops, &Limits::default(), &mut || true);
        let Verdict::Violated(violation) = verdict else {
            return None;
        };

        let witness = violation.operations.iter();
        let witness = witness.filter_map(|&OperationId(index)| ops.get(index));
        let witness: Vec<&RegisterOp> = witness.collect();
        // Prefer a missed put that the evidence names.
        let missed = relevant.iter().filter(|put| put.was_missed_by(get));
        let put = missed.max_by_key(|put| witness.iter().any(|op| op.call == put.call))?;
        Some(StaleRead {
            evidence: witness.iter().map(|op| Evidence::of(&model, op).to_string()).collect(),
            key: get.key,
            write: put.response()?,
            read: get.response()?,
        })
    }
}

/// The verdict of the checkers.
#[derive(Debug, PartialEq)]
pub(super) enum CheckResult {
    Holds,
    Violated { key: u64, violation: Violation },
    Unknown(String),
}

/// Checks one key against one model, and verifies the certificate.
fn check_key(key: u64, level: Consistency, ops: &[RegisterOp]) -> CheckResult {
    let unknown = |reason: String| CheckResult::Unknown(format!("k{key}, {level}: {reason}"));
    let model = register();
    // Causal models depend only on session order, not on real time, so remove all overlap.
    let sequential: Vec<RegisterOp> = (0..).zip(ops).map(sequential).collect();
    let history = match model.reads_and_writes(&sequential) {
        Ok(history) => history,
        Err(error) => return unknown(error.to_string()),
    };

    match causal::check(&history, level, &Limits::default(), &mut || true) {
        Judgement::Holds(certificate) => match causal::verify(&history, level, &certificate) {
            Ok(()) => CheckResult::Holds,
            Err(error) => unknown(error.to_string()),
        },
        Judgement::Violated(anomaly) => {
            let operations = anomaly.operations.iter();
            let operations = operations.filter_map(|&OperationId(index)| ops.get(index));
            let evidence: Vec<_> = operations.map(|op| Evidence::of(&model, op)).collect();
            let detail = format!("k{key}, {}: {}", anomaly.rule.name, Evidence::join(&evidence));
            CheckResult::Violated { key, violation: Violation::new(level.name(), detail) }
        }
        Judgement::Unknown(reason) => unknown(reason.to_string()),
        Judgement::NotCheckable(reason) => unknown(reason.to_string()),
    }
}

impl Entry {
    /// Converts the entry to a register operation, or returns `None` if there is no equivalent.
    fn to_operation(&self, key: u64) -> Option<RegisterOp> {
        let (input, output) = match &self.kind {
            Call::Put(value) => (RegisterInput::write(value.clone()), RegisterOutput::Done),
            Call::Get => (RegisterInput::read(), RegisterOutput::Value(self.returned_value()?)),
            Call::Delete => return None,
        };
        let completion = match &self.outcome {
            Outcome::Pending => Completion::Info { at: None },
            Outcome::Rejected { at } => Completion::Fail { at: *at },
            Outcome::Done { at, .. } => {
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

    /// The only value returned, or nil if the key was never written. Otherwise `None`.
    fn returned_value(&self) -> Option<Value> {
        let Outcome::Done { versions, .. } = &self.outcome else {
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
        let Outcome::Done { at, dot, versions } = &self.outcome else {
            return None;
        };
        let value = match dot {
            Some(dot) => versions.sibling(*dot).map(|sibling| &sibling.value),
            None => versions.values().next(),
        };
        let value = value.map_or_else(|| "nil".to_owned(), transport::Bytes::abbreviated);
        Some(Response { id: self.id, node: self.node, at_ns: at.time_ns?, value })
    }

    /// Whether this put completed before `get` started, but the result of `get` does not cover it.
    fn was_missed_by(&self, get: &Self) -> bool {
        let Outcome::Done { at, dot: Some(dot), .. } = &self.outcome else {
            return false;
        };
        let Outcome::Done { versions, .. } = &get.outcome else {
            return false;
        };
        at.position < get.call.position && !versions.has_seen(*dot)
    }
}

fn register() -> Object {
    Object::Register(Register::new(Value::Nil))
}

/// Whether a get had returned, or a put had started, before `position`.
fn is_before(op: &RegisterOp, position: u64) -> bool {
    let moment = match op.completion {
        Completion::Ok { output: ObjectOutput::Register(RegisterOutput::Value(_)), at } => at,
        _ => op.call,
    };
    moment.position < position
}

/// Renumbers the call and return of an operation so that it overlaps no other.
fn sequential((index, op): (u64, &RegisterOp)) -> RegisterOp {
    let mut op = op.clone();
    let moment = |position| Moment { position, time_ns: None };
    op.call = moment(2 * index);
    if let Completion::Ok { at, .. } | Completion::Fail { at } = &mut op.completion {
        *at = moment(2 * index + 1);
    }
    op
}

#[cfg(test)]
mod tests {
    use clocks::VectorClock;
    use consistency::eventual::KeyVersions;

    use super::*;

    /// Two nodes, and the versions of key 0 that they hold.
    struct Nodes {
        log: Log,
        held: [Versions; 2],
        requests: u64,
    }

    impl Nodes {
        fn new() -> Self {
            let unwritten = Versions::new(2).expect("two slots");
            Self { log: Log::default(), held: [unwritten.clone(), unwritten], requests: 0 }
        }

        fn submit(&mut self, node: usize, request: impl FnOnce(RequestId) -> Request) -> usize {
            self.requests += 1;
            let request = request(RequestId(self.requests));
            self.log.invoke(0, NodeId(node as u32), &request, 0)
        }

        fn item(&self, node: usize) -> KeyVersions {
            KeyVersions { key: "k0".into(), versions: self.held[node].clone() }
        }

        /// Writes a value that replaces all versions at the node.
        fn put(&mut self, node: usize, value: &str) {
            let item = self.item(node);
            let index = self.submit(node, |id| Request::Put {
                id,
                key: "k0".into(),
                value: value.into(),
                context: item.context(),
            });
            let context: VectorClock = self.held[node].context().clone();
            let dot = self.held[node].put(node, &context, value.into());
            let dot = dot.expect("a free dot");
            let item = self.item(node);
            self.log.done(index, &Reply::Written { dot, item }, 0);
        }

        fn get(&mut self, node: usize) {
            let index = self.submit(node, |id| Request::Get { id, key: "k0".into() });
            let item = self.item(node);
            self.log.done(index, &Reply::Found { item }, 0);
        }

        fn delete(&mut self, node: usize) {
            let item = self.item(node);
            let index = self.submit(node, |id| Request::Delete {
                id,
                key: "k0".into(),
                context: item.context(),
            });
            let context: VectorClock = self.held[node].context().clone();
            let deleted = self.held[node].delete(&context);
            deleted.expect("a context of this key");
            let item = self.item(node);
            self.log.done(index, &Reply::Deleted { item }, 0);
        }

        fn replicate(&mut self, source: usize, target: usize) {
            let theirs = self.held[source].clone();
            self.held[target].merge(&theirs).expect("equal clock widths");
        }

        fn violated_rule(&self) -> Option<String> {
            match self.log.check(1) {
                CheckResult::Holds => None,
                CheckResult::Violated { violation, .. } => Some(violation.rule),
                CheckResult::Unknown(reason) => panic!("{reason}"),
            }
        }
    }

    #[test]
    fn stale_read_is_causal_but_not_linearizable() {
        let mut nodes = Nodes::new();
        nodes.put(0, "v1");
        nodes.get(1);
        assert_eq!(nodes.violated_rule(), None);
        let evidence = nodes.log.stale_read().expect("a witness").evidence;
        assert_eq!(evidence.len(), 2, "{evidence:?}");

        // After replication, the read is not stale.
        let mut nodes = Nodes::new();
        nodes.put(0, "v1");
        nodes.replicate(0, 1);
        nodes.get(1);
        assert!(nodes.log.stale_read().is_none());
    }

    #[test]
    fn lost_write_violates_causal() {
        let mut nodes = Nodes::new();
        nodes.put(0, "v1");
        nodes.put(0, "v2");
        nodes.held[0] = Versions::new(2).expect("two slots");
        nodes.get(0);
        assert_eq!(nodes.violated_rule().as_deref(), Some("causal"));
    }

    #[test]
    fn read_of_overwritten_value_violates_causal() {
        let mut nodes = Nodes::new();
        nodes.put(0, "v1");
        let old = nodes.held[0].clone();
        nodes.put(0, "v2");
        nodes.replicate(0, 1);
        nodes.get(1);
        nodes.held[1] = old;
        nodes.get(1);
        assert_eq!(nodes.violated_rule().as_deref(), Some("causal"));
    }

    #[test]
    fn divergent_write_order_violates_convergence() {
        let mut nodes = Nodes::new();
        nodes.put(0, "v1");
        nodes.put(1, "v2");
        // Each node treats the other's write as the newer one.
        let [first, second] = nodes.held.clone();
        nodes.held = [second, first];
        nodes.get(0);
        nodes.get(1);
        assert_eq!(nodes.violated_rule().as_deref(), Some("causal-convergence"));

        // After a delete the order of the two puts is no longer checked.
        let mut nodes = Nodes::new();
        nodes.delete(0);
        nodes.put(0, "v1");
        nodes.put(1, "v2");
        let [first, second] = nodes.held.clone();
        nodes.held = [second, first];
        nodes.get(0);
        nodes.get(1);
        assert_eq!(nodes.violated_rule(), None);
    }
}
