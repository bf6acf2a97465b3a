//! The interface for checking the partition matrix against runs of real state machines.

use cap_model::measure::{Availability, Cell, Consistency};
use cap_model::partition::{Protocol, Row};
use cap_model::{Shape, Side};
use objects::Consistency as Model;
use transport::NodeId;

use crate::outcome::Claim;

/// A callback that runs a candidate's state machine under partitions. An error explains why nothing
/// was run.
pub type Run<'a> = dyn Fn(&Experiment<'_>) -> Result<Evidence, String> + Sync + 'a;

/// The protocol and partitions that a [`Run`] should execute.
#[derive(Clone, Copy, Debug)]
pub struct Experiment<'a> {
    /// The protocol, its nodes numbered from zero.
    pub protocol: &'a Protocol,
    /// The names of the nodes.
    pub names: Names<'a>,
    /// The zone of each node.
    pub zones: &'a [u32],
    /// The partitions.
    pub shapes: &'a [Shape],
}

/// The observations from a [`Run`].
#[derive(Debug)]
pub struct Evidence {
    /// The name of the state machine that ran.
    pub machine: &'static str,
    /// The classification of each operation. Empty for a single node, which cannot be partitioned.
    pub claims: Vec<Claim>,
    /// The observation for each partition, side and operation.
    pub cells: Vec<Seen>,
}

/// The observed behaviour in one cell of the partition matrix.
#[derive(Debug)]
pub struct Seen {
    /// The partition.
    pub shape: Shape,
    /// The side, the operation and the measurement.
    pub cell: Cell,
    /// A description of the observation.
    pub text: String,
}

/// The names of a candidate's nodes, in order.
#[derive(Clone, Copy, Debug)]
pub struct Names<'a>(pub &'a [String]);

impl Names<'_> {
    /// Returns the name of a node.
    pub fn name(self, node: NodeId) -> String {
        let name = self.0.get(node.0 as usize);
        name.map_or_else(|| node.to_string(), Clone::clone)
    }

    /// Replaces the words `n0`, `n1`, … in `text` with node names.
    pub fn renamed(self, text: &str) -> String {
        let (mut renamed, mut word) = (String::with_capacity(text.len()), String::new());
        for letter in text.chars().chain(['\0']) {
            if letter.is_alphanumeric() {
                word.push(letter);
                continue;
            }
            let index = word.strip_prefix('n').and_then(|digits| digits.parse().ok());
            let name = index.and_then(|index: usize| self.0.get(index));
            renamed.push_str(name.unwrap_or(&word));
            word.clear();
            if letter != '\0' {
                renamed.push(letter);
            }
        }
        renamed
    }
}

/// The evidence of the state machine for a row of the matrix.
#[derive(Debug, Eq, PartialEq)]
pub struct Attested {
    /// The observed responses, timeout or history, preceded by any disagreement with the matrix.
    pub witness: String,
    /// Whether the state machine behaved as the matrix predicts.
    pub is_agreed: bool,
}

impl Evidence {
    /// Compares a row of the matrix with its observation. Returns `None` if there is none.
    pub fn attest(&self, shape: &Shape, row: &Row, names: Names<'_>) -> Option<Attested> {
        let mut cells = self.cells.iter();
        let Seen { cell, text, .. } = cells.find(|seen| {
            let cell = &seen.cell;
            seen.shape == *shape && cell.side == row.side && cell.operation == row.operation
        })?;

        let mut disputes = Vec::new();
        if !is_same_availability(cell.availability, row) {
            let predicted = row.availability;
            disputes.push(format!("{} instead of {predicted}", cell.availability));
        }
        if let (Some(Model::Linearizable), Some(seen)) = (row.model, cell.consistency)
            && seen != Consistency::Linearizable
        {
            disputes.push(format!("{seen} instead of linearizable"));
        }

        let is_agreed = disputes.is_empty();
        let witness = if is_agreed {
            text.clone()
        } else {
            let disputes = names.renamed(&disputes.join(", "));
            format!("{} disagrees with the model, {disputes}: {text}", self.machine)
        };
        Some(Attested { witness, is_agreed })
    }
}

/// Whether the observed and the predicted availability guarantee the same responses.
///
/// The comparison is loose for three reasons. Stickiness is a property of sessions, not of
/// responses. Leader election is randomized. And a deposed leader may learn from its successor that
/// its last write committed, a response that the matrix does not count.
fn is_same_availability(observed: Availability, row: &Row) -> bool {
    let is_everywhere = |availability: Availability| {
        matches!(availability, Availability::Total | Availability::Sticky)
    };
    if is_everywhere(observed) && is_everywhere(row.availability) {
        return true;
    }

    let available_nodes = |availability: Availability| match availability {
        Availability::LeaderBound(node) => Side::of([node]).ok(),
        Availability::Partly(nodes) => Some(nodes),
        _ => None,
    };
    let (Some(responding), Some(predicted)) =
        (available_nodes(observed), available_nodes(row.availability))
    else {
        return observed == row.availability;
    };

    let mut leading = responding.nodes().filter(|&node| row.leaders.contains(node));
    let mut others = responding.nodes().filter(|&node| !row.leaders.contains(node));
    let is_elected = predicted.len() == 1 && leading.next().is_some() && leading.next().is_none();
    responding == predicted || (is_elected && others.all(|node| row.last_answer == Some(node)))
}

#[cfg(test)]
mod tests {
    use cap_model::Operation;
    use cap_model::partition::{Leadership, rows};
    use quorum::QuorumSystem;

    use super::*;

    #[test]
    fn renamed_replaces_only_node_ids() {
        let names = ["paris", "n0"].map(str::to_owned);
        let names = Names(&names);
        let renamed =
            names.renamed("write by the client of n0 within {n0 n1}: n1 was silent, in0 n2 n");
        let expected = "write by the client of paris within {paris n0}: n0 was silent, in0 n2 n";
        assert_eq!(renamed, expected);
    }

    #[test]
    fn only_deposed_leader_may_acknowledge_extra_write() {
        let majority = QuorumSystem::majority((0..5).map(NodeId)).expect("nodes");
        let leadership = Leadership::new(majority, NodeId(2)).expect("a member");
        let protocol = Protocol::Leader(leadership);
        let star = Shape::star(5, NodeId(0)).expect("five nodes");
        let row = &rows(&protocol, &star).expect("five nodes")[0];
        let partly = |nodes: &[u32]| {
            Availability::Partly(Side::of(nodes.iter().copied().map(NodeId)).expect("nodes"))
        };

        assert_eq!((row.operation, row.availability), (Operation::Update, partly(&[0])));
        assert!(
            is_same_availability(partly(&[0]), row) && is_same_availability(partly(&[0, 2]), row)
        );
        assert!(
            !is_same_availability(partly(&[2]), row)
                && !is_same_availability(partly(&[0, 2, 3]), row)
        );
        assert_eq!(row.last_answer, Some(NodeId(2)));
        let read = Row { last_answer: None, ..row.clone() };
        assert!(!is_same_availability(partly(&[0, 2]), &read));
    }
}
