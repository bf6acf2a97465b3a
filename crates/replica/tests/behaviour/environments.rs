//! The same machine in every environment.

use std::sync::mpsc;
use std::time::Duration;

use explorer::{Explorer, Requests};
use raft_core::Index;
use replica::{Event, Machine, Replica, Request, Routed};
use runtime::Runtime;
use simulator::{Specification, Trial};
use testkit::sockets::{PATIENCE, listen, wait};
use transport::cluster::Cluster;
use transport::groups::{self, GroupId, Groups};
use transport::{Choose, Describe, Ends, RequestId};

use crate::queue::{Ask, Entry, IDS, Queue, config};
use crate::requests::request;

/// A queue without waiting: a pop from an empty queue is rejected, and has no effect.
pub(crate) fn correct() -> Specification<Queue, Ask, u64> {
    Specification::new(Queue::default(), |queue, ask| {
        let entry = match ask {
            Ask::Push(number) => Entry::Push(*number),
            Ask::Pop => Entry::Pop,
            _ => return queue.read(ask),
        };
        // No pop answers that it found nothing.
        queue.apply(Index(0), &entry).unwrap_or(u64::MAX)
    })
}

pub(crate) fn ask(id: RequestId, choices: &mut dyn Choose) -> (Ask, Request<Ask>) {
    let ask = match choices.choose(3) {
        0 => Ask::Len,
        1 => Ask::Push(id.0),
        _ => Ask::Pop,
    };
    (ask.clone(), Request { id, ask })
}

#[test]
fn clients_see_one_queue_whatever_fails() {
    let trial = Trial { operations: 20, ..Trial::default() };
    let alone = trial
        .simulate::<Replica<Queue>, _>(&IDS.map(config), &correct(), ask, Event::ended, 0..12)
        .unwrap();
    assert!(alone.holds(), "{alone}");
    let routed = trial
        .simulate::<Routed<Queue>, _>(&IDS.map(config), &correct(), ask, Event::ended, 0..12)
        .unwrap();
    assert!(routed.holds(), "{routed}");
    assert!(alone.operations > 200 && routed.operations > 200, "{alone}\n{routed}");
}

#[test]
fn clients_see_one_queue_with_follower_reads() {
    let config = |id| {
        let raft = config(id).raft().clone().follower_reads().kept_bytes_max(0);
        replica::Config::new(raft, Queue::default()).snapshots(10, 1 << 20)
    };
    let trial = Trial { operations: 20, ..Trial::default() };
    let proof = trial
        .simulate::<Routed<Queue>, _>(&IDS.map(config), &correct(), ask, Event::ended, 0..24)
        .unwrap();
    assert!(proof.holds() && proof.operations > 400, "{proof}");
}

#[test]
fn a_trace_has_the_words_of_raft_and_of_the_machine() {
    let asked = request(3, Ask::Push(7));
    assert_eq!(Replica::<Queue>::request(&asked), "r3: Push(7)");
    let done = Event::Done { id: RequestId(3), reply: 1 };
    assert_eq!(Routed::<Queue>::event(&done).as_deref(), Some("answers r3: 1"));
    let vote = raft_core::Message::VoteReply { term: raft_core::Term(2), granted: true };
    assert_eq!(Replica::<Queue>::message(&vote), "vote      term 2: yes");
}

/// Three nodes with one election and one push, in every order.
#[test]
fn every_order_of_an_election_and_a_push_leads_to_the_same_queue() {
    let clients = Requests::new([(IDS[0], request(1, Ask::Push(7)))]);
    let explored = Explorer::<Replica<Queue>, _>::new(IDS, config, clients)
        .with_wakes(1)
        .with_pauses(0)
        .always("queues agree", |view| {
            let queues = view.nodes().map(|(_, node)| node.machine().numbers());
            queues.filter(|numbers| !numbers.is_empty()).all(|numbers| numbers == [7])
        })
        .sometimes("a client is answered", |view| {
            view.nodes().any(|(_, node)| !node.machine().numbers().is_empty())
        })
        .run()
        .unwrap();
    assert!(explored.holds(), "{explored:?}");
}

#[test]
fn queues_share_a_log() {
    let node = |id| groups::Config::new((0..3).map(|group| (GroupId(group), config(id))));
    let mut cluster = Cluster::<Groups<Routed<Queue>>>::new(IDS, node).start().unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();
    for group in 0..3 {
        let (group, request) = (GroupId(group), request(1, Ask::Push(group)));
        cluster.request(IDS[1], groups::Request::Ask { group, request }).unwrap();
    }
    cluster.run(Duration::from_secs(1)).unwrap();
    for group in 0..3 {
        let queue = cluster.process(IDS[2]).unwrap().get(GroupId(group)).unwrap();
        assert_eq!(queue.machine().numbers(), [group]);
    }
}

#[test]
fn a_cluster_with_sockets_and_disks_survives_a_restart() {
    let data = tempfile::tempdir().unwrap();
    let mut attempts = 0;
    let mut len = 0;
    for _ in 0..2 {
        let listeners = IDS.map(|_| listen());
        let addresses = listeners.each_ref().map(|listener| listener.local_addr().unwrap());
        let (sender, events) = mpsc::channel();
        let nodes = IDS.into_iter().zip(listeners).map(|(id, listener)| {
            let folder = data.path().join(id.to_string());
            let links = runtime::Config::new("queue", id, folder, listener);
            let links =
                IDS.into_iter().zip(addresses).fold(links, |links, (id, at)| links.peer(id, at));
            let sender = sender.clone();
            let tell = move |event| drop(sender.send(event));
            Runtime::<Routed<Queue>>::start(links, &config(id), tell).unwrap()
        });
        let nodes: Vec<_> = nodes.collect();

        // On a busy machine, an election can leave the outcome of a push unknown.
        wait("an acknowledged push", || {
            attempts += 1;
            nodes[1].request(request(attempts, Ask::Push(7))).unwrap();
            let mut events = std::iter::repeat_with(|| events.recv_timeout(PATIENCE).unwrap());
            let Some(Event::Done { reply, .. }) = events.find(|it| it.ends().is_some()) else {
                return false;
            };
            assert!((len + 1..=attempts).contains(&reply), "{reply} after {len}");
            len = reply;
            true
        });
        for node in nodes {
            node.stop().unwrap();
        }
    }
}
