//! Commands, requests, replies and snapshots that the codec of the crate `runtime` cannot carry.

use std::collections::BTreeMap;

use raft_core::{Command, Index, Raft};
use replica::{Config, Event, Machine, Plan, Refusal, Request, Routed};
use runtime::Notice;
use serde::{Deserialize, Serialize};
use transport::codec::Bincode;
use transport::environment::EncodingError;
use transport::groups::{self, GroupId, Groups};
use transport::{Driver, Effect, Limits, NodeId, RequestId, Time};

use crate::served::{MESSAGE_BYTES_MAX, Node, PATIENCE, Site, raft, roles};

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
enum Ask {
    /// Appends so many bytes. The reply has all bytes so far.
    Grow(usize),
    Read,
    Load(Vec<u8>),
    Json(serde_json::Value),
    Tagged(Tagged),
    Flat(Flat),
    Skipping(Skipping),
    Nested(Option<Box<Self>>),
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[serde(tag = "type")]
enum Tagged {
    Deposit { amount: u64 },
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
struct Flat {
    #[serde(flatten)]
    rest: BTreeMap<String, u64>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
struct Skipping {
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<u8>,
    amount: u8,
    name: Vec<u8>,
}

impl Command for Ask {}

#[derive(Clone, Debug, Default)]
struct Blob(Vec<u8>);

impl Machine for Blob {
    type Request = Ask;
    type Command = Ask;
    type Reply = Vec<u8>;

    fn plan(&self, ask: &Ask, _: Time, _: &Raft<Ask>) -> Plan<Self> {
        if *ask == Ask::Read { Plan::Read } else { Plan::Write(ask.clone()) }
    }
    fn apply(&mut self, _: Index, ask: &Ask) -> Option<Vec<u8>> {
        match ask {
            Ask::Grow(bytes) => self.0.resize(self.0.len() + bytes, 7),
            Ask::Load(bytes) => self.0.clone_from(bytes),
            _ => {}
        }
        Some(self.0.clone())
    }
    fn read(&self, _: &Ask) -> Vec<u8> {
        self.0.clone()
    }
    fn is_read(ask: &Ask) -> bool {
        *ask == Ask::Read
    }
    fn snapshot(&self) -> Vec<Ask> {
        vec![Ask::Load(self.0.clone())]
    }
    fn clear(&mut self) {
        self.0.clear();
    }
}

fn start(site: &Site) -> [Node<Blob>; 2] {
    site.start([1, 2].map(|id| Config::new(raft(id, &[1, 2]), Blob::default())), &[])
}

fn refusal(node: &Node<Blob>, ask: Ask) -> raft_core::Refusal {
    match node.ask(ask) {
        Event::Refused { refusal: Refusal::Raft(refusal), .. } => refusal,
        other => panic!("{other:?}"),
    }
}

// bincode-org/bincode#713, databendlabs/openraft#677.
#[test]
fn a_command_that_does_not_decode_is_rejected_at_every_node_with_its_cause() {
    let site = Site::new();
    let nodes = start(&site);
    let skipping = |amount, name| Ask::Skipping(Skipping { note: None, amount, name });
    let nested = (0..60).fold(Ask::Read, |ask, _| Ask::Nested(Some(ask.into())));
    for node in roles(&nodes, &Ask::Read) {
        for (ask, cause) in [
            (Ask::Json(7.into()), EncodingError::NotSelfDescribing),
            (Ask::Tagged(Tagged::Deposit { amount: 7 }), EncodingError::NotSelfDescribing),
            (Ask::Flat(Flat { rest: BTreeMap::new() }), EncodingError::UnknownLength),
            (skipping(0, vec![]), EncodingError::Mismatch),
            // These decode to other values: with bytes left over, and without.
            (skipping(0, vec![0, 7]), EncodingError::Mismatch),
            (skipping(0, vec![0]), EncodingError::Mismatch),
            (nested.clone(), EncodingError::TooDeep),
        ] {
            assert_eq!(refusal(node, ask), raft_core::Refusal::Undecodable(cause));
        }
    }
    nodes[0].done(&Ask::Load(vec![7]));
    drop(nodes);
    assert_eq!(start(&site)[1].done(&Ask::Read), [7]);
}

#[test]
fn a_request_that_is_too_long_for_a_link_is_rejected_at_a_follower() {
    let site = Site::new();
    let nodes = start(&site);
    let [_, follower] = roles(&nodes, &Ask::Read);
    let refusal = refusal(follower, Ask::Load(vec![7; MESSAGE_BYTES_MAX]));
    assert!(matches!(refusal, raft_core::Refusal::TooLarge { .. }), "{refusal}");
}

fn warning(node: &Node<Blob>) -> transport::Warning {
    match node.notices.recv_timeout(PATIENCE).unwrap() {
        // A busy machine causes these at any time.
        Notice::Warning(other) if other.kind == "long-step" => warning(node),
        Notice::Warning(warning) => warning,
        other => panic!("{other}"),
    }
}

#[test]
fn a_reply_that_is_too_long_for_a_link_is_never_reported_as_not_executed() {
    let site = Site::new();
    let nodes = start(&site);
    let [leader, follower] = roles(&nodes, &Ask::Read);
    assert!(matches!(follower.ask(Ask::Grow(MESSAGE_BYTES_MAX)), Event::Unknown { .. }));
    assert_eq!(warning(leader).kind, "reply-not-sent");
    let read = follower.ask(Ask::Read).ended();
    assert!(read == Some(transport::Ended::Done(vec![7; MESSAGE_BYTES_MAX])));
}

#[test]
fn a_snapshot_that_is_too_large_is_reported() {
    let site = Site::new();
    let config = Config::new(raft(1, &[1]), Blob::default()).snapshots(2, 1 << 20);
    let [node] = site.start([config], &[]);
    node.done(&Ask::Grow(MESSAGE_BYTES_MAX));
    let warning = warning(&node);
    assert_eq!(warning.kind, "snapshot-rejected");
    assert!(warning.message.contains("bytes is larger than"), "{warning}");
    assert_eq!(node.runtime.inspect(|node| node.snapshots()), Some((0, 0)));
}

#[test]
fn wrapped_replica_rejects_an_undecodable_command() {
    let group = GroupId(1);
    let config = groups::Config::new([(group, Config::new(raft(1, &[1]), Blob::default()))]);
    let mut node = Driver::<Groups<Routed<Blob>>>::recover(NodeId(1), &config, vec![], 1).unwrap();
    node.fit(Limits::new(1 << 24).verified_by(Bincode::verify)).unwrap();

    // The node has ten seconds to elect itself.
    let mut refusals = Vec::new();
    for second in 0..12 {
        let now = Time::from_millis(1_000 * second);
        if second == 10 {
            let request = Request { id: RequestId(1), ask: Ask::Json(7.into()) };
            assert!(node.request(groups::Request::Ask { group, request }, now).is_ok());
        }

        node.wake(now);
        while let Some(effect) = node.next_effect().unwrap() {
            if let Effect::Persist { token, .. } = effect {
                node.durable(token, now).unwrap();
            } else if let Effect::Emit { event: groups::Event::Told { event, .. }, .. } = effect
                && let Event::Refused { refusal: Refusal::Raft(refusal), .. } = event
            {
                refusals.push(refusal);
            }
        }
    }
    assert_eq!(refusals, [raft_core::Refusal::Undecodable(EncodingError::NotSelfDescribing)]);
}
