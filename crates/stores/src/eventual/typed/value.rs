//! The stored form of a value: the CRDT, its causal dependencies, and the actor of each node.
//!
//! The bytes of a sibling are the byte [`FORMAT`], then [`Value`] in bincode's standard
//! configuration.
//!
//! # Actors
//!
//! A CRDT requires that an actor's replica contains all earlier updates of that actor. A delete
//! breaks this: the node forgets the state, while a concurrent sibling may still carry it. So a
//! node keeps its actor only if the merged value descends from the node's latest write of the key.
//! Otherwise it starts a new incarnation, named after the number of the new write, which the store
//! never assigns twice.

use alloc::collections::BTreeMap;
use alloc::vec;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use transport::{Bincode, Bytes, Codec, FrameError, NodeId};

use super::{Refusal, Session};
use crate::crdt::{ActorId, Crdt, Merge};
use crate::eventual::{self, Versions};

const FORMAT: u8 = 1;

#[derive(Default, Deserialize, Serialize)]
pub(super) struct Value<T> {
    authors: BTreeMap<NodeId, Author>,
    /// The causal past of the value in other keys, with the timestamp of its latest update.
    pub(super) dependencies: Session,
    pub(super) state: T,
}

/// The latest write of one node that a value descends from.
#[derive(Clone, Copy, Deserialize, Serialize)]
struct Author {
    number: u64,
    incarnation: u64,
}

impl Merge for Author {
    fn merge(&mut self, other: &Self) -> bool {
        let is_later = other.number > self.number;
        if is_later {
            *self = *other;
        }
        is_later
    }
}

impl<T: Crdt + DeserializeOwned + Serialize> Value<T> {
    /// The merge of all siblings; `None` if there are none.
    pub(super) fn of(versions: Option<&Versions>) -> Result<Option<Self>, Refusal> {
        let mut siblings = versions.into_iter().flat_map(Versions::values);
        let Some(first) = siblings.next() else {
            return Ok(None);
        };
        let mut merged = Self::decode(first)?;
        for bytes in siblings {
            let sibling = Self::decode(bytes)?;
            Merge::merge(&mut merged.authors, &sibling.authors);
            merged.dependencies.merge(&sibling.dependencies);
            merged.state.merge(&sibling.state);
        }
        Ok(Some(merged))
    }

    /// Records the write `number` of `node`, whose previous write of the key was `previous`, and
    /// returns its actor.
    pub(super) fn actor(&mut self, node: NodeId, previous: u64, number: u64) -> ActorId {
        let continued = self.authors.get(&node).filter(|author| author.number == previous);
        let incarnation = continued.map_or(number, |author| author.incarnation);
        self.authors.insert(node, Author { number, incarnation });
        ActorId::new(node, incarnation)
    }

    pub(super) fn encode(&self, bytes_max: usize) -> Result<Bytes, Refusal> {
        let mut bytes = vec![FORMAT];
        match Bincode.encode(self, &mut bytes, bytes_max) {
            // Some serde attributes encode without an error and then fail to decode, which would
            // make the key unreadable.
            Ok(()) if Self::decode(&bytes).is_ok() => Ok(bytes.into()),
            Err(FrameError::Oversized { .. }) => {
                Err(eventual::Refusal::ValueTooLong { bytes_max }.into())
            }
            _ => Err(Refusal::Unencodable),
        }
    }

    fn decode(bytes: &[u8]) -> Result<Self, Refusal> {
        let body = bytes.strip_prefix(&[FORMAT]).ok_or(Refusal::Undecodable)?;
        Bincode.decode(body).map_err(|_| Refusal::Undecodable)
    }
}
