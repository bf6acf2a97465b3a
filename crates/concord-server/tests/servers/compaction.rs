//! `ctl compact` with real nodes.

use std::path::Path;
use std::process::Command;

use crate::harness::{Node, SERVER, Site, ctl_until, expect, request, wait_for, wait_for_reply};

/// The number in the name of the oldest segment.
fn oldest_segment(data: &Path) -> Option<u64> {
    let names = std::fs::read_dir(data).expect("a directory").flatten().map(|it| it.file_name());
    names.filter_map(|name| name.to_str()?.strip_suffix(".log")?.parse().ok()).min()
}

#[test]
fn compact_snapshots_members_and_reports_unreachable_ones() {
    let site = Site::new();
    let start = |id| site.member(id, site.ports, &[]);
    let mut nodes: Vec<Node> = (1..=3).map(start).collect();
    let first = site.ports[0];
    let run = |port, command: &str, reply: &str| {
        wait_for(command, || (request(port, command) == reply).then_some(()));
    };

    // The snapshot is longer than a segment, and less than half of it is deleted.
    for key in 0..5 {
        run(first, &format!("SETRANGE {key} 3999999 x"), ":4000000");
    }
    for port in site.ports {
        run(port, "DBSIZE", ":5");
    }
    assert_eq!(ctl_until(0, first, &["compact"]).lines().count(), 3);
    wait_for("a deletion", || request(first, "DEL 0").starts_with(':').then_some(()));

    drop(nodes.pop());
    wait_for_reply(first, "SET last x", "+OK");
    // A slow member is reported too, and the operator then repeats the command.
    expect(&["exit code 2, 2 lines", "node 3 at"], || {
        let mut command = Command::new(SERVER);
        command.args(["ctl", "--server", &format!("127.0.0.1:{first}"), "compact"]);
        let output = command.output().expect("the binary");
        let lines = String::from_utf8_lossy(&output.stdout).lines().count();
        let (code, error) = (output.status.code(), String::from_utf8_lossy(&output.stderr));
        format!("exit code {}, {lines} lines: {error}", code.unwrap_or(-1))
    });
    let is_freed = |id| oldest_segment(&site.data(id)) > Some(1);
    wait_for("a freed segment", || (is_freed(1) && is_freed(2)).then_some(()));

    assert_eq!(request(first, "CLUSTER COMPACT soon"), "-ERR syntax error");
    drop(nodes);
    let _nodes = [start(1), start(2)];
    run(first, "DBSIZE", ":5");
}
