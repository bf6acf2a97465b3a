//! Encoded size and encoding speed of full clocks and deltas.

use std::hint::black_box;

use clocks::VectorClock;
use clocks::delta::VectorDelta;
use clocks::wire::{DeltaReceiver, DeltaSender, Wire};

use super::{Random, merge};
use crate::{Contender, Error, Row};

/// bincode with eight bytes per counter, the default of its version 1.
pub const BINCODE_FIXED: &str = "bincode 2.0.1, fixed width";
/// bincode with variable-length integers.
pub const BINCODE_SHORT: &str = "bincode 2.0.1, variable width";

/// Returns a clock of `n` random counters below 2^20, and a copy with `changed` counters advanced.
fn clocks(n: usize, changed: usize) -> Result<[VectorClock; 2], Error> {
    let mut random = Random::new(9);
    let mut counters: Vec<u64> = (0..n).map(|_| 1 + random.below((1 << 20) - 100)).collect();
    let base = VectorClock::from_counters(&counters).map_err(clock_error)?;
    let step = n / changed.max(1);
    for slot in (0..changed).map(|index| index * step) {
        counters[slot] += 1 + random.below(50);
    }
    let clock = VectorClock::from_counters(&counters).map_err(clock_error)?;
    Ok([base, clock])
}

/// Returns the size rows for clocks with `n` counters.
///
/// # Errors
///
/// [`Error::Refused`] if encoding fails, or [`Error::Differs`] if a value does not round-trip.
///
/// ```
/// let rows = benches::clocks::bytes::rows(64)?;
/// assert_eq!(rows[0].figures["bytes"], 192.0);
/// # Ok::<(), benches::Error>(())
/// ```
pub fn rows(n: usize) -> Result<Vec<Row>, Error> {
    let [base, clock] = clocks(n, 4.min(n))?;
    let full = clock.to_bytes();
    let delta = clock.diff(&base).map_err(clock_error)?.to_bytes();
    check(&base, &clock, &full, &delta)?;

    let frame = frame(&base, &clock)?;
    let fixed = bincode_bytes(&clock, bincode::config::legacy())?;
    let short = bincode_bytes(&clock, bincode::config::standard())?;
    let row = |case, contender, bytes: &[u8]| {
        Row::new(case, Some(n), contender).with_figure("bytes", bytes.len() as f64)
    };
    Ok(vec![
        row("bytes, full", merge::OURS, &full),
        row("bytes, full", BINCODE_FIXED, &fixed),
        row("bytes, full", BINCODE_SHORT, &short),
        row("bytes, 4 changed, acknowledged base", merge::OURS, &frame),
        row("bytes, 4 changed, standalone delta", merge::OURS, &delta),
    ])
}

/// Encodes the frame of `clock` after 1,000 acknowledged frames that carried `base`.
fn frame(base: &VectorClock, clock: &VectorClock) -> Result<Vec<u8>, Error> {
    let mut sender = DeltaSender::new(1, 32);
    let mut receiver = DeltaReceiver::new(1, 32, clock.slots());
    let mut frame = Vec::new();
    for _ in 0..1000 {
        frame.clear();
        sender.encode(base, &mut frame).map_err(clock_error)?;
        receiver.decode(&frame).map_err(clock_error)?;
        let ack = receiver.acknowledgement();
        sender.acknowledge(ack).map_err(clock_error)?;
    }

    frame.clear();
    sender.encode(clock, &mut frame).map_err(clock_error)?;
    if receiver.decode(&frame).map_err(clock_error)? != *clock {
        return Err(Error::Differs {
            contender: "clocks DeltaSender".to_owned(),
            case: "bytes".to_owned(),
        });
    }
    Ok(frame)
}

fn check(base: &VectorClock, clock: &VectorClock, full: &[u8], delta: &[u8]) -> Result<(), Error> {
    let mut known = base.clone();
    let delta = VectorDelta::from_bytes(delta).map_err(clock_error)?;
    known.apply(&delta).map_err(clock_error)?;
    if known != *clock || VectorClock::from_bytes(full).map_err(clock_error)? != *clock {
        return Err(Error::Differs { contender: merge::OURS.to_owned(), case: "bytes".to_owned() });
    }
    Ok(())
}

fn bincode_bytes(
    clock: &VectorClock,
    config: impl bincode::config::Config,
) -> Result<Vec<u8>, Error> {
    let counters = clock.as_slice();
    bincode::serde::encode_to_vec(counters, config)
        .map_err(|error| Error::Refused { contender: "bincode", why: error.to_string() })
}

fn clock_error(error: clocks::ClockError) -> Error {
    Error::Refused { contender: "clocks", why: error.to_string() }
}

/// Returns contenders that encode and decode a clock of `n` counters: ours and bincode.
///
/// # Errors
///
/// As [`rows`].
pub fn contenders(n: usize) -> Result<Vec<Contender>, Error> {
    let [_, clock] = clocks(n, 0)?;
    let ours = Contender::new(
        "clocks VectorClock",
        16,
        (clock.clone(), Vec::with_capacity(16 * n), VectorClock::default()),
        |(clock, buffer, read)| {
            for _ in 0..16 {
                buffer.clear();
                black_box(&*clock).encode(buffer);
                *read = VectorClock::from_bytes(black_box(buffer)).unwrap_or_default();
            }
        },
        |(_, _, read)| read.as_slice().to_vec(),
    );
    let contenders = vec![
        ours,
        bincode(BINCODE_FIXED, &clock, bincode::config::legacy()),
        bincode(BINCODE_SHORT, &clock, bincode::config::standard()),
    ];
    Ok(contenders)
}

fn bincode(
    name: &str,
    clock: &VectorClock,
    config: impl bincode::config::Config + 'static,
) -> Contender {
    let counters = clock.as_slice().to_vec();
    let buffer = vec![0_u8; 16 * counters.len() + 16];
    Contender::new(
        name,
        16,
        (counters, buffer, Vec::new()),
        move |(counters, buffer, read)| {
            for _ in 0..16 {
                let counters: &[u64] = black_box(counters);
                let length = bincode::serde::encode_into_slice(counters, buffer, config);
                let bytes = &black_box(&*buffer)[..length.unwrap_or(0)];
                let decoded = bincode::serde::decode_from_slice::<Vec<u64>, _>(bytes, config);
                *read = decoded.map(|(counters, _)| counters).unwrap_or_default();
            }
        },
        |(_, _, read)| read.clone(),
    )
}
