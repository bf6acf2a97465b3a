//! Single requests, each on a new connection.

use std::io::{BufReader, Write};
use std::net::TcpStream;

use testkit::resp::{Body, Frame};

use super::{Client, Reply, expect};

/// Sends an inline command, or an HTTP request without its last line break.
pub(crate) fn send(port: u16, request: &str) -> Option<BufReader<TcpStream>> {
    let mut stream = Client::connect(port)?.0;
    stream.get_mut().write_all(format!("{request}\r\n").as_bytes()).ok()?;
    Some(stream)
}

/// Sends a command on a new connection. Returns the reply, or an empty string if the node is down.
///
/// A bulk string loses its header, an array has one line per element, and other replies keep their
/// type prefix.
pub(crate) fn request(port: u16, command: &str) -> String {
    send(port, command).and_then(|mut stream| flat_reply(&mut stream)).unwrap_or_default()
}

fn flat_reply(stream: &mut BufReader<TcpStream>) -> Option<String> {
    let frame = Frame::read(stream).ok()?;
    if frame.body == Body::None && !frame.is_nil() {
        return frame.lines().pop();
    }
    match Reply::from(frame) {
        Reply::List(list) => Some(list.iter().map(Reply::text).collect::<Vec<_>>().join("\n")),
        reply => Some(reply.text().to_owned()),
    }
}

/// Repeats a command until its reply contains the text.
#[track_caller]
pub(crate) fn wait_for_reply(port: u16, command: &str, text: &str) {
    expect(&[text], || request(port, command));
}

/// Sends a command, and retries until there is a leader.
pub(crate) fn call(port: u16, args: &[&str]) -> Vec<String> {
    call_through(|| Client::connect(port), args)
}

/// Like [`call`], with a password.
#[cfg(unix)]
pub(crate) fn call_as(port: u16, password: &str, args: &[&str]) -> Vec<String> {
    call_through(|| log_in(port, password), args)
}

/// Connects, and sends a password. If that is wrong, later commands get an error.
#[cfg(unix)]
pub(crate) fn log_in(port: u16, password: &str) -> Option<Client> {
    let mut client = Client::connect(port)?;
    client.call_lines(&["AUTH", "default", password])?;
    Some(client)
}

fn call_through(connect: impl Fn() -> Option<Client>, args: &[&str]) -> Vec<String> {
    for _ in 0..300 {
        let reply = connect().and_then(|mut client| client.call_lines(args));
        match reply {
            Some(lines) if !lines[0].starts_with("-CLUSTERDOWN") => return lines,
            _ => std::thread::sleep(std::time::Duration::from_millis(50)),
        }
    }
    panic!("no leader for {args:?}")
}
