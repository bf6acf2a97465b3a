//! The client interface of the CRDT store: requests, events and rejections.

use serde::{Deserialize, Serialize};
use transport::groups::Identified;
use transport::{Bytes, FinalEvent, NodeId, RequestId};

use super::Session;
use crate::eventual;

/// A request about one key. `U` is the [update type](crate::crdt::Crdt::Update) of the store's
/// CRDT.
///
/// ```
/// use stores::eventual::typed::{Action, Request, Session};
/// use stores::transport::RequestId;
///
/// let request = Request::update(RequestId(7), "likes", 1).in_session(Session::new());
/// assert_eq!(request.action, Action::Update(1));
/// ```
#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Request<U> {
    /// The request ID, unique among the node's pending requests.
    pub id: RequestId,
    /// The key.
    pub key: Bytes,
    /// The operation on the key.
    pub action: Action<U>,
    /// The client's token. Without one the request never waits for another node, may see stale
    /// values, and has no [read context](super#read-contexts).
    pub session: Option<Session>,
}

/// The operation of a [`Request`].
#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
#[non_exhaustive]
pub enum Action<U> {
    /// Reads the value.
    Get,
    /// Updates the value. An absent key starts from the type's default.
    Update(U),
    /// Removes the value, or the part of it that the session has read. See
    /// [deletes](super#deletes).
    Delete,
}

impl<U> Request<U> {
    /// A read, without a session.
    #[must_use]
    pub fn get(id: RequestId, key: impl Into<Bytes>) -> Self {
        Self { id, key: key.into(), action: Action::Get, session: None }
    }

    /// An update, without a session.
    #[must_use]
    pub fn update(id: RequestId, key: impl Into<Bytes>, update: U) -> Self {
        Self { id, key: key.into(), action: Action::Update(update), session: None }
    }

    /// A delete, without a session.
    #[must_use]
    pub fn delete(id: RequestId, key: impl Into<Bytes>) -> Self {
        Self { id, key: key.into(), action: Action::Delete, session: None }
    }

    /// Attaches a session token to the request.
    #[must_use]
    pub fn in_session(self, session: Session) -> Self {
        Self { session: Some(session), ..self }
    }
}

/// An event from a store with value type `T` and update type `U`. Each request gets exactly one
/// `Done` or `Refused`, unless its node crashes first.
#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
#[non_exhaustive]
pub enum Event<T, U> {
    /// The request was executed, and the state that it reports is durable at this node.
    Done {
        /// The request.
        id: RequestId,
        /// The value after the request; `None` if the key is absent.
        value: Option<T>,
        /// The token for the client's next request, if this one had a session.
        session: Option<Session>,
    },
    /// The request was not executed and never will be. Its token remains valid.
    Refused {
        /// The request.
        request: Request<U>,
        /// The reason.
        refusal: Refusal,
    },
    /// Updates or a delete from other nodes have reached this key, and are durable here. One event
    /// may stand for several updates. Events are not replayed after a restart.
    Changed {
        /// The key.
        key: Bytes,
    },
    /// A warning of the underlying store: [`LimitsDiffer`](eventual::Event::LimitsDiffer) or
    /// [`DiskLost`](eventual::Event::DiskLost).
    Warning(eventual::Event),
}

impl<U> Identified for Request<U> {
    fn request_id(&self) -> Option<RequestId> {
        Some(self.id)
    }
}

impl<T, U> FinalEvent for Event<T, U> {
    fn ends(&self) -> Option<RequestId> {
        match self {
            Self::Done { id, .. } => Some(*id),
            Self::Refused { request, .. } => Some(request.id),
            Self::Changed { .. } | Self::Warning(_) => None,
        }
    }
}

/// The reason why a request was rejected.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Hash, PartialEq, Serialize, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The underlying store rejected it.
    #[error(transparent)]
    Store(#[from] eventual::Refusal),
    /// The node did not receive the session's versions of the key in time, or too many requests
    /// were waiting.
    #[error(
        "this node lacks a write of {origin} that the session depends on: retry, or ask that node"
    )]
    Behind {
        /// The node that accepted one of the missing writes.
        origin: NodeId,
    },
    /// The request's token, or the token that the response would carry, depends on too many keys
    /// whose writes some member has not confirmed. The token becomes usable again when all members
    /// are up.
    #[error(
        "the session would depend on {keys} keys, and session_keys_max is {keys_max}: is a member down?"
    )]
    SessionTooLarge {
        /// The number of keys.
        keys: usize,
        /// The limit.
        keys_max: usize,
    },
    /// The token names a write of a node that is not a member, a write of this node that it has no
    /// record of, or a key longer than `key_bytes_max`.
    #[error("the session names an unknown write of {origin}: is the token from another cluster?")]
    UnknownWrite {
        /// The node that the token names.
        origin: NodeId,
    },
    /// The stored bytes are not a value of the store's type. The key can still be deleted.
    #[error("the stored value does not decode as the type of this store")]
    Undecodable,
    /// The updated value does not survive a round trip through bincode.
    #[error("the value cannot be encoded and decoded with bincode: check its serde attributes")]
    Unencodable,
    /// [`Crdt::apply`](crate::crdt::Crdt::apply) failed, or no greater timestamp exists.
    #[error("the update overflows a counter or the timestamp")]
    Overflow,
    /// The update or delete would cancel something, and the token lacks the key's [read
    /// context](super#read-contexts). Read the key in the session, and retry with the new token.
    #[error("the session has not read this key recently: read it, and retry")]
    NoContext,
}
