//! Parsing of a candidate's quorums from expressions, from sizes, or from a named construction.

use std::collections::BTreeMap;

use quorum::{Expression, ExpressionError, QuorumError, QuorumSystem, Side};
use transport::NodeId;

use super::kind::Kind;
use crate::error::PlanError;
use crate::plan::nearest::nearest;
use crate::plan::nodes::{Node, named, node_id};
use crate::plan::source::{Entry, Table};

/// A summary of the expression syntax, for error messages.
pub(super) const EXPRESSIONS: &str =
    "expressions are a*b, a + b, choose(2, a, b, c) and majority(a, b, c)";

/// The nodes and quorums that a read and a write contact.
pub(super) struct ParsedQuorums {
    pub(super) nodes: Vec<NodeId>,
    pub(super) reads: Expression<NodeId>,
    pub(super) writes: Expression<NodeId>,
    pub(super) system: Option<QuorumSystem<NodeId>>,
    pub(super) counts: Option<(u32, u32)>,
}

/// How a candidate specifies its quorums. The keys of different forms cannot be mixed.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Form {
    Expressions,
    Counts,
    Construction,
    Order,
    Default,
}

impl Form {
    const KEYS: [(&'static str, Self); 12] = [
        ("reads", Self::Expressions),
        ("writes", Self::Expressions),
        ("n", Self::Counts),
        ("r", Self::Counts),
        ("w", Self::Counts),
        ("min_insync_replicas", Self::Counts),
        ("construction", Self::Construction),
        ("rows", Self::Construction),
        ("fan_out", Self::Construction),
        ("weights", Self::Construction),
        ("hub", Self::Construction),
        ("order", Self::Order),
    ];

    /// Determines the form, and checks that the protocol allows it.
    fn of(table: &Table<'_>, kind: Kind) -> Result<Self, PlanError> {
        let mut used: Option<(&str, Self)> = None;
        for (key, form) in Self::KEYS {
            let Some(entry) = table.get(key) else {
                continue;
            };
            if key == "min_insync_replicas" && kind != Kind::InSync {
                return Err(entry.invalid(
                    "this is a key of protocol `in-sync`: write protocol = \"in-sync\", or leave `protocol` out",
                ));
            }

            let fits = match kind {
                Kind::Quorum | Kind::Register | Kind::Leader | Kind::Lease => form != Self::Order,
                Kind::Partial => matches!(form, Self::Counts | Self::Expressions),
                Kind::InSync => matches!(key, "n" | "w" | "min_insync_replicas"),
                Kind::Chain => form == Self::Order,
                Kind::WriteAll | Kind::Local => false,
            };
            if !fits {
                let (kind, instead) = (kind.name(), expected_keys(kind));
                return Err(entry.invalid(format_args!(
                    "a candidate of protocol `{kind}` takes no `{key}`; it takes {instead}"
                )));
            }

            match used {
                Some((other, known)) if known != form => {
                    return Err(entry.invalid(format_args!(
                        "`{key}` conflicts with `{other}`: define the quorums in one way"
                    )));
                }
                _ => used = Some((key, form)),
            }
        }
        Ok(used.map_or(Self::Default, |(_, form)| form))
    }
}

const fn expected_keys(kind: Kind) -> &'static str {
    match kind {
        Kind::Quorum | Kind::Register | Kind::Leader | Kind::Lease => {
            "`reads` and `writes`, or `r` and `w`, or `construction`"
        }
        Kind::Partial => "`r` and `w`, or `reads` and `writes`",
        Kind::InSync => "`min_insync_replicas`, the fewest replicas that must have a write",
        Kind::Chain => "`order`, from head to tail",
        Kind::WriteAll | Kind::Local => "`nodes` alone",
    }
}

