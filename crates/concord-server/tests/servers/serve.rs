//! End-to-end tests of `serve`, with real processes, sockets and disks, and `kill -9`.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use testkit::tools::{NODE, PYTHON, REDIS_BENCHMARK, Tool};

use crate::harness::{
    Client, Outcome, SERVER, Server, TIMEOUT, ctl, free_ports, run_server, signal, temp_dir,
};

/// A client operation on the list: a push or a read.
struct Operation {
    /// The element pushed, or `None` for a read.
    element: Option<String>,
    started: Instant,
    end: Instant,
    /// The elements read, or the length of the list after a push. `None` if the outcome is unknown.
    outcome: Option<Result<Vec<String>, usize>>,
}

fn push_and_read(port: u16, next: &AtomicU64, stop: &AtomicBool) -> Vec<Operation> {
    let mut operations = Vec::new();
    let mut client = None;
    let mut iteration = 0;
    while !stop.load(Ordering::Relaxed) {
        iteration += 1;
        let Some(connected) = client.as_mut() else {
            client = Client::connect(port + iteration % 3);
            std::thread::sleep(Duration::from_millis(5));
            continue;
        };

        let element = (iteration % 4 > 0).then(|| next.fetch_add(1, Ordering::Relaxed).to_string());
        let started = Instant::now();
        let reply = match &element {
            Some(element) => connected.call_lines(&["RPUSH", "list", element]),
            None => connected.call_lines(&["LRANGE", "list", "0", "-1"]),
        };
        let end = Instant::now();

        let outcome = match reply.as_deref() {
            Some([first, ..]) if first.starts_with("-CLUSTERDOWN") => continue,
            Some([first, ..]) if first.starts_with('-') => {
                assert!(first.starts_with("-UNKNOWN"), "{first}");
                None
            }
            Some([first]) if first.starts_with(':') => Some(Err(first[1..].parse().expect(first))),
            Some([_, rest @ ..]) => Some(Ok(rest.iter().skip(1).step_by(2).cloned().collect())),
            _ => {
                client = None;
                None
            }
        };
        operations.push(Operation { element, started, end, outcome });
    }
    operations
}

/// Asserts that the history is linearizable. Each push returns its position, so this is the case
/// exactly if every read is a prefix of the final list, every acknowledged element is at its
/// position and nowhere else, and lengths never decrease in real time.
fn assert_linearizable(operations: &[Operation], last: &[String]) {
    let positions: BTreeMap<&String, usize> = last.iter().zip(1..).collect();
    assert_eq!(positions.len(), last.len(), "an element was pushed twice");
    let len = |operation: &Operation| match operation.outcome.as_ref()? {
        Ok(elements) => Some(elements.len()),
        Err(len) => Some(*len),
    };

    let mut ends: Vec<(Instant, usize)> = Vec::new();
    for operation in operations {
        match (&operation.outcome, &operation.element) {
            (Some(Ok(elements)), _) => {
                assert!(last.starts_with(elements), "a read is not a prefix of the final list")
            }
            (Some(Err(position)), Some(element)) => {
                assert_eq!(
                    positions.get(element),
                    Some(position),
                    "element {element} was acknowledged"
                );
            }
            _ => {}
        }
        ends.extend(len(operation).map(|len| (operation.end, len)));
    }

    ends.sort();
    // Compute the greatest length returned up to each point in time.
    for index in 1..ends.len() {
        ends[index].1 = ends[index].1.max(ends[index - 1].1);
    }

    for operation in operations {
        let before = ends.partition_point(|end| end.0 < operation.started);
        let floor = before.checked_sub(1).map_or(0, |index| ends[index].1);
        let least = floor + usize::from(operation.element.is_some());
        assert!(len(operation).is_none_or(|len| len >= least), "stale response");
    }
}

