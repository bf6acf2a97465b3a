//! Clusters that share a name, addresses or copied data directories, and `ctl` through one port.

use std::io::{self, BufRead};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::time::Duration;
use std::{fs, thread};

use crate::harness::{
    Node, Outcome, SERVER, Site, ctl, ctl_until, request, run, send, wait_for, wait_for_reply,
};

/// Starts all members, and waits for the cluster ID.
fn start_cluster(site: &Site, value: &str) -> ([Node; 3], String) {
    let nodes = [1, 2, 3].map(|node| site.member(node, site.ports, &[]));
    wait_for_reply(site.ports[0], &format!("SET site {value}"), "+OK");
    let ids = site.ports.map(|port| {
        wait_for("an ID", || Some(request(port, "CLUSTER ID")).filter(|id| id.len() == 16))
    });
    assert!(ids.iter().all(|id| *id == ids[0]), "{ids:?}");
    (nodes, ids[0].clone())
}

#[test]
fn stale_address_harms_neither_cluster() {
    let (own, other) = (Site::new(), Site::new());
    let ((nodes, id), (_others, _)) = (start_cluster(&own, "own"), start_cluster(&other, "other"));
    drop(nodes);

    let stale = [own.ports[0], own.ports[1], other.ports[2]];
    // Keep node 1 without a quorum until it has logged the cause.
    let mut one = own.member(1, stale, &[]);
    wait_for("a warning", || {
        assert!(one.is_running(), "{}", one.log());
        one.log().contains("it belongs to another cluster").then_some(())
    });

    let _two = own.member(2, stale, &[]);
    wait_for_reply(own.ports[0], "GET site", "own");
    // A slow node counts as unreachable at first. The attempts are few, so that a mutant fails
    // soon.
    let mut attempts = (0..20).map(|_| ctl(own.ports[0], &["status"]));
    let Outcome(code, text) =
        attempts.find(|it| it.1.contains("another cluster")).expect("a cause");
    assert!(code == 1 && text.contains("leads to another cluster"), "{text}");

    // An empty node with stale addresses waits, because the other cluster has a running node with
    // its ID.
    fs::remove_dir_all(own.data(3)).expect("a directory");
    let empty = own.member(3, [other.ports[0], other.ports[1], own.ports[2]], &[]);
    wait_for("a warning", || empty.log().contains("another process runs as node 3").then_some(()));
    drop(empty);

    let mut lost = own.member(3, own.ports, &[]);
    wait_for("an exit", || (!lost.is_running()).then_some(()));
    let output = lost.log();
    let commands: Vec<&str> =
        output.lines().filter_map(|line| line.strip_prefix("  concord-server ")).collect();
    assert!(commands.len() == 2 && output.contains("First check that"), "{output}");
    assert!(!output.contains("second cluster") && !output.contains("rescued"), "{output}");

    // The suggested commands must fail against the other cluster.
    for command in &commands {
        let mut args: Vec<&str> = command.split(' ').collect();
        let wrong = format!("127.0.0.1:{}", other.ports[0]);
        args[2] = &wrong;
        let Outcome(code, text) = run(&args);
        assert!(code == 2 && text.contains(&format!("is for cluster {id}")), "{command}: {text}");
    }
    assert_eq!(request(other.ports[0], "CLUSTER NODES").lines().count(), 3);
    let Outcome(code, text) = run(&commands[0].split(' ').collect::<Vec<_>>());
    assert!(code == 0 && text.contains("node 3 was removed"), "{text}");
}

#[test]
fn sole_initial_member_exits_after_disk_loss() {
    let site = Site::new();
    let first = site.single(&[]);
    wait_for_reply(site.ports[0], "SET site first", "+OK");

    let contact = format!("127.0.0.1:{}", site.ports[0]);
    let start = |node: usize, options: &[&str]| {
        let (name, port) = (node.to_string(), site.ports[node - 1]);
        site.serve(&name, port, &[&["--data", &name], options].concat(), &[])
    };
    let others = [2, 3].map(|node| {
        let joiner =
            start(node, &["--join", &contact, "--port", &site.ports[node - 1].to_string()]);
        joiner.wait("is a member", Node::log);
        wait_for("an ID", || (joiner.request("CLUSTER ID").len() == 16).then_some(()));
        joiner
    });

    let id = others[0].request("CLUSTER ID");
    first.wait(&format!("add --cluster-id {id}"), Node::log);
    ctl_until(0, site.ports[0], &["status"]);
    drop((first, others));
    fs::remove_dir_all(site.data(1)).expect("a directory");

    let serve = ["serve", "--data", site.data(1).to_str().expect("UTF-8")].map(String::from);
    let serve = |options: &[&str]| {
        let port = site.ports[0].to_string();
        Outcome::of(Command::new(SERVER).args(&serve).args(["--port", &port]).args(options))
    };
    serve(&["--cluster-id", &id]).expect(2, &["would found a cluster"]);

    let mut second = site.single(&[]);
    wait_for_reply(site.ports[0], "SET site second", "+OK");
    let _others = [2, 3].map(|node| start(node, &[]));
    wait_for("an exit", || (!second.is_running()).then_some(()));
    wait_for_reply(site.ports[1], "GET site", "first");
    let advice = ["its disk was lost", "second cluster", "backup --folder", "verdict is deleted"];
    serve(&[]).expect(2, &advice);
}

