//! Libraries and frameworks that keep their data in Redis, used as their documentation shows.

use std::path::Path;

use super::{Served, free_ports};
use crate::common::folder;
use crate::common::tools::{NODE, PYTHON, Tool};

/// The package, and the program that uses it.
const APPLICATIONS: [(&str, Tool, &str); 5] = [
    ("python-redis-lock", PYTHON, "lock.py"),
    ("Django", PYTHON, "site_cache.py"),
    ("Bull", NODE, "queue.js"),
    ("connect-redis", NODE, "sessions.js"),
    ("rate-limiter-flexible", NODE, "limiter.js"),
];

/// Whether the program ran to its end. `None`: its package is not installed.
fn run(program: Tool, script: &str, port: u16) -> Option<Result<(), String>> {
    let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/applications");
    let mut command = program.command()?;
    command.arg(scripts.join(script)).env("URL", format!("redis://127.0.0.1:{port}/0"));
    let ran = command.output().expect("an application");
    let errors = String::from_utf8_lossy(&ran.stderr);
    let is_absent = ["No module named", "Cannot find module"].iter().any(|it| errors.contains(it));
    (!is_absent).then(|| if ran.status.success() { Ok(()) } else { Err(errors.into_owned()) })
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
