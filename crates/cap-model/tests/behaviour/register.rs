//! `RegisterSubject` gives the same results as a direct implementation of `Subject`.

use cap_model::pacelc::classify;
use cap_model::sample::{SampleEvent, SampleNode, SampleRequest, SampleStore};
use cap_model::{Adversary, RegisterReply, RegisterSubject, Settings, Side, Subject};
use transport::NodeId;

fn adapter(store: SampleStore) -> RegisterSubject<SampleNode> {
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
fn adapter_matches_direct_implementation() {
    for (store, start) in [
        (SampleStore::majority(3).unwrap(), ["update PC/EC", "observe PC/EC"]),
        (SampleStore::local(3).unwrap(), ["update PA/EL", "observe PA/EL"]),
    ] {
        let expected = classify(&store).unwrap().to_string();
        let starts: Vec<_> = expected.lines().filter_map(|line| line.split(':').next()).collect();
        assert_eq!(starts, start);
        assert_eq!(classify(&adapter(store)).unwrap().to_string(), expected);
    }

    // The README shows the output of its first example.
    for (name, store) in [("majority", SampleStore::majority(3)), ("local", SampleStore::local(3))]
    {
        for claim in classify(&store.unwrap()).unwrap().claims {
            let lost =
                if claim.partition.broken.is_some() { "consistency" } else { "availability" };
            let line =
                format!("{name} {}: gives up {lost} ({})", claim.operation, claim.notation());
            assert!(include_str!("../../README.md").contains(&line), "README lacks `{line}`");
        }
    }
}

#[test]
fn served_sides_and_readiness_are_configurable() {
    let subject = || adapter(SampleStore::local(3).unwrap());
    let minority = Side::of([NodeId(0)]).unwrap();
    assert!(!subject().serves(minority));
    assert!(subject().serving(|side| !side.is_empty()).serves(minority));
    assert!(Adversary::new(&subject().steady_when(|_| false), &Settings::default()).is_err());
}
