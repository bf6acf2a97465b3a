//! Replicated settings, and pipelines and transactions that exceed resource limits.

use std::io::Write;

use super::cluster::serve_three;
use super::serve;

const ENDLESS: &str = "EVAL \"return string.rep('x', 1e12)\" 0\r\n";
const OOM: &str = "-OOM command not allowed when used memory > 'maxmemory'.\r\n";

#[test]
fn config_set_applies_to_all_nodes() {
    let nodes = serve_three();
    for (node, limit) in nodes.iter().zip(["1", "2", "3"]) {
        let set = format!("CONFIG SET maxmemory 0\r\nSET k v\r\nCONFIG SET maxmemory {limit}\r\n");
        assert_eq!(node.collect_replies(set.as_bytes()), "+OK\r\n".repeat(3));
        for other in &nodes {
            assert_eq!(
                other.collect_replies(b"CONFIG GET maxmemory\r\nSET k w\r\nDBSIZE\r\n"),
                format!("*2\r\n$9\r\nmaxmemory\r\n$1\r\n{limit}\r\n{OOM}:1\r\n")
            );
            other.wait_for(&format!("maxmemory:{limit}\r\n"));
        }
    }
}

#[test]
fn config_set_rolls_back_with_transaction() {
    let node = serve(None, 10);
    let set = "MULTI\r\nCONFIG SET script-max-steps 5000 slowlog-max-len 7\r\n";
    let get = "CONFIG GET script-max-steps slowlog-max-len\r\n";
    let replies = node.collect_replies(format!("{set}{ENDLESS}EXEC\r\n{get}").as_bytes());
    assert!(replies.contains("-EXECABORT"), "{replies}");
    assert!(replies.contains("\r\n50000000\r\n") && replies.ends_with("\r\n128\r\n"), "{replies}");
    assert_eq!(
        node.collect_replies(format!("{set}PING\r\n{get}EXEC\r\n").as_bytes()),
        "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n+OK\r\n+PONG\r\n\
         *4\r\n$16\r\nscript-max-steps\r\n$4\r\n5000\r\n$15\r\nslowlog-max-len\r\n$1\r\n7\r\n"
    );
}

#[test]
fn clients_cannot_send_internal_calls() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    for call in ["SETTINGS maxmemory 1", "LIMIT 1 noeviction", "CANDIDATES 9 0 k", "PIECE 1 x"] {
        let replies = node.collect_replies(format!("{call}\r\nMULTI\r\n{call}\r\n").as_bytes());
        assert_eq!(replies.matches("-ERR unknown command").count(), 2, "{replies}");
    }
}

#[test]
fn long_pipeline_spans_several_entries() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let counted = format!("{ENDLESS}{ENDLESS}EVAL \"return redis.call('incr', 'n')\" 0\r\n");
    let pipeline = counted.repeat(3) + "PUBLISH channel text\r\nINCR n\r\nPING\r\nGET n\r\n";
    let replies = node.collect_replies(pipeline.as_bytes());
    let replies: Vec<&str> =
        replies.lines().filter(|line| !line.starts_with("-ERR script")).collect();
    assert_eq!(replies, [":1", ":2", ":3", ":0", ":4", "+PONG", "$1", "4"]);
}

// The server drains the socket of a blocked client. If one write then ends the backpressure of the
// reply, no socket event prompts it to execute the next command.
#[test]
fn pipeline_resumes_after_backpressure() {
    let node = serve(None, 100);
    node.wait_for_upgrade();
    let element = format!("${}\r\n{}\r\n", 1 << 20, "x".repeat(1 << 20));
    let push = format!("*3\r\n$5\r\nLPUSH\r\n$1\r\nk\r\n{element}");

    let mut client = node.connect();
    // The socket's buffer may need several rounds to grow that large.
    for _ in 0..10 {
        client.write_all(b"BLPOP k 0\r\nPING\r\n").unwrap();
        node.wait_for("blocked_clients:1\r\n");
        node.assert_replies(push.as_bytes(), ":1\r\n");
        super::cluster::read(&mut client, &format!("*2\r\n$1\r\nk\r\n{element}"));
        super::cluster::read(&mut client, "+PONG\r\n");
    }
}

#[test]
fn aborted_transaction_publishes_nothing() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let mut listener = node.connect();
    let confirmation = node.query(&mut listener, "PSUBSCRIBE *");
    assert_eq!(confirmation, "*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n");
    let request =
        format!("MULTI\r\nSET k v\r\nPUBLISH c early\r\n{ENDLESS}EXEC\r\nPUBLISH c late\r\n");
    node.collect_replies(request.as_bytes());
    let late = "*4\r\n$8\r\npmessage\r\n$1\r\n*\r\n$1\r\nc\r\n$4\r\nlate\r\n";
    super::cluster::read(&mut listener, late);
}

// The limits on nested calls and on syntax levels add up.
#[test]
fn deepest_script_fits_the_stack() {
    let script = "local n = 0 local t = setmetatable({}, {__concat = function(a, b) \
        n = n + 1 if n < 195 then return a .. b end \
        loadstring('return ' .. ('f{'):rep(197) .. ('}'):rep(197)) return n end}) return t .. t";
    let request = format!("EVAL \"{script}\" 0\r\n");
    assert_eq!(serve(None, 10).collect_replies(request.as_bytes()), ":195\r\n");
}
