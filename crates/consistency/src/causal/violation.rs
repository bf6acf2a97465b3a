//! Violations in terms of graph nodes, and the shortest paths that explain them.

use alloc::{vec, vec::Vec};

use super::graph::{Graph, THIN_AIR};
use super::order::{Chains, NONE};
use super::rules;
use crate::verdict::Rule;

/// The result of a check.
pub(super) type CheckResult<T> = Result<T, Violation>;

/// A violated rule.
#[derive(Clone, Debug)]
pub(super) struct Violation {
    pub(super) rule: Rule,
    /// The edges that prove the violation.
    pub(super) links: Vec<Link>,
    /// Nodes that suffice for the proof: the rule is still violated when all others are removed.
    pub(super) support: Vec<u32>,
}

/// One edge of a proof.
#[derive(Clone, Copy, Debug)]
pub(super) struct Link {
    pub(super) source: u32,
    pub(super) target: u32,
    pub(super) kind: LinkKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LinkKind {
    /// Both operations belong to one session, in this order.
    Session,
    /// The target read the value that the source wrote.
    Reads,
    /// The source read a version older than the target's, or none.
    Misses,
    /// This node read the target's version although the source's version precedes the read.
    Arbitrated(u32),
    /// The source read a value that no operation wrote.
    ThinAir,
}

impl Violation {
    /// Creates a violation whose support is the nodes of its edges.
    pub(super) fn new(rule: Rule, links: Vec<Link>) -> Self {
        let mut support = Vec::with_capacity(links.len().saturating_mul(2));
        for link in &links {
            support.extend([link.source, link.target]);
            if let LinkKind::Arbitrated(reader) = link.kind {
                support.push(reader);
            }
        }
        let mut violation = Self { rule, links, support: Vec::new() };
        violation.extend_support(support);
        violation
    }

    /// Adds nodes to the support.
    pub(super) fn extend_support(&mut self, nodes: impl IntoIterator<Item = u32>) {
        self.support.extend(nodes);
        self.support.sort_unstable();
        self.support.dedup();
    }
}

/// Finds a read of a value that no operation wrote.
pub(super) fn thin_air(graph: &Graph) -> Option<Violation> {
    let mut nodes = graph.nodes.iter();
    let node = nodes.position(|node| node.source == THIN_AIR)? as u32;
    let link = Link { source: node, target: node, kind: LinkKind::ThinAir };
    Some(Violation::new(rules::THIN_AIR_READ, vec![link]))
}

/// Lists the edges into a node, except the one from its chain.
pub(super) type Incoming<'a> = dyn FnMut(u32, &mut Vec<(u32, LinkKind)>) + 'a;

/// The edges of causality: from the write that was read, and from the session to its indeterminate
/// write.
pub(super) fn causes(graph: &Graph, node: u32, into: &mut Vec<(u32, LinkKind)>) {
    into.extend(graph.writer(node).map(|source| (source, LinkKind::Reads)));
    into.extend(graph.parent(node).map(|source| (source, LinkKind::Session)));
}

/// A path through the causal order.
pub(super) fn causal_path(graph: &Graph, from: u32, to: u32) -> Option<Vec<Link>> {
    path(graph, from, to, &mut |node, into| causes(graph, node, into))
}

/// A path from one node to another with the fewest changes of chain; empty when the two are the
/// same. Breadth-first search backwards: the predecessors of a node in a chain are a prefix of that
/// chain, and each node is visited once. O(nodes).
pub(super) fn path(
    graph: &Graph,
    from: u32,
    to: u32,
    incoming: &mut Incoming<'_>,
) -> Option<Vec<Link>> {
    let mut reached = vec![0_u32; graph.chains_count()];
    let mut steps = vec![PathStep { head: to, link: None, parent: 0 }];
    let mut sources = Vec::new();
    let mut at = 0;
    while let Some(step) = steps.get(at) {
        let (chain, position) = graph.position(step.head);
        let known = reached.get_mut(chain as usize)?;
        let unvisited = *known..position;
        *known = position.max(*known);

        for index in unvisited.rev() {
            let node = graph.chain(chain).get(index as usize).copied()?;
            if node == from {
                return Some(unwind(&steps, at, from));
            }

            sources.clear();
            incoming(node, &mut sources);
            for (source, kind) in &sources {
                let (chain, position) = graph.position(*source);
                if reached.get(chain as usize).is_some_and(|it| *it < position) {
                    steps.push(PathStep {
                        head: *source,
                        link: Some(Link { source: *source, target: node, kind: *kind }),
                        parent: at,
                    });
                }
            }
        }
        at = at.saturating_add(1);
    }
    None
}

struct PathStep {
    /// The latest node that this path reaches.
    head: u32,
    /// The edge that leads out of `head`.
    link: Option<Link>,
    parent: usize,
}

fn unwind(steps: &[PathStep], mut at: usize, from: u32) -> Vec<Link> {
    let mut links = Vec::new();
    let mut node = from;
    while let Some(step) = steps.get(at) {
        if node != step.head {
            links.push(Link { source: node, target: step.head, kind: LinkKind::Session });
        }
        let Some(link) = step.link else { break };
        links.push(link);
        node = link.target;
        at = step.parent;
    }
    links
}

/// The shortest cycle through one of these edges. O(nodes) for each edge.
pub(super) fn shortest_cycle(
    graph: &Graph,
    edges: impl IntoIterator<Item = Link>,
    incoming: &mut Incoming<'_>,
) -> Vec<Link> {
    let mut shortest: Option<Vec<Link>> = None;
    for edge in edges {
        let Some(mut links) = path(graph, edge.target, edge.source, incoming) else {
            continue;
        };
        links.insert(0, edge);
        if shortest.as_ref().is_none_or(|it| links.len() < it.len()) {
            shortest = Some(links);
        }
    }
    shortest.unwrap_or_default()
}

/// Finds the edges between chains on one cycle, after a topological traversal got stuck. `walked`
/// holds the number of visited nodes in each chain. A stuck chain waits for an unvisited node,
/// whose own chain is also stuck, so following these waits leads to a cycle.
pub(super) fn stuck_cycle(graph: &Graph, walked: &[u32], incoming: &mut Incoming<'_>) -> Vec<Link> {
    let front = |chain: u32| {
        let at = walked.get(chain as usize).copied().unwrap_or(0);
        graph.chain(chain).get(at as usize).copied()
    };
    let is_walked = |node: u32| {
        let (chain, position) = graph.position(node);
        walked.get(chain as usize).is_some_and(|it| *it >= position)
    };

    let mut seen = vec![NONE; graph.chains_count()];
    let mut trail: Vec<Link> = Vec::new();
    let mut sources = Vec::new();
    let Some(mut chain) = (0..graph.chains_count() as u32).find(|chain| front(*chain).is_some())
    else {
        return trail;
    };

    while let (Some(node), Some(slot)) = (front(chain), seen.get_mut(chain as usize)) {
        if *slot != NONE {
            trail.drain(..*slot as usize);
            return trail;
        }
        *slot = trail.len() as u32;

        sources.clear();
        incoming(node, &mut sources);
        let Some((source, kind)) = sources.iter().find(|(source, _)| !is_walked(*source)) else {
            break;
        };
        trail.push(Link { source: *source, target: node, kind: *kind });
        chain = graph.position(*source).0;
    }
    Vec::new()
}
