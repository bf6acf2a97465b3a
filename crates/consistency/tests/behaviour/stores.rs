//! Smoke test of the stores that this crate re-exports.

use consistency::registers::{Event, Request};
use consistency::strong::{Config, Store};
use consistency::{QuorumSystem, eventual, partial};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

#[test]
fn reexported_store_accepts_a_write() {
    let members = [0, 1, 2].map(NodeId);
    let quorums = QuorumSystem::majority(members).unwrap();
    let config = |id| Config::new(id, quorums.clone()).unwrap();
    let mut cluster = Cluster::<Store>::new(members, config).start().unwrap();

    let write = Request::Write { id: RequestId(1), key: "x".into(), value: Some("a".into()) };
    cluster.request(NodeId(0), write).unwrap();
    cluster.settle().unwrap();
    assert!(matches!(cluster.events(NodeId(0)), [Event::Written { .. }]));

    assert!(eventual::Config::new(NodeId(0), members).is_ok());
    assert!(partial::Config::new(NodeId(0), members, 2, 2).is_ok());
}
