//! Streams: determinism across nodes, and snapshots.

use redis_machine::Calls;

use crate::store::{REFUSED, Store};

fn line(store: &mut Store, call: &str) -> String {
    let reply = store.text(&call.split(' ').collect::<Vec<_>>());
    reply.split("\r\n").filter(|part| !part.starts_with('$')).collect::<Vec<_>>().join(" ")
}

/// A stream with several parts of a snapshot: entries, and a group with deliveries.
fn large() -> Store {
    let mut store = Store::new();
    line(&mut store, "XGROUP CREATE s g 0 MKSTREAM");
    line(&mut store, "XGROUP CREATE s h 5 ENTRIESREAD 7");
    let long = "x".repeat(100);
    for id in 1..=2_000 {
        let name = if id % 50 == 0 { format!("name{id}") } else { "name".into() };
        line(&mut store, &format!("XADD s {id}-1 {name} {long}"));
    }
    for consumer in ["one", "two", "three"] {
        line(&mut store, &format!("XREADGROUP GROUP g {consumer} COUNT 500 STREAMS s >"));
    }
    line(&mut store, "XACK s g 7-1 8-1 700-1");
    line(&mut store, "XDEL s 9-1 1300-1 2000-1");
    store
}

#[test]
fn a_node_from_a_snapshot_has_the_same_entries_and_groups() {
    let mut store = large();
    let sizes = store
        .machine
        .snapshot()
        .map(|command| command.calls.iter().flatten().map(<[u8]>::len).sum());
    let sizes: Vec<usize> = sizes.collect();
    assert!(sizes.len() > 3 && sizes.iter().all(|&size| size < 80_000), "{sizes:?}");
    let before = store.text(&["XINFO", "STREAM", "s", "FULL", "COUNT", "0"]);
    // It compares both machines.
    store.restart();
    assert_eq!(store.text(&["XINFO", "STREAM", "s", "FULL", "COUNT", "0"]), before);
    assert!(line(&mut store, "XREADGROUP GROUP g two COUNT 1 STREAMS s >").contains(" 1501-1 "));
    assert!(line(&mut store, "XPENDING s g").starts_with("*4 :1498 1-1 1501-1 "));
}

#[test]
fn a_snapshot_holds_the_stream_while_it_changes() {
    let mut store = large();
    let (held, mut snapshot) = (store.machine.clone(), store.machine.snapshot());
    let mut copy = redis_machine::Machine::default();
    for round in 0.. {
        let Some(command) = snapshot.next() else { break };
        copy.load(&command);
        line(&mut store, &format!("XADD s 3000-{round} a b"));
        line(&mut store, "XTRIM s MINID 900");
        line(&mut store, "XGROUP DELCONSUMER s g one");
    }
    copy.loaded(snapshot.index());
    assert!(copy == held && copy != store.machine);
}

#[test]
fn ids_come_from_the_log() {
    let mut store = Store::new();
    assert_eq!(line(&mut store, "XADD s * a b"), "1700000000000-0 ");
    assert_eq!(line(&mut store, "XADD s * a b"), "1700000000000-1 ");
    // The wall clock of the leader, which is ahead of the time of the log.
    line(&mut store, "CLOCK 5000");
    assert_eq!(line(&mut store, "XADD s * a b"), "1700000005000-0 ");
    line(&mut store, "CLOCK -5000");
    assert_eq!(line(&mut store, "XADD s * a b"), "1700000005000-1 ");
}

#[test]
fn a_corrected_wall_clock_makes_no_entry_idle() {
    let mut store = Store::new();
    line(&mut store, "XGROUP CREATE s g 0 MKSTREAM");
    line(&mut store, "XADD s 1-1 a b");
    line(&mut store, "XREADGROUP GROUP g one STREAMS s >");
    line(&mut store, "CLOCK 3600000");
    assert_eq!(line(&mut store, "XCLAIM s g two 1000 1-1"), "*0 ");
    assert_eq!(line(&mut store, "XPENDING s g - + 1"), "*1 *4 1-1 one :0 :1 ");
}

#[test]
fn names_of_fields_are_stored_once() {
    let memory = |names: &[&str]| {
        let mut store = Store::new();
        for id in 1..=5_000 {
            let name = names[id % names.len()];
            line(&mut store, &format!("XADD s {id}-0 {name} {id}"));
        }
        let reply = line(&mut store, "MEMORY USAGE s");
        reply.trim_start_matches(':').trim().parse::<usize>().unwrap()
    };
    let long = "temperature-of-the-water-in-the-second-basin";
    let (short, both) = (memory(&["t"]), memory(&["t", long]));
    assert!(both < short + 200, "{short} and {both} bytes");
    // What redis-server 7.0.15 needs for the same entries: `MEMORY USAGE s SAMPLES 0`.
    assert!(short < 97_012, "{short} bytes");
}

