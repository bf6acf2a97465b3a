//! Mutual exclusion of a Redis lock library, verified by the linearizability checker.

use std::fs::File;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use consistency::linearizable::replay;
use consistency::model::OwnedMutex;
use consistency::{Format, Limits, Verdict, check_linearizable, parse};
use testkit::tools::PYTHON;

use crate::harness::{Server, call, free_ports, signal, temp_dir};

const SCRIPT: &str = "tests/data/clients/locks.py";

// redisson#2669: a lock was lost with its master, and two clients held it.
#[test]
fn locks_stay_exclusive_under_kills_and_pauses() {
    let Some(mut python) = PYTHON.command() else { return };
    let dir = temp_dir("serve-locks");
    let port = free_ports();
    let server = Server::start(&dir, &["--local", "3", "--port", &port.to_string()]);
    let process = |line: String| line.rsplit(' ').next().expect("a number").to_owned();
    let mut processes: Vec<String> =
        (1..=3).map(|id| process(server.wait_for_line(&format!("node {id} serves")))).collect();

    let history = dir.join("locks.jsonl");
    let clients = python
        .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join(SCRIPT))
        .args([port.to_string(), "6".to_owned()])
        .stdout(File::create(&history).expect("a file"))
        .stderr(Stdio::piped())
        .spawn()
        .expect("python3 runs");

    // Pause and kill each node in turn, so that the leader is affected too.
    for index in 0..3 {
        std::thread::sleep(Duration::from_millis(500));
        signal("-STOP", &processes[(index + 1) % 3]);
        std::thread::sleep(Duration::from_millis(800));
        signal("-CONT", &processes[(index + 1) % 3]);
        std::thread::sleep(Duration::from_millis(300));
        signal("-KILL", &processes[index]);
        processes[index] = process(server.wait_for_line(&format!("node {} serves", index + 1)));
    }

    let finished = clients.wait_with_output().expect("the process exits");
    let text = std::fs::read_to_string(&history).expect("a history");
    let errors = String::from_utf8_lossy(&finished.stderr);
    if errors.contains("No module named 'redis'") {
        println!("tool absent: redis-py: its locks were not tested");
        return;
    }

    let taken = text.lines().filter(|line| line.contains("\"ok\", \"f\": \"acquire\"")).count();
    let released = text.lines().filter(|line| line.contains("\"ok\", \"f\": \"release\"")).count();
    assert!(taken > 50 && released + 20 > taken, "{taken} taken, {released} released\n{errors}");

    let events = parse(text.as_bytes(), Format::JsonLines).expect("a history");
    let operations = events.operations(&OwnedMutex).expect("operations on locks");
    match check_linearizable(&OwnedMutex, &operations, &Limits::default(), &mut || true) {
        Verdict::Holds(order) => replay(&OwnedMutex, &operations, &order).expect("a valid order"),
        verdict => panic!("{}: {verdict:?}", history.display()),
    }
}

#[test]
fn fencing_recipe_denies_token_to_former_holder() {
    let page = include_str!("../../docs/recipes.md");
    let (_, recipe) = page.split_once("$ redis-cli EVAL \"").expect("the recipe");
    let (script, _) = recipe.split_once("\" 1 KEY OWNER").expect("its arguments");

    let port = free_ports();
    let server = Server::start(&temp_dir("serve-fence"), &["--port", &port.to_string()]);
    server.wait_for_line("connect with");
    let take = |owner| call(port, &["SET", "lock", owner, "NX", "PX", "600000"]) == ["+OK"];
    let token = |owner| {
        let reply = call(port, &["EVAL", script, "1", "lock", owner]).remove(0);
        (reply != "$-1").then(|| reply[1..].parse::<u64>().expect(&reply))
    };

    assert!(take("first"));
    let first = token("first").expect("the holder has a token");

    // The first client is paused until its lock has expired and has another holder.
    call(port, &["PEXPIRE", "lock", "1"]);
    while !take("second") {}
    assert_eq!(token("first"), None);
    assert!(token("second") > Some(first));
}
