//! The state machine of an outgoing link: dial, handshake, messages.
//!
//! | state | ends when | then |
//! |---|---|---|
//! | down | the backoff is over, and a host name is resolved | connecting |
//! | connecting | the socket is connected | greeting |
//! | greeting | the peer accepts the handshake | up |
//! | any | the peer has left | closed, until it is connected again |
//! | any but down | the socket fails, the peer rejects this node, or the handshake times out | down, with a longer backoff |
//!
//! A new link is *opening* until it is up or has failed. Messages are buffered meanwhile, because
//! the other direction may already deliver requests. Two nodes that meet for the first time defer
//! the handshake until they have stored each other's storage ID, which is not a failure.

use std::io::{self, ErrorKind, Write};
use std::mem;
use std::time::{Duration, Instant};

use mio::net::TcpStream;
use mio::{Interest, Registry};
use serde::de::DeserializeOwned;
use transport::{FrameError, NodeId};

use super::Identity;
use super::address::{Address, Target};
use super::epochs::Mark;
use super::hello::{
    Answer, FRAMING, Hello, Known, Reply, Seen, VERSION, VERSION_MIN, VERSION_WITH_CLAIMS,
    VERSION_WITH_RULES,
};
use super::parcels;
use super::queue::Queue;
use super::reader::Reader;
use crate::Stream;
use crate::tls::notice_silence;

/// An answer has a tenth of it.
const HEARD_BYTES_MAX: usize = 4_096;
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);
const HANDSHAKE_MAX: Duration = Duration::from_secs(3);
const LOOKUP_POLL: Duration = Duration::from_millis(2);
const PULSE_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Link {
    pub(super) peer: NodeId,
    pub(super) target: Target,
    pub(super) state: State,
    pub(super) queue: Queue,
    pub(super) is_writable: bool,
    /// When to dial, to give up on the handshake, or to send a pulse.
    pub(super) due: Instant,
    pause: Duration,
    /// The version of the next handshake.
    pub(super) version: u32,
    /// The newest record that the peer was known to have had when the last handshake began.
    mark: Mark,
    /// The newest cluster version that the peer supports.
    pub(super) known: Known,
    /// The peer answers on this link, with this handshake, and these of its bytes have arrived.
    heard: Option<(Seen, Reader)>,
    /// Why it is down.
    pub(super) reason: String,
    /// Whether the peer has answered, or could not be reached.
    pub(super) is_tried: bool,
    /// While it has neither been up nor failed: how many messages wait, in the form of `VERSION`.
    opening: Option<u64>,
    /// The messages that have waited in vain.
    pub(super) dropped: u64,
}

pub(super) enum State {
    Closed,
    Down,
    Connecting(TcpStream),
    /// The handshake of TLS is a part of it.
    Greeting(Stream, Vec<u8>),
    Up(Stream),
}

impl Link {
    /// A link that is dialled at the next opportunity.
    pub(super) fn new(peer: NodeId, address: Address) -> Self {
        Self {
            peer,
            target: Target::new(address),
            state: State::Down,
            queue: Queue::default(),
            is_writable: false,
            due: Instant::now(),
            pause: PAUSE_MIN,
            version: VERSION,
            mark: Mark::default(),
            known: Known(0),
            heard: None,
            reason: "not connected yet".into(),
            is_tried: false,
            opening: Some(0),
            dropped: 0,
        }
    }

    pub(super) const fn is_up(&self) -> bool {
        matches!(self.state, State::Up(_))
    }

    /// Whether its first handshake is still under way.
    pub(super) const fn is_opening(&self) -> bool {
        self.opening.is_some()
    }

    /// Where to append a message. `None`: the link has failed, or there is no room.
    pub(super) fn place(&mut self, is_bulk: bool, bytes_max: usize) -> Option<&mut Vec<u8>> {
        if !self.is_up() && self.opening.is_none() {
            return None;
        }
        let place = self.queue.place(is_bulk, bytes_max)?;
        self.opening = self.opening.map(|messages| messages + 1);
        Some(place)
    }

    /// Whether bytes wait for the socket.
    pub(super) fn has_unsent(&self) -> bool {
        !self.queue.is_empty() || matches!(&self.state, State::Up(stream) if stream.has_unsent())
    }

    pub(super) const fn is_closed(&self) -> bool {
        matches!(self.state, State::Closed)
    }

    pub(super) fn dial(&mut self, registry: &Registry, token: mio::Token, now: Instant) {
        let address = match self.target.poll() {
            Ok(Some(address)) => address,
            Ok(None) => return self.due = now + LOOKUP_POLL,
            Err(error) => return self.fail(error.to_string()),
        };
        let interest = Interest::READABLE | Interest::WRITABLE;
        let dialled = TcpStream::connect(address).and_then(|mut stream| {
            registry.register(&mut stream, token, interest)?;
            Ok(stream)
        });
        match dialled {
            Ok(stream) => {
                self.state = State::Connecting(stream);
                self.is_writable = false;
                self.due = now + HANDSHAKE_MAX;
            }
            Err(error) => self.fail(error.to_string()),
        }
    }

