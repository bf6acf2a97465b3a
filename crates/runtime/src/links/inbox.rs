//! Incoming connections: handshakes, and reading messages.
//!
//! | a connection | receives | is closed when |
//! |---|---|---|
//! | in the handshake | the frames of `hello` | the peer times out, or is rejected |
//! | open | messages | the peer closes it, or sends malformed data |
//! | open, and this node does not dial the peer | the peer's `Answer`, then messages | the same, or the peer rejects this node |
//!
//! This node also sends on a connection of the last kind.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Write};
use std::time::{Duration, Instant};

use mio::net::TcpListener;
use mio::{Interest, Registry, Token};
use serde::de::DeserializeOwned;
use transport::{FrameError, NodeId};

use super::hello::{Answer, FRAMING, Hello, Known, Reply, Seen};
use super::link::{SILENCE_MAX, is_transient};
use super::outbox::{LinkState, Outbox};
use super::parcels;
use super::queue::Queue;
use super::reader::{CHUNK_BYTES, Reader};
use super::{INBOX, Identity, LISTENER};
use crate::tls::notice_silence;
use crate::{Error, Notice, Stream};

/// A peer has one connection, and perhaps an old one that has not ended yet.
const CONNECTIONS_MAX: usize = 256;
const HANDSHAKE_MAX: Duration = Duration::from_secs(3);

pub(crate) struct Inbox {
    registry: Registry,
    listener: TcpListener,
    identity: Identity,
    connections: Vec<Option<Connection>>,
    /// How many were accepted.
    accepted: u64,
    /// Where bytes arrive, so that buffers need not be filled with zeros first.
    scratch: Vec<u8>,
    /// Where the search for the next message begins, so that no peer is always the last.
    first: usize,
    refused: u64,
    /// Why the node must end.
    refusal: Option<Error>,
    /// For the embedding program; the loop takes them in each round.
    pub(crate) notices: Vec<Notice>,
}

struct Connection {
    stream: Stream,
    reader: Reader,
    /// The peer, once it has said so.
    peer: Option<Peer>,
    is_writable: bool,
    since: Instant,
    number: u64,
}

/// The other end of an open connection.
struct Peer {
    id: NodeId,
    version: u32,
    known: Known,
    answers: Answers,
    seen: Seen,
}

/// Whether this node sends on a connection that it has not dialled.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Answers {
    /// It dials the peer.
    No,
    /// The peer speaks an older version, and would not listen.
    Unheard,
    /// The peer has not judged this node yet.
    Asked,
    Yes,
}

impl Inbox {
    pub(crate) fn new(
        registry: Registry,
        mut listener: TcpListener,
        identity: Identity,
    ) -> io::Result<Self> {
        // Peers come together, and one that finds the queue full tries again after a second.
        socket2::SockRef::from(&listener).listen(i32::MAX)?;
        registry.register(&mut listener, LISTENER, Interest::READABLE)?;
        Ok(Self {
            registry,
            listener,
            identity,
            connections: Vec::new(),
            accepted: 0,
            scratch: vec![0; CHUNK_BYTES],
            first: 0,
            refused: 0,
            refusal: None,
            notices: Vec::new(),
        })
    }

    pub(crate) fn on_event(&mut self, event: &mio::event::Event) {
        if event.token() == LISTENER {
            return self.accept();
        }
        let at = event.token().0.wrapping_sub(INBOX);
        if let Some(Some(connection)) = self.connections.get_mut(at) {
            connection.stream.on_event(event);
            connection.is_writable |= event.is_writable();
        }
    }

    /// The next message; connections take turns. With `takes` false it only answers handshakes, and messages stay where they are.
    pub(crate) fn next_message<M: DeserializeOwned>(&mut self, takes: bool) -> Option<(NodeId, M)> {
        let count = self.connections.len();
        for at in (0..count).map(|step| (self.first + step) % count) {
            let Some(connection) = &mut self.connections[at] else {
                continue;
            };
            let reason = match connection.receive(&self.identity, &mut self.scratch, takes) {
                Ok(None) => continue,
                Ok(message) => {
                    self.first = at + 1;
                    return message;
                }
                Err(reason) => reason,
            };
            let refusal = reason.get_ref().and_then(|error| error.downcast_ref::<Error>());
            self.refusal = self.refusal.take().or_else(|| refusal.cloned());
            let peer = connection.peer.as_ref();
            self.notices.extend(peer.and_then(|peer| parcels::undecodable(peer.id, &reason)));
            if reason.kind() == ErrorKind::Unsupported {
                connection.answer_plain();
            }
            let is_stranger =
                matches!(reason.kind(), ErrorKind::InvalidData | ErrorKind::Unsupported);
            self.refused += u64::from(is_stranger);
            self.connections[at] = None;
        }
        None
    }

