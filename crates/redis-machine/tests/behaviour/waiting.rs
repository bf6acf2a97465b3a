//! The wait queues of blocked clients, driven directly by the internal commands `AWAIT` and
//! `LEAVE`.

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
        let newest = <Node as transport::environment::Managed>::CLUSTER_VERSION;
        let is_upgraded = |cluster: &Cluster<Node>| {
            IDS.iter().all(|&id| cluster.process(id).unwrap().machine().cluster_version() == newest)
        };
        cluster.run_until(is_upgraded).unwrap();
        Self { cluster, requests: 0 }
    }

    /// Executes calls at a node. Returns the replies and the woken clients, on which all nodes must
    /// agree.
    fn execute(&mut self, node: usize, calls: &[&[&str]]) -> (String, Vec<u64>) {
        self.requests += 1;
        let id = RequestId(self.requests);
        let calls = Calls::new(calls.iter().copied());
        self.cluster.request(IDS[node], Request { id, calls, is_read: false }).unwrap();
        // Followers apply the entry after the next heartbeat.
        self.cluster.run(std::time::Duration::from_millis(500)).unwrap();

        let (mut text, mut woken) = (String::new(), Vec::new());
        for id in IDS {
            let mut woken_here = Vec::new();
            for event in self.cluster.take_events(id) {
                match event {
                    Event::Done { replies, .. } => {
                        text = String::from_utf8(replies.to_vec()).unwrap();
                    }
                    Event::Ready { clients, .. } => {
                        woken_here.extend(clients.iter().map(|it| it.1))
                    }
                    _ => {}
                }
            }
            if id == IDS[0] {
                woken = woken_here;
            } else {
                assert_eq!(woken, woken_here, "node {id:?} woke different clients");
            }
        }
        (text, woken)
    }

    fn pop(&mut self, node: usize, client: &str, mode: &str) -> (String, Vec<u64>) {
        self.execute(node, &[&["AWAIT", "1", client, "0", mode], &["BLPOP", "l", "0"]])
    }
}

#[test]
fn wait_queue_is_shared_across_nodes() {
    let mut queue = Queue::new();
    let null = "*-1\r\n".to_owned();
    for (node, client) in [(2, "7"), (0, "5"), (1, "6")] {
        assert_eq!(queue.pop(node, client, "0"), (null.clone(), vec![]));
    }

    assert_eq!(queue.execute(0, &[&["RPUSH", "l", "a"]]), (":1\r\n".into(), vec![7]));
    // The element is reserved for client 7, so a later client cannot take it at any node.
    assert_eq!(queue.pop(0, "8", "0"), (null.clone(), vec![]));
    assert_eq!(queue.pop(2, "7", "1").0, "*2\r\n$1\r\nl\r\n$1\r\na\r\n");

    // Two elements wake two clients. When one of them leaves, the next client is woken.
    assert_eq!(queue.execute(1, &[&["RPUSH", "l", "b", "c"]]).1, [5, 6]);
    assert_eq!(queue.execute(0, &[&["LEAVE", "1", "5"]]).1, [8]);
    assert_eq!(queue.pop(1, "6", "1").0, "*2\r\n$1\r\nl\r\n$1\r\nb\r\n");
    assert_eq!(queue.pop(0, "8", "1").0, "*2\r\n$1\r\nl\r\n$1\r\nc\r\n");
}

#[test]
fn reservation_expires_after_one_second() {
    let mut queue = Queue::new();
    queue.pop(2, "7", "0");
    queue.pop(0, "5", "0");
    assert_eq!(queue.execute(0, &[&["RPUSH", "l", "a"]]).1, [7]);
    queue.cluster.run(std::time::Duration::from_secs(1)).unwrap();
    assert_eq!(queue.execute(0, &[&["RPUSH", "l", "b"]]).1, [5]);
    // The first element is no longer reserved.
    assert_eq!(queue.pop(1, "6", "0").0, "*2\r\n$1\r\nl\r\n$1\r\na\r\n");
}

#[test]
fn only_xadd_wakes_stream_readers() {
    let mut queue = Queue::new();
    queue.execute(0, &[&["XGROUP", "CREATE", "s", "g", "0", "MKSTREAM"]]);
    let read = |queue: &mut Queue, client: &str, id: &str| {
        queue.execute(
            1,
            &[&["AWAIT", "1", client, "0", "0"], &["XREAD", "BLOCK", "0", "STREAMS", "s", id]],
        )
    };

    // The reply resolves `$` to the ID from which later attempts read.
    assert_eq!(read(&mut queue, "5", "$"), ("-READFROM 0-0\r\n".into(), vec![]));
    assert_eq!(read(&mut queue, "6", "9-9"), ("*-1\r\n".into(), vec![]));
    let group = ["XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">"];
    assert_eq!(queue.execute(0, &[&["XADD", "s", "1-1", "a", "b"]]).1, [5, 6]);
    assert!(queue.execute(0, &[&group]).1.is_empty());

    assert_eq!(read(&mut queue, "6", "9-9"), ("*-1\r\n".into(), vec![]));
    assert_eq!(queue.execute(0, &[&["XACK", "s", "g", "1-1"]]), (":1\r\n".into(), vec![]));
    assert_eq!(queue.execute(0, &[&["XDEL", "s", "1-1"]]), (":1\r\n".into(), vec![]));
}

#[test]
fn deleting_stream_wakes_blocked_consumer() {
    let mut queue = Queue::new();
    queue.execute(0, &[&["XGROUP", "CREATE", "s", "g", "0", "MKSTREAM"]]);
    let read = ["XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", "s", ">"];
    assert_eq!(queue.execute(1, &[&["AWAIT", "1", "7", "0", "0"], &read]).0, "*-1\r\n");
    assert_eq!(queue.execute(0, &[&["DEL", "s"]]), (":1\r\n".into(), vec![7]));
    let reply = queue.execute(1, &[&["AWAIT", "1", "7", "0", "1"], &read]).0;
    assert_eq!(reply, "-UNBLOCKED the stream key no longer exists\r\n");
}
