//! Outgoing links, and their bounded send buffers.
//!
//! A link accepts messages only while it is up, or opening for the first time. A conflicting peer
//! can make this node exit: see `conflicts`.
//!
//! A peer without an address for this node responds on this node's link. In the opposite case,
//! `inbox` sends the messages for the peer.

use std::mem;
use std::net::SocketAddr;
use std::time::Instant;

use mio::Registry;
use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::{FrameError, NodeId, Rules};

use super::address::{Address, Target};
use super::hello::{Answer, VERSION_WITH_CLAIMS};
use super::link::{Link, State, ignorant};
use super::parcels;
use super::queue::Queue;
use super::reader::CHUNK_BYTES;
use super::{Identity, OUTBOX};
use crate::{Error, Notice};

pub(crate) struct Outbox {
    registry: Registry,
    identity: Identity,
    bytes_max: usize,
    links: Vec<Link>,
    /// For peers without a link.
    answers: Vec<Waiting>,
    /// The link whose messages are taken next.
    next: usize,
    scratch: Vec<u8>,
    dropped: u64,
    refusal: Option<Error>,
    /// For the embedding program; the loop takes them in each round.
    pub(crate) notices: Vec<Notice>,
}

/// Messages for a peer that this node does not dial.
struct Waiting {
    peer: NodeId,
    queue: Queue,
    /// How many came since a connection was there for them.
    messages: u64,
    /// The connection that has sent some of them.
    connection: Option<u64>,
}

/// A link as the operator sees it.
pub(crate) struct LinkState {
    pub(crate) peer: NodeId,
    pub(crate) address: SocketAddr,
    pub(crate) name: Option<String>,
    pub(crate) is_up: bool,
    pub(crate) waiting_bytes: usize,
    pub(crate) reason: String,
    pub(crate) clock_ahead_ms: Option<i64>,
}

impl Outbox {
    pub(crate) fn new(registry: Registry, identity: Identity, bytes_max: usize) -> Self {
        Self {
            registry,
            identity,
            bytes_max,
            links: Vec::new(),
            answers: Vec::new(),
            next: 0,
            scratch: vec![0; CHUNK_BYTES],
            dropped: 0,
            refusal: None,
            notices: Vec::new(),
        }
    }

    /// How this node introduces itself.
    pub(crate) const fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Persists the cluster versions, and closes links to peers that do not support the one in
    /// force.
    pub(crate) fn raise(&mut self, rules: Rules) -> Result<(), Error> {
        self.identity.lives().raise(rules, self.identity.known)?;
        let needed = self.identity.lives().rules().begun;
        for link in self.links.iter_mut().filter(|link| link.is_up() && link.known.0 < needed) {
            link.fail(ignorant(needed));
        }
        Ok(())
    }

    /// Why the node must exit, if a peer has rejected it permanently.
    pub(crate) const fn refusal(&mut self) -> Option<Error> {
        self.refusal.take()
    }

    /// Adds a peer, or gives it another address.
    pub(crate) fn connect(&mut self, peer: NodeId, address: Address) {
        self.identity.lives().dial(peer, true);
        self.answers.retain(|waiting| waiting.peer != peer);
        let known = self.links.iter_mut().find(|link| link.peer == peer);
        match known {
            Some(link) if link.target.address == address && !link.is_closed() => {}
            Some(link) => {
                link.target = Target::new(address);
                link.fail("its address has changed".into());
                link.due = Instant::now();
            }
            None => self.links.push(Link::new(peer, address)),
        }
    }

    /// Closes the link to a peer that has left. One that was given up is dialled on: it must hear of it.
    pub(crate) fn disconnect(&mut self, peer: NodeId) {
        let mut lives = self.identity.lives();
        if lives.is_given_up(peer) {
            return;
        }
        lives.dial(peer, false);
        drop(lives);
        if let Some(link) = self.links.iter_mut().find(|link| link.peer == peer) {
            link.fail("the peer has left".into());
            link.state = State::Closed;
        }
    }

    /// Queues a message. Drops it when the link has failed or its buffer is full, as a network may.
    ///
    /// # Errors
    ///
    /// The message cannot be encoded, or is longer than the limit.
    pub(crate) fn send<M: Serialize>(
        &mut self,
        peer: NodeId,
        message: &M,
        is_bulk: bool,
    ) -> Result<(), FrameError> {
        let link = self.links.iter_mut().find(|link| link.peer == peer && !link.is_closed());
        let (version, place) = match link {
            Some(link) => (link.version, link.place(is_bulk, self.bytes_max)),
            None => {
                let version = self.identity.lives().answers_in(peer);
                let waiting = waiting(&mut self.answers, peer);
                (version, waiting.queue.place(is_bulk, self.bytes_max))
            }
        };
        let Some(place) = place else {
            self.dropped += 1;
            return Ok(());
        };
        let encoded = parcels::encode(&self.identity, version, message, place);
        if encoded.is_err() {
            self.dropped += 1;
        }
        encoded
    }

    /// Offers the messages for each peer without a link to `send`, together with the connection that has sent earlier ones.
    /// It returns the connection that sends them now. Without one they are dropped.
    pub(super) fn send_answers(
        &mut self,
        mut send: impl FnMut(NodeId, &mut Queue, Option<u64>) -> Option<u64>,
    ) {
        let dropped = &mut self.dropped;
        self.answers.retain_mut(|waiting| {
            waiting.connection = send(waiting.peer, &mut waiting.queue, waiting.connection);
            let messages = mem::take(&mut waiting.messages);
            if waiting.connection.is_none() {
                *dropped += messages;
            }
            waiting.connection.is_some()
        });
    }