#[test]
fn a_transaction_notices_an_entry_and_no_acknowledgement() {
    let mut store = Store::new();
    line(&mut store, "XGROUP CREATE s g 0 MKSTREAM");
    line(&mut store, "XADD s 1-1 a b");
    line(&mut store, "XREADGROUP GROUP g one STREAMS s >");
    let watch =
        |store: &mut Store| line(store, "OBJECT REVISION s").trim_matches([':', ' ']).to_owned();
    let watched = watch(&mut store);
    line(&mut store, "XACK s g 1-1");
    let exec = |store: &mut Store, watched: &str| {
        store.apply(Calls::new([&["EXEC", "1", "s", watched][..], &["XLEN", "s"]]))
    };
    assert_eq!(exec(&mut store, &watched), b"*1\r\n:1\r\n");
    line(&mut store, "XADD s 1-2 a b");
    assert_eq!(exec(&mut store, &watched), b"*-1\r\n");
}

#[test]
fn a_refused_script_leaves_no_entry_behind() {
    let mut store = Store::new();
    store.eval(
        "redis.call('XADD', 's', '1-1', 'a', 'b') redis.call('XGROUP', 'CREATE', 's', 'g', 0)",
    );
    let before = store.text(&["XINFO", "STREAM", "s", "FULL"]);
    let endless = "redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 's', '>')
        redis.call('XADD', 's', '*', 'a', 'b') string.rep('x', 1e12)";
    assert!(store.eval(endless).starts_with(REFUSED));
    assert_eq!(store.text(&["XINFO", "STREAM", "s", "FULL"]), before);
}

#[test]
fn a_stream_is_restored_from_its_rules_on() {
    let mut store = Store::new();
    line(&mut store, "XADD s 1-1 a b");
    let dump = store.call(&[b"DUMP", b"s"]);
    let begin = dump.iter().position(|&byte| byte == b'\n').unwrap() + 1;
    let restore: [&[u8]; 4] = [b"RESTORE", b"s", b"0", &dump[begin..dump.len() - 2]];
    store.machine = redis_machine::Machine::default();
    line(&mut store, "RULES 3 7");
    assert_eq!(store.call(&restore), b"-ERR Bad data format\r\n");
    line(&mut store, "RULES 4 7");
    assert_eq!(store.call(&restore), b"+OK\r\n");
    assert_eq!(line(&mut store, "XRANGE s - +"), "*1 *2 1-1 *2 a b ");
}

#[test]
fn the_keys_of_a_read_stand_before_its_ids() {
    let keys = |call: &str| {
        let call: Vec<&[u8]> = call.split(' ').map(str::as_bytes).collect();
        redis_machine::find_command(call[0]).unwrap().keys_of(&call)
    };
    assert_eq!(keys("XREAD COUNT 5 STREAMS a b 0 0"), [4, 5]);
    assert_eq!(keys("XREADGROUP GROUP streams block BLOCK 5 STREAMS a >"), [7]);
    assert_eq!(keys("XREAD COUNT STREAMS a"), [0; 0]);
}

#[test]
fn a_hyperloglog_takes_12_kilobytes_at_most() {
    let mut store = Store::new();
    for first in (0..20_000).step_by(500) {
        let elements: Vec<String> = (first..first + 500).map(|number| number.to_string()).collect();
        line(&mut store, &format!("PFADD k {}", elements.join(" ")));
        let len = line(&mut store, "STRLEN k");
        assert!(first < 5_000 || len == ":12304 ", "{len} bytes of {first}");
    }
    let count = line(&mut store, "PFCOUNT k");
    let count: u32 = count.trim_matches([':', ' ']).parse().unwrap();
    assert!(count.abs_diff(20_000) < 400, "{count}");
}

// Commands and replies as redis-server 7.0.15 gives them.
#[test]
fn groups_that_come_and_go_do_not_stop_a_transaction_that_watches_the_stream() {
    let mut store = Store::new();
    line(&mut store, "XADD s 1-1 a b");
    let revision = line(&mut store, "OBJECT REVISION s");
    for call in ["XGROUP CREATE s g 0", "XGROUP CREATE s h 0 MKSTREAM", "XGROUP DESTROY s h"] {
        line(&mut store, call);
        assert_eq!(line(&mut store, "OBJECT REVISION s"), revision, "{call}");
    }
    assert!(line(&mut store, "XPENDING s g - + 5 c ignored ignored").starts_with("*0"));
    assert!(line(&mut store, "XPENDING s g - + 5 c 1 2 3").contains("syntax"));
    assert!(line(&mut store, "XPENDING s g IDLE 5 - +").contains("syntax"));
}
