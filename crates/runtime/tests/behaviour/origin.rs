//! Tests that a node knows the origin of its log from the first record on, also if it never sees
//! the first entry, or compacts it at once, and that members recognise a late initial member.

use std::convert::Infallible;
use std::net::Ipv4Addr;
use std::num::NonZeroU64;
use std::time::Duration;

use runtime::internal::lifecycle::{
    Action, ConnectionId, Lifecycle, MemoryFiles, Route, Settings, fork,
};
use runtime::{Config, Origin, Runtime};
use testkit::sockets::{listen, wait};
use transport::environment::{
    Change, ClusterIdentity, ClusterVersions, Leader, Managed, Management, Peer, Peers,
};
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time, Token};

const SENDER: NodeId = NodeId(1);
const RECEIVER: NodeId = NodeId(2);

/// A life cycle with at most one connection.
struct Node {
    lifecycle: Lifecycle,
    files: MemoryFiles,
    connection: ConnectionId,
}

/// Two nodes. Only the sender dials.
struct Pair {
    sender: Node,
    receiver: Node,
    now: Time,
}

fn view(has_log: bool) -> ClusterIdentity {
    let members = vec![SENDER, RECEIVER];
    ClusterIdentity { members, has_log, was_member: true, ..ClusterIdentity::default() }
}

fn sent(lifecycle: &mut Lifecycle) -> Vec<u8> {
    match lifecycle.next_action() {
        Some(Action::Send(_, bytes)) => bytes,
        other => panic!("unexpected {other:?}"),
    }
}

impl Node {
    fn open(id: NodeId, mut files: MemoryFiles, has_log: bool) -> Self {
        let peers = vec![(RECEIVER, "receiver:1".to_owned())];
        let settings = Settings { peers, ..Settings::new("test") };
        let mut lifecycle = Lifecycle::new(settings, id.0.into(), Time::ZERO);

        let newest = Token(has_log.into());
        lifecycle.open(id, newest, view(has_log), &mut files).unwrap();
        Self { lifecycle, files, connection: ConnectionId(0) }
    }

    fn begin_log(&mut self, initial_members: Vec<NodeId>) {
        let view = ClusterIdentity { initial_members, ..view(true) };
        self.lifecycle.begin_log(view, &mut self.files).unwrap();
    }

    /// Executes the next action, and returns whether there was one.
    fn act(&mut self, peer: &mut Self) -> bool {
        match self.lifecycle.next_action() {
            Some(Action::Dial(connection, _)) => {
                self.connection = connection;
                peer.connection = peer.lifecycle.accepted(Ipv4Addr::LOCALHOST.into());
                self.lifecycle.connected(connection);
            }
            Some(Action::Send(_, bytes)) => _ = peer.lifecycle.received(peer.connection, &bytes),
            Some(Action::Close(_)) => peer.lifecycle.closed(peer.connection, "closed"),
            Some(Action::Store(file, bytes)) => {
                self.files.insert(file, bytes);
                self.lifecycle.stored(file, Ok(()));
            }
            Some(Action::Warn(warning)) if warning.kind == "cluster-id-unstated" => {}
            Some(action) => panic!("unexpected {action:?}"),
            None => return false,
        }
        true
    }
}

impl Pair {
    /// Two initial members without a log.
    fn linked() -> Self {
        let [sender, receiver] =
            [SENDER, RECEIVER].map(|id| Node::open(id, MemoryFiles::new(), false));
        Self::meet(sender, receiver)
    }

    fn meet(sender: Node, receiver: Node) -> Self {
        let mut pair = Self { sender, receiver, now: Time::ZERO };
        for _ in 0..5 {
            pair.tick();
            pair.settle();
        }
        pair
    }

    fn tick(&mut self) {
        self.now = self.now + Duration::from_millis(100);
        self.sender.lifecycle.tick(self.now, self.now);
        self.receiver.lifecycle.tick(self.now, self.now);
    }

    fn settle(&mut self) {
        while self.sender.act(&mut self.receiver) || self.receiver.act(&mut self.sender) {}
    }

