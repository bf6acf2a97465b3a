//! Glob patterns: `*`, `?`, `[a-z]`, `[^a]`, and `\` as the escape character.

use std::convert::Infallible;

use super::Error;
use super::meter::Meter;

/// The number of pattern bytes compared per metered step.
const STEP_BYTES: usize = 4;
/// The number of pattern bytes compared between two charges.
const BATCH_BYTES: usize = 1 << 10;

/// Returns `true` if the whole text matches the pattern, in O(pattern × text) time.
pub fn matches(pattern: &[u8], text: &[u8]) -> bool {
    let Ok(is_match) = search(pattern, text, |_| Ok::<(), Infallible>(()));
    is_match
}

/// Like [`matches()`], but charges the work to `meter` incrementally.
pub(super) fn matches_metered(pattern: &[u8], text: &[u8], meter: &Meter) -> Result<bool, Error> {
    search(pattern, text, |bytes| meter.charge((bytes / STEP_BYTES) as u64))
}

/// `report` receives the number of pattern bytes compared since its last call, and can abort.
fn search<E>(
    pattern: &[u8],
    text: &[u8],
    report: impl Fn(usize) -> Result<(), E>,
) -> Result<bool, E> {
    let (mut at, mut from, mut compared) = (0, 0, 0);
    // The backtracking position, for a mismatch after the last star.
    let mut star = None;
    while from < text.len() {
        if compared >= BATCH_BYTES {
            report(std::mem::take(&mut compared))?;
        }
        if pattern.get(at) == Some(&b'*') {
            (at, compared) = (at + 1, compared + 1);
            if at == pattern.len() {
                return report(compared).map(|()| true);
            }
            star = Some((at, from));
            continue;
        }
        let (is_match, next) = match_token(pattern, at, text[from]);
        compared += next - at;
        if is_match {
            (at, from) = (next, from + 1);
        } else if let Some((after, begin)) = star {
            star = Some((after, begin + 1));
            (at, from) = (after, begin + 1);
        } else {
            return report(compared).map(|()| false);
        }
    }
    let stars = pattern[at..].iter().take_while(|&&byte| byte == b'*').count();
    report(compared + stars).map(|()| at + stars == pattern.len())
}

/// Returns whether the pattern token at `at` matches `byte`, and where the token ends.
fn match_token(pattern: &[u8], at: usize, byte: u8) -> (bool, usize) {
    match pattern.get(at) {
        Some(b'?') => (true, at + 1),
        Some(b'[') => class(pattern, at + 1, byte),
        Some(b'\\') if at + 1 < pattern.len() => (pattern[at + 1] == byte, at + 2),
        literal => (literal == Some(&byte), at + 1),
    }
}

fn class(pattern: &[u8], mut at: usize, byte: u8) -> (bool, usize) {
    let is_negated = pattern.get(at) == Some(&b'^');
    at += usize::from(is_negated);
    let mut is_in = false;
    while let Some(&first) = pattern.get(at) {
        if first == b']' {
            return (is_in != is_negated, at + 1);
        }
        if first == b'\\' && at + 1 < pattern.len() {
            is_in |= pattern[at + 1] == byte;
            at += 2;
        } else if pattern.get(at + 1) == Some(&b'-') && at + 2 < pattern.len() {
            let last = pattern[at + 2];
            is_in |= (first.min(last)..=first.max(last)).contains(&byte);
            at += 3;
        } else {
            is_in |= first == byte;
            at += 1;
        }
    }
    // An unterminated class extends to the end of the pattern.
    (is_in != is_negated, at)
}

#[cfg(test)]
mod tests {
    use super::matches;

    #[test]
    fn patterns_match_as_in_redis() {
        let hits = [
            ("*", ""),
            ("h?llo", "hello"),
            ("h*llo", "hllo"),
            ("h*o*", "hello world"),
            ("h[ae]llo", "hallo"),
            ("h[^e]llo", "hallo"),
            ("h[a-b]llo", "hbllo"),
            ("a\\*c", "a*c"),
            ("[a", "a"),
        ];
        let misses = [
            ("", "a"),
            ("h[^e]llo", "hello"),
            ("h[a-b]llo", "hcllo"),
            ("a\\*c", "abc"),
            ("*a", "ab"),
            ("a?", "a"),
        ];
        for (pattern, text) in hits {
            assert!(matches(pattern.as_bytes(), text.as_bytes()), "{pattern} {text}");
        }
        for (pattern, text) in misses {
            assert!(!matches(pattern.as_bytes(), text.as_bytes()), "{pattern} {text}");
        }
        // Naive backtracking would take exponential time.
        assert!(!matches(&b"a*".repeat(60), &b"b".repeat(60)));
        assert!(!matches(&[&b"a*".repeat(60)[..], b"b"].concat(), &b"a".repeat(2_000)));
    }
}
