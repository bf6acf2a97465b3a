//! `ctl import` from a real redis-server.

pub(crate) mod migration;

use std::fs;

use crate::harness::{Client, Reply, reserve_port, wait_for, write_certificates};
use migration::{Action, Migration, interfere, relay, url};

/// The start of the verify pass: the second `DBSIZE` that the source receives.
const VERIFY: (u32, &str) = (2, "DBSIZE");
const FAR_MS: &str = "4102444800123";

/// Runs a Lua statement for each `i` from 1 to `count`.
fn repeat(client: &mut Client, count: u32, statement: &str) {
    let script = format!("local call = redis.call for i = 1, {count} do {statement} end");
    client.ask(&[b"EVAL", script.as_bytes(), b"0"]);
}

/// The value of a key, read at once and independently of the import's code.
fn contents(client: &mut Client, key: &[u8]) -> Vec<Reply> {
    let sorted = |reply: Reply, width| {
        let mut all: Vec<_> = reply.list().chunks(width).map(|it| Reply::List(it.into())).collect();
        all.sort();
        all
    };
    let fields = |reply: &Reply, names: &[&str]| {
        let pairs = reply.list().chunks(2).filter(|pair| names.contains(&pair[0].text()));
        Reply::List(pairs.flatten().cloned().collect())
    };
    match client.ask(&[b"TYPE", key]).text() {
        "string" => vec![client.ask(&[b"GET", key])],
        "list" => vec![client.ask(&[b"LRANGE", key, b"0", b"-1"])],
        "set" => sorted(client.ask(&[b"SMEMBERS", key]), 1),
        "hash" => sorted(client.ask(&[b"HGETALL", key]), 2),
        "zset" => {
            let all = client.ask(&[b"ZRANGE", key, b"0", b"-1", b"WITHSCORES"]);
            let score = |reply: &Reply| reply.text().parse::<f64>().expect("a score");
            let text = |pair: &[Reply]| format!("{:?} {:e}", pair[0], score(&pair[1]));
            all.list().chunks(2).map(text).map(Reply::Text).collect()
        }
        "stream" => {
            let mut all = vec![client.ask(&[b"XRANGE", key, b"-", b"+"])];
            all.push(fields(&client.ask(&[b"XINFO", b"STREAM", key]), &["last-generated-id"]));
            for group in client.ask(&[b"XINFO", b"GROUPS", key]).list() {
                all.push(fields(group, &["name", "consumers", "pending", "last-delivered-id"]));
                let name = group.list()[1].text().as_bytes();
                let consumers = client.ask(&[b"XINFO", b"CONSUMERS", key, name]);
                all.extend(consumers.list().iter().map(|it| fields(it, &["name", "pending"])));
                for pending in client.ask(&[b"XPENDING", key, name, b"-", b"+", b"99999"]).list() {
                    all.extend([0, 1, 3].map(|index| pending.list()[index].clone()));
                }
            }
            all
        }
        other => panic!("{}: {other}", key.escape_ascii()),
    }
}

fn assert_copied(pair: &mut Migration, key: &[u8]) {
    let is_equal = contents(&mut pair.source, key) == contents(&mut pair.target, key);
    assert!(is_equal, "{} differs", key.escape_ascii());
}

fn assert_all_copied(pair: &mut Migration) {
    assert_eq!(pair.source.run("DBSIZE"), pair.target.run("DBSIZE"));
    for key in pair.source.run("KEYS [a-z]*").list() {
        assert_copied(pair, key.text().as_bytes());
    }
}

