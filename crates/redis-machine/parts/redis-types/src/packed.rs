//! A compact copy-on-write sequence of byte strings: a counted B-tree.
//!
//! Length-prefixed elements are packed into leaves of `LEAF_BYTES`; a longer element gets its own
//! leaf. Branches store the element count of each child, so indexing is logarithmic and a write
//! moves the bytes of one leaf. While a clone, such as a snapshot, is held, a write copies one leaf
//! and the branches above it.
//!
//! A sorted sequence also serves as a sorted map: see [`Packed::search`].

use std::sync::Arc;

use crate::varint::{read_number, write_number};

const LEAF_BYTES: usize = 1 << 10;

/// The estimated memory usage of an empty sequence. It is a constant rather than `size_of`, because
/// the estimate affects replicated results.
const EMPTY_WEIGHT_BYTES: usize = 48;

/// The maximum number of children of a branch.
const CHILDREN_MAX: usize = 32;

/// A sequence of byte strings with logarithmic indexing and cheap clones.
#[derive(Clone, Debug, Default)]
pub struct Packed {
    root: Node,
    len: usize,
    bytes: usize,
}

#[derive(Clone, Debug)]
enum Node {
    Leaf(Vec<u8>),
    Branch(Vec<Child>),
}

#[derive(Clone, Debug)]
struct Child {
    node: Arc<Node>,
    len: usize,
    /// The first 8 bytes of the subtree's first element, as a big-endian integer.
    head: u64,
}

/// An iterator over the elements of a [`Packed`].
#[derive(Clone, Debug)]
pub struct Iter<'a> {
    packed: &'a Packed,
    next: usize,
    leaf: &'a [u8],
}

impl Packed {
    /// Returns the number of elements.
    #[inline]
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Returns the size of the elements with their length prefixes, regardless of the tree's shape.
    #[inline]
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns an estimate of the memory in use.
    #[inline]
    pub const fn weight_bytes(&self) -> usize {
        EMPTY_WEIGHT_BYTES + self.bytes + self.bytes / 2
    }

    /// Returns the element at index `at`.
    #[inline]
    pub fn get(&self, at: usize) -> Option<&[u8]> {
        self.iter_from(at).next()
    }

