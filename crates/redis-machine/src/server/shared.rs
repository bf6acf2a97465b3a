//! The state that all connections share: the node, the settings, subscriptions and statistics.

use std::cell::Cell;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use redis_commands::internal::MemoryOptions;
use runtime::Tls;
use transport::NodeId;

use super::addresses::Addresses;
use super::channels::Channels;
use super::command_stats::CommandStats;
use super::counters::Rate;
use super::liveness::Liveness;
use super::mailbox::Mailbox;
use super::monitor::Monitor;
use super::node_handle::NodeHandle;
use super::passwords::Passwords;
use super::slowlog::SlowLog;
use super::warning::Warning;
use crate::node::Totals;
use crate::phrases::{NO_MAJORITY_IN_REACH, OUT_OF_REACH};
use crate::{Member, Naming};

const CLIENTS_WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// How long the list of unreachable members is cached.
const MISSING_AGE_MAX: Duration = Duration::from_secs(1);

pub(super) struct Settings {
    pub(super) id: NodeId,
    /// The members, with each host name resolved to its last known IP address.
    pub(super) members: Vec<Member>,
    /// Moved to `Shared::addresses` at the start.
    pub(super) naming: Naming,
    pub(super) password: Option<Passwords>,
    pub(super) clients_max: usize,
    pub(super) memory: MemoryOptions,
    pub(super) tls: Option<Tls>,
}

/// The state that all connections share.
pub(super) struct Shared {
    pub(super) mailbox: Arc<Mailbox>,
    pub(super) runtime: NodeHandle,
    pub(super) settings: Settings,
    /// The address of the client listener.
    pub(super) address: SocketAddr,
    pub(super) begin: Instant,
    pub(super) leader: Option<NodeId>,
    /// The last leader whose address is known.
    pub(super) last_leader: Option<Member>,
    /// The members according to the log. Empty while they are unknown.
    pub(super) ids: Vec<NodeId>,
    pub(super) commands: u64,
    /// The number of accepted connections.
    pub(super) accepted: u64,
    pub(super) rate: Rate,
    pub(super) command_stats: CommandStats,
    pub(super) slow: SlowLog,
    /// The number of rejected connections at the last `CONFIG RESETSTAT`.
    pub(super) refused_before: u64,
    /// The node's totals at the last `CONFIG RESETSTAT`.
    pub(super) totals_before: Totals,
    pub(super) channels: Channels,
    pub(super) addresses: Addresses,
    pub(super) liveness: Liveness,
    /// Whether the node collects published messages, and keyspace events.
    interest: (bool, bool),
    pub(super) pause: Option<Pause>,
    /// When to inspect the node again, after it was found in a long step.
    pub(super) busy_until: Cell<Option<Instant>>,
    pub(super) monitor: Monitor,
    /// The cached list of unreachable members for error messages, and when it was built.
    missing: Option<(Instant, String)>,
    /// When a rejected connection was last reported.
    clients_warned: Option<Instant>,
    /// When an HTTP request was last reported.
    pub(super) http_warned: Option<Instant>,
    /// When a wrong password was last reported.
    pub(super) password_warned: Option<Instant>,
}

/// An active `CLIENT PAUSE`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pause {
    pub(super) until: Instant,
    pub(super) is_for_writes: bool,
}

impl Shared {
    pub(super) fn new(
        mailbox: Arc<Mailbox>,
        runtime: NodeHandle,
        mut settings: Settings,
        address: SocketAddr,
    ) -> Self {
        Self {
            channels: Channels::new(mailbox.subscribers.clone()),
            addresses: Addresses::new(std::mem::take(&mut settings.naming)),
            mailbox,
            runtime,
            settings,
            address,
            begin: Instant::now(),
            leader: None,
            last_leader: None,
            accepted: 0,
            ids: Vec::new(),
            commands: 0,
            rate: Rate::new(),
            command_stats: CommandStats::default(),
            slow: SlowLog::default(),
            refused_before: 0,
            totals_before: Totals::default(),
            liveness: Liveness::default(),
            interest: (false, false),
            pause: None,
            busy_until: Cell::new(None),
            monitor: Monitor::default(),
            missing: None,
            clients_warned: None,
            http_warned: None,
            password_warned: None,
        }
    }

