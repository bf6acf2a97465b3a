//! Detection of diverged replicas: the server's side of [`replica::comparison`].
//!
//! The entry `COMPARE` changes no key. The leader proposes it periodically, and for a
//! [request](Request::comparison). Each node then hashes a copy-on-write snapshot, one part per
//! step.
//!
//! Nodes exchange their results in notes (one-way messages). A note is one call: `DIGESTS`, the
//! digest version (4 bytes, little-endian), and an argument for each row.
//!
//! | input | handling at a diverged node, in addition to the fencing of Raft |
//! |---|---|
//! | a client's command, blocked or new | rejected; administrative commands pass |
//! | a write in flight at the verdict | unknown |
//! | a forwarded request | waits for the next leader (`service`) |
//! | messages for subscribers | dropped |
//!
//! A scan hashes about 64 KiB per step, and takes one step per millisecond. The pause between
//! periodic comparisons grows to 20 ms for each step of a scan.
//!
//! # Invariants
//!
//! - *No false alarm*: only digests of one digest version are compared.
//! - *Bounded cost*: periodic scans run at most 5 % of the time.

use std::time::Duration;

use redis_commands::internal::DigestScan;
pub use replica::comparison::Verdict;
use replica::comparison::{self, Scanned};
use transport::{Context, Input, RequestId};

use super::service::Ask;
use super::{Event, Forward, Message, Node, Refusal, Request, admin};
use crate::{Calls, CallsBuilder, Digest, Machine};

/// The command names of the log entry and of a note.
pub(super) const COMPARE: &str = "COMPARE";
const DIGESTS: &[u8] = b"DIGESTS";

/// The minimum idle time after a scan, per step of the scan.
const IDLE_PER_STEP: Duration = Duration::from_millis(20);

/// The latest digest of a member, and its verdict.
pub type Comparison = comparison::Comparison<Digest>;

pub(super) type Comparisons = comparison::Comparisons<Digest>;
pub(super) type Progress = comparison::Progress<Scan>;

impl Request {
    /// Creates a request that makes all nodes compare their states. Its reply is the index of the
    /// entry at which they do. If the leader is still busy with a comparison, the reply names that
    /// one. [`Node::comparisons`] has the results.
    ///
    /// ```
    /// use redis_machine::{Node, NodeConfig, Request, Verdict};
    /// use transport::cluster::Cluster;
    /// use transport::{NodeId, RequestId};
    /// # use std::time::Duration;
    ///
    /// let ids = [1, 2, 3].map(NodeId);
    /// let config = |id| NodeConfig::new(raft_core::Config::new(id, ids).unwrap());
    /// let mut cluster = Cluster::<Node>::new(ids, config).start()?;
    /// cluster.run(Duration::from_secs(3))?;
    ///
    /// cluster.request(ids[0], Request::comparison(RequestId(1)))?;
    /// cluster.run(Duration::from_secs(1))?;
    /// let results = cluster.running(ids[0])?.comparisons();
    /// assert_eq!(results.iter().filter(|it| it.verdict().0 == Verdict::Agrees).count(), 3);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn comparison(id: RequestId) -> Self {
        Self { id, calls: calls(), is_read: false }
    }
}

fn calls() -> Calls {
    Calls::new([&[COMPARE][..]])
}

#[derive(Clone, Debug)]
pub(super) struct Scan {
    digest: DigestScan,
    steps: u32,
}

impl Scan {
    pub(super) fn new(machine: &Machine) -> Self {
        Self { digest: machine.digest_scan(), steps: 0 }
    }
}

impl comparison::Scan for Scan {
    type Digest = Digest;

    fn step(&mut self, _: Duration) -> Option<Scanned<Digest>> {
        self.steps = self.steps.saturating_add(1);
        Some(Scanned::new(Some(self.digest.step()?), IDLE_PER_STEP * self.steps))
    }
}

impl Node {
    /// Returns the latest digest and verdict of each member that has reported one, in the order of
    /// their IDs. See the [guide](crate::docs::divergence).
    #[must_use]
    pub fn comparisons(&self) -> &[Comparison] {
        self.comparisons.rows()
    }

    /// Returns `true` while this node's verdict is [`Verdict::Diverged`]. It then rejects the
    /// commands of clients and does not lead, but still votes and replicates.
    #[must_use]
    pub const fn is_diverged(&self) -> bool {
        self.comparisons.is_fenced()
    }

    /// Returns `true` while this node computes a digest.
    #[must_use]
    pub fn is_comparing(&self) -> bool {
        self.routed.machine().progress.borrow().scanning().is_some()
    }

    /// Merges a peer's table of digests. Returns `false` for any other input.
    pub(super) fn handle_digests(
        &mut self,
        input: &Input<Self>,
        cx: &mut Context<'_, Self>,
    ) -> bool {
        let Input::Message { from, message: Message::Forward(forward) } = input else {
            return false;
        };
        let Some(ask) = forward.noted().filter(|ask| ask.calls.first_name() == Some(DIGESTS))
        else {
            return false;
        };
        if let Some(rows) = decode_note(&ask.calls) {
            self.comparisons.merge(*from, &rows, self.routed.raft(), cx);
            self.run_comparisons(cx);
        }
        true
    }

