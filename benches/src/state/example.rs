//! Driver for the example programs of `service`, which read requests from standard input.

use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use super::process::{Process, TIMEOUT};

pub(super) fn peak_bytes(nodes: &[Node]) -> io::Result<u64> {
    nodes.iter().try_fold(0, |peak, node| Ok(node.process.peak_bytes()?.max(peak)))
}

/// A running example, which prints one response line per request line.
pub(super) struct Node {
    pub(super) process: Process,
    input: ChildStdin,
    output: Receiver<String>,
    directory: PathBuf,
}

impl Node {
    pub(super) fn start(command: &mut Command, directory: PathBuf) -> io::Result<Self> {
        let mut process = Process::start(command.stdin(Stdio::piped()).stdout(Stdio::piped()))?;
        let pipes = process.0.stdin.take().zip(process.0.stdout.take());
        let (input, lines) = pipes.ok_or_else(|| io::Error::other("the node has no pipes"))?;
        let (sender, output) = channel();
        let lines = BufReader::new(lines).lines().map_while(Result::ok);
        thread::spawn(move || {
            lines.filter(|it| it != "started").try_for_each(|it| sender.send(it))
        });
        Ok(Self { process, input, output, directory })
    }

    /// Repeats a request until it succeeds. All requests of the benchmark are idempotent.
    pub(super) fn call(&mut self, request: &str) -> io::Result<String> {
        let Self { process, input, output, .. } = self;
        process.retry(|| {
            writeln!(input, "{request}")?;
            let line = output.recv_timeout(TIMEOUT);
            let line = line.map_err(io::Error::other)?;
            if line.starts_with("error") { Err(io::Error::other(line)) } else { Ok(line) }
        })
    }

    pub(super) fn check_len(&mut self, keys: u64) -> io::Result<()> {
        match self.call("len")? {
            found if found == keys.to_string() => Ok(()),
            found => Err(io::Error::other(format!("a node has {found} of {keys} keys"))),
        }
    }

    /// The size of the data directory without the database, which is in subdirectories.
    pub(super) fn log_bytes(&self) -> u64 {
        let entries = fs::read_dir(&self.directory).into_iter().flatten().flatten();
        let files = entries.filter_map(|entry| entry.metadata().ok()).filter(fs::Metadata::is_file);
        files.map(|file| file.len()).sum()
    }
}
