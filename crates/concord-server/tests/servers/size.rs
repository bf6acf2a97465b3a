//! Large values, and limits on memory and file descriptors.

use std::time::Instant;

use crate::harness::{Client, SERVER, Server, TIMEOUT, free_ports, temp_dir};

/// Sends a command, and retries while there is no leader. All commands in this file are idempotent.
fn call(port: u16, args: &[&str]) -> String {
    for _ in 0..10 {
        let mut client = Client::connect(port).expect("a server");
        let reply = client.call_lines(args).expect("a reply").swap_remove(0);
        // The leader may also change while a long reply is being forwarded.
        let retryable = ["-CLUSTERDOWN", "-UNKNOWN", "-ERR the command was executed"];
        if !retryable.iter().any(|code| reply.starts_with(code)) {
            return reply;
        }
    }
    panic!("no leader")
}

#[test]
fn every_node_returns_large_replies() {
    let dir = temp_dir("serve-reply");
    let port = free_ports();
    let server = Server::start(&dir, &["--local", "3", "--port", &port.to_string()]);
    server.wait_for_line("stop all");
    let value = "x".repeat(1 << 20);
    assert_eq!(call(port, &["SET", "k", &value]), "+OK");
    let mget: Vec<&str> = [&["MGET"][..], &["k"; 18]].concat();
    for index in 0..3 {
        assert_eq!(call(port + index, &mget), "*18");
    }
}

#[test]
fn memory_limit_rejects_only_growing_commands() {
    let dir = temp_dir("serve-memory");
    let port = free_ports();
    let server = Server::start(&dir, &["--port", &port.to_string(), "--memory-max", "1M"]);
    server.wait_for_line("connect with");

    let value = "x".repeat(100_000);
    let set = |key: usize| call(port, &["SET", &format!("key:{key}"), &value]);
    let stored = (0..100).take_while(|&key| set(key) == "+OK").count();
    assert!((3..=10).contains(&stored), "{stored} values of 100 kB in 1 MB");
    assert!(set(0).starts_with("-OOM "));
    assert_eq!(call(port, &["STRLEN", "key:0"]), ":100000");
    assert_eq!(call(port, &["DEL", "key:0", "key:1"]), ":2");
    assert_eq!(set(0), "+OK");
}

#[test]
fn lru_eviction_keeps_recently_used_keys() {
    let dir = temp_dir("serve-cache");
    let port = free_ports();
    let options = ["--local", "3", "--memory-max", "1M", "--memory-policy", "allkeys-lru"];
    let server = Server::start(&dir, &[&options[..], &["--port", &port.to_string()]].concat());
    server.wait_for_line("stop all");
    let value = "x".repeat(10_000);
    let mut client = Client::connect(port).expect("a server");
    let mut call = |args: &[&str]| client.call_lines(args).expect("a reply").swap_remove(0);

    // Eviction requires the newest cluster version.
    let started = Instant::now();
    let is_version_active = || {
        let info = Client::connect(port)?.call_bulk(&["INFO", "raft"])?;
        Some(info.contains(&format!(
            "raft_rules:{}",
            <redis_machine::Node as transport::environment::Managed>::CLUSTER_VERSION
        )))
    };
    while is_version_active() != Some(true) {
        assert!(started.elapsed() < TIMEOUT, "the newest cluster version is not active");
    }

    for key in 0..200 {
        assert_eq!(call(&["SET", &format!("key:{key}"), &value]), "+OK");
        assert_ne!(
            call(&["GET", "key:0"]),
            "$-1",
            "a recently used key was evicted after {key} writes"
        );
    }
    let kept: usize = call(&["DBSIZE"])[1..].parse().expect("a number");
    assert!((15..120).contains(&kept), "{kept} of 200 values of 10 kB in 1 MB");

    // All nodes evict the same keys.
    let keys = |index| {
        Client::connect(port + index).and_then(|mut client| client.call_lines(&["KEYS", "*"]))
    };
    assert_eq!(keys(0), keys(1));
}

#[test]
fn client_limit_reserves_file_descriptors() {
    let dir = temp_dir("serve-files");
    let port = free_ports();
    // The first argument is always `serve`, so the script for `sh` has that name.
    let script = format!("ulimit -n 400; exec {SERVER} serve --port {port}");
    std::fs::write(dir.join("serve"), script).expect("a file");
    let server = Server::start_binary("sh".as_ref(), &dir, &[]);
    server.wait_for_line("at most 100 clients, because this process may open only 400 files");
    server.wait_for_line("connect with");

    // The first clients are served, the others get an error, and the node can still write its log.
    let mut clients: Vec<Client> = (0..400).map_while(|_| Client::connect(port)).collect();
    let value = "x".repeat(4 << 20);
    for index in 0..12 {
        assert_eq!(
            clients[0].call_lines(&["SET", &index.to_string(), &value]).expect("a reply"),
            ["+OK"]
        );
    }
    let rejection = clients[150].line().expect("an error");
    assert!(rejection.contains("max number of clients"), "{rejection}");
}
