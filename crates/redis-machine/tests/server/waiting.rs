//! Blocking list commands, such as `BLPOP`.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use super::{TestServer, serve};

/// Sends a blocking command on a new connection, and waits until `waiting` clients are blocked.
pub(super) fn waiter(node: &TestServer, command: &str, waiting: usize) -> TcpStream {
    let mut client = node.connect();
    client.write_all(format!("{command}\r\n").as_bytes()).unwrap();
    node.wait_for(&format!("blocked_clients:{waiting}\r\n"));
    client
}

pub(super) fn read(client: &mut TcpStream, expected: &str) {
    let mut reply = vec![0; expected.len()];
    client.read_exact(&mut reply).unwrap();
    assert_eq!(String::from_utf8_lossy(&reply), expected);
}

#[test]
fn blocked_clients_are_served_in_order() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let mut one = waiter(&node, "BLPOP none l 0", 1);
    let mut two = waiter(&node, "BRPOP l 0", 2);
    let mut three = waiter(&node, "BLMOVE l m LEFT RIGHT 0", 3);
    let mut four = waiter(&node, "BLMPOP 0 1 m LEFT COUNT 5", 4);

    node.assert_replies(b"RPUSH l a b c d\r\n", ":4\r\n");
    read(&mut one, "*2\r\n$1\r\nl\r\n$1\r\na\r\n");
    read(&mut two, "*2\r\n$1\r\nl\r\n$1\r\nd\r\n");
    read(&mut three, "$1\r\nb\r\n");
    read(&mut four, "*2\r\n$1\r\nm\r\n*1\r\n$1\r\nb\r\n");
    node.assert_replies(
        b"BLPOP l 0\r\nEXISTS l m\r\nMULTI\r\nBLPOP l 0\r\nEXEC\r\n",
        "*2\r\n$1\r\nl\r\n$1\r\nc\r\n:0\r\n+OK\r\n+QUEUED\r\n*1\r\n*-1\r\n",
    );
}

#[test]
fn pusher_cannot_overtake_blocked_client() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    for _ in 0..20 {
        let mut waiter = waiter(&node, "BLPOP token 0", 1);
        let mut holder = node.connect();
        holder.write_all(b"RPUSH token 1\r\nBLPOP token 0\r\n").unwrap();
        read(&mut waiter, "*2\r\n$5\r\ntoken\r\n$1\r\n1\r\n");
        read(&mut holder, ":1\r\n");
        node.assert_replies(b"RPUSH token 2\r\n", ":1\r\n");
        read(&mut holder, "*2\r\n$5\r\ntoken\r\n$1\r\n2\r\n");
    }
}

#[test]
fn pop_ends_on_timeout_or_unblock() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let begin = Instant::now();
    node.assert_replies(
        b"BLPOP l 0.1\r\nBRPOPLPUSH l m 0.001\r\nBLPOP l -1\r\nBLPOP l x\r\nSET s 1\r\nBLPOP s 1\r\nPING\r\n",
        "*-1\r\n*-1\r\n-ERR timeout is negative\r\n-ERR timeout is not a float or out of range\r\n+OK\r\n\
         -WRONGTYPE Operation against a key holding the wrong kind of value\r\n+PONG\r\n",
    );
    let elapsed = begin.elapsed();
    assert!(elapsed >= Duration::from_millis(100), "{elapsed:?}");

    let mut client = waiter(&node, "CLIENT ID\r\nBLPOP l 0", 1);
    let mut id = String::new();
    while !id.ends_with('\n') {
        let mut byte = [0];
        client.read_exact(&mut byte).unwrap();
        id.push(byte[0].into());
    }
    let unblock = format!("CLIENT UNBLOCK {} ERROR\r\n", id.trim_start_matches(':').trim_end());
    node.assert_replies(unblock.as_bytes(), ":1\r\n");
    read(&mut client, "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
}

#[test]
fn disconnected_client_consumes_no_element() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    drop(waiter(&node, "BLPOP l 0", 1));
    node.wait_for("blocked_clients:0\r\n");
    node.assert_replies(
        b"RPUSH l a\r\nLRANGE l 0 -1\r\nDEL l\r\n",
        ":1\r\n*1\r\n$1\r\na\r\n:1\r\n",
    );

    // The disconnected client does not hold up the next one either.
    let mut next = waiter(&node, "BLPOP l 0", 1);
    node.assert_replies(b"RPUSH l a\r\n", ":1\r\n");
    read(&mut next, "*2\r\n$1\r\nl\r\n$1\r\na\r\n");
}

#[test]
fn element_deleted_in_transaction_is_not_delivered() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let mut client = waiter(&node, "BLPOP l 0", 1);
    node.assert_replies(
        b"MULTI\r\nRPUSH l a\r\nDEL l\r\nSET l text\r\nEXEC\r\nDEL l\r\nRPUSH l b\r\n",
        "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n:1\r\n:1\r\n+OK\r\n:1\r\n:1\r\n",
    );
    read(&mut client, "*2\r\n$1\r\nl\r\n$1\r\nb\r\n");
}
