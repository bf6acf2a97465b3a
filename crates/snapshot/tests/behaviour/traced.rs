//! Tests of `Traced` on a single process: timestamps, reservation of event numbers, and recovery.

use clocks::{ClockError, VectorClock};
use quickcheck::quickcheck;
use snapshot::NUMBER_MAX;
use snapshot::trace::{Stamped, StampedRecord, TraceError, TraceKind, Traced, TracedConfig};
use transport::environment::{EffectOf, Scripted};
use transport::{Context, Effect, Effects, Input, NodeId, Process, Recover, Stored, Time, Token};

use crate::gossip::{Gossip, NODES};

fn config(node: u32) -> TracedConfig<()> {
    TracedConfig::new(NodeId(node), (0..NODES).map(NodeId), ())
}

fn traced(node: u32) -> Traced<Gossip> {
    Traced::new(Gossip::new(), &config(node)).expect("a member")
}

fn step<P: Process>(
    process: &mut P,
    effects: &mut Effects<P>,
    input: Input<P>,
) -> Vec<EffectOf<P>> {
    let mut choices = Scripted::default();
    process.step(input, &mut Context::new(Time::ZERO, Time::ZERO, &mut choices, effects));
    effects.drain().collect()
}

fn message(counters: &[u64], message: u8) -> Input<Traced<Gossip>> {
    let clock = VectorClock::from_counters(counters).expect("valid counters");
    Input::Message { from: NodeId(1), message: Stamped { clock, message } }
}

#[test]
fn each_input_ticks_clock_and_stamps_messages() {
    let (mut node, mut effects) = (traced(0), Effects::new());
    step(&mut node, &mut effects, Input::Start);

    // Sends to n1 with both `send_early` and `send`.
    let output = step(&mut node, &mut effects, Input::Request(2 + 4 + 8));
    let stamps: Vec<&[u64]> = output
        .iter()
        .filter_map(|effect| match effect {
            Effect::Send { message, .. } => Some(message.clock.as_slice()),
            _ => None,
        })
        .collect();
    assert_eq!(stamps, [[2, 0, 0], [2, 0, 0]]);

    step(&mut node, &mut effects, message(&[1, 7, 3], 0));
    assert_eq!(node.clock().as_slice(), [3, 7, 3]);
    step(&mut node, &mut effects, Input::Wake);
    step(&mut node, &mut effects, Input::Durable(Token(1)));
    assert_eq!(node.clock().as_slice(), [5, 7, 3]);
}

#[test]
fn impossible_timestamp_is_ignored_and_message_delivered() {
    let config = TracedConfig { events_max: 1, ..config(0) };
    let mut node = Traced::new(Gossip::new(), &config).expect("a member");
    let mut effects = Effects::new();
    step(&mut node, &mut effects, Input::Start);

    let invalid = [
        message(&[2, 1, 0], 8),
        message(&[NUMBER_MAX, 1, 0], 8),
        message(&[0, 1, 0, 4], 8),
        // Accepting this would make every later timestamp of n1 look stale.
        message(&[0, NUMBER_MAX + 1, 0], 8),
        message(&[0, 0, u64::MAX], 8),
    ];
    for (input, refused) in invalid.into_iter().zip(1..) {
        let output = step(&mut node, &mut effects, input);
        assert!(matches!(output[..], [Effect::Emit { event: 8, .. }]), "{output:?}");
        assert_eq!(node.stamps_refused(), refused);
        assert_eq!(node.clock().as_slice(), [1 + refused, 0, 0]);
        let kind = node.events().last().map(|event| event.kind);
        assert_eq!(kind, Some(TraceKind::Receive { from: NodeId(1), number: 0 }));
    }

    // A clock of a different width is valid if its extra slots are zero.
    for counters in [&[0, 1, 0, 0][..], &[0, 2], &[]] {
        step(&mut node, &mut effects, message(counters, 0));
    }
    assert_eq!((node.stamps_refused(), node.process().received.len()), (5, 8));
    assert_eq!(node.clock().as_slice(), [9, 2, 0]);
}

#[test]
fn ignored_timestamps_warn_once_a_minute() {
    let mut node = traced(0);
    let mut effects = Effects::new();
    let mut choices = Scripted::default();
    let mut warned_at = Vec::new();
    for second in 0..200 {
        let own_steps = if second < 150 { NUMBER_MAX } else { 0 };
        let now = Time::from_millis(1_000 * second);
        let mut warnings = Vec::new();
        let cx = Context::new(now, now, &mut choices, &mut effects);
        node.step(message(&[own_steps, 1, 0], 0), &mut cx.with_warnings(&mut warnings));
        warned_at.extend(warnings.iter().map(|warning| (second, warning.kind)));
    }
    assert_eq!(warned_at, [0, 60, 120].map(|second| (second, "timestamp-ignored")));
    assert_eq!(node.stamps_refused(), 150);
}

