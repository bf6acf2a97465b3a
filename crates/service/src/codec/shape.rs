//! The shape of a state: the fields of its structs, by which two builds tell whether their digests
//! are comparable.
//!
//! A field is identified by its name, and by that of the field or variant around its struct. So a
//! recursive type has a bounded shape, and the names of types do not matter.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// The keys of a flattened map look like fields, and their number has no bound.
const FIELDS_MAX: usize = 2_048;

/// The low halves of the hashes of each field's parent and name.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Shape(BTreeSet<(u32, u32)>);

impl Shape {
    /// Whether it has all fields of its state.
    pub(crate) fn is_complete(&self) -> bool {
        self.0.len() < FIELDS_MAX
    }

    pub(crate) fn has_fields(&self) -> bool {
        !self.0.is_empty()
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

    pub(super) fn finish(self) -> Shape {
        self.found
    }
}
