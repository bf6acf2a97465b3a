//! Core types of the process contract: effects, tokens, nesting, random choices and time.

use std::collections::BTreeSet;
use std::time::Duration;

use quickcheck::quickcheck;
use transport::environment::{Choose, EffectOf, Scripted, Seeded};
use transport::{Bytes, Context, Effect, Effects, Input, NodeId, Process, Time, Token};

/// A process that executes the actions in each request, in order.
struct TestNode;

#[derive(Clone, Copy, Debug)]
enum Action {
    Persist,
    Checkpoint,
    Send,
    SendEarly,
    Emit,
    EmitEarly,
}

impl Process for TestNode {
    type Message = u8;
    type Request = Vec<Action>;
    type Event = u8;
    type Record = u8;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let Input::Request(actions) = input else { return };
        for action in actions {
            match action {
                Action::Persist => drop(cx.persist(1)),
                Action::Checkpoint => drop(cx.checkpoint(2, Token(1))),
                Action::Send => cx.send(NodeId(2), 3),
                Action::SendEarly => cx.send_early(NodeId(2), 4),
                Action::Emit => cx.emit(5),
                Action::EmitEarly => cx.emit_early(6),
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

fn run(effects: &mut Effects<TestNode>, actions: &[Action]) -> Vec<EffectOf<TestNode>> {
    let mut choices = Scripted::default();
    let mut cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, effects);
    TestNode.step(Input::Request(actions.to_vec()), &mut cx);
    effects.drain().collect()
}

const fn dependency(effect: &EffectOf<TestNode>) -> Option<Token> {
    match effect {
        Effect::Send { after, .. } | Effect::Emit { after, .. } => Some(*after),
        Effect::Persist { .. } | Effect::Checkpoint { .. } => None,
    }
}

fn dependencies(effects: &[EffectOf<TestNode>]) -> Vec<Token> {
    effects.iter().filter_map(dependency).collect()
}

#[test]
fn send_and_emit_wait_for_latest_record() {
    let mut effects = Effects::new();
    let first = run(
        &mut effects,
        &[Action::Send, Action::Persist, Action::Send, Action::Persist, Action::Emit],
    );
    assert_eq!(dependencies(&first), [Token::NONE, Token(1), Token(2)]);
    let later = run(&mut effects, &[Action::Send, Action::Emit]);
    assert_eq!(dependencies(&later), [Token(2), Token(2)], "records of earlier steps count too");
}

#[test]
fn send_waits_for_checkpoint() {
    let mut effects = Effects::resume(Token(6));
    let list = run(&mut effects, &[Action::Checkpoint, Action::Send]);
    assert_eq!(dependencies(&list), [Token(7)]);
    assert!(matches!(
        list.first(),
        Some(Effect::Checkpoint { token: Token(7), keep_from: Token(1), .. })
    ));
}

#[test]
fn send_early_does_not_wait_for_fsync() {
    let mut effects = Effects::new();
    let list = run(&mut effects, &[Action::Persist, Action::SendEarly, Action::EmitEarly]);
    assert_eq!(dependencies(&list), [Token::NONE, Token::NONE]);
}

#[test]
fn tokens_continue_after_restart() {
    let mut effects = Effects::resume(Token(41));
    let list = run(&mut effects, &[Action::Send, Action::Persist]);
    assert_eq!(dependencies(&list), [Token(41)], "a send depends on the recovered records");
    assert!(matches!(list.last(), Some(Effect::Persist { token: Token(42), .. })));
}

#[test]
fn last_token_never_decreases() {
    let mut effects = Effects::<TestNode>::resume(Token(5));
    effects.advance(Token(3));
    assert_eq!(effects.last_token(), Token(5));
    effects.advance(Token(9));
    assert_eq!(effects.last_token(), Token(9));
    effects.push(Effect::Persist { token: Token(7), record: 0 });
    assert_eq!(effects.last_token(), Token(9));
    effects.push(Effect::Checkpoint { token: Token(12), record: 0, keep_from: Token(1) });
    assert_eq!(effects.last_token(), Token(12));
    effects.push(Effect::Send { to: NodeId(1), message: 0, after: Token(99) });
    assert_eq!(effects.last_token(), Token(12), "a send must not advance the token");
}

#[test]
fn tokens_saturate() {
    assert_eq!(Token(u64::MAX).next(), Token(u64::MAX));
    let mut effects = Effects::resume(Token(u64::MAX));
    assert_eq!(
        dependencies(&run(&mut effects, &[Action::Persist, Action::Send])),
        [Token(u64::MAX)]
    );
}

/// A wrapper that persists its own record before and after each inner step.
struct Wrapper {
    inner: Effects<TestNode>,
}

impl Process for Wrapper {
    type Message = u8;
    type Request = Vec<Action>;
    type Event = u8;
    type Record = u8;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let Input::Request(actions) = input else { return };
        cx.persist(100);
        cx.nested(&mut self.inner, |cx| TestNode.step(Input::Request(actions), cx));
        for effect in self.inner.drain() {
            cx.forward(effect);
        }
        cx.persist(200);
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

#[test]
fn wrapper_and_inner_process_share_token_sequence() {
    let mut wrapper = Wrapper { inner: Effects::new() };
    let mut effects = Effects::<Wrapper>::resume(Token(10));
    let mut choices = Scripted::default();
    for _ in 0..2 {
        let input =
            Input::Request(vec![Action::Send, Action::Persist, Action::Persist, Action::Send]);
        wrapper.step(input, &mut Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects));
    }

    let tokens: Vec<Token> = effects
        .as_slice()
        .iter()
        .filter_map(|effect| match effect {
            Effect::Persist { token, .. } => Some(*token),
            _ => None,
        })
        .collect();
    assert_eq!(tokens, (11..=18).map(Token).collect::<Vec<_>>());

    let dependencies: Vec<Token> = effects
        .as_slice()
        .iter()
        .filter_map(|effect| match effect {
            Effect::Send { after, .. } => Some(*after),
            _ => None,
        })
        .collect();
    // The first inner send waits for the record that the wrapper persisted before it.
    assert_eq!(dependencies, [Token(11), Token(13), Token(15), Token(17)]);
}

#[test]
fn nested_step_shares_clocks_and_choices() {
    struct Probe;
    impl Process for Probe {
        type Message = ();
        type Request = ();
        type Event = (Time, Time, u64);
        type Record = ();
        fn step(&mut self, _: Input<Self>, cx: &mut Context<'_, Self>) {
            let choice = cx.choose(100);
            cx.emit((cx.now(), cx.wall(), choice));
        }
        fn deadline(&self) -> Option<Time> {
            None
        }
    }

    let mut outer = Effects::<TestNode>::new();
    let mut inner = Effects::<Probe>::new();
    let mut choices = Scripted::new([42, 43]);
    let (now, wall) = (Time::from_nanos(1), Time::from_nanos(2));
    let mut cx = Context::new(now, wall, &mut choices, &mut outer);

    cx.nested(&mut inner, |cx| Probe.step(Input::Wake, cx));
    assert_eq!(cx.choose(100), 43);
    let effect = inner.drain().next();
    assert!(matches!(effect, Some(Effect::Emit { event, .. }) if event == (now, wall, 42)));
}

#[test]
fn outboxes_compare_by_last_token() {
    let mut effects = Effects::<TestNode>::resume(Token(3));
    let other = effects.clone();
    run(&mut effects, &[Action::Send]);
    assert!(effects.is_empty());
    assert_eq!(effects, other);
    run(&mut effects, &[Action::Persist]);
    assert_ne!(effects, other);
    assert_eq!(format!("{other:?}"), "Effects { list: [], last_token: Token(3) }");
}

#[test]
fn scripted_choices_wrap_then_return_zero() {
    let mut choices = Scripted::new([7, 7, 7, u64::MAX]);
    assert_eq!(choices.choose(0), 0, "nothing to choose");
    assert_eq!(choices.choose(1), 0);
    assert_eq!(choices.choose(5), 2);
    assert_eq!(choices.choose(10), 5);
    assert_eq!(choices.choose(10), 0, "the script has ended");
}

/// Tests with fixed seeds depend on this sequence.
#[test]
fn seeded_sequence_is_stable() {
    let mut choices = Seeded::new(42);
    let drawn: [u64; 8] = std::array::from_fn(|_| choices.choose(1_000));
    assert_eq!(drawn, [741, 159, 278, 344, 38, 868, 218, 800]);
    assert_eq!(choices.choose(u64::MAX), 6_270_620_877_612_482_004);
}

#[test]
fn seeded_choices_are_uniform() {
    let mut choices = Seeded::new(7);
    let mut counts = [0_u32; 6];
    for _ in 0..60_000 {
        counts[choices.choose(6) as usize] += 1;
    }
    assert!(counts.iter().all(|count| count.abs_diff(10_000) < 500), "{counts:?}");

    // With `n` at two thirds of the `u64` range, modulo bias would make the lower half twice as
    // likely.
    let n = u64::MAX / 3 * 2;
    let low = (0..30_000).filter(|_| choices.choose(n) < n / 2).count();
    assert!(low.abs_diff(15_000) < 500, "{low}");
    assert_eq!((choices.choose(0), choices.choose(1)), (0, 0));
}

#[test]
fn input_debug_shows_variant_and_payload() {
    let message = Input::<TestNode>::Message { from: NodeId(1), message: 9 };
    assert_eq!(format!("{:?}", message.clone()), "Message(n1, 9)");
    assert_eq!(format!("{:?}", Input::<TestNode>::Durable(Token(4))), "Durable(t4)");
    let (start, wake) = (Input::<TestNode>::Start, Input::<TestNode>::Wake);
    assert_eq!(format!("{:?} {:?}", start.clone(), wake.clone()), "Start Wake");
    let request = Input::<TestNode>::Request(vec![Action::Emit]);
    assert_eq!(format!("{:?}", request.clone()), "Request([Emit])");
}

#[test]
fn time_arithmetic_saturates() {
    assert_eq!(Time::from_millis(u64::MAX), Time::MAX);
    assert_eq!(Time::MAX.plus_nanos(1), Time::MAX);
    assert_eq!(Time::ZERO + Duration::MAX, Time::MAX);
    assert_eq!(Time::ZERO.since(Time::MAX), Duration::ZERO);
    assert_eq!(Time::from_millis(1_500).to_string(), "1.500000000s");
}

#[test]
fn bytes_compare_by_content_and_print_as_text() {
    let list: BTreeSet<Bytes> =
        [Bytes::from("b"), Bytes::from(b"a"), Bytes::from(vec![b'b'])].into();
    assert_eq!(format!("{list:?}"), r#"{b"a", b"b"}"#);
    assert!(Bytes::default().is_empty());
}

fn effect_of(kind: u8, token: u64, value: u8) -> Effect<u8, u8, u8> {
    let (token, to) = (Token(token), NodeId(u32::from(value)));
    match kind % 4 {
        0 => Effect::Send { to, message: value, after: token },
        1 => Effect::Emit { event: value, after: token },
        2 => Effect::Persist { token, record: value },
        _ => Effect::Checkpoint { token, record: value, keep_from: Token(token.0 / 2) },
    }
}

quickcheck! {
    fn map_changes_only_payload(kind: u8, token: u64, value: u8) -> bool {
        let effect = effect_of(kind, token, value);
        let widened = effect.clone().map(u16::from, u32::from, u64::from);
        let narrow = |v: u64| u8::try_from(v).expect("a byte");
        widened.map(|m| narrow(m.into()), |e| narrow(e.into()), narrow) == effect
    }

    fn scripted_choice_is_in_range(script: Vec<u64>, n: u64) -> bool {
        let mut choices = Scripted::new(script.clone());
        (0..=script.len()).all(|_| choices.choose(n) < n.max(1))
    }

    fn seeded_choice_is_in_range(seed: u64, n: u64) -> bool {
        Seeded::new(seed).choose(n) < n.max(1)
    }

    fn effects_never_depend_on_future_records(kinds: Vec<u8>) -> bool {
        let mut effects = Effects::new();
        let list: Vec<Action> = kinds.iter().map(|kind| match kind % 6 {
            0 => Action::Persist,
            1 => Action::Checkpoint,
            2 => Action::Send,
            3 => Action::SendEarly,
            4 => Action::Emit,
            _ => Action::EmitEarly,
        }).collect();

        let mut newest = Token::NONE;
        run(&mut effects, &list).iter().all(|effect| match effect {
            Effect::Persist { token, .. } | Effect::Checkpoint { token, .. } => {
                let next = newest.next();
                newest = *token;
                *token == next
            }
            Effect::Send { message: 4, after, .. } | Effect::Emit { event: 6, after } => {
                *after == Token::NONE
            }
            Effect::Send { after, .. } | Effect::Emit { after, .. } => *after == newest,
        })
    }
}
