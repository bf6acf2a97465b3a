//! Agreement on the entry version, between nodes that may run different releases of this crate.
//!
//! Every release that can connect supports [`ENTRY_VERSION_MIN`], so it needs no agreement: the
//! machine's alarm proposes it at once, and the leader holds all other entries meanwhile.
//!
//! Until a later entry version is active, the log, snapshots and messages must contain nothing that
//! the previous release cannot decode. Nodes therefore report their support in *notes*: out-of-band
//! messages that bypass the log. (The version agreement in `replica` is unsuitable, because its
//! reports are log entries and carry only one version number.)
//!
//! | node | when | action |
//! |---|---|---|
//! | a follower with a session | it learns of a leader, and then periodically | sends a note |
//! | the leader | periodically | sends a note to every member |
//! | the leader | it has a recent note from the current session of every other member, and the raise is automatic or was requested | proposes `Action::EntryVersion`, with the newest version that all support |
//! | every node | it applies that entry | uses the new version, and sends no further note |
//!
//! # Invariants
//!
//! - A note counts only for the session that sent it. So a node that was rolled back holds the
//!   version back as soon as it is ready.
//! - A note expires. So a node that is down, perhaps for a rollback, holds the version back too.
//! - A request to raise the versions is sent only to a leader that supports them. An older one
//!   would grant it without knowing of the new entry version.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::Members;
use replica::{Forward, Message, MessageOf};
use transport::{NodeId, Time};

use super::{Cx, Server};
use crate::entry::{Call, ENTRY_VERSION_MIN};
use crate::machine::StateMachine;

const NOTE_INTERVAL: Duration = Duration::from_millis(250);
const NOTE_LIFETIME: Duration = Duration::from_secs(1);

/// The retry interval for a proposal, which Raft may have rejected.
const PROPOSAL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct Agreement {
    /// The latest note of each member.
    notes: BTreeMap<NodeId, Note>,
    /// The leader at the time of this node's last note, and when the next one is due.
    next_note: Option<(NodeId, Time)>,
    propose_from: Time,
    /// Whether the replica must be woken, to see that the machine has a version to propose.
    pub(super) wakes_replica: bool,
}

struct Note {
    session: u64,
    version: u32,
    received_at: Time,
}

impl Agreement {
    pub(super) fn deadline(&self) -> Option<Time> {
        if self.wakes_replica { Some(Time::ZERO) } else { self.next_note.map(|(_, due)| due) }
    }
}

impl Server {
    /// Whether this release supports an entry version that is not in force.
    pub(super) const fn has_new_entry_version(&self) -> bool {
        self.machine().tables().entry_version() < self.settings.build.entry_version
    }

    pub(super) fn on_note(&mut self, from: NodeId, message: &MessageOf<StateMachine>, now: Time) {
        if let Message::Forward(forward) = message
            && let Some(&Call::SupportsEntries { session, version }) = forward.noted()
            && self.replica.raft().members().is_some_and(|it| it.ids().contains(&from))
        {
            self.agreement.notes.insert(from, Note { session, version, received_at: now });
        }
    }

    /// Takes the next step of the agreement, at the end of each step.
    pub(super) fn agree_on_entry_version(&mut self, cx: &mut Cx<'_>) {
        let session = self.session.filter(|_| self.has_new_entry_version());
        let mut proposal = None;
        match session.zip(self.replica.raft().leader()) {
            Some((session, leader)) if leader != self.id() => self.send_note(leader, session, cx),
            Some((session, leader)) => {
                self.send_note(leader, session, cx);
                let is_allowed = self.replica.may_raise_version(self.machine().tables().version());
                proposal = self.supported_by_all(cx.now()).filter(|_| is_allowed);
            }
            None => self.agreement.next_note = None,
        }

        let is_deciding = self.replica.leads() && self.has_new_entry_version();
        let mut outdated = if is_deciding { self.other_members() } else { Vec::new() };
        outdated.retain(|node| self.lacks_entry_version(*node, cx.now()));
        self.machine().outdated.replace(outdated);

        if proposal.is_none() {
            self.machine().set_next_entry_version(None);
        } else if self.agreement.propose_from <= cx.now() {
            self.machine().set_next_entry_version(proposal);
            self.agreement.propose_from = cx.now() + PROPOSAL_INTERVAL;
            self.agreement.wakes_replica = true;
        }
    }

    fn send_note(&mut self, leader: NodeId, session: u64, cx: &mut Cx<'_>) {
        if self
            .agreement
            .next_note
            .is_some_and(|(notified, due)| notified == leader && cx.now() < due)
        {
            return;
        }
        self.agreement.next_note = Some((leader, cx.now() + NOTE_INTERVAL));

        let version = self.settings.build.entry_version;
        let targets = if leader == self.id() { self.other_members() } else { vec![leader] };
        for target in targets {
            let note = Forward::note(Call::SupportsEntries { session, version });
            cx.send_early(target, Message::Forward(note));
        }
    }

    /// Whether this build supports a version of either kind that is not in force.
    pub(super) const fn has_new_version(&self) -> bool {
        self.has_new_entry_version()
            || self.machine().tables().version() < self.settings.build.version
    }

    /// If the leader runs an older build than this node, returns the members that are known to be
    /// outdated.
    pub(super) fn outdated_with_leader(&self, now: Time) -> Option<Vec<NodeId>> {
        let leader = self.replica.raft().leader()?;
        let mut outdated = self.other_members();
        outdated.retain(|&node| {
            let version = self.machine().tables().version_of(node);
            version.is_some_and(|version| version < self.settings.build.version)
                || node == leader && self.lacks_entry_version(node, now)
        });
        outdated.contains(&leader).then_some(outdated)
    }

    /// The newest entry version that every member is known to support, unless it is in force.
    fn supported_by_all(&self, now: Time) -> Option<u32> {
        let others = self.other_members().into_iter().map(|node| self.supported_by(node, now));
        let common = others.fold(self.settings.build.entry_version, u32::min);
        (common > self.machine().tables().entry_version()).then_some(common)
    }

    fn lacks_entry_version(&self, node: NodeId, now: Time) -> bool {
        self.supported_by(node, now) < self.settings.build.entry_version
    }

    /// The newest entry version that another member is known to support.
    fn supported_by(&self, node: NodeId, now: Time) -> u32 {
        let tables = self.machine().tables();
        let assumed = tables.entry_version().max(ENTRY_VERSION_MIN);
        let note = self.agreement.notes.get(&node).filter(|note| {
            let is_current = tables.session_of(node) == Some(note.session);
            note.version > assumed && is_current && now <= note.received_at + NOTE_LIFETIME
        });
        note.map_or(assumed, |note| note.version)
    }

    fn other_members(&self) -> Vec<NodeId> {
        let mut members = self.replica.raft().members().map_or(Vec::new(), Members::ids);
        members.retain(|node| *node != self.id());
        members
    }
}
