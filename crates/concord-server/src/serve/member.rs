//! Parsing and DNS resolution of addresses: `HOST:PORT[@PEER_PORT]`.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use redis_machine::{Endpoint, Member};
use transport::NodeId;

use crate::ctl::address::resolve;
use crate::exit::BadInput;

/// The default peer port is the client port plus this offset, as in Redis Cluster.
const PEER_PORT_OFFSET: u16 = 1_000;

/// Parses the value of `--member`: `NUMBER=HOST:PORT[@PEER_PORT]`.
pub(super) fn parse(text: &str) -> Result<Endpoint, BadInput> {
    let reject = |why: &str| BadInput::at(format_args!("--member {text}"), why);
    let (id, rest) = text.split_once('=').ok_or_else(|| reject("expected NUMBER=HOST:PORT"))?;
    let id = id.parse().map_err(|_| reject("the number before = must be 0 to 4294967295"))?;
    address(NodeId(id), rest, None).map_err(reject)
}

/// Parses the value of another option, in which the client and peer port default to `ports`.
pub(super) fn option(
    name: &str,
    id: NodeId,
    text: &str,
    ports: (u16, u16),
) -> Result<Endpoint, BadInput> {
    address(id, text, Some(ports)).map_err(|why| BadInput::at(format_args!("{name} {text}"), why))
}

fn address(id: NodeId, text: &str, ports: Option<(u16, u16)>) -> Result<Endpoint, &'static str> {
    const EXPECTED: &str = "expected HOST:PORT";
    let (client, peer_port) = text.trim().split_once('@').unzip();
    let client = client.unwrap_or(text.trim());
    let (host, port) = match client.rsplit_once(':') {
        _ if client.parse::<Ipv6Addr>().is_ok() && ports.is_some() => (format!("[{client}]"), None),
        Some((host, port)) if !port.ends_with(']') => {
            // `CLUSTER NODES` has no brackets around an IPv6 address.
            let is_bare = host.parse::<Ipv6Addr>().is_ok();
            let host = if is_bare { format!("[{host}]") } else { host.to_owned() };
            (host, Some(port.parse().map_err(|_| EXPECTED)?))
        }
        // The resolver would read a port as a 32-bit IP address.
        _ if client.parse::<u32>().is_ok() => return Err(EXPECTED),
        _ => (client.to_owned(), None),
    };

    let port = port.or(ports.map(|ports| ports.0)).ok_or(EXPECTED)?;
    let peer_port: u16 = match (peer_port, ports) {
        (Some(text), _) => text.parse().map_err(|_| "the port after @ must be 1 to 65535")?,
        (None, Some(ports)) if ports.0 == port => ports.1,
        (None, _) => port
            .checked_add(PEER_PORT_OFFSET)
            .ok_or("the port must be below 64536, unless the peer port follows after an @")?,
    };
    Endpoint::new(id, &format!("{host}:{port}"), &format!("{host}:{peer_port}")).ok_or(EXPECTED)
}

/// Resolves a member's host name, and uses the first address.
pub(super) fn look_up(endpoint: &Endpoint) -> io::Result<Member> {
    let client_address = resolve(endpoint.client())?[0];
    let mut peer_address = client_address;
    peer_address.set_port(endpoint.ports().1);
    Ok(Member { id: endpoint.id(), peer_address, client_address })
}

/// Converts an endpoint without a DNS lookup: a host name becomes the IP address 0.0.0.0.
pub(super) fn unresolved(endpoint: &Endpoint) -> Member {
    let ((client, peer), ip) = (endpoint.ports(), Ipv4Addr::UNSPECIFIED);
    let (client_address, peer_address) = ((ip, client).into(), (ip, peer).into());
    endpoint.member().unwrap_or(Member { id: endpoint.id(), peer_address, client_address })
}

/// Whether the host is 0.0.0.0 or `::`, which peers cannot connect to.
pub(super) fn is_wildcard(endpoint: &Endpoint) -> bool {
    endpoint.host().parse().is_ok_and(|ip: IpAddr| ip.is_unspecified())
}

/// A client port with its default peer port, which is 0 if the sum overflows.
pub(super) fn ports(client: u16) -> (u16, u16) {
    (client, client.checked_add(PEER_PORT_OFFSET).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_keeps_name_and_defaults_ports() {
        let parsed = |text| address(NodeId(1), text, Some((10, 20))).map(|it| it.to_string());
        for (text, expected) in [
            ("Store-0.store", "store-0.store:10@20"),
            (" store:10", "store:10@20"),
            ("store:11", "store:11@1011"),
            ("store@30", "store:10@30"),
            ("::", "[::]:10@20"),
            ("[::1]", "[::1]:10@20"),
            ("[::1]:5@6", "[::1]:5@6"),
        ] {
            assert_eq!(parsed(text).as_deref(), Ok(expected));
        }
        for text in ["", "6379", "a b", "store:", "store:65000", "store:1@x", "redis://store:1"] {
            assert!(parsed(text).is_err(), "{text}");
        }
        assert_eq!(parse("2=::1:5@6").unwrap().client(), "[::1]:5");
        assert!(parse("2=store").is_err());
    }
}
