//! The test deployment of the operator campaign: machines, their disks, and server processes.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::harness::{Client, SERVER, free_ports, signal};

/// The number of machines. A machine's index determines its port.
pub(super) const MACHINES: usize = 5;
/// The capacity of a disk: two log segments, and a copy of the data directory.
const DISK_MIB: u64 = 200;
/// libfaketime, which shifts the wall clock of a process. It may not be installed.
const FAKETIME: &str = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1";

pub(super) struct Site {
    pub(super) dir: PathBuf,
    pub(super) port: u16,
    /// The members of the cluster, by machine.
    pub(super) nodes: [Option<Node>; MACHINES],
    pub(super) has_disks: bool,
}

/// A node's configuration and process.
pub(super) struct Node {
    pub(super) id: u32,
    /// Its data directory.
    pub(super) data: PathBuf,
    pub(super) options: Vec<String>,
    /// The offset of its wall clock, in seconds.
    pub(super) clock: i64,
    log: PathBuf,
    process: Option<Child>,
}

impl Site {
    /// With `TEST_HOSTS_MOUNTS`, each machine gets a small disk of its own, which can fill up.
    pub(super) fn new(dir: PathBuf) -> Self {
        let mut site =
            Self { dir, port: free_ports(), nodes: Default::default(), has_disks: false };
        let wants_disks = std::env::var_os("TEST_HOSTS_MOUNTS").is_some();
        let disks = (0..MACHINES).map(|machine| site.disk(machine));
        site.has_disks = disks.fold(wants_disks, |has_disks, disk| {
            fs::create_dir(&disk).expect("a new directory");
            let mut mount = Command::new("mount");
            mount.args(["-t", "tmpfs", "-o", &format!("size={DISK_MIB}m"), "tmpfs"]).arg(disk);
            has_disks && mount.status().is_ok_and(|status| status.success())
        });
        site
    }

    pub(super) fn disk(&self, machine: usize) -> PathBuf {
        self.dir.join(format!("machine-{}", machine + 1))
    }

    pub(super) const fn port_of(&self, machine: usize) -> u16 {
        self.port + machine as u16
    }

    pub(super) fn address(&self, machine: usize) -> String {
        format!("127.0.0.1:{}", self.port_of(machine))
    }

    /// The machines that run a member.
    pub(super) fn members(&self) -> Vec<usize> {
        (0..MACHINES).filter(|&machine| self.nodes[machine].is_some()).collect()
    }

    pub(super) fn free(&self) -> Option<usize> {
        self.nodes.iter().position(Option::is_none)
    }

    pub(super) fn node(&mut self, machine: usize) -> &mut Node {
        self.nodes[machine].as_mut().expect("a member")
    }

    pub(super) fn id(&self, machine: usize) -> u32 {
        self.nodes[machine].as_ref().expect("a member").id
    }

    /// Whether the node on this machine acknowledges a write.
    pub(super) fn accepts_writes(&self, machine: usize) -> bool {
        let client = Client::connect(self.port_of(machine));
        let reply = client.and_then(|mut client| client.call_lines(&["SET", "probe", "1"]));
        reply.is_some_and(|reply| reply[0] == "+OK")
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.nodes = Default::default();
        if self.has_disks {
            for machine in 0..MACHINES {
                let _ = Command::new("umount").arg(self.disk(machine)).status();
            }
        }
    }
}

impl Node {
    pub(super) fn new(id: u32, data: PathBuf, options: Vec<String>) -> Self {
        // Keep the diagnostic log off the node's disk, which can fill up.
        let site = data.ancestors().nth(2).expect("a site");
        let log = site.join(data.file_name().expect("a name")).with_extension("log");
        Self { id, data, options, clock: 0, log, process: None }
    }

    /// A node that is configured with a list of initial members.
    pub(super) fn with_members(id: u32, data: PathBuf, members: &[(u32, String)]) -> Self {
        let mut options = vec!["--node".to_owned(), id.to_string()];
        for (id, address) in members {
            options.extend(["--member".to_owned(), format!("{id}={address}")]);
        }
        Self::new(id, data, options)
    }

    pub(super) fn start(&mut self) {
        assert!(self.process.is_none(), "node {} is already running", self.id);
        let log = File::create(&self.log).expect("a log");
        let mut command = Command::new(SERVER);
        command.arg("serve").args(&self.options).arg("--data").arg(&self.data);
        // Compact the log often.
        command.args(["--snapshot-entries", "100"]);
        command.stdin(Stdio::null()).stdout(log.try_clone().expect("a file")).stderr(log);
        if self.clock != 0 {
            command.env("LD_PRELOAD", FAKETIME).env("FAKETIME", format!("{:+}", self.clock));
            command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        }
        self.process = Some(command.spawn().expect("the binary runs"));
    }

    /// Changes a member's address in this node's member list.
    pub(super) fn replace_address(&mut self, old: &str, new: &str) {
        for option in self.options.iter_mut().filter(|option| *option == old) {
            new.clone_into(option);
        }
        let with_peer_port = |text: &str| {
            let port = text.rsplit(':').next().and_then(|port| port.parse::<u16>().ok());
            format!("{text}@{}", port.expect("a port") + 1_000)
        };
        let saved_config = self.saved_config();
        if !saved_config.is_empty() {
            let saved_config = saved_config.replace(&with_peer_port(old), &with_peer_port(new));
            fs::write(self.data.join("node.toml"), saved_config).expect("a file");
        }
    }

    fn saved_config(&self) -> String {
        fs::read_to_string(self.data.join("node.toml")).unwrap_or_default()
    }

    /// The ID that a joining node was assigned.
    pub(super) fn saved_id(&self) -> Option<u32> {
        self.saved_config().lines().find_map(|line| line.strip_prefix("node = ")?.parse().ok())
    }

    /// The node's ID, once it is a member.
    pub(super) fn joined(&self) -> Option<u32> {
        self.saved_id().filter(|_| self.saved_config().contains("joined = true"))
    }

    pub(super) fn can_change_clocks() -> bool {
        Path::new(FAKETIME).exists()
    }

    pub(super) fn signal(&self, name: &str) {
        let process = self.process.as_ref().expect("a process");
        signal(name, &process.id().to_string());
    }

    /// The exit code, which is -1 after a signal, or `None` if the node is still running.
    pub(super) fn exit_code(&mut self) -> Option<i32> {
        let status =
            self.process.as_mut().expect("a process").try_wait().expect("the process status")?;
        self.process = None;
        Some(status.code().unwrap_or(-1))
    }

    pub(super) fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }

    /// Everything that it has printed since its start.
    pub(super) fn output(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Copies a data directory, possibly that of a running node.
pub(super) fn copy(source: &Path, target: &Path) {
    fs::create_dir(target).expect("a new directory");
    for entry in fs::read_dir(source).expect("a directory") {
        let entry = entry.expect("an entry");
        let target = target.join(entry.file_name());
        match fs::copy(entry.path(), target) {
            // A running node deletes old log segments.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            copied => drop(copied.expect("a copy")),
        }
    }
}
