//! `concord ctl restore`: writes a backup into an empty cluster.
//!
//! The key [`Restore::MARKER`] exists until the restore is complete, and holds the text of the
//! backup's last command. Meanwhile other clients get `LOADING`: see [`load`].
//!
//! | marker | other keys | action |
//! |---|---|---|
//! | absent | none | set the marker, send all requests, delete the marker after the last reply |
//! | absent | some | reject |
//! | of this backup | any | the same as the first row, and each key is deleted before it is written |
//! | of another backup | any | reject |
//!
//! Under a memory limit, a [dry run](RestoreDryRun) precedes the first write. A backup that
//! contains a marker is itself incomplete, so that marker replaces ours at the end, and the load
//! continues.

use std::fs::File;
use std::io::{self, BufReader, Error, Read, Seek};
use std::path::Path;
use std::time::Instant;

use indicatif::ProgressBar;
use redis_machine::{Restore, RestoreDryRun, RestorePlan, RestoreScan};
use transport::Time;

use super::backup::{self, Verified};
use super::client::{Client, Reply, encode, info};
use super::load;
use super::retry::{PAUSE, TIMEOUT, request_with_retries};
use crate::backup_format::{Sink, each_command};
use crate::exit::BadInput;
use crate::say::{log, say};

/// The pipeline depth.
const IN_FLIGHT_MAX: usize = 64;

/// A verified backup. It stays open, so a newer file with its name does not affect the restore.
struct Backup {
    file: File,
    verified: Verified,
}

pub(super) fn run(client: &mut Client, file: &Path) -> Result<(), BadInput> {
    let file_error = |error: Error| BadInput::at(file.display(), error);
    let mut scan = RestoreScan::default();
    let backup = Backup::open(file, &mut scan).map_err(file_error)?;

    client.extend_timeouts().map_err(file_error)?;
    load::enter_as_guest(client).map_err(file_error)?;
    // The first election of a new cluster can outlast the timeout of a command.
    let marker = request_with_retries(client, &["GET", Restore::MARKER]).map_err(file_error)?;
    admit(client, &marker, &backup.verified).map_err(|error| BadInput::at("restore", error))?;
    let restore = scan.finish(!marker.is_empty());
    let limit_bytes = client.memory_limit().map_err(file_error)?;
    let plan = limit_bytes.map(|limit_bytes| backup.plan(&restore, limit_bytes));
    let plan = plan.transpose().map_err(file_error)?;

    begin(client, &backup.verified).map_err(|error| BadInput::at("restore", error))?;
    write(client, &backup, &restore, plan, !marker.is_empty()).map_err(|error| {
        let hint = "The restore is incomplete: remove the cause, and run the same command again";
        BadInput::at(file.display(), format_args!("{error}\n{hint}"))
    })?;

    let keys = request_with_retries(client, &["DBSIZE"]).map_err(file_error)?;
    say!("{}: {keys} keys", file.display());
    backup.verified.warn_if_partial(file);
    if backup.verified.marker.is_some() {
        log!(
            "The cluster has that key again, and clients get LOADING: finish that restore, or delete the key to accept the data."
        );
    }
    Ok(())
}

/// Checks that the cluster is empty, or has an interrupted restore of this backup.
fn admit(client: &mut Client, marker: &str, verified: &Verified) -> io::Result<()> {
    if marker.is_empty() {
        let keys = request_with_retries(client, &["DBSIZE"])?;
        if keys != "0" {
            return Err(Error::other(format!(
                "the cluster has {keys} keys; delete them first, with FLUSHALL at the node of --server"
            )));
        }
    } else if marker != verified.end {
        return Err(Error::other(format!(
            "the restore of another backup was interrupted: run that command again, or delete the keys first, \
             with FLUSHALL at the node of --server. The end of that file is: {marker}"
        )));
    }
    Ok(())
}

/// Sets the marker, and raises the fencing tokens above those of the backup's cluster.
fn begin(client: &mut Client, verified: &Verified) -> io::Result<()> {
    // The clock of a node is more likely to be right than that of the operator's machine.
    let time = client.pipeline(b"*1\r\n$4\r\nTIME\r\n", 1)?.pop().unwrap_or_default();
    let wall_ms = time.time_ms().and_then(|ms| u64::try_from(ms).ok());
    let wall_ms = wall_ms.ok_or_else(|| Error::other("TIME: unexpected reply"))?;
    let first_token = replica::first_token(verified.revision, Time::from_millis(wall_ms));

    load::enter_as_owner(client)?;
    load::begin(client, Restore::MARKER, &verified.end, first_token)
}

impl Backup {
    fn open(path: &Path, scan: &mut RestoreScan) -> io::Result<Self> {
        let mut file = open_regular(path)?;
        let verified =
            backup::verify(&mut BufReader::new(&file), &mut |request| scan.read(request))?;

        // On Windows, a pipe can pass for a regular file until it is read a second time.
        if cfg!(windows) {
            file.rewind().and_then(|()| file.read_exact(&mut [0])).map_err(|_| not_regular())?;
        }
        Ok(Self { file, verified })
    }

