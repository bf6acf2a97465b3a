//! A new cluster executes even its first request at the newest cluster version.

use super::cluster::start_lazily;
use super::{TestServer, eventually, serve};

#[test]
fn first_command_uses_newest_version() {
    for _ in 0..3 {
        let node = serve(None, 10);
        node.assert_replies(b"XADD s 1-1 field value\r\nXLEN s\r\n", "$3\r\n1-1\r\n:1\r\n");
    }
}

#[test]
fn first_script_uses_newest_budget() {
    for _ in 0..3 {
        let node = serve(None, 10);
        // Before cluster version 5, the budget is 500,000 steps.
        node.assert_replies(b"EVAL \"for i = 1, 600000 do end return 7\" 0\r\n", ":7\r\n");
    }
}

/// Repeats commands of later versions until they succeed. Only errors that clients retry may occur.
fn assert_has_all_commands(node: &TestServer) {
    let mut client = node.connect();
    for command in ["HSET hash field value", "EVAL \"return 1\" 0", "PUBLISH channel text"] {
        eventually(command, || {
            let reply = node.query(&mut client, command);
            let is_retried = ["-CLUSTERDOWN ", "-TRYAGAIN "].iter().any(|it| reply.starts_with(it));
            assert!(is_retried || reply.starts_with(':'), "{command}: {reply}");
            !is_retried
        });
    }
}

#[test]
fn late_member_delays_no_command_beyond_its_start() {
    let mut servers = start_lazily(|_, members| members);
    let first = servers.next().unwrap();
    let _second = servers.next().unwrap();

    // At their first start, the members must meet once. This request outlasts the wait for that.
    let reply = first.query(&mut first.connect(), "HSET hash field value");
    assert!(reply.starts_with("-CLUSTERDOWN "), "{reply}");

    let _third = servers.next().unwrap();
    assert_has_all_commands(&first);
}

#[test]
fn member_that_stops_at_once_delays_no_command() {
    let mut nodes: Vec<TestServer> = start_lazily(|_, members| members).collect();
    for node in &nodes[..2] {
        eventually("the first meeting", || node.server.runtime().has_begun());
    }

    // The election timeout has usually not passed yet.
    let third = nodes.pop().unwrap();
    third.server.stop().unwrap();
    nodes.iter().for_each(assert_has_all_commands);
}
