//! The simulated client: sends a request, and retries among the nodes that it can reach.
//!
//! | event while waiting | reaction |
//! |---|---|
//! | the request is rejected | pause, then try the next reachable node that has no outstanding request |
//! | the outcome is unknown | retry as after a rejection, if the operation is repeatable |
//! | `timeout_ns` passes | try the next node immediately, if the operation is repeatable |
//! | any contacted node responds | done |
//! | the cluster is quiescent, and every available node holds the request | give up: no response can ever arrive |
//! | `horizon_ns` passes | give up |
//!
//! An operation is *repeatable* if it is safe to retry at a second node while the first may still
//! execute it.
//!
//! A sticky client reaches only one node, and retries it after each rejection. A rejection never
//! proves unavailability, even in a quiescent cluster: a process may check its clock only when a
//! request arrives, and so accept a later request.

use alloc::string::ToString;
use alloc::vec::Vec;

use transport::{NodeId, RequestId, Time};

use crate::evidence::{Answered, NodeAttempts, Outcome, Unanswered};
use crate::subject::{OperationResult, OutputOf};
use crate::{Answer, CapError, Harness, Operation, Shape, Side, Subject};

/// A client: its own node, and the nodes that it can reach.
#[derive(Clone, Copy)]
pub(crate) struct Client {
    pub(crate) home: NodeId,
    pub(crate) reach: Side,
}

/// The result of an operation for its client.
pub(crate) type Reply<S> = Result<Answered<OutputOf<S>>, Unanswered>;

/// The client's state for one reachable node.
struct Target {
    asked: NodeAttempts,
    /// The outstanding request at this node.
    pending: Option<RequestId>,
}

/// The final result of an operation, after all retries.
enum Completion<O> {
    Answered(Answered<O>),
    Prepared,
    Unanswered(Unanswered),
}

/// A response, classified from the point of view of one client.
enum Response<O> {
    NotMine,
    Answered(O),
    Prepared,
    Refused,
    Unknown,
}

/// Runs the *preparation*, a setup operation such as opening a session, on a fully connected
/// cluster.
pub(crate) fn prepare<S: Subject>(harness: &mut Harness<'_, S>) -> Result<(), CapError> {
    let client = Client { home: NodeId(0), reach: Side::all(harness.shape().nodes())? };
    client.prepare(harness)
}

/// Repeats the preparation while `node` is isolated, so that the node falls behind. Does nothing if
/// the subject needs no preparation.
pub(crate) fn prepare_without<S: Subject>(
    harness: &mut Harness<'_, S>,
    node: NodeId,
) -> Result<(), CapError> {
    if !harness.subject().needs_preparation() {
        return Ok(());
    }

    let nodes = harness.shape().nodes();
    let mut alone = Side::EMPTY;
    alone.insert(node);
    harness.cut(&Shape::split(nodes, alone)?)?;

    let reach = alone.complement(nodes);
    let home = reach.nodes().next().unwrap_or(node);
    // If the isolated node was the leader, the others first elect a new one.
    Client { home, reach }.prepare(harness)
}

fn preparation_error(detail: alloc::string::String) -> CapError {
    CapError::NotSteady { waited_ns: 0, detail }
}

impl Client {
    /// A sticky client, which uses only its own node.
    pub(crate) fn sticky(home: NodeId) -> Self {
        let mut reach = Side::EMPTY;
        reach.insert(home);
        Self { home, reach }
    }

    fn prepare<S: Subject>(self, harness: &mut Harness<'_, S>) -> Result<(), CapError> {
        match self.run(harness, Operation::Prepare)? {
            Completion::Prepared => Ok(()),
            Completion::Answered(_) => Err(preparation_error(
                "a response that does not complete the preparation".to_string(),
            )),
            Completion::Unanswered(unanswered) => Err(preparation_error(unanswered.to_string())),
        }
    }

    /// Issues an operation, and retries until it completes or the client gives up.
    pub(crate) fn execute<S: Subject>(
        self,
        harness: &mut Harness<'_, S>,
        operation: Operation,
    ) -> Result<Reply<S>, CapError> {
        match self.run(harness, operation)? {
            Completion::Answered(answered) => Ok(Ok(answered)),
            Completion::Unanswered(unanswered) => Ok(Err(unanswered)),
            Completion::Prepared => {
                Err(preparation_error("a preparation result for an ordinary operation".to_string()))
            }
        }
    }