    /// Reads from each peer without taking messages, until `bytes_max` of its bytes wait.
    pub(crate) fn read_ahead(&mut self, bytes_max: usize) {
        for connection in self.connections.iter_mut().flatten().filter(|it| it.peer.is_some()) {
            connection.reader.read_ahead(&mut connection.stream, &mut self.scratch, bytes_max);
        }
    }

    /// Closes connections of peers that do not support the cluster version in force, and collects the warnings of handshakes.
    pub(crate) fn close_ignorant(&mut self) {
        let mut lives = self.identity.lives();
        let needed = lives.rules().begun;
        self.notices.extend(lives.take_warning().map(Notice::Warning));
        drop(lives);
        for place in &mut self.connections {
            let peer = place.as_ref().and_then(|connection| connection.peer.as_ref());
            if peer.is_some_and(|peer| peer.known.0 < needed) {
                *place = None;
            }
        }
    }

    /// Sends what waits for peers that this node does not dial.
    pub(crate) fn send_answers(&mut self, outbox: &mut Outbox) {
        outbox.send_answers(|peer, queue, last| {
            let answers = |connection: &&mut Connection| {
                let other = connection.peer.as_ref();
                other.is_some_and(|other| other.id == peer && other.answers == Answers::Yes)
            };
            let connections = self.connections.iter_mut().flatten().filter(answers);
            let connection = connections.max_by_key(|connection| connection.number)?;
            if last.is_some_and(|last| last != connection.number) {
                // A part of a frame may be on the connection before.
                *queue = Queue::default();
            }
            if connection.is_writable && (!queue.is_empty() || connection.stream.has_unsent()) {
                // A connection that fails is noticed when it is read.
                connection.is_writable = queue.write_to(&mut connection.stream).unwrap_or(false);
            }
            Some(connection.number)
        });
    }

    /// The newest connection of each peer that this node does not dial.
    pub(crate) fn states(&self) -> Vec<LinkState> {
        let lives = self.identity.lives();
        let mut newest = BTreeMap::new();
        for connection in self.connections.iter().flatten() {
            if let Some(peer) = &connection.peer
                && peer.answers != Answers::No
                && !lives.is_dialled(peer.id)
            {
                let known = newest.entry(peer.id).or_insert((connection, peer));
                if known.0.number < connection.number {
                    *known = (connection, peer);
                }
            }
        }
        let state = |(connection, peer): (&Connection, &Peer)| {
            let reason = match peer.answers {
                Answers::Asked => "it has not accepted this node yet",
                _ => {
                    "it speaks version 2 of the links and hears no answers: this node needs its address"
                }
            };
            Some(LinkState {
                peer: peer.id,
                address: connection.stream.socket().peer_addr().ok()?,
                name: None,
                is_up: peer.answers == Answers::Yes,
                waiting_bytes: 0,
                reason: reason.into(),
                clock_ahead_ms: lives.clock_ahead_ms(peer.id),
            })
        };
        newest.into_values().filter_map(state).collect()
    }

    /// Why the node must exit, if a peer has rejected it permanently.
    pub(crate) const fn refusal(&mut self) -> Option<Error> {
        self.refusal.take()
    }

    /// Connections that broke the format of messages, or had no certificate.
    pub(crate) const fn refused(&self) -> u64 {
        self.refused
    }

    fn accept(&mut self) {
        loop {
            let mut stream = match self.listener.accept() {
                Ok((stream, _)) => stream,
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                // A connection that ended before it was accepted is no fault of the listener.
                Err(error) if error.kind() == ErrorKind::ConnectionAborted => continue,
                Err(_) => return,
            };
            let Some(at) = self.slot() else {
                continue;
            };
            let token = Token(INBOX + at);
            let interest = Interest::READABLE | Interest::WRITABLE;
            let registered = self.registry.register(&mut stream, token, interest);
            let registered = registered.and_then(|()| notice_silence(&stream, SILENCE_MAX));
            let stream = Stream::accept_peer(stream, self.identity.tls.as_ref());
            if let (Ok(()), Ok(stream)) = (registered, stream) {
                self.accepted += 1;
                self.connections[at] = Some(Connection {
                    stream,
                    reader: Reader::default(),
                    peer: None,
                    is_writable: true,
                    since: Instant::now(),
                    number: self.accepted,
                });
            }
        }
    }

    /// A free place. Connections that never said who they are make room.
    fn slot(&mut self) -> Option<usize> {
        let is_free = |connection: &Option<Connection>| {
            connection.as_ref().is_none_or(|connection| {
                connection.peer.is_none() && connection.since.elapsed() > HANDSHAKE_MAX
            })
        };
        if let Some(at) = self.connections.iter().position(is_free) {
            return Some(at);
        }
        if self.connections.len() == CONNECTIONS_MAX {
            return None;
        }
        self.connections.push(None);
        Some(self.connections.len() - 1)
    }
}

