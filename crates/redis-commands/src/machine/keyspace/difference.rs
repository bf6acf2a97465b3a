//! Differences between two states, for reports. They follow the fields that `PartialEq` compares,
//! and not a snapshot, which may be what has lost a field.

use std::collections::BTreeSet;
use std::fmt::Debug;

use super::super::Machine;
use super::super::buckets::{Entry, Value};
use super::{BUCKETS, Keyspace};

/// The characters of a field that are shown, and those among them before the first difference.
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
        found.field("the unfinished piece", &self.pieces, &expected.pieces);
        found.keyspace(&self.keys, &expected.keys);
        found.0
    }
}

impl Differences {
    fn keyspace(&mut self, own: &Keyspace, right: &Keyspace) {
        let buckets = (0..BUCKETS).map(|bucket| (&own.buckets[bucket], &right.buckets[bucket]));
        for (own, right) in buckets.filter(|(own, right)| own != right) {
            let keys: BTreeSet<&[u8]> = own.iter().chain(right.iter()).map(Entry::key).collect();
            for key in keys {
                self.key(&key.escape_ascii().to_string(), own.get(key), right.get(key));
            }
        }
        for bucket in 0..BUCKETS {
            let [own, right] = [own, right].map(|keys| keys.removals.latest(bucket));
            if own != right {
                self.field(&format!("the last deletion in bucket {bucket}"), &own, &right);
            }
        }

        self.field("the script cache", &own.scripts.digests(), &right.scripts.digests());
        self.field("the function registry", &own.functions, &right.functions);
        self.field("the table of receipts", &own.receipts, &right.receipts);
        self.field("the table of settings", &own.settings, &right.settings);
        self.field("the log time", &own.now_ms, &right.now_ms);
        self.field("the wall clock's offset", &own.wall_ahead_ms, &right.wall_ahead_ms);
        self.field("the current revision", &own.revision, &right.revision);
        self.field("the cluster version", &own.rules, &right.rules);

        // These follow from the keys, so they are news only if nothing else differs.
        if self.0.is_empty() {
            self.field("the number of keys", &own.len, &right.len);
            self.field("the index of deadlines", &own.deadlines, &right.deadlines);
            self.field("the weight", &own.weight_bytes, &right.weight_bytes);
        }
    }

    fn key(&mut self, key: &str, own: Option<&Entry>, right: Option<&Entry>) {
        let (Some(own), Some(right)) = (own, right) else {
            let state = if own.is_some() { "present, not absent" } else { "absent, not present" };
            return self.0.push(format!("{key} is {state}"));
        };

        self.field(&format!("the deadline of {key}"), &own.deadline(), &right.deadline());
        self.field(&format!("the revision of {key}"), &own.revision(), &right.revision());
        let name = format!("the value of {key}");
        if let (Value::Elements(own), Value::Elements(right)) = (&own.value, &right.value) {
            return self.field(&name, own, right);
        }
        let text = |entry: &Entry| match entry.as_text() {
            Some(text) => text.escape_ascii().to_string(),
            None => format!("a {}", entry.type_name()),
        };
        self.field(&name, &text(own), &text(right));
    }

    fn field<T: Debug + PartialEq>(&mut self, name: &str, own: &T, right: &T) {
        if own == right {
            return;
        }
        let [own, right] = [own, right].map(|value| format!("{value:?}"));
        let common = own.chars().zip(right.chars()).take_while(|(a, b)| a == b).count();
        let skipped = common.saturating_sub(CONTEXT_CHARS);
        let [own, right] = [own, right].map(|text| excerpt(&text, skipped));
        self.0.push(format!("{name} is `{own}`, not `{right}`"));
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
    fn a_difference_names_the_field() {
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
