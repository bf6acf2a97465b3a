//! Host names, environment variables, probes and `--initial-members`, with processes on loopback.

use std::fs::{self, File};
use std::io::Read;
use std::net::TcpListener;
use std::process::Command;
use std::sync::OnceLock;
use std::time::Instant;

use runtime::bootstrap::{Bootstrap, Waiting};

use crate::harness::{Node, Outcome, SERVER, Site, TIMEOUT, reserve_port, run, wait_for};

fn name(port: u16) -> String {
    format!("localhost:{port}@{}", port + 1)
}

/// Starts a node that takes its directory and its listeners from variables, as in a container.
fn serve(site: &Site, data: &str, port: u16, options: &[&str], variables: &[(&str, &str)]) -> Node {
    let http = format!("127.0.0.1:{}", port + 2);
    let own = [
        ("CONCORD_DATA", data),
        ("CONCORD_LISTEN", "127.0.0.1"),
        ("CONCORD_METRICS_LISTEN", &http),
    ];
    site.serve(data, port, options, &[&own, variables].concat())
}

#[test]
fn initial_members_bootstrap_replace_and_await_quorum() {
    let site = Site::new();
    let ports = site.ports;
    let list = ports.map(name).join(",");
    let start = |pod: usize| {
        let variables = [
            ("CONCORD_INITIAL_MEMBERS", &*list),
            ("CONCORD_ADVERTISE", &name(ports[pod])),
            ("CONCORD_PORT", "tcp://127.0.0.1:1"),
        ];
        serve(&site, &pod.to_string(), ports[pod], &[], &variables)
    };
    let wipe_and_restart = |node: Node, pod: usize| {
        drop(node);
        fs::remove_dir_all(site.path().join(pod.to_string())).expect("a directory");
        start(pod)
    };

    let [first, second] = [0, 1].map(start);
    first.wait("200 OK", |node| node.probe("/live"));
    assert!(first.probe("/ready").contains("503") && first.probe("/health").contains("503"));
    let third = start(2);
    third.wait_until_ready();
    first.wait("+OK", |node| node.request("SET lock mine"));
    second.wait_until_ready();

    let first = wipe_and_restart(first, 0);
    first.wait("is a member", Node::log);
    first.wait_until_ready();
    first.wait("mine", |node| node.request("GET lock"));
    first.wait(&name(ports[0]), |_| second.request("CLUSTER NODES"));
    assert!(!first.log().contains("node 1 serves"), "{}", first.log());
    first.wait("cluster_known_nodes:3", |node| node.request("CLUSTER INFO"));

    drop(second);
    let first = wipe_and_restart(first, 0);
    third.wait("503", |node| node.probe("/ready"));
    third.wait("200 OK", |node| node.probe("/live"));
    first.wait("concord-server ctl rescue", Node::log);

    drop(third);
    run(&["ctl", "rescue", site.data(2).to_str().expect("UTF-8"), "--accept-loss"]).expect(0, &[]);
    let _third = start(2);
    first.wait_until_ready();
    first.wait("mine", |node| node.request("GET lock"));
}

#[test]
fn volume_lost_during_bootstrap_is_replaced() {
    static OWN: OnceLock<String> = OnceLock::new();
    let site = Site::new();
    let ports = site.ports;
    let list = ports.map(name);
    let start = |pod: usize| {
        let options = ["--initial-members", &list.join(","), "--advertise", &list[pod]];
        serve(&site, &pod.to_string(), ports[pod], &options, &[])
    };

    // Pod 0 reports that it is empty, and never discovers the others, because its queries are
    // routed back to itself.
    let own = OWN.get_or_init(|| format!("127.0.0.1:{}", ports[0] + 1));
    let listener = TcpListener::bind(own).expect("a port");
    let (lost, itself) =
        (site.path().join("lost"), |_: &str| OWN.get().cloned().unwrap_or_default());
    let empty = Bootstrap::open("concord", list[0].clone(), list.to_vec(), &lost, None, itself);
    let (others, begin) = ([1, 2].map(start), Instant::now());
    let mut proceed = |_: Option<&Waiting>| {
        begin.elapsed() < TIMEOUT
            && !others.iter().any(|node| node.log().contains("serves clients"))
    };
    assert_eq!(empty.expect("a directory").wait(&listener, &mut proceed), Ok(None));
    drop(listener);

    let first = start(0);
    first.wait("is a member", Node::log);
    assert!(!first.log().contains("node 1 serves"), "{}", first.log());
    for node in &others {
        node.wait(&list[0], |node| node.request("CLUSTER NODES"));
        node.wait("cluster_known_nodes:3", |node| node.request("CLUSTER INFO"));
    }
}

