//! Costs of commands in scripts before cluster version 5. Old log entries replay with them, so
//! nothing here may change.

use super::super::keyspace::Keyspace;
use super::super::table::CommandSpec;
use super::super::{call, number};
use crate::Replies;

/// The budget that all scripts of one log entry share.
pub(super) const STEPS_MAX: u64 = 500_000;

/// The fixed cost of a command.
const CALL_STEPS: usize = 60;

/// Undo log bytes per step.
const STEP_BYTES: usize = 32;

/// Commands that read every element of their keys.
const FULL_SCANS: &[&str] = &[
    "GEORADIUS",
    "GEORADIUSBYMEMBER",
    "GEORADIUSBYMEMBER_RO",
    "GEORADIUS_RO",
    "GEOSEARCH",
    "GEOSEARCHSTORE",
    "HGETALL",
    "HKEYS",
    "HVALS",
    "LINSERT",
    "LPOS",
    "LREM",
    "SDIFF",
    "SDIFFSTORE",
    "SINTER",
    "SINTERCARD",
    "SINTERSTORE",
    "SMEMBERS",
    "SORT",
    "SORT_RO",
    "SUNION",
    "SUNIONSTORE",
    "ZDIFF",
    "ZDIFFSTORE",
    "ZINTER",
    "ZINTERCARD",
    "ZINTERSTORE",
    "ZUNION",
    "ZUNIONSTORE",
];

/// Executes a command unless its estimated cost exceeds [`STEPS_MAX`], and returns the cost.
pub(super) fn execute(
    keys: &mut Keyspace,
    spec: &CommandSpec,
    arguments: &mut [&[u8]],
    out: &mut Replies<'_>,
) -> usize {
    let work = estimate(keys, spec, arguments);
    if work as u64 > STEPS_MAX {
        return work;
    }
    let copied = keys.copied_bytes();
    call(keys, arguments, out);
    CALL_STEPS + work + (keys.copied_bytes() - copied) / STEP_BYTES
}

/// Estimates the cost of a command, excluding its arguments and its reply.
fn estimate(keys: &Keyspace, spec: &CommandSpec, arguments: &[&[u8]]) -> usize {
    let total_len = || arguments[1..].iter().map(|key| keys.elements_len(key)).sum::<usize>();
    match spec.name {
        // Matching may backtrack, so the cost per key grows with the pattern.
        "KEYS" => keys.len().saturating_mul(1 + arguments[1].len() / 4),
        "FLUSHALL" | "FLUSHDB" => keys.len(),
        // The zero padding before the offset.
        "SETRANGE" => number(arguments[2]).unwrap_or(0).clamp(0, 1 << 30) as usize / 16,
        // All registers of each key.
        "PFADD" => 1_000,
        "PFCOUNT" | "PFMERGE" => 1_000 * arguments.len(),
        "COPY" | "DEL" | "RENAME" | "RENAMENX" | "UNLINK" => total_len() / 8,
        name if FULL_SCANS.contains(&name) => total_len(),
        _ => 0,
    }
}
