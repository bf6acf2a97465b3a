//! The table of subcommands, with their syntax and arity.

use super::arguments::wrong_number;
use crate::Replies;

/// The syntax of a subcommand, as `HELP` shows it, and its arity, encoded as in the command table.
type Subcommand = (&'static str, i8);

const ALL: &[(&str, &[Subcommand])] = &[
    (
        "ACL",
        &[
            ("CAT [<category>]", -2),
            ("DELUSER <username> [<username> ...]", -3),
            ("DRYRUN <username> <command> [<arg> ...]", -4),
            ("GENPASS [<bits>]", -2),
            ("GETUSER <username>", 3),
            ("LIST", 2),
            ("LOAD", 2),
            ("LOG [<count> | RESET]", -2),
            ("SAVE", 2),
            ("SETUSER <username> <attribute> [<attribute> ...]", -3),
            ("USERS", 2),
            ("WHOAMI", 2),
        ],
    ),
    (
        "CLIENT",
        &[
            ("CACHING (YES|NO)", 3),
            ("GETNAME", 2),
            ("GETREDIR", 2),
            ("ID", 2),
            ("INFO", 2),
            ("KILL <option> ...", -3),
            ("LIST [options ...]", -2),
            ("NO-EVICT (ON|OFF)", 3),
            ("PAUSE <timeout> [WRITE|ALL]", -3),
            ("REPLY (ON|OFF|SKIP)", 3),
            ("SETINFO <option> <value>", 4),
            ("SETNAME <name>", 3),
            ("TRACKING (ON|OFF) [options ...]", -3),
            ("TRACKINGINFO", 2),
            ("UNBLOCK <clientid> [TIMEOUT|ERROR]", -3),
            ("UNPAUSE", 2),
        ],
    ),
    ("CLUSTER", &[("INFO", 2), ("KEYSLOT <key>", 3), ("MYID", 2), ("NODES", 2), ("SLOTS", 2)]),
    (
        "COMMAND",
        &[
            ("COUNT", 2),
            ("DOCS [<command-name> ...]", -2),
            ("GETKEYS <full-command>", -4),
            ("INFO [<command-name> ...]", -2),
            ("LIST [FILTERBY (MODULE <module-name>|ACLCAT <category>|PATTERN <pattern>)]", -2),
        ],
    ),
    (
        "CONFIG",
        &[("GET <pattern>", -3), ("RESETSTAT", 2), ("REWRITE", 2), ("SET <directive> <value>", -4)],
    ),
    (
        "FUNCTION",
        &[
            ("DELETE <library-name>", 3),
            ("DUMP", 2),
            ("FLUSH [ASYNC|SYNC]", -2),
            ("KILL", 2),
            ("LIST [LIBRARYNAME <pattern>] [WITHCODE]", -2),
            ("LOAD [REPLACE] <function-code>", -3),
            ("RESTORE <payload> [FLUSH|APPEND|REPLACE]", -3),
            ("STATS", 2),
        ],
    ),
    (
        "LATENCY",
        &[
            ("DOCTOR", 2),
            ("GRAPH <event>", 3),
            ("HISTOGRAM [<command> ...]", -2),
            ("HISTORY <event>", 3),
            ("LATEST", 2),
            ("RESET [<event> ...]", -2),
        ],
    ),
    (
        "MEMORY",
        &[
            ("DOCTOR", 2),
            ("MALLOC-STATS", 2),
            ("PURGE", 2),
            ("STATS", 2),
            ("USAGE <key> [SAMPLES <count>]", -3),
        ],
    ),
    (
        "MODULE",
        &[
            ("LIST", 2),
            ("LOAD <path> [<arg> ...]", -3),
            ("LOADEX <path> [<option> ...]", -3),
            ("UNLOAD <name>", 3),
        ],
    ),
    (
        "OBJECT",
        &[
            ("ENCODING <key>", 3),
            ("FREQ <key>", 3),
            ("IDLETIME <key>", 3),
            ("REFCOUNT <key>", 3),
            ("REVISION <key>", 3),
        ],
    ),
    (
        "PUBSUB",
        &[
            ("CHANNELS [<pattern>]", -2),
            ("NUMPAT", 2),
            ("NUMSUB [<channel> ...]", -2),
            ("SHARDCHANNELS [<pattern>]", -2),
            ("SHARDNUMSUB [<shardchannel> ...]", -2),
        ],
    ),
    (
        "SCRIPT",
        &[
            ("EXISTS <sha1> [<sha1> ...]", -3),
            ("FLUSH [ASYNC|SYNC]", -2),
            ("KILL", 2),
            ("LOAD <script>", 3),
        ],
    ),
    (
        "SENTINEL",
        &[
            ("CKQUORUM <master-name>", 3),
            ("GET-MASTER-ADDR-BY-NAME <master-name>", 3),
            ("MASTER <master-name>", 3),
            ("MASTERS", 2),
            ("MYID", 2),
            ("REPLICAS <master-name>", 3),
            ("SENTINELS <master-name>", 3),
            ("SLAVES <master-name>", 3),
        ],
    ),
    ("SLOWLOG", &[("GET [<count>]", -2), ("LEN", 2), ("RESET", 2)]),
    (
        "XGROUP",
        &[
            ("CREATE <key> <groupname> <id|$> [option]", -5),
            ("CREATECONSUMER <key> <groupname> <consumer>", 5),
            ("DELCONSUMER <key> <groupname> <consumer>", 5),
            ("DESTROY <key> <groupname>", 4),
            ("SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]", -5),
        ],
    ),
    (
        "XINFO",
        &[
            ("CONSUMERS <key> <groupname>", 4),
            ("GROUPS <key>", 3),
            ("STREAM <key> [FULL [COUNT <count>]]", -3),
        ],
    ),
];

/// Commands with further, administrative subcommands, which are validated elsewhere.
const PARTLY_LISTED: &[&str] = &["CLUSTER"];

fn of(command: &str) -> Option<&'static [Subcommand]> {
    ALL.iter().find(|(name, _)| *name == command).map(|(_, all)| *all)
}

