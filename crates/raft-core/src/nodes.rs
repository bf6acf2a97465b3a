//! Formatting of node sets in error messages.

use core::fmt;

use transport::NodeId;

/// Displays as `{n1, n2}`.
pub(crate) struct Nodes<'a>(pub(crate) &'a [NodeId]);

impl fmt::Display for Nodes<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "{";
        for node in self.0 {
            write!(f, "{separator}{node}")?;
            separator = ", ";
        }
        f.write_str(if self.0.is_empty() { "{}" } else { "}" })
    }
}
