//! Clients that are alive, but do not read.

use std::io::Read;
use std::time::Duration;

use crate::harness::{Client, Site, wait_for};

/// Longer than the timeout after which an unresponsive idle connection is closed.
const PAUSE: Duration = Duration::from_secs(26);

// Linux applies `TCP_USER_TIMEOUT` to a closed receive window too: golang/go, issue 31490.
#[test]
fn paused_subscriber_loses_no_messages() {
    let site = Site::new();
    let node = site.single(&[]);
    node.wait(":0", |node| node.request("PUBLISH jobs early"));
    let connect = || wait_for("a node", || Client::connect(site.ports[0]));
    let mut subscriber = connect();
    subscriber.run("SUBSCRIBE jobs");

    let mut publisher = connect();
    let mut expected = String::new();
    for number in 0..60 {
        let message = format!("{number:03}").repeat(20_000);
        publisher.ask(&[b"PUBLISH", b"jobs", message.as_bytes()]);
        expected += &format!("*3\r\n$7\r\nmessage\r\n$4\r\njobs\r\n$60000\r\n{message}\r\n");
    }
    std::thread::sleep(PAUSE);

    let mut received = vec![0; expected.len()];
    subscriber.0.read_exact(&mut received).expect("all messages");
    assert!(received == expected.as_bytes());
    assert_eq!(subscriber.run("PING").list()[0].text(), "pong");
}