fn name(subcommand: &Subcommand) -> &'static str {
    subcommand.0.split(' ').next().unwrap_or_default()
}

/// The error reply, if a subcommand is unknown or has the wrong number of arguments.
pub(super) fn syntax_error(command: &str, call: &[&[u8]]) -> Option<String> {
    let (all, word) = (of(command)?, call.get(1)?);
    let is_match = |it: &&Subcommand| name(it).as_bytes().eq_ignore_ascii_case(word);
    let arity = match all.iter().find(is_match) {
        Some((_, arity)) => *arity,
        None if word.eq_ignore_ascii_case(b"HELP") => 2,
        None if PARTLY_LISTED.contains(&command) => return None,
        None => return Some(unknown(command, word)),
    };
    let len = arity.unsigned_abs() as usize;
    let is_valid = if arity < 0 { call.len() >= len } else { call.len() == len };
    let word = || String::from_utf8_lossy(word);
    (!is_valid).then(|| wrong_number(&format!("{command}|{}", word())))
}

/// Whether a subcommand is handled locally, although its command otherwise needs the keyspace. This
/// includes invalid subcommands.
pub(super) fn is_handled_locally(command: &str, call: &[&[u8]]) -> bool {
    match command {
        "MEMORY" => {
            !call[1].eq_ignore_ascii_case(b"USAGE") || syntax_error(command, call).is_some()
        }
        "FUNCTION" | "OBJECT" | "SCRIPT" => {
            call[1].eq_ignore_ascii_case(b"HELP") || syntax_error(command, call).is_some()
        }
        _ => false,
    }
}

pub(super) fn unknown(command: &str, word: &[u8]) -> String {
    let word: String = String::from_utf8_lossy(word).chars().take(128).collect();
    format!("ERR unknown subcommand '{word}'. Try {command} HELP.")
}

/// The error for a subcommand that was given too many optional arguments.
pub(super) fn too_many(command: &str, word: &[u8]) -> String {
    let word = String::from_utf8_lossy(word);
    format!("ERR unknown subcommand or wrong number of arguments for '{word}'. Try {command} HELP.")
}

/// The reply to `HELP`.
pub(super) fn help(command: &str, replies: &mut Replies<'_>) {
    let all = of(command).unwrap_or_default();
    replies.array(all.len() + 2);
    replies.status(&format!("{command} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"));
    all.iter().for_each(|(text, _)| replies.status(text));
    replies.status("HELP");
}

/// The subcommands of a command with their arities, as `COMMAND` names them: `object|encoding`.
pub(super) fn listed(command: &str) -> impl Iterator<Item = (String, i8)> {
    let all = of(command).unwrap_or_default().iter().map(|it| (name(it), it.1));
    let help = of(command).map(|_| ("HELP", 2));
    let command = command.to_lowercase();
    all.chain(help).map(move |(word, arity)| (format!("{command}|{}", word.to_lowercase()), arity))
}

#[cfg(test)]
mod tests {
    use super::syntax_error;

    // The errors of redis-server 7.0.15.
    #[test]
    fn invalid_subcommands_return_redis_errors() {
        let syntax_error = |command, rest: &[&str]| {
            let call: Vec<&[u8]> = rest.iter().map(|word| word.as_bytes()).collect();
            syntax_error(command, &call)
        };
        assert_eq!(syntax_error("OBJECT", &["object", "encoding", "k"]), None);
        assert_eq!(syntax_error("OBJECT", &["object", "HELP"]), None);
        let text = "ERR wrong number of arguments for 'object|encoding' command";
        assert_eq!(syntax_error("OBJECT", &["object", "encoding"]).unwrap(), text);
        let text = "ERR unknown subcommand 'foo'. Try SLOWLOG HELP.";
        assert_eq!(syntax_error("SLOWLOG", &["slowlog", "foo", "1"]).unwrap(), text);
        assert_eq!(syntax_error("GET", &["get", "foo"]), None);
    }
}
