//! Clients that wait for entries of streams.

use std::io::{Read, Write};
use std::time::{Duration, Instant};

use super::cluster::serve_three;
use super::serve;
use super::waiting::{read, waiter};

const ENTRY: &str = "*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n5-1\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n";

#[test]
fn every_reader_gets_the_entries_behind_the_last_one() {
    let served = serve(None, 10);
    served.wait_for_rules();
    served.talk(b"XADD s 4-1 old entry\r\n", "$3\r\n4-1\r\n");
    let mut one = waiter(&served, "XREAD BLOCK 0 STREAMS none s $ $", 1);
    let mut two = waiter(&served, "xread block 0 streams s $", 2);
    let mut three = waiter(&served, "HELLO 3\r\nXREAD COUNT 1 BLOCK 0 STREAMS s 4-1", 3);
    served.talk(b"XACK s g 1-1\r\nXADD s 5-1 a b\r\n", ":0\r\n$3\r\n5-1\r\n");
    read(&mut one, ENTRY);
    read(&mut two, ENTRY);
    let mut reply = String::new();
    while !reply.ends_with("b\r\n") {
        let mut byte = [0];
        three.read_exact(&mut byte).expect(&reply);
        reply.push(byte[0].into());
    }
    assert!(reply.ends_with(&ENTRY.replace("*1\r\n*2\r\n$1\r\ns", "%1\r\n$1\r\ns")), "{reply}");
    served.wait_for("blocked_clients:0\r\n");
}

#[test]
fn an_entry_goes_to_one_consumer_of_a_group() {
    let served = serve(None, 10);
    served.wait_for_rules();
    served.talk(b"XGROUP CREATE s g $ MKSTREAM\r\n", "+OK\r\n");
    let command = |name: &str| format!("XREADGROUP GROUP g {name} BLOCK 0 STREAMS s >");
    let mut one = waiter(&served, &command("one"), 1);
    let mut two = waiter(&served, &command("two"), 2);
    served.talk(b"XADD s 5-1 a b\r\n", "$3\r\n5-1\r\n");
    served.wait_for("blocked_clients:1\r\n");
    read(&mut one, ENTRY);
    served.talk(b"XADD s 5-2 a b\r\n", "$3\r\n5-2\r\n");
    read(&mut two, &ENTRY.replace("5-1", "5-2"));
    served.talk(b"XACK s g 5-1 5-2\r\n", ":2\r\n");
    // A group and a stream that go are told at once.
    let mut one = waiter(&served, &command("one"), 1);
    served.talk(b"XGROUP DESTROY s g\r\n", ":1\r\n");
    read(&mut one, "-NOGROUP ");
    served.talk(b"XGROUP CREATE s g $\r\n", "+OK\r\n");
    let mut two = waiter(&served, &command("two"), 1);
    served.talk(b"DEL s\r\n", ":1\r\n");
    read(&mut two, "-UNBLOCKED ");
}

#[test]
fn an_entry_gets_idle_without_a_write() {
    let served = serve(None, 10);
    served.wait_for_rules();
    served.talk(
        b"XADD s 5-1 a b\r\nXGROUP CREATE s g 0\r\nXREADGROUP GROUP g one STREAMS s >\r\n",
        &format!("$3\r\n5-1\r\n+OK\r\n{ENTRY}"),
    );
    super::eventually("an idle entry", || {
        served.gather(b"XPENDING s g IDLE 50 - + 9\r\n") != "*0\r\n"
    });
    served.talk(
        b"XPENDING s g IDLE 50 - + 9 none\r\nXPENDING s g IDLE 50 - + 9\r\n",
        "*0\r\n*1\r\n*4\r\n$3\r\n5-1\r\n",
    );
}

#[test]
fn a_reader_waits_no_longer_than_it_said() {
    let served = serve(None, 10);
    served.wait_for_rules();
    let begin = Instant::now();
    served.talk(
        b"XREAD BLOCK 100 STREAMS s $\r\nXREAD BLOCK x STREAMS s $\r\nXREAD BLOCK -1 STREAMS s $\r\n\
          MULTI\r\nXREAD BLOCK 0 STREAMS s $\r\nEXEC\r\n",
        "*-1\r\n-ERR timeout is not an integer or out of range\r\n-ERR timeout is negative\r\n+OK\r\n+QUEUED\r\n*1\r\n*-1\r\n",
    );
    let elapsed = begin.elapsed();
    assert!(elapsed >= Duration::from_millis(100), "{elapsed:?}");
}

#[test]
fn readers_at_all_nodes_get_every_entry() {
    let nodes = serve_three();
    let mut clients: Vec<_> =
        nodes.iter().map(|node| waiter(node, "XREAD BLOCK 0 STREAMS s $", 1)).collect();
    nodes[0].talk(b"XADD s 5-1 a b\r\n", "$3\r\n5-1\r\n");
    clients.iter_mut().for_each(|client| read(client, ENTRY));
    for (client, node) in clients.iter_mut().zip(&nodes) {
        client.write_all(b"XREAD BLOCK 0 STREAMS s 5-1\r\n").unwrap();
        node.wait_for("blocked_clients:1\r\n");
    }
    // Another leader ends no wait.
    nodes[0].talk(b"FAILOVER\r\n", "+OK\r\n");
    nodes[1].talk(b"XADD s 5-2 a b\r\n", "$3\r\n5-2\r\n");
    clients.iter_mut().for_each(|client| read(client, &ENTRY.replace("5-1", "5-2")));
}
