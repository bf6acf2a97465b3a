//! The durability barrier: no effect is released early, lost or reordered.

use quickcheck::quickcheck;
use transport::{
    Context, Effect, EffectOf, Effects, Gate, GateError, Input, NodeId, Process, Time, Token,
};

struct Any;

impl Process for Any {
    type Message = u64;
    type Request = ();
    type Event = u64;
    type Record = ();

    fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}

    fn deadline(&self) -> Option<Time> {
        None
    }
}

const fn record(token: u64) -> EffectOf<Any> {
    let (token, record) = (Token(token), ());
    Effect::Persist { token, record }
}

/// A message and an event take turns.
const fn effect(number: u64, after: u64) -> EffectOf<Any> {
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
    gate: Gate<Any>,
    newest: u64,
    synced: u64,
    sent: Vec<EffectOf<Any>>,
    left: Vec<EffectOf<Any>>,
}

impl Run {
    fn new() -> Self {
        Self { gate: Gate::new(), newest: 0, synced: 0, sent: Vec::new(), left: Vec::new() }
    }

    fn write(&mut self, skipped: u8) {
        self.newest += 1 + u64::from(skipped % 3);
        let written = record(self.newest);
        assert_eq!(self.gate.pass(written.clone()), Ok(Some(written)));
    }

    /// Sends something that depends on the newest record, or on an older one.
    fn send(&mut self, back: u8) {
        let after = self.newest.saturating_sub(u64::from(back % 4));
        let next = effect(self.sent.len() as u64, after);
        self.sent.push(next.clone());
        if let Some(passed) = self.gate.pass(next.clone()).expect("not a record") {
            assert!(passed == next && after <= self.synced, "{passed:?} left early");
            self.left.push(passed);
        }
    }

    /// Ends a sync, and takes at most `count` of what that releases.
    fn sync(&mut self, amount: u8, count: usize) {
        self.synced += u64::from(amount) % (self.newest - self.synced + 1);
        let before = self.left.len();
        self.left.extend(self.gate.durable(Token(self.synced)).take(count));
        for released in &self.left[before..] {
            assert!(released.after().0 <= self.synced, "{released:?} left early");
        }
    }
}

quickcheck! {
    fn nothing_leaves_early_nothing_is_lost_and_equal_gates_keep_their_order(
        acts: Vec<(u8, u8, u8)>
    ) -> bool {
        let mut run = Run::new();
        for (act, amount, count) in acts {
            match act % 6 {
                0 | 1 => run.write(amount),
                2 | 3 => run.send(amount),
                4 => run.sync(amount, usize::MAX),
                // Not all of what is released is taken: the rest comes later.
                _ => run.sync(amount, usize::from(count % 4)),
            }
            assert_eq!(run.gate.waiting(), run.sent.len() - run.left.len());
        }
        run.synced = run.newest;
        run.sync(0, usize::MAX);
        assert_eq!(run.gate.waiting(), 0);
        // A stable sort leaves effects with one gate in the order in which they left.
        run.left.sort_by_key(Effect::after);
        run.sent.sort_by_key(Effect::after);
        run.left == run.sent
    }

    fn a_sync_releases_exactly_what_it_covers_in_the_order_it_was_sent(
        acts: Vec<(u8, u8)>
    ) -> bool {
        let mut run = Run::new();
        let mut waiting: Vec<EffectOf<Any>> = Vec::new();
        acts.into_iter().all(|(act, amount)| {
            let (sent, left) = (run.sent.len(), run.left.len());
            match act % 3 {
                0 => run.write(amount),
                1 => run.send(amount),
                _ => run.sync(amount, usize::MAX),
            }
            waiting.extend_from_slice(&run.sent[sent..]);
            let is_covered = |effect: &EffectOf<Any>| effect.after().0 <= run.synced;
            let (covered, kept) = waiting.drain(..).partition(is_covered);
            waiting = kept;
            run.left[left..] == Vec::from_iter::<Vec<_>>(covered)[..]
        })
    }
}

