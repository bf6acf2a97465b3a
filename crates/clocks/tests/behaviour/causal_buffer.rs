//! Causal delivery: messages are delivered exactly once and in causal order, for any arrival order.

use std::collections::BTreeSet;

use crate::broadcast::{below, broadcast, check_next, listener, stamp};
use clocks::broadcast::{CausalBuffer, CausalMessage, Receipt};
use clocks::{ClockError, Dot, VectorClock};
use quickcheck::{Arbitrary, Gen};

#[test]
fn full_buffer_makes_progress() {
    for seed in 0..200 {
        let mut rng = Gen::from_size_and_seed(8, seed);
        let actors = 1 + below(&mut rng, 4);
        let messages_max = below(&mut rng, 5) as u32;
        let all = broadcast(&mut rng, actors, 40);
        let mut buffer = listener(actors, messages_max);
        let mut delivered = BTreeSet::new();

        // Offer all messages repeatedly, newest first, so that rejected ones are retried.
        let mut rounds = 0;
        while delivered.len() < all.len() {
            rounds += 1;
            assert!(rounds <= all.len() + 1, "seed {seed}: stuck");
            for (arrival, original) in all.iter().enumerate().rev() {
                let before = buffer.len();
                match buffer.receive(original.dot.0, original.stamp.clone(), arrival) {
                    Ok(_) => assert!(buffer.len() <= messages_max as usize + 1),
                    Err(rejected) => {
                        assert!(matches!(rejected.error, ClockError::BufferFull { .. }));
                        assert_eq!(rejected.value.message, arrival);
                        assert_eq!(rejected.value.stamp, original.stamp);
                        assert_eq!(buffer.len(), before);
                        assert!(before >= messages_max as usize);
                        assert!(
                            !original.after.is_subset(&delivered),
                            "rejected a deliverable message"
                        );
                    }
                }
                while let Some(message) = buffer.pop() {
                    check_next(&mut delivered, &all[message.message]);
                }
            }
        }
    }
}

#[test]
fn full_buffer_rejects_until_ready_message_popped() {
    let mut buffer = CausalBuffer::new(VectorClock::new(3).unwrap(), 0, 1).unwrap();
    assert_eq!(buffer.receive(1, stamp(&[0, 2, 0]), "b2"), Ok(Receipt::Held));
    assert_eq!(buffer.receive(2, stamp(&[0, 0, 1]), "c1"), Ok(Receipt::Ready));

    let rejected = buffer.receive(2, stamp(&[0, 0, 2]), "c2").unwrap_err();
    let error = ClockError::BufferFull { messages_max: 1, needs: None };
    assert_eq!(rejected.error, error);

    assert_eq!(buffer.pop().unwrap().message, "c1");
    assert_eq!(buffer.receive(2, rejected.value.stamp, "c2"), Ok(Receipt::Ready));
    assert_eq!(buffer.pop().unwrap().message, "c2");
    assert_eq!(buffer.receive(1, stamp(&[0, 1, 0]), "b1"), Ok(Receipt::Ready));
    assert_eq!(buffer.pop().unwrap().message, "b1");
    assert_eq!(buffer.pop().unwrap().message, "b2");
}

#[test]
fn group_delivers_in_causal_order() {
    for seed in 0..100 {
        let mut rng = Gen::from_size_and_seed(8, seed);
        let actors = 2 + below(&mut rng, 3);
        let buffer = |own| CausalBuffer::new(VectorClock::new(actors).unwrap(), own, 100).unwrap();
        let mut buffers: Vec<CausalBuffer<()>> = (0..actors).map(buffer).collect();
        let mut logs = vec![Vec::new(); actors];
        let mut in_flight: Vec<(usize, CausalMessage<()>)> = Vec::new();

        for step in 0..200 {
            let actor = below(&mut rng, actors);
            if step < 100 && below(&mut rng, 3) == 0 {
                let stamp = buffers[actor].send().unwrap().clone();
                logs[actor].push(stamp.clone());
                let message = CausalMessage { from: actor, stamp, message: () };
                let others = (0..actors).filter(|&other| other != actor);
                in_flight.extend(others.map(|other| (other, message.clone())));
            } else if !in_flight.is_empty() {
                let index = below(&mut rng, in_flight.len());
                let (to, message) = in_flight.swap_remove(index);
                let receipt = buffers[to].receive(message.from, message.stamp, ());
                receipt.unwrap();
                // Sometimes leave messages ready, so that the next send precedes their delivery.
                if bool::arbitrary(&mut rng) {
                    while let Some(message) = buffers[to].pop() {
                        logs[to].push(message.stamp);
                    }
                }
            }
        }

        for (to, message) in in_flight {
            buffers[to].receive(message.from, message.stamp, ()).unwrap();
        }

        for (buffer, log) in buffers.iter_mut().zip(&mut logs) {
            while let Some(message) = buffer.pop() {
                log.push(message.stamp);
            }
            for (index, later) in log.iter().enumerate() {
                assert!(
                    log[..index].iter().all(|earlier| !later.happened_before(earlier).unwrap()),
                    "seed {seed}"
                );
            }
            assert_eq!(log.len(), delivered_count(buffer), "seed {seed}");
        }
    }
}

