//! The contenders of the message table: each encodes a clock, then decodes and merges it.
//!
//! All reuse their buffer. Serde formats write to a slice, which is their fastest output.

use std::collections::HashMap;
use std::hint::black_box;

use bincode::config::{self, Config};
use clocks::wire::Wire;
use clocks::{VectorClock, VersionVector};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::Contender;
use crate::clocks::Chain;
use crate::clocks::by_hand::merge_with_max;
use crate::clocks::merge::State;

pub(crate) const PACKED: &str = "packed, merge_bytes";
pub(super) const WIRE: &str = "Wire, merge_bytes";
pub(super) const WIRE_DECODED: &str = "Wire, from_bytes";
pub(super) const AS_PACKED: &str = "as_packed, bincode";
pub(super) const SERDE_FIXED: &str = "serde, fixed bincode";
pub(super) const SERDE_VARINT: &str = "serde, bincode";
pub(super) const SERDE_POSTCARD: &str = "serde, postcard";
pub(crate) const PLAIN_RAW: &str = "Vec<u64>, raw bytes";
pub(crate) const PLAIN_FIXED: &str = "Vec<u64>, fixed bincode";
pub(super) const PLAIN_VARINT: &str = "Vec<u64>, bincode";
pub(crate) const PLAIN_POSTCARD: &str = "Vec<u64>, postcard";
pub(super) const MAP_VARINT: &str = "HashMap, bincode";

/// Enough for the longest message.
const BUFFER_BYTES: usize = 8 << 10;

/// A contender, with the mean length of its messages.
pub(super) struct Codec {
    pub(super) contender: Contender,
    pub(super) bytes: usize,
}

/// The contenders with one slot per actor.
pub(super) fn dense(chain: &Chain) -> Vec<Codec> {
    let merge_bytes = |own: &mut VectorClock, bytes: &[u8]| own.merge_bytes(bytes).ok().map(drop);
    vec![
        codec(PACKED, chain, appending(VectorClock::encode_packed), merge_bytes),
        codec(WIRE, chain, appending(VectorClock::encode), merge_bytes),
        with_wire::<VectorClock>(chain),
        with_bincode::<AsPacked>(AS_PACKED, chain, config::standard()),
        with_bincode::<VectorClock>(SERDE_FIXED, chain, config::legacy()),
        with_bincode::<VectorClock>(SERDE_VARINT, chain, config::standard()),
        with_postcard::<VectorClock>(SERDE_POSTCARD, chain),
        with_raw_bytes(chain),
        with_bincode::<Vec<u64>>(PLAIN_FIXED, chain, config::legacy()),
        with_bincode::<Vec<u64>>(PLAIN_VARINT, chain, config::standard()),
        with_postcard::<Vec<u64>>(PLAIN_POSTCARD, chain),
    ]
}

/// The contenders whose actors are names.
pub(super) fn named(chain: &Chain) -> Vec<Codec> {
    type Names = VersionVector<String>;
    let merge_bytes = |own: &mut Names, bytes: &[u8]| own.merge_bytes(bytes).ok().map(drop);
    vec![
        codec(WIRE, chain, appending(Names::encode), merge_bytes),
        with_wire::<Names>(chain),
        with_bincode::<HashMap<String, u64>>(MAP_VARINT, chain, config::standard()),
    ]
}

/// The fastest peer: it copies the counters, and merges them from the buffer after a check of its length.
fn with_raw_bytes(chain: &Chain) -> Codec {
    let send = |clock: &Vec<u64>, buffer: &mut Vec<u8>| {
        for (word, counter) in buffer.as_chunks_mut().0.iter_mut().zip(clock) {
            *word = counter.to_le_bytes();
        }
        Some(size_of_val(&clock[..]))
    };
    codec(PLAIN_RAW, chain, send, |own, bytes| {
        (bytes.len() == size_of_val(&own[..])).then(|| {
            for (own, word) in own.iter_mut().zip(bytes.as_chunks().0) {
                *own = u64::from_le_bytes(*word).max(*own);
            }
        })
    })
}

fn with_wire<C: Clock + Wire>(chain: &Chain) -> Codec {
    codec(WIRE_DECODED, chain, appending(C::encode), |own, bytes| {
        own.absorb(C::from_bytes(bytes).ok()?)
    })
}

