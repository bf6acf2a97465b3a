//! Checks the README's images against their base64 copies for rustdoc, and against its example.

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
fn embedded_plot_is_up_to_date() {
    let svg = include_str!("../../merge.svg").replace("\r\n", "\n");
    let is_current = include_str!("../../merge.svg.base64").trim_end() == base64(svg.as_bytes());
    assert!(is_current, "in crates/clocks, run: base64 -w0 merge.svg > merge.svg.base64");
}

const DIAGRAM: &str = include_str!("../../docs/events.svg");

#[test]
fn embedded_diagram_is_up_to_date() {
    let encoded = base64(DIAGRAM.replace("\r\n", "\n").as_bytes());
    let is_current = include_str!("../../docs/events.svg.base64").trim_end() == encoded;
    assert!(is_current, "in crates/clocks/docs, run: base64 -w0 events.svg > events.svg.base64");
}

/// The example is a doctest, so the diagram shows what the code computes.
#[test]
fn diagram_matches_readme_example() {
    let labels = DIAGRAM.lines().filter_map(|line| line.strip_suffix("]</text>"));
    let events: Vec<(&str, &str)> =
        labels.filter_map(|label| label.rsplit_once('>')?.1.split_once(" [")).collect();
    assert_eq!(events.len(), 6);

    // The example has one assertion for the two events of each process.
    for process in events.chunks(2) {
        let [(first, earlier), (second, later)] = process else { unreachable!() };
        let assertion = format!(
            "assert_eq!([{first}.as_slice(), {second}.as_slice()], [[{earlier}], [{later}]]);"
        );
        assert!(include_str!("../../README.md").contains(&assertion), "{assertion}");
    }
}
