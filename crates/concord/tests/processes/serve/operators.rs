//! Randomized operator campaign: routine work and mistakes, chosen by a seed, while clients run.
//!
//! | guarantee | checked by |
//! |---|---|
//! | nothing acknowledged is lost | the history of the clients, and [`leases`] |
//! | no healthy majority stops | after each procedure, every member acknowledges a write and `ctl status` reports no problem |
//! | a node that exits prints a remedy | the test runs the printed commands, which restore the member |
//!
//! A seed gives the same procedures in the same order. `cargo xtask hosts --operators` runs this
//! test for longer, with small disks that can fill. `CONCORD_HOSTS_STORIES=rescue,join` selects
//! procedures.

mod leases;
mod silence;
mod site;
mod stories;

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use super::clients::Clients;
use super::hosts::Settings;
use super::{PATIENCE, SERVER};
use crate::common::folder;
use leases::Leases;
use site::{Node, PLACES, Site};
use stories::STORIES;
use testkit::Random;

const FOUNDERS: u32 = 3;
const PAUSE: Duration = Duration::from_millis(20);

/// The person, and the member that is absent beside the work.
struct Operator {
    site: Site,
    random: Random,
    /// The member that is paused independently of the procedure, and until when.
    absent: Option<(usize, Instant)>,
    /// Former members, with the place of each.
    attic: Vec<(usize, Node)>,
    /// A counter for directory names and unused node IDs.
    folders: u32,
    begin: Instant,
}

impl Operator {
    /// Founds the cluster.
    fn new(site: Site, seed: u64) -> Self {
        let mut operator = Self {
            site,
            random: Random::new(seed),
            absent: None,
            attic: Vec::new(),
            folders: 0,
            begin: Instant::now(),
        };
        let address = |number| operator.site.address(number as usize - 1);
        let members: Vec<_> = (1..=FOUNDERS).map(|number| (number, address(number))).collect();
        for (place, &(number, _)) in members.iter().enumerate() {
            let data = operator.new_folder(place);
            let node = operator.site.nodes[place].insert(Node::listed(number, data, &members));
            node.start();
        }
        operator.check();
        operator
    }

    fn new_folder(&mut self, place: usize) -> PathBuf {
        self.folders += 1;
        self.site.disk(place).join(format!("data-{}", self.folders))
    }

    fn say(&self, text: &str) {
        println!("{:5.1} s: {text}", self.begin.elapsed().as_secs_f64());
    }

    fn coin(&mut self) -> bool {
        self.random.below(2) == 0
    }

    /// A member that is there.
    fn pick(&mut self) -> usize {
        let mut members = self.site.members();
        members.retain(|&place| self.absent.is_none_or(|(absent, _)| absent != place));
        let at = self.random.below(members.len() as u64) as usize;
        members[at]
    }

    /// Pauses a member during the next procedure.
    fn leave_one_out(&mut self) {
        let place = self.pick();
        let pause = Duration::from_millis(300 + self.random.below(3_000));
        let node = self.site.node(place);
        node.signal("-STOP");
        let text = format!("node {} stands still for {pause:?}", node.number);
        self.say(&text);
        self.absent = Some((place, Instant::now() + pause));
    }

    /// Ends the absence if it is due, or in any case.
    fn bring_back(&mut self, is_due: bool) {
        let is_over = |&mut (_, end): &mut (usize, Instant)| is_due || end <= Instant::now();
        if let Some((place, _)) = self.absent.take_if(is_over) {
            self.site.node(place).signal("-CONT");
        }
    }

    fn pass(&mut self, pause: Duration) {
        let end = Instant::now() + pause;
        while Instant::now() < end {
            std::thread::sleep(PAUSE.min(pause));
            self.bring_back(false);
        }
    }

    /// Lets a part of this time pass.
    fn pass_some(&mut self, most_ms: u64) {
        let pause = self.random.below(most_ms);
        self.pass(Duration::from_millis(pause));
    }

    fn until<T>(&mut self, what: &str, mut found: impl FnMut(&mut Self) -> Option<T>) -> T {
        let begin = Instant::now();
        loop {
            if let Some(found) = found(self) {
                return found;
            }
            assert!(begin.elapsed() < PATIENCE, "{what}: never\n{}", self.last_words());
            self.pass(PAUSE);
        }
    }

