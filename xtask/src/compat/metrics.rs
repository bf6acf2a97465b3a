//! Checks that a service's metrics and warning kinds keep their names.
//!
//! A test of `service` requires [`PAGE`] to list every metric of the sources. The earlier page would
//! fail that test for any added metric, so the current page stays, and must list the earlier names.

use std::collections::BTreeSet;
use std::path::Path;

use super::programs::Break;
use crate::workspace::read;

pub(super) const PACKAGE: &str = "service";
pub(super) const PAGE: &str = "crates/service/docs/monitoring.md";

/// A break for each name that the page lists in the earlier workspace, but not in the current one.
pub(super) fn breaks(earlier_root: &Path, current_root: &Path) -> Result<Vec<Break>, String> {
    let earlier = earlier_root.join(PAGE);
    if !earlier.exists() {
        return Ok(Vec::new());
    }

    let missing = missing_names(&read(&earlier)?, &read(&current_root.join(PAGE))?);
    let to_break = |name| Break { location: name, evidence: format!("{PAGE} no longer lists it") };
    Ok(missing.into_iter().map(to_break).collect())
}

fn missing_names(earlier: &str, current: &str) -> Vec<String> {
    names(earlier).difference(&names(current)).map(|&name| name.to_owned()).collect()
}

/// The code spans in the first column of every table.
fn names(page: &str) -> BTreeSet<&str> {
    let cells = page.lines().filter_map(|line| line.strip_prefix('|')?.split('|').next());
    cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renamed_metric_is_missing_but_added_one_is_not() {
        let earlier = "See `Status`.\n| `ready`, `link_up{node}` | `0` or `1` |\n";
        let current = "| `ready`, `added` | was `link_up{node}` |\n| `link{node}` | |\n";
        assert_eq!(missing_names(earlier, current), ["link_up{node}"]);
    }
}