/// Parses the quorums of a candidate. Learners are excluded unless an expression names them.
pub(super) fn parse(
    table: &Table<'_>,
    kind: Kind,
    nodes: &[Node],
    learners: &[NodeId],
) -> Result<ParsedQuorums, PlanError> {
    let form = Form::of(table, kind)?;
    let chosen = match (form, table.get("nodes")) {
        (Form::Expressions | Form::Order, Some(entry)) => {
            return Err(entry.invalid("the quorums determine the nodes: omit `nodes`"));
        }
        (_, Some(entry)) => list(&entry, nodes)?,
        // A plan has at most 1,024 nodes, so the cast is lossless.
        (_, None) => {
            let all = (0..nodes.len() as u32).map(NodeId);
            all.filter(|node| !learners.contains(node)).collect()
        }
    };

    match form {
        Form::Expressions if kind == Kind::Partial => partial_quorums(table, nodes),
        Form::Expressions => expressions(table, nodes),
        Form::Counts if kind == Kind::InSync => in_sync(table, chosen),
        Form::Counts => counts(table, kind, chosen),
        Form::Construction => construction(table, nodes, chosen),
        Form::Order => order(table, nodes),
        Form::Default => default_quorums(table, kind, chosen),
    }
}

fn expressions(table: &Table<'_>, nodes: &[Node]) -> Result<ParsedQuorums, PlanError> {
    let parsed = |key: &str| table.get(key).map(|entry| expression(&entry, nodes)).transpose();
    let (reads, writes) = (parsed("reads")?, parsed("writes")?);
    let at = table.get("writes").or_else(|| table.get("reads"));
    let system = match (reads, writes) {
        (Some(reads), Some(writes)) => QuorumSystem::new(reads, writes),
        (Some(reads), None) => QuorumSystem::from_reads(reads),
        (None, Some(writes)) => QuorumSystem::from_writes(writes),
        (None, None) => Err(QuorumError::NoMembers),
    };
    with_error_location(system, None, at.as_ref(), table, nodes)
}

/// Partial quorums, which need not intersect.
fn partial_quorums(table: &Table<'_>, nodes: &[Node]) -> Result<ParsedQuorums, PlanError> {
    let parsed = |key: &str| {
        let entry = table.require(key, "the quorums, as in \"choose(2, a, b, c)\"")?;
        expression(&entry, nodes)
    };
    let (reads, writes) = (parsed("reads")?, parsed("writes")?);
    let mut members: Vec<NodeId> = reads.nodes().chain(writes.nodes()).copied().collect();
    members.sort();
    members.dedup();
    Ok(ParsedQuorums {
        nodes: members,
        system: QuorumSystem::new(reads.clone(), writes.clone()).ok(),
        reads,
        writes,
        counts: None,
    })
}

/// Parses an expression over node names. Errors point into the file.
fn expression(entry: &Entry<'_>, nodes: &[Node]) -> Result<Expression<NodeId>, PlanError> {
    let text = entry.text("an expression, as in \"a*b + c*d\"")?;
    Expression::parse_with(text, |name| node_id(name, nodes)).map_err(|error| match &error {
        ExpressionError::UnknownNode { at, name } => {
            let suggestion = nearest(name, nodes.iter().map(|node| node.name.as_str()));
            let width = name.len();
            entry.invalid_at(
                at.byte,
                width,
                format_args!("there is no node {name:?} in [nodes]{suggestion}"),
            )
        }
        ExpressionError::Syntax { at, expected, found } => {
            let found = found.map_or_else(|| "the end".to_owned(), |found| format!("{found:?}"));
            entry.invalid_at(
                at.byte,
                1,
                format_args!("expected {expected}, but found {found}; {EXPRESSIONS}"),
            )
        }
        ExpressionError::OutOfReach { at: Some(at), needed, of } => entry.invalid_at(
            at.byte,
            "choose".len(),
            format_args!("expected to choose 1 to {of} of {of}, but found {needed}"),
        ),
        _ => entry.invalid(&error),
    })
}

