//! Long partitions: the search for a violation that needs a timer to fire first, such as a failover
//! without fencing.
//!
//! If no path of links leads from side A to side B, then B cannot learn of an update on A. So it is
//! enough to find the earliest update that A ever completes, and any observation that B answers
//! after it. Each side runs through a [`Timeline`] with only the nodes that can reach it, and with
//! two kinds of clients.
//!
//! | client | behaviour | finds |
//! |---|---|---|
//! | *arriving* | after each step, sends one request to each node in a copy of the cluster | a node that serves after a timer, or that checks its clock |
//! | *waiting* | sends its request at the start, retries after each step, and never gives up | a timer that the request itself arms |
//!
//! A lease may outlast a failover only briefly. So the first time at which an arriving client's
//! update succeeds is found by bisection, and the observations begin as soon as it has returned.
//!
//! The search starts from warm caches. It is repeated after a write at each node of B. If both
//! operations complete, it is repeated with punctual timers, and only that result counts.

use alloc::vec;
use alloc::vec::Vec;

use transport::{NodeId, RequestId, Time};

use crate::client::Client;
use crate::evidence::{Answered, Finding};
use crate::subject::{OperationResult, OutputOf};
use crate::timeline::{Pace, Timeline};
use crate::{Adversary, CapError, Harness, Operation, Shape, Side, Subject};

/// The response that a search found, if any.
type Found<S> = Result<Option<Answered<OutputOf<S>>>, CapError>;

/// A waiting client's state for one node.
#[derive(Clone, Copy, PartialEq)]
enum Target {
    Ready,
    Pending(RequestId),
    /// The node may have executed an operation that is not repeatable.
    Spent,
}

impl<S: Subject> Adversary<'_, S> {
    /// Checks the earliest update on `update_side` with a later observation on each of the
    /// `observe_sides`, none of which it may reach. Returns a finding for each pair that completed.
    pub(crate) fn outlast(
        &self,
        shape: &Shape,
        update_side: Side,
        observe_sides: &[Side],
    ) -> Result<Vec<Finding<S::Model>>, CapError> {
        let cut = partitioned(self.warmest(), shape)?;
        let Some(update) = first_update(&cut, update_side, Pace::Rationed)? else {
            return Ok(Vec::new());
        };

        let mut findings = Vec::new();
        for &observe_side in observe_sides {
            let mut finding = self.observe_after(&cut, &update, [update_side, observe_side])?;
            for start in observe_side.nodes().filter_map(|node| self.written_at(node)) {
                if finding.as_ref().is_some_and(Finding::is_stale) {
                    break;
                }
                let cut = partitioned(start, shape)?;
                if let Some(update) = first_update(&cut, update_side, Pace::Rationed)? {
                    finding =
                        self.observe_after(&cut, &update, [update_side, observe_side])?.or(finding);
                }
            }
            findings.extend(finding);
        }
        Ok(findings)
    }

    /// Whether `side` completes the operation at any time during the partition.
    pub(crate) fn ever_serves(
        &self,
        shape: &Shape,
        side: Side,
        operation: Operation,
    ) -> Result<bool, CapError> {
        let cut = partitioned(self.warmest(), shape)?;
        Ok(first_response(&cut, side, operation, cut.now(), Pace::Rationed)?.is_some())
    }

    /// Searches for an observation after `update`, and then repeats both with punctual timers.
    fn observe_after(
        &self,
        cut: &Harness<'_, S>,
        update: &Answered<OutputOf<S>>,
        [update_side, observe_side]: [Side; 2],
    ) -> Result<Option<Finding<S::Model>>, CapError> {
        let observe = |update: &Answered<_>, pace| {
            first_response(cut, observe_side, Operation::Observe, update.at.plus_nanos(1), pace)
        };
        let Some(rationed) = observe(update, Pace::Rationed)? else {
            return Ok(None);
        };

        let pace = Pace::Punctual { end: rationed.at };
        let Some(update) = first_update(cut, update_side, pace)? else {
            return Ok(None);
        };
        observe(&update, pace)?.map(|observe| self.check_history(update, observe, 0)).transpose()
    }
}

/// A copy of `start` in which only the links of `shape` work.
pub(crate) fn partitioned<'s, S: Subject>(
    start: &Harness<'s, S>,
    shape: &Shape,
) -> Result<Harness<'s, S>, CapError> {
    let mut cut = start.clone();
    if let Some(node) = shape.lagging() {
        crate::client::prepare_without(&mut cut, node)?;
    }
    cut.cut(shape)?;
    Ok(cut)
}

/// The nodes from which a path of links leads to `side`, including its own.
pub(crate) fn upstream(shape: &Shape, side: Side) -> Side {
    let mut found = side;
    loop {
        let mut others = found.complement(shape.nodes()).nodes();
        match others.find(|&from| found.nodes().any(|to| shape.works(from, to))) {
            Some(node) => found.insert(node),
            None => return found,
        }
    }
}

