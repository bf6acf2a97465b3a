//! Cluster identity conflicts: edited member lists, old data directories, removed members, and two
//! forced recoveries.

use std::fs;
use std::path::Path;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::lost::{ask, caught_up, listed, start};
use super::{Client, PATIENCE, Served, ctl, free_ports};
use crate::common::{Ran, folder};

/// A node that is expected to end by itself, with everything that it says.
fn expected_to_end(here: &Path, port: u16, node: u16, list: &[u16]) -> JoinHandle<Ran> {
    let (here, options) = (here.to_owned(), listed(port, node, list));
    thread::spawn(move || {
        let options = options.iter().map(String::as_str);
        let options: Vec<&str> = ["serve"].into_iter().chain(options).collect();
        super::server(&here, &options)
    })
}

fn assert_ended(node: JoinHandle<Ran>, words: &[&str]) {
    let ran = node.join().expect("an end");
    assert_eq!(ran.code, 2, "{ran:?}");
    for word in words {
        assert!(ran.err.contains(word), "{word}: {}", ran.err);
    }
}

fn copy(source: &Path, target: &Path) {
    fs::create_dir(target).expect("a new folder");
    for entry in fs::read_dir(source).expect("a folder") {
        let entry = entry.expect("a file");
        fs::copy(entry.path(), target.join(entry.file_name())).expect("a copy");
    }
}

/// Asks until the reply has this text.
fn hear(port: u16, text: &str) {
    let begin = Instant::now();
    loop {
        let reply =
            Client::connect(port).and_then(|mut client| client.call_lines(&["GET", "paid"]));
        if reply.is_some_and(|reply| reply[0].contains(text)) {
            return;
        }
        assert!(begin.elapsed() < PATIENCE, "no reply has {text:?}");
        thread::sleep(Duration::from_millis(20));
    }
}

/// Writes until it is acknowledged.
fn pay(port: u16, value: &str) {
    while ask(port, &["SET", "paid", value]) != ["+OK"] {}
}

fn stop(nodes: Vec<Served>) {
    for mut node in nodes {
        assert_eq!(node.terminate(), Some(0));
    }
}

#[test]
fn a_name_without_an_address_keeps_no_other_member_from_starting() {
    let here = folder("serve-no-name");
    let port = free_ports();
    let nodes: Vec<Served> = (1..=3).map(|node| start(&here, port, node)).collect();
    pay(port, "yes");
    caught_up(port);
    stop(nodes);
    // No name is that long, so nobody is asked for it.
    let absent = format!("3={}:{}", "x".repeat(70), port + 2);
    let start = |node: u16| {
        let mut options = listed(port, node, &[1, 2]);
        options.extend(["--member".to_owned(), absent.clone()]);
        let options: Vec<&str> = options.iter().map(String::as_str).collect();
        Served::start(&here, &options)
    };
    let _nodes = [start(1), start(2)];
    assert_eq!(ask(port, &["GET", "paid"]), ["$3", "yes"]);
}

#[test]
fn a_member_that_moved_is_found_by_the_others() {
    let here = folder("serve-moved");
    let port = free_ports();
    let mut nodes: Vec<Served> = (1..=3).map(|node| start(&here, port, node)).collect();
    pay(port, "no");
    assert_eq!(nodes.pop().expect("node 3").terminate(), Some(0));
    // Its list alone has the new address.
    let mut options = listed(port, 3, &[1, 2]);
    options.extend(["--member".to_owned(), format!("3=127.0.0.1:{}", port + 4)]);
    let options: Vec<&str> = options.iter().map(String::as_str).collect();
    nodes.push(Served::start(&here, &options));
    pay(port + 4, "yes");
    let begin = Instant::now();
    while ctl(port, &["status"]).1 != 0 {
        assert!(begin.elapsed() < PATIENCE, "{}", ctl(port, &["status"]).0);
    }
    // The others need it now.
    drop(nodes.remove(0));
    assert_eq!(ask(port + 4, &["GET", "paid"]), ["$3", "yes"]);
}

#[test]
fn an_edited_list_of_members_founds_no_second_cluster() {
    let here = folder("serve-edited");
    let port = free_ports();
    let nodes: Vec<Served> = (1..=3).map(|node| start(&here, port, node)).collect();
    pay(port, "yes");
    caught_up(port);
    stop(nodes);

    // Two machines are replaced, and the list is edited on all.
    let edited = [1, 4, 5];
    let new = [4, 5].map(|node| expected_to_end(&here, port, node, &edited));
    hear(
        port + 3,
        "-CLUSTERDOWN This node takes no commands before it has met the others once. It waits for: 1",
    );
    let options = listed(port, 1, &edited);
    let options: Vec<&str> = options.iter().map(String::as_str).collect();
    let _one = Served::start(&here, &options);
    for node in new {
        assert_ended(node, &["belongs to a cluster already", "--join", " remove ", "ctl rescue"]);
    }
    // The old members are still members.
    let _two = start(&here, port, 2);
    assert_eq!(ask(port, &["GET", "paid"]), ["$3", "yes"]);
}

