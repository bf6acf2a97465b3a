//! The addresses of the members: where to dial them, and what clients are told.
//!
//! A node's options take precedence over its log, so a copy of a cluster never dials an address
//! that its options have replaced. A node records its own addresses in the log if they have a host
//! name, if no `--member` list has them, or if they differ from those there.
//!
//! # Announcements
//!
//! A member whose address has changed can dial its peers, but they still dial its old address. So
//! each node announces its addresses every second over its own, authenticated links. When a member
//! announces a new address, the receiver acts according to the state of its link to that member:
//!
//! | the link | action |
//! |---|---|
//! | is up at the announced address | adopt that address |
//! | is up at another address | none: a host may know itself by a name that others cannot use |
//! | is down | try both addresses alternately. The runtime does that itself, unless the options have the address |

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::PoisonError;
use std::time::{Duration, Instant};

use transport::NodeId;
use transport::sorted::SortedMap;

use super::mailbox::INSPECTION_MAX;
use super::shared::Shared;
use super::warning::Warning;
use crate::node::ANNOUNCEMENT;
use crate::{Endpoint, Member, Node, Request};

const PAUSE: Duration = Duration::from_secs(1);
/// In this many announcements both addresses get a turn, at the least.
const TURN_MAX: u32 = 32;

/// Host names for the members of a [`Server`](crate::Server).
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Naming {
    /// Addresses that replace those in [`ServerConfig::members`](crate::ServerConfig::members). A
    /// name is resolved at each dial, and the peer's certificate is verified for it.
    pub endpoints: Vec<Endpoint>,
    /// Whether clients are told names. Otherwise they are told the IP addresses of the names.
    pub shows_names: bool,
    /// Whether the addresses in the log are ignored, because the program
    /// [introduces](crate::Server::introduce_endpoint) every member.
    pub ignores_log: bool,
}

