//! Warm starts: connected clusters whose caches are filled.
//!
//! | start | reached by | fills a cache that |
//! |---|---|---|
//! | *once* | one observation at each node | a read fills, even if it expires after some hits or skips written keys |
//! | *hot* | a [reset](Subject::reset) at the first node that accepts it, then 17 observations at each node | reads fill only for a hot key, or only for a key that exists |
//! | *written* at a node | the hot start, then a reset at that node | a write at that node fills |
//!
//! Each node has its own written start, because a write at another node may invalidate its cache.
//!
//! # Invariant
//!
//! In every start, the object is in the initial state of the model. So the history of a later run
//! is complete without the warm-up. A step that would break this is left out: observations that
//! change the state, and resets after which an update has no effect, as in a write-once register.

use alloc::vec::Vec;

use objects::Model;
use transport::NodeId;

use crate::client::Client;
use crate::{Harness, Operation, Side, Subject};

/// The number of observations at each node in the hot start.
const READS: u32 = 17;
/// The time for a reset to reach the nodes that it did not wait for, in link delays.
const SPREAD_DELAYS: u64 = 4;

/// The warm starts that apply to a subject.
pub(crate) struct WarmStarts<'s, S: Subject> {
    pub(crate) once: Option<Harness<'s, S>>,
    pub(crate) hot: Option<Harness<'s, S>>,
    /// Indexed by node.
    pub(crate) written: Vec<Option<Harness<'s, S>>>,
}

impl<'s, S: Subject> WarmStarts<'s, S> {
    pub(crate) fn new(cold: &Harness<'s, S>) -> Self {
        let nodes = || (0..cold.shape().nodes()).map(NodeId);
        let once = read_once(cold);
        let first = nodes().find_map(|node| Some((node, reset_at(cold, node)?)));
        let reset = first.filter(|(node, reset)| accepts_update(reset, *node));
        let Some((_, reset)) = reset else {
            let hot = once.as_ref().and_then(|(once, readers)| read_often(once, *readers));
            return Self { once: once.map(|(once, _)| once), hot, written: Vec::new() };
        };

        let hot = match read_once(&reset) {
            Some((read, readers)) => read_often(&read, readers).unwrap_or(read),
            None => reset,
        };
        let written = nodes().map(|node| reset_at(&hot, node)).collect();
        Self { once: once.map(|(once, _)| once), hot: Some(hot), written }
    }
}

/// The cluster after a reset at `node`, or `None` if the reset did not complete.
fn reset_at<'s, S: Subject>(start: &Harness<'s, S>, node: NodeId) -> Option<Harness<'s, S>> {
    let settings = start.settings();
    let mut next = start.clone();
    let id = next.request_reset(node).ok()??;
    next.wait_for(id, settings.horizon_ns).ok()??.heard.output()?;

    let spread_ns = settings.link_delay_ns.saturating_mul(SPREAD_DELAYS);
    next.run_until(next.now().plus_nanos(spread_ns)).ok()?;
    next.forget_requests();
    Some(next)
}

/// Whether an update at `node` still takes effect, as an observation at the same node shows.
fn accepts_update<S: Subject>(reset: &Harness<'_, S>, node: NodeId) -> bool {
    let subject = reset.subject();
    let model = subject.model();
    let client = Client { home: node, reach: Side::EMPTY.complement(reset.shape().nodes()) };

    let mut harness = reset.clone();
    let initial = model.initial(&model.key(&subject.input(Operation::Update)));
    let last = Operation::BOTH.into_iter().try_fold(initial, |state, operation| {
        if operation == Operation::Observe {
            harness.run_until(harness.now().plus_nanos(reset.settings().settle_ns)).ok()?;
        }
        let answered = client.execute(&mut harness, operation).ok()?.ok()?;
        model.step(&state, &subject.input(operation), Some(&answered.output))
    });
    last.is_some()
}

/// The cluster after an observation at each node, and the nodes that completed it. Returns `None` if
/// none completes or one changes the state.
fn read_once<'s, S: Subject>(start: &Harness<'s, S>) -> Option<(Harness<'s, S>, Side)> {
    let model = start.subject().model();
    let input = start.subject().input(Operation::Observe);
    let initial = model.initial(&model.key(&input));

    let mut warm = None;
    let mut readers = Side::EMPTY;
    for node in (0..start.shape().nodes()).map(NodeId) {
        // An unanswered observation is undone, so that it neither lingers nor lets caches expire.
        let mut next = warm.as_ref().unwrap_or(start).clone();
        let Ok(Ok(observed)) = Client::sticky(node).execute(&mut next, Operation::Observe) else {
            continue;
        };
        if model.step(&initial, &input, Some(&observed.output))? != initial {
            return None;
        }
        next.forget_requests();
        warm = Some(next);
        readers.insert(node);
    }
    Some((warm?, readers))
}

/// The cluster after the remaining observations, or `None` if one fails or changes the state.
fn read_often<'s, S: Subject>(once: &Harness<'s, S>, readers: Side) -> Option<Harness<'s, S>> {
    let model = once.subject().model();
    let input = once.subject().input(Operation::Observe);
    let initial = model.initial(&model.key(&input));

    // The nodes take turns, so that no cache expires while the others are filled.
    let mut hot = once.clone();
    for _ in 1..READS {
        for node in readers.nodes() {
            hot.renew_budget();
            let observed = Client::sticky(node).execute(&mut hot, Operation::Observe).ok()?.ok()?;
            if model.step(&initial, &input, Some(&observed.output))? != initial {
                return None;
            }
        }
    }
    hot.forget_requests();
    Some(hot)
}