#[test]
fn a_machine_that_was_rolled_back_is_refused_and_nothing_is_lost() {
    let here = folder("serve-rolled-back");
    let port = free_ports();
    let mut nodes: Vec<Served> = (1..=3).map(|node| start(&here, port, node)).collect();
    pay(port, "no");
    assert_eq!(nodes[2].terminate(), Some(0));
    copy(&here.join("3"), &here.join("copy"));
    nodes[2] = start(&here, port, 3);
    drop(nodes.remove(1));
    // Nodes 1 and 3 have it.
    pay(port, "yes");
    drop(nodes.pop());
    fs::remove_dir_all(here.join("3")).expect("a folder");
    fs::rename(here.join("copy"), here.join("3")).expect("a copy");
    assert_ended(expected_to_end(&here, port, 3, &[1, 2, 3]), &["with later records", " remove 3"]);
    let _two = start(&here, port, 2);
    assert_eq!(ask(port, &["GET", "paid"]), ["$3", "yes"]);
}

#[test]
fn an_old_member_that_is_switched_on_is_rejected_and_nobody_exits() {
    let here = folder("serve-old-member");
    let port = free_ports();
    let first_try: Vec<Served> = (1..=3).map(|node| start(&here, port, node)).collect();
    pay(port, "no");
    caught_up(port);
    stop(first_try);
    fs::rename(here.join("3"), here.join("old")).expect("a folder");
    (1..=2).for_each(|node| fs::remove_dir_all(here.join(node.to_string())).expect("a folder"));

    let mut nodes: Vec<Served> = (1..=3).map(|node| start(&here, port, node)).collect();
    pay(port, "yes");
    caught_up(port);
    drop(nodes.pop());
    fs::remove_dir_all(here.join("3")).expect("a folder");
    fs::rename(here.join("old"), here.join("3")).expect("a folder");
    nodes.push(start(&here, port, 3));
    hear(port + 2, "-CLUSTERDOWN");
    for node in &mut nodes {
        assert!(node.process.try_wait().expect("a state").is_none(), "a node has exited");
    }
    assert_eq!(ask(port + 1, &["GET", "paid"]), ["$3", "yes"]);
}

#[test]
fn of_two_rescued_survivors_the_later_one_ends_before_it_takes_a_client() {
    let here = folder("serve-two-rescues");
    let port = free_ports();
    let nodes: Vec<Served> = (1..=3).map(|node| start(&here, port, node)).collect();
    pay(port, "yes");
    caught_up(port);
    stop(nodes);
    for node in ["1", "2"] {
        assert_eq!(super::server(&here, &["ctl", "rescue", node, "--accept-loss"]).code, 0);
    }
    let mut one = start(&here, port, 1);
    pay(port, "twice");
    let second = || expected_to_end(&here, port, 2, &[1, 2, 3]);
    assert_ended(second(), &["which goes on too", "Choose", "to keep the data of node 1"]);
    assert_eq!(ask(port, &["GET", "paid"]), ["$5", "twice"]);

    // Both take clients while they cannot reach each other.
    assert_eq!(one.terminate(), Some(0));
    let mut two = start(&here, port, 2);
    pay(port + 1, "never");
    let first = expected_to_end(&here, port, 1, &[1, 2, 3]);
    assert_ended(first, &["node 1 was rescued to go on without node 2", "Choose"]);
    assert_eq!(two.process.wait().expect("an end").code(), Some(2));
}

#[test]
fn a_removed_node_ends_and_stays_away() {
    let here = folder("serve-removed");
    let port = free_ports();
    let number = port.to_string();
    let start = || Served::start(&here, &["--local", "3", "--port", &number]);
    let mut served = start();
    served.line("stop all");
    pay(port, "yes");
    let (text, code) = ctl(port, &["remove", "3"]);
    assert_eq!(code, 0, "{text}");
    let line = served.line("node 3 has exited");
    assert!(line.ends_with("is not started again"), "{line}");
    assert_eq!(served.terminate(), Some(0));

    // It stays away without a word from the others, too.
    fs::rename(here.join("concord-data/3"), here.join("3")).expect("a folder");
    assert_ended(
        expected_to_end(&here, port, 3, &[1, 2, 3]),
        &["was removed", "Clients connect to 127.0.0.1:"],
    );
}
