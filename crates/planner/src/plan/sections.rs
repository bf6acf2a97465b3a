//! `[leader]`, `[partitions]`, `[search]` and `[servers]`: leader timers, partitions to analyze,
//! search constraints, and cluster size.

use cap_model::ShapeKind;
use cap_model::partition::{Election, LeaderTiming, PartitionError};
use strategy::search::SEARCH_NODES_MAX;
use transport::NodeId;

use super::candidate::list;
use super::nodes::{Node, Zone};
use super::source::{Entry, Location};
use crate::error::PlanError;

/// The timers of protocols with a leader.
#[derive(Clone, Debug)]
pub(crate) struct Leader {
    /// The timers that determine the failover time, if given.
    pub(crate) timing: Option<LeaderTiming>,
    pub(crate) election: Election,
    /// How long a lease lasts from its last renewal.
    pub(crate) lease_ms: f64,
    /// Whether clock drift stays within the bound that the lease assumes.
    pub(crate) are_clock_rates_bounded: bool,
}

impl Default for Leader {
    fn default() -> Self {
        Self {
            timing: None,
            election: Election::default(),
            lease_ms: 150.0,
            are_clock_rates_bounded: true,
        }
    }
}

/// Reads `[leader]`.
pub(super) fn leader(entry: &Entry<'_>) -> Result<Leader, PlanError> {
    let table =
        entry.table("a table, as in { election_timeout_ms = [150, 300], heartbeat_ms = 50 }")?;
    table.allow_only(&[
        "election_timeout_ms",
        "heartbeat_ms",
        "delay_ms",
        "check_quorum",
        "lease_ms",
        "clock_rates_bounded",
    ])?;

    let mut leader = Leader::default();
    if let Some(timeouts) = table.get("election_timeout_ms") {
        let description = "the minimum and maximum timeout, as in [150, 300]";
        let list = timeouts.list(description)?;
        let [low, high] = list.as_slice() else {
            return Err(timeouts.expected(description));
        };
        let heartbeat = table.require("heartbeat_ms", "the heartbeat interval")?;
        let delay = table.require("delay_ms", "how long a message takes one way")?;
        let timing = LeaderTiming::new(
            [low.milliseconds()?, high.milliseconds()?],
            heartbeat.milliseconds()?,
            delay.milliseconds()?,
        );
        leader.timing = Some(timing.map_err(|error| match error {
            PartitionError::BadNumber { field, expected, .. } => {
                let entry = match field {
                    "heartbeat_interval_ms" => &heartbeat,
                    "one_way_delay_ms" => &delay,
                    _ => &timeouts,
                };
                entry.invalid(format_args!("{}: {expected}", entry.found()))
            }
            _ => timeouts.invalid(error),
        })?);
    } else {
        for key in ["heartbeat_ms", "delay_ms"] {
            if let Some(entry) = table.get(key) {
                return Err(entry.invalid(format_args!("`{key}` requires `election_timeout_ms`")));
            }
        }
    }

    if let Some(entry) = table.get("check_quorum") {
        leader.election = if entry.boolean()? { Election::CheckQuorum } else { Election::PreVote };
    }
    if let Some(entry) = table.get("lease_ms") {
        leader.lease_ms = entry.number("milliseconds above 0, at most 1e9", 1e-3..=1e9)?;
    }
    if let Some(entry) = table.get("clock_rates_bounded") {
        leader.are_clock_rates_bounded = entry.boolean()?;
    }
    Ok(leader)
}

/// The partitions to analyze.
#[derive(Clone, Debug, Default)]
pub(crate) struct Partitions {
    /// The kinds to include. Empty means all.
    kinds: Vec<ShapeKind>,
    /// Whether the real state machines are run too.
    pub(crate) is_measured: bool,
}

impl Partitions {
    /// All shapes, checked against the real state machines.
    pub(super) const ALL: Self = Self { kinds: Vec::new(), is_measured: true };

    /// Only splits, checked against the real state machines.
    pub(super) fn splits() -> Self {
        Self { kinds: vec![ShapeKind::Split], is_measured: true }
    }

    /// Whether the plan names a shape other than `whole` and `split`.
    pub(crate) fn names_shapes(&self) -> bool {
        let is_usual = |kind: &ShapeKind| matches!(kind, ShapeKind::Whole | ShapeKind::Split);
        !self.kinds.iter().all(is_usual)
    }

    /// Whether shapes of this kind are shown.
    pub(crate) fn is_shown(&self, kind: ShapeKind) -> bool {
        self.kinds.is_empty() || self.kinds.contains(&kind)
    }
}

const KINDS: [(&str, ShapeKind); 8] = [
    ("whole", ShapeKind::Whole),
    ("split", ShapeKind::Split),
    ("one-way", ShapeKind::OneWay),
    ("bridge", ShapeKind::Bridge),
    ("ring", ShapeKind::Ring),
    ("star", ShapeKind::Star),
    ("constrained-election", ShapeKind::ConstrainedElection),
    ("chain", ShapeKind::Chain),
];

