//! [backup]: crate::docs::backup
//! [design]: crate::docs::design
//! [disk]: crate::docs::disk
//! [divergence]: crate::docs::divergence
//! [identity]: runtime
//! [monitoring]: crate::docs::monitoring
//! [operations]: crate::docs::operations
//! [testing]: crate::docs::testing
//! [upgrades]: crate::docs::upgrades
//!
#![doc = include_str!("../README.md")]

mod application;

mod backup;
pub use backup::{Backup, BackupError, Recovery};
pub use runtime::{AtomicFile, Origin};

mod codec;

mod config;
pub use config::Config;
pub use runtime::Tls;

mod disk;
pub use disk::{Commit, DiskError, DiskService, MetadataRow, OnDisk};

#[cfg(any(doc, doctest))]
pub mod docs;

mod entry;

mod error;
pub use error::{Error, Failure, Reason};

mod machine;

mod node;
pub use node::{Node, Watch};

mod replicated;
pub use replicated::Replicated;

mod server;

mod service;
pub use service::{Context, Service};

#[cfg(feature = "simulate")]
mod simulate;
#[cfg(feature = "simulate")]
pub use simulate::{Inspect, Random, Report, Simulated, Simulation, Violation, simulate};

mod status;
pub use replica::comparison::Verdict;
pub use status::{Member, Status, Warning};

mod status_metrics;

#[doc(no_inline)]
pub use runtime;
