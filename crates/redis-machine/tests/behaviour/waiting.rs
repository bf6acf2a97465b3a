//! Wait queues, driven by the internal commands of the log.

use redis_machine::{Calls, Event, Node, NodeConfig, Request};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

struct Queue {
    cluster: Cluster<Node>,
    requests: u64,
}

impl Queue {
    fn new() -> Self {
        let config = |id| NodeConfig::new(raft_core::Config::new(id, IDS).unwrap());
        let mut cluster = Cluster::<Node>::new(IDS, config).start().unwrap();
        let rules = <Node as transport::Process>::RULES;
        let has_begun = |cluster: &Cluster<Node>| {
            IDS.iter().all(|&id| cluster.process(id).unwrap().machine().rules().0 == rules)
        };
        cluster.run_until(has_begun).unwrap();
        Self { cluster, requests: 0 }
    }

    /// The replies at a node, and the clients that all nodes have called up.
    fn ask(&mut self, node: usize, calls: &[&[&str]]) -> (String, Vec<u64>) {
        self.requests += 1;
        let id = RequestId(self.requests);
        let calls = Calls::new(calls.iter().copied());
        self.cluster.request(IDS[node], Request { id, calls, is_read: false }).unwrap();
        // Followers hear of the entry with the next heartbeat.
        self.cluster.run(std::time::Duration::from_millis(500)).unwrap();
        let (mut text, mut called) = (String::new(), Vec::new());
        for id in IDS {
            let mut own = Vec::new();
            for event in self.cluster.take_events(id) {
                match event {
                    Event::Done { replies, .. } => {
                        text = String::from_utf8(replies.to_vec()).unwrap();
                    }
                    Event::Ready { clients, .. } => own.extend(clients.iter().map(|it| it.1)),
                    _ => {}
                }
            }
            if id == IDS[0] {
                called = own;
            } else {
                assert_eq!(called, own, "node {id:?} says otherwise");
            }
        }
        (text, called)
    }

    fn pop(&mut self, node: usize, client: &str, mode: &str) -> (String, Vec<u64>) {
        self.ask(node, &[&["AWAIT", "1", client, "0", mode], &["BLPOP", "l", "0"]])
    }
}

#[test]
fn clients_of_all_nodes_wait_in_one_queue() {
    let mut queue = Queue::new();
    let null = "*-1\r\n".to_owned();
    for (node, client) in [(2, "7"), (0, "5"), (1, "6")] {
        assert_eq!(queue.pop(node, client, "0"), (null.clone(), vec![]));
    }
    assert_eq!(queue.ask(0, &[&["RPUSH", "l", "a"]]), (":1\r\n".into(), vec![7]));
    // It is not the turn of a new client, whichever node it asks, nor of one that came later.
    assert_eq!(queue.pop(0, "8", "0"), (null.clone(), vec![]));
    assert_eq!(queue.pop(2, "7", "1").0, "*2\r\n$1\r\nl\r\n$1\r\na\r\n");
    // Two elements, and one of the two clients leaves.
    assert_eq!(queue.ask(1, &[&["RPUSH", "l", "b", "c"]]).1, [5, 6]);
    assert_eq!(queue.ask(0, &[&["LEAVE", "1", "5"]]).1, [8]);
    assert_eq!(queue.pop(1, "6", "1").0, "*2\r\n$1\r\nl\r\n$1\r\nb\r\n");
    assert_eq!(queue.pop(0, "8", "1").0, "*2\r\n$1\r\nl\r\n$1\r\nc\r\n");
}

#[test]
fn an_element_waits_a_second_for_a_client_that_is_gone() {
    let mut queue = Queue::new();
    queue.pop(2, "7", "0");
    queue.pop(0, "5", "0");
    assert_eq!(queue.ask(0, &[&["RPUSH", "l", "a"]]).1, [7]);
    queue.cluster.run(std::time::Duration::from_secs(1)).unwrap();
    assert_eq!(queue.ask(0, &[&["RPUSH", "l", "b"]]).1, [5]);
    // Anybody may take the first one now.
    assert_eq!(queue.pop(1, "6", "0").0, "*2\r\n$1\r\nl\r\n$1\r\na\r\n");
}

#[test]
fn an_entry_wakes_all_readers_of_a_stream_and_an_acknowledgement_none() {
    let mut queue = Queue::new();
    queue.ask(0, &[&["XGROUP", "CREATE", "s", "g", "0", "MKSTREAM"]]);
    let read = |queue: &mut Queue, client: &str, id: &str| {
        queue.ask(
            1,
            &[&["AWAIT", "1", client, "0", "0"], &["XREAD", "BLOCK", "0", "STREAMS", "s", id]],
        )
    };
    // The reply says from where it reads from now on.
    assert_eq!(read(&mut queue, "5", "$"), ("-READFROM 0-0\r\n".into(), vec![]));
    assert_eq!(read(&mut queue, "6", "9-9"), ("*-1\r\n".into(), vec![]));
    let group = ["XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">"];
    assert_eq!(queue.ask(0, &[&["XADD", "s", "1-1", "a", "b"]]).1, [5, 6]);
    assert!(queue.ask(0, &[&group]).1.is_empty());
    assert_eq!(read(&mut queue, "6", "9-9"), ("*-1\r\n".into(), vec![]));
    assert_eq!(queue.ask(0, &[&["XACK", "s", "g", "1-1"]]), (":1\r\n".into(), vec![]));
    assert_eq!(queue.ask(0, &[&["XDEL", "s", "1-1"]]), (":1\r\n".into(), vec![]));
}

#[test]
fn a_consumer_that_waits_is_called_when_its_stream_goes() {
    let mut queue = Queue::new();
    queue.ask(0, &[&["XGROUP", "CREATE", "s", "g", "0", "MKSTREAM"]]);
    let read = ["XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", "s", ">"];
    assert_eq!(queue.ask(1, &[&["AWAIT", "1", "7", "0", "0"], &read]).0, "*-1\r\n");
    assert_eq!(queue.ask(0, &[&["DEL", "s"]]), (":1\r\n".into(), vec![7]));
    let reply = queue.ask(1, &[&["AWAIT", "1", "7", "0", "1"], &read]).0;
    assert_eq!(reply, "-UNBLOCKED the stream key no longer exists\r\n");
}
