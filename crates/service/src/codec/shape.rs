//! The shape of a state: the fields of its structs, by which two builds tell whether their digests
//! are comparable.
//!
//! A field is identified by its name, and by that of the field or variant around its struct. So a
//! recursive type has a bounded shape, and the names of types do not matter.
//!
//! The shape also tells which sequences were hashed in order. That depends on their Rust types, which
//! a build may change without changing the state.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::pair;

/// A handwritten `Serialize` can pass data as the names of fields, so their number has no bound.
const FIELDS_MAX: usize = 2_048;

/// In place of a field's name, these mark a sequence as unordered or ordered.
const SET: u32 = 0;
const LIST: u32 = 1;

/// The low halves of the hashes of each field's parent and name.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Shape(BTreeSet<(u32, u32)>);

impl Shape {
    /// Whether it has all fields of its state.
    pub(crate) fn is_complete(&self) -> bool {
        self.0.len() < FIELDS_MAX
    }

    pub(crate) fn has_fields(&self) -> bool {
        self.0.iter().any(|(_, name)| *name > LIST)
    }

    /// A hash of the shape, which is zero if it is empty.
    pub(crate) fn hash(&self) -> u64 {
        let fields = self.0.iter().map(|&(parent, name)| pair(parent.into(), name.into()));
        fields.fold(0, u64::wrapping_add)
    }

    /// Whether a sequence is ordered in only one of the shapes.
    pub(crate) fn orders_unlike(&self, other: &Self) -> bool {
        let has_sequence =
            |shape: &Self, at| shape.0.range((at, SET)..=(at, LIST)).next().is_some();
        let mut changes = self.0.symmetric_difference(&other.0);
        changes.any(|&(at, name)| name <= LIST && has_sequence(self, at) && has_sequence(other, at))
    }

    /// Whether a struct lacks a field that it has in `earlier`. A struct of which the state has no
    /// instance lacks nothing.
    pub(crate) fn lacks_field_of(&self, earlier: &Self) -> bool {
        let has_struct = |parent| self.0.range((parent, 0)..=(parent, u32::MAX)).next().is_some();
        earlier.0.difference(&self.0).any(|(parent, _)| has_struct(*parent))
    }
}

/// Collects the shape of a state while it is hashed.
pub(super) struct Survey<'a> {
    found: Shape,
    /// The fields that the hash is limited to.
    only: Option<&'a Shape>,
}

impl<'a> Survey<'a> {
    pub(super) fn new(only: Option<&'a Shape>) -> Self {
        Self { found: Shape::default(), only }
    }

    /// Records a field. Returns whether the hash includes it.
    pub(super) fn visit(&mut self, parent: u64, name: u64) -> bool {
        let field = (parent as u32, name as u32);
        if self.found.is_complete() {
            self.found.0.insert(field);
        }
        self.only.is_none_or(|only| only.0.contains(&field))
    }

    pub(super) fn visit_sequence(&mut self, place: u64, is_list: bool) {
        if self.found.is_complete() {
            self.found.0.insert((place as u32, if is_list { LIST } else { SET }));
        }
    }

    pub(super) fn finish(self) -> Shape {
        self.found
    }
}
