//! Simulated system for the strong store: leaderless linearizable registers on quorums (ABD).

mod clients;
mod invariants;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use consistency::strong::invariants::InvariantChecker;
use consistency::strong::{Config, Store};
use serde::{Deserialize, Serialize};
use simulator::{FaultSet, Outcome};
use transport::{Choose, NodeId};

use self::clients::Registers;
use self::invariants::Invariants;
use crate::error::TestbedError;
use crate::sim::case::Case;
use crate::sim::clients::Clients;
use crate::sim::limits::{VALUE_BYTES_MAX, pick};
use crate::sim::quorums::Quorums;
use crate::sim::situations::Situations;
use crate::sim::system::{About, SeedRun, System, faults_and_lost_disks};

/// Registers on quorums.
pub(crate) struct Strong;

/// The limits of its nodes.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    operations_max: usize,
    keys_max: usize,
    patience_ms: u64,
    checkpoint_bytes_min: u64,
    always_write_back: bool,
    quorums: Quorums,
    /// Zero: deleted keys are kept. Absent in older files.
    #[serde(default)]
    purge_interval_ms: u64,
}

impl System for Strong {
    type Process = Store;
    type Limits = Limits;
    type Clients = Clients<Registers>;
    type Invariants = Invariants;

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

    fn faults() -> FaultSet {
        faults_and_lost_disks()
    }

    fn limits(choices: &mut impl Choose) -> Limits {
        Limits {
            operations_max: pick(choices, [1_024, 1_024, 3]),
            keys_max: pick(choices, [65_536, 65_536, 3]),
            patience_ms: pick(choices, [10_000, 1_000, 200]),
            checkpoint_bytes_min: pick(choices, [1 << 20, 2_000, 0]),
            always_write_back: pick(choices, [0, 0, 1]) == 1,
            quorums: Quorums::drawn(choices),
            purge_interval_ms: pick(choices, [0, 200, 20]),
        }
    }

    fn config(limits: &Limits, id: NodeId, nodes: &[NodeId]) -> Result<Config, TestbedError> {
        let quorums = limits.quorums.system(nodes, 1).map_err(TestbedError::new)?;
        let config = Config::new(id, quorums)
            .and_then(|config| config.operations_max(limits.operations_max))
            .and_then(|config| config.keys_max(limits.keys_max))
            .and_then(|config| config.value_bytes_max(VALUE_BYTES_MAX))
            .and_then(|config| config.patience(Duration::from_millis(limits.patience_ms)))
            .map_err(TestbedError::new)?;
        let config = config
            .checkpoint_bytes_min(limits.checkpoint_bytes_min)
            .always_write_back(limits.always_write_back);
        match limits.purge_interval_ms {
            0 => Ok(config),
            millis => {
                let config = config.purge_interval(Duration::from_millis(millis));
                config.map_err(TestbedError::new)
            }
        }
    }

    /// The disks must hold every acknowledged write.
    fn players(case: &Case, _: &Limits) -> (Clients<Registers>, Invariants) {
        let ledger: Rc<RefCell<InvariantChecker>> = Rc::default();
        let registers = Registers::new(case, Rc::clone(&ledger));
        let clients = Clients::new(case, Self::CHAOS, registers);
        (clients, Invariants::new(ledger))
    }

    fn verdict(outcome: Outcome, clients: Clients<Registers>, invariants: Invariants) -> SeedRun {
        let (tally, registers) = clients.finish();
        let mut situations = Situations::of("deleted key dropped", invariants.keys_dropped());
        situations.add("return refused", registers.disks.returns_refused);
        situations.add("value at its limit", registers.full_values);
        SeedRun { situations, ..registers.history.check(outcome, tally) }
    }
}
