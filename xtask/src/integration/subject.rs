//! The subjects of the campaigns: the protocols of `concord sim`, and both kinds of `service`.

use crate::campaign::Program;

const SERVICES: [&str; 2] = ["service-memory", "service-disk"];

/// The first half of these seeds includes an upgrade.
const SERVICE_SEEDS: u64 = 250;

#[derive(Debug, PartialEq)]
pub(super) struct Subject {
    pub(super) name: String,
    /// The default number of seeds.
    pub(super) seeds: u64,
    /// The faults that the protocol does not tolerate.
    pub(super) excluded_faults: Vec<String>,
}

impl Subject {
    /// `memory` or `disk` for a service, and `None` for a protocol.
    pub(super) fn service_kind(&self) -> Option<&str> {
        self.name.strip_prefix("service-")
    }

    /// The part of a fault set that applies to a cluster of this size, if any.
    pub(super) fn applicable_faults(&self, set: &str, nodes: u32) -> Option<String> {
        // The simulation of a service always draws its own faults.
        if self.service_kind().is_some() {
            return (set == "all").then(|| set.to_owned());
        }

        let is_tolerated = |fault: &str| self.excluded_faults.iter().all(|other| other != fault);
        let faults: Vec<_> = set
            .split(',')
            .map(str::trim)
            .filter(|fault| is_tolerated(fault) && nodes >= nodes_min(fault))
            .collect();
        (!faults.is_empty()).then(|| faults.join(","))
    }
}

/// The smallest cluster for which `concord sim` accepts a fault.
fn nodes_min(fault: &str) -> u32 {
    match fault {
        "partial" => 3,
        "loss" | "duplicate" | "reorder" | "delay" | "partition" | "one-way" | "lost-disk" => 2,
        _ => 1,
    }
}

/// The subjects that `--protocol` names. An unknown protocol or fault is an error.
pub(super) fn select(
    concord: &Program,
    name: &str,
    fault_sets: &[String],
) -> Result<Vec<Subject>, String> {
    let mut subjects = Vec::new();
    if !SERVICES.contains(&name) {
        let selected = concord.sim(&["--protocol", name, "--seed", "0", "--ops", "1"])?;
        let list = concord.list()?;
        for campaign in selected {
            let name = campaign.protocol;
            let seeds = default_seeds(&list, &name)
                .ok_or_else(|| format!("`concord sim --list` shows no seeds for {name}"))?;
            subjects.push(Subject { name, seeds, excluded_faults: Vec::new() });
        }
    }

    // A run of all protocols reports which of the listed faults each one excludes.
    for set in fault_sets {
        for campaign in concord.sim(&["--faults", set, "--seed", "0", "--ops", "1"])? {
            if let Some(subject) = subjects.iter_mut().find(|it| it.name == campaign.protocol) {
                subject.excluded_faults.extend(campaign.left_out_faults);
            }
        }
    }

    for service in SERVICES.into_iter().filter(|service| name == "all" || name == *service) {
        let name = service.to_owned();
        subjects.push(Subject { name, seeds: SERVICE_SEEDS, excluded_faults: Vec::new() });
    }
    Ok(subjects)
}

/// Reads a protocol's default number of seeds from the output of `concord sim --list`.
fn default_seeds(list: &str, protocol: &str) -> Option<u64> {
    let heading = format!("{protocol}:");
    let mut entry = list.lines().skip_while(|line| !line.starts_with(&heading));
    entry.find_map(|line| line.strip_prefix("  seeds:"))?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_seeds_are_read_per_protocol() {
        let list = "raft: a store\n  seeds:      3000\nset: a CRDT\n  seeds:      300\n";
        assert_eq!(default_seeds(list, "raft"), Some(3_000));
        assert_eq!(default_seeds(list, "set"), Some(300));
        assert_eq!(default_seeds(list, "map"), None);
    }
}
