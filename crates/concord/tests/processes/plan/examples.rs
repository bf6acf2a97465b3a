//! Checks the example plans, and the one in `docs/plan-format.md`, against the real output.

use std::path::{Path, PathBuf};

use expect_test::expect_file;

use super::concord;

const FORMAT: &str = include_str!("../../../docs/plan-format.md");

/// The directory of the example plans.
fn plans() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/plans")
}

/// The output of a successful `concord plan` on an example.
fn output_of(arguments: &[&str]) -> String {
    let output = concord(&plans(), &[&["plan"][..], arguments].concat());
    assert_eq!((output.code, output.err.as_str()), (0, ""), "{arguments:?}");
    for line in output.out.lines() {
        assert!(line.chars().count() <= 100, "{arguments:?}: {line}");
    }
    output.out
}

#[test]
fn guide_quotes_example_and_its_output() {
    let text = std::fs::read_to_string(plans().join("dynamo.toml")).expect("a plan");
    let block = format!("This is `dynamo.toml`:\n\n```toml\n{text}```\n");
    assert!(FORMAT.contains(&block), "{block}");

    let printed = output_of(&["dynamo.toml"]);
    let block = format!("```console\n$ concord plan dynamo.toml\n{printed}```\n");
    assert!(FORMAT.contains(&block), "{block}");
}

#[test]
fn other_examples_print_recorded_output() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/plans");
    let path = dir.join("three-zones.txt");
    expect_file![path].assert_eq(&output_of(&["three-zones.toml", "--all"]));

    let path = dir.join("grid.txt");
    expect_file![path].assert_eq(&output_of(&["grid.toml"]));
}

#[test]
fn json_keys_are_documented() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR"));
    for example in ["dynamo", "grid"] {
        let file = format!("examples/plans/{example}.toml");
        let output = concord(dir, &["plan", &file, "--json"]);
        assert_eq!(output.code, 0, "{output:?}");
        for object in output.json() {
            let object = object.as_object().expect("an object");
            for key in
                ["name", "load", "capacity", "network_load", "latency", "resilience", "certificate"]
            {
                assert!(object.contains_key(key), "{example}: {key}");
            }
            for key in object.keys() {
                assert!(FORMAT.contains(&format!("`{key}`")), "{key} is not documented");
            }
        }
    }
}

#[test]
fn format_help_covers_every_section() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR"));
    let output = concord(dir, &["plan", "--format-help"]);
    assert_eq!(output.out.trim_end(), FORMAT.trim_end());
    for section in [
        "nodes",
        "zones",
        "workload",
        "strategy",
        "staleness",
        "leader",
        "partitions",
        "search",
        "servers",
    ] {
        assert!(FORMAT.contains(&format!("[{section}]")), "{section}");
    }
}

#[test]
fn output_fits_100_columns() {
    let nodes: String = (1..=5).map(|node| format!("node-{node} = {{ capacity = {node}e9, latency_ms = 123.456, failure = 0.012345, zone = \"zone {node}\" }}\n")).collect();
    let text = format!(
        "[nodes]\n{nodes}[staleness]\nfit = \"ymmr\"\n[[candidate]]\nname = \"{}\"\nr = 4\n[[candidate]]\nname = \"{}\"\nr = 5\n[[candidate]]\nname = \"write all\"\nprotocol = \"write-all\"\n",
        "long ".repeat(12),
        "wide ".repeat(12)
    );
    let output = super::plan(&text, &["--explain"]);
    assert_eq!(output.code, 0, "{output:?}");
    for line in output.out.lines() {
        assert!(line.chars().count() <= 100, "{line}");
    }
}
