//! Keepalives keep their marks through wrappers and groups, and are repeated by their rules.

use std::convert::Infallible;
use std::time::Duration;

use transport::groups::{self, GroupId, Groups};
use transport::{
    Context, Effect, Effects, Input, Keepalives, NodeId, Process, Recover, Scripted, StepMonitor,
    Stored, Time, Token,
};

const PEER: NodeId = NodeId(2);
const INTERVAL: Duration = Duration::from_millis(50);

struct Limit;

impl StepMonitor for Limit {
    fn step_limit(&self) -> Duration {
        Duration::from_secs(10)
    }
}

#[derive(Clone, Copy, Debug)]
enum Act {
    Send(u8),
    Mark(u8),
    Persist,
    Withdraw,
}

struct Actor;

impl Process for Actor {
    type Message = u8;
    type Request = Vec<Act>;
    type Event = ();
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let Input::Request(acts) = input else { return };
        for act in acts {
            match act {
                Act::Send(message) => cx.send(PEER, message),
                Act::Mark(message) => cx.keep_alive(PEER, message, cx.last_token(), INTERVAL),
                Act::Persist => drop(cx.persist(())),
                Act::Withdraw => cx.withdraw_keepalives(),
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

/// Knows nothing of keepalives. It steps its process once for each list, and sends a message of its
/// own before each effect.
struct Wrapper(Effects<Actor>);

impl Process for Wrapper {
    type Message = Option<u8>;
    type Request = Vec<Vec<Act>>;
    type Event = ();
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let Input::Request(steps) = input else { return };
        for acts in steps {
            cx.nested(&mut self.0, |cx| Actor.step(Input::Request(acts), cx));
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

    /// The messages that a long step after this request would repeat.
    fn repeats_after(&mut self, request: P::Request, durable_to: Token) -> Vec<P::Message> {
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
fn a_wrapper_that_forwards_effects_keeps_the_marks() {
    use Act::{Mark, Send, Withdraw};
    let mut node = Node::new(Wrapper(Effects::new()));
    let mut repeats = |steps| node.repeats_after(steps, Token::NONE);
    assert_eq!(repeats(vec![vec![Send(1), Mark(2), Send(3)], vec![Send(4)]]), [Some(2)]);
    assert_eq!(repeats(vec![vec![Send(5)]]), [Some(2)]);
    assert_eq!(repeats(vec![vec![Send(6)], vec![Mark(7), Mark(8)]]), [Some(8)]);
    assert_eq!(repeats(vec![vec![Withdraw, Mark(9)]]), [Some(9)]);
    assert_eq!(repeats(vec![vec![Mark(10)], vec![Withdraw]]), []);
}

#[test]
fn a_keepalive_is_not_repeated_before_its_record_is_durable() {
    let mut node = Node::new(Actor);
    assert_eq!(node.repeats_after(vec![Act::Persist, Act::Mark(1)], Token::NONE), [0; 0]);
    assert_eq!(node.repeats_after(vec![], Token(1)), [1]);
}

#[test]
fn each_group_has_marks_of_its_own_until_it_is_closed() {
    let config = groups::Config::new([0, 1, 2].map(|group| (GroupId(group), ())));
    let mut node = Node::new(Groups::<Actor>::recover(&config, Vec::new()).unwrap());
    let mut repeats = |request| -> Vec<u8> {
        node.repeats_after(request, Token::NONE).into_iter().map(|it| it.message).collect()
    };
    let ask = |group, act| groups::Request::Ask { group: GroupId(group), request: vec![act] };
    (0..2).for_each(|group| drop(repeats(ask(group, Act::Mark(group as u8)))));
    assert_eq!(repeats(ask(2, Act::Mark(2))), [0, 1, 2]);
    assert_eq!(repeats(ask(1, Act::Withdraw)), [0, 2]);
    assert_eq!(repeats(groups::Request::Close { group: GroupId(0) }), [2]);
}

#[test]
fn without_a_monitor_a_keepalive_is_a_plain_message() {
    let (mut effects, mut choices) = (Effects::new(), Scripted::default());
    let mut cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
    Actor.step(Input::Request(vec![Act::Withdraw, Act::Mark(1)]), &mut cx);
    assert!(!effects.has_marks());
    assert_eq!(effects.as_slice(), [Effect::Send { to: PEER, message: 1, after: Token::NONE }]);
}
