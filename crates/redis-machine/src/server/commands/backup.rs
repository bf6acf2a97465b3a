//! `BACKUP`: a point-in-time copy of this node's keys, as commands that recreate them.
//!
//! | call | reply |
//! |---|---|
//! | `BACKUP BEGIN` | `OK`; takes a snapshot |
//! | `BACKUP REVISION` | the snapshot's revision, which no fencing token until then exceeds |
//! | `BACKUP NEXT` | the next commands in RESP; nil after the last. `LOADING` if the snapshot is of an unfinished restore or import |
//!
//! The commands are `SET`, `RPUSH`, `PEXPIREAT` and the like, so any Redis server accepts them. The
//! snapshot is copy-on-write: it costs memory only for keys that change meanwhile, until the
//! connection closes.

use crate::server::connection::Connection;
use crate::server::counters::Failure;
use crate::server::node_handle::NodeHandle;

const NOT_BEGUN: &str = "ERR call BACKUP BEGIN first";

pub(super) fn backup(call: &[&[u8]], runtime: &NodeHandle, connection: &mut Connection) {
    match &call[1].to_ascii_uppercase()[..] {
        b"BEGIN" => {
            match runtime.inspect(|node| (!node.is_diverged()).then(|| node.machine().snapshot())) {
                Some(None) => connection.replies().error(Failure::Diverged.text()),
                Some(Some(snapshot)) => {
                    connection.backup = Some(Box::new(snapshot));
                    connection.replies().ok();
                }
                None => connection.replies().error("ERR this node is stopping"),
            }
        }
        b"REVISION" => match connection.backup.as_ref().map(|snapshot| snapshot.revision()) {
            None => connection.replies().error(NOT_BEGUN),
            Some(revision) => connection.replies().integer(revision as i64),
        },
        b"NEXT" if let Some(error) = connection.backup.as_ref().and_then(|it| it.loading()) => {
            connection.replies().error(error);
        }
        b"NEXT" => match &mut connection.backup {
            None => connection.replies().error(NOT_BEGUN),
            Some(snapshot) => {
                let commands = snapshot.next_requests();
                if commands.is_none() {
                    connection.backup = None;
                }
                connection.replies().optional(commands.as_deref());
            }
        },
        _ => connection.replies().error("ERR syntax error"),
    }
}
