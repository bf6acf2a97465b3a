//! Patches for earlier tests that match exhaustively on an enum that has gained variants.

/// A `match` arm or a pattern to insert into an earlier test, so that it handles a new variant.
#[derive(Debug)]
pub(super) struct Amendment {
    pub(super) file: &'static str,
    /// The text before and after the insertion point. Together they must occur exactly once.
    pub(super) before: &'static str,
    pub(super) after: &'static str,
    pub(super) arm: &'static str,
}

/// A test that uses no new feature never sees the new variants.
const NEVER: &str = "other => unreachable!(\"{other:?}\"),\n";

/// The patches for the tests of [`super::FIRST_RELEASE`].
pub(super) const AMENDMENTS: &[Amendment] = &[
    Amendment {
        file: "crates/consistency/tests/eventual/compare.rs",
        before: "self.parts = self.parts.max(parts.len());\n                }\n",
        after: "",
        arm: NEVER,
    },
    Amendment {
        file: "crates/consistency/tests/eventual/compare.rs",
        before: "part.span.from.len() + to + content\n            })\n            .sum(),\n",
        after: "",
        arm: NEVER,
    },
    Amendment {
        file: "crates/consistency/tests/eventual/schedules.rs",
        before: "\"nothing else can be wrong\");\n                }\n",
        after: "",
        arm: NEVER,
    },
    Amendment {
        file: "crates/consistency/tests/eventual/world.rs",
        before: "Event::Done { .. } => panic!(\"it was done\"),\n",
        after: "",
        arm: NEVER,
    },
    Amendment {
        file: "crates/consistency/tests/eventual/world.rs",
        before: "self.parts_max = self.parts_max.max(parts.len());\n            }\n",
        after: "",
        arm: NEVER,
    },
    Amendment {
        file: "crates/consistency/tests/eventual/world.rs",
        before: "panic!(\"refused: {refusal}\"),\n",
        after: "",
        arm: NEVER,
    },
    Amendment {
        file: "crates/consistency/tests/common/registers.rs",
        before: "Event::Unknown { .. } => self.recorder.info(operation, now).unwrap(),\n",
        after: "",
        arm: NEVER,
    },
    Amendment {
        file: "crates/consistency/tests/strong/random.rs",
        before: "Event::Unknown { .. } => reached.unknown += 1,\n",
        after: "",
        arm: NEVER,
    },
    Amendment {
        file: "crates/kv/tests/machine.rs",
        before: "=> (session.0.0, *sequence, operation),\n",
        after: "",
        arm: NEVER,
    },
    Amendment {
        file: "crates/paxos-core/tests/common/clients.rs",
        before: "Ending::Refused(*refusal));\n            }\n",
        after: "",
        arm: NEVER,
    },
    Amendment {
        file: "crates/paxos-core/tests/common/mod.rs",
        before: "Message::Ask => {}\n",
        after: "",
        // Every learn request sends a query, so the new variants do occur.
        arm: "_ => {}\n",
    },
    // The first leader appends the membership instead of a no-op entry. The earlier tests treat it
    // as that no-op entry.
    Amendment {
        file: "crates/raft-core/tests/common/clients.rs",
        before: "Event::Committed(_) | Event::Leader { .. } => {}\n",
        after: "",
        arm: "Event::Members { .. } => {}
            other => unreachable!(\"{other:?}\"),\n",
    },
    Amendment {
        file: "crates/raft-core/tests/common/disk.rs",
        before: "push((batch.term(), command));\n                }\n            }\n",
        after: "",
        arm: "Record::Members { position, .. } => {
                self.log.truncate(position.index.0 as usize - 1);
                self.log.push((position.term, None));
            }
            other => unreachable!(\"{other:?}\"),\n",
    },
    Amendment {
        file: "crates/raft-core/tests/behaviour/paper.rs",
        before: "|start| start.term == Term(4)))",
        after: ";",
        arm: " || matches!(message, Message::AppendMembers { entry: Term(4), .. })",
    },
    Amendment {
        file: "crates/raft-core/tests/behaviour/transcripts.rs",
        before: "            text\n        }\n",
        after: "    }\n}\n\nfn event_text",
        arm: "Message::AppendMembers { term, previous, entry, commit, round: 0, .. } => {
                let (index, of) = (previous.index.next(), entry.0);
                format!(\"append    {term}, after {previous}, {index}@{of}, commit {commit}\")
            }
            other => unreachable!(\"{other:?}\"),\n",
    },
    Amendment {
        file: "crates/raft-core/tests/behaviour/transcripts.rs",
        before: "Event::Leader { .. } => return None,\n",
        after: "",
        arm: "Event::Members { .. } => return None,
            other => unreachable!(\"{other:?}\"),\n",
    },
    Amendment {
        file: "crates/snapshot/tests/snapshotting/algorithm.rs",
        before: "SnapshotMessage::Report(_) => {}\n",
        after: "",
        // Concurrent initiators join each other's snapshots.
        arm: "_ => {}\n",
    },
    Amendment {
        file: "crates/snapshot/tests/snapshotting/fifo.rs",
        before: "FifoEvent::Process(()) => 0,\n",
        after: "",
        // A stalled link drops no message.
        arm: "_ => 0,\n",
    },
    Amendment {
        file: "crates/snapshot/tests/snapshotting/order.rs",
        before: "SnapshotMessage::Report(_) => (\"report\", after),\n",
        after: "",
        arm: NEVER,
    },
];

/// Returns a file of the earlier commit with its amendments applied.
pub(super) fn apply_amendments(
    file: &str,
    text: Vec<u8>,
    amendments: &[Amendment],
) -> Result<Vec<u8>, String> {
    let mut amended = text;
    for Amendment { before, after, arm, .. } in amendments.iter().filter(|it| it.file == file) {
        let text = String::from_utf8(amended).map_err(|error| format!("{file}: {error}"))?;
        let pattern = format!("{before}{after}");
        amended = match text.matches(&pattern).count() {
            1 => text.replace(&pattern, &format!("{before}{arm}{after}")).into(),
            count => return Err(format!("{file}: {pattern:?} occurs {count} times")),
        };
    }
    Ok(amended)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amendment_must_match_exactly_once() {
        let amendments =
            [Amendment { file: "a.rs", before: "A => 1,", after: "}", arm: "_ => 0," }];
        let amended = |file, text: &str| apply_amendments(file, text.into(), &amendments);
        let expected = "{A => 1,_ => 0,}";
        assert_eq!(amended("a.rs", "{A => 1,}").unwrap(), expected.as_bytes());
        assert_eq!(amended("b.rs", "{A => 1,}").unwrap(), b"{A => 1,}");
        assert!(amended("a.rs", "{}").unwrap_err().contains("0 times"));
        assert!(amended("a.rs", "A => 1,}A => 1,}").unwrap_err().contains("2 times"));
    }
}
