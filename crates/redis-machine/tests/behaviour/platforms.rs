//! Platform independence: replicated results must not depend on the CPU architecture or pointer
//! width.

use crate::store::Store;

/// Lua code that returns the bit pattern of `n` through every function that exposes it.
const BITS: &str = "local bytes = cmsgpack.pack(n) .. struct.pack('>df', n, n)
    return bytes:gsub('.', function(c) return bit.tohex(c:byte(), 2) end) .. bit.tohex(n)";
const CANONICAL: &str = concat!("cbfff8000000000000", "fff8000000000000", "ffc00000", "00000000");
/// A positive NaN whose lowest bit is set.
const WITH_PAYLOAD: &str = r"struct.unpack('>d', '\127\248\0\0\0\0\0\1')";

fn bulk(text: &str) -> String {
    format!("${}\r\n{text}\r\n", text.len())
}

#[test]
fn nan_encoding_is_canonical() {
    let mut store = Store::new();
    for nan in ["0/0", "-(0/0)", "math.sqrt(-1)", "math.huge % 2", "tonumber('nan')", WITH_PAYLOAD]
    {
        assert_eq!(store.eval(&format!("local n = {nan} {BITS}")), bulk(CANONICAL), "{nan}");
    }
}

#[test]
fn nan_payload_is_preserved_before_v7() {
    let script = format!("local n = {WITH_PAYLOAD} {BITS}");
    let library = format!("#!lua name=a\nredis.register_function('a', function() {script} end)");
    let kept = concat!("cb7ff8000000000001", "7ff8000000000001", "7fc00000", "00000001");

    // The first calls also fill the caches, which must not outlast their version.
    let mut store = Store::with_version(6);
    store.text(&["FUNCTION", "LOAD", &library]);
    for expected in [kept, CANONICAL] {
        assert_eq!(store.eval(&script), bulk(expected));
        assert_eq!(store.text(&["FCALL", "a", "0"]), bulk(expected));
        store.text(&["RULES", "7", "1"]);
    }
}

/// `BIG` is 2^32 + 1, which a cast to 32 bits turns into 1.
#[test]
fn arguments_beyond_32_bits_are_not_truncated() {
    let mut store = Store::new();
    store.pipeline(&[
        &["RPUSH", "l", "1", "1"],
        &["SADD", "s", "1", "2"],
        &["ZADD", "z", "1", "a"],
    ]);
    for (line, expected) in [
        ("LPOS l 1 RANK BIG", "$-1"),
        ("SORT l LIMIT BIG 1", "*0"),
        ("LREM l BIG 1", ":2"),
        ("LPOP l BIG", "*-1"),
        ("SRANDMEMBER s BIG", "*2"),
        ("SSCAN s 0 COUNT BIG", "*2"),
        ("SINTERCARD 1 s LIMIT BIG", ":2"),
        ("ZINTERCARD 1 z LIMIT BIG", ":1"),
        ("ZUNION BIG z", "-ERR syntax"),
        ("SETRANGE k BIG x", "-ERR string exceeds"),
        ("XADD x MAXLEN BIG 1-1 a b", "$3"),
        ("XAUTOCLAIM x g c 0 0 COUNT BIG", "-NOGROUP"),
        ("SETTINGS maxmemory BIG", "+OK"),
        ("SETTINGS", "+maxmemory=4294967297 "),
        ("EVAL return(select(BIG,7)) 0", "$-1"),
        ("EVAL return(unpack({},1,BIG)) 0", "-ERR"),
        ("EVAL return(#string.rep('x',BIG)) 0", "-ERR"),
        ("EVAL return(struct.size('cBIG')) 0", ":4294967297"),
        ("EVAL return(ipairs({})({7,8},BIG)) 0", "$-1"),
    ] {
        let line = line.replace("BIG", "4294967297");
        let reply = store.text(&line.split(' ').collect::<Vec<_>>());
        assert!(reply.starts_with(expected), "{line}: {reply}");
    }
}