#[test]
fn copies_every_type_with_its_deadline() {
    let Some(mut pair) = Migration::new(&[]) else { return };
    pair.import(&[]).expect(0, &["0 keys"]);

    let binary = b"\xff\x00\r\n key";
    let source = &mut pair.source;
    source.ask(&[b"SET", b"", b""]);
    source.ask(&[b"HSET", binary, binary, binary, b"", b""]);
    source.run(&format!(
        "SET string 1; RPUSH list a b a; SADD set 1 2; HSET hash f v; PFADD visitors a b c;
         ZADD scores inf a -inf b 0.1 c 5e-324 d 1.7976931348623157e308 e 9007199254740993 f;
         GEOADD places 13.361389 38.115556 Palermo; SETRANGE largest 8388607 x;
         PEXPIREAT string {FAR_MS}; PEXPIREAT hash {FAR_MS}"
    ));
    repeat(source, 2_500, "call('SET', '#' .. i, i)");
    repeat(
        source,
        2_500,
        "call('RPUSH', 'long-list', i) call('SADD', 'long-set', 'm' .. i)
         call('HSET', 'long-hash', i, -i) call('ZADD', 'long-scores', i / 7, i)",
    );
    // The list, and the one field of the hash, exceed the largest request.
    repeat(source, 3, "call('RPUSH', 'heavy-list', string.rep(i, 3e6))");
    repeat(source, 1, "call('HSET', 'heavy-hash', string.rep('f', 1e5), string.rep('v', 2^23))");
    source.run(&format!("PEXPIREAT long-list {FAR_MS}; SELECT 2; SET other 1; SELECT 0"));
    let has_functions = pair.source_has("FUNCTION");
    if has_functions {
        let code = b"#!lua name=shop\nredis.register_function('one', function() return 1 end)";
        pair.source.ask(&[b"FUNCTION", b"LOAD", code]);
    }

    pair.import(&[]).expect(0, &["2516 keys and", "database 2 has 1 keys", "verifying: 2516"]);
    assert_all_copied(&mut pair);
    for key in [&b""[..], binary, b"#2500"] {
        assert_copied(&mut pair, key);
    }
    for key in ["string", "hash", "long-list"] {
        let deadline = pair.target.run(&format!("PEXPIRETIME {key}"));
        // Redis 6.2, which has no functions, reports no exact deadlines.
        let digits = if has_functions { 13 } else { 10 };
        assert_eq!(deadline.text()[..digits], FAR_MS[..digits], "{key}");
    }
    assert_eq!(pair.target.run("TTL list").text(), "-1");
    assert_eq!(pair.target.run("PFCOUNT visitors").text(), "3");
    if has_functions {
        assert_eq!(pair.target.run("FCALL one 0").text(), "1");
    }
}

#[test]
fn streams_keep_groups_and_pending_entries() {
    let Some(mut pair) = Migration::new(&[]) else { return };
    repeat(&mut pair.source, 2_100, "call('XADD', 'jobs', i .. '-1', 'n', i, 'n', '')");
    pair.source.run(
        "XGROUP CREATE jobs workers 0; XGROUP CREATE jobs late $; XGROUP CREATE jobs audit 0;
         XREADGROUP GROUP workers ann COUNT 1500 STREAMS jobs >;
         XREADGROUP GROUP workers bob STREAMS jobs >; XREADGROUP GROUP audit cy COUNT 9 STREAMS jobs >;
         XGROUP CREATECONSUMER jobs workers idle; XACK jobs workers 2-1;
         XCLAIM jobs workers bob 0 1-1 IDLE 3600000 RETRYCOUNT 7;
         XTRIM jobs MINID 5; XDEL jobs 7-1 1200-1 2100-1; EXPIRE jobs 1000;
         XGROUP CREATE new group $ MKSTREAM; XADD emptied MAXLEN 0 7-7 f v;
         XGROUP CREATE bare group $ MKSTREAM; XGROUP DESTROY bare group;
         XADD trimmed 0-1 f v; XGROUP CREATE trimmed group 0;
         XREADGROUP GROUP group ann STREAMS trimmed >; XTRIM trimmed MAXLEN 0;
         XADD ahead 1-1 f v; XSETID ahead 99-0;
         XADD full 18446744073709551615-18446744073709551615 f v",
    );
    pair.import(&[]).expect(0, &["7 keys"]);
    assert_all_copied(&mut pair);
    let idle = pair.target.run("XPENDING jobs workers IDLE 3600000 - + 9");
    assert_eq!(idle.list().len(), 1, "{idle:?}");
    assert_ne!(pair.target.run("TTL jobs").text(), "-1");
}

