//! `[workload]` and `[strategy]`: the read fraction, the objective and the limits.

use strategy::{Limits, Objective};

use super::nearest::nearest;
use super::nodes::{Node, Zone};
use super::source::{Entry, Location};
use crate::error::PlanError;

/// The maximum number of read fractions.
const FRACTIONS_MAX: usize = 64;

/// The maximum number of failures that a strategy can be required to tolerate.
const FAILURES_MAX: u64 = 1_024;

/// The objective and the limits of a candidate's strategy.
#[derive(Clone, Debug, Default)]
pub(crate) struct StrategyOptions {
    pub(crate) objective: Objective,
    pub(crate) limits: Limits,
    pub(crate) failures: usize,
    /// The positions of the failure count and the limits, for reporting infeasibility later.
    pub(crate) failures_location: Option<Location>,
    pub(crate) limits_location: Option<Location>,
}

/// The read fractions with normalized weights. The default is 0.5.
pub(super) fn workload(entry: Option<Entry<'_>>) -> Result<Vec<(f64, f64)>, PlanError> {
    let half = || vec![(0.5, 1.0)];
    let Some(entry) = entry else {
        return Ok(half());
    };
    let table = entry.table("a table, as in { read_fraction = 0.9 }")?;
    table.allow_only(&["read_fraction", "clients"])?;
    if table.get("read_fraction").is_none() && table.get("clients").is_some() {
        return Ok(half());
    }
    let entry =
        table.require("read_fraction", "the fraction of operations that are reads, from 0 to 1")?;
    read_fractions(&entry)
}

/// Reads the relative number of clients per zone from `[workload]`. An unlisted zone has no
/// clients. Empty if the file has no `clients` key.
pub(super) fn clients(entry: Option<Entry<'_>>, zones: &[Zone]) -> Result<Vec<f64>, PlanError> {
    let workload = entry.map(|entry| entry.table("a table")).transpose()?;
    let Some(entry) = workload.and_then(|table| table.get("clients")) else {
        return Ok(Vec::new());
    };

    let mut weights = vec![0.0; zones.len()];
    let expected = "zones and weights, as in { us-east = 3, eu = 1 }";
    for (key, weight) in entry.table(expected)?.entries() {
        let Some(index) = zones.iter().position(|zone| zone.name == key.text) else {
            let suggestion = nearest(&key.text, zones.iter().map(|zone| zone.name.as_str()));
            return Err(key.invalid(format_args!("no node is in this zone{suggestion}")));
        };
        weights[index] = weight.number("a weight from 0 to 1e9", 0.0..=1e9)?;
    }
    if weights.iter().all(|weight| *weight == 0.0) {
        return Err(entry.expected(expected));
    }
    Ok(weights)
}

/// Parses the read fractions, and normalizes their weights to sum to one.
fn read_fractions(entry: &Entry<'_>) -> Result<Vec<(f64, f64)>, PlanError> {
    if entry.is_number() {
        return Ok(vec![(entry.probability()?, 1.0)]);
    }

    let expected =
        "a share of reads from 0 to 1, or shares and weights, as in { \"0.9\" = 10, \"0.5\" = 90 }";
    let shares = entry.table(expected)?.entries();
    if shares.is_empty() || shares.len() > FRACTIONS_MAX {
        return Err(entry.invalid(format_args!(
            "expected 1 to {FRACTIONS_MAX} shares with weights, but found {}",
            shares.len()
        )));
    }

    let mut parts: Vec<(f64, f64)> = Vec::new();
    for (key, weight) in &shares {
        if weight.table("").is_ok() {
            return Err(key.invalid(
                "a share must be quoted, as in { \"0.9\" = 1 }: otherwise TOML reads it as a dotted key",
            ));
        }
        let share = key.share("a share of reads, from 0 to 1")?;
        if parts.iter().any(|(known, _)| *known == share) {
            return Err(key.invalid(format_args!("the share {share} is listed twice")));
        }
        parts.push((share, weight.number("a weight above 0, at most 1e9", 1e-9..=1e9)?));
    }

    let sum: f64 = parts.iter().map(|(_, weight)| weight).sum();
    Ok(parts.into_iter().map(|(share, weight)| (share, weight / sum)).collect())
}

/// Reads `[strategy]`, or a candidate's override. Omitted keys keep their values.
pub(super) fn options(
    entry: Option<Entry<'_>>,
    defaults: &StrategyOptions,
    nodes: &[Node],
) -> Result<StrategyOptions, PlanError> {
    let mut options = defaults.clone();
    let is_slow = |node: &Node| node.costs.latency_ms > 0.0;
    let has_latency = |entry: &Entry<'_>| match nodes.iter().any(is_slow) {
        true => Ok(()),
        false => {
            Err(entry.invalid("no node has a `latency_ms` above 0, so there is none to compare"))
        }
    };

    let Some(entry) = entry else {
        return Ok(options);
    };
    let table = entry.table("a table, as in { optimize = \"load\", f = 0 }")?;
    table.allow_only(&["optimize", "f", "limits"])?;
    if let Some(entry) = table.get("optimize") {
        options.objective = entry.choice(&[
            ("load", Objective::Load),
            ("network", Objective::Network),
            ("latency", Objective::Latency),
        ])?;
        if options.objective == Objective::Latency {
            has_latency(&entry)?;
        }
    }
    if let Some(entry) = table.get("f") {
        // The value is at most 1,024, so the cast is lossless.
        options.failures = entry.integer(0..=FAILURES_MAX)? as usize;
        options.failures_location = Some(entry.location());
    }

    if let Some(entry) = table.get("limits") {
        let table = entry.table("a table, as in { load_max = 0.001, latency_ms_max = 4 }")?;
        table.allow_only(&["load_max", "latency_ms_max", "network_load_max"])?;
        let limits = &mut options.limits;
        for (key, limit) in [
            ("load_max", &mut limits.load_max),
            ("latency_ms_max", &mut limits.latency_ms_max),
            ("network_load_max", &mut limits.network_load_max),
        ] {
            if let Some(entry) = table.get(key) {
                *limit = Some(entry.number("a limit, from 0 to 1e12", 0.0..=1e12)?);
            }
        }
        if let Some(entry) = table.get("latency_ms_max") {
            has_latency(&entry)?;
        }
        options.limits_location = Some(table.location());
    }
    Ok(options)
}
