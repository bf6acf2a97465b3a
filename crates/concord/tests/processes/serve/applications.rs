//! Libraries and frameworks that keep their data in Redis, used as their documentation shows.

use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use super::{Client, PATIENCE, Process, Served, free_ports};
use crate::common::folder;
use crate::common::tools::{NODE, PYTHON, REDIS_SERVER, Tool};

/// The package, and the program that uses it.
const APPLICATIONS: [(&str, Tool, &str); 5] = [
    ("python-redis-lock", PYTHON, "lock.py"),
    ("Django", PYTHON, "site_cache.py"),
    ("Bull", NODE, "queue.js"),
    ("connect-redis", NODE, "sessions.js"),
    ("rate-limiter-flexible", NODE, "limiter.js"),
];

/// The output of the program, or its errors if it failed. `None`: its package is not installed.
fn run(program: Tool, script: &str, port: u16) -> Option<Result<String, String>> {
    let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/applications");
    let mut command = program.command()?;
    command.arg(scripts.join(script)).env("URL", format!("redis://127.0.0.1:{port}/0"));
    let ran = command.output().expect("an application");
    let errors = String::from_utf8_lossy(&ran.stderr);
    let is_absent = ["No module named", "Cannot find module"].iter().any(|it| errors.contains(it));
    let output = String::from_utf8_lossy(&ran.stdout).into_owned();
    (!is_absent).then(|| if ran.status.success() { Ok(output) } else { Err(errors.into_owned()) })
}

// The gate reads the two lines that this test prints.
#[test]
fn applications_work_as_they_are() {
    let here = folder("serve-applications");
    let port = free_ports();
    let served = Served::start(&here, &["--local", "3", "--port", &port.to_string()]);
    served.line("stop all");
    let (mut tested, mut absent) = (Vec::new(), Vec::new());
    std::thread::scope(|scope| {
        // Side by side, each at another node.
        let runs: Vec<_> = (0..)
            .zip(APPLICATIONS)
            .map(|(at, (name, program, script))| {
                (name, scope.spawn(move || run(program, script, port + at % 3)))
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

/// A `redis-server` on this port. `None`: it is not installed.
fn redis_server(here: &Path, port: u16) -> Option<Served> {
    let mut command = REDIS_SERVER.command()?;
    command.args(["--bind", "127.0.0.1", "--port", &port.to_string(), "--save", ""]);
    let process = command.current_dir(here).stdout(Stdio::null()).spawn().expect("a server");
    let (served, begin) =
        (Served { process: Process(process), lines: std::sync::mpsc::channel().1 }, Instant::now());
    while Client::connect(port).is_none() {
        assert!(begin.elapsed() < PATIENCE, "redis-server does not listen");
        std::thread::sleep(Duration::from_millis(20));
    }
    Some(served)
}

/// Runs a program at one of three nodes and at `redis-server`, and compares its results.
fn gives_the_results_of_redis(name: &str, script: &str) {
    let here = folder("serve-queues");
    let port = free_ports();
    let served = Served::start(&here, &["--local", "3", "--port", &port.to_string()]);
    served.line("stop all");
    let Some(_redis) = redis_server(&here, port + 3) else { return };
    super::lost::ask(port + 1, &["XLEN", "ready"]);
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
fn bull_with_10_000_jobs_gives_the_results_of_redis() {
    gives_the_results_of_redis("Bull", "bull-large.js");
}

#[test]
fn bullmq_with_10_000_jobs_gives_the_results_of_redis() {
    gives_the_results_of_redis("BullMQ", "bullmq-large.js");
}
