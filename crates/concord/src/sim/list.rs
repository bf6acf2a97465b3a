//! `concord sim --list`: each protocol with its guarantees and checks.

use concord_campaigns::sim::Protocol;
use concord_models::explore::hanging;

use crate::say::say;

/// Prints the list of protocols.
pub(super) fn print() {
    for protocol in Protocol::ALL {
        let about = protocol.entry().about;
        say!("{}: {}", about.name, about.what);
        say!("  guarantees: {}", hanging(about.promise, 14));
        say!("  checked:    {}", hanging(about.checked, 14));
        if !about.assumes.is_empty() {
            say!("  assumes:    {}", hanging(about.assumes, 14));
        }
        say!("  seeds:      {}", protocol.entry().seeds);
        say!("  crates:     {}", about.crates.join(", "));
    }
}
