//! Truth tables of monotone set families over at most eight nodes.
//!
//! A set is an integer whose bit `i` stands for node `i`, and a table has one bit per set. A few
//! shifts then replace a search through lists of quorums.

use alloc::vec::Vec;

/// The maximum number of nodes in a table.
pub(super) const NODES_MAX: usize = 8;

const WORDS: usize = 1 << (NODES_MAX - 6);

/// A set of nodes.
pub(super) type Set = u16;

/// For each of the first six nodes, the mask of the sets within a word that do not contain it.
const WITHOUT: [u64; 6] = [
    0x5555_5555_5555_5555,
    0x3333_3333_3333_3333,
    0x0f0f_0f0f_0f0f_0f0f,
    0x00ff_00ff_00ff_00ff,
    0x0000_ffff_0000_ffff,
    0x0000_0000_ffff_ffff,
];

/// A family of sets of up to [`NODES_MAX`] nodes. Unused nodes do not affect membership, so the
/// table for fewer nodes is periodic.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct Table {
    words: [u64; WORDS],
}

impl Table {
    /// Every set.
    pub(super) const ALL: Self = Self { words: [u64::MAX; WORDS] };

    /// No set.
    pub(super) const NONE: Self = Self { words: [0; WORDS] };

    /// The sets that contain the node.
    pub(super) fn of_node(node: usize) -> Self {
        Self::ALL.containing(node)
    }

    pub(super) fn and(self, other: Self) -> Self {
        self.both(other, |one, other| one & other)
    }

    pub(super) fn or(self, other: Self) -> Self {
        self.both(other, |one, other| one | other)
    }

    fn minus(self, other: Self) -> Self {
        self.both(other, |one, other| one & !other)
    }

    fn both(self, other: Self, join: impl Fn(u64, u64) -> u64) -> Self {
        let mut words = self.words;
        for (word, other) in words.iter_mut().zip(other.words) {
            *word = join(*word, other);
        }
        Self { words }
    }

    /// The sets for which at least `needed` of the families hold.
    pub(super) fn at_least(needed: usize, parts: &[Self]) -> Self {
        // For each number, the sets for which at least that many of the parts so far hold.
        let mut enough = [Self::NONE; NODES_MAX + 1];
        enough[0] = Self::ALL;
        for part in parts {
            for count in (1..=needed.min(NODES_MAX)).rev() {
                let more = enough[count - 1].and(*part);
                enough[count] = enough[count].or(more);
            }
        }
        enough.get(needed).copied().unwrap_or(Self::NONE)
    }

    /// The dual family: the sets whose complement is not in this one.
    pub(super) fn dual(self) -> Self {
        let mut words = self.words;
        words.reverse();
        Self { words: words.map(|word| !word.reverse_bits()) }
    }

    /// The sets that remain in the family when `node` is removed from them.
    fn tolerating(self, node: usize) -> Self {
        let mut words = self.words;
        if let Some(without) = WITHOUT.get(node) {
            for word in &mut words {
                let low = *word & without;
                *word = low | (low << (1_u32 << node));
            }
        } else {
            for (at, word) in words.iter_mut().enumerate() {
                let low = at & !(1 << (node - 6));
                *word = self.words.get(low).copied().unwrap_or(0);
            }
        }
        Self { words }
    }

    /// The sets of the family that contain the node.
    fn containing(self, node: usize) -> Self {
        let mut words = self.words;
        for (at, word) in words.iter_mut().enumerate() {
            match WITHOUT.get(node) {
                Some(without) => *word &= !without,
                None if at & (1 << (node - 6)) == 0 => *word = 0,
                None => {}
            }
        }
        Self { words }
    }

    /// The sets that remain in the family when any `failures` nodes are removed from them.
    pub(super) fn resilient(self, failures: usize, nodes: usize) -> Self {
        let mut left = self;
        for _ in 0..failures.min(nodes) {
            let before = left;
            for node in 0..nodes {
                left = left.and(before.tolerating(node));
            }
        }
        left
    }

    /// The sets whose intersection with `subset` is in the family.
    pub(super) fn within(self, subset: Set, nodes: usize) -> Self {
        let others = (0..nodes).filter(|node| subset & (1 << node) == 0);
        others.fold(self, Self::tolerating)
    }

