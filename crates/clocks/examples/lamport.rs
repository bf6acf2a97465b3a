//! Lamport clocks: a local event, a send and a receive.
//!
//! Run with `cargo run -p clocks --example lamport`.

use clocks::{ClockError, Lamport, LamportStamp};

fn main() -> Result<(), ClockError> {
    let (mut alice, mut bob) = (Lamport::new(), Lamport::new());

    // Every event advances the clock of its process by one.
    let alice_local = alice.tick()?;
    let bob_local = bob.tick()?;
    println!("alice: local event at time {alice_local}");
    println!("bob:   local event at time {bob_local}");

    // A message carries the time of its send event.
    let sent = alice.send()?;
    println!("alice: sends at time {sent}");

    // The receiver moves past both its own time and the time of the message.
    let received = bob.receive(sent)?;
    println!("bob:   receives at time {received} = max({bob_local}, {sent}) + 1");
    assert!(sent < received);

    // Concurrent events can have equal times. The process name breaks the tie, which gives a total
    // order.
    let first = LamportStamp::new(alice_local, "alice");
    let second = LamportStamp::new(bob_local, "bob");
    println!("total order of the two local events: {first} < {second}");
    assert!(first < second);
    Ok(())
}