    /// Iterates over all elements.
    #[inline]
    pub fn iter(&self) -> Iter<'_> {
        self.iter_from(0)
    }

    /// Iterates from index `first` on.
    #[inline]
    pub const fn iter_from(&self, first: usize) -> Iter<'_> {
        Iter { packed: self, next: first, leaf: &[] }
    }

    /// Iterates from index `first` until `bytes_max` is reached, but yields at least one element.
    pub fn part(&self, first: usize, bytes_max: usize) -> impl Iterator<Item = &[u8]> {
        let mut bytes = 0;
        self.iter_from(first).take_while(move |element| {
            let has_room = bytes == 0 || bytes < bytes_max;
            bytes += size(element);
            has_room
        })
    }

    /// Iterates backwards over the elements before index `end`.
    pub fn iter_back(&self, end: usize) -> impl Iterator<Item = &[u8]> {
        let (mut end, mut leaf) = (end.min(self.len), Vec::new());
        std::iter::from_fn(move || {
            if leaf.is_empty() {
                let (mut bytes, index) = self.leaf(end.checked_sub(1)?);
                leaf.extend((0..=index).map_while(|_| take(&mut bytes)));
                end -= leaf.len();
            }
            leaf.pop()
        })
    }

    /// In a sorted sequence, returns the index of the first element that is not less than `target`,
    /// and that element.
    pub fn search(&self, target: &[u8]) -> (usize, Option<&[u8]>) {
        let (mut node, mut index, head) = (&self.root, 0, head(target));
        let mut bytes = loop {
            match node {
                Node::Leaf(bytes) => break &bytes[..],
                Node::Branch(children) => {
                    let is_before = |child: &Child| match child.head.cmp(&head) {
                        std::cmp::Ordering::Equal => child.node.first() < target,
                        order => order.is_lt(),
                    };
                    let at = children.partition_point(is_before).saturating_sub(1);
                    index += children[..at].iter().map(|child| child.len).sum::<usize>();
                    node = &children[at].node;
                }
            }
        };

        while let Some(element) = take(&mut bytes) {
            if element >= target {
                return (index, Some(element));
            }
            index += 1;
        }
        (index, self.get(index))
    }

    /// Inserts an element at index `at`.
    pub fn insert(&mut self, at: usize, element: &[u8]) {
        let at = at.min(self.len);
        // Cloning copies the root, so a long element must be stored in a shared child.
        if let Node::Leaf(leaf) = &self.root
            && (!has_room(leaf, element) || element.len() > LEAF_BYTES)
        {
            self.root = Node::Branch(vec![Child::new(std::mem::take(&mut self.root))]);
        }

        let siblings = self.root.insert(at, element);
        if !siblings.is_empty() {
            let first = Child::new(std::mem::take(&mut self.root));
            self.root = Node::Branch(std::iter::once(first).chain(siblings).collect());
        }
        self.len += 1;
        self.bytes += size(element);
    }

    /// Appends an element.
    #[inline]
    pub fn push(&mut self, element: &[u8]) {
        self.insert(self.len, element);
    }

    /// Removes the element at index `at`.
    pub fn remove(&mut self, at: usize) {
        self.remove_range(at, at.saturating_add(1));
    }

    /// Removes the elements `start..end`.
    pub fn remove_range(&mut self, start: usize, end: usize) {
        let end = end.min(self.len);
        if start < end {
            self.bytes -= self.root.remove(start, end);
            self.len -= end - start;
            while let Node::Branch(children) = &mut self.root
                && children.len() <= 1
                && children.iter().all(|child| child.node.can_be_root())
            {
                let child = children.pop().map(|child| Arc::unwrap_or_clone(child.node));
                self.root = child.unwrap_or_default();
            }
        }
    }

    /// Replaces the element at index `at`.
    pub fn replace(&mut self, at: usize, element: &[u8]) {
        let Some(old) = self.get(at) else { return };
        if old.len() == element.len() {
            self.root.overwrite(at, element);
        } else {
            self.remove(at);
            self.insert(at, element);
        }
    }

    /// Returns the leaf that holds element `at`, and the element's index in that leaf.
    fn leaf(&self, mut at: usize) -> (&[u8], usize) {
        let mut node = &self.root;
        loop {
            match node {
                Node::Leaf(bytes) => return (bytes, at),
                Node::Branch(children) => node = &children[child_at(children, &mut at)].node,
            }
        }
    }
}

impl PartialEq for Packed {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}

impl<'a> Iterator for Iter<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        if self.leaf.is_empty() {
            if self.next >= self.packed.len {
                return None;
            }
            let (leaf, index) = self.packed.leaf(self.next);
            self.leaf = &leaf[offset(leaf, index)..];
        }
        self.next += 1;
        take(&mut self.leaf)
    }
}

impl Default for Node {
    fn default() -> Self {
        Self::Leaf(Vec::new())
    }
}

impl Node {
    /// Inserts an element. If the node splits, returns its new right siblings.
    fn insert(&mut self, mut at: usize, element: &[u8]) -> Vec<Child> {
        let children = match self {
            Self::Leaf(bytes) => {
                let offset = offset(bytes, at);
                if has_room(bytes, element) {
                    put(bytes, offset, element);
                    return Vec::new();
                }
                return split_leaf(bytes, offset, element);
            }
            Self::Branch(children) => children,
        };

        let mut index = child_at(children, &mut at);
        // At the boundary between two leaves, prefer the one that has room.
        let is_full = |child: &Child| child.node.is_full(element);
        if at == 0 && index > 0 && is_full(&children[index]) && !is_full(&children[index - 1]) {
            index -= 1;
            at = children[index].len;
        }

        let is_edge = at == 0 || at == children[index].len;
        if is_edge && is_full(&children[index]) {
            index += usize::from(at > 0);
            children.insert(index, leaf(element));
        } else {
            let child = &mut children[index];
            let siblings = Arc::make_mut(&mut child.node).insert(at, element);
            if siblings.is_empty() {
                child.len += 1;
                child.head = child.node.head();
            } else {
                (child.len, child.head) = (child.node.len(), child.node.head());
                children.splice(index + 1..index + 1, siblings);
            }
        }

        if children.len() <= CHILDREN_MAX {
            return Vec::new();
        }
        // Split unevenly at either end, so that appending or prepending leaves full branches.
        let half = match index {
            0 => children.len() - CHILDREN_MAX,
            _ if index + 2 >= children.len() => CHILDREN_MAX,
            _ => children.len() / 2,
        };
        let second = children.split_off(half);
        children.shrink_to_fit();
        vec![Child::new(Self::Branch(second))]
    }

