//! Pipelines and commands that are long.

use std::io::{Read, Write};
use std::net::Shutdown;

use testkit::resp::encode;

use super::{WAIT_MAX, serve};

const TOO_LARGE: &str = "-ERR the command or transaction is too large for one log entry, and it was \
    not executed. A command has at most 8454144 bytes, and a value 8388608\r\n";

fn request(arguments: &[&str]) -> Vec<u8> {
    let mut request = Vec::new();
    encode(arguments, &mut request);
    request
}

// redis-py, go-redis and Jedis do this.
#[test]
fn client_may_write_whole_pipeline_before_reading() {
    let node = serve(None, 10);
    let value = "x".repeat(100_000);
    let mut client = node.connect();
    client.set_write_timeout(Some(WAIT_MAX)).unwrap();
    client.write_all(&request(&["ECHO", &value]).repeat(1_000)).unwrap();
    client.write_all(b"INCR n\r\n").unwrap();
    client.shutdown(Shutdown::Write).unwrap();

    let mut replies = String::new();
    client.read_to_string(&mut replies).unwrap();
    assert!(replies == format!("$100000\r\n{value}\r\n").repeat(1_000) + ":1\r\n");
}

#[test]
fn oversized_command_fails_and_keeps_its_connection() {
    let node = serve(None, 10);
    let half = "x".repeat(6 << 20);
    let long = "x".repeat((8 << 20) + 1);
    for large in [request(&["MSET", "a", &half, "b", &half]), request(&["SET", "a", &long, "NX"])] {
        let pipeline = [b"SET n 1\r\n", &large[..], b"MULTI\r\nINCR n\r\n", &large, b"EXEC\r\n"];
        assert_eq!(
            node.collect_replies(&[&pipeline.concat()[..], b"INCR n\r\nEXISTS a\r\n"].concat()),
            format!(
                "+OK\r\n{TOO_LARGE}+OK\r\n+QUEUED\r\n{TOO_LARGE}\
                 -EXECABORT Transaction discarded because of previous errors.\r\n:2\r\n:0\r\n"
            )
        );
    }
}

#[test]
fn command_of_the_documented_size_succeeds() {
    let node = serve(None, 10);
    let value = "x".repeat(8 << 20);
    let set = |key_len| request(&["SET", &"k".repeat(key_len), &value]);
    assert_eq!(set(65_501).len(), 8_454_144);
    assert_eq!(node.collect_replies(&set(65_501)), "+OK\r\n");
    assert_eq!(node.collect_replies(&set(65_502)), TOO_LARGE);
}
