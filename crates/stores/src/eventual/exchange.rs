//! Anti-entropy by range-based set reconciliation (Meyer, 2023) over the sorted keys.
//!
//! Every message is self-contained, so loss and duplication are harmless. `partner.rs` decides
//! whether to respond to it. The *sum* of a range is the sum of its keys' fingerprints.
//!
//! | received part | local state | response |
//! |---|---|---|
//! | the sum of a range | the same sum | none |
//! | the sum of a range | a different sum, few keys | the keys with their fingerprints; the threshold is higher if most ranges differ |
//! | the sum of a range | a different sum, many keys | the sums of up to [`SPLIT`] equally large subranges |
//! | the keys of a range | the same | none |
//! | the keys of a range | different keys or versions | the versions of those keys, and a request for the peer's |
//!
//! A response has at most [`PARTS_MAX`] + 1 parts, about [`KEYS_LISTED_MAX`] listed keys, and
//! [`PAGES_MAX`] pages of versions, whose total size is at most that of [`PAGES_BYTES_MAX`] full
//! pages. Its last part is the sum of the remaining range, and the peer's reply to that part
//! requests the next pages. So at most two responses are in flight. The first part always makes
//! progress, so the exchange terminates. A response that exceeds the environment's size limit is
//! truncated in the same way.
//!
//! Traffic is O(difference · log keys). Work is O(log keys) for each part and each key of a
//! response.

use alloc::vec::Vec;

use transport::Bytes;

use super::sums::Sum;
use super::table::Table;
use super::{Config, Content, KeyVersions, Part, Span, Versions};
use crate::flow::transmission_ns;

/// The number of parts into which a differing range is split.
pub(super) const SPLIT: usize = 16;
/// The maximum number of keys in a range that is listed key by key.
pub(super) const LEAF_KEYS_MAX: usize = 16;
/// Replaces [`LEAF_KEYS_MAX`] when most ranges differ.
const DENSE_LEAF_KEYS_MAX: usize = 256;
/// A response stops listing ranges once it has listed this many keys, or a full page of bytes.
const KEYS_LISTED_MAX: usize = 4_096;
const FINGERPRINT_BYTES: usize = 10;
/// The maximum number of parts in a response, excluding the remainder.
pub(super) const PARTS_MAX: usize = 64;

/// The maximum number of pages of versions per response, and so per round trip.
const PAGES_MAX: usize = 32;
/// The maximum total size of these pages, in full pages.
const PAGES_BYTES_MAX: usize = 4;

/// The part of a page that one announcement stands for. A size field would change the format.
const ANNOUNCED_BYTES: usize = 16 << 10;
/// How long the receiver waits for that part.
pub(super) const ANNOUNCED_NS: u64 = transmission_ns(ANNOUNCED_BYTES);

/// Upper bounds on the encoded size of a part and of a listed key, without the keys themselves.
const PART_BYTES_MAX: usize = 24;
const LISTED_BYTES_MAX: usize = 14;
/// The size of the smallest comparison that makes progress, as a number of keys plus a fixed
/// overhead in bytes. It consists of a range with one listed key, and the remaining range.
pub(super) const COMPARISON_KEYS_MIN: usize = 5;
pub(super) const COMPARISON_BYTES_MIN: usize = 3 * PART_BYTES_MAX + LISTED_BYTES_MAX;

/// The response to a comparison.
#[derive(Debug, Default)]
pub(super) struct Response {
    pub(super) parts: Vec<Part>,
    pub(super) pages: Vec<Page>,
    keys_listed: usize,
    bytes_listed: usize,
}

/// Whether the comparison may be the first one of an exchange.
pub(super) fn is_opening(parts: &[Part]) -> bool {
    matches!(parts, [Part { span, content: Content::Sum(_) }] if span.is_all())
}

/// Whether the ranges are sorted and disjoint, and their keys sorted and within range. This bounds
/// the work of a response.
pub(super) fn is_well_formed(parts: &[Part]) -> bool {
    let is_disjoint = parts.windows(2).all(|pair| match pair {
        [a, b] => a.span.to.as_ref().is_some_and(|to| *to <= b.span.from),
        _ => true,
    });

    is_disjoint
        && parts.iter().all(|part| match &part.content {
            Content::Sum(_) => !part.span.is_empty(),
            Content::Keys(keys) => {
                !part.span.is_empty()
                    && keys.iter().all(|(key, _)| part.span.contains(key))
                    && keys.windows(2).all(|pair| matches!(pair, [(a, _), (b, _)] if a < b))
            }
        })
}

