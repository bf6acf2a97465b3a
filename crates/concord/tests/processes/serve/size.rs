//! Large values, and limits of the machine.

use std::time::Instant;

use super::{Client, PATIENCE, SERVER, Served, free_ports};
use crate::common::folder;

/// Asks again while there is no leader. Every command of this file can be repeated.
fn ask(port: u16, words: &[&str]) -> String {
    for _ in 0..10 {
        let mut client = Client::connect(port).expect("a server");
        let reply = client.call_lines(words).expect("a reply").swap_remove(0);
        // The leader may be lost while it passes on a long reply, too.
        let is_lost = ["-CLUSTERDOWN", "-UNKNOWN", "-ERR the command was executed"];
        if !is_lost.iter().any(|code| reply.starts_with(code)) {
            return reply;
        }
    }
    panic!("no leader")
}

#[test]
fn every_node_gives_replies_of_any_size() {
    let here = folder("serve-reply");
    let port = free_ports();
    let served = Served::start(&here, &["--local", "3", "--port", &port.to_string()]);
    served.line("stop all");
    let value = "x".repeat(1 << 20);
    assert_eq!(ask(port, &["SET", "k", &value]), "+OK");
    let mget: Vec<&str> = [&["MGET"][..], &["k"; 18]].concat();
    for at in 0..3 {
        assert_eq!(ask(port + at, &mget), "*18");
    }
}

#[test]
fn without_memory_only_commands_that_need_more_are_refused() {
    let here = folder("serve-memory");
    let port = free_ports();
    let served = Served::start(&here, &["--port", &port.to_string(), "--memory-max", "1M"]);
    served.line("connect with");
    let value = "x".repeat(100_000);
    let set = |key: usize| ask(port, &["SET", &format!("key:{key}"), &value]);
    let stored = (0..100).take_while(|&key| set(key) == "+OK").count();
    assert!((3..=10).contains(&stored), "{stored} values of 100 kB in 1 MB");
    assert!(set(0).starts_with("-OOM "));
    assert_eq!(ask(port, &["STRLEN", "key:0"]), ":100000");
    assert_eq!(ask(port, &["DEL", "key:0", "key:1"]), ":2");
    assert_eq!(set(0), "+OK");
}

#[test]
fn a_cache_keeps_the_keys_that_are_used() {
    let here = folder("serve-cache");
    let port = free_ports();
    let options = ["--local", "3", "--memory-max", "1M", "--memory-policy", "allkeys-lru"];
    let served = Served::start(&here, &[&options[..], &["--port", &port.to_string()]].concat());
    served.line("stop all");
    let value = "x".repeat(10_000);
    let mut client = Client::connect(port).expect("a server");
    let mut ask = |words: &[&str]| client.call_lines(words).expect("a reply").swap_remove(0);
    // All members must know how keys leave.
    let begin = Instant::now();
    let has_begun = || {
        let info = Client::connect(port)?.call_bulk(&["INFO", "raft"])?;
        Some(info.contains(&format!(
            "raft_rules:{}",
            <redis_machine::Node as transport::Process>::RULES
        )))
    };
    while has_begun() != Some(true) {
        assert!(begin.elapsed() < PATIENCE, "the rules do not begin");
    }
    for key in 0..200 {
        assert_eq!(ask(&["SET", &format!("key:{key}"), &value]), "+OK");
        assert_ne!(ask(&["GET", "key:0"]), "$-1", "a key that is used left after {key} others");
    }
    let kept: usize = ask(&["DBSIZE"])[1..].parse().expect("a number");
    assert!((15..120).contains(&kept), "{kept} of 200 values of 10 kB in 1 MB");
    // Every node has the same ones.
    let keys =
        |at| Client::connect(port + at).and_then(|mut client| client.call_lines(&["KEYS", "*"]));
    assert_eq!(keys(0), keys(1));
}

#[test]
fn clients_leave_the_last_files_to_the_node() {
    let here = folder("serve-files");
    let port = free_ports();
    // The first argument is `serve`, here the name of a script.
    let script = format!("ulimit -n 400; exec {SERVER} serve --port {port}");
    std::fs::write(here.join("serve"), script).expect("a file");
    let served = Served::start_binary("sh".as_ref(), &here, &[]);
    served.line("at most 100 clients, because this process may open only 400 files");
    served.line("connect with");
    // The first ones are served, the others hear why not, and the log goes on.
    let mut clients: Vec<Client> = (0..400).map_while(|_| Client::connect(port)).collect();
    let value = "x".repeat(4 << 20);
    for at in 0..12 {
        assert_eq!(
            clients[0].call_lines(&["SET", &at.to_string(), &value]).expect("a reply"),
            ["+OK"]
        );
    }
    let refused = clients[150].line().expect("an error");
    assert!(refused.contains("max number of clients"), "{refused}");
}