    /// Returns the peer's response if it has rejected this node, which closes the connection.
    pub(super) fn advance(
        &mut self,
        event: &mio::event::Event,
        identity: &Identity,
    ) -> io::Result<Option<Answer>> {
        match mem::replace(&mut self.state, State::Down) {
            idle @ (State::Down | State::Closed) => self.state = idle,
            State::Connecting(stream) => {
                if let Some(error) = stream.take_error()? {
                    return Err(error);
                }
                match stream.peer_addr() {
                    Err(error) if error.kind() == ErrorKind::NotConnected => {
                        self.state = State::Connecting(stream);
                        return Ok(None);
                    }
                    connected => connected?,
                };
                stream.set_nodelay(true)?;
                notice_silence(&stream, SILENCE_MAX)?;
                let mut hello = Vec::new();
                let first = Hello::new(self.version, identity, self.peer);
                FRAMING.encode(&first, &mut hello).map_err(io::Error::other)?;
                let lives = identity.lives();
                self.mark = lives.mark(self.peer);
                if first.is_introduced() {
                    FRAMING.encode(&lives.own(), &mut hello).map_err(io::Error::other)?;
                }
                if first.has_reply() {
                    FRAMING.encode(&Known(identity.known), &mut hello).map_err(io::Error::other)?;
                }
                Seen::write(self.version, &lives, self.peer, &mut hello)
                    .map_err(io::Error::other)?;
                drop(lives);
                let host = self.target.host();
                let mut stream = Stream::connect_peer(stream, identity.tls.as_ref(), &host)?;
                // The buffer of a new socket has room for it.
                stream.write_all(&hello)?;
                self.state = State::Greeting(stream, Vec::new());
            }
            State::Greeting(mut stream, mut answer) => {
                // A peer that rejects this node says why before it closes the connection.
                let received = receive(&mut stream, &mut answer);
                match answer_in(&answer, self.version) {
                    Ok((Answer::Welcome, reply)) => {
                        if !self.welcome(reply, &mut stream, identity)? {
                            return Ok(None);
                        }
                        self.state = State::Up(stream);
                        self.due = Instant::now();
                        self.is_tried = true;
                        self.opening = None;
                        self.target.keep();
                        self.pause = PAUSE_MIN;
                        self.reason.clear();
                    }
                    Ok((refusal, _)) => {
                        let refusal = identity.lives().rejected(refusal, self.peer, self.version);
                        return Ok(Some(refusal));
                    }
                    Err(FrameError::Truncated { .. }) => {
                        received?;
                        self.state = State::Greeting(stream, answer);
                    }
                    Err(error) => return Err(io::Error::other(error)),
                }
            }
            State::Up(mut stream) if self.heard.is_some() => {
                stream.on_event(event);
                self.state = State::Up(stream);
            }
            State::Up(mut stream) => {
                // Nothing is sent this way any more but the end of the connection.
                let mut none = Vec::new();
                receive(&mut stream, &mut none)?;
                if !none.is_empty() {
                    return Err(closed());
                }
                self.state = State::Up(stream);
            }
        }
        Ok(None)
    }

    /// The peer agrees. One that wants to answer on this link is judged as if it had dialled. `false`: this node has put it off.
    fn welcome(
        &mut self,
        reply: Option<Replied>,
        stream: &mut Stream,
        identity: &Identity,
    ) -> io::Result<bool> {
        let mut lives = identity.lives();
        let needed = lives.rules().begun;
        let (reply, seen) =
            reply.map_or((None, Seen::default()), |(reply, seen)| (Some(reply), seen));
        self.known = reply.as_ref().map_or(Known(0), |reply| reply.known);
        if self.known.0 < needed {
            self.pause = PAUSE_MAX;
            return Err(io::Error::other(ignorant(needed)));
        }
        if reply.is_none_or(|reply| reply.introduction.is_none()) {
            // The peer hears of a conflict when it dials. This node must know now: it may be the one that has to exit.
            if self.version == VERSION
                && let Some(answer) = lives.contradiction(self.peer, &seen, self.mark)
            {
                if answer == Answer::Later {
                    self.put_off("an earlier process of that node is still linked".into());
                    return Ok(false);
                }
                self.pause = PAUSE_MAX;
                let reason = if answer == Answer::Foreign { answer } else { Answer::Apart };
                return Err(io::Error::other(reason.to_string()));
            }
            lives.met(self.peer, seen.claim.as_ref());
            return Ok(true);
        }
        let answer = lives.meet_again(self.peer, &seen, self.mark);
        drop(lives);
        let mut bytes = Vec::new();
        FRAMING.encode(&answer, &mut bytes).map_err(io::Error::other)?;
        // The buffer of the socket is nearly empty.
        stream.write_all(&bytes)?;
        if answer == Answer::Welcome {
            self.heard = Some((seen, Reader::default()));
            return Ok(true);
        }
        if answer == Answer::Later {
            self.put_off("this node stores the identity of the peer first".into());
            return Ok(false);
        }
        let refusal = answer.refusal(self.peer, identity.node);
        self.pause = if refusal.is_none() { PAUSE_MIN } else { PAUSE_MAX };
        let reason = refusal.map_or_else(|| answer.to_string(), |refusal| refusal.to_string());
        Err(io::Error::other(reason))
    }

