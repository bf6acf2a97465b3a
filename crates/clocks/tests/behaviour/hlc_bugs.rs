//! Regression tests for published bugs of other hybrid logical clocks, each with its source.

use clocks::{ClockError, DriftPolicy, Hlc, HlcStamp};

const POLICY: DriftPolicy = DriftPolicy::Reject { ahead_max_ms: 500 };
const YEAR_MS: u64 = 365 * 24 * 3_600 * 1_000;
const NOW_MS: u64 = 1_700_000_000_000;

fn stamp(physical_ms: u64, logical: u16) -> HlcStamp {
    HlcStamp::new(physical_ms, logical).unwrap()
}

/// A clock without reservations whose last timestamp is `last`.
fn clock_at(last: HlcStamp) -> Hlc {
    let mut clock = Hlc::restore(POLICY, last, last.physical_ms(), 0).unwrap();
    clock.reserve_until(HlcStamp::MAX).unwrap();
    clock
}

// calimero core #2635: with equal physical times the counter was not incremented, so the receive
// was not ordered after the send.
#[test]
fn same_millisecond_receive_exceeds_both_counters() {
    for (own, remote) in [(3, 3), (3, 7), (7, 3)] {
        let received = clock_at(stamp(NOW_MS, own)).receive(NOW_MS, stamp(NOW_MS, remote));
        assert_eq!(received, Ok(stamp(NOW_MS, 8.min(own.max(remote) + 1))));
    }
}

// calimero core #2662: a later remote time reset the counter to 0, below that of the message.
#[test]
fn later_remote_time_continues_remote_counter() {
    let received = clock_at(stamp(NOW_MS, 3)).receive(NOW_MS, stamp(NOW_MS + 9, 7));
    assert_eq!(received, Ok(stamp(NOW_MS + 9, 8)));
}

/// How far ahead the wall clocks were before being corrected: eight hours.
const FAST_MS: u64 = 8 * 3_600 * 1_000;

// cockroach #74909: correcting a clock that had been 8 hours fast left the cluster stuck.
#[test]
fn equally_drifted_peers_survive_clock_correction() {
    let (mut a, mut b) = (Hlc::new(POLICY), Hlc::new(POLICY));
    let sent = a.send(NOW_MS + FAST_MS).unwrap();
    let mut last = b.receive(NOW_MS + FAST_MS, sent).unwrap();

    for round in 0..1_000 {
        let now_ms = NOW_MS + round * 1_000;
        for (from, to) in [(0, 1), (1, 0)] {
            let pair = [&mut a, &mut b];
            let sent = pair[from].send(now_ms).unwrap();
            let received = pair[to].receive(now_ms, sent).unwrap();
            assert!(sent < received && last < received, "round {round}");
            last = received;
        }

        // The drift shrinks as wall time advances.
        assert_eq!(a.ahead_ms(now_ms), FAST_MS - round * 1_000);
    }
}

// cockroach #74909: clocks that are ahead by different amounts cannot recover immediately without
// an operator.
#[test]
fn unequal_drift_needs_time_or_policy_change() {
    let fast_ms = NOW_MS + FAST_MS;
    let (mut a, mut b) = (clock_at(stamp(fast_ms, 7)), clock_at(stamp(fast_ms + 9, 7)));

    // The clock still issues timestamps, and reports its drift.
    let sent = a.send(NOW_MS).unwrap();
    assert_eq!(a.ahead_ms(NOW_MS), FAST_MS);

    // A timestamp that does not advance the receiver is accepted regardless of drift.
    assert!(b.receive(NOW_MS, sent).unwrap() > sent);

    // A timestamp that would advance the receiver is rejected until it is within the bound.
    let above = b.send(NOW_MS).unwrap();
    let error = ClockError::TooFarAhead { ahead_ms: FAST_MS + 9, ahead_max_ms: 500 };
    assert_eq!(a.receive(NOW_MS, above), Err(error.clone()));
    assert!(a.clone().receive(fast_ms + 9 - 501, above).is_err());
    assert!(a.clone().receive(fast_ms + 9 - 500, above).unwrap() > above);

    // Remedy 1: clamp, which gives up the ordering with respect to these messages.
    let mut clamped = a.clone();
    clamped.set_policy(DriftPolicy::Clamp { ahead_max_ms: 500 });
    let received = clamped.receive(NOW_MS, above).unwrap();
    assert!(a.last() < received && received < above);

    // Remedy 2: raise the bound temporarily.
    a.set_policy(DriftPolicy::Reject { ahead_max_ms: b.ahead_ms(NOW_MS) });
    let received = a.receive(NOW_MS, above).unwrap();
    assert!(received > above);
    a.set_policy(POLICY);

    // Both clocks are now in the same millisecond, so the original bound works again.
    let sent = a.send(NOW_MS).unwrap();
    assert!(b.receive(NOW_MS, sent).unwrap() > sent);
}

