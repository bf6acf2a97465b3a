//! Upgrades that fill the key table: with longer replies, and to the next entry version.

use serde::{Deserialize, Serialize};

use super::*;
use crate::Context;

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct Old(u64);

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct New(u64);

#[derive(Debug, Deserialize, PartialEq, Serialize)]
struct OldReceipt {
    number: u64,
}

#[derive(Debug, Deserialize, PartialEq, Serialize)]
struct NewReceipt {
    number: u64,
    index_of_the_entry_that_has_placed_the_order: Option<u64>,
}

impl Service for Old {
    type Command = ();
    type Reply = OldReceipt;

    fn apply(&mut self, (): (), _: Context) -> OldReceipt {
        self.0 += 1;
        OldReceipt { number: self.0 }
    }
}

impl Service for New {
    const VERSION: u32 = 2;
    type Command = ();
    type Reply = NewReceipt;

    fn apply(&mut self, (): (), context: Context) -> NewReceipt {
        self.0 += 1;
        let index = (context.version >= 2).then_some(context.index);
        NewReceipt { number: self.0, index_of_the_entry_that_has_placed_the_order: index }
    }
}

/// Runs the even seeds, whose keys fill the table. `CONCORD_SEEDS` lengthens the campaign.
fn run<S: Simulated<Command = ()>>(simulation: &Simulation<S>) -> Result<Report, Violation> {
    let seeds = std::env::var("CONCORD_SEEDS").map_or(16, |seeds| seeds.parse().unwrap());
    let mut report = Report::default();
    for seed in (0..seeds).step_by(2) {
        report.add(&simulation.run_seed(seed, &|_, _| ())?.report);
    }
    Ok(report)
}

#[test]
fn reply_can_grow_with_full_key_table() {
    let report = run(&Simulation::<New>::new().upgrade_from::<Old>()).unwrap();
    assert!(report.upgrades >= 12, "{report}");
}

#[test]
fn entry_version_upgrade_survives_faults() {
    let next_release = Simulation::<Old> { entry_version: ENTRY_VERSION + 1, ..Simulation::new() };
    let report = run(&next_release.upgrade_from::<Old>()).unwrap();
    assert!(report.upgrades >= 12 && report.rollbacks > 0, "{report}");
}
