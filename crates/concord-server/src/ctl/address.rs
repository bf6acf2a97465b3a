//! Name resolution.

use std::io::{self, Error, ErrorKind};
use std::net::{SocketAddr, ToSocketAddrs};

/// Resolves `HOST:PORT` to at least one address.
pub(crate) fn resolve(text: &str) -> io::Result<Vec<SocketAddr>> {
    let found = text.to_socket_addrs().map_err(|error| match error.kind() {
        ErrorKind::InvalidInput => Error::new(ErrorKind::InvalidInput, "expected HOST:PORT"),
        _ => error,
    });
    let found: Vec<SocketAddr> = found?.collect();
    if found.is_empty() { Err(Error::other("the name has no address")) } else { Ok(found) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resolve_rejects_address_without_port() {
        assert_eq!(resolve("localhost").unwrap_err().to_string(), "expected HOST:PORT");
        assert_eq!(resolve("[::1]:7").unwrap(), [SocketAddr::from(([0, 0, 0, 0, 0, 0, 0, 1], 7))]);
    }
}
