//! A command that keeps all nodes busy for several election timeouts.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::harness::{Client, Server, Stop, call, free_ports, memory_dir, wait_for_catch_up};

/// Twice the longest election timeout.
const LONG: Duration = Duration::from_secs(2);
const MEMBERS: usize = 50_000;

fn term(port: u16) -> String {
    let info = Client::connect(port).and_then(|mut client| client.call_bulk(&["INFO", "raft"]));
    let info = info.expect("a reply");
    info.lines().find(|line| line.starts_with("raft_current_term:")).expect("a term").to_owned()
}

#[test]
fn long_command_causes_no_election_or_errors() {
    let port = free_ports();
    // The limit allows for a machine that slows down during the test.
    let options = ["--local", "3", "--step-limit", "25", "--port", &port.to_string()];
    let dir = memory_dir();
    let mut server = Server::start(dir.path(), &options);
    server.wait_for_line("stop all");
    let fill = "for n = 1, ARGV[1] do redis.call('ZADD', 'set', n, n) end";
    assert_eq!(call(port, &["EVAL", fill, "0", &MEMBERS.to_string()]), ["$-1"]);
    wait_for_catch_up(port);

    let (before, stop) = (term(port), AtomicBool::new(false));
    std::thread::scope(|scope| {
        let _stop = Stop(&stop);
        for node in 0..3 {
            let stop = &stop;
            scope.spawn(move || {
                let mut client = Client::connect(port + node).expect("a server");
                let key = format!("counter:{node}");
                for count in (1..).take_while(|_| !stop.load(Ordering::Relaxed)) {
                    assert_eq!(client.call_lines(&["INCR", &key]), Some(vec![format!(":{count}")]));
                    assert_eq!(client.call_lines(&["EXISTS", &key]), Some(vec![":1".to_owned()]));
                    std::thread::sleep(Duration::from_millis(20));
                }
            });
        }

        // A transaction is one step. Double its size until it takes long enough on this machine,
        // allowing for a follower that applies it after the leader.
        let mut client = Client::connect(port).expect("a server");
        for count in (0..12).map(|doublings| 1 << doublings) {
            client.call_lines(&["MULTI"]).expect("a reply");
            for _ in 0..count {
                client.call_lines(&["ZUNIONSTORE", "union", "2", "set", "set"]).expect("a reply");
            }
            let started = Instant::now();
            client.send(&["EXEC"]).expect("a server");
            assert_eq!(client.line(), Some(format!("*{count}")));
            (0..count).for_each(|_| assert_eq!(client.line(), Some(format!(":{MEMBERS}"))));
            if started.elapsed() > 2 * LONG {
                return;
            }
        }
        panic!("no transaction took long enough");
    });

    assert_eq!([0, 1, 2].map(|node| term(port + node)), [(); 3].map(|()| before.clone()));

    // Unlike a drop, this waits for the nodes, which must exit before their directory is removed.
    server.terminate();
}
