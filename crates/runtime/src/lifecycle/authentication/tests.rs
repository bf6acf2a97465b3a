//! Tests of the authentication, frame by frame. `lifecycle/tests/secrets.rs` tests whole clusters.

use std::net::Ipv4Addr;
use std::time::Duration;

use transport::environment::ClusterIdentity;
use transport::{NodeId, Time, Token};

use super::*;
use crate::bootstrap::machine::{self, Query};
use crate::lifecycle::hello::{Reply, Response};
use crate::lifecycle::secret::Entropy;
use crate::lifecycle::{MemoryFiles, Route, Settings};

const CALLER: NodeId = NodeId(1);
const LISTENER: NodeId = NodeId(2);
const MEMBER_HOST: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
const OTHER_HOST: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 9));

/// One end of a connection.
#[derive(Clone)]
struct End {
    node: Lifecycle,
    id: ConnectionId,
    warnings: Vec<Warning>,
    is_closed: bool,
}

fn start(node: NodeId, key: u8) -> Lifecycle {
    let keys = Keys { current: Key::filled(key), previous: None };
    let settings = Settings { keys, ..Settings::new("test") };
    let mut lifecycle = Lifecycle::new(settings, node.0.into(), Time::ZERO);
    let view = ClusterIdentity::default();
    lifecycle.open(node, Token::NONE, view, &mut MemoryFiles::new()).unwrap();
    lifecycle
}

impl End {
    fn new(node: Lifecycle, id: ConnectionId) -> Self {
        Self { node, id, warnings: Vec::new(), is_closed: false }
    }

    /// Connects to the listener, and returns the opening.
    fn dial(mut node: Lifecycle) -> (Self, Vec<u8>) {
        node.connect(LISTENER, "listener:1".to_owned());
        let due = node.deadline().unwrap();
        node.tick(due, due);
        let Some(Action::Dial(id, _)) = node.next_action() else { panic!("no dial") };
        node.connected(id);

        let mut end = Self::new(node, id);
        let opening = end.output();
        (end, opening)
    }

    fn accept(mut node: Lifecycle) -> Self {
        let id = node.accepted(MEMBER_HOST);
        Self::new(node, id)
    }

    /// Delivers bytes, and returns what the node sends in response.
    fn respond(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.node.received(self.id, bytes);
        self.output()
    }

    fn output(&mut self) -> Vec<u8> {
        let mut sent = Vec::new();
        while let Some(action) = self.node.next_action() {
            match action {
                Action::Send(_, bytes) => sent.extend(bytes),
                Action::Close(id) => self.is_closed |= id == self.id,
                Action::Warn(warning) => self.warnings.push(warning),
                Action::Store(file, _) => self.node.stored(file, Ok(())),
                other => panic!("unexpected {other:?}"),
            }
        }
        sent
    }

    fn has_met(&self, peer: NodeId) -> bool {
        self.node.identity.as_ref().unwrap().ids.knows(peer)
    }

    #[track_caller]
    fn assert_gave_up(&self, kind: &str, text: &str) {
        assert!(self.is_closed);
        assert!(!self.has_met(CALLER) && !self.has_met(LISTENER));
        assert!(
            matches!(&self.warnings[..], [only] if only.kind == kind && only.message.contains(text)),
            "{:?}",
            self.warnings
        );
    }
}

/// A connection on which the caller has sent its proof, which has not arrived.
struct Handshake {
    caller: End,
    listener: End,
    opening: Vec<u8>,
    challenge: Vec<u8>,
    proof: Vec<u8>,
}

impl Handshake {
    fn new(caller: Lifecycle, listener: Lifecycle) -> Self {
        let (mut caller, opening) = End::dial(caller);
        let mut listener = End::accept(listener);
        let challenge = listener.respond(&opening);
        let proof = caller.respond(&challenge);
        Self { caller, listener, opening, challenge, proof }
    }

    fn of_members() -> Self {
        Self::new(start(CALLER, 1), start(LISTENER, 1))
    }
}

fn framed(framing: Framing<Bincode>, content: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    framing.encode(content, &mut bytes).unwrap();
    bytes
}

/// Sends a query from a caller without a secret.
pub(in crate::lifecycle) fn send_query(listener: &mut Lifecycle, line: String) {
    let id = listener.accepted(MEMBER_HOST);
    let nonces =
        Nonces { caller: Nonce::default(), listener: listener.entropy.nonce(id), channel: [0; 32] };
    let opening = Opening { version: VERSION, ..Opening::default() };
    listener.received(id, &[frame(&opening), frame(&nonces.caller)].concat());

    let proof = Proof::new(&Keys::default(), &nonces, encode(&Request::Query(line)));
    listener.received(id, &framed(PROOF, &proof));
}

