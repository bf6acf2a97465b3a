//! The sizes that a table's array part and hash part would have in Lua 5.1.
//!
//! For a table with holes, `#` may return any border, and Lua's choice follows from these sizes.
//! Scripts rely on it, for example when they `unpack` a decoded array that contains nil. The shape
//! only selects the border: it does not decide where values are stored.

/// The base-2 logarithm of the maximum size of Lua's array part.
const ARRAY_BITS_MAX: usize = 26;

/// Above this size, a resize that does not grow the table adds spare nodes, so that resizing takes
/// amortized constant time.
const EXACT_KEYS_MAX: usize = 32;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Shape {
    array: u32,
    nodes: u32,
    free_nodes: u32,
}

impl Shape {
    /// The shape of a table preallocated for `array` positional values and `keys` other keys.
    pub(super) const fn new(array: usize, keys: usize) -> Self {
        let nodes = if keys == 0 { 0 } else { keys.next_power_of_two() as u32 };
        Self { array: array as u32, nodes, free_nodes: nodes }
    }

    /// Rounds a count of fields up to four significant bits, as Lua's compiler does.
    pub(super) fn rounded(count: usize) -> u16 {
        let unit = 1 << (count | 15).ilog2().saturating_sub(3);
        u16::try_from(count.next_multiple_of(unit)).unwrap_or(u16::MAX)
    }

    /// Extends the array part to `index`, after a constructor has stored values.
    pub(super) fn cover(&mut self, index: usize) {
        self.array = self.array.max(index as u32);
    }

    /// Reserves a slot for a new key; `index` is the key if it is a positive integer. Returns
    /// `false` if the table must be resized.
    pub(super) fn admit(&mut self, index: Option<usize>) -> bool {
        if index.is_some_and(|index| index <= self.array as usize) {
            return true;
        }
        self.free_nodes.checked_sub(1).map(|left| self.free_nodes = left).is_some()
    }

    /// Resizes for all keys, including the new one. The array part is the largest power of two that
    /// is more than half full.
    pub(super) fn resize(&mut self, indices: impl Iterator<Item = Option<usize>>, slots: usize) {
        let (mut counts, mut keys) = ([0_u32; ARRAY_BITS_MAX + 1], 0);
        for index in indices {
            keys += 1;
            if let Some(index) = index.filter(|&index| index <= 1 << ARRAY_BITS_MAX) {
                counts[index.next_power_of_two().ilog2() as usize] += 1;
            }
        }

        let (mut array, mut in_array, mut below) = (0, 0, 0);
        for (bits, count) in
            counts.into_iter().enumerate().take_while(|(bits, _)| 1 << bits < 2 * keys)
        {
            below += count as usize;
            if below > (1 << bits) / 2 {
                (array, in_array) = (1 << bits, below);
            }
        }

        let mut new = Self::new(array, keys - in_array);
        new.free_nodes -= (keys - in_array) as u32;
        if slots > EXACT_KEYS_MAX && new.array <= self.array && new.nodes <= self.nodes {
            new.free_nodes = new.free_nodes.max(slots as u32 / 4);
        }
        *self = new;
    }

    /// Finds the same border as Lua: zero or a non-nil index, followed by a nil.
    pub(super) fn border(self, mut has: impl FnMut(usize) -> bool) -> usize {
        let (mut low, mut high) = (0, self.array as usize);
        if high == 0 || has(high) {
            (low, high) = (high, high + 1);
            while has(high) {
                if high > i32::MAX as usize / 2 {
                    return (1..).take_while(|&index| has(index)).count();
                }
                (low, high) = (high, 2 * high);
            }
        }
        while high - low > 1 {
            let middle = usize::midpoint(low, high);
            if has(middle) { low = middle } else { high = middle }
        }
        low
    }
}