#[test]
fn reservation_is_renewed_when_half_used() {
    let (mut node, mut effects) = (traced(0), Effects::new());
    let output = step(&mut node, &mut effects, Input::Start);
    let reserved = match &output[..] {
        [
            Effect::Persist {
                token: Token(1),
                record: StampedRecord { number_max, record: None, .. },
            },
        ] => *number_max,
        other => panic!("{other:?}"),
    };

    step(&mut node, &mut effects, Input::Durable(Token(1)));
    let mut renewal = Vec::new();
    for _ in 0..reserved {
        if !renewal.is_empty() {
            break;
        }
        renewal = step(&mut node, &mut effects, Input::Wake);
    }
    let number = node.clock().get(0);
    assert!(number < reserved && number > reserved / 2 - 2, "{number} of {reserved}");

    let early = step(&mut node, &mut effects, Input::Request(2));
    assert!(matches!(early[..], [Effect::Send { after: Token::NONE, .. }]), "{early:?}");
}

#[test]
fn send_still_waits_for_earlier_records() {
    let (mut node, mut effects) = (traced(0), Effects::new());
    step(&mut node, &mut effects, Input::Start);
    step(&mut node, &mut effects, Input::Durable(Token(1)));
    // Calls `persist`, `send_early` and `send`.
    let output = step(&mut node, &mut effects, Input::Request(1 + 2 + 4));
    let gates: Vec<Token> = output
        .iter()
        .filter_map(|effect| match effect {
            Effect::Send { after, .. } => Some(*after),
            _ => None,
        })
        .collect();
    assert_eq!(gates, [Token::NONE, Token(2)]);
}

#[test]
fn early_send_waits_only_for_reservation_record() {
    let (mut node, mut effects) = (traced(0), Effects::new());
    // Persist and send early, in the very first step.
    let output = step(&mut node, &mut effects, Input::Request(1 + 2));
    let [Effect::Persist { token: Token(1), record: first }, second, third] = &output[..] else {
        panic!("{output:?}");
    };
    assert_eq!(first.record, None);
    assert!(matches!(second, Effect::Persist { token: Token(2), .. }), "{second:?}");
    assert!(matches!(third, Effect::Send { after: Token(1), .. }), "{third:?}");

    step(&mut node, &mut effects, Input::Durable(Token::NONE));
    let early = step(&mut node, &mut effects, Input::Request(2));
    assert!(matches!(early[..], [Effect::Send { after: Token(1), .. }]), "{early:?}");
}

#[test]
fn checkpoint_preserves_reservation() {
    struct Checkpointer;
    impl Process for Checkpointer {
        type Message = ();
        type Request = ();
        type Event = ();
        type Record = u8;
        fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
            if let Input::Request(()) = input {
                let keep_from = cx.last_token().next();
                cx.checkpoint(1, keep_from);
            }
        }
        fn deadline(&self) -> Option<Time> {
            None
        }
    }

    let mut node = Traced::new(Checkpointer, &config(0)).expect("a member");
    let mut effects = Effects::new();
    let first = step(&mut node, &mut effects, Input::Start);
    let output = step(&mut node, &mut effects, Input::Request(()));

    let [Effect::Persist { record: reservation, .. }] = &first[..] else { panic!("{first:?}") };
    let [Effect::Checkpoint { record, keep_from, token }] = &output[..] else {
        panic!("{output:?}")
    };
    assert_eq!((*token, *keep_from), (Token(2), Token(2)));
    assert_eq!(record.number_max, reservation.number_max);
    assert_eq!((record.record, record.clock.as_slice()), (Some(1), &[2, 0, 0][..]));
}

fn stored(
    token: u64,
    counters: &[u64],
    number_max: u64,
    record: Option<u8>,
) -> Stored<StampedRecord<u8>> {
    let clock = VectorClock::from_counters(counters).expect("valid counters");
    Stored { token: Token(token), record: StampedRecord { clock, number_max, record } }
}

#[test]
fn recovery_joins_clocks_and_skips_reserved_numbers() {
    let records = vec![
        stored(1, &[1, 0, 0], 500, None),
        stored(2, &[7, 3, 0], 500, Some(4)),
        stored(5, &[9, 2, 6], 500, Some(5)),
    ];
    let mut node = Traced::<Gossip>::recover(&config(0), records).expect("valid records");
    assert_eq!(node.process().log, [4, 5]);
    assert_eq!(node.clock().as_slice(), [500, 3, 6]);

    let mut effects = Effects::resume(Token(5));
    let output = step(&mut node, &mut effects, Input::Start);
    assert_eq!(node.clock().as_slice(), [501, 3, 6]);
    assert!(matches!(output[..], [Effect::Persist { token: Token(6), .. }]), "{output:?}");

    step(&mut node, &mut effects, message(&[499, 9, 0], 0));
    assert_eq!(node.stamps_refused(), 0, "a peer may have seen steps that the crash erased");
}

