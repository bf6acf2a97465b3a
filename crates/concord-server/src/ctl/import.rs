//! `ctl import`: copies the keys and functions of a running Redis or Valkey server.
//!
//! | pass | scans | purpose |
//! |---|---|---|
//! | measure | the source | warn if the keys may not fit; only if the cluster has a memory limit |
//! | copy | the source | write each key |
//! | verify | the source | read each key again, and compare every element and the deadline |
//! | extra keys | the cluster | report the keys that the source lacks; not with `--replace` |
//!
//! In a cluster that was empty, the key [`MARKER`] names the source until the last pass has ended.
//! Meanwhile other clients get `LOADING`: see [`load`].
//!
//! | marker | other keys | action | with `--replace` |
//! |---|---|---|---|
//! | absent | none | set the marker, run all passes, delete the marker | the same |
//! | absent | some | reject | run the passes beside the other clients |
//! | of this source | any | as in the first row | run the passes, delete the marker |
//! | of another source | any | reject | run the passes, keep the marker |
//!
//! An import with `--replace` stays a guest, so that several can overlap. The primaries of a Redis
//! Cluster count as one source: see [`shard`].
//!
//! Invariants:
//!
//! - The source receives only reads.
//! - A key appears in the cluster complete and with its deadline, or not at all. So a batch of keys
//!   can be repeated after a leader change, and the whole import after an interruption.
//! - Every key of the source is verified, or reported as failed, or expires within
//!   [`EXPIRY_MARGIN_MS`].

mod functions;
mod memory;
mod progress;
mod reply;
mod shard;
mod source;
mod stream;
mod target;
mod url;

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::time::Instant;

use redis_machine::phrases::NOT_EMPTY;

use super::access::Access;
use super::client::Client;
use super::{load, retry};
use crate::exit::{BadInput, Ending};
use crate::password::Secret;
use crate::program;
use crate::say::{log, say};
use progress::Progress;
use reply::{Failure, Server, quote};
use source::{Source, is_concord};
use target::{Pass, Target};
use url::Url;

pub(super) const MARKER: &str = redis_machine::phrases::IMPORT_MARKER;
/// The list in which `redis_machine::Restore` assembles a huge element. A failure leaves it behind.
const CHUNKS: &[u8] = b"concord:restore:arguments";
/// How far the clocks of the source and the cluster may differ. Deadlines are Unix times.
const SKEW_MAX_MS: i64 = 2_000;
/// A key with less time to live may have expired on one side only.
const EXPIRY_MARGIN_MS: i64 = 2 * SKEW_MAX_MS;

/// Copies all keys and functions from a running Redis or Valkey server.
///
/// Stop the writers of that server first. The copy is verified, and each key that is missing or
/// differs is reported. If interrupted, run the command again. In a cluster that was empty, other
/// clients get the error LOADING until the import has ended.
#[derive(clap::Args, Debug)]
#[command(after_help = program::fill("\
Examples:
  {program} ctl import redis://10.0.0.9:6379
  {program} ctl import redis://10.0.0.9/3 --source-password-file secret
  {program} ctl import rediss://old.example.org --source-tls-ca ca.pem

Exit codes: 0 all was copied, 1 some keys were not, 2 the import did not finish."))]
pub(super) struct Import {
    /// The source: `redis://[USER:PASSWORD@]HOST[:PORT][/DATABASE]`, or `rediss://` for TLS.
    url: Secret,
    /// File with the source's password. Other users can see a password in the URL.
    #[arg(long, value_name = "FILE")]
    source_password_file: Option<PathBuf>,
    /// Connect to the source with TLS, and trust these certificates: of CAs, or its own.
    #[arg(long, value_name = "FILE")]
    source_tls_ca: Option<PathBuf>,
    /// Import into a cluster that has keys, and overwrite those with the same names.
    #[arg(long)]
    replace: bool,
}

/// What the cluster holds before an import.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Contents {
    Empty,
    /// Keys, but no marker.
    Live,
    /// The marker of an unfinished import from this source.
    OwnImport,
    OtherImport,
}

/// An import in progress.
struct Run {
    source: Source,
    target: Target,
    progress: Progress,
    /// The keys that have been reported as failed.
    failed: BTreeSet<Vec<u8>>,
}

