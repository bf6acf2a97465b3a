//! A node's diagnostic log and error messages.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::guides::assert_log_is_documented;
use crate::harness::{
    Client, Process, SERVER, Server, TIMEOUT, TLS_OPTIONS, free_ports, run_server, signal,
    temp_dir, write_certificates,
};

/// Starts a node whose standard error goes to `log`.
fn start(dir: &Path, arguments: &[&str], log: impl Into<Stdio>) -> Server {
    let mut command = Command::new(SERVER);
    command.arg("serve").args(arguments).current_dir(dir);
    let process = command.stdout(Stdio::null()).stderr(log).spawn().expect("the binary runs");
    Server::from(Process(process))
}

fn wait(description: &str, condition: impl Fn() -> bool) {
    let started = Instant::now();
    while !condition() {
        assert!(started.elapsed() < TIMEOUT, "{description}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn accepts_writes(port: u16) -> bool {
    let reply = Client::connect(port).and_then(|mut client| client.call_lines(&["SET", "k", "v"]));
    reply.is_some_and(|lines| lines[0] == "+OK")
}

#[test]
fn log_lines_have_time_node_and_term() {
    let dir = temp_dir("serve-journal");
    let port = free_ports();
    let members = [0, 1].map(|index| format!("{}=127.0.0.1:{}", index + 1, port + index));
    let log = |node: &str| dir.join(format!("{node}.log"));
    let run = |node: &str| {
        let options =
            ["--node", node, "--data", node, "--member", &members[0], "--member", &members[1]];
        start(&dir, &options, File::create(log(node)).expect("a file"))
    };

    let mut nodes = [run("1"), run("2")];
    wait("a leader", || accepts_writes(port));
    assert_eq!(nodes[1].terminate(), Some(0));

    // The remaining node has no quorum, and its errors name the unreachable peer.
    let missing = format!("Out of reach: node 2 at 127.0.0.1:{}", port + 1);
    wait("an error that names the unreachable peer", || {
        let reply =
            Client::connect(port).and_then(|mut client| client.call_lines(&["SET", "k", "v"]));
        let reply = reply.expect("a reply");
        // It takes the leader some time to detect the loss of its quorum.
        assert!(reply[0].starts_with("-CLUSTERDOWN ") || reply[0].starts_with("-UNKNOWN "));
        reply[0].ends_with(&missing)
    });
    assert_eq!(nodes[0].terminate(), Some(0));

    let text = fs::read_to_string(log("1")).expect("a log");
    for event in [
        " leads",
        "the members are 1, 2",
        "no node is known to lead",
        "stops after a signal",
        "has stopped",
    ] {
        let line = text.lines().find(|line| line.ends_with(event)).expect(event);
        let fields: Vec<&str> = line.split(' ').collect();
        let time = humantime::parse_rfc3339(fields[0]).expect(line);
        assert!(time.elapsed().expect("the past") < TIMEOUT, "a timestamp in the past");
        assert!(fields[1..4] == ["node", "1", "term"] && fields[5] == "info:", "{line}");
        // The term is 0 only before the first election.
        let term: u64 = fields[4].parse().expect("a term");
        assert!(term > 0 || event.contains("members"), "{line}");
    }
    assert_log_is_documented(&text);
}

#[test]
fn blocked_log_pipe_does_not_stall_node() {
    let dir = temp_dir("serve-unread");
    let port = free_ports();
    let (reader, mut writer) = std::io::pipe().expect("a pipe");
    // A pipe holds 64 KiB.
    writer.write_all(&[b'.'; 1 << 16]).expect("the pipe has capacity");

    let mut server = start(&dir, &["--port", &port.to_string()], writer);
    wait("a server", || accepts_writes(port));
    signal("-HUP", &server.process.id().to_string());
    std::thread::sleep(Duration::from_millis(200));
    assert!(accepts_writes(port));

    let started = Instant::now();
    assert_eq!(server.terminate(), Some(0));
    assert!(started.elapsed() < Duration::from_secs(10), "{:?}", started.elapsed());
    drop(reader);
}

#[test]
fn sighup_reloads_certificates() {
    let dir = temp_dir("serve-renew");
    write_certificates(&dir, &["127.0.0.1".into()]);
    let port = free_ports();
    let number = port.to_string();
    let log = dir.join("log");
    let arguments = [&["--port", &number], &TLS_OPTIONS[..]].concat();
    let server = start(&dir, &arguments, File::create(&log).expect("a file"));
    let status = || {
        let arguments =
            ["ctl", "--server", &format!("127.0.0.1:{port}"), "--tls-ca", "ca.crt", "status"];
        run_server(&dir, &arguments).code
    };
    wait("a leader", || status() == 0);

    // Switch to a new CA, which does not accept the server's old certificate.
    write_certificates(&dir, &["127.0.0.1".into()]);
    assert_eq!(status(), 2);
    signal("-HUP", &server.process.id().to_string());
    wait("the new certificate", || status() == 0);

    write_certificates(&dir, &["10.0.0.9".into()]);
    fs::copy(dir.join("ca.crt"), dir.join("new.pem")).expect("a copy");
    signal("-HUP", &server.process.id().to_string());
    let has = |text| fs::read_to_string(&log).expect("a log").contains(text);
    wait("a rejected reload", || has("the certificates from before stay in use"));
    assert!(has("the certificates were read again"));
    assert_log_is_documented(&fs::read_to_string(&log).expect("a log"));
}
