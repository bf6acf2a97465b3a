//! Checks the examples in `docs/plan-format.md` against the real output.

use std::path::{Path, PathBuf};

use super::concord;

const FORMAT: &str = include_str!("../../../docs/plan-format.md");

/// The directory of the example plans.
fn plans() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/plans")
}

/// The commands in the guide, each with its documented output.
fn commands() -> Vec<(Vec<&'static str>, &'static str)> {
    let mut commands = Vec::new();
    for block in FORMAT.split("```console\n").skip(1) {
        let block = block.split("\n```").next().unwrap_or("");
        let (command, printed) = block.split_once('\n').unwrap_or((block, ""));
        let arguments = command.strip_prefix("$ concord ").expect("a command");
        commands.push((arguments.split(' ').collect(), printed));
    }
    commands
}

#[test]
fn examples_print_documented_output() {
    let dir = plans();
    let commands = commands();
    assert!(commands.len() >= 3);
    for (arguments, printed) in commands {
        let output = concord(&dir, &arguments);
        assert_eq!((output.code, output.err.as_str()), (0, ""), "{arguments:?}");
        assert_eq!(output.out.trim_end(), printed, "{arguments:?}");
        for line in output.out.lines() {
            assert!(line.chars().count() <= 100, "{arguments:?}: {line}");
        }
    }
}

#[test]
fn guide_quotes_example_files_verbatim() {
    let mut shown = 0;
    for file in std::fs::read_dir(plans()).expect("the examples") {
        let path = file.expect("a file").path();
        let name = path.file_name().and_then(|name| name.to_str());
        let name = name.expect("a name");
        let text = std::fs::read_to_string(&path).expect("a plan");
        let block = format!("This is `{name}`:\n\n```toml\n{text}```\n");
        assert!(FORMAT.contains(&block), "{block}");
        shown += 1;
    }
    assert_eq!(shown, commands().len());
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