fn with_bincode<C: Clock>(name: &str, chain: &Chain, format: impl Config + 'static) -> Codec {
    codec::<C>(
        name,
        chain,
        move |clock, buffer| bincode::serde::encode_into_slice(clock, buffer, format).ok(),
        move |own, bytes| own.absorb(bincode::serde::decode_from_slice(bytes, format).ok()?.0),
    )
}

fn with_postcard<C: Clock>(name: &str, chain: &Chain) -> Codec {
    codec::<C>(
        name,
        chain,
        |clock, buffer| Some(postcard::to_slice(clock, buffer).ok()?.len()),
        |own, bytes| own.absorb(postcard::from_bytes(bytes).ok()?),
    )
}

/// Adapts an encoder that appends to its buffer.
fn appending<C>(encode: impl Fn(&C, &mut Vec<u8>)) -> impl Fn(&C, &mut Vec<u8>) -> Option<usize> {
    move |clock, buffer| {
        buffer.clear();
        encode(clock, buffer);
        Some(buffer.len())
    }
}

/// `send` returns the length of the message. If it or `receive` fails, the result check does too.
fn codec<C: Clock>(
    name: &str,
    chain: &Chain,
    send: impl Fn(&C, &mut Vec<u8>) -> Option<usize> + 'static,
    receive: impl Fn(&mut C, &[u8]) -> Option<()> + 'static,
) -> Codec {
    let mut buffer = vec![0; BUFFER_BYTES];
    let lengths = chain.merged.iter().filter_map(|counters| send(&C::of(counters), &mut buffer));
    let bytes = lengths.sum::<usize>().div_ceil(chain.merged.len());

    let message = move |own: &mut C, other: &C| {
        let length = send(other, &mut buffer);
        black_box(length.and_then(|length| receive(own, black_box(&buffer[..length]))));
    };
    let contender = State::of(chain, C::of).contender(name, C::clone_from, message, C::counters);
    Codec { contender, bytes }
}

trait Clock: Clone + Serialize + DeserializeOwned + 'static {
    fn of(counters: &[u64]) -> Self;
    fn absorb(&mut self, other: Self) -> Option<()>;
    fn counters(&self) -> Vec<u64>;
}

impl Clock for VectorClock {
    fn of(counters: &[u64]) -> Self {
        Self::from_counters(counters).unwrap_or_default()
    }

    #[inline]
    fn absorb(&mut self, other: Self) -> Option<()> {
        self.merge(&other).ok().map(drop)
    }

    fn counters(&self) -> Vec<u64> {
        self.as_slice().to_vec()
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct AsPacked(#[serde(with = "clocks::as_packed")] VectorClock);

impl Clock for AsPacked {
    fn of(counters: &[u64]) -> Self {
        Self(VectorClock::of(counters))
    }

    #[inline]
    fn absorb(&mut self, other: Self) -> Option<()> {
        self.0.absorb(other.0)
    }

    fn counters(&self) -> Vec<u64> {
        self.0.counters()
    }
}

impl Clock for Vec<u64> {
    fn of(counters: &[u64]) -> Self {
        counters.to_vec()
    }

    #[inline]
    fn absorb(&mut self, other: Self) -> Option<()> {
        merge_with_max(self, &other);
        Some(())
    }

    fn counters(&self) -> Vec<u64> {
        self.clone()
    }
}

impl Clock for VersionVector<String> {
    fn of(counters: &[u64]) -> Self {
        (0..).map(name).zip(counters.iter().copied()).collect()
    }

    #[inline]
    fn absorb(&mut self, other: Self) -> Option<()> {
        self.merge(&other);
        Some(())
    }

    fn counters(&self) -> Vec<u64> {
        self.iter().map(|(_, counter)| counter).collect()
    }
}

impl Clock for HashMap<String, u64> {
    fn of(counters: &[u64]) -> Self {
        (0..).map(name).zip(counters.iter().copied()).collect()
    }

    #[inline]
    fn absorb(&mut self, other: Self) -> Option<()> {
        for (actor, counter) in other {
            let own = self.entry(actor).or_default();
            *own = counter.max(*own);
        }
        Some(())
    }

    fn counters(&self) -> Vec<u64> {
        (0..self.len()).filter_map(|slot| self.get(&name(slot)).copied()).collect()
    }
}

/// A name of 13 bytes. Names sort as their slots do.
fn name(slot: usize) -> String {
    format!("node-{slot:08}")
}
