//! `keyspace_hits` and `keyspace_misses`: the keys that a command looks up in order to read them.

use super::super::keyspace::Keyspace;
use super::super::{Args, is};
use super::{Access, CommandSpec, ONE};

impl Keyspace {
    /// Counts the lookups of a command that is about to run. As in Redis, the target of a write does not count.
    pub(super) fn count_lookups(&self, spec: &CommandSpec, call: Args<'_>) {
        let count = |key: &[u8]| match self.get(key) {
            Some(_) => self.statistics.hits.add(1),
            None => self.statistics.misses.add(1),
        };
        let count_from = |first: usize| {
            spec.keys_of(call).into_iter().skip(first).for_each(|place| count(call[place]));
        };
        if spec.access() == Access::Read {
            return match spec.name {
                "MEMORY" | "WATCH" => {}
                _ if spec.keys == ONE => count(call[1]),
                _ => count_from(0),
            };
        }
        match spec.name {
            "SET" if call[3..].iter().any(|option| is(option, "GET")) => count(call[1]),
            "COPY" | "GEORADIUS" | "GEORADIUSBYMEMBER" | "GETDEL" | "GETEX" | "GETSET" | "SORT"
            | "XACK" | "XAUTOCLAIM" | "XCLAIM" => count(call[1]),
            "PFMERGE" | "XREADGROUP" => count_from(0),
            name if name == "BITOP" || name.ends_with("STORE") => count_from(1),
            _ => {}
        }
    }
}
