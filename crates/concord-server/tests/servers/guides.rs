//! The operator guides: the systemd unit works, and the runbook explains every log line.

use std::fs;
use std::process::Command;
use std::time::Instant;

use testkit::tools::SYSTEMD_ANALYZE;

use crate::harness::{Client, SERVER, Server, TIMEOUT, free_ports, temp_dir};

/// The placeholders in the runbook's messages, which match any text.
const VARIABLES: [&str; 4] = ["ADDRESS", "DIRECTION", "N", "REASON"];

const DEPLOY: &str = include_str!("../../docs/deploy.md");
const OPERATE: &str = include_str!("../../docs/operate.md");

/// Asserts that the runbook's table has a row for each line of the log.
pub(super) fn assert_log_is_documented(log: &str) {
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
            Some(index) => {
                rest = &rest[index + part.len()..];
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
fn systemd_unit_starts_reloads_and_stops_node() {
    let dir = temp_dir("serve-unit");
    let port = free_ports();
    let block = |kind: &str| {
        let start = DEPLOY.find(&format!("```{kind}\n")).expect(kind) + kind.len() + 4;
        DEPLOY[start..].split("```").next().expect(kind).to_owned()
    };

    fs::write(dir.join("secret"), "open sesame").expect("a file");
    let options = block("toml")
        .replace("/var/lib/concord", "data")
        .replace("/etc/concord/secret", "secret")
        .replace("9121", &(port + 4).to_string())
        .replace("10.0.0.1:6379", &format!("127.0.0.1:{port}"))
        .replace("10.0.0.2:6379", &format!("127.0.0.1:{}", port + 1))
        .replace("10.0.0.3:6379", &format!("127.0.0.1:{}", port + 2));
    fs::write(dir.join("node.toml"), options).expect("a file");

    let unit = block("ini").replace("/usr/local/bin/concord-server", SERVER);
    let file = dir.join("concord.service");
    fs::write(&file, &unit).expect("a file");
    if let Some(mut analyze) = SYSTEMD_ANALYZE.command() {
        let output = analyze.arg("verify").arg(&file).output().expect("systemd-analyze runs");
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    }

    let line = |name: &str| unit.lines().find_map(|line| line.strip_prefix(name)).expect(name);
    let start = line("ExecStart=").replace("/etc/concord/node.toml", "node.toml");
    let words: Vec<&str> = start.split(' ').collect();
    let mut server = Server::start_binary(words[0].as_ref(), &dir, &words[2..]);
    assert_eq!(words[1], "serve");
    server.wait_for_line("looks for its cluster");

    let reload = line("ExecReload=").replace("$MAINPID", &server.process.id().to_string());
    let words: Vec<&str> = reload.split(' ').collect();
    assert!(Command::new(words[0]).args(&words[1..]).status().expect("a reload").success());
    let started = Instant::now();
    while Client::connect(port + 4).is_none() {
        assert!(started.elapsed() < TIMEOUT, "no metrics");
    }
    assert_eq!(server.terminate(), Some(0));
}
