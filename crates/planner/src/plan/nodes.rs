//! `[nodes]` and `[zones]`: capacities, latencies, delays and failure probabilities.

use strategy::Costs;
use transport::NodeId;

use super::delays::Delays;
use super::nearest::nearest;
use super::source::{Entry, MS_MAX, POSITIVE_MAX, POSITIVE_MIN, Table};
use crate::error::PlanError;

/// The maximum number of nodes in a plan.
pub(super) const NODES_MAX: usize = 1_024;

/// The maximum number of zones.
const ZONES_MAX: usize = 64;

/// A replica.
#[derive(Clone, Debug)]
pub struct Node {
    /// The node's name.
    pub name: String,
    /// The node's capacities and latency.
    pub costs: Costs,
    /// The probability that the node is down while its zone is up, if known.
    pub failure: Option<f64>,
    /// The index of the node's zone.
    pub(crate) zone: Option<usize>,
}

impl Node {
    /// Creates a node with unit capacity, zero latency and no zone.
    pub fn new(name: impl Into<String>) -> Self {
        Self { name: name.into(), costs: Costs::UNIT, failure: None, zone: None }
    }

    /// Describes the first value that is out of range.
    pub(super) fn violation(&self) -> Option<&'static str> {
        let is_capacity = |value: f64| (POSITIVE_MIN..=POSITIVE_MAX).contains(&value);
        let Costs { read_capacity, write_capacity, latency_ms } = self.costs;
        if !is_capacity(read_capacity) || !is_capacity(write_capacity) {
            Some("a capacity must be above 0 and at most 1e12")
        } else if !(0.0..=MS_MAX).contains(&latency_ms) {
            Some("a latency must be from 0 to 1e9 ms")
        } else if !(0.0..=1.0).contains(&self.failure.unwrap_or(0.0)) {
            Some("a failure probability must be from 0 to 1")
        } else {
            None
        }
    }
}

/// A zone: its nodes fail together.
#[derive(Clone, Debug)]
pub(crate) struct Zone {
    pub(crate) name: String,
    pub(crate) failure: Option<f64>,
}

const KEYS: [&str; 6] =
    ["capacity", "read_capacity", "write_capacity", "latency_ms", "failure", "zone"];

/// Reads `[nodes]`. Returns the nodes, and their zones in order of first mention.
pub(super) fn nodes(table: &Table<'_>) -> Result<(Vec<Node>, Vec<Zone>), PlanError> {
    let entries = table.entries();
    if entries.is_empty() {
        return Err(table.invalid("there is no node: a plan needs at least one"));
    }

    let (mut nodes, mut zones) = (Vec::new(), Vec::new());
    let mut first: Option<(Table<'_>, String)> = None;
    for (key, entry) in &entries {
        if nodes.len() == NODES_MAX {
            return Err(key.invalid(format_args!("there are more than {NODES_MAX} nodes")));
        }
        let is_name = |one: char| one.is_alphanumeric() || "_-.".contains(one);
        if key.text.is_empty() || !key.text.chars().all(is_name) {
            return Err(
                key.invalid("a node name may contain only letters, digits, `_`, `-` and `.`")
            );
        }

        let fields =
            entry.table("a table, as in { capacity = 1000, failure = 0.01, zone = \"eu\" }")?;
        fields.allow_only(&KEYS)?;
        match &first {
            None => first = Some((fields.clone(), key.text.clone())),
            Some((other, name)) => check_same_keys(&fields, other, name)?,
        }
        nodes.push(node(&key.text, &fields, &mut zones)?);
    }
    Ok((nodes, zones))
}

/// Whether capacities are given. If one node has a capacity, all do.
pub(super) fn has_capacities(table: &Table<'_>) -> bool {
    let entries = table.entries();
    let mut nodes = entries.iter().filter_map(|(_, entry)| entry.table("").ok());
    nodes.any(|fields| KEYS[..3].iter().any(|key| fields.get(key).is_some()))
}

/// Checks that both nodes set the same keys, so that defaults are never mixed with measured values.
fn check_same_keys(fields: &Table<'_>, other: &Table<'_>, name: &str) -> Result<(), PlanError> {
    let is_set = |fields: &Table<'_>, key: &str| match key {
        "read_capacity" | "write_capacity" => {
            fields.get(key).is_some() || fields.get("capacity").is_some()
        }
        _ => fields.get(key).is_some(),
    };
    for key in &KEYS[1..] {
        match (is_set(fields, key), is_set(other, key)) {
            (true, false) => {
                let both = ("capacity", fields.get("capacity"));
                let (key, entry) = match fields.get(key) {
                    None => both,
                    entry => (*key, entry),
                };
                let message =
                    format!("sets `{key}`, but {name} does not: set it on all nodes or on none");
                return Err(
                    entry.map_or_else(|| fields.invalid(&message), |it| it.invalid(&message))
                );
            }
            (false, true) => {
                return Err(fields.invalid(format_args!(
                    "does not set `{key}`, but {name} does: set it on all nodes or on none"
                )));
            }
            _ => {}
        }
    }
    Ok(())
}

