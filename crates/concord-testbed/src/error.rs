//! The error type of this crate.

use std::fmt::Display;

/// A run that cannot be set up or completed. A violated invariant is a result, not an error.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{0}")]
pub struct TestbedError(String);

impl TestbedError {
    pub(crate) fn new(message: impl Display) -> Self {
        Self(message.to_string())
    }

    /// An error caused by `input`, such as an option or a file.
    pub(crate) fn at(input: impl Display, message: impl Display) -> Self {
        Self(format!("{input}: {message}"))
    }
}

impl From<planner::PlanError> for TestbedError {
    fn from(error: planner::PlanError) -> Self {
        Self::new(error)
    }
}