    /// The next message that a peer has sent on a link of this node.
    pub(crate) fn next_answer<M: DeserializeOwned>(&mut self) -> Option<(NodeId, M)> {
        let count = self.links.len();
        for at in (0..count).map(|step| (self.next + step) % count) {
            let link = &mut self.links[at];
            match link.hear(&self.identity, &mut self.scratch) {
                Ok(None) => {}
                Ok(Some(message)) => {
                    self.next = at + 1;
                    return Some((link.peer, message));
                }
                Err(error) => {
                    self.notices.extend(parcels::undecodable(link.peer, &error));
                    link.fail(error.to_string());
                }
            }
        }
        None
    }

    /// Reads such messages without taking them, until `bytes_max` bytes of each peer wait.
    pub(crate) fn read_ahead(&mut self, bytes_max: usize) {
        self.links.iter_mut().for_each(|link| link.read_ahead(&mut self.scratch, bytes_max));
    }

    /// Writes what waits, and dials what is due.
    pub(crate) fn flush(&mut self, now: Instant) {
        self.identity.lives().tick(now);
        for (at, link) in self.links.iter_mut().enumerate() {
            link.beat(&self.identity, now);
            if link.is_writable && link.has_unsent() {
                link.write();
            }
            if !matches!(link.state, State::Up(_) | State::Closed) && link.due <= now {
                if matches!(link.state, State::Down) {
                    link.dial(&self.registry, mio::Token(OUTBOX + at), now);
                } else {
                    link.fail("the handshake takes too long".into());
                }
            }
        }
    }

    /// When `flush` has something to do, if nothing happens before.
    pub(crate) fn due(&self) -> Option<Instant> {
        let waiting = self.links.iter();
        let waiting = waiting.filter(|link| !link.is_closed());
        waiting.map(|link| link.due).min()
    }

    /// Which members a new node has not met, and which peers a rescued one has not tried to reach. Its process begins without
    /// these after some `patience`.
    pub(crate) fn awaited(&self, has_patience: bool) -> Vec<NodeId> {
        let lives = self.identity.lives();
        let mut awaited = lives.awaited();
        if self.identity.bootstrap.is_some() {
            // The bootstrap has heard all initial members, and one may be lost since.
            awaited.clear();
        }
        if has_patience {
            let untried = self.links.iter().filter(|link| !link.is_tried && !link.is_closed());
            awaited.extend(untried.map(|link| link.peer).filter(|&peer| lives.is_given_up(peer)));
            // A node that joined late may have no address here. It dials this one.
            let has_link = |&peer: &NodeId| self.links.iter().any(|link| link.peer == peer);
            awaited.extend(lives.lost().filter(|peer| !has_link(peer)));
        }
        awaited
    }

    /// Whether the first handshake is under way with a peer of which this node knows records.
    pub(crate) fn is_checking_peers(&self) -> bool {
        let lives = self.identity.lives();
        self.links.iter().any(|link| link.is_opening() && lives.mark(link.peer).token > 0)
    }

    /// Whether the event belongs to a link of this outbox; then it is handled.
    pub(crate) fn on_event(&mut self, event: &mio::event::Event) -> bool {
        let at = event.token().0.wrapping_sub(OUTBOX);
        let Some(link) = self.links.get_mut(at) else {
            return false;
        };
        link.is_writable |= event.is_writable();
        match link.advance(event, &self.identity) {
            Ok(None) => {}
            Ok(Some(answer)) => {
                let mut lives = self.identity.lives();
                if let Answer::AskEpoch { token } = answer {
                    lives.ask(link.peer, token);
                }
                // A peer of an earlier release rejects this node without considering who has a
                // quorum.
                let may_end = link.version >= VERSION_WITH_CLAIMS || !lives.has_majority();
                let refusal = lives.refusal(&answer, link.peer).filter(|_| may_end);
                link.refused(&answer, lives.rules().begun);
                self.refusal = self.refusal.take().or(refusal);
            }
            Err(error) => link.fail(error.to_string()),
        }
        true
    }

    /// Messages that were not sent.
    pub(crate) fn dropped(&self) -> u64 {
        self.dropped + self.links.iter().map(|link| link.dropped).sum::<u64>()
    }

    pub(crate) fn states(&self) -> Vec<LinkState> {
        let lives = self.identity.lives();
        let state = |link: &Link| LinkState {
            peer: link.peer,
            address: link.target.resolved,
            name: link.target.name().map(str::to_owned),
            is_up: link.is_up(),
            waiting_bytes: link.queue.len(),
            reason: link.reason.clone(),
            clock_ahead_ms: lives.clock_ahead_ms(link.peer),
        };
        let is_wanted = |link: &&Link| !link.is_closed() && !lives.is_given_up(link.peer);
        let links = self.links.iter().filter(is_wanted);
        links.map(state).collect()
    }
}

/// Where the next message for a peer without a link waits.
fn waiting(answers: &mut Vec<Waiting>, peer: NodeId) -> &mut Waiting {
    let known = answers.iter().position(|waiting| waiting.peer == peer);
    let at = known.unwrap_or(answers.len());
    if known.is_none() {
        let queue = Queue::default();
        answers.push(Waiting { peer, queue, messages: 0, connection: None });
    }
    let waiting = &mut answers[at];
    waiting.messages += 1;
    waiting
}