fn counts(table: &Table<'_>, kind: Kind, chosen: Vec<NodeId>) -> Result<ParsedQuorums, PlanError> {
    // A plan has at most 1,024 nodes, so the cast is lossless.
    let n = chosen.len() as u32;
    if let Some(entry) = table.get("n")
        && entry.integer(1..=1_024)? != u64::from(n)
    {
        return Err(entry.expected(format_args!("{n}, the number of the candidate's nodes")));
    }

    let count = |key: &str| -> Result<Option<u32>, PlanError> {
        let Some(entry) = table.get(key) else {
            return Ok(None);
        };
        // The count is at most `n`, so it fits in a `u32`.
        entry.integer(1..=u64::from(n)).map(|count| Some(count as u32))
    };
    let (r, w) = match (count("r")?, count("w")?) {
        (Some(r), Some(w)) => (r, w),
        (None, None) => return Err(table.invalid("`n` alone is not enough: set `r` and `w`")),
        _ if kind == Kind::Partial => {
            return Err(table.invalid("a candidate of protocol `partial` needs both `r` and `w`"));
        }
        // The smallest size that guarantees intersection.
        (Some(r), None) => (r, n - r + 1),
        (None, Some(w)) => (n - w + 1, w),
    };

    let at = table.get("w").or_else(|| table.get("r"));
    if kind != Kind::Partial && r + w <= n {
        let message = format!(
            "the quorums do not intersect: r = {r} plus w = {w} does not exceed n = {n}, so a \
             read can miss a write (protocol = \"partial\" allows that)"
        );
        return Err(at.map_or_else(|| table.invalid(&message), |entry| entry.invalid(&message)));
    }
    of_counts(chosen, r, w, kind != Kind::Partial).map_err(|error| table.invalid(error))
}

/// Any in-sync replica can lead and serve reads. At least `w` replicas must store a write.
fn in_sync(table: &Table<'_>, chosen: Vec<NodeId>) -> Result<ParsedQuorums, PlanError> {
    let entry = match (table.get("min_insync_replicas"), table.get("w")) {
        (Some(entry), Some(_)) => {
            return Err(entry.invalid("this is a synonym of `w`: set only one of them"));
        }
        (Some(entry), None) => entry,
        (None, _) => table.require("w", "the fewest replicas that must have a write")?,
    };
    // A plan has at most 1,024 nodes, so the cast is lossless.
    let n = chosen.len() as u32;
    let w = entry.integer(1..=u64::from(n))? as u32;
    let quorums = of_counts(chosen, 1, w, false).map_err(|error| table.invalid(error))?;
    Ok(ParsedQuorums { counts: None, ..quorums })
}

/// Quorums of any `r` nodes for reads, and any `w` nodes for writes.
pub(super) fn of_counts(
    nodes: Vec<NodeId>,
    r: u32,
    w: u32,
    is_strict: bool,
) -> Result<ParsedQuorums, QuorumError<NodeId>> {
    let some = |count: u32| {
        Expression::choose(count as usize, nodes.iter().copied().map(Expression::node))
    };
    let (reads, writes) = (some(r)?, some(w)?);
    let system =
        is_strict.then(|| QuorumSystem::flexible(nodes.iter().copied(), r as usize, w as usize));
    Ok(ParsedQuorums { reads, writes, system: system.transpose()?, counts: Some((r, w)), nodes })
}

fn order(table: &Table<'_>, nodes: &[Node]) -> Result<ParsedQuorums, PlanError> {
    let entry = table.require("order", "the nodes from head to tail")?;
    let chosen = list(&entry, nodes)?;
    let failed = |error: ExpressionError| entry.invalid(error);
    let tail = chosen.last().copied().unwrap_or_default();
    let reads = Expression::node(tail);
    let writes = Expression::all(chosen.iter().copied().map(Expression::node)).map_err(failed)?;
    let system = QuorumSystem::new(reads.clone(), writes.clone());
    let mut quorums = with_error_location(system, None, Some(&entry), table, nodes)?;
    quorums.nodes = chosen;
    Ok(quorums)
}

