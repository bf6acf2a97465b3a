//! Keepalive retransmission, including through wrappers and process groups.

use std::convert::Infallible;
use std::time::Duration;

use transport::environment::{Keepalives, Scripted, StepMonitor};
use transport::groups::{self, GroupId, Groups};
use transport::{Context, Effect, Effects, Input, NodeId, Process, Recover, Stored, Time, Token};

const PEER: NodeId = NodeId(2);
const INTERVAL: Duration = Duration::from_millis(50);

struct Limit;

impl StepMonitor for Limit {
    fn step_limit(&self) -> Duration {
        Duration::from_secs(10)
    }
}

#[derive(Clone, Copy, Debug)]
enum Action {
    Send(u8),
    KeepAlive(u8),
    Persist,
    Withdraw,
}

struct Actor;

impl Process for Actor {
    type Message = u8;
    type Request = Vec<Action>;
    type Event = ();
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let Input::Request(actions) = input else { return };
        for action in actions {
            match action {
                Action::Send(message) => cx.send(PEER, message),
                Action::KeepAlive(message) => {
                    cx.keep_alive(PEER, message, cx.last_token(), INTERVAL)
                }
                Action::Persist => drop(cx.persist(())),
                Action::Withdraw => cx.withdraw_keepalives(),
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Actor {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self)
    }
}

/// A wrapper with no keepalive handling. It steps the inner process once per list of actions, and
/// sends its own message before each effect.
struct Wrapper(Effects<Actor>);

impl Process for Wrapper {
    type Message = Option<u8>;
    type Request = Vec<Vec<Action>>;
    type Event = ();
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let Input::Request(steps) = input else { return };
        for actions in steps {
            cx.nested(&mut self.0, |cx| Actor.step(Input::Request(actions), cx));
            for effect in self.0.drain() {
                cx.send_early(PEER, None);
                cx.forward(effect.map(Some, drop, drop));
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

struct Node<P: Process> {
    process: P,
    effects: Effects<P>,
    keepalives: Keepalives<P::Message>,
    now: Time,
}

impl<P: Process<Message: Clone>> Node<P> {
    fn new(process: P) -> Self {
        Self {
            process,
            effects: Effects::new(),
            keepalives: Keepalives::default(),
            now: Time::ZERO,
        }
    }

    /// Steps a request, and returns the messages that a subsequent long step would retransmit.
    fn retransmits_after(&mut self, request: P::Request, durable_to: Token) -> Vec<P::Message> {
        let mut choices = Scripted::default();
        let cx = Context::new(self.now, self.now, &mut choices, &mut self.effects);
        self.process.step(Input::Request(request), &mut cx.with_monitor(&Limit));
        self.keepalives.update(&mut self.effects, |message| Some(message.clone()));
        self.effects.drain();

        let began = self.now;
        self.now = began + INTERVAL;
        self.keepalives.take_due(began, self.now, durable_to).map(|it| it.1.clone()).collect()
    }
}

#[test]
fn wrapper_preserves_keepalives() {
    use Action::{KeepAlive, Send, Withdraw};
    let mut node = Node::new(Wrapper(Effects::new()));
    let mut retransmits = |steps| node.retransmits_after(steps, Token::NONE);
    assert_eq!(retransmits(vec![vec![Send(1), KeepAlive(2), Send(3)], vec![Send(4)]]), [Some(2)]);
    assert_eq!(retransmits(vec![vec![Send(5)]]), [Some(2)]);
    assert_eq!(retransmits(vec![vec![Send(6)], vec![KeepAlive(7), KeepAlive(8)]]), [Some(8)]);
    assert_eq!(retransmits(vec![vec![Withdraw, KeepAlive(9)]]), [Some(9)]);
    assert_eq!(retransmits(vec![vec![KeepAlive(10)], vec![Withdraw]]), []);
}

#[test]
fn retransmission_waits_for_durable_record() {
    let mut node = Node::new(Actor);
    assert_eq!(
        node.retransmits_after(vec![Action::Persist, Action::KeepAlive(1)], Token::NONE),
        [0; 0]
    );
    assert_eq!(node.retransmits_after(vec![], Token(1)), [1]);
}

#[test]
fn keepalives_are_per_group_until_close() {
    let config =
        groups::Config::joining(NodeId(1), []).groups([0, 1, 2].map(|group| (GroupId(group), ())));
    let mut node = Node::new(Groups::<Actor>::recover(&config, Vec::new()).unwrap());
    let mut retransmits = |request| -> Vec<u8> {
        let untagged = |message| match message {
            groups::Message::Group { message, .. } => message,
            groups::Message::Founding(message) => panic!("{message}"),
        };
        node.retransmits_after(request, Token::NONE).into_iter().map(untagged).collect()
    };
    let to_group =
        |group, action| groups::Request::Ask { group: GroupId(group), request: vec![action] };

    (0..2).for_each(|group| drop(retransmits(to_group(group, Action::KeepAlive(group as u8)))));
    assert_eq!(retransmits(to_group(2, Action::KeepAlive(2))), [0, 1, 2]);
    assert_eq!(retransmits(to_group(1, Action::Withdraw)), [0, 2]);
    assert_eq!(retransmits(groups::Request::Close { group: GroupId(0) }), [2]);
}

#[test]
fn keepalive_without_monitor_is_plain_message() {
    let (mut effects, mut choices) = (Effects::new(), Scripted::default());
    let mut cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
    Actor.step(Input::Request(vec![Action::Withdraw, Action::KeepAlive(1)]), &mut cx);
    assert!(!effects.has_marks());
    assert_eq!(effects.as_slice(), [Effect::Send { to: PEER, message: 1, after: Token::NONE }]);
}
