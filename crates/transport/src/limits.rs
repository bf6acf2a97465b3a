//! The limits of an environment, as it reports them to a process.

use core::fmt;

use thiserror::Error;

use crate::EncodingError;

/// Checks that a value survives encoding and decoding.
pub(crate) type Verify<R> = fn(&R) -> Result<(), EncodingError>;

/// How long the messages and records of a process may be: [`Process::fit`](crate::Process::fit) receives it.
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
    verify: Option<Verify<R>>,
}

/// A limit that was set for the process contradicts one that was set for its environment.
///
/// ```
/// let error = transport::LimitError { limit: "command_bytes_max", bytes: 100, bytes_max: 60 };
/// assert_eq!(error.to_string(), "command_bytes_max needs 100 bytes, and 60 are allowed");
/// ```
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
#[error("{limit} needs {bytes} bytes, and {bytes_max} are allowed")]
pub struct LimitError {
    /// The limit of the process.
    pub limit: &'static str,
    /// The longest message or record that it leads to.
    pub bytes: usize,
    /// The longest that the environment carries.
    pub bytes_max: usize,
}

impl<R> Limits<R> {
    /// No message and no record may take more bytes. The limit is a default of the environment.
    #[must_use]
    pub const fn new(bytes_max: usize) -> Self {
        Self { bytes_max, is_chosen: false, measure: None, verify: None }
    }

    /// Says that a program has set the limit. Limits of the process that do not fit are an error then. Otherwise they
    /// follow it.
    #[must_use]
    pub const fn chosen(mut self) -> Self {
        self.is_chosen = true;
        self
    }

    /// Says how many bytes a record takes.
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

    /// The limits for a process inside this one, whose messages and records become `bytes` longer.
    #[must_use]
    pub const fn inside<Q>(&self, bytes: usize) -> Limits<Q> {
        let bytes_max = self.bytes_max.saturating_sub(bytes);
        Limits { bytes_max, is_chosen: self.is_chosen, measure: None, verify: None }
    }

    /// The most bytes of a message or a record.
    #[must_use]
    pub const fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// Whether a program has set the limit.
    #[must_use]
    pub const fn is_chosen(&self) -> bool {
        self.is_chosen
    }

    /// The size of a record, if the environment can tell.
    #[must_use]
    pub fn measure(&self, record: &R) -> Option<usize> {
        self.measure.map(|measure| measure(record))
    }

    /// Checks that a record can be decoded again. An environment that does not encode accepts every record.
    ///
    /// # Errors
    ///
    /// The record must not be stored or sent.
    ///
    /// ```
    /// use transport::{EncodingError, Limits};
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