/// The total number of messages that the buffer has sent or delivered.
fn delivered_count(buffer: &CausalBuffer<()>) -> usize {
    buffer.delivered().as_slice().iter().sum::<u64>() as usize
}

#[test]
fn send_excludes_undelivered_messages() {
    let mut buffer = CausalBuffer::new(VectorClock::new(2).unwrap(), 0, 9).unwrap();
    buffer.receive(1, stamp(&[0, 1]), "not read yet").unwrap();
    assert_eq!(buffer.send().unwrap().as_slice(), [1, 0]);
    buffer.pop().unwrap();
    assert_eq!(buffer.send().unwrap().as_slice(), [2, 1]);
}

#[test]
fn invalid_stamp_is_rejected_and_returned() {
    let mut buffer = CausalBuffer::new(stamp(&[4, 0, 0]), 0, 9).unwrap();
    let mut assert_rejected = |from, stamp: VectorClock, error| {
        let rejected = buffer.receive(from, stamp.clone(), "text").unwrap_err();
        assert_eq!(rejected.error, error);
        let message = CausalMessage { from, stamp, message: "text" };
        assert_eq!(rejected.value, message);
        assert!(buffer.is_empty());
        assert_eq!(buffer.delivered(), &self::stamp(&[4, 0, 0]));
    };

    let error = ClockError::EpochMismatch { own: 0, other: 1 };
    assert_rejected(1, stamp(&[0, 1, 0]).with_epoch(1), error);
    assert_rejected(1, stamp(&[0, 1]), ClockError::WidthMismatch { own: 3, other: 2 });
    assert_rejected(1, stamp(&[0, 1, 0, 0]), ClockError::WidthMismatch { own: 3, other: 4 });
    assert_rejected(3, stamp(&[0, 1, 0]), ClockError::UnknownSlot { slot: 3, slots: 3 });
    assert_rejected(1, stamp(&[0, 0, 7]), ClockError::NoEvent { slot: 1 });
    assert_rejected(1, stamp(&[5, 1, 0]), ClockError::UnsentMessage { counter: 5, sent: 4 });
    // An unsent message from the local actor means that this actor has lost its state.
    assert_rejected(0, stamp(&[5, 0, 0]), ClockError::UnsentMessage { counter: 5, sent: 4 });
    assert!(matches!(buffer.receive(0, stamp(&[4, 0, 0]), "echo"), Ok(Receipt::Duplicate(_))));

    let error = ClockError::UnknownSlot { slot: 3, slots: 3 };
    assert_eq!(CausalBuffer::<()>::new(stamp(&[0, 0, 0]), 3, 9).unwrap_err(), error);
}

#[test]
fn huge_counters_use_one_buffer_entry() {
    let mut buffer = listener(2, 100);
    for counter in [u64::MAX, u64::MAX - 1, 1 << 40, 7] {
        let receipt = buffer.receive(0, stamp(&[counter, u64::MAX, 0]), 0);
        assert_eq!(receipt, Ok(Receipt::Held));
        let again = buffer.receive(0, stamp(&[counter, u64::MAX, 0]), 0);
        assert!(matches!(again, Ok(Receipt::Duplicate(_))));
    }
    assert_eq!(buffer.len(), 4);

    // Messages from other senders are still delivered.
    assert_eq!(buffer.receive(1, stamp(&[0, 1, 0]), 1), Ok(Receipt::Ready));
    assert_eq!(buffer.pop().unwrap().message, 1);

    for counter in [u64::MAX, u64::MAX - 1, 1 << 40, 7] {
        let dot = Dot::new(0, counter).unwrap();
        assert_eq!(buffer.waiting_for(dot).unwrap(), Dot::new(0, counter - 1).unwrap());
        assert!(buffer.discard(dot).is_some());
        assert_eq!(buffer.discard(dot), None);
    }
    assert!(buffer.is_empty());
    assert_eq!(buffer.missing().next(), None);
}

