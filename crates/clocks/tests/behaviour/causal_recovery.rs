//! Recovery of a causal buffer: fetching missing messages, evicting undeliverable ones, and
//! flushing before a membership change.

use std::collections::BTreeSet;

use crate::broadcast::{SentMessage, below, broadcast, check_next, listener, stamp};
use clocks::broadcast::{CausalBuffer, CausalMessage, Receipt, Stability};
use clocks::{ClockError, Dot, Roster, VectorClock};
use quickcheck::Gen;

fn dot(actor: usize, counter: u64) -> Dot<usize> {
    Dot::new(actor, counter).unwrap()
}

/// The message to fetch, as named by the error of a full buffer.
fn needs(error: &ClockError) -> Option<Dot<usize>> {
    match error {
        ClockError::BufferFull { needs, .. } => *needs,
        other => panic!("{other}"),
    }
}

/// The held message `b2` waits for `b1`, which depends on `c1`. Only the error for `b1` reveals
/// that.
#[test]
fn buffer_full_names_missing_dependency() {
    let mut buffer = CausalBuffer::new(stamp(&[0, 0, 0]), 0, 1).unwrap();
    assert_eq!(buffer.receive(1, stamp(&[0, 2, 1]), "b2"), Ok(Receipt::Held));
    assert!(buffer.missing().eq([dot(1, 1)]));

    let b1 = buffer.receive(1, stamp(&[0, 1, 1]), "b1").unwrap_err();
    let error = ClockError::BufferFull { messages_max: 1, needs: Some(dot(2, 1)) };
    assert_eq!(b1.error, error);
    assert_eq!(
        error.to_string(),
        "the buffer is full with 1 held messages; message 2:1 is needed first"
    );

    buffer.receive(2, stamp(&[0, 0, 1]), "c1").unwrap();
    assert_eq!(buffer.pop().unwrap().message, "c1");
    let b1 = b1.value;
    assert_eq!(buffer.receive(b1.from, b1.stamp, b1.message), Ok(Receipt::Ready));
    assert_eq!(buffer.pop().unwrap().message, "b1");
    assert_eq!(buffer.pop().unwrap().message, "b2");
}

/// Forged messages that depend on each other must not cause a request for a buffered message.
#[test]
fn buffer_full_never_names_held_message() {
    let mut buffer = CausalBuffer::new(stamp(&[0, 0, 0, 0]), 0, 2).unwrap();
    buffer.receive(1, stamp(&[0, 1, 1, 0]), "b1").unwrap();
    buffer.receive(2, stamp(&[0, 1, 1, 0]), "c1").unwrap();
    let rejected = buffer.receive(3, stamp(&[0, 1, 1, 1]), "d1").unwrap_err();
    assert_eq!(needs(&rejected.error), None);
    let rejected = buffer.receive(3, stamp(&[0, 1, 1, 2]), "d2").unwrap_err();
    assert_eq!(needs(&rejected.error), Some(dot(3, 1)));
}

/// A member that fetches only the messages that its buffer reports as missing.
struct Fetcher<'a> {
    all: &'a [SentMessage],
    buffer: CausalBuffer<usize>,
    delivered: BTreeSet<(usize, u64)>,
    fetched: usize,
}

impl Fetcher<'_> {
    /// Offers a message to the buffer. If it is rejected, returns the dependency to fetch first.
    fn offer(&mut self, arrival: usize) -> Option<Dot<usize>> {
        let original = &self.all[arrival];
        let receipt = self.buffer.receive(original.dot.0, original.stamp.clone(), arrival);
        while let Some(message) = self.buffer.pop() {
            check_next(&mut self.delivered, &self.all[message.message]);
        }

        let error = receipt.err()?.error;
        // No message is ready, so the rejection must name a dependency.
        let needs = needs(&error).unwrap();
        let event = (needs.actor, needs.number());
        assert!(original.after.contains(&event), "{original:?} does not need {needs}");
        assert!(!self.delivered.contains(&event), "{needs} was delivered");
        assert_eq!(self.buffer.waiting_for(needs), None, "{needs} is already buffered");
        Some(needs)
    }

    /// Offers a message, then the dependency named by each rejection, until one is accepted.
    fn fetch_chain(&mut self, arrival: usize) {
        let mut wanted = Some(arrival);
        let mut rejections = 0;
        while let Some(needs) = wanted.and_then(|arrival| self.offer(arrival)) {
            rejections += 1;
            assert!(rejections < self.buffer.delivered().slots());
            wanted = self.find(needs);
        }
    }

    /// Simulates fetching the message `dot` from a peer, and returns its index.
    fn find(&mut self, dot: Dot<usize>) -> Option<usize> {
        self.fetched += 1;
        let mut all = self.all.iter();
        let arrival = all.position(|original| original.dot == (dot.actor, dot.number()));
        assert!(arrival.is_some(), "{dot} was never sent");
        arrival
    }
}