    /// The sender gets a log, and the receiver a snapshot of it, before any timer runs.
    fn send_first_snapshot(&mut self) {
        self.sender.begin_log(vec![SENDER, RECEIVER]);
        assert_ne!(self.sender.lifecycle.origin(), 0);
        self.settle();

        self.receiver.lifecycle.accept(self.receiver.connection, 0).unwrap();
        self.receiver.begin_log(Vec::new());
    }
}

#[test]
fn origin_is_durable_before_first_snapshot() {
    let mut pair = Pair::linked();
    pair.send_first_snapshot();

    let after_crash = Node::open(RECEIVER, pair.receiver.files, true);
    assert_eq!(after_crash.lifecycle.origin(), pair.sender.lifecycle.origin());
}

#[test]
fn origin_is_forgotten_with_first_record() {
    let mut pair = Pair::linked();
    pair.send_first_snapshot();

    let after_crash = Node::open(RECEIVER, pair.receiver.files, false);
    assert_eq!(after_crash.lifecycle.origin(), 0);
}

#[test]
fn origin_is_reported_on_unused_connection() {
    let Pair { sender: caller, receiver: mut called, now } = Pair::linked();

    // Its messages wait for its own dial. If that fails, they use the inbound connection.
    called.lifecycle.connect(SENDER, "sender:1".to_owned());
    assert_eq!(called.lifecycle.route(SENDER), Route::Hold);

    let mut pair = Pair { sender: called, receiver: caller, now };
    pair.send_first_snapshot();
    assert_eq!(pair.receiver.lifecycle.origin(), pair.sender.lifecycle.origin());
}

#[test]
fn origin_survives_delayed_greeting() {
    let mut pair = Pair::linked();
    let mut before_log = pair.sender.lifecycle.clone();
    before_log.closed(pair.sender.connection, "cut");
    before_log.tick(pair.now + Duration::from_millis(100), pair.now);
    let Some(Action::Dial(connection, _)) = before_log.next_action() else { panic!("no dial") };
    before_log.connected(connection);
    let delayed = pair.receiver.lifecycle.accepted(Ipv4Addr::LOCALHOST.into());
    pair.receiver.lifecycle.received(delayed, &sent(&mut before_log));
    before_log.received(connection, &sent(&mut pair.receiver.lifecycle));
    let greeting = sent(&mut before_log);

    pair.sender.begin_log(vec![SENDER, RECEIVER]);
    pair.settle();
    pair.receiver.lifecycle.received(delayed, &greeting);

    pair.receiver.lifecycle.accept(pair.receiver.connection, 0).unwrap();
    pair.receiver.begin_log(Vec::new());
    assert_eq!(pair.receiver.lifecycle.origin(), pair.sender.lifecycle.origin());
}

#[test]
fn origin_follows_outdated_handshake() {
    let mut pair = Pair::linked();
    for node in [&mut pair.sender, &mut pair.receiver] {
        node.lifecycle.closed(node.connection, "cut");
    }

    // The sender dials again, and composes its greeting while it has no log.
    pair.tick();
    assert!(pair.sender.act(&mut pair.receiver) && pair.sender.act(&mut pair.receiver));
    assert!(pair.receiver.act(&mut pair.sender));
    pair.send_first_snapshot();
    assert_eq!(pair.receiver.lifecycle.origin(), pair.sender.lifecycle.origin());
}

/// A member of a cluster that has grown from `initial_members`. It has met no peer.
fn member(id: u32, voters: &[u32], initial_members: &[u32], cluster_id: u64) -> Node {
    let mut files = MemoryFiles::new();
    if let Some(cluster_id) = NonZeroU64::new(cluster_id) {
        fork(&mut files, NodeId(id), cluster_id, id.into()).unwrap();
    }
    let mut node = Node::open(NodeId(id), files, true);

    let ids = |ids: &[u32]| ids.iter().copied().map(NodeId).collect();
    let view = ClusterIdentity {
        members: ids(voters),
        leader: Some(Leader { term: 1, id: SENDER }),
        initial_members: ids(initial_members),
        configured_members: vec![NodeId(id)],
        ..view(true)
    };
    let peers = voters.iter().map(|id| Peer::new(NodeId(*id), true, None)).collect();
    node.lifecycle.observe(view, Some(Peers::new(peers, Some(SENDER), true)));
    node
}