/// The default quorums, if the candidate gives at most a list of nodes.
fn default_quorums(
    table: &Table<'_>,
    kind: Kind,
    chosen: Vec<NodeId>,
) -> Result<ParsedQuorums, PlanError> {
    let n = chosen.len() as u32;
    let (r, w, is_strict) = match kind {
        Kind::Leader | Kind::Lease => (n / 2 + 1, n / 2 + 1, true),
        Kind::WriteAll => (1, n, true),
        Kind::Local => (1, 1, false),
        Kind::Chain => {
            return Err(table.invalid("a chain needs `order`: its nodes from head to tail"));
        }
        Kind::Quorum | Kind::Register | Kind::Partial | Kind::InSync => {
            let instead = expected_keys(kind);
            return Err(
                table.invalid(format_args!("the candidate defines no quorums: give {instead}"))
            );
        }
    };
    of_counts(chosen, r, w, is_strict).map_err(|error| table.invalid(error))
}

fn construction(
    table: &Table<'_>,
    nodes: &[Node],
    chosen: Vec<NodeId>,
) -> Result<ParsedQuorums, PlanError> {
    #[derive(Clone, Copy, Eq, PartialEq)]
    enum Construction {
        Majority,
        Weighted,
        Grid,
        Maekawa,
        Tree,
        Hierarchical,
        CrumblingWall,
        TriangularWall,
        Wheel,
        ProjectivePlane,
    }

    let entry =
        table.require("construction", "the construction's name, as in construction = \"grid\"")?;
    let kind = entry.choice(&[
        ("majority", Construction::Majority),
        ("weighted", Construction::Weighted),
        ("grid", Construction::Grid),
        ("maekawa", Construction::Maekawa),
        ("tree", Construction::Tree),
        ("hierarchical", Construction::Hierarchical),
        ("crumbling-wall", Construction::CrumblingWall),
        ("triangular-wall", Construction::TriangularWall),
        ("wheel", Construction::Wheel),
        ("projective-plane", Construction::ProjectivePlane),
    ])?;

    for (key, used_by) in [
        ("rows", &[Construction::Grid, Construction::CrumblingWall][..]),
        ("fan_out", &[Construction::Hierarchical]),
        ("weights", &[Construction::Weighted]),
        ("hub", &[Construction::Wheel]),
    ] {
        if let Some(other) = table.get(key)
            && !used_by.contains(&kind)
        {
            let name = entry.text("")?;
            return Err(other.invalid(format_args!("construction = {name:?} takes no `{key}`")));
        }
    }

    let majority = chosen.len() as u32 / 2 + 1;
    let counts = (kind == Construction::Majority).then_some((majority, majority));
    let system = match kind {
        Construction::Majority => QuorumSystem::majority(chosen),
        Construction::Weighted => QuorumSystem::weighted(weights(table, nodes)?),
        Construction::Grid => QuorumSystem::grid(rows(table, nodes)?),
        Construction::Maekawa => QuorumSystem::maekawa(chosen),
        Construction::Tree => QuorumSystem::tree(chosen),
        Construction::Hierarchical => {
            let entry = table.require("fan_out", "how many parts each level has")?;
            QuorumSystem::hierarchical(chosen, entry.integer(2..=1_024)? as usize)
        }
        Construction::CrumblingWall => QuorumSystem::crumbling_wall(rows(table, nodes)?),
        Construction::TriangularWall => QuorumSystem::triangular_wall(chosen),
        Construction::Wheel => {
            let hub =
                named(&table.require("hub", "the node that all quorums but one have")?, nodes)?;
            QuorumSystem::wheel(hub, chosen.into_iter().filter(|node| *node != hub))
        }
        Construction::ProjectivePlane => QuorumSystem::projective_plane(chosen),
    };
    with_error_location(system, counts, Some(&entry), table, nodes)
}