/// The response to a well-formed comparison. It omits the keys that are in flight to the peer.
pub(super) fn respond(
    table: &Table,
    config: &Config,
    parts: &[Part],
    is_in_flight: impl Fn(&Bytes) -> bool,
) -> Response {
    let mut response = Response::default();
    let end = parts.last().and_then(|part| part.span.to.clone());
    let leaf_keys_max = if is_dense(table, parts) { DENSE_LEAF_KEYS_MAX } else { LEAF_KEYS_MAX };

    for part in parts {
        let is_full = response.parts.len() + SPLIT > PARTS_MAX
            || response.keys_listed >= KEYS_LISTED_MAX
            || response.bytes_listed >= config.page_bytes_max;
        let stopped_at = if is_full {
            Some(part.span.from.clone())
        } else {
            match &part.content {
                Content::Sum(sum) => {
                    response.narrow(table, &part.span, *sum, leaf_keys_max);
                    None
                }
                Content::Keys(keys) => {
                    response.repair(table, config, &part.span, keys, &is_in_flight)
                }
            }
        };

        // The response is full, so summarize the remainder. The peer's reply resumes there.
        if let Some(from) = stopped_at {
            let rest = Span { from, to: end };
            let sum = Content::Sum(table.sum(&rest).fingerprint);
            response.parts.push(Part { span: rest, content: sum });
            break;
        }
    }

    truncate_comparison(table, &mut response.parts, config.bytes_max);
    response
}

/// If a comparison exceeds `bytes_max`, replaces its tail with a single sum over that range.
fn truncate_comparison(table: &Table, parts: &mut Vec<Part>, bytes_max: usize) {
    let key_bytes = |key: Option<&Bytes>| key.map_or(0, |key| key.len());
    let listed_bytes = |(key, _): &(Bytes, u64)| key.len() + LISTED_BYTES_MAX;
    let part_bytes = |Part { span, content }: &Part| {
        let listed = match content {
            Content::Sum(_) => 0,
            Content::Keys(keys) => keys.iter().map(listed_bytes).sum(),
        };
        PART_BYTES_MAX + span.from.len() + key_bytes(span.to.as_ref()) + listed
    };
    if parts.iter().map(part_bytes).sum::<usize>() + PART_BYTES_MAX <= bytes_max {
        return;
    }

    // Reserve space for the header and the remainder, which are always sent.
    let end = parts.last().and_then(|part| part.span.to.clone());
    let room = bytes_max.saturating_sub(2 * PART_BYTES_MAX + key_bytes(end.as_ref()));
    let mut used = 0;
    let mut rest = None;
    for (kept, part) in parts.iter().enumerate() {
        if kept > 0 && used + part.span.from.len() <= room {
            rest = Some((kept, part.span.from.clone()));
        }
        used += part_bytes(part);
    }

    let from = match (rest, parts.first_mut()) {
        (Some((kept, from)), _) => {
            parts.truncate(kept);
            from
        }
        // Even the first part is too large, so its range ends at one of its keys.
        (None, Some(Part { span, content: Content::Keys(keys) })) => {
            let mut used = PART_BYTES_MAX + span.from.len();
            let mut kept = 1;
            for (index, listed) in keys.iter().enumerate() {
                if index > 0 && used + 2 * listed.0.len() <= room {
                    kept = index;
                }
                used += listed_bytes(listed);
            }

            span.to = keys.get(kept).map(|(key, _)| key.clone()).or(span.to.take());
            keys.truncate(kept);
            let from = span.to.clone();
            parts.truncate(1);
            match from {
                Some(from) => from,
                None => return,
            }
        }
        // A key can be this long only if it was stored before the limits were lowered.
        (None, _) => return,
    };

    let span = Span { from, to: end };
    if !span.is_empty() {
        let content = Content::Sum(table.sum(&span).fingerprint);
        parts.push(Part { span, content });
    }
}

/// Whether there are many ranges and most of them differ. Listing keys then takes fewer round trips
/// than narrowing the ranges.
fn is_dense(table: &Table, parts: &[Part]) -> bool {
    let differs = |part: &&Part| match &part.content {
        Content::Sum(sum) => table.sum(&part.span).fingerprint != *sum,
        Content::Keys(_) => false,
    };
    parts.len() >= SPLIT && parts.iter().filter(differs).count() > parts.len() * 3 / 4
}

/// Splits a range, whose local sum is `ours`, into [`SPLIT`] parts with equal key counts.
fn split(table: &Table, span: &Span, ours: Sum, parts: &mut Vec<Part>) {
    let share = ours.keys.div_ceil(SPLIT);
    let first = table.below(Some(&span.from));
    let (mut from, mut below) = (span.from.clone(), first);
    let mut push = |from, to, sum: Sum| {
        let (span, content) = (Span { from, to }, Content::Sum(sum.fingerprint));
        parts.push(Part { span, content });
    };

    for index in (share..ours.keys).step_by(share) {
        let Some((key, sum)) = table.nth(first.keys.saturating_add(index)) else {
            break;
        };
        push(from, Some(key.clone()), sum.minus(below));
        (from, below) = (key.clone(), sum);
    }
    push(from, span.to.clone(), first.plus(ours).minus(below));
}