    /// Removes the elements `start..end`, and returns their size in bytes.
    fn remove(&mut self, start: usize, end: usize) -> usize {
        let children = match self {
            Self::Leaf(bytes) => {
                let first = offset(bytes, start);
                let len = offset(&bytes[first..], end - start);
                bytes.drain(first..first + len);
                return len;
            }
            Self::Branch(children) => children,
        };

        let (mut removed, mut first, mut changed) = (0, 0, None);
        let mut index = 0;
        children.retain_mut(|child| {
            let from = start.saturating_sub(first).min(child.len);
            let to = end.saturating_sub(first).min(child.len);
            first += child.len;
            if from == 0 && to == child.len {
                removed += child.node.bytes();
                return false;
            }
            if from < to {
                removed += Arc::make_mut(&mut child.node).remove(from, to);
                child.len -= to - from;
                child.head = child.node.head();
                changed = Some(index);
            }
            index += 1;
            true
        });

        if let Some(index) = changed {
            merge_siblings(children, index);
        }
        removed
    }

    /// Overwrites an element with one of the same length.
    fn overwrite(&mut self, mut at: usize, element: &[u8]) {
        match self {
            Self::Leaf(bytes) => {
                let end = offset(bytes, at + 1);
                bytes[end - element.len()..end].copy_from_slice(element);
            }
            Self::Branch(children) => {
                let index = child_at(children, &mut at);
                let child = &mut children[index];
                Arc::make_mut(&mut child.node).overwrite(at, element);
                child.head = child.node.head();
            }
        }
    }

    fn first(&self) -> &[u8] {
        match self {
            Self::Leaf(bytes) => take(&mut &bytes[..]).unwrap_or_default(),
            Self::Branch(children) => children.first().map_or(&[], |child| child.node.first()),
        }
    }

    fn head(&self) -> u64 {
        match self {
            Self::Leaf(_) => head(self.first()),
            Self::Branch(children) => children.first().map_or(0, |child| child.head),
        }
    }

    fn len(&self) -> usize {
        match self {
            Self::Leaf(bytes) => {
                let mut rest = &bytes[..];
                std::iter::from_fn(|| take(&mut rest)).count()
            }
            Self::Branch(children) => children.iter().map(|child| child.len).sum(),
        }
    }

    fn bytes(&self) -> usize {
        match self {
            Self::Leaf(bytes) => bytes.len(),
            Self::Branch(children) => children.iter().map(|child| child.node.bytes()).sum(),
        }
    }

    /// Whether the node is cheap enough to copy on every clone.
    const fn can_be_root(&self) -> bool {
        match self {
            Self::Leaf(bytes) => bytes.len() <= LEAF_BYTES,
            Self::Branch(_) => true,
        }
    }

    /// Whether it is a leaf without room for an element.
    fn is_full(&self, element: &[u8]) -> bool {
        matches!(self, Self::Leaf(bytes) if !has_room(bytes, element))
    }

    /// Whether this node and `next` together fill at most half a node.
    fn can_absorb(&self, next: &Self) -> bool {
        match (self, next) {
            (Self::Leaf(left), Self::Leaf(right)) => left.len() + right.len() <= LEAF_BYTES / 2,
            (Self::Branch(left), Self::Branch(right)) => {
                left.len() + right.len() <= CHILDREN_MAX / 2
            }
            _ => false,
        }
    }

    fn absorb(&mut self, next: &Self) {
        match (self, next) {
            (Self::Leaf(left), Self::Leaf(right)) => left.extend_from_slice(right),
            (Self::Branch(left), Self::Branch(right)) => left.extend_from_slice(right),
            _ => {}
        }
    }
}

impl Child {
    fn new(node: Node) -> Self {
        Self { len: node.len(), head: node.head(), node: Arc::new(node) }
    }
}

