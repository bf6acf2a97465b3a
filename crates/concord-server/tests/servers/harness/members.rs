//! A cluster of three members on consecutive ports.

use std::path::Path;

use super::{Outcome, Server, ctl};

/// The options of one of three members. Its data directory is named after its ID.
pub(crate) fn member(port: u16, node: u16) -> Vec<String> {
    member_options(port, node, &[1, 2, 3])
}

/// The options of a node with this member list.
pub(crate) fn member_options(port: u16, node: u16, list: &[u16]) -> Vec<String> {
    let mut options = vec!["--node".to_owned(), node.to_string()];
    options.extend(["--data".to_owned(), node.to_string()]);
    for id in list {
        let address = format!("{id}=127.0.0.1:{}", port + id - 1);
        options.extend(["--member".to_owned(), address]);
    }
    options
}

pub(crate) fn start(dir: &Path, port: u16, node: u16) -> Server {
    let options = member(port, node);
    let options: Vec<&str> = options.iter().map(String::as_str).collect();
    let server = Server::start(dir, &options);
    server.wait_for_line("connect with");
    server
}

/// Waits until each of the three members has applied the whole log.
pub(crate) fn wait_for_catch_up(port: u16) {
    for _ in 0..300 {
        let Outcome(_, text) = ctl(port, &["status", "--json"]);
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
