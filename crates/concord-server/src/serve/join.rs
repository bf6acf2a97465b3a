//! The join protocol (`serve --join`): adds this node to a running cluster. Every step can be
//! repeated after a crash.
//!
//! | step | executed by | why it is safe to repeat |
//! |---|---|---|
//! | `CLUSTER JOIN` allocates a node ID | the contact | an unused ID is harmless |
//! | ID and membership are saved in `node.toml` in the data directory | this node | the file is replaced atomically |
//! | the node starts, and waits for a leader | this node | |
//! | `CLUSTER LEARN` makes it a learner | any member | idempotent |
//! | `CLUSTER VOTE` makes it a voter once it has caught up | any member | idempotent |
//! | `joined = true` is saved in `node.toml` | this node | |
//!
//! A step is retried until it succeeds or is rejected permanently.
//!
//! # Invariants
//!
//! - A node that has an ID starts without its contact.
//! - A node with `joined = true` sends none of these commands, so a removed node does not rejoin.
//! - A join never modifies a data directory or a cluster that is known to have another cluster ID.
//! - A join needs the password twice: the contact requires `AUTH`, and every peer link its proof.

mod promotion;
mod saved;

use std::io;
use std::path::Path;
use std::sync::atomic::AtomicBool;

use redis_machine::Endpoint;
use runtime::internal::DataDirectory;
use runtime::{StoppedLog, Tls};
use saved::Saved;
pub(super) use saved::{file, read_toml};

use super::tls::Certificates;
use super::topology::Topology;
use super::{Serve, boot, member};
use crate::ctl::client::Client;
use crate::ctl::error_reply::Code;
use crate::ctl::retry::is_transient;
use crate::ctl::{identity, release};
use crate::exit::BadInput;

impl Serve {
    /// Obtains a node ID and the membership, and saves them. Returns `None` if a signal interrupts
    /// the wait.
    pub(super) fn begin_join(
        &self,
        contact: &str,
        own: &Endpoint,
        certificates: &Certificates<'_>,
        stop: &AtomicBool,
    ) -> Result<Option<Topology>, BadInput> {
        if has_log(&self.data) {
            return Err(self.used_directory("already has the log of a node"));
        }

        let local = self.local(own, certificates.tls())?;
        let access = self.access(certificates.tls())?;
        let data = DataDirectory::new(&self.data);
        // A volume can also appear where there was no directory.
        let is_replaced = || data.is_lost() || has_log(&self.data);
        let attempt = || {
            certificates.poll_and_log(Some((own, local.resolved.peer_address.ip())));
            let mut client = access.connect(contact)?;
            release::check(&mut client)?;
            identity::expect(&mut client, self.cluster_id)?;
            Ok((identity::of(&mut client)?, reserve(&mut client, own)?))
        };
        let outcome = boot::wait(stop, || match attempt() {
            Err(error) if is_transient(&error) && !is_replaced() => {
                Err(format!("its contact {contact}: {error}"))
            }
            outcome => Ok(outcome),
        });
        let Some(outcome) = outcome else { return Ok(None) };
        if is_replaced() {
            return Err(BadInput::at(self.data.display(), runtime::Error::Deleted));
        }
        let (cluster_id, topology) = outcome.map_err(|error| at_contact(contact, &error))?;

        let is_remote = |it: &Endpoint| {
            member::look_up(it).is_ok_and(|it| !it.client_address.ip().is_loopback())
        };
        if local.resolved.client_address.ip().is_loopback()
            && topology.members.iter().any(is_remote)
        {
            let error = "the other members cannot reach 127.0.0.1: give --advertise";
            return Err(at_contact(contact, &io::Error::other(error)));
        }

        Saved { contact: Some(contact.to_owned()), cluster_id, has_joined: false }
            .write(&self.data, &self.cluster, &topology)
            .map_err(|error| BadInput::at(self.data.display(), error))?;
        Ok(Some(topology))
    }

    /// Fails if a node that already has an ID is configured to join a different cluster.
    pub(super) fn check_contact(&self, contact: &str, tls: Option<&Tls>) -> Result<(), BadInput> {
        let access = self.access(tls)?;
        let saved = Saved::read(&self.data).unwrap_or_default();
        if saved.contact.is_none() && !has_log(&self.data) {
            // No cluster depends on this node yet, so it is safe to exit because of a wrong option.
            let client = access.connect(contact);
            return match client.and_then(|mut it| identity::expect(&mut it, self.cluster_id)) {
                Err(error) if !is_transient(&error) => Err(at_contact(contact, &error)),
                _ => Ok(()),
            };
        }

        // Another cluster may have taken over the original contact's address. That must not stop a
        // member.
        let is_original = match &saved.contact {
            Some(original) => original == contact,
            // A `node.toml` of an earlier release may lack the contact.
            None => saved.has_joined,
        };
        let wanted = match self.cluster_id {
            // An unfinished join saves its cluster ID as an option too, but the operator did not
            // state that ID.
            Some(stated) if saved.cluster_id != Some(stated) => Some(stated),
            _ if is_original => None,
            _ => access.connect(contact).and_then(|mut it| identity::of(&mut it)).ok().flatten(),
        };

        let own = StoppedLog::cluster_id_in(&self.data).ok().flatten().or(saved.cluster_id);
        match own.zip(wanted) {
            Some((own, wanted)) if own != wanted => Err(self.used_directory(&format!(
                "belongs to the cluster {own:016x}, not to {wanted:016x}"
            ))),
            _ => Ok(()),
        }
    }

    fn used_directory(&self, state: &str) -> BadInput {
        let text = format!(
            "the data directory {state}: nothing was changed. Start that node with its earlier \
             options, or join with a new data directory"
        );
        BadInput::at(self.data.display(), text)
    }
}

fn at_contact(contact: &str, error: &io::Error) -> BadInput {
    let hint = match Code::of(error) {
        Some(Code::WrongPassword) => " The cluster has another password: check --password-file.",
        _ => "",
    };
    BadInput::at(format_args!("--join {contact}"), format_args!("{error}{hint}"))
}

/// Whether a directory has a segment of a write-ahead log. Opening the log could repair it.
fn has_log(data: &Path) -> bool {
    let is_sequence = |stem: &str| stem.len() == 20 && stem.parse::<u64>().is_ok();
    let mut files = std::fs::read_dir(data).into_iter().flatten().flatten();
    files.any(|it| it.file_name().to_string_lossy().strip_suffix(".log").is_some_and(is_sequence))
}

/// Obtains a node ID and the membership from a member.
fn reserve(client: &mut Client, own: &Endpoint) -> io::Result<Topology> {
    let number = client.request_text(&["CLUSTER", "JOIN", own.client(), own.peer()])?;
    let addresses = client.request_text(&["CLUSTER", "ADDRESSES"])?;

    let mut all: Vec<Endpoint> = Vec::new();
    for text in format!("{number}={own}\n{addresses}").lines() {
        let member = member::parse(text).map_err(|error| io::Error::other(error.to_string()))?;
        if all.iter().all(|other| other.id() != member.id()) {
            all.push(member);
        }
    }
    Ok(Topology { own: all[0].clone(), members: all, voters: Vec::new() })
}
