//! Simulated system for the strong store: leaderless linearizable registers on quorums (ABD).

mod clients;
mod incarnations;
mod invariants;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use concord_harness::case::Case;
use concord_harness::clients::{Clients, Expectations, LoadedClients, PurgeTraffic};
use concord_harness::disks::EmptyLogs;
use concord_harness::limits::{LARGE_VALUE_BYTES, Padding, VALUE_BYTES_MAX, pick, sometimes};
use concord_harness::log_bound::LogBound;
use concord_harness::quorums::Quorums;
use concord_harness::situations::Situations;
use concord_harness::system::{About, SeedRun, System, faults_and_lost_disks};
use consistency::strong::invariants::InvariantChecker;
use consistency::strong::{Config, Message, Store};
use serde::{Deserialize, Serialize};
use simulator::{FaultSet, Outcome};
use transport::NodeId;
use transport::environment::Choose;

use self::clients::{Registers, TIE};
use self::incarnations::Incarnations;
use self::invariants::Invariants;
use super::eventual::keys::{ITEM_BYTES, KEYS};
use super::eventual::wipes::STAYS_OUT;
use crate::error::TestbedError;

/// Registers on quorums.
pub(crate) struct Strong;

/// The node limits.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    operations_max: usize,
    keys_max: usize,
    #[serde(rename = "patience_ms")]
    request_timeout_ms: u64,
    checkpoint_bytes_min: usize,
    always_write_back: bool,
    quorums: Quorums,
    /// Zero keeps the default, which is too long for a run to wait for. Absent in older replay files.
    #[serde(default)]
    purge_interval_ms: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    value_bytes_max: Option<usize>,
    /// A low limit shrinks the frames, so that checkpoints, copies and purges need several pages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key_bytes_max: Option<usize>,
    /// The first retransmission timeout, and a quarter of the longest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    resend_after_ms: Option<u64>,
}

impl Limits {
    fn value_bytes_max(&self) -> usize {
        self.value_bytes_max.unwrap_or(VALUE_BYTES_MAX)
    }

    /// The only node to which `keys_max` applies, in some runs of three nodes. The others have room
    /// for all keys, as during a rolling change of the limit, so only this one overflows.
    ///
    /// Progress must not depend on it: the others are a quorum, and no purge is expected.
    fn undersized_node(&self, nodes: usize) -> Option<NodeId> {
        let is_dispensable =
            matches!(self.quorums, Quorums::Majority) && self.purge_interval_ms == 0;
        (nodes == 3 && self.keys_max == 1 && is_dispensable).then_some(NodeId(0))
    }

    /// The maximum number of log records in the absence of crashes.
    ///
    /// A checkpoint starts at the end of the step in which the newer records exceed both the size
    /// of the state and `checkpoint_bytes_min`. A step writes a version for each pending operation
    /// or key, and at most two other records.
    fn records_max(&self) -> usize {
        let state_bytes = KEYS.len() * (ITEM_BYTES + KEYS[0].len() + self.value_bytes_max());
        let changes = self.checkpoint_bytes_min.max(state_bytes) / ITEM_BYTES;
        let step = self.operations_max.max(KEYS.len()).saturating_add(2);

        // The disk may have the last checkpoint, and all but the last record of the next. Only a
        // checkpoint of several pages is interleaved with changes.
        let has_one_page = self.key_bytes_max.is_none() && self.value_bytes_max.is_none();
        let between = changes.saturating_add(step);
        match has_one_page {
            true => between.saturating_add(4 + 3),
            false => between.saturating_add(KEYS.len() + 3).saturating_mul(2),
        }
    }
}

impl System for Strong {
    type Process = Store;
    type Limits = Limits;
    type Clients = LoadedClients<Registers>;
    type Invariants = (Invariants, (PurgeTraffic<Message>, Incarnations));

    const ABOUT: About = About {
        name: "strong",
        what: "a register store on quorums (Attiya, Bar-Noy, Dolev), without consensus",
        promise: "linearizable; available at every node that reaches a quorum",
        checked: "monotonic versions, one value per timestamp; a write quorum of disks holds every acknowledged version; the clients' history",
        crates: &["stores"],
        assumes: "",
        gives_up: None,
    };

    const SEEDS: u64 = 2_000;
    const SITUATIONS: &[&str] = &[TIE, STAYS_OUT];
    const EMPTY_LOGS: EmptyLogs = EmptyLogs::StayOutOrRejoin;

    fn faults() -> FaultSet {
        faults_and_lost_disks()
    }

