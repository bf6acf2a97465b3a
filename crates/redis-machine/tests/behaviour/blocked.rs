//! Blocking commands in a three-node cluster. A *turn* is the period for which an element is
//! reserved for one blocked client.

use std::collections::BTreeMap;
use std::time::Duration;

use redis_machine::{Calls, Event, Machine, Node, NodeConfig, Request};
use transport::cluster::Cluster;
use transport::{FinalEvent, NodeId, RequestId};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

/// Long enough for an entry to reach all nodes, and shorter than a turn.
const SETTLE_TIME: Duration = Duration::from_millis(150);

struct Clients {
    cluster: Cluster<Node>,
    last: u64,
    /// The replies of the requests that have ended, with spaces between their values.
    replies: BTreeMap<u64, String>,
}

fn calls(line: &str) -> Calls {
    let calls: Vec<Vec<&str>> = line.split("; ").map(|call| call.split(' ').collect()).collect();
    Calls::new(calls.iter().map(Vec::as_slice))
}

fn values(replies: &[u8]) -> String {
    let text = String::from_utf8_lossy(replies).replace("*-1", "nil");
    text.lines().filter(|line| !line.starts_with(['*', '$'])).collect::<Vec<_>>().join(" ")
}

impl Clients {
    fn new() -> Self {
        Self::with(|id| NodeConfig::new(raft_core::Config::new(id, IDS).unwrap()))
    }

    fn with(config: impl Fn(NodeId) -> NodeConfig) -> Self {
        let mut cluster = Cluster::<Node>::new(IDS, config).start().unwrap();
        let is_upgraded = |cluster: &Cluster<Node>, id| {
            cluster.process(id).unwrap().machine().cluster_version()
                == Machine::newest().cluster_version()
        };
        cluster.run_until(|cluster| IDS.iter().all(|&id| is_upgraded(cluster, id))).unwrap();
        Self { cluster, last: 0, replies: BTreeMap::new() }
    }

    fn leader(&self) -> NodeId {
        IDS.iter().find_map(|&id| self.cluster.process(id)?.raft().leader()).unwrap()
    }

    fn follower(&self) -> NodeId {
        IDS.into_iter().find(|&id| id != self.leader()).unwrap()
    }

    fn entries(&self) -> u64 {
        self.cluster.process(self.leader()).unwrap().machine().applied().0
    }

    fn run(&mut self, time: Duration) {
        self.cluster.run(time).unwrap();
        for event in IDS.into_iter().flat_map(|id| self.cluster.take_events(id)) {
            let Some(id) = event.ends().filter(|id| id.0 <= self.last) else { continue };
            let reply = match event {
                Event::Done { replies, .. } => values(&replies),
                other => format!("{other:?}"),
            };
            assert_eq!(self.replies.insert(id.0, reply), None, "{id:?} ended twice");
        }
    }

    fn send(&mut self, node: NodeId, line: &str, timeout: Option<Duration>) -> u64 {
        self.last += 1;
        let request = Request::blocking(RequestId(self.last), &calls(line), timeout);
        self.cluster.request(node, request).unwrap();
        self.last
    }

    fn block(&mut self, node: NodeId, line: &str) -> u64 {
        let client = self.send(node, line, None);
        self.run(SETTLE_TIME);
        client
    }

    fn execute(&mut self, line: &str) -> String {
        self.last += 1;
        let request = Request { id: RequestId(self.last), calls: calls(line), is_read: false };
        self.cluster.request(self.leader(), request).unwrap();
        self.run(SETTLE_TIME);
        self.run(SETTLE_TIME);
        self.replies[&self.last].clone()
    }

    fn abandon(&mut self, node: NodeId, client: u64) {
        self.cluster.request(node, Request::abandon(RequestId(client))).unwrap();
        self.run(SETTLE_TIME);
    }

    fn reply(&self, client: u64) -> &str {
        self.replies.get(&client).map_or("blocked", String::as_str)
    }
}

#[test]
fn pushes_to_two_keys_wake_both_clients() {
    for nodes in [[IDS[0], IDS[0]], [IDS[1], IDS[2]]] {
        let mut clients = Clients::new();
        let workers = nodes.map(|node| clients.block(node, "BLPOP high low 0"));
        clients.execute("RPUSH high a; RPUSH low b");
        let mut replies = workers.map(|worker| clients.reply(worker));
        replies.sort_unstable();
        assert_eq!(replies, ["high a", "low b"]);
    }
}

#[test]
fn unused_turn_passes_to_next_client() {
    let mut clients = Clients::new();
    let both = clients.block(IDS[0], "BLPOP high low 0");
    let low = clients.block(IDS[1], "BLPOP low 0");
    clients.execute("RPUSH low b; RPUSH high a");
    assert_eq!([clients.reply(both), clients.reply(low)], ["high a", "low b"]);
}

