//! Operational edge cases: unwritable logs, backups without a leader, and reconnection storms.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::harness::{
    Client, Outcome, Process, SERVER, Server, ctl, free_ports, run_server, signal, temp_dir,
    wait_for,
};

#[test]
fn server_survives_unwritable_log() {
    let dir = temp_dir("serve-log");
    for name in ["a full disk", "a closed pipe"] {
        let full = || File::create("/dev/full").expect("/dev/full exists");
        let port = free_ports();
        let mut command = Command::new(SERVER);
        command.args(["serve", "--port", &port.to_string()]).current_dir(&dir);
        let process = match name {
            "a full disk" => command.stdout(full()).stderr(full()).spawn(),
            _ => command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn(),
        };
        let mut process = process.expect("the binary runs");
        drop((process.stdout.take(), process.stderr.take()));
        let mut server = Server::from(Process(process));

        let mut client = wait_for(name, || {
            assert_eq!(server.process.try_wait().expect("a status"), None, "{name}");
            Client::connect(port)
        });

        // An HTTP request makes the server log a warning.
        let mut http = TcpStream::connect(("127.0.0.1", port)).expect("a connection");
        http.write_all(b"POST / HTTP/1.1\r\n").expect("a server");
        let _ = http.read(&mut [0]);
        std::thread::sleep(Duration::from_millis(300));
        assert_eq!(
            client.call_lines(&["SET", "k", "v"]).as_deref(),
            Some(&["+OK".to_owned()][..]),
            "{name}"
        );
        assert_eq!(server.terminate(), Some(0), "{name}");
    }
}

#[test]
fn listen_backlog_absorbs_reconnection_storm() {
    let dir = temp_dir("serve-queue");
    let port = free_ports();
    let server = Server::start(&dir, &["--port", &port.to_string()]);
    server.wait_for_line("connect with");

    let process = server.process.id().to_string();
    signal("-STOP", &process);
    let address = SocketAddr::from(([127, 0, 0, 1], port));
    // If the backlog is full, the kernel retries only after a second.
    let dial = || TcpStream::connect_timeout(&address, Duration::from_millis(900)).ok();
    let clients: Vec<TcpStream> =
        std::iter::repeat_with(dial).take(400).map_while(|it| it).collect();
    signal("-CONT", &process);
    assert_eq!(clients.len(), 400);
}

#[test]
fn leaderless_backup_fails_and_keeps_old_file() {
    let dir = temp_dir("serve-backup");
    let port = free_ports();
    let members = [0, 1].map(|index| format!("{}=127.0.0.1:{}", index + 1, port + index));
    let options = ["--node", "1", "--member", &members[0], "--member", &members[1]];
    let server = Server::start(&dir, &options);
    server.wait_for_line("connect with");
    let Outcome(code, text) = ctl(port, &["status"]);
    assert!(code == 1 && text.contains("no node leads"), "{code}: {text}");

    let file = dir.join("monday.resp");
    fs::write(&file, "a good backup").expect("a file");
    let Outcome(code, text) = ctl(port, &["backup", file.to_str().expect("a path")]);
    assert!(code == 2 && text.contains("no node leads"), "{code}: {text}");
    assert_eq!(fs::read_to_string(&file).expect("the file"), "a good backup");
    let mut names = fs::read_dir(&dir).expect("a directory").map(|it| it.expect("a file").path());
    assert!(!names.any(|name| name.extension() == Some("partial".as_ref())));
}

#[test]
fn backup_after_restart_has_all_keys() {
    let dir = temp_dir("serve-backup-early");
    let port = free_ports();
    let start = || {
        let server = Server::start(&dir, &["--port", &port.to_string()]);
        server.wait_for_line("serves clients");
        server
    };
    let mut server = start();
    let mut client = Client::connect(port).expect("a connection");
    client.call_lines(&["MSET", "a", "1", "b", "2", "c", "3"]).expect("a reply");
    let file = dir.join("keys.resp");
    let file = file.to_str().expect("a path");

    assert_eq!(server.terminate(), Some(0));
    let _server = start();
    let Outcome(code, text) = ctl(port, &["backup", file]);
    assert_eq!(code, 0, "{text}");
    let Outcome(_, text) = ctl(port, &["verify", file]);
    assert!(text.contains("intact, 3 commands"), "{text}");
}

#[test]
fn sighup_does_not_stop_node() {
    let dir = temp_dir("serve-reload");
    let port = free_ports();
    let mut server = Server::start(&dir, &["--port", &port.to_string()]);
    server.wait_for_line("connect with");
    signal("-HUP", &server.process.id().to_string());
    std::thread::sleep(Duration::from_millis(200));
    let mut client = Client::connect(port).expect("the server is still running");
    assert_eq!(client.call_lines(&["PING"]).as_deref(), Some(&["+PONG".to_owned()][..]));
    assert_eq!(server.terminate(), Some(0));
}

#[test]
fn bind_error_distinguishes_client_and_peer_port() {
    let dir = temp_dir("serve-port");
    let port = free_ports();
    let taken = [port, port + 1_001]
        .map(|port| TcpListener::bind(("127.0.0.1", port)).expect("a free port"));
    let start = |port: u16| {
        let member = format!("1=127.0.0.1:{port}");
        run_server(&dir, &["serve", "--node", "1", "--member", &member])
    };

    let output = start(port);
    assert!(output.code == 2 && output.err.contains(&format!("127.0.0.1:{port}: ")), "{output:?}");
    let output = start(port + 1);
    assert!(output.code == 2 && output.err.contains("this is the peer port"), "{output:?}");
    drop(taken);
}

#[test]
fn ctl_without_password_suggests_password_file() {
    let dir = temp_dir("serve-password");
    let port = free_ports();
    fs::write(dir.join("secret"), "open sesame\n").expect("a file");
    let port_text = port.to_string();
    let server = Server::start(&dir, &["--port", &port_text, "--password-file", "secret"]);
    server.wait_for_line("connect with");
    let Outcome(code, text) = ctl(port, &["status"]);
    assert!(code == 2 && text.contains("--password-file"), "{code}: {text}");
}
