//! Libraries and frameworks that keep their data in Redis, used as their documentation shows.

use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use testkit::tools::{NODE, PYTHON, REDIS_SERVER, Tool};

use crate::harness::{Client, Process, Server, TIMEOUT, call, free_ports, temp_dir};

/// Each package, with its interpreter and the script that uses it.
const APPLICATIONS: [(&str, Tool, &str); 5] = [
    ("python-redis-lock", PYTHON, "lock.py"),
    ("Django", PYTHON, "site_cache.py"),
    ("Bull", NODE, "queue.js"),
    ("connect-redis", NODE, "sessions.js"),
    ("rate-limiter-flexible", NODE, "limiter.js"),
];

/// The output of the script, or its errors if it failed. `None` if its package is not installed.
fn run(program: Tool, script: &str, port: u16) -> Option<Result<String, String>> {
    let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/applications");
    let mut command = program.command()?;
    command.arg(scripts.join(script)).env("URL", format!("redis://127.0.0.1:{port}/0"));
    let output = command.output().expect("an application");
    let errors = String::from_utf8_lossy(&output.stderr);
    let is_absent = ["No module named", "Cannot find module"].iter().any(|it| errors.contains(it));
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    (!is_absent)
        .then(|| if output.status.success() { Ok(stdout) } else { Err(errors.into_owned()) })
}

// CI parses the two lines that this test prints.
#[test]
fn unmodified_applications_work() {
    let dir = temp_dir("serve-applications");
    let port = free_ports();
    let server = Server::start(&dir, &["--local", "3", "--port", &port.to_string()]);
    server.wait_for_line("stop all");

    let (mut tested, mut absent) = (Vec::new(), Vec::new());
    std::thread::scope(|scope| {
        // Run them concurrently, spread over the nodes.
        let runs: Vec<_> = (0..)
            .zip(APPLICATIONS)
            .map(|(index, (name, program, script))| {
                (name, scope.spawn(move || run(program, script, port + index % 3)))
            })
            .collect();
        for (name, run) in runs {
            match run.join().expect("an application") {
                Some(outcome) => {
                    outcome.unwrap_or_else(|errors| panic!("{name}: {errors}"));
                    tested.push(name);
                }
                None => absent.push(name),
            }
        }
    });

    for (verdict, names) in [("tested", tested), ("absent", absent)] {
        if !names.is_empty() {
            println!("applications {verdict}: {}", names.join(", "));
        }
    }
}

/// Starts a `redis-server` on this port. `None` if it is not installed.
fn redis_server(dir: &Path, port: u16) -> Option<Server> {
    let mut command = REDIS_SERVER.command()?;
    command.args(["--bind", "127.0.0.1", "--port", &port.to_string(), "--save", ""]);
    let process = command.current_dir(dir).stdout(Stdio::null()).spawn().expect("a server");
    let (server, started) = (Server::from(Process(process)), Instant::now());
    while Client::connect(port).is_none() {
        assert!(started.elapsed() < TIMEOUT, "redis-server does not listen");
        std::thread::sleep(Duration::from_millis(20));
    }
    Some(server)
}

/// Runs a script against one of three nodes and against `redis-server`, and compares the results.
fn assert_matches_redis(name: &str, script: &str) {
    let dir = temp_dir("serve-queues");
    let port = free_ports();
    let server = Server::start(&dir, &["--local", "3", "--port", &port.to_string()]);
    server.wait_for_line("stop all");
    let Some(_redis) = redis_server(&dir, port + 3) else { return };
    call(port + 1, &["XLEN", "ready"]);

    let results = |port| {
        let outcome = run(NODE, script, port)?;
        Some(outcome.unwrap_or_else(|errors| panic!("{name}, port {port}: {errors}")))
    };
    let Some(expected) = results(port + 3) else {
        return println!("tool absent: {name}: large queues were not tested");
    };
    assert!(expected.contains("10000"), "{expected}");
    assert_eq!(results(port + 1), Some(expected));
}

#[test]
fn bull_matches_redis_with_10_000_jobs() {
    assert_matches_redis("Bull", "bull-large.js");
}

#[test]
fn bullmq_matches_redis_with_10_000_jobs() {
    assert_matches_redis("BullMQ", "bullmq-large.js");
}
