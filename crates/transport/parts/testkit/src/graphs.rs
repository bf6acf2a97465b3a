//! Link graphs of partial partitions, for the tests of `raft-core` and for `benches`.

/// Directed links between the nodes 1 to `nodes`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Graph {
    nodes: u32,
    /// One bit per link, in the order of [`Self::all`].
    bits: u32,
}

impl Graph {
    fn bit_index(nodes: u32, from: u32, to: u32) -> u32 {
        let skips_itself = u32::from(to > from);
        (from - 1) * (nodes - 1) + (to - 1) - skips_itself
    }

    fn all(nodes: u32) -> impl Iterator<Item = (u32, u32)> {
        (1..=nodes).flat_map(move |from| {
            (1..=nodes).filter(move |&to| to != from).map(move |to| (from, to))
        })
    }

    /// Whether the link from `from` to `to` works.
    pub fn has(self, from: u32, to: u32) -> bool {
        self.bits >> Self::bit_index(self.nodes, from, to) & 1 == 1
    }

    /// The links that failed.
    pub fn broken(self) -> impl Iterator<Item = (u32, u32)> {
        Self::all(self.nodes).filter(move |&(from, to)| !self.has(from, to))
    }

    /// Whether some node has two-way links to a majority, counting itself, while `without` is down.
    pub fn has_hub(self, without: Option<u32>) -> bool {
        let is_up = |node: &u32| Some(*node) != without;
        let partners = |hub: u32| {
            let others = (1..=self.nodes).filter(is_up).filter(move |&it| it != hub);
            others.filter(|&it| self.has(hub, it) && self.has(it, hub)).count() as u32
        };
        (1..=self.nodes).filter(is_up).any(|hub| partners(hub) + 1 > self.nodes / 2)
    }

    fn is_connected(self) -> bool {
        let mut reached = 1_u32;
        for _ in 1..self.nodes {
            for (a, b) in Self::all(self.nodes).filter(|&(a, b)| self.has(a, b)) {
                if reached & (1 << (a - 1) | 1 << (b - 1)) != 0 {
                    reached |= 1 << (a - 1) | 1 << (b - 1);
                }
            }
        }
        reached.count_ones() == self.nodes
    }

    /// The graph with its nodes permuted by `permutation`.
    fn permuted(self, permutation: &[u32]) -> Self {
        let mut bits = 0;
        for (from, to) in Self::all(self.nodes).filter(|&(from, to)| self.has(from, to)) {
            let (from, to) = (permutation[from as usize - 1], permutation[to as usize - 1]);
            bits |= 1 << Self::bit_index(self.nodes, from, to);
        }
        Self { bits, ..self }
    }
}

fn permutations(nodes: u32) -> Vec<Vec<u32>> {
    let mut permutations = vec![Vec::new()];
    for node in 1..=nodes {
        let longer = |order: Vec<u32>| {
            (0..=order.len()).map(move |index| {
                let mut order = order.clone();
                order.insert(index, node);
                order
            })
        };
        permutations = permutations.into_iter().flat_map(longer).collect();
    }
    permutations
}

/// All connected graphs, up to isomorphism, in which some node has two-way links to a majority.
pub fn graphs_with_a_hub(nodes: u32) -> Vec<Graph> {
    let permutations = permutations(nodes);
    let mut is_known = vec![false; 1 << (nodes * (nodes - 1))];
    let mut graphs = Vec::new();

    for bits in 0..is_known.len() {
        let graph = Graph { nodes, bits: bits as u32 };
        if is_known[bits] || !graph.has_hub(None) || !graph.is_connected() {
            continue;
        }

        // Skip all isomorphic graphs from now on.
        for permutation in &permutations {
            is_known[graph.permuted(permutation).bits as usize] = true;
        }
        graphs.push(graph);
    }
    graphs
}

#[cfg(test)]
mod tests {
    /// Raft's tests of partial partitions would pass vacuously without these graphs.
    #[test]
    fn graphs_with_hub_are_listed_up_to_isomorphism() {
        // Of the 13 connected digraphs on three nodes, 8 have a two-way link (Holland and Leinhardt's
        // triad census: 111D, 111U, 201, 120D, 120U, 120C, 210 and 300).
        let graphs = super::graphs_with_a_hub(3);
        let mut broken: Vec<usize> = graphs.iter().map(|graph| graph.broken().count()).collect();
        broken.sort_unstable();
        assert_eq!(broken, [0, 1, 2, 2, 2, 2, 3, 3]);

        let survives = |node| graphs.iter().filter(|graph| graph.has_hub(Some(node))).count();
        assert_eq!((1..=3).map(survives).sum::<usize>(), 12, "one for each two-way link");
    }
}
