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

/// Weights decide replicated results, so this must not follow the size of the type.
const EMPTY_WEIGHT_BYTES: usize = 48;

/// How many children a branch has at most.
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
    /// The beginning of its first element, as a number that has the order of the bytes.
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

    /// Iterates from index `first` until `bytes_max` is reached, over at least one element.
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
                let (mut bytes, place) = self.leaf(end.checked_sub(1)?);
                leaf.extend((0..=place).map_while(|_| take(&mut bytes)));
                end -= leaf.len();
            }
            leaf.pop()
        })
    }

    /// In a sorted sequence, returns the index of the first element that is not less than `target`,
    /// and that element.
    pub fn search(&self, target: &[u8]) -> (usize, Option<&[u8]>) {
        let (mut node, mut place, head) = (&self.root, 0, head(target));
        let mut bytes = loop {
            match node {
                Node::Leaf(bytes) => break &bytes[..],
                Node::Branch(children) => {
                    let is_before = |child: &Child| match child.head.cmp(&head) {
                        std::cmp::Ordering::Equal => child.node.first() < target,
                        order => order.is_lt(),
                    };
                    let at = children.partition_point(is_before).saturating_sub(1);
                    place += children[..at].iter().map(|child| child.len).sum::<usize>();
                    node = &children[at].node;
                }
            }
        };
        while let Some(element) = take(&mut bytes) {
            if element >= target {
                return (place, Some(element));
            }
            place += 1;
        }
        (place, self.get(place))
    }

    /// Inserts an element at index `at`.
    pub fn insert(&mut self, at: usize, element: &[u8]) {
        let at = at.min(self.len);
        // A clone copies the root, so a long element stands below it.
        if let Node::Leaf(leaf) = &self.root
            && (!has_room(leaf, element) || element.len() > LEAF_BYTES)
        {
            self.root = Node::Branch(vec![Child::new(std::mem::take(&mut self.root))]);
        }
        let more = self.root.insert(at, element);
        if !more.is_empty() {
            let first = Child::new(std::mem::take(&mut self.root));
            self.root = Node::Branch(std::iter::once(first).chain(more).collect());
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
                && children.iter().all(|child| child.node.is_light())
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

    /// The leaf of an element, and the place there.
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
            let (leaf, place) = self.packed.leaf(self.next);
            self.leaf = &leaf[offset(leaf, place)..];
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
    /// Inserts an element, and returns the nodes that stand behind this one now because it was full.
    fn insert(&mut self, mut at: usize, element: &[u8]) -> Vec<Child> {
        let children = match self {
            Self::Leaf(bytes) => {
                let offset = offset(bytes, at);
                if has_room(bytes, element) {
                    put(bytes, offset, element);
                    return Vec::new();
                }
                return cut(bytes, offset, element);
            }
            Self::Branch(children) => children,
        };
        let mut place = child_at(children, &mut at);
        // Between two leaves, the one with room takes it.
        let is_full = |child: &Child| child.node.is_full(element);
        if at == 0 && place > 0 && is_full(&children[place]) && !is_full(&children[place - 1]) {
            place -= 1;
            at = children[place].len;
        }
        let is_edge = at == 0 || at == children[place].len;
        if is_edge && is_full(&children[place]) {
            place += usize::from(at > 0);
            children.insert(place, leaf(element));
        } else {
            let child = &mut children[place];
            let more = Arc::make_mut(&mut child.node).insert(at, element);
            if more.is_empty() {
                child.len += 1;
                child.head = child.node.head();
            } else {
                (child.len, child.head) = (child.node.len(), child.node.head());
                children.splice(place + 1..place + 1, more);
            }
        }
        if children.len() <= CHILDREN_MAX {
            return Vec::new();
        }
        // A sequence that grows at one end fills its branches.
        let half = match place {
            0 => children.len() - CHILDREN_MAX,
            _ if place + 2 >= children.len() => CHILDREN_MAX,
            _ => children.len() / 2,
        };
        let second = children.split_off(half);
        children.shrink_to_fit();
        vec![Child::new(Self::Branch(second))]
    }

    /// Removes elements, and returns their bytes.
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
        let mut place = 0;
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
                changed = Some(place);
            }
            place += 1;
            true
        });
        if let Some(place) = changed {
            join(children, place);
        }
        removed
    }

    /// Writes over an element of the same length.
    fn overwrite(&mut self, mut at: usize, element: &[u8]) {
        match self {
            Self::Leaf(bytes) => {
                let end = offset(bytes, at + 1);
                bytes[end - element.len()..end].copy_from_slice(element);
            }
            Self::Branch(children) => {
                let place = child_at(children, &mut at);
                let child = &mut children[place];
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

    /// Whether it may be the root.
    const fn is_light(&self) -> bool {
        match self {
            Self::Leaf(bytes) => bytes.len() <= LEAF_BYTES,
            Self::Branch(_) => true,
        }
    }

    /// Whether it is a leaf without room for an element.
    fn is_full(&self, element: &[u8]) -> bool {
        matches!(self, Self::Leaf(bytes) if !has_room(bytes, element))
    }

    /// Whether it and the next node are nearly empty, so that one can hold both.
    fn can_absorb(&self, next: &Self) -> bool {
        match (self, next) {
            (Self::Leaf(own), Self::Leaf(more)) => own.len() + more.len() <= LEAF_BYTES / 2,
            (Self::Branch(own), Self::Branch(more)) => own.len() + more.len() <= CHILDREN_MAX / 2,
            _ => false,
        }
    }

    fn absorb(&mut self, next: &Self) {
        match (self, next) {
            (Self::Leaf(own), Self::Leaf(more)) => own.extend_from_slice(more),
            (Self::Branch(own), Self::Branch(more)) => own.extend_from_slice(more),
            _ => {}
        }
    }
}

impl Child {
    fn new(node: Node) -> Self {
        Self { len: node.len(), head: node.head(), node: Arc::new(node) }
    }
}

/// The child of an element, and the place there. A place behind all elements is behind those of the last child.
fn child_at(children: &[Child], at: &mut usize) -> usize {
    let last = children.len() - 1;
    for (place, child) in children[..last].iter().enumerate() {
        if *at < child.len {
            return place;
        }
        *at -= child.len;
    }
    last
}

/// Makes one child of two beside `place` that are nearly empty.
fn join(children: &mut Vec<Child>, place: usize) {
    for first in [place, place.wrapping_sub(1)] {
        if let Some([own, next]) = children.get_mut(first..first.saturating_add(2))
            && own.node.can_absorb(&next.node)
        {
            Arc::make_mut(&mut own.node).absorb(&next.node);
            own.len += next.len;
            children.remove(first + 1);
        }
    }
}

/// Cuts a full leaf in two, and puts an element into one half. One that is too long for both gets a leaf between them.
fn cut(bytes: &mut Vec<u8>, offset: usize, element: &[u8]) -> Vec<Child> {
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
        // Small steps: most of the memory of a sequence is here.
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

/// Where an element begins.
fn offset(bytes: &[u8], at: usize) -> usize {
    let mut rest = bytes;
    for _ in 0..at {
        take(&mut rest);
    }
    bytes.len() - rest.len()
}

/// The bytes of an element with its length.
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

    /// An element of any length; a few are longer than a leaf.
    fn element(seed: u16) -> Vec<u8> {
        let len = if seed.is_multiple_of(61) { 1_500 } else { usize::from(seed % 97) };
        seed.to_be_bytes().iter().copied().cycle().take(len).collect()
    }

    quickcheck! {
        fn a_sequence_is_a_vector(changes: Vec<(u16, u16, u8)>) -> bool {
            let (mut packed, mut vector) = (Packed::default(), Vec::new());
            for &(at, seed, change) in changes.iter().cycle().take(20 * changes.len()) {
                let at = usize::from(at) % (vector.len() + 1);
                let held = packed.clone();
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
                drop(held);
            }
            let bytes: usize = vector.iter().map(|element| size(element)).sum();
            let middle = vector.len() / 2;
            packed.iter().eq(&vector)
                && packed.iter_from(middle).eq(&vector[middle..])
                && packed.iter_back(middle).eq(vector[..middle].iter().rev())
                && (packed.len(), packed.bytes) == (vector.len(), bytes)
                && packed.root.bytes() == bytes
        }

        fn sorted_elements_are_found(seeds: Vec<u16>, target: u16) -> bool {
            let (mut packed, mut sorted) = (Packed::default(), std::collections::BTreeSet::new());
            for seed in (0..10).flat_map(|turn| seeds.iter().map(move |seed| seed.wrapping_mul(2 * turn + 1))) {
                let element = element(seed);
                let (place, found) = packed.search(&element);
                if found != Some(&element) {
                    packed.insert(place, &element);
                }
                sorted.insert(element);
            }
            let target = element(target);
            let expected = (sorted.range(..target.clone()).count(), sorted.range(target.clone()..).next());
            let (place, found) = packed.search(&target);
            packed.iter().eq(&sorted) && (place, found) == (expected.0, expected.1.map(Vec::as_slice))
        }
    }

    /// The bytes of the leaves that only the first of two sequences has.
    fn own_leaves(node: &Node, shared: &std::collections::BTreeSet<*const Node>) -> usize {
        match node {
            Node::Leaf(bytes) => bytes.len(),
            Node::Branch(children) => {
                let own =
                    children.iter().filter(|child| !shared.contains(&Arc::as_ptr(&child.node)));
                own.map(|child| own_leaves(&child.node, shared)).sum()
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
    fn a_change_copies_one_leaf_however_long_the_sequence_is() {
        for len in [1_000_usize, 20_000] {
            let mut packed = Packed::default();
            (0..len).for_each(|number| packed.push(&number.to_be_bytes()));
            let held = packed.clone();
            let mut shared = std::collections::BTreeSet::new();
            pointers(&held.root, &mut shared);
            packed.insert(len / 2, b"new");
            let copied = own_leaves(&packed.root, &shared);
            assert!((1..=1_024).contains(&copied), "{copied} bytes of {len} elements");
        }
    }

    #[test]
    fn a_clone_copies_no_long_element() {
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
    fn leaves_are_full_when_a_sequence_grows_at_an_end() {
        for is_left in [false, true] {
            let mut packed = Packed::default();
            (0..10_000_usize)
                .for_each(|number| packed.insert(if is_left { 0 } else { number }, b"1234567"));
            let mut nodes = std::collections::BTreeSet::new();
            pointers(&packed.root, &mut nodes);
            let least = packed.bytes / LEAF_BYTES;
            assert!(nodes.len() < least + least / 8, "{} nodes instead of {least}", nodes.len());
        }
    }
}
