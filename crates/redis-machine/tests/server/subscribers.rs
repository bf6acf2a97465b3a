//! Pub/Sub and keyspace notifications.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use super::{TestServer, serve};

fn read(client: &mut TcpStream, expected: &str) {
    let mut reply = vec![0; expected.len()];
    client.read_exact(&mut reply).unwrap();
    assert_eq!(String::from_utf8_lossy(&reply), expected);
}

fn subscriber(node: &TestServer, request: &str, expected: &str) -> TcpStream {
    let mut client = node.connect();
    client.write_all(request.as_bytes()).unwrap();
    read(&mut client, expected);
    client
}

#[test]
fn publish_reaches_all_subscribers() {
    let node = serve(None, 10);
    node.wait_for_upgrade();

    // A message that is published before the subscription is not delivered.
    node.assert_replies(b"PUBLISH a early\r\n", ":0\r\n");
    let mut one = subscriber(
        &node,
        "SUBSCRIBE a b\r\n",
        "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nb\r\n:2\r\n",
    );
    let mut two =
        subscriber(&node, "PSUBSCRIBE a*\r\n", "*3\r\n$10\r\npsubscribe\r\n$2\r\na*\r\n:1\r\n");

    node.assert_replies(
        b"PUBLISH a hello\r\nPUBLISH c x\r\nMULTI\r\nPUBLISH abc 1\r\nPUBLISH b 2\r\nEXEC\r\nPUBSUB NUMSUB a c\r\n",
        ":2\r\n:0\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:1\r\n*4\r\n$1\r\na\r\n:1\r\n$1\r\nc\r\n:0\r\n",
    );
    read(
        &mut one,
        "*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$5\r\nhello\r\n*3\r\n$7\r\nmessage\r\n$1\r\nb\r\n$1\r\n2\r\n",
    );
    read(&mut two, "*4\r\n$8\r\npmessage\r\n$2\r\na*\r\n$1\r\na\r\n$5\r\nhello\r\n");
    read(&mut two, "*4\r\n$8\r\npmessage\r\n$2\r\na*\r\n$3\r\nabc\r\n$1\r\n1\r\n");

    one.write_all(b"GET a\r\nPING\r\nUNSUBSCRIBE\r\nGET a\r\n").unwrap();
    read(
        &mut one,
        "-ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context\r\n\
         *2\r\n$4\r\npong\r\n$0\r\n\r\n*3\r\n$11\r\nunsubscribe\r\n$1\r\na\r\n:1\r\n\
         *3\r\n$11\r\nunsubscribe\r\n$1\r\nb\r\n:0\r\n$-1\r\n",
    );

    // RESP3 distinguishes messages from replies, so subscribers may use all commands.
    one.write_all(b"HELLO 3\r\nSSUBSCRIBE s\r\nSPUBLISH s 1\r\n").unwrap();
    let mut text = String::new();
    while !text.ends_with(":1\r\n>3\r\n$8\r\nsmessage\r\n$1\r\ns\r\n$1\r\n1\r\n") {
        let mut bytes = [0; 512];
        let count = one.read(&mut bytes).expect(&text);
        text.push_str(&String::from_utf8_lossy(&bytes[..count]));
        assert!(count > 0, "{text}");
    }
}

#[test]
fn writes_publish_keyspace_events() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let mut client = subscriber(
        &node,
        "PSUBSCRIBE __keyevent@0__:*\r\n",
        "*3\r\n$10\r\npsubscribe\r\n$16\r\n__keyevent@0__:*\r\n:1\r\n",
    );

    node.assert_replies(
        b"SET k 1\r\nSET k 2 PX 500000\r\nRPUSH l a\r\nRPOPLPUSH l l\r\nLPOP l\r\nDEL k none\r\nRENAME none x\r\nSET e 1 PX 20\r\n",
        "+OK\r\n+OK\r\n:1\r\n$1\r\na\r\n$1\r\na\r\n:1\r\n-ERR no such key\r\n+OK\r\n",
    );
    read_events(
        &mut client,
        "set k, set k, expire k, rpush l, lpush l, rpop l, lpop l, del l, del k, set e, expire e, expired e",
    );
}

fn read_events(client: &mut TcpStream, expected: &str) {
    for event in expected.split(", ") {
        let (event, key) = event.split_once(' ').unwrap();
        let channel = format!("__keyevent@0__:{event}");
        let len = channel.len();
        read(
            client,
            &format!(
                "*4\r\n$8\r\npmessage\r\n$16\r\n__keyevent@0__:*\r\n${len}\r\n{channel}\r\n$1\r\n{key}\r\n"
            ),
        );
    }
}

// The expected events are from redis-server 7.0.15.
#[test]
fn stream_commands_publish_keyspace_events() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let mut client = subscriber(
        &node,
        "PSUBSCRIBE __keyevent@0__:*\r\n",
        "*3\r\n$10\r\npsubscribe\r\n$16\r\n__keyevent@0__:*\r\n:1\r\n",
    );

    node.assert_replies(
        b"XGROUP CREATE s g 0 MKSTREAM\r\nXADD s 1-1 a b\r\nXREADGROUP GROUP g c COUNT 0 STREAMS s 0\r\nXACK s g 1-1\r\n\
          XADD s MAXLEN 1 1-2 a b\r\nXDEL s 1-1\r\nXDEL s 1-2\r\nXSETID s 9-9\r\nXGROUP DESTROY s g\r\nXTRIM s MAXLEN 0\r\n\
          PFADD h a\r\nPFADD h a\r\nPFMERGE i h\r\nGEOADD m 13 38 a\r\nGEORADIUS m 13 38 1 km STORE n\r\n\
          GEOSEARCHSTORE n m FROMLONLAT 0 0 BYRADIUS 1 km\r\n",
        "+OK\r\n$3\r\n1-1\r\n*1\r\n*2\r\n$1\r\ns\r\n*0\r\n:0\r\n$3\r\n1-2\r\n:0\r\n:1\r\n+OK\r\n:1\r\n:0\r\n\
         :1\r\n:0\r\n+OK\r\n:1\r\n:1\r\n:0\r\n",
    );
    read_events(
        &mut client,
        "xgroup-create s, xadd s, xgroup-createconsumer s, xadd s, xtrim s, xdel s, xsetid s, xgroup-destroy s, pfadd h, pfadd i, \
         zadd m, georadiusstore n, del n",
    );
}

#[test]
fn stalled_subscriber_is_disconnected() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let client = subscriber(&node, "SUBSCRIBE a\r\n", "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n");

    let text = "x".repeat(1 << 20);
    let publish = format!("*3\r\n$7\r\nPUBLISH\r\n$1\r\na\r\n$1048576\r\n{text}");
    let mut publisher = node.connect();
    let mut count = 0;
    // The socket buffers absorb several megabytes first.
    while node.query(&mut publisher, &publish) == ":1\r\n" {
        count += 1;
        assert!(count < 64, "the output buffer is unbounded");
        std::thread::sleep(Duration::from_millis(1));
    }

    assert!(count >= 31, "a burst of {count} MiB is within the limit of Redis");

    let warnings = node.faults();
    assert!(
        warnings.iter().any(|it| it.to_string().starts_with("a subscriber at 127.")),
        "{warnings:?}"
    );
    drop(client);
}