    fn limits(choices: &mut impl Choose) -> Limits {
        let mut limits = Limits {
            operations_max: pick(choices, [1_024, 1_024, 3]),
            keys_max: pick(choices, [65_536, 65_536, 3]),
            request_timeout_ms: pick(choices, [10_000, 1_000, 200]),
            checkpoint_bytes_min: pick(choices, [1 << 20, 2_000, 0]),
            always_write_back: pick(choices, [0, 0, 1]) == 1,
            quorums: Quorums::drawn(choices),
            purge_interval_ms: pick(choices, [0, 200, 20]),
            value_bytes_max: sometimes(choices, 4, LARGE_VALUE_BYTES),
            key_bytes_max: sometimes(choices, 3, KEYS[0].len()),
            resend_after_ms: sometimes(choices, 8, 10),
        };

        // With up to three nodes, this also reaches the limit on keys that other members admitted.
        if limits.keys_max < KEYS.len() {
            limits.keys_max = sometimes(choices, 4, 1).unwrap_or(limits.keys_max);
        }
        limits
    }

    fn config(limits: &Limits, id: NodeId, nodes: &[NodeId]) -> Result<Config, TestbedError> {
        let quorums = limits.quorums.system(nodes, 1).map_err(TestbedError::new)?;
        let keys_max = match limits.undersized_node(nodes.len()) {
            Some(undersized) if undersized != id => KEYS.len(),
            _ => limits.keys_max,
        };
        let config = Config::new(id, quorums)
            .and_then(|config| config.operations_max(limits.operations_max))
            .and_then(|config| config.keys_max(keys_max))
            .and_then(|config| config.value_bytes_max(limits.value_bytes_max()))
            .and_then(|config| {
                config.request_timeout(Duration::from_millis(limits.request_timeout_ms))
            })
            .map_err(TestbedError::new)?;
        let mut config = config
            .checkpoint_bytes_min(limits.checkpoint_bytes_min as u64)
            .always_write_back(limits.always_write_back);

        if let Some(bytes_max) = limits.key_bytes_max {
            config = config.key_bytes_max(bytes_max).map_err(TestbedError::new)?;
        }
        if let Some(wait) = limits.resend_after_ms.map(Duration::from_millis) {
            config = config
                .resend_after(wait)
                .and_then(|config| config.resend_interval_max(wait.saturating_mul(4)))
                .map_err(TestbedError::new)?;
        }
        match limits.purge_interval_ms {
            0 => Ok(config),
            millis => {
                let config = config.purge_interval(Duration::from_millis(millis));
                config.map_err(TestbedError::new)
            }
        }
    }

    /// Clients and invariants share one checker, which verifies that the disks hold every
    /// acknowledged write.
    fn players(case: &Case, limits: &Limits) -> (Self::Clients, Self::Invariants) {
        let checker: Rc<RefCell<InvariantChecker>> = Rc::default();
        let padding = Padding::new(limits.value_bytes_max());
        let undersized = limits.undersized_node(case.nodes as usize);
        let registers = Registers::new(case, Rc::clone(&checker), padding, undersized);
        let clients = Clients::new(case, Self::CHAOS, registers);
        let expectations = Expectations {
            has_room: limits.keys_max >= KEYS.len(),
            has_purges: limits.purge_interval_ms > 0,
        };
        let log_bound = LogBound::new(
            case.nodes,
            Some(limits.records_max()),
            Some(limits.checkpoint_bytes_min),
        );
        let clients = LoadedClients::new(clients, expectations);
        let purges = clients.purge_traffic(is_purge);
        let invariants = Invariants::new(checker, log_bound, case.runs_founding);
        (clients, (invariants, (purges, Incarnations::default())))
    }

    fn verdict(
        outcome: Outcome,
        clients: Self::Clients,
        (invariants, _): Self::Invariants,
    ) -> SeedRun {
        let (tally, registers) = clients.inner.finish();
        let mut situations = Situations::of("deleted key dropped", invariants.keys_dropped());
        situations.add("return refused", registers.disks.returns_refused);
        situations.add("value at its limit", registers.padding.count);
        situations.add(STAYS_OUT, registers.stays_out);
        situations.add(TIE, registers.ties);
        SeedRun { situations, ..registers.history.check(outcome, tally) }
    }
}

const fn is_purge(message: &Message) -> bool {
    matches!(
        message,
        Message::Purge { .. }
            | Message::PurgeHeld { .. }
            | Message::PurgeEnd { .. }
            | Message::PurgeEndRequest { .. }
    )
}
