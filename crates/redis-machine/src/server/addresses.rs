//! Member addresses: those that this node dials, and those that it advertises to clients.
//!
//! A node's options take precedence over its log, so a copy of a cluster never dials an address
//! that its options have replaced. A node records its own addresses in the log if they have a host
//! name, if no `--member` list has them, or if they differ from the logged ones.
//!
//! # Announcements
//!
//! The runtime finds a member that has moved, but learns only its peer address. So each node
//! announces both of its addresses every second over its own, authenticated links. The receiver
//! adopts them only once its link to the announced address is up, because a host may announce a
//! name that others cannot use.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::PoisonError;
use std::time::{Duration, Instant};

use transport::NodeId;

use super::mailbox::INSPECTION_MAX;
use super::shared::Shared;
use super::warning::Warning;
use crate::{Endpoint, Member, Naming, Node, Request};

const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Addresses {
    /// Includes the endpoints of all configured members.
    naming: Naming,
    logged: Vec<Endpoint>,
    /// Members that have moved: the configured or logged endpoint, and the actual one.
    moved: Vec<(Endpoint, Endpoint)>,
    /// When this node last announced its addresses.
    announced: Option<Instant>,
}

impl Naming {
    /// Adds the members that have no endpoint.
    pub(super) fn complete(&mut self, members: &[Member]) {
        for member in members {
            if find(&self.endpoints, member.id).is_none() {
                self.endpoints.push((*member).into());
            }
        }
    }
}

impl Addresses {
    pub(super) fn new(naming: Naming) -> Self {
        Self { naming, ..Self::default() }
    }

    /// When to announce this node's addresses next, or `None` if it has no peers.
    pub(super) fn next_announcement(&self, members: &[Member]) -> Option<Instant> {
        let is_alone = members.len() < 2;
        let last = self.announced.filter(|_| !is_alone)?;
        Some(last + ANNOUNCE_INTERVAL)
    }

    /// Stores an endpoint that the log records.
    fn log(&mut self, endpoint: Endpoint) {
        put(&mut self.logged, endpoint);
    }

    /// The current endpoint of a member.
    pub(super) fn of(&self, id: NodeId) -> Option<&Endpoint> {
        let stated = self.stated(id)?;
        Some(self.moved.iter().find(|(before, _)| before == stated).map_or(stated, |(_, now)| now))
    }

    /// The endpoint of a member according to the options or the log.
    fn stated(&self, id: NodeId) -> Option<&Endpoint> {
        let configured = find(&self.naming.endpoints, id);
        let logged = find(&self.logged, id).filter(|_| !self.naming.ignores_log);
        configured.filter(|it| it.ports().1 != 0).or(logged).or(configured)
    }
}

impl Shared {
    /// Updates the members from the log, and applies the addresses that the application has
    /// introduced.
    pub(super) fn update_members(&mut self, ids: &[NodeId], joined: Vec<Endpoint>) {
        if !ids.is_empty() {
            self.ids = ids.to_vec();
        }
        joined.into_iter().for_each(|endpoint| self.addresses.log(endpoint));

        let introduced = self.mailbox.introduced.lock();
        for endpoint in introduced.unwrap_or_else(PoisonError::into_inner).drain(..) {
            if endpoint.ports().1 != 0 {
                self.runtime.connect_by_name(endpoint.id(), endpoint.peer());
            }
            put(&mut self.addresses.naming.endpoints, endpoint);
        }

        let Addresses { naming, logged, .. } = &self.addresses;
        let known: Vec<NodeId> = naming.endpoints.iter().chain(logged).map(Endpoint::id).collect();
        for id in known {
            self.resolve(id, None);
        }
    }

    /// The host and port of a member, as advertised to clients.
    pub(super) fn advertised_address(&self, member: &Member) -> (String, u16) {
        let (ip, port) = (member.client_address.ip(), member.client_address.port());
        let shows_name = self.addresses.naming.shows_names || ip.is_unspecified();
        let endpoint = self.addresses.of(member.id).filter(|_| shows_name);
        (endpoint.map_or_else(|| ip.to_string(), |it| it.host().to_owned()), port)
    }

    /// The `HOST:PORT` of a member, for an error message.
    pub(super) fn display_address(&self, member: &Member) -> String {
        let endpoint = self.addresses.of(member.id);
        endpoint.map_or_else(|| member.client_address.to_string(), |it| it.client().to_owned())
    }

