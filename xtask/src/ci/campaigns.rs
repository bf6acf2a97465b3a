//! CI steps that run simulation campaigns.

use crate::campaign::{Campaign, Profile, build, determinism};
use crate::findings::Findings;
use crate::readme;
use crate::table::thousands;
use crate::workspace::{Workspace, read};

/// The number of seeds for five-node clusters.
const FIVE_NODE_SEEDS: u64 = 10_000;
/// The other cluster sizes. Even sizes matter, because they can split without a majority.
const OTHER_SIZES: [&str; 5] = ["2", "3", "4", "6", "8"];
/// The number of seeds for each of the [`OTHER_SIZES`].
const OTHER_SIZE_SEEDS: u64 = 1_000;

/// Cluster sizes and seeds for the protocol `redis`, whose seeds take far longer.
const REDIS: [(&str, &str); 4] = [("1", "150"), ("2", "150"), ("3", "200"), ("4", "200")];
const REDIS_FIVE_NODE_SEEDS: &str = "700";

/// The Raft seeds that a plain `concord sim` runs.
const RAFT_DEFAULT_SEEDS: u64 = 3_000;

/// Seeds for each cluster size in the step `seeds`.
const SHORT_SEEDS: u64 = 50;

/// The CI step `seeds`: a few seconds of simulation on five nodes and on two, with debug assertions
/// and overflow checks. The steps `campaign` and `sizes` run many more seeds.
pub(super) fn short(workspace: &Workspace) -> Findings {
    let run = || {
        let mut findings = Findings::default();
        let program = build(workspace, Profile::Debug)?;
        let seeds = SHORT_SEEDS.to_string();
        for nodes in ["5", "2"] {
            let campaigns =
                program.sim(&["--protocol", "core", "--nodes", nodes, "--seeds", &seeds])?;
            record_failures(&campaigns, &format!("{nodes} nodes"), &mut findings);
            let succeeded = campaigns.iter().map(|campaign| campaign.operations.ok).sum();
            findings.note(format!("{nodes} nodes: {} operations", thousands(succeeded)));
        }
        Ok(findings)
    };
    run().into()
}

fn record_failures(campaigns: &[Campaign], context: &str, findings: &mut Findings) {
    for campaign in campaigns {
        findings.failures.extend(campaign.failures(context));
        if campaign.operations.ok == 0 {
            findings
                .failures
                .push(format!("{}, {context}: no operation succeeded", campaign.protocol));
        }
    }
}

/// The CI step `campaign`: a long campaign on five nodes.
pub(super) fn step(workspace: &Workspace) -> Findings {
    main_job(workspace).into()
}

fn main_job(workspace: &Workspace) -> Result<Findings, String> {
    let mut findings = Findings::default();
    let program = build(workspace, Profile::Release)?;
    let main = program.sim(&["--protocol", "core", "--seeds", &FIVE_NODE_SEEDS.to_string()])?;
    record_failures(&main, "5 nodes", &mut findings);
    let redis = program.sim(&["--protocol", "redis", "--seeds", REDIS_FIVE_NODE_SEEDS])?;
    record_failures(&redis, "5 nodes", &mut findings);

    for campaign in &main {
        findings.note(format!(
            "{}: {} operations, {} faults",
            campaign.protocol,
            thousands(campaign.operations.ok),
            thousands(campaign.faults_delivered())
        ));
    }
    Ok(findings)
}

/// The CI step `sizes`, which complements a plain `concord sim`: the other cluster sizes, further
/// seeds of Raft, and the classes in the guide of `concord cap`.
pub(super) fn sizes(workspace: &Workspace) -> Findings {
    other_sizes(workspace).into()
}

fn other_sizes(workspace: &Workspace) -> Result<Findings, String> {
    let mut findings = Findings::default();
    let program = build(workspace, Profile::Release)?;

    let first = RAFT_DEFAULT_SEEDS.to_string();
    let seeds = (FIVE_NODE_SEEDS - RAFT_DEFAULT_SEEDS).to_string();
    let raft = program.sim(&["--protocol", "raft", "--first-seed", &first, "--seeds", &seeds])?;
    record_failures(&raft, "5 nodes", &mut findings);

    let seeds = OTHER_SIZE_SEEDS.to_string();
    for nodes in OTHER_SIZES {
        let campaigns =
            program.sim(&["--protocol", "core", "--nodes", nodes, "--seeds", &seeds])?;
        record_failures(&campaigns, &format!("{nodes} nodes"), &mut findings);
    }
    for (nodes, seeds) in REDIS {
        let campaigns =
            program.sim(&["--protocol", "redis", "--nodes", nodes, "--seeds", seeds])?;
        record_failures(&campaigns, &format!("{nodes} nodes"), &mut findings);
    }

    let page = read(&workspace.root.join(readme::CAP_PAGE))?;
    findings.failures.extend(readme::differs_from_cap(&page, &program.cap()?));
    Ok(findings)
}

/// The CI step `determinism`: the same seeds give the same hash in every process and profile.
pub(super) fn determinism_step(workspace: &Workspace) -> Findings {
    let findings = |(compared, failures): (Vec<String>, _)| {
        let notes = vec![format!("{} results compared", compared.len())];
        Findings { notes, failures, ..Findings::default() }
    };
    determinism(workspace).map(findings).into()
}
