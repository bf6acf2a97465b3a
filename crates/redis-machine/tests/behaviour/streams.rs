//! Streams: determinism across nodes, and snapshots.

use redis_machine::Calls;

use crate::store::{REFUSED, Store};

fn execute(store: &mut Store, call: &str) -> String {
    let reply = store.text(&call.split(' ').collect::<Vec<_>>());
    reply.split("\r\n").filter(|part| !part.starts_with('$')).collect::<Vec<_>>().join(" ")
}

/// Builds a stream that spans several snapshot commands, with a group that has pending entries.
fn large() -> Store {
    let mut store = Store::new();
    execute(&mut store, "XGROUP CREATE s g 0 MKSTREAM");
    execute(&mut store, "XGROUP CREATE s h 5 ENTRIESREAD 7");
    let long = "x".repeat(100);
    for id in 1..=2_000 {
        let name = if id % 50 == 0 { format!("name{id}") } else { "name".into() };
        execute(&mut store, &format!("XADD s {id}-1 {name} {long}"));
    }
    for consumer in ["one", "two", "three"] {
        execute(&mut store, &format!("XREADGROUP GROUP g {consumer} COUNT 500 STREAMS s >"));
    }
    execute(&mut store, "XACK s g 7-1 8-1 700-1");
    execute(&mut store, "XDEL s 9-1 1300-1 2000-1");
    store
}

#[test]
fn snapshot_preserves_entries_and_groups() {
    let mut store = large();
    let sizes = store
        .machine
        .snapshot()
        .map(|command| command.calls.iter().flatten().map(<[u8]>::len).sum());
    let sizes: Vec<usize> = sizes.collect();
    assert!(sizes.len() > 3 && sizes.iter().all(|&size| size < 80_000), "{sizes:?}");

    let before = store.text(&["XINFO", "STREAM", "s", "FULL", "COUNT", "0"]);
    // `restart` also asserts that the reloaded state is equal.
    store.restart();
    assert_eq!(store.text(&["XINFO", "STREAM", "s", "FULL", "COUNT", "0"]), before);
    assert!(execute(&mut store, "XREADGROUP GROUP g two COUNT 1 STREAMS s >").contains(" 1501-1 "));
    assert!(execute(&mut store, "XPENDING s g").starts_with("*4 :1498 1-1 1501-1 "));
}

#[test]
fn snapshot_ignores_later_stream_writes() {
    let mut store = large();
    let (held, mut snapshot) = (store.machine.clone(), store.machine.snapshot());
    let mut copy = redis_machine::Machine::default();
    for round in 0.. {
        let Some(command) = snapshot.next() else { break };
        copy.load(&command);
        execute(&mut store, &format!("XADD s 3000-{round} a b"));
        execute(&mut store, "XTRIM s MINID 900");
        execute(&mut store, "XGROUP DELCONSUMER s g one");
    }
    copy.loaded(snapshot.index());
    assert!(copy == held && copy != store.machine);
}

#[test]
fn generated_ids_use_logged_clock() {
    let mut store = Store::new();
    assert_eq!(execute(&mut store, "XADD s * a b"), "1700000000000-0 ");
    assert_eq!(execute(&mut store, "XADD s * a b"), "1700000000000-1 ");
    // Set the leader's wall clock 5 s ahead of log time.
    execute(&mut store, "CLOCK 5000");
    assert_eq!(execute(&mut store, "XADD s * a b"), "1700000005000-0 ");
    execute(&mut store, "CLOCK -5000");
    assert_eq!(execute(&mut store, "XADD s * a b"), "1700000005000-1 ");
}

#[test]
fn clock_correction_does_not_affect_idle_time() {
    let mut store = Store::new();
    execute(&mut store, "XGROUP CREATE s g 0 MKSTREAM");
    execute(&mut store, "XADD s 1-1 a b");
    execute(&mut store, "XREADGROUP GROUP g one STREAMS s >");
    execute(&mut store, "CLOCK 3600000");
    assert_eq!(execute(&mut store, "XCLAIM s g two 1000 1-1"), "*0 ");
    assert_eq!(execute(&mut store, "XPENDING s g - + 1"), "*1 *4 1-1 one :0 :1 ");
}

