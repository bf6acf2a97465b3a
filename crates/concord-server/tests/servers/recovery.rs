//! The runbook's procedure for an entry that no node can apply. A `FLUSHALL` stands in for that
//! entry.

use std::path::Path;

use crate::harness::{
    Client, Outcome, RunOutput, Server, call, ctl, free_ports, run_server, start, temp_dir,
    wait_for_catch_up,
};

/// Runs the commands of the runbook's section on the data directory of node 1.
fn follow_runbook(dir: &Path, index: &str) -> Vec<RunOutput> {
    let page = include_str!("../../docs/operate.md");
    let (_, section) = page.split_once("## An entry that no node can apply").expect("the section");
    let (section, _) = section.split_once("\n## ").expect("the next section");
    let commands = section.lines().filter_map(|line| line.trim().strip_prefix("$ concord-server "));
    let run = |command: &str| {
        let command = command.replace("/var/lib/concord", "1").replace("4711", index);
        run_server(dir, &command.split(' ').collect::<Vec<_>>())
    };
    commands.map(run).collect()
}

#[test]
fn runbook_recovers_state_before_bad_entry() {
    let dir = temp_dir("serve-before");
    let port = free_ports();
    let nodes: Vec<Server> = (1..=3).map(|node| start(&dir, port, node)).collect();
    assert_eq!(call(port, &["RPUSH", "list", "kept"]), [":1"]);
    // The revision of a key is the index of the entry that wrote it.
    let script = "redis.call('FLUSHALL') redis.call('SET', 'k', 1) return redis.call('OBJECT', 'REVISION', 'k')";
    let index = call(port, &["EVAL", script, "0"]).remove(0).split_off(1);
    assert_eq!(call(port, &["RPUSH", "list", "dropped"]), [":1"]);
    wait_for_catch_up(port);
    drop(nodes);

    for output in follow_runbook(&dir, "1000000") {
        assert!(output.code == 2 && output.err.contains("log ends with entry"), "{output:?}");
    }
    assert!(!dir.join("before.resp").exists() && !dir.join("1-before-rescue").exists());

    let [backup, review, rescue] = &follow_runbook(&dir, &index)[..] else {
        panic!("the runbook has three commands");
    };
    for (output, code) in [(backup, 0), (review, 2), (rescue, 0)] {
        let dropped = format!("entry {index} (EVAL) and all later ones");
        assert!(output.code == code && output.out.contains(&dropped), "{output:?}");
    }
    assert!(review.err.contains(&format!("--before {index} --accept-loss")), "{review:?}");
    let copy = run_server(&dir, &["ctl", "rescue", "1-before-rescue", "--before", &index]);
    assert_eq!(copy.out, review.out, "the copy has the whole log");

    let has_earlier_state = |port| {
        assert_eq!(call(port, &["LRANGE", "list", "0", "-1"]), ["*1", "$4", "kept"]);
        assert_eq!(call(port, &["DBSIZE"]), [":1"]);
    };
    // The entry stays dropped after a restart.
    drop(start(&dir, port, 1));
    let _first = start(&dir, port, 1);
    has_earlier_state(port);
    let (contact, own) = (format!("127.0.0.1:{port}"), (port + 1).to_string());
    let joined = Server::start(&dir, &["--join", &contact, "--port", &own, "--data", "new"]);
    joined.wait_for_line("node 4 is a member");
    has_earlier_state(port + 1);

    let mut client = Client::connect(port).expect("a server");
    assert_eq!(client.call_lines(&["FLUSHALL"]).expect("a reply"), ["+OK"]);
    let Outcome(code, text) =
        ctl(port, &["restore", dir.join("before.resp").to_str().expect("a path")]);
    assert_eq!(code, 0, "{text}");
    has_earlier_state(port);
}
