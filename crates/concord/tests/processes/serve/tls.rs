//! `concord serve` and `concord ctl` with certificates.

use std::fs;
use std::io::Write;
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use runtime::{Stream, TlsClient};

use super::{Client, Served, ctl, free_ports};
use crate::common::folder;
use crate::common::tools::REDIS_CLI;

/// Writes the files of an authority, and of a node at this address.
pub(super) fn certify(folder: &Path, address: &str) {
    let mut params = CertificateParams::new(Vec::new()).expect("names");
    // OpenSSL takes a certificate for its own authority if both have the same name.
    params.distinguished_name.push(DnType::CommonName, "shop");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().expect("a key");
    let authority = CertifiedIssuer::self_signed(params, key).expect("an authority");
    let key = KeyPair::generate().expect("a key");
    let params = CertificateParams::new([address.to_owned()]).expect("an address");
    let certificate = params.signed_by(&key, &authority).expect("a signature");
    for (name, text) in [
        ("ca.pem", authority.pem()),
        ("node.pem", certificate.pem()),
        ("node.key", key.serialize_pem()),
    ] {
        fs::write(folder.join(name), text).expect("a file");
    }
}

pub(super) const FILES: [&str; 6] =
    ["--tls-ca", "ca.pem", "--tls-cert", "node.pem", "--tls-key", "node.key"];

#[test]
fn a_cluster_with_tls_serves_its_clients_and_refuses_plain_text() {
    let here = folder("serve-tls");
    certify(&here, "127.0.0.1");
    let port = free_ports();
    let number = port.to_string();
    let arguments = [&["--local", "3", "--port", &number], &FILES[..]].concat();
    let served = Served::start(&here, &arguments);
    let line = served.line("connect to any of them");
    assert!(line.ends_with("--tls --cacert ca.pem"), "{line}");

    let authority = here.join("ca.pem");
    let tls = TlsClient::read(&authority).expect("an authority");
    let socket = TcpStream::connect(("127.0.0.1", port)).expect("a server");
    let patience = Some(Duration::from_secs(20));
    socket.set_read_timeout(patience).expect("a timeout");
    let mut client = Stream::connect(socket, Some(&tls), "127.0.0.1").expect("a client");
    client.write_all(b"PING\r\n").expect("a request");
    let mut reply = Vec::new();
    while !reply.ends_with(b"+PONG\r\n") {
        assert_ne!(client.receive(&mut [0; 99], &mut reply).expect("bytes"), 0);
    }
    // Longer than any buffer on the way.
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
    let (text, code) = ctl(port, &["status"]);
    assert!(code == 2 && text.contains("TLS only"), "{text}");
    let authority = authority.to_str().expect("a path");
    let (text, code) = ctl(port, &["status", "--tls-ca", authority]);
    assert!(code == 0 && text.contains("leader"), "{text}");

    // An unmodified client, where it is installed.
    if let Some(mut command) = REDIS_CLI.command() {
        command.args(["--tls", "--cacert", authority, "-p", &number]);
        let ran = command.args(["strlen", "k"]).output().expect("a reply");
        let text = String::from_utf8_lossy(&ran.stdout);
        assert_eq!(text.trim_end(), len.to_string(), "{ran:?}");
    }
}

#[test]
fn a_port_without_tls_says_so_to_a_client_with_it() {
    let here = folder("serve-plain");
    certify(&here, "127.0.0.1");
    let port = free_ports();
    let served = Served::start(&here, &["--port", &port.to_string()]);
    served.line("connect with");
    let authority = here.join("ca.pem");
    let authority = authority.to_str().expect("a path");
    let (text, code) = ctl(port, &["status", "--tls-ca", authority]);
    assert!(code == 2 && text.contains("does not speak TLS"), "{text}");
}

#[test]
fn a_certificate_for_another_address_is_refused_at_the_start() {
    let here = folder("serve-other");
    certify(&here, "10.0.0.9");
    let options = "tls-ca = \"ca.pem\"\ntls-cert = \"node.pem\"\ntls-key = \"node.key\"\n";
    fs::write(here.join("node.toml"), options).expect("a file");
    // Should it start, it ends at once.
    let arguments = ["serve", "--until-eof", "--config", "node.toml", "--port", "0"];
    let ran = super::server(&here, &arguments);
    assert!(
        ran.code == 2 && ran.err.contains("node.pem: ") && ran.err.contains("10.0.0.9"),
        "{ran:?}"
    );
    let ran = super::server(&here, &["serve", "--tls-ca", "ca.pem"]);
    assert!(ran.code == 2 && ran.err.contains("--tls-cert"), "{ran:?}");
}
