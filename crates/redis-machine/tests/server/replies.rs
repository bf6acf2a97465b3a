//! Replies that the server generates locally. Expected values are from redis-server 7.0.15.

use std::io::Write;

use super::cluster::read;
use super::serve;

#[test]
fn module_list_is_empty() {
    let node = serve(None, 10);
    node.assert_replies(
        b"MODULE LIST\r\nMODULE LIST x\r\nMODULE LOAD x\r\n",
        "*0\r\n-ERR wrong number of arguments for 'module|list' command\r\n\
         -ERR this server does not support modules\r\n",
    );
}

#[test]
fn subscribe_confirms_with_replies_off() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let replies = node.collect_replies(
        b"HELLO 3\r\nCLIENT REPLY OFF\r\nSUBSCRIBE c\r\nPING\r\nMULTI\r\nPSUBSCRIBE p\r\nEXEC\r\nCLIENT REPLY ON\r\n\
          CLIENT REPLY SKIP\r\nUNSUBSCRIBE\r\n",
    );
    let expected = "*0\r\n>3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n>3\r\n$10\r\npsubscribe\r\n$1\r\np\r\n:2\r\n\
                    +OK\r\n>3\r\n$11\r\nunsubscribe\r\n$1\r\nc\r\n:1\r\n";
    assert!(replies.ends_with(expected), "{replies}");
}

#[test]
fn write_pause_allows_read_only_scripts() {
    let node = serve(None, 20);
    node.wait_for_upgrade();
    let script = r##""#!lua flags=no-writes\nreturn 1""##;
    let library = r##""#!lua name=l\nredis.register_function{function_name='r',callback=function() return 1 end,flags={'no-writes'}}
                     redis.register_function('w',function() return 1 end)""##.replace('\n', "");
    let mut admin = node.connect();
    let sha1 = node.query(&mut admin, &format!("SCRIPT LOAD {script}"));
    assert_eq!(node.query(&mut admin, &format!("FUNCTION LOAD {library}")), "l");

    let mut writer = node.connect();
    writer.write_all(b"MULTI\r\nINCR n\r\n").unwrap();
    read(&mut writer, "+OK\r\n+QUEUED\r\n");
    assert_eq!(node.query(&mut admin, "CLIENT PAUSE 600000 WRITE"), "+OK\r\n");

    // Read-only scripts and malformed commands are not paused.
    let reads = format!(
        "EVAL_RO \"return 1\" 0\r\nEVAL {script} 0\r\nEVALSHA {sha1} 0\r\nFCALL r 0\r\nSET k\r\n\
         MULTI\r\nEVAL {script} 0\r\nEXEC\r\n"
    );
    node.assert_replies(
        reads.as_bytes(),
        ":1\r\n:1\r\n:1\r\n:1\r\n-ERR wrong number of arguments for 'set' command\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n",
    );

    // Commands that may write are paused.
    writer.write_all(b"EXEC\r\n").unwrap();
    let writes = ["EVAL \"return 0\" 0", "FCALL w 0", "PFCOUNT h", "PUBLISH c x"].map(|command| {
        let mut client = node.connect();
        client.write_all(format!("{command}\r\n").as_bytes()).unwrap();
        client
    });
    node.wait_for("blocked_clients:5\r\n");

    assert_eq!(node.query(&mut admin, "CLIENT UNPAUSE"), "+OK\r\n");
    read(&mut writer, "*1\r\n:1\r\n");
    writes.into_iter().for_each(|mut client| read(&mut client, ":"));
}

#[test]
fn queued_publish_counts_subscribers_at_exec() {
    let node = serve(None, 10);
    node.wait_for_upgrade();
    let (mut publisher, mut subscriber) = (node.connect(), node.connect());
    publisher.write_all(b"MULTI\r\nPING\r\nPUBLISH c x\r\n").unwrap();
    read(&mut publisher, "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
    subscriber.write_all(b"SUBSCRIBE c\r\n").unwrap();
    read(&mut subscriber, "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n");
    publisher.write_all(b"EXEC\r\n").unwrap();
    read(&mut publisher, "*2\r\n+PONG\r\n:1\r\n");
}