#[test]
fn reports_keys_that_cannot_be_copied() {
    let Some(mut pair) = Migration::new(&[]) else { return };
    pair.source.run("SET good 1; SETRANGE huge 8388608 x; ZADD json 1 a; SET concord:import x");
    repeat(&mut pair.source, 1, "call('RPUSH', 'bad\\255', 'a', string.rep('x', 2^23 + 1))");
    let mut expected = vec![
        "key \"huge\": its value has 8388609 bytes, and the limit is 8388608",
        "key \"bad\\xff\": an element has 8388609 bytes",
        "key \"concord:import\": the import itself uses this name",
        "2 keys and 0 function libraries copied",
    ];
    if pair.source_has("HEXPIRE") {
        pair.source.run("HSET fields a 1 b 2; HEXPIRE fields 1000 FIELDS 1 b");
        repeat(&mut pair.source, 3_000, "call('HSET', 'many', i, i)");
        pair.source.run("HEXPIRE many 1000 FIELDS 1 2999");
        expected.extend(["key \"fields\": it has fields with deadlines", "key \"many\": it has"]);
    }

    // An entry above the size of a request needs a script, for which this budget is too small.
    repeat(&mut pair.source, 1, "call('XADD', 'wide', '*', string.rep('f', 1e5), ('v'):rep(2^23))");
    pair.target.run("CONFIG SET script-max-steps 1000");
    expected.push("key \"wide\": the cluster replied: EXECABORT");
    pair.import(&[]).expect(1, &expected);
    assert_eq!(pair.target.run("DBSIZE").text(), "2");

    // Debian's redis-server has no modules, so the relay renames a type.
    pair.source.run("FLUSHALL; SET good 1; ZADD json 1 a");
    pair.target.run("FLUSHALL");
    let port = relay(pair.source_port, Some(("+zset", "+ReJSON-RL")), |_| Action::Forward);
    let named = "key \"json\": the type ReJSON-RL is not supported";
    pair.import_from(&url(port), &[]).expect(1, &[named, "1 keys and 0 function libraries copied"]);
}

#[test]
fn verification_reports_every_kind_of_difference() {
    let Some(mut pair) = Migration::new(&[]) else { return };
    let streams = ["entries", "last", "groups", "consumers", "pending"];
    for key in streams {
        pair.source.run(&format!(
            "XADD {key} 1-1 f v; XGROUP CREATE {key} g 0; XREADGROUP GROUP g c STREAMS {key} >"
        ));
    }
    pair.source.run(
        "MSET same 1 string 1 type 1 lost 1 mortal 1; SET immortal 1 EX 1000;
         RPUSH list a b; SADD set a b; SADD more a; HSET hash f 1; ZADD scores 0.1 a",
    );

    let changes = "CLUSTER LOADER 0; SET string 2; DEL type lost; SADD type 1; EXPIRE mortal 1000; PERSIST immortal;
         LSET list 1 c; SREM set b; SADD set c; SADD more b; HSET hash f 2; SET extra 1;
         ZADD scores 0.10000000000000002 a; DEL entries; XADD entries 1-1 f w; XSETID last 2-0;
         XGROUP SETID groups g 0; XGROUP CREATECONSUMER consumers g d;
         XCLAIM pending g c 0 1-1 RETRYCOUNT 5";
    let port = interfere(pair.source_port, VERIFY, pair.target_port, changes);
    let output = pair.import_from(&url(port), &[]).expect(1, &["16 keys and 0 function"]);
    for (key, problem) in [
        ("string", "the copy differs in its value"),
        ("type", "the copy differs in its type or length"),
        ("more", "the copy differs in its type or length"),
        ("lost", "the cluster does not have it"),
        ("extra", "the source does not have it"),
        ("mortal", "the copy differs in its deadline"),
        ("immortal", "the copy differs in its deadline"),
        ("list", "the copy differs in its elements"),
        ("set", "the copy differs in its elements"),
        ("hash", "the copy differs in its elements"),
        ("scores", "the copy differs in its elements"),
        ("entries", "the copy differs in its entries"),
        ("last", "the copy differs in its last ID"),
        ("groups", "the copy differs in its groups"),
        ("consumers", "the copy differs in its consumers"),
        ("pending", "the copy differs in its pending entries"),
    ] {
        assert!(output.contains(&format!("key \"{key}\": {problem}")), "{key}: {output}");
    }

    pair.target.run("DEL extra");
    pair.import(&["--replace"]).expect(0, &[]);
    assert_all_copied(&mut pair);
}

#[test]
fn key_expiring_during_import_is_skipped() {
    let Some(mut pair) = Migration::new(&[]) else { return };
    for (moment, key) in [((1, "STRLEN"), "string"), ((2, "LRANGE"), "list"), ((2, "SSCAN"), "set")]
    {
        pair.source.run("FLUSHALL; SET string 1 EX 1000");
        pair.target.run("FLUSHALL");
        repeat(&mut pair.source, 3_500, "call('RPUSH', 'list', i) call('SADD', 'set', 'm' .. i)");
        let expire = format!("PEXPIREAT {key} 1");
        let port = interfere(pair.source_port, moment, pair.source_port, &expire);
        pair.import_from(&url(port), &[]).expect(0, &["2 keys"]);
        assert_all_copied(&mut pair);
    }
}