/// Reads `[partitions]`. Returns `None` for `shapes = "none"`.
pub(super) fn partitions(entry: &Entry<'_>) -> Result<Option<Partitions>, PlanError> {
    let table = entry.table("a table, as in { shapes = [\"split\", \"bridge\"] }")?;
    table.allow_only(&["shapes", "measure"])?;
    let mut partitions = Partitions::ALL;
    if let Some(entry) = table.get("measure") {
        partitions.is_measured = entry.boolean()?;
    }

    let Some(entry) = table.get("shapes") else {
        return Ok(Some(partitions));
    };
    match entry.as_text() {
        Some("all") => return Ok(Some(partitions)),
        Some("none") => return Ok(None),
        Some(_) => return Err(entry.expected("\"all\", \"none\", or a list of shapes")),
        None => {}
    }
    for entry in
        entry.list("\"all\", \"none\", or a list of shapes, as in [\"split\", \"bridge\"]")?
    {
        partitions.kinds.push(entry.choice(&KINDS)?);
    }
    Ok(Some(partitions))
}

/// The constraints of a search among all systems over some nodes.
#[derive(Clone, Debug)]
pub(crate) struct Search {
    pub(crate) nodes: Vec<NodeId>,
    /// The minimum number of node failures to tolerate.
    pub(crate) resilience_min: usize,
    pub(crate) depth_max: Option<usize>,
    pub(crate) unavailability_max: Option<f64>,
    /// The maximum number of Pareto-optimal systems that become candidates.
    pub(crate) found_max: usize,
    pub(crate) location: Location,
}

/// Reads `[search]`.
pub(super) fn search(
    entry: &Entry<'_>,
    nodes: &[Node],
    zones: &[Zone],
) -> Result<Search, PlanError> {
    let table = entry.table("a table, as in { resilience = 1 }")?;
    table.allow_only(&["nodes", "resilience", "depth", "unavailability_max", "keep"])?;
    let integer = |key: &str, low: u64, high: u64| -> Result<Option<usize>, PlanError> {
        let number = table.get(key).map(|entry| entry.integer(low..=high)).transpose()?;
        // The value is at most 1,024, so the cast is lossless.
        Ok(number.map(|number| number as usize))
    };

    let chosen = match table.get("nodes") {
        Some(entry) => list(&entry, nodes)?,
        None => (0..nodes.len() as u32).map(NodeId).collect(),
    };
    if chosen.len() > SEARCH_NODES_MAX {
        let message = format!(
            "a search takes at most {SEARCH_NODES_MAX} nodes, but there are {}: select a subset with `nodes`",
            chosen.len()
        );
        let location = table.get("nodes");
        return Err(
            location.map_or_else(|| table.invalid(&message), |entry| entry.invalid(&message))
        );
    }

    let unavailability = table.get("unavailability_max");
    if let Some(entry) = &unavailability
        && nodes.iter().all(|node| node.failure.is_none())
        && zones.iter().all(|zone| zone.failure.is_none())
    {
        return Err(entry.invalid("no node or zone has a `failure` probability"));
    }

    Ok(Search {
        nodes: chosen,
        resilience_min: integer("resilience", 0, 1_024)?.unwrap_or(0),
        depth_max: integer("depth", 1, 64)?,
        unavailability_max: unavailability.map(|entry| entry.probability()).transpose()?,
        found_max: integer("keep", 1, 64)?.unwrap_or(3),
        location: table.location(),
    })
}

/// The maximum number of servers.
const SERVERS_MAX: u32 = 100_000;

/// A cluster in which each range has its replicas on some of the servers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Servers {
    pub(crate) servers: u32,
    pub(crate) ranges: Option<u64>,
    /// The number of failed servers. The default is the smallest that can break a quorum.
    pub(crate) down: Option<u32>,
}

impl Servers {
    /// The model ignores zones, so it would overestimate the risk for zone-aware placement.
    pub(super) const WITHOUT_ZONES: &str =
        "range placement ignores zones: remove `zone` from the nodes";

    /// The first invalid value, with its key.
    pub(super) fn violation(&self, replicas: usize) -> Option<(&'static str, String)> {
        let servers = self.servers;
        if (servers as usize) < replicas || servers > SERVERS_MAX {
            let violation = format!(
                "expected {replicas} to {SERVERS_MAX}, as each of the {replicas} replicas is on a server of its own, \
                 but found {servers}"
            );
            return Some(("servers", violation));
        }
        if self.ranges == Some(0) {
            return Some(("ranges", "expected at least 1 range".to_owned()));
        }
        let down = self.down.filter(|down| *down > servers)?;
        Some(("down", format!("{down} of {servers} servers cannot be down")))
    }
}

/// Reads `[servers]`.
pub(super) fn servers(
    entry: &Entry<'_>,
    nodes: &[Node],
    zones: &[Zone],
) -> Result<Servers, PlanError> {
    let table = entry.table("a table, as in { count = 5, ranges = 1000, down = 2 }")?;
    table.allow_only(&["count", "ranges", "down"])?;
    if !zones.is_empty() {
        return Err(table.invalid(Servers::WITHOUT_ZONES));
    }

    // The upper bounds make the casts below lossless.
    let count = |key: &str, max: u64| {
        let entry = table.get(key);
        entry.map(|entry| entry.integer(0..=max)).transpose()
    };
    table.require("count", "how many servers there are")?;
    let servers = Servers {
        servers: count("count", u64::from(SERVERS_MAX))?.unwrap_or(0) as u32,
        ranges: count("ranges", 1 << 53)?,
        down: count("down", u64::from(SERVERS_MAX))?.map(|down| down as u32),
    };

    match servers.violation(nodes.len()) {
        Some((key, violation)) => {
            let key = if key == "servers" { "count" } else { key };
            let entry = table.get(key);
            Err(entry.map_or_else(|| table.invalid(&violation), |entry| entry.invalid(&violation)))
        }
        None => Ok(servers),
    }
}
