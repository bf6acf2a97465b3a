//! The texts that other crates read, because a released type carries only a string. Their writers
//! and readers share these items. Internal to the Concord workspace.

use std::num::NonZeroU64;

use transport::Warning;

/// The end of an error about a database that prevents a restore.
pub const MOVE_DATABASE: &str = "move it away";

/// The end of the reason why a silent voter blocks a join.
pub const SILENT_VOTER: &str = "has no known address: start or remove it";

/// The TLS error about a certificate from an untrusted issuer.
pub const UNKNOWN_ISSUER: &str = "the certificate was not signed by this authority";

/// The TLS error about a peer that presents the certificate of an authority.
pub const AUTHORITY_AS_PEER: &str =
    "the certificate is that of an authority, as a self-signed one usually is";

/// The kind of the warning that the configuration lacks the cluster ID.
pub const ID_UNSTATED: &str = "cluster-id-unstated";

const BEFORE_ID: &str = "the initial members would found a second cluster if they lost their disks. \
    State the cluster ID ";

pub(crate) fn id_unstated(id: NonZeroU64) -> Warning {
    Warning::new(ID_UNSTATED, format_args!("{BEFORE_ID}{id:016x}"))
}

/// Returns the cluster ID in a warning of the kind [`ID_UNSTATED`], as hexadecimal digits.
#[must_use]
pub fn unstated_id(warning: &Warning) -> &str {
    warning.message.trim_start_matches(BEFORE_ID)
}
