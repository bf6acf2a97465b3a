//! Command results that cluster version 5 corrects, tested before and after that version. The
//! corrected results match redis-server 7.0.15.

use redis_machine::{Machine, find_command};

use crate::store::Store;

/// Returns the last reply under cluster versions 4 and 5, as space-separated values.
fn replies(lines: &[&str]) -> [String; 2] {
    ["4", "5"].map(|version| {
        let mut store = Store::new();
        store.machine = Machine::default();
        store.text(&["RULES", version, "77"]);
        let replies = lines.iter().map(|line| store.text(&line.split(' ').collect::<Vec<_>>()));
        let reply = replies.collect::<Vec<_>>().pop().unwrap();
        reply.lines().filter(|line| !line.starts_with(['*', '$'])).collect::<Vec<_>>().join(" ")
    })
}

#[test]
fn xgroup_setid_accepts_min_and_max_ids() {
    const INVALID: &str = "-ERR Invalid stream ID specified as stream command argument";
    let read = |id: &str, set: &str| {
        let create = format!("XGROUP CREATE s g {id}");
        replies(&["XADD s 1-1 a b", &create, set, "XREADGROUP GROUP g c STREAMS s >"])
    };
    assert_eq!(read("$", "XGROUP SETID s g -"), ["", "s 1-1 a b"]);
    assert_eq!(read("0", "XGROUP SETID s g +"), ["s 1-1 a b", ""]);
    assert_eq!(replies(&["XGROUP CREATE s g - MKSTREAM"]), [INVALID; 2]);
}

#[test]
fn lexicographic_ranges_ignore_unequal_scores() {
    let rising = "ZADD z 1 a 2 b 3 c 4 d";
    assert_eq!(replies(&[rising, "ZRANGE z [b [c BYLEX"]), ["", "b c"]);
    assert_eq!(replies(&[rising, "ZREVRANGEBYLEX z (d - LIMIT 1 5"]), ["", "b a"]);
    assert_eq!(replies(&[rising, "ZLEXCOUNT z (a [c"]), [":0", ":2"]);
    assert_eq!(replies(&[rising, "ZREMRANGEBYLEX z - [b"]), [":1", ":2"]);
    // Redis stops at the first member outside the range.
    assert_eq!(replies(&["ZADD z 1 a 2 b 3 x 4 c", "ZRANGE z [b [c BYLEX"])[1], "b");
    let large: String = (100..300).map(|number| format!(" {number} m{number}")).collect();
    assert_eq!(
        replies(&[&format!("ZADD z{large}"), "ZRANGE z (m200 [m202 BYLEX"]),
        ["", "m201 m202"]
    );
}

#[test]
fn nosort_sorts_sets_for_scripts_and_store() {
    let script = "EVAL return(redis.call('SORT','s','BY','nosort')) 0";
    assert_eq!(replies(&["SADD s c a b", script]), ["b a c", "a b c"]);
    assert_eq!(replies(&["SADD s c a b", "SORT s BY nosort"]), ["b a c"; 2]);
    assert_eq!(
        replies(&["SADD s c a b", "SORT s BY nosort STORE l", "LRANGE l 0 -1"]),
        ["a b c"; 2]
    );
}

#[test]
fn getex_with_past_deadline_deletes_immediately() {
    let script = "EVAL redis.call('GETEX','k','PXAT',1)return(redis.call('DBSIZE')) 0";
    assert_eq!(replies(&["SET k v", script]), [":1", ":0"]);
}

#[test]
fn randomkey_reaches_every_key() {
    for len in [3, 70] {
        let mut store = Store::new();
        assert_eq!(store.text(&["RANDOMKEY"]), "$-1\r\n");
        store.eval(&format!("for i = 1, {len} do redis.call('SET', i, i) end"));
        let script = format!(
            "local seen, count = {{}}, 0
            for i = 1, 10 * {len} do seen[redis.call('RANDOMKEY')] = true end
            for _ in pairs(seen) do count = count + 1 end return count"
        );
        assert_eq!(store.eval(&script), format!(":{len}\r\n"));
    }
}

#[test]
fn keys_of_includes_store_destination() {
    let cases = [
        ("SORT a STORE b", "a b"),
        ("SORT a LIMIT 0 1 GET x STORE b ALPHA STORE c", "a c"),
        ("SORT a BY STORE b", "a"),
        ("SORT a STORE", "a"),
        ("GEORADIUS a 1 1 1 m STORE b STOREDIST c", "a b c"),
        ("GEORADIUSBYMEMBER a STORE 1 m STOREDIST c", "a c"),
    ];
    for (line, expected) in cases {
        let call: Vec<&[u8]> = line.split(' ').map(str::as_bytes).collect();
        let indices = find_command(call[0]).unwrap().keys_of(&call);
        let keys: Vec<&[u8]> = indices.into_iter().map(|index| call[index]).collect();
        assert_eq!(keys.join(&b' '), expected.as_bytes(), "{line}");
    }
}
