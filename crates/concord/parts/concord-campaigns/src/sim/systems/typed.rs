//! Simulated systems for the CRDT store: counters, registers with causal sessions, and the types
//! with observed removal.
//!
//! All check that the replicas are equal at the end, and run the founding handshake in some seeds.
//! Only `counter` wipes disks, because the tokens of sessions grow while a member stays out.
//!
//! | rule | holds if |
//! |---|---|
//! | `last-writer-wins` | a write returns its own value, and the greatest timestamp remains |
//! | `merge`, `delta` | on a sample of the returned values, merges commute and report whether they changed the state, and a delta has the effect of its update |
//!
//! Each kind of conflict is a required situation: timestamp ties, concurrent additions, concurrent
//! removals, and an update that is concurrent with a removal or a delete. The stores replicate
//! whole states. The model tests of `crdt` cover replication by deltas or by `Diff`, and maps of
//! sets or registers.

mod causal;
mod counter;
mod document;
mod item;
mod ledger;
mod merges;
mod observed;

use std::collections::BTreeMap;
use std::fmt::Display;

use concord_harness::case::Case;
use concord_harness::clients::Obstacle;
use concord_harness::log_bound::LogBound;
use concord_harness::system::System;
use concord_harness::violations;
use consistency::crdt::Crdt;
use consistency::eventual;
use consistency::eventual::invariants::converged;
use consistency::eventual::typed::{CrdtStore, Refusal};
use serde::Serialize;
use serde::de::DeserializeOwned;
use simulator::{Cluster, Observer, Simulated, Violation, WorkloadContext};
use transport::NodeId;

pub(crate) use self::causal::Causal;
pub(crate) use self::counter::Counters;
pub(crate) use self::observed::{Maps, Registers, Sets};
use super::eventual::keys::{self, KEYS};
use super::eventual::wipes::is_member;
use super::eventual::{Eventual, Limits, SETTLING};
use crate::error::TestbedError;

/// Few seeds suffice, because the `eventual` campaign covers the shared replication layer.
const SEEDS: u64 = 300;

/// Room for any CRDT of a run, with its token.
const CRDT_BYTES_MAX: usize = 1 << 16;

/// The configuration of the underlying eventual store.
fn store(limits: &Limits, id: NodeId, nodes: &[NodeId]) -> Result<eventual::Config, TestbedError> {
    let bytes_max = limits.crdt_bytes_max.unwrap_or(CRDT_BYTES_MAX);
    Eventual::config(limits, id, nodes)?.value_bytes_max(bytes_max).map_err(TestbedError::new)
}

/// Checks that a rejection is due to one of the underlying store's configured limits, or to the
/// founding handshake.
fn check_refusal(refusal: Refusal) -> Result<(), Violation> {
    use eventual::Refusal::{Founding, Overloaded, TooManyKeys};
    match refusal {
        Refusal::Store(Founding | Overloaded { .. } | TooManyKeys { .. }) => Ok(()),
        _ => Err(Violation::new("answers", format!("a valid request was rejected: {refusal}"))),
    }
}

/// The value and the clock of a key at one replica.
fn state<T>(replica: &CrdtStore<T>, key: &str) -> String
where
    T: Crdt + DeserializeOwned + Display + Serialize,
{
    let node = replica.store().config().id();
    let Some(clock) = replica.store().versions(key.as_bytes()).map(|it| it.context()) else {
        return format!("{node} has nothing");
    };
    match replica.value(key.as_bytes()) {
        Ok(Some(value)) => format!("{node} has {value} at {clock}"),
        Ok(None) => format!("{node} has a tombstone at {clock}"),
        Err(error) => format!("at {node}, {error}"),
    }
}

/// Describes two replicas that anti-entropy has yet to make equal.
fn lag<T>(cx: &WorkloadContext<'_, CrdtStore<T>>) -> Option<Obstacle>
where
    T: Crdt + DeserializeOwned + Display + Serialize,
    CrdtStore<T>: Simulated,
{
    keys::difference(cx.nodes().filter_map(|node| cx.process(node)), CrdtStore::store, state)
}

/// Checks that members accept each other's messages, that logs are bounded, and that the replicas
/// converge.
pub(crate) struct Convergence<T> {
    /// The values of all replicas; `None` if the run did not reach its end.
    values: Option<BTreeMap<&'static str, T>>,
    log_bound: LogBound,
}

impl<T> Convergence<T> {
    fn new(case: &Case, limits: &Limits) -> Self {
        Self { values: None, log_bound: limits.log_bound(case) }
    }
}

impl<T> Observer<CrdtStore<T>> for Convergence<T>
where
    T: Crdt + DeserializeOwned + Display + Serialize,
    CrdtStore<T>: Simulated<Record: Serialize>,
{
    fn after_step(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, CrdtStore<T>>,
    ) -> Result<(), Violation> {
        if cluster.process(node).is_some_and(|it| it.store().messages_refused() > 0) {
            let detail = format!("{node} rejected a message that a member had sent");
            return Err(Violation::new("members-agree", detail));
        }
        self.log_bound.check(node, cluster, |replica| keys::state_bytes(replica.store()))
    }

    fn after_crash(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, CrdtStore<T>>,
    ) -> Result<(), Violation> {
        self.log_bound.crashed(node, cluster)
    }

    fn at_end(&mut self, cluster: &Cluster<'_, CrdtStore<T>>) -> Result<(), Violation> {
        let replicas = || {
            cluster
                .nodes()
                .filter_map(|node| cluster.process(node))
                .filter(|replica| is_member(replica.store()))
        };
        converged(replicas().map(CrdtStore::store)).map_err(|error| {
            let violation = violations::of_rule(error.rule(), &error);
            keys::with_states(violation, keys::violated_key(&error), replicas(), state)
        })?;

        let Some(replica) = replicas().next() else {
            return Ok(());
        };
        let mut values = BTreeMap::new();
        for key in KEYS {
            let value = replica.value(key.as_bytes());
            let value = value
                .map_err(|_| Violation::new("values", format!("{key}: {}", state(replica, key))))?;
            values.insert(key, value.unwrap_or_default());
        }
        self.values = Some(values);
        Ok(())
    }
}
