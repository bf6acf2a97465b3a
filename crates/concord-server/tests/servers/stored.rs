//! Compatibility of stored data: data directories and backups of earlier releases, offline backups,
//! and interrupted restores.
//!
//! `tests/data/serve-55605d8` was written by that commit and never changes. It has the data
//! directory of a joined node, with a snapshot and later entries, and a backup of the same keys.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use flate2::read::GzDecoder;

use crate::harness::{Client, Outcome, Server, ctl, free_ports, run_server, temp_dir};

fn unpack(name: &str, target: &Path) {
    let stored = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/serve-55605d8");
    let mut bytes = Vec::new();
    let file = File::open(stored.join(format!("{name}.gz"))).expect("the stored file");
    GzDecoder::new(file).read_to_end(&mut bytes).expect("a compressed file");
    fs::write(target, bytes).expect("a file");
}

/// Waits for a leader, and compares the keys.
fn check_keys(port: u16) {
    let mut client = Client::connect(port).expect("a server");
    let mut call = |args: &str| {
        let args: Vec<&str> = args.split(' ').collect();
        for _ in 0..10 {
            let reply = client.call_lines(&args).expect("a reply");
            if !reply[0].starts_with("-CLUSTERDOWN") {
                return reply.join(" ");
            }
        }
        panic!("no leader")
    };

    for (command, expected_reply) in [
        ("DBSIZE", ":57"),
        ("GET colour", "$4 blue"),
        ("GET after", "$7 removal"),
        ("GET key:50", "$8 value-50"),
        ("STRLEN binary", ":6"),
        ("STRLEN long", ":70000"),
        ("LLEN many", ":12000"),
        ("LINDEX many -1", "$7 element"),
        ("LRANGE list 0 -1", "*4 $1 z $1 a $1 b $1 c"),
        ("EXPIRETIME until", ":4102444800"),
    ] {
        assert_eq!(call(command), expected_reply, "{command}");
    }
}

#[test]
fn old_data_directory_and_backup_are_readable() {
    let dir = temp_dir("serve-stored");
    let port = free_ports();
    let data = dir.join("data");
    fs::create_dir(&data).expect("a directory");
    for name in ["00000000000000000001.log", "identity"] {
        unpack(name, &data.join(name));
    }
    let stored = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/serve-55605d8/node.toml");
    let options = fs::read_to_string(stored).expect("the stored options");
    let ports = [(22510, port), (23510, port + 1_000), (22511, port + 1), (23511, port + 1_001)];
    let options = ports.iter().fold(options, |text, (old, new)| {
        text.replace(&format!(":{old}"), &format!(":{new}"))
            .replace(&format!("@{old}"), &format!("@{new}"))
    });
    fs::write(data.join("node.toml"), options).expect("a file");

    let mut server = Server::start(&dir, &["--data", "data"]);
    server.wait_for_line("connect with");
    check_keys(port + 1);

    // The data directory of a stopped node gives a backup with the same keys.
    assert_eq!(server.terminate(), Some(0));
    let backup = run_server(&dir, &["ctl", "backup", "--folder", "data", "new.resp"]);
    assert!(backup.code == 0 && backup.out.contains("all writes up to entry"), "{backup:?}");

    unpack("backup.resp", &dir.join("old.resp"));
    let server = Server::start(&dir, &["--data", "empty", "--port", &port.to_string()]);
    server.wait_for_line("connect with");
    for name in ["old.resp", "new.resp"] {
        let file = dir.join(name);
        let file = file.to_str().expect("a path");
        let Outcome(code, text) = ctl(port, &["restore", file]);
        assert_eq!(code, 0, "{text}");
        check_keys(port);
        let mut client = Client::connect(port).expect("a server");
        assert_eq!(client.call_lines(&["FLUSHALL"]).expect("a reply"), ["+OK"]);
    }
}

