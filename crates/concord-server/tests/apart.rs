//! Clusters that share a name, addresses or copied data directories, and `ctl` through one port.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread;
use std::time::{Duration, Instant};

const SERVER: &str = env!("CARGO_BIN_EXE_concord-server");
const PATIENCE: Duration = Duration::from_secs(90);

/// A free port whose peer port is free too. Both are below those that the system assigns.
fn free_port() -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let first = 12_000 + (std::process::id() % 9) as u16 * 100;
    let is_free = |port| TcpListener::bind(("127.0.0.1", port)).is_ok();
    let mut ports = (0..100).map(|_| first + NEXT.fetch_add(1, Ordering::Relaxed));
    ports.find(|&port| is_free(port) && is_free(port + 1_000)).expect("a free port")
}

#[track_caller]
fn wait<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let begin = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(begin.elapsed() < PATIENCE, "{what}");
        thread::sleep(Duration::from_millis(50));
    }
}

/// The exit code and the output of a command. One that does not exit fails the test.
fn run(words: &[&str]) -> (i32, String) {
    let log = tempfile::NamedTempFile::new().expect("a file");
    let [out, err] = [(); 2].map(|()| log.as_file().try_clone().expect("a file"));
    let process = Command::new(SERVER).args(words).stdout(out).stderr(err).spawn();
    let mut node = Node { process: process.expect("the binary"), log: log.path().to_owned() };
    let status = wait(&words.join(" "), || node.process.try_wait().expect("a state"));
    (status.code().expect("an exit code"), node.said())
}

fn ctl(port: u16, words: &[&str]) -> (i32, String) {
    run(&[&["ctl", "--server", &format!("127.0.0.1:{port}")], words].concat())
}

fn send(port: u16, command: &str) -> io::Result<BufReader<TcpStream>> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(format!("{command}\r\n").as_bytes())?;
    Ok(BufReader::new(stream))
}

/// A reply of one line, or a string. Empty if the node is down.
fn ask(port: u16, command: &str) -> String {
    let reply = send(port, command).and_then(|mut client| {
        let mut line = String::new();
        client.read_line(&mut line)?;
        match line.trim_end().strip_prefix('$').and_then(|len| len.parse().ok()) {
            Some(len) => io::read_to_string(client.take(len)),
            None => Ok(line.trim_end().to_owned()),
        }
    });
    reply.unwrap_or_default()
}

#[track_caller]
fn hear(port: u16, command: &str, text: &str) {
    wait(&format!("{command}: {text}"), || ask(port, command).contains(text).then_some(()));
}

/// A process that is killed when it is dropped.
struct Node {
    process: Child,
    log: PathBuf,
}

impl Node {
    fn start(data: &Path, options: &[String]) -> Self {
        let log = data.with_extension("txt");
        let mut command = Command::new(SERVER);
        command.arg("serve").arg("--data").arg(data).args(options).stdout(Stdio::null());
        let process = command.stderr(File::create(&log).expect("a file")).spawn();
        Self { process: process.expect("the binary"), log }
    }

    fn said(&self) -> String {
        fs::read_to_string(&self.log).expect("a log")
    }

