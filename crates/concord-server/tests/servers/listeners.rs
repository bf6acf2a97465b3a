//! Addresses of both families, names that mean loopback, and queries in the requests of probes.

use std::net::{Ipv6Addr, TcpListener, TcpStream};
use std::process::Command;

use crate::harness::{Outcome, SERVER, Site};

#[test]
fn a_probe_ignores_its_query() {
    let site = Site::new();
    let node = site.single(&["--metrics-port", &(site.ports[0] + 2).to_string()]);
    node.wait_until_ready();
    for path in ["/live?verbose", "/metrics?x=y", "/health?"] {
        node.wait("200 OK", |node| node.probe(path));
    }
    node.wait("404", |node| node.probe("/other?/live"));
}

/// Runs a shell script in a network of its own, with this hosts file. `serve` starts a node there,
/// and waits for it. `None`: this machine cannot.
fn isolated(hosts: &str, script: &str) -> Option<Outcome> {
    let directory = tempfile::tempdir().expect("a directory");
    std::fs::write(directory.path().join("hosts"), hosts).expect("a file");
    let run = |script: &str| {
        let script = format!("ip link set lo up; mount --bind hosts /etc/hosts\n{script}");
        let mut command = Command::new("unshare");
        // The end of the PID namespace stops the node.
        command.args(["--map-root-user", "--mount", "--net", "--pid", "--kill-child"]);
        command.args(["sh", "-ec", &script]).current_dir(directory.path());
        command
    };

    if !run("redis-cli --version; curl -V").output().is_ok_and(|output| output.status.success()) {
        println!("tool absent: namespaces, ip, curl or redis-cli: listeners were not tested");
        return None;
    }
    let serve = format!(
        "serve() {{ '{SERVER}' serve --open \"$@\" & until redis-cli -h $host set k v | grep -q OK; do sleep .1; done; }}"
    );
    Some(Outcome::of(&mut run(&format!("{serve}\n{script}"))))
}

#[test]
fn the_image_listens_on_both_families() {
    let has_ipv6 = TcpListener::bind((Ipv6Addr::LOCALHOST, 0))
        .and_then(|listener| TcpStream::connect(listener.local_addr()?));
    if has_ipv6.is_err() {
        return println!("tool absent: IPv6: its listeners were not tested");
    }
    let lines = include_str!("../../deploy/Dockerfile").lines();
    let variables =
        lines.filter_map(|line| line.strip_prefix("ENV ")).filter(|it| it.contains("LISTEN"));
    let exports: String = variables.map(|variable| format!("export '{variable}'\n")).collect();

    let script = "echo 1 > /proc/sys/net/ipv6/bindv6only
        host=::1; serve
        for host in 127.0.0.1 ::1; do redis-cli -h $host client info; done
        for host in 127.0.0.1 '[::1]'; do curl -fsg --noproxy '*' http://$host:9121/live; done";
    if let Some(outcome) = isolated("", &(exports + script)) {
        outcome.expect(0, &[" addr=127.0.0.1:", " laddr=127.0.0.1:6379", " addr=[::1]:"]);
    }
}

// Debian maps a machine's own name to 127.0.1.1: jepsen-io/jepsen, issue 615.
#[test]
fn a_name_that_means_loopback_here_is_told_as_a_name_with_a_warning() {
    let run = |options: &str| {
        let script = format!(
            "host=127.0.1.1; serve --node 1 --member 1=db-1.example.org:6379 {options}
             echo told: $(redis-cli -h $host sentinel get-master-addr-by-name mymaster)"
        );
        isolated("127.0.0.1 localhost\n127.0.1.1 db-1.example.org\n", &script)
    };
    let Some(outcome) = run("--listen 0.0.0.0") else { return };
    outcome.expect(0, &["told: db-1.example.org 6379", "loopback address 127.0.1.1"]);
    run("").expect("namespaces").expect(0, &["other machines cannot reach this node"]);
}

#[test]
fn a_node_waits_for_an_address_that_the_machine_does_not_have_yet() {
    let site = Site::new();
    // This address is reserved for documentation. The node only tries to bind it.
    let mut node = site.single(&["--listen", "192.0.2.1", "--open"]);
    node.wait("this node waits for the address 192.0.2.1", |node| node.log());
    assert!(node.is_running());
}
