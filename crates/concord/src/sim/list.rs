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

#[cfg(test)]
mod tests {
    use super::*;

    /// The table of protocols, as `docs/simulate.md` must show it.
    fn table() -> Vec<String> {
        let mut rows = vec![
            "| protocol | description | guarantees | checks | crates |".to_owned(),
            "|---|---|---|---|---|".to_owned(),
        ];
        rows.extend(Protocol::ALL.iter().map(|protocol| {
            let about = protocol.entry().about;
            let link = |name: &&str| format!("[`{name}`](../../{name})");
            let crates: Vec<String> = about.crates.iter().map(link).collect();
            format!(
                "| `{}` | {} | {} | {} | {} |",
                about.name,
                about.what,
                about.promise,
                about.checked,
                crates.join(", ")
            )
        }));
        rows
    }

    #[test]
    fn guide_has_current_protocol_table() {
        let guide = include_str!("../../docs/simulate.md");
        let table = table().join("\n");
        assert!(
            guide.contains(&table),
            "the table of protocols in docs/simulate.md should be:\n{table}"
        );
    }
}