#[test]
fn interrupted_restore_is_detected_and_can_be_retried() {
    let dir = temp_dir("serve-restore");
    let port = free_ports();
    let server = Server::start(&dir, &["--port", &port.to_string()]);
    server.wait_for_line("connect with");
    let file = dir.join("old.resp");
    unpack("backup.resp", &file);
    let file = file.to_str().expect("a path");
    let mut client = Client::connect(port).expect("a server");
    let mut execute = |args: &[&str]| {
        let reply = client.call_lines(args).expect("a reply");
        assert!(!reply[0].starts_with('-'), "{reply:?}");
    };

    // Simulate an interrupted restore: first of another backup, then of this one.
    execute(&["RPUSH", "list", "z", "a"]);
    execute(&["SET", "concord:restore", "end of backup after 1"]);
    let Outcome(code, text) = ctl(port, &["restore", file]);
    assert!(code == 2 && text.contains("another backup was interrupted"), "{code}: {text}");

    execute(&["SET", "concord:restore", "end of backup after 228293"]);
    let Outcome(code, text) = ctl(port, &["status"]);
    assert!(code == 1 && text.contains("was interrupted"), "{code}: {text}");
    let Outcome(code, text) = ctl(port, &["restore", file]);
    assert_eq!(code, 0, "{text}");
    check_keys(port);
    assert_eq!(ctl(port, &["status"]).0, 0);
}

#[test]
fn restore_handles_streams_functions_and_large_values() {
    let dir = temp_dir("serve-restore-types");
    let port = free_ports();
    let server = Server::start(&dir, &["--port", &port.to_string()]);
    server.wait_for_line("connect with");
    let call = |args: &[&str]| {
        let reply = crate::harness::call(port, args);
        assert!(!reply[0].starts_with('-'), "{}: {reply:?}", args[0]);
        reply.join(" ")
    };

    // The test client cannot parse nested arrays.
    let eval = |script: &str| call(&["EVAL", script, "0"]);
    eval(
        "for n = 1, 3 do redis.call('XADD', 'jobs', n, 'job', n) end
         redis.call('XGROUP', 'CREATE', 'jobs', 'workers', 0)
         redis.call('XREADGROUP', 'GROUP', 'workers', 'one', 'STREAMS', 'jobs', '>')
         redis.call('XTRIM', 'jobs', 'MAXLEN', 1)
         redis.call('XGROUP', 'CREATE', 'empty', 'workers', '$', 'MKSTREAM')
         redis.call('EXPIREAT', 'jobs', 4102444800)",
    );
    call(&[
        "FUNCTION",
        "LOAD",
        "#!lua name=a\nredis.register_function('f', function() return 7 end)",
    ]);
    // Together with its key, this value exceeds the size of a request.
    let key = "k".repeat(70_000);
    call(&["SETRANGE", &key, "8388607", "x"]);

    let state = || {
        let streams = "return cjson.encode{redis.call('XPENDING', 'jobs', 'workers'),
            redis.call('XINFO', 'STREAM', 'jobs'), redis.call('XINFO', 'GROUPS', 'empty')}";
        let large = call(&["GETRANGE", &key, "8388607", "-1"]);
        [
            eval(streams),
            call(&["EXPIRETIME", "jobs"]),
            call(&["FCALL", "f", "0"]),
            large,
            call(&["DBSIZE"]),
        ]
    };
    let expected = state();

    let file = dir.join("keys.resp");
    let run = |action| {
        let Outcome(code, text) = ctl(port, &[action, file.to_str().expect("a path")]);
        assert_eq!(code, 0, "{text}");
    };
    run("backup");
    call(&["FLUSHALL"]);
    call(&["FUNCTION", "FLUSH"]);
    run("restore");
    assert_eq!(state(), expected);

    // Simulate an interruption just before the marker is deleted.
    let bytes = fs::read(&file).expect("the backup");
    let end = String::from_utf8_lossy(&bytes[bytes.len() - 80..]).into_owned();
    call(&["SET", "concord:restore", end.lines().last().expect("the trailer")]);
    run("restore");
    assert_eq!(state(), expected);
}