fn weights(table: &Table<'_>, nodes: &[Node]) -> Result<BTreeMap<NodeId, u64>, PlanError> {
    let entry = table.require("weights", "the weight of each node, as in { a = 2, b = 1 }")?;
    let mut weights = BTreeMap::new();
    for (key, weight) in entry.table("nodes and weights, as in { a = 2, b = 1 }")?.entries() {
        let Some(node) = node_id(&key.text, nodes) else {
            let suggestion = nearest(&key.text, nodes.iter().map(|node| node.name.as_str()));
            return Err(key.invalid(format_args!("there is no such node in [nodes]{suggestion}")));
        };
        // A node with weight zero has no vote.
        match weight.integer(0..=quorum::WEIGHT_MAX)? {
            0 => {}
            weight => {
                weights.insert(node, weight);
            }
        }
    }
    Ok(weights)
}

fn rows(table: &Table<'_>, nodes: &[Node]) -> Result<Vec<Vec<NodeId>>, PlanError> {
    let entry = table.require("rows", "lists of nodes, as in [[\"a\", \"b\"], [\"c\", \"d\"]]")?;
    let rows = entry.list("rows of nodes, as in [[\"a\", \"b\"], [\"c\", \"d\"]]")?;
    rows.iter().map(|row| list(row, nodes)).collect()
}

/// Parses a list of distinct node names.
pub(in crate::plan) fn list(entry: &Entry<'_>, nodes: &[Node]) -> Result<Vec<NodeId>, PlanError> {
    let mut chosen = Vec::new();
    for entry in entry.list("a list of nodes, as in [\"a\", \"b\"]")? {
        let node = named(&entry, nodes)?;
        if chosen.contains(&node) {
            return Err(entry.invalid("this node is named twice"));
        }
        chosen.push(node);
    }
    Ok(chosen)
}

/// The quorums of a checked system.
pub(super) fn of_system(
    system: QuorumSystem<NodeId>,
    counts: Option<(u32, u32)>,
) -> Result<ParsedQuorums, QuorumError<NodeId>> {
    Ok(ParsedQuorums {
        nodes: system.members().copied().collect(),
        reads: system.expression(Side::Read)?,
        writes: system.expression(Side::Write)?,
        counts,
        system: Some(system),
    })
}

/// Like `of_system`, but reports an error at its position in the file.
fn with_error_location(
    system: Result<QuorumSystem<NodeId>, QuorumError<NodeId>>,
    counts: Option<(u32, u32)>,
    at: Option<&Entry<'_>>,
    table: &Table<'_>,
    nodes: &[Node],
) -> Result<ParsedQuorums, PlanError> {
    system.and_then(|system| of_system(system, counts)).map_err(|error| {
        let message = message(&error, nodes);
        at.map_or_else(|| table.invalid(&message), |entry| entry.invalid(&message))
    })
}

/// Formats the error with the names of the nodes.
pub(super) fn message(error: &QuorumError<NodeId>, nodes: &[Node]) -> String {
    match error {
        QuorumError::Disjoint { read, write } => {
            let (read, write) = (set(read, nodes), set(write, nodes));
            format!(
                "the quorums do not intersect: the read quorum {read} and the write quorum {write} have no node \
                 in common, so a read can miss a write"
            )
        }
        QuorumError::Repeated { node } => format!("node {} is named twice", set(&[*node], nodes)),
        _ => error.to_string(),
    }
}

/// Formats node names as `{a, b}`, truncating a long list.
fn set(chosen: &[NodeId], nodes: &[Node]) -> String {
    const SHOWN_MAX: usize = 8;
    let name = |node: &NodeId| nodes.get(node.0 as usize).map_or("?", |node| node.name.as_str());
    let mut names: Vec<&str> = chosen.iter().take(SHOWN_MAX).map(name).collect();
    let more = chosen.len().saturating_sub(SHOWN_MAX);
    let rest = format!("… and {more} more");
    if more > 0 {
        names.push(&rest);
    }
    format!("{{{}}}", names.join(", "))
}