#[test]
fn link_opens_after_two_round_trips() {
    // The first handshakes store the storage IDs.
    let (mut caller, mut listener) = (start(CALLER, 1), start(LISTENER, 1));
    for _ in 0..3 {
        let mut handshake = Handshake::new(caller, listener);
        let answer = handshake.listener.respond(&handshake.proof);
        let response = handshake.caller.respond(&answer);
        handshake.listener.respond(&response);
        (caller, listener) = (handshake.caller.node, handshake.listener.node);
    }

    assert!(matches!(caller.route(LISTENER), Route::Send(_)));
    assert!(matches!(listener.route(CALLER), Route::Send(_)));
}

#[test]
fn wrong_secret_is_reported_on_both_sides() {
    let Handshake { mut caller, mut listener, challenge, proof, .. } =
        Handshake::new(start(CALLER, 1), start(LISTENER, 2));
    let answer = listener.respond(&proof);
    caller.respond(&answer);

    listener.assert_gave_up("wrong-secret", "192.0.2.1 has another secret");
    caller.assert_gave_up("wrong-secret", "listener:1 has another secret");
    assert!(caller.node.link_views()[0].down.as_ref().unwrap().contains("another secret"));
    assert_eq!(listener.node.refused_count(), 1);

    // The caller has learned a nonce, and nothing else.
    assert_eq!(challenge, frame(&Challenge::Nonce(listener.node.entropy.nonce(listener.id))));
    assert_eq!(answer, frame(&Answer::WrongSecret));
}

#[test]
fn recorded_proof_is_rejected() {
    let recorded = Handshake::of_members();
    let restarted = Lifecycle { entropy: Entropy::from_seed(9), ..start(LISTENER, 1) };
    for listener in [recorded.listener.node, restarted] {
        let mut listener = End::accept(listener);
        listener.respond(&recorded.opening);
        listener.respond(&recorded.proof);
        listener.assert_gave_up("wrong-secret", "another secret");
    }
}

#[test]
fn recorded_answer_is_rejected() {
    let mut recorded = Handshake::of_members();
    let answer = recorded.listener.respond(&recorded.proof);

    recorded.caller.node.closed(recorded.caller.id, "reset");
    let (mut caller, _) = End::dial(recorded.caller.node);
    caller.respond(&recorded.challenge);
    caller.respond(&answer);
    caller.assert_gave_up("wrong-secret", "another secret");
}

#[test]
fn reflected_proof_is_rejected() {
    let Handshake { mut caller, proof, .. } = Handshake::of_members();
    let Proof { current: tag, payload, .. } = PROOF.decode(&proof).unwrap();
    caller.respond(&framed(ANSWER, &Answer::Proved { tag, payload }));
    caller.assert_gave_up("wrong-secret", "another secret");
}

#[test]
fn altered_greeting_is_rejected() {
    let Handshake { mut listener, proof, .. } = Handshake::of_members();
    let mut proof: Proof = PROOF.decode(&proof).unwrap();
    let Ok(Request::Link(mut greeting)) = Bincode.decode(&proof.payload) else { panic!() };
    greeting.source = NodeId(3);
    proof.payload = encode(&Request::Link(greeting));

    listener.respond(&framed(PROOF, &proof));
    listener.assert_gave_up("wrong-secret", "another secret");
}

/// An outsider at the listener's address passes the proof to a third member, to obtain a tag.
#[test]
fn relayed_answer_cannot_be_altered() {
    let Handshake { mut caller, listener: mut third, proof, .. } =
        Handshake::new(start(CALLER, 1), start(NodeId(3), 1));
    let Ok(Answer::Proved { tag, .. }) = ANSWER.decode(&third.respond(&proof)) else { panic!() };

    let payload = encode(&Reply::Rejected(Response::Excluded));
    caller.respond(&framed(ANSWER, &Answer::Proved { tag, payload }));
    caller.assert_gave_up("wrong-secret", "another secret");
}

