//! `cargo xtask integration`: long simulation campaigns over protocols, cluster sizes and fault
//! sets, the determinism check, and the tests marked `ignore`.

use crate::Answer;
use crate::campaign::{self, Profile};
use crate::ci::ignored_tests;
use crate::workspace::Workspace;

/// A random subset of all faults, no faults, and each fault family alone.
const FAULT_SETS: [&str; 6] = [
    "all",
    "none",
    "loss,duplicate,reorder,delay",
    "partition,one-way,partial",
    "crash,torn,slow-disk,disk-failure",
    "pause,clock-offset,clock-drift,clock-jump",
];

/// `cargo xtask integration`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example: cargo xtask integration --seeds 2000 --nodes 3,5 --faults all")]
pub(crate) struct Args {
    /// Seeds for each protocol, cluster size and set of faults.
    #[arg(long, default_value_t = 2_000, value_name = "N")]
    seeds: u64,
    /// Cluster sizes.
    #[arg(long, value_delimiter = ',', default_value = "3,4,5,7", value_name = "LIST")]
    nodes: Vec<u32>,
    /// Fault sets, as for `concord sim --faults`: `all` picks a random subset for each seed, and a
    /// list enables all its faults in every seed. Repeat the option for several sets.
    #[arg(long, default_values = FAULT_SETS, value_name = "SET")]
    faults: Vec<String>,
    /// One protocol only, by the name that `concord sim --protocol` takes.
    #[arg(long, default_value = "all", value_name = "NAME")]
    protocol: String,
    /// Skip the tests marked `ignore`, which take half an hour.
    #[arg(long)]
    only_campaigns: bool,
}

pub(crate) fn run(args: &Args) -> Answer {
    let workspace = Workspace::load()?;
    let program = campaign::build(&workspace, Profile::Release)?;
    let mut table = campaign::table();
    let mut failures = Vec::new();
    for faults in &args.faults {
        for nodes in &args.nodes {
            eprintln!("     {nodes} nodes, faults {faults}, {} seeds ...", args.seeds);
            let (nodes, seeds) = (nodes.to_string(), args.seeds.to_string());
            let words = [
                ["--protocol", &args.protocol],
                ["--nodes", &nodes],
                ["--seeds", &seeds],
                ["--faults", faults],
            ];
            match program.sim(words.as_flattened()) {
                Err(failure) => failures.push(failure),
                Ok(campaigns) => {
                    for campaign in &campaigns {
                        table.row(campaign::row(campaign, &nodes, faults));
                        let place = format!("{nodes} nodes, faults {faults}");
                        failures.extend(campaign.failures(&place));
                    }
                }
            }
        }
    }
    println!("{table}");
    let (hashes, differences) = campaign::determinism(&workspace)?;
    for hash in hashes {
        println!("same in two processes, debug and release: {hash}");
    }
    failures.extend(differences);
    if !args.only_campaigns {
        eprintln!("     the tests marked `ignore` ...");
        if !ignored_tests(&workspace)? {
            failures.push("the tests marked `ignore`: see their output above".to_owned());
        }
    }
    for failure in &failures {
        println!("FAIL {failure}");
    }
    println!("{} violated or failed", failures.len());
    Ok(failures.is_empty())
}
