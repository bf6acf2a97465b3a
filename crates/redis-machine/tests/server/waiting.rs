//! Clients that wait for an element of a list.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use super::{Served, serve};

/// A client whose command waits.
pub(super) fn waiter(served: &Served, command: &str, waiting: usize) -> TcpStream {
    let mut client = served.connect();
    client.write_all(format!("{command}\r\n").as_bytes()).unwrap();
    served.wait_for(&format!("blocked_clients:{waiting}\r\n"));
    client
}

pub(super) fn read(client: &mut TcpStream, expected: &str) {
    let mut reply = vec![0; expected.len()];
    client.read_exact(&mut reply).unwrap();
    assert_eq!(String::from_utf8_lossy(&reply), expected);
}

#[test]
fn clients_get_elements_in_the_order_of_their_arrival() {
    let served = serve(None, 10);
    served.wait_for_rules();
    let mut one = waiter(&served, "BLPOP none l 0", 1);
    let mut two = waiter(&served, "BRPOP l 0", 2);
    let mut three = waiter(&served, "BLMOVE l m LEFT RIGHT 0", 3);
    let mut four = waiter(&served, "BLMPOP 0 1 m LEFT COUNT 5", 4);
    served.talk(b"RPUSH l a b c d\r\n", ":4\r\n");
    read(&mut one, "*2\r\n$1\r\nl\r\n$1\r\na\r\n");
    read(&mut two, "*2\r\n$1\r\nl\r\n$1\r\nd\r\n");
    read(&mut three, "$1\r\nb\r\n");
    read(&mut four, "*2\r\n$1\r\nm\r\n*1\r\n$1\r\nb\r\n");
    served.talk(
        b"BLPOP l 0\r\nEXISTS l m\r\nMULTI\r\nBLPOP l 0\r\nEXEC\r\n",
        "*2\r\n$1\r\nl\r\n$1\r\nc\r\n:0\r\n+OK\r\n+QUEUED\r\n*1\r\n*-1\r\n",
    );
}

#[test]
fn a_client_that_released_an_element_does_not_take_it_from_one_that_waits() {
    let served = serve(None, 10);
    served.wait_for_rules();
    for _ in 0..20 {
        let mut waiter = waiter(&served, "BLPOP token 0", 1);
        let mut holder = served.connect();
        holder.write_all(b"RPUSH token 1\r\nBLPOP token 0\r\n").unwrap();
        read(&mut waiter, "*2\r\n$5\r\ntoken\r\n$1\r\n1\r\n");
        read(&mut holder, ":1\r\n");
        served.talk(b"RPUSH token 2\r\n", ":1\r\n");
        read(&mut holder, "*2\r\n$5\r\ntoken\r\n$1\r\n2\r\n");
    }
}

#[test]
fn a_wait_ends_with_its_time() {
    let served = serve(None, 10);
    served.wait_for_rules();
    let begin = Instant::now();
    served.talk(
        b"BLPOP l 0.1\r\nBRPOPLPUSH l m 0.001\r\nBLPOP l -1\r\nBLPOP l x\r\nSET s 1\r\nBLPOP s 1\r\nPING\r\n",
        "*-1\r\n*-1\r\n-ERR timeout is negative\r\n-ERR timeout is not a float or out of range\r\n+OK\r\n\
         -WRONGTYPE Operation against a key holding the wrong kind of value\r\n+PONG\r\n",
    );
    let elapsed = begin.elapsed();
    assert!(elapsed >= Duration::from_millis(100), "{elapsed:?}");
    let mut client = waiter(&served, "CLIENT ID\r\nBLPOP l 0", 1);
    let mut id = String::new();
    while !id.ends_with('\n') {
        let mut byte = [0];
        client.read_exact(&mut byte).unwrap();
        id.push(byte[0].into());
    }
    let unblock = format!("CLIENT UNBLOCK {} ERROR\r\n", id.trim_start_matches(':').trim_end());
    served.talk(unblock.as_bytes(), ":1\r\n");
    read(&mut client, "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
}

#[test]
fn a_client_that_left_takes_no_element() {
    let served = serve(None, 10);
    served.wait_for_rules();
    drop(waiter(&served, "BLPOP l 0", 1));
    served.wait_for("blocked_clients:0\r\n");
    served.talk(b"RPUSH l a\r\nLRANGE l 0 -1\r\nDEL l\r\n", ":1\r\n*1\r\n$1\r\na\r\n:1\r\n");
    // Nor does it keep the next one waiting for long.
    let mut next = waiter(&served, "BLPOP l 0", 1);
    served.talk(b"RPUSH l a\r\n", ":1\r\n");
    read(&mut next, "*2\r\n$1\r\nl\r\n$1\r\na\r\n");
}

#[test]
fn an_element_that_went_at_once_wakes_nobody() {
    let served = serve(None, 10);
    served.wait_for_rules();
    let mut client = waiter(&served, "BLPOP l 0", 1);
    served.talk(
        b"MULTI\r\nRPUSH l a\r\nDEL l\r\nSET l text\r\nEXEC\r\nDEL l\r\nRPUSH l b\r\n",
        "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n:1\r\n:1\r\n+OK\r\n:1\r\n:1\r\n",
    );
    read(&mut client, "*2\r\n$1\r\nl\r\n$1\r\nb\r\n");
}