// yugabyte #10628: a persisted time far in the future was adopted irreversibly.
#[test]
fn restore_rejects_far_future_bound() {
    let persisted = stamp(NOW_MS + YEAR_MS, 0);
    let error = ClockError::TooFarAhead { ahead_ms: YEAR_MS, ahead_max_ms: 60_000 };
    for policy in [POLICY, DriftPolicy::Clamp { ahead_max_ms: 500 }, DriftPolicy::Off] {
        let restored = Hlc::restore(policy, persisted, NOW_MS, 60_000);
        assert_eq!(restored, Err(error.clone()), "{policy:?}");
    }

    let mut accepted = Hlc::restore(POLICY, persisted, NOW_MS, u64::MAX).unwrap();
    accepted.reserve_until(HlcStamp::MAX).unwrap();
    assert!(accepted.tick(NOW_MS).unwrap() > persisted);
}

// zenoh-plugin-ros2dds #40: a robot that had been offline, with its wall clock behind, was
// rejected.
#[test]
fn old_stamps_are_accepted() {
    let mut clock = clock_at(stamp(NOW_MS, 0));
    for old_ms in [0, 1, NOW_MS - YEAR_MS, NOW_MS - 501] {
        let before = clock.last();
        let received = clock.receive(NOW_MS, stamp(old_ms, 9)).unwrap();
        assert_eq!(received.as_u64(), before.as_u64() + 1);
    }
}

// elixir hlclock #22, first part: abs() in the check rejected old stamps as if they were ahead.
#[test]
fn drift_check_applies_only_to_future_stamps() {
    let mut clock = Hlc::new(DriftPolicy::Reject { ahead_max_ms: 0 });
    assert!(clock.receive(NOW_MS, stamp(NOW_MS - 10_000, 0)).is_ok());
    assert!(clock.receive(NOW_MS, stamp(NOW_MS + 10_000, 0)).is_err());
}

// elixir hlclock #22, second part: the check on sending failed after the machine had slept.
#[test]
fn send_is_not_checked_for_drift() {
    let mut clock = clock_at(stamp(NOW_MS, 0));
    // The machine resumes a year later, and then its wall clock is set back by a year.
    assert!(clock.send(NOW_MS + YEAR_MS).is_ok());
    let sent = clock.send(NOW_MS).unwrap();
    assert_eq!(sent, stamp(NOW_MS + YEAR_MS, 1));
    assert_eq!(clock.tick(0), Ok(stamp(NOW_MS + YEAR_MS, 2)));
}

// evolu #709: one bound served as tolerance for peers, for the local clock, and for stored stamps.
#[test]
fn drift_bound_applies_only_to_peers() {
    let persisted = stamp(NOW_MS + 10_000, 0);
    let mut clock = Hlc::restore(POLICY, persisted, NOW_MS, 20_000).unwrap();
    clock.reserve_until(HlcStamp::MAX).unwrap();
    assert!(clock.tick(NOW_MS).unwrap() > persisted, "the local clock may be ahead");
    assert_eq!(clock.ahead_ms(NOW_MS), 10_000, "the drift is reported");
    let peer = stamp(NOW_MS + 10_001, 0);
    assert!(clock.receive(NOW_MS, peer).is_err(), "a peer cannot advance it further");
}

