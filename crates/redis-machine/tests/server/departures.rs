//! Commands whose client has left. The tests need Linux: Windows gives the same errors after a close
//! as after a reset.

use std::io::Write;
use std::net::Shutdown;
use std::time::{Duration, Instant};

use super::cluster::start_lazily;
use super::{TestServer, eventually, serve};

#[test]
fn commands_before_end_of_input_are_executed() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let mut client = node.connect();
    // Each `PING` ends a request, so most commands follow a write to the closed socket.
    client.write_all(&b"INCR n\r\nPING\r\n".repeat(30)).unwrap();
    client.shutdown(Shutdown::Write).unwrap();
    drop(client);
    eventually("all commands", || node.query(&mut node.connect(), "GET n") == "30");
}

#[test]
fn reset_drops_waiting_request() {
    let mut starts = start_lazily(|_, members| members);
    let first = starts.next().unwrap();
    let mut observer = first.connect();
    let mut client = first.connect();
    client.write_all(b"PING\r\nINCR n\r\n").unwrap();
    // Closing a socket with unread data resets the connection.
    client.peek(&mut [0]).unwrap();
    drop(client);
    let reset_at = Instant::now();
    eventually("the reset", || first.query(&mut observer, "CLIENT LIST").lines().count() == 1);
    assert!(reset_at.elapsed() < Duration::from_secs(3), "the request has timed out instead");

    let others: Vec<TestServer> = starts.collect();
    others.iter().chain([&first]).for_each(TestServer::wait_for_upgrade);
    assert_eq!(first.query(&mut observer, "INCR n"), ":1\r\n");
}
