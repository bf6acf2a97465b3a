//! `SELECT`, `MOVE` and `SWAPDB`: there is one database, with the number 0.

use crate::Replies;
use crate::server::arguments::parse;
use crate::server::connection::Connection;

const OUT_OF_RANGE: &str = "ERR DB index is out of range";

/// `SELECT`. A client that selects another database must not operate on database 0, because
/// `redis-cli -n 1 flushdb` continues after the error.
pub(super) fn select(database: &[u8], connection: &mut Connection) {
    connection.has_wrong_database = database != b"0";
    match std::str::from_utf8(database).map(str::parse::<i32>) {
        Ok(Ok(0)) if !connection.has_wrong_database => connection.replies().ok(),
        Ok(Ok(_)) => connection.replies().error(OUT_OF_RANGE),
        _ => connection.replies().error("ERR value is not an integer or out of range"),
    }
}

/// `MOVE key database`.
pub(super) fn move_key(database: &[u8], replies: &mut Replies<'_>) {
    replies.error(match parse::<i32>(database) {
        Some(0) => "ERR source and destination objects are the same",
        Some(_) => OUT_OF_RANGE,
        None => "ERR value is not an integer or out of range",
    });
}

/// `SWAPDB first second`.
pub(super) fn swap(call: &[&[u8]], replies: &mut Replies<'_>) {
    match [call[1], call[2]].map(parse::<i32>) {
        [Some(0), Some(0)] => replies.ok(),
        [None, _] => replies.error("ERR invalid first DB index"),
        [_, None] => replies.error("ERR invalid second DB index"),
        _ => replies.error(OUT_OF_RANGE),
    }
}
