//! The durability barrier: no effect is released early, lost or reordered.

use std::hash::{BuildHasher, RandomState};

use quickcheck::quickcheck;
use transport::environment::{EffectOf, Gate, GateError};
use transport::{Context, Effect, Effects, Input, NodeId, Process, Time, Token};

struct Noop;

impl Process for Noop {
    type Message = u64;
    type Request = ();
    type Event = u64;
    type Record = ();

    fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}

    fn deadline(&self) -> Option<Time> {
        None
    }
}

const fn record(token: u64) -> EffectOf<Noop> {
    let (token, record) = (Token(token), ());
    Effect::Persist { token, record }
}

/// An event for an even `number`, and a message for an odd one.
const fn effect(number: u64, after: u64) -> EffectOf<Noop> {
    let after = Token(after);
    if number.is_multiple_of(2) {
        let event = number;
        return Effect::Emit { event, after };
    }
    let (to, message) = (NodeId(1), number);
    Effect::Send { to, message, after }
}

/// A random run of a node and its disk: writes, sends and syncs.
struct Run {
    gate: Gate<Noop>,
    newest: u64,
    synced: u64,
    sent: Vec<EffectOf<Noop>>,
    released: Vec<EffectOf<Noop>>,
}

impl Run {
    fn new() -> Self {
        Self { gate: Gate::new(), newest: 0, synced: 0, sent: Vec::new(), released: Vec::new() }
    }

    fn write(&mut self, skipped: u8) {
        self.newest += 1 + u64::from(skipped % 3);
        let written = record(self.newest);
        assert_eq!(self.gate.pass(written.clone()), Ok(Some(written)));
    }

    /// Passes an effect that depends on the latest record, or on an older one.
    fn send(&mut self, back: u8) {
        let after = self.newest.saturating_sub(u64::from(back % 4));
        let next = effect(self.sent.len() as u64, after);
        self.sent.push(next.clone());
        if let Some(passed) = self.gate.pass(next.clone()).expect("not a record") {
            assert!(passed == next && after <= self.synced, "{passed:?} was released early");
            self.released.push(passed);
        }
    }

    /// Completes a sync, and consumes at most `count` of the released effects.
    fn sync(&mut self, amount: u8, count: usize) {
        self.synced += u64::from(amount) % (self.newest - self.synced + 1);
        let before = self.released.len();
        self.released.extend(self.gate.durable(Token(self.synced)).take(count));
        for effect in &self.released[before..] {
            assert!(effect.after().0 <= self.synced, "{effect:?} was released early");
        }
    }
}

quickcheck! {
    fn effects_are_never_early_lost_or_reordered(
        actions: Vec<(u8, u8, u8)>
    ) -> bool {
        let mut run = Run::new();
        for (action, amount, count) in actions {
            match action % 6 {
                0 | 1 => run.write(amount),
                2 | 3 => run.send(amount),
                4 => run.sync(amount, usize::MAX),
                // Consume only some released effects. The rest must be released later.
                _ => run.sync(amount, usize::from(count % 4)),
            }
            assert_eq!(run.gate.waiting(), run.sent.len() - run.released.len());
        }

        run.synced = run.newest;
        run.sync(0, usize::MAX);
        assert_eq!(run.gate.waiting(), 0);

        // The sort is stable, so this compares the order among effects with the same token.
        run.released.sort_by_key(Effect::after);
        run.sent.sort_by_key(Effect::after);
        run.released == run.sent
    }

    fn sync_releases_covered_effects_in_order(
        actions: Vec<(u8, u8)>
    ) -> bool {
        let mut run = Run::new();
        let mut waiting: Vec<EffectOf<Noop>> = Vec::new();
        actions.into_iter().all(|(action, amount)| {
            let (sent, released) = (run.sent.len(), run.released.len());
            match action % 3 {
                0 => run.write(amount),
                1 => run.send(amount),
                _ => run.sync(amount, usize::MAX),
            }

            waiting.extend_from_slice(&run.sent[sent..]);
            let is_covered = |effect: &EffectOf<Noop>| effect.after().0 <= run.synced;
            let (covered, kept) = waiting.drain(..).partition(is_covered);
            waiting = kept;
            run.released[released..] == Vec::from_iter::<Vec<_>>(covered)[..]
        })
    }
}

#[test]
fn reused_token_is_rejected() {
    let mut gate = Gate::<Noop>::new();
    assert_eq!(gate.pass(record(5)), Ok(Some(record(5))));
    let token_taken = |token, newest| {
        let (token, newest) = (Token(token), Token(newest));
        Err(GateError::TokenTaken { token, newest })
    };
    assert_eq!(gate.pass(record(5)), token_taken(5, 5));
    assert_eq!(gate.pass(record(4)), token_taken(4, 5));

    // An acknowledgement also uses up tokens, because a record below it would count as durable.
    assert_eq!(gate.durable(Token(9)).count(), 0);
    assert_eq!(gate.pass(record(8)), token_taken(8, 9));
    assert_eq!(gate.pass(record(10)), Ok(Some(record(10))));
}

