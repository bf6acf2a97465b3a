//! Tests of administrative and monitoring commands, with the replies of redis-server 7.0.15.

use super::serve;

#[test]
fn slowlog_records_commands_with_arguments() {
    let node = serve(None, 10);
    node.assert_replies(
        b"SLOWLOG LEN\r\nCONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2\r\nSET k v\r\n",
        ":0\r\n+OK\r\n+OK\r\n",
    );

    let mut client = node.connect();
    assert_eq!(node.query(&mut client, "CLIENT SETNAME shop"), "+OK\r\n");
    let all = node.collect_replies(b"GET k\r\nSLOWLOG GET 1\r\n");
    let parts: Vec<&str> = all.split("\r\n").collect();
    // The entry's id, time and duration, then its arguments.
    assert_eq!(parts[2..4], ["*1", "*6"], "{all}");
    assert_eq!(parts[7..12], ["*2", "$3", "GET", "$1", "k"], "{all}");

    node.assert_replies(
        b"CONFIG SET slowlog-log-slower-than -1\r\nSLOWLOG LEN\r\nSLOWLOG RESET\r\nGET k\r\nSLOWLOG LEN\r\nSLOWLOG GET -1\r\n",
        "+OK\r\n:2\r\n+OK\r\n$1\r\nv\r\n:0\r\n*0\r\n",
    );
    node.assert_replies(
        b"SLOWLOG GET -2\r\nSLOWLOG GET 1 2\r\nSLOWLOG FOO\r\nSLOWLOG LEN 1\r\n",
        "-ERR count should be greater than or equal to -1\r\n\
         -ERR unknown subcommand or wrong number of arguments for 'GET'. Try SLOWLOG HELP.\r\n\
         -ERR unknown subcommand 'FOO'. Try SLOWLOG HELP.\r\n\
         -ERR wrong number of arguments for 'slowlog|len' command\r\n",
    );
}

#[test]
fn latency_reports_only_histogram_by_default() {
    let node = serve(None, 10);
    node.assert_replies(
        b"LATENCY LATEST\r\nLATENCY HISTORY command\r\nLATENCY RESET\r\nLATENCY GRAPH command\r\n",
        "*0\r\n*0\r\n:0\r\n-ERR No samples available for event 'command'\r\n",
    );
    node.assert_replies(b"SET k v\r\nLATENCY HISTOGRAM get\r\n", "+OK\r\n*0\r\n");
    let histogram = node.collect_replies(b"SET k v\r\nLATENCY HISTOGRAM set\r\n");
    let begin = "+OK\r\n*2\r\n$3\r\nset\r\n*4\r\n$5\r\ncalls\r\n:2\r\n$14\r\nhistogram_usec\r\n*";
    assert!(histogram.starts_with(begin), "{histogram}");
}

#[test]
fn config_set_is_atomic() {
    let node = serve(None, 10);
    node.assert_replies(
        b"CONFIG SET slowlog-max-len 7 maxmemory foo\r\nCONFIG GET slowlog-max-len\r\n\
          CONFIG SET maxclients 9 maxclients 8\r\nCONFIG SET maxclients 0\r\nCONFIG SET maxclients a\r\n",
        "-ERR CONFIG SET failed (possibly related to argument 'maxmemory') - argument must be a memory value\r\n\
         *2\r\n$15\r\nslowlog-max-len\r\n$3\r\n128\r\n\
         -ERR CONFIG SET failed (possibly related to argument 'maxclients') - duplicate parameter\r\n\
         -ERR CONFIG SET failed (possibly related to argument 'maxclients') - argument must be between 1 and 1048576 inclusive\r\n\
         -ERR CONFIG SET failed (possibly related to argument 'maxclients') - argument couldn't be parsed into an integer\r\n",
    );
    node.assert_replies(
        b"SET k v\r\nCONFIG SET maxmemory 1b\r\nCONFIG GET maxmemory\r\nSET k w\r\nCONFIG SET maxmemory 1GB\r\nSET k w\r\n",
        "+OK\r\n+OK\r\n*2\r\n$9\r\nmaxmemory\r\n$1\r\n1\r\n\
         -OOM command not allowed when used memory > 'maxmemory'.\r\n+OK\r\n+OK\r\n",
    );
}

#[test]
fn resetstat_resets_info_counters() {
    let node = serve(None, 10);
    node.assert_replies(b"SET k v\r\nCONFIG RESETSTAT\r\nGET k\r\n", "+OK\r\n+OK\r\n$1\r\nv\r\n");
    let text = node.info("all");
    assert!(text.contains("cmdstat_get:calls=1,") && !text.contains("cmdstat_set"), "{text}");
    assert!(text.contains("total_commands_processed:2\r\n"), "{text}");
}

#[test]
fn acl_has_only_default_user() {
    let node = serve(None, 10);
    node.assert_replies(
        b"ACL WHOAMI\r\nACL USERS\r\nACL LIST\r\nACL GETUSER bob\r\nACL LOG\r\nACL CAT transaction\r\nACL CAT foo\r\n",
        "$7\r\ndefault\r\n*1\r\n$7\r\ndefault\r\n*1\r\n$34\r\nuser default on nopass ~* &* +@all\r\n$-1\r\n*0\r\n\
         *5\r\n$7\r\ndiscard\r\n$4\r\nexec\r\n$5\r\nmulti\r\n$7\r\nunwatch\r\n$5\r\nwatch\r\n-ERR Unknown category 'foo'\r\n",
    );
    node.assert_replies(
        b"ACL GETUSER default\r\nACL DRYRUN default GET k\r\nACL DRYRUN bob GET k\r\nACL DRYRUN default FOO\r\n",
        "*12\r\n$5\r\nflags\r\n*2\r\n$2\r\non\r\n$6\r\nnopass\r\n$9\r\npasswords\r\n*0\r\n$8\r\ncommands\r\n$5\r\n+@all\r\n\
         $4\r\nkeys\r\n$2\r\n~*\r\n$8\r\nchannels\r\n$2\r\n&*\r\n$9\r\nselectors\r\n*0\r\n+OK\r\n-ERR User 'bob' not found\r\n\
         -ERR Command 'FOO' not found\r\n",
    );

    let node = serve(Some("secret"), 10);
    let list = node.collect_replies(b"AUTH secret\r\nACL LIST\r\n");
    assert!(list.ends_with("user default on ~* &* +@all\r\n"), "{list}");
}

