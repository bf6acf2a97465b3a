//! Status reporting: the server's status, its peers, and its active warnings.

use std::mem;
use std::time::Duration;

use raft_core::{Index, Term};
use replica::Readiness;
use transport::environment::Peers;
use transport::{NodeId, Time, Warning};

use super::{Cx, Event, Server};
use crate::entry::{Action, Entry};
use crate::machine::TIMER_STUCK;
use crate::{Member, Status, Verdict};

/// How often the status is refreshed.
const REPORT_INTERVAL: Duration = Duration::from_millis(250);

/// The utilization of the key table at which a node warns.
const KEY_TABLE_WARNING_PERCENT: u64 = 90;

/// The most recently reported values, used to detect changes.
#[derive(Default)]
pub(super) struct Reported {
    applied: u64,
    fingerprint: Option<Fingerprint>,
    renew_at: Time,
    problems: Vec<Warning>,
}

/// The parts of a status whose change is reported at once.
#[derive(PartialEq)]
struct Fingerprint {
    leadership: (Term, Option<NodeId>),
    /// The index of the latest membership entry, and whether it is committed.
    members: (Index, bool),
    revision: u64,
    newest_address: Option<Index>,
    snapshots: (u64, u64),
    readiness: Readiness,
    is_timer_stuck: bool,
    has_snapshot_error: bool,
    /// This node's verdict, and the number of members that differ.
    verdicts: ((Verdict, u64), usize),
}

impl Server {
    /// Emits events for the changes since the last report.
    pub(super) fn report(&mut self, cx: &mut Cx<'_>) {
        let applied = self.machine().applied_index();
        if mem::replace(&mut self.reported.applied, applied) != applied {
            cx.emit_early(Event::Applied(applied));
        }

        let fingerprint = Some(self.fingerprint());
        if fingerprint == self.reported.fingerprint && cx.now() < self.reported.renew_at {
            return;
        }
        self.reported.fingerprint = fingerprint;
        self.reported.renew_at = cx.now() + REPORT_INTERVAL;

        let problems = self.problems();
        for new in problems.iter().filter(|problem| !self.reported.problems.contains(problem)) {
            cx.warn(new.clone());
        }
        self.reported.problems = problems;

        let status = self.status();
        self.forget_removed(&status, cx);
        cx.emit_early(Event::Status(Box::new(status)));
    }

    fn fingerprint(&self) -> Fingerprint {
        let raft = self.replica.raft();
        let differing =
            self.comparisons.rows().iter().filter(|row| row.verdict().0.is_difference());
        Fingerprint {
            leadership: (raft.term(), raft.leader()),
            members: (raft.members_since(), raft.members_since() <= raft.commit_index()),
            revision: self.machine().revision(),
            newest_address: self.replica.unapplied_addresses().last().map(|(index, _)| index),
            snapshots: self.replica.snapshots(),
            readiness: self.readiness(),
            is_timer_stuck: self.machine().is_timer_stuck(),
            has_snapshot_error: self.machine().snapshot_error().is_some(),
            verdicts: (self.verdict(), differing.count()),
        }
    }

    /// The replica's readiness, except that a node also needs an open session to write.
    pub(crate) fn readiness(&self) -> Readiness {
        match self.replica.readiness() {
            Readiness::Ready if self.session.is_none() => Readiness::CatchingUp,
            readiness => readiness,
        }
    }

    pub(super) fn status(&self) -> Status {
        let (raft, tables) = (self.replica.raft(), self.machine().tables());
        let progress = self.replica.progress();
        let members = self.members().members.into_iter().map(|peer| {
            let follower = progress.followers.iter().find(|follower| follower.id == peer.id);
            Member {
                id: peer.id.0,
                address: peer.address,
                is_voter: peer.is_voter,
                version: tables.version_of(peer.id),
                verdict: self.comparisons.verdict_of(peer.id),
                link_error: None,
                lag: follower.map(|follower| follower.lag),
                last_contact: follower.map(|follower| follower.last_contact),
            }
        });

        let (snapshots_taken, snapshots_loaded) = self.replica.snapshots();
        let (keys, key_bytes) = tables.key_usage();
        let (verdict, compared) = self.verdict();
        Status {
            id: self.id().0,
            is_ready: self.readiness().is_ready(),
            leader: raft.leader().map(|leader| leader.0),
            term: raft.term().0,
            commit: progress.commit,
            version: tables.version(),
            entry_version: tables.entry_version(),
            members: members.collect(),
            log_entries: progress.log_entries,
            log_bytes: progress.log_bytes,
            keys,
            key_bytes,
            key_bytes_max: self.settings.limits.key_bytes_max,
            snapshots_taken,
            snapshots_loaded,
            verdict,
            compared,
            readiness: self.readiness(),
            problems: [self.replica.alerts(), &self.reported.problems].concat(),
            progress,
            ..Status::default()
        }
    }

    /// The members, each with its latest address in the log.
    pub(super) fn members(&self) -> Peers {
        let tables = self.machine().tables();
        let mut peers = self.replica.members();
        for peer in &mut peers.members {
            let mut address = tables.addresses().get(&peer.id);

            // A node's self-reported address takes precedence over the one passed to `add`.
            let mut is_own = tables.version_of(peer.id).is_some();
            for (_, entry) in self.replica.unapplied_addresses() {
                match entry {
                    Entry::Stamped(_, Action::Open(open) | Action::OpenLearner(open))
                        if open.node == peer.id =>
                    {
                        address = Some(&open.address);
                        is_own = true;
                    }
                    Entry::Stamped(_, Action::Address(node, added))
                        if *node == peer.id && !is_own =>
                    {
                        address = Some(added);
                    }
                    _ => {}
                }
            }
            peer.address = address.cloned();
        }
        peers
    }

    fn problems(&self) -> Vec<Warning> {
        let mut problems = Vec::from_iter(self.divergence());
        if self.machine().is_timer_stuck() {
            problems.push(Warning::new("timer-stuck", TIMER_STUCK));
        }
        if let Some((_, cause)) = self.machine().snapshot_error() {
            let why = format_args!("no snapshot can be taken, so the log keeps growing: {cause}");
            problems.push(Warning::new("snapshot-undecodable", why));
        }

        let (_, key_bytes) = self.machine().tables().key_usage();
        let key_bytes_max = self.settings.limits.key_bytes_max;
        if key_bytes > 0 && key_bytes >= key_bytes_max / 100 * KEY_TABLE_WARNING_PERCENT {
            let state = if key_bytes < key_bytes_max { "nearly full" } else { "full" };
            let advice = "raise `key_bytes_max`, or shorten `key_window`";
            let why = format_args!("the idempotency key table is {state}: {advice}");
            problems.push(Warning::new("key-table", why));
        }
        problems
    }
}
