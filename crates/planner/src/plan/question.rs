//! `[workload]` and `[strategy]`: the read fraction, the objective and the limits.

use strategy::{Limits, Objective};

use super::nearest::nearest;
use super::nodes::{Node, Zone};
use super::source::{Entry, Place};
use crate::error::PlanError;

/// The most read fractions.
const FRACTIONS_MAX: usize = 64;

/// The most failures that a strategy tolerates.
const FAILURES_MAX: u64 = 1_024;

/// The objective and the limits of a candidate's strategy.
#[derive(Clone, Debug, Default)]
pub(crate) struct Wanted {
    pub(crate) objective: Objective,
    pub(crate) limits: Limits,
    pub(crate) failures: usize,
    /// The positions of the failure count and the limits, for reporting infeasibility later.
    pub(crate) failures_place: Option<Place>,
    pub(crate) limits_place: Option<Place>,
}

/// The read fractions with normalized weights. The default is 0.5.
pub(super) fn workload(entry: Option<Entry<'_>>) -> Result<Vec<(f64, f64)>, PlanError> {
    let half = || vec![(0.5, 1.0)];
    let Some(entry) = entry else {
        return Ok(half());
    };
    let table = entry.table("a table, as in { read_fraction = 0.9 }")?;
    table.only(&["read_fraction", "clients"])?;
    if table.get("read_fraction").is_none() && table.get("clients").is_some() {
        return Ok(half());
    }
    let entry = table.need("read_fraction", "how many of the operations are reads, from 0 to 1")?;
    read_fractions(&entry)
}

/// The weights of the zones by their clients, from `[workload]`: a zone that is not named has none. Empty if the file
/// does not say where clients are.
pub(super) fn clients(entry: Option<Entry<'_>>, zones: &[Zone]) -> Result<Vec<f64>, PlanError> {
    let workload = entry.map(|entry| entry.table("a table")).transpose()?;
    let Some(entry) = workload.and_then(|table| table.get("clients")) else {
        return Ok(Vec::new());
    };
    let mut weights = vec![0.0; zones.len()];
    let what = "zones and weights, as in { us-east = 3, eu = 1 }";
    for (key, weight) in entry.table(what)?.entries() {
        let Some(place) = zones.iter().position(|zone| zone.name == key.text) else {
            let guess = nearest(&key.text, zones.iter().map(|zone| zone.name.as_str()));
            return Err(key.wrong(format_args!("no node is in this zone{guess}")));
        };
        weights[place] = weight.number("a weight from 0 to 1e9", 0.0..=1e9)?;
    }
    if weights.iter().all(|weight| *weight == 0.0) {
        return Err(entry.expected(what));
    }
    Ok(weights)
}

/// The shares of reads with their weights, which add up to one.
fn read_fractions(entry: &Entry<'_>) -> Result<Vec<(f64, f64)>, PlanError> {
    if entry.is_number() {
        return Ok(vec![(entry.probability()?, 1.0)]);
    }
    let what =
        "a share of reads from 0 to 1, or shares and weights, as in { \"0.9\" = 10, \"0.5\" = 90 }";
    let shares = entry.table(what)?.entries();
    if shares.is_empty() || shares.len() > FRACTIONS_MAX {
        return Err(entry.wrong(format_args!(
            "expected 1 to {FRACTIONS_MAX} shares with weights, and found {}",
            shares.len()
        )));
    }
    let mut parts: Vec<(f64, f64)> = Vec::new();
    for (key, weight) in &shares {
        if weight.table("").is_ok() {
            return Err(key.wrong(
                "a share must be quoted, as in { \"0.9\" = 1 }: otherwise TOML reads it as a dotted key",
            ));
        }
        let share = key.share("a share of reads, from 0 to 1")?;
        if parts.iter().any(|(known, _)| *known == share) {
            return Err(key.wrong(format_args!("the share {share} is listed twice")));
        }
        parts.push((share, weight.number("a weight above 0, at most 1e9", 1e-9..=1e9)?));
    }
    let sum: f64 = parts.iter().map(|(_, weight)| weight).sum();
    Ok(parts.into_iter().map(|(share, weight)| (share, weight / sum)).collect())
}

/// Reads `[strategy]`, or a candidate's override. Omitted keys keep their values.
pub(super) fn wanted(
    entry: Option<Entry<'_>>,
    otherwise: &Wanted,
    nodes: &[Node],
) -> Result<Wanted, PlanError> {
    let mut wanted = otherwise.clone();
    let is_slow = |node: &Node| node.costs.latency_ms > 0.0;
    let has_latency = |entry: &Entry<'_>| match nodes.iter().any(is_slow) {
        true => Ok(()),
        false => {
            Err(entry.wrong("no node has a `latency_ms` above 0, so there is none to compare"))
        }
    };
    let Some(entry) = entry else {
        return Ok(wanted);
    };
    let table = entry.table("a table, as in { optimize = \"load\", f = 0 }")?;
    table.only(&["optimize", "f", "limits"])?;
    if let Some(entry) = table.get("optimize") {
        wanted.objective = entry.choice(&[
            ("load", Objective::Load),
            ("network", Objective::Network),
            ("latency", Objective::Latency),
        ])?;
        if wanted.objective == Objective::Latency {
            has_latency(&entry)?;
        }
    }
    if let Some(entry) = table.get("f") {
        // At most 1,024.
        wanted.failures = entry.whole(0..=FAILURES_MAX)? as usize;
        wanted.failures_place = Some(entry.place());
    }
    if let Some(entry) = table.get("limits") {
        let table = entry.table("a table, as in { load_max = 0.001, latency_ms_max = 4 }")?;
        table.only(&["load_max", "latency_ms_max", "network_load_max"])?;
        let limits = &mut wanted.limits;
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
        wanted.limits_place = Some(table.place());
    }
    Ok(wanted)
}
