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
    let one: Vec<char> = one.to_lowercase().chars().take(WORD_MAX).collect();
    let other: Vec<char> = other.to_lowercase().chars().take(WORD_MAX).collect();
    let mut before: Vec<usize> = Vec::new();
    let mut above: Vec<usize> = (0..=other.len()).collect();
    for (row, letter) in one.iter().enumerate() {
        let mut current = vec![row + 1];
        for (column, second) in other.iter().enumerate() {
            let mut least = (above[column] + usize::from(letter != second))
                .min(above[column + 1] + 1)
                .min(current[column] + 1);
            let is_transposed =
                row > 0 && column > 0 && *letter == other[column - 1] && one[row - 1] == *second;
            if is_transposed {
                least = least.min(before[column - 1] + 1);
            }
            current.push(least);
        }
        before = std::mem::replace(&mut above, current);
    }
    above.last().copied().unwrap_or(0)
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
