//! Mistakes in the setup of a driver that only a step can reveal.
//!
//! A driver cannot inspect the configuration of a process, and does not know whether the process
//! needs the wall clock. So the context of a step, and every context nested in it, reports here.

use core::cell::Cell;

use super::DriverError;
use crate::NodeId;

/// The mistakes that one step has revealed.
#[derive(Default)]
pub(crate) struct Misuse {
    /// The step read a wall clock that the caller did not provide.
    pub(crate) has_read_missing_wall: Cell<bool>,
    /// A process named itself as this node, which is not the driver's.
    pub(crate) foreign_node: Cell<Option<NodeId>>,
}

impl Misuse {
    /// Returns the mistake, if any, as an error of the driver of `node`.
    pub(super) fn check(&self, node: NodeId) -> Result<(), DriverError> {
        if let Some(configured) = self.foreign_node.get() {
            return Err(DriverError::ForeignConfig { node, configured });
        }
        if self.has_read_missing_wall.get() {
            return Err(DriverError::NoWallClock);
        }
        Ok(())
    }
}
