//! Checks that each response of the eventually consistent store matches its request.

use clocks::VectorClock;
use consistency::eventual::{Refusal, Reply, Request};
use simulator::Violation;

/// A request must be rejected for its context exactly if that belongs to another key.
fn check_context(request: &Request, is_done: bool) -> Result<(), Violation> {
    let is_own = request.context().is_none_or(|context| context.is_of(request.key()));
    if is_done == is_own {
        return Ok(());
    }
    let told = if is_done { "accepted" } else { "rejected" };
    let detail = format!("the context of a request was {told}: {request:?}");
    Err(Violation::new("contexts-of-their-key", detail))
}

/// Clients send only contexts that a node has returned, so a rejected one must belong to another
/// key.
pub(super) fn check_refusal(request: &Request, refusal: &Refusal) -> Result<(), Violation> {
    match refusal {
        Refusal::ContextOfAnotherKey => check_context(request, false),
        Refusal::ContextUnknown { .. }
        | Refusal::ContextWidth { .. }
        | Refusal::ContextOfAnotherEpoch { .. } => {
            let detail = format!("{refusal}: {request:?}");
            Err(Violation::new("contexts-of-their-key", detail))
        }
        _ => Ok(()),
    }
}

/// A reply fits its request. An acknowledged write is in it, unless it was replaced meanwhile, and no value that a
/// put or delete has seen.
pub(super) fn check_reply(request: &Request, reply: &Reply) -> Result<(), Violation> {
    check_context(request, true)?;
    let wrong = |what: &str| {
        let detail = format!("{what}: {request:?} was answered {reply:?}");
        Err(Violation::new("answers", detail))
    };
    let versions = reply.versions();
    let replaces_all = |context: &VectorClock, spared| {
        versions
            .siblings()
            .iter()
            .all(|sibling| Some(sibling.dot) == spared || !context.contains(sibling.dot))
    };
    match (request, reply) {
        (Request::Get { .. }, Reply::Found { .. }) => Ok(()),
        (Request::Put { value, context, .. }, Reply::Written { dot, .. }) => {
            let context = context.clock();
            let written = versions.sibling(*dot).map(|sibling| &sibling.value);
            if written != Some(value) {
                return wrong("a write does not show itself");
            }
            if !replaces_all(context, Some(*dot)) {
                return wrong("a write left what it replaces");
            }
            Ok(())
        }
        (Request::Delete { context, .. }, Reply::Deleted { .. }) => {
            let context = context.clock();
            if !replaces_all(context, None) {
                return wrong("a delete left what it removes");
            }
            Ok(())
        }
        _ => wrong("an answer to something else"),
    }
}
