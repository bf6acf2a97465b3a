//! Starting a new cluster from a snapshot.
//!
//! [`GlobalSnapshot::restore_checked`](crate::GlobalSnapshot::restore_checked) returns the
//! configuration of every node, and [`CheckedRestore`] runs a process from it.

mod checked;
pub use checked::{CheckedConfig, CheckedError, CheckedRecord, CheckedRestore, RestoreId};

mod plan;

pub use crate::error::RestoreError;
pub use crate::restored::{Restored, RestoredConfig, RestoredRecord};