/// The message is indexed in the overflow map, and must still be found once the window reaches it.
#[test]
fn message_beyond_window_is_eventually_delivered() {
    let mut buffer = listener(1, 20);
    let last = 10_000;
    buffer.receive(0, stamp(&[last, 0]), 0).unwrap();

    for counter in 1..last - 1 {
        // Swap each pair of consecutive messages.
        let counter = if counter % 2 == 1 { counter + 1 } else { counter - 1 };
        buffer.receive(0, stamp(&[counter, 0]), 0).unwrap();
        let again = buffer.receive(0, stamp(&[last, 0]), 0);
        assert!(matches!(again, Ok(Receipt::Duplicate(_))));
        while buffer.pop().is_some() {}
    }
    assert_eq!(buffer.delivered().get(0), last - 2);

    buffer.receive(0, stamp(&[last - 1, 0]), 0).unwrap();
    assert_eq!(buffer.len(), 2);
    assert_eq!(buffer.pop().unwrap().stamp.get(0), last - 1);
    assert_eq!(buffer.pop().unwrap().stamp.get(0), last);
}

#[test]
fn discard_blocks_only_dependent_messages() {
    for seed in 0..300 {
        let mut rng = Gen::from_size_and_seed(8, seed);
        let all = broadcast(&mut rng, 3, 24);
        let mut buffer = listener(3, 100);

        // Withhold the first message, so that nearly all others are held.
        for (arrival, original) in all.iter().enumerate().skip(1).rev() {
            buffer.receive(original.dot.0, original.stamp.clone(), arrival).unwrap();
        }
        let mut delivered = BTreeSet::new();
        while let Some(message) = buffer.pop() {
            check_next(&mut delivered, &all[message.message]);
        }

        // Discard up to three messages. Everything that does not depend on them is delivered.
        let discarded: BTreeSet<usize> = (0..3).map(|_| 1 + below(&mut rng, 23)).collect();
        let mut gone = BTreeSet::new();
        for &index in &discarded {
            let dot = Dot::new(all[index].dot.0, all[index].dot.1).unwrap();
            let held = buffer.len();
            if let Some(message) = buffer.discard(dot) {
                assert_eq!(message.message, index);
                assert_eq!((buffer.len(), buffer.waiting_for(dot)), (held - 1, None));
                gone.insert(all[index].dot);
            } else {
                assert!(delivered.contains(&all[index].dot));
            }
        }

        buffer.receive(all[0].dot.0, all[0].stamp.clone(), 0).unwrap();
        while let Some(message) = buffer.pop() {
            check_next(&mut delivered, &all[message.message]);
        }
        for original in &all {
            let is_lost = gone.contains(&original.dot) || !original.after.is_disjoint(&gone);
            assert_eq!(delivered.contains(&original.dot), !is_lost, "seed {seed}: {original:?}");
        }

        // Discarded messages can be received again.
        for &index in &discarded {
            let original = &all[index];
            buffer.receive(original.dot.0, original.stamp.clone(), index).unwrap();
        }
        while let Some(message) = buffer.pop() {
            check_next(&mut delivered, &all[message.message]);
        }
        assert_eq!(delivered.len(), all.len());
    }
}

#[test]
fn restart_resumes_from_stored_clock() {
    for seed in 0..200 {
        let mut rng = Gen::from_size_and_seed(8, seed);
        let all = broadcast(&mut rng, 3, 30);
        let mut buffer = listener(3, 100);
        let mut delivered = BTreeSet::new();
        let crash = below(&mut rng, 60);

        // Send in reverse order, then again in order, like a retransmission after a crash.
        for (step, arrival) in (0..30).rev().chain(0..30).enumerate() {
            if step == crash {
                // Only the delivered clock is durable. Held and ready messages are lost.
                buffer = CausalBuffer::new(buffer.delivered().clone(), 3, 100).unwrap();
            }
            let original = &all[arrival];
            buffer.receive(original.dot.0, original.stamp.clone(), arrival).unwrap();
            if step % 4 == 3 || step > 50 {
                while let Some(message) = buffer.pop() {
                    check_next(&mut delivered, &all[message.message]);
                }
            }
        }

        for (arrival, original) in all.iter().enumerate() {
            buffer.receive(original.dot.0, original.stamp.clone(), arrival).unwrap();
        }
        while let Some(message) = buffer.pop() {
            check_next(&mut delivered, &all[message.message]);
        }
        assert_eq!(delivered.len(), all.len(), "seed {seed}");
    }
}