impl Import {
    pub(super) fn run(&self, client: Client) -> Result<Ending, BadInput> {
        let url = Url::parse(self.url.expose(), self.source_password_file.is_some());
        let url = url.map_err(|error| BadInput::at("the URL", error))?;
        let name = url.to_string();
        let source = self.connect(url)?;
        let staging = format!("{MARKER}:{name}").into_bytes();
        let target = Target::new(Server::new(client, None)?, staging);
        let mut run = Run { source, target, progress: Progress::new(), failed: BTreeSet::new() };

        let contents = self.admit(&mut run, &name);
        let contents = contents.map_err(|error| BadInput::at("import", error))?;
        run.run_passes(&name, self.replace, contents).map_err(|error| {
            let hint = "The import is incomplete: remove the cause, and run the same command again";
            BadInput::at("import", format_args!("{error}\n{hint}"))
        })
    }

    fn connect(&self, url: Url) -> Result<Source, BadInput> {
        let name = url.to_string();
        if url.has_tls && self.source_tls_ca.is_none() {
            let bundle = if cfg!(windows) {
                "a PEM file with its certificate"
            } else {
                "the system's bundle, such as /etc/ssl/certs/ca-certificates.crt"
            };
            let hint = format!("TLS needs --source-tls-ca. For a public CA, give {bundle}");
            return Err(BadInput::at(name, hint));
        }
        let access = Access::read(self.source_password_file.as_deref(), None)?;
        let access = access.with_pinned(self.source_tls_ca.as_deref())?;
        let client = access.with_login(url.user, url.password).connect(&url.address);
        let client = client.map_err(|error| BadInput::at(&name, reply::explain(&error)))?;
        Ok(Source::new(Server::new(client, Some(name))?, url.database)?)
    }

    /// Decides whether the import may start, without writing.
    fn admit(&self, run: &mut Run, name: &str) -> io::Result<Contents> {
        let reject = |text: String| Err(io::Error::other(text));

        // If `--server` was omitted by mistake, the target may be the source server itself, and
        // following the advice below would delete its keys.
        let target = &mut run.target.server;
        if !is_concord(&target.request(&[b"INFO"])?.lossy()) {
            return reject("the server is not a Concord node: --server names the cluster".into());
        }

        let source = &mut run.source.server;
        if is_concord(&source.request(&[b"INFO"])?.lossy()) {
            let id = target.call(&[b"CLUSTER", b"ID"])?.lossy();
            let source_id = source.call(&[b"CLUSTER", b"ID"])?.lossy();
            if id.is_empty() || source_id.is_empty() {
                return reject(format!(
                    "{name} may be a node of the same cluster, because one of the two has no \
                     cluster ID yet: check --server, and try again in a few seconds"
                ));
            }
            if id == source_id {
                return reject(format!("{name} is a node of the same cluster: check --server"));
            }
        }

        if run.source.is_stale {
            return reject(format!(
                "{name} is a replica without a link to its primary, and may lack writes: import \
                 from the primary, or promote this one with REPLICAOF NO ONE"
            ));
        }
        if run.source.is_shard && !self.replace {
            return reject(format!(
                "{name} is a node of a Redis Cluster, and has only a part of its keys: import \
                 each primary in turn, with --replace"
            ));
        }

        // Only an ordinary client can see a load whose marker has been evicted.
        let mut is_loading = false;
        with_retries(&mut || match target.client().request(&["DBSIZE"]) {
            Err(error) if retry::is_retryable(&error) => Err(error),
            size => {
                is_loading = size.is_err_and(|it| it.to_string().starts_with("LOADING an import"));
                Ok(())
            }
        })?;

        load::enter_as_guest(target.client())?;
        let (mut marker, mut keys) = (String::new(), 0);
        with_retries(&mut || {
            // In this order, the marker of an overlapping import cannot pass for a live key.
            keys = target.request(&[b"DBSIZE"])?.number().unwrap_or(0);
            marker = target.request(&[b"GET", MARKER.as_bytes()])?.lossy();
            Ok(())
        })?;

        // Read the source's clock before and after the cluster's, so that network delay is not
        // mistaken for skew.
        let before_ms = run.source.server.time_ms()?;
        let own_ms = target.time_ms()?;
        let skew_ms = (before_ms - own_ms).max(own_ms - run.source.server.time_ms()?);
        if skew_ms > SKEW_MAX_MS {
            return reject(format!(
                "the clocks of {name} and the cluster differ by {} s, so keys would expire at the \
                 wrong time: correct the clocks first",
                skew_ms / 1_000
            ));
        }

        let contents = match marker.as_str() {
            "" if keys == 0 => Contents::Empty,
            "" if !is_loading => Contents::Live,
            source if run.is_named_by(source, name) => Contents::OwnImport,
            _ => Contents::OtherImport,
        };
        if let Some(error) = run.source.nodes_error.as_ref().filter(|_| contents != Contents::Live)
        {
            return reject(format!(
                "{name} rejects CLUSTER NODES, which tells when all primaries are imported: grant \
                 its user +cluster|nodes ({error})"
            ));
        }
        if self.replace || matches!(contents, Contents::Empty | Contents::OwnImport) {
            return Ok(contents);
        }
        let hint = "add --replace to overwrite keys with the same names, or delete all keys \
                    first, with FLUSHALL at the node of --server";
        reject(match marker.as_str() {
            "" => format!("the cluster has {keys} keys: {hint}"),
            _ => format!("an import from {marker} was interrupted: run it again, or {hint}"),
        })
    }
}

