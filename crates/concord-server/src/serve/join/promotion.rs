//! Promotion of a running node that is joining: first to learner, then to voter.

use std::io;
use std::num::NonZeroU64;
use std::path::PathBuf;

use redis_machine::phrases::NOT_EXECUTED;
use runtime::internal::DataDirectory;
use runtime::{StoppedLog, Tls};

use super::Saved;
use crate::ctl::access::Access;
use crate::ctl::client::Client;
use crate::ctl::error_reply::Code;
use crate::ctl::retry::{PAUSE, is_transient};
use crate::ctl::{identity, release};
use crate::exit::BadInput;
use crate::program;
use crate::say::{log, note};
use crate::serve::Serve;
use crate::serve::boot::{RETRY_PAUSE, Reminder};
use crate::serve::topology::Topology;

struct Promotion {
    access: Access,
    contact: String,
    cluster: String,
    cluster_id: Option<NonZeroU64>,
    data: PathBuf,
    binding: DataDirectory,
    topology: Topology,
    /// A learner never repeats its request to be added, because it may have been removed meanwhile.
    is_learner: bool,
}

enum Failure {
    /// Another member, or a later attempt, may succeed.
    Unavailable(io::Error),
    /// The leader will never admit this node.
    Rejected(io::Error),
}

impl Serve {
    /// Completes an unfinished join in the background.
    pub(in crate::serve) fn promote(
        &self,
        topology: &Topology,
        tls: Option<&Tls>,
    ) -> Result<(), BadInput> {
        let saved = Saved::read(&self.data).unwrap_or_default();
        let Some(contact) = self.join.clone().filter(|_| !saved.has_joined) else { return Ok(()) };
        let promotion = Promotion {
            access: self.access(tls)?,
            contact,
            cluster: self.cluster.clone(),
            cluster_id: self.cluster_id.or(saved.cluster_id),
            data: self.data.clone(),
            binding: DataDirectory::new(&self.data),
            topology: topology.clone(),
            is_learner: false,
        };
        std::thread::Builder::new().name("join".into()).spawn(move || promotion.run())?;
        Ok(())
    }
}

impl Promotion {
    fn run(mut self) {
        let node = self.topology.own.id().0;
        let mut reminder = Reminder::default();
        while !self.binding.is_lost() {
            // The node learns the ID from its peers, if the cluster had none at first.
            let stored = StoppedLog::cluster_id_in(&self.data).ok().flatten();
            self.cluster_id = stored.or(self.cluster_id);

            let mut errors = Vec::new();
            for server in self.servers() {
                match self.attempt(&server) {
                    Ok(()) => return self.report_success(),
                    Err(Failure::Rejected(error)) => return self.report_rejection(&error),
                    Err(Failure::Unavailable(error)) => errors.push(format!("{server}: {error}")),
                }
            }

            reminder.warn(format!("node {node} has not joined yet: {}", errors.join("; ")));
            std::thread::sleep(RETRY_PAUSE);
        }
    }

    /// Returns the servers to try: the contact, the other members, and this node, which knows the
    /// leader once it is a learner.
    fn servers(&self) -> Vec<String> {
        // Without a cluster ID, this node could not detect that a saved address has been reused.
        let Topology { own, members, .. } = &self.topology;
        let others = members.iter().filter(|it| it.id() != own.id() && self.cluster_id.is_some());
        let known =
            others.chain([own]).filter(|it| it.ports().0 != 0 && it.client() != self.contact);

        let mut servers = vec![self.contact.clone()];
        servers.extend(known.map(|it| it.client().to_owned()));
        servers
    }

    fn attempt(&mut self, server: &str) -> Result<(), Failure> {
        let mut client = self.access.connect(server).map_err(Failure::Unavailable)?;
        release::check(&mut client).map_err(Failure::Unavailable)?;
        identity::expect(&mut client, self.cluster_id).map_err(Failure::Unavailable)?;

        let node = self.topology.own.id().0.to_string();
        if !self.is_learner {
            request(&mut client, &["CLUSTER", "LEARN", &node])?;
            self.is_learner = true;
            note!("node {node} receives the log");
        }
        request(&mut client, &["CLUSTER", "VOTE", &node])?;

        let saved =
            Saved { contact: Some(self.contact.clone()), cluster_id: None, has_joined: true };
        let data = self.binding.path().map_err(Failure::Unavailable)?;
        saved.write(data, &self.cluster, &self.topology).map_err(Failure::Unavailable)
    }

    fn report_success(&self) {
        note!("node {} is a member", self.topology.own.id().0);
        if self.topology.members.len() == 2 {
            log!("warning: a cluster of two nodes stops when one of them fails: add a third one");
        }
    }

    fn report_rejection(&self, error: &io::Error) {
        let node = self.topology.own.id().0;
        let option = self.cluster_id.map_or(String::new(), |id| format!(" --cluster-id {id:016x}"));
        log!(
            "error: node {node} has not joined: {error}; join with a new data directory, and \
             remove this node if it is still listed: {} ctl{option} remove {node}",
            program::name()
        );
    }
}

/// Requests a membership change. Retries while another change is in progress, or this node is
/// catching up.
fn request(client: &mut Client, args: &[&str]) -> Result<(), Failure> {
    /// After this many attempts, the reason for the wait is logged.
    const ATTEMPTS_MAX: u32 = 25;

    let mut attempts = 1;
    while let Err(error) = client.request(args) {
        let code = Code::of(&error);
        if code == Some(Code::Generic) && !is_transient(&error) {
            return Err(Failure::Rejected(error));
        }
        // A command that has timed out has waited long enough to be logged.
        let is_pending = code == Some(Code::TryAgain) && !error.to_string().contains(NOT_EXECUTED);
        if !is_pending || attempts == ATTEMPTS_MAX {
            return Err(Failure::Unavailable(error));
        }
        attempts += 1;
        std::thread::sleep(PAUSE);
    }
    Ok(())
}
