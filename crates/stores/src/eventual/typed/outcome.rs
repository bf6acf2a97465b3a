//! The outcome of a request, computed without changing the store.
//!
//! | request | condition | write |
//! |---|---|---|
//! | get; delete of an absent key | | none |
//! | update | | the merged siblings after the update, which gets the session's read context if it has one |
//! | delete | the type has a reset, and cluster version 1 is in force | the merged siblings after a reset |
//! | delete | otherwise, or the value does not decode | a tombstone |

use clocks::{Dot, DriftPolicy, Hlc, VersionVector};
use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::{Bytes, NodeId, Time};

use super::value::{NextWrite, Value};
use super::{Action, CrdtStore, Refusal, Request, Session};
use crate::crdt::{Crdt, Merge, ReadContext, Writer, covers};
use crate::eventual::{self, CausalContext};

/// The request to the underlying store, and the response if that succeeds.
pub(super) struct Outcome<T> {
    pub(super) request: eventual::Request,
    pub(super) value: Option<T>,
    pub(super) session: Option<Session>,
}

/// A value that replaces the siblings of its key.
struct Written<T> {
    value: Value<T>,
    bytes: Bytes,
}

impl<T: Crdt + DeserializeOwned + Serialize> CrdtStore<T> {
    pub(super) fn outcome(
        &self,
        request: &Request<T::Update>,
        wall: Time,
    ) -> Result<Outcome<T>, Refusal> {
        let (id, key) = (request.id, request.key.clone());
        let held = self.store.versions(&key);
        let context = || match held {
            Some(versions) => CausalContext::new(request.key.clone(), versions.context().clone()),
            None => CausalContext::default(),
        };
        let put = |Written { value, bytes }| {
            let key = request.key.clone();
            (eventual::Request::Put { id, key, value: bytes, context: context() }, Some(value))
        };

        let (inner, value) = match &request.action {
            Action::Update(update) => put(self.updated(request, update, wall)?),
            Action::Delete if self.is_present(&key) => match self.reset(request, wall)? {
                Some(written) => put(written),
                None => (eventual::Request::Delete { id, key, context: context() }, None),
            },
            Action::Get | Action::Delete => (eventual::Request::Get { id, key }, Value::of(held)?),
        };

        let is_write = inner.context().is_some();
        let session = request.session.clone();
        let session = session.map(|it| self.token(it, &request.key, value.as_ref(), is_write));
        Ok(Outcome { request: inner, value: value.and_then(Value::into_visible), session })
    }

    /// The token of a response with this value.
    fn token(
        &self,
        mut session: Session,
        key: &Bytes,
        value: Option<&Value<T>>,
        is_write: bool,
    ) -> Session {
        // A token with contexts comes from a node that has learned of version 1 before this one.
        let has_contexts = T::OBSERVES && (self.is_upgraded() || !session.contexts.is_empty());
        if has_contexts {
            session.begin_contexts();
        }

        if let Some(value) = value {
            session.merge_past(&value.dependencies);
        }
        let mut seen = self.seen(key);
        let next = self.next_write(key);
        if let Some(dot) = Dot::new(next.node, next.number).filter(|_| is_write) {
            seen.witness(dot);
        }
        session.set(key, seen);
        session.drop_stable(|key, dot| self.stability.contains(key, dot));

        if has_contexts {
            let context = value.map(|value| value.state.read_context()).unwrap_or_default();
            session.contexts.record(key, context, self.config.session_contexts_max);
        }
        session
    }

