//! `DUMP` and `RESTORE`.

use redis_machine::{CallsBuilder, Command, Machine};

/// `DUMP` payloads from redis-server 7.0.15, each with a query on the restored value and the
/// expected reply.
const RECORDED: [(&str, &str, &str); 7] = [
    ("00c290eefeff0a002875de7b13eb2800", "GET k", "-70000"),
    ("00c30a406402616261e056010161620a0017383d942096d863", "GETRANGE k 95 99", "babab"),
    (
        "0b140400000003000000feffffff01000000701101000a0030527df8cc311f3b",
        "SMEMBERS k",
        "*3 -2 1 70000",
    ),
    (
        "10c31e36163600000006008161020101816202f178ec038163029e78e01400011fff0a00e84c2d80af71158b",
        "HMGET k a b",
        "*2 1 -5000",
    ),
    (
        "120102c31a405a125a000000040001018374776f04c12c02e04679e03c000148ff0a00b47cdc95a915b77c",
        "LRANGE k 0 2",
        "*3 1 two 300",
    ),
    ("0202016101620a00fe642125eb033d0d", "SMISMEMBER k a b c", "*3 :1 :1 :0"),
    ("04010166c3094046017a7ae03900017a7a0a00f52cbfbb6ba7997a", "HSTRLEN k f", ":70"),
];

/// `ziplist` payloads that redis-server 7.0.15 accepts, each with a query and Redis's reply.
const ZIPLISTS: [(&str, &str, &str); 4] = [
    (
        "0e031b1b00000015000000050000f102fd02fe8003c0d4fe04f0701101ff0b0b0000000a0000000000ff20200000001d000000040000d0c0ab76ff06e000000000000100000a01610300ff09006948d131ecb60888",
        "LRANGE k 0 -1",
        "*9 0 12 -128 -300 70000 -9000000 1099511627776 a ",
    ),
    ("0a10100000000d000000ffff00016103f8ff0900093ac57d8b7db67b", "LRANGE k 0 -1", "*2 a 7"),
    (
        "0d171700000013000000040000016103f202c0f401040162ff0900f33affb41a6f2971",
        "HGETALL k",
        "*4 a 1 500 b",
    ),
    (
        "0c20200000001a000000060000016d03042d696e6606f602f202016e0303322e35ff0900e3db2abd76327c9f",
        "ZRANGE k 0 -1 WITHSCORES",
        "*6 m -inf 5 1 n 2.5",
    ),
];

/// Payloads with a correct checksum that redis-server 7.0.15 rejects, and whether cluster version 4
/// accepts them.
const MALFORMED: [(&str, &str, bool); 7] = [
    (
        "duplicate field",
        "0d151500000012000000040000016103f202016103f3ff090027391db607ef95c7",
        false,
    ),
    ("duplicate member", "0c141400000011000000040000f202f202013103f3ff0900ebd015edec096bbb", false),
    (
        "field without a value",
        "0d13130000000f000000030000016103f2020162ff09008e57bac5c004c512",
        false,
    ),
    ("empty list", "0e010b0b0000000a0000000000ff0900c26937833c7ffe6f", false),
    ("wrong count", "0a0e0e0000000a0000000200000161ff0900d847fb23d6953a07", false),
    ("duplicate in a set", "0202016101610900874c27e39650318b", true),
    ("score NaN", "05010161000000000000f87f0900200b786552d23a96", true),
];

const BAD_DATA: &[u8] = b"-ERR Bad data format\r\n";

fn version_4() -> Machine {
    let mut machine = Machine::default();
    execute(&mut machine, "RULES 4 1");
    machine
}

fn call(machine: &mut Machine, arguments: &[&[u8]]) -> Vec<u8> {
    let (mut builder, mut replies) = (CallsBuilder::default(), Vec::new());
    builder.push(arguments.iter().copied());
    let command = Command { time_ms: 5_000, calls: builder.finish(2) };
    machine.apply(machine.applied().next(), &command, Some(&mut replies));
    replies
}

fn execute(machine: &mut Machine, query: &str) -> String {
    let arguments: Vec<&[u8]> = query.split(' ').map(str::as_bytes).collect();
    let reply = String::from_utf8(call(machine, &arguments)).unwrap();
    reply.lines().filter(|line| !line.starts_with('$')).collect::<Vec<_>>().join(" ")
}

fn bytes(digits: &str) -> Vec<u8> {
    let pairs = (0..digits.len()).step_by(2).map(|at| &digits[at..at + 2]);
    pairs.map(|pair| u8::from_str_radix(pair, 16).unwrap()).collect()
}

#[test]
fn redis_payloads_round_trip() {
    let mut machine = Machine::newest();
    for (payload, query, expected) in RECORDED.into_iter().chain(ZIPLISTS) {
        let payload = bytes(payload);
        assert_eq!(call(&mut machine, &[b"RESTORE", b"k", b"0", &payload, b"REPLACE"]), b"+OK\r\n");
        assert_eq!(execute(&mut machine, query), expected);

        // The payload that this server writes restores to the same content.
        let dumped = call(&mut machine, &[b"DUMP", b"k"]);
        let begin = dumped.iter().position(|&byte| byte == b'\n').unwrap() + 1;
        let own = &dumped[begin..dumped.len() - 2];
        let restore: [&[u8]; 5] = [b"RESTORE", b"k", b"100", own, b"REPLACE"];
        assert_eq!(call(&mut machine, &restore), b"+OK\r\n");
        assert_eq!(execute(&mut machine, query), expected);
        assert_eq!(execute(&mut machine, "PTTL k"), ":100");
    }
}

#[test]
fn corrupt_payload_leaves_old_value() {
    let mut machine = Machine::newest();
    execute(&mut machine, "SET k old");
    for (payload, ..) in RECORDED {
        let whole = bytes(payload);
        assert!(call(&mut machine, &[b"RESTORE", b"k", b"0", &whole]).starts_with(b"-BUSYKEY"));
        for at in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[at] ^= 1;
            for payload in [&damaged[..], &whole[..at]] {
                let reply = call(&mut machine, &[b"RESTORE", b"k", b"0", payload, b"REPLACE"]);
                assert!(reply.starts_with(b"-ERR DUMP payload version or checksum are wrong"));
            }
        }
    }
    assert_eq!(execute(&mut machine, "GET k"), "old");
}

#[test]
fn ziplists_are_rejected_before_cluster_version_5() {
    for (payload, ..) in ZIPLISTS {
        assert_eq!(call(&mut version_4(), &[b"RESTORE", b"k", b"0", &bytes(payload)]), BAD_DATA);
    }
}

#[test]
fn malformed_payload_is_rejected_since_v5() {
    let mut machine = Machine::newest();
    execute(&mut machine, "SET k old");
    let mut version_5 = Machine::default();
    execute(&mut version_5, "RULES 5 1");

    for (name, payload, was_accepted) in MALFORMED {
        let restore: [&[u8]; 5] = [b"RESTORE", b"k", b"0", &bytes(payload), b"REPLACE"];
        assert_eq!(call(&mut machine, &restore), BAD_DATA, "{name}");
        assert_eq!(call(&mut version_5, &restore), BAD_DATA, "{name}");
        assert_eq!(call(&mut version_4(), &restore) == b"+OK\r\n", was_accepted, "{name}");
    }
    assert_eq!(execute(&mut machine, "GET k"), "old");
}