    /// The next message of a peer that answers on this link.
    pub(super) fn hear<M: DeserializeOwned>(
        &mut self,
        identity: &Identity,
        scratch: &mut [u8],
    ) -> io::Result<Option<M>> {
        let (State::Up(stream), Some((seen, heard))) = (&mut self.state, &mut self.heard) else {
            return Ok(None);
        };
        loop {
            let message = parcels::next(heard, identity, self.version, (self.peer, seen))?;
            if message.is_some() || !stream.is_readable() {
                return Ok(message);
            }
            heard.read(stream, scratch).map_err(|error| match error.kind() {
                ErrorKind::UnexpectedEof => closed(),
                _ => error,
            })?;
        }
    }

    /// Reads the answers of such a peer without taking them, until `bytes_max` bytes wait.
    pub(super) fn read_ahead(&mut self, scratch: &mut [u8], bytes_max: usize) {
        if let (State::Up(stream), Some((_, heard))) = (&mut self.state, &mut self.heard) {
            heard.read_ahead(stream, scratch, bytes_max);
        }
    }

    /// Sends this node's view of the cluster, once a second.
    pub(super) fn beat(&mut self, identity: &Identity, now: Instant) {
        if self.is_up() && self.due <= now {
            self.due = now + PULSE_INTERVAL;
            if self.version >= VERSION_WITH_CLAIMS
                && let Some(place) = self.queue.place(false, usize::MAX)
            {
                parcels::encode_pulse(identity, self.version, self.peer, place);
            }
        }
    }

    /// Dials again at once if the next handshake can succeed, and rarely otherwise. Once a cluster
    /// version is in force, a link version that cannot report one is useless.
    pub(super) fn refused(&mut self, answer: &Answer, needed: u32) {
        if matches!(answer, Answer::Later | Answer::AskEpoch { .. }) {
            return self.put_off(answer.to_string());
        }
        let least = if needed == 0 { VERSION_MIN } else { VERSION_WITH_RULES };
        let older = match answer {
            Answer::OtherVersion { version } => {
                Some(*version).filter(|version| (least..self.version).contains(version))
            }
            _ => None,
        };
        if older.is_some_and(|version| version >= VERSION_WITH_CLAIMS) {
            // These versions encode messages alike, so those that wait can still be sent.
            self.put_off(answer.to_string());
        } else {
            self.pause = if older.is_some() { PAUSE_MIN } else { PAUSE_MAX };
            self.fail(answer.to_string());
        }
        self.version = older.unwrap_or(VERSION);
    }

    /// Ends a handshake that the next one will complete. The link is dialled again soon, and stays opening.
    fn put_off(&mut self, reason: String) {
        let kept = (mem::take(&mut self.queue), self.opening.take());
        self.pause = PAUSE_MIN;
        self.fail(reason);
        (self.queue, self.opening) = kept;
    }

    pub(super) fn write(&mut self) {
        let State::Up(stream) = &mut self.state else {
            return;
        };
        match self.queue.write_to(stream) {
            Ok(is_writable) => self.is_writable = is_writable,
            Err(error) => self.fail(error.to_string()),
        }
    }

    pub(super) fn fail(&mut self, reason: String) {
        self.state = State::Down;
        // The peer may be upgraded meanwhile.
        self.version = VERSION;
        self.queue = Queue::default();
        self.dropped += self.opening.take().unwrap_or(0);
        self.heard = None;
        self.is_tried = true;
        self.reason = reason;
        self.due = Instant::now() + self.pause;
        self.pause = (self.pause * 2).min(PAUSE_MAX);
    }
}

/// The answer of a peer to a greeting of this version, once it is whole.
fn answer_in(bytes: &[u8], version: u32) -> Result<(Answer, Option<Replied>), FrameError> {
    let (answer, rest) = FRAMING.decode_first(bytes)?;
    if answer != Answer::Welcome || version < VERSION_WITH_RULES {
        return FRAMING.decode(bytes).map(|answer| (answer, None));
    }
    let (reply, rest) = FRAMING.decode_first::<Reply>(rest)?;
    match Seen::read(version, reply.introduction, rest)? {
        (seen, []) => Ok((answer, Some((reply, seen)))),
        (_, rest) => Err(FrameError::TrailingBytes { count: rest.len() }),
    }
}

type Replied = (Reply, Seen);

pub(super) fn ignorant(needed: u32) -> String {
    format!("it does not support cluster version {needed}")
}

/// Takes everything that has arrived. A peer says no more this way than an answer to the greeting.
fn receive(stream: &mut Stream, out: &mut Vec<u8>) -> io::Result<()> {
    while out.len() <= HEARD_BYTES_MAX {
        match stream.receive(&mut [0; 4_096], out) {
            Ok(0) => return Err(closed()),
            Ok(_) => {}
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Err(io::Error::other("it sends more than an answer"))
}

fn closed() -> io::Error {
    io::Error::other("it closed the connection")
}

/// How long a silent network may keep a link. Raft says something several times a second.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(5);

pub(super) fn is_transient(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}
