//! Size limits that an environment imposes on messages and records.

use core::fmt;

use thiserror::Error;

use crate::environment::EncodingError;

/// Checks that a value survives encoding and decoding.
pub(crate) type Verify<R> = fn(&R) -> Result<(), EncodingError>;

/// The size limit for messages and records, as passed to [`Process::fit`](crate::Process::fit).
///
/// ```
/// use transport::Limits;
/// let limits = Limits::<Vec<u8>>::new(1 << 20).measured_by(|record| record.len() + 4);
/// assert_eq!((limits.bytes_max(), limits.measure(&vec![7; 10])), (1 << 20, Some(14)));
/// ```
pub struct Limits<R> {
    bytes_max: usize,
    is_chosen: bool,
    measure: Option<fn(&R) -> usize>,
    pub(crate) verify: Option<Verify<R>>,
}

/// A conflict between an explicit limit of a process and an explicit limit of its environment.
///
/// ```
/// let error = transport::LimitError { limit: "command_bytes_max", bytes: 100, bytes_max: 60 };
/// assert_eq!(error.to_string(), "command_bytes_max needs 100 bytes, and 60 are allowed");
/// ```
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
#[error("{limit} needs {bytes} bytes, and {bytes_max} are allowed")]
pub struct LimitError {
    /// The name of the process's limit.
    pub limit: &'static str,
    /// The size of the largest message or record that this limit allows.
    pub bytes: usize,
    /// The largest size that the environment supports.
    pub bytes_max: usize,
}

impl<R> Limits<R> {
    /// Creates a limit of `bytes_max` bytes per message or record, marked as the environment's
    /// default.
    #[must_use]
    pub const fn new(bytes_max: usize) -> Self {
        Self { bytes_max, is_chosen: false, measure: None, verify: None }
    }

    /// Marks the limit as set explicitly by the application.
    ///
    /// A conflicting explicit limit of the process is then an error. Otherwise the process lowers
    /// its limit to fit.
    #[must_use]
    pub const fn chosen(mut self) -> Self {
        self.is_chosen = true;
        self
    }

    /// Sets the function that measures the size of a record in bytes.
    #[must_use]
    pub const fn measured_by(mut self, measure: fn(&R) -> usize) -> Self {
        self.measure = Some(measure);
        self
    }

    /// Sets the function that checks whether a record can be decoded again.
    #[must_use]
    pub const fn verified_by(mut self, verify: fn(&R) -> Result<(), EncodingError>) -> Self {
        self.verify = Some(verify);
        self
    }

    /// The limits for an inner process, whose messages and records the wrapper enlarges by `bytes`.
    ///
    /// The returned limits have no measure or verify function, because those take the wrapper's
    /// type.
    /// [`Context::nested_wrapping`](crate::Context::nested_wrapping) passes the encoding check on.
    #[must_use]
    pub const fn inside<Q>(&self, bytes: usize) -> Limits<Q> {
        let bytes_max = self.bytes_max.saturating_sub(bytes);
        Limits { bytes_max, is_chosen: self.is_chosen, measure: None, verify: None }
    }

    /// The maximum size of a message or record in bytes.
    #[must_use]
    pub const fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// Whether the application set the limit explicitly.
    #[must_use]
    pub const fn is_chosen(&self) -> bool {
        self.is_chosen
    }

    pub(crate) const fn can_measure(&self) -> bool {
        self.measure.is_some()
    }

    /// The size of a record, if the environment can measure it.
    #[must_use]
    pub fn measure(&self, record: &R) -> Option<usize> {
        self.measure.map(|measure| measure(record))
    }

    /// Checks that a record can be decoded again. An environment that does not encode accepts every
    /// record. In a step, prefer [`Context::verify`](crate::Context::verify), which also works
    /// inside a wrapper.
    ///
    /// # Errors
    ///
    /// The record does not survive a serialization round trip, and must not be stored or sent.
    ///
    /// ```
    /// use transport::environment::EncodingError;
    /// use transport::Limits;
    /// let limits = Limits::<u64>::new(100);
    /// assert_eq!(limits.verify(&7), Ok(()));
    /// assert!(limits.verified_by(|_| Err(EncodingError::Mismatch)).verify(&7).is_err());
    /// ```
    pub fn verify(&self, record: &R) -> Result<(), EncodingError> {
        self.verify.map_or(Ok(()), |verify| verify(record))
    }
}

impl<R> Clone for Limits<R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R> Copy for Limits<R> {}

impl<R> fmt::Debug for Limits<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Limits")
            .field("bytes_max", &self.bytes_max)
            .field("is_chosen", &self.is_chosen)
            .field("measures", &self.measure.is_some())
            .field("verifies", &self.verify.is_some())
            .finish()
    }
}