#[test]
fn stale_copy_without_leader_suggests_rescue() {
    let site = Site::new();
    let ([one, _, _], _) = start_cluster(&site, "old");
    let copy = site.path().join("copy");
    drop(one);
    fs::create_dir(&copy).expect("a directory");
    for file in fs::read_dir(site.data(1)).expect("a directory").flatten() {
        fs::copy(file.path(), copy.join(file.file_name())).expect("a file");
    }

    let [one, two] = [1, 2].map(|node| site.member(node, site.ports, &[]));
    wait_for_reply(site.ports[0], "SET site new", "+OK");
    let identity = || fs::read(site.data(2).join("identity")).expect("a file");
    // The second of these writes has a token that the copy lacks.
    for _ in 0..2 {
        let before = identity();
        wait_for("a newer mark", || {
            request(site.ports[0], "INCR n");
            (identity() != before).then_some(())
        });
    }

    drop((one, two));
    fs::remove_dir_all(site.data(1)).expect("a directory");
    fs::rename(copy, site.data(1)).expect("a directory");

    let [mut old, _two] = [1, 2].map(|node| site.member(node, site.ports, &[]));
    wait_for("an exit", || (!old.is_running()).then_some(()));
    let output = old.log();
    assert!(output.contains("no leader of the cluster was found") && output.contains("ctl rescue"));
}

#[test]
fn forked_copies_form_separate_cluster() {
    let (original, copies) = (Site::new(), Site::new());
    let (nodes, id) = start_cluster(&original, "original");
    let path = |site: &Site, node| site.data(node).display().to_string();
    assert!(run(&["ctl", "fork", &path(&original, 1)]).1.contains("another process"));
    drop(nodes);

    for node in [1, 2] {
        fs::create_dir(copies.data(node)).expect("a directory");
        for file in fs::read_dir(original.data(node)).expect("a directory").flatten() {
            fs::copy(file.path(), copies.data(node).join(file.file_name())).expect("a copy");
        }
    }

    let (first, second) = (path(&copies, 1), path(&copies, 2));
    assert_eq!(run(&["ctl", "fork", &first, &path(&copies, 3)]).0, 2, "a missing directory");
    let Outcome(code, text) = run(&["ctl", "fork", "--cluster-id", &id, &first]);
    assert!(code == 0 && text.contains("The other members are 2, 3"), "{text}");
    let next = text.lines().find_map(|line| line.strip_prefix("  concord-server ")).expect(&text);
    let args: Vec<&str> =
        next.split(' ').map(|arg| if arg == "DIR" { &second } else { arg }).collect();
    assert!(run(&args).1.contains("now belongs") && run(&args).1.contains("already belongs"));
    assert_eq!(run(&["ctl", "rescue", "--cluster-id", &id, &first, "--accept-loss"]).0, 2);

    // The copies still have the address of the third original, which has no leader.
    let mut third = original.member(3, original.ports, &[]);
    let ports = [copies.ports[0], copies.ports[1], original.ports[2]];
    let _copies = [1, 2].map(|node| copies.member(node, ports, &[]));
    wait_for_reply(ports[0], "GET site", "original");
    wait_for_reply(ports[0], "SET site copy", "+OK");
    wait_for_reply(ports[0], "INFO", "link_n3:it belongs to another cluster");
    let _first = original.member(1, original.ports, &[]);
    wait_for_reply(original.ports[2], "GET site", "original");
    assert!(third.is_running());
}

/// Forwards a new port to this one, as `kubectl port-forward` does.
fn forward(port: u16) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let forwarded = listener.local_addr().expect("an address").port();
    thread::spawn(move || {
        for near in listener.incoming().flatten() {
            let Ok(far) = TcpStream::connect(("127.0.0.1", port)) else { continue };
            for (source, target) in [(&near, &far), (&far, &near)] {
                let [mut source, mut target] =
                    [source, target].map(|it| it.try_clone().expect("a socket"));
                thread::spawn(move || {
                    let _ = io::copy(&mut source, &mut target);
                    target.shutdown(std::net::Shutdown::Both)
                });
            }
        }
    });
    forwarded
}