    fn is_running(&mut self) -> bool {
        self.process.try_wait().expect("a state").is_none()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The data directories and the ports of three members.
struct Site {
    root: tempfile::TempDir,
    ports: [u16; 3],
}

impl Site {
    fn new() -> Self {
        Self {
            root: tempfile::tempdir().expect("a directory"),
            ports: [(); 3].map(|()| free_port()),
        }
    }

    fn data(&self, node: usize) -> PathBuf {
        self.root.path().join(node.to_string())
    }

    fn start(&self, node: usize, ports: [u16; 3]) -> Node {
        let members = (1..).zip(ports).map(|(id, port)| format!("--member={id}=127.0.0.1:{port}"));
        Node::start(
            &self.data(node),
            &members.chain([format!("--node={node}")]).collect::<Vec<_>>(),
        )
    }

    /// Starts all members, and waits for the cluster ID.
    fn found(&self, value: &str) -> ([Node; 3], String) {
        let nodes = [1, 2, 3].map(|node| self.start(node, self.ports));
        hear(self.ports[0], &format!("SET site {value}"), "+OK");
        let ids = self.ports.map(|port| {
            wait("an ID", || Some(ask(port, "CLUSTER ID")).filter(|id| id.len() == 16))
        });
        assert!(ids.iter().all(|id| *id == ids[0]), "{ids:?}");
        (nodes, ids[0].clone())
    }
}

#[test]
fn a_stale_address_stops_no_member_and_the_advice_harms_no_other_cluster() {
    let (own, other) = (Site::new(), Site::new());
    let ((nodes, id), (_others, _)) = (own.found("own"), other.found("other"));
    drop(nodes);
    let stale = [own.ports[0], own.ports[1], other.ports[2]];
    // It stays without a quorum until it has logged the cause.
    let mut one = own.start(1, stale);
    wait("a warning", || {
        assert!(one.is_running(), "{}", one.said());
        one.said().contains("it belongs to another cluster").then_some(())
    });
    let _two = own.start(2, stale);
    hear(own.ports[0], "GET site", "own");
    let (code, text) = ctl(own.ports[0], &["status"]);
    assert!(code == 1 && text.contains("leads to another cluster"), "{text}");

    // An empty node with such an address waits, because its namesake there is running.
    fs::remove_dir_all(own.data(3)).expect("a directory");
    let empty = own.start(3, [other.ports[0], other.ports[1], own.ports[2]]);
    wait("a warning", || empty.said().contains("another process runs as node 3").then_some(()));
    drop(empty);

    let mut lost = own.start(3, own.ports);
    wait("an exit", || (!lost.is_running()).then_some(()));
    let said = lost.said();
    let commands: Vec<&str> =
        said.lines().filter_map(|line| line.strip_prefix("  concord-server ")).collect();
    assert!(commands.len() == 2 && said.contains("First check that"), "{said}");
    for command in &commands {
        let mut words: Vec<&str> = command.split(' ').collect();
        let wrong = format!("127.0.0.1:{}", other.ports[0]);
        words[2] = &wrong;
        let (code, text) = run(&words);
        assert!(code == 2 && text.contains(&format!("is for cluster {id}")), "{command}: {text}");
    }
    assert_eq!(ask(other.ports[0], "CLUSTER NODES").lines().count(), 3);
    let (code, text) = run(&commands[0].split(' ').collect::<Vec<_>>());
    assert!(code == 0 && text.contains("node 3 was removed"), "{text}");
}

#[test]
fn forked_copies_form_a_cluster_of_their_own() {
    let (original, copies) = (Site::new(), Site::new());
    let (nodes, id) = original.found("original");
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
    let (code, text) = run(&["ctl", "fork", "--cluster-id", &id, &first]);
    assert!(code == 0 && text.contains("The other members are 2, 3"), "{text}");
    let next = text.lines().find_map(|line| line.strip_prefix("  concord-server ")).expect(&text);
    let words: Vec<&str> =
        next.split(' ').map(|word| if word == "DIR" { &second } else { word }).collect();
    assert!(run(&words).1.contains("now belongs") && run(&words).1.contains("already belongs"));
    assert_eq!(run(&["ctl", "rescue", "--cluster-id", &id, &first, "--accept-loss"]).0, 2);

    // The copies still have the address of the third original, which has no leader.
    let mut third = original.start(3, original.ports);
    let ports = [copies.ports[0], copies.ports[1], original.ports[2]];
    let _copies = [1, 2].map(|node| copies.start(node, ports));
    hear(ports[0], "GET site", "original");
    hear(ports[0], "SET site copy", "+OK");
    hear(ports[0], "INFO", "link_n3:it belongs to another cluster");
    let _first = original.start(1, original.ports);
    hear(original.ports[2], "GET site", "original");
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
fn ctl_needs_only_one_forwarded_port_of_a_follower() {
    let site = Site::new();
    let (_nodes, _) = site.found("kept");
    let port = forward(site.ports[1]);
    wait("node 1 leads", || (ctl(port, &["transfer", "1"]).1 == "node 1 leads\n").then_some(()));
    let accepted = |node: u32| {
        let info = ask(port, &format!("CLUSTER RELAY {node} INFO stats"));
        info.lines().find(|line| line.starts_with("total_connections_received")).map(str::to_owned)
    };
    let others = || [1, 3].map(|node| wait("a relayed reply", || accepted(node)));
    let before = others();

    let text = wait("a healthy cluster", || Some(ctl(port, &["status"])).filter(|it| it.0 == 0)).1;
    assert_eq!(
        (text.matches("leader").count(), text.matches("follower").count()),
        (1, 2),
        "{text}"
    );
    let file = site.root.path().join("backup").display().to_string();
    assert_eq!(ctl(port, &["backup", &file]).0, 0);
    hear(port, "FLUSHALL", "+OK");
    assert_eq!(ctl(port, &["restore", &file]).0, 0);
    hear(port, "GET site", "kept");
    assert!(ask(port, "CLUSTER RELAY 1 GET site").contains("cannot be relayed"));
    assert!(ask(port, "CLUSTER RELAY 9 PING").contains("no link to node 9"));
    let mut early = send(port, "CLUSTER SNAPSHOT 99999999\r\nBACKUP NEXT").expect("a node").lines();
    assert!(early.nth(1).expect("a line").expect("a reply").contains("BACKUP BEGIN first"));
    wait("a setting of the whole cluster", || {
        ask(port, "CONFIG SET maxmemory 64mb");
        ask(port, "CLUSTER RELAY 1 INFO memory").contains("maxmemory:67108864").then_some(())
    });
    assert_eq!(others(), before, "ctl has dialled another node");

    assert_eq!(ctl(port, &["remove", "3"]).0, 0);
    let (code, text) = ctl(port, &["remove", "2"]);
    assert!(code == 0 || text.contains("as a removed node does"), "{text}");
    wait("one member", || (ask(site.ports[0], "CLUSTER NODES").lines().count() == 1).then_some(()));
}

#[cfg(feature = "tls")]
#[test]
fn a_certificate_behind_a_forwarded_port_is_verified_against_the_given_name() {
    let site = Site::new();
    let mut authority = rcgen::CertificateParams::default();
    authority.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let [own_key, key] = [(); 2].map(|()| rcgen::KeyPair::generate().expect("a key"));
    let authority = rcgen::CertifiedIssuer::self_signed(authority, own_key).expect("a CA");
    let names = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).expect("a name");
    let certificate = names.signed_by(&key, &authority).expect("a signature");
    let files =
        [("ca", authority.pem()), ("cert", certificate.pem()), ("key", key.serialize_pem())];
    let options = files.map(|(name, text)| {
        let file = site.root.path().join(name);
        fs::write(&file, text).expect("a file");
        format!("--tls-{name}={}", file.display())
    });
    let _node = Node::start(
        &site.data(1),
        &[&options[..], &[format!("--port={}", site.ports[0])]].concat(),
    );
    let server = format!("localhost:{}", forward(site.ports[0]));
    let status = ["ctl", "--server", &server, &options[0], "status"];
    let named = [&status[..], &["--tls-name", "127.0.0.1"]].concat();
    wait("a status", || (run(&named).0 == 0).then_some(()));
    let (code, text) = run(&status);
    assert!(code == 2 && text.contains("not valid for name"), "{text}");
}

#[test]
fn a_node_that_is_cut_off_closes_its_subscribers_and_blocked_clients() {
    let site = Site::new();
    let ([_one, two, three], _) = site.found("value");
    let clients =
        ["SUBSCRIBE news", "BLPOP jobs 0"].map(|it| send(site.ports[0], it).expect("a node"));
    hear(site.ports[0], "INFO", "pubsub_channels:1");
    hear(site.ports[0], "INFO", "blocked_clients:1");
    // The first attempt of the pop is before this write.
    hear(site.ports[0], "SET site other", "+OK");
    drop((two, three));
    let [subscriber, blocked] = clients.map(|client| io::read_to_string(client).expect("the end"));
    assert!(subscriber.contains("subscribe") && blocked.is_empty(), "{subscriber} {blocked}");
}

#[test]
fn ctl_has_a_place_at_the_client_limit() {
    let site = Site::new();
    let port = site.ports[0];
    let _node =
        Node::start(&site.data(1), &[format!("--port={port}"), "--clients-max=1".to_owned()]);
    let _only = wait("the only place", || {
        let (mut client, mut line) = (send(port, "PING").ok()?, String::new());
        client.read_line(&mut line).ok().filter(|_| line == "+PONG\r\n").map(|_| client)
    });
    // More than the reserve holds.
    for _ in 0..20 {
        assert_eq!(ask(port, "SET key value"), "-ERR max number of clients reached");
    }
    wait("a status", || (ctl(port, &["status"]).0 == 0).then_some(()));
}

#[test]
fn a_rescue_keeps_its_copy_inside_a_volume() {
    let site = Site::new();
    let node = Node::start(&site.data(1), &[format!("--port={}", site.ports[0])]);
    hear(site.ports[0], "SET key value", "+OK");
    drop(node);
    let script = "mkdir data && mount -t tmpfs volume data && cp 1/* data && \
                  \"$0\" ctl rescue data --accept-loss && ls data/before-rescue/identity";
    let unshare = |script| {
        let words = ["--map-root-user", "--mount", "sh", "-c", script, SERVER];
        Command::new("unshare").args(words).current_dir(site.root.path()).output()
    };
    if !unshare("true").is_ok_and(|output| output.status.success()) {
        return println!("tool absent: unshare");
    }
    let output = unshare(script).expect("a shell");
    assert!(output.status.success(), "{output:?}");
    assert!(!site.root.path().join("data-before-rescue").exists());
}
