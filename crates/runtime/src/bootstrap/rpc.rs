//! Queries on the peer port: the side that sends them, and the side that responds.
//!
//! A connection carries one query and one report, with the TLS of a link. No link handshake begins
//! with the bytes of a query. A response never waits: the leader queues a request, and a later
//! query fetches the verdict.

use std::io::{self, ErrorKind, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use super::machine::{Query, Reply, Report, Stage};
use super::text::{LINE_BYTES_MAX, QUERY};
use crate::links::Host;
use crate::{Stream, Tls, host_of};

const DIAL_MAX: Duration = Duration::from_secs(1);
const EXCHANGE_MAX: Duration = Duration::from_secs(2);
/// How many addresses of one name are tried.
const DIALS_MAX: usize = 4;
/// The most requests, and the most verdicts, that a leader holds.
const REQUESTS_MAX: usize = 64;

/// The bootstrap state that the threads of a node share.
#[derive(Debug)]
pub(crate) struct Rpc {
    /// A checksum of the cluster name.
    cluster: u32,
    tls: Option<Tls>,
    peer_address: fn(&str) -> String,
    state: Mutex<RpcState>,
}

#[derive(Debug, Default)]
pub(super) struct RpcState {
    pub(super) report: Report,
    pub(super) leads: bool,
    /// One for each token. The first is being executed.
    pub(super) requests: Vec<Query>,
    verdicts: Vec<(Query, Result<Stage, String>)>,
}

impl Rpc {
    pub(super) fn new(cluster: &str, tls: Option<Tls>, peer_address: fn(&str) -> String) -> Self {
        let cluster = crc32fast::hash(cluster.as_bytes());
        Self { cluster, tls, peer_address, state: Mutex::default() }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, RpcState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the first bytes of a connection. Returns whether they begin a query that is incomplete.
    ///
    /// # Errors
    ///
    /// The connection must be closed: its query has a response, or is malformed.
    pub(crate) fn respond(&self, bytes: &[u8], out: &mut dyn Write) -> io::Result<bool> {
        if !bytes.iter().zip(QUERY.as_bytes()).all(|(one, other)| one == other) {
            return Ok(false);
        }
        if !bytes.ends_with(b"\n") && bytes.len() < LINE_BYTES_MAX {
            return Ok(true);
        }
        let (cluster, query) = Query::decode(bytes).ok_or(ErrorKind::InvalidData)?;
        let mut state = self.state();
        let mut report = state.report.clone();
        if cluster == self.cluster {
            report.verdict = state.request(query);
        }
        drop(state);
        out.write_all(report.encode(self.cluster).as_bytes())?;
        out.flush()?;
        Err(ErrorKind::ConnectionAborted.into())
    }

    /// Serves a connection of a node that has no runtime yet. Links are closed, and dialled again.
    pub(super) fn serve(&self, socket: TcpStream) -> io::Result<()> {
        let mut stream = Stream::accept_peer(blocking(socket)?, self.tls.as_ref())?;
        let (begin, mut bytes) = (Instant::now(), Vec::new());
        while self.respond(&bytes, &mut stream)? {
            receive(&mut stream, &mut bytes, begin)?;
        }
        Ok(())
    }

    /// Queries all targets at once, and returns when each has responded or failed.
    pub(super) fn round(&self, query: &Query, targets: Vec<String>) -> Vec<Reply> {
        thread::scope(|scope| {
            let mut threads = Vec::new();
            for target in &targets {
                threads
                    .push(thread::Builder::new().spawn_scoped(scope, || self.ask(query, target)));
            }
            let mut replies = Vec::new();
            for (target, thread) in targets.iter().zip(threads) {
                let reply = thread.ok().and_then(|thread| thread.join().ok());
                replies.push((target.clone(), reply.unwrap_or(Err("no thread".to_owned()))));
            }
            replies
        })
    }

    pub(super) fn ask(&self, query: &Query, target: &str) -> Result<Report, String> {
        let line = self.exchange(&query.encode(self.cluster), &(self.peer_address)(target));
        match Report::decode(&line.map_err(|error| error.to_string())?) {
            Some((cluster, report)) if cluster == self.cluster => Ok(report),
            Some(_) => Err("it has another cluster name".to_owned()),
            None => Err("its response is not a report".to_owned()),
        }
    }

    fn exchange(&self, query: &str, address: &str) -> io::Result<Vec<u8>> {
        let mut dialled = Err(io::Error::other("the name has no address"));
        for found in address.to_socket_addrs()?.take(DIALS_MAX) {
            dialled = dialled.or_else(|_| TcpStream::connect_timeout(&found, DIAL_MAX));
        }
        let socket = blocking(dialled?)?;
        let name = host_of(address).unwrap_or_default().to_owned();
        let host = Host { name, ip: socket.peer_addr()?.ip() };
        let mut stream = Stream::connect_peer(socket, self.tls.as_ref(), &host)?;
        stream.write_all(query.as_bytes())?;
        let (begin, mut bytes) = (Instant::now(), Vec::new());
        while !bytes.ends_with(b"\n") {
            receive(&mut stream, &mut bytes, begin)?;
        }
        Ok(bytes)
    }
}

impl RpcState {
    /// Queues the request in a query unless it has succeeded, and returns its last verdict.
    fn request(&mut self, query: Query) -> Option<Result<Stage, String>> {
        query.stage.filter(|_| self.leads)?;
        let verdict = self.verdicts.iter().find(|it| it.0 == query).map(|it| it.1.clone());
        let is_queued = self.requests.iter().any(|it| it.token == query.token);
        if !matches!(verdict, Some(Ok(_))) && !is_queued && self.requests.len() < REQUESTS_MAX {
            self.requests.push(query);
        }
        verdict
    }

    /// Ends the first request. Without a verdict it continues at the next query.
    pub(super) fn finish(&mut self, verdict: Option<Result<Stage, String>>) {
        let query = self.requests.remove(0);
        self.verdicts.retain(|it| it.0.token != query.token);
        if self.verdicts.len() == REQUESTS_MAX {
            self.verdicts.drain(..1);
        }
        self.verdicts.extend(verdict.map(|verdict| (query, verdict)));
    }
}

fn blocking(socket: TcpStream) -> io::Result<TcpStream> {
    socket.set_nonblocking(false)?;
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(EXCHANGE_MAX))?;
    socket.set_write_timeout(Some(EXCHANGE_MAX))?;
    Ok(socket)
}

/// Reads once, within the limits of an exchange that has started at `begin`.
fn receive(stream: &mut Stream<TcpStream>, out: &mut Vec<u8>, begin: Instant) -> io::Result<()> {
    let silent = || io::Error::other("no response");
    if begin.elapsed() > EXCHANGE_MAX || out.len() > LINE_BYTES_MAX {
        return Err(silent());
    }
    match stream.receive(&mut [0; 4_096], out) {
        Ok(0) => {
            Err(io::Error::other("it closed the connection: compare its TLS and member options"))
        }
        Ok(_) => Ok(()),
        Err(error) if error.kind() == ErrorKind::Interrupted => Ok(()),
        Err(error) if error.kind() == ErrorKind::WouldBlock => Err(silent()),
        Err(error) => Err(error),
    }
}
