//! `concord ctl restore`: writes a backup into an empty cluster.
//!
//! The key [`Restore::MARKER`] exists until the restore is complete, and holds the text of the backup's last command.
//!
//! | marker | other keys | action |
//! |---|---|---|
//! | absent | none | set the marker, send all requests, delete the marker after the last reply |
//! | absent | some | reject |
//! | of this backup | any | the same as the first row, and each key is deleted before it is written |
//! | of another backup | any | reject |

use std::io;
use std::path::Path;

use indicatif::ProgressBar;
use redis_machine::{Restore, RestoreScan};

use super::backup::{self, Verified};
use super::client::Client;
use crate::exit::BadInput;
use crate::say::say;

/// The length of the pipeline.
const IN_FLIGHT_MAX: usize = 64;

pub(super) fn run(client: &mut Client, file: &Path) -> Result<(), BadInput> {
    let there = |error: io::Error| BadInput::at(file.display(), error);
    let mut scan = RestoreScan::default();
    let verified = backup::verify(file, |request| scan.read(request)).map_err(there)?;
    client.allow_long_steps().map_err(there)?;
    let reject = |error: String| Err(BadInput::at("restore", error));
    let marker = client.ask_text(&["GET", Restore::MARKER]).map_err(there)?;
    if marker.is_empty() {
        let keys = client.ask_text(&["DBSIZE"]).map_err(there)?;
        if keys != "0" {
            return reject(format!(
                "the cluster has {keys} keys; delete them first, with FLUSHALL at the node of --server"
            ));
        }
    } else if marker != verified.end {
        return reject(format!(
            "the restore of another backup was interrupted: give that command again, or delete the keys first, \
             with FLUSHALL at the node of --server. The end of that file is: {marker}"
        ));
    }
    let bar = ProgressBar::new(verified.commands);
    let restored = send(client, file, &verified, scan.finish(!marker.is_empty()), &bar);
    bar.finish_and_clear();
    restored.map_err(|error| {
        let hint = "The restore is incomplete: remove the cause, and run the same command again";
        BadInput::at(file.display(), format_args!("{error}\n{hint}"))
    })?;
    let keys = client.ask_text(&["DBSIZE"]).map_err(there)?;
    say!("{}: {keys} keys", file.display());
    Ok(())
}

fn send(
    client: &mut Client,
    file: &Path,
    verified: &Verified,
    mut restore: Restore,
    bar: &ProgressBar,
) -> io::Result<()> {
    client.ask(&["SET", Restore::MARKER, &verified.end])?;
    let mut in_flight = 0;
    let mut send = |request: &[&[u8]]| {
        client.send(request)?;
        in_flight += 1;
        if in_flight == IN_FLIGHT_MAX {
            client.skip_reply()?;
            in_flight -= 1;
        }
        io::Result::Ok(())
    };
    let end = backup::each_command(&mut backup::open(file)?, |request| {
        bar.inc(1);
        restore.read(request, &mut send)
    })?;
    if end != verified.end {
        return Err(io::Error::other("the file was replaced during the restore"));
    }
    restore.finish(&mut send)?;
    (0..in_flight).try_for_each(|_| client.skip_reply())?;
    client.ask(&["DEL", Restore::MARKER])?;
    Ok(())
}
