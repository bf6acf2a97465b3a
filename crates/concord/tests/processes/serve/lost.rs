//! Members that have lost their disks, and clusters that have lost a majority.

use std::fs;
use std::path::Path;

use super::{Client, Served, ctl, free_ports};
use crate::common::folder;

/// The options of one of three members. Its data directory is named after its ID.
fn member(port: u16, node: u16) -> Vec<String> {
    listed(port, node, &[1, 2, 3])
}

/// The same with another list of members.
pub(super) fn listed(port: u16, node: u16, list: &[u16]) -> Vec<String> {
    let mut options = vec!["--node".to_owned(), node.to_string()];
    options.extend(["--data".to_owned(), node.to_string()]);
    for id in list {
        let address = format!("{id}=127.0.0.1:{}", port + id - 1);
        options.extend(["--member".to_owned(), address]);
    }
    options
}

pub(super) fn start(folder: &Path, port: u16, node: u16) -> Served {
    let options = member(port, node);
    let options: Vec<&str> = options.iter().map(String::as_str).collect();
    let served = Served::start(folder, &options);
    served.line("connect with");
    served
}

/// Asks until there is a leader.
pub(super) fn ask(port: u16, words: &[&str]) -> Vec<String> {
    for _ in 0..300 {
        let reply = Client::connect(port).and_then(|mut client| client.call_lines(words));
        match reply {
            Some(lines) if !lines[0].starts_with("-CLUSTERDOWN") => return lines,
            _ => std::thread::sleep(std::time::Duration::from_millis(50)),
        }
    }
    panic!("no leader for {words:?}")
}

/// The arguments of the printed commands.
fn commands(text: &str) -> Vec<Vec<String>> {
    // The advice names the binary that printed it.
    let name = Path::new(super::SERVER).file_stem().expect("a binary").display();
    let prefix = format!("  {name} ");
    let lines = text.lines().filter_map(|line| line.strip_prefix(&prefix));
    lines.map(|line| line.split(' ').map(str::to_owned).collect()).collect()
}

#[test]
fn a_node_that_lost_its_folder_is_refused_and_the_printed_commands_replace_it() {
    let here = folder("serve-lost");
    let port = free_ports();
    let mut nodes: Vec<Served> = (1..=3).map(|node| start(&here, port, node)).collect();
    assert_eq!(ask(port, &["SET", "colour", "blue"]), ["+OK"]);
    // A node that still has its data directory rejoins.
    assert_eq!(nodes[2].terminate(), Some(0));
    nodes[2] = start(&here, port, 3);
    assert_eq!(ask(port + 2, &["GET", "colour"]), ["$4", "blue"]);

    assert_eq!(nodes[2].terminate(), Some(0));
    fs::remove_dir_all(here.join("3")).expect("a folder");
    let options = member(port, 3);
    let options = options.iter().map(String::as_str);
    let options: Vec<&str> = ["serve"].into_iter().chain(options).collect();
    let refused = super::server(&here, &options);
    assert_eq!(refused.code, 2, "{refused:?}");
    let reason = "with another folder: its disk was lost or replaced";
    assert!(refused.err.contains(reason), "{refused:?}");

    let commands = commands(&refused.err);
    let [remove, join] = &commands[..] else {
        panic!("two commands: {refused:?}");
    };
    let remove: Vec<&str> = remove.iter().map(String::as_str).collect();
    assert_eq!(super::server(&here, &remove).code, 0);
    let join: Vec<&str> = join.iter().map(String::as_str).skip(1).collect();
    let joined = Served::start(&here, &join);
    // The number of the lost node is not given again.
    joined.line("node 4 is a member");
    assert_eq!(ask(port + 2, &["GET", "colour"]), ["$4", "blue"]);
    let (text, code) = ctl(port, &["status"]);
    assert!(code == 0 && text.lines().count() == 4, "{text}");
}

#[test]
fn a_local_cluster_goes_on_without_a_node_that_lost_its_folder() {
    let here = folder("serve-local-lost");
    let port = free_ports();
    let number = port.to_string();
    let start = || Served::start(&here, &["--local", "3", "--port", &number]);
    let mut served = start();
    served.line("stop all");
    assert_eq!(ask(port, &["SET", "colour", "blue"]), ["+OK"]);
    caught_up(port);
    assert_eq!(served.terminate(), Some(0));
    fs::remove_dir_all(here.join("concord-data/3")).expect("a folder");

    let served = start();
    let line = served.line("node 3 has exited");
    assert!(line.ends_with("is not started again"), "{line}");
    assert_eq!(ask(port, &["GET", "colour"]), ["$4", "blue"]);
}

/// Waits until each of the three members has applied the whole log.
pub(super) fn caught_up(port: u16) {
    for _ in 0..300 {
        let (text, _) = ctl(port, &["status", "--json"]);
        let applied = text.lines().map(|line| {
            let node: serde_json::Value = serde_json::from_str(line).expect("an object");
            node["applied"].as_u64()
        });
        let applied: Vec<Option<u64>> = applied.collect();
        if applied.len() == 3 && applied.iter().all(|it| it.is_some() && *it == applied[0]) {
            return;
        }
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
    panic!("a member lags behind");
}

#[test]
fn a_survivor_goes_on_alone_with_all_that_it_had() {
    let here = folder("serve-rescue");
    let port = free_ports();
    let mut nodes: Vec<Served> = (1..=3).map(|node| start(&here, port, node)).collect();
    let elements: Vec<String> = (0..40).map(|element| format!("e{element}")).collect();
    for element in &elements {
        let reply = ask(port + 1, &["RPUSH", "list", element]);
        assert!(reply[0].starts_with(':'), "{reply:?}");
    }
    caught_up(port);
    let running = super::server(&here, &["ctl", "rescue", "1"]);
    assert!(running.code == 2 && running.err.contains("another process"));
    // Two of three are gone for good.
    nodes.truncate(1);
    nodes.clear();

    let asked = super::server(&here, &["ctl", "rescue", "1"]);
    assert_eq!(asked.code, 2, "{asked:?}");
    assert!(asked.out.contains("are lost") && asked.err.contains("--accept-loss"));
    assert!(!here.join("1-before-rescue").exists());
    let done = super::server(&here, &["ctl", "rescue", "1", "--accept-loss"]);
    assert_eq!(done.code, 0, "{done:?}");
    let copied = super::server(&here, &["ctl", "rescue", "1-before-rescue"]);
    assert_eq!(copied.out, asked.out, "the folder as it was");

    let _one = start(&here, port, 1);
    let list = ask(port, &["LRANGE", "list", "0", "-1"]);
    let list: Vec<&String> = list.iter().skip(2).step_by(2).collect();
    assert_eq!(list, elements.iter().collect::<Vec<_>>());
    assert_eq!(ask(port, &["RPUSH", "list", "more"]), [":41"]);
    // A lost member comes back with its disk.
    let options = member(port, 2);
    let options = options.iter().map(String::as_str);
    let options: Vec<&str> = ["serve"].into_iter().chain(options).collect();
    let refused = super::server(&here, &options);
    assert!(refused.code == 2 && refused.err.contains("given up"), "{refused:?}");

    let (contact, own) = (format!("127.0.0.1:{port}"), (port + 1).to_string());
    let join = ["--join", &contact, "--port", &own, "--data", "new"];
    let joined = Served::start(&here, &join);
    joined.line("node 4 is a member");
    assert_eq!(ask(port + 1, &["LLEN", "list"]), [":41"]);
}
