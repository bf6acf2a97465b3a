//! Request routing: a member is contacted at its own address, or through the node of `--server`.
//!
//! | `--server` is | first | if that fails |
//! |---|---|---|
//! | that node's advertised address | the member's address | the relay |
//! | any other: a forwarded port, or a load balancer | the relay | the member's address |
//!
//! From this machine, a member's address may point to another server. So the node there must
//! confirm its ID, and must not report another cluster ID.

use std::io::{self, Error, ErrorKind};
use std::num::NonZeroU64;
use std::time::{Duration, Instant};

use super::access::Access;
use super::address::resolve;
use super::client::Client;
use super::error_reply::Code;
use super::identity;
use super::members::{Entry, listed};
use super::retry::PAUSE;

/// How long a command is repeated while its node is busy.
const BUSY_MAX: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct Router<'a> {
    access: &'a Access,
    /// The node that relays.
    server: Option<&'a str>,
    cluster: Option<NonZeroU64>,
    is_forwarded: bool,
}

/// Connects as an operator, for whom a node reserves connections beyond its client limit.
pub(super) fn connect(access: &Access, address: &str) -> io::Result<Client> {
    let mut client = access.connect(address)?;
    client.request(&["CLIENT", "SETNAME", "concord-ctl"])?;
    Ok(client)
}

impl<'a> Router<'a> {
    /// `client` is connected to `server`.
    pub(super) fn new(
        access: &'a Access,
        server: &'a str,
        client: &mut Client,
    ) -> io::Result<Self> {
        let (known, own) = (listed(client)?, node_id(client)?);
        let dialled = resolve(server)?;
        let is_dialled = |entry: &Entry| {
            entry.address == server || entry.address.parse().is_ok_and(|it| dialled.contains(&it))
        };
        let is_forwarded = !known.iter().any(|entry| Some(entry.node) == own && is_dialled(entry));
        Ok(Self { access, server: Some(server), cluster: identity::of(client)?, is_forwarded })
    }

    /// Creates a router that never relays.
    #[cfg(test)]
    pub(super) const fn direct(access: &'a Access) -> Self {
        Self { access, server: None, cluster: None, is_forwarded: false }
    }

    /// Executes a node-local command, such as `INFO`, on a member.
    pub(super) fn request(&self, entry: &Entry, args: &[&str]) -> io::Result<String> {
        self.request_timed(entry, args).map(|(reply, _)| reply)
    }

    /// Like [`request`](Self::request), but also returns the round-trip time of the successful
    /// attempt.
    pub(super) fn request_timed(
        &self,
        entry: &Entry,
        args: &[&str],
    ) -> io::Result<(String, Duration)> {
        let direct = || timed(&mut self.connect(entry)?, args);
        let Some(server) = self.server else { return direct() };
        let relayed = || {
            let node = entry.node.to_string();
            let mut client = connect(self.access, server)?;
            timed(&mut client, &[&["CLUSTER", "RELAY", &node], args].concat())
        };

        if self.is_forwarded || !entry.has_address() {
            return relayed().or_else(|first| direct().map_err(|_| first));
        }
        match direct() {
            // A node that hangs would make the relay wait too.
            Err(first) if first.kind() != ErrorKind::WouldBlock => relayed().map_err(|_| first),
            reply => reply,
        }
    }

    /// Connects to the address of a member.
    pub(super) fn connect(&self, entry: &Entry) -> io::Result<Client> {
        if !entry.has_address() {
            return Err(Error::other("its address is unknown"));
        }

        let mut client = connect(self.access, &entry.address)?;
        if identity::of(&mut client)?.zip(self.cluster).is_some_and(|(found, own)| found != own) {
            return Err(Error::other("its address leads to another cluster"));
        }
        if node_id(&mut client)? != Some(entry.node) {
            return Err(Error::other("its address leads to another node"));
        }
        Ok(client)
    }

    /// Like [`connect`](Self::connect), but also rejects a node that has no cluster ID yet. Used
    /// for changes and backups.
    pub(super) fn connect_verified(&self, entry: &Entry) -> io::Result<Client> {
        let mut client = self.connect(entry)?;
        identity::expect(&mut client, self.cluster)?;
        Ok(client)
    }

    /// The `--cluster-id` option for a suggested command, so that any other cluster rejects it.
    pub(super) fn cluster_option(&self) -> String {
        self.cluster.map_or(String::new(), |id| format!(" --cluster-id {id:016x}"))
    }

    pub(super) const fn is_forwarded(&self) -> bool {
        self.is_forwarded
    }
}

fn timed(client: &mut Client, args: &[&str]) -> io::Result<(String, Duration)> {
    let begin = Instant::now();
    loop {
        let sent = Instant::now();
        match client.request_text(args) {
            Err(error)
                if Code::of(&error) == Some(Code::TryAgain) && begin.elapsed() < BUSY_MAX =>
            {
                std::thread::sleep(PAUSE);
            }
            reply => return reply.map(|reply| (reply, sent.elapsed())),
        }
    }
}

/// The ID of the node at the other end.
pub(super) fn node_id(client: &mut Client) -> io::Result<Option<u32>> {
    Ok(u32::from_str_radix(&client.request_text(&["CLUSTER", "MYID"])?, 16).ok())
}
