//! The topology that a node starts with: its ID, the addresses of the members, and its own sockets.
//!
//! A node's options override the addresses in its log. So a copy of a cluster whose `--member` list
//! names new hosts for all members never dials the original.

use std::net::{SocketAddr, TcpListener};
use std::sync::atomic::AtomicBool;

use redis_machine::{Endpoint, Member, Naming};
use runtime::Tls;
use transport::NodeId;

use super::listener::listen;
use super::tls::Certificates;
use super::{Serve, join, member, tls};
use crate::exit::BadInput;
use crate::say::log;

/// A node's own endpoint, and the peers that it dials first.
#[derive(Clone)]
pub(super) struct Topology {
    pub(super) own: Endpoint,
    /// All members, including this node.
    pub(super) members: Vec<Endpoint>,
    /// Empty if the node takes its membership from the log.
    pub(super) voters: Vec<NodeId>,
}

/// The local side of a node's address.
pub(super) struct Local {
    /// The advertised address, with its host name resolved, or with 0.0.0.0 if it does not resolve.
    pub(super) resolved: Member,
    /// Where the node listens.
    pub(super) bound: Member,
    /// Whether the node is known by its name alone.
    needs_name: bool,
}

impl Local {
    /// Warns if this node's name resolves to loopback here. Its peers probably resolve it to
    /// another address.
    pub(super) fn warn_of_loopback(&self, own: &Endpoint) {
        if !is_loopback_alias(own, &self.resolved) {
            return;
        }
        let hosts = if cfg!(windows) { "the hosts file" } else { "/etc/hosts" };
        let consequence = if self.bound.client_address.ip().is_loopback() {
            &format!("other machines cannot reach this node: give --listen, or correct {hosts}")
        } else {
            "clients and peers are given the name instead"
        };
        let ip = self.resolved.client_address.ip();
        log!(
            "warning: {} resolves to the loopback address {ip} here, so {consequence}",
            own.host()
        );
    }
}

impl Serve {
    /// The topology from `--member` or `--join`, or that of a single node. Returns `None` if a
    /// signal interrupts the wait for the contact.
    pub(super) fn topology(
        &self,
        certificates: &Certificates<'_>,
        stop: &AtomicBool,
    ) -> Result<Option<Topology>, BadInput> {
        if self.member.is_empty() {
            let own = self.advertised(NodeId(1), None)?;
            if let Some(contact) = &self.join {
                return self.begin_join(contact, &own, certificates, stop);
            }
            return Ok(Some(Topology { voters: vec![own.id()], members: vec![own.clone()], own }));
        }

        if self.is_joining() && !join::file(&self.data).exists() {
            log!(
                "warning: --join gets no new ID, because --node is set. If node {0} was a member before, \
                 this join fails: run `ctl remove {0}`, and join without --node and --member",
                self.node.unwrap_or_default()
            );
        }

        let has_joined = self.join.is_some() || self.joined;
        let mut members: Vec<Endpoint> = Vec::new();
        for text in &self.member {
            let member = member::parse(text)?;
            if !has_joined && members.iter().any(|other| other.id() == member.id()) {
                let why = "is listed twice; --member adds to the list in --config";
                return Err(BadInput::at("--member", format_args!("node {} {why}", member.id().0)));
            }
            members.push(member);
        }

        let listed = members.iter_mut().find(|member| Some(member.id().0) == self.node);
        let listed = listed.ok_or_else(|| {
            let node = self.node.unwrap_or_default();
            BadInput::at("--node", format_args!("no --member has the number {node}"))
        })?;
        let port = listed.ports().0;
        if let Some(ignored) = self.port.filter(|&ignored| ignored != port) {
            log!("warning: --port {ignored} is ignored: --member names port {port} for this node");
        }
        let own = self.advertised(listed.id(), Some(listed))?;
        listed.clone_from(&own);

        if let Some(contact) = &self.join {
            self.check_contact(contact, certificates.tls())?;
        }
        let voters = members.iter().map(Endpoint::id).filter(|_| !has_joined).collect();
        Ok(Some(Topology { own, members, voters }))
    }

    /// Returns this node's advertised address: `--advertise`, else `default`, else the listen
    /// address.
    pub(super) fn advertised(
        &self,
        id: NodeId,
        default: Option<&Endpoint>,
    ) -> Result<Endpoint, BadInput> {
        let mut ports = default.map_or(member::ports(self.port()), Endpoint::ports);
        let mut default = default.cloned();
        if let Some(text) = self.listen.as_ref().filter(|_| default.is_none()) {
            let local = member::option("--listen", id, text, ports)?;
            ports = local.ports();
            default = Some(local).filter(|local| !member::is_wildcard(local));
        }

        let Some(text) = self.advertise.as_ref().or(self.address.as_ref()) else {
            return default.map_or_else(|| member::option("--port", id, "127.0.0.1", ports), Ok);
        };
        let own = member::option("--advertise", id, text, ports)?;
        if member::is_wildcard(&own) {
            let why = "this is a wildcard address: pass it to --listen";
            return Err(BadInput::at(format_args!("--advertise {text}"), why));
        }
        Ok(own)
    }