#[test]
fn fetching_reported_dependencies_delivers_everything() {
    let mut fetched = 0;
    for seed in 0..300 {
        let mut rng = Gen::from_size_and_seed(8, seed);
        let actors = 1 + below(&mut rng, 4);
        let messages_max = below(&mut rng, 5) as u32;
        let all = broadcast(&mut rng, actors, 30);
        let mut actor = Fetcher {
            all: &all,
            buffer: listener(actors, messages_max),
            delivered: BTreeSet::new(),
            fetched: 0,
        };

        // Only a few late messages arrive unrequested. Their dependencies must be fetched.
        let arrived: Vec<usize> = (0..4).map(|_| 20 + below(&mut rng, 10)).collect();
        for &arrival in &arrived {
            let mut tries = 0;
            while actor.offer(arrival).is_some() {
                actor.fetch_chain(arrival);
                tries += 1;
                assert!(tries <= all.len(), "seed {seed}: stuck");
            }
        }

        let mut rounds = 0;
        while !actor.buffer.is_empty() {
            let missing: Vec<_> = actor.buffer.missing().collect();
            let before = (actor.delivered.len(), actor.buffer.len());
            // Fetching any missing message must make progress.
            let named = *rng.choose(&missing).unwrap();
            let arrival = actor.find(named).unwrap();
            actor.fetch_chain(arrival);
            let after = (actor.delivered.len(), actor.buffer.len());
            assert!(after.0 > before.0 || after.1 > before.1, "seed {seed}");
            rounds += 1;
            assert!(rounds <= 2 * all.len(), "seed {seed}: stuck");
        }

        for &arrival in &arrived {
            let original = &all[arrival];
            assert!(actor.delivered.contains(&original.dot), "seed {seed}");
            assert!(original.after.is_subset(&actor.delivered), "seed {seed}");
        }
        fetched += actor.fetched;
    }
    assert!(fetched > 1000, "only {fetched} messages had to be fetched");
}

#[test]
fn held_and_into_messages_list_buffered_messages() {
    for seed in 0..200 {
        let mut rng = Gen::from_size_and_seed(8, seed);
        let all = broadcast(&mut rng, 3, 24);
        let mut buffer = listener(3, 100);
        let mut arrived = BTreeSet::new();
        for _ in 0..12 {
            let arrival = below(&mut rng, 24);
            let original = &all[arrival];
            let _ = buffer.receive(original.dot.0, original.stamp.clone(), arrival);
            arrived.insert(arrival);
        }

        // A message whose dependencies have all arrived is ready, so `held` omits it.
        let present: BTreeSet<_> = arrived.iter().map(|&arrival| all[arrival].dot).collect();
        let waits = |&&arrival: &&usize| !all[arrival].after.is_subset(&present);
        let waiting: BTreeSet<usize> = arrived.iter().filter(waits).copied().collect();
        let mut listed = BTreeSet::new();
        for (held, needs) in buffer.held() {
            let original = &all[held.message];
            assert_eq!((held.from, &held.stamp), (original.dot.0, &original.stamp));
            assert_eq!(buffer.waiting_for(held.dot().unwrap()), Some(needs));
            assert!(original.after.contains(&(needs.actor, needs.number())));
            assert!(listed.insert(held.message), "listed twice");
        }
        assert_eq!(listed, waiting, "seed {seed}");

        // `into_messages` returns the ready messages first, in causal order.
        let messages = buffer.into_messages();
        assert_eq!(messages.len(), arrived.len());
        let (ready, held) = messages.split_at(arrived.len() - waiting.len());
        let mut delivered = BTreeSet::new();
        for message in ready {
            check_next(&mut delivered, &all[message.message]);
        }
        let held: BTreeSet<usize> = held.iter().map(|message| message.message).collect();
        assert_eq!(held, waiting, "seed {seed}");
    }
}

