//! Randomized operator campaign: routine work and mistakes, chosen by a seed, while clients run.
//!
//! | guarantee | checked by |
//! |---|---|
//! | nothing acknowledged is lost | the history of the clients, and [`leases`] |
//! | no healthy majority stops | after each procedure, every member acknowledges a write and `ctl status` reports no problem |
//! | a node that exits prints a remedy | the test runs the printed commands, which restore the member |
//!
//! A seed gives the same procedures in the same order. `cargo xtask hosts --operators` runs this
//! test for longer, with small disks that can fill. `TEST_HOSTS_STORIES=rescue,join` selects
//! procedures.

mod blackhole;
mod leases;
mod procedures;
mod site;

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::harness::{Clients, SERVER, TIMEOUT, temp_dir};
use crate::hosts::Settings;
use leases::Leases;
use procedures::PROCEDURES;
use site::{MACHINES, Node, Site};
use testkit::Random;

const INITIAL_MEMBERS: u32 = 3;
const PAUSE: Duration = Duration::from_millis(20);

/// A simulated operator, with the cluster that it manages.
struct Operator {
    site: Site,
    random: Random,
    /// The member that is paused independently of the procedure, and until when.
    paused: Option<(usize, Instant)>,
    /// Former members, each with the index of its machine.
    retired: Vec<(usize, Node)>,
    /// A counter for directory names and unused node IDs.
    counter: u32,
    started: Instant,
}

impl Operator {
    /// Bootstraps the cluster.
    fn new(site: Site, seed: u64) -> Self {
        let mut operator = Self {
            site,
            random: Random::new(seed),
            paused: None,
            retired: Vec::new(),
            counter: 0,
            started: Instant::now(),
        };

        let address = |id| operator.site.address(id as usize - 1);
        let members: Vec<_> = (1..=INITIAL_MEMBERS).map(|id| (id, address(id))).collect();
        for (machine, &(id, _)) in members.iter().enumerate() {
            let data = operator.new_data_dir(machine);
            let node = operator.site.nodes[machine].insert(Node::with_members(id, data, &members));
            node.start();
        }
        operator.check();
        operator
    }

    fn new_data_dir(&mut self, machine: usize) -> PathBuf {
        self.counter += 1;
        self.site.disk(machine).join(format!("data-{}", self.counter))
    }

    fn log(&self, text: &str) {
        println!("{:5.1} s: {text}", self.started.elapsed().as_secs_f64());
    }

    fn coin_flip(&mut self) -> bool {
        self.random.below(2) == 0
    }

    /// A random member that is not paused.
    fn pick(&mut self) -> usize {
        let mut members = self.site.members();
        members.retain(|&machine| self.paused.is_none_or(|(paused, _)| paused != machine));
        let index = self.random.below(members.len() as u64) as usize;
        members[index]
    }

    /// Pauses a member during the next procedure.
    fn pause_member(&mut self) {
        let machine = self.pick();
        let pause = Duration::from_millis(300 + self.random.below(3_000));
        let node = self.site.node(machine);
        node.signal("-STOP");
        let text = format!("node {} is paused for {pause:?}", node.id);
        self.log(&text);
        self.paused = Some((machine, Instant::now() + pause));
    }

    /// Resumes the paused member if its pause is over, or if `force` is set.
    fn resume_paused(&mut self, force: bool) {
        let is_over = |&mut (_, end): &mut (usize, Instant)| force || end <= Instant::now();
        if let Some((machine, _)) = self.paused.take_if(is_over) {
            self.site.node(machine).signal("-CONT");
        }
    }

    fn sleep(&mut self, pause: Duration) {
        let end = Instant::now() + pause;
        while Instant::now() < end {
            std::thread::sleep(PAUSE.min(pause));
            self.resume_paused(false);
        }
    }

    /// Sleeps for a random time below `max_ms`.
    fn sleep_random(&mut self, max_ms: u64) {
        let pause = self.random.below(max_ms);
        self.sleep(Duration::from_millis(pause));
    }

    fn wait_until<T>(
        &mut self,
        description: &str,
        mut found: impl FnMut(&mut Self) -> Option<T>,
    ) -> T {
        let started = Instant::now();
        loop {
            if let Some(found) = found(self) {
                return found;
            }
            assert!(
                started.elapsed() < TIMEOUT,
                "timed out waiting until {description}\n{}",
                self.log_tails()
            );
            self.sleep(PAUSE);
        }
    }