#[derive(Debug, Default)]
pub(super) struct Addresses {
    /// Its endpoints are all that the options name.
    naming: Naming,
    logged: Vec<Endpoint>,
    /// Members that were found elsewhere: where they were said to be, and where they are.
    moved: Vec<(Endpoint, Endpoint)>,
    /// When this node last announced its addresses.
    announced: Option<Instant>,
    /// Members that are out of reach: how often they named another address.
    failed_attempts: SortedMap<NodeId, u32>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Step<'a> {
    Wait,
    Adopt,
    Try(&'a str),
}

/// The step when a member names another peer address than the known one. `link`: the address that is dialled, and whether it is reached there.
fn step<'a>(known: &'a str, told: &'a str, link: (&str, bool), failed_attempts: u32) -> Step<'a> {
    match link {
        (address, true) if address == told => Step::Adopt,
        (_, true) => Step::Wait,
        // A link that broke is back within a second. Later turns are longer, as they are written to the log.
        _ if failed_attempts == 0
            || !failed_attempts.is_power_of_two() && !failed_attempts.is_multiple_of(TURN_MAX) =>
        {
            Step::Wait
        }
        (address, false) if address == told => Step::Try(known),
        _ => Step::Try(told),
    }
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

    /// When to announce this node's addresses next. `None`: there are no others.
    pub(super) fn next_announcement(&self, members: &[Member]) -> Option<Instant> {
        let is_alone = members.len() < 2;
        let last = self.announced.filter(|_| !is_alone)?;
        Some(last + PAUSE)
    }

    /// Takes an address of the log.
    pub(super) fn log(&mut self, endpoint: Endpoint) {
        put(&mut self.logged, endpoint);
    }

    /// Where a member is.
    pub(super) fn of(&self, id: NodeId) -> Option<&Endpoint> {
        let stated = self.stated(id)?;
        Some(self.moved.iter().find(|(before, _)| before == stated).map_or(stated, |(_, now)| now))
    }

    /// Where the options or the log place a member.
    fn stated(&self, id: NodeId) -> Option<&Endpoint> {
        let configured = find(&self.naming.endpoints, id);
        let logged = find(&self.logged, id).filter(|_| !self.naming.ignores_log);
        configured.filter(|it| it.ports().1 != 0).or(logged).or(configured)
    }
}

impl Shared {
    /// Takes the members of the log, and the addresses that the program has introduced.
    pub(super) fn renew_members(&mut self, ids: &[NodeId], joined: Vec<Member>) {
        if !ids.is_empty() {
            self.ids = ids.to_vec();
        }
        joined.into_iter().for_each(|member| self.addresses.log(member.into()));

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

    /// The host and port at which clients are told to reach a member.
    pub(super) fn shown(&self, member: &Member) -> (String, u16) {
        let (ip, port) = (member.client_address.ip(), member.client_address.port());
        let shows_name = self.addresses.naming.shows_names || ip.is_unspecified();
        let endpoint = self.addresses.of(member.id).filter(|_| shows_name);
        (endpoint.map_or_else(|| ip.to_string(), |it| it.host().to_owned()), port)
    }

    /// The `HOST:PORT` of a member, for an error message.
    pub(super) fn located(&self, member: &Member) -> String {
        let endpoint = self.addresses.of(member.id);
        endpoint.map_or_else(|| member.client_address.to_string(), |it| it.client().to_owned())
    }

    /// Announces this node's addresses if that is due, and renews those of the others.
    pub(super) fn announce(&mut self, now: Instant) {
        if self.addresses.announced.is_some_and(|last| last + PAUSE > now) {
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
        let is_anywhere = own.member().is_some_and(|it| it.peer_address.ip().is_unspecified());
        if own.ports().1 == 0 || is_anywhere {
            return;
        }
        // Earlier releases read only IP addresses.
        let resolved = self.own();
        let is_named =
            self.addresses.naming.shows_names || resolved.peer_address.ip().is_unspecified();
        let calls = if is_named { own.call() } else { Endpoint::from(resolved).call() };
        // The next one comes soon.
        let _ = self.runtime.request(Request { id: ANNOUNCEMENT, calls, is_read: false });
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
            self.mailbox.errands.run(runtime, (calls, false), Duration::ZERO);
        }
    }

    /// Takes the announcement of a member.
    pub(super) fn hear_address(&mut self, told: Endpoint) {
        let id = told.id();
        self.liveness.hear(id);
        let Some(known) = self.addresses.of(id).filter(|known| **known != told).cloned() else {
            self.addresses.failed_attempts.remove(&id);
            return;
        };
        // The next announcement finds a busy node free again.
        let Ok(status) = self.runtime.status_within(INSPECTION_MAX) else { return };
        let link = status.links.iter().find(|link| link.peer == id);
        let is_up = link.is_some_and(|link| link.down.is_none());
        let dialled = link.map(|link| link.name.clone().unwrap_or(link.address.to_string()));
        let dialled = dialled.as_deref().unwrap_or(known.peer());
        let failed_attempts = self.addresses.failed_attempts.entry(id).or_default();
        let step = step(known.peer(), told.peer(), (dialled, is_up), *failed_attempts);
        *failed_attempts = if is_up { 0 } else { *failed_attempts + 1 };
        match step {
            Step::Try(address) if find(&self.addresses.naming.endpoints, id).is_some() => {
                self.runtime.connect_by_name(id, address);
            }
            Step::Wait | Step::Try(_) => {}
            Step::Adopt => {
                let stated = self.addresses.stated(id).cloned();
                self.addresses.moved.retain(|(before, _)| before.id() != id);
                self.addresses.moved.extend(stated.map(|stated| (stated, told)));
                if let Some(member) = self.resolve(id, link.map(|link| link.address.ip())) {
                    self.mailbox.warn(Warning::Moved { node: id, address: member.client_address });
                }
            }
        }
    }

    /// Renews a member from its endpoint. A name has the IP address `found`, or its last one.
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
    fn both_addresses_of_a_member_out_of_reach_are_tried_and_no_link_that_works_is_given_up() {
        let (old, new) = ("127.0.0.1:1", "store-3:2");
        let step =
            |address, is_up, failed_attempts| step(old, new, (address, is_up), failed_attempts);
        assert_eq!(step(old, true, 9), Step::Wait);
        assert_eq!(step(new, true, 0), Step::Adopt);
        assert_eq!(step(old, false, 0), Step::Wait, "a link that broke comes back");
        let mut address = old;
        let mut turns = Vec::new();
        for failed_attempts in 0..100 {
            if let Step::Try(next) = step(address, false, failed_attempts) {
                assert_ne!(next, address);
                address = next;
                turns.push(failed_attempts);
            }
        }
        assert_eq!(turns, [1, 2, 4, 8, 16, 32, 64, 96]);
    }

    #[test]
    fn the_options_replace_the_addresses_in_the_log() {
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