    /// The merged siblings after an update.
    fn updated(
        &self,
        request: &Request<T::Update>,
        update: &T::Update,
        wall: Time,
    ) -> Result<Written<T>, Refusal> {
        let mut value = Value::<T>::of(self.store.versions(&request.key))?.unwrap_or_default();
        let context = read_context(request);

        // A state may exceed the limit if it does not grow. That includes one just below the limit,
        // to which the write adds an author or dependencies.
        let limits = self.store.config.write_limits();
        let may_be_oversized =
            self.is_upgraded() && self.held_bytes(&request.key) > limits.value_bytes_max / 2;
        let size = may_be_oversized.then(|| value.size());

        // The values that the client has not read remain, and so do their dependencies.
        let overwrites =
            T::OVERWRITES && context.is_none_or(|it| covers(it, &value.state.read_context()));
        let writer = self.begin_write(&mut value, request, overwrites, wall)?;
        let applied = match context {
            Some(context) => value.state.apply_observed(update, context, writer),
            None => value.state.apply(update, writer),
        };
        applied.map_err(|_| Refusal::Overflow)?;
        value.is_deleted = false;

        let is_no_larger = size.is_some_and(|before| !value.size().has_grown_from(before));
        let bytes_max = if is_no_larger { limits.merged_bytes_max } else { limits.value_bytes_max };
        let bytes = value.encode(limits.value_bytes_max, bytes_max)?;
        Ok(Written { value, bytes })
    }

    /// The merged siblings after a reset; `None` if the key gets a tombstone instead.
    fn reset(
        &self,
        request: &Request<T::Update>,
        wall: Time,
    ) -> Result<Option<Written<T>>, Refusal> {
        if !T::OBSERVES || !self.is_upgraded() {
            return Ok(None);
        }

        // The markers of a full map's counters can exceed any limit. A second attempt adds none,
        // and keeps only the entries of a `BTreeMap` that have earlier ones.
        let limits = self.store.config.write_limits();
        let mut creates_markers = true;
        loop {
            let Ok(Some(mut value)) = Value::<T>::of(self.store.versions(&request.key)) else {
                return Ok(None);
            };

            let context =
                read_context(request).cloned().unwrap_or_else(|| value.state.read_context());
            let mut writer = self.begin_write(&mut value, request, false, wall)?;
            writer.creates_markers = creates_markers;
            value.reset(&context, writer)?;
            if value.is_deleted {
                // The purge would drop the dependencies in any case.
                value.dependencies.drop_stable(|_, _| true);
            }

            match value.encode(limits.value_bytes_max, limits.merged_bytes_max) {
                Ok(bytes) => return Ok(Some(Written { value, bytes })),
                // A tombstone would forget the amounts that were removed from a map.
                Err(_) if value.is_deleted && !T::OUTLIVES_RESET => return Ok(None),
                Err(_) if value.is_deleted && creates_markers => creates_markers = false,
                Err(refusal) => return Err(refusal),
            }
        }
    }

    /// Adds the session's causal past to the value's dependencies, and returns the writer.
    fn begin_write(
        &self,
        value: &mut Value<T>,
        request: &Request<T::Update>,
        overwrites: bool,
        wall: Time,
    ) -> Result<Writer, Refusal> {
        let mut past = request.session.as_ref().map(Session::past).unwrap_or_default();
        let latest = past.stamp.max(value.dependencies.stamp);
        let stamp = Hlc::new(DriftPolicy::Off).receive(wall.as_nanos() / 1_000_000, latest);
        past.stamp = stamp.map_err(|_| Refusal::Overflow)?;

        if !overwrites {
            past.merge(&value.dependencies);
        }
        // The key's own clock covers dependencies on the same key.
        past.set(&request.key, VersionVector::new());
        past.drop_stable(|key, dot| self.stability.contains(key, dot));

        let writer = value.writer(self.next_write(&request.key), past.stamp);
        value.dependencies = past;
        Ok(writer)
    }

    fn next_write(&self, key: &[u8]) -> NextWrite {
        let config = &self.store.config;
        let previous = self.store.versions(key).map_or(0, |it| it.context().get(config.slot()));
        let number = previous.max(self.store.first_above(key)).saturating_add(1);
        NextWrite { node: config.id(), number, previous }
    }

    /// The writes of a key that this replica has seen and not purged.
    fn seen(&self, key: &[u8]) -> VersionVector<NodeId> {
        let counters = self.store.versions(key).map_or(&[][..], |it| it.context().as_slice());
        self.store.config.members().iter().copied().zip(counters.iter().copied()).collect()
    }

    fn held_bytes(&self, key: &[u8]) -> usize {
        self.store.versions(key).map_or(0, |it| it.values().map(|value| value.len()).sum())
    }
}

fn read_context<U>(request: &Request<U>) -> Option<&ReadContext> {
    request.session.as_ref()?.contexts.get(&request.key)
}
