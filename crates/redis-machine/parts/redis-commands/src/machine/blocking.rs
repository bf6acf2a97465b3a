//! Blocking list commands. Each execution is one attempt, which pops or finds nothing; `waits`
//! queues the client.

use super::keyspace::Keyspace;
use super::list::{List, lmove, lmpop, take};
use super::table::{BUT_LAST, CommandSpec, NONE, TWO, write};
use super::{Args, Done, V3};
use crate::Replies;

pub(super) const COMMANDS: &[CommandSpec] = &[
    write("BLMOVE", 6, TWO, move_one).since(V3).may_grow().amplifies(),
    write("BLMPOP", -5, NONE, pop_many).since(V3),
    write("BLPOP", -3, BUT_LAST, pop_one).since(V3),
    write("BRPOP", -3, BUT_LAST, pop_one).since(V3),
    write("BRPOPLPUSH", 4, TWO, move_one).since(V3).may_grow().amplifies(),
];

/// `BLPOP` and `BRPOP`.
fn pop_one(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let Some(key) = keys.first_of::<List>(&args[1..args.len() - 1])? else {
        out.null_array();
        return Ok(());
    };
    out.array(2);
    out.bulk(key);
    take(keys, key, args[0] == b"BLPOP", 1, out)
}

/// `BLMPOP`: a timeout, followed by the arguments of `LMPOP`.
fn pop_many(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    lmpop(keys, &args[1..], out)
}

/// `BLMOVE` and `BRPOPLPUSH`.
fn move_one(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let is_absent = matches!(keys.first_of::<List>(&args[1..2]), Ok(None));
    if is_absent && keys.get(args[1]).is_some() {
        out.null();
        return Ok(());
    }
    lmove(keys, &args[..args.len() - 1], out)
}
