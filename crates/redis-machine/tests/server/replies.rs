//! Replies that the server gives itself, as redis-server 7.0.15 gives them.

use std::io::Write;

use super::cluster::read;
use super::serve;

#[test]
fn no_module_is_listed() {
    let served = serve(None, 10);
    served.talk(
        b"MODULE LIST\r\nMODULE LIST x\r\nMODULE LOAD x\r\n",
        "*0\r\n-ERR wrong number of arguments for 'module|list' command\r\n\
         -ERR this server does not support modules\r\n",
    );
}

#[test]
fn subscriptions_are_confirmed_although_replies_are_off() {
    let served = serve(None, 10);
    served.wait_for_rules();
    let replies = served.gather(
        b"HELLO 3\r\nCLIENT REPLY OFF\r\nSUBSCRIBE c\r\nPING\r\nMULTI\r\nPSUBSCRIBE p\r\nEXEC\r\nCLIENT REPLY ON\r\n\
          CLIENT REPLY SKIP\r\nUNSUBSCRIBE\r\n",
    );
    let expected = "*0\r\n>3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n>3\r\n$10\r\npsubscribe\r\n$1\r\np\r\n:2\r\n\
                    +OK\r\n>3\r\n$11\r\nunsubscribe\r\n$1\r\nc\r\n:1\r\n";
    assert!(replies.ends_with(expected), "{replies}");
}

#[test]
fn a_write_pause_lets_read_only_scripts_and_malformed_commands_pass() {
    let served = serve(None, 20);
    served.wait_for_rules();
    let script = r##""#!lua flags=no-writes\nreturn 1""##;
    let library = r##""#!lua name=l\nredis.register_function{function_name='r',callback=function() return 1 end,flags={'no-writes'}}
                     redis.register_function('w',function() return 1 end)""##.replace('\n', "");
    let mut own = served.connect();
    let sha1 = served.ask(&mut own, &format!("SCRIPT LOAD {script}"));
    assert_eq!(served.ask(&mut own, &format!("FUNCTION LOAD {library}")), "l");
    let mut writer = served.connect();
    writer.write_all(b"MULTI\r\nINCR n\r\n").unwrap();
    read(&mut writer, "+OK\r\n+QUEUED\r\n");
    assert_eq!(served.ask(&mut own, "CLIENT PAUSE 600000 WRITE"), "+OK\r\n");
    let reads = format!(
        "EVAL_RO \"return 1\" 0\r\nEVAL {script} 0\r\nEVALSHA {sha1} 0\r\nFCALL r 0\r\nSET k\r\n\
         MULTI\r\nEVAL {script} 0\r\nEXEC\r\n"
    );
    served.talk(
        reads.as_bytes(),
        ":1\r\n:1\r\n:1\r\n:1\r\n-ERR wrong number of arguments for 'set' command\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n",
    );
    writer.write_all(b"EXEC\r\n").unwrap();
    let writes = ["EVAL \"return 0\" 0", "FCALL w 0", "PFCOUNT h", "PUBLISH c x"].map(|command| {
        let mut client = served.connect();
        client.write_all(format!("{command}\r\n").as_bytes()).unwrap();
        client
    });
    served.wait_for("blocked_clients:5\r\n");
    assert_eq!(served.ask(&mut own, "CLIENT UNPAUSE"), "+OK\r\n");
    read(&mut writer, "*1\r\n:1\r\n");
    writes.into_iter().for_each(|mut client| read(&mut client, ":"));
}

#[test]
fn publish_in_a_transaction_counts_the_subscribers_at_exec() {
    let served = serve(None, 10);
    served.wait_for_rules();
    let (mut publisher, mut subscriber) = (served.connect(), served.connect());
    publisher.write_all(b"MULTI\r\nPING\r\nPUBLISH c x\r\n").unwrap();
    read(&mut publisher, "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
    subscriber.write_all(b"SUBSCRIBE c\r\n").unwrap();
    read(&mut subscriber, "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n");
    publisher.write_all(b"EXEC\r\n").unwrap();
    read(&mut publisher, "*2\r\n+PONG\r\n:1\r\n");
}