/// Sends one request to `node` in a copy of the cluster, and waits for `Settings::timeout_ns`.
pub(crate) fn probe<S: Subject>(
    harness: &Harness<'_, S>,
    node: NodeId,
    operation: Operation,
) -> Found<S> {
    let from = harness.now();
    let mut copy = harness.clone();
    copy.renew_budget();
    let id = copy.request(operation, node)?;

    let answer = copy.wait_for(id, harness.settings().timeout_ns)?;
    Ok(answer.and_then(|answer| {
        let output = answer.heard.output()?.clone();
        Some(Answered { operation, client: node, node, from, at: answer.at, output, requests: 1 })
    }))
}

fn first_update<S: Subject>(cut: &Harness<'_, S>, side: Side, pace: Pace) -> Found<S> {
    first_response(cut, side, Operation::Update, cut.now(), pace)
}

/// A response on `side` to a client that begins at `from` or later. For an update, it is the
/// earliest.
fn first_response<S: Subject>(
    cut: &Harness<'_, S>,
    side: Side,
    operation: Operation,
    from: Time,
    pace: Pace,
) -> Found<S> {
    let mut timeline = Timeline::new(cut, upstream(cut.shape(), side), pace);
    timeline.skip_to(from)?;
    if let Some(answered) = probe_side(&timeline.harness, side, operation)? {
        return Ok(Some(answered));
    }

    // An operation that is not repeatable must not be outstanding at two nodes.
    let reaches = if cut.subject().is_repeatable(operation) {
        vec![side]
    } else {
        side.nodes().map(|node| Client::sticky(node).reach).collect()
    };

    let mut first = arrive(timeline.clone(), side, operation)?;
    for reach in reaches {
        let before = first.as_ref().map_or(Time::MAX, |first| first.at);
        first = wait(timeline.clone(), reach, operation, before)?.or(first);
    }
    Ok(first)
}

fn probe_side<S: Subject>(harness: &Harness<'_, S>, side: Side, operation: Operation) -> Found<S> {
    side.nodes().find_map(|node| probe(harness, node, operation).transpose()).transpose()
}

/// Runs the arriving clients.
fn arrive<S: Subject>(mut timeline: Timeline<'_, S>, side: Side, operation: Operation) -> Found<S> {
    let (mut unserved, mut answered) = loop {
        let previous = timeline.clone();
        if !timeline.step()? {
            return Ok(None);
        }
        if let Some(answered) = probe_side(&timeline.harness, side, operation)? {
            break (previous, answered);
        }
    };

    // Bisect the last step.
    let precision_ns = timeline.harness.settings().link_delay_ns.max(1);
    loop {
        let gap_ns = answered.from.as_nanos() - unserved.harness.now().as_nanos();
        if operation != Operation::Update || gap_ns <= precision_ns {
            return Ok(Some(answered));
        }

        let mut middle = unserved.clone();
        middle.advance(unserved.harness.now().plus_nanos(gap_ns / 2))?;
        match probe_side(&middle.harness, side, operation)? {
            Some(earlier) => answered = earlier,
            None => unserved = middle,
        }
    }
}

/// Runs a waiting client that uses the nodes in `reach`. A response counts only if it arrives
/// `before` that time.
fn wait<S: Subject>(
    mut timeline: Timeline<'_, S>,
    reach: Side,
    operation: Operation,
    before: Time,
) -> Found<S> {
    let is_repeatable = timeline.harness.subject().is_repeatable(operation);
    let from = timeline.harness.now();
    let mut targets: Vec<_> = reach.nodes().map(|node| (node, Target::Ready)).collect();
    let mut cursor = timeline.harness.answers().len();
    let mut requests = 0;

    let mut is_running = true;
    while is_running && timeline.harness.now() < before {
        for (node, target) in targets.iter_mut().filter(|(_, target)| *target == Target::Ready) {
            *target = Target::Pending(timeline.harness.request(operation, *node)?);
            requests += 1;
        }
        is_running = timeline.step()?;

        for answer in &timeline.harness.answers()[cursor..] {
            cursor += 1;
            let pending = Target::Pending(answer.id);
            let Some((_, target)) = targets.iter_mut().find(|(_, target)| *target == pending)
            else {
                continue;
            };

            *target = match &answer.heard {
                OperationResult::Answered(output) => {
                    return Ok((answer.at < before).then(|| Answered {
                        operation,
                        client: answer.node,
                        node: answer.node,
                        from,
                        at: answer.at,
                        output: output.clone(),
                        requests,
                    }));
                }
                OperationResult::Unknown(_) if !is_repeatable => Target::Spent,
                _ => Target::Ready,
            };
        }
    }
    Ok(None)
}
