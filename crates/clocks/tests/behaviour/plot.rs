//! The plot of the README, which rustdoc embeds as a data URL.

fn base64(bytes: &[u8]) -> String {
    let digits: Vec<char> =
        ('A'..='Z').chain('a'..='z').chain('0'..='9').chain(['+', '/']).collect();
    let mut text = String::new();
    for chunk in bytes.chunks(3) {
        let byte = |index| usize::from(chunk.get(index).copied().unwrap_or(0));
        let bits = byte(0) << 16 | byte(1) << 8 | byte(2);
        let digit = |index: usize| digits[bits >> (18 - 6 * index) & 63];
        text.extend((0..4).map(|index| if index <= chunk.len() { digit(index) } else { '=' }));
    }
    text
}

#[test]
fn rustdoc_shows_the_plot_of_the_readme() {
    let svg = include_str!("../../merge.svg").replace("\r\n", "\n");
    let is_current = include_str!("../../merge.svg.base64").trim_end() == base64(svg.as_bytes());
    assert!(is_current, "in crates/clocks, run: base64 -w0 merge.svg > merge.svg.base64");
}