impl Run {
    fn run_passes(&mut self, name: &str, replaces: bool, contents: Contents) -> io::Result<Ending> {
        let owns_marker = self.begin_load(name, replaces, contents)?;
        let shard = self.source.shard.clone();
        self.warn_of_memory(replaces && (contents != Contents::OwnImport || shard.is_some()))?;

        let (mut libraries, mut libraries_failed) = (0, 0);
        with_retries(&mut || {
            let (source, target) = (&mut self.source.server, &mut self.target.server);
            (libraries, libraries_failed) = functions::copy(source, target, replaces)?;
            Ok(())
        })?;

        self.pass(Pass::Copy)?;
        self.execute(&[b"DEL", &self.target.staging.clone(), CHUNKS])?;
        let verified = self.pass(Pass::Verify)?;
        if !replaces {
            self.report_extra_keys()?;
        }

        match shard {
            Some(_) if contents == Contents::Live => self.forget_shards()?,
            _ if !owns_marker => {}
            Some(shard) => self.finish_shard(&shard)?,
            None => self.execute(&[b"DEL", MARKER.as_bytes()])?,
        }

        self.progress.clear();
        self.source.notes.iter().for_each(|note| log!("note: {note}"));
        if contents == Contents::OtherImport {
            log!(
                "note: an import from another source, or one whose marker has been evicted, was \
                 unfinished. Clients get LOADING until it ends, or you accept its keys with \
                 DEL {MARKER}"
            );
        }
        say!("{name}: {verified} keys and {libraries} function libraries copied and verified");
        if self.failed.is_empty() && libraries_failed == 0 {
            return Ok(Ending::Holds);
        }
        say!(
            "{} keys and {libraries_failed} function libraries failed. After removing the causes, \
             import again with --replace",
            self.failed.len()
        );
        Ok(Ending::Violated)
    }

    /// Whether a marker is that of the source, which has this name.
    fn is_named_by(&self, marker: &str, name: &str) -> bool {
        self.source.shard.as_ref().map_or(marker == name, |shard| shard.is_named_by(marker))
    }

    /// Keeps the other clients out, unless the import runs beside live keys. Returns `true` if the
    /// marker is that of this source.
    fn begin_load(&mut self, name: &str, replaces: bool, contents: Contents) -> io::Result<bool> {
        let text = self.source.shard.as_ref().map_or(name, |shard| &shard.cluster).to_owned();
        let client = self.target.server.client();
        if !replaces {
            load::enter_as_owner(client)?;
        } else if contents != Contents::Empty {
            return Ok(contents == Contents::OwnImport);
        }
        match load::begin(client, MARKER, &text, 0) {
            // A client or another import has just written the first key.
            Err(error) if replaces && error.to_string() == NOT_EMPTY => Ok(false),
            outcome => outcome.map(|()| true),
        }
    }

