//! Operator procedures. Each starts and ends with three to five healthy members.
//!
//! A procedure returns `false` if it does not apply to the cluster. Only the seed and the
//! membership determine its steps.

use std::fs;
use std::io::Write;
use std::time::{Duration, Instant};

use super::super::Client;
use super::silence::Silence;
use super::site::{Node, PLACES, copy};
use super::{FOUNDERS, Operator};

pub(super) type Story = (&'static str, fn(&mut Operator) -> bool);

pub(super) const STORIES: [Story; 15] = [
    ("restart", Operator::restart),
    ("outage", Operator::outage),
    ("edited list", Operator::edit_list),
    ("new node with an edited list", Operator::add_by_list),
    ("join", Operator::join_one),
    ("killed join", Operator::kill_a_join),
    ("removal", Operator::remove_one),
    ("old member", Operator::switch_on_an_old_member),
    ("old folder", Operator::put_an_old_folder_back),
    ("lost folder", Operator::lose_a_folder),
    ("wrong clock", Operator::set_a_clock),
    ("full disk", Operator::fill_a_disk),
    ("silent network", Operator::silence_a_network),
    ("new address", Operator::move_one),
    ("rescue", Operator::rescue),
];

/// An election, and the time after which links and clients notice a silent network.
const SOON: Duration = Duration::from_secs(30);

/// Days, an hour, and some seconds.
const CLOCKS: [i64; 6] = [-400 * 86_400, -3_600, -30, 30, 3_600, 400 * 86_400];

impl Operator {
    fn restart(&mut self) -> bool {
        if self.coin() {
            self.leave_one_out();
        }
        let place = self.pick();
        self.stop(place);
        self.pass_some(2_000);
        self.site.node(place).start();
        true
    }

    /// Ends a member, by a signal or by `kill -9`.
    fn stop(&mut self, place: usize) {
        let is_killed = self.coin();
        let node = self.site.node(place);
        let how = if is_killed { "is killed" } else { "is stopped" };
        let text = format!("node {} {how}", node.number);
        if is_killed {
            node.kill();
            return self.say(&text);
        }
        node.signal("-TERM");
        self.say(&text);
        let code = self.until("its end", |operator| operator.site.node(place).ended());
        assert_eq!(code, 0, "{}", self.site.node(place).said());
    }

    fn outage(&mut self) -> bool {
        self.say("the power fails");
        self.site.nodes.iter_mut().flatten().for_each(Node::kill);
        let mut places = self.site.members();
        while !places.is_empty() {
            let at = self.random.below(places.len() as u64) as usize;
            self.site.node(places.swap_remove(at)).start();
            self.pass_some(1_500);
        }
        true
    }

    /// The list of a running member gets another node, loses one, or both.
    fn edit_list(&mut self) -> bool {
        let place = self.pick();
        let own = format!("{}=", self.site.node(place).number);
        let options = &self.site.node(place).options;
        let others: Vec<usize> = (1..options.len())
            .filter(|&at| options[at - 1] == "--member" && !options[at].starts_with(&own))
            .collect();
        if others.is_empty() {
            return false;
        }
        let at = others[self.random.below(others.len() as u64) as usize];
        self.folders += 1;
        let new = format!("{}={}", 100 + self.folders, self.site.address(PLACES - 1));
        let kind = self.random.below(3);
        let options = &mut self.site.node(place).options;
        let old = options[at].clone();
        match kind {
            0 => options[at].clone_from(&new),
            1 => drop(options.drain(at - 1..=at)),
            _ => options.extend(["--member".to_owned(), new.clone()]),
        }
        let change =
            [format!("{new} for {old}"), format!("nothing for {old}"), format!("{new} too")];
        let text = format!("the list of {own} has {}", change[kind as usize]);
        self.say(&text);
        self.stop(place);
        self.site.node(place).start();
        true
    }

    fn add_by_list(&mut self) -> bool {
        let Some(place) = self.site.free() else {
            return false;
        };
        if self.coin() {
            self.leave_one_out();
        }
        let data = self.new_folder(place);
        let number = 100 + self.folders;
        let mut members = vec![(number, self.site.address(place))];
        for other in self.site.members() {
            if members.len() == 1 || self.coin() {
                members.push((self.site.node(other).number, self.site.address(other)));
            }
        }
        self.say(&format!("a new node starts with the list {members:?}"));
        let node = Node::listed(number, data, &members);
        self.replace(place, node);
        true
    }

    /// Starts a node that the others will reject, and runs the commands that it prints.
    fn replace(&mut self, place: usize, mut node: Node) {
        node.start();
        let code = self.until("a node that contradicts the others ends", |_| node.ended());
        let said = node.said();
        assert_eq!(code, 2, "{said}");
        let last = said.lines().find(|line| line.starts_with("error: ")).unwrap_or_default();
        self.say(last);
        let commands = said.lines().filter_map(|line| line.strip_prefix("  concord "));
        let commands: Vec<Vec<String>> =
            commands.map(|line| line.split(' ').map(str::to_owned).collect()).collect();
        self.retire(place, node);
        let mut has_joined = false;
        for words in commands {
            // Some advice is for other cases, and has words to fill in.
            let is_example = words.iter().any(|word| ["NUMBER", "DIR"].contains(&word.as_str()));
            if is_example {
                continue;
            }
            if words[0] == "ctl" {
                self.insist(&words);
            } else {
                self.join(place, &words[1..]);
                has_joined = true;
            }
        }
        assert!(has_joined, "no way out is named:\n{said}");
    }

    /// Keeps a former member, off the disk of its machine.
    fn retire(&mut self, place: usize, mut node: Node) {
        self.folders += 1;
        let attic = self.site.folder.join(format!("attic-{}", self.folders));
        copy(&node.data, &attic);
        fs::remove_dir_all(&node.data).expect("a folder");
        node.data = attic;
        self.attic.push((place, node));
    }

    /// Repeats a command until it has succeeded.
    fn insist(&mut self, words: &[String]) {
        self.say(&words.join(" "));
        self.until("the command succeeds", |operator| {
            let (code, text) = operator.run(words);
            // The one before may have been carried out although it failed.
            (code == 0 || text.contains("no member has the number")).then_some(())
        });
    }

    /// Runs `concord serve --join` with these options, again where it fails, until the node is a member.
    fn join(&mut self, place: usize, options: &[String]) {
        let mut options = options.to_vec();
        let at = options.iter().position(|word| word == "--data").expect("a folder");
        let data = options.drain(at..at + 2).next_back().expect("a folder");
        self.say(&format!("a node joins with {data}"));
        let node = Node::new(0, data.into(), options);
        self.finish_join(place, node);
    }

    fn finish_join(&mut self, place: usize, mut node: Node) {
        let number = self.until("a node joins", |operator| {
            node.start();
            operator
                .until("the join ends", |_| {
                    // One that was killed right after its join says nothing more of it.
                    if let Some(number) = node.joined() {
                        return Some(Some(number));
                    }
                    let said = node.said();
                    let has_failed = node.ended().is_some() || said.contains(" has not joined:");
                    has_failed.then_some(None)
                })
                .or_else(|| {
                    node.kill();
                    None
                })
        });
        node.number = number;
        self.say(&format!("node {number} is a member"));
        self.site.nodes[place] = Some(node);
    }

    /// The options of a new node at this place.
    fn invitation(&mut self, place: usize) -> Vec<String> {
        let contact = self.pick();
        let contact = self.site.address(contact);
        let own = self.site.address(place);
        ["--join", &contact, "--address", &own].map(str::to_owned).to_vec()
    }

    fn join_one(&mut self) -> bool {
        let Some(place) = self.site.free() else {
            return false;
        };
        if self.coin() {
            self.leave_one_out();
        }
        let options = self.invitation(place);
        let data = self.new_folder(place);
        self.finish_join(place, Node::new(0, data, options));
        true
    }

    /// A node is killed while it joins. Then it goes on, or is given up.
    fn kill_a_join(&mut self) -> bool {
        let Some(place) = self.site.free() else {
            return false;
        };
        let options = self.invitation(place);
        let data = self.new_folder(place);
        let mut node = Node::new(0, data, options);
        node.start();
        self.pass_some(600);
        node.kill();
        let number = node.kept_number();
        self.say(&format!("a node that joins is killed, number {number:?}"));
        self.pass_some(2_000);
        if self.coin() {
            self.finish_join(place, node);
            return true;
        }
        if let Some(number) = number {
            let server = self.pick();
            let server = self.site.address(server);
            self.insist(
                &["ctl", "--server", &server, "remove", &number.to_string()].map(str::to_owned),
            );
        }
        let _ = fs::remove_dir_all(&node.data);
        true
    }

    /// A removed node ends and stays away, whether it ran at that time or not.
    fn remove_one(&mut self) -> bool {
        if self.site.members().len() <= FOUNDERS as usize {
            return false;
        }
        let place = self.pick();
        let is_off = self.coin();
        if is_off {
            self.stop(place);
        }
        let mut node = self.site.nodes[place].take().expect("a member");
        let server = self.pick();
        let server = self.site.address(server);
        let number = node.number.to_string();
        self.insist(&["ctl", "--server", &server, "remove", &number].map(str::to_owned));
        if is_off {
            node.start();
        }
        for _ in 0..2 {
            let code = self.until("a removed node ends", |_| node.ended());
            let said = node.said();
            assert!(code == 2 && said.contains("was removed from its cluster"), "{code}: {said}");
            node.start();
        }
        node.kill();
        self.retire(place, node);
        true
    }

    /// A machine that nobody has thought of runs again. It takes no clients, and nobody ends for it.
    fn switch_on_an_old_member(&mut self) -> bool {
        let is_free = |(place, _): &(usize, Node)| self.site.nodes[*place].is_none();
        let Some(at) = self.attic.iter().position(is_free) else {
            return false;
        };
        let (place, mut node) = self.attic.swap_remove(at);
        self.say(&format!("node {}, which is no member, is switched on", node.number));
        node.start();
        for _ in 0..5 {
            self.pass(Duration::from_secs(1));
            if let Some(code) = node.ended() {
                assert_eq!(code, 2, "{}", node.said());
                return true;
            }
            assert!(!self.site.takes_writes(place), "it takes writes:\n{}", node.said());
        }
        true
    }

    /// A machine is rolled back to a snapshot of its disk.
    fn put_an_old_folder_back(&mut self) -> bool {
        let place = self.pick();
        let is_stopped = self.coin();
        let data = self.site.node(place).data.clone();
        let old = self.site.folder.join("old");
        if is_stopped {
            self.stop(place);
        }
        copy(&data, &old);
        if is_stopped {
            self.site.node(place).start();
        }
        // Its peers write down each second how far it is.
        self.pass(Duration::from_secs(3));
        self.pass_some(3_000);
        self.check();
        self.say(&format!("node {} gets an old folder back", self.site.number(place)));
        self.site.node(place).kill();
        fs::remove_dir_all(&data).expect("a folder");
        copy(&old, &data);
        fs::remove_dir_all(old).expect("a folder");
        let node = self.site.nodes[place].take().expect("a member");
        self.replace(place, node);
        true
    }

    fn lose_a_folder(&mut self) -> bool {
        let place = self.pick();
        if self.site.node(place).options[0] == "--join" {
            // It would join again, as a new member.
            return false;
        }
        let mut node = self.site.nodes[place].take().expect("a member");
        self.say(&format!("node {} loses its folder", node.number));
        node.kill();
        fs::remove_dir_all(&node.data).expect("a folder");
        self.replace(place, node);
        true
    }

    /// A member leads with a wrong wall clock, which is set right later.
    fn set_a_clock(&mut self) -> bool {
        if !Node::can_change_clocks() {
            return false;
        }
        let place = self.pick();
        let clock = CLOCKS[self.random.below(CLOCKS.len() as u64) as usize];
        self.stop(place);
        let node = self.site.node(place);
        node.clock = clock;
        node.start();
        let number = node.number.to_string();
        self.say(&format!("the clock of node {number} is off by {clock} s"));
        self.until("it answers", |operator| operator.site.takes_writes(place).then_some(()));
        let (_, text) = self.ctl(place, &["transfer", &number]);
        self.say(text.trim());
        self.pass_some(4_000);
        self.stop(place);
        let node = self.site.node(place);
        node.clock = 0;
        node.start();
        true
    }

    fn fill_a_disk(&mut self) -> bool {
        if !self.site.has_disks {
            return false;
        }
        let place = self.pick();
        let number = self.site.node(place).number;
        self.say(&format!("the disk of node {number} is full"));
        let filler = self.site.disk(place).join("filler");
        let mut file = fs::File::create(&filler).expect("a file");
        while file.write_all(&[1; 1 << 12]).is_ok() {}
        drop(file);
        let value = "x".repeat(1 << 20);
        let other = (place + 1) % PLACES;
        let others = self.site.members();
        let other = others.iter().copied().find(|&it| it >= other).unwrap_or(others[0]);
        let port = self.site.port_of(other);
        // More than the log has room for.
        for _ in 0..40 {
            self.until("the others take large writes", |_| {
                let reply = Client::connect(port)?.call_lines(&["SET", "bulk", &value])?;
                (reply[0] == "+OK").then_some(())
            });
        }
        self.until("it says so", |operator| {
            operator.site.node(place).said().contains("the disk is full").then_some(())
        });
        self.pass_some(2_000);
        fs::remove_file(filler).expect("a file");
        self.until("it has room", |operator| {
            operator.site.node(place).said().contains("the disk has room again").then_some(())
        });
        true
    }

    /// Packets are dropped without a word, as by a firewall: all of them, or those to one member.
    fn silence_a_network(&mut self) -> bool {
        let place = if self.coin() { Some(self.pick()) } else { None };
        let target = match place {
            Some(place) => format!("to node {}", self.site.number(place)),
            None => "of all".to_owned(),
        };
        let Some(silence) = Silence::begin(place.map(|place| self.site.port_of(place))) else {
            return false;
        };
        let pause = Duration::from_millis(2_000 + self.random.below(18_000));
        self.say(&format!("the packets {target} are dropped for {pause:?}"));
        if place.is_some() {
            // A majority is left.
            let others = self.site.members();
            let other =
                others.iter().copied().find(|&it| Some(it) != place).expect("another member");
            self.soon("the others take writes", |operator| operator.site.takes_writes(other));
        }
        self.pass(pause);
        drop(silence);
        // Clients and links have noticed, and do not wait for the next try of the system.
        let place = self.pick();
        self.soon("it answers again", |operator| operator.site.takes_writes(place));
        true
    }

    /// As [`until`](Self::until), within seconds.
    fn soon(&mut self, what: &str, mut is_so: impl FnMut(&mut Self) -> bool) {
        let begin = Instant::now();
        self.until(what, |operator| is_so(operator).then_some(()));
        assert!(begin.elapsed() < SOON, "{what}: after {:?}", begin.elapsed());
    }

    /// A member gets another machine and its address, and the others hear it from that member.
    fn move_one(&mut self) -> bool {
        let (place, free) = (self.pick(), self.site.free());
        let own = format!("{}=", self.site.node(place).number);
        let options = &self.site.node(place).options;
        let at = options.iter().position(|option| option.starts_with(&own));
        let (Some(at), Some(free)) = (at, free) else {
            return false;
        };
        self.stop(place);
        let data = self.new_folder(free);
        let address = self.site.address(free);
        let mut node = self.site.nodes[place].take().expect("a member");
        self.say(&format!("node {} moves to {address}", node.number));
        copy(&node.data, &data);
        fs::remove_dir_all(&node.data).expect("a folder");
        let old = std::mem::replace(&mut node.options[at], format!("{own}{address}"));
        let mut node = Node::new(node.number, data, node.options.clone());
        node.start();
        self.site.nodes[free] = Some(node);
        let found = self.site.members().into_iter().find(|&other| other != free);
        self.until("the others say where it is", |operator| {
            operator.site.node(found?).said().contains(" has moved to ").then_some(())
        });
        // As their logs advise. The lists count at the next start.
        for other in self.site.members() {
            self.site.node(other).correct(&old, &format!("{own}{address}"));
        }
        true
    }

    /// Only the data directories survive, and the one that the runbook selects is recovered.
    fn rescue(&mut self) -> bool {
        self.say("all nodes end, and one is rescued");
        let mut logs = Vec::new();
        for place in self.site.members() {
            self.site.node(place).kill();
        }
        for place in self.site.members() {
            let data = self.site.node(place).data.display().to_string();
            let (code, text) = self.run(&["ctl", "rescue", &data].map(str::to_owned));
            let end = text.split_once("its log ends with entry ").map(|(_, end)| end);
            let mut numbers = end.expect(&text).split([' ', '\n']);
            let entry: u64 = numbers.next().and_then(|it| it.parse().ok()).expect(&text);
            let term: u64 = numbers.nth(2).and_then(|it| it.parse().ok()).expect(&text);
            assert_eq!(code, 2, "{text}");
            logs.push((term, entry, place));
        }
        logs.sort_unstable();
        let (.., best) = logs.pop().expect("a member");
        self.accept_loss(best);
        // Some operators repair every machine that is left.
        if self.coin() {
            let (.., second) = logs[self.random.below(logs.len() as u64) as usize];
            self.accept_loss(second);
        }
        self.site.node(best).start();
        self.until("it answers", |operator| operator.site.takes_writes(best).then_some(()));
        for (.., place) in logs {
            let node = self.site.nodes[place].take().expect("a member");
            self.replace(place, node);
        }
        true
    }

    fn accept_loss(&mut self, place: usize) {
        let data = self.site.node(place).data.clone();
        let words = ["ctl", "rescue", &data.display().to_string(), "--accept-loss"];
        let (code, text) = self.run(&words.map(str::to_owned));
        assert_eq!(code, 0, "{text}");
        self.say(&format!("node {} is rescued", self.site.number(place)));
        let mut copy = data.into_os_string();
        copy.push("-before-rescue");
        fs::remove_dir_all(copy).expect("the folder as it was");
    }
}
