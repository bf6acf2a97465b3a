//! The link handshake, in which each of two nodes checks the other.
//!
//! 1. The dialling node sends its greeting.
//! 2. The other node rejects it, or replies with its own credentials.
//! 3. The dialling node accepts or rejects those. Then messages can travel both ways.
//!
//! The last step exists from link version 3 on, and an earlier release omits it if it dials its
//! peer too. A handshake that is *deferred* has not failed: the next one will get further.
//!
//! A greeting to a guessed address names a storage ID, or only the cluster ID if the two nodes have
//! never met. Any other node rejects it without taking note of it. A conflict with the right node
//! closes the connection, and makes neither node exit.

use transport::{FrameError, NodeId, Time};

use super::connections::{Session, State, unsupported};
use super::dialling::Retry;
use super::epochs::Mark;
use super::hello::{
    GUESS_FLAG, Greeting, Hello, Proof, Reply, Response, V1, V2, V3, V4, V5, V6, Welcome, append,
    take,
};
use super::identity::{Identity, Judgement, foreign_warning};
use super::{Action, ConnectionId, Lifecycle};

impl Lifecycle {
    /// Step 1.
    pub(super) fn greet(&mut self, id: ConnectionId, peer: NodeId) {
        let flag = if self.links.is_guessing(peer) { GUESS_FLAG } else { 0 };
        let Some((identity, link)) = self.identity.as_ref().zip(self.links.get_mut(peer)) else {
            return;
        };
        let version = link.version;
        let own = identity.ids.own;
        link.greeted_with = Some(own.newest);

        let hello = Hello {
            version: version | flag,
            cluster: self.settings.cluster.clone(),
            source: identity.ids.node,
            target: peer,
            message_bytes_max: self.settings.message_bytes_max,
        };
        let mut bytes = Vec::new();
        append(&hello, &mut bytes);
        if version >= V2 {
            append(&own, &mut bytes);
        }
        if version >= V3 {
            append(&self.settings.supported_version, &mut bytes);
        }
        append_view(identity, peer, version, own.newest, &mut bytes);
        if version >= V6 {
            let known_storage_id = identity.ids.storage_id(peer).unwrap_or(0);
            append(&Proof { known_storage_id, nonce: link.nonce }, &mut bytes);
        }

        let mark = identity.ids.mark(peer);
        self.actions.push_back(Action::Send(id, bytes));
        self.set_state(id, State::Greeted { peer, version, mark });
    }

    /// Step 2.
    pub(super) fn receive_greeting(
        &mut self,
        id: ConnectionId,
        bytes: &mut &[u8],
    ) -> Result<(), FrameError> {
        let greeting = Greeting::take(bytes)?;
        let Hello { source: peer, version, .. } = greeting.hello;
        let newest = self.header(peer);
        let Some(identity) = &mut self.identity else {
            self.hear_greeting_without_id(&greeting);
            self.close_connection(id, "");
            return Ok(());
        };

        let ids = &identity.ids;
        let mut judgement = match greeting.mismatch(&self.settings, ids.node, ids.rules.begun) {
            Some(mismatch) => mismatch.into(),
            None if greeting.is_guess => judge_guess(identity, &greeting, self.now),
            None => identity.judge_greeting(peer, &greeting.credentials, self.now),
        };
        judgement.response = judgement.response.for_version(version);

        let mut out = Vec::new();
        append(&judgement.response, &mut out);
        if judgement.response != Response::Welcome {
            self.actions.push_back(Action::Send(id, out));
            self.close_connection(id, "");
            self.enforce_on_peer(peer, judgement);
            return Ok(());
        }

        let is_duplex = version >= V3;
        if is_duplex {
            let introduction = Some(identity.lineage(peer, newest).introduction);
            let supported_version = self.settings.supported_version;
            append(&Reply { supported_version, introduction }, &mut out);
            append_view(identity, peer, version, newest, &mut out);
        }
        self.actions.push_back(Action::Send(id, out));

        let credentials = greeting.credentials;
        let session = Session { peer, version, credentials, is_inbound: true, is_duplex };
        self.set_state(id, if is_duplex { State::Replied(session) } else { State::Open(session) });
        Ok(())
    }

    /// Step 3. `mark` was known when the greeting left.
    pub(super) fn receive_response(
        &mut self,
        id: ConnectionId,
        peer: NodeId,
        version: u32,
        mark: Mark,
        bytes: &mut &[u8],
    ) -> Result<(), FrameError> {
        let response = take(bytes)?;
        if response != Response::Welcome {
            self.hear_rejection(id, peer, version, response);
            return Ok(());
        }
        let Welcome { credentials, offers_responses } = Welcome::take(version, bytes)?;
        let Some(identity) = &mut self.identity else { return Ok(()) };

        let node = identity.ids.node;
        let needed = identity.ids.rules.begun;
        if credentials.supported_version < needed {
            self.retry(id, Retry::Rarely, &unsupported(needed));
            return Ok(());
        }

        let judgement = if offers_responses {
            let mut judgement = identity.judge(peer, &credentials, mark, self.now);
            if self.links.is_guessing(peer) {
                judgement = without_exits(judgement);
            }
            let mut out = Vec::new();
            append(&judgement.response.clone().for_version(version), &mut out);
            self.actions.push_back(Action::Send(id, out));
            judgement
        } else if version >= V5
            && let Some(objection) = identity.object(peer, &credentials, mark, self.now)
        {
            // The peer hears of it when it dials, but this node may be the one that has to exit.
            objection
        } else {
            Response::Welcome.into()
        };

        match &judgement.response {
            Response::Welcome => {
                let is_duplex = offers_responses;
                let session = Session { peer, version, credentials, is_inbound: false, is_duplex };
                self.open_session(id, session);
                self.links.open(peer);
            }
            response if response.is_deferral() => {
                let reason = "this node checks and stores the identity of the peer first";
                self.retry(id, Retry::Deferred { version }, reason);
            }
            response => {
                let reason = match (response.exit(peer, node), response) {
                    (Some(error), _) => error.to_string(),
                    (None, Response::Foreign) => response.to_string(),
                    (None, _) => Response::Apart.to_string(),
                };
                self.retry(id, Retry::Rarely, &reason);
            }
        }
        self.enforce_on_peer(peer, judgement);
        Ok(())
    }

