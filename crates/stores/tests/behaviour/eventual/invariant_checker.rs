//! Tests of the invariant checker: which missing writes it accepts, and which it reports.

use stores::eventual::invariants::{InvariantChecker, InvariantViolation};
use stores::eventual::{
    CausalContext, Config, Event, EventualStore, KeyVersions, Refusal, Reply, Request, Versions,
};
use transport::{NodeId, Recover, RequestId, Stored, Token};

use super::harness::{checkpoint, context, context_for, empty, put};

/// Returns a checker that has recorded one acknowledged write, and a replica that has lost it.
fn acknowledged() -> (InvariantChecker, EventualStore) {
    let config = Config::new(NodeId(1), (0..2).map(NodeId)).unwrap();
    let mut with = Versions::new(2).unwrap();
    let dot = with.put(1, &empty(), "pear".into()).unwrap();
    let mut without = with.clone();
    without.delete(&context(&[0, 1])).unwrap();

    let item =
        |versions: &Versions| KeyVersions { key: "fruit".into(), versions: versions.clone() };
    let store = |versions: &Versions| {
        let record = checkpoint(2, vec![item(versions)]);
        let token = Token(1);
        EventualStore::recover(&config, vec![Stored { token, record }]).unwrap()
    };

    let mut checker = InvariantChecker::new();
    let id = RequestId(1);
    let sent = put("fruit", "pear", &empty())(id);
    checker.on_request(&sent);
    checker.observe(&store(&with)).unwrap();
    let item = item(&with);
    let reply = Reply::Written { dot, item };
    checker.on_response(&sent, &Event::Done { id, reply });
    (checker, store(&without))
}

fn delete(id: u64, context: CausalContext) -> Request {
    Request::Delete { id: RequestId(id), key: "fruit".into(), context }
}

fn reject(checker: &mut InvariantChecker, request: &Request) {
    let refusal = Refusal::Overloaded { requests_max: 1 };
    let request = request.clone();
    let event = Event::Refused { request, refusal };
    if let Event::Refused { request, .. } = &event {
        checker.on_response(request, &event);
    }
}

#[test]
fn rejected_delete_does_not_explain_loss() {
    let (mut checker, without) = acknowledged();
    let sent = delete(2, context_for("fruit", &context(&[0, 1])));
    checker.on_request(&sent);
    reject(&mut checker, &sent);
    let dropped = checker.observe(&without);
    assert!(matches!(dropped, Err(InvariantViolation::Dropped { .. })), "{dropped:?}");
}

#[test]
fn pending_delete_with_same_context_explains_loss() {
    let (mut checker, without) = acknowledged();
    let context = context_for("fruit", &context(&[0, 1]));
    let sent = [2, 3].map(|id| delete(id, context.clone()));
    sent.iter().for_each(|request| checker.on_request(request));
    reject(&mut checker, &sent[0]);
    checker.observe(&without).unwrap();

    // Once the second delete is rejected too, the loss is a violation.
    reject(&mut checker, &sent[1]);
    assert!(checker.acknowledged_is_durable([&without]).is_err());
}

#[test]
fn foreign_context_does_not_explain_loss() {
    let (mut checker, without) = acknowledged();
    checker.on_request(&delete(2, context_for("herbs", &context(&[0, 1]))));
    let dropped = checker.observe(&without);
    assert!(matches!(dropped, Err(InvariantViolation::Dropped { .. })), "{dropped:?}");
}
