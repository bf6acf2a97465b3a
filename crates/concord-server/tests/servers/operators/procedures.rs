//! Operator procedures. Each starts and ends with three to five healthy members.
//!
//! A procedure returns `false` if it does not apply to the cluster. Only the seed and the
//! membership determine its steps.

use std::fs;
use std::io::Write;
use std::time::{Duration, Instant};

use super::blackhole::Blackhole;
use super::site::{MACHINES, Node, copy};
use super::{INITIAL_MEMBERS, Operator};
use crate::harness::Client;

pub(super) type Procedure = (&'static str, fn(&mut Operator) -> bool);

pub(super) const PROCEDURES: [Procedure; 15] = [
    ("restart", Operator::restart),
    ("outage", Operator::outage),
    ("edited list", Operator::edit_list),
    ("new node with an edited list", Operator::add_by_list),
    ("join", Operator::add_member),
    ("killed join", Operator::kill_during_join),
    ("removal", Operator::remove_member),
    ("old member", Operator::start_former_member),
    ("old folder", Operator::roll_back_data_dir),
    ("lost folder", Operator::wipe_data_dir),
    ("wrong clock", Operator::skew_clock),
    ("full disk", Operator::fill_disk),
    ("silent network", Operator::drop_packets),
    ("new address", Operator::move_member),
    ("rescue", Operator::rescue),
];

/// Allows for an election, and for the timeouts after which peers and clients detect a blackhole.
const RECOVERY_MAX: Duration = Duration::from_secs(30);

/// In seconds: 400 days, an hour and 30 seconds, in both directions.
const CLOCK_OFFSETS: [i64; 6] = [-400 * 86_400, -3_600, -30, 30, 3_600, 400 * 86_400];

impl Operator {
    fn restart(&mut self) -> bool {
        if self.coin_flip() {
            self.pause_member();
        }
        let machine = self.pick();
        self.stop(machine);
        self.sleep_random(2_000);
        self.site.node(machine).start();
        true
    }

    /// Stops a member, with SIGTERM or with `kill -9`.
    fn stop(&mut self, machine: usize) {
        let is_killed = self.coin_flip();
        let node = self.site.node(machine);
        let how = if is_killed { "is killed" } else { "is stopped" };
        let text = format!("node {} {how}", node.id);
        if is_killed {
            node.kill();
            return self.log(&text);
        }
        node.signal("-TERM");
        self.log(&text);
        let code =
            self.wait_until("the node exits", |operator| operator.site.node(machine).exit_code());
        assert_eq!(code, 0, "{}", self.site.node(machine).output());
    }

    fn outage(&mut self) -> bool {
        self.log("the power fails");
        self.site.nodes.iter_mut().flatten().for_each(Node::kill);
        let mut machines = self.site.members();
        while !machines.is_empty() {
            let index = self.random.below(machines.len() as u64) as usize;
            self.site.node(machines.swap_remove(index)).start();
            self.sleep_random(1_500);
        }
        true
    }

    /// Adds, removes or replaces a node in the member list of a running member.
    fn edit_list(&mut self) -> bool {
        let machine = self.pick();
        let own = format!("{}=", self.site.node(machine).id);
        let options = &self.site.node(machine).options;
        let others: Vec<usize> = (1..options.len())
            .filter(|&index| options[index - 1] == "--member" && !options[index].starts_with(&own))
            .collect();
        if others.is_empty() {
            return false;
        }

        let index = others[self.random.below(others.len() as u64) as usize];
        self.counter += 1;
        let new = format!("{}={}", 100 + self.counter, self.site.address(MACHINES - 1));
        let kind = self.random.below(3);
        let options = &mut self.site.node(machine).options;
        let old = options[index].clone();
        match kind {
            0 => options[index].clone_from(&new),
            1 => drop(options.drain(index - 1..=index)),
            _ => options.extend(["--member".to_owned(), new.clone()]),
        }

        let change =
            [format!("{new} for {old}"), format!("nothing for {old}"), format!("{new} too")];
        let text = format!("the list of {own} has {}", change[kind as usize]);
        self.log(&text);
        self.stop(machine);
        self.site.node(machine).start();
        true
    }

    fn add_by_list(&mut self) -> bool {
        let Some(machine) = self.site.free() else {
            return false;
        };
        if self.coin_flip() {
            self.pause_member();
        }

        let data = self.new_data_dir(machine);
        let id = 100 + self.counter;
        let mut members = vec![(id, self.site.address(machine))];
        for other in self.site.members() {
            if members.len() == 1 || self.coin_flip() {
                members.push((self.site.node(other).id, self.site.address(other)));
            }
        }

        self.log(&format!("a new node starts with the list {members:?}"));
        let node = Node::with_members(id, data, &members);
        self.replace(machine, node);
        true
    }

    /// Starts a node that the others will reject, and runs the commands that it prints.
    fn replace(&mut self, machine: usize, mut node: Node) {
        node.start();
        let code = self.wait_until("the conflicting node exits", |_| node.exit_code());
        let output = node.output();
        assert_eq!(code, 2, "{output}");
        let last = output.lines().find(|line| line.starts_with("error: ")).unwrap_or_default();
        self.log(last);

        let commands = output.lines().filter_map(|line| {
            line.strip_prefix("  concord ").or_else(|| line.strip_prefix("  concord-server "))
        });
        let commands: Vec<Vec<String>> =
            commands.map(|line| line.split(' ').map(str::to_owned).collect()).collect();
        self.retire(machine, node);

        let mut has_joined = false;
        for mut args in commands {
            // Skip advice for other cases, which has placeholders.
            let is_example = args.iter().any(|word| ["NUMBER", "DIR"].contains(&word.as_str()));
            if is_example {
                continue;
            }

            // A node can exit before it has replayed the entry with the address of its caller.
            if let Some(placeholder) = args.iter_mut().find(|word| *word == "HOST:PORT") {
                let contact = self.wait_until("a member accepts writes", |operator| {
                    let mut members = operator.site.members().into_iter();
                    members.find(|&member| operator.site.accepts_writes(member))
                });
                *placeholder = self.site.address(contact);
            }
            if args[0] == "ctl" {
                self.retry_command(&args);
            } else {
                self.join(machine, &args[1..]);
                has_joined = true;
            }
        }
        assert!(has_joined, "the error suggests no way to rejoin:\n{output}");
    }

    /// Moves the data directory of a former member off its machine, and keeps it for later.
    fn retire(&mut self, machine: usize, mut node: Node) {
        self.counter += 1;
        let retired = self.site.dir.join(format!("attic-{}", self.counter));
        copy(&node.data, &retired);
        fs::remove_dir_all(&node.data).expect("a directory");
        node.data = retired;
        self.retired.push((machine, node));
    }

    /// Repeats a command until it has succeeded.
    fn retry_command(&mut self, args: &[String]) {
        self.log(&args.join(" "));
        self.wait_until("the command succeeds", |operator| {
            let (code, text) = operator.run(args);
            // An earlier attempt may have taken effect although it reported failure.
            (code == 0 || text.contains("no member has the number")).then_some(())
        });
    }

    /// Runs `concord serve --join` with these options, and retries until the node is a member.
    fn join(&mut self, machine: usize, options: &[String]) {
        let mut options = options.to_vec();
        let index = options.iter().position(|word| word == "--data").expect("a directory");
        let data = options.drain(index..index + 2).next_back().expect("a directory");
        self.log(&format!("a node joins with {data}"));
        let node = Node::new(0, data.into(), options);
        self.finish_join(machine, node);
    }

    fn finish_join(&mut self, machine: usize, mut node: Node) {
        let id = self.wait_until("a node joins", |operator| {
            node.start();
            operator
                .wait_until("the join ends", |_| {
                    // Check the saved configuration: a node that was killed right after joining
                    // does not log the join again.
                    if let Some(id) = node.joined() {
                        return Some(Some(id));
                    }
                    let output = node.output();
                    let has_failed =
                        node.exit_code().is_some() || output.contains(" has not joined:");
                    has_failed.then_some(None)
                })
                .or_else(|| {
                    node.kill();
                    None
                })
        });

        node.id = id;
        self.log(&format!("node {id} is a member"));
        self.site.nodes[machine] = Some(node);
    }

    /// The options with which a new node on this machine joins.
    fn join_options(&mut self, machine: usize) -> Vec<String> {
        let contact = self.pick();
        let contact = self.site.address(contact);
        let own = self.site.address(machine);
        ["--join", &contact, "--advertise", &own].map(str::to_owned).to_vec()
    }

    fn add_member(&mut self) -> bool {
        let Some(machine) = self.site.free() else {
            return false;
        };
        if self.coin_flip() {
            self.pause_member();
        }
        let options = self.join_options(machine);
        let data = self.new_data_dir(machine);
        self.finish_join(machine, Node::new(0, data, options));
        true
    }

    /// Kills a node while it joins, and then either resumes or abandons the join.
    fn kill_during_join(&mut self) -> bool {
        let Some(machine) = self.site.free() else {
            return false;
        };

        let options = self.join_options(machine);
        let data = self.new_data_dir(machine);
        let mut node = Node::new(0, data, options);
        node.start();
        self.sleep_random(600);
        node.kill();
        let id = node.saved_id();
        self.log(&format!("a node that joins is killed, number {id:?}"));

        self.sleep_random(2_000);
        if self.coin_flip() {
            self.finish_join(machine, node);
            return true;
        }
        if let Some(id) = id {
            let server = self.pick();
            let server = self.site.address(server);
            self.retry_command(
                &["ctl", "--server", &server, "remove", &id.to_string()].map(str::to_owned),
            );
        }
        let _ = fs::remove_dir_all(&node.data);
        true
    }

    /// A removed node exits and cannot restart, whether or not it was running during the removal.
    fn remove_member(&mut self) -> bool {
        if self.site.members().len() <= INITIAL_MEMBERS as usize {
            return false;
        }

        let machine = self.pick();
        let is_off = self.coin_flip();
        if is_off {
            self.stop(machine);
        }
        let mut node = self.site.nodes[machine].take().expect("a member");
        let server = self.pick();
        let server = self.site.address(server);
        let id = node.id.to_string();
        self.retry_command(&["ctl", "--server", &server, "remove", &id].map(str::to_owned));

        if is_off {
            node.start();
        }
        for _ in 0..2 {
            let code = self.wait_until("the removed node exits", |_| node.exit_code());
            let output = node.output();
            assert!(
                code == 2 && output.contains("was removed from its cluster"),
                "{code}: {output}"
            );
            node.start();
        }
        node.kill();
        self.retire(machine, node);
        true
    }

    /// Starts a forgotten former member. It must not serve clients, or make another node exit.
    fn start_former_member(&mut self) -> bool {
        let is_free = |(machine, _): &(usize, Node)| self.site.nodes[*machine].is_none();
        let Some(index) = self.retired.iter().position(is_free) else {
            return false;
        };

        let (machine, mut node) = self.retired.swap_remove(index);
        self.log(&format!("former member {} is started", node.id));
        node.start();
        for _ in 0..5 {
            self.sleep(Duration::from_secs(1));
            if let Some(code) = node.exit_code() {
                assert_eq!(code, 2, "{}", node.output());
                return true;
            }
            assert!(
                !self.site.accepts_writes(machine),
                "a former member accepts writes:\n{}",
                node.output()
            );
        }
        true
    }

    /// A machine is rolled back to a snapshot of its disk.
    fn roll_back_data_dir(&mut self) -> bool {
        let machine = self.pick();
        let is_stopped = self.coin_flip();
        let data = self.site.node(machine).data.clone();
        let old = self.site.dir.join("old");
        if is_stopped {
            self.stop(machine);
        }
        copy(&data, &old);
        if is_stopped {
            self.site.node(machine).start();
        }

        // Its peers record its progress once per second.
        self.sleep(Duration::from_secs(3));
        self.sleep_random(3_000);
        self.check();

        self.log(&format!("the data directory of node {} is rolled back", self.site.id(machine)));
        self.site.node(machine).kill();
        fs::remove_dir_all(&data).expect("a directory");
        copy(&old, &data);
        fs::remove_dir_all(old).expect("a directory");
        let node = self.site.nodes[machine].take().expect("a member");
        self.replace(machine, node);
        true
    }

    fn wipe_data_dir(&mut self) -> bool {
        let machine = self.pick();
        if self.site.node(machine).options[0] == "--join" {
            // It would join again, as a new member.
            return false;
        }
        let mut node = self.site.nodes[machine].take().expect("a member");
        self.log(&format!("node {} loses its data directory", node.id));
        node.kill();
        fs::remove_dir_all(&node.data).expect("a directory");
        self.replace(machine, node);
        true
    }

    /// Makes a member with a wrong wall clock the leader, and corrects the clock later.
    fn skew_clock(&mut self) -> bool {
        if !Node::can_change_clocks() {
            return false;
        }

        let machine = self.pick();
        let clock = CLOCK_OFFSETS[self.random.below(CLOCK_OFFSETS.len() as u64) as usize];
        self.stop(machine);
        let node = self.site.node(machine);
        node.clock = clock;
        node.start();
        let id = node.id.to_string();
        self.log(&format!("the clock of node {id} is off by {clock} s"));
        self.wait_until("the node accepts writes", |operator| {
            operator.site.accepts_writes(machine).then_some(())
        });
        let (_, text) = self.ctl(machine, &["transfer", &id]);
        self.log(text.trim());
        self.sleep_random(4_000);

        self.stop(machine);
        let node = self.site.node(machine);
        node.clock = 0;
        node.start();
        true
    }

    fn fill_disk(&mut self) -> bool {
        if !self.site.has_disks {
            return false;
        }

        let machine = self.pick();
        let id = self.site.node(machine).id;
        self.log(&format!("the disk of node {id} is full"));
        let filler = self.site.disk(machine).join("filler");
        let mut file = fs::File::create(&filler).expect("a file");
        while file.write_all(&[1; 1 << 12]).is_ok() {}
        drop(file);

        let value = "x".repeat(1 << 20);
        let other = (machine + 1) % MACHINES;
        let others = self.site.members();
        let other = others.iter().copied().find(|&it| it >= other).unwrap_or(others[0]);
        let port = self.site.port_of(other);
        // Write more than the log has space for.
        for _ in 0..40 {
            self.wait_until("the other nodes accept large writes", |_| {
                let reply = Client::connect(port)?.call_lines(&["SET", "bulk", &value])?;
                (reply[0] == "+OK").then_some(())
            });
        }
        self.wait_until("the node reports the full disk", |operator| {
            operator.site.node(machine).output().contains("the disk is full").then_some(())
        });

        self.sleep_random(2_000);
        fs::remove_file(filler).expect("a file");
        self.wait_until("the node reports free space", |operator| {
            operator.site.node(machine).output().contains("the disk has room again").then_some(())
        });
        true
    }

    /// Silently drops all packets, or those to one member, as a firewall would.
    fn drop_packets(&mut self) -> bool {
        let machine = if self.coin_flip() { Some(self.pick()) } else { None };
        let target = match machine {
            Some(machine) => format!("to node {}", self.site.id(machine)),
            None => "of all".to_owned(),
        };
        let Some(guard) = Blackhole::begin(machine.map(|machine| self.site.port_of(machine)))
        else {
            return false;
        };

        let pause = Duration::from_millis(2_000 + self.random.below(18_000));
        self.log(&format!("the packets {target} are dropped for {pause:?}"));
        if machine.is_some() {
            // A majority is still connected.
            let others = self.site.members();
            let other =
                others.iter().copied().find(|&it| Some(it) != machine).expect("another member");
            self.wait_for_recovery("the other nodes accept writes", |operator| {
                operator.site.accepts_writes(other)
            });
        }
        self.sleep(pause);
        drop(guard);
        // Clients and peers have timed out, so they reconnect without waiting for a TCP
        // retransmission.
        let machine = self.pick();
        self.wait_for_recovery("the node accepts writes again", |operator| {
            operator.site.accepts_writes(machine)
        });
        true
    }

    /// Like [`wait_until`](Self::wait_until), but must finish within [`RECOVERY_MAX`].
    fn wait_for_recovery(
        &mut self,
        description: &str,
        mut condition: impl FnMut(&mut Self) -> bool,
    ) {
        let started = Instant::now();
        self.wait_until(description, |operator| condition(operator).then_some(()));
        assert!(started.elapsed() < RECOVERY_MAX, "{description}: after {:?}", started.elapsed());
    }

    /// Moves a member to another machine. The others learn the new address from that member.
    fn move_member(&mut self) -> bool {
        let (machine, free) = (self.pick(), self.site.free());
        let own = format!("{}=", self.site.node(machine).id);
        let options = &self.site.node(machine).options;
        let index = options.iter().position(|option| option.starts_with(&own));
        let (Some(index), Some(free)) = (index, free) else {
            return false;
        };

        self.stop(machine);
        let data = self.new_data_dir(free);
        let address = self.site.address(free);
        let mut node = self.site.nodes[machine].take().expect("a member");
        self.log(&format!("node {} moves to {address}", node.id));
        copy(&node.data, &data);
        fs::remove_dir_all(&node.data).expect("a directory");
        let old = std::mem::replace(&mut node.options[index], format!("{own}{address}"));
        let mut node = Node::new(node.id, data, node.options.clone());
        node.start();
        self.site.nodes[free] = Some(node);

        let found = self.site.members().into_iter().find(|&other| other != free);
        self.wait_until("a peer logs the new address", |operator| {
            operator.site.node(found?).output().contains(" has moved to ").then_some(())
        });
        // Update the member lists, as the logs advise. They take effect at the next start.
        for other in self.site.members() {
            self.site.node(other).replace_address(&old, &format!("{own}{address}"));
        }
        true
    }

    /// Only the data directories survive, and the one that the runbook selects is recovered.
    fn rescue(&mut self) -> bool {
        self.log("all nodes are killed, and one is recovered");
        let mut logs = Vec::new();
        for machine in self.site.members() {
            self.site.node(machine).kill();
        }

        for machine in self.site.members() {
            let data = self.site.node(machine).data.display().to_string();
            let (code, text) = self.run(&["ctl", "rescue", &data].map(str::to_owned));
            let end = text.split_once("its log ends with entry ").map(|(_, end)| end);
            let mut numbers = end.expect(&text).split([' ', '\n']);
            let entry: u64 = numbers.next().and_then(|it| it.parse().ok()).expect(&text);
            let term: u64 = numbers.nth(2).and_then(|it| it.parse().ok()).expect(&text);
            assert_eq!(code, 2, "{text}");
            logs.push((term, entry, machine));
        }

        logs.sort_unstable();
        let (.., best) = logs.pop().expect("a member");
        self.accept_loss(best);
        // Some operators run the forced recovery on more than one surviving machine.
        if self.coin_flip() {
            let (.., second) = logs[self.random.below(logs.len() as u64) as usize];
            self.accept_loss(second);
        }

        self.site.node(best).start();
        self.wait_until("the recovered node accepts writes", |operator| {
            operator.site.accepts_writes(best).then_some(())
        });
        for (.., machine) in logs {
            let node = self.site.nodes[machine].take().expect("a member");
            self.replace(machine, node);
        }
        true
    }

    fn accept_loss(&mut self, machine: usize) {
        let data = self.site.node(machine).data.clone();
        let args = ["ctl", "rescue", &data.display().to_string(), "--accept-loss"];
        let (code, text) = self.run(&args.map(str::to_owned));
        assert_eq!(code, 0, "{text}");
        self.log(&format!("node {} is rescued", self.site.id(machine)));
        let mut copy = data.into_os_string();
        copy.push("-before-rescue");
        fs::remove_dir_all(copy).expect("the copy made before the recovery");
    }
}
