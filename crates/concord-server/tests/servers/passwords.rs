//! The password: only nodes that know it become members, and it can be changed without downtime.

use std::fs;
use std::path::PathBuf;

use crate::harness::{
    Node, Outcome, Server, Site, TLS_OPTIONS, Writers, call_as, ctl, ctl_until, files, free_ports,
    log_in, reserve_port, run_server, wait_for, write_certificates,
};

const OLD: &str = "old-sesame";
const NEW: &str = "new-sesame";
const WITH_OLD: &[&str] = &["--password-file", "old"];
const WITH_NEW: &[&str] = &["--password-file", "new"];
const WITH_BOTH: &[&str] = &["--password-file", "new", "--previous-password-file", "old"];

/// A site with the files `old` and `new`, which hold the passwords.
fn site() -> Site {
    let site = Site::new();
    for (file, password) in [("old", OLD), ("new", NEW)] {
        fs::write(site.path().join(file), password).expect("a file");
    }
    site
}

fn path(site: &Site, file: &str) -> String {
    site.path().join(file).display().to_string()
}

/// Starts a node that lists the site's three ports as the initial members.
fn by_name(site: &Site, port: u16, options: &[&str]) -> Node {
    let list = site.ports.map(|port| format!("127.0.0.1:{port}")).join(",");
    let own = [
        format!("--initial-members={list}"),
        format!("--advertise=127.0.0.1:{port}"),
        format!("--metrics-port={}", port + 2),
        format!("--data={port}"),
    ];
    let own = own.each_ref().map(String::as_str);
    site.serve(&port.to_string(), port, &[&own, options].concat(), &[])
}

/// Waits until `ctl status` succeeds, and returns the number of members.
fn await_health(site: &Site, options: &[&str]) -> usize {
    let status = ctl_until(0, site.ports[0], &[&["status", "--json"], options].concat());
    status.lines().count()
}

/// The file `member` of each member, in which it records the nodes that it has met.
fn bootstrap_states(site: &Site) -> [String; 3] {
    let read = |port| fs::read_to_string(site.path().join(format!("{port}/member")));
    site.ports.map(|port| read(port).expect("a file"))
}

/// Starts a cluster with the old password, and a node that has its addresses and the `outsider`
/// options. All nodes also get the `shared` options.
fn assert_outsider_stays_out(site: &Site, shared: &[&str], outsider: &[&str], for_ctl: &[&str]) {
    let members = site.ports.map(|port| by_name(site, port, &[WITH_OLD, shared].concat()));
    let old = path(site, "old");
    let for_ctl = [&["--password-file", &old], for_ctl].concat();
    assert_eq!(await_health(site, &for_ctl), 3);
    members.iter().for_each(|it| it.wait("would found a second cluster", Node::log));
    let before = bootstrap_states(site);

    let port = reserve_port();
    let mut outsider = by_name(site, port, &[outsider, shared].concat());
    for node in members.iter().chain([&outsider]) {
        node.wait("another secret", Node::log);
        node.wait("check --password-file", Node::log);
    }

    // It has no ID and no data, and therefore serves no client.
    assert!(outsider.is_running() && outsider.request("GET card").is_empty());
    assert!(outsider.probe("/ready").contains(" 503 "));
    let stored = files(&site.path().join(port.to_string()));
    let is_from_start = |file: &PathBuf| file.ends_with("lock") || file.ends_with("member");
    assert!(stored.keys().all(is_from_start), "{:?}", stored.keys());

    assert_eq!(await_health(site, &for_ctl), 3);
    assert_eq!(bootstrap_states(site), before);
    for node in members.iter().chain([&outsider]) {
        let output = node.log() + &node.probe("/metrics");
        assert!(!output.contains("sesame"), "{output}");
    }

    // Only the password has kept it out, and the cluster has not allocated an ID for it.
    drop(outsider);
    by_name(site, port, &[WITH_OLD, shared].concat()).wait("node 4 is a member", Node::log);
}

#[test]
fn node_without_password_cannot_join_by_name() {
    assert_outsider_stays_out(&site(), &[], &["--open"], &[]);
}

#[test]
fn node_with_wrong_password_cannot_join_by_name() {
    assert_outsider_stays_out(&site(), &[], WITH_NEW, &[]);
}

#[test]
fn certificate_of_same_authority_does_not_replace_password() {
    let site = site();
    write_certificates(site.path(), &["127.0.0.1".into()]);
    assert_outsider_stays_out(&site, &TLS_OPTIONS, WITH_NEW, &["--tls-ca", &path(&site, "ca.crt")]);
}

#[test]
fn join_with_wrong_password_exits_and_changes_nothing() {
    let site = site();
    let contact = site.single(WITH_OLD);
    assert_eq!(call_as(site.ports[0], OLD, &["SET", "card", "4111"]), ["+OK"]);

    let join = format!("--join=127.0.0.1:{}", site.ports[0]);
    let own = ["--data=2", &format!("--port={}", site.ports[1]), &join];
    let output = run_server(site.path(), &[&["serve"], &own[..], WITH_NEW].concat());
    assert!(output.code == 2 && output.err.contains("has another password"), "{output:?}");
    assert!(!site.data(2).exists());
    contact.wait("sent a wrong password", Node::log);
    assert!(!contact.log().contains("sesame"));

    // Neither the steps of a join nor the relay of `ctl` work without the password.
    for command in
        ["JOIN 127.0.0.1:1 127.0.0.1:2", "LEARN 2", "VOTE 2", "RELAY 1 INFO", "ADDRESSES"]
    {
        let reply = contact.request(&format!("CLUSTER {command}"));
        assert!(reply.starts_with("-NOAUTH"), "{command}: {reply}");
    }

    // No ID was allocated. The contact accepts the previous password of the joining node.
    let two = site.serve("2", site.ports[1], &[&own, WITH_BOTH].concat(), &[]);
    two.wait("node 2 is a member", Node::log);
    assert_eq!(call_as(site.ports[1], NEW, &["GET", "card"]), ["$4", "4111"]);
}

