//! What the other crates of the Concord workspace share with this one. It has no stable API.

pub use crate::access::Access;
pub use crate::data_directory::DataDirectory;
pub use crate::in_use::retry_rename;
pub use crate::tls::UntrustedCertificate;

/// Atomic replacement of files, and the permissions of new ones.
pub mod files {
    pub use crate::files::*;
}

/// Whether an operator may stop the next node of a cluster.
pub mod health {
    pub use crate::health::*;
}

/// The life cycle of a node, sans-IO.
pub mod lifecycle {
    pub use crate::lifecycle::*;
}

/// A disk in memory, and the real write-ahead log on it.
pub mod simulated {
    pub use crate::simulated::*;
}
