//! What the other crates of the Concord workspace share with this one. It has no stable API.

pub use crate::tls::UntrustedCertificate;