#[test]
fn member_with_wrong_password_is_cut_off_until_corrected() {
    let site = site();
    let start = |node, options| site.member(node, site.ports, options);
    let [one, _two, mut three] = [1, 2, 3].map(|node| start(node, WITH_OLD));
    let old = path(&site, "old");
    await_health(&site, &["--password-file", &old]);
    assert_eq!(three.terminate(), Some(0));
    assert_eq!(call_as(site.ports[0], OLD, &["SET", "card", "4111"]), ["+OK"]);

    three = start(3, WITH_NEW);
    [&one, &three].iter().for_each(|node| node.wait("another secret", Node::log));
    let mut client = wait_for("a client", || log_in(site.ports[2], NEW));
    for command in [&["GET", "card"][..], &["SET", "card", "0"], &["CLUSTER", "RELAY", "1", "INFO"]]
    {
        let reply = client.call_lines(command).expect("a reply");
        assert!(reply[0].starts_with('-'), "{command:?}: {reply:?}");
    }
    let Outcome(code, text) = ctl(site.ports[0], &["status", "--password-file", &old]);
    assert!(code == 1 && text.contains("WRONGPASS"), "{text}");

    // The rejection has left no verdict.
    assert_eq!(three.terminate(), Some(0));
    let _three = start(3, WITH_OLD);
    await_health(&site, &["--password-file", &old]);
    assert_eq!(call_as(site.ports[2], OLD, &["GET", "card"]), ["$4", "4111"]);
}

#[test]
fn local_cluster_takes_passwords_from_configuration_file() {
    let site = site();
    let port = free_ports();
    let options = "local = 2\npassword-file = \"new\"\nprevious-password-file = \"old\"\n";
    fs::write(site.path().join("node.toml"), options).expect("a file");
    let mut server = Server::start(site.path(), &["--config=node.toml", &format!("--port={port}")]);
    server.wait_for_line("connect to any of them");
    assert_eq!(call_as(port, OLD, &["SET", "card", "4111"]), ["+OK"]);
    assert_eq!(call_as(port + 1, NEW, &["GET", "card"]), ["$4", "4111"]);

    let list = format!("--initial-members=127.0.0.1:{port},127.0.0.1:{}", port + 1);
    let own = format!("--advertise=127.0.0.1:{}", site.ports[0]);
    let outsider = site.serve("outsider", site.ports[0], &[&list, &own, "--data=outsider"], &[]);
    outsider.wait("another secret", Node::log);
    assert_eq!(server.terminate(), Some(0));
}

#[test]
fn previous_password_requires_current_one() {
    let output = run_server(site().path(), &["serve", "--previous-password-file", "old"]);
    assert!(output.code == 2 && output.err.contains("--password-file"), "{output:?}");
}

/// Follows "Changing the password" in the operator guide.
fn change_password(site: &Site, start: impl Fn(usize, &[&str]) -> Node) {
    let mut nodes = [0, 1, 2].map(|node| start(node, WITH_OLD));
    let writers = Writers::new(site.ports, OLD);
    await_health(site, &["--password-file", &path(site, "old")]);

    let mut round = |options: &[&str], file_for_ctl: &str| {
        for (index, node) in nodes.iter_mut().enumerate() {
            assert_eq!(node.terminate(), Some(0));
            assert!(!node.log().contains("another secret"));
            *node = start(index, options);
            await_health(site, &["--password-file", &path(site, file_for_ctl)]);
            writers.await_writes(30);
        }
    };
    writers.during(|| {
        round(WITH_BOTH, "old");
        writers.switch_to(NEW);
        writers.await_writes(30);
        round(WITH_NEW, "new");
    });

    assert_eq!(writers.errors(), [""; 0]);
    writers.assert_stored(&writers.acknowledged());
    for node in &nodes {
        assert!(node.request(&format!("AUTH {OLD}")).starts_with("-WRONGPASS"));
        assert!(!node.log().contains("another secret"));
    }
    by_name(site, reserve_port(), WITH_OLD).wait("another secret", Node::log);
}

#[test]
fn password_changes_under_load_with_node_ids() {
    let site = site();
    change_password(&site, |node, options| site.member(node + 1, site.ports, options));
}

#[test]
fn password_changes_under_load_by_name() {
    let site = site();
    change_password(&site, |node, options| by_name(&site, site.ports[node], options));
}

#[test]
fn open_cluster_gets_first_password_after_stop() {
    let site = site();
    let start = |options| [1, 2, 3].map(|node| site.member(node, site.ports, options));
    let mut nodes = start(&[]);
    await_health(&site, &[]);
    // Clients can get the password first, if they send it with the user's name.
    assert_eq!(call_as(site.ports[0], NEW, &["SET", "card", "4111"]), ["+OK"]);

    nodes.iter_mut().for_each(|node| assert_eq!(node.terminate(), Some(0)));
    let nodes = start(WITH_NEW);
    await_health(&site, &["--password-file", &path(&site, "new")]);
    assert_eq!(call_as(site.ports[1], NEW, &["GET", "card"]), ["$4", "4111"]);
    assert!(nodes[1].request("GET card").starts_with("-NOAUTH"));
}
