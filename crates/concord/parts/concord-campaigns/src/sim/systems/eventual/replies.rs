//! Checks that each response of the eventually consistent store matches its request.

use clocks::VectorClock;
use consistency::eventual::{Refusal, Reply, Request};
use simulator::Violation;

/// Checks that a request's context is rejected if and only if it belongs to another key.
fn check_context(request: &Request, is_accepted: bool) -> Result<(), Violation> {
    let is_own = request.context().is_none_or(|context| context.is_of(request.key()));
    if is_accepted == is_own {
        return Ok(());
    }
    let outcome = if is_accepted { "accepted" } else { "rejected" };
    let detail = format!("the context of a request was {outcome}: {request:?}");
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

/// Checks a reply against its request. It must contain the written value, if any, and no other
/// value that the context of a put or delete covers.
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
                return wrong("the reply lacks the written value");
            }
            if !replaces_all(context, Some(*dot)) {
                return wrong("a write kept a value that it should replace");
            }
            Ok(())
        }
        (Request::Delete { context, .. }, Reply::Deleted { .. }) => {
            let context = context.clock();
            if !replaces_all(context, None) {
                return wrong("a delete kept a value that it should remove");
            }
            Ok(())
        }
        _ => wrong("the reply does not match the request"),
    }
}
