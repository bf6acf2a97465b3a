//! Word wrapping for counterexample traces and reports.

use textwrap::{Options, WordSeparator, WordSplitter, WrapAlgorithm};

/// Wraps text at spaces into lines of at most `width` columns. Longer words are not split.
pub fn wrap(text: &str, width: usize) -> Vec<String> {
    // The defaults depend on the features of `textwrap`, which another crate may enable.
    let options = Options::new(width)
        .wrap_algorithm(WrapAlgorithm::FirstFit)
        .word_separator(WordSeparator::AsciiSpace)
        .word_splitter(WordSplitter::NoHyphenation)
        .break_words(false);
    textwrap::wrap(text, options).into_iter().map(String::from).collect()
}

/// Wraps each line of a text to 100 columns, and indents its continuation by `indent` spaces.
pub fn hanging(text: &str, indent: usize) -> String {
    let line_break = format!("\n{:indent$}", "");
    let lines = text.lines().map(|line| wrap(line, 100 - indent).join(&line_break));
    lines.collect::<Vec<_>>().join("\n")
}
