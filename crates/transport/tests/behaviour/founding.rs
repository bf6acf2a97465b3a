//! The founding handshake of one node, with scripted peers. `raft-core` checks whole clusters.

use transport::environment::Scripted;
use transport::founding::{Founding, Membership, Message, Stage, Status, Trigger};
use transport::{Context, Effect, Effects, Input, NodeId, Process, Time, Warning};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const NONCE: u64 = 7;

/// The types of a process that runs only the handshake.
struct Handshake;

impl Process for Handshake {
    type Message = Message;
    type Request = ();
    type Event = ();
    type Record = Stage;

    fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}

    fn deadline(&self) -> Option<Time> {
        None
    }
}

struct Node {
    founding: Founding,
    membership: Membership,
    effects: Effects<Handshake>,
    warnings: Vec<Warning>,
    now: Time,
}

impl Node {
    fn start(stage: Stage, membership: Membership) -> Self {
        let founding = Founding::new(IDS[0], stage, 100_000_000);
        let (effects, warnings) = (Effects::new(), Vec::new());
        let mut node = Self { founding, membership, effects, warnings, now: Time::ZERO };
        node.advance(Trigger::Local);
        node
    }

    fn listed(stage: Stage) -> Self {
        Self::start(stage, Membership::new(IDS, 0))
    }

    /// Returns the new stage, and leaves the effects of this step.
    fn advance(&mut self, trigger: Trigger) -> Stage {
        self.effects.drain().for_each(drop);
        let mut choices = Scripted::new([NONCE]);
        let cx = Context::new(self.now, self.now, &mut choices, &mut self.effects);
        self.founding.advance(
            &self.membership,
            trigger,
            |message| message,
            |record, cx| _ = cx.persist(record.stage),
            &mut cx.with_warnings(&mut self.warnings),
        );
        self.founding.stage()
    }

    fn receive_response(&mut self, from: u32, nonce: u64, stage: Stage) -> Stage {
        let status = Status { stage, digest: self.membership.digest() };
        self.advance(Trigger::Handshake(NodeId(from), Message::Response { nonce, status }))
    }

    fn targets(&self) -> Vec<u32> {
        let target = |effect: &_| match effect {
            Effect::Send { to, .. } => Some(to.0),
            _ => None,
        };
        self.effects.as_slice().iter().filter_map(target).collect()
    }
}

#[test]
fn responses_to_an_earlier_start_confirm_nothing() {
    let mut node = Node::listed(Stage::Empty);
    for peer in [2, 3] {
        assert_eq!(node.receive_response(peer, NONCE + 1, Stage::Ready), Stage::Empty);
    }
    assert_eq!(node.receive_response(2, NONCE + 1, Stage::Founded), Stage::Empty);
    assert_eq!(node.founding.awaited(), IDS[1..]);
}

#[test]
fn each_stage_needs_all_peers() {
    let mut node = Node::listed(Stage::Empty);
    for stages in [Stage::Empty, Stage::Ready, Stage::Agreed, Stage::Founded].windows(2) {
        assert_eq!(node.receive_response(2, NONCE, stages[0]), stages[0]);
        assert_eq!(node.receive_response(3, NONCE, stages[0]), stages[1]);
    }
    assert_eq!(node.founding.deadline(), None);
}

#[test]
fn stage_is_durable_before_it_is_announced() {
    let mut node = Node::listed(Stage::Empty);
    node.receive_response(2, NONCE, Stage::Empty);
    node.receive_response(3, NONCE, Stage::Empty);

    let [Effect::Persist { token, record: Stage::Ready }, messages @ ..] = node.effects.as_slice()
    else {
        panic!("the record comes first");
    };
    assert_eq!(messages.iter().map(Effect::after).collect::<Vec<_>>(), [*token; 2]);
}

#[test]
fn empty_node_stays_out_of_an_agreed_cluster() {
    for stage in [Stage::Agreed, Stage::Founded] {
        let mut node = Node::listed(Stage::Empty);
        assert_eq!(node.receive_response(2, NONCE, stage), Stage::Lost);
        assert!(!node.effects.as_slice().iter().any(|it| matches!(it, Effect::Persist { .. })));

        assert_eq!(node.receive_response(3, NONCE, Stage::Empty), Stage::Lost);
        let [warning] = &node.warnings[..] else { panic!("{:?}", node.warnings) };
        assert!(warning.kind == "empty-log" && warning.message.contains("mount its disk"));
    }
}

#[test]
fn lost_peer_does_not_block_the_others() {
    let mut node = Node::listed(Stage::Ready);
    assert_eq!(node.receive_response(2, NONCE, Stage::Lost), Stage::Agreed);
    assert_eq!(node.receive_response(3, NONCE, Stage::Agreed), Stage::Founded);
}

#[test]
fn waiting_node_repeats_requests_and_warns_once() {
    let mut node = Node::listed(Stage::Empty);
    node.receive_response(2, NONCE, Stage::Empty);
    for _ in 0..100 {
        node.now = node.founding.deadline().unwrap();
        node.advance(Trigger::Local);
        assert_eq!(node.targets(), [3]);
    }

    let [warning] = &node.warnings[..] else { panic!("{:?}", node.warnings) };
    assert!(warning.kind == "founding-waits" && warning.message.ends_with("waiting for [n3]"));
}

#[test]
fn protocol_message_ends_only_the_last_stage() {
    let stranger = Trigger::Protocol(NodeId(9));
    assert_eq!(Node::listed(Stage::Agreed).advance(stranger), Stage::Founded);

    // All listed members may have been replaced, so the sender is asked too.
    let mut node = Node::listed(Stage::Empty);
    assert_eq!((node.advance(stranger), node.targets()), (Stage::Empty, vec![9]));
    assert_eq!(node.receive_response(9, NONCE, Stage::Founded), Stage::Lost);
}

#[test]
fn joining_node_needs_an_admission_of_this_start() {
    let admission = |nonce, is_admitted| {
        Trigger::Handshake(NodeId(2), Message::Admission { nonce, is_admitted })
    };
    for (is_admitted, stage) in [(true, Stage::Founded), (false, Stage::Lost)] {
        let mut node = Node::start(Stage::Empty, Membership::JOINING);
        assert_eq!(node.advance(admission(NONCE + 1, is_admitted)), Stage::Empty);
        assert_eq!(node.advance(admission(NONCE, is_admitted)), stage);
    }
    assert_eq!(Node::listed(Stage::Empty).advance(admission(NONCE, true)), Stage::Empty);
}

#[test]
fn agreed_node_keeps_asking_every_peer() {
    let mut node = Node::listed(Stage::Agreed);
    node.receive_response(2, NONCE, Stage::Agreed);

    // Node 3 stays down, but node 2 has heard from it.
    node.now = node.founding.deadline().unwrap();
    node.advance(Trigger::Local);
    assert_eq!(node.targets(), [2, 3]);
    assert_eq!(node.receive_response(2, NONCE, Stage::Founded), Stage::Founded);
}
