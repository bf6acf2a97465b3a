//! An error that returns ownership of the rejected value.

use core::fmt;

use crate::ClockError;

/// An error together with the rejected value, which the caller can reuse.
///
/// ```
/// use clocks::{ClockError, Refused};
///
/// let refused = Refused { value: "milk", error: ClockError::CounterExhausted };
/// assert_eq!(refused.to_string(), "refused: the counter would exceed 64 bits");
/// assert_eq!(refused.value, "milk");
/// ```
#[derive(Clone, PartialEq, Eq)]
pub struct Refused<V> {
    /// The rejected value, unchanged.
    pub value: V,
    /// The reason for the rejection.
    pub error: ClockError,
}

// Neither `Debug` nor `Display` shows the value, which may be large, secret or not printable.
impl<V> fmt::Debug for Refused<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Refused").field("error", &self.error).finish_non_exhaustive()
    }
}

impl<V> fmt::Display for Refused<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "refused: {}", self.error)
    }
}

impl<V> core::error::Error for Refused<V> {
    fn source(&self) -> Option<&(dyn core::error::Error + 'static)> {
        Some(&self.error)
    }
}

impl<V> From<Refused<V>> for ClockError {
    fn from(refused: Refused<V>) -> Self {
        refused.error
    }
}