#[test]
fn list_stays_linearizable_while_nodes_are_killed() {
    let dir = temp_dir("serve-kill");
    let port = free_ports();
    let server = Server::start(&dir, &["--local", "3", "--port", &port.to_string()]);
    let process = |line: String| line.rsplit(' ').next().expect("a number").to_owned();
    let mut processes: Vec<String> =
        (1..=3).map(|id| process(server.wait_for_line(&format!("node {id} serves")))).collect();

    let (next, stop) = (AtomicU64::new(0), AtomicBool::new(false));
    let operations: Vec<Operation> = std::thread::scope(|scope| {
        let client = || scope.spawn(|| push_and_read(port, &next, &stop));
        let clients: Vec<_> = std::iter::repeat_with(client).take(6).collect();
        for index in 0..3 {
            // A leader that is paused for longer than the election timeout must not serve stale
            // reads when it resumes (etcd#20418).
            std::thread::sleep(Duration::from_millis(300));
            signal("-STOP", &processes[(index + 1) % 3]);
            std::thread::sleep(Duration::from_millis(1_200));
            signal("-CONT", &processes[(index + 1) % 3]);
            std::thread::sleep(Duration::from_millis(300));
            signal("-KILL", &processes[index]);
            processes[index] = process(server.wait_for_line(&format!("node {} serves", index + 1)));
        }
        stop.store(true, Ordering::Relaxed);
        clients.into_iter().flat_map(|client| client.join().expect("a client")).collect()
    });

    let started = Instant::now();
    let last = loop {
        let reply = Client::connect(port)
            .and_then(|mut client| client.call_lines(&["LRANGE", "list", "0", "-1"]));
        match reply.as_deref() {
            Some([first, rest @ ..]) if first.starts_with('*') => {
                break rest.iter().skip(1).step_by(2).cloned().collect::<Vec<_>>();
            }
            _ => assert!(started.elapsed() < TIMEOUT, "no response after the last restart"),
        }
    };

    let completed = operations.iter().filter(|operation| operation.outcome.is_some()).count();
    assert!(completed > 200, "only {completed} operations completed");
    assert_linearizable(&operations, &last);
}

/// Popular client libraries, each with its interpreter and test script. A script takes a port and
/// the file of steps.
const CLIENTS: [(&str, Tool, &str); 3] = [
    ("redis-py", PYTHON, "redis-py.py"),
    ("ioredis", NODE, "ioredis.js"),
    ("node-redis", NODE, "node-redis.js"),
];

// CI parses the two lines that this test prints.
#[test]
fn unmodified_clients_work() {
    let dir = temp_dir("serve-clients");
    let port = free_ports();
    let server = Server::start(&dir, &["--local", "3", "--port", &port.to_string()]);
    server.wait_for_line("stop all");

    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/clients");
    let (mut tested, mut absent) = (Vec::new(), Vec::new());
    for (index, (name, program, script)) in (0..).zip(CLIENTS) {
        let Some(mut command) = program.command() else {
            absent.push(name);
            continue;
        };
        command.arg(data.join(script)).arg((port + index).to_string()).arg(data.join("steps.json"));
        let output = command.output().expect("a client");
        let errors = String::from_utf8_lossy(&output.stderr);
        if errors.contains("No module named 'redis'") || errors.contains("Cannot find module") {
            absent.push(name);
        } else {
            assert!(output.status.success(), "{name}: {errors}");
            tested.push(name);
        }
    }

    if let Some(mut benchmark) = REDIS_BENCHMARK.command() {
        benchmark.args(["-p", &port.to_string(), "-q", "-n", "500"]);
        benchmark.args(["-t", "set,get,incr,lpush,rpush,lpop,rpop,lrange,mset"]);
        let output = benchmark.output().expect("a client");
        assert!(output.status.success(), "redis-benchmark: {output:?}");
        tested.push("redis-benchmark");
    }

    if !tested.is_empty() {
        println!("clients tested: {}", tested.join(", "));
    }
    if !absent.is_empty() {
        println!("clients absent: {}", absent.join(", "));
    }
}