    /// Fails if the backup does not fit under this memory limit.
    fn plan(&self, restore: &Restore, limit_bytes: usize) -> io::Result<RestorePlan> {
        let mut dry_run = RestoreDryRun::new(limit_bytes, self.verified.end.as_bytes());
        self.each_request(restore, &mut |request| {
            dry_run.read(request);
            Ok(())
        })?;

        dry_run.finish().map_err(|too_large| {
            let needed_bytes = too_large.needed_bytes;
            Error::other(format!(
                "the backup needs a memory limit of {needed_bytes} bytes, and the cluster has {limit_bytes}. Nothing was \
                 written: raise --memory-max, or run CONFIG SET maxmemory {needed_bytes}"
            ))
        })
    }

    /// Reads the file once more, and passes on the requests that restore it.
    fn each_request(&self, restore: &Restore, sink: Sink<'_>) -> io::Result<()> {
        let mut restore = restore.clone();
        let mut file = BufReader::new(&self.file);
        file.rewind()?;

        let bar = ProgressBar::new(self.verified.commands);
        let end = each_command(&mut file, &mut |request| {
            bar.inc(1);
            restore.read(request, &mut *sink)
        });
        bar.finish_and_clear();

        if end? != self.verified.end {
            return Err(Error::other("the file was replaced during the restore"));
        }
        restore.finish(sink)
    }

    /// Sends the requests that `is_wanted` selects, in a pipeline.
    fn send(
        &self,
        client: &mut Client,
        restore: &Restore,
        is_wanted: &dyn Fn(u64, &[&[u8]]) -> bool,
    ) -> io::Result<()> {
        let mut position = 0;
        let mut in_flight = 0;
        self.each_request(restore, &mut |request| {
            if is_wanted(position, request) {
                client.send(request)?;
                in_flight += 1;
            }
            position += 1;

            if in_flight == IN_FLIGHT_MAX {
                client.skip_reply()?;
                in_flight -= 1;
            }
            Ok(())
        })?;
        (0..in_flight).try_for_each(|_| client.skip_reply())
    }
}

/// Opens a regular file at its beginning. The path `-` stands for standard input.
fn open_regular(path: &Path) -> io::Result<File> {
    if !backup::is_standard_stream(path) {
        // Opening a named pipe would wait for its writer.
        return if path.metadata()?.is_file() { File::open(path) } else { Err(not_regular()) };
    }

    #[cfg(unix)]
    let input = std::os::fd::AsFd::as_fd(&io::stdin()).try_clone_to_owned()?;
    #[cfg(windows)]
    let input = std::os::windows::io::AsHandle::as_handle(&io::stdin()).try_clone_to_owned()?;

    let mut file = File::from(input);
    if !file.metadata().is_ok_and(|it| it.is_file()) {
        return Err(not_regular());
    }
    file.rewind()?;
    Ok(file)
}

fn not_regular() -> Error {
    Error::other(
        "not a regular file: a restore checks the whole backup before its first write, so save it to a file first",
    )
}

/// Sends all writes of a restore. `plan` is `None` if the cluster has no memory limit.
fn write(
    client: &mut Client,
    backup: &Backup,
    restore: &Restore,
    plan: Option<RestorePlan>,
    is_repeated: bool,
) -> io::Result<()> {
    if is_repeated && plan.is_some() {
        // The plan assumes an empty cluster, and the earlier attempt may have filled it.
        backup.send(client, restore, &|_, request| request[0] == b"DEL")?;
    }

    let plan = plan.unwrap_or_default();
    let evicted_before = evicted_keys(client)?;
    backup.send(client, restore, &|position, _| !plan.defers(position))?;
    let older_marker = backup.verified.marker.as_deref();
    let keep_marker = older_marker.map(|text| vec![b"SET", Restore::MARKER.as_bytes(), text]);
    send_transaction(client, keep_marker.into_iter().chain(plan.deferred()).collect())?;

    if evicted_keys(client)? != evicted_before {
        // The marker itself may have been evicted.
        client.request(&["SET", Restore::MARKER, &backup.verified.end])?;
        return Err(Error::other("keys were evicted during the restore: raise the memory limit"));
    }
    if older_marker.is_none() {
        request_with_retries(client, &["DEL", Restore::MARKER])?;
    }
    Ok(())
}

/// Executes requests as one transaction, so that the memory limit is checked only once. Fails if
/// any request fails.
fn send_transaction(client: &mut Client, requests: Vec<Vec<&[u8]>>) -> io::Result<()> {
    if requests.is_empty() {
        return Ok(());
    }
    client.request(&["MULTI"])?;
    for batch in requests.chunks(IN_FLIGHT_MAX) {
        let mut bytes = Vec::new();
        batch.iter().for_each(|request| encode(request, &mut bytes));
        for reply in client.pipeline(&bytes, batch.len())? {
            if let Reply::Error(text) = reply {
                return Err(Error::other(text));
            }
        }
    }
    client.send(&[b"EXEC"])?;
    client.skip_reply()
}

/// The node's count of evictions, once it has applied every acknowledged write.
fn evicted_keys(client: &mut Client) -> io::Result<Option<String>> {
    // Before cluster version 3 there is neither this command nor eviction.
    let position = request_with_retries(client, &["CLUSTER", "POSITION"]).ok();
    let position = position.and_then(|text| text.parse::<u64>().ok());

    let begin = Instant::now();
    loop {
        let mut info = info(client)?;
        let applied = info.get("raft_applied_index").and_then(|text| text.parse().ok());
        if applied >= position {
            return Ok(info.remove("evicted_keys"));
        }
        if begin.elapsed() > TIMEOUT {
            return Err(Error::other("the node of --server lags behind its leader"));
        }
        std::thread::sleep(PAUSE);
    }
}