/// Returns the index of the child that holds element `at`, and makes `at` relative to it. An index
/// past the end selects the last child.
fn child_at(children: &[Child], at: &mut usize) -> usize {
    let last = children.len() - 1;
    for (index, child) in children[..last].iter().enumerate() {
        if *at < child.len {
            return index;
        }
        *at -= child.len;
    }
    last
}

/// Merges the child at `index` with adjacent children, if they are nearly empty.
fn merge_siblings(children: &mut Vec<Child>, index: usize) {
    for first in [index, index.wrapping_sub(1)] {
        if let Some([left, next]) = children.get_mut(first..first.saturating_add(2))
            && left.node.can_absorb(&next.node)
        {
            Arc::make_mut(&mut left.node).absorb(&next.node);
            left.len += next.len;
            children.remove(first + 1);
        }
    }
}

/// Splits a full leaf and inserts an element. If the element does not fit into its half, it gets a
/// separate leaf in between.
fn split_leaf(bytes: &mut Vec<u8>, offset: usize, element: &[u8]) -> Vec<Child> {
    let (mut rest, mut middle) = (&bytes[..], 0);
    while middle < bytes.len() / 2 {
        take(&mut rest);
        middle = bytes.len() - rest.len();
    }

    let is_first = offset <= middle;
    let half = if is_first { middle } else { bytes.len() - middle };
    let is_whole = middle == bytes.len();
    let is_alone = is_whole || half + size(element) > LEAF_BYTES;
    let mut second = bytes.split_off(if is_alone { offset } else { middle });
    bytes.shrink_to_fit();

    if is_alone {
        return vec![leaf(element), Child::new(Node::Leaf(second))];
    }
    if is_first {
        put(bytes, offset, element);
    } else {
        put(&mut second, offset - middle, element);
    }
    vec![Child::new(Node::Leaf(second))]
}

fn leaf(element: &[u8]) -> Child {
    let mut bytes = Vec::new();
    put(&mut bytes, 0, element);
    Child::new(Node::Leaf(bytes))
}

fn put(bytes: &mut Vec<u8>, offset: usize, element: &[u8]) {
    let size = size(element);
    if bytes.capacity() - bytes.len() < size {
        // Grow slowly, because leaves account for most of the memory.
        bytes.reserve_exact(size + bytes.len() / 16);
    }
    write_number(element.len(), bytes);
    bytes.extend_from_slice(element);
    bytes[offset..].rotate_right(size);
}

/// The next element of a leaf.
fn take<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = read_number(rest)?;
    let (element, after) = rest.split_at_checked(len)?;
    *rest = after;
    Some(element)
}

/// The byte offset of element `at` in a leaf.
fn offset(bytes: &[u8], at: usize) -> usize {
    let mut rest = bytes;
    for _ in 0..at {
        take(&mut rest);
    }
    bytes.len() - rest.len()
}

/// The size of an element, including its length prefix.
const fn size(element: &[u8]) -> usize {
    let bits = usize::BITS - element.len().leading_zeros();
    element.len() + if bits == 0 { 1 } else { bits.div_ceil(7) as usize }
}

const fn has_room(leaf: &[u8], element: &[u8]) -> bool {
    leaf.is_empty() || leaf.len() + size(element) <= LEAF_BYTES
}

fn head(element: &[u8]) -> u64 {
    let mut head = [0; 8];
    let len = element.len().min(8);
    head[..len].copy_from_slice(&element[..len]);
    u64::from_be_bytes(head)
}

#[cfg(test)]
mod tests {
    use quickcheck::quickcheck;

    use super::*;

    /// Generates an element of varying length. A few are longer than a leaf.
    fn element(seed: u16) -> Vec<u8> {
        let len = if seed.is_multiple_of(61) { 1_500 } else { usize::from(seed % 97) };
        seed.to_be_bytes().iter().copied().cycle().take(len).collect()
    }

