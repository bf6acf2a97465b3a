//! Peer authentication: both ends of every connection prove the cluster's secret.
//!
//! | step | sender | frames | the receiver's state until then |
//! |---|---|---|---|
//! | 1 | the caller | [`Opening`], and its nonce | [`Stage::Opening`] |
//! | 2 | the listener | [`Challenge`], with its nonce | [`Stage::Challenge`] |
//! | 3 | the caller | [`Proof`]: a [`Request`], with a tag for each of its keys | [`Stage::Proof`] |
//! | 4 | the listener | [`Answer`]: its reply, with a tag | [`Stage::Answer`] |
//!
//! `secret` computes the tags. The request is the greeting of a link (`handshake`) or a query
//! (`discovery`), so authentication adds one round trip to either.
//!
//! # Invariants
//!
//! - **A payload is decoded only after its tag has been verified.** Until then, a connection
//!   changes nothing but a counter, and at most causes a warning.
//! - **The caller proves itself first.** An unproved caller gets a nonce or the link version, and
//!   no tag with which it could test guesses.
//! - **A tag covers its payload.** A greeting names its target. So an outsider at the address of a
//!   member cannot pass the greeting to another member, and then pose as either.
//! - **Unproved callers are bounded.** Each may send [`PROOF_BYTES_MAX`] bytes in its largest
//!   frame, within `HANDSHAKE_TIMEOUT`. At [`INBOUND_MAX`], the host with the most unproved
//!   connections loses its oldest. A proved connection is never displaced, and a host that has proved
//!   itself before keeps [`MEMBER_HANDSHAKES`].
//!
//! Later frames have no tag. Only TLS protects them from an attacker on the path, who can relay a
//! handshake to its true target. A tag therefore also covers the TLS session.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use transport::Warning;
use transport::codec::{Bincode, Codec, FrameError, Framing};

use super::connections::{HANDSHAKE_TIMEOUT, State};
use super::dialling::Retry;
use super::hello::{Greeting, frame, take, take_with};
use super::secret::{Key, Keys, Nonce, Nonces, Role, Tag};
use super::{Action, ConnectionId, Lifecycle};
use crate::bootstrap::text::{LINE_BYTES_MAX, QUERY};

/// The link version.
pub(super) const VERSION: u32 = 7;

/// Each peer has one connection, and possibly an old one that has not closed yet.
const INBOUND_MAX: usize = 256;
/// The handshakes of a host that has proved the secret before, which a flood does not displace.
const MEMBER_HANDSHAKES: usize = 8;
/// Large enough for a greeting or a query with names of the maximum length.
const PROOF_BYTES_MAX: u32 = 1_024;

const PROOF: Framing<Bincode> = Framing::new(Bincode, PROOF_BYTES_MAX);
const ANSWER: Framing<Bincode> = Framing::new(Bincode, LINE_BYTES_MAX);

const WRONG_SECRET: &str = "has another secret (password) or cluster name";
const TOO_OLD: &str = "runs a release before 0.2.0, which cannot link to this one: \
    stop all nodes, copy their data directories, and start the new release on all of them";

/// The step of the [module](self)'s table that a connection waits for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Stage {
    Opening { source: IpAddr },
    Challenge,
    Proof { source: IpAddr, nonces: Nonces },
    Answer { nonces: Nonces },
}

/// The means to answer a caller that has proved itself.
#[derive(Clone, Copy, Debug)]
pub(super) struct Caller {
    pub(super) connection: ConnectionId,
    key: Key,
    nonces: Nonces,
}

/// The first frame of a connection. Its layout is the same in every link version, so any two
/// releases can tell each other their versions.
#[derive(Default, Deserialize, Serialize)]
struct Opening {
    version: u32,
    reserved: (String, u32, u32, u32),
}

