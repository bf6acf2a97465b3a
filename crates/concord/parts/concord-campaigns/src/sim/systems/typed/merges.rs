//! Checks of the CRDT merge laws on the values that nodes have returned.
//!
//! A store merges siblings in the same order on every replica, and ignores the "changed" flag that
//! `merge` returns. Equal replicas therefore show neither that merges commute, nor that the flag is
//! correct.

use std::fmt::Display;

use consistency::crdt::Merge;
use simulator::Violation;

/// Merges two values of a key in both orders. Returns the result if they are concurrent: neither
/// contains the other.
pub(super) fn check<T>(key: &str, a: &T, b: &T) -> Result<Option<T>, Violation>
where
    T: Clone + Display + Merge + PartialEq,
{
    let merged = |target: &T, source: &T| {
        let mut result = target.clone();
        let has_changed = result.merge(source);
        if has_changed == (result != *target) {
            return Ok(result);
        }
        let detail = format!(
            "{key}: merging {source} into {target} gives {result}, but returns {has_changed}"
        );
        Err(Violation::new("merge", detail))
    };

    let forward = merged(a, b)?;
    let backward = merged(b, a)?;
    if forward != backward {
        let detail = format!("{key}: {a} and {b} merge to {forward}, or in reverse to {backward}");
        return Err(Violation::new("merge", detail));
    }
    Ok((forward != *a && forward != *b).then_some(forward))
}
