//! Peer addresses: fixed socket addresses, and host names that are resolved at each dial.
//!
//! The system resolver blocks, so each lookup runs on its own thread and is polled. At most one
//! lookup runs per address. If a name resolves to several addresses, each failed dial advances to
//! the next one.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs};
use std::thread::{self, JoinHandle};

/// Returns the host part of a `host:port` address, without the brackets of an IPv6 address. Returns
/// `None` if the address is malformed or the port is 0. The host is not resolved.
///
/// ```
/// assert_eq!(runtime::host_of("db1.example.com:7000"), Some("db1.example.com"));
/// assert_eq!(runtime::host_of("[::1]:7000"), Some("::1"));
/// assert_eq!(runtime::host_of("db1.example.com"), None);
/// assert_eq!(runtime::host_of("http://db1:7000"), None);
/// ```
#[must_use]
pub fn host_of(address: &str) -> Option<&str> {
    let (host, port) = address.rsplit_once(':')?;
    port.parse::<u16>().ok().filter(|port| *port != 0)?;
    if let Some(inner) = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        return inner.parse::<Ipv6Addr>().is_ok().then_some(inner);
    }
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    ((1..=254).contains(&host.len()) && host.chars().all(is_allowed)).then_some(host)
}

/// The host that was dialled, for the verification of its certificate.
pub(crate) struct Host {
    /// A host name, or the text of `ip`.
    pub(crate) name: String,
    pub(crate) ip: IpAddr,
}

/// An address that is dialled, with the state of its resolution.
pub(crate) struct Target {
    /// The `host:port` to resolve, or `None` if the target is an IP address.
    pub(crate) name: Option<String>,
    /// The socket address of the last dial. Unspecified until a name has been resolved.
    pub(crate) resolved: SocketAddr,
    lookup: Option<JoinHandle<io::Result<Vec<SocketAddr>>>>,
    /// The index of `resolved` among the name's addresses, and the index for the next dial.
    position: usize,
    next_position: usize,
    resolve: fn(&str) -> io::Result<Vec<SocketAddr>>,
}

impl Target {
    pub(crate) fn new(address: &str) -> Self {
        let fixed = address.parse().ok();
        Self {
            name: fixed.is_none().then(|| address.to_owned()),
            resolved: fixed.unwrap_or((Ipv4Addr::UNSPECIFIED, 0).into()),
            lookup: None,
            position: 0,
            next_position: 0,
            resolve: |name| name.to_socket_addrs().map(Iterator::collect),
        }
    }

    /// Returns the socket address to dial, or `None` while a lookup is running.
    pub(crate) fn poll(&mut self) -> io::Result<Option<SocketAddr>> {
        let Some(name) = &self.name else {
            return Ok(Some(self.resolved));
        };
        let Some(lookup) = self.lookup.take_if(|lookup| lookup.is_finished()) else {
            if self.lookup.is_none() {
                let name = name.clone();
                let resolve = self.resolve;
                let thread = thread::Builder::new().name("resolver".to_owned());
                self.lookup = Some(thread.spawn(move || resolve(&name))?);
            }
            return Ok(None);
        };

        let failed = |reason: &str| io::Error::other(format!("cannot resolve {name}: {reason}"));
        let found = lookup.join().map_err(|_| failed("the resolver panicked"))?;
        let mut found = found.map_err(|error| failed(&error.to_string()))?;

        // DNS servers rotate the order of their records.
        found.sort_unstable();
        let position = self.next_position.checked_rem(found.len());
        self.position = position.ok_or_else(|| failed("it has no address"))?;
        self.next_position = self.position + 1;
        self.resolved = found[self.position];
        Ok(Some(self.resolved))
    }

    /// Reuses the last address for the next dial. Called after a successful dial.
    pub(crate) const fn keep(&mut self) {
        self.next_position = self.position;
    }

    /// The host for which the peer's certificate must be valid.
    pub(crate) fn host(&self) -> Host {
        let ip = self.resolved.ip();
        let name = self.name.as_deref().and_then(host_of);
        Host { name: name.map_or_else(|| ip.to_string(), str::to_owned), ip }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    #[test]
    fn each_dial_resolves_name_without_blocking() {
        static PORTS: Mutex<Vec<u16>> = Mutex::new(Vec::new());
        let resolve = |_: &str| {
            let ports = PORTS.lock().unwrap();
            Ok(ports.iter().map(|&port| (Ipv4Addr::LOCALHOST, port).into()).collect())
        };
        let mut target = Target { resolve, ..Target::new("peer:1") };
        let dial = |target: &mut Target| loop {
            match target.poll() {
                Ok(None) => thread::yield_now(),
                result => return result.map(|it| it.unwrap().port()).map_err(|it| it.to_string()),
            }
        };

        // Holding the lock makes the resolver hang.
        let hung = PORTS.lock().unwrap();
        assert!((0..10).all(|_| target.poll().unwrap().is_none()));
        drop(hung);
        assert_eq!(dial(&mut target), Err("cannot resolve peer:1: it has no address".into()));

        *PORTS.lock().unwrap() = vec![2, 1];
        assert_eq!([(); 3].map(|()| dial(&mut target).unwrap()), [1, 2, 1]);
        target.keep();
        assert_eq!(dial(&mut target), Ok(1));

        *PORTS.lock().unwrap() = vec![3];
        assert_eq!((dial(&mut target), target.host().name), (Ok(3), "peer".into()));
    }
}