#[derive(Deserialize, Serialize)]
enum Challenge {
    Nonce(Nonce),
    /// The listener has this other link version. The variant has the same index in every version.
    OtherVersion(u32),
    /// The listener accepts only TLS. This is the only frame that it sends in plain text.
    Encrypted,
}

#[derive(Deserialize, Serialize)]
struct Proof {
    current: Tag,
    previous: Option<Tag>,
    /// An encoded [`Request`].
    payload: Vec<u8>,
}

#[derive(Deserialize, Serialize)]
enum Answer {
    /// The payload is an encoded `Reply` to a greeting, or the line of a report.
    Proved {
        tag: Tag,
        payload: Vec<u8>,
    },
    WrongSecret,
}

/// What a caller wants.
#[derive(Deserialize, Serialize)]
pub(super) enum Request {
    Link(Box<Greeting>),
    /// The line of a query.
    Query(String),
}

/// The kind of a request, for the checks of a simulation.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum RequestKind {
    /// The greeting of a link.
    Greeting,
    /// A greeting to a guessed address.
    Guess,
    /// A query of the bootstrap by name.
    Query,
}

impl Lifecycle {
    /// Registers a new inbound connection from `source`. If there are too many, an unproved one is
    /// closed, which may be the new one.
    pub fn accepted(&mut self, source: IpAddr) -> ConnectionId {
        let id = self.add_connection(State::Accepted, Stage::Opening { source }, HANDSHAKE_TIMEOUT);

        let inbound = self.connections.values().filter(|it| it.state.is_inbound());
        if inbound.count() > INBOUND_MAX {
            self.discard_connection(self.most_dispensable().expect("the new one is unproved"));
        }
        id
    }

    /// Whether the next frames of a connection carry only a nonce, for the checks of a simulation.
    #[must_use]
    pub fn awaits_nonce(&self, id: ConnectionId) -> bool {
        let stage = self.connections.get(&id).and_then(|connection| connection.unproved);
        matches!(stage, Some(Stage::Opening { .. } | Stage::Challenge))
    }

    /// Sets the channel binding of a connection's TLS session, before its first bytes arrive.
    pub(crate) fn bind_channel(&mut self, id: ConnectionId, channel: [u8; 32]) {
        if let Some(connection) = self.connections.get_mut(&id) {
            connection.channel = channel;
        }
    }

    /// Step 1.
    pub(super) fn send_opening(&mut self, id: ConnectionId) {
        let opening = Opening { version: VERSION, ..Opening::default() };
        let bytes = [frame(&opening), frame(&self.entropy.nonce(id))].concat();
        self.actions.push_back(Action::Send(id, bytes));
    }

    /// Handles the bytes of a connection whose other end has not proved itself.
    pub(super) fn receive_unproved(
        &mut self,
        id: ConnectionId,
        stage: Stage,
        bytes: &mut &[u8],
    ) -> Result<(), FrameError> {
        match stage {
            Stage::Opening { source } => self.receive_opening(id, source, bytes),
            Stage::Challenge => self.receive_challenge(id, bytes),
            Stage::Proof { source, nonces } => self.receive_proof(id, source, nonces, bytes),
            Stage::Answer { nonces } => self.receive_answer(id, nonces, bytes),
        }
    }

    /// Step 4, for a caller that has proved itself.
    pub(super) fn answer(&mut self, caller: Caller, reply: &impl Serialize) {
        let payload = encode(reply);
        let tag = caller.key.tag(Role::Listener, &caller.nonces, &payload);

        // A report beyond the limit is not sent, and its query fails.
        let mut bytes = Vec::new();
        if ANSWER.encode(&Answer::Proved { tag, payload }, &mut bytes).is_ok() {
            self.actions.push_back(Action::Send(caller.connection, bytes));
        }
    }