    /// The end of step 3, at the node that was dialled.
    pub(super) fn receive_acceptance(
        &mut self,
        id: ConnectionId,
        bytes: &mut &[u8],
    ) -> Result<(), FrameError> {
        let response = take(bytes)?;
        let Some(State::Replied(session)) = self.connections.get(&id).map(|it| it.state.clone())
        else {
            return Ok(());
        };
        match response {
            Response::Welcome => self.open_session(id, session),
            response => self.hear_rejection(id, session.peer, session.version, response),
        }
        Ok(())
    }

    /// Opens a connection on which each node has accepted the other.
    fn open_session(&mut self, id: ConnectionId, session: Session) {
        if let Some(identity) = &mut self.identity {
            identity.meet(session.peer, session.credentials.claim.as_ref());
        }
        self.set_state(id, State::Open(session));
    }

    /// Closes a connection on which the peer has rejected this node.
    fn hear_rejection(&mut self, id: ConnectionId, peer: NodeId, version: u32, response: Response) {
        let Some(identity) = &mut self.identity else { return };
        let judgement = identity.hear_rejection(peer, response, version);

        // Once a cluster version is in force, a link version that cannot report one is useless.
        let oldest = if identity.ids.rules.begun == 0 { V1 } else { V3 };
        let retry = match judgement.response {
            Response::OtherVersion { version: older } if (oldest..version).contains(&older) => {
                // From version 4 on messages are encoded alike, so those that wait can still be sent.
                if older >= V4 {
                    Retry::Deferred { version: older }
                } else {
                    Retry::Soon { version: older }
                }
            }
            _ if judgement.response.is_deferral() => Retry::Deferred { version },
            _ => Retry::Rarely,
        };
        if let (Response::Confirm { nonce }, Some(link)) =
            (&judgement.response, self.links.get_mut(peer))
        {
            link.nonce = *nonce;
        }

        self.retry(id, retry, &judgement.response.to_string());
        self.enforce(judgement);
    }

    /// Closes a connection. If it is outbound, its link dials again.
    fn retry(&mut self, id: ConnectionId, retry: Retry, reason: &str) {
        self.redial(id, retry, reason);
        self.close_connection(id, reason);
    }

    /// Acts on this node's judgement of a peer.
    fn enforce_on_peer(&mut self, peer: NodeId, judgement: Judgement) {
        let node = self.identity.as_ref().map(|identity| identity.ids.node);
        let peer_exit = node.and_then(|node| judgement.response.exit(peer, node));
        self.actions.extend(peer_exit.map(Action::Rejected));
        self.enforce(judgement);
    }

    fn enforce(&mut self, judgement: Judgement) {
        if let Some(warning) = judgement.warning {
            self.warn(warning);
        }
        if let Some(error) = judgement.exit {
            self.exit(error);
        }
    }
}

/// Checks a peer that has guessed this node's address.
fn judge_guess(identity: &mut Identity, greeting: &Greeting, now: Time) -> Judgement {
    let expected = greeting.credentials.proof.map(|proof| proof.known_storage_id);
    // A member that joined while this node was down knows no storage ID of it.
    let is_newcomer = expected == Some(0) && identity.is_member_with(&greeting.credentials);
    if expected != Some(identity.ids.own.storage_id) && !is_newcomer {
        // This node may have moved, lost its disk and founded a second cluster.
        let warning = identity.is_sole_founder().then(|| foreign_warning(greeting.hello.source));
        return Judgement { warning, ..Response::Apart.into() };
    }
    without_exits(identity.judge_greeting(greeting.hello.source, &greeting.credentials, now))
}

/// Replaces any conflict by a plain rejection.
fn without_exits(judgement: Judgement) -> Judgement {
    match judgement.response {
        Response::Welcome | Response::Later | Response::AskEpoch { .. } => judgement,
        _ => Judgement { warning: judgement.warning, ..Response::Apart.into() },
    }
}

/// Appends this node's `Claim` and `Lineage`, as far as the version has them.
fn append_view(identity: &Identity, peer: NodeId, version: u32, newest: u64, out: &mut Vec<u8>) {
    if version >= V4 {
        append(&identity.claim(peer), out);
    }
    if version >= V5 {
        append(&identity.lineage(peer, newest), out);
    }
}