fn node(name: &str, fields: &Table<'_>, zones: &mut Vec<Zone>) -> Result<Node, PlanError> {
    let capacity = |key: &str| -> Result<f64, PlanError> {
        match (fields.get(key), fields.get("capacity")) {
            (Some(entry), Some(_)) => Err(entry.invalid(format_args!(
                "`capacity` sets both capacities: use it or `{key}`, not both"
            ))),
            (Some(entry), None) | (None, Some(entry)) => {
                entry.positive("operations per second, above 0 and at most 1e12")
            }
            (None, None) => Ok(Costs::UNIT.read_capacity),
        }
    };

    let costs = Costs {
        read_capacity: capacity("read_capacity")?,
        write_capacity: capacity("write_capacity")?,
        latency_ms: match fields.get("latency_ms") {
            Some(entry) => entry.milliseconds()?,
            None => Costs::UNIT.latency_ms,
        },
    };
    let failure = fields.get("failure").map(|entry| entry.probability());
    let zone = fields.get("zone").map(|entry| zone_of(&entry, zones));
    Ok(Node {
        name: name.to_owned(),
        costs,
        failure: failure.transpose()?,
        zone: zone.transpose()?,
    })
}

/// The index of a node's zone, which is added if it is new.
fn zone_of(entry: &Entry<'_>, zones: &mut Vec<Zone>) -> Result<usize, PlanError> {
    let name = entry.text("the name of a zone")?;
    if let Some(index) = zones.iter().position(|zone| zone.name == name) {
        return Ok(index);
    }

    // A typo would create an extra zone, and the plan would falsely appear to tolerate a zone
    // failure.
    if let Some(Zone { name: other, .. }) =
        zones.iter().find(|zone| normalized_name(&zone.name) == normalized_name(name))
    {
        return Err(entry.invalid(format_args!(
            "zone {name:?} differs from zone {other:?} only in case or whitespace: use one spelling"
        )));
    }
    if zones.len() == ZONES_MAX {
        return Err(entry.invalid(format_args!("there are more than {ZONES_MAX} zones")));
    }

    let (name, failure) = (name.to_owned(), None);
    zones.push(Zone { name, failure });
    Ok(zones.len() - 1)
}

/// A name in lower case and without whitespace.
fn normalized_name(name: &str) -> String {
    name.split_whitespace().collect::<String>().to_lowercase()
}

/// Reads `[zones]` for the zones that nodes named: the failure probability of each, and the delays
/// between them.
pub(super) fn zones(table: &Table<'_>, zones: &mut [Zone]) -> Result<Option<Delays>, PlanError> {
    let entries = table.entries();
    let index_of = |name: &str| zones.iter().position(|zone| zone.name == name);
    let names = || zones.iter().map(|zone| zone.name.as_str());
    let mut failures = vec![None; zones.len()];
    let mut delays = Delays::none(zones.len());

    for (key, entry) in &entries {
        let Some(index) = index_of(&key.text) else {
            let suggestion = nearest(&key.text, names());
            return Err(key.invalid(format_args!("no node is in this zone{suggestion}")));
        };
        let fields = entry.table("a table, as in { failure = 0.001, delay_ms = { us = 40 } }")?;
        fields.allow_only(&["failure", "delay_ms", "round_trip_ms"])?;
        if let Some(entry) = fields.get("failure") {
            failures[index] = Some(entry.probability()?);
        }

        let (entry, legs) = match (fields.get("delay_ms"), fields.get("round_trip_ms")) {
            (None, None) => continue,
            (Some(entry), None) => (entry, 1.0),
            (None, Some(entry)) => (entry, 2.0),
            (Some(_), Some(entry)) => {
                return Err(
                    entry.invalid("`round_trip_ms` conflicts with `delay_ms`: give one of them")
                );
            }
        };
        for (key, entry) in
            entry.table("a table of zones and milliseconds, as in { us = 40 }")?.entries()
        {
            let Some(to) = index_of(&key.text) else {
                let suggestion = nearest(&key.text, names());
                return Err(key.invalid(format_args!("no node is in this zone{suggestion}")));
            };
            delays.set(index, to, entry.milliseconds()? / legs);
        }
    }

    if failures.iter().any(Option::is_some)
        && let Some(missing) = failures.iter().position(Option::is_none)
    {
        let name = &zones[missing].name;
        return Err(table.invalid(format_args!(
            "zone {name} has no `failure`: set it on all zones or on none"
        )));
    }
    if let Some((from, to)) = delays.missing() {
        let (from, to) = (&zones[from].name, &zones[to].name);
        return Err(table.invalid(format_args!(
            "the delay between {from} and {to} is missing: set `delay_ms` or `round_trip_ms` for every pair of zones or for none"
        )));
    }

    for (zone, failure) in zones.iter_mut().zip(failures) {
        zone.failure = failure;
    }
    Ok(delays.non_empty())
}

/// Resolves a node name.
pub(super) fn named(entry: &Entry<'_>, nodes: &[Node]) -> Result<NodeId, PlanError> {
    let name = entry.text("the name of a node")?;
    node_id(name, nodes).ok_or_else(|| {
        let suggestion = nearest(name, nodes.iter().map(|node| node.name.as_str()));
        entry.invalid(format_args!("there is no node {name:?} in [nodes]{suggestion}"))
    })
}

pub(super) fn node_id(name: &str, nodes: &[Node]) -> Option<NodeId> {
    let index = nodes.iter().position(|node| node.name == name)?;
    // A plan has at most 1,024 nodes, so the conversion succeeds.
    u32::try_from(index).ok().map(NodeId)
}