    /// This node as a member.
    pub(super) fn own(&self) -> Member {
        let own = self.settings.members.iter().find(|member| member.id == self.settings.id);
        let address = self.address;
        own.copied().unwrap_or(Member {
            id: self.settings.id,
            peer_address: address,
            client_address: address,
        })
    }

    /// Makes the node collect only the kinds of messages that have subscribers.
    pub(super) fn update_interest(&mut self) {
        let interest = self.channels.interest();
        if self.interest != interest {
            // Only a new subscriber must wait for the node.
            let is_wider = interest.0 && !self.interest.0 || interest.1 && !self.interest.1;
            let timeout = if is_wider { Duration::MAX } else { Duration::ZERO };
            self.interest = interest;
            let _ = self
                .runtime
                .inspect_within(timeout, move |node| node.listen(interest.0, interest.1));
        }
    }

    /// Resets the counters of `INFO`. Those of `/metrics` stay monotonic, as monitoring systems
    /// expect.
    pub(super) fn reset_counts(&mut self) {
        (self.accepted, self.commands) = (0, 0);
        self.rate = Rate::new();
        self.command_stats = CommandStats::default();
        self.totals_before = self.runtime.inspect(|node| node.totals().clone()).unwrap_or_default();
        self.refused_before = self.mailbox.counts.clients_refused.load(Ordering::Relaxed);
    }

    pub(super) fn clients(&self) -> usize {
        self.mailbox.counts.clients.load(Ordering::Relaxed)
    }

    pub(super) fn leader_member(&self) -> Option<Member> {
        self.members().into_iter().find(|member| Some(member.id) == self.leader)
    }

    /// Counts a rejected connection. Warns at most once a minute, so that a connection storm does
    /// not flood the log.
    pub(super) fn record_rejected_client(&mut self) {
        let counts = &self.mailbox.counts;
        counts.clients_refused.fetch_add(1, Ordering::Relaxed);
        if self.clients_warned.is_none_or(|warned| warned.elapsed() > CLIENTS_WARNING_INTERVAL) {
            self.clients_warned = Some(Instant::now());
            self.mailbox.warn(Warning::Clients { clients: self.clients() });
        }
    }

    /// The suffix of an error that lists the unreachable members. It is cached, because many
    /// commands fail together.
    pub(super) fn missing(&mut self) -> &str {
        if self.missing.as_ref().is_none_or(|(since, _)| since.elapsed() > MISSING_AGE_MAX) {
            let links = self.runtime.status().map_or(Vec::new(), |status| status.links);
            let members = self.members();
            let is_up = |id| links.iter().any(|link| link.peer == id && link.down.is_none());
            let listed = members.iter().map(|member| member.id);
            let ids = if self.ids.is_empty() { listed.collect() } else { self.ids.clone() };
            let majority = ids.len() / 2 + 1;
            let spare = ids.len().saturating_sub(majority);
            let missing = ids.into_iter().filter(|&id| id != self.settings.id && !is_up(id));

            let names = missing.map(|id| match members.iter().find(|member| member.id == id) {
                Some(member) if member.peer_address.port() != 0 => {
                    format!("node {} at {}", id.0, self.display_address(member))
                }
                // The member list may have been edited.
                _ => format!("node {}, for which --member has no address", id.0),
            });
            let names: Vec<String> = names.collect();
            let text = match &names[..] {
                [] => String::new(),
                names if names.len() > spare => {
                    format!(". {NO_MAJORITY_IN_REACH}. {OUT_OF_REACH}{}", names.join(", "))
                }
                names => format!(". {OUT_OF_REACH}{}", names.join(", ")),
            };
            self.missing = Some((Instant::now(), text));
        }
        self.missing.as_ref().map_or("", |(_, text)| text)
    }

    /// The members with their addresses, sorted by ID.
    pub(super) fn members(&self) -> Vec<Member> {
        let is_present = |member: &&Member| self.ids.is_empty() || self.ids.contains(&member.id);
        let present = self.settings.members.iter().filter(is_present);
        let mut members: Vec<Member> = present.copied().collect();
        members.sort_by_key(|member| member.id);
        members
    }
}
