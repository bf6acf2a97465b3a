//! `RegisterSubject` gives the results of a subject that implements the trait itself.

use cap_model::pacelc::classify;
use cap_model::sample::{SampleEvent, SampleNode, SampleRequest, SampleStore};
use cap_model::{Adversary, RegisterReply, RegisterSubject, Settings, Side, Subject};
use transport::NodeId;

fn described(store: SampleStore) -> RegisterSubject<SampleNode> {
    RegisterSubject::new(
        store.nodes(),
        move |node| store.node(node),
        |id, value| SampleRequest::Write { id, value },
        |id| SampleRequest::Read { id },
        |event| match *event {
            SampleEvent::Written { id } => Some((id, RegisterReply::Written)),
            SampleEvent::Value { id, value } => Some((id, RegisterReply::Value(value))),
            SampleEvent::Overloaded { id } => Some((id, RegisterReply::Rejected)),
        },
    )
}

#[test]
fn four_functions_give_the_claims_of_the_whole_subject() {
    for (store, start) in [
        (SampleStore::majority(3).unwrap(), ["update PC/EC", "observe PC/EC"]),
        (SampleStore::local(3).unwrap(), ["update PA/EL", "observe PA/EL"]),
    ] {
        let expected = classify(&store).unwrap().to_string();
        let starts: Vec<_> = expected.lines().filter_map(|line| line.split(':').next()).collect();
        assert_eq!(starts, start);
        assert_eq!(classify(&described(store)).unwrap().to_string(), expected);
    }
}

#[test]
fn the_served_sides_and_the_steady_state_can_be_set() {
    let subject = || described(SampleStore::local(3).unwrap());
    let minority = Side::of([NodeId(0)]).unwrap();
    assert!(!subject().serves(minority));
    assert!(subject().serving(|side| !side.is_empty()).serves(minority));
    assert!(Adversary::new(&subject().steady_when(|_| false), &Settings::default()).is_err());
}
