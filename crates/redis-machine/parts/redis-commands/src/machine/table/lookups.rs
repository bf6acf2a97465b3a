//! Counting of key lookups for `keyspace_hits` and `keyspace_misses`.

use super::super::keyspace::Keyspace;
use super::super::{Args, is_keyword};
use super::{Access, CommandSpec, ONE};

impl Keyspace {
    /// Counts the lookups of a command that is about to run. As in Redis, the target of a write
    /// does not count.
    pub(super) fn count_lookups(&self, spec: &CommandSpec, call: Args<'_>) {
        let count = |key: &[u8]| match self.get(key) {
            Some(_) => self.statistics.hits.add(1),
            None => self.statistics.misses.add(1),
        };
        let count_from = |first: usize| {
            spec.keys_of(call).into_iter().skip(first).for_each(|index| count(call[index]));
        };
        if spec.name.starts_with("XREAD") {
            // Redis looks each stream up once to check its ID, and once to read it.
            return (0..2).for_each(|_| count_from(0));
        }
        if spec.access() == Access::Read {
            return match spec.name {
                "MEMORY" | "WATCH" => {}
                _ if spec.keys == ONE => count(call[1]),
                _ => count_from(0),
            };
        }
        let has = |first: usize, word| call[first..].iter().any(|option| is_keyword(option, word));
        match spec.name {
            "SET" if has(3, "GET") => count(call[1]),
            "BITFIELD" if !has(2, "SET") && !has(2, "INCRBY") => count(call[1]),
            "COPY" | "GEORADIUS" | "GEORADIUSBYMEMBER" | "GETDEL" | "GETEX" | "GETSET" | "SORT"
            | "XACK" | "XAUTOCLAIM" | "XCLAIM" => count(call[1]),
            "PFMERGE" => count_from(0),
            name if name == "BITOP" || name.ends_with("STORE") => count_from(1),
            _ => {}
        }
    }
}
