//! Cluster identity conflicts: edited member lists, old data directories, removed members, and two
//! forced recoveries.

use std::fs;
use std::path::Path;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::harness::{
    Client, Outcome, RunOutput, Server, TIMEOUT, call, ctl, free_ports, member_options, run_server,
    start, temp_dir, wait_for_catch_up,
};

/// Starts a node that is expected to exit on its own. The thread returns its output.
fn start_expecting_exit(dir: &Path, port: u16, node: u16, list: &[u16]) -> JoinHandle<RunOutput> {
    let (dir, options) = (dir.to_owned(), member_options(port, node, list));
    thread::spawn(move || {
        let options = options.iter().map(String::as_str);
        let options: Vec<&str> = ["serve"].into_iter().chain(options).collect();
        run_server(&dir, &options)
    })
}

fn assert_exits_with(node: JoinHandle<RunOutput>, phrases: &[&str]) {
    let output = node.join().expect("the process exits");
    assert_eq!(output.code, 2, "{output:?}");
    for phrase in phrases {
        assert!(output.err.contains(phrase), "{phrase}: {}", output.err);
    }
}

fn copy(source: &Path, target: &Path) {
    fs::create_dir(target).expect("a new directory");
    for entry in fs::read_dir(source).expect("a directory") {
        let entry = entry.expect("a file");
        fs::copy(entry.path(), target.join(entry.file_name())).expect("a copy");
    }
}

/// Retries a read until the reply contains `text`.
fn wait_for_reply(port: u16, text: &str) {
    let started = Instant::now();
    loop {
        let reply =
            Client::connect(port).and_then(|mut client| client.call_lines(&["GET", "paid"]));
        if reply.is_some_and(|reply| reply[0].contains(text)) {
            return;
        }
        assert!(started.elapsed() < TIMEOUT, "no reply has {text:?}");
        thread::sleep(Duration::from_millis(20));
    }
}

/// Sets the key `paid`, and retries until the write is acknowledged.
fn set_paid(port: u16, value: &str) {
    while call(port, &["SET", "paid", value]) != ["+OK"] {}
}

fn stop(nodes: Vec<Server>) {
    for mut node in nodes {
        assert_eq!(node.terminate(), Some(0));
    }
}

#[test]
fn unresolvable_member_does_not_block_startup() {
    let dir = temp_dir("serve-no-name");
    let port = free_ports();
    let nodes: Vec<Server> = (1..=3).map(|node| start(&dir, port, node)).collect();
    set_paid(port, "yes");
    wait_for_catch_up(port);
    stop(nodes);

    // The host name is too long to be valid, so no DNS query is sent.
    let absent = format!("3={}:{}", "x".repeat(70), port + 2);
    let start = |node: u16| {
        let mut options = member_options(port, node, &[1, 2]);
        options.extend(["--member".to_owned(), absent.clone()]);
        let options: Vec<&str> = options.iter().map(String::as_str).collect();
        Server::start(&dir, &options)
    };
    let _nodes = [start(1), start(2)];
    assert_eq!(call(port, &["GET", "paid"]), ["$3", "yes"]);
}

#[test]
fn peers_learn_new_address_of_moved_member() {
    let dir = temp_dir("serve-moved");
    let port = free_ports();
    let mut nodes: Vec<Server> = (1..=3).map(|node| start(&dir, port, node)).collect();
    set_paid(port, "no");
    assert_eq!(nodes.pop().expect("node 3").terminate(), Some(0));

    // Only node 3's own member list has the new address.
    let mut options = member_options(port, 3, &[1, 2]);
    options.extend(["--member".to_owned(), format!("3=127.0.0.1:{}", port + 4)]);
    let options: Vec<&str> = options.iter().map(String::as_str).collect();
    nodes.push(Server::start(&dir, &options));
    set_paid(port + 4, "yes");
    let started = Instant::now();
    while ctl(port, &["status"]).0 != 0 {
        assert!(started.elapsed() < TIMEOUT, "{}", ctl(port, &["status"]).1);
    }

    // Without node 1, the moved node is needed for a quorum.
    drop(nodes.remove(0));
    assert_eq!(call(port + 4, &["GET", "paid"]), ["$3", "yes"]);
}

#[test]
fn edited_member_list_creates_no_second_cluster() {
    let dir = temp_dir("serve-edited");
    let port = free_ports();
    let nodes: Vec<Server> = (1..=3).map(|node| start(&dir, port, node)).collect();
    set_paid(port, "yes");
    wait_for_catch_up(port);
    stop(nodes);

    // Two machines are replaced, and the member list is edited on all nodes.
    let edited = [1, 4, 5];
    let new = [4, 5].map(|node| start_expecting_exit(&dir, port, node, &edited));
    wait_for_reply(
        port + 3,
        "-CLUSTERDOWN This node takes no commands before it has met the others once. It waits for: 1",
    );

    let options = member_options(port, 1, &edited);
    let options: Vec<&str> = options.iter().map(String::as_str).collect();
    let _one = Server::start(&dir, &options);
    for node in new {
        assert_exits_with(
            node,
            &["belongs to a cluster already", "--join", " remove ", "ctl rescue"],
        );
    }

    // The old members are still members.
    let _two = start(&dir, port, 2);
    assert_eq!(call(port, &["GET", "paid"]), ["$3", "yes"]);
}

