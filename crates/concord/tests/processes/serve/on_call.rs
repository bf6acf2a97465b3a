//! The operator guides: the systemd unit works, and the runbook explains every log line.

use std::fs;
use std::process::Command;
use std::time::Instant;

use super::{Client, PATIENCE, SERVER, Served, free_ports};
use crate::common::folder;
use crate::common::tools::SYSTEMD_ANALYZE;

/// Words of the page that stand for any text.
const VARIABLES: [&str; 4] = ["ADDRESS", "DIRECTION", "N", "REASON"];

const DEPLOY: &str = include_str!("../../../../concord-server/docs/deploy.md");
const OPERATE: &str = include_str!("../../../../concord-server/docs/operate.md");

/// Checks that the first column of a table has each message.
pub(super) fn has_a_row_for_each(log: &str) {
    let (_, messages) = OPERATE.split_once("## Log messages").expect("the section");
    let rows = messages.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next());
    let patterns: Vec<Vec<String>> = rows
        .map(|row| {
            let words: Vec<&str> = row.split_inclusive(' ').collect();
            let parts =
                words.split(|word| VARIABLES.contains(&word.trim_end_matches([' ', ':', ';'])));
            parts.map(|part| part.concat().trim().to_owned()).collect()
        })
        .collect();
    let fits = |text: &str, pattern: &[String]| {
        let mut rest = text;
        pattern.iter().all(|part| match rest.find(part.as_str()) {
            Some(at) => {
                rest = &rest[at + part.len()..];
                true
            }
            None => false,
        })
    };
    for line in log.lines() {
        let text = line.split(' ').skip(6).collect::<Vec<_>>().join(" ");
        let is_known = patterns.iter().any(|pattern| fits(&text, pattern));
        assert!(is_known, "operate.md has no row for: {line}");
    }
}

#[test]
fn the_unit_starts_reloads_and_stops_a_node() {
    let here = folder("serve-unit");
    let port = free_ports();
    let block = |kind: &str| {
        let start = DEPLOY.find(&format!("```{kind}\n")).expect(kind) + kind.len() + 4;
        DEPLOY[start..].split("```").next().expect(kind).to_owned()
    };
    fs::write(here.join("secret"), "open sesame").expect("a file");
    let options = block("toml")
        .replace("/var/lib/concord", "data")
        .replace("/etc/concord/secret", "secret")
        .replace("9121", &(port + 4).to_string())
        .replace("10.0.0.1:6379", &format!("127.0.0.1:{port}"))
        .replace("10.0.0.2:6379", &format!("127.0.0.1:{}", port + 1))
        .replace("10.0.0.3:6379", &format!("127.0.0.1:{}", port + 2));
    fs::write(here.join("node.toml"), options).expect("a file");
    let unit = block("ini").replace("/usr/local/bin/concord-server", SERVER);
    let file = here.join("concord.service");
    fs::write(&file, &unit).expect("a file");
    if let Some(mut analyze) = SYSTEMD_ANALYZE.command() {
        let ran = analyze.arg("verify").arg(&file).output().expect("a verdict");
        assert!(ran.status.success() && ran.stderr.is_empty(), "{ran:?}");
    }

    let line = |name: &str| unit.lines().find_map(|line| line.strip_prefix(name)).expect(name);
    let start = line("ExecStart=").replace("/etc/concord/node.toml", "node.toml");
    let words: Vec<&str> = start.split(' ').collect();
    let mut served = Served::start_binary(words[0].as_ref(), &here, &words[2..]);
    assert_eq!(words[1], "serve");
    served.line("connect with");
    let reload = line("ExecReload=").replace("$MAINPID", &served.process.id().to_string());
    let words: Vec<&str> = reload.split(' ').collect();
    assert!(Command::new(words[0]).args(&words[1..]).status().expect("a reload").success());
    let begin = Instant::now();
    while Client::connect(port + 4).is_none() {
        assert!(begin.elapsed() < PATIENCE, "no metrics");
    }
    assert_eq!(served.terminate(), Some(0));
}