    /// Step 2.
    fn receive_opening(
        &mut self,
        id: ConnectionId,
        source: IpAddr,
        bytes: &mut &[u8],
    ) -> Result<(), FrameError> {
        // Before link version 7, a query was a bare line.
        let is_bare_query = bytes.starts_with(QUERY.as_bytes());
        let version = if is_bare_query { 0 } else { take::<Opening>(bytes)?.version };
        if version < VERSION {
            self.warn(Warning::new("peer-too-old", format_args!("a node at {source} {TOO_OLD}")));
        }
        if version != VERSION {
            self.refuse(id, &Challenge::OtherVersion(VERSION));
            return Ok(());
        }

        let nonces = Nonces {
            caller: take(bytes)?,
            listener: self.entropy.nonce(id),
            channel: self.channel(id),
        };
        self.actions.push_back(Action::Send(id, frame(&Challenge::Nonce(nonces.listener))));
        if let Some(connection) = self.connections.get_mut(&id) {
            connection.unproved = Some(Stage::Proof { source, nonces });
        }
        Ok(())
    }

    /// Step 3.
    fn receive_challenge(&mut self, id: ConnectionId, bytes: &mut &[u8]) -> Result<(), FrameError> {
        match take(bytes)? {
            Challenge::Nonce(listener) => {
                self.send_proof(
                    id,
                    Nonces { caller: self.entropy.nonce(id), listener, channel: self.channel(id) },
                );
            }
            Challenge::OtherVersion(..VERSION) => self.give_up(id, "peer-too-old", TOO_OLD),
            Challenge::OtherVersion(version) => {
                self.retry(id, Retry::Rarely, &format!("it uses link version {version}"));
            }
            Challenge::Encrypted => self.retry(id, Retry::Rarely, "it accepts only TLS links"),
        }
        Ok(())
    }

    fn send_proof(&mut self, id: ConnectionId, nonces: Nonces) {
        let request = match self.state(id) {
            Some(State::Dialling(peer)) => self.greet(id, *peer).map(Box::new).map(Request::Link),
            Some(State::Querying(exchange)) => Some(Request::Query(exchange.line.clone())),
            _ => None,
        };
        let Some(request) = request else { return };

        let proof = Proof::new(&self.settings.keys, &nonces, encode(&request));
        let mut bytes = Vec::new();
        PROOF.encode(&proof, &mut bytes).expect("the names and the epochs are bounded");
        self.actions.push_back(Action::Send(id, bytes));
        self.begin_stage(id, Some(Stage::Answer { nonces }));
    }

    fn receive_proof(
        &mut self,
        id: ConnectionId,
        source: IpAddr,
        nonces: Nonces,
        bytes: &mut &[u8],
    ) -> Result<(), FrameError> {
        let proof: Proof = take_with(PROOF, bytes)?;
        let Some(key) = proof.verify(&self.settings.keys, &nonces) else {
            let text = format_args!("a node at {source} {WRONG_SECRET}, and is rejected");
            self.warn(Warning::new("wrong-secret", text));
            self.refuse(id, &Answer::WrongSecret);
            return Ok(());
        };
        self.begin_stage(id, None);

        if self.proved_hosts.len() == INBOUND_MAX {
            self.proved_hosts.pop_first();
        }
        self.proved_hosts.insert(source);

        let caller = Caller { connection: id, key, nonces };
        match Bincode.decode(&proof.payload)? {
            Request::Link(greeting) => self.receive_greeting(caller, *greeting),
            Request::Query(line) => self.receive_query(caller, &line),
        }
        Ok(())
    }

    fn receive_answer(
        &mut self,
        id: ConnectionId,
        nonces: Nonces,
        bytes: &mut &[u8],
    ) -> Result<(), FrameError> {
        let keys = self.settings.keys;
        let payload = match take_with(ANSWER, bytes)? {
            Answer::Proved { tag, payload }
                if keys.find(&tag, Role::Listener, &nonces, &payload).is_some() =>
            {
                payload
            }
            Answer::Proved { .. } | Answer::WrongSecret => {
                self.give_up(id, "wrong-secret", WRONG_SECRET);
                return Ok(());
            }
        };
        self.begin_stage(id, None);

        match self.state(id) {
            Some(&State::Greeted(sent)) => self.receive_reply(id, sent, Bincode.decode(&payload)?),
            _ => self.receive_report(id, &Bincode.decode::<String>(&payload)?),
        }
        Ok(())
    }

