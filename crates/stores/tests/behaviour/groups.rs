//! Stores that share a node with others: a store waits for its own records only.

use quorum::QuorumSystem;
use stores::registers::{Event, Request};
use stores::{partial, strong};
use transport::cluster::Cluster;
use transport::groups::{self, Config, GroupId, Groups};
use transport::{NodeId, Recover, RequestId};

const MEMBERS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// Reads from a store that has no records, while one node cannot be reached and another store of
/// each node has written.
fn read<P>(config: impl Fn(NodeId) -> P::Config) -> Option<Event>
where
    P: Recover<Request = Request, Event = Event, Error: 'static, Record: Clone>,
{
    let (ours, other) = (GroupId(1), GroupId(2));
    let config =
        |id| Config::new(id, MEMBERS).groups([ours, other].map(|group| (group, config(id))));
    let mut cluster = Cluster::<Groups<P>>::new(MEMBERS, config).start().unwrap();

    let mut call = |group, request| {
        let request = groups::Request::Ask { group, request };
        cluster.request(MEMBERS[0], request).unwrap();
        cluster.settle().unwrap();
        cluster.partition(&[MEMBERS[1]]);
        match cluster.take_events(MEMBERS[0]).pop() {
            Some(groups::Event::Told { group: source, event }) if source == group => Some(event),
            _ => None,
        }
    };

    let (id, key) = (RequestId(1), "x".into());
    let value = Some("b".into());
    assert!(call(other, Request::Write { id, key, value }).is_some());
    let (id, key) = (RequestId(2), "x".into());
    call(ours, Request::Read { id, key })
}

#[test]
fn read_does_not_wait_for_other_group() {
    let quorums = QuorumSystem::majority(MEMBERS).unwrap();
    let strong = |id| strong::Config::new(id, quorums.clone()).unwrap();
    let partial = |id| partial::Config::new(id, MEMBERS, 2, 2).unwrap();
    for event in [read::<strong::Store>(strong), read::<partial::Store>(partial)] {
        assert!(matches!(event, Some(Event::Read { .. })), "{event:?}");
    }
}