    /// Resolves this node's address, and checks it against the password and the certificate.
    pub(super) fn local(&self, own: &Endpoint, tls: Option<&Tls>) -> Result<Local, BadInput> {
        let found = member::look_up(own);
        let resolved = found.as_ref().map_or_else(|_| member::unresolved(own), |found| *found);
        let bound = match &self.listen {
            Some(text) => {
                member::look_up(&member::option("--listen", own.id(), text, own.ports())?)
                    .map_err(|error| BadInput::at(format_args!("--listen {text}"), error))?
            }
            None => found.map_err(|error| {
                BadInput::at(own.client(), format_args!("{error}; --listen needs no lookup"))
            })?,
        };

        let has_password = self.passwords.current().is_some();
        if !bound.client_address.ip().is_loopback() && !has_password && !self.open {
            return Err(BadInput::at(
                bound.client_address,
                "other machines can reach this address: give --password-file, or --open to serve them without one",
            ));
        }

        let ip = resolved.peer_address.ip();
        tls.map_or(Ok(()), |tls| tls::check(tls, own, ip))?;
        let lacks_ip = tls.is_some_and(|tls| tls.check_host(&ip.to_string()).is_err());
        let is_ip_misleading =
            is_loopback_alias(own, &resolved) && !bound.client_address.ip().is_loopback();
        let needs_name =
            own.member().is_none() && (lacks_ip || ip.is_unspecified() || is_ip_misleading);
        Ok(Local { resolved, bound, needs_name })
    }

    /// Returns the members' IP addresses and their host names, for the server's configuration.
    pub(super) fn naming(&self, topology: &Topology, local: &Local) -> (Vec<Member>, Naming) {
        let mut naming = Naming::default();
        naming.endpoints.clone_from(&topology.members);
        naming.ignores_log = !self.initial_members.is_empty();
        // Clients of a cluster that has only `--member` may be unable to resolve or verify its
        // names.
        naming.shows_names = naming.ignores_log || self.advertise.is_some() || local.needs_name;
        let resolve = |it: &Endpoint| match it.id() == topology.own.id() {
            true => Member { id: it.id(), ..local.resolved },
            false if naming.ignores_log => member::unresolved(it),
            false => member::look_up(it).unwrap_or_else(|error| {
                let (id, name) = (it.id().0, it.client());
                log!("warning: {id}={name}: {error}; the name is looked up again and again");
                member::unresolved(it)
            }),
        };
        (topology.members.iter().map(resolve).collect(), naming)
    }

    /// Binds the peer port.
    pub(super) fn listen_for_peers(&self, local: &Local) -> Result<TcpListener, BadInput> {
        let is_lone =
            self.member.is_empty() && self.join.is_none() && self.initial_members.is_empty();
        listen(local.bound.peer_address).or_else(|error| {
            // A lone node needs the port only when another one joins it.
            if is_lone {
                return listen(SocketAddr::from(([127, 0, 0, 1], 0)));
            }
            let option = if self.member.is_empty() { "the address" } else { "--member" };
            let why = "this is the peer port; choose another port after an @ in";
            Err(BadInput::new(format_args!("{error} ({why} {option})")))
        })
    }

    /// Binds the port for probes and metrics, if there is one.
    pub(super) fn listen_for_http(&self) -> Result<Option<TcpListener>, BadInput> {
        let Some(text) = &self.metrics_listen else {
            return self.metrics_port.map(|port| listen(([127, 0, 0, 1], port).into())).transpose();
        };
        let ports = (self.metrics_port.unwrap_or(9121), 1);
        let endpoint = member::option("--metrics-listen", NodeId(0), &format!("{text}@1"), ports);
        let found = endpoint.ok().and_then(|endpoint| member::look_up(&endpoint).ok());
        let why = "expected HOST:PORT, with a host of this machine";
        let found =
            found.ok_or_else(|| BadInput::at(format_args!("--metrics-listen {text}"), why))?;
        listen(found.client_address).map(Some)
    }
}

/// Whether a machine's name resolves to loopback on that machine, as with Debian's `/etc/hosts`.
fn is_loopback_alias(own: &Endpoint, resolved: &Member) -> bool {
    let is_localhost = own.host().trim_end_matches('.').rsplit('.').next() == Some("localhost");
    own.member().is_none() && !is_localhost && resolved.client_address.ip().is_loopback()
}
