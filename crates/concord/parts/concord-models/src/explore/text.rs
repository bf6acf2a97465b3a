//! Word wrapping for counterexample traces and reports.

/// Wraps text at spaces into lines of at most `width` characters. Longer words are not split.
pub fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + word.chars().count() <= width => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

/// Wraps each line of a text to 100 columns, and indents its continuation by `indent` spaces.
pub fn hanging(text: &str, indent: usize) -> String {
    let line_break = format!("\n{:indent$}", "");
    let lines = text.lines().map(|line| wrap(line, 100 - indent).join(&line_break));
    lines.collect::<Vec<_>>().join("\n")
}