#[test]
fn reservation_requires_matching_type_and_key() {
    let mut clients = Clients::new();
    let others = ["BZPOPMIN k 0", "BLMOVE other k LEFT LEFT 0", "XREAD BLOCK 0 STREAMS k $"];
    let others = others.map(|line| clients.block(IDS[0], line));
    let pop = clients.block(IDS[1], "BLPOP k 0");
    clients.execute("RPUSH k a");
    assert_eq!(clients.reply(pop), "k a");
    assert_eq!(others.map(|other| clients.reply(other)), ["blocked"; 3]);
}

#[test]
fn wait_ends_on_timeout_or_unblock() {
    let mut clients = Clients::new();
    let timed = clients.send(IDS[0], "BLPOP l 1", Some(Duration::from_secs(1)));
    let [unblocked, last] = [IDS[1], IDS[2]].map(|node| clients.block(node, "BLPOP l 0"));
    clients.run(Duration::from_millis(690));
    assert_eq!(clients.reply(timed), "blocked");
    clients.cluster.request(IDS[1], Request::unblock(RequestId(unblocked))).unwrap();
    clients.run(Duration::from_millis(20));
    assert_eq!([clients.reply(timed), clients.reply(unblocked)], ["nil", "nil"]);
    clients.execute("RPUSH l a");
    assert_eq!(clients.reply(last), "l a");
}

#[test]
fn xadd_wakes_only_one_group_consumer() {
    let mut clients = Clients::new();
    clients.execute("XGROUP CREATE s g $ MKSTREAM");
    for at in 0..200 {
        let read = format!("XREADGROUP GROUP g c{at} COUNT 1 BLOCK 0 STREAMS s >");
        clients.send(IDS[at % 3], &read, None);
    }
    clients.run(SETTLE_TIME);

    // One stream entry costs two log entries, although 200 consumers are blocked.
    let (entries, replies) = (clients.entries(), clients.replies.len());
    clients.execute("XADD s 1-1 a b");
    clients.run(Duration::from_secs(3));
    assert_eq!((clients.entries() - entries, clients.replies.len() - replies), (2, 2));
    clients.execute("XADD s 2-1 a b; XADD s 3-1 a b; XADD s 4-1 a b");
    assert_eq!((clients.entries() - entries, clients.replies.len() - replies), (6, 6));

    clients.execute("SET s x");
    let is_unblocked = |reply: &&String| reply.starts_with("-UNBLOCKED");
    assert_eq!(clients.replies.values().filter(is_unblocked).count(), 196);
}

#[test]
fn flushall_unblocks_consumer_immediately() {
    let mut clients = Clients::new();
    clients.execute("XGROUP CREATE s g $ MKSTREAM");
    let consumer = clients.block(IDS[1], "XREADGROUP GROUP g c BLOCK 0 STREAMS s >");
    clients.execute("FLUSHALL");
    assert!(clients.reply(consumer).starts_with("-UNBLOCKED"));
}

#[test]
fn xread_receives_entry_before_trim() {
    let mut clients = Clients::new();
    clients.execute("XADD s 1-0 old entry");
    let readers = IDS.map(|node| clients.block(node, "XREAD BLOCK 0 STREAMS s $"));
    let later = clients.block(IDS[0], "XREAD BLOCK 0 STREAMS s 5-0");
    let entries = clients.entries();
    clients.execute("XADD s 1-1 a b; XTRIM s MAXLEN 0");
    assert_eq!(readers.map(|reader| clients.reply(reader)), ["s 1-1 a b"; 3]);
    assert_eq!((clients.reply(later), clients.entries() - entries), ("blocked", 1));

    // A transaction is one command.
    clients.execute("EXEC 2; XADD s 6-0 a b; XTRIM s MAXLEN 0");
    assert_eq!(clients.reply(later), "blocked");
}

#[test]
fn crashed_node_delays_waiters_only_once() {
    let mut clients = Clients::new();
    let (leader, follower) = (clients.leader(), clients.follower());
    for _ in 0..10 {
        clients.block(follower, "BLPOP l 0");
    }
    let [first, second] = [(); 2].map(|()| clients.block(leader, "BLPOP l 0"));

    clients.cluster.crash(follower, 0).unwrap();
    clients.execute("RPUSH l a");
    assert_eq!(clients.reply(first), "blocked");
    clients.run(Duration::from_millis(1_200));
    assert_eq!(clients.reply(first), "l a");
    clients.execute("RPUSH l b");
    assert_eq!(clients.reply(second), "l b");
}

#[test]
fn trimming_does_not_extend_lost_turn() {
    let mut clients = Clients::new();
    let (leader, follower) = (clients.leader(), clients.follower());
    for id in 1..=8 {
        clients.execute(&format!("XADD s {id}-1 old entry"));
    }
    clients.execute("XGROUP CREATE s g $");
    clients.block(follower, "XREADGROUP GROUP g lost BLOCK 0 STREAMS s >");
    let reader = clients.block(leader, "XREADGROUP GROUP g live BLOCK 0 STREAMS s >");
    clients.cluster.crash(follower, 0).unwrap();

    clients.execute("XADD s 9-1 a b");
    for len in (1..=8).rev() {
        clients.execute(&format!("XTRIM s MAXLEN {len}"));
    }
    assert_eq!(clients.reply(reader), "s 9-1 a b");
}