#[test]
fn data_survives_graceful_restart() {
    let dir = temp_dir("serve-stop");
    let port = free_ports();
    // Both binaries can serve from the same data directory. Only CI supplies the second.
    let concord = option_env!("TEST_CONCORD").unwrap_or_else(|| {
        println!("tool absent: concord: its command `serve` was not tested");
        SERVER
    });
    for (start_count, binary) in [(1, SERVER), (2, concord), (3, SERVER)] {
        let mut server =
            Server::start_binary(binary.as_ref(), &dir, &["--port", &port.to_string()]);
        server.wait_for_line("connect with");
        let mut client = Client::connect(port).expect("a connection");
        assert_eq!(client.call_lines(&["INCR", "lives"]), Some(vec![format!(":{start_count}")]));
        assert_eq!(server.terminate(), Some(0));
        let mut rest = Vec::new();
        assert_eq!(client.0.read_to_end(&mut rest).unwrap_or(0), 0, "{rest:?}");
    }
}

#[test]
fn public_address_requires_password() {
    let dir = temp_dir("serve-open");
    let output = run_server(&dir, &["serve", "--node", "1", "--member", "1=0.0.0.0:0"]);
    assert_eq!(output.code, 2, "{output:?}");
    assert!(output.err.contains("--password-file"), "{output:?}");
}

#[test]
fn invalid_member_options_are_rejected() {
    let dir = temp_dir("serve-members");
    for (arguments, hint) in [
        (&["--node", "1", "--member", "127.0.0.1:1"][..], "NUMBER=HOST:PORT"),
        (&["--node", "2", "--member", "1=127.0.0.1:1"], "number 2"),
        (&["--node", "1"], "--member"),
        (&["--node", "1", "--member", "1=127.0.0.1:65000"], "below 64536"),
        (&["--password-file", "absent"], "absent"),
    ] {
        let output = run_server(&dir, &[&["serve"], arguments].concat());
        assert_eq!(output.code, 2, "{arguments:?}: {output:?}");
        assert!(output.err.contains(hint), "{arguments:?}: {}", output.err);
    }
}

#[test]
fn join_leave_backup_and_restore_keep_keys() {
    let dir = temp_dir("serve-members");
    let port = free_ports();
    let [first, second] = [port, port + 1].map(|port| port.to_string());
    let mut one = Server::start(&dir, &["--port", &first, "--data", "one"]);
    one.wait_for_line("connect with");
    let mut client = Client::connect(port).expect("a server");
    client.call_lines(&["RPUSH", "list", "a", "b"]).expect("a reply");

    let contact = format!("127.0.0.1:{port}");
    let join = ["--join", &contact, "--port", &second, "--data", "two"];
    let mut two = Server::start(&dir, &join);
    two.wait_for_line("node 2 is a member");

    // The second start needs only the data directory.
    assert_eq!(two.terminate(), Some(0));
    let Outcome(code, text) = ctl(port, &["status"]);
    assert!(text.contains("does not answer") && code == 1, "{text}");
    let mut two = Server::start(&dir, &["--data", "two"]);
    two.wait_for_line("connect with");
    let Outcome(code, text) = ctl(port, &["transfer", "2"]);
    assert_eq!((&*text, code), ("node 2 leads\n", 0));
    let backup = dir.join("keys.resp");
    let backup = backup.to_str().expect("a path");
    assert_eq!(ctl(port, &["backup", backup]).0, 0);

    let Outcome(code, text) = ctl(port, &["remove", "1"]);
    assert!(text.contains("was removed") && code == 0, "{text}");
    assert_eq!(one.exit_code(), Some(2), "a removed node exits by itself");
    let mut client = Client::connect(port + 1).expect("a server");
    let list = client.call_lines(&["LRANGE", "list", "0", "-1"]).expect("a reply");
    assert_eq!(list, ["*2", "$1", "a", "$1", "b"]);
    let Outcome(code, text) = ctl(port + 1, &["restore", backup]);
    assert!(text.contains("has 1 keys") && code == 2, "{text}");
    client.call_lines(&["FLUSHALL"]).expect("a reply");
    assert_eq!(ctl(port + 1, &["restore", backup]).0, 0);
    assert_eq!(client.call_lines(&["LLEN", "list"]).expect("a reply"), [":2"]);
    assert_eq!(two.terminate(), Some(0));
}
