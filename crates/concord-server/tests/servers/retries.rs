//! Situations in which a client with default options must not send a command twice.

use std::path::Path;
use std::time::{Duration, Instant};

use testkit::tools::PYTHON;

use crate::harness::{Client, Node, Site, memory_dir, signal, wait_for};

/// After this time without a reply, redis-py and go-redis resend.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(5);

fn process_id(node: &Node) -> String {
    let info = node.request("INFO");
    info.lines().find_map(|line| line.strip_prefix("process_id:")).expect("an ID").to_owned()
}

/// Starts three nodes that tolerate a pause of some seconds. Returns them and the leader's index.
fn patient_cluster(site: &Site) -> ([Node; 3], usize) {
    let nodes = [1, 2, 3].map(|node| site.member(node, site.ports, &["--election-timeout", "4s"]));
    nodes.iter().for_each(|node| node.wait("+OK", |node| node.request("SET started 1")));
    let leads = |node: &Node| node.request("INFO").contains("raft_role:leader");
    let leader = wait_for("a leader", || nodes.iter().position(leads));
    (nodes, leader)
}

#[test]
fn long_pipeline_of_redis_py_is_sent_once() {
    let site = Site::in_dir(memory_dir());
    let node = site.single(&[]);
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/clients/pipeline.py");

    // 100 MB are within the budget, and 400 MB are not.
    let too_long = "8001 1 the pipeline is too long, and this command was not executed";
    for (pairs, expected) in [("1000", "2001 1"), ("4000", too_long)] {
        node.wait("+OK", |node| node.request("SET count 0"));
        let Some(mut python) = PYTHON.command() else { return };
        python.arg(&script).args([&site.ports[0].to_string(), pairs]);
        let output = python.output().expect("a client");
        let errors = String::from_utf8_lossy(&output.stderr);
        if errors.contains("No module named 'redis'") {
            return println!("tool absent: redis-py: its long pipelines were not tested");
        }
        assert_eq!(String::from_utf8_lossy(&output.stdout).trim_end(), expected, "{errors}");
    }
}

#[test]
fn long_election_timeout_does_not_delay_errors() {
    let site = Site::in_dir(memory_dir());
    let (nodes, leader) = patient_cluster(&site);
    for distance in [1, 2] {
        signal("-STOP", &process_id(&nodes[(leader + distance) % 3]));
    }

    let begin = Instant::now();
    let reply = nodes[leader].request("INCR count");
    assert!(reply.starts_with("-UNKNOWN"), "{reply}");
    assert!(begin.elapsed() < CLIENT_TIMEOUT, "{:?}", begin.elapsed());
}

#[test]
fn stop_completes_started_writes_and_rejects_waiting_ones() {
    const WRITERS: usize = 12;
    let site = Site::in_dir(memory_dir());
    let (nodes, leader) = patient_cluster(&site);
    let follower = (leader + 1) % 3;
    let [leader_id, follower_id] = [leader, follower].map(|index| process_id(&nodes[index]));
    let connect = |_| Client::connect(site.ports[follower]).expect("a node");
    let mut writers: Vec<Client> = (0..WRITERS).map(connect).collect();

    // The follower's window holds eight of these writes.
    signal("-STOP", &leader_id);
    let value = "x".repeat(1 << 20);
    for (count, writer) in (1..).zip(&mut writers) {
        writer.send(&["SET", &count.to_string(), &value]).expect("a connection");
        let submitted = || nodes[follower].request("CLIENT LIST").matches("cmd=set").count();
        wait_for("the write", || (submitted() == count).then_some(()));
    }
    signal("-TERM", &follower_id);

    let last = writers.pop().and_then(|mut writer| writer.line()).expect("a reply");
    assert!(last.starts_with("-CLUSTERDOWN This node is stopping"), "{last}");
    signal("-CONT", &leader_id);
    let replies: Vec<String> = writers.iter_mut().map(|it| it.line().expect("a reply")).collect();
    let (started, waiting) = replies.split_at(8);
    assert!(started.iter().all(|reply| reply.starts_with("+OK")), "{replies:?}");
    assert!(waiting.iter().all(|reply| *reply == last), "{replies:?}");
    assert_eq!(nodes[leader].request("DBSIZE"), ":9");
}