impl Connection {
    /// An error ends the connection.
    fn receive<M: DeserializeOwned>(
        &mut self,
        identity: &Identity,
        scratch: &mut [u8],
        takes: bool,
    ) -> io::Result<Option<(NodeId, M)>> {
        loop {
            self.hear_judgement(identity)?;
            if let Some(peer) = self.peer.as_ref().filter(|peer| peer.answers != Answers::Asked) {
                if !takes {
                    return Ok(None);
                }
                let sender = (peer.id, &peer.seen);
                if let Some(message) =
                    parcels::next(&mut self.reader, identity, peer.version, sender)?
                {
                    return Ok(Some((peer.id, message)));
                }
            }
            if !self.stream.is_readable() {
                return Ok(None);
            }
            self.reader.read(&mut self.stream, scratch)?;
            if self.peer.is_none() {
                self.greet(identity)?;
            }
        }
    }

    fn greet(&mut self, identity: &Identity) -> io::Result<()> {
        if let Some(bootstrap) = &identity.bootstrap {
            let query =
                self.reader.take(|bytes| Ok((bootstrap.respond(bytes, &mut self.stream), bytes)));
            if query.map_err(invalid)?.transpose()? == Some(true) {
                return Ok(());
            }
        }
        let Some((hello, known, seen)) = self.reader.take(greeting).map_err(invalid)? else {
            return Ok(());
        };
        // A node that was paused finds stale handshakes, with older tokens, of nodes that have
        // dialled again since.
        match self.stream.socket().peek(&mut [0]) {
            Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
            Err(error) if !is_transient(&error) => return Err(error),
            _ => {}
        }
        let id = hello.source;
        let mut answer = hello.answer(identity, known);
        let mut lives = identity.lives();
        if answer == Answer::Welcome {
            lives.ask(id, seen.asks);
            answer = lives.meet(id, &seen).heard_by(&hello);
        }
        let mut bytes = Vec::new();
        FRAMING.encode(&answer, &mut bytes).map_err(invalid)?;
        let answers = match (lives.is_dialled(id), hello.has_reply()) {
            (true, _) => Answers::No,
            (false, true) => Answers::Asked,
            (false, false) => Answers::Unheard,
        };
        if answer == Answer::Welcome && hello.has_reply() {
            let introduction = (answers == Answers::Asked).then(|| lives.own());
            let reply = Reply { known: Known(identity.known), introduction };
            FRAMING.encode(&reply, &mut bytes).map_err(invalid)?;
            Seen::write(hello.version, &lives, id, &mut bytes).map_err(invalid)?;
        }
        drop(lives);
        self.stream.write_all(&bytes)?;
        if answer != Answer::Welcome {
            return Err(ErrorKind::PermissionDenied.into());
        }
        self.peer = Some(Peer { id, version: hello.version, known, answers, seen });
        Ok(())
    }

    /// The peer says whether it takes answers of this node.
    fn hear_judgement(&mut self, identity: &Identity) -> io::Result<()> {
        let Some(peer) = self.peer.as_mut().filter(|peer| peer.answers == Answers::Asked) else {
            return Ok(());
        };
        match self.reader.next(&FRAMING).map_err(invalid)? {
            None => Ok(()),
            Some(Answer::Welcome) => {
                peer.answers = Answers::Yes;
                identity.lives().hears_answers(peer.id, peer.version);
                Ok(())
            }
            Some(answer) => {
                let mut lives = identity.lives();
                let answer = lives.rejected(answer, peer.id, peer.version);
                Err(match lives.refusal(&answer, peer.id) {
                    Some(refusal) => io::Error::new(ErrorKind::PermissionDenied, refusal),
                    None => ErrorKind::PermissionDenied.into(),
                })
            }
        }
    }

    /// Tells a node without TLS why it is rejected.
    fn answer_plain(&mut self) {
        let mut bytes = Vec::new();
        if FRAMING.encode(&Answer::Encrypted, &mut bytes).is_ok() {
            let _ = self.stream.write_plain(&bytes);
        }
    }
}

type Greeting = (Hello, Known, Seen);

/// The frames of the dialling node, and the bytes after them.
fn greeting(bytes: &[u8]) -> Result<(Greeting, &[u8]), FrameError> {
    let (hello, rest) = FRAMING.decode_first::<Hello>(bytes)?;
    if !hello.is_introduced() {
        return Ok(((hello, Known(0), Seen::default()), rest));
    }
    let (introduction, rest) = FRAMING.decode_first(rest)?;
    let (known, rest) =
        if hello.has_reply() { FRAMING.decode_first(rest)? } else { (Known(0), rest) };
    let (seen, rest) = Seen::read(hello.version, Some(introduction), rest)?;
    Ok(((hello, known, seen), rest))
}

fn invalid(error: FrameError) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, error)
}
