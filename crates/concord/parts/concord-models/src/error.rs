//! The error type of this crate, `concord-harness` and `concord-campaigns`.

use std::fmt::Display;

/// A run that cannot be set up or completed. A violated invariant is a result, not an error.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{0}")]
pub struct TestbedError(String);

impl TestbedError {
    /// Creates an error with this message.
    pub fn new(message: impl Display) -> Self {
        Self(message.to_string())
    }

    /// An error caused by `input`, such as an option or a file.
    pub fn at(input: impl Display, message: impl Display) -> Self {
        Self(format!("{input}: {message}"))
    }
}

impl From<planner::PlanError> for TestbedError {
    fn from(error: planner::PlanError) -> Self {
        Self::new(error)
    }
}
