//! HyperLogLog commands: cardinality estimation in at most 12 KiB.
//!
//! `redis_types::registers` has the encoding, which is that of Redis. The estimator is from O.
//! Ertl, "New cardinality estimation algorithms for HyperLogLog sketches", 2017.

use redis_types::registers::{self, DAMAGED, REGISTERS};

use super::keyspace::Keyspace;
use super::notifications::classes::STRING;
use super::table::{ALL, CommandSpec, ONE, read, write};
use super::{Args, Done, Error, V4};
use crate::Replies;

pub(super) const COMMANDS: &[CommandSpec] = &[
    write("PFADD", -2, ONE, pfadd).may_grow().since(V4).amplifies(),
    read("PFCOUNT", -2, ALL, pfcount).since(V4),
    write("PFMERGE", -2, ALL, pfmerge).may_grow().since(V4).amplifies(),
];

/// The number of hash bits that select the register. The remaining bits determine its value.
const INDEX_BITS: u32 = 14;
const REST_BITS: u32 = 64 - INDEX_BITS;

/// The cost of a pass through all registers.
const PASS_STEPS: u64 = 1_500;

/// Hashes an element to a register index and a value.
fn register_for(element: &[u8]) -> (usize, u8) {
    let hash = murmur(element);
    let rest = hash >> INDEX_BITS | 1 << REST_BITS;
    (hash as usize % REGISTERS, rest.trailing_zeros() as u8 + 1)
}

/// MurmurHash64A with Redis' seed.
fn murmur(bytes: &[u8]) -> u64 {
    const FACTOR: u64 = 0xc6a4_a793_5bd1_e995;
    let mut hash = 0xadc8_3b19 ^ (bytes.len() as u64).wrapping_mul(FACTOR);
    let (words, rest) = bytes.as_chunks::<8>();
    for word in words {
        let mixed = u64::from_le_bytes(*word).wrapping_mul(FACTOR);
        hash = (hash ^ (mixed ^ mixed >> 47).wrapping_mul(FACTOR)).wrapping_mul(FACTOR);
    }
    if !rest.is_empty() {
        let last = rest.iter().rev().fold(0, |last, &byte| last << 8 | u64::from(byte));
        hash = (hash ^ last).wrapping_mul(FACTOR);
    }
    hash = (hash ^ hash >> 47).wrapping_mul(FACTOR);
    hash ^ hash >> 47
}

/// Estimates the cardinality from the registers.
fn estimate(registers: &[u8]) -> u64 {
    let mut counts = [0_u32; REST_BITS as usize + 2];
    registers.iter().for_each(|&value| counts[usize::from(value).min(counts.len() - 1)] += 1);
    let counts = counts.map(f64::from);
    let all = REGISTERS as f64;
    let [zeros, between @ .., full] = &counts;
    let mut sum = all * tau(1.0 - full / all);
    for count in between.iter().rev() {
        sum = (sum + count) * 0.5;
    }
    sum += all * sigma(zeros / all);
    // 1 / (2 ln 2).
    libm::round(0.721_347_520_444_481_7 * all * all / sum) as u64
}

/// Ertl's correction term for saturated registers.
fn tau(mut x: f64) -> f64 {
    if x == 0.0 || x == 1.0 {
        return 0.0;
    }
    let (mut weight, mut sum) = (1.0, 1.0 - x);
    loop {
        x = libm::sqrt(x);
        weight *= 0.5;
        let next = sum - (1.0 - x) * (1.0 - x) * weight;
        if next == sum {
            return sum / 3.0;
        }
        sum = next;
    }
}

/// Ertl's correction term for zero registers.
fn sigma(mut x: f64) -> f64 {
    if x == 1.0 {
        return f64::INFINITY;
    }
    let (mut weight, mut sum) = (1.0, x);
    loop {
        x *= x;
        let next = sum + x * weight;
        if next == sum {
            return sum;
        }
        (sum, weight) = (next, weight + weight);
    }
}

fn pfadd(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let existing = keys.text(args[1])?.map(registers::check).transpose()?;
    let updates = args[2..].iter().map(|element| register_for(element));
    keys.meter.charge(registers::steps(existing.unwrap_or_default(), updates.len()))?;
    let is_changed = match existing {
        Some(text) if !registers::is_intact(text) => return Err(DAMAGED),
        Some(text) => {
            updates.clone().any(|(register, value)| registers::get(text, register) < value)
        }
        None => true,
    };
    if is_changed {
        raise(keys, args[1], updates, false)?;
    }
    out.integer(is_changed.into());
    Ok(())
}

/// Raises registers of a key to these values.
fn raise(
    keys: &mut Keyspace,
    key: &[u8],
    values: impl Iterator<Item = (usize, u8)>,
    makes_dense: bool,
) -> Done {
    let grown_bytes = keys.change_text(key, |text| {
        let len = text.len();
        if text.is_empty() {
            *text = registers::empty();
        }
        if makes_dense {
            registers::make_dense(text)?;
        }
        for (register, value) in values {
            registers::raise(text, register, value)?;
        }
        registers::forget_estimate(text);
        Ok(text.len().saturating_sub(len))
    })?;
    keys.notify(STRING, "pfadd", key);
    // Charged afterwards, because only the update reveals whether the value becomes dense (12 KiB).
    keys.meter.grow(grown_bytes)
}

/// Returns the register-wise maximum of the keys, and whether any of them is dense.
fn union(keys: &Keyspace, names: Args<'_>) -> Result<(Vec<u8>, bool), Error> {
    keys.meter.charge(PASS_STEPS)?;
    let (mut union, mut is_dense) = (vec![0; REGISTERS], false);
    for name in names {
        let Some(text) = keys.text(name)? else { continue };
        keys.meter.charge(PASS_STEPS)?;
        let all = registers::all(registers::check(text)?).ok_or(DAMAGED)?;
        is_dense |= registers::is_dense(text);
        union.iter_mut().zip(all).for_each(|(own, other)| *own = other.max(*own));
    }
    Ok((union, is_dense))
}

/// Unlike Redis, this does not cache the estimate in the value, so it is a read.
fn pfcount(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let cached = match args[1..] {
        [key] => keys.text(key)?.map(registers::check).transpose()?.and_then(registers::estimate),
        _ => None,
    };
    let count = match cached {
        Some(count) => count,
        None => estimate(&union(keys, &args[1..])?.0),
    };
    out.integer(count as i64);
    Ok(())
}

fn pfmerge(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (union, is_dense) = union(keys, &args[1..])?;
    let values = union.iter().copied().enumerate().filter(|(_, value)| *value > 0);
    if !is_dense {
        let text = keys.text(args[1])?.unwrap_or_default();
        keys.meter.charge(registers::steps(text, values.clone().count()))?;
    }
    raise(keys, args[1], values, is_dense)?;
    out.ok();
    Ok(())
}