/// Without `Effects::resume`, a vote after recovery would wait for a token that is already durable.
#[test]
fn outbox_not_resumed_after_recovery_is_detected() {
    let mut gate = Gate::<Noop>::resume(Token(9));
    assert_eq!(gate.pass(effect(1, 9)), Ok(Some(effect(1, 9))));

    let mut fresh_outbox = Effects::<Noop>::new();
    let mut choices = transport::environment::Scripted::default();
    Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut fresh_outbox).persist(());
    let error = fresh_outbox.drain().find_map(|effect| gate.pass(effect).err());

    let (token, newest) = (Token(1), Token(9));
    assert_eq!(error, Some(GateError::TokenTaken { token, newest }));
    let text = error.map(|error| error.to_string());
    assert_eq!(
        text.as_deref(),
        Some("a record has token t1, which does not exceed the latest token t9")
    );
}

#[test]
fn held_effects_cause_backpressure() {
    let mut gate = Gate::<Noop>::new().with_waiting_max(2);
    assert_eq!(gate.pass(record(1)), Ok(Some(record(1))));
    for number in 0..2 {
        assert!(gate.has_room());
        assert_eq!(gate.pass(effect(number, 1)), Ok(None));
    }
    assert!(!gate.has_room());

    // The remaining effects of the current step are still accepted.
    assert_eq!((gate.pass(effect(2, 1)), gate.waiting()), (Ok(None), 3));
    assert_eq!(gate.durable(Token(1)).count(), 3);
    assert!(gate.has_room());
    assert_eq!(gate.durable_to(), Token(1));
}

// hashicorp/raft#503: a leader's disk hangs, but none of its messages waits for that disk.
#[test]
fn unsynced_records_cause_backpressure() {
    let mut gate = Gate::<Noop>::new().with_waiting_max(2);
    assert!(gate.pass(record(1)).is_ok() && gate.has_room());
    assert!(gate.pass(record(2)).is_ok());
    assert_eq!((gate.has_room(), gate.unwritten(), gate.waiting()), (false, 2, 0));
    assert_eq!(gate.durable(Token(1)).count(), 0);
    assert!(gate.has_room());

    // The limit in bytes covers both records and held effects.
    let weigh = |_: &EffectOf<Noop>| 10;
    let mut gate = Gate::<Noop>::new().with_bytes_max(25, weigh);
    assert!(gate.pass(record(1)).is_ok());
    assert_eq!(gate.pass(effect(1, 1)), Ok(None));
    assert!(gate.has_room());
    assert_eq!(gate.pass(effect(2, 1)), Ok(None));
    assert!(!gate.has_room());
    assert_eq!(gate.durable(Token(1)).count(), 2);
    assert!(gate.has_room());
    assert_eq!(gate.write(Token(2), 25), Ok(()));
    assert!(!gate.has_room());
}

#[test]
fn stale_acknowledgement_is_ignored() {
    let mut gate = Gate::<Noop>::resume(Token(7));
    assert_eq!(gate.durable(Token(3)).count(), 0);
    assert_eq!(gate.durable_to(), Token(7));
}

#[test]
fn cloned_gate_releases_same_effects() {
    let mut gate = Gate::<Noop>::new();
    assert_eq!(gate.pass(effect(1, 2)), Ok(None));
    assert_eq!(gate.pass(effect(2, 1)), Ok(None));
    let mut copy = gate.clone();
    assert!(gate.durable(Token(2)).eq(copy.durable(Token(2))));
    assert_eq!(format!("{gate:?}"), "Gate { durable_to: Token(2), waiting: 0, unwritten: 0, .. }");
}

/// A model checker would otherwise skip states in which an effect is released too early.
#[test]
fn gates_are_equal_only_if_they_release_same_effects() {
    let gate = |effects: &[EffectOf<Noop>], durable| {
        let mut gate = Gate::<Noop>::new();
        for effect in effects {
            gate.pass(effect.clone()).unwrap();
        }
        gate.durable(Token(durable)).for_each(drop);
        gate
    };
    let gates = [
        gate(&[record(1)], 0),
        gate(&[record(1)], 1),
        gate(&[record(1), record(2)], 0),
        gate(&[record(1), record(2), effect(7, 1)], 0),
        gate(&[record(1), record(2), effect(7, 2)], 0),
    ];

    let hasher = RandomState::new();
    for (index, gate) in gates.iter().enumerate() {
        assert_eq!(gate, &gate.clone());
        for other in &gates[..index] {
            assert_ne!(gate, other);
            assert_ne!(hasher.hash_one(gate), hasher.hash_one(other));
        }
    }
}
