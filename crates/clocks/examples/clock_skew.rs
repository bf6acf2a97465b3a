//! Clock skew: wall clocks can put a receive before its send, and hybrid logical clocks cannot.
//!
//! Run with `cargo run -p clocks --example clock_skew`.

use clocks::{ClockError, DriftPolicy, Hlc};

/// Bob's wall clock is this far behind Alice's.
const SKEW_MS: u64 = 100;
/// The time that a message takes from Alice to Bob.
const DELAY_MS: u64 = 50;

fn main() -> Result<(), ClockError> {
    // The crate never reads the system time: each call gets the wall clock as an argument.
    let alice_ms = 10_000;
    let bob_ms = alice_ms + DELAY_MS - SKEW_MS;
    println!("bob's clock is {SKEW_MS} ms behind, and the message takes {DELAY_MS} ms");
    println!("wall clocks:   sent at {alice_ms}, received at {bob_ms}: the order is wrong");

    // A hybrid timestamp prints as `milliseconds+counter`. The receiver's timestamp always exceeds
    // the message's.
    let policy = DriftPolicy::Reject { ahead_max_ms: 500 };
    let (mut alice, mut bob) = (Hlc::new(policy), Hlc::new(policy));
    let sent = alice.send(alice_ms)?;
    let received = bob.receive(bob_ms, sent)?;
    println!("hybrid clocks: sent at {sent}, received at {received}: the order is right");
    assert!(sent < received);

    // Once Bob's wall clock has caught up, his timestamps follow it again.
    println!("{SKEW_MS} ms later, bob stamps an event {}", bob.tick(bob_ms + SKEW_MS)?);

    // The drift policy keeps one broken clock from moving all others into the future.
    let from_the_future = Hlc::new(policy).send(alice_ms + 60_000)?;
    let error = bob.receive(bob_ms + SKEW_MS, from_the_future).expect_err("beyond the bound");
    println!("a stamp from a clock that is a minute fast is rejected: {error}");
    Ok(())
}
