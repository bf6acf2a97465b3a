//! Simulated system for the eventually consistent store, which keeps concurrent values as siblings.

mod clients;
mod history;
mod invariants;
pub(super) mod keys;
mod replies;
mod stale_read;
pub(super) mod wipes;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use concord_harness::case::Case;
use concord_harness::clients::{Clients, Expectations, Load, LoadedClients, PurgeTraffic};
use concord_harness::disks::EmptyLogs;
use concord_harness::limits::{LARGE_VALUE_BYTES, Padding, VALUE_BYTES_MAX, pick, sometimes};
use concord_harness::log_bound::LogBound;
use concord_harness::system::{About, SeedRun, System, faults_and_lost_disks};
use consistency::eventual::invariants::InvariantChecker;
use consistency::eventual::{Config, EventualStore, Message};
use consistency::verdict::Consistency;
use serde::{Deserialize, Serialize};
use simulator::diagram::space_time::{Row, SpaceTime};
use simulator::{Fault, FaultSet, Outcome};
use transport::NodeId;
use transport::environment::Choose;

use self::clients::{SIBLINGS, SURVIVOR, StoreClients};
use self::history::CheckResult;
use self::invariants::Invariants;
use self::keys::KEYS;
use self::wipes::STAYS_OUT;
use crate::error::TestbedError;
use crate::sim::rows;

/// The time for the replicas to become equal. After a slow response, an exchange can occupy a
/// replica for 16 intervals of up to 200 ms, and a replica may need more than one.
pub(super) const SETTLING: Duration = Duration::from_secs(9);

/// The eventually consistent key-value store.
pub(crate) struct Eventual;

/// The node limits.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    exchange_interval_ms: u64,
    keys_max: usize,
    siblings_max: usize,
    page_keys_max: usize,
    page_bytes_max: usize,
    requests_max: usize,
    checkpoint_changes: usize,
    /// Zero keeps the default, which is too long for a run to wait for. Absent in older replay files.
    #[serde(default)]
    purge_interval_ms: u64,
    /// If set, checkpoints depend on sizes, as by default, and `checkpoint_changes` is ignored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    checkpoint_bytes_min: Option<usize>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    value_bytes_max: Option<usize>,
    /// A limit that the values of the CRDT store outgrow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) crdt_bytes_max: Option<usize>,
}

impl Limits {
    fn value_bytes_max(&self) -> usize {
        self.value_bytes_max.unwrap_or(VALUE_BYTES_MAX)
    }

    /// The clients of a store with these limits.
    pub(super) fn clients<D: Load>(&self, case: &Case, dialogue: D) -> LoadedClients<D> {
        let expectations = Expectations {
            has_room: self.keys_max >= KEYS.len() && self.crdt_bytes_max.is_none(),
            has_purges: self.purge_interval_ms > 0,
        };
        LoadedClients::new(Clients::new(case, Eventual::CHAOS, dialogue), expectations)
    }

    /// The log size bound for a store with these limits.
    ///
    /// With `checkpoint_changes`, a log holds one complete checkpoint, the changes that trigger the
    /// next, and that next checkpoint, whose pages are interleaved with fewer changes than there
    /// are keys. Each count can be exceeded by at most one step, which changes each key once.
    pub(super) fn log_bound(&self, case: &Case) -> LogBound {
        if self.checkpoint_bytes_min.is_some() {
            return LogBound::new(case.nodes, None, self.checkpoint_bytes_min);
        }

        let keys = KEYS.len();
        // A page for each key, and the closing record.
        let checkpoint = keys + 1;
        let changes = self.checkpoint_changes.max(keys).saturating_add(3 * keys);
        LogBound::new(case.nodes, Some(changes.saturating_add(2 * checkpoint)), None)
    }
}

impl System for Eventual {
    type Process = EventualStore;
    type Limits = Limits;
    type Clients = LoadedClients<StoreClients>;
    type Invariants = (Invariants, PurgeTraffic<Message>);

    const ABOUT: About = About {
        name: "eventual",
        what: "a key-value store that keeps concurrent values as siblings",
        promise: "responds locally; loses no acknowledged write, resurrects no deleted value; per-key causal consistency at each node; converges",
        checked: "monotonic clocks, one value per dot; some disk holds every acknowledged or returned value; each response and its latency, equal replicas at the end, and each key's history",
        crates: &["stores"],
        assumes: "",
        gives_up: Some(Consistency::Linearizable),
    };

    const SEEDS: u64 = 1_000;
    const SITUATIONS: &[&str] = &[SIBLINGS, SURVIVOR, STAYS_OUT];
    const EMPTY_LOGS: EmptyLogs = EmptyLogs::StayOut;

    fn faults() -> FaultSet {
        faults_and_lost_disks()
    }