#[test]
fn ctl_works_through_forwarded_follower_port() {
    let site = Site::new();
    let (_nodes, _) = start_cluster(&site, "kept");
    let port = forward(site.ports[1]);
    wait_for("node 1 leads", || {
        (ctl(port, &["transfer", "1"]).1 == "node 1 leads\n").then_some(())
    });
    let accepted = |node: u32| {
        let info = request(port, &format!("CLUSTER RELAY {node} INFO stats"));
        info.lines().find(|line| line.starts_with("total_connections_received")).map(str::to_owned)
    };
    let others = || [1, 3].map(|node| wait_for("a relayed reply", || accepted(node)));
    let before = others();

    let text = ctl_until(0, port, &["status"]);
    assert_eq!(
        (text.matches("leader").count(), text.matches("follower").count()),
        (1, 2),
        "{text}"
    );
    let file = site.path().join("backup").display().to_string();
    ctl_until(0, port, &["backup", &file]);
    wait_for_reply(port, "FLUSHALL", "+OK");
    ctl(port, &["restore", &file]).expect(0, &[]);
    wait_for_reply(port, "GET site", "kept");

    assert!(request(port, "CLUSTER RELAY 1 GET site").contains("cannot be relayed"));
    assert!(request(port, "CLUSTER RELAY 9 PING").contains("no link to node 9"));
    let mut early = send(port, "CLUSTER SNAPSHOT 99999999\r\nBACKUP NEXT").expect("a node").lines();
    assert!(early.nth(1).expect("a line").expect("a reply").contains("BACKUP BEGIN first"));
    wait_for("a setting of the whole cluster", || {
        request(port, "CONFIG SET maxmemory 64mb");
        request(port, "CLUSTER RELAY 1 INFO memory").contains("maxmemory:67108864").then_some(())
    });
    assert_eq!(others(), before, "ctl has dialled another node");

    ctl(port, &["remove", "3"]).expect(0, &[]);
    let Outcome(code, text) = ctl(port, &["remove", "2"]);
    assert!(code == 0 || text.contains("as a removed node does"), "{text}");
    wait_for("one member", || {
        (request(site.ports[0], "CLUSTER NODES").lines().count() == 1).then_some(())
    });
}

#[cfg(feature = "tls")]
#[test]
fn tls_name_overrides_forwarded_host() {
    let site = Site::new();
    crate::harness::write_certificates(site.path(), &["127.0.0.1".into()]);
    let authority = format!("--tls-ca={}", site.path().join("ca.crt").display());
    let _node = site.single(&[&authority, "--tls-cert=tls.crt", "--tls-key=tls.key"]);
    let server = format!("localhost:{}", forward(site.ports[0]));
    let status = ["ctl", "--server", &server, &authority, "status"];
    let named = [&status[..], &["--tls-name", "127.0.0.1"]].concat();
    wait_for("a status", || (run(&named).0 == 0).then_some(()));
    let Outcome(code, text) = run(&status);
    assert!(code == 2 && text.contains("not valid for name"), "{text}");
}

#[test]
fn isolated_node_disconnects_subscribers_and_blocked_clients() {
    let site = Site::new();
    let ([_one, two, three], _) = start_cluster(&site, "value");
    let clients =
        ["SUBSCRIBE news", "BLPOP jobs 0"].map(|it| send(site.ports[0], it).expect("a node"));
    wait_for_reply(site.ports[0], "INFO", "pubsub_channels:1");
    wait_for_reply(site.ports[0], "INFO", "blocked_clients:1");
    // The first attempt of `BLPOP` precedes this write.
    wait_for_reply(site.ports[0], "SET site other", "+OK");

    drop((two, three));
    let [subscriber, blocked] = clients.map(|client| {
        // A mutant must fail within a minute. The node's timer does not depend on its speed.
        client.get_ref().set_read_timeout(Some(Duration::from_secs(50))).expect("a timeout");
        io::read_to_string(client).expect("the end")
    });
    assert!(subscriber.contains("subscribe") && blocked.is_empty(), "{subscriber} {blocked}");
}

#[test]
fn ctl_connects_despite_client_limit() {
    let site = Site::new();
    let port = site.ports[0];
    let _node = site.single(&["--clients-max=1"]);
    let _only = wait_for("the only client slot", || {
        let (mut client, mut line) = (send(port, "PING")?, String::new());
        client.read_line(&mut line).ok().filter(|_| line == "+PONG\r\n").map(|_| client)
    });
    // Open more connections than are reserved for `ctl`.
    for _ in 0..20 {
        assert_eq!(request(port, "SET key value"), "-ERR max number of clients reached");
    }
    ctl_until(0, port, &["status"]);
}

#[test]
fn rescue_keeps_copy_inside_volume() {
    let site = Site::new();
    let node = site.single(&[]);
    wait_for_reply(site.ports[0], "SET key value", "+OK");
    drop(node);

    let script = "mkdir data && mount -t tmpfs volume data && cp 1/* data && \
                  \"$0\" ctl rescue data --accept-loss && ls data/before-rescue/identity";
    let unshare = |script| {
        let args = ["--map-root-user", "--mount", "sh", "-c", script, SERVER];
        Command::new("unshare").args(args).current_dir(site.path()).output()
    };
    if !unshare("true").is_ok_and(|output| output.status.success()) {
        return println!("tool absent: unshare");
    }
    let output = unshare(script).expect("a shell");
    assert!(output.status.success(), "{output:?}");
    assert!(!site.path().join("data-before-rescue").exists());
}