#[test]
fn interrupted_import_leaves_no_partial_key() {
    let Some(mut pair) = Migration::new(&[]) else { return };
    repeat(&mut pair.source, 3_000, "call('RPUSH', 'list', string.rep(i, 200))");
    let mut reads = 0;
    let port = relay(pair.source_port, None, move |requests| {
        reads += u32::from(requests.contains("LRANGE"));
        if reads == 6 && requests.contains("LRANGE") { Action::Disconnect } else { Action::Forward }
    });

    pair.import_from(&url(port), &[]).expect(2, &["run the same command again"]);
    let reply = pair.target.call(&[b"EXISTS", b"list"]);
    assert!(format!("{reply:?}").contains("LOADING an import"), "{reply:?}");
    let file = pair.site.path().join("backup");
    let backup = crate::harness::ctl(pair.target_port, &["backup", file.to_str().expect("a path")]);
    backup.expect(2, &["LOADING an import"]);

    // The marker and the staging key.
    pair.target.run("CLUSTER LOADER 0");
    assert_eq!(pair.target.run("KEYS concord:import*").list().len(), 2);
    assert_eq!(pair.target.run("EXISTS list").text(), "0");

    pair.import(&[]).expect(2, &[&format!("an import from 127.0.0.1:{port}/0 was interrupted")]);
    pair.import_from(&url(port), &[]).expect(0, &["1 keys"]);
    pair.target.run("RESET");
    assert_all_copied(&mut pair);
}

#[test]
fn replace_ends_only_load_of_own_source() {
    let Some(mut pair) = Migration::new(&[]) else { return };
    pair.source.run("SET key 1");
    let own = format!("127.0.0.1:{}/0", pair.source_port);
    for (source, expected) in [("other:6379/0", "LOADING"), (&own, "\"1\"")] {
        pair.target.run(&format!(
            "FLUSHALL; CLUSTER LOADER 7; CLUSTER LOAD concord:import {source} 0; RESET"
        ));
        pair.import(&["--replace"]).expect(0, &["1 keys"]);
        let reply = pair.target.call(&[b"GET", b"key"]);
        assert!(format!("{reply:?}").contains(expected), "{reply:?}");
    }
}

#[test]
fn replace_keeps_clients_out_only_of_empty_cluster() {
    let Some(mut pair) = Migration::new(&[]) else { return };
    pair.source.run("SET key 1");
    for expected in ["LOADING", "\"1\""] {
        let (sender, replies) = std::sync::mpsc::channel();
        let target_port = pair.target_port;
        let port = relay(pair.source_port, None, move |requests| {
            if requests.contains("SCAN") {
                let mut client = Client::connect(target_port).expect("a server");
                sender.send(client.call(&[b"GET", b"key"])).expect("the test waits");
            }
            Action::Forward
        });
        pair.import_from(&url(port), &["--replace"]).expect(0, &["1 keys"]);
        let reply = replies.recv().expect("a scan");
        assert!(format!("{reply:?}").contains(expected), "{reply:?}");
        assert_eq!(pair.target.run("DBSIZE").text(), "1");
    }
}

#[test]
fn retries_without_leader_and_stops_on_oom() {
    let Some(mut pair) = Migration::new(&[]) else { return };
    pair.source.run("RPUSH list a b");
    let mut is_first = true;
    let port = relay(pair.target_port, None, move |requests| {
        if requests.contains("EXEC") && std::mem::take(&mut is_first) {
            return Action::Reply("+OK\r\n+QUEUED\r\n+QUEUED\r\n-UNKNOWN no leader\r\n".into());
        }
        Action::Forward
    });
    pair.import_into(port, &url(pair.source_port), &[]).expect(0, &["1 keys"]);
    assert_all_copied(&mut pair);

    repeat(&mut pair.source, 30, "call('SET', 'key' .. i, string.rep('x', 1e5))");
    pair.target.run("FLUSHALL; CONFIG SET maxmemory 1mb");
    let text = pair.import(&[]).expect(2, &["OOM", "run the same command again"]);
    let (before_writes, _) = text.split_once("copying").expect("the copy pass");
    assert!(before_writes.contains("need a memory limit of about 600"), "{text}");
    pair.target.run("CONFIG SET maxmemory 0");
    pair.import(&[]).expect(0, &["31 keys"]);
}

