//! Node configurations during a run.

use transport::internal::SortedMap;

/// Each node's initial configuration, or the one that replaced it at a restart.
pub(crate) struct Configs<'a, C> {
    first: &'a [C],
    replaced: SortedMap<usize, C>,
}

impl<'a, C> Configs<'a, C> {
    pub(crate) const fn new(first: &'a [C]) -> Self {
        Self { first, replaced: SortedMap::new() }
    }

    pub(crate) fn replace(&mut self, node: usize, config: C) {
        self.replaced.insert(node, config);
    }

    pub(crate) fn get(&self, node: usize) -> Option<&C> {
        self.replaced.get(&node).or_else(|| self.first.get(node))
    }
}
