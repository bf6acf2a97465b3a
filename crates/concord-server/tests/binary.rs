//! The `concord-server` binary: it serves clients, administers a node, and has no other command.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

const SERVER: &str = env!("CARGO_BIN_EXE_concord-server");

fn run(arguments: &[&str]) -> Output {
    Command::new(SERVER).args(arguments).output().expect("the binary")
}

/// Kills the node when the test ends.
struct Node(Child);

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn offline_backup_contains_acknowledged_write() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = |name| directory.path().join(name).to_str().expect("UTF-8").to_owned();
    let (data, backup) = (path("data"), path("backup.resp"));
    let mut command = Command::new(SERVER);
    command.args(["serve", "--port", "0", "--data", &data]).stdout(Stdio::piped());
    let mut node = Node(command.spawn().expect("the binary"));
    let output = BufReader::new(node.0.stdout.take().expect("a pipe"));
    let address = output
        .lines()
        .map_while(Result::ok)
        .find_map(|line| line.strip_prefix("node 1 serves clients at ").map(str::to_owned));

    let mut client = BufReader::new(TcpStream::connect(address.expect("a node")).expect("a node"));
    client.get_ref().set_read_timeout(Some(Duration::from_secs(60))).expect("a timeout");
    // The node rejects writes until it has elected itself.
    let start = Instant::now();
    let mut reply = String::new();
    while reply != "+OK\r\n" {
        assert!(start.elapsed() < Duration::from_secs(60), "{reply}");
        std::thread::sleep(Duration::from_millis(20));
        reply.clear();
        client.get_mut().write_all(b"SET greeting hello\r\n").expect("a request");
        client.read_line(&mut reply).expect("a reply");
    }
    drop(node);

    let output = run(&["ctl", "backup", &backup, "--folder", &data]);
    assert!(output.status.success(), "{output:?}");
    let bytes = std::fs::read(&backup).expect("a backup");
    assert!(String::from_utf8_lossy(&bytes).contains("greeting"));

    let advice = String::from_utf8(run(&["ctl", "rescue", &data]).stderr).expect("UTF-8");
    assert!(
        advice.contains(&format!("concord-server ctl rescue {data} --accept-loss")),
        "{advice}"
    );
}

#[test]
fn duplicate_member_is_rejected() {
    let directory = tempfile::tempdir().expect("a directory");
    let data = directory.path().to_str().expect("UTF-8");
    let members = ["--member=1=127.0.0.1:8101", "--member=1=127.0.0.1:8102"];
    let output = run(&[&["serve", "--node=1", "--data", data], &members[..]].concat());
    assert_eq!(output.status.code(), Some(2));
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("node 1 is listed twice; --member adds"), "{error}");
}

#[test]
fn unknown_variable_is_reported_without_value() {
    let output = Command::new(SERVER)
        .args(["serve", "--help"])
        .env_clear()
        .env("CONCORD_PASSWORD", "swordfish")
        .env("CONCORD_MEMORY_MAX", "2G")
        .env("CONCORD_SERVER", "db:6379")
        .env("CONCORD_DB_SERVICE_HOST", "10.0.0.1")
        .env("CONCORD_DB_PORT", "tcp://10.0.0.1:6379")
        .env("CONCORD_PORT_6379_TCP_PROTO", "tcp")
        .output()
        .expect("the binary");
    assert_eq!(
        String::from_utf8_lossy(&output.stderr),
        "warning: CONCORD_PASSWORD is ignored, because there is no such option\n"
    );
}

#[test]
fn join_with_explicit_id_warns() {
    let directory = tempfile::tempdir().expect("a directory");
    let data = directory.path().to_str().expect("UTF-8");
    // The node exits before it opens a socket, because it is not listed.
    let options = ["--node=2", "--member=1=127.0.0.1:8101", "--join=127.0.0.1:8101"];
    let output = run(&[&["serve", "--data", data], &options[..]].concat());
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("--join gets no new ID") && error.contains("ctl remove 2"), "{error}");
}

#[test]
fn test_tools_are_not_included() {
    for command in ["sim", "explore", "check"] {
        assert_eq!(run(&[command, "--help"]).status.code(), Some(2), "{command}");
    }
}

#[test]
fn suggested_commands_name_this_binary() {
    for command in ["serve", "ctl"] {
        let help = String::from_utf8(run(&[command, "--help"]).stdout).expect("UTF-8");
        assert!(help.contains("concord-server serve --join"), "{help}");
        assert!(!help.contains("concord serve") && !help.contains("concord ctl"), "{help}");
        assert!(help.lines().all(|line| line.chars().count() <= 80), "{help}");
    }
}