#[test]
fn overwrites_keys_only_with_replace() {
    let Some(mut pair) = Migration::new(&[]) else { return };
    pair.source.run("SELECT 3; RPUSH both new");
    pair.target.run("SET both old EX 1000; SET own 1");
    let url = format!("{}/3", url(pair.source_port));
    pair.import_from(&url, &[]).expect(2, &["the cluster has 2 keys", "--replace"]);
    assert_eq!(pair.target.run("GET both").text(), "old");
    pair.import_from(&url, &["--replace"]).expect(0, &["1 keys"]);
    assert_copied(&mut pair, b"both");
    assert_eq!(pair.target.run("TTL both").text(), "-1");
    assert_eq!(pair.target.run("DBSIZE").text(), "2");
    pair.import_from(&format!("{url}00"), &["--replace"]).expect(2, &["SELECT"]);
}

#[test]
fn import_into_source_is_rejected() {
    let Some(mut pair) = Migration::new(&[]) else { return };
    pair.source.run("SET key 1");
    let (source, target) = (pair.source_port, pair.target_port);
    pair.import_into(source, &url(source), &["--replace"]).expect(2, &["not a Concord node"]);
    pair.import_into(target, &url(target), &["--replace"]).expect(2, &["the same cluster"]);
}

#[test]
fn disconnected_replica_is_rejected() {
    let Some(mut pair) = Migration::new(&[]) else { return };
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = silent.local_addr().expect("an address").port();
    pair.source.run(&format!("SET key 1; REPLICAOF 127.0.0.1 {port}"));
    pair.import(&["--replace"]).expect(2, &["without a link to its primary"]);
    pair.source.run("REPLICAOF NO ONE");
    pair.import(&[]).expect(0, &["1 keys"]);
}

/// Relays present one Redis as each primary of a cluster. The first fails over to a new node.
#[test]
fn cluster_serves_only_after_last_primary() {
    let Some(mut pair) = Migration::new(&[]) else { return };
    let primary = |nodes: &'static str| {
        let rewrite = Some(("cluster_enabled:0", "cluster_enabled:1"));
        url(relay(pair.source_port, rewrite, move |requests| match requests {
            _ if !requests.contains("NODES") => Action::Forward,
            _ if nodes.is_empty() => Action::Reply("-NOPERM\r\n".into()),
            _ => Action::Reply(format!("${}\r\n{nodes}\r\n", nodes.len())),
        }))
    };
    let [first, second, foreign, denied] = [
        "a :1 myself,master - 0 0 1 connected 0-99\nb :2 master - 0 0 2 connected 100-16383\n\
         c :3 slave a 0 0 1 connected\n",
        "b :2 myself,master - 0 0 2 connected 100-16383\na :1 slave 0 0 0 3 connected\n\
         0 :3 master - 0 0 3 connected 0-99\n",
        "d :4 myself,master - 0 0 1 connected 0-16383\n",
        "",
    ]
    .map(primary);
    let is_loading =
        |client: &mut Client| format!("{:?}", client.call(&[b"GET", b"key"])).contains("LOADING");

    pair.source.run("SET key 1");
    for (source, text) in [(&first, "1 of 2"), (&first, "1 of 2"), (&foreign, "another source")] {
        pair.import_from(source, &["--replace"]).expect(0, &[text]);
        assert!(is_loading(&mut pair.target), "{text}");
    }
    pair.import_from(&second, &["--replace"]).expect(0, &["1 keys"]);
    assert_all_copied(&mut pair);

    // A cluster that serves keeps serving.
    pair.import_from(&first, &["--replace"]).expect(0, &["1 keys"]);
    assert_all_copied(&mut pair);

    // The import of a primary cleans up after a load that was ended by hand.
    pair.target.run("FLUSHALL");
    pair.import_from(&first, &["--replace"]).expect(0, &["1 of 2"]);
    pair.target.run("DEL concord:import");
    pair.import_from(&second, &["--replace"]).expect(0, &["1 keys"]);
    assert_all_copied(&mut pair);

    // Only a cluster that does not serve yet needs the list of primaries.
    pair.source.run("SET later 2");
    pair.import_from(&denied, &["--replace"]).expect(0, &["the other primaries"]);
    assert_all_copied(&mut pair);
    pair.target.run("FLUSHALL");
    pair.import_from(&denied, &["--replace"]).expect(2, &["+cluster|nodes"]);
    pair.import_from(&first, &["--replace"]).expect(0, &["1 of 2"]);
    pair.import_from(&denied, &["--replace"]).expect(2, &["+cluster|nodes"]);

    // The keys do not fit, and the marker is the oldest.
    pair.target.run("FLUSHALL; CONFIG SET maxmemory 1mb maxmemory-policy allkeys-lru");
    repeat(&mut pair.source, 60, "call('SET', 'key' .. i, string.rep('x', 1e5))");
    pair.import_from(&first, &["--replace"]).expect(1, &["1 of 2"]);
    pair.import_from(&second, &["--replace"]).expect(1, &["marker has been evicted"]);

    // An election does not hide that load.
    let mut error = Some("-CLUSTERDOWN\r\n".to_owned());
    let port = relay(pair.target_port, None, move |requests| {
        error.take_if(|_| requests.contains("DBSIZE")).map_or(Action::Forward, Action::Reply)
    });
    pair.import_into(port, &denied, &["--replace"]).expect(2, &["+cluster|nodes"]);
}