#[test]
fn field_names_are_stored_once() {
    let memory = |names: &[&str]| {
        let mut store = Store::new();
        for id in 1..=5_000 {
            let name = names[id % names.len()];
            execute(&mut store, &format!("XADD s {id}-0 {name} {id}"));
        }
        let reply = execute(&mut store, "MEMORY USAGE s");
        reply.trim_start_matches(':').trim().parse::<usize>().unwrap()
    };

    let long = "temperature-of-the-water-in-the-second-basin";
    let (short, both) = (memory(&["t"]), memory(&["t", long]));
    assert!(both < short + 200, "{short} and {both} bytes");
    // The bound is redis-server 7.0.15's `MEMORY USAGE s SAMPLES 0` for the same entries.
    assert!(short < 97_012, "{short} bytes");
}

#[test]
fn watch_detects_xadd_but_not_xack() {
    let mut store = Store::new();
    execute(&mut store, "XGROUP CREATE s g 0 MKSTREAM");
    execute(&mut store, "XADD s 1-1 a b");
    execute(&mut store, "XREADGROUP GROUP g one STREAMS s >");

    let watch =
        |store: &mut Store| execute(store, "OBJECT REVISION s").trim_matches([':', ' ']).to_owned();
    let watched = watch(&mut store);
    execute(&mut store, "XACK s g 1-1");
    let exec = |store: &mut Store, watched: &str| {
        store.apply(Calls::new([&["EXEC", "1", "s", watched][..], &["XLEN", "s"]]))
    };
    assert_eq!(exec(&mut store, &watched), b"*1\r\n:1\r\n");
    execute(&mut store, "XADD s 1-2 a b");
    assert_eq!(exec(&mut store, &watched), b"*-1\r\n");
}

#[test]
fn rejected_script_leaves_stream_unchanged() {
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
fn stream_restore_requires_v4() {
    let mut store = Store::new();
    execute(&mut store, "XADD s 1-1 a b");
    let dump = store.call(&[b"DUMP", b"s"]);
    let begin = dump.iter().position(|&byte| byte == b'\n').unwrap() + 1;
    let restore: [&[u8]; 4] = [b"RESTORE", b"s", b"0", &dump[begin..dump.len() - 2]];

    store.machine = redis_machine::Machine::default();
    execute(&mut store, "RULES 3 7");
    assert_eq!(store.call(&restore), b"-ERR Bad data format\r\n");
    execute(&mut store, "RULES 4 7");
    assert_eq!(store.call(&restore), b"+OK\r\n");
    assert_eq!(execute(&mut store, "XRANGE s - +"), "*1 *2 1-1 *2 a b ");
}

#[test]
fn keys_of_finds_xread_keys() {
    let keys = |call: &str| {
        let call: Vec<&[u8]> = call.split(' ').map(str::as_bytes).collect();
        redis_machine::find_command(call[0]).unwrap().keys_of(&call)
    };
    assert_eq!(keys("XREAD COUNT 5 STREAMS a b 0 0"), [4, 5]);
    assert_eq!(keys("XREADGROUP GROUP streams block BLOCK 5 STREAMS a >"), [7]);
    assert_eq!(keys("XREAD COUNT STREAMS a"), [0; 0]);
}

#[test]
fn hyperloglog_is_at_most_12_kb() {
    let mut store = Store::new();
    for first in (0..20_000).step_by(500) {
        let elements: Vec<String> = (first..first + 500).map(|number| number.to_string()).collect();
        execute(&mut store, &format!("PFADD k {}", elements.join(" ")));
        let len = execute(&mut store, "STRLEN k");
        assert!(first < 5_000 || len == ":12304 ", "{len} bytes of {first}");
    }
    let count = execute(&mut store, "PFCOUNT k");
    let count: u32 = count.trim_matches([':', ' ']).parse().unwrap();
    assert!(count.abs_diff(20_000) < 400, "{count}");
}

// The expected replies are from redis-server 7.0.15.
#[test]
fn group_changes_do_not_trigger_watch() {
    let mut store = Store::new();
    execute(&mut store, "XADD s 1-1 a b");
    let revision = execute(&mut store, "OBJECT REVISION s");
    for call in ["XGROUP CREATE s g 0", "XGROUP CREATE s h 0 MKSTREAM", "XGROUP DESTROY s h"] {
        execute(&mut store, call);
        assert_eq!(execute(&mut store, "OBJECT REVISION s"), revision, "{call}");
    }

    assert!(execute(&mut store, "XPENDING s g - + 5 c ignored ignored").starts_with("*0"));
    assert!(execute(&mut store, "XPENDING s g - + 5 c 1 2 3").contains("syntax"));
    assert!(execute(&mut store, "XPENDING s g IDLE 5 - +").contains("syntax"));
}