    fn run<S: Subject>(
        self,
        harness: &mut Harness<'_, S>,
        operation: Operation,
    ) -> Result<Completion<OutputOf<S>>, CapError> {
        let settings = *harness.settings();
        let is_repeatable = harness.subject().is_repeatable(operation);
        let from = harness.now();
        let end = from.plus_nanos(settings.horizon_ns);
        let pause_ns = settings.pause_ns.max(1);

        let mut targets = self.targets();
        let mut turn = 0;
        let mut next_send = Some(from);
        let mut cursor = harness.answers().len();

        loop {
            if next_send.is_some_and(|at| at <= harness.now()) {
                let is_sent = send_to_next(&mut targets, &mut turn, harness, operation)?;
                let retry_at = harness.now().plus_nanos(settings.timeout_ns);
                next_send = (is_sent && is_repeatable).then_some(retry_at);
            }

            while let Some(answer) = harness.answers().get(cursor) {
                cursor += 1;
                match Self::record_response(&mut targets, answer) {
                    Response::NotMine => {}
                    Response::Answered(output) => {
                        return Ok(Completion::Answered(Answered {
                            operation,
                            client: self.home,
                            node: answer.node,
                            from,
                            at: answer.at,
                            output,
                            requests: targets.iter().map(|target| target.asked.times).sum(),
                        }));
                    }
                    Response::Prepared => return Ok(Completion::Prepared),
                    Response::Refused => next_send = Some(answer.at.plus_nanos(pause_ns)),
                    Response::Unknown if is_repeatable => {
                        next_send = Some(answer.at.plus_nanos(pause_ns));
                    }
                    Response::Unknown => {}
                }
            }

            // Give up at the horizon, or as soon as it is certain that no response can arrive.
            let is_quiescent = harness.is_quiescent() && is_blocked(&targets, is_repeatable);
            if harness.now() >= end || is_quiescent {
                if is_quiescent {
                    mark_silent(&mut targets);
                }
                let waited_ns = nanos_between(from, harness.now());
                return Ok(Completion::Unanswered(Unanswered {
                    operation,
                    client: self.home,
                    reach: self.reach,
                    attempts: targets.into_iter().map(|target| target.asked).collect(),
                    from,
                    waited_ns,
                    is_quiescent,
                }));
            }

            harness.step(next_send.unwrap_or(end).min(end))?;
        }
    }

    /// Records a response, if it belongs to one of this client's requests.
    fn record_response<O: Clone>(targets: &mut [Target], answer: &Answer<O>) -> Response<O> {
        let mut targets = targets.iter_mut();
        let Some(target) = targets.find(|target| target.pending == Some(answer.id)) else {
            return Response::NotMine;
        };

        target.pending = None;
        match &answer.heard {
            OperationResult::Answered(output) => Response::Answered(output.clone()),
            OperationResult::Prepared => Response::Prepared,
            OperationResult::Refused(reason) => {
                target.asked.outcome = Outcome::Refused(reason.clone());
                Response::Refused
            }
            OperationResult::Unknown(reason) => {
                target.asked.outcome = Outcome::Unknown(reason.clone());
                Response::Unknown
            }
        }
    }

    /// The reachable nodes in round-robin order, starting with the client's own.
    fn targets(self) -> Vec<Target> {
        let after = self.reach.nodes().filter(|&node| node > self.home);
        let before = self.reach.nodes().filter(|&node| node < self.home);
        let target = |node| Target {
            asked: NodeAttempts { node, times: 0, outcome: Outcome::Silent },
            pending: None,
        };
        let nodes = core::iter::once(self.home).chain(after).chain(before);
        nodes.map(target).collect()
    }
}

/// Sends the request to the next node that has none outstanding. Returns `false` if there is no
/// such node.
fn send_to_next<S: Subject>(
    targets: &mut [Target],
    turn: &mut usize,
    harness: &mut Harness<'_, S>,
    operation: Operation,
) -> Result<bool, CapError> {
    for _ in 0..targets.len() {
        let count = targets.len().max(1);
        let Some(target) = targets.get_mut(*turn % count) else {
            break;
        };
        *turn = (*turn + 1) % count;

        if target.pending.is_none() {
            target.asked.times = target.asked.times.saturating_add(1);
            target.pending = Some(harness.request(operation, target.asked.node)?);
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether every contacted node has an outstanding request, and the client may try no other node.
fn is_blocked(targets: &[Target], is_repeatable: bool) -> bool {
    let is_pending = |target: &Target| target.pending.is_some();
    targets.iter().any(is_pending)
        && targets
            .iter()
            .all(|target| is_pending(target) || (!is_repeatable && target.asked.times == 0))
}

/// Marks nodes with an outstanding request as silent, even if they rejected an earlier one.
fn mark_silent(targets: &mut [Target]) {
    for target in targets.iter_mut().filter(|target| target.pending.is_some()) {
        target.asked.outcome = Outcome::Silent;
    }
}

fn nanos_between(from: Time, to: Time) -> u64 {
    to.as_nanos().saturating_sub(from.as_nanos())
}