    /// Copies or verifies every key of the source, and returns the number of successes.
    fn pass(&mut self, pass: Pass) -> io::Result<u64> {
        let total = self.source.server.request(&[b"DBSIZE"])?.number().unwrap_or(0);
        let verb = if pass == Pass::Copy { "copying" } else { "verifying" };
        self.progress.begin(verb, total.unsigned_abs());

        let (mut cursor, mut successes) = (Some(b"0".to_vec()), 0);
        while let Some(position) = cursor {
            let mut names;
            (cursor, names) = self.source.server.scan(&position)?;
            let scanned = names.len();
            names.retain(|name| !self.failed.contains(name));

            let mut problems = Vec::new();
            with_retries(&mut || {
                problems = self.batch(pass, &names)?;
                Ok(())
            })?;

            let mut suspects = Vec::new();
            for (name, problem) in names.into_iter().zip(problems) {
                match problem {
                    Some(problem) => suspects.push((name, problem)),
                    None => successes += 1,
                }
            }
            let failures = without_expiring_keys(&mut self.source.server, suspects)?;
            self.report(failures);
            self.progress.advance(scanned);
        }
        Ok(successes)
    }

    /// Copies or verifies a batch of keys, and returns an error message for each key that failed.
    fn batch(&mut self, pass: Pass, names: &[Vec<u8>]) -> io::Result<Vec<Option<String>>> {
        self.target.start(pass, names.len());
        let mut keys = self.source.read_metadata(names)?;
        for index in 0..keys.len() {
            self.source.prefetch(&mut keys[index..])?;
            self.target.select(index);
            let outcome = match &mut keys[index] {
                Ok(key) => self.source.read(key, &mut self.target, &mut self.progress),
                Err(problem) => Err(Failure::Key(std::mem::take(problem))),
            };
            match outcome {
                Ok(()) => {}
                Err(Failure::Key(problem)) => self.target.fail(index, problem),
                Err(Failure::Fatal(error)) => return Err(error),
            }
        }
        self.target.finish()
    }

    /// Reports the keys that were deleted from the source after an attempt had copied them.
    fn report_extra_keys(&mut self) -> io::Result<()> {
        let mut cursor = Some(b"0".to_vec());
        self.progress.begin("looking for extra keys", self.progress.total());
        while let Some(position) = cursor.take() {
            with_retries(&mut || {
                let (next, names) = self.target.server.scan(&position)?;
                let found = self.source.server.for_keys(b"EXISTS", &names)?;
                let mut extra = Vec::new();
                for (name, found) in names.iter().zip(found) {
                    if found.number() == Some(0) && name != MARKER.as_bytes() {
                        extra.push((name.clone(), "the source does not have it".to_owned()));
                    }
                }
                let failures = without_expiring_keys(&mut self.target.server, extra)?;
                self.report(failures);
                self.progress.advance(names.len());
                cursor = next;
                Ok(())
            })?;
        }
        Ok(())
    }

    fn report(&mut self, problems: Vec<(Vec<u8>, String)>) {
        for (name, problem) in problems {
            self.progress.print(&format!("key {}: {problem}", quote(&name)));
            self.failed.insert(name);
        }
    }

    fn execute(&mut self, args: &[&[u8]]) -> io::Result<()> {
        with_retries(&mut || self.target.server.request(args).map(drop))
    }
}

/// Drops the problems of keys that are gone from `server`, or are about to expire there.
fn without_expiring_keys(
    server: &mut Server,
    mut problems: Vec<(Vec<u8>, String)>,
) -> io::Result<Vec<(Vec<u8>, String)>> {
    problems.iter().for_each(|(name, _)| server.queue(&[b"PTTL", name]));
    let mut ttls = server.flush()?.into_iter().map(|reply| reply.number());
    problems.retain(|_| !matches!(ttls.next(), Some(Some(-2 | 0..=EXPIRY_MARGIN_MS))));
    Ok(problems)
}

/// Repeats an idempotent step while the cluster has no leader.
fn with_retries(step: &mut dyn FnMut() -> io::Result<()>) -> io::Result<()> {
    let mut first_failure = None;
    loop {
        match step() {
            Err(error)
                if retry::is_retryable(&error)
                    && first_failure.get_or_insert_with(Instant::now).elapsed()
                        < retry::TIMEOUT =>
            {
                std::thread::sleep(retry::PAUSE);
            }
            outcome => return outcome,
        }
    }
}
