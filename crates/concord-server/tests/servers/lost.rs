//! Recovery from a lost data directory, and forced recovery after quorum loss.

use std::fs;
use std::path::Path;

use crate::harness::{
    Outcome, SERVER, Server, call, ctl, free_ports, member, run_server, start, temp_dir,
    wait_for_catch_up,
};

/// The arguments of each command that an error message suggests.
fn commands(text: &str) -> Vec<Vec<String>> {
    // The advice names the binary that printed it.
    let name = Path::new(SERVER).file_stem().expect("a binary").display();
    let prefix = format!("  {name} ");
    let lines = text.lines().filter_map(|line| line.strip_prefix(&prefix));
    lines.map(|line| line.split(' ').map(str::to_owned).collect()).collect()
}

#[test]
fn wiped_node_is_rejected_and_can_be_replaced() {
    let dir = temp_dir("serve-lost");
    let port = free_ports();
    let mut nodes: Vec<Server> = (1..=3).map(|node| start(&dir, port, node)).collect();
    assert_eq!(call(port, &["SET", "colour", "blue"]), ["+OK"]);

    // A node that still has its data directory rejoins.
    assert_eq!(nodes[2].terminate(), Some(0));
    nodes[2] = start(&dir, port, 3);
    assert_eq!(call(port + 2, &["GET", "colour"]), ["$4", "blue"]);

    assert_eq!(nodes[2].terminate(), Some(0));
    fs::remove_dir_all(dir.join("3")).expect("a directory");
    let options = member(port, 3);
    let options = options.iter().map(String::as_str);
    let options: Vec<&str> = ["serve"].into_iter().chain(options).collect();
    let rejected = run_server(&dir, &options);
    assert_eq!(rejected.code, 2, "{rejected:?}");
    let reason = "with another data directory: its disk was lost or replaced";
    assert!(rejected.err.contains(reason), "{rejected:?}");

    let commands = commands(&rejected.err);
    let [remove, join] = &commands[..] else {
        panic!("two commands: {rejected:?}");
    };
    let remove: Vec<&str> = remove.iter().map(String::as_str).collect();
    assert_eq!(run_server(&dir, &remove).code, 0);
    let join: Vec<&str> = join.iter().map(String::as_str).skip(1).collect();
    let joined = Server::start(&dir, &join);
    // The ID of the lost node is not reused.
    joined.wait_for_line("node 4 is a member");
    assert_eq!(call(port + 2, &["GET", "colour"]), ["$4", "blue"]);
    let Outcome(code, text) = ctl(port, &["status"]);
    let nodes: Vec<u32> =
        text.lines().filter_map(|row| row.split(' ').next()?.parse().ok()).collect();
    assert_eq!((code, nodes), (0, vec![1, 2, 4]), "{text}");
}

#[test]
fn local_cluster_continues_without_wiped_node() {
    let dir = temp_dir("serve-local-lost");
    let port = free_ports();
    let number = port.to_string();
    let start = || Server::start(&dir, &["--local", "3", "--port", &number]);
    let mut server = start();
    server.wait_for_line("stop all");
    assert_eq!(call(port, &["SET", "colour", "blue"]), ["+OK"]);
    wait_for_catch_up(port);
    assert_eq!(server.terminate(), Some(0));
    fs::remove_dir_all(dir.join("concord-data/3")).expect("a directory");

    let server = start();
    let line = server.wait_for_line("node 3 has exited");
    assert!(line.ends_with("is not started again"), "{line}");
    assert_eq!(call(port, &["GET", "colour"]), ["$4", "blue"]);
}

#[test]
fn forced_recovery_keeps_data_of_survivor() {
    let dir = temp_dir("serve-rescue");
    let port = free_ports();
    let mut nodes: Vec<Server> = (1..=3).map(|node| start(&dir, port, node)).collect();
    let elements: Vec<String> = (0..40).map(|element| format!("e{element}")).collect();
    for element in &elements {
        let reply = call(port + 1, &["RPUSH", "list", element]);
        assert!(reply[0].starts_with(':'), "{reply:?}");
    }
    wait_for_catch_up(port);
    let running = run_server(&dir, &["ctl", "rescue", "1"]);
    assert!(running.code == 2 && running.err.contains("another process"));

    // Two of the three nodes are lost permanently.
    nodes.truncate(1);
    nodes.clear();

    let dry_run = run_server(&dir, &["ctl", "rescue", "1"]);
    assert_eq!(dry_run.code, 2, "{dry_run:?}");
    assert!(dry_run.out.contains("are lost") && dry_run.err.contains("--accept-loss"));
    assert!(!dir.join("1-before-rescue").exists());
    let done = run_server(&dir, &["ctl", "rescue", "1", "--accept-loss"]);
    assert_eq!(done.code, 0, "{done:?}");
    let copied = run_server(&dir, &["ctl", "rescue", "1-before-rescue"]);
    assert_eq!(copied.out, dry_run.out, "the copy has the original state");

    let _one = start(&dir, port, 1);
    let list = call(port, &["LRANGE", "list", "0", "-1"]);
    let list: Vec<&String> = list.iter().skip(2).step_by(2).collect();
    assert_eq!(list, elements.iter().collect::<Vec<_>>());
    assert_eq!(call(port, &["RPUSH", "list", "more"]), [":41"]);

    // A lost member returns with its data directory.
    let options = member(port, 2);
    let options = options.iter().map(String::as_str);
    let options: Vec<&str> = ["serve"].into_iter().chain(options).collect();
    let rejected = run_server(&dir, &options);
    assert!(rejected.code == 2 && rejected.err.contains("given up"), "{rejected:?}");

    let (contact, own) = (format!("127.0.0.1:{port}"), (port + 1).to_string());
    let join = ["--join", &contact, "--port", &own, "--data", "new"];
    let joined = Server::start(&dir, &join);
    joined.wait_for_line("node 4 is a member");
    assert_eq!(call(port + 1, &["LLEN", "list"]), [":41"]);
}
