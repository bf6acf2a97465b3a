//! Listening sockets. `[::]` stands for all addresses of both families, on any machine.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use socket2::{Domain, Socket, Type};

use crate::exit::BadInput;

/// The standard library's default. The server raises it for its client and peer ports.
const BACKLOG: i32 = 128;

pub(super) fn listen(address: SocketAddr) -> Result<TcpListener, BadInput> {
    let listener = if address.is_ipv6() && address.ip().is_unspecified() {
        or_ipv4(bind_both_families(address), address.port())
    } else {
        TcpListener::bind(address)
    };
    listener.map_err(|error| BadInput::at(address, error))
}

fn bind_both_families(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::IPV6, Type::STREAM, None)?;
    // The default depends on the system, and on `net.ipv6.bindv6only`.
    socket.set_only_v6(false)?;
    // Connections from an earlier run must not block a restart. On Windows, `SO_REUSEADDR` would
    // allow two listeners on one port.
    socket.set_reuse_address(cfg!(unix))?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// Falls back to IPv4 on a machine without IPv6, but not because another process has the port.
fn or_ipv4(listener: io::Result<TcpListener>, port: u16) -> io::Result<TcpListener> {
    match listener {
        Err(error) if error.kind() != ErrorKind::AddrInUse => {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port))
        }
        listener => listener,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn falls_back_to_ipv4_without_ipv6() {
        let listener = or_ipv4(Err(ErrorKind::Unsupported.into()), 0).unwrap();
        assert_eq!(listener.local_addr().unwrap().ip(), Ipv4Addr::UNSPECIFIED);
        assert!(or_ipv4(Err(ErrorKind::AddrInUse.into()), 0).is_err());
    }
}