#[test]
fn undeliverable_messages_can_be_evicted() {
    let mut buffer = CausalBuffer::new(VectorClock::new(3).unwrap(), 0, 8).unwrap();
    for index in 0..8 {
        let junk = stamp(&[0, 0, 1000 + 2 * index]);
        assert_eq!(buffer.receive(2, junk, "junk"), Ok(Receipt::Held));
    }

    // In-order messages are still accepted, and an early one reports its missing dependency.
    assert_eq!(buffer.receive(1, stamp(&[0, 1, 0]), "b1"), Ok(Receipt::Ready));
    assert_eq!(buffer.pop().unwrap().message, "b1");
    let early = buffer.receive(1, stamp(&[0, 3, 0]), "b3").unwrap_err();
    assert_eq!(needs(&early.error), Some(dot(1, 2)));

    let forged = buffer.held().filter(|(message, _)| message.from == 2);
    let junk: Vec<_> = forged.filter_map(|(message, _)| message.dot()).collect();
    assert_eq!(junk.len(), 8);
    for dot in junk {
        assert_eq!(buffer.discard(dot).unwrap().message, "junk");
    }
    assert_eq!(buffer.receive(1, early.value.stamp, "b3"), Ok(Receipt::Held));
    assert!(buffer.missing().eq([dot(1, 2)]));
}

/// A group member with its buffer and delivery log.
struct Member {
    name: &'static str,
    buffer: CausalBuffer<&'static str>,
    log: Vec<&'static str>,
}

impl Member {
    fn new(name: &'static str, roster: &Roster<&'static str>, clock: VectorClock) -> Self {
        let slot = roster.slot(&name).unwrap();
        Self { name, buffer: CausalBuffer::new(clock, slot, 9).unwrap(), log: Vec::new() }
    }

    fn send(&mut self, roster: &Roster<&'static str>, message: &'static str) -> Sent {
        self.log.push(message);
        Sent {
            from: roster.slot(&self.name).unwrap(),
            stamp: self.buffer.send().unwrap().clone(),
            message,
        }
    }

    fn receive(&mut self, sent: &Sent) -> Result<(), ClockError> {
        self.buffer.receive(sent.from, sent.stamp.clone(), sent.message)?;
        while let Some(message) = self.buffer.pop() {
            self.log.push(message.message);
        }
        Ok(())
    }

    /// Moves the member to the next epoch, keeping its log.
    fn enter_epoch(self, roster: &Roster<&'static str>) -> Self {
        let clock = roster.carry_forward(self.buffer.delivered()).unwrap();
        Self { log: self.log, ..Self::new(self.name, roster, clock) }
    }
}

type Sent = CausalMessage<&'static str>;

/// Birman and Joseph 1987: the remaining members deliver the same messages before a view change.
#[test]
fn flush_delivers_in_flight_messages() {
    let old = Roster::new(1, ["a", "b", "c"]).unwrap();
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(|name| Member::new(name, &old, old.clock()));
    let in_flight = c.send(&old, "m1");
    let last = b.send(&old, "bye");
    a.receive(&last).unwrap();
    c.receive(&last).unwrap();

    // `b` has left and all members have seen its last message, so it can be retired.
    let mut stability = Stability::new(old.clone()).unwrap();
    stability.leave(&"b", 1).unwrap();
    for member in [&a, &c] {
        let delivered = member.buffer.delivered();
        stability.report(&member.name, delivered).unwrap();
    }
    let new = old.retire(&"b", &stability.cut()).unwrap();

    // Without a flush, the in-flight message is lost and its successors wait forever.
    let mut unflushed = Member::new("a", &new, new.carry_forward(a.buffer.delivered()).unwrap());
    let error = ClockError::EpochMismatch { own: 2, other: 1 };
    assert_eq!(unflushed.receive(&in_flight), Err(error));

    // Flush: the remaining members stop sending and exchange their delivered clocks.
    let mut flushed = a.buffer.delivered().clone();
    flushed.merge(c.buffer.delivered()).unwrap();
    assert_eq!(c.buffer.delivered(), &flushed);
    assert_ne!(a.buffer.delivered(), &flushed, "a must wait");
    let mut c = c.enter_epoch(&new);
    let next = c.send(&new, "m2");
    let error = ClockError::EpochMismatch { own: 1, other: 2 };
    assert_eq!(a.receive(&next), Err(error), "a is still in the old epoch");
    unflushed.receive(&next).unwrap();
    assert!(unflushed.buffer.missing().eq([dot(1, 1)]), "the lost message blocks delivery");

    a.receive(&in_flight).unwrap();
    assert_eq!(a.buffer.delivered(), &flushed);
    let mut a = a.enter_epoch(&new);
    a.receive(&next).unwrap();
    assert!(a.buffer.is_empty());
    assert_eq!(a.log, ["bye", "m1", "m2"]);
    assert_eq!(c.log, ["m1", "bye", "m2"]);
    assert_eq!(a.buffer.delivered(), c.buffer.delivered());
}
