//! Operational edge cases: unwritable logs, backups without a leader, and reconnection storms.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use super::{Client, PATIENCE, Process, SERVER, Served, ctl, free_ports, signal};
use crate::common::folder;

#[test]
fn a_server_outlives_its_log() {
    let here = folder("serve-log");
    for name in ["a full disk", "a closed pipe"] {
        let full = || File::create("/dev/full").expect("a device without room");
        let port = free_ports();
        let mut command = Command::new(SERVER);
        command.args(["serve", "--port", &port.to_string()]).current_dir(&here);
        let process = match name {
            "a full disk" => command.stdout(full()).stderr(full()).spawn(),
            _ => command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn(),
        };
        let mut process = process.expect("the binary runs");
        drop((process.stdout.take(), process.stderr.take()));
        let mut served = Served { process: Process(process), lines: std::sync::mpsc::channel().1 };
        let begin = Instant::now();
        let mut client = loop {
            match Client::connect(port) {
                Some(client) => break client,
                None => assert!(begin.elapsed() < PATIENCE, "{name}: the server has not started"),
            }
        };
        // The server wants to write a warning.
        let mut page = TcpStream::connect(("127.0.0.1", port)).expect("a connection");
        page.write_all(b"POST / HTTP/1.1\r\n").expect("a server");
        let _ = page.read(&mut [0]);
        std::thread::sleep(Duration::from_millis(300));
        assert_eq!(
            client.call_lines(&["SET", "k", "v"]).as_deref(),
            Some(&["+OK".to_owned()][..]),
            "{name}"
        );
        assert_eq!(served.terminate(), Some(0), "{name}");
    }
}

#[test]
fn clients_that_return_together_do_not_wait() {
    let here = folder("serve-queue");
    let port = free_ports();
    let served = Served::start(&here, &["--port", &port.to_string()]);
    served.line("connect with");
    let process = served.process.id().to_string();
    signal("-STOP", &process);
    let address = SocketAddr::from(([127, 0, 0, 1], port));
    // The system tries again after a second if the queue is full.
    let dial = || TcpStream::connect_timeout(&address, Duration::from_millis(900)).ok();
    let clients: Vec<TcpStream> =
        std::iter::repeat_with(dial).take(400).map_while(|it| it).collect();
    signal("-CONT", &process);
    assert_eq!(clients.len(), 400);
}

#[test]
fn a_backup_without_a_leader_is_refused_and_keeps_the_file() {
    let here = folder("serve-backup");
    let port = free_ports();
    let members = [0, 1].map(|at| format!("{}=127.0.0.1:{}", at + 1, port + at));
    let options = ["--node", "1", "--member", &members[0], "--member", &members[1]];
    let served = Served::start(&here, &options);
    served.line("connect with");
    let (text, code) = ctl(port, &["status"]);
    assert!(code == 1 && text.contains("no node leads"), "{code}: {text}");
    let file = here.join("monday.resp");
    fs::write(&file, "a good backup").expect("a file");
    let (text, code) = ctl(port, &["backup", file.to_str().expect("a path")]);
    assert!(code == 2 && text.contains("no node leads"), "{code}: {text}");
    assert_eq!(fs::read_to_string(&file).expect("the file"), "a good backup");
    let mut names = fs::read_dir(&here).expect("a directory").map(|it| it.expect("a file").path());
    assert!(!names.any(|name| name.extension() == Some("partial".as_ref())));
}

#[test]
fn a_backup_right_after_a_start_has_all_keys() {
    let here = folder("serve-backup-early");
    let port = free_ports();
    let start = || {
        let served = Served::start(&here, &["--port", &port.to_string()]);
        served.line("serves clients");
        served
    };
    let mut served = start();
    let mut client = Client::connect(port).expect("a connection");
    client.call_lines(&["MSET", "a", "1", "b", "2", "c", "3"]).expect("a reply");
    let file = here.join("keys.resp");
    let file = file.to_str().expect("a path");
    assert_eq!(served.terminate(), Some(0));
    let _served = start();
    let (text, code) = ctl(port, &["backup", file]);
    assert_eq!(code, 0, "{text}");
    let (text, _) = ctl(port, &["verify", file]);
    assert!(text.contains("intact, 3 commands"), "{text}");
}

#[test]
fn a_reload_does_not_end_a_node() {
    let here = folder("serve-reload");
    let port = free_ports();
    let mut served = Served::start(&here, &["--port", &port.to_string()]);
    served.line("connect with");
    signal("-HUP", &served.process.id().to_string());
    std::thread::sleep(Duration::from_millis(200));
    let mut client = Client::connect(port).expect("a server that goes on");
    assert_eq!(client.call_lines(&["PING"]).as_deref(), Some(&["+PONG".to_owned()][..]));
    assert_eq!(served.terminate(), Some(0));
}

#[test]
fn a_port_in_use_is_the_one_that_was_typed() {
    let here = folder("serve-port");
    let port = free_ports();
    let taken = [port, port + 1_001]
        .map(|port| TcpListener::bind(("127.0.0.1", port)).expect("a free port"));
    let start = |port: u16| {
        let member = format!("1=127.0.0.1:{port}");
        super::server(&here, &["serve", "--node", "1", "--member", &member])
    };
    let ran = start(port);
    assert!(ran.code == 2 && ran.err.contains(&format!("127.0.0.1:{port}: ")), "{ran:?}");
    let ran = start(port + 1);
    assert!(ran.code == 2 && ran.err.contains("this is the peer port"), "{ran:?}");
    drop(taken);
}

#[test]
fn a_missing_password_file_is_named() {
    let here = folder("serve-password");
    let port = free_ports();
    fs::write(here.join("secret"), "open sesame\n").expect("a file");
    let port_text = port.to_string();
    let served = Served::start(&here, &["--port", &port_text, "--password-file", "secret"]);
    served.line("connect with");
    let (text, code) = ctl(port, &["status"]);
    assert!(code == 2 && text.contains("--password-file"), "{code}: {text}");
}
