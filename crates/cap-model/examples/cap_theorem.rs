//! The CAP theorem on two sample stores: prints a witness and the PACELC classes of each.
//!
//! Run it with `cargo run -p cap-model --example cap_theorem`.

use cap_model::sample::SampleStore;
use cap_model::transport::NodeId;
use cap_model::{CapError, Settings, Side, pacelc, refute};

fn main() -> Result<(), CapError> {
    let stores = [
        ("a store that waits for a majority", SampleStore::majority(3)?),
        ("a store that responds at once", SampleStore::local(3)?),
    ];
    for (name, store) in stores {
        println!("{name}:");

        // Gilbert and Lynch's proof as a test: isolate n0, write on one side, read on the other.
        let refutation = refute(&store, Side::of([NodeId(0)])?, &Settings::default())?;
        assert!(refutation.is_refuted());
        if let Some(witness) = refutation.cases.iter().find_map(|case| case.finding.witness()) {
            println!("  {witness}");
        }

        // PACELC: in a Partition, Availability or Consistency; Else, Latency or Consistency.
        for claim in pacelc::classify(&store)?.claims {
            println!("  {}: {}", claim.operation, claim.notation());
        }
    }
    Ok(())
}
