//! A node's diagnostic log and error messages.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use super::on_call::has_a_row_for_each;
use super::tls::{FILES, certify};
use super::{Client, PATIENCE, Process, SERVER, Served, free_ports, signal};
use crate::common::folder;

/// Starts a node whose standard error goes to a file, or to another place.
fn start(here: &Path, arguments: &[&str], log: impl Into<Stdio>) -> Served {
    let mut command = Command::new(SERVER);
    command.arg("serve").args(arguments).current_dir(here);
    let process = command.stdout(Stdio::null()).stderr(log).spawn().expect("the binary runs");
    Served { process: Process(process), lines: std::sync::mpsc::channel().1 }
}

fn wait(what: &str, condition: impl Fn() -> bool) {
    let begin = Instant::now();
    while !condition() {
        assert!(begin.elapsed() < PATIENCE, "{what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn answers(port: u16) -> bool {
    let reply = Client::connect(port).and_then(|mut client| client.call_lines(&["SET", "k", "v"]));
    reply.is_some_and(|lines| lines[0] == "+OK")
}

#[test]
fn each_change_has_a_line_with_time_node_and_term() {
    let here = folder("serve-journal");
    let port = free_ports();
    let members = [0, 1].map(|at| format!("{}=127.0.0.1:{}", at + 1, port + at));
    let log = |node: &str| here.join(format!("{node}.log"));
    let run = |node: &str| {
        let options =
            ["--node", node, "--data", node, "--member", &members[0], "--member", &members[1]];
        start(&here, &options, File::create(log(node)).expect("a file"))
    };
    let mut nodes = [run("1"), run("2")];
    wait("a leader", || answers(port));
    assert_eq!(nodes[1].terminate(), Some(0));
    // The other one has no majority, and says who is missing.
    let missing = format!("Out of reach: node 2 at 127.0.0.1:{}", port + 1);
    wait("an error that names the other one", || {
        let reply =
            Client::connect(port).and_then(|mut client| client.call_lines(&["SET", "k", "v"]));
        let reply = reply.expect("a reply");
        // The leader has to notice first that it is alone.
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
        let words: Vec<&str> = line.split(' ').collect();
        let time = humantime::parse_rfc3339(words[0]).expect(line);
        assert!(time.elapsed().expect("the past") < PATIENCE, "{line}");
        assert!(words[1..4] == ["node", "1", "term"] && words[5] == "info:", "{line}");
        // Before the first election there is none.
        let term: u64 = words[4].parse().expect("a term");
        assert!(term > 0 || event.contains("members"), "{line}");
    }
    has_a_row_for_each(&text);
}

#[test]
fn a_log_that_nobody_reads_delays_no_node() {
    let here = folder("serve-unread");
    let port = free_ports();
    let (reader, mut writer) = std::io::pipe().expect("a pipe");
    // A pipe holds 64 KiB.
    writer.write_all(&[b'.'; 1 << 16]).expect("room");
    let mut served = start(&here, &["--port", &port.to_string()], writer);
    wait("a server", || answers(port));
    signal("-HUP", &served.process.id().to_string());
    std::thread::sleep(Duration::from_millis(200));
    assert!(answers(port));
    let begin = Instant::now();
    assert_eq!(served.terminate(), Some(0));
    assert!(begin.elapsed() < Duration::from_secs(10), "{:?}", begin.elapsed());
    drop(reader);
}

#[test]
fn certificates_are_read_again() {
    let here = folder("serve-renew");
    certify(&here, "127.0.0.1");
    let port = free_ports();
    let number = port.to_string();
    let log = here.join("log");
    let arguments = [&["--port", &number], &FILES[..]].concat();
    let served = start(&here, &arguments, File::create(&log).expect("a file"));
    let status = || {
        let arguments =
            ["ctl", "--server", &format!("127.0.0.1:{port}"), "--tls-ca", "ca.pem", "status"];
        super::server(&here, &arguments).code
    };
    wait("a leader", || status() == 0);
    // Another authority: only the new files fit together.
    certify(&here, "127.0.0.1");
    assert_eq!(status(), 2);
    signal("-HUP", &served.process.id().to_string());
    wait("the new certificate", || status() == 0);

    certify(&here, "10.0.0.9");
    fs::copy(here.join("ca.pem"), here.join("new.pem")).expect("a copy");
    signal("-HUP", &served.process.id().to_string());
    let has = |text| fs::read_to_string(&log).expect("a log").contains(text);
    wait("a refusal", || has("the certificates from before stay in use"));
    assert!(has("the certificates were read again"));
    has_a_row_for_each(&fs::read_to_string(&log).expect("a log"));
}
