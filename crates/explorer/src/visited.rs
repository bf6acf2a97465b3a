//! The visited set: every state as a short list of IDs, with its parent in the search.
//!
//! States are compared in full, so hash collisions cannot hide one. They are stored in
//! breadth-first order, so the list is also the search queue.

#[derive(Debug)]
pub(crate) struct Visited {
    words: Vec<u32>,
    /// Where each state ends in `words`.
    ends: Vec<u32>,
    parents: Vec<u32>,
    /// An open-addressing hash table, at most two thirds full. Each slot holds a state index plus
    /// one, or zero if it is empty.
    slots: Vec<u32>,
}

impl Visited {
    pub(crate) fn new() -> Self {
        Self { words: Vec::new(), ends: Vec::new(), parents: Vec::new(), slots: vec![0; 1024] }
    }

    pub(crate) fn len(&self) -> usize {
        self.ends.len()
    }

    pub(crate) fn state(&self, index: usize) -> &[u32] {
        let start = index.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.words[start as usize..self.ends[index] as usize]
    }

    /// The state from which this one was first reached. An initial state is its own parent.
    pub(crate) fn parent(&self, index: usize) -> usize {
        self.parents[index] as usize
    }

    /// Whether another state of this length fits.
    pub(crate) fn has_room(&self, words: usize) -> bool {
        self.words.len() + words < u32::MAX as usize
    }

    pub(crate) fn contains(&self, state: &[u32]) -> bool {
        self.index_of(state).is_some()
    }

    pub(crate) fn index_of(&self, state: &[u32]) -> Option<usize> {
        (self.slots[self.slot(state)] as usize).checked_sub(1)
    }

    /// Adds a state, unless it was seen before.
    pub(crate) fn insert(&mut self, state: &[u32], parent: usize) -> bool {
        if 3 * self.len() >= 2 * self.slots.len() {
            self.grow();
        }
        let slot = self.slot(state);
        if self.slots[slot] != 0 {
            return false;
        }
        self.words.extend_from_slice(state);
        self.ends.push(self.words.len() as u32);
        self.parents.push(parent as u32);
        self.slots[slot] = self.ends.len() as u32;
        true
    }

    /// The slot that holds this state, or the empty one where it belongs.
    fn slot(&self, state: &[u32]) -> usize {
        let mask = self.slots.len() - 1;
        let mut slot = hash(state) as usize & mask;
        while self.slots[slot] != 0 && self.state(self.slots[slot] as usize - 1) != state {
            slot = (slot + 1) & mask;
        }
        slot
    }

    fn grow(&mut self) {
        let length = 2 * self.slots.len();
        // Free the old table first, to lower peak memory use.
        self.slots = Vec::new();
        self.slots.resize(length, 0);
        for index in 0..self.len() {
            let slot = self.slot(self.state(index));
            self.slots[slot] = index as u32 + 1;
        }
    }
}

fn hash(words: &[u32]) -> u64 {
    let mix = |hash: u64, word: &u32| {
        (hash.rotate_left(23) ^ u64::from(*word)).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    };
    let hash = words.iter().fold(words.len() as u64, mix);
    hash ^ (hash >> 32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_preserves_states_and_indexes() {
        let mut seen = Visited::new();
        let state = |number: u32| vec![number % 7; number as usize % 5 + 1];
        for number in 0..10_000 {
            seen.insert(&state(number), 0);
            seen.insert(&[number, 1, 2], seen.len() - 1);
        }
        assert_eq!(seen.len(), 35 + 10_000);
        assert!(!seen.insert(&[9_999, 1, 2], 0));
        assert_eq!(seen.state(0), [0]);
        assert_eq!(seen.state(1), [0, 1, 2]);
        assert_eq!(seen.parent(1), 0);
    }
}
