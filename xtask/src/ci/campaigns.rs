//! The steps that run campaigns.

use crate::campaign::{Campaign, Profile, build, determinism};
use crate::findings::Findings;
use crate::readme;
use crate::table::thousands;
use crate::workspace::{Workspace, read};

/// Seeds of the gate's run on five nodes, of which the page of `concord` shows the table.
const SEEDS_OF_FIVE: u64 = 10_000;
/// Sizes of the other clusters: those of even size have rules of their own for a majority.
const OTHER_SIZES: [&str; 5] = ["2", "3", "4", "6", "8"];
/// Seeds of the gate's run on each of them.
const SEEDS_OF_OTHERS: u64 = 1_000;

/// Nodes and seeds of the campaigns of the Redis node, whose seeds take far longer.
const REDIS: [(&str, &str); 4] = [("1", "150"), ("2", "150"), ("4", "200"), ("5", "700")];

/// Seeds of the short campaign, on each of its sizes.
const SEEDS_OF_SHORT: u64 = 500;

/// The gate's step for each change: some seconds on five nodes and on two.
pub(super) fn short(workspace: &Workspace) -> Findings {
    let run = || {
        let mut findings = Findings::default();
        let program = build(workspace, Profile::Release)?;
        let seeds = SEEDS_OF_SHORT.to_string();
        for nodes in ["5", "2"] {
            let campaigns =
                program.sim(&["--protocol", "core", "--nodes", nodes, "--seeds", &seeds])?;
            judge(&campaigns, &format!("{nodes} nodes"), &mut findings);
            let answered = campaigns.iter().map(|campaign| campaign.operations.ok).sum();
            findings.note(format!("{nodes} nodes: {} operations", thousands(answered)));
        }
        Ok(findings)
    };
    run().into()
}

fn judge(campaigns: &[Campaign], place: &str, findings: &mut Findings) {
    for campaign in campaigns {
        findings.failures.extend(campaign.failures(place));
        if campaign.operations.ok == 0 {
            findings
                .failures
                .push(format!("{}, {place}: no operation succeeded", campaign.protocol));
        }
    }
}

/// The gate's step: the campaign that the page of `concord` shows, on five nodes, and shorter ones on other clusters.
pub(super) fn step(workspace: &Workspace) -> Findings {
    main_job(workspace).into()
}

fn main_job(workspace: &Workspace) -> Result<Findings, String> {
    let mut findings = Findings::default();
    let program = build(workspace, Profile::Release)?;
    let main = program.sim(&["--protocol", "core", "--seeds", &SEEDS_OF_FIVE.to_string()])?;
    judge(&main, "5 nodes", &mut findings);
    let seeds = SEEDS_OF_OTHERS.to_string();
    for nodes in OTHER_SIZES {
        let campaigns =
            program.sim(&["--protocol", "core", "--nodes", nodes, "--seeds", &seeds])?;
        judge(&campaigns, &format!("{nodes} nodes"), &mut findings);
    }
    for (nodes, seeds) in REDIS {
        let campaigns =
            program.sim(&["--protocol", "redis", "--nodes", nodes, "--seeds", seeds])?;
        judge(&campaigns, &format!("{nodes} nodes"), &mut findings);
    }
    for campaign in &main {
        findings.note(format!(
            "{}: {} operations, {} faults",
            campaign.protocol,
            thousands(campaign.operations.ok),
            thousands(campaign.faults_delivered())
        ));
    }
    let page = |path: &str| read(&workspace.root.join(path));
    findings.failures.extend(readme::differs_from_campaigns(&page(readme::SIM_PAGE)?, &main));
    findings.failures.extend(readme::differs_from_cap(&page(readme::CAP_PAGE)?, &program.cap()?));
    findings
        .failures
        .extend(readme::differs_from_explore(&page(readme::EXPLORE_PAGE)?, &program.explore()?));
    Ok(findings)
}

/// The gate's step: the same seeds give the same hash wherever they run.
pub(super) fn determinism_step(workspace: &Workspace) -> Findings {
    determinism(workspace)
        .map(|(notes, failures)| Findings { notes, failures, ..Findings::default() })
        .into()
}
