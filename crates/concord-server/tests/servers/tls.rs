//! `concord serve` and `concord ctl` over TLS.

use std::fs;
use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

use runtime::{Stream, TlsClient};
use testkit::tools::REDIS_CLI;

use crate::harness::{
    Client, Outcome, Server, TLS_OPTIONS, ctl, free_ports, run_server, temp_dir, write_certificates,
};

#[test]
fn tls_cluster_serves_clients_and_rejects_plaintext() {
    let dir = temp_dir("serve-tls");
    write_certificates(&dir, &["127.0.0.1".into()]);
    let port = free_ports();
    let number = port.to_string();
    let arguments = [&["--local", "3", "--port", &number], &TLS_OPTIONS[..]].concat();
    let server = Server::start(&dir, &arguments);
    let line = server.wait_for_line("connect to any of them");
    assert!(line.ends_with("--tls --cacert ca.crt"), "{line}");

    let authority = dir.join("ca.crt");
    let tls = TlsClient::read(&authority).expect("an authority");
    let socket = TcpStream::connect(("127.0.0.1", port)).expect("a server");
    let timeout = Some(Duration::from_secs(20));
    socket.set_read_timeout(timeout).expect("a timeout");
    let mut client = Stream::connect(socket, Some(&tls), "127.0.0.1").expect("a client");
    client.write_all(b"PING\r\n").expect("a request");
    let mut reply = Vec::new();
    while !reply.ends_with(b"+PONG\r\n") {
        assert_ne!(client.receive(&mut [0; 99], &mut reply).expect("bytes"), 0);
    }

    // The value is larger than any buffer on its path.
    let value = "x".repeat(3_000_000);
    let len = value.len();
    let request = format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n${len}\r\n{value}\r\nGET k\r\nQUIT\r\n");
    client.write_all(request.as_bytes()).expect("a request");
    client.flush().expect("a request");
    reply.clear();
    while client.receive(&mut [0; 4_096], &mut reply).expect("bytes") > 0 {}
    let expected = format!("+OK\r\n${len}\r\n{value}\r\n+OK\r\n");
    assert!(reply == expected.as_bytes(), "{} bytes", reply.len());

    let mut plain = Client::connect(port).expect("a connection");
    let reply = plain.call_lines(&["PING"]).expect("a reply");
    assert_eq!(reply, ["-ERR This port takes connections with TLS only"]);
    let Outcome(code, text) = ctl(port, &["status"]);
    assert!(code == 2 && text.contains("TLS only"), "{text}");
    let authority = authority.to_str().expect("a path");
    let Outcome(code, text) = ctl(port, &["status", "--tls-ca", authority]);
    assert!(code == 0 && text.contains("leader"), "{text}");

    // Also test an unmodified client, if it is installed.
    if let Some(mut command) = REDIS_CLI.command() {
        command.args(["--tls", "--cacert", authority, "-p", &number]);
        let output = command.args(["strlen", "k"]).output().expect("a reply");
        let text = String::from_utf8_lossy(&output.stdout);
        assert_eq!(text.trim_end(), len.to_string(), "{output:?}");
    }
}

#[test]
fn tls_client_detects_plaintext_port() {
    let dir = temp_dir("serve-plain");
    write_certificates(&dir, &["127.0.0.1".into()]);
    let port = free_ports();
    let server = Server::start(&dir, &["--port", &port.to_string()]);
    server.wait_for_line("connect with");
    let authority = dir.join("ca.crt");
    let authority = authority.to_str().expect("a path");
    let Outcome(code, text) = ctl(port, &["status", "--tls-ca", authority]);
    assert!(code == 2 && text.contains("does not speak TLS"), "{text}");
}

#[test]
fn certificate_for_wrong_address_fails_startup() {
    let dir = temp_dir("serve-other");
    write_certificates(&dir, &["10.0.0.9".into()]);
    let options = "tls-ca = \"ca.crt\"\ntls-cert = \"tls.crt\"\ntls-key = \"tls.key\"\n";
    fs::write(dir.join("node.toml"), options).expect("a file");
    // With `--until-eof`, a node that wrongly starts exits immediately.
    let arguments = ["serve", "--until-eof", "--config", "node.toml", "--port", "0"];
    let output = run_server(&dir, &arguments);
    assert!(
        output.code == 2 && output.err.contains("tls.crt: ") && output.err.contains("10.0.0.9"),
        "{output:?}"
    );

    let output = run_server(&dir, &["serve", "--tls-ca", "ca.crt"]);
    assert!(output.code == 2 && output.err.contains("--tls-cert"), "{output:?}");
}