#[test]
fn longest_names_fit_into_proof() {
    let keys = Keys { current: Key::filled(1), previous: Some(Key::filled(2)) };
    let mut caller = start(CALLER, 1);
    caller.configure(|settings| *settings = Settings { keys, ..Settings::new("c".repeat(63)) });
    let greeting = Handshake::new(caller, start(LISTENER, 1)).proof;
    // Its integers may grow to 9 bytes each, and its epochs to five spans.
    assert!(greeting.len() + 20 * 9 + 5 * 27 < PROOF_BYTES_MAX as usize, "{}", greeting.len());

    let query = Query {
        address: "a".repeat(300),
        token: u64::MAX,
        stage: Some(machine::Stage::Reserved(NodeId(u32::MAX))),
        recipient: Some(u64::MAX),
        cluster_id: u64::MAX,
        is_member: false,
        list_checksum: u32::MAX,
    };
    let nonces = Nonces { caller: Nonce::default(), listener: Nonce::default(), channel: [0; 32] };
    let proof = Proof::new(&keys, &nonces, encode(&Request::Query(query.encode(u32::MAX))));
    assert_eq!(RequestKind::of(&framed(PROOF, &proof)), Some(RequestKind::Query));
}

#[test]
fn oversized_proof_is_rejected_at_its_header() {
    let Handshake { mut listener, .. } = Handshake::of_members();
    let oversized = framed(ANSWER, &vec![0_u8; 2_000]);
    assert_eq!(listener.respond(&oversized[..20]), []);
    assert!(listener.is_closed);
}

#[test]
fn unproved_caller_times_out() {
    let (_, opening) = End::dial(start(CALLER, 1));
    let mut listener = End::accept(start(LISTENER, 1));
    let mut is_closed_at = |millis, bytes: &[u8]| {
        let now = Time::ZERO + Duration::from_millis(millis);
        listener.node.tick(now, now);
        listener.respond(bytes);
        listener.is_closed
    };

    assert!(!is_closed_at(2_900, &opening));
    assert!(is_closed_at(3_000, &[]));
}

#[test]
fn flood_displaces_only_its_own_connections() {
    let Handshake { mut listener, proof, .. } = Handshake::of_members();
    for _ in 0..4 * INBOUND_MAX {
        listener.node.accepted(OTHER_HOST);
    }
    listener.output();
    assert_eq!(listener.node.connections.len(), INBOUND_MAX);

    listener.respond(&proof);
    assert!(listener.has_met(CALLER));
}

#[test]
fn flood_from_many_addresses_spares_known_host() {
    let mut first = Handshake::of_members();
    first.listener.respond(&first.proof);

    let mut listener = End::accept(first.listener.node);
    for host in 0..4 * INBOUND_MAX as u32 {
        listener.node.accepted(Ipv4Addr::from(host).into());
    }
    listener.output();
    assert!(!listener.is_closed);
    assert_eq!(listener.node.connections.len(), INBOUND_MAX);
}

#[test]
fn member_displaces_idle_connections_of_its_own_host() {
    let mut listener = start(LISTENER, 1);
    for _ in 0..INBOUND_MAX {
        listener.accepted(MEMBER_HOST);
    }

    let Handshake { mut listener, proof, .. } = Handshake::new(start(CALLER, 1), listener);
    listener.respond(&proof);
    assert!(listener.has_met(CALLER));
}

/// The bytes are the first frame of a link and the rejection of a version in 0.1.7.
#[test]
fn earlier_release_is_rejected_with_upgrade_step() {
    let hello = frame(&(6_u32, "test", CALLER, LISTENER, 16_u32 << 20));
    for first_bytes in [&hello[..], b"QUERY cluster=9 address=a:1 token=7 sum=1\n"] {
        let mut listener = End::accept(start(LISTENER, 1));
        assert_eq!(listener.respond(first_bytes), frame(&(1_u8, 7_u32)));
        listener.assert_gave_up("peer-too-old", "stop all nodes");
    }

    let (mut caller, opening) = End::dial(start(CALLER, 1));
    assert!(opening.starts_with(&frame(&(7_u32, "", NodeId(0), NodeId(0), 0_u32))));
    caller.respond(&frame(&(1_u8, 6_u32)));
    caller.assert_gave_up("peer-too-old", "stop all nodes");
}

#[test]
fn later_release_learns_this_version() {
    let mut listener = End::accept(start(LISTENER, 1));
    let opening = frame(&Opening { version: VERSION + 1, ..Opening::default() });
    assert_eq!(listener.respond(&opening), frame(&Challenge::OtherVersion(VERSION)));
    assert!(listener.is_closed && listener.warnings.is_empty());
}