    /// Runs the comparison work that is due. Called after each step.
    #[inline]
    pub(super) fn advance_comparisons(&mut self, cx: &mut Context<'_, Self>) {
        if self.comparisons.is_due(self.is_comparing(), cx.now()) {
            self.run_comparisons(cx);
        }
    }

    #[cold]
    fn run_comparisons(&mut self, cx: &mut Context<'_, Self>) {
        let (raft, progress) = (self.routed.raft(), &self.routed.machine().progress);
        let actions = self.comparisons.advance(&mut progress.borrow_mut(), raft, cx);
        self.routed.store_divergence(self.comparisons.diverged_at(), cx);

        if actions.is_newly_fenced {
            // Subscribers reconnect to another node, as after any gap in their messages.
            cx.emit_early(Event::Missed);
        }
        if !actions.send_to.is_empty() {
            let ask = Ask { calls: encode_note(self.comparisons.rows()), is_read: true };
            for peer in actions.send_to {
                cx.send_early(peer, Message::Forward(Forward::note(ask.clone())));
            }
        }

        if actions.compares {
            self.blocked.submit_own(calls());
        }
        // Naming the successor makes the transfer request harmless if it reaches the next leader.
        if actions.hands_over
            && let Some(successor) = actions.successor.or_else(|| self.routed.successor())
        {
            self.blocked.submit_own(Calls::new([&["FAILOVER", &successor.0.to_string()][..]]));
        }

        // A single node applies its own entry at once.
        self.serve_blocked(cx);
        self.comparisons.schedule(self.is_comparing(), cx.now());
    }

    /// Returns `true` if a diverged node must not act on this input, and rejects it if it is a
    /// request.
    #[cold]
    pub(super) fn apply_fence(&self, input: &Input<Self>, cx: &mut Context<'_, Self>) -> bool {
        match input {
            Input::Request(request) if !bypasses_fence(&request.calls) => {
                cx.emit_early(Event::Refused { id: request.id, refusal: Refusal::Diverged });
                true
            }
            Input::Message { message, .. } => {
                self.comparisons.drops(message, self.raft(), cx.now())
            }
            _ => false,
        }
    }
}

/// Whether a request neither reads nor changes keys.
fn bypasses_fence(calls: &Calls) -> bool {
    let name = calls.first_name();
    admin::is_admin_command(calls) || matches!(name, Some(b"UNBLOCK" | b"ABANDON"))
}

fn encode_note(rows: &[Comparison]) -> Calls {
    let version = Digest::VERSION.to_le_bytes();
    let rows: Vec<Vec<u8>> = rows.iter().map(|row| row.encode(|digest| digest.0)).collect();
    let mut call = vec![DIGESTS, &version];
    call.extend(rows.iter().map(Vec::as_slice));
    let mut calls = CallsBuilder::default();
    calls.push(call);
    calls.finish(2)
}

/// Returns `None` if the note is malformed or has a different digest version.
fn decode_note(calls: &Calls) -> Option<Vec<Comparison>> {
    let call = calls.iter().next()?;
    let [DIGESTS, version, ref rows @ ..] = call[..] else { return None };
    if *version != Digest::VERSION.to_le_bytes() {
        return None;
    }
    rows.iter().map(|row| Comparison::decode(row, Digest)).collect()
}

#[cfg(test)]
mod tests {
    use raft_core::Index;

    use super::*;

    #[test]
    fn note_with_wrong_version_or_length_is_ignored() {
        let version = Digest::VERSION.to_le_bytes();
        let row = [3, 9, u64::MAX, 2, 4, 5].map(u64::to_le_bytes);
        let call = vec![&b"DIGESTS"[..], &version, row.as_flattened()];
        let note = |call: Vec<&[u8]>| {
            let mut calls = CallsBuilder::default();
            calls.push(call);
            calls.finish(2)
        };
        let rows = decode_note(&note(call.clone())).unwrap();
        assert_eq!(
            (rows[0].node.0, rows[0].index, rows[0].digest),
            (3, Index(9), Digest(u64::MAX))
        );
        assert_eq!(rows[0].verdict(), (Verdict::Diverged, Index(5)));
        assert_eq!(encode_note(&rows), note(call.clone()));

        let next_version = (Digest::VERSION + 1).to_le_bytes();
        let first_version = 1_u32.to_le_bytes();
        for (at, argument) in
            [(1, &first_version[..]), (1, &next_version), (2, &[0; 47]), (2, &[0; 56])]
        {
            let mut call = call.clone();
            call[at] = argument;
            assert_eq!(decode_note(&note(call)), None);
        }
    }
}