    fn channel(&self, id: ConnectionId) -> [u8; 32] {
        self.connections[&id].channel
    }

    /// Moves on to a stage, or to the proved state, with a new timeout.
    fn begin_stage(&mut self, id: ConnectionId, stage: Option<Stage>) {
        if let Some(connection) = self.connections.get_mut(&id) {
            connection.unproved = stage;
            connection.deadline = Some(self.now + HANDSHAKE_TIMEOUT);
        }
    }

    /// Rejects an unproved caller.
    fn refuse(&mut self, id: ConnectionId, rejection: &impl Serialize) {
        self.refused_count += 1;
        self.actions.push_back(Action::Send(id, frame(rejection)));
        self.discard_connection(id);
    }

    /// Closes an outbound connection for a cause that needs the operator.
    fn give_up(&mut self, id: ConnectionId, kind: &'static str, cause: &str) {
        let listener = match self.state(id) {
            Some(State::Querying(exchange)) => Some(exchange.target.clone()),
            // A guessed address may belong to anyone.
            _ => self.links.primary_address_of(id).cloned(),
        };
        if let Some(address) = listener {
            self.warn(Warning::new(kind, format_args!("the node at {address} {cause}")));
        }
        self.retry(id, Retry::Rarely, &format!("it {cause}"));
    }

    /// The oldest unproved connection of the hosts that have the most beyond their allowance.
    fn most_dispensable(&self) -> Option<ConnectionId> {
        let mut by_host = BTreeMap::<IpAddr, Vec<ConnectionId>>::new();
        for (id, connection) in &self.connections {
            if let Some(Stage::Opening { source } | Stage::Proof { source, .. }) =
                connection.unproved
            {
                by_host.entry(source).or_default().push(*id);
            }
        }

        let most = by_host.iter().max_by_key(|(host, ids)| {
            let allowance = if self.proved_hosts.contains(host) { MEMBER_HANDSHAKES } else { 0 };
            let excess = ids.len().saturating_sub(allowance);
            (excess, Reverse(ids[0]))
        });
        most.map(|(_, ids)| ids[0])
    }
}

impl Proof {
    fn new(keys: &Keys, nonces: &Nonces, payload: Vec<u8>) -> Self {
        let tag = |key: Key| key.tag(Role::Caller, nonces, &payload);
        Self { current: tag(keys.current), previous: keys.previous.map(tag), payload }
    }

    /// A key that both nodes have.
    fn verify(&self, keys: &Keys, nonces: &Nonces) -> Option<Key> {
        let mut tags = [self.current].into_iter().chain(self.previous);
        tags.find_map(|tag| keys.find(&tag, Role::Caller, nonces, &self.payload))
    }
}

impl RequestKind {
    /// The request in the bytes of an [`Action::Send`], if any. Its tag is not verified.
    #[must_use]
    pub fn of(mut bytes: &[u8]) -> Option<Self> {
        let proof: Proof = take_with(PROOF, &mut bytes).ok()?;
        Some(match Bincode.decode(&proof.payload).ok()? {
            Request::Link(greeting) if greeting.is_guess => Self::Guess,
            Request::Link(_) => Self::Greeting,
            Request::Query(_) => Self::Query,
        })
    }
}

/// The plain-text frame with which a TLS node rejects a connection without TLS.
pub(crate) fn encryption_required() -> Vec<u8> {
    frame(&Challenge::Encrypted)
}

fn encode(payload: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    Bincode.encode(payload, &mut bytes, usize::MAX).expect("a payload is plain data");
    bytes
}

#[cfg(test)]
pub(super) mod tests;
