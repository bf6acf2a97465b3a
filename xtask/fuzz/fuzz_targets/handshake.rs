//! Fuzzes both ends of the link handshake. Bytes without a valid tag have no effect but a warning,
//! and no payload causes a panic.

#![no_main]

use std::net::Ipv4Addr;

use hmac::{Hmac, KeyInit, Mac};
use libfuzzer_sys::fuzz_target;
use runtime::internal::lifecycle::{Action, ConnectionId, Lifecycle, MemoryFiles, Route, Settings};
use serde::Serialize;
use sha2::Sha256;
use transport::codec::{Bincode, Framing};
use transport::environment::ClusterIdentity;
use transport::{NodeId, Time, Token};

const FRAMING: Framing<Bincode> = Framing::new(Bincode, 1 << 16);
const VERSION: u32 = 7;
const PEER: NodeId = NodeId(2);
const NONCE: [u8; 32] = [1; 32];
const NO_TLS: [u8; 32] = [0; 32];

fuzz_target!(|bytes: &[u8]| {
    let Some((mode, input)) = bytes.split_first() else { return };
    let is_caller = mode & 1 == 1;
    let (mut node, id) = connect(is_caller);

    match (mode >> 1) % 4 {
        0 => assert_harmless(&mut node, id, input),
        // Random input rarely has a valid checksum, so also send it as the body of each frame.
        1 => assert_harmless(&mut node, id, &with_header(input)),
        2 => {
            exchange_nonces(&mut node, id, is_caller);
            assert_harmless(&mut node, id, &with_header(input));
        }
        _ => send_proved(&mut node, id, is_caller, input),
    }
});

/// A node without a secret, and a new connection of it.
fn connect(is_caller: bool) -> (Lifecycle, ConnectionId) {
    let settings = Settings { peers: vec![(PEER, "peer:1".to_owned())], ..Settings::new("fuzz") };
    let mut node = Lifecycle::new(settings, 1, Time::ZERO);
    node.open(NodeId(1), Token::NONE, ClusterIdentity::default(), &mut MemoryFiles::new()).unwrap();
    if !is_caller {
        let id = node.accepted(Ipv4Addr::LOCALHOST.into());
        return (node, id);
    }

    node.tick(Time::ZERO, Time::ZERO);
    let Some(Action::Dial(id, _)) = node.next_action() else { panic!("no dial") };
    node.connected(id);
    (node, id)
}

fn assert_harmless(node: &mut Lifecycle, id: ConnectionId, mut bytes: &[u8]) {
    while let used @ 1.. = node.received(id, bytes) {
        bytes = &bytes[used..];
    }

    while let Some(action) = node.next_action() {
        assert!(
            matches!(action, Action::Send(..) | Action::Close(_) | Action::Warn(_)),
            "{action:?}"
        );
    }
    assert!(!matches!(node.route(PEER), Route::Send(_)));
}

/// Returns the node's nonce, which ends its first frames.
fn exchange_nonces(node: &mut Lifecycle, id: ConnectionId, is_caller: bool) -> [u8; 32] {
    let opening = [frame(&(VERSION, [0_u8; 4])), frame(&NONCE)].concat();
    node.received(id, &if is_caller { frame(&(0_u8, NONCE)) } else { opening });
    let Some(Action::Send(_, sent)) = node.next_action() else { panic!("no nonce") };
    *sent.last_chunk().unwrap()
}

/// Sends a payload with the tag of a peer that has no secret either.
fn send_proved(node: &mut Lifecycle, id: ConnectionId, is_caller: bool, payload: &[u8]) {
    let own = exchange_nonces(node, id, is_caller);
    let nonces = if is_caller { [own, NONCE, NO_TLS] } else { [NONCE, own, NO_TLS] };

    let mut mac = Hmac::<Sha256>::new_from_slice(&[0; 32]).unwrap();
    for part in [&VERSION.to_le_bytes(), &[u8::from(is_caller)][..], nonces.as_flattened(), payload]
    {
        mac.update(part);
    }
    let tag: [u8; 32] = mac.finalize().into_bytes().into();

    let proof = if is_caller { frame(&(0_u8, tag, payload)) } else { frame(&(tag, 0_u8, payload)) };
    node.received(id, &proof);
    while let Some(action) = node.next_action() {
        assert!(!matches!(&action, Action::Warn(it) if it.kind == "wrong-secret"), "{action:?}");
    }
}

fn frame(content: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    FRAMING.encode(content, &mut bytes).unwrap();
    bytes
}

fn with_header(body: &[u8]) -> Vec<u8> {
    let head = [&(body.len() as u32).to_le_bytes()[..], &[1]].concat();
    let checksum = crc32fast::hash(&[&head, body].concat());
    [&head, &checksum.to_le_bytes()[..], body].concat()
}
