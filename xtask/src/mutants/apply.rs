//! Application of a mutant to source text. Its pattern must match exactly once.

use super::table::Edit;

/// Returns `text` with the edit applied.
pub(super) fn apply(edit: &Edit, text: &str) -> Result<String, String> {
    let Edit { file, find, replace } = edit;
    if find == replace {
        return Err("it changes nothing".to_owned());
    }
    match text.matches(find.as_str()).count() {
        1 if !find.is_empty() => Ok(text.replacen(find.as_str(), replace, 1)),
        0 => Err(format!("{file} does not contain `{find}`")),
        count => Err(format!("{file} contains `{find}` {count} times, not once")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edit(find: &str, replace: &str) -> Edit {
        Edit { file: "a file".to_owned(), find: find.to_owned(), replace: replace.to_owned() }
    }

    #[test]
    fn one_match_is_replaced() {
        let text = apply(&edit("a < b", "a <= b"), "if a < b {}").unwrap();
        assert_eq!(text, "if a <= b {}");
    }

    #[test]
    fn no_match_is_rejected() {
        assert!(apply(&edit("a < b", "a <= b"), "if a > b {}").is_err());
    }

    #[test]
    fn two_matches_are_rejected() {
        let error = apply(&edit("a < b", "a <= b"), "a < b; a < b").unwrap_err();
        assert!(error.contains("2 times"), "{error}");
    }

    #[test]
    fn no_op_edit_is_rejected() {
        assert!(apply(&edit("a", "a"), "a").is_err());
        assert!(apply(&edit("", "b"), "a").is_err());
    }
}
