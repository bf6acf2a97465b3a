//! Listeners: IPv4 and IPv6, host names that resolve to loopback, and query strings in probes.

use std::net::{Ipv6Addr, TcpListener, TcpStream};
use std::process::Command;

use crate::harness::{Outcome, SERVER, Site};

#[test]
fn probe_ignores_query_string() {
    let site = Site::new();
    let node = site.single(&["--metrics-port", &(site.ports[0] + 2).to_string()]);
    node.wait_until_ready();
    for path in ["/live?verbose", "/metrics?x=y", "/health?"] {
        node.wait("200 OK", |node| node.probe(path));
    }
    node.wait("404", |node| node.probe("/other?/live"));
}

/// Runs a shell script in a new network namespace, with this hosts file. The shell function `serve`
/// starts a node, and waits for it. Returns `None` if this machine lacks the tools.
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
fn image_listens_on_ipv4_and_ipv6() {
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
fn loopback_alias_is_advertised_by_name() {
    let run = |options: &str| {
        let script = format!(
            "host=127.0.1.1; serve --node 1 --member 1=db-1.example.org:6379 {options}
             echo advertised: $(redis-cli -h $host sentinel get-master-addr-by-name mymaster)"
        );
        isolated("127.0.0.1 localhost\n127.0.1.1 db-1.example.org\n", &script)
    };
    let Some(outcome) = run("--listen 0.0.0.0") else { return };
    outcome.expect(0, &["advertised: db-1.example.org 6379", "loopback address 127.0.1.1"]);
    run("").expect("namespaces").expect(0, &["other machines cannot reach this node"]);
}

#[test]
fn node_waits_for_unassigned_address() {
    let site = Site::new();
    // This address is reserved for documentation. The node only tries to bind it.
    let mut node = site.single(&["--listen", "192.0.2.1", "--open"]);
    node.wait("this node waits for the address 192.0.2.1", |node| node.log());
    assert!(node.is_running());
}
