//! An applied log entry, as input to the rules: its commands with their replies, and the state of
//! the keys before and after it.

use raft_core::Index;
use redis_machine::Command;
use simulator::Violation;

use super::commands::{RELEASE, SCRIPT};
use super::keys::{KeySet, Keys};
use super::replies;

/// The first cluster version in which commands behave exactly as documented, so that all rules
/// apply.
pub(super) const EXACT_VERSION: u32 = 5;

pub(super) struct Entry<'a> {
    pub(super) index: Index,
    pub(super) command: &'a Command,
    /// The entry's calls, excluding the leader's preamble.
    pub(super) calls: &'a [Vec<&'a [u8]>],
    pub(super) reply: &'a [u8],
    /// The greatest timestamp so far.
    pub(super) time_ms: i64,
    /// Whether it was applied under cluster version [`EXACT_VERSION`] or later.
    pub(super) is_exact: bool,
    pub(super) named: KeySet,
    pub(super) before: &'a Keys,
    pub(super) after: &'a Keys,
}

/// A command that has succeeded, by itself or in a transaction or script.
pub(super) struct Executed<'a> {
    pub(super) call: Vec<&'a [u8]>,
    pub(super) reply: &'a [u8],
}

/// Whether this is a call that the leader or the server prepends to a client's calls. It has no reply.
pub(super) fn is_preamble(call: &[&[u8]]) -> bool {
    matches!(call[0], b"CANDIDATES" | b"EVICT" | b"FULL" | b"LIMIT" | b"LOADER")
}

impl<'a> Entry<'a> {
    /// The commands that have succeeded, in order. The others must have no effect.
    pub(super) fn executed(&self) -> Result<Vec<Executed<'a>>, Violation> {
        let mut completed = Vec::new();
        let mut calls = self.calls.iter().filter(|call| call[0] != b"AWAIT");
        let mut each = replies::each(self.reply);
        while let Some(call) = calls.next() {
            let reply = each.next().ok_or_else(|| self.violation("reply", "lacks a reply"))?;
            if call[0] != b"EXEC" {
                completed.push((call, reply));
                continue;
            }

            let len = replies::number(call[1]).expect("`EXEC` counts its calls") as usize;
            let queued: Vec<_> = calls.by_ref().take(len).collect();
            let Some(elements) = replies::elements(reply) else { continue };
            let elements: Vec<&[u8]> = elements.collect();
            if elements.len() != len {
                return Err(self.violation("atomicity", "answers only some of its commands"));
            }
            completed.extend(queued.into_iter().zip(elements));
        }

        let succeeded = completed.into_iter().filter(|(_, reply)| !replies::is_error(reply));
        Ok(succeeded
            .map(|(call, reply)| Executed { call: unwrap_script(call, reply), reply })
            .collect())
    }

    /// The header and the command, if this entry is an attempt of a blocked client.
    pub(super) fn attempt(&self) -> Option<[&'a [&'a [u8]]; 2]> {
        match self.calls {
            [header, call] if header[0] == b"AWAIT" => Some([header, call]),
            _ => None,
        }
    }

    pub(super) fn violation(&self, rule: &str, detail: &str) -> Violation {
        Violation::new(rule, format!("entry {} `{:.40}` {detail}", self.index, self.command.calls))
    }
}

/// Unwraps the command that one of the campaign's scripts called. Other commands are returned
/// unchanged.
fn unwrap_script<'a>(call: &[&'a [u8]], reply: &[u8]) -> Vec<&'a [u8]> {
    match *call {
        [b"EVAL", script, _, lock, _] if script == RELEASE.as_bytes() => {
            vec![if replies::is_null(reply) { b"TYPE" } else { b"DEL" }, lock]
        }
        [b"EVAL", script, _, _, ref called @ ..] if script == SCRIPT.as_bytes() => called.to_vec(),
        [b"FCALL", _, _, _, ref called @ ..] => called.to_vec(),
        _ => call.to_vec(),
    }
}
