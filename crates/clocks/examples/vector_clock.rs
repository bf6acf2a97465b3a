//! Vector clocks: decide whether one event happened before another, or whether they are concurrent.
//!
//! Run with `cargo run -p clocks --example vector_clock`.

use clocks::{Causality, ClockError, VectorClock};

// Each process counts its events in its own slot.
const ALICE: usize = 0;
const BOB: usize = 1;
const CAROL: usize = 2;

fn main() -> Result<(), ClockError> {
    // `new` fails only above 65,536 slots.
    let mut alice = VectorClock::new(3)?;
    let mut bob = VectorClock::new(3)?;
    let mut carol = VectorClock::new(3)?;

    // A message carries a copy of the sender's clock.
    let message = alice.send(ALICE)?.clone();
    println!("alice sends to bob:  {message}");

    // The receiver takes the maximum of each slot, then counts the receive event.
    bob.receive(BOB, &message)?;
    println!("bob receives:        {bob}");

    // Carol has not received any message.
    carol.tick(CAROL)?;
    println!("carol's local event: {carol}");

    println!("the send, compared with the receive:    {}", message.compare(&bob)?);
    println!("the send, compared with carol's event:  {}", message.compare(&carol)?);
    assert!(message.happened_before(&bob)?);
    assert_eq!(message.compare(&carol)?, Causality::Concurrent);

    // A merge adds the events of another clock without counting a new one.
    carol.merge(&bob)?;
    println!("carol after merging bob's clock: {carol}");
    assert_eq!(carol.as_slice(), [1, 1, 1]);
    Ok(())
}