// actualpy #196: the count overflowed after 65,536 stamps in one millisecond.
#[test]
fn counter_carries_into_milliseconds() {
    let mut clock = clock_at(stamp(NOW_MS, 0xffff));
    assert_eq!(clock.tick(NOW_MS), Ok(stamp(NOW_MS + 1, 0)));
    let received = clock.receive(NOW_MS, stamp(NOW_MS + 1, 0xffff));
    assert_eq!(received, Ok(stamp(NOW_MS + 2, 0)));
}

// hlc-gen 2.0.0: a drift bound of 0, also its default, meant that nothing was checked.
#[test]
fn zero_bound_rejects_future_stamp() {
    let mut clock = Hlc::new(DriftPolicy::Reject { ahead_max_ms: 0 });
    let error = ClockError::TooFarAhead { ahead_ms: YEAR_MS, ahead_max_ms: 0 };
    let received = clock.receive(NOW_MS, stamp(NOW_MS + YEAR_MS, 0));
    assert_eq!(received, Err(error));
    assert_eq!(clock.last(), HlcStamp::MIN);
}

// As in uhlc 0.9.0, a malicious peer can advance the clock once, and then only as wall time
// advances.
#[test]
fn peer_cannot_ratchet_clock() {
    let mut clock = clock_at(stamp(NOW_MS, 0));
    let mut accepted = 0;
    for _ in 0..1_000 {
        let forged_ms = clock.last().physical_ms() + 499;
        accepted += usize::from(clock.receive(NOW_MS, stamp(forged_ms, 0)).is_ok());
    }
    assert_eq!(accepted, 1);
    assert_eq!(clock.ahead_ms(NOW_MS), 499);

    // A stamp at the bound is accepted, unless the receive would carry past the bound.
    let edge = stamp(NOW_MS + 500, 0xfffe);
    assert!(clock.receive(NOW_MS, edge).is_ok());
    assert!(clock_at(stamp(NOW_MS, 0)).receive(NOW_MS, stamp(NOW_MS + 500, 0xffff)).is_err());
    assert_eq!(clock.ahead_ms(NOW_MS), 500);
}

// MongoDB SERVER-29396: with a bound of 0, the counter failed at the start of each second.
#[test]
fn zero_bound_works_across_millisecond_boundary() {
    let policy = DriftPolicy::Reject { ahead_max_ms: 0 };
    let (mut a, mut b) = (Hlc::new(policy), Hlc::new(policy));
    let mut last = HlcStamp::MIN;
    for step in 0..1_000 {
        // Both use the same wall clock, which advances every third step.
        let now_ms = NOW_MS + step / 3;
        let sent = a.send(now_ms).unwrap();
        let received = b.receive(now_ms, sent).unwrap();
        assert!(last < sent && sent < received, "step {step}");
        last = a.receive(now_ms, received).unwrap();
    }
}

// restate-clock (restate #4109): the count overflows unchecked, by design.
#[test]
fn overflow_in_last_millisecond_is_an_error() {
    let last_ms = HlcStamp::PHYSICAL_MS_MAX;
    let mut clock = clock_at(stamp(last_ms, 0xffff));
    assert_eq!(clock.tick(last_ms), Err(ClockError::TimeExhausted));
    let received = clock.receive(last_ms, stamp(last_ms, 0xffff));
    assert_eq!(received, Err(ClockError::TimeExhausted));
    assert_eq!(clock.last(), HlcStamp::MAX);
}

// nodedb #264: the receive rule was implemented but never called. Here the result of `Hlc::receive`
// is `#[must_use]`, as its doctest checks. This test shows the effect of skipping the call.
#[test]
fn skipping_receive_breaks_causal_order() {
    let remote = stamp(NOW_MS + 100, 0);
    let mut faulty = clock_at(stamp(NOW_MS, 0));
    assert!(faulty.send(NOW_MS).unwrap() < remote);

    let mut correct = clock_at(stamp(NOW_MS, 0));
    let received = correct.receive(NOW_MS, remote).unwrap();
    assert!(received > remote && correct.send(NOW_MS).unwrap() > received);
}
