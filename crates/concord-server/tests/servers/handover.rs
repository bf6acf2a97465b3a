//! Leadership transfer at shutdown, while the cluster executes a slow command.

use std::process::Command;
use std::time::{Duration, Instant};

use crate::harness::{Client, Node, Site, memory_dir, wait_for};

/// Longer than a handover may take on an idle cluster.
const STEP: Duration = Duration::from_secs(4);

fn field(node: &Node, name: &str) -> Option<String> {
    let info = node.request("INFO");
    info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).map(str::to_owned)
}

/// Runs ever longer scripts, until one has kept the leader busy for a [`STEP`].
fn run_slow_script(leader: &mut Client) {
    let mut rounds = 1e6;
    loop {
        let begin = Instant::now();
        leader.ask(&[b"EVAL", format!("for i = 1, {rounds} do end").as_bytes(), b"0"]);
        let elapsed = begin.elapsed();
        if elapsed >= STEP {
            return;
        }

        // This write ends when a follower has applied the script too.
        leader.run("SET barrier 1");
        rounds *= (1.25 * STEP.div_duration_f64(elapsed)).min(20.0);
    }
}

#[test]
fn stopped_leader_hands_over_after_slow_command() {
    let site = Site::in_dir(memory_dir());
    // The limit leaves room for a machine that slows down during the test.
    let mut nodes = [1, 2, 3].map(|node| site.member(node, site.ports, &["--step-limit", "50"]));
    nodes[0].wait("+OK", |node| node.request("CONFIG SET script-max-steps 10000000000"));
    let leads = |node: &Node| field(node, "raft_role").is_some_and(|role| role == "leader");
    let leader = wait_for("a leader", || nodes.iter().position(leads));
    let pid = field(&nodes[leader], "process_id").expect("a process ID");
    let followers = [1, 2].map(|distance| site.ports[(leader + distance) % 3]);

    std::thread::scope(|scope| {
        let stopper = scope.spawn(|| {
            // The followers apply an entry after the leader, so they are busy when its reply
            // arrives.
            run_slow_script(&mut Client::connect(site.ports[leader]).expect("a node"));
            let signal = Command::new("sh").args(["-c", &format!("kill -TERM {pid}")]).status();
            assert!(signal.expect("a shell").success());
            wait_for("the exit", || (!nodes[leader].is_running()).then_some(()));
        });
        let stopper = std::sync::Arc::new(stopper);

        for port in followers {
            let stopper = std::sync::Arc::clone(&stopper);
            scope.spawn(move || {
                let mut client = Client::connect(port).expect("a node");
                for count in (1..).take_while(|_| !stopper.is_finished()) {
                    assert_eq!(client.run(&format!("INCR {port}")).text(), count.to_string());
                    std::thread::sleep(Duration::from_millis(20));
                }
            });
        }
    });
    assert!(nodes[leader].log().contains("has stopped"));
}