    /// The end of each log.
    fn log_tails(&self) -> String {
        let files = fs::read_dir(&self.site.dir).expect("a directory").flatten();
        let logs = files.map(|file| file.path()).filter(|file| file.extension().is_some());
        let tails = logs.map(|log| {
            let content = fs::read_to_string(&log).unwrap_or_default();
            let lines: Vec<&str> = content.lines().collect();
            let last = &lines[lines.len().saturating_sub(12)..];
            format!("{}:\n{}\n", log.display(), last.join("\n"))
        });
        tails.collect()
    }

    /// Runs `concord` to completion. Returns its exit code and all its output.
    fn run(&mut self, arguments: &[String]) -> (i32, String) {
        let mut command = Command::new(SERVER);
        command.args(arguments).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn().expect("the binary runs");
        self.wait_until(&arguments.join(" "), |_| process.try_wait().expect("the process status"));
        let output = process.wait_with_output().expect("the process exits");
        let text = [output.stdout, output.stderr].concat();
        (output.status.code().unwrap_or(-1), String::from_utf8_lossy(&text).into_owned())
    }

    fn ctl(&mut self, machine: usize, arguments: &[&str]) -> (i32, String) {
        let server = self.site.address(machine);
        let args = ["ctl", "--server", &server].into_iter().chain(arguments.iter().copied());
        self.run(&args.map(str::to_owned).collect::<Vec<_>>())
    }

    /// Asserts that every member is running and accepts writes, and that `ctl status` succeeds.
    fn check(&mut self) {
        self.resume_paused(true);
        for machine in self.site.members() {
            self.wait_until("a write is acknowledged", |operator| {
                let node = operator.site.node(machine);
                let exit_code = node.exit_code();
                assert!(exit_code.is_none(), "node {} has exited:\n{}", node.id, node.output());
                operator.site.accepts_writes(machine).then_some(())
            });
        }

        let machine = self.pick();
        let mut last = String::new();
        let started = Instant::now();
        while started.elapsed() < TIMEOUT {
            let (code, text) = self.ctl(machine, &["status"]);
            if code == 0 {
                return;
            }
            last = text;
        }
        panic!("concord ctl status reports a problem:\n{last}\n{}", self.log_tails());
    }
}

/// Runs procedures for the duration of one seed, and counts them.
fn run(settings: &Settings, seed: u64, done: &mut BTreeMap<&'static str, u32>) {
    let dir = temp_dir("serve-operators");
    println!("seed {seed}, in {}", dir.display());
    let mut operator = Operator::new(Site::new(dir.clone()), seed);
    let clients = Clients::new(operator.site.port, MACHINES as u64);
    let leases = Leases::new(operator.site.port);

    std::thread::scope(|scope| {
        let _stop = clients.start(scope, seed);
        let _stop = leases.start(scope);
        let end = Instant::now() + Duration::from_secs(settings.seconds);
        let mut remaining: Vec<_> = Vec::new();
        // Restricts the run to some procedures, for debugging.
        let wanted = std::env::var("TEST_HOSTS_STORIES").ok();
        while Instant::now() < end {
            if remaining.is_empty() {
                remaining = PROCEDURES.to_vec();
                remaining
                    .retain(|(name, _)| wanted.as_ref().is_none_or(|wanted| wanted.contains(name)));
            }
            let index = operator.random.below(remaining.len() as u64) as usize;
            let (name, procedure) = remaining.swap_remove(index);
            if procedure(&mut operator) {
                *done.entry(name).or_default() += 1;
                operator.check();
            }
        }
    });

    for machine in operator.site.members() {
        clients.read_all(operator.site.port_of(machine));
    }
    println!("seed {seed}: {} operations, {} leases", clients.completed(), leases.expired());
    drop(operator);
    clients.assert_linearizable(&dir, seed);
    let _ = fs::remove_dir_all(dir);
}

#[test]
#[ignore = "takes minutes: see `cargo xtask hosts --operators`"]
fn operator_actions_preserve_data_and_availability() {
    let settings = Settings::read(20);
    let mut done = BTreeMap::new();
    for seed in settings.first_seed..settings.first_seed + settings.seeds {
        run(&settings, seed, &mut done);
    }
    println!("{done:?}");
}
