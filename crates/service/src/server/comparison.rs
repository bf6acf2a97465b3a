//! Detection of diverged replicas: this crate's side of [`replica::comparison`].
//!
//! An [`Action::Compare`] log entry starts a comparison. Nodes exchange the results as
//! [`Call::Digests`] in *notes* (out-of-band messages). A diverged node is *fenced*:
//!
//! | request | at a fenced node, in addition to the fencing of Raft |
//! |---|---|
//! | a write, a read or a backup | rejected; membership changes pass |
//! | a write in flight at the verdict | unknown |
//! | a forwarded write | waits for the next leader |
//!
//! # Invariants
//!
//! - *No false alarm*: only builds of one `VERSION` compare their digests. Another version may
//!   encode an equal state differently. All digests in a note have the same definition.

use std::collections::BTreeSet;

use replica::comparison::{Comparison, Comparisons};
use replica::{Forward, Message, MessageOf};
use transport::{Input, NodeId, Warning};

use super::{Cx, Operation, Server, Settings, tasks};
use crate::application::Kind;
use crate::entry::{Action, Call, Digests};
use crate::machine::{Digest, StateMachine};
use crate::{Reason, Verdict};

pub(super) fn comparisons(settings: &Settings) -> Comparisons<Digest> {
    let interval = settings.limits.comparison_interval;
    let comparisons = Comparisons::new(interval).with_definition(|it: Digest| it.definition);
    match settings.build.kind {
        // Each comparison renews the baseline of the replay check.
        Kind::Memory { .. } => comparisons.even_alone(),
        Kind::Disk(_) => comparisons,
    }
}

impl Server {
    /// Returns `true` if the input is consumed here: it is a note with digests, or fencing blocks
    /// it. `Input::Start` restores a stored fence.
    pub(super) fn intercepts(&mut self, input: &Input<Self>, cx: &mut Cx<'_>) -> bool {
        match input {
            Input::Start => {
                let diverged_at = self.replica.stored_divergence();
                self.comparisons.recall(self.id(), diverged_at, Digest::standard(0));
                false
            }
            Input::Message { from, message } => {
                self.receive_digests(*from, message, cx)
                    || self.comparisons.drops(message, self.replica.raft(), cx.now())
            }
            Input::Request(request) if self.comparisons.is_fenced() => {
                let uses_state = matches!(
                    request.operation,
                    Operation::Write { .. } | Operation::Read(_) | Operation::ReadStale(_)
                );
                if uses_state {
                    tasks::reject(request.id, Reason::Diverged, cx);
                }
                uses_state
            }
            _ => false,
        }
    }

    /// Runs the comparison work that is due, at the end of each step.
    pub(super) fn advance_comparisons(&mut self, cx: &mut Cx<'_>) {
        if !self.is_halted && self.comparisons.is_due(self.is_scanning(), cx.now()) {
            self.run_comparisons(cx);
        }
    }

    /// This node's verdict, and the log index of the comparison that produced it.
    pub(super) fn verdict(&self) -> (Verdict, u64) {
        let own = self.comparisons.rows().iter().find(|row| row.node == self.id());
        own.map(Comparison::verdict).map_or((Verdict::Unknown, 0), |(it, index)| (it, index.0))
    }

    /// The warning that lasts while a member's state differs.
    pub(super) fn divergence(&self) -> Option<Warning> {
        let differing =
            self.comparisons.rows().iter().filter(|row| row.verdict().0.is_difference());
        let verdicts =
            differing.map(|row| format!("node {}: {}", row.node.0, row.verdict().0.name()));
        let verdicts = verdicts.collect::<Vec<_>>().join(", ");
        let why = format_args!("the states of the replicas are not equal ({verdicts})");
        (!verdicts.is_empty()).then(|| Warning::new("divergence", why))
    }

    fn receive_digests(
        &mut self,
        from: NodeId,
        message: &MessageOf<StateMachine>,
        cx: &mut Cx<'_>,
    ) -> bool {
        let Message::Forward(forward) = message else { return false };
        let Some(Call::Digests(note)) = forward.noted() else { return false };
        if note.version == self.settings.build.version {
            let rows = note.rows.iter().filter_map(|row| {
                let mut row = Comparison::decode(row, Digest::standard)?;
                row.digest.definition = note.definition;
                Some(row)
            });
            self.comparisons.merge(from, &rows.collect::<Vec<_>>(), self.replica.raft(), cx);
            self.run_comparisons(cx);
        }
        true
    }

    fn run_comparisons(&mut self, cx: &mut Cx<'_>) {
        let progress = &self.replica.machine().comparison;
        let actions = self.comparisons.advance(&mut progress.borrow_mut(), self.replica.raft(), cx);
        self.update_baseline(cx);
        self.replica.store_divergence(self.comparisons.diverged_at(), cx);
        for peer in actions.send_to {
            self.send_digests(peer, cx);
        }
        if actions.compares {
            self.begin_internal(Call::Propose(Action::Compare), cx);
        }
        if actions.hands_over {
            self.replica.hand_over_to(actions.successor);
        }
        self.comparisons.schedule(self.is_scanning(), cx.now());
        self.report(cx);
    }

    fn send_digests(&self, peer: NodeId, cx: &mut Cx<'_>) {
        let definitions = self.comparisons.rows().iter().map(|row| row.digest.definition);
        for definition in definitions.collect::<BTreeSet<_>>() {
            let rows = self.comparisons.rows().iter();
            let rows = rows.filter(|row| row.digest.definition == definition);
            let rows: Vec<_> = rows.map(|row| row.encode(|digest| digest.hash).into()).collect();
            let note = Digests { definition, version: self.settings.build.version, rows };
            cx.send_early(peer, Message::Forward(Forward::note(Call::Digests(note))));
        }
    }

    pub(super) fn is_scanning(&self) -> bool {
        self.machine().comparison.borrow().scanning().is_some()
    }
}
