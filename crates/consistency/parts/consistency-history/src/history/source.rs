//! Random access to operations by index, with lazy conversion from events.

use alloc::borrow::Cow;

use super::{History, OperationOf};
use crate::{Model, Notation};

/// The operations of a history: a slice of them, or [`Typed`] events.
pub trait Source<M: Model> {
    fn count(&self) -> usize;

    /// The operation with this number.
    fn operation(&self, number: usize) -> Option<Cow<'_, OperationOf<M>>>;
}

impl<M: Model> Source<M> for &[OperationOf<M>] {
    fn count(&self) -> usize {
        self.len()
    }

    fn operation(&self, number: usize) -> Option<Cow<'_, OperationOf<M>>> {
        self.get(number).map(Cow::Borrowed)
    }
}

/// A history that [`History::operations`] has validated for this model. Each operation is converted
/// on demand.
#[derive(Debug)]
pub struct Typed<'a, M> {
    pub model: &'a M,
    pub history: &'a History,
}

impl<M: Notation> Source<M> for Typed<'_, M> {
    fn count(&self) -> usize {
        self.history.operations_count()
    }

    fn operation(&self, number: usize) -> Option<Cow<'_, OperationOf<M>>> {
        let operation = self.history.operation(self.model, number)?;
        operation.ok().map(Cow::Owned)
    }
}
