//! Checks the README's images against their base64 copies for rustdoc, and against its example.

use base64::prelude::{BASE64_STANDARD, Engine as _};

#[test]
fn embedded_plot_is_up_to_date() {
    let svg = include_str!("../../merge.svg").replace("\r\n", "\n");
    let is_current =
        include_str!("../../merge.svg.base64").trim_end() == BASE64_STANDARD.encode(svg);
    assert!(is_current, "in crates/clocks, run: base64 -w0 merge.svg > merge.svg.base64");
}

const DIAGRAM: &str = include_str!("../../docs/events.svg");

#[test]
fn embedded_diagram_is_up_to_date() {
    let encoded = BASE64_STANDARD.encode(DIAGRAM.replace("\r\n", "\n"));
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