    /// The minimal sets of the family: those from which no node can be removed.
    pub(super) fn minimal(self, nodes: usize) -> Vec<Set> {
        let mut least = self;
        for node in 0..nodes {
            let larger = self.tolerating(node).containing(node);
            least = least.minus(larger);
        }
        least.sets(nodes)
    }

    pub(super) fn has(self, set: Set) -> bool {
        let word = self.words.get(usize::from(set) >> 6).copied().unwrap_or(0);
        word >> (set & 63) & 1 == 1
    }

    /// Lists the sets of the family over the first `nodes` nodes, in ascending order.
    pub(super) fn sets(self, nodes: usize) -> Vec<Set> {
        let all = 1_usize << nodes.min(NODES_MAX);
        let mut sets = Vec::new();
        for (at, mut word) in (0..).zip(self.words) {
            while word != 0 {
                let set = at << 6 | word.trailing_zeros();
                if set as usize >= all {
                    return sets;
                }
                sets.push(set as Set);
                word &= word - 1;
            }
        }
        sets
    }
}

/// The nodes of a set, in order.
pub(super) fn nodes_of(set: Set) -> impl Iterator<Item = usize> {
    (0..NODES_MAX).filter(move |node| set >> node & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::{NODES_MAX, Set, Table, nodes_of};
    use alloc::vec::Vec;

    /// A monotone family: the sets that contain one of the given sets.
    fn upward_closure(sets: &[Set], nodes: usize) -> Vec<bool> {
        let all = 0..1_u16 << nodes;
        all.map(|set| sets.iter().any(|least| least & set == *least)).collect()
    }

    fn table(sets: &[Set]) -> Table {
        let sets = sets.iter().map(|set| {
            nodes_of(*set).fold(Table::ALL, |table, node| table.and(Table::of_node(node)))
        });
        sets.fold(Table::NONE, Table::or)
    }

    fn listed(table: Table, nodes: usize) -> Vec<bool> {
        let sets = table.sets(nodes);
        (0..1_u16 << nodes).map(|set| sets.contains(&set)).collect()
    }

    #[test]
    fn table_operations_match_definitions() {
        let mut state = 9_u64;
        let mut draw = |below: u64| {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            state % below
        };

        for nodes in 1..=NODES_MAX {
            for _ in 0..20 {
                let all = (1_u64 << nodes) - 1;
                let least: Vec<Set> = (0..=draw(4)).map(|_| 1 + draw(all) as Set).collect();
                let (family, table) = (upward_closure(&least, nodes), table(&least));
                assert_eq!(listed(table, nodes), family);

                let all = all as Set;
                let each = |keep: &dyn Fn(Set) -> bool| (0..=all).map(keep).collect::<Vec<bool>>();
                let holds = |set: Set| family[usize::from(set)];
                assert_eq!(listed(table.dual(), nodes), each(&|set| !holds(all & !set)));
                let tolerating = |set: Set| (0..nodes).all(|node| holds(set & !(1 << node)));
                assert_eq!(listed(table.resilient(1, nodes), nodes), each(&tolerating));
                let twice = |set: Set| (0..nodes).all(|node| tolerating(set & !(1 << node)));
                assert_eq!(listed(table.resilient(2, nodes), nodes), each(&twice));

                let subset = draw(u64::from(all) + 1) as Set;
                let within = table.within(subset, nodes);
                assert_eq!(listed(within, nodes), each(&|set| holds(set & subset)));
                let is_least =
                    |set: Set| holds(set) && nodes_of(set).all(|node| !holds(set & !(1 << node)));
                let minimal: Vec<Set> = (0..=all).filter(|set| is_least(*set)).collect();
                assert_eq!(table.minimal(nodes), minimal);
                assert!((0..=all).all(|set| table.has(set) == holds(set)));
            }
        }
    }

    #[test]
    fn at_least_matches_popcount() {
        let parts: Vec<Table> = (0..5).map(Table::of_node).collect();
        for needed in 1..=5 {
            let sets = Table::at_least(needed, &parts).sets(5);
            let expected = (0..32_u16).filter(|set| set.count_ones() as usize >= needed);
            assert!(sets.into_iter().eq(expected));
        }
    }
}
