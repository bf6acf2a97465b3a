//! Local cluster (`serve --local`): starts and supervises one process per node.
//!
//! | a node | action |
//! |---|---|
//! | was killed or crashed | restart it after [`RESTART_DELAY`] |
//! | exited with code 2 | none, because a restart would fail in the same way |

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};

use super::{PAUSE, Serve};
use crate::environment;
use crate::exit::{BAD_INPUT, BadInput, Ending};
use crate::say::note;

/// The delay before a restart, so that users can observe the failover.
const RESTART_DELAY: Duration = Duration::from_secs(5);

const KILL: &str = if cfg!(windows) { "taskkill /F /PID" } else { "kill -9" };

struct Node {
    id: u32,
    process: Child,
    state: State,
}

enum State {
    Running,
    /// The process exited at this time, and will be restarted.
    Exited(Instant),
    Failed,
}

pub(super) fn run(serve: &Serve, count: u32, stop: &AtomicBool) -> Result<Ending, BadInput> {
    let last = u32::from(serve.port()) + count - 1;
    if last + 1_000 > u32::from(u16::MAX) {
        return Err(BadInput::at("--port", "it must be below 64500"));
    }

    let mut nodes = Vec::new();
    for id in 1..=count {
        let process = start(serve, id, count)?;
        nodes.push(Node { id, process, state: State::Running });
    }
    for node in &mut nodes {
        let line = first_line(&mut node.process);
        if line.is_empty() {
            // The node has printed the reason to standard error.
            return Err(BadInput::new(format_args!("node {} did not start", node.id)));
        }
        note!("{line}, process {}", node.process.id());
    }

    let (port, tls) = (serve.port(), serve.tls.for_redis_cli());
    note!("");
    note!("connect to any of them:  redis-cli -p {port}{tls}");
    note!("find the leader:         redis-cli -p {port}{tls} info raft");
    note!("kill a node:             {KILL} PROCESS");
    note!("stop all:                Ctrl-C; the data stays in {}", serve.data.display());

    while !stop.load(Ordering::Relaxed) {
        std::thread::sleep(PAUSE);
        for node in &mut nodes {
            node.supervise(serve, count)?;
        }
        if nodes.iter().all(|node| matches!(node.state, State::Failed)) {
            return Err(BadInput::new("no node is left"));
        }
    }

    // A node exits when its standard input closes.
    for node in &mut nodes {
        drop(node.process.stdin.take());
    }
    for node in &mut nodes {
        let _ = node.process.wait();
    }
    Ok(Ending::Holds)
}

impl Node {
    fn supervise(&mut self, serve: &Serve, count: u32) -> Result<(), BadInput> {
        match self.state {
            State::Running => {
                let Ok(Some(status)) = self.process.try_wait() else {
                    return Ok(());
                };
                let id = self.id;
                // The node has printed the reason to standard error.
                if status.code() == Some(BAD_INPUT.into()) {
                    note!("node {id} has exited ({status}) and is not started again");
                    self.state = State::Failed;
                } else {
                    let seconds = RESTART_DELAY.as_secs();
                    note!("node {id} has exited ({status}) and starts again in {seconds} s");
                    self.state = State::Exited(Instant::now());
                }
            }
            State::Exited(exited_at) if exited_at.elapsed() >= RESTART_DELAY => {
                self.process = start(serve, self.id, count)?;
                self.state = State::Running;
                let line = first_line(&mut self.process);
                if !line.is_empty() {
                    note!("{line}, process {}", self.process.id());
                }
            }
            State::Exited(_) | State::Failed => {}
        }
        Ok(())
    }
}

fn start(serve: &Serve, id: u32, count: u32) -> Result<Child, BadInput> {
    let mut command = node_command(serve, id, count)?;
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    command.spawn().map_err(BadInput::new)
}

fn node_command(serve: &Serve, id: u32, count: u32) -> Result<Command, BadInput> {
    let program = std::env::current_exe().map_err(BadInput::new)?;
    let mut command = Command::new(program);
    // This process has already applied the `CONCORD_` variables, so the child must not inherit
    // them.
    for (_, variable) in environment::variables(&Serve::augment_args(clap::Command::new("serve"))) {
        command.env_remove(variable);
    }

    command.args(["serve", "--until-eof", "--cluster", &serve.cluster]);
    command.arg("--data").arg(serve.data.join(id.to_string()));
    command.args(["--node", &id.to_string()]);
    command.args(["--clients-max", &serve.clients_max.to_string()]);
    command.args(["--step-limit", &serve.step_limit.as_secs_f64().to_string()]);
    command.args(["--election-timeout", &serve.election_timeout.as_secs_f64().to_string()]);
    command.args(["--compare-interval", &serve.compare_interval.as_secs_f64().to_string()]);
    command.args(["--memory-shares", &count.to_string()]);
    if let Some(bytes) = serve.memory_max {
        command.args(["--memory-max", &bytes.to_string()]);
        command.args(["--memory-policy", serve.memory_policy.name()]);
    }
    if let Some(id) = serve.cluster_id {
        command.args(["--cluster-id", &format!("{id:016x}")]);
    }
    if let Some(entries) = serve.snapshot_entries {
        command.args(["--snapshot-entries", &entries.to_string()]);
    }
    if let Some(level) = serve.log_level.to_possible_value() {
        command.args(["--log-level", level.get_name()]);
    }
    for member in 1..=count {
        let port = u32::from(serve.port()) + member - 1;
        command.arg("--member").arg(format!("{member}=127.0.0.1:{port}"));
    }
    for (option, file) in serve.passwords.options().into_iter().chain(serve.tls.options()) {
        command.arg(option).arg(file);
    }
    Ok(command)
}

fn first_line(process: &mut Child) -> String {
    let mut line = String::new();
    if let Some(output) = process.stdout.take() {
        let _ = BufReader::new(output).read_line(&mut line);
    }
    line.trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use clap::FromArgMatches;

    use super::*;

    /// The options that the supervisor uses itself, or that have no effect on loopback addresses or
    /// without `--join`.
    const CONSUMED: [&str; 6] = ["local", "port", "config", "open", "address", "joined"];

    #[test]
    fn each_option_is_forwarded_consumed_or_rejected() {
        let parser = Serve::augment_args(clap::Command::new("serve"));
        let line = "serve --local 1 --cluster-id 5f3a9c0e7b1d2486 --memory-max 1G --password-file p \
                    --previous-password-file o --snapshot-entries 9 --tls-ca a --tls-cert c \
                    --tls-key k";
        let matches = parser.clone().try_get_matches_from(line.split(' ')).unwrap();
        let command = node_command(&Serve::from_arg_matches(&matches).unwrap(), 1, 1).unwrap();

        for option in parser.get_arguments() {
            let name = option.get_long().unwrap();
            let is_forwarded = command.get_args().any(|arg| arg == format!("--{name}").as_str());
            let conflicts = parser.get_arg_conflicts_with(option);
            let is_rejected = conflicts.iter().any(|other| other.get_id() == "local");
            assert!(
                is_forwarded || is_rejected || CONSUMED.contains(&name),
                "--local ignores --{name}"
            );
        }
    }
}
