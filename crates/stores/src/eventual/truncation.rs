//! Truncation of a comparison that exceeds the environment's message size limit.
//!
//! The comparison is cut at a key. The parts below that key are kept, and one more part, the
//! *remainder*, has the sum of all keys from there to the original end. No range is omitted, so
//! the peer's reply to the remainder resumes the exchange.
//!
//! | cut | kept | the key of the cut is encoded |
//! |---|---|---|
//! | between two parts, if possible | as many parts as fit, at least one | once: it begins the remainder |
//! | otherwise within the first part | as many of its keys as fit, at least one | twice: it also ends that part |
//!
//! Something is always kept, so the exchange makes progress. `fit.rs` limits the length of keys so
//! that this minimum fits. Only a key that was stored before the limits were lowered can leave a
//! comparison too large.

use alloc::vec::Vec;

use transport::Bytes;

use super::table::Table;
use super::{Content, Part, Span};

/// An upper bound on the encoded size of a comparison without its parts.
const HEADER_BYTES_MAX: usize = 24;
/// An upper bound on the encoded size of a part, without its two bounds and its listed keys.
const PART_BYTES_MAX: usize = 24;
/// An upper bound on the encoded size of a listed key's length and fingerprint.
const LISTED_BYTES_MAX: usize = 14;

/// The number of keys in the smallest comparison that makes progress: the two bounds of a part, its
/// one listed key, and the two bounds of the remainder.
pub(super) const COMPARISON_KEYS_MIN: usize = 5;
/// The size of that comparison without those keys.
pub(super) const COMPARISON_BYTES_MIN: usize =
    HEADER_BYTES_MAX + 2 * PART_BYTES_MAX + LISTED_BYTES_MAX;

/// If a comparison exceeds `bytes_max`, replaces its tail with a single sum over that range.
pub(super) fn truncate_comparison(table: &Table, parts: &mut Vec<Part>, bytes_max: usize) {
    if HEADER_BYTES_MAX + parts.iter().map(part_bytes).sum::<usize>() <= bytes_max {
        return;
    }

    // The header and the remainder are always sent. `room` is what they leave for the parts that
    // are kept, and for the key of the cut.
    let end = parts.last().and_then(|part| part.span.to.clone());
    let reserved = HEADER_BYTES_MAX + PART_BYTES_MAX + end_bytes(end.as_ref());
    let room = bytes_max.saturating_sub(reserved);

    let Some(cut) = cut_between_parts(parts, room).or_else(|| cut_first_part(parts, room)) else {
        return;
    };
    let remainder = Span { from: cut, to: end };
    if !remainder.is_empty() {
        parts.push(table.summarize(remainder));
    }
}

/// Keeps as many whole parts as fit, and returns the key at which the remainder begins. Returns
/// `None`, and changes nothing, if there is no such cut after the first part.
fn cut_between_parts(parts: &mut Vec<Part>, room: usize) -> Option<Bytes> {
    let kept = longest_prefix(parts, room, part_bytes, |next| next.span.from.len())?;
    let cut = parts[kept].span.from.clone();
    parts.truncate(kept);
    Some(cut)
}

/// Keeps only the first part, with as many of its listed keys as fit, and returns its new end.
/// Returns `None` if no remainder follows: the part has no end, or it is a sum, which cannot
/// shrink. In that last case nothing changes.
fn cut_first_part(parts: &mut Vec<Part>, room: usize) -> Option<Bytes> {
    let Some(Part { span, content: Content::Keys(keys) }) = parts.first_mut() else {
        return None;
    };

    let keys_room = room.saturating_sub(PART_BYTES_MAX + span.from.len());
    let kept = longest_prefix(keys, keys_room, listed_bytes, |(next, _)| 2 * next.len());
    let kept = kept.unwrap_or(1);

    // The range must end at the first omitted key, or the peer would take that key for absent.
    if let Some((omitted, _)) = keys.get(kept) {
        span.to = Some(omitted.clone());
        keys.truncate(kept);
    }

    let cut = span.to.clone();
    parts.truncate(1);
    cut
}

/// The greatest length in `1..items.len()` for which that many items fit into `room`, together with
/// the cost of cutting before the next item.
fn longest_prefix<T>(
    items: &[T],
    room: usize,
    item_bytes: impl Fn(&T) -> usize,
    cut_bytes: impl Fn(&T) -> usize,
) -> Option<usize> {
    let mut longest = None;
    let mut prefix_bytes = 0;

    // Keys differ in length, so a cut may fit although an earlier one did not.
    for (len, next) in items.iter().enumerate() {
        if len > 0 && prefix_bytes + cut_bytes(next) <= room {
            longest = Some(len);
        }
        prefix_bytes += item_bytes(next);
    }
    longest
}

fn part_bytes(Part { span, content }: &Part) -> usize {
    let keys_bytes = match content {
        Content::Sum(_) => 0,
        Content::Keys(keys) => keys.iter().map(listed_bytes).sum(),
    };
    PART_BYTES_MAX + span.from.len() + end_bytes(span.to.as_ref()) + keys_bytes
}

fn listed_bytes((key, _): &(Bytes, u64)) -> usize {
    key.len() + LISTED_BYTES_MAX
}

/// The size of the end of a range. An unbounded range has no key there.
fn end_bytes(end: Option<&Bytes>) -> usize {
    end.map_or(0, |key| key.len())
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    fn span(from: &str, to: Option<&str>) -> Span {
        Span { from: from.into(), to: to.map(Bytes::from) }
    }

    fn listing(span: Span, keys: &[&str]) -> Part {
        Part { span, content: Content::Keys(keys.iter().map(|&key| (key.into(), 7)).collect()) }
    }

    #[test]
    fn cut_keeps_as_much_as_fits() {
        let table = Table::default();
        let first = listing(span("a", Some("d")), &["a", "b", "c"]);
        let whole = vec![first.clone(), listing(span("d", None), &["d", "e"])];
        let truncated = |bytes_max| {
            let mut parts = whole.clone();
            truncate_comparison(&table, &mut parts, bytes_max);
            parts
        };
        let remainder = |from| table.summarize(span(from, None));

        // The header takes 24 bytes, the parts 71 and 55, a remainder 25, and a listed key 15.
        assert_eq!(truncated(150), whole);
        assert_eq!(truncated(149), [first.clone(), remainder("d")]);
        assert_eq!(truncated(120), [first, remainder("d")]);

        let two_keys = [listing(span("a", Some("c")), &["a", "b"]), remainder("c")];
        assert_eq!(truncated(119), two_keys);
        assert_eq!(truncated(105), two_keys);

        let one_key = [listing(span("a", Some("b")), &["a"]), remainder("b")];
        assert_eq!(truncated(104), one_key);
        assert_eq!(truncated(0), one_key, "the exchange must make progress");
    }
}
