//! `serve --initial-members`: the server's side of [`runtime::bootstrap`], with which one command
//! line founds a cluster, joins it, or replaces a lost node.

use std::net::TcpListener;
use std::sync::atomic::{AtomicBool, Ordering};

use redis_machine::{Endpoint, Server};
use runtime::bootstrap::{Bootstrap, Controller, Waiting};
use transport::NodeId;

use super::passwords::Passwords;
use super::tls::Certificates;
use super::topology::{Local, Topology};
use super::{Serve, advice, member};
use crate::exit::BadInput;
use crate::say::{log, note};

/// Passes the results of the bootstrap to a running server.
pub(super) struct Admitted {
    controller: Controller,
    own: NodeId,
    members: Vec<(NodeId, String)>,
    is_joining: bool,
}

impl Serve {
    /// This node's address, and the list of the initial members.
    pub(super) fn names(&self) -> Result<(Endpoint, Vec<String>), BadInput> {
        let (id, ports, mut listed) = (NodeId(0), member::ports(self.port()), Vec::new());
        for text in &self.initial_members {
            let endpoint = member::option("--initial-members", id, text, ports)?;
            if member::is_wildcard(&endpoint) {
                return Err(BadInput::at(
                    "--initial-members",
                    format_args!("{text} is a wildcard address"),
                ));
            }
            listed.push(endpoint);
        }

        let default = match self.advertise {
            Some(_) => listed.first().cloned(),
            None => host_name().and_then(|host| own_address(&host, &listed)),
        };
        let why = "cannot derive this node's address from its host name: give --advertise";
        let default = default.ok_or_else(|| BadInput::at("--initial-members", why))?;
        let own = self.advertised(id, Some(&default))?;
        Ok((own, listed.iter().map(Endpoint::to_string).collect()))
    }

    /// Waits until this node has an ID in a cluster. Returns `None` if a signal interrupts the
    /// wait.
    pub(super) fn bootstrap(
        &self,
        (own, listed): (Endpoint, Vec<String>),
        local: &Local,
        links: &TcpListener,
        certificates: &Certificates<'_>,
        passwords: &Passwords,
        stop: &AtomicBool,
    ) -> Result<Option<(Topology, Bootstrap)>, BadInput> {
        let peer = |text: &str| {
            Endpoint::parse(NodeId(0), text).map_or(String::new(), |it| it.peer().to_owned())
        };
        let address = own.to_string();
        let data = self.data.clone();
        let mut bootstrap = Bootstrap::open(
            &self.cluster,
            address.clone(),
            listed,
            &self.data,
            certificates.tls().cloned(),
            peer,
        )?
        .on_warning(move |warning| log!("warning: {}", advice::with_steps(&warning, &data)));
        bootstrap = passwords.protect(bootstrap);
        if self.open {
            bootstrap = bootstrap.open_to_anyone();
        }
        if let Some(id) = self.cluster_id {
            bootstrap = bootstrap.cluster_id(id);
        }
        if bootstrap.assignment().is_none() {
            note!("the data directory is empty: {address} looks for its cluster");
        }

        let mut proceed = |_: Option<&Waiting>| {
            certificates.poll_and_log(Some((&own, local.resolved.peer_address.ip())));
            !stop.load(Ordering::Relaxed)
        };
        let Some(assignment) = bootstrap.wait(links, &mut proceed)? else {
            return Ok(None);
        };

        let members = assignment.members.iter().filter_map(|(id, text)| Endpoint::parse(*id, text));
        let own = Endpoint::parse(assignment.id, &address).unwrap_or(own);
        let topology =
            Topology { own, members: members.collect(), voters: assignment.initial_members };
        Ok(Some((topology, bootstrap)))
    }

    pub(super) fn admitted(&self, bootstrap: Bootstrap, own: NodeId) -> Admitted {
        let controller = bootstrap.into_controller();
        Admitted { is_joining: !controller.has_joined(), controller, own, members: Vec::new() }
    }
}

impl Admitted {
    pub(super) fn poll(&mut self, server: &Server) {
        let members = self.controller.members();
        let new = members.iter().filter(|member| !self.members.contains(member));
        new.filter_map(|(id, text)| Endpoint::parse(*id, text))
            .for_each(|endpoint| server.introduce(endpoint));
        self.members = members;

        if self.is_joining && self.controller.has_joined() {
            self.is_joining = false;
            note!("node {} is a member", self.own.0);
        }
    }
}

fn host_name() -> Option<String> {
    let variable = std::env::var("HOSTNAME").ok().filter(|name| !name.is_empty());
    let name = variable.or_else(|| std::fs::read_to_string("/proc/sys/kernel/hostname").ok())?;
    Some(name.trim().to_ascii_lowercase())
}

/// The listed address with this host name. An unlisted host gets the domain and the ports of the
/// first address.
fn own_address(host: &str, listed: &[Endpoint]) -> Option<Endpoint> {
    let is_own = |it: &&Endpoint| it.host() == host || it.host().split('.').next() == Some(host);
    let mut matches = listed.iter().filter(is_own);
    if let Some(own) = matches.next() {
        return matches.next().is_none().then(|| own.clone());
    }
    let first = listed.first().filter(|first| first.member().is_none())?;
    let domain = first.host().find('.').filter(|_| !host.contains('.'));
    let (domain, (port, peer_port)) = (domain.map_or("", |at| &first.host()[at..]), first.ports());
    Endpoint::parse(first.id(), &format!("{host}{domain}:{port}@{peer_port}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derives_own_address_from_host_name() {
        let own = |host, list: &[&str]| {
            let list: Vec<_> =
                list.iter().filter_map(|it| Endpoint::parse(NodeId(0), it)).collect();
            own_address(host, &list).map(|own| own.to_string())
        };
        let list = ["db-0.db.shop:1@2", "db-1.db.shop:3@4"];
        assert_eq!(own("db-1", &list).as_deref(), Some("db-1.db.shop:3@4"));
        assert_eq!(own("db-10", &list).as_deref(), Some("db-10.db.shop:1@2"));
        assert_eq!(own("db-2.other", &list).as_deref(), Some("db-2.other:1@2"));
        assert_eq!(own("c", &["a:1@2", "b:1@2"]).as_deref(), Some("c:1@2"));
        assert_eq!(own("a", &["a:1@2", "a:3@4"]), None);
        assert_eq!(own("a", &["10.0.0.1:1@2"]), None);
    }
}