#[test]
fn client_wakes_after_snapshot_install() {
    let mut clients = Clients::with(|id| {
        let raft = raft_core::Config::new(id, IDS).unwrap().kept_bytes_max(0);
        NodeConfig::new(raft).snapshots(4, 100)
    });
    let follower = clients.follower();
    let client = clients.block(follower, "BLPOP l 0");
    let reader = clients.block(follower, "XREAD BLOCK 0 STREAMS s $");

    clients.cluster.partition(&[follower]);
    clients.execute("XADD s 1-1 a b");
    for _ in 0..20 {
        clients.execute("INCR n");
    }

    clients.cluster.heal();
    clients.run(Duration::from_secs(3));
    assert!(clients.cluster.process(follower).unwrap().snapshots().1 > 0);
    assert_eq!(clients.reply(reader), "s 1-1 a b");
    clients.execute("RPUSH l a");
    assert_eq!(clients.reply(client), "l a");
}

#[test]
fn returned_element_preserves_later_writes() {
    for (before, pop, meanwhile, read, expected) in [
        ("RPUSH k a b c", "BLMPOP 0 1 k LEFT COUNT 2", "RPUSH k d", "LRANGE k 0 -1", "a b c d"),
        ("RPUSH k a b c", "BLMPOP 0 1 k RIGHT COUNT 2", "LPOP k", "LRANGE k 0 -1", "b c"),
        ("RPUSH k a; EXPIRE k 100", "BRPOP k 0", "SET other 1", "TTL k", ":98"),
        ("RPUSH k a; PEXPIRE k 600", "BLPOP k 0", "SET other 1", "EXISTS k", ":0"),
        ("RPUSH k a", "BLPOP k 0", "FLUSHALL", "EXISTS k", ":0"),
        ("RPUSH k a", "BLPOP k 0", "DEL k", "EXISTS k", ":0"),
        ("RPUSH k a", "BLPOP k 0", "SET k text", "GET k", "text"),
        ("RPUSH k a; SET x 1", "BLPOP k 0", "SETTINGS maxmemory 1", "LRANGE k 0 -1", "a"),
        ("ZADD k 1 a 2 b", "BZMPOP 0 1 k MIN COUNT 2", "ZADD k 9 a", "ZMSCORE k a b", "9 2"),
        ("ZADD k 1 a", "BZPOPMAX k 0", "ZREM k a", "EXISTS k", ":0"),
    ] {
        let mut clients = Clients::new();
        clients.execute(before);
        let client = clients.block(IDS[0], pop);
        assert!(clients.reply(client).starts_with("k "), "{pop}");
        assert!(!clients.execute(meanwhile).starts_with('-'), "{meanwhile}");

        clients.abandon(IDS[0], client);
        clients.abandon(IDS[0], client);
        clients.run(Duration::from_millis(900));
        assert_eq!(clients.execute(read), expected, "{pop}, then {meanwhile}");
    }
}

#[test]
fn abandoned_element_goes_to_next_client() {
    let mut clients = Clients::new();
    clients.execute("RPUSH l a");
    let gone = clients.send(clients.follower(), "BLPOP l 0", None);
    clients.abandon(clients.follower(), gone);
    let next = clients.block(IDS[0], "BLPOP l 0");
    assert_eq!(clients.reply(next), "l a");
}

#[test]
fn receipt_survives_snapshot_and_rollback() {
    let mut machine = Machine::newest();
    let apply = |machine: &mut Machine, calls: Calls| {
        let (command, mut replies) = (redis_machine::Command { time_ms: 1, calls }, Vec::new());
        machine.apply(machine.applied().next(), &command, Some(&mut replies));
        values(&replies)
    };

    apply(&mut machine, calls("SETTINGS script-max-steps 5000; RPUSH l a"));
    assert_eq!(apply(&mut machine, calls("AWAIT 7 1 0 0; BLPOP l 0")), "l a");
    let script = ["EVAL", "redis.call('del', 'l') while true do end", "0"];
    assert!(apply(&mut machine, Calls::new([&script[..]])).starts_with("-ERR"));

    let mut copy = Machine::default();
    machine.snapshot().for_each(|command| copy.load(&command));
    copy.loaded(machine.applied());

    // Only the client with the receipt can return an element, and only once.
    let returns = "RETURN 7 2 LPUSH l x; RETURN 7 1 LPUSH l a; RETURN 7 1 LPUSH l a; LRANGE l 0 -1";
    assert_eq!(apply(&mut copy, calls(returns)), ":0 :1 :0 a");
}
