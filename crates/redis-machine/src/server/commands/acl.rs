//! `ACL`: there is one user, `default`, with all permissions.

use crate::server::shared::Shared;
use crate::server::subcommands;
use crate::{Access, CommandSpec, Replies, commands, find_command};

const CATEGORIES: &str = "keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin fast slow blocking \
                          dangerous connection transaction scripting";

const ADMIN: &str = "BACKUP BGREWRITEAOF BGSAVE FAILOVER LASTSAVE MONITOR ROLE SAVE";

const DANGEROUS: &str = "BACKUP BGREWRITEAOF BGSAVE FAILOVER FLUSHALL FLUSHDB INFO KEYS LASTSAVE MONITOR RESTORE ROLE SAVE SORT SORT_RO \
                         SWAPDB";

const CONNECTION: &str =
    "ASKING AUTH COMMAND ECHO HELLO PING QUIT READONLY READWRITE RESET SELECT WAIT";

/// The commands that access only one or a few elements. All others are in the category `slow`.
const FAST: &str = "APPEND ASKING AUTH BITFIELD_RO BZPOPMAX BZPOPMIN DBSIZE DECR DECRBY DISCARD ECHO EXISTS EXPIRE EXPIREAT EXPIRETIME GET \
                    GETBIT GETDEL GETEX GETSET HDEL HELLO HEXISTS HGET HINCRBY HINCRBYFLOAT HLEN HMGET HMSET HSET HSETNX HSTRLEN INCR INCRBY \
                    INCRBYFLOAT LASTSAVE LLEN LOLWUT LPOP LPUSH LPUSHX MGET MOVE MULTI PERSIST PEXPIRE PEXPIREAT PEXPIRETIME PFADD PING PTTL \
                    PUBLISH QUIT READONLY READWRITE RENAMENX RESET ROLE RPOP RPUSH RPUSHX SADD SCARD SELECT SETNX SISMEMBER SMISMEMBER SMOVE \
                    SPOP SPUBLISH SREM STRLEN SWAPDB TIME TOUCH TTL TYPE UNLINK UNWATCH WATCH XACK XADD XAUTOCLAIM XCLAIM XDEL XLEN XSETID \
                    ZADD ZCARD ZCOUNT ZINCRBY ZLEXCOUNT ZMSCORE ZPOPMAX ZPOPMIN ZRANK ZREM ZREVRANK ZSCORE";

/// Whether a command belongs to a category.
pub(super) fn belongs(spec: &CommandSpec, category: &str) -> bool {
    let is_in = |names: &str| names.split(' ').any(|name| name == spec.name);
    let moves = is_in("MOVE SWAPDB");
    // Container commands have no category; only their subcommands do.
    let is_container = is_in("FUNCTION MEMORY OBJECT SCRIPT WATCH XGROUP XINFO");
    match category {
        "read" => spec.access() == Access::Read && !is_container,
        "write" => {
            moves
                || spec.access() == Access::Write
                    && !is_in("PUBLISH SPUBLISH")
                    && spec.group() != "scripting"
        }
        "fast" => is_in(FAST),
        "slow" => !is_in(FAST),
        "admin" => is_in(ADMIN),
        "dangerous" => is_in(DANGEROUS),
        "connection" => is_in(CONNECTION),
        "transaction" => is_in("DISCARD EXEC MULTI UNWATCH WATCH"),
        "blocking" => {
            is_in("BLMOVE BLMPOP BLPOP BRPOP BRPOPLPUSH BZMPOP BZPOPMAX BZPOPMIN XREAD XREADGROUP")
        }
        "keyspace" if moves => true,
        "pubsub" if spec.name.ends_with("SUBSCRIBE") => true,
        "set" | "sortedset" if is_in("SORT SORT_RO") => true,
        group => spec.group() == group && !is_container,
    }
}

pub(super) fn is_category(name: &str) -> bool {
    CATEGORIES.split(' ').any(|category| category == name)
}

impl Shared {
    pub(super) fn acl(&self, call: &[&[u8]], replies: &mut Replies<'_>) {
        let has_password = self.settings.password.is_some();
        match (&call[1].to_ascii_uppercase()[..], &call[2..]) {
            (b"WHOAMI", _) => replies.bulk(b"default"),
            (b"USERS", _) => {
                replies.array(1);
                replies.bulk(b"default");
            }
            (b"LIST", _) => {
                replies.array(1);
                let password = if has_password { "" } else { " nopass" };
                replies.bulk(format!("user default on{password} ~* &* +@all").as_bytes());
            }
            (b"GETUSER", [b"default"]) => user(has_password, replies),
            (b"GETUSER", _) => replies.null(),
            (b"CAT", names) => categories(call[1], names, replies),
            (b"DRYRUN", [b"default", command, ..]) => match find_command(command) {
                Some(spec) if spec.takes(call.len() - 3) => replies.ok(),
                Some(spec) => replies.error(&super::wrong_number(spec.name)),
                None => replies.error(&format!(
                    "ERR Command '{}' not found",
                    String::from_utf8_lossy(command)
                )),
            },
            (b"DRYRUN", _) => {
                replies.error(&format!("ERR User '{}' not found", String::from_utf8_lossy(call[2])))
            }
            // The log is always empty: only a wrong password denies access.
            (b"LOG", []) => replies.array(0),
            (b"LOG", [word]) if word.eq_ignore_ascii_case(b"RESET") => replies.ok(),
            (b"LOG", [count]) if crate::server::arguments::parse::<i64>(count).is_some() => {
                replies.array(0)
            }
            (b"LOG", _) => replies.error("ERR value is not an integer or out of range"),
            (b"HELP", _) => subcommands::help("ACL", replies),
            _ => replies
                .error("ERR there is one user, default, and --password-file sets its password"),
        }
    }
}

/// Writes the reply to `ACL GETUSER default`. Passwords are omitted.
fn user(has_password: bool, replies: &mut Replies<'_>) {
    let flags: &[&str] = if has_password { &["on"] } else { &["on", "nopass"] };
    replies.map(6);
    replies.bulk(b"flags");
    replies.set(flags.len());
    flags.iter().for_each(|flag| replies.bulk(flag.as_bytes()));
    replies.bulk(b"passwords");
    replies.array(0);
    for (name, value) in [("commands", "+@all"), ("keys", "~*"), ("channels", "&*")] {
        replies.bulk(name.as_bytes());
        replies.bulk(value.as_bytes());
    }
    replies.bulk(b"selectors");
    replies.array(0);
}

fn categories(word: &[u8], names: &[&[u8]], replies: &mut Replies<'_>) {
    let [name] = names else {
        if !names.is_empty() {
            return replies.error(&subcommands::too_many("ACL", word));
        }
        replies.array(CATEGORIES.split(' ').count());
        return CATEGORIES.split(' ').for_each(|name| replies.bulk(name.as_bytes()));
    };

    let name = String::from_utf8_lossy(name).to_lowercase();
    if !is_category(&name) {
        return replies.error(&format!("ERR Unknown category '{name}'"));
    }
    let found: Vec<&CommandSpec> = commands().iter().filter(|it| belongs(it, &name)).collect();
    replies.array(found.len());
    found.iter().for_each(|spec| replies.bulk(spec.name.to_lowercase().as_bytes()));
}
