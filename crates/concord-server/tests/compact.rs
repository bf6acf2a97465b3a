//! `ctl compact` with real nodes.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

const SERVER: &str = env!("CARGO_BIN_EXE_concord-server");

/// Kills the node when the test ends.
struct Node(Child);

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn wait(what: &str, mut condition: impl FnMut() -> bool) {
    let begin = Instant::now();
    while !condition() {
        assert!(begin.elapsed() < Duration::from_secs(120), "{what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// The first line of the reply to an inline command, or nothing.
fn ask(address: &str, command: &str) -> String {
    let mut reply = String::new();
    let _ = TcpStream::connect(address).and_then(|mut stream| {
        stream.set_read_timeout(Some(Duration::from_secs(60)))?;
        stream.write_all(format!("{command}\r\n").as_bytes())?;
        BufReader::new(stream).read_line(&mut reply)
    });
    reply.trim_end().to_owned()
}

fn compact(address: &str) -> Output {
    Command::new(SERVER).args(["ctl", "--server", address, "compact"]).output().expect("the binary")
}

/// The number in the name of the oldest segment.
fn oldest_segment(data: &Path) -> Option<u64> {
    let names = std::fs::read_dir(data).expect("a directory").flatten().map(|it| it.file_name());
    names.filter_map(|name| name.to_str()?.strip_suffix(".log")?.parse().ok()).min()
}

#[test]
fn every_reachable_member_takes_a_snapshot_and_the_others_are_named() {
    let is_free = |port: u16| TcpListener::bind(("127.0.0.1", port)).is_ok();
    let ports = (27_300..27_900).filter(|&port| is_free(port) && is_free(port + 1_000));
    let addresses: Vec<String> = ports.take(3).map(|port| format!("127.0.0.1:{port}")).collect();
    let directory = tempfile::tempdir().expect("a directory");
    let data = |id: usize| directory.path().join(id.to_string());
    let start = |id: usize| {
        let mut command = Command::new(SERVER);
        command.args(["serve", "--node", &id.to_string(), "--data"]).arg(data(id));
        for (id, address) in (1..).zip(&addresses) {
            command.args(["--member", &format!("{id}={address}")]);
        }
        Node(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("the binary"))
    };
    let mut nodes: Vec<Node> = (1..=3).map(start).collect();
    let first = &addresses[0];
    let run = |command: &str, reply: &str| wait(command, || ask(first, command) == reply);

    // The snapshot is longer than a segment, and less than half of it is deleted.
    for key in 0..5 {
        run(&format!("SETRANGE {key} 3999999 x"), ":4000000");
    }
    for address in &addresses {
        wait("all keys", || ask(address, "DBSIZE") == ":5");
    }
    let output = compact(first);
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.lines().count() == 3, "{output:?}");
    wait("a deletion", || ask(first, "DEL 0").starts_with(':'));

    drop(nodes.pop());
    wait("a leader", || ask(first, "SET last x") == "+OK");
    let output = compact(first);
    let (text, error) = (&output.stdout, String::from_utf8_lossy(&output.stderr));
    assert_eq!(String::from_utf8_lossy(text).lines().count(), 2, "{output:?}");
    assert!(output.status.code() == Some(2) && error.contains("node 3 at"), "{output:?}");
    wait("a freed segment", || [1, 2].iter().all(|&id| oldest_segment(&data(id)) > Some(1)));

    assert_eq!(ask(first, "CLUSTER COMPACT soon"), "-ERR syntax error");
    drop(nodes);
    let _nodes = [start(1), start(2)];
    run("DBSIZE", ":5");
}