#[test]
fn advance_returns_covered_and_unblocks_rest() {
    for seed in 0..200 {
        let mut rng = Gen::from_size_and_seed(8, seed);
        let all = broadcast(&mut rng, 3, 30);
        let mut buffer = listener(3, 100);
        let mut arrived = BTreeSet::new();
        for _ in 0..20 {
            let arrival = below(&mut rng, 30);
            let original = &all[arrival];
            buffer.receive(original.dot.0, original.stamp.clone(), arrival).unwrap();
            arrived.insert(arrival);
        }

        let mut delivered = BTreeSet::new();
        for _ in 0..below(&mut rng, 3) {
            if let Some(message) = buffer.pop() {
                check_next(&mut delivered, &all[message.message]);
                arrived.remove(&message.message);
            }
        }

        let state = &all[below(&mut rng, 30)];
        let mut known = state.after.clone();
        known.insert(state.dot);
        let covered = buffer.advance(&state.stamp).unwrap();
        delivered.extend(known.iter().copied());
        for message in &covered {
            assert!(delivered.contains(&all[message.message].dot), "seed {seed}");
            assert!(arrived.remove(&message.message));
        }
        assert!(arrived.iter().all(|&index| !delivered.contains(&all[index].dot)));
        assert_eq!(buffer.len(), arrived.len());

        for (arrival, original) in all.iter().enumerate() {
            buffer.receive(original.dot.0, original.stamp.clone(), arrival).unwrap();
        }
        while let Some(message) = buffer.pop() {
            check_next(&mut delivered, &all[message.message]);
        }
        assert_eq!(delivered.len(), all.len(), "seed {seed}");
    }

    let mut buffer = listener(1, 9);
    let error = ClockError::UnsentMessage { counter: 1, sent: 0 };
    assert_eq!(buffer.advance(&stamp(&[0, 1])), Err(error));
}

#[test]
fn maximum_counter_is_delivered() {
    let mut buffer = CausalBuffer::new(stamp(&[u64::MAX - 1, 0]), 1, 9).unwrap();
    assert_eq!(buffer.receive(0, stamp(&[u64::MAX, 0]), ()), Ok(Receipt::Ready));
    assert_eq!(buffer.pop().unwrap().stamp.get(0), u64::MAX);
    assert!(matches!(buffer.receive(0, stamp(&[u64::MAX, 0]), ()), Ok(Receipt::Duplicate(_))));

    let mut buffer = CausalBuffer::<()>::new(stamp(&[u64::MAX]), 0, 9).unwrap();
    assert_eq!(buffer.send().unwrap_err(), ClockError::CounterExhausted);
    assert_eq!(buffer.delivered(), &stamp(&[u64::MAX]));
}

#[test]
fn discard_works_after_window_advances() {
    let mut buffer = listener(1, 4);
    // The window is 4 events per actor, so event 6 is outside it until event 2 is delivered.
    buffer.receive(0, stamp(&[6, 0]), 6).unwrap();
    for counter in 1..=2 {
        buffer.receive(0, stamp(&[counter, 0]), 0).unwrap();
        buffer.pop().unwrap();
    }

    let sixth = Dot::new(0, 6).unwrap();
    assert_eq!(buffer.discard(sixth).unwrap().message, 6);
    assert_eq!(buffer.waiting_for(sixth), None);

    assert_eq!(buffer.receive(0, stamp(&[6, 0]), 7), Ok(Receipt::Held));
    for counter in 3..=5 {
        buffer.receive(0, stamp(&[counter, 0]), 0).unwrap();
        buffer.pop().unwrap();
    }
    assert_eq!(buffer.pop().unwrap().message, 7);
    assert!(buffer.is_empty());
}
