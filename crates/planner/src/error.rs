//! The crate's error type, with source positions.

/// An error from parsing or evaluating a plan.
///
/// ```
/// use planner::{Plan, PlanError};
///
/// let text = "[nodes]\na = {}\n[[candidate]]\nname = 'x'\nreads = 'a*b'\n";
/// let error = Plan::read("plan.toml", text).unwrap_err();
/// assert!(matches!(error, PlanError::Value { line: 5, column: 12, .. }));
/// assert!(error.to_string().contains("there is no node \"b\" in [nodes]"));
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum PlanError {
    /// An invalid key or value in a file.
    #[error("{file}: line {line}, column {column}: {}{message}{excerpt}", prefix(key))]
    Value {
        /// The name of the file.
        file: String,
        /// The line number, starting at 1.
        line: usize,
        /// The column in characters, starting at 1.
        column: usize,
        /// The key path, such as `candidate[2].reads`. Empty if the position has no key.
        key: String,
        /// The reason.
        message: String,
        /// The source line with the error underlined, to print after the message.
        excerpt: String,
    },
    /// An error in a file as a whole, or in an argument.
    #[error("{input}: {message}")]
    Input {
        /// The name of the file or argument.
        input: String,
        /// The reason.
        message: String,
    },
    /// Inputs that conflict with each other.
    #[error("{message}")]
    Conflict {
        /// The reason.
        message: String,
    },
}

impl PlanError {
    pub(crate) fn conflict(message: impl ToString) -> Self {
        let message = message.to_string();
        Self::Conflict { message }
    }

    pub(crate) fn input(input: impl ToString, message: impl ToString) -> Self {
        let (input, message) = (input.to_string(), message.to_string());
        Self::Input { input, message }
    }
}

fn prefix(key: &str) -> String {
    if key.is_empty() { String::new() } else { format!("{key}: ") }
}
