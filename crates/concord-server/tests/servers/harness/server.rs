//! A server process, its standard output and its signals.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, Receiver};

use super::{Process, SERVER, TIMEOUT, wait_for};

/// A running server, which is killed when it is dropped. The nodes of a local cluster exit with it.
pub(crate) struct Server {
    pub(crate) process: Process,
    lines: Receiver<String>,
}

impl Server {
    pub(crate) fn start(dir: &Path, arguments: &[&str]) -> Self {
        Self::start_binary(SERVER.as_ref(), dir, arguments)
    }

    pub(crate) fn start_binary(binary: &Path, dir: &Path, arguments: &[&str]) -> Self {
        let mut process = Command::new(binary)
            .arg("serve")
            .args(arguments)
            .current_dir(dir)
            .stdout(Stdio::piped())
            .spawn()
            .expect("the binary runs");
        let output = process.stdout.take().expect("an output");
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                let _ = sender.send(line);
            }
        });
        Self { process: Process(process), lines }
    }

    /// Waits for the next output line that contains `text`.
    pub(crate) fn wait_for_line(&self, text: &str) -> String {
        loop {
            let line = self.lines.recv_timeout(TIMEOUT).expect(text);
            if line.contains(text) {
                return line;
            }
        }
    }

    /// Sends SIGTERM, and returns the exit code.
    pub(crate) fn terminate(&mut self) -> Option<i32> {
        signal("-TERM", &self.process.id().to_string());
        self.exit_code()
    }

    /// Waits for the server to exit.
    pub(crate) fn exit_code(&mut self) -> Option<i32> {
        wait_for("the server's exit", || self.process.try_wait().expect("a status")).code()
    }
}

impl From<Process> for Server {
    /// For a process whose output goes elsewhere.
    fn from(process: Process) -> Self {
        Self { process, lines: mpsc::channel().1 }
    }
}

/// Sends a signal. After `-STOP`, waits until no thread runs: they stop some time after `kill` ends.
pub(crate) fn signal(signal: &str, process: &str) {
    let sent = Command::new("kill").args([signal, process]).status();
    assert!(sent.expect("`kill` runs").success());
    if signal == "-STOP" {
        wait_for("the pause", || (!has_running_thread(process)).then_some(()));
    }
}

/// Always `false` on a system without `/proc`.
fn has_running_thread(process: &str) -> bool {
    let threads =
        std::fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    let mut reports =
        threads.filter_map(|it| std::fs::read_to_string(it.path().join("status")).ok());
    reports.any(|report| ["R", "S", "D"].iter().any(|it| report.contains(&format!("State:\t{it}"))))
}
