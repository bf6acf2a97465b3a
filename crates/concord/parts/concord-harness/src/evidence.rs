//! The operations behind a violation.

use std::fmt;

use consistency::history::Operation;
use consistency::model::{Object, ObjectInput, ObjectOutput};
use consistency::report::describe;

/// One line of a counterexample.
pub struct Evidence {
    /// The time of the operation's call. A report shows the messages that follow it.
    pub call_ms: Option<u64>,
    /// The description, without that time.
    pub text: String,
}

impl Evidence {
    /// Describes an operation of a client history.
    pub fn of(model: &Object, operation: &Operation<ObjectInput, ObjectOutput>) -> Self {
        let call_ms = operation.call.time_ns.unwrap_or(0) / 1_000_000;
        Self { call_ms: Some(call_ms), text: describe(model, operation) }
    }

    /// A line that has no time.
    pub const fn untimed(text: String) -> Self {
        Self { call_ms: None, text }
    }

    /// Formats a counterexample on one line.
    pub fn join(lines: &[Self]) -> String {
        Vec::from_iter(lines.iter().map(Self::to_string)).join("; ")
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(call_ms) = self.call_ms {
            write!(f, "at {call_ms} ms ")?;
        }
        f.write_str(&self.text)
    }
}
