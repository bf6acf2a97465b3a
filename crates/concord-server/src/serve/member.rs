//! Parsing and DNS resolution of `--member NUMBER=HOST:PORT[@PEER_PORT]`.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::Duration;

use redis_machine::Member;
use transport::NodeId;

use crate::ctl::client::resolve;
use crate::exit::BadInput;
use crate::say::log;

/// The default peer port is the client port plus this offset, as in Redis Cluster.
const PEER_PORTS: u16 = 1_000;

/// The address of a member whose name does not resolve. No link is opened to port 0.
const NOWHERE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);
const LOOK_UP_PAUSE: Duration = Duration::from_secs(5);

pub(super) fn parse(text: &str) -> Result<Member, BadInput> {
    parse_for(text, None)
}

/// Resolves the peers' host names periodically, because machines can return with new addresses.
/// `members` are in the order of `texts`.
pub(super) fn look_up(texts: &[String], members: &[Member], own: NodeId) -> Receiver<Member> {
    let others = texts.iter().cloned().zip(members.iter().copied());
    let is_named = |text: &str| host(text).parse::<SocketAddr>().is_err();
    let mut others: Vec<(String, Member)> =
        others.filter(|(text, member)| member.id != own && is_named(text)).collect();
    let (sender, found) = channel();
    thread::spawn(move || {
        while !others.is_empty() {
            thread::sleep(LOOK_UP_PAUSE);
            for (text, member) in &mut others {
                if let Some(moved) = moved(text, member) {
                    *member = moved;
                    if sender.send(moved).is_err() {
                        return;
                    }
                }
            }
        }
    });
    found
}

/// The member with its new address, if its name does not resolve to the known one. A name can have
/// several addresses, in any order.
fn moved(text: &str, known: &Member) -> Option<Member> {
    let found = resolve(host(text)).ok()?;
    if found.contains(&known.client_address) { None } else { parse(text).ok() }
}

/// The part `HOST:PORT`.
fn host(text: &str) -> &str {
    let client = text.split_once('=').map_or(text, |(_, client)| client);
    client.split_once('@').map_or(client, |(client, _)| client)
}

/// Like [`parse`], but a peer's unresolvable name does not prevent the node `own` from starting.
pub(super) fn parse_for(text: &str, own: Option<u32>) -> Result<Member, BadInput> {
    let refuse = |why: &str| BadInput::at(format_args!("--member {text}"), why);
    let (id, client) = text.split_once('=').ok_or_else(|| refuse("expected NUMBER=HOST:PORT"))?;
    let id: u32 = id.parse().map_err(|_| refuse("the number before = must be 0 to 4294967295"))?;
    let (client, peer_port) = match client.split_once('@') {
        Some((client, port)) => (client, Some(port)),
        None => (client, None),
    };
    let client_address = match resolve(client) {
        Ok(found) => found[0],
        Err(error)
            if error.kind() != ErrorKind::InvalidInput && own.is_some_and(|own| own != id) =>
        {
            log!("warning: {text}: {error}; the name is looked up again and again");
            return Ok(Member { id: NodeId(id), peer_address: NOWHERE, client_address: NOWHERE });
        }
        Err(error) => return Err(refuse(&error.to_string())),
    };
    let mut peer_address = peer_address(client_address);
    if let Some(port) = peer_port {
        let port = port.parse();
        let port = port.map_err(|_| refuse("the port after @ must be 1 to 65535"))?;
        peer_address.set_port(port);
    } else if peer_address.port() == 0 {
        return Err(refuse(
            "the port must be below 64536, or the port for members follow after an @",
        ));
    }
    Ok(Member { id: NodeId(id), peer_address, client_address })
}

/// The default peer address. Its port is 0 if the sum overflows.
pub(super) fn peer_address(client_address: SocketAddr) -> SocketAddr {
    let port = client_address.port().checked_add(PEER_PORTS);
    SocketAddr::new(client_address.ip(), port.unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_whose_name_has_another_address_has_moved() {
        let text = "2=127.0.0.1:7000@7001";
        let now = parse(text).unwrap();
        assert_eq!(moved(text, &now), None);
        let before = parse("2=127.0.0.2:7000").unwrap();
        assert_eq!(moved(text, &before), Some(now));
        let absent = Member { client_address: NOWHERE, peer_address: NOWHERE, ..now };
        assert_eq!(moved(text, &absent), Some(now));
        assert_eq!(moved("2=no port", &now), None, "an error keeps the known address");
    }
}
