//! Key positions: which arguments of a command are keys.

use super::{CommandSpec, is_keyword, saturated, stream};

/// Commands with a `numkeys` argument, and its index. The keys follow it: `EVAL script 2 a b`.
const COUNTED: &[(&str, usize)] = &[
    ("BLMPOP", 2),
    ("BZMPOP", 2),
    ("EVAL", 2),
    ("EVALSHA", 2),
    ("EVALSHA_RO", 2),
    ("EVAL_RO", 2),
    ("FCALL", 2),
    ("FCALL_RO", 2),
    ("LMPOP", 1),
    ("SINTERCARD", 1),
    ("ZDIFF", 1),
    ("ZDIFFSTORE", 2),
    ("ZINTER", 1),
    ("ZINTERCARD", 1),
    ("ZINTERSTORE", 2),
    ("ZMPOP", 1),
    ("ZUNION", 1),
    ("ZUNIONSTORE", 2),
];

/// Commands with an option that names a key.
const STORING: &[&str] = &["GEORADIUS", "GEORADIUSBYMEMBER", "SORT"];

impl CommandSpec {
    /// Returns the indices of the key arguments of a call. The command name has index 0.
    ///
    /// ```
    /// # use redis_commands as redis_machine;
    /// use redis_machine::find_command;
    /// let spec = find_command(b"MSET").unwrap();
    /// assert_eq!(spec.keys_of(&[b"MSET", b"a", b"1", b"b", b"2"]), [1, 3]);
    /// ```
    #[must_use]
    pub fn keys_of(&self, call: &[&[u8]]) -> Vec<usize> {
        let (first, last, step) = self.keys;
        let len = call.len();
        let last =
            if last < 0 { len.saturating_sub(last.unsigned_abs().into()) } else { last as usize };
        let (first, step) = (first.unsigned_abs().into(), step.unsigned_abs().max(1).into());
        let plain = (first..=last.min(len - 1)).step_by(step).filter(|&index| index > 0);
        let variadic = COUNTED.iter().find(|(name, _)| *name == self.name);
        let variadic = variadic.and_then(|&(_, at)| {
            let count = saturated(std::str::from_utf8(call.get(at)?).ok()?.parse().ok()?);
            Some(at + 1..len.min(at.saturating_add(1).saturating_add(count)))
        });
        let read = self.name.starts_with("XREAD").then(|| stream::first_key(call)).flatten();
        // The keys are followed by the same number of IDs.
        let read = read.map(|first| first..first + (len - first) / 2);
        plain.chain(variadic.or(read).unwrap_or_default()).chain(self.targets(call)).collect()
    }

    /// The indices of the keys after `STORE` and `STOREDIST`. `SORT` uses only the last one.
    fn targets(&self, call: &[&[u8]]) -> Vec<usize> {
        let mut targets = Vec::new();
        if !STORING.contains(&self.name) {
            return targets;
        }
        let (is_sort, mut at) = (self.name == "SORT", usize::from(self.arity.unsigned_abs()));
        while at + 1 < call.len() {
            let word = call[at];
            at += if is_keyword(word, "STORE") || !is_sort && is_keyword(word, "STOREDIST") {
                targets.retain(|_| !is_sort);
                targets.push(at + 1);
                2
            } else if is_keyword(word, "LIMIT") {
                3
            } else {
                1 + usize::from(is_keyword(word, "BY") || is_keyword(word, "GET"))
            };
        }
        targets
    }

    /// Whether the key positions depend on the arguments (`movablekeys` in Redis).
    #[doc(hidden)]
    pub fn counts_keys(&self) -> bool {
        COUNTED.iter().any(|(name, _)| *name == self.name)
            || self.name.starts_with("XREAD")
            || STORING.contains(&self.name)
            || self.name == "SORT_RO"
    }
}
