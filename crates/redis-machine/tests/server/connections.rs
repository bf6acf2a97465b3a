//! Connection commands. Expected replies are from redis-server 7.0.15.

use std::io::{Read, Write};

use super::serve;

#[test]
fn failed_select_blocks_keyspace_commands() {
    let node = serve(None, 10);
    // `redis-cli -n 1 flushdb` sends `FLUSHDB` even though `SELECT` fails.
    node.assert_replies(
        b"SET keep 1\r\nSELECT 1\r\nFLUSHDB\r\nGET keep\r\nPING\r\nSELECT 0\r\nGET keep\r\n",
        "+OK\r\n-ERR DB index is out of range\r\n\
         -ERR there is one database, and the last SELECT asked for another: this command was not executed. SELECT 0 comes first\r\n\
         -ERR there is one database, and the last SELECT asked for another: this command was not executed. SELECT 0 comes first\r\n\
         +PONG\r\n+OK\r\n$1\r\n1\r\n",
    );
    node.assert_replies(
        b"MULTI\r\nSELECT 1\r\nFLUSHDB\r\nEXEC\r\nGET keep\r\nSELECT abc\r\nRESET\r\nGET keep\r\n",
        "+OK\r\n-ERR DB index is out of range\r\n+QUEUED\r\n\
         -EXECABORT Transaction discarded because of previous errors.\r\n$1\r\n1\r\n\
         -ERR value is not an integer or out of range\r\n+RESET\r\n$1\r\n1\r\n",
    );
}

#[test]
fn exec_keeps_connection_replies_in_order() {
    let node = serve(None, 10);
    node.assert_replies(
        b"MULTI\r\nPING\r\nINCR n\r\nECHO x\r\nSELECT 0\r\nINCR n\r\nCLIENT GETNAME\r\nUNWATCH\r\nEXEC\r\n",
        "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n\
         *7\r\n+PONG\r\n:1\r\n$1\r\nx\r\n+OK\r\n:2\r\n$-1\r\n+OK\r\n",
    );
    node.assert_replies(b"MULTI\r\nPING a\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n$1\r\na\r\n");

    // If a watched key has changed, connection commands are not executed either.
    node.assert_replies(
        b"WATCH n\r\nINCR n\r\nMULTI\r\nPING\r\nEXEC\r\nPING\r\n",
        "+OK\r\n:3\r\n+OK\r\n+QUEUED\r\n*-1\r\n+PONG\r\n",
    );
    node.assert_replies(
        b"MULTI\r\nPING a b\r\nEXEC\r\n",
        "+OK\r\n-ERR wrong number of arguments for 'ping' command\r\n\
         -EXECABORT Transaction discarded because of previous errors.\r\n",
    );
}

#[test]
fn inline_commands_support_quotes() {
    let node = serve(None, 10);
    node.assert_replies(
        b"SET a \"b c\"\r\nGET a\r\nSET a '\\x41'\nGET a\nSET a \"b\"c\r\n",
        "+OK\r\n$3\r\nb c\r\n+OK\r\n$4\r\n\\x41\r\n-ERR Protocol error: unbalanced quotes in request\r\n",
    );
}

#[test]
fn auth_accepts_only_default_user() {
    let wrong = "-WRONGPASS invalid username-password pair or user is disabled.\r\n";
    let node = serve(Some("secret"), 10);
    node.assert_replies(
        b"AUTH bob secret\r\nHELLO 2 AUTH bob secret\r\nGET k\r\nAUTH default secret\r\nGET k\r\n",
        &format!("{wrong}{wrong}-NOAUTH Authentication required.\r\n+OK\r\n$-1\r\n"),
    );
    let node = serve(None, 10);
    node.assert_replies(b"AUTH default x\r\nAUTH bob x\r\n", &format!("+OK\r\n{wrong}"));
}

#[test]
fn config_get_matches_patterns() {
    let node = serve(None, 10);
    node.assert_replies(
        b"CONFIG GET max*s DATABASES\r\nCONFIG GET nothing\r\nCONFIG SET databases 1\r\nCONFIG SET databases 5\r\n\
          CONFIG SET notify-keyspace-events Ex\r\nCONFIG SET foo bar\r\n",
        "*4\r\n$9\r\ndatabases\r\n$1\r\n1\r\n$10\r\nmaxclients\r\n$2\r\n10\r\n*0\r\n+OK\r\n\
         -ERR CONFIG SET failed (possibly related to argument 'databases') - can't set immutable config\r\n+OK\r\n\
         -ERR Unknown option or number of arguments for CONFIG SET - 'foo'\r\n",
    );
}

#[test]
fn info_reports_standard_fields() {
    let node = serve(None, 10);
    node.assert_replies(b"SET t 1 EX 100\r\nSET u 1\r\n", "+OK\r\n+OK\r\n");
    let text = node.info("");
    assert!(text.ends_with("\r\n") && !text.ends_with("\r\n\r\n"), "{text:?}");
    let section = node.info("keyspace");
    assert_eq!(section, "# Keyspace\r\ndb0:keys=2,expires=1,avg_ttl=0\r\n");

    node.assert_replies(
        b"GET\r\nLPUSH u 1\r\n",
        "-ERR wrong number of arguments for 'get' command\r\n-WRONGTYPE",
    );
    let stats = node.info("COMMANDSTATS");
    for line in [
        "set:calls=2,",
        "get:calls=0,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=0\r\n",
    ] {
        assert!(stats.contains(&format!("cmdstat_{line}")), "{stats}");
    }
    assert!(
        stats.ends_with("\r\n") && stats.contains("rejected_calls=0,failed_calls=1\r\n"),
        "{stats}"
    );
    assert!(!text.contains("cmdstat") && node.info("all").contains("cmdstat_lpush:calls=1,"));

    for field in [
        "used_memory",
        "blocked_clients",
        "total_connections_received",
        "instantaneous_ops_per_sec",
        "uptime_in_seconds",
        #[cfg(target_os = "linux")]
        "used_cpu_user",
    ] {
        let value = text.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
        let value: f64 = value.unwrap_or_else(|| panic!("{field} in {text}")).parse().unwrap();
        assert!((0.0..1e12).contains(&value), "{field}: {value}");
    }
}