fn accepts(member: Node, empty: Node) -> bool {
    matches!(Pair::meet(member, empty).sender.lifecycle.route(RECEIVER), Route::Send(_))
}

#[test]
fn empty_voter_needs_initial_list() {
    let empty = || Node::open(RECEIVER, MemoryFiles::new(), false);
    assert!(accepts(member(4, &[1, 2, 3, 4], &[1, 2], 0), empty()));
    assert!(!accepts(member(4, &[1, 2, 3, 4], &[1, 2, 3], 0), empty()));
}

#[test]
fn empty_learner_must_list_the_member() {
    for (id, is_listed) in [(1, true), (3, false)] {
        let members = [1, 2, 3].map(NodeId).to_vec();
        let peers = members.iter().map(|it| Peer::new(*it, *it != RECEIVER, None)).collect();
        let peers = Some(Peers::new(peers, None, true));
        let view = ClusterIdentity { members, ..view(true) };

        let mut member = Node::open(NodeId(id), MemoryFiles::new(), true);
        member.lifecycle.observe(view, peers);
        let before = member.files.clone();

        let member = Pair::meet(member, Node::open(RECEIVER, MemoryFiles::new(), false)).sender;
        assert_eq!(matches!(member.lifecycle.route(RECEIVER), Route::Send(_)), is_listed);
        assert_eq!(member.files != before, is_listed, "only an accepted node is stored");
    }
}

#[test]
fn empty_voter_presents_cluster_id_of_linked_member() {
    let empty = || Node::open(RECEIVER, MemoryFiles::new(), false);
    let newcomer = || member(3, &[1, 2, 3], &[1, 2], 9);
    assert!(!accepts(newcomer(), empty()));

    let mut known = Pair::meet(member(1, &[1, 2], &[1, 2], 9), empty()).receiver;
    known.lifecycle.closed(known.connection, "cut");
    assert!(accepts(newcomer(), known));
}

/// Creates a cluster in its first step, and compacts the first entry in the second.
struct Compactor {
    steps: u32,
}

impl Process for Compactor {
    type Message = ();
    type Request = ();
    type Event = ();
    type Record = ();

    const MANAGEMENT: Option<Management<Self>> = Some(Management::new());

    fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {
        self.steps += 1;
    }

    fn deadline(&self) -> Option<Time> {
        (self.steps == 1).then_some(Time::ZERO)
    }
}

impl Managed for Compactor {
    const CLUSTER_VERSION: u32 = 0;

    fn cluster_versions(&self) -> ClusterVersions {
        ClusterVersions::default()
    }

    fn cluster_identity(&self) -> Option<ClusterIdentity> {
        Some(ClusterIdentity {
            members: vec![NodeId(1)],
            has_log: self.steps > 0,
            initial_members: Vec::from_iter((self.steps == 1).then_some(NodeId(1))),
            configured_members: vec![NodeId(1)],
            ..ClusterIdentity::default()
        })
    }

    fn peers(&self) -> Option<Peers> {
        None
    }

    fn change_request(&self, _: &Change) -> Option<Self::Request> {
        None
    }

    fn change_outcome(_: &Self::Event) -> Option<Result<NodeId, String>> {
        None
    }
}

impl Recover for Compactor {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self { steps: 0 })
    }
}

#[test]
fn origin_outlives_first_entry() {
    let directory = tempfile::tempdir().unwrap();
    let config = Config::new("test", NodeId(1), directory.path(), listen());
    let node = Runtime::<Compactor>::start(config, &(), |()| {}).unwrap();

    wait("the compaction", || node.inspect(|process| process.steps) == Some(2));
    assert_eq!(node.origin(), Origin::Empty);
}
