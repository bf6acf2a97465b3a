//! Blocking stream reads: `XREAD` and `XREADGROUP` with `BLOCK`.

use std::io::{Read, Write};
use std::time::{Duration, Instant};

use super::cluster::serve_three;
use super::serve;
use super::waiting::{read, waiter};

const ENTRY: &str = "*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n5-1\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n";

#[test]
fn xadd_wakes_all_blocked_readers() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    node.assert_replies(b"XADD s 4-1 old entry\r\n", "$3\r\n4-1\r\n");
    let mut one = waiter(&node, "XREAD BLOCK 0 STREAMS none s $ $", 1);
    let mut two = waiter(&node, "xread block 0 streams s $", 2);
    let mut three = waiter(&node, "HELLO 3\r\nXREAD COUNT 1 BLOCK 0 STREAMS s 4-1", 3);

    node.assert_replies(b"XACK s g 1-1\r\nXADD s 5-1 a b\r\n", ":0\r\n$3\r\n5-1\r\n");
    read(&mut one, ENTRY);
    read(&mut two, ENTRY);
    let mut reply = String::new();
    while !reply.ends_with("b\r\n") {
        let mut byte = [0];
        three.read_exact(&mut byte).expect(&reply);
        reply.push(byte[0].into());
    }
    assert!(reply.ends_with(&ENTRY.replace("*1\r\n*2\r\n$1\r\ns", "%1\r\n$1\r\ns")), "{reply}");
    node.wait_for("blocked_clients:0\r\n");
}

#[test]
fn group_delivers_entry_to_one_consumer() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    node.assert_replies(b"XGROUP CREATE s g $ MKSTREAM\r\n", "+OK\r\n");
    let command = |name: &str| format!("XREADGROUP GROUP g {name} BLOCK 0 STREAMS s >");
    let mut one = waiter(&node, &command("one"), 1);
    let mut two = waiter(&node, &command("two"), 2);

    node.assert_replies(b"XADD s 5-1 a b\r\n", "$3\r\n5-1\r\n");
    node.wait_for("blocked_clients:1\r\n");
    read(&mut one, ENTRY);
    node.assert_replies(b"XADD s 5-2 a b\r\n", "$3\r\n5-2\r\n");
    read(&mut two, &ENTRY.replace("5-1", "5-2"));
    node.assert_replies(b"XACK s g 5-1 5-2\r\n", ":2\r\n");

    // Deleting the group or the stream unblocks its consumers immediately.
    let mut one = waiter(&node, &command("one"), 1);
    node.assert_replies(b"XGROUP DESTROY s g\r\n", ":1\r\n");
    read(&mut one, "-NOGROUP ");
    node.assert_replies(b"XGROUP CREATE s g $\r\n", "+OK\r\n");
    let mut two = waiter(&node, &command("two"), 1);
    node.assert_replies(b"DEL s\r\n", ":1\r\n");
    read(&mut two, "-UNBLOCKED ");
}

#[test]
fn idle_time_advances_without_writes() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    node.assert_replies(
        b"XADD s 5-1 a b\r\nXGROUP CREATE s g 0\r\nXREADGROUP GROUP g one STREAMS s >\r\n",
        &format!("$3\r\n5-1\r\n+OK\r\n{ENTRY}"),
    );
    super::eventually("an idle entry", || {
        node.collect_replies(b"XPENDING s g IDLE 50 - + 9\r\n") != "*0\r\n"
    });
    node.assert_replies(
        b"XPENDING s g IDLE 50 - + 9 none\r\nXPENDING s g IDLE 50 - + 9\r\n",
        "*0\r\n*1\r\n*4\r\n$3\r\n5-1\r\n",
    );
}

#[test]
fn xread_block_times_out() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let begin = Instant::now();
    node.assert_replies(
        b"XREAD BLOCK 100 STREAMS s $\r\nXREAD BLOCK x STREAMS s $\r\nXREAD BLOCK -1 STREAMS s $\r\n\
          MULTI\r\nXREAD BLOCK 0 STREAMS s $\r\nEXEC\r\n",
        "*-1\r\n-ERR timeout is not an integer or out of range\r\n-ERR timeout is negative\r\n+OK\r\n+QUEUED\r\n*1\r\n*-1\r\n",
    );
    let elapsed = begin.elapsed();
    assert!(elapsed >= Duration::from_millis(100), "{elapsed:?}");
}

#[test]
fn readers_on_all_nodes_survive_failover() {
    let nodes = serve_three();
    let mut clients: Vec<_> =
        nodes.iter().map(|node| waiter(node, "XREAD BLOCK 0 STREAMS s $", 1)).collect();
    nodes[0].assert_replies(b"XADD s 5-1 a b\r\n", "$3\r\n5-1\r\n");
    clients.iter_mut().for_each(|client| read(client, ENTRY));

    for (client, node) in clients.iter_mut().zip(&nodes) {
        client.write_all(b"XREAD BLOCK 0 STREAMS s 5-1\r\n").unwrap();
        node.wait_for("blocked_clients:1\r\n");
    }
    // A leader change must not unblock any client.
    nodes[0].assert_replies(b"FAILOVER\r\n", "+OK\r\n");
    nodes[1].assert_replies(b"XADD s 5-2 a b\r\n", "$3\r\n5-2\r\n");
    clients.iter_mut().for_each(|client| read(client, &ENTRY.replace("5-1", "5-2")));
}
