//! Tests of commands, requests, replies and snapshots that are too large or cannot be decoded.

use std::collections::BTreeMap;

use raft_core::{Command, Index, Raft};
use replica::{Config, Event, Machine, Plan, Refusal, Request, Routed};
use runtime::Notice;
use serde::{Deserialize, Serialize};
use transport::codec::Bincode;
use transport::driver::Now;
use transport::environment::EncodingError;
use transport::groups::{self, GroupId, Groups};
use transport::{Driver, Effect, Limits, NodeId, RequestId, Time};

use crate::served::{Harness, MESSAGE_BYTES_MAX, Node, TIMEOUT, raft, roles};

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
enum Op {
    /// Appends this many bytes. The reply is the whole state.
    Grow(usize),
    Read,
    Load(Vec<u8>),
    Json(serde_json::Value),
    Tagged(Tagged),
    Flat(Flat),
    Skipping(Skipping),
    Nested(Option<Box<Self>>),
    /// The leader replies with this many bytes.
    Planned(usize),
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

/// An underestimate, which the environment corrects by measuring.
impl Command for Op {
    fn weight_bytes(&self) -> usize {
        size_of::<Self>()
    }
}

#[derive(Clone, Debug, Default)]
struct Blob(Vec<u8>);

impl Machine for Blob {
    type Request = Op;
    type Command = Op;
    type Reply = Vec<u8>;

    fn plan(&self, op: &Op, _: Time, _: &Raft<Op>) -> Plan<Self> {
        match *op {
            Op::Read => Plan::Read,
            Op::Planned(bytes) => Plan::Answer(vec![7; bytes]),
            _ => Plan::Write(op.clone()),
        }
    }
    fn apply(&mut self, _: Index, op: &Op) -> Option<Vec<u8>> {
        match op {
            Op::Grow(bytes) => self.0.resize(self.0.len() + bytes, 7),
            Op::Load(bytes) => self.0.clone_from(bytes),
            _ => {}
        }
        Some(self.0.clone())
    }
    fn read(&self, _: &Op) -> Vec<u8> {
        self.0.clone()
    }
    fn is_read(op: &Op) -> bool {
        *op == Op::Read
    }
    fn snapshot(&self) -> Vec<Op> {
        vec![Op::Load(self.0.clone())]
    }
    fn clear(&mut self) {
        self.0.clear();
    }
}

fn start(harness: &Harness) -> [Node<Blob>; 2] {
    harness.start([1, 2].map(|id| Config::new(raft(id, &[1, 2]), Blob::default())), &[])
}

fn refusal(node: &Node<Blob>, op: Op) -> raft_core::Refusal {
    match node.call(op) {
        Event::Refused { refusal: Refusal::Raft(refusal), .. } => refusal,
        other => panic!("{other:?}"),
    }
}

// bincode-org/bincode#713, databendlabs/openraft#677.
#[test]
fn undecodable_command_is_rejected_with_cause() {
    let harness = Harness::new();
    let nodes = start(&harness);
    let skipping = |amount, name| Op::Skipping(Skipping { note: None, amount, name });
    let nested = (0..60).fold(Op::Read, |op, _| Op::Nested(Some(op.into())));

    for node in roles(&nodes, &Op::Read) {
        for (op, cause) in [
            (Op::Json(7.into()), EncodingError::NotSelfDescribing),
            (Op::Tagged(Tagged::Deposit { amount: 7 }), EncodingError::NotSelfDescribing),
            (Op::Flat(Flat { rest: BTreeMap::new() }), EncodingError::UnknownLength),
            (skipping(0, vec![]), EncodingError::Mismatch),
            // These decode to different values, the first with trailing bytes.
            (skipping(0, vec![0, 7]), EncodingError::Mismatch),
            (skipping(0, vec![0]), EncodingError::Mismatch),
            (nested.clone(), EncodingError::TooDeep),
        ] {
            assert_eq!(refusal(node, op), raft_core::Refusal::Undecodable(cause));
        }
    }

    nodes[0].done(&Op::Load(vec![7]));
    drop(nodes);
    assert_eq!(start(&harness)[1].done(&Op::Read), [7]);
}

#[test]
fn follower_rejects_oversized_request() {
    let harness = Harness::new();
    let nodes = start(&harness);
    let [_, follower] = roles(&nodes, &Op::Read);
    let refusal = refusal(follower, Op::Load(vec![7; MESSAGE_BYTES_MAX]));
    assert!(matches!(refusal, raft_core::Refusal::TooLarge { .. }), "{refusal}");
}

fn warning(node: &Node<Blob>) -> transport::Warning {
    match node.notices.recv_timeout(TIMEOUT).unwrap() {
        // A loaded test host can cause these warnings before any other.
        Notice::Warning(other) if ["long-step", "cluster-id-unstated"].contains(&other.kind) => {
            warning(node)
        }
        Notice::Warning(warning) => warning,
        other => panic!("{other}"),
    }
}

#[test]
fn only_planned_reply_must_fit_into_message() {
    let harness = Harness::new();
    let nodes = start(&harness);
    let [leader, follower] = roles(&nodes, &Op::Read);
    for op in [Op::Grow(MESSAGE_BYTES_MAX), Op::Read] {
        assert!(follower.done(&op) == vec![7; MESSAGE_BYTES_MAX]);
    }

    assert!(matches!(follower.call(Op::Planned(MESSAGE_BYTES_MAX)), Event::Unknown { .. }));
    assert_eq!(warning(leader).kind, "reply-not-sent");
}

#[test]
fn oversized_snapshot_raises_warning() {
    let harness = Harness::new();
    let config = Config::new(raft(1, &[1]), Blob::default()).snapshots(2, 1 << 20);
    let [node] = harness.start([config], &[]);
    node.done(&Op::Grow(MESSAGE_BYTES_MAX));
    let warning = warning(&node);
    assert_eq!(warning.kind, "snapshot-rejected");
    assert!(warning.message.contains("bytes is larger than"), "{warning}");
    assert_eq!(node.runtime.inspect(|node| node.snapshots()), Some((0, 0)));
}

#[test]
fn wrapped_replica_rejects_an_undecodable_command() {
    let group = GroupId(1);
    let config = groups::Config::new(NodeId(1), [NodeId(1)])
        .groups([(group, Config::new(raft(1, &[1]), Blob::default()))]);
    let mut node = Driver::<Groups<Routed<Blob>>>::recover(NodeId(1), &config, vec![], 1).unwrap();
    node.fit(Limits::new(1 << 24).verified_by(Bincode::verify)).unwrap();

    // The node has ten seconds to elect itself.
    let mut refusals = Vec::new();
    for second in 0..12 {
        let now = Now::simulated(Time::from_millis(1_000 * second));
        if second == 10 {
            let request = Request { id: RequestId(1), ask: Op::Json(7.into()) };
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