#[test]
fn rolling_switch_from_ids_to_initial_members() {
    let site = Site::new();
    let ports = site.ports;
    let list = ports.map(|port| format!("127.0.0.1:{port}@{}", port + 1));
    let members = format!("10={},20={},30={}", list[0], list[1], list[2]);
    let start =
        |pod: usize, options: [&str; 4]| serve(&site, &pod.to_string(), ports[pod], &options, &[]);
    let by_name =
        |pod: usize| start(pod, ["--initial-members", &list.join(","), "--advertise", &list[pod]]);

    let mut nodes = Vec::from(
        [0, 1, 2].map(|pod| start(pod, ["--member", &members, "--node", &format!("{}0", pod + 1)])),
    );
    nodes[0].wait("+OK", |node| node.request("SET lock mine"));

    for pod in 0..3 {
        nodes.iter().for_each(Node::wait_until_ready);
        drop(nodes.remove(pod));
        nodes.insert(pod, by_name(pod));
    }
    for node in &nodes {
        node.wait("cluster_known_nodes:3", |node| node.request("CLUSTER INFO"));
    }

    drop(nodes.pop());
    fs::remove_dir_all(site.path().join("2")).expect("a directory");
    let third = by_name(2);
    third.wait("is a member", Node::log);
    third.wait("mine", |node| node.request("GET lock"));
    third.wait("cluster_known_nodes:3", |node| node.request("CLUSTER INFO"));
}

/// Starts a node on the first port, and joins a second node to it by host name.
fn start_pair(site: &Site, ports: [u16; 2]) -> [Node; 2] {
    let first = serve(site, "1", ports[0], &["--advertise", &name(ports[0])], &[]);
    // This command succeeds only at the cluster version that supports host names.
    first.wait("+OK", |node| node.request("CONFIG SET maxmemory 1gb"));
    let contact = format!("127.0.0.1:{}", ports[0]);
    let second =
        serve(site, "2", ports[1], &["--join", &contact, "--advertise", &name(ports[1])], &[]);
    second.wait("node 2 is a member", Node::log);
    [first, second]
}

#[test]
fn joined_node_saves_names_and_can_move() {
    let site = Site::new();
    let [one, two, moved] = site.ports;
    let [first, second] = start_pair(&site, [one, two]);
    let saved = fs::read_to_string(site.path().join("2/node.toml")).expect("a file");
    assert!(saved.contains(&name(one)) && saved.contains(&name(two)), "{saved}");

    drop(second);
    let second = serve(&site, "2", moved, &["--advertise", &name(moved)], &[]);
    second.wait_until_ready();
    first.wait(&name(moved), |node| node.request("CLUSTER NODES"));
    first.wait(&format!("localhost:{}", moved + 1), |_| {
        let files = fs::read_dir(site.path().join("1")).expect("a directory").flatten();
        let logs = files.filter(|file| file.path().extension().is_some_and(|it| it == "log"));
        let mut start = Vec::new();
        for file in logs.flat_map(|file| File::open(file.path())) {
            file.take(1 << 16).read_to_end(&mut start).expect("a file");
        }
        String::from_utf8_lossy(&start).replace('\0', "")
    });
}

#[test]
fn copy_never_dials_overridden_address() {
    let site = Site::new();
    let ([one, two, three], four) = (site.ports, reserve_port());
    drop(start_pair(&site, [one, two]));
    let originals =
        [one, two].map(|port| TcpListener::bind(("127.0.0.1", port + 1)).expect("a port"));

    // The logs still have the addresses of the originals.
    let members = format!("1={},2={}", name(three), name(four));
    fs::write(site.path().join("joined.toml"), "joined = true\n").expect("a file");
    let copies = [("1", three), ("2", four)].map(|(id, port)| {
        let options = ["--config", "joined.toml", "--node", id];
        serve(&site, id, port, &options, &[("CONCORD_MEMBER", &members)])
    });
    for copy in &copies {
        copy.wait("+OK", |node| node.request("SET key value"));
    }

    for original in originals {
        original.set_nonblocking(true).expect("a socket");
        assert!(original.accept().is_err(), "the original was dialled");
    }
}

#[test]
fn command_line_overrides_environment_overrides_file() {
    let site = Site::new();
    let port = site.ports[0];
    let file = format!("member = \"1={}\"\nmemory-max = \"1G\"\nclients-max = 50\n", name(port));
    fs::write(site.path().join("file.toml"), file).expect("a file");
    let variables = [
        ("CONCORD_CONFIG", "file.toml"),
        ("CONCORD_MEMORY_MAX", "512Mi"),
        ("CONCORD_CLIENTS_MAX", "60"),
        ("CONCORD_NODE", "1"),
        ("CONCORD_ELECTION_TIMEOUT", "50ms"),
    ];

    let node = serve(&site, "data", port, &["--clients-max", "70"], &variables);
    node.wait("536870912", |node| node.request("CONFIG GET maxmemory"));
    assert_eq!(node.request("CONFIG GET maxclients"), "maxclients\n70");

    let mut status = Command::new(SERVER);
    status.args(["ctl", "status"]).env("CONCORD_SERVER", format!("127.0.0.1:{port}"));
    let text = wait_for("a status", || Some(Outcome::of(&mut status)).filter(|it| it.0 != 2)).1;
    assert!(text.contains(&port.to_string()), "{text}");

    let wrong = serve(&site, "wrong", site.ports[1], &[], &[("CONCORD_MEMORY_MAX", "much")]);
    wrong.wait("such as 2G", Node::log);
    wrong.wait("CONCORD_ variables add", Node::log);
}
