//! A temporary directory with servers that log to files in it.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use tempfile::TempDir;

use super::{Process, SERVER, expect, request, reserve_port, send};

/// A directory for data and logs, and the client ports of up to three nodes.
pub(crate) struct Site {
    root: TempDir,
    pub(crate) ports: [u16; 3],
    /// The binary of the nodes that start from now on.
    pub(crate) binary: PathBuf,
}

impl Site {
    pub(crate) fn new() -> Self {
        Self::in_dir(tempfile::tempdir().expect("a directory"))
    }

    pub(crate) fn in_dir(root: TempDir) -> Self {
        Self { root, ports: [(); 3].map(|()| reserve_port()), binary: SERVER.into() }
    }

    pub(crate) fn path(&self) -> &Path {
        self.root.path()
    }

    pub(crate) fn data(&self, node: usize) -> PathBuf {
        self.path().join(node.to_string())
    }

    /// Runs `serve` in this directory. The options or variables must make it listen at `port`.
    pub(crate) fn serve(
        &self,
        name: &str,
        port: u16,
        options: &[&str],
        variables: &[(&str, &str)],
    ) -> Node {
        let log = self.path().join(format!("{name}.txt"));
        let mut command = Command::new(&self.binary);
        command.arg("serve").args(options).envs(variables.iter().copied()).current_dir(self.path());
        Node { process: Process::start(&mut command, &log), port, log }
    }

    /// Starts a cluster of one node, at the first port.
    pub(crate) fn single(&self, options: &[&str]) -> Node {
        let own = ["--data", "1", "--port", &self.ports[0].to_string()];
        self.serve("1", self.ports[0], &[&own, options].concat(), &[])
    }

    /// Starts one of the members 1, 2 and 3, which have these ports.
    pub(crate) fn member(&self, node: usize, ports: [u16; 3], options: &[&str]) -> Node {
        let (id, port, data) = (node.to_string(), ports[node - 1], self.data(node));
        let members = [1, 2, 3].map(|id| format!("--member={id}=127.0.0.1:{}", ports[id - 1]));
        let (data, http) = (data.to_str().expect("UTF-8"), (port + 2).to_string());
        let own = ["--node", &id, "--data", data, "--metrics-port", &http];
        let options = [&own, &members.each_ref().map(String::as_str)[..], options].concat();
        self.serve(&id, port, &options, &[])
    }
}

/// A server that is killed when it is dropped. A failing test prints its log.
pub(crate) struct Node {
    process: Process,
    port: u16,
    log: PathBuf,
}

impl Node {
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).expect("a log")
    }

    pub(crate) fn is_running(&mut self) -> bool {
        self.process.0.try_wait().expect("a state").is_none()
    }

    /// Sends SIGTERM, and returns the exit code.
    #[cfg(unix)]
    pub(crate) fn terminate(&mut self) -> Option<i32> {
        super::signal("-TERM", &self.process.0.id().to_string());
        super::wait_for("an exit", || self.process.0.try_wait().expect("a state")).code()
    }

    /// Sends SIGHUP.
    #[cfg(unix)]
    pub(crate) fn reload(&self) {
        super::signal("-HUP", &self.process.0.id().to_string());
    }

    pub(crate) fn request(&self, command: &str) -> String {
        request(self.port, command)
    }

    /// The HTTP response, or an empty string after an error.
    pub(crate) fn probe(&self, path: &str) -> String {
        let stream = send(self.port + 2, &format!("GET {path} HTTP/1.1\r\n"));
        stream.and_then(|stream| io::read_to_string(stream).ok()).unwrap_or_default()
    }

    /// Polls until `source` contains the text.
    #[track_caller]
    pub(crate) fn wait(&self, text: &str, source: impl Fn(&Self) -> String) {
        expect(&[text], || source(self));
    }

    #[track_caller]
    pub(crate) fn wait_until_ready(&self) {
        self.wait("200 OK", |node| node.probe("/ready"));
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = fs::read_to_string(&self.log).unwrap_or_default();
            eprintln!("{}:\n{log}", self.log.display());
        }
    }
}