impl Response {
    /// Narrows down a range if its local sum differs from the peer's sum, `theirs`.
    fn narrow(&mut self, table: &Table, span: &Span, theirs: u64, leaf_keys_max: usize) {
        let ours = table.sum(span);
        if ours.fingerprint == theirs {
            return;
        }
        if ours.keys > leaf_keys_max {
            return split(table, span, ours, &mut self.parts);
        }

        let keys = table.span(span);
        let keys = keys.map(|(key, fingerprint)| (key.clone(), fingerprint));
        let keys: Vec<(Bytes, u64)> = keys.collect();
        self.keys_listed = self.keys_listed.saturating_add(keys.len());
        let bytes = keys.iter().map(|(key, _)| key.len().saturating_add(FINGERPRINT_BYTES));
        self.bytes_listed = bytes.fold(self.bytes_listed, usize::saturating_add);

        let (span, content) = (span.clone(), Content::Keys(keys));
        self.parts.push(Part { span, content });
    }

    /// Sends this replica's versions of the differing keys. If the pages are full, it returns the
    /// key at which it stopped.
    fn repair(
        &mut self,
        table: &Table,
        config: &Config,
        span: &Span,
        theirs: &[(Bytes, u64)],
        is_in_flight: impl Fn(&Bytes) -> bool,
    ) -> Option<Bytes> {
        let mut ours = table.span(span).peekable();
        let mut theirs = theirs.iter().peekable();
        loop {
            let (our_key, their_key) = (ours.peek().copied(), theirs.peek().copied());
            let (key, differs) = match (our_key, their_key) {
                (None, None) => return None,
                (Some((a, sum)), Some((b, their_sum))) if a == b => (a, sum != *their_sum),
                (Some((a, _)), Some((b, _))) => (a.min(b), true),
                (Some((key, _)), None) | (None, Some((key, _))) => (key, true),
            };
            if differs && !is_in_flight(key) && !self.push(table, config, key) {
                return Some(key.clone());
            }

            let _ = ours.next_if(|(our_key, _)| *our_key == key);
            let _ = theirs.next_if(|(their_key, _)| their_key == key);
        }
    }

    /// Adds a key's versions to the response. Returns `false` if the pages are full.
    fn push(&mut self, table: &Table, config: &Config, key: &Bytes) -> bool {
        let versions = match table.get(key) {
            Some(versions) => versions.clone(),
            None => match Versions::new(config.members().len()) {
                Ok(unwritten) => unwritten,
                Err(_) => return true,
            },
        };
        let key = key.clone();
        let item = KeyVersions { key, versions };

        let Some(page) = self.pages.last_mut() else {
            let mut page = Page::default();
            let _ = page.push(item, config);
            self.pages.push(page);
            return true;
        };
        let Err(item) = page.push(item, config) else {
            return true;
        };

        // The last page is full. Start another if the limits allow it.
        let bytes = self.pages.iter().map(|page| page.bytes);
        let bytes_max = config.page_bytes_max.saturating_mul(PAGES_BYTES_MAX);
        if self.pages.len() >= PAGES_MAX || bytes.fold(0, usize::saturating_add) >= bytes_max {
            return false;
        }

        let mut page = Page::default();
        let _ = page.push(item, config);
        self.pages.push(page);
        true
    }
}

/// The keys of one message, within the limits of a page.
#[derive(Debug, Default)]
pub(super) struct Page {
    items: Vec<KeyVersions>,
    bytes: usize,
}

impl Page {
    /// Appends `item`, or returns it when the page is full. The first item always fits.
    #[expect(clippy::result_large_err, reason = "the item is returned")]
    pub(super) fn push(&mut self, item: KeyVersions, config: &Config) -> Result<(), KeyVersions> {
        let bytes = self.bytes.saturating_add(estimated_bytes(&item));
        let is_full = self.items.len() >= config.page_keys_max || bytes > config.page_bytes_max;
        if is_full && !self.items.is_empty() {
            return Err(item);
        }
        self.bytes = bytes;
        self.items.push(item);
        Ok(())
    }

    /// The number of empty pages that announce this one. It is zero unless the page may take a good
    /// part of its receiver's timeout.
    pub(super) fn announcements(&self, config: &Config) -> usize {
        let is_slow = transmission_ns(self.bytes) > config.exchange_interval_ns / 4;
        if is_slow { self.bytes / ANNOUNCED_BYTES } else { 0 }
    }

    pub(super) fn into_items(self) -> Vec<KeyVersions> {
        self.items
    }
}

/// A generous estimate of the encoded size of a key and its versions, for the limits of a page.
pub(super) fn estimated_bytes(KeyVersions { key, versions }: &KeyVersions) -> usize {
    const DOT_BYTES: usize = 16;
    let clock = versions.context().slots().saturating_mul(8);
    versions.values().fold(key.len().saturating_add(clock), |sum, value| {
        sum.saturating_add(value.len()).saturating_add(DOT_BYTES)
    })
}