#[test]
fn foreign_records_fail_recovery() {
    let recover = |record| {
        Traced::<Gossip>::recover(&config(0), vec![record]).map(|node| node.clock().clone())
    };
    let foreign = Err(TraceError::ForeignRecord { token: Token(3) });
    assert_eq!(recover(stored(3, &[1, 1, 1, 1], 500, None)), foreign);
    assert_eq!(recover(stored(3, &[501, 0, 0], 500, None)), foreign);
    assert_eq!(recover(stored(3, &[1, 0, 0], NUMBER_MAX + 1, None)), foreign);
    assert_eq!(recover(stored(3, &[1, u64::MAX, 0], 5, None)), foreign);
}

#[test]
fn non_member_or_oversized_membership_is_rejected() {
    let non_member = Traced::new(Gossip::new(), &config(NODES)).map(|_| ());
    assert_eq!(non_member, Err(TraceError::NotAMember { node: NodeId(NODES) }));
    let oversized = TracedConfig::new(NodeId(0), (0..=65_536).map(NodeId), ());
    let error = Traced::new(Gossip::new(), &oversized).map(|_| ());
    assert!(matches!(error, Err(TraceError::Members(ClockError::TooManySlots { .. }))));
}

#[test]
fn exhausted_event_numbers_do_not_panic() {
    let records = vec![stored(1, &[1, 0, 0], NUMBER_MAX, None)];
    let mut node = Traced::<Gossip>::recover(&config(0), records).expect("valid records");
    let mut effects = Effects::resume(Token(1));
    step(&mut node, &mut effects, Input::Start);
    step(&mut node, &mut effects, message(&[0, 5, 0], 8));
    assert_eq!(node.clock().as_slice(), [NUMBER_MAX, 5, 0]);
    assert_eq!(node.events_uncounted(), 2);
    assert_eq!(node.process().received, [(NodeId(1), 8)], "the message must still be delivered");
}

#[test]
fn trace_keeps_newest_events() {
    let config = TracedConfig { events_max: 3, ..config(0) };
    let mut node = Traced::new(Gossip::new(), &config).expect("a member");
    let mut effects = Effects::new();
    step(&mut node, &mut effects, Input::Start);
    step(&mut node, &mut effects, Input::Request(0));
    step(&mut node, &mut effects, message(&[1, 7, 3], 0));
    step(&mut node, &mut effects, Input::Durable(Token(1)));
    step(&mut node, &mut effects, Input::Wake);

    assert_eq!(node.events_forgotten(), 2);
    let events: Vec<_> = node.drain_events().collect();
    assert_eq!(events[0].kind, TraceKind::Receive { from: NodeId(1), number: 7 });
    let lines: Vec<String> = events.iter().map(ToString::to_string).collect();
    let expected = ["n0 [3, 7, 3] receive n1#7", "n0 [4, 7, 3] durable t1", "n0 [5, 7, 3] wake"];
    assert_eq!(lines, expected);
    assert_eq!(node.drain_events().count(), 0);
}

#[test]
fn equality_ignores_pooled_clocks() {
    let (mut node, mut effects) = (traced(0), Effects::new());
    step(&mut node, &mut effects, Input::Start);
    step(&mut node, &mut effects, message(&[0, 1, 0], 0));
    assert_eq!(node, node.clone());
    assert_ne!(node, traced(0));
}

/// Runs the processes as if every write were instantly durable, and returns their events and final
/// states.
///
/// `Cluster` is unsuitable, because it would also acknowledge the extra records of a traced
/// process.
fn run<P>(mut nodes: Vec<P>, schedule: &[(u8, u8)]) -> (Vec<(usize, u8)>, Vec<P>)
where
    P: Process<Request = u8, Event = u8>,
    P::Message: Clone,
{
    let mut outboxes: Vec<Effects<P>> = nodes.iter().map(|_| Effects::new()).collect();
    let (mut events, mut network) = (Vec::new(), Vec::<(NodeId, NodeId, P::Message)>::new());
    for &(kind, value) in schedule {
        let pending = usize::from(value).checked_rem(network.len());
        let (node, input) = match (kind % 4, pending) {
            (0, _) | (_, None) => (usize::from(value) % nodes.len(), Input::Request(value)),
            (1, _) => (usize::from(value) % nodes.len(), Input::Wake),
            (kind, Some(index)) => {
                let (from, to, message) = network[index].clone();
                if kind == 2 {
                    network.remove(index);
                }
                (to.0 as usize, Input::Message { from, message })
            }
        };

        let from = NodeId(u32::try_from(node).expect("node index fits in u32"));
        for effect in step(&mut nodes[node], &mut outboxes[node], input) {
            match effect {
                Effect::Send { to, message, .. } => network.push((from, to, message)),
                Effect::Emit { event, .. } => events.push((node, event)),
                _ => {}
            }
        }
    }
    (events, nodes)
}

quickcheck! {
    fn tracing_does_not_change_process_behaviour(schedule: Vec<(u8, u8)>) -> bool {
        let (events, nodes) = run((0..NODES).map(|_| Gossip::new()).collect(), &schedule);
        let (traced_events, traced_nodes) = run((0..NODES).map(traced).collect(), &schedule);
        let unwrapped: Vec<Gossip> = traced_nodes.into_iter().map(Traced::into_process).collect();
        (traced_events, unwrapped) == (events, nodes)
    }
}
