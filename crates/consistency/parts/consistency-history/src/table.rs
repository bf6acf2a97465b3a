//! Table lookups for the verifiers of witnesses.
//!
//! A default in place of a missing entry could skip a check, and so accept a wrong witness.

use crate::Error;

/// Indexing for which a missing entry is an error.
pub trait Table<T> {
    /// The entry at this index.
    ///
    /// # Errors
    /// [`Error::WitnessUnverified`] if there is none.
    fn at(&self, index: usize) -> Result<&T, Error>;

    /// A mutable reference to the entry at this index.
    ///
    /// # Errors
    /// [`Error::WitnessUnverified`] if there is none.
    fn at_mut(&mut self, index: usize) -> Result<&mut T, Error>;
}

impl<T> Table<T> for [T] {
    #[inline]
    fn at(&self, index: usize) -> Result<&T, Error> {
        let Some(entry) = self.get(index) else {
            return Err(Error::WitnessUnverified { index });
        };
        Ok(entry)
    }

    #[inline]
    fn at_mut(&mut self, index: usize) -> Result<&mut T, Error> {
        let Some(entry) = self.get_mut(index) else {
            return Err(Error::WitnessUnverified { index });
        };
        Ok(entry)
    }
}