#[test]
fn client_kill_closes_listed_connection() {
    let node = serve(None, 10);
    let mut other = node.connect();
    other.write_all(b"CLIENT SETNAME worker\r\n").unwrap();
    other.read_exact(&mut [0; 5]).unwrap();

    let mut admin = node.connect();
    let list = node.query(&mut admin, "CLIENT LIST");
    let line = list.lines().find(|line| line.contains(" name=worker ")).expect(&list);
    assert!(line.contains(" flags=N ") && line.contains(" cmd=client "), "{line}");
    assert!(list.lines().any(|line| line.contains(" cmd=client|list ")), "{list}");

    let id = line.split([' ', '=']).nth(1).unwrap();
    assert_eq!(node.query(&mut admin, &format!("CLIENT KILL ID {id}")), ":1\r\n");
    assert_eq!(other.read(&mut [0; 1]).unwrap_or(0), 0, "connection should be closed");
    assert_eq!(node.query(&mut admin, &format!("CLIENT LIST ID {id}")), "");
    assert_eq!(node.query(&mut admin, "CLIENT KILL 1.2.3.4:5"), "-ERR No such client\r\n");

    let refused = "-ERR Client names cannot contain spaces, newlines or special characters.\r\n";
    assert_eq!(node.query(&mut admin, "CLIENT SETNAME \"a user=bob\""), refused);
}

#[test]
fn client_reply_suppresses_replies() {
    let node = serve(None, 10);
    node.assert_replies(
        b"CLIENT REPLY SKIP\r\nSET a 1\r\nGET a\r\nCLIENT REPLY OFF\r\nINCR a\r\nPING\r\nCLIENT LIST\r\nMULTI\r\nINCR a\r\n\
          EXEC\r\nCLIENT REPLY ON\r\nGET a\r\n",
        "$1\r\n1\r\n+OK\r\n$1\r\n3\r\n",
    );
}

#[test]
fn write_pause_allows_reads() {
    let node = serve(None, 10);
    let mut admin = node.connect();
    assert_eq!(node.query(&mut admin, "CLIENT PAUSE 60000 WRITE"), "+OK\r\n");

    let mut writer = node.connect();
    writer.write_all(b"GET k\r\nSET k 1\r\nGET k\r\n").unwrap();
    let mut reply = [0; 5];
    writer.read_exact(&mut reply).unwrap();
    assert_eq!(&reply, b"$-1\r\n");
    node.wait_for("blocked_clients:1");

    assert_eq!(node.query(&mut admin, "CLIENT UNPAUSE"), "+OK\r\n");
    let mut reply = [0; 12];
    writer.read_exact(&mut reply).unwrap();
    assert_eq!(&reply, b"+OK\r\n$1\r\n1\r\n");

    // A pause also ends at its timeout.
    assert_eq!(node.query(&mut admin, "CLIENT PAUSE 50"), "+OK\r\n");
    assert_eq!(node.query(&mut admin, "PING"), "+PONG\r\n");
}

#[test]
fn sentinel_returns_leader_address() {
    let node = serve(None, 10);
    let port = node.server.address().port().to_string();
    let address = format!("*2\r\n$9\r\n127.0.0.1\r\n${}\r\n{port}\r\n", port.len());
    node.assert_replies(b"SENTINEL GET-MASTER-ADDR-BY-NAME any\r\n", &address);
    node.assert_replies(b"sentinel sentinels any\r\nSENTINEL replicas any\r\n", "*0\r\n*0\r\n");
    node.assert_replies(
        b"SENTINEL MASTERS\r\n",
        "*1\r\n*36\r\n$4\r\nname\r\n$8\r\nmymaster\r\n$2\r\nip\r\n",
    );
}

#[test]
fn monitor_shows_commands_and_redacts_passwords() {
    let node = serve(None, 10);
    let mut monitor = node.connect();
    assert_eq!(node.query(&mut monitor, "MONITOR"), "+OK\r\n");
    node.assert_replies(b"SET k \"a b\"\r\nAUTH default secret\r\n", "+OK\r\n+OK\r\n");
    for expected in ["\"SET\" \"k\" \"a b\"", "\"AUTH\" \"(redacted)\" \"(redacted)\""] {
        let line = node.query(&mut monitor, "");
        assert!(line.starts_with('+') && line.ends_with(&format!("] {expected}\r\n")), "{line}");
    }
}

#[test]
fn command_reports_keys_and_names() {
    let node = serve(None, 10);
    node.assert_replies(
        b"COMMAND GETKEYS MSET a 1 b 2\r\nCOMMAND GETKEYS LMPOP 2 a b LEFT\r\nCOMMAND GETKEYS PING x\r\n\
          COMMAND LIST FILTERBY PATTERN get*e\r\nCOMMAND FOO\r\n",
        "*2\r\n$1\r\na\r\n$1\r\nb\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n-ERR The command has no key arguments\r\n\
         *1\r\n$8\r\ngetrange\r\n-ERR unknown subcommand 'FOO'. Try COMMAND HELP.\r\n",
    );
}