#[test]
fn rolled_back_node_is_rejected_without_data_loss() {
    let dir = temp_dir("serve-rolled-back");
    let port = free_ports();
    let mut nodes: Vec<Server> = (1..=3).map(|node| start(&dir, port, node)).collect();
    set_paid(port, "no");

    assert_eq!(nodes[2].terminate(), Some(0));
    copy(&dir.join("3"), &dir.join("copy"));
    nodes[2] = start(&dir, port, 3);
    drop(nodes.remove(1));
    // Only nodes 1 and 3 store this write.
    set_paid(port, "yes");

    drop(nodes.pop());
    fs::remove_dir_all(dir.join("3")).expect("a directory");
    fs::rename(dir.join("copy"), dir.join("3")).expect("a copy");
    assert_exits_with(
        start_expecting_exit(&dir, port, 3, &[1, 2, 3]),
        &["with later records", " remove 3"],
    );

    let _two = start(&dir, port, 2);
    assert_eq!(call(port, &["GET", "paid"]), ["$3", "yes"]);
}

#[test]
fn member_of_old_cluster_is_rejected_without_exits() {
    let dir = temp_dir("serve-old-member");
    let port = free_ports();
    let first_try: Vec<Server> = (1..=3).map(|node| start(&dir, port, node)).collect();
    set_paid(port, "no");
    wait_for_catch_up(port);
    stop(first_try);
    fs::rename(dir.join("3"), dir.join("old")).expect("a directory");
    (1..=2).for_each(|node| fs::remove_dir_all(dir.join(node.to_string())).expect("a directory"));

    let mut nodes: Vec<Server> = (1..=3).map(|node| start(&dir, port, node)).collect();
    set_paid(port, "yes");
    wait_for_catch_up(port);

    drop(nodes.pop());
    fs::remove_dir_all(dir.join("3")).expect("a directory");
    fs::rename(dir.join("old"), dir.join("3")).expect("a directory");
    nodes.push(start(&dir, port, 3));
    wait_for_reply(port + 2, "-CLUSTERDOWN");
    for node in &mut nodes {
        assert!(
            node.process.try_wait().expect("the process status").is_none(),
            "a node has exited"
        );
    }
    assert_eq!(call(port + 1, &["GET", "paid"]), ["$3", "yes"]);
}

#[test]
fn conflicting_forced_recovery_exits_before_serving() {
    let dir = temp_dir("serve-two-rescues");
    let port = free_ports();
    let nodes: Vec<Server> = (1..=3).map(|node| start(&dir, port, node)).collect();
    set_paid(port, "yes");
    wait_for_catch_up(port);
    stop(nodes);

    for node in ["1", "2"] {
        assert_eq!(run_server(&dir, &["ctl", "rescue", node, "--accept-loss"]).code, 0);
    }
    let mut one = start(&dir, port, 1);
    set_paid(port, "twice");
    let second = || start_expecting_exit(&dir, port, 2, &[1, 2, 3]);
    assert_exits_with(second(), &["which goes on too", "Choose", "to keep the data of node 1"]);
    assert_eq!(call(port, &["GET", "paid"]), ["$5", "twice"]);

    // The rejection lasts while the other node is down.
    assert_eq!(one.terminate(), Some(0));
    assert_exits_with(second(), &["which goes on too", "2/verdict, and start"]);

    // Each serves clients while it cannot reach the other.
    let lift_verdict = |node: &str| fs::remove_file(dir.join(node).join("verdict")).unwrap();
    lift_verdict("2");
    let mut two = start(&dir, port, 2);
    set_paid(port + 1, "never");
    let first = start_expecting_exit(&dir, port, 1, &[1, 2, 3]);
    assert_exits_with(first, &["node 1 was rescued to go on without node 2", "Choose"]);
    assert_eq!(two.exit_code(), Some(2));

    // Following the message revives either one with its writes.
    for (node, node_port, value) in [(1, port, "twice"), (2, port + 1, "never")] {
        lift_verdict(&node.to_string());
        let mut revived = start(&dir, port, node);
        wait_for_reply(node_port, "$5");
        assert_eq!(call(node_port, &["GET", "paid"]), ["$5", value]);
        assert_eq!(revived.terminate(), Some(0));
    }
}

#[test]
fn removed_node_exits_and_cannot_restart() {
    let dir = temp_dir("serve-removed");
    let port = free_ports();
    let number = port.to_string();
    let start = || Server::start(&dir, &["--local", "3", "--port", &number]);
    let mut server = start();
    server.wait_for_line("stop all");
    set_paid(port, "yes");

    let Outcome(code, text) = ctl(port, &["remove", "3"]);
    assert_eq!(code, 0, "{text}");
    let line = server.wait_for_line("node 3 has exited");
    assert!(line.ends_with("is not started again"), "{line}");
    assert_eq!(server.terminate(), Some(0));

    // It also does not start when no other node is running.
    fs::rename(dir.join("concord-data/3"), dir.join("3")).expect("a directory");
    assert_exits_with(
        start_expecting_exit(&dir, port, 3, &[1, 2, 3]),
        &["was removed", "Clients connect to 127.0.0.1:"],
    );
}