#[test]
fn shard_and_clock_skew_are_rejected() {
    let Some(mut pair) = Migration::new(&["--cluster-enabled", "yes"]) else { return };
    pair.import(&[]).expect(2, &["a node of a Redis Cluster"]);
    pair.source.run(
        &(0..16_384)
            .fold("CLUSTER ADDSLOTS".into(), |all: String, slot| all + " " + &slot.to_string()),
    );
    wait_for("the slots", || {
        matches!(pair.source.call(&[b"MSET", b"a", b"1"])?, Reply::Text(_)).then_some(())
    });
    pair.source.run("SADD b 1");
    pair.import(&["--replace"]).expect(0, &["2 keys", "the other primaries"]);

    for seconds in ["1000000000", "4000000000"] {
        let port = relay(pair.source_port, None, move |requests| match requests {
            "*1\r\n$4\r\nTIME\r\n" => Action::Reply(format!("*2\r\n+{seconds}\r\n+0\r\n")),
            _ => Action::Forward,
        });
        pair.import_from(&url(port), &["--replace"]).expect(2, &["correct the clocks"]);
    }
}

#[test]
fn authenticates_without_revealing_password() {
    let certificates = tempfile::tempdir().expect("a directory");
    write_certificates(certificates.path(), &["127.0.0.1".into()]);
    let file = |name| certificates.path().join(name).to_str().expect("UTF-8").to_owned();
    let (authority, tls_port) = (file("ca.crt"), reserve_port().to_string());
    let Some(mut pair) = Migration::new(&[
        "--requirepass",
        "s3cret@/",
        "--tls-port",
        &tls_port,
        "--tls-cert-file",
        &file("tls.crt"),
        "--tls-key-file",
        &file("tls.key"),
        "--tls-auth-clients",
        "no",
    ]) else {
        return;
    };

    pair.source.run(
        "AUTH s3cret@/; MSET public 1 private 2;
         ACL SETUSER reader on >s3cret2 ~public +@read +info +time +select",
    );
    if pair.source_has("FUNCTION") {
        pair.source.run("ACL SETUSER reader +function|list");
    }
    fs::write(pair.site.path().join("password"), "s3cret@/\n").expect("a file");

    let (plain, tls) = (format!("127.0.0.1:{}", pair.source_port), format!("127.0.0.1:{tls_port}"));
    let echo = "-ERR unknown command 'AUTH', with args beginning with: 's3cret'\r\n";
    let without_auth = relay(pair.source_port, None, |_| Action::Reply(echo.into()));
    let with_file = ["--source-password-file", "password", "--source-tls-ca", &authority];
    for (url, options, code, text) in [
        (format!("redis://{plain}"), &[][..], 2, "Give --source-password-file"),
        (format!("redis://:s3cret@{plain}"), &[], 2, "WRONGPASS"),
        (format!("redis://:s3cret@{plain}/x"), &[], 2, "expected redis://"),
        (format!("redis://:s3cret@127.0.0.1:{without_auth}"), &[], 2, "no command AUTH"),
        (format!("rediss://:s3cret@{tls}"), &[], 2, "--source-tls-ca"),
        (format!("rediss://localhost:{tls_port}"), &with_file, 2, "certificate"),
        (format!("redis://reader:s3cret2@{plain}"), &[], 1, "key \"private\": the source replied"),
        (format!("redis://:s3cret%40%2F@{plain}"), &[], 0, "2 keys"),
        (format!("rediss://{tls}"), &with_file, 0, "2 keys"),
    ] {
        pair.target.run("FLUSHALL");
        let output = pair.import_from(&url, options).expect(code, &[text]);
        assert!(!output.contains("s3cret"), "{output}");
    }
}