#[test]
fn a_record_with_a_token_that_was_taken_is_refused() {
    let mut gate = Gate::<Any>::new();
    assert_eq!(gate.pass(record(5)), Ok(Some(record(5))));
    let refused = |token, newest| {
        let (token, newest) = (Token(token), Token(newest));
        Err(GateError::TokenTaken { token, newest })
    };
    assert_eq!(gate.pass(record(5)), refused(5, 5));
    assert_eq!(gate.pass(record(4)), refused(4, 5));
    // An acknowledgement takes a token as well: a record under it would count as durable.
    assert_eq!(gate.durable(Token(9)).count(), 0);
    assert_eq!(gate.pass(record(8)), refused(8, 9));
    assert_eq!(gate.pass(record(10)), Ok(Some(record(10))));
}

/// `recover` without `Effects::resume`: the next vote would wait for a token that is long durable.
#[test]
fn an_outbox_that_was_not_resumed_after_a_recovery_is_noticed() {
    let mut gate = Gate::<Any>::resume(Token(9));
    assert_eq!(gate.pass(effect(1, 9)), Ok(Some(effect(1, 9))));
    let mut forgotten = Effects::<Any>::new();
    let mut choices = transport::Scripted::default();
    Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut forgotten).persist(());
    let error = forgotten.drain().find_map(|effect| gate.pass(effect).err());
    let (token, newest) = (Token(1), Token(9));
    assert_eq!(error, Some(GateError::TokenTaken { token, newest }));
    let text = error.map(|error| error.to_string());
    assert_eq!(
        text.as_deref(),
        Some("a record has token t1, which does not exceed the latest token t9")
    );
}

#[test]
fn a_gate_says_when_too_much_waits() {
    let mut gate = Gate::<Any>::new().with_waiting_max(2);
    assert_eq!(gate.pass(record(1)), Ok(Some(record(1))));
    for number in 0..2 {
        assert!(gate.has_room());
        assert_eq!(gate.pass(effect(number, 1)), Ok(None));
    }
    assert!(!gate.has_room());
    // What a step has already asked for is still kept.
    assert_eq!((gate.pass(effect(2, 1)), gate.waiting()), (Ok(None), 3));
    assert_eq!(gate.durable(Token(1)).count(), 3);
    assert!(gate.has_room());
    assert_eq!(gate.durable_to(), Token(1));
}

// hashicorp/raft#503: nothing that a leader sends waits for its own disk, which hangs.
#[test]
fn records_that_are_not_durable_are_bounded_although_nothing_waits_for_them() {
    let mut gate = Gate::<Any>::new().with_waiting_max(2);
    assert!(gate.pass(record(1)).is_ok() && gate.has_room());
    assert!(gate.pass(record(2)).is_ok());
    assert_eq!((gate.has_room(), gate.unwritten(), gate.waiting()), (false, 2, 0));
    assert_eq!(gate.durable(Token(1)).count(), 0);
    assert!(gate.has_room());
    let heavy = |_: &EffectOf<Any>| 10;
    let mut gate = Gate::<Any>::new().with_bytes_max(25, heavy);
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
fn an_acknowledgement_never_goes_back() {
    let mut gate = Gate::<Any>::resume(Token(7));
    assert_eq!(gate.durable(Token(3)).count(), 0);
    assert_eq!(gate.durable_to(), Token(7));
}

#[test]
fn a_copy_of_a_gate_releases_the_same() {
    let mut gate = Gate::<Any>::new();
    assert_eq!(gate.pass(effect(1, 2)), Ok(None));
    assert_eq!(gate.pass(effect(2, 1)), Ok(None));
    let mut copy = gate.clone();
    assert!(gate.durable(Token(2)).eq(copy.durable(Token(2))));
    assert_eq!(format!("{gate:?}"), "Gate { durable_to: Token(2), waiting: 0, unwritten: 0, .. }");
}
