//! Tests of the timing of lost-disk detection: how long a new node waits after a caller has
//! reported the loss, and how soon a peer stores its evidence.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use runtime::Error;
use runtime::internal::lifecycle::{Action, ConnectionId, File, Lifecycle, MemoryFiles, Settings};
use transport::environment::ClusterIdentity;
use transport::{NodeId, Time, Token};

/// Node 1, which has the address of [`NEW`] for node 2.
const CALLER: &str = "caller:1";
/// The node 2 that the caller knows.
const KNOWN: &str = "known:1";
/// A node 2 without a log.
const NEW: &str = "new:1";
/// A node 1 without a log, which dials [`NEW`].
const NAMESAKE: &str = "namesake:1";

type Endpoint = (&'static str, ConnectionId);

/// A network without delays. A host that is removed loses power, and closes no connection.
#[derive(Default)]
struct Network {
    hosts: BTreeMap<&'static str, Lifecycle>,
    connections: BTreeMap<Endpoint, Endpoint>,
    exits: Vec<Error>,
    /// The host whose writes do not complete, and how many it has begun.
    stalled_host: Option<&'static str>,
    stalled_writes: u32,
    now: Time,
    starts: u64,
}

impl Network {
    /// The caller is linked to the known node.
    fn linked() -> Self {
        let mut network = Self::default();
        network.start(CALLER, 1, &[(2, NEW)], true);
        network.start(KNOWN, 2, &[(1, CALLER)], true);
        network.run(3);
        network
    }

    /// The caller has also just greeted the new node.
    fn after_report() -> Self {
        let mut network = Self::linked();
        network.start(NEW, 2, &[], false);
        assert!(!network.is_waiting());
        network.run(1);
        assert!(network.is_waiting());
        network
    }

    fn start(&mut self, host: &'static str, id: u32, peers: &[(u32, &str)], has_log: bool) {
        let peers = peers.iter().map(|&(id, address)| (NodeId(id), address.to_owned())).collect();
        let view = ClusterIdentity {
            members: vec![NodeId(1), NodeId(2)],
            has_log,
            was_member: has_log,
            ..ClusterIdentity::default()
        };

        self.starts += 1;
        let settings = Settings { peers, ..Settings::new("test") };
        let mut node = Lifecycle::new(settings, self.starts, self.now);
        let mut files = MemoryFiles::new();
        node.open(NodeId(id), Token(has_log.into()), view.clone(), &mut files).unwrap();

        // The process starts before it has reached a peer, as in a bootstrap by name.
        node.observe(ClusterIdentity { members: Vec::new(), ..view.clone() }, None);
        assert_eq!(node.begin(&mut files), Ok(true));
        node.observe(view, None);
        self.hosts.insert(host, node);
    }

    fn is_waiting(&self) -> bool {
        assert_eq!(self.exits, []);
        !self.hosts[NEW].takes_messages()
    }

    fn run(&mut self, seconds: u32) {
        for _ in 0..seconds * 50 {
            self.now = self.now + Duration::from_millis(20);
            self.hosts.values_mut().for_each(|node| node.tick(self.now, self.now));

            while let Some((host, action)) =
                self.hosts.iter_mut().find_map(|(host, node)| Some((*host, node.next_action()?)))
            {
                self.execute(host, action);
            }
        }
    }

    fn execute(&mut self, host: &'static str, action: Action) {
        match action {
            Action::Dial(id, address) => self.dial((host, id), &address),
            Action::Send(id, bytes) => {
                if let Some((peer, id)) = self.other_end((host, id)) {
                    peer.received(id, &bytes);
                }
            }
            Action::Close(id) => {
                if let Some((peer, id)) = self.other_end((host, id)) {
                    peer.closed(id, "closed");
                }
            }
            Action::Store(..) if self.stalled_host == Some(host) => self.stalled_writes += 1,
            Action::Store(file, _) => self.hosts.get_mut(host).unwrap().stored(file, Ok(())),
            Action::Exit(error) => self.exits.push(error),
            _ => {}
        }
    }

    fn dial(&mut self, source: Endpoint, address: &str) {
        let target = self.hosts.iter_mut().find(|(host, _)| **host == address);
        let target = target.map(|(host, node)| (*host, node.accepted(Ipv4Addr::LOCALHOST.into())));

        let node = self.hosts.get_mut(source.0).unwrap();
        let Some(target) = target else { return node.closed(source.1, "unreachable") };
        node.connected(source.1);
        self.connections.extend([(source, target), (target, source)]);
    }

    fn other_end(&mut self, end: Endpoint) -> Option<(&mut Lifecycle, ConnectionId)> {
        let (host, id) = self.connections.get(&end)?;
        Some((self.hosts.get_mut(host)?, *id))
    }
}

#[test]
fn early_replacement_waits_until_rejected() {
    let mut network = Network::after_report();
    network.run(20);
    assert!(network.is_waiting());

    network.hosts.remove(KNOWN);
    network.run(4);
    assert_eq!(network.exits, [Error::OtherDirectory { node: NodeId(2), peer: NodeId(1) }]);
}

#[test]
fn wait_ends_when_address_is_corrected() {
    let mut network = Network::after_report();
    network.run(20);

    network.hosts.get_mut(CALLER).unwrap().connect(NodeId(2), KNOWN.to_owned());
    network.run(5);
    assert!(!network.is_waiting());
}

#[test]
fn wait_survives_greeting_with_same_node_id() {
    let mut network = Network::after_report();
    network.hosts.remove(CALLER);
    network.start(NAMESAKE, 1, &[(2, NEW)], false);

    network.run(3);
    assert!(network.is_waiting());

    network.run(3);
    assert!(!network.is_waiting());
}

#[test]
fn slow_write_does_not_postpone_next_token() {
    let mut network = Network::linked();
    network.stalled_host = Some(CALLER);
    for token in [2, 3] {
        network.hosts.get_mut(KNOWN).unwrap().durable(Token(token));
        network.run(2);
    }
    assert_eq!(network.stalled_writes, 1);

    network.hosts.get_mut(CALLER).unwrap().stored(File::Identity, Ok(()));
    network.run(1);
    assert_eq!(network.stalled_writes, 2);
}
