//! Methods under the names of earlier releases. Each forwards to its current name.

use alloc::string::String;

use crate::space_time::SpaceTime;

impl SpaceTime {
    #[doc(hidden)]
    pub fn asked(&mut self, at_ns: u64, node: usize, text: impl Into<String>) {
        self.requested(at_ns, node, text);
    }
}
