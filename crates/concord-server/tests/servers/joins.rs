//! `serve --join` with a contact that fails, and on the wrong data directory.

use std::fs;
use std::net::TcpListener;

use crate::harness::{Node, Outcome, Site, ctl_until, files, run, wait_for, wait_for_reply};

fn options(site: &Site, node: usize, contact: u16) -> [String; 3] {
    [
        format!("--data={}", site.data(node).display()),
        format!("--port={}", site.ports[node - 1]),
        format!("--join=127.0.0.1:{contact}"),
    ]
}

fn join(site: &Site, node: usize, contact: u16) -> Node {
    let options = options(site, node, contact);
    let options = options.each_ref().map(String::as_str);
    site.serve(&node.to_string(), site.ports[node - 1], &options, &[])
}

/// Runs a join that must exit.
fn fail_to_join(site: &Site, node: usize, contact: u16) -> Outcome {
    let [data, port, contact] = options(site, node, contact);
    run(&["serve", &data, &port, &contact])
}

/// Lets node 3 obtain its ID from node 1, and exit before it becomes a learner.
fn interrupt_join(site: &Site) {
    let _taken = TcpListener::bind(("127.0.0.1", site.ports[2])).expect("a reserved port");
    fail_to_join(site, 3, site.ports[0]).expect(2, &[]);
    assert!(site.data(3).join("node.toml").exists());
}

fn with_cluster_id(node: Node) -> Node {
    wait_for("an ID", || (node.request("CLUSTER ID").len() == 16).then_some(()));
    node
}

/// Starts node 1, and lets node 2 join it.
fn pair(site: &Site) -> [Node; 2] {
    let one = with_cluster_id(site.single(&[]));
    let two = join(site, 2, site.ports[0]);
    two.wait("is a member", Node::log);
    [one, with_cluster_id(two)]
}

#[test]
fn join_waits_for_contact() {
    let site = Site::new();
    let two = join(&site, 2, site.ports[0]);
    two.wait("refused", Node::log);
    assert!(two.log().contains("waits for its contact"));

    let _one = site.single(&[]);
    two.wait("is a member", Node::log);
}

/// The recovery advice of earlier releases printed this option, and a joined node keeps its command.
#[test]
fn join_accepts_address_option() {
    let site = Site::new();
    let _one = site.single(&[]);
    let [data, _, contact] = options(&site, 2, site.ports[0]);
    let address = format!("--address=127.0.0.1:{}", site.ports[1]);

    let two = site.serve("2", site.ports[1], &[&data, &address, &contact], &[]);
    two.wait("is a member", Node::log);
    two.wait("PONG", |node| node.request("PING"));
}

#[test]
fn join_without_password_exits() {
    let site = Site::new();
    fs::write(site.path().join("secret"), "sesame").expect("a file");
    let _one = site.single(&["--password-file", "secret"]);
    fail_to_join(&site, 2, site.ports[0]).expect(2, &["--password-file"]);
    assert!(!site.data(2).exists());
}

#[test]
fn voter_finishes_join_without_contact() {
    let site = Site::new();
    let [one, _two] = pair(&site);
    interrupt_join(&site);
    let file = site.data(3).join("node.toml");
    let unfinished = fs::read(&file).expect("a file");
    join(&site, 3, site.ports[0]).wait("is a member", Node::log);

    // The contact fails before its last reply.
    drop(one);
    fs::write(&file, unfinished).expect("a file");
    let three = join(&site, 3, site.ports[0]);
    wait_for_reply(site.ports[1], "SET key value", "+OK");
    three.wait("joined = true", |_| fs::read_to_string(&file).expect("a file"));
}

#[test]
fn other_cluster_at_contact_address_is_ignored() {
    let site = Site::new();
    let [one, two] = pair(&site);
    interrupt_join(&site);
    ctl_until(0, site.ports[1], &["remove", "1"]);
    drop((one, two));

    // The other cluster uses a different peer port, so that only the join request can reach it.
    let address = format!("--listen=127.0.0.1:{}@{}", site.ports[0], site.ports[0] + 1);
    let other =
        with_cluster_id(site.serve("other", site.ports[0], &["--data=other", &address], &[]));
    let [two, three] = [2, 3].map(|node| join(&site, node, site.ports[0]));
    wait_for("the join", || {
        let log = three.log();
        assert!(
            !log.contains("has not joined:") && other.request("INFO").contains("raft_learners:\r")
        );
        log.contains("is a member").then_some(())
    });
    two.wait("raft_members:2,3\r", |node| node.request("INFO"));
}

#[test]
fn join_leaves_foreign_directory_unchanged() {
    let [site, other] = [Site::new(), Site::new()];
    let contact = other.single(&[]);
    let nodes = pair(&site);
    interrupt_join(&site);
    drop(nodes);
    let contact = with_cluster_id(contact);

    // An initial member, a node that has joined, and one that has only an ID.
    for node in 1..=3 {
        let before = files(&site.data(node));
        fail_to_join(&site, node, other.ports[0]).expect(2, &["nothing was changed"]);
        assert!(files(&site.data(node)) == before, "node {node}");
    }
    assert_eq!(contact.request("CLUSTER JOIN 0.0.0.0:0 0.0.0.0:0"), ":2", "no ID was allocated");
}
