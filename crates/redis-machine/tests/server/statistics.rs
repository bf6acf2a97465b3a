//! `INFO stats`, `/metrics` and `MONITOR`.

use std::sync::{Arc, Mutex};

use redis_machine::{Member, NodeConfig, Server, ServerConfig};
use transport::NodeId;

use super::{TestServer, eventually, get, listen, serve};

/// Exhausts any budget at once.
const TOO_LONG: &str = "EVAL \"return string.rep('x', 1e12)\" 0\r\n";

fn assert_lines(text: &str, lines: &[&str]) {
    for line in lines {
        assert!(text.lines().any(|it| it.starts_with(line)), "{line} in {text}");
    }
}

#[test]
fn resetstat_resets_info_but_not_metrics() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    node.collect_replies(b"SET e 1 PX 1\r\n");
    node.wait_for("expired_keys:1\r\n");
    node.collect_replies(format!("SET k 1\r\nGET k\r\nMGET a b\r\n{TOO_LONG}").as_bytes());
    let counted = ["keyspace_hits:1", "keyspace_misses:2", "evicted_keys:0", "rejected_scripts:1"];
    assert_lines(&node.info("stats"), &counted);

    node.collect_replies(format!("CONFIG RESETSTAT\r\nMULTI\r\n{TOO_LONG}EXEC\r\n").as_bytes());
    let counted = ["keyspace_hits:0", "expired_keys:0", "rejected_transactions:1"];
    assert_lines(&node.info("stats"), &counted);

    let listener = listen();
    let address = listener.local_addr().unwrap();
    node.server.observe(listener).unwrap();
    eventually("metrics", || get(address, "/metrics").starts_with("HTTP/1.1 200"));
    let page = get(address, "/metrics");
    assert_lines(
        &page,
        &["concord_keyspace_misses_total 2", "concord_rejected_transactions_total 1"],
    );
}

#[test]
fn script_calls_appear_in_monitor_and_stats() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let mut monitor = node.connect();
    assert_eq!(node.query(&mut monitor, "MONITOR"), "+OK\r\n");

    node.collect_replies(b"EVAL \"redis.call('SET','k','v') redis.pcall('INCR','k')\" 0\r\n");
    assert!(node.query(&mut monitor, "").contains("] \"EVAL\" "));
    let mut lines = std::iter::repeat_with(|| node.query(&mut monitor, ""))
        .filter(|line| !line.contains("QUIT"));
    for expected in ["\"SET\" \"k\" \"v\"", "\"INCR\" \"k\""] {
        let line = lines.next().unwrap();
        assert!(line.ends_with(&format!(" [0 lua] {expected}\r\n")), "{line}");
    }

    let failed = "cmdstat_incr:calls=1,usec=0,usec_per_call=0.00,rejected_calls=0,failed_calls=1";
    assert_lines(&node.info("commandstats"), &["cmdstat_set:calls=1,", failed]);
    node.collect_replies(b"CONFIG RESETSTAT\r\n");
    assert!(!node.info("commandstats").contains("cmdstat_set"));
}

// The warning is logged at most once a minute, and not again when the log is replayed.
#[test]
fn rejected_script_warning_is_rate_limited() {
    let mut dir = tempfile::tempdir().unwrap();
    for _ in 0..2 {
        let (id, links, listener) = (NodeId(1), listen(), listen());
        let (peer_address, client_address) =
            (links.local_addr().unwrap(), listener.local_addr().unwrap());
        let log = Arc::new(Mutex::new(Vec::new()));
        let lines = Arc::clone(&log);
        let runtime = runtime::Config::new("test", id, dir.path(), links)
            .segment_bytes(1 << 20)
            .on_notice(move |notice| lines.lock().unwrap().push(notice.to_string()));
        let server = Server::start(ServerConfig {
            runtime,
            node: NodeConfig::new(raft_core::Config::new(id, [id]).unwrap()),
            members: vec![Member { id, peer_address, client_address }],
            listener,
            password: None,
            clients_max: 10,
        });
        let node = TestServer { server: server.unwrap(), _dir: dir };
        node.wait_for_upgrade();

        node.assert_replies(b"SET k 1\r\n", "+OK\r\n");
        assert_lines(&node.info("stats"), &["rejected_scripts:0"]);

        (0..3).for_each(|_| node.assert_replies(TOO_LONG.as_bytes(), "-ERR"));
        let warnings =
            || log.lock().unwrap().iter().filter(|it| it.contains("script-max-steps")).count();
        eventually("a warning", || warnings() > 0);

        node.server.stop().unwrap();
        assert_eq!(warnings(), 1);
        dir = node._dir;
    }
}