    quickcheck! {
        fn packed_matches_vec(changes: Vec<(u16, u16, u8)>) -> bool {
            let (mut packed, mut vector) = (Packed::default(), Vec::new());
            for &(at, seed, change) in changes.iter().cycle().take(20 * changes.len()) {
                let at = usize::from(at) % (vector.len() + 1);
                let snapshot = packed.clone();
                match change % 16 {
                    0 => {
                        let end = (at + usize::from(change)).min(vector.len());
                        packed.remove_range(at, end);
                        vector.drain(at..end);
                    }
                    1..4 if at < vector.len() => {
                        packed.remove(at);
                        vector.remove(at);
                    }
                    4 if at < vector.len() => {
                        packed.replace(at, &element(seed));
                        vector[at] = element(seed);
                    }
                    _ => {
                        packed.insert(at, &element(seed));
                        vector.insert(at, element(seed));
                    }
                }
                drop(snapshot);
            }

            let bytes: usize = vector.iter().map(|element| size(element)).sum();
            let middle = vector.len() / 2;
            packed.iter().eq(&vector)
                && packed.iter_from(middle).eq(&vector[middle..])
                && packed.iter_back(middle).eq(vector[..middle].iter().rev())
                && (packed.len(), packed.bytes) == (vector.len(), bytes)
                && packed.root.bytes() == bytes
        }

        fn search_matches_btree_set(seeds: Vec<u16>, target: u16) -> bool {
            let (mut packed, mut sorted) = (Packed::default(), std::collections::BTreeSet::new());
            for seed in (0..10).flat_map(|turn| seeds.iter().map(move |seed| seed.wrapping_mul(2 * turn + 1))) {
                let element = element(seed);
                let (index, found) = packed.search(&element);
                if found != Some(&element) {
                    packed.insert(index, &element);
                }
                sorted.insert(element);
            }
            let target = element(target);
            let expected = (sorted.range(..target.clone()).count(), sorted.range(target.clone()..).next());
            let (index, found) = packed.search(&target);
            packed.iter().eq(&sorted) && (index, found) == (expected.0, expected.1.map(Vec::as_slice))
        }
    }

    /// The total size of the leaves that are not in `shared`.
    fn unshared_bytes(node: &Node, shared: &std::collections::BTreeSet<*const Node>) -> usize {
        match node {
            Node::Leaf(bytes) => bytes.len(),
            Node::Branch(children) => {
                let unshared =
                    children.iter().filter(|child| !shared.contains(&Arc::as_ptr(&child.node)));
                unshared.map(|child| unshared_bytes(&child.node, shared)).sum()
            }
        }
    }

    fn pointers(node: &Node, out: &mut std::collections::BTreeSet<*const Node>) {
        if let Node::Branch(children) = node {
            for child in children {
                out.insert(Arc::as_ptr(&child.node));
                pointers(&child.node, out);
            }
        }
    }

    #[test]
    fn write_copies_only_one_leaf() {
        for len in [1_000_usize, 20_000] {
            let mut packed = Packed::default();
            (0..len).for_each(|number| packed.push(&number.to_be_bytes()));
            let snapshot = packed.clone();
            let mut shared = std::collections::BTreeSet::new();
            pointers(&snapshot.root, &mut shared);

            packed.insert(len / 2, b"new");
            let copied = unshared_bytes(&packed.root, &shared);
            assert!((1..=1_024).contains(&copied), "{copied} bytes of {len} elements");
        }
    }

    #[test]
    fn clone_shares_long_elements() {
        let mut packed = Packed::default();
        packed.push(&[b'x'; 2 * LEAF_BYTES]);
        let is_shared = |packed: &Packed| matches!(packed.root, Node::Branch(_));
        assert!(is_shared(&packed));
        packed.push(b"short");
        packed.remove(1);
        assert!(is_shared(&packed));
        packed.replace(0, b"short");
        assert!(packed.iter().eq([b"short"]) && packed.len() == 1);
    }

    #[test]
    fn appending_or_prepending_fills_leaves() {
        for is_left in [false, true] {
            let mut packed = Packed::default();
            (0..10_000_usize)
                .for_each(|number| packed.insert(if is_left { 0 } else { number }, b"1234567"));
            let mut nodes = std::collections::BTreeSet::new();
            pointers(&packed.root, &mut nodes);
            let min_nodes = packed.bytes / LEAF_BYTES;
            assert!(
                nodes.len() < min_nodes + min_nodes / 8,
                "{} nodes instead of {min_nodes}",
                nodes.len()
            );
        }
    }
}
