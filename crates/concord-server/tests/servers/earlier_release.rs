//! Upgrades from the binary of an earlier release, under load and with a password.
//!
//! `cargo xtask compat --binary` runs the tests that apply to that release.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use redis_machine::Node as Replica;
use transport::environment::Managed;

use crate::harness::{
    Node, Outcome, SERVER, Site, Writers, call_as, ctl_until, earlier_binary, files, log_in,
    reserve_port, wait_for,
};

const PASSWORD: &str = "sesame";
/// Part of every message about a release that cannot be used.
const UPGRADE_STEP: &str = "stop all nodes";

/// The first cluster version with scripts and blocking pops.
const V4: u32 = 4;
/// The first cluster version in which a script may make [`LONG_SCRIPT`]'s calls.
const V5: u32 = 5;
const LONG_SCRIPT: &str = "for i = 1, 10000 do redis.call('INCR', 'calls') end return 1";

/// How the nodes are told about each other.
#[derive(Clone, Copy, Debug)]
enum Start {
    NodeIds,
    ByName,
}

/// Three nodes with a password, which take a snapshot every 100 entries.
struct Cluster {
    nodes: Vec<Node>,
    site: Site,
    start: Start,
    /// The number of increments by scripts.
    calls: u64,
}

impl Cluster {
    fn found(binary: &Path, start: Start) -> Self {
        let site = Site::new();
        fs::write(site.path().join("secret"), PASSWORD).expect("a file");
        let mut cluster = Self { nodes: Vec::new(), site, start, calls: 0 };
        cluster.start_all(binary);
        cluster
    }

    fn launch(&mut self, binary: &Path, index: usize) -> Node {
        let addresses = self.site.ports.map(|port| format!("127.0.0.1:{port}"));
        let mut options = vec![format!("--data={}", index + 1)];
        match self.start {
            Start::NodeIds => {
                options.push(format!("--node={}", index + 1));
                options.extend((1..).zip(&addresses).map(|(id, it)| format!("--member={id}={it}")));
            }
            Start::ByName => {
                options.push(format!("--initial-members={}", addresses.join(",")));
                options.push(format!("--advertise={}", addresses[index]));
            }
        }
        let mut options: Vec<&str> = options.iter().map(String::as_str).collect();
        options.extend(["--password-file=secret", "--snapshot-entries=100"]);

        binary.clone_into(&mut self.site.binary);
        self.site.serve(&(index + 1).to_string(), self.site.ports[index], &options, &[])
    }

    fn start_all(&mut self, binary: &Path) {
        self.nodes = (0..3).map(|index| self.launch(binary, index)).collect();
    }

    fn stop_all(&mut self) {
        self.nodes.iter_mut().for_each(|node| assert_eq!(node.terminate(), Some(0)));
    }

    fn upgrade(&mut self, index: usize) {
        assert_eq!(self.nodes[index].terminate(), Some(0));
        self.nodes[index] = self.launch(SERVER.as_ref(), index);
    }

    /// Runs a command of `binary` with the password.
    fn run(&self, binary: &Path, args: &[&str]) -> Outcome {
        let mut command = Command::new(binary);
        Outcome::of(command.args(args).arg("--password-file=secret").current_dir(self.site.path()))
    }

    /// Runs `ctl` of `binary` against the first node.
    fn ctl(&self, binary: &Path, args: &[&str]) -> Outcome {
        let server = format!("--server=127.0.0.1:{}", self.site.ports[0]);
        self.run(binary, &[&["ctl", &server], args].concat())
    }

    fn call(&self, index: usize, args: &[&str]) -> Vec<String> {
        call_as(self.site.ports[index], PASSWORD, args)
    }

    /// The active cluster version at a node. The earliest releases report none.
    fn version(&self, index: usize) -> u32 {
        let info = self.call(index, &["INFO", "raft"]).concat();
        let version = info.lines().find_map(|line| line.strip_prefix("raft_rules:"));
        version.map_or(0, |it| it.parse().expect("a number"))
    }

    /// Waits until the earlier release has reached the newest cluster version that it knows.
    fn await_last_version(&self) {
        for index in 0..3 {
            let info = self.call(index, &["INFO", "raft"]).concat();
            let known = info.lines().find_map(|line| line.strip_prefix("raft_rules_known:"));
            let known = known.map_or(0, |it| it.parse().expect("a number"));
            wait_for("its cluster version", || (self.version(index) == known).then_some(()));
        }
    }

    /// Puts scripts and blocked clients at the end of the log, where the next start replays them.
    fn run_scripts(&mut self) {
        let version = self.version(0);
        if version < V4 {
            return;
        }
        for index in 0..3 {
            let mut blocked = log_in(self.site.ports[index], PASSWORD).expect("a client");
            blocked.send(&["BLPOP", "jobs", "0"]).expect("a server");
            // Allow time for the entry that registers the client. The test also passes without it.
            std::thread::sleep(std::time::Duration::from_millis(50));

            let push = ["EVAL", "return redis.call('RPUSH', KEYS[1], 'job')", "1", "jobs"];
            assert_eq!(self.call((index + 1) % 3, &push), [":1"]);
            assert_eq!(
                blocked.receive().expect("a job").lines(),
                ["*2", "$4", "jobs", "$3", "job"]
            );
        }

        let reply = self.call(0, &["EVAL", LONG_SCRIPT, "0"]);
        assert_eq!(reply == [":1"], version >= V5, "{reply:?}");
        self.calls += if version >= V5 { 10_000 } else { 0 };
    }