    fn limits(choices: &mut impl Choose) -> Limits {
        Limits {
            keys_max: pick(choices, [65_536, 65_536, 3]),
            siblings_max: pick(choices, [64, 64, 2]),
            page_keys_max: pick(choices, [64, 2, 1]),
            page_bytes_max: pick(choices, [1 << 20, 1 << 20, 1]),
            requests_max: pick(choices, [65_536, 65_536, 3]),
            checkpoint_changes: pick(choices, [1_024, 16, 1]),
            exchange_interval_ms: pick(choices, [100, 50, 200]),
            purge_interval_ms: pick(choices, [0, 200, 20]),
            checkpoint_bytes_min: (choices.choose(2) == 1).then(|| pick(choices, [2_000, 500, 0])),
            value_bytes_max: sometimes(choices, 4, LARGE_VALUE_BYTES),
            crdt_bytes_max: None,
        }
    }

    fn config(limits: &Limits, id: NodeId, nodes: &[NodeId]) -> Result<Config, TestbedError> {
        let config = Config::new(id, nodes.iter().copied())
            .and_then(|config| {
                config.exchange_interval(Duration::from_millis(limits.exchange_interval_ms))
            })
            .and_then(|config| config.keys_max(limits.keys_max))
            .and_then(|config| config.value_bytes_max(limits.value_bytes_max()))
            .and_then(|config| config.siblings_max(limits.siblings_max))
            .and_then(|config| config.page_keys_max(limits.page_keys_max))
            .and_then(|config| config.page_bytes_max(limits.page_bytes_max))
            .and_then(|config| config.requests_max(limits.requests_max))
            .and_then(|config| config.key_bytes_max(KEYS[0].len()))
            .and_then(|config| match limits.checkpoint_bytes_min {
                Some(bytes_min) => Ok(config.checkpoint_bytes_min(bytes_min as u64)),
                None => config.checkpoint_changes(limits.checkpoint_changes),
            })
            .map_err(TestbedError::new)?
            // Clients send deletes with any context, and a delete must keep the values that its
            // context does not cover.
            .allow_empty_deletes(true);

        match limits.purge_interval_ms {
            0 => Ok(config),
            millis => {
                let config = config.purge_interval(Duration::from_millis(millis));
                config.map_err(TestbedError::new)
            }
        }
    }

    /// Clients and observer share one invariant checker.
    fn players(case: &Case, limits: &Limits) -> (Self::Clients, Self::Invariants) {
        let checker: Rc<RefCell<InvariantChecker>> = Rc::default();
        let workload =
            StoreClients::new(Rc::clone(&checker), Padding::new(limits.value_bytes_max()));
        let clients = limits.clients(case, workload);
        let purges = clients.purge_traffic(is_purge);
        (clients, (Invariants::new(checker, limits.log_bound(case)), purges))
    }

    fn rows(store: &EventualStore) -> Vec<Row> {
        rows::eventual(store)
    }

    fn annotate(clients: &Self::Clients, diagram: &mut SpaceTime) {
        if let Some(stale) = clients.inner.dialogue().stale_read() {
            stale.annotate(diagram);
        }
    }

    fn verdict(
        mut outcome: Outcome,
        clients: Self::Clients,
        (invariants, _): Self::Invariants,
    ) -> SeedRun {
        let (tally, mut workload) = clients.inner.finish();
        let mut key = invariants.violated_key.clone().or(clients.stalled_key);

        // A paused or busy node, or one with a stalled disk, may respond late.
        let was_stalled = invariants.has_slow_step
            || [Fault::Pause, Fault::SlowDisk].iter().any(|&fault| outcome.faults.get(fault) > 0);
        if outcome.violation.is_none() && !was_stalled {
            outcome.violation = workload.check_latency();
        }

        if outcome.violation.is_none() {
            match workload.check_history() {
                CheckResult::Holds => {}
                CheckResult::Violated { key: number, violation } => {
                    key = Some(KEYS[number as usize].into());
                    outcome.violation = Some(violation);
                }
                CheckResult::Unknown(reason) => {
                    outcome.unknown.get_or_insert(reason);
                }
            }
        }

        let evidence = match &outcome.violation {
            Some(_) => workload.evidence(key.as_ref()),
            None => Vec::new(),
        };
        let mut situations = workload.situations.clone();
        situations.add("deleted key dropped", invariants.keys_dropped());
        situations.add(STAYS_OUT, workload.wipes.rejections);
        situations.add("value at its limit", workload.padding.count);
        SeedRun {
            outcome,
            tally,
            situations,
            evidence,
            history: None,
            given_up: workload.stale_read().map(|stale| stale.evidence),
            diagram: None,
        }
    }
}

pub(super) const fn is_purge(message: &Message) -> bool {
    matches!(message, Message::Purge { .. } | Message::PurgeHeld { .. } | Message::PurgeEnd { .. })
}
