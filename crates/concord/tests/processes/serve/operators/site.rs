//! Machines with their disks, and the processes on them.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use super::super::{Client, SERVER, free_ports, signal};

/// So many machines there are. The place of one says its port.
pub(super) const PLACES: usize = 5;
/// The capacity of a disk: two log segments, and a copy of the data directory.
const DISK_MIB: u64 = 200;
/// Takes a wall clock away from a process, where it is installed.
const FAKETIME: &str = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1";

pub(super) struct Site {
    pub(super) folder: PathBuf,
    pub(super) port: u16,
    /// The members of the cluster, by place.
    pub(super) nodes: [Option<Node>; PLACES],
    pub(super) has_disks: bool,
}

/// A node, as its operator starts it.
pub(super) struct Node {
    pub(super) number: u32,
    /// Its data directory.
    pub(super) data: PathBuf,
    pub(super) options: Vec<String>,
    /// How far its wall clock is off, in seconds.
    pub(super) clock: i64,
    log: PathBuf,
    process: Option<Child>,
}

impl Site {
    /// With `CONCORD_HOSTS_MOUNTS` each machine has a small disk of its own, which can be full.
    pub(super) fn new(folder: PathBuf) -> Self {
        let mut site =
            Self { folder, port: free_ports(), nodes: Default::default(), has_disks: false };
        let wants_disks = std::env::var_os("CONCORD_HOSTS_MOUNTS").is_some();
        let disks = (0..PLACES).map(|place| site.disk(place));
        site.has_disks = disks.fold(wants_disks, |has_disks, disk| {
            fs::create_dir(&disk).expect("a new folder");
            let mut mount = Command::new("mount");
            mount.args(["-t", "tmpfs", "-o", &format!("size={DISK_MIB}m"), "tmpfs"]).arg(disk);
            has_disks && mount.status().is_ok_and(|status| status.success())
        });
        site
    }

    pub(super) fn disk(&self, place: usize) -> PathBuf {
        self.folder.join(format!("machine-{}", place + 1))
    }

    pub(super) const fn port_of(&self, place: usize) -> u16 {
        self.port + place as u16
    }

    pub(super) fn address(&self, place: usize) -> String {
        format!("127.0.0.1:{}", self.port_of(place))
    }

    /// The places with a member.
    pub(super) fn members(&self) -> Vec<usize> {
        (0..PLACES).filter(|&place| self.nodes[place].is_some()).collect()
    }

    pub(super) fn free(&self) -> Option<usize> {
        self.nodes.iter().position(Option::is_none)
    }

    pub(super) fn node(&mut self, place: usize) -> &mut Node {
        self.nodes[place].as_mut().expect("a member")
    }

    pub(super) fn number(&self, place: usize) -> u32 {
        self.nodes[place].as_ref().expect("a member").number
    }

    /// Whether a client gets a write acknowledged there.
    pub(super) fn takes_writes(&self, place: usize) -> bool {
        let client = Client::connect(self.port_of(place));
        let reply = client.and_then(|mut client| client.call_lines(&["SET", "probe", "1"]));
        reply.is_some_and(|reply| reply[0] == "+OK")
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.nodes = Default::default();
        if self.has_disks {
            for place in 0..PLACES {
                let _ = Command::new("umount").arg(self.disk(place)).status();
            }
        }
    }
}

impl Node {
    pub(super) fn new(number: u32, data: PathBuf, options: Vec<String>) -> Self {
        // Its log is elsewhere: a disk can be full.
        let site = data.ancestors().nth(2).expect("a site");
        let log = site.join(data.file_name().expect("a name")).with_extension("log");
        Self { number, data, options, clock: 0, log, process: None }
    }

    /// The options of one that founds a cluster, or thinks that it does.
    pub(super) fn listed(number: u32, data: PathBuf, members: &[(u32, String)]) -> Self {
        let mut options = vec!["--node".to_owned(), number.to_string()];
        for (number, address) in members {
            options.extend(["--member".to_owned(), format!("{number}={address}")]);
        }
        Self::new(number, data, options)
    }

    pub(super) fn start(&mut self) {
        assert!(self.process.is_none(), "node {} runs", self.number);
        let log = File::create(&self.log).expect("a log");
        let mut command = Command::new(SERVER);
        command.arg("serve").args(&self.options).arg("--data").arg(&self.data);
        // A log is replaced often.
        command.args(["--snapshot-entries", "100"]);
        command.stdin(Stdio::null()).stdout(log.try_clone().expect("a file")).stderr(log);
        if self.clock != 0 {
            command.env("LD_PRELOAD", FAKETIME).env("FAKETIME", format!("{:+}", self.clock));
            command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        }
        self.process = Some(command.spawn().expect("the binary runs"));
    }

    /// Gives a member another address in the list with which the node starts.
    pub(super) fn correct(&mut self, old: &str, new: &str) {
        for option in self.options.iter_mut().filter(|option| *option == old) {
            new.clone_into(option);
        }
        let with_links = |text: &str| {
            let port = text.rsplit(':').next().and_then(|port| port.parse::<u16>().ok());
            format!("{text}@{}", port.expect("a port") + 1_000)
        };
        let kept = self.kept();
        if !kept.is_empty() {
            let kept = kept.replace(&with_links(old), &with_links(new));
            fs::write(self.data.join("node.toml"), kept).expect("a file");
        }
    }

    fn kept(&self) -> String {
        fs::read_to_string(self.data.join("node.toml")).unwrap_or_default()
    }

    /// The number that a node which joins has got.
    pub(super) fn kept_number(&self) -> Option<u32> {
        self.kept().lines().find_map(|line| line.strip_prefix("node = ")?.parse().ok())
    }

    /// Its number, once it is a member.
    pub(super) fn joined(&self) -> Option<u32> {
        self.kept_number().filter(|_| self.kept().contains("joined = true"))
    }

    pub(super) fn can_change_clocks() -> bool {
        Path::new(FAKETIME).exists()
    }

    pub(super) fn signal(&self, name: &str) {
        let process = self.process.as_ref().expect("a process");
        signal(name, &process.id().to_string());
    }

    /// The exit code; -1: a signal has ended it. `None`: it runs.
    pub(super) fn ended(&mut self) -> Option<i32> {
        let status = self.process.as_mut().expect("a process").try_wait().expect("a state")?;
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
    pub(super) fn said(&self) -> String {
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
    fs::create_dir(target).expect("a new folder");
    for entry in fs::read_dir(source).expect("a folder") {
        let entry = entry.expect("an entry");
        let target = target.join(entry.file_name());
        match fs::copy(entry.path(), target) {
            // The log leaves old files.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            copied => drop(copied.expect("a copy")),
        }
    }
}