    /// Checks that the cluster has all features of this release, and all data.
    fn assert_upgraded(&mut self, writers: &Writers) {
        let secret = self.site.path().join("secret").display().to_string();
        ctl_until(0, self.site.ports[0], &["status", "--password-file", &secret]);
        writers.await_writes(100);
        for index in 0..3 {
            let is_newest = || self.version(index) == Replica::CLUSTER_VERSION;
            wait_for("the newest cluster version", || is_newest().then_some(()));
        }

        self.run_scripts();
        writers.assert_stored(&writers.acknowledged());
        for index in 0..3 {
            assert_eq!(self.call(index, &["GET", "calls"])[1], self.calls.to_string());
            assert_eq!(self.call(index, &["EXISTS", "jobs"]), [":0"]);
        }
        self.ctl(SERVER.as_ref(), &["status", "--compare"]).expect(0, &[]);
    }

    fn directories(&self) -> [PathBuf; 3] {
        [1, 2, 3].map(|node| self.site.data(node))
    }
}

/// The ways to start that a release has.
fn starts(binary: &Path) -> Vec<Start> {
    let help = Outcome::of(Command::new(binary).args(["serve", "--help"])).expect(0, &[]);
    let by_name = help.contains("--initial-members").then_some(Start::ByName);
    [Start::NodeIds].into_iter().chain(by_name).collect()
}

/// Follows "Upgrading from a release before 0.2.0" and "Rolling back" in the operator guide.
#[test]
#[ignore = "needs the binary of an earlier release: see `cargo xtask compat --binary`"]
fn documented_upgrade_and_rollback_keep_writes() {
    let old = earlier_binary().expect("CONCORD_OLD names no earlier binary");
    for start in starts(&old) {
        let mut cluster = Cluster::found(&old, start);
        let writers = Writers::new(cluster.site.ports, PASSWORD);
        writers.during(|| {
            cluster.await_last_version();
            cluster.ctl(&old, &["backup", "before.resp"]).expect(0, &[]);
            cluster.ctl(SERVER.as_ref(), &["verify", "before.resp"]).expect(0, &["intact"]);
            cluster.run_scripts();

            cluster.stop_all();
            let copies = cluster.directories().map(|directory| files(&directory));
            let copied = writers.acknowledged();
            cluster.start_all(SERVER.as_ref());
            cluster.assert_upgraded(&writers);
            assert_eq!(cluster.call(0, &["SET", "later", "1"]), ["+OK"]);

            cluster.stop_all();
            for directory in cluster.directories() {
                fs::rename(&directory, directory.with_extension("upgraded")).expect("a rename");
                fs::create_dir(directory).expect("a directory");
            }
            copies.iter().flatten().for_each(|(file, it)| fs::write(file, it).expect("a file"));
            cluster.start_all(&old);
            writers.await_writes(100);
            writers.assert_stored(&copied);
            assert_eq!(cluster.call(0, &["EXISTS", "later"]), [":0"]);
            println!("{start:?}: {} writes", writers.acknowledged().len());
        });
    }
}

/// The old nodes serve while they are a majority, and the new ones from then on.
#[test]
#[ignore = "needs the binary of 0.1.7: see `cargo xtask compat --binary`"]
fn upgrade_node_by_node_names_step_and_keeps_writes() {
    let old = earlier_binary().expect("CONCORD_OLD names no earlier binary");
    // With each order, a different node has missed writes when the new majority forms.
    for (start, order) in
        [(Start::NodeIds, [0, 1, 2]), (Start::NodeIds, [2, 1, 0]), (Start::ByName, [1, 2, 0])]
    {
        let mut cluster = Cluster::found(&old, start);
        let writers = Writers::new(cluster.site.ports, PASSWORD);
        writers.during(|| {
            cluster.await_last_version();
            cluster.run_scripts();

            for index in &order[..2] {
                cluster.upgrade(*index);
                cluster.nodes[*index].wait(UPGRADE_STEP, Node::log);
                writers.await_writes(3);
            }
            assert!(cluster.nodes.iter_mut().all(Node::is_running));

            cluster.upgrade(order[2]);
            cluster.assert_upgraded(&writers);
            println!("{start:?} {order:?}: {} writes", writers.acknowledged().len());
        });
    }
}

#[test]
#[ignore = "needs the binary of 0.1.7: see `cargo xtask compat --binary`"]
fn ctl_and_join_name_step_but_backup_works() {
    let old = earlier_binary().expect("CONCORD_OLD names no earlier binary");
    let cluster = Cluster::found(&old, Start::NodeIds);
    let new = Path::new(SERVER);
    assert_eq!(cluster.call(0, &["SET", "card", "4111"]), ["+OK"]);

    cluster.ctl(new, &["backup", "-"]).expect(0, &["4111"]);
    for command in [&["status"][..], &["remove", "3"], &["transfer"], &["compact"]] {
        cluster.ctl(new, command).expect(2, &[UPGRADE_STEP]);
    }

    let join = format!("--join=127.0.0.1:{}", cluster.site.ports[0]);
    let port = format!("--port={}", reserve_port());
    cluster.run(new, &["serve", "--data=4", &port, &join]).expect(2, &[UPGRADE_STEP]);
    assert!(!cluster.site.data(4).exists());
}