    /// The end of each log.
    fn last_words(&self) -> String {
        let files = fs::read_dir(&self.site.folder).expect("a folder").flatten();
        let logs = files.map(|file| file.path()).filter(|file| file.extension().is_some());
        let words = logs.map(|log| {
            let said = fs::read_to_string(&log).unwrap_or_default();
            let lines: Vec<&str> = said.lines().collect();
            let last = &lines[lines.len().saturating_sub(12)..];
            format!("{}:\n{}\n", log.display(), last.join("\n"))
        });
        words.collect()
    }

    /// Runs `concord` to its end; its exit code, and all that it printed.
    fn run(&mut self, arguments: &[String]) -> (i32, String) {
        let mut command = Command::new(SERVER);
        command.args(arguments).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn().expect("the binary runs");
        self.until(&arguments.join(" "), |_| process.try_wait().expect("a state"));
        let output = process.wait_with_output().expect("an end");
        let text = [output.stdout, output.stderr].concat();
        (output.status.code().unwrap_or(-1), String::from_utf8_lossy(&text).into_owned())
    }

    fn ctl(&mut self, place: usize, arguments: &[&str]) -> (i32, String) {
        let server = self.site.address(place);
        let words = ["ctl", "--server", &server].into_iter().chain(arguments.iter().copied());
        self.run(&words.map(str::to_owned).collect::<Vec<_>>())
    }

    /// No healthy node has ended, each serves its clients, and the operator sees a healthy cluster.
    fn check(&mut self) {
        self.bring_back(true);
        for place in self.site.members() {
            self.until("a write is acknowledged", |operator| {
                let node = operator.site.node(place);
                let ended = node.ended();
                assert!(ended.is_none(), "node {} has ended:\n{}", node.number, node.said());
                operator.site.takes_writes(place).then_some(())
            });
        }
        let place = self.pick();
        let mut last = String::new();
        let begin = Instant::now();
        while begin.elapsed() < PATIENCE {
            let (code, text) = self.ctl(place, &["status"]);
            if code == 0 {
                return;
            }
            last = text;
        }
        panic!("concord ctl status finds something wrong:\n{last}\n{}", self.last_words());
    }
}

/// Runs stories for the time of a seed, and counts them.
fn run(settings: &Settings, seed: u64, done: &mut BTreeMap<&'static str, u32>) {
    let folder = folder("serve-operators");
    println!("seed {seed}, in {}", folder.display());
    let mut operator = Operator::new(Site::new(folder.clone()), seed);
    let clients = Clients::new(operator.site.port, PLACES as u64);
    let leases = Leases::new(operator.site.port);
    std::thread::scope(|scope| {
        let _stop = clients.start(scope, seed);
        let _stop = leases.start(scope);
        let end = Instant::now() + Duration::from_secs(settings.seconds);
        let mut deck: Vec<_> = Vec::new();
        // For a closer look at some of them.
        let wanted = std::env::var("CONCORD_HOSTS_STORIES").ok();
        while Instant::now() < end {
            if deck.is_empty() {
                deck = STORIES.to_vec();
                deck.retain(|(name, _)| wanted.as_ref().is_none_or(|wanted| wanted.contains(name)));
            }
            let place = operator.random.below(deck.len() as u64) as usize;
            let (name, story) = deck.swap_remove(place);
            if story(&mut operator) {
                *done.entry(name).or_default() += 1;
                operator.check();
            }
        }
    });
    for place in operator.site.members() {
        clients.read_all(operator.site.port_of(place));
    }
    println!("seed {seed}: {} answers, {} leases", clients.answered(), leases.ended());
    drop(operator);
    clients.judge(&folder, seed);
    let _ = fs::remove_dir_all(folder);
}

#[test]
#[ignore = "takes minutes: see `cargo xtask hosts --operators`"]
fn operators_lose_nothing_and_stop_no_healthy_majority() {
    let settings = Settings::read(20);
    let mut done = BTreeMap::new();
    for seed in settings.first_seed..settings.first_seed + settings.seeds {
        run(&settings, seed, &mut done);
    }
    println!("{done:?}");
}
