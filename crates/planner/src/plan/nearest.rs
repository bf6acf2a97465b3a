//! "Did you mean" suggestions, by edit distance.

/// The maximum number of characters that are compared.
const WORD_MAX: usize = 48;

/// The minimum length at which an unknown word can match as a prefix.
const PREFIX_MIN: usize = 3;

/// Returns ` (did you mean …?)` for the closest of `words`, or an empty string if none is close.
///
/// A candidate is close if at most a third of it differs, or if `word` is a prefix of it. The first
/// candidate wins a tie.
pub(crate) fn nearest<'a>(word: &str, words: impl Iterator<Item = &'a str>) -> String {
    let is_prefix_of = |other: &str| word.len() >= PREFIX_MIN && other.starts_with(word);
    let distances = words.map(|other| {
        let distance = if is_prefix_of(other) { 0 } else { distance(word, other) };
        (distance, other)
    });
    let near = distances.filter(|(distance, other)| {
        let length = other.chars().count().max(word.chars().count());
        *distance <= (length / 3).max(1) && *distance < length
    });
    match near.min_by_key(|(distance, _)| *distance) {
        Some((_, other)) => format!(" (did you mean `{other}`?)"),
        None => String::new(),
    }
}

/// The edit distance, counting insertions, deletions, substitutions and adjacent transpositions.
fn distance(one: &str, other: &str) -> usize {
    let compared = |word: &str| word.to_lowercase().chars().take(WORD_MAX).collect::<String>();
    strsim::osa_distance(&compared(one), &compared(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_close_words_are_suggested() {
        let words = || ["read_capacity", "write_capacity", "zone", "failure"].into_iter();
        assert_eq!(nearest("read_capcity", words()), " (did you mean `read_capacity`?)");
        assert_eq!(nearest("failrue", words()), " (did you mean `failure`?)");
        assert_eq!(nearest("zones", words()), " (did you mean `zone`?)");
        assert_eq!(nearest("colour", words()), "");
        assert_eq!(nearest("read", words()), " (did you mean `read_capacity`?)");
        assert_eq!(distance("ab", "ba"), 1);
        assert_eq!(distance("", "abc"), 3);
    }
}
