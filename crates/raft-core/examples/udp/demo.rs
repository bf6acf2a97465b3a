//! Crash recovery demo: runs three nodes as processes, kills them, and checks the recovered state.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::net::{Ipv4Addr, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{self, Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};
use std::{env, thread};

use raft_core::transport::codec::{Bincode, Framing};

use super::node::Failure;

const NODES: usize = 3;

/// How long to wait for a line or a leader. It is generous, for a machine under load.
const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn run() -> Result<(), Failure> {
    let directory = env::temp_dir().join(format!("raft-udp-{}", process::id()));
    fs::create_dir(&directory)?;
    let outcome = kill_and_restart(&directory);
    fs::remove_dir_all(&directory)?;
    outcome
}

fn kill_and_restart(directory: &Path) -> Result<(), Failure> {
    let logs: Vec<PathBuf> = (0..NODES).map(|id| directory.join(format!("n{id}.log"))).collect();
    logs.iter().try_for_each(|log| File::create_new(log).map(drop))?;
    let ports = free_ports()?;
    let start_all = || -> io::Result<Vec<Node>> {
        (0..NODES).map(|id| Node::start(id, &logs[id], &ports)).collect()
    };

    let mut nodes = start_all()?;
    let mut acknowledged = vec!["first".to_owned()];
    let leader = commit(&mut nodes, "first")?;
    println!("n{leader} has committed a line");

    nodes.retain(|node| node.id != leader);
    for number in 0..40 {
        let line = format!("{number:01000}");
        commit(&mut nodes, &line)?;
        acknowledged.push(line);
    }
    println!("n{leader} is killed; the others commit 40 kB, which takes several datagrams");

    // A crash in the middle of a write leaves a partial frame.
    let torn = nodes[0].id;
    drop(nodes);
    let mut frame = Vec::new();
    Framing::new(Bincode, 64).encode("never acknowledged", &mut frame)?;
    File::options().append(true).open(&logs[torn])?.write_all(&frame[..10])?;
    println!("all nodes are killed, and the log of n{torn} ends with a torn write");

    let mut nodes = start_all()?;
    commit(&mut nodes, "last")?;
    acknowledged.push("last".to_owned());
    for node in &mut nodes {
        while !node.applied.iter().any(|line| line == "last") {
            node.next_line()?;
        }
        // A retry after an unknown outcome may have committed a line twice.
        node.applied.dedup();
        if node.applied != acknowledged {
            return Err(format!("n{} applied different lines", node.id).into());
        }
        println!("n{} has restarted, and applied all {} lines", node.id, acknowledged.len());
    }
    Ok(())
}

/// Ports on the loopback interface that were free a moment ago.
fn free_ports() -> io::Result<Vec<String>> {
    let sockets = (0..NODES).map(|_| UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)));
    let sockets: Vec<UdpSocket> = sockets.collect::<io::Result<_>>()?;
    sockets.iter().map(|socket| Ok(socket.local_addr()?.port().to_string())).collect()
}

/// Proposes a line to each node in turn until one commits it, and returns the ID of that node.
fn commit(nodes: &mut [Node], line: &str) -> Result<usize, Failure> {
    let start = Instant::now();
    while start.elapsed() < TIMEOUT {
        for node in &mut *nodes {
            if node.propose(line)? {
                return Ok(node.id);
            }
        }
        thread::sleep(Duration::from_millis(20));
    }
    Err("no node has committed the line".into())
}

/// A node in a child process. Dropping it kills the process without warning, like `kill -9`.
struct Node {
    id: usize,
    process: Child,
    output: Receiver<String>,
    applied: Vec<String>,
}

impl Node {
    fn start(id: usize, log: &Path, ports: &[String]) -> io::Result<Self> {
        let mut command = Command::new(env::current_exe()?);
        command.arg(id.to_string()).arg(log).args(ports);
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;

        let lines = BufReader::new(process.stdout.take().expect("stdout is piped")).lines();
        let (sender, output) = mpsc::channel();
        thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| sender.send(line)));
        Ok(Self { id, process, output, applied: Vec::new() })
    }

    /// Proposes a line, and returns whether the node reports it as committed.
    fn propose(&mut self, line: &str) -> Result<bool, Failure> {
        writeln!(self.process.stdin.as_mut().expect("stdin is piped"), "{line}")?;
        loop {
            let response = self.next_line()?;
            if response == "ok" || response.starts_with("error: ") {
                return Ok(response == "ok");
            }
        }
    }

    fn next_line(&mut self) -> Result<String, Failure> {
        let line = self.output.recv_timeout(TIMEOUT);
        let line = line.map_err(|error| format!("n{} does not respond: {error}", self.id))?;
        self.applied.extend(line.strip_prefix("applied: ").map(str::to_owned));
        Ok(line)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