    /// If an announcement is due, sends it and refreshes the IP addresses of the peers.
    pub(super) fn announce(&mut self, now: Instant) {
        if self.addresses.announced.is_some_and(|last| last + ANNOUNCE_INTERVAL > now) {
            return;
        }
        self.addresses.announced = Some(now);
        if !self.runtime.has_begun() || self.settings.members.len() < 2 {
            return;
        }

        let is_named = |id| self.addresses.of(id).is_some_and(|it| it.member().is_none());
        if self.settings.members.iter().any(|member| is_named(member.id))
            && let Ok(status) = self.runtime.status_within(INSPECTION_MAX)
        {
            for link in
                status.links.iter().filter(|link| link.name.is_some() && link.down.is_none())
            {
                self.resolve(link.peer, Some(link.address.ip()));
            }
        }

        let Some(own) = self.addresses.of(self.settings.id) else { return };
        let is_wildcard = own.member().is_some_and(|it| it.peer_address.ip().is_unspecified());
        if own.ports().1 == 0 || is_wildcard {
            return;
        }

        // Announce what clients are shown. A peer can dial an IP address without a lookup.
        let resolved = self.own();
        let is_named =
            self.addresses.naming.shows_names || resolved.peer_address.ip().is_unspecified();
        let announced = if is_named { own.clone() } else { resolved.into() };
        // Ignore a failure: the announcement is repeated soon.
        let _ = self.runtime.request(Request::announcement(announced));
        self.record(own);
    }

    /// Writes this node's addresses to the log, if they are needed there.
    fn record(&self, own: &Endpoint) {
        let is_unlisted = own.member().is_none() || self.addresses.naming.ignores_log;

        // The inspection can block all clients, so it is skipped while the log is up to date.
        let logged = find(&self.addresses.logged, own.id());
        if logged.map_or(!is_unlisted, |logged| logged == own) {
            return;
        }

        let own = own.clone();
        let entry = move |node: &Node| node.address_entry(&own, is_unlisted);
        if let Ok(Some(calls)) = self.runtime.inspect_within(INSPECTION_MAX, entry)
            && let Some(runtime) = self.runtime.runtime()
        {
            self.mailbox.internal_requests.run(runtime, (calls, false), Duration::ZERO);
        }
    }

    /// Handles a member's address announcement.
    pub(super) fn on_address(&mut self, announced: Endpoint) {
        let id = announced.id();
        self.liveness.on_announcement(id);
        let Some(known) = self.addresses.of(id).filter(|known| **known != announced) else {
            return;
        };

        // If the node is busy, try again at the next announcement.
        let Ok(status) = self.runtime.status_within(INSPECTION_MAX) else { return };
        let Some(link) = status.links.iter().find(|it| it.peer == id && it.down.is_none()) else {
            return;
        };

        // A member may announce the IP address of its known host name. It has not moved in that
        // case.
        let name = link.name.as_deref();
        let is_new_ip = name != Some(known.peer()) && link.address.to_string() == announced.peer();
        if name != Some(announced.peer()) && !is_new_ip {
            return;
        }

        let stated = self.addresses.stated(id).cloned();
        self.addresses.moved.retain(|(before, _)| before.id() != id);
        self.addresses.moved.extend(stated.map(|stated| (stated, announced)));
        if let Some(member) = self.resolve(id, Some(link.address.ip())) {
            self.mailbox.warn(Warning::Moved { node: id, address: member.client_address });
        }
    }

    /// Updates a member from its endpoint. A host name maps to `found`, or else to its last IP
    /// address.
    fn resolve(&mut self, id: NodeId, found: Option<IpAddr>) -> Option<Member> {
        let (endpoint, members) = (self.addresses.of(id)?, &mut self.settings.members);
        let at = members.iter().position(|member| member.id == id);
        let member = endpoint.member().unwrap_or_else(|| {
            let last = at.map(|at| members[at].client_address.ip());
            let ip = found.or(last).unwrap_or(Ipv4Addr::UNSPECIFIED.into());
            let (client, peer) = endpoint.ports();
            let (client_address, peer_address) = (SocketAddr::new(ip, client), (ip, peer).into());
            Member { id, peer_address, client_address }
        });
        match at {
            Some(at) => members[at] = member,
            None => members.push(member),
        }
        Some(member)
    }
}

fn find(endpoints: &[Endpoint], id: NodeId) -> Option<&Endpoint> {
    endpoints.iter().find(|endpoint| endpoint.id() == id)
}

pub(super) fn put(endpoints: &mut Vec<Endpoint>, new: Endpoint) {
    endpoints.retain(|old| old.id() != new.id());
    endpoints.push(new);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_override_logged_addresses() {
        let at = |id, host| Endpoint::parse(NodeId(id), &format!("{host}:1@2")).unwrap();
        let mut addresses =
            Addresses::new(Naming { endpoints: vec![at(3, "copy")], ..Naming::default() });
        addresses.log(at(3, "original"));
        addresses.log(at(4, "joined"));
        assert_eq!(addresses.of(NodeId(3)), Some(&at(3, "copy")));
        assert_eq!(addresses.of(NodeId(4)), Some(&at(4, "joined")));
        addresses.naming.ignores_log = true;
        assert_eq!(addresses.of(NodeId(4)), None);
    }
}
