//! Field-by-field diff of two machines, for failure reports. It compares the same fields as
//! `PartialEq`. Comparing snapshots would miss a field that the snapshot code omits.

use std::collections::BTreeSet;
use std::fmt::Debug;

use super::super::Machine;
use super::super::buckets::{Entry, Value};
use super::{BUCKETS, Keyspace};

/// The length of an excerpt, and how much of it precedes the first difference.
const SHOWN_CHARS: usize = 120;
const CONTEXT_CHARS: usize = 40;

/// One line for each field that differs.
#[derive(Default)]
struct Differences(Vec<String>);

impl Machine {
    /// Describes each field that differs from that of `expected`.
    #[doc(hidden)]
    pub fn differences(&self, expected: &Self) -> Vec<String> {
        let mut found = Differences::default();
        found.field("the applied index", &self.applied, &expected.applied);
        found.field("the address book", &self.members, &expected.members);
        found.field("the partly loaded snapshot command", &self.pieces, &expected.pieces);
        found.keyspace(&self.keys, &expected.keys);
        found.0
    }
}

impl Differences {
    fn keyspace(&mut self, actual: &Keyspace, expected: &Keyspace) {
        let buckets =
            (0..BUCKETS).map(|bucket| (&actual.buckets[bucket], &expected.buckets[bucket]));
        for (actual, expected) in buckets.filter(|(actual, expected)| actual != expected) {
            let keys: BTreeSet<&[u8]> =
                actual.iter().chain(expected.iter()).map(Entry::key).collect();
            for key in keys {
                self.key(&key.escape_ascii().to_string(), actual.get(key), expected.get(key));
            }
        }
        for bucket in 0..BUCKETS {
            let [actual, expected] = [actual, expected].map(|keys| keys.removals.latest(bucket));
            if actual != expected {
                self.field(&format!("the last deletion in bucket {bucket}"), &actual, &expected);
            }
        }

        self.field("the script cache", &actual.scripts.digests(), &expected.scripts.digests());
        self.field("the function registry", &actual.functions, &expected.functions);
        self.field("the receipt table", &actual.receipts, &expected.receipts);
        self.field("the settings table", &actual.settings, &expected.settings);
        self.field("the load", &actual.load, &expected.load);
        self.field("the log time", &actual.now_ms, &expected.now_ms);
        self.field("the wall clock's offset", &actual.wall_ahead_ms, &expected.wall_ahead_ms);
        self.field("the current revision", &actual.revision, &expected.revision);
        self.field("the cluster version", &actual.version.number(), &expected.version.number());

        // These are derived from the keys, so report them only if nothing else differs.
        if self.0.is_empty() {
            self.field("the number of keys", &actual.len, &expected.len);
            self.field("the deadline index", &actual.deadlines, &expected.deadlines);
            self.field("the weight", &actual.weight_bytes, &expected.weight_bytes);
        }
    }

    fn key(&mut self, key: &str, actual: Option<&Entry>, expected: Option<&Entry>) {
        let (Some(actual), Some(expected)) = (actual, expected) else {
            let state =
                if actual.is_some() { "present, not absent" } else { "absent, not present" };
            return self.0.push(format!("{key} is {state}"));
        };

        self.field(&format!("the deadline of {key}"), &actual.deadline(), &expected.deadline());
        self.field(&format!("the revision of {key}"), &actual.revision(), &expected.revision());
        let name = format!("the value of {key}");
        if let (Value::Elements(actual), Value::Elements(expected)) =
            (&actual.value, &expected.value)
        {
            return self.field(&name, actual, expected);
        }
        let text = |entry: &Entry| match entry.as_text() {
            Some(text) => text.escape_ascii().to_string(),
            None => format!("a {}", entry.type_name()),
        };
        self.field(&name, &text(actual), &text(expected));
    }

    fn field<T: Debug + PartialEq>(&mut self, name: &str, actual: &T, expected: &T) {
        if actual == expected {
            return;
        }
        let [actual, expected] = [actual, expected].map(|value| format!("{value:?}"));
        let common = actual.chars().zip(expected.chars()).take_while(|(a, b)| a == b).count();
        let skipped = common.saturating_sub(CONTEXT_CHARS);
        let [actual, expected] = [actual, expected].map(|text| excerpt(&text, skipped));
        self.0.push(format!("{name} is `{actual}`, not `{expected}`"));
    }
}

fn excerpt(text: &str, skipped: usize) -> String {
    let mut rest = text.chars().skip(skipped);
    let shown: String = rest.by_ref().take(SHOWN_CHARS).collect();
    let before = if skipped > 0 { "…" } else { "" };
    let after = if rest.next().is_some() { "…" } else { "" };
    format!("{before}{shown}{after}")
}

#[cfg(test)]
mod tests {
    use raft_core::Index;

    use crate::{Calls, Command, Machine};

    fn after(call: &[&str]) -> Machine {
        let mut machine = Machine::newest();
        machine.apply(Index(1), &Command { time_ms: 5, calls: Calls::new([call]) }, None);
        machine
    }

    #[test]
    fn differences_name_each_field() {
        let plain = after(&["SET", "k", "v"]);
        assert_eq!(plain.differences(&plain), [""; 0]);
        assert_eq!(
            plain.differences(&after(&["SET", "k", "w", "PX", "10"])),
            [
                "the deadline of k is `None`, not `Some(15)`",
                r#"the value of k is `"v"`, not `"w"`"#
            ]
        );

        let empty = after(&["DBSIZE"]);
        assert_eq!(empty.differences(&plain), ["k is absent, not present"]);
        let found = empty.differences(&after(&["SCRIPT", "LOAD", "return 1"]));
        assert!(found[0].starts_with("the script cache is `[]`, not `[(\"e0e1f9"), "{found:?}");
    }
}