#[test]
fn move_and_swapdb_reject_other_databases() {
    let node = serve(None, 10);
    node.assert_replies(
        b"SET k v\r\nMOVE k 0\r\nMOVE k 1\r\nMOVE k a\r\nSWAPDB 0 0\r\nSWAPDB 0 1\r\nSWAPDB a 0\r\nSWAPDB 0 a\r\nGET k\r\n",
        "+OK\r\n-ERR source and destination objects are the same\r\n-ERR DB index is out of range\r\n\
         -ERR value is not an integer or out of range\r\n+OK\r\n-ERR DB index is out of range\r\n\
         -ERR invalid first DB index\r\n-ERR invalid second DB index\r\n$1\r\nv\r\n",
    );
}

#[test]
fn keyless_subcommands_are_handled_locally() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    node.assert_replies(
        b"OBJECT FOO k\r\nOBJECT ENCODING\r\nMEMORY USAGE\r\nMEMORY PURGE\r\nMULTI\r\nMEMORY PURGE\r\nMEMORY USAGE k\r\nEXEC\r\n",
        "-ERR unknown subcommand 'FOO'. Try OBJECT HELP.\r\n\
         -ERR wrong number of arguments for 'object|encoding' command\r\n\
         -ERR wrong number of arguments for 'memory|usage' command\r\n+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n$-1\r\n",
    );
    let help = node.collect_replies(b"OBJECT HELP\r\nMEMORY DOCTOR\r\nLASTSAVE\r\nSAVE\r\n");
    assert!(help.contains("\r\n+ENCODING <key>\r\n") && help.ends_with("\r\n+OK\r\n"), "{help}");
    node.assert_replies(
        b"COMMAND LIST FILTERBY PATTERN object*g\r\nCOMMAND INFO object|encoding foo\r\n",
        "*1\r\n$15\r\nobject|encoding\r\n*2\r\n*6\r\n$15\r\nobject|encoding\r\n:3\r\n",
    );
}

#[test]
fn script_writes_respect_maxmemory() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    node.assert_replies(
        b"SET lock me\r\nCONFIG SET maxmemory 1\r\nEVAL \"return redis.call('SET', 'k', 1)\" 0\r\n",
        "+OK\r\n+OK\r\n-OOM command not allowed when used memory > 'maxmemory'. script: ",
    );
    // A script can still release a lock, because `DEL` needs no memory.
    node.assert_replies(
        b"EVAL \"return redis.call('DEL', 'lock')\" 0\r\nEXISTS k lock\r\n",
        ":1\r\n:0\r\n",
    );
    node.assert_replies(b"EVAL \"return redis.call('SET', 'k', 1)\" 0\r\n", "+OK\r\n");
}

#[test]
fn volatile_lru_evicts_only_expiring_keys() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    node.assert_replies(
        b"CONFIG SET maxmemory 100kb maxmemory-policy volatile-lru\r\nCONFIG GET maxmemory-policy\r\n\
          CONFIG SET maxmemory-policy foo\r\n",
        "+OK\r\n*2\r\n$16\r\nmaxmemory-policy\r\n$12\r\nvolatile-lru\r\n\
         -ERR CONFIG SET failed (possibly related to argument 'maxmemory-policy') - argument(s) must be one of the following: ",
    );

    let mut client = node.connect();
    let value = "x".repeat(1_000);
    assert_eq!(node.query(&mut client, &format!("SET stays {value}")), "+OK\r\n");
    for key in 0..200 {
        assert_eq!(node.query(&mut client, &format!("SET {key} {value} EX 100")), "+OK\r\n");
    }
    assert_eq!(node.query(&mut client, "EXISTS stays 199"), ":2\r\n");
    let len = node.query(&mut client, "DBSIZE");
    let len: usize = len[1..].trim_end().parse().unwrap();
    assert!((10..100).contains(&len), "{len} keys");

    // Without keys to evict, writes are rejected.
    let mut refused = false;
    for key in 0..200 {
        refused |= node.query(&mut client, &format!("SET keep:{key} {value}")).starts_with("-OOM");
    }
    assert!(refused);
}

#[test]
fn probes_respond_during_long_step() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let listener = super::listen();
    let address = listener.local_addr().unwrap();
    node.server.observe(listener).unwrap();
    super::eventually("metrics", || super::get(address, "/metrics").contains("concord_keys 0"));

    // The node's thread is blocked until `end` is dropped.
    let (end, ended) = std::sync::mpsc::channel::<()>();
    let _ = node.server.runtime().inspect_within(std::time::Duration::ZERO, move |_| ended.recv());

    let mut observer = node.connect();
    std::io::Write::write_all(&mut observer, b"PING\r\nINFO cluster\r\n").unwrap();
    super::cluster::read(&mut observer, "+PONG\r\n");
    node.assert_replies(b"PING\r\n", "+PONG\r\n");
    assert!(super::get(address, "/health").starts_with("HTTP/1.1 200"));
    assert!(super::get(address, "/metrics").contains("concord_keys 0"));

    drop(end);
    super::cluster::read(&mut observer, "$30\r\n# Cluster");
}
