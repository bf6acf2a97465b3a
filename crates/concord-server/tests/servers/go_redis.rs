//! Pipelines of go-redis with default options, of which only a part is executed.
//!
//! go-redis resends a whole pipeline if its first reply is `TRYAGAIN`, `CLUSTERDOWN` or `LOADING`.
//! These tests use states in which a node rejects a command at once, so that they do not race with
//! the client's read timeout. `TRYAGAIN` needs a wait, and gets its prefix as `CLUSTERDOWN` does.

use std::path::Path;
use std::process::Command;

use crate::harness::{Client, Site, expect, memory_dir, wait_for};

#[test]
fn pipeline_that_begins_during_restore_is_sent_once() {
    if !has_go_redis() {
        return;
    }
    let site = Site::in_dir(memory_dir());
    let node = site.single(&[]);

    // A new cluster accepts the beginning of a restore once it has a leader and has upgraded.
    let mut loader = wait_for("a node", || Client::connect(site.ports[0]));
    loader.run("CLUSTER LOADER 7");
    let begin = ["CLUSTER", "LOAD", "concord:restore", "unfinished", "0"];
    expect(&["+OK"], || loader.call_lines(&begin).expect("a reply").concat());

    // The second command ends the restore, so a resend would execute both increments.
    let replies =
        send_pipeline(site.ports[0], &["INCR count", "DEL concord:restore", "INCR count"]);
    assert_eq!(node.request("GET count"), "1", "{replies:?}");
    assert!(replies[0].starts_with("REJECTED LOADING "), "{replies:?}");
    assert_eq!(replies[1..], ["1", "1"]);
}

#[test]
fn pipeline_that_begins_without_leader_is_sent_once() {
    if !has_go_redis() {
        return;
    }
    let site = Site::in_dir(memory_dir());
    let node = site.member(1, site.ports, &[]);

    // The other members never start. After its first timeout, the node rejects without a delay.
    node.wait("-CLUSTERDOWN", |node| node.request("GET count"));

    // `ECHO` needs no leader, and the node counts its executions.
    let replies = send_pipeline(site.ports[0], &["INCR count", "ECHO executed"]);
    let statistics = node.request("INFO commandstats");
    assert!(statistics.contains("cmdstat_echo:calls=1,"), "{replies:?}\n{statistics}");
    assert!(replies[0].starts_with("REJECTED CLUSTERDOWN "), "{replies:?}");
    assert_eq!(replies[1], "executed");
}

/// Whether Go and go-redis are installed. If not, prints a line for CI.
fn has_go_redis() -> bool {
    let output = go().args(["list", "github.com/redis/go-redis/v9"]).output();
    let absent = match output {
        Ok(output) if output.status.success() => return true,
        Ok(_) => "go-redis",
        Err(_) => "go",
    };
    println!("tool absent: {absent}: the pipelines of go-redis were not tested");
    false
}

/// Sends the commands in one pipeline. Returns the value or the error of each.
fn send_pipeline(port: u16, commands: &[&str]) -> Vec<String> {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/clients/pipeline.go");
    let output = go().arg("run").arg(source).arg(port.to_string()).args(commands).output();
    let output = output.expect("a client");

    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    let replies: Vec<String> =
        String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect();
    assert_eq!(replies.len(), commands.len(), "{replies:?}\n{errors}");
    replies
}

/// The Go tool. It takes packages from `GOPATH`, which `.ci/with-clients` sets, and downloads none.
fn go() -> Command {
    let mut command = Command::new("go");
    command.env("GO111MODULE", "off");
    command
}
